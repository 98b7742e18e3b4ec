/* Pins the images of a registration before it is proposed (workflow/jobs/image.h). The request waits while the host asks a
 * registry for one digest, and is then handled again from the start with the pin as a further attachment.
 * A request for the description of an image waits in the same way. The host asks the registry only for what the cluster
 * does not remember (coordinator/state/jobs/images.h), so a known digest needs no registry, and a tag one HEAD request. */
#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "coordinator/state/jobs/images.h"
#include "node/api/handlers.h"
#include "node/api/request.h"
#include "node/calls/calls.h"
#include "wire/content.h"
#include "workflow/jobs/image_name.h"

#define PINS_MAX 64  /* each costs a check of the whole registration */
#define JOBS_MAX 256 /* each may cost a log entry */

bool node_image_known(const struct node *node, struct slice name, struct slice digest, struct image_record *ret_record)
{
	return machine_image(node->machine, name, digest, ret_record);
}

static void put_row(struct node *node, char *take_name, struct slice manifests, struct slice description)
{
	Log__Entry command = ENTRY_IMAGE(.name = bytes_of(take_name), .manifests = to_bytes(manifests),
	                                 .description = to_bytes(description));
	if (!node->failed && node_leads(node))
		node_propose(node, &command, true);
	mem_free(take_name);
}

void node_image_remember(struct node *node, struct slice name, const struct image_record *record)
{
	put_row(node, image_name_pinned(name, record->digest), record->manifests, record->description);
}

/* The registry has been asked about `name`. */
static void remember_tag(struct node *node, struct slice name, struct slice digest)
{
	if (memchr(name.data, '@', name.size) == NULL &&
	    !slice_equal(machine_image_in_use(node->machine, name, NULL, 0), digest))
		put_row(node, image_name_tagged(name), SLICE(""), digest);
}

/* Any lookup for a job replaces an earlier choice. Without `pull`, the caller is about to register the result. */
static void choose_for_jobs(struct node *node, const Clusterd__Wire__DescribeImage *body, struct slice digest)
{
	char version[IMAGE_CHOICE_VERSION_SIZE];
	for (size_t i = 0; i < body->n_jobs && strchr(body->name, '@') == NULL; i++) {
		struct slice job = slice_of(body->jobs[i]);
		struct slice chosen = machine_image_choice(node->machine, job, slice_of(body->name));
		if (body->pull ? slice_equal(chosen, digest) : chosen.size == 0)
			continue;
		char *row = machine_image_choice_name(node->machine, job, slice_of(body->name), version);
		put_row(node, row, body->pull ? slice_of(version) : SLICE("void"), digest);
	}
}

/* If the cluster has a digest for the tag that could not be looked up, the response says how to go on with that. */
static void respond_failure(struct node *node, const struct file_wait *wait, const struct error *failure,
                            struct slice name, const Clusterd__Wire__DescribeImage *describing)
{
	struct buffer text = BUFFER_EMPTY;
	bool follows = memchr(name.data, '@', name.size) == NULL &&
	               (describing == NULL || describing->policy == PULL_ALWAYS);
	struct slice digest = !follows ? SLICE("")
	                      : describing != NULL
	                              ? machine_image_in_use(node->machine, name, describing->jobs, describing->n_jobs)
	                              : machine_image_in_use(node->machine, name, NULL, 0);
	buffer_append_string(&text, failure->text);
	if (digest.size != 0 && describing != NULL)
		buffer_append_string(&text, "\nTo go on with the image that the cluster has, pass `--pull missing` "
		                            "or set `pull_policy: missing`.");
	else if (digest.size != 0)
		buffer_format(&text, "; to go on with the image that the cluster has, add @%.*s to its name",
		              SLICE_ARGS(digest));
	respond_error_like(node, wait->connection, wait->stream, failure, buffer_slice(&text));
	buffer_finish(&text);
}

static void resume_registration(const struct request *request, const struct file_wait *wait,
                                const struct error *failure)
{
	const Clusterd__Wire__Register *body = request->message->register_;
	Clusterd__Wire__Attachment *pin = body->attachments[body->n_attachments - 1];
	char *start = pin->path;
	const struct slice name = {start + strlen(IMAGE_PIN_PREFIX), strlen(start) - strlen(IMAGE_PIN_PREFIX) - 1};
	if (failure != NULL) {
		respond_failure(request->node, wait, failure, name, NULL);
		return;
	}
	if (!body->plan)
		remember_tag(request->node, name, wait->image->digest);
	pin->path = mem_format("%s%.*s", start, SLICE_ARGS(wait->image->digest));
	request_resume(request);
	mem_free(pin->path);
	pin->path = start;
}

static void send_description(const struct request *request, const struct file_wait *wait, const struct error *failure)
{
	const Clusterd__Wire__DescribeImage *body = request->message->describe_image;
	struct buffer text = BUFFER_EMPTY;
	if (failure != NULL) {
		respond_failure(request->node, wait, failure, slice_of(body->name), body);
		return;
	}
	if (!body->dry_run &&
	    (body->policy == PULL_ALWAYS ||
	     machine_image_in_use(request->node->machine, slice_of(body->name), body->jobs, body->n_jobs).size == 0))
		remember_tag(request->node, slice_of(body->name), wait->image->digest);
	if (!body->dry_run && body->policy == PULL_ALWAYS)
		choose_for_jobs(request->node, body, wait->image->digest);
	struct json_writer json = {.out = &text, .comma = json_count(wait->image->description) > 0};
	buffer_append(&text, wait->image->description.data, wait->image->description.size - 1);
	json_write_slice(&json, "Digest", wait->image->digest);
	json_end_object(&json);
	respond_text(request, buffer_slice(&text));
	buffer_finish(&text);
}

static void resume(struct node *node, const struct file_wait *wait, const struct error *failure)
{
	Clusterd__Wire__Request *message = clusterd__wire__request__unpack(NULL, wait->message->size,
	                                                                   (const uint8_t *)wait->message->data);
	const struct request request = {node, wait->connection, wait->stream, message, text_slice(wait->payload)};
	if (message == NULL) {
		respond_error(node, wait->connection, wait->stream, ERR_BUSY, SLICE("the node is out of memory"));
		return;
	}
	if (message->body_case == CLUSTERD__WIRE__REQUEST__BODY_DESCRIBE_IMAGE)
		send_description(&request, wait, failure);
	else
		resume_registration(&request, wait, failure);
	clusterd__wire__request__free_unpacked(message, NULL);
}

/* The held request already has the pin as its last attachment, apart from the digest. */
static uint64_t hold(const struct request *request, struct slice name)
{
	Clusterd__Wire__Request message = *request->message;
	Clusterd__Wire__Register body = *message.register_;
	Clusterd__Wire__Attachment pin = CLUSTERD__WIRE__ATTACHMENT__INIT;
	char hash[CONTENT_HASH_SIZE];
	content_hash(SLICE(""), hash);
	pin.hash = hash;
	pin.path = mem_format(IMAGE_PIN_PREFIX "%.*s ", SLICE_ARGS(name));
	body.attachments = mem_array(body.n_attachments + 1, sizeof *body.attachments);
	for (size_t i = 0; i < body.n_attachments; i++)
		body.attachments[i] = message.register_->attachments[i];
	body.attachments[body.n_attachments++] = &pin;
	message.register_ = &body;
	const struct file_wait wait = {.resume = resume,
	                               .connection = request->connection,
	                               .stream = request->stream,
	                               .message = request_pack(&message),
	                               .payload = text_create(request->payload)};
	mem_free(body.attachments);
	mem_free(pin.path);
	return files_add_wait(request->node, &wait);
}

static size_t count_pins(const Clusterd__Wire__Register *body)
{
	size_t count = 0;
	for (size_t i = 0; i < body->n_attachments; i++)
		count += strncmp(body->attachments[i]->path, IMAGE_PIN_PREFIX, strlen(IMAGE_PIN_PREFIX)) == 0;
	return count;
}

static uint64_t hold_for_description(const struct request *request)
{
	const struct file_wait wait = {.resume = resume,
	                               .connection = request->connection,
	                               .stream = request->stream,
	                               .message = request_pack(request->message),
	                               .payload = text_create(SLICE(""))};
	return files_add_wait(request->node, &wait);
}

/* `image->pin` is the digest to use for a tag; empty: the registry is asked for it. */
static void resolve(const struct request *request, const struct image_settings *image, bool describe)
{
	struct node *node = request->node;
	struct image_name name;
	const struct secret_use use = {SLICE(IMAGE_SECRET_VARIABLE), image->secret};
	const struct secret_uses uses = {&use, image->secret.size != 0};
	struct buffer text = BUFFER_EMPTY;
	if (image_archive_path(image->name).data != NULL) {
		request_refuse(request, ERR_INVALID,
		               "the archive of image %.*s must be uploaded, and attached by its hash",
		               SLICE_ARGS(image->name));
	} else if (node->host->images.resolve == NULL) {
		request_refuse(request, ERR_INVALID, "this node cannot look up images");
	} else if (!describe && count_pins(request->message->register_) >= PINS_MAX) {
		request_refuse(request, ERR_LIMIT, "one registration may name at most %d images in registries",
		               PINS_MAX);
	} else if (files_held_bytes(node) > REQUEST_HELD_BYTES_MAX) {
		request_refuse(request, ERR_BUSY, "too many requests are waiting for files or registries");
	} else if (secrets_obstacle(node, uses, node->id, &text) != NULL) {
		request_refuse(request, ERR_NOT_FOUND, "cannot find image %.*s: %s", SLICE_ARGS(image->name),
		               buffer_string(&text));
	} else {
		image_name_parse(image->name, &name);
		bool dry_run = describe ? request->message->describe_image->dry_run : request->message->register_->plan;
		const struct image_query query = {
			image->name, name.digest[0] != '\0' ? slice_of(name.digest) : image->pin, describe, dry_run};
		secrets_bundle_for_image(node, image, &text);
		uint64_t token = describe ? hold_for_description(request) : hold(request, image->name);
		node->host->images.resolve(node->context, token, &query, buffer_slice(&text));
	}
	buffer_finish(&text);
}

static void describe(const struct request *request, struct image_settings *image)
{
	const Clusterd__Wire__DescribeImage *body = request->message->describe_image;
	const struct machine *machine = request->node->machine;
	const char *at = strchr(body->name, '@');
	struct image_record record;
	if (at == NULL && body->policy != PULL_ALWAYS)
		image->pin = machine_image_in_use(machine, image->name, body->jobs, body->n_jobs);
	if (body->policy == PULL_NEVER && image->pin.size == 0 &&
	    (at == NULL || !machine_image(machine, image->name, slice_of(at + 1), &record)))
		request_refuse(request, ERR_NOT_FOUND,
		               "the cluster does not have the image %s, and its pull policy is `never`; pass "
		               "`--pull missing` to pull it",
		               body->name);
	else
		resolve(request, image, true);
}

static bool are_job_names(const Clusterd__Wire__DescribeImage *body)
{
	for (size_t i = 0; i < body->n_jobs; i++) {
		if (!volume_name_is_valid(slice_of(body->jobs[i])))
			return false;
	}
	return body->n_jobs <= JOBS_MAX;
}

void request_describe_image(const struct request *request)
{
	const Clusterd__Wire__DescribeImage *body = request->message->describe_image;
	struct image_settings image = {
		.name = slice_of(body->name), .pin = SLICE(""), .secret = slice_of(body->secret)};
	if (!image_name_is_valid(image.name) || image_archive_path(image.name).data != NULL)
		request_refuse(request, ERR_INVALID, "\"%.200s\" is not the name of an image in a registry",
		               body->name);
	else if (image.secret.size != 0 && !user_secret_name_is_valid(image.secret))
		request_refuse(request, ERR_INVALID, "`image_secret` is not the name of a secret");
	else if (!are_job_names(body))
		request_refuse(request, ERR_INVALID, "`jobs` must be the names of at most %d jobs", JOBS_MAX);
	else if (body->policy > PULL_NEVER)
		request_refuse(request, ERR_INVALID, "this node does not know the pull policy %u", body->policy);
	else
		describe(request, &image);
}

bool request_images_ready(const struct request *request, const struct registration *registration)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct image_settings *image = definition_image(registration->entries[i].definition);
		if (image->name.size != 0 && image_hash(image).size == 0) {
			resolve(request, image, false);
			return false;
		}
	}
	return true;
}

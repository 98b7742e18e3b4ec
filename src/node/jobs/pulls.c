/* What the leader knows about the images on its nodes. Nodes report their pulls as they go, which explains why a task
 * has not started. Before a task is stopped to be replaced, the leader has every node that may get the replacement
 * pull its image. This is soft state: the leader asks again until it has a recent answer. Before any pull, a node asks the
 * leader for the image's manifests, which registries ration, and for the registry's login. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "base/terminal.h"
#include "coordinator/state/jobs/images.h"
#include "records/bytes.h"

#include <stdio.h>

#define ASK_EVERY_MS 1000
#define VALID_MS 20000 /* a node keeps an image for longer than this after it was asked for it */

struct known_pull {
	char pin[IMAGE_PIN_SIZE];
	enum image_state state;
	msec heard;
	msec asked;   /* 0: no rollout waits for it */
	uint64_t job; /* for which it was last asked */
	char text[ALLOCATION_TEXT_MAX];
};

static struct known_pull *find(const struct tenant *tenant, struct slice pin)
{
	for (size_t i = 0; i < tenant->pull_count; i++) {
		if (slice_is(pin, tenant->pulls[i].pin))
			return &tenant->pulls[i];
	}
	return NULL;
}

static struct known_pull *find_or_add(struct tenant *tenant, struct slice pin, msec now)
{
	struct known_pull *pull = find(tenant, pin);
	if (pull != NULL)
		return pull;
	size_t place = 0;
	while (place < tenant->pull_count &&
	       (tenant->pulls[place].heard + VALID_MS > now || tenant->pulls[place].asked + VALID_MS > now))
		place++;
	mem_grow(tenant->pulls, tenant->pull_capacity, place + 1);
	tenant->pull_count += place == tenant->pull_count;
	pull = &tenant->pulls[place];
	*pull = (struct known_pull){.state = IMAGE_PULLING, .heard = now};
	snprintf(pull->pin, sizeof pull->pin, "%.*s", SLICE_ARGS(pin));
	return pull;
}

/* A login is only sent for an image that the cluster uses. */
static void answer(struct node *node, uint64_t member, const struct image_settings *image)
{
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	Clusterd__Wire__ImagePull pull = CLUSTERD__WIRE__IMAGE_PULL__INIT;
	struct buffer secrets = BUFFER_EMPTY;
	struct image_record record;
	if (!image_name_is_valid(image->name) || image_hash(image).size == 0)
		return;
	if (machine_image(node->machine, image->name, image->pin, &record))
		secrets_bundle_for_image(node, image, &secrets);
	pull.is_answer = true;
	pull.name = to_bytes(image->name);
	pull.pin = to_bytes(image->pin);
	pull.manifests = to_bytes(record.manifests);
	pull.secrets = to_bytes(buffer_slice(&secrets));
	message.pull = &pull;
	tenant_send(node, tenant_of(node->placing, member), &message);
	buffer_finish(&secrets);
}

void pulls_reported(struct node *node, uint64_t member, const Clusterd__Wire__PullReport *report)
{
	msec now = node->host->clock.now(node->context);
	if (report->pin.len == 0 || report->pin.len >= IMAGE_PIN_SIZE || report->state > IMAGE_FAILED)
		return;
	if (report->asks.len != 0) {
		answer(node, member,
		       &(struct image_settings){.name = to_slice(report->asks), .pin = to_slice(report->pin)});
		return;
	}
	struct known_pull *pull = find_or_add(tenant_of(node->placing, member), to_slice(report->pin), now);
	pull->state = (enum image_state)report->state;
	pull->heard = now;
	size_t size = 0; /* The text may end up in the log, which takes only whole characters. */
	for (struct slice rest = to_slice(report->text); rest.size > 0 && size + 4 < sizeof pull->text;) {
		struct slice character = terminal_next(&rest);
		memcpy(pull->text + size, (unsigned char)character.data[0] < ' ' ? " " : character.data,
		       character.size);
		size += character.size;
	}
	pull->text[size] = '\0';
}

static void ask(struct node *node, const struct tenant *tenant, const struct job_settings *settings)
{
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	Clusterd__Wire__ImagePull pull = CLUSTERD__WIRE__IMAGE_PULL__INIT;
	const struct image_settings *image = &settings->isolation.image;
	const struct secret_use use = {SLICE(IMAGE_SECRET_VARIABLE), image->secret};
	struct buffer secrets = BUFFER_EMPTY;
	secrets_bundle(node, (struct secret_uses){&use, image->secret.size != 0}, &secrets);
	pull.name = to_bytes(image->name);
	pull.pin = to_bytes(image->pin);
	pull.secrets = to_bytes(buffer_slice(&secrets));
	message.pull = &pull;
	tenant_send(node, tenant, &message);
	buffer_finish(&secrets);
}

static bool takes_images(const struct node *node, const struct node_use *use)
{
	struct gossip_member member;
	return use != NULL && use->alive && use->eligible && use->drain == DRAIN_NONE && contact_has(node, use->id) &&
	       gossip_find(node->gossip, use->id, &member);
}

static enum image_state prepare_node(struct node *node, const struct job *job, const struct node_use *use,
                                     struct error *error)
{
	const struct job_settings *settings = job_placed_definition(job)->job;
	msec now = node->host->clock.now(node->context);
	struct tenant *tenant = tenant_of(node->placing, use->id);
	struct known_pull *pull = find_or_add(tenant, settings->isolation.image.pin, now);
	if (pull->state == IMAGE_READY && pull->heard + VALID_MS > now)
		return IMAGE_READY;
	if (pull->state == IMAGE_FAILED && pull->asked != 0 && pull->asked + VALID_MS > now) {
		pull->asked = 0;
		error_set(error, ERR_IO, "node %s %s", use->name, pull->text);
		return IMAGE_FAILED;
	}
	if (pull->asked != 0 && now < pull->asked + ASK_EVERY_MS)
		return IMAGE_PULLING;
	if (pull->state != IMAGE_PULLING)
		pull->text[0] = '\0';
	pull->state = IMAGE_PULLING;
	pull->asked = now;
	pull->job = job->id;
	ask(node, tenant, settings);
	return IMAGE_PULLING;
}

enum image_state pulls_prepare(struct node *node, const struct allocation *old, struct error *error)
{
	const struct job_settings *settings = job_placed_definition(old->job)->job;
	enum image_state state = IMAGE_READY;
	uint64_t *members;
	if (settings->isolation.image.name.size == 0 || node->host->images.pull == NULL)
		return IMAGE_READY;
	bool returns = settings->volume_count > 0 ? homes_hold(node, old) : job_has_homes(settings);
	returns = returns && !rebalance_is_under_way(node, old->job);
	size_t count = scheduler_destinations(node->placing->scheduler, old->id, settings, returns, &members);
	for (size_t i = 0; i < count && state != IMAGE_FAILED; i++) {
		const struct node_use *use = machine_node(node->machine, members[i]);
		enum image_state own = takes_images(node, use) ? prepare_node(node, old->job, use, error) : IMAGE_READY;
		state = own != IMAGE_READY ? own : state;
	}
	mem_free(members);
	return state;
}

/* After a failure, the task pulls again itself, and fails with the cause. */
bool pulls_have_ended(struct node *node, const struct allocation *allocation)
{
	if (allocation->definition->job->isolation.image.name.size == 0 || node->host->images.pull == NULL)
		return true;
	return prepare_node(node, allocation->job, allocation->use, &(struct error){}) != IMAGE_PULLING;
}

/* With `ahead`, only a pull that the leader has asked for counts. */
static bool explain_node(const struct node *node, const struct job *job, const struct node_use *use, bool ahead,
                         struct buffer *why)
{
	const struct image_settings *image = &job_placed_definition(job)->job->isolation.image;
	const struct known_pull *pull = find(tenant_of(node->placing, use->id), image->pin);
	if (pull == NULL || pull->state != IMAGE_PULLING || (ahead && pull->job != job->id) ||
	    pull->heard + VALID_MS < node->host->clock.now(node->context))
		return false;
	buffer_format(why, "node %s is pulling %.*s%s%s", use->name, SLICE_ARGS(image->name),
	              pull->text[0] != '\0' ? ": " : "", pull->text);
	return true;
}

bool pulls_explain(const struct node *node, const struct job *job, struct buffer *why)
{
	if (job_placed_definition(job)->job->isolation.image.name.size == 0)
		return false;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		if (explain_node(node, job, one->use, false, why))
			return true;
	}
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (explain_node(node, job, use, true, why))
			return true;
	}
	return false;
}

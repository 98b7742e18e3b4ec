/* See images.h. All who want the same image wait for one pull. A pull goes on when nobody waits any more, since a task
 * that was stopped is usually followed by another. It begins by asking the leader for the image's manifests.
 *
 * A lookup has up to two steps, each with a child: it finds the digest of a tag, and then whatever the cluster does not know
 * about that digest. All lookups that need the same second step wait for one. */
#include "executor/images/internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "executor/calls/output.h"
#include "executor/calls/piped.h"
#include "executor/images/outline.h"
#include "os/log.h"
#include "sandbox/isolation.h"
#include "workflow/jobs/image_name.h"

#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <unistd.h>

#define PULLS_AT_ONCE 3 /* and as many lookups */
#define REVIEW_MS 60000 /* between searches for unused images */
#define RECENT_MS 60000 /* an image that was wanted this recently may be about to start, and stays */
#define SWEEP_MS 2000   /* for removed images to free their space */
#define LOG_EVERY_MS 10000
#define COMPLAINT_SIZE 600
#define ASK_EVERY_MS 1000
#define QUESTIONS_MAX 15 /* then a pull goes on without the leader */

/* A pull, or a lookup. */
struct pull {
	struct images *images;
	struct image_settings image; /* the lookup of a tag has no pin during its first step */
	uint64_t token;
	struct secret_values *secrets;
	struct secret_values *logins; /* a pull: the leader's answer */
	bool is_lookup;
	bool describes;
	bool dry_run;
	bool is_known;      /* a lookup: the cluster knows the digest, but not all that is wanted */
	bool is_answered;   /* a lookup: another one has filled in `found` */
	unsigned questions; /* a pull: how often the leader may still be asked */
	struct slice manifests;
	struct image_record found; /* what the child of a lookup has printed */
	bool started;
	struct pool_claim claim; /* 1 while it is started */
	bool made_room;
	msec not_before;
	msec logged;
	char *directory;
	struct transfer *archive;
	struct piped *child;
	struct transfer **waiting;
	size_t waiting_count;
	size_t waiting_capacity;
	struct arena arena;
	TAILQ_ENTRY(pull) link;
	enum error_reason reason; /* of its failure */
};

struct images {
	struct loop *loop;
	struct images_options options;
	char *directory;
	struct workdirs *workdirs; /* these two have threads, so they are only created when needed */
	struct runners *runners;
	struct loop_timer *turn;
	struct loop_timer *review;
	TAILQ_HEAD(, pull) pulls;
	struct shared_pool pull_pool, lookup_pool;
};

static struct slice keep(struct pull *pull, struct slice text)
{
	return (struct slice){arena_string(&pull->arena, text), text.size};
}

struct slice images_path(const struct images *images, const struct image_settings *image, struct arena *arena)
{
	char *path = mem_format("%s/%.*s", images->directory, SLICE_ARGS(image_hash(image)));
	struct slice kept = slice_of(arena_string(arena, slice_of(path)));
	mem_free(path);
	return kept;
}

/* It also counts as a use. */
static bool is_here(const struct images *images, const struct image_settings *image)
{
	struct arena arena = {0};
	bool here = utimensat(AT_FDCWD, images_path(images, image, &arena).data, NULL, 0) == 0;
	arena_finish(&arena);
	return here;
}

/* ---- The end of a pull ---- */

static void clean_up(struct pull *pull)
{
	transfer_cancel(pull->archive);
	piped_destroy(pull->child);
	if (pull->directory != NULL)
		workdirs_remove(pull->images->workdirs, pull->directory);
	pull->archive = NULL;
	pull->child = NULL;
	pull->directory = NULL;
	pull->started = false;
	pool_claim_resize(&pull->claim, 0);
}

static void destroy(struct pull *pull)
{
	secret_values_release(pull->secrets);
	secret_values_release(pull->logins);
	pool_claim_release(&pull->claim);
	mem_free(pull->waiting);
	arena_finish(&pull->arena);
	mem_free(pull);
}

static void continue_transfer(const struct images *images, struct transfer *transfer, const char *failure)
{
	if (failure != NULL && transfer->done != NULL) {
		transfer->done(transfer->owner, failure, SLICE(""));
		transfer_cancel(transfer);
	}
	if (transfer->done != NULL && (transfer->count != 0 || transfer->failure != NULL))
		images->options.store.start(images->options.store.context, transfer);
	else
		transfer_finish(transfer, NULL);
}

/* The cause must fit into an error, so a long name loses its digest and then its start. */
static struct slice name_beside(struct slice name, const char *cause)
{
	const size_t used = strlen(cause) + 64; /* with the words around it, and the name of the node */
	const char *mark = memchr(name.data, '@', name.size);
	if (used + name.size > ERROR_TEXT_SIZE && mark != NULL)
		name.size = (size_t)(mark - name.data);
	while (used + name.size > ERROR_TEXT_SIZE && (mark = memchr(name.data, '/', name.size)) != NULL)
		name = (struct slice){mark + 1, name.size - (size_t)(mark + 1 - name.data)};
	return name;
}

/* `cause` is NULL on success. */
static void finish(struct pull *pull, int code, const char *cause)
{
	struct images *images = pull->images;
	const struct images_options *options = &images->options;
	struct error error = {0};
	if (cause != NULL)
		error_set(&error, code, "cannot %s image %.*s: %s", pull->is_lookup ? "find" : "pull",
		          SLICE_ARGS(name_beside(pull->image.name, cause)), cause);
	error.reason = pull->reason;
	TAILQ_REMOVE(&images->pulls, pull, link);
	clean_up(pull);
	loop_timer_set(images->turn, loop_now(images->loop));
	if (pull->is_lookup) {
		options->resolved(options->context, pull->token, &pull->found, cause != NULL ? &error : NULL);
	} else {
		if (cause != NULL)
			log_write(LOG_WARNING, "images", "%s", error.text);
		else
			log_write(LOG_INFO, "images", "pulled %.*s", SLICE_ARGS(pull->image.name));
		options->report(options->context, pull->image.pin, cause != NULL ? IMAGE_FAILED : IMAGE_READY,
		                error.text);
	}
	for (size_t i = 0; i < pull->waiting_count; i++)
		continue_transfer(images, pull->waiting[i], cause != NULL ? error.text : NULL);
	destroy(pull);
}

static bool retry_with_room(struct pull *pull)
{
	struct images *images = pull->images;
	if (pull->made_room ||
	    images_remove_unused(images->directory, images->workdirs, loop_wall(images->loop), RECENT_MS) == 0)
		return false;
	clean_up(pull);
	pull->made_room = true;
	pull->not_before = loop_now(images->loop) + SWEEP_MS;
	loop_timer_set(images->turn, loop_now(images->loop));
	return true;
}

static bool wants_the_same(const struct pull *one, const struct pull *other)
{
	return one != other && one->is_lookup && other->is_lookup && one->image.pin.size != 0 &&
	       slice_equal(one->image.pin, other->image.pin) && slice_equal(one->image.name, other->image.name) &&
	       one->describes == other->describes && one->dry_run == other->dry_run;
}

static void end_step(struct pull *pull)
{
	struct images *images = pull->images;
	const struct image_record *found = &pull->found;
	if (image_hash(&(struct image_settings){.pin = found->digest}).size == 0) {
		finish(pull, ERR_IO, "the lookup has printed no result");
	} else if (pull->image.pin.size == 0) {
		pull->image.pin = found->digest;
		clean_up(pull);
		loop_timer_set(images->turn, loop_now(images->loop));
	} else {
		struct pull *other;
		if (!pull->dry_run)
			images->options.remember(images->options.context, pull->image.name, found);
		TAILQ_FOREACH (other, &images->pulls, link) {
			if (!wants_the_same(other, pull) || other->started)
				continue;
			other->found = (struct image_record){other->image.pin, SLICE(""),
			                                     keep(other, found->description)};
			other->is_answered = true;
		}
		finish(pull, 0, NULL);
	}
}

static void on_ended(void *context, const struct runner_exit *how)
{
	struct pull *pull = context;
	struct buffer cause = BUFFER_EMPTY;
	if (how->code == PULL_NO_SPACE && retry_with_room(pull))
		return;
	if (how->code == 0 && pull->is_lookup) {
		end_step(pull);
		return;
	}
	if (how->code > 0 && piped_complaints(pull->child).size != 0)
		output_plain(&cause, piped_complaints(pull->child));
	else
		output_exit(&cause, how, SLICE(""));
	pull->reason = how->code == PULL_WRONG_LOGIN ? REASON_WRONG_LOGIN
	               : how->code == PULL_NO_IMAGE  ? REASON_NO_IMAGE
	                                             : REASON_NONE;
	finish(pull, how->code == PULL_FAILED || pull->reason != REASON_NONE ? ERR_INVALID : ERR_IO,
	       how->code == 0 ? NULL : buffer_string(&cause));
	buffer_finish(&cause);
}

/* ---- The child ---- */

static struct slice text_member(struct pull *pull, struct slice object, const char *name)
{
	struct buffer text = BUFFER_EMPTY;
	struct slice value;
	if (json_member(object, slice_of(name), &value))
		json_unquote(&text, value);
	struct slice kept = keep(pull, slice_of(buffer_string(&text)));
	buffer_finish(&text);
	return kept;
}

/* Every message of a program is logged, and progress now and then. */
static void take_line(struct pull *pull, const char *line)
{
	struct images *images = pull->images;
	struct slice text = slice_of(line);
	bool is_message = line[0] == PULL_MESSAGE_MARK;
	if (pull->is_lookup && line[0] == '{' && json_check(text, NULL) == 0) {
		pull->found = (struct image_record){text_member(pull, text, "digest"),
		                                    text_member(pull, text, "manifests"),
		                                    text_member(pull, text, "description")};
		return;
	}
	if (!pull->is_lookup)
		images->options.report(images->options.context, pull->image.pin, IMAGE_PULLING, line + is_message);
	if (!is_message && loop_now(images->loop) < pull->logged + LOG_EVERY_MS)
		return;
	pull->logged = loop_now(images->loop);
	log_write(LOG_INFO, "images", "%s %.*s: %s", pull->is_lookup ? "looking up" : "pulling",
	          SLICE_ARGS(pull->image.name), line + is_message);
}

static void on_printed(void *context, struct buffer *input)
{
	for (char *end; input->size != 0 && (end = memchr(input->data, '\n', input->size)) != NULL;) {
		*end = '\0';
		take_line(context, input->data);
		buffer_consume(input, (size_t)(end - input->data) + 1);
	}
}

/* Appends the variables of `values` that start with `start`. */
static const char **add_secrets(const char **next, const struct secret_values *values, const char *start,
                                struct arena *arena)
{
	static const char *const none[] = {NULL};
	for (const char *const *each = secret_values_environment(values, none, arena); *each != NULL; each++) {
		if (strncmp(*each, start, strlen(start)) == 0)
			*next++ = *each;
	}
	return next;
}

/* The child gets the daemon's settings for proxies and certificates, and no secrets but logins, which are masked. */
static const char *const *environment_of(struct pull *pull, struct mask **ret_mask)
{
	static const char *const passed[] = {
		"PATH=",        "HTTP_PROXY=", "HTTPS_PROXY=",   "NO_PROXY=",     "http_proxy=",
		"https_proxy=", "no_proxy=",   "SSL_CERT_FILE=", "SSL_CERT_DIR=", "HOME="};
	const size_t count = sizeof passed / sizeof *passed;
	const char **env = arena_alloc(&pull->arena, (count + SECRET_USES_MAX + 2) * sizeof *env);
	const char **next = env;
	for (size_t i = 0; i < count; i++) {
		for (char **variable = environ; *variable != NULL && *next == NULL; variable++)
			*next = strncmp(*variable, passed[i], strlen(passed[i])) == 0 ? *variable : NULL;
		next += *next != NULL;
	}
	const char **logins = next;
	struct slice values[SECRET_USES_MAX + 1] = {0};
	next = add_secrets(next, pull->secrets, IMAGE_SECRET_VARIABLE "=", &pull->arena);
	next = add_secrets(next, pull->is_lookup ? pull->secrets : pull->logins, IMAGE_LOGIN_PREFIX, &pull->arena);
	*next = NULL;
	for (size_t i = 0; logins[i] != NULL; i++)
		values[i] = slice_of(strchr(logins[i], '=') + 1);
	*ret_mask = next > logins ? mask_create(values, (size_t)(next - logins)) : NULL;
	return env;
}

static void start_child(struct pull *pull)
{
	static const struct piped_handler handler = {.printed = on_printed, .ended = on_ended};
	struct mask *mask = NULL;
	struct images *images = pull->images;
	struct error error;
	char timeout[24];
	snprintf(timeout, sizeof timeout, "%" PRId64, images->options.timeout);
	const char *task = !pull->is_lookup   ? PULL_TASK_PULL
	                   : !pull->describes ? PULL_TASK_FIND
	                   : pull->is_known   ? PULL_TASK_DESCRIBE_KNOWN
	                                      : PULL_TASK_DESCRIBE;
	const char *const argv[PULL_ARGUMENTS + 1] = {"/proc/self/exe",
	                                              PULL_MARK,
	                                              task,
	                                              pull->image.name.data,
	                                              timeout,
	                                              pull->image.pin.data,
	                                              images_path(images, &pull->image, &pull->arena).data};
	const struct child_options options = {
		.argv = argv, .env = environment_of(pull, &mask), .directory = pull->directory, .no_core_dumps = true};
	int code = piped_start(images->loop, images->runners, &options, COMPLAINT_SIZE, &handler, pull, &pull->child,
	                       &error);
	if (code == 0)
		piped_mask(pull->child, mask, false);
	mask_release(mask);
	if (code != 0) {
		finish(pull, code, error.text);
		return;
	}
	if (pull->manifests.size != 0)
		piped_write(pull->child, &pull->manifests, 1);
	piped_finish(pull->child);
}

static void on_parts(void *owner, const char *failure, struct slice value)
{
	struct pull *pull = owner;
	(void)value;
	pull->archive = NULL;
	if (failure != NULL)
		finish(pull, ERR_IO, failure);
	else
		start_child(pull);
}

/* An archive that was uploaded in parts needs a second transfer. */
static void on_archive(void *owner, const char *failure, struct slice value)
{
	struct pull *pull = owner;
	struct outline *outline = mem_zero(sizeof *outline);
	char *path = mem_format("%s/" PULL_ARCHIVE, pull->directory);
	int file = failure == NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	if (file >= 0) {
		outline_read(file, outline);
		close(file);
	}
	struct transfer *transfer = transfer_create(pull->directory, on_parts, pull);
	for (size_t i = 0; i < outline->count; i++) {
		char name[16];
		char id[IMAGE_PIN_SIZE];
		outline_part_name(i, name);
		snprintf(id, sizeof id, "%s:%" PRIu64, outline->parts[i].file.hash, outline->parts[i].file.size);
		transfer_add_attachments(transfer, &(struct process_file){slice_of(name), slice_of(id), 0444}, 1);
	}
	mem_free(path);
	mem_free(outline);
	pull->archive = transfer_start(transfer, &pull->images->options.store);
	if (pull->archive == NULL)
		on_parts(pull, failure, value);
}

static int open_directory(struct images *images, struct error *error)
{
	if (images->workdirs != NULL)
		return 0;
	loop_timer_set(images->review, loop_now(images->loop) + msec_earlier(images->options.kept / 2, REVIEW_MS));
	int code = workdirs_create(images->loop, images->directory, &images->workdirs, error);
	if (code == 0)
		images_check_owners(images->directory, images->workdirs);
	return code;
}

static void start(struct pull *pull)
{
	struct images *images = pull->images;
	struct error error;
	pull->started = true;
	pool_claim_resize(&pull->claim, 1);
	pull->logged = loop_now(images->loop);
	int code = open_directory(images, &error);
	if (code == 0 && images->runners == NULL)
		code = runners_open(images->loop, &images->runners, &error);
	if (code == 0)
		code = workdirs_add(images->workdirs, &pull->directory, &error);
	if (code != 0) {
		finish(pull, code, error.text);
	} else if (image_archive_path(pull->image.name).data == NULL) {
		start_child(pull);
	} else {
		const struct process_file file = {.path = SLICE(PULL_ARCHIVE), .hash = pull->image.pin, .mode = 0444};
		struct transfer *transfer = transfer_create(pull->directory, on_archive, pull);
		transfer_add_attachments(transfer, &file, 1);
		pull->archive = transfer_start(transfer, &images->options.store);
		images->options.report(images->options.context, pull->image.pin, IMAGE_PULLING, "fetching the archive");
	}
}

/* Whether a lookup needs no further child. If it does, this notes what the cluster knows. */
static bool is_settled(struct pull *pull)
{
	const struct images_options *options = &pull->images->options;
	struct image_record record;
	if (!pull->is_lookup || pull->image.pin.size == 0 || pull->is_answered)
		return pull->is_answered;
	pull->is_known = options->is_known(options->context, pull->image.name, pull->image.pin, &record);
	if (pull->manifests.size == 0 && record.manifests.size != 0)
		pull->manifests = keep(pull, record.manifests);
	if (!pull->is_known || (pull->describes && record.description.size == 0))
		return false;
	pull->found = (struct image_record){pull->image.pin, SLICE(""), keep(pull, record.description)};
	return true;
}

static bool must_queue(const struct pull *pull)
{
	const struct pull *other;
	TAILQ_FOREACH (other, &pull->images->pulls, link) {
		if (other->started && wants_the_same(other, pull))
			return true;
	}
	return !pool_claim_fits(&pull->claim, 1);
}

static void ask_leader(struct pull *pull)
{
	struct images *images = pull->images;
	pull->not_before = loop_now(images->loop) + ASK_EVERY_MS;
	pull->questions--;
	images->options.ask(images->options.context, &pull->image);
}

/* Moves one on in each turn, because that may change the list. */
static void on_turn(void *context)
{
	struct images *images = context;
	struct pull *pull = NULL;
	struct pull *other;
	bool settled = false;
	msec next = MSEC_NEVER;
	TAILQ_FOREACH (other, &images->pulls, link) {
		bool is_done = !other->started && is_settled(other);
		if (other->started || (!is_done && must_queue(other)))
			continue;
		next = msec_earlier(next, other->not_before);
		if (other->not_before > loop_now(images->loop))
			continue;
		if (pull == NULL || is_done || pool_claim_precedes(&other->claim, &pull->claim))
			pull = other;
		settled = is_done;
		if (settled)
			break;
	}
	loop_timer_set(images->turn, pull != NULL ? loop_now(images->loop) : next);
	if (pull != NULL && settled)
		finish(pull, 0, NULL);
	else if (pull != NULL && pull->questions > 0)
		ask_leader(pull);
	else if (pull != NULL)
		start(pull);
}

/* ---- Requests ---- */

static struct pull *add(struct images *images, struct slice name, struct slice pin, struct secret_values *secrets)
{
	struct pull *pull = mem_zero(sizeof *pull);
	pull->images = images;
	pull->image.name = keep(pull, name);
	pull->image.pin = keep(pull, pin);
	pull->secrets = secret_values_hold(secrets);
	TAILQ_INSERT_TAIL(&images->pulls, pull, link);
	loop_timer_set(images->turn, loop_now(images->loop));
	return pull;
}

static struct pull *find(const struct images *images, struct slice pin)
{
	struct pull *pull;
	TAILQ_FOREACH (pull, &images->pulls, link) {
		if (!pull->is_lookup && slice_equal(pull->image.pin, pin))
			break;
	}
	return pull;
}

static struct pull *find_or_add(struct images *images, const struct image_settings *image,
                                struct secret_values *secrets, struct pool_user user)
{
	struct pull *pull = find(images, image->pin);
	if (pull != NULL && !pull->started && !pool_claim_fits(&pull->claim, 1)) { /* This user may have room. */
		pool_claim_set(&pull->claim, &images->pull_pool, user, 0);
		loop_timer_set(images->turn, loop_now(images->loop));
	}
	if (pull != NULL)
		return pull;
	log_write(LOG_INFO, "images", "pulling %.*s (%.12s)", SLICE_ARGS(image->name), image_hash(image).data);
	pull = add(images, image->name, image->pin, secrets);
	pool_claim_set(&pull->claim, &images->pull_pool, user, 0);
	pull->questions = image_archive_path(image->name).data == NULL ? QUESTIONS_MAX : 0;
	return pull;
}

void images_answered(struct images *images, struct slice pin, struct slice manifests, struct secret_values *login)
{
	struct pull *pull = find(images, pin);
	if (pull == NULL || pull->started || pull->made_room)
		return;
	pull->questions = 0;
	pull->not_before = 0;
	pull->manifests = keep(pull, manifests);
	secret_values_release(pull->logins);
	pull->logins = secret_values_hold(login);
	loop_timer_set(images->turn, loop_now(images->loop));
}

struct transfer *images_start_transfer(struct images *images, const struct image_settings *image,
                                       struct secret_values *secrets, struct transfer *take_transfer,
                                       const struct file_store *store, struct pool_user user)
{
	if (images == NULL || image_hash(image).size == 0 || is_here(images, image))
		return transfer_start(take_transfer, store);
	struct pull *pull = find_or_add(images, image, secrets, user);
	mem_grow(pull->waiting, pull->waiting_capacity, pull->waiting_count + 1);
	pull->waiting[pull->waiting_count++] = take_transfer;
	return take_transfer;
}

void images_prepare(struct images *images, const struct image_settings *image, struct secret_values *secrets)
{
	assert(image_hash(image).size != 0);
	if (is_here(images, image))
		images->options.report(images->options.context, image->pin, IMAGE_READY, "");
	else
		find_or_add(images, image, secrets, POOL_USER("rollouts"));
}

void images_resolve(struct images *images, uint64_t token, const struct image_query *query,
                    struct secret_values *secrets)
{
	struct pull *pull = add(images, query->name, query->digest, secrets);
	pull->is_lookup = true;
	pool_claim_set(&pull->claim, &images->lookup_pool, POOL_CLUSTER, 0);
	pull->token = token;
	pull->describes = query->describes;
	pull->dry_run = query->dry_run;
}

static void on_review(void *context)
{
	struct images *images = context;
	msec wall = loop_wall(images->loop);
	if (images->workdirs == NULL)
		return;
	images_remove_unused(images->directory, images->workdirs, wall, images->options.kept);
	images_make_room(images->directory, images->workdirs, wall, RECENT_MS);
	loop_timer_set(images->review, loop_now(images->loop) + msec_earlier(images->options.kept / 2, REVIEW_MS));
}

struct images *images_create(struct loop *loop, const struct images_options *options)
{
	struct images *images = mem_zero(sizeof *images);
	struct error error;
	assert(strcmp(IMAGE_SECRET_VARIABLE, ISOLATION_IMAGE_SECRET) == 0);
	images->loop = loop;
	images->options = *options;
	images->options.directory = images->directory = mem_string(options->directory);
	images->turn = loop_timer_create(loop, on_turn, images);
	images->review = loop_timer_create(loop, on_review, images);
	TAILQ_INIT(&images->pulls);
	images->pull_pool.limits = (struct pool_limits){"image pulls", .common = PULLS_AT_ONCE, .spare = 2};
	images->lookup_pool.limits = (struct pool_limits){"image lookups", .common = PULLS_AT_ONCE};
	/* This removes what an interrupted pull has left. */
	if (access(images->directory, F_OK) == 0 && open_directory(images, &error) != 0)
		log_write(LOG_WARNING, "images", "%s", error.text);
	return images;
}

void images_destroy(struct images *images)
{
	if (images == NULL)
		return;
	for (struct pull *pull; (pull = TAILQ_FIRST(&images->pulls)) != NULL;) {
		TAILQ_REMOVE(&images->pulls, pull, link);
		for (size_t i = 0; i < pull->waiting_count; i++) {
			transfer_cancel(pull->waiting[i]);
			transfer_finish(pull->waiting[i], NULL);
		}
		clean_up(pull);
		destroy(pull);
	}
	runners_close(images->runners);
	workdirs_destroy(images->workdirs);
	loop_timer_destroy(images->turn);
	loop_timer_destroy(images->review);
	mem_free(images->directory);
	mem_free(images);
}

void images_report_pool(struct images *images, struct pool_report *report)
{
	const struct pull *pull;
	TAILQ_FOREACH (pull, &images->pulls, link) {
		if (!pull->is_lookup && !pull->started)
			shared_pool_report(&images->pull_pool, report);
	}
}

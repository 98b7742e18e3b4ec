/* Compares the Paths of an earlier result with the disk, before the leader reuses that result. A child does it, as the user
 * of the step, so a disk that hangs holds up no other work, and the answer reveals nothing that the step could not see.
 * Every failure counts as a difference, which only makes the step run. */
#include "executor/calls/call.h"

#include "base/memory.h"
#include "os/log.h"
#include "workflow/jobs/job.h"
#include "workflow/steps/path_checks.h"

#include <inttypes.h>

#define RUNNING_MAX 8
#define PATIENCE_MS 300000

struct path_comparison {
	struct executor *executor;
	struct executor_key key;
	const struct definition *process;
	struct text *value;
	char *directory;
	struct piped *child;
	struct loop_timer *timer; /* Once there is room, this begins the comparison and limits its time. */
	TAILQ_ENTRY(path_comparison) link;
};

static void on_timer(void *context);

/* The comparisons that have begun are at the front of the queue. */
static void admit(struct executor *executor)
{
	struct path_comparison *comparison = TAILQ_FIRST(&executor->comparisons);
	for (int i = 0; i < RUNNING_MAX && comparison != NULL; i++, comparison = TAILQ_NEXT(comparison, link)) {
		if (comparison->timer != NULL)
			continue;
		comparison->timer = loop_timer_create(executor->loop, on_timer, comparison);
		loop_timer_set(comparison->timer, loop_now(executor->loop));
	}
}

static void destroy(struct path_comparison *comparison)
{
	TAILQ_REMOVE(&comparison->executor->comparisons, comparison, link);
	piped_destroy(comparison->child);
	loop_timer_destroy(comparison->timer);
	workdirs_remove(comparison->executor->workdirs, comparison->directory);
	text_release(comparison->value);
	mem_free(comparison);
}

static void finish(struct path_comparison *comparison, bool is_unchanged, struct slice cause)
{
	struct executor *executor = comparison->executor;
	const struct executor_key key = comparison->key;
	const char *end = cause.size != 0 ? memchr(cause.data, '\n', cause.size) : NULL;
	cause.size = end != NULL ? (size_t)(end - cause.data) : cause.size;
	if (!is_unchanged)
		log_write(LOG_INFO, "reuse", "%.*s of workflow %" PRIu64 " runs again: %.*s",
		          SLICE_ARGS(comparison->process->name), key.instance, SLICE_ARGS(cause));
	destroy(comparison);
	admit(executor);
	executor->handler.compared(executor->context, key, is_unchanged);
}

static void on_printed(void *context, struct buffer *input)
{
	(void)context;
	buffer_clear(input);
}

static void on_ended(void *context, const struct runner_exit *how)
{
	struct path_comparison *comparison = context;
	finish(comparison, !how->not_started && how->code == 0,
	       how->not_started ? slice_of(how->text) : piped_complaints(comparison->child));
}

/* This node may not have the step's image, so a plain sandbox with the same paths of the host takes its place. */
static struct isolation_settings isolation_of(const struct definition *process)
{
	const struct definition *job = process->settings.job;
	struct isolation_settings settings = job != NULL ? job->job->isolation : process->settings.isolation;
	if (settings.image.name.size != 0) {
		settings.image = (struct image_settings){0};
		settings.container = (struct container_settings){0};
		settings.user = settings.is_of_person ? settings.user : SLICE("");
		settings.sandbox = SANDBOX_ON;
	}
	return settings;
}

static int start(struct path_comparison *comparison, struct error *error)
{
	static const struct piped_handler handler = {.printed = on_printed, .ended = on_ended};
	struct executor *executor = comparison->executor;
	const struct isolation_settings settings = isolation_of(comparison->process);
	struct isolation_request *isolation = NULL;
	struct arena arena = {0};
	int code = workdirs_add(executor->workdirs, &comparison->directory, error);
	if (code == 0)
		code = isolation_choose_step(&executor->options.isolation, &settings, true, &arena, &isolation, error);
	const struct child_options options = {
		.argv = path_checks_of_result(comparison->process, text_slice(comparison->value), &arena),
		.env = (const char *const[]){NULL},
		.directory = comparison->directory,
		.stdin_path = "/dev/null",
		.isolation = isolation};
	if (code == 0)
		code = piped_start(executor->loop, executor->runners, &options, executor->options.stderr_max, &handler,
		                   comparison, &comparison->child, error);
	arena_finish(&arena);
	return code;
}

static void on_timer(void *context)
{
	struct path_comparison *comparison = context;
	struct error error;
	if (comparison->child != NULL)
		finish(comparison, false, SLICE("the disk of its Path does not answer"));
	else if (start(comparison, &error) != 0)
		finish(comparison, false, slice_of(error.text));
	else
		loop_timer_set(comparison->timer, loop_now(comparison->executor->loop) + PATIENCE_MS);
}

void executor_compare_paths(struct executor *executor, struct executor_key key, const struct definition *process,
                            struct text *value)
{
	struct path_comparison *comparison = mem_alloc(sizeof *comparison);
	*comparison = (struct path_comparison){executor, key, process, .value = text_hold(value)};
	TAILQ_INSERT_TAIL(&executor->comparisons, comparison, link);
	admit(executor);
}

void path_comparisons_destroy_all(struct executor *executor)
{
	for (struct path_comparison *next, *one = TAILQ_FIRST(&executor->comparisons); one != NULL; one = next) {
		next = TAILQ_NEXT(one, link);
		destroy(one);
	}
}

bool path_comparisons_lack_namespace(const struct executor *executor, struct slice prefix)
{
	const struct path_comparison *one = TAILQ_FIRST(&executor->comparisons);
	while (one != NULL && !name_has_prefix(one->process->name, prefix))
		one = TAILQ_NEXT(one, link);
	return one == NULL;
}

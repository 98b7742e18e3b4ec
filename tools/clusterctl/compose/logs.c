/* `compose logs`, and an `up` that stays in the foreground to print the output and the exits of its services. */
#include "compose.h"

#include "interrupt.h"
#include "jobs/logs.h"
#include "os/clock.h"

#include <stdlib.h>
#include <time.h>

struct view {
	struct compose *compose;
	struct compose_words over;    /* allocations: `logs` hides them, and `up` does not report their exits */
	uint64_t index;               /* of the only replica to show, from 1; 0: all */
	struct compose_words awaited; /* with --attach-dependencies: the services whose end ends the command */
	bool is_over;
	bool attached;
	bool has_stopped;
	int signals;
	int code;
};

static void watch_exits(struct view *view)
{
	struct compose *compose = view->compose;
	struct compose round = {.context = compose->context, .name = compose->name};
	const char *chosen = compose_option(compose, "--exit-code-from");
	bool on_failure = GIVEN(compose, "--abort-on-container-failure");
	bool on_exit = GIVEN(compose, "--abort-on-container-exit") || (chosen != NULL && !on_failure);
	bool stops = view->has_stopped;
	struct compose_words cells;
	compose_query(&round, PROJECT_EXITS, compose_join(&round, compose->named), &cells);
	for (size_t i = cells.count; i > 0; i -= 5) {
		const char *const *row = cells.all + i - 5;
		if (compose_words_have(&view->over, row[0]))
			continue;
		compose_words_add(&view->over, &compose->arena, arena_string(&compose->arena, slice_of(row[0])));
		if (!view->attached || (!view->has_stopped && strcmp(row[4], "stopped") == 0))
			continue;
		printf("%s-%s exited with code %s\n", row[1], row[2], row[3]);
		bool aborts = !stops && (on_exit || (on_failure && row[3][0] != '0'));
		if (chosen != NULL ? strcmp(chosen, row[1]) == 0 : aborts)
			view->code = (int)strtol(row[3], NULL, 10);
		stops = stops || aborts;
	}
	if (view->attached && view->awaited.count > 0 &&
	    compose_query(&round, PROJECT_IS_ACTIVE, compose_join(&round, view->awaited), &cells) == EXIT_DONE)
		view->is_over = cells.count == 0;
	arena_finish(&round.arena);
	if (view->has_stopped || !(stops || interrupt_has_come()))
		return;
	view->has_stopped = true;
	int interrupted = interrupt_close(view->signals);
	int code = compose_change(compose, PROJECT_STOP, compose->named, 0);
	view->code = interrupted != 0 ? interrupted : code != EXIT_DONE ? code : view->code;
}

static FILE *take(void *context, struct log_line *line)
{
	struct view *view = context;
	struct compose *compose = view->compose;
	char id[24];
	if (line == NULL && view->attached)
		watch_exits(view);
	if (line == NULL || (view->index != 0 && view->index != line->task + 1))
		return NULL;
	snprintf(id, sizeof id, "%llu", (unsigned long long)line->allocation);
	line->task += compose->context->form == OUTPUT_TABLE;
	line->label = GIVEN(compose, "--no-log-prefix") ? "" : line->label;
	if (view->attached)
		return line->standard_error ? stderr : stdout;
	return compose_words_have(&view->over, id) ? NULL : stdout;
}

int compose_attach(struct compose *compose)
{
	struct view view = {.compose = compose};
	const struct compose_words wanted = compose->named.count > 0 && !GIVEN(compose, "--attach-dependencies")
	                                            ? compose->named
	                                            : compose->selected;
	const char *chosen = compose_option(compose, "--exit-code-from");
	struct compose_words shown = {0};
	for (size_t i = 0; i < wanted.count; i++) {
		if (compose_job_of(&compose->project, wanted.all[i])->text[0] != '\0')
			compose_words_add(&shown, &compose->arena, wanted.all[i]);
	}
	if (chosen != NULL && !compose_words_have(&shown, chosen))
		return FAIL_WITH(EXIT_USAGE, "--exit-code-from needs one of the services that this command is for");
	if (GIVEN(compose, "--attach-dependencies"))
		view.awaited = compose->named;
	compose->named = shown;
	watch_exits(&view);
	msec since = wall_ms(); /* The tasks write while they are awaited. */
	int code = compose_apply(compose, true);
	if (code != EXIT_DONE || shown.count == 0)
		return code;
	const struct log_query query = {.names = shown.all,
	                                .name_count = shown.count,
	                                .project = compose->name,
	                                .since = since,
	                                .follow = true};
	view.attached = true;
	view.signals = interrupt_open();
	code = print_logs(compose->context, &query, (struct log_view){false, take, &view, true, &view.is_over});
	return view.code != 0 ? view.code : code;
}

static int logs(struct compose *compose)
{
	struct view view = {.compose = compose};
	const char *index = compose_option(compose, "--index");
	int code = index == NULL || parse_number(index, "--index", &view.index) ? compose_find_name(compose)
	                                                                        : EXIT_USAGE;
	if (code == EXIT_DONE)
		code = compose_query(compose, PROJECT_REPLACED_TASKS, compose_join(compose, compose->named),
		                     &view.over);
	const struct log_view style = {GIVEN(compose, "--timestamps"), take, &view, true, NULL};
	return code != EXIT_DONE ? code : print_chosen_logs(compose->context, compose->arguments, compose->name, style);
}
COMPOSE_HANDLER(logs)

/* Checks a build before it is deployed. Each unfinished instance of its job gets a trial there, and only the totals are
 * recorded. One check runs at a time, and a new leader begins it again. */
#include "node/calls/internal.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/builds.h"

#define TRIALS_AT_ONCE 64
#define REASONS_MAX 20

struct reason {
	struct text *code;
	struct text *message;
	uint64_t count;
	uint64_t instance; /* the first */
};

struct check {
	const struct definition *build;
	uint64_t checked; /* as in its build */
	uint64_t after;   /* instances up to this id have been taken up */
	bool listed;      /* all have */
	bool proposed;
	uint32_t open; /* trials */
	uint64_t moves, stays;
	struct reason reasons[REASONS_MAX];
	size_t reason_count;
};

void calls_begin_check(struct node *node, const struct build *build)
{
	if (node->calls->builds.check != NULL)
		return;
	struct check *check = node->calls->builds.check = mem_zero(sizeof *check);
	check->build = build->definition;
	check->checked = build->checked;
}

void build_checks_clear(struct node *node)
{
	struct check *check = node->calls->builds.check;
	for (size_t i = 0; check != NULL && i < check->reason_count; i++) {
		text_release(check->reasons[i].code);
		text_release(check->reasons[i].message);
	}
	mem_free(check);
	node->calls->builds.check = NULL;
}

static void count(struct check *check, uint64_t instance, struct slice code, struct slice message)
{
	struct reason *reason = check->reasons;
	struct reason *end = reason + check->reason_count;
	check->moves += code.size == 0;
	check->stays += code.size != 0;
	while (reason < end &&
	       !(slice_equal(text_slice(reason->code), code) && slice_equal(text_slice(reason->message), message)))
		reason++;
	if (code.size == 0 || reason == check->reasons + REASONS_MAX)
		return;
	if (reason == end)
		check->reasons[check->reason_count++] = (struct reason){text_create(code), text_create(message), 0,
		                                                        instance};
	reason->count++;
}

void check_count(struct node *node, uint64_t instance, struct slice reason, struct slice message)
{
	struct check *check = node->calls->builds.check;
	check->open--;
	count(check, instance, reason, message);
}

/* An instance that has not begun has only arguments to compare. */
static void check_arguments(struct check *check, const struct running *running, const struct build *build)
{
	struct buffer args = BUFFER_EMPTY;
	struct error why;
	const struct definition *workflow = build_name(build, running->workflow->name)->declared;
	bool fits = definition_accept_sent_args(MACHINE_VERSION, workflow, text_slice(running->args), &args, &why) == 0;
	count(check, running->id, fits ? SLICE("") : SLICE("error"), fits ? SLICE("") : slice_of(why.text));
	buffer_finish(&args);
}

/* A run in progress only delays a move. */
static void check_instance(struct node *node, struct check *check, const struct running *running,
                           const struct build *build)
{
	enum move_obstacle obstacle = instance_move_obstacle(node->machine, running, build);
	bool needs_no_replay = running->workflow->step != NULL && (obstacle == MOVE_POSSIBLE || obstacle == MOVE_BUSY);
	if (running->build == build->definition || needs_no_replay) {
		count(check, running->id, SLICE(""), SLICE(""));
	} else if (obstacle != MOVE_POSSIBLE && obstacle != MOVE_BUSY) {
		count(check, running->id, slice_of(move_obstacle_reason(obstacle)),
		      slice_of(move_obstacle_message(obstacle)));
	} else if (running->code == NULL) {
		check_arguments(check, running, build);
	} else {
		check->open++;
		trial_begin(node, running, TRIAL_REF_CHECK, build);
	}
}

struct page {
	const struct machine *machine;
	struct check *check;
	const struct build *build;
	uint64_t ids[TRIALS_AT_ONCE];
	size_t count;
};

/* Instances without a build are plain tasks, or were begun by workers that were started elsewhere. */
static void note_instance(void *context, const struct catalog_binding *row)
{
	struct page *page = context;
	struct slice job = page->build->definition->name;
	page->check->after = row->instance;
	if (row->job.data != NULL ? slice_equal(row->job, job)
	                          : build_name(page->build, row->workflow) != NULL ||
	                                    job_has_deployed(page->machine, job, row->workflow))
		page->ids[page->count++] = row->instance;
}

static void check_page(struct node *node, struct check *check, const struct build *build)
{
	struct page page = {.machine = node->machine, .check = check, .build = build};
	struct error error = {0};
	int code = catalog_bindings_open(node->catalog, check->after, TRIALS_AT_ONCE, note_instance, &page);
	check->listed = code < TRIALS_AT_ONCE;
	if (code < 0)
		error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
	for (size_t i = 0; i < page.count && code >= 0; i++) {
		struct running *running;
		code = machine_load(node->machine, page.ids[i], &running, &error);
		if (code == 0 && running != NULL && running->workflow->duties != NULL)
			check_instance(node, check, running, build);
	}
	if (code < 0)
		node_fail(node, &error);
	machine_trim(node->machine);
}

static void propose_report(struct node *node, struct check *check)
{
	struct buffer report = BUFFER_EMPTY;
	struct json_writer json = {.out = &report};
	json_begin_object(&json, NULL);
	json_write_uint(&json, "moves", check->moves);
	json_write_uint(&json, "stays", check->stays);
	json_begin_array(&json, "reasons");
	for (const struct reason *reason = check->reasons; reason < check->reasons + check->reason_count; reason++) {
		json_begin_object(&json, NULL);
		json_write_slice(&json, "reason", text_slice(reason->code));
		json_write_slice(&json, "message", text_slice(reason->message));
		json_write_uint(&json, "count", reason->count);
		json_write_uint(&json, "instance", reason->instance);
		json_end_object(&json);
	}
	json_end_array(&json);
	json_end_object(&json);
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_END_CHECK, .job_name = to_bytes(check->build->name),
	                                       .build = check->build->version, .position = check->checked,
	                                       .text = to_bytes(buffer_slice(&report)));
	node_propose(node, &command, true);
	check->proposed = true;
	buffer_finish(&report);
}

bool build_checks_are_due(const struct node *node)
{
	const struct check *check = node->calls->builds.check;
	return check != NULL && node->ready && !check->listed && check->open < TRIALS_AT_ONCE &&
	       !catalog_committing(node->catalog);
}

void build_checks_turn(struct node *node)
{
	struct check *check = node->calls->builds.check;
	if (check == NULL)
		return;
	const struct build *build = machine_build(node->machine, check->build);
	if (build == NULL || build->check != BUILD_CHECK_RUNNING || build->checked != check->checked) {
		trials_cancel(node, TRIAL_REF_CHECK);
		build_checks_clear(node);
		return;
	}
	if (build_checks_are_due(node))
		check_page(node, check, build);
	if (check->listed && check->open == 0 && !check->proposed && !node->failed)
		propose_report(node, check);
}

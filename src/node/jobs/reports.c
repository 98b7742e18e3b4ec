/* The leader turns the task reports of nodes into changes of allocations, and remembers which changes it has proposed,
 * so that none is proposed twice. changes.c proposes them at the end of each turn. */
#include "node/jobs/placing_internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "coordinator/assignment.h"

/* A proposed end stays pending until the allocation has `ended`, whatever else is applied first. */
void placing_forget_pending(struct placing *placing, uint64_t id, bool ended)
{
	struct pending *pending;
	HASH_FIND(hh, placing->pending, &id, sizeof id, pending);
	if (pending == NULL || (pending->ended && !ended))
		return;
	HASH_DELETE(hh, placing->pending, pending);
	mem_free(pending);
}

/* false: what is proposed already says it. */
static bool pending_note(struct placing *placing, uint64_t id, bool ended)
{
	struct pending *pending;
	HASH_FIND(hh, placing->pending, &id, sizeof id, pending);
	if (pending != NULL && (pending->ended || !ended))
		return !pending->ended && !ended;
	if (pending == NULL) {
		pending = mem_zero(sizeof *pending);
		pending->id = id;
		HASH_ADD(hh, placing->pending, id, sizeof pending->id, pending);
	}
	pending->ended = pending->ended || ended;
	return true;
}

bool placing_note_stop(struct placing *placing, uint64_t id)
{
	return pending_note(placing, id, false);
}

bool placing_stays(const struct placing *placing, const struct allocation *allocation)
{
	const struct pending *pending;
	HASH_FIND(hh, placing->pending, &allocation->id, sizeof allocation->id, pending);
	return allocation->phase == ALLOCATION_RUNS && !allocation->stopping && pending == NULL;
}

bool placing_is_ending(const struct placing *placing, uint64_t id)
{
	const struct pending *pending;
	HASH_FIND(hh, placing->pending, &id, sizeof id, pending);
	return pending != NULL && pending->ended;
}

static void change(struct placing *placing, const Log__AllocationChange *what)
{
	bool ended = what->event == ALLOCATION_EVENT_ENDED || what->event == ALLOCATION_EVENT_LOST;
	if (!pending_note(placing, what->id, ended))
		return;
	mem_grow(placing->changes, placing->change_capacity, placing->change_count + 1);
	Log__AllocationChange *kept = &placing->changes[placing->change_count++];
	*kept = *what;
	kept->text = bytes_of(arena_string(&placing->texts, to_slice(what->text)));
	kept->value = to_bytes((struct slice){arena_string(&placing->texts, to_slice(what->value)), what->value.len});
}

bool placing_all_proposed(const struct node *node)
{
	return node->placing->change_count == 0;
}

void placing_lose(struct placing *placing, uint64_t id, struct slice reason)
{
	change(placing, &LOG_ALLOCATION_CHANGE(.id = id, .event = ALLOCATION_EVENT_LOST, .exit_code = -1,
	                                       .text = to_bytes(reason)));
}

void placing_set_health(struct placing *placing, uint64_t id, bool healthy)
{
	change(placing, &LOG_ALLOCATION_CHANGE(.id = id, .event = ALLOCATION_EVENT_CHECKED, .exit_code = -1,
	                                       .healthy = healthy));
}

struct check_cause {
	uint64_t id;
	struct error cause;
	UT_hash_handle hh;
};

void placing_set_check_cause(struct placing *placing, uint64_t id, struct slice cause)
{
	struct check_cause *known;
	HASH_FIND(hh, placing->check_causes, &id, sizeof id, known);
	if (known == NULL && cause.size != 0) {
		known = mem_zero(sizeof *known);
		known->id = id;
		HASH_ADD(hh, placing->check_causes, id, sizeof known->id, known);
	}
	if (cause.size != 0) {
		error_set(&known->cause, ERR_IO, "%.*s", SLICE_ARGS(cause));
	} else if (known != NULL) {
		HASH_DELETE(hh, placing->check_causes, known);
		mem_free(known);
	}
}

const char *placing_check_cause(const struct placing *placing, uint64_t id)
{
	const struct check_cause *known;
	HASH_FIND(hh, placing->check_causes, &id, sizeof id, known);
	return known != NULL ? known->cause.text : NULL;
}

void placing_clear_check_causes(struct placing *placing)
{
	while (placing->check_causes != NULL)
		placing_set_check_cause(placing, placing->check_causes->id, SLICE(""));
}

/* A report is compared with the last proposal, because it may undo one that has not been applied yet. */
static void set_serving(struct placing *placing, const struct allocation *allocation, bool serving)
{
	if (table_get(&placing->serving, allocation->id, allocation->serving) == serving)
		return;
	table_put(&placing->serving, allocation->id, serving);
	change(placing, &LOG_ALLOCATION_CHANGE(.id = allocation->id, .event = ALLOCATION_EVENT_SERVING, .exit_code = -1,
	                                       .healthy = serving));
}

void placing_cannot_order(struct placing *placing, uint64_t id)
{
	_Static_assert(TASK_ORDER_ELEMENTS_MAX == 9000, "The message names this limit.");
	const struct slice text = SLICE(
		"it exceeds the limit of 9,000 words, variables and files together, or of 3 MiB with "
		"its arguments; a file in the command counts twice, so pass many files as one "
		"Directory or archive");
	change(placing, &LOG_ALLOCATION_CHANGE(.id = id, .event = ALLOCATION_EVENT_ENDED, .exit_code = -1,
	                                       .text = to_bytes(text)));
}

/* What a node has said, as text of a bounded size; in the arena. */
static struct slice plain(struct placing *placing, const void *data, size_t size, size_t limit)
{
	struct buffer quoted = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	json_quote(&quoted, (struct slice){data, size < limit ? size : limit});
	json_unquote(&text, buffer_slice(&quoted)); /* what is no text was replaced, and may have grown */
	if (text.size > limit) {
		text.size = limit;
		while (text.size > 0 && ((unsigned char)text.data[text.size] & 0xC0) == 0x80)
			text.size--; /* whole characters */
	}
	struct slice result = slice_of(arena_string(&placing->texts, buffer_slice(&text)));
	buffer_finish(&quoted);
	buffer_finish(&text);
	return result;
}

static struct slice report_text(struct placing *placing, const Clusterd__Wire__TaskReport *report)
{
	return report->text.len != 0 ? plain(placing, report->text.data, report->text.len, ALLOCATION_TEXT_MAX)
	                             : SLICE("");
}

/* What a call's job has printed is looked at as any other output of a call. */
static void take_output(struct node *node, const struct allocation *allocation,
                        const Clusterd__Wire__TaskReport *report, struct slice output, Log__AllocationChange *what)
{
	const uint32_t outcome = report->output;
	const struct job *job = allocation->job;
	const struct call *call;
	struct error error = {0};
	if (job->call.of.instance == 0 || (what->exit_code != 0 && !job_is_step(job)) || outcome == TASK_OUTCOME_NONE)
		return;
	what->output = OUTPUT_FAULT;
	if (outcome != TASK_OUTCOME_VALUE) {
		what->value = to_bytes(plain(node->placing, output.data, output.size,
		                             job_is_step(job) ? STEP_MESSAGE_MAX : ALLOCATION_TEXT_MAX));
		what->cause = outcome == TASK_OUTCOME_TIMEOUT ? CAUSE_TIMEOUT : CAUSE_ERROR;
		what->final = report->final;
		return;
	}
	call = node_calls_look(node, job->call.of.instance, (uint32_t)job->call.of.ref);
	if (call == NULL)
		return; /* nobody waits for it */
	if (node_calls_accept(node, call, output, &error) == 0) {
		what->output = OUTPUT_VALUE;
		what->value = to_bytes(buffer_slice(&node->scratch));
	} else {
		what->cause = error.code == ERR_LIMIT ? CAUSE_LIMIT : CAUSE_TYPE;
		what->value = bytes_of(arena_string(&node->placing->texts, slice_of(error.text)));
	}
}

/* A task that its node could not start waits again, unless no node will ever start it. */
static void take_owner_fault(struct node *node, const struct allocation *allocation,
                             const Clusterd__Wire__TaskReport *report, Log__AllocationChange *what)
{
	if (report->end_cause != END_CAUSE_NODE_FAULT && report->end_cause != END_CAUSE_OTHER_UID)
		return;
	if (owner_faults_note(node, allocation, report->end_cause, to_slice(what->text)))
		what->end_cause = report->end_cause;
	else
		what->event = ALLOCATION_EVENT_ENDED;
}

static void take_report(struct node *node, uint64_t member, const Clusterd__Wire__TaskReport *report,
                        struct slice output)
{
	struct placing *placing = node->placing;
	const struct allocation *allocation = machine_allocation(node->machine, report->id);
	Log__AllocationChange what = LOG_ALLOCATION_CHANGE(.id = report->id, .exit_code = -1);
	if (allocation == NULL || allocation->node != member) {
		if (report->state == TASK_ENDED || report->state == TASK_LOST)
			ids_add(&tenant_of(placing, member)->taken, report->id);
		else
			ids_add(&tenant_of(placing, member)->stops, report->id);
		return;
	}
	if (report->state == TASK_STARTING)
		homes_note_start(placing, report->id, report->wait);
	else
		host_paths_take_report(node, allocation, to_slice(report->host_paths));
	switch (report->state) {
	case TASK_RUNNING:
		if (report->outdated)
			templates_outdated(node, allocation);
		if (allocation->phase == ALLOCATION_PLACED) {
			owner_faults_note_start(node, allocation);
			what.event = ALLOCATION_EVENT_STARTED;
			change(placing, &what);
		}
		if (report->checked && (!allocation->checked || allocation->healthy != (report->healthy != 0))) {
			what.event = ALLOCATION_EVENT_CHECKED;
			what.healthy = report->healthy != 0;
			change(placing, &what);
		}
		placing_set_check_cause(placing, report->id,
		                        (struct slice){(const char *)report->text.data, report->text.len});
		if (report->serving != TASK_SERVING_UNKNOWN)
			set_serving(placing, allocation, report->serving == TASK_SERVING_YES);
		stop_if_unwanted(placing, allocation);
		break;
	case TASK_ENDED:
		if (task_report_held(node, allocation, report, output))
			break;
		what.event = ALLOCATION_EVENT_ENDED;
		/* What was to run to its end has not done so, however politely it went. */
		what.exit_code = report->told && report->exit_code == 0 && job_kind(allocation->job) == JOB_BATCH
		                         ? -1
		                         : report->exit_code;
		what.exit_signal = report->exit_signal > 0 && report->exit_signal <= INT8_MAX ? report->exit_signal : 0;
		what.text = to_bytes(report_text(placing, report));
		what.backup_stop = report->backup_stop != 0;
		what.end_cause = report->end_cause < END_CAUSES ? (enum end_cause)report->end_cause : END_CAUSE_NONE;
		what.cpu_ms = report->cpu_ms;
		what.peak_memory = report->peak_memory;
		struct work_id id = {.job = allocation->job->id, .number = allocation->task};
		if (job_is_step(allocation->job)) /* Each of its attempts has another job. */
			id = (struct work_id){.instance = allocation->job->call.of.instance,
			                      .number = (uint32_t)allocation->job->call.of.ref};
		if (report->exit_code >= 0) /* A short task may be reported only once. */
			owner_faults_note_start(node, allocation);
		if (what.exit_code == 0)
			failing_nodes_note_success(node, member, id);
		else if (!report->told)
			failing_nodes_note_failure(node, member, id, allocation->definition->name, to_slice(what.text));
		if (!report->told)
			avoided_nodes_note_end(node, allocation, what.exit_code != 0);
		struct place_site *site = job_is_step(allocation->job) ? calls_site(node, member) : NULL;
		if (site != NULL && !allocation->stopping)
			dispatch_site_note_result(site, allocation->definition->name, what.exit_code != 0);
		take_output(node, allocation, report, output, &what);
		change(placing, &what);
		break;
	case TASK_LOST:
		what.event = ALLOCATION_EVENT_LOST;
		what.text = to_bytes(report_text(placing, report));
		what.declined = report->declined;
		take_owner_fault(node, allocation, report, &what);
		change(placing, &what);
		break;
	default:
		stop_if_unwanted(placing, allocation);
		break;
	}
}

void placing_reports(struct node *node, uint64_t member, const Clusterd__Wire__TaskReports *reports,
                     struct slice payload)
{
	if (!node->placing->leading || !node->ready || reports->term != raft_term(node->raft))
		return;
	if (reports->stop != NULL)
		restarts_announced(node, member, reports->stop);
	if (reports->tunnel != NULL)
		networks_announced(node, member, reports->tunnel);
	if (reports->pull != NULL)
		pulls_reported(node, member, reports->pull);
	if (reports->cleaned_until != 0)
		deletions_take_report(node, member, reports->cleaned_until);
	volume_copies_take(node, member, reports);
	if (reports->renew != NULL)
		fences_request(node, member, reports->renew);
	for (size_t i = 0; i < reports->n_reports && !node->failed; i++) {
		uint64_t size = reports->reports[i]->output_size;
		if (size > payload.size) {
			node->counts.messages_refused++;
			return;
		}
		take_report(node, member, reports->reports[i], (struct slice){payload.data, (size_t)size});
		payload.data += size;
		payload.size -= (size_t)size;
	}
}

/* See jobs.h. */
#include "jobs.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "os/clock.h"
#include "queries/personal_listing.h"
#include "records/personal_task.h"
#include "records/version.h"
#include "wire/personal_input.h"
#include "workflow/jobs/personal_settings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

const char *const slurm_dependency_names[] = {[AFTER_SUCCESS] = "afterok",
                                              [AFTER_FAILURE] = "afternotok",
                                              [AFTER_END] = "afterany",
                                              [AFTER_EACH] = "aftercorr"};

enum task_mark { MARK_NONE, MARK_WAITING, MARK_STOPPED, MARK_LISTED };

struct listing {
	struct context *context;
	struct job_filter *filter;
	struct slurm_job *jobs;
	size_t job_count;
	struct slurm_rows attempts; /* These are in the order of their jobs and tasks. */
	struct slurm_rows *rows;
};

/* Many jobs have the same text, so each is compiled once in the life of the process. */
static const struct job_settings *compile(struct context *context, struct slice quoted, const char *owner)
{
	static struct name_map known;
	const struct personal_definition *found = name_map_get(&known, quoted);
	if (found != NULL)
		return found->definition.job;
	struct personal_definition *compiled = arena_alloc(&slurm_arena, sizeof *compiled);
	const struct personal_job job = {.owner = slice_of(owner),
	                                 .settings = slice_of(json_keep(&slurm_arena, quoted))};
	if (personal_definition_compile(MACHINE_VERSION, &job, compiled, &context->error) != 0)
		return NULL;
	name_map_add(&known, quoted, compiled);
	return compiled->definition.job;
}

#define CELLS_MAX 14

/* Reads a row in one pass, since a listing can have many. */
static void split_row(struct slice row, struct slice ret_cells[CELLS_MAX])
{
	size_t count = 0;
	memset(ret_cells, 0, CELLS_MAX * sizeof *ret_cells);
	JSON_EACH (cell, row) {
		if (count < CELLS_MAX)
			ret_cells[count++] = cell;
	}
}

static bool read_job(struct context *context, struct slice row, struct slurm_job *ret_job)
{
	struct slice cells[CELLS_MAX];
	split_row(row, cells);
	const char *user = json_keep(&slurm_arena, cells[1]);
	const struct job_settings *settings = compile(context, cells[3], user);
	if (settings == NULL)
		return false;
	bool has_tag = settings->on_count > 0 && !settings->on[0].without;
	*ret_job = (struct slurm_job){
		.id = (uint64_t)json_number(cells[0]),
		.user = user,
		.name = json_keep(&slurm_arena, cells[2]),
		.partition = settings->partition.size != 0 ? arena_string(&slurm_arena, settings->partition)
	                     : has_tag                     ? arena_string(&slurm_arena, settings->on[0].text)
	                                                   : DEFAULT_PARTITION,
		.settings = settings,
		.is_array = settings->indexes.tasks != 0 || (settings->count > 1 && !settings->group),
		.has_begun = json_is(cells[4], "running"),
		.is_failed = json_is(cells[4], "failed"),
		.is_ending = json_is(cells[4], "stopping") || json_number(cells[7]) != 0,
		.priority = (uint32_t)json_number(cells[5]),
		.submitted = json_number(cells[6]),
		.finished = json_number(cells[7]),
		.next_task = (uint32_t)json_number(cells[8]),
		.running = (uint32_t)json_number(cells[9]),
		.is_held = json_number(cells[10]) != 0,
		.waiting = json_keep(&slurm_arena, cells[11]),
		.stopped = json_keep(&slurm_arena, cells[12])};
	return true;
}

static int ask_page(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply,
                    bool *ret_has_more)
{
	if (ask(context, request, ret_reply) != 0)
		return EXIT_FAILED;
	*ret_has_more = ret_reply->response->rows->truncated && json_count(ret_reply->payload) > 0;
	return 0;
}

static int load_jobs(struct listing *listing)
{
	const struct job_filter *filter = listing->filter;
	struct slurm_list ids = {0};
	for (size_t i = 0; i < filter->id_count; i++)
		list_add(&ids, slurm_text("%" PRIu64, filter->ids[i].job));
	for (bool has_more = true; has_more;) {
		struct reply reply;
		uint64_t last = listing->job_count > 0 ? listing->jobs[listing->job_count - 1].id : 0;
		if (ask_page(listing->context,
		             SQL(PERSONAL_JOBS, DECIMAL(last), slurm_text("[%s]", list_join(ids, ",")),
		                 DECIMAL(filter->ended_since), list_json(filter->users), list_json(filter->names)),
		             &reply, &has_more) != 0)
			return EXIT_FAILED;
		bool is_valid = true;
		JSON_EACH (row, reply.payload) {
			listing->jobs = slurm_grow(listing->jobs, listing->job_count, sizeof *listing->jobs);
			is_valid = is_valid && read_job(listing->context, row, &listing->jobs[listing->job_count++]);
		}
		reply_finish(&reply);
		if (!is_valid)
			return slurm_report(listing->context);
	}
	return 0;
}

static int by_id(const void *id, const void *job)
{
	uint64_t one = *(const uint64_t *)id, other = ((const struct slurm_job *)job)->id;
	return (one > other) - (one < other);
}

/* An id that no job has may be that of a task of the job before it. Returns an exit code. */
static int find_task_ids(struct listing *listing, bool *ret_has_found)
{
	struct job_filter *filter = listing->filter, arrays_filter = {0};
	struct listing arrays = {.context = listing->context, .filter = &arrays_filter};
	struct slurm_list unknown = {0};
	struct slice row;
	for (const struct job_selector *id = filter->ids; id < filter->ids + filter->id_count; id++) {
		if (id->tasks.tasks == 0 &&
		    (listing->job_count == 0 ||
		     bsearch(&id->job, listing->jobs, listing->job_count, sizeof *listing->jobs, by_id) == NULL))
			list_add(&unknown, slurm_text("%" PRIu64, id->job));
	}
	if (unknown.count == 0)
		return 0;
	if (ask_row(listing->context, SQL(JOBS_BEFORE_IDS, slurm_text("[%s]", list_join(unknown, ","))), &row) != 0 ||
	    job_filter_add_ids(&arrays_filter, cell_text(listing->context, row, 0)) != 0 ||
	    (arrays_filter.id_count > 0 && load_jobs(&arrays) != 0))
		return EXIT_FAILED;
	for (struct job_selector *id = filter->ids; id < filter->ids + filter->id_count; id++) {
		for (const struct slurm_job *job = arrays.jobs;
		     id->tasks.tasks == 0 && job < arrays.jobs + arrays.job_count; job++) {
			uint64_t position = id->job - personal_task_id(job->id, 0);
			if (!job->settings->task_ids || position >= job->settings->count)
				continue;
			job_indexes_parse(slice_of(DECIMAL(job_index_of(&job->settings->indexes, (uint32_t)position))),
			                  JOB_COUNT_MAX, &slurm_arena, &id->tasks, &listing->context->error);
			id->job = job->id;
			*ret_has_found = true;
		}
	}
	job_filter_sort(filter);
	return 0;
}

static struct slurm_row read_attempt(const struct listing *listing, struct slice row)
{
	static const char *const kinds[] = {"waiting", "running", "stopping", "completed",    "stopped",
	                                    "failed",  "timeout", "lost",     "out_of_memory"};
	struct slice cells[CELLS_MAX];
	split_row(row, cells);
	uint64_t id = (uint64_t)json_number(cells[0]);
	uint32_t *index = arena_alloc(&slurm_arena, sizeof *index);
	struct slurm_row attempt = {
		.job = bsearch(&id, listing->jobs, listing->job_count, sizeof *listing->jobs, by_id),
		.indexes = index,
		.index_count = 1,
		.restarts = (int)json_number(cells[10])};
	*index = (uint32_t)json_number(cells[1]);
	while (attempt.state < STATE_OUT_OF_MEMORY && !json_is(cells[3], kinds[attempt.state]))
		attempt.state++;
	if (attempt.state == STATE_PENDING) {
		attempt.state = attempt.job->is_ending ? STATE_CANCELLED : STATE_PENDING;
		return attempt;
	}
	if (attempt.state == STATE_RUNNING && attempt.job->is_ending)
		attempt.state = STATE_COMPLETING;
	/* The failure that such a cause leads to may reach the cluster first from another task, and so stop this one. */
	if (attempt.job->settings->group && attempt.state == STATE_CANCELLED)
		attempt.state = json_is(cells[13], "out_of_memory") ? STATE_OUT_OF_MEMORY
		                : json_is(cells[13], "timeout")     ? STATE_TIMEOUT
		                                                    : STATE_CANCELLED;
	attempt.node_count = 1;
	attempt.restarts--;
	attempt.allocation = (uint64_t)json_number(cells[2]);
	attempt.node_id = (uint64_t)json_number(cells[4]);
	attempt.node = json_keep(&slurm_arena, cells[5]);
	attempt.started = json_number(cells[6]);
	attempt.finished = json_number(cells[7]);
	attempt.exit_code = (int)json_number(cells[8]);
	attempt.exit_signal = (int)json_number(cells[9]);
	attempt.cpu_ms = (uint64_t)json_number(cells[11]);
	attempt.peak_memory = (uint64_t)json_number(cells[12]);
	if (attempt.state == STATE_FAILED && attempt.exit_signal == 0 && attempt.exit_code == 0)
		attempt.exit_signal = LAUNCH_FAILURE;
	return attempt;
}

static int load_attempts(struct listing *listing)
{
	struct slurm_rows *attempts = &listing->attempts;
	struct slurm_list ids = {0};
	for (size_t i = 0; i < listing->job_count; i++) {
		if (listing->jobs[i].next_task > 0)
			list_add(&ids, slurm_text("%" PRIu64, listing->jobs[i].id));
	}
	/* A task that ended after its job was read must not be missed, so attempts that ended recently always count. */
	msec since = listing->filter->ended_since, recently = wall_ms() - (msec)ENDED_JOBS_SECONDS * 1000;
	for (bool has_more = ids.count > 0; has_more;) {
		const struct slurm_row *last = attempts->count > 0 ? &attempts->all[attempts->count - 1] : NULL;
		struct reply reply;
		if (ask_page(listing->context,
		             SQL(PERSONAL_ATTEMPTS, slurm_text("[%s]", list_join(ids, ",")),
		                 DECIMAL(last != NULL ? last->job->id : 0),
		                 DECIMAL(last != NULL ? last->indexes[0] : 0),
		                 DECIMAL(since < recently ? since : recently)),
		             &reply, &has_more) != 0)
			return EXIT_FAILED;
		JSON_EACH (row, reply.payload) {
			attempts->all = slurm_grow(attempts->all, attempts->count, sizeof *attempts->all);
			attempts->all[attempts->count++] = read_attempt(listing, row);
		}
		reply_finish(&reply);
	}
	return 0;
}

/* Runs the statement with these ids, and adds each id that it returns to `selected`. */
static int select_jobs(struct listing *listing, const char *sql, struct slurm_list ids, struct name_map *selected)
{
	struct slice row;
	if (ids.count == 0)
		return 0;
	if (ask_row(listing->context, SQL(sql, slurm_text("[%s]", list_join(ids, ","))), &row) != 0)
		return EXIT_FAILED;
	JSON_EACH (id, slice_of(cell_text(listing->context, row, 0)))
		name_map_add(selected, id, listing);
	return 0;
}

/* A job whose condition can no longer be met ends at once, so only an unfinished job can hold up another. */
static int load_dependencies(struct listing *listing)
{
	struct slurm_list ids = {0}, serial = {0};
	struct name_map unfinished = {0}, behind = {0};
	for (const struct slurm_job *job = listing->jobs; job < listing->jobs + listing->job_count; job++) {
		for (uint32_t i = 0; i < job->settings->after_count && !job->is_ending; i++) {
			if (job->next_task == 0 || job->settings->after[i].outcome == AFTER_EACH)
				list_add(&ids, slurm_text("%" PRIu64, job->settings->after[i].job));
		}
		if (job->settings->serial && job->next_task == 0 && !job->is_ending)
			list_add(&serial, slurm_text("%" PRIu64, job->id));
	}
	int code = select_jobs(listing, UNFINISHED_JOBS, ids, &unfinished);
	code = code != 0 ? code : select_jobs(listing, JOBS_BEHIND_NAMESAKES, serial, &behind);
	for (struct slurm_job *job = listing->jobs; job < listing->jobs + listing->job_count; job++) {
		job->awaits_namesake = name_map_get(&behind, slice_of(DECIMAL(job->id))) != NULL;
		for (uint32_t i = 0; i < job->settings->after_count; i++)
			job->awaits_others |= name_map_get(&unfinished,
			                                   slice_of(DECIMAL(job->settings->after[i].job))) != NULL;
	}
	name_map_finish(&unfinished);
	name_map_finish(&behind);
	return code;
}

static void add_row(struct listing *listing, struct slurm_row row)
{
	struct slurm_rows *rows = listing->rows;
	if (row.state > STATE_COMPLETING && row.finished == 0)
		row.finished = row.job->finished;
	if (!job_filter_has_row(listing->filter, &row))
		return;
	rows->all = slurm_grow(rows->all, rows->count, sizeof *rows->all);
	rows->all[rows->count++] = row;
}

/* `list` has indexes or, with `has_ranges`, the first and the last index of each range. */
static void mark_tasks(const struct slurm_job *job, const char *list, bool has_ranges, enum task_mark mark, char *marks)
{
	const struct job_settings *settings = job->settings;
	for (char *at = unconst(list); *at != '\0'; at += *at == ',') {
		uint32_t first = job_task_at(&settings->indexes, (uint32_t)strtoul(at, &at, 10));
		uint32_t last = has_ranges ? job_task_at(&settings->indexes, (uint32_t)strtoul(at + 1, &at, 10))
		                           : first;
		if (first <= last && last < settings->count)
			memset(marks + first, (int)mark, last - first + 1);
	}
}

static void add_unstarted(struct listing *listing, struct slurm_job *job, const char *marks, enum task_mark mark)
{
	struct slurm_row row = {.job = job, .state = mark == MARK_WAITING ? STATE_PENDING : STATE_CANCELLED};
	uint32_t *indexes = NULL;
	for (uint32_t task = 0; task < job->settings->count; task++) {
		uint32_t index = job_index_of(&job->settings->indexes, task);
		job->active_tasks += marks[task] == (char)mark && mark == MARK_WAITING;
		if (marks[task] != (char)mark || !job_filter_has_task(listing->filter, job->id, index))
			continue;
		indexes = slurm_grow(indexes, row.index_count, sizeof *indexes);
		indexes[row.index_count++] = index;
	}
	size_t total = row.index_count;
	row.index_count = listing->filter->expands ? 1 : total;
	for (size_t i = 0; i < total; i += row.index_count) {
		row.indexes = indexes + i;
		add_row(listing, row);
	}
}

/* Returns the task that explains the end of a group, or else its first task. A lost node explains any failure. */
static const struct slurm_row *find_decisive(const struct slurm_row *members, size_t count)
{
	static const enum slurm_state causes[] = {STATE_NODE_FAIL, STATE_OUT_OF_MEMORY, STATE_TIMEOUT, STATE_FAILED};
	for (size_t i = 0; i < sizeof causes / sizeof *causes && members->state != STATE_COMPLETED; i++) {
		for (const struct slurm_row *member = members; member < members + count; member++) {
			if (member->state == causes[i])
				return member;
		}
	}
	return members;
}

/* Only the job's own row says that a group has ended, because its tasks are read later. */
static struct slurm_row merge_group(struct slurm_job *job, const struct slurm_row *members, size_t count)
{
	static const uint32_t first_index;
	struct slurm_row row = {.job = job, .indexes = &first_index, .index_count = 1};
	struct slurm_list nodes = {0};
	size_t running = 0;
	while (nodes.count < count && members[nodes.count].node != NULL)
		list_add(&nodes, members[nodes.count].node);
	if (count == 0 || nodes.count < count || job->next_task < job->settings->count) {
		row.state = job->finished != 0 ? STATE_CANCELLED : job->is_ending ? STATE_COMPLETING : STATE_PENDING;
		return row;
	}
	row = *find_decisive(members, count);
	row.has_outcome = row.state > STATE_COMPLETING && row.state != STATE_CANCELLED;
	row.cpu_ms = 0;
	for (const struct slurm_row *member = members; member < members + count; member++) {
		running += member->state == STATE_RUNNING;
		row.cpu_ms += member->cpu_ms;
		row.peak_memory = member->peak_memory > row.peak_memory ? member->peak_memory : row.peak_memory;
	}
	if (job->finished == 0)
		row.state = running == job->settings->count ? STATE_RUNNING : STATE_COMPLETING;
	else if (!job->is_failed && row.state != STATE_COMPLETED)
		row.state = STATE_CANCELLED;
	row.indexes = &first_index;
	row.node = list_join(nodes, ",");
	row.allocation = members->allocation;
	row.node_id = members->node_id;
	row.started = members->started;
	row.finished = job->finished;
	row.members = members;
	row.node_count = count;
	return row;
}

/* This and the next function return the first attempt of the next job. */
static size_t add_group(struct listing *listing, struct slurm_job *job, size_t next)
{
	size_t first = next;
	while (next < listing->attempts.count && listing->attempts.all[next].job == job)
		next++;
	job->active_tasks = job->finished == 0;
	add_row(listing, merge_group(job, next > first ? &listing->attempts.all[first] : NULL, next - first));
	return next;
}

static size_t add_job(struct listing *listing, struct slurm_job *job, size_t next)
{
	uint32_t count = job->settings->count, reached = job->next_task < count ? job->next_task : count;
	char *marks = memset(mem_alloc(count), MARK_NONE, reached);
	enum task_mark unstarted = job->is_ending ? MARK_STOPPED : MARK_WAITING;
	memset(marks + reached, (int)unstarted, count - reached);
	mark_tasks(job, job->waiting, false, unstarted, marks);
	mark_tasks(job, job->stopped, true, MARK_STOPPED, marks);
	for (; next < listing->attempts.count && listing->attempts.all[next].job == job; next++) {
		struct slurm_row *row = &listing->attempts.all[next];
		uint32_t task = job_task_at(&job->settings->indexes, row->indexes[0]);
		task = task < count ? task : 0;
		if (row->state == STATE_NODE_FAIL &&
		    marks[task] == MARK_STOPPED) /* It was cancelled before it was lost. */
			row->state = STATE_CANCELLED;
		marks[task] = MARK_LISTED;
		job->active_tasks += row->state <= STATE_COMPLETING;
		if (job_filter_has_task(listing->filter, job->id, row->indexes[0]))
			add_row(listing, *row);
	}
	add_unstarted(listing, job, marks, MARK_STOPPED);
	add_unstarted(listing, job, marks, MARK_WAITING);
	mem_free(marks);
	return next;
}

int slurm_rows_load(struct context *context, struct job_filter *filter, struct slurm_rows *ret_rows)
{
	struct listing listing = {.context = context, .filter = filter, .rows = ret_rows};
	*ret_rows = (struct slurm_rows){0};
	bool has_task_ids = false;
	if (load_jobs(&listing) != 0 || find_task_ids(&listing, &has_task_ids) != 0)
		return EXIT_FAILED;
	if (has_task_ids)
		listing = (struct listing){.context = context, .filter = filter, .rows = ret_rows};
	if ((has_task_ids && load_jobs(&listing) != 0) || load_attempts(&listing) != 0 ||
	    load_dependencies(&listing) != 0)
		return EXIT_FAILED;
	for (size_t i = 0, next = 0; i < listing.job_count; i++) {
		struct slurm_job *job = &listing.jobs[i];
		next = job->settings->group ? add_group(&listing, job, next) : add_job(&listing, job, next);
		for (struct job_selector *id = job_filter_find(filter, job->id); id != NULL && id->job == job->id;
		     id++) {
			id->is_found = true;
			id->finished = job->finished;
		}
	}
	return 0;
}

int slurm_rows_of_job(struct context *context, uint64_t id, struct slurm_rows *ret_rows)
{
	struct job_selector ids[2] = {{.job = id}};
	return slurm_rows_load(context, &(struct job_filter){.ids = ids, .id_count = 1}, ret_rows);
}

static void collect_input(struct context *context, struct slurm_job *job, struct sent_request *take_sent)
{
	Clusterd__Wire__PersonalInput *input = nullptr;
	struct reply reply;
	int code = client_collect(context->client, take_sent, &reply, &context->error);
	if (code == 0) {
		code = personal_input_unpack(reply.payload, &slurm_arena, &input, &context->error);
		reply_finish(&reply);
	}
	if (code != 0 && code != ERR_DENIED && code != ERR_NOT_FOUND)
		exit(slurm_report(context)); /* An empty field would be a wrong answer. */
	job->input = code == 0 ? input : nullptr;
}

/* Each read waits for its audit record. Reads that are in progress together share the sync of those records. */
void slurm_rows_read_inputs(struct context *context, const struct slurm_row *rows, size_t count)
{
	enum { TOGETHER_MAX = 128 };
	for (size_t first = 0; first < count; first += TOGETHER_MAX) {
		struct sent_request *sent[TOGETHER_MAX] = {};
		size_t size = count - first < TOGETHER_MAX ? count - first : TOGETHER_MAX;
		for (size_t i = 0; i < size; i++) {
			struct slurm_job *job = rows[first + i].job;
			if (!job->has_asked)
				sent[i] = client_send(context->client,
				                      REQUEST(read_job_input, ReadJobInput, .job = job->id), SLICE(""));
			job->has_asked = true;
		}
		for (size_t i = 0; i < size; i++) {
			if (sent[i] != nullptr)
				collect_input(context, rows[first + i].job, sent[i]);
		}
	}
}

const Clusterd__Wire__PersonalInput *slurm_job_input(struct context *context, struct slurm_job *job)
{
	if (!job->has_asked)
		slurm_rows_read_inputs(context, &(struct slurm_row){.job = job}, 1);
	return job->input;
}

const char *slurm_job_variable(struct context *context, struct slurm_job *job, const char *name)
{
	const Clusterd__Wire__PersonalInput *input = slurm_job_input(context, job);
	size_t size = strlen(name);
	for (size_t at = 0; input != NULL && at < input->variables.len;
	     at += strlen((char *)input->variables.data + at) + 1) {
		const char *entry = (const char *)input->variables.data + at;
		if (strncmp(entry, name, size) == 0 && entry[size] == '=')
			return entry + size + 1;
	}
	return NULL;
}

/* `volume move`. The client pipes an export into an import, because nodes do not send volumes to each other. It keeps no
 * state: the catalog holds the tasks back and switches (coordinator/state/jobs/volume_moves.c), and the nodes verify the
 * copy (daemon/services/volume_moves.h). So it may die at any point. */
#include "volume.h"

#include "ask.h"
#include "interrupt.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "queries/cluster.h"
#include "records/volume_stamp.h"

#define STEP(name) CLUSTERD__WIRE__MOVE_VOLUMES__STEP__##name
#define POLL_MS 100
#define PROGRESS_MS 2000
#define ABORT_MS 3000
#define START_MS 300000
#define MIB 1048576.0
#define UNFINISHED "the volume's tasks may stay stopped until you repeat the command, or run it with --cancel"

struct moved {
	Clusterd__Wire__VolumeFiles source, target;
	const char *from, *to;
	const char *stamp; /* of the verified copy; empty if the volume has no directory yet */
	long long bytes;
	bool created, exists;
	bool was_moving; /* an earlier command has begun to move it to the same node */
	bool may_be_there;
};

struct move {
	struct context *context;
	Clusterd__Wire__PlanMove wanted;
	uint64_t id;
	bool force;
	struct moved *all;
	size_t count, capacity;
};

static const char *text_of(struct context *context, struct slice object, const char *name)
{
	return json_keep(&context->arena, json_get(object, name));
}

static void add_volume(struct move *move, struct slice entry, const char *to, uint64_t target)
{
	struct context *context = move->context;
	mem_grow(move->all, move->capacity, move->count + 1);
	struct moved *one = &move->all[move->count++];
	*one = (struct moved){.source = {.node = (uint64_t)json_get_number(entry, "node_id"),
	                                 .job = unconst(text_of(context, entry, "job")),
	                                 .name = unconst(text_of(context, entry, "name")),
	                                 .task = (uint32_t)json_get_number(entry, "task"),
	                                 .stamp = unconst(text_of(context, entry, "stamp"))},
	                      .from = text_of(context, entry, "node"),
	                      .to = to,
	                      .stamp = "",
	                      .created = json_get_bool(entry, "created"),
	                      .was_moving = json_is(json_get(entry, "moving_to"), move->wanted.to)};
	one->target = one->source;
	one->target.node = target;
}

static int send_step(struct move *move, uint32_t step)
{
	struct buffer list = BUFFER_EMPTY;
	struct json_writer json = {.out = &list};
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < move->count; i++) {
		const struct moved *one = &move->all[i];
		json_begin_object(&json, NULL);
		json_write_string(&json, "job", one->source.job);
		json_write_string(&json, "name", one->source.name);
		json_write_uint(&json, "task", one->source.task);
		json_write_string(&json, "node", one->from);
		json_write_string(&json, "stamp", one->stamp);
		json_end_object(&json);
	}
	json_end_array(&json);
	client_set_timeout(move->context->client, move->context->timeout);
	int code = try_send(move->context,
	                    REQUEST(move_volumes, MoveVolumes, .step = step, .id = move->id, .to = move->wanted.to,
	                            .force = move->force, .job = move->wanted.job),
	                    buffer_slice(&list));
	buffer_finish(&list);
	return code != 0 ? report(move->context) : 0;
}

static int ask_node(struct context *context, Clusterd__Wire__VolumeFiles *files, uint32_t action,
                    struct slice *ret_json)
{
	files->action = action;
	allow_time(context, MSEC_NEVER); /* it may read every file */
	return ask_json(context, REQUEST_WITH(begin_volume, files), ret_json);
}

/* `needed`: the bytes of the volumes before this one, and afterwards with it. */
static int check_nodes(struct move *move, struct moved *one, long long *needed)
{
	struct context *context = move->context;
	const char *name = one->source.name, *to = move->wanted.to;
	struct slice source, target;
	if (one->source.node == 0)
		return FAIL_WITH(EXIT_FAILED, "the volume %s is on %s, which is away", name, one->from);
	int code = ask_node(context, &one->source, VOLUME_ACTION(SURVEY), &source);
	if (code != 0 || (code = ask_node(context, &one->target, VOLUME_ACTION(SURVEY), &target)) != 0)
		return code;
	const struct volume_copy old = volume_copy_parse(target);
	bool is_unused = old.stamp.versions[0].counter == 0;
	one->target.stamp = unconst(text_of(context, target, "stamp"));
	one->exists = one->created || (json_get_bool(source, "exists") && !json_get_bool(source, "outdated"));
	one->may_be_there = one->was_moving && is_unused && json_get_bool(target, "exists");
	one->bytes = json_get_number(source, "bytes");
	*needed += one->may_be_there ? 0 : one->bytes;
	if (one->created && !json_is(json_get(source, "doubt"), ""))
		return FAIL_WITH(EXIT_FAILED, "the directory of %s on %s %s; " VOLUME_DOUBT_REMEDY, name, one->from,
		                 text_of(context, source, "doubt"));
	if (!json_is(json_get(source, "upload"), ""))
		return FAIL_WITH(EXIT_FAILED,
		                 "an import into %s is waiting for a task; let one start, or delete %s on %s", name,
		                 text_of(context, source, "upload"), one->from);
	if (json_get_bool(target, "exists") && !old.outdated && (!is_unused || old.stamp.versions[0].id == 0))
		return FAIL_WITH(EXIT_FAILED,
		                 "%s has a copy of %s that may have data of its own; inspect it with `clusterctl "
		                 "volume export --node`, and adopt or delete it",
		                 to, name);
	if (text_of(context, target, "mount")[0] != '\0')
		return FAIL_WITH(EXIT_FAILED, "a move cannot replace the mount point %s on %s; unmount it first",
		                 text_of(context, target, "mount"), to);
	if (one->exists &&
	    (json_get_bool(target, "root") ? !json_get_bool(source, "root") : json_get_bool(source, "other_owners")))
		return FAIL_WITH(EXIT_FAILED,
		                 "the files of %s would have the wrong owners, because the daemon on %s is not root; "
		                 "to move them anyway, use `clusterctl volume export` and `import`",
		                 name, json_get_bool(target, "root") ? one->from : to);
	if (*needed > json_get_number(target, "free"))
		return FAIL_WITH(EXIT_FAILED, "%s has %.1f MiB free above its reserve, but the move needs %.1f MiB", to,
		                 (double)json_get_number(target, "free") / MIB, (double)*needed / MIB);
	return 0;
}

/* The leader has judged the placement. The users, paths and options of the target are known only there. */
static int check_job(struct move *move, struct slice job)
{
	struct context *context = move->context;
	struct moved *one = &move->all[0];
	const char *name = text_of(context, job, "name"), *refusal = text_of(context, job, "refusal");
	one->target.action = VOLUME_ACTION(SURVEY);
	if (try_send(context, REQUEST_WITH(begin_volume, &one->target), slice_of(text_of(context, job, "order"))) != 0)
		return report(context);
	if (refusal[0] == '\0')
		refusal = text_of(context, context->last_reply.payload, "refusal");
	if (refusal[0] != '\0' && json_get_bool(job, "active"))
		return FAIL_WITH(EXIT_FAILED, "job %s could not start on %s: %s", name, one->to, refusal);
	if (refusal[0] != '\0')
		print_error("warning: job %s could not start on %s: %s", name, one->to, refusal);
	JSON_EACH (path, json_get(job, "host_paths"))
		print_error("warning: job %s writes to %s, whose files stay on %s", name,
		            json_keep(&context->arena, path), one->from);
	return 0;
}

/* Waits until a number in the plan is 0. */
static int await_tasks(struct move *move, const char *member, const char *verb, msec limit, const char *consequence)
{
	struct waiting waiting = {
		.context = move->context, .interval = POLL_MS, .interval_max = PROGRESS_MS, .limit = limit};
	struct slice plan;
	for (long long shown = 0;;) {
		int code = ask_json(move->context, REQUEST_WITH(plan_move, &move->wanted), &plan);
		long long left = json_get_number(plan, member);
		if (code != 0 || left == 0)
			return code;
		if (left != shown)
			fprintf(stderr, "waiting for %lld task%s to %s\n", left, left == 1 ? "" : "s", verb);
		shown = left;
		if ((code = wait_more(&waiting, consequence)) != 0)
			return code;
	}
}

static int copy_files(struct context *context, struct moved *one)
{
	Clusterd__Wire__ContinueVolume ends[] = {{.node = one->source.node}, {.node = one->target.node}};
	struct slice json;
	struct reply piece;
	/* The catalog keeps tasks away. An export that locked the volume too would delay them after a cancellation. */
	one->source.live = true;
	int code = ask_node(context, &one->source, VOLUME_ACTION(EXPORT), &json);
	ends[0].transfer = (uint64_t)json_get_number(json, "transfer");
	if (code == 0 && (code = ask_node(context, &one->target, VOLUME_ACTION(IMPORT), &json)) == 0)
		ends[1].transfer = (uint64_t)json_get_number(json, "transfer");
	msec shown = client_clock(context->client);
	for (size_t size = 1; code == 0 && size != 0;) {
		if ((code = ask(context, REQUEST_WITH(continue_volume, &ends[0]), &piece)) != 0)
			break;
		if (try_send(context, REQUEST_WITH(continue_volume, &ends[1]), piece.payload) != 0)
			code = report(context);
		size = piece.payload.size;
		reply_finish(&piece);
		ends[1].offset = ends[0].offset += size;
		if (client_clock(context->client) - shown >= PROGRESS_MS) {
			shown = client_clock(context->client);
			fprintf(stderr, "copied %.1f of about %.1f MiB\n", (double)ends[0].offset / MIB,
			        (double)one->bytes / MIB);
		}
	}
	for (size_t i = 0; code != 0 && i < 2 && ends[i].transfer != 0; i++)
		cancel_transfer(context, REQUEST_WITH(continue_volume, &ends[i]));
	return code;
}

/* Sets the stamp. Returns an ERR_ code. */
static int verify(struct context *context, struct moved *one)
{
	struct reply summary;
	fprintf(stderr, "verifying %s/%s.%u\n", one->source.job, one->source.name, one->source.task);
	one->source.action = VOLUME_ACTION(SUMMARIZE);
	one->target.action = VOLUME_ACTION(ACCEPT);
	allow_time(context, MSEC_NEVER);
	int code = try_ask(context, REQUEST_WITH(begin_volume, &one->source), &summary);
	if (code != 0)
		return code;
	if ((code = try_send(context, REQUEST_WITH(begin_volume, &one->target), summary.payload)) == 0)
		one->stamp = text_of(context, context->last_reply.payload, "stamp");
	reply_finish(&summary);
	return code;
}

static void name_old_copy(const struct moved *one, const char *name, const char *node)
{
	fprintf(stderr,
	        "An old copy is still on %s. Remove it with `clusterctl volume delete %s %s --task %u --node %s`.\n",
	        node, one->source.job, name, one->source.task, node);
}

static int vacate(struct context *context, struct moved *one)
{
	struct slice json;
	int code = ask_node(context, &one->target, VOLUME_ACTION(VACATE), &json);
	if (text_of(context, json, "aside")[0] != '\0')
		name_old_copy(one, text_of(context, json, "aside"), one->to);
	return code;
}

static int move_files(struct context *context, struct moved *one)
{
	int code = one->may_be_there && one->exists ? verify(context, one) : ERR_CORRUPT;
	if (code != ERR_CORRUPT)
		return code != 0 ? report(context) : 0;
	code = vacate(context, one);
	if (code != 0 || !one->exists)
		return code;
	fprintf(stderr, "copying %s/%s.%u from %s (%.1f MiB)\n", one->source.job, one->source.name, one->source.task,
	        one->from, (double)one->bytes / MIB);
	code = copy_files(context, one);
	return code == 0 && verify(context, one) != 0 ? report(context) : code;
}

/* This has no effect if the switch was made, and only its response was lost. A copy that was verified but not switched
 * to would look like a newer state of the volume, so it is set aside. */
static int cancel(struct move *move)
{
	struct context *context = move->context;
	struct slice plan = {0};
	int code = send_step(move, STEP(CANCEL));
	if (code == 0)
		try_json(context, REQUEST_WITH(plan_move, &move->wanted), &plan);
	JSON_EACH (entry, json_get(plan, "volumes")) {
		for (struct moved *one = move->all; one < move->all + move->count; one++) {
			one->target.stamp = unconst(one->stamp);
			if (one->stamp[0] != '\0' && json_is(json_get(entry, "job"), one->source.job) &&
			    json_is(json_get(entry, "name"), one->source.name) &&
			    json_get_number(entry, "task") == one->source.task &&
			    json_is(json_get(entry, "node"), one->from) && json_is(json_get(entry, "moving_to"), ""))
				vacate(context, one);
		}
	}
	return code;
}

/* The target may well be down, which must not keep the tasks stopped. */
static int cancel_interrupted(struct move *move)
{
	struct context *context = move->context;
	struct slice row, list;
	client_set_timeout(context->client, ABORT_MS);
	for (struct moved *one = move->all; one < move->all + move->count; one++) {
		try_row(context, SQL(LIVE_NODE_ID, one->to), &row);
		one->target.node = (uint64_t)cell_number(row, 1);
		if (one->target.node == 0)
			continue;
		try_json(context,
		         REQUEST(measure_volume, VolumeFiles, .node = one->target.node, .job = one->source.job), &list);
		const struct volume_copy copy = volume_copy_find(list, one->source.name, one->source.task);
		if (copy.exists && copy.stamp.versions[0].counter == 0)
			one->stamp = volume_stamp_print(&copy.stamp, arena_alloc(&context->arena, VOLUME_STAMP_SIZE));
	}
	return cancel(move);
}

/* The target or the jobs may have changed during the copy. */
static int finish(struct move *move)
{
	struct slice plan;
	client_set_timeout(move->context->client, move->context->timeout);
	int code = ask_json(move->context, REQUEST_WITH(plan_move, &move->wanted), &plan);
	if (code == 0 && !json_is(json_get(plan, "refusal"), ""))
		return FAIL_WITH(EXIT_FAILED, "%s", text_of(move->context, plan, "refusal"));
	return code != 0 ? code : send_step(move, STEP(FINISH));
}

/* A node that refuses a step sees only the effect of a cancellation, such as a task that runs again. */
static void report_if_cancelled(struct move *move)
{
	struct slice plan = {0};
	bool cancelled = false;
	client_set_timeout(move->context->client, ABORT_MS);
	try_json(move->context, REQUEST_WITH(plan_move, &move->wanted), &plan);
	JSON_EACH (entry, json_get(plan, "volumes"))
		cancelled |= !json_is(json_get(entry, "node"), move->wanted.to) &&
		             !json_is(json_get(entry, "moving_to"), move->wanted.to);
	if (cancelled)
		print_error("another command has cancelled the move, or has taken it over");
}

static int move_all(struct move *move, struct slice plan)
{
	const char *refusal = text_of(move->context, plan, "refusal");
	long long needed = 0;
	int code = refusal[0] != '\0' ? FAIL_WITH(EXIT_FAILED, "%s", refusal) : 0;
	for (size_t i = 0; i < move->count && code == 0; i++)
		code = check_nodes(move, &move->all[i], &needed);
	JSON_EACH (job, json_get(plan, "jobs"))
		code = code != 0 ? code : check_job(move, job);
	if (code != 0)
		return code;
	move->id = random_id() >> 12 | 1; /* exact in any reader of JSON */
	interrupt_say("clusterctl: " UNFINISHED "\n");
	if ((code = send_step(move, STEP(BEGIN))) != 0)
		return code == EXIT_FAILED ? code : FAIL_WITH(code, UNFINISHED);
	code = await_tasks(move, "writers", "stop", 0, "a task has not stopped");
	for (size_t i = 0; i < move->count && code == 0; i++)
		code = move_files(move->context, &move->all[i]);
	if (code == 0)
		code = finish(move);
	else
		report_if_cancelled(move);
	if (code != 0)
		return FAIL_WITH(code, "%s",
		                 cancel(move) == 0
		                         ? "this move has ended, and deleted nothing; see `clusterctl volume list`"
		                         : UNFINISHED);
	interrupt_say("clusterctl: the volume has moved, and its tasks start in the background\n");
	for (size_t i = 0; i < move->count; i++) {
		if (move->all[i].exists)
			name_old_copy(&move->all[i], move->all[i].source.name, move->all[i].from);
	}
	return 0;
}

int run_volume_move(struct context *context, const struct arguments *arguments)
{
	const char *job = arguments->values[0], *name = arguments->values[1];
	const char *to = flag_or(arguments, "--node", "");
	bool cancels = flag_given(arguments, "--cancel");
	struct slice plan;
	uint64_t task;
	if (!parse_number(flag_or(arguments, "--task", "0"), "the task number", &task) ||
	    !check_text(job, "the job name") || !check_text(name, "the volume name") ||
	    !check_text(to, "the node name"))
		return EXIT_USAGE;
	if (task > UINT32_MAX)
		return FAIL_WITH(EXIT_USAGE, "there is no task %s", flag_value(arguments, "--task"));
	if (to[0] == '\0' && !cancels)
		return FAIL_WITH(EXIT_USAGE, "name the node that gets the volume with --node");
	struct move move = {
		.context = context,
		.force = flag_given(arguments, "--force"),
		.wanted = {.job = unconst(job), .name = unconst(name), .task = (uint32_t)task, .to = unconst(to)}};
	int code = ask_json(context, REQUEST_WITH(plan_move, &move.wanted), &plan);
	uint64_t target = (uint64_t)json_get_number(plan, "target");
	if (code == 0 && !cancels && target == 0)
		return FAIL_WITH(EXIT_FAILED, "there is no live node named %s; see `clusterctl node status`", to);
	JSON_EACH (entry, json_get(plan, "volumes")) {
		bool is_moving = !json_is(json_get(entry, "moving_to"), "");
		if (cancels ? is_moving : !json_is(json_get(entry, "node"), to))
			add_volume(&move, entry, cancels ? text_of(context, entry, "moving_to") : to, target);
		else if (is_moving && code == 0)
			code = FAIL_WITH(EXIT_FAILED, "the volume is being moved away from %s; end that with --cancel",
			                 to);
	}
	if (code == 0 && cancels && move.count == 0)
		print_error("warning: the volume is not being moved");
	else if (code == 0 && move.count > 0)
		code = cancels ? cancel_interrupted(&move) : move_all(&move, plan);
	mem_free(move.all);
	if (code != 0 || cancels)
		return code;
	code = await_tasks(&move, "tasks_down", "start", START_MS,
	                   "the volume has moved, but a task is not healthy; see `clusterctl job status`");
	if (code == 0)
		fprintf(stderr, "The volume %s is on %s.\n", name, to);
	return code;
}

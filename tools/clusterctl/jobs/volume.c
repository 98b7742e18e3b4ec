/* The `volume` commands. The catalog says where a volume is, and that node handles its files. An import is recorded
 * only after its files are complete, and a deletion before its files go, so a task never finds half a volume. */
#include "volume.h"

#include "ask.h"
#include "job_query.h"
#include "recovered_volume.h"

#include "base/arena.h"
#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/volume_stamp.h"
#include "queries/listings.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define ACTION VOLUME_ACTION
#define PIECE_SIZE (1U << 20)
#define CANCEL_SECONDS 3

static const char where_sql[] =
	"SELECT v.node, coalesce(nullif(?4, ''), v.node) AS wanted,"
	" (SELECT max(id) FROM node WHERE name = coalesce(nullif(?4, ''), v.node) AND state = 'alive'), v.in_use,"
	" v.node_id, iif(v.created, " VOLUME_STAMP_SQL ", '')"
	" FROM (SELECT 1) LEFT JOIN (" VOLUME_LISTING
	") AS v ON v.job = ?1 AND v.name = ?2 AND v.task = CAST(?3 AS INTEGER)";

struct volume {
	Clusterd__Wire__VolumeFiles files; /* its `node` is 0 if that node is not alive */
	struct buffer home;                /* the node that the catalog names; may be empty */
	struct buffer node;                /* the node to work on: that of --node, or else the home */
	struct buffer stamp;               /* in the catalog; empty if the volume has not been created */
	uint64_t home_id;                  /* 0: the home is not alive */
	bool in_use;
};

typedef int volume_command(struct context *context, struct volume *volume, const struct arguments *arguments);

static int with_volume(struct context *context, const struct arguments *arguments, const char *node,
                       volume_command *run)
{
	struct volume volume = {.files = CLUSTERD__WIRE__VOLUME_FILES__INIT};
	struct buffer row = BUFFER_EMPTY;
	const char *task = flag_value(arguments, "--task") != NULL ? flag_value(arguments, "--task") : "0";
	const char *parameters[] = {arguments->values[0], arguments->values[1], task, node != NULL ? node : ""};
	uint64_t index;
	if (!parse_number(task, "the task number", &index) || !check_text(parameters[0], "the job name") ||
	    !check_text(parameters[1], "the volume name") || !check_text(parameters[3], "the node name"))
		return EXIT_USAGE;
	if (index > UINT32_MAX) {
		fprintf(stderr, "clusterctl: there is no task %s\n", task);
		return EXIT_USAGE;
	}
	int code = need_client(context);
	if (code == 0 && query_row(context, where_sql, parameters, 4, &row) != 0)
		code = report(context);
	volume.files.job = (char *)(uintptr_t)parameters[0];
	volume.files.name = (char *)(uintptr_t)parameters[1];
	volume.files.task = (uint32_t)index;
	volume.files.node = (uint64_t)row_number(&row, 2);
	volume.in_use = row_number(&row, 3) != 0;
	volume.home_id = (uint64_t)row_number(&row, 4);
	row_text(&row, 0, &volume.home);
	row_text(&row, 1, &volume.node);
	volume.files.stamp = unconst(row_text(&row, 5, &volume.stamp));
	if (code == 0)
		code = run(context, &volume, arguments);
	buffer_finish(&volume.stamp);
	buffer_finish(&volume.node);
	buffer_finish(&volume.home);
	buffer_finish(&row);
	return code;
}

static int need_node(struct context *context, struct volume *volume)
{
	if (volume->files.node != 0) {
		if (!context->timeout_given)
			client_set_timeout(context->client, MSEC_NEVER); /* syncing or deleting many files takes long */
		return 0;
	}
	if (volume->node.size == 0)
		error_set(
			&context->error, ERR_NOT_FOUND,
			"task %u of job %s has no volume %s; see `clusterctl volume list`, or name a node with --node",
			volume->files.task, volume->files.job, volume->files.name);
	else
		error_set(&context->error, ERR_NOT_FOUND,
		          "there is no live node named %s; see `clusterctl node status`", buffer_string(&volume->node));
	return report(context);
}

static bool is_at_home(const struct volume *volume)
{
	return slice_equal(buffer_slice(&volume->home), buffer_slice(&volume->node));
}

/* With --node, a deletion refuses the volume itself. */
static void offer(const char *purpose, const char *verb, const Clusterd__Wire__VolumeFiles *files, const char *node)
{
	fprintf(stderr, "%s with `clusterctl volume %s %s %s --task %u --node %s`.\n", purpose, verb, files->job,
	        files->name, files->task, node);
}

static int change(struct context *context, const struct volume *volume, bool only_unused, const char *move_to)
{
	return ask(context,
	           REQUEST(change_volume, ChangeVolume, .job = volume->files.job, .name = volume->files.name,
	                   .task = volume->files.task, .only_unused = only_unused, .move_to = unconst(move_to),
	                   .stamp = volume->files.stamp),
	           NULL);
}

/* Returns an ERR_ code. `ret_number`: the size or the transfer's id, if the response has one. */
static int ask_node(struct context *context, Clusterd__Wire__VolumeFiles *files, uint32_t action, long long *ret_number)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	struct reply reply;
	struct slice number;
	files->action = action;
	request.body_case = action == ACTION(MEASURE) ? BODY(MEASURE_VOLUME) : BODY(BEGIN_VOLUME);
	request.begin_volume = files; /* the two share a union */
	int code = client_ask(context->client, &request, SLICE(""), &reply, &context->error);
	if (code != 0)
		return code;
	if (reply.payload.size != 0 &&
	    json_member(reply.payload, action == ACTION(MEASURE) ? SLICE("bytes") : SLICE("transfer"), &number))
		json_integer(number, 0, INT64_MAX, ret_number);
	reply_finish(&reply);
	return 0;
}

static volatile sig_atomic_t ending_signal;

/* Makes the next write fail, so that the export is cancelled. The alarm ends the process if the node does not answer. */
static void break_output(int number)
{
	int saved = errno;
	int unwritable = open("/dev/null", O_RDONLY | O_CLOEXEC);
	ending_signal = number;
	if (unwritable >= 0) {
		dup2(unwritable, STDOUT_FILENO);
		close(unwritable);
	}
	alarm(CANCEL_SECONDS);
	errno = saved;
}

static void replace_handlers(void (*from)(int), void (*to)(int))
{
	static const int numbers[] = {SIGPIPE, SIGINT, SIGTERM, SIGHUP};
	struct sigaction before;
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
		if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler == from)
			signal(numbers[i], to);
	}
}

/* Copies the node's stream to stdout, or stdin to the node. An empty piece ends it. */
static int transfer(struct context *context, struct volume *volume, uint32_t action)
{
	static char input[PIECE_SIZE];
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ContinueVolume body = CLUSTERD__WIRE__CONTINUE_VOLUME__INIT;
	long long id = 0;
	size_t size;
	int refusal = ask_node(context, &volume->files, action, &id);
	if (refusal != 0) {
		int code = report(context);
		if (refusal == ERR_CONFLICT && action == ACTION(IMPORT) && !is_at_home(volume))
			offer("If that copy is not needed, remove it", "delete", &volume->files,
			      buffer_string(&volume->node));
		return code;
	}
	body.node = volume->files.node;
	body.transfer = (uint64_t)id;
	request.body_case = BODY(CONTINUE_VOLUME);
	request.continue_volume = &body;
	struct reply reply;
	do {
		size = action == ACTION(IMPORT) ? fread(input, 1, sizeof input, stdin) : 0;
		if (ferror(stdin))
			break;
		if (client_ask(context->client, &request, (struct slice){input, size}, &reply, &context->error) != 0)
			return report(context);
		if (action == ACTION(EXPORT) && reply.payload.size != 0)
			size = fwrite(reply.payload.data, 1, reply.payload.size, stdout);
		reply_finish(&reply);
		body.offset += size;
	} while (size != 0 && !ferror(stdout));
	if (!ferror(stdin) && !ferror(stdout) && fflush(stdout) == 0)
		return EXIT_DONE;
	if (ending_signal == 0)
		fprintf(stderr, "clusterctl: cannot %s the archive: %s\n", ferror(stdin) ? "read" : "write",
		        strerror(errno));
	body.offset = UINT64_MAX; /* A wrong offset ends the transfer, for which a task may be waiting. */
	client_set_timeout(context->client, (msec)CANCEL_SECONDS * 1000);
	if (client_ask(context->client, &request, SLICE(""), &reply, &(struct error){0}) == 0)
		reply_finish(&reply);
	return EXIT_FAILED;
}

static bool is_redirected(int file)
{
	if (!isatty(file))
		return true;
	fprintf(stderr, "clusterctl: the archive is a tar stream; redirect standard %s\n",
	        file == STDIN_FILENO ? "input" : "output");
	return false;
}

static int export_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	volume->files.live = flag_value(arguments, "--live") != NULL;
	if (flag_value(arguments, "--node") != NULL) /* it asks for that copy, whatever it is */
		volume->files.stamp = unconst("");
	int code = is_redirected(STDOUT_FILENO) ? need_node(context, volume) : EXIT_USAGE;
	if (code != 0)
		return code;
	replace_handlers(SIG_DFL, break_output);
	code = transfer(context, volume, ACTION(EXPORT));
	replace_handlers(break_output, SIG_DFL);
	if (ending_signal != 0)
		raise(ending_signal);
	return code;
}

static int need_destination(struct context *context, struct volume *volume)
{
	int code = need_node(context, volume);
	if (code != 0 || !volume->in_use || is_at_home(volume))
		return code;
	fprintf(stderr, "clusterctl: the task is running on %s; stop its job first\n", buffer_string(&volume->home));
	return EXIT_FAILED;
}

/* Whether the node that the catalog names has a directory of the volume, or cannot tell. */
static bool home_may_have_copy(struct context *context, const struct volume *volume)
{
	Clusterd__Wire__VolumeFiles files = volume->files;
	long long unused;
	files.node = volume->home_id;
	client_set_timeout(context->client, context->timeout);
	return files.node == 0 || ask_node(context, &files, ACTION(MEASURE), &unused) != ERR_NOT_FOUND;
}

static void name_previous_copy(struct volume *volume)
{
	fprintf(stderr, "The previous copy is still on %s. ", buffer_string(&volume->home));
	offer("Remove it", "delete", &volume->files, buffer_string(&volume->home));
}

static int adopt_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	struct reply reply;
	(void)arguments;
	volume->files.action = ACTION(ADOPT);
	int code = need_destination(context, volume);
	if (code != 0 || (code = ask(context, REQUEST_WITH(begin_volume, &volume->files), &reply)) != 0)
		return code;
	volume->files.stamp = unconst(json_get_text(reply.payload, "stamp", &volume->stamp));
	reply_finish(&reply);
	code = change(context, volume, false, buffer_string(&volume->node));
	if (code == 0)
		recover_accept_volume(context, volume->files.job, volume->files.name, volume->files.task);
	if (code == 0 && volume->home.size != 0 && !is_at_home(volume) && home_may_have_copy(context, volume))
		name_previous_copy(volume);
	return code;
}

static int import_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	int code = is_redirected(STDIN_FILENO) ? need_destination(context, volume) : EXIT_USAGE;
	if (code == 0)
		code = transfer(context, volume, ACTION(IMPORT));
	/* The stamp may have changed meanwhile. */
	return code != 0 ? code : with_volume(context, arguments, buffer_string(&volume->node), adopt_volume);
}

/* Asks a node for the directories of a job's volumes, or of all if `job` is empty. Returns an ERR_ code. */
static int ask_directories(struct context *context, uint64_t node, const char *job, struct reply *ret_reply)
{
	return try_ask(context, REQUEST(measure_volume, VolumeFiles, .node = node, .job = unconst(job)), ret_reply);
}

/* No copy is deleted while it is unclear which one is the volume. `is_spare`: the command names a copy with --node. */
static int need_intact_volume(struct context *context, struct volume *volume, bool is_spare)
{
	const char *node = buffer_string(&volume->node);
	const char *fault = "cannot be reached";
	enum volume_verdict verdict = VOLUME_MISSING;
	struct reply reply;
	if (volume->home.size == 0 || (!is_spare && (volume->home_id == 0 || volume->stamp.size == 0)))
		return 0;
	if (volume->home_id != 0 && ask_directories(context, volume->home_id, volume->files.job, &reply) == 0) {
		const struct volume_copy copy = volume_copy_find(reply.payload, volume->files.name, volume->files.task);
		verdict = volume_judge(volume_stamp_parse(buffer_slice(&volume->stamp)).versions[0], &copy);
		fault = "has no directory of it";
		reply_finish(&reply);
	} else if (!is_spare) {
		return report(context);
	}
	if (verdict != VOLUME_CURRENT && verdict != VOLUME_MISSING)
		error_set(&context->error, ERR_CONFLICT,
		          "nothing was deleted, because the directory on %s %s; " VOLUME_DOUBT_REMEDY,
		          buffer_string(&volume->home), volume_verdict_text(verdict));
	else if (is_spare && is_at_home(volume))
		error_set(
			&context->error, ERR_CONFLICT,
			"the directory on %s is the volume itself, not an old copy; to delete the volume, omit --node",
			node);
	else if (is_spare && verdict == VOLUME_MISSING)
		error_set(&context->error, ERR_CONFLICT,
		          "the copy on %s may be the only one, because the volume's node %s %s; keep it with "
		          "`clusterctl volume adopt %s %s --task %u --node %s`, or give the volume up with "
		          "`clusterctl volume forget` first",
		          node, buffer_string(&volume->home), fault, volume->files.job, volume->files.name,
		          volume->files.task, node);
	else
		return 0;
	return report(context);
}

/* The catalog keeps the volume, which is then missing. */
static int delete_doubtful_copy(struct context *context, struct volume *volume)
{
	struct reply reply;
	int code = need_node(context, volume);
	if (code != 0)
		return code;
	if (ask_directories(context, volume->files.node, volume->files.job, &reply) != 0)
		return report(context);
	const struct volume_copy copy = volume_copy_find(reply.payload, volume->files.name, volume->files.task);
	reply_finish(&reply);
	if (!is_at_home(volume) ||
	    volume_judge(volume_stamp_parse(buffer_slice(&volume->stamp)).versions[0], &copy) == VOLUME_CURRENT)
		error_set(&context->error, ERR_CONFLICT,
		          "the directory on %s is not in doubt; see `clusterctl volume list`",
		          buffer_string(&volume->node));
	else if (ask_node(context, &volume->files, ACTION(DELETE), &(long long){0}) == 0)
		return EXIT_DONE;
	return report(context);
}

/* The catalog changes only if the node could delete the files (daemon/services/volume_service.c). */
static int give_up(struct context *context, struct volume *volume)
{
	Clusterd__Wire__VolumeFiles *files = &volume->files;
	files->other = files->name;
	int code = ask(context,
	               REQUEST(measure_volume, VolumeFiles, .node = files->node, .job = files->job, .task = files->task,
	                       .action = ACTION(DELETE), .other = files->name),
	               NULL);
	return code != 0 ? code : change(context, volume, true, "");
}

static int delete_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	long long unused;
	if (flag_value(arguments, "--in-doubt") != NULL)
		return delete_doubtful_copy(context, volume);
	int code = need_intact_volume(context, volume, flag_value(arguments, "--node") != NULL);
	if (code == 0)
		code = need_node(context, volume);
	if (code == 0 && is_at_home(volume))
		code = give_up(context, volume);
	if (code != 0)
		return code;
	code = ask_node(context, &volume->files, ACTION(DELETE), &unused);
	if (code == 0 ||
	    (code == ERR_NOT_FOUND && is_at_home(volume) && strstr(context->error.text, "missing") != NULL))
		return EXIT_DONE;
	code = report(context);
	if (is_at_home(volume))
		offer("The volume is no longer listed. Delete its files", "delete", &volume->files,
		      buffer_string(&volume->node));
	return code;
}

static int forget_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	(void)arguments;
	/* The question comes first, because the task may start with a new volume on the same node at once. */
	bool has_copy = !volume->in_use && home_may_have_copy(context, volume);
	int code = change(context, volume, false, "");
	if (code == 0 && has_copy)
		name_previous_copy(volume);
	return code;
}

uint64_t volume_own_node(struct context *context)
{
	struct reply reply;
	if (try_ask(context,
	            REQUEST(prepare_volume, VolumeFiles, .action = ACTION(FIND_PATH), .host_path = unconst("/")),
	            &reply) != 0)
		return 0;
	uint64_t id = (uint64_t)json_get_number(reply.payload, "node");
	reply_finish(&reply);
	return id;
}

/* As with Docker, it is not an error if the volume exists. */
int run_volume_create(struct context *context, const struct arguments *arguments)
{
	static const char sql[] = "SELECT coalesce((SELECT node FROM volume WHERE job = 'all-jobs' AND name = ?1),"
				  " (SELECT name FROM node WHERE id = CAST(?2 AS INTEGER)))";
	const char *node = flag_value(arguments, "--node");
	struct buffer row = BUFFER_EMPTY;
	struct buffer name = BUFFER_EMPTY;
	if (!check_text(arguments->values[0], "the volume name") ||
	    (node != NULL && !check_text(node, "the node name")))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code == 0 && node == NULL) {
		uint64_t own = volume_own_node(context);
		buffer_format(&name, "%llu", (unsigned long long)own);
		const char *parameters[] = {arguments->values[0], buffer_string(&name)};
		code = own != 0 && query_row(context, sql, parameters, 2, &row) == 0 ? 0 : report(context);
		node = row_text(&row, 0, &name);
	}
	if (code == 0)
		code = ask(context,
		           REQUEST(create_volume, ChangeVolume, .name = unconst(arguments->values[0]),
		                   .move_to = unconst(node)),
		           NULL);
	if (code == 0)
		fprintf(stderr, "The volume %s is on %s.\n", arguments->values[0], node);
	buffer_finish(&name);
	buffer_finish(&row);
	return code;
}

int run_volume_export(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, flag_value(arguments, "--node"), export_volume);
}

int run_volume_import(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, flag_value(arguments, "--node"), import_volume);
}

int run_volume_adopt(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, flag_value(arguments, "--node"), adopt_volume);
}

int run_volume_delete(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, flag_value(arguments, "--node"), delete_volume);
}

int run_volume_forget(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, NULL, forget_volume);
}

/* A line of `volume list`: a volume of the catalog, a directory on a node, or both. */
struct listed {
	Clusterd__Wire__VolumeFiles files;
	const char *node;
	bool current; /* the catalog names it */
	bool in_use;
	bool created;
	struct volume_version expected;
	struct volume_copy copy;
};

struct listing {
	struct listed *all;
	size_t count;
	size_t capacity;
	struct arena arena;
};

static struct listed *add_listed(struct listing *listing, struct slice object, const char *node, uint64_t node_id)
{
	mem_grow(listing->all, listing->capacity, listing->count + 1);
	struct listed *listed = &listing->all[listing->count++];
	*listed = (struct listed){.files = CLUSTERD__WIRE__VOLUME_FILES__INIT, .node = node};
	listed->files.job = json_keep(&listing->arena, json_get(object, "job"));
	listed->files.name = json_keep(&listing->arena, json_get(object, "name"));
	listed->files.task = (uint32_t)json_get_number(object, "task");
	listed->files.node = node_id;
	return listed;
}

/* A node that does not answer adds nothing. Its volumes are then shown as unreachable. */
static void add_directories(struct context *context, struct listing *listing, const char *job, struct slice node)
{
	uint64_t id = (uint64_t)json_get_number(node, "id");
	const char *name = json_keep(&listing->arena, json_get(node, "name"));
	struct json_iterator entries;
	struct slice key;
	struct slice entry;
	struct reply reply;
	if (ask_directories(context, id, job, &reply) != 0)
		return;
	for (json_iterate(&entries, reply.payload); json_next(&entries, &key, &entry);)
		add_listed(listing, entry, name, id)->copy = volume_copy_parse(entry);
	reply_finish(&reply);
}

static int by_directory(const struct listed *a, const struct listed *b)
{
	int order = strcmp(a->files.job, b->files.job);
	order = order != 0 ? order : strcmp(a->files.name, b->files.name);
	order = order != 0 ? order : (a->files.task > b->files.task) - (a->files.task < b->files.task);
	return order != 0 ? order : strcmp(a->node, b->node);
}

static int current_first(const void *left, const void *right)
{
	const struct listed *a = left;
	const struct listed *b = right;
	return by_directory(a, b) != 0 ? by_directory(a, b) : b->current - a->current;
}

/* `code`: the result of measuring it. */
static const char *state_of(const struct listed *listed, int code)
{
	if (code == ERR_NOT_FOUND)
		return listed->created ? "missing" : "new";
	if (code != 0)
		return "unreachable";
	if (listed->copy.outdated)
		return "outdated";
	if (listed->copy.exists && volume_judge(listed->expected, &listed->copy) != VOLUME_CURRENT)
		return "in doubt";
	return !listed->current ? "copy" : listed->in_use ? "in use" : "unused";
}

static void write_volume(struct context *context, struct listed *listed, struct json_writer *json)
{
	long long bytes = -1;
	int code = listed->files.node != 0 ? ask_node(context, &listed->files, ACTION(MEASURE), &bytes) : ERR_IO;
	if (code == ERR_NOT_FOUND && !listed->current)
		return; /* it has just been deleted */
	json_begin_object(json, NULL);
	json_write_string(json, "job", listed->files.job);
	json_write_string(json, "name", listed->files.name);
	json_write_uint(json, "task", listed->files.task);
	json_write_string(json, "node", listed->node);
	json_write_string(json, "state", state_of(listed, code));
	if (bytes >= 0)
		json_write_int(json, "bytes", bytes);
	else
		json_write_null(json, "bytes");
	json_end_object(json);
}

static void print_listing(struct context *context, struct listing *listing)
{
	struct buffer list = BUFFER_EMPTY;
	struct json_writer json = {.out = &list};
	if (listing->count != 0)
		qsort(listing->all, listing->count, sizeof *listing->all, current_first);
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < listing->count; i++) {
		struct listed *listed = &listing->all[i];
		while (i + 1 < listing->count && by_directory(listed, &listing->all[i + 1]) == 0)
			listed->copy = listing->all[++i].copy;
		write_volume(context, listed, &json);
	}
	json_end_array(&json);
	output_objects_report(context->form, buffer_slice(&list), stdout);
	buffer_finish(&list);
}

/* The rows have the one column of the query, a JSON object. They are copied, because a reply does not outlast the next request. */
static int query_objects(struct context *context, struct listing *listing, const char *sql, const char *job,
                         struct json_iterator *ret_rows)
{
	struct reply reply;
	int code = ask_query(context, sql, &job, job != NULL, &reply);
	if (code != 0)
		return code;
	json_iterate(ret_rows, slice_of(arena_string(&listing->arena, reply.payload)));
	reply_finish(&reply);
	return 0;
}

static bool next_object(struct listing *listing, struct json_iterator *rows, struct slice *ret_object)
{
	struct json_iterator cells;
	struct slice key;
	struct slice value;
	if (!json_next(rows, &key, &value))
		return false;
	json_iterate(&cells, value);
	*ret_object = json_next(&cells, &key, &value) ? slice_of(json_keep(&listing->arena, value)) : SLICE("{}");
	return true;
}

static int add_all_directories(struct context *context, struct listing *listing, const char *job)
{
	static const char sql[] =
		"SELECT json_object('id', max(id), 'name', name) FROM node WHERE state = 'alive' GROUP BY name";
	struct json_iterator rows;
	struct slice row;
	int code = query_objects(context, listing, sql, NULL, &rows);
	while (code == 0 && next_object(listing, &rows, &row))
		add_directories(context, listing, job, row);
	return code;
}

/* `backup restore --replace` gives the files that it replaces a name of their own. */
static bool is_copy_of(const struct listed *listed, const char *name)
{
	size_t size = strlen(name);
	if (strncmp(listed->files.name, name, size) != 0)
		return false;
	const char *rest = listed->files.name + size;
	return rest[0] == '\0' || (listed->copy.outdated && strncmp(rest, "-old-", 5) == 0);
}

int volume_name_copies(struct context *context, const char *job, const char *name)
{
	struct listing listing = {0};
	int code = add_all_directories(context, &listing, job);
	for (size_t i = 0; i < listing.count; i++) {
		const struct listed *copy = &listing.all[i];
		if (name != NULL && !is_copy_of(copy, name))
			continue;
		fprintf(stderr, "An old copy is still on %s. ", copy->node);
		offer("Remove it", "delete", &copy->files, copy->node);
	}
	mem_free(listing.all);
	arena_finish(&listing.arena);
	return code;
}

int run_volume_list(struct context *context, const struct arguments *arguments)
{
	static const char volumes_sql[] =
		"SELECT json_object('job', job, 'name', name, 'task', task, 'node', node, 'id', coalesce(node_id, 0),"
		" 'in_use', in_use, 'created', created, 'stamp', " VOLUME_STAMP_SQL ") FROM (" VOLUME_LISTING
		") AS v WHERE ?1 IN ('', job)";
	const char *job = arguments->value_count > 0 ? arguments->values[0] : "";
	struct listing listing = {0};
	struct json_iterator rows;
	struct slice row;
	int code = query_objects(context, &listing, volumes_sql, job, &rows);
	while (code == 0 && next_object(&listing, &rows, &row)) {
		struct listed *listed = add_listed(&listing, row, json_keep(&listing.arena, json_get(row, "node")),
		                                   (uint64_t)json_get_number(row, "id"));
		listed->current = true;
		listed->expected = volume_copy_parse(row).stamp.versions[0];
		listed->in_use = json_get_number(row, "in_use") != 0;
		listed->created = json_get_number(row, "created") != 0;
	}
	if (code == 0)
		code = add_all_directories(context, &listing, job);
	if (code == 0)
		print_listing(context, &listing);
	mem_free(listing.all);
	arena_finish(&listing.arena);
	return code;
}

/* A server of an earlier release lacks the table, so an error is not reported. */
int print_volumes(struct context *context, const struct job_ref *job)
{
	static const char sql[] = "SELECT v.name, iif(v.job = j.name, v.task, 'shared') AS task, v.node FROM job AS j"
				  " JOIN volume AS v ON v.job IN (j.name, 'all-jobs') WHERE j.id = CAST(?1 AS INTEGER)"
				  " AND (v.job = j.name OR " VOLUME_IS_SHARED_BY(
					  "j.version") ") ORDER BY v.task, v.name LIMIT 40";
	const char *parameters[] = {job->text};
	struct buffer row = BUFFER_EMPTY;
	bool any = query_row(context, sql, parameters, 1, &row) == 0 && row.size != 0;
	buffer_finish(&row);
	return any ? print_part(context, "Volumes", sql, parameters) : EXIT_DONE;
}

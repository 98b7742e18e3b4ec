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
#include "records/volume_stamp.h"
#include "queries/volume_deletion.h"
#include "queries/volumes.h"
#include "queries/cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ACTION VOLUME_ACTION
#define PIECE_SIZE (1U << 20)
#define CANCEL_SECONDS 3

struct volume {
	Clusterd__Wire__VolumeFiles files; /* its `node` is 0 if that node is not alive */
	const char *home;                  /* the node that the catalog names; may be empty */
	const char *node;                  /* the node to work on: that of --node, or else the home */
	const char *stamp;                 /* in the catalog; empty if the volume has not been created */
	uint64_t home_id;                  /* 0: the home is not alive */
	bool in_use;
};

typedef int volume_command(struct context *context, struct volume *volume, const struct arguments *arguments);

static int with_volume(struct context *context, const struct arguments *arguments, const char *node,
                       volume_command *run)
{
	const char *job = arguments->values[0];
	const char *name = arguments->values[1];
	const char *task = flag_or(arguments, "--task", "0");
	struct slice row;
	uint64_t index;
	if (!parse_number(task, "the task number", &index) || !check_text(job, "the job name") ||
	    !check_text(name, "the volume name") || !check_text(node, "the node name"))
		return EXIT_USAGE;
	if (index > UINT32_MAX)
		return FAIL_WITH(EXIT_USAGE, "there is no task %s", task);
	int code = ask_row(context, SQL(VOLUME_WHERE, job, name, task, node), &row);
	struct volume volume = {
		.files = {.job = unconst(job),
	                  .name = unconst(name),
	                  .task = (uint32_t)index,
	                  .node = (uint64_t)cell_number(row, 2),
	                  .stamp = cell_text(context, row, 5)},
		.home = cell_text(context, row, 0),
		.node = cell_text(context, row, 1),
		.stamp = cell_text(context, row, 5),
		.home_id = (uint64_t)cell_number(row, 4),
		.in_use = cell_number(row, 3) != 0,
	};
	return code != 0 ? code : run(context, &volume, arguments);
}

static int need_node(struct context *context, struct volume *volume)
{
	if (volume->files.node == 0 && volume->node[0] == '\0')
		return FAIL_WITH(
			EXIT_FAILED,
			"task %u of job %s has no volume %s; see `clusterctl volume list`, or name a node with --node",
			volume->files.task, volume->files.job, volume->files.name);
	if (volume->files.node == 0)
		return FAIL_WITH(EXIT_FAILED, "there is no live node named %s; see `clusterctl node status`",
		                 volume->node);
	allow_time(context, MSEC_NEVER); /* syncing or deleting many files takes long */
	return 0;
}

static bool is_at_home(const struct volume *volume)
{
	return strcmp(volume->home, volume->node) == 0;
}

/* With --node, a deletion refuses the volume itself. */
static void offer(const char *purpose, const char *verb, const Clusterd__Wire__VolumeFiles *files, const char *node)
{
	fprintf(stderr, "%s with `clusterctl volume %s %s %s --task %u --node %s`.\n", purpose, verb, files->job,
	        files->name, files->task, node);
}

static int change(struct context *context, const struct volume *volume, const char *move_to)
{
	return ask(context,
	           REQUEST(change_volume, ChangeVolume, .job = volume->files.job, .name = volume->files.name,
	                   .task = volume->files.task, .move_to = unconst(move_to), .stamp = volume->files.stamp),
	           NULL);
}

/* Returns an ERR_ code. `ret_number`: the size or the transfer's id, if the response has one. */
static int ask_node(struct context *context, Clusterd__Wire__VolumeFiles *files, uint32_t action, long long *ret_number)
{
	bool measures = action == ACTION(MEASURE);
	struct slice json;
	files->action = action;
	int code = try_json(context, measures ? REQUEST_WITH(measure_volume, files) : REQUEST_WITH(begin_volume, files),
	                    &json);
	json_integer(json_get(json, measures ? "bytes" : "transfer"), 0, INT64_MAX, ret_number);
	return code;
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
	long long id = 0;
	size_t size;
	int refusal = ask_node(context, &volume->files, action, &id);
	if (refusal != 0) {
		int code = report(context);
		if (refusal == ERR_CONFLICT && action == ACTION(IMPORT) && !is_at_home(volume))
			offer("If that copy is not needed, remove it", "delete", &volume->files, volume->node);
		return code;
	}
	Clusterd__Wire__ContinueVolume body = {.node = volume->files.node, .transfer = (uint64_t)id};
	Clusterd__Wire__Request *request = REQUEST_WITH(continue_volume, &body);
	struct reply reply;
	do {
		size = action == ACTION(IMPORT) ? fread(input, 1, sizeof input, stdin) : 0;
		if (ferror(stdin))
			break;
		if (client_ask(context->client, request, (struct slice){input, size}, &reply, &context->error) != 0)
			return report(context);
		if (action == ACTION(EXPORT) && reply.payload.size != 0)
			size = fwrite(reply.payload.data, 1, reply.payload.size, stdout);
		reply_finish(&reply);
		body.offset += size;
	} while (size != 0 && !ferror(stdout));
	if (!ferror(stdin) && !ferror(stdout) && fflush(stdout) == 0)
		return EXIT_DONE;
	if (ending_signal == 0)
		print_error("cannot %s the archive: %s", ferror(stdin) ? "read" : "write", strerror(errno));
	cancel_transfer(context, request);
	return EXIT_FAILED;
}

static bool is_redirected(int file)
{
	if (!isatty(file))
		return true;
	return FAIL_WITH(false, "the archive is a tar stream; redirect standard %s",
	                 file == STDIN_FILENO ? "input" : "output");
}

static int export_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	volume->files.live = flag_given(arguments, "--live");
	if (flag_given(arguments, "--node")) /* it asks for that copy, whatever it is */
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
	return FAIL_WITH(EXIT_FAILED, "the task is running on %s; stop its job first", volume->home);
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
	fprintf(stderr, "The previous copy is still on %s. ", volume->home);
	offer("Remove it", "delete", &volume->files, volume->home);
}

static int adopt_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	struct slice json;
	(void)arguments;
	volume->files.action = ACTION(ADOPT);
	int code = need_destination(context, volume);
	if (code != 0 || (code = ask_json(context, REQUEST_WITH(begin_volume, &volume->files), &json)) != 0)
		return code;
	volume->files.stamp = json_keep(&context->arena, json_get(json, "stamp"));
	code = change(context, volume, volume->node);
	if (code == 0)
		recover_accept_volume(context, volume->files.job, volume->files.name, volume->files.task);
	if (code == 0 && volume->home[0] != '\0' && !is_at_home(volume) && home_may_have_copy(context, volume))
		name_previous_copy(volume);
	return code;
}

static int import_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	int code = is_redirected(STDIN_FILENO) ? need_destination(context, volume) : EXIT_USAGE;
	if (code == 0)
		code = transfer(context, volume, ACTION(IMPORT));
	/* The stamp may have changed meanwhile. */
	return code != 0 ? code : with_volume(context, arguments, volume->node, adopt_volume);
}

/* Asks a node for the directories of a job's volumes, or of all if `job` is empty. Returns an ERR_ code. */
static int ask_directories(struct context *context, uint64_t node, const char *job, struct slice *ret_list)
{
	return try_json(context, REQUEST(measure_volume, VolumeFiles, .node = node, .job = unconst(job)), ret_list);
}

/* What the node with this id has of the volume. Returns an ERR_ code. */
static int judge_copy(struct context *context, const struct volume *volume, uint64_t node,
                      enum volume_verdict *ret_verdict)
{
	struct slice list;
	int code = ask_directories(context, node, volume->files.job, &list);
	if (code != 0)
		return code;
	const struct volume_copy copy = volume_copy_find(list, volume->files.name, volume->files.task);
	*ret_verdict = volume_judge(volume_stamp_parse(slice_of(volume->stamp)).versions[0], &copy);
	return 0;
}

/* A copy that --node names is deleted only if another one is the volume beyond doubt. */
static int need_intact_volume(struct context *context, struct volume *volume)
{
	const Clusterd__Wire__VolumeFiles *files = &volume->files;
	enum volume_verdict verdict = VOLUME_MISSING;
	if (volume->home[0] == '\0')
		return 0;
	bool answers = volume->home_id != 0 && judge_copy(context, volume, volume->home_id, &verdict) == 0;
	if (verdict != VOLUME_CURRENT && verdict != VOLUME_MISSING)
		return FAIL_WITH(EXIT_FAILED, VOLUME_DELETION_IN_DOUBT, volume->home, volume_verdict_text(verdict));
	if (is_at_home(volume))
		return FAIL_WITH(
			EXIT_FAILED,
			"the directory on %s is the volume itself, not an old copy; to delete the volume, omit --node",
			volume->node);
	if (verdict == VOLUME_MISSING)
		return FAIL_WITH(EXIT_FAILED,
		                 "the copy on %s may be the only one, because the volume's node %s %s; keep it with "
		                 "`clusterctl volume adopt %s %s --task %u --node %s`, or give the volume up with "
		                 "`clusterctl volume forget` first",
		                 volume->node, volume->home, answers ? "has no directory of it" : "cannot be reached",
		                 files->job, files->name, files->task, volume->node);
	return 0;
}

/* The catalog keeps the volume, which is then missing. */
static int delete_doubtful_copy(struct context *context, struct volume *volume)
{
	enum volume_verdict verdict = VOLUME_MISSING;
	int code = need_node(context, volume);
	if (code != 0)
		return code;
	if (judge_copy(context, volume, volume->files.node, &verdict) != 0)
		return report(context);
	if (!is_at_home(volume) || verdict == VOLUME_CURRENT)
		return FAIL_WITH(EXIT_FAILED, "the directory on %s is not in doubt; see `clusterctl volume list`",
		                 volume->node);
	return ask_node(context, &volume->files, ACTION(DELETE), &(long long){0}) == 0 ? EXIT_DONE : report(context);
}

static int delete_spare_copy(struct context *context, struct volume *volume)
{
	int code = need_intact_volume(context, volume);
	if (code != 0 || (code = need_node(context, volume)) != 0)
		return code;
	return ask_node(context, &volume->files, ACTION(DELETE), &(long long){0}) == 0 ? EXIT_DONE : report(context);
}

static int delete_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	struct volume_deletion deletion;
	if (flag_given(arguments, "--in-doubt"))
		return delete_doubtful_copy(context, volume);
	if (flag_given(arguments, "--node"))
		return delete_spare_copy(context, volume);
	int code = need_node(context, volume);
	volume_deletion_begin(&deletion, &volume->files, volume->home);
	if (code != 0 || try_operation(context, &deletion.operation) == 0)
		return code;
	code = report(context);
	if (deletion.step >= DELETION_CHECKS_ROW)
		offer("The volume is no longer listed. Delete its files", "delete", &volume->files, volume->node);
	return code;
}

static void name_outdated_copies(struct context *context, const Clusterd__Wire__VolumeFiles *files)
{
	struct slice nodes, list;
	try_json(context, SQL(LIVE_NODES), &nodes);
	JSON_EACH (node, nodes) {
		ask_directories(context, (uint64_t)cell_number(node, 0), files->job, &list);
		if (!volume_copy_find(list, files->name, files->task).outdated)
			continue;
		fprintf(stderr, "%s has an outdated copy, which a task that starts there sets aside as %s-old-TIME. ",
		        cell_text(context, node, 1), files->name);
		offer("Use it, adding --from and that name once it is set aside,", "adopt", files,
		      cell_text(context, node, 1));
	}
}

static int forget_volume(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	(void)arguments;
	/* The question comes first, because the task may start with a new volume on the same node at once. */
	bool has_copy = !volume->in_use && home_may_have_copy(context, volume);
	if (!volume->in_use && volume->stamp[0] != '\0')
		name_outdated_copies(context, &volume->files);
	int code = change(context, volume, "");
	if (code != 0 || !has_copy)
		return code;
	name_previous_copy(volume);
	fputs("It will be marked as outdated, even if it has the newest data. ", stderr);
	offer("Use it again", "adopt", &volume->files, volume->home);
	return 0;
}

uint64_t volume_own_node(struct context *context)
{
	struct slice json;
	try_json(context, REQUEST(prepare_volume, VolumeFiles, .action = ACTION(FIND_PATH), .host_path = unconst("/")),
	         &json);
	return (uint64_t)json_get_number(json, "node");
}

/* As with Docker, it is not an error if the volume exists. */
int run_volume_create(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->values[0];
	const char *node = flag_value(arguments, "--node");
	if (!check_text(name, "the volume name") || (node != NULL && !check_text(node, "the node name")))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code == 0 && node == NULL) {
		struct slice row = {0};
		uint64_t own = volume_own_node(context);
		code = own != 0 ? ask_row(context, SQL(VOLUME_NODE_OR_DEFAULT, name, DECIMAL(own)), &row)
		                : report(context);
		node = cell_text(context, row, 0);
	}
	if (code == 0)
		code = ask(context,
		           REQUEST(create_volume, ChangeVolume, .name = unconst(name), .move_to = unconst(node)), NULL);
	if (code == 0)
		fprintf(stderr, "The volume %s is on %s.\n", name, node);
	return code;
}

int run_volume_export(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, flag_or(arguments, "--node", ""), export_volume);
}

int run_volume_import(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, flag_or(arguments, "--node", ""), import_volume);
}

static int swap_with(struct context *context, struct volume *volume, const char *copy)
{
	Clusterd__Wire__VolumeFiles files = volume->files;
	files.other = unconst(copy);
	files.action = ACTION(SWAP);
	int code = check_text(copy, "the name of the copy") ? need_destination(context, volume) : EXIT_USAGE;
	if (code == 0 && (code = ask(context, REQUEST_WITH(begin_volume, &files), NULL)) == 0)
		fprintf(stderr, "%s now has the files that %s had on %s.\n", copy, files.name, volume->node);
	return code;
}

/* Unlike an import, this is a choice among all copies. */
static int choose_copy(struct context *context, struct volume *volume, const struct arguments *arguments)
{
	Clusterd__Wire__VolumeFiles *files = &volume->files;
	struct slice others;
	int code = volume_find_newer_copies(context, files->job, files->name, files->task, volume->node, volume->stamp,
	                                    &others);
	files->stamp = volume_replace_copies(context, volume->stamp, others);
	if (code == 0 && flag_given(arguments, "--from"))
		code = swap_with(context, volume, flag_value(arguments, "--from"));
	if (code != 0 || (code = adopt_volume(context, volume, arguments)) != 0)
		return code;
	JSON_EACH (other, others) {
		const char *node = json_keep(&context->arena, json_get(other, "node"));
		if (strcmp(node, volume->home) != 0 && json_kind(json_get(other, "stamp")) == JSON_STRING)
			offer("Another copy may be newer, and is no longer reported. You can still choose it", "adopt",
			      files, node);
	}
	return EXIT_DONE;
}

int run_volume_adopt(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, flag_or(arguments, "--node", ""), choose_copy);
}

int run_volume_delete(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, flag_or(arguments, "--node", ""), delete_volume);
}

int run_volume_forget(struct context *context, const struct arguments *arguments)
{
	return with_volume(context, arguments, "", forget_volume);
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

/* A node that does not answer adds nothing. Its volumes are then shown as unreachable. */
static int add_all_directories(struct context *context, struct listing *listing, const char *job)
{
	struct slice nodes, list;
	int code = ask_json(context, SQL(LIVE_NODES), &nodes);
	JSON_EACH (node, nodes) {
		uint64_t id = (uint64_t)cell_number(node, 0);
		/* A node that does not answer is left out, but a role that cannot see volumes is told so. */
		if (ask_directories(context, id, job, &list) == ERR_DENIED)
			return report(context);
		JSON_EACH (entry, list)
			add_listed(listing, entry, cell_text(context, node, 1), id)->copy = volume_copy_parse(entry);
	}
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
	const char *job = arguments->value_count > 0 ? arguments->values[0] : "";
	struct listing listing = {0};
	struct slice rows;
	int code = ask_json(context, SQL(VOLUME_OBJECTS, job), &rows);
	JSON_EACH (cells, rows) {
		struct slice row = slice_of(cell_text(context, cells, 0));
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

int print_volumes(struct context *context, const struct job_ref *job)
{
	struct slice row;
	int code = ask_row(context, SQL(VOLUMES_OF_JOB, job->text), &row);
	return row.size != 0 ? print_part(context, "Volumes", VOLUMES_OF_JOB, (const char *[]){job->text}) : code;
}

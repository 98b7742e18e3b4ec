/* See copy_checks.h. A check has two parts, which run at the same time. A thread looks at the disk, and the store sends its
 * records to another replica. Each request gets a check that has begun after its arrival. */
#include "daemon/services/copy_checks.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "coordinator/copies/checks.h"
#include "coordinator/file_inventory.h"
#include "daemon/services/node_isolation.h"
#include "daemon/services/volume_service.h"
#include "executor/tasks/host_paths.h"
#include "executor/tasks/retention.h"
#include "executor/tasks/volume_records.h"
#include "net/jobs_watch.h"
#include "os/clock.h"
#include "os/log.h"
#include "store/handover_file.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECKS_MAX 64
#define NODE_TIMEOUT_MS 9000 /* A node that takes longer is silent. */
#define SHARE_MS 3000
#define CATCH_UP_MS 1000 /* A server waits this long for the leader's entries. */
#define POLL_MS 10
#define STOP_MS 10000
#define STOP_STREAM 0
#define JOBS_NAMED_MAX 5

struct copy_checks {
	struct copy_checks_options options;
	struct jobs *thread; /* It starts with the first check. */
	struct loop_watch *watch;
	struct loop_timer *timer;
	TAILQ_HEAD(, check) all;
	size_t count;
	uint32_t last_call;
	enum { HANDOVER_NONE, HANDOVER_RUNS, HANDOVER_DONE } handover;
};

struct check {
	struct job job; /* first */
	struct copy_checks *checks;
	uint64_t connection;
	uint32_t stream;
	uint64_t index;
	msec arrived;
	enum { DISK_WAITS, DISK_IS_READ, DISK_IS_DONE } disk;
	uint32_t store_call; /* The stream of the call that the store has not answered yet, or 0. */
	bool is_unshared;
	TAILQ_ENTRY(check) link;

	/* The thread owns these while it reads the disk. */
	struct arena arena;
	struct slice items;
	const char *catalog_path; /* NULL on an agent, and on a server that is behind the log */
	const char *file_directory, *volume_directory;
	char **kept_paths; /* of the results of submitted jobs; `kept` has their jobs */
	struct held_directory *kept;
	size_t kept_count;
	struct isolation_policy policy;
	struct buffer verdicts, stamps, jobs;
	struct file_ids missing;
	bool knows_files, has_files, lacks_volume;
};

/* ---- On the thread ---- */

static enum item_check check_volume(struct check *check, const char *name, const char *stamp)
{
	char *path = mem_format("%s/%s", check->volume_directory, name);
	enum volume_verdict verdict = volume_check(path, volume_stamp_parse(slice_of(stamp)).versions[0]);
	mem_free(path);
	check->lacks_volume |= verdict != VOLUME_CURRENT;
	return verdict == VOLUME_CURRENT ? ITEM_PRESENT : verdict == VOLUME_MISSING ? ITEM_MISSING : ITEM_OTHER;
}

static enum item_check check_item(struct check *check, struct slice item, char found[HOST_PATH_STAMP_SIZE])
{
	const char *name = json_keep(&check->arena, json_get(item, "name"));
	const char *stamp = json_keep(&check->arena, json_get(item, "stamp"));
	if (json_is(json_get(item, "kind"), data_kind_names[DATA_VOLUME]))
		return check_volume(check, name, stamp);
	bool is_repository = json_is(json_get(item, "kind"), data_kind_names[DATA_REPOSITORY]);
	char *path = mem_format("%s%s", name, is_repository ? "/config" : "");
	bool matches = host_path_check(path, stamp, found);
	mem_free(path);
	if (found[0] == '\0' || !matches)
		return found[0] == '\0' ? ITEM_MISSING : ITEM_OTHER;
	if (strcmp(found, HOST_PATH_NOT_LOCAL) == 0)
		return ITEM_NOT_LOCAL;
	return !json_get_bool(item, "sought") || host_path_has_data(name, &check->policy) ? ITEM_PRESENT : ITEM_MISSING;
}

static void check_files(struct check *check)
{
	struct file_inventory *files = mem_zero(sizeof *files);
	struct file_search search = file_inventory_begin(files, wall_ms());
	search.skips_searched_rows = true;
	check->knows_files = catalog_file_references(check->catalog_path, &search, &(struct error){0}) == 0;
	file_inventory_end(files);
	int directory = open(check->file_directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	for (size_t i = 0; i < files->required.count; i++) {
		const struct file_id *file = &files->required.all[i];
		struct stat status;
		if (fstatat(directory, file->hash, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
		    (file->size == FILE_SIZE_UNKNOWN || file->size == (uint64_t)status.st_size))
			check->has_files = true;
		else
			file_ids_add(&check->missing, file);
	}
	if (directory >= 0)
		close(directory);
	file_inventory_finish(files);
	mem_free(files);
}

static void check_job_files(struct check *check)
{
	uint64_t named[JOBS_NAMED_MAX];
	size_t count = 0;
	for (size_t i = 0; i < check->kept_count; i++) {
		size_t at = 0;
		while (at < count && named[at] != check->kept[i].hold.owner)
			at++;
		if (at < count || check->kept_paths[i] == NULL || !task_directory_has_files(check->kept_paths[i]))
			continue;
		if (count == JOBS_NAMED_MAX) {
			buffer_append_string(&check->jobs, " and more");
			return;
		}
		buffer_format(&check->jobs, "%s%" PRIu64, count > 0 ? ", " : "",
		              named[count] = check->kept[i].hold.owner);
		count++;
	}
}

static void read_disk(struct job *job)
{
	struct check *check = (struct check *)job;
	struct json_writer json = {.out = &check->verdicts};
	struct json_writer stamps = {.out = &check->stamps};
	json_begin_array(&json, NULL);
	json_begin_array(&stamps, NULL);
	JSON_EACH (item, check->items) {
		char found[HOST_PATH_STAMP_SIZE] = "";
		json_write_uint(&json, NULL, check_item(check, item, found));
		json_write_string(&stamps, NULL, found);
	}
	json_end_array(&json);
	json_end_array(&stamps);
	check_job_files(check);
	if (check->catalog_path != NULL)
		check_files(check);
}

/* ---- This node's response ---- */

static void free_check(struct job *job)
{
	struct check *check = (struct check *)job;
	file_ids_finish(&check->missing);
	buffer_finish(&check->verdicts);
	buffer_finish(&check->stamps);
	buffer_finish(&check->jobs);
	mem_free(check->kept);
	arena_finish(&check->arena);
	mem_free(check);
}

static void respond(const struct check *check)
{
	const struct copy_checks_options *options = &check->checks->options;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	uint64_t bytes = 0;
	for (size_t i = 0; i < check->missing.count; i++)
		bytes += check->missing.all[i].size != FILE_SIZE_UNKNOWN ? check->missing.all[i].size : 0;
	json_begin_object(&json, NULL);
	json_write_raw(&json, "items", buffer_slice(&check->verdicts));
	json_write_raw(&json, "stamps", buffer_slice(&check->stamps));
	json_begin_object(&json, "files");
	json_write_bool(&json, "known", check->knows_files);
	json_write_bool(&json, "any", check->has_files || !replicator_is_empty(programs_replicator(options->programs)));
	json_write_uint(&json, "missing", check->missing.count);
	json_write_uint(&json, "bytes", bytes);
	json_end_object(&json);
	json_write_slice(&json, "job_files", buffer_slice(&check->jobs));
	json_write_uint(&json, "store", options->look_at_store(options->context));
	json_write_bool(&json, "unshared", check->is_unshared);
	json_end_object(&json);
	gatherer_respond(options->gatherer, check->connection, check->stream, buffer_slice(&text));
	buffer_finish(&text);
}

static void wake(struct copy_checks *checks)
{
	loop_timer_set(checks->timer, loop_now(checks->options.loop));
}

/* The server fetches the missing files again, and gossips of them meanwhile. A new list of volumes raises their problem. */
static void disk_was_read(struct job *job)
{
	struct check *check = (struct check *)job;
	struct programs *programs = check->checks->options.programs;
	for (size_t i = 0; i < check->missing.count; i++)
		programs_look_at(programs, check->missing.all[i].hash);
	if (check->missing.count > 0)
		replicator_search_soon(programs_replicator(programs));
	if (check->lacks_volume)
		allocations_volumes_changed(check->checks->options.allocations, false);
	check->disk = DISK_IS_DONE;
	wake(check->checks);
}

static void list_kept(struct check *check)
{
	const struct retention *retention = allocations_retention(check->checks->options.allocations);
	char path[PATH_MAX];
	check->kept = retention_list_holds(retention, &check->kept_count);
	check->kept_paths = (char **)arena_alloc(&check->arena, check->kept_count * sizeof *check->kept_paths);
	for (size_t i = 0; i < check->kept_count; i++) {
		if (check->kept[i].hold.kind == HOLD_RESULTS &&
		    retention_has(retention, check->kept[i].id, path, sizeof path))
			check->kept_paths[i] = arena_string(&check->arena, slice_of(path));
	}
}

static void begin_reading(struct check *check)
{
	const struct copy_checks_options *options = &check->checks->options;
	bool is_server = !options->config->agent;
	bool has_log = is_server && node_committed_index(options->node) >= check->index;
	if (is_server && !has_log && loop_now(options->loop) < check->arrived + CATCH_UP_MS) {
		loop_timer_set(check->checks->timer, loop_now(options->loop) + POLL_MS);
		return;
	}
	if (has_log)
		check->catalog_path = arena_string(&check->arena, slice_of(options->catalog_path));
	list_kept(check);
	check->disk = DISK_IS_READ;
	jobs_give(check->checks->thread, &check->job);
}

static void advance(void *context)
{
	struct copy_checks *checks = context;
	for (struct check *check = TAILQ_FIRST(&checks->all), *next; check != NULL; check = next) {
		next = TAILQ_NEXT(check, link);
		if (check->disk == DISK_WAITS)
			begin_reading(check);
		if (check->disk != DISK_IS_DONE || check->store_call != 0)
			continue;
		respond(check);
		TAILQ_REMOVE(&checks->all, check, link);
		checks->count--;
		free_check(&check->job);
	}
}

static bool has_store(const struct copy_checks *checks)
{
	return extensions_is_running(*checks->options.extensions, "store");
}

static void call_store(struct copy_checks *checks, uint32_t stream, const char *method, uint32_t timeout_ms)
{
	Clusterd__Wire__CallService call = CLUSTERD__WIRE__CALL_SERVICE__INIT;
	call.service = (char *)(uintptr_t)"store";
	call.method = (char *)(uintptr_t)method;
	call.timeout_ms = timeout_ms;
	extensions_request(*checks->options.extensions, COPY_CHECKS_CONNECTION, stream, &call, SLICE(""));
}

static const char *keep(struct arena *arena, char *take_text)
{
	const char *text = arena_string(arena, slice_of(take_text));
	mem_free(take_text);
	return text;
}

static int begin_check(struct copy_checks *checks, uint64_t connection, uint32_t stream,
                       const Clusterd__Wire__CheckCopies *body)
{
	const struct slice items = {(const char *)body->items.data, body->items.len};
	if (checks->thread == NULL && jobs_create("copy-checks", &checks->thread) == 0)
		checks->watch = jobs_watch(checks->options.loop, checks->thread);
	if (checks->thread == NULL || checks->count >= CHECKS_MAX)
		return ERR_BUSY;
	struct check *check = mem_zero(sizeof *check);
	*check = (struct check){{.run = read_disk, .done = disk_was_read}, checks, connection, stream, body->index,
	                        .arrived = loop_now(checks->options.loop)};
	check->items = slice_of(items.size != 0 && json_check(items, NULL) == 0 ? arena_string(&check->arena, items)
	                                                                        : "[]");
	check->file_directory = keep(&check->arena, mem_format("%s/programs", checks->options.config->data_dir));
	check->volume_directory = keep(&check->arena, volume_directory_of(checks->options.config));
	check->policy = node_isolation_policy(checks->options.config, &check->arena);
	TAILQ_INSERT_TAIL(&checks->all, check, link);
	checks->count++;
	if (has_store(checks)) {
		check->store_call = checks->last_call = checks->last_call % INT32_MAX + 1;
		call_store(checks, check->store_call, "share", SHARE_MS);
	}
	wake(checks);
	return 0;
}

static char *handover_path(const struct copy_checks *checks)
{
	return mem_format("%s/" HANDOVER_FILE, checks->options.config->data_dir);
}

static void end_handover(struct copy_checks *checks, int code, struct slice reply)
{
	checks->handover = HANDOVER_DONE;
	if (code == 0 && reply.size == 0)
		return;
	char *path = handover_path(checks);
	struct slice cause = code != 0 ? reply : SLICE(HANDOVER_NO_PEER);
	FILE *file = fopen(path, "we");
	log_write(LOG_WARNING, "store", "the last writes to the store are only on this node: %.*s", SLICE_ARGS(cause));
	if (file != NULL) {
		fwrite(cause.data, 1, cause.size, file);
		fclose(file);
	}
	mem_free(path);
}

void copy_checks_answered(struct copy_checks *checks, uint32_t stream, const Clusterd__Wire__Response *response,
                          struct slice payload)
{
	int code = response->service_reply->code;
	struct check *check;
	if (stream == STOP_STREAM)
		end_handover(checks, code, payload);
	TAILQ_FOREACH (check, &checks->all, link) {
		if (check->store_call == stream && stream != STOP_STREAM) {
			check->store_call = 0;
			check->is_unshared = code != 0;
		}
	}
	wake(checks);
}

bool copy_checks_hand_over(struct copy_checks *checks)
{
	if (checks->handover == HANDOVER_NONE && has_store(checks)) {
		checks->handover = HANDOVER_RUNS;
		call_store(checks, STOP_STREAM, "stop", STOP_MS);
	}
	return checks->handover != HANDOVER_RUNS;
}

/* ---- The leader's question ---- */

struct count {
	struct gathering gathering; /* first */
	struct node *node;
	struct copy_inventory inventory;
	uint64_t index;
};

static void prepare_question(struct gathering *gathering, uint64_t node, Clusterd__Wire__Request *request)
{
	const struct count *count = (struct count *)gathering;
	Clusterd__Wire__CheckCopies *body = arena_alloc(&gathering->arena, sizeof *body);
	struct buffer items = BUFFER_EMPTY;
	inventory_write_items(&count->inventory, inventory_find_member(&count->inventory, node), &items);
	clusterd__wire__check_copies__init(body);
	body->node = node;
	body->index = count->index;
	body->items = (ProtobufCBinaryData){items.size,
	                                    (uint8_t *)arena_string(&gathering->arena, buffer_slice(&items))};
	request->body_case = CLUSTERD__WIRE__REQUEST__BODY_CHECK_COPIES;
	request->check_copies = body;
	buffer_finish(&items);
}

static void write_count(struct gathering *gathering, struct json_writer *json)
{
	static const char *const members[] = {"kinds", "data", "nodes"};
	struct copy_inventory *inventory = &((struct count *)gathering)->inventory;
	struct buffer text = BUFFER_EMPTY;
	for (size_t i = 0; i < gathering->node_count; i++) {
		struct member_facts *member = inventory_find_member(inventory, gathering->nodes[i].id);
		if (member != NULL)
			inventory_take_check(inventory, member, gathering->parts[i]);
	}
	inventory_end_checks(inventory);
	node_record_host_paths(((struct count *)gathering)->node, inventory);
	inventory_print(inventory, &text);
	for (size_t i = 0; i < sizeof members / sizeof *members; i++)
		json_write_raw(json, members[i], json_get(buffer_slice(&text), members[i]));
	buffer_finish(&text);
}

static void finish_count(struct gathering *gathering)
{
	inventory_finish(&((struct count *)gathering)->inventory);
}

int copy_checks_request(struct copy_checks *checks, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__Request *request)
{
	static const struct gather_handler handler = {prepare_question, write_count, finish_count, NODE_TIMEOUT_MS};
	struct copy_inventory inventory = {0};
	struct count *count = NULL;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_CHECK_COPIES)
		return begin_check(checks, connection, stream, request->check_copies);
	if (node_take_inventory(checks->options.node, &inventory) == 0)
		count = gatherer_start(checks->options.gatherer, &handler, sizeof *count, connection, stream);
	if (count == NULL) {
		inventory_finish(&inventory);
		return ERR_BUSY;
	}
	count->node = checks->options.node;
	count->inventory = inventory;
	count->index = node_applied_index(checks->options.node);
	return 0;
}

struct copy_checks *copy_checks_create(const struct copy_checks_options *options)
{
	struct copy_checks *checks = mem_zero(sizeof *checks);
	checks->options = *options;
	checks->timer = loop_timer_create(options->loop, advance, checks);
	TAILQ_INIT(&checks->all);
	char *path = handover_path(checks);
	unlink(path);
	mem_free(path);
	return checks;
}

/* A disk may hang, so the thread is not awaited. */
void copy_checks_destroy(struct copy_checks *checks)
{
	if (checks == NULL)
		return;
	for (struct check *check = TAILQ_FIRST(&checks->all), *next; check != NULL; check = next) {
		next = TAILQ_NEXT(check, link);
		if (check->disk != DISK_IS_READ)
			free_check(&check->job);
	}
	loop_watch_destroy(checks->watch);
	if (checks->thread != NULL)
		jobs_abandon(checks->thread, free_check);
	loop_timer_destroy(checks->timer);
	mem_free(checks);
}

/* The daemon's part in running a task of a personal job. It decrypts the job's input, copies the script, and describes the
 * command to sandbox/personal.c. It never uses a path that the owner has chosen.
 *
 * `exec` needs the task's directory, umask and environment for as long as the task runs. The daemon keeps them encrypted
 * in the file `input` of the task's directory, so that it still has them after a restart. */
#include "executor/tasks/task_personal.h"

#include "base/memory.h"
#include "executor/calls/variables.h"
#include "executor/tasks/allocations_internal.h"
#include "os/file.h"
#include "os/log.h"
#include "process/script_copy.h"
#include "records/personal_task.h"
#include "wire/message.h"
#include "wire/personal_input.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define INPUT_FILE "input"
#define INPUT_FILE_MAX (2 * PERSONAL_INPUT_MAX)
#define CLIENT_GONE_MS 30000 /* This leaves a client the time to find another node after its own has failed. */

#define EACH_ENTRY(entry, list)                                                                       \
	for (const char *entry = (const char *)(list).data, *end_ = entry + (list).len; entry < end_; \
	     entry += strlen(entry) + 1)

static size_t count_entries(ProtobufCBinaryData list)
{
	size_t count = 0;
	for (size_t i = 0; i < list.len; i++)
		count += list.data[i] == 0;
	return count;
}

/* `first` may be NULL. The result borrows the entries. */
static const char *const *entries_of(const char *first, ProtobufCBinaryData list, struct arena *arena)
{
	const char **all = arena_alloc(arena, (count_entries(list) + 2) * sizeof *all);
	size_t count = first != NULL;
	all[0] = first;
	EACH_ENTRY (entry, list)
		all[count++] = entry;
	return all;
}

static struct slice keep(struct slice bytes, struct arena *arena)
{
	return (struct slice){arena_string(arena, bytes), bytes.size};
}

/* ---- The input that `exec` needs ---- */

static int save_input(const struct task *task, struct error *error)
{
	const struct allocations *allocations = task->allocations;
	struct buffer packed = BUFFER_EMPTY;
	struct buffer envelope = BUFFER_EMPTY;
	message_append(&packed, &task->personal->base);
	envelope_seal(allocations->options.secret, PERSONAL_INPUT_PURPOSE, SLICE(INPUT_FILE),
	              (uint64_t)loop_wall(allocations->loop) << 16 ^ task->id, buffer_slice(&packed), &envelope);
	int code = task_write_file(task->directory, INPUT_FILE, buffer_slice(&envelope), error);
	buffer_finish(&envelope);
	buffer_finish(&packed);
	return code;
}

void task_personal_save(const struct task *task)
{
	struct error error;
	if (task->personal != NULL && save_input(task, &error) != 0)
		log_write(LOG_WARNING, "jobs", "%s", error.text);
}

void task_personal_load(struct task *task)
{
	const struct secret *secret = task->allocations->options.secret;
	struct buffer envelope = BUFFER_EMPTY;
	struct buffer packed = BUFFER_EMPTY;
	ProtobufCMessage *message;
	struct error error;
	if (task->order->personal == NULL || secret == NULL)
		return;
	char *path = mem_format("%s/" INPUT_FILE, task->directory);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	mem_free(path);
	if (file < 0)
		return; /* The task has ended, or has never started. */
	ssize_t size = file_read_all(file, buffer_reserve(&envelope, INPUT_FILE_MAX), INPUT_FILE_MAX);
	close(file);
	envelope.size = size > 0 ? (size_t)size : 0;
	if (envelope_open(secret, PERSONAL_INPUT_PURPOSE, SLICE(INPUT_FILE), buffer_slice(&envelope), &packed,
	                  &error) == 0 &&
	    message_unpack(&clusterd__wire__personal_input__descriptor, buffer_slice(&packed), &task->arena, &message,
	                   &error) == 0)
		task->personal = (Clusterd__Wire__PersonalInput *)message;
	else
		log_write(LOG_WARNING, "jobs", "cannot decrypt %s/" INPUT_FILE ": %s", task->directory, error.text);
	buffer_finish(&packed);
	buffer_finish(&envelope);
	task_personal_save(task);
}

static void keep_input(struct task *task, const Clusterd__Wire__PersonalInput *input, const char *const *env)
{
	struct buffer variables = BUFFER_EMPTY;
	for (; *env != NULL; env++)
		buffer_append(&variables, *env, strlen(*env) + 1);
	task->personal = arena_alloc(&task->arena, sizeof *task->personal);
	clusterd__wire__personal_input__init(task->personal);
	task->personal->directory = to_bytes(keep(to_slice(input->directory), &task->arena));
	task->personal->variables = to_bytes(keep(buffer_slice(&variables), &task->arena));
	task->personal->umask = input->umask;
	buffer_finish(&variables);
}

/* ---- The copy of the script ---- */

static int fail_to_copy(struct task *task, struct error *error)
{
	task->start_failure = PERSONAL_NODE_FAULT;
	return error_set(error, launch_error(errno), "node %s cannot copy the script: %s",
	                 task->allocations->options.node_name, strerror(errno));
}

/* The record names the copy before it exists, so that a daemon that restarts can always remove it. */
static int name_script(struct task *task, const char **ret_path, struct error *error)
{
	char path[SCRIPT_COPY_PATH_SIZE];
	if (script_copy_choose_path(path) != 0)
		return fail_to_copy(task, error);
	*ret_path = arena_string(&task->arena, slice_of(path));
	task->record.script = to_bytes(slice_of(*ret_path));
	return 0;
}

void task_personal_remove(struct task *task)
{
	if (task->order == NULL || task->order->personal == NULL)
		return;
	char *path = mem_format("%s/" INPUT_FILE, task->directory);
	unlink(path);
	mem_free(path);
	task->personal = NULL;
	script_copy_remove(arena_string(&task->arena, to_slice(task->record.script)));
}

/* ---- Starting ---- */

static void set_entry(struct variables *variables, const char *entry, bool describes_task)
{
	struct slice name = {entry, strcspn(entry, "=")};
	if (name.size > 0 && entry[name.size] == '=' && personal_describes_task(name) == describes_task)
		variables_set(variables, name, slice_of(entry + name.size + 1));
}

/* Of the variables that the node gives to any task, only those that describe the task are taken. The task thus keeps its
 * submitter's PATH, HOME and connection, and gets no socket from the node. */
static const char *const *environment_of(const struct task *task, const Clusterd__Wire__PersonalInput *input,
                                         struct arena *arena)
{
	const char **own = task_environment(task, "", arena);
	size_t most = count_entries(input->variables) + 8;
	for (size_t i = 0; own[i] != NULL; i++)
		most++;
	struct variables variables = {.arena = arena, .list = arena_alloc(arena, (most + 1) * sizeof(char *))};
	EACH_ENTRY (entry, input->variables)
		set_entry(&variables, entry, false);
	for (; *own != NULL; own++)
		set_entry(&variables, *own, true);
	variables_set(&variables, SLICE("CLUSTERD_JOB_NAME"), to_slice(task->order->personal->label));
	variables_set(&variables, SLICE("PWD"), to_slice(input->directory));
	if (task->order->personal->partition.len != 0)
		variables_set(&variables, SLICE("CLUSTERD_PARTITION"), to_slice(task->order->personal->partition));
	char limit[24];
	snprintf(limit, sizeof limit, "%" PRIu64, task->order->timeout_ms);
	if (task->order->timeout_ms != 0)
		variables_set(&variables, SLICE("CLUSTERD_TIMEOUT_MS"), slice_of(limit));
	if (task->order->personal->nodes.len != 0)
		variables_set(&variables, SLICE("CLUSTERD_NODES"), to_slice(task->order->personal->nodes));
	if (task->token != NULL) {
		variables_set(&variables, SLICE(PERSONAL_GROUP_TOKEN), slice_of(task->token));
		variables_set(&variables, SLICE(PERSONAL_GROUP_ADDRESS), slice_of(task->allocations->options.address));
	}
	if (task->order->personal->task_id != 0)
		variables_set_number(&variables, "CLUSTERD_TASK_ID", task->order->personal->task_id);
	return variables.list;
}

static struct isolation_request request_of(const struct task *task)
{
	return (struct isolation_request){.user = to_slice(task->order->personal->owner),
	                                  .directory = to_slice(task->personal->directory),
	                                  .person = {.node = slice_of(task->allocations->options.node_name),
	                                             .is_set = true,
	                                             .is_confined = task->order->personal->confined,
	                                             .umask = task->personal->umask,
	                                             .uid = task->order->owner_uid}};
}

static int name_output(const struct task *task, ProtobufCBinaryData pattern, bool is_errors, struct arena *arena,
                       struct slice *ret_path, struct error *error)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	const struct personal_task_names names = {order->job,
	                                          order->task,
	                                          to_slice(order->personal->label),
	                                          to_slice(order->personal->owner),
	                                          slice_of(task->allocations->options.node_name),
	                                          order->personal->task_id};
	struct buffer path = BUFFER_EMPTY;
	int code = personal_output_name(to_slice(pattern), is_errors, &names, &path, error);
	*ret_path = keep(slice_of(buffer_string(&path)), arena);
	buffer_finish(&path);
	return code;
}

static int open_input(const struct task *task, struct arena *arena, Clusterd__Wire__PersonalInput **ret_input,
                      struct error *error)
{
	const struct allocations_options *options = &task->allocations->options;
	const Clusterd__Wire__TaskPersonal *personal = task->order->personal;
	if (options->isolation.strict)
		return error_set(error, ERR_DENIED, "node %s has the option sandbox-strict, so it runs no personal job",
		                 options->node_name);
	if (personal->by_writer && !isolation_allows_writer(&options->isolation, to_slice(personal->owner)))
		return error_set(error, ERR_DENIED,
		                 "node %s does not let a `write` token act as \"%.*s\"; use `admin`, a personal token, "
		                 "or the node option sandbox-user",
		                 options->node_name, SLICE_ARGS(to_slice(personal->owner)));
	int code = options->secret == NULL ? ERR_NOT_FOUND
	                                   : personal_input_open(options->secret, to_slice(personal->input_name),
	                                                         to_slice(personal->envelope), arena, ret_input, error);
	/* ERR_BUSY has the start tried again for a while, because the key may be on its way to this node. */
	if (code == ERR_NOT_FOUND)
		return error_set(error, ERR_BUSY,
		                 "node %s lacks the key of the cluster secret with which the job's input is encrypted",
		                 options->node_name);
	return code != 0 ? error_prefix(error, "node %s cannot decrypt the job's input", options->node_name) : 0;
}

int task_personal_prepare(struct task *task, const char *work, struct supervised_options *how, struct arena *arena,
                          struct error *error)
{
	Clusterd__Wire__PersonalInput *input = NULL;
	const char *script = NULL;
	task_personal_remove(task); /* An earlier start may have been refused. */
	task->order->disk = 0;
	int code = open_input(task, arena, &input, error);
	code = code != 0 ? code : task_token_derive(task, error);
	if (code != 0)
		return code;
	how->env = environment_of(task, input, arena);
	keep_input(task, input, how->env);
	struct isolation_request *request = arena_alloc(arena, sizeof *request);
	*request = request_of(task);
	struct slice text = to_slice(input->script);
	request->person.has_script = text.size != 0;
	request->person.runner = keep(script_take_runner(&text), arena);
	request->person.appends = input->appends || task->order->attempt > 1;
	how->streams = task->streams;
	bool follows_first = task->order->personal->nodes.len != 0 && task->order->task != 0;
	if (!task->order->attached && !follows_first) {
		code = name_output(task, input->output, false, arena, &request->person.output, error);
		code = code != 0 ? code : name_output(task, input->errors, true, arena, &request->person.errors, error);
	}
	if (code == 0 && request->person.has_script)
		code = name_script(task, &script, error);
	code = code != 0 ? code : task_files_make_work(task, work, error);
	code = code != 0 ? code : task_record_write(task, error);
	code = code != 0 ? code : save_input(task, error);
	if (code == 0 && script != NULL && script_copy_write(script, text) != 0)
		code = fail_to_copy(task, error);
	how->argv = entries_of(script, input->words, arena);
	how->isolation = request;
	return code;
}

void task_personal_note_exit(struct task *task, const struct runner_exit *how)
{
	if (!how->not_started || task->order == NULL || task->order->personal == NULL ||
	    !task->order->personal->declines || task->stopping ||
	    (how->failure != PERSONAL_NODE_FAULT && how->failure != PERSONAL_OTHER_UID && how->failure != ETIMEDOUT))
		return;
	task->lost = true;
	task->report.declined = true;
	task->report.end_cause = how->failure == PERSONAL_OTHER_UID ? END_CAUSE_OTHER_UID : END_CAUSE_NODE_FAULT;
}

/* ---- The client of an attached task ---- */

static void on_client_gone(void *context)
{
	struct task *task = context;
	if (task->state != TASK_ENDED)
		task_stop_with_cause(task, END_CAUSE_CLIENT_GONE, "its client is gone",
		                     "the node has not heard from it for 30 seconds");
}

void task_personal_expect_client(struct task *task)
{
	struct loop *loop = task->allocations->loop;
	if (task->order == NULL || task->order->personal == NULL || !task->order->attached)
		return;
	if (task->client_gone == NULL)
		task->client_gone = loop_timer_create(loop, on_client_gone, task);
	loop_timer_set(task->client_gone, loop_now(loop) + CLIENT_GONE_MS);
}

void allocations_hear_client(struct allocations *allocations, uint64_t id)
{
	struct task *task = task_find(allocations, id);
	if (task != NULL)
		task_personal_expect_client(task);
}

/* ---- Commands beside the task ---- */

int task_personal_beside(const struct task *task, struct isolation_request *ret_request, struct error *error)
{
	if (task->personal == NULL)
		return error_set(error, ERR_CONFLICT,
		                 "node %s has restarted without the key of the cluster secret with which the task's "
		                 "environment is encrypted",
		                 task->allocations->options.node_name);
	*ret_request = request_of(task);
	ret_request->beside = task->pid;
	return 0;
}

const char *const *task_personal_environment(const struct task *task, struct arena *arena)
{
	return entries_of(NULL, task->personal->variables, arena);
}

int allocations_check_group(struct allocations *allocations, uint64_t id, uint64_t job, struct error *error)
{
	const struct task *task = task_find(allocations, id);
	if (task != NULL && task_job(task) == job)
		return 0;
	return error_set(error, ERR_DENIED, "permission denied: node %s has no allocation %" PRIu64 " of job %" PRIu64,
	                 allocations->options.node_name, id, job);
}

uint32_t allocations_personal_cpus(struct allocations *allocations, uint64_t id)
{
	const struct task *task = task_find(allocations, id);
	return task != NULL && task->personal != NULL ? (task->order->cpu + 999) / 1000 : 0;
}

uint64_t allocations_running_task_of(struct allocations *allocations, uint64_t job)
{
	const struct task *task = allocations->tasks;
	while (task != NULL && (task_job(task) != job || task->state != TASK_RUNNING))
		task = task->hh.next;
	return task != NULL ? task->id : 0;
}

static bool has_switched(const char *directory)
{
	char *path = mem_format("%s/" PERSONAL_SWITCHED, directory);
	bool exists = access(path, F_OK) == 0;
	mem_free(path);
	return exists;
}

int allocations_check_person(struct allocations *allocations, uint64_t id, struct slice user, struct error *error)
{
	const struct task *task = task_find(allocations, id);
	const Clusterd__Wire__TaskPersonal *personal = task != NULL ? task->order->personal : NULL;
	struct arena arena = {0};
	char directory[PATH_MAX];
	bool ended;
	if (allocations_find_output(allocations, id, directory, sizeof directory, &ended, NULL) == 0 && task == NULL) {
		const Clusterd__Wire__TaskRecord *record = task_record_read(directory, &arena);
		personal = record != NULL ? record->order->personal : NULL;
	}
	int code = 0;
	if (personal == NULL || !slice_equal(to_slice(personal->owner), user))
		code = error_set(error, ERR_DENIED, "permission denied: node %s has no allocation %" PRIu64 " of %.*s",
		                 allocations->options.node_name, id, SLICE_ARGS(user));
	else if (!personal->confined && !has_switched(directory))
		code = error_set(error, ERR_DENIED,
		                 "permission denied: allocation %" PRIu64 " has not started, or runs as root or as the "
		                 "user of its node, which a personal token cannot act as",
		                 id);
	arena_finish(&arena);
	return code;
}

/* `workflow recreate`: rebuilds what an `exec` call started with in a local directory. The files are placed by the code
 * that does so on a node. They go to the subdirectory "work", so that none can collide with the script. */
#include "recreate.h"

#include "ask.h"
#include "files.h"
#include "commands_workflows.h"
#include "registration.h"

#include "base/memory.h"
#include "executor/calls/attachments.h"
#include "os/file.h"
#include "queries/workflows.h"
#include "records/version.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>

#define HINT_TIMEOUT_MS 5000

static int inspect(const struct recreation *recreation, const char *attachment, msec timeout, struct reply *ret_reply)
{
	Clusterd__Wire__InspectCall call = CLUSTERD__WIRE__INSPECT_CALL__INIT;
	Clusterd__Wire__Inspect body = {.what_case = CLUSTERD__WIRE__INSPECT__WHAT_CALL, .call = &call};
	call.instance = recreation->instance;
	call.ref = recreation->ref;
	call.attachment = unconst(attachment);
	return try_ask_within(recreation->context, timeout, REQUEST_WITH(inspect, &body), ret_reply);
}

/* Sets `call`. Without a `ref`, it chooses the call that has failed. */
static int describe(struct recreation *recreation, msec timeout)
{
	struct context *context = recreation->context;
	struct reply reply;
	int code;
	if (recreation->ref == 0) {
		if ((code = try_ask_within(context, timeout, SQL(SQL_FAILED_CALL, DECIMAL(recreation->instance)),
		                           &reply)) != 0)
			return code;
		recreation->ref = (uint32_t)cell_number(json_at(reply.payload, 0), 0);
		reply_finish(&reply);
	}
	if (recreation->ref == 0)
		return error_set(&context->error, ERR_NOT_FOUND,
		                 "workflow %" PRIu64 " has no failed call of a process; choose one with --call, or "
		                 "replay a function with its SDK",
		                 recreation->instance);
	if ((code = inspect(recreation, "", timeout, &reply)) != 0)
		return code;
	recreation->call = slice_of(arena_string(&context->arena, reply.payload));
	reply_finish(&reply);
	return json_check(recreation->call, &context->error);
}

bool print_recreate_hint(struct context *context, uint64_t instance, FILE *file)
{
	struct recreation recreation = {.context = context, .instance = instance};
	if (describe(&recreation, timeout_or(context, HINT_TIMEOUT_MS)) != 0)
		return false;
	const char *advice = " (start with --keep-failed to keep what it writes)";
	if (json_get_bool(recreation.call, "keep_failed"))
		advice = " (--kept adds what --keep-failed has kept)";
	else if (json_get_bool(recreation.call, "personal")) /* A personal token cannot use --keep-failed. */
		advice = "";
	fprintf(file, "To examine the step: clusterctl workflow recreate %" PRIu64 " DIR --call %u%s\n", instance,
	        recreation.ref, advice);
	return true;
}

static int make_empty_directory(const char *path, struct error *error)
{
	DIR *directory = opendir(path);
	bool is_empty = true;
	if (directory == NULL)
		return make_directories(path, error);
	for (const struct dirent *entry; is_empty && (entry = readdir(directory)) != NULL;)
		is_empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
	closedir(directory);
	return is_empty ? 0 : error_set(error, ERR_CONFLICT, "%s is not empty; name a new directory", path);
}

static int fetch_attachment(void *owner, struct slice hash, struct buffer *ret_content, struct error *error)
{
	const struct recreation *recreation = owner;
	struct reply reply;
	(void)error; /* It is that of the context. */
	int code = inspect(recreation, arena_string(&recreation->context->arena, hash), recreation->context->timeout,
	                   &reply);
	if (code == 0) {
		buffer_append_slice(ret_content, reply.payload);
		reply_finish(&reply);
	}
	return code;
}

static void on_downloaded(void *error, const char *failure, struct slice value)
{
	(void)value;
	if (failure != NULL)
		error_set(error, ERR_IO, "%s", failure);
}

static int download_files(struct context *context, const struct process_file *files, uint32_t count, const char *work)
{
	struct error error = {0};
	struct worker_files store = {.context = context};
	struct transfer *transfer = transfer_create(work, on_downloaded, &error);
	transfer_add_attachments(transfer, files, count);
	store.waiting = &transfer;
	store.count = 1;
	worker_files_run(&store);
	context->error = error;
	return error.code;
}

static int place_files(struct recreation *recreation)
{
	struct context *context = recreation->context;
	struct slice list = json_get(recreation->call, "files");
	struct process_file *files = arena_alloc(&context->arena, (json_count(list) + 1) * sizeof *files);
	uint32_t count = 0;
	JSON_EACH (file, list)
		files[count++] = (struct process_file){slice_of(json_keep(&context->arena, json_get(file, "path"))),
		                                       slice_of(json_keep(&context->arena, json_get(file, "hash"))),
		                                       (uint32_t)json_get_number(file, "mode")};
	char *work = mem_format("%s/work", recreation->directory);
	char *cache = mem_format("%s/.attachments", recreation->directory);
	char *output = mem_format("%s/%s", work, json_keep(&context->arena, json_get(recreation->call, "stdout")));
	int code = make_directories(work, &context->error);
	if (code == 0)
		code = download_files(context, files, count, work);
	if (code == 0 && (code = make_directories(cache, &context->error)) == 0) {
		struct attachments *attachments = attachments_create(cache, fetch_attachment, recreation);
		code = attachments_place(attachments, files, count, work, &context->error);
		attachments_destroy(attachments);
		file_remove_tree(cache);
	}
	if (code == 0 && file_make_parents(AT_FDCWD, output, 0777) != 0)
		code = error_set(&context->error, ERR_IO, "cannot create the directory of %s: %s", output,
		                 strerror(errno));
	if (code != 0)
		file_remove_tree(work);
	mem_free(output);
	mem_free(cache);
	mem_free(work);
	return code;
}

static int write_file(const struct recreation *recreation, const char *name, const struct buffer *content, mode_t mode)
{
	char *path = mem_format("%s/%s", recreation->directory, name);
	int code = 0;
	if (file_replace(AT_FDCWD, path, buffer_slice(content), mode, FILE_ATOMIC) != 0)
		code = error_set(&recreation->context->error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
	mem_free(path);
	return code;
}

static int write_script(const struct recreation *recreation)
{
	struct buffer text = BUFFER_EMPTY;
	json_get_text(recreation->call, "stdin", &text);
	buffer_append_char(&text, '\n');
	int code = write_file(recreation, "stdin.json", &text, 0644);
	buffer_clear(&text);
	recreate_write_script(recreation, &text);
	if (code == 0)
		code = write_file(recreation, "run.sh", &text, 0755);
	if (*json_get_text(recreation->call, "warning", &text) != '\0')
		print_error("warning: %s", buffer_string(&text));
	if (*json_get_text(recreation->call, "image", &text) != '\0')
		print_error("the step ran in the image %s, but the script uses this machine's programs",
		            buffer_string(&text));
	JSON_EACH (secret, json_get(recreation->call, "secrets"))
		print_error("%s is a secret; the script takes it from your environment", json_text(secret, &text));
	buffer_finish(&text);
	return code;
}

int run_workflow_recreate(struct context *context, const struct arguments *arguments)
{
	struct recreation recreation = {.context = context, .directory = arguments->values[1]};
	const char *call = flag_value(arguments, "--call");
	long long ref = 0;
	if (call != NULL && json_integer(slice_of(call), 1, UINT32_MAX, &ref) != 0)
		return FAIL_WITH(EXIT_USAGE, "--call must be the number of a call, as listed by workflow show");
	if (recreation.directory[0] == '\0')
		return FAIL_WITH(EXIT_USAGE, "the name of the directory is empty");
	recreation.ref = (uint32_t)ref;
	int code = find_instance(context, arguments->values[0], &recreation.instance);
	if (code != 0 || (code = need_row(context, "workflow", "pi_instance", DECIMAL(recreation.instance))) != 0)
		return code;
	if (describe(&recreation, context->timeout) != 0 ||
	    make_empty_directory(recreation.directory, &context->error) != 0)
		return report(context);
	if (flag_given(arguments, "--kept")) {
		if (recreate_fetch_kept(&recreation) != 0)
			return report(context);
		print_error("%s/failed has what the failed attempt left", recreation.directory);
	}
	if (place_files(&recreation) != 0 || write_script(&recreation) != 0)
		return report(context);
	print_error("%s/run.sh runs call %u in %s/work", recreation.directory, recreation.ref, recreation.directory);
	return EXIT_DONE;
}

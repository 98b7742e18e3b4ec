/* `clusterctl store`: the commands of the store extension, which call the functions of clusterd_store.h. */
#include "ask.h"
#include "cluster/copies.h"
#include "safe_streams.h"
#include "values.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "client/client.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The store has lower limits and checks them. This one only stops an endless input. */
#define INPUT_MAX 1000000
#define HANDOVER_MS 600000

static int read_stdin(struct buffer *value)
{
	value->size = fread(buffer_reserve(value, INPUT_MAX), 1, INPUT_MAX, stdin);
	if (ferror(stdin))
		return FAIL_WITH(EXIT_FAILED, "cannot read the value from stdin: %s", strerror(errno));
	return value->size == INPUT_MAX ? FAIL_WITH(EXIT_FAILED, "the value is too large; the limit is 512 KiB") : 0;
}

/* Turns the result of a call into an exit code, and prints its error. */
static int conclude(struct context *context, int code, const struct clusterd_error *error)
{
	if (code == 0)
		return EXIT_DONE;
	if (code == ERR_DENIED || link_failure(client_library(context->client)->link)->code != 0)
		return report_failure(context, error);
	print_error("%s", error->text);
	if (code == ERR_NOT_FOUND)
		print_error("load the store on this node with `clusterctl extension load store`");
	return code == ERR_TIMEOUT ? EXIT_TIME : EXIT_FAILED;
}

/* Checks the keyspace and every `step`th argument after it, and connects. */
static int prepare(struct context *context, const struct arguments *arguments, int step)
{
	for (int i = 0; i < arguments->value_count; i += i == 0 ? 1 : step)
		if (!check_text(arguments->values[i], i == 0 ? "the keyspace" : "the key"))
			return EXIT_USAGE;
	return need_client(context);
}

int run_store_put(struct context *context, const struct arguments *arguments)
{
	int count = arguments->value_count;
	bool with_stdin = count == 2 || (count == 3 && strcmp(arguments->values[2], "-") == 0);
	if (!with_stdin && count % 2 == 0)
		return FAIL_WITH(EXIT_USAGE, "the last key has no value");
	for (int i = 2; !with_stdin && i < count; i += 2) {
		if (strcmp(arguments->values[i], "-") == 0)
			return FAIL_WITH(
				EXIT_USAGE,
				"- reads the value from stdin, which works only for one key; put that key by itself");
	}
	struct clusterd_error error;
	struct buffer input = BUFFER_EMPTY;
	int code = with_stdin ? read_stdin(&input) : 0;
	struct clusterd_store_entry *entries = mem_array((size_t)count / 2, sizeof *entries);
	for (int i = 0; i < count / 2; i++) {
		struct slice value = with_stdin ? buffer_slice(&input) : slice_of(arguments->values[2 * i + 2]);
		entries[i] = (struct clusterd_store_entry){arguments->values[2 * i + 1], value.data, value.size};
	}
	if (code == 0 && (code = prepare(context, arguments, 2)) == 0) {
		code = clusterd_store_put(client_library(context->client), arguments->values[0], entries,
		                          (size_t)count / 2, flag_value(arguments, "--level"), timeout_of(context),
		                          &error);
		code = conclude(context, code, &error);
	}
	mem_free(entries);
	buffer_finish(&input);
	return code;
}

int run_store_delete(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	int code = prepare(context, arguments, 1);
	if (code != 0)
		return code;
	code = clusterd_store_delete(client_library(context->client), arguments->values[0], arguments->values + 1,
	                             (size_t)arguments->value_count - 1, flag_value(arguments, "--level"),
	                             timeout_of(context), &error);
	return conclude(context, code, &error);
}

static int print_value(const struct context *context, const struct arguments *arguments,
                       struct clusterd_store_page page)
{
	if (page.count == 0)
		return FAIL_WITH(EXIT_FAILED, "keyspace %s has no key %s", arguments->values[0], arguments->values[1]);
	struct slice value = {page.entries->value, page.entries->value_size};
	if (context->form == OUTPUT_TABLE) {
		safe_streams_payload(value.data, value.size);
		if (isatty(STDOUT_FILENO))
			putchar('\n');
		return 0;
	}
	struct buffer object = BUFFER_EMPTY;
	struct json_writer json = {.out = &object};
	json_begin_object(&json, NULL);
	json_write_string(&json, "key", page.entries->key);
	value_append_members(&object, value);
	json_end_object(&json);
	output_object(context->form, buffer_slice(&object), stdout);
	buffer_finish(&object);
	return 0;
}

/* Appends rows to a JSON array that is still open. */
static void append_entries(const struct context *context, struct buffer *array, struct clusterd_store_page page)
{
	for (size_t i = 0; i < page.count; i++) {
		struct slice value = {page.entries[i].value, page.entries[i].value_size};
		buffer_append_string(array, array->size != 0 ? ",[" : "[[");
		json_quote(array, slice_of(page.entries[i].key));
		value_append_cell(array, value, context->form != OUTPUT_TABLE);
		value_append_base64_cell(array, value, context->form != OUTPUT_TABLE);
		buffer_append_char(array, ']');
	}
}

static void print_entries(const struct context *context, struct buffer *array)
{
	static const char *const columns[] = {"key", "value", "base64"};
	buffer_append_string(array, array->size != 0 ? "]" : "[]");
	output_rows(context->form, ROWS(columns, context->form != OUTPUT_TABLE ? 3 : 2, buffer_slice(array)), stdout);
	buffer_clear(array);
}

int run_store_get(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	struct clusterd_reply *reply;
	struct buffer array = BUFFER_EMPTY;
	int code = prepare(context, arguments, 1);
	if (code != 0)
		return code;
	code = clusterd_store_get(client_library(context->client), arguments->values[0], arguments->values + 1,
	                          (size_t)arguments->value_count - 1, flag_value(arguments, "--level"), &reply,
	                          timeout_of(context), &error);
	if (code != 0)
		return conclude(context, code, &error);
	if (arguments->value_count == 2) {
		code = print_value(context, arguments, clusterd_reply_store_page(reply));
	} else {
		append_entries(context, &array, clusterd_reply_store_page(reply));
		print_entries(context, &array);
	}
	buffer_finish(&array);
	clusterd_reply_destroy(reply);
	return code;
}

/* Lines of JSON are printed page by page, so that a keyspace need not fit into memory. */
int run_store_list(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	struct clusterd_reply *reply = NULL;
	struct buffer array = BUFFER_EMPTY;
	const char *after = flag_value(arguments, "--after");
	const char *limit = flag_value(arguments, "--limit");
	uint64_t left = UINT64_MAX;
	if (limit != NULL && !parse_number(limit, "--limit", &left))
		return EXIT_USAGE;
	int code = prepare(context, arguments, 1);
	while (code == 0 && left != 0) {
		struct clusterd_reply *previous = reply;
		reply = NULL;
		code = clusterd_store_list(client_library(context->client), arguments->values[0],
		                           arguments->value_count > 1 ? arguments->values[1] : NULL, after,
		                           left < UINT32_MAX ? (uint32_t)left : 0, flag_value(arguments, "--level"),
		                           &reply, timeout_of(context), &error);
		clusterd_reply_destroy(previous);
		if ((code = conclude(context, code, &error)) != 0)
			break;
		struct clusterd_store_page page = clusterd_reply_store_page(reply);
		append_entries(context, &array, page);
		after = page.next;
		left = after != NULL ? left - page.count : 0;
		if (context->form == OUTPUT_JSONL)
			print_entries(context, &array);
	}
	if (code == 0)
		print_entries(context, &array);
	buffer_finish(&array);
	clusterd_reply_destroy(reply);
	return code;
}

int run_store_replicas(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	char *json = NULL;
	int code = prepare(context, arguments, 1);
	if (code != 0)
		return code;
	code = clusterd_store_replicas(client_library(context->client), &json, timeout_of(context), &error);
	if (code == 0)
		output_objects(context->form, slice_of(json), stdout);
	clusterd_free(json);
	return conclude(context, code, &error);
}

int run_store_forget(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	const char *node = arguments->values[0];
	int code = check_text(node, "the node") ? need_client(context) : EXIT_USAGE;
	if (code != 0)
		return code;
	code = clusterd_store_forget(client_library(context->client), node, flag_given(arguments, "--force"),
	                             timeout_of(context), &error);
	if (code == ERR_LIMIT)
		return FAIL_WITH(
			EXIT_FAILED,
			"%s is not forgotten, because %s. Start an absent replica, load its store and try again, "
			"or give those writes up with --force.",
			node, error.text);
	if (code == 0 && error.text[0] != '\0')
		fprintf(stderr, "%s: forgotten, although %s\n", node, error.text);
	return conclude(context, code, &error);
}

int run_backup_forget_store(struct context *context, const struct arguments *arguments)
{
	struct slice inventory;
	(void)arguments;
	int code = ask_json(context, REQUEST(list_copies, ListCopies, NO_FIELDS), &inventory);
	JSON_EACH (copy, copies_of_kind(inventory, "store")) {
		struct slice state = json_get(copy, "state");
		if (code != 0 || json_is(state, "whole") || json_is(state, "behind") || json_is(state, "copying"))
			continue;
		code = call_command(context, "store forget",
		                    (const char *[]){arena_string(&context->arena, json_get(copy, "id")), NULL},
		                    (const char *[]){"--force", "", NULL});
		if (code == 0)
			fprintf(stderr, "gave up the replica of %s\n",
			        json_keep(&context->arena, json_get(copy, "node")));
	}
	return code;
}

static int cannot_write(const char *path)
{
	return FAIL_WITH(EXIT_FAILED, "cannot write %s: %s", path, strerror(errno));
}

int run_store_backup(struct context *context, const struct arguments *arguments)
{
	const char *path = arguments->values[0];
	struct stat status;
	if (strcmp(path, "-") == 0 || (stat(path, &status) == 0 && !S_ISREG(status.st_mode)))
		return FAIL_WITH(EXIT_USAGE, "cannot save the backup as %s; give the name of a regular file", path);
	struct clusterd_error error;
	int code = need_client(context);
	if (code != 0)
		return code;
	char *partial = mem_format("%s.XXXXXX", path);
	int descriptor = mkostemp(partial, O_CLOEXEC);
	if (descriptor >= 0) {
		code = clusterd_store_backup(client_library(context->client), flag_value(arguments, "--node"),
		                             descriptor, timeout_of(context), &error);
		code = conclude(context, code, &error);
	}
	if (code == 0 && (descriptor < 0 || fsync(descriptor) != 0 || rename(partial, path) != 0))
		code = cannot_write(path);
	if (code != 0 && descriptor >= 0)
		unlink(partial);
	if (descriptor >= 0)
		close(descriptor);
	mem_free(partial);
	return code;
}

int store_hand_over(struct context *context, const char *name, bool is_forced, bool *ret_frozen)
{
	bool answered;
	int code = need_client(context);
	if (code != 0)
		return code;
	/* The store limits each of its requests to the other replicas, so it fails by itself when nothing arrives. */
	const msec usual = context->timeout;
	context->timeout = timeout_or(context, HANDOVER_MS);
	code = ask_service(context, NULL, "store", "handover", SLICE(""), &answered);
	client_set_timeout(context->client, context->timeout = usual);
	*ret_frozen = code == 0;
	if (!answered) {
		return report(context);
	} else if (code == ERR_TIMEOUT) {
		return FAIL_WITH(EXIT_TIME,
		                 "the node stays, because it is still sending the store's records to the other "
		                 "replicas; repeat the command later, with a longer --timeout");
	} else if (code == ERR_CONFLICT && is_forced) {
		fprintf(stderr, "%s: leaves with: the store; %s\n", name, context->error.text);
	} else if (code != 0 && code != ERR_NOT_FOUND) {
		print_error("the node stays, because it may have the only copy of writes to the store: %s\n"
		            "Run `clusterctl node retire %s`, which gives the store another replica, or give those "
		            "writes up with "
		            "--force.",
		            context->error.text, name);
		return EXIT_FAILED;
	}
	return 0;
}

void store_resume(struct context *context)
{
	bool answered;
	ask_service(context, NULL, "store", "resume", SLICE(""), &answered);
}

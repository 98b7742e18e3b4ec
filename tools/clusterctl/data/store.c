/* `clusterctl store`: a client of the store extension's RPC service, whose requests and replies are netstrings. */
#include "ask.h"
#include "cluster/copies.h"
#include "safe_streams.h"
#include "values.h"

#include "base/json_writer.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The store has lower limits and checks them. This one only stops an endless input. */
#define INPUT_MAX 1000000
#define HANDOVER_MS 600000
#define POLL_MS 50

static void append_netstring(struct buffer *out, struct slice text)
{
	buffer_format(out, "%zu:", text.size);
	buffer_append_slice(out, text);
	buffer_append_char(out, ',');
}

static bool take_netstring(struct slice *rest, struct slice *ret_text)
{
	size_t at = 0;
	size_t size = 0;
	while (at < rest->size && size < rest->size && rest->data[at] >= '0' && rest->data[at] <= '9')
		size = size * 10 + (size_t)(rest->data[at++] - '0');
	if (at == 0 || at + size + 2 > rest->size)
		return false;
	*ret_text = (struct slice){rest->data + at + 1, size};
	*rest = (struct slice){rest->data + at + size + 2, rest->size - at - size - 2};
	return true;
}

static int append_stdin(struct buffer *out)
{
	struct buffer value = BUFFER_EMPTY;
	int code = EXIT_FAILED;
	value.size = fread(buffer_reserve(&value, INPUT_MAX), 1, INPUT_MAX, stdin);
	if (ferror(stdin)) {
		print_error("cannot read the value from stdin: %s", strerror(errno));
	} else if (value.size == INPUT_MAX) {
		print_error("the value is too large; the limit is 512 KiB");
	} else {
		append_netstring(out, buffer_slice(&value));
		code = 0;
	}
	buffer_finish(&value);
	return code;
}

static int call_method(struct context *context, const char *node, const char *method, struct slice request)
{
	int code = call_service(context, node, "store", method, request);
	if (code != 0 && context->error.code == ERR_NOT_FOUND)
		print_error("load the store on this node with `clusterctl extension load store`");
	return code;
}

/* Sends the first `count` arguments, followed by stdin if `with_stdin` is set. */
static int call_store(struct context *context, const struct arguments *arguments, const char *method, int count,
                      bool with_stdin)
{
	bool has_values = strcmp(method, "put") == 0;
	for (int i = 0; i < count; i++)
		if ((i == 0 || i % 2 == 1 || !has_values) &&
		    !check_text(arguments->values[i], i == 0 ? "the keyspace" : "the key"))
			return EXIT_USAGE;
	const char *level = flag_value(arguments, "--level");
	struct buffer request = BUFFER_EMPTY;
	append_netstring(&request, slice_of(level != NULL ? level : "none"));
	for (int i = 0; i < count; i++)
		append_netstring(&request, slice_of(arguments->values[i]));
	int code = with_stdin ? append_stdin(&request) : 0;
	if (code == 0)
		code = call_method(context, NULL, method, buffer_slice(&request));
	buffer_finish(&request);
	return code;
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
	return call_store(context, arguments, "put", with_stdin ? 2 : count, with_stdin);
}

int run_store_delete(struct context *context, const struct arguments *arguments)
{
	return call_store(context, arguments, "delete", arguments->value_count, false);
}

static int print_value(const struct context *context, const struct arguments *arguments, struct slice entries)
{
	struct slice key;
	struct slice value;
	if (!take_netstring(&entries, &key) || !take_netstring(&entries, &value))
		return FAIL_WITH(EXIT_FAILED, "keyspace %s has no key %s", arguments->values[0], arguments->values[1]);
	if (context->form == OUTPUT_TABLE) {
		safe_streams_payload(value.data, value.size);
		if (isatty(STDOUT_FILENO))
			putchar('\n');
		return 0;
	}
	struct buffer object = BUFFER_EMPTY;
	struct json_writer json = {.out = &object};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "key", key);
	value_append_members(&object, value);
	json_end_object(&json);
	output_object(context->form, buffer_slice(&object), stdout);
	buffer_finish(&object);
	return 0;
}

static void print_entries(const struct context *context, struct slice entries)
{
	static const char *const columns[] = {"key", "value", "base64"};
	struct buffer array = BUFFER_EMPTY;
	bool exact = context->form != OUTPUT_TABLE;
	buffer_append_char(&array, '[');
	for (struct slice key, value; take_netstring(&entries, &key) && take_netstring(&entries, &value);) {
		buffer_append_string(&array, array.size > 1 ? ",[" : "[");
		json_quote(&array, key);
		value_append_cell(&array, value, exact);
		value_append_base64_cell(&array, value, exact);
		buffer_append_char(&array, ']');
	}
	buffer_append_char(&array, ']');
	output_rows(context->form, ROWS(columns, exact ? 3 : 2, buffer_slice(&array)), stdout);
	buffer_finish(&array);
}

int run_store_get(struct context *context, const struct arguments *arguments)
{
	int code = call_store(context, arguments, "get", arguments->value_count, false);
	if (code != 0)
		return code;
	if (arguments->value_count == 2)
		code = print_value(context, arguments, context->last_reply.payload);
	else
		print_entries(context, context->last_reply.payload);
	return code;
}

int run_store_replicas(struct context *context, const struct arguments *arguments)
{
	static const char *const names[] = {"name", "id", "datacenter", "state"};
	(void)arguments;
	int code = call_method(context, NULL, "replicas", SLICE(""));
	if (code != 0)
		return code;
	struct buffer array = BUFFER_EMPTY;
	struct json_writer json = {.out = &array};
	struct slice rest = context->last_reply.payload;
	struct slice text;
	json_begin_array(&json, NULL);
	for (size_t i = 0; take_netstring(&rest, &text); i = (i + 1) % 4) {
		if (i == 0)
			json_begin_object(&json, NULL);
		(i == 1 ? json_write_raw : json_write_slice)(&json, names[i], text);
		if (i == 3)
			json_end_object(&json);
	}
	json_end_array(&json);
	output_objects(context->form, buffer_slice(&array), stdout);
	buffer_finish(&array);
	return EXIT_DONE;
}

/* Returns the name of a node that runs the store, or NULL. */
static const char *running_replica(struct context *context)
{
	JSON_EACH (copy, copies_of_kind(copies_of(context), "store")) {
		struct slice state = json_get(copy, "state");
		if (json_is(state, "whole") || json_is(state, "behind") || json_is(state, "copying"))
			return json_keep(&context->arena, json_get(copy, "node"));
	}
	return NULL;
}

/* Whether the node has a replica on record, and no running replica has a copy of the store. */
static bool may_have_last_copy(struct context *context, const char *node)
{
	bool is_listed = false;
	JSON_EACH (copy, copies_of_kind(copies_of(context), "store")) {
		if (json_is(json_get(copy, "state"), "whole") || json_is(json_get(copy, "state"), "behind"))
			return false;
		is_listed |= json_is(json_get(copy, "node"), node) || slice_equal(json_get(copy, "id"), slice_of(node));
	}
	return is_listed;
}

/* Says what is given up, and returns whether the operator has allowed that. */
static bool gives_up(const struct arguments *arguments, const char *loss)
{
	const char *node = arguments->values[0];
	if (flag_given(arguments, "--force"))
		fprintf(stderr, "%s: forgotten, although %s\n", node, loss);
	else
		print_error(
			"%s is not forgotten, because %s. Start an absent replica, load its store and try again, or "
			"give those writes up with --force.",
			node, loss);
	return flag_given(arguments, "--force");
}

/* The replicas keep a list for the consistency levels, which needs no quorum. The catalog keeps one for the inventory, which
 * outlasts the replicas. Either list may lack the node. */
int run_store_forget(struct context *context, const struct arguments *arguments)
{
	const char *node = arguments->values[0];
	const char *other = NULL;
	bool answered;
	if (!check_text(node, "the node"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0)
		return code;
	code = ask_service(context, NULL, "store", "forget", slice_of(node), &answered);
	if (answered && code == ERR_NOT_FOUND && (other = running_replica(context)) != NULL)
		code = ask_service(context, other, "store", "forget", slice_of(node), &answered);
	if (answered && code == ERR_LIMIT) {
		if (!gives_up(arguments, context->error.text))
			return EXIT_FAILED;
		code = ask_service(context, other, "store", "give_up", slice_of(node), &answered);
	}
	if (!answered)
		return report(context);
	const struct error refusal = context->error;
	/* The replicas refuse to forget one that runs, but the leader does so if that replica has lost its data. */
	bool has_refused = code != 0 && code != ERR_NOT_FOUND && code != ERR_INVALID && code != ERR_CONFLICT;
	if (code != 0 && !has_refused && may_have_last_copy(context, node) &&
	    !gives_up(arguments, "no running replica has a copy of the store, so all of its writes may be lost"))
		return EXIT_FAILED;
	int recorded = has_refused
	                       ? code
	                       : try_ask_within(context, msec_earlier(context->timeout, LEADER_RESPONSE_MS),
	                                        REQUEST(forget_replica, ForgetReplica, .member = unconst(node)), NULL);
	if (code == 0 && recorded != 0 && recorded != ERR_NOT_FOUND)
		return FAIL_WITH(
			EXIT_FAILED,
			"the levels no longer count %s, but the leader still expects it, so repeat the command: %s",
			node, context->error.text);
	if (code == 0 || recorded == 0)
		return EXIT_DONE;
	print_error("%s", refusal.text);
	if (code == ERR_NOT_FOUND)
		print_error("load the store on this node with `clusterctl extension load store`");
	return code == ERR_TIMEOUT ? EXIT_TIME : EXIT_FAILED;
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

/* A new replica is busy until it learns, within moments, whether it is the first one and needs no copy. */
static int ask_for_piece(struct context *context, const char *node, struct slice request)
{
	struct waiting waiting = {.context = context, .interval = POLL_MS};
	bool answered;
	int code = need_client(context);
	if (code != 0)
		return code;
	do
		code = ask_service(context, node, "store", "backup", request, &answered);
	while (code == ERR_BUSY && waiting_time(&waiting) < LEADER_RESPONSE_MS && wait_more(&waiting, NULL) == 0);
	if (code == 0 || !answered)
		return code == 0 ? 0 : report(context);
	print_error("%s", context->error.text);
	if (code == ERR_NOT_FOUND)
		print_error("load the store on this node with `clusterctl extension load store`");
	return code == ERR_TIMEOUT ? EXIT_TIME : EXIT_FAILED;
}

/* Each reply has the next request and a piece of the file. The last piece is empty. */
static int download_backup(struct context *context, const char *node, FILE *file, const char *path)
{
	struct buffer request = BUFFER_EMPTY;
	struct slice next;
	struct slice piece = {0};
	int code;
	while ((code = ask_for_piece(context, node, buffer_slice(&request))) == 0) {
		struct slice rest = context->last_reply.payload;
		buffer_clear(&request);
		if (!take_netstring(&rest, &next) || !take_netstring(&rest, &piece))
			code = FAIL_WITH(EXIT_FAILED, "the store sent a malformed reply");
		else if (fwrite(piece.data, 1, piece.size, file) != piece.size)
			code = cannot_write(path);
		else
			buffer_append_slice(&request, next);
		if (code != 0 || piece.size == 0)
			break;
	}
	buffer_finish(&request);
	return code;
}

int run_store_backup(struct context *context, const struct arguments *arguments)
{
	const char *path = arguments->values[0];
	struct stat status;
	if (strcmp(path, "-") == 0 || (stat(path, &status) == 0 && !S_ISREG(status.st_mode)))
		return FAIL_WITH(EXIT_USAGE, "cannot save the backup as %s; give the name of a regular file", path);
	char *partial = mem_format("%s.XXXXXX", path);
	int descriptor = mkostemp(partial, O_CLOEXEC);
	FILE *file = descriptor >= 0 ? fdopen(descriptor, "w") : NULL;
	int code = file != NULL ? download_backup(context, flag_value(arguments, "--node"), file, path)
	                        : cannot_write(path);
	if (code == 0 && (fflush(file) != 0 || fsync(descriptor) != 0 || rename(partial, path) != 0))
		code = cannot_write(path);
	if (code != 0 && descriptor >= 0)
		unlink(partial);
	if (file != NULL)
		fclose(file);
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

#include "ask.h"
#include "files.h"
#include "os/file.h"
#include "values.h"
#include "markers.h"
#include "safe_streams.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "base/utf8.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Keys and their values. */

bool parse_number(const char *word, const char *what, uint64_t *ret_number)
{
	long long number;
	if (json_integer(slice_of(word), 0, (long long)1 << 53, &number) != 0) {
		fprintf(stderr, "clusterctl: %s must be a non-negative integer, not \"%s\"\n", what, word);
		return false;
	}
	*ret_number = (uint64_t)number;
	return true;
}

bool check_text(const char *word, const char *what)
{
	if (utf8_is_text(slice_of(word)))
		return true;
	fprintf(stderr, "clusterctl: %s is not valid UTF-8: ", what);
	for (const char *at = word; *at != '\0'; at++)
		fprintf(stderr, (unsigned char)*at > ' ' && (unsigned char)*at < 0x7f ? "%c" : "\\x%02x", (unsigned char)*at);
	fputc('\n', stderr);
	return false;
}

/* --- put, delete --------------------------------------------------------------------------------------------------- */

/* --if-version and --if-absent. */
static bool read_condition(const char *version, const char *absent, bool may_be_absent, protobuf_c_boolean *ret_conditional,
                           uint64_t *ret_version)
{
	if (version != NULL && absent != NULL) {
		fprintf(stderr, "clusterctl: --if-version and --if-absent cannot be used together\n");
		return false;
	}
	*ret_conditional = version != NULL || absent != NULL;
	*ret_version = 0;
	if (version == NULL)
		return true;
	if (!parse_number(version, "--if-version", ret_version))
		return false;
	if (*ret_version != 0)
		return true;
	fprintf(stderr, "clusterctl: versions start at 1%s\n",
	        may_be_absent ? "; use --if-absent to require that the key does not exist" : "");
	return false;
}

static int ask_written(struct context *context, Clusterd__Wire__Request *request, struct slice payload, const char *key)
{
	struct reply reply;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (client_ask(context->client, request, payload, &reply, &context->error) != 0)
		return report(context);
	uint64_t version = 0;
	if (reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_WRITTEN)
		version = reply.response->written->version;
	reply_finish(&reply);
	if (context->form == OUTPUT_TABLE) {
		printf("%" PRIu64 "\n", version);
		return EXIT_DONE;
	}
	struct buffer object = BUFFER_EMPTY;
	buffer_append_string(&object, "{\"key\":");
	json_quote(&object, slice_of(key));
	buffer_format(&object, ",\"version\":%" PRIu64 "}", version);
	output_object(context->form, buffer_slice(&object), stdout);
	buffer_finish(&object);
	return EXIT_DONE;
}

static int read_stdin(struct buffer *out)
{
	if (file_read_rest(STDIN_FILENO, SIZE_MAX, out) == 0)
		return 0;
	fprintf(stderr, "clusterctl: cannot read the value from stdin: %s\n", strerror(errno));
	return EXIT_FAILED;
}

int run_kv_put(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Put body = CLUSTERD__WIRE__PUT__INIT;
	struct buffer input = BUFFER_EMPTY;
	int code = 0;
	if (!check_text(arguments->values[0], "the key") ||
	    !read_condition(flag_value(arguments, "--if-version"), flag_value(arguments, "--if-absent"), true,
	                    &body.conditional, &body.version))
		return EXIT_USAGE;
	if (!flag_number(arguments, "--lease", &body.lease))
		return EXIT_USAGE;
	if (flag_given(arguments, "--lease") && body.lease == 0) {
		fprintf(stderr, "clusterctl: 0 is not a valid lease id; omit --lease to store a permanent key\n");
		return EXIT_USAGE;
	}
	if (arguments->value_count > 1 && strcmp(arguments->values[1], "-") != 0)
		buffer_append_string(&input, arguments->values[1]);
	else
		code = read_stdin(&input);
	body.key = unconst(arguments->values[0]);
	if (code == 0 && (code = need_client(context)) == 0)
		allow_time_for_files(context, buffer_slice(&input));
	if (code == 0)
		code = ask_written(context, REQUEST_WITH(put, &body), buffer_slice(&input), arguments->values[0]);
	buffer_finish(&input);
	return code;
}

#define DELETE_BATCH 128 /* the most writes that a transaction may have */

/* Deletes one page of keys in one transaction, which bounds the work of a log entry. `after` becomes the last key, or NULL at the end. */
static int delete_batch(struct context *context, const char *prefix, char **after, uint64_t *count, struct clusterd_error *error)
{
	struct clusterd_client *client = client_library(context->client);
	struct clusterd_reply *reply;
	struct clusterd_key key = {0};
	int code = clusterd_key_list(client, prefix, *after, DELETE_BATCH, true, &reply, timeout_of(context), error);
	if (code != 0)
		return code;
	struct clusterd_transaction *transaction = clusterd_transaction_create();
	size_t listed = clusterd_reply_key_count(reply);
	for (size_t i = 0; i < listed; i++) {
		clusterd_reply_key(reply, i, &key);
		clusterd_transaction_delete(transaction, key.key);
	}
	bool held;
	uint64_t version;
	if (listed > 0)
		code = clusterd_transaction_commit(client, transaction, &held, &version, timeout_of(context), error);
	*count += code == 0 ? listed : 0;
	mem_free(*after);
	*after = clusterd_reply_truncated(reply) && key.key != NULL ? mem_string(key.key) : NULL;
	clusterd_transaction_destroy(transaction);
	clusterd_reply_destroy(reply);
	return code;
}

static void print_deleted(enum output_form form, const char *prefix, uint64_t count)
{
	struct buffer object = BUFFER_EMPTY;
	struct json_writer json = {.out = &object};
	if (form == OUTPUT_TABLE) {
		printf("%" PRIu64 "\n", count);
		return;
	}
	json_begin_object(&json, NULL);
	json_write_string(&json, "prefix", prefix);
	json_write_uint(&json, "deleted", count);
	json_end_object(&json);
	output_object(form, buffer_slice(&object), stdout);
	buffer_finish(&object);
}

int kv_delete_prefix(struct context *context, const char *prefix, uint64_t *count)
{
	struct clusterd_error error;
	char *after = NULL;
	int code;
	do
		code = delete_batch(context, prefix, &after, count, &error);
	while (code == 0 && after != NULL);
	mem_free(after);
	if (code != 0 && *count > 0)
		fprintf(stderr, "clusterctl: stopped after deleting %" PRIu64 " keys; run the command again to continue\n", *count);
	return code == 0 ? EXIT_DONE : report_failure(context, &error);
}

static int delete_prefix(struct context *context, const struct arguments *arguments, const char *prefix)
{
	uint64_t count = 0;
	if (arguments->value_count > 0 || flag_given(arguments, "--if-version")) {
		fprintf(stderr, "clusterctl: --prefix cannot be used with KEY or --if-version\n");
		return EXIT_USAGE;
	}
	if (prefix[0] == '\0') { /* most likely an unset shell variable */
		fprintf(stderr, "clusterctl: --prefix must not be empty, since that would delete every key\n");
		return EXIT_USAGE;
	}
	if (!check_text(prefix, "the prefix"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code == 0 && (code = kv_delete_prefix(context, prefix, &count)) == EXIT_DONE)
		print_deleted(context->form, prefix, count);
	return code;
}

int run_kv_delete(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__DeleteKey body = CLUSTERD__WIRE__DELETE_KEY__INIT;
	if (flag_given(arguments, "--prefix"))
		return delete_prefix(context, arguments, flag_value(arguments, "--prefix"));
	if (arguments->value_count == 0) {
		fprintf(stderr, "clusterctl: kv delete needs KEY or --prefix\n");
		return EXIT_USAGE;
	}
	if (!check_text(arguments->values[0], "the key") ||
	    !read_condition(flag_value(arguments, "--if-version"), NULL, false, &body.conditional, &body.version))
		return EXIT_USAGE;
	body.key = unconst(arguments->values[0]);
	return ask_written(context, REQUEST_WITH(delete_key, &body), SLICE(""), arguments->values[0]);
}

/* --- get, list ----------------------------------------------------------------------------------------------------- */

static void print_id(struct buffer *out, uint64_t id)
{
	if (id != 0)
		buffer_format(out, "%" PRIu64, id);
	else
		buffer_append_string(out, "null");
}

int run_kv_get(struct context *context, const struct arguments *arguments)
{
	struct reply reply;
	if (!check_text(arguments->values[0], "the key"))
		return EXIT_USAGE;
	int code = ask(context, REQUEST(get, Get, .key = unconst(arguments->values[0])), &reply);
	if (code != 0)
		return code;
	struct slice value = reply.payload;
	if (context->form == OUTPUT_TABLE) {
		safe_streams_payload(value.data, value.size);
		if (isatty(STDOUT_FILENO))
			putchar('\n');
	} else if (reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_KEYS && reply.response->keys->n_keys == 1) {
		const Clusterd__Wire__Key *key = reply.response->keys->keys[0];
		struct buffer object = BUFFER_EMPTY;
		buffer_append_string(&object, "{\"key\":");
		json_quote(&object, slice_of(key->key));
		value_append_members(&object, value);
		buffer_format(&object, ",\"version\":%" PRIu64 ",\"lease\":", key->version);
		print_id(&object, key->lease);
		buffer_format(&object, ",\"created\":%" PRIu64 "}", key->created);
		output_object(context->form, buffer_slice(&object), stdout);
		buffer_finish(&object);
	}
	reply_finish(&reply);
	return EXIT_DONE;
}

struct rows {
	struct buffer json; /* an array that is not closed yet */
	bool keys_only;
	bool exact; /* binary values are written as base64 */
};

static void add_row(struct rows *rows, const struct clusterd_key *key)
{
	struct buffer *out = &rows->json;
	buffer_append_string(out, out->size > 1 ? ",[" : "[");
	json_quote(out, slice_of(key->key));
	struct slice value = {key->value, key->value_size};
	if (!rows->keys_only)
		value_append_cell(out, value, rows->exact);
	buffer_format(out, ",%" PRIu64 ",", key->version);
	print_id(out, key->lease);
	buffer_format(out, ",%" PRIu64, key->created);
	if (!rows->keys_only)
		value_append_base64_cell(out, value, rows->exact);
	buffer_append_char(out, ']');
}

static void print_rows(enum output_form form, struct rows *rows)
{
	static const char *const columns[] = {"key", "value", "version", "lease", "created", "base64"};
	static const char *const without_value[] = {"key", "version", "lease", "created"};
	size_t count = rows->keys_only ? 4 : rows->exact ? 6 : 5;
	buffer_append_char(&rows->json, ']');
	output_rows(form, ROWS(rows->keys_only ? without_value : columns, count, buffer_slice(&rows->json)), stdout);
	buffer_clear(&rows->json);
	buffer_append_char(&rows->json, '[');
}

/* A page behind `after`, which becomes its last key; NULL: there are no more. */
static int list_page(struct context *context, const char *prefix, char **after, uint32_t limit, struct rows *rows,
                     size_t *ret_count, struct clusterd_error *error)
{
	struct clusterd_reply *reply;
	struct clusterd_key key = {0};
	int code = clusterd_key_list(client_library(context->client), prefix, *after, limit, rows->keys_only, &reply,
	                             timeout_of(context), error);
	if (code != 0)
		return code;
	*ret_count = clusterd_reply_key_count(reply);
	for (size_t i = 0; i < *ret_count; i++) {
		clusterd_reply_key(reply, i, &key);
		add_row(rows, &key);
	}
	mem_free(*after);
	*after = clusterd_reply_truncated(reply) && key.key != NULL ? mem_string(key.key) : NULL;
	clusterd_reply_destroy(reply);
	return 0;
}

int run_kv_list(struct context *context, const struct arguments *arguments)
{
	struct rows rows = {.keys_only = flag_given(arguments, "--keys-only"), .exact = context->form != OUTPUT_TABLE};
	struct clusterd_error error;
	uint64_t limit = UINT64_MAX;
	char *after = NULL;
	if (arguments->value_count > 0 && !check_text(arguments->values[0], "the prefix"))
		return EXIT_USAGE;
	if (!flag_number(arguments, "--limit", &limit))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0)
		return code;
	limit = limit == 0 ? UINT64_MAX : limit;
	buffer_append_char(&rows.json, '[');
	do {
		size_t count = 0;
		code = list_page(context, arguments->value_count > 0 ? arguments->values[0] : "", &after,
		                 limit < UINT32_MAX ? (uint32_t)limit : 0, &rows, &count, &error);
		limit -= limit == UINT64_MAX ? 0 : count < limit ? count : limit;
		bool last = after == NULL || limit == 0;
		if (code == 0 && (last || context->form == OUTPUT_JSONL))
			print_rows(context->form, &rows);
	} while (code == 0 && after != NULL && limit != 0);
	mem_free(after);
	buffer_finish(&rows.json);
	return code != 0 ? report_failure(context, &error) : EXIT_DONE;
}

/* --- watch --------------------------------------------------------------------------------------------------------- */

struct watching {
	enum output_form form;
	uint64_t left; /* events; UINT64_MAX: no end */
	bool over;
	struct clusterd_error error;
};

static void append_event(struct buffer *out, const struct clusterd_key *key, struct slice value)
{
	const char *event = key->deleted ? "delete" : key->state ? "is" : "put";
	buffer_format(out, "%" PRIu64 " %s ", key->version, event);
	output_word(out, slice_of(key->key), ' ' + 1);
	if (key->deleted)
		return;
	buffer_append_char(out, ' ');
	output_word(out, value, ' ');
}

static void append_event_json(struct buffer *out, const struct clusterd_key *key, struct slice value)
{
	const char *event = key->deleted ? "delete" : key->state ? "is" : "put";
	buffer_format(out, "{\"version\":%" PRIu64 ",\"event\":\"%s\",\"key\":", key->version, event);
	json_quote(out, slice_of(key->key));
	if (key->deleted)
		buffer_append_string(out, ",\"value\":null");
	else
		value_append_members(out, value);
	buffer_append_string(out, ",\"lease\":");
	print_id(out, key->lease);
	buffer_append_char(out, '}');
}

/* A line for each event. */
static void print_event(void *context, const struct clusterd_key *key, const struct clusterd_error *error)
{
	struct watching *watching = context;
	struct buffer out = BUFFER_EMPTY;
	if (error != NULL)
		watching->error = *error;
	if (error != NULL || watching->left == 0) {
		watching->over = true;
		return;
	}
	struct slice value = {key->value, key->value != NULL ? key->value_size : 0};
	if (watching->form == OUTPUT_TABLE)
		append_event(&out, key, value);
	else
		append_event_json(&out, key, value);
	puts(buffer_string(&out));
	buffer_finish(&out);
	watching->left -= watching->left != UINT64_MAX;
	watching->over = watching->left == 0;
}

int run_kv_watch(struct context *context, const struct arguments *arguments)
{
	struct watching watching = {.left = UINT64_MAX};
	struct clusterd_watch_options options = CLUSTERD_WATCH_OPTIONS;
	const char *prefix = flag_value(arguments, "--prefix");
	if (!flag_number(arguments, "--from", &options.from))
		return EXIT_USAGE;
	if (!flag_number(arguments, "--count", &watching.left))
		return EXIT_USAGE;
	if ((prefix != NULL && arguments->value_count > 0) ||
	    (flag_given(arguments, "--from") && flag_given(arguments, "--state"))) {
		fprintf(stderr, "clusterctl: KEY cannot be used with --prefix, and --from cannot be used with --state\n");
		return EXIT_USAGE;
	}
	options.prefix = arguments->value_count == 0;
	options.key = !options.prefix ? arguments->values[0] : prefix != NULL ? prefix : "";
	if (!check_text(options.key, "the key"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0)
		return code;
	struct markers markers;
	markers_init(&markers, context, arguments);
	watching.form = context->form;
	options.state = flag_given(arguments, "--state");
	options.changed = print_event;
	options.context = &watching;
	struct clusterd_watch *watch = clusterd_watch_create(client_library(context->client), &options);
	watching.over = watching.left == 0;
	while (!watching.over && client_follow(context->client))
		continue;
	clusterd_watch_destroy(watch);
	markers_finish(&markers);
	fflush(stdout);
	if (watching.error.code == 0)
		return EXIT_DONE;
	code = report_failure(context, &watching.error);
	if (watching.error.code == CLUSTERD_ERR_COMPACTED)
		fprintf(stderr, "To print the current values and then all changes, run: clusterctl kv watch --state\n");
	return code;
}

/* `clusterctl store`: a client of the store extension's RPC service, whose requests and replies are netstrings. */
#include "command.h"

#include "base/json_writer.h"

#include <errno.h>
#include <unistd.h>

/* The store has lower limits and checks them. This one only stops an endless input. */
#define INPUT_MAX 1000000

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
		fprintf(stderr, "clusterctl: cannot read the value from stdin: %s\n", strerror(errno));
	} else if (value.size == INPUT_MAX) {
		fprintf(stderr, "clusterctl: the value is too large; the limit is 512 KiB\n");
	} else {
		append_netstring(out, buffer_slice(&value));
		code = 0;
	}
	buffer_finish(&value);
	return code;
}

/* Sends the first `count` arguments, followed by stdin if `with_stdin` is set. */
static int call_store(struct context *context, const struct arguments *arguments, const char *method, int count,
                      bool with_stdin, struct reply *ret_reply)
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
		code = call_service(context, NULL, "store", method, buffer_slice(&request), ret_reply);
	if (code != 0 && context->error.code == ERR_NOT_FOUND)
		fprintf(stderr, "clusterctl: load the store on this node with `clusterctl extension load store`\n");
	buffer_finish(&request);
	return code;
}

int run_store_put(struct context *context, const struct arguments *arguments)
{
	int count = arguments->value_count;
	bool with_stdin = count == 2 || (count == 3 && strcmp(arguments->values[2], "-") == 0);
	if (!with_stdin && count % 2 == 0) {
		fprintf(stderr, "clusterctl: the last key has no value\n");
		return EXIT_USAGE;
	}
	struct reply reply;
	int code = call_store(context, arguments, "put", with_stdin ? 2 : count, with_stdin, &reply);
	if (code == 0)
		reply_finish(&reply);
	return code;
}

int run_store_delete(struct context *context, const struct arguments *arguments)
{
	struct reply reply;
	int code = call_store(context, arguments, "delete", arguments->value_count, false, &reply);
	if (code == 0)
		reply_finish(&reply);
	return code;
}

static void write_entry(struct json_writer *json, struct slice key, struct slice value)
{
	json_begin_object(json, NULL);
	json_write_slice(json, "key", key);
	json_write_slice(json, "value", value);
	json_end_object(json);
}

static int print_value(const struct context *context, const struct arguments *arguments, struct slice entries)
{
	struct slice key;
	struct slice value;
	if (!take_netstring(&entries, &key) || !take_netstring(&entries, &value)) {
		fprintf(stderr, "clusterctl: keyspace %s has no key %s\n", arguments->values[0], arguments->values[1]);
		return EXIT_FAILED;
	}
	if (context->form == OUTPUT_TABLE) {
		fwrite(value.data, 1, value.size, stdout);
		if (isatty(STDOUT_FILENO))
			putchar('\n');
		return 0;
	}
	struct buffer object = BUFFER_EMPTY;
	write_entry(&(struct json_writer){.out = &object}, key, value);
	output_object(context->form, buffer_slice(&object), stdout);
	buffer_finish(&object);
	return 0;
}

static void print_entries(const struct context *context, struct slice entries)
{
	struct buffer array = BUFFER_EMPTY;
	struct json_writer json = {.out = &array};
	json_begin_array(&json, NULL);
	for (struct slice key, value; take_netstring(&entries, &key) && take_netstring(&entries, &value);)
		write_entry(&json, key, value);
	json_end_array(&json);
	output_objects(context->form, buffer_slice(&array), stdout);
	buffer_finish(&array);
}

int run_store_get(struct context *context, const struct arguments *arguments)
{
	struct reply reply;
	int code = call_store(context, arguments, "get", arguments->value_count, false, &reply);
	if (code != 0)
		return code;
	if (arguments->value_count == 2)
		code = print_value(context, arguments, reply.payload);
	else
		print_entries(context, reply.payload);
	reply_finish(&reply);
	return code;
}

/* `clusterctl doctor`, which prints what the nodes have found out about themselves (src/daemon/doctor). */
#include "command.h"

#include "base/json.h"

#define PATIENCE_MS 40000 /* longer than the node waits for the other nodes */

static struct slice member_of(struct slice object, const char *name)
{
	struct slice value = SLICE("null");
	if (json_kind(object) == JSON_OBJECT)
		json_member(object, slice_of(name), &value);
	return value;
}

static bool has_text(struct slice object, const char *name)
{
	return json_kind(member_of(object, name)) == JSON_STRING;
}

/* Prints a string, padded to `width`. Anything else prints `otherwise`. */
static void print_text(struct slice value, const char *otherwise, int width)
{
	struct buffer text = BUFFER_EMPTY;
	if (json_kind(value) == JSON_STRING)
		json_unquote(&text, value);
	else
		buffer_append_string(&text, otherwise);
	printf("%-*s", width, buffer_string(&text));
	buffer_finish(&text);
}

static void for_each(struct slice array, void (*print)(struct slice element))
{
	struct json_iterator iterator;
	struct slice key;
	struct slice element;
	if (json_kind(array) != JSON_ARRAY)
		return;
	for (json_iterate(&iterator, array); json_next(&iterator, &key, &element);)
		print(element);
}

static void begin_row(struct slice object)
{
	fputs("    ", stdout);
	print_text(member_of(object, "name"), "", 23);
	putchar(' ');
}

static void print_program(struct slice program)
{
	begin_row(program);
	if (!has_text(program, "path")) {
		fputs("missing", stdout);
	} else {
		print_text(member_of(program, "version"), "unknown version", 18);
		putchar(' ');
		print_text(member_of(program, has_text(program, "problem") ? "problem" : "path"), "", 0);
	}
	putchar('\n');
}

static void print_kernel_feature(struct slice feature)
{
	enum json_kind available = json_kind(member_of(feature, "available"));
	begin_row(feature);
	puts(available == JSON_TRUE ? "yes" : available == JSON_FALSE ? "no" : "unknown");
}

static void print_feature(struct slice feature)
{
	begin_row(feature);
	fputs(json_kind(member_of(feature, "works")) == JSON_TRUE ? "works" : "no: ", stdout);
	print_text(member_of(feature, "reason"), "", 0);
	putchar('\n');
}

static void print_package(struct slice package)
{
	putchar(' ');
	print_text(package, "", 0);
}

static void print_install(struct slice install)
{
	struct slice packages = member_of(install, "packages");
	if (json_kind(packages) != JSON_ARRAY || json_count(packages) == 0)
		return;
	if (has_text(install, "command")) {
		fputs("  To install what is missing, run as root on that node:\n    ", stdout);
		print_text(member_of(install, "command"), "", 0);
	} else {
		fputs("  Install the packages that Debian calls:", stdout);
		for_each(packages, print_package);
	}
	putchar('\n');
}

static void print_node(struct slice node)
{
	print_text(member_of(node, "name"), "", 0);
	fputs(": ", stdout);
	if (has_text(node, "problem")) {
		fputs("no report: ", stdout);
		print_text(member_of(node, "problem"), "", 0);
		putchar('\n');
		return;
	}
	print_text(member_of(node, "system"), "", 0);
	fputs(", Linux ", stdout);
	print_text(member_of(node, "kernel"), "", 0);
	fputs(", ", stdout);
	print_text(member_of(node, "architecture"), "", 0);
	puts(json_kind(member_of(node, "root")) == JSON_TRUE ? ", root daemon" : ", unprivileged daemon");
	puts("  Programs");
	for_each(member_of(node, "programs"), print_program);
	puts("  Kernel");
	for_each(member_of(node, "kernel_features"), print_kernel_feature);
	puts("  Features");
	for_each(member_of(node, "features"), print_feature);
	print_install(member_of(node, "install"));
}

/* Returns the number of nodes without a report. */
static size_t print_nodes(enum output_form form, struct slice nodes)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice node;
	size_t silent = 0;
	const char *separator = "";
	if (form != OUTPUT_TABLE)
		output_array(form, nodes, stdout);
	for (json_iterate(&iterator, nodes); json_next(&iterator, &key, &node); separator = "\n") {
		silent += has_text(node, "problem");
		if (form != OUTPUT_TABLE)
			continue;
		fputs(separator, stdout);
		print_node(node);
	}
	return silent;
}

int run_doctor(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Diagnose body = CLUSTERD__WIRE__DIAGNOSE__INIT;
	struct reply reply;
	if (arguments->value_count > 0 && !check_text(arguments->values[0], "node"))
		return EXIT_USAGE;
	if (arguments->value_count > 0)
		body.member = (char *)(uintptr_t)arguments->values[0];
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_DIAGNOSE;
	request.diagnose = &body;
	int code = need_client(context);
	if (code != EXIT_DONE)
		return code;
	if (!context->timeout_given)
		client_set_timeout(context->client, PATIENCE_MS);
	if (client_ask(context->client, &request, SLICE(""), &reply, &context->error) != 0)
		return report(context);
	size_t silent = print_nodes(context->form, member_of(reply.payload, "nodes"));
	reply_finish(&reply);
	if (silent == 0)
		return EXIT_DONE;
	fflush(stdout);
	fprintf(stderr, "clusterctl: %zu %s no report\n", silent, silent == 1 ? "node gave" : "nodes gave");
	return EXIT_FAILED;
}

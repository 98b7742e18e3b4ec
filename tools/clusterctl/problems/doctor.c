/* `clusterctl doctor`, which prints what the nodes have found out about themselves (src/daemon/doctor). */
#include "ask.h"

#include "base/json.h"

#define PATIENCE_MS 40000 /* longer than the node waits for the other nodes */

static bool has_text(struct slice object, const char *name)
{
	return json_kind(json_get(object, name)) == JSON_STRING;
}

/* Prints a string, padded to `width`. Anything else prints `otherwise`. */
static void print_text(struct slice value, const char *otherwise, int width)
{
	struct buffer text = BUFFER_EMPTY;
	printf("%-*s", width, json_kind(value) == JSON_STRING ? json_text(value, &text) : otherwise);
	buffer_finish(&text);
}

static void begin_row(struct slice object)
{
	fputs("    ", stdout);
	print_text(json_get(object, "name"), "", 23);
	putchar(' ');
}

static void print_program(struct slice program)
{
	begin_row(program);
	if (!has_text(program, "path")) {
		fputs("missing", stdout);
	} else {
		print_text(json_get(program, "version"), "unknown version", 18);
		putchar(' ');
		print_text(json_get(program, has_text(program, "problem") ? "problem" : "path"), "", 0);
	}
	putchar('\n');
}

static void print_kernel_feature(struct slice feature)
{
	enum json_kind available = json_kind(json_get(feature, "available"));
	begin_row(feature);
	puts(available == JSON_TRUE ? "yes" : available == JSON_FALSE ? "no" : "unknown");
}

static void print_feature(struct slice feature)
{
	begin_row(feature);
	fputs(json_kind(json_get(feature, "works")) == JSON_TRUE ? "works" : "no: ", stdout);
	print_text(json_get(feature, "reason"), "", 0);
	putchar('\n');
}

static void print_package(struct slice package)
{
	putchar(' ');
	print_text(package, "", 0);
}

static void print_install(struct slice install)
{
	struct slice packages = json_get(install, "packages");
	if (json_kind(packages) != JSON_ARRAY || json_count(packages) == 0)
		return;
	if (has_text(install, "command")) {
		fputs("  To install what is missing, run as root on that node:\n    ", stdout);
		print_text(json_get(install, "command"), "", 0);
	} else {
		fputs("  Install the packages that Debian calls:", stdout);
		JSON_EACH (item, packages)
			print_package(item);
	}
	putchar('\n');
}

static void print_node(struct slice node)
{
	print_text(json_get(node, "name"), "", 0);
	fputs(": ", stdout);
	if (has_text(node, "problem")) {
		fputs("no report: ", stdout);
		print_text(json_get(node, "problem"), "", 0);
		putchar('\n');
		return;
	}
	print_text(json_get(node, "system"), "", 0);
	fputs(", Linux ", stdout);
	print_text(json_get(node, "kernel"), "", 0);
	fputs(", ", stdout);
	print_text(json_get(node, "architecture"), "", 0);
	puts(json_kind(json_get(node, "root")) == JSON_TRUE ? ", root daemon" : ", unprivileged daemon");
	puts("  Programs");
	JSON_EACH (item, json_get(node, "programs"))
		print_program(item);
	puts("  Kernel");
	JSON_EACH (item, json_get(node, "kernel_features"))
		print_kernel_feature(item);
	puts("  Features");
	JSON_EACH (item, json_get(node, "features"))
		print_feature(item);
	print_install(json_get(node, "install"));
}

/* Returns the number of nodes without a report. */
static size_t print_nodes(enum output_form form, struct slice nodes)
{
	size_t silent = 0;
	const char *separator = "";
	if (form != OUTPUT_TABLE)
		output_array(form, nodes, stdout);
	JSON_EACH (node, nodes) {
		silent += has_text(node, "problem");
		if (form != OUTPUT_TABLE)
			continue;
		fputs(separator, stdout);
		print_node(node);
		separator = "\n";
	}
	return silent;
}

int run_doctor(struct context *context, const struct arguments *arguments)
{
	const char *node = arguments->value_count > 0 ? arguments->values[0] : "";
	struct slice json;
	if (!check_text(node, "node"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != EXIT_DONE)
		return code;
	allow_time(context, PATIENCE_MS);
	if (try_json(context, REQUEST(diagnose, Diagnose, .member = unconst(node)), &json) != 0)
		return report(context);
	size_t silent = print_nodes(context->form, json_get(json, "nodes"));
	if (silent == 0)
		return EXIT_DONE;
	fflush(stdout);
	return FAIL_WITH(EXIT_FAILED, "%zu %s no report", silent, silent == 1 ? "node gave" : "nodes gave");
}

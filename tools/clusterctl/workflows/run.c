/* The command `run` registers files, starts a workflow and waits for it. It also says what the result does not show: which
 * definitions came from the cluster, which steps were reused, and which failures were caught. */
#include "ask.h"
#include "dry_run.h"
#include "files.h"
#include "registration.h"
#include "show_values.h"

#include "base/memory.h"
#include "queries/registrations.h"
#include "queries/workflows.h"

#include <inttypes.h>

static void warn_of_other_definitions(struct context *context, const char *workflow, struct slice registered)
{
	Clusterd__Wire__InspectProcess what = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	struct slice json = SLICE("");
	what.parameters = true;
	if (parse_version(workflow, &what.name, &what.version, &context->error) != 0)
		return;
	try_describe(context, &what, &context->arena, &json);
	mem_free(what.name);
	JSON_EACH (used, json_get(json, "uses")) {
		const char *name = json_keep(&context->arena, json_get(used, "name"));
		const char *file = json_keep(&context->arena, json_get(used, "file"));
		if (registered_version(registered, name) != json_get_number(used, "version"))
			print_error("using %s@%lld from the cluster%s%s", name, json_get_number(used, "version"),
			            file[0] != '\0' ? "; to register it again, add --with " : "", file);
	}
}

static void warn_of_replaced_definitions(struct context *context, struct slice registered)
{
	JSON_EACH (definition, json_get(registered, "processes")) {
		const char *name = json_keep(&context->arena, json_get(definition, "name"));
		long long version = json_get_number(definition, "version");
		struct slice row;
		if (json_get_bool(definition, "is_new") && version > 1 &&
		    try_row(context, SQL(TOKEN_OF_REPLACED_VERSION, name, DECIMAL(version)), &row) == 0 &&
		    row.size != 0)
			print_error(
				"warning: %s@%lld replaces @%lld (registered by another token, %s); all tokens share "
				"the names of definitions, so rename yours if it is a different program",
				name, version, version - 1, cell_text(context, row, 0));
	}
}

static void warn_of_running_instance(struct context *context, uint64_t id)
{
	struct slice row;
	if (try_row(context, SQL(EARLIER_RUNNING_INSTANCE, DECIMAL(id)), &row) == 0 && row.size != 0)
		print_error("warning: workflow %lld is still running, and --resume reuses only its finished steps, so "
		            "others "
		            "may run twice; to wait for it instead, run `clusterctl workflow cancel %" PRIu64 "` and "
		            "`clusterctl workflow wait %lld`",
		            cell_number(row, 0), id, cell_number(row, 0));
}

static void print_reused(struct context *context, uint64_t id, bool resumes)
{
	struct slice rows;
	long long reused = 0, total = 0;
	if (try_json(context, SQL(REUSED_CALL_COUNTS, DECIMAL(id)), &rows) != 0)
		return;
	JSON_EACH (row, rows) {
		reused += cell_number(row, 1);
		total += cell_number(row, 2);
		if (!resumes && cell_number(row, 1) > 0)
			print_error("%s was reused by `cache` in %lld of %lld steps", cell_text(context, row, 0),
			            cell_number(row, 1), cell_number(row, 2));
	}
	if (resumes)
		print_error("%lld of %lld steps were reused", reused, total);
}

int run_run(struct context *context, const struct arguments *arguments)
{
	struct buffer json = BUFFER_EMPTY;
	uint64_t id = 0;
	int code = check_result_options(arguments, true);
	if (code != 0 || (code = need_client(context)) != 0)
		return code;
	if (flag_given(arguments, "--dry-run"))
		return run_dry(context, arguments);
	if (register_for_run(context, arguments, &json) != 0) {
		buffer_finish(&json);
		return report(context);
	}
	print_warnings(buffer_slice(&json));
	warn_of_replaced_definitions(context, buffer_slice(&json));
	char *workflow = choose_workflow(buffer_slice(&json), arguments);
	if (workflow != NULL)
		warn_of_other_definitions(context, workflow, buffer_slice(&json));
	buffer_finish(&json);
	if (workflow == NULL)
		return EXIT_USAGE;
	code = start_workflow(context, workflow, arguments, &id);
	mem_free(workflow);
	if (code != 0)
		return report(context);
	if (flag_given(arguments, "--resume"))
		warn_of_running_instance(context, id);
	code = await_end_with_files(context, id, arguments);
	if (code == EXIT_DONE || code == EXIT_FAILED)
		print_caught_failures(context, id);
	if (code == EXIT_DONE || (code == EXIT_FAILED && !flag_given(arguments, "--resume")))
		print_reused(context, id, flag_given(arguments, "--resume"));
	return code;
}

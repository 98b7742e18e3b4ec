/* See namespaces.h. */
#include "namespaces.h"

#include "ask.h"

#include "queries/cluster.h"

#include <unistd.h>

int run_namespace_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	return print_query(context, NAMESPACE_TABLE, NULL, 0);
}

static int try_describe(struct context *context, const char *name, struct slice *ret_json)
{
	return try_json(context, REQUEST(delete_namespace, DeleteNamespace, .name = unconst(name), .dry_run = true),
	                ret_json);
}

static void print_content(const char *name, struct slice description, FILE *out)
{
	struct json_iterator members;
	struct slice kind, count;
	fprintf(out, "Deleting the namespace %s removes its logs and files, and:\n", name);
	json_iterate(&members, json_get(description, "content"));
	while (json_next(&members, &kind, &count)) {
		if (json_number(count) != 0)
			fprintf(out, "  %.*s: %.*s%s\n", SLICE_ARGS(kind), SLICE_ARGS(count),
			        json_number(count) == json_number(json_get(description, "count_limit")) ? " or more"
			                                                                                : "");
	}
}

static bool is_confirmed(void)
{
	char answer[8];
	fputs("Continue? [y/N] ", stderr);
	return fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y');
}

/* The name may be in use again before this sees that the namespace is gone. */
static int await_deletion(struct context *context, const char *name)
{
	struct waiting waiting = {.context = context, .interval = 25, .interval_max = 500};
	struct slice state;
	int code = 0;
	while (code == 0 && (code = try_describe(context, name, &state)) == 0 && json_get_bool(state, "deleting")) {
		if (json_kind(json_get(state, "old_node")) == JSON_STRING) {
			print_error(
				"warning: the namespace is empty, but its name is free only once the node %s has been "
				"upgraded or removed",
				json_keep(&context->arena, json_get(state, "old_node")));
			break;
		}
		code = wait_more(&waiting, "the deletion continues in the background");
	}
	/* A token of the namespace itself is revoked by the command that frees the name. */
	return code == ERR_NOT_FOUND || code == ERR_DENIED ? EXIT_DONE : code < 0 ? report(context) : code;
}

/* Without a confirmation, the cluster refuses a namespace that is in use. One of release 0.11 always does. */
int run_namespace_delete(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->values[0];
	bool is_dry_run = flag_given(arguments, "--dry-run"), agrees = flag_given(arguments, "--yes");
	struct slice description;
	if (!check_text(name, "the name"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0)
		return code;
	code = try_describe(context, name, &description);
	bool is_current = code == 0;
	if (!is_current && (code != ERR_UNSUPPORTED || is_dry_run))
		return report(context);
	bool asks = is_current && !agrees && isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
	if (is_dry_run && context->form != OUTPUT_TABLE)
		printf("%.*s\n", SLICE_ARGS(description));
	else if (is_current && (is_dry_run || asks || agrees))
		print_content(name, description, is_dry_run ? stdout : stderr);
	if (is_dry_run)
		return EXIT_DONE;
	if (asks && !(agrees = is_confirmed())) {
		print_error("nothing was deleted");
		return EXIT_FAILED;
	}
	code = try_ask(
		context,
		REQUEST(delete_namespace, DeleteNamespace, .name = unconst(name), .with_content = agrees && is_current),
		NULL);
	if (code == 0)
		return is_current ? await_deletion(context, name) : EXIT_DONE;
	int exit_code = report(context);
	if (code == ERR_CONFLICT && is_current && !agrees)
		print_error("to delete it with all that it has, add --yes; --dry-run shows what that is");
	return exit_code;
}

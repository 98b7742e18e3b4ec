/* See plan.h. coordinator/state/projects/changes.c writes the JSON. */
#include "plan.h"
#include "safe_streams.h"

#include "workflows/registration.h"

#include "base/json_reader.h"
#include "records/version.h"

#define CONTEXT_LINES 2
#define ATTACHMENTS_SHOWN 50
#define TEXT(object, name) json_keep(arena, json_get(object, name))
#define HAS(object, name) (json_kind(json_get(object, name)) != JSON_NULL)

static char sign_of(struct slice item)
{
	static const char *const words[] = {"+added",  "+restored", "+started", "+empty",   "+filled",
	                                    "-pruned", "-released", "-removed", "-stopped", "-left"};
	for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
		if (json_is(json_get(item, "change"), words[i] + 1))
			return words[i][0];
	}
	return '~';
}

static const char *next_line(const char *line)
{
	const char *end = line + strcspn(line, "\n");
	return end + (*end != '\0');
}

/* Leaves out the unchanged lines that are far from any change. */
static void print_diff(const char *diff)
{
	int left = 0; /* how many more lines are near a change */
	const char *ahead = diff;
	bool skips = false;
	for (int lead = 0; *diff != '\0'; lead++, ahead = next_line(ahead)) {
		left = *ahead == '+' || *ahead == '-' ? 2 * CONTEXT_LINES + 1 : left - 1;
		if (lead < CONTEXT_LINES)
			continue;
		if (left > 0)
			printf("    %c %.*s\n", diff[0], (int)strcspn(diff + 1, "\n"), diff + 1);
		else if (!skips)
			puts("      …");
		skips = left <= 0;
		diff = next_line(diff);
	}
}

static void print_definition(struct arena *arena, struct slice item)
{
	size_t files = 0;
	printf("%c %s %s@%lld: %s", sign_of(item), TEXT(item, "kind"), TEXT(item, "name"),
	       json_get_number(item, "version"), TEXT(item, "change"));
	if (HAS(item, "previous_version"))
		printf(", replacing version %lld", json_get_number(item, "previous_version"));
	putchar('\n');
	print_diff(TEXT(item, "diff"));
	JSON_EACH (file, json_get(item, "attachments")) {
		if (files++ < ATTACHMENTS_SHOWN)
			printf("    %s: %s\n", TEXT(file, "path"), TEXT(file, "change"));
	}
	if (files > ATTACHMENTS_SHOWN)
		printf("    and %zu more files, which `-o json` lists\n", files - ATTACHMENTS_SHOWN);
	JSON_EACH (name, json_get(item, "uses_changed"))
		printf("    it uses another version of %s\n", json_keep(arena, name));
	if (json_is(json_get(item, "diff"), "") && files == 0 && json_count(json_get(item, "uses_changed")) == 0)
		puts("    its text is the same; a type that it uses has changed, another version came between, or it "
		     "gets "
		     "other rights");
}

static void print_job(struct arena *arena, struct slice item)
{
	const char *type = TEXT(item, "type");
	long long count = json_get_number(item, "count");
	printf("%c %s %s: %s", sign_of(item), strcmp(type, "periodic") == 0 ? "schedule" : type, TEXT(item, "name"),
	       json_is(json_get(item, "change"), "secret") ? "restarted for a secret" : TEXT(item, "change"));
	if (HAS(item, "previous_count") && json_get_number(item, "previous_count") != count)
		printf("; tasks: %lld → %lld", json_get_number(item, "previous_count"), count);
	else if (HAS(item, "count"))
		printf("; tasks: %lld", count);
	if (json_get_bool(item, "keeps_scale"))
		printf(" (from `job scale`, in place of `count`)");
	if (HAS(item, "replaced_tasks"))
		printf("; replaced: %lld", json_get_number(item, "replaced_tasks"));
	if (strcmp(type, "worker") == 0 && sign_of(item) != '-')
		printf("; build %lld declares its workflows when it starts", json_get_number(item, "version"));
	puts(json_get_bool(item, "paused") ? "; it stays paused" : "");
}

static void print_held(struct arena *arena, const char *kind, struct slice items)
{
	JSON_EACH (item, items) {
		const char *word = TEXT(item, "change");
		printf("%c %s %s of %s: %s", sign_of(item), kind, TEXT(item, "name"), TEXT(item, "job"),
		       strcmp(word, "left") == 0     ? "left behind with its data"
		       : strcmp(word, "empty") == 0  ? "starts empty"
		       : strcmp(word, "filled") == 0 ? "starts with the given files"
		                                     : word);
		if (json_get_number(item, "count") > 1)
			printf(", for %lld tasks", json_get_number(item, "count"));
		if (HAS(item, "conflicts_with"))
			printf("; job %s has it too", TEXT(item, "conflicts_with"));
		putchar('\n');
	}
}

void print_plan_lines(struct slice plan)
{
	struct arena arena = {0};
	safe_streams_begin_report();
	JSON_EACH (item, json_get(plan, "definitions"))
		print_definition(&arena, item);
	JSON_EACH (item, json_get(plan, "jobs"))
		print_job(&arena, item);
	print_held(&arena, "volume", json_get(plan, "volumes"));
	print_held(&arena, "route", json_get(plan, "routes"));
	print_held(&arena, "port", json_get(plan, "ports"));
	JSON_EACH (name, json_get(plan, "secrets"))
		printf("~ secret %s: gets a new value\n", json_keep(&arena, name));
	arena_finish(&arena);
}

int print_plan(struct context *context, struct slice json)
{
	struct slice refusals = json_get(json_get(json, "plan"), "refusals");
	int code = json_count(refusals) > 0 ? EXIT_USAGE : json_get_bool(json, "changes") ? EXIT_FAILED : EXIT_DONE;
	print_warnings(json);
	if (context->form != OUTPUT_TABLE)
		output_json(json, stdout);
	else if (code == EXIT_DONE)
		puts("no changes");
	else
		print_plan_lines(json_get(json, "plan"));
	fflush(stdout);
	JSON_EACH (refusal, refusals)
		print_error("this would be refused: %s", json_keep(&context->arena, refusal));
	return code;
}

int plan_exit(int code)
{
	return code == EXIT_FAILED ? EXIT_USAGE : code;
}

/* Builds a periodic job from the JSON that describes a schedule. */
#include "workflow/code/schedule.h"

#include "base/json_writer.h"
#include "base/utf8.h"
#include "cron/timetable.h"
#include "records/version.h"
#include "workflow/check/check_settings.h"
#include "workflow/code/members.h"
#include "workflow/jobs/job.h"

#include <xxhash.h>

enum { CRON, TIMEZONE, OVERLAP, CATCH_UP, ARGS, NAME, WORKFLOW, MEMBER_COUNT };

static const char *const overlaps[] = {
	[JOB_OVERLAP_SKIP] = "skip", [JOB_OVERLAP_ALLOW] = "allow", [JOB_OVERLAP_REPLACE] = "replace"};

/* A name never looks like the id of a job, or like an option. */
static bool is_valid_name(struct slice name)
{
	bool valid = name.size >= 1 && name.size <= SCHEDULE_NAME_SIZE_MAX + strlen(SCHEDULE_SUFFIX);
	for (size_t i = 0; i < name.size && valid; i++) {
		char c = name.data[i];
		valid = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_' ||
		        (i > 0 && c != '\0' && strchr("0123456789-.:@", c) != NULL);
	}
	return valid;
}

static int read_overlap(struct arena *arena, struct slice json, struct job_settings *job, struct error *error)
{
	struct slice word = slice_of(overlaps[JOB_OVERLAP_SKIP]);
	int code = member_text(arena, "overlap", json, &word, error);
	for (enum job_overlap each = JOB_OVERLAP_SKIP; each <= JOB_OVERLAP_REPLACE && code == 0; each++) {
		job->overlap = each;
		if (slice_is(word, overlaps[each]))
			return 0;
	}
	return code != 0 ? code : error_set(error, ERR_INVALID, "overlap must be skip, allow or replace");
}

static int read_times(struct arena *arena, const struct slice *values, struct job_settings *job, struct error *error)
{
	struct timetable timetable;
	struct timetable_fault fault;
	bool catch_up = true;
	int code = member_text(arena, "cron", values[CRON], &job->schedule, error);
	if (code != 0 || (code = member_text(arena, "timezone", values[TIMEZONE], &job->timezone, error)) != 0 ||
	    (code = member_flag("catch_up", values[CATCH_UP], &catch_up, error)) != 0)
		return code;
	job->catch_up = catch_up;
	if (job->schedule.size == 0 || job->schedule.size > JOB_SCHEDULE_SIZE_MAX)
		return error_set(error, ERR_INVALID,
		                 "cron must be an expression such as \"0 3 * * *\", of at most %u bytes",
		                 JOB_SCHEDULE_SIZE_MAX);
	if (!timetable_parse(job->schedule, &timetable, &fault))
		return error_set(error, ERR_INVALID, "cron: %s", fault.text);
	if (!job_is_zone_name(job->timezone))
		return error_set(error, ERR_INVALID, "timezone must be a name such as \"UTC\" or \"Europe/Vienna\"");
	return read_overlap(arena, values[OVERLAP], job, error);
}

static int read_args(struct slice json, struct job_settings *job, struct error *error)
{
	struct slice unused;
	if (!member_given(json))
		return 0;
	if (json_kind(json) != JSON_OBJECT)
		return error_set(error, ERR_INVALID, "args must be an object");
	if (json.size > CHECK_DEFAULT_SIZE_MAX)
		return error_set(error, ERR_LIMIT, "args has %zu bytes; the limit is %u", json.size,
		                 CHECK_DEFAULT_SIZE_MAX);
	if (json_member(json, SLICE("scheduled"), &unused))
		return error_set(error, ERR_INVALID, "args cannot set `scheduled`, which receives the due time");
	job->args = json;
	return 0;
}

static void init_job(struct arena *arena, struct definition *definition)
{
	*definition = (struct definition){.kind = DEFINITION_JOB, .signature = SLICE("()"), .declared = true};
	definition->job = arena_alloc(arena, sizeof *definition->job);
	definition->job->type = JOB_PERIODIC;
	job_set_defaults(definition->job);
}

static void describe(struct arena *arena, struct definition *definition)
{
	const struct job_settings *job = definition->job;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", definition->name);
	json_write_slice(&json, "workflow", job->workflow);
	json_write_raw(&json, "args", job->args);
	json_write_slice(&json, "cron", job->schedule);
	json_write_slice(&json, "timezone", job->timezone);
	json_write_string(&json, "overlap", overlaps[job->overlap]);
	json_write_bool(&json, "catch_up", job->catch_up);
	json_end_object(&json);
	definition->source = (struct slice){arena_string(arena, buffer_slice(&text)), text.size};
	definition->fingerprint = XXH3_64bits(text.data, text.size);
	buffer_finish(&text);
}

int schedule_read(struct arena *arena, struct slice json, struct definition *ret_job, struct error *error)
{
	static const char *const names[] = {"cron", "timezone", "overlap",  "catch_up",
	                                    "args", "name",     "workflow", NULL};
	struct slice values[MEMBER_COUNT];
	init_job(arena, ret_job);
	int code = json_check(json, error);
	if (code != 0 || (code = members_read(json_trim(json), names, values, error)) != 0 ||
	    (code = member_text(arena, "name", values[NAME], &ret_job->name, error)) != 0 ||
	    (code = member_text(arena, "workflow", values[WORKFLOW], &ret_job->job->workflow, error)) != 0)
		return code;
	if (!is_valid_name(ret_job->name))
		return error_set(
			error, ERR_INVALID,
			"the name of a schedule must be a letter or _, then letters, digits and _ - . : @, and at "
			"most %d in all",
			SCHEDULE_NAME_SIZE_MAX);
	if (ret_job->job->workflow.size == 0)
		return error_set(error, ERR_INVALID, "workflow is required");
	if ((code = read_times(arena, values, ret_job->job, error)) != 0 ||
	    (code = read_args(values[ARGS], ret_job->job, error)) != 0)
		return code;
	describe(arena, ret_job);
	return 0;
}

int schedule_read_own(struct arena *arena, struct slice json, struct definition *workflow, struct error *error)
{
	static const char *const names[] = {"cron", "timezone", "overlap", "catch_up", "args", NULL};
	struct slice values[NAME];
	struct definition *job = arena_alloc(arena, sizeof *job);
	struct buffer name = BUFFER_EMPTY;
	init_job(arena, job);
	int code = members_read(json, names, values, error);
	if (code != 0 || (code = read_times(arena, values, job->job, error)) != 0 ||
	    (code = read_args(values[ARGS], job->job, error)) != 0)
		return code;
	buffer_format(&name, "%.*s" SCHEDULE_SUFFIX, SLICE_ARGS(workflow->name));
	job->name = (struct slice){arena_string(arena, buffer_slice(&name)), name.size};
	job->job->workflow = workflow->name;
	job->job->args.data = arena_string(arena, job->job->args);
	buffer_finish(&name);
	describe(arena, job);
	workflow->schedule = job;
	return schedule_check_workflow(FEATURE_ENCODED_VALUES, job, workflow, error);
}

int schedule_check_workflow(uint64_t version, const struct definition *job, const struct definition *workflow,
                            struct error *error)
{
	struct buffer accepted = BUFFER_EMPTY;
	struct slice name = utf8_cut(job->job->workflow, SCHEDULE_NAME_SIZE_MAX);
	if (workflow == NULL || workflow->kind != DEFINITION_WORKFLOW)
		return error_set(error, ERR_NOT_FOUND, "there is no workflow %.*s", SLICE_ARGS(name));
	int code = job_workflow_args(version, job->job, workflow, 0, &accepted, error);
	buffer_finish(&accepted);
	return code != 0 ? error_prefix(error, "the arguments do not fit %.*s", SLICE_ARGS(name)) : 0;
}

/* Prints the steps of a dry run, each with its reason. See dry_run.h. */
#include "dry_run.h"

#include "ask.h"
#include "show_values.h"

#include "catalog/tables/step_results.h"
#include "workflow/steps/path_checks.h"

#include <inttypes.h>

static const char *const actions[] = {
	[FORECAST_REUSE] = "reuse", [FORECAST_RUN] = "run", [FORECAST_DEPENDS] = "depends"};

/* `known` keeps the answer for each pair of versions, because a process can have thousands of calls and of files. */
static const char *changed_files(const struct dry_run *run, const struct definition *process, uint32_t version,
                                 struct name_map *known)
{
	const struct definition *pair[] = {process,
	                                   registry_find(forecast_registry(&run->forecast), process->name, version)};
	struct slice key = {(const char *)pair, sizeof pair};
	struct buffer files = BUFFER_EMPTY;
	if (version == 0 || pair[1] == NULL)
		return "";
	if (name_map_get(known, key) == NULL) {
		step_changed_files(process, pair[1], &files);
		name_map_add(known, key, arena_string(&known->arena, slice_of(buffer_string(&files))));
	}
	buffer_finish(&files);
	return name_map_get(known, key);
}

/* Compares the step with the newest call that had the same arguments. */
static void explain_miss(const struct dry_run *run, const struct forecast_step *step, struct name_map *changes,
                         struct buffer *out)
{
	const char *found = name_map_get(&run->earlier, (struct slice){step->key.parts, KEY_PART_DIGITS});
	struct slice earlier = slice_of(found != NULL ? found : "");
	long long instance = json_get_number(earlier, "instance");
	struct buffer parts = BUFFER_EMPTY;
	msec outdated;
	catalog_rerun_read(run->catalog, run->context->dry_workflow->name, step->process->name, &outdated);
	struct step_result own = {.key = slice_of(step->key.hash), .computed_ms = INT64_MAX};
	struct step_result written = {.key = slice_of(step->key.written_hash), .computed_ms = INT64_MAX};
	if ((catalog_step_result_older(run->catalog, &own) == 1 && own.computed_ms <= outdated) ||
	    (catalog_step_result_older(run->catalog, &written) == 1 && written.computed_ms <= outdated)) {
		buffer_append_string(out, "an earlier --rerun has outdated its result");
	} else if (found == NULL) {
		buffer_append_string(out, "no result for these arguments");
	} else if (strcmp(json_get_text(earlier, "parts", &parts), step->key.parts) != 0) {
		buffer_format(out, "changed since workflow %lld: ", instance);
		step_key_differences(slice_of(step->key.parts), buffer_slice(&parts), out);
		const char *files = changed_files(run, step->process, (uint32_t)json_get_number(earlier, "version"),
		                                  changes);
		if (files[0] != '\0')
			buffer_format(out, "; see %s", files);
	} else if (command_locations_find(step->process, text_slice(step->args), WORDS_NORMAL).has_paths) {
		buffer_append_string(out, "its command or env names a path on the node, and it has no cache");
	} else if (json_get_number(earlier, "replaced") != 0) {
		buffer_append_string(out, "an earlier --no-cache has outdated its result");
	} else if (json_get_number(earlier, "kept") == 0) {
		buffer_format(out, "workflow %lld has released its files", instance);
	} else {
		buffer_append_string(out, step->process->settings.cache != 0 ? "the last result is older than its cache"
		                                                             : "equal calls take all earlier results");
	}
	buffer_finish(&parts);
}

static void write_optional(struct json_writer *json, const char *key, uint64_t number)
{
	if (number != 0)
		json_write_uint(json, key, number);
	else
		json_write_raw(json, key, SLICE("null"));
}

static void write_object(struct json_writer *json, const struct forecast_step *step, const char *reason)
{
	json_begin_object(json, NULL);
	json_write_string(json, "action", actions[step->action]);
	json_write_slice(json, "process", name_short(step->process->name));
	write_optional(json, "calls", step->calls);
	json_write_string(json, "reason", reason);
	json_write_raw(json, "args", step->args != NULL ? text_slice(step->args) : SLICE("null"));
	write_optional(json, "source_instance", step->source_instance);
	write_optional(json, "source_ref", step->source_ref);
	json_end_object(json);
}

static void write_row(struct json_writer *json, const struct forecast_step *step, const char *reason)
{
	json_begin_array(json, NULL);
	json_write_string(json, NULL, actions[step->action]);
	json_write_slice(json, NULL, name_short(step->process->name));
	json_write_string(json, NULL, step->calls != 0 ? DECIMAL(step->calls) : "?");
	json_write_string(json, NULL, reason);
	write_short_value(json, step->args != NULL ? step->args->data : NULL);
	json_end_array(json);
}

/* The steps that run come after the reused ones, so that a long list ends with what matters. */
void dry_run_print(const struct dry_run *run)
{
	static const char *const columns[] = {"action", "process", "calls", "reason", "args", NULL};
	enum output_form form = run->context->form;
	struct buffer rows = BUFFER_EMPTY, reason = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	size_t totals[FORECAST_DEPENDS + 1] = {0};
	bool is_open = false;
	struct name_map changes = {0};
	json_begin_array(&json, NULL);
	for (enum forecast_action action = FORECAST_REUSE; action <= FORECAST_DEPENDS; action++) {
		for (size_t i = 0; i < run->forecast.count; i++) {
			const struct forecast_step *step = &run->forecast.steps[i];
			if (step->action != action)
				continue;
			buffer_clear(&reason);
			if (action == FORECAST_REUSE)
				buffer_format(&reason, "from workflow %" PRIu64 ", call %u", step->source_instance,
				              step->source_ref);
			else if (step->reason == NULL)
				explain_miss(run, step, &changes, &reason);
			(form == OUTPUT_TABLE ? write_row : write_object)(
				&json, step, step->reason != NULL ? step->reason : buffer_string(&reason));
			totals[action] += step->calls;
			is_open |= step->calls == 0;
		}
	}
	json_end_array(&json);
	if (form == OUTPUT_TABLE) {
		print_rows(columns, buffer_slice(&rows));
		printf("%zu to reuse, %zu to run, %zu%s depending on those\n", totals[FORECAST_REUSE],
		       totals[FORECAST_RUN], totals[FORECAST_DEPENDS], is_open ? " or more" : "");
	} else {
		output_array(form, buffer_slice(&rows), stdout);
	}
	fflush(stdout);
	name_map_finish(&changes);
	buffer_finish(&reason);
	buffer_finish(&rows);
}

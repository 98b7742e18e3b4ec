/* Compiles the file of a dry run as the leader would, and starts its workflow in the forecast. See dry_run.h. */
#include "dry_run.h"

#include "ask.h"
#include "commands_workflows.h"
#include "registration.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "lang/hidden_lines.h"
#include "workflow/arguments/arguments.h"
#include "workflow/jobs/job.h"

static int compile(struct dry_run *run, const struct local_unit *unit, bool only_checks,
                   struct registration *ret_registration)
{
	struct buffer diagnostics = BUFFER_EMPTY;
	int code = registry_register(forecast_registry(&run->forecast), unit->sources, unit->source_count,
	                             unit->attachments, unit->attachment_count, only_checks, ret_registration,
	                             &diagnostics, &run->context->error);
	if (code != 0 || !only_checks)
		fputs(buffer_string(&diagnostics), stderr);
	buffer_finish(&diagnostics);
	return code;
}

/* Adds the attachments with which the leader would pin the images (workflow/jobs/image.h). */
static int pin_images(struct dry_run *run, struct local_unit *unit)
{
	struct registration checked;
	struct name_map pinned = {0};
	int code = compile(run, unit, true, &checked);
	if (code != 0)
		return code;
	unit->attachments = mem_resize(unit->attachments,
	                               (unit->attachment_count + checked.count + 1) * sizeof *unit->attachments);
	for (uint32_t i = 0; i < checked.count && code == 0; i++) {
		const struct image_settings *image = definition_image(checked.entries[i].definition);
		const char *digest;
		if (image->name.size == 0 || image_hash(image).size != 0 || !name_map_add(&pinned, image->name, image))
			continue;
		code = dry_run_find_digest(run->context, image, &digest);
		char *path = mem_format(IMAGE_PIN_PREFIX "%.*s %s", SLICE_ARGS(image->name), digest);
		unit->attachments[unit->attachment_count++] = (struct attachment){
			slice_of(arena_string(&unit->arena, slice_of(path))), SLICE("00000000000000000000000000000000"),
			SLICE("")};
		mem_free(path);
	}
	name_map_finish(&pinned);
	registration_finish(&checked);
	return code;
}

/* Appends the definitions as the response to a registration has them. */
static int register_locally(struct dry_run *run, const struct arguments *arguments, struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct registration registration;
	struct local_unit unit;
	int code = local_unit_read(run->context, arguments, &unit);
	for (size_t i = 0; i < unit.source_count && code == 0; i++) {
		unit.sources[i].prefix = run->prefix;
		unit.sources[i].person = run->person;
		code = hidden_lines_check(unit.sources[i].path, unit.sources[i].text, &run->context->error);
	}
	if (code == 0)
		code = pin_images(run, &unit);
	if (code == 0)
		code = compile(run, &unit, false, &registration);
	mem_free(unit.attachments);
	arena_finish(&unit.arena);
	if (code != 0)
		return code;
	json_begin_object(&json, NULL);
	json_begin_array(&json, "processes");
	for (uint32_t i = 0; i < registration.count; i++) {
		json_begin_object(&json, NULL);
		json_write_slice(&json, "name", name_short(registration.entries[i].definition->name));
		json_write_string(&json, "kind", definition_kind_name(registration.entries[i].definition->kind));
		json_end_object(&json);
	}
	json_end_array(&json);
	json_end_object(&json);
	registration_finish(&registration);
	return 0;
}

static int find_workflow(struct dry_run *run, const char *word)
{
	struct context *context = run->context;
	char *name;
	uint32_t version;
	int code = parse_version(word, &name, &version, &context->error);
	if (code != 0)
		return code;
	context->dry_workflow = registry_find(forecast_registry(&run->forecast),
	                                      name_with_prefix(&context->arena, run->prefix, slice_of(name)), version);
	mem_free(name);
	if (context->dry_workflow == NULL || context->dry_workflow->program == NULL)
		return error_set(&context->error, ERR_NOT_FOUND, "no .flow file defines a workflow %s", word);
	return 0;
}

static int start(struct dry_run *run, const Clusterd__Wire__Start *body, struct slice payload)
{
	const struct definition *workflow = run->context->dry_workflow;
	struct error *error = &run->context->error;
	struct buffer written = BUFFER_EMPTY, args = BUFFER_EMPTY, options = BUFFER_EMPTY, warning = BUFFER_EMPTY;
	int code = payload.size == 0 ? arguments_from_words(workflow, (const char *const *)body->words, body->n_words,
	                                                    &written, &warning, error)
	                             : 0;
	if (code == 0)
		code = definition_accept_args(workflow, payload.size == 0 ? buffer_slice(&written) : payload, &args,
		                              error);
	if (code == 0)
		code = reuse_options_write(
			forecast_registry(&run->forecast), workflow,
			(struct reuse_request){body->resume, body->no_cache, body->rerun, body->keep_failed, false},
			&options, &warning, error);
	if (warning.size != 0) {
		struct buffer shown = BUFFER_EMPTY;
		namespace_omit(run->prefix, buffer_slice(&warning), &shown);
		print_error("warning: %s", buffer_string(&shown));
		buffer_finish(&shown);
	}
	if (body->key[0] != '\0')
		print_error("warning: the dry run assumes that no workflow has this --key yet");
	if (code == 0)
		code = forecast_run(&run->forecast, workflow, buffer_slice(&args), buffer_slice(&options));
	buffer_finish(&warning);
	buffer_finish(&options);
	buffer_finish(&args);
	buffer_finish(&written);
	return code;
}

/* Returns an exit code. */
static int forecast_workflow(struct dry_run *run, const struct arguments *arguments, struct slice registered)
{
	Clusterd__Wire__Start body = CLUSTERD__WIRE__START__INIT;
	struct slice payload;
	char *name = choose_workflow(registered, arguments);
	if (name == NULL)
		return EXIT_USAGE;
	bool failed = find_workflow(run, name) != 0 ||
	              prepare_start(run->context, name, arguments, &body, &payload) != 0 ||
	              start(run, &body, payload) != 0 || dry_run_find_earlier_calls(run) != 0;
	mem_free(name);
	if (failed)
		return report(run->context);
	dry_run_print(run);
	struct slice failure = forecast_failure(&run->forecast);
	if (run->forecast.is_cut)
		return FAIL_WITH(EXIT_FAILED, "the dry run has stopped after %u calls", FORECAST_CALLS_MAX);
	return failure.size != 0 ? FAIL_WITH(EXIT_FAILED, "the workflow would fail: %.*s", SLICE_ARGS(failure))
	                         : EXIT_DONE;
}

static int run_in(struct context *context, struct catalog *catalog, const char *path, const void *data)
{
	const struct arguments *arguments = data;
	struct dry_run run = {.context = context, .catalog = catalog};
	struct buffer registered = BUFFER_EMPTY;
	(void)path;
	int code = dry_run_open(&run) != 0 || register_locally(&run, arguments, &registered) != 0
	                   ? report(context)
	                   : forecast_workflow(&run, arguments, buffer_slice(&registered));
	context->dry_workflow = NULL;
	buffer_finish(&registered);
	name_map_finish(&run.earlier);
	name_map_finish(&run.fetched);
	forecast_finish(&run.forecast);
	return code;
}

int run_dry(struct context *context, const struct arguments *arguments)
{
	return with_scratch_catalog(context, run_in, arguments);
}

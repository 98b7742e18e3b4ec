/* Which calls are looked up, and what a success and a hit write. See reuse.h. */
#include "coordinator/state/instances/reuse.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "catalog/tables/stored_files.h"
#include "coordinator/limit_value.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/functions/code.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/step_warnings.h"
#include "coordinator/state/jobs/internal.h"
#include "records/path_check.h"
#include "workflow/steps/path_checks.h"
#include "workflow/types/key_text.h"

#include <assert.h>
#include <inttypes.h>

/* --- keys --- */

uint64_t reuse_secrets_hash(const struct machine *machine, const struct definition *process, msec since)
{
	struct secret_uses uses = step_secrets(process);
	struct buffer text = BUFFER_EMPTY;
	bool has_changed = false;
	for (uint32_t i = 0; i < uses.count; i++) {
		struct secret_use use = uses.items[i];
		if (slice_is(use.variable, IMAGE_SECRET_VARIABLE))
			continue; /* The program does not get it. */
		struct secret_version version = machine_secret_version(machine, use.name);
		has_changed |= version.number == 0 || version.updated_ms >= since;
		buffer_format(&text, "%.*s=%.*s %" PRIu64 " %" PRId64 "\n", SLICE_ARGS(use.variable),
		              SLICE_ARGS(use.name), version.number, version.created_ms);
	}
	uint64_t hash = limit_hash(0, buffer_slice(&text)) | 1;
	buffer_finish(&text);
	return has_changed ? 0 : hash;
}

static struct step_key_input input_of(const struct call *call, uint64_t secrets)
{
	return (struct step_key_input){call->owner->workflow->name, call->process, text_slice(call->args),
	                               running_word_form(call->owner), secrets};
}

/* The command of an old instance shows its values as they were written, so their layout stays in its keys. */
static bool compute_key(const struct machine *machine, const struct call *call, uint64_t secrets,
                        struct step_key *ret_key)
{
	struct step_key_input input = input_of(call, secrets);
	struct buffer normal = BUFFER_EMPTY;
	bool has_key = step_key_compute(&input, ret_key);
	if (!has_key || machine->version < FEATURE_NORMAL_KEYS || input.form == WORDS_AS_WRITTEN)
		return has_key;
	key_text_append(call->process, input.args, &normal);
	if (!slice_equal(input.args, buffer_slice(&normal))) {
		const struct step_key written = *ret_key;
		input.args = buffer_slice(&normal);
		has_key = step_key_compute(&input, ret_key);
		memcpy(ret_key->written_hash, written.hash, sizeof written.hash);
	}
	buffer_finish(&normal);
	return has_key;
}

static struct command_locations locations_of(const struct machine *machine, const struct call *call)
{
	if (machine->version < FEATURE_SHARED_PATHS)
		return (struct command_locations){0};
	return command_locations_find(call->process, text_slice(call->args), running_word_form(call->owner));
}

/* A command with words that may be paths has another key, which the unchecked results of earlier releases lack. */
bool reuse_key_now(const struct machine *machine, const struct call *call, struct step_key *ret_key)
{
	bool has_key = compute_key(machine, call, reuse_secrets_hash(machine, call->process, MSEC_NEVER), ret_key);
	if (has_key && locations_of(machine, call).has_paths)
		step_key_mark_checked(ret_key);
	return has_key;
}

void reuse_note_dispatch(struct machine *machine, const struct call *call, uint64_t attempt)
{
	if (machine->version < FEATURE_REUSE || !step_has_keys(call->process))
		return;
	struct call *own = machine_call(machine, call->owner->id, call->ref);
	own->secrets_attempt = attempt;
	own->secrets_hash = reuse_secrets_hash(machine, call->process, MSEC_NEVER);
}

/* --- which calls --- */

/* Only memory knows which calls of a function are cleanups, so those get a row that prevents a look-up and a key. */
int reuse_note_cleanup(struct machine *machine, const struct call *call)
{
	if (machine->version < FEATURE_REUSE || !step_has_keys(call->process) || !code_call_is_cleanup(call))
		return 0;
	const struct step_result row = {.instance = call->owner->id,
	                                .ref = call->ref,
	                                .source_instance = call->owner->id,
	                                .source_ref = call->ref};
	return catalog_step_result_put(machine->catalog, &row);
}

static bool concerns_undo(struct machine *machine, const struct call *call)
{
	const struct running *running = call->owner;
	if (running->code != NULL)
		return catalog_step_result_exists(machine->catalog, running->id, call->ref) != 0;
	if (!running->workflow->scoped)
		return false;
	/* After a limit was passed, only the servers that have loaded the instance again have its engine. */
	return running->failing > FAILING_CALL || instance_call_has_undo(running->engine, call->ref) ||
	       call_is_cleanup(call);
}

const char *reuse_why_no_call(struct machine *machine, struct running *running, const struct definition *process)
{
	bool has_cache = process->settings.cache != 0;
	const char *why = has_cache ? step_why_never_reused(process) : step_why_not_resumed(process);
	if (why != NULL)
		return why;
	struct slice options = reuse_options_of(machine, running);
	if (json_get_bool(options, "no_cache"))
		return "--no-cache";
	JSON_EACH (name, json_get(options, "rerun")) {
		if (slice_equal((struct slice){name.data + 1, name.size - 2}, process->name))
			return "--rerun";
	}
	return has_cache || json_get_bool(options, "resume") ? NULL : "the start has no --resume";
}

const char *reuse_why_not(struct machine *machine, const struct call *call)
{
	const struct definition *process = call->process;
	const char *why = reuse_why_no_call(machine, call->owner, process);
	if (why != NULL)
		return why;
	if (concerns_undo(machine, call))
		return "it has an undo, or is an undo or cleanup";
	if (process->settings.cache == 0 && step_arguments_have_location(process, text_slice(call->args)))
		return "it gets a path or URL, and has no cache";
	if (locations_of(machine, call).has_url)
		return "its command or env has a URL, and it has no cache";
	return call->attempts > call->lost + call->earlier ? "it has been attempted" : NULL;
}

/* --- successes and hits --- */

/* The result of an attempt that was running at the last `--rerun` counts as computed when it began, which outdates it. */
static int date_before_rerun(struct machine *machine, const struct call *call, const Log__Returned *success,
                             struct step_result *row)
{
	msec began = call->attempt == success->attempt && call->started_ms != 0 ? call->started_ms : call->called_ms;
	msec rerun;
	int code = catalog_rerun_read(machine->catalog, call->owner->workflow->name, call->process->name, &rerun);
	if (began <= rerun && call->owner->started_ms < rerun)
		row->computed_ms = began;
	return code;
}

/* A result of `--no-cache` replaces those of earlier instances, even if they finish later. A fork replaces nothing. */
static int apply_replacements(struct machine *machine, struct running *running, struct step_result *row)
{
	uint64_t replacing;
	int code = catalog_outdated_by(machine->catalog, row->key, &replacing);
	if (replacing > running->id)
		row->key = SLICE("");
	if (code != 0 || replacing >= running->id || !json_get_bool(reuse_options_of(machine, running), "no_cache"))
		return code;
	int is_forked = catalog_belongs_to_fork(machine->catalog, running->id);
	if (is_forked != 0)
		return is_forked < 0 ? is_forked : 0;
	return catalog_results_outdate(machine->catalog, row->key, running->workflow->name, running->id,
	                               machine->next_instance - 1);
}

/* A key that is not certainly that of the attempt is not stored. An earlier attempt may have run another version of the
 * process, and a new leader does not know which version of a secret its predecessor has sent. */
int reuse_record(struct machine *machine, const struct call *call, const Log__Returned *success)
{
	if (machine->version < FEATURE_REUSE || call->state != CALL_RUNNING ||
	    (call->attempt != success->attempt && call->owner->renewed) || concerns_undo(machine, call))
		return 0;
	uint64_t secrets = success->secrets_hash != 0 ? success->secrets_hash
	                                              : reuse_secrets_hash(machine, call->process, call->called_ms);
	struct step_key key;
	if (secrets == 0 || !compute_key(machine, call, secrets, &key))
		return 0;
	bool may_name_paths = locations_of(machine, call).has_paths;
	if (may_name_paths)
		step_key_mark_checked(&key);
	struct step_result row = {call->owner->id, call->ref,       slice_of(key.hash), slice_of(key.parts),
	                          machine->now,    call->owner->id, call->ref};
	int code = 0;
	if (machine->version >= FEATURE_REPLACED_RESULTS &&
	    (code = date_before_rerun(machine, call, success, &row)) == 0)
		code = apply_replacements(machine, call->owner, &row);
	struct slice notes = to_slice(success->metadata);
	if (notes.size == 0 || json_check(notes, NULL) != 0)
		notes = SLICE("");
	if ((may_name_paths && !json_get_bool(notes, PATH_REPORT_UNUSED)) ||
	    memmem(notes.data, notes.size, PATH_REPORT_CHANGED, strlen(PATH_REPORT_CHANGED)) != NULL)
		row.key = SLICE("");
	call->owner->has_no_keys = false;
	if (code == 0)
		code = catalog_step_result_put(machine->catalog, &row);
	return code != 0 ? code : step_warnings_keep(machine, call, notes);
}

static int record_hit(struct machine *machine, const struct call *call, const struct step_result *source)
{
	const struct step_key_input input = input_of(call, 0);
	struct json_writer json = {.out = &machine->detail};
	struct buffer path = BUFFER_EMPTY;
	if (machine->version >= FEATURE_REUSE_WARNINGS && machine->version < FEATURE_SHARED_PATHS &&
	    json_get_bool(reuse_options_of(machine, call->owner), "resume"))
		step_find_host_path(&input, machine->version >= FEATURE_STEP_SETUP, &path);
	buffer_clear(&machine->detail);
	json_begin_object(&json, NULL);
	json_write_uint(&json, "source_instance", source->source_instance);
	json_write_uint(&json, "source_ref", source->source_ref);
	json_write_int(&json, "computed_ms", source->computed_ms);
	if (path.size != 0)
		json_write_slice(&json, "host_path", buffer_slice(&path));
	json_end_object(&json);
	buffer_finish(&path);
	return history(machine, call->owner->id, "reused", call->ref, buffer_slice(&machine->detail));
}

/* The call may have changed since the leader looked it up: an attempt of the previous leader may have turned up, or a
 * retry may have given it another version of its process. The entry has the version in the place of an attempt. */
int reuse_take_hit(struct machine *machine, struct running *running, const Log__Returned *hit)
{
	struct call *call = machine_call(machine, running->id, hit->ref);
	struct step_result source = {.instance = hit->reused_instance, .ref = hit->reused_ref};
	assert(machine->version >= FEATURE_REUSE);
	effect_add(machine, EFFECT_HIT_APPLIED, running->id)->ref = hit->ref;
	if (call == NULL || call->kind != INSTANCE_CALL_PROCESS || call->state != CALL_READY ||
	    call->process->version != hit->attempt)
		return 0;
	int found = catalog_step_result_read(machine->catalog, &source);
	if (found <= 0)
		return found;
	int released = machine->version < FEATURE_RELEASED_KEYS
	                       ? catalog_files_are_released(machine->catalog, source.instance)
	                       : 0;
	if (released != 0)
		return released < 0 ? released : 0;
	int code = catalog_step_result_copy(machine->catalog, source.instance, source.ref, running->id, call->ref);
	if (code == 0)
		code = record_hit(machine, call, &source);
	if (code == 0)
		code = step_warnings_repeat(machine, call);
	running->has_no_keys = false;
	running->pending = true;
	return code != 0 ? code : call_return(machine, call, text_create(to_slice(hit->value)), SLICE(""));
}

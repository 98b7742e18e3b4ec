/* Workers outside a job can name their program and its run, which is one deployment. The name tells which subscriptions a
 * declaration ends. The run tells a rollback from an old worker that restarts during a rollout: both declare the same
 * earlier code, but only the rollback has a run that no later one has succeeded. */
#include "coordinator/state/programs.h"

#include "base/json.h"
#include "base/json_reader.h"
#include "catalog/tables/event_waits.h"
#include "coordinator/state/internal.h"
#include "workflow/code/declaration.h"
#include "workflow/code/rule_claims.h"
#include "workflow/code/start_rules.h"

#define RUNS_KEPT 1000 /* The catalog remembers this many runs of each program. */

struct declarer {
	struct buffer text, name; /* The name has the prefix of the namespace. It is empty if there is no program. */
	struct slice run;         /* This begins with the @, or is empty. */
	bool as_newest;
};

/* Returns false if the command is not a declaration that can have a program. */
static bool program_read(const struct machine *machine, const Log__Entry *command, struct declarer *out)
{
	const Log__Register *body = command->register_;
	if (machine->version < FEATURE_START_RULES || body->n_files != 1 ||
	    !slice_is(to_slice(body->files[0]->path), DECLARATION_PATH) ||
	    json_check(to_slice(body->files[0]->text), NULL) != 0)
		return false;
	struct slice json = json_trim(to_slice(body->files[0]->text));
	struct slice whole = slice_of(json_get_text(json, "program", &out->text));
	struct slice name = {whole.data, strcspn(whole.data, "@")};
	out->run = (struct slice){whole.data + name.size, whole.size - name.size};
	out->as_newest = json_get_bool(json, "newest");
	if (name.size != 0)
		buffer_format(&out->name, "%.*s%.*s", SLICE_ARGS(to_slice(command->prefix)), SLICE_ARGS(name));
	return true;
}

static void program_finish(struct declarer *program)
{
	buffer_finish(&program->text);
	buffer_finish(&program->name);
}

/* Returns false if the declaration is refused, or has code that was never declared. */
static bool find_earlier_versions(struct machine *machine, const Log__Entry *command, struct registration *out)
{
	struct error unused;
	if (register_command(machine, command, true, out, NULL, &unused) != 0)
		return false;
	for (uint32_t i = 0; i < out->count; i++) {
		struct registered *entry = &out->entries[i];
		if (entry->is_new)
			*entry = (struct registered){registry_find_declared(machine->registry, entry->definition),
			                             false};
		if (entry->definition == NULL) {
			registration_finish(out);
			return false;
		}
	}
	return true;
}

int program_is_outdated(struct machine *machine, const Log__Entry *command, struct registration *ret_registration,
                        struct buffer *diagnostics)
{
	struct declarer program = {0};
	int outdated = program_read(machine, command, &program) && program.run.size != 0 && !program.as_newest
	                       ? catalog_run_is_outdated(machine->catalog, buffer_slice(&program.name), program.run)
	                       : 0;
	if (outdated == 1 && (outdated = find_earlier_versions(machine, command, ret_registration)) == 1)
		buffer_format(
			diagnostics,
			DECLARATION_PATH
			":1:1: warning: %s is not the latest deployment of its program, so this worker's "
			"declaration changes nothing; to roll back, give CLUSTERD_DECLARE_AS a new text after the @\n",
			buffer_string(&program.text));
	program_finish(&program);
	return outdated;
}

static bool follows_workers(const struct machine *machine, const Log__Entry *command)
{
	struct declarer program = {0};
	bool follows = program_read(machine, command, &program) && program.run.size == 0;
	program_finish(&program);
	return follows;
}

void program_print_claims(const struct machine *machine, const Log__Entry *command,
                          const struct registration *registration, struct buffer *out)
{
	if (!follows_workers(machine, command))
		return;
	buffer_append_string(out, "\"claims\":{");
	for (uint32_t i = 0, count = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->kind != DEFINITION_WORKFLOW)
			continue;
		buffer_append_string(out, count++ != 0 ? "," : "");
		json_quote(out, definition->name);
		buffer_append_char(out, ':');
		claim_print(definition, out);
	}
	buffer_append_string(out, "},");
}

bool program_must_wait(struct machine *machine, const Log__Entry *command, rules_claimed *is_claimed,
                       const void *context, struct buffer *response)
{
	struct registration registration;
	struct buffer warnings = BUFFER_EMPTY;
	struct declarer program = {0};
	bool may_wait = program_read(machine, command, &program) && program.run.size == 0 && !program.as_newest;
	program_finish(&program);
	if (!may_wait || !find_earlier_versions(machine, command, &registration))
		return false;
	for (uint32_t i = 0; i < registration.count; i++) {
		const struct definition *own = registration.entries[i].definition;
		const struct definition *newest = registry_find(machine->registry, own->name, 0);
		if (claim_rank(own) < claim_rank(newest) &&
		    start_rules_hash(own->rules) != start_rules_hash(newest->rules) && is_claimed(context, newest))
			buffer_format(&warnings,
			              DECLARATION_PATH
			              ":1:1: warning: %.*s keeps the start rules of version %u while a connected "
			              "worker has them; to roll back at once, set CLUSTERD_DECLARE_NEWEST=1\n",
			              SLICE_ARGS(own->name), newest->version);
	}
	bool waits = warnings.size != 0;
	if (waits)
		registration_print(machine, command, &registration, buffer_slice(&warnings), response);
	registration_finish(&registration);
	buffer_finish(&warnings);
	return waits;
}

int program_follow(struct machine *machine, const Log__Entry *command, const struct registration *registration)
{
	struct declarer program = {0};
	if (!program_read(machine, command, &program))
		return 0;
	struct slice name = buffer_slice(&program.name);
	int code = name.size != 0 ? catalog_subscribers_drop(machine->catalog, name, program.run) : 0;
	if (code == 0 && name.size != 0 && program.run.size != 0)
		code = catalog_run_put(machine->catalog, name, program.run, RUNS_KEPT);
	for (uint32_t i = 0; i < registration->count && code == 0; i++) {
		const struct definition *workflow = registration->entries[i].definition;
		while (workflow->newer != NULL)
			workflow = workflow->newer;
		if (workflow->rules != NULL && workflow->rules->event_count != 0)
			code = catalog_subscriber_put(machine->catalog, workflow->name, name, program.run);
	}
	program_finish(&program);
	return code;
}

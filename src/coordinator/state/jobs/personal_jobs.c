/* See personal_jobs.h. */
#include "coordinator/state/jobs/personal_jobs.h"

#include "base/memory.h"
#include "catalog/tables/jobs/personal_jobs.h"
#include "coordinator/state/jobs/internal.h"
#include "workflow/jobs/personal_settings.h"

#include <assert.h>

struct shared_definition {
	struct personal_definition compiled; /* This is first, so that its definition can be cast to the whole. */
	char *key;                           /* This has the name and the version. */
	uint64_t jobs;
	struct shared_definition *next_unused;
	UT_hash_handle hh;
};

static struct shared_definition *find(const struct machine *machine, const char *key)
{
	struct shared_definition *shared;
	HASH_FIND_STR(machine->personal.definitions, key, shared);
	return shared;
}

static char *key_of(struct slice owner, uint32_t version)
{
	return mem_format("%.*s %u", SLICE_ARGS(owner), version);
}

/* Returns the definition with one more job counted, or NULL with a refusal. */
static const struct definition *hold(struct machine *machine, const struct personal_job *personal, uint32_t version,
                                     struct error *refusal)
{
	char *key = key_of(personal->owner, version);
	struct shared_definition *shared = find(machine, key);
	if (shared != NULL) {
		mem_free(key);
		shared->jobs++;
		return &shared->compiled.definition;
	}
	shared = mem_zero(sizeof *shared);
	if (personal_definition_compile(machine->version, personal, &shared->compiled, refusal) != 0) {
		mem_free(key);
		mem_free(shared);
		return NULL;
	}
	shared->compiled.definition.version = version;
	shared->key = key;
	shared->jobs = 1;
	HASH_ADD_KEYPTR(hh, machine->personal.definitions, key, strlen(key), shared);
	return &shared->compiled.definition;
}

void personal_definition_release(struct machine *machine, const struct definition *definition)
{
	struct shared_definition *shared = (struct shared_definition *)(uintptr_t)definition;
	assert(shared->jobs > 0);
	if (--shared->jobs > 0)
		return;
	HASH_DELETE(hh, machine->personal.definitions, shared);
	shared->next_unused = machine->personal.unused;
	machine->personal.unused = shared;
}

void personal_definitions_sweep(struct machine *machine)
{
	for (struct shared_definition *shared; (shared = machine->personal.unused) != NULL;) {
		machine->personal.unused = shared->next_unused;
		table_remove(&machine->written_requests, (uintptr_t)&shared->compiled.definition);
		personal_definition_finish(&shared->compiled);
		mem_free(shared->key);
		mem_free(shared);
	}
}

int personal_definition_load(struct machine *machine, struct slice owner, struct slice name, uint32_t version,
                             const struct definition **ret_definition)
{
	struct buffer settings = BUFFER_EMPTY;
	struct personal_job personal = {.owner = owner};
	struct error refusal;
	int code = catalog_personal_settings_read(machine->catalog, name, version, &settings, &personal.is_confined,
	                                          &personal.by_writer);
	personal.settings = slice_of(buffer_string(&settings));
	*ret_definition = code == 0 ? hold(machine, &personal, version, &refusal) : NULL;
	buffer_finish(&settings);
	return code == ERR_NOT_FOUND || (code == 0 && *ret_definition == NULL) ? ERR_CORRUPT : code;
}

int personal_job_create(struct machine *machine, const struct personal_job *personal, struct job **ret_job,
                        struct error *refusal)
{
	char *name = mem_format(PERSONAL_NAME_PREFIX "%.*s", SLICE_ARGS(personal->owner));
	struct catalog_personal_settings row = {.name = slice_of(name),
	                                        .settings = personal->settings,
	                                        .confined = personal->by_writer ? 2 : personal->is_confined,
	                                        .jobs = 1};
	int code = catalog_personal_version(machine->catalog, &row, &row.version);
	const struct definition *definition = code == 0 ? hold(machine, personal, row.version, refusal) : NULL;
	*ret_job = NULL;
	if (definition != NULL) {
		row.timeout_ms = definition->job->timeout;
		code = job_create(machine, definition,
		                  &(struct job_origin){.personal = personal, .is_retry = personal->envelope.size == 0},
		                  ret_job);
		code = code != 0 ? code : catalog_personal_settings_use(machine->catalog, &row);
		code = code != 0 ? code
		                 : catalog_personal_input_use(machine->catalog, personal->input_name, (*ret_job)->id,
		                                              personal->envelope);
	}
	mem_free(name);
	return code;
}

int apply_personal_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct error refusal = {0};
	struct job *job;
	const Log__PersonalJob *given = command->dispatch_job->personal;
	struct personal_job personal = {to_slice(given->owner), to_slice(given->label),      to_slice(given->settings),
	                                given->confined,        to_slice(given->input_name), to_slice(given->envelope),
	                                given->by_writer};
	int code = personal_job_create(machine, &personal, &job, &refusal);
	if (job != NULL)
		ret_answer->number = job->id;
	else if (code == 0)
		*ret_answer = answer_error(refusal.code, "%s", refusal.text);
	return code;
}

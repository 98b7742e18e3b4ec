/* See personal_jobs.h. */
#include "coordinator/state/jobs/personal_jobs.h"

#include "base/memory.h"
#include "catalog/tables/jobs/personal_jobs.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/policy.h"
#include "workflow/jobs/changed_settings.h"
#include "workflow/jobs/personal_settings.h"

#include <assert.h>
#include <inttypes.h>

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

/* Returns the definition with these settings, with one more job counted in memory and in the catalog. */
static int take_definition(struct machine *machine, const struct personal_job *personal,
                           const struct definition **ret_definition, struct error *refusal)
{
	char *name = mem_format(PERSONAL_NAME_PREFIX "%.*s", SLICE_ARGS(personal->owner));
	struct catalog_personal_settings row = {.name = slice_of(name),
	                                        .settings = personal->settings,
	                                        .confined = personal->by_writer ? 2 : personal->is_confined,
	                                        .jobs = 1};
	int code = catalog_personal_version(machine->catalog, &row, &row.version);
	*ret_definition = code == 0 ? hold(machine, personal, row.version, refusal) : NULL;
	if (*ret_definition != NULL) {
		row.timeout_ms = (*ret_definition)->job->timeout;
		code = catalog_personal_settings_use(machine->catalog, &row);
	}
	mem_free(name);
	return code;
}

int personal_job_create(struct machine *machine, const struct personal_job *personal, struct job **ret_job,
                        struct error *refusal)
{
	const struct definition *definition;
	int code = take_definition(machine, personal, &definition, refusal);
	*ret_job = NULL;
	if (code != 0 || definition == NULL)
		return code;
	code = job_create(machine, definition,
	                  &(struct job_origin){.personal = personal, .is_retry = personal->envelope.size == 0},
	                  ret_job);
	return code != 0 ? code
	                 : catalog_personal_input_use(machine->catalog, personal->input_name, (*ret_job)->id,
	                                              personal->envelope);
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

/* --- Changing an unfinished job --- */

static void check_running(const struct machine *machine, const struct job *job, const Log__JobControl *control,
                          const struct personal_job *personal, struct error *refusal)
{
	struct personal_definition compiled;
	if (!job_settings_are_among(to_slice(control->text), " timeout "))
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " has running tasks, so only its time limit can change",
		          job->id);
	if (refusal->code != 0 || personal_definition_compile(machine->version, personal, &compiled, refusal) != 0)
		return;
	msec old = job->definition->job->timeout, new = compiled.definition.job->timeout;
	if (control->registrar != REGISTRAR_ADMIN && old != 0 && (new == 0 || new > old))
		error_set(refusal, ERR_DENIED, "permission denied: only an administrator can extend a running job");
	personal_definition_finish(&compiled);
}

int personal_job_plan_update(const struct machine *machine, const struct job *job, const Log__JobControl *control,
                             struct buffer *text, struct personal_job *ret_personal, struct error *refusal)
{
	const struct definition *definition = job->definition;
	struct personal_job personal = {.owner = definition->job->owner};
	struct buffer old = BUFFER_EMPTY, new = BUFFER_EMPTY;
	if (!job_is_personal(job) || job->state == JOB_STOPPING)
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " is %s", job->id,
		          job_is_personal(job) ? "stopping" : "not a personal job; change its file, and run that");
	else if (!job_settings_are_among(to_slice(control->text), " timeout partition cpu memory gpus "))
		error_set(refusal, ERR_INVALID,
		          "only the time limit, the partition, the CPUs, the memory and the GPUs of a job can change");
	if (refusal->code != 0)
		return 0;
	buffer_append_string(&old, "job old { ");
	int code = catalog_personal_settings_read(machine->catalog, definition->name, definition->version, &old,
	                                          &personal.is_confined, &personal.by_writer);
	buffer_append_string(&old, "\n}");
	if (code == 0)
		job_settings_change(buffer_slice(&old), to_slice(control->text), &new, refusal);
	personal.settings = slice_of(buffer_string(&new));
	if (code == 0 && refusal->code == 0 && job->live > 0)
		check_running(machine, job, control, &personal, refusal);
	const struct demand change = {.before = definition->job,
	                              .exceeds_ceilings = control->registrar == REGISTRAR_ADMIN};
	if (code == 0 && refusal->code == 0)
		code = policy_settle_job(machine, &personal, change, text, refusal);
	personal.settings = slice_of(buffer_string(text));
	*ret_personal = personal;
	buffer_finish(&old);
	buffer_finish(&new);
	return code;
}

/* The running tasks keep their resources, so they can simply take the new definition. */
static int replace_definition(struct machine *machine, struct job *job, const struct definition *definition)
{
	const struct definition *old = job->definition;
	int code = jobs_flush(machine); /* Allocations that have ended may still refer to the old one. */
	job->definition = definition;
	for (struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		one->definition = definition;
		allocation_dirty(machine, one);
	}
	job_changed(machine, job);
	personal_definition_release(machine, old);
	return code != 0 ? code : catalog_personal_settings_leave(machine->catalog, old->name, old->version);
}

int personal_job_update(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct job *job = job_asked(machine, control->job, false, ret_answer);
	const struct definition *definition = NULL;
	struct personal_job personal;
	struct buffer text = BUFFER_EMPTY;
	struct error refusal = {0};
	if (job == NULL)
		return 0;
	int code = personal_job_plan_update(machine, job, control, &text, &personal, &refusal);
	if (code == 0 && refusal.code == 0)
		code = take_definition(machine, &personal, &definition, &refusal);
	buffer_finish(&text);
	if (refusal.code != 0)
		*ret_answer = answer_error(refusal.code, "%s", refusal.text);
	return code != 0 || definition == NULL ? code : replace_definition(machine, job, definition);
}

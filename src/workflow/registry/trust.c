/* See trust.h. */
#include "workflow/registry/trust.h"

#include "records/version.h"
#include "workflow/check/check_settings.h"
#include "workflow/definitions/overrides.h"
#include "workflow/registry/unit.h"

/* These are added to fingerprints with XOR. A released build keeps only its fingerprint, and must still compare alike. */
static const uint64_t marks[] = {
	[REGISTRAR_UNRECORDED] = 0,
	[REGISTRAR_WRITER] = UINT64_C(0x77726974652d3131),
	[REGISTRAR_ADMIN] = UINT64_C(0x61646d696e2d3131),
};

const struct isolation_settings *trust_settings(const struct definition *definition)
{
	if (definition->kind == DEFINITION_JOB)
		return definition->job->exec_count != 0 ? &definition->job->isolation : NULL;
	return definition->settings.exec_count + definition->settings.pool_count != 0 ? &definition->settings.isolation
	                                                                              : NULL;
}

void trust_record(struct checker *checker, struct definition *definition)
{
	struct job_settings *job = definition->job;
	struct isolation_settings *isolation = job != NULL ? &job->isolation : &definition->settings.isolation;
	const struct setting_context context = {.checker = checker, .definition = definition};
	if (trust_settings(definition) == NULL)
		return;
	/* A variant has copied the settings of its base. It gets no more trust if a writer has chosen those. */
	if (isolation->registrar != REGISTRAR_WRITER)
		isolation->registrar = checker->unit->registrar;
	definition->fingerprint ^= marks[isolation->registrar];
	if (job == NULL || isolation->registrar == REGISTRAR_UNRECORDED)
		return;
	job->has_limited_token = job->access == ACCESS_UNSET && checker->version >= FEATURE_TASK_LIMITS;
	if (isolation_is_required(isolation))
		job_avoid_tag(&context, job, TAG_NO_ISOLATION);
	if (!isolation_asks_for_sandbox(isolation)) /* Another registrar may give its tasks another user. */
		job->task_hash ^= marks[isolation->registrar];
}

bool trust_repeats(const struct definition *existing, const struct definition *given)
{
	const struct isolation_settings *isolation = trust_settings(given);
	if (existing->fingerprint == given->fingerprint || isolation == NULL)
		return existing->fingerprint == given->fingerprint;
	uint64_t difference = existing->fingerprint ^ given->fingerprint ^ marks[isolation->registrar];
	return (difference == marks[REGISTRAR_ADMIN] && isolation->registrar == REGISTRAR_WRITER) ||
	       (difference == marks[REGISTRAR_UNRECORDED] && isolation_asks_for_sandbox(isolation));
}

bool trust_is_implied(const struct definition *definition)
{
	const struct isolation_settings *isolation = trust_settings(definition);
	return isolation != NULL && isolation->registrar == REGISTRAR_UNRECORDED && isolation->user.size == 0 &&
	       !isolation_asks_for_sandbox(isolation);
}

static const struct definition *find(const struct registry *registry, const struct registration *registration,
                                     struct slice name)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		if (slice_equal(registration->entries[i].definition->name, name))
			return registration->entries[i].definition;
	}
	return registry_find(registry, name, 0);
}

/* A call may get another version than the one that is checked here, so its node judges it again as a writer's. */
static bool depends_on_admin(const struct definition *process)
{
	const struct isolation_settings *isolation = trust_settings(process);
	return isolation != NULL && isolation->registrar != REGISTRAR_WRITER &&
	       (isolation->trusted || trust_is_implied(process) ||
	        (isolation->user.size != 0 && isolation->image.name.size == 0));
}

int trust_check(const struct registry *registry, const struct unit *unit, const struct registration *registration,
                struct error *error)
{
	for (const struct registered *entry = registration->entries;
	     entry < registration->entries + registration->count; entry++) {
		const struct isolation_settings *isolation = trust_settings(entry->definition);
		if (entry->is_new && isolation != NULL && isolation->trusted &&
		    isolation->registrar == REGISTRAR_WRITER)
			return error_set(
				error, ERR_DENIED,
				"permission denied: %.*s has `trusted = true`, so only `admin` can register a new "
				"version of it%s",
				SLICE_ARGS(entry->definition->name),
				unit->registrar == REGISTRAR_WRITER ? "" : "; register its base with that role first");
	}
	for (const struct overrides *each = unit->overrides; each != NULL; each = each->next) {
		if (each->lowers_trust && depends_on_admin(find(registry, registration, each->process)))
			return error_set(error, ERR_DENIED,
			                 "permission denied: %.*s runs with rights that `admin` has given it, so only "
			                 "`admin` can set its `env` in `with`",
			                 SLICE_ARGS(each->process));
	}
	return 0;
}

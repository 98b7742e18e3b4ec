/* See good_versions.h. */
#include "coordinator/state/jobs/good_versions.h"

#include "catalog/tables/jobs/builds.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/verdict.h"

#define SKIPS_NAMED 10

/* Release 0.5 ignored crashes, and release 0.6 those of builds. */
int version_keeps_crashing(const struct machine *machine, struct slice job_name, uint32_t version)
{
	struct catalog_crash_history history;
	if (machine->version < FEATURE_GOOD_VERSIONS)
		return 0;
	int code = catalog_crash_history(machine->catalog, job_name, version, machine->version >= FEATURE_VERDICTS,
	                                 machine->now, &history);
	return code != 0 ? code : verdict_keeps_crashing(history);
}

bool revert_overlooks_unchanged(const struct machine *machine)
{
	return machine->version >= FEATURE_VERDICTS;
}

static int keeps_crashing(struct machine *machine, const struct definition *definition)
{
	int code = machine->version >= FEATURE_GOOD_VERSIONS ? jobs_flush(machine) : 0;
	return code != 0 ? code : version_keeps_crashing(machine, definition->name, definition->version);
}

/* A return to a reverted version only undoes that revert, and says nothing against the version that it leaves. */
int version_note_reverted(struct machine *machine, const struct definition *definition, uint32_t target)
{
	if (machine->version < FEATURE_REVERTED_VERSIONS || definition->job->type == JOB_BATCH)
		return 0;
	int undoes = catalog_version_is_reverted(machine->catalog, definition->name, target);
	if (undoes != 0)
		return undoes < 0 ? undoes : 0;
	return catalog_version_set_reverted(machine->catalog, definition->name, definition->version, true);
}

int version_note_deployed(struct machine *machine, const struct definition *definition)
{
	return catalog_version_set_reverted(machine->catalog, definition->name, definition->version, false);
}

int version_was_reverted(const struct machine *machine, const struct definition *definition)
{
	return definition != NULL ? catalog_version_is_reverted(machine->catalog, definition->name, definition->version)
	                          : 0;
}

bool rollout_is_unfinished_update(const struct rollout *rollout)
{
	return rollout->kind == ROLLOUT_KIND_UPDATE && rollout->state != ROLLOUT_COMPLETED && rollout->previous != NULL;
}

static const struct definition *last_rolled_out(const struct machine *machine, const struct job *job)
{
	const struct rollout *rollout = &job->rollout;
	if (job_kind(job) == JOB_WORKER) {
		const struct build *current = machine_current_build(machine, job->definition->name);
		return current != NULL ? current->definition : NULL;
	}
	if (rollout_is_unfinished_update(rollout))
		return rollout->previous;
	return rollout->state == ROLLOUT_FAILED && rollout->kind <= ROLLOUT_KIND_UPDATE ? NULL : job->definition;
}

/* A version that has passed its rollout may have kept crashing since. A failed build leaves the current one in place. */
int job_find_fallback(struct machine *machine, const struct job *job, const struct definition **ret_version)
{
	*ret_version = last_rolled_out(machine, job);
	if (*ret_version != job->definition || (job_kind(job) != JOB_SERVICE && job_kind(job) != JOB_SYSTEM))
		return 0;
	int crashes = keeps_crashing(machine, job->definition);
	if (crashes != 1)
		return crashes;
	int reverted = version_was_reverted(machine, job->rollout.previous);
	*ret_version = reverted == 0 ? job->rollout.previous : NULL;
	return reverted < 0 ? reverted : 0;
}

bool build_is_good(const struct build *build)
{
	return build->state == BUILD_OLD && !build->reverted && !build->crashed;
}

int build_note_crashes(struct machine *machine, struct build *build)
{
	int crashes = machine->version >= FEATURE_VERDICTS ? keeps_crashing(machine, build->definition) : 0;
	build->crashed = crashes == 1;
	return crashes < 0 ? crashes : 0;
}

/* The old build that was promoted last before this log index, or NULL. */
static const struct build *build_before(const struct machine *machine, struct slice job, uint64_t index)
{
	const struct build *last = NULL;
	for (const struct build *build = machine_builds(machine); build != NULL; build = build->hh.next) {
		if (build->state == BUILD_OLD && slice_equal(build->definition->name, job) && build->promoted < index &&
		    (last == NULL || build->promoted > last->promoted))
			last = build;
	}
	return last;
}

static void skip(struct buffer *skipped, const struct definition *definition, const char *why)
{
	buffer_format(skipped, "%s version %u, which %s", skipped->size > 0 ? "; and" : "skipping", definition->version,
	              why);
}

/* Without a good build, a second revert undoes the first. */
static int find_good_build(struct machine *machine, struct slice job, const struct definition **ret_target,
                           struct buffer *skipped)
{
	const struct build *last = build_before(machine, job, UINT64_MAX);
	for (const struct build *one = last; one != NULL; one = build_before(machine, job, one->promoted)) {
		int crashes = machine->version >= FEATURE_VERDICTS ? keeps_crashing(machine, one->definition) : 0;
		*ret_target = one->definition;
		if (crashes < 0 || (crashes == 0 && build_is_good(one)))
			return crashes;
		skip(skipped, one->definition, crashes || one->crashed ? "keeps crashing" : "was reverted");
	}
	buffer_clear(skipped);
	if (last != NULL && last->crashed)
		buffer_format(skipped, "version %u keeps crashing, but no good one is left", last->definition->version);
	*ret_target = last != NULL ? last->definition : NULL;
	return 0;
}

static int name_skipped(struct machine *machine, const struct job *job, const struct definition *target,
                        struct buffer *skipped)
{
	const struct definition *one = target->newer;
	for (; one != NULL && one->version < job->definition->version; one = one->newer) {
		const struct build *build = machine_build(machine, one); /* An old one has been considered already. */
		if ((build != NULL && build->state == BUILD_OLD) || one->kind != DEFINITION_JOB ||
		    job->definition->version - one->version > SKIPS_NAMED)
			continue;
		int crashes = keeps_crashing(machine, one);
		if (crashes < 0)
			return crashes;
		skip(skipped, one,
		     crashes ? "keeps crashing"
		     : job_same_tasks(machine, one->job, job->definition->job)
		             ? "has the same tasks as the present one"
		             : "was reverted or not rolled out completely");
	}
	return 0;
}

int job_find_revert_target(struct machine *machine, const struct job *job, const struct definition **ret_target,
                           struct buffer *skipped)
{
	const struct build *current = machine_current_build(machine, job->definition->name);
	bool is_worker = job_kind(job) == JOB_WORKER;
	int code = 0;
	*ret_target = !is_worker ? job->rollout.previous : current != NULL ? current->definition : NULL;
	if (is_worker && *ret_target == job->definition)
		code = find_good_build(machine, job->definition->name, ret_target, skipped);
	if (machine->version < FEATURE_VERDICTS)
		buffer_clear(skipped); /* The response is stored, and had no such text. */
	else if (code == 0 && *ret_target != NULL)
		code = name_skipped(machine, job, *ret_target, skipped);
	return code;
}

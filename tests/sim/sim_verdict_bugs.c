/* Injects bugs into verdicts, in the same way as sim_bugs.c. The checks of sim_verdicts.c must find them. */
#include "coordinator/state/jobs/job_verdicts.h"
#include "coordinator/verdict.h"
#include "sim/sim_bugs.h"

int __real_verdict_reset(struct machine *machine, struct job *job);
int __wrap_verdict_reset(struct machine *machine, struct job *job);

int __wrap_verdict_reset(struct machine *machine, struct job *job)
{
	return sim_planted == PLANT_VERDICT_KEPT ? 0 : __real_verdict_reset(machine, job);
}

enum rollout_step __real_verdict_judge(const struct verdict_facts *facts, struct verdict_watch *watch, msec now,
                                       struct buffer *reason);
enum rollout_step __wrap_verdict_judge(const struct verdict_facts *facts, struct verdict_watch *watch, msec now,
                                       struct buffer *reason);

enum rollout_step __wrap_verdict_judge(const struct verdict_facts *facts, struct verdict_watch *watch, msec now,
                                       struct buffer *reason)
{
	struct verdict_facts changed = *facts;
	if (sim_planted == PLANT_ONE_TASK_SUFFICES)
		changed.is_complete = facts->runs;
	if (sim_planted == PLANT_RECOVERY_ENDLESS)
		watch->troubled_at = now;
	if (sim_planted == PLANT_UNDO_SKIPPED)
		changed.awaited.undo = false;
	if (sim_planted == PLANT_CRASH_LOOP_READY)
		changed.is_crashing = false;
	struct rollout_progress progress;
	if (sim_planted == PLANT_READY_UNSTARTED && facts->progress != NULL) {
		progress = *facts->progress;
		progress.proven = progress.fresh;
		changed.progress = &progress;
	}
	return __real_verdict_judge(&changed, watch, now, reason);
}

msec __real_verdict_proof_time(const struct job_settings *settings, const struct job_update *policy, bool replaces);
msec __wrap_verdict_proof_time(const struct job_settings *settings, const struct job_update *policy, bool replaces);

msec __wrap_verdict_proof_time(const struct job_settings *settings, const struct job_update *policy, bool replaces)
{
	return __real_verdict_proof_time(settings, policy, replaces && sim_planted != PLANT_CRASH_UNWATCHED);
}

int __real_job_new_secrets(const struct machine *machine, const struct job *job, msec time, struct buffer *out);
int __wrap_job_new_secrets(const struct machine *machine, const struct job *job, msec time, struct buffer *out);

int __wrap_job_new_secrets(const struct machine *machine, const struct job *job, msec time, struct buffer *out)
{
	return __real_job_new_secrets(machine, job, sim_planted == PLANT_SECRET_RETRIED ? 0 : time, out);
}

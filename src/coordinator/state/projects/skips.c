/* `--skip`, with which a batch job counts as completed in one revision without running. `apply`, `project revert` and
 * `compose revert` share these rules. The names travel as the `services` of the change. */
#include "coordinator/state/projects/internal.h"

size_t plan_skip_count(const struct plan *plan)
{
	bool reverts_applied = plan->project->is_applied && plan->reverted_to != 0;
	bool may_skip = plan->change->action != PROJECT_UP &&
	                plan->machine->version >= (reverts_applied ? FEATURE_APPLY_SKIPS : FEATURE_SKIP_ANYWHERE);
	return may_skip ? plan->change->n_services : 0;
}

/* Nothing is updated under a migration, so it must not be running. */
bool plan_skip(struct plan *plan, struct project_service *service, const struct definition *definition,
               bool is_unchanged, struct buffer *warnings)
{
	bool is_applied = plan->project->is_applied;
	bool stays_skipped = is_unchanged && project_skips(plan->project, service);
	if (definition->job->type != JOB_BATCH ||
	    !(stays_skipped || project_names_have(plan->change->services, plan_skip_count(plan), service->name)))
		return false;
	if (machine_job(plan->machine, service->job) != NULL)
		changes_refuse(&plan->changes,
		               "job %.*s cannot be skipped while it is active; let it finish, or stop it with "
		               "`clusterctl job stop`",
		               SLICE_ARGS(service->job_name));
	else if (plan->trial != NULL || !is_applied) /* Only `apply` keeps the warnings of its dry run. */
		buffer_format(warnings, "warning: job %.*s is skipped in this revision\n", SLICE_ARGS(service->name));
	service->target = definition->version;
	service->entry = plan->entry;
	service->step = is_applied ? STEP_KEEP : STEP_UP;
	service->state = STEP_DONE;
	service->reason = is_applied ? SLICE("") : SLICE(PROJECT_SKIPPED);
	return true;
}

void plan_check_skips(struct plan *plan)
{
	for (size_t i = 0; i < plan_skip_count(plan); i++) {
		struct slice name = to_slice(plan->change->services[i]);
		bool is_known = slice_is(name, PROJECT_LAST_GOOD);
		EACH_SERVICE (service, plan->project)
			is_known = is_known ||
			           (slice_equal(service->name, name) && project_skips(plan->project, service));
		if (!is_known)
			changes_refuse(&plan->changes,
			               "%.*s cannot be skipped, because it is not a batch job that this revision needs",
			               SLICE_ARGS(name));
	}
}

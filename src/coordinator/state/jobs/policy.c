/* See policy.h. */
#include "coordinator/state/jobs/policy.h"

#include "base/size_text.h"
#include "catalog/tables/jobs/policy.h"
#include "coordinator/state/internal.h"
#include "workflow/jobs/changed_settings.h"
#include "workflow/jobs/personal_settings.h"

#include <inttypes.h>
#include <stdio.h>

/* --- Changing the policy --- */

static int64_t changed(int64_t old, int64_t new)
{
	return new == POLICY_KEEP ? old : new;
}

static bool is_above(int64_t value, int64_t ceiling)
{
	return ceiling != POLICY_NONE && value > ceiling;
}

static int answer_removal(int removed, const char *what, struct slice name, struct answer *ret_answer)
{
	if (removed == 0)
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no %s %.*s", what, SLICE_ARGS(name));
	return removed < 0 ? removed : 0;
}

int apply_set_partition(struct machine *machine, const Log__SetPartition *change, struct answer *ret_answer)
{
	struct slice name = to_slice(change->name);
	struct partition row = {"", ALL_NODES, false, POLICY_NONE, POLICY_NONE, POLICY_NONE, POLICY_NONE};
	struct buffer names = BUFFER_EMPTY;
	if (change->remove)
		return answer_removal(catalog_partition_delete(machine->catalog, name), "partition", name, ret_answer);
	int exists = catalog_partition_find(machine->catalog, name, &row);
	int count = exists < 0 ? exists : catalog_partition_names(machine->catalog, &names);
	buffer_finish(&names);
	if (count < 0)
		return count;
	snprintf(row.name, sizeof row.name, "%.*s", SLICE_ARGS(name));
	if (change->tag.len != 0)
		snprintf(row.tag, sizeof row.tag, "%.*s", SLICE_ARGS(to_slice(change->tag)));
	row.is_default = changed(row.is_default, change->is_default) > 0;
	row.default_time_ms = changed(row.default_time_ms, change->default_time_ms);
	row.max_time_ms = changed(row.max_time_ms, change->max_time_ms);
	row.memory_per_cpu = changed(row.memory_per_cpu, change->memory_per_cpu);
	row.max_memory = changed(row.max_memory, change->max_memory);
	if (!exists && count >= PARTITIONS_MAX)
		*ret_answer = answer_error(ERR_LIMIT, "a cluster can have at most %d partitions", PARTITIONS_MAX);
	else if (is_above(row.default_time_ms, row.max_time_ms))
		*ret_answer = answer_error(ERR_INVALID, "the default time, %s, would exceed the ceiling of %s",
		                           DURATION_WORD(row.default_time_ms), DURATION_WORD(row.max_time_ms));
	else if (is_above(row.memory_per_cpu, row.max_memory))
		*ret_answer = answer_error(ERR_INVALID, "the memory for one CPU, %s, would exceed the ceiling of %s",
		                           SIZE_TEXT(row.memory_per_cpu), SIZE_TEXT(row.max_memory));
	return ret_answer->code != 0 ? 0 : catalog_partition_put(machine->catalog, &row);
}

int apply_set_quota(struct machine *machine, const Log__SetQuota *change, struct answer *ret_answer)
{
	struct slice owner = to_slice(change->owner);
	effect_add(machine, EFFECT_QUOTAS_CHANGED, 0);
	if (change->remove)
		return answer_removal(catalog_quota_delete(machine->catalog, owner), "quota of", owner, ret_answer);
	const struct quota changes = {{change->cpu, change->memory, change->gpus},
	                              change->max_priority != 0 ? change->max_priority : POLICY_KEEP};
	int code = catalog_quota_change(machine->catalog, owner, &changes);
	if (code == 0)
		*ret_answer = answer_error(ERR_LIMIT, "a cluster can have at most %d quotas", QUOTAS_MAX);
	return code < 0 ? code : 0;
}

/* --- Applying it --- */

/* No limit is more than any ceiling. */
static int64_t amount(int64_t limit)
{
	return limit != 0 ? limit : INT64_MAX;
}

static void give_defaults(const struct partition *partition, struct demand *demand)
{
	int64_t time = partition->default_time_ms != POLICY_NONE ? partition->default_time_ms : partition->max_time_ms;
	if (demand->timeout == 0 && time != POLICY_NONE)
		demand->timeout = time;
	if (demand->memory != 0)
		return;
	int64_t memory = partition->max_memory;
	if (partition->memory_per_cpu != POLICY_NONE) {
		memory = partition->memory_per_cpu / 1024 * demand->settings->cpu / 1000 * 1024;
		memory = memory < (int64_t)JOB_MEMORY_MIN ? (int64_t)JOB_MEMORY_MIN : memory;
		memory = is_above(memory, partition->max_memory) ? partition->max_memory : memory;
	}
	demand->memory = memory != POLICY_NONE ? (uint64_t)memory : 0;
}

/* A job that stays in its partition may keep what it has, even if that is above a ceiling by now. */
static void check_ceilings(const struct partition *partition, const struct demand *demand,
                           const struct job_settings *kept, struct error *refusal)
{
	int64_t time = amount(demand->timeout), memory = amount((int64_t)demand->memory);
	if (is_above(time, partition->max_time_ms) && (kept == NULL || time > amount(kept->timeout)))
		error_set(refusal, ERR_LIMIT, "the partition %s allows a time limit of at most %s", partition->name,
		          DURATION_WORD(partition->max_time_ms));
	else if (is_above(memory, partition->max_memory) && (kept == NULL || memory > amount((int64_t)kept->memory)))
		error_set(refusal, ERR_LIMIT, "the partition %s allows at most %s of memory for each task",
		          partition->name, SIZE_TEXT(partition->max_memory));
}

static int apply_partition(struct catalog *catalog, struct demand *demand, struct partition *ret_partition,
                           struct error *refusal)
{
	const struct job_settings *before = demand->before;
	bool stays = before != NULL && slice_equal(before->partition, demand->partition);
	struct buffer names = BUFFER_EMPTY;
	struct partition partition;
	int count = catalog_partition_names(catalog, &names);
	int found = count <= 0 || (stays && demand->partition.size == 0)
	                    ? 0
	                    : catalog_partition_find(catalog, demand->partition, &partition);
	if (found == 1) {
		if (!stays) {
			give_defaults(&partition, demand);
			*ret_partition = partition;
		}
		if (!demand->exceeds_ceilings)
			check_ceilings(&partition, demand, stays ? before : NULL, refusal);
	} else if (stays) {
		if (count > 0 && !demand->exceeds_ceilings &&
		    (amount(demand->timeout) > amount(before->timeout) ||
		     amount((int64_t)demand->memory) > amount((int64_t)before->memory)))
			error_set(refusal, ERR_LIMIT, "the job can get more time or memory only in a partition: %s",
			          buffer_string(&names));
	} else if (demand->partition.size != 0) {
		error_set(refusal, ERR_INVALID, "there is no partition %.*s; the cluster has %s",
		          SLICE_ARGS(demand->partition), count > 0 ? buffer_string(&names) : "none");
	} else if (count > 0) {
		error_set(refusal, ERR_INVALID, "the cluster has no default partition; choose one of these: %s",
		          buffer_string(&names));
	}
	buffer_finish(&names);
	return count < 0 ? count : found < 0 ? found : 0;
}

static int check_quota(struct catalog *catalog, const struct demand *demand, struct error *refusal)
{
	const struct quota needed = job_needs_at_once(demand->settings, demand->memory), none = {0};
	struct quota limits = NO_QUOTA;
	if (demand->before != NULL) {
		const struct quota had = job_needs_at_once(demand->before, demand->before->memory);
		if (memcmp(&had, &needed, sizeof had) == 0)
			return 0;
	}
	int code = catalog_quota_of(catalog, demand->owner, &limits);
	enum quota_resource exceeded = quota_exceeded(&limits, &none, &needed);
	if (exceeded != QUOTA_RESOURCES)
		error_set(refusal, ERR_LIMIT, "it needs %s at once, but the quota of %.*s is %s",
		          QUOTA_TEXT(exceeded, needed.of[exceeded]), SLICE_ARGS(demand->owner),
		          QUOTA_TEXT(exceeded, limits.of[exceeded]));
	else if (limits.of[QUOTA_MEMORY] != POLICY_NONE && demand->memory == 0)
		error_set(refusal, ERR_LIMIT, "the quota of %.*s is %s, so each task must say how much memory it needs",
		          SLICE_ARGS(demand->owner), QUOTA_TEXT(QUOTA_MEMORY, limits.of[QUOTA_MEMORY]));
	return code;
}

int policy_apply(struct catalog *catalog, struct demand *demand, struct partition *ret_partition, struct error *refusal)
{
	ret_partition->name[0] = '\0';
	int code = apply_partition(catalog, demand, ret_partition, refusal);
	return code != 0 || refusal->code != 0 ? code : check_quota(catalog, demand, refusal);
}

int policy_check_job(const struct machine *machine, const struct definition *definition,
                     const struct job_settings *before, struct error *refusal)
{
	const struct job_settings *settings = definition->job;
	char owner[OWNER_SIZE];
	if (machine->version < FEATURE_TEAM_QUOTAS || settings->isolation.namespace.size == 0 ||
	    settings->workflow.size != 0)
		return 0;
	const struct demand demand = {.owner = owner_of_namespace(settings->isolation.namespace, owner),
	                              .settings = settings,
	                              .memory = settings->memory,
	                              .before = before};
	int code = check_quota(machine->catalog, &demand, refusal);
	if (refusal->code != 0)
		error_prefix(refusal, "job %.*s is refused", SLICE_ARGS(definition->name));
	return code;
}

static void write_settings(const struct personal_job *job, const struct partition *partition,
                           const struct demand *demand, struct buffer *out, struct error *refusal)
{
	struct buffer old = BUFFER_EMPTY, changes = BUFFER_EMPTY;
	buffer_format(&old, "job old { %.*s\n}", SLICE_ARGS(job->settings));
	buffer_format(&changes, "partition = \"%s\"\npartition_on = \"%s\"\n", partition->name, partition->tag);
	if (demand->timeout != 0)
		buffer_format(&changes, "timeout = %s\n", DURATION_WORD(demand->timeout));
	if (demand->memory != 0)
		buffer_format(&changes, "memory = %" PRIu64 "\n", demand->memory);
	job_settings_change(buffer_slice(&old), buffer_slice(&changes), out, refusal);
	buffer_finish(&old);
	buffer_finish(&changes);
}

int policy_settle_job(const struct machine *machine, const struct personal_job *job, struct demand change,
                      struct buffer *out, struct error *refusal)
{
	struct personal_definition compiled;
	struct partition partition;
	struct buffer names = BUFFER_EMPTY;
	if (personal_definition_compile(machine->version, job, &compiled, refusal) != 0)
		return 0;
	change.owner = job->owner;
	change.partition = slice_of(compiled.partition);
	change.settings = compiled.definition.job;
	change.memory = change.settings->memory;
	change.timeout = compiled.is_unlimited ? NO_TIME_LIMIT : change.settings->timeout;
	/* A retry keeps the nodes of its old partition if the cluster has no partitions any more. */
	if (change.before == NULL && compiled.partition_tag[0] != '\0' &&
	    catalog_partition_names(machine->catalog, &names) == 0)
		change.partition = SLICE("");
	int code = policy_apply(machine->catalog, &change, &partition, refusal);
	if (code == 0 && refusal->code == 0 && partition.name[0] != '\0')
		write_settings(job, &partition, &change, out, refusal);
	else
		buffer_append_slice(out, job->settings);
	buffer_finish(&names);
	personal_definition_finish(&compiled);
	return code;
}

/* A step that sets no `timeout` keeps the default of all steps, unless that of its partition is shorter. */
int policy_settle_step(struct catalog *catalog, const struct job_settings *job, struct step_policy *ret_policy)
{
	const struct process_settings *process = &job->step_of->settings;
	struct demand demand = {.owner = process->isolation.user,
	                        .partition = process->partition,
	                        .settings = job,
	                        .memory = job->memory,
	                        .timeout = process->has_timeout ? job->timeout : 0};
	*ret_policy = (struct step_policy){0};
	int code = policy_apply(catalog, &demand, &ret_policy->partition, &ret_policy->refusal);
	ret_policy->memory = demand.memory;
	ret_policy->timeout = demand.timeout != 0 ? msec_earlier(demand.timeout, job->timeout) : job->timeout;
	if (ret_policy->refusal.code != 0)
		error_prefix(&ret_policy->refusal, "the step is refused");
	return code;
}

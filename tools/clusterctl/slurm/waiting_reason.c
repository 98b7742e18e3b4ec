/* See waiting_reason.h. */
#include "waiting_reason.h"

#include "base/name_map.h"
#include "os/clock.h"
#include "queries/personal_listing.h"
#include "records/policy.h"
#include "workflow/jobs/personal_settings.h"

#include <stdlib.h>

struct person {
	struct quota limits, used;
};

static struct slice ask_policy(struct context *context, Clusterd__Wire__Request *request)
{
	struct slice rows;
	if (ask_json(context, request, &rows) != 0)
		exit(EXIT_FAILED);
	return rows;
}

static bool is_held_by_admin(struct context *context, uint64_t job)
{
	static struct name_map held;
	static bool has_asked;
	if (!has_asked) {
		JSON_EACH (row, ask_policy(context, SQL(JOBS_HELD_BY_ADMINS))) {
			JSON_EACH (id, slice_of(cell_text(context, row, 0)))
				name_map_add(&held, id, &held);
		}
	}
	has_asked = true;
	return name_map_get(&held, slice_of(DECIMAL(job))) != NULL;
}

static int64_t amount_of(struct slice row, const char *key, enum quota_resource resource)
{
	struct slice value = json_get(row, key);
	double scale = resource == QUOTA_CPU ? 1000 : 1;
	return json_kind(value) == JSON_NUMBER ? (int64_t)(strtod(value.data, NULL) * scale + 0.5) : POLICY_NONE;
}

static const struct person *find_person(struct context *context, const char *name)
{
	static const char *const keys[QUOTA_RESOURCES] = {"cpu", "memory", "gpus"};
	static struct name_map people;
	static bool has_asked;
	JSON_EACH (row, has_asked ? SLICE("[]") : ask_policy(context, REQUEST(list_quotas, ListQuotas, NO_FIELDS))) {
		struct person *person = arena_alloc(&slurm_arena, sizeof *person);
		for (enum quota_resource resource = QUOTA_CPU; resource < QUOTA_RESOURCES; resource++) {
			person->limits.of[resource] = amount_of(row, keys[resource], resource);
			person->used.of[resource] = amount_of(row, slurm_text("reserved_%s", keys[resource]), resource);
		}
		name_map_add(&people, slice_of(json_keep(&slurm_arena, json_get(row, "owner"))), person);
	}
	has_asked = true;
	return name_map_get(&people, slice_of(name));
}

const char *slurm_waiting_reason(struct context *context, const struct slurm_job *job)
{
	static const char *const by_quota[] = {"QOSMaxCpuPerUserLimit", "QOSMaxMemoryPerUser", "QOSMaxGRESPerUser",
	                                       "Resources"};
	const struct job_settings *settings = job->settings;
	if (job->is_held)
		return is_held_by_admin(context, job->id) ? "JobHeldAdmin" : "JobHeldUser";
	if (job->awaits_others || job->awaits_namesake)
		return "Dependency";
	if (settings->delay > 0 && job->submitted + settings->delay > wall_ms())
		return "BeginTime";
	if (settings->max_running != 0 && job->running >= settings->max_running)
		return "JobArrayTaskLimit";
	const struct person *person = find_person(context, job->user);
	const struct quota needed = job_needs_at_once(settings, settings->memory);
	return by_quota[person != NULL ? quota_exceeded(&person->limits, &person->used, &needed) : QUOTA_RESOURCES];
}

#include "coordinator/state/instances/control.h"

#include "catalog/event_queries.h"
#include "catalog/tables/event_log.h"
#include "catalog/tables/held.h"
#include "catalog/tables/retention.h"
#include "coordinator/state/cluster/internal.h"
#include "coordinator/state/cluster/namespaces.h"
#include "coordinator/state/cluster/problems.h"
#include "coordinator/state/functions/code_events.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/keys/internal.h"
#include "coordinator/state/projects/projects.h"
#include "coordinator/state/topics/internal.h"
#include "base/json.h"
#include "base/memory.h"
#include "base/suggest.h"
#include "catalog/tables/backups.h"
#include "catalog/tables/problems.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/instances/cleanup.h"
#include "coordinator/state/instances/paused_processes.h"
#include "coordinator/state/instances/process_facts.h"
#include "coordinator/state/idempotency.h"
#include "coordinator/state/jobs/networks.h"
#include "coordinator/state/jobs/images.h"
#include "coordinator/state/jobs/service_settings.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/cluster/setting_text.h"
#include "coordinator/state/cluster/store_replicas.h"
#include "coordinator/state/workload.h"

#include <assert.h>
#include <inttypes.h>

#define META_DIFFERS "differs" /* the entry after which the tables were found to differ from those of the others */

/* --- settings ------------------------------------------------------------------------------------------------------ */

static const struct machine_settings default_settings = {
	.retention = 7 * 24 * 3600 * 1000ll,
	.each_window = 256,
	.reductions_max = 100000,
	.value_max = 1u << 20,
	.session_ttl = 60000,
	.instances_cached = 20000,
	.changes_kept = 100000,
	.change_bytes_kept = 64u << 20,
	.topic_entries = 200000,
	.session_entries = 10000,
	.voters = 5,
	.compare_every = 24 * 3600 * 1000ll,
	.drift = 500,
	.retention_count = 1000000,
	.lost_after = 20000,
	.problem_after = 30000,
	.problem_quiet = 3600 * 1000,
	.problem_repeat = 24 * 3600 * 1000,
	.audit_retention = 365 * 24 * 3600 * 1000ll,
	.audit_count = 100000,
	.network_range = NETWORK_RANGE_DEFAULT,
};

struct cluster_rule {
	const char *name;
	size_t offset, size; /* of its member in struct machine_settings */
	long long low;
	long long high;
	bool is_duration; /* in milliseconds */
	unsigned since;   /* the state machine version that introduced it */
};

#define SETTING(name) #name, offsetof(struct machine_settings, name), sizeof default_settings.name

static const struct cluster_rule setting_rules[] = {
	{SETTING(retention), 1000, 10ll * 365 * 24 * 3600 * 1000, true, 0},
	{SETTING(each_window), 1, 10000, false, 0},
	{SETTING(reductions_max), 100, 10000000, false, 0},
	{SETTING(value_max), 1024, 8 << 20, false, 0},
	{SETTING(session_ttl), 1000, 24 * 3600 * 1000, true, 0},
	{SETTING(instances_cached), 100, 10000000, false, 0},
	{SETTING(changes_kept), 100, 10000000, false, 0},
	{SETTING(change_bytes_kept), 1 << 20, 16ll << 30, false, 0},
	{SETTING(topic_entries), 10, 2000000, false, 0},
	{SETTING(session_entries), 10, 200000, false, 0},
	{SETTING(voters), 1, 9, false, 0},
	{SETTING(compare_every), 1000, 10ll * 365 * 24 * 3600 * 1000, true, 0},
	{SETTING(drift), 10, 24 * 3600 * 1000, true, 0},
	{SETTING(retention_count), 1, 1000000000, false, 0},
	{SETTING(audit_retention), 1000, 10ll * 365 * 24 * 3600 * 1000, true, FEATURE_ACCESS},
	{SETTING(audit_count), 1, 10000000, false, FEATURE_ACCESS},
	{SETTING(lost_after), 0, 24 * 3600 * 1000, true, FEATURE_LOST_TASKS},
	{SETTING(problem_after), 0, 24 * 3600 * 1000, true, FEATURE_PROBLEMS},
	/* A range up to 1 is true or false. A row of size 0 has no effect, and remains for stored rows and log entries. */
	{"require_tls", 0, 0, 0, 1, false, FEATURE_ENCRYPTION},
	{SETTING(paused), 0, 1, false, FEATURE_CLUSTER_PAUSE},
	{"allow_plaintext_peers", 0, 0, 0, 1, false, FEATURE_ENCRYPTION},
	{SETTING(problem_quiet), 1000, 24 * 3600 * 1000, true, FEATURE_LASTING_PROBLEMS},
	{SETTING(problem_repeat), 1000, 365ll * 24 * 3600 * 1000, true, FEATURE_LASTING_PROBLEMS},
	{SETTING(hold_jobs), 0, 1, false, FEATURE_STEP_RESOURCES},
};

bool setting_is_duration(const char *name)
{
	for (size_t i = 0; i < sizeof setting_rules / sizeof setting_rules[0]; i++) {
		if (strcmp(name, setting_rules[i].name) == 0)
			return setting_rules[i].is_duration;
	}
	return false;
}

static void setting_put(struct machine_settings *settings, const struct cluster_rule *rule, long long value)
{
	void *member = (char *)settings + rule->offset;
	if (rule->size == sizeof(bool))
		*(bool *)member = value != 0;
	else if (rule->size == sizeof(uint32_t))
		*(uint32_t *)member = (uint32_t)value;
	else if (rule->size == sizeof(uint64_t))
		*(uint64_t *)member = (uint64_t)value;
}

/* A number, or a duration ("7d"), which counts in milliseconds. */
static int setting_number(struct slice text, long long *ret_value)
{
	static const struct {
		const char *suffix;
		long long unit;
	} units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
	size_t digits = 0;
	long long number;
	while (digits < text.size && text.data[digits] >= '0' && text.data[digits] <= '9')
		digits++;
	if (json_integer((struct slice){text.data, digits}, 0, INT64_MAX / 86400000, &number) != 0)
		return ERR_INVALID;
	struct slice suffix = {text.data + digits, text.size - digits};
	if (suffix.size == 0) {
		*ret_value = number;
		return 0;
	}
	for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
		if (slice_is(suffix, units[i].suffix)) {
			*ret_value = number * units[i].unit;
			return 0;
		}
	}
	return ERR_INVALID;
}

static int setting_apply(struct machine *machine, uint64_t version, struct slice name, struct slice value,
                         struct error *error)
{
	struct suggestion similar;
	suggestion_init(&similar, name);
	if (version >= FEATURE_NETWORKS)
		suggestion_try(&similar, SLICE(NETWORK_RANGE_SETTING));
	for (size_t i = 0; i < sizeof setting_rules / sizeof setting_rules[0]; i++) {
		const struct cluster_rule *rule = &setting_rules[i];
		long long number = 0;
		if (version >= FEATURE_SETTING_HINTS && version >= rule->since &&
		    (rule->size != 0 || version < FEATURE_TLS_ONLY))
			suggestion_try(&similar, slice_of(rule->name));
		if (!slice_is(name, rule->name) || version < rule->since)
			continue;
		if (rule->high == 1 && !slice_is(value, "true") && !slice_is(value, "false"))
			return error_set(error, ERR_INVALID, "setting %s must be true or false, not \"%.*s\"", rule->name,
			                 SLICE_ARGS(value));
		if (rule->high == 1)
			number = slice_is(value, "true");
		else if (setting_number(value, &number) != 0 || number < rule->low || number > rule->high)
			return error_set(error, ERR_INVALID, "setting %s must be between %lld and %lld%s, not \"%.*s\"", rule->name,
			                 rule->low, rule->high, rule->is_duration ? " milliseconds, or a duration such as 30d" : "",
			                 SLICE_ARGS(value));
		setting_put(&machine->settings, rule, number);
		return 0;
	}
	if (similar.nearest.size != 0)
		return error_set(error, ERR_NOT_FOUND, "there is no setting \"%.*s\"; did you mean \"%.*s\"?", SLICE_ARGS(name),
		                 SLICE_ARGS(similar.nearest));
	return error_set(error, ERR_NOT_FOUND, "there is no setting \"%.*s\"", SLICE_ARGS(name));
}

static void setting_loaded(void *context, struct slice name, struct slice value)
{
	if (slice_is(name, NETWORK_RANGE_SETTING))
		ipv4_range_parse(value, &((struct machine *)context)->settings.network_range);
	else
		setting_apply(context, MACHINE_VERSION, name, value,
		              NULL); /* a restore can pause a catalog of any version */
}

int apply_setting(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct error refused = {0};
	if (machine->version >= FEATURE_NETWORKS &&
	    slice_is(to_slice(command->set_setting->name), NETWORK_RANGE_SETTING))
		return networks_set_range(machine, to_slice(command->set_setting->value), ret_answer);
	if (machine->version >= FEATURE_PROBLEMS &&
	    slice_is(to_slice(command->set_setting->name), NOTICE_WORKFLOW_SETTING))
		return problems_set_notice_workflow(machine, to_slice(command->set_setting->value), ret_answer);
	if (machine->version >= FEATURE_BACKUP_APPROVAL &&
	    slice_is(to_slice(command->set_setting->name), BACKUP_APPROVAL_SETTING))
		return catalog_setting_set(machine->catalog, to_slice(command->set_setting->name),
		                           command->set_setting->value.len != 0 ? to_slice(command->set_setting->value)
		                                                                : SLICE(""));
	if (setting_apply(machine, machine->version, to_slice(command->set_setting->name),
	                  to_slice(command->set_setting->value), &refused) != 0) {
		*ret_answer = answer_error(refused.code, "%s", refused.text);
		return 0;
	}
	return catalog_setting_set(machine->catalog, to_slice(command->set_setting->name),
	                           to_slice(command->set_setting->value));
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

static int load_numbers(struct machine *machine)
{
	struct {
		const char *key;
		uint64_t *value;
	} numbers[] = {
		{"applied_index", &machine->applied_index},       {"applied_term", &machine->applied_term},
		{"last_stamp", &machine->last_stamp},             {"history_seq", &machine->history_seq},
		{META_LAST_EVENT, &machine->last_event},
		{"next_instance", &machine->next_instance},       {"next_session", &machine->next_session},
		{"next_unit", &machine->next_unit},               {"kv_compacted", &machine->changes.compacted},
		{"next_job", &machine->next_job},                 {"next_allocation", &machine->next_allocation},
		{"machine_version", &machine->version},           {"compared_ms", &machine->compared_ms},
		{"last_old_job", &machine->last_old_job},         {"last_old_unit", &machine->last_old_unit},
		{"first_new_unit", &machine->first_new_unit},
	};
	for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
		int code = catalog_meta_number(machine->catalog, numbers[i].key, numbers[i].value);
		if (code != 0)
			return code;
	}
	machine->saved.applied_term = machine->applied_term;
	machine->saved.next_instance = machine->next_instance;
	machine->saved.next_session = machine->next_session;
	machine->saved.next_unit = machine->next_unit;
	machine->saved.kv_compacted = machine->changes.compacted;
	machine->saved.next_job = machine->next_job;
	machine->saved.next_allocation = machine->next_allocation;
	machine->saved.version = machine->version;
	machine->saved.last_old_job = machine->last_old_job;
	machine->saved.last_old_unit = machine->last_old_unit;
	machine->saved.first_new_unit = machine->first_new_unit;
	machine->saved.compared_ms = machine->compared_ms;
	if (machine->next_instance == 0)
		machine->next_instance = 1;
	if (machine->next_session == 0)
		machine->next_session = 1;
	if (machine->next_unit == 0)
		machine->next_unit = 1;
	if (machine->next_job == 0)
		machine->next_job = 1;
	if (machine->next_allocation == 0)
		machine->next_allocation = 1;
	if (machine->version == 0)
		machine->version = 1;
	catalog_forget_expiry_groups(machine->catalog);
	int code = catalog_finished_count(machine->catalog, &machine->finished_count);
	if (code == 0)
		code = machine_clock_load(machine);
	if (code == 0)
		code = store_replicas_load(machine);
	if (code == 0)
		code = catalog_deletions_summarize(machine->catalog, &machine->deletions);
	return code != 0 ? code : catalog_settings(machine->catalog, setting_loaded, machine);
}

static int check_usable(const struct machine *machine, struct error *error)
{
	uint64_t differs = 0;
	if (machine->version > MACHINE_VERSION)
		return error_set(error, ERR_VERSION,
		                 "the catalog is of version %" PRIu64
		                 " of the state machine, but this clusterd supports only versions up to %d; run a "
		                 "newer clusterd",
		                 machine->version, MACHINE_VERSION);
	int code = catalog_meta_number(machine->catalog, META_DIFFERS, &differs);
	if (code != 0)
		return error_set(error, code, "the catalog cannot be read: %s", catalog_error(machine->catalog));
	if (differs != 0)
		return error_set(error, ERR_CORRUPT, MACHINE_DIFFERS, differs);
	return 0;
}

int machine_create(struct catalog *catalog, struct machine **ret_machine, struct error *error)
{
	struct machine *machine = mem_zero(sizeof *machine);
	machine->catalog = catalog;
	machine->settings = default_settings;
	TAILQ_INIT(&machine->cache);
	call_queues_init(machine);
	registry_create(&machine->registry);
	int code = load_numbers(machine);
	if (code != 0)
		error_set(error, code, "the catalog cannot be read: %s", catalog_error(catalog));
	if (code == 0)
		code = check_usable(machine, error);
	if (code == 0)
		code = group_load(machine, error);
	if (code == 0)
		code = definitions_load(machine, error);
	if (code == 0)
		code = sessions_load(machine, error);
	if (code == 0)
		code = keys_load(machine, error);
	if (code == 0)
		code = leases_load(machine, error);
	if (code == 0)
		code = secrets_load(machine, error);
	if (code == 0)
		code = images_load(machine, error);
	if (code == 0)
		code = jobs_load(machine, error);
	if (code == 0)
		code = topics_load(machine, error);
	if (code == 0)
		code = paused_processes_load(machine, error);
	if (code == 0)
		code = call_queues_load(machine, error);
	if (code == 0)
		code = process_facts_load(machine, error);
	catalog_recent_begin(catalog, machine->applied_index);
	if (code != 0) {
		machine_destroy(machine);
		return code;
	}
	*ret_machine = machine;
	return 0;
}

void machine_destroy(struct machine *machine)
{
	struct running *running;
	struct running *next;
	if (machine == NULL)
		return;
	effects_release(machine);
	ended_attempts_finish(&machine->ended_attempts);
	HASH_ITER(hh, machine->instances, running, next) {
		HASH_DELETE(hh, machine->instances, running);
		running_destroy(machine, running);
	}
	while (machine->finished != NULL) {
		running = machine->finished;
		machine->finished = running->next_finished;
		running_destroy(machine, running);
	}
	call_queues_release(machine);
	table_finish(&machine->written_requests);
	paused_processes_release(machine);
	process_facts_release(machine);
	sessions_release(machine);
	leases_release(machine);
	secrets_release(machine);
	images_release(machine);
	jobs_release(machine);
	topics_release(machine);
	registry_destroy(machine->registry);
	buffer_finish(&machine->scratch);
	buffer_finish(&machine->progressed_projects);
	buffer_finish(&machine->detail);
	buffer_finish(&machine->store_replicas);
	mem_free(machine->effects);
	mem_free(machine);
}

uint64_t machine_applied_index(const struct machine *machine)
{
	return machine->applied_index;
}

uint64_t machine_version(const struct machine *machine)
{
	return machine->version;
}

msec machine_compared(const struct machine *machine)
{
	return (msec)machine->compared_ms;
}

int machine_note_difference(struct machine *machine, uint64_t index, struct error *error)
{
	assert(!machine->open);
	int code = catalog_begin(machine->catalog);
	if (code == 0)
		code = catalog_meta_set_number(machine->catalog, META_DIFFERS, index);
	if (code == 0)
		code = catalog_commit(machine->catalog);
	if (code != 0)
		return error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
	return 0;
}

uint64_t machine_last_stamp(const struct machine *machine)
{
	return machine->last_stamp;
}

const struct machine_settings *machine_settings(const struct machine *machine)
{
	return &machine->settings;
}

struct registry *machine_take_registry(struct machine *machine)
{
	struct registry *registry = machine->registry;
	machine->registry = NULL;
	return registry;
}

struct registry *machine_registry(struct machine *machine)
{
	return machine->registry;
}

uint64_t machine_last_event(const struct machine *machine)
{
	return machine->last_event;
}

uint64_t machine_history_seq(const struct machine *machine)
{
	return machine->history_seq;
}

/* --- transactions -------------------------------------------------------------------------------------------------- */

int machine_begin(struct machine *machine, struct error *error)
{
	assert(!machine->open);
	int code = catalog_begin(machine->catalog);
	if (code != 0)
		return error_set(error, code, "the catalog cannot begin a transaction: %s", catalog_error(machine->catalog));
	machine->open = true;
	return 0;
}

static int save_changed(struct machine *machine, const char *key, uint64_t value, uint64_t *saved)
{
	if (value == *saved)
		return 0;
	*saved = value;
	return catalog_meta_set_number(machine->catalog, key, value);
}

static int save_numbers(struct machine *machine)
{
	int code = catalog_meta_set_number(machine->catalog, "applied_index", machine->applied_index);
	if (code == 0)
		code = catalog_meta_set_number(machine->catalog, "last_stamp", machine->last_stamp);
	if (code == 0)
		code = catalog_meta_set_number(machine->catalog, "history_seq", machine->history_seq);
	if (code == 0)
		code = save_changed(machine, "applied_term", machine->applied_term, &machine->saved.applied_term);
	if (code == 0)
		code = save_changed(machine, "next_instance", machine->next_instance, &machine->saved.next_instance);
	if (code == 0)
		code = save_changed(machine, "next_session", machine->next_session, &machine->saved.next_session);
	if (code == 0)
		code = save_changed(machine, "next_unit", machine->next_unit, &machine->saved.next_unit);
	if (code == 0)
		code = save_changed(machine, "kv_compacted", machine->changes.compacted, &machine->saved.kv_compacted);
	if (code == 0)
		code = save_changed(machine, "next_job", machine->next_job, &machine->saved.next_job);
	if (code == 0)
		code = save_changed(machine, "next_allocation", machine->next_allocation, &machine->saved.next_allocation);
	if (code == 0 && machine->version > 1)
		code = save_changed(machine, "machine_version", machine->version, &machine->saved.version);
	if (code == 0)
		code = save_changed(machine, "last_old_job", machine->last_old_job, &machine->saved.last_old_job);
	if (code == 0)
		code = save_changed(machine, "last_old_unit", machine->last_old_unit, &machine->saved.last_old_unit);
	if (code == 0)
		code = save_changed(machine, "first_new_unit", machine->first_new_unit, &machine->saved.first_new_unit);
	if (code == 0)
		code = save_changed(machine, "compared_ms", machine->compared_ms, &machine->saved.compared_ms);
	return code != 0 ? code : machine_clock_save(machine);
}

int machine_pause(struct machine *machine, struct error *error)
{
	assert(machine->open);
	machine->within = false;
	int code = machine_flush_closed(machine);
	call_queues_sort(machine);
	/* A task that these commands let start has its templates rendered from the catalog. */
	if (code == 0 && machine->services_dirty)
		code = jobs_flush(machine);
	if (code != 0)
		return error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
	return 0;
}

bool machine_is_open(const struct machine *machine)
{
	return machine->open;
}

int machine_commit_start(struct machine *machine, void (*wait)(void *context), void *context, struct error *error)
{
	assert(machine->open);
	machine->within = false;
	int code = machine_flush(machine);
	if (code == 0)
		code = call_queues_commit(machine);
	if (code == 0)
		code = jobs_flush(machine);
	if (code == 0)
		code = sessions_flush(machine);
	if (code == 0)
		code = save_numbers(machine);
	if (code == 0)
		code = wait != NULL ? catalog_commit_start(machine->catalog, wait, context) : catalog_commit(machine->catalog);
	if (code != 0)
		return error_set(error, code, MACHINE_CANNOT_COMMIT, catalog_error(machine->catalog));
	machine->open = false;
	return 0;
}

int machine_commit(struct machine *machine, struct error *error)
{
	return machine_commit_start(machine, NULL, NULL, error);
}

/* --- commands ------------------------------------------------------------------------------------------------------ */

static int execute(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	int known = idempotency_find(machine, to_slice(command->idempotency_key), to_slice(command->fingerprint),
	                             ret_answer);
	if (known < 0)
		return error_set(error, known, "the catalog cannot be read: %s", catalog_error(machine->catalog));
	if (known == 1)
		return 0;
	__typeof__(&command_execute) apply = command->n_parts > 0 ? parts_execute : command_execute;
	int code = command->prefix.len != 0 ? apply_in_namespace(machine, command, apply, ret_answer, error)
	                                    : apply(machine, command, ret_answer, error);
	if (code == 0 && ((code = idempotency_record(machine, command, ret_answer)) != 0 ||
	                  (code = audit_record(machine, command, ret_answer)) != 0))
		return error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
	code = code == 0 ? code_settle(machine, error) : code;
	return code == 0 && !machine->no_part_waits ? parts_settle(machine, error) : code;
}

int machine_apply(struct machine *machine, uint64_t index, uint64_t term, const Log__Entry *command,
                  struct error *error)
{
	struct session *session;
	struct answer answer = {0};
	assert(machine->open);
	assert(index == machine->applied_index + 1);
	assert(command->stamp > machine->last_stamp);
	machine->within = true;
	machine->applied_index = index;
	machine->applied_term = term;
	machine_clock_advance(machine, command->stamp);
	machine->signals_taken = 0;
	machine->drop_steps = 0;
	bool gains_endpoints = machine->version < FEATURE_ENDPOINTS && command->machine_version >= FEATURE_ENDPOINTS;
	bool gains_task_builds = machine->version < FEATURE_TASK_BUILDS && command->machine_version >= FEATURE_TASK_BUILDS;
	bool gains_references = (machine->version < FEATURE_REFERENCES && command->machine_version >= FEATURE_REFERENCES) ||
	                        (machine->version < FEATURE_PEOPLE && command->machine_version >= FEATURE_PEOPLE) ||
	                        (machine->version < FEATURE_JOB_RESULTS && command->machine_version >= FEATURE_JOB_RESULTS);
	bool gains_unreadable = machine->version < FEATURE_UNREADABLE_FIELDS &&
	                        command->machine_version >= FEATURE_UNREADABLE_FIELDS;
	bool gains_bridge = machine->version < FEATURE_KAFKA_BRIDGE && command->machine_version >= FEATURE_KAFKA_BRIDGE;
	bool gains_events = machine->version < FEATURE_EVENT_LOG && command->machine_version >= FEATURE_EVENT_LOG;
	bool gains_limits = machine->version < FEATURE_TASK_LIMITS && command->machine_version >= FEATURE_TASK_LIMITS;
	bool gains_holds = machine->version < FEATURE_HELD_FAILURES && command->machine_version >= FEATURE_HELD_FAILURES;
	if (machine->version < FEATURE_NORMAL_TEXT && command->machine_version >= FEATURE_NORMAL_TEXT)
		machine->last_old_job = machine->next_job - 1;
	if (machine->version < FEATURE_CONTAINERS && command->machine_version >= FEATURE_CONTAINERS)
		machine->last_old_unit = machine->next_unit - 1;
	if (machine->version < FEATURE_CHANGED_KINDS && command->machine_version >= FEATURE_CHANGED_KINDS &&
	    machine->next_unit > 1) { /* Limits may end now, as they do after a registration. */
		machine->queues.units_seen = 0;
		effect_add(machine, EFFECT_REGISTERED, 0);
	}
	if (command->machine_version > machine->version)
		machine->version = command->machine_version;
	catalog_recent_at(machine->catalog, index);
	int noted = group_note_term(machine, index, term);
	if (noted == 0 && gains_endpoints)
		noted = job_ports_record_all(machine);
	if (noted == 0 && gains_task_builds)
		noted = builds_record_plain_tasks(machine);
	if (noted == 0 && gains_references)
		noted = references_store_all(machine->catalog, machine->registry, machine->version);
	if (noted == 0 && gains_unreadable && machine->next_unit > 1)
		noted = catalog_meta_set_number(machine->catalog, META_LAST_LENIENT_UNIT, machine->next_unit - 1);
	if (noted == 0 && gains_limits && machine->next_unit > 1)
		noted = catalog_meta_set_number(machine->catalog, META_LAST_WRITING_UNIT, machine->next_unit - 1);
	if (noted == 0 && gains_bridge && machine->history_seq > 0)
		noted = catalog_meta_set_number(machine->catalog, META_LAST_OLD_EVENT, machine->history_seq);
	if (noted == 0 && gains_events)
		noted = events_begin_log(machine);
	if (noted == 0 && gains_holds && (noted = machine_write_calls(machine, 0)) == 0)
		noted = catalog_hold_all_failed(machine->catalog, machine->now);
	if (noted != 0)
		return error_set(error, noted, "the catalog cannot be written: %s", catalog_error(machine->catalog));
	if (command_kind(command) == COMMAND_OPEN_SESSION) {
		session_open(machine, command);
		return 0;
	}
	if (!session_admit(machine, command, &session))
		return 0;
	if (machine->version >= FEATURE_STARTED_BY)
		machine->requester = command->started_by.len != 0 ? to_slice(command->started_by)
		                                                  : command_audit_token(command);
	int code = execute(machine, command, &answer, error);
	machine->requester = SLICE("");
	if (code == 0 && (code = projects_store_outcomes(machine)) != 0)
		error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
	if (code == 0 && command->session != 0)
		session_answer(machine, session, command, answer);
	else
		text_release(answer.text);
	return code;
}

#include "node/jobs/placing_internal.h"

#include "base/hex.h"
#include "base/json.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/jobs/jobs.h"
#include "coordinator/assignment.h"
#include "coordinator/state/jobs/job_builds.h"
#include "records/bytes.h"
#include "wire/crypto/digest.h"
#include "wire/task_order.h"
#include "workflow/check/check.h"
#include "workflow/steps/command_words.h"
#include "coordinator/problems/rules.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* What a node is told to run of a job: all of it, since agents have no catalog. */

#define ELEMENTS_MAX 65536u /* of each list of an order */
#define WORKER_VARIABLES 2u

/* --- packing -------------------------------------------------------------------------------------------------------- */

static void pack_words(const struct command_word *words, uint32_t count, size_t *ret_count,
                       ProtobufCBinaryData **ret_words, struct arena *arena)
{
	*ret_words = arena_alloc(arena, count * sizeof **ret_words);
	for (uint32_t i = 0; i < count; i++)
		(*ret_words)[i] = to_bytes(words[i].literal);
	*ret_count = count;
}

static void add_variable(Clusterd__Wire__TaskOrder *order, struct slice name, struct slice value, struct arena *arena)
{
	Clusterd__Wire__TaskVariable *variable = order->env[order->n_env++] = arena_alloc(arena, sizeof *variable);
	clusterd__wire__task_variable__init(variable);
	variable->name = to_bytes(name);
	variable->value = to_bytes(value);
}

/* A worker masks the secrets in what it sends to the cluster, because only the task knows the values that it started with. */
static void add_worker_variables(const struct definition *definition, Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	const struct job_settings *settings = definition->job;
	struct buffer text = BUFFER_EMPTY;
	if (settings->worker.enabled) {
		buffer_append_decimal(&text, definition->version);
		add_variable(order, SLICE(WORKER_BUILD_VARIABLE), slice_of(arena_string(arena, buffer_slice(&text))), arena);
		buffer_clear(&text);
		buffer_append_string(&text, "CLUSTERD_TOKEN");
	}
	for (uint32_t i = 0; i < settings->secrets.count; i++)
		buffer_format(&text, "%s%.*s", text.size != 0 ? "," : "", SLICE_ARGS(settings->secrets.items[i].variable));
	if (text.size != 0)
		add_variable(order, SLICE("CLUSTERD_SECRET_VARIABLES"), slice_of(arena_string(arena, buffer_slice(&text))), arena);
	buffer_finish(&text);
}

static void add_corrections(struct slice corrections, Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_iterator members;
	struct slice name;
	struct slice value;
	json_iterate(&members, corrections);
	while (json_next(&members, &name, &value)) {
		buffer_clear(&text);
		json_unquote(&text, value);
		add_variable(order, slice_of(arena_string(arena, name)), slice_of(arena_string(arena, buffer_slice(&text))), arena);
	}
	buffer_finish(&text);
}

/* Evaluates `exec` and `env` for the arguments of the job. If an expression in them fails, so must the task: it then runs a
 * command that only reports the error. */
static void pack_command(const struct allocation *allocation, const struct machine *machine,
                         Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	enum word_form form = machine_job_word_form(machine, allocation->job);
	const struct build *build = machine_build(machine, allocation->definition);
	struct slice corrections = build != NULL && build->env != NULL ? text_slice(build->env) : SLICE("{}");
	struct slice corrected;
	const struct definition *definition = allocation->definition;
	const struct job_settings *settings = definition->job;
	struct slice args = allocation->job->args != NULL ? text_slice(allocation->job->args) : SLICE("{}");
	struct error *error = arena_alloc(arena, sizeof *error);
	const char *const report[] = {"sh", "-c", "printf '%s\\n' \"$0\" >&2; exit 1", error->text, NULL};
	const char *const *words = report;
	const struct process_variable *env = settings->env;
	if (command_variables(definition, settings->env, settings->env_count, args, form, arena, &env, error) == 0)
		command_words(definition, settings->exec, settings->exec_count, args, form, arena, &words, error);
	size_t word_count = 0;
	while (words[word_count] != NULL)
		word_count++;
	order->argv = arena_alloc(arena, word_count * sizeof *order->argv);
	for (; words[order->n_argv] != NULL; order->n_argv++)
		order->argv[order->n_argv] = bytes_of(words[order->n_argv]);
	order->env = arena_alloc(arena, (settings->env_count + json_count(corrections) + WORKER_VARIABLES) * sizeof *order->env);
	for (size_t i = 0; i < settings->env_count; i++) {
		if (!json_member(corrections, env[i].name, &corrected))
			add_variable(order, env[i].name, env[i].value, arena);
	}
	add_corrections(corrections, order, arena);
	if (!job_is_step(allocation->job)) {
		add_worker_variables(definition, order, arena);
		return;
	}
	clusterd__wire__task_call__init(order->call = arena_alloc(arena, sizeof *order->call));
	order->call->is_step = true;
	order->call->failure = bytes_of(words == report ? error->text : "");
}

static void pack_program(const struct job_program *program, Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	if (program->path.size == 0)
		return;
	Clusterd__Wire__TaskProgram *packed = order->program = arena_alloc(arena, sizeof *packed);
	clusterd__wire__task_program__init(packed);
	packed->path = to_bytes(program->path);
	packed->hash = to_bytes(program->hash);
	packed->size = program->size;
	packed->at = arena_alloc(arena, program->at_count * sizeof *packed->at);
	for (; packed->n_at < program->at_count; packed->n_at++)
		packed->at[packed->n_at] = to_bytes(program->at[packed->n_at]);
}

static void pack_lists(const struct allocation *allocation, Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	const struct job_settings *settings = allocation->definition->job;
	order->n_files = settings->file_count;
	order->files = arena_alloc(arena, order->n_files * sizeof *order->files);
	for (size_t i = 0; i < order->n_files; i++) {
		clusterd__wire__task_file__init(order->files[i] = arena_alloc(arena, sizeof *order->files[i]));
		order->files[i]->path = to_bytes(settings->files[i].path);
		order->files[i]->hash = to_bytes(settings->files[i].hash);
		order->files[i]->mode = settings->files[i].mode;
	}
	pack_program(&settings->program, order, arena);
	order->n_ports = settings->port_count;
	order->ports = arena_alloc(arena, order->n_ports * sizeof *order->ports);
	for (size_t i = 0; i < order->n_ports; i++) {
		clusterd__wire__task_port__init(order->ports[i] = arena_alloc(arena, sizeof *order->ports[i]));
		order->ports[i]->name = to_bytes(settings->ports[i].name);
		order->ports[i]->number = allocation->ports[i];
		order->assigned_ports |= (uint32_t)(settings->ports[i].number == 0) << i;
	}
}

static Clusterd__Wire__TaskCheck *pack_check(const struct job_check *check, struct arena *arena)
{
	Clusterd__Wire__TaskCheck *packed = arena_alloc(arena, sizeof *packed);
	clusterd__wire__task_check__init(packed);
	packed->kind = (uint32_t)check->kind;
	pack_words(check->exec, check->exec_count, &packed->n_exec, &packed->exec, arena);
	packed->port = check->port;
	packed->private_port = check->private_port;
	packed->path = to_bytes(check->path);
	packed->interval_ms = (uint64_t)check->interval;
	packed->timeout_ms = (uint64_t)check->timeout;
	packed->failures = check->failures;
	packed->no_restart = check->no_restart;
	packed->grace_ms = (uint64_t)check->grace;
	return packed;
}

static ProtobufCBinaryData *pack_slices(const struct slice *slices, uint32_t count, struct arena *arena)
{
	ProtobufCBinaryData *packed = arena_alloc(arena, count * sizeof *packed);
	for (uint32_t i = 0; i < count; i++)
		packed[i] = to_bytes(slices[i]);
	return packed;
}

static uint32_t isolation_elements(const struct isolation_settings *isolation)
{
	uint32_t paths = isolation->read_only_count + isolation->writable_count + container_elements(&isolation->container);
	return paths != 0 || isolation->user.size != 0 || isolation->sandbox != SANDBOX_UNSET ? paths + 1 : 0;
}

static void pack_isolation(const struct isolation_settings *isolation, Clusterd__Wire__TaskOrder *order,
                           struct arena *arena)
{
	order->registrar = isolation->registrar;
	order->trusted = isolation->trusted;
	if (isolation_elements(isolation) == 0)
		return;
	Clusterd__Wire__TaskIsolation *packed = order->isolation = arena_alloc(arena, sizeof *packed);
	clusterd__wire__task_isolation__init(packed);
	packed->user = to_bytes(isolation->user);
	packed->sandbox = isolation->sandbox;
	task_image_pack(isolation, packed, arena);
	packed->n_read_only = isolation->read_only_count;
	packed->read_only = pack_slices(isolation->read_only, isolation->read_only_count, arena);
	packed->n_writable = isolation->writable_count;
	packed->writable = pack_slices(isolation->writable, isolation->writable_count, arena);
}

struct volume_search {
	const struct job_settings *job;
	uint32_t volumes; /* Bit N is set while no job with a user of its own is known to mount volume N of that job. */
};

static bool has_own_user(const struct job_settings *job)
{
	return job->isolation.image.name.size + job->isolation.user.size != 0;
}

static void exclude_volumes_of(void *context, const struct definition *other)
{
	struct volume_search *search = context;
	if (other->kind != DEFINITION_JOB || !has_own_user(other->job))
		return;
	for (uint32_t k = 0; k < other->job->volume_count; k++) {
		const struct job_volume *volume = &other->job->volumes[k];
		for (uint32_t i = 0; volume->shared && i < search->job->volume_count; i++)
			search->volumes &= ~((uint32_t)slice_equal(search->job->volumes[i].name, volume->name) << i);
	}
}

/* An image, or a job with `user`, may need a shared volume to keep its owner. */
static uint32_t volumes_for_work_user(const struct job_settings *settings, uint32_t shared,
                                      const struct machine *machine)
{
	struct volume_search search = {settings, has_own_user(settings) ? 0 : shared};
	if (search.volumes != 0)
		registry_each_newest(machine_registry((struct machine *)(uintptr_t)machine), exclude_volumes_of,
		                     &search);
	return search.volumes;
}

static void pack_volumes(const struct allocation *allocation, const struct machine *machine,
                         Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	const struct job_settings *settings = allocation->definition->job;
	struct volume_home home;
	order->n_volumes = settings->volume_count;
	order->volumes = arena_alloc(arena, order->n_volumes * sizeof(void *));
	order->volume_seeds = arena_alloc(arena, order->n_volumes * sizeof *order->volume_seeds);
	order->volume_imports = arena_alloc(arena, order->n_volumes * sizeof *order->volume_imports);
	order->volume_subpaths = arena_alloc(arena, order->n_volumes * sizeof *order->volume_subpaths);
	for (size_t i = 0; i < order->n_volumes; i++) {
		order->volume_imports[i] = to_bytes(settings->volumes[i].import);
		order->volume_subpaths[i] = to_bytes(settings->volumes[i].subpath);
		if (settings->volumes[i].import.size + settings->volumes[i].subpath.size != 0)
			order->n_volume_imports = order->n_volume_subpaths = i + 1;
		order->volume_seeds[i] = to_bytes(settings->volumes[i].seed);
		order->n_volume_seeds = settings->volumes[i].seed.size != 0 ? i + 1 : order->n_volume_seeds;
		clusterd__wire__task_variable__init(order->volumes[i] = arena_alloc(arena, sizeof *order->volumes[i]));
		order->volumes[i]->name = to_bytes(settings->volumes[i].name);
		order->volumes[i]->value = to_bytes(settings->volumes[i].path);
		order->shared_volumes |= (uint32_t)settings->volumes[i].shared << i;
		order->read_only_volumes |= (uint32_t)settings->volumes[i].read_only << i;
		order->copied_volumes |= (uint32_t)settings->volumes[i].copy << i;
	}
	order->given_volumes = volumes_for_work_user(settings, order->shared_volumes & ~order->read_only_volumes,
	                                             machine);
	/* A task that was stopped because its volume was moved or forgotten must not create one. */
	bool known = machine_volume_home(machine, allocation->definition, allocation->task, &home) == 0;
	if (order->n_volumes > 0)
		order->created_volumes = known && !allocation->stopping ? home.created : UINT32_MAX;
	order->volume_versions = arena_alloc(arena, 2 * order->n_volumes * sizeof *order->volume_versions);
	for (size_t i = 0; i < order->n_volumes; i++) {
		order->volume_versions[order->n_volume_versions++] = known ? home.versions[i].id : UINT64_MAX;
		order->volume_versions[order->n_volume_versions++] = home.versions[i].counter;
	}
}

/* HOST:PORT of each task of a group: the host of its node, and the first port that it has. */
static void pack_hosts(const struct allocation *allocation, const struct machine *machine,
                       Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	const struct job *job = allocation->job;
	order->hosts = arena_alloc(arena, job->count * sizeof *order->hosts);
	for (uint32_t task = 0; task < job->count; task++) {
		const struct allocation *other;
		HASH_FIND(by_task, job->allocations, &task, sizeof task, other);
		const struct node_use *use = other != NULL ? machine_node(machine, other->node) : NULL;
		struct buffer text = BUFFER_EMPTY;
		if (use != NULL)
			buffer_format(&text, "%s:%u", use->host, other->ports[0]);
		order->hosts[order->n_hosts++] = bytes_of(arena_string(arena, buffer_slice(&text)));
		buffer_finish(&text);
	}
}

static void pack_prepare(const struct definition *definition, const struct machine *machine,
                         Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	order->prepare = to_bytes(definition->job->worker.prepare);
	order->prepare_hash = definition->fingerprint;
	order->kept_builds = arena_alloc(arena, definition->version * sizeof *order->kept_builds);
	for (const struct build *build = machine_builds(machine); build != NULL; build = build->hh.next) {
		if (slice_equal(build->definition->name, definition->name) && build->definition->version < definition->version)
			order->kept_builds[order->n_kept_builds++] = build->definition->version;
	}
}

/* Whether even a strict node runs the job without a sandbox. A version of the ingress from before `trusted` has a stored
 * approval instead. The node itself recognizes the jobs of backups. */
static bool is_approved(const struct machine *machine, const struct definition *definition)
{
	const struct isolation_settings *isolation = &definition->job->isolation;
	char name[INGRESS_SECRET_NAME_MAX];
	if (isolation->registrar != REGISTRAR_UNRECORDED)
		return isolation->trusted &&
		       (slice_is(definition->name, INGRESS_JOB) || slice_is(definition->name, ISSUER_JOB) ||
		        slice_is(definition->name, CERTIFICATES_JOB));
	snprintf(name, sizeof name, INGRESS_SECRET_PREFIX INGRESS_APPROVAL "%.*s@%u", SLICE_ARGS(definition->name),
	         definition->version);
	return machine_secret(machine, slice_of(name)).size != 0;
}

#define PACK(name, kind, ...) \
	order->SETTING_##kind##_FIELD(name) = (__typeof__(order->SETTING_##kind##_FIELD(name)))settings->name;

Clusterd__Wire__TaskOrder *task_order_pack(const struct allocation *allocation, const struct machine *machine,
                                           struct arena *arena)
{
	const struct definition *definition = allocation->definition;
	const struct job_settings *settings = definition->job;
	Clusterd__Wire__TaskOrder *order = arena_alloc(arena, sizeof *order);
	clusterd__wire__task_order__init(order);
	order->id = allocation->id;
	order->job = allocation->job->id;
	order->job_name = to_bytes(definition->name);
	order->version = definition_version(definition);
	order->task = job_task_index(allocation->job, allocation->task);
	order->count = allocation->job->count;
	order->attempt = allocation->attempt;
	order->begun = allocation->phase == ALLOCATION_RUNS;
	pack_command(allocation, machine, order, arena);
	pack_lists(allocation, order, arena);
	order->check = pack_check(&settings->check, arena);
	order->serving_check = settings->serves.kind != JOB_CHECK_NONE ? pack_check(&settings->serves, arena) : NULL;
	order->keys = to_bytes(settings->keys);
	order->access = settings->access;
	if (allocation->resources != NULL)
		order->resources = to_bytes(text_slice(allocation->resources));
	pack_volumes(allocation, machine, order, arena);
	order->host_paths = to_bytes(host_paths_pack(allocation, machine, arena));
	pack_isolation(&settings->isolation, order, arena);
	order->approved = settings->isolation.sandbox == SANDBOX_OFF && is_approved(machine, definition);
	if (settings->group)
		pack_hosts(allocation, machine, order, arena);
	order->stop_signal = (uint32_t)settings->stop_signal;
	order->timeout_signal = (uint32_t)settings->timeout_signal;
	order->timeout_signal_before_ms = (uint64_t)settings->timeout_signal_before;
	order->stop_alone = settings->stop_alone;
	JOB_SETTINGS(SETTING_SKIP, PACK, SETTING_SKIP)
	order->batch = job_kind(allocation->job) == JOB_BATCH;
	order->serves = settings->worker.enabled;
	if (settings->worker.prepare.size != 0)
		pack_prepare(definition, machine, order, arena);
	order->fence_ms = settings->fence ? (uint64_t)settings->lost_after : 0;
	if (allocation->job->call.of.instance != 0) {
		order->output = (uint32_t)allocation->job->call.form + 1;
		order->output_max = machine_settings(machine)->value_max;
	} else if (order->batch && allocation->job->parent == 0) {
		/* The node keeps all output. The runs of a periodic job would fill its disk while nobody watches. */
		order->keeps_output = true;
	}
	return order;
}

void task_order_print_trial(const struct definition *definition, const struct machine *machine, struct buffer *out)
{
	const struct job_settings *settings = definition->job;
	Clusterd__Wire__TaskOrder trial = CLUSTERD__WIRE__TASK_ORDER__INIT, *order = &trial;
	Clusterd__Wire__TaskIsolation none = CLUSTERD__WIRE__TASK_ISOLATION__INIT;
	struct arena arena = {0};
	order->isolation = &none;
	if (resource_request_count(&settings->resources, SLICE(RESOURCE_GPU)) > 0)
		order->resources = BYTES(RESOURCE_GPU "=0"); /* the node checks only that it has any */
	pack_isolation(&settings->isolation, order, &arena);
	order->approved = settings->isolation.sandbox == SANDBOX_OFF && is_approved(machine, definition);
	JOB_SETTINGS(SETTING_SKIP, PACK, SETTING_SKIP)
	uint8_t *packed = arena_alloc(&arena, clusterd__wire__task_order__get_packed_size(order));
	hex_append(out, packed, clusterd__wire__task_order__pack(order, packed));
	arena_finish(&arena);
}

static size_t packed_isolation_elements(const Clusterd__Wire__TaskIsolation *packed)
{
	return 1 + packed->n_read_only + packed->n_writable + packed->n_mounts + packed->n_ulimits + packed->n_sysctls;
}

size_t task_order_elements(const Clusterd__Wire__TaskOrder *order)
{
	return (order->call != NULL || order->personal != NULL ? 2u : 1u) + order->n_argv + order->n_env + order->n_files + order->n_hosts +
	       order->n_ports + (order->templates != NULL ? 1 + order->templates->n_files : 0) +
	       (order->isolation != NULL ? packed_isolation_elements(order->isolation) : 0) + order->n_volumes +
	       order->n_volume_imports + order->n_volume_subpaths + order->n_volume_seeds +
	       (order->serving_check != NULL ? 1 + order->serving_check->n_exec : 0) +
	       (order->check != NULL ? order->check->n_exec : 0) + (order->program != NULL ? order->program->n_at : 0);
}

int task_order_check(const struct job_settings *settings, uint32_t tasks, struct error *error)
{
	uint64_t own = UINT64_C(1) + settings->exec_count + settings->env_count + settings->file_count +
	               settings->port_count + isolation_elements(&settings->isolation) + settings->check.exec_count +
	               settings->program.at_count + settings->serves.exec_count;
	if (own > TASK_ORDER_ELEMENTS_MAX)
		return error_set(error, ERR_LIMIT,
		                 "a task has %" PRIu64
		                 " arguments, variables, files and ports in total; the limit is %u",
		                 own, TASK_ORDER_ELEMENTS_MAX);
	if (settings->group && tasks > TASK_ORDER_ELEMENTS_MAX - own)
		return error_set(error, ERR_LIMIT,
		                 "a task group of %u tasks is too large: each task receives the addresses of all "
		                 "others, which limits this group to %u",
		                 tasks, (unsigned)(TASK_ORDER_ELEMENTS_MAX - own));
	return 0;
}

/* --- validating ----------------------------------------------------------------------------------------------------- */

static bool check_is_valid(const Clusterd__Wire__TaskCheck *check)
{
	return check == NULL || check->kind == JOB_CHECK_NONE ||
	       (check->kind <= JOB_CHECK_IMAGE && check->n_exec <= ELEMENTS_MAX && check->interval_ms <= JOB_DELAY_MAX &&
	        check->timeout_ms <= JOB_DELAY_MAX && check->grace_ms <= JOB_DELAY_MAX);
}

static bool program_is_valid(const Clusterd__Wire__TaskProgram *program)
{
	return program == NULL ||
	       (check_path_fault(to_slice(program->path)) == NULL && memchr(to_slice(program->path).data, '/', program->path.len) == NULL &&
	        digest_is_hex(to_slice(program->hash)) && program->size > 0 && program->size <= JOB_PROGRAM_SIZE_MAX);
}

static bool paths_are_valid(const ProtobufCBinaryData *paths, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (!isolation_path_is_valid(to_slice(paths[i])))
			return false;
	}
	return count <= ISOLATION_PATHS_MAX;
}

static bool isolation_is_valid(const Clusterd__Wire__TaskIsolation *isolation)
{
	return isolation == NULL ||
	       (isolation->sandbox <= SANDBOX_OFF &&
	        (isolation->user.len == 0 || isolation_image_user_is_valid(to_slice(isolation->user))) &&
	        paths_are_valid(isolation->read_only, isolation->n_read_only) &&
	        paths_are_valid(isolation->writable, isolation->n_writable) && task_image_is_valid(isolation));
}

bool task_order_read_trial(struct slice hex, struct buffer *packed)
{
	static const char digits[] = "0123456789abcdef";
	for (size_t i = 0; i + 1 < hex.size; i += 2) {
		const char *high = memchr(digits, hex.data[i], 16), *low = memchr(digits, hex.data[i + 1], 16);
		if (high == NULL || low == NULL)
			return false;
		buffer_append_char(packed, (char)((high - digits) * 16 + (low - digits)));
	}
	Clusterd__Wire__TaskOrder *order = clusterd__wire__task_order__unpack(NULL, packed->size, (uint8_t *)packed->data);
	bool valid = order != NULL && order->isolation != NULL && isolation_is_valid(order->isolation);
	clusterd__wire__task_order__free_unpacked(order, NULL);
	return valid;
}

static bool volumes_are_valid(const Clusterd__Wire__TaskOrder *order)
{
	if (order->n_volumes > JOB_VOLUMES_MAX || (order->n_volumes > 0 && !volume_name_is_valid(to_slice(order->job_name))))
		return false;
	for (size_t i = 0; i < order->n_volumes; i++) {
		const struct job_volume volume = task_volume(order, i);
		if (!volume_name_is_valid(volume.name) || !volume_path_is_valid(volume.path) ||
		    (volume.import.size != 0 && !volume_import_is_valid(volume.import)) ||
		    (volume.subpath.size != 0 && check_path_fault(volume.subpath) != NULL) ||
		    (volume.seed.size != 0 && check_path_fault(volume.seed) != NULL))
			return false;
	}
	return true;
}

/* The node builds paths from these two fields. */
static bool call_is_valid(const Clusterd__Wire__TaskCall *call)
{
	return call == NULL || ((call->stdin_path.len == 0 || check_path_fault(to_slice(call->stdin_path)) == NULL) &&
	                        (call->prepare.len == 0 || check_path_fault(to_slice(call->prepare_hash)) == NULL));
}

static bool sizes_fit(const Clusterd__Wire__TaskOrder *order)
{
	return order->n_argv > 0 && order->n_argv <= ELEMENTS_MAX && order->n_env <= ELEMENTS_MAX &&
	       order->n_files <= ELEMENTS_MAX && order->n_hosts <= JOB_COUNT_MAX && order->n_ports <= JOB_PORTS_MAX &&
	       order->output <= TASK_OUTPUT_UNIT && order->timeout_signal <= INT8_MAX &&
	       order->timeout_signal_before_ms <= order->timeout_ms && order->stop_signal <= INT8_MAX &&
	       order->stop_grace_ms <= JOB_DELAY_MAX && order->fence_ms <= JOB_DELAY_MAX &&
	       order->timeout_ms <= INT64_MAX / 2 && order->registrar <= REGISTRAR_ADMIN &&
	       order->access <= ACCESS_WRITE;
}

bool task_order_is_valid(const Clusterd__Wire__TaskOrder *order)
{
	struct resource_ids ids;
	if (resource_ids_parse(to_slice(order->resources), &ids, NULL) != 0)
		return false;
	for (size_t i = 0; i < order->n_ports; i++) {
		if (order->ports[i]->number > UINT16_MAX)
			return false;
	}
	return sizes_fit(order) && check_is_valid(order->check) && check_is_valid(order->serving_check) &&
	       program_is_valid(order->program) && isolation_is_valid(order->isolation) && volumes_are_valid(order) &&
	       call_is_valid(order->call);
}

static void unseal(const struct secret *secret, ProtobufCBinaryData *bytes, struct arena *arena)
{
	char *copy = arena_string(arena, to_slice(*bytes));
	links_unseal(secret, copy, bytes->len, LINKS_OF_ALL);
	bytes->data = (uint8_t *)copy;
}

void task_order_unseal(Clusterd__Wire__TaskOrder *order, const struct secret *secret, struct arena *arena)
{
	for (size_t i = 0; i < order->n_argv; i++)
		unseal(secret, &order->argv[i], arena);
	for (size_t i = 0; i < order->n_env; i++)
		unseal(secret, &order->env[i]->value, arena);
}

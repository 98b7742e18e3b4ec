/* Checks the settings `capabilities`, `allow_calls`, `ulimits` and `sysctls` of a job. Whether they are allowed is
 * decided by the node. */
#include "workflow/check/check_settings.h"

#include "base/json.h"
#include "records/capabilities.h"
#include "records/optional_calls.h"

#define SYSCTL_SIZE_MAX 200

static const char *const ulimits[CONTAINER_ULIMITS] = {
	"cpu",     "fsize", "data",  "stack",      "core",     "rss",  "nproc",  "nofile",
	"memlock", "as",    "locks", "sigpending", "msgqueue", "nice", "rtprio", "rttime",
};

static uint32_t take_capabilities(const struct setting_context *context, const struct syntax_entry *entry)
{
	static const char expected[] = "names of capabilities, such as \"NET_RAW\"";
	struct slice *names;
	uint32_t count = 0;
	uint32_t set = 0;
	setting_texts(context, &entry->key, entry->value, expected, CAPABILITIES, &names, &count);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t number = 0;
		while (number < CAPABILITIES && !slice_is(names[i], capability_name(number)) &&
		       !slice_is(names[i], capability_name(number) + strlen("CAP_")))
			number++;
		if (number < CAPABILITIES)
			set |= 1U << number;
		else if (slice_is(names[i], "ALL") && slice_is(entry->key.text, "drop"))
			set = UINT32_MAX;
		else
			diagnostics_error(context->checker->diagnostics, entry->value->span,
			                  "%.*s is not a capability that a task can have", SLICE_ARGS(names[i]));
	}
	return set;
}

void job_capabilities(struct setting_context *context, const struct syntax_setting *setting)
{
	struct container_settings *container = &context->definition->job->isolation.container;
	job_need_image(context, &setting->key);
	if (!job_container_object(context, setting, "an object such as {add: [\"NET_RAW\"], drop: [\"CHOWN\"]}", 2))
		return;
	for (uint32_t i = 0; i < setting->value->entry_count; i++) {
		const struct syntax_entry *entry = &setting->value->entries[i];
		if (slice_is(entry->key.text, "add"))
			container->confinement.added_capabilities |= take_capabilities(context, entry);
		else if (slice_is(entry->key.text, "drop"))
			container->confinement.dropped_capabilities |= take_capabilities(context, entry);
		else
			diagnostics_error(context->checker->diagnostics, entry->key.span,
			                  "`capabilities` has add and drop, but no `%.*s`",
			                  SLICE_ARGS(entry->key.text));
	}
}

void job_allow_calls(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const known[OPTIONAL_CALLS] = {
		[OPTIONAL_AF_ALG] = "AF_ALG",
		[OPTIONAL_PERSONALITY] = "personality",
		[OPTIONAL_MBIND] = "mbind",
		[OPTIONAL_GET_MEMPOLICY] = "get_mempolicy",
		[OPTIONAL_SET_MEMPOLICY] = "set_mempolicy",
		[OPTIONAL_SET_MEMPOLICY_HOME_NODE] = "set_mempolicy_home_node",
		[OPTIONAL_PROCESS_MADVISE] = "process_madvise",
		[OPTIONAL_QUOTACTL_FD] = "quotactl_fd",
		[OPTIONAL_LOOKUP_DCOOKIE] = "lookup_dcookie",
		[OPTIONAL_LSM_GET_SELF_ATTR] = "lsm_get_self_attr",
		[OPTIONAL_LSM_SET_SELF_ATTR] = "lsm_set_self_attr",
		[OPTIONAL_LSM_LIST_MODULES] = "lsm_list_modules",
		[OPTIONAL_OPEN_TREE_ATTR] = "open_tree_attr",
		[OPTIONAL_USTAT] = "ustat",
		[OPTIONAL_SYSFS] = "sysfs",
	};
	struct slice *names;
	uint32_t count = 0;
	job_need_image(context, &setting->key);
	setting_texts(context, &setting->key, setting->value, "a list such as [\"AF_ALG\", \"mbind\"]", OPTIONAL_CALLS,
	              &names, &count);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t number = 0;
		while (number < OPTIONAL_CALLS && !slice_is(names[i], known[number]))
			number++;
		if (number < OPTIONAL_CALLS)
			context->definition->job->isolation.container.confinement.allowed_calls |= 1U << number;
		else
			diagnostics_error(
				context->checker->diagnostics, setting->value->span,
				"`allow_calls` cannot allow %.*s; the manual's page on images lists what it can",
				SLICE_ARGS(names[i]));
	}
}

static bool take_limit(const struct syntax_value *value, uint64_t *ret_limit)
{
	long long number;
	if (slice_is(value->text, "unlimited"))
		*ret_limit = ULIMIT_UNLIMITED;
	else if (value->kind == SYNTAX_VALUE_NUMBER && json_integer(value->text, 0, INT64_MAX, &number) == 0)
		*ret_limit = (uint64_t)number;
	else
		return false;
	return true;
}

void job_ulimits(struct setting_context *context, const struct syntax_setting *setting)
{
	struct container_settings *container = &context->definition->job->isolation.container;
	job_need_image(context, &setting->key);
	if (!job_container_object(context, setting, "an object such as {nofile: 65536}", CONTAINER_ULIMITS))
		return;
	container->ulimits = arena_alloc(&context->checker->unit->arena,
	                                 CONTAINER_ULIMITS * sizeof *container->ulimits);
	for (uint32_t i = 0; i < setting->value->entry_count; i++) {
		const struct syntax_entry *entry = &setting->value->entries[i];
		const struct syntax_value *value = entry->value;
		struct container_ulimit *limit = &container->ulimits[container->ulimit_count++];
		bool pair = value->kind == SYNTAX_VALUE_LIST && value->item_count == 2;
		while (limit->resource < CONTAINER_ULIMITS && !slice_is(entry->key.text, ulimits[limit->resource]))
			limit->resource++;
		if (limit->resource == CONTAINER_ULIMITS)
			diagnostics_error(context->checker->diagnostics, entry->key.span,
			                  "`%.*s` is not a limit such as nofile, nproc, memlock, core or stack",
			                  SLICE_ARGS(entry->key.text));
		else if (!take_limit(pair ? value->items[0] : value, &limit->soft) ||
		         !take_limit(pair ? value->items[1] : value, &limit->hard) || limit->soft > limit->hard)
			setting_refuse(context, &entry->key, value,
			               "a number, unlimited, or [SOFT, HARD] with SOFT up to HARD");
	}
}

static bool starts_with(struct slice text, const char *prefix)
{
	return text.size >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

bool container_sysctl_is_valid(const struct container_sysctl *sysctl)
{
	struct slice name = sysctl->name;
	for (size_t i = 0; i < name.size; i++) {
		if (name.data[i] == '\0' || strchr("abcdefghijklmnopqrstuvwxyz0123456789_.", name.data[i]) == NULL)
			return false;
	}
	return name.size <= SYSCTL_SIZE_MAX && sysctl->value.size > 0 && sysctl->value.size <= SYSCTL_SIZE_MAX &&
	       (starts_with(name, "net.") || starts_with(name, "fs.mqueue.") || starts_with(name, "kernel.shm") ||
	        starts_with(name, "kernel.msg") || slice_is(name, "kernel.sem"));
}

void job_sysctls(struct setting_context *context, const struct syntax_setting *setting)
{
	struct isolation_settings *isolation = &context->definition->job->isolation;
	struct container_settings *container = &isolation->container;
	struct unit *unit = context->checker->unit;
	job_need_image(context, &setting->key);
	if (!job_container_object(context, setting, "an object such as {\"net.core.somaxconn\": 1024}",
	                          CONTAINER_SYSCTLS_MAX))
		return;
	container->sysctls = arena_alloc(&unit->arena, setting->value->entry_count * sizeof *container->sysctls);
	for (uint32_t i = 0; i < setting->value->entry_count; i++) {
		const struct syntax_entry *entry = &setting->value->entries[i];
		struct container_sysctl *sysctl = &container->sysctls[container->sysctl_count++];
		*sysctl = (struct container_sysctl){unit_keep(unit, entry->key.text),
		                                    unit_keep(unit, entry->value->text)};
		if (entry->value->kind != SYNTAX_VALUE_NUMBER &&
		    !setting_text(context, &entry->key, entry->value, "a number or a text", &sysctl->value))
			continue;
		if (!container_sysctl_is_valid(sysctl))
			diagnostics_error(
				context->checker->diagnostics, entry->key.span,
				"a task can only give a short value to net.*, fs.mqueue.*, kernel.shm*, kernel.msg* "
				"and kernel.sem");
		else if (starts_with(sysctl->name, "net.") && !isolation->network)
			diagnostics_error(
				context->checker->diagnostics, entry->key.span,
				"this would change the host's network; a port with `to` gives the task its own");
	}
}

/* Checks the settings that a service of a Compose file needs besides those of any image: `project`, `directory`,
 * `host_name`, `hosts`, `read_only_root`, `restart_on_success`, `end_alone` and `outbound`. Any job may use them. */
#include "workflow/check/check_settings.h"

#include "overlay/ipv4.h"

#define HOST_NAME_SIZE_MAX 64 /* of the kernel */
#define HOSTS_NAME_SIZE_MAX 253

void job_project(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char expected[] = "two texts of up to 256 bytes, as in {name: \"shop\", service: \"db\"}";
	struct job_settings *job = context->definition->job;
	const struct syntax_value *value = setting->value;
	bool valid = value->kind == SYNTAX_VALUE_OBJECT && value->entry_count == 2;
	for (uint32_t i = 0; valid && i < value->entry_count; i++) {
		const struct syntax_entry *entry = &value->entries[i];
		struct slice *text = slice_is(entry->key.text, "name")      ? &job->project
		                     : slice_is(entry->key.text, "service") ? &job->project_service
		                                                            : NULL;
		if (text != NULL && !setting_text(context, &entry->key, entry->value, "a text in quotes", text))
			return;
		valid = text != NULL && text->size > 0 && text->size <= PROJECT_TEXT_SIZE_MAX;
	}
	if (!valid)
		setting_refuse(context, &setting->key, value, expected);
}

void job_restart_on_success(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	if (!job->restart_on_success && job->type == JOB_SERVICE && !job->end_alone &&
	    (job->count != 1 || job->worker.enabled))
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "only a service with one task can have `restart_on_success = false`");
}

void job_end_alone(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	if (job->end_alone && (job->group || job->worker.enabled))
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "the tasks of a group or a worker job cannot end alone");
}

static struct container_settings *begin(const struct setting_context *context, const struct syntax_setting *setting)
{
	job_need_image(context, &setting->key);
	return &context->definition->job->isolation.container;
}

void job_directory(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char expected[] = "image, or an absolute path in quotes without `.`, `..` or `//`";
	struct container_settings *container = begin(context, setting);
	container->image_directory = setting->value->kind == SYNTAX_VALUE_LOWER &&
	                             slice_is(setting->value->text, "image");
	if (!container->image_directory &&
	    setting_text(context, &setting->key, setting->value, expected, &container->directory) &&
	    !slice_is(container->directory, "/") && !isolation_path_is_valid(container->directory))
		setting_refuse(context, &setting->key, setting->value, expected);
}

void job_read_only_root(struct setting_context *context, const struct syntax_setting *setting)
{
	begin(context, setting)->confinement.read_only_root = setting_switch(context, &setting->key, setting->value);
}

static bool is_host(struct slice name, size_t most)
{
	for (size_t i = 0; i < name.size; i++) {
		char c = name.data[i];
		if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') &&
		    (i == 0 || (c != '-' && c != '_' && c != '.')))
			return false;
	}
	return name.size > 0 && name.size <= most;
}

bool container_host_name_is_valid(struct slice name)
{
	return is_host(name, HOST_NAME_SIZE_MAX);
}

static void need_network(const struct setting_context *context, const struct syntax_setting *setting)
{
	if (settings_get(context, "network") == NULL)
		diagnostics_error(context->checker->diagnostics, setting->key.span, "`%.*s` needs `network`",
		                  SLICE_ARGS(setting->key.text));
}

void job_outbound(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	need_network(context, setting);
	job->networks.closed = !setting_switch(context, &setting->key, setting->value);
	if (job->networks.closed && job->worker.enabled)
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "a worker must reach its node, so it cannot have `outbound = false`");
}

void job_host_name(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char expected[] = "a name of up to 64 letters, digits, `.`, `-` and `_`, in quotes";
	struct container_settings *container = begin(context, setting);
	need_network(context, setting);
	if (setting_text(context, &setting->key, setting->value, expected, &container->host_name) &&
	    !container_host_name_is_valid(container->host_name))
		setting_refuse(context, &setting->key, setting->value, expected);
}

void job_hosts(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char expected[] = "host names with IPv4 addresses, such as {\"mail.example.com\": \"192.0.2.7\"}";
	struct container_settings *container = begin(context, setting);
	struct buffer lines = BUFFER_EMPTY;
	need_network(context, setting);
	if (!job_container_object(context, setting, expected, CONTAINER_HOSTS_MAX))
		return;
	for (uint32_t i = 0; i < setting->value->entry_count; i++) {
		const struct syntax_entry *entry = &setting->value->entries[i];
		struct slice text;
		uint32_t address;
		if (!setting_text(context, &setting->key, entry->value, expected, &text))
			continue;
		if (!is_host(entry->key.text, HOSTS_NAME_SIZE_MAX) || !ipv4_parse(text, &address))
			setting_refuse(context, &setting->key, entry->value, expected);
		buffer_format(&lines, "%.*s\t%.*s\n", SLICE_ARGS(text), SLICE_ARGS(entry->key.text));
	}
	container->hosts = slice_of(arena_string(&context->checker->unit->arena, slice_of(buffer_string(&lines))));
	buffer_finish(&lines);
}

/* Checks the settings `route` and `metrics`, which tell a proxy and Prometheus about a job's tasks
 * (http/routes_discovery.c). Their texts become part of a Traefik rule, so only harmless characters are allowed. */
#include "workflow/check/check_settings.h"

#define TEXT_SIZE_MAX 253

static bool consists_of(struct slice text, const char *punctuation)
{
	for (size_t i = 0; i < text.size; i++) {
		char c = text.data[i];
		if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') &&
		    strchr(punctuation, c) == NULL)
			return false;
	}
	return text.size > 0 && text.size <= TEXT_SIZE_MAX;
}

static void take_entry(const struct setting_context *context, const struct syntax_entry *entry, bool route,
                       struct job_target *target)
{
	static const char host[] = "a host name such as \"shop.example.com\"";
	static const char path[] = "a path that starts with /, of letters, digits and -._~/";
	struct diagnostics *diagnostics = context->checker->diagnostics;
	const struct syntax_name *key = &entry->key;
	if (slice_is(key->text, "port")) {
		if (setting_text(context, key, entry->value, "the name of a port, in quotes", &target->port) &&
		    job_port_named(context->definition->job, target->port) < 0)
			diagnostics_error(diagnostics, entry->value->span, "`ports` has no port `%.*s`",
			                  SLICE_ARGS(target->port));
	} else if (route && slice_is(key->text, "host")) {
		if (setting_text(context, key, entry->value, host, &target->host) && !consists_of(target->host, "-._"))
			setting_refuse(context, key, entry->value, host);
	} else if (slice_is(key->text, "path")) {
		if (setting_text(context, key, entry->value, path, &target->path) &&
		    (!consists_of(target->path, "-._~/") || target->path.data[0] != '/'))
			setting_refuse(context, key, entry->value, path);
	} else {
		diagnostics_error(diagnostics, key->span, "`%s has %sport and path, not `%.*s`",
		                  route ? "route`" : "metrics`", route ? "host, " : "", SLICE_ARGS(key->text));
	}
}

void job_target(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	const struct syntax_value *value = setting->value;
	bool route = slice_is(setting->key.text, "route");
	struct job_target *target = route ? &job->route : &job->metrics;
	size_t errors = context->checker->diagnostics->error_count;
	for (uint32_t i = 0; value->kind == SYNTAX_VALUE_OBJECT && i < value->entry_count; i++)
		take_entry(context, &value->entries[i], route, target);
	if (context->checker->diagnostics->error_count == errors &&
	    (target->port.size == 0 || (route && target->host.size + target->path.size == 0)))
		setting_refuse(context, &setting->key, value,
		               route ? "a port, and a host or path: {host: \"shop.example.com\", port: \"http\"}"
		                     : "a port, and optionally a path: {port: \"http\"}");
}

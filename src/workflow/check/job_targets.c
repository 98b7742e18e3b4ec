/* Checks the settings `route` and `metrics`, which tell the ingress, Traefik and Prometheus about a job's tasks
 * (http/routes/routes_discovery.c). Their texts become part of a Traefik rule, so only harmless characters are allowed. */
#include "workflow/check/check_settings.h"

#include "base/json_writer.h"
#include "workflow/jobs/route.h"
#include "workflow/types/quantity.h"

#define TEXT_SIZE_MAX 253
#define HEADER_VALUE_SIZE_MAX 4096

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

static bool starts_with(struct slice text, const char *prefix)
{
	return text.size > strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

static void take_host(const struct setting_context *context, const struct syntax_entry *entry, struct slice *host)
{
	static const char due[] = "a host name such as \"shop.example.com\"";
	if (!setting_text(context, &entry->key, entry->value, due, host))
		return;
	size_t wildcard = starts_with(*host, "*.") ? 2 : 0;
	if (!consists_of((struct slice){host->data + wildcard, host->size - wildcard}, "-._"))
		setting_refuse(context, &entry->key, entry->value, due);
	else if (wildcard != 0)
		check_needs_version(context->checker, FEATURE_INGRESS, entry->value->span, "a wildcard host");
}

static void take_redirect(const struct setting_context *context, const struct syntax_entry *entry, struct slice *url)
{
	static const char due[] = "a URL without a query, such as \"https://example.com\"";
	check_needs_version(context->checker, FEATURE_INGRESS, entry->key.span, "`redirect`");
	if (setting_text(context, &entry->key, entry->value, due, url) &&
	    (!consists_of(*url, "-._~/:%[]") || !(starts_with(*url, "https://") || starts_with(*url, "http://"))))
		setting_refuse(context, &entry->key, entry->value, due);
}

static bool is_header_value(struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] < ' ' || text.data[i] > '~')
			return false;
	}
	return text.size > 0 && text.size <= HEADER_VALUE_SIZE_MAX;
}

static bool is_header_of_proxy(struct slice name)
{
	static const char *const names[] = {"connection", "content-length",  "transfer-encoding", "upgrade",
	                                    "host",       "x-forwarded-for", "x-forwarded-host",  "x-forwarded-proto"};
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		if (slice_is_any_case(name, names[i]))
			return true;
	}
	return false;
}

static void take_headers(const struct setting_context *context, const struct syntax_entry *entry,
                         struct json_writer *json)
{
	static const char due[] = "a text in quotes, of 1 to 4096 printable ASCII characters";
	const struct syntax_value *value = entry->value;
	if (value->kind != SYNTAX_VALUE_OBJECT || value->entry_count > ROUTE_HEADERS_MAX) {
		setting_refuse(context, &entry->key, value,
		               "up to 16 headers, such as {\"X-Frame-Options\": \"DENY\"}");
		return;
	}
	json_write_key(json, entry->key.text);
	json_begin_object(json, NULL);
	for (const struct syntax_entry *header = value->entries; header < value->entries + value->entry_count;
	     header++) {
		struct slice text;
		if (!consists_of(header->key.text, "-_") || is_header_of_proxy(header->key.text))
			diagnostics_error(
				context->checker->diagnostics, header->key.span,
				"a route cannot set this header; use a name of letters, digits and `-` that the "
				"proxy does not set itself");
		if (!setting_text(context, &header->key, header->value, due, &text))
			continue;
		if (!is_header_value(text))
			setting_refuse(context, &header->key, header->value, due);
		json_write_key(json, header->key.text);
		json_write_slice(json, NULL, text);
	}
	json_end_object(json);
}

static void take_timeout(const struct setting_context *context, const struct syntax_entry *entry,
                         struct json_writer *json)
{
	static const msec seconds[] = ROUTE_TIMEOUT_SECONDS;
	msec timeout;
	if (!setting_duration(context, &entry->key, entry->value, 1, DURATION_MAX_MS, &timeout))
		return;
	for (size_t i = 0; i < sizeof seconds / sizeof *seconds; i++) {
		if (timeout == seconds[i] * 1000) {
			json_write_int(json, "timeout_ms", timeout);
			return;
		}
	}
	setting_refuse(context, &entry->key, entry->value, ROUTE_TIMEOUTS_TEXT);
}

static void take_max_body(const struct setting_context *context, const struct syntax_entry *entry,
                          struct json_writer *json)
{
	static const char due[] = "a size from 1KiB to 1TiB";
	struct slice text = entry->value->text;
	uint64_t bytes;
	if (entry->value->kind == SYNTAX_VALUE_STRING && !setting_text(context, &entry->key, entry->value, due, &text))
		return;
	if (quantity_bytes(text, UINT64_C(1) << ROUTE_BODY_BITS_MAX, &bytes) && bytes >> ROUTE_BODY_BITS_MIN != 0)
		json_write_uint(json, "max_body", bytes);
	else
		setting_refuse(context, &entry->key, entry->value, due);
}

/* Returns false if the entry is no option. */
static bool take_option(const struct setting_context *context, const struct syntax_entry *entry,
                        struct job_target *route, struct json_writer *json)
{
	static const char secret[] = "the name of a secret, in quotes";
	const struct syntax_name *key = &entry->key;
	if (slice_is(key->text, "auth")) {
		if (setting_text(context, key, entry->value, secret, &route->auth) &&
		    !user_secret_name_is_valid(route->auth))
			setting_refuse(context, key, entry->value, secret);
	} else if (slice_is(key->text, "max_body")) {
		take_max_body(context, entry, json);
	} else if (slice_is(key->text, "timeout")) {
		take_timeout(context, entry, json);
	} else if (slice_is(key->text, "strip_path")) {
		json_write_bool(json, "strip_path", setting_switch(context, key, entry->value));
	} else if (slice_is(key->text, "request_headers") || slice_is(key->text, "response_headers")) {
		take_headers(context, entry, json);
	} else {
		return false;
	}
	check_needs_version(context->checker, FEATURE_ROUTE_OPTIONS, key->span, "this option of a route");
	return true;
}

static void take_entry(const struct setting_context *context, const struct syntax_entry *entry, bool route,
                       struct job_target *target)
{
	static const char path[] = "a path that starts with /, of letters, digits and -._~/";
	struct diagnostics *diagnostics = context->checker->diagnostics;
	const struct syntax_name *key = &entry->key;
	if (slice_is(key->text, "port")) {
		if (setting_text(context, key, entry->value, "the name of a port, in quotes", &target->port) &&
		    job_port_named(context->definition->job, target->port) < 0)
			diagnostics_error(diagnostics, entry->value->span, "`ports` has no port `%.*s`",
			                  SLICE_ARGS(target->port));
	} else if (route && slice_is(key->text, "host")) {
		take_host(context, entry, &target->host);
	} else if (route && slice_is(key->text, "redirect")) {
		take_redirect(context, entry, &target->redirect);
	} else if (slice_is(key->text, "path")) {
		if (setting_text(context, key, entry->value, path, &target->path) &&
		    (!consists_of(target->path, "-._~/") || target->path.data[0] != '/'))
			setting_refuse(context, key, entry->value, path);
	} else if (route && context->checker->version >= FEATURE_ROUTE_OPTIONS) {
		diagnostics_error(
			diagnostics, key->span,
			"`route` has host, redirect, port and path, not `%.*s`; its options are auth, max_body, "
			"timeout, strip_path, request_headers and response_headers",
			SLICE_ARGS(key->text));
	} else {
		diagnostics_error(diagnostics, key->span, "`%s has %sport and path, not `%.*s`",
		                  route ? "route`" : "metrics`", route ? "host, redirect, " : "",
		                  SLICE_ARGS(key->text));
	}
}

static void take_target(const struct setting_context *context, const struct syntax_name *key,
                        const struct syntax_value *value, bool route, struct job_target *target)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	size_t errors = diagnostics->error_count;
	struct buffer options = BUFFER_EMPTY;
	struct json_writer json = {.out = &options};
	bool has_options = false;
	json_begin_object(&json, NULL);
	for (uint32_t i = 0; value->kind == SYNTAX_VALUE_OBJECT && i < value->entry_count; i++) {
		if (route && take_option(context, &value->entries[i], target, &json))
			has_options = true;
		else
			take_entry(context, &value->entries[i], route, target);
	}
	json_end_object(&json);
	if (has_options)
		target->options = slice_of(arena_string(&context->checker->unit->arena, buffer_slice(&options)));
	buffer_finish(&options);
	if (diagnostics->error_count != errors)
		return;
	if (target->port.size != 0 && target->redirect.size != 0)
		diagnostics_error(diagnostics, value->span, "a route has a `port` or a `redirect`, but not both");
	else if (has_options && target->redirect.size != 0)
		diagnostics_error(diagnostics, value->span,
		                  "a route with a `redirect` has only a host and a path besides");
	else if (target->port.size + target->redirect.size == 0 ||
	         (route && target->host.size + target->path.size == 0))
		setting_refuse(context, key, value,
		               route ? "a port, and a host or path: {host: \"shop.example.com\", port: \"http\"}"
		                     : "a port, and optionally a path: {port: \"http\"}");
}

static struct slice normal_form(struct arena *arena, const struct job_target *route)
{
	struct buffer text = BUFFER_EMPTY;
	route_normal_path(route->path, true, &text);
	buffer_append_char(&text, ' ');
	route_normal_host(route->host, &text);
	char *copy = memcpy(arena_alloc(arena, text.size), text.data, text.size);
	struct slice form = {copy, text.size};
	buffer_finish(&text);
	return form;
}

void job_target(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	struct checker *checker = context->checker;
	const struct syntax_value *value = setting->value;
	bool list = value->kind == SYNTAX_VALUE_LIST;
	uint32_t count = list ? value->item_count : 1;
	size_t errors = checker->diagnostics->error_count;
	if (!slice_is(setting->key.text, "route")) {
		take_target(context, &setting->key, value, false, &job->metrics);
		return;
	}
	if (list)
		check_needs_version(checker, FEATURE_INGRESS, value->span, "a list of routes");
	if (!setting_fits(context, &setting->key, value, count, JOB_ROUTES_MAX))
		return;
	job->routes = arena_alloc(&checker->unit->arena, (count + 1) * sizeof *job->routes);
	struct slice *forms = arena_alloc(&checker->unit->arena, (count + 1) * sizeof *forms);
	for (job->route_count = 0; job->route_count < count; job->route_count++) {
		const struct syntax_value *item = list ? value->items[job->route_count] : value;
		struct job_target *route = &job->routes[job->route_count];
		take_target(context, &setting->key, item, true, route);
		forms[job->route_count] = normal_form(&checker->unit->arena, route);
		for (uint32_t i = 0; i < job->route_count; i++) {
			if (checker->diagnostics->error_count == errors &&
			    slice_equal(forms[i], forms[job->route_count]))
				diagnostics_error(checker->diagnostics, item->span,
				                  "an earlier route has the same host and path");
		}
	}
}

/* Translates networks, the names of a service in them, and published ports. */
#include "apps/compose/internal.h"

#include "overlay/ipv4.h"
#include "workflow/jobs/job.h"

#include <strings.h>

static const char *network_name(struct translator *translator, const char *name)
{
	char *lower = arena_string(translator->arena, slice_of(name));
	for (char *at = lower; *at != '\0'; at++)
		*at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
	return safe_name(translator->arena, lower, "-_", NETWORK_NAME_SIZE_MAX);
}

static const char *network_of(struct translator *translator, const char *key)
{
	const char *project = translator->project->name;
	struct value *network = value_get(value_get(translator->root, "networks"), key);
	const char *name = value_string(network, "name");
	const char *usual = compose_format(translator->arena, "%s_%s", project, key);
	const char *driver = value_peek(network, "driver")->text;
	bool is_external = value_get(network, "external")->kind == JSON_TRUE;
	value_get(network, "attachable");
	if (strcmp(driver, "bridge") == 0 || strcmp(driver, "overlay") == 0)
		value_get(network, "driver");
	name = name[0] != '\0' ? name : usual;
	name = network_name(translator, strcmp(key, "default") == 0 && strcmp(name, usual) == 0 ? project : name);
	if (is_external && !compose_words_have(&translator->project->external_networks, name))
		compose_words_add(&translator->project->external_networks, translator->arena, name);
	return name;
}

/* As under Docker, one network that is not internal is enough to reach the outside. */
static void translate_internal(struct service *service, const struct value *attachments)
{
	struct value *networks = value_get(service->translator->root, "networks");
	bool closed = attachments->count > 0 ||
	              value_get(value_peek(networks, "default"), "internal")->kind == JSON_TRUE;
	EACH (attachment, attachments)
		closed = value_get(value_peek(networks, attachment->key), "internal")->kind == JSON_TRUE && closed;
	if (closed)
		setting_set(service, "outbound", "false");
}

static void add_alias(struct service *service, struct compose_words *aliases, const char *name)
{
	if (name[0] != '\0' && service->one_off == NULL && !compose_words_have(aliases, name))
		compose_words_add(aliases, service->translator->arena, name);
}

static bool is_separator(char c)
{
	return c == '-' || c == '_';
}

/* Whether two names are distinct under Compose, but equal in a network, where a hyphen matches an underscore. */
static bool are_confused(const char *one, const char *other)
{
	size_t i = 0;
	while (one[i] != '\0' &&
	       (strncasecmp(one + i, other + i, 1) == 0 || (is_separator(one[i]) && is_separator(other[i]))))
		i++;
	return one[i] == other[i] && strcasecmp(one, other) != 0;
}

static void claim_alias(struct service *service, const char *network, const char *name)
{
	struct translator *translator = service->translator;
	struct compose_words *known = &translator->aliases;
	for (size_t i = 0; i < known->count; i += 3) {
		if (are_confused(known->all[i + 1], name) && strcmp(known->all[i], network) == 0 &&
		    strcmp(known->all[i + 2], service->value->key) != 0)
			refuse(translator, service->value,
			       "the name %s would also lead to the service %s, because a hyphen matches an underscore; "
			       "rename one of them",
			       name, known->all[i + 2]);
	}
	compose_words_add(known, translator->arena, network);
	compose_words_add(known, translator->arena, name);
	compose_words_add(known, translator->arena, service->value->key);
}

static void join(struct service *service, const char *network, struct value *attachment)
{
	struct compose_words aliases = {0};
	size_t size = strlen(service->value->key);
	add_alias(service, &aliases, service->value->key);
	add_alias(service, &aliases, value_string(service->value, "container_name"));
	add_alias(service, &aliases, value_string(service->value, "hostname"));
	value_accept(value_get(attachment, "aliases"));
	EACH (alias, value_get(attachment, "aliases"))
		add_alias(service, &aliases, alias->text);
	struct value *fixed = value_get(attachment, "ipv4_address");
	add_alias(service, &aliases, fixed->text);
	if (fixed->text[0] != '\0' && !ipv4_parse(slice_of(fixed->text), &(uint32_t){0}))
		refuse(service->translator, fixed, "it must be an IPv4 address");
	else if (fixed->text[0] != '\0')
		warn(service->translator, fixed,
		     "other services reach it there, but it cannot bind to this address, and connects from another");
	EACH (other, service->value->parent) {
		EACH (link, value_peek(other, "links")) {
			if (strncmp(link->text, service->value->key, size) == 0 && link->text[size] == ':')
				add_alias(service, &aliases, link->text + size + 1);
		}
	}
	for (size_t i = 0; i < aliases.count && i < JOB_ALIASES_MAX; i++)
		claim_alias(service, network, aliases.all[i]);
	setting_put(service, "network", network, "%s", quote_words(service->translator->arena, &aliases));
}

static const struct setting *ports_of(const struct service *service)
{
	static const struct setting none;
	const struct setting *setting = service->settings;
	while (setting != NULL && strcmp(setting->name, "ports") != 0)
		setting = setting->next;
	return setting != NULL ? setting : &none;
}

static bool in_host_network(const struct service *service)
{
	return strcmp(value_peek(service->value, "network_mode")->text, "host") == 0;
}

/* The port is given by its number or its name. */
static bool has_metrics_on(const struct service *service, long long port, const char *name)
{
	const char *text = value_peek(value_peek(service->extension, "metrics"), "port")->text;
	long long number = 0;
	return strcmp(text, name) == 0 || (json_integer(slice_of(text), 0, INT32_MAX, &number) == 0 && number == port);
}

/* As takes_new_key, for something that has no key in the file. */
static bool may_close(struct service *service, long long port)
{
	bool adopted = compose_words_have(&service->translator->input->adopted, service->value->key);
	if (adopted)
		warn(service->translator, service->value,
		     "its routed port %lld stays published until its next update; for now, use `up --force-recreate`",
		     port);
	service->job->has_new_keys = service->job->has_new_keys || !adopted;
	return !adopted;
}

/* The ports of the file are there already, so a new one is for a route or for the metrics. */
const char *translate_port_name(struct service *service, const char *number)
{
	long long port = 0;
	json_integer(slice_of(number), 0, INT32_MAX, &port);
	const char *name = compose_format(service->translator->arena, "p%lld", port);
	if (compose_words_have(&ports_of(service)->keys, name))
		return name;
	if (in_host_network(service))
		setting_put(service, "ports", name, "%lld", port);
	else
		setting_put(service, "ports", name, "{to: %lld%s}", port,
		            has_metrics_on(service, port, name) || !may_close(service, port) ? ""
		                                                                             : ", route_only: true");
	return name;
}

/* A port is published for both TCP and UDP, so two entries of the file may be one here. */
static void publish(struct service *service, struct value *port)
{
	struct translator *translator = service->translator;
	struct arena *arena = translator->arena;
	long long target = value_number(translator, value_get(port, "target"), 0);
	struct value *published = value_get(port, "published");
	struct value *host = value_get(port, "host_ip");
	long long outer = 0;
	uint32_t address = 0;
	value_accept(port); /* its name, mode and protocols only describe it */
	size_t digits = strspn(published->text, "0123456789");
	if (digits > 0)
		json_integer((struct slice){published->text, digits}, 0, INT32_MAX, &outer);
	if (published->text[digits] != '\0')
		warn(translator, published, "only the first port of the range is tried");
	if (host->text[0] != '\0' && strcmp(host->text, "::") != 0 && !ipv4_parse(slice_of(host->text), &address)) {
		warn(translator, host, "the port is not published on this address, because only IPv4 is supported");
		return;
	}
	const char *text = compose_format(
		arena, "{to: %lld%s%s}", target, outer != 0 ? compose_format(arena, ", port: %lld", outer) : "",
		address != 0 ? compose_format(arena, ", address: %s", quote(arena, host->text)) : "");
	const char *name = compose_format(arena, "p%lld", target);
	const struct setting *ports = ports_of(service);
	if (compose_words_have(&ports->values, text))
		return;
	if (ports->keys.count == JOB_PORTS_MAX) {
		refuse(translator, port->parent,
		       "a service can publish at most %u ports; publish fewer, or use network_mode: host",
		       JOB_PORTS_MAX);
		return;
	}
	if (compose_words_have(&ports->keys, name))
		name = compose_format(arena, "%s_%zu", name, ports->keys.count);
	service->job->has_fixed_port = service->job->has_fixed_port || outer != 0;
	setting_put(service, "ports", name, "%s", text);
}

static void translate_hosts(struct service *service)
{
	struct translator *translator = service->translator;
	const char *name = value_string(service->value, "hostname");
	if (name[0] != '\0')
		setting_set(service, "host_name", "%s", quote(translator->arena, name));
	EACH (host, value_get(service->value, "extra_hosts")) {
		size_t size = strcspn(host->text, "=:");
		const char *text = host->text + size + (host->text[size] != '\0');
		uint32_t address;
		host->used = true;
		if (ipv4_parse(slice_of(text), &address))
			setting_put(service, "hosts", arena_string(translator->arena, (struct slice){host->text, size}),
			            "%s", quote(translator->arena, text));
		else
			warn(translator, host, "%.*s will not resolve; give it the IPv4 address of a machine",
			     (int)size, host->text);
	}
}

/* Compose calls its containers PROJECT-SERVICE-1 and so on. The tasks of a job have such names too, but from 0, so the
 * last one is missing. An alias leads to any task, and can therefore only stand in for a single one. */
static void name_container(struct service *service)
{
	struct translator *translator = service->translator;
	struct slice json = translator->input->json;
	const char *name = compose_format(translator->arena, "%s-%s-%lld", translator->project->name,
	                                  service->value->key, service->count);
	if (service->one_off != NULL || value_peek(service->value, "container_name")->kind != JSON_NULL)
		return;
	if (service->count == 1 && strlen(name) <= NETWORK_NAME_SIZE_MAX && strstr(name, "..") == NULL)
		setting_put(service, "aliases", NULL, "%s", quote(translator->arena, name));
	else if (service->count > 0 && memmem(json.data, json.size, name, strlen(name)) != NULL)
		warn(translator, service->value, "the name %s does not resolve; the tasks are %s-0 and so on", name,
		     service->value->key);
}

void translate_networks(struct service *service)
{
	struct translator *translator = service->translator;
	struct value *mode = value_get(service->value, "network_mode");
	struct value *networks = value_get(service->value, "networks");
	struct value *ports = value_get(service->value, "ports");
	size_t refusals = translator->project->refusals.count;
	value_accept(value_get(service->value, "expose")); /* all ports are open within a network */
	value_accept(value_get(service->value, "links"));
	if (in_host_network(service)) {
		if (ports->count > 0)
			warn(translator, ports, "they have no effect with network_mode: host");
		return;
	}
	if (mode->text[0] != '\0' && strcmp(mode->text, "bridge") != 0 && strcmp(mode->text, "default") != 0)
		refuse(translator, mode,
		       "only host and bridge are supported; remove it, and reach other services by name");
	EACH (attachment, networks) {
		attachment->used = true;
		join(service, network_of(translator, attachment->key), attachment);
	}
	if (networks->count == 0)
		join(service, network_of(translator, "default"), networks);
	translate_internal(service, networks);
	name_container(service);
	translate_hosts(service);
	EACH (port, ports) {
		if (service->one_off == NULL && translator->project->refusals.count == refusals)
			publish(service, port);
		value_accept(port);
	}
}

/* Checks the settings `network` and `aliases`, and the parts of `ports` and `health` that need a network. */
#include "workflow/check/check_settings.h"

#include "overlay/ipv4.h"

#define EXPECTED \
	"a name such as \"shop\", a list of names, or names with their aliases such as {front: [\"www\"], back: []}"

static bool is_label_character(char c, bool upper)
{
	return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
	       (upper && c >= 'A' && c <= 'Z');
}

static bool is_network_name(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		if (!is_label_character(name.data[i], false))
			return false;
	}
	return name.size > 0 && name.size <= NETWORK_NAME_SIZE_MAX;
}

static bool is_alias(struct slice name)
{
	size_t label = 0;
	for (size_t i = 0; i < name.size; i++) {
		if (name.data[i] == '.' ? label == 0 : !is_label_character(name.data[i], true))
			return false;
		label = name.data[i] == '.' ? 0 : label + 1;
		if (label > NETWORK_NAME_SIZE_MAX)
			return false;
	}
	return label > 0 && name.size <= NETWORK_ALIAS_SIZE_MAX;
}

static void take_aliases(const struct setting_context *context, const struct syntax_name *key,
                         const struct syntax_value *value, struct slice **ret_aliases, uint32_t *ret_count)
{
	if ((value->kind == SYNTAX_VALUE_LIST && value->item_count == 0) ||
	    !setting_texts(context, key, value, "a list of host names such as [\"db\"]", JOB_ALIASES_MAX, ret_aliases,
	                   ret_count))
		return;
	for (uint32_t i = 0; i < *ret_count; i++) {
		if (!is_alias((*ret_aliases)[i]))
			diagnostics_error(
				context->checker->diagnostics,
				(value->kind == SYNTAX_VALUE_LIST ? value->items[i] : value)->span,
				"an alias is a host name: up to %u letters, digits, - and _ between dots, and "
				"%u in all",
				NETWORK_NAME_SIZE_MAX, NETWORK_ALIAS_SIZE_MAX);
	}
}

static struct job_network *add_network(const struct setting_context *context, struct span span, struct slice name)
{
	struct job_networks *networks = &context->definition->job->networks;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (!is_network_name(name))
		diagnostics_error(diagnostics, span,
		                  "the name of a network consists of up to %u lowercase letters, digits, - and _",
		                  NETWORK_NAME_SIZE_MAX);
	for (uint32_t i = 0; i < networks->count; i++) {
		if (slice_equal(networks->all[i].name, name))
			diagnostics_error(diagnostics, span, "this network appears twice");
	}
	networks->all[networks->count].name = unit_keep(context->checker->unit, name);
	return &networks->all[networks->count++];
}

void job_network(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	const struct syntax_value *value = setting->value;
	struct slice *names = NULL;
	uint32_t count = 0;
	job->networks.all = arena_alloc(&context->checker->unit->arena, JOB_NETWORKS_MAX * sizeof *job->networks.all);
	if (value->kind == SYNTAX_VALUE_OBJECT ? value->entry_count == 0
	                                       : value->kind == SYNTAX_VALUE_LIST && value->item_count == 0) {
		setting_refuse(context, &setting->key, value, EXPECTED);
	} else if (value->kind != SYNTAX_VALUE_OBJECT) {
		if (setting_texts(context, &setting->key, value, EXPECTED, JOB_NETWORKS_MAX, &names, &count)) {
			for (uint32_t i = 0; i < count; i++)
				add_network(context, (value->kind == SYNTAX_VALUE_LIST ? value->items[i] : value)->span,
				            names[i]);
		}
	} else if (setting_fits(context, &setting->key, value, value->entry_count, JOB_NETWORKS_MAX)) {
		for (const struct syntax_entry *entry = value->entries; entry < value->entries + value->entry_count;
		     entry++) {
			struct job_network *network = add_network(context, entry->key.span, entry->key.text);
			take_aliases(context, &entry->key, entry->value, &network->aliases, &network->alias_count);
		}
	}
	job->isolation.network = job->isolation.in_cluster_network = true;
	job_avoid_tag(context, job, TAG_NO_NETWORKS);
}

static void need_network(const struct setting_context *context, struct span span, const char *what)
{
	if (settings_get(context, "network") == NULL)
		diagnostics_error(context->checker->diagnostics, span, "%s needs `network`", what);
}

void job_aliases(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_networks *networks = &context->definition->job->networks;
	need_network(context, setting->key.span, "`aliases`");
	take_aliases(context, &setting->key, setting->value, &networks->aliases, &networks->alias_count);
}

void job_port_address(const struct setting_context *context, const struct syntax_entry *entry)
{
	static const char expected[] = "an IPv4 address of the node, such as \"127.0.0.1\"";
	struct job_settings *job = context->definition->job;
	struct slice text;
	need_network(context, entry->key.span, "a port's `address`");
	if (setting_text(context, &entry->key, entry->value, expected, &text) &&
	    !ipv4_parse(text, &job->port_addresses[job->port_count]))
		setting_refuse(context, &entry->key, entry->value, expected);
}

void job_port_route_only(const struct setting_context *context, const struct syntax_entry *entry)
{
	struct job_settings *job = context->definition->job;
	need_network(context, entry->key.span, "a port's `route_only`");
	if (setting_switch(context, &entry->key, entry->value))
		job->networks.route_only |= 1U << job->port_count;
}

bool job_health_private_port(const struct setting_context *context, const struct syntax_entry *entry,
                             struct job_check *check)
{
	uint32_t number = 0;
	if (entry->value->kind != SYNTAX_VALUE_NUMBER || settings_get(context, "network") == NULL)
		return false;
	setting_integer(context, &entry->key, entry->value, 1, UINT16_MAX, &number);
	check->private_port = (uint16_t)number;
	return true;
}

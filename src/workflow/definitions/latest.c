/* Which version of a workflow a call `W@latest` runs. Signals are checked and queued by the types of the workflow that
 * was started, so a version that waits for other signals cannot join its instances. */
#include "workflow/definitions/latest.h"

bool latest_has_signature(const struct definition *definition, const struct definition *other)
{
	definition = plain_form(definition);
	other = plain_form(other);
	bool same = definition->kind == other->kind && definition->param_count == other->param_count &&
	            type_equal(definition->result, other->result);
	for (uint32_t i = 0; i < other->param_count && same; i++)
		same = slice_equal(definition->params[i].name, other->params[i].name) &&
		       type_equal(definition->params[i].type, other->params[i].type);
	return same;
}

static bool accepts(const struct definition *started, const struct signal_type *signal)
{
	for (uint32_t i = 0; i < started->signal_count; i++)
		if (slice_equal(started->signals[i].name, signal->name))
			return type_equal(started->signals[i].type, signal->type) &&
			       (signal->keys & ~started->signals[i].keys) == 0;
	return false;
}

const struct signal_type *latest_foreign_signal(const struct definition *started, const struct definition *version)
{
	for (uint32_t i = 0; i < version->signal_count; i++)
		if (!accepts(started, &version->signals[i]))
			return &version->signals[i];
	return NULL;
}

const struct definition *latest_version(const struct definition *started, const struct definition *called)
{
	const struct definition *latest = called;
	for (const struct definition *version = called->newer; version != NULL; version = version->newer)
		if (version->program != NULL && latest_has_signature(version, called) &&
		    latest_foreign_signal(started, version) == NULL)
			latest = version;
	return latest;
}

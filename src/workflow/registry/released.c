/* See released.h. */
#include "workflow/registry/released.h"

#include "workflow/jobs/job.h"

#include <inttypes.h>

#define BEFORE_NAME "job "
#define AFTER_NAME "{type=worker exec=[\""
#define DIGITS 16
#define LINE_END "\"]}\n"

/* Nothing runs a released build, so these settings only tell its type. */
static struct job_settings released_settings = {.type = JOB_SERVICE, .worker = {.enabled = true}};

void released_write_line(const struct definition *definition, struct buffer *out)
{
	buffer_format(out, BEFORE_NAME "%.*s" AFTER_NAME "%016" PRIx64 LINE_END, SLICE_ARGS(definition->name),
	              definition->fingerprint);
}

static bool take(struct slice *text, const char *word)
{
	size_t size = strlen(word);
	if (text->size < size || memcmp(text->data, word, size) != 0)
		return false;
	*text = (struct slice){text->data + size, text->size - size};
	return true;
}

bool released_read_line(struct slice *text, struct slice *ret_name, uint64_t *ret_fingerprint)
{
	static const char digits[] = "0123456789abcdef";
	const char *brace = take(text, BEFORE_NAME) ? memchr(text->data, '{', text->size) : NULL;
	if (brace == NULL || brace == text->data)
		return false;
	*ret_name = (struct slice){text->data, (size_t)(brace - text->data)};
	*text = (struct slice){brace, text->size - ret_name->size};
	if (!take(text, AFTER_NAME) || text->size < DIGITS)
		return false;
	*ret_fingerprint = 0;
	for (size_t i = 0; i < DIGITS; i++) {
		const char *digit = memchr(digits, text->data[i], sizeof digits - 1);
		if (digit == NULL)
			return false;
		*ret_fingerprint = *ret_fingerprint << 4 | (uint64_t)(digit - digits);
	}
	*text = (struct slice){text->data + DIGITS, text->size - DIGITS};
	return take(text, LINE_END);
}

void released_reset(struct definition *definition)
{
	*definition = (struct definition){
		.kind = DEFINITION_JOB,
		.name = definition->name,
		.version = definition->version,
		.since = definition->since,
		.signature = SLICE("()"),
		.source = SLICE(""),
		.fingerprint = definition->fingerprint,
		.job = &released_settings,
		.newer = definition->newer,
	};
}

/* See job_text.h. The settings are collected and printed by compose/settings.c, as those of a service. */
#include "apps/job_text.h"

#include "apps/compose/internal.h"
#include "base/memory.h"

struct job_text {
	struct arena arena;
	struct translator translator;
	struct compose_job job;
	struct service service;
};

struct job_text *job_text_begin(const char *name)
{
	struct job_text *job = mem_zero(sizeof *job);
	job->translator.arena = &job->arena;
	job->job.name = name;
	job->service = (struct service){.translator = &job->translator, .job = &job->job};
	return job;
}

void job_text_end(struct job_text *take_job, struct buffer *out)
{
	buffer_append_string(out, settings_print(&take_job->service));
	arena_finish(&take_job->arena);
	mem_free(take_job);
}

void job_text_end_settings(struct job_text *take_job, struct buffer *out)
{
	struct buffer whole = BUFFER_EMPTY;
	job_text_end(take_job, &whole);
	const char *lines = strchr(buffer_string(&whole), '\n') + 1;
	buffer_append(out, lines, strlen(lines) - strlen("}\n"));
	buffer_finish(&whole);
}

void job_text_set(struct job_text *job, const char *setting, const char *format, ...)
{
	struct buffer value = BUFFER_EMPTY;
	va_list arguments;
	va_start(arguments, format);
	buffer_formatv(&value, format, arguments);
	va_end(arguments);
	setting_set(&job->service, setting, "%s", buffer_string(&value));
	buffer_finish(&value);
}

const char *job_text_quote(struct job_text *job, const char *text)
{
	return quote(&job->arena, text);
}

const char *job_text_join(struct job_text *job, const char *const *texts, size_t count, const char *separator)
{
	struct buffer out = BUFFER_EMPTY;
	for (size_t i = 0; i < count; i++) {
		buffer_append_string(&out, i > 0 ? separator : "");
		json_quote(&out, slice_of(texts[i]));
	}
	const char *kept = arena_string(&job->arena, slice_of(buffer_string(&out)));
	buffer_finish(&out);
	return kept;
}

void job_text_set_list(struct job_text *job, const char *setting, const char *const *texts, size_t count)
{
	job_text_set(job, setting, "[%s]", job_text_join(job, texts, count, ", "));
}

void job_text_set_variables(struct job_text *job, const char *setting, const char *const *pairs, size_t count)
{
	struct buffer entries = BUFFER_EMPTY;
	for (size_t i = 0; i < count; i++) {
		int size = (int)strcspn(pairs[i], "=");
		buffer_format(&entries, "%s\"%.*s\": %s", i > 0 ? ", " : "", size, pairs[i],
		              job_text_quote(job, pairs[i] + size + 1));
	}
	if (count != 0)
		job_text_set(job, setting, "{%s}", buffer_string(&entries));
	buffer_finish(&entries);
}

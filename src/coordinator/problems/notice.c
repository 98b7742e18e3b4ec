/* See notice.h. */
#include "coordinator/problems/notice.h"

#include "base/json_writer.h"

#include <stdlib.h>

#define LAST_LINE "\nContinued in the next notice."

bool notice_row_is_failure(const struct problem_row *row)
{
	return row->ended_ms == 0 && slice_is(row->kind, problem_kind_name(PROBLEM_NOTICES_FAILING));
}

/* The cluster's time can be set back, so a notice may seem to lie in the future. */
static bool needs_reminder(const struct problem_row *row, struct notice_reminders reminders)
{
	msec told = row->announced_ms != 0 ? row->announced_ms : row->since_ms;
	if (reminders.every == 0)
		return false;
	if (notice_row_is_failure(row))
		return llabs(reminders.now - told) >= reminders.probing;
	if (row->acknowledged_until_ms > reminders.now)
		return false;
	return told < row->acknowledged_until_ms ||
	       (slice_is(row->severity, "critical") && llabs(reminders.now - told) >= reminders.every);
}

static bool is_news(const struct problem_row *row, struct notice_reminders reminders)
{
	return !row->announced || row->ended_ms != 0 || needs_reminder(row, reminders);
}

bool notice_is_wanted(const struct problem_rows *stored, struct notice_reminders reminders)
{
	for (size_t i = 0; i < stored->count; i++) {
		if (is_news(&stored->all[i], reminders))
			return true;
	}
	return false;
}

static bool is_announced_end(const struct problem_row *row)
{
	return row->announced && row->ended_ms != 0;
}

static void append_paragraph(struct buffer *text, const struct problem_row *row)
{
	struct slice label = row->ended_ms == 0 ? row->severity
	                     : row->announced   ? SLICE("ended")
	                                        : SLICE("began and ended");
	buffer_format(text, "\n[%s%.*s] %.*s %.*s", row->announced && row->ended_ms == 0 ? "still " : "",
	              SLICE_ARGS(label), SLICE_ARGS(row->kind), SLICE_ARGS(row->subject));
	if (!is_announced_end(row))
		buffer_format(text, ": %.*s", SLICE_ARGS(row->cause));
	if (row->ended_ms == 0)
		buffer_format(text, "\n    %.*s", SLICE_ARGS(row->remedy));
}

/* How many bytes of the text fit before the last line, in whole characters. */
static size_t fitting_size(struct slice text)
{
	size_t size = 0;
	for (size_t escaped = 0; size < text.size; size++) {
		escaped += text.data[size] == '&' ? 5 : text.data[size] == '<' || text.data[size] == '>' ? 4 : 1;
		if (escaped > NOTICE_TEXT_MAX - sizeof LAST_LINE)
			break;
	}
	while (size < text.size && (text.data[size] & 0xC0) == 0x80)
		size--;
	return size;
}

/* Takes news until the text is full. A paragraph is cut only if it is too long by itself. Returns whether more is left. */
static bool gather(const struct problem_rows *stored, struct notice_reminders reminders, struct buffer *text,
                   struct problem_rows *news)
{
	for (size_t i = 0; i < stored->count; i++) {
		const struct problem_row *row = &stored->all[i];
		size_t before = text->size;
		if (!is_news(row, reminders))
			continue;
		append_paragraph(text, row);
		size_t fits = fitting_size(buffer_slice(text));
		if (fits < text->size && news->count > 0) {
			text->size = before;
			buffer_append_string(text, LAST_LINE);
			return true;
		}
		text->size = fits;
		problem_rows_add(news, row);
	}
	return false;
}

static void write_row(struct json_writer *json, const struct problem_row *row)
{
	json_begin_object(json, NULL);
	json_write_slice(json, "kind", row->kind);
	json_write_slice(json, "subject", row->subject);
	json_write_slice(json, "severity", row->severity);
	json_write_slice(json, "cause", row->cause);
	json_write_slice(json, "remedy", row->remedy);
	json_write_int(json, "since_ms", row->since_ms);
	json_end_object(json);
}

static void write_list(struct json_writer *json, bool ended, const struct problem_rows *news)
{
	struct problem_row alias;
	json_begin_array(json, ended ? "ended" : "began");
	for (size_t i = 0; i < news->count; i++) {
		const struct problem_row *row = &news->all[i];
		if (ended ? row->ended_ms == 0 : is_announced_end(row))
			continue;
		write_row(json, row);
		if (problem_row_alias(row, &alias))
			write_row(json, &alias);
	}
	json_end_array(json);
}

bool notice_write(const struct problem_rows *stored, struct notice_reminders reminders, struct buffer *args,
                  struct problem_rows *changes)
{
	struct json_writer json = {.out = args};
	struct buffer text = BUFFER_EMPTY;
	size_t lasting = 0;
	for (size_t i = 0; i < stored->count; i++)
		lasting += stored->all[i].ended_ms == 0;
	if (lasting == 0)
		buffer_append_string(&text, "clusterd has no problems now.");
	else
		buffer_format(&text, "clusterd has %zu problem%s.", lasting, lasting == 1 ? "" : "s");
	bool more = gather(stored, reminders, &text, changes);
	json_begin_object(&json, NULL);
	json_begin_object(&json, "notice");
	json_write_slice(&json, "text", buffer_slice(&text));
	write_list(&json, false, changes);
	write_list(&json, true, changes);
	json_end_object(&json);
	json_end_object(&json);
	for (size_t i = 0; i < changes->count; i++) {
		changes->all[i].announced = true;
		changes->all[i].deleted = changes->all[i].ended_ms != 0;
	}
	buffer_finish(&text);
	return more;
}

bool notice_owns_name(struct slice name)
{
	return slice_is(name, "ClusterdNotice") || slice_is(name, "ClusterdPostNotice");
}

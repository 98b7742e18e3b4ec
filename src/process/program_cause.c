/* Finds the cause of a failure among a program's messages. It leaves out stack traces and repetitions, and keeps whole
 * lines. Only the rules decide whether a call is repeated; the choice of the other lines only affects the text. */
#include "process/program_cause.h"

#include "base/memory.h"
#include "base/utf8.h"

#include <string.h>

#define GAP " … "
#define SEPARATOR "; "

static const struct program_rule common_rules[] = {
	{.text = "no space left on device", .code = ERR_NO_SPACE},
	{.text = "disk quota exceeded", .code = ERR_NO_SPACE},
	{.text = "429 Too Many Requests", .code = ERR_BUSY, .temporary = true},
	{.text = "500 Internal Server Error", .code = ERR_BUSY, .temporary = true},
	{.text = "502 Bad Gateway", .code = ERR_BUSY, .temporary = true},
	{.text = "503 Service Unavailable", .code = ERR_BUSY, .temporary = true},
	{.text = "504 Gateway Time", .code = ERR_BUSY, .temporary = true},
	{.text = "connection refused", .code = ERR_CLOSED, .temporary = true},
	{.text = "connection reset", .code = ERR_CLOSED, .temporary = true},
	{.text = "connection timed out", .code = ERR_CLOSED, .temporary = true},
	{.text = "i/o timeout", .code = ERR_CLOSED, .temporary = true},
	{.text = "TLS handshake timeout", .code = ERR_CLOSED, .temporary = true},
	{.text = "no route to host", .code = ERR_CLOSED, .temporary = true},
	{.text = "temporary failure in name resolution", .code = ERR_CLOSED, .temporary = true},
	{.text = "resource temporarily unavailable", .code = ERR_BUSY, .temporary = true},
	{.text = "device or resource busy", .code = ERR_BUSY, .temporary = true},
	{.text = "no buffer space available", .code = ERR_BUSY, .temporary = true},
	{.text = "interrupted system call", .code = ERR_BUSY, .temporary = true},
	{0},
};

/* Go programs that log with logrus print `time="…" level=fatal msg="TEXT"`. Returns a copy of TEXT, or of the line. */
static char *plain_text(const char *line)
{
	const char *start = strncmp(line, "time=\"", 6) == 0 ? strstr(line, " msg=\"") : NULL;
	if (start == NULL)
		return mem_string(line);
	char *text = mem_string(start + strlen(" msg=\""));
	char *to = text;
	for (const char *at = text; *at != '\0' && *at != '"'; at++) {
		bool escaped = at[0] == '\\' && at[1] != '\0';
		at += escaped;
		*to++ = escaped && (*at == 'n' || *at == 't') ? ' ' : *at;
	}
	while (to > text && to[-1] == ' ')
		to--;
	*to = '\0';
	return text;
}

bool program_cause_is_debugging(const char *line)
{
	return strncmp(line, "time=\"", 6) == 0 && strstr(line, "\" level=debug ") != NULL;
}

static void match_rules(struct program_cause *cause, const char *text, bool only_stopping)
{
	const struct program_rule *const lists[] = {cause->rules, common_rules};
	size_t rank = 0;
	for (size_t i = 0; i < 2; i++) {
		for (const struct program_rule *rule = lists[i]; rule != NULL && rule->text != NULL; rule++, rank++) {
			if ((cause->rule != NULL && rank > cause->rank) || (only_stopping && !rule->stops) ||
			    strcasestr(text, rule->text) == NULL)
				continue;
			mem_free(cause->ruled);
			cause->ruled = mem_string(text);
			cause->rule = rule;
			cause->rank = rank;
			return;
		}
	}
}

static bool announces_error(const char *line)
{
	return strcasestr(line, "error:") != NULL || strcasestr(line, "fatal:") != NULL ||
	       strstr(line, "level=fatal") != NULL || strncmp(line, "panic:", 6) == 0;
}

/* The lines of a trace of Go, Python, Java or Node.js, and those that only point at a column. */
static bool is_trace(const char *line)
{
	const char *text = line + strspn(line, " \t");
	return text[strspn(text, "^~ ")] == '\0' || line[0] == '\t' || strncmp(line, "goroutine ", 10) == 0 ||
	       strncmp(line, "Traceback (", 11) == 0 || strncmp(line, "  File \"", 8) == 0 ||
	       (text != line && strncmp(text, "at ", 3) == 0);
}

static void drop_line(struct program_cause *cause, size_t index)
{
	mem_free(cause->lines[index]);
	cause->count--;
	memmove(cause->lines + index, cause->lines + index + 1, (cause->count - index) * sizeof *cause->lines);
}

static bool has_line(const struct program_cause *cause, const char *text)
{
	for (size_t i = 0; i < cause->count; i++) {
		if (strcmp(cause->lines[i], text) == 0)
			return true;
	}
	return false;
}

void program_cause_add(struct program_cause *cause, const char *line)
{
	bool follows_kept = cause->kept_last;
	cause->kept_last = false;
	if (is_trace(line)) {
		/* Go prints a frame as the function, and its file on the next line. */
		if (follows_kept && line[0] == '\t' && (strstr(line, ".go:") != NULL || strstr(line, ".s:") != NULL))
			drop_line(cause, cause->count - 1);
		return;
	}
	char *text = plain_text(line + strspn(line, " "));
	bool debugging = program_cause_is_debugging(line);
	match_rules(cause, text, debugging);
	if (!debugging && !cause->announced && announces_error(line)) {
		cause->announced = true;
		while (cause->count > 0)
			drop_line(cause, 0);
	}
	if (debugging || has_line(cause, text)) {
		mem_free(text);
		return;
	}
	if (cause->count == CAUSE_LINES)
		drop_line(cause, cause->announced ? 1 : 0);
	cause->lines[cause->count++] = text;
	cause->kept_last = true;
}

/* A long message names the operation first and the cause last, so the middle goes: whole clauses, or else whole words. */
void program_shorten(const char *text, size_t room, struct buffer *out)
{
	size_t size = strlen(text);
	if (size <= room || room < 4 * sizeof GAP) {
		buffer_append(out, text, size <= room ? size : 0);
		return;
	}
	struct slice head = utf8_cut(slice_of(text), room / 3);
	const char *space = memrchr(head.data, ' ', head.size);
	head.size = space != NULL ? (size_t)(space - text) : head.size;
	const char *tail = text + size - (room - head.size - strlen(GAP));
	const char *clause = strstr(tail, ": ");
	if (clause != NULL)
		tail = clause + 2;
	else if (strchr(tail, ' ') != NULL)
		tail = strchr(tail, ' ') + 1;
	while (((unsigned char)*tail & 0xC0) == 0x80)
		tail++;
	buffer_format(out, "%.*s" GAP "%s", SLICE_ARGS(head), tail);
}

void program_cause_write(const struct program_cause *cause, size_t room, struct buffer *out)
{
	if (cause->count == 0 && cause->ruled == NULL)
		return;
	const char *chief = cause->ruled != NULL ? cause->ruled : cause->lines[cause->announced ? 0 : cause->count - 1];
	if (cause->rule != NULL && cause->rule->meaning != NULL) {
		program_shorten(chief, room, out);
		return;
	}
	bool chosen[CAUSE_LINES] = {false};
	size_t used = strlen(chief);
	for (size_t i = 0; i < cause->count; i++) {
		size_t index = cause->announced ? i : cause->count - 1 - i;
		size_t size = strlen(cause->lines[index]) + strlen(SEPARATOR);
		bool is_chief = strcmp(cause->lines[index], chief) == 0;
		chosen[index] = is_chief || used + size <= room;
		used += chosen[index] && !is_chief ? size : 0;
	}
	size_t start = out->size;
	if (!has_line(cause, chief))
		program_shorten(chief, room, out);
	for (size_t i = 0; i < cause->count; i++) {
		if (chosen[i] && out->size > start)
			buffer_append_string(out, SEPARATOR);
		if (chosen[i])
			program_shorten(cause->lines[i], room, out);
	}
}

void program_cause_finish(struct program_cause *cause)
{
	while (cause->count > 0)
		drop_line(cause, 0);
	mem_free(cause->ruled);
}

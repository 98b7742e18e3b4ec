#include "os/log.h"

#include "base/error.h"
#include "base/json_writer.h"
#include "base/terminal.h"
#include "records/link_mask.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static const char *const level_names[] = {"debug", "info", "warning", "error"};

static int patience_ms;
static bool as_json;
static atomic_uint left_out; /* lines, since the last one that was written */

/* Whoever reads this may stand still, and the process must not do so with him. A pipe that is ready takes PIPE_BUF bytes at once, which is
 * more than a line has; a terminal may take a part, and wait with the rest, unless it is opened not to. */
static bool put(const char *line, size_t size)
{
	struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
	if (poll(&output, 1, patience_ms) <= 0)
		return false;
	int terminal = isatty(STDERR_FILENO) ? open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC) : -1;
	ssize_t written = write(terminal >= 0 ? terminal : STDERR_FILENO, line, size);
	if (terminal >= 0)
		close(terminal);
	return written == (ssize_t)size;
}

static void append_line(struct buffer *out, const char *time, enum log_level level, const char *module, const char *text)
{
	struct json_writer json = {.out = out};
	if (!as_json) {
		buffer_format(out, "%s %s %s: %s\n", time, level_names[level], module, text);
		return;
	}
	json_begin_object(&json, NULL);
	json_write_string(&json, "time", time);
	json_write_string(&json, "level", level_names[level]);
	json_write_string(&json, "module", module);
	json_write_string(&json, "message", text);
	json_end_object(&json);
	buffer_append_char(out, '\n');
}

static void sink_stderr(enum log_level level, const char *module, const char *text)
{
	struct timespec now;
	struct tm parts;
	char stamp[64];
	char note[80];
	struct buffer lines = BUFFER_EMPTY;
	clock_gettime(CLOCK_REALTIME, &now);
	gmtime_r(&now.tv_sec, &parts);
	size_t size = strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%S", &parts);
	snprintf(stamp + size, sizeof stamp - size, ".%03ldZ", now.tv_nsec / 1000000);
	unsigned missing = atomic_exchange(&left_out, 0);
	if (missing > 0) {
		snprintf(note, sizeof note, "dropped %u lines because stderr was not being read", missing);
		append_line(&lines, stamp, LOG_WARNING, "log", note);
	}
	size_t start = lines.size;
	append_line(&lines, stamp, level, module, text);
	if (lines.size > PIPE_BUF) { /* JSON escapes take up to six bytes each. */
		char shorter[PIPE_BUF / 8];
		snprintf(shorter, sizeof shorter, "%s", text);
		lines.size = start;
		append_line(&lines, stamp, level, module, shorter);
	}
	if (!put(lines.data, lines.size))
		atomic_fetch_add(&left_out, missing + 1);
	buffer_finish(&lines);
}

static log_sink *current_sink = sink_stderr;
static enum log_level lowest_level = LOG_INFO;

void log_set_sink(log_sink *sink)
{
	current_sink = sink != NULL ? sink : sink_stderr;
}

void log_set_level(enum log_level lowest)
{
	lowest_level = lowest;
}

void log_set_json(bool json)
{
	as_json = json;
}

void log_set_patience(int ms)
{
	patience_ms = ms;
}

int log_level_parse(const char *word, enum log_level *ret_level)
{
	for (int i = 0; i < 4; i++) {
		if (strcasecmp(word, level_names[i]) == 0 || (i == LOG_WARNING && strcasecmp(word, "warn") == 0)) {
			*ret_level = (enum log_level)i;
			return 0;
		}
	}
	return ERR_INVALID;
}

/* Further lines are indented, so that text from a task or a peer cannot pass for a log entry. */
static void make_safe(struct slice text, char *ret_safe, size_t size)
{
	size_t used = 0;
	while (text.size > 0) {
		struct slice shown = terminal_next(&text);
		if (shown.data[0] == '\n')
			shown = SLICE("\n  ");
		if (used + shown.size >= size)
			break;
		memcpy(ret_safe + used, shown.data, shown.size);
		used += shown.size;
	}
	ret_safe[used] = '\0';
}

void log_write(enum log_level level, const char *module, const char *format, ...)
{
	char text[1024];
	char safe[sizeof text];
	va_list args;
	if (level < lowest_level)
		return;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	struct buffer masked = BUFFER_EMPTY;
	make_safe(link_mask_apply(&(struct link_mask){0}, slice_of(text), &masked), safe, sizeof safe);
	buffer_finish(&masked);
	current_sink(level, module, safe);
}

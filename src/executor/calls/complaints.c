#include "executor/calls/complaints.h"

#include "executor/calls/output.h"
#include "os/log.h"

#include <string.h>

#define COMPLAINT_MAX 800
#define LINES_PER_SECOND 20

static void log_omitted(struct complaints *own, const char *name)
{
	if (own->omitted > 0)
		log_write(LOG_INFO, name, "(%u more lines on stderr)", own->omitted);
	own->omitted = 0;
}

static bool has_room(struct complaints_rate *rate, msec now)
{
	if (now - rate->window >= 1000)
		*rate = (struct complaints_rate){.window = now};
	return rate->logged < LINES_PER_SECOND;
}

static void log_line(struct complaints *own, const char *name, struct complaints_rate *rate, msec now)
{
	struct buffer text = BUFFER_EMPTY;
	struct slice line = buffer_slice(&own->line);
	if (!has_room(rate, now)) {
		own->omitted++;
		return;
	}
	log_omitted(own, name);
	rate->logged++;
	output_plain(&text, line);
	for (size_t i = 0; i < text.size; i++) {
		if ((unsigned char)text.data[i] < 0x20 || text.data[i] == 0x7F)
			text.data[i] = ' ';
	}
	log_write(LOG_INFO, name, "%s", buffer_string(&text));
	buffer_finish(&text);
}

void complaints_take(struct complaints *own, struct slice bytes, const char *name, struct complaints_rate *rate, msec now)
{
	struct buffer *line = &own->line;
	while (bytes.size > 0) {
		const char *newline = memchr(bytes.data, '\n', bytes.size);
		size_t size = newline != NULL ? (size_t)(newline - bytes.data) : bytes.size;
		size_t room = COMPLAINT_MAX - line->size;
		bool whole = newline != NULL && size <= room;
		size = size < room ? size : room;
		buffer_append(line, bytes.data, size);
		size += whole;
		bytes = (struct slice){bytes.data + size, bytes.size - size};
		if (!whole && line->size < COMPLAINT_MAX)
			continue;
		log_line(own, name, rate, now);
		buffer_clear(line);
	}
}

void complaints_end(struct complaints *own, const char *name, struct complaints_rate *rate, msec now)
{
	if (own->line.size > 0)
		log_line(own, name, rate, now);
	buffer_clear(&own->line);
	/* These notes have a limit too, or many short steps would flood the log with them. */
	if (own->omitted > 0 && (has_room(rate, now) || rate->logged < 2 * LINES_PER_SECOND)) {
		rate->logged++;
		log_omitted(own, name);
	}
}

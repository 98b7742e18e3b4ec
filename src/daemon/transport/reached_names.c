/* See reached_names.h. */
#include "daemon/transport/reached_names.h"

#include "base/memory.h"
#include "discovery/whole_file.h"
#include "os/file.h"
#include "os/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define FILE_SIZE_MAX (128u << 10) /* beyond it, the oldest lines are dropped */

struct reached_names {
	char *path;
	char *text; /* the newest lines first */
};

struct reached_names *reached_names_load(const char *path)
{
	struct reached_names *names = mem_alloc(sizeof *names);
	struct buffer text = BUFFER_EMPTY;
	struct error error;
	int code = whole_file_read(path, FILE_SIZE_MAX, &text, &error);
	if (code != 0 && code != ERR_NOT_FOUND)
		log_write(LOG_WARNING, "network", "%s; the last addresses of host names are not known", error.text);
	*names = (struct reached_names){mem_string(path), mem_string(code == 0 ? buffer_string(&text) : "")};
	buffer_finish(&text);
	return names;
}

void reached_names_destroy(struct reached_names *names)
{
	if (names == NULL)
		return;
	mem_free(names->path);
	mem_free(names->text);
	mem_free(names);
}

static bool is_line_of(const char *line, const char *name)
{
	size_t size = strcspn(name, ":");
	return strncmp(line, name, size) == 0 && line[size] == ' ';
}

size_t reached_names_find(const struct reached_names *names, const char *name,
                          struct address ret_addresses[ADDRESS_CHOICES])
{
	size_t host_size = strcspn(name, ":");
	size_t count = 0;
	for (const char *line = names->text, *end; count < ADDRESS_CHOICES && (end = strchr(line, '\n')) != NULL;
	     line = end + 1) {
		if (!is_line_of(line, name))
			continue;
		const char *host = line + host_size + 1;
		char *address = mem_format("%.*s%s", (int)(end - host), host, name + host_size);
		count += address_parse(address, &ret_addresses[count]);
		mem_free(address);
	}
	return count;
}

void reached_names_set(struct reached_names *names, const char *name, const struct address *addresses, size_t count)
{
	struct buffer text = BUFFER_EMPTY;
	char address[ADDRESS_TEXT_SIZE];
	bool changed = false;
	for (size_t i = 0; i < count; i++) {
		address_format(&addresses[i], address);
		buffer_format(&text, "%.*s %.*s\n", (int)strcspn(name, ":"), name,
		              (int)(strrchr(address, ':') - address), address);
	}
	size_t new_size = text.size;
	size_t old_size = 0;
	for (const char *line = names->text, *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
		size_t size = (size_t)(end + 1 - line);
		if (is_line_of(line, name)) { /* A name server may rotate its answers, so their order does not count. */
			old_size += size;
			changed = changed || memmem(buffer_string(&text), new_size, line, size) == NULL;
		} else if (text.size + size <= FILE_SIZE_MAX) {
			buffer_append(&text, line, size);
		}
	}
	if (changed || old_size != new_size) {
		mem_free(names->text);
		names->text = mem_string(buffer_string(&text));
		if (file_replace(AT_FDCWD, names->path, buffer_slice(&text), 0666, FILE_ATOMIC) != 0)
			log_write(LOG_WARNING, "network", "cannot write %s: %s", names->path, strerror(errno));
	}
	buffer_finish(&text);
}

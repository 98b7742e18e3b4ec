/* Converts an isolation request to and from a prefix of an argument list: a mark, words of the form KEY=VALUE, and
 * "--". */
#include "process/isolation/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MARK "--clusterd-isolate"
#define END "--"

#define FIELD(name) #name "=", offsetof(struct isolation_request, name)

static const struct field {
	const char *key;
	size_t offset;
	enum { TEXT, PATHS, FLAG, PID, SIZE } kind;
} fields[] = {
	{FIELD(user), TEXT},
	{FIELD(sandbox), FLAG},
	{FIELD(beside), PID},
	{FIELD(cgroup), TEXT},
	{FIELD(program), TEXT},
	{FIELD(search), TEXT},
	{FIELD(tmp_size), SIZE},
	{FIELD(read_only), PATHS},
	{FIELD(writable), PATHS},
	{FIELD(hidden), PATHS},
	{FIELD(restricted), FLAG},
	{FIELD(allowed_read_only), PATHS},
	{FIELD(allowed_writable), PATHS},
	{FIELD(volumes), PATHS},
	{FIELD(image), TEXT},
	{FIELD(image_directory), FLAG},
	{FIELD(image_stop_signal), FLAG},
	{FIELD(image_root), FLAG},
	{FIELD(allowed_users), PATHS},
	{FIELD(network), FLAG},
	{FIELD(forwarded), PATHS},
	{FIELD(node_address), TEXT},
	{FIELD(node_dns), TEXT},
	{FIELD(port_low), SIZE},
	{FIELD(port_high), SIZE},
	{FIELD(templates), TEXT},
	{FIELD(template_paths), PATHS},
};

#define FIELD_COUNT (sizeof fields / sizeof *fields)

bool isolation_is_requested(const char *program)
{
	return strcmp(program, MARK) == 0;
}

static const char *word_of(const struct field *field, struct slice value, struct arena *arena)
{
	size_t size = strlen(field->key) + value.size + 1;
	char *word = arena_alloc(arena, size);
	snprintf(word, size, "%s%.*s", field->key, SLICE_ARGS(value));
	return word;
}

/* Returns the number of words that it has written. */
static size_t write_field(const struct field *field, const void *place, struct arena *arena, const char **ret_words)
{
	char digits[24];
	if (field->kind == PATHS) {
		const struct isolation_paths *paths = place;
		for (size_t i = 0; i < paths->count; i++)
			ret_words[i] = word_of(field, paths->all[i], arena);
		return paths->count;
	}
	if (field->kind == TEXT) {
		const struct slice *text = place;
		if (text->size != 0)
			ret_words[0] = word_of(field, *text, arena);
		return text->size != 0;
	}
	uint64_t number = field->kind == FLAG  ? *(const bool *)place
	                  : field->kind == PID ? (uint64_t) * (const pid_t *)place
	                                       : *(const uint64_t *)place;
	snprintf(digits, sizeof digits, "%" PRIu64, number);
	if (number != 0)
		ret_words[0] = word_of(field, slice_of(digits), arena);
	return number != 0;
}

const char *const *isolation_wrap(const struct isolation_request *request, const char *const *argv, struct arena *arena)
{
	size_t argc = 0;
	size_t count = 0;
	while (argv[argc] != NULL)
		argc++;
	size_t paths = 0;
	for (size_t i = 0; i < FIELD_COUNT; i++) {
		const void *place = (const char *)request + fields[i].offset;
		paths += fields[i].kind == PATHS ? ((const struct isolation_paths *)place)->count : 0;
	}
	const char **words = arena_alloc(arena, (FIELD_COUNT + paths + argc + 3) * sizeof *words);
	words[count++] = MARK;
	for (size_t i = 0; i < FIELD_COUNT; i++)
		count += write_field(&fields[i], (const char *)request + fields[i].offset, arena, words + count);
	words[count++] = END;
	memcpy(words + count, argv, argc * sizeof *argv);
	return words;
}

static void read_field(const struct field *field, struct slice *value, void *place)
{
	struct isolation_paths *paths = place;
	switch (field->kind) {
	case TEXT:
		*(struct slice *)place = *value;
		break;
	case PATHS: /* its values follow each other */
		if (paths->count++ == 0)
			paths->all = value;
		break;
	case FLAG:
		*(bool *)place = true;
		break;
	case PID:
		*(pid_t *)place = (pid_t)strtol(value->data, NULL, 10);
		break;
	case SIZE:
		*(uint64_t *)place = strtoull(value->data, NULL, 10);
		break;
	}
}

char *const *request_parse(char *const *argv, struct arena *arena, struct isolation_request *ret_request)
{
	struct isolation_request request = {0};
	size_t end = 1;
	size_t field = 0;
	while (argv[end] != NULL && strcmp(argv[end], END) != 0)
		end++;
	if (argv[end] == NULL || argv[end + 1] == NULL)
		return NULL;
	struct slice *values = arena_alloc(arena, end * sizeof *values);
	for (size_t i = 1; i < end; i++) {
		while (field < FIELD_COUNT && strncmp(argv[i], fields[field].key, strlen(fields[field].key)) != 0)
			field++;
		if (field == FIELD_COUNT)
			return NULL;
		values[i] = slice_of(argv[i] + strlen(fields[field].key));
		read_field(&fields[field], &values[i], (char *)&request + fields[field].offset);
	}
	*ret_request = request;
	return argv + end + 1;
}

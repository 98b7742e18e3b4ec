/* See columns.h. */
#include "columns.h"

#include "base/utf8.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define DEFAULT_WIDTH 20 /* This applies to a column of --Format. */
#define WIDTH_MAX 4096

void columns_add(struct slurm_columns *columns, struct slurm_column column)
{
	column.width = abs(column.width) > WIDTH_MAX ? column.width / abs(column.width) * WIDTH_MAX : column.width;
	columns->all = slurm_grow(columns->all, columns->count, sizeof *columns->all);
	columns->all[columns->count++] = column;
}

const struct slurm_field *columns_find(const struct slurm_field *fields, const char *name)
{
	for (; fields->name != NULL && name[0] != '\0'; fields++) {
		if (name[1] == '\0' ? fields->letter == name[0] : strcasecmp(fields->name, name) == 0)
			return fields;
	}
	return NULL;
}

/* Reads [.][WIDTH], where the point aligns the text to the right. */
static int take_width(const char **at)
{
	int sign = **at == '.' ? 1 : -1, width = 0;
	for (*at += sign > 0; **at >= '0' && **at <= '9'; ++*at)
		width = width > WIDTH_MAX ? width : width * 10 + (**at - '0');
	return sign * width;
}

static int read_letters(const char *format, const struct slurm_field *fields, struct slurm_columns *columns)
{
	for (const char *at = format; *at != '\0';) {
		struct slurm_column column = {0};
		if (at[0] == '%' && at[1] != '%') {
			at++;
			column.width = take_width(&at);
			if ((column.field = columns_find(fields, (char[]){*at, '\0'})) == NULL)
				return slurm_error("Invalid job format specification: %.1s; --help lists the fields",
				                   at);
		}
		const char *text = at + (column.field != NULL || at[0] == '%');
		size_t size = column.field == NULL ? 1 + strcspn(text + 1, "%") : strcspn(text, "%");
		column.suffix = slurm_text("%.*s", (int)size, text);
		at = text + size;
		columns_add(columns, column);
	}
	return 0;
}

static int read_names(const char *format, const struct slurm_field *fields, struct slurm_columns *columns)
{
	LIST_EACH (item, list_split(format, ",")) {
		const char *name = slurm_text("%.*s", (int)strcspn(item, ":"), item), *at = item + strlen(name);
		struct slurm_column column = {.field = columns_find(fields, name), .width = -DEFAULT_WIDTH};
		if (column.field == NULL || name[1] == '\0')
			return slurm_error("Invalid job format specification: %s; --help lists the fields", name);
		if (*at == ':') {
			at++;
			column.width = take_width(&at);
		}
		column.suffix = at;
		columns_add(columns, column);
	}
	return 0;
}

int columns_read(const struct slurm_arguments *arguments, const struct slurm_field *fields, const char *otherwise,
                 struct slurm_columns *ret_columns)
{
	const char *letters = slurm_option(arguments, "format");
	*ret_columns = (struct slurm_columns){0};
	if (slurm_option_source(arguments, "Format") > slurm_option_source(arguments, "format"))
		return read_names(slurm_option(arguments, "Format"), fields, ret_columns);
	if (letters != NULL && strcmp(letters, "%all") == 0) {
		for (; fields->name != NULL; fields++)
			columns_add(ret_columns, (struct slurm_column){fields, 0, fields[1].name != NULL ? "|" : ""});
		return 0;
	}
	return read_letters(letters != NULL ? letters : otherwise, fields, ret_columns);
}

static void append_spaces(size_t count, struct buffer *line)
{
	memset(buffer_reserve(line, count), ' ', count);
	line->size += count;
}

void columns_append(const struct slurm_columns *columns, size_t index, const char *text, struct buffer *line)
{
	const struct slurm_column *column = &columns->all[index];
	size_t width = (size_t)abs(column->width), size = strlen(text);
	bool is_marked = columns->marks_cuts && width != 0 && size > width;
	struct slice shown = width != 0 ? utf8_cut(slice_of(text), width - is_marked) : slice_of(text);
	size_t padding = width != 0 ? width - is_marked - shown.size : 0;
	append_spaces(column->width > 0 ? padding : 0, line);
	buffer_append_slice(line, shown);
	buffer_append_string(line, is_marked ? "+" : "");
	append_spaces(column->width < 0 ? padding : 0, line);
	buffer_append_string(line, column->suffix);
}

void columns_print_header(const struct slurm_arguments *arguments, const struct slurm_columns *columns)
{
	struct slurm_columns plain = {columns->all, columns->count, false};
	struct buffer line = BUFFER_EMPTY;
	struct tm fields;
	char date[32];
	if (slurm_option(arguments, "noheader") != NULL)
		return;
	strftime(date, sizeof date, "%a %b %d %T %Y", localtime_r(&(time_t){time(NULL)}, &fields));
	if (slurm_option(arguments, "long") != NULL && arguments->command != SACCT)
		puts(date);
	for (size_t i = 0; i < columns->count; i++) {
		const struct slurm_field *field = columns->all[i].field;
		columns_append(&plain, i,
		               field == NULL           ? ""
		               : field->header != NULL ? field->header
		                                       : field->name,
		               &line);
	}
	puts(slurm_keep(&line));
}

void columns_print_fields(const struct slurm_field *fields)
{
	struct slurm_list names = {0};
	for (; fields != NULL && fields->name != NULL; fields++)
		list_add(&names, slurm_text("`%s`%s", fields->name,
		                            fields->letter != '\0' ? slurm_text(" (`%%%c`)", fields->letter) : ""));
	if (names.count > 0)
		printf("\nThe fields are %s.\n", list_join(names, ", "));
}

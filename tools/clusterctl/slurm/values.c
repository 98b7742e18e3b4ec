/* Reads times, sizes, lists of hosts and patterns of file names as Slurm spells them. See slurm.h. */
#include "slurm.h"

#include "os/clock.h"

#include "workflow/jobs/personal_settings.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define DIGITS "0123456789"
#define HOSTS_MAX 65536
#define WIDTH_MAX 9 /* The node takes one digit as the width of a field. */

/* Reads at most nine digits, so that no product of the callers overflows. */
static bool take_number(const char **at, uint64_t *ret_number)
{
	size_t size = strspn(*at, DIGITS);
	*ret_number = strtoull(*at, NULL, 10);
	*at += size;
	return size > 0 && size <= 9;
}

bool slurm_read_number(const char *text, uint64_t most, uint64_t *ret_number)
{
	*ret_number = strtoull(text, NULL, 10);
	return text[0] != '\0' && text[strspn(text, DIGITS)] == '\0' && *ret_number <= most;
}

bool slurm_read_minutes(const char *text, uint64_t *ret_minutes)
{
	uint64_t days = 0, parts[3] = {0};
	size_t count = 0;
	bool has_days = strchr(text, '-') != NULL;
	*ret_minutes = 0;
	if (strcasecmp(text, "unlimited") == 0 || strcasecmp(text, "infinite") == 0 || strcmp(text, "-1") == 0)
		return true;
	if (has_days && (!take_number(&text, &days) || *text++ != '-'))
		return false;
	do {
		if (count == 3 || !take_number(&text, &parts[count++]))
			return false;
	} while (*text++ == ':');
	uint64_t seconds = has_days || count == 3 ? parts[0] * 3600 + parts[1] * 60 + parts[2]
	                                          : parts[0] * 60 + parts[1];
	*ret_minutes = days * 24 * 60 + (seconds + 59) / 60;
	return text[-1] == '\0';
}

msec slurm_time_limit(uint64_t minutes)
{
	return minutes != 0 && minutes < NO_TIME_LIMIT / 60000 ? (msec)minutes * 60000 : NO_TIME_LIMIT;
}

bool slurm_read_megabytes(const char *text, uint64_t *ret_megabytes)
{
	static const char units[] = "KMGT";
	size_t size = strspn(text, DIGITS);
	const char *unit = strchr(units, text[size] != '\0' ? toupper((unsigned char)text[size]) : 'M');
	const char *rest = text + size + (text[size] != '\0');
	uint64_t number = strtoull(text, NULL, 10);
	if (size == 0 || unit == NULL || (rest[0] != '\0' && strcasecmp(rest, "B") != 0 && strcasecmp(rest, "iB") != 0))
		return false;
	int shift = 10 * (int)(unit - units);
	*ret_megabytes = ((number << shift) + 1023) >> 10;
	return number <= (UINT64_C(1) << 40) >> shift;
}

/* NOLINTNEXTLINE(misc-no-recursion): each call removes one pair of brackets, and a name has few. */
static bool expand_host(const char *name, int depth, struct slurm_list *hosts)
{
	const char *open = strchr(name, '['), *close = strchr(name, ']');
	if (open == NULL || close < open || depth > 8) {
		list_add(hosts, name);
		return open == NULL && close == NULL && hosts->count <= HOSTS_MAX;
	}
	for (const char *at = open; at < close;) {
		uint64_t first, last;
		int width = (int)strspn(++at, DIGITS);
		bool is_valid = take_number(&at, &first);
		last = first;
		if (*at == '-') {
			at++;
			is_valid = take_number(&at, &last) && is_valid;
		}
		if (!is_valid || last < first || (*at != ',' && *at != ']'))
			return false;
		for (uint64_t number = first; number <= last; number++) {
			const char *host = slurm_text("%.*s%0*" PRIu64 "%s", (int)(open - name), name, width, number,
			                              close + 1);
			if (!expand_host(host, depth + 1, hosts))
				return false;
		}
	}
	return true;
}

bool slurm_read_hosts(const char *text, struct slurm_list *ret_hosts)
{
	*ret_hosts = (struct slurm_list){0};
	LIST_EACH (name, list_split(text, ", \t\n")) {
		if (!expand_host(name, 0, ret_hosts))
			return false;
	}
	return true;
}

uint64_t slurm_share(uint64_t total, uint64_t nodes, uint64_t position)
{
	return total / nodes + (position < total % nodes);
}

const char *slurm_shares_text(uint64_t total, uint64_t nodes)
{
	const uint64_t runs[] = {total % nodes, nodes - total % nodes};
	struct slurm_list texts = {0};
	for (uint64_t i = runs[0] == 0; i < 2; i++)
		list_add(&texts, slurm_text("%" PRIu64 "%s", total / nodes + 1 - i,
		                            runs[i] > 1 ? slurm_text("(x%" PRIu64 ")", runs[i]) : ""));
	return list_join(texts, ",");
}

static bool read_offset(const char *text, msec *ret_time)
{
	static const char *const units[] = {"seconds", "minutes", "hours", "days", "weeks"};
	static const msec lengths[] = {1000, 60000, 3600000, 86400000, 604800000};
	msec sign = *text++ == '-' ? -1 : 1;
	uint64_t number;
	if (!take_number(&text, &number))
		return false;
	for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
		if (strncasecmp(units[i], text, strlen(text)) == 0) {
			*ret_time += sign * (msec)number * lengths[i];
			return true;
		}
	}
	return false;
}

bool slurm_read_date(const char *text, msec *ret_time)
{
	static const char *const formats[] = {"%Y-%m-%dT%T", "%Y-%m-%dT%R", "%Y-%m-%d", "%Y-%m-%d-%R", "%m/%d/%y-%T",
	                                      "%m/%d/%y-%R", "%m/%d/%y",    "%m/%d-%R", "%m/%d",       "%m.%d.%y",
	                                      "%m.%d",       "%m%d%y",      "%m%d",     "%T",          "%R",
	                                      "today",       "midnight"};
	time_t now = time(NULL);
	*ret_time = wall_ms();
	if (strncasecmp(text, "now", 3) == 0)
		return text[3] == '\0' || ((text[3] == '-' || text[3] == '+') && read_offset(text + 3, ret_time));
	for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
		struct tm date;
		localtime_r(&now, &date);
		date.tm_hour = date.tm_min = date.tm_sec = 0;
		const char *rest = strptime(text, formats[i], &date);
		date.tm_isdst = -1;
		if (rest != NULL && *rest == '\0') {
			*ret_time = (msec)mktime(&date) * 1000;
			return true;
		}
	}
	return false;
}

/* A time of day that has passed means tomorrow. */
bool slurm_read_begin(const char *text, msec *ret_time)
{
	static const char *const names[][2] = {
		{"midnight", "0:00"}, {"noon", "12:00"}, {"fika", "15:00"}, {"teatime", "16:00"}};
	bool is_tomorrow = strcasecmp(text, "tomorrow") == 0;
	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		text = strcasecmp(text, names[i][0]) == 0 ? names[i][1] : text;
	if (!slurm_read_date(is_tomorrow ? "today" : text, ret_time))
		return false;
	if (is_tomorrow ||
	    (strchr(text, ':') != NULL && text[strspn(text, DIGITS ":")] == '\0' && *ret_time < wall_ms())) {
		struct tm date;
		localtime_r(&(time_t){*ret_time / 1000}, &date);
		date.tm_mday++;
		date.tm_isdst = -1;
		*ret_time = (msec)mktime(&date) * 1000;
	}
	return true;
}

static const char *field_of(char letter, const struct file_fields *fields)
{
	const char *values[] = {fields->job,  fields->job,      fields->array_job, fields->array_task, fields->step,
	                        fields->rank, fields->position, fields->node,      fields->user,       fields->name};
	static const char letters[] = "jJAastnNux";
	const char *found = letter != '\0' ? strchr(letters, letter) : NULL;
	if (letter == 'J' && strcmp(fields->step, "batch") != 0)
		return slurm_text("%s.%s", fields->job, fields->step);
	return found != NULL ? values[found - letters] : NULL;
}

const char *slurm_file_name(const char *pattern, const struct file_fields *fields)
{
	struct buffer name = BUFFER_EMPTY;
	bool is_literal = strchr(pattern, '\\') != NULL; /* Slurm then only removes the backslashes. */
	for (const char *at = pattern; *at != '\0'; at++) {
		size_t digits = *at == '%' ? strspn(at + 1, DIGITS) : 0;
		const char *value = *at == '%' && !is_literal ? field_of(at[1 + digits], fields) : NULL;
		if (value == NULL) {
			at += (*at == '\\' || (*at == '%' && !is_literal)) && at[1] == *at ? 1 : 0;
			if (*at != '\\' || (at > pattern && at[-1] == '\\'))
				buffer_append_char(&name, *at);
			buffer_append_string(&name, *at == '%' && fields->for_node ? "%" : "");
			continue;
		}
		bool is_padded = digits > 0 && strchr("Nux", at[1 + digits]) == NULL;
		size_t width = is_padded ? strtoul(at + 1, NULL, 10) : 0;
		width = width < WIDTH_MAX ? width : WIDTH_MAX;
		if (fields->for_node && value[0] == '%') {
			buffer_format(&name, "%%%.0zu%s", width, value + 1);
		} else {
			for (size_t i = strspn(value, DIGITS); i > 0 && i < width; i++)
				buffer_append_char(&name, '0');
			buffer_append_string(&name, value);
		}
		at += digits + 1;
	}
	return slurm_keep(&name);
}

/* See health_check.h. The defaults are Docker's. */
#include "executor/images/health_check.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define CONFIG_SIZE_MAX (4 << 20)
#define DEFAULT_MS 30000
#define DEFAULT_FAILURES 3
#define NANOSECONDS_PER_MS 1000000

/* Zero, like a missing member, asks for the default. */
static long long number(struct slice object, const char *name, long long unit, long long most, long long otherwise)
{
	long long value;
	struct slice text = json_get(object, name);
	if (json_kind(text) != JSON_NUMBER || json_integer(text, 1, INT64_MAX, &value) != 0)
		return otherwise;
	return value / unit > most ? most : value < unit ? 1 : value / unit;
}

static void add_words(struct slice list, size_t skipped, struct arena *arena, struct job_check *check)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice value;
	struct buffer word = BUFFER_EMPTY;
	json_iterate(&iterator, list);
	for (size_t i = 0; json_next(&iterator, &key, &value); i++) {
		if (i < skipped || json_kind(value) != JSON_STRING)
			continue;
		buffer_clear(&word);
		json_unquote(&word, value);
		check->exec[check->exec_count++] = (struct command_word){
			.literal = slice_of(arena_string(arena, buffer_slice(&word))), .param = -1};
	}
	buffer_finish(&word);
}

/* The test is ["CMD", WORD...], ["CMD-SHELL", CODE] or ["NONE"]. */
static void take_command(struct slice test, struct slice shell, struct arena *arena, struct job_check *check)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice form;
	if (json_kind(test) != JSON_ARRAY || json_count(test) < 2)
		return;
	if (json_kind(shell) != JSON_ARRAY || json_count(shell) == 0)
		shell = SLICE("[\"/bin/sh\",\"-c\"]");
	json_iterate(&iterator, test);
	json_next(&iterator, &key, &form);
	check->exec = arena_alloc(arena, (json_count(shell) + json_count(test)) * sizeof *check->exec);
	if (slice_is(form, "\"CMD-SHELL\""))
		add_words(shell, 0, arena, check);
	if (slice_is(form, "\"CMD-SHELL\"") || slice_is(form, "\"CMD\""))
		add_words(test, 1, arena, check);
}

int image_check_parse(struct slice config, struct arena *arena, struct job_check *check, struct error *error)
{
	struct slice settings = json_get(json_check(config, NULL) == 0 ? json_trim(config) : SLICE("null"), "config");
	struct slice health = json_get(settings, "Healthcheck");
	check->exec_count = 0;
	take_command(json_get(health, "Test"), json_get(settings, "Shell"), arena, check);
	if (check->exec_count == 0)
		return error_set(
			error, ERR_NOT_FOUND,
			"the job has `health = image`, but the image has no HEALTHCHECK, or release 0.3 has pulled it; "
			"give `health` a check of its own");
	check->kind = JOB_CHECK_EXEC;
	if (check->interval == 0)
		check->interval = number(health, "Interval", NANOSECONDS_PER_MS, JOB_DELAY_MAX, DEFAULT_MS);
	if (check->interval < JOB_CHECK_INTERVAL_MIN)
		check->interval = JOB_CHECK_INTERVAL_MIN;
	if (check->timeout == 0)
		check->timeout = number(health, "Timeout", NANOSECONDS_PER_MS, JOB_DELAY_MAX, DEFAULT_MS);
	if (check->failures == 0)
		check->failures = (uint32_t)number(health, "Retries", 1, JOB_CHECK_FAILURES_MAX, DEFAULT_FAILURES);
	/* Docker runs its first check after one interval, and we run ours at once. */
	msec start_period = number(health, "StartPeriod", NANOSECONDS_PER_MS, JOB_DELAY_MAX, 0);
	if (check->grace == 0)
		check->grace = start_period > check->interval ? start_period : check->interval;
	return 0;
}

int image_check_read(struct slice directory, struct arena *arena, struct job_check *check, struct error *error)
{
	char *path = mem_format("%.*s/config.json", SLICE_ARGS(directory));
	char *text = mem_alloc(CONFIG_SIZE_MAX);
	ssize_t size = file_read_start(AT_FDCWD, path, text, CONFIG_SIZE_MAX);
	int code = size >= 0 ? image_check_parse((struct slice){text, (size_t)size}, arena, check, error)
	                     : error_set(error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	mem_free(text);
	mem_free(path);
	return code;
}

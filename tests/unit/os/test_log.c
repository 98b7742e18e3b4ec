#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "skipping.h"

#include "base/error.h"
#include "os/log.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "slowness.h"

static struct {
	int count;
	enum log_level level;
	char module[32];
	char text[2048];
} heard;

static void listen_to(enum log_level level, const char *module, const char *text)
{
	heard.count++;
	heard.level = level;
	snprintf(heard.module, sizeof heard.module, "%s", module);
	snprintf(heard.text, sizeof heard.text, "%s", text);
}

static int fresh(void **state)
{
	(void)state;
	memset(&heard, 0, sizeof heard);
	log_set_sink(listen_to);
	log_set_level(LOG_INFO);
	return 0;
}

static void sink_hears_level_module_and_text(void **state)
{
	(void)state;
	log_write(LOG_WARNING, "store", "%d of %s", 3, "four");
	assert_int_equal(heard.count, 1);
	assert_int_equal(heard.level, LOG_WARNING);
	assert_string_equal(heard.module, "store");
	assert_string_equal(heard.text, "3 of four");
}

static void what_is_below_the_level_is_not_heard(void **state)
{
	(void)state;
	log_write(LOG_DEBUG, "store", "unheard");
	assert_int_equal(heard.count, 0);
	log_set_level(LOG_DEBUG);
	log_write(LOG_DEBUG, "store", "heard");
	assert_int_equal(heard.count, 1);
	log_set_level(LOG_ERROR);
	log_write(LOG_WARNING, "store", "unheard");
	assert_int_equal(heard.count, 1);
	log_write(LOG_ERROR, "store", "heard");
	assert_int_equal(heard.count, 2);
}

static void long_text_is_cut(void **state)
{
	(void)state;
	log_write(LOG_ERROR, "store", "%05000d", 1);
	assert_int_equal(heard.count, 1);
	assert_in_range(strlen(heard.text), 512, 2000);
}

static void levels_have_words(void **state)
{
	(void)state;
	static const char *const words[] = {"debug", "info", "warning", "error"};
	for (int i = 0; i < 4; i++) {
		enum log_level level = LOG_INFO;
		assert_int_equal(log_level_parse(words[i], &level), 0);
		assert_int_equal(level, i);
	}
}

static void unknown_word_is_refused_and_changes_nothing(void **state)
{
	(void)state;
	static const char *const words[] = {"", "inf", "warns", "errors", "0"};
	for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
		enum log_level level = LOG_ERROR;
		assert_int_equal(log_level_parse(words[i], &level), ERR_INVALID);
		assert_int_equal(level, LOG_ERROR);
	}
}

/* What goes to stderr while `write` runs. */
static void captured(void (*write)(void), char *ret_text, size_t size)
{
	FILE *file = tmpfile();
	assert_non_null(file);
	fflush(stderr);
	int saved = dup(STDERR_FILENO);
	assert_true(saved >= 0);
	assert_true(dup2(fileno(file), STDERR_FILENO) >= 0);
	write();
	fflush(stderr);
	assert_true(dup2(saved, STDERR_FILENO) >= 0);
	close(saved);
	rewind(file);
	size_t length = fread(ret_text, 1, size - 1, file);
	ret_text[length] = '\0';
	fclose(file);
}

static void one_line(void)
{
	log_write(LOG_WARNING, "store", "cut off");
}

static void without_a_sink_a_stamped_line_goes_to_stderr(void **state)
{
	(void)state;
	char text[256];
	static const char form[] = "dddd-dd-ddTdd:dd:dd.dddZ ";
	log_set_sink(NULL);
	captured(one_line, text, sizeof text);
	assert_true(strlen(text) > sizeof form);
	for (size_t i = 0; i < sizeof form - 1; i++) {
		if (form[i] == 'd')
			assert_true(isdigit((unsigned char)text[i]));
		else
			assert_int_equal(text[i], form[i]);
	}
	assert_string_equal(text + sizeof form - 1, "warning store: cut off\n");
	assert_int_equal(heard.count, 0);
}

static size_t read_lines(int pipe, char *text, size_t size)
{
	ssize_t length = read(pipe, text, size - 1);
	assert_true(length > 0);
	text[length] = '\0';
	assert_int_equal(text[length - 1], '\n');
	size_t count = 0;
	for (const char *at = text; (at = strchr(at, '\n')) != NULL; at++)
		count++;
	return count;
}

#define LINES 5000

/* Returns stderr as it was. */
static int write_unread(int output)
{
	int saved = dup(STDERR_FILENO);
	assert_true(dup2(output, STDERR_FILENO) >= 0);
	log_set_sink(NULL);
	alarm(20u * slowness()); /* who waits for a reader does so for ever */
	for (int i = 0; i < LINES; i++)
		log_write(LOG_WARNING, "store", "line %d, %0*d", i, i % 500, 0);
	alarm(0);
	return saved;
}

static void terminal_that_nobody_reads_holds_nothing_up(void **state)
{
	(void)state;
	int reader = posix_openpt(O_RDWR | O_NOCTTY);
	const char *name = reader >= 0 && grantpt(reader) == 0 && unlockpt(reader) == 0 ? ptsname(reader) : NULL;
	int terminal = name != NULL ? open(name, O_RDWR | O_NOCTTY) : -1;
	if (terminal < 0)
		skip_because("there are no pseudo-terminals");
	int saved = write_unread(terminal);
	assert_true(dup2(saved, STDERR_FILENO) >= 0);
	close(saved);
	close(terminal);
	close(reader);
}

static void what_nobody_reads_is_left_out_and_counted(void **state)
{
	(void)state;
	static char text[1 << 20];
	char gap[80];
	int pair[2];
	log_set_sink(NULL);
	log_write(LOG_WARNING, "store", "nothing is missing before this");
	assert_int_equal(pipe(pair), 0);
	int saved = write_unread(pair[1]);
	size_t count = read_lines(pair[0], text, sizeof text);
	assert_in_range(count, 10, LINES - 10);
	log_write(LOG_WARNING, "store", "read again");
	assert_int_equal(read_lines(pair[0], text, sizeof text), 2);
	assert_true(dup2(saved, STDERR_FILENO) >= 0);
	snprintf(gap, sizeof gap, "warning log: dropped %zu lines", LINES - count);
	assert_non_null(strstr(text, gap));
	assert_non_null(strstr(text, "warning store: read again\n"));
	close(saved);
	close(pair[0]);
	close(pair[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(sink_hears_level_module_and_text, fresh),
		cmocka_unit_test_setup(what_is_below_the_level_is_not_heard, fresh),
		cmocka_unit_test_setup(long_text_is_cut, fresh),
		cmocka_unit_test_setup(levels_have_words, fresh),
		cmocka_unit_test_setup(unknown_word_is_refused_and_changes_nothing, fresh),
		cmocka_unit_test_setup(without_a_sink_a_stamped_line_goes_to_stderr, fresh),
		cmocka_unit_test_setup(terminal_that_nobody_reads_holds_nothing_up, fresh),
		cmocka_unit_test_setup(what_nobody_reads_is_left_out_and_counted, fresh),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

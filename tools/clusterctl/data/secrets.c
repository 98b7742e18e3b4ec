/* The commands for users' secrets. A value is read only from stdin, because a command line is visible to other users
 * and stays in the shell's history. */
#include "ask.h"
#include "backup/password.h"

#include "base/text_file.h"
#include "base/json_writer.h"
#include "client/client.h"
#include "wire/crypto/user_secret.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <termios.h>
#include <unistd.h>

#define READ_MAX (USER_SECRET_SIZE_MAX + 6) /* more than a value with a byte order mark and CRLF */
#define TERMINAL_LINE_MAX 4095              /* The terminal driver silently drops the rest of a longer line. */
#define PASTE_WAIT_MS 50

static struct termios saved_terminal;

static void restore_and_raise(int number)
{
	tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved_terminal);
	raise(number);
}

static int read_stdin(bool one_line, struct buffer *value, struct error *error)
{
	while (value->size < READ_MAX && !(one_line && value->size > 0 && value->data[value->size - 1] == '\n')) {
		ssize_t size = read(STDIN_FILENO, buffer_reserve(value, READ_MAX), READ_MAX);
		if (size == 0)
			break;
		if (size < 0 && errno != EINTR)
			return error_set(error, ERR_IO, "cannot read standard input: %s", strerror(errno));
		value->size += size > 0 ? (size_t)size : 0;
	}
	return 0;
}

/* Reads one line without echo. Further lines that were pasted with it are discarded, so that the shell does not run
 * them. */
static int prompt(const char *name, const char *user, struct buffer *value, struct error *error)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
	const struct sigaction restore = {.sa_handler = restore_and_raise, .sa_flags = (int)SA_RESETHAND};
	struct sigaction saved[sizeof signals / sizeof signals[0]];
	struct pollfd more = {.fd = STDIN_FILENO, .events = POLLIN};
	struct termios silent = saved_terminal;
	silent.c_lflag = (silent.c_lflag & ~(tcflag_t)ECHO) | ICANON;
	for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
		sigaction(signals[i], &restore, &saved[i]);
	tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
	fprintf(stderr, "%s %s: ", user != NULL ? "Password of" : "Value of secret", user != NULL ? user : name);
	int code = read_stdin(true, value, error);
	silent.c_lflag &= ~(tcflag_t)ICANON; /* An incomplete line counts too. */
	tcsetattr(STDIN_FILENO, TCSANOW, &silent);
	bool pasted = poll(&more, 1, PASTE_WAIT_MS) > 0;
	tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved_terminal);
	for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
		sigaction(signals[i], &saved[i], NULL);
	fputc('\n', stderr);
	if (code == 0 && (pasted || value->size > TERMINAL_LINE_MAX))
		return error_set(
			error, ERR_INVALID,
			"a terminal takes only one line of less than %d bytes; use clusterctl secret put %s <FILE",
			TERMINAL_LINE_MAX, name);
	return code;
}

static int read_value(const char *name, const char *user, struct buffer *value, struct error *error)
{
	bool terminal = tcgetattr(STDIN_FILENO, &saved_terminal) == 0;
	int code = terminal ? prompt(name, user, value, error) : read_stdin(false, value, error);
	if (code != 0)
		return code;
	buffer_consume(value, value->size - text_without_mark(buffer_slice(value)).size);
	if (value->size > 0 && value->data[value->size - 1] == '\n')
		value->size -= value->size > 1 && value->data[value->size - 2] == '\r' ? 2 : 1;
	if (user != NULL && value->size > 0) {
		struct buffer password = *value;
		*value = BUFFER_EMPTY;
		buffer_format(value, "%s:", user);
		buffer_append_slice(value, buffer_slice(&password));
		buffer_finish(&password);
	}
	return user_secret_check_value(buffer_slice(value), error);
}

static bool check_name(const char *name)
{
	struct error error;
	if (user_secret_check_name(slice_of(name), &error) == 0)
		return true;
	return FAIL_WITH(false, "%s", error.text);
}

/* A node can use only a stored value, so the new password is first stored under another name. */
static int check_password(struct context *context, const char *name, struct slice value)
{
	char trial[sizeof "cluster_backup_trial_" + 16];
	snprintf(trial, sizeof trial, "cluster_backup_trial_%016" PRIx64, random_id());
	if (try_send(context, REQUEST(put_secret, PutSecret, .name = trial), value) != 0)
		return report(context);
	int code = backup_try_password(context, trial);
	try_ask(context, REQUEST(delete_secret, DeleteSecret, .name = trial), NULL);
	if (code != EXIT_DONE)
		print_error(
			"%s is the password of the backup repository, and the new value has not opened it, so the "
			"secret "
			"is unchanged. Add the new password with `restic key add` first, or use --force to give up the "
			"old one",
			name);
	return code;
}

static int tell_outcome(struct context *context, int code)
{
	if (code != 0)
		return report(context);
	const char *warning = json_keep(&context->arena, json_get(context->last_reply.payload, "warning"));
	if (warning[0] != '\0')
		print_error("warning: %s", warning);
	return EXIT_DONE;
}

static void name_the_loss(const char *name, const char *change)
{
	print_error("%s was the password of the backup repository, and is %s; its backups can be read only with the "
	            "old value",
	            name, change);
}

/* The leader refuses with ERR_CONFLICT to change the password of the backup repository, unless the request has `force`. */
static int put_secret(struct context *context, const char *name, struct slice value, bool force)
{
	int code = try_send(context, REQUEST(put_secret, PutSecret, .name = unconst(name)), value);
	if (code != ERR_CONFLICT)
		return tell_outcome(context, code);
	if (!force && (code = check_password(context, name, value)) != EXIT_DONE)
		return code;
	code = ask_simple(context, REQUEST(put_secret, PutSecret, .name = unconst(name), .force = true), value);
	if (code == EXIT_DONE && force)
		name_the_loss(name, "replaced");
	return code;
}

static int put_from_input(struct context *context, const char *name, const char *user, bool force)
{
	struct buffer value = BUFFER_EMPTY;
	if (!check_name(name))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0)
		return code;
	code = read_value(name, user, &value, &context->error) != 0
	               ? report(context)
	               : put_secret(context, name, buffer_slice(&value), force);
	buffer_finish(&value);
	return code;
}

int put_secret_from_input(struct context *context, const char *name, const char *user)
{
	return put_from_input(context, name, user, false);
}

int run_secret_put(struct context *context, const struct arguments *arguments)
{
	return put_from_input(context, arguments->values[0], NULL, flag_given(arguments, "--force"));
}

int run_secret_delete(struct context *context, const struct arguments *arguments)
{
	const char *name = arguments->values[0];
	int code = check_name(name) ? need_client(context) : EXIT_USAGE;
	if (code != EXIT_DONE)
		return code;
	code = try_send(context, REQUEST(delete_secret, DeleteSecret, .name = unconst(name)), SLICE(""));
	if (code != ERR_CONFLICT || !flag_given(arguments, "--force"))
		return tell_outcome(context, code);
	code = ask_simple(context, REQUEST(delete_secret, DeleteSecret, .name = unconst(name), .force = true),
	                  SLICE(""));
	if (code == EXIT_DONE)
		name_the_loss(name, "deleted");
	return code;
}

/* Prints the list like the result of a query, with readable times. */
static void print_table(struct slice items)
{
	static const char *const columns[] = {"name", "version", "updated_ms", "key_id", "readable"};
	struct buffer cells = BUFFER_EMPTY;
	struct json_writer json = {.out = &cells};
	const size_t count = sizeof columns / sizeof columns[0];
	json_begin_array(&json, NULL);
	JSON_EACH (item, items) {
		json_begin_array(&json, NULL);
		for (size_t i = 0; i < count; i++)
			json_write_raw(&json, NULL, json_get(item, columns[i]));
		json_end_array(&json);
	}
	json_end_array(&json);
	output_report(OUTPUT_TABLE, ROWS(columns, count, buffer_slice(&cells)), stdout);
	buffer_finish(&cells);
}

int run_secret_list(struct context *context, const struct arguments *arguments)
{
	struct slice payload;
	struct slice items = SLICE("[]");
	(void)arguments;
	int code = ask_json(context, REQUEST(list_secrets, ListSecrets, NO_FIELDS), &payload);
	if (code != 0)
		return code;
	if (json_check(payload, NULL) == 0)
		json_member(payload, SLICE("items"), &items);
	if (context->form == OUTPUT_TABLE)
		print_table(items);
	else
		output_array(context->form, items, stdout);
	return EXIT_DONE;
}

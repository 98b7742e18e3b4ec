/* `clusterctl ui`: gets a single-use login link from the node, prints it, and opens it in a browser. */
#include "ask.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The program that opens links, or NULL if there is no desktop to open one on. */
static const char *browser_program(void)
{
	static const char *const variables[] = {"BROWSER", "DISPLAY", "WAYLAND_DISPLAY"};
	for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
		const char *value = getenv(variables[i]);
		if (value != NULL && value[0] != '\0')
			return i == 0 ? value : "xdg-open";
	}
	return NULL;
}

/* The browser may run until the user closes it, so it is detached from the terminal and not awaited. */
static void open_browser(const char *program, const char *url)
{
	char *words[] = {unconst(program), unconst(url), NULL};
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	pid_t pid;
	posix_spawn_file_actions_init(&actions);
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", O_RDWR, 0);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID);
	int code = posix_spawnp(&pid, program, &actions, &attributes, words, environ);
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&actions);
	if (code != 0)
		print_error("cannot start %s: %s; open the link yourself, or set BROWSER", program, strerror(code));
}

/* The link comes from the node, and becomes an argument of a program that would also open files and other schemes. */
static bool read_link(struct slice payload, struct buffer *ret_url)
{
	const char *url = json_check(payload, NULL) == 0 ? json_get_text(payload, "url", ret_url) : "";
	for (size_t i = 0; i < ret_url->size; i++) {
		if (url[i] <= ' ' || url[i] > '~')
			return false;
	}
	return strncmp(url, "http://", 7) == 0 || strncmp(url, "https://", 8) == 0;
}

int ask_login_link(struct client *client, struct buffer *url, struct reply *ret_reply, struct error *error)
{
	int code = client_ask(client, REQUEST(create_login_code, CreateLoginCode, NO_FIELDS), SLICE(""), ret_reply,
	                      error);
	if (code != 0 || read_link(ret_reply->payload, url))
		return code;
	reply_finish(ret_reply);
	return error_set(error, ERR_INVALID, "unexpected response from the node (expected a login link)");
}

int run_ui(struct context *context, const struct arguments *arguments)
{
	struct buffer url = BUFFER_EMPTY;
	struct reply reply;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (ask_login_link(context->client, &url, &reply, &context->error) != 0) {
		buffer_finish(&url);
		return report(context);
	}
	const char *program = !flag_given(arguments, "--no-browser") ? browser_program() : NULL;
	if (context->form == OUTPUT_TABLE)
		puts(buffer_string(&url));
	else
		printf("%.*s\n", SLICE_ARGS(reply.payload));
	if (program != NULL)
		open_browser(program, buffer_string(&url));
	else if (isatty(STDERR_FILENO))
		fputs("Open this link in a browser. It works once, within a minute.\n", stderr);
	buffer_finish(&url);
	reply_finish(&reply);
	return EXIT_DONE;
}

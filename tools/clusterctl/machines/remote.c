/* Runs a script on a machine; see remote.h. */
#include "remote.h"
#include "ask.h"

#include "base/json_reader.h"
#include "net/secret_file.h"
#include "sandbox/words.h"
#include "process/program.h"

#include <inttypes.h>

#define PATIENCE_MS 120000
#define SSH_FAILED 255
#define SCRIPT_REFUSED 77 /* see common.sh */
#define REPORT "clusterd-report "

const char script_common[] = {
#embed "common.sh" suffix(, 0)
};
const char script_add[] = {
#embed "add.sh" suffix(, 0)
};
const char script_upgrade[] = {
#embed "upgrade.sh" suffix(, 0)
};

/* Stores four files, each of which follows its size, in a private directory, and runs the first as root. */
static const char receiver[] = "sh -c 'umask 077; d=$(mktemp -d) && cd $d || exit; trap \"rm -rf $d\" EXIT; for f in "
			       "script secret clusterd.deb self-contained.deb; do "
			       "read -r n && dd of=$f bs=64k count=$n iflag=count_bytes,fullblock status=none && [ "
			       "$(wc -c <$f) = $n ] || exit; done; "
			       "s=; [ $(id -u) = 0 ] || s=\"sudo -n\"; $s sh script \"$SSH_CONNECTION\"'";

int remote_host(struct context *context, const char *target, const char **ret_host, bool *ret_checks_keys)
{
	struct buffer output = BUFFER_EMPTY;
	if (target[0] == '\0' || target[0] == '-' || strpbrk(target, ", \t\n") != NULL)
		return FAIL_WITH(EXIT_USAGE, "\"%s\" is not USER@HOST or ssh://USER@HOST:PORT", target);
	struct program_call call = {
		.argv = PROGRAM_ARGV("ssh", "-G", "--", target), .package = "openssh-client", .output = &output};
	int code = program_run(&call, &context->error) == 0 ? EXIT_DONE : report(context);
	const char *host = strstr(buffer_string(&output), "\nhostname ");
	if (code == 0 && host == NULL)
		code = FAIL_WITH(EXIT_FAILED, "ssh -G printed no host name for %s; this needs OpenSSH", target);
	if (code == 0) {
		host += strlen("\nhostname ");
		*ret_host = arena_string(&context->arena, (struct slice){host, strcspn(host, "\n")});
	}
	if (ret_checks_keys != NULL)
		*ret_checks_keys = strstr(buffer_string(&output), "\nstricthostkeychecking false\n") == NULL;
	buffer_finish(&output);
	return code;
}

const char *remote_script(struct context *context, const struct remote_call *call)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, "#!/bin/sh\npatience=%" PRId64 "ms\n", timeout_or(context, PATIENCE_MS));
	for (const char *const *setting = call->settings; setting != NULL && *setting != NULL; setting += 2) {
		buffer_format(&text, "%s='", setting[0]);
		for (const char *at = setting[1]; at != NULL && *at != '\0'; at++)
			buffer_append_slice(&text, *at == '\'' ? SLICE("'\\''") : (struct slice){at, 1});
		buffer_append_string(&text, "'\n");
	}
	const char *script = text_format(&context->arena, "%s\n%s\n%s", buffer_string(&text), script_common,
	                                 call->script);
	buffer_finish(&text);
	return script;
}

int remote_run(struct context *context, const char *target, const struct remote_call *call,
               struct remote_report *ret_report)
{
	const struct slice files[] = {slice_of(remote_script(context, call)), call->secret,
	                              buffer_slice(&call->package.ordinary),
	                              buffer_slice(&call->package.self_contained)};
	struct buffer input = BUFFER_EMPTY;
	struct buffer output = BUFFER_EMPTY;
	bool checks_keys = false;
	int status = 0;
	int code = remote_host(context, target, &ret_report->host, &checks_keys);
	if (code != 0)
		return code;
	for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
		buffer_format(&input, "%zu\n", files[i].size);
		buffer_append_slice(&input, files[i]);
	}
	struct program_call ssh = {
		.argv = PROGRAM_ARGV("ssh", "-oConnectTimeout=20", "-oServerAliveInterval=20", "-oRemoteCommand=none",
	                             checks_keys ? "-T" : "-ToStrictHostKeyChecking=ask", "--", target, receiver),
		.in_foreground = true,
		.input = buffer_slice(&input),
		.output = &output,
		.message = program_print_message,
		.ret_exit_code = &status,
	};
	bool done = program_run(&ssh, &context->error) == 0;
	char *line = strstr(arena_string(&context->arena, buffer_slice(&output)), REPORT); /* a login may print, too */
	secret_file_forget(&input);
	secret_file_forget(&output);
	ret_report->refused = status == SCRIPT_REFUSED;
	if (status == SSH_FAILED)
		return FAIL_WITH(EXIT_UNREACHABLE, "ssh to %s failed", target);
	if (!done)
		return FAIL_WITH(EXIT_FAILED, "the script failed on %s", target);
	line = line != NULL ? line + strlen(REPORT) : NULL;
	const char *end = line != NULL ? strchr(line, '\n') : NULL;
	if (end == NULL || json_check((struct slice){line, (size_t)(end - line)}, &context->error) != 0)
		return FAIL_WITH(EXIT_FAILED, "%s sent no report; its login must run the command that ssh gives it",
		                 target);
	ret_report->json = (struct slice){line, (size_t)(end - line)};
	ret_report->rest = end + 1;
	return EXIT_DONE;
}

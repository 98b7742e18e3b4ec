/* See submit_here.h. */
#include "submit_here.h"

#include "ask.h"
#include "jobs/job_query.h"

#include "os/file.h"
#include "process/launch.h"
#include "process/unix_user.h"
#include "records/personal_task.h"
#include "records/bytes.h"
#include "wire/message.h"
#include "wire/personal_input.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEAD_SIZE 4096 /* A file is text if this much of it has no zero byte. */

struct command_parts {
	struct buffer script;
	struct buffer words;
	struct buffer variables;
	bool appends;
};

static void append_entry(struct buffer *list, const char *entry)
{
	buffer_append(list, entry, strlen(entry) + 1);
}

/* --- The command --- */

static int check_script(const char *path, struct slice script)
{
	const char *newline = memchr(script.data, '\n', script.size);
	if (script.size < 2 || memcmp(script.data, "#!", 2) != 0)
		return FAIL_WITH(
			EXIT_FAILED,
			"%s does not begin with a line such as #!/bin/sh; add one, or name its interpreter, as in "
			"`submit --here sh -- %s`",
			path, path);
	if (newline != NULL && newline[-1] == '\r')
		return FAIL_WITH(EXIT_FAILED, "%s has Windows line endings; convert it with dos2unix", path);
	return 0;
}

/* Leaves `script` empty if the file is not text. A program that may be executed but not read is no script either. */
static int read_script(const char *path, struct buffer *script)
{
	int file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0 && errno == EACCES && access(path, X_OK) == 0)
		return 0;
	char *bytes = buffer_reserve(script, PERSONAL_INPUT_MAX + 1);
	ssize_t size = file >= 0 ? file_read_all(file, bytes, PERSONAL_INPUT_MAX + 1) : -1;
	int code = size < 0 ? FAIL_WITH(EXIT_FAILED, "cannot read %s: %s", path, strerror(errno)) : 0;
	if (file >= 0)
		close(file);
	if (size == 0)
		return FAIL_WITH(EXIT_FAILED, "%s is empty", path);
	if (code != 0 || memchr(bytes, 0, size < HEAD_SIZE ? (size_t)size : HEAD_SIZE) != NULL)
		return code;
	script->size = (size_t)size;
	return check_script(path, buffer_slice(script));
}

/* A name without a slash means the file in this directory if there is one, and otherwise a program on the PATH. */
static int read_program(const char *path, struct command_parts *parts)
{
	struct stat status;
	bool has_slash = strchr(path, '/') != NULL;
	int failure = stat(path, &status) != 0 ? errno : 0;
	bool is_file = failure == 0 && S_ISREG(status.st_mode);
	if (!is_file && !has_slash && !launch_finds(path))
		return FAIL_WITH(EXIT_FAILED, "%s is neither a file in this directory nor a program on the PATH", path);
	if (!is_file && has_slash && failure == 0)
		return FAIL_WITH(EXIT_FAILED, "%s is not a regular file", path);
	if (!is_file && has_slash && (path[0] != '/' || failure != ENOENT))
		return FAIL_WITH(EXIT_FAILED, "cannot read %s: %s", path, strerror(failure));
	if (!is_file && has_slash)
		print_error("warning: %s does not exist on this machine; the job fails unless its node has it", path);
	int code = is_file ? read_script(path, &parts->script) : 0;
	if (code != 0 || parts->script.size != 0)
		return code;
	if (is_file && access(path, X_OK) != 0)
		return FAIL_WITH(EXIT_FAILED, "%s is neither a script nor marked as executable", path);
	buffer_append_string(&parts->words, is_file && !has_slash ? "./" : "");
	append_entry(&parts->words, path);
	return 0;
}

/* This changes the client's own environment, so that a PATH from --env also decides whether the program is found. */
static int read_variables(struct context *context, const struct deploy_texts *added, struct buffer *variables)
{
	for (size_t i = 0; i < added->count; i++) {
		struct slice name = {added->all[i], strcspn(added->all[i], "=")};
		if (personal_describes_task(name))
			return FAIL_WITH(EXIT_USAGE, "--env cannot set %.*s, which the node sets for each task",
			                 SLICE_ARGS(name));
		setenv(arena_string(&context->arena, name), added->all[i] + name.size + 1, 1);
	}
	for (char **entry = environ; *entry != NULL; entry++)
		append_entry(variables, *entry);
	return 0;
}

/* --- The output files --- */

/* Tasks that share a file must append to it, or else each would erase the output of the others. */
static int check_pattern(const struct arguments *arguments, const char *option, uint64_t tasks, bool *appends)
{
	const char *pattern = flag_value(arguments, option);
	struct buffer paths[2] = {BUFFER_EMPTY, BUFFER_EMPTY};
	struct error error;
	int code = 0;
	if (pattern == NULL)
		return 0;
	if (pattern[0] == '\0')
		return FAIL_WITH(EXIT_USAGE, "%s needs the name of a file; /dev/null discards the output", option);
	for (uint32_t task = 0; task < 2 && code == 0; task++) {
		const struct personal_task_names names = {1, task, SLICE("x"), SLICE("u"), SLICE("n"), 0};
		if (personal_output_name(slice_of(pattern), false, &names, &paths[task], &error) != 0)
			code = FAIL_WITH(EXIT_USAGE, "%s: %s", option, error.text);
	}
	*appends |= tasks > 1 && strcmp(pattern, "/dev/null") != 0 &&
	            slice_equal(buffer_slice(&paths[0]), buffer_slice(&paths[1]));
	buffer_finish(&paths[0]);
	buffer_finish(&paths[1]);
	return code;
}

/* --- The request --- */

/* The request is a write in the client's session, so the cluster applies it once, however many nodes it is sent to. */
int submit_personal(struct context *context, const char *label, const char *settings,
                    Clusterd__Wire__PersonalInput *input, uint64_t *ret_job)
{
	Clusterd__Wire__PersonalInput *checked;
	struct buffer packed = BUFFER_EMPTY;
	/* A personal token names the owner itself, so it also works for a caller whose uid has no name here. */
	const char *owner = unix_user_own_name(&context->arena);
	input->umask = umask(0);
	umask(input->umask);
	message_append(&packed, &input->base);
	int code = personal_input_unpack(buffer_slice(&packed), &context->arena, &checked, &context->error);
	code = code != 0 ? code : personal_check_label(slice_of(label), &context->error);
	if (code == 0)
		code = try_send(context,
		                REQUEST(submit_job, SubmitJob,
		                        .owner = unconst(owner != NULL ? owner : DECIMAL(geteuid())),
		                        .label = unconst(label), .settings = unconst(settings)),
		                buffer_slice(&packed));
	buffer_finish(&packed);
	if (code != 0)
		return code;
	const Clusterd__Wire__Response *response = context->last_reply.response;
	if (response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_STARTED)
		return error_set(&context->error, ERR_INVALID, "unexpected response from the node (expected a job id)");
	if (response->started->warning[0] != '\0')
		fprintf(stderr, "warning: %s\n", response->started->warning);
	*ret_job = response->started->instance;
	return 0;
}

static int send_job(struct context *context, const struct arguments *arguments, const struct submitted_program *program,
                    const struct command_parts *parts)
{
	Clusterd__Wire__PersonalInput input = CLUSTERD__WIRE__PERSONAL_INPUT__INIT;
	struct buffer settings = BUFFER_EMPTY;
	uint64_t id = 0;
	char *directory = getcwd(NULL, 0);
	if (directory == NULL)
		return FAIL_WITH(EXIT_FAILED, "cannot find the current directory: %s", strerror(errno));
	input.directory = to_bytes(slice_of(directory));
	input.script = to_bytes(buffer_slice(&parts->script));
	input.words = to_bytes(buffer_slice(&parts->words));
	input.variables = to_bytes(buffer_slice(&parts->variables));
	input.output = to_bytes(slice_of(flag_or(arguments, "--stdout", "")));
	input.errors = to_bytes(slice_of(flag_or(arguments, "--stderr", "")));
	input.appends = parts->appends;
	submit_write_settings(program, &settings);
	int code = submit_personal(context, program->name, buffer_string(&settings), &input, &id);
	buffer_finish(&settings);
	free(directory);
	if (code != 0)
		return report(context);
	printf("%" PRIu64 "\n", id);
	return 0;
}

int submit_here(struct context *context, const struct arguments *arguments, const struct submitted_program *program)
{
	struct command_parts parts = {BUFFER_EMPTY, BUFFER_EMPTY, BUFFER_EMPTY, flag_given(arguments, "--append")};
	if (personal_check_label(slice_of(program->name), &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s; give --name", context->error.text);
	int code = check_pattern(arguments, "--stdout", program->tasks, &parts.appends);
	code = code != 0 ? code : check_pattern(arguments, "--stderr", program->tasks, &parts.appends);
	code = code != 0 ? code : need_client(context); /* The variables of --env must not change where it connects. */
	code = code != 0 ? code : read_variables(context, &program->settings.env, &parts.variables);
	code = code != 0 ? code : read_program(arguments->values[0], &parts);
	for (size_t i = 0; i < program->argument_count; i++)
		append_entry(&parts.words, program->arguments[i]);
	code = code != 0 ? code : send_job(context, arguments, program, &parts);
	buffer_finish(&parts.variables);
	buffer_finish(&parts.words);
	buffer_finish(&parts.script);
	return code;
}

int submit_check_plain(struct context *context)
{
	struct caller caller;
	int code = find_caller(context, &caller);
	if (code != 0 || caller.person == NULL)
		return code;
	return FAIL_WITH(
		EXIT_FAILED,
		"a personal token can submit only personal jobs; use `submit --here`, which runs the program as "
		"%s in the current directory",
		caller.person);
}

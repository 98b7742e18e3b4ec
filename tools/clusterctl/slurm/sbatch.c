/* `sbatch` submits a script with the options of its #SBATCH lines and of the command line. */
#include "jobs.h"
#include "request.h"

#include "os/file.h"
#include "records/personal_job.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* As in Slurm, a name without a slash may also be that of a file on the PATH. */
static const char *find_script(const char *name)
{
	LIST_EACH (directory,
	           list_split(strchr(name, '/') == NULL && access(name, F_OK) != 0 ? getenv("PATH") : NULL, ":")) {
		if (access(slurm_text("%s/%s", directory, name), R_OK) == 0)
			return slurm_text("%s/%s", directory, name);
	}
	return name;
}

static int read_script(const char *name, struct slurm_request *request)
{
	const char *path = name != NULL ? find_script(name) : NULL;
	int file = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : dup(STDIN_FILENO);
	struct buffer text = BUFFER_EMPTY;
	char absolute[PATH_MAX];
	ssize_t size = file >= 0 ? file_read_all(file, buffer_reserve(&text, PERSONAL_INPUT_MAX + 2),
	                                         PERSONAL_INPUT_MAX + 1)
	                         : -1;
	text.size = size > 0 ? (size_t)size : 0;
	const char *script = slurm_keep(&text);
	if (file >= 0)
		close(file);
	if (size < 0)
		return slurm_error("Unable to open file %s", name != NULL ? name : "on standard input");
	if (size == 0)
		return slurm_error("Batch script is empty!");
	if (strncmp(script, "#!", 2) != 0) {
		slurm_error("This does not look like a batch script.  The first");
		slurm_error("line must start with #! followed by the path to an interpreter.");
		return slurm_error("For instance: #!/bin/sh");
	}
	if (strlen(script) != (size_t)size)
		return slurm_error("The Slurm controller does not allow scripts that contain a NULL character '\\0'.");
	if (strstr(script, "\r\n") != NULL) {
		slurm_error("Batch script contains DOS line breaks (\\r\\n)");
		return slurm_error("instead of expected UNIX line breaks (\\n).");
	}
	request->script = slice_of(script);
	request->name = path != NULL ? basename(path) : "sbatch";
	request->command = path != NULL && realpath(path, absolute) != NULL ? slurm_text("%s", absolute) : NULL;
	return 0;
}

/* Returns the highest exit code of the job's tasks. A task that has ended in any other way counts as 1. */
static int await_job(struct context *context, uint64_t id)
{
	struct slurm_rows rows;
	int code;
	while ((code = try_ask_within(context, context->timeout, REQUEST(await_job, AwaitJob, .job = id), NULL)) != 0) {
		if (code != ERR_TIMEOUT && code != ERR_NOT_LEADER && code != ERR_CLOSED && code != ERR_BUSY)
			return slurm_report(context);
		client_idle(context->client, client_clock(context->client) + 1000);
	}
	if (slurm_rows_of_job(context, id, &rows) != 0)
		return EXIT_FAILED;
	for (const struct slurm_row *row = rows.all; row < rows.all + rows.count; row++) {
		int own = row->state == STATE_COMPLETED ? 0 : row->exit_code > 0 ? row->exit_code : 1;
		code = own > code ? own : code;
	}
	return code;
}

int run_sbatch(struct context *context, const struct slurm_arguments *typed)
{
	struct slurm_arguments arguments = *typed;
	struct slurm_request request = {.arguments = &arguments, .name = "wrap"};
	const char *command = slurm_option(typed, "wrap");
	uint64_t id;
	if (command != NULL && typed->word_count > 0)
		return slurm_error("Script arguments not permitted with --wrap option");
	if (command != NULL)
		request.script = slice_of(slurm_text("#!/bin/sh\n%s\n", command));
	int code = command != NULL ? 0 : read_script(typed->words[0], &request);
	code = code != 0 || command != NULL ? code : slurm_options_read_script(&arguments, request.script.data);
	code = code != 0 ? code : slurm_request_submit(context, &request, &id);
	if (code != 0 || id == 0)
		return code;
	if (slurm_option(&arguments, "quiet") == NULL)
		printf("%s%" PRIu64 "\n", slurm_option(&arguments, "parsable") != NULL ? "" : "Submitted batch job ",
		       id);
	fflush(stdout);
	return slurm_option(&arguments, "wait") != NULL ? await_job(context, id) : 0;
}

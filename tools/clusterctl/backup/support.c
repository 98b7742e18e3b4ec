/* Connects the code of backup to clusterctl's options and connection. */
#include "support.h"

struct invocation {
	struct backup backup;
	struct context *context;
	const struct arguments *arguments;
};

struct context *context_of(struct backup *backup)
{
	return ((struct invocation *)backup)->context;
}

const struct arguments *arguments_of(struct backup *backup)
{
	return ((struct invocation *)backup)->arguments;
}

static int connect_to_cluster(struct backup *backup)
{
	int code = need_client(context_of(backup));
	if (code == EXIT_DONE)
		backup->client = client_library(context_of(backup)->client);
	return code;
}

static int report_error(struct backup *backup)
{
	context_of(backup)->error = backup->error;
	return report(context_of(backup));
}

int backup_with(struct context *context, const struct arguments *arguments, int (*work)(struct backup *backup))
{
	struct invocation invocation = {
		{.connect = connect_to_cluster, .report = report_error, .timeout_ms = timeout_of(context)},
		context,
		arguments};
	int code = work(&invocation.backup);
	backup_finish(&invocation.backup);
	return code;
}

int backup_use_repository(struct backup *backup)
{
	const char *file = flag_value(arguments_of(backup), "--password-file");
	setenv("RESTIC_REPOSITORY", flag_value(arguments_of(backup), "--repository"), 1);
	unsetenv("RESTIC_REPOSITORY_FILE");
	if (file != NULL) {
		setenv("RESTIC_PASSWORD_FILE", file, 1);
		unsetenv("RESTIC_PASSWORD_COMMAND");
	}
	if (getenv("RESTIC_PASSWORD") != NULL || getenv("RESTIC_PASSWORD_FILE") != NULL ||
	    getenv("RESTIC_PASSWORD_COMMAND") != NULL)
		return EXIT_DONE;
	return FAIL_WITH(
		EXIT_USAGE,
		"--repository needs the repository's password; pass --password-file FILE, or set RESTIC_PASSWORD");
}

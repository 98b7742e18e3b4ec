/* In the clusterctl of a test build, CLUSTERCTL_TEST_COMMANDS names a file that gets a line for each command that begins to run.
 * `tools/test --sanitizers` thus finds a command that none of its tests has run. A release does not contain this. */
#include "command.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

typeof(arguments_check_text) __real_arguments_check_text, __wrap_arguments_check_text;

int __wrap_arguments_check_text(const struct arguments *arguments, bool values_too)
{
	const char *path = getenv("CLUSTERCTL_TEST_COMMANDS");
	int file = path != nullptr ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
	if (file >= 0) {
		dprintf(file, "%s\n", arguments->command->words);
		close(file);
	}
	return __real_arguments_check_text(arguments, values_too);
}

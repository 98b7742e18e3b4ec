/* Aborts when a node logs what a server of the entry's version cannot read. The linker puts this around the node's one call of
 * command_encode in the simulator, the tests of a node and the daemon of a test build. A release does not contain it. */
#include "compat/log_check.h"
#include "wire/commands/command.h"

#include <stdio.h>
#include <stdlib.h>

__typeof__(command_encode) __real_command_encode, __wrap_command_encode;

void __wrap_command_encode(const Log__Entry *command, struct arena *scratch, struct buffer *out)
{
	size_t begin = out->size;
	__real_command_encode(command, scratch, out);
	if (command->machine_version == MACHINE_VERSION)
		return; /* The build has checked that nothing is newer. */
	struct slice entry = {buffer_slice(out).data + begin, out->size - begin};
	const char *newer = log_check_find_newer(entry, command->machine_version);
	if (newer != NULL) {
		fprintf(stderr, "a log entry of version %u contains %s, which would stop a server of that version\n",
		        command->machine_version, newer);
		abort();
	}
}

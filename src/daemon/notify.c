#include "daemon/notify.h"

#include "process/program.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

void notify_service_manager(const char *state)
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	if (path == NULL || (path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof address.sun_path)
		return;
	size_t length = strlen(path);
	memcpy(address.sun_path, path, length);
	if (path[0] == '@')
		address.sun_path[0] = '\0';
	int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (descriptor < 0)
		return;
	(void)!sendto(descriptor, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&address,
	              (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length));
	close(descriptor);
}

bool service_manager_shuts_down(void)
{
	struct buffer state = BUFFER_EMPTY;
	struct error ignored; /* The program exits with 0 only in the state "running". */
	if (getenv("NOTIFY_SOCKET") != NULL)
		program_run(&(struct program_call){.argv = PROGRAM_ARGV("systemctl", "is-system-running"),
		                                   .output = &state,
		                                   .time_limit = 500,
		                                   .hang_is_final = true},
		            &ignored);
	bool stopping = strcmp(buffer_string(&state), "stopping\n") == 0;
	buffer_finish(&state);
	return stopping;
}

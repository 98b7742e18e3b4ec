/* Tells a running supervisor of new secrets. They travel in a file in memory, because they may not fit in a message. */
#include "base/buffer.h"
#include "process/rights.h"
#include "process/supervisor_internal.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

bool masking_ask(struct masking *masking, int connection, const char *const *entries)
{
	struct buffer text = BUFFER_EMPTY;
	uint32_t count = 0;
	for (; entries[count] != NULL; count++)
		buffer_append(&text, entries[count], strlen(entries[count]) + 1);
	int file = masking->sent < count && connection >= 0 ? memfd_create("secrets", MFD_CLOEXEC) : -1;
	if (file >= 0 && write(file, text.data, text.size) == (ssize_t)text.size &&
	    rights_send(connection, SUPERVISOR_MASK, &file, 1) == 0)
		masking->sent = count;
	if (file >= 0)
		close(file);
	buffer_finish(&text);
	return masking->confirmed >= count;
}

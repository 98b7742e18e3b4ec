/* See transfer_progress.h. */
#include "transfer_progress.h"

#include "safe_streams.h"

#include "os/clock.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define MIB (1U << 20)
#define REDRAW_MS 100
#define ERASE_LINE "\r\033[K"
#define WRAP_OFF "\033[?7l" /* a line that has wrapped could not be erased */
#define WRAP_ON "\033[?7h"

void transfer_progress_show(struct transfer_progress *progress, uint64_t done, uint64_t size)
{
	if (size <= MIB || monotonic_ms() < progress->redraw_at || !isatty(STDERR_FILENO))
		return;
	progress->redraw_at = monotonic_ms() + REDRAW_MS;
	safe_streams_control(ERASE_LINE WRAP_OFF);
	fprintf(stderr, "%3u%% of %.1f MiB: %s %.*s", (unsigned)(100 * done / size), (double)size / MIB, progress->verb,
	        (int)strcspn(progress->path, "\n"), progress->path);
	safe_streams_control(WRAP_ON);
}

void transfer_progress_clear(struct transfer_progress *progress)
{
	if (progress->redraw_at != 0)
		safe_streams_control(ERASE_LINE);
	progress->redraw_at = 0;
}

/* Makes text safe to show on a terminal. Text from tasks, keys and other nodes could otherwise move the cursor, set the window title, or
 * reverse the direction of a line. clusterctl and the log pass everything that they print for people through this function. */
#ifndef CLUSTERD_BASE_TERMINAL_H
#define CLUSTERD_BASE_TERMINAL_H

#include "base/slice.h"

/* Removes the first character from `text`, which must not be empty, and returns what to show for it. That is the character itself, or
 * U+FFFD for a control character other than tab and newline, for a bidirectional control, and for a byte that is not valid UTF-8. */
struct slice terminal_next(struct slice *text);
/* Returns the number of printable ASCII characters at the start of the text. Each is safe, and one column wide. */
size_t terminal_plain_size(struct slice text);

#endif

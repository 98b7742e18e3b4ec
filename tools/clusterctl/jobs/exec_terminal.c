/* See exec_terminal.h. */
#include "exec_terminal.h"

#include <stdbool.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

static struct termios before;
static bool is_raw;

void exec_terminal_measure(Clusterd__Wire__ExecTerminal *terminal)
{
	struct winsize size = {0};
	for (int i = 0; i <= STDERR_FILENO && size.ws_col == 0; i++)
		ioctl(i, TIOCGWINSZ, &size);
	terminal->rows = size.ws_col != 0 ? size.ws_row : 24;
	terminal->columns = size.ws_col != 0 ? size.ws_col : 80;
}

void exec_terminal_restore(void)
{
	if (is_raw)
		tcsetattr(STDIN_FILENO, TCSANOW, &before);
	is_raw = false;
}

void exec_terminal_make_raw(void)
{
	if (tcgetattr(STDIN_FILENO, &before) != 0)
		return;
	struct termios raw = before;
	cfmakeraw(&raw);
	is_raw = true;
	tcsetattr(STDIN_FILENO, TCSANOW, &raw);
}

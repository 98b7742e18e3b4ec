/* A number of bytes for people to read, such as "12 B" or "1.5 GiB". */
#ifndef CLUSTERD_BASE_SIZE_TEXT_H
#define CLUSTERD_BASE_SIZE_TEXT_H

#include <stdio.h>

#define SIZE_TEXT_MAX 32

static inline const char *size_text(char text[SIZE_TEXT_MAX], double bytes)
{
	static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
	size_t unit = 0;
	for (; bytes >= 1024 && unit + 1 < sizeof units / sizeof *units; unit++)
		bytes /= 1024;
	snprintf(text, SIZE_TEXT_MAX, "%.*f %s", unit > 0 ? 1 : 0, bytes, units[unit]);
	return text;
}

/* The text lasts until the end of the enclosing block. */
#define SIZE_TEXT(bytes) size_text((char[SIZE_TEXT_MAX]){0}, (double)(bytes))

#endif

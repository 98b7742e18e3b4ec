/* Replaces secret values in output with "***". A value is found however the output is split into writes, and also where
 * it is written with JSON escapes. The lines of a multi-line value are also found separately, if they are long enough.
 * Overlapping occurrences become one replacement. The time taken is linear in the size of the output. */
#ifndef CLUSTERD_BASE_MASK_H
#define CLUSTERD_BASE_MASK_H

#include "base/buffer.h"

#define MASK_REPLACEMENT "***"
#define MASK_LINE_MIN 8 /* bytes, without the white space around the line */

struct mask;
struct mask_stream;

/* The values are copied. Empty ones are ignored. */
struct mask *mask_create(const struct slice *values, size_t count);
void mask_release(struct mask *mask); /* It lives on while it has streams. NULL is fine. */
/* Appends the masked text. With a NULL mask, the text is appended unchanged. Returns as mask_stream_found. */
int mask_text(struct mask *mask, struct slice text, struct buffer *out);
/* For a text that has been cut at its start, or else at its end: how many bytes there can be the rest of a value. Fewer
 * than 4 count as none. */
size_t mask_cut_value(struct mask *mask, struct slice text, bool at_start);

struct mask_stream *mask_stream_create(struct mask *mask);
void mask_stream_destroy(struct mask_stream *stream); /* NULL is fine. */
/* Appends the masked bytes, but holds back those at the end that may be the start of a value. */
void mask_stream_write(struct mask_stream *stream, struct slice bytes, struct buffer *out);
/* Returns a stream with another mask, which goes on with the bytes that were held back. Appends as mask_stream_write. */
struct mask_stream *mask_stream_switch(struct mask_stream *take_stream, struct mask *mask, struct buffer *out);
/* Appends what was held back. Call it at the end of the output. */
void mask_stream_end(struct mask_stream *stream, struct buffer *out);

/* The index of a value that the stream has replaced, or -1 if it has replaced none. NULL is fine. */
int mask_stream_found(const struct mask_stream *stream);

#endif

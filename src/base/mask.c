/* Masks secret values with an Aho-Corasick automaton. A stream runs the automaton twice: over the bytes as they are,
 * and over the bytes with JSON escapes decoded. Both runs add their matches to one list of ranges, and a byte is
 * released as soon as no future match can cover it. */
#include "base/mask.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/utf8.h"

#define ROOT 0
#define ESCAPE_MAX 12 /* a surrogate pair */
#define TRIMMED_MIN 4 /* bytes of a value without the white space around it */

struct state {
	uint32_t child; /* the first one; ROOT: none */
	uint32_t sibling;
	uint32_t parent;
	uint32_t fallback; /* the state of the longest proper suffix */
	uint32_t depth;
	uint32_t match; /* the size of the longest pattern that ends here, or 0 */
	uint32_t value; /* the index of the value from which that pattern comes */
	unsigned char byte;
};

struct mask {
	uint32_t references;
	uint32_t longest;
	uint32_t adding;     /* the index of the value whose patterns are being added */
	uint32_t first[256]; /* the children of the root */
	struct state *states;
	size_t count;
	size_t capacity;
	struct mask *backwards; /* It has each pattern in reverse, and is made on demand. */
};

/* Offsets count from the start of the stream. */
struct range {
	uint64_t start;
	uint64_t end;
};

struct mask_stream {
	struct mask *mask;
	uint32_t raw; /* the state of each run */
	uint32_t decoded;
	uint64_t offset;    /* of the next input byte */
	uint64_t released;  /* the input before this offset has been dealt with */
	struct buffer held; /* the input that ends at `offset` */
	char escape[ESCAPE_MAX];
	size_t escape_size; /* of an incomplete escape */
	uint64_t *origins;  /* for each of the last `longest` decoded bytes, the offset that it came from */
	uint64_t origin_count;
	struct range *ranges; /* ascending, and without overlaps */
	size_t range_count;
	size_t range_capacity;
	int found; /* see mask_stream_found */
};

static uint32_t child_of(const struct mask *mask, uint32_t state, unsigned char byte)
{
	if (state == ROOT)
		return mask->first[byte];
	uint32_t child = mask->states[state].child;
	while (child != ROOT && mask->states[child].byte != byte)
		child = mask->states[child].sibling;
	return child;
}

static uint32_t next_state(const struct mask *mask, uint32_t state, unsigned char byte)
{
	uint32_t child;
	while ((child = child_of(mask, state, byte)) == ROOT && state != ROOT)
		state = mask->states[state].fallback;
	return child;
}

static void add_pattern(struct mask *mask, struct slice pattern)
{
	uint32_t state = ROOT;
	for (size_t i = 0; i < pattern.size; i++) {
		unsigned char byte = (unsigned char)pattern.data[i];
		uint32_t child = child_of(mask, state, byte);
		if (child == ROOT) {
			mem_grow(mask->states, mask->capacity, mask->count + 1);
			child = (uint32_t)mask->count++;
			mask->states[child] = (struct state){.sibling = mask->states[state].child,
			                                     .parent = state,
			                                     .depth = (uint32_t)i + 1,
			                                     .byte = byte};
			mask->states[state].child = child;
			if (state == ROOT)
				mask->first[byte] = child;
		}
		state = child;
	}
	mask->states[state].match = (uint32_t)pattern.size;
	mask->states[state].value = mask->adding;
	if (pattern.size > mask->longest)
		mask->longest = (uint32_t)pattern.size;
}

/* Programs trim values, indent lines, prefix them and change their endings. */
static void add_lines(struct mask *mask, struct slice value)
{
	if (json_trim(value).size >= TRIMMED_MIN)
		add_pattern(mask, json_trim(value));
	while (value.size > 0) {
		const char *newline = memchr(value.data, '\n', value.size);
		size_t size = newline != NULL ? (size_t)(newline - value.data) + 1 : value.size;
		struct slice line = json_trim((struct slice){value.data, size});
		if (line.size >= MASK_LINE_MIN)
			add_pattern(mask, line);
		value = (struct slice){value.data + size, value.size - size};
	}
}

/* The decoding run finds this form where a JSON text is quoted inside another. */
static void add_escaped(struct mask *mask, struct slice value)
{
	struct buffer quoted = BUFFER_EMPTY;
	json_quote(&quoted, value);
	add_pattern(mask, (struct slice){quoted.data + 1, quoted.size - 2});
	buffer_finish(&quoted);
}

static void link_fallbacks(struct mask *mask)
{
	uint32_t *queue = mem_array(mask->count, sizeof *queue);
	struct state *states = mask->states;
	for (size_t head = 0, tail = 1; head < tail; head++) {
		uint32_t parent = queue[head];
		for (uint32_t child = states[parent].child; child != ROOT; child = states[child].sibling) {
			if (parent != ROOT)
				states[child].fallback = next_state(mask, states[parent].fallback, states[child].byte);
			if (states[child].match == 0) {
				states[child].match = states[states[child].fallback].match;
				states[child].value = states[states[child].fallback].value;
			}
			queue[tail++] = child;
		}
	}
	mem_free(queue);
}

struct mask *mask_create(const struct slice *values, size_t count)
{
	struct mask *mask = mem_zero(sizeof *mask);
	mask->references = 1;
	mask->longest = 1;
	mask->states = mem_zero(sizeof *mask->states);
	mask->count = mask->capacity = 1;
	for (size_t i = 0; i < count; i++) {
		mask->adding = (uint32_t)i;
		add_pattern(mask, values[i]);
		add_lines(mask, values[i]);
		add_escaped(mask, values[i]);
	}
	link_fallbacks(mask);
	return mask;
}

void mask_release(struct mask *mask)
{
	if (mask == NULL || --mask->references > 0)
		return;
	mask_release(mask->backwards);
	mem_free(mask->states);
	mem_free(mask);
}

struct mask_stream *mask_stream_create(struct mask *mask)
{
	struct mask_stream *stream = mem_zero(sizeof *stream);
	mask->references++;
	stream->mask = mask;
	stream->found = -1;
	stream->origins = mem_array(mask->longest, sizeof *stream->origins);
	return stream;
}

void mask_stream_destroy(struct mask_stream *stream)
{
	if (stream == NULL)
		return;
	mask_release(stream->mask);
	buffer_finish(&stream->held);
	mem_free(stream->origins);
	mem_free(stream->ranges);
	mem_free(stream);
}

/* A match always ends with the byte that was just read. */
static void add_match(struct mask_stream *stream, uint64_t start)
{
	while (stream->range_count > 0 && stream->ranges[stream->range_count - 1].end > start) {
		uint64_t earlier = stream->ranges[--stream->range_count].start;
		start = earlier < start ? earlier : start;
	}
	mem_grow(stream->ranges, stream->range_capacity, stream->range_count + 1);
	stream->ranges[stream->range_count++] = (struct range){start, stream->offset};
}

/* Returns the size of the match that ends with this byte, or 0. The new state is one from which a pattern continues, so
 * that nothing is held back after a complete match. */
static uint32_t advance(struct mask_stream *stream, uint32_t *state, unsigned char byte)
{
	const struct mask *mask = stream->mask;
	uint32_t next = next_state(mask, *state, byte);
	uint32_t match = mask->states[next].match;
	if (match != 0)
		stream->found = (int)mask->states[next].value;
	while (next != ROOT && mask->states[next].child == ROOT)
		next = mask->states[next].fallback;
	*state = next;
	return match;
}

static uint64_t origin_of_last(const struct mask_stream *stream, uint32_t count)
{
	return stream->origins[(stream->origin_count - count) % stream->mask->longest];
}

static void take_decoded(struct mask_stream *stream, unsigned char byte, uint64_t origin)
{
	stream->origins[stream->origin_count++ % stream->mask->longest] = origin;
	uint32_t match = advance(stream, &stream->decoded, byte);
	if (match != 0)
		add_match(stream, origin_of_last(stream, match));
}

static int hex_value(char digit)
{
	if (digit >= '0' && digit <= '9')
		return digit - '0';
	return (digit | 0x20) >= 'a' && (digit | 0x20) <= 'f' ? (digit | 0x20) - 'a' + 10 : -1;
}

enum { ESCAPE_INCOMPLETE = -1, ESCAPE_INVALID = -2 };

static int32_t code_unit(const char *digits)
{
	int32_t unit = 0;
	for (size_t i = 0; i < 4; i++)
		unit = unit * 16 + hex_value(digits[i]);
	return unit;
}

/* Returns the code point. Only the last byte is checked: the others were when they arrived. */
static int32_t decode_escape(const char *escape, size_t size)
{
	static const char letters[] = "\"'\\/bfnrt"; /* JSON has no \', but Python and Node.js print it. */
	static const char meanings[] = "\"'\\/\b\f\n\r\t";
	char last = escape[size - 1];
	if (size == 2 && last != 'u') {
		const char *letter = memchr(letters, last, sizeof letters - 1);
		return letter != NULL ? meanings[letter - letters] : ESCAPE_INVALID;
	}
	size_t place = (size - 1) % 6;
	if (place == 0 ? last != '\\' : place == 1 ? last != 'u' : hex_value(last) < 0)
		return ESCAPE_INVALID;
	if (place != 5)
		return ESCAPE_INCOMPLETE;
	int32_t high = code_unit(escape + 2);
	if (high < 0xD800 || high > 0xDBFF)
		return high;
	if (size < ESCAPE_MAX)
		return ESCAPE_INCOMPLETE;
	int32_t low = code_unit(escape + 8);
	return low >= 0xDC00 && low <= 0xDFFF ? 0x10000 + (high - 0xD800) * 0x400 + (low - 0xDC00) : ESCAPE_INVALID;
}

static void take_code_point(struct mask_stream *stream, uint32_t point, uint64_t origin)
{
	char bytes[4];
	for (size_t i = 0, size = utf8_write(point, bytes); i < size; i++)
		take_decoded(stream, (unsigned char)bytes[i], origin);
}

static void decode(struct mask_stream *stream, char byte)
{
	if (stream->escape_size > 0) {
		stream->escape[stream->escape_size++] = byte;
		int32_t point = decode_escape(stream->escape, stream->escape_size);
		uint64_t origin = stream->offset - stream->escape_size;
		if (point == ESCAPE_INCOMPLETE)
			return;
		stream->escape_size = 0;
		if (point != ESCAPE_INVALID) {
			take_code_point(stream, (uint32_t)point, origin);
			return;
		}
		stream->decoded = ROOT;
	}
	if (byte == '\\')
		stream->escape[stream->escape_size++] = byte;
	else
		take_decoded(stream, (unsigned char)byte, stream->offset - 1);
}

static void release_plain(struct mask_stream *stream, uint64_t end, struct buffer *out)
{
	if (end <= stream->released)
		return;
	size_t at = stream->held.size - (size_t)(stream->offset - stream->released);
	buffer_append(out, stream->held.data + at, (size_t)(end - stream->released));
	stream->released = end;
}

/* No future match starts before `safe`. */
static void release(struct mask_stream *stream, uint64_t safe, struct buffer *out)
{
	size_t done = 0;
	for (; done < stream->range_count && stream->ranges[done].start <= safe; done++) {
		const struct range *range = &stream->ranges[done];
		release_plain(stream, range->start, out);
		if (range->start == stream->released) /* Otherwise it extends the last replacement. */
			buffer_append_string(out, MASK_REPLACEMENT);
		stream->released = range->end;
	}
	release_plain(stream, safe, out);
	stream->range_count -= done;
	if (done > 0)
		memmove(stream->ranges, stream->ranges + done, stream->range_count * sizeof *stream->ranges);
	size_t kept = (size_t)(stream->offset - stream->released);
	if (kept < stream->held.size && kept <= stream->held.size / 2)
		buffer_consume(&stream->held, stream->held.size - kept);
}

void mask_stream_write(struct mask_stream *stream, struct slice bytes, struct buffer *out)
{
	const struct mask *mask = stream->mask;
	buffer_append_slice(&stream->held, bytes);
	for (size_t i = 0; i < bytes.size; i++) {
		unsigned char byte = (unsigned char)bytes.data[i];
		stream->offset++;
		bool idle = stream->raw == ROOT && stream->decoded == ROOT && stream->escape_size == 0;
		if (idle && mask->first[byte] == ROOT && byte != '\\')
			continue;
		uint32_t match = advance(stream, &stream->raw, byte);
		if (match != 0)
			add_match(stream, stream->offset - match);
		decode(stream, (char)byte);
	}
	uint32_t depth = mask->states[stream->decoded].depth;
	uint64_t raw = stream->offset - mask->states[stream->raw].depth;
	uint64_t decoded = depth > 0 ? origin_of_last(stream, depth) : stream->offset - stream->escape_size;
	release(stream, raw < decoded ? raw : decoded, out);
}

struct mask_stream *mask_stream_switch(struct mask_stream *take_stream, struct mask *mask, struct buffer *out)
{
	struct mask_stream *stream = mask_stream_create(mask);
	size_t kept = (size_t)(take_stream->offset - take_stream->released);
	if (kept > 0)
		mask_stream_write(stream, (struct slice){take_stream->held.data + take_stream->held.size - kept, kept},
		                  out);
	mask_stream_destroy(take_stream);
	return stream;
}

void mask_stream_end(struct mask_stream *stream, struct buffer *out)
{
	release(stream, stream->offset, out);
	stream->raw = stream->decoded = ROOT;
	stream->escape_size = 0;
}

int mask_stream_found(const struct mask_stream *stream)
{
	return stream != NULL ? stream->found : -1;
}

int mask_text(struct mask *mask, struct slice text, struct buffer *out)
{
	if (mask == NULL) {
		buffer_append_slice(out, text);
		return -1;
	}
	struct mask_stream *stream = mask_stream_create(mask);
	mask_stream_write(stream, text, out);
	mask_stream_end(stream, out);
	int found = stream->found;
	mask_stream_destroy(stream);
	return found;
}

static const struct mask *backwards_of(struct mask *mask)
{
	struct buffer pattern = BUFFER_EMPTY;
	if (mask->backwards != nullptr)
		return mask->backwards;
	mask->backwards = mask_create(nullptr, 0);
	for (uint32_t last = 1; last < mask->count; last++) {
		if (mask->states[last].match != mask->states[last].depth)
			continue;
		buffer_clear(&pattern);
		for (uint32_t state = last; state != ROOT; state = mask->states[state].parent)
			buffer_append_char(&pattern, (char)mask->states[state].byte);
		add_pattern(mask->backwards, buffer_slice(&pattern));
	}
	link_fallbacks(mask->backwards);
	buffer_finish(&pattern);
	return mask->backwards;
}

size_t mask_cut_value(struct mask *mask, struct slice text, bool at_start)
{
	const struct mask *automaton = at_start ? backwards_of(mask) : mask;
	uint32_t state = ROOT;
	for (size_t left = text.size < mask->longest ? text.size : mask->longest; left > 0; left--)
		state = next_state(automaton, state, (unsigned char)text.data[at_start ? left - 1 : text.size - left]);
	return automaton->states[state].depth >= TRIMMED_MIN ? automaton->states[state].depth : 0;
}

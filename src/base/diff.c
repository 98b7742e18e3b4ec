/* See diff.h. Between the common start and end of the texts, this finds a longest common subsequence. */
#include "base/diff.h"

#include "base/memory.h"

#define COMPARISONS_MAX 65536

struct lines {
	struct slice *all;
	size_t count, capacity;
};

static struct lines split(struct slice text)
{
	struct lines lines = {mem_array(1, sizeof *lines.all), 0, 1};
	for (size_t at = 0; at < text.size;) {
		const char *end = memchr(text.data + at, '\n', text.size - at);
		struct slice line = {text.data + at, (end != NULL ? (size_t)(end - text.data) : text.size) - at};
		at += line.size + 1;
		line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
		mem_grow(lines.all, lines.capacity, lines.count + 1);
		lines.all[lines.count++] = line;
	}
	return lines;
}

static void write_lines(char sign, const struct slice *lines, size_t count, struct buffer *out)
{
	for (size_t i = 0; i < count; i++) {
		buffer_append_char(out, sign);
		buffer_append_slice(out, lines[i]);
		buffer_append_char(out, '\n');
	}
}

static void write_region(const struct slice *old, size_t old_count, const struct slice *new, size_t new_count,
                         struct buffer *out)
{
	size_t width = new_count + 1;
	size_t i = 0;
	size_t k = 0;
	if (old_count * new_count <= COMPARISONS_MAX) {
		/* Each cell has the number of common lines from that pair of lines on. */
		uint16_t *common = mem_zero((old_count + 1) * width * sizeof *common);
		for (size_t row = old_count; row-- > 0;) {
			for (size_t column = new_count; column-- > 0;) {
				uint16_t *cell = &common[row * width + column];
				*cell = cell[width] > cell[1] ? cell[width] : cell[1];
				if (slice_equal(old[row], new[column]))
					*cell = (uint16_t)(cell[width + 1] + 1);
			}
		}
		while (i < old_count && k < new_count) {
			bool same = slice_equal(old[i], new[k]);
			bool adds = !same && common[i * width + k + 1] > common[(i + 1) * width + k];
			write_lines(*(same ? " " : adds ? "+" : "-"), adds ? &new[k] : &old[i], 1, out);
			i += !adds;
			k += same || adds;
		}
		mem_free(common);
	}
	write_lines('-', old + i, old_count - i, out);
	write_lines('+', new + k, new_count - k, out);
}

void diff_lines(struct slice old, struct slice new, struct buffer *out)
{
	struct lines left = split(old);
	struct lines right = split(new);
	size_t shorter = left.count < right.count ? left.count : right.count;
	size_t head = 0;
	size_t tail = 0;
	while (head < shorter && slice_equal(left.all[head], right.all[head]))
		head++;
	while (head + tail < shorter && slice_equal(left.all[left.count - 1 - tail], right.all[right.count - 1 - tail]))
		tail++;
	if (head < left.count || head < right.count) {
		write_lines(' ', left.all, head, out);
		write_region(left.all + head, left.count - head - tail, right.all + head, right.count - head - tail,
		             out);
		write_lines(' ', left.all + left.count - tail, tail, out);
	}
	mem_free(left.all);
	mem_free(right.all);
}

/* See csv_reader.h. */
#include "base/csv_reader.h"

#include "base/memory.h"

/* The size of the space, tab or no-break space at `at`, or 0. */
static size_t space_size(const struct csv_reader *reader, size_t at)
{
	const char *text = reader->rest.data + at;
	size_t left = reader->rest.size - at;
	if (left >= 2 && memcmp(text, "\xC2\xA0", 2) == 0)
		return 2;
	return left >= 1 && *text != reader->separator && (*text == ' ' || *text == '\t');
}

static size_t skip_spaces(const struct csv_reader *reader, size_t at)
{
	for (size_t size; (size = space_size(reader, at)) != 0;)
		at += size;
	return at;
}

static bool ends_cell(const struct csv_reader *reader, size_t at)
{
	return at == reader->rest.size || reader->rest.data[at] == reader->separator || reader->rest.data[at] == '\n';
}

/* `start` follows the opening quote. Returns where the cell ends, or 0 if it is misquoted. */
static size_t read_quoted(struct csv_reader *reader, size_t start, struct slice *ret_text)
{
	const char *text = reader->rest.data;
	size_t close = start;
	while (close < reader->rest.size &&
	       (text[close] != '"' || (close + 1 < reader->rest.size && text[close + 1] == '"')))
		close += text[close] == '"' ? 2 : 1;
	if (close == reader->rest.size || !ends_cell(reader, skip_spaces(reader, close + 1)))
		return 0;
	*ret_text = (struct slice){text + start, close - start};
	if (reader->count == CSV_COLUMNS_MAX) /* The cell is not kept. */
		return skip_spaces(reader, close + 1);
	char *plain = arena_alloc(&reader->arena, close - start + 1);
	*ret_text = (struct slice){plain, 0};
	for (size_t at = start; at < close; at += text[at] == '"' ? 2 : 1)
		plain[ret_text->size++] = text[at];
	return skip_spaces(reader, close + 1);
}

static size_t read_unquoted(const struct csv_reader *reader, size_t start, struct slice *ret_text)
{
	size_t at = start;
	*ret_text = (struct slice){reader->rest.data + start, 0};
	for (; !ends_cell(reader, at); at = skip_spaces(reader, at + 1))
		ret_text->size = at + 1 - start;
	return at;
}

/* Returns whether the row has another cell. */
static bool read_cell(struct csv_reader *reader, struct csv_cell *cell)
{
	struct slice rest = reader->rest;
	size_t start = skip_spaces(reader, 0);
	bool quoted = start < rest.size && rest.data[start] == '"';
	size_t end = quoted ? read_quoted(reader, start + 1, &cell->text) : 0;
	cell->misquoted = quoted && end == 0;
	if (end == 0)
		end = read_unquoted(reader, start, &cell->text);
	size_t taken = end + (end < rest.size);
	reader->rest = (struct slice){rest.data + taken, rest.size - taken};
	return end < rest.size && rest.data[end] == reader->separator;
}

bool csv_next_row(struct csv_reader *reader)
{
	bool has_text = false;
	while (!has_text && reader->rest.size > 0) {
		arena_reset(&reader->arena);
		reader->row++;
		reader->count = 0;
		reader->is_cut = false;
		for (bool more = true; more;) {
			struct csv_cell cell = {0};
			more = read_cell(reader, &cell);
			has_text |= cell.text.size != 0;
			if (reader->count == CSV_COLUMNS_MAX) {
				reader->is_cut |= cell.text.size != 0;
				continue;
			}
			mem_grow(reader->cells, reader->capacity, reader->count + 1);
			reader->cells[reader->count++] = cell;
		}
	}
	return has_text;
}

void csv_reader_finish(struct csv_reader *reader)
{
	mem_free(reader->cells);
	arena_finish(&reader->arena);
}

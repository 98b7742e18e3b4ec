/* A comment ends only at LF. The lexer cannot change that rule, because stored sources are compiled again at every start
 * and must keep their meaning. A new source is therefore refused if the rule hides some of its code. */
#include "lang/hidden_lines.h"

#include "base/json.h"
#include "base/line_ends.h"
#include "base/text_file.h"
#include "lang/lexer.h"
#include "lang/ast.h"

/* `skipped` lies between two tokens. Returns a line of it that follows a CR inside a comment and has code, or NULL. */
static const char *find_hidden(struct slice skipped)
{
	bool in_comment = false;
	while (skipped.size > 0) {
		struct slice line = json_trim(line_take(&skipped));
		if (in_comment && line.size > 0 && line.data[0] != '#')
			return line.data;
		in_comment = (in_comment || (line.size > 0 && line.data[0] == '#')) && skipped.data[-1] == '\r';
	}
	return NULL;
}

int hidden_lines_check(struct slice path, struct slice text, struct error *error)
{
	struct source source = {path, text, 0};
	struct lexer lexer;
	const char *hidden = NULL;
	if (text.size == 0 || text.size > SYNTAX_SOURCE_SIZE_MAX || memchr(text.data, '\r', text.size) == NULL)
		return 0;
	lexer_init(&lexer, &source, source_begin(&source), (uint32_t)text.size, NULL);
	while (hidden == NULL && lexer.at < lexer.end) {
		uint32_t from = lexer.at;
		struct token token = lexer_next(&lexer);
		hidden = find_hidden(
			(struct slice){text.data + from, (token.kind == TOKEN_END ? lexer.end : token.offset) - from});
	}
	if (hidden == NULL)
		return 0;
	size_t number;
	text_line_at(text, (size_t)(hidden - text.data), &number);
	return error_set(
		error, ERR_INVALID,
		"%.*s:%zu: a comment that ends in CR alone hides this line; save the file with LF or CRLF line endings",
		SLICE_ARGS(path), number);
}

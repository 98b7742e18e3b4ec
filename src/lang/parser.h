/* The door of src/lang: source text in, syntax tree (lang/ast.h) and diagnostics (lang/diagnostic.h) out. */
#ifndef CLUSTERD_LANG_PARSER_H
#define CLUSTERD_LANG_PARSER_H

#include "base/duration.h"
#include "base/error.h"
#include "lang/ast.h"
#include "lang/diagnostic.h"

/* Parses sources into one tree. `sources` and their texts stay in place until the tree and the diagnostics are gone;
 * sources[i].index is i.
 * 0: the tree is complete, to be released with syntax_finish.
 * ERR_INVALID: there are errors, all of them in `diagnostics`. The tree is there too (to be released), with the
 * declarations that have an error marked as broken.
 * ERR_LIMIT: a source is larger than SYNTAX_SOURCE_SIZE_MAX; nothing was looked at, `*ret_syntax` is untouched. */
int parser_parse(const struct source *sources, size_t source_count, struct syntax *ret_syntax,
                 struct diagnostics *diagnostics, struct error *error);

/* Parses a configuration file: the inside of a settings block. `arena` holds what comes out. Results as above, but on
 * ERR_INVALID `*ret_settings` is untouched. */
int parser_parse_settings(const struct source *source, struct arena *arena, struct syntax_settings *ret_settings,
                          struct diagnostics *diagnostics, struct error *error);

/* A call of endpoints, key, secret or env in a template. */
struct syntax_input {
	struct slice function;
	struct slice arguments[2];
	uint32_t argument_count;
	bool optional;           /* `??` follows it */
	struct syntax_expr *use; /* a name that takes its place in the tree; the caller chooses the name */
};

/* Parses a template as an f-string, and appends a struct syntax_input to `inputs` for each call. NULL after an error. */
struct syntax_expr *parser_parse_template(const struct source *source, struct arena *arena, struct buffer *inputs,
                                          struct diagnostics *diagnostics);

/* Milliseconds of a duration as the language writes it: "30s". 0; ERR_INVALID: not a duration; ERR_LIMIT: longer than
 * DURATION_MAX_MS. */
int parser_duration(struct slice text, int64_t *ret_ms);

/* Whether it is a LOWER: a name that is no reserved word. */
bool parser_is_name(struct slice text);

/* The characters of a string as it stands in a source (a valid one, with its quotes), in `arena`: quotes and escapes
 * undone. A string without escapes is a part of `string` itself. */
struct slice parser_unquote(struct slice string, struct arena *arena);

#endif

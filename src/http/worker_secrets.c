/* Masks the secrets of a task in the errors and logs that its worker reports. Only the node knows all of them, because
 * some are in files. Values and names stay as they are. */
#include "base/mask.h"
#include "http/workers.h"

/* The SDKs put one of these marks where they have shortened a text, which may be in the middle of a secret. */
static size_t cut_mark_size(struct slice text)
{
	static const char *const marks[] = {" [...] ", "…"};
	for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
		if (text.size >= strlen(marks[i]) && memcmp(text.data, marks[i], strlen(marks[i])) == 0)
			return strlen(marks[i]);
	}
	return 0;
}

static void append_piece(struct mask *mask, struct slice piece, bool follows_cut, bool precedes_cut, struct buffer *out)
{
	size_t start = follows_cut ? mask_cut_value(mask, piece, true) : 0;
	piece = (struct slice){piece.data + start, piece.size - start};
	size_t end = precedes_cut ? mask_cut_value(mask, piece, false) : 0;
	buffer_append_string(out, start != 0 ? MASK_REPLACEMENT : "");
	buffer_append(out, piece.data, piece.size - end);
	buffer_append_string(out, end != 0 ? MASK_REPLACEMENT : "");
}

static void append_string(struct mask *mask, struct slice string, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	struct buffer masked = BUFFER_EMPTY;
	size_t start = 0;
	json_unquote(&text, string);
	mask_text(mask, buffer_slice(&text), &masked);
	buffer_clear(&text);
	const char *data = buffer_string(&masked);
	for (size_t at = 0; at < masked.size; at++) {
		size_t mark = at < start ? 0 : cut_mark_size((struct slice){data + at, masked.size - at});
		if (mark == 0)
			continue;
		append_piece(mask, (struct slice){data + start, at - start}, start != 0, true, &text);
		buffer_append(&text, data + at, mark);
		start = at + mark;
	}
	append_piece(mask, (struct slice){data + start, masked.size - start}, start != 0, false, &text);
	json_quote(out, buffer_slice(&text));
	buffer_finish(&masked);
	buffer_finish(&text);
}

/* Masks every string in the value, and every key. */
static void append_value(struct mask *mask, struct slice json, struct buffer *out)
{
	const char *at = json.data;
	const char *end = json.data + json.size;
	for (const char *quote; (quote = memchr(at, '"', (size_t)(end - at))) != nullptr;) {
		buffer_append(out, at, (size_t)(quote - at));
		at = json_skip_value(quote, end);
		append_string(mask, (struct slice){quote, (size_t)(at - quote)}, out);
	}
	buffer_append(out, at, (size_t)(end - at));
}

static bool is_one_of(struct slice key, const char *const *names)
{
	while (*names != nullptr && !json_key_equal(key, slice_of(*names)))
		names++;
	return *names != nullptr;
}

/* A codec's bytes are no text, and could not be decoded after a change. */
static bool is_encoded(struct slice json)
{
	struct slice bytes;
	return json_kind(json) == JSON_OBJECT && json_member(json, SLICE("$encoded"), &bytes) &&
	       json_kind(bytes) == JSON_STRING;
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth of JSON is limited */
static void append_report(struct mask *mask, struct slice json, struct buffer *out)
{
	static const char *const texts[] = {"error", "message", "traceback", "details", "text", nullptr};
	static const char *const parts[] = {"commands", "blocked", "caused_by", nullptr};
	enum json_kind kind = json_kind(json);
	const char *copied = json.data;
	struct json_iterator members;
	struct slice key;
	struct slice value;
	json_iterate(&members, kind == JSON_OBJECT || kind == JSON_ARRAY ? json : SLICE("[]"));
	while (json_next(&members, &key, &value)) {
		bool is_part = kind == JSON_ARRAY || is_one_of(key, parts);
		if (!is_part && (!is_one_of(key, texts) || is_encoded(value)))
			continue;
		buffer_append(out, copied, (size_t)(value.data - copied));
		(is_part ? append_report : append_value)(mask, value, out);
		copied = value.data + value.size;
	}
	buffer_append(out, copied, (size_t)(json.data + json.size - copied));
}

/* Masking tells whether a guess is right. So only an admin of the whole cluster is believed when it names a task. */
static struct mask *mask_of_worker(struct exchange *exchange)
{
	const struct http_options *options = &exchange->http->options;
	const struct credential *credential = node_credential(exchange->http->node, exchange->identity);
	if (credential == nullptr)
		return nullptr;
	bool is_admin = credential->role == TOKEN_ROLE_ADMIN && credential->scope.namespace[0] == '\0';
	uint64_t task = credential->allocation == 0 && is_admin ? (uint64_t)parameter_number(exchange, "allocation")
	                                                        : credential->allocation;
	return task != 0 ? options->task_mask(options->context, task) : nullptr;
}

struct slice worker_report_masked(struct exchange *exchange, struct slice report)
{
	struct mask *mask = mask_of_worker(exchange);
	struct buffer out = BUFFER_EMPTY;
	if (mask == nullptr)
		return report;
	append_report(mask, report, &out);
	report = (struct slice){arena_string(&exchange->arena, buffer_slice(&out)), out.size};
	buffer_finish(&out);
	return report;
}

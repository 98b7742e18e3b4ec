/* See queries/own_jobs.h. The result is an ordinary registration, which passes all the usual checks with the caller's rights. */
#include "queries/own_jobs/writers.h"

#include "apps/ingress/caddy.h"
#include "base/json.h"
#include "queries/request_builder.h"
#include "records/bytes.h"
#include "records/part.h"
#include "wire/content.h"

#define BACKUP_OPTIONS                                                                                          \
	"repository password-secret secret env schedule timezone keep-last keep-hourly keep-daily keep-weekly " \
	"keep-monthly node time-limit no-prune verify-every verify-parts"

static const struct own_source {
	const char *name, *path;
	void (*write)(struct slice options, struct buffer *out);
	const char *options;
} sources[] = {
	{OWN_BACKUP, "backup.flow", backups_write_schedule, BACKUP_OPTIONS},
	{OWN_BACKUP_SETUP, "backup.flow", backups_write_setup, BACKUP_OPTIONS},
	{OWN_BACKUP_TOOL, "backup.flow", backups_write_tool, BACKUP_OPTIONS},
	{OWN_INGRESS, "ingress.flow", ingress_write_jobs, "front nodes clusterctl acme"},
	{OWN_WEBHOOK, "notices.flow", notices_write_webhook, "url-secret format"},
	{OWN_HEARTBEAT, "notices.flow", notices_write_heartbeat, "url-secret schedule"},
};

static const struct own_source *find_source(const char *name)
{
	for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
		if (strcmp(name, sources[i].name) == 0)
			return &sources[i];
	}
	return nullptr;
}

bool own_jobs_are_requested(const Clusterd__Wire__Request *request)
{
	return request->body_case == CLUSTERD__WIRE__REQUEST__BODY_REGISTER && request->register_->n_files == 1 &&
	       request->register_->n_attachments == 0 && find_source(request->register_->files[0]->path) != nullptr;
}

static bool has_word(const char *words, struct slice word)
{
	for (size_t size; *words != '\0'; words += size + (words[size] == ' ')) {
		size = strcspn(words, " ");
		if (slice_equal((struct slice){words, size}, word))
			return true;
	}
	return false;
}

/* Replaces a name and options by a path and a source text. */
static int define(char **name, ProtobufCBinaryData *text, struct arena *arena, struct error *error)
{
	const struct own_source *source = find_source(*name);
	struct slice options = to_slice(*text), key;
	struct json_iterator members;
	struct buffer out = BUFFER_EMPTY;
	if (options.size == 0 || json_check(options, nullptr) != 0 || json_kind(json_trim(options)) != JSON_OBJECT)
		return error_set(error, ERR_INVALID, "the options of %s must be a JSON object", source->name);
	for (json_iterate(&members, json_trim(options)); json_next(&members, &key, nullptr);) {
		if (!has_word(source->options, key))
			return error_set(error, ERR_INVALID, "this node does not know the option %.*s of %s",
			                 SLICE_ARGS(key), source->name);
	}
	source->write(json_trim(options), &out);
	*name = unconst(source->path);
	*text = to_bytes((struct slice){arena_string(arena, buffer_slice(&out)), out.size});
	buffer_finish(&out);
	return 0;
}

static void *copy(struct arena *arena, const void *bytes, size_t size)
{
	return size != 0 ? memcpy(arena_alloc(arena, size), bytes, size) : nullptr;
}

static void attach_ingress_template(Clusterd__Wire__Register *body, struct arena *arena)
{
	Clusterd__Wire__Attachment *attachment = arena_alloc(arena, sizeof *attachment);
	clusterd__wire__attachment__init(attachment);
	attachment->path = unconst(INGRESS_TEMPLATE);
	attachment->content = to_bytes(SLICE(INGRESS_TEMPLATE_TEXT));
	content_hash(SLICE(INGRESS_TEMPLATE_TEXT), attachment->hash = arena_alloc(arena, CONTENT_HASH_SIZE));
	body->attachments = copy(arena, &attachment, sizeof *body->attachments);
	body->n_attachments = 1;
}

int own_jobs_define(Clusterd__Wire__Request *request, struct arena *arena, struct error *error)
{
	Clusterd__Wire__Register *body = request->register_ = copy(arena, request->register_, sizeof *body);
	Clusterd__Wire__SourceFile *file = copy(arena, body->files[0], sizeof *file);
	body->files = copy(arena, &file, sizeof *body->files);
	if (strcmp(file->path, OWN_INGRESS) == 0)
		attach_ingress_template(body, arena);
	int code = define(&file->path, &file->text, arena, error);
	request->parts = copy(arena, request->parts, request->n_parts * sizeof *request->parts);
	for (size_t i = 0; i < request->n_parts && code == 0; i++) {
		if (request->parts[i]->kind != PART_BACKUP_TOOL ||
		    strcmp(request->parts[i]->name, OWN_BACKUP_TOOL) != 0)
			continue;
		Clusterd__Wire__Part *part = request->parts[i] = copy(arena, request->parts[i], sizeof *part);
		code = define(&part->name, &part->value, arena, error);
	}
	return code;
}

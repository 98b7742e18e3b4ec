#include "registration.h"

#include "ask.h"
#include "parts.h"
#include "files.h"
#include "input.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "queries/own_jobs.h"
#include "queries/workflows.h"
#include "wire/content.h"
#include "workflow/attachments/local_attachments.h"
#include "workflow/registry/registry.h"
#include "queries/instance_statements.h"
#include "lang/parser.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define CONTENT_MAX (3u << 20) /* of the attachments together: they travel in one frame; more is uploaded */
#define ATTACHMENTS_MAX ((unsigned)PACK_FILES_MAX)
#define INLINE_MEMBERS_MAX 64u /* files found in directories that travel in the frame */
#define REGISTRY_TIMEOUT_MS 120000 /* the leader asks registries for digests, and says so if one does not answer */

/* A file, link or image that is to be sent. */
struct item {
	const char *name;
	const char *path;
	const char *target; /* of a link */
	uint64_t size;
	bool executable;
	bool is_named; /* itself, and not by its directory */
	bool may_travel_inline;
	UT_hash_handle hh;
};

/* Everything that is sent, with the memory that it lives in. */
struct parcel {
	struct arena arena;
	struct context *context;
	struct source_file *sources;
	size_t content_size; /* of the attachments in the message */
	size_t members;      /* files and directories found in directories */
	struct project_files project;
	struct pack_rules rules;
	struct item *items; /* by name, in the order in which they were found */
	bool uploaded;
	size_t first, end; /* the sources whose attachments are being chosen */
	bool is_applied;   /* Then that is one source at a time, as also for `run --with`. */
	struct name_map places; /* of `apply`: the first path that each attachment stands for */
	bool has_local_names;   /* A name stands for several, so each directory gets its own attachments. */
	Clusterd__Wire__Register message;
};

static void add_text(struct parcel *parcel, const char *path, struct slice text)
{
	Clusterd__Wire__SourceFile *file = arena_alloc(&parcel->arena, sizeof *file);
	clusterd__wire__source_file__init(file);
	file->path = arena_string(&parcel->arena, slice_of(path));
	file->text.data = (uint8_t *)arena_string(&parcel->arena, text);
	file->text.len = text.size;
	parcel->sources[parcel->message.n_files] = (struct source_file){
		.path = slice_of(file->path), .text = {(const char *)file->text.data, text.size}};
	parcel->message.files[parcel->message.n_files++] = file;
}

static int add_source(struct parcel *parcel, const char *path, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	int code = read_source_file(path, REGISTRY_SOURCE_SIZE_MAX, &text, error);
	if (code == 0)
		add_text(parcel, path, buffer_slice(&text));
	buffer_finish(&text);
	return code;
}

/* The content travels in the message while it fits. Otherwise it is uploaded to the store. The two have different hashes,
 * so a change of this rule would make a new version of every job that it affects. */
static int take_content(struct parcel *parcel, const struct item *item, Clusterd__Wire__Attachment *attachment)
{
	const char *path = item->path;
	struct context *context = parcel->context;
	struct buffer content = BUFFER_EMPTY;
	struct file_id file;
	char hash[FILE_HASH_SIZE + 24];
	int code;
	if (item->size > CONTENT_MAX - parcel->content_size || !item->may_travel_inline) {
		code = upload_file(context, path, parcel->message.check_only || parcel->message.plan, &file);
		if (code != 0)
			return code;
		snprintf(hash, sizeof hash, "%s:%" PRIu64, file.hash, file.size);
		parcel->uploaded = true;
	} else {
		code = read_file_or_stdin(path, CONTENT_MAX - parcel->content_size, &content, &context->error);
		content_hash(buffer_slice(&content), hash);
		parcel->content_size += code == 0 ? content.size : 0;
	}
	attachment->hash = arena_string(&parcel->arena, slice_of(hash));
	attachment->content.data = (uint8_t *)arena_string(&parcel->arena, buffer_slice(&content));
	attachment->content.len = content.size;
	buffer_finish(&content);
	return code;
}

static void add_stored(struct parcel *parcel, const char *name, const struct file_id *file)
{
	Clusterd__Wire__Attachment *attachment = arena_alloc(&parcel->arena, sizeof *attachment);
	char hash[FILE_HASH_SIZE + 24];
	clusterd__wire__attachment__init(attachment);
	snprintf(hash, sizeof hash, "%s:%" PRIu64, file->hash, file->size);
	attachment->path = arena_string(&parcel->arena, slice_of(name));
	attachment->hash = arena_string(&parcel->arena, slice_of(hash));
	parcel->message.attachments[parcel->message.n_attachments++] = attachment;
	parcel->uploaded = true;
}

/* An archive is always uploaded, because only a stored file can be deleted again. */
static int add_image(struct parcel *parcel, const char *name, const char *path)
{
	struct outline *outline = arena_alloc(&parcel->arena, sizeof *outline);
	struct file_id file;
	int code = upload_image(parcel->context, path, parcel->message.check_only || parcel->message.plan, &file, outline);
	if (code != 0)
		return code;
	if (parcel->message.n_attachments + outline->count >= ATTACHMENTS_MAX)
		return error_set(&parcel->context->error, ERR_LIMIT, "`files` and the layers of images are more than %u files",
		                 ATTACHMENTS_MAX);
	add_stored(parcel, name, &file);
	for (size_t i = 0; i < outline->count; i++) {
		char *part = mem_format("%s" IMAGE_PART_INFIX "%zu", name, i);
		add_stored(parcel, part, &outline->parts[i].file);
		mem_free(part);
	}
	return 0;
}

static int add_item(struct parcel *parcel, const struct item *item)
{
	remember_input(item->path);
	if (image_archive_path(slice_of(item->name)).data != NULL)
		return add_image(parcel, item->name, item->path);
	if (parcel->message.n_attachments == ATTACHMENTS_MAX)
		return error_set(&parcel->context->error, ERR_LIMIT, "`files` and the layers of images are more than %u files",
		                 ATTACHMENTS_MAX);
	Clusterd__Wire__Attachment *attachment = arena_alloc(&parcel->arena, sizeof *attachment);
	clusterd__wire__attachment__init(attachment);
	attachment->path = arena_string(&parcel->arena, slice_of(item->name));
	attachment->executable = item->executable;
	int code = 0;
	if (item->target != NULL) {
		struct buffer hash = BUFFER_EMPTY;
		file_link_write(slice_of(item->target), &hash);
		attachment->hash = arena_string(&parcel->arena, buffer_slice(&hash));
		buffer_finish(&hash);
	} else {
		code = take_content(parcel, item, attachment);
	}
	if (code == 0)
		parcel->message.attachments[parcel->message.n_attachments++] = attachment;
	return code;
}

/* If a named file is unusable, the node says where it is named, with all else that is wrong. It cannot notice half a
 * directory. */
static int leave_to_node(const struct parcel *parcel, bool is_named_file, int code)
{
	if (!is_named_file || (code != ERR_IO && code != ERR_INVALID))
		return code;
	fprintf(stderr, "clusterctl: %s\n", parcel->context->error.text);
	return 0;
}

/* --- choosing, which ends before anything is uploaded --- */

int cluster_has_feature(struct context *context, int feature)
{
	struct slice row;
	int code = try_row(context, SQL(SQL_MACHINE_VERSION), &row);
	return code != 0 ? code : cell_number(row, 0) >= feature;
}

static void choose_entry(struct parcel *parcel, const struct pack_entry *entry, bool is_named)
{
	struct item *item;
	const char *name = entry->name;
	if (parcel->has_local_names && image_archive_path(slice_of(name)).data == NULL)
		name = attachment_local_path(&parcel->arena, parcel->sources[parcel->first].path, slice_of(name)).data;
	HASH_FIND_STR(parcel->items, name, item);
	if (item != NULL || (entry->kind != PACK_FILE && entry->kind != PACK_LINK))
		return;
	item = arena_alloc(&parcel->arena, sizeof *item);
	*item = (struct item){
		.name = arena_string(&parcel->arena, slice_of(name)),
		.path = arena_string(&parcel->arena, slice_of(entry->path)),
		.target = entry->kind == PACK_LINK ? arena_string(&parcel->arena, slice_of(entry->target)) : NULL,
		.size = (uint64_t)entry->status.st_size,
		.executable = (entry->status.st_mode & 0100) != 0,
		.is_named = is_named,
		.may_travel_inline = is_named || parcel->members <= INLINE_MEMBERS_MAX,
	};
	HASH_ADD_KEYPTR(hh, parcel->items, item->name, strlen(item->name), item);
}

/* `file` is relative to the directory of one of the sources: the first where it exists. */
static char *find_file(const struct parcel *parcel, const char *file, struct stat *ret_status)
{
	char *path = NULL;
	assert(parcel->first < parcel->end);
	for (size_t i = parcel->first; i < parcel->end; i++) {
		const char *source = parcel->message.files[i]->path;
		const char *slash = strrchr(source, '/');
		mem_free(path);
		path = slash != NULL ? mem_format("%.*s/%s", (int)(slash - source), source, file) : mem_string(file);
		if (stat(path, ret_status) == 0)
			break;
	}
	return path;
}

/* The path on this machine of an attachment of the current source. */
static const char *place_of(struct parcel *parcel, const char *name)
{
	struct stat status;
	const char *archive = image_archive_path(slice_of(name)).data;
	char *path = find_file(parcel, archive != NULL ? archive : name, &status);
	char *real = realpath(path, NULL);
	const char *kept = arena_string(&parcel->arena, slice_of(real != NULL ? real : path));
	free(real);
	mem_free(path);
	return kept;
}

static int note_place(struct parcel *parcel, const char *name)
{
	name_map_add(&parcel->places, slice_of(name), place_of(parcel, name));
	return 0;
}

/* The sources of a unit share their attachments, and an entry of `files` takes all that are below it. So they need local
 * names if a name or a directory above it stands for something else in another source. An image cannot have one. */
static int check_place(struct parcel *parcel, const char *name)
{
	char *part = arena_string(&parcel->arena, slice_of(name));
	for (char *end = part + strlen(part); end != NULL; end = strrchr(part, '/')) {
		*end = '\0';
		const char *other = name_map_get(&parcel->places, slice_of(part));
		if (other == NULL || strcmp(other, place_of(parcel, part)) == 0)
			continue;
		parcel->has_local_names = true;
		if (image_archive_path(slice_of(name)).data != NULL)
			return error_set(&parcel->context->error, ERR_CONFLICT,
			                 "the attachment %s stands for both %s and %s; rename one, or apply them as two projects",
			                 part, other, place_of(parcel, part));
	}
	return 0;
}

/* `name` is an entry of `files`, a template or the archive of an image. */
static int choose(struct parcel *parcel, const char *name)
{
	struct error *error = &parcel->context->error;
	const struct pack_entry *chosen = parcel->project.chosen != NULL ? pack_find(parcel->project.chosen, name) : NULL;
	if (chosen != NULL) {
		choose_entry(parcel, chosen, true);
		return 0;
	}
	struct pack pack = {0};
	struct stat status = {0};
	const char *archive = image_archive_path(slice_of(name)).data;
	char *path = find_file(parcel, archive == NULL ? name : parcel->project.archive != NULL ? parcel->project.archive : archive,
	                       &status);
	int code = archive != NULL && S_ISDIR(status.st_mode)
	                   ? error_set(error, ERR_INVALID, "the image %s is a directory, not a tar file", name)
	                   : pack_select(&pack, &parcel->rules, path, name, &parcel->context->error);
	for (size_t i = 0; i < pack.count && code == 0; i++) {
		parcel->members += i > 0;
		choose_entry(parcel, pack.entries[i], i == 0);
	}
	if (code == 0)
		pack_print_remarks(&pack);
	if (code == 0 && S_ISDIR(status.st_mode) && pack.file_count == 0)
		fprintf(stderr, "clusterctl: the directory %s %s\n", path, pack.count == 1 ? "is empty" : "has no files to send");
	if (code == 0 && HASH_COUNT(parcel->items) > ATTACHMENTS_MAX)
		code = error_set(error, ERR_LIMIT,
		                 "with %.200s, `files` names more than %u files; leave some out with --exclude, or send an archive instead",
		                 path, ATTACHMENTS_MAX);
	pack_finish(&pack);
	mem_free(path);
	return leave_to_node(parcel, !S_ISDIR(status.st_mode), code);
}

/* --- sending --- */

/* What is wrong with the sources, as the parser here and the node say it. */
static int refuse_sources(const char *diagnostics, int code, struct error *error)
{
	fputs(diagnostics, stderr);
	return error_set(error, code, "nothing was registered");
}

/* A last line without a line end sums the others up, so it becomes the error if it fits. */
static int refuse_conflicts(const char *lines, struct error *error)
{
	char summary[ERROR_TEXT_SIZE]; /* `lines` may be the error's own text. */
	const char *last = strrchr(lines, '\n') + 1;
	if (*last == '\0')
		return refuse_sources(lines, ERR_CONFLICT, error);
	bool fits = snprintf(summary, sizeof summary, "%s", last) < (int)sizeof summary;
	fprintf(stderr, "%.*s\n", fits ? (int)(last - lines - 1) : (int)strlen(lines), lines);
	return error_set(error, ERR_CONFLICT, "%s", fits ? summary : "nothing was registered");
}

/* Each source gets the attachments, and with them the versions, that it would get if it were registered alone. */
static int visit_by_source(struct parcel *parcel, int (*visit)(struct parcel *parcel, const char *name))
{
	int code = 0;
	for (parcel->first = 0; parcel->first < parcel->message.n_files && code == 0; parcel->first++) {
		struct buffer names = BUFFER_EMPTY;
		parcel->end = parcel->first + 1;
		parcel->members = 0;
		code = registry_attachments(&parcel->sources[parcel->first], 1, &names, NULL, &parcel->context->error);
		for (size_t at = 0; code == 0 && at < names.size; at += strlen(names.data + at) + 1)
			code = visit(parcel, names.data + at);
		buffer_finish(&names);
	}
	return code;
}

static int choose_by_source(struct parcel *parcel)
{
	int code = visit_by_source(parcel, note_place);
	code = code != 0 ? code : visit_by_source(parcel, check_place);
	name_map_finish(&parcel->places);
	return code != 0 ? code : visit_by_source(parcel, choose);
}

static int add_attachments(struct parcel *parcel, struct error *error)
{
	struct buffer names = BUFFER_EMPTY;
	struct buffer diagnostics = BUFFER_EMPTY;
	int code = registry_attachments(parcel->sources, parcel->message.n_files, &names, &diagnostics, error);
	if (code != 0 && diagnostics.size != 0)
		refuse_sources(buffer_string(&diagnostics), code, error);
	parcel->message.attachments = arena_alloc(&parcel->arena, ATTACHMENTS_MAX * sizeof *parcel->message.attachments);
	struct pack_paths named = {0};
	parcel->rules = (struct pack_rules){.context = parcel->context, .named = &named};
	for (size_t at = 0; at < names.size; at += strlen(names.data + at) + 1)
		pack_paths_add(&named, slice_of(names.data + at));
	if (code == 0 && parcel->is_applied)
		code = choose_by_source(parcel);
	for (size_t at = 0; code == 0 && !parcel->is_applied && at < names.size; at += strlen(names.data + at) + 1)
		code = choose(parcel, names.data + at);
	for (const struct item *item = parcel->items; item != NULL && code == 0; item = item->hh.next)
		code = leave_to_node(parcel, item->is_named, add_item(parcel, item));
	HASH_CLEAR(hh, parcel->items);
	parcel->rules.named = NULL;
	pack_paths_finish(&named);
	buffer_finish(&diagnostics);
	buffer_finish(&names);
	return code;
}

/* Whether a declaration has this keyword or name among its first tokens. */
static bool has_token(const struct parcel *parcel, const char *token, uint32_t within_first)
{
	bool found = false;
	for (size_t i = 0; i < parcel->message.n_files && !found; i++) {
		struct source source = {.text = parcel->sources[i].text};
		struct diagnostics diagnostics = {0};
		struct syntax syntax = {0};
		parser_parse(&source, 1, &syntax, &diagnostics, NULL);
		for (uint32_t k = 0; syntax.file_count > 0 && k < syntax.files[0].declaration_count; k++) {
			const struct syntax_declaration *declaration = &syntax.files[0].declarations[k];
			for (uint32_t at = 0; at < declaration->token_count && at < within_first; at++)
				found = found || slice_is(declaration->tokens[at], token);
		}
		syntax_finish(&syntax);
		diagnostics_finish(&diagnostics);
	}
	return found;
}

static int send_parcel(struct context *context, struct parcel *parcel, struct buffer *ret_json)
{
	struct reply reply;
	if (parcel->uploaded && !context->timeout_given) /* the files are copied to other servers first */
		client_set_timeout(context->client, MSEC_NEVER);
	else if (!context->timeout_given && has_token(parcel, "image", UINT32_MAX))
		client_set_timeout(context->client, REGISTRY_TIMEOUT_MS);
	Clusterd__Wire__Request *request = parcel->message.project != NULL ? REQUEST_WITH(apply_project, &parcel->message)
	                                                                   : REQUEST_WITH(register_, &parcel->message);
	bool is_own = own_jobs_are_requested(request);
	int code = parcel->message.run_jobs ? parts_send(context, request, &reply) : try_ask(context, request, &reply);
	const char *text = client_whole_text(context->client, &context->error);
	if (code == ERR_CONFLICT && strchr(text, '\n') != NULL)
		return refuse_conflicts(text, &context->error);
	if (code != 0 && strchr(text, '\n') != NULL)
		return refuse_sources(text, code, &context->error);
	if (code == ERR_NOT_FOUND && parcel->message.run_jobs && !is_own && !has_token(parcel, "job", 1))
		context->error.reason = REASON_NO_JOB;
	if (code != 0)
		return code;
	buffer_append_slice(ret_json, reply.payload);
	reply_finish(&reply);
	return json_check(buffer_slice(ret_json), &context->error);
}

static void parcel_init(struct parcel *parcel, struct context *context, size_t count, enum registration_mode mode)
{
	*parcel = (struct parcel){.context = context, .end = count};
	clusterd__wire__register__init(&parcel->message);
	parcel->message.check_only = mode == REGISTRATION_CHECK;
	parcel->message.run_jobs = mode == REGISTRATION_RUN || mode == REGISTRATION_CHECK_BUILD;
	parcel->message.check_build = mode == REGISTRATION_CHECK_BUILD;
	parcel->message.plan = mode == REGISTRATION_PLAN;
	parcel->sources = arena_alloc(&parcel->arena, count * sizeof *parcel->sources);
	parcel->message.files = arena_alloc(&parcel->arena, count * sizeof *parcel->message.files);
}

static void add_abandoned(struct parcel *parcel)
{
	const struct arguments *arguments = parcel->context->arguments;
	Clusterd__Wire__Register *message = &parcel->message;
	message->abandon_volumes = arena_alloc(&parcel->arena, ((size_t)arguments->given_count + 1) * sizeof(char *));
	FLAG_EACH (given, arguments, "--abandon-volume")
		message->abandon_volumes[message->n_abandon_volumes++] = unconst(given->value);
}

static int register_paths(struct context *context, const char *const *paths, size_t count, enum registration_mode mode,
                          Clusterd__Wire__ProjectChange *change, struct buffer *ret_json)
{
	struct parcel parcel;
	int code = 0;
	parcel_init(&parcel, context, count, mode);
	parcel.message.project = change;
	parcel.is_applied = change != NULL;
	if (change == NULL)
		add_abandoned(&parcel);
	if (change != NULL && flag_given(context->arguments, "--message"))
		parcel.message.commit = unconst(flag_value(context->arguments, "--message"));
	for (size_t i = 0; i < count && code == 0; i++)
		code = add_source(&parcel, paths[i], &context->error);
	if (code == 0)
		code = add_attachments(&parcel, &context->error);
	if (code == 0)
		code = send_parcel(context, &parcel, ret_json);
	arena_finish(&parcel.arena);
	return code;
}

/* Each file of `run` gets the attachments of its own directory. */
static int read_run_files(struct context *context, const struct arguments *arguments, enum registration_mode mode,
                          struct parcel *parcel)
{
	parcel_init(parcel, context, (size_t)arguments->given_count + 1, mode);
	int code = add_source(parcel, arguments->values[0], &context->error);
	FLAG_EACH (file, arguments, "--with")
		code = code != 0 ? code : add_source(parcel, file->value, &context->error);
	parcel->end = parcel->message.n_files;
	parcel->is_applied = parcel->end > 1;
	return code != 0 ? code : add_attachments(parcel, &context->error);
}

int register_for_run(struct context *context, const struct arguments *arguments, struct buffer *ret_json)
{
	struct parcel parcel;
	int code = read_run_files(context, arguments, REGISTRATION_ONLY, &parcel);
	add_abandoned(&parcel);
	if (code == 0)
		code = send_parcel(context, &parcel, ret_json);
	arena_finish(&parcel.arena);
	return code;
}

int local_unit_read(struct context *context, const struct arguments *arguments, struct local_unit *unit)
{
	struct parcel parcel;
	int code = read_run_files(context, arguments, REGISTRATION_CHECK, &parcel);
	size_t count = parcel.message.n_attachments;
	*unit = (struct local_unit){parcel.sources, parcel.message.n_files,
	                            mem_array(count + 1, sizeof *unit->attachments), count, parcel.arena};
	for (size_t i = 0; i < count; i++) {
		const Clusterd__Wire__Attachment *from = parcel.message.attachments[i];
		unit->attachments[i] = (struct attachment){
			slice_of(from->path), slice_of(from->hash), {(const char *)from->content.data, from->content.len}};
	}
	return code;
}

int register_files(struct context *context, const char *const *paths, int count, enum registration_mode mode,
                   struct buffer *ret_json)
{
	return register_paths(context, paths, (size_t)count, mode, NULL, ret_json);
}

int register_applied(struct context *context, const char *const *paths, size_t count, Clusterd__Wire__ProjectChange *change,
                     struct buffer *ret_json)
{
	return register_paths(context, paths, count, change->dry_run ? REGISTRATION_PLAN : REGISTRATION_ONLY, change, ret_json);
}

static int add_pins(struct parcel *parcel, struct error *error)
{
	const struct project_files *project = &parcel->project;
	char *hash = arena_alloc(&parcel->arena, CONTENT_HASH_SIZE);
	content_hash(SLICE(""), hash);
	if (parcel->message.n_attachments + project->pin_words / 2 > ATTACHMENTS_MAX)
		return error_set(error, ERR_LIMIT, "`files` and the images are more than %u", ATTACHMENTS_MAX);
	for (size_t i = 0; i < project->pin_words; i += 2) {
		Clusterd__Wire__Attachment *pin = arena_alloc(&parcel->arena, sizeof *pin);
		char *pinned = mem_format(IMAGE_PIN_PREFIX "%s %s", project->pins[i], project->pins[i + 1]);
		clusterd__wire__attachment__init(pin);
		pin->path = arena_string(&parcel->arena, slice_of(pinned));
		pin->hash = hash;
		parcel->message.attachments[parcel->message.n_attachments++] = pin;
		mem_free(pinned);
	}
	return 0;
}

static int register_source(struct context *context, const char *path, struct slice text, const struct project_files *project,
                           enum registration_mode mode, struct buffer *ret_json)
{
	struct parcel parcel;
	parcel_init(&parcel, context, 1, mode);
	parcel.project = project != NULL ? *project : (struct project_files){0};
	parcel.message.private_files = project != NULL;
	parcel.message.project = parcel.project.change;
	parcel.message.secrets = parcel.project.secrets;
	parcel.message.n_secrets = parcel.project.secret_count;
	if (parcel.project.commit != NULL)
		parcel.message.commit = (char *)(uintptr_t)parcel.project.commit;
	add_text(&parcel, path, text);
	int code = add_attachments(&parcel, &context->error);
	if (code == 0)
		code = add_pins(&parcel, &context->error);
	if (code == 0)
		code = send_parcel(context, &parcel, ret_json);
	arena_finish(&parcel.arena);
	return code;
}

int register_text(struct context *context, const char *path, struct slice text, enum registration_mode mode,
                  struct buffer *ret_json)
{
	return register_source(context, path, text, NULL, mode, ret_json);
}

int register_own_jobs(struct context *context, const char *name, struct slice options, enum registration_mode mode,
                      struct buffer *ret_json)
{
	struct parcel parcel;
	parcel_init(&parcel, context, 1, mode);
	add_text(&parcel, name, options);
	int code = send_parcel(context, &parcel, ret_json);
	arena_finish(&parcel.arena);
	return code;
}

int register_project(struct context *context, const char *path, struct slice text, struct project_files files,
                     enum registration_mode mode, struct buffer *ret_json)
{
	assert((files.archive == NULL && files.chosen == NULL) || strchr(path, '/') == NULL);
	return register_source(context, path, text, &files, mode, ret_json);
}

/* --- commands ------------------------------------------------------------------------------------------------------ */

void print_warnings(struct slice json)
{
	struct buffer plain = BUFFER_EMPTY;
	fputs(json_get_text(json, "diagnostics", &plain), stderr);
	buffer_finish(&plain);
}

int run_register(struct context *context, const struct arguments *arguments)
{
	struct buffer json = BUFFER_EMPTY;
	struct arena arena = {0};
	struct slice rows;
	bool check_only = flag_given(arguments, "--check");
	int code = need_client(context);
	if (code != 0)
		return code;
	enum registration_mode mode = check_only ? REGISTRATION_CHECK : REGISTRATION_ONLY;
	if (register_files(context, arguments->values, arguments->value_count, mode, &json) != 0) {
		buffer_finish(&json);
		return report(context);
	}
	print_warnings(buffer_slice(&json));
	if (json_member(buffer_slice(&json), SLICE("processes"), &rows)) {
		if (context->form != OUTPUT_TABLE)
			output_array(context->form, rows, stdout);
		JSON_EACH (row, context->form == OUTPUT_TABLE ? rows : SLICE(""))
			printf("%s %s@%lld%s%s\n", json_keep(&arena, json_get(row, "kind")),
			       json_keep(&arena, json_get(row, "name")), json_get_number(row, "version"),
			       json_keep(&arena, json_get(row, "signature")), json_get_bool(row, "is_new") ? "" : "  (unchanged)");
	}
	arena_finish(&arena);
	buffer_finish(&json);
	return EXIT_DONE;
}

int run_job_check(struct context *context, const struct arguments *arguments)
{
	struct buffer json = BUFFER_EMPTY;
	int code = need_client(context);
	if (code != 0)
		return code;
	code = register_files(context, arguments->values, arguments->value_count, REGISTRATION_CHECK, &json);
	if (code == 0)
		print_warnings(buffer_slice(&json));
	buffer_finish(&json);
	return code == 0 ? EXIT_DONE : report(context);
}

uint32_t registered_version(struct slice json, const char *name)
{
	JSON_EACH (row, json_get(json, "processes")) {
		if (json_is(json_get(row, "name"), name))
			return (uint32_t)json_get_number(row, "version");
	}
	return 0;
}

/* Adds the names that a file declares. */
static void read_names(const char *path, struct name_map *names)
{
	struct buffer text = BUFFER_EMPTY;
	struct diagnostics diagnostics = {0};
	struct syntax syntax = {0};
	read_source_file(path, REGISTRY_SOURCE_SIZE_MAX, &text, &(struct error){0});
	parser_parse(&(struct source){.text = buffer_slice(&text)}, 1, &syntax, &diagnostics, NULL);
	for (uint32_t i = 0; syntax.file_count > 0 && i < syntax.files[0].declaration_count; i++)
		name_map_add(names, syntax.files[0].declarations[i].name.text, names);
	syntax_finish(&syntax);
	diagnostics_finish(&diagnostics);
	buffer_finish(&text);
}

/* The workflow that `run` means: the one that was named, the only one, or Main. NULL: said why not. */
char *choose_workflow(struct slice json, const struct arguments *arguments)
{
	const char *named = flag_value(arguments, "--process");
	const char *done = flag_given(arguments, "--dry-run") ? "" : "; its processes were registered, and -p runs one";
	struct buffer list = BUFFER_EMPTY;
	char *chosen = NULL;
	bool main_found = false;
	bool has_job = false;
	size_t count = 0;
	struct name_map further = {0};
	FLAG_EACH (file, arguments, "--with")
		read_names(file->value, &further);
	JSON_EACH (row, json_get(json, "processes")) {
		struct buffer plain = BUFFER_EMPTY;
		has_job = has_job || json_is(json_get(row, "kind"), "job");
		if (!json_is(json_get(row, "kind"), "workflow") ||
		    name_map_get(&further, slice_of(json_keep(&further.arena, json_get(row, "name")))) != NULL)
			continue;
		json_get_text(row, "name", &plain);
		buffer_format(&list, "%s%s", count > 0 ? ", " : "", buffer_string(&plain));
		main_found = main_found || slice_is(buffer_slice(&plain), "Main");
		mem_free(chosen);
		chosen = mem_string(buffer_string(&plain));
		buffer_finish(&plain);
		count++;
	}
	name_map_finish(&further);
	if (named != NULL || main_found || count != 1) {
		mem_free(chosen);
		chosen = mem_string(named != NULL ? named : main_found ? "Main" : NULL);
	}
	if (chosen == NULL && count == 0)
		fprintf(stderr, "clusterctl: the file has no workflow%s\n",
		        has_job ? "; to run its jobs, use `clusterctl job run FILE`" : done);
	else if (chosen == NULL)
		fprintf(stderr, "clusterctl: the file has several workflows (%s): choose one with -p\n", buffer_string(&list));
	buffer_finish(&list);
	uint32_t version = chosen != NULL ? registered_version(json, chosen) : 0;
	if (version == 0)
		return chosen;
	/* Someone else may register the same name before the start. */
	char *exact = mem_format("%s@%u", chosen, version);
	mem_free(chosen);
	return exact;
}

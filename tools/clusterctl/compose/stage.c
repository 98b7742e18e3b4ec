/* The stage is the directory in which the generated .flow text finds its files. It has a link to each entry of the
 * project's directory, and COMPOSE_GENERATED, so nothing is ever written into the project. */
#include "stage.h"

#include "storage.h"

#include "executor/files/file_io.h"
#include "os/file.h"
#include "workflow/registry/registry.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static int fail(const char *path)
{
	fprintf(stderr, "clusterctl: cannot create %s: %s\n", path, strerror(errno));
	return EXIT_FAILED;
}

int compose_write_file(const char *path, const char *content)
{
	int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
	int code = file >= 0 && file_write_all(file, slice_of(content)) == 0 ? EXIT_DONE : fail(path);
	if (file >= 0)
		close(file);
	return code;
}

static bool contains_any(const char *directory, const struct compose_words *paths)
{
	for (size_t i = 0; i < paths->count; i++) {
		if (compose_path_within(paths->all[i], directory))
			return true;
	}
	return false;
}

static int link_entries(struct compose *compose, const char *source, const char *path,
                        const struct compose_words *omitted);

/* NOLINTNEXTLINE(misc-no-recursion): it only descends along the omitted paths */
static int link_without(struct compose *compose, const char *source, const char *path,
                        const struct compose_words *omitted)
{
	if (compose_words_have(omitted, source))
		return EXIT_DONE;
	if (!contains_any(source, omitted))
		return symlink(source, path) == 0 ? EXIT_DONE : fail(path);
	return mkdir(path, 0755) == 0 ? link_entries(compose, source, path, omitted) : fail(path);
}

/* NOLINTNEXTLINE(misc-no-recursion): see above */
static int link_entries(struct compose *compose, const char *source, const char *path,
                        const struct compose_words *omitted)
{
	DIR *listing = opendir(source);
	int code = EXIT_DONE;
	if (listing == NULL) {
		fprintf(stderr, "clusterctl: cannot read %s: %s\n", source, strerror(errno));
		return EXIT_FAILED;
	}
	for (const struct dirent *entry; code == EXIT_DONE && (entry = readdir(listing)) != NULL;) {
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			code = link_without(compose, compose_path_clean(&compose->arena, source, entry->d_name),
			                    compose_format(&compose->arena, "%s/%s", path, entry->d_name), omitted);
	}
	closedir(listing);
	return code;
}

static int create(struct compose *compose, const char *directory)
{
	struct arena *arena = &compose->arena;
	struct compose_words omitted = {0};
	char *path = directory != NULL ? arena_string(arena, slice_of(directory))
	                               : compose_format(arena, "%s/clusterctl-compose-XXXXXX",
	                                                getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
	if (directory != NULL ? mkdir(path, 0755) != 0 : mkdtemp(path) == NULL)
		return fail(path);
	char *here = get_current_dir_name();
	compose->stage = compose_path_clean(arena, here != NULL ? here : "/", path);
	compose->keeps_stage = directory != NULL;
	free(here);
	compose_words_add(&omitted, arena, compose->stage);
	compose_words_add(&omitted, arena, compose_path_clean(arena, compose->input.directory, COMPOSE_GENERATED));
	compose_words_add(&omitted, arena, compose_path_clean(arena, compose->input.directory, COMPOSE_FLOW));
	const char *generated = compose_format(arena, "%s/" COMPOSE_GENERATED, path);
	return mkdir(generated, 0755) == 0 ? link_entries(compose, compose->input.directory, path, &omitted)
	                                   : fail(generated);
}

/* --- the sources of mounts --- */

/* Names are relative to the project's directory, for --exclude. */
int compose_select_source(const struct compose *compose, const char *source, const struct compose_words *omitted,
                          bool is_archive, struct pack *pack, struct error *error)
{
	const char *directory = compose->input.directory;
	struct pack_paths paths = {0};
	for (size_t i = 0; i < omitted->count; i++)
		pack_paths_add(&paths, slice_of(omitted->all[i]));
	if (compose->stage != NULL) /* It may lie within the source. */
		pack_paths_add(&paths, slice_of(compose->stage));
	const char *name = compose_path_within(source, directory) ? source + strlen(directory) : strrchr(source, '/');
	int code = pack_select(
		pack, &(struct pack_rules){.context = compose->context, .omitted = &paths, .is_archive = is_archive},
		source, name + (name[0] == '/'), error);
	pack_paths_finish(&paths);
	return code;
}

/* An error is left to the registration, because the service may not be selected. */
struct compose_entries compose_list_sent(void *context, struct arena *arena, const char *source,
                                         const struct compose_words *omitted)
{
	struct pack pack = {0};
	struct error ignored;
	compose_select_source(context, source, omitted, false, &pack, &ignored);
	struct compose_entries entries = {arena_alloc(arena, pack.count * sizeof *entries.all), 0};
	for (size_t i = 0; i < pack.count; i++) {
		const struct pack_entry *entry = pack.entries[i];
		if (entry->kind == PACK_FILE || entry->kind == PACK_DIRECTORY)
			entries.all[entries.count++] = (struct compose_entry){
				arena_string(arena, slice_of(entry->path)), entry->status.st_mode, entry->status.st_uid,
				entry->kind == PACK_DIRECTORY};
	}
	pack_finish(&pack);
	return entries;
}

/* Makes a directory for each one that is sent, and a link to each file. */
static int mirror(struct compose *compose, const struct pack *pack, const char *path)
{
	for (size_t i = 0; i < pack->count; i++) {
		const struct pack_entry *entry = pack->entries[i];
		if (entry->kind == PACK_LEFT_OUT)
			continue;
		const char *copy = compose_format(&compose->arena, "%s%s", path,
		                                  entry->path + strlen(pack->entries[0]->path));
		if (entry->kind == PACK_DIRECTORY
		            ? mkdir(copy, 0755) != 0
		            : symlink(entry->kind == PACK_LINK ? entry->target : entry->path, copy) != 0)
			return fail(copy);
	}
	return EXIT_DONE;
}

/* Only files are sent, so a directory needs one. The volume that is mounted there hides it. */
static int add_mount_point(struct compose *compose, const char *original, const char *copy, size_t top_size)
{
	struct stat status;
	bool is_file = stat(original, &status) == 0 && !S_ISDIR(status.st_mode);
	char *path = compose_format(&compose->arena, "%s%s", copy, is_file ? "" : "/.mount-point");
	for (char *slash = strchr(path + top_size, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		mkdir(path, 0755); /* if this fails, so does the file */
		*slash = '/';
	}
	return compose_write_file(path, "");
}

static bool is_needed(struct compose *compose, const struct compose_file *file)
{
	const struct compose_project *project = &compose->project;
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		if (compose_is_selected(compose, job) && compose_job_has_file(&compose->arena, job, file))
			return true;
	}
	return false;
}

static int stage_source(struct compose *compose, const struct compose_file *file, const char *path)
{
	struct pack pack = {0};
	struct error error;
	int code = EXIT_DONE;
	bool is_whole = file->omitted.count == 0 && !compose_path_within(compose->stage, file->source);
	if (compose_select_source(compose, file->source, &file->omitted, false, &pack, &error) == 0) {
		for (size_t i = 0; i < pack.count; i++)
			is_whole = is_whole && pack.entries[i]->kind != PACK_LEFT_OUT;
		if (is_needed(compose, file))
			pack_print_remarks(&pack);
		code = !is_whole                          ? mirror(compose, &pack, path)
		       : symlink(file->source, path) == 0 ? EXIT_DONE
		                                          : fail(path);
	} else if (is_needed(compose, file)) {
		fprintf(stderr, "clusterctl: %s\n", error.text);
		code = EXIT_FAILED;
	}
	for (size_t i = 0; i < file->mount_points.count && code == EXIT_DONE; i++) {
		const char *original = file->mount_points.all[i];
		code = add_mount_point(compose, original,
		                       compose_format(&compose->arena, "%s%s", path, original + strlen(file->source)),
		                       strlen(path));
	}
	pack_finish(&pack);
	return code;
}

int compose_stage(struct compose *compose, const char *directory)
{
	const struct compose_project *project = &compose->project;
	int code = compose->stage == NULL ? create(compose, directory) : EXIT_DONE;
	for (size_t i = 0; i < project->file_count && code == EXIT_DONE; i++) {
		const struct compose_file *file = &project->files[i];
		const char *path = compose_format(&compose->arena, "%s/" COMPOSE_GENERATED "/%s", compose->stage,
		                                  file->name);
		if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) != 0)
			code = file->content != NULL ? compose_write_file(path, file->content)
			                             : stage_source(compose, file, path);
	}
	return code;
}

/* The paths in the stage that the text names, except for the generated ones. */
static int find_named(struct compose *compose, struct slice text, struct compose_words *ret_paths)
{
	struct source_file source = {.path = SLICE(COMPOSE_FLOW), .text = text};
	struct buffer names = BUFFER_EMPTY;
	struct buffer diagnostics = BUFFER_EMPTY;
	const char *generated = compose_path_clean(&compose->arena, compose->stage, COMPOSE_GENERATED);
	int code = registry_attachments(&source, 1, &names, &diagnostics, &compose->context->error);
	fputs(code != 0 ? buffer_string(&diagnostics) : "", stderr);
	for (size_t at = 0; code == 0 && at < names.size; at += strlen(names.data + at) + 1) {
		const char *archive = image_archive_path(slice_of(names.data + at)).data;
		const char *path = compose_path_clean(&compose->arena, compose->stage,
		                                      archive != NULL ? archive : names.data + at);
		if (compose_path_within(path, compose->stage) && !compose_path_within(path, generated))
			compose_words_add(ret_paths, &compose->arena, path);
	}
	buffer_finish(&diagnostics);
	buffer_finish(&names);
	return code == 0 ? EXIT_DONE : report(compose->context);
}

/* A link above a named path becomes a directory of links first, so nothing is removed through a link. */
/* NOLINTNEXTLINE(misc-no-recursion): it only descends along the named paths */
static int trim(struct compose *compose, const char *directory, const struct compose_words *named)
{
	struct arena *arena = &compose->arena;
	DIR *listing = opendir(directory);
	struct compose_words paths = {0};
	int code = EXIT_DONE;
	if (listing == NULL)
		return fail(directory);
	for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			compose_words_add(&paths, arena, compose_path_clean(arena, directory, entry->d_name));
	}
	closedir(listing);
	for (size_t i = 0; i < paths.count && code == EXIT_DONE; i++) {
		const char *path = paths.all[i];
		const char *name = path + strlen(compose->stage) + 1;
		struct stat status;
		if (strcmp(name, COMPOSE_GENERATED) == 0 || compose_words_have(named, path))
			continue;
		if (!contains_any(path, named)) {
			code = file_remove_tree(path) == 0 ? EXIT_DONE : fail(path);
			continue;
		}
		if (lstat(path, &status) != 0)
			return fail(path);
		if (S_ISLNK(status.st_mode))
			code = unlink(path) != 0 || mkdir(path, 0755) != 0
			               ? fail(path)
			               : link_entries(compose,
			                              compose_path_clean(arena, compose->input.directory, name), path,
			                              &(struct compose_words){0});
		code = code == EXIT_DONE ? trim(compose, path, named) : code;
	}
	return code;
}

int compose_trim_stage(struct compose *compose, struct slice text)
{
	struct compose_words named = {0};
	int code = text.size > 0 ? find_named(compose, text, &named) : EXIT_DONE;
	if (!compose_words_have(&named, compose->stage) && trim(compose, compose->stage, &named) != EXIT_DONE)
		return EXIT_FAILED;
	return code;
}

void compose_unstage(struct compose *compose)
{
	if (compose->stage != NULL && !compose->keeps_stage)
		file_remove_tree(compose->stage);
	compose->stage = NULL;
}

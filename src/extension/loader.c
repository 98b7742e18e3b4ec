/* Loads, starts and stops extensions, and remembers them across restarts. For an extension NAME, DATA/extensions has:
 *
 *   NAME/          its own files
 *   NAME.loaded    its options, if it was loaded by a command and is to be loaded again
 *   NAME.starting  present while it starts; if the node finds one at startup, the extension is presumed to have crashed it
 *   NAME.crashed   written when one of its callbacks crashes the node; see crashes.c
 */
#include "extension/internal.h"

#include "base/json.h"
#include "net/self_contained.h"
#include "os/file.h"

#include <dirent.h>
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define OPTIONS_SIZE_MAX 65536
#define LOADED ".loaded"
#define STARTING ".starting"
#define CRASHED ".crashed"

/* Files */

static int system_error(struct clusterd_error *error, const char *action, const char *path)
{
	return clusterd_error_set(error, CLUSTERD_ERR_IO, "cannot %s %s: %s", action, path, strerror(errno));
}

static char *state_path(const struct extensions *runtime, const char *name, const char *suffix)
{
	return mem_format("%s/%s%s", runtime->state_dir, name, suffix);
}

static bool has_state(const struct extensions *runtime, const char *name, const char *suffix)
{
	char *path = state_path(runtime, name, suffix);
	bool exists = access(path, F_OK) == 0;
	mem_free(path);
	return exists;
}

static int sync_state(const struct extensions *runtime, struct clusterd_error *error)
{
	int directory = open(runtime->state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int code = directory >= 0 && fsync(directory) == 0 ? 0 : system_error(error, "sync", runtime->state_dir);
	if (directory >= 0)
		close(directory);
	return code;
}

static int remove_state(const struct extensions *runtime, const char *name, const char *suffix,
                        struct clusterd_error *error)
{
	char *path = state_path(runtime, name, suffix);
	int code = 0;
	if (unlink(path) == 0)
		code = sync_state(runtime, error);
	else if (errno != ENOENT)
		code = system_error(error, "remove", path);
	mem_free(path);
	return code;
}

static int write_state(const struct extensions *runtime, const char *name, const char *suffix, struct slice bytes,
                       struct clusterd_error *error)
{
	char *path = state_path(runtime, name, suffix);
	int code = file_replace(AT_FDCWD, path, bytes, 0600, FILE_SYNCED) == 0 ? 0 : system_error(error, "write", path);
	mem_free(path);
	return code;
}

static int read_options(const struct extensions *runtime, const char *name, struct buffer *out,
                        struct clusterd_error *error)
{
	char *path = state_path(runtime, name, LOADED);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t size = file >= 0 ? read(file, buffer_reserve(out, OPTIONS_SIZE_MAX + 1), OPTIONS_SIZE_MAX + 1) : -1;
	int code = size >= 0 ? 0 : system_error(error, "read", path);
	if (size > 0)
		out->size += (size_t)size;
	if (file >= 0)
		close(file);
	mem_free(path);
	return code;
}

static int make_directory(const char *path, struct clusterd_error *error)
{
	return mkdir(path, 0700) == 0 || errno == EEXIST ? 0 : system_error(error, "create", path);
}

/* Names and options */

/* Takes the next word from `rest`. The last one may lack its separator. */
static bool take_word(struct slice *rest, char separator, struct slice *ret_word)
{
	if (rest->size == 0)
		return false;
	const char *end = memchr(rest->data, separator, rest->size);
	*ret_word = (struct slice){rest->data, end != NULL ? (size_t)(end - rest->data) : rest->size};
	size_t taken = ret_word->size + (end != NULL);
	*rest = (struct slice){rest->data + taken, rest->size - taken};
	return true;
}

static int check_name(const char *name, struct clusterd_error *error)
{
	if (strcmp(name, BUILTIN_NAME) == 0)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "the extension name %s is reserved", name);
	if (rpc_is_name(slice_of(name)) && strchr(name, '.') == NULL && strlen(name) <= EXTENSION_NAME_MAX)
		return 0;
	return clusterd_error_set(
		error, CLUSTERD_ERR_INVALID,
		"invalid extension name \"%.80s\"; use 1 to %d letters, digits, '_' and '-', without a "
		"directory or .so",
		name, EXTENSION_NAME_MAX);
}

static int parse_options(struct slice options, struct buffer *out, struct clusterd_error *error)
{
	struct slice word;
	struct slice key;
	size_t size = options.size;
	for (size_t count = 1; take_word(&options, '\0', &word); count++) {
		if (count > EXTENSION_OPTIONS_MAX || size > OPTIONS_SIZE_MAX)
			return clusterd_error_set(error, CLUSTERD_ERR_LIMIT,
			                          "options are limited to %d, and to %d bytes", EXTENSION_OPTIONS_MAX,
			                          OPTIONS_SIZE_MAX);
		struct slice value = word;
		if (!take_word(&value, '=', &key) || key.size == 0 || key.size == word.size)
			return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
			                          "an option must be KEY=VALUE, but option %zu is not", count);
		buffer_append_slice(out, key);
		buffer_append_char(out, '\0');
		buffer_append_slice(out, value);
		buffer_append_char(out, '\0');
	}
	return 0;
}

/* Libraries */

/* dlopen maps segments without checking that the file contains them, so a partial copy would raise SIGBUS. */
static bool is_truncated(int file, uint64_t size)
{
	Elf64_Ehdr header;
	Elf64_Phdr segment;
	if (pread(file, &header, sizeof header, 0) != sizeof header || memcmp(header.e_ident, ELFMAG, SELFMAG) != 0 ||
	    header.e_ident[EI_CLASS] != ELFCLASS64)
		return false;
	for (size_t i = 0; i < header.e_phnum; i++) {
		if (pread(file, &segment, sizeof segment, (off_t)(header.e_phoff + i * sizeof segment)) !=
		            sizeof segment ||
		    segment.p_offset > size || segment.p_filesz > size - segment.p_offset)
			return true;
	}
	return false;
}

static int check_library(struct clusterd_extension *extension, struct clusterd_error *error)
{
	const char *path = extension->path;
	struct stat status;
	struct statvfs mount;
	int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	int code = 0;
	if (file < 0 && errno == ENOENT)
		return clusterd_error_set(error, CLUSTERD_ERR_NOT_FOUND, "%s does not exist", path);
	if (file < 0)
		return system_error(error, "open", path);
	if (fstat(file, &status) != 0 || !S_ISREG(status.st_mode))
		code = clusterd_error_set(error, CLUSTERD_ERR_INVALID, "%s is not a regular file", path);
	else if (is_truncated(file, (uint64_t)status.st_size))
		code = clusterd_error_set(error, CLUSTERD_ERR_INVALID, "%s is truncated", path);
	else if (fstatvfs(file, &mount) == 0 && (mount.f_flag & ST_NOEXEC) != 0)
		code = clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "%s is on a file system that is mounted with noexec", path);
	else if (resident_hash(file, &extension->file_hash) != 0)
		code = system_error(error, "read", path);
	close(file);
	return code != 0 ? code : resident_check(extension, error);
}

static int open_library(struct clusterd_extension *extension, const char *path, struct clusterd_error *error)
{
	extension->library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
	if (extension->library == NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "not a loadable library: %s", dlerror());
	const struct clusterd_extension_info *info = dlsym(extension->library, "clusterd_extension_info");
	if (info != NULL && info->api != CLUSTERD_EXTENSION_API)
		return clusterd_error_set(error, CLUSTERD_ERR_VERSION,
		                          "%s was built for extension API %u, but this node has API %d; rebuild it",
		                          path, (unsigned)info->api, CLUSTERD_EXTENSION_API);
	if (info == NULL || info->start == NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "%s is not an extension: it does not use CLUSTERD_EXTENSION", path);
	extension->info = info;
	return 0;
}

static int call_start(struct clusterd_extension *extension, struct clusterd_error *error)
{
	struct clusterd_error failure = {0};
	int code;
	AS_EXTENSION(extension, code = extension->info->start(extension, &extension->user_state, &failure));
	if (code == 0)
		return 0;
	code = code < 0 ? code : CLUSTERD_ERR_IO;
	return clusterd_error_set(error, code, "%.*s", (int)sizeof failure.text,
	                          failure.text[0] != '\0' ? failure.text : clusterd_code_name(code));
}

/* If neither directory has the library, the error names the configured one. */
static char *library_path(const struct extensions *runtime, const char *name)
{
	char *bundled = mem_format("%s/%s.so", runtime->bundled_dir, name);
	if (runtime->library_dir == NULL)
		return bundled;
	char *own = mem_format("%s/%s.so", runtime->library_dir, name);
	bool use_bundled = access(own, F_OK) != 0 && errno == ENOENT && access(bundled, F_OK) == 0;
	mem_free(use_bundled ? own : bundled);
	return use_bundled ? bundled : own;
}

/* Only the self-contained clusterd defines it (cmake/self_contained.cmake). */
extern __attribute__((weak)) const struct clusterd_extension_info linked_store_info;

static int find_linked(struct clusterd_extension *extension, struct clusterd_error *error)
{
	if (strcmp(extension->name, "store") != 0)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "this self-contained build of clusterd has only the extension store and "
		                          "cannot load others; use the Debian package or build from source");
	extension->info = &linked_store_info;
	return 0;
}

static int start(struct clusterd_extension *extension, struct clusterd_error *error)
{
	struct extensions *runtime = extension->runtime;
	extension->path = library_path(runtime, extension->name);
	int code = self_contained() ? find_linked(extension, error) : check_library(extension, error);
	if (code == 0)
		code = make_directory(runtime->state_dir, error);
	if (code == 0)
		code = make_directory(extension->directory, error);
	if (code == 0)
		code = write_state(runtime, extension->name, STARTING, SLICE(""), error);
	if (code == 0) {
		remove_state(runtime, extension->name, CRASHED, NULL);
		crashes_watch(extension);
		if (extension->info == NULL)
			AS_EXTENSION(extension, code = open_library(extension, extension->path, error));
		if (code == 0)
			code = call_start(extension, error);
		remove_state(runtime, extension->name, STARTING, NULL);
	}
	return code;
}

/* Life cycle */

static struct clusterd_extension *find(const struct extensions *runtime, const char *name)
{
	struct clusterd_extension *extension = TAILQ_FIRST(&runtime->loaded);
	while (extension != NULL && strcmp(extension->name, name) != 0)
		extension = TAILQ_NEXT(extension, entry);
	return extension;
}

static struct clusterd_extension *create(struct extensions *runtime, const char *name)
{
	struct clusterd_extension *extension = mem_zero(sizeof *extension);
	extension->runtime = runtime;
	snprintf(extension->name, sizeof extension->name, "%s", name);
	extension->directory = state_path(runtime, name, "");
	extension->crash_record = state_path(runtime, name, CRASHED);
	TAILQ_INSERT_TAIL(&runtime->loaded, extension, entry);
	return extension;
}

static void disconnect(struct clusterd_extension *extension, enum extension_state state)
{
	extension->state = state;
	services_remove_all(extension);
	rpc_end_calls(extension);
}

static void destroy(struct clusterd_extension *extension)
{
	resources_finish_work(extension);
	if (extension->state == EXTENSION_STOPPING) {
		if (extension->info->stop != NULL)
			AS_EXTENSION(extension, extension->info->stop(extension->user_state));
		log_write(LOG_INFO, "extension", "stopped %s", extension->name);
	}
	resources_release(extension);
	if (extension->library != NULL) /* A failed record has none, and may have the name of one that runs. */
		members_delete_values(extension);
	if (extension->library != NULL) {
		dlclose(extension->library);
		resident_note(extension);
	}
	clusterd_rpc_reply(&extension->runtime->builtin, extension->unload_call, NULL, 0);
	TAILQ_REMOVE(&extension->runtime->loaded, extension, entry);
	buffer_finish(&extension->options);
	mem_free(extension->directory);
	mem_free(extension->crash_record);
	mem_free(extension->path);
	mem_free(extension);
}

void loader_worker_idle(struct clusterd_extension *extension)
{
	if (extension->state == EXTENSION_STOPPING)
		destroy(extension);
}

/* The extension stays in the list until its work is done, so that the node does not wait for it. */
static void stop(struct clusterd_extension *extension)
{
	disconnect(extension, EXTENSION_STOPPING);
	if (resources_worker_idle(extension))
		destroy(extension);
}

static int save_options(struct clusterd_extension *extension, struct slice options, struct clusterd_error *error)
{
	int code = write_state(extension->runtime, extension->name, LOADED, options, error);
	return code != 0 ? code : sync_state(extension->runtime, error);
}

static int report(const char *name, const struct clusterd_error *cause, struct clusterd_error *error)
{
	clusterd_error_set(error, cause->code, "cannot load extension %s: %s", name, cause->text);
	log_write(LOG_ERROR, "extension", "%s", error->text);
	return cause->code;
}

static int load_after_crashes(struct extensions *runtime, const char *name, struct slice options, bool save,
                              int early_crashes, struct clusterd_error *error)
{
	struct clusterd_error cause;
	if (check_name(name, error) != 0)
		return error->code;
	struct clusterd_extension *earlier = find(runtime, name);
	if (earlier != NULL && earlier->state != EXTENSION_FAILED)
		return clusterd_error_set(error, CLUSTERD_ERR_EXISTS, "extension %s is %s", name,
		                          earlier->state == EXTENSION_RUNNING ? "already loaded" : "still stopping");
	struct clusterd_extension *extension = create(runtime, name);
	extension->early_crashes = early_crashes;
	if (parse_options(options, &extension->options, &cause) != 0 || start(extension, &cause) != 0) {
		disconnect(extension, EXTENSION_FAILED);
		destroy(extension);
		return report(name, &cause, error);
	}
	if (earlier != NULL)
		destroy(earlier);
	if (save && save_options(extension, options, &cause) != 0) {
		stop(extension);
		return report(name, &cause, error);
	}
	extension->saved = has_state(runtime, name, LOADED);
	resources_schedule_client(extension);
	log_write(LOG_INFO, "extension", "started %s", name);
	return 0;
}

int loader_load(struct extensions *runtime, const char *name, struct slice options, bool save,
                struct clusterd_error *error)
{
	return load_after_crashes(runtime, name, options, save, 0, error);
}

int loader_unload(struct extensions *runtime, const char *name, uint64_t call, struct clusterd_error *error)
{
	struct clusterd_extension *extension = find(runtime, name);
	if (extension == NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_NOT_FOUND, "extension %.80s is not loaded", name);
	if (extension->state == EXTENSION_STOPPING)
		return clusterd_error_set(error, CLUSTERD_ERR_CONFLICT, "extension %s is already stopping", name);
	if (remove_state(runtime, name, LOADED, error) != 0 || remove_state(runtime, name, STARTING, error) != 0 ||
	    remove_state(runtime, name, CRASHED, error) != 0)
		return error->code;
	extension->saved = false;
	extension->unload_call = call;
	if (extension->state == EXTENSION_FAILED)
		destroy(extension);
	else
		stop(extension);
	return 0;
}

void loader_stop_all(struct extensions *runtime)
{
	struct clusterd_extension *extension = TAILQ_FIRST(&runtime->loaded);
	while (extension != NULL) {
		struct clusterd_extension *next = TAILQ_NEXT(extension, entry);
		if (extension->state == EXTENSION_RUNNING)
			disconnect(extension, EXTENSION_STOPPING);
		destroy(extension);
		extension = next;
	}
}

/* Startup */

/* Returns the number of consecutive early crashes. */
static int read_crashes(const struct extensions *runtime, const char *name)
{
	char *record = state_path(runtime, name, CRASHED);
	int count = crashes_read(record);
	mem_free(record);
	if (count >= 0 && count < CRASHES_MAX)
		log_write(LOG_WARNING, "extension", "extension %s crashed the node in its last run", name);
	return count > 0 ? count : 0;
}

/* `options` NULL: the saved ones. A failure is kept in the list, because no client is waiting for it. */
static void load_at_startup(struct extensions *runtime, const char *name, const struct buffer *options)
{
	struct buffer saved = BUFFER_EMPTY;
	struct clusterd_error cause = {0};
	struct clusterd_error error = {0};
	if (check_name(name, &error) != 0) {
		log_write(LOG_ERROR, "extension", "%s", error.text);
		return;
	}
	if (find(runtime, name) != NULL)
		return;
	int crashes = read_crashes(runtime, name);
	if (has_state(runtime, name, STARTING))
		clusterd_error_set(
			&cause, CLUSTERD_ERR_CONFLICT,
			"the node crashed while starting it; run `clusterctl extension load %s` to try again", name);
	else if (crashes >= CRASHES_MAX)
		clusterd_error_set(&cause, CLUSTERD_ERR_CONFLICT,
		                   "it crashed the node %d times in a row, each within a minute of its start; run "
		                   "`clusterctl extension load %s` to try again",
		                   crashes, name);
	else if (options == NULL)
		read_options(runtime, name, &saved, &cause);
	if (cause.code != 0)
		report(name, &cause, &error);
	else
		load_after_crashes(runtime, name, buffer_slice(options != NULL ? options : &saved), false, crashes,
		                   &error);
	buffer_finish(&saved);
	if (error.code == 0)
		return;
	struct clusterd_extension *extension = create(runtime, name);
	extension->state = EXTENSION_FAILED;
	extension->failure = error;
	extension->saved = has_state(runtime, name, LOADED);
}

/* Returns the number of options that were for this extension. */
static size_t load_configured(struct extensions *runtime, struct slice name, struct slice options)
{
	struct buffer own = BUFFER_EMPTY;
	struct slice word;
	struct slice prefix;
	size_t count = 0;
	while (take_word(&options, '\0', &word)) {
		if (take_word(&word, '.', &prefix) && slice_equal(prefix, name)) {
			buffer_append_slice(&own, word);
			buffer_append_char(&own, '\0');
			count++;
		}
	}
	char *text = mem_format("%.*s", SLICE_ARGS(name));
	load_at_startup(runtime, text, &own);
	mem_free(text);
	buffer_finish(&own);
	return count;
}

static void load_saved(struct extensions *runtime)
{
	struct dirent **entries = NULL;
	int count = scandir(runtime->state_dir, &entries, NULL, alphasort);
	for (int i = 0; i < count; i++) {
		char *suffix = strchr(entries[i]->d_name, '.');
		if (suffix != NULL && (strcmp(suffix, LOADED) == 0 || strcmp(suffix, STARTING) == 0)) {
			*suffix = '\0';
			load_at_startup(runtime, entries[i]->d_name, NULL);
		}
		free(entries[i]);
	}
	free((void *)entries);
}

void extensions_start(struct extensions *extensions, struct slice names, struct slice options)
{
	struct slice list;
	struct slice word;
	size_t used = 0;
	size_t given = 0;
	while (take_word(&names, '\0', &list)) {
		while (take_word(&list, ',', &word))
			used += load_configured(extensions, json_trim(word), options);
	}
	while (take_word(&options, '\0', &word))
		given++;
	if (used < given)
		log_write(
			LOG_WARNING, "extension",
			"ignored an extension-option: it must be NAME.KEY=VALUE, where NAME is given with --extension");
	load_saved(extensions);
}

bool extensions_is_loaded(const struct extensions *extensions, const char *name)
{
	return extensions != NULL && find(extensions, name) != NULL;
}

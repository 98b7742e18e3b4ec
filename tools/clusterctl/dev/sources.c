/* Watches a worker's files by scanning them. Unlike inotify, a scan works in directories shared with a container or a
 * virtual machine, and needs no special cases for new directories or for editors that save by renaming.
 *
 * The kernel does not say who wrote a file, so three rules keep the worker's own output from restarting it constantly:
 * only source files count, only new contents count, and a series of restarts that each follow a start closely is slowed
 * down more and more. No change is dropped, because it may be the user's. */
#include "sources.h"

#include "command.h"
#include "monitor.h"

#include "base/memory.h"
#include "os/clock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#define SCAN_INTERVAL_MS 200
#define SCAN_COST_FACTOR 10 /* a large tree is scanned less often */
#define SLOW_SCAN_MS 1000
#define SETTLE_MAX_MS 1000
#define QUICK_RESTARTS_MAX 4
#define HASHED_SIZE_MAX (16 << 20)
#define DEPTH_MAX 64

struct source {
	char *path;
	struct stat status;
	uint64_t hash;
	unsigned scan;  /* the last one that found it */
	msec changed;   /* when it was last written; 0 if not since the first scan */
	msec due;       /* when a change that is held back will be reported; 0 if there is none */
	bool fresh;     /* written since the last start */
	bool missing;   /* deleted, but kept until it is due */
	bool named;     /* in the worker's command */
	bool edited;    /* it has stayed the same during a startup, so the worker does not write it then */
	bool generated; /* the worker seems to write it */
	UT_hash_handle hh;
};

struct sources {
	const struct arguments *arguments;
	const char *data_dir;
	struct source *files;
	unsigned scan;
	msec now;
	msec next_scan;
	msec started;
	bool recording; /* false: this scan only notes what is there */
	bool startup_over;
	bool scan_found_change;
	char *pending; /* a changed file that has not been reported yet */
	msec pending_since;
	bool pending_is_edit; /* one of the pending changes is certainly not the worker's */
	int quick_restarts;
	msec hold;   /* how long a generated file must stay the same before it causes a restart */
	char *cause; /* the file that was reported last, or NULL */
	bool hinted;
};

/* --- which files count --------------------------------------------------------------------------------------------- */

static bool has_source_extension(const char *name)
{
	static const char *const extensions[] = {".py",  ".js",  ".mjs", ".cjs", ".jsx", ".ts",  ".mts",
	                                         ".cts", ".tsx", ".sh",  ".go",  ".rs",  ".rb",  ".java",
	                                         ".kt",  ".cs",  ".php", ".c",   ".cc",  ".cpp", ".h"};
	const char *extension = strrchr(name, '.');
	for (size_t i = 0; extension != NULL && i < sizeof extensions / sizeof extensions[0]; i++) {
		if (strcmp(extension, extensions[i]) == 0)
			return true;
	}
	return false;
}

static const char *without_dot(const char *path)
{
	return strncmp(path, "./", 2) == 0 ? path + 2 : path;
}

/* The value of the option at `index` if it has this name, or NULL. */
static const char *option_at(const struct sources *sources, int index, const char *name)
{
	const struct given_flag *given = &sources->arguments->given[index];
	return strcmp(given->flag->name, name) == 0 ? given->value : NULL;
}

static bool is_ignored(const struct sources *sources, const char *path)
{
	const char *slash = strrchr(path, '/');
	bool ignored = false;
	for (int i = 0; !ignored && i < sources->arguments->given_count; i++) {
		const char *value = option_at(sources, i, "--ignore");
		if (value == NULL)
			continue;
		char *pattern = mem_string(without_dot(value));
		size_t length = strlen(pattern);
		if (length > 0 && pattern[length - 1] == '/')
			pattern[length - 1] = '\0';
		ignored = fnmatch(pattern, path, 0) == 0 || (slash != NULL && fnmatch(pattern, slash + 1, 0) == 0);
		mem_free(pattern);
	}
	return ignored;
}

static bool is_skipped_name(const char *name)
{
	return name[0] == '.' || name[strlen(name) - 1] == '~' || strcmp(name, "node_modules") == 0 ||
	       strcmp(name, "__pycache__") == 0;
}

/* A virtual environment, a cache, or the data or volumes of the node. */
static bool is_skipped_directory(const struct sources *sources, const char *path, int directory)
{
	if (faccessat(directory, "pyvenv.cfg", F_OK, 0) == 0 || faccessat(directory, "CACHEDIR.TAG", F_OK, 0) == 0)
		return true;
	struct stat own, other;
	char *volumes = mem_format("%s-volumes", sources->data_dir);
	const char *const skipped[] = {sources->data_dir, volumes};
	bool same = false;
	for (int i = 0; !same && i < 2; i++)
		same = stat(path, &own) == 0 && stat(skipped[i], &other) == 0 && own.st_dev == other.st_dev &&
		       own.st_ino == other.st_ino;
	mem_free(volumes);
	return same;
}

/* --- which changes count ------------------------------------------------------------------------------------------- */

static void make_pending(struct sources *sources, const struct source *file)
{
	if (sources->pending == NULL) {
		sources->pending = mem_string(file->path);
		sources->pending_since = sources->now;
	}
}

static bool is_cause(const struct sources *sources, const struct source *file)
{
	return sources->cause != NULL && strcmp(sources->cause, file->path) == 0;
}

static void suggest_ignoring(struct sources *sources, const struct source *file)
{
	if (!sources->hinted && sources->recording)
		fprintf(stderr, "dev: if your command builds %s, exclude its output with --ignore to start only once\n",
		        file->path);
	sources->hinted |= sources->recording;
}

static void note_change(struct sources *sources, struct source *file, bool certainly_edited)
{
	bool in_startup = sources->now - sources->started < STARTUP_MS;
	bool continues = file->generated && sources->now - file->changed < STARTUP_MS;
	bool suspect = !certainly_edited && !file->edited && (in_startup || continues);
	if (!sources->recording)
		return;
	if (suspect && !file->generated && sources->quick_restarts >= QUICK_RESTARTS_MAX) {
		file->generated = true;
		fprintf(stderr,
		        "dev: not restarting for %s until it stops changing; if the worker writes it, exclude it "
		        "with --ignore\n",
		        file->path);
	}
	if (suspect && file->generated) {
		file->due = sources->now + sources->hold;
		return;
	}
	if (suspect && sources->pending == NULL && sources->cause != NULL && !is_cause(sources, file))
		suggest_ignoring(sources, file);
	sources->scan_found_change = true;
	sources->pending_is_edit |= !suspect;
	make_pending(sources, file);
}

/* Python takes its bytecode for current if the source has the same size and was written in the same second. */
static void remove_bytecode(const char *path)
{
	const char *extension = strrchr(path, '.');
	if (extension == NULL || strcmp(extension, ".py") != 0)
		return;
	const char *slash = strrchr(path, '/');
	const char *name = slash != NULL ? slash + 1 : path;
	const char *prefix = getenv("PYTHONPYCACHEPREFIX");
	char *parent = mem_format("%.*s.", (int)(name - path), path);
	char absolute[PATH_MAX];
	char *cache = prefix != NULL && prefix[0] != '\0' && realpath(parent, absolute) != NULL
	                      ? mem_format("%s%s", prefix, absolute)
	                      : mem_format("%s/__pycache__", parent);
	DIR *directory = opendir(cache);
	const struct dirent *entry;
	while (directory != NULL && (entry = readdir(directory)) != NULL) {
		if (strncmp(entry->d_name, name, (size_t)(extension - name) + 1) == 0 &&
		    fnmatch("*.pyc", entry->d_name, 0) == 0)
			unlinkat(dirfd(directory), entry->d_name, 0);
	}
	if (directory != NULL)
		closedir(directory);
	mem_free(cache);
	mem_free(parent);
}

/* FNV-1a of the contents. The time of modification stands in for a file that is large or cannot be read. */
static uint64_t hash_file(const char *path, const struct stat *status)
{
	int file = status->st_size <= HASHED_SIZE_MAX ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
	if (file < 0)
		return (uint64_t)status->st_mtim.tv_sec * 1000000000 + (uint64_t)status->st_mtim.tv_nsec;
	uint64_t hash = 0xCBF29CE484222325U;
	unsigned char block[16384];
	ssize_t size;
	while ((size = read(file, block, sizeof block)) > 0) {
		for (ssize_t i = 0; i < size; i++)
			hash = (hash ^ block[i]) * 0x100000001B3U;
	}
	close(file);
	return hash;
}

static bool same_status(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
	       a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

static void visit_file(struct sources *sources, const char *path, const struct stat *status, bool named)
{
	struct source *file;
	HASH_FIND_STR(sources->files, path, file);
	bool is_new = file == NULL;
	if (is_new) {
		file = mem_zero(sizeof *file);
		file->path = mem_string(path);
		file->named = named;
		HASH_ADD_KEYPTR(hh, sources->files, file->path, strlen(file->path), file);
	}
	file->scan = sources->scan;
	file->missing = false;
	if (!is_new && same_status(&file->status, status))
		return;
	uint64_t hash = hash_file(path, status);
	bool differs = is_new || hash != file->hash || status->st_mode != file->status.st_mode;
	if (differs || file->named) /* `touch shop.py` is the usual way to ask for a restart */
		note_change(sources, file, differs && file->named);
	else if (is_cause(sources, file)) /* a slow build has written the same output again */
		suggest_ignoring(sources, file);
	file->fresh |= differs && sources->scan > 1;
	file->status = *status;
	file->hash = hash;
	file->changed = sources->recording ? sources->now : file->changed;
}

/* --- scanning ------------------------------------------------------------------------------------------------------ */

/* Follows symbolic links to files, but not to directories. */
static void visit_directory(struct sources *sources, const char *path, bool all_files, int depth)
{
	DIR *directory = depth < DEPTH_MAX ? opendir(path) : NULL;
	if (directory == NULL)
		return;
	bool skipped = depth > 0 && is_skipped_directory(sources, path, dirfd(directory));
	const struct dirent *entry;
	while (!skipped && (entry = readdir(directory)) != NULL) {
		bool wanted = all_files || has_source_extension(entry->d_name);
		if (is_skipped_name(entry->d_name) || (entry->d_type == DT_REG && !wanted))
			continue;
		char *joined = mem_format("%s%s%s", path, path[strlen(path) - 1] == '/' ? "" : "/", entry->d_name);
		const char *child = without_dot(joined);
		struct stat status;
		if (!is_ignored(sources, child) && lstat(child, &status) == 0) {
			if (S_ISDIR(status.st_mode))
				visit_directory(sources, child, all_files, depth + 1);
			else if (wanted && stat(child, &status) == 0 && S_ISREG(status.st_mode))
				visit_file(sources, child, &status, false);
		}
		mem_free(joined);
	}
	closedir(directory);
}

static void forget(struct sources *sources, struct source *file)
{
	HASH_DEL(sources->files, file);
	mem_free(file->path);
	mem_free(file);
}

static void scan(struct sources *sources, bool recording)
{
	const struct arguments *arguments = sources->arguments;
	struct stat status;
	sources->scan++;
	sources->now = monotonic_ms();
	sources->recording = recording;
	sources->scan_found_change = false;
	for (int i = 0; i < arguments->rest_count; i++) {
		const char *word = without_dot(arguments->rest[i]);
		if ((i == 0 || has_source_extension(word)) && !is_ignored(sources, word) && stat(word, &status) == 0 &&
		    S_ISREG(status.st_mode))
			visit_file(sources, word, &status, true);
	}
	visit_directory(sources, ".", false, 0);
	for (int i = 0; i < arguments->given_count; i++) {
		const char *path = option_at(sources, i, "--watch");
		if (path == NULL || stat(path, &status) != 0)
			continue;
		if (S_ISDIR(status.st_mode))
			visit_directory(sources, path, true, 0);
		else if (S_ISREG(status.st_mode))
			visit_file(sources, without_dot(path), &status, false);
	}
	bool ends_startup = recording && !sources->startup_over && sources->now - sources->started >= STARTUP_MS;
	bool holding = false;
	struct source *file, *next;
	HASH_ITER (hh, sources->files, file, next) {
		file->edited |= ends_startup && file->changed < sources->started;
		if (file->scan != sources->scan && !file->missing) {
			file->missing = true;
			note_change(sources, file, false);
		}
		holding |= file->due != 0;
		if (recording && file->due != 0 && sources->now >= file->due && sources->pending == NULL) {
			make_pending(sources, file);
			sources->hold *= 2;
		}
		if (file->missing && (file->due == 0 || !recording))
			forget(sources, file);
	}
	if (ends_startup && !holding)
		sources->hold = STARTUP_MS;
	sources->startup_over |= ends_startup;
	msec pause = (monotonic_ms() - sources->now) * SCAN_COST_FACTOR;
	sources->next_scan = sources->now + (pause > SCAN_INTERVAL_MS ? pause : SCAN_INTERVAL_MS);
}

struct sources *sources_create(const struct arguments *arguments, const char *data_dir)
{
	struct sources *sources = mem_zero(sizeof *sources);
	sources->arguments = arguments;
	sources->data_dir = data_dir;
	sources->hold = STARTUP_MS;
	for (int i = 0; i < arguments->given_count; i++) {
		const char *path = option_at(sources, i, "--watch");
		if (path != NULL && access(path, R_OK) != 0) {
			print_error("cannot watch %s: %s", path, strerror(errno));
			sources_destroy(sources);
			return NULL;
		}
	}
	return sources;
}

void sources_destroy(struct sources *sources)
{
	if (sources == NULL)
		return;
	struct source *file = sources->files;
	HASH_CLEAR(hh, sources->files);
	while (file != NULL) {
		struct source *next = file->hh.next;
		mem_free(file->path);
		mem_free(file);
		file = next;
	}
	mem_free(sources->pending);
	mem_free(sources->cause);
	mem_free(sources);
}

void sources_note_start(struct sources *sources)
{
	scan(sources, false);
	for (struct source *file = sources->files; file != NULL; file = file->hh.next) {
		if (file->fresh)
			remove_bytecode(file->path);
		file->fresh = false;
		file->due = 0;
	}
	sources->started = monotonic_ms();
	sources->startup_over = false;
	mem_free(sources->pending);
	sources->pending = NULL;
	sources->pending_is_edit = false;
	if (sources->scan > 1)
		return;
	sources->next_scan = sources->started; /* the first scan has also read every file */
	if (sources->started - sources->now > SLOW_SCAN_MS)
		fprintf(stderr,
		        "dev: watching %u files in a large tree, so restarts may be late; exclude some with --ignore\n",
		        HASH_COUNT(sources->files));
}

char *sources_poll(struct sources *sources)
{
	if (monotonic_ms() < sources->next_scan)
		return NULL;
	scan(sources, true);
	if (sources->pending == NULL ||
	    (sources->scan_found_change && sources->now - sources->pending_since < SETTLE_MAX_MS))
		return NULL;
	char *path = sources->pending;
	mem_free(sources->cause);
	sources->cause = mem_string(path);
	sources->quick_restarts = sources->pending_is_edit ? 0 : sources->quick_restarts + 1;
	sources->pending = NULL;
	sources->pending_is_edit = false;
	return path;
}

/* Walks a directory for pack.h. A link into the tree waits until the rest has been walked, because only then is it known
 * whether its target is sent. The entries are sorted at the end, so that unchanged files give an unchanged job. */
#include "pack.h"

#include "credentials.h"
#include "exclude.h"
#include "ignored.h"
#include "link_cycles.h"

#include "base/memory.h"
#include "base/utf8.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#define ENTRIES_MAX 200000
#define NAME_SIZE_MAX 1024

struct pack_path {
	UT_hash_handle hh;
	const char *text;
};

/* The top of the walk, or a directory that a followed link leads to. */
struct tree {
	const char *real; /* its path without links */
	const char *name;
};

/* What applies to the entries of a directory. */
struct place {
	struct tree tree;
	bool git_was_asked;
	bool named;    /* it was given by name, so git's rules do not apply */
	bool excluded; /* it is entered only to reach a named path */
};

/* A link whose target is in the tree. */
struct waiting {
	struct pack_entry *entry; /* the key */
	const char *target;       /* its name */
	struct place place;
	UT_hash_handle hh;
};

struct walk {
	struct pack *pack;
	const struct pack_rules *rules;
	const char *path; /* of the top */
	struct tree top;
	struct stat image; /* all zero if there is none */
	struct pack_paths ignored;
	struct waiting *waiting;
	struct error *error;
};

/* --- paths --- */

static bool paths_have(const struct pack_paths *paths, struct slice path)
{
	struct pack_path *found = NULL;
	if (paths != NULL)
		HASH_FIND(hh, paths->all, path.data, path.size, found);
	return found != NULL;
}

void pack_paths_add(struct pack_paths *paths, struct slice path)
{
	if (paths_have(paths, path))
		return;
	struct pack_path *added = arena_alloc(&paths->arena, sizeof *added);
	added->text = arena_string(&paths->arena, path);
	HASH_ADD_KEYPTR(hh, paths->all, added->text, path.size, added);
}

void pack_paths_finish(struct pack_paths *paths)
{
	HASH_CLEAR(hh, paths->all);
	arena_finish(&paths->arena);
}

struct slice pack_trim(const char *path)
{
	while (path[0] == '.' && path[1] == '/')
		path += 2;
	struct slice trimmed = slice_of(path);
	while (trimmed.size > 0 && trimmed.data[trimmed.size - 1] == '/')
		trimmed.size--;
	return trimmed;
}

static const char *join(struct walk *walk, const char *directory, struct slice name)
{
	bool is_here = directory[0] == '\0' || strcmp(directory, ".") == 0;
	char *joined = mem_format("%s%s%.*s", is_here ? "" : directory,
	                          is_here || strcmp(directory, "/") == 0 ? "" : "/", SLICE_ARGS(name));
	const char *kept = arena_string(&walk->pack->arena, slice_of(joined));
	mem_free(joined);
	return kept;
}

static const char *last_name(const char *path)
{
	const char *slash = strrchr(path, '/');
	return slash != NULL ? slash + 1 : path;
}

static bool lies_below(const char *path, const char *directory)
{
	size_t size = strlen(directory);
	return strncmp(path, directory, size) == 0 && path[size] == '/';
}

static bool contains(struct walk *walk, const char *directory, const char *name)
{
	return access(join(walk, directory, slice_of(name)), F_OK) == 0;
}

static const char *resolve(struct walk *walk, const char *path)
{
	char real[PATH_MAX];
	return realpath(path, real) != NULL ? arena_string(&walk->pack->arena, slice_of(real)) : NULL;
}

static int cannot_read(struct walk *walk, const char *path)
{
	return error_set(walk->error, ERR_IO, "cannot read %.200s: %s", path, strerror(errno));
}

/* --- what is left out --- */

/* The name that an entry behind a followed link has without that link, if the walk also reaches it so; or `name`. */
static const char *direct_name(struct walk *walk, const char *name, struct tree tree)
{
	if (!lies_below(tree.real, walk->top.real))
		return name;
	const char *directory = join(walk, walk->top.name, slice_of(tree.real + strlen(walk->top.real) + 1));
	return join(walk, directory, slice_of(name + strlen(tree.name) + 1));
}

/* Secrets, and what works only on this machine. */
static bool is_local(struct walk *walk, const char *path, const struct stat *status)
{
	const char *name = last_name(path);
	return strcmp(name, ".git") == 0 || strncmp(name, ".env", strlen(".env")) == 0 ||
	       (S_ISDIR(status->st_mode) && (strcmp(name, "__pycache__") == 0 || contains(walk, path, "pyvenv.cfg")));
}

/* By the user's rules, so that it needs no remark. */
static bool is_unwanted(struct walk *walk, const struct pack_entry *entry, bool is_link, struct place place)
{
	const struct stat *status = &entry->status;
	const struct context *context = walk->rules->context;
	const char *direct = direct_name(walk, entry->name, place.tree);
	if (place.excluded || exclude_matches(context, entry->name) || exclude_matches(context, direct))
		return true;
	if (!walk->rules->is_project)
		return false;
	bool is_ignored = paths_have(&walk->ignored, slice_of(entry->name)) ||
	                  paths_have(&walk->ignored, slice_of(direct));
	if ((!place.named && is_ignored) || is_local(walk, entry->path, status))
		return true;
	const char *real = is_link ? resolve(walk, entry->path) : NULL;
	return (real != NULL && is_local(walk, real, &(struct stat){0})) ||
	       (walk->image.st_ino != 0 && status->st_dev == walk->image.st_dev &&
	        status->st_ino == walk->image.st_ino);
}

static bool has_named_below(const struct walk *walk, const char *name)
{
	const struct pack_path *named = walk->rules->named != NULL ? walk->rules->named->all : NULL;
	while (named != NULL && !lies_below(named->text, name))
		named = named->hh.next;
	return named != NULL;
}

static int ask_git(struct walk *walk, const char *top, const struct pack_entry *directory)
{
	struct buffer list = BUFFER_EMPTY;
	const char *real = resolve(walk, directory->path);
	int code = real != NULL ? ignored_list(top != NULL ? top : real, real, &list, walk->error)
	                        : cannot_read(walk, directory->path);
	for (size_t at = 0; at < list.size; at += strlen(list.data + at) + 1)
		pack_paths_add(&walk->ignored, slice_of(join(walk, directory->name, pack_trim(list.data + at))));
	buffer_finish(&list);
	return code;
}

/* The top of the walk and the target of a followed link have the rules of the repository that they are in. */
static int enter_tree(struct walk *walk, const struct pack_entry *directory, struct place *place)
{
	char *repository = walk->rules->is_project && !place->named ? ignored_find_repository(place->tree.real) : NULL;
	int code = repository != NULL ? ask_git(walk, repository, directory) : 0;
	place->git_was_asked = repository != NULL;
	mem_free(repository);
	return code;
}

/* --- entries --- */

static struct pack_entry *entry_named(const struct pack *pack, struct slice name)
{
	struct pack_entry *entry;
	HASH_FIND(hh, pack->by_name, name.data, name.size, entry);
	return entry;
}

static struct pack_entry *add_entry(struct pack *pack, const char *path, const char *name)
{
	struct pack_entry *entry = arena_alloc(&pack->arena, sizeof *entry);
	*entry = (struct pack_entry){.name = name, .path = path, .kind = PACK_LEFT_OUT};
	HASH_ADD_KEYPTR(hh, pack->by_name, name, strlen(name), entry);
	mem_grow(pack->entries, pack->capacity, pack->count + 1);
	return pack->entries[pack->count++] = entry;
}

static int refuse_count(struct walk *walk, const struct pack_entry *example, int limit, const char *what)
{
	return error_set(walk->error, ERR_LIMIT, "%.150s has more than %d %s, such as %.150s; %s", walk->top.real,
	                 limit, what, example->name + strlen(walk->top.name) + (walk->top.name[0] != '\0'),
	                 walk->rules->is_project
	                         ? "list dependencies and build output in .gitignore, and install them with --prepare"
	                         : "leave some out with --exclude, or send an archive instead");
}

static int send_entry(struct walk *walk, struct pack_entry *entry, enum pack_kind kind)
{
	struct pack *pack = walk->pack;
	bool is_limited = !walk->rules->is_archive;
	if (is_limited && (strlen(entry->name) > NAME_SIZE_MAX || !utf8_is_text(slice_of(entry->name))))
		return error_set(walk->error, ERR_INVALID, "the path %.200s is not UTF-8 or longer than %d bytes",
		                 entry->path, NAME_SIZE_MAX);
	if (is_limited && pack->file_count == PACK_FILES_MAX)
		return refuse_count(walk, entry, PACK_FILES_MAX, "files to send");
	entry->kind = kind;
	entry->remark = kind == PACK_FILE ? entry->remark : NULL; /* The target of a link has its own. */
	pack->file_count++;
	pack->bytes += kind == PACK_FILE ? (uint64_t)entry->status.st_size : 0;
	for (struct pack_entry *above = entry; above != NULL && !above->has_files;) {
		const char *slash = strrchr(above->name, '/');
		above->has_files = true;
		above = entry_named(pack,
		                    (struct slice){above->name, slash != NULL ? (size_t)(slash - above->name) : 0});
	}
	return 0;
}

static int visit_directory(struct walk *walk, struct pack_entry *directory, struct place place);

/* NOLINTNEXTLINE(misc-no-recursion): the length of a path limits the depth */
static int send_content(struct walk *walk, struct pack_entry *entry, bool is_link, struct place place)
{
	if (!S_ISDIR(entry->status.st_mode))
		return send_entry(walk, entry, PACK_FILE);
	if (is_link)
		place.tree = (struct tree){resolve(walk, entry->path), entry->name};
	if (place.tree.real == NULL)
		return cannot_read(walk, entry->path);
	int code = is_link || entry->path == walk->path ? enter_tree(walk, entry, &place) : 0;
	return code != 0 ? code : visit_directory(walk, entry, place);
}

/* --- links --- */

/* The name of what a link points to, which may be another link. NULL: it is outside the tree. */
static const char *find_target(struct walk *walk, const char *path, struct tree tree)
{
	char text[PATH_MAX] = "";
	if (readlink(path, text, sizeof text - 1) <= 0)
		return NULL;
	char *whole = mem_format("%.*s%.*s", text[0] == '/' ? 0 : (int)(last_name(path) - path), path,
	                         SLICE_ARGS(pack_trim(text)));
	const char *name = last_name(whole);
	bool is_step = name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
	char *directory = mem_format("%.*s.", (int)(name - whole), whole);
	const char *real = resolve(walk, is_step ? whole : directory);
	real = real != NULL && !is_step ? join(walk, real, slice_of(name)) : real;
	mem_free(directory);
	mem_free(whole);
	tree = real != NULL && lies_below(real, tree.real) ? tree : walk->top;
	return real != NULL && lies_below(real, tree.real)
	               ? join(walk, tree.name, slice_of(real + strlen(tree.real) + 1))
	               : NULL;
}

/* Whether a named path is below the link, or is a directory that a job may get without the link's target. */
static bool parts_from_named(const struct walk *walk, const char *name, const char *target)
{
	bool parts = has_named_below(walk, name);
	for (size_t size = strlen(name); size > strlen(walk->top.name) && !parts && !walk->rules->is_project; size--) {
		if ((name[size] == '/' || name[size] == '\0') &&
		    paths_have(walk->rules->named, (struct slice){name, size}))
			parts = strncmp(target, name, size) != 0 || target[size] != '/';
	}
	return parts;
}

static const char *relative_path(struct walk *walk, const char *from, const char *to)
{
	size_t common = 0;
	for (size_t i = 0; from[i] != '\0' && from[i] == to[i]; i++)
		common = from[i] == '/' ? i + 1 : common;
	const char *path = to + common;
	for (const char *slash = strchr(from + common, '/'); slash != NULL; slash = strchr(slash + 1, '/'))
		path = join(walk, "..", slice_of(path));
	return path;
}

/* NOLINTNEXTLINE(misc-no-recursion): the kernel has followed the same chain of links */
static int decide_link(struct walk *walk, struct waiting *link)
{
	struct pack_entry *entry = link->entry;
	struct pack_entry *target = entry_named(walk->pack, slice_of(link->target));
	struct waiting *earlier;
	HASH_DELETE(hh, walk->waiting, link);
	HASH_FIND_PTR(walk->waiting, &target, earlier);
	int code = earlier != NULL ? decide_link(walk, earlier) : 0;
	if (code != 0)
		return code;
	if (walk->rules->follows_links || target == NULL || !target->has_files || lies_below(entry->name, target->name))
		return send_content(walk, entry, true, link->place);
	entry->target = relative_path(walk, entry->name, target->name);
	return send_entry(walk, entry, PACK_LINK);
}

/* NOLINTNEXTLINE(misc-no-recursion): see send_content */
static int visit_link(struct walk *walk, struct pack_entry *entry, bool is_named, struct place place)
{
	const char *target = find_target(walk, entry->path, place.tree);
	if (target != NULL && !is_named && !paths_have(walk->rules->named, slice_of(target)) &&
	    exclude_covers(walk->rules->context, target, strlen(walk->top.name))) {
		entry->remark = NULL;
		return 0;
	}
	if (target == NULL || parts_from_named(walk, entry->name, target))
		return send_content(walk, entry, true, place);
	struct waiting *link = arena_alloc(&walk->pack->arena, sizeof *link);
	*link = (struct waiting){.entry = entry, .target = target, .place = place};
	HASH_ADD_PTR(walk->waiting, entry, link);
	return 0;
}

/* --- walking --- */

/* Sets the remark. Returns true if the entry is a credential or a node's data. */
static bool inspect(struct walk *walk, struct pack_entry *entry, bool may_be_elsewhere)
{
	const char *likeness;
	const char *remark = credentials_inspect(walk->rules->context, entry->path, &entry->status, &likeness);
	if (remark == NULL && may_be_elsewhere)
		remark = credentials_inspect_place(entry->path);
	entry->remark = remark != NULL ? remark : likeness;
	return remark != NULL;
}

/* Why an entry cannot be sent at all, or NULL. */
static const char *fault_of(const struct walk *walk, const struct pack_entry *entry, bool is_link)
{
	mode_t mode = entry->status.st_mode;
	if (!S_ISDIR(mode) && !S_ISREG(mode))
		return "is not a file or directory";
	size_t top = strcmp(walk->path, ".") == 0 ? 0 : strlen(walk->path);
	return is_link && link_leads_back(entry->path, top) ? "links to a directory that contains it" : NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): see send_content */
static int visit(struct walk *walk, const char *path, const char *name, struct place place)
{
	struct stat own;
	if (paths_have(walk->rules->omitted, slice_of(path)))
		return 0;
	struct pack_entry *entry = add_entry(walk->pack, path, name);
	if (walk->pack->count > ENTRIES_MAX && !walk->rules->is_archive)
		return refuse_count(walk, entry, ENTRIES_MAX, "entries");
	bool is_link = lstat(path, &own) == 0 && S_ISLNK(own.st_mode);
	if (is_link && walk->rules->is_archive) {
		entry->status = own;
		return is_unwanted(walk, entry, true, place) ? 0 : send_entry(walk, entry, PACK_LINK);
	}
	int failure = stat(path, &entry->status) == 0 ? 0 : errno;
	bool is_named = paths_have(walk->rules->named, slice_of(name));
	bool excluded = !is_named && is_unwanted(walk, entry, is_link, place);
	if (failure != 0 && failure != ENOENT && !excluded) { /* ENOENT: a link to nothing */
		errno = failure;
		return cannot_read(walk, path);
	}
	const char *fault = fault_of(walk, entry, is_link);
	if (fault != NULL) {
		entry->remark = excluded || walk->rules->is_project ? NULL : fault;
		return 0;
	}
	excluded = excluded || (inspect(walk, entry, is_link || is_named) && !is_named);
	place.named = place.named || is_named;
	place.excluded = excluded;
	if (!excluded)
		return is_link ? visit_link(walk, entry, is_named, place) : send_content(walk, entry, false, place);
	if (!S_ISDIR(entry->status.st_mode) || !has_named_below(walk, name))
		return 0;
	entry->remark = NULL;
	return send_content(walk, entry, is_link, place);
}

/* NOLINTNEXTLINE(misc-no-recursion): see send_content */
static int visit_directory(struct walk *walk, struct pack_entry *directory, struct place place)
{
	const char *path = directory->path;
	struct dirent **entries;
	int code = 0;
	directory->kind = PACK_DIRECTORY;
	if (walk->rules->is_project && !place.named &&
	    ((path != walk->path && contains(walk, path, ".git")) ||
	     (!place.git_was_asked && contains(walk, path, ".gitignore")))) {
		place.git_was_asked = true;
		code = ask_git(walk, NULL, directory);
	}
	int count = code == 0 ? scandir(path, &entries, NULL, alphasort) : -1;
	if (count < 0)
		return code != 0 ? code : cannot_read(walk, path);
	for (int i = 0; i < count; i++) {
		struct slice name = slice_of(entries[i]->d_name);
		if (code == 0 && !slice_is(name, ".") && !slice_is(name, ".."))
			code = visit(walk, join(walk, path, name), join(walk, directory->name, name), place);
		free(entries[i]);
	}
	free(entries);
	return code;
}

static int visit_top(struct walk *walk, struct pack_entry *top)
{
	const struct pack_rules *rules = walk->rules;
	if (rules->image != NULL && stat(rules->image, &walk->image) != 0)
		return cannot_read(walk, rules->image);
	if (stat(top->path, &top->status) != 0 || (walk->top.real = resolve(walk, top->path)) == NULL)
		return cannot_read(walk, top->path);
	if (!S_ISDIR(top->status.st_mode) && !S_ISREG(top->status.st_mode))
		return error_set(walk->error, ERR_INVALID, "%.200s is not a regular file", top->path);
	if (inspect(walk, top, true) && rules->is_project)
		return error_set(walk->error, ERR_INVALID, "%.200s %s; keep the project in another directory",
		                 walk->top.real, top->remark);
	return send_content(walk, top, false, (struct place){.tree = walk->top});
}

static int rank(char character)
{
	return character == '\0' ? 0 : character == '/' ? 1 : (unsigned char)character + 1;
}

static int compare_entries(const void *left, const void *right)
{
	const char *one = (*(const struct pack_entry *const *)left)->name;
	const char *other = (*(const struct pack_entry *const *)right)->name;
	for (; *one != '\0' && *one == *other; one++)
		other++;
	return rank(*one) - rank(*other);
}

int pack_select(struct pack *pack, const struct pack_rules *rules, const char *path, const char *name,
                struct error *error)
{
	struct pack_entry *top = add_entry(pack, arena_string(&pack->arena, slice_of(path)),
	                                   arena_string(&pack->arena, slice_of(name)));
	struct walk walk = {.pack = pack, .rules = rules, .path = top->path, .top.name = top->name, .error = error};
	int code = visit_top(&walk, top);
	while (code == 0 && walk.waiting != NULL)
		code = decide_link(&walk, walk.waiting);
	HASH_CLEAR(hh, walk.waiting);
	pack_paths_finish(&walk.ignored);
	qsort(pack->entries, pack->count, sizeof(void *), compare_entries);
	return code;
}

const struct pack_entry *pack_find(const struct pack *pack, const char *name)
{
	const struct pack_entry *entry = entry_named(pack, slice_of(name));
	return entry != NULL && (entry->kind == PACK_FILE || entry->kind == PACK_LINK) ? entry : NULL;
}

void pack_finish(struct pack *pack)
{
	HASH_CLEAR(hh, pack->by_name);
	mem_free(pack->entries);
	arena_finish(&pack->arena);
	*pack = (struct pack){0};
}

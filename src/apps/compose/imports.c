/* Decides which volume stands for a relative path, and reads the keys of x-clusterd that name a mount.
 *
 * A writable path is a volume that the client imports, and the paths within it are parts of that volume. A volume that
 * the cluster already has stays in use, so no change of the file can hide its data. One that release 0.4 has filled from
 * `files` keeps that form (mounts.c), unless the file gives it a `seed`. */
#include "apps/compose/internal.h"

#include <stdlib.h>

#define HASH_SIZE 9 /* at the end of a volume's name, with its `-` */

static bool is(const char *text, const char *word)
{
	return strcmp(text, word) == 0;
}

static bool lies_below(const char *path, const char *directory)
{
	return compose_path_within(path, directory) && !is(path, directory);
}

static const char *mount_target(struct translator *translator, const struct value *mount)
{
	return target_of(translator, value_peek(mount, "target")->text);
}

/* The target of the mount that has the key as its source or target. Otherwise the key, which may be another target. */
static const char *target_named(struct service *service, struct value *entry)
{
	struct translator *translator = service->translator;
	const char *path = path_clean(translator, entry->key);
	const char *found = NULL;
	EACH (mount, value_peek(service->value, "volumes")) {
		bool is_source = is(value_peek(mount, "type")->text, "bind") &&
		                 is(path_clean(translator, value_peek(mount, "source")->text), path);
		if (entry->key[0] == '/' && is(mount_target(translator, mount), path)) {
			if (is_source || found == NULL)
				return path;
			refuse(translator, entry, "this is the source of one mount and the target of another");
		} else if (is_source) {
			found = mount_target(translator, mount);
		}
	}
	return found != NULL ? found : entry->key[0] == '/' ? path : entry->key;
}

const char *backup_key(struct service *service, struct value *entry)
{
	struct translator *translator = service->translator;
	struct value *volume = value_peek(value_peek(translator->root, "volumes"), entry->key);
	if (volume->parent != NULL)
		return volume_name(translator, volume);
	const char *target = target_named(service, entry);
	const char *key = compose_pair_value(&service->stored, target);
	if (compose_words_have(&service->parts, target) && !is(entry->text, "stop") && !is(entry->text, "live"))
		refuse(translator, entry,
		       "this path shares a volume with the path around it, of which the rest would not be saved; use "
		       "stop");
	else if (key == NULL && compose_words_have(&service->targets, target))
		refuse(translator, entry, "this mount is not a volume or an absolute path, so it has no data to save");
	return key != NULL ? key : entry->key;
}

/* ---- The relative paths ---- */

static void set_seed(struct translator *translator, struct bind *bind, struct value *seed)
{
	if (!is(seed->text, "once") && !is(seed->text, "sync"))
		refuse(translator, seed, "use once or sync");
	else
		bind->seed = seed->text;
}

/* Compose prints the extensions of a mount only in `extended`. */
static void read_own_seed(struct translator *translator, struct bind *bind)
{
	const struct value *mounts = bind->mount->parent;
	struct value *seed = value_peek(value_peek(bind->mount, "x-clusterd"), "seed");
	EACH (mount,
	      value_peek(value_peek(value_peek(translator->extended, "services"), mounts->parent->key), "volumes")) {
		if (is(mount_target(translator, mount), mount_target(translator, bind->mount)))
			seed = value_peek(value_peek(mount, "x-clusterd"), "seed");
	}
	if (seed->kind != JSON_NULL)
		set_seed(translator, bind, seed);
}

/* A service's `seed` is one word for all of its writable paths, or has a word for each path. */
static void read_seeds(struct service *service, struct bind *first, const struct bind *end)
{
	struct translator *translator = service->translator;
	struct value *seeds = value_peek(service->extension, "seed");
	bool is_mapping = seeds->kind == JSON_OBJECT;
	for (size_t i = 0; i < (is_mapping ? seeds->count : seeds->kind != JSON_NULL); i++) {
		struct value *seed = is_mapping ? &seeds->items[i] : seeds;
		const char *target = is_mapping ? target_named(service, seed) : NULL;
		bool found = false;
		for (struct bind *bind = first; bind < end; bind++) {
			if (target == NULL ? bind->writes : is(mount_target(translator, bind->mount), target)) {
				set_seed(translator, bind, seed);
				found = true;
			}
		}
		if (!found)
			refuse(translator, seed,
			       "name a writable bind mount with a relative path, by its source or target");
	}
}

static const char *seed_of(const struct translator *translator, const char *source)
{
	for (const struct bind *bind = translator->binds; bind < translator->binds + translator->bind_count; bind++) {
		if (bind->seed[0] != '\0' && is(bind->source, source))
			return bind->seed;
	}
	return "";
}

bool has_writer(const struct translator *translator, const char *source)
{
	for (const struct bind *bind = translator->binds; bind < translator->binds + translator->bind_count; bind++) {
		if (bind->writes && is(bind->source, source))
			return true;
	}
	return false;
}

/* The nearest path around it that has a volume, or else the outermost writable one. What lies behind a link is not
 * within the directory that has the link. */
const char *import_root(struct translator *translator, const char *source)
{
	const struct compose_input *input = translator->input;
	const char *root = NULL;
	if (compose_words_have(&translator->secret_paths, source))
		return NULL;
	for (const char *path = source;;
	     path = path_clean(translator, compose_format(translator->arena, "%s/..", path))) {
		const char *name = bind_volume_name(translator, path);
		bool is_written = has_writer(translator, path);
		if (compose_words_have(&input->shared_volumes, name)) {
			if (!compose_words_have(&input->old_volumes, name) ||
			    (input->imports && seed_of(translator, path)[0] != '\0'))
				return path;
			if (path == source || is_written || root != NULL)
				return root;
		}
		root = is_written && input->imports ? path : root;
		if (is(path, "/") || (input->world.is_link != NULL && input->world.is_link(path)))
			return root;
	}
}

static struct compose_import *import_of(struct translator *translator, const char *root)
{
	struct compose_import **link = &translator->project->imports;
	while (*link != NULL && !is((*link)->source, root))
		link = &(*link)->next;
	if (*link == NULL) {
		*link = arena_alloc(translator->arena, sizeof **link);
		**link = (struct compose_import){bind_volume_name(translator, root), root,
		                                 .seed = seed_of(translator, root)};
	}
	return *link;
}

void imports_within(struct translator *translator, const char *source, struct compose_words *roots)
{
	for (const struct compose_import *import = translator->project->imports; import != NULL;
	     import = import->next) {
		if (lies_below(import->source, source))
			compose_words_add(roots, translator->arena, import->source);
	}
}

static void add_import(struct translator *translator, const struct bind *bind)
{
	const char *root = import_root(translator, bind->source);
	struct compose_import *import = root != NULL ? import_of(translator, root) : NULL;
	for (const struct compose_import *other = translator->project->imports; import != NULL && other != import;
	     other = other->next) {
		if (is(other->volume, import->volume))
			refuse(translator, bind->mount,
			       "%s and %s would have the same volume, because the project was deployed from "
			       "another directory; write both in the same way, or rename one",
			       other->source, root);
	}
	if (import != NULL && import->seed[0] == '\0' && !has_writer(translator, root))
		import->seed = bind->seed;
	if (bind->seed[0] != '\0' && import == NULL && !bind->writes)
		refuse(translator, bind->mount, "this path is configuration and in no volume, so remove its `seed`");
	else if (bind->seed[0] != '\0' && import == NULL)
		warn(translator, bind->mount, "`seed` has no effect on a volume that is filled from `files`");
	else if (is(bind->seed, "once") && is(import->seed, "sync") && !is(root, bind->source))
		compose_words_add(&import->kept, translator->arena, bind->source);
	else if (bind->seed[0] != '\0' && !is(import->seed, bind->seed))
		refuse(translator, bind->mount, "its volume stands for all of %s, so that path needs `seed: %s` too",
		       root, bind->seed);
	if (import == NULL || !is(root, bind->source) || import->omitted.count > 0)
		return;
	struct compose_words hidden = {0};
	mount_find_omitted(translator, bind->mount, root, &hidden);
	for (size_t i = 0; i < hidden.count; i++) {
		bool is_mounted = false;
		for (size_t k = 0; k < translator->bind_count; k++)
			is_mounted = is_mounted || compose_path_within(translator->binds[k].source, hidden.all[i]);
		if (!is_mounted)
			compose_words_add(&import->omitted, translator->arena, hidden.all[i]);
	}
}

/* ---- The volumes that the file does not name ---- */

/* Tries the usual characters in place of each `-` from `at` on, until the text has the hash. */
/* NOLINTNEXTLINE(misc-no-recursion): `depth` limits it */
static bool restore_text(const char *text, char *at, unsigned hash, int depth)
{
	if ((at = strchr(at, '-')) == NULL)
		return name_hash(text) == hash;
	for (const char *other = "/.-"; *other != '\0' && depth > 0; other++) {
		*at = *other;
		if (restore_text(text, at + 1, hash, depth - 1))
			return true;
	}
	return false;
}

/* The inverse of bind_volume_name. NULL if the name has lost too much of the path. */
static const char *source_of_volume(struct translator *translator, const char *name)
{
	for (size_t i = 0; i < translator->recalled.count; i += 2) {
		if (is(translator->recalled.all[i + 1], name))
			return translator->recalled.all[i];
	}
	size_t start = strlen(translator->project->name) + strlen("_bind");
	if (strlen(name) <= start + HASH_SIZE)
		return NULL;
	size_t end = strlen(name) - HASH_SIZE;
	char *text = arena_string(translator->arena, (struct slice){name, end});
	if (!restore_text(text, text + start, (unsigned)strtoul(name + end + 1, NULL, 16), 10))
		return NULL;
	const char *source = path_clean(translator, compose_format(translator->arena, ".%s", text + start));
	return is(bind_volume_name(translator, source), name) ? source : NULL;
}

/* For a volume whose path is not known, so only the start of its name tells. */
static bool may_lie_within(struct translator *translator, const char *name, const char *source)
{
	const char *outer = bind_volume_name(translator, source);
	size_t size = compose_path_within(translator->input->directory, source)
	                      ? strlen(translator->project->name) + strlen("_bind-")
	                      : strlen(outer) - HASH_SIZE + 1;
	return strncmp(name, outer, size) == 0;
}

static bool is_named(struct translator *translator, const char *name)
{
	bool found = false;
	for (size_t i = 0; i < translator->bind_count; i++)
		found = found || is(bind_volume_name(translator, translator->binds[i].source), name);
	for (const struct compose_import *import = translator->project->imports; import != NULL; import = import->next)
		found = found || is(import->volume, name);
	return found;
}

static bool has_volume(struct translator *translator, const char *source)
{
	return compose_words_have(&translator->input->shared_volumes, bind_volume_name(translator, source));
}

/* Such a volume still stands for its path, so a mount around it gets it too, with the seed of the nearest one. A volume
 * of release 0.4 is a separate copy, which only a new volume around it takes over. */
static void add_unnamed(struct translator *translator, const char *name)
{
	const char *source = source_of_volume(translator, name);
	bool is_old = compose_words_have(&translator->input->old_volumes, name);
	const struct bind *around = NULL;
	for (const struct bind *bind = translator->binds; bind < translator->binds + translator->bind_count; bind++) {
		const char *root = import_root(translator, bind->source);
		if ((source != NULL ? lies_below(source, bind->source)
		                    : may_lie_within(translator, name, bind->source)) &&
		    (!is_old || (root != NULL && !has_volume(translator, root))) &&
		    (around == NULL || lies_below(bind->source, around->source)))
			around = bind;
	}
	if (source == NULL && around != NULL)
		refuse(translator, around->mount,
		       "the volume %s may hold the data of a path within %s; mount that path too, or run `clusterctl "
		       "volume delete all-jobs %s`",
		       name, around->source, name);
	else if (source != NULL && (around != NULL || !is_old))
		import_of(translator, source)->seed = around != NULL ? around->seed : "";
}

/* Whether only links make `path` lie within `outer`, or at another place there than its spelling says. */
static bool is_linked_into(struct translator *translator, const char *path, const char *outer)
{
	const char *real = translator->input->world.resolve(translator->arena, path);
	const char *real_outer = translator->input->world.resolve(translator->arena, outer);
	return compose_path_within(real, real_outer) &&
	       !(compose_path_within(path, outer) && is(path + strlen(outer), real + strlen(real_outer)));
}

/* A volume goes by the spelling of its path, so that it outlives the source. No data may therefore get a second one. */
static void check_links(struct translator *translator, const struct bind *bind)
{
	for (const struct compose_import *import = translator->project->imports; import != NULL;
	     import = import->next) {
		if ((is_linked_into(translator, bind->source, import->source) ||
		     (bind->writes && is_linked_into(translator, import->source, bind->source))) &&
		    !(has_volume(translator, bind->source) && has_volume(translator, import->source)))
			refuse(translator, bind->mount,
			       "through a symbolic link, %s has files of the volume for %s, but would be a separate "
			       "copy; "
			       "reach both by the same path",
			       bind->source, import->source);
	}
}

void translate_binds(struct translator *translator)
{
	size_t capacity = 1;
	EACH (service, value_peek(translator->root, "services"))
		capacity += value_peek(service, "volumes")->count;
	translator->binds = arena_alloc(translator->arena, capacity * sizeof *translator->binds);
	for (struct service *service = translator->services;
	     service < translator->services + translator->project->job_count; service++) {
		struct bind *first = translator->binds + translator->bind_count;
		EACH (mount, value_peek(service->value, "volumes")) {
			if (is(value_peek(mount, "type")->text, "bind") && mount_is_relative(translator, mount))
				translator->binds[translator->bind_count++] = (struct bind){
					mount, path_clean(translator, value_peek(mount, "source")->text), "",
					value_peek(mount, "read_only")->kind != JSON_TRUE};
		}
		read_seeds(service, first, translator->binds + translator->bind_count);
	}
	for (size_t i = 0; i < translator->bind_count; i++)
		read_own_seed(translator, &translator->binds[i]);
	for (size_t i = 0; i < translator->bind_count; i++)
		add_import(translator, &translator->binds[i]);
	for (size_t i = 0; i < translator->input->shared_volumes.count; i++) {
		if (!is_named(translator, translator->input->shared_volumes.all[i]))
			add_unnamed(translator, translator->input->shared_volumes.all[i]);
	}
	for (size_t i = 0; i < translator->bind_count && translator->input->world.resolve != NULL; i++)
		check_links(translator, &translator->binds[i]);
	for (struct compose_import *import = translator->project->imports; import != NULL; import = import->next)
		imports_within(translator, import->source, &import->omitted);
}

/* ---- Their mounts ---- */

void mount_import(struct service *service, struct value *mount, const char *target, const char *root,
                  const char *source, const char *access)
{
	struct translator *translator = service->translator;
	struct arena *arena = translator->arena;
	const struct compose_import *import = import_of(translator, root);
	const char *name = compose_pair_value(&translator->input->import_names, import->volume);
	const char *part = source + strlen(import->source);
	if (part[0] != '\0') {
		compose_words_add(&service->parts, arena, target_of(translator, target));
		compose_words_add(&service->job->parts, arena, import->volume);
		compose_words_add(&service->job->parts, arena, source);
	} else if (name != NULL && strstr(name, COMPOSE_FILE_IMPORT) != NULL) {
		part = COMPOSE_FILE_CONTENT;
	}
	mount_shared(service, mount, target, import->volume,
	             compose_format(arena, ", import: %s%s%s%s", quote(arena, name != NULL ? name : ""),
	                            part[0] != '\0' ? ", path: " : "",
	                            part[0] != '\0' ? quote(arena, part + (part[0] == '/')) : "", access));
}

void mount_imports_within(struct service *service, struct value *mount, const char *source, const char *access)
{
	struct translator *translator = service->translator;
	const char *target = mount_target(translator, mount);
	struct compose_words roots = {0};
	imports_within(translator, source, &roots);
	for (size_t i = 0; i < roots.count; i++) {
		const char *place = target_of(
			translator, compose_format(translator->arena, "%s/%s", target, roots.all[i] + strlen(source)));
		bool is_hidden = false;
		EACH (other, mount->parent) {
			const char *inner = mount_target(translator, other);
			is_hidden = is_hidden || (lies_below(inner, target) && compose_path_within(place, inner));
		}
		if (!is_hidden)
			mount_import(service, mount, place, roots.all[i], roots.all[i], access);
	}
}

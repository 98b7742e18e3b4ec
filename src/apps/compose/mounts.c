/* Translates volumes, bind mounts, tmpfs and devices, so that what survives a restart under Compose survives here.
 *
 * Named volumes and writable relative bind mounts (imports.c) become shared volumes, which bring their tasks to one node.
 * Where that is not enough, the services also mount the project's anchor, an empty shared volume. So does a service
 * with an absolute path for which the caller has not chosen a node, as in release 0.4. */
#include "apps/compose/internal.h"

#include "workflow/jobs/job.h"

#define TMPFS_SIZE "1GiB" /* Docker's default is half of the machine's memory */

const char *path_clean(struct translator *translator, const char *path)
{
	return compose_path_clean(translator->arena, translator->input->directory, path);
}

const char *target_of(struct translator *translator, const char *target)
{
	return path_clean(translator, compose_format(translator->arena, "/%s", target));
}

static enum compose_path inspect(const struct translator *translator, const char *path)
{
	return translator->input->world.inspect(translator->input->world.context, path);
}

void mount_add(struct service *service, struct value *from, const char *target, const char *source)
{
	struct translator *translator = service->translator;
	target = target_of(translator, target);
	if (strcmp(target, "/") == 0 || strcmp(target, "/dev") == 0 || compose_path_within(target, "/proc"))
		refuse(translator, from, "nothing can be mounted at /, /dev or in /proc; choose another target");
	compose_words_add(&service->targets, translator->arena, target);
	setting_put(service, "mounts", target, "{%s}", source);
}

static void note_stored(struct service *service, const char *target, const char *key)
{
	compose_words_add(&service->stored, service->translator->arena, target_of(service->translator, target));
	compose_words_add(&service->stored, service->translator->arena, key);
}

bool service_can_have_volume(const struct service *service)
{
	return strcmp(service->type, "worker") != 0 && strcmp(service->type, "system") != 0 &&
	       !(service->count > 1 && service->job->has_fixed_port);
}

void mount_shared(struct service *service, struct value *from, const char *target, const char *name, const char *more)
{
	struct arena *arena = service->translator->arena;
	service->has_volume = true;
	compose_words_add(&service->places, arena, name);
	note_stored(service, target, name);
	mount_add(service, from, target, compose_format(arena, "volume: \"%s\", shared: true%s", name, more));
}

/* A volume of which each task has its own. */
static void mount_own(struct service *service, struct value *from, const char *target, const char *name,
                      const char *more)
{
	struct arena *arena = service->translator->arena;
	compose_words_add(&service->job->anonymous, arena, name);
	note_stored(service, target, name);
	service->has_volume = true;
	mount_add(service, from, target, compose_format(arena, "volume: \"%s\"%s", name, more));
}

static void mount_anonymous(struct service *service, struct value *from, const char *target, const char *more)
{
	struct arena *arena = service->translator->arena;
	const char *name = target_of(service->translator, target) + 1;
	const char *renewal = compose_pair_value(&service->translator->input->renewals, service->job->name);
	if (service->one_off != NULL || renewal != NULL)
		name = compose_format(arena, "%s-%s", name,
		                      service->one_off != NULL ? service->one_off->unique : renewal);
	mount_own(service, from, target, safe_name(arena, name, "-_", VOLUME_NAME_SIZE_MAX), more);
}

/* ---- Named volumes ---- */

const char *volume_name(struct translator *translator, struct value *volume)
{
	const char *name = value_string(volume, "name");
	if (name[0] == '\0')
		name = compose_format(translator->arena, "%s_%s", translator->project->name, volume->key);
	return safe_name(translator->arena, name, "-_", VOLUME_NAME_SIZE_MAX);
}

void translate_volume_names(struct translator *translator)
{
	EACH (volume, value_get(translator->root, "volumes")) {
		const char *name = volume_name(translator, volume);
		volume->used = true;
		if (strcmp(value_peek(volume, "driver")->text, "local") == 0)
			value_get(volume, "driver");
		if (value_is_empty(value_get(volume, "external")))
			compose_words_add(&translator->project->volumes, translator->arena, name);
	}
}

static bool is_per_replica(const struct service *service, const char *volume)
{
	EACH (item, value_peek(service->extension, "per_replica")) {
		if (strcmp(item->text, volume) == 0)
			return true;
	}
	return false;
}

static bool mounts_volume(const struct service *service, const char *volume)
{
	EACH (mount, value_peek(service->value, "volumes")) {
		if (strcmp(value_peek(mount, "type")->text, "volume") == 0 &&
		    strcmp(value_peek(mount, "source")->text, volume) == 0)
			return volume[0] != '\0';
	}
	return false;
}

static void check_per_replica(struct service *service)
{
	struct translator *translator = service->translator;
	struct value *list = value_peek(service->extension, "per_replica");
	if (list->kind != JSON_NULL && list->kind != JSON_ARRAY)
		refuse(translator, list, "it must be a list of the service's named volumes");
	EACH (item, list) {
		if (!mounts_volume(service, item->text))
			refuse(translator, item, "the service mounts no named volume %s", item->text);
		if (!value_is_empty(
			    value_peek(value_peek(value_peek(translator->root, "volumes"), item->text), "external")))
			refuse(translator, item, "an external volume is one directory, which the replicas would share");
		for (struct service *other = translator->services; other < translator->services + translator->count;
		     other++) {
			if (other->value != service->value && mounts_volume(other, item->text))
				refuse(translator, item,
				       "%s also mounts this volume, and would not see the replicas' files",
				       other->value->key);
		}
		if (service->one_off != NULL)
			warn(translator, item, "`run` gets an empty volume; use `exec` to work with a replica's files");
	}
}

static void translate_volume(struct service *service, struct value *mount, const char *access)
{
	struct translator *translator = service->translator;
	const char *source = value_string(mount, "source");
	struct value *volume = value_peek(value_peek(translator->root, "volumes"), source);
	bool copies = value_get(value_get(mount, "volume"), "nocopy")->kind != JSON_TRUE;
	const char *more = compose_format(translator->arena, "%s%s", copies ? ", copy: true" : "", access);
	const char *target = value_string(mount, "target");
	if (!value_is_empty(value_peek(volume, "external"))) {
		compose_words_add(&service->job->externals, translator->arena, volume_name(translator, volume));
		compose_words_add(&service->job->externals, translator->arena, source);
	}
	if (source[0] == '\0' && target[0] != '\0' && target[1] == ':')
		refuse(translator, mount, "Compose takes %s for one Windows path; give the volume a longer name",
		       target);
	else if (source[0] == '\0' || (service->one_off != NULL && is_per_replica(service, source)))
		mount_anonymous(service, mount, target, more);
	else if (volume->parent == NULL)
		refuse(translator, mount, "the volume %s is not declared; add it to `volumes`", source);
	else if (is_per_replica(service, source))
		mount_own(service, mount, target, volume_name(translator, volume), more);
	else
		mount_shared(service, mount, target, volume_name(translator, volume), more);
}

/* ---- Bind mounts ---- */

static bool is_bind(const struct value *mount)
{
	return strcmp(value_peek(mount, "type")->text, "bind") == 0;
}

static const char *source_of(struct translator *translator, const struct value *mount)
{
	return path_clean(translator, value_peek(mount, "source")->text);
}

/* Compose makes every path absolute, so `../x` is found in the other JSON. */
bool mount_is_written_relative(struct translator *translator, const struct value *mount)
{
	const struct value *service = value_peek(value_peek(translator->unresolved, "services"),
	                                         mount->parent->parent->key);
	EACH (written, value_peek(service, "volumes")) {
		if (strcmp(value_peek(written, "target")->text, value_peek(mount, "target")->text) == 0 &&
		    value_peek(written, "source")->text[0] == '.')
			return true;
	}
	return value_peek(mount, "source")->text[0] != '/';
}

/* Whether the source is on the client. */
bool mount_is_relative(struct translator *translator, const struct value *mount)
{
	const char *directory = translator->input->directory;
	const char *source = source_of(translator, mount);
	bool is_inside = strcmp(directory, "/") != 0 && compose_path_within(source, directory);
	return mount_is_written_relative(translator, mount) || ((is_inside || deployed_as_volume(translator, source)) &&
	                                                        !deployed_as_host_path(translator, mount, source));
}

static bool is_writer(const struct value *mount)
{
	return is_bind(mount) && value_peek(mount, "read_only")->kind != JSON_TRUE;
}

/* Whether every service that mounts `source` has another mount over its entry `inner`, such as /node_modules. */
static bool is_hidden(struct translator *translator, const char *source, const char *inner)
{
	EACH (service, value_peek(translator->root, "services")) {
		EACH (mount, value_peek(service, "volumes")) {
			bool hidden = !is_bind(mount) || strcmp(source_of(translator, mount), source) != 0;
			const char *place = compose_format(translator->arena, "%s%s",
			                                   target_of(translator, value_peek(mount, "target")->text),
			                                   inner);
			for (size_t i = 0; !hidden && i < mount->parent->count; i++)
				hidden = strcmp(target_of(translator,
				                          value_peek(&mount->parent->items[i], "target")->text),
				                place) == 0;
			if (!hidden)
				return false;
		}
	}
	return true;
}

void mount_find_omitted(struct translator *translator, struct value *mount, const char *source,
                        struct compose_words *omitted)
{
	struct arena *arena = translator->arena;
	const char *target = target_of(translator, value_peek(mount, "target")->text);
	const char *history = compose_format(arena, "%s/.git", source);
	if (inspect(translator, history) != PATH_MISSING) {
		warn(translator, value_peek(mount, "source"), "%s is left out", history);
		compose_words_add(omitted, arena, history);
	}
	EACH (other, mount->parent) {
		const char *inner = target_of(translator, value_peek(other, "target")->text);
		const char *path = compose_path_within(inner, target)
		                           ? compose_format(arena, "%s%s", source, inner + strlen(target))
		                           : source;
		/* A read-only copy needs the entry, as the place of the other mount. */
		if (strcmp(path, source) != 0 && value_peek(mount, "read_only")->kind != JSON_TRUE &&
		    inspect(translator, path) == PATH_DIRECTORY &&
		    is_hidden(translator, source, inner + strlen(target)))
			compose_words_add(omitted, arena, path);
	}
}

static void omit_unfit(struct translator *translator, struct value *from, const struct compose_words *unfit,
                       struct compose_words *omitted)
{
	size_t earlier = omitted->count;
	for (size_t i = 0; i < unfit->count; i++) {
		bool covered = false;
		for (size_t k = 0; k < earlier; k++)
			covered = covered || compose_path_within(unfit->all[i], omitted->all[k]);
		if (covered)
			continue;
		enum compose_path kind = inspect(translator, unfit->all[i]);
		warn(translator, is_bind(from) ? value_peek(from, "source") : from, "%s is left out, because it %s",
		     unfit->all[i],
		     kind == PATH_FILE                            ? "holds a secret"
		     : kind == PATH_MISSING || kind == PATH_OTHER ? "is not a file or directory"
		                                                  : "links to a directory that contains it");
		compose_words_add(omitted, translator->arena, unfit->all[i]);
	}
}

const char *mount_ship(struct service *service, struct value *from, const char *source)
{
	struct translator *translator = service->translator;
	const char *directory = translator->input->directory;
	struct compose_file file = {.name = strrchr(source, '/') + 1, .source = source};
	bool has_others;
	const struct compose_words unfit = translator->input->world.find_unfit(translator->arena, source,
	                                                                       &translator->secret_paths, &has_others);
	if (compose_words_have(&unfit, source))
		refuse(translator, from, "%s holds a secret, and would be stored in clear text; use `secrets` instead",
		       source);
	else if (unfit.count > 0 && !has_others)
		refuse(translator, from,
		       "%s has only secrets or other entries that cannot be sent; use `secrets`, or remove the mount",
		       source);
	else if (is_bind(from) && inspect(translator, source) == PATH_DIRECTORY)
		mount_find_omitted(translator, from, source, &file.omitted);
	if (is_bind(from) && service_can_have_volume(service))
		imports_within(translator, source, &file.mount_points);
	for (size_t i = 0; i < file.mount_points.count; i++)
		compose_words_add(&file.omitted, translator->arena, file.mount_points.all[i]);
	omit_unfit(translator, from, &unfit, &file.omitted);
	bool inside = compose_path_within(source, directory) && strcmp(source, directory) != 0 &&
	              strcmp(directory, "/") != 0;
	const char *name = inside && file.omitted.count == 0 ? source + strlen(directory) + 1
	                                                     : file_generate(translator, file);
	translate_modes(service, is_bind(from) ? value_peek(from, "source") : from, &file, name);
	name = quote(translator->arena, name);
	setting_put(service, "files", NULL, "%s", name);
	return name;
}

/* The name depends on where the source lies in the project, but not on where the project lies. */
const char *bind_volume_name_in(struct translator *translator, const char *directory, const char *source)
{
	const char *up = "";
	while (!compose_path_within(source, directory)) {
		directory = path_clean(translator, compose_format(translator->arena, "%s/..", directory));
		up = compose_format(translator->arena, "%s/..", up);
	}
	const char *inner = source + (strcmp(directory, "/") == 0 ? 0 : strlen(directory));
	return safe_name(translator->arena,
	                 compose_format(translator->arena, "%s_bind%s%s", translator->project->name, up,
	                                inner[0] != '\0' ? inner : "/"),
	                 "-_", VOLUME_NAME_SIZE_MAX);
}

const char *bind_volume_name(struct translator *translator, const char *source)
{
	const char *name = compose_pair_value(&translator->recalled, source);
	return name != NULL ? name : bind_volume_name_in(translator, translator->input->directory, source);
}

static bool has_source(struct translator *translator, const struct value *mounts, const char *source)
{
	EACH (mount, mounts) {
		if (is_bind(mount) && strcmp(source_of(translator, mount), source) == 0)
			return true;
	}
	return false;
}

/* A source that is not in an imported volume has a copy of its own, so a service misses what another writes to a source
 * around or within its own. Of two writable mounts, the inner one gets the warning. */
static void warn_of_nesting(struct service *own, struct value *mount, const char *source)
{
	struct translator *translator = own->translator;
	bool reads = value_peek(mount, "read_only")->kind == JSON_TRUE;
	EACH (service, value_peek(translator->root, "services")) {
		EACH (other, value_peek(service, "volumes")) {
			if (other->parent == mount->parent || !is_writer(other))
				continue;
			const char *path = source_of(translator, other);
			bool nested = compose_path_within(source, path) ||
			              (reads && compose_path_within(path, source) &&
			               !has_source(translator, mount->parent, path));
			if (nested && strcmp(path, source) != 0 && mount_is_relative(translator, other) &&
			    (!service_can_have_volume(own) ||
			     import_root(translator, compose_path_within(source, path) ? source : path) == NULL)) {
				warn(translator, value_peek(mount, "source"),
				     "it is a separate copy, and does not share changes with the mount of %s in %s",
				     path, service->key);
				return;
			}
		}
	}
}

/* The writer may have been removed from the file, or be in a profile that is not enabled. What it wrote is still read. */
static bool reads_earlier_copy(struct service *service, struct value *mount, const char *name)
{
	struct translator *translator = service->translator;
	if (!compose_words_have(&translator->input->shared_volumes, name))
		return false;
	if (service_can_have_volume(service))
		return true;
	warn(translator, value_peek(mount, "source"),
	     "the service cannot have a volume, so it does not see what was written to this source's copy %s", name);
	return false;
}

static enum json_kind first_creation(const struct value *project)
{
	EACH (service, value_peek(project, "services")) {
		EACH (mount, value_peek(service, "volumes")) {
			enum json_kind kind = value_peek(value_peek(mount, "bind"), "create_host_path")->kind;
			if (kind == JSON_TRUE || kind == JSON_FALSE)
				return kind;
		}
	}
	return JSON_NULL;
}

/* Compose 2 omits `create_host_path: false` from its JSON, and later versions omit `true`. One printed value therefore
 * shows which it is. The short syntax of the sample means `true`. */
void find_omitted_creation(struct translator *translator)
{
	struct slice sample = translator->input->sample;
	enum json_kind printed = first_creation(translator->root);
	if (printed == JSON_NULL && sample.size > 0)
		printed = first_creation(value_parse(translator->arena, sample, true)) == JSON_TRUE ? JSON_TRUE
		                                                                                    : JSON_FALSE;
	translator->omitted_creation = printed == JSON_NULL ? JSON_NULL : printed == JSON_TRUE ? JSON_FALSE : JSON_TRUE;
}

static bool may_create(struct translator *translator, struct value *mount)
{
	const struct value *bind = value_peek(mount, "bind");
	enum json_kind kind = value_peek(bind, "create_host_path")->kind;
	if (bind->kind != JSON_OBJECT || kind == JSON_TRUE || kind == JSON_FALSE)
		return kind != JSON_FALSE;
	if (translator->omitted_creation == JSON_NULL)
		warn(translator, mount,
		     "the JSON does not show create_host_path, so a missing %s is created; state true or false in "
		     "`bind`",
		     source_of(translator, mount));
	return translator->omitted_creation != JSON_FALSE;
}

static void translate_relative(struct service *service, struct value *mount, const char *access)
{
	struct translator *translator = service->translator;
	struct arena *arena = translator->arena;
	const char *source = source_of(translator, mount);
	const char *target = value_string(mount, "target");
	enum compose_path kind = inspect(translator, source);
	bool has_files = kind == PATH_FILE || kind == PATH_DIRECTORY;
	const char *name = bind_volume_name(translator, source);
	bool is_written = has_writer(translator, source);
	warn_of_nesting(service, mount, source);
	if (kind == PATH_OTHER) {
		refuse(translator, mount,
		       "%s is not a file or directory, so it cannot be sent; use an absolute path of the node", source);
	} else if (kind == PATH_MISSING && !deployed_as_volume(translator, source) && !may_create(translator, mount)) {
		refuse(translator, mount, "%s does not exist, and create_host_path is false", source);
	} else if ((is_written || service_can_have_volume(service)) && import_root(translator, source) != NULL) {
		mount_import(service, mount, target, import_root(translator, source), source, access);
	} else if (is_written || reads_earlier_copy(service, mount, name)) {
		const char *seed = has_files ? compose_format(arena, ", file: %s", mount_ship(service, mount, source))
		                             : "";
		mount_shared(service, mount, target, name, compose_format(arena, "%s%s", seed, access));
		if (has_files) {
			compose_words_add(&service->job->seeded, arena, name);
			compose_words_add(&service->job->seeded, arena, source);
		}
	} else if (has_files) {
		mount_add(service, mount, target,
		          compose_format(arena, "file: %s%s", mount_ship(service, mount, source), access));
	} else {
		warn(translator, value_peek(mount, "source"),
		     "%s is missing or has no files, so the service finds an empty directory", source);
		mount_add(service, mount, target, "tmpfs: 1MiB");
	}
	if (service_can_have_volume(service))
		mount_imports_within(service, mount, source, access);
}

/* Every node has its own version of these, so they do not tie a service to one. */
static bool is_on_every_node(const char *path)
{
	static const char *const paths[] = {"/etc/localtime", "/etc/timezone", "/etc/ssl", "/usr/share/zoneinfo",
	                                    "/lib/modules"};
	for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
		if (compose_path_within(path, paths[i]))
			return true;
	}
	return false;
}

static void warn_of_imports(struct translator *translator, struct value *mount, const char *source)
{
	const struct compose_world *world = &translator->input->world;
	for (const struct compose_import *import = translator->project->imports;
	     import != NULL && world->resolve != NULL; import = import->next) {
		const char *real = world->resolve(translator->arena, source);
		const char *imported = world->resolve(translator->arena, import->source);
		if (compose_path_within(real, imported) || compose_path_within(imported, real))
			warn(translator, value_peek(mount, "source"),
			     "%s does not share changes with the volume that %s is imported into; to share them, mount "
			     "that by its relative path here too",
			     source, import->source);
	}
}

static void translate_absolute(struct service *service, struct value *mount, const char *access)
{
	struct translator *translator = service->translator;
	const char *source = source_of(translator, mount);
	const char *name = strrchr(source, '/') + 1;
	bool common = is_on_every_node(source);
	bool creates = !common && may_create(translator, mount);
	if (strcmp(name, "docker.sock") == 0 || strcmp(name, "podman.sock") == 0)
		refuse(translator, mount,
		       "there is no Docker engine behind %s; remove the service, and for a proxy use `route` in "
		       "x-clusterd",
		       source);
	else if (name[0] == '\0')
		refuse(translator, mount,
		       "the host's root cannot be mounted; mount the directories that the service needs");
	warn_of_imports(translator, mount, source);
	const char *node = compose_pair_value(&translator->input->placements, service->job->service);
	if (!common && strcmp(service->type, "system") != 0)
		compose_words_add(&service->job->paths, translator->arena, source);
	if (creates)
		compose_words_add(&service->job->created_paths, translator->arena, source);
	if (!common && !service->is_placed) {
		service->job->needs_node = true;
		service->needs_anchor = node == NULL || !service_can_have_volume(service);
		if (!service->needs_anchor && node[0] != '\0')
			setting_put(service, "nodes", NULL, "%s", quote(translator->arena, node));
	}
	note_stored(service, value_string(mount, "target"), source);
	service->writes = service->writes || access[0] == '\0';
	mount_add(service, mount, value_string(mount, "target"),
	          compose_format(translator->arena, "host: %s%s%s", quote(translator->arena, source),
	                         creates ? ", create: true" : "", access));
}

/* ---- Memory, devices, and the image's volumes ---- */

static void mount_memory(struct service *service, struct value *from, const char *target, const char *size)
{
	struct translator *translator = service->translator;
	for (size_t i = 0; i < service->targets.count; i++) {
		const char *other = service->targets.all[i];
		if (compose_path_within(other, "/run/secrets") &&
		    compose_path_within(other, target_of(translator, target))) {
			if (value_peek(service->value, "read_only")->kind == JSON_TRUE)
				refuse(translator, from,
				       "a tmpfs at %s would hide the secrets; name the directories below it that the "
				       "service writes to",
				       target);
			else
				warn(translator, from,
				     "%s stays a part of the root, because a tmpfs would hide the secrets", target);
			return;
		}
	}
	mount_add(service, from, target,
	          compose_format(translator->arena, "tmpfs: %s",
	                         quote(translator->arena, size[0] != '\0' ? size : TMPFS_SIZE)));
}

static void translate_memory(struct service *service)
{
	struct arena *arena = service->translator->arena;
	struct value *shared = value_get(service->value, "shm_size");
	EACH (item, value_get(service->value, "tmpfs")) {
		char *options = arena_string(arena, slice_of(item->text));
		const char *target = strsep(&options, ":");
		const char *size = "";
		item->used = true;
		for (const char *option; (option = strsep(&options, ",")) != NULL;) {
			if (strncmp(option, "size=", 5) == 0)
				size = option + 5;
			else if (strcmp(option, "rw") != 0 && strcmp(option, "exec") != 0 &&
			         strcmp(option, "mode=1777") != 0)
				warn(service->translator, item, "the option %s has no effect", option);
		}
		mount_memory(service, item, target, size);
	}
	if (shared->kind != JSON_NULL)
		mount_memory(service, shared, "/dev/shm", shared->text);
}

static void translate_devices(struct service *service)
{
	struct arena *arena = service->translator->arena;
	EACH (device, value_get(service->value, "devices")) {
		char *rest = arena_string(arena,
		                          slice_of(device->text)); /* older versions print SOURCE:TARGET:PERMISSIONS */
		const char *source = device->kind == JSON_OBJECT ? value_string(device, "source") : strsep(&rest, ":");
		const char *target = rest != NULL && device->kind != JSON_OBJECT ? strsep(&rest, ":")
		                                                                 : value_string(device, "target");
		value_accept(device);
		if (source[0] != '/')
			refuse(service->translator, device, "name the device by its path in /dev");
		mount_add(service, device, target[0] == '/' ? target : source,
		          compose_format(arena, "host: %s", quote(arena, source)));
	}
}

static void translate_image_volumes(struct service *service)
{
	const struct value *own = value_peek(service->extension, "mounts");
	bool keeps = strcmp(service->type, "worker") != 0 && strcmp(service->type, "system") != 0;
	EACH (volume, value_peek(service->image, "Volumes")) {
		const char *target = target_of(service->translator, volume->key);
		if (service->one_off != NULL || compose_words_have(&service->targets, target) ||
		    value_peek(own, target)->kind != JSON_NULL)
			continue;
		if (keeps)
			mount_anonymous(service, service->value, target, ", copy: true");
		else
			warn(service->translator, service->value,
			     "the image's volume %s does not outlive a task of a worker or global service", target);
	}
}

void translate_mounts(struct service *service)
{
	struct translator *translator = service->translator;
	EACH (mount, value_get(service->value, "volumes")) {
		const char *type = value_string(mount, "type");
		const char *access = value_get(mount, "read_only")->kind == JSON_TRUE ? ", read_only: true" : "";
		translator->project->has_binds |= is_bind(mount);
		value_get(mount, "source");
		value_get(mount, "consistency"); /* it only ever mattered on macOS */
		value_get(value_get(mount, "bind"), "create_host_path");
		if (strcmp(type, "volume") == 0)
			translate_volume(service, mount, access);
		else if (strcmp(type, "tmpfs") == 0)
			mount_memory(service, mount, value_string(mount, "target"),
			             value_string(value_get(mount, "tmpfs"), "size"));
		else if (!is_bind(mount))
			refuse(translator, mount, "use the type volume, bind or tmpfs");
		else if (mount_is_relative(translator, mount))
			translate_relative(service, mount, access);
		else
			translate_absolute(service, mount, access);
	}
	check_per_replica(service);
	translate_memory(service);
	translate_devices(service);
	translate_image_volumes(service);
}

/* ---- The anchor ---- */

static bool share_volume(const struct service *one, const struct service *other)
{
	for (size_t i = 0; i < one->places.count; i++) {
		if (compose_words_have(&other->places, one->places.all[i]))
			return true;
	}
	return one->needs_anchor && other->needs_anchor;
}

/* Whether the services have a volume in common, so that the first of them to start decides the node for all. */
static bool stay_together(struct service *const *group, size_t count)
{
	for (size_t i = 0; i <= group[0]->places.count; i++) {
		size_t having = 0;
		while (having < count &&
		       (i < group[0]->places.count ? compose_words_have(&group[having]->places, group[0]->places.all[i])
		                                   : group[having]->needs_anchor))
			having++;
		if (having == count)
			return true;
	}
	return false;
}

void translate_anchors(struct translator *translator)
{
	struct service **group = arena_alloc(translator->arena, translator->count * sizeof(void *));
	bool *grouped = arena_alloc(translator->arena, translator->count * sizeof *grouped);
	const char *anchor = safe_name(translator->arena,
	                               compose_format(translator->arena, "%s_node.anchor", translator->project->name),
	                               "-_", VOLUME_NAME_SIZE_MAX);
	for (size_t first = 0; first < translator->count; first++) {
		size_t count = 0;
		if (grouped[first])
			continue;
		group[count++] = &translator->services[first];
		for (size_t member = 0; member < count; member++) {
			for (size_t i = first + 1; i < translator->count; i++) {
				if (grouped[i] || !share_volume(group[member], &translator->services[i]))
					continue;
				grouped[i] = true;
				group[count++] = &translator->services[i];
			}
		}
		bool together = count == 1 || stay_together(group, count);
		for (size_t i = 0; i < count; i++) {
			if (group[i]->needs_anchor || !together)
				mount_shared(group[i], group[i]->value, COMPOSE_ANCHOR_PATH, anchor,
				             ", read_only: true");
		}
	}
}

/* Keeps a bind mount what it is in the cluster when the project is deployed from another directory.
 *
 * An absolute path within the project's directory counts as relative, and its volume is named after its place in that
 * directory. From elsewhere, the same file would therefore mount other data. So the declarations that are deployed take
 * precedence. They are searched as text, because mounts.c has printed their mounts in the same form in every release. */
#include "apps/compose/internal.h"

static const char *deployed_text(const struct translator *translator, const char *service)
{
	const char *text = compose_pair_value(&translator->input->deployed, service);
	return text != NULL ? text : "";
}

bool deployed_with_restarts(const struct service *service)
{
	const char *text = deployed_text(service->translator, service->value->key);
	return text[0] != '\0' && strstr(text, "\n  retries = 0\n") == nullptr;
}

bool deployed_restarts_by_count(const struct service *service)
{
	static const char *const settings[] = {"retries", "restart_on_success", "end_alone"};
	const char *text = deployed_text(service->translator, service->value->key);
	for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
		if (value_peek(service->extension, settings[i])->kind != JSON_NULL)
			return false; /* The text has the user's setting, so it says nothing about the release. */
	}
	return strstr(text, "\n  type = service\n") != nullptr && strstr(text, "\n  end_alone = ") == nullptr &&
	       (strstr(text, "\n  retries = unlimited\n") == nullptr ||
	        strstr(text, "\n  restart_on_success = ") != nullptr);
}

static bool any_service_has(const struct translator *translator, const char *part)
{
	EACH (service, value_peek(translator->root, "services")) {
		if (strstr(deployed_text(translator, service->key), part) != NULL)
			return true;
	}
	return false;
}

static bool is_mounted(struct translator *translator, const char *volume)
{
	return compose_words_have(&translator->input->shared_volumes, volume) &&
	       !compose_words_have(&translator->input->abandoned, volume) &&
	       any_service_has(translator, compose_format(translator->arena, "{volume: \"%s\"", volume));
}

/* Where the deployed service declares a mount with this key and value at the target of `mount`, or NULL. */
static const char *find_mount(struct translator *translator, const struct value *mount, const char *key,
                              const char *value)
{
	struct arena *arena = translator->arena;
	const char *target = target_of(translator, value_peek(mount, "target")->text);
	return strstr(deployed_text(translator, mount->parent->parent->key),
	              compose_format(arena, "%s: {%s: %s", quote(arena, target), key, quote(arena, value)));
}

/* Whether the deployed service has the part of the volume that `mount` would get if the volume stood for `path`. */
static bool mounts_as(struct translator *translator, const struct value *mount, const char *volume, const char *path)
{
	struct arena *arena = translator->arena;
	const char *source = path_clean(translator, value_peek(mount, "source")->text);
	const char *text = find_mount(translator, mount, "volume", volume);
	if (text == NULL || !compose_path_within(source, path))
		return false;
	text = arena_string(arena, (struct slice){text, strcspn(text, "}")});
	if (strcmp(source, path) == 0)
		return strstr(text, ", path: ") == NULL || strstr(text, COMPOSE_FILE_IMPORT "\", path: ") != NULL;
	return strstr(text, compose_format(arena, ", path: %s", quote(arena, source + strlen(path) + 1))) != NULL;
}

static const char *parent_of(struct translator *translator, const char *path)
{
	return compose_path_clean(translator->arena, path, "..");
}

/* Finds the volume that `path` got when one of the directories around it was the project's. Releases before 0.7 have not
 * recorded the source of a volume. The user may then have moved its data to `path`, so such a volume counts only
 * if the service has it at the target of `mount`. */
static void recall_path(struct translator *translator, struct value *mount, const char *path)
{
	if (is_mounted(translator, bind_volume_name(translator, path)))
		return;
	for (const char *directory = path; strcmp(directory, "/") != 0; directory = parent_of(translator, directory)) {
		const char *name = bind_volume_name_in(translator, directory, path);
		const char *source = compose_pair_value(&translator->input->volume_sources, name);
		if (!is_mounted(translator, name) ||
		    !(source != NULL ? strcmp(source, path) == 0 : mounts_as(translator, mount, name, path)))
			continue;
		compose_words_add(&translator->recalled, translator->arena, path);
		compose_words_add(&translator->recalled, translator->arena, name);
		if (source == NULL)
			warn(translator, value_peek(mount, "source"),
			     "%s keeps the volume that is mounted there; if you have moved the data to that path, run "
			     "`up --abandon-volume %s`",
			     path, name);
		return;
	}
}

void deployed_recall_volumes(struct translator *translator)
{
	const struct compose_words *sources = &translator->input->volume_sources;
	EACH (service, value_peek(translator->root, "services")) {
		EACH (mount, value_peek(service, "volumes")) {
			const char *source = path_clean(translator, value_peek(mount, "source")->text);
			if (strcmp(value_peek(mount, "type")->text, "bind") != 0 ||
			    mount_is_written_relative(translator, mount) ||
			    find_mount(translator, mount, "host", source) != NULL)
				continue;
			for (const char *path = source; strcmp(path, "/") != 0; path = parent_of(translator, path))
				recall_path(translator, mount, path);
			for (size_t i = 1; i < sources->count; i += 2) {
				if (compose_path_within(sources->all[i], source))
					recall_path(translator, mount, sources->all[i]);
			}
		}
	}
}

bool deployed_as_volume(const struct translator *translator, const char *source)
{
	for (size_t i = 0; i < translator->recalled.count; i += 2) {
		if (compose_path_within(source, translator->recalled.all[i]))
			return true;
	}
	return false;
}

/* A new mount of a path follows the others, so that the services share its files. */
bool deployed_as_host_path(struct translator *translator, const struct value *mount, const char *source)
{
	struct arena *arena = translator->arena;
	return find_mount(translator, mount, "host", source) != NULL ||
	       (any_service_has(translator, compose_format(arena, "{host: %s", quote(arena, source))) &&
	        !is_mounted(translator, bind_volume_name(translator, source)));
}

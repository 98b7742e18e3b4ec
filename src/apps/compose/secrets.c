/* Translates `secrets` and `configs`. The value of a secret goes into a secret of the cluster, from which a template
 * makes its file. It never becomes part of a job's text, not even where the project also uses it in a variable. */
#include "apps/compose/internal.h"

#define SECRET_NAME_MAX 128U
#define VALUE_MIN 4U
#define VALUE_MAX (32U << 10)
#define VARIABLE_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* Makes room for one more element. */
static void *grow(struct arena *arena, void *all, size_t count, size_t size, size_t *capacity)
{
	if (count < *capacity)
		return all;
	*capacity = 2 * count + 8;
	void *larger = arena_alloc(arena, *capacity * size);
	return count > 0 ? memcpy(larger, all, count * size) : larger;
}

const char *file_generate(struct translator *translator, struct compose_file file)
{
	struct compose_project *project = translator->project;
	struct arena *arena = translator->arena;
	const char *identity = file.content != NULL ? file.content : file.source;
	if (file.content == NULL && compose_path_within(identity, translator->input->directory))
		identity += strlen(translator->input->directory);
	file.name = compose_format(arena, "%s-%08x",
	                           safe_name(arena, file.source != NULL ? "bind" : file.name, "-_", 60),
	                           name_hash(identity) + (unsigned)file.omitted.count);
	size_t at = 0;
	while (at < project->file_count && strcmp(project->files[at].name, file.name) != 0)
		at++;
	if (at == project->file_count) {
		project->files = grow(arena, project->files, at, sizeof file, &translator->file_capacity);
		project->files[project->file_count++] = file;
	}
	return compose_format(arena, COMPOSE_GENERATED "/%s", file.name);
}

static const char *secret_name(struct translator *translator, const char *name)
{
	return safe_name(translator->arena, compose_format(translator->arena, "%s.%s", translator->project->name, name),
	                 "-_.", SECRET_NAME_MAX);
}

static void add_secret(struct translator *translator, struct value *from, const char *name, struct slice value)
{
	struct compose_project *project = translator->project;
	if (value.size < VALUE_MIN || value.size > VALUE_MAX || memchr(value.data, '\0', value.size) != NULL) {
		refuse(translator, from,
		       "a secret must have 4 bytes to 32 KiB, and no NUL; encode binary data with base64");
		return;
	}
	project->secrets = grow(translator->arena, project->secrets, project->secret_count, sizeof *project->secrets,
	                        &translator->secret_capacity);
	project->secrets[project->secret_count++] = (struct compose_secret){
		name, slice_of(arena_string(translator->arena, value))};
}

static bool is_used(struct translator *translator, const char *secret)
{
	EACH (service, value_peek(translator->root, "services")) {
		EACH (use, value_peek(service, "secrets")) {
			if (strcmp(value_peek(use, "source")->text, secret) == 0)
				return true;
		}
	}
	return false;
}

void translate_secret_values(struct translator *translator)
{
	const struct compose_world *world = &translator->input->world;
	struct buffer content = BUFFER_EMPTY;
	EACH (secret, value_get(translator->root, "secrets")) {
		const char *file = value_string(secret, "file");
		const char *variable = value_string(secret, "environment");
		const char *path = path_clean(translator, file[0] != '\0' ? file : ".env");
		value_get(secret, "name");
		value_get(secret, "content");
		if (!value_is_empty(value_get(secret, "external")))
			continue;
		if (!compose_words_have(&translator->secret_paths, path))
			compose_words_add(&translator->secret_paths, translator->arena, path);
		buffer_clear(&content);
		if (!is_used(translator, secret->key))
			continue;
		if (file[0] != '\0' ? world->read(world->context, path, &content)
		                    : world->variable(world->context, variable, &content))
			add_secret(translator, secret, secret_name(translator, secret->key), buffer_slice(&content));
		else if (file[0] != '\0')
			refuse(translator, secret, "%s cannot be read; create it, or declare the secret as external",
			       path);
		else
			refuse(translator, secret,
			       "the variable %s is not set; set it, or declare the secret as external", variable);
	}
	buffer_finish(&content);
	translator->declared_secrets = translator->project->secret_count;
}

/* A final line ending does not count where a value is searched for. */
static struct slice without_line_end(struct slice value)
{
	while (value.size > 1 && (value.data[value.size - 1] == '\n' || value.data[value.size - 1] == '\r'))
		value.size--;
	return value;
}

static bool has_secret(const struct translator *translator, const char *text)
{
	for (size_t i = 0; i < translator->declared_secrets; i++) {
		struct slice value = without_line_end(translator->project->secrets[i].value);
		if (memmem(text, strlen(text), value.data, value.size) != NULL)
			return true;
	}
	return false;
}

/* The hash of the text with the name of each secret in place of its value, so it tells nothing about a value. */
static unsigned hash_around_secrets(const struct translator *translator, const char *text)
{
	const struct compose_secret *secrets = translator->project->secrets;
	struct buffer form = BUFFER_EMPTY;
	for (size_t at = 0, hidden = 0; text[at] != '\0'; at++) {
		for (size_t i = 0; i < translator->declared_secrets; i++) {
			struct slice value = without_line_end(secrets[i].value);
			if (strncmp(text + at, value.data, value.size) != 0)
				continue;
			buffer_format(&form, "\1%s\1", secrets[i].name);
			hidden = at + value.size > hidden ? at + value.size : hidden;
		}
		if (at >= hidden)
			buffer_append_slice(&form, (struct slice){text + at, 1});
	}
	unsigned hash = name_hash(buffer_string(&form));
	buffer_finish(&form);
	return hash;
}

/* Whether the Compose file itself has each value that is in the text, as with the password `postgres`. */
static bool is_in_file(const struct translator *translator, const char *text)
{
	struct slice file = translator->input->literal;
	for (size_t i = 0; i < translator->declared_secrets; i++) {
		struct slice value = without_line_end(translator->project->secrets[i].value);
		if (memmem(text, strlen(text), value.data, value.size) != NULL &&
		    (file.size == 0 || memmem(file.data, file.size, value.data, value.size) == NULL))
			return false;
	}
	return true;
}

void secrets_check_text(struct translator *translator, struct value *from, const char *text)
{
	if (!has_secret(translator, text))
		return;
	if (is_in_file(translator, text))
		warn(translator, from,
		     "it contains the value of a secret, as the Compose file does; both are clear text");
	else
		refuse(translator, from,
		       "%s contains the value of a secret, which would be stored in clear text; read it from "
		       "/run/secrets or from a variable, or give the secret a value that does not occur here",
		       from->parent == value_peek(translator->root, "services") ? "an argument of `run`" : "it");
}

static void add_template(struct service *service, const char *target, const char *secret)
{
	struct translator *translator = service->translator;
	struct arena *arena = translator->arena;
	const struct compose_file file = {.name = "secret",
	                                  .content = compose_format(arena, "{{ secret(%s) }}", quote(arena, secret))};
	compose_words_add(&service->targets, arena, target);
	compose_words_add(&service->job->secrets, arena, secret);
	setting_put(service, "templates", target, "%s", quote(arena, file_generate(translator, file)));
}

void translate_variable(struct service *service, struct value *from, const char *name, const char *text)
{
	struct translator *translator = service->translator;
	struct arena *arena = translator->arena;
	if (!has_secret(translator, text) || name[strspn(name, VARIABLE_CHARACTERS)] != '\0') {
		secrets_check_text(translator, from, text);
		setting_put(service, "env", name, "%s", quote(arena, text));
		return;
	}
	const char *secret = compose_format(arena, "%s.%s.%s", service->value->key,
	                                    service->one_off != NULL ? "run" : "env", name);
	/* The text around the values belongs to the version, so another text is another secret. */
	if (service->one_off == NULL && !compose_words_have(&translator->input->adopted, service->value->key)) {
		secret = compose_format(arena, "%s.%08x", secret, hash_around_secrets(translator, text));
		service->job->has_new_keys = true;
	}
	secret = secret_name(translator, secret);
	add_secret(translator, from, secret, slice_of(text));
	setting_put(service, "secrets", name, "%s", quote(arena, secret));
	/* Only the change of a template restarts a task. */
	add_template(service, compose_format(arena, "/run/secrets/.variables/%s", name), secret);
}

static void translate_config(struct service *service, struct value *use)
{
	struct translator *translator = service->translator;
	const struct compose_world *world = &translator->input->world;
	struct arena *arena = translator->arena;
	const char *source = value_string(use, "source");
	const char *target = value_string(use, "target");
	struct value *config = value_get(value_get(translator->root, "configs"), source);
	const char *file = value_string(config, "file");
	const char *variable = value_string(config, "environment");
	struct buffer content = BUFFER_EMPTY;
	const char *name = NULL;
	value_get(config, "name");
	buffer_append_string(&content, value_string(config, "content"));
	if (config->parent == NULL || !value_is_empty(value_get(config, "external"))) {
		refuse(translator, use, "the config %s needs a `file` or `content`", source);
	} else if (file[0] != '\0' && world->inspect(world->context, path_clean(translator, file)) == PATH_MISSING) {
		refuse(translator, config, "%s does not exist; create it", file);
	} else if (file[0] != '\0') {
		name = mount_ship(service, use, path_clean(translator, file));
	} else if (variable[0] != '\0' && content.size == 0 && !world->variable(world->context, variable, &content)) {
		refuse(translator, config, "the variable %s is not set; set it", variable);
	} else {
		const char *text = arena_string(arena, slice_of(buffer_string(&content)));
		secrets_check_text(translator, config, text);
		name = quote(arena, file_generate(translator, (struct compose_file){.name = source, .content = text}));
		setting_put(service, "files", NULL, "%s", name);
	}
	if (name != NULL)
		mount_add(service, use, target[0] != '\0' ? target : source,
		          compose_format(arena, "file: %s, read_only: true", name));
	buffer_finish(&content);
}

void translate_secrets(struct service *service)
{
	struct translator *translator = service->translator;
	EACH (use, value_get(service->value, "secrets")) {
		const char *source = value_string(use, "source");
		const char *target = value_string(use, "target");
		struct value *secret = value_peek(value_peek(translator->root, "secrets"), source);
		const char *name = value_peek(secret, "name")->text;
		if (secret->parent == NULL)
			refuse(translator, use, "the secret %s is not declared; add it to `secrets`", source);
		if (value_is_empty(value_peek(secret, "external")))
			name = secret_name(translator, source);
		target = compose_format(translator->arena, "%s%s", target[0] == '/' ? "" : "/run/secrets/",
		                        target[0] != '\0' ? target : source);
		add_template(service, path_clean(translator, target), name[0] != '\0' ? name : source);
	}
	EACH (use, value_get(service->value, "configs"))
		translate_config(service, use);
}

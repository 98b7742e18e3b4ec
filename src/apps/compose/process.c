/* Translates the keys that say what a container runs, as whom, and with which limits. */
#include "apps/compose/internal.h"

#include <stdlib.h>

static void add_words(struct service *service, struct compose_words *words, struct value *list)
{
	value_accept(list);
	if (list->kind == JSON_STRING)
		refuse(service->translator, list, "it must be a list, as `docker compose config` prints it");
	EACH (item, list) {
		if (list->parent == service->value)
			secrets_check_text(service->translator, item, item->text);
		compose_words_add(words, service->translator->arena, item->text);
	}
}

/* Splits `run --entrypoint` at blanks, with the quotes and backslashes of a shell. */
static void split_words(struct service *service, struct compose_words *words, const char *text)
{
	struct arena *arena = service->translator->arena;
	while (*(text += strspn(text, " \t\r\n")) != '\0') {
		char *word = arena_string(arena, slice_of(text));
		char *end = word;
		char open = '\0';
		for (; *text != '\0' && (open != '\0' || strchr(" \t\r\n", *text) == NULL); text++) {
			if (*text == '\\' && open != '\'' && text[1] != '\0')
				*end++ = *++text;
			else if (*text == open)
				open = '\0';
			else if (open == '\0' && (*text == '"' || *text == '\''))
				open = *text;
			else
				*end++ = *text;
		}
		*end = '\0';
		if (open != '\0')
			refuse(service->translator, service->value, "--entrypoint has a quote that is not closed");
		compose_words_add(words, arena, word);
	}
}

/* An entry point of the service, even an empty one, also discards the image's command. */
static void translate_command(struct service *service)
{
	struct arena *arena = service->translator->arena;
	const struct compose_one_off *one_off = service->one_off;
	struct value *entry_point = value_get(service->value, "entrypoint");
	struct value *command = value_get(service->value, "command");
	struct compose_words words = {0};
	bool given = one_off != NULL && one_off->entry_point != NULL;
	bool replaces = given || entry_point->kind != JSON_NULL;
	if (given)
		split_words(service, &words, one_off->entry_point);
	else
		add_words(service, &words, entry_point);
	for (size_t i = 0; one_off != NULL && i < one_off->command.count; i++)
		compose_words_add(&words, arena, one_off->command.all[i]);
	if (one_off == NULL || (one_off->command.count == 0 && !given))
		add_words(service, &words,
		          command->count == 0 && replaces && words.count == 0 ? value_peek(service->image, "Cmd")
		                                                              : command);
	for (size_t i = 0; one_off != NULL && i < one_off->command.count; i++)
		secrets_check_text(service->translator, service->value, one_off->command.all[i]);
	if (given)
		secrets_check_text(service->translator, service->value, one_off->entry_point);
	if (words.count > 0)
		setting_set(service, replaces ? "exec" : "command", "%s", quote_words(arena, &words));
	if (replaces) {
		setting_set(service, "directory", "image");
		setting_set(service, "init", "false");
		if (!service->job->is_worker)
			setting_set(service, "stop_children", "false");
	}
	if (value_get(service->value, "init")->kind == JSON_TRUE)
		setting_set(service, "init", "true");
	if (value_get(service->value, "read_only")->kind == JSON_TRUE)
		setting_set(service, "read_only_root", "true");
}

static void translate_environment(struct service *service)
{
	struct arena *arena = service->translator->arena;
	struct value *environment = value_get(service->value, "environment");
	value_accept(environment);
	if (environment->kind == JSON_ARRAY)
		refuse(service->translator, environment, "it must be a mapping, as `docker compose config` prints it");
	EACH (item, environment) {
		if (item->kind != JSON_NULL && item->key[0] != '\0')
			translate_variable(service, item, item->key, item->text);
		EACH (name, value_peek(service->image, "Env")) {
			if (item->kind == JSON_NULL &&
			    slice_is((struct slice){name->text, strcspn(name->text, "=")}, item->key))
				warn(service->translator, item,
				     "it has no value, so the image's stays; set it to \"\" to clear it");
		}
	}
	for (size_t i = 0; service->one_off != NULL && i < service->one_off->env.count; i++) {
		const char *pair = service->one_off->env.all[i];
		size_t size = strcspn(pair, "=");
		translate_variable(service, service->value, arena_string(arena, (struct slice){pair, size}),
		                   pair + size + (pair[size] == '='));
	}
}

static bool is_root(const char *user)
{
	struct slice name = {user, strcspn(user, ":")};
	return name.size == 0 || slice_is(name, "0") || slice_is(name, "root");
}

static void translate_capabilities(struct service *service, const char *key, const char *entry)
{
	struct arena *arena = service->translator->arena;
	struct value *list = value_get(service->value, key);
	struct compose_words names = {0};
	value_accept(list);
	EACH (item, list) {
		char *name = arena_string(arena, slice_of(item->text));
		for (char *at = name; *at != '\0'; at++)
			*at = (char)(*at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at);
		compose_words_add(&names, arena, name);
	}
	if (names.count > 0)
		setting_put(service, "capabilities", entry, "%s", quote_words(arena, &names));
}

static void translate_identity(struct service *service)
{
	struct translator *translator = service->translator;
	const struct compose_one_off *one_off = service->one_off;
	const char *user = value_string(service->value, "user");
	const char *directory = value_string(service->value, "working_dir");
	struct value *added = value_peek(service->value, "cap_add");
	user = one_off != NULL && one_off->user != NULL ? one_off->user : user;
	directory = one_off != NULL && one_off->directory != NULL ? one_off->directory : directory;
	if (user[0] != '\0')
		setting_set(service, "user", "%s", quote(translator->arena, user));
	if (directory[0] != '\0')
		setting_set(service, "directory", "%s",
		            quote(translator->arena,
		                  path_clean(translator, compose_format(translator->arena, "/%s", directory))));
	if (is_root(user[0] != '\0' ? user : value_peek(service->image, "User")->text))
		translate_capabilities(service, "cap_add", "add");
	else if (added->count > 0)
		warn(translator, added, "it has no effect, because the service does not run as root");
	translate_capabilities(service, "cap_drop", "drop");
	EACH (item, value_get(service->value, "security_opt")) {
		if (strncmp(item->text, "no-new-privileges", 17) == 0 && strstr(item->text, "false") == NULL)
			value_accept(item);
		else
			warn(translator, item, "%s has no effect; every task has clusterd's seccomp filter",
			     item->text);
	}
}

static const char *limit_of(struct translator *translator, struct value *value)
{
	long long number = value_number(translator, value, 0);
	return number < 0 ? "unlimited" : compose_format(translator->arena, "%lld", number);
}

static void translate_kernel(struct service *service)
{
	struct translator *translator = service->translator;
	EACH (item, value_get(service->value, "ulimits")) {
		item->used = true;
		if (item->kind == JSON_OBJECT)
			setting_put(service, "ulimits", item->key, "[%s, %s]",
			            limit_of(translator, value_get(item, "soft")),
			            limit_of(translator, value_get(item, "hard")));
		else
			setting_put(service, "ulimits", item->key, "%s", limit_of(translator, item));
	}
	EACH (item, value_get(service->value, "sysctls")) {
		item->used = true;
		setting_put(service, "sysctls", item->key, "%s", quote(translator->arena, item->text));
	}
}

/* Compose makes sure that the older key and the one in `deploy` agree. */
static struct value *either(struct value *one, struct value *other)
{
	return one->kind != JSON_NULL ? one : other;
}

static void translate_cpu_limit(struct service *service, struct value *cpus)
{
	char *end;
	double cores = strtod(cpus->text, &end);
	if (*end != '\0' || (cores != 0 && !(cores >= 0.01 && cores <= 1000)))
		refuse(service->translator, cpus, "it must be a number from 0.01 to 1000");
	else if (cores != 0 && takes_new_key(service, cpus))
		setting_set(service, "cpu_limit", "%.3f", cores);
}

static void translate_resources(struct service *service)
{
	struct translator *translator = service->translator;
	struct value *resources = value_get(value_get(service->value, "deploy"), "resources");
	struct value *limits = value_get(resources, "limits");
	struct value *cpus = value_get(value_get(resources, "reservations"), "cpus");
	long long memory = value_number(translator,
	                                either(value_get(limits, "memory"), value_get(service->value, "mem_limit")), 0);
	long long processes = value_number(
		translator, either(value_get(limits, "pids"), value_get(service->value, "pids_limit")), 0);
	double cores = strtod(cpus->text, NULL);
	if (memory > 0)
		setting_set(service, "memory", "%lld", memory);
	if (processes != 0)
		setting_set(service, "processes", "%lld", processes > 0 ? processes : 1000000);
	if (cores > 0)
		setting_set(service, "cpu", "%.3f", cores);
	translate_cpu_limit(service, either(value_get(limits, "cpus"), value_get(service->value, "cpus")));
}

void translate_process(struct service *service)
{
	struct translator *translator = service->translator;
	const char *signal = value_string(service->value, "stop_signal");
	msec grace = value_duration(translator, value_get(service->value, "stop_grace_period"), -1);
	translate_command(service);
	translate_environment(service);
	translate_identity(service);
	translate_kernel(service);
	translate_resources(service);
	if (signal[0] != '\0')
		setting_set(service, "stop_signal", "%s", quote(translator->arena, signal));
	if (grace >= 0)
		setting_set(service, "stop_grace", "%lldms", (long long)grace);
}

/* Reads what the node's containers-registries.conf(5) and containers-policy.json(5) say about an image. Of the former, it
 * implements `prefix`, `location`, `insecure`, `mirror` and `credential-helpers`. Any other setting that applies to the image,
 * and any syntax that it does not know, leaves the registry to skopeo, so nothing that a user has configured is ignored. */
#include "executor/images/pull.h"

#include "base/json.h"
#include "base/line_ends.h"
#include "os/file_glob.h"

#include <stdlib.h>
#include <unistd.h>

#define SYSTEM_DIRECTORY "/etc/containers"
#define WORD_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."

/* A table [[registry]]. The first of its places is the registry itself. */
struct entry {
	const char *prefix;
	struct registry_place places[REGISTRY_SOURCES_MAX];
	size_t mirror_count;
	bool has_others; /* settings */
};

struct reader {
	struct registry_config *config;
	struct entry entry; /* the one that is being read */
	struct entry best;  /* with the longest prefix of the image's name */
	enum { AT_TOP, IN_REGISTRY, IN_MIRROR, IN_ALIASES, IN_OTHER } table;
	const char *key;
};

bool registry_is_local(const char *repository)
{
	size_t size = strcspn(repository, ":/");
	return slice_is((struct slice){repository, size}, "localhost") || strncmp(repository, "[::1]", 5) == 0 ||
	       (strncmp(repository, "127.", 4) == 0 && strspn(repository, "0123456789.") == size);
}

static void end_entry(struct reader *reader)
{
	struct entry entry = reader->entry;
	const char *name = pull_order.parts.repository;
	reader->entry = (struct entry){0};
	entry.prefix = entry.prefix != NULL ? entry.prefix : entry.places[0].repository;
	if (entry.prefix == NULL)
		return;
	size_t size = strlen(entry.prefix);
	bool names_tag = size > strlen(name) && strncmp(entry.prefix, name, strlen(name)) == 0 &&
	                 strchr(":@", entry.prefix[strlen(name)]) != NULL;
	reader->config->needs_skopeo |= names_tag || (entry.prefix[0] == '*' && strstr(name, entry.prefix + 1) != NULL);
	if (strncmp(name, entry.prefix, size) == 0 && strchr(":/", name[size]) != NULL &&
	    (reader->best.prefix == NULL || size >= strlen(reader->best.prefix)))
		reader->best = entry;
}

static void begin_mirror(struct reader *reader)
{
	reader->table = IN_MIRROR;
	if (reader->entry.mirror_count + 1 < REGISTRY_SOURCES_MAX)
		reader->entry.mirror_count++;
	else
		reader->entry.has_others = true;
}

static void begin_table(struct reader *reader, struct slice header)
{
	if (slice_is(header, "[[registry.mirror")) {
		begin_mirror(reader);
		return;
	}
	end_entry(reader);
	reader->table = slice_is(header, "[[registry") ? IN_REGISTRY
	                : slice_is(header, "[aliases") ? IN_ALIASES
	                                               : IN_OTHER;
}

/* `value` is that of the current key, or an element of it. Aliases and search lists do not apply to skopeo's names. */
static void take_value(struct reader *reader, const char *value)
{
	struct entry *entry = &reader->entry;
	struct registry_place *place = &entry->places[reader->table == IN_MIRROR ? entry->mirror_count : 0];
	const char *key = reader->key;
	if (reader->table == AT_TOP && strcmp(key, "credential-helpers") == 0)
		words_add(&reader->config->helpers, value, NULL);
	else if (reader->table == AT_TOP)
		reader->config->needs_skopeo |= strcmp(key, "unqualified-search-registries") != 0 &&
		                                strcmp(key, "short-name-mode") != 0;
	else if (reader->table == IN_ALIASES || reader->table == IN_OTHER)
		reader->config->needs_skopeo |= reader->table == IN_OTHER;
	else if (strcmp(key, "prefix") == 0)
		entry->prefix = value[0] != '\0' ? value : NULL;
	else if (strcmp(key, "location") == 0)
		place->repository = value[0] != '\0' ? value : NULL;
	else if (strcmp(key, "insecure") == 0)
		place->insecure = strcmp(value, "true") == 0;
	else
		entry->has_others |= strcmp(value, "false") != 0;
}

/* Reads a key or a value, with or without quotes. Returns its end, or NULL. */
static const char *take_word(struct reader *reader, const char *at)
{
	bool quoted = *at == '"' || *at == '\'';
	size_t size = quoted ? strcspn(at + 1, (const char[]){*at, '\\', '\n', '\0'}) : strspn(at, WORD_CHARACTERS);
	if (quoted ? at[size + 1] != *at : size == 0)
		return NULL;
	char *word = arena_string(&pull_order.arena, (struct slice){at + quoted, size});
	at += size + 2 * (size_t)quoted;
	at += strspn(at, " \t");
	while (size > 0 && word[size - 1] == '/')
		word[--size] = '\0';
	if (*at != '=') {
		take_value(reader, word);
		return at;
	}
	reader->key = word;
	if (reader->table == AT_TOP && strcmp(word, "credential-helpers") == 0)
		reader->config->helpers.count = 0;
	return at;
}

static void read_file(struct reader *reader, const char *path)
{
	struct slice text = pull_read_file(path);
	const char *at = text.data;
	unsigned depth = 0; /* of arrays */
	char previous = '\n';
	reader->table = AT_TOP;
	reader->key = "";
	/* TOML does not allow CR alone, and a comment would hide the lines after it. skopeo reports the error. */
	for (size_t i = 0; i < text.size; i++) {
		if (line_ends_in_lone_cr(text, i))
			reader->config->needs_skopeo = true;
	}
	while (at != NULL && *(at += strspn(at, " \t\r\n,")) != '\0') {
		const char first = *at;
		if (first == '#') {
			at += strcspn(at, "\n");
		} else if (first == '[' && depth == 0 && previous != '=') {
			begin_table(reader, (struct slice){at, strcspn(at, "]\n")});
			at += strcspn(at, "\n");
		} else if (first == '{' && reader->table == IN_REGISTRY && depth == 1) {
			begin_mirror(reader);
			at++;
		} else if (first == '}' && reader->table == IN_MIRROR) {
			reader->table = IN_REGISTRY;
			at++;
		} else if (first == '[' || first == '=' || (first == ']' && depth > 0)) {
			depth = depth + (first == '[') - (first == ']');
			at++;
		} else if ((at = take_word(reader, at)) == NULL) {
			reader->config->needs_skopeo = true;
		}
		previous = first;
	}
	end_entry(reader);
}

static void read_directory(struct reader *reader, const char *parent)
{
	glob_t found;
	if (file_glob(slice_of(path_join(&pull_order.arena, parent, "registries.conf.d")), "/*.conf", 0, &found) != 0)
		return;
	for (size_t i = 0; i < found.gl_pathc; i++)
		read_file(reader, found.gl_pathv[i]);
	globfree(&found);
}

/* The user's file replaces the system's. */
static const char *directory_with(const char *own, const char *file)
{
	return access(path_join(&pull_order.arena, own, file), F_OK) == 0 ? own : SYSTEM_DIRECTORY;
}

static bool accepts_anything(struct slice requirements)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice one;
	bool accepts = json_kind(requirements) == JSON_ARRAY && json_count(requirements) > 0;
	for (json_iterate(&iterator, accepts ? requirements : SLICE("[]")); json_next(&iterator, &key, &one);)
		accepts = accepts && strcmp(pull_text(one, "type"), "insecureAcceptAnything") == 0;
	return accepts;
}

/* Whether any scope that may cover the image asks for something. */
static bool has_policy(const char *directory)
{
	struct json_iterator iterator;
	struct slice scope;
	struct slice requirements;
	struct slice policy = pull_json(pull_read_file(path_join(&pull_order.arena, directory, "policy.json")));
	struct slice scopes = pull_member(pull_member(policy, "transports"), "docker");
	const char *registry = pull_order.parts.registry;
	bool has = !accepts_anything(pull_member(policy, "default"));
	json_iterate(&iterator, json_kind(scopes) == JSON_OBJECT ? scopes : SLICE("{}"));
	while (!has && json_next(&iterator, &scope, &requirements)) {
		bool covers = scope.size == 0 || scope.data[0] == '*' ||
		              memmem(scope.data, scope.size, registry, strcspn(registry, ":")) != NULL;
		has = covers && !accepts_anything(requirements);
	}
	return has;
}

static void add_source(struct registry_config *config, struct registry_place place, const char *prefix)
{
	struct arena *arena = &pull_order.arena;
	const char *repository = text_format(arena, "%s%s", place.repository != NULL ? place.repository : prefix,
	                                     pull_order.parts.repository + strlen(prefix));
	config->sources[config->source_count++] = (struct registry_place){
		repository, place.insecure || registry_is_local(repository)};
	const char *host = arena_string(arena, (struct slice){repository, strcspn(repository, "/")});
	config->needs_skopeo |= strchr(repository, '/') == NULL;
	const char *const parents[] = {config->own_directory, SYSTEM_DIRECTORY, "/etc/docker"};
	for (size_t i = 0; i < sizeof parents / sizeof *parents; i++)
		config->needs_skopeo |= access(text_format(arena, "%s/certs.d/%s", parents[i], host), F_OK) == 0;
}

void registry_config_read(struct registry_config *ret_config)
{
	struct arena *arena = &pull_order.arena;
	struct reader reader = {.config = ret_config};
	const char *own = text_format(arena, "%s/.config/containers", getenv("HOME") != NULL ? getenv("HOME") : "");
	const char *first = directory_with(own, "registries.conf");
	*ret_config = (struct registry_config){.own_directory = own,
	                                       .helpers = {.arena = arena},
	                                       .has_policy = has_policy(directory_with(own, "policy.json"))};
	read_file(&reader, path_join(arena, first, "registries.conf"));
	read_directory(&reader, first);
	if (first != own)
		read_directory(&reader, own);
	const struct entry *best = &reader.best;
	const char *certificates = getenv("SSL_CERT_DIR"); /* curl finds only those with hashed names there */
	ret_config->needs_skopeo |= best->has_others || (certificates != NULL && certificates[0] != '\0' &&
	                                                 strcmp(certificates, "/etc/ssl/certs") != 0);
	for (size_t i = 1; i <= best->mirror_count; i++)
		add_source(ret_config, best->places[i], best->prefix);
	add_source(ret_config, best->places[0], best->prefix != NULL ? best->prefix : "");
}

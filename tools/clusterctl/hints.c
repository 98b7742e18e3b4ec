/* Advice for unknown commands and wrong addresses; see hints.h. A guess by spelling can name the opposite of what was
 * meant ("kv set" is one letter from "kv get"), so words are first looked up by meaning. */
#include "hints.h"

#include <string.h>

/* A first word that no command has, and the advice for it. */
static const struct {
	const char *word;
	const char *advice;
} topics[] = {
	{"version", "use clusterctl --version, or \"member list\" for the versions of the nodes"},
	{"backup", "did you mean \"snapshot save\"?"},
	{"members", "did you mean \"member list\"?"},
	{"nodes", "did you mean \"node status\"?"},
	{"config", "did you mean \"setting list\" or \"setting set\"?"},
	{"ps", "did you mean \"workflow list\", \"job list\" or \"allocation list\"?"},
};

/* Verbs with about the same meaning. The first one that the noun has is suggested. */
static const char *const synonyms[][10] = {
	{"put", "set", "write"},
	{"get", "show", "status", "list", "describe", "inspect", "info", "read"},
	{"list", "status", "ls"},
	{"delete", "remove", "revoke", "unload", "del", "rm"},
	{"stop", "cancel", "kill", "abort"},
	{"start", "run"},
	{"create", "register", "grant", "put", "add", "new"},
	{"logs", "log", "tail", "output"},
	{"save", "create", "backup"},
	{"revert", "rollback", "undo"},
};

static const char *verb_of(const struct command_line *command)
{
	const char *space = strchr(command->words, ' ');
	return space != NULL ? space + 1 : "";
}

static bool exists(const char *noun, const char *verb)
{
	size_t length = strlen(noun);
	for (size_t i = 0; i < command_count(); i++) {
		const char *words = command_at(i)->words;
		if (strncmp(words, noun, length) == 0 && words[length] == ' ' && strcmp(words + length + 1, verb) == 0)
			return true;
	}
	return false;
}

static bool hint_synonym(const char *noun, const char *verb, struct buffer *out)
{
	for (size_t i = 0; i < sizeof synonyms / sizeof synonyms[0]; i++) {
		const char *const *other = synonyms[i];
		while (*other != NULL && strcmp(*other, verb) != 0)
			other++;
		if (*other == NULL)
			continue;
		for (other = synonyms[i]; *other != NULL; other++) {
			if (exists(noun, *other)) {
				buffer_format(out, "did you mean \"%s %s\"?", noun, *other);
				return true;
			}
		}
	}
	return false;
}

/* A verb without its noun: names every command that has it. */
static bool hint_nouns(const char *verb, struct buffer *out)
{
	size_t count = 0;
	for (size_t i = 0; i < command_count(); i++)
		count += verb[0] != '\0' && strcmp(verb_of(command_at(i)), verb) == 0;
	for (size_t i = 0, named = 0; named < count; i++) {
		if (strcmp(verb_of(command_at(i)), verb) != 0)
			continue;
		named++;
		const char *before = named == 1 ? "did you mean " : named == count ? " or " : ", ";
		buffer_format(out, "%s\"%s\"%s", before, command_at(i)->words, named == count ? "?" : "");
	}
	return count > 0;
}

bool hint_for_command(const char *first, const char *second, struct buffer *out)
{
	if (second != NULL && exists(second, first)) {
		buffer_format(out, "did you mean \"%s %s\"?", second, first);
		return true;
	}
	for (size_t i = 0; i < sizeof topics / sizeof topics[0]; i++) {
		if (strcmp(first, topics[i].word) == 0) {
			buffer_append_string(out, topics[i].advice);
			return true;
		}
	}
	return (second != NULL && hint_synonym(first, second, out)) || hint_nouns(first, out);
}

const char *hint_for_address(const struct context *context)
{
	if (context->client != NULL || context->address == NULL || context->error.code != ERR_CLOSED)
		return NULL;
	if (strstr(context->address, "://") == NULL && strstr(context->error.text, "not from a clusterd node") == NULL)
		return NULL;
	return "clusterctl does not use the HTTP API. Give it HOST:PORT, without http://, as in the node's --listen "
	       "(port 9189 "
	       "by default), or use --data-dir DIR.";
}

/* See namespace.h. */
#include "records/namespace.h"

#include "base/utf8.h"
#include "records/namespace_advice.h"
#include "records/problem_owner.h"

#include <stdint.h>
#include <stdio.h>

#define HASH_DIGITS 8

static bool is_in_label(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
}

static size_t label_size(struct slice text)
{
	size_t size = 0;
	while (size < text.size && is_in_label(text.data[size]))
		size++;
	return size;
}

static bool is_label(struct slice name)
{
	return name.size >= 1 && name.size <= NAMESPACE_MAX && label_size(name) == name.size && name.data[0] != '-' &&
	       name.data[name.size - 1] != '-';
}

int namespace_check(struct slice name, struct error *error)
{
	if (is_label(name))
		return 0;
	return error_set(error, ERR_INVALID,
	                 "\"%.*s\" is not a valid namespace: use 1 to %d lower-case letters, digits and hyphens, and "
	                 "no hyphen at either end",
	                 SLICE_ARGS(utf8_cut(name, 64)), NAMESPACE_MAX);
}

bool namespace_is_personal(struct slice name)
{
	return name_without_prefix(SLICE(NAMESPACE_OF_PERSON), name).size != name.size;
}

/* Two users whose labels and hashes collide are kept apart by the column namespace.unix_user. */
void namespace_of_person(struct slice user, char ret_name[NAMESPACE_MAX + 1])
{
	int size = snprintf(ret_name, NAMESPACE_MAX + 1, NAMESPACE_OF_PERSON "%.*s", SLICE_ARGS(user));
	if (size <= NAMESPACE_MAX && is_label(slice_of(ret_name)))
		return;
	uint32_t hash = 0x811c9dc5U; /* FNV-1a */
	for (size_t i = 0; i < user.size; i++)
		hash = (hash ^ (unsigned char)user.data[i]) * 0x01000193U;
	size_t kept = 0;
	for (; ret_name[kept] != '\0' && kept < NAMESPACE_MAX - HASH_DIGITS - 1; kept++) {
		char c = ret_name[kept];
		ret_name[kept] = (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : is_in_label(c) ? c : '-');
	}
	snprintf(ret_name + kept, HASH_DIGITS + 2, "-%08x", (unsigned)hash);
}

struct slice namespace_prefix(const char *name, char ret_prefix[NAME_PREFIX_SIZE])
{
	ret_prefix[0] = '\0';
	if (name[0] != '\0' && strcmp(name, NAMESPACE_DEFAULT) != 0 && strcmp(name, NAMESPACE_OWN) != 0)
		snprintf(ret_prefix, NAME_PREFIX_SIZE, "%.*s~", NAMESPACE_MAX, name);
	return slice_of(ret_prefix);
}

struct slice name_namespace(struct slice stored)
{
	struct slice label = {stored.data, label_size(stored)};
	bool has_one = label.size < stored.size && stored.data[label.size] == '~' && is_label(label) &&
	               !slice_is(label, NAMESPACE_DEFAULT);
	return has_one ? label : SLICE("");
}

struct slice name_prefix(struct slice stored)
{
	struct slice prefix = name_namespace(stored);
	prefix.size += prefix.size != 0;
	return prefix;
}

struct slice name_short(struct slice stored)
{
	size_t size = name_prefix(stored).size;
	return size != 0 ? (struct slice){stored.data + size, stored.size - size} : stored;
}

struct slice name_with_prefix(struct arena *arena, struct slice prefix, struct slice name)
{
	if (prefix.size == 0 || name.size == 0)
		return name;
	char *both = arena_alloc(arena, prefix.size + name.size + 1);
	memcpy(both, prefix.data, prefix.size);
	memcpy(both + prefix.size, name.data, name.size);
	return (struct slice){both, prefix.size + name.size};
}

struct slice name_without_prefix(struct slice prefix, struct slice text)
{
	if (prefix.size == 0 || text.size < prefix.size || memcmp(text.data, prefix.data, prefix.size) != 0)
		return text;
	return (struct slice){text.data + prefix.size, text.size - prefix.size};
}

#define PROGRAM "clusterctl "

/* Whether the text begins with the program and one of these commands, each of which ends with a comma. */
static bool begins_command(struct slice text, const char *commands)
{
	struct slice words = name_without_prefix(SLICE(PROGRAM), text);
	for (const char *end; words.size != text.size && (end = strchr(commands, ',')) != NULL; commands = end + 1) {
		struct slice rest = name_without_prefix((struct slice){commands, (size_t)(end - commands)}, words);
		if (rest.size != words.size && label_size(rest) == 0)
			return true;
	}
	return false;
}

/* Messages keep the stored names in these commands. The journals of workflows have such messages, so the list is fixed. */
#define WITH_STORED_NAMES "backup,host-path,volume move,file list,workflow purge,link revoke --all,"
#define WITH_SHORT_NAMES                                                                                          \
	"allocation,apply,compose,deploy,exec,job,kv,link,logs,problems,process,project,queue,secret,top,volume," \
	"worker,"                                                                                                 \
	"workflow,workload,"

void namespace_advise(struct slice name, struct slice text, struct buffer *out)
{
	for (const char *at; text.size != 0 && (at = memmem(text.data, text.size, PROGRAM, strlen(PROGRAM))) != NULL;) {
		buffer_append(out, text.data, (size_t)(at - text.data));
		text = (struct slice){at, text.size - (size_t)(at - text.data)};
		buffer_append_string(out, PROGRAM);
		if (name.size != 0 && begins_command(text, WITH_SHORT_NAMES) &&
		    !begins_command(text, WITH_STORED_NAMES))
			buffer_format(out, "--namespace %.*s ", SLICE_ARGS(name));
		text = name_without_prefix(SLICE(PROGRAM), text);
	}
	buffer_append_slice(out, text);
}

/* A command in a message ends with its line, its sentence or its quotation. */
static size_t command_size(struct slice text)
{
	size_t size = 0;
	while (size < text.size && strchr("`\"\\\n;", text.data[size]) == NULL &&
	       !(text.data[size] == '.' && size + 1 < text.size && text.data[size + 1] == ' '))
		size++;
	return size;
}

void namespace_omit(struct slice prefix, struct slice text, struct buffer *out)
{
	for (size_t at = 0; at < text.size;) {
		struct slice rest = {text.data + at, text.size - at};
		size_t skip = rest.size - name_without_prefix(prefix, rest).size;
		rest = (struct slice){rest.data + skip, rest.size - skip};
		/* A backslash takes the next character along, so a word can follow the \n of JSON. */
		size_t size = begins_command(rest, WITH_STORED_NAMES) ? command_size(rest)
		              : rest.size > 1 && rest.data[0] == '\\' ? 2
		                                                      : label_size(rest);
		if (size < rest.size && (size == 0 || rest.data[size] == '~'))
			size++;
		buffer_append(out, rest.data, size);
		at += skip + size;
	}
}

/* Returns the prefix of the command's first stored name, which has the form of a problem's subject. A person needs no
 * option, so the prefix of a person does not count. */
static struct slice prefix_in_command(struct slice command)
{
	for (size_t at = 1; at < command.size; at++) {
		struct slice prefix = problem_prefix((struct slice){command.data + at, command.size - at});
		bool begins_word = command.data[at - 1] == ' ' || command.data[at - 1] == '\'';
		if (begins_word && prefix.size != 0 && !namespace_is_personal(prefix))
			return prefix;
	}
	return SLICE("");
}

void namespace_resolve_advice(struct slice text, struct buffer *out)
{
	for (const char *at; text.size != 0 && (at = memmem(text.data, text.size, PROGRAM, strlen(PROGRAM))) != NULL;) {
		buffer_append(out, text.data, (size_t)(at - text.data));
		text = (struct slice){at, text.size - (size_t)(at - text.data)};
		struct slice command = {at, command_size(text)};
		struct slice words = name_without_prefix(SLICE(PROGRAM), command);
		struct slice prefix = begins_command(command, WITH_SHORT_NAMES "backup restore,")
		                              ? prefix_in_command(command)
		                              : SLICE("");
		buffer_append_string(out, PROGRAM);
		if (prefix.size != 0) {
			buffer_format(out, "--namespace %.*s ", SLICE_ARGS(name_namespace(prefix)));
			namespace_omit(prefix, words, out);
		}
		text = name_without_prefix(prefix.size != 0 ? command : SLICE(PROGRAM), text);
	}
	buffer_append_slice(out, text);
}

/* Only its own user works in the namespace of a person, with a token that chooses it. */
void namespace_shorten_advice(struct slice prefix, struct slice text, struct buffer *out)
{
	struct buffer resolved = BUFFER_EMPTY, plain = BUFFER_EMPTY;
	namespace_resolve_advice(text, &resolved);
	namespace_omit(prefix, buffer_slice(&resolved), namespace_is_personal(prefix) ? out : &plain);
	namespace_advise(name_namespace(prefix), buffer_slice(&plain), out);
	buffer_finish(&resolved);
	buffer_finish(&plain);
}

void namespace_key_of_job(const char *directory, struct slice job, struct buffer *out)
{
	buffer_format(out, "%.*s%s%.*s", SLICE_ARGS(name_prefix(job)), directory, SLICE_ARGS(name_short(job)));
}

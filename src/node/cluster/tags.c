#include "node/cluster/internal.h"

#include "base/json.h"
#include "base/memory.h"

size_t tags_of(struct slice object, char **ret_words, struct slice **ret_tags)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice value;
	struct buffer words = BUFFER_EMPTY;
	size_t capacity = 0;
	size_t *ends = NULL;
	size_t count = 0;
	if (json_check(object, NULL) == 0 && json_kind(json_trim(object)) == JSON_OBJECT) {
		json_iterate(&iterator, json_trim(object));
		while (json_next(&iterator, &key, &value)) {
			struct slice quoted = {key.data - 1, key.size + 2};
			mem_grow(ends, capacity, count + 2);
			json_unquote(&words, quoted);
			ends[count++] = words.size;
			json_unquote(&words, quoted);
			buffer_append_char(&words, '=');
			if (json_kind(value) == JSON_STRING)
				json_unquote(&words, value);
			ends[count++] = words.size;
		}
	}
	buffer_append_char(&words, '\0');
	*ret_words = mem_copy(words.data, words.size);
	*ret_tags = mem_array(count, sizeof **ret_tags);
	for (size_t i = 0, begin = 0; i < count; begin = ends[i++])
		(*ret_tags)[i] = (struct slice){*ret_words + begin, ends[i] - begin};
	mem_free(ends);
	buffer_finish(&words);
	return count;
}

size_t tags_as_pairs(struct slice tags, struct gossip_pair *pairs, size_t room, struct arena *arena)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice value;
	size_t count = 0;
	if (json_check(tags, NULL) != 0 || json_kind(json_trim(tags)) != JSON_OBJECT)
		return 0;
	json_iterate(&iterator, tags);
	while (count < room && json_next(&iterator, &key, &value)) {
		struct buffer name = BUFFER_EMPTY;
		struct buffer text = BUFFER_EMPTY;
		buffer_append_string(&name, GOSSIP_KEY_TAG);
		buffer_append_slice(&name, key);
		json_unquote(&text, value);
		pairs[count++] = (struct gossip_pair){.key = {arena_string(arena, buffer_slice(&name)), name.size},
		                                      .value = {arena_string(arena, buffer_slice(&text)), text.size}};
		buffer_finish(&name);
		buffer_finish(&text);
	}
	return count;
}

static bool has_key(const struct gossip_pair *pairs, size_t count, struct slice key)
{
	for (size_t i = 0; i < count; i++) {
		if (slice_equal(pairs[i].key, key))
			return true;
	}
	return false;
}

/* What is gone goes first, for it makes room. */
static int change_tags(struct node *node, const char *from, const char *to)
{
	struct gossip_pair before[GOSSIP_PAIRS_MAX];
	struct gossip_pair after[GOSSIP_PAIRS_MAX + 1]; /* with one too many it is refused */
	struct arena arena = {0};
	size_t before_count = tags_as_pairs(slice_of(from), before, GOSSIP_PAIRS_MAX, &arena);
	size_t after_count = tags_as_pairs(slice_of(to), after, GOSSIP_PAIRS_MAX + 1, &arena);
	int code = 0;
	for (size_t i = 0; i < before_count; i++) {
		if (!has_key(after, after_count, before[i].key))
			cluster_change(node, GOSSIP_DELETE, before[i].key, SLICE(""));
	}
	for (size_t i = 0; i < after_count && code == 0; i++)
		code = cluster_change(node, GOSSIP_SET, after[i].key, after[i].value);
	arena_finish(&arena);
	return code;
}

int node_tag(struct node *node, const char *tags, struct error *error)
{
	if (node->failed || strcmp(tags, node->tags) == 0)
		return 0;
	int code = change_tags(node, node->tags, tags);
	if (code != 0) {
		change_tags(node, tags, node->tags);
		return error_set(error, code, "cannot set the tags %s: too many or too long; keeping %s", tags,
		                 node->tags);
	}
	mem_free(node->tags);
	node->tags = mem_string(tags);
	node_on_tags_changed(node);
	return 0;
}

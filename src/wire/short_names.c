/* See short_names.h. */
#include "wire/short_names.h"

#include "records/namespace.h"

#define BODY(name) CLUSTERD__WIRE__RESPONSE__BODY_##name
/* Replaces a pointer to a message by one to a copy, which may be changed. */
#define OWN(pointer) ((pointer) = memcpy(arena_alloc(arena, sizeof *(pointer)), (pointer), sizeof *(pointer)))

static struct slice omit(struct arena *arena, struct slice prefix, struct slice text, bool has_advice)
{
	struct buffer plain = BUFFER_EMPTY;
	(has_advice ? namespace_shorten_advice : namespace_omit)(prefix, text, &plain);
	struct slice kept = {arena_string(arena, buffer_slice(&plain)), plain.size};
	buffer_finish(&plain);
	return kept;
}

static void shorten_message(struct arena *arena, struct slice prefix, char **text, bool has_advice)
{
	*text = (char *)(uintptr_t)omit(arena, prefix, slice_of(*text), has_advice).data;
}

static void shorten_name(struct slice prefix, char **name)
{
	*name = (char *)(uintptr_t)name_without_prefix(prefix, slice_of(*name)).data;
}

static void shorten_keys(struct arena *arena, struct slice prefix, Clusterd__Wire__Key ***keys, size_t count)
{
	Clusterd__Wire__Key **own = arena_alloc(arena, (count + 1) * sizeof *own);
	for (size_t i = 0; i < count; i++) {
		own[i] = (*keys)[i];
		shorten_name(prefix, &OWN(own[i])->key);
	}
	*keys = own;
}

const Clusterd__Wire__Response *response_omit_prefix(struct arena *arena, struct slice prefix,
                                                     const Clusterd__Wire__Response *response, struct slice *payload)
{
	if (prefix.size == 0)
		return response;
	Clusterd__Wire__Response *own = memcpy(arena_alloc(arena, sizeof *own), response, sizeof *own);
	if (own->error != NULL)
		shorten_message(arena, prefix, &OWN(own->error)->text, true);
	if (own->body_case == BODY(TEXT) && own->text->has_names) {
		*payload = omit(arena, prefix, *payload, false);
	} else if (own->body_case == BODY(STARTED)) {
		shorten_message(arena, prefix, &OWN(own->started)->warning, true);
	} else if (own->body_case == BODY(FINISHED)) {
		shorten_message(arena, prefix, &OWN(own->finished)->error, false);
	} else if (own->body_case == BODY(KEYS)) {
		shorten_keys(arena, prefix, &OWN(own->keys)->keys, response->keys->n_keys);
	} else if (own->body_case == BODY(CHANGES)) {
		shorten_keys(arena, prefix, &OWN(own->changes)->changes, response->changes->n_changes);
	} else if (own->body_case == BODY(TOPIC)) {
		shorten_name(prefix, &OWN(own->topic)->name);
	} else if (own->body_case == BODY(SUBSCRIBED) && own->subscribed->topic != NULL) {
		OWN(own->subscribed);
		shorten_name(prefix, &OWN(own->subscribed->topic)->name);
	}
	return own;
}

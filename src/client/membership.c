#include "client/selector.h"
#include "client/watcher.h"

#include "base/json.h"
#include "base/memory.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/random.h>

/* Members, and who leads them, as a node sees it, also while nobody leads. A node answers when it has something new to say, and
 * numbers what it has said; another one numbers otherwise, and answers at once. */

/* The characters of a string of an object; "" when it has none. */
static const char *text_in(struct slice object, const char *name, struct arena *arena)
{
	struct slice value;
	struct buffer text = BUFFER_EMPTY;
	if (json_member(object, slice_of(name), &value) && json_kind(value) == JSON_STRING)
		json_unquote(&text, value);
	const char *kept = arena_string(arena, buffer_slice(&text));
	buffer_finish(&text);
	return kept;
}

static uint64_t number_in(struct slice object, const char *name)
{
	struct slice value;
	long long number = 0;
	if (json_member(object, slice_of(name), &value))
		json_integer(value, 0, INT64_MAX, &number);
	return (uint64_t)number;
}

/* What a node has told, and the number of it. False: nothing, and it has asked again or has ended. */
static bool has_told(struct watcher *watcher, const struct clusterd_reply *reply, const struct error *error, enum json_kind kind,
                     uint64_t *ret_seen, struct slice *ret_told)
{
	struct error failure = {0};
	struct clusterd_error why;
	if (!watcher_has(watcher, reply, error, CLUSTERD__WIRE__RESPONSE__BODY_TEXT))
		return false;
	struct slice told = buffer_slice(&reply->payload);
	if (json_check(told, &failure) == 0 && json_kind(told) != kind)
		request_unexpected(&failure);
	if (failure.code != 0) {
		client_say(&why, &failure);
		watcher->kind->end(watcher, &why);
		return false;
	}
	*ret_seen = reply->response->text->seen;
	*ret_told = told;
	return true;
}

/* --- members ------------------------------------------------------------------------------------------------------- */

struct known {
	struct clusterd_member member;
	struct arena arena;
	bool listed; /* in the last answer */
	bool is_new; /* what is known of it: to be told */
};

struct clusterd_member_watch {
	struct watcher watcher;
	uint64_t seen;
	struct known **known;
	size_t count;
	size_t room;
	clusterd_member_told *told;
	void *context;
};

static void known_free(struct known *known)
{
	arena_finish(&known->arena);
	mem_free(known);
}

static void members_free(struct watcher *watcher)
{
	struct clusterd_member_watch *watch = (struct clusterd_member_watch *)watcher;
	for (size_t i = 0; i < watch->count; i++)
		known_free(watch->known[i]);
	mem_free(watch->known);
	mem_free(watch);
}

/* false: it was destroyed. */
static bool tell_member(struct clusterd_member_watch *watch, const struct clusterd_member *member, const struct clusterd_error *error)
{
	watcher_tells(&watch->watcher);
	watch->told(watch->context, member, error);
	return watcher_told(&watch->watcher);
}

static void members_end(struct watcher *watcher, const struct clusterd_error *why)
{
	tell_member((struct clusterd_member_watch *)watcher, NULL, why);
}

static struct known *find_or_add(struct clusterd_member_watch *watch, uint64_t id)
{
	for (size_t i = 0; i < watch->count; i++)
		if (watch->known[i]->member.id == id)
			return watch->known[i];
	struct known *known = mem_zero(sizeof *known);
	known->member.id = id;
	known->member.json = "";
	mem_grow(watch->known, watch->room, watch->count + 1);
	return watch->known[watch->count++] = known;
}

static void note_member(struct clusterd_member_watch *watch, struct slice told)
{
	struct known *known = find_or_add(watch, number_in(told, "id"));
	struct arena *arena = &known->arena;
	struct slice leads = SLICE("false");
	known->listed = true;
	if (slice_is(told, known->member.json))
		return;
	arena_finish(arena);
	json_member(told, SLICE("leader"), &leads);
	known->member.name = text_in(told, "name", arena);
	known->member.address = text_in(told, "address", arena);
	known->member.datacenter = text_in(told, "datacenter", arena);
	known->member.state = text_in(told, "state", arena);
	known->member.leads = slice_is(leads, "true");
	known->member.json = arena_string(arena, told);
	known->is_new = true;
}

/* All is noted by then: who is told of one may ask for the others. False: it was destroyed. */
static bool tell_members(struct clusterd_member_watch *watch)
{
	for (size_t i = 0; i < watch->count;) {
		struct known *known = watch->known[i];
		bool tells = known->is_new || !known->listed;
		known->is_new = false;
		known->member.gone = !known->listed;
		if (tells && !tell_member(watch, &known->member, NULL))
			return false;
		if (known->listed) {
			i++;
		} else {
			watch->known[i] = watch->known[--watch->count];
			known_free(known);
		}
	}
	return true;
}

static void take_members(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct clusterd_member_watch *watch = context;
	struct json_iterator iterator;
	struct slice told;
	struct slice key;
	struct slice member;
	if (!has_told(&watch->watcher, reply, error, JSON_ARRAY, &watch->seen, &told))
		return;
	for (size_t i = 0; i < watch->count; i++)
		watch->known[i]->listed = false;
	json_iterate(&iterator, told);
	while (json_next(&iterator, &key, &member))
		if (json_kind(member) == JSON_OBJECT)
			note_member(watch, member);
	if (tell_members(watch))
		watch->watcher.kind->ask(&watch->watcher);
}

static void ask_members(struct watcher *watcher)
{
	struct clusterd_member_watch *watch = (struct clusterd_member_watch *)watcher;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Members body = CLUSTERD__WIRE__MEMBERS__INIT;
	body.follow = true;
	body.seen = watch->seen;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_MEMBERS;
	message.members = &body;
	watcher->request = request_begin(watcher->client, &message, SLICE(""), CLUSTERD_NO_TIMEOUT, take_members, watch);
}

struct clusterd_member_watch *clusterd_member_watch_create(struct clusterd_client *client, clusterd_member_told *told,
                                                           void *context)
{
	static const struct watcher_kind kind = {ask_members, members_end, members_free, false};
	struct clusterd_member_watch *watch = mem_zero(sizeof *watch);
	assert(told != NULL);
	watcher_init(&watch->watcher, &kind, client);
	watch->told = told;
	watch->context = context;
	ask_members(&watch->watcher);
	return watch;
}

void clusterd_member_watch_destroy(struct clusterd_member_watch *watch)
{
	watcher_destroy((struct watcher *)watch);
}

/* --- some of them -------------------------------------------------------------------------------------------------- */

static const struct clusterd_member *find_member(const struct clusterd_member_watch *watch, uint64_t id)
{
	size_t i = 0;
	while (watch->known[i]->member.id != id)
		i++;
	return &watch->known[i]->member;
}

static int pick(const struct clusterd_member_watch *watch, const char *level_name, const char *local_name, uint64_t *ret_ids,
                size_t *ret_count, struct error *error)
{
	struct selector_node *nodes = mem_array(watch->count + 1, sizeof *nodes);
	const struct clusterd_member *local = NULL;
	enum selector_level level;
	struct random random;
	size_t live = 0;
	int code;
	for (size_t i = 0; i < watch->count; i++) {
		const struct clusterd_member *member = &watch->known[i]->member;
		if (strcmp(member->name, local_name) == 0)
			local = member;
		if (watch->known[i]->listed && strcmp(member->state, "alive") == 0)
			nodes[live++] = (struct selector_node){member->id, slice_of(member->datacenter)};
	}
	if (selector_level_parse(slice_of(level_name), &level) != 0)
		code = error_set(error, ERR_INVALID, "invalid level \"%s\"; use one, two, three, quorum, local_quorum, each_quorum or all",
		                 level_name);
	else if (local == NULL)
		code = error_set(error, ERR_NOT_FOUND, "no member named %s", local_name);
	else if (getrandom(&random, sizeof random, 0) != (ssize_t)sizeof random)
		code = error_set(error, ERR_IO, "cannot generate random numbers: %s", strerror(errno));
	else
		code = selector_pick(level, local->id, slice_of(local->datacenter), nodes, live, &random, ret_ids, ret_count, NULL, error);
	mem_free(nodes);
	return code;
}

int clusterd_members_pick(const struct clusterd_member_watch *watch, const char *level, const char *local,
                          const struct clusterd_member ***ret_members, size_t *ret_count, struct clusterd_error *error)
{
	uint64_t *ids = mem_array(watch->count + 1, sizeof *ids);
	struct error failure = {0};
	size_t count = 0;
	int code = pick(watch, level, local, ids, &count, &failure);
	if (code == 0) {
		const struct clusterd_member **members = mem_array(count + 1, sizeof *members);
		for (size_t i = 0; i < count; i++)
			members[i] = find_member(watch, ids[i]);
		*ret_members = members;
		*ret_count = count;
	}
	mem_free(ids);
	return code == 0 ? 0 : client_say(error, &failure);
}

/* --- who leads ----------------------------------------------------------------------------------------------------- */

#define INACTIVE "inactive"

struct clusterd_lead_watch {
	struct watcher watcher;
	uint64_t seen;
	struct clusterd_lead lead; /* as it was told last; in the arena */
	struct arena arena;
	clusterd_lead_told *told;
	void *context;
};

static void lead_free(struct watcher *watcher)
{
	struct clusterd_lead_watch *watch = (struct clusterd_lead_watch *)watcher;
	arena_finish(&watch->arena);
	mem_free(watch);
}

/* false: it was destroyed. */
static bool tell_lead(struct clusterd_lead_watch *watch, const struct clusterd_lead *lead, const struct clusterd_error *error)
{
	watcher_tells(&watch->watcher);
	watch->told(watch->context, lead, error);
	return watcher_told(&watch->watcher);
}

static void lead_end(struct watcher *watcher, const struct clusterd_error *why)
{
	tell_lead((struct clusterd_lead_watch *)watcher, NULL, why);
}

static bool is_same(const struct clusterd_lead *left, const struct clusterd_lead *right)
{
	return left->node != NULL && left->term == right->term && strcmp(left->node, right->node) == 0 &&
	       strcmp(left->state, right->state) == 0 && strcmp(left->leader, right->leader) == 0;
}

static bool is_active(const struct clusterd_lead_watch *watch)
{
	return watch->lead.node != NULL && strcmp(watch->lead.state, INACTIVE) != 0;
}

static void take_lead(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct clusterd_lead_watch *watch = context;
	struct slice told;
	struct arena arena = {0};
	if (error != NULL && is_active(watch)) {
		watch->watcher.request = NULL;
		watch->seen = 0;
		watch->lead.state = INACTIVE;
		watch->lead.leader = "";
		if (tell_lead(watch, &watch->lead, NULL))
			watch->watcher.kind->ask(&watch->watcher);
		return;
	}
	if (!has_told(&watch->watcher, reply, error, JSON_OBJECT, &watch->seen, &told))
		return;
	struct clusterd_lead lead = {
		.node = text_in(told, "node", &arena),
		.state = text_in(told, "state", &arena),
		.leader = text_in(told, "leader", &arena),
		.term = number_in(told, "term"),
	};
	bool same = is_same(&watch->lead, &lead); /* something else of the node has changed */
	arena_finish(&watch->arena);
	watch->arena = arena;
	watch->lead = lead;
	if (same || tell_lead(watch, &watch->lead, NULL))
		watch->watcher.kind->ask(&watch->watcher);
}

static void ask_lead(struct watcher *watcher)
{
	struct clusterd_lead_watch *watch = (struct clusterd_lead_watch *)watcher;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Status body = CLUSTERD__WIRE__STATUS__INIT;
	body.seen = watch->seen;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	message.status = &body;
	watcher->request = request_begin(watcher->client, &message, SLICE(""), CLUSTERD_NO_TIMEOUT, take_lead, watch);
	watcher->request->once = is_active(watch); /* so that it fails when the node is lost */
}

struct clusterd_lead_watch *clusterd_lead_watch_create(struct clusterd_client *client, clusterd_lead_told *told, void *context)
{
	static const struct watcher_kind kind = {ask_lead, lead_end, lead_free, false};
	struct clusterd_lead_watch *watch = mem_zero(sizeof *watch);
	assert(told != NULL);
	watcher_init(&watch->watcher, &kind, client);
	watch->told = told;
	watch->context = context;
	ask_lead(&watch->watcher);
	return watch;
}

void clusterd_lead_watch_destroy(struct clusterd_lead_watch *watch)
{
	watcher_destroy((struct watcher *)watch);
}

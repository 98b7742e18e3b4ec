/* Finds the leaders of elections, once or whenever they change. The candidate whose key was created first leads. */
#include "client/contender.h"
#include "client/watcher.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum scope { ONE_ELECTION, ONE_GROUP, ALL_ELECTIONS };

struct candidate {
	struct clusterd_leader leader;
	const char *key;
};

/* A scan reads the keys below a prefix, page by page. After the last page, it has only the leaders, ordered by name. */
struct scan {
	struct arena arena;
	struct candidate *all;
	size_t count;
	size_t room;
	const char *after; /* The next page follows this key. It is NULL at the start and at the end. */
	uint64_t version;  /* No page is older than this. */
};

static void scan_finish(struct scan *scan)
{
	arena_finish(&scan->arena);
	mem_free(scan->all);
	*scan = (struct scan){};
}

static void add_candidate(struct scan *scan, const char *prefix, enum scope scope, const struct clusterd_key *key)
{
	size_t depth = 0;
	if (strncmp(key->key, prefix, strlen(prefix)) != 0)
		return;
	for (const char *at = key->key + strlen(prefix); *at != '\0'; at++)
		depth += *at == '/';
	if (scope == ALL_ELECTIONS ? depth == 0 : depth != (scope == ONE_GROUP))
		return;
	const char *name = strchr(key->key, '/') + 1;
	mem_grow(scan->all, scan->room, scan->count + 1);
	scan->all[scan->count++] = (struct candidate){
		.leader.election = arena_string(&scan->arena,
	                                        (struct slice){name, (size_t)(strrchr(name, '/') - name)}),
		.leader.token = key->created,
		.leader.value = arena_string(&scan->arena, (struct slice){key->value, key->value_size}),
		.leader.value_size = key->value_size,
		.key = arena_string(&scan->arena, slice_of(key->key)),
	};
}

static int compare_candidates(const void *left, const void *right)
{
	const struct candidate *one = left;
	const struct candidate *other = right;
	int order = strcmp(one->leader.election, other->leader.election);
	if (order == 0 && one->leader.token != other->leader.token)
		return one->leader.token < other->leader.token ? -1 : 1;
	return order != 0 ? order : strcmp(one->key, other->key);
}

static void scan_page(struct scan *scan, const char *prefix, enum scope scope, const struct clusterd_reply *reply)
{
	struct clusterd_key key = {};
	size_t kept = 0;
	for (size_t i = 0; i < clusterd_reply_key_count(reply); i++) {
		clusterd_reply_key(reply, i, &key);
		add_candidate(scan, prefix, scope, &key);
	}
	if (scan->after == nullptr || clusterd_reply_version(reply) < scan->version)
		scan->version = clusterd_reply_version(reply);
	bool has_more = clusterd_reply_truncated(reply) && key.key != nullptr;
	scan->after = has_more ? arena_string(&scan->arena, slice_of(key.key)) : nullptr;
	if (has_more || scan->count == 0)
		return;
	qsort(scan->all, scan->count, sizeof *scan->all, compare_candidates);
	for (size_t i = 0; i < scan->count; i++)
		if (kept == 0 || strcmp(scan->all[i].leader.election, scan->all[kept - 1].leader.election) != 0)
			scan->all[kept++] = scan->all[i];
	scan->count = kept;
}

/* Blocking calls */

/* CLUSTERD_ERR_NOT_FOUND: the scope is one election, and nobody leads it. */
static int find_leaders(struct clusterd_client *client, const char *kind, const char *name, enum scope scope,
                        struct scan *scan, msec deadline, struct clusterd_error *error)
{
	char *prefix = scope == ALL_ELECTIONS ? mem_format("%s/", kind) : mem_format("%s/%s/", kind, name);
	struct clusterd_reply *reply;
	int code;
	while ((code = clusterd_key_list(client, prefix, scan->after, 0, false, &reply, client_left(deadline),
	                                 error)) == 0) {
		scan_page(scan, prefix, scope, reply);
		clusterd_reply_destroy(reply);
		if (scan->after == nullptr)
			break;
	}
	mem_free(prefix);
	if (code == 0 && scope == ONE_ELECTION && scan->count == 0)
		return client_fail(error, ERR_NOT_FOUND, "election %s has no leader", name);
	return code;
}

static msec deadline_in(struct clusterd_client *client, int timeout_ms)
{
	client_look_at_clock(client);
	return client_deadline(client, timeout_ms);
}

int contender_find_token(struct clusterd_client *client, const char *kind, const char *name, uint64_t *ret_token,
                         int timeout_ms)
{
	struct scan scan = {};
	int code = find_leaders(client, kind, name, ONE_ELECTION, &scan, deadline_in(client, timeout_ms), nullptr);
	if (code == 0)
		*ret_token = scan.all->leader.token;
	scan_finish(&scan);
	return code;
}

int clusterd_election_leader(struct clusterd_client *client, const char *name, uint64_t *ret_token, char **ret_value,
                             size_t *ret_size, int timeout_ms, struct clusterd_error *error)
{
	struct scan scan = {};
	int code = find_leaders(client, "election", name, ONE_ELECTION, &scan, deadline_in(client, timeout_ms), error);
	if (code == 0 && ret_token != nullptr)
		*ret_token = scan.all->leader.token;
	if (code == 0 && ret_size != nullptr)
		*ret_size = scan.all->leader.value_size;
	if (code == 0 && ret_value != nullptr)
		*ret_value = mem_copy(scan.all->leader.value, scan.all->leader.value_size + 1);
	scan_finish(&scan);
	return code;
}

int clusterd_election_resign(struct clusterd_client *client, const char *name, int timeout_ms,
                             struct clusterd_error *error)
{
	struct scan scan = {};
	msec deadline = deadline_in(client, timeout_ms);
	int code = find_leaders(client, "election", name, ONE_ELECTION, &scan, deadline, error);
	if (code == 0)
		code = clusterd_key_delete(client, scan.all->key, CLUSTERD_ALWAYS, nullptr, client_left(deadline),
		                           error);
	scan_finish(&scan);
	return code;
}

int clusterd_election_list(struct clusterd_client *client, const char *group, clusterd_leader_told *told, void *context,
                           int timeout_ms, struct clusterd_error *error)
{
	struct scan scan = {};
	int code = find_leaders(client, "election", group, group != nullptr ? ONE_GROUP : ALL_ELECTIONS, &scan,
	                        deadline_in(client, timeout_ms), error);
	for (size_t i = 0; code == 0 && i < scan.count; i++)
		told(context, &scan.all[i].leader, nullptr);
	scan_finish(&scan);
	return code;
}

/* A watch scans again after each change of a key. It does not apply the changes themselves, because the command that
 * frees an election of a group deletes several keys, and the candidates in between never lead. */
struct clusterd_election_watch {
	struct watcher watcher;
	char *name;
	char *prefix;
	enum scope scope;
	struct clusterd_watch *keys;
	bool is_outdated; /* A key has changed during the scan. */
	bool has_told;
	struct scan known;
	struct scan scan;
	clusterd_leader_told *told;
	void *context;
};

/* This and the next function return false if the callback has destroyed the watch. */
static bool tell(struct clusterd_election_watch *watch, const struct clusterd_leader *leader,
                 const struct clusterd_error *error)
{
	watcher_tells(&watch->watcher);
	watch->told(watch->context, leader, error);
	return watcher_told(&watch->watcher);
}

static bool tell_changes(struct clusterd_election_watch *watch)
{
	const struct scan *old = &watch->known;
	const struct scan *new = &watch->scan;
	struct clusterd_leader vacant = {.election = watch->name, .value = ""};
	if (!watch->has_told && watch->scope == ONE_ELECTION && new->count == 0)
		return tell(watch, &vacant, nullptr);
	for (size_t i = 0, j = 0; i < old->count || j < new->count;) {
		int order = j == new->count   ? -1
		            : i == old->count ? 1
		                              : strcmp(old->all[i].leader.election, new->all[j].leader.election);
		if (order < 0)
			vacant.election = old->all[i].leader.election;
		bool has_changed = order != 0 || old->all[i].leader.token != new->all[j].leader.token;
		if (has_changed && !tell(watch, order < 0 ? &vacant : &new->all[j].leader, nullptr))
			return false;
		i += order <= 0;
		j += order >= 0;
	}
	return true;
}

static void ask(struct watcher *watcher);

static void end(struct watcher *watcher, const struct clusterd_error *why)
{
	struct clusterd_election_watch *watch = (struct clusterd_election_watch *)watcher;
	clusterd_request_cancel(watcher->request);
	clusterd_watch_destroy(watch->keys);
	watcher->request = nullptr;
	watch->keys = nullptr;
	tell(watch, nullptr, why);
}

static void key_changed(void *context, const struct clusterd_key *, const struct clusterd_error *error)
{
	struct clusterd_election_watch *watch = context;
	if (error != nullptr && error->code != ERR_COMPACTED) {
		end(&watch->watcher, error);
		return;
	}
	if (error != nullptr) {
		clusterd_watch_destroy(watch->keys);
		watch->keys = nullptr;
	}
	if (watch->watcher.request == nullptr)
		ask(&watch->watcher);
	else
		watch->is_outdated = true;
}

static void take_page(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct clusterd_election_watch *watch = context;
	struct clusterd_watch_options options = CLUSTERD_WATCH_OPTIONS;
	if (!watcher_has(&watch->watcher, reply, error, CLUSTERD__WIRE__RESPONSE__BODY_KEYS))
		return;
	scan_page(&watch->scan, watch->prefix, watch->scope, reply);
	if (watch->scan.after != nullptr) {
		ask(&watch->watcher);
		return;
	}
	if (!tell_changes(watch))
		return;
	scan_finish(&watch->known);
	watch->known = watch->scan;
	watch->scan = (struct scan){};
	watch->has_told = true;
	options.key = watch->prefix;
	options.prefix = true;
	options.from = watch->known.version + 1;
	options.changed = key_changed;
	options.context = watch;
	if (watch->keys == nullptr)
		watch->keys = clusterd_watch_create(watch->watcher.client, &options);
	if (watch->is_outdated)
		ask(&watch->watcher);
	watch->is_outdated = false;
}

static void ask(struct watcher *watcher)
{
	struct clusterd_election_watch *watch = (struct clusterd_election_watch *)watcher;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ListKeys body = CLUSTERD__WIRE__LIST_KEYS__INIT;
	body.prefix = watch->prefix;
	body.after = watch->scan.after != nullptr ? (char *)(uintptr_t)watch->scan.after : body.after;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_LIST_KEYS;
	message.list_keys = &body;
	watcher->request = request_begin(watcher->client, &message, SLICE(""), CLUSTERD_NO_TIMEOUT, take_page, watch);
}

static void watch_free(struct watcher *watcher)
{
	struct clusterd_election_watch *watch = (struct clusterd_election_watch *)watcher;
	clusterd_watch_destroy(watch->keys);
	scan_finish(&watch->known);
	scan_finish(&watch->scan);
	mem_free(watch->name);
	mem_free(watch->prefix);
	mem_free(watch);
}

struct clusterd_election_watch *clusterd_election_watch_create(struct clusterd_client *client, const char *name,
                                                               bool is_group, clusterd_leader_told *told, void *context)
{
	static const struct watcher_kind kind = {ask, end, watch_free, false};
	struct clusterd_election_watch *watch = mem_zero(sizeof *watch);
	assert(name != nullptr && told != nullptr);
	watcher_init(&watch->watcher, &kind, client);
	watch->name = mem_string(name);
	watch->prefix = mem_format("election/%s/", name);
	watch->scope = is_group ? ONE_GROUP : ONE_ELECTION;
	watch->told = told;
	watch->context = context;
	ask(&watch->watcher);
	return watch;
}

void clusterd_election_watch_destroy(struct clusterd_election_watch *watch)
{
	watcher_destroy((struct watcher *)watch);
}

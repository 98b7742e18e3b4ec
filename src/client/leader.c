/* The search for the leader among a client's addresses; see leader.h. */
#include "client/leader.h"

#include "base/arena.h"
#include "base/json.h"
#include "base/memory.h"
#include "client/search.h"
#include "net/address.h"
#include "wire/message.h"

#include <stdio.h>
#include <string.h>

/* Before a search. A worker that moved twice in quick succession could be reported to the leader in the wrong order. */
#define SETTLE_MS 250
#define RETRY_MIN_MS 1000
#define RETRY_MAX_MS 64000

struct leader {
	struct link_base *base;
	const struct leader_handler *handler;
	void *context;
	struct link *main_link;
	char name[CONNECTION_NAME_MAX + 1]; /* of the leader; "": unknown, or the node of the main link */
	struct search search;
	struct link *chosen; /* NULL: none */
	struct timer timer;  /* for the next search */
	msec retry;
};

struct status {
	char node[CONNECTION_NAME_MAX + 1];
	char leader[CONNECTION_NAME_MAX + 1];
	uint64_t seen;
};

void leader_ask_status(struct link *link, uint32_t stream, uint64_t seen)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Status body = CLUSTERD__WIRE__STATUS__INIT;
	body.seen = seen;
	request.consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LOCAL;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	request.status = &body;
	link_send(link, FRAME_REQUEST, stream, &request.base, SLICE(""));
}

/* Names are only compared with each other, so they keep their JSON escapes. */
static void read_name(struct slice json, const char *key, char ret_name[CONNECTION_NAME_MAX + 1])
{
	struct slice value;
	if (json_member(json, slice_of(key), &value) && json_kind(value) == JSON_STRING)
		snprintf(ret_name, CONNECTION_NAME_MAX + 1, "%.*s", (int)value.size - 2, value.data + 1);
}

/* The result is all zero if the node has refused the request. */
static struct status read_status(const struct frame *frame)
{
	struct status status = {0};
	struct arena arena = {0};
	struct error error;
	ProtobufCMessage *message = NULL;
	int code = message_unpack(&clusterd__wire__response__descriptor, frame->message, &arena, &message, &error);
	const Clusterd__Wire__Response *response = (const Clusterd__Wire__Response *)message;
	if (code == 0 && response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_TEXT &&
	    json_check(frame->payload, NULL) == 0 && json_kind(json_trim(frame->payload)) == JSON_OBJECT) {
		status.seen = response->text->seen;
		read_name(json_trim(frame->payload), "node", status.node);
		read_name(json_trim(frame->payload), "leader", status.leader);
	}
	arena_finish(&arena);
	return status;
}

static void search_later(struct leader *leader)
{
	timers_set(&leader->base->timers, &leader->timer, leader->base->now + leader->retry);
	leader->retry = backoff_next(leader->retry, 0, RETRY_MAX_MS);
}

static void stop_search(struct leader *leader)
{
	timers_set(&leader->base->timers, &leader->timer, MSEC_NEVER);
	search_stop(&leader->search);
}

static void ask_candidate(struct link *link)
{
	leader_ask_status(link, LEADER_STREAM, 0);
}

static bool is_leader(void *context, const struct frame *response)
{
	const struct leader *leader = context;
	struct status status = read_status(response);
	return strcmp(status.node, leader->name) == 0 && strcmp(status.leader, leader->name) == 0;
}

static void chosen_has_frame(void *context, const struct frame *frame)
{
	struct leader *leader = context;
	if (leader->handler->frame != NULL)
		leader->handler->frame(leader->context, frame);
}

static void chosen_was_lost(void *context, const struct error *error, bool all)
{
	(void)error;
	(void)all;
	leader_drop(context);
}

static void found(void *context, struct link *take_link)
{
	static const struct link_handler handler = {NULL, chosen_has_frame, chosen_was_lost};
	struct leader *leader = context;
	leader->chosen = take_link;
	link_set_handler(take_link, &handler, leader);
	stop_search(leader);
	leader->handler->found(leader->context);
}

static const struct search_handler search_handler = {ask_candidate, is_leader, found};

static void search(void *context)
{
	struct leader *leader = context;
	search_start(&leader->search, leader->main_link, false);
	search_later(leader);
}

static void change_leader(struct leader *leader, const char *name)
{
	if (strcmp(name, leader->name) == 0)
		return;
	snprintf(leader->name, sizeof leader->name, "%s", name);
	leader_drop(leader);
	stop_search(leader);
	leader->retry = RETRY_MIN_MS;
	if (name[0] != '\0')
		timers_set(&leader->base->timers, &leader->timer, leader->base->now + SETTLE_MS);
}

struct leader *leader_create(struct link_base *base, Clusterd__Wire__Role role, const struct leader_handler *handler,
                             void *context)
{
	if (base->address_count < 2)
		return NULL;
	struct leader *leader = mem_zero(sizeof *leader);
	leader->base = base;
	leader->search = (struct search){.base = base, .role = role, .handler = &search_handler, .context = leader};
	leader->handler = handler;
	leader->context = context;
	leader->timer = (struct timer){.call = search, .context = leader};
	return leader;
}

void leader_destroy(struct leader *leader)
{
	if (leader == NULL)
		return;
	link_destroy(leader->chosen);
	stop_search(leader);
	mem_free(leader);
}

void leader_watch(struct leader *leader, struct link *main_link)
{
	if (leader == NULL)
		return;
	leader->main_link = main_link;
	if (address_is_file(link_address(main_link)))
		change_leader(leader, "");
	else
		leader_ask_status(main_link, LEADER_STREAM, 0);
}

bool leader_take_frame(struct leader *leader, const struct frame *frame)
{
	if (leader == NULL || frame->type != FRAME_RESPONSE || frame->stream != LEADER_STREAM)
		return false;
	struct status status = read_status(frame);
	if (status.seen != 0)
		leader_ask_status(leader->main_link, LEADER_STREAM, status.seen);
	/* A node that knows no leader may itself be cut off, so that changes nothing. */
	if (status.leader[0] != '\0')
		change_leader(leader, strcmp(status.leader, status.node) != 0 ? status.leader : "");
	return true;
}

struct link *leader_link(const struct leader *leader)
{
	return leader != NULL ? leader->chosen : NULL;
}

void leader_drop(struct leader *leader)
{
	if (leader_link(leader) == NULL)
		return;
	link_destroy(leader->chosen);
	leader->chosen = NULL;
	search_later(leader);
	leader->handler->lost(leader->context);
}

struct link *leader_release(struct leader *leader)
{
	struct link *link = leader->chosen;
	leader->chosen = NULL;
	leader->name[0] = '\0';
	return link;
}

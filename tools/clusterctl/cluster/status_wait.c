/* Waits until a node is ready, has its vote and its stored files if it is a server, and has the first copy of a store that it has
 * loaded. Only then may another node be stopped or wiped. */
#include "ask.h"
#include "copies.h"

#include "base/size_text.h"

#include <limits.h>

#define PROGRESS_MS 1000
#define BLIND_POLLS_MAX 300 /* Work that cannot show its progress counts as progress for this many polls. */
#define VOTE_POLLS_MAX 15   /* The leader waits ten seconds before it gives away the vote of an absent server. */
#define WHOLE_STORE 1000000

/* The least that has remained so far. A transfer that keeps starting again makes no progress. */
struct remaining {
	long long catalog_bytes, entries, files, bytes, store;
	unsigned install_polls, search_polls, vote_polls;
};

static bool has_joined(struct slice status)
{
	return json_get_bool(status, "ready") && json_kind(json_get(status, "waiting_for")) != JSON_STRING;
}

/* Returns whether the status has this field, and its value is a new low. */
static bool has_fallen(struct slice status, const char *field, long long *least)
{
	struct slice value = json_get(status, field);
	if (json_kind(value) != JSON_NUMBER || json_number(value) >= *least)
		return false;
	*least = json_number(value);
	return true;
}

/* Each of the next three functions prints progress, and returns whether there was any. */
static bool show_catalog_progress(struct slice status, struct remaining *least)
{
	struct slice bytes = json_get(status, "catalog_missing_bytes");
	if (json_kind(bytes) == JSON_NUMBER && json_number(bytes) == 0) {
		if (++least->install_polls == 3)
			fputs("installing the catalog\n", stderr);
		return least->install_polls < BLIND_POLLS_MAX;
	}
	if (has_fallen(status, "catalog_missing_bytes", &least->catalog_bytes))
		fprintf(stderr, "receiving the catalog: %s left\n", SIZE_TEXT(least->catalog_bytes));
	else if (has_fallen(status, "catalog_missing_entries", &least->entries))
		fprintf(stderr, "catching up with the log: %lld entries left\n", least->entries);
	else
		return false;
	return true;
}

static bool show_store_progress(struct context *context, struct slice status, struct remaining *least)
{
	bool answered;
	/* The store is asked for a round now, because its sync_interval may be long. The request has no effect without
	 * the admin role. */
	if (json_is(json_get(status, "waiting_for"), "store"))
		ask_service(context, NULL, "store", "sync", SLICE(""), &answered);
	if (!has_fallen(status, "store_missing_millionths", &least->store))
		return false;
	if (least->store < WHOLE_STORE)
		fprintf(stderr, "copying the store: %.1f %% left\n", 100.0 * (double)least->store / WHOLE_STORE);
	return true;
}

static bool show_file_progress(struct slice status, struct remaining *least)
{
	long long files = json_get_number(status, "files_missing"),
		  bytes = json_get_number(status, "files_missing_bytes");
	if (json_is(json_get(status, "waiting_for"), "file_search")) {
		if (++least->search_polls == 3)
			fputs("searching the catalog for stored files\n", stderr);
		return least->search_polls < BLIND_POLLS_MAX &&
		       json_kind(json_get(status, "files_error")) != JSON_STRING;
	}
	if (files == 0 || (files == least->files && bytes >= least->bytes))
		return false;
	least->files = files;
	least->bytes = bytes;
	fprintf(stderr, "fetching stored files: %lld left (%s)\n", files, SIZE_TEXT(bytes));
	return true;
}

static bool show_progress(struct context *context, struct slice status, struct remaining *least)
{
	bool catalog = show_catalog_progress(status, least);
	bool files = show_file_progress(status, least);
	bool store = show_store_progress(context, status, least);
	bool vote = json_is(json_get(status, "waiting_for"), "vote") && ++least->vote_polls < VOTE_POLLS_MAX;
	return catalog || files || store || vote;
}

int await_status(struct context *context, struct slice *ret_status)
{
	struct waiting waiting = {.context = context};
	struct remaining least = {LLONG_MAX, LLONG_MAX, LLONG_MAX, LLONG_MAX, LLONG_MAX, 0, 0, 0};
	msec progress_at = 0, left = context->timeout;
	int code;
	waiting_time(&waiting);
	do {
		client_set_timeout(context->client, msec_earlier(left, PROGRESS_MS));
		code = try_json(context, REQUEST(status, Status, .wait_ready = true), ret_status);
		if (code != ERR_TIMEOUT)
			break;
		client_set_timeout(context->client, left > 2 * PROGRESS_MS ? left - PROGRESS_MS : PROGRESS_MS);
		code = try_json(context, REQUEST(status, Status, NO_FIELDS), ret_status);
		if (has_joined(*ret_status))
			break;
		if (code == 0 && show_progress(context, *ret_status, &least) && !context->timeout_given)
			progress_at = waiting_time(&waiting);
		left = context->timeout - (waiting_time(&waiting) - progress_at);
	} while (code == 0 && left > 0);
	client_set_timeout(context->client, context->timeout);
	return code != 0 ? report(context) : 0;
}

int check_joined(struct context *context, struct slice status)
{
	const char *problem = json_keep(&context->arena, json_get(status, "problem"));
	const char *failure = json_keep(&context->arena, json_get(status, "files_error"));
	long long files = json_get_number(status, "files_missing");
	fflush(stdout);
	if (has_joined(status) && json_get_number(status, "predecessor_had_store") != 0)
		warn_of_lost_replica(context, json_keep(&context->arena, json_get(status, "node")));
	if (has_joined(status))
		return EXIT_DONE;
	if (!json_get_bool(status, "ready"))
		return FAIL_WITH(EXIT_TIME, "the node is not ready: %s",
		                 problem[0] != '\0' ? problem : "it is still waiting for a leader, or catching up");
	if (files > 0)
		return FAIL_WITH(
			EXIT_TIME,
			"the server still lacks %lld stored file%s (%s), so keep the other servers running%s%s", files,
			files == 1 ? "" : "s", SIZE_TEXT(json_get_number(status, "files_missing_bytes")),
			failure[0] != '\0' ? ": " : "", failure);
	if (json_is(json_get(status, "waiting_for"), "vote"))
		return FAIL_WITH(EXIT_TIME,
		                 "the server has no vote yet, or a voter does not answer it, so keep the other "
		                 "servers running");
	if (json_is(json_get(status, "waiting_for"), "store"))
		return FAIL_WITH(EXIT_TIME, "the node does not have its first copy of the store yet, so keep the other "
		                            "replicas running; the node's log may say why");
	return FAIL_WITH(EXIT_TIME, "the server does not know yet which stored files it needs%s%s",
	                 failure[0] != '\0' ? ": " : "", failure);
}

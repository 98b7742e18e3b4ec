/* The search for a node among a client's addresses; see search.h. */
#include "client/search.h"

#include "net/address.h"

static void close_candidate(struct search_candidate *candidate)
{
	link_destroy(candidate->link);
	candidate->link = NULL;
}

static void candidate_opened(void *context)
{
	struct search_candidate *candidate = context;
	candidate->search->handler->ask(candidate->link);
}

static void candidate_has_frame(void *context, const struct frame *frame)
{
	struct search_candidate *candidate = context;
	struct search *search = candidate->search;
	struct link *link = candidate->link;
	if (!search->handler->accepts(search->context, frame)) {
		close_candidate(candidate);
		return;
	}
	candidate->link = NULL;
	search_stop(search);
	search->handler->found(search->context, link);
}

static void candidate_lost(void *context, const struct error *error, bool all)
{
	(void)error;
	(void)all;
	close_candidate(context);
}

void search_start(struct search *search, const struct link *current, bool with_unix_sockets)
{
	static const struct link_handler handler = {candidate_opened, candidate_has_frame, candidate_lost};
	struct link_base *base = search->base;
	for (size_t i = 0; i < base->address_count; i++) {
		struct search_candidate *candidate = &search->candidates[i];
		if (candidate->link != NULL || i == link_index(current) ||
		    (!with_unix_sockets && address_is_file(base->addresses[i])))
			continue;
		candidate->search = search;
		candidate->link = link_create(base, search->role, &handler, candidate);
		link_start_at(candidate->link, i);
		link_expect(candidate->link, true);
		link_want(candidate->link);
	}
}

void search_stop(struct search *search)
{
	for (size_t i = 0; i < search->base->address_count; i++)
		close_candidate(&search->candidates[i]);
}

/* Both sides of the protocol between replicas. A request starts with its kind:
 *
 *   request                    reply
 *   COMPARE root digest        summary, and the digests of all buckets if the root differs
 *   LIST    buckets, cursor    purged, whether this is the last page, records without values
 *   FETCH   names              purged, the number of names left unanswered, records
 *   RANGE   prefix, from, n    purged, whether more records follow, up to n records in the order of their names
 *   PUSH    records            0, or, if a newer version superseded one of them, the replica's highest timestamp
 */
#include "sync.h"

#include <stdlib.h>
#include <string.h>

/* The simulation uses tiny pages, so that rounds have many steps. */
#ifndef PAGE_RECORDS
#define PAGE_RECORDS 500
#endif
#ifndef PAGE_BYTES
#define PAGE_BYTES 1000000
#endif
#define RECORD_OVERHEAD 48 /* A record needs at most this many bytes besides its name and value. */

enum kind { KIND_COMPARE = 1, KIND_LIST, KIND_FETCH, KIND_PUSH, KIND_RANGE };

static const struct span empty = {"", 0};

static void write_record(struct bytes *out, const struct record *record)
{
	write_string(out, record->name);
	write_number(out, record->timestamp);
	write_number(out, record->origin);
	write_number(out, record->deleted);
	write_string(out, record->value);
}

static bool read_record(struct reader *reader, struct record *record)
{
	if (!reader_has_more(reader))
		return false;
	record->name = read_string(reader);
	record->timestamp = read_number(reader);
	record->origin = read_number(reader);
	record->deleted = read_number(reader) != 0;
	record->value = read_string(reader);
	if (record->name.size == 0 || record->name.size > KEYSPACE_MAX + 1 + KEY_MAX || record->value.size > VALUE_MAX)
		reader->bad = true;
	return !reader->bad;
}

static int end_message(struct replica *replica, const struct reader *reader, struct clusterd_error *error)
{
	if (reader->bad || reader->rest.size != 0)
		replica_fail(replica, CLUSTERD_ERR_INVALID, "malformed message between replicas of the store");
	return replica_end(replica, error);
}

static uint64_t root_digest(const struct replica *replica)
{
	const uint64_t *digests = replica_digests(replica);
	uint64_t root = 0;
	for (uint32_t bucket = 0; bucket < BUCKETS; bucket++)
		root ^= digests[bucket];
	return root;
}

/* Visits the records of the chosen buckets, ordered by bucket and name, from after `cursor` until `*stop` is set. */
static void scan_from(struct replica *replica, const char *chosen, struct span cursor, record_visitor *visit,
                      void *context, const bool *stop)
{
	for (uint32_t bucket = cursor.size != 0 ? bucket_of(cursor) : 0; bucket < BUCKETS && !*stop; bucket++) {
		if (chosen[bucket / 8] >> bucket % 8 & 1)
			replica_scan(replica, bucket, cursor, visit, context);
		cursor = empty;
	}
}

static int compare_positions(const void *left, const void *right)
{
	const struct record *a = left;
	const struct record *b = right;
	int order = (int)bucket_of(a->name) - (int)bucket_of(b->name);
	return order != 0 ? order : span_compare(a->name, b->name);
}

static void merge_records(struct replica *replica, struct reader *reader)
{
	for (struct record record; read_record(reader, &record);) {
		replica_observe(replica, record.timestamp);
		replica_merge(replica, &record);
	}
}

/* The serving side */

static void serve_compare(struct replica *replica, struct reader *request, struct bytes *reply)
{
	summary_write(reply, replica_summary(replica));
	if (read_number(request) != root_digest(replica))
		for (uint32_t bucket = 0; bucket < BUCKETS; bucket++)
			write_number(reply, replica_digests(replica)[bucket]);
}

struct listing {
	struct bytes records;
	size_t count;
	bool full;
};

static bool list_record(void *context, const struct record *record)
{
	struct listing *listing = context;
	write_record(&listing->records, record);
	listing->full = ++listing->count == PAGE_RECORDS;
	return !listing->full;
}

static void serve_list(struct replica *replica, struct reader *request, struct bytes *reply)
{
	struct span chosen = read_string(request);
	struct span cursor = read_string(request);
	if (chosen.size != BUCKETS / 8) {
		request->bad = true;
		return;
	}
	struct listing listing = {0};
	scan_from(replica, chosen.data, cursor, list_record, &listing, &listing.full);
	write_number(reply, replica_summary(replica)->purged);
	write_number(reply, !listing.full);
	bytes_append(reply, listing.records.data, listing.records.size);
	bytes_finish(&listing.records);
}

static void serve_fetch(struct replica *replica, struct reader *request, struct bytes *reply)
{
	struct bytes records = {0};
	uint64_t unanswered = 0;
	while (reader_has_more(request)) {
		struct span name = read_string(request);
		struct record record;
		size_t before = records.size;
		if (unanswered == 0 && replica_find(replica, name, true, &record))
			write_record(&records, &record);
		if (unanswered != 0 || (records.size > PAGE_BYTES && before != 0)) {
			records.size = before;
			unanswered++;
		}
	}
	write_number(reply, replica_summary(replica)->purged);
	write_number(reply, unanswered);
	bytes_append(reply, records.data, records.size);
	bytes_finish(&records);
}

struct naming {
	const struct range *range;
	struct bytes names;
	uint64_t count;
	bool has_more;
};

static bool name_record(void *context, const struct record *record)
{
	struct naming *naming = context;
	const struct range *range = naming->range;
	if (record->name.size < range->prefix.size ||
	    memcmp(record->name.data, range->prefix.data, range->prefix.size) != 0)
		return false;
	naming->has_more = naming->count++ == range->limit ||
	                   (range->last.size != 0 && span_compare(record->name, range->last) > 0);
	if (!naming->has_more)
		write_string(&naming->names, record->name);
	return !naming->has_more;
}

bool sync_read_range(struct replica *replica, const struct range *range, record_visitor *visit, void *context)
{
	struct naming naming = {.range = range};
	struct record record;
	size_t size = 0;
	replica_scan_names(replica, range->from, name_record, &naming);
	for (struct reader names = {.rest = bytes_span(&naming.names)}; reader_has_more(&names);) {
		if (!replica_find(replica, read_string(&names), true, &record))
			break;
		bool is_first = size == 0;
		size += record.name.size + record.value.size + RECORD_OVERHEAD;
		if (size > PAGE_BYTES && !is_first) {
			naming.has_more = true;
			break;
		}
		visit(context, &record);
	}
	bytes_finish(&naming.names);
	return naming.has_more;
}

static bool append_record(void *records, const struct record *record)
{
	write_record(records, record);
	return true;
}

static void serve_range(struct replica *replica, struct reader *request, struct bytes *reply)
{
	struct bytes records = {};
	struct range range = {.prefix = read_string(request)};
	range.from = read_string(request);
	range.limit = read_number(request);
	request->bad |= range.limit == 0 || range.limit > BATCH_MAX;
	bool has_more = !request->bad && sync_read_range(replica, &range, append_record, &records);
	write_number(reply, replica_summary(replica)->purged);
	write_number(reply, has_more);
	bytes_append(reply, records.data, records.size);
	bytes_finish(&records);
}

static void serve_push(struct replica *replica, struct reader *request, struct bytes *reply)
{
	bool superseded = false;
	struct reader again = *request;
	merge_records(replica, request);
	for (struct record record, stored; !superseded && read_record(&again, &record);)
		superseded = !replica_find(replica, record.name, false, &stored) ||
		             record_compare(&stored, &record) > 0;
	write_number(reply, superseded ? replica_stats(replica).highest : 0);
}

int sync_serve(struct replica *replica, struct span request, struct bytes *reply, struct clusterd_error *error)
{
	struct reader reader = {.rest = request};
	replica_begin(replica);
	switch (read_number(&reader)) {
	case KIND_COMPARE:
		serve_compare(replica, &reader, reply);
		break;
	case KIND_LIST:
		serve_list(replica, &reader, reply);
		break;
	case KIND_FETCH:
		serve_fetch(replica, &reader, reply);
		break;
	case KIND_PUSH:
		serve_push(replica, &reader, reply);
		break;
	case KIND_RANGE:
		serve_range(replica, &reader, reply);
		break;
	default:
		reader.bad = true;
	}
	return end_message(replica, &reader, error);
}

/* Reads and writes at a consistency level */

void sync_add_push(struct bytes *request, const struct record *record)
{
	if (request->size == 0)
		write_number(request, KIND_PUSH);
	write_record(request, record);
}

void sync_add_fetch(struct bytes *request, struct span name)
{
	if (request->size == 0)
		write_number(request, KIND_FETCH);
	write_string(request, name);
}

int sync_merge_fetched(struct replica *replica, struct span reply, struct clusterd_error *error)
{
	struct reader reader = {.rest = reply};
	replica_begin(replica);
	read_number(&reader);
	if (read_number(&reader) != 0)
		replica_fail(replica, CLUSTERD_ERR_LIMIT, "the values do not fit into one reply; request fewer keys");
	merge_records(replica, &reader);
	return end_message(replica, &reader, error);
}

void sync_ask_range(struct bytes *request, const struct range *range)
{
	write_number(request, KIND_RANGE);
	write_string(request, range->prefix);
	write_string(request, range->from);
	write_number(request, range->limit);
}

int sync_merge_range(struct replica *replica, struct span reply, struct bytes *last, struct clusterd_error *error)
{
	struct reader reader = {.rest = reply};
	struct record record;
	replica_begin(replica);
	read_number(&reader);
	bool has_more = read_number(&reader) != 0;
	for (struct reader records = reader; has_more && read_record(&records, &record);)
		if (!reader_has_more(&records) && (last->size == 0 || span_compare(record.name, bytes_span(last)) < 0))
			bytes_assign(last, record.name);
	merge_records(replica, &reader);
	return end_message(replica, &reader, error);
}

bool sync_may_be_deleted(const struct replica *replica, struct span reply, const struct record *record)
{
	struct reader reader = {.rest = reply};
	uint64_t purged = read_number(&reader);
	if (purged <= replica_summary(replica)->purged || purged < record->timestamp)
		return false;
	read_number(&reader);
	for (struct record theirs; read_record(&reader, &theirs);)
		if (span_compare(theirs.name, record->name) == 0)
			return false;
	return true;
}

/* Anti-entropy */

static void compare_digests(const struct replica *replica, struct reader *reply, char *differing)
{
	if (!reader_has_more(reply))
		return;
	for (uint32_t bucket = 0; bucket < BUCKETS; bucket++)
		if (read_number(reply) != replica_digests(replica)[bucket])
			differing[bucket / 8] = (char)(differing[bucket / 8] | 1 << bucket % 8);
}

static void take_digests(struct round *round, struct replica *replica, struct reader *reply)
{
	size_t count;
	summary_read(reply, &round->summary);
	const struct progress *entries = summary_entries(&round->summary, &count);
	for (size_t i = 0; i < count; i++) {
		replica_observe(replica, entries[i].timestamp);
		replica_introduce(replica, entries[i].origin);
	}
	bytes_assign(&round->wanted, replica_damaged(replica));
	round->listed_all = !reader_has_more(reply);
	compare_digests(replica, reply, round->differing);
}

/* Compares the local records with a page of the peer's. */
struct sweep {
	const struct round *round;
	struct record page[PAGE_RECORDS];
	size_t count;
	bool past_page;
	struct bytes deleted; /* local records that the peer has seen and no longer has */
};

static bool sweep_record(void *context, const struct record *record)
{
	struct sweep *sweep = context;
	sweep->past_page = !sweep->round->listed_all && compare_positions(record, &sweep->page[sweep->count - 1]) > 0;
	if (sweep->past_page)
		return false;
	if (record->deleted || !summary_covers(&sweep->round->summary, record))
		return true;
	const struct record *theirs = bsearch(record, sweep->page, sweep->count, sizeof *record, compare_positions);
	if (theirs == NULL || record_compare(theirs, record) < 0)
		write_record(&sweep->deleted, record);
	return true;
}

static void take_page(struct round *round, struct replica *replica, struct reader *reply)
{
	struct sweep *sweep = allocate(sizeof *sweep);
	sweep->round = round;
	round->summary.purged = read_number(reply);
	round->listed_all = read_number(reply) != 0;
	while (sweep->count < PAGE_RECORDS && read_record(reply, &sweep->page[sweep->count]))
		sweep->count++;
	if (sweep->count == 0 && !round->listed_all)
		reply->bad = true;
	if (!reply->bad)
		scan_from(replica, round->differing, bytes_span(&round->cursor), sweep_record, sweep,
		          &sweep->past_page);
	struct reader deleted = {.rest = bytes_span(&sweep->deleted)};
	for (struct record record; read_record(&deleted, &record);)
		replica_discard(replica, &record);
	for (size_t i = 0; i < sweep->count; i++)
		if (replica_wants(replica, &sweep->page[i]))
			write_string(&round->wanted, sweep->page[i].name);
	if (sweep->count != 0)
		bytes_assign(&round->cursor, sweep->page[sweep->count - 1].name);
	bytes_finish(&sweep->deleted);
	free(sweep);
}

static void take_records(struct round *round, struct replica *replica, struct reader *reply)
{
	round->summary.purged = read_number(reply);
	uint64_t unanswered = read_number(reply);
	merge_records(replica, reply);
	uint64_t count = 0;
	struct reader names = {.rest = bytes_span(&round->wanted)};
	for (struct reader all = names; reader_has_more(&all); count++)
		read_string(&all);
	if (unanswered >= count)
		reply->bad = true;
	for (; count > unanswered; count--)
		read_string(&names);
	memmove(round->wanted.data, names.rest.data, names.rest.size);
	round->wanted.size = names.rest.size;
}

static void next_request(struct round *round, struct replica *replica, struct bytes *request)
{
	request->size = 0;
	if (round->phase == ROUND_NEW) {
		round->phase = ROUND_COMPARING;
		write_number(request, KIND_COMPARE);
		write_number(request, root_digest(replica));
	} else if (round->wanted.size != 0) {
		round->phase = ROUND_FETCHING;
		write_number(request, KIND_FETCH);
		bytes_append(request, round->wanted.data, round->wanted.size);
	} else if (!round->listed_all) {
		round->phase = ROUND_LISTING;
		write_number(request, KIND_LIST);
		write_string(request, (struct span){round->differing, sizeof round->differing});
		write_string(request, bytes_span(&round->cursor));
	} else {
		round->phase = ROUND_COMPLETE;
		replica_adopt(replica, &round->summary);
	}
}

int round_step(struct round *round, struct replica *replica, struct span reply, struct bytes *request,
               struct clusterd_error *error)
{
	struct reader reader = {.rest = reply};
	replica_begin(replica);
	if (round->phase == ROUND_COMPARING)
		take_digests(round, replica, &reader);
	else if (round->phase == ROUND_LISTING)
		take_page(round, replica, &reader);
	else if (round->phase == ROUND_FETCHING)
		take_records(round, replica, &reader);
	next_request(round, replica, request);
	return end_message(replica, &reader, error);
}

void round_finish(struct round *round)
{
	bytes_finish(&round->summary.vector);
	bytes_finish(&round->cursor);
	bytes_finish(&round->wanted);
	*round = (struct round){0};
}

/* Handing over */

static void push_page(struct offer *offer, struct replica *replica, struct bytes *request)
{
	struct listing listing = {0};
	scan_from(replica, offer->differing, bytes_span(&offer->cursor), list_record, &listing, &listing.full);
	struct reader listed = {.rest = bytes_span(&listing.records)};
	for (struct record version, record; read_record(&listed, &version);) {
		size_t before = request->size;
		if (!replica_find(replica, version.name, true, &record))
			break;
		sync_add_push(request, &record);
		if (request->size > PAGE_BYTES && before != 0) {
			request->size = before;
			break;
		}
		bytes_assign(&offer->cursor, version.name);
	}
	bytes_finish(&listing.records);
}

int offer_step(struct offer *offer, struct replica *replica, struct span reply, struct bytes *request,
               struct clusterd_error *error)
{
	struct reader reader = {.rest = offer->phase == OFFER_COMPARING ? reply : empty};
	request->size = 0;
	replica_begin(replica);
	if (offer->phase == OFFER_COMPARING) {
		struct summary summary = {0};
		summary_read(&reader, &summary);
		bytes_finish(&summary.vector);
		compare_digests(replica, &reader, offer->differing);
	}
	if (offer->phase == OFFER_NEW) {
		offer->phase = OFFER_COMPARING;
		write_number(request, KIND_COMPARE);
		write_number(request, root_digest(replica));
	} else {
		offer->phase = OFFER_PUSHING;
		push_page(offer, replica, request);
	}
	return end_message(replica, &reader, error);
}

void offer_finish(struct offer *offer)
{
	bytes_finish(&offer->cursor);
	*offer = (struct offer){0};
}

/* The parts of replica.h that need no file: the order of records, and summaries. */
#include "replica.h"

uint32_t bucket_of(struct span name)
{
	return (uint32_t)(span_hash(name) % BUCKETS);
}

int record_compare(const struct record *left, const struct record *right)
{
	int order = clusterd_clock_compare(left->timestamp, left->origin, right->timestamp, right->origin);
	return order != 0 ? order : left->deleted - right->deleted;
}

struct progress *summary_entries(const struct summary *summary, size_t *ret_count)
{
	*ret_count = summary->vector.size / sizeof(struct progress);
	return (void *)summary->vector.data;
}

struct progress *summary_find(const struct summary *summary, uint64_t origin)
{
	size_t count;
	struct progress *entries = summary_entries(summary, &count);
	for (size_t i = 0; i < count; i++)
		if (entries[i].origin == origin)
			return &entries[i];
	return NULL;
}

/* The vector alone would do, were it not for a file restored from a backup: its vector claims the writes that it made
 * after the backup. Those are newer than `purged`, so it takes them back instead of declaring them deleted. */
bool summary_covers(const struct summary *summary, const struct record *record)
{
	if (record->timestamp > summary->purged)
		return false;
	const struct progress *progress = summary_find(summary, record->origin);
	return progress != NULL && record->timestamp <= progress->timestamp;
}

void summary_write(struct bytes *out, const struct summary *summary)
{
	size_t count;
	const struct progress *entries = summary_entries(summary, &count);
	write_number(out, summary->purged);
	write_number(out, count);
	for (size_t i = 0; i < count; i++) {
		write_number(out, entries[i].origin);
		write_number(out, entries[i].timestamp);
	}
}

void summary_read(struct reader *reader, struct summary *summary)
{
	summary->purged = read_number(reader);
	summary->vector.size = 0;
	for (uint64_t count = read_number(reader); count > 0 && !reader->bad; count--) {
		struct progress progress;
		progress.origin = read_number(reader);
		progress.timestamp = read_number(reader);
		bytes_append(&summary->vector, &progress, sizeof progress);
	}
}

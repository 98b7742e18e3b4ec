/* See volume_stamp.h. */
#include "records/volume_stamp.h"

#include "base/json_reader.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

static_assert(21 + VOLUME_STAMP_VERSIONS * 38 <= VOLUME_STAMP_SIZE, "the longest text fits");

enum volume_verdict volume_judge(struct volume_version expected, const struct volume_copy *copy)
{
	const struct volume_version *versions = copy->stamp.versions;
	if (!copy->exists)
		return VOLUME_MISSING;
	if (copy->outdated)
		return VOLUME_OUTDATED;
	if (expected.id == 0)
		return VOLUME_CURRENT;
	for (size_t i = 0; i < VOLUME_STAMP_VERSIONS; i++) {
		if (versions[i].id == expected.id)
			return versions[i].counter >= expected.counter ? VOLUME_CURRENT : VOLUME_BEHIND;
	}
	return versions[0].id != 0 ? VOLUME_OTHER : VOLUME_UNSTAMPED;
}

const char *volume_verdict_text(enum volume_verdict verdict)
{
	static const char *const texts[] = {
		[VOLUME_CURRENT] = "",
		[VOLUME_MISSING] = "is missing",
		[VOLUME_OUTDATED] = "is an outdated copy",
		[VOLUME_BEHIND] = "is an earlier state of the volume",
		[VOLUME_OTHER] = "is a different copy",
		[VOLUME_UNSTAMPED] = "has no stamp, or lacks the disk that was mounted there",
	};
	return texts[verdict];
}

/* A successor on another node shows that the catalog was restored from before a move. One that was never used shows
 * nothing, because that move may have failed. */
bool volume_stamp_advances(struct volume_version expected, const struct volume_copy *copy, bool on_its_node)
{
	struct volume_version found = copy->stamp.versions[0];
	if (found.id == 0 || volume_judge(expected, copy) != VOLUME_CURRENT)
		return false;
	if (found.id == expected.id)
		return on_its_node && found.counter > expected.counter;
	return on_its_node || (expected.id != 0 && found.counter > 0);
}

static void add_version(struct volume_stamp *stamp, struct volume_version version)
{
	size_t i = 0;
	while (i < VOLUME_STAMP_VERSIONS && stamp->versions[i].id != 0 && stamp->versions[i].id != version.id)
		i++;
	if (i < VOLUME_STAMP_VERSIONS && version.counter >= stamp->versions[i].counter)
		stamp->versions[i] = version;
}

/* A replaced copy was given up with the recorded counter. The current one is also written to between two counts. */
bool volume_may_be_newer(const struct volume_stamp *catalog, const struct volume_copy *copy)
{
	struct volume_version found = copy->stamp.versions[0];
	if (!copy->exists || copy->outdated || found.id == 0)
		return false;
	for (size_t i = 0; i < VOLUME_STAMP_VERSIONS; i++) {
		uint64_t known = catalog->versions[i].counter;
		if (catalog->versions[i].id == found.id)
			return i == 0 ? found.counter >= known : found.counter > known;
	}
	return true;
}

struct volume_stamp volume_stamp_with(const struct volume_stamp *catalog, struct volume_version other)
{
	struct volume_stamp stamp = {catalog->used_ms, {catalog->versions[0]}};
	add_version(&stamp, other);
	for (size_t i = 1; i < VOLUME_STAMP_VERSIONS; i++)
		add_version(&stamp, catalog->versions[i]);
	return stamp;
}

struct volume_stamp volume_stamp_of_backup(const struct volume_stamp *catalog)
{
	struct volume_stamp stamp = {0};
	for (size_t i = 1; i < VOLUME_STAMP_VERSIONS; i++)
		stamp.versions[i - 1] = catalog->versions[i];
	return stamp;
}

struct volume_stamp volume_stamp_renew(const struct volume_stamp *disk, const struct volume_stamp *catalog, uint64_t id)
{
	struct volume_stamp stamp = {.versions = {{id, 0}}};
	assert(id != 0);
	for (size_t i = 0; i < VOLUME_STAMP_VERSIONS; i++) {
		add_version(&stamp, catalog->versions[i]);
		add_version(&stamp, disk->versions[i]);
	}
	return stamp;
}

static bool take_char(struct slice *rest, char wanted)
{
	bool found = rest->size > 0 && rest->data[0] == wanted;
	if (found)
		*rest = (struct slice){rest->data + 1, rest->size - 1};
	return found;
}

static uint64_t take_number(struct slice *rest, size_t base)
{
	static const char digits[] = "0123456789abcdef";
	uint64_t number = 0;
	for (const char *digit; rest->size > 0 && (digit = memchr(digits, rest->data[0], base)) != NULL;) {
		number = number * base + (uint64_t)(digit - digits);
		take_char(rest, *digit);
	}
	return number;
}

struct volume_stamp volume_stamp_parse(struct slice text)
{
	struct volume_stamp stamp = {.used_ms = take_number(&text, 10)};
	for (size_t i = 0; i < VOLUME_STAMP_VERSIONS && take_char(&text, ' '); i++) {
		stamp.versions[i].id = take_number(&text, 16);
		if (stamp.versions[i].id == 0 || !take_char(&text, ':'))
			return (struct volume_stamp){0};
		stamp.versions[i].counter = take_number(&text, 10);
	}
	return text.size == 0 ? stamp : (struct volume_stamp){0};
}

char *volume_stamp_print(const struct volume_stamp *stamp, char ret_text[VOLUME_STAMP_SIZE])
{
	size_t size = (size_t)snprintf(ret_text, VOLUME_STAMP_SIZE, "%" PRIu64, stamp->used_ms);
	for (size_t i = 0; i < VOLUME_STAMP_VERSIONS && stamp->versions[i].id != 0; i++)
		size += (size_t)snprintf(ret_text + size, VOLUME_STAMP_SIZE - size, " %016" PRIx64 ":%" PRIu64,
		                         stamp->versions[i].id, stamp->versions[i].counter);
	return ret_text;
}

struct volume_copy volume_copy_parse(struct slice entry)
{
	struct buffer text = BUFFER_EMPTY;
	struct volume_copy copy = {.exists = true, .outdated = json_get_bool(entry, "outdated")};
	copy.stamp = volume_stamp_parse(slice_of(json_get_text(entry, "stamp", &text)));
	buffer_finish(&text);
	return copy;
}

struct volume_copy volume_copy_find(struct slice list_of_job, const char *name, uint32_t task)
{
	JSON_EACH (entry, list_of_job) {
		if (json_is(json_get(entry, "name"), name) && json_get_number(entry, "task") == task)
			return volume_copy_parse(entry);
	}
	return (struct volume_copy){0};
}

/* The memory table in front of kv and kv_change. Private to this directory.
 *
 * Writes of a transaction collect here, and keys.c writes them to SQLite at commit: each key once, in key order. This
 * file is only the container. A zeroed buffer is empty. */
#ifndef CLUSTERD_CATALOG_KEY_BUFFER_H
#define CLUSTERD_CATALOG_KEY_BUFFER_H

#include "base/arena.h"
#include "catalog/catalog.h"

/* These members of struct catalog_key and struct catalog_change can be read without the value. */
/* clang-format off */
#define KEY_STAT_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, version, number) NEXT(uint64_t, lease, optional) NEXT(uint64_t, created, number)
#define CHANGE_SIZE_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, key.version, number, "version") NEXT(uint64_t, seq, number) NEXT(uint64_t, bytes, number)
/* clang-format on */

/* The latest state of a key that the transaction has written.
 *
 * A plain put does not read the key's stored row, although it keeps that row's `created` and ends its lease. If it is
 * the first write of the key, both are found later: when the key is read, or by the statement that writes it. */
struct buffered_key {
	struct catalog_key row;
	uint64_t stored_created; /* while `unread`: the value to use if there is no stored row */
	uint64_t stored_lease;
	uint32_t hash;
	bool deleted;
	bool unread;   /* the two stored_ fields are not known yet */
	bool inherits; /* row.created is stored_created */
};

struct buffered_change {
	struct catalog_key key;
	uint64_t bytes;
	struct buffered_key *inherits; /* key.created is its stored_created; NULL: it is known */
};

struct ordered_key {
	uint64_t start; /* the first 8 bytes, which decide most comparisons */
	struct buffered_key *key;
};

struct key_buffer {
	struct arena arena;
	struct buffered_key **slots; /* open addressing */
	size_t slot_count;
	struct ordered_key *keys;
	size_t key_count, key_capacity;
	size_t sorted_count;
	struct buffered_change *changes;
	size_t change_count, change_capacity;
	uint64_t first_seq;     /* of changes[0] */
	uint64_t delete_before; /* changes with a lower seq are deleted */
};

void key_buffer_finish(struct key_buffer *buffer); /* leaves it empty and usable */
struct buffered_key *key_buffer_find(const struct key_buffer *buffer, struct slice key);
/* Finds the key, or adds it with all other fields zero. */
struct buffered_key *key_buffer_get(struct key_buffer *buffer, struct slice key, bool *ret_added);
struct slice key_buffer_copy(struct key_buffer *buffer, struct slice value); /* NULL stays NULL */
/* Sorts `keys` by their bytes, and returns the position of the first that is not less than `from`. */
size_t key_buffer_seek(struct key_buffer *buffer, struct slice from);
/* Whether it is time to commit. The buffer takes further writes all the same. */
bool key_buffer_full(const struct key_buffer *buffer);

/* The version and byte count of the latest changes, stored or buffered. With these, deciding which changes to delete
 * needs no SQL. */
struct change_size {
	uint64_t version, bytes;
};

struct change_sizes {
	struct change_size *items;
	size_t head, count, capacity; /* items[head] to items[count - 1] are in use */
	uint64_t first_seq;           /* of items[head] */
};

uint64_t change_sizes_end(const struct change_sizes *sizes); /* the seq after the last */
const struct change_size *change_sizes_find(const struct change_sizes *sizes, uint64_t seq);
/* May forget old changes, but none from `keep_from` on. */
void change_sizes_add(struct change_sizes *sizes, struct change_size size, uint64_t keep_from);
void change_sizes_drop(struct change_sizes *sizes, uint64_t before);

#endif

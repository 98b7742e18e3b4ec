/* The contents of one nftables table, and the script that takes the kernel from one such state to the next.
 *
 * A transaction is atomic for each chain and each lookup, but not for a packet. A packet that has entered the old rules
 * looks up their sets in the new state, where a replaced set is empty. So a script leaves alone whatever has not changed:
 * it adds and deletes single elements, and rewrites only the chains that differ. */
#ifndef CLUSTERD_OVERLAY_NFT_TABLE_H
#define CLUSTERD_OVERLAY_NFT_TABLE_H

#include "base/buffer.h"
#include "base/name_map.h"

/* All zero is a table of which nothing is known. */
struct nft_table {
	struct buffer name;
	struct buffer variables; /* These are lines that begin with `define`. */
	struct buffer hooks;     /* These chains never change while the table exists. */
	struct nft_part *first;  /* These are the sets, maps and other chains, each after those that it uses. */
	struct nft_part *last;
	struct name_map parts;
};

/* `type` is that of a map if it has a colon. Each element ends with a comma, and may be repeated. This finishes
 * `elements`. A map of verdicts must be in every state of its table. */
void nft_add_set(struct nft_table *table, const char *name, const char *type, struct buffer *elements);
/* Each rule ends with a semicolon. This finishes `rules`. It does nothing else if the table has such a chain. */
void nft_add_chain(struct nft_table *table, const char *name, struct buffer *rules);
void nft_table_finish(struct nft_table *table); /* leaves it all zero */

/* Appends an idempotent script that replaces whatever the kernel has under the table's name. */
void nft_write_whole(const struct nft_table *table, struct buffer *out);
/* Appends a script that needs the kernel to have `from`, or nothing if the two are equal. It returns false instead if
 * their names, variables or hooks differ. */
bool nft_write_changes(const struct nft_table *from, const struct nft_table *to, struct buffer *out);

#endif

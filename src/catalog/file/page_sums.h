/* Checksums for the pages of catalog.db, which has none of its own. They are kept in catalog.db-sums.
 *
 * Any program may checkpoint the catalog, so the sums cannot be updated together with the pages. But a checkpoint only
 * writes pages that the WAL holds, and the WAL gets a new salt whenever it is reused. The file therefore records a salt:
 * as long as the WAL has that salt, every page that is not in the WAL must match its sum. Under another salt, or if the
 * file is missing or damaged, it proves nothing and is written again.
 *
 * A clean stop removes the WAL. The sums then hold for as long as catalog.db keeps its modification time. */
#ifndef CLUSTERD_CATALOG_FILE_PAGE_SUMS_H
#define CLUSTERD_CATALOG_FILE_PAGE_SUMS_H

#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>

/* One reading of the catalog, which verifies the sums if they apply and records new ones otherwise. */
struct page_pass;

/* The salt of the WAL; 0 if it has none. `path` is that of catalog.db, here and below. */
uint64_t page_sums_salt(const char *path);

/* `catalog` is borrowed: closing a descriptor of catalog.db would release SQLite's locks. NULL if the WAL is empty. */
struct page_pass *page_pass_begin(const char *path, int catalog);
/* Reads one MiB. Returns false when nothing is left to do. */
bool page_pass_step(struct page_pass *pass);
/* ERR_CORRUPT if a page has changed. */
int page_pass_conclude(struct page_pass *pass, struct error *error);
void page_pass_destroy(struct page_pass *pass);

/* After the catalog was closed. `wal` was opened before that. */
void page_sums_keep(const char *path, int catalog, int wal);
/* Records that the catalog is damaged, until it is replaced. Closing the catalog removes the WAL, and the evidence. */
void page_sums_condemn(const char *path);
/* While the catalog is closed. ERR_CORRUPT if it was condemned or, with `read_pages`, if a page has changed. */
int page_sums_check(const char *path, bool read_pages, struct error *error);

#endif

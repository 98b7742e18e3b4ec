#include "command.h"
#include "markers.h"

#include "base/memory.h"

#include <inttypes.h>
#include <uthash.h>

/* The catalog as a service: tables, and what changes in them. */

/* A row that the reader has. */
struct printed_row {
	struct row_key {
		char table[24];
		uint64_t id;
	} key;
	uint64_t listing; /* the value of `listings` when it was last printed */
	UT_hash_handle hh;
};

struct catalog_watch {
	struct printed_row *rows;
	uint64_t listings; /* how often the watch has begun */
	uint64_t left; /* lines to be printed */
	bool over;
	struct clusterd_error error;
};

int run_catalog_list(struct context *context, const struct arguments *arguments)
{
	struct clusterd_error error;
	char *rows;
	int code = need_client(context);
	if (code != 0)
		return code;
	struct clusterd_client *library = client_library(context->client);
	if (clusterd_catalog_list(library, arguments->values[0], &rows, timeout_of(context), &error) != 0)
		return report_failure(context, &error);
	output_objects(context->form, slice_of(rows), stdout);
	clusterd_free(rows);
	return EXIT_DONE;
}

static void forget_row(struct catalog_watch *watch, struct printed_row *row)
{
	HASH_DELETE(hh, watch->rows, row);
	mem_free(row);
}

static void note_row(struct catalog_watch *watch, const struct clusterd_catalog_change *change)
{
	struct row_key key = {.id = change->id};
	struct printed_row *row;
	snprintf(key.table, sizeof key.table, "%s", change->table);
	HASH_FIND(hh, watch->rows, &key, sizeof key, row);
	if (row == NULL) {
		row = mem_zero(sizeof *row);
		row->key = key;
		HASH_ADD(hh, watch->rows, key, sizeof key, row);
	}
	row->listing = watch->listings;
	if (change->row == NULL)
		forget_row(watch, row);
}

static void print_change(void *of, const struct clusterd_catalog_change *change, const struct clusterd_error *error)
{
	struct catalog_watch *watch = of;
	if (error != NULL)
		watch->error = *error;
	if (error != NULL || watch->left == 0) {
		watch->over = true;
		return;
	}
	watch->left--;
	printf("{\"index\":%" PRIu64 ",\"table\":\"%s\",\"id\":%" PRIu64 ",\"row\":%.*s}\n", change->index, change->table, change->id,
	       change->row != NULL ? (int)change->row_size : 4, change->row != NULL ? change->row : "null");
	watch->over = watch->left == 0;
	note_row(watch, change);
}

/* The rows that a new listing lacks were deleted in the changes that the watch has missed. */
static void print_missed_deletions(struct catalog_watch *watch, uint64_t index)
{
	struct printed_row *row;
	struct printed_row *next;
	HASH_ITER (hh, watch->rows, row, next) {
		struct clusterd_catalog_change change = {.index = index, .table = row->key.table, .id = row->key.id};
		if (row->listing != watch->listings && !watch->over)
			print_change(watch, &change, NULL);
	}
}

int run_catalog_watch(struct context *context, const struct arguments *arguments)
{
	struct catalog_watch watch = {.left = UINT64_MAX};
	struct clusterd_catalog_watch_options options = CLUSTERD_CATALOG_WATCH_OPTIONS;
	bool again = true;
	options.tables = arguments->values;
	options.table_count = (size_t)arguments->value_count;
	options.told = print_change;
	options.context = &watch;
	if (!flag_number(arguments, "--from", &options.from))
		return EXIT_USAGE;
	if (!flag_number(arguments, "--count", &watch.left))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0)
		return code;
	struct clusterd_client *library = client_library(context->client);
	struct markers markers;
	markers_init(&markers, context, arguments);
	while (again && watch.left > 0) {
		struct clusterd_catalog_watch *watches = clusterd_catalog_watch_create(library, &options);
		watch.over = false;
		watch.error.code = 0;
		watch.listings++;
		for (bool listed = false; !watch.over && client_follow(context->client);) {
			uint64_t next = clusterd_catalog_watch_index(watches);
			if (!listed && next != 0)
				print_missed_deletions(&watch, next - 1);
			listed = next != 0;
		}
		clusterd_catalog_watch_destroy(watches);
		/* Too much has changed since: it begins anew with the state. */
		again = watch.error.code == CLUSTERD_ERR_COMPACTED && options.from == 0;
	}
	markers_finish(&markers);
	while (watch.rows != NULL)
		forget_row(&watch, watch.rows);
	fflush(stdout);
	return watch.error.code != 0 ? report_failure(context, &watch.error) : EXIT_DONE;
}

/* See recovered_volume.h. The key is that of backup_restored_key. */
#include "recovered_volume.h"

#include "ask.h"
#include "base/arena.h"
#include "base/memory.h"
#include "queries/backups.h"

void recover_accept_volume(struct context *context, const char *job, const char *name, unsigned task)
{
	struct slice row;
	if (try_row(context, SQL(BACKUP_ACCEPTANCE), &row) != 0 || row.size == 0)
		return; /* a caller that cannot read this cannot run `recover` either */
	char *key = mem_format("cluster_backup/restored/%s/%s/%u", job, name, task);
	if (client_ask(context->client, REQUEST(put, Put, .key = key), slice_of(cell_text(context, row, 0)), NULL,
	               &context->error) != 0)
		fprintf(stderr, "warning: `recover` will not know of this choice: %s\n", context->error.text);
	mem_free(key);
}

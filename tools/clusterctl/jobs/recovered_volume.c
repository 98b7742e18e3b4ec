/* See recovered_volume.h. The key is that of backup_restored_key. */
#include "recovered_volume.h"

#include "ask.h"
#include "base/arena.h"
#include "base/memory.h"

void recover_accept_volume(struct context *context, const char *job, const char *name, unsigned task)
{
	static const char sql[] = "SELECT value || ' done' FROM meta WHERE key = 'cluster_id'"
				  " AND EXISTS (SELECT 1 FROM meta WHERE key = 'restored_jobs')";
	struct arena arena = {0};
	struct reply reply;
	if (try_ask(context, QUERY(sql, NULL, 0), &reply) != 0)
		return; /* a caller that cannot read this cannot run `recover` either */
	char *key = mem_format("cluster_backup/restored/%s/%s/%u", job, name, task);
	const char *value = json_keep(&arena, json_at(json_at(reply.payload, 0), 0));
	reply_finish(&reply);
	if (value[0] != '\0' &&
	    client_ask(context->client, REQUEST(put, Put, .key = key), slice_of(value), NULL, &context->error) != 0)
		fprintf(stderr, "warning: `recover` will not know of this choice: %s\n", context->error.text);
	mem_free(key);
	arena_finish(&arena);
}

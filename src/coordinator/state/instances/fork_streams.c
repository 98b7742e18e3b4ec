/* Gives a fork the streams of its origin as they were before the operation from which it continues.
 *
 * The calls whose results it reuses do not run again, so their chunks are copied. Those of the function are copied too,
 * which keeps the order. The function then writes them again in its replay, and chunks.c removes them as after a retry. */
#include "coordinator/state/instances/fork.h"

#include "base/json.h"
#include "catalog/tables/chunks.h"
#include "coordinator/state/instances/chunks.h"

struct fork_chunks {
	struct slice stream;
	struct catalog_chunks row;
	struct fork_chunks *next;
};

struct selection {
	struct fork *fork;
	struct fork_chunks *last;
};

static bool is_copied(const struct fork *fork, const struct catalog_chunks *row)
{
	if (row->ref == 0)
		return row->turn < fork->from_seq;
	return row->ref < fork->first || (row->ref < fork->from && fork_call(fork, row->ref)->reused);
}

static bool select_row(void *context, struct slice stream, const struct catalog_chunks *row)
{
	struct selection *selection = context;
	struct fork *fork = selection->fork;
	struct fork_chunks *last = selection->last;
	if (!is_copied(fork, row))
		return true;
	struct fork_chunks *copy = arena_alloc(&fork->arena, sizeof *copy);
	bool continues = last != NULL && slice_equal(last->stream, stream);
	*copy = (struct fork_chunks){.row = *row};
	copy->stream = continues ? last->stream : (struct slice){arena_string(&fork->arena, stream), stream.size};
	copy->row.values.data = arena_string(&fork->arena, row->values);
	if (last != NULL)
		last->next = copy;
	else
		fork->chunks = copy;
	selection->last = copy;
	return fork_count_bytes(fork, sizeof *copy + row->values.size);
}

int fork_plan_streams(struct fork *fork)
{
	return catalog_chunks_of_instance(fork->machine->catalog, fork->origin.id, select_row,
	                                  &(struct selection){.fork = fork});
}

/* The fork lacks the calls of earlier journals, so its writers say which of their chunks count. */
static int copy_writer(struct fork *fork, uint64_t instance, uint32_t ref)
{
	struct catalog_writer writer = {.turn = 1};
	int code = chunks_successful_attempt(fork->machine, fork->origin.id, ref, &writer.attempt);
	if (code < 0 || writer.attempt == EVERY_ATTEMPT)
		return code < 0 ? code : 0;
	return catalog_writer_put(fork->machine->catalog, instance, ref, &writer);
}

int fork_copy_streams(struct fork *fork, const struct running *running)
{
	struct catalog *catalog = fork->machine->catalog;
	struct catalog_stream stream = {.number = 1};
	struct catalog_writer function = {.attempt = 1};
	bool is_new = fork->machine->version >= FEATURE_CLOSED_STREAMS;
	int code = is_new ? catalog_streams_close_like(catalog, running->id, fork->origin.id, fork->from_seq) : 0;
	for (const struct fork_chunks *copy = fork->chunks; copy != NULL && code == 0; copy = copy->next) {
		struct catalog_chunks row = copy->row;
		row.position = stream.chunks + 1;
		row.turn = row.ref == 0 ? fork_function_seq(fork, row.turn) : 0;
		function.turn = row.turn > function.turn ? row.turn : function.turn;
		stream.chunks += json_count(row.values);
		stream.bytes += row.values.size - 1;
		code = catalog_chunks_put(catalog, running->id, stream.number, &row);
		if (code == 0 && is_new && row.ref != 0)
			code = copy_writer(fork, running->id, row.ref);
		if (code != 0 || (copy->next != NULL && slice_equal(copy->next->stream, copy->stream)))
			continue;
		code = catalog_stream_put(catalog, running->id, copy->stream, &stream);
		stream = (struct catalog_stream){.number = stream.number + 1};
	}
	return code != 0 || function.turn == 0 ? code : catalog_writer_put(catalog, running->id, 0, &function);
}

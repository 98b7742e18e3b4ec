/* A wait for a batch takes several signals in one operation.
 *
 * The signals stay in the instance's queue while the wait is open, so a wait that is cancelled has consumed none. The wait
 * ends when the queue has a full batch, or with whatever is there when its timer fires. Among the function's messages, the
 * batch has the position of the signal that filled it, or that of its timer.
 *
 * The result is a JSON array with an object for each signal. An object has the signal's position, its value and its
 * types, which is all that is needed to queue the signal again. */
#include "coordinator/state/functions/code_internal.h"

#include "catalog/tables/replay.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/signals.h"

#define BATCH_BYTES (1u << 20) /* A batch is full when its values have this size. */

int batch_peek(struct machine *machine, struct call *wait)
{
	struct buffer own = BUFFER_EMPTY;
	int code = catalog_signal_batch(machine->catalog, wait->owner->id, wait->name,
	                                signal_stored_key(machine, wait, &own), wait->batch_max, BATCH_BYTES,
	                                &wait->queued_seq);
	buffer_finish(&own);
	return code;
}

static int take_one(struct machine *machine, const struct call *wait, struct slice key, uint64_t seq,
                    struct json_writer *json)
{
	struct buffer value = BUFFER_EMPTY, types = BUFFER_EMPTY;
	int code = catalog_signal_pop(machine->catalog, wait->owner->id, wait->name, key, &value);
	json_begin_object(json, NULL);
	json_write_uint(json, "seq", seq);
	json_write_raw(json, "value", buffer_slice(&value));
	if (code == 0)
		code = journal_describe_signal(machine, wait, seq, json, &types);
	if (types.size != 0)
		json_write_raw(json, "types", buffer_slice(&types));
	json_end_object(json);
	buffer_finish(&value);
	buffer_finish(&types);
	return code;
}

int batch_give(struct machine *machine, struct call *wait, uint64_t until)
{
	struct buffer own = BUFFER_EMPTY, result = BUFFER_EMPTY;
	struct json_writer json = {.out = &result};
	struct slice key = signal_stored_key(machine, wait, &own);
	uint64_t seq = 0;
	int code = wait->due_ms != 0 ? catalog_timer_delete(machine->catalog, wait->due_ms, wait->owner->id, wait->ref)
	                             : 0;
	wait->attempt = wait->queued_seq = 0;
	json_begin_array(&json, NULL);
	for (uint32_t count = 0; count < wait->batch_max && code == 0; count++) {
		code = catalog_signal_peek(machine->catalog, wait->owner->id, wait->name, key, &seq);
		if (code != 0 || seq == 0 || seq > until)
			break;
		if (count == 0) /* The first signal stands for the batch when the wait gives it back. */
			wait->attempt = seq;
		code = take_one(machine, wait, key, seq, &json);
	}
	json_end_array(&json);
	if (code == 0)
		code = journal_batch(machine, wait, text_create(buffer_slice(&result)));
	wait->owner->code->is.last_message = wait->owner->code->is.latest;
	buffer_finish(&own);
	buffer_finish(&result);
	return code;
}

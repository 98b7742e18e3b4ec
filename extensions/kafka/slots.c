/* Reports a process that keeps others waiting. Without the option process_concurrency, all processes share the bridge's
 * slots, so the calls of one whose consumers are down take all of them until they time out. The catalog is read only
 * while no slot is free. */
#include "bridge.h"

#include <stdlib.h>

#define CHECK_MS 2000
#define WAITING_SQL                                                                                             \
	"SELECT c.process FROM pi_instance AS i CROSS JOIN pi_call AS c ON c.instance = i.id"                   \
	" WHERE i.finished_ms IS NULL AND i.state <> 'paused' AND c.kind = 'process' AND c.state = 'ready' AND" \
	" instr(?1, ',' || c.process || ',') LIMIT 1"

static void waiting_found(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct slots *slots = context;
	struct bridge *bridge = slots->bridge;
	struct slice rows;
	size_t most = 0;
	slots->request = NULL;
	slots->due_ms = bridge->now_ms + CHECK_MS;
	if (error != NULL) {
		bridge_warn(bridge, "cannot look for waiting calls, retrying: %s", error->text);
		return;
	}
	rows.data = clusterd_reply_value(reply, &rows.size);
	struct slice name = json_at(json_at(rows, 0), 0);
	if (!value_is_string(name)) {
		problem_end_slots(bridge);
		return;
	}
	for (size_t i = 1; i < bridge->options.offer_count; i++)
		most = slots->held[i] > slots->held[most] ? i : most;
	char *waiting = value_unquote(name);
	problem_begin_slots(bridge, bridge->options.offers[most].process, slots->held[most], waiting);
	free(waiting);
}

/* Returns ",A,B," for the processes that hold no slot. */
static char *list_without_slot(const struct slots *slots)
{
	const struct options *options = &slots->bridge->options;
	char *list = NULL;
	size_t size;
	FILE *out = allocated(open_memstream(&list, &size));
	fputc(',', out);
	for (size_t i = 0; i < options->offer_count; i++) {
		if (slots->held[i] == 0)
			fprintf(out, "%s,", options->offers[i].process);
	}
	if (ferror(out) != 0 || fclose(out) != 0)
		abort();
	return list;
}

void slots_run(struct slots *slots)
{
	struct bridge *bridge = slots->bridge;
	bool all_have_one = true;
	size_t taken = 0;
	if (slots->request != NULL || bridge->now_ms < slots->due_ms)
		return;
	slots->due_ms = bridge->now_ms + CHECK_MS;
	for (size_t i = 0; i < bridge->options.offer_count; i++) {
		taken += slots->held[i];
		all_have_one &= slots->held[i] > 0;
	}
	if (taken < bridge->options.concurrency || all_have_one) {
		problem_end_slots(bridge);
		return;
	}
	char *list = list_without_slot(slots);
	const char *parameters[] = {list};
	slots->request = clusterd_query_begin(bridge->client, WAITING_SQL, parameters, 1, REQUEST_TIMEOUT_MS,
	                                      waiting_found, slots);
	free(list);
}

void slots_init(struct slots *slots, struct bridge *bridge)
{
	*slots = (struct slots){.bridge = bridge};
	slots->held = allocated(calloc(bridge->options.offer_count, sizeof *slots->held));
}

void slots_finish(struct slots *slots)
{
	problem_end_slots(slots->bridge);
	clusterd_request_cancel(slots->request);
	free(slots->held);
}

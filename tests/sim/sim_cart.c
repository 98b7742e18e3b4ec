/* The model of a workflow function that depends on the order of its signals and on that of its cleanup, and the bugs that
 * are injected into both. Cart calls Pack in the background, and collects the signals "add" until "checkout" comes. The
 * client sends them in that order, so the result must have every item. When it is cancelled, Cart cancels Pack and calls
 * Tidy; sim_calls.c checks that the two never overlap. */
#include "sim/sim_code.h"

#include "base/json.h"
#include "coordinator/state/functions/code_internal.h"
#include "node/node_internal.h"
#include "sim/sim_bugs.h"

#include <inttypes.h>

enum { PACK = 1, CHECKOUT, FIRST_ADD };

struct cart {
	uint64_t x;
	uint64_t last_ref, tidy_ref;
	uint64_t item_count;
	struct buffer items;
	bool checked_out, cancelled, tidied;
};

bool cart_can_start(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->server_count && sim->has_functions && sim->has_scoped_flows; i++) {
		const struct node *node = sim->servers[i]->node;
		if (node != NULL && node->machine != NULL && machine_version(node->machine) >= FEATURE_MESSAGE_ORDER)
			return true;
	}
	return false;
}

static void take_outcome(struct cart *cart, struct slice entry)
{
	struct slice type = entry_member(entry, "type");
	uint64_t ref = entry_number(entry, "ref");
	if (slice_is(type, "\"start\"")) {
		cart->x = entry_number(entry_member(entry, "args"), "x");
	} else if (cart->checked_out || cart->cancelled) {
		cart->tidied = cart->tidied || (ref != 0 && ref == cart->tidy_ref);
	} else if (slice_is(type, "\"cancel\"")) {
		cart->cancelled = true;
	} else if (ref == CHECKOUT) {
		cart->checked_out = true;
	} else if (ref >= FIRST_ADD) {
		buffer_format(&cart->items, "%s%.*s", cart->item_count++ != 0 ? "," : "",
		              SLICE_ARGS(entry_member(entry, "value")));
	}
}

static void write_commands(const struct cart *cart, struct buffer *out)
{
	uint64_t next_add = FIRST_ADD + cart->item_count;
	if (cart->checked_out) {
		buffer_format(out, "{\"op\":\"return\",\"value\":[%.*s]}", SLICE_ARGS(buffer_slice(&cart->items)));
	} else if (cart->tidied || (cart->cancelled && cart->last_ref == 0)) {
		buffer_append_string(out, "{\"op\":\"cancelled\"}");
	} else if (cart->cancelled && cart->tidy_ref == 0) {
		buffer_format(out,
		              "{\"op\":\"cancel\",\"ref\":%d},"
		              "{\"op\":\"call\",\"ref\":%" PRIu64 ",\"name\":\"Tidy\",\"args\":{\"x\":%" PRIu64 "}}",
		              PACK, cart->last_ref + 1, cart->x);
	} else if (!cart->cancelled && cart->last_ref < next_add) {
		if (cart->last_ref == 0)
			buffer_format(out,
			              "{\"op\":\"call\",\"ref\":%d,\"name\":\"Pack\",\"args\":{\"x\":%" PRIu64 "}},"
			              "{\"op\":\"signal\",\"ref\":%d,\"name\":\"checkout\",\"key\":\"k\"},",
			              PACK, cart->x, CHECKOUT);
		buffer_format(out, "{\"op\":\"signal\",\"ref\":%" PRIu64 ",\"name\":\"add\",\"key\":\"k\"}", next_add);
	}
}

void cart_answer(struct slice entries, uint64_t until, struct buffer *out)
{
	struct cart cart = {.items = BUFFER_EMPTY};
	struct json_iterator items;
	struct slice key;
	struct slice entry;
	json_iterate(&items, entries);
	while (json_next(&items, &key, &entry)) {
		if (entry_member(entry, "op").data != NULL) {
			cart.last_ref = entry_number(entry, "ref");
			if (slice_is(entry_member(entry, "name"), "\"Tidy\""))
				cart.tidy_ref = cart.last_ref;
		} else if (entry_number(entry, "seq") <= until) {
			take_outcome(&cart, entry);
		}
	}
	write_commands(&cart, out);
	buffer_finish(&cart.items);
}

/* --- injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_code_signal_arrived(struct machine *machine, struct call *wait, struct slice name, struct slice key,
                               struct slice value);
int __wrap_code_signal_arrived(struct machine *machine, struct call *wait, struct slice name, struct slice key,
                               struct slice value);
bool __real_stops_hold(const struct node *node, const struct call *call);
bool __wrap_stops_hold(const struct node *node, const struct call *call);

int __wrap_code_signal_arrived(struct machine *machine, struct call *wait, struct slice name, struct slice key,
                               struct slice value)
{
	uint64_t version = machine->version;
	if (sim_planted == PLANT_SIGNAL_OVERTAKES && slice_is(wait->name, "checkout"))
		machine->version = FEATURE_MESSAGE_ORDER - 1;
	int code = __real_code_signal_arrived(machine, wait, name, key, value);
	machine->version = version;
	return code;
}

bool __wrap_stops_hold(const struct node *node, const struct call *call)
{
	return sim_planted != PLANT_CLEANUP_EARLY && __real_stops_hold(node, call);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

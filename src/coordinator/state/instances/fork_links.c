/* Warns of the links that a fork takes over. A link is signed for one instance, and cannot lead to a fork that did not
 * exist yet. A function gets every link as the result of an operation, and the leader has sealed it there
 * (wire/crypto/link.h), so it is found even if a later step has encoded it. */
#include "coordinator/state/instances/fork.h"

#include "base/hex.h"
#include "base/utf8.h"
#include "records/link_mask.h"

#include <inttypes.h>

#define SEALED_PREFIX "cds_"
#define INSTANCE_DIGITS 16 /* the last of the head */

/* The instance of the first link in the value that has one, or 0. */
static uint64_t linked_instance(struct slice value)
{
	const struct slice prefix = SLICE(SEALED_PREFIX);
	char head[2 * LINK_HEAD_SIZE + 1] = "";
	for (size_t at = 0; at + prefix.size + sizeof head - 1 <= value.size; at++) {
		if (value.data[at] != prefix.data[0] || memcmp(value.data + at, prefix.data, prefix.size) != 0)
			continue;
		memcpy(head, value.data + at + prefix.size, sizeof head - 1);
		if (strspn(head, "0123456789abcdef") != sizeof head - 1)
			continue;
		uint64_t instance = hex_number(head + sizeof head - 1 - INSTANCE_DIGITS);
		if (instance != 0)
			return instance;
	}
	return 0;
}

/* `value` is the result of an operation, or the arguments of a restart. */
static struct text *warn_of_link(const struct fork *fork, uint64_t id, uint32_t ref, struct slice name,
                                 struct slice value)
{
	struct buffer *text = &fork->machine->scratch;
	uint64_t instance = linked_instance(value);
	if (instance == 0)
		return NULL;
	buffer_clear(text);
	buffer_format(text,
	              "the fork reuses a link from operation %u (%.*s), which leads to workflow %" PRIu64
	              " and not to the fork; if the fork needs a link of its own, terminate workflow %" PRIu64 " and ",
	              ref, SLICE_ARGS(utf8_cut(name, 40)), instance, id);
	if (ref == fork->restart)
		buffer_append_string(text, "start a new one");
	else if (slice_is(fork_call(fork, ref)->row.kind, "restart"))
		buffer_append_string(text, "fork from the beginning");
	else
		buffer_format(text, "fork from operation %u", ref);
	return text_create(buffer_slice(text));
}

struct text *fork_warn_of_links(const struct fork *fork, uint64_t id)
{
	struct text *text = fork->restart != 0
	                            ? warn_of_link(fork, id, fork->restart, SLICE("restart"), fork->origin.args)
	                            : NULL;
	if (fork->machine->version < FEATURE_LINK_OWNERS)
		return NULL;
	for (uint32_t ref = fork->first; ref < fork->from && text == NULL; ref++) {
		const struct fork_call *call = fork_call(fork, ref);
		bool is_restart = slice_is(call->row.kind, "restart");
		if (is_restart || call->reused)
			text = warn_of_link(fork, id, ref, call->row.process,
			                    is_restart ? call->row.args : call->row.result);
	}
	return text;
}

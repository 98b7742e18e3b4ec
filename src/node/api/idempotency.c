/* Checks a write's idempotency key before its handler runs. Apply checks the key again, which is what guarantees that
 * the write takes effect once. This earlier check is needed because a handler may refuse a repeat (of a signal to an
 * instance that the first signal finished, for example) that has to get the first response. */
#include "coordinator/state/idempotency.h"

#include "node/api/request.h"

bool request_is_repeat(const struct request *request, enum answer_form form)
{
	const Clusterd__Wire__Request *message = request->message;
	struct slice key = slice_of(message->idempotency_key);
	struct slice fingerprint = slice_of(message->fingerprint);
	struct answer answer = {0};
	if (key.size == 0)
		return false;
	if (name_short(key).size > IDEMPOTENCY_KEY_MAX || fingerprint.size > IDEMPOTENCY_KEY_MAX) {
		request_refuse(request, ERR_LIMIT,
		               "an idempotency key and its fingerprint must be at most %d bytes each",
		               IDEMPOTENCY_KEY_MAX);
		return true;
	}
	int known = idempotency_find(request->node->machine, key, fingerprint, &answer);
	if (known < 0)
		request_catalog_fails(request);
	if (known == 1) {
		struct waiter waiter = {
			.kind = WAIT_ANSWER,
			.first = message->session,
			.second = message->sequence,
			.connection = request->connection,
			.stream = request->stream,
			.more = form,
		};
		respond_answer(request->node, &waiter, &answer);
		text_release(answer.text);
	}
	return known != 0;
}

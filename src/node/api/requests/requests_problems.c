/* The request that acknowledges a problem. The list itself is read with SQL. */
#include "node/api/handlers.h"

#include "base/memory.h"
#include "base/utf8.h"
#include "records/problem_owner.h"

#define DURATION_MAX_MS (365 * 24 * 3600 * 1000ull)

void request_acknowledge_problem(const struct request *request)
{
	const Clusterd__Wire__AcknowledgeProblem *body = request->message->acknowledge_problem;
	Log__ProblemRow row = LOG_PROBLEM_ROW(.kind = bytes_of(body->kind), .subject = bytes_of(body->subject));
	Log__Entry command = ENTRY_PROBLEMS(.rows = LOG_ONE(&row), .n_rows = 1);
	struct slice subject = slice_of(body->subject);
	struct slice volume = name_without_prefix(SLICE(SHARED_VOLUME_SUBJECT), name_short(subject));
	char *stored = nullptr;
	if (volume.size != name_short(subject).size) { /* The prefix belongs before the name of a shared volume. */
		stored = mem_format(SHARED_VOLUME_SUBJECT "%.*s%.*s", SLICE_ARGS(name_prefix(subject)),
		                    SLICE_ARGS(volume));
		row.subject = bytes_of(stored);
	}
	if (stored != nullptr && name_prefix(volume).size != 0) {
		request_refuse(request, ERR_INVALID, "choose the namespace of the volume, and omit its prefix");
	} else if (body->duration_ms > DURATION_MAX_MS) {
		request_refuse(request, ERR_INVALID, "a problem can be acknowledged for at most 365 days");
	} else if (row.kind.len == 0 || row.kind.len + row.subject.len > PROBLEM_TEXT_MAX ||
	           !utf8_is_text(to_slice(row.kind)) || !utf8_is_text(to_slice(row.subject))) {
		request_refuse(request, ERR_INVALID,
		               "give the kind and the subject as `clusterctl problems` shows them");
	} else {
		command.problems->acknowledged_until_ms = node_time(request->node) + (msec)body->duration_ms;
		request_propose(request, &command);
	}
	mem_free(stored);
}

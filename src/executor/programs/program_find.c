/* Serves FindFile, with which a client locates a file that it wants to download. If this node does not have the file,
 * it asks the others for an empty piece of it and names the first that responds with one. */
#include "base/memory.h"
#include "executor/programs/programs_internal.h"

#define FINDS_MAX 128
#define ANSWER_MS 5000

struct find {
	uint64_t connection;
	uint32_t stream;
	char hash[DIGEST_SIZE];
	bool asked;
	bool responded;
	uint64_t nodes[PROGRAM_SOURCES_MAX];
	uint32_t streams[PROGRAM_SOURCES_MAX];
	size_t count;
	size_t answered;
	TAILQ_ENTRY(find) link;
};

static void respond(struct programs *programs, uint64_t connection, uint32_t stream, uint64_t node, uint64_t size)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Program body = CLUSTERD__WIRE__PROGRAM__INIT;
	body.size = size;
	body.stored = true;
	body.node = node;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
	response.program = &body;
	programs->handler.answer(programs->context, connection, stream, &response, SLICE(""));
}

void find_request(struct programs *programs, uint64_t connection, uint32_t stream, const Clusterd__Wire__FindFile *body)
{
	uint64_t size;
	if (!digest_is_hex(slice_of(body->hash))) {
		program_refuse(programs, connection, stream, ERR_INVALID,
		               "a file is identified by its SHA-256 (64 hex digits)");
	} else if (program_size(programs, body->hash, &size)) {
		respond(programs, connection, stream, programs->node, size);
	} else if (programs->find_count >= FINDS_MAX) {
		program_refuse(programs, connection, stream, ERR_BUSY, "too many concurrent file lookups on this node");
	} else {
		struct find *find = mem_zero(sizeof *find);
		find->connection = connection;
		find->stream = stream;
		memcpy(find->hash, body->hash, sizeof find->hash);
		TAILQ_INSERT_TAIL(&programs->finds, find, link);
		programs->find_count++;
		loop_timer_set(programs->find_timer, loop_now(programs->loop));
	}
}

static void ask_nodes(struct programs *programs, struct find *find)
{
	find->asked = true;
	find->count = programs->handler.holders(programs->context, NULL, 0, find->nodes, PROGRAM_SOURCES_MAX);
	for (size_t i = 0; i < find->count; i++) {
		Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
		Clusterd__Wire__ReadProgram body = CLUSTERD__WIRE__READ_PROGRAM__INIT;
		body.node = find->nodes[i];
		body.hash = find->hash;
		request.timeout_ms = ANSWER_MS;
		request.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_PROGRAM;
		request.read_program = &body;
		find->streams[i] = program_next_stream(programs);
		programs->handler.ask(programs->context, find->streams[i], &request);
	}
}

bool finds_answered(struct programs *programs, uint32_t stream, const Clusterd__Wire__Response *response)
{
	struct find *find;
	TAILQ_FOREACH (find, &programs->finds, link) {
		for (size_t i = 0; i < find->count; i++) {
			if (find->streams[i] != stream)
				continue;
			find->answered++;
			if (!find->responded && response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM) {
				find->responded = true;
				respond(programs, find->connection, find->stream, find->nodes[i],
				        response->program->size);
			}
			loop_timer_set(programs->find_timer, loop_now(programs->loop));
			return true;
		}
	}
	return false;
}

void finds_due(void *context)
{
	struct programs *programs = context;
	struct find *next;
	for (struct find *find = TAILQ_FIRST(&programs->finds); find != NULL; find = next) {
		next = TAILQ_NEXT(find, link);
		if (!programs->closing && !find->asked)
			ask_nodes(programs, find);
		if (!programs->closing && !find->responded && find->answered < find->count)
			continue;
		if (!programs->closing && !find->responded)
			program_refuse(programs, find->connection, find->stream, ERR_NOT_FOUND,
			               "no reachable node has a file with SHA-256 %s%s", find->hash,
			               program_has_damaged_copy(programs, find->hash)
			                       ? ", except for a damaged copy; upload it again"
			                       : "");
		TAILQ_REMOVE(&programs->finds, find, link);
		programs->find_count--;
		mem_free(find);
	}
}

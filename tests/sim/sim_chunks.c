/* Streams of chunks: what the workers write, what the catalog must then have, and injected bugs.
 *
 * Each attempt of a run writes [ATTEMPT, 0] to [ATTEMPT, 3] in two batches that overlap, and reports its result when both
 * are acknowledged. Each attempt of an activation writes the position of its last outcome. A batch is sent again with a
 * new sequence number, so the session does not hide the repeats. */
#include "sim/sim_chunks.h"

#include "catalog/tables/chunks.h"
#include "coordinator/state/functions/code.h"
#include "sim/sim_bugs.h"

#include <inttypes.h>

#define FIRST_STREAM 0x40000000u /* above those of the requests for journals */
#define IN_FLIGHT_MAX 50

/* --- writing --- */

static void write_values(const struct chunk_writer *writer, Clusterd__Wire__ChunkBatch *batch, struct buffer *out)
{
	if (writer->seq != 0) {
		buffer_format(out, "[%" PRIu64 "]", writer->seq);
		return;
	}
	batch->offset = writer->batch;
	for (uint64_t i = batch->offset; i < 2 + 2 * writer->batch; i++)
		buffer_format(out, "%c[%" PRIu64 ",%" PRIu64 "]", i == batch->offset ? '[' : ',', writer->call.attempt,
		              i);
	buffer_append_char(out, ']');
}

void chunks_send(struct server *server, uint64_t connection, struct chunk_sender *sender, struct chunk_writer *writer)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession opening = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	Clusterd__Wire__AppendChunks body = CLUSTERD__WIRE__APPEND_CHUNKS__INIT;
	Clusterd__Wire__ChunkBatch batch = CLUSTERD__WIRE__CHUNK_BATCH__INIT;
	Clusterd__Wire__ChunkBatch *batches[] = {&batch};
	struct buffer values = BUFFER_EMPTY;
	write_values(writer, &batch, &values);
	batch.instance = writer->call.instance;
	batch.ref = writer->call.ref;
	batch.attempt = writer->call.attempt;
	batch.receipt = writer->receipt;
	batch.seq = writer->seq;
	batch.stream = (char *)(uintptr_t)"out";
	batch.values = (ProtobufCBinaryData){values.size, (uint8_t *)values.data};
	body.worker = sender->worker;
	body.batches = batches;
	body.n_batches = 1;
	if (sender->session == 0) {
		message.body_case = CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION;
		message.open_session = &opening;
	} else {
		message.body_case = CLUSTERD__WIRE__REQUEST__BODY_APPEND_CHUNKS;
		message.append_chunks = &body;
		message.session = sender->session;
		message.sequence = ++sender->sequence;
		message.answered_below = sender->sequence > IN_FLIGHT_MAX ? sender->sequence - IN_FLIGHT_MAX : 1;
	}
	writer->stream = FIRST_STREAM + ++sender->last_stream;
	server->touched = true;
	node_request(server->node, connection, writer->stream, &message, SLICE(""));
	buffer_finish(&values);
}

bool chunks_take_session(struct chunk_sender *sender, uint32_t stream, const Clusterd__Wire__Response *response)
{
	if (stream < FIRST_STREAM)
		return false;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_OPENED && sender->session == 0)
		sender->session = response->opened->session;
	else if (response->error != NULL && response->error->code == ERR_EXPIRED)
		sender->session = 0;
	return true;
}

bool chunks_take_response(struct sim *sim, struct chunk_writer *writer, const Clusterd__Wire__Response *response,
                          struct slice payload)
{
	writer->stream = 0;
	if (response->error != NULL && response->error->code != ERR_UNSUPPORTED)
		return false;
	if (response->error != NULL)
		writer->state = CHUNKS_UNSUPPORTED;
	else if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_OPENED)
		return true;
	else if (!slice_is(payload, "{\"refused\":[]}"))
		writer->state = CHUNKS_STALE;
	else if (!sim_chance(sim, 10) && (writer->seq != 0 || ++writer->batch == 2)) /* Or the response was lost. */
		writer->state = CHUNKS_WRITTEN;
	return true;
}

void chunks_metadata(const struct chunk_writer *writer, struct buffer *out)
{
	if (writer->state == CHUNKS_WRITTEN && writer->seq == 0)
		buffer_format(out, "{\"wrote\":%" PRIu64 "}", writer->call.attempt);
}

/* --- checking --- */

#define CHUNKS                                                                                               \
	"WITH chunk AS MATERIALIZED (SELECT instance, position + key AS position, ref, attempt, value FROM " \
	"stream_chunk, json_each(chunks)) "

static const char *const checks[] = {
	(CHUNKS "SELECT 'the stream of workflow ' || instance || ' has a gap or a position twice' FROM chunk"
                " JOIN stream USING (instance) GROUP BY instance"
                " HAVING count(*) <> chunks OR count(DISTINCT position) <> chunks OR max(position) <> chunks"),
	(CHUNKS "SELECT 'chunk ' || position || ' of workflow ' || instance || ' is repeated or out of order' FROM"
                " (SELECT *, row_number() OVER own - 1 AS expected, first_value(value ->> 0) OVER own AS writer"
                "  FROM chunk WHERE ref <> 0 WINDOW own AS (PARTITION BY instance, ref, attempt ORDER BY position))"
                " WHERE value ->> 1 <> expected OR value ->> 0 <> writer"),
	(CHUNKS "SELECT 'the function of workflow ' || instance || ' has written ' || value || ' again' FROM"
                " (SELECT *, lag(value) OVER (PARTITION BY instance ORDER BY position) AS before FROM chunk"
                "  WHERE ref = 0) WHERE before >= value"),
	(CHUNKS
         "SELECT 'the last chunks of call ' || ref || ' of workflow ' || instance || ' are not those of its result'"
         " FROM pi_history AS h WHERE kind = 'return' AND detail ->> '$.metadata.wrote' IS NOT NULL"
         " AND instance IN (SELECT id FROM pi_instance WHERE state <> 'expired')"
         " AND 4 <> (SELECT count(*) FROM (SELECT value FROM chunk WHERE instance = h.instance AND ref = h.ref"
         "  ORDER BY attempt DESC, position DESC LIMIT 4) WHERE value ->> 0 = h.detail ->> '$.metadata.wrote')"),
	("SELECT 'chunks of workflow ' || instance || ' are left' FROM (SELECT instance FROM stream UNION"
         " SELECT instance FROM stream_chunk UNION SELECT instance FROM stream_writer)"
         " WHERE instance NOT IN (SELECT id FROM pi_instance)"),
};

void chunks_audit(struct sim *sim, sqlite3 *database)
{
	audit_expect_nothing(sim, database, checks, sizeof checks / sizeof checks[0]);
}

/* --- injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_catalog_writer_put(struct catalog *catalog, uint64_t instance, uint32_t ref,
                              const struct catalog_writer *row);
int __wrap_catalog_writer_put(struct catalog *catalog, uint64_t instance, uint32_t ref,
                              const struct catalog_writer *row);

int __wrap_catalog_writer_put(struct catalog *catalog, uint64_t instance, uint32_t ref,
                              const struct catalog_writer *row)
{
	struct catalog_writer changed = *row;
	if (sim_planted == PLANT_CHUNK_REPEATED && ref != 0)
		changed.chunks--;
	if (sim_planted == PLANT_CHUNK_SKIPPED && ref != 0 && changed.chunks == 2)
		changed.chunks = 4;
	return __real_catalog_writer_put(catalog, instance, ref, &changed);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

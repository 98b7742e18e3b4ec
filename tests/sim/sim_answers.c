#include "sim/sim_jobs.h"
#include "sim/sim_workflows.h"

#include "base/memory.h"

#include <inttypes.h>

/* What clients are told, and whether it can be true. */

static struct sim_client *client_of(struct sim *sim, uint64_t connection)
{
	for (size_t i = 0; i < sim->client_count; i++) {
		if (sim->clients[i].connection == connection)
			return &sim->clients[i];
	}
	return NULL;
}

static struct pending *pending_of(struct sim_client *client, uint32_t stream)
{
	struct pending *pending;
	TAILQ_FOREACH(pending, &client->pending, link) {
		if (pending->stream == stream)
			return pending;
	}
	return NULL;
}

/* Such an answer means: ask again, perhaps another server. */
static bool comes_back(int code)
{
	return code == ERR_BUSY || code == ERR_CLOSED || code == ERR_NOT_LEADER || code == ERR_TIMEOUT;
}

static bool disk_fails(const struct sim_client *client)
{
	return client->server->may_break || client->server->cut_in_catalog;
}

/* --- answers to what changes something ----------------------------------------------------------------------------- */

static const char phrase[] = " cannot be placed even if nothing else runs";

/* Only the first answer to a registration has the leader's warning about a job that fits on no node. */
static void append_without_leader_warning(struct buffer *out, struct slice payload)
{
	const char *end = payload.data + payload.size;
	const char *from = payload.size != 0 ? memmem(payload.data, payload.size, phrase, strlen(phrase)) : NULL;
	const char *to = from != NULL ? memmem(from, (size_t)(end - from), "\\n", 2) : NULL;
	if (to == NULL) {
		buffer_append_slice(out, payload);
		return;
	}
	while (from > payload.data && strncmp(from, "warning: ", strlen("warning: ")) != 0)
		from--;
	buffer_append_slice(out, (struct slice){payload.data, (size_t)(from - payload.data)});
	append_without_leader_warning(out, (struct slice){to + 2, (size_t)(end - to - 2)});
}

/* An answer as text, so that a second one can be compared. */
static struct text *answer_text(const Clusterd__Wire__Response *response, struct slice payload)
{
	struct buffer out = BUFFER_EMPTY;
	buffer_format(&out, "%d ", response->error != NULL ? response->error->code : 0);
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED)
		buffer_format(&out, "%" PRIu64 " %d", response->started->instance, response->started->existed);
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_REPLY) /* The reply may have come meanwhile. */
		buffer_format(&out, "%" PRIu64, response->reply->request);
	else
		append_without_leader_warning(&out, payload);
	struct text *text = text_create(buffer_slice(&out));
	buffer_finish(&out);
	return text;
}

static void check_again(struct sim *sim, struct client_request *request, const Clusterd__Wire__Response *response,
                        struct slice payload)
{
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED)
		return; /* asked to wait, it tells how it is now */
	if (request->load->answer_may_change != NULL && request->load->answer_may_change(request))
		return;
	static const char warning[] = "{\"warning\":";
	/* The leader's warning takes the place of the whole answer to a scaling, and only in the first answer. */
	if (payload.size >= strlen(warning) && memcmp(payload.data, warning, strlen(warning)) == 0 &&
	    memmem(payload.data, payload.size, phrase, strlen(phrase)) != NULL)
		return;
	struct text *again = answer_text(response, payload);
	if (request->answer == NULL)
		request->answer = text_hold(again);
	else if (!slice_equal(text_slice(request->answer), text_slice(again)))
		sim_fail(sim, "request %" PRIu64 " was answered with \"%.*s\", and then with \"%.*s\"", request->sequence,
		         SLICE_ARGS(text_slice(request->answer)), SLICE_ARGS(text_slice(again)));
	text_release(again);
}

static void request_answered(struct sim *sim, struct sim_client *client, uint64_t sequence,
                             const Clusterd__Wire__Response *response, struct slice payload)
{
	struct client_request *request = request_find(client, sequence);
	int code = response->error != NULL ? response->error->code : 0;
	if (request == NULL)
		sim_fail(sim, "an answer to request %" PRIu64 ", which nobody waits for", sequence);
	if (comes_back(code) || jobs_lacks_nodes(sim, request, code)) {
		request->sent = false;
		client->reset = client->reset || (sim->founder_count > 1 && sim_chance(sim, 50));
		return;
	}
	if (code == ERR_EXPIRED) {
		if (!client->deserted && !sim->sessions_short)
			sim_fail(sim, "a session expired whose client was there: %s", response->error->text);
		sim_trace(sim, "client %" PRIu64 ": its session %" PRIu64 " has expired", client->number, client->session);
		client_session_lost(sim, client);
		client->reset = true;
		return;
	}
	bool is_of_copy = code == ERR_NO_SPACE && strstr(response->error->text, "cannot copy the file") != NULL;
	if ((code == ERR_IO || code == ERR_NO_SPACE) && !is_of_copy) { /* the disk fails, and with it soon the node */
		if (!disk_fails(client))
			sim_fail(sim, "a request is refused: %s", response->error->text);
		request->sent = false;
		return;
	}
	client->deserted = client->deserted && sequence < client->deserted_below;
	check_again(sim, request, response, payload);
	if (!request->answered) {
		request->answered = true;
		request->code = response->error != NULL ? response->error->code : 0;
		request->load->answer(sim, request, response, payload);
	}
}

/* --- all answers --------------------------------------------------------------------------------------------------- */

static void opened(struct sim *sim, struct sim_client *client, const Clusterd__Wire__Response *response)
{
	client->opening = false;
	if (response->error != NULL) {
		if (!comes_back(response->error->code))
			sim_fail(sim, "a session is refused: %s", response->error->text);
		client->reset = sim->founder_count > 1;
		return;
	}
	client->session = response->opened->session;
	sim_trace(sim, "client %" PRIu64 ": session %" PRIu64, client->number, client->session);
}

static void grown(struct sim *sim, struct pending *pending, const Clusterd__Wire__Response *response)
{
	if (response->error != NULL)
		return;
	if (response->grown->seq < pending->seq || (response->more && response->grown->seq == pending->seq))
		sim_fail(sim, "a watcher is told of seq %" PRIu64 " after %" PRIu64, response->grown->seq, pending->seq);
	pending->seq = response->grown->seq;
}

static void waited(struct sim *sim, const struct sim_client *client, const struct pending *pending,
                   const Clusterd__Wire__Response *response, struct slice payload)
{
	if (response->error == NULL)
		workflows_note_finished(sim, pending->run, response->finished, payload);
	else if (!comes_back(response->error->code) && !disk_fails(client))
		sim_fail(sim, "workflow %" PRIu64 ", whose start was acknowledged: %s", pending->run->id, response->error->text);
}

void clients_response(struct server *server, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                      struct slice payload)
{
	struct sim *sim = server->sim;
	FOR_LOADS_WITH(response, load, sim) {
		if (load->response(server, connection, stream, response, payload))
			return;
	}
	if (workers_response(server, connection, stream, response, payload))
		return;
	struct sim_client *client = client_of(sim, connection);
	if (client == NULL && groups_response(server, connection, stream, response))
		return;
	if (client == NULL && sim->founder_count > 1)
		return; /* it gave up on a process that was paused */
	if (client == NULL)
		sim_fail(sim, "an answer for the connection %" PRIu64 ", which is closed", connection);
	if (client->reset)
		return;
	struct pending *pending = pending_of(client, stream);
	if (pending == NULL)
		sim_fail(sim, "stream %u of connection %" PRIu64 " is answered, but nobody asked", stream, connection);
	client->heard = sim->now;
	switch (pending->kind) {
	case PENDING_OPEN:
		opened(sim, client, response);
		break;
	case PENDING_REQUEST:
		request_answered(sim, client, pending->sequence, response, payload);
		break;
	case PENDING_WAIT:
		waited(sim, client, pending, response, payload);
		break;
	case PENDING_WATCH:
		grown(sim, pending, response);
		break;
	case PENDING_READY:
		break;
	}
	if (!response->more)
		pending_drop(client, pending);
}

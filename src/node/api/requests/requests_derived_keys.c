/* Requests that any node answers from its cluster secret: which keys the members have, and the keys for the direct
 * connections of streams and services (wire/crypto/ticket.h). They need neither the catalog nor a leader. */
#include "node/api/handlers.h"

#include "base/memory.h"
#include "node/api/access.h"
#include "node/api/credentials.h"
#include "wire/crypto/ticket.h"

#define TOPIC_MAX 255
#define ADDRESS_MAX 300

void request_list_secret_keys(const struct request *request)
{
	struct buffer text = BUFFER_EMPTY;
	cluster_print_secret_keys(request->node, &text);
	respond_text(request, buffer_slice(&text));
	buffer_finish(&text);
}

/* False: the request was refused. */
static bool check_target(const struct request *request, const struct ticket_target *target)
{
	if (request->node->secret == NULL)
		request_refuse(request, ERR_UNSUPPORTED, "this node has no cluster secret");
	else if (strlen(target->topic) > TOPIC_MAX || strlen(target->address) > ADDRESS_MAX)
		request_refuse(request, ERR_LIMIT, "the topic or the address is too long (limits %d and %d bytes)",
		               TOPIC_MAX, ADDRESS_MAX);
	else
		return true;
	return false;
}

/* Holders are already hash values, so their sum is enough to notice a change. The caller frees body->holders. */
static void add_holders(struct node *node, uint64_t known_hash, Clusterd__Wire__PublicationKeys *body)
{
	size_t count;
	tokens_refresh(node);
	body->holders_index = tokens_index(node);
	body->has_leader = node_leader(node) != 0;
	if (body->holders_index == 0)
		return;
	body->holders = credentials_holders(node, &count);
	for (size_t i = 0; i < count; i++)
		body->holders_hash += body->holders[i];
	body->n_holders = body->holders_hash != known_hash ? count : 0;
}

void request_get_publication_keys(const struct request *request)
{
	struct node *node = request->node;
	const Clusterd__Wire__GetPublicationKeys *asked = request->message->get_publication_keys;
	const struct ticket_target target = {asked->service != 0, asked->topic, asked->address, asked->allocation};
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__PublicationKeys body = CLUSTERD__WIRE__PUBLICATION_KEYS__INIT;
	unsigned char keys[SECRET_KEYS_MAX][TICKET_KEY_SIZE];
	uint64_t ids[SECRET_KEYS_MAX];
	if (!check_target(request, &target))
		return;
	body.key_ids = ids;
	body.n_key_ids = secret_key_count(node->secret);
	for (size_t i = 0; i < body.n_key_ids; i++) {
		ids[i] = secret_key_id(node->secret, i);
		ticket_publication_key(node->secret, i, &target, keys[i]);
	}
	add_holders(node, asked->holders_hash, &body);
	body.now_ms = node_wall(node);
	body.require_tls = true;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PUBLICATION_KEYS;
	response.publication_keys = &body;
	node_respond(node, request->connection, request->stream, &response,
	             (struct slice){(const char *)keys, body.n_key_ids * TICKET_KEY_SIZE});
	mem_free(body.holders);
}

static void get_ticket(const struct request *request, const Clusterd__Wire__GetTicket *asked, bool service)
{
	struct node *node = request->node;
	const struct ticket_target target = {service, asked->topic, asked->address, asked->allocation};
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Ticket body = CLUSTERD__WIRE__TICKET__INIT;
	const struct credential *credential = NULL;
	struct ticket ticket;
	if (!check_target(request, &target))
		return;
	if (asked->seed.len != TICKET_SEED_SIZE) {
		request_refuse(request, ERR_INVALID, "the seed of a ticket must be %d bytes long, not %zu",
		               TICKET_SEED_SIZE, asked->seed.len);
		return;
	}
	if (credentials_of_connection(node, request->connection, &credential) && credential == NULL) {
		request_refuse(request, ERR_DENIED, "authentication failed: the token has been revoked or has expired");
		return;
	}
	/* Only its own node knows the token of a task, so a publisher could not find it among the holders. */
	bool is_local = credential == NULL || credential->kind == CREDENTIAL_TASK;
	uint64_t holder = is_local ? TICKET_HOLDER_LOCAL : ticket_holder(&credential->key);
	ticket_issue(node->secret, &target, holder, (struct slice){(const char *)asked->seed.data, asked->seed.len},
	             node_wall(node), &ticket);
	body.require_tls = true;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TICKET;
	response.ticket = &body;
	node_respond(node, request->connection, request->stream, &response,
	             (struct slice){(const char *)&ticket, sizeof ticket});
}

void request_get_stream_ticket(const struct request *request)
{
	get_ticket(request, request->message->get_stream_ticket, false);
}

void request_get_service_ticket(const struct request *request)
{
	get_ticket(request, request->message->get_service_ticket, true);
}

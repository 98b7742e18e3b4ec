/* Permissions: every type of request with every kind of credential, directly and forwarded; who may use a session; and
 * the end of a credential. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

/* cmocka needs the headers above. */
#include "base/memory.h"
#include "records/name_patterns.h"
#include "catalog/tables/access.h"
#include "node/api/handlers.h"
#include "node/api/request_checks.h"
#include "unit/support/node_fixture.h"
#include "wire/content.h"
#include "wire/frame.h"
#include "queries/instance_statements.h"
#include "wire/request.h"
#include "wire/crypto/secret.h"
#include "wire/crypto/user_secret.h"

#include <cmocka.h>
#include <stdio.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define ALLOCATION 77
#define PEER 8

/* Connections. The first five have the numbers of their roles, and a token of the role's name. */
enum { READ = 1, WORK, WRITE, ADMIN, TASK, STEP, UNKNOWN, LOCAL };

struct world {
	struct node_fixture fixture;
	struct secret *secret;
	struct arena arena;
	uint64_t session; /* of LOCAL */
	uint64_t sequence;
};

static struct token_key key_of(const char *token)
{
	struct token_key key;
	token_derive(slice_of(token), &key);
	return key;
}

/* A request with an empty body. */
static Clusterd__Wire__Request *request_of(struct world *world, uint32_t type)
{
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(
		&clusterd__wire__request__descriptor, type);
	const ProtobufCMessageDescriptor *descriptor = field->descriptor;
	Clusterd__Wire__Request *request = arena_alloc(&world->arena, sizeof *request);
	void *body = arena_alloc(&world->arena, descriptor->sizeof_message);
	clusterd__wire__request__init(request);
	descriptor->message_init(body);
	request->body_case = type;
	memcpy((char *)request + field->offset, &body, sizeof body);
	return request;
}

/* The code of the response; 0 also if there is none yet. */
static int ask(struct world *world, uint64_t connection, const Clusterd__Wire__Request *request)
{
	struct node_fixture *fixture = &world->fixture;
	uint32_t count = fixture->answered.count;
	uint32_t stream = node_fixture_ask(fixture, connection, request, SLICE(""));
	node_fixture_settle(fixture);
	node_fixture_cancel(fixture, connection, stream);
	return fixture->answered.count != count ? fixture->answered.code : 0;
}

static int write_locally(struct world *world, Clusterd__Wire__Request *request)
{
	request->session = world->session;
	request->sequence = ++world->sequence;
	return ask(world, LOCAL, request);
}

static int create_token(struct world *world, const char *name, const char *role, uint64_t ttl)
{
	Clusterd__Wire__Request *request = request_of(world, BODY(CREATE_TOKEN));
	struct token_key key = key_of(name);
	request->create_token->name = (char *)(uintptr_t)name;
	request->create_token->role = (char *)(uintptr_t)role;
	request->create_token->ttl_ms = ttl;
	request->create_token->identity = (ProtobufCBinaryData){sizeof key.identity, key.identity};
	request->create_token->key = (ProtobufCBinaryData){sizeof key.key, key.key};
	return write_locally(world, request);
}

static int revoke_token(struct world *world, const char *name)
{
	Clusterd__Wire__Request *request = request_of(world, BODY(REVOKE_TOKEN));
	request->revoke_token->name = (char *)(uintptr_t)name;
	return write_locally(world, request);
}

static bool log_in(struct world *world, uint64_t connection, const char *token)
{
	return node_connection_authenticated(world->fixture.node, connection, key_of(token).identity);
}

static int set_up(void **state)
{
	struct world *world = mem_zero(sizeof *world);
	struct node_fixture *fixture = &world->fixture;
	struct token_key task = key_of("task");
	struct token_key step = key_of("step");
	*state = world;
	assert_int_equal(secret_create(SLICE("0123456789abcdef"), &world->secret, NULL), 0);
	node_fixture_init(fixture);
	fixture->secret = world->secret;
	node_fixture_restart(fixture, true);
	node_fixture_pass(fixture, 1000);
	world->session = node_fixture_open_session(fixture, LOCAL);
	for (enum token_role role = TOKEN_ROLE_READ; role <= TOKEN_ROLE_ADMIN; role++) {
		assert_int_equal(create_token(world, token_role_name(role), token_role_name(role), 0), 0);
		assert_true(log_in(world, role, token_role_name(role)));
	}
	node_add_task_credential(fixture->node, &task, ALLOCATION, SLICE("job"), TOKEN_ROLE_TASK);
	node_add_task_credential(fixture->node, &step, 0, SLICE("job"), TOKEN_ROLE_TASK);
	assert_true(log_in(world, TASK, "task") && log_in(world, STEP, "step"));
	assert_false(log_in(world, UNKNOWN, "unknown"));
	return 0;
}

static int tear_down(void **state)
{
	struct world *world = *state;
	node_fixture_finish(&world->fixture);
	secret_destroy(world->secret);
	arena_finish(&world->arena);
	mem_free(world);
	return 0;
}

static bool is_listed(const char *list, const char *name)
{
	char word[64];
	snprintf(word, sizeof word, " %s ", name);
	return strstr(list, word) != NULL;
}

#define SESSIONS " open_session close_session keep_session "

/* What the roles are meant to do, stated independently of the permission column wherever that is possible. */
static bool is_allowed(uint64_t connection, const struct request_type *type)
{
	bool is_for_nodes = is_listed(" record_audit record_files ", type->name);
	bool is_administrative = type->permission == PERMISSION_ADMIN ||
	                         is_listed(" set_setting save_snapshot leave remove promote transfer set_eligible "
	                                   "drain_node begin_exec continue_exec create_token revoke_token forget_file ",
	                                   type->name);
	switch (connection) {
	case READ:
		if (type->kind == REQUEST_READ)
			return !is_administrative && type->permission != PERMISSION_WRITE &&
			       !is_listed(" create_link create_call_link ", type->name);
		return is_listed(SESSIONS "create_login_code log_out subscribe unsubscribe ", type->name);
	case WORK:
		return is_listed(SESSIONS "status find_file read_program upload_program open_file claim_file "
		                          "append_chunks create_call_link ",
		                 type->name);
	case WRITE: /* An empty call_service is not for the node's own service. */
		return (!is_administrative && !is_for_nodes) || is_listed(" call_service ", type->name);
	case TASK: /* await_job is answered with "busy", since the node has no such allocation. */
		return is_listed(SESSIONS "unpublish await_job ", type->name);
	case STEP:
		return is_listed(SESSIONS, type->name);
	case UNKNOWN:
		return false;
	default:
		return !is_for_nodes;
	}
}

static Clusterd__Wire__Caller *caller_of(struct world *world, uint64_t connection)
{
	Clusterd__Wire__Caller *caller = arena_alloc(&world->arena, sizeof *caller);
	struct token_key *key = arena_alloc(&world->arena, sizeof *key);
	bool is_task = connection == TASK || connection == STEP;
	clusterd__wire__caller__init(caller);
	caller->role = connection == UNKNOWN ? TOKEN_ROLE_ADMIN : is_task ? TOKEN_ROLE_TASK : (uint32_t)connection;
	caller->kind = is_task ? CREDENTIAL_TASK : CREDENTIAL_NAMED;
	caller->name = (char *)(uintptr_t)(connection == UNKNOWN ? "unknown" : token_role_name(caller->role));
	caller->allocation = connection == TASK ? ALLOCATION : 0;
	*key = key_of(caller->name);
	caller->identity = (ProtobufCBinaryData){sizeof key->identity, key->identity};
	return caller;
}

/* As a node that has not checked the request would forward it. */
static bool is_denied_when_forwarded(struct world *world, uint64_t connection, Clusterd__Wire__Request *request)
{
	struct peer_frame frame;
	bool denied = false;
	request->caller = caller_of(world, connection);
	node_fixture_hear(&world->fixture, PEER, FRAME_FORWARD, 1, &request->base, SLICE(""));
	while (node_fixture_sent(&world->fixture, FRAME_FORWARDED, &frame)) {
		Clusterd__Wire__Response *response = clusterd__wire__response__unpack(
			NULL, frame.message.size, (const uint8_t *)frame.message.data);
		denied = response->error != NULL && response->error->code == ERR_DENIED;
		clusterd__wire__response__free_unpacked(response, NULL);
		node_fixture_frame_finish(&frame);
	}
	return denied;
}

static void show_call(struct world *world, Clusterd__Wire__CreateLink *body)
{
	body->signal = (char *)(uintptr_t)"go";
	body->worker = 1;
	body->receipt = content_receipt(slice_of(world->fixture.node->identity.cluster_id), (uint64_t[]){1, 0, 0, 0},
	                                4);
}

static void every_request_with_every_credential(void **state)
{
	struct world *world = *state;
	unsigned denials = 0;
	for (uint32_t number = 0; number < 1000; number++) {
		const struct request_type *type = request_type_find(number);
		if (type != NULL && type->permission == PERMISSION_NONE)
			fail_msg("request %s has no permission in src/wire/request_table.h", type->name);
		for (uint64_t connection = READ; type != NULL && connection <= LOCAL; connection++) {
			Clusterd__Wire__Request *request = request_of(world, number);
			bool allowed = is_allowed(connection, type);
			request->caller = caller_of(world, ADMIN); /* A client's own claim must be ignored. */
			if (number == BODY(CREATE_CALL_LINK))
				show_call(world, request->create_call_link);
			if ((ask(world, connection, request) != ERR_DENIED) != allowed)
				fail_msg("%s should be %s on connection %d", type->name, allowed ? "allowed" : "denied",
				         (int)connection);
			if (!allowed && connection != LOCAL && !is_denied_when_forwarded(world, connection, request))
				fail_msg("%s is accepted when forwarded for connection %d", type->name,
				         (int)connection);
			denials += !allowed;
		}
	}
	assert_true(denials > 200);
	assert_false(is_denied_when_forwarded(world, READ, request_of(world, BODY(STATUS))));
}

/* --- scopes --- */

#define SCOPED 30 /* a connection */

static struct credential scoped(const char *role, const char *workflows, const char *keys)
{
	struct credential credential = {.name = "scoped"};
	assert_int_equal(token_scope_parse(slice_of(role), slice_of(workflows), slice_of(keys), &credential.role,
	                                   &credential.scope, NULL),
	                 0);
	return credential;
}

static void set_text(Clusterd__Wire__Request *request, const char *field_name, const char *text)
{
	const ProtobufCFieldDescriptor *field;
	memcpy((void *)(uintptr_t)request_body_field(request, field_name, &field), &text, sizeof text);
}

/* Every text of its body is "Mine", and every number is 1. */
static Clusterd__Wire__Request *request_within_scope(struct world *world, uint32_t type)
{
	Clusterd__Wire__Request *request = request_of(world, type);
	const ProtobufCMessageDescriptor *body =
		protobuf_c_message_descriptor_get_field(&clusterd__wire__request__descriptor, type)->descriptor;
	for (unsigned i = 0; i < body->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &body->fields[i];
		if (field->label != PROTOBUF_C_LABEL_REPEATED && field->type == PROTOBUF_C_TYPE_STRING)
			set_text(request, field->name, "Mine");
		else if (field->label != PROTOBUF_C_LABEL_REPEATED && field->type == PROTOBUF_C_TYPE_UINT64)
			*(uint64_t *)(uintptr_t)request_body_field(request, field->name, &field) = 1;
	}
	return request;
}

static void walk_requests(struct world *world, const char *role, const char *keys, const char *allowed)
{
	const struct credential credential = scoped(role, "Mine", keys);
	struct token_key key = key_of(role[0] == 'a' ? "scoped app" : "scoped work");
	Clusterd__Wire__Request *create = request_of(world, BODY(CREATE_TOKEN));
	set_text(create, "name", role[0] == 'a' ? "shop" : "crew");
	set_text(create, "role", role);
	set_text(create, "workflows", "Mine");
	set_text(create, "keys", keys);
	create->create_token->identity = (ProtobufCBinaryData){sizeof key.identity, key.identity};
	create->create_token->key = (ProtobufCBinaryData){sizeof key.key, key.key};
	assert_int_equal(write_locally(world, create), 0);
	node_fixture_restart(&world->fixture, true); /* The scope must come back from the catalog. */
	node_fixture_pass(&world->fixture, 1000);
	assert_true(node_connection_authenticated(world->fixture.node, SCOPED, key.identity));
	for (uint32_t number = 0; number < 1000; number++) {
		const struct request_type *type = request_type_find(number);
		if (type == NULL)
			continue;
		Clusterd__Wire__Request *request = request_within_scope(world, number);
		int expected = is_listed(allowed, type->name) ? 0 : ERR_DENIED;
		if (number == BODY(CREATE_LINK))
			set_text(request, "workflow", "");
		if (is_listed(" find_file read_program claim_file ", type->name)) {
			struct buffer proof = BUFFER_EMPTY;
			assert_int_equal(ask(world, SCOPED, request), ERR_DENIED);
			node_prove_file(world->fixture.node, key.identity, "Mine", &proof);
			set_text(request, "proof", arena_string(&world->arena, buffer_slice(&proof)));
			buffer_finish(&proof);
		}
		if (scope_check_request(&credential, request, NULL) != expected ||
		    (ask(world, SCOPED, request) == ERR_DENIED) != (expected != 0))
			fail_msg("%s should be %s to the scoped role %s", type->name, expected == 0 ? "open" : "closed",
			         role);
	}
}

#define FILES "upload_program find_file read_program open_file claim_file "

static void every_request_with_an_app_token(void **state)
{
	walk_requests(*state, "app", "Mine",
	              SESSIONS FILES "start start_with wait cancel retry signal control explain_instance read_journal "
	                             "read_chunks create_link get_link_url "
	                             "read_logs watch put get delete_key list_keys watch_keys transact grant_lease "
	                             "fork find_waiting ask start_extended await_reply keep_lease revoke_lease "
	                             "start_debounced start_many ");
}

static void every_request_with_a_scoped_work_token(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__OfferedProcess process = CLUSTERD__WIRE__OFFERED_PROCESS__INIT;
	Clusterd__Wire__Offer offer = CLUSTERD__WIRE__OFFER__INIT;
	walk_requests(world, "work", "", SESSIONS FILES "read_journal append_chunks create_call_link ");
	offer.processes = (Clusterd__Wire__OfferedProcess *[]){&process};
	offer.n_processes = 1;
	offer.worker = 5;
	process.name = (char *)(uintptr_t)"Other";
	assert_int_equal(node_worker_offer(world->fixture.node, SCOPED, &offer, NULL), ERR_DENIED);
	process.name = (char *)(uintptr_t)"Mine";
	assert_int_equal(node_worker_offer(world->fixture.node, LOCAL, &offer, NULL), 0);
	assert_int_equal(node_worker_offer(world->fixture.node, SCOPED, &offer, NULL), ERR_DENIED);
	offer.worker = 6;
	assert_int_equal(node_worker_offer(world->fixture.node, SCOPED, &offer, NULL), 0);
}

static bool link_is_denied(struct world *world, const struct link_claims *link, const Clusterd__Wire__Request *request)
{
	struct node_fixture *fixture = &world->fixture;
	uint32_t count = fixture->answered.count;
	uint32_t stream = node_fixture_expect(fixture, SCOPED, request);
	node_request_by_link(fixture->node, link, SCOPED, stream, request, SLICE(""));
	node_fixture_settle(fixture);
	node_fixture_cancel(fixture, SCOPED, stream);
	return fixture->answered.count != count && fixture->answered.code == ERR_DENIED;
}

static void every_request_with_each_kind_of_link(void **state)
{
	static const char *const allowed[] = {[LINK_READ] = " check_link query read_chunks ",
	                                      [LINK_SIGNAL] = " check_link signal ",
	                                      [LINK_START] = " check_link start "};
	for (enum link_kind kind = LINK_READ; kind <= LINK_START; kind++) {
		const struct link_claims own = {
			.kind = kind, .created = 1, .instance = 1, .name = "Mine", .key = "Mine"};
		const struct link_claims other = {.kind = kind, .created = 1, .instance = 2, .name = "Other"};
		for (uint32_t number = 0; number < 1000; number++) {
			const struct request_type *type = request_type_find(number);
			if (type == NULL)
				continue;
			Clusterd__Wire__Request *request = request_within_scope(*state, number);
			if (number == BODY(START))
				request->start->key = request->start->queue = (char *)(uintptr_t)"";
			if (link_is_denied(*state, &own, request) == is_listed(allowed[kind], type->name))
				fail_msg("%s is wrong for a %s link", type->name, link_kind_name(kind));
			if (number != BODY(CHECK_LINK) && number != BODY(QUERY))
				assert_true(link_is_denied(*state, &other, request));
		}
	}
}

/* After a restore from a backup, a new instance can get the id that a link names. */
static void a_link_does_not_open_a_newer_instance(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	node_fixture_register(fixture, LOCAL, world->session, ++world->sequence, "workflow One() -> Number { 1 }");
	struct link_claims link = {.kind = LINK_READ, .created = node_time(fixture->node)};
	node_fixture_pass(fixture, 10);
	link.instance = node_fixture_start(fixture, LOCAL, world->session, ++world->sequence, "One", "{}");
	assert_true(link_is_denied(world, &link, request_of(world, BODY(CHECK_LINK))));
	link.created = node_time(fixture->node);
	assert_false(link_is_denied(world, &link, request_of(world, BODY(CHECK_LINK))));
}

static void patterns_match_whole_names(void **state)
{
	static const char *const invalid[] = {"", ",", "A,", ",A", "A,,B", "A B", "A'", "A?", "[A]", "A\""};
	const struct slice patterns = SLICE("Checkout,Cart*,*Log,A*b*c");
	(void)state;
	for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
		assert_false(name_patterns_valid(slice_of(invalid[i])));
	assert_true(name_patterns_valid(patterns));
	for (const char *const *name = (const char *[]){"Checkout", "Cart", "Cart_2", "LogLog", "Abcbc", NULL}; *name;
	     name++)
		assert_true(name_patterns_match(patterns, slice_of(*name)));
	for (const char *const *name =
	             (const char *[]){"", "Check", "Checkout2", "cart", "MyCart", "Logs", "Acb", NULL};
	     *name; name++)
		assert_false(name_patterns_match(patterns, slice_of(*name)));
	assert_false(name_patterns_match(SLICE(""), SLICE("")));
}

static void a_scope_must_fit_its_role(void **state)
{
	static const char *const invalid[][3] = {
		{"app", "", ""},    {"scoped-work", "", ""}, {"work", "A", "k/"}, {"work", "", "k/"},
		{"write", "A", ""}, {"read", "", "k/"},      {"app", "A, B", ""}, {"task", "A", ""},
	};
	struct credential credential;
	(void)state;
	for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
		assert_int_equal(token_scope_parse(slice_of(invalid[i][0]), slice_of(invalid[i][1]),
		                                   slice_of(invalid[i][2]), &credential.role, &credential.scope, NULL),
		                 ERR_INVALID);
	assert_int_equal(scoped("work", "", "").role, TOKEN_ROLE_WORK);
	/* Earlier releases drop a token whose role is none of their four. */
	assert_false(is_listed(" read work write admin ", token_role_wire_name(scoped("work", "A", "").role)));
}

static void keys_need_the_prefix(void **state)
{
	static const struct {
		const char *prefix, *key;
		int code;
	} cases[] = {
		{"shop/", "shop/", 0},          {"shop/", "shop/a/b", 0},        {"shop/", "lock/shop/a/1", 0},
		{"shop/", "shop", ERR_DENIED},  {"shop/", "", ERR_DENIED},       {"shop/", "a/shop/", ERR_DENIED},
		{"shop/", "lock/", ERR_DENIED}, {"shop/", "lock/a", ERR_DENIED}, {"", "a", ERR_DENIED},
		{"", "", ERR_DENIED},           {"", "lock/a", ERR_DENIED},
	};
	static const struct {
		uint32_t type;
		const char *field;
	} types[] = {{BODY(PUT), "key"},
	             {BODY(GET), "key"},
	             {BODY(DELETE_KEY), "key"},
	             {BODY(WATCH_KEYS), "key"},
	             {BODY(LIST_KEYS), "prefix"}};
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		const struct credential credential = scoped("app", "A", cases[i].prefix);
		for (size_t k = 0; k < sizeof types / sizeof types[0]; k++) {
			Clusterd__Wire__Request *request = request_of(*state, types[k].type);
			set_text(request, types[k].field, cases[i].key);
			assert_int_equal(scope_check_request(&credential, request, NULL), cases[i].code);
		}
		Clusterd__Wire__Comparison comparison = {.key = (char *)(uintptr_t)cases[i].key};
		Clusterd__Wire__Write write = {.key = comparison.key};
		Clusterd__Wire__Request *request = request_of(*state, BODY(TRANSACT));
		Clusterd__Wire__Transact *body = request->transact;
		body->comparisons = (Clusterd__Wire__Comparison *[]){&comparison};
		body->writes = body->otherwise = (Clusterd__Wire__Write *[]){&write};
		for (int part = 0; part < 3; part++) {
			body->n_comparisons = part == 0;
			body->n_writes = part == 1;
			body->n_otherwise = part == 2;
			assert_int_equal(scope_check_request(&credential, request, NULL), cases[i].code);
		}
	}
}

static bool is_known(const char *sql)
{
	return instance_statement_is_known(sql, NULL, 0);
}

static void only_known_statements_are_accepted(void **state)
{
	(void)state;
	assert_true(is_known(SQL_INSTANCE_EXISTS));
	assert_false(is_known(""));
	assert_false(is_known("SELECT 1"));
	assert_false(is_known(SQL_INSTANCE_EXISTS " OR 1"));
	assert_false(is_known(SQL_CHILDREN));
	for (const char *const *limit = (const char *[]){"7", "7 + 1", "(7)", "", NULL}; *limit != NULL; limit++) {
		char *sql = mem_format("%.*s%s", (int)(strlen(SQL_CHILDREN) - strlen(SQL_NUMBER)), SQL_CHILDREN,
		                       *limit);
		assert_int_equal(is_known(sql), strcmp(*limit, "7") == 0);
		mem_free(sql);
	}
	for (unsigned given = 0; given < 256; given++) {
		const struct instance_filter filter = {
			.state = given & 1 ? "failed" : NULL,
			.process = given & 2 ? "P" : NULL,
			.key = given & 4 ? "k" : NULL,
			.key_prefix = given & 8 ? "p" : NULL,
			.argument = given & 16 ? "a" : NULL,
			.queue = given & 32 ? "q" : NULL,
			.phase = given & 64 ? "queued" : NULL,
			.since_ms = given & 128,
			.until_ms = given & 129,
			.parent = given & 130,
			.before_id = given & 132,
			.limit = given & 136,
			.labels = given % 3 == 0 ? "{\"a\":\"1\",\"b\":\"2\"}" : NULL,
			.error = given % 5 == 0 ? "e" : NULL,
			.waiting = given % 7 == 0   ? "signal"
		                   : given % 7 == 1 ? "no_worker"
		                                    : NULL,
			.waiting_ids = given % 7 == 1 ? "[1]" : NULL,
			.build = given % 13 < 2 ? "shop@1" : NULL,
			.forked_from = given & 144,
			.after_id = given & 160,
			.only = given % 16,
			.form = given % 11 == 0 ? LIST_OLDEST_FIRST : LIST_NEWEST_FIRST,
		};
		for (int known = 0; known < 2; known++) {
			struct instance_query query;
			assert_int_equal(instance_query_build(&filter, known ? "id" : "id, 1", &query, NULL), 0);
			assert_int_equal(
				instance_statement_is_known(query.sql, query.parameters, query.parameter_count), known);
			buffer_append_string(&query.text, ", 1");
			assert_false(instance_statement_is_known(buffer_string(&query.text), query.parameters,
			                                         query.parameter_count));
			instance_query_finish(&query);
		}
	}
}

/* --- other rules --- */

static void administrative_requests_are_audited(void **state)
{
	struct world *world = *state;
	for (uint32_t number = 0; number < 1000; number++) {
		const struct request_type *type = request_type_find(number);
		const struct request_handler *handler = request_handler_find(number);
		const ProtobufCFieldDescriptor *field;
		if (type == NULL)
			continue;
		/* Each node of the ingress reads every certificate, which would push all other rows out. */
		if (type->permission == PERMISSION_ADMIN && handler->audit.action == NULL &&
		    number != BODY(CONTINUE_EXEC) && number != BODY(CONTINUE_VOLUME) &&
		    number != BODY(OPEN_INGRESS_SECRET))
			fail_msg("request %s needs .audit in src/wire/request_table.h", type->name);
		if (handler->audit.object == NULL)
			continue;
		request_body_field(request_of(world, number), handler->audit.object, &field);
		assert_true(field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_UINT64);
	}
}

static void some_requests_need_less(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request *call = request_of(world, BODY(CALL_SERVICE));
	Clusterd__Wire__Request *inspect = request_of(world, BODY(INSPECT));
	Clusterd__Wire__InspectProcess process = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	call->call_service->service = (char *)(uintptr_t)"clusterd";
	call->call_service->method = (char *)(uintptr_t)"stats";
	assert_int_not_equal(ask(world, READ, call), ERR_DENIED);
	call->call_service->method = (char *)(uintptr_t)"load";
	assert_int_equal(ask(world, WRITE, call), ERR_DENIED);
	inspect->inspect->what_case = CLUSTERD__WIRE__INSPECT__WHAT_PROCESS;
	inspect->inspect->process = &process;
	assert_int_equal(ask(world, WORK, inspect), ERR_DENIED);
	process.files = true;
	assert_int_equal(ask(world, WORK, inspect), 0); /* without a name, it asks for value_max */
	process.name = (char *)(uintptr_t)"Missing";
	assert_int_equal(ask(world, WORK, inspect), ERR_NOT_FOUND);
}

static void a_task_acts_only_for_its_allocation(void **state)
{
	struct world *world = *state;
	const uint32_t types[] = {BODY(TASK_READY), BODY(READ_OUTPUT), BODY(PUBLISH), BODY(GET_PUBLICATION_KEYS)};
	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
		const ProtobufCFieldDescriptor *field;
		Clusterd__Wire__Request *request = request_of(world, types[i]);
		uint64_t *allocation = (uint64_t *)(uintptr_t)request_body_field(request, "allocation", &field);
		*allocation = ALLOCATION;
		assert_int_not_equal(ask(world, TASK, request), ERR_DENIED);
		assert_int_equal(ask(world, STEP, request), ERR_DENIED);
		*allocation = ALLOCATION + 1;
		assert_int_equal(ask(world, TASK, request), ERR_DENIED);
	}
	node_remove_task_credential(world->fixture.node, key_of("task").identity);
	assert_int_equal(world->fixture.last_closed, TASK);
	assert_int_equal(ask(world, TASK, request_of(world, BODY(OPEN_SESSION))), ERR_DENIED);
}

static void only_some_roles_serve_processes(void **state)
{
	struct world *world = *state;
	const Clusterd__Wire__Offer offer = CLUSTERD__WIRE__OFFER__INIT;
	struct error error;
	for (uint64_t connection = READ; connection <= LOCAL; connection++) {
		bool allowed = (connection >= WORK && connection <= ADMIN) || connection == LOCAL;
		assert_int_equal(node_worker_offer(world->fixture.node, connection, &offer, &error),
		                 allowed ? 0 : ERR_DENIED);
	}
}

static void a_session_belongs_to_its_token(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request *close = request_of(world, BODY(CLOSE_SESSION));
	close->session = world->session; /* It has no secret. */
	close->sequence = 100;
	assert_int_equal(ask(world, READ, close), ERR_DENIED);
	close->session = node_fixture_open_session(&world->fixture, WRITE);
	assert_int_equal(ask(world, READ, close), ERR_DENIED);
	assert_int_equal(ask(world, TASK, close), ERR_DENIED);
	assert_int_equal(ask(world, WRITE, close), 0);
	close->session = node_fixture_open_session(&world->fixture, READ);
	close->idempotency_key = (char *)(uintptr_t)"that a writer will use";
	assert_int_equal(ask(world, READ, close), ERR_DENIED);
}

static void a_confined_token_cannot_watch_all_instances(void **state)
{
	struct world *world = *state;
	Clusterd__Wire__Request *watch = request_of(world, BODY(WATCH));
	struct token_key key = key_of("writing task");
	node_add_task_credential(world->fixture.node, &key, ALLOCATION + 1, SLICE("web"), TOKEN_ROLE_WRITE);
	assert_true(log_in(world, UNKNOWN, "writing task"));
	assert_int_equal(ask(world, UNKNOWN, request_of(world, BODY(LIST_SECRETS))), 0);
	assert_int_equal(ask(world, UNKNOWN, watch), ERR_DENIED);
	assert_int_equal(ask(world, WRITE, watch), 0);
}

static void tokens_end_with_their_connections(void **state)
{
	struct world *world = *state;
	struct node_fixture *fixture = &world->fixture;
	const Clusterd__Wire__Request *status = request_of(world, BODY(STATUS));
	assert_int_equal(revoke_token(world, "read"), 0);
	assert_int_equal(fixture->last_closed, READ);
	assert_int_equal(ask(world, READ, status), ERR_DENIED);
	assert_int_equal(revoke_token(world, "read"), ERR_NOT_FOUND);

	assert_int_equal(create_token(world, "brief", "read", 5000), 0);
	assert_int_equal(create_token(world, "brief", "read", 0), ERR_EXISTS);
	assert_true(log_in(world, 20, "brief"));
	node_fixture_pass(fixture, 4000);
	assert_int_equal(ask(world, 20, status), 0);
	node_fixture_pass(fixture, 1100);
	assert_int_equal(fixture->last_closed, 20);
	assert_null(node_credential_of_token(fixture->node, SLICE("brief")));
	assert_int_equal(create_token(world, "brief", "read", 0), 0);

	node_fixture_restart(fixture, true);
	node_fixture_pass(fixture, 1000);
	assert_int_equal(node_credential_of_token(fixture->node, SLICE("write"))->role, TOKEN_ROLE_WRITE);
	assert_null(node_credential_of_token(fixture->node, SLICE("read")));
	node_fixture_compare(fixture);
}

static void cluster_tokens_follow_the_secret(void **state)
{
	struct world *world = *state;
	struct secret *next;
	char old_token[SECRET_TOKEN_SIZE];
	char new_token[SECRET_TOKEN_SIZE];
	secret_token(world->secret, old_token);
	assert_true(log_in(world, 20, old_token));
	assert_int_equal(secret_create(SLICE("fedcba9876543210"), &next, NULL), 0);
	secret_token(next, new_token);
	secret_replace(world->secret, next);
	node_fixture_turn(&world->fixture);
	assert_int_equal(world->fixture.last_closed, 20);
	assert_false(log_in(world, 21, old_token));
	assert_true(log_in(world, 22, new_token));
}

static int set(struct world *world, const char *name, const char *value)
{
	Clusterd__Wire__Request *request = request_of(world, BODY(SET_SETTING));
	request->set_setting->name = (char *)(uintptr_t)name;
	request->set_setting->value = (char *)(uintptr_t)value;
	return write_locally(world, request);
}

/* Rows beyond the newest `kept` count as expired, which gives their number. */
static uint64_t audit_rows(struct world *world)
{
	uint64_t kept = 0;
	while (catalog_audit_has_expired(world->fixture.catalog, 0, kept) == 1)
		kept++;
	return kept;
}

static void the_audit_table_is_bounded(void **state)
{
	struct world *world = *state;
	assert_int_equal(audit_rows(world), 4);
	assert_int_equal(set(world, "audit_count", "0"), ERR_INVALID);
	assert_int_equal(set(world, "audit_count", "3"), 0);
	node_fixture_pass(&world->fixture, 20000);
	assert_int_equal(audit_rows(world), 3);
	assert_int_equal(set(world, "audit_retention", "15s"), 0);
	node_fixture_pass(&world->fixture, 6000);
	assert_int_equal(audit_rows(world), 1);
	node_fixture_pass(&world->fixture, 20000);
	assert_int_equal(audit_rows(world), 0);
	node_fixture_compare(&world->fixture);
}

static void invalid_tokens_are_refused(void **state)
{
	struct world *world = *state;
	const char *const names[] = {
		"cluster", "local",       "two words",
		"-x",      "caf\xc3\xa9", "12345678901234567890123456789012345678901234567890123456789012345"};
	char name[16];
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		assert_int_equal(create_token(world, names[i], "read", 0), ERR_INVALID);
	assert_int_equal(create_token(world, "a", "task", 0), ERR_INVALID);
	assert_int_equal(create_token(world, "a", "", 0), ERR_INVALID);
	assert_int_equal(create_token(world, "a", "read", UINT64_MAX), ERR_INVALID);
	/* Without turns in between, so that the node does not load the list a thousand times. */
	for (int i = 4; i < TOKENS_MAX; i++) {
		Clusterd__Wire__Request *request = request_of(world, BODY(CREATE_TOKEN));
		snprintf(name, sizeof name, "t%014d", i);
		request->create_token->name = name;
		request->create_token->role = (char *)(uintptr_t)"read";
		request->create_token->ttl_ms = 30000;
		request->create_token->identity = (ProtobufCBinaryData){TOKEN_IDENTITY_SIZE, (uint8_t *)name};
		request->create_token->key = (ProtobufCBinaryData){TOKEN_KEY_SIZE, (uint8_t[TOKEN_KEY_SIZE]){0}};
		request->session = world->session;
		request->sequence = ++world->sequence;
		node_fixture_ask(&world->fixture, LOCAL, request, SLICE(""));
	}
	node_fixture_settle(&world->fixture);
	assert_int_equal(create_token(world, "a", "read", 0), ERR_LIMIT);
	node_fixture_pass(&world->fixture, 31000);
	assert_int_equal(create_token(world, "a", "read", 0), 0);
}

#define PEM(label) "-----BEGIN " label "-----\nAAAA\n-----END " label "-----\n"
#define CRLF_CERTIFICATE "-----BEGIN CERTIFICATE-----\r\nAAAA\r\n-----END CERTIFICATE-----"

/* The value, or NULL if the request is denied. */
static const char *open_named(struct world *world, uint64_t connection, const char *name, const char *value,
                              bool without_key)
{
	Clusterd__Wire__Request *request = request_of(world, BODY(OPEN_INGRESS_SECRET));
	struct buffer envelope = BUFFER_EMPTY;
	request->open_ingress_secret->name = (char *)(uintptr_t)name;
	request->open_ingress_secret->without_key = without_key;
	user_secret_seal(world->secret, slice_of(name), 1, slice_of(value), &envelope);
	node_fixture_ask(&world->fixture, connection, request, buffer_slice(&envelope));
	node_fixture_settle(&world->fixture);
	buffer_finish(&envelope);
	if (world->fixture.answered.code == ERR_DENIED)
		return NULL;
	assert_int_equal(world->fixture.answered.code, 0);
	return buffer_string(&world->fixture.answered.payload);
}

static const char *open_secret(struct world *world, uint64_t connection, const char *value, bool without_key)
{
	return open_named(world, connection, "ingress:authority", value, without_key);
}

static void a_reader_gets_no_key_of_the_ingress(void **state)
{
	static const char chain[] = "url\n" PEM("CERTIFICATE") PEM("CERTIFICATE") PEM("EC PRIVATE KEY");
	static const char attempt[] = "{\"error\": \"-----BEGIN \"}";
	assert_string_equal(open_secret(*state, ADMIN, chain, false), chain);
	assert_null(open_secret(*state, READ, chain, false));
	assert_null(open_secret(*state, WRITE, chain, false));
	assert_null(open_secret(*state, WORK, chain, true));
	assert_string_equal(open_secret(*state, READ, chain, true), PEM("CERTIFICATE") PEM("CERTIFICATE"));
	assert_string_equal(open_secret(*state, READ, PEM("PRIVATE KEY") PEM("CERTIFICATE"), true), PEM("CERTIFICATE"));
	assert_string_equal(open_secret(*state, READ, "{\"d\": \"key\"}", true), "");
	assert_string_equal(open_secret(*state, READ, "key\n" PEM("CERTIFICATE") "key", true), PEM("CERTIFICATE"));
	assert_string_equal(open_secret(*state, READ, "-----BEGIN CERTIFICATE-----\nAAAA\n" PEM("KEY"), true), "");
	assert_string_equal(open_secret(*state, READ, CRLF_CERTIFICATE, true), CRLF_CERTIFICATE "\n");
	assert_string_equal(open_named(*state, READ, "ingress:attempt:a.test", attempt, true), attempt);
	assert_string_equal(open_named(*state, READ, "ingress:settings", attempt, true), attempt);
	assert_string_equal(open_named(*state, READ, "ingress:settings2", attempt, true), "");
	assert_string_equal(open_named(*state, READ, "ingress:account:a", attempt, true), "");
	assert_null(open_named(*state, WRITE, "logins", "a:b", false));
	assert_string_equal(open_named(*state, ADMIN, "logins", "token\r\nempty:\r\na:b\r\n", false),
	                    "6783a31eabf68ccc0660f935c0826282bdd2241f3a80a9f2d10d59aea9ebb5d8\n");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_request_with_every_credential),
		TEST(every_request_with_an_app_token),
		TEST(every_request_with_a_scoped_work_token),
		TEST(every_request_with_each_kind_of_link),
		TEST(a_link_does_not_open_a_newer_instance),
		cmocka_unit_test(patterns_match_whole_names),
		cmocka_unit_test(a_scope_must_fit_its_role),
		TEST(keys_need_the_prefix),
		cmocka_unit_test(only_known_statements_are_accepted),
		TEST(administrative_requests_are_audited),
		TEST(some_requests_need_less),
		TEST(a_reader_gets_no_key_of_the_ingress),
		TEST(a_task_acts_only_for_its_allocation),
		TEST(only_some_roles_serve_processes),
		TEST(a_session_belongs_to_its_token),
		TEST(a_confined_token_cannot_watch_all_instances),
		TEST(tokens_end_with_their_connections),
		TEST(cluster_tokens_follow_the_secret),
		TEST(the_audit_table_is_bounded),
		TEST(invalid_tokens_are_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

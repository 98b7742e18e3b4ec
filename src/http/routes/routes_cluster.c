/* The routes for the cluster itself: health, members, settings, SQL and backups. */
#include "coordinator/state/cluster/setting_text.h"
#include "http/internal.h"
#include "node/availability.h"
#include "wire/backup_line.h"
#include "queries/cluster.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DRAIN_DEADLINE_MS (3600 * 1000)
#define DIAGNOSIS_MS 40000 /* longer than the node waits for the other nodes */
#define SNAPSHOT_CHUNK (256u << 10)
#define UNAVAILABLE_HEADER "Clusterd-Unavailable"
#define PADDING_HEADER "Clusterd-Padding"
#define PADDING_SIZE 1500

static void get_health(struct exchange *exchange)
{
	exchange_set_header(exchange, NODE_HEADER, exchange->http->id);
	if (exchange_header(exchange, PADDING_HEADER) != NULL) {
		char padding[PADDING_SIZE + 1] = "";
		memset(padding, 'x', PADDING_SIZE);
		exchange_set_header(exchange, PADDING_HEADER, padding);
	}
	bool ready = node_ready(exchange->http->node);
	if (ready && node_unavailable(exchange->http->node) != NULL) /* The reason is only for those with a token. */
		exchange_set_header(exchange, UNAVAILABLE_HEADER, "true");
	if (ready)
		reply_bytes(exchange, 200, "application/json", SLICE("{\"ready\":true}\n"));
	else
		reply_problem(exchange, 503, "unavailable", "the node is not ready; /v1/status says why");
}

/* --- members ------------------------------------------------------------------------------------------------------ */

static struct slice member_of(struct slice object, const char *name)
{
	struct slice value = SLICE("null");
	json_member(object, slice_of(name), &value);
	return value;
}

static void write_names(struct json_writer *json, const char *key, struct slice members, bool leaders)
{
	struct json_iterator iterator;
	struct slice unused;
	struct slice member;
	json_begin_array(json, key);
	json_iterate(&iterator, members);
	while (json_next(&iterator, &unused, &member)) {
		struct slice state = member_of(member, "state");
		bool is_live = slice_is(state, "\"alive\"") || slice_is(state, "\"suspect\"");
		if (is_live && slice_is(member_of(member, "leader"), "true") == leaders)
			json_write_raw(json, NULL, member_of(member, "name"));
	}
	json_end_array(json);
}

static void finish_info(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	write_names(&exchange->json, "primaries", payload, true);
	write_names(&exchange->json, "secondaries", payload, false);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void begin_info(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	json_begin_object(&exchange->json, NULL);
	json_write_uint(&exchange->json, "id", exchange->http->options.node_id);
	json_write_raw(&exchange->json, "name", member_of(payload, "node"));
	json_write_raw(&exchange->json, "cluster_id", member_of(payload, "cluster"));
	json_write_raw(&exchange->json, "state", member_of(payload, "state"));
	json_write_raw(&exchange->json, "term", member_of(payload, "term"));
	Clusterd__Wire__Members *body = native_prepare(exchange, &exchange->native, BODY(MEMBERS));
	body->follow = true; /* this node's own view, also on an agent */
	native_send(&exchange->native, SLICE(""), finish_info);
}

static void get_info(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), begin_info);
}

static void reply_members(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct json_iterator members;
	struct slice key;
	struct slice member;
	struct slice last = SLICE("null");
	uint32_t room = page_limit(exchange);
	bool is_after = parameter_find(exchange, "after") == NULL;
	bool has_more = false;
	json_begin_object(&exchange->json, NULL);
	json_begin_array(&exchange->json, "items");
	json_iterate(&members, payload);
	while (!has_more && json_next(&members, &key, &member)) {
		has_more = is_after && room == 0;
		if (is_after && !has_more) {
			json_write_raw(&exchange->json, NULL, member);
			last = member_of(member, "id");
			room--;
		}
		is_after = is_after || slice_is(member_of(member, "id"), parameter_text(exchange, "after"));
	}
	json_end_array(&exchange->json);
	json_write_raw(&exchange->json, "next", has_more ? last : SLICE("null"));
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void diagnose(struct exchange *exchange)
{
	native_bind(exchange);
	native_wait(&exchange->native, SLICE(""), reply_payload, loop_now(exchange->http->loop) + DIAGNOSIS_MS, NULL);
}

static void list_members(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), reply_members);
}

/* A node that is cut off takes all others for dead, so its list must not pass for the state of the cluster. */
static void reply_member_list(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	const char *reason = node_unavailable(exchange->http->node);
	char next[24];
	if (reason != NULL) {
		reply_error(exchange, ERR_NOT_LEADER, reason);
		return;
	}
	snprintf(next, sizeof next, "%" PRIu64, response->text->seen);
	json_begin_object(&exchange->json, NULL);
	json_write_raw(&exchange->json, "items", payload);
	json_write_string(&exchange->json, "next", next);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void read_member_list(struct exchange *exchange)
{
	Clusterd__Wire__Members *body = native_bind(exchange);
	body->follow = true;
	native_send(&exchange->native, SLICE(""), reply_member_list);
}

/* Each node numbers its lists differently, so it responds at once to the `after` of another. */
static void watch_members(struct exchange *exchange)
{
	const char *after = parameter_text(exchange, "after");
	Clusterd__Wire__Members *body = native_bind(exchange);
	body->follow = true;
	body->seen = strtoull(after, NULL, 10);
	if (after[strspn(after, "0123456789")] != '\0')
		reply_invalid(exchange, "after must be the `next` of an earlier response");
	else
		native_wait(&exchange->native, SLICE(""), reply_member_list, exchange->wait_until, read_member_list);
}

static void list_nodes(struct exchange *exchange)
{
	struct query query = query_begin(NODE_LISTING);
	query_filter(exchange, &query, "WHERE id > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY id");
}

static void drain(struct exchange *exchange)
{
	Clusterd__Wire__DrainNode *body = native_bind(exchange);
	body->awaits_people = parameter_find(exchange, "deadline") == NULL;
	if (body->awaits_people)
		body->within_ms = DRAIN_DEADLINE_MS;
	native_send(&exchange->native, SLICE(""), reply_payload);
}

/* A transfer is not in the log, so only one that names its target can be repeated safely. */
static void transfer(struct exchange *exchange)
{
	if (exchange_header(exchange, "Idempotency-Key") != NULL && parameter_text(exchange, "member")[0] == '\0')
		reply_invalid(exchange, "a transfer with an Idempotency-Key must name the member");
	else
		handle_native(exchange);
}

static void list_settings(struct exchange *exchange)
{
	struct query query = query_begin(SETTING_LISTING);
	query_filter(exchange, &query, "WHERE name > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY name");
}

static void reply_setting(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	(void)payload;
	struct buffer warning = BUFFER_EMPTY;
	json_begin_object(&exchange->json, NULL);
	if (setting_warning(parameter_text(exchange, "name"), parameter_text(exchange, "value"), &warning))
		json_write_slice(&exchange->json, "warning", buffer_slice(&warning));
	json_end_object(&exchange->json);
	buffer_finish(&warning);
	reply_json(exchange);
}

static void set_setting(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), reply_setting);
}

/* --- SQL ---------------------------------------------------------------------------------------------------------- */

static void reply_rows(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	json_begin_object(&exchange->json, NULL);
	json_begin_array(&exchange->json, "columns");
	for (size_t i = 0; i < response->rows->n_columns; i++)
		json_write_string(&exchange->json, NULL, response->rows->columns[i]);
	json_end_array(&exchange->json);
	json_write_raw(&exchange->json, "rows", payload);
	json_write_bool(&exchange->json, "truncated", response->rows->truncated);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

/* Appends the parameter's type to the buffer in exchange->state. */
static void *read_sql_parameter(struct exchange *exchange, struct slice value)
{
	enum json_kind kind = json_kind(value);
	char *text = kind == JSON_STRING ? unquote(exchange, value) : arena_string(&exchange->arena, value);
	const char *type = "i";
	if (kind == JSON_STRING)
		type = "t";
	else if (kind == JSON_NULL)
		type = "n";
	else if (kind == JSON_TRUE || kind == JSON_FALSE)
		memcpy(text, kind == JSON_TRUE ? "1" : "0", 2);
	else if (kind != JSON_NUMBER)
		reply_invalid(exchange, "an SQL parameter must be a string, a number, a boolean or null");
	else if (strpbrk(text, ".eE") != NULL)
		type = "r";
	buffer_append_string(exchange->state, type);
	return text;
}

static void run_sql(struct exchange *exchange)
{
	Clusterd__Wire__Query *body = native_bind(exchange);
	struct buffer types = BUFFER_EMPTY;
	exchange->state = &types;
	body->parameters = parameter_array(exchange, "parameters", read_sql_parameter, &body->n_parameters);
	body->parameter_types = arena_string(&exchange->arena, buffer_slice(&types));
	exchange->state = NULL;
	buffer_finish(&types);
	native_send(&exchange->native, SLICE(""), reply_rows);
}

/* --- backups ------------------------------------------------------------------------------------------------------ */

static void close_snapshot(struct exchange *exchange)
{
	close(exchange->native.descriptor);
	digest_destroy(exchange->state);
}

static void send_checksum(struct exchange *exchange)
{
	char hash[DIGEST_SIZE];
	char line[BACKUP_LINE_SIZE + 1];
	digest_end(exchange->state, hash);
	backup_line_format(hash, line);
	reply_stream_write(exchange, (struct slice){line, BACKUP_LINE_SIZE}, reply_stream_end);
}

static void send_chunk(struct exchange *exchange)
{
	char *chunk = buffer_reserve(&exchange->out, SNAPSHOT_CHUNK);
	ssize_t size = read(exchange->native.descriptor, chunk, SNAPSHOT_CHUNK);
	if (size > 0) {
		digest_add(exchange->state, (struct slice){chunk, (size_t)size});
		reply_stream_write(exchange, (struct slice){chunk, (size_t)size}, send_chunk);
	} else if (size == 0) {
		send_checksum(exchange);
	} else {
		reply_error(exchange, ERR_IO, strerror(errno));
	}
}

static void send_snapshot(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	(void)payload;
	if (exchange->native.descriptor < 0) {
		reply_error(exchange, ERR_IO, "cannot open the snapshot");
		return;
	}
	exchange->state = digest_create();
	exchange->cleanup = close_snapshot;
	struct stat status;
	if (fstat(exchange->native.descriptor, &status) != 0)
		reply_error(exchange, ERR_IO, strerror(errno));
	else if (reply_stream_begin(exchange, "application/vnd.sqlite3", status.st_size + (off_t)BACKUP_LINE_SIZE))
		send_chunk(exchange);
}

static void get_snapshot(struct exchange *exchange)
{
	native_bind(exchange);
	native_wait(&exchange->native, SLICE(""), send_snapshot, MSEC_NEVER, NULL);
}

/* The other members are counters. */
#define STATUS_SHAPE                                                                                              \
	"Status{node:string,state:" NODE_STATE_SHAPE ",ready:boolean,role:" NODE_ROLE_SHAPE ",leader:string,"     \
	"cluster:string,problem:string,address:string,term:integer,raft_role?:string,version:string,hung_disks?:" \
	"string,has_quorum?:"                                                                                     \
	"boolean,"                                                                                                \
	"member_versions:{*:integer},unserved?:string?,"                                                          \
	"secret_file_problem?:string?,handshakes_refused:{*:integer},"                                            \
	"datagrams_refused:{*:integer},discovery:[{source:string,found:[string],looks:integer,errors:integer,"    \
	"problem:string}],network_tunnel?:string,network_problem?:string,"                                        \
	"waiting_for?:string,files_error?:string,*:integer}"
#define MEMBER_SHAPE                                                                     \
	"Member{id:integer,name:string,role:" NODE_ROLE_SHAPE ",address:string,"         \
	"datacenter:string,state:string,seat:string,"                                    \
	"leader:boolean,generation:integer,tags:{*:string},drain:string,version:string," \
	"memory_limits:string,network:string,values:{*:string}}"
#define MEMBER_NAME PATH("name", AS_TEXT, "The name or id of the member", .field = "member")

/* clang-format off */
const struct route cluster_routes[] = {
	{"GET", "/v1/health", "getHealth", "200 if the node is ready, otherwise 503", get_health,
	 .response = "{ready:boolean}", .response_header = NODE_HEADER, .second_header = UNAVAILABLE_HEADER,
	 .is_public = true, .any_host = true},
	{"GET", "/v1/cluster/info", "getClusterInfo", "Show this node's role, the leader and the other live members", get_info,
	 .request = BODY(STATUS), .permission = PERMISSION_READ,
	 .response = "{id:integer,name:string,cluster_id:string,state:" NODE_STATE_SHAPE ","
	             "term:integer,primaries:[string],secondaries:[string]}"},
	{"GET", "/v1/status", "getStatus", "Show this node's state and counters", handle_native, .request = BODY(STATUS),
	 .tokens = FOR_APP_TASK,
	 .response = STATUS_SHAPE},
	{"GET", "/v1/members", "listMembers", "List the members as this node sees them", list_members, .request = BODY(MEMBERS),
	 .response = LIST_OF(MEMBER_SHAPE),
	 .parameters = PARAMETERS(PAGE(AS_NUMBER))},
	{"GET", "/v1/member-changes", "watchMembers", "Wait for a change of the members, and list them all", watch_members,
	 .request = BODY(MEMBERS), .response = "{items:[" MEMBER_SHAPE "],next:string}",
	 .parameters = PARAMETERS(QUERY("after", AS_TEXT, "The `next` of the previous response"), WAIT)},
	{"GET", "/v1/nodes", "listNodes", "List the nodes with their capacity and number of tasks", list_nodes,
	 .request = BODY(QUERY),
	 .response = LIST_OF("Node{id:integer,name:string,role:" NODE_ROLE_SHAPE ",state:string,address:string,"
	                     "datacenter:string,generation:integer,tags:{*:string},port_low:integer?,port_high:integer?,"
	                     "drain_until_ms:integer?,cpu:integer?,memory:integer?,eligible:integer,"
	                     "drain:string?,drain_awaits_people:integer?,tasks:integer,resources?:{*:[string]}?}"),
	 .parameters = PARAMETERS(PAGE(AS_NUMBER))},
	{"GET", "/v1/doctor", "diagnoseNodes", "Show each node's programs and kernel features, and what therefore works",
	 diagnose, .request = BODY(DIAGNOSE),
	 .response = "{nodes:[Diagnosis{id:integer,name:string,problem:string?,system?:string,kernel?:string,"
	             "architecture?:string,root?:boolean,"
	             "programs?:[{name:string,path:string?,version:string?,package:string?,problem:string?}],"
	             "kernel_features?:[{name:string,available:boolean?}],"
	             "features?:[{name:string,works:boolean,reason:string?,packages:[string]}],"
	             "install?:{manager:string?,packages:[string],command:string?}}]}",
	 .parameters = PARAMETERS(QUERY("node", AS_TEXT, "Only the node with this name or id", .field = "member"))},
	{"GET", "/v1/members/{name}/holdings", "getHoldings", "Show what a node still holds", handle_native,
	 .request = BODY(LIST_HOLDINGS), .parameters = PARAMETERS(MEMBER_NAME),
	 .response = "Holdings{name:string,alive:boolean,drain:string,vote:boolean,stored_files:boolean,store:boolean,"
	             "tasks:[{job:string,task:integer}],steps_known:boolean,"
	             "steps:[{process:string,instance:integer,ref:integer,only_here:boolean}],only_here:[string],"
	             "bound_jobs:[string],host_paths:[string],volumes:[{job:string,name:string,task:integer}],"
	             "copies:[{job:string,name:string,task:integer,state:string}],copies_known:boolean}"},
	{"GET", "/v1/copies", "listCopies", "Show how many copies the data has, and which nodes may be lost", handle_native,
	 .request = BODY(LIST_COPIES),
	 .response = "Copies{kinds:[string],data:[{kind:string,name:string,whole:integer,wanted:integer,"
	             "copies:[{node:string,id:integer?,state:string,entries_missing?:integer,files_missing?:integer,"
	             "bytes_missing?:integer}]}],nodes:[{node:string,id:integer,state:string,may_lose:boolean,"
	             "needed_for_quorum:boolean,has_unknown_writes:boolean,last_copy_of:[{kind:string,name:string}]}],"
	             "unavailable:[string]}"},
	{"POST", "/v1/members/{name}/drain", "drainMember", "Move all tasks off a node, or cancel that", drain,
	 .request = BODY(DRAIN_NODE),
	 .parameters = PARAMETERS(MEMBER_NAME,
		MEMBER("deadline", AS_DURATION, "How long batch tasks may continue; default 1h, and no limit for personal jobs",
		       .field = "within_ms"),
		MEMBER("cancel", AS_BOOL, "Cancel the drain", .field = "cancel"),
		MEMBER("force", AS_BOOL, "Even if it leaves too many replicas down", .field = "force"))},
	{"POST", "/v1/members/{name}/eligibility", "setEligibility", "Allow or forbid new tasks on a node", handle_native,
	 .request = BODY(SET_ELIGIBLE),
	 .parameters = PARAMETERS(MEMBER_NAME,
		MEMBER("eligible", AS_BOOL, "Whether it gets new tasks", .field = "eligible", .required = true))},
	{"POST", "/v1/members/{name}/promote", "promoteMember", "Make a server a voter", handle_native,
	 .request = BODY(PROMOTE),
	 .parameters = PARAMETERS(MEMBER_NAME, MEMBER("instead_of", AS_TEXT, "The voter to replace", .field = "instead_of"))},
	{"DELETE", "/v1/members/{name}", "removeMember", "Remove a member that has failed permanently", handle_native,
	 .request = BODY(REMOVE), .parameters = PARAMETERS(MEMBER_NAME)},
	{"POST", "/v1/cluster/transfer", "transferLeadership", "Transfer leadership to another voter", transfer,
	 .request = BODY(TRANSFER),
	 .parameters = PARAMETERS(MEMBER("member", AS_TEXT, "Default: the most up-to-date voter", .field = "member"))},
	{"POST", "/v1/time/correct", "correctTime", "Set the cluster's time back to the leader's clock", handle_native,
	 .request = BODY(CORRECT_TIME)},
	{"POST", "/v1/time/skip", "skipTime", "Set the time of a node with the option test-clock forward", handle_native,
	 .request = BODY(SKIP_TIME),
	 .parameters = PARAMETERS(QUERY("duration", AS_DURATION, "How far", .field = "duration_ms", .required = true))},
	{"POST", "/v1/problems/acknowledge", "acknowledgeProblem", "Stop the reminders of a problem for a time", handle_native,
	 .request = BODY(ACKNOWLEDGE_PROBLEM),
	 .parameters = PARAMETERS(MEMBER("kind", AS_TEXT, "As in the view `problem`", .field = "kind", .required = true),
		MEMBER("subject", AS_TEXT, "As in the view `problem`", .field = "subject", .required = true),
		MEMBER("duration", AS_DURATION, "At most 365d; 0s ends the acknowledgement", .field = "duration_ms", .required = true))},
	{"GET", "/v1/settings", "listSettings", "List the cluster settings that have been changed", list_settings,
	 .request = BODY(QUERY), .permission = PERMISSION_READ,
	 .response = LIST_OF("Setting{name:string,value:string}"), .parameters = PARAMETERS(PAGE(AS_TEXT))},
	{"PUT", "/v1/settings/{name}", "setSetting", "Change a cluster setting", set_setting, .request = BODY(SET_SETTING),
	 .response = "{warning?:string}",
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The name of the setting", .field = "name"),
		MEMBER("value", AS_TEXT, "The new value", .field = "value", .required = true))},
	{"POST", "/v1/sql", "query", "Run a read-only SQL statement", run_sql,
	 .request = BODY(QUERY), .response = "{columns:[string],rows:[[any]],truncated:boolean}",
	 .parameters = PARAMETERS(CONSISTENCY,
		MEMBER("sql", AS_TEXT, "One statement", .field = "sql", .required = true),
		MEMBER("parameters", AS_ARRAY, "Values for ?1, ?2 and so on; each keeps its type", .shape = "[string|number|boolean?]"),
		MEMBER("limit", AS_NUMBER, "The largest number of rows; default 100000", .field = "row_limit"))},
	{"GET", "/v1/snapshot", "getSnapshot", "Download a backup from a server", get_snapshot,
	 .request = BODY(SAVE_SNAPSHOT), .response = "application/vnd.sqlite3", .parameters = PARAMETERS(CONSISTENCY)},
	{.method = NULL},
};
/* clang-format on */

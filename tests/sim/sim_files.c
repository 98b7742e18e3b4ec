/* The client of the load of files, and its checks; see sim_files.h.
 *
 * An item is a key or a workflow that refers to one upload. A workflow also makes an intermediate file and a result. The
 * checks know from the client's own actions which of those must be kept.
 *
 * Each workflow reuses its own intermediate file, and a number from other instances, which are being released and deleted. */
#define SIM_STREAM LOAD_FILES
#include "sim/sim_files.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "node/api/request.h"
#include "node/calls/calls.h"
#include "records/problem_row.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "sim/sim_jobs.h"
#include "stored_files/internal.h"
#include "workflow/steps/step_key.h"

#include <inttypes.h>
#include <stdio.h>

#define OPERATOR_MS 50
#define PATIENCE_MS 8000 /* The servers search for some seconds before they refuse a write whose upload is gone. */

enum role { UPLOAD, INTERMEDIATE, RESULT, ROLES };
#define ITEMS (SIM_FILES_MAX / ROLES)
#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define CONTROL(name) CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_##name

enum action { REGISTER, WRITE, RELEASE, DELETE, ACTIONS };
enum expectation { ABSENT, UNSURE, KEPT };

static struct item {
	enum { NEW, UPLOADING, UPLOADED, BUSY, RUNNING, WRITTEN, ENDED } state;
	bool is_workflow, releases;
	bool is_text; /* nothing is uploaded */
	uint32_t spelling;
	msec uploaded;
	uint64_t instance;
	enum expectation files[ROLES];
} items[ITEMS];
static enum { UNREGISTERED, REGISTERING, REGISTERED } registration;

static msec one_voter_at = -1; /* when a server last was the only voter */

static char source[] =
	"import File\n"
	"process Make(n: Number, earlier: Json) -> File {\n"
	"  exec = [\"make\"]  retries = 500  backoff = 20ms  backoff_max = 300ms  timeout = 2s  cache = 1h\n"
	"}\n"
	"process Triple(m: Number) -> Number {\n"
	"  exec = [\"triple\"]  retries = 500  backoff = 20ms  backoff_max = 300ms  timeout = 2s  cache = 1h\n"
	"}\n"
	"workflow Keep(n: Number, held: Json) -> File {\n"
	"  Make(n + 2, Make(n + 1, Make(n + 1, 0).size * 0).size + Triple(n % 4 + 1))\n"
	"}\n";

static uint32_t file_of(const struct item *item, enum role role)
{
	return (uint32_t)(item - items) * ROLES + role;
}

/* A machine that was lost afterwards counts. A cluster can be down to one voter when several have left. */
static void expect_kept(struct sim *sim, struct item *item, enum role role)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < sim->server_count; i++)
		count += !sim->servers[i]->agent && stores_has(sim->servers[i], file_of(item, role));
	if (count < (sim->founder_count >= 3 && one_voter_at < item->uploaded ? 2U : 1U))
		sim_fail(sim, "file %u is acknowledged while %u servers have it", file_of(item, role), count);
	item->files[role] = KEPT;
}

/* --- the client --- */

static void ask(struct sim_client *client, struct item *item, enum action action)
{
	request_add(client, REQUEST_NUMBERED, NULL)->number = (uint32_t)(item - items) * ACTIONS + action;
	if (action != REGISTER)
		item->state = BUSY;
}

static void upload(struct sim *sim, struct item *item)
{
	struct server *server = machines_some(sim);
	if (!server_answers(server))
		return;
	*item = (struct item){
		.state = UPLOADING, .uploaded = sim->now, .is_text = item->state == NEW && sim_chance(sim, 10)};
	item->is_workflow = sim_chance(sim, 50);
	item->releases = sim_chance(sim, 25);
	item->spelling = item->is_text ? 1 : (uint32_t)sim_below(sim, 4);
	if (item->is_text)
		item->state = UPLOADED;
	else
		stores_upload(server, file_of(item, UPLOAD));
}

void files_uploaded(uint32_t file)
{
	if (file % ROLES == UPLOAD && items[file / ROLES].state == UPLOADING)
		items[file / ROLES].state = UPLOADED;
}

static void check_reuse(struct sim *sim)
{
	if (audit_number(sim, reference_now(sim),
	                 "SELECT count(*) FROM pi_call WHERE process = 'Triple'"
	                 " AND CAST(result AS INTEGER) <> 3 * (args ->> 'm')") != 0)
		sim_fail(sim, "a call has the result of other arguments");
	if (audit_number(sim, reference_now(sim),
	                 "SELECT count(*) FROM step_result LEFT JOIN pi_call USING (instance, ref)"
	                 " WHERE state IS NOT 'done'") != 0)
		sim_fail(sim, "a key has outlived its call");
}

static void notice_completion(struct sim *sim, struct item *item)
{
	char *sql = mem_format("SELECT state = 'completed' FROM pi_instance WHERE id = %" PRIu64, item->instance);
	if (audit_number(sim, reference_now(sim), sql) != 0) {
		item->state = WRITTEN;
		check_reuse(sim);
		expect_kept(sim, item, RESULT);
		if (!item->releases)
			expect_kept(sim, item, INTERMEDIATE);
	}
	mem_free(sql);
}

static void drop_references(struct sim *sim, struct sim_client *client, struct item *item)
{
	uint64_t dice = sim_below(sim, 3);
	item->state = ENDED;
	if (dice == 0) {
		memset(item->files, 0, sizeof item->files);
		ask(client, item, DELETE);
	} else if (dice == 1 && item->is_workflow) {
		item->files[INTERMEDIATE] = ABSENT;
		ask(client, item, RELEASE);
	}
}

static void files_want(struct sim *sim, struct sim_client *client)
{
	struct item *item = &items[sim_below(sim, ITEMS)];
	if (sim->calm && client->patience < PATIENCE_MS)
		client->patience = PATIENCE_MS;
	if (registration == UNREGISTERED)
		ask(client, items, REGISTER);
	if (registration != REGISTERED) {
		registration = REGISTERING;
		return;
	}
	for (struct item *other = items; other < items + ITEMS; other++)
		item = other->state == UPLOADED ? other : item;
	if (item->state == UPLOADED)
		ask(client, item, WRITE);
	else if (item->state == RUNNING)
		notice_completion(sim, item);
	else if (!sim->calm && !sim_chance(sim, 25))
		return;
	else if (item->state == NEW || (item->state == UPLOADING && sim->now - item->uploaded > 6000))
		upload(sim, item);
	else if (item->state == WRITTEN)
		drop_references(sim, client, item);
}

static void write_reference(const struct item *item, struct buffer *out)
{
	struct file_id id = sim_file_id(file_of(item, UPLOAD));
	if (item->spelling == 0)
		file_value_write(out, SLICE("a"), &id);
	else if (item->spelling == 1)
		buffer_format(out, "{\"sha256\": \"%s\", \"name\": \"a\", \"size\": %" PRIu64 "}", id.hash, id.size);
	else if (item->spelling == 2)
		buffer_format(out, "\"{\\\"sha256\\\":\\n\\\"%s\\\"}\"", id.hash);
	else
		buffer_format(out, "[\"sha256:%s\"]", id.hash);
}

static void fill_registration(Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Register body = CLUSTERD__WIRE__REGISTER__INIT;
	static Clusterd__Wire__SourceFile file = CLUSTERD__WIRE__SOURCE_FILE__INIT, *files[] = {&file};
	static char path[] = "files.flow";
	file.path = path;
	file.text = (ProtobufCBinaryData){sizeof source - 1, (uint8_t *)source};
	body.files = files;
	body.n_files = 1;
	message->body_case = BODY(REGISTER);
	message->register_ = &body;
}

static void files_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Start start = CLUSTERD__WIRE__START__INIT;
	static Clusterd__Wire__Control control = CLUSTERD__WIRE__CONTROL__INIT;
	static Clusterd__Wire__Put put = CLUSTERD__WIRE__PUT__INIT;
	static char workflow[] = "Keep", key[16];
	const struct item *item = &items[request->number / ACTIONS];
	enum action action = request->number % ACTIONS;
	if (action == REGISTER) {
		fill_registration(message);
	} else if (!item->is_workflow) { /* A key loses its reference by getting an empty value. */
		snprintf(key, sizeof key, "file-%u", file_of(item, UPLOAD));
		put.key = key;
		message->body_case = BODY(PUT);
		message->put = &put;
		if (action == WRITE)
			write_reference(item, &sim->scratch);
	} else if (action == WRITE) {
		start.process = workflow;
		start.release_files = item->releases;
		message->body_case = BODY(START);
		message->start = &start;
		buffer_format(&sim->scratch, "{\"n\":%u,\"held\":", file_of(item, UPLOAD));
		write_reference(item, &sim->scratch);
		buffer_append_char(&sim->scratch, '}');
	} else {
		control.instance = item->instance;
		control.action = action == RELEASE ? CONTROL(RELEASE_FILES) : CONTROL(DELETE);
		message->body_case = BODY(CONTROL);
		message->control = &control;
	}
}

static bool is_failed_copy(int code)
{
	return code == ERR_NOT_FOUND || code == ERR_NO_SPACE || code == ERR_TIMEOUT || code == ERR_CORRUPT;
}

static void files_answer(struct sim *sim, const struct client_request *request,
                         const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	struct item *item = &items[request->number / ACTIONS];
	enum action action = request->number % ACTIONS;
	if (response->error != NULL && (action != WRITE || item->is_text || !is_failed_copy(response->error->code)))
		sim_fail(sim, "a request about files is refused: %s", response->error->text);
	if (action == REGISTER) {
		registration = REGISTERED;
	} else if (action != WRITE) {
		item->state = ENDED;
	} else if (response->error != NULL) { /* An earlier copy of the request may take effect all the same. */
		*item = (struct item){.state = ENDED, .files = {UNSURE, UNSURE, UNSURE}};
	} else {
		item->state = item->is_workflow ? RUNNING : WRITTEN;
		item->instance = item->is_workflow ? response->started->instance : 0;
		if (!item->is_text && sim->now - item->uploaded < SIM_FILES_KEPT_MS)
			expect_kept(sim, item, UPLOAD);
		else if (!item->is_text)
			item->files[UPLOAD] = UNSURE;
	}
}

static void files_compute(struct server *server, struct slice process, struct slice args, struct buffer *out)
{
	uint32_t file = (uint32_t)json_get_number(args, "n");
	if (slice_is(process, "Triple")) {
		buffer_append_decimal(out, 3 * json_get_number(args, "m"));
		return;
	}
	struct file_id id = sim_file_id(file);
	stores_add(server, file);
	file_value_write(out, SLICE("made"), &id);
}

static bool files_sent(void)
{
	for (const struct item *item = items; item < items + ITEMS; item++) {
		if (item->state != ENDED)
			return false;
	}
	return true;
}

/* --- the operator --- */

static bool has_joined[SIM_SERVERS_MAX]; /* `status --wait` has succeeded once */

static void find_file_problem(void *found, const struct problem_row *row)
{
	*(bool *)found |= slice_is(row->kind, "files_missing") || slice_is(row->kind, "files_at_risk");
}

/* In odd seeds the operator does not look at problems, because `status --wait` alone must be enough. */
bool files_allow_loss(const struct sim *sim)
{
	struct server *newest = NULL;
	bool has_problem = false;
	for (uint32_t i = 0; i < sim->server_count && sim_has_load(sim, LOAD_FILES); i++) {
		if (!server_has_log(sim->servers[i]))
			continue;
		if (!has_joined[i])
			return false;
		newest = sim->servers[i];
	}
	if (newest == NULL || sim->options.seed % 2 == 1)
		return true;
	return !newest->may_break && !newest->cut_in_catalog && !catalog_committing(newest->catalog) &&
	       node_visit_problems(newest->node, find_file_problem, &has_problem) && !has_problem;
}

static void check_nothing_is_lost(struct sim *sim)
{
	for (uint32_t file = 0; file < SIM_FILES_MAX; file++) {
		bool is_lost = items[file / ROLES].files[file % ROLES] == KEPT;
		for (uint32_t i = 0; i < sim->server_count && is_lost; i++)
			is_lost = !server_has_log(sim->servers[i]) || !stores_has(sim->servers[i], file);
		if (is_lost)
			sim_fail(sim, "file %u is lost", file);
	}
}

static void operate(void *subject, uint64_t wipes_from, uint64_t unused)
{
	struct sim *sim = subject;
	(void)unused;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		uint64_t voters[RAFT_MEMBERS_MAX];
		if (!server_answers(sim->servers[i]))
			continue;
		has_joined[i] = has_joined[i] || node_has_joined(sim->servers[i]->node);
		if (sim->servers[i]->node->leader && node_voters(sim->servers[i]->node, true, voters) == 1)
			one_voter_at = sim->now;
	}
	if (sim_faulty(sim, SIM_MEMBERS) && sim->now >= (msec)wipes_from)
		machines_wipe_oldest(sim);
	check_nothing_is_lost(sim);
	if (!sim->calm || !files_sent())
		sim_after(sim, OPERATOR_MS, operate, wipes_from, 0);
}

static void files_begin(struct sim *sim)
{
	if (sim->founder_count > 1)
		sim_after(sim, OPERATOR_MS, operate, 10000 + sim_below(sim, 20000), 0);
}

/* --- the checks --- */

/* A server that is far behind may delete its own old copy of an upload, and fetches it again later. */
void files_check_deletion(struct server *server, uint32_t file)
{
	if (!server->agent && items[file / ROLES].files[file % ROLES] == KEPT &&
	    node_applied_index(server->node) == log_last(&server->sim->committed))
		server_fail(server, "file %u is deleted although something refers to it", file);
}

static const char *check_file(const struct sim *sim, const struct file_inventory *inventory, uint32_t file)
{
	enum expectation expected = items[file / ROLES].files[file % ROLES];
	struct file_id id = sim_file_id(file);
	uint32_t having = 0, lacking = 0;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_stays(sim->servers[i]) && stores_has_part(sim->servers[i], file))
			return "a partial copy remains";
		having += server_stays(sim->servers[i]) && stores_has(sim->servers[i], file);
		lacking += server_has_log(sim->servers[i]) && !stores_has(sim->servers[i], file);
	}
	if (expected == UNSURE)
		return NULL;
	if (file_ids_contain(&inventory->required, &id) != (expected == KEPT))
		return expected == KEPT ? "a backup would not need it" : "a backup would need it";
	if (expected == ABSENT)
		return having > 0 ? "it is not deleted" : NULL;
	return lacking == 0 ? NULL : "a server lacks it";
}

static const char *files_unsettled(struct sim *sim)
{
	static char text[80];
	struct file_inventory inventory;
	const struct file_search search = file_inventory_begin(&inventory, 0);
	if (file_search_run(reference_now(sim), &search) != SQLITE_OK)
		sim_fail(sim, "cannot search the reference catalog");
	file_inventory_end(&inventory);
	const char *fault = inventory.has_unused || inventory.ended_release_count > 0 ? "the catalog has stale rows"
	                                                                              : NULL;
	for (uint32_t file = 0; file < SIM_FILES_MAX; file++) {
		const char *what = check_file(sim, &inventory, file);
		if (what != NULL) {
			snprintf(text, sizeof text, "file %u: %s", file, what);
			fault = text;
		}
	}
	for (uint32_t i = 0; i < sim->server_count && fault == NULL; i++) {
		if (server_is_up(sim->servers[i]) && !node_has_joined(sim->servers[i]->node))
			fault = "`status --wait` does not succeed on a server";
	}
	file_inventory_finish(&inventory);
	return fault;
}

/* --- the load --- */

/* The file may become reachable meanwhile. */
static bool files_answer_may_change(const struct client_request *request)
{
	return is_failed_copy(request->code);
}

/* A search is costly, so it is not repeated at once. */
static bool files_is_done(struct sim *sim)
{
	static msec next_search;
	if (sim->closing)
		return true;
	if (!files_sent() || sim->now < next_search)
		return false;
	bool is_settled = files_unsettled(sim) == NULL;
	next_search = is_settled ? 0 : sim->now + 2000;
	return is_settled;
}

static void files_explain(struct sim *sim)
{
	const char *fault = files_sent() && !sim->closing ? files_unsettled(sim) : NULL;
	if (fault != NULL)
		sim_fail(sim, "the files do not settle: %s", fault);
}

/* The workflows are about to expire. */
static void files_check_closed(struct server *server)
{
	(void)server;
	for (struct item *item = items; item < items + ITEMS; item++) {
		if (item->is_workflow)
			memset(item->files, 0, sizeof item->files);
	}
}

const struct sim_load load_of_files = {
	.name = "files",
	.summary = "keys and workflows that refer to stored files",
	.owns = (const char *const[]){"Make", "Triple", "Keep", NULL},
	.since = FEATURE_STORED_FILES,
	.excluded_faults = SIM_CLOCK, /* A jump ends the time in which an upload must be used. */
	.deletes_history = true,
	.want = files_want,
	.fill = files_fill,
	.answer = files_answer,
	.answer_may_change = files_answer_may_change,
	.compute = files_compute,
	.is_done = files_is_done,
	.explain = files_explain,
	.check_closed = files_check_closed,
	.response = stores_response,
	.begin = files_begin,
	.finish = stores_finish,
	.server_up = stores_start,
	.server_turn = stores_turn,
	.server_down = stores_stop,
};

/* --- injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(request_mentions_ready) __real_request_mentions_ready, __wrap_request_mentions_ready;
__typeof__(file_records_propose) __real_file_records_propose, __wrap_file_records_propose;
__typeof__(file_mention_next) __real_file_mention_next, __wrap_file_mention_next;
__typeof__(catalog_file_release_put) __real_catalog_file_release_put, __wrap_catalog_file_release_put;
__typeof__(step_key_compute) __real_step_key_compute, __wrap_step_key_compute;
__typeof__(action_respond) __real_action_respond, __wrap_action_respond;
__typeof__(replicator_written) __real_replicator_written, __wrap_replicator_written;
__typeof__(missing_fetch_failed) __real_missing_fetch_failed, __wrap_missing_fetch_failed;

void __wrap_action_respond(struct replicator *replicator, uint64_t connection, uint32_t stream,
                           const Clusterd__Wire__Program *body)
{
	Clusterd__Wire__Program changed = *body;
	changed.stored |= sim_planted == PLANT_PARTIAL_COPY_COUNTS && body->offset > 0;
	__real_action_respond(replicator, connection, stream, &changed);
}

void __wrap_replicator_written(struct replicator *replicator, msec now, const struct file_id *file,
                               const struct error *failure)
{
	if (sim_planted == PLANT_DAMAGED_COPY_COUNTS && failure != NULL && failure->code == ERR_CORRUPT)
		replicator_add(replicator, now, file);
	__real_replicator_written(replicator, now, file, failure);
}

void __wrap_missing_fetch_failed(struct replicator *replicator, const struct file_id *id, const struct error *failure)
{
	if (sim_planted != PLANT_FETCH_NOT_RETRIED)
		__real_missing_fetch_failed(replicator, id, failure);
}

bool __wrap_step_key_compute(const struct step_key_input *input, struct step_key *ret_key)
{
	struct step_key_input changed = *input;
	if (sim_planted == PLANT_KEY_WITHOUT_ARGUMENTS && slice_is(input->process->name, "Triple"))
		changed.args = SLICE("{\"m\":1}");
	return __real_step_key_compute(&changed, ret_key);
}

bool __wrap_request_mentions_ready(const struct request *request, const Log__Entry *command)
{
	return (sim_planted == PLANT_KEY_BEFORE_FILE && command_kind(command) == COMMAND_PUT) ||
	       __real_request_mentions_ready(request, command);
}

bool __wrap_file_records_propose(struct node *node, enum stored_file_event event, const struct file_ids *files,
                                 msec kept)
{
	return (sim_planted != PLANT_UPLOAD_UNRECORDED || event != FILE_STORED) &&
	       __real_file_records_propose(node, event, files, kept);
}

bool __wrap_file_mention_next(struct slice text, struct file_mention *mention)
{
	return __real_file_mention_next(text, mention) &&
	       (sim_planted != PLANT_SPACES_HIDE_FILE ||
	        memchr(mention->word, ' ', (size_t)(mention->end - mention->word)) == NULL);
}

int __wrap_catalog_file_release_put(struct catalog *catalog, uint64_t instance)
{
	int code = __real_catalog_file_release_put(catalog, instance);
	return code == 0 && sim_planted == PLANT_OTHER_FILES_RELEASED
	               ? __real_catalog_file_release_put(catalog, instance - 1)
	               : code;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

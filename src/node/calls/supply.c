#include "node/calls/internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/tables/unit_positions.h"
#include "wire/content.h"
#include "wire/frame.h"

#include <stdio.h>

/* Definitions and files for nodes that keep no log (agents): they get from the leader what is registered, in its order, and the
 * files of the processes they run; and keep both in their own catalog. Other nodes answer. */

#define PIECE_SIZE (1u << 20)
#define SUPPLY_SIZE_MAX (64u << 20) /* of one unit or file; more is not taken */
#define FAILED_MS 1000  /* from a file that was not what it should be to the next question for it */
#define SILENCE_MS 30000 /* a piece may take long on a thin line; frames are lost with their connection only */

/* --- who has them --------------------------------------------------------------------------------------------------- */

/* Writes [FILES, ATTACHMENTS, IS_NEW, REGISTRAR]. */
static int read_unit(struct node *node, uint64_t unit, struct buffer *out)
{
	struct buffer files = BUFFER_EMPTY;
	struct buffer attachments = BUFFER_EMPTY;
	enum registrar registrar;
	uint64_t rank;
	int code = catalog_unit_rank(node->catalog, unit, &rank);
	if (code == 0 && rank == 0 && unit != 0) {
		buffer_append_string(out, "[[],[],false,0]"); /* It has gone with its namespace. */
	} else if (code == 0 && (code = catalog_unit_read(node->catalog, rank, &files, &attachments, &registrar)) == 0) {
		buffer_append_char(out, '[');
		buffer_append_slice(out, buffer_slice(&files));
		buffer_append_char(out, ',');
		buffer_append_slice(out, buffer_slice(&attachments));
		buffer_format(out, ",%s,%u]", machine_unit_is_new(node->machine, unit) ? "true" : "false", registrar);
	}
	buffer_finish(&files);
	buffer_finish(&attachments);
	return code;
}

int node_file(struct node *node, struct slice hash, struct buffer *ret_content, struct error *error)
{
	bool executable;
	int code = catalog_file_read(node->catalog, hash, &executable, ret_content);
	if (code != 0)
		return error_set(error, code, "the catalog has no file with hash %.*s", SLICE_ARGS(hash));
	char found[CONTENT_HASH_SIZE];
	content_hash(buffer_slice(ret_content), found);
	if (slice_is(hash, found))
		return 0;
	error_set(error, ERR_CORRUPT, "the file with hash %.*s is damaged in the catalog of node %s", SLICE_ARGS(hash),
	          node->name);
	if (node->host->catalog.damaged != NULL)
		node->host->catalog.damaged(node->context, error);
	return ERR_CORRUPT;
}

void supply_asked(struct node *node, uint64_t member, const Clusterd__Wire__Fetch *fetch)
{
	Clusterd__Wire__Fetched message = CLUSTERD__WIRE__FETCHED__INIT;
	struct buffer content = BUFFER_EMPTY;
	struct slice piece = SLICE("");
	bool executable = false;
	int code = fetch->hash[0] != '\0'
	                   ? catalog_file_read(node->catalog, slice_of(fetch->hash), &executable, &content)
	                   : read_unit(node, fetch->unit, &content);
	struct error error;
	if (code == 0 && fetch->hash[0] != '\0' && fetch->offset == 0)
		code = node_file(node, slice_of(fetch->hash), &content, &error); /* verifies it */
	message.unit = fetch->unit;
	message.hash = fetch->hash;
	message.offset = fetch->offset;
	message.executable = executable;
	message.missing = code != 0;
	if (code == 0) {
		message.size = content.size;
		if (fetch->offset < content.size) {
			size_t rest = content.size - (size_t)fetch->offset;
			piece = (struct slice){content.data + fetch->offset, rest < PIECE_SIZE ? rest : PIECE_SIZE};
		}
	}
	bulk_send(node, member, &(struct bulk_frame){FRAME_FETCHED, 0, 0, &message.base, &piece, piece.size != 0});
	buffer_finish(&content);
}

/* --- who wants them ------------------------------------------------------------------------------------------------- */

static void ask(struct node *node, msec now)
{
	struct supply *supply = &node->calls->supply;
	Clusterd__Wire__Fetch message = CLUSTERD__WIRE__FETCH__INIT;
	message.unit = supply->unit;
	message.hash = supply->hash;
	message.offset = supply->got.size;
	supply->asking = true;
	supply->lost = false;
	supply->asked_at = now;
	node->host->peers.send(node->context, node->calls->runner.leader, FRAME_FETCH, 0, &message.base, NULL, 0);
}

static void begin(struct node *node, uint64_t unit, struct slice hash, msec now)
{
	struct supply *supply = &node->calls->supply;
	supply->unit = unit;
	snprintf(supply->hash, sizeof supply->hash, "%.*s", SLICE_ARGS(hash));
	buffer_clear(&supply->got);
	ask(node, now);
}

bool supply_has_file(struct node *node, struct slice hash)
{
	bool executable;
	buffer_clear(&node->scratch);
	return catalog_file_read(node->catalog, hash, &executable, &node->scratch) == 0;
}

bool supply_is_complete(struct node *node, const struct definition *process, struct slice *ret_missing)
{
	struct supplied *supplied;
	if (!node->agent || process->settings.file_count == 0)
		return true;
	HASH_FIND_PTR(node->calls->supply.supplied, &process, supplied);
	if (supplied != NULL)
		return true;
	for (uint32_t i = 0; i < process->settings.file_count; i++) {
		if (process_file_is_in_catalog(&process->settings.files[i]) && !supply_has_file(node, process->settings.files[i].hash)) {
			*ret_missing = process->settings.files[i].hash;
			return false;
		}
	}
	supplied = mem_zero(sizeof *supplied);
	supplied->process = process;
	HASH_ADD_PTR(node->calls->supply.supplied, process, supplied);
	return true;
}

void supply_want(struct node *node)
{
	node->calls->supply.wants_units = node->agent;
}

void supply_want_file(struct node *node, struct slice hash)
{
	size_t size = hash.size < CONTENT_HASH_SIZE ? hash.size : CONTENT_HASH_SIZE - 1;
	memcpy(node->calls->supply.task_file, hash.data, size);
	node->calls->supply.task_file[size] = '\0';
}

bool supply_wanted(const struct node *node)
{
	return node->calls->supply.wants_units;
}

void supply_lost(struct node *node)
{
	node->calls->supply.lost = true;
}

/* What is needed next: definitions first, then files of calls and tasks that wait. */
void supply_turn(struct node *node, msec now)
{
	struct supply *supply = &node->calls->supply;
	struct slice missing;
	if (!node->agent || node->calls->runner.leader == 0 || (supply->asking && !supply->lost && now < supply->asked_at + SILENCE_MS))
		return;
	if (supply->asking)
		ask(node, now);
	else if (supply->wants_units)
		begin(node, machine_unit_count(node->machine) + 1, SLICE(""), now);
	else if (now < supply->asked_at + (supply->failed ? FAILED_MS : 0))
		return;
	else if (runner_misses(node, &missing))
		begin(node, 0, missing, now);
	else if (supply->task_file[0] != '\0')
		begin(node, 0, slice_of(supply->task_file), now);
}

msec supply_deadline(const struct node *node)
{
	const struct calls *calls = node->calls;
	const struct supply *supply = &calls->supply;
	bool waits = supply->asking || (supply->failed && (!TAILQ_EMPTY(&calls->runner.waiting) || supply->task_file[0] != '\0'));
	if (!node->agent || calls->runner.leader == 0 || !waits)
		return MSEC_NEVER;
	return supply->asked_at + (supply->asking ? SILENCE_MS : FAILED_MS);
}

/* If another program holds the catalog's write lock, the request counts as unanswered, and is repeated shortly. */
static void store_failed(struct node *node, const struct error *error)
{
	struct supply *supply = &node->calls->supply;
	if (error->code != ERR_BUSY) {
		node_fail(node, error);
		return;
	}
	buffer_clear(&supply->got);
	supply->asking = true;
	supply->asked_at = node->host->clock.now(node->context) - SILENCE_MS + FAILED_MS;
}

/* Units are compiled in order, so no later one is of use either. This one is asked for again with each need. */
static void refuse_unit(struct node *node, const struct error *error)
{
	struct supply *supply = &node->calls->supply;
	supply->wants_units = false;
	if (supply->refused_unit != supply->unit && node->host->calls.not_compiled != NULL)
		node->host->calls.not_compiled(node->context, error);
	supply->refused_unit = supply->unit;
}

static void take_unit(struct node *node)
{
	struct slice text = buffer_slice(&node->calls->supply.got);
	struct json_iterator rows;
	struct slice key;
	struct slice files;
	struct slice attachments;
	struct slice last;
	struct error error = {0};
	int code = error_set(&error, ERR_INVALID, "malformed definition received from the leader");
	if (json_check(text, NULL) == 0 && json_kind(text) == JSON_ARRAY) {
		json_iterate(&rows, text);
		if (json_next(&rows, &key, &files) && json_next(&rows, &key, &attachments)) {
			bool is_new = json_next(&rows, &key, &last) && slice_is(last, "true");
			long long registrar = REGISTRAR_UNRECORDED;
			if (!json_next(&rows, &key, &last) || json_integer(last, 0, REGISTRAR_ADMIN, &registrar) == 0)
				code = machine_supply_unit(node->machine, files, attachments, is_new,
				                           (enum registrar)registrar, &error);
		}
	}
	if (code == ERR_INVALID)
		refuse_unit(node, &error);
	else if (code != 0)
		store_failed(node, &error);
	else
		runner_definitions(node);
}

static void take_file(struct node *node, bool executable)
{
	struct supply *supply = &node->calls->supply;
	char hash[CONTENT_HASH_SIZE];
	struct error error = {0};
	content_hash(buffer_slice(&supply->got), hash);
	supply->failed = strcmp(hash, supply->hash) != 0;
	if (supply->failed)
		return;
	if (machine_supply_file(node->machine, slice_of(hash), executable, buffer_slice(&supply->got), &error) != 0)
		store_failed(node, &error);
	else
		runner_definitions(node);
}

void supply_got(struct node *node, const Clusterd__Wire__Fetched *fetched, struct slice piece)
{
	struct supply *supply = &node->calls->supply;
	if (!node->agent || !supply->asking || fetched->unit != supply->unit || strcmp(fetched->hash, supply->hash) != 0 ||
	    fetched->offset != supply->got.size)
		return;
	bool too_large = fetched->size > SUPPLY_SIZE_MAX || fetched->offset + piece.size > fetched->size;
	supply->asking = false;
	if (fetched->missing || too_large || (piece.size == 0 && supply->got.size < fetched->size)) {
		if (supply->hash[0] == '\0')
			supply->wants_units = false; /* that was all */
		else
			supply->failed = true;
		return;
	}
	buffer_append_slice(&supply->got, piece);
	if (supply->got.size < fetched->size)
		ask(node, node->host->clock.now(node->context));
	else if (supply->hash[0] == '\0')
		take_unit(node);
	else
		take_file(node, fetched->executable != 0);
}

void supply_finish(struct node *node)
{
	struct calls *calls = node->calls;
	struct supplied *supplied;
	struct supplied *next;
	HASH_ITER(hh, calls->supply.supplied, supplied, next) {
		HASH_DELETE(hh, calls->supply.supplied, supplied);
		mem_free(supplied);
	}
	buffer_finish(&calls->supply.got);
}

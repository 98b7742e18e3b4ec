/* What a dry run reads from the cluster. See dry_run.h. */
#include "dry_run.h"

#include "ask.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/secrets.h"
#include "queries/reuse.h"
#include "workflow/jobs/image_name.h"

#define KEYS_AT_ONCE 500
#define HASHES_AT_ONCE 4000
#define REGISTRY_TIMEOUT_MS 120000

_Static_assert(KEY_PART_DIGITS == 12 && KEY_PART_ARGUMENTS == 0, "DRY_RUN_EARLIER_CALLS selects by these digits");

typedef int row_reader(struct dry_run *run, struct slice row);

/* `list` is the second parameter, or NULL. */
static int read_rows(struct dry_run *run, const char *sql, const char *list, row_reader *read)
{
	struct buffer object = BUFFER_EMPTY;
	size_t count = 0;
	int code = 0;
	for (bool more = true; more && code == 0;) {
		const char *parameters[] = {DECIMAL(count), list};
		struct reply reply;
		if ((code = try_ask(run->context, QUERY(sql, parameters, list != NULL ? 2 : 1), &reply)) != 0)
			break;
		more = reply.response->rows->truncated;
		if (more && json_count(reply.payload) == 0)
			code = error_set(&run->context->error, ERR_LIMIT,
			                 "a stored result or definition is too large for a dry run");
		JSON_EACH (row, reply.payload) {
			json_text(json_at(row, 0), &object);
			code = code != 0 ? code : read(run, buffer_slice(&object));
			count++;
		}
		reply_finish(&reply);
	}
	buffer_finish(&object);
	return code;
}

/* A query that is sent for a bounded number of texts at a time. */
struct batch {
	const char *sql;
	row_reader *read;
	size_t limit, count;
	struct buffer list;
};

/* Also releases the list, so call it at the end, with the code so far. */
static int batch_send(struct dry_run *run, struct batch *batch, int code)
{
	buffer_append_char(&batch->list, ']');
	if (code == 0 && batch->count > 0)
		code = read_rows(run, batch->sql, buffer_string(&batch->list), batch->read);
	buffer_finish(&batch->list);
	batch->count = 0;
	return code;
}

static int batch_add(struct dry_run *run, struct batch *batch, struct slice text)
{
	buffer_append_char(&batch->list, batch->count++ == 0 ? '[' : ',');
	json_quote(&batch->list, text);
	return batch->count == batch->limit ? batch_send(run, batch, 0) : 0;
}

static int check_written(struct dry_run *run, int code)
{
	return code != 0 ? error_set(&run->context->error, code, "%s", catalog_error(run->catalog)) : 0;
}

/* --- results --- */

static int copy_result(struct dry_run *run, struct slice row)
{
	struct buffer key = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	const struct step_result result = {
		.instance = (uint64_t)json_get_number(row, "instance"),
		.ref = (uint32_t)json_get_number(row, "ref"),
		.key = slice_of(json_get_text(row, "key", &key)),
		.computed_ms = json_get_number(row, "computed_ms"),
		.source_instance = (uint64_t)json_get_number(row, "source_instance"),
		.source_ref = (uint32_t)json_get_number(row, "source_ref"),
	};
	int code = forecast_add_result(&run->forecast, result, slice_of(json_get_text(row, "value", &value)));
	buffer_finish(&value);
	buffer_finish(&key);
	return code;
}

/* The search only asks whether the key has a row. */
static int copy_outdated(struct dry_run *run, struct slice row)
{
	struct slice key = slice_of(json_keep(&run->fetched.arena, json_get(row, "key")));
	return check_written(run, catalog_results_outdate(run->catalog, key, run->context->dry_workflow->name, 1, 1));
}

static int fetch_results(void *context, const struct forecast_step *steps, size_t count)
{
	struct dry_run *run = context;
	struct batch resumed = {.sql = DRY_RUN_RESULTS, .read = copy_result, .limit = KEYS_AT_ONCE};
	struct batch outdated = {.sql = DRY_RUN_OUTDATED, .read = copy_outdated, .limit = KEYS_AT_ONCE};
	struct batch cached = {.sql = DRY_RUN_NEWEST_RESULTS, .read = copy_result, .limit = KEYS_AT_ONCE};
	int code = 0;
	for (const struct forecast_step *step = steps; step < steps + count && code == 0; step++) {
		struct batch *results = step->process->settings.cache != 0 ? &cached : &resumed;
		struct slice hash = slice_of(step->key.hash), written = slice_of(step->key.written_hash);
		if (step->reason != NULL)
			continue;
		if (name_map_add(&run->fetched, hash, run))
			code = batch_add(run, results, hash);
		if (code == 0 && written.size != 0 && name_map_add(&run->fetched, written, run) &&
		    (code = batch_add(run, results, written)) == 0)
			code = batch_add(run, &outdated, hash);
	}
	return batch_send(run, &outdated, batch_send(run, &cached, batch_send(run, &resumed, code)));
}

static int note_earlier_call(struct dry_run *run, struct slice row)
{
	struct arena *arena = &run->earlier.arena;
	const char *parts = json_keep(arena, json_get(row, "parts"));
	name_map_add(&run->earlier, (struct slice){parts, strnlen(parts, KEY_PART_DIGITS)}, arena_string(arena, row));
	return 0;
}

int dry_run_find_earlier_calls(struct dry_run *run)
{
	struct batch batch = {.sql = DRY_RUN_EARLIER_CALLS, .read = note_earlier_call, .limit = HASHES_AT_ONCE};
	int code = 0;
	for (size_t i = 0; i < run->forecast.count && code == 0; i++) {
		const struct forecast_step *step = &run->forecast.steps[i];
		if (step->action == FORECAST_RUN && step->reason == NULL)
			code = batch_add(run, &batch, (struct slice){step->key.parts, KEY_PART_DIGITS});
	}
	return batch_send(run, &batch, code);
}

/* --- definitions, secrets and images --- */

static int copy_unit(struct dry_run *run, struct slice row)
{
	const struct catalog_unit unit = {(uint64_t)json_get_number(row, "id"), json_get(row, "files"),
	                                  json_get(row, "attachments"),
	                                  (enum registrar)json_get_number(row, "registrar")};
	return check_written(run, catalog_unit_insert(run->catalog, &unit, 0));
}

static struct slice stored_name(struct dry_run *run, struct slice row, const char *member)
{
	struct arena *arena = &run->context->arena;
	return name_with_prefix(arena, run->prefix, slice_of(json_keep(arena, json_get(row, member))));
}

static int copy_secret(struct dry_run *run, struct slice row)
{
	const struct catalog_secret secret = {
		.name = stored_name(run, row, "name"),
		.version = (uint64_t)json_get_number(row, "version"),
		.created_ms = json_get_number(row, "created_ms"),
	};
	return check_written(run, catalog_secret_write(run->catalog, &secret));
}

static int copy_rerun(struct dry_run *run, struct slice row)
{
	return check_written(run, catalog_rerun_put(run->catalog, stored_name(run, row, "workflow"),
	                                            stored_name(run, row, "process"), json_get_number(row, "time_ms")));
}

static int open_forecast(struct dry_run *run, struct slice cluster)
{
	run->forecast = (struct forecast){.fetch = fetch_results, .context = run};
	int code = check_written(run, catalog_meta_set_number(run->catalog, "first_new_unit",
	                                                      (uint64_t)json_get_number(cluster, "last_old_unit") + 1));
	return code != 0 ? code
	                 : forecast_open(&run->forecast, run->catalog, json_get_number(cluster, "now"),
	                                 (uint32_t)json_get_number(cluster, "value_max"), &run->context->error);
}

int dry_run_open(struct dry_run *run)
{
	struct slice row;
	int code = try_row(run->context, SQL(DRY_RUN_NAMESPACE), &row);
	run->prefix = slice_of(cell_text(run->context, row, 0));
	run->person = slice_of(cell_text(run->context, row, 1));
	if (code == 0)
		code = read_rows(run, DRY_RUN_UNITS, NULL, copy_unit);
	if (code == 0)
		code = read_rows(run, DRY_RUN_SECRETS, NULL, copy_secret);
	if (code == 0)
		code = read_rows(run, DRY_RUN_RERUNS, NULL, copy_rerun);
	return code != 0 ? code : read_rows(run, DRY_RUN_CLUSTER, NULL, open_forecast);
}

/* The role `read` may not make the leader contact a registry. */
static int find_last_digest(struct context *context, struct slice name, const char **ret_digest)
{
	char *tagged = image_name_tagged(name);
	struct slice row;
	int code = try_row(context, SQL(DIGEST_OF_TAG, tagged), &row);
	code = code == ERR_DENIED ? 0 : code; /* A confined token cannot read that table, and so has no digest. */
	mem_free(tagged);
	*ret_digest = cell_text(context, row, 0);
	if (code == 0)
		print_error("warning: this token may not look up the image %.*s; assuming that its tag has not moved",
		            SLICE_ARGS(name));
	return code;
}

int dry_run_find_digest(struct context *context, const struct image_settings *image, const char **ret_digest)
{
	char *name = arena_string(&context->arena, image->name);
	struct slice description;
	if (strchr(name, '@') != NULL) {
		*ret_digest = strchr(name, '@') + 1;
		return 0;
	}
	allow_time(context, REGISTRY_TIMEOUT_MS);
	int code = try_json(context,
	                    REQUEST(describe_image, DescribeImage, .name = name,
	                            .secret = arena_string(&context->arena, image->secret), .dry_run = true),
	                    &description);
	*ret_digest = json_keep(&context->arena, json_get(description, "Digest"));
	return code == ERR_DENIED ? find_last_digest(context, image->name, ret_digest) : code;
}

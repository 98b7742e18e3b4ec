/* The routes for backups to a repository. A run or a verification is a job, which the routes for jobs can follow. */
#include "http/internal.h"

#include "base/json_reader.h"
#include "catalog/tables/backups.h"
#include "node/backups/plan.h"
#include "workflow/jobs/backup_jobs.h"

/* clang-format off */
static const char status_sql[] =
	"WITH state AS (SELECT key, CAST(value AS TEXT) AS value FROM kv"
	"  WHERE key IN ('" BACKUP_KEY_VERIFIED "', '" BACKUP_KEY_DAMAGE "'))"
	" SELECT j.id AS job, j.next_ms, coalesce((SELECT paused FROM schedule WHERE job = j.id), 0) AS paused,"
	" (SELECT max(id) FROM job WHERE parent = j.id AND finished_ms IS NULL) AS current_run,"
	" last.id AS last_run, last.state AS last_state, last.error AS last_error, last.finished_ms AS last_ms,"
	" (SELECT CAST(value ->> 'time_ms' AS INTEGER) FROM state WHERE key = '" BACKUP_KEY_VERIFIED "'"
	"  AND json_valid(value)) AS verified_ms, (SELECT value FROM state WHERE key = '" BACKUP_KEY_DAMAGE "') AS damage,"
	" failed.id AS failed_verification, failed.error AS verification_error, failed.finished_ms AS verification_failed_ms"
	" FROM (SELECT 1) LEFT JOIN (" BACKUP_VERIFICATION_SQL ") AS failed ON failed.state = 'failed'"
	" LEFT JOIN job AS j ON j.finished_ms IS NULL AND j.type = 'periodic' AND j.name = '" BACKUP_JOB "'"
	" LEFT JOIN job AS last ON last.id = (SELECT max(id) FROM job WHERE parent = j.id AND state IN ('completed', 'failed'))";
/* clang-format on */

static void list_backups(struct exchange *exchange)
{
	struct query query = query_begin("SELECT * FROM (" BACKUP_LIST_SQL ") WHERE 1");
	query_filter(exchange, &query, "AND position > CAST(? AS INTEGER)", "after");
	query_reply_list(exchange, &query, "ORDER BY position");
}

static void get_status(struct exchange *exchange)
{
	struct query query = query_begin(status_sql);
	query_reply_row(exchange, &query, "status of", "backups");
}

static void reply_plans(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct json_writer *json = &exchange->json;
	struct backup_volume *volumes;
	if (response->rows->truncated) {
		reply_error(exchange, ERR_LIMIT, "the list of volumes exceeds the size limit of a response");
		return;
	}
	const char *listing = json_keep(&exchange->arena, json_at(json_at(payload, 0), 0));
	size_t count = backup_plan_volumes(&exchange->arena, slice_of(listing), &volumes);
	json_begin_object(json, NULL);
	json_begin_array(json, "items");
	for (const struct backup_volume *volume = volumes; volume < volumes + count; volume++) {
		const char *method = backup_plan_method(&volume->plan);
		json_begin_object(json, NULL);
		json_write_string(json, "job", volume->job);
		json_write_string(json, "name", volume->name);
		json_write_raw(json, "task", slice_of(volume->task));
		json_write_string(json, "node", volume->node);
		json_write_string(json, "method", method[0] != '\0' ? method : "none");
		if (volume->plan.doubt != NULL)
			json_write_string(json, "warning", volume->plan.doubt);
		json_end_object(json);
	}
	json_end_array(json);
	json_end_object(json);
	reply_json(exchange);
}

static void list_plans(struct exchange *exchange)
{
	struct query query = query_begin("");
	query_add_text(exchange, &query, BACKUP_VOLUMES_SQL, "");
	query_send(exchange, &query, 1, reply_plans);
}

static void reply_job(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	json_begin_object(&exchange->json, NULL);
	json_write_uint(&exchange->json, "job", response->started->instance);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void dispatch(struct exchange *exchange, const char *job, const char *arguments)
{
	Clusterd__Wire__DispatchJob *body = native_bind(exchange);
	body->name = arena_string(&exchange->arena, slice_of(job));
	native_send(&exchange->native, slice_of(arguments), reply_job);
}

static void take_backup(struct exchange *exchange)
{
	dispatch(exchange, BACKUP_JOB, "");
}

static void verify_backups(struct exchange *exchange)
{
	dispatch(exchange, BACKUP_TOOL_JOB, "{\"request\":\"[\\\"verify\\\"]\"}");
}

/* clang-format off */
const struct route backup_routes[] = {
	{"GET", "/v1/backups", "listBackups", "List the backups in the repository as of the last run, newest first", list_backups,
	 .request = BODY(QUERY), .permission = PERMISSION_READ, .parameters = PARAMETERS(PAGE(AS_NUMBER)),
	 .response = LIST_OF("Backup{position:integer,id:string,time_ms:integer,state:(complete|incomplete),volumes:integer,"
	                     "possibly_inconsistent:integer}")},
	{"POST", "/v1/backups", "takeBackup", "Start a backup", take_backup, .request = BODY(DISPATCH_JOB),
	 .response = "{job:integer}"},
	{"POST", "/v1/backups/verify", "verifyBackups", "Start a verification of the whole repository", verify_backups,
	 .request = BODY(DISPATCH_JOB), .response = "{job:integer}"},
	{"GET", "/v1/backups/status", "getBackupStatus", "Show the schedule, the last run and the last verification", get_status,
	 .request = BODY(QUERY), .permission = PERMISSION_READ, .parameters = PARAMETERS(CONSISTENCY),
	 .response = "{job:integer?,next_ms:integer?,paused:integer,current_run:integer?,last_run:integer?,"
	             "last_state:(completed|failed)?,last_error:string?,last_ms:integer?,verified_ms:integer?,damage:string?,"
	             "failed_verification:integer?,verification_error:string?,verification_failed_ms:integer?}"},
	{"GET", "/v1/backups/volumes", "listBackupMethods", "Show how a backup would save each volume now", list_plans,
	 .request = BODY(QUERY), .permission = PERMISSION_READ, .parameters = PARAMETERS(CONSISTENCY),
	 .response = "{items:[{job:string,name:string,task:integer,node:string,method:(stop|command|live|skip|none),"
	             "warning?:string}]}"},
	{.method = NULL},
};
/* clang-format on */

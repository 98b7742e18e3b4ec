/* The keys of a job with the setting `keys` describe the data in its volumes, so they are saved and restored with those.
 * Without them, a replica with an empty volume could take itself for the first, and with newer ones, the restored replicas
 * could all take themselves for outdated. Keys with a lease belong to running tasks, and are not saved. */
#include "backup/backup.h"

#include "base/json_reader.h"
#include "records/namespace.h"
#include "workflow/jobs/job.h"

#define KEYS_OF_JOB "FROM kv WHERE key >= ?1 || '/' AND key < ?1 || '0'" /* ?1 is from directory_of. */

static const char *directory_of(struct backup *backup, const char *job)
{
	struct buffer key = BUFFER_EMPTY;
	namespace_key_of_job(JOB_KEYS_PREFIX, slice_of(job), &key);
	const char *directory = arena_string(&backup->arena, buffer_slice(&key));
	buffer_finish(&key);
	return directory;
}

/* Outside `default`, release 0.11 has written an empty `keys` whatever the job had. To restore that would delete them all. */
const char *backup_keys_member(const char *job)
{
	return name_prefix(slice_of(job)).size == 0 ? "keys" : "namespace_keys";
}

int backup_read_keys(struct backup *backup, const struct backup_volume *volume, const char **ret_keys)
{
	static const char has_keys[] = "SELECT 1 FROM job_setting WHERE name = ?1 AND setting = 'keys' LIMIT 1";
	static const char sql[] = "SELECT json_group_array(json_array(key, hex(value))) " KEYS_OF_JOB
				  " AND lease IS NULL";
	int code = backup_query(backup, has_keys, volume->job, ret_keys);
	if (code != EXIT_SUCCESS || **ret_keys == '\0')
		return code;
	return backup_query(backup, sql, directory_of(backup, volume->job), ret_keys);
}

static int put_key(struct backup *backup, const char *key, const char *hex)
{
	Clusterd__Wire__Put put = CLUSTERD__WIRE__PUT__INIT;
	size_t size = strlen(hex) / 2;
	char *value = arena_alloc(&backup->arena, size + 1);
	for (size_t i = 0; i < size; i++)
		value[i] = (char)strtoul((char[]){hex[2 * i], hex[2 * i + 1], '\0'}, NULL, 16);
	put.key = BACKUP_FIELD(key);
	return backup_tell(backup, BACKUP_REQUEST(PUT, put, &put), (struct slice){value, size});
}

/* The others are deleted last, so that an interruption does not leave the job without keys. */
int backup_restore_keys(struct backup *backup, struct slice entry)
{
	const char *job = backup_member(backup, entry, "job");
	struct slice keys = json_get(entry, backup_keys_member(job));
	const char *text;
	if (json_kind(keys) != JSON_ARRAY && json_kind(json_get(entry, "keys")) == JSON_ARRAY)
		fprintf(stderr, "warning: kept the keys of %s, because this backup has not recorded them\n", job);
	if (json_kind(keys) != JSON_ARRAY)
		return EXIT_SUCCESS;
	int code = backup_query(backup, "SELECT json_group_array(json_array(key, version)) " KEYS_OF_JOB,
	                        directory_of(backup, job), &text);
	JSON_EACH (pair, keys) {
		if (code == EXIT_SUCCESS)
			code = put_key(backup, backup_text(backup, json_at(pair, 0)),
			               backup_text(backup, json_at(pair, 1)));
	}
	JSON_EACH (pair, slice_of(code == EXIT_SUCCESS ? text : "")) { /* Those that were just put have new versions. */
		Clusterd__Wire__DeleteKey old = CLUSTERD__WIRE__DELETE_KEY__INIT;
		old.key = BACKUP_FIELD(backup_text(backup, json_at(pair, 0)));
		old.conditional = true;
		old.version = strtoull(backup_text(backup, json_at(pair, 1)), NULL, 10);
		int result = backup_ask(backup, BACKUP_REQUEST(DELETE_KEY, delete_key, &old), SLICE(""));
		if (result != 0 && result != ERR_CONFLICT && result != ERR_NOT_FOUND)
			return backup_fail("cannot restore the keys of %s: %s", job, backup->error.text);
	}
	if (code == EXIT_SUCCESS)
		fprintf(stderr, "restored the keys of %s\n", job);
	return code;
}

int backup_restore_keys_if_alone(struct backup *backup, const struct backup_volume *volume, struct slice entry)
{
	struct backup_volume *volumes;
	struct slice unused;
	size_t count;
	if (json_kind(json_get(entry, backup_keys_member(volume->job))) != JSON_ARRAY)
		return backup_restore_keys(backup, entry); /* That call can only warn of unrecorded keys. */
	int code = backup_list_volumes(backup, &volumes, &count);
	for (const struct backup_volume *other = volumes; other < volumes + count; other++) {
		if (strcmp(other->job, volume->job) != 0 || strcmp(other->label, volume->label) == 0)
			continue;
		if (other->node_id == 0)
			fprintf(stderr, "kept the keys of %s, because %s is on %s, which is away\n", volume->job,
			        other->label, other->node);
		if (other->node_id == 0 ||
		    backup_ask_volume(backup, other, VOLUME_ACTION(MEASURE), "", &unused) != ERR_NOT_FOUND)
			return EXIT_SUCCESS;
	}
	return code != EXIT_SUCCESS ? code : backup_restore_keys(backup, entry);
}

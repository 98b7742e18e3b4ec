/* The blocking requests with which a backup reads and changes the cluster. */
#include "backup/backup.h"

#include "client/client.h"

static int ask(struct backup *backup, const Clusterd__Wire__Request *given, struct slice payload, int timeout_ms)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	struct clusterd_reply *reply = NULL;
	request.body_case = given->body_case;
	request.query = given->query; /* all bodies share a union */
	if (backup->client == NULL && backup->connect(backup) != EXIT_SUCCESS)
		return error_set(&backup->error, ERR_CLOSED, "no node can be reached");
	int code = request_ask(backup->client, &request, payload, timeout_ms, &reply, &backup->error);
	clusterd_reply_destroy(backup->reply);
	backup->reply = reply;
	backup->response = code == 0 ? reply->response : NULL;
	backup->payload = slice_of("");
	if (code == 0 && reply->payload.size > 0)
		backup->payload = buffer_slice(&reply->payload);
	return code;
}

int backup_ask(struct backup *backup, Clusterd__Wire__Request *request, struct slice payload)
{
	return ask(backup, request, payload, backup->timeout_ms);
}

int backup_ask_patiently(struct backup *backup, Clusterd__Wire__Request *request, struct slice payload)
{
	return ask(backup, request, payload, CLUSTERD_NO_TIMEOUT);
}

int backup_tell(struct backup *backup, Clusterd__Wire__Request *request, struct slice payload)
{
	int code = backup->client != NULL ? EXIT_SUCCESS : backup->connect(backup);
	if (code != EXIT_SUCCESS || backup_ask(backup, request, payload) == 0)
		return code;
	return backup->report != NULL ? backup->report(backup) : backup_fail("%s", backup->error.text);
}

int backup_query(struct backup *backup, const char *sql, const char *parameter, const char **ret_text)
{
	Clusterd__Wire__Query body = CLUSTERD__WIRE__QUERY__INIT;
	body.sql = BACKUP_FIELD(sql);
	body.parameters = (char *[]){BACKUP_FIELD(parameter)};
	body.n_parameters = parameter != NULL;
	*ret_text = "";
	int code = backup_tell(backup, BACKUP_REQUEST(QUERY, query, &body), SLICE(""));
	if (code == EXIT_SUCCESS && backup->response->rows->truncated)
		return backup_fail("the answer to a query of the catalog is too large");
	if (code == EXIT_SUCCESS)
		*ret_text = backup_text(backup, json_at(json_at(backup->payload, 0), 0));
	return code;
}

int backup_get(struct backup *backup, const char *key, const char **ret_value)
{
	return backup_query(backup, "SELECT value FROM kv WHERE key = ?1", key, ret_value);
}

int backup_put(struct backup *backup, const char *key, const char *value)
{
	Clusterd__Wire__Put put = CLUSTERD__WIRE__PUT__INIT;
	Clusterd__Wire__DeleteKey deletion = CLUSTERD__WIRE__DELETE_KEY__INIT;
	put.key = deletion.key = BACKUP_FIELD(key);
	if (value != NULL)
		return backup_tell(backup, BACKUP_REQUEST(PUT, put, &put), slice_of(value));
	int code = backup_ask(backup, BACKUP_REQUEST(DELETE_KEY, delete_key, &deletion), SLICE(""));
	return code == 0 || code == ERR_NOT_FOUND ? EXIT_SUCCESS : backup_fail("%s", backup->error.text);
}

int backup_status(struct backup *backup, const char *member, const char **ret_text)
{
	Clusterd__Wire__Status body = CLUSTERD__WIRE__STATUS__INIT;
	int code = backup_tell(backup, BACKUP_REQUEST(STATUS, status, &body), SLICE(""));
	*ret_text = code == EXIT_SUCCESS ? backup_member(backup, backup->payload, member) : "";
	return code;
}

int backup_is_paused(struct backup *backup, bool *ret_paused)
{
	const char *allowed;
	const char *cluster;
	int code = backup_get(backup, BACKUP_KEY_CLUSTER, &allowed);
	if (code == EXIT_SUCCESS)
		code = backup_status(backup, "cluster", &cluster);
	*ret_paused = code == EXIT_SUCCESS && allowed[0] != '\0' && strcmp(allowed, cluster) != 0;
	return code;
}

int backup_list_volumes(struct backup *backup, struct backup_volume **ret_volumes, size_t *ret_count)
{
	const char *listing;
	int code = backup_query(backup, BACKUP_VOLUMES_SQL, "", &listing);
	*ret_count = backup_plan_volumes(&backup->arena, slice_of(code == EXIT_SUCCESS ? listing : "[]"), ret_volumes);
	return code;
}

int backup_ask_volume(struct backup *backup, const struct backup_volume *volume, uint32_t action, const char *user,
                      struct slice *ret_object)
{
	Clusterd__Wire__VolumeFiles body = CLUSTERD__WIRE__VOLUME_FILES__INIT;
	body.node = volume->node_id;
	body.job = BACKUP_FIELD(volume->job);
	body.name = BACKUP_FIELD(volume->name);
	body.task = (uint32_t)strtoul(volume->task, NULL, 10);
	body.user = BACKUP_FIELD(user);
	body.stamp = BACKUP_FIELD(volume->stamp != NULL ? volume->stamp : "");
	body.action = action;
	body.live = action == VOLUME_ACTION(EXPORT) && volume->plan.live;
	/* Measuring many files takes long. A host path needs the permission of the other request. */
	bool measures = action == VOLUME_ACTION(MEASURE);
	int code = ask(backup,
	               measures && volume->name[0] != '/' ? BACKUP_REQUEST(MEASURE_VOLUME, measure_volume, &body)
	                                                  : BACKUP_REQUEST(BEGIN_VOLUME, begin_volume, &body),
	               SLICE(""), measures ? CLUSTERD_NO_TIMEOUT : backup->timeout_ms);
	if (code == 0)
		*ret_object = slice_of(arena_string(&backup->arena, backup->payload));
	return code;
}

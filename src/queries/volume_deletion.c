/* See volume_deletion.h. daemon/services/volume_service.c has the node's side. */
#include "queries/volume_deletion.h"

#include "base/json.h"
#include "queries/request_builder.h"
#include "queries/volumes.h"

#include <stdio.h>

static size_t prepare(struct client_operation *operation)
{
	struct volume_deletion *deletion = (struct volume_deletion *)operation;
	switch (operation->refusal.code == 0 ? deletion->step : DELETION_ENDED) {
	case DELETION_ASKS_NODE:
	case DELETION_LOOKS_AGAIN:
		deletion->request = *REQUEST_WITH(measure_volume, &deletion->listing);
		return 1;
	case DELETION_GIVES_UP:
		deletion->request = *REQUEST_WITH(change_volume, &deletion->change);
		return 1;
	case DELETION_CHECKS_ROW:
		deletion->request = *REQUEST_WITH(query, &deletion->query);
		return 1;
	case DELETION_REMOVES_FILES:
		deletion->request = *REQUEST_WITH(begin_volume, &deletion->files);
		return 1;
	default:
		return 0;
	}
}

static void judge(struct volume_deletion *deletion, struct slice list)
{
	const Clusterd__Wire__VolumeFiles *files = &deletion->files;
	const struct volume_copy copy = volume_copy_find(list, files->name, files->task);
	enum volume_verdict verdict = volume_judge(volume_stamp_parse(slice_of(files->stamp)).versions[0], &copy);
	if (copy.exists && deletion->step == DELETION_LOOKS_AGAIN)
		error_set(&deletion->operation.refusal, ERR_CONFLICT, "the directory on %s was not deleted",
		          deletion->node_name);
	else if (copy.exists && files->stamp[0] != '\0' && verdict != VOLUME_CURRENT)
		error_set(&deletion->operation.refusal, ERR_CONFLICT, VOLUME_DELETION_IN_DOUBT, deletion->node_name,
		          volume_verdict_text(verdict));
	else
		deletion->step++;
}

static bool take(struct client_operation *operation, size_t, const struct operation_result *result)
{
	struct volume_deletion *deletion = (struct volume_deletion *)operation;
	/* A volume that no task has used has no directory. The error is the same if the node is gone, so its list decides. */
	if (result->code == ERR_NOT_FOUND && deletion->step == DELETION_REMOVES_FILES) {
		deletion->step = DELETION_LOOKS_AGAIN;
		return true;
	}
	if (result->code != 0)
		return false;
	if (deletion->step == DELETION_ASKS_NODE || deletion->step == DELETION_LOOKS_AGAIN)
		judge(deletion, result->payload);
	else if (deletion->step == DELETION_GIVES_UP)
		deletion->step = DELETION_CHECKS_ROW;
	/* A row that exists now belongs to a newer volume, whose files must stay. A task may have made it meanwhile, or this is
	 * a repeat with the same idempotency key, which has got the first answer and deleted no row. */
	else if (deletion->step == DELETION_CHECKS_ROW && json_count(result->payload) == 0)
		deletion->step = DELETION_REMOVES_FILES;
	else
		deletion->step = DELETION_ENDED;
	return true;
}

void volume_deletion_begin(struct volume_deletion *deletion, const Clusterd__Wire__VolumeFiles *files,
                           const char *node_name)
{
	*deletion = (struct volume_deletion){
		.operation = {prepare, take, &deletion->request, 1, SLICE("")},
		.node_name = node_name,
		.files = *files,
		.change = {.job = files->job, .name = files->name, .task = files->task, .only_unused = true},
		.query = {.sql = unconst(VOLUME_EXISTS),
	                  .parameters = unconst(deletion->parameters),
	                  .n_parameters = 3},
		.parameters = {files->job, files->name, deletion->task},
	};
	snprintf(deletion->task, sizeof deletion->task, "%u", files->task);
	deletion->files.action = VOLUME_ACTION(DELETE);
	deletion->files.other = files->name;
	deletion->listing = deletion->files;
	deletion->listing.name = nullptr;
}

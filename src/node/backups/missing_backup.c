/* Finds out whether a cluster lacks its first backup. Only volumes, host paths and the store count as data, because the
 * servers take snapshots of the catalog by themselves. */
#include "node/backups/backups.h"

#include "base/json_reader.h"
#include "catalog/tables/backups.h"
#include "coordinator/copies/inventory.h"
#include "coordinator/problems/list.h"
#include "node/backups/plan.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "node/node_internal.h"

#define SUBJECT SLICE("repository")

/* Returns 1, 0 or an ERR_ code. */
static int has_complete_backup(struct node *node)
{
	struct buffer list = BUFFER_EMPTY;
	struct catalog_key key;
	bool found = false;
	int code = catalog_key_read(node->catalog, SLICE(BACKUP_KEY_LIST), &key, &list);
	if (code == 1 && json_check(buffer_slice(&list), NULL) == 0) {
		JSON_EACH (backup, buffer_slice(&list))
			found = found || json_is(json_get(backup, "state"), "complete");
	}
	buffer_finish(&list);
	return code < 0 ? code : found;
}

/* Leaves `ret_label` as it is if the cluster has neither. */
static int find_store_or_path(struct node *node, struct arena *arena, const char **ret_label)
{
	struct copy_inventory inventory = {0};
	copies_take_inventory(node, &inventory);
	int code = host_paths_add_to_inventory(node, &inventory);
	for (const struct data_set *data = inventory.first; data != NULL && *ret_label == NULL; data = data->next) {
		if (data->kind == DATA_STORE)
			*ret_label = "store";
		else if (data->kind == DATA_HOST_PATH && !data->is_optional)
			*ret_label = backup_format_in(arena, "host path %s", data->name);
	}
	inventory_finish(&inventory);
	return code;
}

/* Leaves `ret_label` as it is if a backup would skip every volume. */
static int find_volume(struct node *node, struct arena *arena, const char **ret_label)
{
	struct buffer listing = BUFFER_EMPTY;
	struct backup_volume *volumes;
	int code = catalog_has_volumes(node->catalog);
	if (code == 1 && (code = catalog_backup_volumes(node->catalog, &listing)) == 0) {
		for (size_t i = backup_plan_volumes(arena, buffer_slice(&listing), &volumes); i > 0; i--) {
			if (volumes[i - 1].plan.method != BACKUP_SKIP)
				*ret_label = volumes[i - 1].label;
		}
	}
	buffer_finish(&listing);
	return code;
}

int backups_find_missing(struct node *node, struct problem_list *list)
{
	const char *data = NULL;
	if (problem_find(list, PROBLEM_BACKUP_FAILED, SUBJECT) != NULL ||
	    problem_find(list, PROBLEM_BACKUP_OVERDUE, SUBJECT) != NULL)
		return 0;
	int code = has_complete_backup(node);
	if (code == 0)
		code = find_volume(node, &list->arena, &data);
	if (code == 0 && data == NULL)
		code = find_store_or_path(node, &list->arena, &data);
	if (code == 0 && data != NULL)
		problem_add(list, PROBLEM_BACKUP_MISSING, SUBJECT,
		            "no complete backup exists, although the cluster has data, such as the %s", data);
	return code < 0 ? code : 0;
}

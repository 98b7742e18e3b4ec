/* Begins the deletion of a namespace, or describes what it would delete and how far it has come. */
#include "catalog/tables/namespaces.h"
#include "coordinator/state/cluster/namespace_deletion.h"
#include "coordinator/state/cluster/namespaces.h"
#include "node/api/handlers.h"
#include "node/api/namespaces.h"
#include "node/jobs/jobs.h"
#include "wire/file_rights.h"

static void describe(const struct request *request, struct slice name)
{
	struct node *node = request->node;
	struct namespace_deletion row = {};
	struct gossip_member member;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	int found = catalog_namespace_read(node->catalog, name, nullptr);
	if (found == 0)
		found = namespace_name_is_used(node->catalog, name);
	int code = found == 1 ? catalog_deletion_read(node->catalog, name, &row) : found;
	const char *old = row.state == DELETION_EMPTIED ? deletions_find_old_member(node, &member) : nullptr;
	json_begin_object(&json, nullptr);
	json_write_bool(&json, "deleting", row.state != DELETION_FINISHED);
	if (old != nullptr)
		json_write_string(&json, "old_node", old);
	json_begin_object(&json, "content");
	if (found == 1 && code >= 0)
		code = catalog_namespace_count(node->catalog, name, &json);
	json_end_object(&json);
	json_write_int(&json, "count_limit", NAMESPACE_COUNTED_MAX);
	json_end_object(&json);
	if (code < 0)
		request_catalog_fails(request);
	else if (found == 0)
		request_refuse(request, ERR_NOT_FOUND, "there is no namespace %.*s", SLICE_ARGS(name));
	else
		respond_text(request, buffer_slice(&text));
	buffer_finish(&text);
}

void request_delete_namespace(const struct request *request)
{
	const Clusterd__Wire__DeleteNamespace *body = request->message->delete_namespace;
	const char *chosen = request->message->namespace_name;
	struct error error;
	if (request_is_confined(request) && (!namespace_has_prefix(chosen) || strcmp(chosen, body->name) != 0))
		request_refuse(request, ERR_DENIED,
		               "permission denied: token \"%s\" is confined to the namespace %s, and can delete %s",
		               request->message->caller->name, chosen,
		               namespace_has_prefix(chosen) ? "no other" : "no namespace");
	else if (namespace_check(slice_of(body->name), &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else if (namespace_has_prefix(chosen) && strcmp(chosen, body->name) != 0)
		request_refuse(request, ERR_UNSUPPORTED, CHANGES_CLUSTER, chosen);
	else if (body->dry_run)
		describe(request, slice_of(body->name));
	else
		request_propose(request, &ENTRY_DELETE_NAMESPACE(.name = bytes_of(body->name),
		                                                 .with_content = body->with_content));
}

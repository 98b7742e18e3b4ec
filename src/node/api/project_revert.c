/* Reverts an applied project. The leader reads the sources of the revision, and handles them as if a client had sent them.
 * So a revert has all checks of `apply`, including that its stored files still exist. Its images keep their digests. */
#include "node/api/requests/requests_projects.h"

#include "base/json_reader.h"
#include "coordinator/state/projects/projects.h"

#include <inttypes.h>

static ProtobufCBinaryData keep(struct arena *arena, const struct buffer *bytes)
{
	return (ProtobufCBinaryData){bytes->size, (uint8_t *)arena_string(arena, buffer_slice(bytes))};
}

static int add_sources(struct node *node, struct arena *arena, const struct project_source *source,
                       Clusterd__Wire__Register *body, struct error *error)
{
	struct buffer bytes = BUFFER_EMPTY;
	body->n_files = body->n_attachments = 0;
	body->files = arena_alloc(arena, (json_count(source->files) + 1) * sizeof *body->files);
	body->attachments = arena_alloc(arena, (json_count(source->attachments) + 1) * sizeof *body->attachments);
	JSON_EACH (row, source->files) {
		Clusterd__Wire__SourceFile *file = body->files[body->n_files++] = arena_alloc(arena, sizeof *file);
		clusterd__wire__source_file__init(file);
		file->path = json_keep(arena, json_get(row, "path"));
		json_get_text(row, "text", &bytes);
		file->text = keep(arena, &bytes);
	}
	JSON_EACH (row, source->attachments) {
		Clusterd__Wire__Attachment *file = body->attachments[body->n_attachments++] = arena_alloc(arena,
		                                                                                          sizeof *file);
		bool executable = false;
		clusterd__wire__attachment__init(file);
		file->path = json_keep(arena, json_get(row, "path"));
		file->hash = json_keep(arena, json_get(row, "hash"));
		if (error->code != 0 ||
		    !process_file_is_in_catalog(&(struct process_file){.hash = slice_of(file->hash)}))
			continue;
		if (catalog_file_read(node->catalog, slice_of(file->hash), &executable, &bytes) != 0)
			error_set(error, ERR_CONFLICT,
			          "the file %s of that revision has been released; apply its files from version "
			          "control instead",
			          file->path);
		file->executable = executable;
		file->content = keep(arena, &bytes);
	}
	buffer_finish(&bytes);
	return error->code;
}

static int find_revision(struct node *node, struct project *project, uint64_t *revision,
                         struct project_source *ret_source, struct error *error)
{
	struct buffer skipped = BUFFER_EMPTY;
	int code = *revision == 0 ? project_way_back(node->machine, project, revision, &skipped) : 0;
	code = code != 0 ? code : catalog_project_source_read(node->catalog, project, *revision, ret_source);
	if (code != 0)
		error_set(error, code, "%s", catalog_error(node->catalog));
	else if (*revision == 0)
		error_set(error, ERR_CONFLICT, "the project %.*s has no good revision before %" PRIu64 "%s%s",
		          SLICE_ARGS(project->name), project->revision,
		          skipped.size > 0 ? "; give the number of one\n" : "", buffer_string(&skipped));
	else if (ret_source->files.data == NULL)
		error_set(error, ERR_NOT_FOUND,
		          "the project %.*s is at revision %" PRIu64 ", and has no such revision; the last %d are kept",
		          SLICE_ARGS(project->name), project->revision, PROJECT_REVISIONS_KEPT);
	char *last_line = strrchr(error->text, '\n'); /* A long list is cut between two lines. */
	if (last_line != NULL)
		last_line[1] = '\0';
	buffer_finish(&skipped);
	return error->code;
}

void project_keep_registrar(struct node *node, Log__Entry *command)
{
	const Log__ProjectChange *change = command->register_->project;
	struct buffer files = BUFFER_EMPTY, attachments = BUFFER_EMPTY;
	struct project_source source;
	struct project project;
	if (change->revert_to == 0)
		return;
	command_print_sources(command, &files, &attachments);
	if (catalog_project_read(node->catalog, to_slice(change->name), &project) == 0 &&
	    catalog_project_source_read(node->catalog, &project, change->revert_to, &source) == 0 &&
	    slice_equal(source.files, buffer_slice(&files)) &&
	    slice_equal(source.attachments, buffer_slice(&attachments)))
		command->register_->registrar = source.registrar;
	project_finish(&project);
	buffer_finish(&attachments);
	buffer_finish(&files);
}

void request_revert_applied(const struct request *request)
{
	Clusterd__Wire__Request message = *request->message;
	Clusterd__Wire__Register body = *message.apply_project;
	Clusterd__Wire__ProjectChange change = *body.project;
	struct request applying = *request;
	struct project project;
	struct project_source source = {0};
	struct error error = {0};
	char *last_good = (char[]){PROJECT_LAST_GOOD};
	int code = catalog_project_read(request->node->catalog, slice_of(change.name), &project);
	change.services = arena_alloc(&project.arena, (change.n_services + 1) * sizeof *change.services);
	for (size_t i = 0; i < change.n_services; i++)
		change.services[i] = body.project->services[i];
	/* With jobs to skip, it repeats a revert that has failed, instead of returning to the release that this was to end. */
	if (change.revert_to == 0 && change.n_services > 0 &&
	    catalog_project_revert_failed(request->node->catalog, &project) == 1)
		change.revert_to = project.revision;
	if (change.revert_to == 0)
		change.services[change.n_services++] = last_good;
	if (code != 0)
		error_set(&error, code, "%s", catalog_error(request->node->catalog));
	else if (!project.is_applied)
		error_set(&error, ERR_NOT_FOUND, "there is no applied project %s", change.name);
	else if (find_revision(request->node, &project, &change.revert_to, &source, &error) == 0)
		add_sources(request->node, &project.arena, &source, &body, &error);
	change.action = PROJECT_APPLY;
	change.expected = change.conditional ? change.expected : project.revision;
	change.conditional = true;
	change.remove_orphans = !change.release;
	body.project = &change;
	message.apply_project = &body;
	applying.message = &message;
	if (error.code != 0)
		request_refuse(request, error.code, "%s", error.text);
	else
		request_project(&applying);
	project_finish(&project);
}

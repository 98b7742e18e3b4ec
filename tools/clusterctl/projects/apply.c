/* `apply` and the `project` commands. Each change is one request, after which this only watches, as `compose up` does. */
#include "commands_projects.h"

#include "compose/compose.h"
#include "jobs/takeovers.h"
#include "pack/exclude.h"
#include "plan.h"
#include "workflows/registration.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "catalog/tables/jobs/projects.h"

#include <errno.h>
#include <fts.h>
#include <stdlib.h>
#include <sys/stat.h>

/* --- finding the files --- */

struct sources {
	struct compose_words paths;
	struct name_map seen; /* by device and inode, because paths may overlap */
};

static int compare_entries(const FTSENT **left, const FTSENT **right)
{
	return strcmp((*left)->fts_name, (*right)->fts_name);
}

static bool is_source(const FTSENT *entry)
{
	const char *suffix = strrchr(entry->fts_name, '.');
	return entry->fts_level == FTS_ROOTLEVEL || (suffix != NULL && strcmp(suffix, ".flow") == 0);
}

/* A pattern of --exclude can be relative to the given directory, or to the working directory. */
static bool is_left_out(const struct context *context, const FTSENT *entry, const char *directory)
{
	const char *below = entry->fts_path + strlen(directory);
	return entry->fts_name[0] == '.' || strcmp(entry->fts_name, "node_modules") == 0 ||
	       exclude_matches(context, below + strspn(below, "/")) ||
	       exclude_matches(context, pack_trim(entry->fts_path).data);
}

/* What cannot be read is an error, because its definitions would otherwise be pruned. */
static int find_sources(const struct context *context, const char *path, struct sources *sources)
{
	struct arena *arena = &sources->seen.arena;
	FTS *tree = fts_open((char *[]){unconst(path), NULL}, FTS_LOGICAL, compare_entries);
	int code = EXIT_DONE;
	bool found = false;
	if (tree == NULL)
		return FAIL_WITH(EXIT_FAILED, "cannot read \"%s\": %s", path, strerror(errno));
	for (FTSENT *entry; code == EXIT_DONE && (entry = fts_read(tree)) != NULL;) {
		int kind = entry->fts_info;
		if (entry->fts_level != FTS_ROOTLEVEL && is_left_out(context, entry, path)) {
			fts_set(tree, entry, FTS_SKIP);
		} else if (kind == FTS_DNR || kind == FTS_ERR || kind == FTS_NS) {
			code = FAIL_WITH(EXIT_FAILED, "cannot read %s: %s", entry->fts_path,
			                 strerror(entry->fts_errno));
		} else if (!S_ISDIR(entry->fts_statp->st_mode) && is_source(entry)) {
			const uint64_t id[] = {entry->fts_statp->st_dev, entry->fts_statp->st_ino};
			found = true;
			if (name_map_add(&sources->seen, (struct slice){(const char *)id, sizeof id}, path))
				compose_words_add(&sources->paths, arena,
				                  arena_string(arena, slice_of(entry->fts_path)));
		}
	}
	fts_close(tree);
	return code != EXIT_DONE || found ? code : FAIL_WITH(EXIT_FAILED, "there is no .flow file in %s", path);
}

/* --- changing a project --- */

static int read_revision(struct context *context, const char *name, bool must_exist, uint64_t *ret_revision)
{
	struct slice row = {0};
	int code = check_text(name, "the project") ? need_client(context) : EXIT_USAGE;
	if (code != EXIT_DONE || (code = ask_row(context, SQL(APPLIED_REVISION, name), &row)) != EXIT_DONE)
		return code;
	*ret_revision = (uint64_t)cell_number(row, 0);
	if (must_exist && *ret_revision == 0)
		return FAIL_WITH(EXIT_FAILED,
		                 "there is no applied project %s; see `clusterctl project list`, or for Compose "
		                 "`clusterctl compose ls`",
		                 name);
	return EXIT_DONE;
}

static int follow(struct context *context, const char *name, struct slice json)
{
	struct compose watcher = {.context = context,
	                          .arguments = context->arguments,
	                          .name = name,
	                          .is_applied = true,
	                          .revision = (uint64_t)json_get_number(json, "revision")};
	int code = compose_follow(&watcher, json_get(json, "services"));
	arena_finish(&watcher.arena);
	return code;
}

/* It names the revision, because the last good one may now be the very one that the user wants to leave. The present
 * revision has the same files, in case the other is no longer kept. */
static void suggest_skip(struct context *context, const char *name, struct slice json)
{
	long long revision = json_get_number(json, "revision");
	long long source = json_get_number(json, "reverted_to");
	struct slice row;
	if (try_row(context, SQL(APPLIED_SKIP_OPTIONS, name, DECIMAL((uint64_t)revision)), &row) != 0)
		return;
	JSON_EACH (options, row) {
		if (json_kind(options) == JSON_STRING)
			fprintf(stderr,
			        "If this release works with the data as it is now, run: clusterctl project revert %s "
			        "%lld%s\n",
			        name, source > revision - PROJECT_REVISIONS_KEPT ? source : revision,
			        json_keep(&context->arena, options));
	}
}

/* It runs before any file is uploaded. */
static int check_options(struct context *context, Clusterd__Wire__ProjectChange *change)
{
	const char *message = flag_value(context->arguments, "--message");
	Clusterd__Wire__Request *request = REQUEST(apply_project, Register, .project = change,
	                                           .commit = unconst(message != NULL ? message : ""));
	for (size_t i = 0; i < change->n_services; i++) {
		if (!check_text(change->services[i], "the job"))
			return EXIT_USAGE;
	}
	return check_needs(context, request) != 0 ? report(context) : EXIT_DONE;
}

static int show(struct context *context, const Clusterd__Wire__ProjectChange *change, struct slice json)
{
	if (json_get_number(json, "reverted_to") != 0)
		fprintf(stderr, "using the files of revision %lld\n", json_get_number(json, "reverted_to"));
	struct slice row;
	long long target = change->revert_to == 0 ? json_get_number(json, "reverted_to") : 0;
	long long own = change->dry_run ? 0 : json_get_number(json, "revision");
	if (target != 0 &&
	    try_row(context, SQL(EARLIER_REVERT, change->name, DECIMAL(target), DECIMAL(own)), &row) == 0 &&
	    row.size != 0)
		fprintf(stderr, "warning: this undoes the revert in revision %lld; to go further back, give a number\n",
		        cell_number(row, 0));
	int code = print_plan(context, json);
	fprintf(stderr, "%s %s at revision %lld\n", change->name, change->dry_run ? "stays" : "is",
	        json_get_number(json, "revision"));
	if (change->dry_run)
		return code;
	code = flag_given(context->arguments, "--no-wait") ? EXIT_DONE : follow(context, change->name, json);
	if (code == EXIT_FAILED && change->action == PROJECT_REVERT)
		suggest_skip(context, change->name, json);
	return code;
}

static int send_change(struct context *context, Clusterd__Wire__ProjectChange *change, const char *const *paths,
                       int count)
{
	struct sources sources = {0};
	struct buffer json = BUFFER_EMPTY;
	int code = EXIT_DONE;
	change->conditional = true;
	change->dry_run = flag_given(context->arguments, "--dry-run");
	for (int i = 0; i < count && code == EXIT_DONE; i++) {
		if (strcmp(paths[i], "-") == 0)
			compose_words_add(&sources.paths, &sources.seen.arena, paths[i]);
		else
			code = find_sources(context, paths[i], &sources);
	}
	code = code != EXIT_DONE ? code : read_revision(context, change->name, count == 0, &change->expected);
	code = code != EXIT_DONE ? code : check_options(context, change);
	if (code == EXIT_DONE && !flag_number(context->arguments, "--expected", &change->expected))
		code = EXIT_USAGE;
	const char *free_names = code == EXIT_DONE && !change->dry_run ? takeovers_read_free_names(context) : "[]";
	if (code == EXIT_DONE && register_applied(context, sources.paths.all, sources.paths.count, change, &json) != 0)
		code = report(context);
	code = code == EXIT_DONE ? show(context, change, buffer_slice(&json))
	       : change->dry_run ? plan_exit(code)
	                         : code;
	if (json.size != 0)
		takeovers_warn(context, free_names, json_get(json_get(buffer_slice(&json), "plan"), "jobs"));
	buffer_finish(&json);
	name_map_finish(&sources.seen);
	return code;
}

static void read_consent(struct context *context, Clusterd__Wire__ProjectChange *change)
{
	change->remove = compose_names(compose_flag_words(context, "--abandon-volume"), &change->n_remove);
	change->services = compose_names(compose_flag_words(context, "--skip"), &change->n_services);
	change->adopt = flag_given(context->arguments, "--adopt");
}

int run_apply(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__ProjectChange change = CLUSTERD__WIRE__PROJECT_CHANGE__INIT;
	change.action = PROJECT_APPLY;
	change.name = unconst(flag_value(arguments, "--project"));
	change.remove_orphans = flag_given(arguments, "--prune");
	change.release = flag_given(arguments, "--release");
	read_consent(context, &change);
	if (change.name == NULL)
		return FAIL_WITH(EXIT_USAGE, "name the project, as in `clusterctl apply --project sales .`");
	return send_change(context, &change, arguments->values, arguments->value_count);
}

int run_project_revert(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__ProjectChange change = CLUSTERD__WIRE__PROJECT_CHANGE__INIT;
	long long revision = 0;
	if (arguments->value_count > 1 && json_integer(slice_of(arguments->values[1]), 1, INT64_MAX, &revision) != 0)
		return FAIL_WITH(EXIT_USAGE,
		                 "give the number of a revision; `clusterctl project revisions` lists them");
	change.action = PROJECT_REVERT;
	change.name = unconst(arguments->values[0]);
	change.release = flag_given(arguments, "--release");
	change.revert_to = (uint64_t)revision;
	read_consent(context, &change);
	return send_change(context, &change, NULL, 0);
}

int run_project_remove(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__ProjectChange change = CLUSTERD__WIRE__PROJECT_CHANGE__INIT;
	change.action = PROJECT_APPLY;
	change.name = unconst(arguments->values[0]);
	change.release = flag_given(arguments, "--release");
	change.remove_orphans = !change.release;
	return send_change(context, &change, NULL, 0);
}

/* --- listing --- */

static int list(struct context *context, const struct arguments *arguments, const char *sql)
{
	struct reply reply;
	uint64_t revision;
	int code = arguments->value_count > 0 ? read_revision(context, arguments->values[0], true, &revision)
	                                      : need_client(context);
	if (code != EXIT_DONE ||
	    (code = ask_query(context, sql, arguments->values, (size_t)arguments->value_count, &reply)) != EXIT_DONE)
		return code;
	output_keep_cells_whole();
	output_report(context->form, &reply, stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

int run_project_list(struct context *context, const struct arguments *arguments)
{
	return list(context, arguments, APPLIED_PROJECTS);
}

int run_project_show(struct context *context, const struct arguments *arguments)
{
	return list(context, arguments, WITH_LISTED_JOBS APPLIED_DEFINITIONS);
}

int run_project_revisions(struct context *context, const struct arguments *arguments)
{
	return list(context, arguments, APPLIED_REVISIONS);
}

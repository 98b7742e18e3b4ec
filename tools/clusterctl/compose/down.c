/* `compose down`. One request stops the project. The files of volumes are on their nodes, so --volumes asks those next. */
#include "compose.h"

#include "ask.h"
#include "parts.h"
#include "jobs/volume.h"

#include <stdlib.h>

/* One-off tasks are not among the services that are followed. */
static int await_one_offs(struct compose *compose)
{
	struct compose_words cells;
	struct waiting waiting = COMPOSE_WAITING(compose);
	int code;
	while ((code = compose_query(compose, PROJECT_IS_STOPPING, NULL, &cells)) == EXIT_DONE && cells.count > 0 &&
	       (code = compose_pause(compose, &waiting)) == EXIT_DONE)
		continue;
	return code;
}

/* Docker would leave them running. */
static int name_one_offs(struct compose *compose)
{
	struct compose_words cells = {0};
	int code = compose->named.count == 0 ? compose_query(compose, PROJECT_ONE_OFFS, NULL, &cells) : EXIT_DONE;
	for (size_t i = 0; i < cells.count; i++)
		fprintf(stderr, "%s: stopping this task of `compose run` too\n", cells.all[i]);
	return code;
}

/* If no file has been read, the named volumes are those of the last `up`. A project of release 0.4 needs its file. */
static int find_own_volumes(struct compose *compose)
{
	int code = compose_read_revision(compose);
	if (code == EXIT_DONE)
		code = compose_query(compose, PROJECT_NAMED_VOLUMES, NULL, &compose->project.volumes);
	return code == EXIT_DONE && compose->project.volumes.count == 0 ? compose_load(compose) : code;
}

/* The cluster checks the role before it looks at the request, which names no volume. */
static int check_role(struct compose *compose)
{
	if (try_ask(compose->context, REQUEST(begin_volume, VolumeFiles, NO_FIELDS), NULL) != ERR_DENIED)
		return EXIT_DONE;
	int code = report(compose->context);
	fprintf(stderr, "Nothing has changed. Use a token with the role admin, or leave out --volumes.\n");
	return code;
}

/* A replica's volume that outlived the others could be out of date, and the next `up` would serve it. `row` has the job,
 * name, task, node, and the node's id if it is alive. A node can be down before the cluster knows, so it is asked. */
static int check_node(struct compose *compose, const char *const *row)
{
	uint64_t id = strtoull(row[4], NULL, 10);
	if (id != 0 && try_ask(compose->context,
	                       REQUEST(measure_volume, VolumeFiles, .node = id, .job = unconst(row[0])), NULL) == 0)
		return EXIT_DONE;
	return FAIL_WITH(EXIT_FAILED,
	                 "no volume was deleted: %s %s cannot be, because its node %s cannot be reached; start that, "
	                 "or give the volume up with `clusterctl volume forget %s %s --task %s`",
	                 row[0], row[1], row[3], row[0], row[1], row[2]);
}

/* Compose never deletes the source of a bind mount, so the volumes that stand for those are kept. */
static int delete_volumes(struct compose *compose, bool only_checks)
{
	struct compose_words cells;
	int code = compose_query(compose, PROJECT_VOLUMES, NULL, &cells);
	for (size_t i = 0; i < cells.count; i += 5) {
		bool keeps = strcmp(cells.all[i], "all-jobs") == 0 &&
		             !compose_words_have(&compose->project.volumes, cells.all[i + 1]);
		struct compose_words others = {0};
		if (!keeps && strcmp(cells.all[i], "all-jobs") == 0 &&
		    compose_query(compose, PROJECT_OTHER_USER, cells.all[i + 1], &others) != EXIT_DONE)
			return EXIT_FAILED;
		keeps = keeps || others.count != 0;
		if (only_checks && !keeps && code == EXIT_DONE && (code = check_role(compose)) == EXIT_DONE)
			code = check_node(compose, (const char *const *)cells.all + i);
		if (keeps && !only_checks)
			fprintf(stderr, "volume %s %s: kept%s%s\n", cells.all[i], cells.all[i + 1],
			        others.count != 0 ? ", because it is mounted by the project " : "",
			        others.count != 0 ? others.all[0] : "");
		if (keeps || only_checks)
			continue;
		int result = call_command(compose->context, "volume delete",
		                          PROGRAM_ARGV(cells.all[i], cells.all[i + 1]),
		                          PROGRAM_ARGV("--task", cells.all[i + 2]));
		if (result == EXIT_DONE)
			fprintf(stderr, "volume %s %s: deleted\n", cells.all[i], cells.all[i + 1]);
		else
			fprintf(stderr, "volume %s %s: not deleted on %s; repeat this command\n", cells.all[i],
			        cells.all[i + 1], cells.all[i + 3]);
		code = result != EXIT_DONE ? result : code;
	}
	return code;
}

/* A service's keys describe the data of its replicas, so they stay with a volume that is kept. Otherwise they go first:
 * a volume that a failure leaves behind must not look like the survivor of lost disks. */
static int delete_keys(struct compose *compose)
{
	struct compose_words prefixes;
	int code = compose_query(compose, PROJECT_FREE_KEYS, compose_join(compose, compose->project.volumes),
	                         &prefixes);
	for (size_t i = 0; i < prefixes.count && code == EXIT_DONE; i++) {
		code = kv_delete_prefix(compose->context, prefixes.all[i], &(uint64_t){0});
		if (code == EXIT_DONE)
			fprintf(stderr, "keys %s: deleted\n", prefixes.all[i]);
	}
	return code;
}

/* A restore or a move leaves the previous files behind. The user may still need them, so they are not deleted. */
static int name_copies(struct compose *compose)
{
	struct compose_words jobs;
	int code = compose_query(compose, PROJECT_JOB_NAMES, NULL, &jobs);
	for (size_t i = 0; i < jobs.count && code == EXIT_DONE; i++)
		code = volume_name_copies(compose->context, jobs.all[i], NULL);
	for (size_t i = 0; i < compose->project.volumes.count && code == EXIT_DONE; i++)
		code = volume_name_copies(compose->context, "all-jobs", compose->project.volumes.all[i]);
	return code;
}

static int down(struct compose *compose)
{
	const struct arguments *arguments = compose->arguments;
	bool deletes = flag_given(arguments, "--volumes");
	int code = GIVEN(compose, "--file") || (deletes && GIVEN(compose, "--json")) ? compose_load(compose)
	                                                                             : compose_find_name(compose);
	if (code == EXIT_DONE)
		code = compose_check_mode(compose);
	if (code == EXIT_DONE && (code = compose_spare_orphans(compose)) == EXIT_DONE && deletes &&
	    compose->named.count > 0)
		return FAIL_WITH(EXIT_USAGE, "--volumes is for the whole project; use %s`volume delete` for one volume",
		                 arguments->value_count == 0 ? "--remove-orphans, or " : "");
	if (code == EXIT_DONE && deletes && compose->project.name == NULL)
		code = find_own_volumes(compose);
	if (code == EXIT_DONE && deletes && (code = compose_read_revision(compose)) == EXIT_DONE)
		code = delete_volumes(compose, true);
	parts_begin(compose->context);
	if (deletes && compose->kept_anonymous.count > 0) {
		compose->kept_anonymous.count = 0;
		compose->records_mode = true;
	}
	if (code == EXIT_DONE && (code = compose_record_mode(compose)) == EXIT_DONE && !deletes)
		code = compose_renew(compose, compose->named, false);
	if (code == EXIT_DONE && (code = name_one_offs(compose)) == EXIT_DONE)
		code = compose_change(compose, PROJECT_DOWN, compose->named, 0);
	if (code == EXIT_DONE)
		code = await_one_offs(compose);
	if (code == EXIT_DONE && deletes)
		code = delete_volumes(compose, true); /* A node may have failed while the tasks were stopping. */
	if (code == EXIT_DONE && deletes && (code = delete_keys(compose)) == EXIT_DONE)
		code = delete_volumes(compose, false);
	return code == EXIT_DONE && deletes ? name_copies(compose) : code;
}
COMPOSE_HANDLER(down)

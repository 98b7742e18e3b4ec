/* Chooses a node where the scheduler cannot: an import must be uploaded before its first task is placed, and only the
 * nodes know which absolute paths they have. Services that share a volume or a path get one node together. */
#include "storage.h"

#include "ask.h"

#include "base/json_writer.h"
#include "queries/volumes.h"

#include <stdlib.h>
#include <unistd.h>

enum { NODE_ID, NODE_NAME, NODE_SUITS, NODE_ELIGIBLE, NODE_ALIVE, NODE_COLUMNS };

struct group {
	const struct compose_job **jobs;
	size_t count;
	struct compose_words nodes; /* NODE_COLUMNS cells for each */
};

static int find_nodes(struct compose *compose, struct group *group)
{
	static const char *const lists[] = {"shared", "external", "own"};
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_begin_array(&json, "constraints");
	for (size_t i = 0; i < group->count; i++)
		json_write_raw(&json, NULL, slice_of(group->jobs[i]->constraints));
	json_end_array(&json);
	for (size_t list = 0; list < 3; list++) {
		json_begin_array(&json, lists[list]);
		for (size_t i = 0; i < group->count; i++) {
			const struct compose_job *job = group->jobs[i];
			const struct compose_words *names = list == 0   ? &job->shared
			                                    : list == 1 ? &job->externals
			                                                : &job->anonymous;
			for (size_t k = 0; k < names->count; k += list == 1 ? 2 : 1)
				json_write_string(
					&json, NULL,
					list < 2 ? names->all[k]
						 : compose_format(&compose->arena, "%s/%s", job->name, names->all[k]));
		}
		json_end_array(&json);
	}
	json_end_object(&json);
	int code = compose_cells(compose, SQL(PLACEMENT_NODES, buffer_string(&text)), &group->nodes);
	buffer_finish(&text);
	return code;
}

static bool is_set(const char *const *node, int column)
{
	return node[column][0] == '1';
}

/* Returns 1 if the node has the path, 0 if not, or an ERR_ code. Without a path, it fails if it cannot run images. */
static int has_path(struct compose *compose, const char *const *node, const char *path)
{
	struct slice json;
	if (!is_set(node, NODE_ALIVE))
		return error_set(&compose->context->error, ERR_NOT_FOUND, "it is away");
	int code = try_json(compose->context,
	                    REQUEST(prepare_volume, VolumeFiles, .node = strtoull(node[NODE_ID], NULL, 10),
	                            .action = VOLUME_ACTION(FIND_PATH), .host_path = unconst(path)),
	                    &json);
	return code != 0 ? code : json_get_bool(json, "exists");
}

/* Returns the names of the nodes that have the path, with commas. If there are any, the others no longer suit. */
static const char *find_path(struct compose *compose, struct group *group, const char *path)
{
	struct compose_words having = {0};
	const char *names = "";
	const char **end = group->nodes.all + group->nodes.count;
	for (const char **node = group->nodes.all; node < end; node += NODE_COLUMNS) {
		int found = has_path(compose, node, path);
		if (found < 0)
			fprintf(stderr, "warning: cannot ask %s whether it has %s: %s\n", node[NODE_NAME], path,
			        compose->context->error.text);
		if (found <= 0)
			continue;
		names = compose_format(&compose->arena, "%s%s%s", names, having.count > 0 ? ", " : "", node[NODE_NAME]);
		compose_words_add(&having, &compose->arena, node[NODE_NAME]);
	}
	for (const char **node = group->nodes.all; node < end && having.count > 0; node += NODE_COLUMNS)
		node[NODE_SUITS] = compose_words_have(&having, node[NODE_NAME]) ? node[NODE_SUITS] : "0";
	return names;
}

/* Prefers a node that takes new tasks, then the one that the client talks to, then the first by name. */
static const char *choose(struct compose *compose, const struct group *group, const char **reasons)
{
	uint64_t own = volume_own_node(compose->context);
	const char *best = NULL;
	int best_rank = -1;
	for (const char **node = group->nodes.all; node < group->nodes.all + group->nodes.count; node += NODE_COLUMNS) {
		int rank = 2 * is_set(node, NODE_ELIGIBLE) + (strtoull(node[NODE_ID], NULL, 10) == own);
		if (!is_set(node, NODE_SUITS) || rank <= best_rank)
			continue;
		if (has_path(compose, node, "") < 0) {
			*reasons = compose_format(&compose->arena, "%s; %s: %s", *reasons, node[NODE_NAME],
			                          compose->context->error.text);
			continue;
		}
		best = node[NODE_NAME];
		best_rank = rank;
	}
	return best;
}

static bool is_undecided(const struct compose *compose, const struct compose_job *job)
{
	const char *node = compose_pair_value(&compose->input.placements, job->service);
	return job->needs_node && node != NULL && node[0] == '\0';
}

static bool needs_upload(const struct compose *compose, const struct compose_words *settled, const char *volume)
{
	const struct compose_import *import = compose->project.imports;
	while (import != NULL && strcmp(import->volume, volume) != 0)
		import = import->next;
	return import != NULL && !compose_words_have(settled, volume) && access(import->source, F_OK) == 0;
}

/* Whether the job gets its node from this file. */
static bool is_directed(const struct compose *compose, const struct compose_words *settled,
                        const struct compose_job *job)
{
	bool directed = is_undecided(compose, job);
	for (size_t i = 0; i < job->shared.count; i++)
		directed = directed || needs_upload(compose, settled, job->shared.all[i]);
	return directed;
}

/* Any other job of the group must not take a common volume elsewhere, so its volumes are reserved too. */
static void assign(struct compose *compose, const struct compose_words *settled, const struct compose_job *job,
                   const char *node, struct compose_words *homes)
{
	bool directed = is_directed(compose, settled, job);
	for (size_t i = 0; i < job->shared.count; i++) {
		const char *volume = job->shared.all[i];
		if (compose_pair_value(homes, volume) == NULL && !compose_words_have(settled, volume) &&
		    (!directed || needs_upload(compose, settled, volume)))
			compose_add_pair(compose, homes, volume, node);
	}
	if (is_undecided(compose, job))
		compose_add_pair(compose, &compose->input.placements, job->service, node);
}

static int place(struct compose *compose, const struct compose_words *settled, struct group *group,
                 struct compose_words *homes)
{
	const char *reasons = "";
	int code = find_nodes(compose, group);
	for (size_t i = 0; i < group->count && code == EXIT_DONE; i++) {
		const struct compose_job *job = group->jobs[i];
		for (size_t k = 0; k < job->paths.count && is_undecided(compose, job); k++) {
			const char *having = find_path(compose, group, job->paths.all[k]);
			const char *reason = compose_format(&compose->arena, "; %s is on %s", job->paths.all[k],
			                                    having);
			if (having[0] != '\0' && strstr(reasons, reason) == NULL)
				reasons = compose_format(&compose->arena, "%s%s", reasons, reason);
		}
	}
	const char *said = reasons;
	const char *node = code == EXIT_DONE ? choose(compose, group, &reasons) : NULL;
	if (code == EXIT_DONE && node == NULL)
		print_error("no node has all that %s%s needs, by its constraints, volumes and paths%s\nNothing has "
		            "changed. Move the data, or name a node with the constraint node.hostname == NAME.",
		            group->jobs[0]->service, group->count > 1 ? ", with the services that share its data," : "",
		            reasons);
	for (size_t i = 0; i < group->count && node != NULL; i++) {
		const struct compose_job *job = group->jobs[i];
		if (!compose_will_run(compose, job))
			continue;
		if (is_undecided(compose, job))
			fprintf(stderr, "%s: placed on %s%s\n", job->service, node, said);
		assign(compose, settled, job, node, homes);
	}
	return node != NULL ? EXIT_DONE : EXIT_FAILED;
}

static bool belong_together(const struct compose *compose, const struct compose_job *one,
                            const struct compose_job *other)
{
	for (size_t i = 0; i < one->shared.count; i++) {
		if (compose_words_have(&other->shared, one->shared.all[i]))
			return true;
	}
	for (size_t i = 0; i < one->paths.count * other->paths.count; i++) {
		const char *a = one->paths.all[i / other->paths.count];
		const char *b = other->paths.all[i % other->paths.count];
		if (compose_path_within(a, b) || compose_path_within(b, a))
			return is_undecided(compose, one) || is_undecided(compose, other);
	}
	return false;
}

/* The task would wait for ever, because it can only run where its volumes are. */
static int check_constraints(struct compose *compose, const struct compose_job *job)
{
	const struct compose_job *bare = &(struct compose_job){.constraints = job->constraints};
	struct group group = {&bare, 1, {0}};
	int code = job->shared.count > 0 ? find_nodes(compose, &group) : EXIT_DONE;
	for (size_t k = 0; k < group.nodes.count && code == EXIT_DONE; k += NODE_COLUMNS) {
		const char **node = group.nodes.all + k;
		for (size_t i = 0; i < job->shared.count && !is_set(node, NODE_SUITS) && code == EXIT_DONE; i++) {
			struct compose_words home = {0};
			code = compose_cells(compose, SQL(CREATED_VOLUME_NODE, job->shared.all[i]), &home);
			if (!compose_words_have(&home, node[NODE_NAME]))
				continue;
			code = FAIL_WITH(EXIT_FAILED,
			                 "the constraints of %s exclude %s, which has its volume %s\nNothing has "
			                 "changed. Allow that node, or move the volume first with `clusterctl volume "
			                 "export`, `delete` and `import`.",
			                 job->service, node[NODE_NAME], job->shared.all[i]);
		}
	}
	return code;
}

/* A new service waits for more nodes. One that runs without the limit keeps running without it, and gets a warning. */
static int check_limit(struct compose *compose, const struct compose_job *job)
{
	const struct compose_job *bare = &(struct compose_job){.constraints = job->constraints};
	struct group group = {&bare, 1, {0}};
	struct compose_words most;
	long long room = 0;
	int code = compose_cells(compose, SQL(MOST_VOLUMES_ON_A_NODE, job->name), &most);
	if (code != EXIT_DONE || most.count == 0 || (code = find_nodes(compose, &group)) != EXIT_DONE)
		return code;
	for (size_t k = 0; k < group.nodes.count; k += NODE_COLUMNS)
		room += is_set(group.nodes.all + k, NODE_SUITS) ? job->max_per_node : 0;
	const char *obstacle = strtoll(most.all[0], NULL, 10) > job->max_per_node
	                               ? "one node has the volumes of more replicas; move those first"
	                       : job->count != NULL && strtoll(job->count, NULL, 10) > room
	                               ? "there are too few nodes for the replicas"
	                               : NULL;
	if (obstacle != NULL)
		compose_add_pair(compose, &compose->input.unlimited, job->service, obstacle);
	return EXIT_DONE;
}

/* Docker fails at once if a port is taken, while the other replicas of a job would wait for more nodes. */
static int check_ports(struct compose *compose, const struct compose_job *job)
{
	const struct compose_job *bare = &(struct compose_job){.constraints = job->constraints};
	struct group group = {&bare, 1, {0}};
	long long room = 0;
	int code = find_nodes(compose, &group);
	for (size_t k = 0; k < group.nodes.count; k += NODE_COLUMNS)
		room += is_set(group.nodes.all + k, NODE_SUITS);
	if (code != EXIT_DONE || strtoll(job->count, NULL, 10) <= room)
		return code;
	return FAIL_WITH(
		EXIT_FAILED,
		"services.%s.ports: each of its %s replicas needs a node of its own for the port, but the cluster "
		"has %lld for it; leave out the host's port, or use a `route`",
		job->service, job->count, room);
}

int compose_check_limits(struct compose *compose)
{
	int code = EXIT_DONE;
	bool applies = compose->input.imports && compose->input.one_off == NULL;
	for (size_t i = 0; i < compose->project.job_count && code == EXIT_DONE; i++) {
		const struct compose_job *job = &compose->project.jobs[i];
		if (job->max_per_node > 0)
			code = check_limit(compose, job);
		if (code == EXIT_DONE && applies && job->has_fixed_port && job->count != NULL &&
		    strtoll(job->count, NULL, 10) > 1 && compose_is_selected(compose, job))
			code = check_ports(compose, job);
	}
	return code;
}

int compose_check_sharing(struct compose *compose, const struct compose_job *job)
{
	struct compose_words own = {0};
	struct compose_words shared = {0};
	int code = job->shared.count > 0 ? compose_cells(compose, SQL(CREATED_VOLUMES_OF, job->name), &own) : EXIT_DONE;
	if (code == EXIT_DONE && job->anonymous.count > 0)
		code = compose_cells(compose, SQL(CREATED_VOLUMES_OF, "all-jobs"), &shared);
	for (size_t i = 0; i < job->shared.count + job->anonymous.count && code == EXIT_DONE; i++) {
		bool shares = i < job->shared.count;
		const char *name = shares ? job->shared.all[i] : job->anonymous.all[i - job->shared.count];
		if (!compose_words_have(shares ? &own : &shared, name) ||
		    !compose_words_have(&compose->project.volumes, name))
			continue;
		code = FAIL_WITH(EXIT_FAILED,
		                 "%s would start without its data, because the volume %s was created %s "
		                 "`per_replica`\nNothing has changed. Undo that change, or move the files with "
		                 "`clusterctl volume export`, `import` and `delete`.",
		                 job->service, name, shares ? "with" : "without");
	}
	return code;
}

int compose_choose_nodes(struct compose *compose, struct compose_words *homes)
{
	size_t most = compose->project.job_count + 1;
	bool *grouped = arena_alloc(&compose->arena, most * sizeof *grouped);
	struct group group = {.jobs = arena_alloc(&compose->arena, most * sizeof(void *))};
	struct compose_words settled;
	const struct compose_job *job;
	int code = compose_cells(compose, SQL(SETTLED_VOLUMES), &settled);
	for (size_t i = 0; code == EXIT_DONE && (job = compose_job_at(compose, i)) != NULL; i++) {
		if (compose_will_run(compose, job) && !is_directed(compose, &settled, job))
			code = check_constraints(compose, job);
	}
	for (size_t first = 0; code == EXIT_DONE && (job = compose_job_at(compose, first)) != NULL; first++) {
		if (grouped[first] || !compose_will_run(compose, job) || !is_directed(compose, &settled, job))
			continue;
		grouped[first] = true;
		group.jobs[0] = job;
		group.count = 1;
		for (size_t member = 0; member < group.count; member++) {
			for (size_t i = 0; (job = compose_job_at(compose, i)) != NULL; i++) {
				if (grouped[i] || !belong_together(compose, group.jobs[member], job))
					continue;
				grouped[i] = true;
				group.jobs[group.count++] = job;
			}
		}
		code = place(compose, &settled, &group, homes);
	}
	return code;
}

int compose_report_paths(struct compose *compose)
{
	const struct compose_job *job;
	int code = EXIT_DONE;
	for (size_t i = 0; code == EXIT_DONE && (job = compose_job_at(compose, i)) != NULL; i++) {
		struct group group = {&job, 1, {0}};
		if (job->created_paths.count > 0 && compose_will_run(compose, job))
			code = find_nodes(compose, &group);
		for (size_t k = 0; k < group.nodes.count / NODE_COLUMNS * job->created_paths.count; k++) {
			const char **node = group.nodes.all + k / job->created_paths.count * NODE_COLUMNS;
			const char *path = job->created_paths.all[k % job->created_paths.count];
			if (is_set(node, NODE_SUITS) && has_path(compose, node, path) == 0)
				fprintf(stderr,
				        "%s: %s does not exist on %s, and is created empty when a task starts there\n",
				        job->service, path, node[NODE_NAME]);
		}
	}
	return code;
}

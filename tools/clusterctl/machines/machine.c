/* `machine add`, `recover`, `upgrade` and `forget`. The scripts beside this file do the work on each machine. This file decides
 * their settings and order, and keeps the context. The cluster's secret is never stored here: it comes from a member. */
#include "ask.h"
#include "remote.h"
#include "saved_context.h"
#include "typed_command.h"

#include "discovery/whole_file.h"
#include "net/secret_file.h"
#include "records/cluster_id.h"
#include "records/version.h"
#include "sandbox/words.h"
#include "workflow/steps/secret_use.h"

#include <arpa/inet.h>
#include <unistd.h>

#define PACKAGE_SIZE_MAX (1 << 30)

/* Also reports which node responds at $probe. The table `node` has the failed members that gossip has forgotten. */
static const char secret_script[] =
	"reached=$([ -z \"$probe\" ] || ctl --address \"$probe\" status -o json 2>/dev/null || :)\n"
	"nodes=$(ctl sql 'SELECT name, state FROM node' -o json)\n"
	"report \",\\\"nodes\\\":$nodes,\\\"reached\\\":${reached:-null}\"\n"
	"cat \"$(sed -n 's/^ *secret_file *= *\"\\?\\([^\" ]*\\).*/\\1/p' /etc/clusterd/clusterd.conf)\"\n";

/* Returns the next element of a list with commas, or NULL. */
static const char *list_next(struct arena *arena, const char **list)
{
	struct slice item = {*list, strcspn(*list, ",")};
	*list += item.size + (item.data[item.size] == ',');
	return item.data[0] != '\0' ? arena_string(arena, item) : NULL;
}

static void list_append(struct arena *arena, const char **list, const char *separator, const char *item)
{
	*list = text_format(arena, "%s%s%s", *list, (*list)[0] != '\0' ? separator : "", item);
}

/* Removes the elements that are `start`, or that and a port. Returns whether there were any. */
static bool list_remove(struct arena *arena, const char **list, const char *start, bool with_port)
{
	const char *rest = *list;
	size_t length = strlen(start);
	bool found = false;
	*list = "";
	for (const char *item; (item = list_next(arena, &rest)) != NULL;) {
		if (strncmp(item, start, length) == 0 && item[length] == (with_port ? ':' : '\0'))
			found = true;
		else
			list_append(arena, list, ",", item);
	}
	return found;
}

static const char *in_brackets(struct arena *arena, const char *host)
{
	return strchr(host, ':') != NULL ? text_format(arena, "[%s]", host) : host;
}

static const char *status_text(struct arena *arena, const struct remote_report *report, const char *name)
{
	return json_keep(arena, json_get(json_get(report->json, "status"), name));
}

static int read_deb(struct context *context, const char *path, struct buffer *package)
{
	if (path != NULL && whole_file_read(path, PACKAGE_SIZE_MAX, package, &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "--package: %s", context->error.text);
	if (path != NULL && strncmp(buffer_string(package), "!<arch>\ndebian-binary", 21) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s is not a Debian package", path);
	return EXIT_DONE;
}

/* A release has NAME.self-contained.deb beside NAME.deb. The machine chooses one of them. */
static int read_package(struct context *context, const char *path, struct package *package)
{
	int code = read_deb(context, path, &package->ordinary);
	const char *suffix = path != NULL ? strrchr(path, '.') : NULL;
	if (code != 0 || suffix == NULL)
		return code;
	path = text_format(&context->arena, "%.*s.self-contained%s", (int)(suffix - path), path, suffix);
	return access(path, F_OK) == 0 ? read_deb(context, path, &package->self_contained) : EXIT_DONE;
}

static int load_context(struct context *context, bool to_change, struct saved_context *ret_saved)
{
	if (context->context_name == NULL)
		return FAIL_WITH(EXIT_USAGE, "name the cluster with --context NAME or CLUSTERD_CONTEXT");
	return saved_context_load(context->context_name, to_change, &context->arena, ret_saved);
}

/* ---- add ---- */

/* A context from `context set` does not know its cluster's id yet. A new cluster has none, so a random text marks its
 * first machine, by which a repeated command knows it. */
static int identify_cluster(struct context *context, struct saved_context *saved)
{
	struct buffer random = BUFFER_EMPTY;
	struct slice payload;
	if (saved->fields[SAVED_TOKEN][0] == '\0') {
		int code = secret_file_generate(&random, &context->error) == 0 ? EXIT_DONE : report(context);
		saved->fields[SAVED_CLUSTER] = text_format(&context->arena, "new-%.32s", buffer_string(&random));
		buffer_finish(&random);
		return code;
	}
	context->token = NULL;
	int code = saved_context_apply(context, &context->arena);
	if (code == 0)
		code = need_client(context);
	if (code == 0)
		code = await_status(context, &payload);
	if (code == 0 && !json_get_bool(payload, "ready")) /* Adding a machine takes no file away. */
		code = check_joined(context, payload);
	if (code != 0)
		return code;
	saved->fields[SAVED_CLUSTER] = json_keep(&context->arena, json_get(payload, "cluster"));
	return EXIT_DONE;
}

/* Gets the members and the secret from the first other machine that responds. The report is empty if none does. */
static struct remote_report ask_member(struct context *context, const struct saved_context *saved, const char *target,
                                       const char *advertise)
{
	const char *probe = advertise != NULL
	                            ? text_format(&context->arena, "%s:9189", in_brackets(&context->arena, advertise))
	                            : "";
	struct remote_call call = {.settings = (const char *const[]){"patience", "10s", "probe", probe, NULL},
	                           .script = secret_script};
	struct remote_report report;
	const char *rest = saved->fields[SAVED_MACHINES];
	for (const char *other; (other = list_next(&context->arena, &rest)) != NULL;) {
		if (strcmp(other, target) == 0)
			continue;
		if (remote_run(context, other, &call, &report) == 0 &&
		    cluster_id_continues(status_text(&context->arena, &report, "cluster"),
		                         saved->fields[SAVED_CLUSTER]))
			return report;
		print_error("continuing without %s, which is not a running member of this cluster", other);
	}
	return (struct remote_report){.rest = ""};
}

/* Returns the names of all members that have neither left nor been removed. */
static const char *member_names(struct arena *arena, const struct remote_report *report)
{
	static const char *const lists[] = {"members", "nodes"};
	const char *names = "";
	for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
		JSON_EACH (member, json_get(report->json, lists[i])) {
			if (!json_is(json_get(member, "state"), "left"))
				list_append(arena, &names, " ", json_keep(arena, json_get(member, "name")));
		}
	}
	return names;
}

static int record_machine(struct context *context, struct saved_context *saved, const char *target,
                          const struct remote_report *report)
{
	struct arena *arena = &context->arena;
	const char **fields = saved->fields;
	const char *host = in_brackets(arena, report->host);
	const char *address = status_text(arena, report, "address");
	const char *port = strrchr(address, ':');
	list_remove(arena, &fields[SAVED_MACHINES], target, false);
	list_append(arena, &fields[SAVED_MACHINES], ",", target);
	list_remove(arena, &fields[SAVED_ADDRESS], host, true);
	list_append(arena, &fields[SAVED_ADDRESS], ",", text_format(arena, "%s%s", host, port != NULL ? port : ""));
	if (report->rest[0] != '\0') {
		list_remove(arena, &fields[SAVED_URL], text_format(arena, "https://%s", host), true);
		list_append(arena, &fields[SAVED_URL], ",", text_format(arena, "https://%s:9180", host));
	}
	if (strstr(fields[SAVED_CA], report->rest) == NULL)
		list_append(arena, &fields[SAVED_CA], "\n", report->rest);
	if (fields[SAVED_TOKEN][0] == '\0')
		fields[SAVED_TOKEN] = json_keep(arena, json_get(report->json, "token"));
	fields[SAVED_CLUSTER] = fields[SAVED_CLUSTER_ID] = status_text(arena, report, "cluster");
	int code = saved_context_store(saved);
	if (code == 0)
		fprintf(stderr, "%s is ready at %s, in the cluster of the context %s\n",
		        status_text(arena, report, "node"), address, context->context_name);
	return code;
}

static int add(struct context *context, const struct arguments *arguments, struct saved_context *saved,
               struct package package)
{
	struct arena *arena = &context->arena;
	const char *target = arguments->values[0];
	bool print = flag_given(arguments, "--print");
	const char *host = NULL;
	const char *join = "";
	const char *names = "";
	bool is_new = access(saved->path, F_OK) != 0;
	int code = remote_host(context, target, &host, NULL);
	if (code == 0 && saved->fields[SAVED_CLUSTER][0] == '\0')
		code = identify_cluster(context, saved);
	if (code == 0 && !print)
		code = saved_context_store(saved);
	if (code != 0)
		return code;
	struct remote_report report = print ? (struct remote_report){.rest = ""}
	                                    : ask_member(context, saved, target, flag_value(arguments, "--advertise"));
	if (report.json.size != 0) /* a restore may have changed it */
		saved->fields[SAVED_CLUSTER] = status_text(arena, &report, "cluster");
	JSON_EACH (member, json_get(report.json, "members")) {
		if (!json_is(json_get(member, "state"), "alive"))
			continue;
		list_append(arena, &names, " ", json_keep(arena, json_get(member, "name")));
		if (json_is(json_get(member, "role"), "server"))
			list_append(arena, &join, ", ",
			            text_format(arena, "%.*s", SLICE_ARGS(json_get(member, "address"))));
	}
	for (const char *rest = saved->fields[SAVED_ADDRESS], *each; print && (each = list_next(arena, &rest)) != NULL;)
		list_append(arena, &join, ", ", text_format(arena, "\"%s\"", each));
	/* clang-format off */
	const char *const settings[] = {
		"cluster", saved->fields[SAVED_CLUSTER], "first", saved->fields[SAVED_TOKEN][0] == '\0' ? "yes" : "",
		"cluster_version", status_text(arena, &report, "version"), "join", join, "names_in_use", names, "host", host,
		"names_of_members", member_names(arena, &report),
		"reached", json_keep(arena, json_get(json_get(report.json, "reached"), "node")),
		"replace", flag_given(arguments, "--replace") ? "yes" : "",
		"name", flag_value(arguments, "--name"), "advertise", flag_value(arguments, "--advertise"),
		"root", flag_given(arguments, "--root") ? "yes" : "",
		"https", flag_given(arguments, "--https") ? "yes" : "", NULL};
	/* clang-format on */
	struct remote_call call = {settings, script_add, slice_of(report.rest), package};
	if (print)
		return fputs(remote_script(context, &call), stdout) >= 0 ? EXIT_DONE : EXIT_FAILED;
	code = remote_run(context, target, &call, &report);
	if (is_new && report.refused)
		unlink(saved->path);
	return code == 0 ? record_machine(context, saved, target, &report) : code;
}

static int read_option(struct context *context, const struct arguments *arguments, const char *option,
                       const char **ret_text)
{
	struct buffer text = BUFFER_EMPTY;
	const char *path = flag_value(arguments, option);
	int code = path != NULL ? whole_file_read(path, PACKAGE_SIZE_MAX, &text, &context->error) : 0;
	*ret_text = text_format(&context->arena, "%s", buffer_string(&text));
	secret_file_forget(&text);
	return code == 0 ? EXIT_DONE : FAIL_WITH(EXIT_USAGE, "%s: %s", option, context->error.text);
}

/* The machines that the context has had belong to the lost cluster, so it begins again with this one. */
static int recover(struct context *context, const struct arguments *arguments, struct saved_context *saved,
                   struct package package)
{
	const char *target = arguments->values[0];
	const char *host, *secret, *password, *variables;
	if (read_option(context, arguments, "--secret-file", &secret) ||
	    read_option(context, arguments, "--password-file", &password) ||
	    read_option(context, arguments, "--env-file", &variables) || remote_host(context, target, &host, NULL))
		return EXIT_USAGE;
	if (!flag_given(arguments, "--repository") || flag_value(arguments, "--repository")[0] == '\0' ||
	    password[0] == '\0')
		return FAIL_WITH(EXIT_USAGE, "give --repository, and its password with --password-file");
	struct remote_report report = ask_member(context, saved, target, NULL);
	/* clang-format off */
	const char *const settings[] = {
		"cluster", saved->fields[SAVED_CLUSTER][0] != '\0' ? saved->fields[SAVED_CLUSTER] : "recovered",
		"first", "yes", "join", "", "names_in_use", "", "replace", "yes", "host", host,
		"typed", typed_command_with(context, NULL),
		"survivor", status_text(&context->arena, &report, "node"),
		"repository", flag_value(arguments, "--repository"), "password", password, "variables", variables,
		"backup", arguments->value_count > 1 ? arguments->values[1] : "", "heir", flag_value(arguments, "--node"),
		"name", flag_value(arguments, "--name"), "advertise", flag_value(arguments, "--advertise"),
		"paused", flag_given(arguments, "--paused") ? "yes" : "",
		"root", flag_given(arguments, "--root") ? "yes" : "",
		"https", flag_given(arguments, "--https") ? "yes" : "", NULL};
	/* clang-format on */
	int code = remote_run(context, target, &(struct remote_call){settings, script_add, slice_of(secret), package},
	                      &report);
	if (code != 0)
		return code;
	bool is_new = strcmp(status_text(&context->arena, &report, "cluster"), saved->fields[SAVED_CLUSTER]) != 0;
	for (int i = 0; is_new && i < SAVED_FIELDS; i++)
		saved->fields[i] = "";
	code = record_machine(context, saved, target, &report);
	if (code == 0 && json_get_bool(report.json, "incomplete"))
		return FAIL_WITH(EXIT_FAILED, "the recovery is not complete; see above, add any other machines with "
		                              "machine add --replace, and repeat this");
	return code;
}

static int set_up(struct context *context, const struct arguments *arguments,
                  int (*work)(struct context *, const struct arguments *, struct saved_context *, struct package))
{
	const char *name = flag_value(arguments, "--name");
	const char *advertise = flag_value(arguments, "--advertise");
	struct package package = {BUFFER_EMPTY, BUFFER_EMPTY};
	struct saved_context saved;
	struct in6_addr address;
	if (name != NULL && !user_secret_name_is_valid(slice_of(name)))
		return FAIL_WITH(EXIT_USAGE, "--name takes letters, digits, '_', '-' and '.'");
	if (advertise != NULL && inet_pton(AF_INET, advertise, &address) != 1 &&
	    inet_pton(AF_INET6, advertise, &address) != 1)
		return FAIL_WITH(EXIT_USAGE, "--advertise takes an IP address without a port, not \"%s\"", advertise);
	int code = read_package(context, flag_value(arguments, "--package"), &package);
	if (code == 0)
		code = load_context(context, true, &saved);
	if (code == 0)
		code = work(context, arguments, &saved, package);
	buffer_finish(&package.ordinary);
	buffer_finish(&package.self_contained);
	return code;
}

int run_machine_add(struct context *context, const struct arguments *arguments)
{
	return set_up(context, arguments, add);
}

int run_machine_recover(struct context *context, const struct arguments *arguments)
{
	return set_up(context, arguments, recover);
}

int run_machine_forget(struct context *context, const struct arguments *arguments)
{
	struct arena *arena = &context->arena;
	struct saved_context saved;
	const char *host = NULL;
	int code = load_context(context, true, &saved);
	if (code == 0)
		code = remote_host(context, arguments->values[0], &host, NULL);
	if (code != 0)
		return code;
	if (!list_remove(arena, &saved.fields[SAVED_MACHINES], arguments->values[0], false))
		return FAIL_WITH(EXIT_FAILED, "the context has no machine %s; see clusterctl context list",
		                 arguments->values[0]);
	list_remove(arena, &saved.fields[SAVED_ADDRESS], in_brackets(arena, host), true);
	list_remove(arena, &saved.fields[SAVED_URL], text_format(arena, "https://%s", in_brackets(arena, host)), true);
	return saved_context_store(&saved);
}

/* ---- upgrade ---- */

struct pending {
	const char *target;
	const char *node;
	const char *inspected; /* its report, as JSON */
	bool is_upgraded;      /* set only for a cluster that has to be stopped */
};

/* Calls a function of upgrade.sh. */
static int run_upgrade_script(struct context *context, const struct pending *machine, const char *function,
                              struct remote_call call, struct remote_report *ret_report)
{
	call.script = text_format(&context->arena, "%s%s\n", script_upgrade, function);
	return remote_run(context, machine->target, &call, ret_report);
}

/* Returns the names of the members that are on none of the machines, and do not run `version`. */
static const char *other_members(struct arena *arena, const struct remote_report *report,
                                 const struct pending *machines, size_t count, const char *version)
{
	const char *names = "";
	JSON_EACH (member, json_get(report->json, "members")) {
		const char *name = json_keep(arena, json_get(member, "name"));
		bool covered = (version != NULL && json_is(json_get(member, "version"), version)) ||
		               json_is(json_get(member, "state"), "left");
		for (size_t i = 0; i < count; i++)
			covered = covered || strcmp(machines[i].node, name) == 0;
		if (!covered)
			list_append(arena, &names, ", ", name);
	}
	return names;
}

/* Checks that the machines are in one cluster, which is `cluster` unless that is empty. Drops those that do not
 * respond, if every member is on one of the others. */
static int inspect(struct context *context, const char *cluster, struct pending *machines, size_t *count,
                   struct remote_report *ret_report)
{
	struct remote_call call = {.settings = (const char *const[]){"patience", "10s", NULL}};
	const char *down = "";
	size_t up = 0;
	int failure = EXIT_DONE;
	for (size_t i = 0; i < *count; i++) {
		int code = run_upgrade_script(context, &machines[i], "inspect", call, ret_report);
		if (code != 0) {
			failure = code;
			list_append(&context->arena, &down, ", ", machines[i].target);
			continue;
		}
		const char *found = status_text(&context->arena, ret_report, "cluster");
		if (cluster[0] != '\0' &&
		    (up > 0 ? strcmp(cluster, found) != 0 : !cluster_id_continues(found, cluster)))
			return FAIL_WITH(EXIT_FAILED, "nothing was upgraded, because %s is in another cluster",
			                 machines[i].target);
		cluster = found;
		machines[up++] = (struct pending){.target = machines[i].target,
		                                  .node = status_text(&context->arena, ret_report, "node"),
		                                  .inspected = arena_string(&context->arena, ret_report->json)};
	}
	*count = up;
	if (failure != 0 && (up == 0 || other_members(&context->arena, ret_report, machines, up, NULL)[0] != '\0'))
		return FAIL_WITH(failure,
		                 "nothing was upgraded, because %s is down; if it will not return, run member remove "
		                 "and machine forget",
		                 down);
	if (failure != 0)
		print_error("skipping %s, which is down and not a member; remove it with machine forget", down);
	return EXIT_DONE;
}

static int upgrade_one_at_a_time(struct context *context, struct pending *machines, size_t count,
                                 struct package package, struct remote_report *report)
{
	struct arena *arena = &context->arena;
	bool has_snapshot = false;
	for (size_t done = 0; done < count; done++) {
		/* The leader is taken from the newest report, because it can change meanwhile. */
		const char *leader = status_text(arena, report, "leader");
		if (done + 1 < count && strcmp(machines[done].node, leader) == 0) {
			struct pending last = machines[count - 1];
			machines[count - 1] = machines[done];
			machines[done] = last;
		}
		const char *voters = "";
		JSON_EACH (member, json_get(report->json, "members")) {
			if (json_is(json_get(member, "seat"), "voter"))
				list_append(arena, &voters, " ",
				            text_format(arena, "%s=%s", json_keep(arena, json_get(member, "name")),
				                        json_keep(arena, json_get(member, "address"))));
		}
		const char *const settings[] = {"voters", voters, "snapshot", has_snapshot ? "" : "yes", NULL};
		struct remote_call call = {.settings = settings, .package = package};
		int code = run_upgrade_script(context, &machines[done], "upgrade_running", call, report);
		if (code != 0)
			return FAIL_WITH(code,
			                 "the upgrade has stopped after %zu of %zu machines; repeat it to continue",
			                 done, count);
		has_snapshot = has_snapshot || json_get_bool(report->json, "upgraded");
	}
	return EXIT_DONE;
}

/* Releases 0.1 and 0.2 tell no version of their members. */
static bool is_too_old(struct arena *arena, struct slice node)
{
	return strverscmp(json_keep(arena, json_get(node, "version")), RELEASE_OLDEST) < 0;
}

/* Whether a machine, or a member that it sees, has a release that cannot run beside the new one. */
static bool must_stop_all(struct arena *arena, const struct pending *machines, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		struct slice report = slice_of(machines[i].inspected);
		if (is_too_old(arena, json_get(report, "status")))
			return true;
		JSON_EACH (member, json_get(report, "members")) {
			if (json_is(json_get(member, "state"), "alive") && is_too_old(arena, member))
				return true;
		}
	}
	return false;
}

/* Unlike other commands, this one does not go on if there is nobody to ask. */
static int confirm_outage(const char *nodes, bool is_confirmed)
{
	char answer[8];
	fprintf(stderr,
	        "A cluster from before release 0.11 cannot be upgraded while it runs. These nodes, with all their "
	        "tasks and services, will be down until the upgrade ends: %s\n",
	        nodes);
	if (is_confirmed)
		return EXIT_DONE;
	if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
		return FAIL_WITH(EXIT_FAILED, "nothing was upgraded; to accept that, repeat the command with --yes");
	fputs("Continue? [y/N] ", stderr);
	if (fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y'))
		return EXIT_DONE;
	return FAIL_WITH(EXIT_FAILED, "nothing was upgraded");
}

static int upgrade_all_at_once(struct context *context, struct pending *machines, size_t count, struct package package,
                               bool is_confirmed, struct remote_report *report)
{
	static const char *const phases[] = {"stop", "install_stopped", "await_upgraded"};
	const char *others = other_members(&context->arena, report, machines, count, NULL);
	if (others[0] != '\0')
		return FAIL_WITH(
			EXIT_FAILED,
			"nothing was upgraded, because a cluster from before release 0.11 must be upgraded as a whole, "
			"and these members are left out: %s; name all machines with machine upgrade USER@HOST…, or use "
			"member remove for one that is gone",
			others);
	const char *nodes = "";
	bool has_snapshot = false;
	for (size_t i = 0; i < count; i++) {
		int code = run_upgrade_script(context, &machines[i], "prepare",
		                              (struct remote_call){.package = package}, report);
		if (code != 0)
			return FAIL_WITH(code,
			                 "the upgrade has stopped before it changed any node; repeat it to continue");
		machines[i].is_upgraded = json_get_bool(report->json, "upgraded");
		has_snapshot = has_snapshot || machines[i].is_upgraded || json_get_bool(report->json, "stopped");
		if (!machines[i].is_upgraded)
			list_append(&context->arena, &nodes, ", ", machines[i].node);
	}
	int code = nodes[0] != '\0' ? confirm_outage(nodes, is_confirmed) : EXIT_DONE;
	if (code != 0)
		return code;
	for (size_t phase = 0; phase < sizeof phases / sizeof phases[0]; phase++) {
		bool is_last = phase + 1 == sizeof phases / sizeof phases[0];
		for (size_t i = 0; i < count; i++) {
			if (machines[i].is_upgraded && !is_last)
				continue;
			const char *const settings[] = {"inspected", machines[i].inspected, "snapshot",
			                                has_snapshot ? "" : "yes", NULL};
			struct remote_call call = {.settings = settings, .package = package};
			if ((code = run_upgrade_script(context, &machines[i], phases[phase], call, report)) != 0)
				return FAIL_WITH(
					code,
					"the upgrade has stopped, and the cluster may be down; repeat it to continue");
			has_snapshot = true;
		}
	}
	return EXIT_DONE;
}

static int check_all_upgraded(struct arena *arena, const struct pending *machines, size_t count,
                              const struct remote_report *report)
{
	const char *version = status_text(arena, report, "version");
	const char *others = other_members(arena, report, machines, count, version);
	if (others[0] != '\0')
		return FAIL_WITH(EXIT_FAILED,
		                 "the machines run %s, but these members do not: %s; name theirs with machine upgrade "
		                 "USER@HOST…, or use member remove for one that is gone",
		                 version, others);
	fprintf(stderr, "done; clusterctl doctor shows whether %s lacks any programs\n", version);
	return EXIT_DONE;
}

int run_machine_upgrade(struct context *context, const struct arguments *arguments)
{
	struct saved_context saved = {.fields = {[SAVED_MACHINES] = "", [SAVED_CLUSTER] = ""}};
	struct package package = {BUFFER_EMPTY, BUFFER_EMPTY};
	struct remote_report report = {0};
	if (!flag_given(arguments, "--package"))
		return FAIL_WITH(EXIT_USAGE, "name the new Debian package with --package FILE");
	int code = context->context_name != NULL ? load_context(context, false, &saved) : EXIT_DONE;
	if (code != 0)
		return code;
	const char *list = arguments->value_count > 0 ? "" : saved.fields[SAVED_MACHINES];
	struct pending *machines = arena_alloc(&context->arena,
	                                       (strlen(list) + (size_t)arguments->value_count + 1) * sizeof *machines);
	size_t count = 0;
	for (; count < (size_t)arguments->value_count; count++)
		machines[count].target = arguments->values[count];
	while ((machines[count].target = list_next(&context->arena, &list)) != NULL)
		count++;
	if (count == 0)
		return FAIL_WITH(EXIT_USAGE, "name the machines as USER@HOST…, or a context to which they were added");
	code = read_package(context, flag_value(arguments, "--package"), &package);
	if (code == 0)
		code = inspect(context, saved.fields[SAVED_CLUSTER], machines, &count, &report);
	if (code == 0)
		code = must_stop_all(&context->arena, machines, count)
		               ? upgrade_all_at_once(context, machines, count, package, flag_given(arguments, "--yes"),
		                                     &report)
		               : upgrade_one_at_a_time(context, machines, count, package, &report);
	if (code == 0)
		code = check_all_upgraded(&context->arena, machines, count, &report);
	buffer_finish(&package.ordinary);
	buffer_finish(&package.self_contained);
	return code;
}

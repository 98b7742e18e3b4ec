/* See examination.h. Where the daemon has a check of its own for a feature, the report uses that check. */
#include "daemon/doctor/examination.h"

#include "base/arena.h"
#include "base/memory.h"
#include "daemon/zones.h"
#include "process/program.h"
#include "records/root_daemon.h"
#include "sandbox/process_table.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

#define TUN_DEVICE "/dev/net/tun"
#define RESTIC_OLDEST "0.14"
#define PACKAGES_MAX 32

/* clang-format off */
enum tool { BWRAP, SKOPEO, CURL, RUNC, SLIRP4NETNS, PASTA, IP, NFT, CONNTRACK, IPTABLES, WG, WIREGUARD_GO, RESTIC,
            CLUSTERCTL, CADDY, TAR, GZIP, TOOL_COUNT };

static const struct {
	const char *name;
	const char *option;  /* that prints its version */
	const char *before;  /* the text that precedes the version */
	const char *package; /* of Debian and Ubuntu; NULL: they have none */
	bool in_sbin;        /* it is also found in the administrator's directories */
} tools[TOOL_COUNT] = {
	[BWRAP]        = {"bwrap",        "--version", "bubblewrap ",      "bubblewrap",      false},
	[SKOPEO]       = {"skopeo",       "--version", "version ",         "skopeo",          false},
	[CURL]         = {"curl",         "--version", "curl ",            "curl",            false},
	[RUNC]         = {"runc",         "--version", "version ",         "runc",            false},
	[SLIRP4NETNS]  = {"slirp4netns",  "--version", "version ",         "slirp4netns",     false},
	[PASTA]        = {"pasta",        "--version", "pasta ",           "passt",           false},
	[IP]           = {"ip",           "-V",        "iproute2-",        "iproute2",        true},
	[NFT]          = {"nft",          "--version", "nftables ",        "nftables",        true},
	[CONNTRACK]    = {"conntrack",    "--version", "conntrack ",       "conntrack",       true},
	[IPTABLES]     = {"iptables",     "--version", "iptables ",        "iptables",        true},
	[WG]           = {"wg",           "--version", "wireguard-tools ", "wireguard-tools", true},
	[WIREGUARD_GO] = {"wireguard-go", "--version", "wireguard-go ",    "wireguard-go",    true},
	[RESTIC]       = {"restic",       "version",   "restic ",          "restic",          false},
	[CLUSTERCTL]   = {"clusterctl",   "--version", "clusterctl ",      NULL,              false},
	[CADDY]        = {"caddy",        "version",   "",                 "caddy",           false},
	[TAR]          = {"tar",          "--version", "(GNU tar) ",       "tar",             false},
	[GZIP]         = {"gzip",         "--version", "gzip ",            "gzip",            false},
};
/* clang-format on */

struct found_tool {
	const char *argv[3];
	const char *path;    /* NULL: it is not installed */
	const char *version; /* NULL: it prints none in the usual form */
	const char *problem; /* NULL: it is usable */
	struct program *running;
	struct buffer printed;
};

struct packages {
	const char *names[PACKAGES_MAX];
	size_t count;
};

struct findings {
	struct examination *examination;
	struct arena arena;
	struct found_tool tools[TOOL_COUNT];
	const char *sandbox_obstacle;
	const char *image_obstacle;
	enum router_finding user_namespaces;
	struct error sandbox_task; /* why the trial task has failed in a sandbox */
	struct error network_task; /* and in a network */
	struct error policy;       /* ERR_DENIED: skopeo cannot load it */
	struct error registries;   /* the same for registries.conf */
	struct packages packages;  /* that any feature lacks */
};

/* What keeps one feature from working. */
struct verdict {
	struct findings *findings;
	struct buffer reasons;
	struct packages packages;
};

static const char *keep(struct findings *findings, char *take_text)
{
	const char *text = arena_string(&findings->arena, slice_of(take_text));
	mem_free(take_text);
	return text;
}

/* ---- Programs ---- */

static void add_line(void *context, const char *line)
{
	buffer_format(context, "%s\n", line);
}

static void start_tool(struct findings *findings, enum tool index)
{
	const struct isolation_runtime *runtime = &findings->examination->runtime;
	const char *name = index == RUNC && runtime->required ? runtime->program.data : tools[index].name;
	struct found_tool *tool = &findings->tools[index];
	struct error error = {0};
	char *path = program_find(name);
	tool->argv[0] = name;
	tool->argv[1] = tools[index].option;
	if (path == NULL) {
		tool->problem = keep(findings, mem_format("%s is not installed", name));
		return;
	}
	tool->path = keep(findings, path);
	const struct program_call call = {.argv = tool->argv,
	                                  .output_is_messages = true,
	                                  .time_limit = EXAMINATION_PROGRAM_MS,
	                                  .message = add_line,
	                                  .context = &tool->printed};
	if (program_start(&call, &tool->running, &error) != 0)
		tool->problem = keep(findings, mem_string(error.text));
	else if (!tools[index].in_sbin && !launch_finds(name))
		tool->problem = keep(findings, mem_format("%s is not on the daemon's PATH", tool->path));
}

static void finish_tool(struct findings *findings, enum tool index)
{
	struct found_tool *tool = &findings->tools[index];
	struct error error = {0};
	if (tool->running == NULL)
		return;
	if (program_finish(tool->running, NULL, &error) != 0)
		tool->problem = keep(findings, mem_string(error.text));
	const char *version = error.code == 0 ? strstr(buffer_string(&tool->printed), tools[index].before) : NULL;
	if (version != NULL) {
		version += strlen(tools[index].before);
		version += *version == 'v';
		if (*version >= '0' && *version <= '9')
			tool->version = arena_string(&findings->arena,
			                             (struct slice){version, strcspn(version, " ,\n")});
	}
	buffer_finish(&tool->printed);
}

static void write_tools(const struct findings *findings, struct json_writer *json)
{
	json_begin_array(json, "programs");
	for (size_t i = 0; i < TOOL_COUNT; i++) {
		const struct found_tool *tool = &findings->tools[i];
		json_begin_object(json, NULL);
		json_write_string(json, "name", tool->argv[0]);
		json_write_string(json, "path", tool->path);
		json_write_string(json, "version", tool->version);
		json_write_string(json, "package", tools[i].package);
		json_write_string(json, "problem", tool->problem);
		json_end_object(json);
	}
	json_end_array(json);
}

/* ---- The kernel ---- */

static enum router_finding finding_of(bool present)
{
	return present ? ROUTER_PRESENT : ROUTER_ABSENT;
}

static enum router_finding try_user_namespace(const struct findings *findings)
{
	const struct program_call call = {
		.argv = PROGRAM_ARGV("bwrap", "--unshare-user", "--ro-bind", "/", "/", "true"),
		.env = (const char *const[]){NULL},
		.time_limit = EXAMINATION_PROGRAM_MS};
	int code = findings->tools[BWRAP].problem == NULL ? program_run(&call, NULL) : ERR_NOT_FOUND;
	return code == 0 || code == ERR_IO ? finding_of(code == 0) : ROUTER_UNKNOWN;
}

static bool has_tun(void)
{
	int device = open(TUN_DEVICE, O_RDWR | O_CLOEXEC);
	return device >= 0 && close(device) == 0;
}

static void write_kernel(const struct findings *findings, struct json_writer *json)
{
	const struct examination *examination = findings->examination;
	const struct {
		const char *name;
		enum router_finding finding;
	} features[] = {
		{"user_namespaces", findings->user_namespaces},
		{"mount_setattr", finding_of(runtime_fits_kernel())},
		{"cgroup_memory", finding_of(examination->has_cgroup_limits)},
		{"tun", finding_of(has_tun())},
		{"nftables", examination->networks.nftables},
		{"veth", examination->networks.veth},
		{"wireguard", examination->networks.wireguard},
	};
	json_begin_array(json, "kernel_features");
	for (size_t i = 0; i < sizeof features / sizeof *features; i++) {
		json_begin_object(json, NULL);
		json_write_string(json, "name", features[i].name);
		if (features[i].finding == ROUTER_UNKNOWN)
			json_write_null(json, "available");
		else
			json_write_bool(json, "available", features[i].finding == ROUTER_PRESENT);
		json_end_object(json);
	}
	json_end_array(json);
}

/* ---- Features ---- */

static void add_package(struct packages *packages, const char *name)
{
	for (size_t i = 0; i < packages->count; i++) {
		if (strcmp(packages->names[i], name) == 0)
			return;
	}
	if (packages->count < PACKAGES_MAX)
		packages->names[packages->count++] = name;
}

/* Each may be NULL. */
static void lacks(struct verdict *verdict, const char *reason, const char *package)
{
	if (reason != NULL && strstr(buffer_string(&verdict->reasons), reason) == NULL)
		buffer_format(&verdict->reasons, "%s%s", verdict->reasons.size != 0 ? "; " : "", reason);
	if (package != NULL) {
		add_package(&verdict->packages, package);
		add_package(&verdict->findings->packages, package);
	}
}

/* Returns whether the program is usable. */
static bool needs(struct verdict *verdict, enum tool index)
{
	const struct found_tool *tool = &verdict->findings->tools[index];
	bool packaged = tool->path == NULL && strcmp(tool->argv[0], tools[index].name) == 0;
	lacks(verdict, tool->problem, packaged ? tools[index].package : NULL);
	return tool->problem == NULL;
}

static void judge_bubblewrap(struct verdict *verdict)
{
	if (needs(verdict, BWRAP))
		lacks(verdict, verdict->findings->sandbox_obstacle, NULL);
}

static void judge_sandboxes(struct verdict *verdict)
{
	judge_bubblewrap(verdict);
	if (verdict->findings->sandbox_task.code != 0)
		lacks(verdict, verdict->findings->sandbox_task.text, NULL);
}

/* skopeo loads its policy before it looks at the names, which are invalid here. */
static void try_policy(struct findings *findings)
{
	static const struct program_rule rules[] = {{.text = "trust policy", .code = ERR_DENIED}, {0}};
	const struct program_call call = {.argv = PROGRAM_ARGV("skopeo", "copy", "none", "none"),
	                                  .time_limit = EXAMINATION_PROGRAM_MS,
	                                  .rules = rules};
	if (findings->tools[SKOPEO].problem == NULL)
		program_run(&call, &findings->policy);
}

/* skopeo loads registries.conf to look for a stored login, and asks no registry for that. */
static void try_registries(struct findings *findings)
{
	static const struct program_rule rules[] = {{.text = "loading registries configuration", .code = ERR_DENIED},
	                                            {0}};
	const struct program_call call = {.argv = PROGRAM_ARGV("skopeo", "login", "--get-login", "localhost"),
	                                  .time_limit = EXAMINATION_PROGRAM_MS,
	                                  .rules = rules};
	if (findings->tools[SKOPEO].problem == NULL)
		program_run(&call, &findings->registries);
}

/* An optional program is used as soon as it is installed, so it then has to work. */
static void judge_images(struct verdict *verdict)
{
	const struct findings *findings = verdict->findings;
	(isolation_has_runtime(&findings->examination->runtime) ? judge_bubblewrap : judge_sandboxes)(verdict);
	if (findings->tools[CURL].path != NULL)
		needs(verdict, CURL);
	if (isolation_has_runtime(&findings->examination->runtime))
		needs(verdict, RUNC);
	if (findings->policy.code == ERR_DENIED)
		lacks(verdict, findings->policy.text, NULL);
	if (findings->registries.code == ERR_DENIED)
		lacks(verdict, findings->registries.text, NULL);
	needs(verdict, SKOPEO);
	needs(verdict, GZIP);
	needs(verdict, TAR);
	if (verdict->reasons.size == 0)
		lacks(verdict, verdict->findings->image_obstacle, NULL);
}

/* Without curl, skopeo downloads the manifests again for each lookup and each pull. */
static void judge_shared_manifests(struct verdict *verdict)
{
	needs(verdict, CURL);
	judge_images(verdict);
}

static void judge_isolation(struct verdict *verdict)
{
	const struct examination *examination = verdict->findings->examination;
	if (examination->trusts_all)
		lacks(verdict, "the node has the option trust-all", NULL);
	lacks(verdict, examination->hiding_obstacle, NULL);
	lacks(verdict, process_table_failure(), NULL);
	if (examination->hiding_obstacle != NULL)
		lacks(verdict,
		      "to run what `write` has registered, allow user and mount namespaces or set trust-all, and "
		      "restart the node",
		      NULL);
}

static void judge_containers(struct verdict *verdict)
{
	if (geteuid() != 0)
		lacks(verdict, "the daemon does not run as root" ROOT_DAEMON_HINT, NULL);
	else if (verdict->findings->examination->runtime.program.size == 0)
		lacks(verdict, "the option image-runtime is off", NULL);
	else if (needs(verdict, RUNC) && !runtime_fits_kernel())
		lacks(verdict, "Linux is older than 5.12", NULL);
	judge_images(verdict);
}

static void judge_port_mapping(struct verdict *verdict)
{
	const struct found_tool *found = verdict->findings->tools;
	const char *package = NULL;
	judge_sandboxes(verdict);
	/* The daemon's own check would hang with a program that does. */
	if ((found[PASTA].path != NULL && !needs(verdict, PASTA)) ||
	    (found[SLIRP4NETNS].path != NULL && !needs(verdict, SLIRP4NETNS)))
		return;
	const char *obstacle = isolation_uplink_obstacle(&package);
	lacks(verdict, obstacle, package);
}

static void judge_networks(struct verdict *verdict)
{
	const struct error *obstacle = &verdict->findings->examination->networks.obstacle;
	if (obstacle->code != 0 && obstacle->code != ERR_NOT_FOUND)
		lacks(verdict, obstacle->text, NULL);
	needs(verdict, IP);
	needs(verdict, NFT);
	needs(verdict, CONNTRACK);
	judge_sandboxes(verdict);
	if (verdict->findings->network_task.code != 0)
		lacks(verdict, verdict->findings->network_task.text, NULL);
}

static void judge_tunnels(struct verdict *verdict)
{
	judge_networks(verdict);
	needs(verdict, WG);
	if (verdict->findings->examination->networks.wireguard == ROUTER_ABSENT && needs(verdict, WIREGUARD_GO) &&
	    !has_tun())
		lacks(verdict, "the kernel has no WireGuard, and wireguard-go needs " TUN_DEVICE, NULL);
}

static void judge_memory_limits(struct verdict *verdict)
{
	if (!verdict->findings->examination->has_cgroup_limits)
		lacks(verdict, "the daemon has no cgroup v2 with the memory controller, so it polls the tasks instead",
		      NULL);
}

static void judge_volume_archives(struct verdict *verdict)
{
	if (needs(verdict, TAR) && verdict->findings->tools[TAR].version == NULL)
		lacks(verdict, "tar is not GNU tar", tools[TAR].package);
}

static void judge_backups(struct verdict *verdict)
{
	const char *version = verdict->findings->tools[RESTIC].version;
	if (needs(verdict, RESTIC) && version != NULL && strverscmp(version, RESTIC_OLDEST) < 0)
		lacks(verdict, "restic is older than " RESTIC_OLDEST, NULL);
	needs(verdict, CLUSTERCTL);
	judge_volume_archives(verdict);
}

static void judge_ingress(struct verdict *verdict)
{
	needs(verdict, CADDY);
	needs(verdict, CLUSTERCTL);
}

static void judge_time_zones(struct verdict *verdict)
{
	struct zones *zones = zones_create(NULL);
	struct timetable_zone zone;
	if (zones_find(zones, SLICE("Europe/Paris"), &zone, &(struct error){0}) != 0)
		lacks(verdict, "the time zone database is not installed", "tzdata");
	zones_destroy(zones);
}

static const struct {
	const char *name;
	void (*judge)(struct verdict *verdict);
} features[] = {
	{"isolation", judge_isolation},
	{"sandboxes", judge_sandboxes},
	{"images", judge_images},
	{"shared_manifests", judge_shared_manifests},
	{"oci_runtime", judge_containers},
	{"port_mapping", judge_port_mapping},
	{"networks", judge_networks},
	{"networks_between_nodes", judge_tunnels},
	{"kernel_memory_limits", judge_memory_limits},
	{"volume_archives", judge_volume_archives},
	{"backups", judge_backups},
	{"ingress", judge_ingress},
	{"time_zones", judge_time_zones},
};

static void write_packages(const struct packages *packages, struct json_writer *json)
{
	json_begin_array(json, "packages");
	for (size_t i = 0; i < packages->count; i++)
		json_write_string(json, NULL, packages->names[i]);
	json_end_array(json);
}

static void write_features(struct findings *findings, struct json_writer *json)
{
	json_begin_array(json, "features");
	for (size_t i = 0; i < sizeof features / sizeof *features; i++) {
		struct verdict verdict = {.findings = findings};
		features[i].judge(&verdict);
		json_begin_object(json, NULL);
		json_write_string(json, "name", features[i].name);
		json_write_bool(json, "works", verdict.reasons.size == 0);
		json_write_string(json, "reason", verdict.reasons.size != 0 ? buffer_string(&verdict.reasons) : NULL);
		write_packages(&verdict.packages, json);
		json_end_object(json);
		buffer_finish(&verdict.reasons);
	}
	json_end_array(json);
}

/* ---- The system ---- */

static const char *system_name(struct findings *findings)
{
	static const char key[] = "PRETTY_NAME=";
	char line[256];
	const char *name = "Linux";
	FILE *file = fopen("/etc/os-release", "re");
	while (file != NULL && fgets(line, sizeof line, file) != NULL) {
		if (strncmp(line, key, strlen(key)) != 0)
			continue;
		const char *value = line + strlen(key) + (line[strlen(key)] == '"');
		name = arena_string(&findings->arena, (struct slice){value, strcspn(value, "\"\n")});
	}
	if (file != NULL)
		fclose(file);
	return name;
}

/* Only the names of Debian's packages are known, so other systems get no command. */
static void write_install(const struct packages *packages, struct json_writer *json)
{
	struct buffer command = BUFFER_EMPTY;
	bool has_apt = access("/etc/debian_version", F_OK) == 0;
	bool starts_caddy = false;
	buffer_append_string(&command, "apt-get update && apt-get install -y --no-install-recommends");
	for (size_t i = 0; i < packages->count; i++) {
		buffer_format(&command, " %s", packages->names[i]);
		starts_caddy = starts_caddy || strcmp(packages->names[i], tools[CADDY].package) == 0;
	}
	if (starts_caddy && access("/run/systemd/system", F_OK) == 0) /* its service would take the ingress's port */
		buffer_append_string(&command, " && systemctl disable --now caddy");
	json_begin_object(json, "install");
	json_write_string(json, "manager", has_apt ? "apt" : NULL);
	write_packages(packages, json);
	json_write_string(json, "command", has_apt && packages->count > 0 ? buffer_string(&command) : NULL);
	json_end_object(json);
	buffer_finish(&command);
}

/* ---- The examination ---- */

static void *try_sandbox(void *context)
{
	struct findings *findings = context;
	findings->user_namespaces = try_user_namespace(findings);
	if (findings->sandbox_obstacle == NULL)
		task_trial_run(&findings->examination->task, false, &findings->sandbox_task);
	return NULL;
}

static void *try_network(void *context)
{
	struct findings *findings = context;
	struct examination *examination = findings->examination;
	router_try(EXAMINATION_PROGRAM_MS, true, &examination->networks);
	if (findings->sandbox_obstacle == NULL && examination->networks.obstacle.code == 0)
		task_trial_run(&examination->task, true, &findings->network_task);
	return NULL;
}

/* Both trials depend on this. Where images work, sandboxes do too. */
static void try_bubblewrap(struct findings *findings)
{
	struct examination *examination = findings->examination;
	start_tool(findings, BWRAP);
	finish_tool(findings, BWRAP);
	const char *problem = findings->tools[BWRAP].problem;
	findings->image_obstacle = problem != NULL ? problem : isolation_image_obstacle(&examination->runtime);
	if (findings->image_obstacle != NULL)
		findings->sandbox_obstacle = problem != NULL ? problem : isolation_sandbox_obstacle();
	examination->isolation = findings->image_obstacle == NULL     ? ISOLATES_IMAGES
	                         : findings->sandbox_obstacle == NULL ? ISOLATES_SANDBOXES
	                                                              : ISOLATES_NOTHING;
	examination->isolation_is_known = problem == NULL || findings->tools[BWRAP].path == NULL;
}

static void try_other_tools(struct findings *findings)
{
	for (enum tool i = BWRAP + 1; i < TOOL_COUNT; i++) /* all at once, so that those that hang share their time */
		start_tool(findings, i);
	for (enum tool i = BWRAP + 1; i < TOOL_COUNT; i++)
		finish_tool(findings, i);
	try_policy(findings);
	try_registries(findings);
}

/* The trials mostly wait for the kernel, so each runs on a thread, and writes only its own findings. */
static void find_out(struct findings *findings)
{
	struct {
		void *(*run)(void *findings);
		pthread_t thread;
		bool has_thread;
	} trials[] = {{.run = try_network}, {.run = try_sandbox}};
	try_bubblewrap(findings);
	for (size_t i = 0; i < sizeof trials / sizeof *trials; i++)
		trials[i].has_thread = pthread_create(&trials[i].thread, NULL, trials[i].run, findings) == 0;
	try_other_tools(findings);
	for (size_t i = 0; i < sizeof trials / sizeof *trials; i++) {
		if (trials[i].has_thread)
			pthread_join(trials[i].thread, NULL);
		else
			trials[i].run(findings);
	}
	if (findings->sandbox_task.code != 0) /* That is the cause of both failures. */
		findings->network_task = (struct error){0};
}

void examination_run(struct examination *examination, struct json_writer *json)
{
	struct findings findings = {.examination = examination};
	struct utsname system = {0};
	find_out(&findings);
	uname(&system);
	json_write_string(json, "system", system_name(&findings));
	json_write_string(json, "kernel", system.release);
	json_write_string(json, "architecture", system.machine);
	json_write_bool(json, "root", geteuid() == 0);
	write_tools(&findings, json);
	write_kernel(&findings, json);
	write_features(&findings, json);
	write_install(&findings.packages, json);
	arena_finish(&findings.arena);
}

/* The commands listed under "Compose". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"
#include "jobs/exec.h"
#include "jobs/logs.h"
#include "pack/exclude_flag.h"

/* clang-format off */
#define PROJECT_FLAGS(file_letter) \
	{"--file", file_letter, "FILE", "a Compose file; may be repeated (default: compose.yaml and its override)"}, \
	{"--project-name", "-p", "NAME", "the project's name (default: the file's, or that of its directory)"}, \
	{"--project-directory", NULL, "DIR", "the directory of relative paths (default: that of the first file)"}, \
	{"--profile", NULL, "NAME", "enable a profile; may be repeated"}, \
	{"--env-file", NULL, "FILE", "read variables from this file instead of .env; may be repeated"}, \
	{"--json", NULL, "FILE", "read the output of `docker compose config --format json` instead; - is standard input"}
#define BUILD_FLAGS \
	{"--builder", NULL, "PROGRAM", "docker, podman or buildah (default: the first of them that works)"}, \
	{"--no-build", NULL, NULL, "pull the `image` of a service that also has a `build`"}, \
	EXCLUDE_FLAG
#define STOP_FLAG {"--stop-timeout", "-t", "SECONDS", "replace stop_grace_period; so does --timeout without a unit"}
#define WAIT_FLAGS \
	{"--wait", NULL, NULL, "wait until the services are ready"}, \
	{"--wait-timeout", NULL, "SECONDS", "fail if they are not ready by then"}
#define ORPHANS_FLAG {"--remove-orphans", NULL, NULL, "include the services that are not in the file"}
#define MODE_FLAG {"--like-docker", NULL, NULL, "confirm Docker's behaviour for a project from release 0.11 or earlier"}
#define FORMAT_FLAG {"--format", NULL, "FORMAT", "table, or json with Compose's names"}
#define PREFIX_FLAG {"--no-log-prefix", NULL, NULL, "do not start each line with its service"}
#define VERB(verb, values, least, most, handler) \
	.words = "compose " verb, .usage = (values), .values_min = (least), .values_max = (most), .run = run_compose_##handler

static const struct flag project_flags[] = {PROJECT_FLAGS("-f"), {NULL, NULL, NULL, NULL}};
const struct flag *const compose_project_flags = project_flags;

static const struct command_line commands[] = {
	{VERB("up", "[SERVICE…]", 0, -1, up), .example = "clusterctl compose up --wait",
	 .summary = "start or update the services of a Compose file, and print their output",
	 .flags = {PROJECT_FLAGS("-f"), BUILD_FLAGS,
		{"--dry-run", NULL, NULL, "only print what would change; exit with 1 if anything would"},
		{"--abandon-volume", NULL, "NAME", "leave this volume behind with its data; may be repeated"},
		{"--no-wait", NULL, NULL, "return as soon as the cluster has the project"},
		{"--remove-orphans", NULL, NULL, "stop the project's services that are not in the file"},
		{"--force-recreate", NULL, NULL, "replace the tasks even if nothing has changed"},
		{"--no-deps", NULL, NULL, "neither start nor wait for the services that the named ones depend on"},
		{"--detach", "-d", NULL, "return once new services have started"},
		{"--build", NULL, NULL, "build the images even if Docker has them"},
		WAIT_FLAGS,
		{"--scale", NULL, "SERVICE=N", "run this many replicas; may be repeated"},
		{"--sync", NULL, "PATH", "sync this path, although it had `seed: once` in an earlier file; may be repeated"},
		{"--renew-anon-volumes", "-V", NULL, "start with new anonymous volumes"},
		{"--abort-on-container-exit", NULL, NULL, "print the output; stop all when one exits"},
		{"--abort-on-container-failure", NULL, NULL, "the same when one fails"},
		{"--exit-code-from", NULL, "SERVICE", "the same, and exit with this service's code"},
		{"--attach-dependencies", NULL, NULL, "print the output of dependencies too"}, PREFIX_FLAG,
		{"--pull", NULL, "POLICY", "always, missing or never, in place of each service's pull_policy"}, MODE_FLAG}},
	{VERB("down", "[SERVICE…]", 0, -1, down), .example = "clusterctl compose down",
	 .summary = "stop and remove the services of a project, and keep its volumes",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--volumes", "-v", NULL, "also delete the file's named volumes, and the anonymous ones"},
		ORPHANS_FLAG, STOP_FLAG, MODE_FLAG}},
	{VERB("stop", "[SERVICE…]", 0, -1, control), .example = "clusterctl compose -p shop stop web",
	 .summary = "stop services of a project, so that `start` can start them again",
	 .flags = {PROJECT_FLAGS("-f"), STOP_FLAG}},
	{VERB("start", "[SERVICE…]", 0, -1, control), .example = "clusterctl compose -p shop start web",
	 .summary = "start stopped services and those that they need, with the versions that they had",
	 .flags = {PROJECT_FLAGS("-f"), WAIT_FLAGS}},
	{VERB("restart", "[SERVICE…]", 0, -1, control), .example = "clusterctl compose -p shop restart web",
	 .summary = "replace the tasks of services, without changing their versions",
	 .flags = {PROJECT_FLAGS("-f"), STOP_FLAG,
		{"--no-deps", NULL, NULL, "accepted as in Compose; this is the default"}}},
	{VERB("revert", "[REVISION]", 0, 1, revert), .example = "clusterctl compose -p shop revert",
	 .summary = "return a project to an earlier revision (default: the last good one)",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--skip", NULL, "SERVICE", "count this batch service as completed instead of running it; may be repeated"},
		{"--list", NULL, NULL, "only list the revisions that are kept"}}},
	{VERB("ps", "[SERVICE…]", 0, -1, ps), .example = "clusterctl compose ps",
	 .summary = "list the tasks of a project, with their nodes and published ports",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--all", "-a", NULL, "include stopped tasks"},
		{"--quiet", "-q", NULL, "print only the ids of the allocations"},
		{"--services", NULL, NULL, "print only the services"},
		{"--status", NULL, "STATE", "only running, restarting or exited tasks"}, FORMAT_FLAG}},
	{VERB("ls", "", 0, 0, ls), .example = "clusterctl compose ls",
	 .summary = "list the projects that run",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--all", "-a", NULL, "include stopped projects"},
		{"--quiet", "-q", NULL, "print only the names"}, FORMAT_FLAG}},
	{VERB("top", "[SERVICE…]", 0, -1, top), .example = "clusterctl compose top db",
	 .summary = "list the processes of services, with their CPU time in seconds",
	 .flags = {PROJECT_FLAGS("-f")}},
	{VERB("kill", "[SERVICE…]", 0, -1, send_signal), .example = "clusterctl compose kill -s HUP web",
	 .summary = "send a signal to services; after KILL they stay stopped",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--signal", "-s", "SIGNAL", "(default: KILL)"}, ORPHANS_FLAG}},
	{VERB("wait", "SERVICE…", 1, -1, await_exit), .example = "clusterctl compose wait tests",
	 .summary = "wait until the tasks of services have exited, and exit with their code",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--down-project", NULL, NULL, "then take the project down"}}},
	{VERB("scale", "SERVICE=N…", 1, -1, scale), .example = "clusterctl compose scale web=3",
	 .summary = "run `up --detach --scale` for these services",
	 .flags = {PROJECT_FLAGS("-f"), BUILD_FLAGS,
		{"--no-deps", NULL, NULL, "leave their dependencies out"}}},
	{VERB("config", "[ARGUMENT…]", 0, 0, config), .example = "clusterctl compose config --services",
	 .summary = "run `docker compose config` with these arguments; our options go before `config`",
	 .command_follows = true, .flags = {PROJECT_FLAGS("-f")}},
	{VERB("logs", "[SERVICE…]", 0, -1, logs), .example = "clusterctl compose logs --follow web",
	 .summary = "print the output of a project's services",
	 .flags = {PROJECT_FLAGS(NULL), LOG_FLAGS, PREFIX_FLAG,
		{"--index", NULL, "N", "only this replica, counted from 1"},
		{"--timestamps", "-t", NULL, "start each line with its time"}}},
	{VERB("exec", "SERVICE [--] COMMAND…", 1, 1, exec), .example = "clusterctl compose exec db psql -U postgres",
	 .summary = "run a command in a service's task, and exit with its exit code",
	 .command_follows = true, .flags = {PROJECT_FLAGS("-f"),
		{"--task", NULL, "N", "the replica, counted from 0 (default: the first that runs)"},
		{"--index", NULL, "N", "the same, counted from 1 as in Compose"},
		{"--no-tty", "-T", NULL, "give the command no terminal, even if this is one"},
		{"--tty", "-t", NULL, "give the command a terminal, even if this is none"},
		{"--interactive", "-i", NULL, "accepted as in Compose; input is always passed on"}, EXEC_FLAGS}},
	{VERB("cp", "SOURCE DESTINATION", 2, 2, cp), .example = "clusterctl compose cp db:/etc/postgresql ./config",
	 .summary = "copy files between this machine and SERVICE:PATH, whose image needs sh and tar",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--task", NULL, "N", "the replica, counted from 0 (default: from the first, or to all)"},
		{"--index", NULL, "N", "the same, counted from 1 as in Compose"},
		{"--archive", "-a", NULL, "keep the owners of the files"}}},
	{VERB("build", "[SERVICE…]", 0, -1, build), .example = "clusterctl compose build --no-cache web",
	 .summary = "build the services' images on this machine, and change nothing in the cluster",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--builder", NULL, "PROGRAM", "docker, podman or buildah; BUILDX_BUILDER chooses among Docker's builders"},
		{"--with-dependencies", NULL, NULL, "also build the services that the named ones depend on"},
		/* The rest are passed on. */
		{"--build-arg", NULL, "NAME=VALUE", "set an argument of the Dockerfile; may be repeated"},
		{"--no-cache", NULL, NULL, "do not use the builder's cache"},
		{"--pull", NULL, NULL, "look for newer base images"},
		{"--quiet", "-q", NULL, "do not print the progress"},
		{"--ssh", NULL, "ID", "give the build an SSH agent or key"},
		{"--memory", "-m", "BYTES", "limit the memory of the build"},
		{"--push", NULL, NULL, "push the images to their registries"},
		{"--check", NULL, NULL, "only check the Dockerfiles"},
		{"--print", NULL, NULL, "only print the equivalent Bake file"},
		{"--provenance", NULL, "VALUE", "add a provenance attestation"},
		{"--sbom", NULL, "VALUE", "add a software bill of materials"}}},
	{VERB("pull", "[SERVICE…]", 0, -1, pull), .example = "clusterctl compose pull",
	 .summary = "look up the tags of the services' images for the next `up` or `run`, and restart nothing",
	 .flags = {PROJECT_FLAGS("-f"),
		{"--no-build", NULL, NULL, "also look up the `image` of a service that has a `build`"},
		{"--quiet", "-q", NULL, "do not print the digests"}}},
	{VERB("run", "SERVICE [--] [COMMAND…]", 1, 1, run), .example = "clusterctl compose run web rake db:migrate",
	 .summary = "run a command once in a new task of a service, and exit with its exit code",
	 .command_follows = true, .flags = {PROJECT_FLAGS("-f"), BUILD_FLAGS,
		{"--no-deps", NULL, NULL, "do not start the services that it depends on"},
		{"--env", "-e", "NAME=VALUE", "set a variable; may be repeated"},
		{"--entrypoint", NULL, "COMMAND", "replace the entry point; it is split into words"},
		{"--user", "-u", "USER", "run as this user"},
		{"--workdir", "-w", "DIR", "start in this directory"},
		{"--interactive", "-i", NULL, "accepted as in Compose; input is always passed on"},
		{"--no-tty", "-T", NULL, "give the command no terminal, even if this is one"},
		{"--detach", "-d", NULL, "return once it has started, and print the name of its job"},
		{"--build", NULL, NULL, "build the images even if Docker has them"},
		{"--rm", NULL, NULL, "accepted as in Compose; the task is always removed"},
		{"--pull", NULL, "POLICY", "always, missing or never (default: missing, or a service's `never`)"},
		{"--tty", "-t", NULL, "give the command a terminal, even if this is none"}, MODE_FLAG}},
	{VERB("convert", "", 0, 0, convert), .example = "clusterctl compose convert >shop.flow",
	 .summary = "print the .flow file that `compose up` would run",
	 .flags = {PROJECT_FLAGS("-f"), BUILD_FLAGS,
		{"--dir", NULL, "DIR", "create this directory with compose.flow and its files and built images"},
		{"--offline", NULL, NULL, "do not ask the cluster for the volumes and health checks of images"}}},
};
/* clang-format on */

const struct command_topic commands_compose = {"Compose", commands, sizeof commands / sizeof commands[0]};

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
/* clang-format on */

static const struct flag project_flags[] = {PROJECT_FLAGS("-f"), {NULL, NULL, NULL, NULL}};
const struct flag *const compose_project_flags = project_flags;

static const struct command_line commands[] = {
	{
		.words = "compose up",
		.usage = "[SERVICE…]",
		.summary = "start or update the services of a Compose file, and wait until they are ready",
		.example = "clusterctl compose up",
		.values_max = -1,
		.flags =
			{
				PROJECT_FLAGS("-f"),
				BUILD_FLAGS,
				{"--no-wait", NULL, NULL, "return as soon as the cluster has the project"},
				{"--remove-orphans", NULL, NULL,
                                 "stop the project's services that are not in the file"},
				{"--force-recreate", NULL, NULL, "replace the tasks even if nothing has changed"},
				{"--no-deps", NULL, NULL,
                                 "neither start nor wait for the services that the named ones depend on"},
				{"--detach", "-d", NULL, "accepted as in Compose; `up` never attaches to the output"},
				{"--build", NULL, NULL,
                                 "accepted as in Compose; `up` always builds, with the builder's cache"},
				{"--wait", NULL, NULL, "accepted as in Compose; this is the default"},
				{"--pull", NULL, "POLICY",
                                 "always, missing or never, for all services (default: each one's pull_policy, or "
                                 "always)"},
			},
		.run = run_compose_up,
	},
	{
		.words = "compose down",
		.usage = "[SERVICE…]",
		.summary = "stop and remove the services of a project, and keep its volumes",
		.example = "clusterctl compose down",
		.values_max = -1,
		.flags =
			{
				PROJECT_FLAGS("-f"),
				{"--volumes", "-v", NULL,
                                 "also delete the file's named volumes, and the anonymous ones"},
				{"--remove-orphans", NULL, NULL, "accepted as in Compose; `down` always stops them"},
			},
		.run = run_compose_down,
	},
	{
		.words = "compose stop",
		.usage = "[SERVICE…]",
		.summary = "stop services of a project, so that `start` can start them again",
		.example = "clusterctl compose -p shop stop web",
		.values_max = -1,
		.flags = {PROJECT_FLAGS("-f")},
		.run = run_compose_control,
	},
	{
		.words = "compose start",
		.usage = "[SERVICE…]",
		.summary = "start stopped services and those that they need, with the versions that they had",
		.example = "clusterctl compose -p shop start web",
		.values_max = -1,
		.flags = {PROJECT_FLAGS("-f")},
		.run = run_compose_control,
	},
	{
		.words = "compose restart",
		.usage = "[SERVICE…]",
		.summary = "replace the tasks of services, without changing their versions",
		.example = "clusterctl compose -p shop restart web",
		.values_max = -1,
		.flags = {PROJECT_FLAGS("-f"),
                          {"--no-deps", NULL, NULL, "accepted as in Compose; this is the default"}},
		.run = run_compose_control,
	},
	{
		.words = "compose revert",
		.usage = "[REVISION]",
		.summary = "return a project to an earlier revision (default: the last that was rolled out)",
		.example = "clusterctl compose -p shop revert",
		.values_max = 1,
		.flags = {PROJECT_FLAGS("-f"), {"--list", NULL, NULL, "only list the revisions that are kept"}},
		.run = run_compose_revert,
	},
	{
		.words = "compose ps",
		.usage = "",
		.summary = "list the tasks of a project, with their nodes and published ports",
		.example = "clusterctl compose ps",
		.flags = {PROJECT_FLAGS("-f"),
                          {"--all", "-a", NULL, "accepted as in Compose; exited tasks are always listed"}},
		.run = run_compose_ps,
	},
	{
		.words = "compose logs",
		.usage = "[SERVICE…]",
		.summary = "print the output of a project's services",
		.example = "clusterctl compose logs --follow web",
		.values_max = -1,
		.flags =
			{
				PROJECT_FLAGS(NULL),
				LOG_FLAGS,
				{"--timestamps", "-t", NULL, "start each line with its time"},
			},
		.run = run_compose_logs,
	},
	{
		.words = "compose exec",
		.usage = "SERVICE [--] COMMAND…",
		.summary = "run a command in a service's task, and exit with its exit code",
		.example = "clusterctl compose exec db psql -U postgres",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				PROJECT_FLAGS("-f"),
				{"--task", NULL, "N", "the replica, counted from 0 (default: the first that runs)"},
				{"--index", NULL, "N", "the same, counted from 1 as in Compose"},
				{"--no-tty", "-T", NULL, "give the command no terminal, even if this is one"},
				{"--tty", "-t", NULL, "give the command a terminal, even if this is none"},
				{"--interactive", "-i", NULL, "accepted as in Compose; input is always passed on"},
				EXEC_FLAGS,
			},
		.run = run_compose_exec,
		.command_follows = true,
	},
	{
		.words = "compose cp",
		.usage = "SOURCE DESTINATION",
		.summary = "copy files between this machine and SERVICE:PATH, whose image needs sh and tar",
		.example = "clusterctl compose cp db:/etc/postgresql ./config",
		.values_min = 2,
		.values_max = 2,
		.flags =
			{
				PROJECT_FLAGS("-f"),
				{"--task", NULL, "N",
                                 "the replica, counted from 0 (default: from the first, or to all)"},
				{"--index", NULL, "N", "the same, counted from 1 as in Compose"},
				{"--archive", "-a", NULL, "keep the owners of the files"},
			},
		.run = run_compose_cp,
	},
	{
		.words = "compose pull",
		.usage = "[SERVICE…]",
		.summary = "look up the tags of the services' images for the next `up` or `run`, and restart nothing",
		.example = "clusterctl compose pull",
		.values_max = -1,
		.flags =
			{
				PROJECT_FLAGS("-f"),
				{"--no-build", NULL, NULL, "also look up the `image` of a service that has a `build`"},
				{"--quiet", "-q", NULL, "do not print the digests"},
			},
		.run = run_compose_pull,
	},
	{
		.words = "compose run",
		.usage = "SERVICE [--] [COMMAND…]",
		.summary = "run a command once in a new task of a service, and exit with its exit code",
		.example = "clusterctl compose run web ./manage.py migrate",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				PROJECT_FLAGS("-f"),
				BUILD_FLAGS,
				{"--no-deps", NULL, NULL, "do not start the services that it depends on"},
				{"--env", "-e", "NAME=VALUE", "set a variable; may be repeated"},
				{"--entrypoint", NULL, "COMMAND", "replace the entry point; it is split into words"},
				{"--user", "-u", "USER", "run as this user"},
				{"--workdir", "-w", "DIR", "start in this directory"},
				{"--interactive", "-i", NULL, "pass standard input on, even if it is not a terminal"},
				{"--no-tty", "-T", NULL, "give the command no terminal, even if this is one"},
				{"--rm", NULL, NULL, "accepted as in Compose; the task is always removed"},
				{"--pull", NULL, "POLICY",
                                 "always, missing or never (default: missing, or a service's `never`)"},
				{"--tty", "-t", NULL, "give the command a terminal, even if this is none"},
			},
		.run = run_compose_run,
		.command_follows = true,
	},
	{
		.words = "compose convert",
		.usage = "",
		.summary = "print the .flow file that `compose up` would run",
		.example = "clusterctl compose convert >shop.flow",
		.flags =
			{
				PROJECT_FLAGS("-f"),
				BUILD_FLAGS,
				{"--dir", NULL, "DIR",
                                 "create this directory with compose.flow and all that it names, including built "
                                 "images"},
				{"--offline", NULL, NULL,
                                 "do not ask the cluster for the volumes and health checks of images"},
			},
		.run = run_compose_convert,
	},
};

const struct command_topic commands_compose = {"Compose", commands, sizeof commands / sizeof commands[0]};

/* The commands listed under "Projects". Help, completion, the manual page and the reference are generated from this table. */
#include "commands_projects.h"

#include "abandon_flag.h"
#include "pack/exclude_flag.h"

/* clang-format off */
#define CHANGE_FLAGS \
	{"--dry-run", NULL, NULL, "only print the plan; exits 1 if there are changes, and 2 if it would be refused"}, \
	{"--expected", NULL, "REVISION", "refuse unless the project is at this revision; 0 is a new project"}, \
	{"--message", "-m", "TEXT", "keep this with the new revision, such as a commit"}, \
	{"--no-wait", NULL, NULL, "do not wait until the services are ready"}
#define CONSENT_FLAGS \
	{"--skip", NULL, "JOB", "count this batch job as completed instead of running it; may be repeated"}, \
	ABANDON_FLAG, \
	{"--adopt", NULL, NULL, "also take names without an owner whose definitions differ"}
/* clang-format on */

static const struct command_line commands[] = {
	{
		.words = "apply",
		.usage = "--project NAME PATH…",
		.summary = "make these .flow files and directories a project, and run its services and schedules",
		.example = "clusterctl apply --project sales --dry-run pipelines",
		.values_min = 1,
		.values_max = -1,
		.flags =
			{
				{"--project", "-p", "NAME", "the project that owns the definitions"},
				{"--prune", NULL, NULL,
                                 "remove what the files no longer have; instances, volumes and secrets remain"},
				{"--release", NULL, NULL,
                                 "instead leave it running without an owner, so that another project can adopt it"},
				CONSENT_FLAGS,
				CHANGE_FLAGS,
				EXCLUDE_FLAG,
			},
		.run = run_apply,
	},
	{
		.words = "project list",
		.usage = "",
		.summary = "list the applied projects",
		.example = "clusterctl project list",
		.run = run_project_list,
	},
	{
		.words = "project show",
		.usage = "NAME",
		.summary = "list the definitions of a project, and the state and running versions of its jobs",
		.example = "clusterctl project show sales",
		.values_min = 1,
		.values_max = 1,
		.run = run_project_show,
	},
	{
		.words = "project revisions",
		.usage = "NAME",
		.summary = "list the kept revisions of a project, with their outcomes",
		.example = "clusterctl project revisions sales",
		.values_min = 1,
		.values_max = 1,
		.run = run_project_revisions,
	},
	{
		.words = "project revert",
		.usage = "NAME [REVISION]",
		.summary = "apply the files of an earlier revision again, with --prune (default: the last good one)",
		.example = "clusterctl project revert sales",
		.values_min = 1,
		.values_max = 2,
		.flags = {{"--release", NULL, NULL, "leave what those files lack running, without an owner"},
                          CONSENT_FLAGS,
                          CHANGE_FLAGS},
		.run = run_project_revert,
	},
	{
		.words = "project remove",
		.usage = "NAME",
		.summary = "prune all definitions of a project",
		.example = "clusterctl project remove sales",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--release", NULL, NULL, "instead leave them running without an owner"}, CHANGE_FLAGS},
		.run = run_project_remove,
	},
};

const struct command_topic commands_projects = {"Projects", commands, sizeof commands / sizeof commands[0]};

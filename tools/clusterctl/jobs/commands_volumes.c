/* The commands listed under "Volumes". Help, completion, the manual page and the reference come from this table. */
#include "volume.h"

/* clang-format off */
#define TASK {"--task", NULL, "N", "the task's number (default 0)"}
/* clang-format on */

static const struct command_line commands[] = {
	{
		.words = "volume list",
		.usage = "[JOB]",
		.summary = "list volumes and their old copies, with nodes and sizes",
		.example = "clusterctl volume list db",
		.values_max = 1,
		.run = run_volume_list,
	},
	{
		.words = "volume create",
		.usage = "NAME",
		.summary = "create an empty shared volume, such as an external volume of a Compose project",
		.example = "clusterctl volume create media --node node2",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--node", NULL, "NAME",
                           "the node that gets it (default: the one that the client talks to)"}},
		.run = run_volume_create,
	},
	{
		.words = "volume move",
		.usage = "JOB NAME",
		.summary = "move a volume and its tasks to another node; the tasks are stopped meanwhile",
		.example = "clusterctl volume move db data --node node2",
		.values_min = 2,
		.values_max = 2,
		.flags =
			{
				TASK,
				{"--node", NULL, "NAME", "the node that gets it"},
				{"--force", NULL, NULL, "move even if too many replicas of a job would be down"},
				{"--cancel", NULL, NULL,
                                 "end an interrupted move, and start the tasks where they were"},
			},
		.run = run_volume_move,
	},
	{
		.words = "volume export",
		.usage = "JOB NAME",
		.summary = "write a volume to standard output as a tar archive",
		.example = "clusterctl volume export db data >data.tar",
		.values_min = 2,
		.values_max = 2,
		.flags =
			{
				TASK,
				{"--node", NULL, "NAME", "read the copy on this node (default: the volume's node)"},
				{"--live", NULL, NULL, "export while the task runs; the copy may be inconsistent"},
			},
		.run = run_volume_export,
	},
	{
		.words = "volume import",
		.usage = "JOB NAME",
		.summary = "create a volume from a tar archive on standard input; its task then runs on that node",
		.example = "clusterctl volume import db data --node node2 <data.tar",
		.values_min = 2,
		.values_max = 2,
		.flags = {TASK, {"--node", NULL, "NAME", "the node that gets it (default: the volume's node)"}},
		.run = run_volume_import,
	},
	{
		.words = "volume put-back",
		.usage = "NAME COPY",
		.summary = "return the files that an import has set aside to their shared volume",
		.example = "clusterctl volume put-back site site-old-1767225600000000",
		.values_min = 2,
		.values_max = 2,
		.run = run_volume_put_back,
	},
	{
		.words = "volume adopt",
		.usage = "JOB NAME",
		.summary = "make a directory that a node already has the volume; its task then runs on that node",
		.example = "clusterctl volume adopt db data --node node2",
		.values_min = 2,
		.values_max = 2,
		.flags = {TASK,
                          {"--node", NULL, "NAME", "the node that has it (default: the volume's node)"},
                          {"--from", NULL, "COPY", "first exchange the directory with this copy, which was set aside"}},
		.run = run_volume_adopt,
	},
	{
		.words = "volume forget",
		.usage = "JOB NAME",
		.summary = "give up a lost volume; its task starts on any node, empty unless its last copy is there",
		.example = "clusterctl volume forget db data",
		.values_min = 2,
		.values_max = 2,
		.flags = {TASK},
		.run = run_volume_forget,
	},
	{
		.words = "volume delete",
		.usage = "JOB NAME",
		.summary = "delete a volume that no job uses, with all its files",
		.example = "clusterctl volume delete db data",
		.values_min = 2,
		.values_max = 2,
		.flags = {TASK,
                          {"--node", NULL, "NAME", "delete the copy that a move or `volume forget` left on this node"},
                          {"--in-doubt", NULL, NULL,
                           "delete only a directory that is in the volume's place but is not the volume"}},
		.run = run_volume_delete,
	},
};

const struct command_topic commands_volumes = {"Volumes", commands, sizeof commands / sizeof commands[0]};

/* The commands listed under "Problems". Help, completion, the manual page and the reference come from this table. */
#include "command.h"

/* clang-format off */
static const struct command_line commands[] = {
	{
		.words = "problems",
		.usage = "",
		.summary = "list what is wrong in the cluster, each with its cause, a remedy and its start time",
		.example = "clusterctl problems",
		.flags = {{"--check", NULL, NULL, "exit with 1 if there is a problem that is not acknowledged"}},
		.run = run_problems,
	},
	{
		.words = "problems acknowledge",
		.usage = "KIND SUBJECT",
		.summary = "stop the reminders and alerts of a problem for a time",
		.example = "clusterctl problems acknowledge node_unreachable c --for 3d",
		.values_min = 2,
		.values_max = 2,
		.flags = {{"--for", NULL, "DURATION", "how long (default: 1d); 0s ends the acknowledgement"}},
		.run = run_problems_acknowledge,
	},
	{
		.words = "doctor",
		.usage = "[NODE]",
		.summary = "show each node's programs and kernel features, what therefore works, and what to install",
		.example = "clusterctl doctor",
		.values_max = 1,
		.run = run_doctor,
	},
	{
		.words = "notices enable",
		.usage = "",
		.summary = "tell a webhook or a workflow when problems begin and end",
		.example = "clusterctl notices enable --url-secret slack-webhook",
		.flags = {
			{"--url-secret", NULL, "SECRET", "the secret that has the URL of the webhook"},
			{"--format", NULL, "FORMAT", "json, as for Slack (the default), or text, as for ntfy"},
			{"--workflow", NULL, "NAME", "start this workflow instead, with the one argument `notice`"},
		},
		.run = run_notices_enable,
	},
	{
		.words = "notices test",
		.usage = "",
		.summary = "send a notice now, and wait until it is delivered",
		.example = "clusterctl notices test",
		.run = run_notices_test,
	},
	{
		.words = "notices resend",
		.usage = "",
		.summary = "give up a notice that is not delivered, and send all current problems again",
		.example = "clusterctl notices resend",
		.run = run_notices_resend,
	},
	{
		.words = "notices status",
		.usage = "",
		.summary = "show where notices go, and whether they and the heartbeat arrive",
		.example = "clusterctl notices status",
		.run = run_notices_status,
	},
	{
		.words = "notices disable",
		.usage = "",
		.summary = "send no more notices",
		.example = "clusterctl notices disable",
		.run = run_notices_disable,
	},
	{
		.words = "heartbeat enable",
		.usage = "",
		.summary = "request a URL regularly, so that a monitor notices when the whole cluster is down",
		.example = "clusterctl heartbeat enable --url-secret heartbeat-url",
		.flags = {
			{"--url-secret", NULL, "SECRET", "the secret that has the URL"},
			{"--schedule", NULL, "CRON", "when to request it (default: every minute)"},
		},
		.run = run_heartbeat_enable,
	},
	{
		.words = "heartbeat disable",
		.usage = "",
		.summary = "stop requesting that URL",
		.example = "clusterctl heartbeat disable",
		.run = run_heartbeat_disable,
	},
};
/* clang-format on */

const struct command_topic commands_problems = {"Problems", commands, sizeof commands / sizeof commands[0]};

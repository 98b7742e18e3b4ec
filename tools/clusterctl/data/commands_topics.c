/* The commands listed under "Topics and services". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"
#include "markers.h"

#define KEEP_RUNNING_HELP "if another program takes over the name, warn, and take it again when it is free"
#define GRACE_HELP "after SIGTERM, how long COMMAND may go on printing before it is killed (default 5s)"

static const struct command_line commands[] = {
	{
		.words = "topic list",
		.usage = "",
		.summary = "list topics and their numbers of publishers and subscribers",
		.example = "clusterctl topic list",
		.run = run_topic_list,
	},
	{
		.words = "topic lookup",
		.usage = "NAME",
		.summary = "show where a topic is published; NAME.N selects partition N",
		.example = "clusterctl topic lookup prices",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--wait", NULL, NULL, "wait for the topic to be published, up to --timeout"},
			},
		.run = run_topic_lookup,
	},
	{
		.words = "topic publish",
		.usage = "NAME [-- COMMAND…]",
		.summary =
			"publish the lines of COMMAND or stdin; by default, lines that arrive together form one epoch",
		.example = "clusterctl topic publish numbers -- seq 100",
		.values_max = 1,
		.flags =
			{
				{"--slow", NULL, "HOW",
                                 "policy for slow subscribers: block (default), drop or disconnect"},
				{"--schema", NULL, "TEXT", "description of the message format"},
				{"--listen", NULL, "HOST:PORT",
                                 "address to listen on (default: that of this machine's node, with a free port)"},
				{"--advertise", NULL, "HOST[:PORT]", "address that subscribers connect to"},
				{"--subscribers", NULL, "N", "wait for N subscribers before publishing"},
				{"--partition", NULL, "N/M", "publish partition N of M, counting from 0"},
				{"--reachable", NULL, NULL, "use the default of --listen"},
				{"--drop-unreachable", NULL, NULL,
                                 "drop a subscriber whose session has expired and whose machine does not answer"},
				{"--keep-running", NULL, NULL, KEEP_RUNNING_HELP},
				{"--epoch-line", NULL, "TEXT",
                                 "end an epoch only at a line that equals TEXT, which is not published"},
				{"--grace", NULL, "DURATION", GRACE_HELP},
			},
		.run = run_topic_publish,
		.takes_bytes = true,
	},
	{
		.words = "topic subscribe",
		.usage = "NAME",
		.summary = "print the messages of a topic; NAME.N selects partition N",
		.example = "clusterctl topic subscribe numbers --wait",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--schema", NULL, "TEXT", "require this schema"},
				{"--wait", NULL, NULL, "wait for the topic to be published, without a time limit"},
				{"--from", NULL, "PUBLISHER:EPOCH",
                                 "start at this epoch of this publisher, or with 0 at the first epoch of any publisher "
                                 "(default: new messages only)"},
				{"--markers", NULL, NULL, MARKERS_HELP},
			},
		.run = run_topic_subscribe,
	},
	{
		.words = "collection publish",
		.usage = "NAME [-- COMMAND…]",
		.summary =
			"publish a collection; the lines +ITEM and -ITEM of COMMAND or stdin add and remove one item",
		.example = "clusterctl collection publish basket --epoch-line . -- printf '+apple\\n.\\n'",
		.values_max = 1,
		.flags =
			{
				{"--slow", NULL, "HOW",
                                 "policy for slow subscribers: block (default), drop or disconnect"},
				{"--schema", NULL, "TEXT", "description of the item format"},
				{"--listen", NULL, "HOST:PORT",
                                 "address to listen on (default: that of this machine's node, with a free port)"},
				{"--advertise", NULL, "HOST[:PORT]", "address that subscribers connect to"},
				{"--subscribers", NULL, "N", "wait for N subscribers before publishing"},
				{"--keeper", NULL, NULL, "publish as one of the workers of a keeper"},
				{"--reachable", NULL, NULL, "use the default of --listen"},
				{"--partition", NULL, "N/M", "publish partition N of M, counting from 0"},
				{"--drop-unreachable", NULL, NULL,
                                 "drop a subscriber whose session has expired and whose machine does not answer"},
				{"--keep-running", NULL, NULL, KEEP_RUNNING_HELP},
				{"--epoch-line", NULL, "TEXT",
                                 "apply changes only at a line that equals TEXT, and serve nobody before the first; "
                                 "without it, readers can see a part of the state"},
				{"--grace", NULL, "DURATION", GRACE_HELP},
			},
		.run = run_collection_publish,
		.takes_bytes = true,
	},
	{
		.words = "collection subscribe",
		.usage = "NAME",
		.summary = "print a collection (=COUNT ITEM), then its changes (+COUNT ITEM, -COUNT ITEM)",
		.example = "clusterctl collection subscribe basket --want state",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--schema", NULL, "TEXT", "require this schema"},
				{"--wait", NULL, NULL, "wait for the collection to be published, without a time limit"},
				{"--want", NULL, "WHAT",
                                 "both (default), state (print the contents and exit) or changes"},
				{"--keeper", NULL, NULL,
                                 "subscribe to one of a keeper's workers, a different one each time"},
				{"--markers", NULL, NULL, MARKERS_HELP},
			},
		.run = run_collection_subscribe,
	},
	{
		.words = "service announce",
		.usage = "NAME --each|--tagged -- COMMAND…",
		.summary = "answer requests with COMMAND",
		.example = "clusterctl service announce echo --each -- cat",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--each", NULL, NULL,
                                 "run COMMAND for each request, which is its input; its output is the reply"},
				{"--tagged", NULL, NULL,
                                 "keep COMMAND running; it reads lines \"ID REQUEST\", and prints lines \"ID REPLY\""},
				{"--keeper", NULL, NULL,
                                 "be one of several servers of this name; a caller gets one that it can reach"},
				{"--schema", NULL, "TEXT", "description of the request and response format"},
				{"--listen", NULL, "HOST:PORT",
                                 "address to listen on (default: that of this machine's node, with a free port)"},
				{"--advertise", NULL, "HOST[:PORT]", "address that callers connect to"},
				{"--reachable", NULL, NULL, "use the default of --listen"},
				{"--reply-timeout", NULL, "DURATION",
                                 "fail a call that has no reply after this time; with --each, also kill its COMMAND"},
				{"--keep-running", NULL, NULL, KEEP_RUNNING_HELP},
				{"--grace", NULL, "DURATION",
                                 "after SIGTERM, how long requests and COMMAND's helpers may take (default 5s)"},
			},
		.run = run_service_announce,
		.takes_bytes = true,
	},
	{
		.words = "service call",
		.usage = "NAME [JSON]",
		.summary = "send a request to a service and print the response",
		.example = "clusterctl service call echo '{\"n\": 1}'",
		.values_min = 1,
		.values_max = 2,
		.flags =
			{
				{"--schema", NULL, "TEXT", "require this schema"},
				{"--wait", NULL, NULL, "wait for the service to be announced"},
				{"--stdin", NULL, NULL, "read the request as JSON from standard input"},
			},
		.run = run_service_call,
	},
	{
		.words = "coordination",
		.usage = "",
		.summary = "list who holds or waits for each lock and election, and who uses each topic",
		.example = "clusterctl coordination --job word_count",
		.flags =
			{
				{"--job", NULL, "JOB", "show only the tasks of this job"},
			},
		.run = run_coordination,
	},
};

const struct command_topic commands_topics = {"Topics and services", commands, sizeof commands / sizeof commands[0]};

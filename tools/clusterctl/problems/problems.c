/* `clusterctl problems`, which prints the view of that name, and `problems acknowledge`. */
#include "ask.h"
#include "jobs/job_query.h"

#include "base/memory.h"
#include "lang/parser.h"
#include "records/version.h"
#include "queries/problem_statements.h"
#include "queries/problems.h"

enum column { KIND, SUBJECT, SEVERITY, CAUSE, REMEDY, SINCE, INSTANCE, JOB, ACKNOWLEDGED };

#define QUORUM_CHECK_MS 1000
#define SUMMARY_MAX 8
#define ACKNOWLEDGED_DEFAULT_MS (24 * 3600 * 1000)

/* Causes and remedies are sentences, which do not fit into the columns of a table. */
static void print_paragraphs(struct slice rows)
{
	struct buffer text = BUFFER_EMPTY;
	const char *gap = "";
	JSON_EACH (row, rows) {
		printf("%s[%s] ", gap, json_text(json_at(row, SEVERITY), &text));
		printf("%s ", json_text(json_at(row, KIND), &text));
		printf("%s\n", json_text(json_at(row, SUBJECT), &text));
		printf("  since:  %s UTC", json_text(json_at(row, SINCE), &text));
		if (*json_text(json_at(row, ACKNOWLEDGED), &text) != '\0')
			printf(", acknowledged until %s UTC", buffer_string(&text));
		printf("\n  cause:  %s\n", json_text(json_at(row, CAUSE), &text));
		printf("  remedy: %s\n", json_text(json_at(row, REMEDY), &text));
		gap = "\n";
	}
	buffer_finish(&text);
}

/* A namespace hides the problems of the cluster. */
static void print_no_problems(struct context *context)
{
	struct slice row;
	try_row(context, SQL(CALLING_NAMESPACE), &row);
	if (cell_text(context, row, 0)[0] != '\0')
		printf("No problems in the namespace %s.\n", cell_text(context, row, 0));
	else
		puts("No problems.");
}

static int ask_problems(struct context *context, bool for_people, const char *job, struct reply *ret_reply)
{
	char *sql = problem_statement(for_people, true);
	int code = try_ask(context, QUERY(sql, &job, 1), ret_reply);
	mem_free(sql);
	return code;
}

void print_problems_of_job(struct context *context, const char *job)
{
	struct reply reply;
	if (ask_problems(context, true, job, &reply) != 0)
		return;
	if (json_count(reply.payload) > 0) {
		puts("\nProblems");
		print_paragraphs(reply.payload);
	}
	reply_finish(&reply);
}

void print_problem_summary(struct context *context)
{
	struct buffer text = BUFFER_EMPTY;
	struct reply reply;
	size_t count = 0;
	if (ask_problems(context, true, "", &reply) != 0) {
		printf("\nThe problems are unknown: %s\n", context->error.text);
		return;
	}
	JSON_EACH (row, reply.payload) {
		if (count++ >= SUMMARY_MAX)
			continue;
		printf("%s[%s] ", count == 1 ? "\n" : "", json_text(json_at(row, SEVERITY), &text));
		printf("%s ", json_text(json_at(row, KIND), &text));
		printf("%s\n", json_text(json_at(row, SUBJECT), &text));
	}
	if (count == 0) {
		putchar('\n');
		print_no_problems(context);
	} else {
		printf("%zu problem%s. For causes and remedies, run: clusterctl problems\n", count,
		       count == 1 ? "" : "s");
	}
	buffer_finish(&text);
	reply_finish(&reply);
}

struct quorum {
	bool lacks_leader;
	bool disks_hang;     /* new problems may then be missing from the list */
	const char *problem; /* of the node that was asked */
};

/* Returns EXIT_TIME if the quorum is lost. `quorum` stays as it is if the node does not answer. */
static int check_quorum(struct context *context, struct quorum *quorum)
{
	struct error ignored;
	struct reply reply;
	client_set_timeout(context->client, QUORUM_CHECK_MS);
	int code = client_ask(context->client, REQUEST(status, Status, NO_FIELDS), SLICE(""), &reply, &ignored);
	client_set_timeout(context->client, context->timeout);
	if (code != 0)
		return EXIT_DONE;
	const char *disks = json_keep(&context->arena, json_get(reply.payload, "hung_disks"));
	if (disks[0] != '\0' && !quorum->disks_hang)
		print_error("%s, so the list of problems may be out of date", disks);
	quorum->disks_hang = disks[0] != '\0';
	quorum->lacks_leader = json_is(json_get(reply.payload, "leader"), "");
	quorum->problem = json_keep(&context->arena, json_get(reply.payload, "problem"));
	bool is_lost = slice_is(json_get(reply.payload, "has_quorum"), "false");
	if (is_lost)
		print_error(
			"%s\nNothing can change until a majority of the voters is back. `clusterctl member list` shows "
			"which are missing, and `problems --consistency local` the last known problems.",
			quorum->problem);
	reply_finish(&reply);
	return is_lost ? EXIT_TIME : EXIT_DONE;
}

void tell_of_lost_quorum(struct context *context)
{
	check_quorum(context, &(struct quorum){0});
}

/* The list needs a leader. During an election that is worth waiting for, but not without a quorum. */
static int need_leader(struct context *context, struct quorum *quorum)
{
	int code = need_client(context);
	bool told = false;
	for (msec spent = 0; code == EXIT_DONE && context->consistency != CLUSTERD_LOCAL; spent += QUORUM_CHECK_MS) {
		if (spent >= context->timeout && spent > 0)
			return report(context);
		if ((code = check_quorum(context, quorum)) != EXIT_DONE ||
		    (!quorum->lacks_leader && spent >= context->timeout / 2))
			break; /* A slow leader gets the whole time for the real query. */
		if (quorum->lacks_leader && !told)
			print_error("there is no leader, so nothing can change; waiting for an election%s%s",
			            quorum->problem[0] != '\0' ? "\nThe node reports: " : "", quorum->problem);
		told = told || quorum->lacks_leader;
		int asked = try_ask_within(context, msec_earlier(context->timeout, QUORUM_CHECK_MS),
		                           QUERY(PROBLEMS_VERSION, NULL, 0), NULL);
		if (asked != ERR_TIMEOUT && asked != ERR_NOT_LEADER)
			break; /* The real query reports any other error. */
	}
	return code;
}

int run_problems(struct context *context, const struct arguments *arguments)
{
	bool for_people = context->form == OUTPUT_TABLE;
	struct reply reply;
	struct quorum quorum = {0};
	int code = need_leader(context, &quorum);
	if (code != EXIT_DONE)
		return code;
	if (ask_problems(context, for_people, "", &reply) != 0)
		return report(context);
	if (!for_people)
		output_rows(context->form, &reply, stdout);
	else if (json_count(reply.payload) > 0)
		print_paragraphs(reply.payload);
	else if (!quorum.disks_hang)
		print_no_problems(context);
	if (quorum.disks_hang && flag_given(arguments, "--check"))
		code = EXIT_FAILED;
	JSON_EACH (row, reply.payload) {
		if (flag_given(arguments, "--check") && json_kind(json_at(row, ACKNOWLEDGED)) == JSON_NULL)
			code = EXIT_FAILED;
	}
	reply_finish(&reply);
	return code;
}

int run_problems_acknowledge(struct context *context, const struct arguments *arguments)
{
	const char *given = flag_value(arguments, "--for");
	msec duration = ACKNOWLEDGED_DEFAULT_MS;
	if (given != NULL && parser_duration(slice_of(given), &duration) != 0)
		return FAIL_WITH(EXIT_USAGE, "--for must be a duration such as 4h or 3d, not \"%s\"", given);
	if (!check_text(arguments->values[0], "the kind") || !check_text(arguments->values[1], "the subject"))
		return EXIT_USAGE;
	return ask(context,
	           REQUEST(acknowledge_problem, AcknowledgeProblem, .kind = unconst(arguments->values[0]),
	                   .subject = unconst(arguments->values[1]), .duration_ms = (uint64_t)duration),
	           NULL);
}

#include "ask.h"
#include "files.h"
#include "jobs/job_query.h"
#include "interrupt.h"
#include "pack/pack.h"
#include "submit_here.h"
#include "submit_options.h"

#include "apps/submit.h"
#include "base/memory.h"
#include "workflow/jobs/job.h"
#include "queries/jobs.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A program of this machine as a job: it is sent to the node that is asked, kept by most voters, and run as a batch job that names it. */

#define WAIT_MS 30000  /* until it runs */
#define STOP_MS 30000  /* until all of one that does not run has ended */
#define STALL_MS 30000 /* another node that gets nothing more for so long has failed */
#define LOOK_MS 50
#define UPLOADS_MAX 3

struct submission {
	struct context *context;
	const char *path;
	int file;
	struct file_id id;
	struct submit_options options;
	char **at;            /* names of nodes that have it */
	size_t at_capacity;
	uint32_t copies;
	struct slice members; /* JSON */
};

#define says(...) FAIL_WITH(EXIT_FAILED, __VA_ARGS__)

/* --- the file ------------------------------------------------------------------------------------------------------ */

static int look_at_file(struct submission *submission)
{
	struct stat status;
	submission->file = open(submission->path, O_RDONLY | O_CLOEXEC);
	if (submission->file < 0 || fstat(submission->file, &status) != 0)
		return says("cannot read %s: %s", submission->path, strerror(errno));
	if (!S_ISREG(status.st_mode))
		return says("%s is not a regular file", submission->path);
	if (status.st_size == 0)
		return says("%s is empty", submission->path);
	if ((uint64_t)status.st_size > JOB_PROGRAM_SIZE_MAX)
		return says("%s is too large: %lld bytes (the limit is %u)", submission->path, (long long)status.st_size,
		            JOB_PROGRAM_SIZE_MAX);
	submission->id.size = (uint64_t)status.st_size;
	pack_warn_of_file(submission->context, submission->path);
	return 0;
}

/* Such lines count only among the comments at the top of a script. */
static bool has_slurm_lines(const char *path)
{
	struct stat status;
	FILE *file = stat(path, &status) == 0 && S_ISREG(status.st_mode) ? fopen(path, "re") : NULL;
	char *line = NULL;
	size_t capacity = 0;
	bool has_any = false;
	if (file == NULL)
		return false;
	for (int first; !has_any && (first = getc(file)) > 0 && strchr("# \t\r\n", first) != NULL;)
		has_any = first == '#' && getline(&line, &capacity, file) > 0 && strncmp(line, "SBATCH", strlen("SBATCH")) == 0;
	free(line);
	fclose(file);
	return has_any;
}

static int check_slurm_lines(const char *path, const struct submit_options *options)
{
	const char *directory = options->is_here ? "" : ". The job runs in a directory of its own; to run it in this directory, add --here";
	if (!has_slurm_lines(path))
		return 0;
	if (!options->is_sized)
		return FAIL_WITH(EXIT_USAGE, "`submit` does not read the #SBATCH lines of %s; use sbatch from `clusterctl slurm install`, "
		                 "or give options such as --cpu and --time-limit%s", path, directory);
	print_error("warning: the #SBATCH lines of %s have no effect, unlike with sbatch%s", path, directory);
	return 0;
}

/* --- nodes --------------------------------------------------------------------------------------------------------- */

struct node {
	long long id;
	char *name;
	char *host;
	bool up;
	bool voter;
};

static void read_node(struct slice row, struct node *ret_node)
{
	struct buffer text = BUFFER_EMPTY;
	ret_node->id = json_get_number(row, "id");
	ret_node->name = mem_string(json_get_text(row, "name", &text));
	ret_node->host = mem_string(json_get_text(row, "address", &text));
	char *colon = strrchr(ret_node->host, ':');
	if (colon != NULL)
		*colon = '\0';
	ret_node->up = json_is(json_get(row, "state"), "alive") || json_is(json_get(row, "state"), "suspect");
	ret_node->voter = json_is(json_get(row, "seat"), "voter");
	buffer_finish(&text);
}

static void node_finish(struct node *node)
{
	mem_free(node->name);
	mem_free(node->host);
}

static void count_nodes(const struct submission *submission, uint32_t *ret_up, uint32_t *ret_voters)
{
	*ret_up = *ret_voters = 0;
	JSON_EACH (row, submission->members) {
		struct node node;
		read_node(row, &node);
		*ret_up += node.up;
		*ret_voters += node.voter;
		node_finish(&node);
	}
}

/* The job would wait for machines that may never come back, and nobody waits for it as long. */
static int check_count(const struct submission *submission)
{
	const struct submit_options *options = &submission->options;
	uint32_t up;
	uint32_t voters;
	count_nodes(submission, &up, &voters);
	if (strcmp(options->placement, "random") != 0 || options->tasks <= up || options->no_wait)
		return 0;
	return says("%" PRIu64 " tasks need one node each, but only %u %s up; request fewer tasks or "
	            "add nodes", options->tasks, up, up == 1 ? "is" : "are");
}

/* How many nodes are meant by a name, an id or a host, and one of them. */
static unsigned find_node(const struct submission *submission, const char *word, long long *ret_id)
{
	unsigned found = 0;
	char digits[24];
	JSON_EACH (row, submission->members) {
		struct node node;
		read_node(row, &node);
		snprintf(digits, sizeof digits, "%lld", node.id);
		if (strcmp(node.name, word) == 0 || strcmp(digits, word) == 0 || strcmp(node.host, word) == 0) {
			found++;
			*ret_id = node.id;
		}
		node_finish(&node);
	}
	return found;
}

/* Each of `--on` is a node of the cluster, and another one than those before it. */
static int check_nodes(struct submission *submission, char **words, size_t count)
{
	long long *ids = mem_array(count, sizeof *ids);
	int code = 0;
	for (size_t i = 0; i < count && code == 0; i++) {
		unsigned found = find_node(submission, words[i], &ids[i]);
		if (found == 0)
			code = says("%s is not a node of this cluster; see clusterctl member list", words[i]);
		ids[i] = found == 1 ? ids[i] : 0;
		for (size_t j = 0; j < i && code == 0; j++) {
			if (strcmp(words[i], words[j]) == 0 || (ids[i] != 0 && ids[i] == ids[j]))
				code = says("%s and %s are the same node", words[j], words[i]);
		}
	}
	mem_free(ids);
	return code;
}

/* --- copies -------------------------------------------------------------------------------------------------------- */

static int ask_program(struct submission *submission, Clusterd__Wire__Request *request, struct slice payload,
                       Clusterd__Wire__Program *ret_program)
{
	struct context *context = submission->context;
	struct reply reply;
	int code = client_ask(context->client, request, payload, &reply, &context->error);
	if (code != 0)
		return code;
	if (reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM)
		*ret_program = *reply.response->program;
	else
		code = error_set(&context->error, ERR_INVALID, "unexpected response from the node (expected upload progress)");
	reply_finish(&reply);
	return code;
}

static void note_copy(struct submission *submission, const struct node *node)
{
	mem_grow(submission->at, submission->at_capacity, submission->copies + 1);
	submission->at[submission->copies++] = mem_string(node->name);
}

/* A node gets it from those that have it, or from `from`. */
static int copy_to(struct submission *submission, const struct node *node, const char *from)
{
	struct context *context = submission->context;
	Clusterd__Wire__Program program = CLUSTERD__WIRE__PROGRAM__INIT;
	char *names[] = {unconst(from)};
	uint64_t seen = 0;
	msec patience = client_clock(context->client) + STALL_MS;
	Clusterd__Wire__Request *request = REQUEST(keep_program, KeepProgram, .node = (uint64_t)node->id, .hash = submission->id.hash,
	                                           .size = submission->id.size, .at = names, .n_at = 1);
	int code = ask_program(submission, request, SLICE(""), &program);
	while (code == 0 && !program.stored) {
		msec now = client_clock(context->client);
		if (program.offset > seen)
			patience = now + STALL_MS;
		seen = program.offset > seen ? program.offset : seen;
		if (now >= patience)
			return error_set(&context->error, ERR_TIMEOUT, "timed out copying the program to %s", node->name);
		client_idle(context->client, now + LOOK_MS);
		code = ask_program(submission, request, SLICE(""), &program);
	}
	if (code == 0)
		note_copy(submission, node);
	return code;
}

/* On most voters before anything refers to it: as long as the cluster can agree on anything, one of them is there. */
static int make_copies(struct submission *submission, const char *asked)
{
	struct context *context = submission->context;
	uint32_t up;
	uint32_t voters;
	int code = 0;
	count_nodes(submission, &up, &voters);
	uint32_t needed = voters / 2 + 1;
	for (int others = 0; others < 2; others++) {
		JSON_EACH (row, submission->members) {
			struct node node;
			read_node(row, &node);
			bool is_asked = strcmp(node.name, asked) == 0;
			if (submission->copies < needed && node.voter && node.up && is_asked != (others == 1)) {
				int failed = copy_to(submission, &node, asked);
				code = failed != 0 ? failed : code;
			}
			node_finish(&node);
		}
	}
	if (submission->copies >= needed)
		return 0;
	if (code == 0)
		code = error_set(&context->error, ERR_NOT_FOUND, "too few servers of this cluster are up");
	error_prefix(&context->error, "the program is stored on only %u server%s, but %u copies are required", submission->copies,
	             submission->copies == 1 ? "" : "s", needed);
	return code;
}

static int ask_node_name(struct context *context, const char **ret_name)
{
	struct slice status;
	int code = try_json(context, REQUEST(status, Status, NO_FIELDS), &status);
	if (code == 0)
		*ret_name = json_keep(&context->arena, json_get(status, "node"));
	return code;
}

/* A node that fails takes the only copy with it. The client then talks to another node, and uploads the program again. */
static int send_program(struct submission *submission)
{
	struct context *context = submission->context;
	const char *node = "";
	if (ask_node_name(context, &node) != 0)
		return report(context);
	for (int uploads = 1;; uploads++) {
		const char *first = node;
		if (upload_program(context, submission->file, submission->path, &submission->id) == 0 &&
		    ask_node_name(context, &node) == 0 && make_copies(submission, node) == 0)
			return 0;
		const struct error failure = context->error;
		if (uploads == UPLOADS_MAX || ask_node_name(context, &node) != 0 || strcmp(node, first) == 0) {
			context->error = failure;
			return report(context);
		}
		while (submission->copies > 0)
			mem_free(submission->at[--submission->copies]);
	}
}

/* --- the job ------------------------------------------------------------------------------------------------------- */

static struct submitted_program describe(const struct submission *submission, const struct arguments *arguments)
{
	const struct submit_options *options = &submission->options;
	return (struct submitted_program){
		.name = options->name, .hash = submission->id.hash, .size = submission->id.size,
		.holders = (const char *const *)submission->at, .holder_count = submission->copies,
		.arguments = arguments->rest, .argument_count = (size_t)arguments->rest_count,
		.tasks = options->tasks, .placement = options->placement, .workers = options->workers, .group = options->group,
		.nodes = (const char *const *)options->nodes, .node_count = options->node_count, .settings = options->settings,
	};
}

/* The other warnings point into the job's text, which the user has not written. */
static void print_general_warnings(const char *lines)
{
	for (const char *line = lines; *(line += strspn(line, "\n")) != '\0'; line += strcspn(line, "\n")) {
		if (strncmp(line, "warning: ", strlen("warning: ")) == 0)
			fprintf(stderr, "%.*s\n", (int)strcspn(line, "\n"), line);
	}
}

static int run_text(struct submission *submission, struct slice text, uint64_t *ret_id)
{
	struct context *context = submission->context;
	Clusterd__Wire__SourceFile source = CLUSTERD__WIRE__SOURCE_FILE__INIT;
	Clusterd__Wire__SourceFile *sources[] = {&source};
	struct reply reply;
	source.path = unconst("submit");
	source.text.data = (uint8_t *)(uintptr_t)text.data;
	source.text.len = text.size;
	Clusterd__Wire__Request *request = REQUEST(register_, Register, .files = sources, .n_files = 1, .run_jobs = true);
	if (try_ask(context, request, &reply) != 0)
		return report(context);
	long long id = json_get_number(json_at(json_get(reply.payload, "jobs"), 0), "id");
	if (submission->options.settings.env.count != 0 || flag_given(context->arguments, "--set"))
		print_warnings(reply.payload);
	else
		print_general_warnings(json_keep(&context->arena, json_get(reply.payload, "diagnostics")));
	reply_finish(&reply);
	*ret_id = (uint64_t)id;
	return id != 0 ? 0 : says("unexpected response from the node (expected a job id)");
}

/* The newest version of a name is what `job dispatch` begins, for everybody: none but of a submitted program is replaced. */
static int check_name(struct submission *submission)
{
	const char *name = submission->options.name;
	struct slice row;
	int code = ask_row(submission->context, SQL(NAME_IS_NO_SUBMISSION, name), &row);
	if (row.size != 0)
		code = says("%s is already registered and is not a submitted program; choose another name with --name", name);
	return code;
}

/* --- until it runs ------------------------------------------------------------------------------------------------- */

static int await(struct submission *submission, uint64_t id, bool running, msec deadline, struct reply *ret_reply)
{
	struct context *context = submission->context;
	msec left = deadline - client_clock(context->client);
	return try_ask_within(context, left > 1 ? left : 1, REQUEST(await_job, AwaitJob, .job = id, .running = running), ret_reply);
}

/* It is not to run later, when nobody expects it any more. */
static int give_up(struct submission *submission, uint64_t id, uint64_t begun, msec waited)
{
	struct context *context = submission->context;
	struct buffer told = BUFFER_EMPTY;
	if (submission->options.reserves)
		tell_obstacle(context, id, &told);
	buffer_finish(&told);
	if (try_ask(context, REQUEST(stop_job, StopJob, .job = id), NULL) != 0 ||
	    await(submission, id, false, client_clock(context->client) + STOP_MS, NULL) != 0)
		report(context);
	print_error("job %" PRIu64 " did not run within %lld ms: %" PRIu64 " of its %" PRIu64 " tasks had started%s; it has been stopped\n"
	     "See: clusterctl job status %" PRIu64,
	     id, (long long)waited, begun, submission->options.tasks,
	     submission->options.group != NULL ? ", not all had registered" : "", id);
	if (submission->options.reserves)
		print_error("with --no-wait, a job stays in the queue until there is room for it");
	return EXIT_TIME;
}

/* What has become of it when it runs, or has ended; the text is there until the next time. */
static int ask_state(struct submission *submission, uint64_t id, msec deadline, struct reply *reply, const char **ret_state)
{
	int code = await(submission, id, true, deadline, reply);
	*ret_state = "";
	if (code == 0 && reply->response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED)
		*ret_state = reply->response->finished->state;
	return code;
}

static int wait_until_it_runs(struct submission *submission, uint64_t id)
{
	struct context *context = submission->context;
	struct waiting waiting = {.context = context, .interval = LOOK_MS, .limit = WAIT_MS};
	msec wait = timeout_or(context, WAIT_MS);
	msec deadline = client_clock(context->client) + wait - waiting_time(&waiting);
	uint64_t begun = 0;
	interrupt_say("clusterctl: job %" PRIu64 " remains submitted and will run when capacity is available\n"
	              "See: clusterctl job stop %" PRIu64 "\n", id, id);
	for (;;) {
		struct reply reply;
		const char *state;
		int code = ask_state(submission, id, deadline, &reply, &state);
		if (code != 0 && code != ERR_TIMEOUT)
			return report(context);
		struct slice row;
		int failed = ask_row(context, SQL(TASKS_BEGUN, DECIMAL(id)), &row);
		begun = failed == 0 ? (uint64_t)cell_number(row, 0) : begun;
		if (code == ERR_TIMEOUT)
			return give_up(submission, id, begun, wait);
		bool over = strcmp(state, "running") != 0;
		/* A group runs when all of it has registered, which it says; others when each task has begun. */
		bool good = strcmp(state, "completed") == 0 ||
		            (submission->options.group != NULL ? !over : begun >= submission->options.tasks);
		if (failed == 0 && !good && over)
			failed = says("job %" PRIu64 " has %s%s%s\nSee: clusterctl job status %" PRIu64, id,
			              strcmp(state, "stopped") == 0 ? "been stopped" : state,
			              reply.response->finished->error[0] != '\0' ? ": " : "", reply.response->finished->error, id);
		reply_finish(&reply);
		if (failed != 0 || good)
			return failed;
		if (wait_more(&waiting, NULL) != 0)
			return give_up(submission, id, begun, wait);
	}
}

/* --- the command --------------------------------------------------------------------------------------------------- */

int run_submit(struct context *context, const struct arguments *arguments)
{
	struct submission submission = {.context = context, .path = arguments->values[0], .file = -1};
	struct buffer text = BUFFER_EMPTY;
	uint64_t id = 0;
	int code = submit_options_read(arguments, &submission.options) ? 0 : EXIT_USAGE;
	if (code == 0 && submission.options.reserves && submission.options.node_count > 1 && !submission.options.is_array &&
	    !flag_given(arguments, "--executors"))
		print_error("warning: --on runs one task for each of its nodes; add --executors 1 to run the program once");
	if (code == 0)
		code = check_slurm_lines(submission.path, &submission.options);
	if (code == 0 && submission.options.is_here) {
		const struct submitted_program program = describe(&submission, arguments);
		code = submit_here(context, arguments, &program);
		submit_options_finish(&submission.options);
		return code;
	}
	if (code == 0)
		code = arguments_check_text(arguments, true);
	if (code == 0)
		code = look_at_file(&submission);
	if (code == 0)
		code = ask_json(context, REQUEST(members, Members, NO_FIELDS), &submission.members);
	if (code == 0)
		code = submit_check_plain(context);
	if (code == 0)
		code = check_nodes(&submission, submission.options.nodes, submission.options.node_count);
	if (code == 0)
		code = check_count(&submission);
	if (code == 0)
		code = check_name(&submission);
	if (code == 0)
		code = send_program(&submission);
	if (code == 0) {
		const struct submitted_program program = describe(&submission, arguments);
		submit_write_job(&program, &text);
		code = run_text(&submission, buffer_slice(&text), &id);
	}
	if (code == 0 && !submission.options.no_wait)
		code = wait_until_it_runs(&submission, id);
	if (code == 0)
		printf("%" PRIu64 "\n", id);
	if (submission.file >= 0)
		close(submission.file);
	buffer_finish(&text);
	for (uint32_t i = 0; i < submission.copies; i++)
		mem_free(submission.at[i]);
	mem_free(submission.at);
	submit_options_finish(&submission.options);
	return code;
}

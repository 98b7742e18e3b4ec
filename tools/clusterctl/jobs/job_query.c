/* Resolves job names. The name of a submitted job, and the label of a personal job, mean the caller's own. */
#include "job_query.h"

#include "ask.h"
#include "chosen_namespace.h"

#include "process/unix_user.h"
#include "queries/people.h"
#include "records/version.h"

#include <inttypes.h>
#include <string.h>

int find_caller(struct context *context, struct caller *ret_caller)
{
	int code = context->caller.size != 0 ? 0 : ask_row(context, SQL(WHO_ASKS, "", ""), &context->caller);
	const char *person = cell_text(context, context->caller, 2);
	*ret_caller = (struct caller){.token = cell_text(context, context->caller, 1),
	                              .person = person[0] != '\0' ? person : NULL};
	return code;
}

/* Without a personal token, a personal job belongs to the Unix user who has submitted it. */
static const char *own_user_name(struct context *context)
{
	const char *name = unix_user_own_name(&context->arena);
	return name != NULL ? name : "";
}

static int look_up_name(struct context *context, const char *name, struct job_ref *job)
{
	struct slice row = {0};
	struct caller caller;
	int code = check_text(name, "the job name") ? find_caller(context, &caller) : EXIT_USAGE;
	if (code != 0)
		return code;
	if (caller.person != NULL)
		code = ask_row(context, SQL(JOB_OF_OWN_NAME, name, "", caller.person), &row);
	else
		code = ask_row(context, SQL(JOB_OF_OWN_NAME_AND_RIVAL, name, caller.token, own_user_name(context)),
		               &row);
	if (cell_number(row, 3) != 0)
		return FAIL_WITH(EXIT_FAILED, RIVAL_FORMAT, cell_number(row, 0), name, cell_number(row, 3),
		                 cell_text(context, row, 4));
	job->id = (uint64_t)cell_number(row, 0);
	job->ambiguous = cell_number(row, 1) > 1;
	job->newest_own = (uint64_t)cell_number(row, 2);
	return code == 0 ? note_looked_up_name(context, name) : code;
}

static bool is_name(const char *word)
{
	return word[strspn(word, "+-.0123456789")] != '\0';
}

int find_job(struct context *context, const char *word, struct job_ref *ret_job)
{
	struct job_ref job = {0};
	int code = 0;
	if (!is_name(word))
		code = parse_number(word, "the job id", &job.id) ? 0 : EXIT_USAGE;
	else if ((code = look_up_name(context, word, &job)) == 0 && job.id == 0)
		code = FAIL_WITH(EXIT_FAILED, "there is no job named \"%s\"; see `clusterctl job list`", word);
	snprintf(job.text, sizeof job.text, "%" PRIu64, job.id);
	if (code == 0)
		*ret_job = job;
	return code;
}

int prefer_own_job(struct context *context, const char **word)
{
	struct job_ref job = {0};
	int code = is_name(*word) ? look_up_name(context, *word, &job) : 0;
	if (job.newest_own != 0)
		*word = arena_string(&context->arena, slice_of(DECIMAL(job.newest_own)));
	return code;
}

int find_job_user(struct context *context, const struct job_ref *job, const char **ret_user)
{
	struct slice row = {0};
	int code = ask_row(context, SQL(USER_OF_JOB, job->text), &row);
	*ret_user = row.size != 0 ? cell_text(context, row, 0) : NULL;
	return code;
}

void tell_if_personal(struct context *context, const char *name)
{
	struct job_ref job = {0};
	const char *user = NULL;
	if (context->caller.size == 0 && try_row(context, SQL(WHO_ASKS, "", ""), &context->caller) != 0)
		return;
	if (look_up_name(context, name, &job) != 0 || job.newest_own == 0)
		return;
	write_decimal(job.text, job.newest_own);
	if (find_job_user(context, &job, &user) == 0 && user != NULL)
		print_error(
			"%s is a personal job, but this command needs a registered one; see `clusterctl job status %s`",
			name, job.text);
}

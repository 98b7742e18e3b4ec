/* Moves a project that release 0.11 or earlier has stored without `like_docker` to Docker's behaviour.
 *
 * Those releases built every image and followed every tag at each `up`. A script that relies on that would now succeed
 * with old code, so the commands that deploy refuse such a project until its user has confirmed the change.
 *
 * COMPOSE_MODE_KEY marks a project that needs no confirmation. Its value lists the services whose anonymous volumes are
 * older than the confirmation, and which `down` therefore does not renew. The clusterctl of 0.11 does not know this key.
 * It would delete OPTION_KEY for a file without the option, and would renew those volumes for a project that has it. */
#include "compose.h"

#include "parts.h"

#include "records/namespace.h"
#include "records/part.h"

#define OPTION_KEY "clusterd/like_docker/" /* Release 0.11 and earlier wrote it for a project with the option. */

/* The columns of PROJECT_MODE and of PROJECT_EARLIER_SERVICES. */
enum { HAS_MODE_KEY, MODE_VALUE, HAS_OPTION_KEY, HAS_JOBS };
enum { SERVICE, IS_BUILT, HAS_TAG, RESTARTS, IS_PRESENT, COLUMNS };

char *compose_key(struct compose *compose, const char *directory, const char *name)
{
	struct buffer key = BUFFER_EMPTY;
	namespace_key_of_job(directory, slice_of(name), &key);
	char *kept = arena_string(&compose->arena, buffer_slice(&key));
	buffer_finish(&key);
	return kept;
}

static int read_mode(struct compose *compose, struct slice *ret_row)
{
	return try_row(compose->context,
	               SQL(PROJECT_MODE, compose->name, compose_key(compose, COMPOSE_MODE_KEY, compose->name),
	                   compose_key(compose, OPTION_KEY, compose->name)),
	               ret_row);
}

static bool is_earlier(struct slice row)
{
	return cell_number(row, HAS_JOBS) != 0 && cell_number(row, HAS_MODE_KEY) == 0 &&
	       cell_number(row, HAS_OPTION_KEY) == 0;
}

void compose_warn_of_mode(struct compose *compose, const char *change)
{
	struct slice row;
	if (!compose->project.confirms_mode && read_mode(compose, &row) == 0 && is_earlier(row))
		fprintf(stderr, "warning: unlike in release 0.11, %s\n", change);
}

static void add_if(struct compose *compose, struct compose_words *services, const char *service, bool condition)
{
	if (condition && !compose_words_have(services, service))
		compose_words_add(services, &compose->arena, service);
}

static void print_change(struct compose_words services, const char *change)
{
	for (size_t i = 0; i < services.count; i++)
		fprintf(stderr, "%s%s", i == 0 ? "- " : ", ", services.all[i]);
	if (services.count > 0)
		fprintf(stderr, ": %s\n", change);
}

/* The catalog says which services a change can concern. A file, if the command has read one, rules some of them out. */
static int print_changes(struct compose *compose)
{
	struct compose_words rows, built = {}, tagged = {}, exiting = {}, orphans = {};
	bool has_file = compose->project.name != nullptr;
	int code = compose_query(compose, PROJECT_EARLIER_SERVICES, nullptr, &rows);
	if (code != EXIT_DONE)
		return code;
	for (size_t i = 0; i < rows.count; i += COLUMNS) {
		const char *const *row = rows.all + i;
		const struct compose_job *job = compose_job_of(&compose->project, row[SERVICE]);
		struct slice keys = job != nullptr ? json_get(json_get(json_trim(compose->input.json), "services"),
		                                              job->service)
		                                   : SLICE("{}");
		struct slice policy = json_get(keys, "pull_policy");
		add_if(compose, &built, row[SERVICE],
		       row[IS_BUILT][0] == '1' && !GIVEN(compose, "--json") && !json_is(policy, "build"));
		add_if(compose, &tagged, row[SERVICE], row[HAS_TAG][0] == '1' && json_kind(policy) != JSON_STRING);
		add_if(compose, &exiting, row[SERVICE],
		       row[RESTARTS][0] == '1' &&
		               (job == nullptr || strstr(job->text, "\n  retries = 0\n") != nullptr));
		add_if(compose, &orphans, row[SERVICE], row[IS_PRESENT][0] == '1' && has_file && job == nullptr);
	}
	fprintf(stderr, "`compose` now always acts as Docker's does. For the project %s, that changes the following:\n",
	        compose->name);
	print_change(built, "If Docker's engine has the image, `up` and `run` no longer build it, and so run old code. "
	                    "Pass --build, or set `pull_policy: build`.");
	print_change(tagged,
	             "`up` no longer follows a tag that has moved, and so keeps the old image. Pass --pull always, "
	             "or set `pull_policy: always`.");
	print_change(exiting,
	             "Without `restart` in the file, the next `up` updates the service, and a task that exits is "
	             "no longer restarted. Set `restart: always` to prevent both.");
	print_change(orphans,
	             "`down`, `stop`, `start`, `restart` and `kill` skip a service that is not in the file or its "
	             "enabled profiles. Name it, or use `down --remove-orphans`.");
	print_change(compose->kept_anonymous, "The present anonymous volumes stay in use until `up -V`. After that, "
	                                      "each `down` gives the service empty ones.");
	fputs("- `up` prints the output until the services exit. `up -d` and `start` return before new services are "
	      "healthy. Pass --wait to wait until they are ready, as before.\n"
	      "- `run` passes its input on, and `--env NAME` also looks in the .env file.\n"
	      "- `ps` lists exited tasks only with --all. `logs` counts replicas from 1, and omits replaced tasks.\n",
	      stderr);
	return EXIT_DONE;
}

int compose_check_mode(struct compose *compose)
{
	struct compose_words cells;
	struct slice row;
	int code = need_client(compose->context);
	if (code != EXIT_DONE)
		return code;
	if (read_mode(compose, &row) != 0)
		return report(compose->context);
	char *rest = cell_text(compose->context, row, MODE_VALUE);
	for (char *service; (service = strtok_r(rest, " ", &rest)) != nullptr;)
		compose_words_add(&compose->kept_anonymous, &compose->arena, service);
	/* A `down` with a misspelt name should leave no key. */
	compose->records_mode = cell_number(row, HAS_MODE_KEY) == 0 &&
	                        (cell_number(row, HAS_JOBS) != 0 ||
	                         compose->arguments->command->run != run_compose_down);
	if (!is_earlier(row))
		return EXIT_DONE;
	code = compose_query(compose, PROJECT_ANONYMOUS_VOLUMES, "", &cells);
	for (size_t i = 0; i < cells.count; i += 2)
		compose_words_add(&compose->kept_anonymous, &compose->arena, cells.all[i + 1]);
	if (code != EXIT_DONE || compose->project.confirms_mode || GIVEN(compose, "--like-docker") ||
	    (code = print_changes(compose)) != EXIT_DONE)
		return code;
	compose->refusal =
		"the change to Docker's behaviour is not confirmed; adapt your scripts, and then pass "
		"--like-docker once to `up`, `down` or `run`, or put `x-clusterd: {like_docker: true}` into the file";
	return compose->dry_run ? EXIT_DONE
	                        : FAIL_WITH(EXIT_FAILED, "nothing has changed, because %s", compose->refusal);
}

int compose_record_mode(struct compose *compose)
{
	if (!compose->records_mode)
		return EXIT_DONE;
	return parts_write_key(compose->context, compose_key(compose, COMPOSE_MODE_KEY, compose->name),
	                       compose_join(compose, compose->kept_anonymous));
}

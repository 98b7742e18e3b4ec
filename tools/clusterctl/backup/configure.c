/* `clusterctl backup configure`, which checks the options and sends them. The node writes the jobs (queries/own_jobs.h). */
#include "support.h"
#include "password.h"
#include "workflows/registration.h"
#include "dropped_options.h"

#include "aliases.h"
#include "ask.h"
#include "base/duration.h"
#include "base/json_writer.h"
#include "queries/backups.h"
#include "queries/cluster.h"

#define COUNT_MAX 10000
#define PARTS_MAX 256 /* restic's limit */

static bool is_assignment(const char *text)
{
	size_t name = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
	return name > 0 && text[name] == '=' && text[name + 1] != '\0';
}

static bool has_password(const char *repository)
{
	const char *host = strstr(repository, "://");
	host = host != NULL ? host + strlen("://") : "";
	size_t user = strcspn(host, "@/");
	return host[user] == '@' && memchr(host, ':', user) != NULL;
}

/* Returns what is wrong with the options, or NULL. */
static const char *find_fault(struct backup *backup)
{
	const struct arguments *arguments = arguments_of(backup);
	const char *repository = flag_value(arguments, "--repository");
	bool hidden = false;
	msec limit;
	for (const struct given_flag *given = arguments->given; given < arguments->given + arguments->given_count;
	     given++) {
		const char *name = given->flag->name;
		char *end;
		if ((strcmp(name, "--secret") == 0 || strcmp(name, "--env") == 0) && !is_assignment(given->value))
			return backup_format(backup, "%s takes a variable in capitals, `=` and a value", name);
		hidden = hidden ||
		         (strcmp(name, "--secret") == 0 && strstr(given->value, "RESTIC_REPOSITORY=") == given->value);
		bool keeps = strstr(name, "--keep-") == name;
		if (keeps && flag_given(arguments, "--no-prune"))
			return backup_format(backup, "%s has no effect with --no-prune", name);
		if (!keeps && strcmp(name, "--verify-parts") != 0)
			continue;
		long count = strtol(given->value, &end, 10);
		if (*end != '\0' || count < 1 || count > (keeps ? COUNT_MAX : PARTS_MAX))
			return backup_format(backup, "%s takes a number from 1 to %d", name,
			                     keeps ? COUNT_MAX : PARTS_MAX);
	}
	if ((repository != NULL) == hidden)
		return "name the repository, either with --repository or with --secret RESTIC_REPOSITORY=NAME";
	if (!flag_given(arguments, "--password-secret"))
		return "give --password-secret NAME, the secret that has the repository's password";
	if (repository != NULL && has_password(repository))
		return "the repository's URL has a password; put the URL in a secret, and pass --secret "
		       "RESTIC_REPOSITORY=NAME instead";
	if (repository != NULL && repository[0] != '/' &&
	    (strchr(repository, ':') == NULL || strstr(repository, "local:") == repository))
		return "--repository takes an absolute path on a node, or a location such as s3:https://HOST/BUCKET";
	if (duration_parse(slice_of(flag_or(arguments, "--time-limit", BACKUP_DEFAULT_LIMIT)), &limit) != 0 ||
	    limit <= 0)
		return "--time-limit takes a duration such as 12h";
	if (duration_parse(slice_of(flag_or(arguments, "--verify-every", "1d")), &limit) != 0 || limit <= 0)
		return "--verify-every takes a duration such as 7d";
	return NULL;
}

/* `node` is the default for --node, and may be NULL. */
static struct slice options_of(struct backup *backup, const char *node)
{
	const struct arguments *arguments = arguments_of(backup);
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	if (node != NULL)
		arguments = with_option(context_of(backup), arguments, "--node", node);
	json_begin_object(&json, NULL);
	for (const struct flag *flag = arguments->command->flags; flag->name != NULL; flag++) {
		const char *name = flag->name + strlen("--");
		if (is_among(name, "env,secret,node")) {
			json_begin_array(&json, name);
			FLAG_EACH (given, arguments, flag->name)
				json_write_string(&json, NULL, given->value);
			json_end_array(&json);
		} else if (flag_given(arguments, flag->name) && !is_among(name, "later,force")) {
			json_write_string(&json, name, flag_value(arguments, flag->name));
		}
	}
	json_end_object(&json);
	struct slice options = slice_of(arena_string(&backup->arena, buffer_slice(&text)));
	buffer_finish(&text);
	return options;
}

/* `ret_setup` may be NULL, and gets the version of BACKUP_SETUP_JOB. */
static int submit(struct backup *backup, const char *name, struct slice options, enum registration_mode mode,
                  uint32_t *ret_setup)
{
	struct buffer json = BUFFER_EMPTY;
	int code = register_own_jobs(context_of(backup), name, options, mode, &json);
	if (code == 0 && ret_setup != NULL)
		*ret_setup = registered_version(buffer_slice(&json), BACKUP_SETUP_JOB);
	buffer_finish(&json);
	return code == 0 ? EXIT_DONE : report(context_of(backup));
}

/* A job would wait for a missing secret or node, and the command with it. */
static int check_names(struct backup *backup)
{
	const struct arguments *arguments = arguments_of(backup);
	int code = EXIT_DONE;
	for (int i = 0; i < arguments->given_count && code == EXIT_DONE; i++) {
		const char *option = arguments->given[i].flag->name;
		const char *name = arguments->given[i].value;
		const char *found = "";
		bool is_node = strcmp(option, "--node") == 0;
		if (strcmp(option, "--secret") == 0)
			name = strchr(name, '=') + 1;
		else if (!is_node && strcmp(option, "--password-secret") != 0)
			continue;
		code = backup_query(backup, is_node ? NODE_IS_ALIVE : SECRET_EXISTS, name, &found);
		if (code == EXIT_DONE && found[0] == '\0')
			code = backup_fail("there is no %s named \"%s\"; see `clusterctl %s`",
			                   is_node ? "live node" : "secret", name,
			                   is_node ? "node status" : "secret put --help");
	}
	return code;
}

/* Both keys begin as the cluster's id. A restored cluster has them already, and stays paused. */
static int create_keys(struct backup *backup)
{
	const char *const keys[] = {BACKUP_KEY_ORIGIN, BACKUP_KEY_CLUSTER};
	const char *cluster;
	const char *value;
	bool paused = false;
	int code = backup_status(backup, "cluster", &cluster);
	for (size_t i = 0; i < 2 && code == EXIT_DONE; i++) {
		code = backup_get(backup, keys[i], &value);
		if (code == EXIT_DONE && value[0] == '\0')
			code = parts_write_key(context_of(backup), keys[i], cluster);
	}
	if (code == EXIT_DONE)
		code = backup_is_paused(backup, &paused);
	if (paused)
		fprintf(stderr, "Backups are paused since the restore, until you run `clusterctl backup resume`.\n");
	return code;
}

static int switch_jobs(struct backup *backup, struct slice options)
{
	int code = create_keys(backup);
	parts_append(context_of(backup), PART_BACKUP_TOOL, PART_NOW, OWN_BACKUP_TOOL, options);
	return code == EXIT_DONE ? submit(backup, OWN_BACKUP, options, REGISTRATION_RUN, NULL) : code;
}

/* Runs BACKUP_SETUP_JOB with the options. */
static int run_setup(struct backup *backup, struct slice options, const char *const *action)
{
	uint32_t version = 0;
	int code = submit(backup, OWN_BACKUP_SETUP, options, REGISTRATION_ONLY, &version);
	return code == EXIT_DONE ? backup_dispatch(backup, BACKUP_SETUP_JOB, version, action) : code;
}

static const struct arguments *no_options(struct context *context)
{
	static const char *const none[FLAGS_MAX];
	struct arguments *empty = arena_alloc(&context->arena, sizeof *empty);
	*empty = (struct arguments){.command = &commands_backup.commands[0], .flags = none};
	return empty;
}

/* The name is empty if there is no repository yet, or if a secret has it. */
static int read_repository_in_force(struct backup *backup, const char **ret_name)
{
	const struct arguments *in_force;
	int code = backup_keep_options_in_force(context_of(backup), no_options(context_of(backup)), &in_force);
	*ret_name = code == EXIT_DONE ? flag_or(in_force, "--repository", "") : "";
	return code;
}

/* The configuration in force is only replaced once the new one has opened its repository. */
static int install_jobs(struct backup *backup, const char *node)
{
	struct slice options = options_of(backup, node);
	int code = submit(backup, OWN_BACKUP, options, REGISTRATION_CHECK, NULL);
	const char *repository = "";
	if (code == EXIT_DONE)
		code = read_repository_in_force(backup, &repository);
	bool is_same = strcmp(repository, flag_or(arguments_of(backup), "--repository", "")) == 0;
	const char *const *action = is_same && !flag_given(arguments_of(backup), "--force") ? WORDS("open", "known")
	                                                                                    : WORDS("open");
	if (code == EXIT_DONE && (code = run_setup(backup, options, action)) != EXIT_DONE)
		fprintf(stderr, "The configuration is unchanged.\n");
	if (code == EXIT_DONE && !is_same && repository[0] != '\0')
		code = backup_put(backup, BACKUP_KEY_EARLIER_REPOSITORY, "1");
	return code == EXIT_DONE ? switch_jobs(backup, options) : code;
}

static int describe(struct backup *backup, const char *node)
{
	const struct arguments *arguments = arguments_of(backup);
	struct backup_volume *volumes;
	size_t count;
	FLAG_EACH (given, arguments, "--node")
		node = node != NULL ? backup_format(backup, "%s or %s", node, given->value) : given->value;
	fprintf(stderr,
	        "Backups run at \"%s\" on %s. Keep the repository's password and the cluster secret outside the "
	        "cluster: a restore needs both.\n",
	        flag_or(arguments, "--schedule", BACKUP_DEFAULT_SCHEDULE), node != NULL ? node : "any node");
	int code = backup_list_volumes(backup, &volumes, &count);
	for (size_t i = 0; i < count; i++) {
		if (volumes[i].plan.doubt != NULL)
			print_error("warning: %s gets no reliable copy: %s", volumes[i].label, volumes[i].plan.doubt);
	}
	return code;
}

/* A restored cluster takes no backup until `backup resume`. */
static int take_first_backup(struct backup *backup)
{
	const char *complete;
	bool paused = false;
	int code = backup_query(backup, BACKUP_IS_COMPLETE, NULL, &complete);
	if (code == EXIT_DONE)
		code = backup_is_paused(backup, &paused);
	if (code != EXIT_DONE || paused || complete[0] != '\0')
		return code;
	if ((code = backup_dispatch(backup, BACKUP_JOB, 0, NULL)) == EXIT_FAILED)
		fprintf(stderr,
		        "The configuration is stored, but the first backup has failed. Correct the cause, and run "
		        "`clusterctl backup run`.\n");
	return code;
}

static int configure(struct backup *backup)
{
	const struct arguments *arguments = arguments_of(backup);
	const char *node = NULL;
	const char *fault = find_fault(backup);
	if (fault != NULL)
		return FAIL_WITH(EXIT_USAGE, "%s", fault);
	int code = check_names(backup);
	if (code == EXIT_DONE && !flag_given(arguments, "--node") && flag_or(arguments, "--repository", "")[0] == '/')
		code = backup_status(backup, "node", &node);
	if (code != EXIT_DONE)
		return code;
	parts_begin(context_of(backup));
	if ((code = install_jobs(backup, node)) != EXIT_DONE)
		return code;
	code = describe(backup, node);
	return code != EXIT_DONE || flag_given(arguments, "--later") ? code : take_first_backup(backup);
}

int run_backup_configure(struct context *context, const struct arguments *arguments)
{
	int code = backup_keep_options_in_force(context, arguments, &arguments);
	return code != EXIT_DONE ? code : backup_with(context, arguments, configure);
}

static int try_password(struct backup *backup)
{
	int code = check_names(backup);
	parts_begin(context_of(backup));
	return code == EXIT_DONE ? run_setup(backup, options_of(backup, NULL), WORDS("try-password")) : code;
}

int backup_try_password(struct context *context, const char *secret)
{
	const struct arguments *arguments = with_option(context, no_options(context), "--password-secret", secret);
	int code = backup_keep_options_in_force(context, arguments, &arguments);
	return code != EXIT_DONE ? code : backup_with(context, arguments, try_password);
}

/* Gets a project's JSON from Docker Compose or from a file, and answers the translator's questions about this machine. */
#include "compose.h"
#include "stage.h"

#include "ask.h"
#include "chosen_namespace.h"
#include "input.h"
#include "executor/files/file_io.h"
#include "records/namespace.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-_"
#define VARIABLE_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

static void add(struct compose *compose, struct compose_words *words, const char *word)
{
	compose_words_add(words, &compose->arena, word);
}

/* ---- Docker Compose ---- */

/* If there is none, it prints why each one that is installed has failed. */
static bool find_program(struct compose *compose)
{
	static const char *const candidates[][5] = {{"docker", "compose", "version", NULL},
	                                            {"docker-compose", "version", NULL}};
	const char *causes = "";
	for (size_t i = 0; i < 2 && compose->program.count == 0; i++) {
		int code = compose_run_program(compose, (struct program_call){.argv = candidates[i]});
		if (code != 0 && code != ERR_NOT_FOUND)
			causes = compose_format(&compose->arena, "%sclusterctl: %s\n", causes,
			                        compose->context->error.text);
		for (size_t k = 0; code == 0 && strcmp(candidates[i][k], "version") != 0; k++)
			add(compose, &compose->program, candidates[i][k]);
	}
	if (compose->program.count == 0)
		fprintf(stderr,
		        "%sclusterctl: a Compose file is read by `docker compose` or `docker-compose`, version 2.26 or "
		        "later, which needs no engine\nInstall one that works, or pass the output of `docker compose "
		        "config --format json` with --json.\n",
		        causes);
	return compose->program.count > 0;
}

struct compose_words compose_command(struct compose *compose, const char *file, const char *verb)
{
	static const char *const passed[] = {"--file", "--project-name", "--project-directory", "--profile",
	                                     "--env-file"};
	const struct arguments *arguments = compose->arguments;
	struct compose_words words = {0};
	for (size_t i = 0; i < compose->program.count; i++)
		add(compose, &words, compose->program.all[i]);
	for (const struct given_flag *each = arguments->given; each < arguments->given + arguments->given_count;
	     each++) {
		for (size_t i = file != NULL ? 3 : 0; i < sizeof passed / sizeof *passed; i++) {
			if (strcmp(each->flag->name, passed[i]) == 0)
				add(compose, &words, compose_format(&compose->arena, "%s=%s", passed[i], each->value));
		}
	}
	if (file != NULL) {
		add(compose, &words, compose_format(&compose->arena, "--file=%s", file));
		add(compose, &words,
		    compose_format(&compose->arena, "--project-directory=%s", compose->input.directory));
	}
	if (compose->all_profiles)
		add(compose, &words, "--profile=*");
	add(compose, &words, verb);
	return words;
}

static int config(struct compose *compose)
{
	int status = EXIT_FAILED;
	if (flag_given(compose->arguments, "--json"))
		return FAIL_WITH(EXIT_USAGE, "`config` is what prints the input of --json; use --file");
	if (!find_program(compose))
		return EXIT_FAILED;
	struct compose_words words = compose_command(compose, NULL, "config");
	for (int i = 0; i < compose->arguments->rest_count; i++)
		add(compose, &words, compose->arguments->rest[i]);
	compose_run_program(compose, (struct program_call){.argv = words.all,
	                                                   .output_file = STDOUT_FILENO,
	                                                   .message = program_print_message,
	                                                   .ret_exit_code = &status});
	return status;
}
COMPOSE_HANDLER(config)

/* `option` is one more for `config`, or NULL. */
static const char *const *config_command(struct compose *compose, const char *file, const char *option)
{
	struct compose_words words = compose_command(compose, file, "config");
	add(compose, &words, "--format=json");
	if (option != NULL)
		add(compose, &words, option);
	return words.all;
}

static int run_config(struct compose *compose, const char *file, const char *option, bool quiet,
                      struct buffer *ret_json)
{
	return compose_run_program(compose, (struct program_call){.argv = config_command(compose, file, option),
	                                                          .output = ret_json,
	                                                          .message = quiet ? NULL : program_print_message});
}

/* Compose's JSON has a service's x-clusterd only with --no-interpolate. Its YAML has it with the variables replaced, so
 * Compose is asked to convert that. The YAML can hold secrets, and therefore stays in memory. */
static bool read_extensions(struct compose *compose, struct buffer *ret_json)
{
	struct buffer yaml = BUFFER_EMPTY;
	bool guesses = compose->program.count == 0; /* a search for Compose takes as long as this question */
	for (size_t i = 0; guesses && i < 2; i++)
		add(compose, &compose->program, i == 0 ? "docker" : "compose");
	bool done = run_config(compose, NULL, "--format=yaml", true, &yaml) == 0;
	if (guesses && !done)
		compose->program = (struct compose_words){0};
	if (done && strstr(buffer_string(&yaml), "x-clusterd") != NULL) {
		const struct program_call call = {.argv = config_command(compose, "-", "--no-interpolate"),
		                                  .input = buffer_slice(&yaml),
		                                  .output = ret_json};
		done = compose_run_program(compose, call) == 0 && json_check(buffer_slice(ret_json), NULL) == 0 &&
		       strstr(buffer_string(ret_json), "x-clusterd") != NULL;
	}
	buffer_finish(&yaml);
	return done;
}

/* ---- The translator's questions ---- */

static enum compose_path inspect(void *context, const char *path)
{
	struct stat status;
	(void)context;
	if (stat(path, &status) != 0)
		return errno == ENOENT || errno == ENOTDIR ? PATH_MISSING : PATH_OTHER;
	if (!S_ISDIR(status.st_mode))
		return S_ISREG(status.st_mode) ? PATH_FILE : PATH_OTHER;
	FTS *walk = fts_open((char *const[]){unconst(path), NULL}, FTS_LOGICAL | FTS_NOCHDIR, NULL);
	const FTSENT *entry = NULL;
	while (walk != NULL && (entry = fts_read(walk)) != NULL &&
	       (entry->fts_info == FTS_D || entry->fts_info == FTS_DP))
		continue;
	if (walk != NULL)
		fts_close(walk);
	return entry != NULL ? PATH_DIRECTORY : PATH_WITHOUT_FILES;
}

static bool is_among(const struct stat *file, const struct stat *others, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (others[i].st_dev == file->st_dev && others[i].st_ino == file->st_ino)
			return true;
	}
	return false;
}

static bool leads_back(const FTSENT *directory, const char *source)
{
	char real[PATH_MAX];
	char top[PATH_MAX];
	return directory->fts_level > 0 && realpath(directory->fts_path, real) != NULL &&
	       realpath(source, top) != NULL && compose_path_within(top, real);
}

static struct compose_words find_unfit(struct arena *arena, const char *source, const struct compose_words *secrets,
                                       bool *ret_has_others)
{
	struct compose_words found = {0};
	struct stat *files = arena_alloc(arena, (secrets->count + 1) * sizeof *files);
	size_t count = 0;
	*ret_has_others = false;
	for (size_t i = 0; i < secrets->count; i++)
		count += stat(secrets->all[i], &files[count]) == 0;
	FTS *walk = fts_open((char *const[]){unconst(source), NULL}, FTS_LOGICAL | FTS_NOCHDIR, NULL);
	for (FTSENT *entry; walk != NULL && (entry = fts_read(walk)) != NULL;) {
		int kind = entry->fts_info;
		bool odd = entry->fts_level > 0 && (kind == FTS_DC || kind == FTS_SLNONE || kind == FTS_DEFAULT);
		if (odd || (kind == FTS_F && is_among(entry->fts_statp, files, count)) ||
		    (kind == FTS_D && leads_back(entry, source))) {
			compose_words_add(&found, arena, arena_string(arena, slice_of(entry->fts_path)));
			fts_set(walk, entry, FTS_SKIP);
		} else if (kind == FTS_F) {
			*ret_has_others = true;
		}
	}
	if (walk != NULL)
		fts_close(walk);
	return found;
}

static bool is_link(const char *path)
{
	struct stat status;
	return lstat(path, &status) == 0 && S_ISLNK(status.st_mode);
}

/* NOLINTNEXTLINE(misc-no-recursion): the length of a path limits the depth */
static const char *resolve(struct arena *arena, const char *path)
{
	char real[PATH_MAX];
	if (realpath(path, real) != NULL)
		return arena_string(arena, slice_of(real));
	return compose_path_clean(arena, resolve(arena, compose_path_clean(arena, path, "..")), strrchr(path, '/') + 1);
}

static bool read_secret(void *context, const char *path, struct buffer *ret_content)
{
	return inspect(context, path) == PATH_FILE &&
	       read_file_or_stdin(path, COMPOSE_SIZE_MAX, ret_content, &(struct error){0}) == 0;
}

/* Gets the JSON of a project that is given as text. */
static bool convert_text(struct compose *compose, const char *text, struct buffer *ret_json)
{
	const char *temporary = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp";
	char *path = compose_format(&compose->arena, "%s/clusterctl-project-XXXXXX", temporary);
	int file = mkostemp(path, O_CLOEXEC);
	if (file < 0)
		return false;
	bool done = file_write_all(file, slice_of(text)) == 0 && run_config(compose, path, NULL, true, ret_json) == 0 &&
	            json_check(buffer_slice(ret_json), NULL) == 0;
	close(file);
	unlink(path);
	return done;
}

/* Only Compose can read a .env file, so it is asked to expand the variable in a project of one line. */
static bool ask_variable(struct compose *compose, const char *name, struct buffer *ret_value)
{
	struct buffer json = BUFFER_EMPTY;
	const char *text = compose_format(&compose->arena,
	                                  "{name: v, services: {v: {image: v}}, x-value: \"${%s?}\"}\n", name);
	struct slice value = json_get(convert_text(compose, text, &json) ? json_trim(buffer_slice(&json)) : SLICE("{}"),
	                              "x-value");
	bool found = json_kind(value) == JSON_STRING;
	if (found)
		json_unquote(ret_value, value);
	size_t size = 0;
	for (size_t i = 0; i < ret_value->size; i += ret_value->data[i] == '$' ? 2 : 1)
		ret_value->data[size++] = ret_value->data[i];
	ret_value->size = size;
	buffer_finish(&json);
	return found;
}

static bool read_variable(void *context, const char *name, struct buffer *ret_value)
{
	struct compose *compose = context;
	const char *value = getenv(name);
	if (value != NULL)
		buffer_append_string(ret_value, value);
	return value != NULL || (compose->program.count > 0 && name[strspn(name, VARIABLE_CHARACTERS)] == '\0' &&
	                         ask_variable(compose, name, ret_value));
}

static struct slice describe_image(void *context, const char *service)
{
	const char *found = compose_pair_value(&((const struct compose *)context)->descriptions, service);
	return slice_of(found != NULL ? found : "");
}

/* ---- Loading ---- */

static bool has_default_file(struct compose *compose, const char *directory)
{
	static const char *const names[] = {"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"};
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		if (access(compose_format(&compose->arena, "%s/%s", directory, names[i]), F_OK) == 0)
			return true;
	}
	return false;
}

static const char *first_file(const struct compose *compose)
{
	const struct arguments *arguments = compose->arguments;
	for (int i = 0; i < arguments->given_count; i++) {
		if (strcmp(arguments->given[i].flag->name, "--file") == 0)
			return arguments->given[i].value;
	}
	return NULL;
}

/* Like Compose, this keeps the symbolic links in $PWD, and looks for a file in the directories above. */
static int find_directory(struct compose *compose)
{
	struct arena *arena = &compose->arena;
	const char *given = flag_value(compose->arguments, "--project-directory");
	const char *file = first_file(compose);
	const char *listed = getenv("COMPOSE_FILE");
	char *here = get_current_dir_name();
	if (here == NULL)
		return FAIL_WITH(EXIT_FAILED, "cannot find the working directory: %s", strerror(errno));
	if (file == NULL && listed != NULL && listed[0] != '\0')
		file = arena_string(arena, (struct slice){listed, strcspn(listed, ":")});
	const char *path = given != NULL ? given : file != NULL ? compose_format(arena, "%s/..", file) : ".";
	const char *directory = compose_path_clean(arena, here, path);
	bool searches = given == NULL && file == NULL && !flag_given(compose->arguments, "--json");
	const char *above = directory;
	while (searches && strcmp(above, "/") != 0 && !has_default_file(compose, above))
		above = compose_path_clean(arena, above, "..");
	compose->input.directory = searches && has_default_file(compose, above) ? above : directory;
	free(here);
	return EXIT_DONE;
}

static struct slice keep(struct compose *compose, struct buffer *text)
{
	struct slice kept = {arena_string(&compose->arena, slice_of(buffer_string(text))), strlen(buffer_string(text))};
	buffer_finish(text);
	return kept;
}

static int read_from_compose(struct compose *compose, struct buffer *ret_json)
{
	struct buffer unresolved = BUFFER_EMPTY;
	struct buffer extended = BUFFER_EMPTY;
	struct buffer sample = BUFFER_EMPTY;
	bool has_extensions = read_extensions(compose, &extended);
	if (compose->program.count == 0 && find_program(compose))
		has_extensions = read_extensions(compose, &extended);
	compose->input.extended = keep(compose, &extended);
	if (compose->program.count == 0)
		return EXIT_FAILED;
	int code = run_config(compose, NULL, NULL, false, ret_json);
	if (code == ERR_LIMIT)
		return FAIL_WITH(EXIT_FAILED, "the project has more than %u MiB of JSON", COMPOSE_SIZE_MAX >> 20);
	if (code != 0)
		return FAIL_WITH(EXIT_FAILED,
		                 "Docker Compose could not read the project (it must be 2.26 or later): %s",
		                 compose->context->error.text);
	struct buffer literal = BUFFER_EMPTY;
	if (json_kind(json_get(buffer_slice(ret_json), "secrets")) == JSON_OBJECT &&
	    run_config(compose, NULL, "--no-interpolate", true, &literal) != 0)
		buffer_clear(&literal);
	compose->input.literal = keep(compose, &literal);
	bool has_binds = strstr(buffer_string(ret_json), "\"bind\"") != NULL;
	if (has_binds && run_config(compose, NULL, "--no-path-resolution", true, &unresolved) != 0)
		buffer_clear(&unresolved);
	if (has_binds &&
	    !convert_text(compose, "{name: v, services: {v: {image: v, volumes: [\"/v:/v\"]}}}\n", &sample))
		buffer_clear(&sample);
	compose->input.sample = keep(compose, &sample);
	compose->input.unresolved = keep(compose, &unresolved);
	if (!has_extensions)
		print_error("this Docker Compose cannot print x-clusterd as JSON; install 2.26 or later");
	return has_extensions ? EXIT_DONE : EXIT_FAILED;
}

static int read_given(struct compose *compose, const char *path, struct buffer *ret_json)
{
	const struct arguments *arguments = compose->arguments;
	if (first_file(compose) != NULL || flag_given(arguments, "--profile") || flag_given(arguments, "--env-file") ||
	    flag_given(arguments, "--project-name"))
		return FAIL_WITH(EXIT_USAGE, "with --json, give --file, --profile, --env-file and --project-name to "
		                             "Docker Compose instead");
	return read_text_file(path, COMPOSE_SIZE_MAX, ret_json, &compose->context->error) == 0
	               ? EXIT_DONE
	               : report(compose->context);
}

int compose_retranslate(struct compose *compose)
{
	arena_finish(&compose->project.arena);
	if (compose_translate(&compose->input, &compose->project, &compose->context->error) != 0)
		return report(compose->context);
	compose->name = arena_string(&compose->arena, slice_of(compose->project.name));
	return EXIT_DONE;
}

static int read_project(struct compose *compose)
{
	struct buffer json = BUFFER_EMPTY;
	const char *path = flag_value(compose->arguments, "--json");
	int code = find_directory(compose);
	if (code == EXIT_DONE)
		code = path != NULL ? read_given(compose, path, &json) : read_from_compose(compose, &json);
	compose->input.json = keep(compose, &json);
	compose->input.world = (struct compose_world){compose,           inspect,        read_secret,
	                                              read_variable,     describe_image, find_unfit,
	                                              compose_list_sent, is_link,        resolve};
	compose->input.imports = strcmp(compose->arguments->command->words, "compose convert") != 0;
	return code;
}

int compose_load(struct compose *compose)
{
	int code = read_project(compose);
	return code == EXIT_DONE ? compose_retranslate(compose) : code;
}

bool compose_may_be_disabled(struct compose *compose, const char *service)
{
	struct buffer json = BUFFER_EMPTY;
	struct slice value;
	if (compose->program.count == 0 || compose->all_profiles || compose_job_of(&compose->project, service) != NULL)
		return false;
	compose->all_profiles = true;
	bool known = run_config(compose, NULL, NULL, false, &json) == 0 && json_check(buffer_slice(&json), NULL) == 0 &&
	             json_member(json_trim(buffer_slice(&json)), SLICE("services"), &value);
	compose->all_profiles = false;
	if (!known)
		fprintf(stderr,
		        "warning: the service %s keeps running, because it may be in a profile that cannot be read\n",
		        service);
	bool disabled = !known || json_member(value, slice_of(service), &value);
	buffer_finish(&json);
	return disabled;
}

int compose_find_name(struct compose *compose)
{
	const char *name = flag_value(compose->arguments, "--project-name");
	bool has_file = first_file(compose) != NULL || getenv("COMPOSE_FILE") != NULL;
	bool has_json = flag_given(compose->arguments, "--json");
	if (name == NULL && !has_file && !has_json && find_directory(compose) == EXIT_DONE &&
	    !has_default_file(compose, compose->input.directory))
		name = getenv("COMPOSE_PROJECT_NAME");
	if (name == NULL)
		return compose_load(compose);
	compose->name = name;
	name = name_short(slice_of(name)).data; /* Messages name the project of another namespace with its prefix. */
	if (name[0] == '\0' || name[strspn(name, NAME_CHARACTERS)] != '\0')
		return FAIL_WITH(EXIT_USAGE, "the name of a project consists of lowercase letters, digits, - and _");
	return first_file(compose) != NULL ? compose_load(compose) : EXIT_DONE;
}

int compose_find_named(struct compose *compose)
{
	struct compose_words known = {0};
	int code = compose->name == NULL ? compose_find_name(compose) : EXIT_DONE;
	if (code == EXIT_DONE && compose->named.count > 0)
		code = compose_query(compose, PROJECT_SERVICES, NULL, &known);
	for (size_t i = 0; i < compose->named.count && code == EXIT_DONE; i++) {
		const char *name = compose->named.all[i];
		if (!compose_words_have(&known, name) && compose_job_of(&compose->project, name) == NULL)
			code = FAIL_WITH(EXIT_FAILED, "no such service: %s", name);
	}
	return code;
}

/* ---- The selection ---- */

static void select_service(struct compose *compose, const char *service)
{
	assert(service != NULL);
	if (!compose_words_have(&compose->selected, service))
		add(compose, &compose->selected, arena_string(&compose->arena, slice_of(service)));
}

static const char *first_unknown(const struct compose *compose, const char *const *services, int count)
{
	struct slice json = compose->input.json;
	struct slice known = json_check(json, NULL) == 0 ? json_get(json_trim(json), "services") : SLICE("{}");
	for (int i = 0; i < count; i++) {
		if (json_kind(json_get(known, services[i])) != JSON_OBJECT)
			return services[i];
	}
	return NULL;
}

int compose_select(struct compose *compose, const char *const *services, int count)
{
	const struct compose_project *project = &compose->project;
	compose->input.no_build = compose_option(compose, "--no-build") != NULL;
	int code = read_project(compose);
	if (code == EXIT_DONE && compose->program.count > 0 && first_unknown(compose, services, count) != NULL) {
		compose->all_profiles = true; /* naming a service enables it */
		code = read_project(compose);
	}
	if (code != EXIT_DONE || (code = compose_retranslate(compose)) != EXIT_DONE)
		return code;
	if (first_unknown(compose, services, count) != NULL)
		return FAIL_WITH(EXIT_USAGE, "the project %s has no service \"%s\"", compose->name,
		                 first_unknown(compose, services, count));
	for (int i = 0; i < count; i++)
		select_service(compose, services[i]);
	for (size_t i = 0; count == 0 && i < project->job_count; i++)
		select_service(compose, project->jobs[i].service);
	for (size_t i = 0; i < compose->selected.count; i++) {
		const struct compose_job *job = compose_job_of(project, compose->selected.all[i]);
		for (size_t k = 0; k < job->needs.count; k++)
			select_service(compose, job->needs.all[k]);
	}
	return EXIT_DONE;
}

bool compose_is_selected(const struct compose *compose, const struct compose_job *job)
{
	return compose_words_have(&compose->selected, job->service);
}

bool compose_try_cluster(struct compose *compose)
{
	struct context *context = compose->context;
	struct client_options options = client_options_of(context);
	if (context->client == NULL && !GIVEN(compose, "--offline") &&
	    client_open(&options, &context->client, &context->error) == 0)
		apply_namespace_rules(context->client);
	return context->client != NULL;
}

int compose_judge(struct compose *compose, bool with_warnings)
{
	const struct compose_project *project = &compose->project;
	/* A key such as `seed` is valid only for a volume, and only the cluster may know that a path is one. */
	if (project->refusals.count > 0 && project->has_binds && compose_try_cluster(compose) &&
	    compose_learn_mounts(compose) != EXIT_DONE)
		return EXIT_FAILED;
	for (size_t i = 0; i < project->refusals.count; i++)
		fprintf(stderr, "error: %s\n", project->refusals.all[i]);
	if (project->refusals.count > 0)
		return FAIL_WITH(EXIT_FAILED, "the project %s was refused, and nothing has changed", compose->name);
	for (size_t i = 0; with_warnings && i < project->warnings.count; i++)
		fprintf(stderr, "warning: %s\n", project->warnings.all[i]);
	return EXIT_DONE;
}

int compose_with(struct context *context, const struct arguments *arguments, int (*work)(struct compose *compose))
{
	struct compose compose = {.context = context, .arguments = arguments};
	compose.named = (struct compose_words){unconst(arguments->values), (size_t)arguments->value_count, 0};
	int code = compose_read_seconds(&compose, "--wait-timeout", &compose.wait_limit);
	code = code == EXIT_DONE ? work(&compose) : code;
	compose_unstage(&compose);
	arena_finish(&compose.project.arena);
	arena_finish(&compose.arena);
	return code == COMPOSE_NOTHING ? EXIT_DONE : code;
}

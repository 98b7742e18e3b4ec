/* `compose exec` and `compose cp`, which run commands beside a service's tasks. `cp` connects a tar on this machine to one
 * in the task, so every path is resolved within the task and no link there can lead to a file of its node. */
#include "compose.h"

#include "base/json.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool compose_describe_command(struct compose *compose, struct exec_call *ret_call)
{
	const struct arguments *arguments = compose->arguments;
	bool valid = exec_describe(arguments, &compose->arena, ret_call);
	ret_call->terminal = !flag_given(arguments, "--no-tty") &&
	                     (flag_given(arguments, "--tty") || (isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)));
	return valid;
}

void compose_complete_env(struct compose *compose, struct compose_words *env)
{
	const struct arguments *arguments = compose->arguments;
	for (const struct given_flag *each = arguments->given; each < arguments->given + arguments->given_count;
	     each++) {
		struct buffer value = BUFFER_EMPTY;
		bool found = strcmp(each->flag->name, "--env") == 0 && strchr(each->value, '=') == NULL &&
		             getenv(each->value) == NULL && compose->input.world.variable != NULL &&
		             compose->input.world.variable(compose, each->value, &value);
		if (found) {
			compose_words_add(env, &compose->arena,
			                  compose_format(&compose->arena, "%s=%s", each->value, buffer_string(&value)));
			if (compose->input.one_off == nullptr)
				compose_warn_of_mode(compose, "--env takes a value from the .env file");
		}
		buffer_finish(&value);
	}
}

/* Pairs of an allocation and its node: all that run, or the one of --task. Without any, one of `compose run`. */
static int find_tasks(struct compose *compose, const char *service, struct compose_words *ret_tasks)
{
	const char *task = flag_value(compose->arguments, "--task");
	const char *index = flag_value(compose->arguments, "--index");
	struct compose_words cells = {0};
	long long number = 0;
	*ret_tasks = (struct compose_words){0};
	if (index != NULL && (task != NULL || json_integer(slice_of(index), 1, INT32_MAX, &number) != 0))
		return FAIL_WITH(EXIT_USAGE, "give either --index with a number from 1, or --task");
	task = index != NULL ? compose_format(&compose->arena, "%lld", number - 1) : task;
	int code = check_text(service, "the service") ? compose_find_name(compose) : EXIT_USAGE;
	if (code == EXIT_DONE)
		code = compose_query(compose, SERVICE_TASKS, service, &cells);
	for (size_t i = 0; i < cells.count; i += 3) {
		if (task != NULL ? strcmp(task, cells.all[i + 2]) != 0 : i > 0 && strcmp(cells.all[i + 2], "run") == 0)
			continue;
		compose_add_pair(compose, ret_tasks, cells.all[i], cells.all[i + 1]);
	}
	if (code != EXIT_DONE || ret_tasks->count > 0)
		return code;
	return FAIL_WITH(EXIT_FAILED,
	                 "the service %s of the project %s has no running task%s%s\nSee: clusterctl compose ps",
	                 service, compose->name, task != NULL ? " " : "", task != NULL ? task : "");
}

static int run_beside(struct compose *compose, const char *const *task, struct exec_call call)
{
	call.allocation = strtoull(task[0], NULL, 10);
	call.node = strtoull(task[1], NULL, 10);
	return exec_run(compose->context, &call);
}

static int exec(struct compose *compose)
{
	struct compose_words tasks;
	struct exec_call call;
	if (compose->arguments->rest_count == 0)
		return FAIL_WITH(EXIT_USAGE, "usage: clusterctl compose exec SERVICE COMMAND…");
	if (!compose_describe_command(compose, &call))
		return EXIT_USAGE;
	int code = find_tasks(compose, compose->arguments->values[0], &tasks);
	struct compose_words env = {0};
	for (size_t i = 0; i < call.env_count; i++)
		compose_words_add(&env, &compose->arena, call.env[i]);
	if (code == EXIT_DONE)
		compose_complete_env(compose, &env);
	call.env = env.all;
	call.env_count = env.count;
	return code == EXIT_DONE ? run_beside(compose, tasks.all, call) : code;
}
COMPOSE_HANDLER(exec)

/* ---- cp ---- */

#define TEMPLATES "/.clusterd-templates" /* where the links of secrets lead; see sandbox/isolation.h */

struct place {
	const char *directory;
	const char *name; /* in it; ".": its content */
};

static struct place place_of(struct compose *compose, const char *path)
{
	struct place place = {dirname(compose_format(&compose->arena, "%s", path)),
	                      basename(compose_format(&compose->arena, "%s", path))};
	return strcmp(place.name, "..") == 0 || place.name[0] == '/' ? (struct place){path, "."} : place;
}

/* As `cp -r`: into a directory that exists, and otherwise under the destination's name. */
static int find_destination(struct compose *compose, struct place source, const char *path, bool is_directory,
                            struct place *ret_place)
{
	*ret_place = is_directory ? (struct place){path, source.name} : place_of(compose, path);
	if (is_directory || (path[strlen(path) - 1] != '/' && strcmp(ret_place->name, ".") != 0))
		return EXIT_DONE;
	return FAIL_WITH(EXIT_FAILED, "there is no directory %s", path);
}

/* Replaces what `pattern` matches in each path of an archive, but not in the targets of symbolic links. */
static const char *rename_option(struct compose *compose, const char *pattern, const char *name)
{
	char *escaped = arena_alloc(&compose->arena, 2 * strlen(name) + 1);
	for (char *at = escaped; *name != '\0'; *at++ = *name++) {
		if (strchr("\\&,", *name) != NULL)
			*at++ = '\\';
	}
	return compose_format(&compose->arena, "--transform=s,%s,%s,S", pattern, escaped);
}

static int run_as_root(struct compose *compose, const char *const *task, struct exec_call call)
{
	call.user = "0";
	call.directory = "/";
	while (call.argv[call.argc] != NULL)
		call.argc++;
	int code = run_beside(compose, task, call);
	if (code == 127)
		print_error("`cp` needs sh and tar in the service's image");
	return code;
}

/* Evaluates a condition of the shell about the path $0 in the task. */
static int test_path(struct compose *compose, const char *const *task, const char *condition, const char *path,
                     bool *ret_holds)
{
	const char *script = compose_format(&compose->arena, "%s || exit 10", condition);
	int code = run_as_root(compose, task,
	                       (struct exec_call){.argv = PROGRAM_ARGV("sh", "-c", script, path),
	                                          .input = -1,
	                                          .output = STDERR_FILENO});
	*ret_holds = code == EXIT_DONE;
	return code == 10 ? EXIT_DONE : code;
}

/* Pipes the output of one tar into the other. */
static int connect_tars(struct compose *compose, const char *const *task, const char *const *local,
                        const char *const *remote, bool uploads)
{
	static const char *const env[] = {"PATH=/usr/local/bin:/usr/bin:/bin", NULL}; /* without TAR_OPTIONS */
	struct program *tar = NULL;
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0)
		return FAIL_WITH(EXIT_FAILED, "cannot create a pipe: %s", strerror(errno));
	const struct program_call call = {.argv = local,
	                                  .env = env,
	                                  .input_file = uploads ? 0 : ends[0],
	                                  .output_file = uploads ? ends[1] : 0,
	                                  .message = program_print_message};
	bool started = program_start(&call, &tar, &compose->context->error) == 0;
	close(ends[uploads]);
	const struct exec_call other = {.argv = remote,
	                                .input = uploads ? ends[0] : -1,
	                                .output = uploads ? STDERR_FILENO : ends[1],
	                                .partner = tar};
	int code = started ? run_as_root(compose, task, other) : report(compose->context);
	if (started && code != EXIT_DONE)
		program_wait(tar, 0); /* it may have said why */
	close(ends[!uploads]);
	if (started && code != EXIT_DONE)
		program_destroy(tar);
	else if (started && program_finish(tar, NULL, &compose->context->error) != 0)
		return report(compose->context);
	return code;
}

static int upload(struct compose *compose, const char *const *task, const char *from, const char *to)
{
	struct place source = place_of(compose, from);
	struct place target;
	struct stat status;
	bool keeps = flag_given(compose->arguments, "--archive");
	if (strcmp(from, "-") == 0)
		return run_as_root(
			compose, task,
			(struct exec_call){.argv = PROGRAM_ARGV("tar", "-xf", "-", "-C", to), .output = STDERR_FILENO});
	if (lstat(from, &status) != 0)
		return FAIL_WITH(EXIT_FAILED, "cannot read %s: %s", from, strerror(errno));
	bool is_directory;
	int code = test_path(compose, task, "[ -d \"$0\" ]", to, &is_directory);
	if (code == EXIT_DONE)
		code = find_destination(compose, source, to, is_directory, &target);
	if (code != EXIT_DONE)
		return code;
	return connect_tars(compose, task,
	                    PROGRAM_ARGV("tar", "--create", "--file=-", "--numeric-owner", "--no-unquote",
	                                 rename_option(compose, "^[^/]*", target.name), "-C", source.directory,
	                                 compose_format(&compose->arena, "--add-file=%s", source.name),
	                                 keeps ? NULL : "--owner=0", "--group=0"),
	                    PROGRAM_ARGV("tar", "-xf", "-", "-C", target.directory), true);
}

/* Whatever archive the task sends, it stays within the destination: a directory is unpacked inside it, and otherwise every
 * member gets its name. */
static int download(struct compose *compose, const char *const *task, const char *from, const char *to)
{
	struct place source = place_of(compose, from);
	struct place target;
	struct stat status;
	bool keeps = flag_given(compose->arguments, "--archive");
	bool is_secret; /* Its file is a link only so that it can be replaced. */
	int code = test_path(compose, task,
	                     "for file in " TEMPLATES "/*; do [ \"$0\" -ef \"$file\" ] && exit; done;"
	                     " find \"$0\" -xdev -type l -exec ls -l {} + 2>/dev/null | grep -q '> " TEMPLATES
	                     "/' 2>/dev/null && echo \"warning: the secrets in $0 are copied as links; copy each by its"
	                     " own path\"; false",
	                     from, &is_secret);
	if (code != EXIT_DONE)
		return code;
	const char *const *remote = PROGRAM_ARGV("tar", is_secret ? "-chf" : "-cf", "-", "-C", source.directory, "--",
	                                         source.name);
	if (strcmp(to, "-") == 0)
		return run_as_root(compose, task,
		                   (struct exec_call){.argv = remote, .input = -1, .output = STDOUT_FILENO});
	bool is_tree;
	code = test_path(compose, task, "[ -d \"$0\" ] && [ ! -L \"$0\" ]", from, &is_tree);
	if (code == EXIT_DONE)
		code = find_destination(compose, source, to, stat(to, &status) == 0 && S_ISDIR(status.st_mode),
		                        &target);
	if (code != EXIT_DONE)
		return code;
	const char *top = compose_format(&compose->arena, "%s/%s", target.directory, target.name);
	if (is_tree && mkdir(top, 0700) != 0 &&
	    (errno != EEXIST || lstat(top, &status) != 0 || !S_ISDIR(status.st_mode)))
		return FAIL_WITH(EXIT_FAILED, "cannot create the directory %s: %s", top, strerror(errno));
	return connect_tars(
		compose, task,
		PROGRAM_ARGV("tar", "--extract", "--file=-", "--ignore-zeros", "--numeric-owner", "--no-unquote",
	                     is_tree ? "--delay-directory-restore" : rename_option(compose, "^.*", target.name), "-C",
	                     is_tree ? top : target.directory, keeps ? "--same-owner" : "--no-same-owner",
	                     keeps ? NULL : "--no-same-permissions"),
		is_tree ? PROGRAM_ARGV("tar", "-cf", "-", "-C", from, ".") : remote, false);
}

/* The colon of SERVICE:PATH, or NULL for a path of this machine. */
static const char *colon_of(const char *word)
{
	const char *end = word + strcspn(word, ":/");
	return *end == ':' && end != word ? end : NULL;
}

static int copy(struct compose *compose)
{
	const char *const *words = compose->arguments->values;
	bool uploads = colon_of(words[1]) != NULL;
	const char *colon = colon_of(words[uploads]);
	struct compose_words tasks = {0};
	if (colon == NULL || colon_of(words[!uploads]) != NULL || words[!uploads][0] == '\0')
		return FAIL_WITH(EXIT_USAGE,
		                 "exactly one of the two paths must be SERVICE:PATH; write ./ before a local "
		                 "name with a colon");
	const char *path = compose_format(&compose->arena, "%s%s", colon[1] == '/' ? "" : "/", colon + 1);
	int code = check_text(words[0], "the source") && check_text(words[1], "the destination")
	                   ? find_tasks(compose,
	                                compose_format(&compose->arena, "%.*s", (int)(colon - words[uploads]),
	                                               words[uploads]),
	                                &tasks)
	                   : EXIT_USAGE;
	if (code == EXIT_DONE && tasks.count > 2 && strcmp(words[0], "-") == 0)
		return FAIL_WITH(EXIT_USAGE, "standard input can go to only one replica; choose it with --task");
	for (size_t i = 0; i < tasks.count && code == EXIT_DONE && (uploads || i == 0); i += 2)
		code = uploads ? upload(compose, tasks.all + i, words[0], path)
		               : download(compose, tasks.all, path, words[1]);
	return code;
}

int run_compose_cp(struct context *context, const struct arguments *arguments)
{
	return compose_with(context, arguments, copy);
}

/* See prepared.h. */
#include "executor/calls/prepared.h"

#include "base/memory.h"
#include "executor/tasks/volume_files.h"
#include "os/file_glob.h"
#include "sandbox/isolation.h"
#include "workflow/types/file_value.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* clang-format off */
/* The arguments of this script are the shared directory, the command of `prepare`, and the words to run afterwards.
 * `lock` takes the lock, `copy` fills $HOME with the attached files, and `run` runs the command. Once the directory is
 * ready, it may be read-only. */
#define PREPARE_ONCE(lock, copy, run, redirections) \
	"shared=$1 prepare=$2; shift 2\n" \
	"report() { echo \"prepare failed with exit code $1\" >&2; exit \"$1\"; }\n" \
	"[ -e \"$shared/ready\" ] || (\n" \
	"  " lock "\n" \
	"  [ -e \"$shared/ready\" ] && exit 0\n" \
	"  export HOME=\"$shared/files\"\n" \
	"  for old in \"$HOME\" \"$shared/env\"; do\n" \
	"    [ ! -e \"$old\" ] || { chmod -R u+rwX \"$old\" && rm -rf \"$old\"; } || exit\n" \
	"  done\n" \
	"  " copy " && chmod -R u+w \"$HOME\" && cd \"$HOME\" || exit\n" \
	"  " run "\n" \
	"  sync -f . && : >\"$shared/ready\"\n" \
	") 9>\"$shared/lock\" " redirections " || exit\n"

static const char worker_script[] =
	PREPARE_ONCE("flock 9 || exit", "cp -R . \"$HOME\"", "sh -ec \"$prepare\" 9>&- || report $?", "")
	"export HOME=\"$shared/files\"\n"
	"cd \"$HOME\" && exec \"$@\"\n";

/* The inputs, standard input and standard output belong to one call, so `prepare` gets none of them.
 *
 * Each failure appends its exit code to a file. If that file has grown while a step waited for the lock, the step repeats
 * the output of that failure instead of running the command. Each process has its own files, because its secrets may
 * decide the outcome, and only its steps can mask them. The output passes through a named pipe, so that a success does
 * not wait for programs that the command has left in the background. It may contain secrets, so the steps open its
 * file before they wait, and the step that has failed removes it. */
const char prepared_step_script[] =
	PREPARE_ONCE("own=$shared/of-$CLUSTERD_PROCESS; mask=$(umask)\n"
	             "  umask 077; exec 7<>\"$own.log\"; umask \"$mask\"\n"
	             "  seen=$(cat \"$own.codes\" 2>/dev/null)\n"
	             "  flock 9 || exit\n"
	             "  if [ ! -e \"$shared/ready\" ] && [ \"$seen\" != \"$(cat \"$own.codes\" 2>/dev/null)\" ]; then\n"
	             "    tail -n 40 <&7; report \"$(tail -n 1 \"$own.codes\")\"\n"
	             "  fi",
	             "mkdir \"$HOME\" \"$shared/env\" && for name in * .[!.]* ..?*; do\n"
	             "    case $name in " FILE_INPUTS " | " FILE_INPUTS "-[0-9]*) continue ;; esac\n"
	             "    [ ! -e \"$name\" ] || cp -R \"./$name\" \"$HOME\" || exit\n"
	             "  done",
	             "rm -f \"$own.pipe\" && mkfifo -m 600 \"$own.pipe\" || exit\n"
	             "  (umask 077; exec tee \"$own.log\" <\"$own.pipe\" 9>&-) &\n"
	             "  sh -ec \"$prepare\" >\"$own.pipe\" 2>&1 7>&- 9>&- ||\n"
	             "    { code=$?; wait; echo $code >>\"$own.codes\"; rm \"$own.log\"; report $code; }\n"
	             "  rm -f \"$shared\"/of-*", "</dev/null >&2")
	"export PATH=\"$shared/env/bin:$PATH\"\n"
	"exec \"$@\"\n";
/* clang-format on */

static const char *keep(struct arena *arena, char *take_text)
{
	const char *kept = arena_string(arena, slice_of(take_text));
	mem_free(take_text);
	return kept;
}

/* Returns the `count` words of `first`, followed by those of `rest`, which ends with NULL. */
static const char **join(const char *const *first, size_t count, const char *const *rest, struct arena *arena)
{
	size_t size = 0;
	while (rest[size] != NULL)
		size++;
	const char **all = arena_alloc(arena, (count + size + 1) * sizeof *all);
	memcpy(all, first, count * sizeof *all);
	memcpy(all + count, rest, size * sizeof *all);
	return all;
}

static const char *const *wrap(const char *script, const char *shared, struct slice prepare, const char *const *words,
                               struct arena *arena)
{
	const char *const start[] = {"/bin/sh", "-c", script, "prepare", shared, arena_string(arena, prepare)};
	return join(start, sizeof start / sizeof *start, words, arena);
}

const char *const *prepared_worker_command(const char *shared, struct slice prepare, const char *const *words,
                                           struct arena *arena)
{
	return wrap(worker_script, shared, prepare, words, arena);
}

void prepared_share(const char *directory, struct isolation_request *request, struct arena *arena)
{
	struct slice *paths = arena_alloc(arena, 2 * sizeof *paths);
	paths[0] = slice_of(directory);
	paths[1] = SLICE(PREPARED_IN_SANDBOX);
	request->volume_sources = (struct isolation_paths){paths, 1};
	request->volume_targets = (struct isolation_paths){paths + 1, 1};
	request->new_volumes = 1;
	request->shared_volumes = 1;
}

void prepared_mark_used(const char *volume_directory, struct slice hash)
{
	char *path = mem_format("%s/" PREPARED_STEPS "/%.*s", volume_directory, SLICE_ARGS(hash));
	utimensat(AT_FDCWD, path, NULL, 0);
	mem_free(path);
}

void prepared_remove_output(const char *volume_directory)
{
	glob_t found = {0};
	file_glob(slice_of(volume_directory), "/" PREPARED_STEPS "/*/*/of-*.log", GLOB_NOSORT, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *log = found.gl_pathv[i];
		char *path = mem_format("%.*s/lock", (int)(strrchr(log, '/') - log), log);
		int lock = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
		if (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0)
			unlink(log);
		if (lock >= 0)
			close(lock);
		mem_free(path);
	}
	globfree(&found);
}

/* A ready environment needs no script, unless the PATH that must be extended is that of an image. */
int prepared_enter(const char *volume_directory, struct slice prepare, struct slice hash, struct prepared_launch launch,
                   struct arena *arena, struct error *error)
{
	struct isolation_request *isolation = launch.isolation;
	bool sandbox = isolation != NULL && isolation->sandbox;
	bool has_image = sandbox && isolation->image.size != 0;
	/* Trusted work must not use an environment that isolated work can change. */
	bool is_hidden = isolation != NULL && isolation->hiding != HIDING_NONE;
	struct slice user = is_hidden || (sandbox && !has_image) ? isolation->user : SLICE("");
	const char *directory = keep(arena,
	                             mem_format("%s/" PREPARED_STEPS "/%.*s/%s%.*s", volume_directory, SLICE_ARGS(hash),
	                                        sandbox     ? "sandbox-"
	                                        : is_hidden ? "isolated-"
	                                                    : "host",
	                                        SLICE_ARGS(user)));
	bool is_ready = access(keep(arena, mem_format("%s/ready", directory)), F_OK) == 0;
	if (!is_ready && volume_create(directory, error) != 0)
		return error_prefix(error, "`prepare` needs a directory in the node's volume-dir");
	prepared_mark_used(volume_directory, hash);
	if (isolation != NULL) {
		prepared_share(directory, isolation, arena);
		isolation->new_volumes = !is_ready;
		isolation->read_only_volumes = is_ready;
	}
	const char *shared = sandbox ? PREPARED_IN_SANDBOX : directory;
	const char *variable = keep(arena, mem_format(PREPARED_VARIABLE "=%s/env", shared));
	const char **env = join(&variable, 1, *launch.env, arena);
	*launch.env = env;
	if (!is_ready || has_image) {
		*launch.argv = wrap(prepared_step_script, shared, prepare, *launch.argv, arena);
		return 0;
	}
	for (; *env != NULL; env++) {
		if (strncmp(*env, "PATH=", strlen("PATH=")) == 0)
			*env = keep(arena, mem_format("PATH=%s/env/bin:%s", shared, *env + strlen("PATH=")));
	}
	return 0;
}

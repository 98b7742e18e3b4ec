/* Preloaded into programs that run under qemu-user. The kernel cannot execute a program of another architecture, so
 * when one starts itself again, this library starts QEMU instead. */
#include <dlfcn.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WORDS_MAX 4096
#define QEMU "/usr/bin/qemu-aarch64"

typedef int spawn_function(pid_t *, const char *, const posix_spawn_file_actions_t *, const posix_spawnattr_t *,
                           char *const[], char *const[]);

static char preload[PATH_MAX];
static char sysroot[PATH_MAX];

/* The machine's own programs, which the tests also start, cannot load this library. It is in the sysroot's top. */
__attribute__((constructor)) static void hide_from_children(void)
{
	const char *self = getenv("LD_PRELOAD");
	if (self == NULL || strrchr(self, '/') == NULL)
		abort();
	snprintf(preload, sizeof preload, "LD_PRELOAD=%s", self);
	snprintf(sysroot, sizeof sysroot, "%.*s", (int)(strrchr(self, '/') - self), self);
	unsetenv("LD_PRELOAD");
}

int posix_spawn(pid_t *pid, const char *path, const posix_spawn_file_actions_t *actions,
                const posix_spawnattr_t *attributes, char *const argv[], char *const env[])
{
	spawn_function *spawn = (spawn_function *)dlsym(RTLD_NEXT, "posix_spawn");
	char program[PATH_MAX] = "";
	if (strcmp(path, "/proc/self/exe") != 0 || readlink(path, program, sizeof program - 1) < 0)
		return spawn(pid, path, actions, attributes, argv, env);
	char *words[WORDS_MAX] = {QEMU, "-L", sysroot, "-E", preload, "-0", argv[0], program};
	for (size_t from = 1, to = 8; argv[from] != NULL; from++, to++) {
		if (to == WORDS_MAX - 1)
			abort();
		words[to] = argv[from];
	}
	return spawn(pid, QEMU, actions, attributes, words, env);
}

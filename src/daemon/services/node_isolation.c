/* See node_isolation.h. */
#include "daemon/services/node_isolation.h"

#include "base/memory.h"
#include "coordinator/limit_value.h"
#include "daemon/services/volume_service.h"
#include "executor/tasks/volume_files.h"
#include "net/secret_file.h"
#include "os/file.h"
#include "records/root_daemon.h"
#include "sandbox/words.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Each value of a repeated option is followed by a NUL. */
static struct isolation_paths values_of(const struct buffer *option, struct arena *arena)
{
	size_t count = 0;
	for (size_t i = 0; i < option->size; i++)
		count += option->data[i] == '\0';
	struct slice *values = arena_alloc(arena, (count + 1) * sizeof *values);
	for (size_t i = 0, at = 0; i < count; at += values[i++].size + 1)
		values[i] = slice_of(option->data + at);
	return (struct isolation_paths){values, count};
}

static int check_paths(const struct config *config, const struct buffer *option, const char *name, struct error *error)
{
	if (option->size != 0 && config->trust_all)
		return error_set(error, ERR_INVALID, "%s has no effect with trust-all", name);
	for (size_t at = 0; at < option->size; at += strlen(option->data + at) + 1) {
		if (option->data[at] != '/')
			return error_set(error, ERR_INVALID, "%s must be an absolute path, not \"%s\"", name,
			                 option->data + at);
	}
	return 0;
}

int node_isolation_check(const struct config *config, struct error *error)
{
	const struct buffer *users = &config->sandbox_users;
	for (size_t at = 0; at < users->size; at += strlen(users->data + at) + 1) {
		if (!isolation_user_is_valid(slice_of(users->data + at)) || strcmp(users->data + at, "root") == 0)
			return error_set(error, ERR_INVALID,
			                 "sandbox-user must name a user other than root, not \"%s\"", users->data + at);
	}
	if (config->trust_all && config->sandbox_strict)
		return error_set(error, ERR_INVALID, "trust-all and sandbox-strict exclude each other");
	if (config->sandbox_image_root && !config->sandbox_strict)
		return error_set(error, ERR_INVALID, "sandbox-image-root has no effect without sandbox-strict");
	const char *runtime = config->image_runtime;
	if (runtime != NULL && (runtime[0] == '\0' || (runtime[0] != '/' && strchr(runtime, '/') != NULL)))
		return error_set(error, ERR_INVALID,
		                 "image-runtime must be a name, an absolute path or off, not \"%s\"", runtime);
	if (runtime != NULL && strcmp(runtime, "off") != 0 && geteuid() != 0)
		return error_set(error, ERR_INVALID,
		                 "image-runtime has no effect unless the daemon runs as root" ROOT_DAEMON_HINT);
	int code = check_paths(config, &config->sandbox_read_only, "sandbox-read-only", error);
	return code != 0 ? code : check_paths(config, &config->sandbox_writable, "sandbox-writable", error);
}

/* Symbolic links stay unresolved, because they may change while the node runs. */
static struct slice absolute(const char *path, struct arena *arena)
{
	char directory[PATH_MAX] = "";
	bool relative = path[0] != '/' && getcwd(directory, sizeof directory) != NULL;
	char *joined = mem_format("%s%s%s", relative ? directory : "", path[0] != '/' ? "/" : "", path);
	struct slice kept = slice_of(arena_string(arena, slice_of(joined)));
	mem_free(joined);
	return kept;
}

struct isolation_runtime node_isolation_runtime(const struct config *config)
{
	const char *named = config->image_runtime;
	if (geteuid() != 0 || (named != NULL && strcmp(named, "off") == 0))
		return (struct isolation_runtime){SLICE(""), false};
	return (struct isolation_runtime){slice_of(named != NULL ? named : "runc"), named != NULL};
}

const char *node_isolation_obstacle(const struct config *config)
{
	static char obstacle[256];
	static bool has_tried;
	if (!has_tried && !config->trust_all && !config->sandbox_strict) {
		const char *text = isolation_hiding_obstacle();
		snprintf(obstacle, sizeof obstacle, "%s", text != NULL ? text : "");
		has_tried = true;
	}
	return obstacle[0] != '\0' ? obstacle : NULL;
}

/* The directory has the user's own secret and saved contexts. */
static char *own_configuration(void)
{
	char *path = secret_file_own();
	if (path != NULL)
		*strrchr(path, '/') = '\0';
	return path;
}

/* The daemon's user cannot create later what it cannot create now, so an error does no harm. */
void node_isolation_create_hidden(const struct config *config)
{
	if (config->trust_all || node_isolation_obstacle(config) != NULL)
		return;
	char *directory = volume_directory_of(config);
	char *volume = mem_format("%s/-", directory);
	char *own = geteuid() != 0 ? own_configuration() : NULL; /* Root's is closed to the work user anyway. */
	volume_make_parents(volume, NULL);
	if (own != NULL && file_make_parents(AT_FDCWD, own, 0700) == 0)
		mkdir(own, 0700);
	mem_free(own);
	mem_free(volume);
	mem_free(directory);
}

/* Several nodes may share a machine, so the name depends on the data directory. */
static struct slice shm_parent(const char *data, struct arena *arena)
{
	char real[PATH_MAX];
	uint64_t hash = limit_hash(0, slice_of(realpath(data, real) != NULL ? real : data));
	return slice_of(text_format(arena, "/dev/shm/clusterd-%016" PRIx64, hash));
}

struct isolation_policy node_isolation_policy(const struct config *config, struct arena *arena)
{
	char *own_secret = config->secret_file == NULL ? secret_file_own() : NULL;
	char *directory = volume_directory_of(config);
	char *volumes = mem_format("%s/.", directory); /* in this form, it is hidden only if it exists */
	char *own = own_configuration();
	const char *const paths[] = {config->data_dir, config->secret_file, own_secret,
	                             config->tls_key,  config->config_file, volumes};
	struct slice *hidden = arena_alloc(arena, (sizeof paths / sizeof *paths + 2) * sizeof *hidden);
	size_t count = 0;
	for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
		if (paths[i] != NULL)
			hidden[count++] = absolute(paths[i], arena);
	}
	size_t unrecorded_hidden = count;
	hidden[count++] = SLICE("/etc/clusterd/.");
	if (own != NULL) {
		char *existing = mem_format("%s/.", own);
		hidden[count++] = absolute(existing, arena);
		mem_free(existing);
	}
	mem_free(own);
	mem_free(volumes);
	mem_free(directory);
	mem_free(own_secret);
	struct isolation_paths users = values_of(&config->sandbox_users, arena);
	return (struct isolation_policy){
		.distrusts = !config->trust_all,
		.obstacle = node_isolation_obstacle(config),
		.sandbox = config->sandbox,
		.strict = config->sandbox_strict,
		.users = users.all,
		.user_count = users.count,
		.read_only = values_of(&config->sandbox_read_only, arena),
		.writable = values_of(&config->sandbox_writable, arena),
		.hidden = {hidden, count},
		.unrecorded_hidden = unrecorded_hidden,
		.tmp_parent = slice_of(text_format(arena, "%s/namespace-tmp", absolute(config->data_dir, arena).data)),
		.shm_parent = shm_parent(config->data_dir, arena),
		.image_root = config->sandbox_image_root,
		.runtime = node_isolation_runtime(config),
		.dns = slice_of(config->dns != NULL ? config->dns : ""),
		.port_low = config->port_low,
		.port_high = config->port_high,
	};
}

/* Translates a launch plan into the config.json of an OCI bundle. /dev and /sys are those that Docker gives a container. */
#include "sandbox/runtime.h"

#include "base/json_writer.h"

#include <string.h>

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})

static void write_all(struct json_writer *json, const char *const *strings)
{
	for (; strings != NULL && *strings != NULL; strings++)
		json_write_string(json, NULL, *strings);
}

static void write_list(struct json_writer *json, const char *key, const char *const *strings)
{
	json_begin_array(json, key);
	write_all(json, strings);
	json_end_array(json);
}

static void write_mount(struct json_writer *json, const char *target, const char *type, const char *source,
                        const char *const *options)
{
	json_begin_object(json, NULL);
	json_write_string(json, "destination", target);
	json_write_string(json, "type", type);
	json_write_string(json, "source", source);
	write_list(json, "options", options);
	json_end_object(json);
}

/* Init starts as root, and switches to the command's user. */
static void write_process(struct isolated *isolated, struct json_writer *json)
{
	const struct words capabilities = account_start_capabilities(isolated);
	json_begin_object(json, "process");
	json_write_raw(json, "user", SLICE("{\"uid\":0,\"gid\":0}"));
	json_write_string(json, "cwd", "/");
	json_write_bool(json, "noNewPrivileges", true);
	/* Without HOME, the runtime would read the image's /etc/passwd. */
	write_list(json, "env", LIST("HOME=/", sandbox_mark(isolated)));
	json_begin_array(json, "args");
	json_write_string(
		json, NULL,
		text_format(&isolated->arena, "/proc/self/fd/%d", RUNTIME_FIRST_DESCRIPTOR + INIT_DESCRIPTORS));
	for (int i = 0; i < INIT_DESCRIPTORS; i++)
		json_write_string(json, NULL, text_format(&isolated->arena, "%d", RUNTIME_FIRST_DESCRIPTOR + i));
	json_end_array(json);
	json_begin_object(json, "capabilities");
	for (const char *const *set = LIST("bounding", "permitted", "effective"); *set != NULL; set++)
		write_list(json, *set, (const char *const *)capabilities.all);
	json_end_object(json);
	json_end_object(json);
}

/* Without a cgroup to show, a file stands in for it. The empty directory in /sys cannot take a mount point. */
static bool needs_cgroup_directory(const struct plan_mount *mount)
{
	return mount->kind == MOUNT_TEXT && path_within(mount->target, PLAN_CGROUP);
}

static void write_mounts(struct isolated *isolated, const char *const *sources, bool on_disk, struct json_writer *json)
{
	json_begin_array(json, "mounts");
	write_mount(json, "/proc", "proc", "proc", LIST("nosuid", "noexec", "nodev"));
	write_mount(json, "/dev", "tmpfs", "tmpfs", LIST("nosuid", "strictatime", "mode=755", "size=65536k"));
	write_mount(json, "/dev/pts", "devpts", "devpts",
	            LIST("nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"));
	write_mount(json, "/dev/mqueue", "mqueue", "mqueue", LIST("nosuid", "noexec", "nodev"));
	write_mount(json, "/sys", "sysfs", "sysfs", LIST("nosuid", "noexec", "nodev", "ro"));
	/* process/resident.c counts the root as memory if the mark is a part of it. */
	if (on_disk)
		write_mount(json, SANDBOX_MARK, "tmpfs", "tmpfs", LIST("ro", "size=4k"));
	for (size_t i = 0; i < isolated->plan.mount_count; i++) {
		const struct plan_mount *mount = &isolated->plan.mounts[i];
		if (needs_cgroup_directory(mount))
			write_mount(json, PLAN_CGROUP, "tmpfs", "tmpfs", LIST("nosuid", "noexec", "nodev", "mode=755"));
		if (sources[i] != NULL) /* it has its options already */
			write_mount(json, mount->target, "bind", sources[i], LIST("rbind"));
	}
	json_end_array(json);
}

/* There is no network namespace: the monitor has already entered the right one. Nor is there a cgroup (see keeper.c). */
static void write_linux(const struct isolated *isolated, struct json_writer *json)
{
	const struct isolation_request *request = &isolated->request;
	const struct launch_plan *plan = &isolated->plan;
	json_begin_object(json, "linux");
	json_begin_object(json, "sysctl");
	for (size_t i = 0; i < request->sysctl_names.count; i++) {
		if (!sysctl_is_of_network(request->sysctl_names.all[i]))
			json_write_slice(json, request->sysctl_names.all[i].data, request->sysctl_values.all[i]);
	}
	json_end_object(json);
	json_begin_array(json, "namespaces");
	for (const char *const *type = LIST("pid", "ipc", "uts", "mount", "cgroup"); *type != NULL; type++) {
		json_begin_object(json, NULL);
		json_write_string(json, "type", *type);
		json_end_object(json);
	}
	json_end_array(json);
	json_begin_array(json, "maskedPaths");
	write_all(json, image_masked_paths);
	write_all(json, LIST("/sys/firmware", "/sys/dev/block", "/sys/devices/virtual/powercap"));
	json_end_array(json);
	json_begin_array(json, "readonlyPaths");
	write_all(json, image_read_only_paths);
	for (const struct plan_mount *mount = plan->mounts; mount < plan->mounts + plan->mount_count; mount++) {
		if (mount->kind == MOUNT_COVER || needs_cgroup_directory(mount))
			json_write_string(json, NULL, mount->kind == MOUNT_COVER ? mount->target : PLAN_CGROUP);
	}
	json_end_array(json);
	json_end_object(json);
}

void bundle_describe(struct isolated *isolated, const char *const *sources, bool on_disk, struct buffer *out)
{
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	json_write_string(&json, "ociVersion", "1.0.2");
	json_begin_object(&json, "root");
	json_write_string(&json, "path", "rootfs");
	json_write_bool(&json, "readonly", isolated->request.confinement.read_only_root);
	json_end_object(&json);
	if (isolated->plan.host_name != NULL)
		json_write_string(&json, "hostname", isolated->plan.host_name);
	write_process(isolated, &json);
	write_mounts(isolated, sources, on_disk, &json);
	write_linux(isolated, &json);
	json_end_object(&json);
}

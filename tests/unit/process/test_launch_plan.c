/* The rules of the launch plan, on a host that is described in a table. */
#include "sandbox/plan.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define DIRECTORY (S_IFDIR | 0755)
#define PUBLIC (S_IFREG | 0644)
#define PRIVATE (S_IFREG | 0600)
#define LINK (S_IFLNK | 0777)
#define WORK "/var/data/7/work"
#define LIST(...) list_of((const char *const[]){__VA_ARGS__, NULL})

static const struct file {
	const char *path;
	mode_t mode;
	const char *link;
} files[] = {
	{"/", DIRECTORY, NULL},
	{"/bin", LINK, "usr/bin"},
	{"/closed", S_IFDIR | 0700, NULL},
	{"/dev", DIRECTORY, NULL},
	{"/dev/fuse", S_IFCHR | 0666, NULL},
	{"/etc", DIRECTORY, NULL},
	{"/etc/hosts", PUBLIC, NULL},
	{"/etc/localtime", LINK, "/usr/Vienna"},
	{"/etc/node", DIRECTORY, NULL},
	{"/etc/node/notes", PUBLIC, NULL},
	{"/etc/node/secret", PUBLIC, NULL},
	{"/etc/node/secret.old", PRIVATE, NULL},
	{"/etc/resolv.conf", LINK, "../run/resolv.conf"},
	{"/image", DIRECTORY, NULL},
	{"/image/bin", LINK, "usr/bin"},
	{"/image/conf", LINK, "etc"},
	{"/image/etc/localtime", LINK, "/zones/UTC"},
	{"/image/loop", LINK, "loop"},
	{"/image/opt", LINK, "srv"},
	{"/image/top", LINK, "/"},
	{"/image/var/run", LINK, "/run"},
	{"/proc", DIRECTORY, NULL},
	{"/run", DIRECTORY, NULL},
	{"/run/resolv.conf", PUBLIC, NULL},
	{"/srv", DIRECTORY, NULL},
	{"/srv/site", DIRECTORY, NULL},
	{"/srv/site/uploads", DIRECTORY, NULL},
	{"/srv/to-data", LINK, "../var/data"},
	{"/srv/to-etc", LINK, "/etc"},
	{"/usr", DIRECTORY, NULL},
	{"/usr/Vienna", PUBLIC, NULL},
	{"/usr/bin", DIRECTORY, NULL},
	{"/var", DIRECTORY, NULL},
	{"/var/data", DIRECTORY, NULL},
	{"/var/run", DIRECTORY, NULL},
	{"/volumes/linked/uploads", LINK, "/etc"},
};

static struct arena arena;
static struct isolation_request request;
static struct image_config image;
static struct plan_input input;
static struct launch_plan plan;
static struct plan_failure failure;

static struct file_facts inspect(const struct file_view *view, const char *path)
{
	(void)view;
	for (const struct file *file = files; file < files + sizeof files / sizeof *files; file++) {
		if (strcmp(file->path, path) == 0)
			return (struct file_facts){file->mode, file->link};
	}
	return (struct file_facts){0};
}

static int open_path(const struct file_view *view, const char *path, bool as_user, const char **ret_real)
{
	*ret_real = view_real(view, path);
	return *ret_real == NULL ? -ENOENT : as_user && path_within(*ret_real, "/closed") ? -EACCES : 9;
}

static void list(const struct file_view *view, const char *directory, struct words *names)
{
	for (const struct file *file = files + 1; file < files + sizeof files / sizeof *files; file++) {
		if (strcmp(path_parent(view->arena, file->path), directory) == 0)
			words_add(names, strrchr(file->path, '/') + 1, NULL);
	}
}

static struct isolation_paths list_of(const char *const *paths)
{
	struct slice *all = arena_alloc(&arena, 8 * sizeof *all);
	size_t count = 0;
	for (; paths[count] != NULL; count++)
		all[count] = slice_of(paths[count]);
	return (struct isolation_paths){all, count};
}

static char *const *split(const char *text)
{
	struct words words = {.arena = &arena};
	for (char *rest = text_format(&arena, "%s", text); text[0] != '\0' && rest != NULL;)
		words_add(&words, strsep(&rest, " "), NULL);
	return words.count != 0 ? words.all : arena_alloc(&arena, sizeof *words.all);
}

static const char *joined(char *const *words)
{
	const char *text = "";
	for (; *words != NULL; words++)
		text = text_format(&arena, "%s%s%s", text, text[0] != '\0' ? " " : "", *words);
	return text;
}

static int begin(void **state)
{
	static const struct file_view view = {&arena, NULL, inspect, open_path, list};
	static const struct account account = {.name = "app"};
	(void)state;
	request = (struct isolation_request){.sandbox = true, .hidden = LIST("/var/data")};
	image = (struct image_config){"/image", {.arena = &arena}, {.arena = &arena}, {.arena = &arena}, "", "",
	                              "/home"};
	input = (struct plan_input){&request, split("true"), split(""), WORK, &account, .view = &view};
	return 0;
}

static int end(void **state)
{
	(void)state;
	arena_finish(&arena);
	return 0;
}

static void make(void)
{
	if (!plan_make(&input, &plan, &failure))
		fail_msg("%s", failure.text);
}

/* The planned mounts within `directory`, in their order. */
static const char *mounts(const char *directory)
{
	static const char *const kinds[] = {"ro", "device", "tmp", "cover", "link", "copy", "text"};
	struct words words = {.arena = &arena};
	make();
	for (const struct plan_mount *mount = plan.mounts; mount < plan.mounts + plan.mount_count; mount++) {
		bool moved = mount->source != NULL && strcmp(mount->source, mount->target) != 0;
		const char *kind = mount->kind == MOUNT_BIND && mount->writable ? "rw" : kinds[mount->kind];
		if (path_within(mount->target, directory))
			words_add(&words,
			          text_format(&arena, "%s:%s%s%s", kind, mount->target, moved ? "=" : "",
			                      moved ? mount->source : ""),
			          NULL);
	}
	return words.count != 0 ? joined(words.all) : "";
}

static void refused(const char *part)
{
	assert_false(plan_make(&input, &plan, &failure));
	if (strstr(failure.text, part) == NULL)
		fail_msg("\"%s\" lacks \"%s\"", failure.text, part);
}

static void a_sandbox_has_the_system_and_its_directory(void **state)
{
	(void)state;
	assert_string_equal(mounts("/"),
	                    "link:/bin=/usr/bin tmp:/dev/shm ro:/etc copy:/run/resolv.conf=/etc/resolv.conf "
	                    "tmp:/tmp ro:/usr rw:" WORK);
	request.beside = 1;
	assert_string_equal(mounts("/"), "");
}

static void hidden_paths_are_covered(void **state)
{
	(void)state;
	request.hidden = LIST("/var/data", "/etc/node/secret");
	request.read_only = LIST("/var");
	assert_string_equal(mounts("/var"), "ro:/var cover:/var/data rw:" WORK);
	assert_string_equal(mounts("/etc"), "ro:/etc cover:/etc/node ro:/etc/node/notes");
}

static void a_second_name_in_an_image_is_covered_too(void **state)
{
	(void)state;
	input.image = &image;
	request.hidden = LIST("/etc/node/secret");
	request.read_only = LIST("/srv/to-etc");
	assert_string_equal(mounts("/srv"),
	                    "ro:/srv/to-etc=/etc cover:/srv/to-etc/node ro:/srv/to-etc/node/notes=/etc/node/notes");
}

static void bad_paths_are_refused(void **state)
{
	static const char *const cases[][2] = {
		{"/nowhere", "cannot open"},
		{"/closed", "cannot open"},
		{"/proc", "has its own"},
		{"/dev", "has its own"},
		{"/", "has its own"},
		{"/srv/to-data", "is private"},
		{"/var", "that are private to the node"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		request.writable = LIST(cases[i][0]);
		refused(cases[i][1]);
	}
}

static void a_strict_node_checks_the_real_name(void **state)
{
	(void)state;
	request.restricted = true;
	request.allowed_read_only = LIST("/srv");
	request.read_only = LIST("/srv/site");
	assert_string_equal(mounts("/srv"), "ro:/srv/site");
	request.writable = LIST("/srv/site");
	refused("sandbox-writable");
	request.read_only = LIST("/srv/to-etc");
	refused("the read_only path /etc");
}

static void only_a_writable_device_works(void **state)
{
	(void)state;
	request.read_only = LIST("/dev/fuse");
	assert_string_equal(mounts("/dev/fuse"), "ro:/dev/fuse");
	request.writable = request.read_only;
	assert_string_equal(mounts("/dev/fuse"), "ro:/dev/fuse device:/dev/fuse");
}

static void a_volume_does_not_hide_a_declared_path(void **state)
{
	(void)state;
	request.writable = LIST("/srv/site/uploads");
	request.volume_sources = LIST("/volumes/plain");
	request.volume_targets = LIST("/srv/site");
	assert_string_equal(mounts("/srv"), "rw:/srv/site=/volumes/plain rw:/srv/site/uploads");
	request.volume_sources = LIST("/volumes/linked");
	refused("the volume at /srv/site has a link");
	request.writable = LIST("/srv/site");
	request.volume_sources = LIST("/volumes/plain");
	assert_string_equal(mounts("/srv"), "rw:/srv/site rw:/srv/site=/volumes/plain");
}

static void volumes_nest_and_may_be_read_only(void **state)
{
	(void)state;
	request.volume_sources = LIST("/volumes/inner", "/volumes/plain");
	request.volume_targets = LIST("/srv/site/uploads", "/srv/site");
	request.read_only_volumes = 1;
	request.restricted = true;
	assert_string_equal(mounts("/srv"), "rw:/srv/site=/volumes/plain ro:/srv/site/uploads=/volumes/inner");
	request.shared_volumes = 2;
	refused("sandbox-strict cannot mount /srv/site/uploads");
}

static void a_volume_replaces_the_system(void **state)
{
	(void)state;
	request.hidden = LIST("/etc/node/secret");
	request.volume_sources = LIST("/volumes/plain");
	request.volume_targets = LIST("/etc");
	assert_string_equal(mounts("/etc"), "ro:/etc rw:/etc=/volumes/plain");
}

static void targets_follow_the_links_of_the_image(void **state)
{
	(void)state;
	input.image = &image;
	request.read_only = LIST("/etc/localtime");
	request.volume_sources = LIST("/volumes/plain");
	request.volume_targets = LIST("/var/run/app");
	assert_string_equal(mounts("/"),
	                    "tmp:/dev/shm copy:/etc/hosts copy:/etc/resolv.conf rw:/run/app=/volumes/plain "
	                    "ro:/usr/Vienna rw:" WORK " ro:/zones/UTC=/usr/Vienna");
	request.volume_targets = LIST("/loop/app");
	refused("form a loop");
}

static void a_template_replaces_a_file_of_the_host(void **state)
{
	(void)state;
	request.templates = SLICE("/t");
	request.template_paths = LIST("relative", "/etc/node/notes", "/srv/new");
	assert_string_equal(mounts("/etc/node"),
	                    "cover:/etc/node link:/etc/node/notes=" ISOLATION_TEMPLATES "/1 ro:/etc/node/secret");
	assert_string_equal(mounts("/srv"), "link:/srv/new=" ISOLATION_TEMPLATES "/2");
	assert_string_equal(mounts(ISOLATION_TEMPLATES), "ro:" ISOLATION_TEMPLATES "=/t/files");
}

static void the_memory_limit_is_visible(void **state)
{
	(void)state;
	request.memory = 4096;
	assert_string_equal(mounts("/sys"), "text:/sys/fs/cgroup/memory.max=4096\n");
	input.memory_cgroup = "/groups/task";
	assert_string_equal(mounts("/sys"), "ro:/sys/fs/cgroup=/groups/task");
}

static void the_entry_point_takes_the_arguments_or_the_command(void **state)
{
	(void)state;
	input.image = &image;
	request.entry_point = true;
	input.argv = split("");
	refused("no entry point or command");
	words_add(&image.entry_point, "", NULL);
	words_add(&image.command, "serve", NULL);
	make();
	assert_string_equal(joined(plan.argv), "serve");
	words_add(&image.entry_point, "entry", NULL);
	image.entry_point.all++;
	image.entry_point.count--;
	input.argv = split("a b");
	make();
	assert_string_equal(joined(plan.argv), "entry a b");
}

static void the_environment_has_defaults_and_no_secrets_of_the_node(void **state)
{
	(void)state;
	request.user = SLICE("app");
	input.env = split("USER=mine " ISOLATION_TEMPLATE_SECRET "A=1");
	make();
	assert_string_equal(joined(plan.env), "USER=mine LOGNAME=app");
	input.image = &image;
	input.env = split("A=mine " ISOLATION_IMAGE_SECRET "=1");
	words_add(&image.env, "A=image", "PATH=/first", "PATH=/last", NULL);
	make();
	assert_string_equal(joined(plan.env), "A=mine PATH=/last HOME=/home");
}

static void an_image_gets_a_home_and_its_name_in_a_cluster_network(void **state)
{
	(void)state;
	request.host_name = SLICE("web-0");
	request.tasks_directory = SLICE("/var/data");
	input.image = &image;
	words_add(&image.env, "HOME=/image", "PATH=/bin", NULL);
	input.env = split("HOME=");
	make();
	assert_string_equal(joined(plan.env), "HOME=/home PATH=/bin");
	request.allocation = 7;
	input.env = split("");
	make();
	assert_string_equal(joined(plan.env), "PATH=/bin HOME=/image HOSTNAME=web-0");
	words_add(&image.env, "HOSTNAME=0.0.0.0", NULL);
	make();
	assert_string_equal(joined(plan.env), "HOSTNAME=0.0.0.0 PATH=/bin HOME=/image");
}

static void the_image_names_its_directory_and_stop_signal(void **state)
{
	const struct {
		const char *name;
		int number;
	} signals[] = {{"SIGQUIT", SIGQUIT}, {"int", SIGINT}, {"3", 3}, {"SIGRTMIN+3", SIGRTMIN + 3}, {"", 0}};
	(void)state;
	input.image = &image;
	image.directory = "/var/run";
	request.image_directory = request.image_stop_signal = true;
	for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) {
		image.stop_signal = signals[i].name;
		make();
		assert_int_equal(plan.stop_signal, signals[i].number);
	}
	assert_string_equal(plan.directory, "/var/run");
	assert_string_equal(plan.image_directory, "/run");
	image.stop_signal = "RTMIN+99";
	refused("is unknown");
}

static void only_a_runtime_makes_a_container(void **state)
{
	(void)state;
	input.image = &image;
	request.process_one = request.network = true;
	request.host_name = SLICE("web-0");
	assert_string_equal(mounts("/etc"), "copy:/etc/hosts copy:/etc/resolv.conf");
	assert_false(plan.process_one);
	request.needs_process_one = true;
	refused("`init = false` needs");
	input.has_runtime = true;
	assert_string_equal(mounts("/etc"), "text:/etc/hostname=web-0\n copy:/etc/hosts copy:/etc/resolv.conf");
	assert_true(plan.process_one);
	request.network = false;
	make();
	assert_null(plan.host_name);
}

static void mounts_nest_and_keep_their_covers(void **state)
{
	(void)state;
	input.image = &image;
	request.hidden = LIST("/etc/node/secret");
	request.mount_sources = LIST("conf", "/srv/to-etc", "");
	request.mount_targets = LIST("/var/run/c", "/run/host", "/run");
	request.mounts[0] = (struct isolation_mount){ISOLATION_FROM_WORK, true, 0, false};
	request.mounts[2] = (struct isolation_mount){ISOLATION_FROM_MEMORY, true, 4096, false};
	assert_string_equal(mounts("/run"), "tmp:/run rw:/run/c=" WORK "/conf ro:/run/host=/etc cover:/run/host/node "
	                                    "ro:/run/host/node/notes=/etc/node/notes");
}

static void a_link_of_the_image_does_not_lead_to_one_in_a_volume(void **state)
{
	(void)state;
	input.image = &image;
	request.volume_sources = LIST("/volumes/linked");
	request.volume_targets = LIST("/run");
	request.mount_sources = LIST("/srv/site");
	request.mount_targets = LIST("/var/run/uploads");
	refused("the volume at /run has a link");
}

static void a_cover_lies_on_a_mount_of_its_own_directory(void **state)
{
	(void)state;
	input.image = &image;
	request.hidden = LIST("/etc/node/secret", "/var/data");
	request.mount_sources = LIST("/etc/node", "/var");
	request.mount_targets = LIST("/m/node", "/m/var");
	assert_string_equal(mounts("/m"), "ro:/m/node=/etc/node cover:/m/node ro:/m/node/notes=/etc/node/notes "
	                                  "ro:/m/var=/var cover:/m/var/data");
}

static void only_the_mount_on_top_gets_a_cover(void **state)
{
	(void)state;
	input.image = &image;
	request.hidden = LIST("/etc/node/secret");
	request.mount_sources = LIST("/etc");
	request.mount_targets = LIST("/run");
	request.volume_sources = LIST("/volumes/plain");
	request.volume_targets = LIST("/var/run/node");
	assert_string_equal(mounts("/run"), "ro:/run=/etc rw:/run/node=/volumes/plain");
	request.mount_sources = LIST("/etc", "/etc/node");
	request.mount_targets = LIST("/var/run", "/run/node");
	request.volume_sources.count = request.volume_targets.count = 0;
	assert_string_equal(mounts("/run"), "ro:/run=/etc ro:/run/node=/etc/node cover:/run/node "
	                                    "ro:/run/node/notes=/etc/node/notes");
}

static void mounts_must_not_meet_through_a_link(void **state)
{
	(void)state;
	input.image = &image;
	request.volume_sources = LIST("/volumes/plain", "/volumes/other");
	request.volume_targets = LIST("/run", "/var/run");
	refused("/run and /var/run are the same path");
	request.volume_sources.count = request.volume_targets.count = 1;
	request.mount_sources = LIST("/srv/site");
	request.mount_targets = LIST("/var/run");
	refused("/run and /var/run are the same path");
	request.volume_sources.count = request.volume_targets.count = 0;
	request.read_only = LIST("/run");
	refused("/run and /var/run are the same path");
	request.mount_sources.count = request.mount_targets.count = 0;
	request.writable = LIST("/var/run");
	refused("/run and /var/run are the same path");
}

static void some_mounts_may_meet(void **state)
{
	(void)state;
	input.image = &image;
	request.read_only = LIST("/bin", "/srv/site");
	request.volume_sources = LIST("/volumes/plain", "/volumes/other", "/volumes/other");
	request.volume_targets = LIST("/opt/site", "/run", "/var/run");
	assert_string_equal(mounts("/usr"), "ro:/usr/bin ro:/usr/bin");
	assert_string_equal(mounts("/srv"), "ro:/srv/site rw:/srv/site=/volumes/plain");
	assert_string_equal(mounts("/run"), "rw:/run=/volumes/other rw:/run=/volumes/other");
}

static void a_link_leads_to_the_same_rules_as_its_target(void **state)
{
	(void)state;
	input.image = &image;
	request.mount_sources = LIST("/etc/node/notes");
	request.mount_targets = LIST("/conf/hosts");
	assert_string_equal(mounts("/etc/hosts"), "ro:/etc/hosts=/etc/node/notes");
	request.mount_targets = LIST("/top");
	refused("has its own");
	request.mount_targets = LIST("/top/proc/sys");
	refused("has its own");
}

static void a_request_survives_its_order_file(void **state)
{
	struct buffer packed = BUFFER_EMPTY;
	const struct slice content = {"a\0b", 3};
	(void)state;
	request.user = (struct slice){"application", 3};
	request.writable = LIST("/a", "/12345678");
	request.template_files = (struct isolation_paths){&content, 1};
	request.ports[0] = (struct isolation_port){20000, 80};
	isolation_request_pack(&request, &packed);
	const struct isolation_request *read = isolation_request_unpack(packed.data);
	assert_string_equal(read->user.data, "app");
	assert_string_equal(read->image.data, "");
	assert_string_equal(read->writable.all[1].data, "/12345678");
	assert_string_equal(read->hidden.all[0].data, "/var/data");
	assert_true(slice_equal(read->template_files.all[0], content));
	assert_int_equal(read->ports[0].inner, 80);
	buffer_finish(&packed);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_sandbox_has_the_system_and_its_directory),
		CASE(hidden_paths_are_covered),
		CASE(a_second_name_in_an_image_is_covered_too),
		CASE(bad_paths_are_refused),
		CASE(a_strict_node_checks_the_real_name),
		CASE(only_a_writable_device_works),
		CASE(a_volume_does_not_hide_a_declared_path),
		CASE(volumes_nest_and_may_be_read_only),
		CASE(a_volume_replaces_the_system),
		CASE(targets_follow_the_links_of_the_image),
		CASE(a_template_replaces_a_file_of_the_host),
		CASE(the_memory_limit_is_visible),
		CASE(the_entry_point_takes_the_arguments_or_the_command),
		CASE(the_environment_has_defaults_and_no_secrets_of_the_node),
		CASE(an_image_gets_a_home_and_its_name_in_a_cluster_network),
		CASE(the_image_names_its_directory_and_stop_signal),
		CASE(only_a_runtime_makes_a_container),
		CASE(mounts_nest_and_keep_their_covers),
		CASE(a_link_of_the_image_does_not_lead_to_one_in_a_volume),
		CASE(a_cover_lies_on_a_mount_of_its_own_directory),
		CASE(only_the_mount_on_top_gets_a_cover),
		CASE(mounts_must_not_meet_through_a_link),
		CASE(some_mounts_may_meet),
		CASE(a_link_leads_to_the_same_rules_as_its_target),
		CASE(a_request_survives_its_order_file),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The life of the router's process; see router.h. Its working directory is that of overlay/protocol.h. Changes are
 * applied in rounds, one at a time, and all that happens during a round is taken up by the next. */
#include "overlay/router/router.h"

#include "net/jobs_watch.h"
#include "process/launch.h"
#include "overlay/router/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define TICK_MS 1000
#define VERIFY_MS 10000 /* the kernel reports changes of nftables, but not those of the older iptables */
#define SETTLE_MS 100   /* after such a report */

static struct {
	struct router router;
	struct kernel kernel; /* the thread's, during a round */
	struct jobs *thread;
	struct job job;
	struct kernel_round round; /* likewise */
	struct kernel_round last;  /* only its results */
	struct buffer map_text;
	struct error map_problem;
	int files;    /* inotify */
	int firewall; /* netlink */
	struct loop_timer *soon;
	struct loop_timer *tick;
	struct loop_timer *verify;
	bool verify_soon; /* its timer is set for a report */
	bool busy;
	bool changed;
	bool doubted; /* the next round verifies the host */
	bool stopping;
} state = {.last = {.tunnel = "none", .mtu = PLAIN_MTU - TUNNEL_OVERHEAD}};

/* --- The status --- */

static void write_status(const struct error *fatal)
{
	struct buffer text = BUFFER_EMPTY;
	struct buffer answering = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct error problem = fatal != NULL                  ? *fatal
	                       : state.map_problem.code != 0  ? state.map_problem
	                       : state.last.failure.code != 0 ? state.last.failure
	                                                      : state.last.problem;
	json_begin_object(&json, NULL);
	if (fatal == NULL) {
		json_write_uint(&json, ROUTER_GENERATION_KEY, ROUTER_GENERATION);
		json_write_uint(&json, "network_tasks", attachments_count(&state.router));
		json_write_string(&json, "network_tunnel", state.last.tunnel);
		json_write_uint(&json, "network_mtu", state.last.mtu);
		json_write_uint(&json, "network_peers", state.router.map.peer_count);
		json_write_uint(&json, "network_peers_reached", probes_summarize(&state.router, &problem));
		probes_list_answering(&state.router, &answering);
	}
	if (answering.size != 0)
		json_write_string(&json, ROUTER_ANSWERING_KEY, buffer_string(&answering));
	buffer_finish(&answering);
	json_write_string(&json, "network_problem", problem.text);
	json_end_object(&json);
	file_replace(AT_FDCWD, ROUTER_STATUS, buffer_slice(&text), 0600, FILE_ATOMIC);
	buffer_finish(&text);
}

void router_status_changed(struct router *router)
{
	loop_timer_set(state.soon, loop_now(router->loop));
}

/* --- Rounds --- */

void router_changed(struct router *router)
{
	state.changed = true;
	router_status_changed(router);
}

static void run_round(struct job *job)
{
	(void)job;
	kernel_apply(&state.kernel, &state.round);
}

static void end_round(struct job *job)
{
	(void)job;
	state.busy = false;
	attachments_end_round(&state.router, &state.round);
	/* A problem that only verifying finds must not vanish in the rounds between. */
	if (!state.round.verify && state.round.problem.code == 0 && state.last.problem.code == ERR_CONFLICT)
		state.round.problem = state.last.problem;
	state.last = state.round;
	probes_follow(&state.router, state.round.mtu, state.round.peers_changed);
	router_status_changed(&state.router);
}

static void begin_round(void)
{
	state.round = (struct kernel_round){.verify = state.doubted};
	state.changed = state.doubted = false;
	state.busy = true;
	network_map_parse(buffer_slice(&state.map_text), &state.round.view.map, NULL);
	attachments_begin_round(&state.router, &state.round);
	probes_find_silent(&state.router, &state.round.view.silent);
	state.job = (struct job){.run = run_round, .done = end_round};
	jobs_give(state.thread, &state.job);
}

static bool is_locked(const char *path)
{
	int lock = open(path, O_RDONLY | O_CLOEXEC);
	bool locked = lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) != 0;
	if (lock >= 0)
		close(lock);
	return locked;
}

/* The task of the ingress is not attached. It locks the directory of allocations while it runs. */
static bool is_needed(void)
{
	return !state.stopping &&
	       (attachments_count(&state.router) > 0 || (state.map_text.size != 0 && is_locked(ROUTER_DAEMON_LOCK)) ||
	        (state.router.map.has_ingress && is_locked("..")));
}

static void on_soon(void *context)
{
	struct router *router = context;
	if (!state.busy && !is_needed()) {
		loop_stop(router->loop);
		return;
	}
	if (!state.busy && state.changed)
		begin_round();
	write_status(NULL);
}

/* --- Events --- */

/* A map that cannot be read changes nothing. */
static void read_map(struct router *router)
{
	struct buffer text = BUFFER_EMPTY;
	struct network_map map;
	bool had_problem = state.map_problem.code != 0;
	state.map_problem = (struct error){0};
	if (file_read(ROUTER_MAP, SIZE_MAX, &text) != 0 && errno != ENOENT) {
		error_set(&state.map_problem, ERR_IO, "cannot read the network map: %s", strerror(errno));
	} else if (!slice_equal(buffer_slice(&text), buffer_slice(&state.map_text)) &&
	           network_map_parse(buffer_slice(&text), &map, &state.map_problem) == 0) {
		network_map_finish(&router->map);
		router->map = map;
		buffer_clear(&state.map_text);
		buffer_append_slice(&state.map_text, buffer_slice(&text));
		router_changed(router);
	}
	if (had_problem != (state.map_problem.code != 0))
		router_status_changed(router);
	buffer_finish(&text);
}

static void on_files(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	_Alignas(struct inotify_event) char events[4096];
	bool has_map = false;
	ssize_t size = read(state.files, events, sizeof events);
	for (ssize_t at = 0; at < size;) {
		const struct inotify_event *event = (const void *)(events + at);
		has_map = has_map || event->len == 0 || strcmp(event->name, ROUTER_MAP) == 0;
		at += (ssize_t)(sizeof *event + event->len);
	}
	if (has_map)
		read_map(context);
}

static void on_verify(void *context)
{
	struct router *router = context;
	state.doubted = true;
	state.verify_soon = false;
	router_changed(router);
	loop_timer_set(state.verify, loop_now(router->loop) + VERIFY_MS);
}

static void on_firewall(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	struct router *router = context;
	char byte;
	while (recv(state.firewall, &byte, 1, 0) >= 0 || errno == ENOBUFS)
		continue;
	if (!state.verify_soon)
		loop_timer_set(state.verify, loop_now(router->loop) + SETTLE_MS);
	state.verify_soon = true;
}

static void on_tick(void *context)
{
	struct router *router = context;
	attachments_expire(router);
	resolver_review(router);
	if (!state.busy && tunnel_has_died(&state.kernel.tunnel))
		router_changed(router);
	if (!is_needed())
		router_status_changed(router);
	loop_timer_set(state.tick, loop_now(router->loop) + TICK_MS);
}

static void on_stop(void *context)
{
	state.stopping = true;
	router_status_changed(context);
}

/* --- The process --- */

static void watch(int descriptor, loop_ready *ready, void *context)
{
	loop_watch_set(loop_watch_create(state.router.loop, descriptor, ready, context), true, false);
}

static int open_events(struct router *router, struct error *error)
{
	const struct sockaddr_nl changes = {.nl_family = AF_NETLINK, .nl_groups = 1U << (NFNLGRP_NFTABLES - 1)};
	if (loop_create(&router->loop) != 0 || jobs_create("network", &state.thread) != 0)
		return error_set(error, ERR_IO, "cannot start the router: %s", strerror(errno));
	state.files = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	if (state.files < 0 || inotify_add_watch(state.files, ".", IN_MOVED_TO | IN_DELETE) < 0)
		return error_set(error, ERR_IO, "cannot watch the network map (see the sysctls fs.inotify.*): %s",
		                 strerror(errno));
	state.firewall = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_NETFILTER);
	if (state.firewall < 0 || bind(state.firewall, (const void *)&changes, sizeof changes) != 0)
		return error_set(error, ERR_DENIED, "cannot use nftables: %s", strerror(errno));
	watch(state.files, on_files, router);
	watch(state.firewall, on_firewall, router);
	watch(jobs_descriptor(state.thread), jobs_on_ready, state.thread);
	state.soon = loop_timer_create(router->loop, on_soon, router);
	state.tick = loop_timer_create(router->loop, on_tick, router);
	state.verify = loop_timer_create(router->loop, on_verify, router);
	loop_signal_create(router->loop, SIGTERM, on_stop, router);
	return 0;
}

/* The status of a router that could not start stays, for the daemon and the monitors to report. So does that of one that
 * could not clean up, which makes the daemon start another. */
static int run(const char *directory)
{
	struct router *router = &state.router;
	struct error error = {0};
	int code = kernel_init(&state.kernel, directory, &error);
	router->namespaces = state.kernel.namespaces;
	if (code == 0)
		code = open_events(router, &error);
	if (code == 0)
		code = resolver_open(router, &error);
	if (code == 0)
		code = probes_open(router, &error);
	if (code == 0)
		code = attachments_open(router, &error);
	if (code != 0) {
		write_status(&error);
		if (access(ROUTER_MAP, F_OK) != 0)
			unlink(ROUTER_STATUS);
		return 1;
	}
	read_map(router);
	on_tick(router);
	on_verify(router);
	loop_run(router->loop);
	attachments_close(router);
	if (kernel_finish(&state.kernel, &error) != 0) {
		write_status(&error);
		return 1;
	}
	unlink(ROUTER_STATUS);
	return 0;
}

void router_main(int argc, char **argv)
{
	sigset_t none;
	if (argc != 3 || strcmp(argv[1], ROUTER_ARGUMENT) != 0)
		return;
	close_range(STDERR_FILENO + 1, ~0U, 0);
	umask(022);
	int lock = chdir(argv[2]) == 0 ? open(ROUTER_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
	if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) != 0)
		_exit(1);
	pid_t pid = fork();
	if (pid != 0)
		_exit(pid < 0);
	setsid();
	prctl(PR_SET_NAME, "clusterd-router");
	launch_reset_signals();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	launch_raise_files();
	_exit(run(argv[2]));
}

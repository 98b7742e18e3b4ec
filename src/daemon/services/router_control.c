/* See router_control.h. Maps are written and the router is started on a thread, one piece of work at a time. */
#include "daemon/services/router_control.h"

#include "base/json.h"
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "net/jobs_watch.h"
#include "os/file.h"
#include "os/log.h"
#include "overlay/ipv4.h"
#include "overlay/protocol.h"
#include "overlay/router/router.h"
#include "wire/crypto/tunnel_key.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK_MS 1000
#define LEAVING_CHECK_MS 50 /* a router that is cleaning up does not take the next map */
#define PORT_OFFSET 2       /* of the tunnel's default port from the node's */
#define STOP_MS 2000
#define SEED_FILE "key-seed"
#define STATUS_SIZE 2048

struct router_control {
	struct job job; /* first */
	struct loop *loop;
	void (*report)(void *context, const char *state, const char *problem, const char *answering);
	void *context;
	char *path;
	int directory; /* -1 until it is needed */
	int lock;
	struct buffer own_lines; /* of each map */
	uint16_t port;
	uint32_t loopback; /* the node's address, if it is one of those; otherwise 0 */
	char public_key[TUNNEL_KEY_TEXT_SIZE];
	struct jobs *thread;
	struct loop_watch *watch;
	struct loop_timer *timer;
	struct buffer map;
	bool unwritten; /* the file does not have `map` yet */
	bool busy;
	struct error failure; /* of the daemon's part */
	struct error logged;
	struct { /* the thread's, while it is busy */
		bool write;
		struct buffer map;
		struct error failure;
		bool needed;
		bool leaving;
		bool replaced; /* It has stopped a router that is too old. */
	} work;
};

/* --- Files --- */

static size_t read_file(const struct router_control *control, const char *name, void *ret_bytes, size_t size)
{
	ssize_t got = file_read_start(control->directory, name, ret_bytes, size);
	return got > 0 ? (size_t)got : 0;
}

static bool has_file(const struct router_control *control, const char *name)
{
	return faccessat(control->directory, name, F_OK, 0) == 0;
}

/* The key is not synced. If a power failure loses it, the node announces a new one. */
static bool load_key(struct router_control *control)
{
	unsigned char key[TUNNEL_KEY_BYTES];
	char text[TUNNEL_KEY_TEXT_SIZE];
	if (read_file(control, SEED_FILE, key, sizeof key) != sizeof key &&
	    (getrandom(key, sizeof key, 0) != sizeof key ||
	     file_replace(control->directory, SEED_FILE, (struct slice){(const char *)key, sizeof key}, 0600,
	                  FILE_ATOMIC) != 0))
		return false;
	tunnel_key_format(key, text);
	if (file_replace(control->directory, ROUTER_KEY, slice_of(text), 0600, FILE_ATOMIC) != 0)
		return false;
	errno = ENOTSUP;
	return tunnel_key_public(key, control->public_key);
}

/* Returns the status of the router as a JSON object, or an empty one. */
static struct slice read_status(const struct router_control *control, char text[STATUS_SIZE])
{
	struct slice status = {text,
	                       control->directory >= 0 ? read_file(control, ROUTER_STATUS, text, STATUS_SIZE) : 0};
	return json_check(status, NULL) == 0 && json_kind(status) == JSON_OBJECT ? status : SLICE("{}");
}

/* --- The thread --- */

static bool router_runs(const struct router_control *control)
{
	int lock = openat(control->directory, ROUTER_LOCK, O_RDONLY | O_CLOEXEC);
	bool runs = lock >= 0 && flock(lock, LOCK_SH | LOCK_NB) != 0;
	if (lock >= 0) {
		flock(lock, LOCK_UN); /* another thread may have forked */
		close(lock);
	}
	return runs;
}

static void start_router(struct router_control *control)
{
	char *argv[] = {(char *)(uintptr_t)"clusterd", (char *)(uintptr_t)ROUTER_ARGUMENT, control->path, NULL};
	const char *search = getenv("PATH");
	char *env[] = {mem_format("PATH=%s", search != NULL ? search : ""), NULL};
	posix_spawn_file_actions_t actions;
	pid_t pid = 0;
	posix_spawn_file_actions_init(&actions);
	for (int i = 0; i <= STDERR_FILENO; i++)
		posix_spawn_file_actions_addopen(&actions, i, "/dev/null", O_RDWR, 0);
	int failure = posix_spawn(&pid, "/proc/self/exe", &actions, NULL, argv, env);
	if (failure != 0)
		error_set(&control->work.failure, ERR_IO, "cannot start the router: %s", strerror(failure));
	while (failure == 0 && waitpid(pid, NULL, 0) < 0 && errno == EINTR)
		continue;
	posix_spawn_file_actions_destroy(&actions);
	mem_free(env[0]);
}

/* A router outlives an upgrade, so that no connection breaks. So one of release 0.4 may still run, which cannot follow
 * today's maps. */
static bool router_is_too_old(const struct router_control *control)
{
	char text[STATUS_SIZE];
	struct slice status = read_status(control, text);
	struct slice value;
	return json_member(status, SLICE("network_mtu"), &value) &&
	       !json_member(status, SLICE(ROUTER_GENERATION_KEY), &value);
}

/* It cleans up and exits. The monitors then attach their tasks to the next one. */
static void stop_router(const struct router_control *control)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	struct ucred router = {0};
	snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/" ROUTER_SOCKET, control->directory);
	int connection = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (connection < 0)
		return;
	if (connect(connection, (const void *)&address, sizeof address) == 0 &&
	    getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &router, &(socklen_t){sizeof router}) == 0 &&
	    router.pid > 0 && kill(router.pid, SIGTERM) == 0) {
		/* It must not refuse a task of the new map first. It closes the connection when it exits. */
		poll(&(struct pollfd){.fd = connection, .events = POLLIN}, 1, STOP_MS);
	}
	close(connection);
}

/* A status without a router is that of one that was killed. The next one removes what it has left on the host. */
static void run_work(struct job *job)
{
	struct router_control *control = (struct router_control *)job;
	control->work.replaced = control->work.map.size != 0 && router_runs(control) && router_is_too_old(control);
	if (control->work.replaced)
		stop_router(control);
	if (control->work.write && control->work.map.size == 0)
		unlinkat(control->directory, ROUTER_MAP, 0);
	else if (control->work.write &&
	         file_replace(control->directory, ROUTER_MAP, buffer_slice(&control->work.map), 0600, FILE_ATOMIC) != 0)
		error_set(&control->work.failure, ERR_IO, "cannot write %s/" ROUTER_MAP ": %s", control->path,
		          strerror(errno));
	bool has_map = has_file(control, ROUTER_MAP);
	control->work.needed = has_map || has_file(control, ROUTER_STATUS);
	control->work.leaving = false;
	if (control->work.needed && !router_runs(control))
		start_router(control);
	else
		control->work.leaving = has_map && !has_file(control, ROUTER_SOCKET);
}

/* --- The loop --- */

static void find_problem(const struct router_control *control, struct slice status, struct buffer *out)
{
	struct slice value;
	if (control->failure.code != 0)
		buffer_append_string(out, control->failure.text);
	else if (json_member(status, SLICE("network_problem"), &value) && json_kind(value) == JSON_STRING)
		json_unquote(out, value);
}

static void report_status(struct router_control *control)
{
	char text[STATUS_SIZE];
	struct buffer problem = BUFFER_EMPTY;
	struct slice status = read_status(control, text);
	struct buffer answering = BUFFER_EMPTY;
	struct slice tunnel;
	struct slice value;
	char state[48];
	find_problem(control, status, &problem);
	const char *kind = !json_member(status, SLICE("network_tunnel"), &tunnel) ? ""
	                   : slice_is(tunnel, "\"none\"")                         ? "local"
	                   : slice_is(tunnel, "\"kernel\"")                       ? "wireguard"
	                                                                          : "wireguard-go";
	snprintf(state, sizeof state, "%s%s", kind,
	         problem.size == 0 ? ""
	         : kind[0] != '\0' ? " (problem)"
	                           : "problem");
	if (json_member(status, SLICE(ROUTER_ANSWERING_KEY), &value) && json_kind(value) == JSON_STRING)
		json_unquote(&answering, value);
	if (control->report != NULL)
		control->report(control->context, state, buffer_string(&problem), buffer_string(&answering));
	buffer_finish(&answering);
	if (strcmp(buffer_string(&problem), control->logged.text) != 0) {
		log_write(problem.size != 0 ? LOG_WARNING : LOG_INFO, "network", "%s",
		          problem.size != 0 ? problem.data : "the problem is over");
		error_set(&control->logged, ERR_IO, "%s", problem.data);
	}
	buffer_finish(&problem);
}

static void end_work(struct job *job)
{
	struct router_control *control = (struct router_control *)job;
	msec now = loop_now(control->loop);
	control->busy = false;
	control->failure = control->work.failure;
	buffer_finish(&control->work.map);
	if (control->work.replaced)
		log_write(LOG_WARNING, "network", "replacing the router of release 0.4; connections may break");
	report_status(control);
	if (control->unwritten)
		loop_timer_set(control->timer, now);
	else if (control->work.needed || control->failure.code != 0)
		loop_timer_set(control->timer, now + (control->work.leaving ? LEAVING_CHECK_MS : CHECK_MS));
	control->unwritten = control->unwritten || (control->work.write && control->failure.code != 0);
}

static bool open_all(struct router_control *control)
{
	if (control->directory < 0 && (mkdir(control->path, 0700) == 0 || errno == EEXIST))
		control->directory = open(control->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (control->directory >= 0 && control->lock < 0)
		control->lock = openat(control->directory, ROUTER_DAEMON_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	/* The router tests this lock for an instant. */
	bool opened = control->lock >= 0 && flock(control->lock, LOCK_EX) == 0 &&
	              (control->public_key[0] != '\0' || load_key(control)) &&
	              (control->thread != NULL || jobs_create("network", &control->thread) == 0);
	if (!opened) {
		error_set(&control->failure, ERR_IO, "cannot prepare %s: %s", control->path, strerror(errno));
		return false;
	}
	if (control->watch == NULL) {
		control->watch = jobs_watch(control->loop, control->thread);
	}
	return true;
}

static void begin_work(void *context)
{
	struct router_control *control = context;
	if (control->busy)
		return;
	if (control->watch == NULL && !open_all(control)) {
		report_status(control);
		loop_timer_set(control->timer, loop_now(control->loop) + CHECK_MS);
		return;
	}
	control->work.write = control->unwritten;
	control->work.failure = (struct error){0};
	if (control->unwritten && control->map.size != 0) {
		buffer_append_slice(&control->work.map, buffer_slice(&control->own_lines));
		buffer_append_slice(&control->work.map, buffer_slice(&control->map));
	}
	control->unwritten = false;
	control->busy = true;
	control->job = (struct job){.run = run_work, .done = end_work};
	jobs_give(control->thread, &control->job);
}

const char *router_control_set_map(struct router_control *control, struct slice map, const char *dns,
                                   uint16_t *ret_port)
{
	if (map.size == 0 && control->directory < 0)
		return NULL;
	buffer_finish(&control->map);
	if (map.size != 0)
		buffer_format(&control->map, "daemon %u " IPV4_FORMAT " %s\n", control->port,
		              IPV4_ARGS(control->loopback), dns != NULL ? dns : "-");
	buffer_append_slice(&control->map, map);
	control->unwritten = true;
	if (control->watch == NULL)
		open_all(control);
	loop_timer_set(control->timer, loop_now(control->loop));
	*ret_port = control->port;
	return map.size != 0 && control->public_key[0] != '\0' ? control->public_key : NULL;
}

void router_control_add_endpoint(struct router_control *control, uint16_t port)
{
	buffer_format(&control->own_lines, "endpoint %u 127.0.0.1\n", port);
	if (control->map.size == 0)
		return;
	control->unwritten = true;
	loop_timer_set(control->timer, loop_now(control->loop));
}

void router_control_status(const struct router_control *control, struct buffer *out)
{
	char text[STATUS_SIZE];
	struct slice status = read_status(control, text);
	struct buffer problem = BUFFER_EMPTY;
	struct json_iterator members;
	struct slice key;
	struct slice value;
	json_iterate(&members, status);
	while (json_next(&members, &key, &value)) {
		if (!slice_is(key, "network_problem") && !slice_is(key, ROUTER_ANSWERING_KEY))
			buffer_format(out, ",\"%.*s\":%.*s", SLICE_ARGS(key), SLICE_ARGS(value));
	}
	find_problem(control, status, &problem);
	if (problem.size != 0 || json_count(status) != 0) {
		buffer_append_string(out, ",\"network_problem\":");
		json_quote(out, buffer_slice(&problem));
	}
	buffer_finish(&problem);
}

/* --- Its life --- */

/* Returns the address if it is a loopback address, and otherwise 0. */
static uint32_t add_endpoint(struct router_control *control, const char *listener)
{
	uint32_t address = 0;
	const char *colon = listener != NULL ? strrchr(listener, ':') : NULL;
	if (colon == NULL)
		return 0;
	const char *scheme = strstr(listener, "://");
	const char *host = scheme != NULL ? scheme + strlen("://") : listener;
	if (slice_is((struct slice){host, (size_t)(colon - host)}, "localhost"))
		address = IPV4_LOOPBACK;
	else if (!ipv4_parse((struct slice){host, (size_t)(colon - host)}, &address) || !ipv4_is_loopback(address))
		return 0;
	buffer_format(&control->own_lines, "endpoint %s " IPV4_FORMAT "\n", colon + 1, IPV4_ARGS(address));
	return address;
}

/* The tasks of a node that only this machine can reach are not offered to other machines either. */
struct router_control *router_control_create(struct loop *loop, const struct router_options *options)
{
	struct router_control *control = mem_zero(sizeof *control);
	char *root = realpath(options->tasks_directory, NULL);
	long node_port = strtol(strrchr(options->node, ':') + 1, NULL, 10);
	control->loop = loop;
	control->report = options->report;
	control->context = options->context;
	control->path = mem_format("%s/" ROUTER_DIRECTORY, root != NULL ? root : options->tasks_directory);
	control->directory = control->lock = -1;
	control->port = options->port != 0 ? options->port : (uint16_t)((node_port + PORT_OFFSET - 1) % UINT16_MAX + 1);
	control->timer = loop_timer_create(loop, begin_work, control);
	if (options->mtu != 0)
		buffer_format(&control->own_lines, "mtu %u\n", options->mtu);
	control->loopback = add_endpoint(control, options->node);
	add_endpoint(control, options->http);
	add_endpoint(control, options->dns);
	free(root);
	control->directory = open(control->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (control->directory >= 0 && (has_file(control, ROUTER_MAP) || has_file(control, ROUTER_STATUS))) {
		loop_timer_set(control->timer, loop_now(loop));
	} else if (control->directory >= 0) {
		close(control->directory);
		control->directory = -1;
	}
	return control;
}

void router_control_destroy(struct router_control *control)
{
	if (control == NULL)
		return;
	control->report = NULL;
	loop_watch_destroy(control->watch);
	jobs_destroy(control->thread);
	if (control->unwritten && control->map.size == 0)
		unlinkat(control->directory, ROUTER_MAP, 0);
	loop_timer_destroy(control->timer);
	if (control->lock >= 0)
		close(control->lock);
	if (control->directory >= 0)
		close(control->directory);
	buffer_finish(&control->own_lines);
	buffer_finish(&control->map);
	mem_free(control->path);
	mem_free(control);
}

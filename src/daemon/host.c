#include "daemon/host_internal.h"

#include "base/memory.h"
#include "process/init.h"
#include "daemon/notify.h"
#include "daemon/signals.h"
#include "daemon/storage/catalog_name.h"
#include "store/room.h"
#include "process/unix_user.h"
#include "records/node_tags.h"
#include "records/personal_job.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define IDLE_MS 500
#define RESTART_MS 1000
#define SUCCESSORS_MS 500
#define ROOM_MS 5000 /* tasks and other programs fill the disk, too */

/* --- turns --------------------------------------------------------------------------------------------------------- */

static void say_ready(struct host *host)
{
	host->ready_said = true;
	log_write(LOG_INFO, "node", "%s is ready on %s (data in %s)", host->config->name, network_address(host->network),
	          host->config->data_dir);
}

/* A timer that is set too early costs one turn for nothing, setting it costs a system call: so it is only ever set earlier. */
static void set_node_timer(struct host *host)
{
	msec deadline = node_deadline(host->node);
	if (deadline >= host->node_due_at)
		return;
	host->node_due_at = deadline;
	loop_timer_set(host->node_timer, deadline);
}

/* Gossip causes several turns in each second, so this needs no timer. */
static void review_successors(struct host *host)
{
	const char *listed[PLACES_MAX];
	if (host->successors.delay == 0 || host->stopping || loop_now(host->loop) < host->next_successor_review)
		return;
	host->next_successor_review = loop_now(host->loop) + SUCCESSORS_MS;
	const struct places *places = discovery_complete_answer(host->discovery);
	if (places == nullptr)
		return;
	for (size_t i = 0; i < places->count; i++)
		listed[i] = places->places[i].address;
	const char *removed = successors_review(&host->successors, host->node, listed, places->count);
	if (removed != nullptr)
		log_write(LOG_INFO, "discovery", "removed the member %s, which a new node has replaced", removed);
}

static void turn_end(void *context)
{
	struct host *host = context;
	upkeep_turn(&host->upkeep);
	host_report_copies(host);
	review_successors(host);
	node_turn(host->node);
	file_keeper_turn(host->file_keeper);
	tidings_turn(&host->tidings, host->node);
	if (!host->ready_said && node_ready(host->node))
		say_ready(host);
	if (host->stopping && (host->drain_is_over || node_quiet(host->node)) && copy_checks_hand_over(host->copy_checks))
		loop_stop(host->loop);
	set_node_timer(host);
	if (node_applies(host->node))
		loop_pause_ask(host->apply_pause);
	peers_set_reading(network_peers(host->network), !node_behind(host->node));
	service_read_workers(network_service(host->network), !node_workers_wait(host->node));
	if (!host->sweep_set && service_counts(network_service(host->network))->connections > 0) {
		host->sweep_set = true;
		loop_timer_set(host->sweep_timer, loop_now(host->loop) + SERVICE_HELLO_MS);
	}
	if (!host->idle_set && (disk_wants_idle(host->disk) || upkeep_refuses(&host->upkeep))) {
		host->idle_set = true;
		loop_timer_set(host->idle_timer, loop_now(host->loop) + IDLE_MS);
	}
}

static void apply(void *context)
{
	struct host *host = context;
	long long started = host_now_us(host);
	node_apply(host->node);
	histogram_add(&host->apply_times, host_now_us(host) - started);
}

/* The end of this turn does what follows from it. */
static void applied(void *context)
{
	(void)context;
}

/* The end of this turn does what is due. */
static void node_due(void *context)
{
	((struct host *)context)->node_due_at = MSEC_NEVER;
}

/* Some time after something was written; when nothing happens, only the disk's room is looked at now and then. */
static void idle_due(void *context)
{
	struct host *host = context;
	host->idle_set = false;
	if (!host_catalog_intact(host))
		return;
	disk_idle(host->disk);
	upkeep_room(&host->upkeep);
	host_review_faults(host);
	spare_memory_review(&host->spare, loop_now(host->loop));
	tidings_look(&host->tidings, host->node, loop_now(host->loop));
	loop_timer_set(host->idle_timer, loop_now(host->loop) + ROOM_MS);
}

static void sweep_due(void *context)
{
	struct host *host = context;
	host->sweep_set = false;
	service_sweep(network_service(host->network));
}

/* --- signals ------------------------------------------------------------------------------------------------------- */

static void drain_over(void *context)
{
	struct host *host = context;
	log_write(LOG_WARNING, "node", "calls are still running after %lld ms; stopping them, they will be retried",
	          (long long)host->config->drain_timeout);
	host->drain_is_over = true;
}

static void asked_to_stop(void *context)
{
	struct host *host = context;
	if (host->stopping) {
		loop_stop(host->loop);
		return;
	}
	host->stopping = true;
	notify_service_manager("STOPPING=1");
	log_write(LOG_INFO, "node", "stopping: accepting no new calls, waiting up to %lld ms for running calls",
	          (long long)host->config->drain_timeout);
	if (init_is_running())
		node_tasks_end_with_daemon(host->node);
	else if (service_manager_shuts_down())
		node_machine_shuts_down(host->node);
	node_drain(host->node);
	loop_timer_set(host->drain_timer, loop_now(host->loop) + host->config->drain_timeout);
}

static void asked_to_reload(void *context)
{
	struct host *host = context;
	struct error error = {0};
	int code = config_reload(host->config, &error);
	if (code == 0)
		code = node_tag(host->node, host->config->tags, &error);
	if (code != 0)
		log_write(LOG_ERROR, "config", "%s", error.text);
	else if (host->config->config_file != NULL)
		log_write(LOG_INFO, "config",
		          "reloaded log_level and tag from %s; other options take effect after a restart",
		          host->config->config_file);
	log_set_level(host->config->log_level);
	node_set_isolation_level(host->node, host_isolation_level(host));
	doctor_review(host->doctor);
	network_check_secret(host->network);
	http_reload_certificate(host->http);
	notify_service_manager("READY=1");
}

static void signalled(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	struct host *host = context;
	int number = signals_take(host->signals);
	if (number == SIGHUP)
		asked_to_reload(host);
	else if (number != 0)
		asked_to_stop(host);
}

/* --- its life ------------------------------------------------------------------------------------------------------ */

/* Root can become any user. Any other node runs only the personal jobs of its own user. */
static void announce_people(const struct host *host)
{
	struct arena arena = {0};
	const char *people = host->config->sandbox_strict ? NULL : geteuid() == 0 ? ANY_PERSON : unix_user_own_name(&arena);
	bool is_valid = people != NULL && (geteuid() == 0 || personal_check_owner(slice_of(people), NULL) == 0);
	node_set_people(host->node, is_valid ? people : "");
	arena_finish(&arena);
}

static void announce_isolation(const struct host *host)
{
	const char *obstacle = host->isolation.obstacle;
	if (obstacle != NULL)
		log_write(LOG_INFO, "node",
		          "this node cannot isolate work, so it runs only what `admin` has registered: %s", obstacle);
	node_set_admin_only(host->node, obstacle != NULL);
}

static void host_watch(struct host *host)
{
	host->node_timer = loop_timer_create(host->loop, node_due, host);
	host->apply_pause = loop_pause_create(host->loop, apply, applied, host);
	host->idle_timer = loop_timer_create(host->loop, idle_due, host);
	host->protect_timer = loop_timer_create(host->loop, host_protect_disk, host);
	if (host->config->protect_disk)
		loop_timer_set(host->protect_timer, loop_now(host->loop));
	node_set_input_room(host->node, programs_input_room(host->programs));
	announce_people(host);
	announce_isolation(host);
	host->sweep_timer = loop_timer_create(host->loop, sweep_due, host);
	host->drain_timer = loop_timer_create(host->loop, drain_over, host);
	host->signal_watch = loop_watch_create(host->loop, host->signals, signalled, host);
	loop_watch_set(host->signal_watch, true, false);
	signals_hold_stop();
	loop_at_turn_end(host->loop, turn_end, host);
}

/* DISTURBED: another program changed or locked the catalog, or a new node needs another address. The next start deals with that.
 * WAITING: that start has to be repeated. */
enum ending { ENDED_UNOPENED, ENDED_WITHOUT_ROOM, ENDED_DISTURBED, ENDED_WAITING, ENDED_FOR_GOOD };

/* What goes from one node of a process to the next. */
struct daemon_state {
	struct config *config;
	int signals;
	struct disk_filler *fillers;
	bool has_catalog;   /* the data directory had one at some time */
	struct stat socket; /* as the last node left it; no socket: there was none yet */
};

/* Who was let in by the mode or the group of the socket, as the service does it once after the start, is not locked out by the next one. */
static void let_in_again(const struct host *host, const struct stat *before)
{
	if (!S_ISSOCK(before->st_mode))
		return;
	if (lchown(host->socket_path, (uid_t)-1, before->st_gid) != 0 || chmod(host->socket_path, before->st_mode & ACCESSPERMS) != 0)
		log_write(LOG_WARNING, "node",
		          "cannot restore the group and mode of %s, so only this user can connect: %s",
		          host->socket_path, strerror(errno));
}

/* Not all that fails on a full disk says so: SQLite does not when it cannot make a file. */
static bool failed_without_room(const struct host *host)
{
	return host->failure.code == ERR_NO_SPACE || (host->failure.code == ERR_IO && disk_free_space(host->disk) == 0);
}

/* One node, from what is on the disk to its end; nothing of it is kept. The code of `error` is 0 when it was stopped as asked. */
static enum ending live(struct daemon_state *state, struct error *error)
{
	struct config *config = state->config;
	struct host host = {.config = config, .signals = state->signals, .lock = -1, .node_due_at = MSEC_NEVER};
	enum ending ending = ENDED_UNOPENED;
	host.fillers = &state->fillers;
	host.socket_path = mem_format("%s/clusterd.sock", config->data_dir);
	error->code = host_open(&host, error);
	if (error->code == 0) {
		state->has_catalog = true;
		let_in_again(&host, &state->socket);
		host_watch(&host);
		node_start(host.node);
		doctor_start(host.doctor);
		discovery_start(host.discovery);
		extensions_start(host.extensions, buffer_slice(&config->extensions), buffer_slice(&config->extension_options));
		notify_service_manager("READY=1"); /* it can be asked; a leader may take until others are started */
		if (host.failure.code != ERR_BUSY) /* discovery_start may already have asked for a restart */
			loop_run(host.loop);
		node_settle(host.node); /* unless it has failed: a start is quicker then, no more */
		host_announce_damage(&host);
		host_record_refusal(&host);
		*error = host.failure;
		if (lstat(host.socket_path, &state->socket) != 0)
			state->socket.st_mode = 0;
		ending = !host.stopping && failed_without_room(&host) ? ENDED_WITHOUT_ROOM : ENDED_FOR_GOOD;
		if (ending == ENDED_WITHOUT_ROOM)
			disk_users_note_filler(host.disk_users, loop_now(host.loop), host.fillers);
		if (!host.stopping && error->code != 0 && (error->code == ERR_BUSY || catalog_foreign_write(host.catalog)))
			ending = ENDED_DISTURBED;
	} else if (error->code == ERR_BUSY && host.disk != NULL && host.loop == NULL) { /* from data_dir_open */
		ending = ENDED_WAITING;
	}
	host_close(&host);
	return ending;
}

/* Who makes room may move the directory, or unmount it. A start would make a new node there, and maybe a new cluster. */
static int check_still_there(struct daemon_state *state, struct error *error)
{
	char *path = catalog_name_path(state->config->data_dir);
	char *log = mem_format("%s/log", state->config->data_dir); /* with it, a start repairs a lost catalog */
	int code = 0;
	if (access(log, F_OK) == 0 || access(path, F_OK) == 0)
		state->has_catalog = true;
	else if (state->has_catalog)
		code = error_set(error, ERR_NOT_FOUND,
		                 "%s: %s; restart clusterd when its data directory is available again", path,
		                 strerror(errno));
	mem_free(log);
	mem_free(path);
	return code;
}

/* Starts nodes until one has lived, or cannot for another reason than its disk. Whether there is room only a start can tell: it may
 * end a task that has filled the disk, and a quota is not seen in what is free. */
static enum ending live_again(struct daemon_state *state, enum ending ending, struct error *error)
{
	const struct config *config = state->config;
	struct error said = {0};
	do {
		bool news = strcmp(error->text, said.text) != 0;
		if (news && (ending == ENDED_DISTURBED || ending == ENDED_WAITING))
			log_write(LOG_ERROR, "node", "%s; the node is down and will restart", error->text);
		else if (news)
			log_write(LOG_ERROR, "node",
			          "%s; the node is down and will restart when disk space is available in %s",
			          error->text, config->data_dir);
		said = *error;
		*error = (struct error){0};
		if (signals_await_stop(RESTART_MS) || check_still_there(state, error) != 0)
			return ENDED_FOR_GOOD;
		while (waitpid(-1, NULL, WNOHANG) > 0) /* the children of the last one */
			continue;
		ending = live(state, error);
	} while (ending == ENDED_WAITING || (ending == ENDED_UNOPENED && (error->code == ERR_NO_SPACE || error->code == ERR_IO)));
	return ending;
}

static bool start_lacked_room(const char *directory, const struct error *error)
{
	struct statvfs disk;
	return error->code == ERR_NO_SPACE || (error->code == ERR_IO && statvfs(directory, &disk) == 0 &&
	                                       (room_bytes(&disk) == 0 || (disk.f_files > 0 && disk.f_favail == 0)));
}

int host_run(struct config *config, struct error *error)
{
	struct daemon_state state = {.config = config, .signals = signals_open()};
	if (state.signals < 0)
		return error_set(error, ERR_IO, "cannot watch for signals: %s", strerror(errno));
	check_still_there(&state, error); /* only notes what is there */
	enum ending ending = live(&state, error);
	if (ending == ENDED_UNOPENED && start_lacked_room(config->data_dir, error))
		ending = ENDED_WITHOUT_ROOM;
	while (ending != ENDED_UNOPENED && ending != ENDED_FOR_GOOD)
		ending = live_again(&state, ending, error);
	while (state.fillers != NULL)
		mem_free(disk_fillers_take(&state.fillers, state.fillers->key));
	close(state.signals);
	return error->code;
}

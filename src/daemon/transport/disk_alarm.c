/* See disk_alarm.h. */
#include "daemon/transport/disk_alarm.h"

#include "base/memory.h"
#include "daemon/transport/peers_internal.h"
#include "net/jobs.h"
#include "records/node_faults.h"
#include "wire/crypto/sealer.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define WAITS_MAX 64
#define SWITCHES "\nvoluntary_ctxt_switches:"

/* A thread whose number of context switches is unchanged has not run in between. */
struct waits {
	struct wait {
		uint64_t thread, switches;
	} all[WAITS_MAX];
	size_t count;
};

struct server {
	struct address address;
	uint64_t recipient;
};

struct disk_alarm {
	struct job job; /* runs until `stop` is readable */
	int stop;
	struct jobs *thread;
	struct datagram_socket *socket;
	uint64_t id, sender;
	pthread_mutex_t lock; /* of all that follows */
	struct secret *secret;
	uint64_t revision;
	struct sealer *sealer;
	struct server *servers;
	size_t server_count, server_capacity;
};

static bool is_waiting(DIR *threads, const char *name, struct wait *ret_wait)
{
	char text[8192];
	snprintf(text, sizeof text, "%s/status", name);
	int file = name[0] != '.' ? openat(dirfd(threads), text, O_RDONLY | O_CLOEXEC) : -1;
	if (file < 0)
		return false;
	ssize_t size = read(file, text, sizeof text - 1);
	close(file);
	text[size > 0 ? size : 0] = '\0';
	const char *switches = strstr(text, SWITCHES);
	if (switches == NULL || strstr(text, "\nState:\tD") == NULL)
		return false;
	*ret_wait = (struct wait){strtoull(name, NULL, 10), strtoull(switches + strlen(SWITCHES), NULL, 10)};
	return true;
}

/* Replaces the waits with the present ones. Returns whether one of them is the same. */
static bool wait_lasts(struct waits *waits)
{
	const struct waits before = *waits;
	DIR *threads = opendir("/proc/self/task");
	bool lasts = false;
	waits->count = 0;
	if (threads == NULL)
		return false;
	for (const struct dirent *entry; waits->count < WAITS_MAX && (entry = readdir(threads)) != NULL;) {
		struct wait wait;
		if (!is_waiting(threads, entry->d_name, &wait))
			continue;
		waits->all[waits->count++] = wait;
		for (size_t i = 0; i < before.count; i++)
			lasts = lasts ||
			        (before.all[i].thread == wait.thread && before.all[i].switches == wait.switches);
	}
	closedir(threads);
	return lasts;
}

static void tell_servers(struct disk_alarm *alarm)
{
	struct buffer sealed = BUFFER_EMPTY;
	char message[DISK_ALARM_SIZE + 1];
	snprintf(message, sizeof message, DISK_ALARM_PREFIX "%016" PRIx64, alarm->id);
	for (size_t i = 0; i < alarm->server_count; i++) {
		buffer_clear(&sealed);
		sealer_append(alarm->sealer, alarm->servers[i].recipient, slice_of(message), &sealed);
		datagram_send(alarm->socket, &alarm->servers[i].address, buffer_slice(&sealed));
	}
	buffer_finish(&sealed);
}

static void watch(struct job *job)
{
	struct disk_alarm *alarm = (struct disk_alarm *)job;
	struct waits waits = {0};
	struct pollfd stop = {.fd = alarm->stop, .events = POLLIN};
	/* A relative timeout, because one at an absolute time ends at once under libfaketime. */
	for (int woken = 0; woken <= 0; woken = poll(&stop, 1, DISK_ALARM_SECONDS * 1000)) {
		if (woken < 0 || !wait_lasts(&waits))
			continue;
		pthread_mutex_lock(&alarm->lock);
		tell_servers(alarm);
		pthread_mutex_unlock(&alarm->lock);
	}
}

static void watch_done(struct job *job)
{
	(void)job;
}

static void add_server(struct disk_alarm *alarm, struct peers *peers, const char *address)
{
	struct address addresses[ADDRESS_CHOICES];
	struct error error;
	size_t count;
	if (link_resolve(peers, address, addresses, &count, &error) <= 0)
		return;
	mem_grow(alarm->servers, alarm->server_capacity, alarm->server_count + count);
	for (size_t i = 0; i < count; i++)
		alarm->servers[alarm->server_count++] = (struct server){addresses[i], sealer_recipient(address)};
}

void disk_alarm_update(struct disk_alarm *alarm, struct peers *peers)
{
	pthread_mutex_lock(&alarm->lock);
	alarm->server_count = 0;
	for (const struct peer *peer = peers->members; peer != NULL; peer = peer->hh.next) {
		if (peer->path.member.live && peer->path.member.server)
			add_server(alarm, peers, peer->address);
	}
	bool is_needed = alarm->server_count > 0;
	if (is_needed)
		add_server(alarm, peers, peers->address); /* this node may lead, with its event loop still running */
	if (is_needed && (alarm->sealer == NULL || alarm->revision != secret_revision(peers->self.secret))) {
		sealer_destroy(alarm->sealer);
		secret_destroy(alarm->secret);
		alarm->secret = secret_copy(peers->self.secret);
		alarm->revision = secret_revision(peers->self.secret);
		alarm->sealer = sealer_create(alarm->secret, alarm->sender++, "");
	}
	pthread_mutex_unlock(&alarm->lock);
	if (is_needed && alarm->stop < 0)
		alarm->stop = eventfd(0, EFD_CLOEXEC);
	if (alarm->stop >= 0 && alarm->thread == NULL && jobs_create("disk-alarm", &alarm->thread) == 0)
		jobs_give(alarm->thread, &alarm->job);
}

struct disk_alarm *disk_alarm_create(struct datagram_socket *socket, uint64_t id, uint64_t sender)
{
	struct disk_alarm *alarm = mem_alloc(sizeof *alarm);
	*alarm = (struct disk_alarm){
		.job = {.run = watch, .done = watch_done}, .socket = socket, .id = id, .sender = sender, .stop = -1};
	pthread_mutex_init(&alarm->lock, NULL);
	return alarm;
}

void disk_alarm_destroy(struct disk_alarm *alarm)
{
	if (alarm == NULL)
		return;
	if (alarm->stop >= 0) {
		eventfd_write(alarm->stop, 1);
		jobs_destroy(alarm->thread);
		close(alarm->stop);
	}
	pthread_mutex_destroy(&alarm->lock);
	sealer_destroy(alarm->sealer);
	secret_destroy(alarm->secret);
	mem_free(alarm->servers);
	mem_free(alarm);
}

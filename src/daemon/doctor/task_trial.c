/* See task_trial.h. Only a process with one thread can isolate a command, so the daemon executes itself. That process
 * takes the place of the supervisor, and for the router that of the daemon. It prints why the trial has failed. */
#include "daemon/doctor/task_trial.h"

#include "base/memory.h"
#include "daemon/services/node_isolation.h"
#include "executor/files/file_io.h"
#include "executor/tasks/volume_files.h"
#include "net/address.h"
#include "overlay/ipv4.h"
#include "overlay/protocol.h"
#include "process/program.h"
#include "overlay/router/router.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define TRIAL_ARGUMENT "--trial" /* followed by the directory, and "network" or "sandbox" */
#define TIME_LIMIT_MS 15000
#define ROUTER_FILE(name) ROUTER_DIRECTORY "/" name
/* 198.18.0.0/15 is reserved for tests. The nodes of one machine take different parts of it, by their process ids. */
#define RANGE_FIRST 0xc6120000U
#define RANGE_PARTS 16384U

/* ---- In the daemon ---- */

void task_trial_init(struct task_trial *trial, const struct config *config, const char *node_address)
{
	struct arena arena = {0};
	struct isolation_request request;
	const struct isolation_policy policy = node_isolation_policy(config, &arena);
	isolation_choose(&policy, &(struct isolation_settings){.sandbox = SANDBOX_ON}, &arena, &request, NULL);
	request.node_address = slice_of(node_address);
	*trial = (struct task_trial){.directory = mem_format("%s/doctor", config->data_dir)};
	isolation_request_pack(&request, &trial->request);
	arena_finish(&arena);
}

void task_trial_finish(struct task_trial *trial)
{
	buffer_finish(&trial->request);
	mem_free(trial->directory);
}

int task_trial_run(const struct task_trial *trial, bool in_network, struct error *error)
{
	const char *place = in_network ? "network" : "sandbox";
	struct buffer reason = BUFFER_EMPTY;
	struct error failure = {0};
	char *directory = mem_format("%s%s", trial->directory, in_network ? "" : "-sandbox");
	const struct program_call call = {.argv = PROGRAM_ARGV("/proc/self/exe", TRIAL_ARGUMENT, directory, place),
	                                  .input = buffer_slice(&trial->request),
	                                  .output = &reason,
	                                  .time_limit = TIME_LIMIT_MS};
	int code = program_run(&call, &failure);
	if (code != 0 && reason.size == 0)
		buffer_format(&reason, "did not finish: %s", failure.text);
	if (reason.size != 0)
		code = error_set(error, ERR_IO, "a program in a %s %s", place, buffer_string(&reason));
	buffer_finish(&reason);
	mem_free(directory);
	return code;
}

/* ---- In the trial's process, whose working directory is the trial's ---- */

static _Noreturn void fail(const char *action)
{
	printf("could not start: cannot %s: %s", action, strerror(errno));
	exit(0);
}

/* A router cleans up and exits when it has no task and no map. */
static void stop_router(void)
{
	unlink(ROUTER_FILE(ROUTER_MAP));
	int lock = open(ROUTER_FILE(ROUTER_LOCK), O_RDONLY | O_CLOEXEC);
	if (lock >= 0) {
		flock(lock, LOCK_EX);
		close(lock);
	}
}

/* The map has only task 1. Sets `node` to the address at which that calls the node. */
static void start_router(const char *directory, struct address *node)
{
	const uint32_t first = RANGE_FIRST + (uint32_t)getppid() % RANGE_PARTS * 8;
	struct in_addr *host = &((struct sockaddr_in *)&node->storage)->sin_addr;
	mkdir(ROUTER_DIRECTORY, 0700);
	int lock = open(ROUTER_FILE(ROUTER_DAEMON_LOCK), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	FILE *map = lock >= 0 && flock(lock, LOCK_EX) == 0 ? fopen(ROUTER_FILE(ROUTER_MAP), "we") : NULL;
	if (map == NULL)
		fail("create the router's files");
	fprintf(map, "trial %d\nrange " IPV4_FORMAT "/29\nself " IPV4_FORMAT " " IPV4_FORMAT "\n",
	        address_try_bind(node, 0, SOCK_STREAM) != 0, IPV4_ARGS(first), IPV4_ARGS(first + 1),
	        IPV4_ARGS(first + 2));
	fprintf(map, "service doctor " IPV4_FORMAT " doctor\ntask 1 " IPV4_FORMAT " " IPV4_FORMAT " 0 0\n",
	        IPV4_ARGS(first + 3), IPV4_ARGS(first + 4), IPV4_ARGS(first + 2));
	if (node->any.sa_family == AF_INET && address_is_loopback(node)) {
		fprintf(map, "endpoint %u %s\n", address_port(node), inet_ntoa(*host));
		inet_aton(ROUTER_HOST, host);
	}
	pid_t pid = fclose(map) == 0 ? fork() : -1;
	if (pid == 0) {
		char *argv[] = {NULL, mem_string(ROUTER_ARGUMENT), mem_format("%s/" ROUTER_DIRECTORY, directory)};
		router_main(3, argv);
	}
	if (pid < 0 || waitpid(pid, NULL, 0) != pid)
		fail("start a router");
}

static void run_program(const struct isolation_request *request, const struct address *node)
{
	static char program[] = SANDBOX_INIT, argument[] = SANDBOX_INIT_CONNECT;
	int input[2], failure = 0, status = 0;
	char address[ADDRESS_TEXT_SIZE];
	if (pipe2(input, O_CLOEXEC) != 0 || write(input[1], &node->storage, node->size) < 0)
		fail("create a pipe");
	const struct launch launch = {.argv = (char *[]){program, argument, NULL},
	                              .env = (char *[]){NULL},
	                              .directory = "work",
	                              .cgroup_entrance = -1,
	                              .standard = {input[0], -1, -1},
	                              .isolation = request};
	pid_t pid = launch_start(&launch, &failure);
	if (pid < 0 || waitpid(pid, &status, 0) != pid)
		fail("create a process");
	address_format(node, address);
	if (failure != 0)
		fputs(isolation_failure(), stdout);
	else if (WIFSIGNALED(status))
		printf("was killed by signal %d", WTERMSIG(status));
	else if (status != 0)
		printf("cannot connect to its node at %s: %s%s", address, strerror(WEXITSTATUS(status)),
		       !request->network                ? ""
		       : node->any.sa_family != AF_INET ? "; networks have only IPv4"
		                                        : "; a firewall needs a rule such as `ufw allow in on cdn+`");
}

void task_trial_main(int argc, char **argv)
{
	struct address node[ADDRESS_CHOICES];
	struct error error = {0};
	struct stat input;
	size_t count = 0;
	if (argc != 4 || strcmp(argv[1], TRIAL_ARGUMENT) != 0)
		return;
	char *packed = fstat(STDIN_FILENO, &input) == 0 ? mem_zero((size_t)input.st_size) : NULL;
	if (packed == NULL ||
	    file_read_all(STDIN_FILENO, packed, (size_t)input.st_size) < (ssize_t)sizeof(struct isolation_request))
		fail("read its request");
	struct isolation_request request = *isolation_request_unpack(packed);
	if (address_resolve(request.node_address.data, false, node, &count, &error) != 0) {
		printf("cannot find its node: %s", error.text);
		exit(0);
	}
	mkdir(argv[2], 0700);
	char *directory = realpath(argv[2], NULL);
	if (directory == NULL || chdir(directory) != 0 || (mkdir("work", 0700) != 0 && errno != EEXIST))
		fail("create its directory");
	stop_router(); /* of a trial that was killed */
	if (strcmp(argv[3], "network") == 0) {
		start_router(directory, node);
		request.network = true;
		request.allocation = 1;
		request.tasks_directory = slice_of(directory);
		request.host_name = SLICE("doctor");
	}
	run_program(&request, node);
	fflush(stdout);
	stop_router();
	volume_remove(directory, NULL);
	_exit(0);
}

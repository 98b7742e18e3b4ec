/* Finds out whether a router would work on this machine, by giving nft and ip what a router would give them. The daemon
 * runs this before it offers networks. It all happens in a new network namespace, so the host is not touched. */
#include "overlay/router/kernel.h"
#include "overlay/router/router.h"

#include "records/root_daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <pthread.h>
#include <sched.h>
#include <sys/prctl.h>
#include <unistd.h>

/* It has an element for every set, and a task on this node and on another. */
static const char sample_map[] = "range 10.213.0.0/16\nself 10.213.0.1 10.213.0.2\nendpoint 9189 127.0.0.1\n"
				 "service sample 10.213.0.3 web\n"
				 "task 1 10.213.0.4 10.213.0.2 0 3\ntask 2 10.213.0.5 10.213.0.6 1 3\n"
				 "port 1 8080 80 0.0.0.0\nport 1 8081 80 127.0.0.1\n"
				 "ingress 10.213.0.2\ningress 10.213.0.6\nupstream 10.213.0.5 10.213.0.6 8080 80\n";

static void write_sample(struct buffer *out)
{
	struct network_view view = {0};
	struct nft_table table = {};
	network_map_parse(slice_of(sample_map), &view.map, NULL);
	table_put(&view.attached, 1, 1);
	rules_for_router(&view, "cdw00000000", &table);
	nft_write_whole(&table, out);
	nft_table_finish(&table);
	rules_for_host(&view, LINK_PREFIX "00000000", &table);
	nft_write_whole(&table, out);
	nft_table_finish(&table);
	rules_for_task("clusterd_task", out);
	network_view_finish(&view);
}

static void *enter_new_namespace(void *context)
{
	int *result = context;
	if (unshare(CLONE_NEWNET) != 0 || (*result = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)) < 0)
		*result = -errno;
	return NULL;
}

/* Returns a descriptor, or -errno. It takes a thread of its own, because in a user namespace there may be no way back. */
static int create_namespace(void)
{
	pthread_t thread;
	int result = -EAGAIN;
	if (pthread_create(&thread, NULL, enter_new_namespace, &result) == 0)
		pthread_join(thread, NULL);
	return result;
}

static enum router_finding try_once(int namespace, const char *const *argv, struct slice input, msec time_limit,
                                    struct error *error)
{
	struct program_call call = command_call(namespace, argv, input);
	call.time_limit = time_limit;
	call.retries = 0;
	int code = program_run(&call, error);
	return code == 0 ? ROUTER_PRESENT : code == ERR_UNSUPPORTED ? ROUTER_ABSENT : ROUTER_UNKNOWN;
}

static int check_privileges(struct error *error)
{
	if (geteuid() != 0)
		return error_set(error, ERR_DENIED, "the daemon does not run as root" ROOT_DAEMON_HINT);
	if (prctl(PR_CAPBSET_READ, CAP_NET_ADMIN) != 1 || prctl(PR_CAPBSET_READ, CAP_SYS_ADMIN) != 1)
		return error_set(error, ERR_DENIED, "the daemon lacks CAP_NET_ADMIN or CAP_SYS_ADMIN");
	return 0;
}

static int check_programs(struct error *error)
{
	static const char *const programs[] = {"ip", "nft", "conntrack"};
	for (size_t i = 0; i < sizeof programs / sizeof *programs; i++) {
		if (!command_exists(programs[i]))
			return error_set(error, ERR_NOT_FOUND, "%s is missing; install the package %s", programs[i],
			                 router_package_of(programs[i]));
	}
	return 0;
}

void router_try(msec time_limit, bool tunnel, struct router_trial *ret_trial)
{
	const char *const ip[] = {"ip", "-batch", "-", NULL};
	struct router_trial *trial = ret_trial;
	struct buffer rules = BUFFER_EMPTY;
	struct error rules_failure = {0};
	struct error link_failure = {0};
	*trial = (struct router_trial){0};
	if (check_privileges(&trial->obstacle) != 0)
		return;
	int namespace = create_namespace();
	if (namespace < 0) {
		error_set(&trial->obstacle, ERR_DENIED, "the daemon cannot create a network namespace: %s",
		          strerror(-namespace));
		trial->temporary = namespace != -EPERM && namespace != -EINVAL;
		return;
	}
	write_sample(&rules);
	trial->nftables = try_once(namespace, PROGRAM_ARGV("nft", "-f", "-"), buffer_slice(&rules), time_limit,
	                           &rules_failure);
	trial->veth = try_once(namespace, ip, SLICE("link add near type veth peer name far\n"), time_limit,
	                       &link_failure);
	if (tunnel)
		trial->wireguard = try_once(namespace, ip, SLICE("link add tunnel0 type wireguard\n"), time_limit,
		                            NULL);
	close(namespace);
	buffer_finish(&rules);
	if (check_programs(&trial->obstacle) != 0)
		return;
	if (rules_failure.code != 0)
		error_set(&trial->obstacle, rules_failure.code, "the rules do not load: %s", rules_failure.text);
	else if (link_failure.code != 0)
		error_set(&trial->obstacle, link_failure.code, "no veth link can be made: %s", link_failure.text);
	trial->temporary = trial->obstacle.code != 0 && trial->obstacle.code != ERR_UNSUPPORTED;
}

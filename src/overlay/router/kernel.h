/* Private to the router: the part that runs programs, and therefore blocks. Only one thread uses a `struct kernel`. */
#ifndef CLUSTERD_OVERLAY_ROUTER_KERNEL_H
#define CLUSTERD_OVERLAY_ROUTER_KERNEL_H

#include "overlay/protocol.h"
#include "overlay/rules.h"
#include "process/program.h"
#include "os/file.h"

#include <net/if.h>
#include <sys/types.h>

#define LINK_PREFIX "cdn" /* of the host's end of a link to any router */
#define PLAIN_MTU 1500
#define TUNNEL_OVERHEAD 80 /* of WireGuard over IPv6 */
#define COMMAND_ATTEMPTS 3
#define COMMAND_TIME_LIMIT_MS 5000 /* all attempts must fit into the 30 s that a task has for its set-up */

/* Descriptors of the host's network namespace and the router's. */
struct namespaces {
	int host;
	int router;
};

/* A task that needs its interface. */
struct new_task {
	uint64_t id;
	uint32_t address;
	int namespace;
	struct error failure;
};

/* One round of work. The loop fills in the first part, and the thread the second. */
struct kernel_round {
	struct network_view view; /* taken by the thread */
	struct new_task *tasks;
	size_t task_count;
	bool verify; /* something else may have changed the host's rules or routes */

	struct error failure; /* no task can be attached */
	struct error problem; /* tasks can, but something does not work */
	const char *tunnel;   /* "none", "kernel" or "wireguard-go" */
	uint32_t mtu;
	bool peers_changed;
};

struct tunnel {
	char name[IFNAMSIZ];
	bool exists;
	struct program *process; /* wireguard-go; NULL: the kernel has the device */
	const char *argv[4];     /* of that process */
	uint32_t mtu;
	struct buffer configuration;
};

struct host_side {
	char link[IFNAMSIZ];
	uint32_t address; /* of the link's two ends; 0: there is no link */
	uint32_t router;
	uint32_t mtu;           /* of the router's default route */
	bool routes_range;      /* the host has a route to the tasks, for the ingress */
	bool forwards;          /* the chains of iptables have been adjusted */
	struct nft_table rules; /* as they were loaded */
	struct buffer listing;  /* and as nft printed them then */
};

struct kernel {
	struct namespaces namespaces;
	struct network_view applied;
	struct nft_table rules;
	struct host_side host;
	struct tunnel tunnel;
	uint32_t mtu;             /* of the tasks */
	struct error stale_flows; /* why some UDP flows could not be forgotten; verifying tries again */
	struct table changed;     /* the addresses of tasks whose reach has changed since the last verification */
	uint32_t links;           /* the number of tasks' interfaces so far */
};

/* ---- kernel.c ---- */

/* Creates the router's namespace. The names of interfaces are derived from `directory`. */
int kernel_init(struct kernel *kernel, const char *directory, struct error *error);
void kernel_apply(struct kernel *kernel, struct kernel_round *round);
/* Removes everything from the host, including what a killed router has left. */
int kernel_finish(struct kernel *kernel, struct error *error);

/* ---- host.c ---- */

/* Makes the link unless it is there. ERR_CONFLICT: the range overlaps a route of the host. */
int host_link_apply(struct kernel *kernel, const struct network_map *map, struct error *error);
/* The MTU of tasks, as far as the map's option and the host's default routes decide it. */
uint32_t host_task_mtu(const struct network_map *map);
/* Gives the router its default route, with the MTU of the tasks, and the host of an ingress its route to the tasks. */
int host_route_apply(struct kernel *kernel, const struct network_map *map, struct error *error);
void host_rules_apply(struct kernel *kernel, struct kernel_round *round);
/* Forgets every UDP flow of the host that has to do with the tasks. */
void host_forget_flows(struct kernel *kernel, const struct network_view *view);
int host_remove(struct kernel *kernel, struct error *error);

/* ---- resets.c ---- */

/* Ends the idle TCP connections that the rules of `view` no longer let through. Call it after they are loaded. */
void resets_apply(struct kernel *kernel, const struct network_view *view, bool verify, struct error *problem);

/* ---- tunnel.c ---- */

/* Lowers `mtu`, that of the tasks, so that their packets pass a route of this MTU even within the tunnel. */
void tunnel_fit_mtu(uint32_t route_mtu, uint32_t *mtu);
/* Creates the tunnel when the map first has a peer, and lowers the kernel's `mtu` to fit the routes to the peers. Returns 1
 * if its configuration has changed, 0 if not, or an error. */
int tunnel_apply(struct kernel *kernel, const struct network_map *map, struct error *error);
int tunnel_remove(struct kernel *kernel, struct error *error);
bool tunnel_has_died(const struct tunnel *tunnel); /* its process has exited, so the next round has to replace it */

/* ---- commands.c ---- */

/* Moves the calling thread. */
void namespace_enter(int namespace);
bool command_exists(const char *name);
/* How the router calls a program: with a time limit, and again after a failure or a hang. The error code is
 * ERR_UNSUPPORTED if the kernel lacks something. */
struct program_call command_call(int namespace, const char *const *argv, struct slice input);
/* The program of the latest such call, whose name must be a literal. Any thread may ask. */
const char *command_latest(void);
/* Runs such a call, which must be idempotent. `output` may be NULL. */
int command_run(int namespace, const char *const *argv, struct slice input, struct buffer *output, struct error *error);
/* Makes the kernel have the table `wanted`, which then replaces `loaded`. After a failure, `loaded` is empty. */
int command_load_table(int namespace, struct nft_table *loaded, struct nft_table *wanted, struct error *error);
/* Gives these idempotent commands to `ip`, one on each line. */
int command_ip(int namespace, struct error *error, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Gives `ip` one command that makes `link` appear in the namespace or disappear from it, unless that has happened. */
int command_link(const struct kernel *kernel, int namespace, const char *link, bool wanted, struct error *error,
                 const char *format, ...) __attribute__((format(printf, 6, 7)));
int command_delete_link(const struct kernel *kernel, int namespace, const char *link, struct error *error);
/* Forgets the UDP flows that an option of conntrack selects. `value` may be NULL. It does nothing if `problem`
 * is already set, so that a conntrack that hangs costs its time limit only once. */
void command_forget_flows(int namespace, const char *option, const char *value, struct error *problem);

/* Any thread may use this. It returns false with errno set. */
bool file_overwrite(const char *path, struct slice text); /* of /proc */

#endif

/* Reports the keys that the translation has not used. Those that are harmless get a warning. All others are refused,
 * including any that a later version of Compose may add. */
#include "apps/compose/internal.h"

#include <fnmatch.h>

#define NO_SHARING "a task has namespaces of its own; remove it"
#define NO_ADDRESS "a service has a stable address that cannot be chosen; remove it, and use the service's name"
#define NO_TERMINAL "a service has no input or terminal; use `clusterctl compose exec`"
#define NO_EFFECT "it has no effect"

/* A place is written with its keys and without indexes, and with - for the name of a service, network or volume. */
static const struct rule {
	const char *pattern;
	bool harmless;
	const char *text;
} rules[] = {
	{"*/labels", true, "labels have no effect; a proxy's routes go into `route` in x-clusterd"},
	{"services/-/label_file", true, NO_EFFECT},
	{"services/-/annotations", true, NO_EFFECT},
	{"services/-/attach", true, NO_EFFECT},
	{"services/-/develop", true, NO_EFFECT},
	{"services/-/domainname", true, NO_EFFECT},
	{"services/-/container_name", true, "it has no effect with network_mode: host"},
	{"services/-/hostname", true, "it has no effect with network_mode: host"},
	{"services/-/extra_hosts", true, "it has no effect with network_mode: host; use the node's /etc/hosts"},
	{"services/-/logging", true, "the node keeps the output, and `clusterctl compose logs` prints it"},
	{"services/-/stdin_open", true, NO_TERMINAL},
	{"services/-/tty", true, NO_TERMINAL},
	{"services/-/pull_*", true, "every `up` looks up the image's tag, or builds the image"},
	{"services/-/platform", true, "each node takes the image of its own platform"},
	{"services/-/dns*", true, "other names are resolved by the node's name servers"},
	{"services/-/cpu*", true, "it has no effect; `cpus` limits CPU time"},
	{"services/-/mem_reservation", true, "only a memory limit reserves memory"},
	{"services/-/deploy/resources/reservations/memory", true, "only a memory limit reserves memory"},
	{"services/-/mem*swap*", true, NO_EFFECT},
	{"services/-/oom_*", true, NO_EFFECT},
	{"services/-/blkio_config", true, NO_EFFECT},
	{"services/-/storage_opt", true, "it has no effect; `root_disk` in x-clusterd limits the root"},
	{"services/-/healthcheck/start_interval", true, "`interval` also applies while the service starts"},
	{"services/-/depends_on/*/restart", true,
         "the service is not restarted with the one that it needs, whose address is stable"},
	{"services/-/deploy/endpoint_mode", true,
         "a service's name has one address, and NAME-0 is that of its first task"},
	{"services/-/deploy/rollback_config", true, "a rollback follows update_config"},
	{"services/-/deploy/update_config/max_failure_ratio", true, "the first failure ends an update"},
	{"services/-/deploy/placement/preferences", true, "replicas are spread over the nodes"},
	{"services/-/volumes/bind/selinux", true, NO_EFFECT},
	{"services/-/volumes/bind/propagation", true, "later mounts on the host are not passed on"},
	{"services/-/volumes/tmpfs/mode", true, "a tmpfs is open to all users"},
	{"services/-/secrets/[ugm]*", true, "every user of the task can read the file"},
	{"services/-/configs/[ugm]*", true, "every user of the task can read the file"},
	{"services/-/networks/*/*priority", true, NO_EFFECT},
	{"networks/-/ipam", true, "addresses come from the cluster's network_range"},
	{"networks/-/enable_ipv[46]", true, "networks have IPv4 only"},
	{"networks/-/driver_opts", true, NO_EFFECT},
	{"services/-/networks/*/*_address", false, NO_ADDRESS},
	{"services/-/mac_address", false, NO_ADDRESS},
	{"services/-/privileged", false,
         "tasks cannot be privileged; name what the service needs in cap_add and devices"},
	{"services/-/runtime", false,
         "the node chooses the runtime; remove it, and see the node option --image-runtime"},
	{"services/-/pid", false, NO_SHARING},
	{"services/-/ipc", false, NO_SHARING},
	{"services/-/uts", false, NO_SHARING},
	{"services/-/cgroup*", false, NO_SHARING},
	{"services/-/userns_mode", false, NO_SHARING},
	{"services/-/volumes_from", false, "name the volumes in both services instead"},
	{"services/-/group_add", false, "add the user to the group in the image, or write user: USER:GROUP"},
	{"services/-/post_start", false, "run the command from the entry point, or as a service of its own"},
	{"services/-/pre_stop", false, "let the entry point do this when it gets the stop signal"},
	{"services/-/gpus", false, "list the GPU's files in `devices` instead"},
	{"services/-/deploy/resources/reservations/devices", false, "list the device's files in `devices` instead"},
	{"services/-/volumes/volume/subpath", false, "mount the whole volume, or use a volume of its own"},
	{"networks/-/driver", false, "only bridge and overlay are supported; remove it, and publish ports"},
	{"volumes/-/driver*", false,
         "a volume is a directory on a node; mount the storage there, and use a bind mount with an absolute path"},
	{"x-clusterd/*", false, "it belongs in a service; a project has no settings"},
};

static void report(struct translator *translator, struct value *value, const char *place)
{
	for (const struct rule *rule = rules; rule < rules + sizeof rules / sizeof *rules; rule++) {
		if (fnmatch(rule->pattern, place, 0) == 0) {
			(rule->harmless ? warn : refuse)(translator, value, "%s", rule->text);
			return;
		}
	}
	if (strncmp(value->key, "x-", 2) != 0) /* other extensions are meant to be ignored */
		refuse(translator, value, "this key is not supported; remove it");
}

/* NOLINTNEXTLINE(misc-no-recursion): JSON_DEPTH limits it */
static void visit(struct translator *translator, struct value *value, const char *place)
{
	bool of_names = value->parent == translator->root && strcmp(place, "x-clusterd") != 0;
	EACH (item, value) {
		const char *inner = value->kind == JSON_ARRAY
		                            ? place
		                            : compose_format(translator->arena, "%s%s%s", place,
		                                             place[0] != '\0' ? "/" : "", of_names ? "-" : item->key);
		/* A network or config that no service uses does nothing. */
		bool declares = (of_names && strcmp(place, "services") != 0) ||
		                (place[0] == '\0' &&
		                 (strcmp(item->key, "networks") == 0 || strcmp(item->key, "configs") == 0));
		if (item->used)
			visit(translator, item, inner);
		else if (!declares && !value_is_empty(item))
			report(translator, item, inner);
	}
}

void report_leftovers(struct translator *translator)
{
	visit(translator, translator->root, "");
}

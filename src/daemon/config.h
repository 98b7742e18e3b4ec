/* What clusterd was told: defaults, then the configuration file, then the environment (CLUSTERD_…), then the command line. */
#ifndef CLUSTERD_DAEMON_CONFIG_H
#define CLUSTERD_DAEMON_CONFIG_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/time.h"
#include "os/log.h"

#define CONFIG_JOIN_MAX 64
#define CONFIG_EXPECT_MAX 9
#define CONFIG_JOIN_SIZE_MAX 1024 /* bytes of one of them */
#define CONFIG_ADDRESS_MAX 64 /* bytes of an address that other nodes are told */

struct config {
	int argc;          /* the command line, borrowed */
	char **argv;
	char *config_file; /* NULL: none */
	char *data_dir;
	char *name;
	char *listen;      /* HOST:PORT */
	char *advertise;   /* NULL: as it listens */
	bool outbound_only; /* no other machine can connect to this agent */
	char *dns;         /* HOST:PORT of the DNS server; NULL: none */
	char *http;        /* HOST:PORT or "off"; NULL: the default */
	char *http_hosts;  /* NULL: none */
	char *http_origins; /* NULL: none */
	char *http_link_url; /* NULL: the node's own URL */
	bool http_insecure;
	char *tls_cert;    /* NULL: plain HTTP */
	char *tls_key;
	bool log_json;
	bool fill_disk;
	bool protect_disk;
	bool agent;        /* only runs work */
	char **join;       /* where nodes of the cluster are, as discovery.h has it */
	size_t join_count;
	long long expect;  /* servers that begin a cluster together; 0: not said */
	char *cluster;     /* the id of the only cluster that an empty node joins; NULL: any */
	msec remove_replaced; /* how long a replaced member is down before it is removed; 0: it stays */
	char *salvage;     /* file to write what the directory holds to, and end; NULL: run a node */
	char *kubernetes_mount; /* NULL: the usual directory */
	char *secret_file; /* NULL: the user's own, and nobody but this machine */
	char *datacenter;
	char *tags;        /* a JSON object */
	struct buffer resources; /* as in workflow/steps/resources.h */
	struct buffer extensions;        /* the values of the option, each followed by a NUL */
	struct buffer extension_options; /* likewise */
	char *extension_dir;             /* NULL: the default */
	enum log_level log_level;
	long long offer_cpus, offer_memory; /* 0: all that the machine has */
	bool only_selected;
	long long exec_slots;
	long long pool_children;
	long long pool_depth;
	uint16_t port_low, port_high; /* that tasks of jobs may get; 0: none */
	long long connections;
	msec election_timeout;
	msec drain_timeout;
	msec kill_grace;
	long long program_max; /* bytes */
	msec program_kept;
	long long file_max; /* bytes */
	bool sandbox;
	bool sandbox_strict;
	bool trust_all;
	bool test_clock;
	bool sandbox_image_root;
	char *image_runtime; /* NULL: not set */
	msec image_kept;
	msec image_timeout;
	struct buffer sandbox_users; /* these three are lists like `extensions` */
	struct buffer sandbox_read_only;
	struct buffer sandbox_writable;
	char *volume_dir; /* NULL: beside the data directory */
	long long task_processes;
	long long task_disk; /* bytes */
	long long network_port; /* 0: the default */
	long long network_mtu;  /* 0: it follows the routes */
	long long log_tail;
	long long backup_count; /* 0: no snapshots are taken */
	msec backup_every;
	long long backup_max; /* bytes */
	msec log_kept;
	long long log_kept_size; /* bytes */
	long long log_kept_count;
	long long failed_kept_size; /* bytes */
	char *log_syslog; /* NULL: not set */
	char *log_command;
	bool cgroup_limits; /* not an option: main found that cgroups can enforce memory limits */
	size_t join_capacity;
	bool help;
	bool man;
	bool markdown;
	bool version;
};

/* Reads all of it. ERR_INVALID: wrong usage, the text says what. */
int config_read(int argc, char **argv, struct config *ret_config, struct error *error);
int config_check(const struct config *config, struct error *error); /* the last step of config_read */
void config_finish(struct config *config);
/* Reads the file again for what may change while running: log_level and tag. On failure all is as it was. */
int config_reload(struct config *config, struct error *error);
void config_help(struct buffer *out);
void config_man(struct buffer *out); /* the manual page, as troff */
void config_markdown(struct buffer *out); /* docs/reference/clusterd.md */

/* The thousandths of CPUs and the bytes of memory that the scheduler may reserve on this node. */
void config_offer(const struct config *config, uint32_t *ret_cpu, uint64_t *ret_memory);
void config_warn_of_offer(const struct config *config);

#endif

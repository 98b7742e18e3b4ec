/* A node: composes the cores (Raft, the state machine, sequencer, dispatcher) and routes events to effects. It has no I/O of its own:
 * the host carries out what it wishes, on libevent or in a simulator. One thread; none of the host's functions may call
 * back into the node. */
#ifndef CLUSTERD_NODE_NODE_H
#define CLUSTERD_NODE_NODE_H

#include "base/arena.h"
#include "catalog/query_viewer.h"
#include "records/program_usage.h"
#include "base/buffer.h"
#include "base/error.h"
#include "records/shared_pool.h"
#include "base/text.h"
#include "base/time.h"
#include "catalog/catalog.h"
#include "coordinator/copies/inventory.h"
#include "coordinator/dispatcher/dispatch.h"
#include "election/raft.h"
#include "membership/path.h"
#include "proto/wire.pb-c.h"
#include "store/wal.h"
#include "stored_files/cluster_view.h"
#include "wire/crypto/credential.h"
#include "wire/crypto/link.h"

struct node;
struct timetable_zone;
struct job_program;
struct file_ids;
struct file_inventory;
struct secret;

/* One SQL query, for a thread of its own. Strings are borrowed for the call. */
struct node_query {
	const char *sql;
	char **parameters;
	const char *parameter_types; /* as for query_run_typed; may be NULL */
	size_t parameter_count;
	uint32_t row_limit;
	msec time_limit;
	struct pool_user user;
	struct query_viewer viewer;
};

#define NODE_CLUSTER_ID_SIZE 33 /* 32 hex digits and a NUL; "": none yet */

/* What a node must not forget of which cluster it belongs to. Beginning one with others (`expect`): each pledges itself to one
 * cluster, for good, before there is one. */
struct node_identity {
	char cluster_id[NODE_CLUSTER_ID_SIZE]; /* that it is of */
	char pledged_id[NODE_CLUSTER_ID_SIZE]; /* that it has promised to be of */
	uint32_t founder_count; /* of either: who begins it, in ascending order; 0: it has begun elsewhere */
	uint64_t founders[RAFT_VOTERS_MAX];
};

/* Connections of other nodes, for whom this one answers requests: their ids have this bit, and the member's id below. */
#define NODE_PEER_CONNECTION (UINT64_C(1) << 63)

/* What the host asks itself, of other nodes: the connection that it is answered on. */
#define NODE_HOST_CONNECTION (UINT64_C(1) << 62)
/* The leader asks on this connection whether volumes are written. The host gives its own responses to node_respond. */
#define NODE_SURVEY_CONNECTION (NODE_HOST_CONNECTION + 163)

/* Tags of readings of the log: for the node itself, or the id of the member that the entries are for. For a member, entries that
 * are gone from the log are none (node_entries with count 0); for the node it is a failure. */
#define NODE_READ_APPLY UINT64_C(0)
#define NODE_READ_LAST UINT64_MAX

static inline bool node_tag_is_member(uint64_t tag)
{
	return tag != NODE_READ_APPLY && tag != NODE_READ_LAST;
}

/* The parts of the host that serve requests themselves. A request's row in wire/request_table.h names one of them. */
enum host_service {
	HOST_NONE,
	HOST_OUTPUT,
	HOST_LOGS,
	HOST_FILES,
	HOST_EXEC,
	HOST_EXTENSIONS,
	HOST_LOGIN,
	HOST_VOLUMES,
	HOST_DOCTOR,
	HOST_COPIES,
	HOST_SERVICE_COUNT
};
typedef void host_request_handler(void *context, uint64_t connection, uint32_t stream,
                                  const Clusterd__Wire__Request *request, struct slice payload);

struct node_host {
	struct {
		msec (*now)(void *context);         /* monotonic */
		msec (*wall)(void *context);        /* since 1970 */
		/* Sets `wall` forward. Returns false, or is NULL, unless the node was started for tests. */
		bool (*skip)(void *context, msec duration);
		long long (*now_us)(void *context); /* monotonic, not cached: to bound a stretch of work */
		/* A time zone by its name, good as long as the node; ERR_NOT_FOUND, or it cannot be read. NULL: knows UTC only. */
		int (*zone)(void *context, struct slice name, struct timetable_zone *ret_zone, struct error *error);
	} clock;

	struct {
		/* Make the records durable, then node_synced. Bodies stay valid until then. One at a time. */
		void (*append)(void *context, const struct wal_record *records, size_t count);
		/* Entries after `last` go from the log: after an append that is under way, before all that is given later. */
		void (*cut)(void *context, uint64_t last);
		/* Read entries `from` … `to` (as many as are reasonable at once), then node_entries with the same tag. One at a time
		 * for each tag. */
		void (*read)(void *context, uint64_t tag, uint64_t from, uint64_t to);
		void (*save_vote)(void *context, uint64_t term, uint64_t voted_for); /* then node_vote_saved */
	} log;

	/* Commits of the catalog, one at a time. NULL: the node commits on its own thread. */
	struct {
		void (*commit)(void *context); /* call catalog_commit_run on another thread, then node_committed */
		void (*wait)(void *context);   /* block until that catalog_commit_run has returned */
		/* An attachment does not match its hash. The host may stop the node to repair the catalog. May be NULL. */
		void (*damaged)(void *context, const struct error *error);
	} catalog;

	/* Copies of the catalog, of which there is one at a time to give and one to take. */
	struct {
		void (*make)(void *context);    /* then node_snapshot_made; kept until release */
		void (*release)(void *context); /* also while it is being made: it is dropped then */
		/* Appends up to `size` bytes from `offset` on; 0 or ERR_. */
		int (*read)(void *context, uint64_t offset, size_t size, struct buffer *out);
		/* Writes at `offset` (0: begin anew, whatever was there), then node_chunk_written. */
		void (*write_chunk)(void *context, const struct raft_snapshot *snapshot, uint64_t offset,
		                    struct slice bytes);
		/* What was written is whole: the catalog becomes it, the log is emptied so that index + 1 comes next, both durable,
		 * after an append that is under way; then catalog_accept and node_snapshot_installed, both by the host. The node
		 * leaves the catalog alone meanwhile. */
		void (*install)(void *context, const struct raft_snapshot *snapshot);
		/* Take a hash of the catalog's tables as they are now, while the node goes on, then node_tables_hashed. The host may
		 * leave it out. */
		void (*hash_tables)(void *context, uint64_t index);
	} snapshots;

	/* Other nodes. What is sent to a member may get lost, also when its connection breaks; what arrives does so in order. */
	struct {
		/* From now on the member is reached at this HOST:PORT; "": it is gone, and so is its connection. */
		void (*address)(void *context, uint64_t member, const char *address);
		void (*describe)(void *context, uint64_t member, struct path_member facts); /* may be NULL */
		/* The member has failed: a connection with it that seems to be there is of no use, and is to be made again. */
		void (*renew)(void *context, uint64_t member);
		/* A frame to a member, over a connection that is made when there is none. The payload is in parts. `message` may be
		 * NULL. */
		void (*send)(void *context, uint64_t member, int frame_type, uint32_t stream,
		             const ProtobufCMessage *message, const struct slice *payload, size_t payload_count);
		/* Dials the address once; node_port_probed may follow. May be NULL. */
		void (*probe_port)(void *context, uint64_t member, const char *address);
		void (*send_datagram)(void *context, const char *address, struct slice bytes);
		/* A piece of a gossip exchange to whoever listens at the address (FRAME_EXCHANGE): its answers come as node_exchange. */
		void (*send_exchange)(void *context, const char *address, struct slice bytes);
		/* With whom there was no connection a moment ago, and why ("10.0.0.1:9189: …"); "": all is well. May be NULL. */
		const char *(*apart)(void *context);
		/* Why the member cannot connect to this node, in its own words, or "". May be NULL. */
		const char *(*diagnosis)(void *context, uint64_t member);
		/* Another member, a server or an agent, has joined or come back, failed or left. May be NULL. */
		void (*member)(void *context, bool server, const char *name, const char *address, const char *change);
		/* This node has begun to refuse a node of an old release. The text names it and the remedy. May be NULL. */
		void (*too_old)(void *context, const char *text);
	} peers;

	struct {
		void (*respond)(void *context, uint64_t connection, uint32_t stream,
		                const Clusterd__Wire__Response *response, struct slice payload);
		/* A frame to a connected worker. */
		void (*send)(void *context, uint64_t connection, int frame_type, const ProtobufCMessage *message,
		             struct slice payload);
		void (*query)(void *context, uint64_t connection, uint32_t stream, const struct node_query *query);
		void (*save_snapshot)(void *context, uint64_t connection, uint32_t stream);
		/* A request about this machine (output of tasks, …): node_respond answers it, later. NULL: no host of such requests. */
		host_request_handler *local[HOST_SERVICE_COUNT];
		/* Nobody wants the answers of this connection any more. NULL: no host of requests about this machine. */
		void (*closed)(void *context, uint64_t connection);
		/* Nor that to this request. NULL: it is answered nevertheless. */
		void (*cancelled)(void *context, uint64_t connection, uint32_t stream);
		/* The connection's credential has ended: say why and close it; node_connection_closed follows. May be NULL. */
		void (*close)(void *context, uint64_t connection, const struct error *reason);
		/* Some credential has ended, for hosts that serve several on one connection. May be NULL. */
		void (*credential_ended)(void *context);
		/* The job of a local task: of `allocation`, or if that is 0, of the task that has opened this connection
		 * to the Unix socket. Empty if there is none. May be NULL. */
		struct slice (*job_name)(void *context, uint64_t connection, uint64_t allocation);
	} clients;

	/* Calls on this machine. */
	struct {
		/* `secrets` is a bundle of wire/crypto/user_secret.h, or empty. */
		void (*start)(void *context, struct call_id call, const struct definition *process, struct text *args,
		              enum word_form words, struct slice secrets, struct slice traceparent);
		void (*abandon)(void *context,
		                struct call_id call); /* followed by node_call_stopped, perhaps at once */
		/* After `start`: enforce these limits (node_call_renew, node_call_timed_out). NULL: the leader does. */
		void (*limit)(void *context, struct call_id call, msec timeout, msec heartbeat);
		/* After `start`: it may use one slot more than there are. May be NULL. */
		void (*expedite)(void *context, struct call_id call);
		/* After `start`: keep its working directory if it fails. May be NULL. */
		void (*keep_failed)(void *context, struct call_id call);
		/* End the pool programs that have the value of this secret, once they are idle. May be NULL. */
		void (*drop_secret)(void *context, struct slice name);
		/* Compares the Paths of a result with the disk, and later calls node_paths_compared. If this is NULL, such
		 * a result is not reused. */
		void (*compare_paths)(void *context, struct call_id call, const struct definition *process,
		                      struct text *value);
		/* Copy the files, which `source` probably has, to a majority of the voters; then node_files_replicated. One with
		 * FILE_SIZE_UNKNOWN is left out if no node has it. NULL: no files. */
		void (*replicate)(void *context, uint64_t token, const struct file_ids *files, uint64_t source,
		                  const uint64_t *voters, size_t voter_count);
		/* With `begin`, starts a handover in place of any earlier one. Returns its state. NULL: no files. */
		struct file_handover (*hand_over_files)(void *context, bool begin);
		struct file_backlog (*file_backlog)(void *context); /* of a server. NULL: no files. */
		/* An agent cannot compile a definition from the leader. Called once for each; may be NULL. */
		void (*not_compiled)(void *context, const struct error *error);
	} calls;

	/* Tasks of jobs on this machine (allocations.h). What is known of each is reported, at once or later: node_task_report. */
	struct {
		/* The order is valid. `deadline` is when a fenced task is killed unless it is extended; 0 for any other. */
		void (*start)(void *context, const Clusterd__Wire__TaskOrder *order, msec deadline);
		void (*stop)(void *context, uint64_t allocation);
		void (*extend)(void *context, uint64_t allocation,
		               msec deadline);                     /* moves a fenced task's deadline later */
		void (*taken)(void *context, uint64_t allocation); /* its end is written down: it may be forgotten */
		/* Those of `known`, in ascending order, and no others are to be here. */
		void (*keep_only)(void *context, const uint64_t *known, size_t count);
		/* What was reported may be lost: all that are known are reported once more. */
		void (*report_all)(void *context);
		/* Appends a line "JOB NAME TASK" for each volume here that is not outdated: to `inherited` if an earlier
		 * member has left it, and to `used` if a task of this one has run with it. `all` gets the JSON list of
		 * all directories with their stamps. Both functions may be NULL. */
		void (*list_volumes)(void *context, struct buffer *inherited, struct buffer *used, struct buffer *all);
		void (*retire_volume)(void *context, struct slice job, struct slice name,
		                      uint32_t task); /* as outdated */
		/* If that copy is outdated, a new volume must not start with it. The function may be NULL. */
		void (*supersede_volume)(void *context, struct slice job, struct slice name, uint32_t task);
		/* Takes the node's map (overlay/map.h), which is empty if it needs none. Returns the node's public WireGuard
		 * key and its port, or NULL. The function may be NULL. */
		const char *(*set_network)(void *context, struct slice map, uint16_t *ret_port);
	} tasks;

	/* The files of deleted namespaces. Both functions may be NULL. */
	struct {
		/* Returns the stamp that `clean` has last completed, or UINT64_MAX if it has never completed. */
		uint64_t (*cleaned_until)(void *context);
		/* Ends what is left of the namespace's work, removes its files, and stores the stamp. It is called again until
		 * it returns true. With an empty name, it only stores the stamp. */
		bool (*clean)(void *context, const char *name, uint64_t stamp);
	} namespaces;

	/* Container images; all may be NULL. `secrets` is a bundle with the registry's credentials, or empty. */
	struct {
		/* Then node_image_resolved. */
		void (*resolve)(void *context, uint64_t token, const struct image_query *query, struct slice secrets);
		void (*pull)(void *context, const struct image_settings *image,
		             struct slice secrets); /* then node_image_report */
		/* The leader's answer to node_image_ask. */
		void (*answered)(void *context, struct slice pin, struct slice manifests, struct slice secrets);
	} images;

	struct {
		/* Make this durable, then node_identity_saved. */
		void (*save_identity)(void *context, const struct node_identity *identity);
		/* Facts for `status` that only the host has: appends `"name":value` pairs, each after a comma. */
		void (*status)(void *context, struct buffer *out);
		/* This node has left the cluster for good, as it was asked to: end the process. */
		void (*left)(void *context);
		/* Returns the uid of a Unix user of this machine, or 0. It can block, so it is for rare events. May be NULL. */
		uint32_t (*find_uid)(void *context, const char *user);
		/* The node cannot go on: say why, end the process. */
		void (*fail)(void *context, const struct error *error);
	} process;
};

/* What the entries of a log say that Raft must know when a node starts: terms, and changes of the configuration. Pure. */
struct log_facts {
	struct raft_term_run *runs;
	size_t run_count, run_capacity;
	struct raft_configuration *configurations;
	size_t configuration_count, configuration_capacity;
	struct arena arena;
};

#define LOG_FACTS_EMPTY ((struct log_facts){0})

void log_facts_finish(struct log_facts *facts);
/* The next entry, in the order of the log. ERR_ when it cannot be decoded. */
int log_facts_add(struct log_facts *facts, const struct wal_record *record, struct error *error);

/* The most that a node can do to isolate its steps and tasks. */
enum isolation_level { ISOLATES_IMAGES, ISOLATES_SANDBOXES, ISOLATES_NOTHING };

struct node_config {
	const char *name;
	const char *address; /* HOST:PORT, as others reach it */
	const char *listening, *network_id; /* HOST:PORT as it listens, and its address_network_id; NULL: unknown */
	const char *datacenter;
	const char *tags;            /* JSON object */
	const struct secret *secret; /* the cluster secret, which outlives the node; NULL: the node accepts no tokens */
	uint64_t id;
	uint64_t term; /* the last one voted in */
	uint64_t voted_for;
	struct node_identity identity;
	/* The log: its first and last entry (an empty one: last = first − 1), and what log_facts says of the entries after the catalog's
	 * applied index. Borrowed for the call. */
	uint64_t first_index;
	uint64_t last_index;
	const struct log_facts *facts;
	uint32_t exec_slots;
	uint32_t pool_calls;      /* calls one pool takes at once */
	uint32_t call_window;     /* for tests: instances of a queue that the leader loads; 0: the default */
	uint64_t generation;      /* grows with each start */
	uint64_t seed;            /* of all that is random: another one on every node and at every start */
	bool agent;               /* only runs work: has no log and no catalog that counts */
	bool outbound_only;       /* an agent that accepts no connections */
	const char *const *seeds; /* HOST:PORT to join by; borrowed for the call */
	size_t seed_count;
	uint32_t cpu;              /* what tasks of jobs may have: thousandths of a processor */
	uint64_t memory;           /* bytes */
	const char *memory_limits; /* how they are enforced: "cgroup" or "polling"; NULL: unknown */
	enum isolation_level isolation_level;
	uint16_t port_low, port_high; /* ports, both included; 0: none */
	const char *resources;        /* as in workflow/steps/resources.h; NULL: none */
	uint32_t
		machine_version; /* the highest of the state machine that it says it knows; 0: what this program knows */
	msec dead_grace;         /* who has failed or left is forgotten after it; 0: an hour */
	msec election_timeout;   /* from NODE_ELECTION_MIN_MS to NODE_ELECTION_MAX_MS; 0: the minimum */
	const char
		*cluster; /* joins only this one or its successor (records/cluster_id.h); outlives the node; NULL: any */
	uint32_t expect;  /* servers that begin a cluster together; 0, and no seeds: this one is a cluster by itself */
};

/* The minimum is also Raft's promise_ms, which every release keeps: it can never change. It leaves time for two heartbeats. */
#define NODE_ELECTION_MIN_MS 250
#define NODE_ELECTION_MAX_MS 20000

#define NODE_BACKLOG_ENTRIES 100000u /* proposed, not yet applied: more is answered with `busy` */
#define NODE_BACKLOG_BYTES (64u << 20)
/* More is answered with `busy`, too. */
#define NODE_WAITERS_MAX 10000u /* requests of one connection that wait for their answer */
/* Non-blocking requests may exceed that limit by this many, so a client with many watches can still renew its leases. */
#define NODE_WAITERS_MORE 2000u
/* The most sessions, and the most leases, that one namespace can have. */
#define NODE_SESSIONS_MAX 10000u
#define NODE_LEASES_MAX 100000u
#define NODE_ANSWERS_MAX 10000u /* of one session, which its client does not say it has */

int node_create(const struct node_config *config, struct catalog *catalog, const struct node_host *host, void *context,
                struct node **ret_node, struct error *error);
void node_destroy(struct node *node);
void node_start(struct node *node);

/* From the disk. */
void node_vote_saved(struct node *node);
void node_synced(struct node *node, uint64_t index);
void node_entries(struct node *node, uint64_t tag, const struct wal_record *records, size_t count);
/* The lowest entry that a member still needs: the log should not be let go of from there on, within reason. */
uint64_t node_needed_index(const struct node *node);
/* Bytes of the copy of the catalog that a member is being given; 0: none. */
uint64_t node_given_size(const struct node *node);
void node_compacted(struct node *node, uint64_t index); /* entries up to it are gone from the log */
void node_identity_saved(struct node *node);
void node_committed(struct node *node);
void node_tables_hashed(struct node *node, uint64_t index, uint64_t hash);        /* as they were after that entry */
void node_snapshot_made(struct node *node, const struct raft_snapshot *snapshot); /* NULL: it could not be made now */
void node_chunk_written(struct node *node);
void node_snapshot_installed(struct node *node);

/* From other nodes, whose identity has been proved. Messages and payloads are borrowed. */
void node_peer_up(struct node *node, uint64_t member); /* a connection to it is open: what is sent now goes there */
/* It is not any more, or could not be made: what was sent may be lost. Also without node_peer_up before. */
void node_peer_down(struct node *node, uint64_t member);
void node_peer_path(struct node *node, uint64_t member, struct path_state state); /* it has changed */
void node_peer_message(struct node *node, uint64_t member, int frame_type, uint32_t stream,
                       const ProtobufCMessage *message, struct slice payload);
/* The host's own response to a request that the member has forwarded. It may be called from a callback. */
void node_respond_to_member(struct node *node, uint64_t member, uint32_t stream, const Clusterd__Wire__Response *response,
                            struct slice payload);
enum port_answer { PORT_SILENT, PORT_REFUSED, PORT_OPEN };
void node_port_probed(struct node *node, uint64_t member, enum port_answer answer);
/* Declared dead, or it has left: what it ran is handed out anew. Alive (again): it may run calls. */
void node_member_dead(struct node *node, uint64_t member, const char *name);
void node_member_alive(struct node *node, uint64_t member, const char *name);
void node_datagram(struct node *node, const char *from, struct slice bytes);
/* A piece of a gossip exchange. What is to be answered is appended to `reply` (empty: nothing). */
void node_exchange(struct node *node, const char *from, struct slice bytes, struct buffer *reply);
void node_exchange_failed(struct node *node, const char *address);
/* From discovery: addresses that may be joined by. Nobody is removed by their absence. */
void node_seeds(struct node *node, const char *const *seeds, size_t count);

/* Credentials. A result is valid until the next call into the node; NULL: the token is unknown, revoked or expired. */
const struct credential *node_credential(struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE]);
const struct credential *node_credential_of_token(struct node *node, struct slice token);
struct pool_user node_pool_user(struct node *node, const struct credential *credential);
const struct credential *node_cluster_credential(struct node *node); /* that of DIR/token */
/* Whether the browser with this login of the credential has logged out. */
bool node_login_has_ended(const struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE], msec expires);
/* An agent that has just started does not know the named tokens yet. An unknown token should be told to try again. */
bool node_credentials_pending(const struct node *node);
/* The client has proved that it has the key of this identity. Call it before the connection's first frame: a connection without it
 * is trusted like the Unix socket. False: the credential has ended meanwhile; the connection has no rights and should be closed. */
bool node_connection_authenticated(struct node *node, uint64_t connection,
                                   const unsigned char identity[TOKEN_IDENTITY_SIZE]);
/* A credential that only this node accepts, limited to one allocation, or to a step if that is 0. Removal closes its connections. */
void node_add_task_credential(struct node *node, const struct token_key *key, uint64_t allocation, struct slice job,
                              enum token_role role);
void node_add_worker_credential(struct node *node, const struct token_key *key, uint64_t allocation, struct slice job);
void node_add_keys_credential(struct node *node, const struct token_key *key, uint64_t allocation, struct slice prefix);
void node_add_group_credential(struct node *node, const struct token_key *key, uint64_t allocation, struct slice owner,
                               uint64_t job);
void node_remove_task_credential(struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE]);

/* From connections. Messages and payloads are borrowed. */
void node_request(struct node *node, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                  struct slice payload);
/* For a connection that carries the requests of many clients, in one session of its own. */
void node_request_as(struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE], uint64_t connection,
                     uint32_t stream, const Clusterd__Wire__Request *request, struct slice payload);
/* The same for the holder of a link that node_verify_link has accepted. */
void node_request_by_link(struct node *node, const struct link_claims *link, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Request *message, struct slice payload);
/* link_verify and links_unseal of wire/crypto/link.h, with the cluster secret. */
bool node_verify_link(const struct node *node, struct slice text, struct link_claims *ret_claims);
void node_unseal_links(const struct node *node, char *data, size_t size, uint64_t instance);
/* The proof that the scoped token with this identity may use the file. */
void node_prove_file(const struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE], const char *hash,
                     struct buffer *out);
/* Whether a download with this role must begin with OpenFile on this node. */
bool node_needs_file_proof(const struct node *node, enum token_role role);
void node_request_cancelled(struct node *node, uint64_t connection, uint32_t stream);
void node_connection_closed(struct node *node, uint64_t connection);
/* What the host has to answer (query, save_snapshot): to the connection, or to the node that has forwarded the request. */
void node_respond(struct node *node, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                  struct slice payload);
/* 0, or ERR_ with a text: the connection is to be closed with it. */
int node_worker_offer(struct node *node, uint64_t connection, const Clusterd__Wire__Offer *offer, struct error *error);
int node_worker_result(struct node *node, uint64_t connection, const Clusterd__Wire__Result *result,
                       struct slice payload, struct error *error);
void node_worker_heartbeat(struct node *node, uint64_t connection, const Clusterd__Wire__Heartbeat *heartbeat);
/* The worker ends its connection on purpose, so the calls that it still has do not count as crashed. */
void node_worker_leaves(struct node *node, uint64_t connection);
/* The connection is about to be closed because the worker has stopped polling. The errors of its calls will say so. */
void node_worker_is_silent(struct node *node, uint64_t connection);
/* The worker never received this call, so the attempt does not count. */
void node_worker_missed(struct node *node, uint64_t connection, struct call_id call);
/* The worker is stopping a call, of which this node may not know. */
void node_worker_is_stopping(struct node *node, uint64_t connection, struct call_id call, uint64_t receipt);
/* Of the worker's abandoned calls, all have ended but these. Returns whether the node waits for any of them to end. */
bool node_worker_still_runs(struct node *node, uint64_t connection, const struct call_id *calls, size_t count);
/* A scoped worker may write to the log of a call only with its receipt. */
bool node_worker_may_log(struct node *node, uint64_t connection, struct call_id call, uint64_t receipt);
/* Whether this node knows of a step or workflow that a worker has declared. */
bool node_has_functions(struct node *node);
/* A number that rises when definitions are added. On an agent it also asks the leader for new ones. */
uint64_t node_worker_definitions(struct node *node);
/* Appends a warning if a worker with this offer would miss calls. Returns the newest version's signature, or "". */
struct slice node_worker_advice(struct node *node, const Clusterd__Wire__OfferedProcess *offer, struct buffer *warning);
/* Whether a worker with this offer must repeat its declaration; see workflow/code/rule_claims.h. */
bool node_worker_rules_wait(struct node *node, const Clusterd__Wire__OfferedProcess *offer);
/* More results wait than should: nothing is to be read of workers for now. */
bool node_workers_wait(const struct node *node);

/* From this machine's executor. */
void node_call_finished(struct node *node, struct call_id call, bool failed, bool final, struct slice value,
                        struct slice metadata);
void node_call_stopped(struct node *node, struct call_id call); /* an abandoned call has ended */
void node_call_used(struct node *node, struct call_id call, struct program_usage usage); /* before node_call_finished */
/* Before node_call_finished: the call's pool now accepts this number of calls. */
void node_call_pool_credit(struct node *node, struct call_id call, uint32_t pool_calls);
/* The call never left its pool's queue. The leader dispatches the same attempt again. */
void node_call_requeue(struct node *node, struct call_id call, uint32_t pool_calls);
void node_call_heartbeat(struct node *node, struct call_id call);
/* The cluster's lineage (catalog/tables/lineage.h), which comes with each call. */
const char *node_lineage(struct node *node);
void node_paths_compared(struct node *node, struct call_id call, bool is_unchanged);
void node_files_replicated(struct node *node, uint64_t token, const struct error *failure); /* NULL: all are */
/* On the leader, brings the table stored_file up to date. `kept` is how long the host keeps an unused file. */
void node_files_reviewed(struct node *node, const struct file_inventory *inventory, msec kept);
void node_image_resolved(struct node *node, uint64_t token, const struct image_record *record,
                         const struct error *failure);
/* Whether the cluster knows this digest of the image. The record is always set, and is valid until the next call. */
bool node_image_known(const struct node *node, struct slice name, struct slice digest, struct image_record *ret_record);
void node_image_remember(struct node *node, struct slice name, const struct image_record *record);
/* Asks the leader for the manifests and the login of a pull. The question may get lost. */
void node_image_ask(struct node *node, const struct image_settings *image);
void node_image_report(struct node *node, struct slice pin, enum image_state state, const char *text);
void node_call_renew(struct node *node, struct call_id call);
void node_call_timed_out(struct node *node, struct call_id call, struct slice message);
/* A task of a job on this machine: it has begun, was checked, has ended. `output` belongs to the report's field of that name. */
void node_task_report(struct node *node, const Clusterd__Wire__TaskReport *report, struct slice output);
void node_volumes_changed(struct node *node); /* the leader is sent their stamps */

/* Does what waits: call at the end of each turn of the loop in which anything was given to the node, and when its deadline
 * has come. */
void node_turn(struct node *node);
msec node_deadline(const struct node *node);
/* Applies some of what is committed, for about 5 ms: to be called while node_applies, behind a turn, when all that it said has gone out,
 * for applying takes long, and others wait for what was said. Another turn is to follow at once. */
bool node_applies(const struct node *node);
void node_apply(struct node *node);

/* Commits all that was applied, blocking the caller. For a node that stops or replaces its catalog. */
void node_settle(struct node *node);
/* Other connections to the catalog see the entries up to this one. It follows node_applied_index within about a second. */
uint64_t node_committed_index(const struct node *node);

/* While it holds, the node commits SQLite's open transaction and starts no other (catalog_writing). */
void node_hold(struct node *node, bool hold);
/* How long committed entries have been waiting for another program to release the catalog's write lock; 0: they are not. */
msec node_locked_ms(const struct node *node);

/* Requests that begin something are answered with `busy` and this reason; "": they are taken again. Those that make room go on. */
void node_refuse(struct node *node, const char *reason);
enum node_room {
	NODE_ROOM_AMPLE,
	NODE_ROOM_TIGHT,  /* Transactions are kept small, and a step starts only if its result should fit in `spare_bytes`. */
	NODE_ROOM_SCARCE, /* Steps are limited in the same way, and transactions are even smaller. */
	NODE_ROOM_EXHAUSTED, /* No step starts, so that the rest of the disk remains for deleting data. */
};
void node_set_room(struct node *node, enum node_room room, uint64_t spare_bytes);
/* Some of the catalog's pages that hold nothing go back to the disk, with the next checkpoint; false: there are none, or not now. */
bool node_return_pages(struct node *node);

/* The node's tags, a JSON object, are these from now on, for all. ERR_LIMIT, ERR_INVALID: a member cannot have them, and keeps its own. */
int node_tag(struct node *node, const char *tags, struct error *error);
void node_set_isolation_level(struct node *node, enum isolation_level level);
/* Announces that the node cannot isolate work, so that it gets only what `admin` has registered. Call it before the first turn. */
void node_set_admin_only(struct node *node, bool is_admin_only);
void node_set_faults(struct node *node, unsigned faults);                         /* a sum of enum node_fault */
void node_set_fault_detail(struct node *node, const char *key, const char *text); /* a key of records/node_faults.h */
/* The node has stopped because of this enum node_fault. Tells a few other members so, who pass it on. */
void node_announce_stop(struct node *node, unsigned fault);
/* Makes it a problem of `member` that another machine, which `what` describes, has tried to take its place. */
void node_report_refusal(struct node *node, uint64_t member, const char *what, const char *address);
/* This node has been in contact with one that has the cluster secret. It is a problem if that is of another cluster. */
void node_heard_cluster(struct node *node, const char *cluster_id, const char *address);
/* Stops the node, because another one has its place (ERR_EXISTS) or its data directory is an old copy. */
void node_on_refused(struct node *node, const struct error *error);
bool node_was_refused(const struct node *node);
const char *node_cluster_id(const struct node *node);                  /* "": none yet */
void node_set_network_obstacle(struct node *node, const char *reason); /* why it cannot run `network`; "": it can */
/* A few words for `node status`, and the router's ROUTER_ANSWERING_KEY. */
void node_set_network_state(struct node *node, const char *state, const char *answering);
void node_set_backups(struct node *node, const char *list); /* "SECONDS:BYTES" for each snapshot, separated by spaces */
/* Says whose personal jobs this node runs: ANY_PERSON (records/node_tags.h), one user's name, or "" for nobody's. */
void node_set_people(struct node *node, const char *people);

/* No new calls, no new requests; ready to stop when node_quiet. */
void node_drain(struct node *node);
/* Call it before node_drain if the tasks cannot outlive the daemon. The leader then replaces them at once. */
void node_tasks_end_with_daemon(struct node *node);
/* Call it before node_drain if the tasks will end some time after the daemon. They are then unlisted as after a crash. */
void node_machine_shuts_down(struct node *node);
bool node_quiet(const struct node *node);
bool node_ready(const struct node *node);
bool node_only_server(const struct node *node);  /* of its group */
uint64_t node_leader(const struct node *node);   /* as far as it knows; 0: nobody */
msec node_clock_offset(const struct node *node); /* the sum of all corrections of the cluster's time */
uint64_t node_leader_term(const struct node *node);
const char *node_leader_name(const struct node *node); /* "": nobody, or its name is not known */
/* For a person: why it is not ready, or takes nothing new; "": it is well, or elects a leader just now. In `ret_problem`. */
const char *node_problem(const struct node *node, struct error *ret_problem);
void node_note_snapshot_progress(struct node *node, uint64_t received,
                                 uint64_t size); /* for that; allowed in a callback */
/* Where a loopback address leads to the member of this name. */
enum loopback_scope {
	LOOPBACK_EVERYWHERE, /* the whole cluster is on loopback */
	LOOPBACK_HERE,       /* on this machine */
	LOOPBACK_ELSEWHERE,  /* only on the member's own machine */
};
enum loopback_scope node_loopback_scope(const struct node *node, const char *name);

/* Committed entries wait to be applied, more than it should be: other nodes' messages are better left unread for now. Never because of what
 * others have yet to say, or nodes would wait for one another. */
bool node_behind(const struct node *node);

uint64_t node_applied_index(const struct node *node);
/* For the replicator of stored files. */
struct cluster_view node_cluster_view(const struct node *node);
struct log_position node_log_position(const struct node *node);
/* The bytes that the inputs of a step may take here, if need be after other steps have ended. */
void node_set_input_room(struct node *node, uint64_t bytes);
/* Every second while a call waits for a file from another node. */
void node_fetches_inputs(struct node *node, uint64_t instance, uint32_t ref);
/* Only the host knows these facts about this node's copies of the cluster's data. It reports them before each turn. */
struct own_copies {
	enum replica_report store;
	uint64_t store_missing; /* The replica's first copy still lacks this many millionths of the store. */
	bool has_files;
};
void node_set_own_copies(struct node *node, struct own_copies own);
/* Lists all data as the nodes have last reported it. Only the leader may call it. Returns 0 or an error of the catalog. */
int node_take_inventory(struct node *node, struct copy_inventory *inventory);
/* Proposes the stamps that the nodes have found for that inventory's host paths, unless the node no longer leads. */
void node_record_host_paths(struct node *node, const struct copy_inventory *inventory);
/* Returns whether a server has its vote and its stored files, and a new replica of the store has its first copy.
 * `status --wait` waits for this. */
bool node_has_joined(const struct node *node);
size_t node_voters(const struct node *node, bool with_self, uint64_t ret_ids[RAFT_MEMBERS_MAX]); /* their number */
/* Calls `each` for every member that has not left, this node included. */
void node_visit_members(const struct node *node, void (*each)(void *context, uint64_t id, const char *name, bool live),
                        void *context);
/* `each` is called for the program of each job that has not ended and has one: an agent knows of none. */
void node_programs(const struct node *node, void (*each)(void *context, const struct job_program *program),
                   void *context);
/* Content of an attachment. */
int node_file(struct node *node, struct slice hash, struct buffer *ret_content, struct error *error);

#endif

/* The inventory of the cluster's data. For each kind of data, it says which members should have a copy, which have a whole
 * one now, and what is on its way. Everything that tells an operator "safe to go on" reads it: `clusterctl copies`,
 * `status --wait`, the problems about copies, `member leave` and `member remove`, and backups.
 *
 * It is a pure function of facts about the members, which node/cluster/copies.c collects. Before anybody acts on it, the
 * members confirm those facts (checks.h). It replicates nothing. Members are
 * told apart by id, because a rebuilt node has the name of its predecessor but none of its data. */
#ifndef CLUSTERD_COORDINATOR_COPIES_INVENTORY_H
#define CLUSTERD_COORDINATOR_COPIES_INVENTORY_H

#include "base/arena.h"
#include "base/buffer.h"

#include <stdint.h>

/* A new kind also needs data in tests/cluster/backup/server_recipes.sh, which fails without it. */
enum data_kind {
	DATA_CATALOG,
	DATA_STORED_FILES,
	DATA_STORE,
	DATA_VOLUME, /* This kind and the next three have a single copy. */
	DATA_HOST_PATH,
	DATA_JOB_FILES, /* Until its check, a node may have files of every submitted job that it has run. */
	DATA_REPOSITORY,
	DATA_CLUSTER_SECRET, /* Only a secret that a retained backup needs is listed. */
	DATA_KIND_COUNT
};
extern const char *const data_kind_names[DATA_KIND_COUNT];

enum copy_state {
	COPY_WHOLE,
	COPY_ARRIVING, /* The member runs, and lacks some of the data. */
	COPY_BEHIND,   /* The replica has a copy, but may lack writes that another running replica has. */
	COPY_DAMAGED,
	COPY_UNLOADED, /* The member runs without the extension that serves its copy. */
	COPY_DOWN,     /* The member does not respond, and may return with its copy. */
	COPY_MISSING,  /* The member runs, but its disk does not have the data, and nothing is sending it. */
	COPY_GONE,     /* The member was removed or replaced. */
};

enum member_presence { MEMBER_LIVE, MEMBER_DOWN, MEMBER_GONE };

/* What a member says of its replica of the store. */
enum replica_report {
	REPLICA_NONE,
	REPLICA_UNLOADED, /* The member has a replica on its disk, or the extension could not be loaded. */
	REPLICA_DAMAGED,  /* In this state and the following ones, the extension runs. */
	REPLICA_NEW,     /* The replica began empty, and has not learned yet whether the cluster has another to copy. */
	REPLICA_COPYING, /* The replica has yet to get its first copy. */
	REPLICA_BEHIND,
	REPLICA_WHOLE,
};

/* What the catalog remembers of a member's replica, also after the member has gone. The numbers are stored in the log. */
enum replica_record {
	RECORD_NONE,
	RECORD_COPYING,
	RECORD_FIRST,  /* No replica had data that this one could copy, so it needs no first copy. */
	RECORD_FILLED, /* The replica has had its first copy. */
};

struct file_count {
	uint64_t files, bytes;
};

struct member_facts {
	uint64_t id;
	const char *name;
	enum member_presence presence;
	bool is_server, votes;

	bool has_log; /* The server keeps up with the leader's log. */
	uint64_t entries_missing;

	bool has_files;            /* The server has at least one stored file. */
	bool is_joining;           /* The server does not know yet which stored files it lacks. */
	struct file_count missing; /* The server lacks these referenced files. */
	struct file_count backlog; /* On this server, `status --wait` waits for these files. */
	struct slice scarce_file;  /* The server lacks the file with this hash, and no majority has that file. */

	struct slice secret_ids; /* The member has the cluster secrets with these ids, which spaces separate. */

	enum replica_report store;
	enum replica_record record;
	bool has_unshared_writes; /* The replica was asked to send its writes to another one, and has failed. */
};

struct data_copy {
	const struct member_facts *member;
	enum copy_state state;
	bool has_data; /* The member has some of the data, or had some when it last ran. */
};

/* A data set is the catalog, all stored files, the store, one volume, one host path, a node's files of submitted jobs, the
 * repository of backups, or one cluster secret. */
struct data_set {
	enum data_kind kind;
	const char *name;
	const char *stamp; /* The catalog expects this stamp of a volume or host path. It may be empty. */
	bool is_optional;  /* No job relies on the host path, so it is listed only while it exists. */
	bool is_sought;    /* The host path is only declared, so it is listed only if its node finds files there. */
	/* If the catalog lacks the stamp of a host path, the one that its node finds is recorded for this job or process. */
	const char *unstamped_user;
	struct data_copy *copies;
	size_t count;
	struct data_set *next;
};

/* A zeroed inventory is empty. Add the members, and then call inventory_count. */
struct copy_inventory {
	struct arena arena;
	struct member_facts *members;
	size_t member_count, member_capacity;
	struct data_set *first, *last;
};

/* Returns the facts to fill in, which are valid until the next call. The name is copied. */
struct member_facts *inventory_add_member(struct copy_inventory *inventory, uint64_t id, struct slice name);
/* Returns NULL if there is none. */
struct member_facts *inventory_find_member(const struct copy_inventory *inventory, uint64_t id);
/* Lists the catalog, and the stored files and the store if the cluster has any. No member can be added afterwards. Call it again after
 * the facts of a member have changed. */
void inventory_count(struct copy_inventory *inventory);
/* A volume belongs to the member that has the name `node` now. `target` is the node to which it is moving, or "". */
struct data_set *inventory_add_volume(struct copy_inventory *inventory, struct slice name, const char *node,
                                      bool is_on_disk, const char *target);
/* The same for a host path or the repository. It counts as whole until its node has been asked. */
struct data_set *inventory_add_path(struct copy_inventory *inventory, enum data_kind kind, struct slice path,
                                    const char *node);
void inventory_add_secret(struct copy_inventory *inventory, struct slice id);
void inventory_finish(struct copy_inventory *inventory);

/* Returns NULL if there is none. */
const struct data_set *inventory_find(const struct copy_inventory *inventory, enum data_kind kind);
bool data_has_single_copy(const struct data_set *data);
size_t data_whole_copies(const struct data_set *data);
size_t data_wanted_copies(const struct data_set *data);
/* Returns whether the member may have some of this data, while no other running member has all of it. */
bool data_depends_on(const struct data_set *data, const struct member_facts *member);
/* Returns whether the voters that have the log are too few for a quorum without this member. */
bool inventory_quorum_needs(const struct copy_inventory *inventory, const struct member_facts *member);
/* Returns whether the member has a replica of the store that is down or unloaded, or that has failed to send its writes to
 * another. Nobody knows which writes such a replica has accepted last. */
bool inventory_has_unknown_writes(const struct copy_inventory *inventory, const struct member_facts *member);
bool inventory_may_lose(const struct copy_inventory *inventory, const struct member_facts *member);

/* Returns the running member that has taken this member's name, or NULL. */
const struct member_facts *inventory_successor(const struct copy_inventory *inventory,
                                               const struct member_facts *member);

/* The functions of replicas.c need only the members, so they work before inventory_count. */

/* Returns whether the member runs a replica that has had its first copy. */
bool replica_is_filled(const struct member_facts *member);
/* Returns whether the member runs, but no longer has the filled replica that the catalog records, and no running member has
 * one that it could copy. */
bool replica_is_lost(const struct copy_inventory *inventory, const struct member_facts *member);
/* Returns what the catalog should record of the member's replica. */
enum replica_record replicas_decide(const struct copy_inventory *inventory, const struct member_facts *member);
/* Returns whether the member's replica lacks its first copy, and can expect to get it. */
bool replicas_awaits_copy(const struct copy_inventory *inventory, const struct member_facts *member);
/* Returns whether an earlier member with the same name had a replica, while this member has no filled replica. */
bool replicas_lacks_predecessors(const struct copy_inventory *inventory, const struct member_facts *member);

/* Writes the response to ListCopies. It is defined in print.c. */
void inventory_print(const struct copy_inventory *inventory, struct buffer *out);

#endif

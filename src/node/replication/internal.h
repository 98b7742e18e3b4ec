/* The state of the replication part, and the functions that its files share. */
#ifndef CLUSTERD_NODE_REPLICATION_INTERNAL_H
#define CLUSTERD_NODE_REPLICATION_INTERNAL_H

#include "node/replication/replication.h"
#include "node/replication/send_window.h"

/* A batch for a member, whose entries are being read from the disk or wait for the link. */
struct pending_send {
	struct raft_message message;
	STAILQ_ENTRY(pending_send) link;
};

/* What waits to be sent to a member until its entries have been read, and the link has taken those before. */
struct backlog {
	uint64_t member;
	STAILQ_HEAD(, pending_send) sends; /* each follows the one before: no more than Raft has under way */
	uint64_t last;                     /* entry of them */
	bool reading;
	struct raft_message given; /* the last one that was given to bulk.c */
	UT_hash_handle hh;
};

/* A read that waits for the leader's word, then for the entry that it named. */
struct pending_read {
	uint64_t id;
	uint64_t index; /* 0: not known yet */
	msec asked_at;
	UT_hash_handle hh;
};

struct lag {
	uint64_t member;
	uint64_t awaited; /* the commit index at `awaited_since` */
	msec awaited_since;
	msec complete_as_of; /* it has all that was committed at this time; 0: not known */
	uint64_t caught_up;  /* its last entry when it was last not behind */
};

struct backpressure {
	struct recent_bytes applied;
	size_t just_applied;  /* bytes that `applied` does not count yet */
	size_t result_bytes;  /* proposed since all results were last applied */
	uint64_t last_result; /* an index */
};

struct replica {
	struct clock clock;  /* stamps what is proposed: above all stamps in the log, as far as they are known */
	struct tail tail;    /* entries in memory: unapplied ones, and some for followers that lag */
	struct buffer made;  /* the entry that is being encoded */
	uint64_t given;      /* to the disk: up to this index */
	uint64_t batch_last; /* of the batch that is at the disk */
	uint64_t batch_cuts; /* how often the log had been cut when it was given */
	uint64_t cuts;
	msec batch_since;   /* when it was given */
	msec sync_times[3]; /* of the last batches */
	msec read_patience; /* reads.c */
	msec election_timeout;
	size_t unapplied_bytes; /* of entries in memory */
	bool disk_busy;
	bool urgent;       /* something in the batch waits for its sync */
	bool reading_last; /* the stamp of the log's last entry, before the first one of the term is made */
	bool saving_vote;
	struct backlog *backlogs;       /* of members */
	struct standing *standings;     /* likewise */
	struct other_clock *clocks;     /* likewise */
	uint64_t born_term, born_index; /* of vote and log when this life began */
	uint64_t process;               /* random for each start */
	struct pending_read *reads;     /* in the order in which they were asked */
	uint64_t
		caught_up_at; /* who follows has caught up once this is applied; UINT64_MAX: it has not heard how far the leader is */
	/* See replica_last_registration. */
	uint64_t last_registration;
	uint32_t machine_raised; /* of this leader: to which version; 0: it has not */
	struct {                 /* standstill.c */
		uint64_t at;     /* the applied index … */
		msec since;      /* … has been that, though something waits; MSEC_NEVER: nothing does */
	} standstill;
	struct bulk_peer *bulk_peers;
	msec bulk_at;
	struct backpressure backpressure;
	struct lag lags[RAFT_MEMBERS_MAX];
	uint32_t lag_count;
	msec lags_at;
};

/* backpressure.c */
void backpressure_proposed(struct node *node, const Log__Entry *command, size_t size);
void backpressure_applied(struct node *node);

/* clocks.c */
void clocks_heard(struct node *node, uint64_t member, msec wall);
void clocks_destroy(struct node *node);

/* lag.c */
void lag_turn(struct node *node, msec now);

/* log_forks.c */
void log_forks_stop(struct node *node);
void log_forks_describe_snapshot(struct node *node, Clusterd__Wire__RaftMessage *chunk);
bool log_forks_snapshot_conflicts(const struct node *node, const Clusterd__Wire__RaftMessage *chunk);

/* reads.c */
void reads_take(struct node *node, const struct raft_read *read);
void reads_destroy(struct node *node);

/* sending.c */
void sending_messages(struct node *node, const struct raft_effects *effects);
/* Entries that it wanted to send to the member; none: they are gone from the log. */
void sending_read(struct node *node, uint64_t member, const struct wal_record *records, size_t count);
void sending_turn(struct node *node);
void sending_stop(struct node *node); /* no longer leader: nothing waits any more */
void sending_destroy(struct node *node);

/* standing.c: members that come back with less than they had said to be durable */
void standing_sign(const struct node *node, Clusterd__Wire__RaftMessage *packed);
bool standing_allows(struct node *node, uint64_t member, const Clusterd__Wire__RaftMessage *packed);
void standing_heard(struct node *node, const struct raft_message *message, uint64_t durable);
void standings_destroy(struct node *node);

#endif

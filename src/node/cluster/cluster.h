/* The part of the node that manages membership: gossip (cluster.c), bootstrap (forming.c), the autopilot (roster.c),
 * leaving, state machine versions and the comparison of replicas. It uses only replication. */
#ifndef CLUSTERD_NODE_CLUSTER_CLUSTER_H
#define CLUSTERD_NODE_CLUSTER_CLUSTER_H

#include "node/cluster/contact.h"
#include "node/cluster/copies.h"
#include "node/cluster/only_selected.h"
#include "node/cluster/outbound.h"
#include "node/node_internal.h"

#define KEY_EXPECT "expect"           /* gossip: how many servers this one waits for to begin a cluster with */
#define KEY_PLEDGE "pledge"           /* gossip: the cluster that it has promised to be of */
#define KEY_FULL "full"               /* gossip: "1": it begins nothing new, for want of room */
#define KEY_ISOLATES "isolates"       /* gossip: its isolation level; absent: it runs images */
#define KEY_ADMIN_ONLY "admin-only"   /* gossip: it cannot isolate work, so it runs only what `admin` has registered */
#define KEY_NO_NETWORKS "no-networks" /* gossip: why it cannot run a job with `network`; absent or empty: it can */
#define KEY_BACKUPS "backups"         /* gossip: see node_set_backups */
#define KEY_NETWORK "network"     /* gossip: the state of its router, for `node status`; absent or empty: it has none */
#define KEY_ANSWERING "answering" /* gossip: nodes without a daemon whose routers answer its own (overlay/protocol.h) */
#define KEY_LEAVING "leaving"     /* gossip: "1" asks the leader to take this node's vote, so that it can leave */
#define KEY_LIMITS "limits"       /* gossip: how this node enforces memory limits */
#define KEY_MACHINE "machine"     /* gossip: the highest version of the state machine that this node knows */
#define KEY_RELEASE "release"     /* gossip: the version of clusterd that this node runs */
#define KEY_RESOURCES "resources" /* gossip: the ids of its counted resources; see workflow/steps/resources.h */
#define KEY_SECRETS "secrets"     /* gossip: the ids of its cluster secrets, the one in use first */
#define KEY_TABLES "tables"       /* gossip: what its tables were when they were compared last */

/* Who has a vote in the group, and how many of them live. */
struct cluster_voters {
	uint32_t count;
	uint32_t live;
	bool self; /* this node has one */
	bool left; /* one of them has left, and still has it */
};

/* cluster.c */
int cluster_create(struct node *node, const struct node_config *config, struct error *error);
void cluster_destroy(struct node *node);
void cluster_start(struct node *node);
/* Its connection broke: gossip looks at it next. */
void cluster_doubt(struct node *node, uint64_t member);
void cluster_turn(struct node *node, msec now);
msec cluster_deadline(const struct node *node);
void cluster_set(struct node *node, const char *key, const char *value); /* of this node, for all to see */
bool cluster_is_server(const struct gossip_member *member);
struct cluster_voters cluster_voters(const struct node *node);
/* This node is to get a vote, and has none yet: so long no other one should be taken away. */
bool cluster_awaits_vote(const struct node *node);
void cluster_clock_turn(struct node *node);
/* correction.c, on the leader. The command of correction_prepare must be the next one that is proposed. */
void correction_turn(struct node *node);
int correction_prepare(struct node *node, Log__CorrectClock *ret_command, struct error *error);
bool correction_pending(const struct node *node);                     /* one has been proposed, and not applied yet */
void correction_tell(const struct node *node, struct error *problem); /* for node_problem, on any node */
void cluster_vote_saved(struct node *node);
bool cluster_entered(const struct node *node); /* this node takes part in its cluster */

/* cluster_status.c */
/* Writes how much of the catalog a server has yet to receive. */
void cluster_status_catalog(const struct node *node, struct buffer *out);
void cluster_status_comparison(const struct node *node, struct buffer *out);
void cluster_status_disks(const struct node *node, struct buffer *out);
void cluster_status_members(const struct node *node, struct buffer *out);

/* member_problems.c, on the leader */
struct node_use;
typedef bool work_awaits_node(const struct node *node, const struct node_use *use);
void cluster_find_problems(const struct node *node, work_awaits_node *is_awaited, struct problem_list *list);

/* slow_disks.c */
msec slow_disks_sync_time(const struct gossip_member *member); /* 0: its disk is not slow */
void slow_disks_turn(struct node *node, msec now);
void slow_disks_problem(const struct node *node, struct error *problem); /* untouched if no disk is slow */

/* comparing.c */
/* The leader's: whether it is time again. */
void comparing_ask(struct node *node);
/* Has the tables hashed as of entry `index`, with which the transaction has just been committed. */
void comparing_begin(struct node *node, uint64_t index);

/* failing_nodes.c, on the leader: a step or a task has ended on the member. */
struct work_id {
	uint64_t instance, job; /* one of them is 0 */
	uint32_t number;        /* of the call or the task */
};
void failing_nodes_note_success(struct node *node, uint64_t member, struct work_id id);
void failing_nodes_note_failure(struct node *node, uint64_t member, struct work_id id, struct slice program,
                                struct slice error);
/* The job has avoided the member after failures there, and one of its tasks has succeeded on another node. */
void failing_nodes_note_avoided(struct node *node, uint64_t member, uint64_t job);
/* Gives the nodes that have the problem because a job has avoided them, and returns their number. */
size_t failing_nodes_avoided(const struct node *node, uint64_t *ret_members, size_t most);

/* forming.c */
void forming_message(struct node *node, uint64_t member, const Clusterd__Wire__Form *message);

/* isolation_levels.c */
#define ISOLATION_TAGS_MAX 3
/* The tags that keep work away from a member that cannot isolate it. Returns their number. */
size_t isolation_level_tags(const struct node *node, uint64_t id, struct slice ret_tags[ISOLATION_TAGS_MAX]);
/* This node's tags together with those, as a JSON object. */
void isolation_level_print_own_tags(const struct node *node, struct buffer *out);

/* leaving.c */
/* Whether this node can leave for good without taking the quorum along; else it is said why not. */
bool leaving_allowed(const struct node *node, struct error *error);
/* It leaves when it leads no more and has no vote. Who waits for that (WAIT_LEFT) is answered then, or when it has to stay. */
void leaving_begin(struct node *node, msec timeout); /* a timeout of 0 means none */
/* Fails all pending requests to leave. The node stays unless it gets another one. */
void leaving_cancel(struct node *node);
struct file_handover leaving_hand_over_files(struct node *node, bool begin);
bool leaving_announced(const struct node *node); /* gossip has been told that this node left */

/* members.c */
/* As far as it has said. */
bool cluster_has_room(const struct gossip_member *member);
/* By name or id; false: nobody. */
bool cluster_find(const struct node *node, const char *name_or_id, struct gossip_member *ret_member);
bool cluster_is_seated(const struct node *node, uint64_t id); /* in the Raft configuration, with or without a vote */
bool cluster_has_vote(const struct node *node, uint64_t id);
bool cluster_is_learner(const struct node *node, uint64_t id);                      /* seated without one */
const char *cluster_problem(const struct node *node, uint64_t leader, struct error *ret_problem); /* see node_problem */
void cluster_print_members(struct node *node, uint64_t leader, struct buffer *out); /* a JSON array */
void cluster_print_backups(const struct node *node, struct buffer *out);            /* likewise */
bool cluster_was_removed(const struct node *node, const struct gossip_member *member); /* so `member list` omits it */
/* "": the name is not known, or `id` is 0. */
const char *cluster_member_name(const struct node *node, uint64_t id);

/* releases.c */
const char *release_of_build(void);
/* Valid as long as the member. Without a patch number if the member does not gossip its release. */
struct slice release_of_member(const struct gossip_member *member);
/* The fields `version` and `member_versions` of the status. */
void releases_status(const struct node *node, struct buffer *out);

/* roster.c */
void roster_begin_term(struct node *node);
/* Has the row of one that is dead deleted. False: it may not go, having a seat or tasks that have not ended, or there is none. */
void roster_remove(struct node *node, uint64_t id); /* forgets a failed member, now or when its tasks have ended */
bool roster_forget(struct node *node, uint64_t id);
uint64_t roster_displaced(const struct node *node); /* the voter that is being replaced; 0: none */
/* Demotes a voter whose replacement was promoted; node_on_voter_replaced follows. */
void roster_displace(struct node *node, uint64_t voter);

/* secret_keys.c */
void cluster_print_secret_keys(const struct node *node, struct buffer *out); /* a JSON array */

/* tags.c */
/* "gpu" and "gpu=a100" for each member of the object, and how many they are; both are to be freed. */
size_t tags_of(struct slice object, char **ret_words, struct slice **ret_tags);

/* old_nodes.c */
bool old_nodes_refuse_frame(const struct node *node, uint64_t sender);

/* versions.c */
/* The highest state machine version that a member supports. Agents report it since version 3; 0: not reported. */
uint32_t versions_of_member(const struct gossip_member *member);
/* Changes what this node says of itself. `kind` is GOSSIP_SET or GOSSIP_DELETE. */
int cluster_change(struct node *node, enum gossip_event_kind kind, struct slice key, struct slice value);

#endif

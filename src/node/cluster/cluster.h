/* The node's view of the cluster, for its own files only: gossip, and what follows from it.
 *   cluster.c   gossip in and out, what it reports
 *   roster.c    the leader's part: members as rows, who is in the replicated group
 *   leaving.c   this node is about to go
 *   versions.c  which version of the state machine all servers know
 *   comparing.c servers compare their tables
 *   forming.c   servers begin a cluster together */
#ifndef CLUSTERD_NODE_CLUSTER_CLUSTER_H
#define CLUSTERD_NODE_CLUSTER_CLUSTER_H

#include "node/node_internal.h"

#define KEY_EXPECT "expect" /* gossip: how many servers this one waits for to begin a cluster with */
#define KEY_PLEDGE "pledge" /* gossip: the cluster that it has promised to be of */
#define KEY_FULL "full"     /* gossip: "1": it begins nothing new, for want of room */
#define KEY_LEAVING "leaving" /* gossip: "1": it is to leave for good, and waits until it has no vote */
#define KEY_MACHINE "machine" /* gossip: the highest version of the state machine that this server knows */
#define KEY_TABLES "tables" /* gossip: what its tables were when they were compared last */

/* cluster.c */
int cluster_create(struct node *node, const struct node_config *config, struct error *error);
void cluster_destroy(struct node *node);
void cluster_start(struct node *node);
/* Its connection broke: gossip looks at it next. */
void cluster_doubt(struct node *node, uint64_t member);
void cluster_turn(struct node *node, msec now);
msec cluster_deadline(const struct node *node);
void cluster_set(struct node *node, const char *key, const char *value); /* of this node, for all to see */
void cluster_say_left(struct node *node); /* for good: it stops when enough others have heard it */
int cluster_change(struct node *node, enum gossip_event_kind kind, struct slice key, struct slice value); /* GOSSIP_SET, GOSSIP_DELETE */
/* Makes the identity durable; cluster_identified follows when it is. */
void cluster_save_identity(struct node *node);
/* The identity says of which cluster this node is: from now on it takes part. */
void cluster_enter(struct node *node);
bool cluster_is_server(const struct gossip_member *member);
/* As far as it has said. */
bool cluster_has_room(const struct gossip_member *member);
bool cluster_is_leaving(const struct gossip_member *member);
/* What it says of itself, if that is a number up to `most`; else 0. */
uint64_t cluster_number(const struct gossip_member *member, const char *key, uint64_t most);
/* By name or id; false: nobody. */
bool cluster_find(const struct node *node, const char *name_or_id, struct gossip_member *ret_member);
const char *cluster_leader_name(const struct node *node); /* "": none is known */
/* Who has a vote in the group, and how many of them live. */
struct cluster_voters {
	uint32_t count;
	uint32_t live;
	bool self; /* this node has one */
	bool left; /* one of them has left, and still has it */
};
struct cluster_voters cluster_voters(const struct node *node);
/* Another server has its name or its address now: it was begun anew with an empty directory, and does not come back. */
bool cluster_is_replaced(const struct node *node, const struct gossip_member *voter);
/* Whether one that lives can lose its vote, and enough of the others live to go on. */
bool cluster_spares_one(const struct node *node);
bool cluster_is_seated(const struct node *node, uint64_t id); /* with or without a vote */
bool cluster_has_vote(const struct node *node, uint64_t id);
bool cluster_is_learner(const struct node *node, uint64_t id); /* seated without one */
/* This node is to get one, and has none yet: so long no other one should be taken away. */
bool cluster_awaits_vote(const struct node *node);
void cluster_print_tags(struct buffer *out, const struct gossip_member *member); /* a JSON object */
void cluster_print_members(struct node *node, struct buffer *out); /* a JSON array */

/* tags.c */
/* Of a JSON object, up to `room`, as gossip has them; in the arena. */
size_t tags_as_pairs(struct slice tags, struct gossip_pair *pairs, size_t room, struct arena *arena);

/* roster.c */
void roster_begin_term(struct node *node);
void roster_changed(struct node *node);
/* Has the row of one that is dead deleted. False: it may not go, having a seat or tasks that have not ended, or there is none. */
bool roster_forget(struct node *node, uint64_t id);
void roster_turn(struct node *node, msec now);
/* The voter that could lead best from now on, and is to stay; 0: there is none. */
uint64_t roster_successor(const struct node *node, bool with_room);
msec roster_deadline(const struct node *node);
void roster_destroy(struct node *node);

/* leaving.c */
/* Whether this node can leave for good without taking the quorum along; else it is said why not. */
bool leaving_allowed(const struct node *node, struct error *error);
/* It leaves when it leads no more and has no vote. Who waits for that (WAIT_LEFT) is answered then, or when it has to stay. */
void leaving_begin(struct node *node);
void leaving_turn(struct node *node, msec now);
msec leaving_deadline(const struct node *node);

/* versions.c */
/* That entries carry which are made now. */
uint32_t versions_current(const struct node *node);
/* The leader's: from now on the highest one that all servers of the group know. */
void versions_raise(struct node *node);
/* Whether the server can be of the group. */
bool versions_suffice(const struct node *node, const struct gossip_member *member);
/* Others have gone on without this node, which has no seat and gets none. */
bool versions_left_behind(const struct node *node);

/* comparing.c */
/* The leader's: whether it is time again. */
void comparing_ask(struct node *node);
/* An entry was applied after which the tables are to be compared: the transaction is to end with it. */
void comparing_begin(struct node *node);
void comparing_look(struct node *node); /* others may have said something new */

/* forming.c */
void forming_turn(struct node *node, msec now);
msec forming_deadline(const struct node *node);
void forming_message(struct node *node, uint64_t member, const Clusterd__Wire__Form *message);
/* The cluster was heard of that this node has pledged itself to: it was begun, with it. */
void forming_formed(struct node *node);

#endif

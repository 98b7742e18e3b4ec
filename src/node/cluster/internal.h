/* The state of the cluster part, and the functions that its files share. */
#ifndef CLUSTERD_NODE_CLUSTER_INTERNAL_H
#define CLUSTERD_NODE_CLUSTER_INTERNAL_H

#include "node/cluster/cluster.h"
#include "node/replication/replication.h"

#define KNOWN_ADDRESSES_MAX 32 /* of members, from the catalog, to begin with after a restart */

/* forming.c */
struct bootstrap {
	uint32_t expect;       /* servers that begin a cluster together; 0: it does not wait for any */
	uint32_t forming_seen; /* servers that wait for one another, when looked last … */
	msec forming_since;    /* … and since when it has been so many */
	msec forming_at;
	uint64_t asked[RAFT_VOTERS_MAX]; /* whether they would begin a cluster with this node, since … */
	msec asked_at;
	uint32_t willing; /* … bits: which of them have said so */
	uint32_t pledges; /* bits: of which founders this node has the pledge */
	uint64_t forming_seed;
};

/* roster.c */
struct autopilot {
	struct noted *noted; /* what the leader has written down of members */
	bool roster_changed;
	msec judge_at; /* when to look next at those that are written down and nobody hears of */
	msec roster_at;
	uint64_t displaced; /* another has been given its vote, as an operator asked; 0: nobody's */
	uint64_t candidate; /* the learner that is to get a vote next; 0: none is */
	msec candidate_since;
	msec leader_since;
	msec better_at; /* when a leader that holds up all looks next for one that does not */
};

/* isolation_levels.c */
const char *isolation_level_name(enum isolation_level level);
void isolation_levels_review(struct node *node); /* after members have changed */

/* leaving.c */
struct leave {
	bool leaving; /* for good */
	bool leave_said;
	bool requested; /* a client is waiting for the node to leave */
	msec requested_at;
	msec expires_at;         /* when the request fails; without a request, when the node stops leaving */
	bool hands_over;         /* its stored files, to the voters ... */
	uint64_t handover_index; /* ... of the configuration with this index */
	msec leave_at;
};

/* A node of another cluster that this node has heard; see refusals.c. */
enum { FOREIGN_ANCESTOR, FOREIGN_OTHER, FOREIGN_KINDS };
struct foreign_node {
	msec ends; /* This is when to stop gossiping of it, or 0 if there is none. */
	char address[GOSSIP_ADDRESS_MAX + 1];
};

struct cluster {
	uint64_t correction_term, correction_index; /* of the last correction of the time that this node proposed */
	struct clock
		gossip_clock; /* of what is said and heard: nobody has borne it out, so the log's does not follow it */
	struct error problem; /* why this node is of no cluster, for a person; code 0: none */
	char **seeds;         /* addresses to join by, as they were found last */
	size_t seed_count;
	char *known
		[KNOWN_ADDRESSES_MAX]; /* of members, when this node went down, and of those that have failed since */
	size_t known_count;
	const char *wanted; /* the option `cluster`, or NULL */
	msec refusal_ends;  /* when to stop gossiping of a refused machine; 0: there is none */
	bool seeds_due;     /* gossip is to be told of them */
	msec others_heard;  /* when a node of another cluster was, last; 0: never */
	struct foreign_node foreign[FOREIGN_KINDS];
	struct old_node *old_nodes; /* old_nodes.c */
	struct slow_disk {
		msec announced;    /* the time of a sync, as told by gossip; 0: not slow */
		msec hand_over_at; /* a leader tries no earlier */
	} slow_disk;
	enum isolation_level isolation_level;
	bool has_sandboxes;   /* some member can run them */
	bool lacks_isolation; /* No member can isolate work. */
	bool is_new_voter;    /* It has been a learner, and has not seen since that the cluster can lose a voter. */
	bool saving_identity;
	bool entering;           /* the cluster, once the vote is saved */
	bool entered;            /* it takes part in the cluster; before, it does not listen to its leader */
	uint32_t machine_known;  /* the highest version of the state machine that this node says it knows */
	uint64_t announced_keys; /* the secret's revision plus one; 0: none yet */
	struct {                 /* comparing.c */
		uint64_t index;  /* after this one they were compared last */
		uint64_t agreed; /* they were what most servers had, after this one */
		char text[64];   /* what this node has said last; "": nothing */
		size_t place;    /* bytes of it that say of which entry */
	} compared;
	struct contact *contacts;
	msec links_at; /* when to gossip its broken links next */
	struct {
		uint64_t sender;      /* of the one that is being handled; 0: none is */
		uint64_t last_server; /* that was given one to pass on */
	} gossip_frames;
	uint64_t snapshot_received, snapshot_size; /* bytes of the last one from a leader */
	struct failing_node *failing;
	struct bootstrap bootstrap;
	struct autopilot autopilot;
	struct leave leave;
	struct copies_state copies;
};

/* cluster.c */
void cluster_greet(struct node *node, uint64_t member); /* GOSSIP_GREET */
void cluster_say_left(struct node *node);               /* for good: it stops when enough others have heard it */
void cluster_say_last(struct node *node, const char *key,
                      const char *value); /* sent at once, by a node that has stopped */
struct node_use;
bool cluster_has_successor(const struct node *node, const struct node_use *use); /* a live member has its name */
bool roster_is_removed(const struct node *node, uint64_t id); /* its row goes when its tasks have ended */
/* Makes the identity durable; cluster_identified follows when it is. */
void cluster_save_identity(struct node *node);
/* The identity says of which cluster this node is: from now on it takes part. */
void cluster_enter(struct node *node);
/* What it says of itself, if that is a number up to `most`; else 0. */
uint64_t cluster_number(const struct gossip_member *member, const char *key, uint64_t most);
/* Another server has its name or its address now: it was begun anew with an empty directory, and does not come back. */
bool cluster_is_replaced(const struct node *node, const struct gossip_member *voter);
/* Whether one that lives can lose its vote, and enough of the others live to go on. */
bool cluster_spares_one(const struct node *node);

/* comparing.c */
void comparing_look(struct node *node); /* others may have said something new */

/* contact.c */
void contact_forget(struct node *node, uint64_t member);
bool contact_take_disk_alarm(struct node *node, struct slice datagram); /* false: it is something else */
bool contact_waits_for_disk(const struct node *node, uint64_t member);
void contacts_members_changed(struct node *node);
void contacts_turn(struct node *node, msec now);
void contacts_find_problems(const struct node *node, const struct gossip_member *from, struct problem_list *list);
void contacts_destroy(struct node *node);

/* failing_nodes.c */
void failing_nodes_find_problem(const struct node *node, const struct gossip_member *member, struct problem_list *list);
void failing_nodes_destroy(struct node *node);

/* forming.c */
void forming_turn(struct node *node, msec now);
msec forming_deadline(const struct node *node);
/* The cluster was heard of that this node has pledged itself to: it was begun, with it. */
void forming_formed(struct node *node);

/* isolation_levels.c */
const char *isolation_level_name(enum isolation_level level);
void isolation_levels_review(struct node *node); /* after members have changed */

/* leaving.c */
void leaving_turn(struct node *node, msec now);
msec leaving_deadline(const struct node *node);

/* members.c */
bool cluster_is_leaving(const struct gossip_member *member);
void cluster_print_tags(struct buffer *out, const struct gossip_member *member); /* a JSON object */

/* refusals.c */
uint64_t refusals_successor(const struct node *node, const struct gossip_member *member); /* 0: it may be a member */
void refusals_dismiss(struct node *node, const struct gossip_member *member, uint64_t successor);
void refusals_turn(struct node *node, msec now);
void refusals_find_problem(const struct node *node, const struct gossip_member *member, struct problem_list *list);

/* roster.c */
void roster_changed(struct node *node);
void roster_turn(struct node *node, msec now);
/* The voter that could lead best from now on, and is to stay; 0: there is none. */
uint64_t roster_successor(const struct node *node, bool with_room);
msec roster_deadline(const struct node *node);
void roster_destroy(struct node *node);

/* secret_keys.c */
void secret_keys_turn(struct node *node);
void secret_keys_find_problem(const struct node *node, const struct gossip_member *member, struct problem_list *list);

/* old_nodes.c */
/* Removes the old nodes from a message that has arrived, and makes gossip refuse the message if one of them has sent it. */
void old_nodes_filter(struct node *node, struct gossip_message *message);
void old_nodes_turn(struct node *node, msec now);
/* If this node refuses an old node, this sets an error with its name and the remedy. */
void old_nodes_explain(const struct node *node, struct error *ret_error);
void old_nodes_find_problems(const struct node *node, const struct gossip_member *member, struct problem_list *list);
void old_nodes_destroy(struct node *node);

/* releases.c */
const char *release_of_version(uint32_t version); /* of the state machine */

/* tags.c */
/* Of a JSON object, up to `room`, as gossip has them; in the arena. */
size_t tags_as_pairs(struct slice tags, struct gossip_pair *pairs, size_t room, struct arena *arena);

/* versions.c */
/* The leader's: from now on the highest one that all servers of the group know. */
void versions_raise(struct node *node);
/* Whether the server can be of the group. */
bool versions_suffice(const struct node *node, const struct gossip_member *member);
/* Others have gone on without this node, which has no seat and gets none. */
bool versions_left_behind(const struct node *node);

#endif

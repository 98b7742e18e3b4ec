/* libclusterd: locks, elections and groups of elections. clusterd.h includes this file, and its conventions apply. */
#ifndef CLUSTERD_ELECTIONS_H
#define CLUSTERD_ELECTIONS_H

#include <clusterd.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A contender queues for a lock or for the lead of an election, in the same queues as `clusterctl lock` and
 * `clusterctl election`. It has a key of its own, bound to a lease that is renewed while the client is dispatched.
 *
 * No lock keeps a process from acting after it has stood still for longer than its lease. So each holder has a fencing
 * token, which rises from one holder to the next. The protected resource should refuse a token that is lower than the
 * highest that it has seen. */
struct clusterd_contender;

enum clusterd_standing {
	CLUSTERD_WAITS = 0, /* If its lease ends while it waits, it queues again. */
	CLUSTERD_HOLDS = 1,
	CLUSTERD_LOST = 2 /* This is final. Stop the work, destroy the contender, and create another one. */
};

/* Reports that the contender holds, or that it has lost, in which case `error` says why and no call follows. */
typedef void clusterd_standing_changed(void *context, enum clusterd_standing standing, uint64_t token,
                                       const struct clusterd_error *error);

struct clusterd_contender_options {
	size_t size;
	const char *name;  /* The name of the lock or election does not end with '/'. */
	const void *value; /* Others see the value, such as the leader's address. NULL is empty. */
	size_t value_size;
	uint64_t ttl_ms;                    /* Another holds this long after the process is gone. 0 means 10000. */
	clusterd_standing_changed *changed; /* This may be NULL. */
	void *context;
};
#define CLUSTERD_CONTENDER_OPTIONS {sizeof(struct clusterd_contender_options), NULL, NULL, 0, 0, NULL, NULL}

/* These two queue at once. */
struct clusterd_contender *clusterd_lock_create(struct clusterd_client *client,
                                                const struct clusterd_contender_options *options);
struct clusterd_contender *clusterd_campaign_create(struct clusterd_client *client,
                                                    const struct clusterd_contender_options *options);
enum clusterd_standing clusterd_contender_standing(const struct clusterd_contender *contender);
/* Returns whether it has lost because its group is being rebalanced. The library then keeps its key and lease, so nobody
 * else leads until the program destroys the contender or calls clusterd_contender_leave. */
bool clusterd_contender_yields(const struct clusterd_contender *contender);
/* Returns 0 if it has never held. The token remains after it has lost. */
uint64_t clusterd_contender_token(const struct clusterd_contender *contender);
/* Returns its key, or NULL if it has never held. The version of the key is the token, so a transaction that compares it
 * writes only while nobody else holds. */
const char *clusterd_contender_key(const struct clusterd_contender *contender);
/* Returns the milliseconds until another may hold, if the cluster hears no more from this client. After a loss, this is
 * the time that is left to stop the work. */
uint64_t clusterd_contender_left_ms(const struct clusterd_contender *contender);
/* Blocks until it holds, and dispatches once if it already does. After CLUSTERD_ERR_TIMEOUT it goes on waiting.
 * CLUSTERD_ERR_EXPIRED: it has lost. */
int clusterd_contender_wait(struct clusterd_contender *contender, uint64_t *ret_token, int timeout_ms,
                            struct clusterd_error *error);
/* Blocks and renews the lease. Returns 0 after the timeout or a signal, and CLUSTERD_ERR_EXPIRED when it has lost. */
int clusterd_contender_hold(struct clusterd_contender *contender, int timeout_ms, struct clusterd_error *error);
/* Gives up, and waits until the cluster has recorded that. If that fails, another holds when the lease ends. */
int clusterd_contender_leave(struct clusterd_contender *contender, int timeout_ms, struct clusterd_error *error);
/* Gives up without waiting. */
void clusterd_contender_destroy(struct clusterd_contender *contender);

/* Leaders */

/* Gives the leader's token, and its value for clusterd_free. CLUSTERD_ERR_NOT_FOUND: nobody leads. */
int clusterd_election_leader(struct clusterd_client *client, const char *name, uint64_t *ret_token, char **ret_value,
                             size_t *ret_size, int timeout_ms, struct clusterd_error *error);
/* Deletes the leader's key, so the next candidate leads at once. CLUSTERD_ERR_NOT_FOUND: nobody leads. */
int clusterd_election_resign(struct clusterd_client *client, const char *name, int timeout_ms,
                             struct clusterd_error *error);

struct clusterd_leader {
	const char *election;
	uint64_t token;    /* 0 means that nobody leads. */
	const char *value; /* A NUL follows its `value_size` bytes. */
	size_t value_size;
};
/* Either argument is NULL, and the other is valid during the call. After an error a watch has ended; destroy it. */
typedef void clusterd_leader_told(void *context, const struct clusterd_leader *leader,
                                  const struct clusterd_error *error);

/* Calls `told` for each leader of the elections GROUP/WORD, or with NULL of all elections, in the order of their names. */
int clusterd_election_list(struct clusterd_client *client, const char *group, clusterd_leader_told *told, void *context,
                           int timeout_ms, struct clusterd_error *error);

/* Reports the leader of the election `name`, or with `is_group` those of the elections NAME/WORD, and then each change.
 * A leader that is replaced at once may be skipped. A single election is reported at first even if nobody leads it. */
struct clusterd_election_watch;
struct clusterd_election_watch *clusterd_election_watch_create(struct clusterd_client *client, const char *name,
                                                               bool is_group, clusterd_leader_told *told,
                                                               void *context);
void clusterd_election_watch_destroy(struct clusterd_election_watch *watch);

/* Groups. A free election GROUP/WORD goes to the candidate whose node leads the fewest elections of the group. */

/* Forms the group, or changes whether it rebalances itself when a candidate joins. CLUSTERD_ERR_UNSUPPORTED: that needs
 * release 0.12 on every server. */
int clusterd_election_group(struct clusterd_client *client, const char *group, bool auto_rebalance, int timeout_ms,
                            struct clusterd_error *error);
/* CLUSTERD_ERR_NOT_FOUND: there is no such group. */
int clusterd_election_group_remove(struct clusterd_client *client, const char *group, int timeout_ms,
                                   struct clusterd_error *error);
/* Asks one leader after another to step down, until the group is even. CLUSTERD_ERR_NOT_FOUND: there is no such group.
 * CLUSTERD_ERR_TIMEOUT: the time is out, or a leader did not step down within 30 s and was skipped. */
int clusterd_election_rebalance(struct clusterd_client *client, const char *group, int timeout_ms,
                                struct clusterd_error *error);

#ifdef __cplusplus
}
#endif

#endif

/* Keeps two clusters from using one prefix. The bridge claims each topic that it consumes, and Results if it publishes
 * the history. A claim is an offset that the group PREFIX.owner has committed for partition 0 of the topic. Its metadata
 * names the owner, and the bridge renews it so that the brokers do not expire it.
 *
 * A claim never ends by silence, because a cluster that has ended looks like one that restarts. Another cluster takes it
 * only if the option take_over repeats the metadata. That is the id of the cluster, and after a takeover also a dot and the
 * number of takeovers so far. So an option that was used once, and is still stored, never matches again. */
#ifndef KAFKA_CLAIM_H
#define KAFKA_CLAIM_H

#include <librdkafka/rdkafka.h>
#include <stdbool.h>

#define CLAIM_RENEWAL_MS 1000
#define CLUSTER_ID_SIZE 40
#define CLAIM_NAME_SIZE 64

enum claim_state {
	CLAIM_UNKNOWN,
	CLAIM_HELD,    /* It stays held while the brokers are unavailable. */
	CLAIM_REFUSED, /* Another cluster has it. */
};

struct claim {
	enum claim_state state;
	char owner[CLAIM_NAME_SIZE]; /* This is the metadata of the other cluster's claim, if there is one. */
};

struct claimant {
	char cluster[CLUSTER_ID_SIZE];
	char take_over[CLAIM_NAME_SIZE]; /* It may be empty. */
};

/* Reads the claim on a topic, and takes or renews it if that is allowed. It blocks. `client` is in the group PREFIX.owner. */
rd_kafka_resp_err_t claim_renew(struct claim *claim, const struct claimant *claimant, rd_kafka_t *client,
                                const char *topic);

#endif

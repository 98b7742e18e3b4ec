/* Keeps two clusters from using one prefix. The bridge claims each topic that it consumes, and Results if it publishes
 * the history. A claim is an offset that the group PREFIX.owner has committed for partition 0 of the topic. Its metadata
 * is the id of the cluster, and the bridge renews it by raising the offset. So no clocks are compared.
 *
 * A bridge takes over another cluster's claim only if it has watched the claim stay unchanged for CLAIM_SILENCE_MS, or
 * if the option take_over names that cluster. Once it has seen a renewal, it no longer takes silence for an end: a
 * restart of the other cluster must not cost that cluster its prefix. */
#ifndef KAFKA_CLAIM_H
#define KAFKA_CLAIM_H

#include <librdkafka/rdkafka.h>
#include <stdbool.h>

#define CLAIM_RENEWAL_MS 1000
#define CLAIM_SILENCE_MS 10000
#define CLUSTER_ID_SIZE 40

enum claim_state {
	CLAIM_UNKNOWN,
	CLAIM_HELD,    /* It stays held while the brokers are unavailable. */
	CLAIM_WATCHED, /* Another cluster has it, and may have ended. */
	CLAIM_REFUSED, /* Another cluster has renewed it. */
};

struct claim {
	enum claim_state state;
	char owner[CLUSTER_ID_SIZE]; /* This is the other cluster, if there is one. */
	int64_t offset;              /* The other cluster had committed this offset at the last look. */
	int64_t watched_ms; /* The brokers have shown that offset at every look since this time, unless it is 0. */
};

struct claimant {
	char cluster[CLUSTER_ID_SIZE];
	char take_over[CLUSTER_ID_SIZE]; /* It may be empty. */
};

/* Reads the claim on a topic, and takes or renews it if that is allowed. It blocks. `client` is in the group PREFIX.owner. */
rd_kafka_resp_err_t claim_renew(struct claim *claim, const struct claimant *claimant, rd_kafka_t *client,
                                const char *topic);

#endif

/* The parts of the Kafka bridge. docs/reference/kafka.md describes its topics, messages and guarantees.
 *
 * Callbacks only record what happened and call bridge_wake. Each part then advances in its _run function, which never
 * blocks and leaves what it cannot do yet for a later turn. */
#ifndef KAFKA_BRIDGE_H
#define KAFKA_BRIDGE_H

#include "claim.h"
#include "partitions.h"
#include "message.h"

#include <clusterd_extension.h>
#include <librdkafka/rdkafka.h>
#include <sys/queue.h>

#define REQUEST_TIMEOUT_MS 10000
#define RETRY_MS 500
#define MESSAGE_OVERHEAD 2048 /* reserved in each message for its key, headers and framing */
#define TOPIC_NAME_SIZE 128

/* The bridge consumes the first INPUT_TOPICS of these and produces the others. */
enum topic {
	TOPIC_COMMAND,
	TOPIC_SEQUENCE_REQUEST,
	TOPIC_ASSIGNMENT,
	TOPIC_RESULTS,
	TOPIC_DEAD_LETTER,
	TOPIC_OUTCOME,
	TOPICS
};
#define INPUT_TOPICS 2

/* options.c */

struct options {
	const char *prefix;
	const char *take_over; /* This names another cluster's claim, or is empty. */
	char *summary;         /* It has a line NAME=VALUE for each option that all nodes must share. */
	char topics[TOPICS][TOPIC_NAME_SIZE];
	bool consumes[INPUT_TOPICS];
	bool results;
	bool outcomes;
	char *process_names;
	struct clusterd_offer *offers; /* point into process_names */
	size_t offer_count;
	uint64_t concurrency;
	uint64_t process_concurrency; /* 0: the processes share all slots */
	uint64_t takeover_ms;
	uint64_t stall_ms;
	size_t value_max; /* of a produced message */
	int64_t commit_ms;
	rd_kafka_conf_t *producer;
	rd_kafka_conf_t *consumer;
	char **secrets; /* values from the properties file */
	size_t secret_count;
};

/* The caller calls options_finish, also after a failure. */
int options_read(struct options *options, const struct clusterd_extension *extension, struct clusterd_error *error);
void options_finish(struct options *options);
/* The index of a process in `offers`, or offer_count. */
size_t options_find_process(const struct options *options, const char *name);

/* properties.c */

/* Fills in `value_max` and the members after it. */
int properties_read(struct options *options, const struct clusterd_extension *extension, struct clusterd_error *error);
/* Returns a text of librdkafka, or a substitute if it may contain a password. */
const char *properties_censor(const struct options *options, const char *text);

/* standby.c */

struct bridge;

struct standby {
	char key[TOPIC_NAME_SIZE + 16];
	struct clusterd_request *request;
	int64_t due_ms;
};

void standby_run(struct bridge *bridge);

/* bridge.c */

/* clang-format off */
enum metric {
	METRIC_ACTIVE, METRIC_POSITION, METRIC_EVENTS_MISSED, METRIC_ASSIGNMENTS, METRIC_COMMANDS, METRIC_IGNORED,
	METRIC_DEAD_LETTERS, METRIC_QUEUED_BYTES, METRIC_ERRORS, METRIC_STALLS, METRICS
};
/* clang-format on */

struct bridge {
	struct clusterd_extension *extension;
	struct clusterd_client *client;
	struct options options;
	struct clusterd_timer *timer;
	struct clusterd_contender *contender;
	int64_t now_ms;
	int64_t campaign_ms;                                               /* when to join the election again */
	int64_t quiet_ms;                                                  /* no warning is logged before this time */
	bool failed;                                                       /* this node must hand the bridge over */
	enum { CLUSTER_UNKNOWN, CLUSTER_PAUSED, CLUSTER_RUNNING } cluster; /* as read after winning the election */
	char cluster_id[CLUSTER_ID_SIZE];
	struct clusterd_request *cluster_query;
	int64_t cluster_query_ms; /* The query may be repeated from this time on. */
	struct standby standby;
	int64_t metrics[METRICS];
	struct problems *problems;
	size_t batch_max[TOPICS]; /* the bytes that may be on their way, once a batch was too large; 0: any number */
	/* These exist only while this node runs the bridge. */
	bool is_started;
	struct connection *connection;
	struct reader *readers[INPUT_TOPICS];
	struct results *results;
	struct calls *calls;
};

void bridge_wake(void *bridge);
/* Counts an error, and logs it unless another one was logged recently. */
void bridge_warn(struct bridge *bridge, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* problems.c */

/* A topic can be held up at each of these. */
enum stage { STAGE_LOOKUP, STAGE_CLAIM, STAGE_TRANSFER, STAGE_CLUSTER, STAGES };

struct problems *problems_create(struct bridge *bridge);
void problems_destroy(struct problems *problems); /* accepts NULL */
void problems_run(struct bridge *bridge, bool holds_election);
/* Also calls bridge_warn. */
void problem_begin(struct bridge *bridge, enum topic topic, enum stage stage, const char *format, ...)
	__attribute__((format(printf, 4, 5)));
void problem_end(struct bridge *bridge, enum topic topic, enum stage stage);
bool problem_is_known(const struct bridge *bridge, enum topic topic, enum stage stage);
/* An error that names no topic, such as a refused login. It is added to the causes until a lookup succeeds. */
void problems_note_client_error(struct bridge *bridge, const char *text);
void problems_note_loss(struct bridge *bridge, enum topic topic, const struct loss *loss);
void problem_begin_slots(struct bridge *bridge, const char *holder, size_t held, const char *waiting);
void problem_end_slots(struct bridge *bridge);
void problem_begin_prefix(struct bridge *bridge, const char *owner);
void problem_end_prefix(struct bridge *bridge);
/* The arguments are NAME=VALUE, on this node and on the one that runs the bridge. */
void problem_begin_options(struct bridge *bridge, struct slice own, struct slice other);
void problem_end_options(struct bridge *bridge);

/* connection.c */

enum outcome { OUTCOME_STORED, OUTCOME_REFUSED, OUTCOME_TOO_LARGE /* even in a batch of its own */ };

/* Receives the broker's answer to each message. It must stay valid until then, or until the connection is closed. */
struct delivery {
	void (*done)(void *context, enum outcome outcome);
	void *context;
	enum topic topic; /* set by connection_send, as is `size` */
	size_t size;
};

struct output {
	enum topic topic;
	struct slice key;
	struct slice value;
	rd_kafka_headers_t *headers; /* may be NULL; connection_send takes them */
	struct delivery *delivery;
};

/* A connection for the history writes only to Results. It is broken once a message is refused, except for its
 * size. The other kind serves all other topics. NULL: it failed, and the reason is logged. */
struct connection *connection_open(struct bridge *bridge, bool for_history);
bool connection_is_broken(const struct connection *connection); /* it must be closed */
void connection_close(struct connection *connection);           /* returns immediately; accepts NULL */
/* Reports deliveries and errors. The functions below may be called once this has returned true. */
bool connection_run(struct connection *connection);
/* Whether this cluster has the claim on a topic (claim.h), and no other cluster has one on the other topics. */
bool connection_may_use(const struct connection *connection, enum topic topic);
bool connection_meets_other_cluster(const struct connection *connection);
/* False: the message was not queued, for example because the queue is full; try again later. */
bool connection_send(struct connection *connection, const struct output *output);
rd_kafka_message_t *connection_receive(struct connection *connection, enum topic topic);
/* Lets the consumer commit the offsets up to and including this message. */
void connection_acknowledge(struct connection *connection, enum topic topic, int32_t partition,
                            struct message_identity message);

/* reader.c */

enum input_state {
	INPUT_PENDING,    /* the handler is called at due_ms */
	INPUT_REQUESTING, /* `request` is in progress */
	INPUT_COMMITTING, /* the worker has the result, and the cluster has not confirmed it */
	INPUT_REJECTED,   /* its dead letter is sent at due_ms */
	INPUT_FORWARDING, /* the broker has not confirmed its dead letter or its outcome */
	INPUT_DONE
};

/* A consumed message whose offset cannot be committed yet. */
struct input {
	TAILQ_ENTRY(input) entry;
	struct bridge *bridge;
	enum input_state state;
	enum topic topic;
	int32_t partition;
	struct message_identity identity;
	int64_t timestamp;
	struct slice key;
	struct slice value;
	rd_kafka_headers_t *headers; /* may be NULL */
	size_t header_bytes;
	struct slice object; /* the value, once it is known to be a JSON object */
	int64_t received_ms;
	int64_t due_ms;
	struct clusterd_request *request;
	uint64_t instance; /* that it refers to, once the handler knows */
	bool ordered;      /* it is known to wait for the earlier messages of its partition */
	bool is_own;       /* Its call has an id of release 0.10, and is known to be from this cluster. */
	enum { KEY_POSITION, KEY_UNCHECKED, KEY_CONTENT, KEY_ID } key_form; /* see commands.c */
	bool repeated; /* it is a start that has found its instance, and only its outcome remains to be sent */
	char *outcome; /* that message, until the producer takes it */
	char reason[CLUSTERD_ERROR_TEXT];
	size_t copy_max; /* the bytes of value and headers that its dead letter or outcome may have */
	struct delivery delivery;
	struct delivery outcome_delivery;
	char bytes[];
};

struct reader {
	struct bridge *bridge;
	enum topic topic;
	void (*handler)(struct input *input);
	TAILQ_HEAD(input_list, input) inputs;
	size_t count;
	size_t bytes;
};

struct reader *reader_create(struct bridge *bridge, enum topic topic, void (*handler)(struct input *input));
void reader_destroy(struct reader *reader); /* accepts NULL */
void reader_run(struct reader *reader);
void input_reject(struct input *input, const char *format, ...) __attribute__((format(printf, 2, 3)));
void input_await(struct input *input, struct clusterd_request *request);
/* To be called first by the request's callback. If the request failed, it rejects the input or schedules another try,
 * and returns false. */
bool input_answered(struct input *input, const struct clusterd_error *error);
/* Whether an earlier message of the same partition has yet to take effect. */
bool input_has_predecessor(const struct input *input);

/* commands.c */

void command_handle(struct input *input);

/* outcomes.c */

/* Takes the next step for a repeated start. `id` is its member of that name. */
void outcome_handle(struct input *input, struct slice id);

/* calls.c */

struct calls *calls_create(struct bridge *bridge); /* NULL: it failed, and the reason is logged */
void calls_destroy(struct calls *calls);           /* accepts NULL */
void calls_run(struct calls *calls);
/* Whether results are waiting for the cluster's confirmation, which no callback announces. */
bool calls_unconfirmed(const struct calls *calls);
void calls_handle(struct input *input);
/* For a message that was rejected because it is not valid JSON. */
void calls_handle_invalid(struct input *input);

/* slots.c */

struct slots {
	struct bridge *bridge;
	size_t *held; /* the open calls of each process, in the order of `offers` */
	struct clusterd_request *request;
	int64_t due_ms;
};

void slots_init(struct slots *slots, struct bridge *bridge);
void slots_finish(struct slots *slots);
void slots_run(struct slots *slots);

/* results.c */

struct results *results_create(struct bridge *bridge);
void results_destroy(struct results *results); /* accepts NULL */
void results_run(struct results *results);

#endif

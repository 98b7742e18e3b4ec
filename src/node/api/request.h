/* A request on its way through the node, for the files that answer requests:
 *   requests.c         the door
 *   handlers.c         the handler of each type
 *   forward.c          those that another node has to take
 *   consistency.c      when a reading one may be answered
 *   requests_change.c  those that change something
 *   requests_instances.c  those that start and control workflow instances
 *   requests_read.c    those that read
 *   requests_keys.c    those of keys
 *   requests_jobs.c    those of jobs
 *   requests_topics.c  those of topics
 *   requests_catalog.c  those of the catalog as a service
 *   requests_sessions.c  those of sessions, and who may act in one
 *   watches.c          who watches keys
 *   leases.c           those of leases, and when they run out
 *   followers.c        who follows a node or its members
 *   requests_cluster.c those about the cluster itself
 *   requests_local.c   those that one machine answers: what its tasks have written, …
 *   answers.c          what is answered */
#ifndef CLUSTERD_NODE_API_REQUEST_H
#define CLUSTERD_NODE_API_REQUEST_H

#include "node/api/internal.h"

struct request {
	struct node *node;
	uint64_t connection;
	uint32_t stream;
	const Clusterd__Wire__Request *message;
	struct slice payload;
};

/* What the answer of a command is made into; `more` of who waits for it. */
enum answer_form { ANSWER_PLAIN, ANSWER_AWAITED /* the end of what was started */, ANSWER_WRITTEN, ANSWER_LEASE,
                   ANSWER_PUBLISHED, ANSWER_SUBSCRIBED, ANSWER_REGISTERED, ANSWER_ASKED, ANSWER_REPLY, ANSWER_TOKENS };

/* requests.c: handles a request again from the start, with the caller that it already has. */
void request_resume(const struct request *request);
/* requests.c: this node is the one that the request's route leads to. */
void request_serve(const struct request *request);
void request_to_leader(const struct request *request); /* here, when that is this node */
/* requests_local.c: serves it here, or forwards it to the node that it names. */
void request_to_named_node(const struct request *request);
/* requests_change.c: admits a write (load, session, duplicate), then calls its handler. */
void request_change(const struct request *request);
/* requests_read.c: keeps the session of a read alive, then calls its handler. */
void request_read(const struct request *request);
/* commit_waits.c: whether all that was applied is committed. If not, the read is handled again when it is. */
bool request_settled(const struct request *request);
/* The same for a read that only needs no commit to be running. */
bool request_catalog_free(const struct request *request);
/* Proposes the command with the request's session and sequence; its answer is the request's. */
void request_propose(const struct request *request, Log__Entry *command);
/* The same, and the answer also gets the warnings. Each is a whole line that begins with "warning: ". */
void request_propose_warning(const struct request *request, Log__Entry *command, struct slice warnings);

/* Refuses it: there is no workflow or job (`what`) with this name, or not this version of it. */
void request_unknown(const struct request *request, const char *what, struct slice name, uint32_t version);
/* Checks the key and the JSON arguments of a workflow or job, and puts the accepted ones in an empty buffer. */
int accept_start_args(const struct node *node, const struct definition *definition, const char *key, struct slice json,
                      struct buffer *ret_args, struct error *error);
/* The arguments of a workflow or job that is to begin: the payload, or words that a person typed. false: they or the key are refused, which
 * was answered. `ret_warning` may be NULL. */
bool request_args(const struct request *request, const struct definition *definition, const char *key, char **words,
                  size_t word_count, struct buffer *ret_args, struct buffer *ret_warning);

/* Whether request_args would accept them for this version. Nothing is answered. */
bool request_args_fit(const struct request *request, const struct definition *definition, char **words, size_t word_count);

/* request_files.c: whether the files that a value, or the attachments of a registration, refer to are on a majority of the
 * voters. If not, the request is refused, or handled again when they are. */
bool request_files_ready(const struct request *request, struct slice shape, struct slice json);
bool request_value_ready(const struct request *request, const struct type *type, struct slice json);
bool request_attachments_ready(const struct request *request);
bool request_program_ready(const struct request *request, struct slice hash, uint64_t size); /* The same for a submitted program. */
/* Serves an OpenFile without a hash. Its payload is `starts` of the HTTP route listFiles, and the response is that route's. */
void request_list_files(const struct request *request);
bool request_mentions_ready(const struct request *request, const Log__Entry *command); /* in values of any type */
#define REQUEST_HELD_BYTES_MAX (64U << 20) /* of all requests that wait like this */
/* Holds the request until files_resume gets the returned token, and then handles it again. */
uint64_t request_hold(const struct request *request);
struct text *request_pack(const Clusterd__Wire__Request *message);
/* request_images.c: the same for the digests of a registration's images. */
bool request_images_ready(const struct request *request, const struct registration *registration);

/* idempotency.c. It has responded to the request if it returns true. */
bool request_is_repeat(const struct request *request, enum answer_form form); /* or its idempotency key is refused */

/* request_versions.c. The first refuses the request, and returns false, if the cluster lacks a version that wire.proto declares
 * for it. The second does that for a `feature` (records/version.h) that depends on state. `what` names it for the client. */
bool request_needs_are_met(const struct request *request);
bool request_supported(const struct request *request, uint64_t feature, const char *what);
/* False if the member runs a version that would misread the request, instead of refusing it. */
bool request_understood(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member);
/* Refuses the request, and returns true, if the leader would misread it. */
bool request_refused_for_leader(const struct request *request, uint64_t leader);

/* requests_instances.c: proposes the signal or the request in the body for this instance. */
void request_signal_instance(const struct request *request, uint64_t id);

/* requests_replies.c */
/* Copies to a start or a signal whether the request wants a reply and redelivery, and its traceparent. */
void request_add_envelope(const struct request *request, Log__Entry *command);
/* Responds with the state of the workflow request `id`: now, or with `wait` when it is no longer pending. */
void request_await_reply_of(const struct request *request, uint64_t id, bool wait);

/* requests_jobs.c */
void await_job(const struct request *request, uint64_t id, bool running);
/* The answer to a registration that is only planned. On the leader. */
void plan_answer(const struct request *request, const struct registration *registration, struct slice warnings);

/* requests_keys.c: the key may be one; else it has been answered. */
bool request_key_fits(const struct request *request, const char *key);
void request_catalog_fails(const struct request *request); /* and so does the node */
void respond_keys_answer(struct node *node, const struct waiter *waiter, const struct answer *answer);

/* requests_sessions.c */
/* Whoever asks may act in the session of the request; else it was refused. Where there is no such session, nothing is said. */
bool request_shows_secret(const struct request *request);
void respond_opened(struct node *node, uint64_t connection, uint32_t stream, uint64_t session);

/* requests_topics.c */
void respond_topics_answer(struct node *node, const struct waiter *waiter, const struct answer *answer);

/* followers.c: answered when there is something new since `seen`. */
void request_follow(const struct request *request, bool members, uint64_t seen);

/* answers.c */
void request_refuse(const struct request *request, int code, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
void respond_text(const struct request *request, struct slice text);
/* The same for a text without values of users, from which the prefix of the caller's namespace can be removed. */
void respond_names(const struct request *request, struct slice text);
/* It is answered when what it waits for comes. */
void request_wait(const struct request *request, enum wait_kind kind, uint64_t first, uint64_t second, uint64_t more);
/* Answers with the end of an instance, now or when it comes; `form` is of who waits for it. */
enum awaited_form { AWAITED_ANSWER, AWAITED_SETTLED /* the catalog's file is to have it, too */,
                    AWAITED_OTHER_ARGUMENTS /* a start whose key was first used with other arguments */,
                    AWAITED_SKIPPED /* The start was skipped, because this instance was running. */ };
void request_await(const struct request *request, uint64_t instance, enum awaited_form form);

#endif

/* How two programs come to know each other on a data plane, before anything else is said: who connects says what it wants (Hello), who
 * listens answers (Welcome), and the first confirms that (Proof). TLS has authenticated both by then (stream_auth.h).
 * Pure: bytes go in, bytes to be sent come out. */
#ifndef CLUSTERD_CLIENT_STREAMS_GREETING_H
#define CLUSTERD_CLIENT_STREAMS_GREETING_H

#include "client/streams/stream_frame.h"

#include "base/buffer.h"
#include "base/error.h"
#include "proto/stream.pb-c.h"

#define GREETING_TOPIC_MAX 255
#define GREETING_SCHEMA_MAX 2048
#define STREAM_MAGIC 0x74736c63u
#define STREAM_VERSION 1

/* What one side says and asks for. Must outlive the greeting; strings are never NULL. */
struct greeting_config {
	bool listens;
	const char *topic;
	Clusterd__Stream__Kind kind;
	const char *schema;  /* who connects: that it expects, "": any */
	uint64_t life;       /* of who listens; of who connects: whose `from` is one of, 0: of any */
	const char *name;    /* of the program that connects, for people */
	uint64_t session;    /* that owns the subscription; 0: none */
	uint64_t subscriber; /* the same on all connections of one subscriber; 0: unknown */
	uint64_t from;
	bool from_zero;      /* The user has asked for epoch 0. */
	bool no_state;       /* The subscriber wants none, or the listener has none yet. */
	bool no_changes;
};

/* What was learned. */
struct greeting {
	const struct greeting_config *config;
	bool greeted; /* hello or welcome has come */
	bool open;    /* of the other side: */
	uint64_t life;
	uint64_t session;
	uint64_t subscriber;
	uint64_t from;
	bool resumes; /* `from` is a position in the listener's life, which earlier publishers may have begun. */
	bool no_state;
	bool no_changes;
	char schema[GREETING_SCHEMA_MAX + 1];
};

/* What is to be sent first is appended to `out`. */
void greeting_begin(struct greeting *greeting, const struct greeting_config *config, struct buffer *out);
/* Takes frames off the front of `input`, `ret_size` bytes in all, until it is open; what is behind that is for others. What is to be sent
 * is appended to `out`, with an error too, when the other side is to hear of it. ERR_DENIED, ERR_TYPE, ERR_NOT_FOUND, ERR_VERSION,
 * ERR_INVALID, …: the connection is of no use. */
int greeting_take(struct greeting *greeting, struct slice input, size_t *ret_size, struct buffer *out, struct error *error);

/* A frame STREAM_REFUSAL, and what is in it. */
void refusal_append(struct buffer *out, const struct error *cause);
void refusal_read(const struct stream_frame *frame, struct error *ret_error);

#endif

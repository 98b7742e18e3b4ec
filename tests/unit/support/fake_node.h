/* Nodes that are not nodes, in the same thread: what they do wrong, the client has to live with. */
#ifndef CLUSTERD_TESTS_FAKE_NODE_H
#define CLUSTERD_TESTS_FAKE_NODE_H

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/buffer.h"
#include "proto/wire.pb-c.h"
#include "wire/connection.h"

enum manner {
	ANSWERS,
	SAYS_GARBAGE,      /* instead of a welcome */
	GARBLES,           /* a welcome, and then no frames */
	CLOSES,            /* at once */
	CLOSES_ONCE_ASKED, /* the first time that something is changed */
	IS_SILENT,         /* not even a welcome */
	IS_MUTE,           /* a welcome, and no word after it */
	LEADS_NOT,
	IS_BUSY,          /* the first three times */
	IS_BUSY_ONCE,     /* and then it answers no write */
	FORGETS_SESSIONS, /* the first one */
	ANSWERS_ELSE,     /* than was asked */
};

struct fake {
	/* What is asked that is no session and no key; NULL: it has an answer that says nothing. */
	void (*take)(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request);
	const char *payload; /* of what it answers; NULL: none */
	size_t takes; /* bytes in a turn at most; 0: what is there */
	bool unavailable; /* what it answers to probes */
	int probes;
	int listener;
	int descriptor;
	enum manner manner;
	char address[40];
	struct connection_config config;
	struct connection *connection;
	struct tls *tls;
	bool knows_no_token; /* It refuses every client. */
	struct buffer input;
	int welcomed;
	int frames[FRAME_TYPE_END]; /* that it was sent, of each type */
	int asked; /* changes */
	int sessions;
	uint64_t session;
	uint64_t sequence; /* of the last change */
	char key[40];
};

/* Listens; `address` says where. */
void fake_start(struct fake *fake, enum manner manner);
void fake_stop(struct fake *fake); /* also one that was zeroed and not started */
/* Takes what is there, and answers. */
void fake_turn(struct fake *fake);
void fake_say(struct fake *fake, enum frame_type type, uint32_t stream, const ProtobufCMessage *message);
/* `code`: an error, which it says instead; 0: none. */
void fake_respond(struct fake *fake, uint32_t stream, Clusterd__Wire__Response *response, int code);

#endif

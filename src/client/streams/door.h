/* Where others connect to for one topic: a listening socket, and strangers until they have greeted. Whoever they are, they take little:
 * a few at a time, some kilobytes each, for some seconds. */
#ifndef CLUSTERD_CLIENT_STREAMS_DOOR_H
#define CLUSTERD_CLIENT_STREAMS_DOOR_H

#include "client/client.h"
#include "client/streams/channel.h"
#include "client/streams/greeting.h"

#define DOOR_STRANGERS_MAX 64 /* at once; of more, the one that is there longest has to go */
#define DOOR_GREETING_MS 5000
#define DOOR_LISTEN_DEFAULT "127.0.0.1:0"
#define DOOR_ADDRESS_MAX 300

struct door;

/* One has greeted: its channel is the handler's, and so is what it has sent already (`rest`, empty it with buffer_finish). `error`: what
 * keeps it out; 0 lets it in. */
typedef int door_guest(void *context, const struct greeting *greeting, struct channel *take_channel, struct buffer *take_rest,
                       struct error *error);

struct door_options {
	const char *topic;
	Clusterd__Stream__Kind kind;
	const char *schema;
	const char *listen;    /* HOST:PORT; NULL: DOOR_LISTEN_DEFAULT */
	const char *advertise; /* HOST or HOST:PORT, as others reach it; NULL: as it listens */
	bool listed;           /* in the cluster, so that nodes issue tickets for it */
	uint64_t allocation;   /* 0: that of the task in which this program runs, if any */
	uint64_t life;         /* 0: drawn */
	door_guest *guest;
	void *context;
};

/* ERR_DENIED: it is to listen to others than this machine, unlisted and without a token; ERR_IO, ERR_INVALID, ERR_LIMIT. */
int door_open(struct clusterd_client *client, const struct door_options *options, struct door **ret_door, struct error *error);
/* Gives a listed door on DOOR_LISTEN_DEFAULT its final address. `advertise` may be NULL, and yields to the door's own option.
 * The first address stays valid, because the program may have passed it on. */
int door_move(struct door *door, const char *listen, const char *advertise, struct error *error);
void door_close(struct door *door);                  /* NULL is fine */
/* Turns new connections away with ERR_BUSY and this text, which must outlive the door. */
void door_refuse(struct door *door, const char *reason);
/* Sets whether new subscribers that want a collection's state are turned away with ERR_BUSY. */
void door_refuse_state(struct door *door, bool refuse);
bool door_is_admitting(const struct door *door); /* whether a handshake is under way that door_refuse does not end */
const char *door_address(const struct door *door);   /* as others reach it */
uint64_t door_allocation(const struct door *door);
/* Stops naming the allocation if it was only the default, and returns whether it was. */
bool door_forget_default_allocation(struct door *door);
/* HOST:PORT of a door that listens at `port`. ERR_INVALID. */
int door_advertised(const char *advertise, uint16_t port, struct buffer *ret_address, struct error *error);

#endif

/* A publisher vouches only for its own epochs, so some subscribers must wait until it has *begun*:
 *
 * - A collection begins with its first commit. It has no state before that.
 * - A stream that was given a `life` begins with its first advance. Earlier publishers of that life had the epochs before its
 *   lowest one, so a subscriber that resumes there has missed them. Any other stream has begun at once, with epoch 0.
 *
 * Such a subscriber is admitted and counted, because the program may be waiting for it. But its feed is held: it is sent nothing.
 * Only the worker of a keeper turns the readers of its state away instead, so that they try another worker. */
#ifndef CLUSTERD_CLIENT_STREAMS_FIRST_EPOCH_H
#define CLUSTERD_CLIENT_STREAMS_FIRST_EPOCH_H

#include "client/streams/publisher.h"

/* This is the highest epoch that a cursor can ask for. A stream that ends without a message keeps it. */
constexpr uint64_t FIRST_EPOCH_UNKNOWN = STREAM_FROM_NOW - 1;

/* Notes that the stream has this epoch. Both functions do nothing once the publisher has begun. */
void first_epoch_lower(struct clusterd_publisher *publisher, uint64_t epoch);
/* Lets the held feeds start. The caller must see to it that the publisher sends soon. */
void first_epoch_begin(struct clusterd_publisher *publisher);

#endif

/* A daemon that stops without having handed over its writes to the eventually consistent store leaves this file in its data
 * directory, with the cause as its text. `clusterctl node stop` reads it, and the next daemon removes it. */
#ifndef CLUSTERD_STORE_HANDOVER_FILE_H
#define CLUSTERD_STORE_HANDOVER_FILE_H

#define HANDOVER_FILE "extensions/store/not-handed-over"
/* This cause is expected when all nodes stop, one after another. */
#define HANDOVER_NO_PEER "no other replica responds"

#endif

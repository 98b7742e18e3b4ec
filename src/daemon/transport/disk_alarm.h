/* Tells the servers that this node waits for a disk. A hung file system soon blocks the event loop too, and the node then
 * looks like one without a network. So a thread of its own watches the daemon's other threads, and sends a datagram while
 * one of them stays in a single uninterruptible wait. It touches no file outside /proc, and does not log. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_DISK_ALARM_H
#define CLUSTERD_DAEMON_TRANSPORT_DISK_ALARM_H

#include "daemon/transport/peers.h"
#include "net/datagram.h"

struct disk_alarm;

/* The socket must outlive it. `sender` is for sealer_create. */
struct disk_alarm *disk_alarm_create(struct datagram_socket *socket, uint64_t id, uint64_t sender);
void disk_alarm_destroy(struct disk_alarm *alarm); /* NULL is fine */
/* Gives the thread copies of the secret and of the servers' addresses. It starts when there is another server. */
void disk_alarm_update(struct disk_alarm *alarm, struct peers *peers);

#endif

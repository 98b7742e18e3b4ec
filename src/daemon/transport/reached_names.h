/* The addresses at which this node last reached each host name, kept in a file. With them a node that starts while its name
 * server is down still finds its cluster. Each line has a name and an address. The file is only a hint: a line that cannot
 * be read is skipped, and the handshake shows who is at an address. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_REACHED_NAMES_H
#define CLUSTERD_DAEMON_TRANSPORT_REACHED_NAMES_H

#include "net/address.h"

struct reached_names;

struct reached_names *reached_names_load(const char *path);
void reached_names_destroy(struct reached_names *names); /* NULL is allowed */
/* `name` is HOST:PORT. The addresses that are found get its port. Returns their number. */
size_t reached_names_find(const struct reached_names *names, const char *name,
                          struct address ret_addresses[ADDRESS_CHOICES]);
/* Writes the file if that changes it. */
void reached_names_set(struct reached_names *names, const char *name, const struct address *addresses, size_t count);

#endif

/* The names in the DNS zone `clusterd`:
 *
 *   JOB.service               A and AAAA: the nodes that run a healthy task of the job
 *   _PORT._tcp.JOB.service    SRV: one record for each healthy task; _udp gives the same, because ports have no protocol
 *   HEX.addr                  A or AAAA: the address that HEX spells. SRV records point here, so their targets need no lookup
 *
 * A hyphen matches an underscore, because host names cannot contain underscores and job names cannot contain hyphens. */
#ifndef CLUSTERD_DAEMON_DNS_NAMES_H
#define CLUSTERD_DAEMON_DNS_NAMES_H

#include "base/slice.h"
#include "net/address.h"

#define DNS_ZONE "clusterd"
#define DNS_TARGET_SIZE 64

struct dns_name {
	enum {
		DNS_NAME_UNKNOWN,
		DNS_NAME_BRANCH, /* `service` or `addr`: it has no records, but there are names below it */
		DNS_NAME_ADDRESS,
		DNS_NAME_JOB,
		DNS_NAME_PROTOCOL, /* _tcp.JOB.service: no records either */
		DNS_NAME_PORT,
	} kind;
	struct slice job;       /* from DNS_NAME_JOB on; points into the text */
	struct slice namespace; /* likewise, in JOB.NAMESPACE.service; otherwise it is empty */
	struct slice port;      /* DNS_NAME_PORT; likewise */
	struct address address;
};

/* `text` is in lower case and without the zone. */
struct dns_name dns_name_parse(const char *text);
/* Whether a label of a query stands for this name of a port. */
bool dns_label_matches(struct slice label, const char *name);
/* The full name that resolves to this address. */
void dns_name_of_address(const struct address *address, char ret_name[DNS_TARGET_SIZE]);

#endif

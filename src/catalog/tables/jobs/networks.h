/* The addresses of cluster networks, and the WireGuard keys of nodes. */
#ifndef CLUSTERD_CATALOG_NETWORKS_H
#define CLUSTERD_CATALOG_NETWORKS_H

#include "base/slice.h"

#include <stdint.h>

/* clang-format off */
#define NETWORK_OWNER_IS "kind = ?1 AND owner = ?2 AND network = ?3 AND job = ?4"
#define ADDRESS_COLUMNS(FIRST, NEXT) \
	FIRST(uint32_t, address, number) NEXT(struct slice, kind, name) NEXT(uint64_t, owner, number) \
	NEXT(struct slice, network, text) NEXT(struct slice, job, text)

#define NETWORK_STATEMENTS(X) \
	X(STATEMENT_ADDRESS_OF, "SELECT address FROM network_address WHERE " NETWORK_OWNER_IS) \
	X(STATEMENT_ADDRESS_PUT, "INSERT INTO network_address VALUES (?5, ?1, ?2, ?3, ?4)") \
	X(STATEMENT_ADDRESS_DELETE, "DELETE FROM network_address WHERE " NETWORK_OWNER_IS) \
	X(STATEMENT_ADDRESSES_FROM, "SELECT " ROW_NAMES(ADDRESS_COLUMNS) " FROM network_address" \
	  " WHERE address >= ?1 ORDER BY address") \
	X(STATEMENT_ADDRESSES_CLEAR, "DELETE FROM network_address") \
	X(STATEMENT_TUNNEL_PUT, "INSERT OR REPLACE INTO network_tunnel VALUES (?1, ?2, ?3)") \
	X(STATEMENT_TUNNEL_OF, "SELECT port, public_key FROM network_tunnel WHERE node = ?1") \
	X(STATEMENT_TUNNELS_PRUNE, "DELETE FROM network_tunnel WHERE node NOT IN (SELECT id FROM node)")
/* clang-format on */

struct catalog;

enum address_kind { ADDRESS_OF_SERVICE, ADDRESS_OF_TASK, ADDRESS_OF_HOST, ADDRESS_OF_ROUTER };

struct address_owner {
	enum address_kind kind;
	uint64_t id;          /* of an allocation or a node; 0 for a service */
	struct slice network; /* these two are empty except for a service */
	struct slice job;
};

/* `ret_address` is 0 if the owner has none. */
int catalog_address_of(struct catalog *catalog, const struct address_owner *owner, uint32_t *ret_address);
int catalog_address_put(struct catalog *catalog, const struct address_owner *owner, uint32_t address);
int catalog_address_delete(struct catalog *catalog, const struct address_owner *owner);
int catalog_addresses_clear(struct catalog *catalog);
/* Visits the addresses from `first` on in ascending order, until `each` returns false. */
typedef bool catalog_address_visitor(void *context, uint32_t address, const struct address_owner *owner);
int catalog_addresses(struct catalog *catalog, uint32_t first, catalog_address_visitor *each, void *context);

struct catalog_tunnel {
	uint16_t port; /* 0: the node has not announced one */
	char key[48];
};

/* Also deletes the rows of nodes that are gone. */
int catalog_tunnel_put(struct catalog *catalog, uint64_t node, uint16_t port, struct slice key);
int catalog_tunnel_of(struct catalog *catalog, uint64_t node, struct catalog_tunnel *ret_tunnel);

#endif

/* Private to the api part: the table of credentials. node.h declares the functions that the host uses. */
#ifndef CLUSTERD_NODE_API_CREDENTIALS_H
#define CLUSTERD_NODE_API_CREDENTIALS_H

#include "node/api/internal.h"

struct credentials *credentials_create(void);
void credentials_destroy(struct credentials *table);
/* Makes `list` the only credentials of its kind. */
void credentials_replace(struct node *node, enum credential_kind kind, const struct credential *list, size_t count);
/* Returns false if the connection has not authenticated with a token. The credential is NULL if it has ended. */
bool credentials_of_connection(const struct node *node, uint64_t connection, const struct credential **ret_credential);
/* The sorted ticket_holder of every cluster token and named token. The caller frees the array. */
uint64_t *credentials_holders(struct node *node, size_t *ret_count);
void credentials_connection_closed(struct node *node, uint64_t connection);
/* When a client last showed this expiring token to the node, since 1970; 0: never. An open connection counts as of the
 * last call of credentials_note_connections. */
msec credentials_last_use(const struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE]);
void credentials_note_connections(struct node *node);
/* Follows changes of the cluster secret, and ends the credentials that have expired. */
void credentials_turn(struct node *node);
msec credentials_deadline(const struct node *node);

#endif

/* The routes of users' secrets. There is none that returns a value. */
#include "http/internal.h"

bool secret_check_transport(struct exchange *exchange)
{
	if (exchange->http->options.tls_cert == NULL && !listener_is_loopback(exchange->http)) {
		reply_problem(
			exchange, 403, "denied",
			"a secret cannot be put over plain HTTP, and this value may have been seen on the network; "
			"use HTTPS or clusterctl secret put");
		return false;
	}
	return true;
}

static void put_secret(struct exchange *exchange)
{
	if (!secret_check_transport(exchange))
		return;
	native_bind(exchange);
	native_send(&exchange->native, exchange->body, reply_payload);
}

#define NAME PATH("name", AS_TEXT, "The name of the secret", .field = "name")

/* clang-format off */
const struct route secret_routes[] = {
	{"GET", "/v1/secrets", "listSecrets", "List secrets, without their values", handle_native,
	 .request = BODY(LIST_SECRETS), .parameters = PARAMETERS(CONSISTENCY),
	 .response = "{items:[Secret{name:string,version:integer,created_ms:integer,updated_ms:integer,key_id:string,"
	             "readable:boolean}]}"},
	{"PUT", "/v1/secrets/{name}", "putSecret", "Create or replace a secret; the body is its value", put_secret,
	 .request = BODY(PUT_SECRET), .body = "application/octet-stream", .parameters = PARAMETERS(NAME)},
	{"DELETE", "/v1/secrets/{name}", "deleteSecret", "Delete a secret", handle_native,
	 .request = BODY(DELETE_SECRET), .response = "{warning?:string}", .parameters = PARAMETERS(NAME)},
	{.method = NULL},
};
/* clang-format on */

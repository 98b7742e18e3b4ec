/*
 * The baseline of tools/bench/features: SQLite behind HTTP on loopback, which syncs each commit as a node does.
 * The body of a POST is a statement, and the response has its rows as JSON. A GET returns an empty page for a browser.
 * The program takes the path of the database, and prints its port.
 */
#include <arpa/inet.h>
#include <err.h>
#include <event2/buffer.h>
#include <event2/event.h>
#include <event2/http.h>
#include <netinet/tcp.h>
#include <sqlite3.h>
#include <stdio.h>

/* The baseline's tables hold only letters and numbers, so no text needs an escape. */
static void append_row(sqlite3_str *json, sqlite3_stmt *statement)
{
	for (int i = 0; i < sqlite3_column_count(statement); i++) {
		const char *quote = sqlite3_column_type(statement, i) == SQLITE_TEXT ? "\"" : "";
		sqlite3_str_appendf(json, "%c\"%s\":%s%s%s", i ? ',' : '{', sqlite3_column_name(statement, i), quote,
		                    sqlite3_column_text(statement, i), quote);
	}
	sqlite3_str_appendchar(json, 1, '}');
}

static int execute(sqlite3 *database, struct evbuffer *input, struct evbuffer *output)
{
	sqlite3_stmt *statement;
	int size = (int)evbuffer_get_length(input);
	if (sqlite3_prepare_v2(database, (const char *)evbuffer_pullup(input, -1), size, &statement, nullptr))
		return HTTP_BADREQUEST;
	sqlite3_str *json = sqlite3_str_new(database);
	sqlite3_str_appendchar(json, 1, '[');
	for (int rows = 0; sqlite3_step(statement) == SQLITE_ROW; rows++) {
		sqlite3_str_appendchar(json, rows > 0, ',');
		append_row(json, statement);
	}
	sqlite3_str_appendchar(json, 1, ']');
	evbuffer_add(output, sqlite3_str_value(json), (size_t)sqlite3_str_length(json));
	sqlite3_free(sqlite3_str_finish(json));
	return sqlite3_finalize(statement) == SQLITE_OK ? HTTP_OK : HTTP_INTERNAL;
}

static void serve(struct evhttp_request *request, void *database)
{
	bool page = evhttp_request_get_command(request) == EVHTTP_REQ_GET;
	int status = page ? HTTP_OK
	                  : execute(database, evhttp_request_get_input_buffer(request),
	                            evhttp_request_get_output_buffer(request));
	evhttp_add_header(evhttp_request_get_output_headers(request), "Content-Type",
	                  page ? "text/html" : "application/json");
	evhttp_send_reply(request, status, nullptr, nullptr);
}

int main(int count, char **words)
{
	sqlite3 *database;
	if (count != 2 || sqlite3_open(words[1], &database) ||
	    sqlite3_exec(database, "PRAGMA synchronous = FULL; SELECT 1 FROM value", nullptr, nullptr, nullptr))
		errx(1, "usage: bench-sqlite DATABASE");
	struct event_base *base = event_base_new();
	struct evhttp *http = evhttp_new(base);
	evhttp_set_gencb(http, serve, database);
	evhttp_set_timeout(http, 24 * 3600);
	struct evhttp_bound_socket *listener = evhttp_bind_socket_with_handle(http, "127.0.0.1", 0);
	if (!listener)
		err(1, "cannot listen");
	int descriptor = evhttp_bound_socket_get_fd(listener);
	struct sockaddr_in address = {};
	if (setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) ||
	    getsockname(descriptor, (struct sockaddr *)&address, &(socklen_t){sizeof address}))
		err(1, "cannot prepare the listener");
	printf("%d\n", ntohs(address.sin_port));
	fflush(stdout);
	return event_base_dispatch(base);
}

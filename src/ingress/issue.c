/* The issuer. It decides which certificate is due, and runs a Caddy with an empty storage for that one order.
 *
 * An attempt is stored before it begins, and removed after its certificate has been stored. So whatever ends the issuer,
 * it loses at most the order in progress, and its successor waits before it repeats that. */
#include "ingress/ingress.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "os/clock.h"
#include "os/file.h"
#include "queries/ingress.h"

#include <signal.h>
#include <stdlib.h>

#define LOG "order.log"
#define POLL_MS 50
#define RETRY_MS 1000
#define ORDER_MS 120000
#define FIRST_DELAY_MS 60000
#define DOUBLINGS_MAX 8 /* to a little over four hours */
#define REASON_SIZE_MAX 1000
#define RENEWAL_PART 3 /* of its life is left when a certificate is renewed */

int store_issued(struct ingress_node *node, struct slice settings, const char *directory, const char *host)
{
	struct buffer path = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	buffer_format(&path, "%s/", directory);
	caddy_certificate_path(settings, host, &path);
	json_get_text(settings, "directory", &value);
	buffer_append_char(&value, '\n');
	bool found = ingress_read_file(buffer_string(&path), ".crt", &value);
	buffer_append_char(&value, '\n');
	int code = found && ingress_read_file(buffer_string(&path), ".key", &value)
	                   ? secret_store(node, ISSUED, host, buffer_slice(&value))
	                   : error_set(node->error, ERR_NOT_FOUND, "Caddy has not stored the certificate");
	buffer_finish(&value);
	buffer_finish(&path);
	return code;
}

/* Running `enable` again changes the stamp of the settings, and so forgets the failures. */
static struct slice attempt_of(const struct ingress_table *table, const char *host)
{
	struct slice attempt = table_value(table, ATTEMPT, host);
	return json_get_number(attempt, "settings") == table_secret(table, SETTINGS, "")->stamp ? attempt : SLICE("");
}

static int store_attempt(struct ingress_task *task, const char *host, struct slice reason)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_int(&json, "count", json_get_number(attempt_of(&task->table, host), "count") + 1);
	json_write_int(&json, "time_ms", wall_ms());
	json_write_int(&json, "settings", table_secret(&task->table, SETTINGS, "")->stamp);
	json_write_slice(&json, "error",
	                 (struct slice){reason.data, reason.size < REASON_SIZE_MAX ? reason.size : REASON_SIZE_MAX});
	json_end_object(&json);
	int code = secret_store(task->node, ATTEMPT, host, buffer_slice(&text));
	buffer_finish(&text);
	return code;
}

/* --- one order --- */

enum outcome { PENDING, OBTAINED, FAILED };

/* The authority's reason comes with "challenge failed". A later error says only that no other challenge is left. */
static bool tells_failure(struct slice line, struct buffer *ret_reason)
{
	bool ends = json_is(json_get(line, "msg"), "challenge failed") ||
	            json_is(json_get(line, "logger"), "tls.obtain");
	if (!ends || !json_is(json_get(line, "level"), "error"))
		return false;
	if (*json_get_text(json_get(line, "problem"), "detail", ret_reason) == '\0')
		json_get_text(line, "error", ret_reason); /* as in Caddy 2.6 */
	return true;
}

static enum outcome read_outcome(bool exited, struct buffer *ret_reason)
{
	struct buffer log = BUFFER_EMPTY;
	enum outcome outcome = PENDING;
	ingress_read_file(LOG, "", &log);
	buffer_string(&log);
	for (const char *at = log.data, *end; outcome == PENDING && (end = strchr(at, '\n')) != NULL; at = end + 1) {
		struct slice line = {at, (size_t)(end - at)};
		if (json_check(line, NULL) != 0) {
			buffer_clear(ret_reason);
			buffer_append_slice(ret_reason, line);
		} else if (json_is(json_get(line, "msg"), "certificate obtained successfully")) {
			outcome = OBTAINED;
		} else if (tells_failure(line, ret_reason)) {
			outcome = FAILED;
		}
	}
	if (outcome == PENDING && exited && ret_reason->size == 0)
		buffer_append_string(ret_reason, "Caddy has exited");
	while (ret_reason->size > 0 && ret_reason->data[ret_reason->size - 1] == '\n')
		ret_reason->size--;
	buffer_finish(&log);
	return outcome == PENDING && exited ? FAILED : outcome;
}

/* With a key but no registration, Caddy registers the key, and the authority answers with its account if it has one. */
static int start_order(struct ingress_task *task, struct slice settings, const char *host)
{
	struct error *error = task->node->error;
	struct buffer account = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	const char *port = getenv("CLUSTERD_PORT_SOLVER");
	char *contact = mem_format("{\"contact\": [\"mailto:%s\"]}", json_get_text(settings, "email", &text));
	caddy_account_path(settings, &account);
	int code = ingress_write_file(buffer_string(&account), ".key", table_account(&task->table), error);
	if (code == 0)
		code = ingress_write_file(buffer_string(&account), ".json", slice_of(contact), error);
	if (code == 0)
		code = ingress_write_file(CADDY_ACME_ROOT, "", slice_of(json_get_text(settings, "acme_root", &text)),
		                          error);
	buffer_clear(&account);
	caddy_write_order(settings, host, port != NULL ? (unsigned)strtoul(port, NULL, 10) : 0, &account);
	if (code == 0)
		code = task_start_caddy(task, json_get_text(settings, "program", &text), buffer_slice(&account), LOG);
	mem_free(contact);
	buffer_finish(&text);
	buffer_finish(&account);
	return code;
}

static enum outcome await_order(struct ingress_task *task, struct buffer *ret_reason)
{
	enum outcome outcome = PENDING;
	msec deadline = loop_now(task->node->loop) + ORDER_MS;
	while (outcome == PENDING && loop_now(task->node->loop) < deadline) {
		task_pause(task,
		           POLL_MS); /* also when it is to stop, since the order may end within the grace period */
		outcome = read_outcome(task->caddy == 0, ret_reason);
	}
	if (outcome == PENDING) {
		buffer_clear(ret_reason);
		buffer_append_string(ret_reason, "the authority has not finished the order in two minutes");
	}
	task_end_caddy(task, SIGKILL);
	return outcome;
}

static int order(struct ingress_task *task, const char *host)
{
	struct ingress_node *node = task->node;
	struct slice settings = table_value(&task->table, SETTINGS, "");
	struct buffer reason = BUFFER_EMPTY;
	int code = store_attempt(task, host, slice_of(json_get_text(attempt_of(&task->table, host), "error", &reason)));
	buffer_clear(&reason);
	if (code == 0)
		code = start_order(task, settings, host);
	if (code == 0 && await_order(task, &reason) == OBTAINED) {
		while ((code = store_issued(node, settings, ".", host)) != 0 && code != ERR_NOT_FOUND &&
		       !task->stopping) {
			fprintf(stderr, "cannot store the certificate of %s yet: %s\n", host, node->error->text);
			task_pause(task, RETRY_MS);
		}
		if (code == 0)
			fprintf(stderr, "obtained a certificate for %s\n", host);
	} else if (code == 0) {
		fprintf(stderr, "cannot obtain a certificate for %s: %s\n", host, buffer_string(&reason));
		code = store_attempt(task, host, buffer_slice(&reason));
	}
	file_remove_tree(CADDY_STORAGE);
	buffer_finish(&reason);
	return code;
}

/* --- which is next --- */

/* A certificate of an earlier authority is served until this one has replaced it. */
static msec renewal_time(const struct ingress_table *table, const char *host)
{
	struct buffer directory = BUFFER_EMPTY;
	struct slice issued = table_value(table, ISSUED, host);
	json_get_text(table_value(table, SETTINGS, ""), "directory", &directory);
	buffer_append_char(&directory, '\n');
	bool current = issued.size > directory.size && memcmp(issued.data, directory.data, directory.size) == 0;
	buffer_finish(&directory);
	if (!current)
		return 0;
	struct ingress_secret *secret = unconst(table_secret(table, ISSUED, host));
	if (secret->renewal_ms == 0)
		secret->renewal_ms = keys_time_left(issued, RENEWAL_PART);
	return secret->renewal_ms;
}

/* The host that has failed least often among those that are due. Otherwise NULL, and `wake` is lowered to the next time. */
static const char *choose_host(const struct ingress_table *table, msec now, msec *wake)
{
	const char *chosen = NULL;
	long long fewest = 0;
	for (const struct ingress_route *route = table->hosts; route != NULL; route = route->hh.next) {
		if (table_source(table, route->host) != FROM_ACME)
			continue;
		struct slice attempt = attempt_of(table, route->host);
		long long count = json_get_number(attempt, "count");
		msec due = count == 0 ? 0
		                      : json_get_number(attempt, "time_ms") +
		                                ((msec)FIRST_DELAY_MS
		                                 << (count <= DOUBLINGS_MAX ? count - 1 : DOUBLINGS_MAX));
		if (due <= now)
			due = renewal_time(table, route->host);
		if (due > now) {
			*wake = msec_earlier(*wake, due);
		} else if (chosen == NULL || count < fewest) {
			chosen = route->host;
			fewest = count;
		}
	}
	return chosen;
}

/* An attempt is over when its host is not due any more. What no route uses is kept for a while, since it may return. */
static const struct ingress_secret *find_obsolete(const struct ingress_table *table, msec now)
{
	for (const struct ingress_secret *secret = table->secrets; secret != NULL; secret = secret->hh.next) {
		const char *host = secret->name + strcspn(secret->name, ":") + 1;
		struct slice value = buffer_slice(&secret->value);
		if (strncmp(secret->name, ATTEMPT, strlen(ATTEMPT)) == 0 &&
		    (renewal_time(table, host) > now || json_get_number(value, "time_ms") + DAY_MS < now))
			return secret;
		if (strncmp(secret->name, ISSUED, strlen(ISSUED)) == 0 && value.size != 0 &&
		    table_routes(table, host, false) == NULL && keys_time_left(value, 0) < now)
			return secret;
	}
	return NULL;
}

/* A challenge would fail if it reached a node on which Caddy has yet to start. */
static int order_if_served(struct ingress_task *task, const char *host)
{
	int code = ingress_ask(task->node, SQL(INGRESS_IS_SERVING));
	if (code == 0 && json_count(task->node->response) != 0)
		return order(task, host);
	task_pause(task, RETRY_MS / 2);
	return code;
}

/* The file of the template only wakes the issuer, because it can be older than what the issuer has just stored. */
int task_issue(struct ingress_task *task)
{
	while (!task->stopping) {
		int code = table_query(task->node, &task->table);
		if (code == 0 && table_account(&task->table).size == 0)
			code = error_set(task->node->error, ERR_NOT_FOUND,
			                 "there is no ACME account; run `clusterctl ingress enable`");
		msec now = wall_ms();
		msec wake = now + json_get_number(table_value(&task->table, SETTINGS, ""), "renew_check_ms");
		const struct ingress_secret *obsolete = code == 0 ? find_obsolete(&task->table, now) : NULL;
		const char *host = code == 0 && obsolete == NULL ? choose_host(&task->table, now, &wake) : NULL;
		if (obsolete != NULL)
			code = secret_remove(task->node, obsolete->name, "");
		else if (host != NULL)
			code = order_if_served(task, host);
		else if (code == 0)
			task_pause(task, wake - now);
		if (code != 0) {
			fprintf(stderr, "clusterctl: %s\n", task->node->error->text);
			task_pause(task, 5 * RETRY_MS);
		}
	}
	return 0;
}

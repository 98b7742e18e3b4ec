/*
 * Makes the calls of the C library for tools/bench/features, and runs its commands. A command inherits the peak memory
 * of its parent, so that parent is a small program. clients.py describes the requests and replies.
 * With the name of a process as its argument, the program is instead a worker that returns the arguments of each call.
 */
#include <arpa/inet.h>
#include <clusterd.h>
#include <clusterd_rpc.h>
#include <clusterd_streams.h>
#include <clusterd_workflows.h>
#include <err.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { TIMEOUT_MS = 170'000, WORDS_MAX = 64 };
#define END TIMEOUT_MS, &error

static struct clusterd_client *client;
static struct clusterd_error error;
static FILE *output;
static struct rusage usage; /* This is what the command of the current request has used. */
static int baseline;

static uint64_t number(const char *word)
{
	return strtoull(word, nullptr, 10);
}

static int run(char **words)
{
	posix_spawn_file_actions_t actions;
	posix_spawn_file_actions_init(&actions);
	const char *input = "/dev/null";
	char **end = words + 1;
	while (**end != '\0' && **end != '<')
		end++;
	if (**end == '<')
		input = *end + 1;
	*end = nullptr;
	posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, input, O_RDONLY, 0);
	posix_spawn_file_actions_adddup2(&actions, fileno(output), STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, fileno(output), STDERR_FILENO);
	pid_t child;
	int status = posix_spawnp(&child, words[0], &actions, nullptr, words, environ);
	posix_spawn_file_actions_destroy(&actions);
	if (status == 0)
		wait4(child, &status, 0, &usage);
	return status;
}

static int post_statement(char *statement)
{
	static char response[1 << 16];
	char head[100];
	size_t size = strlen(statement);
	int head_size = snprintf(head, sizeof head, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %zu\r\n\r\n", size);
	if (writev(baseline, (struct iovec[]){{head, (size_t)head_size}, {statement, size}}, 2) < 0)
		return -1;
	ssize_t got = read(baseline, response, sizeof response - 1);
	response[got > 0 ? got : 0] = '\0';
	const char *length = strstr(response, "Content-Length:"), *body = strstr(response, "\r\n\r\n");
	if (!length || !body || strncmp(response, "HTTP/1.1 200", 12) != 0)
		return -1;
	for (ssize_t left = body + 4 - response + (ssize_t)number(length + 15) - got; left > 0; left -= got) {
		got = read(baseline, response, sizeof response);
		if (got <= 0)
			return -1;
	}
	return 0;
}

static int sqlite(char **words)
{
	int code = 0;
	for (uint64_t left = number(words[1]); left > 0 && code == 0; left--)
		code = post_statement(words[0]);
	return code;
}

/* These two print and free what a call has returned. They take its address, because the call is an argument too. */
static int print_text(int code, char **text)
{
	if (code == 0) {
		fputs(*text, output);
		clusterd_free(*text);
	}
	return code;
}

static int print_reply(int code, struct clusterd_reply **reply)
{
	if (code == 0) {
		struct clusterd_topic topic;
		fputs(clusterd_reply_topic(*reply, &topic) ? topic.name : clusterd_reply_value(*reply, nullptr),
		      output);
		clusterd_reply_destroy(*reply);
	}
	return code;
}

static int key_list(char **words)
{
	char after[1024] = "";
	for (bool more = true; more;) {
		struct clusterd_reply *reply;
		if (clusterd_key_list(client, words[0], *after ? after : nullptr, 0, false, &reply, TIMEOUT_MS, &error))
			return -1;
		struct clusterd_key key = {.key = ""};
		for (size_t i = 0; i < clusterd_reply_key_count(reply); i++) {
			clusterd_reply_key(reply, i, &key);
			fprintf(output, "%s %.*s\n", key.key, (int)key.value_size, key.value);
		}
		snprintf(after, sizeof after, "%s", key.key);
		more = clusterd_reply_truncated(reply);
		clusterd_reply_destroy(reply);
	}
	return 0;
}

static void print_change(void *left, const struct clusterd_key *key, const struct clusterd_error *failure)
{
	if (key)
		fprintf(output, "%s %.*s\n", key->key, (int)key->value_size, key->value);
	*(int64_t *)left = failure ? 0 : *(int64_t *)left - (key != nullptr);
}

static int watch(char **words)
{
	int64_t left = (int64_t)number(words[2]);
	struct clusterd_watch_options options = CLUSTERD_WATCH_OPTIONS;
	options.key = words[0];
	options.prefix = true;
	options.from = number(words[1]);
	options.changed = print_change;
	options.context = &left;
	struct clusterd_watch *created = clusterd_watch_create(client, &options);
	while (left > 0)
		clusterd_client_poll(client, 1000);
	clusterd_watch_destroy(created);
	return 0;
}

static void print_row(void *left, const struct clusterd_catalog_change *change, const struct clusterd_error *failure)
{
	if (change && change->row)
		fprintf(output, "%.*s\n", (int)change->row_size, change->row);
	*(int64_t *)left = failure ? 0 : *(int64_t *)left - 1;
}

static int catalog_watch(char **words)
{
	int64_t left = (int64_t)number(words[1]);
	struct clusterd_catalog_watch_options options = CLUSTERD_CATALOG_WATCH_OPTIONS;
	options.tables = (const char *[]){words[0]};
	options.table_count = 1;
	options.told = print_row;
	options.context = &left;
	struct clusterd_catalog_watch *created = clusterd_catalog_watch_create(client, &options);
	while (left > 0)
		clusterd_client_poll(client, 1000);
	clusterd_catalog_watch_destroy(created);
	return 0;
}

static void print_message(void *, const struct clusterd_message *message)
{
	fwrite(message->data, 1, message->size, output);
	fputc('\n', output);
}

static void note_end(void *ended, const struct clusterd_subscriber_news *news)
{
	*(bool *)ended |= news->event == CLUSTERD_SUBSCRIBER_FAILED ||
	                  (news->event == CLUSTERD_SUBSCRIBER_FRONTIER && news->from == CLUSTERD_TIME_END);
}

/* Reads a stream until it ends. With a second word, it reads the state of a collection. */
static int subscribe(char **words)
{
	bool ended = false;
	struct clusterd_subscriber *subscriber;
	struct clusterd_subscriber_options options = CLUSTERD_SUBSCRIBER_OPTIONS;
	options.topic = words[0];
	options.collection = *words[1] != '\0';
	options.wanted = options.collection ? CLUSTERD_STATE : CLUSTERD_STATE_AND_CHANGES;
	options.came = print_message;
	options.told = note_end;
	options.context = &ended;
	if (clusterd_subscriber_create(client, &options, &subscriber, &error))
		return -1;
	while (!ended)
		clusterd_client_poll(client, 1000);
	clusterd_subscriber_destroy(subscriber);
	return 0;
}

/* Sends a line as an epoch of the stream, or adds it to the collection if there is one. */
static int publish_line(struct clusterd_publisher *publisher, struct clusterd_collection *collection, uint64_t epoch,
                        const char *line)
{
	size_t size = strcspn(line, "\n");
	if (collection)
		return clusterd_collection_change(collection, line, size, 1, &error);
	int code;
	while ((code = clusterd_publisher_send(publisher, epoch, line, size, &error)) == CLUSTERD_ERR_BUSY) {
		if (clusterd_publisher_wait(publisher, END))
			return -1;
	}
	return code || clusterd_publisher_advance(publisher, epoch + 1, &error);
}

/* Publishes the lines of a file to one subscriber. With a third word, they are the items of a collection. */
static int publish(char **words)
{
	struct clusterd_publisher *publisher = nullptr;
	struct clusterd_collection *collection = nullptr;
	struct clusterd_publisher_options options = CLUSTERD_PUBLISHER_OPTIONS;
	options.topic = words[0];
	if (*words[2] ? clusterd_collection_create(client, &options, false, 0, &collection, &error)
	              : clusterd_publisher_create(client, &options, &publisher, &error))
		return -1;
	publisher = collection ? clusterd_collection_publisher(collection) : publisher;
	for (struct clusterd_publisher_figures figures = CLUSTERD_PUBLISHER_FIGURES; figures.subscribers == 0;) {
		clusterd_client_poll(client, 1000);
		clusterd_publisher_figures(publisher, &figures);
	}
	FILE *input = fopen(words[1], "re");
	if (!input)
		err(1, "cannot read %s", words[1]);
	char line[128];
	int code = 0;
	for (uint64_t epoch = 0; code == 0 && fgets(line, sizeof line, input); epoch++)
		code = publish_line(publisher, collection, epoch, line);
	fclose(input);
	code = code || (collection && clusterd_collection_commit(collection, &(uint64_t){}, &error)) ||
	       clusterd_publisher_finish(publisher, END);
	if (collection)
		clusterd_collection_destroy(collection);
	else
		clusterd_publisher_destroy(publisher);
	return code;
}

static int service_call(char **words)
{
	char *text;
	struct clusterd_binding *binding;
	struct clusterd_binding_options options = CLUSTERD_BINDING_OPTIONS;
	options.topic = words[0];
	if (clusterd_service_bind(client, &options, &binding, &error))
		return -1;
	int code = clusterd_service_call(binding, words[1], strlen(words[1]), &text, &(size_t){}, END);
	clusterd_binding_destroy(binding);
	return print_text(code, &text);
}

static int transaction(char **words)
{
	struct clusterd_transaction *writes = clusterd_transaction_create();
	for (uint64_t i = 0; i < number(words[1]); i++) {
		char key[100];
		snprintf(key, sizeof key, "%s/%" PRIu64, words[0], i);
		clusterd_transaction_put(writes, key, "value", 5, 0);
	}
	int code = clusterd_transaction_commit(client, writes, &(bool){}, &(uint64_t){}, TIMEOUT_MS, &error);
	clusterd_transaction_destroy(writes);
	return code;
}

static int contend(typeof(clusterd_lock_create) *create, const char *name)
{
	struct clusterd_contender_options options = CLUSTERD_CONTENDER_OPTIONS;
	options.name = name;
	options.ttl_ms = 10'000;
	struct clusterd_contender *contender = create(client, &options);
	int code = clusterd_contender_wait(contender, &(uint64_t){}, TIMEOUT_MS, &error);
	if (code == 0) {
		fputs("held", output);
		code = clusterd_contender_leave(contender, TIMEOUT_MS, &error);
	}
	clusterd_contender_destroy(contender);
	return code;
}

static int send_source(typeof(clusterd_register) *send, const char *text)
{
	char *json;
	struct clusterd_source source = {"main.flow", text, strlen(text)};
	return print_text(send(client, &source, 1, &json, TIMEOUT_MS, &error), &json);
}

static int run_job(char **words)
{
	uint64_t job;
	int code = clusterd_job_dispatch(client, words[0], words[1], words[2], &job, TIMEOUT_MS, &error);
	return code ? code : clusterd_job_wait(client, job, TIMEOUT_MS, &error);
}

/* Each row has the name of an operation, and the expression that performs it with the words `w`. */
#define OPERATIONS(X)                                                                                 \
	X(run, run(w))                                                                                \
	X(sqlite, sqlite(w))                                                                          \
	X(key_put, clusterd_key_put(client, w[0], w[1], strlen(w[1]), 0, CLUSTERD_ALWAYS, &id, END))  \
	X(key_get, print_text(clusterd_key_get(client, w[0], &text, &size, &id, END), &text))         \
	X(key_delete, clusterd_key_delete(client, w[0], CLUSTERD_ALWAYS, &id, END))                   \
	X(key_list, key_list(w))                                                                      \
	X(watch, watch(w))                                                                            \
	X(catalog_watch, catalog_watch(w))                                                            \
	X(subscribe, subscribe(w))                                                                    \
	X(publish, publish(w))                                                                        \
	X(service_call, service_call(w))                                                              \
	X(transaction, transaction(w))                                                                \
	X(lease_grant, clusterd_lease_grant(client, 3'600'000, w[0], &id, END))                       \
	X(lease_keep, clusterd_lease_keep(client, number(w[0]), END))                                 \
	X(lease_revoke, clusterd_lease_revoke(client, number(w[0]), END))                             \
	X(lock, contend(clusterd_lock_create, w[0]))                                                  \
	X(campaign, contend(clusterd_campaign_create, w[0]))                                          \
	X(topic_lookup, print_reply(clusterd_topic_lookup(client, w[0], false, &reply, END), &reply)) \
	X(register, send_source(clusterd_register, w[0]))                                             \
	X(workflow_start, clusterd_workflow_start(client, w[0], w[1], w[2], &id, END))                \
	X(workflow_run, print_text(clusterd_workflow_run(client, w[0], w[1], &text, END), &text))     \
	X(workflow_wait, print_text(clusterd_workflow_wait(client, number(w[0]), &text, END), &text)) \
	X(workflow_signal, clusterd_workflow_signal(client, number(w[0]), w[1], nullptr, w[2], END))  \
	X(workflow_cancel, clusterd_workflow_cancel(client, number(w[0]), END))                       \
	X(workflow_delete, clusterd_workflow_delete(client, number(w[0]), END))                       \
	X(job_run, send_source(clusterd_job_run, w[0]))                                               \
	X(job_dispatch, run_job(w))                                                                   \
	X(job_stop, clusterd_job_stop(client, number(w[0]), END))                                     \
	X(query, print_reply(clusterd_query(client, w[0], nullptr, 0, &reply, END), &reply))          \
	X(catalog_list, print_text(clusterd_catalog_list(client, w[0], &text, END), &text))           \
	X(members, print_text(clusterd_members(client, &text, END), &text))                           \
	X(status, print_text(clusterd_status(client, &text, END), &text))                             \
	X(rpc,                                                                                        \
	  print_text(clusterd_client_rpc(client, nullptr, w[0], w[1], w[2], strlen(w[2]), &text, &size, END), &text))

static int perform(const char *operation, char **w)
{
	struct clusterd_reply *reply;
	char *text;
	size_t size;
	uint64_t id;
#define X(name, call)                      \
	if (strcmp(operation, #name) == 0) \
		return call;
	OPERATIONS(X)
#undef X
	errx(1, "there is no operation %s", operation);
}

static double now(void)
{
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void serve(char *request)
{
	char *words[WORDS_MAX + 1], none[] = ""; /* Empty words follow the last one. */
	for (int i = 0; i <= WORDS_MAX; i++)
		words[i] = request && i < WORDS_MAX ? strsep(&request, "\x1f") : none;
	output = fdopen(memfd_create("output", MFD_CLOEXEC), "a+");
	if (!output)
		err(1, "cannot prepare the call");
	usage = (struct rusage){};
	error.text[0] = '\0';
	double began = now();
	int code = perform(words[0], words + 1);
	double seconds = now() - began;
	fputs(code != 0 ? error.text : "", output);
	fflush(output);
	off_t size = lseek(fileno(output), 0, SEEK_END);
	double cpu = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
	             (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
	dprintf(STDOUT_FILENO, "%d %.9f %.6f %ld %jd\n", code != 0, seconds, cpu, usage.ru_maxrss * 1024,
	        (intmax_t)size);
	for (off_t sent = 0; sent < size;)
		if (sendfile(STDOUT_FILENO, fileno(output), &sent, (size_t)(size - sent)) <= 0)
			err(1, "cannot reply");
	fclose(output);
}

static void return_arguments(void *, struct clusterd_call *call)
{
	size_t size;
	const char *arguments = clusterd_call_arguments(call, &size);
	clusterd_call_complete(call, arguments, size);
}

[[noreturn]] static void work(const char *process)
{
	struct clusterd_worker *worker;
	struct clusterd_worker_options options = CLUSTERD_WORKER_OPTIONS;
	options.offers = &(struct clusterd_offer){.process = process};
	options.offer_count = 1;
	options.credit = 64;
	options.called = return_arguments;
	if (clusterd_worker_create(client, &options, &worker, &error))
		errx(1, "%s", error.text);
	for (;;)
		clusterd_client_poll(client, 1000);
}

int main(int count, char **words)
{
	const char *port = getenv("BENCH_SQLITE_PORT");
	if (!port)
		errx(1, "tools/bench/features starts this program");
	struct sockaddr_in address = {
		.sin_family = AF_INET, .sin_port = htons((uint16_t)number(port)), .sin_addr = {htonl(INADDR_LOOPBACK)}};
	baseline = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (baseline < 0 || connect(baseline, (struct sockaddr *)&address, sizeof address) ||
	    setsockopt(baseline, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)))
		err(1, "cannot connect to the baseline");
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	const char *remote = getenv("CLUSTERD_ADDRESS");
	options.addresses = remote ? remote : "data/clusterd.sock";
	options.token = getenv("CLUSTERD_TOKEN");
	if (clusterd_client_create(&options, &client, &error) || clusterd_client_connect(client, END))
		errx(1, "%s", error.text);
	if (count > 1)
		work(words[1]);
	char *request = nullptr;
	for (size_t room = 0; getdelim(&request, &room, '\0', stdin) > 0;)
		serve(request);
	free(request);
	clusterd_client_destroy(client);
	return 0;
}

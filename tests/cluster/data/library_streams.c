/* Tests the parts of clusterd_streams.h that need a node, and prints the job that its publications name.
 * library_streams ADDRESS [task] */
#include <clusterd_streams.h>

#include <err.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

constexpr int LONG = 100000;

static struct clusterd_client *client;
static struct clusterd_error error;
static uint64_t job;

#define CHECK(condition) \
	((condition) ? (void)0 : errx(1, "line %d: not so: %s (last error: %s)", __LINE__, #condition, error.text))
/* The test's time limit ends a wait that fails. */
#define UNTIL(condition)     \
	while (!(condition)) \
	clusterd_client_poll(client, 100)

/* Waits until the topic has this number of publications, and checks that they name the same job as all earlier ones. */
static void await_publications(const char *name, size_t count)
{
	static bool knows_job;
	struct clusterd_topic topic = {};
	while (topic.publication_count != count) {
		struct clusterd_reply *reply;
		CHECK(clusterd_topic_lookup(client, name, true, &reply, LONG, &error) == 0);
		CHECK(clusterd_reply_topic(reply, &topic));
		for (size_t i = 0; i < topic.publication_count; i++) {
			struct clusterd_publication publication;
			clusterd_reply_publication(reply, i, &publication);
			CHECK(!knows_job || publication.job == job);
			job = publication.job;
			knows_job = true;
		}
		clusterd_reply_destroy(reply);
	}
}

/* --- services --- */

struct server {
	char name;
	struct clusterd_service *service;
	struct clusterd_service_request *kept;
};

static struct server servers[] = {{.name = 'a'}, {.name = 'b'}, {.name = 'c'}, {.name = 'd'}};
static int kept_count;

static void called(void *context, struct clusterd_service_request *request)
{
	struct server *server = context;
	if (strcmp(clusterd_service_request_data(request, nullptr), "keep") != 0) {
		clusterd_service_answer(request, &server->name, 1);
		return;
	}
	server->kept = request;
	kept_count++;
}

static void announce(struct server *server)
{
	struct clusterd_service_options options = CLUSTERD_SERVICE_OPTIONS;
	char *listen, *advertise;
	const char *warning = "unset";
	CHECK(clusterd_reachable_find(client, &listen, &advertise, &warning, LONG, &error) == 0);
	CHECK(strcmp(listen, "127.0.0.1:0") == 0 && advertise == nullptr && warning == nullptr);
	options.topic = "who";
	options.schema = "service(Text, Text)";
	options.listen = listen;
	options.keeper = true;
	options.called = called;
	options.context = server;
	CHECK(clusterd_service_announce(client, &options, &server->service, &error) == 0);
	clusterd_free(listen);
}

static struct clusterd_binding *bind_to(const char *topic, bool wait)
{
	struct clusterd_binding_options options = CLUSTERD_BINDING_OPTIONS;
	struct clusterd_binding *binding;
	options.topic = topic;
	options.schema = "service(Text,Text)";
	options.wait = wait;
	CHECK(clusterd_service_bind(client, &options, &binding, &error) == 0);
	return binding;
}

static struct server *who_answers(struct clusterd_binding *binding)
{
	char *name;
	CHECK(clusterd_service_call(binding, "", 0, &name, nullptr, LONG, &error) == 0);
	struct server *server = &servers[name[0] - 'a'];
	clusterd_free(name);
	return server;
}

static void answered(void *code, const void *, size_t, const struct clusterd_error *failure)
{
	*(int *)code = failure != nullptr ? failure->code : 0;
}

/* `ret_code` is 1 until the call has ended. */
static struct server *begin_kept_call(struct clusterd_binding *binding, int *ret_code)
{
	struct server *server = who_answers(binding);
	*ret_code = 1;
	clusterd_service_call_begin(binding, "keep", 4, LONG, answered, ret_code);
	UNTIL(server->kept != nullptr);
	return server;
}

static void destroy(struct server *server)
{
	clusterd_service_destroy(server->service);
	server->service = nullptr;
}

static void callers_take_turns(bool wait)
{
	unsigned used = 0;
	for (int i = 0; i < 4; i++) {
		struct clusterd_binding *binding = bind_to("who", wait);
		used |= 1u << (who_answers(binding) - servers);
		clusterd_binding_destroy(binding);
	}
	CHECK(used == 0b1111);
}

static void a_service_has_several_servers()
{
	int code;
	for (int i = 0; i < 4; i++)
		announce(&servers[i]);
	await_publications("who", 4);
	callers_take_turns(false);
	callers_take_turns(true);

	/* A request that a lost server may have executed fails, and no other server gets it. */
	struct clusterd_binding *binding = bind_to("who", false);
	destroy(begin_kept_call(binding, &code));
	UNTIL(code != 1);
	CHECK(code == CLUSTERD_ERR_CLOSED);

	/* A server that stops, or only withdraws, still answers what it has. */
	for (int left = 2; left > 0; left--) {
		struct server *server = begin_kept_call(binding, &code);
		CHECK((left == 2 ? clusterd_service_stop : clusterd_service_withdraw)(server->service, LONG, &error) ==
		      0);
		await_publications("who", (size_t)left);
		CHECK(clusterd_service_is_busy(server->service) && code == 1);
		clusterd_service_answer(server->kept, "", 0);
		UNTIL(code != 1 && !clusterd_service_is_busy(server->service));
		CHECK(code == 0);
		UNTIL(who_answers(binding) != server);
		destroy(server);
	}
	destroy(who_answers(binding));
	CHECK(kept_count == 3);
	CHECK(clusterd_service_call(binding, "", 0, nullptr, nullptr, LONG, &error) != 0 &&
	      error.code != CLUSTERD_ERR_TIMEOUT);
	clusterd_binding_destroy(binding);
}

/* --- collections --- */

struct reader {
	char items[8];
	int states;
	int restarts;
	bool ended;
};

static void came(void *context, const struct clusterd_message *message)
{
	struct reader *reader = context;
	CHECK(strlen(reader->items) < sizeof reader->items - 1);
	reader->items[strlen(reader->items)] = *(const char *)message->data;
}

static void told(void *context, const struct clusterd_subscriber_news *news)
{
	struct reader *reader = context;
	CHECK(news->event != CLUSTERD_SUBSCRIBER_FAILED);
	reader->restarts += news->event == CLUSTERD_SUBSCRIBER_RESTARTED;
	reader->ended |= news->event == CLUSTERD_SUBSCRIBER_FRONTIER && news->from == CLUSTERD_TIME_END;
}

static void state_complete(void *context, uint32_t)
{
	((struct reader *)context)->states++;
}

static struct reader read_state(const char *topic, bool keeper)
{
	struct clusterd_subscriber_options options = CLUSTERD_SUBSCRIBER_OPTIONS;
	struct clusterd_subscriber *subscriber;
	struct reader reader = {};
	options.topic = topic;
	options.collection = true;
	options.keeper = keeper;
	options.wanted = CLUSTERD_STATE;
	options.came = came;
	options.told = told;
	options.state_complete = state_complete;
	options.context = &reader;
	CHECK(clusterd_subscriber_create(client, &options, &subscriber, &error) == 0);
	UNTIL(reader.ended);
	clusterd_subscriber_destroy(subscriber);
	return reader;
}

/* Publishes the items "x" and "y" in two collections, and commits neither. */
static void publish_two(const char *topic, bool keeper, struct clusterd_collection *ret_collections[2])
{
	for (uint32_t i = 0; i < 2; i++) {
		struct clusterd_publisher_options options = CLUSTERD_PUBLISHER_OPTIONS;
		options.topic = topic;
		options.partition = keeper ? 0 : i;
		options.partitions = keeper ? 0 : 2;
		CHECK(clusterd_collection_create(client, &options, keeper, 0, &ret_collections[i], &error) == 0);
		CHECK(clusterd_collection_change(ret_collections[i], &"xy"[i], 1, 1, &error) == 0);
	}
	await_publications(topic, 2);
}

static void a_reader_passes_a_worker_that_has_not_committed()
{
	struct clusterd_collection *workers[2];
	publish_two("kept", true, workers);
	CHECK(clusterd_collection_commit(workers[1], nullptr, &error) == 0);
	for (int i = 0; i < 2; i++) {
		struct reader reader = read_state("kept", true);
		CHECK(strcmp(reader.items, "y") == 0 && reader.restarts == 0);
	}
	CHECK(clusterd_collection_commit(workers[0], nullptr, &error) == 0);
	UNTIL(strcmp(read_state("kept", true).items, "x") == 0);
	for (int i = 0; i < 2; i++)
		clusterd_collection_destroy(workers[i]);
}

static void a_reader_gets_all_partitions()
{
	struct clusterd_collection *parts[2];
	publish_two("parts", false, parts);
	for (int i = 0; i < 2; i++)
		CHECK(clusterd_collection_commit(parts[i], nullptr, &error) == 0);
	struct reader reader = read_state("parts", false);
	CHECK(reader.states == 2 && (strcmp(reader.items, "xy") == 0 || strcmp(reader.items, "yx") == 0));
	CHECK(strcmp(read_state("parts.1", false).items, "y") == 0);
	CHECK(!clusterd_publisher_is_replaced(clusterd_collection_publisher(parts[0]), LONG));
	for (int i = 0; i < 2; i++)
		clusterd_collection_destroy(parts[i]);
}

/* --- taken names --- */

/* The test repeats a wait until the node has answered, so that no timeout depends on the machine's speed. */
#define FAILS_AS_TAKEN(call)                           \
	do {                                           \
		while ((call) == CLUSTERD_ERR_TIMEOUT) \
			continue;                      \
		CHECK((call) == CLUSTERD_ERR_EXISTS);  \
	} while (false)

static void count_message(void *count, const struct clusterd_message *)
{
	++*(int *)count;
}

static void a_publisher_keeps_its_messages_until_it_has_the_name()
{
	static const char message[1000];
	struct clusterd_publisher_options options = CLUSTERD_PUBLISHER_OPTIONS;
	struct clusterd_subscriber_options wanted = CLUSTERD_SUBSCRIBER_OPTIONS;
	struct clusterd_publisher *first, *second;
	struct clusterd_subscriber *subscriber;
	int sent = 0, received = 0;
	options.topic = wanted.topic = "taken";
	options.queue_size = 100000;
	CHECK(clusterd_publisher_create(client, &options, &first, &error) == 0);
	CHECK(clusterd_publisher_flush(first, LONG, &error) == 0);
	wanted.wait = true;
	wanted.came = count_message;
	wanted.context = &received;
	CHECK(clusterd_subscriber_create(client, &wanted, &subscriber, &error) == 0);
	UNTIL(clusterd_subscriber_check(subscriber, nullptr) == 0);

	CHECK(clusterd_publisher_create(client, &options, &second, &error) == 0);
	FAILS_AS_TAKEN(clusterd_publisher_flush(second, 20, &error));
	while (clusterd_publisher_send(second, 0, message, sizeof message, &error) == 0)
		CHECK(++sent < 1000);
	CHECK(error.code == CLUSTERD_ERR_BUSY && strstr(error.text, "not listed") != nullptr);
	FAILS_AS_TAKEN(clusterd_publisher_wait(second, 20, &error));
	FAILS_AS_TAKEN(clusterd_publisher_finish(second, 20, &error));
	clusterd_publisher_destroy(first);
	CHECK(clusterd_publisher_finish(second, LONG, &error) == 0);
	UNTIL(received == sent);
	clusterd_subscriber_destroy(subscriber);
	clusterd_publisher_destroy(second);
}

static void a_collection_reports_a_taken_name()
{
	struct clusterd_publisher_options options = CLUSTERD_PUBLISHER_OPTIONS;
	struct clusterd_collection *first, *second;
	options.topic = "taken-collection";
	CHECK(clusterd_collection_create(client, &options, false, 0, &first, &error) == 0);
	CHECK(clusterd_publisher_flush(clusterd_collection_publisher(first), LONG, &error) == 0);
	CHECK(clusterd_collection_create(client, &options, false, 0, &second, &error) == 0);
	struct clusterd_publisher *publisher = clusterd_collection_publisher(second);
	FAILS_AS_TAKEN(clusterd_publisher_finish(publisher, 20, &error));
	CHECK(clusterd_publisher_withdraw(publisher, LONG, &error) == 0);
	CHECK(clusterd_publisher_finish(publisher, LONG, &error) == CLUSTERD_ERR_CLOSED);
	clusterd_collection_destroy(second);
	clusterd_collection_destroy(first);
}

static void a_service_reports_a_taken_name()
{
	struct clusterd_service_options options = CLUSTERD_SERVICE_OPTIONS;
	struct clusterd_service *first, *second;
	options.topic = "taken-service";
	options.called = called;
	CHECK(clusterd_service_announce(client, &options, &first, &error) == 0);
	CHECK(clusterd_service_wait(first, LONG, &error) == 0);
	CHECK(clusterd_service_announce(client, &options, &second, &error) == 0);
	FAILS_AS_TAKEN(clusterd_service_wait(second, 20, &error));
	CHECK(clusterd_service_stop(second, LONG, &error) == CLUSTERD_ERR_EXISTS);
	clusterd_service_destroy(second);
	clusterd_service_destroy(first);
}

static void a_timeout_names_the_unreachable_server()
{
	struct clusterd_service_options options = CLUSTERD_SERVICE_OPTIONS;
	struct clusterd_service *service;
	options.topic = "away";
	options.schema = "service(Text,Text)";
	options.listen = "127.0.0.1:0";
	options.advertise = "127.0.0.1:1";
	options.called = called;
	CHECK(clusterd_service_announce(client, &options, &service, &error) == 0);
	struct clusterd_binding *binding = bind_to("away", true);
	do
		CHECK(clusterd_service_call(binding, "", 0, nullptr, nullptr, 50, &error) == CLUSTERD_ERR_TIMEOUT);
	while (strstr(error.text, "refused") == nullptr);
	CHECK(strstr(error.text, "127.0.0.1:1") != nullptr);
	clusterd_binding_destroy(binding);
	clusterd_service_destroy(service);
}

int main(int argc, char **argv)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	options.addresses = argv[1];
	CHECK(clusterd_client_create(&options, &client, &error) == 0);
	if (argc > 2)
		CHECK(clusterd_task_ready(client, 0, LONG, &error) == 0);
	a_service_has_several_servers();
	a_reader_passes_a_worker_that_has_not_committed();
	a_reader_gets_all_partitions();
	a_publisher_keeps_its_messages_until_it_has_the_name();
	a_collection_reports_a_taken_name();
	a_service_reports_a_taken_name();
	a_timeout_names_the_unreachable_server();
	clusterd_client_destroy(client);
	printf("job %" PRIu64 "\n", job);
	return 0;
}

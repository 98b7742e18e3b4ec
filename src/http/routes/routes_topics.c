/* The look-up of topics. Publishing, subscribing and calling use direct connections, which only the C library has. */
#include "http/internal.h"

static void write_publication(struct json_writer *json, const Clusterd__Wire__Publication *publication)
{
	json_begin_object(json, NULL);
	json_write_uint(json, "part", publication->part);
	json_write_string(json, "address", publication->address);
	json_write_uint(json, "publication", publication->id);
	json_write_uint(json, "session", publication->session);
	if (publication->job != 0) {
		json_write_uint(json, "job", publication->job);
		json_write_uint(json, "allocation", publication->allocation);
	}
	json_end_object(json);
}

static void reply_topic(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	static const char *const kinds[] = {"unknown", "stream", "collection", "service", "keeper"};
	const Clusterd__Wire__TopicState *topic = response->topic;
	struct json_writer *json = &exchange->json;
	size_t kind = (size_t)topic->kind;
	json_begin_object(json, NULL);
	json_write_uint(json, "id", topic->id);
	json_write_string(json, "topic", topic->name);
	json_write_string(json, "kind", kinds[kind < sizeof kinds / sizeof kinds[0] ? kind : 0]);
	json_write_string(json, "schema", topic->schema);
	json_write_uint(json, "partitions", topic->partitions);
	json_write_uint(json, "version", topic->version);
	json_begin_array(json, "publications");
	for (size_t i = 0; i < topic->n_publications; i++)
		write_publication(json, topic->publications[i]);
	json_end_array(json);
	json_end_object(json);
	reply_json(exchange);
}

static bool not_published(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code == ERR_NOT_FOUND)
		reply_not_found(exchange, "not_published", error->text);
	return error->code == ERR_NOT_FOUND;
}

static void look_up_now(struct exchange *exchange)
{
	native_bind(exchange);
	exchange->native.failed = not_published;
	native_send(&exchange->native, SLICE(""), reply_topic);
}

/* A wait ends with another read, because a node that is cut off would not have heard of the topic. */
static void look_up(struct exchange *exchange)
{
	if (parameter_number(exchange, "wait") == 0) {
		look_up_now(exchange);
		return;
	}
	Clusterd__Wire__LookupTopic *body = native_bind(exchange);
	body->wait = true;
	native_wait(&exchange->native, SLICE(""), reply_topic, exchange->wait_until, look_up_now);
}

/* clang-format off */
const struct route topic_routes[] = {
	{"GET", "/v1/topics/{name}", "getTopic", "Look up the publishers of a topic", look_up,
	 .request = BODY(LOOKUP_TOPIC),
	 .response = "Topic{id:integer,topic:string,kind:string,schema:string,partitions:integer,version:integer,"
	             "publications:[{part:integer,address:string,publication:integer,session:integer,job?:integer,"
	             "allocation?:integer}]}",
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The topic, or TOPIC.N for one partition", .field = "topic"),
		WAIT, CONSISTENCY)},
	{.method = NULL},
};
/* clang-format on */

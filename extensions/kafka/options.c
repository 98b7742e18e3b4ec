/* Checks the extension's options, and builds the librdkafka configurations from them and from the properties file. */
#include "bridge.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define PREFIX_MAX 100
#define PROPERTIES_MAX 65536
#define COUNT(array) (sizeof(array) / sizeof *(array))

enum { PRODUCER = 1, CONSUMER = 2 };

/* The guarantees of the bridge depend on the fixed properties. The others are defaults. */
static const struct property {
	const char *name;
	const char *value;
	int clients;
	bool fixed;
} properties[] = {
	{"client.id", "clusterd", PRODUCER | CONSUMER, false},
	{"reconnect.backoff.max.ms", "2000", PRODUCER | CONSUMER, false},
	{"log_level", "4", PRODUCER | CONSUMER, false},
	{"log.queue", "true", PRODUCER | CONSUMER, true},
	{"enable.idempotence", "true", PRODUCER, true},
	{"message.timeout.ms", "0", PRODUCER, true},
	{"delivery.timeout.ms", NULL, 0, true},
	{"delivery.report.only.error", "false", PRODUCER, true},
	{"queue.buffering.max.kbytes", "16384", PRODUCER, false},
	{"compression.codec", "lz4", PRODUCER, false},
	{"partitioner", "murmur2_random", PRODUCER, false},
	{"enable.auto.commit", "true", CONSUMER, true},
	{"enable.auto.offset.store", "false", CONSUMER, true},
	{"auto.commit.interval.ms", "500", CONSUMER, false},
	{"auto.offset.reset", "earliest", CONSUMER, false},
	{"queued.max.messages.kbytes", "4096", CONSUMER, false},
	{"fetch.wait.max.ms", "100", CONSUMER, false},
	{"bootstrap.servers", NULL, 0, true},
	{"metadata.broker.list", NULL, 0, true},
	{"transactional.id", NULL, 0, true},
	{"plugin.library.paths", NULL, 0, true},
};

static int set_property(struct options *options, int clients, const char *name, const char *value,
                        struct clusterd_error *error)
{
	char reason[256];
	if (((clients & PRODUCER) != 0 &&
	     rd_kafka_conf_set(options->producer, name, value, reason, sizeof reason) != RD_KAFKA_CONF_OK) ||
	    ((clients & CONSUMER) != 0 &&
	     rd_kafka_conf_set(options->consumer, name, value, reason, sizeof reason) != RD_KAFKA_CONF_OK))
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "invalid Kafka property: %s", reason);
	return 0;
}

static char *trim(char *text)
{
	size_t size = strlen(text);
	while (size > 0 && isspace((unsigned char)text[size - 1]))
		text[--size] = '\0';
	return text + strspn(text, " \t");
}

static int read_property(struct options *options, char *line, int number, struct clusterd_error *error)
{
	if (line[0] == '\0' || line[0] == '#')
		return 0;
	char *value = strchr(line, '=');
	if (value == NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "line %d of the properties file is not of the form NAME=VALUE", number);
	*value++ = '\0';
	const char *name = trim(line);
	for (size_t i = 0; i < COUNT(properties); i++) {
		if (properties[i].fixed && strcmp(properties[i].name, name) == 0)
			return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
			                          "the Kafka property %s cannot be set in the properties file", name);
	}
	return set_property(options, PRODUCER | CONSUMER, name, trim(value), error);
}

static int read_properties(struct options *options, const char *path, struct clusterd_error *error)
{
	struct stat status;
	if (stat(path, &status) == 0 && (!S_ISREG(status.st_mode) || status.st_size > PROPERTIES_MAX))
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the properties file %s must be a regular file of at most 64 KiB", path);
	FILE *file = fopen(path, "re");
	if (file == NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_IO, "cannot read the properties file %s: %s", path,
		                          strerror(errno));
	char *line = NULL;
	size_t capacity = 0;
	int code = 0;
	for (int number = 1; code == 0 && getline(&line, &capacity, file) >= 0; number++) {
		size_t mark = strncmp(line, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
		code = read_property(options, trim(line + mark), number, error);
	}
	free(line);
	fclose(file);
	return code;
}

static int configure(struct options *options, const char *brokers, const char *path, struct clusterd_error *error)
{
	const int events = RD_KAFKA_EVENT_ERROR | RD_KAFKA_EVENT_LOG;
	char text[TOPIC_NAME_SIZE];
	size_t size = sizeof text;
	options->producer = rd_kafka_conf_new();
	options->consumer = rd_kafka_conf_new();
	rd_kafka_conf_set_events(options->producer, events | RD_KAFKA_EVENT_DR);
	rd_kafka_conf_set_events(options->consumer, events);
	snprintf(text, sizeof text, "%s.bridge", options->prefix);
	int code = set_property(options, CONSUMER, "group.id", text, error);
	if (code == 0)
		code = set_property(options, PRODUCER | CONSUMER, "bootstrap.servers", brokers, error);
	for (size_t i = 0; code == 0 && i < COUNT(properties); i++)
		code = set_property(options, properties[i].clients, properties[i].name, properties[i].value, error);
	if (code == 0 && path != NULL)
		code = read_properties(options, path, error);
	if (code != 0)
		return code;
	rd_kafka_conf_get(options->producer, "message.max.bytes", text, &size);
	size_t message_max = strtoul(text, NULL, 10);
	size = sizeof text;
	rd_kafka_conf_get(options->producer, "queue.buffering.max.kbytes", text, &size);
	if (message_max < 2 * MESSAGE_OVERHEAD || message_max / 1024 >= strtoul(text, NULL, 10))
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "message.max.bytes must be at least %d and below queue.buffering.max.kbytes",
		                          2 * MESSAGE_OVERHEAD);
	options->value_max = message_max - MESSAGE_OVERHEAD;
	return 0;
}

static int read_number(const struct clusterd_extension *extension, const char *key, uint64_t low, uint64_t high,
                       uint64_t *number, struct clusterd_error *error)
{
	const char *text = clusterd_extension_option(extension, key);
	if (text == NULL ||
	    (span_integer((struct span){text, strlen(text)}, number) && *number >= low && *number <= high))
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
	                          "the option %s must be a number from %" PRIu64 " to %" PRIu64, key, low, high);
}

static int read_switch(const struct clusterd_extension *extension, const char *key, bool *ret_on,
                       struct clusterd_error *error)
{
	const char *text = clusterd_extension_option(extension, key);
	*ret_on = text == NULL || strcmp(text, "true") == 0;
	if (*ret_on || strcmp(text, "false") == 0)
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "the option %s must be true or false", key);
}

static void read_processes(struct options *options, const char *list)
{
	char *rest = NULL;
	if (list == NULL)
		return;
	options->process_names = allocated(strdup(list));
	options->offers = allocated(calloc(strlen(list) / 2 + 1, sizeof *options->offers));
	for (char *name = strtok_r(options->process_names, ", ", &rest); name != NULL;
	     name = strtok_r(NULL, ", ", &rest))
		options->offers[options->offer_count++].process = name;
	options->consumes[TOPIC_SEQUENCE_REQUEST] = options->offer_count != 0;
}

static int name_topics(struct options *options, const char *prefix, struct clusterd_error *error)
{
	static const char *const names[TOPICS] = {"Command", "SequenceRequest", "Assignment", "Results", "DeadLetter"};
	options->prefix = prefix != NULL ? prefix : "clusterd";
	size_t size = strspn(options->prefix, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
	if (size == 0 || size > PREFIX_MAX || options->prefix[size] != '\0')
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the option prefix must be 1 to %d letters, digits, '.', '_' or '-'",
		                          PREFIX_MAX);
	for (size_t i = 0; i < TOPICS; i++)
		snprintf(options->topics[i], TOPIC_NAME_SIZE, "%s.%s", options->prefix, names[i]);
	return 0;
}

static int check_keys(const struct clusterd_extension *extension, struct clusterd_error *error)
{
	static const char *const known[] = {"brokers",  "prefix",      "processes",   "results",
	                                    "commands", "concurrency", "takeover_ms", "properties"};
	const char *key;
	for (size_t i = 0; (key = clusterd_extension_option_key(extension, i)) != NULL; i++) {
		size_t k = 0;
		while (k < COUNT(known) && strcmp(known[k], key) != 0)
			k++;
		if (k == COUNT(known))
			return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
			                          "unknown option %s; see docs/guides/kafka.md", key);
	}
	return 0;
}

int options_read(struct options *options, const struct clusterd_extension *extension, struct clusterd_error *error)
{
	const char *brokers = clusterd_extension_option(extension, "brokers");
	*options = (struct options){.concurrency = 256, .takeover_ms = 10000};
	read_processes(options, clusterd_extension_option(extension, "processes"));
	if (check_keys(extension, error) != 0 ||
	    name_topics(options, clusterd_extension_option(extension, "prefix"), error) != 0 ||
	    read_switch(extension, "results", &options->results, error) != 0 ||
	    read_switch(extension, "commands", &options->consumes[TOPIC_COMMAND], error) != 0 ||
	    read_number(extension, "concurrency", 1, 5000, &options->concurrency, error) != 0 ||
	    read_number(extension, "takeover_ms", 1000, 600000, &options->takeover_ms, error) != 0)
		return CLUSTERD_ERR_INVALID;
	/* librdkafka would take a missing host name for localhost. */
	const char *first = brokers != NULL ? brokers + strspn(brokers, ", ") : "";
	if (first[0] == '\0' || first[0] == ':')
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the option brokers is required; pass brokers=HOST:PORT[,HOST:PORT...]");
	return configure(options, brokers, clusterd_extension_option(extension, "properties"), error);
}

void options_finish(struct options *options)
{
	if (options->producer != NULL)
		rd_kafka_conf_destroy(options->producer);
	if (options->consumer != NULL)
		rd_kafka_conf_destroy(options->consumer);
	free(options->offers);
	free(options->process_names);
}

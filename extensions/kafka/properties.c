/* Builds the librdkafka configurations from the bridge's defaults and the properties file, and refuses properties that
 * would break a guarantee or stop the bridge. Any part of the file may be a password, so an error gives the number of a
 * line, and at most a name that librdkafka knows. */
#include "bridge.h"
#include "base/text_file.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define PROPERTIES_MAX 65536
#define SCRAM_FIXED_VERSION 0x02060100
#define METADATA_CRASH_VERSION 0x02030000 /* It reads a null partition if a topic with partitions has an error. */
#define METADATA_FIXED_VERSION 0x020a0000
#define COUNT(array) (sizeof(array) / sizeof *(array))

enum { PRODUCER = 1, CONSUMER = 2 };

static const struct {
	const char *name;
	const char *value;
	int clients;
} defaults[] = {
	{"client.id", "clusterd", PRODUCER | CONSUMER},
	{"reconnect.backoff.max.ms", "2000", PRODUCER | CONSUMER},
	{"log_level", "4", PRODUCER | CONSUMER},
	{"log.queue", "true", PRODUCER | CONSUMER},
	{"enable.idempotence", "true", PRODUCER},
	{"message.timeout.ms", "0", PRODUCER},
	{"queue.buffering.max.kbytes", "16384", PRODUCER},
	{"compression.codec", "lz4", PRODUCER},
	{"partitioner", "murmur2_random", PRODUCER},
	{"enable.auto.offset.store", "false", CONSUMER},
	{"auto.commit.interval.ms", "500", CONSUMER},
	{"queued.max.messages.kbytes", "4096", CONSUMER},
	{"fetch.wait.max.ms", "100", CONSUMER},
};

/* `names` and `values` are lists of words. Without `values`, the value is a number up to `high`, if that is not 0. */
static const struct rule {
	const char *names;
	const char *reason;
	const char *values;
	uint64_t low;
	uint64_t high;
} rules[] = {
	{"bootstrap.servers metadata.broker.list test.mock.num.brokers", .reason = "the option brokers names them"},
	{"transactional.id enable.gapless.guarantee enabled_events internal.termination.signal plugin.library.paths "
         "topic.blacklist",
         .reason = "the bridge would not work"},
	{"log.queue api.version.request", "the bridge would not work", .values = "true"},
	{"enable.partition.eof delivery.report.only.error", "the bridge would not work", .values = "false"},
	{"enable.idempotence", "events could be reordered", .values = "true"},
	{"queuing.strategy", "events could be reordered", .values = "fifo"},
	{"partitioner", "events could be reordered",
         .values = "murmur2 murmur2_random consistent consistent_random fnv1a fnv1a_random"},
	{"max.in.flight max.in.flight.requests.per.connection", "events could be reordered", .low = 1, .high = 5},
	{"acks request.required.acks", "messages could be lost", .values = "all -1"},
	{"message.timeout.ms delivery.timeout.ms", "the bridge retries indefinitely", .values = "0"},
	{"retries message.send.max.retries", "the bridge retries indefinitely", .low = 1, .high = INT_MAX},
	{"enable.auto.offset.store", "messages could be lost", .values = "false"},
	{"auto.offset.reset", "messages could be skipped", .values = "earliest smallest beginning"},
	{"enable.auto.commit auto.commit.enable", "offsets would not be stored", .values = "true"},
	{"offset.store.method", "another node could not take over", .values = "broker"},
	{"auto.commit.interval.ms", "offsets would not be stored in time", .low = 1, .high = 60000},
	{"linger.ms queue.buffering.max.ms fetch.wait.max.ms fetch.error.backoff.ms retry.backoff.ms",
         "the bridge would stall", .high = 10000},
	{"socket.timeout.ms", "requests would time out", .low = 1000, .high = 300000},
};

static bool has_word(const char *words, const char *word)
{
	for (size_t size; *words != '\0'; words += size + (words[size] == ' ')) {
		size = strcspn(words, " ");
		if (size == strlen(word) && strncasecmp(words, word, size) == 0)
			return true;
	}
	return false;
}

static int check_rule(const struct rule *rule, const char *name, const char *value, struct clusterd_error *error)
{
	uint64_t number;
	if (rule->values != NULL && !has_word(rule->values, value))
		return clusterd_error_set(
			error, CLUSTERD_ERR_INVALID,
			"the Kafka property %s cannot be set to this value, because %s; it may be: %s", name,
			rule->reason, rule->values);
	if (rule->high != 0 && (!value_integer((struct slice){value, strlen(value)}, &number) || number < rule->low ||
	                        number > rule->high))
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the Kafka property %s cannot be set to this value, because %s; use %d to %d",
		                          name, rule->reason, (int)rule->low, (int)rule->high);
	if (rule->values == NULL && rule->high == 0)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the Kafka property %s cannot be set, because %s; remove it", name,
		                          rule->reason);
	return 0;
}

static int check_property(const char *name, const char *value, struct clusterd_error *error)
{
	/* librdkafka also accepts the properties of topics with this prefix. */
	const char *bare = strncmp(name, "topic.", 6) == 0 ? name + 6 : name;
	for (size_t i = 0; i < COUNT(rules); i++)
		if ((has_word(rules[i].names, name) || has_word(rules[i].names, bare)) &&
		    check_rule(&rules[i], name, value, error) != 0)
			return error->code;
	if (strcmp(name, "group.id") == 0 && value[0] == '\0')
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the Kafka property group.id cannot be set to an empty value; remove it");
	if (strcmp(name, "debug") == 0 && (strcasestr(value, "security") != NULL || strcasestr(value, "conf") != NULL ||
	                                   strcasestr(value, "all") != NULL))
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the Kafka property debug cannot be set to security, conf or all, because "
		                          "they may log credentials; choose other contexts");
	return 0;
}

static rd_kafka_conf_res_t set_property(struct options *options, int clients, const char *name, const char *value)
{
	char unused[256]; /* It may quote the name and the value. */
	rd_kafka_conf_res_t result = RD_KAFKA_CONF_OK;
	if ((clients & PRODUCER) != 0)
		result = rd_kafka_conf_set(options->producer, name, value, unused, sizeof unused);
	if ((clients & CONSUMER) != 0 && result == RD_KAFKA_CONF_OK)
		result = rd_kafka_conf_set(options->consumer, name, value, unused, sizeof unused);
	return result;
}

static char *trim(char *text)
{
	size_t size = strlen(text);
	while (size > 0 && isspace((unsigned char)text[size - 1]))
		text[--size] = '\0';
	return text + strspn(text, " \t");
}

static bool names_secret(const char *text)
{
	static const char *const marks[] = {"password", "secret", "passphrase", "key.pem", "oauthbearer.config"};
	for (size_t i = 0; i < COUNT(marks); i++)
		if (strcasestr(text, marks[i]) != NULL)
			return true;
	return false;
}

const char *properties_censor(const struct options *options, const char *text)
{
	/* The errors about this property quote parts of its value. */
	bool secret = strstr(text, "sasl.oauthbearer.config") != NULL;
	for (size_t i = 0; i < options->secret_count && !secret; i++)
		secret = strstr(text, options->secrets[i]) != NULL;
	return secret ? "(a message of librdkafka is not shown, because it may contain a password)" : text;
}

static int read_property(struct options *options, char *line, int number, struct clusterd_error *error)
{
	if (strchr(line, '\r') != NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "line %d of the properties file ends in CR alone; save it with LF or CRLF",
		                          number);
	if (line[0] == '\0' || line[0] == '#')
		return 0;
	char *value = strchr(line, '=');
	if (value == NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "line %d of the properties file is not of the form NAME=VALUE", number);
	*value++ = '\0';
	value = trim(value);
	const char *name = trim(line);
	if (check_property(name, value, error) != 0)
		return error->code;
	rd_kafka_conf_res_t result = set_property(options, PRODUCER | CONSUMER, name, value);
	if (result == RD_KAFKA_CONF_UNKNOWN)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "line %d of the properties file is not a property of librdkafka %s", number,
		                          rd_kafka_version_str());
	if (result != RD_KAFKA_CONF_OK)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "line %d of the properties file: librdkafka %s does not support %s with this "
		                          "value; see its CONFIGURATION.md",
		                          number, rd_kafka_version_str(), name);
	/* Such a value would be quoted in later errors, and sent to the broker. */
	if (!names_secret(name) && names_secret(value) && strchr(value, '=') != NULL)
		return clusterd_error_set(
			error, CLUSTERD_ERR_INVALID,
			"line %d of the properties file seems to have several properties; put each on "
			"its own line",
			number);
	if (names_secret(name) && value[0] != '\0') {
		options->secrets = allocated(realloc(options->secrets, (options->secret_count + 1) * sizeof(char *)));
		options->secrets[options->secret_count++] = allocated(strdup(value));
	}
	return 0;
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
	struct buffer text = BUFFER_EMPTY;
	text.size = fread(buffer_reserve(&text, PROPERTIES_MAX), 1, PROPERTIES_MAX, file);
	int code = ferror(file) ? clusterd_error_set(error, CLUSTERD_ERR_IO, "cannot read the properties file %s", path)
	                        : 0;
	fclose(file);
	text_file_to_utf8(&text);
	buffer_append_char(&text, '\n');
	char *line = text.data;
	for (int number = 1; code == 0 && line < text.data + text.size; number++) {
		char *end = rawmemchr(line, '\n');
		*end = '\0';
		code = read_property(options, trim(line + (text_without_mark(slice_of(line)).data - line)), number,
		                     error);
		line = end + 1;
	}
	buffer_finish(&text);
	return code;
}

static bool starts_with(const rd_kafka_conf_t *configuration, const char *name, const char *start)
{
	char text[64] = "";
	size_t size = sizeof text - 1;
	rd_kafka_conf_get(configuration, name, text, &size);
	return strncasecmp(text, start, strlen(start)) == 0;
}

static size_t number_of(const rd_kafka_conf_t *configuration, const char *name)
{
	char text[24] = "";
	size_t size = sizeof text - 1;
	rd_kafka_conf_get(configuration, name, text, &size);
	return strtoul(text, NULL, 10);
}

static int check_combinations(struct options *options, struct clusterd_error *error)
{
	const rd_kafka_conf_t *consumer = options->consumer;
	size_t message_max = number_of(options->producer, "message.max.bytes");
	size_t fetch_max = number_of(consumer, "fetch.max.bytes");
	const char *problem = NULL;
	if (message_max < 2 * MESSAGE_OVERHEAD ||
	    message_max / 1024 >= number_of(options->producer, "queue.buffering.max.kbytes"))
		problem = "message.max.bytes must be at least 4096 and below queue.buffering.max.kbytes";
	else if (fetch_max < message_max)
		problem = "fetch.max.bytes must be at least message.max.bytes";
	else if (number_of(consumer, "receive.message.max.bytes") < fetch_max + 512)
		problem = "receive.message.max.bytes must be at least 512 above fetch.max.bytes";
	else if (number_of(consumer, "socket.timeout.ms") <= number_of(consumer, "fetch.wait.max.ms"))
		problem = "socket.timeout.ms must be above fetch.wait.max.ms";
	else if (number_of(consumer, "max.poll.interval.ms") < number_of(consumer, "session.timeout.ms"))
		problem = "max.poll.interval.ms must be at least session.timeout.ms";
	else if (number_of(consumer, "reconnect.backoff.max.ms") < number_of(consumer, "reconnect.backoff.ms"))
		problem = "reconnect.backoff.max.ms must be at least reconnect.backoff.ms";
	else if (starts_with(consumer, "sasl.mechanisms", "OAUTHBEARER") &&
	         !starts_with(consumer, "sasl.oauthbearer.method", "oidc") &&
	         !starts_with(consumer, "enable.sasl.oauthbearer.unsecure.jwt", "true"))
		problem = "OAUTHBEARER needs sasl.oauthbearer.method=oidc, the bridge's only source of tokens";
	if (problem != NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "%s", problem);
	options->commit_ms = (int64_t)number_of(consumer, "auto.commit.interval.ms");
	options->value_max = message_max - MESSAGE_OVERHEAD;
	return 0;
}

int properties_read(struct options *options, const struct clusterd_extension *extension, struct clusterd_error *error)
{
	const int events = RD_KAFKA_EVENT_ERROR | RD_KAFKA_EVENT_LOG;
	const char *path = clusterd_extension_option(extension, "properties");
	char group[TOPIC_NAME_SIZE];
	options->producer = rd_kafka_conf_new();
	options->consumer = rd_kafka_conf_new();
	rd_kafka_conf_set_events(options->producer, events | RD_KAFKA_EVENT_DR);
	rd_kafka_conf_set_events(options->consumer, events);
	snprintf(group, sizeof group, "%s.bridge", options->prefix);
	set_property(options, CONSUMER, "group.id", group);
	set_property(options, PRODUCER | CONSUMER, "bootstrap.servers",
	             clusterd_extension_option(extension, "brokers"));
	for (size_t i = 0; i < COUNT(defaults); i++)
		if (set_property(options, defaults[i].clients, defaults[i].name, defaults[i].value) != RD_KAFKA_CONF_OK)
			return clusterd_error_set(error, CLUSTERD_ERR_UNSUPPORTED,
			                          "librdkafka %s does not support %s=%s", rd_kafka_version_str(),
			                          defaults[i].name, defaults[i].value);
	if ((path != NULL && read_properties(options, path, error) != 0) || check_combinations(options, error) != 0)
		return error->code;
	set_property(options, CONSUMER, "auto.offset.reset", "error"); /* partitions.c reports the loss, and goes on */
	if (starts_with(options->consumer, "isolation.level", "read_uncommitted"))
		clusterd_extension_log(
			extension, CLUSTERD_LOG_WARNING,
			"with isolation.level=read_uncommitted, the commands of aborted transactions take effect");
	if (starts_with(options->producer, "sasl.mechanisms", "SCRAM") && rd_kafka_version() < SCRAM_FIXED_VERSION)
		clusterd_extension_log(extension, CLUSTERD_LOG_WARNING,
		                       "SCRAM with Kafka 4 needs librdkafka 2.6.1 or later, and this is %s",
		                       rd_kafka_version_str());
	if (rd_kafka_version() >= METADATA_CRASH_VERSION && rd_kafka_version() < METADATA_FIXED_VERSION)
		clusterd_extension_log(extension, CLUSTERD_LOG_WARNING,
		                       "librdkafka %s can crash this node when a broker reports an error for a topic; "
		                       "install librdkafka 2.10 or later",
		                       rd_kafka_version_str());
	return 0;
}

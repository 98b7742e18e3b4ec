/* Checks the extension's options. */
#include "bridge.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PREFIX_MAX 100
#define CLUSTER_ID_DIGITS 32
#define COUNT(array) (sizeof(array) / sizeof *(array))

static int read_number(const struct clusterd_extension *extension, const char *key, uint64_t low, uint64_t high,
                       uint64_t *number, struct clusterd_error *error)
{
	const char *text = clusterd_extension_option(extension, key);
	if (text == NULL ||
	    (value_integer((struct slice){text, strlen(text)}, number) && *number >= low && *number <= high))
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
	                          "the option %s must be a number from %" PRIu64 " to %" PRIu64, key, low, high);
}

static int read_switch(const struct clusterd_extension *extension, const char *key, bool *on,
                       struct clusterd_error *error)
{
	const char *text = clusterd_extension_option(extension, key);
	if (text == NULL)
		return 0;
	*on = strcmp(text, "true") == 0;
	if (*on || strcmp(text, "false") == 0)
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "the option %s must be true or false", key);
}

size_t options_find_process(const struct options *options, const char *name)
{
	size_t index = 0;
	while (index < options->offer_count && strcmp(options->offers[index].process, name) != 0)
		index++;
	return index;
}

static void read_processes(struct options *options, const char *list)
{
	char *rest = NULL;
	if (list == NULL)
		return;
	options->process_names = allocated(strdup(list));
	options->offers = allocated(calloc(strlen(list) / 2 + 1, sizeof *options->offers));
	for (char *name = strtok_r(options->process_names, ", ", &rest); name != NULL;
	     name = strtok_r(NULL, ", ", &rest)) {
		if (options_find_process(options, name) == options->offer_count)
			options->offers[options->offer_count++].process = name;
	}
	options->consumes[TOPIC_SEQUENCE_REQUEST] = options->offer_count != 0;
}

static int name_topics(struct options *options, const char *prefix, struct clusterd_error *error)
{
	static const char *const names[TOPICS] = {"Command", "SequenceRequest", "Assignment",
	                                          "Results", "DeadLetter",      "Outcome"};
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
	static const char *const known[] = {
		"brokers",  "prefix",     "processes",           "results",  "commands", "concurrency", "takeover_ms",
		"stall_ms", "properties", "process_concurrency", "outcomes", "take_over"};
	const char *key;
	for (size_t i = 0; (key = clusterd_extension_option_key(extension, i)) != NULL; i++) {
		size_t k = 0;
		while (k < COUNT(known) && strcmp(known[k], key) != 0)
			k++;
		if (k == COUNT(known))
			return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
			                          "unknown option %s; see docs/reference/kafka.md", key);
	}
	return 0;
}

static int by_text(const void *left, const void *right)
{
	return strcmp(*(char *const *)left, *(char *const *)right);
}

/* The order of a list and its repeated items make no difference to the bridge. */
static void write_list(FILE *out, const char *name, const char *list)
{
	char *copy = allocated(strdup(list != NULL ? list : ""));
	char **items = allocated(calloc(strlen(copy) / 2 + 1, sizeof *items));
	char *rest = NULL;
	size_t count = 0;
	for (char *item = strtok_r(copy, ", \n", &rest); item != NULL; item = strtok_r(NULL, ", \n", &rest))
		items[count++] = item;
	qsort((void *)items, count, sizeof *items, by_text);
	fprintf(out, "%s=", name);
	for (size_t i = 0; i < count; i++) {
		if (i == 0 || strcmp(items[i], items[i - 1]) != 0)
			fprintf(out, "%s%s", i != 0 ? "," : "", items[i]);
	}
	fputc('\n', out);
	free((void *)items);
	free(copy);
}

static void write_property(FILE *out, const rd_kafka_conf_t *configuration, const char *name)
{
	char value[256] = "";
	size_t size = sizeof value - 1;
	rd_kafka_conf_get(configuration, name, value, &size);
	fprintf(out, "%s=%s\n", name, value);
}

/* A default is the same as its value. The path of the properties file and the login in it may differ between nodes. */
static void summarize(struct options *options, const struct clusterd_extension *extension)
{
	static const char *const switches[] = {"false", "true"};
	size_t size;
	FILE *out = allocated(open_memstream(&options->summary, &size));
	write_list(out, "brokers", clusterd_extension_option(extension, "brokers"));
	write_list(out, "processes", clusterd_extension_option(extension, "processes"));
	fprintf(out, "results=%s\ncommands=%s\noutcomes=%s\n", switches[options->results],
	        switches[options->consumes[TOPIC_COMMAND]], switches[options->outcomes]);
	fprintf(out, "concurrency=%" PRIu64 "\nprocess_concurrency=%" PRIu64 "\n", options->concurrency,
	        options->process_concurrency);
	fprintf(out, "takeover_ms=%" PRIu64 "\nstall_ms=%" PRIu64 "\n", options->takeover_ms, options->stall_ms);
	write_property(out, options->consumer, "group.id");
	write_property(out, options->consumer, "isolation.level");
	write_property(out, options->producer, "message.max.bytes");
	if (ferror(out) != 0 || fclose(out) != 0)
		abort();
}

int options_read(struct options *options, const struct clusterd_extension *extension, struct clusterd_error *error)
{
	const char *brokers = clusterd_extension_option(extension, "brokers");
	*options = (struct options){.concurrency = 256, .takeover_ms = 10000, .stall_ms = 60000};
	options->results = options->consumes[TOPIC_COMMAND] = true;
	read_processes(options, clusterd_extension_option(extension, "processes"));
	if (check_keys(extension, error) != 0 ||
	    name_topics(options, clusterd_extension_option(extension, "prefix"), error) != 0 ||
	    read_switch(extension, "results", &options->results, error) != 0 ||
	    read_switch(extension, "outcomes", &options->outcomes, error) != 0 ||
	    read_switch(extension, "commands", &options->consumes[TOPIC_COMMAND], error) != 0 ||
	    read_number(extension, "concurrency", 1, 5000, &options->concurrency, error) != 0 ||
	    read_number(extension, "process_concurrency", 1, 5000, &options->process_concurrency, error) != 0 ||
	    read_number(extension, "takeover_ms", 1000, 600000, &options->takeover_ms, error) != 0 ||
	    read_number(extension, "stall_ms", 2000, 3600000, &options->stall_ms, error) != 0)
		return CLUSTERD_ERR_INVALID;
	if (options->outcomes && !options->consumes[TOPIC_COMMAND])
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "outcomes=true needs commands=true");
	if (options->process_concurrency * options->offer_count > options->concurrency)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the processes need %" PRIu64 " slots, but there are %" PRIu64
		                          "; lower process_concurrency or raise concurrency",
		                          options->process_concurrency * options->offer_count, options->concurrency);
	/* librdkafka would take a missing host name for localhost. */
	const char *first = brokers != NULL ? brokers + strspn(brokers, ", ") : "";
	if (first[0] == '\0' || first[0] == ':')
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the option brokers is required; pass brokers=HOST:PORT[,HOST:PORT...]");
	if (strpbrk(first, "@=") != NULL)
		return clusterd_error_set(
			error, CLUSTERD_ERR_INVALID,
			"the option brokers takes only HOST:PORT; put credentials in the properties file");
	const char *take_over = clusterd_extension_option(extension, "take_over");
	options->take_over = take_over != NULL ? take_over : "";
	if (take_over != NULL &&
	    (strlen(take_over) >= CLAIM_NAME_SIZE || strcspn(take_over, ".") != CLUSTER_ID_DIGITS ||
	     strspn(take_over, "0123456789abcdef") != CLUSTER_ID_DIGITS))
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "the option take_over must be the id of the cluster that uses the prefix; "
		                          "`clusterctl problems` shows it");
	int code = properties_read(options, extension, error);
	if (code == 0)
		summarize(options, extension);
	return code;
}

void options_finish(struct options *options)
{
	if (options->producer != NULL)
		rd_kafka_conf_destroy(options->producer);
	if (options->consumer != NULL)
		rd_kafka_conf_destroy(options->consumer);
	for (size_t i = 0; i < options->secret_count; i++)
		free(options->secrets[i]);
	free((void *)options->secrets);
	free(options->offers);
	free(options->summary);
	free(options->process_names);
}

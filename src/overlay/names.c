/* See names.h. */
#include "overlay/names.h"

#include "base/json.h"
#include "overlay/protocol.h"

#define REVERSE_ZONE ".in-addr.arpa"
#define SERVICE_ZONE ".service.clusterd" /* daemon/dns/names.h describes its names. */

enum meaning { JOB_ITSELF, TASK_OF_JOB, JOB_OR_ALIAS, TASK_OF_ALIAS };

char names_fold(char c)
{
	return (char)(c == '_' ? '-' : c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

static bool matches(struct slice left, struct slice right)
{
	for (size_t i = 0; i < left.size && left.size == right.size; i++) {
		if (names_fold(left.data[i]) != names_fold(right.data[i]))
			return false;
	}
	return left.size == right.size;
}

static bool has_name(const struct map_service *service, struct slice name)
{
	for (const char *at = service->names; *at != '\0'; at += *at == ' ') {
		struct slice own = {at, strcspn(at, " ")};
		if (matches(own, name))
			return true;
		at += own.size;
	}
	return false;
}

static struct slice job_of(const struct map_service *service)
{
	return (struct slice){service->names, strcspn(service->names, " ")};
}

/* Takes NAME-INDEX apart. */
static bool split_task(struct slice name, struct slice *ret_stem, long long *ret_index)
{
	size_t size = name.size;
	while (size > 0 && names_fold(name.data[size - 1]) != '-')
		size--;
	*ret_stem = (struct slice){name.data, size > 0 ? size - 1 : 0};
	return size > 0 &&
	       json_integer((struct slice){name.data + size, name.size - size}, 0, UINT32_MAX, ret_index) == 0;
}

bool names_is_of_task(struct slice name, struct slice job)
{
	struct slice stem;
	long long index;
	return split_task(name, &stem, &index) && matches(stem, job);
}

/* While a task is being replaced, its name stands for the better of the two, or else for the newer. */
static uint32_t find_task(const struct network_map *map, const struct map_service *service, struct slice name)
{
	const struct map_task *best = NULL;
	struct slice stem;
	long long index = 0;
	if (!split_task(name, &stem, &index) || !has_name(service, stem))
		return 0;
	for (size_t i = service->first_task; i < service->first_task + service->task_count; i++) {
		const struct map_task *task = &map->tasks[i];
		if (task->index == index &&
		    (best == NULL || task->rank > best->rank || (task->rank == best->rank && task->id > best->id)))
			best = task;
	}
	return best != NULL ? best->address : 0;
}

static uint32_t address_as(const struct network_map *map, const struct map_service *service, struct slice name,
                           enum meaning meaning)
{
	switch (meaning) {
	case JOB_ITSELF:
		return matches(job_of(service), name) ? service->address : 0;
	case TASK_OF_JOB:
		return names_is_of_task(name, job_of(service)) ? find_task(map, service, name) : 0;
	case JOB_OR_ALIAS:
		return has_name(service, name) ? service->address : 0;
	case TASK_OF_ALIAS:
		return find_task(map, service, name);
	}
	return 0;
}

/* All networks of a client are in its own namespace, whose prefix it does not write. */
static struct slice without_namespace(const char *network)
{
	const char *tilde = strchr(network, '~');
	return slice_of(tilde != NULL ? tilde + 1 : network);
}

/* Only the first of the client's networks that has the name answers, so that a job has one address even if the client
 * shares several networks with it. An empty `network` stands for all. */
static void search(const struct network_map *map, uint32_t client, struct slice name, struct slice network,
                   enum meaning meaning, struct name_answer *answer)
{
	for (size_t i = 0; i < map->service_count && answer->count < NAMES_ADDRESSES_MAX; i++) {
		const struct map_service *service = &map->services[i];
		if (answer->count > 0 && (i == 0 || service[-1].network != service->network))
			return;
		if (table_get(&map->members, map_member_key(service->network, client), 0) == 0 ||
		    (network.size != 0 && !matches(network, without_namespace(service->network_name))))
			continue;
		uint32_t address = address_as(map, service, name, meaning);
		if (address != 0)
			answer->addresses[answer->count++] = address;
	}
}

/* Programs such as MariaDB look up each client, and must not wait for a name server that cannot know it. */
static bool is_reverse_of_range(const struct network_map *map, struct slice name)
{
	uint32_t reversed;
	size_t size = name.size - strlen(REVERSE_ZONE);
	return name.size > strlen(REVERSE_ZONE) && matches(slice_of(name.data + size), SLICE(REVERSE_ZONE)) &&
	       ipv4_parse((struct slice){name.data, size}, &reversed) &&
	       ipv4_range_has(map->range, __builtin_bswap32(reversed));
}

/* The node's server does not know which task asks, so it would take a job without a namespace for one of `default`. */
static bool would_reach_default(const struct network_map *map, uint32_t client, const char *name)
{
	const char *zone = strlen(name) > strlen(SERVICE_ZONE) ? name + strlen(name) - strlen(SERVICE_ZONE) : name;
	if (strcmp(zone, SERVICE_ZONE) != 0)
		return false;
	const char *end = memrchr(name, '.', (size_t)(zone - name));
	if (end != NULL) { /* The label before the last is a protocol, or else the job of a namespace. */
		const char *dot = memrchr(name, '.', (size_t)(end - name)), *label = dot != NULL ? dot + 1 : name;
		if (strncmp(label, "_tcp.", 5) != 0 && strncmp(label, "_udp.", 5) != 0)
			return false;
	}
	for (const struct map_service *one = map->services; one < map->services + map->service_count; one++) {
		if (table_get(&map->members, map_member_key(one->network, client), 0) != 0)
			return strchr(one->network_name, '~') != NULL;
	}
	return false;
}

static struct name_answer resolve_as(const struct network_map *map, uint32_t client, const char *name,
                                     enum meaning meaning)
{
	struct name_answer answer = {0};
	const char *dot = strrchr(name, '.');
	search(map, client, slice_of(name), SLICE(""), meaning, &answer);
	if (answer.count == 0 && dot != NULL)
		search(map, client, (struct slice){name, (size_t)(dot - name)}, slice_of(dot + 1), meaning, &answer);
	return answer;
}

/* `job run` refuses an alias that is the name of a task, but it cannot see all clashes: a client may be in the networks
 * of both jobs. */
struct name_answer names_resolve(const struct network_map *map, uint32_t client, const char *name)
{
	struct name_answer answer = resolve_as(map, client, name, TASK_OF_JOB);
	if (answer.count == 0 || resolve_as(map, client, name, JOB_ITSELF).count != 0)
		answer = resolve_as(map, client, name, JOB_OR_ALIAS);
	if (answer.count == 0)
		answer = resolve_as(map, client, name, TASK_OF_ALIAS);
	answer.foreign = answer.count == 0 && strchr(name, '.') != NULL && !is_reverse_of_range(map, slice_of(name)) &&
	                 table_get(&map->closed, client, 0) == 0 && !would_reach_default(map, client, name);
	return answer;
}

static bool starts_with(struct slice line, const char *word)
{
	size_t size = strlen(word);
	return line.size > size && memcmp(line.data, word, size) == 0 &&
	       (line.data[size] == ' ' || line.data[size] == '\t');
}

/* With ndots:0, the C library asks for `db` before it tries the host's search domains. */
void names_resolv_conf(struct slice host_file, struct buffer *out)
{
	buffer_append_string(out, "nameserver " ROUTER_GATEWAY "\n");
	for (size_t at = 0; at < host_file.size;) {
		const char *end = memchr(host_file.data + at, '\n', host_file.size - at);
		struct slice line = {host_file.data + at,
		                     (end != NULL ? (size_t)(end - host_file.data) : host_file.size) - at};
		if (starts_with(line, "search") || starts_with(line, "domain") || starts_with(line, "options"))
			buffer_format(out, "%.*s\n", SLICE_ARGS(line));
		at += line.size + 1;
	}
	buffer_append_string(out, "options ndots:0\n");
}

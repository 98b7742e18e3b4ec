/* Parses the map of a node; see map.h. */
#include "overlay/map.h"

#include "base/json.h"

#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

struct line {
	char *rest;
	bool failed;
};

bool tunnel_key_is_valid(struct slice key)
{
	for (size_t i = 0; i + 1 < key.size; i++) {
		if (key.data[i] == '\0' || strchr(BASE64, key.data[i]) == NULL)
			return false;
	}
	return key.size == TUNNEL_KEY_SIZE && key.data[key.size - 1] == '=';
}

static const char *take_word(struct line *line)
{
	char *word = line->rest;
	line->rest += strcspn(word, " ");
	line->failed = line->failed || line->rest == word;
	if (*line->rest == ' ')
		*line->rest++ = '\0';
	return word;
}

static uint64_t take_number(struct line *line, long long most)
{
	long long number = 0;
	line->failed = json_integer(slice_of(take_word(line)), 0, most, &number) != 0 || line->failed;
	return (uint64_t)number;
}

static uint16_t take_port(struct line *line)
{
	return (uint16_t)take_number(line, UINT16_MAX);
}

static uint32_t take_address(struct line *line)
{
	uint32_t address = 0;
	line->failed = !ipv4_parse(slice_of(take_word(line)), &address) || line->failed;
	return address;
}

static void parse_range(struct network_map *map, struct line *line)
{
	line->failed = !ipv4_range_parse(slice_of(take_word(line)), &map->range);
}

static void parse_self(struct network_map *map, struct line *line)
{
	map->host = take_address(line);
	map->router = take_address(line);
}

static void parse_peer(struct network_map *map, struct line *line)
{
	struct map_peer *peer = &map->peers[map->peer_count++];
	peer->router = take_address(line);
	peer->key = take_word(line);
	peer->port = take_port(line);
	peer->host = take_word(line);
	peer->name = line->rest;
	line->failed = line->failed || !tunnel_key_is_valid(slice_of(peer->key));
}

static void parse_away(struct network_map *map, struct line *line)
{
	line->failed = map->peer_count == 0;
	if (!line->failed)
		map->peers[map->peer_count - 1].away = take_number(line, INT64_MAX);
}

static void parse_service(struct network_map *map, struct line *line)
{
	struct map_service *service = &map->services[map->service_count++];
	service->network_name = take_word(line);
	if (map->service_count > 1)
		service->network = service[-1].network + (strcmp(service[-1].network_name, service->network_name) != 0);
	service->address = take_address(line);
	service->names = line->rest;
	service->first_task = map->task_count;
}

static void parse_task(struct network_map *map, struct line *line)
{
	if (map->service_count == 0) {
		line->failed = true;
		return;
	}
	struct map_service *service = &map->services[map->service_count - 1];
	struct map_task *task = &map->tasks[map->task_count++];
	service->task_count++;
	task->network = service->network;
	task->id = take_number(line, INT64_MAX);
	task->address = take_address(line);
	task->router = take_address(line);
	task->index = (uint32_t)take_number(line, UINT32_MAX);
	task->rank = (enum task_rank)take_number(line, RANK_HEALTHY);
	table_put(&map->members, map_member_key(task->network, task->address), 1);
	if (task->router == map->router)
		table_put(&map->addresses, task->id, task->address);
}

static void parse_standby(struct network_map *map, struct line *line)
{
	line->failed = map->task_count == 0;
	if (!line->failed)
		map->tasks[map->task_count - 1].standby = true;
}

static void parse_ingress(struct network_map *map, struct line *line)
{
	uint32_t router = take_address(line);
	if (router == map->router)
		map->has_ingress = true;
	else
		map->ingresses[map->ingress_count++] = router;
}

static void parse_upstream(struct network_map *map, struct line *line)
{
	struct map_upstream *upstream = &map->upstreams[map->upstream_count++];
	upstream->address = take_address(line);
	upstream->router = take_address(line);
	upstream->outer = take_port(line);
	upstream->inner = take_port(line);
}

static void parse_fixed(struct network_map *map, struct line *line)
{
	map->fixed[map->fixed_count++] = (struct map_fixed){take_address(line), map->service_count - 1};
	line->failed = line->failed || map->service_count == 0;
}

static void parse_port(struct network_map *map, struct line *line)
{
	struct map_port *port = &map->ports[map->port_count++];
	port->id = take_number(line, INT64_MAX);
	port->outer = take_port(line);
	port->inner = take_port(line);
	port->address = take_address(line);
}

static void parse_endpoint(struct network_map *map, struct line *line)
{
	struct map_port *endpoint = &map->endpoints[map->endpoint_count++];
	endpoint->outer = take_port(line);
	endpoint->address = take_address(line);
}

static void parse_unaddressed(struct network_map *map, struct line *line)
{
	table_put(&map->addresses, take_number(line, INT64_MAX), 0);
}

/* It follows the line of its task. */
static void parse_closed(struct network_map *map, struct line *line)
{
	uint32_t address = table_get(&map->addresses, take_number(line, INT64_MAX), 0);
	if (address != 0)
		table_put(&map->closed, address, 1);
}

static void parse_mtu(struct network_map *map, struct line *line)
{
	map->mtu = (uint32_t)take_number(line, MAP_MTU_MAX);
	line->failed = line->failed || map->mtu < MAP_MTU_MIN;
}

static void parse_daemon(struct network_map *map, struct line *line)
{
	map->tunnel_port = take_port(line);
	map->default_address = take_address(line);
	const char *dns = take_word(line);
	map->dns = strcmp(dns, "-") != 0 ? dns : NULL;
}

static void parse_trial(struct network_map *map, struct line *line)
{
	map->is_trial = true;
	map->stays_on_host = take_number(line, 1) == 0;
}

static const struct {
	const char *kind;
	void (*parse)(struct network_map *map, struct line *line);
} records[] = {
	{"task", parse_task},         {"service", parse_service},
	{"port", parse_port},         {"peer", parse_peer},
	{"range", parse_range},       {"self", parse_self},
	{"endpoint", parse_endpoint}, {"unaddressed", parse_unaddressed},
	{"daemon", parse_daemon},     {"mtu", parse_mtu},
	{"closed", parse_closed},     {"fixed", parse_fixed},
	{"standby", parse_standby},   {"away", parse_away},
	{"ingress", parse_ingress},   {"upstream", parse_upstream},
	{"trial", parse_trial},
};

/* Room for every line that starts with `kind`. */
static void *make_list(struct arena *arena, const char *text, const char *kind, size_t size)
{
	size_t count = 1;
	for (; text != NULL; text = strchr(text, '\n')) {
		text += *text == '\n';
		count += strncmp(text, kind, strlen(kind)) == 0;
	}
	return arena_alloc(arena, count * size);
}

int network_map_parse(struct slice text, struct network_map *ret_map, struct error *error)
{
	struct network_map map = {0};
	char *next = arena_string(&map.arena, text);
	map.peers = make_list(&map.arena, next, "peer", sizeof *map.peers);
	map.services = make_list(&map.arena, next, "service", sizeof *map.services);
	map.tasks = make_list(&map.arena, next, "task", sizeof *map.tasks);
	map.fixed = make_list(&map.arena, next, "fixed", sizeof *map.fixed);
	map.ports = make_list(&map.arena, next, "port", sizeof *map.ports);
	map.endpoints = make_list(&map.arena, next, "endpoint", sizeof *map.endpoints);
	map.upstreams = make_list(&map.arena, next, "upstream", sizeof *map.upstreams);
	map.ingresses = make_list(&map.arena, next, "ingress", sizeof *map.ingresses);
	for (size_t number = 1; *next != '\0'; number++) {
		struct line line = {next, false};
		next += strcspn(next, "\n");
		if (*next == '\n')
			*next++ = '\0';
		const char *kind = take_word(&line);
		for (size_t i = 0; i < sizeof records / sizeof *records; i++) {
			if (strcmp(kind, records[i].kind) == 0)
				records[i].parse(&map, &line);
		}
		if (line.failed) {
			network_map_finish(&map);
			return error_set(error, ERR_INVALID, "line %zu of the network map is malformed", number);
		}
	}
	*ret_map = map;
	return 0;
}

void network_map_finish(struct network_map *map)
{
	table_finish(&map->addresses);
	table_finish(&map->members);
	table_finish(&map->closed);
	arena_finish(&map->arena);
	*map = (struct network_map){0};
}

/* See own_address.h. */
#include "daemon/transport/own_address.h"

#include "base/memory.h"
#include "discovery/whole_file.h"

#include <ifaddrs.h>
#include <linux/if_addr.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FILE_SIZE_MAX (1u << 20)
#define SELF_ASSIGNED 0xA9FE /* 169.254.0.0/16 */

/* Temporary addresses exist only in prefixes of 64 bits. */
static bool share_ipv6_prefix(const struct address *left, const struct address *right)
{
	const struct sockaddr_in6 *one = (const void *)&left->storage, *other = (const void *)&right->storage;
	return left->any.sa_family == AF_INET6 && memcmp(&one->sin6_addr, &other->sin6_addr, 8) == 0;
}

static bool is_link_local(const struct address *address)
{
	const struct sockaddr_in *v4 = (const void *)&address->storage;
	return address->any.sa_family == AF_INET && ntohl(v4->sin_addr.s_addr) >> 16 == SELF_ASSIGNED;
}

/* The kernel prefers a temporary address as a source, so the lasting one beside it comes next. */
static int rank(const struct own_address *one, const struct own_address *routed)
{
	if (one->former)
		return 7;
	/* Only machines on the same link can reach a link-local address, even if it is the source of the default
	 * route. */
	if (is_link_local(&one->address) && !(one->routed && one->on_link))
		return -1;
	if (routed != NULL && one->lasting && one->address.any.sa_family == routed->address.any.sa_family &&
	    strcmp(one->interface, routed->interface) == 0)
		return one->routed ? 6 : 4 + share_ipv6_prefix(&one->address, &routed->address);
	if (one->routed)
		return 3;
	return one->lasting ? 1 + one->connected : 0;
}

const struct own_address *own_address_choose(const struct own_address *all, size_t count)
{
	const struct own_address *routed = NULL;
	const struct own_address *best = NULL;
	for (size_t i = 0; i < count; i++)
		routed = all[i].routed ? &all[i] : routed;
	for (size_t i = 0; i < count; i++)
		best = best == NULL || rank(&all[i], routed) > rank(best, routed) ? &all[i] : best;
	return best;
}

/* --- routes --- */

static bool is_same_host(const struct address *left, const struct address *right)
{
	struct address both[] = {*left, *right};
	char texts[2][ADDRESS_TEXT_SIZE];
	for (int i = 0; i < 2; i++) {
		address_simplify(&both[i]);
		address_set_port(&both[i], 0);
		address_format(&both[i], texts[i]);
	}
	return strcmp(texts[0], texts[1]) == 0;
}

bool own_address_towards(const struct address *target, struct address *ret_source)
{
	struct address source = {.size = sizeof source.storage};
	int probe = socket(target->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (probe < 0)
		return false;
	bool found = connect(probe, &target->any, target->size) == 0 &&
	             getsockname(probe, &source.any, &source.size) == 0;
	close(probe);
	address_simplify(&source);
	if (found)
		*ret_source = source;
	return found;
}

bool own_address_is_local(const struct address *address)
{
	struct address source;
	return address_is_loopback(address) ||
	       (own_address_towards(address, &source) && is_same_host(address, &source));
}

static bool mark_route_to(const char *target, struct own_address *all, size_t count)
{
	struct address choices[ADDRESS_CHOICES];
	struct address source;
	size_t choice_count = 0;
	address_resolve(target, false, choices, &choice_count, NULL); /* discovery reports a failure */
	for (size_t k = 0; k < choice_count; k++) {
		if (!own_address_towards(&choices[k], &source))
			continue;
		for (size_t i = 0; i < count; i++) {
			all[i].routed = is_same_host(&all[i].address, &source);
			all[i].on_link = is_link_local(&choices[k]);
			if (all[i].routed)
				return true;
		}
	}
	return false;
}

/* `join` is a source of discovery.h. One of Kubernetes names no host, and a pod has one interface. */
static bool mark_route(const char *join, struct own_address *all, size_t count)
{
	struct buffer text = BUFFER_EMPTY;
	struct error ignored;
	bool found = false;
	if (strncmp(join, "dns:", strlen("dns:")) == 0 && address_check(join, NULL) != 0)
		return mark_route_to(join + strlen("dns:"), all, count);
	if (strncmp(join, "file:", strlen("file:")) != 0)
		return mark_route_to(join, all, count);
	whole_file_read(join + strlen("file:"), FILE_SIZE_MAX, &text, &ignored);
	char *lines = mem_string(buffer_string(&text));
	for (char *rest = lines; rest != NULL && !found;) {
		char *line = strsep(&rest, "\n");
		line += strspn(line, " \t");
		line[strcspn(line, " \t\r#")] = '\0';
		found = mark_route_to(line, all, count);
	}
	mem_free(lines);
	buffer_finish(&text);
	return found;
}

/* --- interfaces --- */

/* Each line has the address, the interface, the prefix length, the scope and the flags, all in hex. */
static bool ipv6_lasts(const struct in6_addr *address)
{
	char digits[2 * sizeof *address + 1];
	char line[128];
	unsigned long flags = 0;
	FILE *file = fopen("/proc/net/if_inet6", "re");
	if (file == NULL)
		return true;
	for (size_t i = 0; i < sizeof *address; i++)
		snprintf(digits + 2 * i, 3, "%02x", address->s6_addr[i]);
	while (fgets(line, sizeof line, file) != NULL) {
		char *at = line + strlen(digits);
		for (int field = 0; field < 4 && strncmp(line, digits, strlen(digits)) == 0; field++)
			flags = strtoul(at, &at, 16);
	}
	fclose(file);
	return (flags & (IFA_F_TEMPORARY | IFA_F_DEPRECATED | IFA_F_DADFAILED)) == 0;
}

static bool describe(const struct ifaddrs *interface, bool ipv6, struct own_address *ret_own)
{
	struct own_address own = {.connected = (interface->ifa_flags & IFF_RUNNING) != 0};
	const struct sockaddr_in *v4 = (const void *)interface->ifa_addr;
	const struct sockaddr_in6 *v6 = (const void *)interface->ifa_addr;
	if (interface->ifa_addr == NULL || (interface->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP)
		return false;
	if (interface->ifa_addr->sa_family == AF_INET) {
		own.address.size = sizeof *v4;
		own.lasting = ntohl(v4->sin_addr.s_addr) >> 16 != SELF_ASSIGNED;
	} else if (ipv6 && interface->ifa_addr->sa_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr)) {
		own.address.size = sizeof *v6;
		own.lasting = ipv6_lasts(&v6->sin6_addr);
	} else {
		return false;
	}
	memcpy(&own.address.storage, interface->ifa_addr, own.address.size);
	snprintf(own.interface, sizeof own.interface, "%s", interface->ifa_name);
	*ret_own = own;
	return true;
}

static bool mark_former(const char *directory, struct own_address *all, size_t count)
{
	struct buffer text = BUFFER_EMPTY;
	struct address former;
	struct error ignored;
	char *path = mem_format("%s/" OWN_ADDRESS_FILE, directory);
	int code = whole_file_read(path, FILE_SIZE_MAX, &text, &ignored);
	text.size = strcspn(buffer_string(&text), "\n");
	bool known = code == 0 && address_parse(buffer_string(&text), &former);
	bool found = false;
	/* Releases up to 0.7 wrote no file, and took the first address. */
	for (size_t i = 0; i < count && !found; i++)
		found = all[i].former = known ? is_same_host(&all[i].address, &former)
		                              : code == ERR_NOT_FOUND && all[i].lasting;
	buffer_finish(&text);
	mem_free(path);
	return found;
}

bool own_address_find(const struct config *config, bool ipv6, bool is_member, struct own_address *ret_address)
{
	struct ifaddrs *interfaces = NULL;
	struct own_address *all = NULL;
	size_t count = 0;
	size_t capacity = 0;
	if (getifaddrs(&interfaces) != 0)
		return false;
	for (const struct ifaddrs *at = interfaces; at != NULL; at = at->ifa_next) {
		mem_grow(all, capacity, count + 1);
		count += describe(at, ipv6, &all[count]);
	}
	freeifaddrs(interfaces);
	bool decided = count == 0 || (is_member && mark_former(config->data_dir, all, count));
	bool routed = false;
	for (size_t i = 0; i < config->join_count && !decided && !routed; i++)
		routed = mark_route(config->join[i], all, count);
	/* Nothing is sent to these addresses, which are reserved for documentation. They select the default routes. */
	if (!decided && !is_member && config->join_count == 0)
		routed = mark_route_to("203.0.113.1:9", all, count) || mark_route_to("[3fff::1]:9", all, count);
	const struct own_address *best = own_address_choose(all, count);
	if (best != NULL) {
		*ret_address = *best;
		ret_address->routed = routed;
	}
	mem_free(all);
	return count > 0;
}

static bool took_fallback(const struct config *config)
{
	struct buffer text = BUFFER_EMPTY;
	struct error ignored;
	char *path = mem_format("%s/" OWN_ADDRESS_FILE, config->data_dir);
	bool empty = whole_file_read(path, FILE_SIZE_MAX, &text, &ignored) == 0 &&
	             strcspn(buffer_string(&text), "\n") == 0;
	buffer_finish(&text);
	mem_free(path);
	return empty && !config->outbound_only;
}

static bool may_have_other_source(const char *seed, const struct address *current)
{
	struct address target;
	struct address source;
	if (!address_parse(seed, &target))
		return true;
	return !address_is_loopback(&target) && own_address_towards(&target, &source) &&
	       !is_same_host(&source, current);
}

bool own_address_is_outdated(const struct config *config, const char *advertised, const char *const *seeds,
                             size_t count)
{
	struct address current;
	struct address listening;
	struct own_address best = {0};
	if (!took_fallback(config) || !address_parse(advertised, &current) ||
	    !address_parse(config->listen, &listening))
		return false;
	for (size_t i = 0; i < count; i++) {
		if (may_have_other_source(seeds[i], &current))
			return own_address_find(config, listening.any.sa_family == AF_INET6, false, &best) &&
			       best.routed && !is_same_host(&best.address, &current);
	}
	return false;
}

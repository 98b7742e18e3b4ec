/* Parses and formats the names that names.h describes. */
#include "daemon/dns/names.h"

#include "base/hex.h"

#include <ctype.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LABELS_MAX 5

static bool parse_address(struct slice label, struct address *ret_address)
{
	struct sockaddr_in *ipv4 = (struct sockaddr_in *)&ret_address->storage;
	struct sockaddr_in6 *ipv6 = (struct sockaddr_in6 *)&ret_address->storage;
	bool is_ipv4 = label.size == 2 * sizeof ipv4->sin_addr;
	if ((!is_ipv4 && label.size != 2 * sizeof ipv6->sin6_addr) ||
	    strspn(label.data, "0123456789abcdef") != label.size)
		return false;
	uint8_t *bytes = is_ipv4 ? (uint8_t *)&ipv4->sin_addr : ipv6->sin6_addr.s6_addr;
	ret_address->any.sa_family = is_ipv4 ? AF_INET : AF_INET6;
	for (size_t i = 0; i < label.size; i += 2)
		bytes[i / 2] = (uint8_t)strtoul((char[]){label.data[i], label.data[i + 1], '\0'}, NULL, 16);
	return true;
}

/* Returns the number of labels, or 0 if there are too many or one has a character that no job or port has in its name. */
static size_t split(const char *text, struct slice ret_labels[LABELS_MAX])
{
	for (size_t count = 0; count < LABELS_MAX;) {
		size_t size = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_-");
		if (size == 0 || (text[size] != '.' && text[size] != '\0'))
			return 0;
		ret_labels[count++] = (struct slice){text, size};
		if (text[size] == '\0')
			return count;
		text += size + 1;
	}
	return 0;
}

struct dns_name dns_name_parse(const char *text)
{
	struct dns_name name = {.kind = DNS_NAME_UNKNOWN};
	struct slice labels[LABELS_MAX];
	size_t count = split(text, labels);
	bool is_service = count > 0 && slice_is(labels[count - 1], "service");
	bool is_address = count > 0 && slice_is(labels[count - 1], "addr");
	if (count == 1 && (is_service || is_address))
		name.kind = DNS_NAME_BRANCH;
	else if (count == 2 && is_address && parse_address(labels[0], &name.address))
		name.kind = DNS_NAME_ADDRESS;
	if (count < 2 || !is_service)
		return name;
	bool has_namespace = count > 2 && !slice_is(labels[count - 3], "_tcp") && !slice_is(labels[count - 3], "_udp");
	if (has_namespace)
		name.namespace = labels[count-- - 2];
	if (count == LABELS_MAX)
		return name;
	name.job = labels[count - 2];
	bool has_protocol = count > 2 && (slice_is(labels[count - 3], "_tcp") || slice_is(labels[count - 3], "_udp"));
	if (count == 2) {
		name.kind = DNS_NAME_JOB;
	} else if (count == 3 && has_protocol) {
		name.kind = DNS_NAME_PROTOCOL;
	} else if (has_protocol && labels[0].data[0] == '_') {
		name.kind = DNS_NAME_PORT;
		name.port = (struct slice){labels[0].data + 1, labels[0].size - 1};
	}
	return name;
}

static int fold(char character)
{
	return character == '-' ? '_' : tolower((unsigned char)character);
}

bool dns_label_matches(struct slice label, const char *name)
{
	size_t at = 0;
	while (at < label.size && fold(label.data[at]) == fold(name[at]))
		at++;
	return at == label.size && name[at] == '\0';
}

void dns_name_of_address(const struct address *address, char ret_name[DNS_TARGET_SIZE])
{
	const struct sockaddr_in *ipv4 = (const struct sockaddr_in *)&address->storage;
	const struct sockaddr_in6 *ipv6 = (const struct sockaddr_in6 *)&address->storage;
	bool is_ipv4 = address->any.sa_family == AF_INET;
	const uint8_t *bytes = is_ipv4 ? (const uint8_t *)&ipv4->sin_addr : ipv6->sin6_addr.s6_addr;
	size_t size = is_ipv4 ? sizeof ipv4->sin_addr : sizeof ipv6->sin6_addr;
	hex_encode(bytes, size, ret_name);
	snprintf(ret_name + 2 * size, DNS_TARGET_SIZE - 2 * size, ".addr." DNS_ZONE);
}

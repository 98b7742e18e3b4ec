/* The state that all connections of one client share: the addresses, the token, the epoll descriptor, and objects that
 * are freed at the end of a turn. The connections themselves are in link.c. */
#include "client/link.h"

#include "base/memory.h"
#include "client/login.h"
#include "net/address.h"

#include <sys/epoll.h>

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

static int add_address(struct link_base *base, const char *text, size_t size, struct error *error)
{
	if (base->address_count == LINK_ADDRESSES_MAX)
		return error_set(error, ERR_LIMIT, "too many addresses (limit %d)", LINK_ADDRESSES_MAX);
	char *address = mem_format("%.*s", (int)size, text);
	base->addresses[base->address_count++] = address;
	return address_is_file(address) ? 0 : address_check(address, error);
}

int link_base_init(struct link_base *base, const char *addresses, const char *name, const char *token, msec silence,
                   struct error *error)
{
	int code = 0;
	*base = (struct link_base){.epoll = -1, .creator = getpid(), .silence = silence};
	TAILQ_INIT(&base->links);
	TAILQ_INIT(&base->graves);
	base->name = mem_string(name);
	base->token = mem_string(token);
	if (strlen(name) > CONNECTION_NAME_MAX)
		return error_set(error, ERR_LIMIT, "the program name is longer than %d bytes", CONNECTION_NAME_MAX);
	if (strchr(addresses, ',') == NULL || access(addresses, F_OK) == 0) {
		code = add_address(base, addresses, strlen(addresses), error);
	} else {
		for (const char *at = addresses; code == 0 && *at != '\0'; at += *at == ',') {
			size_t size = strcspn(at, ",");
			if (size != 0)
				code = add_address(base, at, size, error);
			at += size;
		}
		if (code == 0 && base->address_count == 0)
			code = error_set(error, ERR_INVALID, "\"%s\" contains no address", addresses);
	}
	if (code != 0)
		return code;
	base->epoll = epoll_create1(EPOLL_CLOEXEC);
	if (base->epoll < 0)
		return error_set(error, ERR_IO, "cannot create an epoll descriptor: %s", strerror(errno));
	return 0;
}

/* epoll forgets a socket by itself only when every copy of it is closed, and a child of the program may have one. Such a
 * child also shares the epoll set, so it must not remove what its parent still watches. */
void link_base_close(const struct link_base *base, int take_descriptor)
{
	if (getpid() == base->creator)
		epoll_ctl(base->epoll, EPOLL_CTL_DEL, take_descriptor, NULL);
	close(take_descriptor);
}

void link_base_free_buried(struct link_base *base)
{
	struct pollee *pollee;
	while ((pollee = TAILQ_FIRST(&base->graves)) != NULL) {
		TAILQ_REMOVE(&base->graves, pollee, grave);
		mem_free(pollee);
	}
}

void link_base_bury(struct link_base *base, struct pollee *take_pollee)
{
	TAILQ_INSERT_TAIL(&base->graves, take_pollee, grave);
}

void link_base_finish(struct link_base *base)
{
	link_base_free_buried(base);
	assert(TAILQ_EMPTY(&base->links));
	timers_finish(&base->timers);
	for (size_t i = 0; i < base->address_count; i++)
		mem_free(base->addresses[i]);
	mem_free(base->name);
	mem_free(base->token);
	buffer_finish(&base->encrypted);
	if (base->epoll >= 0)
		close(base->epoll);
}

/* The registry of this node's RPC services. */
#include "extension/internal.h"

bool rpc_is_name(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		char c = name.data[i];
		bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
		if (!letter && !(c >= '0' && c <= '9') && c != '_' && c != '-' && c != '.')
			return false;
	}
	return name.size > 0 && name.size <= CLUSTERD_RPC_NAME_MAX;
}

struct service_entry *services_find(const struct extensions *runtime, struct slice name)
{
	struct service_entry *service;
	HASH_FIND(hh, runtime->services, name.data, (unsigned)name.size, service);
	return service;
}

int clusterd_rpc_add_service(struct clusterd_extension *extension, const char *service, clusterd_rpc_handler *handler,
                             void *context)
{
	struct slice name = slice_of(service);
	if (!rpc_is_name(name) || handler == NULL)
		return CLUSTERD_ERR_INVALID;
	if (extension->state != EXTENSION_RUNNING)
		return CLUSTERD_ERR_CLOSED;
	if (services_find(extension->runtime, name) != NULL)
		return CLUSTERD_ERR_EXISTS;
	struct service_entry *entry = mem_zero(sizeof *entry);
	memcpy(entry->name, name.data, name.size);
	entry->owner = extension;
	entry->handler = handler;
	entry->context = context;
	HASH_ADD(hh, extension->runtime->services, name[0], (unsigned)name.size, entry);
	return 0;
}

int clusterd_rpc_remove_service(struct clusterd_extension *extension, const char *service)
{
	struct service_entry *entry = services_find(extension->runtime, slice_of(service));
	if (entry == NULL || entry->owner != extension)
		return CLUSTERD_ERR_NOT_FOUND;
	HASH_DELETE(hh, extension->runtime->services, entry);
	mem_free(entry);
	return 0;
}

void services_remove_all(struct clusterd_extension *extension)
{
	struct service_entry *entry = extension->runtime->services;
	while (entry != NULL) {
		struct service_entry *next = entry->hh.next;
		if (entry->owner == extension)
			clusterd_rpc_remove_service(extension, entry->name);
		entry = next;
	}
}

/* The setting `secrets` of a process or job, and the limits on users' secrets. */
#ifndef CLUSTERD_WORKFLOW_SECRET_USE_H
#define CLUSTERD_WORKFLOW_SECRET_USE_H

#include "base/slice.h"
#include "records/namespace.h"

#include <stdint.h>

#define USER_SECRET_NAME_MAX 128
#define USER_SECRET_NAME_RULE "1 to 128 letters, digits, '_', '-' and '.', and does not start with '-' or '.'"
#define USER_SECRET_SIZE_MIN 4 /* bytes; masking a shorter value would ruin ordinary output */
#define USER_SECRET_SIZE_MAX 32768
#define USER_SECRETS_MAX 1000 /* The most secrets that one namespace can have. */
#define SECRET_USES_MAX 32    /* The most secrets that one process or job can use. */

struct secret_use {
	struct slice variable;
	struct slice name;
};

struct secret_uses {
	const struct secret_use *items;
	uint32_t count;
};

static inline bool user_secret_name_is_valid(struct slice name)
{
	name = name_short(name);
	for (size_t i = 0; i < name.size; i++) {
		char c = name.data[i];
		bool word = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
		if (!word && (i == 0 || (c != '-' && c != '.')))
			return false;
	}
	return name.size > 0 && name.size <= USER_SECRET_NAME_MAX;
}

/* The ingress keeps its keys and certificates among the secrets, under names that no setting accepts. */
#define INGRESS_SECRET_PREFIX "ingress:"
#define INGRESS_SECRET_NAME_MAX 512
/* Only `admin` can store those. One of this kind, followed by JOB@VERSION, exempts that version from sandbox-strict. */
#define INGRESS_APPROVAL "approved:"

static inline bool is_ingress_secret(struct slice name)
{
	size_t size = sizeof INGRESS_SECRET_PREFIX - 1;
	for (size_t i = 0; i < name.size; i++) {
		if (name.data[i] <= ' ' || name.data[i] > '~')
			return false;
	}
	return name.size > size && name.size <= INGRESS_SECRET_NAME_MAX &&
	       slice_is((struct slice){name.data, size}, INGRESS_SECRET_PREFIX);
}

#endif

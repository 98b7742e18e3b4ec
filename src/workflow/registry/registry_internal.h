/* The registry's data structures, private to registry.c and forgotten.c. */
#ifndef CLUSTERD_WORKFLOW_REGISTRY_INTERNAL_H
#define CLUSTERD_WORKFLOW_REGISTRY_INTERNAL_H

#include "base/word_hash.h"
#include "records/namespace.h"
#include "workflow/registry/unit.h"

#include <uthash.h>

/* Each call looks up its process several times, and uthash's own function costs more than the rest of a lookup. */
#undef HASH_FUNCTION
#define HASH_FUNCTION(key, size, hash) ((hash) = short_hash(key, size))

/* All versions of one name: version v is versions[v − 1]. */
struct named {
	UT_hash_handle hh;
	struct slice name;
	const struct definition **versions;
	size_t count;
	size_t capacity;
	struct known_overrides *overrides; /* by key, in the order of their numbers */
	uint32_t overrides_since;          /* `since` of the last unit that added one */
	struct derived *derived;
	struct step_job *step_jobs;
	struct arena step_job_arena;
};

/* Made when it is first looked for. */
struct step_job {
	UT_hash_handle hh;
	uint32_t key[2]; /* the version, and the index in `memory` */
	const struct definition *definition;
};

struct known_overrides {
	UT_hash_handle hh;
	const struct overrides *overrides;
};

/* A version of a process with the settings of a `with`; made when it is first looked for. */
struct derived {
	UT_hash_handle hh;
	struct definition definition;
};

struct registry {
	struct named *names;
	struct unit *units;            /* the last one first */
	struct unit *released;         /* owns the released builds, and the names of projects */
	struct unit *to_free;          /* the rest of their units, until registry_free_released */
	struct registry *forgotten;    /* This list has the definitions of deleted namespaces; see forgotten.h. */
	char prefix[NAME_PREFIX_SIZE]; /* A member of that list has the prefix of its namespace. */
	uint32_t since;
	bool is_loading; /* in registry_load_unit */
	bool is_local;   /* This is set in registry_register_at, whose units no catalog keeps. */
};

#endif

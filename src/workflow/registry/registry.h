/* All definitions of a catalog. Registering is a pure function of what is there and of the sources, so that every node and
 * every restart gets the same versions: a restart registers the stored units again, in order. */
#ifndef CLUSTERD_WORKFLOW_REGISTRY_H
#define CLUSTERD_WORKFLOW_REGISTRY_H

#include "records/version.h"
#include "workflow/definitions/definition.h"

struct registry;

struct source_file {
	struct slice path; /* as the user named it: for diagnostics; attachments are relative to its directory */
	struct slice text;
	/* These two are those of the unit's namespace (records/namespace.h). Only its first file needs them. */
	struct slice prefix, person;
};

/* A file that travels with a definition. */
struct attachment {
	struct slice path; /* as `files` names it */
	struct slice hash; /* 32 hex digits */
	struct slice content; /* needed only of a template */
};

#define REGISTRY_SOURCE_SIZE_MAX (1u << 20) /* of all files of one unit */

struct registered {
	const struct definition *definition;
	bool is_new; /* false: the same content was there; the definition that exists */
};

struct unit;

struct registration {
	struct registered *entries; /* in the order of declaration, file by file; released by registration_finish */
	uint32_t count;
	uint32_t new_count;
	struct unit *unit;          /* of a dry run: holds the new definitions. The registry's own */
};

int registry_create(struct registry **ret_registry);
void registry_destroy(struct registry *registry); /* and all definitions */

/* Parses, checks and compiles files together (a unit): names declared in them bind to one another, others to the newest
 * version there is or the one that is named. All or nothing. On ERR_INVALID, `diagnostics` (may be NULL) has all errors,
 * rendered with file:line:column, the line, a caret and a hint, and warnings; on success only warnings.
 * With `dry_run` nothing is changed: ret_registration then has the definitions as they would be, and they live as long as
 * the registration.
 * ERR_LIMIT: larger than REGISTRY_SOURCE_SIZE_MAX. */
int registry_register(struct registry *registry, const struct source_file *files, size_t file_count,
                      const struct attachment *attachments, size_t attachment_count, bool dry_run,
                      struct registration *ret_registration, struct buffer *diagnostics, struct error *error);
/* The same for a cluster that runs `version` of the state machine: what a later version introduced is an error. */
int registry_register_at(struct registry *registry, uint64_t version, const struct source_file *files, size_t file_count,
                         const struct attachment *attachments, size_t attachment_count, bool dry_run,
                         struct registration *ret_registration, struct buffer *diagnostics, struct error *error);
/* The same for a unit that is stored. It may have mistakes that have become errors since it was registered. */
int registry_load_unit(struct registry *registry, uint64_t version, enum registrar registrar,
                       const struct source_file *files, size_t file_count, const struct attachment *attachments,
                       size_t attachment_count, struct registration *ret_registration, struct buffer *diagnostics,
                       struct error *error);
void registration_finish(struct registration *registration);

/* The state machine version that the registered units need; 0: any. */
uint32_t registry_since(const struct registry *registry);
/* Visits the newest version of each name, in the order in which the names were first registered. */
void registry_each_newest(const struct registry *registry, void (*each)(void *context, const struct definition *newest),
                          void *context);
/* version 0: the newest. NULL: none. Definitions live as long as the registry. */
const struct definition *registry_find(const struct registry *registry, struct slice name, uint32_t version);
/* The newest version of an atomic process that can be called in place of this one: its parameters and its result are the same. */
const struct definition *registry_newest_of(const struct registry *registry, const struct definition *process);
/* The definition that runs a call: the newest version if `newest` or `@latest` asks for it, with the settings of `with`.
 * `options` may be NULL. See definition_version for its version. */
const struct definition *registry_resolve_call(const struct registry *registry, const struct definition *process,
                                               const struct call_options *options, bool newest);
/* Only applies `with`, to the given version. */
const struct definition *registry_override(const struct registry *registry, const struct definition *process,
                                           const struct call_options *options);
/* Finds the newest version that a worker has declared in the same way as `definition`, or returns NULL. */
const struct definition *registry_find_declared(const struct registry *registry, const struct definition *definition);
/* Like registry_find, but also finds the definitions that these two functions return. */
const struct definition *registry_find_for_call(const struct registry *registry, struct slice name, uint32_t version);
/* The job that runs this attempt (1, 2, …) of a process with resources; see step_job.h. */
const struct definition *registry_step_job(const struct registry *registry, const struct definition *process, uint32_t attempt);
/* The nearest name in the same namespace by edit distance, for "did you mean"; empty when none is near. */
struct slice registry_nearest(const struct registry *registry, struct slice name);

/* The attachments that files ask for with `files = […]`, without checking anything else: what a client has to send.
 * Paths are appended to `ret_paths`, each ended by a NUL. ERR_INVALID with diagnostics when a file cannot be parsed. */
int registry_attachments(const struct source_file *files, size_t file_count, struct buffer *ret_paths,
                         struct buffer *diagnostics, struct error *error);

#endif

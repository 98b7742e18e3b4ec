/* Reads and writes the builds of worker jobs, the build of each instance, and the job versions whose files have been
 * released. The slices of a row are valid only during the callback. Functions return 0 or an ERR_ unless they say more. */
#ifndef CLUSTERD_CATALOG_BUILDS_H
#define CLUSTERD_CATALOG_BUILDS_H

#include "catalog/catalog.h"
#include "catalog/tables/columns.h"

/* clang-format off */
#define BUILD_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, job, name) \
	NEXT(uint32_t, build, number) \
	NEXT(struct slice, state, name) \
	NEXT(msec, created_ms, number) \
	NEXT(msec, promoted_ms, optional) \
	NEXT(uint64_t, promoted, optional) \
	NEXT(uint64_t, checked, optional) \
	NEXT(struct slice, check_state, text) \
	NEXT(struct slice, check_report, text) \
	NEXT(struct slice, declaration, text) \
	NEXT(struct slice, commit_id, text) \
	NEXT(struct slice, author, text) \
	NEXT(struct slice, move, text) \
	NEXT(struct slice, env, text) \
	NEXT(bool, reverted, number) \
	NEXT(bool, crashed, optional)
struct catalog_build { ROW_MEMBERS(BUILD_COLUMNS) };
/* clang-format on */

/* The columns of pi_instance that say where it runs. */
struct catalog_binding {
	uint64_t instance;
	struct slice workflow; /* only from catalog_bindings_open */
	struct slice job;      /* no data: it has no build */
	uint32_t build;
	uint32_t refused_build;
	struct slice refusal; /* only written */
	uint32_t move_to;
};

typedef void catalog_binding_found(void *context, const struct catalog_binding *binding);

int catalog_build_put(struct catalog *catalog, const struct catalog_build *row);
/* Visits those that are not released, in the order of their promotions. */
int catalog_builds(struct catalog *catalog, int (*each)(void *context, const struct catalog_build *build),
                   void *context);
/* Returns 1 if an unfinished or failed instance has this build, and 0 if none has. */
int catalog_build_is_used(struct catalog *catalog, struct slice job, uint32_t build);

int catalog_binding_put(struct catalog *catalog, const struct catalog_binding *binding);
int catalog_binding_read(struct catalog *catalog, uint64_t instance, catalog_binding_found *found, void *context);
/* Returns 1 if a signal that arrived after this position is queued for the instance, and 0 if none is. */
int catalog_has_signals(struct catalog *catalog, uint64_t instance, uint64_t after, bool ignores_events);
/* Visits up to `limit` unfinished instances after an id, in order. Returns their number. */
int catalog_bindings_open(struct catalog *catalog, uint64_t after, int limit, catalog_binding_found *found,
                          void *context);
/* Unfinished instances are grouped by their workflow, its version and their worker job, which may have no data. Advances
 * `group`, which begins empty, to the next one that is wanted. Returns 1, 0 at the end, or an ERR_. */
typedef bool catalog_group_wanted(void *context, struct slice workflow, uint32_t version, struct slice job);
int catalog_next_open_group(struct catalog *catalog, struct buffer *group, catalog_group_wanted *wanted, void *context);
/* Returns how many ids it has stored, or an ERR_. */
int catalog_open_in_group(struct catalog *catalog, struct slice group, uint64_t after, uint64_t *ret_ids, int limit);

/* Marks a version as released, and deletes the files that only released versions have. */
int catalog_version_release(struct catalog *catalog, struct slice name, uint32_t version);
int catalog_version_is_released(struct catalog *catalog, struct slice name, uint32_t version); /* 1 or 0 */
int catalog_version_restore(struct catalog *catalog, struct slice name, uint32_t version);     /* removes the mark */
/* The table reverted_version; see coordinator/state/jobs/good_versions.h. */
int catalog_version_set_reverted(struct catalog *catalog, struct slice name, uint32_t version, bool reverted);
int catalog_version_is_reverted(struct catalog *catalog, struct slice name, uint32_t version); /* 1 or 0 */
/* Records which build runs this version of a plain task. */
int catalog_task_build_put(struct catalog *catalog, struct slice task, uint32_t version, struct slice job,
                           uint32_t build);

#endif

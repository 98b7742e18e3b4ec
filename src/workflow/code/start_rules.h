/* What a declaration says about the starts of a workflow: its flow control, the events that start it, and the handler that
 * its failure starts. The rules of a workflow's newest version apply to all its instances. */
#ifndef CLUSTERD_WORKFLOW_CODE_START_RULES_H
#define CLUSTERD_WORKFLOW_CODE_START_RULES_H

#include "base/arena.h"
#include "workflow/definitions/definition.h"

#define DEBOUNCES_BY_DEFAULT 10 /* The longest delay of a debounced start is this many times its debounce. */

enum when_busy { WHEN_BUSY_WAIT, WHEN_BUSY_SKIP, WHEN_BUSY_REPLACE };

struct start_rules {
	bool has_flow;
	struct process_settings limits; /* Only the concurrency, the rate and `limit_by` are set. */
	msec debounce, debounce_max;
	enum when_busy when_busy;
	struct slice on_failure; /* This name and those of the events lack the prefix of the namespace. */
	struct slice *events;
	uint32_t event_count;
};

/* Sets the rules of a definition from the members `flow`, `on_failure` and `on`, unless none of them is given. */
int start_rules_read(struct arena *arena, struct slice flow, struct slice on_failure, struct slice on,
                     struct definition *definition, struct error *error);
void start_rules_print(const struct start_rules *rules, struct buffer *out);
/* Equal rules have the same hash. NULL stands for no rules. */
uint64_t start_rules_hash(const struct start_rules *rules);
/* ERR_DENIED if the handler or an event of a definition is outside the patterns. */
int start_rules_check_scope(const struct definition *definition, struct slice prefix, struct slice patterns,
                            struct error *error);
/* ERR_INVALID unless `handler`, which may be NULL, can be started for every failure of `definition`. */
int start_rules_check_handler(uint64_t version, const struct definition *definition, const struct definition *handler,
                              struct error *error);
/* Appends the arguments of a workflow that the cluster starts. It gets those members of `offered` that it declares. If
 * they do not fit, `out` has them unchecked. */
int start_rules_select_args(uint64_t version, const struct definition *workflow, struct slice offered,
                            struct buffer *out, struct error *error);

#endif

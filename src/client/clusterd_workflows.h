/* libclusterd: starting workflows in a queue, after a delay or with a signal, and deleting them. The conventions of
 * clusterd.h, which has the other functions for workflows, apply. */
#ifndef CLUSTERD_WORKFLOWS_H
#define CLUSTERD_WORKFLOWS_H

#include <clusterd.h>

#ifdef __cplusplus
extern "C" {
#endif

struct clusterd_start_options {
	size_t size;
	const char *key; /* as for clusterd_workflow_start */
	int reuse_key;   /* not 0: a new instance takes the key of one that has finished or is cleaning up */
	int priority;    /* from -1000 to 1000 */
	const char
		*queue; /* instances with the same queue run one at a time, in the order of their starts; NULL: none */
	uint64_t at_ms; /* it does not begin before this time, in milliseconds since 1970; 0: none */
	uint64_t delay_ms; /* or before this much time has passed */
	/* Not NULL: this signal is sent, in the same atomic request, to the unfinished instance with `key`, or else to a new
	 * one. Its key and value are as for clusterd_workflow_signal. */
	const char *signal;
	const char *signal_key;
	const char *signal_value;
	uint64_t version;   /* of the workflow; 0: the newest */
	const char *labels; /* a JSON object of strings; NULL: none */
};
#define CLUSTERD_START_OPTIONS \
	{sizeof(struct clusterd_start_options), NULL, 0, 0, NULL, 0, 0, NULL, NULL, NULL, 0, NULL}

/* Like clusterd_workflow_start. Initialize `options` with CLUSTERD_START_OPTIONS. */
int clusterd_workflow_start_with(struct clusterd_client *client, const char *workflow, const char *arguments,
                                 const struct clusterd_start_options *options, uint64_t *ret_instance, int timeout_ms,
                                 struct clusterd_error *error);
struct clusterd_request *clusterd_workflow_start_with_begin(struct clusterd_client *client, const char *workflow,
                                                            const char *arguments,
                                                            const struct clusterd_start_options *options,
                                                            int timeout_ms, clusterd_done *done, void *context);
/* Like clusterd_workflow_cancel_begin, but a repeated request with the same `idempotency_key` has no second effect. */
struct clusterd_request *clusterd_workflow_cancel_once_begin(struct clusterd_client *client, uint64_t instance,
                                                             const char *idempotency_key, int timeout_ms,
                                                             clusterd_done *done, void *context);
/* Deletes a finished instance with its calls and history, and frees its key. CLUSTERD_ERR_CONFLICT: it has not finished. */
int clusterd_workflow_delete(struct clusterd_client *client, uint64_t instance, int timeout_ms,
                             struct clusterd_error *error);
struct clusterd_request *clusterd_workflow_delete_begin(struct clusterd_client *client, uint64_t instance,
                                                        int timeout_ms, clusterd_done *done, void *context);

/* A start, a signal or a cancellation can succeed with a warning, for example that the cancellation stays pending. The
 * blocking functions then return 0 and leave the warning in `error`, with the code 0; its text is empty if there is none.
 * This does the same for the reply to a `_begin` function, and returns whether there is one. `ret_warning` may be NULL. */
bool clusterd_reply_warning(const struct clusterd_reply *reply, struct clusterd_error *ret_warning);

#ifdef __cplusplus
}
#endif

#endif

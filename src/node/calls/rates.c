/* Lets a new leader continue the rate windows of its predecessors. The catalog has the recent starts of each process name,
 * and of each group of runs, and they are read when the first such call is seen. */
#include "node/calls/internal.h"

#include "catalog/tables/control.h"
#include "coordinator/state/instances/call_limits.h"

struct rate_loader {
	struct dispatch *dispatch;
	const struct definition *process;
	const struct run_limits *run; /* NULL: the limits are those of the process */
	msec now;                     /* on the dispatcher's monotonic clock */
	msec log_time;                /* the same moment on the clock of the log's timestamps */
};

static void start_loaded(void *context, uint64_t value, msec time)
{
	const struct rate_loader *loader = context;
	msec start = loader->now - (loader->log_time - msec_earlier(time, loader->log_time));
	if (loader->run != NULL)
		dispatch_note_run_start(loader->dispatch, loader->process, loader->run, value, start);
	else
		dispatch_note_start(loader->dispatch, loader->process, value, start);
}

void rates_load(struct node *node, const struct call *call)
{
	struct dispatch *dispatch = node->calls->dispatch;
	const struct definition *process = call->process;
	struct run_limits run;
	bool is_run = call_run_limits(call, &run);
	const struct process_settings *settings = is_run ? &run.settings
	                                                 : &machine_limiting_version(node->machine, process)->settings;
	if (settings->rate_count == 0 ||
	    (is_run ? dispatch_has_run_starts(dispatch, process, &run) : dispatch_has_starts(dispatch, process)))
		return;
	struct rate_loader loader = {dispatch, process, is_run ? &run : NULL, node->host->clock.now(node->context),
	                             node_time(node)};
	struct error error = {0};
	int code = catalog_rate_starts(node->catalog, is_run ? slice_of(run.group) : process->name,
	                               is_run || settings->limit_by.size != 0, loader.log_time - settings->rate_period,
	                               start_loaded, &loader);
	if (code != 0) {
		error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
}

void node_calls_count_start(struct node *node, const struct call *call)
{
	const struct process_settings *settings = &machine_limiting_version(node->machine, call->process)->settings;
	msec now = node->host->clock.now(node->context);
	struct run_limits run;
	rates_load(node, call);
	if (call_run_limits(call, &run))
		dispatch_note_run_start(node->calls->dispatch, call->process, &run, run.value, now);
	else
		dispatch_note_start(node->calls->dispatch, call->process, limit_value(settings, text_slice(call->args)),
		                    now);
}

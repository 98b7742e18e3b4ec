/* See lookahead.h. */
#include "coordinator/state/instances/lookahead.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "coordinator/state/cluster/stored_files.h"
#include "coordinator/state/instances/internal.h"
#include "workflow/code/signature.h"
#include "workflow/engine/outlook.h"

#include <assert.h>

#define CALLS_MAX 500000U /* A pass looks at no more calls. The rest then count as calls that must run. */

struct open {
	uint32_t ref;
	const struct definition *process;
	struct text *args;
	bool is_settled;           /* The leader has looked this call up, so it gets only an assumed result. */
	struct text *value;        /* This is the result, if there is one. */
	struct step_result source; /* The result has this row. */
};

struct lookahead {
	uint64_t instance;
	struct buffer saved; /* This is the state from which each pass begins. */
	struct open *calls;  /* The real calls come first, and last through all passes. */
	size_t count, capacity, real_count, next;
	struct instance *engine; /* It is NULL between passes. */
	struct reuse_search search;
	struct name_map needed;
	struct name_map awaited; /* These files are needed or in doubt. */
	struct name_map deleted; /* These are the deleted files in the results that were found. */
	struct name_map cleared; /* The pass has used the results with these sources. */
	bool finds_doubts;       /* All needed files are known. */
	bool has_found_more, has_given_up;
};

void lookahead_list_deleted(struct machine *machine, const struct definition *process, const struct step_result *row,
                            struct slice value, msec now, struct file_ids *out)
{
	struct file_ids files = {0};
	if (catalog_files_are_released(machine->catalog, row->instance) == 1 ||
	    catalog_files_are_released(machine->catalog, row->source_instance) == 1)
		file_ids_add_mentions(&files, value);
	else
		file_ids_add_values(&files, required_result_files(process), value);
	for (size_t i = 0; i < files.count; i++) {
		struct slice hash = slice_of(files.all[i].hash);
		struct stored_file file;
		if (catalog_stored_file_read(machine->catalog, hash, &file) == 0 &&
		    (file.state.size == 0 || slice_is(file.state, STORED_FORGOTTEN) ||
		     stored_file_has_expired(&file, now)))
			file_ids_add_hash(out, hash, FILE_SIZE_UNKNOWN);
	}
	file_ids_unique(out);
	file_ids_finish(&files);
}

static bool mentions_any(struct slice text, const struct name_map *hashes)
{
	struct file_mention mention;
	for (mention.end = NULL; file_mention_next(text, &mention);) {
		if (name_map_get(hashes, slice_of(mention.hash)) != NULL)
			return true;
	}
	return false;
}

static void await_files(void *context, struct slice text)
{
	struct lookahead *lookahead = context;
	struct file_mention mention;
	for (mention.end = NULL; file_mention_next(text, &mention);) {
		struct slice hash = slice_of(mention.hash);
		if (name_map_get(&lookahead->deleted, hash) == NULL ||
		    !name_map_add(&lookahead->awaited, hash, lookahead))
			continue;
		lookahead->has_found_more = true;
		if (!lookahead->finds_doubts)
			name_map_add(&lookahead->needed, hash, lookahead);
	}
}

static void add_call(struct lookahead *lookahead, struct open call)
{
	mem_grow(lookahead->calls, lookahead->capacity, lookahead->count + 1);
	lookahead->calls[lookahead->count++] = call;
}

static void drop_calls(struct lookahead *lookahead, size_t kept)
{
	while (lookahead->count > kept) {
		text_release(lookahead->calls[--lookahead->count].args);
		text_release(lookahead->calls[lookahead->count].value);
	}
}

struct lookahead *lookahead_create(struct machine *machine, uint64_t instance)
{
	struct running *running = machine_find(machine, instance);
	if (running == NULL || running->workflow->program == NULL || running->failing ||
	    running_need_engine(machine, running, &(struct error){0}) != 0 || running->pending ||
	    instance_state(running->engine) != INSTANCE_RUNNING)
		return NULL;
	struct lookahead *lookahead = mem_zero(sizeof *lookahead);
	lookahead->instance = instance;
	instance_save(running->engine, &lookahead->saved);
	for (const struct call *call = running->calls; call != NULL; call = call->next) {
		if (call->kind != INSTANCE_CALL_PROCESS || call->state >= CALL_DONE)
			continue;
		/* A call beyond the window of its queue has not been looked up yet. */
		bool is_settled = call->state != CALL_READY || call->looked_up || call->attempts != 0;
		add_call(lookahead,
		         (struct open){call->ref, call->process, text_hold(call->args), .is_settled = is_settled});
	}
	lookahead->real_count = lookahead->count;
	return lookahead;
}

void lookahead_assume(struct lookahead *lookahead, uint32_t ref, const struct step_result *row, struct text *value)
{
	assert(lookahead->engine == NULL);
	for (struct open *call = lookahead->calls; call < lookahead->calls + lookahead->count; call++) {
		if (call->ref == ref)
			*call = (struct open){ref, call->process, call->args, true, text_hold(value), *row};
	}
}

static bool begin_pass(struct lookahead *lookahead, const struct running *running)
{
	reuse_search_finish(&lookahead->search);
	name_map_finish(&lookahead->cleared);
	lookahead->search = (struct reuse_search){0};
	lookahead->cleared = (struct name_map){0};
	lookahead->next = 0;
	lookahead->has_found_more = false;
	for (struct open *call = lookahead->calls; call < lookahead->calls + lookahead->count; call++) {
		if (call->is_settled && call->value != NULL)
			reuse_search_claim(&lookahead->search, &call->source);
	}
	return instance_restore(running->workflow, &running->limits, buffer_slice(&lookahead->saved),
	                        &lookahead->engine, &(struct error){0}) == 0;
}

static void look_up(struct lookahead *lookahead, struct machine *machine, struct running *running, struct open *open,
                    msec now)
{
	reuse_options_of(machine, running);
	struct running owner = *running;
	const struct call call = {.owner = &owner, .ref = open->ref, .process = open->process, .args = open->args};
	struct step_key key;
	owner.engine = lookahead->engine;
	text_release(open->value);
	open->value = NULL;
	/* Only the disk can tell whether a result with a Path is still valid, so its step may have to run. */
	if (!shape_has_path(call.process->result_files) && reuse_is_wanted(machine, &call) &&
	    reuse_key_now(machine, &call, &key))
		reuse_search(&lookahead->search, machine, &call, &key, now, &open->source, &open->value);
}

#define SOURCE_OF(row) ((struct slice){(const char *)(const uint64_t[]){(row)->source_instance, (row)->source_ref}, 16})

/* A race may end otherwise in the instance, so nothing is known after a call has been stopped. */
static void give_result(struct lookahead *lookahead, struct machine *machine, const struct running *running,
                        const struct open open)
{
	struct instance_step step;
	name_map_add(&lookahead->cleared, SOURCE_OF(&open.source), lookahead);
	instance_post(lookahead->engine, open.ref, open.value);
	instance_set_each_allowance(lookahead->engine, true);
	instance_reduce(lookahead->engine, &step);
	lookahead->has_given_up = step.stop_count != 0 ||
	                          (step.state != INSTANCE_RUNNING && step.state != INSTANCE_COMPLETED);
	for (const struct instance_call *call = step.calls; call < step.calls + step.call_count; call++) {
		if (call->kind == INSTANCE_CALL_PROCESS)
			add_call(lookahead, (struct open){call->ref,
			                                  registry_resolve_call(machine->registry, call->process,
			                                                        call->options, running->renewed),
			                                  .args = text_hold(call->args)});
	}
}

static void take_call(struct lookahead *lookahead, struct machine *machine, struct running *running, msec now)
{
	struct open *open = &lookahead->calls[lookahead->next++];
	struct file_ids deleted = {0};
	if (!open->is_settled && lookahead->next <= CALLS_MAX)
		look_up(lookahead, machine, running, open, now);
	if (open->value == NULL)
		return;
	lookahead_list_deleted(machine, open->process, &open->source, text_slice(open->value), now, &deleted);
	for (size_t i = 0; i < deleted.count; i++)
		name_map_add(&lookahead->deleted, slice_of(deleted.all[i].hash), lookahead);
	file_ids_finish(&deleted);
	if (!mentions_any(text_slice(open->value), &lookahead->awaited))
		give_result(lookahead, machine, running, *open);
}

/* Returns whether another pass must follow. */
static bool end_pass(struct lookahead *lookahead)
{
	for (const struct open *call = lookahead->calls; call < lookahead->calls + lookahead->count; call++) {
		if (instance_call_open(lookahead->engine, call->ref))
			await_files(lookahead, text_slice(call->args));
	}
	if (instance_state(lookahead->engine) == INSTANCE_COMPLETED) {
		struct text *result = instance_result(lookahead->engine);
		await_files(lookahead, text_slice(result));
		text_release(result);
	} else if (lookahead->finds_doubts || !lookahead->has_found_more) {
		lookahead->finds_doubts = true;
		outlook_of_values(lookahead->engine, await_files, lookahead);
	}
	instance_destroy(lookahead->engine);
	lookahead->engine = NULL;
	drop_calls(lookahead, lookahead->real_count);
	return lookahead->has_found_more;
}

bool lookahead_advance(struct lookahead *lookahead, struct machine *machine, msec now)
{
	struct running *running = machine_find(machine, lookahead->instance);
	if (running == NULL || (lookahead->engine == NULL && !begin_pass(lookahead, running)))
		lookahead->has_given_up = true;
	else if (lookahead->next < lookahead->count)
		take_call(lookahead, machine, running, now);
	else
		return end_pass(lookahead);
	return !lookahead->has_given_up;
}

enum content_need lookahead_need(const struct lookahead *lookahead, struct slice value)
{
	if (lookahead == NULL || lookahead->has_given_up || mentions_any(value, &lookahead->needed))
		return CONTENT_NEEDED;
	return mentions_any(value, &lookahead->awaited) ? CONTENT_IN_DOUBT : CONTENT_UNNEEDED;
}

bool lookahead_has_cleared(const struct lookahead *lookahead, uint64_t instance, const struct step_result *row)
{
	return lookahead != NULL && lookahead->instance == instance && !lookahead->has_given_up &&
	       name_map_get(&lookahead->cleared, SOURCE_OF(row)) != NULL;
}

void lookahead_destroy(struct lookahead *lookahead)
{
	if (lookahead == NULL)
		return;
	drop_calls(lookahead, 0);
	mem_free(lookahead->calls);
	instance_destroy(lookahead->engine);
	buffer_finish(&lookahead->saved);
	reuse_search_finish(&lookahead->search);
	name_map_finish(&lookahead->needed);
	name_map_finish(&lookahead->awaited);
	name_map_finish(&lookahead->deleted);
	name_map_finish(&lookahead->cleared);
	mem_free(lookahead);
}

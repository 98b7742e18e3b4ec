/* See bulk_run.h. The instances of a page before `handled` have been reported, and those before `sent` have had their
 * request. */
#include "queries/bulk_run.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "queries/instance_statements.h"
#include "queries/request_builder.h"

#include <assert.h>

static size_t prepare_query(struct bulk_run *run, const struct instance_filter *filter, const char *columns,
                            uint32_t row_limit)
{
	struct arena *arena = &run->request_arena;
	struct instance_query query;
	if (instance_query_build(filter, columns, &query, &run->operation.refusal) != 0)
		return 0;
	Clusterd__Wire__Query *body = arena_alloc(arena, sizeof *body);
	body->sql = arena_string(arena, slice_of(query.sql));
	body->parameters = arena_alloc(arena, sizeof query.parameters);
	for (; body->n_parameters < query.parameter_count; body->n_parameters++)
		body->parameters[body->n_parameters] = arena_string(arena,
		                                                    slice_of(query.parameters[body->n_parameters]));
	body->row_limit = row_limit;
	instance_query_finish(&query);
	run->operation.requests[0] = *REQUEST_WITH(query, body);
	return 1;
}

/* The query has one row more than the page, so that the response tells whether another page follows. */
static size_t prepare_page(struct bulk_run *run)
{
	uint32_t size = run->left < run->page_size ? (uint32_t)run->left : run->page_size;
	struct instance_filter filter = action_filter_of_pass(&run->filter, run->pass);
	filter.form = LIST_OLDEST_FIRST;
	filter.limit = size + 1;
	return prepare_query(run, &filter, run->asks_functions ? SQL_ID_AND_IS_FUNCTION : "id", size);
}

/* If no parent awaits an instance of the page, all can end in any order. Their requests can then be in progress together,
 * and share the writes of the log. */
static size_t prepare_count_of_awaited(struct bulk_run *run)
{
	struct instance_filter filter = action_filter_of_pass(&run->filter, run->pass);
	filter.form = COUNT_ALL;
	filter.only |= ONLY_AWAITED;
	filter.before_id = run->page[run->count - 1].id + 1;
	return prepare_query(run, &filter, "", 1);
}

/* A refusal is no failure if the instance has changed since its page was read, perhaps by the action on its parent. */
static size_t prepare_check(struct bulk_run *run)
{
	struct instance_filter filter = run->filter;
	filter.form = LIST_OLDEST_FIRST;
	filter.limit = 1;
	filter.after_id = run->page[run->handled].id - 1;
	filter.before_id = run->page[run->sent - 1].id + 1;
	run->step = CHECKS_REFUSAL;
	return prepare_query(run, &filter, "id", 1);
}

static size_t prepare_actions(struct bulk_run *run)
{
	size_t count = 0;
	for (; count < (run->together ? run->operation.requests_max : 1) && run->sent < run->count; count++) {
		const struct action_outcome *outcome = &run->page[run->sent++];
		Clusterd__Wire__Request *request = &run->operation.requests[count];
		clusterd__wire__request__init(request);
		action_prepare(run->action, &run->options, outcome->id, &run->request_arena, request);
		if (outcome->asks) /* The body of this request is that of a signal. */
			request->body_case = CLUSTERD__WIRE__REQUEST__BODY_ASK;
	}
	run->operation.payload = run->options.value;
	return count;
}

static size_t continue_page(struct bulk_run *run)
{
	while (run->handled < run->sent && run->page[run->handled].kind != ACTION_OPEN) {
		run->left -= run->left > 0;
		run->filter.after_id = run->page[run->handled].id;
		run->report(run, &run->page[run->handled++]);
	}
	if (run->handled < run->sent)
		return prepare_check(run);
	if (run->left == 0) {
		run->more = run->more || run->handled < run->count || run->pass != PASS_REST;
		return 0;
	}
	if (run->handled < run->count)
		return prepare_actions(run);
	if (!run->more && run->pass == PASS_REST)
		return 0;
	if (!run->more) {
		run->pass++;
		run->filter.after_id = 0;
	}
	run->step = READS_PAGE;
	return prepare_page(run);
}

static size_t prepare(struct client_operation *operation)
{
	struct bulk_run *run = (struct bulk_run *)operation;
	arena_reset(&run->request_arena);
	operation->payload = SLICE("");
	switch (run->step) {
	case FINDS_END:
		return prepare_query(run, &run->filter, "id", 1);
	case READS_PAGE:
		return prepare_page(run);
	case COUNTS_AWAITED:
		return prepare_count_of_awaited(run);
	default:
		return continue_page(run);
	}
}

static void take_page(struct bulk_run *run, const struct operation_result *result)
{
	arena_reset(&run->page_arena);
	run->page = arena_alloc(&run->page_arena, (json_count(result->payload) + 1) * sizeof *run->page);
	run->count = run->sent = run->handled = 0;
	JSON_EACH (row, result->payload)
		run->page[run->count++] = (struct action_outcome){.id = (uint64_t)json_number(json_at(row, 0)),
		                                                  .asks = json_number(json_at(row, 1)) != 0};
	run->more = result->response->rows->truncated && run->count > 0;
	run->together = run->action->is_independent;
	run->step = run->action->ends && run->count > 1 ? COUNTS_AWAITED : ACTS;
}

/* `next_match` is the first instance that still matches, or 0. The refused ones before it have changed. */
static void take_check(struct bulk_run *run, uint64_t next_match)
{
	for (struct action_outcome *one = run->page + run->handled; one < run->page + run->sent; one++) {
		if (one->kind == ACTION_OPEN && one->id == next_match)
			one->kind = ACTION_REFUSED;
		else if (one->kind == ACTION_OPEN && (next_match == 0 || one->id < next_match))
			one->kind = run->action->reaches_children ? ACTION_DONE : ACTION_SKIPPED;
	}
}

void action_outcome_read(struct action_outcome *outcome, const Clusterd__Wire__Response *response, struct slice payload,
                         struct arena *arena)
{
	const char *warning = "";
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED) {
		outcome->fork = response->started->instance;
		warning = arena_string(arena, slice_of(response->started->warning));
	} else if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_REPLY) {
		outcome->request = response->reply->request;
	} else {
		warning = json_keep(arena, json_get(payload, "warning"));
	}
	outcome->warning = warning[0] != '\0' ? warning : nullptr;
	outcome->kind = ACTION_DONE;
}

/* These errors concern only the one instance, so the others can go on. */
static bool is_local(int code)
{
	return code == ERR_CONFLICT || code == ERR_NOT_FOUND || code == ERR_INVALID || code == ERR_TYPE ||
	       code == ERR_LIMIT || code == ERR_REUSED;
}

static bool take_outcome(struct bulk_run *run, struct action_outcome *outcome, const struct operation_result *result)
{
	if (result->code == 0)
		action_outcome_read(outcome, result->response, result->payload, &run->page_arena);
	else
		outcome->error = arena_string(&run->page_arena, slice_of(result->error));
	return result->code == 0 || is_local(result->code);
}

static bool take(struct client_operation *operation, size_t index, const struct operation_result *result)
{
	struct bulk_run *run = (struct bulk_run *)operation;
	assert(run->step != ACTS || run->handled + index < run->sent);
	if (run->step == ACTS)
		return take_outcome(run, &run->page[run->handled + index], result);
	if (result->code != 0 && run->step != COUNTS_AWAITED) /* Without that count, the run is only slower. */
		return false;
	uint64_t first = result->code == 0 ? (uint64_t)json_number(json_at(json_at(result->payload, 0), 0)) : 0;
	if (run->step == FINDS_END) {
		run->filter.before_id = first + 1;
		run->step = READS_PAGE;
	} else if (run->step == READS_PAGE) {
		take_page(run, result);
	} else if (run->step == COUNTS_AWAITED) {
		run->together = result->code == 0 && first == 0;
		run->step = ACTS;
	} else {
		take_check(run, first);
		run->step = ACTS;
	}
	return true;
}

void bulk_run_begin(struct bulk_run *run, size_t together_max)
{
	run->operation = (struct client_operation){.prepare = prepare,
	                                           .take = take,
	                                           .requests = mem_array(together_max, sizeof(Clusterd__Wire__Request)),
	                                           .requests_max = together_max};
	run->step = run->filter.before_id == 0 ? FINDS_END : READS_PAGE;
}

void bulk_run_finish(struct bulk_run *run)
{
	for (; run->handled < run->sent; run->handled++) {
		if (run->page[run->handled].kind == ACTION_DONE)
			run->report(run, &run->page[run->handled]);
	}
	mem_free(run->operation.requests);
	arena_finish(&run->page_arena);
	arena_finish(&run->request_arena);
}

#include "node/calls/internal.h"

#include "wire/frame.h"
#include "workflow/code/signature.h"

/* Calls between nodes: call_reports.h as frames. */

#define RESULT_VALUE_MAX (FRAME_SIZE_MAX - (64u << 10)) /* what is larger is no result that could be taken */

static void send(struct node *node, uint64_t member, int frame_type, const ProtobufCMessage *message, struct slice payload)
{
	if (!node->failed) /* which node_lineage may have caused */
		bulk_send(node, member, &(struct bulk_frame){frame_type, 0, 0, message, &payload, payload.size != 0});
}

/* --- of the leader -------------------------------------------------------------------------------------------------- */

void frames_send_survey(struct node *node, uint64_t member, uint64_t term, uint64_t number)
{
	Clusterd__Wire__Survey message = CLUSTERD__WIRE__SURVEY__INIT;
	message.term = term;
	message.number = number;
	send(node, member, FRAME_SURVEY, &message.base, SLICE(""));
}

void frames_send_order(struct node *node, uint64_t member, const struct call_order *order)
{
	Clusterd__Wire__Assignment message = CLUSTERD__WIRE__ASSIGNMENT__INIT;
	message.instance = order->call.instance;
	message.ref = order->call.ref;
	message.attempt = order->call.attempt;
	message.term = order->term;
	message.place = order->place;
	message.version = order->version;
	message.timeout_ms = order->timeout_ms;
	message.heartbeat_ms = order->heartbeat_ms;
	message.normal_words = order->words == WORDS_NORMAL;
	if (order->traceparent.size != 0)
		message.traceparent = (char *)(uintptr_t)order->traceparent.data;
	message.args_types = to_bytes(order->args_types);
	message.urgent = order->urgent;
	message.keep_failed = order->keep_failed;
	message.attempts_left = order->attempts_left;
	message.crashes = order->crashes;
	message.no_function = order->no_function;
	message.started_ms = (uint64_t)order->started_ms;
	message.lineage = (char *)(uintptr_t)node_lineage(node);
	message.secrets = (ProtobufCBinaryData){order->secrets.size, (uint8_t *)(uintptr_t)order->secrets.data};
	buffer_clear(&node->scratch);
	buffer_append_slice(&node->scratch, order->process);
	message.process = (char *)(uintptr_t)buffer_string(&node->scratch);
	send(node, member, FRAME_ASSIGNMENT, &message.base, text_slice(order->args));
}

void frames_send_abandon(struct node *node, uint64_t member, struct call_id call, Clusterd__Wire__Abandon__Stage stage)
{
	Clusterd__Wire__Abandon message = CLUSTERD__WIRE__ABANDON__INIT;
	message.stage = stage;
	message.instance = call.instance;
	message.ref = call.ref;
	message.attempt = call.attempt;
	send(node, member, FRAME_ABANDON, &message.base, SLICE(""));
}

void frames_send_timeout(struct node *node, uint64_t member, struct call_id call, Clusterd__Wire__Abandon__Stage stage)
{
	Clusterd__Wire__Abandon message = CLUSTERD__WIRE__ABANDON__INIT;
	message.stage = stage;
	message.timed_out = true;
	message.instance = call.instance;
	message.ref = call.ref;
	message.attempt = call.attempt;
	send(node, member, FRAME_ABANDON, &message.base, SLICE(""));
}

void frames_send_deleted_secret(struct node *node, uint64_t member, struct slice name)
{
	Clusterd__Wire__Abandon message = CLUSTERD__WIRE__ABANDON__INIT;
	buffer_clear(&node->scratch);
	buffer_append_slice(&node->scratch, name);
	message.deleted_secret = (char *)(uintptr_t)buffer_string(&node->scratch);
	send(node, member, FRAME_ABANDON, &message.base, SLICE(""));
}

void frames_send_taken(struct node *node, uint64_t member, struct call_id call)
{
	Clusterd__Wire__Taken message = CLUSTERD__WIRE__TAKEN__INIT;
	message.instance = call.instance;
	message.ref = call.ref;
	message.attempt = call.attempt;
	send(node, member, FRAME_RESULT_TAKEN, &message.base, SLICE(""));
}

/* --- of runners ----------------------------------------------------------------------------------------------------- */

/* What is too large for a frame is said to be so: no setting allows it either. */
void frames_send_result(struct node *node, uint64_t member, const struct call_result *result)
{
	Clusterd__Wire__Result message = CLUSTERD__WIRE__RESULT__INIT;
	struct slice value = result->value != NULL ? text_slice(result->value) : SLICE("");
	message.instance = result->call.instance;
	message.ref = result->call.ref;
	message.attempt = result->call.attempt;
	message.failed = result->failed;
	message.final = result->final;
	message.timed_out = result->timed_out;
	message.lost = result->lost;
	message.left = result->left;
	message.refused = result->refused;
	message.pool_calls = result->pool_calls;
	message.cpu_ms = result->usage.cpu_ms;
	message.peak_memory = result->usage.peak_memory;
	if (result->metadata != NULL) {
		message.metadata.data = (uint8_t *)result->metadata->data;
		message.metadata.len = result->metadata->size;
	}
	if (value.size > RESULT_VALUE_MAX || message.metadata.len > FRAME_MESSAGE_MAX / 2) {
		message.failed = true;
		message.metadata.len = 0;
		value = SLICE("its output is larger than a frame (16 MiB)");
	}
	send(node, member, FRAME_RESULT, &message.base, value);
}

void frames_send_heartbeat(struct node *node, uint64_t member, struct call_id call, bool renew)
{
	Clusterd__Wire__Heartbeat message = CLUSTERD__WIRE__HEARTBEAT__INIT;
	message.renew = renew;
	message.instance = call.instance;
	message.ref = call.ref;
	message.attempt = call.attempt;
	send(node, member, FRAME_HEARTBEAT, &message.base, SLICE(""));
}

static Clusterd__Wire__Place *pack_place(struct arena *arena, const struct place_report *report)
{
	Clusterd__Wire__Place *place = arena_alloc(arena, sizeof *place);
	clusterd__wire__place__init(place);
	place->id = report->place;
	place->credit = report->credit;
	place->gone = report->gone;
	place->worker = report->origin.id;
	place->host = arena_string(arena, slice_of(report->origin.host));
	place->pid = report->origin.pid;
	place->allocation = report->origin.allocation;
	place->is_task = report->origin.is_task;
	place->disconnected = report->origin.disconnected;
	place->retiring = report->origin.retiring;
	return place;
}

static Clusterd__Wire__PlaceOffer *pack_offer(struct arena *arena, uint64_t place, const struct offer *offer)
{
	Clusterd__Wire__PlaceOffer *packed = arena_alloc(arena, sizeof *packed);
	clusterd__wire__place_offer__init(packed);
	packed->place = place;
	packed->name = arena_string(arena, offer->process);
	*(offer_is_json(offer->signature) ? &packed->accepts : &packed->signature) = arena_string(arena, offer->signature);
	return packed;
}

static void pack_places(struct arena *arena, const struct node_report *report, Clusterd__Wire__Places *message)
{
	size_t offer_count = 0;
	for (size_t i = 0; i < report->place_count; i++)
		offer_count += report->places[i].offer_count;
	message->places = arena_alloc(arena, report->place_count * sizeof(Clusterd__Wire__Place *));
	message->offers = arena_alloc(arena, offer_count * sizeof(Clusterd__Wire__PlaceOffer *));
	for (size_t i = 0; i < report->place_count; i++) {
		const struct place_report *place = &report->places[i];
		message->places[message->n_places++] = pack_place(arena, place);
		for (size_t k = 0; k < place->offer_count; k++)
			message->offers[message->n_offers++] = pack_offer(arena, place->place, &place->offers[k]);
	}
}

static Clusterd__Wire__Run *pack_run(struct arena *arena, const struct run_report *report)
{
	Clusterd__Wire__Run *run = arena_alloc(arena, sizeof *run);
	clusterd__wire__run__init(run);
	run->instance = report->call.instance;
	run->ref = report->call.ref;
	run->attempt = report->call.attempt;
	run->place = report->place;
	return run;
}

void frames_send_report(struct node *node, uint64_t member, const struct node_report *report)
{
	struct arena arena = {0};
	Clusterd__Wire__Places message = CLUSTERD__WIRE__PLACES__INIT;
	message.term = report->term;
	message.survey = report->survey;
	message.answer = report->answer;
	message.more = report->more;
	message.lost = report->lost;
	message.node = arena_string(&arena, report->name);
	message.tags = arena_string(&arena, report->tags);
	message.exec_slots = report->exec_slots;
	message.machine_version = report->machine_version;
	message.key_ids = (uint64_t *)(uintptr_t)report->keys.ids;
	message.n_key_ids = report->keys.count;
	message.pool_calls = report->pool_calls;
	message.input_room = report->input_room;
	pack_places(&arena, report, &message);
	message.n_runs = report->run_count;
	message.runs = arena_alloc(&arena, report->run_count * sizeof(Clusterd__Wire__Run *));
	for (size_t i = 0; i < report->run_count; i++)
		message.runs[i] = pack_run(&arena, &report->runs[i]);
	send(node, member, FRAME_PLACES, &message.base, SLICE(""));
	arena_finish(&arena);
}

/* --- coming in ------------------------------------------------------------------------------------------------------ */

static void take_report(struct node *node, uint64_t member, const Clusterd__Wire__Places *message)
{
	struct arena arena = {0};
	struct place_report *places = arena_alloc(&arena, message->n_places * sizeof *places);
	struct run_report *runs = arena_alloc(&arena, message->n_runs * sizeof *runs);
	struct offer *offers = arena_alloc(&arena, message->n_offers * sizeof *offers);
	struct key_ids keys = {0};
	for (; keys.count < message->n_key_ids && keys.count < SECRET_KEYS_MAX; keys.count++)
		keys.ids[keys.count] = message->key_ids[keys.count];
	for (size_t i = 0, next = 0; i < message->n_places; i++) {
		const Clusterd__Wire__Place *place = message->places[i];
		size_t first = next;
		for (; next < message->n_offers && message->offers[next]->place == place->id; next++) {
			const Clusterd__Wire__PlaceOffer *offer = message->offers[next];
			offers[next] = (struct offer){slice_of(offer->name),
			                              slice_of(offer->accepts[0] != '\0' ? offer->accepts : offer->signature)};
		}
		places[i] = (struct place_report){place->id, place->gone != 0, place->credit, offers + first, next - first,
		                                  worker_origin_of(place->worker, place->host, place->pid)};
		places[i].origin.allocation = place->allocation;
		places[i].origin.is_task = place->is_task != 0;
		places[i].origin.disconnected = place->disconnected != 0;
		places[i].origin.retiring = place->retiring != 0;
	}
	for (size_t i = 0; i < message->n_runs; i++) {
		const Clusterd__Wire__Run *run = message->runs[i];
		runs[i] = (struct run_report){{run->instance, run->ref, run->attempt}, run->place};
	}
	sites_report(node, member, &(struct node_report){
		.term = message->term,
		.survey = message->survey,
		.answer = message->answer != 0,
		.more = message->more != 0,
		.lost = message->lost != 0,
		.name = slice_of(message->node),
		.tags = slice_of(message->tags),
		.exec_slots = message->exec_slots,
		.input_room = message->input_room,
		.machine_version = message->machine_version,
		.keys = keys,
		.pool_calls = message->pool_calls,
		.places = places,
		.place_count = message->n_places,
		.runs = runs,
		.run_count = message->n_runs,
	});
	arena_finish(&arena);
}

static void take_result(struct node *node, uint64_t member, const Clusterd__Wire__Result *message, struct slice payload)
{
	struct text *value = text_create(payload);
	struct slice bytes = {(const char *)message->metadata.data, message->metadata.len};
	struct text *metadata = bytes.size != 0 ? text_create(bytes) : NULL;
	node_calls_result(node, member, &(struct call_result){
		.call = {message->instance, message->ref, message->attempt},
		.failed = message->failed != 0,
		.final = message->final != 0,
		.timed_out = message->timed_out != 0,
		.lost = message->lost != 0,
		.left = message->left != 0,
		.refused = message->refused != 0,
		.pool_calls = message->pool_calls,
		.value = value,
		.metadata = metadata,
		.usage = {message->cpu_ms, message->peak_memory},
	});
	text_release(value);
	text_release(metadata);
}

static void take_order(struct node *node, uint64_t member, const Clusterd__Wire__Assignment *message, struct slice payload)
{
	struct text *args;
	if (member != node->calls->runner.leader)
		return;
	if (node->calls->lineage.size == 0)
		buffer_append_string(&node->calls->lineage, message->lineage);
	args = text_create(payload);
	runner_order(node, &(struct call_order){
		.call = {message->instance, message->ref, message->attempt},
		.term = message->term,
		.place = message->place,
		.process = slice_of(message->process),
		.version = message->version,
		.timeout_ms = message->timeout_ms,
		.heartbeat_ms = message->heartbeat_ms,
		.args = args,
		.words = message->normal_words ? WORDS_NORMAL : WORDS_AS_WRITTEN,
		.traceparent = slice_of(message->traceparent),
		.args_types = to_slice(message->args_types),
		.started_ms = (msec)message->started_ms,
		.urgent = message->urgent,
		.keep_failed = message->keep_failed != 0,
		.attempts_left = message->attempts_left,
		.crashes = message->crashes,
		.no_function = message->no_function != 0,
		.secrets = {(const char *)message->secrets.data, message->secrets.len},
	});
	text_release(args);
}

static void take_abandon(struct node *node, uint64_t member, const Clusterd__Wire__Abandon *abandon)
{
	struct call_id call = {abandon->instance, abandon->ref, abandon->attempt};
	bool is_order = abandon->stage == CLUSTERD__WIRE__ABANDON__STAGE__STOP ||
	                abandon->stage == CLUSTERD__WIRE__ABANDON__STAGE__CONFIRM;
	uint64_t leader = node->calls->runner.leader;
	if (is_order && leader != 0 && member != leader)
		return; /* A leader that was stalled does not know yet that its successor has adopted the call. */
	if (abandon->deleted_secret[0] != '\0' && node->host->calls.drop_secret != NULL)
		node->host->calls.drop_secret(node->context, slice_of(abandon->deleted_secret));
	else if (abandon->stage == CLUSTERD__WIRE__ABANDON__STAGE__STOP && abandon->timed_out)
		runner_time_out(node, call);
	else if (abandon->stage == CLUSTERD__WIRE__ABANDON__STAGE__STOP)
		runner_abandon(node, call);
	else if (abandon->stage == CLUSTERD__WIRE__ABANDON__STAGE__CONFIRM)
		runner_stop(node, call);
	else if (abandon->timed_out)
		stops_report_overdue(node, member, call);
	else
		stops_report(node, member, call, abandon->stage == CLUSTERD__WIRE__ABANDON__STAGE__STOPPED);
}

void frames_take(struct node *node, uint64_t member, int frame_type, const ProtobufCMessage *message,
                 struct slice payload)
{
	switch (frame_type) {
	case FRAME_SURVEY: {
		const Clusterd__Wire__Survey *survey = (const Clusterd__Wire__Survey *)message;
		runner_survey(node, member, survey->term, survey->number);
		break;
	}
	case FRAME_PLACES:
		take_report(node, member, (const Clusterd__Wire__Places *)message);
		break;
	case FRAME_ASSIGNMENT:
		take_order(node, member, (const Clusterd__Wire__Assignment *)message, payload);
		break;
	case FRAME_RESULT:
		take_result(node, member, (const Clusterd__Wire__Result *)message, payload);
		break;
	case FRAME_ABANDON:
		take_abandon(node, member, (const Clusterd__Wire__Abandon *)message);
		break;
	case FRAME_RESULT_TAKEN: {
		const Clusterd__Wire__Taken *taken = (const Clusterd__Wire__Taken *)message;
		runner_close(node, (struct call_id){taken->instance, taken->ref, taken->attempt});
		break;
	}
	case FRAME_HEARTBEAT: {
		const Clusterd__Wire__Heartbeat *heartbeat = (const Clusterd__Wire__Heartbeat *)message;
		struct call_id call = {heartbeat->instance, heartbeat->ref, heartbeat->attempt};
		if (heartbeat->fetching)
			transfers_note_inputs(node, member, heartbeat);
		else if (heartbeat->renew)
			dispatch_renew(node->calls->dispatch, node->host->clock.now(node->context), call);
		else
			node_calls_heartbeat(node, call);
		break;
	}
	default:
		break;
	}
}

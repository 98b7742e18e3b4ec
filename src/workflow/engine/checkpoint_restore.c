/* Rebuilds an instance from what checkpoint_save.c wrote. The checksum and the hash of the programs are verified first,
 * so an index that is out of range afterwards is a bug and is asserted.
 *
 * Every place and text is held while the state is built. Tasks then watch their channels again, and the holds are
 * released, which frees what nothing refers to. */
#include "base/memory.h"
#include "workflow/engine/checkpoint.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#define CHECKSUM_SIZE 8

struct reader {
	struct instance *instance;
	struct slice rest;
	struct numbering programs;
	struct value *leaves;
	size_t leaf_count;
	size_t leaf_capacity;
	struct element **elements;
	size_t element_count;
	size_t element_capacity;
};

/* The places of one scope, in the order of their serials. */
struct places {
	struct place **list;
	size_t count;
	size_t capacity;
};

static uint64_t get(struct reader *reader)
{
	uint64_t number = 0;
	for (unsigned shift = 0; reader->rest.size > 0 && shift < 64; shift += 7) {
		unsigned char byte = (unsigned char)*reader->rest.data++;
		reader->rest.size--;
		number |= (uint64_t)(byte & 0x7F) << shift;
		if (byte < 0x80)
			break;
	}
	return number;
}

static uint32_t get_below(struct reader *reader, uint64_t bound)
{
	uint64_t number = get(reader);
	assert(number < bound);
	return (uint32_t)number;
}

static uint32_t get_u32(struct reader *reader)
{
	return get_below(reader, (uint64_t)UINT32_MAX + 1);
}

static struct text *get_text(struct reader *reader)
{
	size_t size = get_below(reader, reader->rest.size);
	struct slice text = {reader->rest.data, size};
	reader->rest = (struct slice){text.data + size, reader->rest.size - size};
	return size > 0 ? text_create(text) : NULL;
}

static struct failure get_failure(struct reader *reader)
{
	struct failure failure = {.json = get_text(reader)};
	failure.ref = get_u32(reader);
	return failure;
}

static const struct program *get_program(struct reader *reader)
{
	return reader->programs.pointers[get_below(reader, reader->programs.count)];
}

static int by_serial(const void *serial, const void *place)
{
	uint64_t wanted = *(const uint64_t *)serial;
	uint64_t found = (*(struct place *const *)place)->serial;
	return wanted < found ? -1 : wanted > found;
}

/* Returns NULL for the serial 0. */
static struct place *get_place(struct reader *reader, const struct places *places)
{
	uint64_t serial = get(reader);
	if (serial == 0)
		return NULL;
	assert(places->list != NULL);
	struct place **found = bsearch(&serial, places->list, places->count, sizeof *places->list, by_serial);
	assert(found != NULL);
	return *found;
}

static struct value get_value(struct reader *reader, const struct places *places)
{
	struct place *object = get_place(reader, places);
	if (object != NULL)
		return value_hold(value_object((struct object *)object));
	uint32_t leaf = get_below(reader, reader->leaf_count + 1);
	if (leaf == reader->leaf_count) {
		struct text *text = get_text(reader);
		mem_grow(reader->leaves, reader->leaf_capacity, reader->leaf_count + 1);
		reader->leaves[reader->leaf_count++] = value_text(reader->instance, text);
		text_release(text);
	}
	struct value value = value_hold(reader->leaves[leaf]);
	value.offset = get_below(reader, value.size);
	value.size = get_below(reader, value.size - value.offset + 1);
	return value;
}

/* --- places --- */

static struct place *get_new_place(struct reader *reader, struct scope *scope)
{
	uint64_t kind = get(reader);
	const struct program *program = get_program(reader);
	if (kind == BLOCK_FRAME) {
		struct frame *frame = state_frame(reader->instance, scope, program, NULL);
		state_hold(&frame->place);
		return &frame->place;
	}
	const struct term *term = &program->terms[get_below(reader, program->term_count)];
	struct object *object = state_object(reader->instance, scope, program, term, get_u32(reader));
	object->ground = get(reader) != 0 ? GROUND_YES : GROUND_UNKNOWN;
	return &object->place;
}

static void get_cell(struct reader *reader, const struct places *places, const struct place *place, struct cell *cell)
{
	uint64_t head = get(reader);
	cell->state = head & 3;
	cell->taken = (head & 4) != 0;
	cell->readers = (uint32_t)(head >> 3);
	if (cell->state == CELL_SENT)
		cell->value = get_value(reader, places);
	if (cell->state != CELL_FORWARD)
		return;
	struct place *target = get_place(reader, places);
	cell->forward = (struct channel){target, &place_cells(target)[get_below(reader, target->cell_count)]};
	if (target != place)
		state_hold(target);
}

static void get_places(struct reader *reader, struct scope *scope, struct places *places)
{
	uint64_t serial;
	while ((serial = get(reader)) != 0) {
		struct place *place = get_new_place(reader, scope);
		place->serial = serial;
		mem_grow(places->list, places->capacity, places->count + 1);
		places->list[places->count++] = place;
	}
	for (size_t i = 0; i < places->count; i++)
		for (uint32_t j = 0; j < places->list[i]->cell_count; j++)
			get_cell(reader, places, places->list[i], &place_cells(places->list[i])[j]);
}

/* --- tasks --- */

static void get_scope(struct reader *reader, struct scope *scope);

static void get_element(struct reader *reader, struct each *each)
{
	struct element *element = state_alloc(reader->instance, sizeof *element);
	element->each = each;
	element->index = get_below(reader, each->count);
	uint32_t flags = get_below(reader, 4);
	element->pending = flags & 1;
	element->parked = (flags & 2) != 0;
	each->parked += element->parked;
	element->watch.kind = WATCH_ELEMENT;
	element->watch.element = element->pending != 0 ? element : NULL;
	LIST_INSERT_HEAD(&each->elements, element, link);
	mem_grow(reader->elements, reader->element_capacity, reader->element_count + 1);
	reader->elements[reader->element_count++] = element;
	if (element->pending != 0 && each->out->place.scope->state != SCOPE_STOPPED)
		ground_watch(reader->instance, object_part(each->out, element->index), &element->watch);
}

static void get_each(struct reader *reader, const struct places *places, struct task *task)
{
	struct place *out = get_place(reader, places);
	if (out == NULL)
		return;
	struct each *each = task->each = state_alloc(reader->instance, sizeof *each);
	state_hold(out);
	each->task = task;
	each->out = (struct object *)out;
	each->count = out->cell_count;
	each->list = get_value(reader, places);
	if (value_as_object(each->list) == NULL) {
		json_iterate(&each->iterator, value_slice(each->list));
		each->iterator.at = value_slice(each->list).data + get_below(reader, each->list.size);
	}
	each->next = get_u32(reader);
	each->iterator.first = each->next == 0;
	each->window = get_u32(reader);
	each->running = get_u32(reader);
	for (uint32_t i = 0; i < each->running; i++)
		get_element(reader, each);
}

static void get_group(struct reader *reader, const struct places *places, struct task *task)
{
	struct group *group = group_alloc(reader->instance, task);
	enum scope_kind kind;
	group->started = get_u32(reader);
	group->contenders = get_u32(reader);
	group->decided = get(reader) != 0;
	for (uint32_t i = 0; i < group->input_count; i++) {
		group->inputs[i].state = (uint8_t)get(reader);
		if (group->inputs[i].state == INPUT_TAKEN)
			group->inputs[i].value = get_value(reader, places);
	}
	while ((kind = (enum scope_kind)get(reader)) != SCOPE_INSTANCE)
		get_scope(reader, scope_alloc(reader->instance, task_scope(task), group, kind));
}

static void watch_again(struct instance *instance, struct task *task)
{
	if (term_has_scopes(task->term))
		group_watch(instance, task->group);
	else if (term_is_call(task->term) || task->term->kind == TERM_OPERATION)
		calls_watch(instance, task);
	else if (task->each == NULL)
		reduce_watch(instance, task);
}

static void get_task(struct reader *reader, const struct places *places, uint64_t serial)
{
	struct instance *instance = reader->instance;
	struct frame *frame = (struct frame *)get_place(reader, places);
	uint32_t element = get_below(reader, reader->element_count + 1);
	frame->element = element != 0 ? reader->elements[element - 1] : NULL;
	const struct term *term = &frame->program->terms[get_below(reader, frame->program->term_count)];
	struct task *task = task_create(instance, frame, term);
	task->serial = serial;
	task->state = (uint8_t)get(reader);
	if (task->state == TASK_OPEN) {
		task->ref = get_u32(reader);
		task->stop = (uint8_t)get(reader);
		calls_enter(instance, task);
	}
	if (task->state >= TASK_FAILED)
		task->ref = get_u32(reader);
	if (term->kind == TERM_EACH)
		get_each(reader, places, task);
	if (term_has_scopes(term))
		get_group(reader, places, task);
	instance->waiting_count += term_is_call(term) && task->state == TASK_WAITING;
	if (task->state == TASK_WAITING && task_scope(task)->state != SCOPE_STOPPED)
		watch_again(instance, task);
}

/* --- scopes --- */

static struct undo *get_undo(struct reader *reader)
{
	const struct places none = {.count = 0};
	uint64_t serial = get(reader);
	if (serial == 0)
		return NULL;
	struct undo *undo = undo_alloc(reader->instance, get_program(reader));
	undo->serial = serial;
	for (uint32_t i = 0; i < undo->program->param_count; i++)
		undo->args[i] = get_value(reader, &none);
	return undo;
}

static void get_undos(struct reader *reader, struct undo_list *undos)
{
	struct undo *undo;
	while ((undo = get_undo(reader)) != NULL)
		TAILQ_INSERT_TAIL(undos, undo, link);
}

static void get_scope(struct reader *reader, struct scope *scope)
{
	struct instance *instance = reader->instance;
	struct places places = {.count = 0};
	uint64_t serial;
	scope_set_state(instance, scope, (enum scope_state)get(reader));
	scope->index = get_u32(reader);
	scope->first_input = get_u32(reader);
	scope->result_ground = get(reader) != 0;
	scope->delivered = get(reader) != 0;
	scope->compensates = get(reader) != 0;
	scope->undo_failed = get(reader) != 0;
	scope->failure = get_failure(reader);
	scope->undo = get_undo(reader);
	get_undos(reader, &scope->undos);
	get_places(reader, scope, &places);
	scope->frame = (struct frame *)get_place(reader, &places);
	if (scope->frame != NULL)
		state_hold(&scope->frame->place);
	if (scope->state != SCOPE_STOPPED && !scope->result_ground)
		scope_watch_result(instance, scope);
	while ((serial = get(reader)) != 0)
		get_task(reader, &places, serial);
	for (size_t i = 0; i < places.count; i++)
		state_release(instance, places.list[i]);
	mem_free(places.list);
	if (get(reader) != 0)
		get_scope(reader, scope_alloc(instance, scope, NULL, SCOPE_UNDO));
}

static void get_held(struct reader *reader)
{
	reader->instance->has_held = get(reader) != 0;
	for (uint32_t count = get_u32(reader); count > 0; count--) {
		struct failure failure = get_failure(reader);
		keep_going_add(reader->instance, failure, get(reader) != 0);
	}
}

static void get_instance(struct reader *reader)
{
	struct instance *instance = reader->instance;
	get_scope(reader, &instance->root);
	get_undos(reader, &instance->failed_undos);
	instance->undo_failure = get_failure(reader);
	instance->state = (enum instance_state)get(reader);
	instance->cancelled = get(reader) != 0;
	instance->unwinding = get(reader) != 0;
	instance->last_ref = get_u32(reader);
	instance->last_place = get(reader);
	instance->last_release = get(reader);
	if (instance->limits.keep_going)
		get_held(reader);
	calls_sort(instance);
	for (size_t i = 0; i < reader->leaf_count; i++)
		value_release(instance, reader->leaves[i]);
	instance_settle(instance);
	assert(reader->rest.size == 0 && instance->queue.count == 0 && instance->ready_count == 0);
}

static bool is_intact(struct slice saved)
{
	uint64_t checksum = 0;
	if (saved.size < CHECKSUM_SIZE)
		return false;
	for (size_t i = 1; i <= CHECKSUM_SIZE; i++)
		checksum = checksum << 8 | (unsigned char)saved.data[saved.size - i];
	return checksum == XXH3_64bits(saved.data, saved.size - CHECKSUM_SIZE);
}

/* An adopted version follows one that a program which is numbered already calls. */
static const struct definition *find_called(const struct reader *reader, struct slice name, uint32_t version)
{
	for (size_t i = 0; i < reader->programs.count; i++) {
		const struct program *program = reader->programs.pointers[i];
		for (uint32_t j = 0; j < program->callee_count; j++)
			if (slice_equal(program->callees[j]->name, name) && program->callees[j]->version < version)
				return program->callees[j];
	}
	return NULL;
}

static bool get_adopted(struct reader *reader)
{
	for (uint32_t count = get_u32(reader); count > 0; count--) {
		struct text *name = get_text(reader);
		uint32_t version = get_u32(reader);
		const struct definition *called = find_called(reader, text_slice(name), version);
		text_release(name);
		if (called == NULL ||
		    get(reader) !=
		            checkpoint_programs(timers_adopt(reader->instance, called, version), &reader->programs))
			return false;
	}
	return true;
}

static bool load(struct instance *instance, struct slice saved)
{
	struct reader reader = {.instance = instance, .rest = {saved.data, saved.size - CHECKSUM_SIZE}};
	uint64_t format = get(&reader);
	bool fits = (format == CHECKPOINT_FORMAT || format == CHECKPOINT_FORMAT_ADOPTED) &&
	            get(&reader) == checkpoint_programs(instance->workflow, &reader.programs) &&
	            (format == CHECKPOINT_FORMAT || get_adopted(&reader));
	if (fits)
		get_instance(&reader);
	numbering_finish(&reader.programs);
	mem_free(reader.leaves);
	mem_free(reader.elements);
	return fits;
}

void checkpoint_reload(struct instance *instance, struct slice saved)
{
	bool fits = load(instance, saved);
	assert(fits);
}

int instance_restore(const struct definition *workflow, const struct instance_limits *limits, struct slice saved,
                     struct instance **ret_instance, struct error *error)
{
	if (!is_intact(saved))
		return error_set(error, ERR_CORRUPT, "the checkpoint has a wrong checksum");
	struct instance *instance = instance_alloc(workflow, limits);
	if (!load(instance, saved)) {
		instance_destroy(instance);
		return error_set(error, ERR_CORRUPT, "the checkpoint has another format or is of another program");
	}
	*ret_instance = instance;
	return 0;
}

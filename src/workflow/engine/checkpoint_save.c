/* Writes the state of an instance as bytes. Servers compare their checkpoints, so nothing that is written may depend on
 * an address. checkpoint_restore.c reads everything in the same order. */
#include "base/memory.h"
#include "workflow/engine/checkpoint.h"

#include <assert.h>
#include <uthash.h>
#include <xxhash.h>

struct numbered {
	UT_hash_handle hh;
	const void *pointer;
	uint32_t number;
};

uint32_t numbering_add(struct numbering *numbering, const void *pointer)
{
	struct numbered *entry;
	HASH_FIND_PTR(numbering->entries, &pointer, entry);
	if (entry != NULL)
		return entry->number;
	entry = mem_zero(sizeof *entry);
	entry->pointer = pointer;
	entry->number = (uint32_t)numbering->count;
	HASH_ADD_PTR(numbering->entries, pointer, entry);
	mem_grow(numbering->pointers, numbering->capacity, numbering->count + 1);
	numbering->pointers[numbering->count++] = pointer;
	return entry->number;
}

void numbering_finish(struct numbering *numbering)
{
	struct numbered *entry = numbering->entries;
	HASH_CLEAR(hh, numbering->entries);
	while (entry != NULL) {
		struct numbered *next = entry->hh.next;
		mem_free(entry);
		entry = next;
	}
	mem_free(numbering->pointers);
}

uint64_t checkpoint_programs(const struct definition *workflow, struct numbering *ret_programs)
{
	uint64_t hash = 0;
	size_t known = ret_programs->count;
	numbering_add(ret_programs, workflow->program);
	for (size_t i = known; i < ret_programs->count; i++) {
		const struct program *program = ret_programs->pointers[i];
		for (uint32_t j = 0; j < program->body_count; j++)
			numbering_add(ret_programs, program->bodies[j]);
		for (uint32_t j = 0; j < program->callee_count; j++)
			if (program->callees[j]->kind == DEFINITION_WORKFLOW)
				numbering_add(ret_programs, program->callees[j]->program);
		hash = hash * 1000003u + program->channel_count;
		for (const struct term *term = program->terms; term < program->terms + program->term_count; term++)
			hash = ((hash * 1000003u + term->kind) * 1000003u + term->subject) * 1000003u + term->count;
	}
	return hash;
}

struct writer {
	struct buffer *out;
	struct numbering programs;
	struct numbering leaves;
	struct numbering elements;
};

static void put(struct writer *writer, uint64_t number)
{
	for (; number >= 0x80; number >>= 7)
		buffer_append_char(writer->out, (char)(number | 0x80));
	buffer_append_char(writer->out, (char)number);
}

static void put_text(struct writer *writer, const struct text *text)
{
	put(writer, text != NULL ? text->size : 0); /* JSON is never empty */
	if (text != NULL)
		buffer_append_slice(writer->out, text_slice(text));
}

static void put_failure(struct writer *writer, struct failure failure)
{
	put_text(writer, failure.json);
	put(writer, failure.ref);
}

static void put_program(struct writer *writer, const struct program *program)
{
	put(writer, numbering_add(&writer->programs, program));
}

/* A text is written where it is first used. */
static void put_value(struct writer *writer, struct value value)
{
	const struct object *object = value_as_object(value);
	size_t known = writer->leaves.count;
	put(writer, object != NULL ? object->place.serial : 0);
	if (object != NULL)
		return;
	put(writer, numbering_add(&writer->leaves, value.block));
	if (writer->leaves.count > known)
		put_text(writer, ((const struct leaf *)value.block)->text);
	put(writer, value.offset);
	put(writer, value.size);
}

/* --- places --- */

static void put_place(struct writer *writer, const struct place *place)
{
	put(writer, place->serial);
	put(writer, place->block.kind);
	if (place->block.kind == BLOCK_FRAME) {
		put_program(writer, ((const struct frame *)place)->program);
		return;
	}
	const struct object *object = (const struct object *)place;
	put_program(writer, object->program);
	put(writer, (uint64_t)(object->term - object->program->terms));
	put(writer, place->cell_count);
	put(writer, object->ground == GROUND_YES);
}

static void put_cell(struct writer *writer, const struct cell *cell)
{
	put(writer, (uint64_t)cell->readers << 3 | (uint64_t)cell->taken << 2 | cell->state);
	if (cell->state == CELL_SENT)
		put_value(writer, cell->value);
	if (cell->state == CELL_FORWARD) {
		put(writer, cell->forward.place->serial);
		put(writer, (uint64_t)(cell->forward.cell - place_cells(cell->forward.place)));
	}
}

static void put_places(struct writer *writer, const struct scope *scope)
{
	struct place *place;
	TAILQ_FOREACH (place, &scope->places, link)
		put_place(writer, place);
	put(writer, 0);
	TAILQ_FOREACH (place, &scope->places, link)
		for (uint32_t i = 0; i < place->cell_count; i++)
			put_cell(writer, &place_cells(place)[i]);
}

/* --- tasks --- */

static void put_scope(struct writer *writer, const struct scope *scope);

static void put_each(struct writer *writer, const struct each *each)
{
	const struct element *element;
	put(writer, each != NULL ? each->out->place.serial : 0);
	if (each == NULL)
		return;
	put_value(writer, each->list);
	if (value_as_object(each->list) == NULL)
		put(writer, (uint64_t)(each->iterator.at - value_slice(each->list).data));
	put(writer, each->next);
	put(writer, each->window);
	put(writer, each->running);
	LIST_FOREACH (element, &each->elements, link) {
		numbering_add(&writer->elements, element);
		put(writer, element->index);
		put(writer, (uint64_t)element->parked << 1 | (element->watch.element != NULL));
	}
}

static void put_group(struct writer *writer, const struct group *group)
{
	const struct scope *scope;
	put(writer, group->started);
	put(writer, group->contenders);
	put(writer, group->decided);
	for (uint32_t i = 0; i < group->input_count; i++) {
		put(writer, group->inputs[i].state);
		if (group->inputs[i].state == INPUT_TAKEN)
			put_value(writer, group->inputs[i].value);
	}
	TAILQ_FOREACH (scope, &group->scopes, sibling) {
		put(writer, scope->kind);
		put_scope(writer, scope);
	}
	put(writer, SCOPE_INSTANCE);
}

/* The element of a frame is valid only while the frame has a task, so it is written with the task. */
static void put_task(struct writer *writer, const struct task *task)
{
	const struct frame *frame = task->frame;
	assert(task->state != TASK_READY);
	put(writer, task->serial);
	put(writer, frame->place.serial);
	put(writer, frame->element != NULL ? numbering_add(&writer->elements, frame->element) + 1 : 0);
	put(writer, (uint64_t)(task->term - frame->program->terms));
	put(writer, task->state);
	if (task->state == TASK_OPEN) {
		put(writer, task->ref);
		put(writer, task->stop);
	}
	if (task->state >= TASK_FAILED)
		put(writer, task->ref);
	if (task->term->kind == TERM_EACH)
		put_each(writer, task->each);
	if (term_has_scopes(task->term))
		put_group(writer, task->group);
}

/* --- scopes --- */

static void put_undo(struct writer *writer, const struct undo *undo)
{
	put(writer, undo != NULL ? undo->serial : 0);
	if (undo == NULL)
		return;
	put_program(writer, undo->program);
	for (uint32_t i = 0; i < undo->program->param_count; i++)
		put_value(writer, undo->args[i]);
}

static void put_undos(struct writer *writer, const struct undo_list *undos)
{
	const struct undo *undo;
	TAILQ_FOREACH (undo, undos, link)
		put_undo(writer, undo);
	put_undo(writer, NULL);
}

static void put_scope(struct writer *writer, const struct scope *scope)
{
	const struct task *task;
	assert(scope->listed == NULL);
	put(writer, scope->state);
	put(writer, scope->index);
	put(writer, scope->first_input);
	put(writer, scope->result_ground);
	put(writer, scope->delivered);
	put(writer, scope->compensates);
	put(writer, scope->undo_failed);
	put_failure(writer, scope->failure);
	put_undo(writer, scope->undo);
	put_undos(writer, &scope->undos);
	put_places(writer, scope);
	put(writer, scope->frame != NULL ? scope->frame->place.serial : 0);
	TAILQ_FOREACH (task, &scope->tasks, link)
		put_task(writer, task);
	put(writer, 0);
	put(writer, scope->undoing != NULL);
	if (scope->undoing != NULL)
		put_scope(writer, scope->undoing);
}

static void put_adopted(struct writer *writer, const struct instance *instance)
{
	put(writer, instance->adopted_count);
	for (size_t i = 0; i < instance->adopted_count; i++) {
		const struct definition *adopted = instance->adopted[i];
		put(writer, adopted->name.size);
		buffer_append_slice(writer->out, adopted->name);
		put(writer, adopted->version);
		put(writer, checkpoint_programs(adopted, &writer->programs));
	}
}

static void put_held(struct writer *writer, const struct instance *instance)
{
	put(writer, instance->has_held);
	put(writer, instance->held_count);
	for (size_t i = 0; i < instance->held_count; i++) {
		put_failure(writer, instance->held[i].failure);
		put(writer, instance->held[i].is_call);
	}
}

void instance_save(const struct instance *instance, struct buffer *out)
{
	struct writer writer = {.out = out};
	size_t start = out->size;
	assert(instance->queue.count == 0 && TAILQ_EMPTY(&instance->dying));
	put(&writer, instance->adopted_count > 0 ? CHECKPOINT_FORMAT_ADOPTED : CHECKPOINT_FORMAT);
	put(&writer, checkpoint_programs(instance->workflow, &writer.programs));
	if (instance->adopted_count > 0)
		put_adopted(&writer, instance);
	put_scope(&writer, &instance->root);
	put_undos(&writer, &instance->failed_undos);
	put_failure(&writer, instance->undo_failure);
	put(&writer, instance->state);
	put(&writer, instance->cancelled);
	put(&writer, instance->unwinding);
	put(&writer, instance->last_ref);
	put(&writer, instance->last_place);
	put(&writer, instance->last_release);
	if (instance->limits.keep_going)
		put_held(&writer, instance);
	buffer_append_u64(out, XXH3_64bits(out->data + start, out->size - start));
	numbering_finish(&writer.programs);
	numbering_finish(&writer.leaves);
	numbering_finish(&writer.elements);
}

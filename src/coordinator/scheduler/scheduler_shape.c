#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"
#include "records/node_tags.h"
#include "records/personal_job.h"

#include <assert.h>
#include <stdio.h>

/* --- classes -------------------------------------------------------------------------------------------------------- */

static bool node_has_tag(const struct node *node, struct slice tag)
{
	for (size_t i = 0; i < node->tag_count; i++) {
		if (slice_equal(node->tags[i], tag))
			return true;
	}
	return false;
}

bool node_is_named(const struct node *node, struct slice name)
{
	char id[24];
	int size = snprintf(id, sizeof id, "%llu", (unsigned long long)node->id);
	return slice_equal(node->name, name) || (node->host.size > 0 && slice_equal(node->host, name)) ||
	       slice_equal((struct slice){id, (size_t)size}, name);
}

static bool node_has_owner_tag(const struct node *node, const char *prefix, struct slice owner)
{
	char tag[sizeof TAG_PEOPLE + sizeof TAG_FAULT + PERSONAL_OWNER_MAX];
	snprintf(tag, sizeof tag, "%s%.*s", prefix, SLICE_ARGS(owner));
	return node_has_tag(node, slice_of(tag));
}

static bool node_runs_owner(const struct node *node, const struct class *class)
{
	return node_has_tag(node, SLICE(TAG_PEOPLE ANY_PERSON)) ||
	       (!class->is_confined && node_has_owner_tag(node, TAG_PEOPLE, class->owner));
}

enum mismatch class_match(const struct class *class, const struct node *node, struct slice *ret_tag)
{
	if (class->datacenter.size > 0 && !slice_equal(class->datacenter, node->datacenter))
		return OTHER_DATACENTER;
	uint32_t name = 0;
	while (name < class->node_count && !node_is_named(node, class->nodes[name]))
		name++;
	if (class->node_count > 0 && name == class->node_count)
		return NOT_LISTED;
	if (class->owner.size > 0 && !node_runs_owner(node, class))
		return OTHER_USER;
	if (class->needs_inbound && node_has_tag(node, SLICE(TAG_NO_INBOUND))) {
		*ret_tag = SLICE(TAG_NO_INBOUND);
		return HAS_TAG;
	}
	bool selects = class->node_count > 0;
	for (uint32_t i = 0; i < class->on_count; i++) {
		selects = selects || !class->on[i].without;
		if (node_has_tag(node, class->on[i].text) == class->on[i].without) {
			*ret_tag = class->on[i].text;
			return class->on[i].without ? HAS_TAG : LACKS_TAG;
		}
	}
	if (!selects && node_has_tag(node, SLICE(TAG_ONLY_SELECTED))) {
		*ret_tag = SLICE(TAG_ONLY_SELECTED);
		return HAS_TAG;
	}
	for (size_t at = 0; at < class->avoided.size; at += sizeof node->id) {
		if (memcmp(class->avoided.data + at, &node->id, sizeof node->id) == 0)
			return AVOIDED;
	}
	return class->owner.size > 0 && node_has_owner_tag(node, TAG_FAULT, class->owner) ? FAULTY : MATCHES;
}

static void class_look(struct class *class, uint32_t slot, const struct node *node)
{
	uint64_t bit = UINT64_C(1) << (slot % BLOCK);
	struct slice tag;
	if (node != NULL && node->known && class_match(class, node, &tag) == MATCHES)
		class->bits[slot / BLOCK] |= bit;
	else
		class->bits[slot / BLOCK] &= ~bit;
}

void classes_node_changed(struct scheduler *scheduler, uint32_t slot)
{
	for (struct class *class = scheduler->classes; class != NULL; class = class->hh.next)
		class_look(class, slot, scheduler->nodes[slot]);
}

void classes_grow(struct scheduler *scheduler, uint32_t from, uint32_t to)
{
	for (struct class *class = scheduler->classes; class != NULL; class = class->hh.next) {
		class->bits = mem_resize(class->bits, to / BLOCK * sizeof *class->bits);
		memset(class->bits + from / BLOCK, 0, (to - from) / BLOCK * sizeof *class->bits);
	}
}

static void key_add(struct buffer *key, struct slice slice)
{
	buffer_append_u64(key, slice.size);
	buffer_append_slice(key, slice);
}

static bool needs_inbound(const struct job_settings *settings)
{
	return settings->port_count > 0 || settings->networks.count > 0 || settings->group;
}

/* All that makes a node suit, so that two that say the same are one. */
static void class_key(const struct job_settings *settings, struct buffer *out)
{
	key_add(out, settings->datacenter);
	key_add(out, job_person(settings));
	if (settings->isolation.namespace.size != 0) { /* Each owner has shapes of its own. */
		buffer_append_char(out, 'n');
		key_add(out, settings->isolation.namespace);
	}
	buffer_append_char(out, settings->is_confined ? 'c' : '-');
	buffer_append_char(out, needs_inbound(settings) ? 'i' : '-');
	buffer_append_u32(out, settings->on_count);
	for (uint32_t i = 0; i < settings->on_count; i++) {
		buffer_append_char(out, settings->on[i].without ? '!' : '=');
		key_add(out, settings->on[i].text);
	}
	for (uint32_t i = 0; i < settings->node_count; i++)
		key_add(out, settings->nodes[i]);
}

static struct slice copy(struct slice slice)
{
	return (struct slice){mem_copy(slice.data, slice.size), slice.size};
}

static struct class *class_hold(struct scheduler *scheduler, const struct job_settings *settings, struct slice avoided)
{
	struct buffer key = BUFFER_EMPTY;
	struct class *class;
	class_key(settings, &key);
	key_add(&key, avoided);
	HASH_FIND(hh, scheduler->classes, key.data, key.size, class);
	if (class == NULL) {
		class = mem_zero(sizeof *class);
		class->key = copy(buffer_slice(&key));
		class->avoided = (struct slice){class->key.data + key.size - avoided.size, avoided.size};
		class->number = ++scheduler->class_number;
		class->datacenter = copy(settings->datacenter);
		class->owner = copy(job_person(settings));
		class->is_confined = settings->is_confined;
		class->needs_inbound = needs_inbound(settings);
		class->on_count = settings->on_count;
		class->on = mem_array(settings->on_count, sizeof *class->on);
		for (uint32_t i = 0; i < settings->on_count; i++)
			class->on[i] = (struct job_tag){copy(settings->on[i].text), settings->on[i].without};
		class->node_count = settings->node_count;
		class->nodes = mem_array(settings->node_count, sizeof *class->nodes);
		for (uint32_t i = 0; i < settings->node_count; i++)
			class->nodes[i] = copy(settings->nodes[i]);
		class->bits = mem_array(scheduler->slot_capacity / BLOCK, sizeof *class->bits);
		for (uint32_t slot = 0; slot < scheduler->slot_count; slot++)
			class_look(class, slot, scheduler->nodes[slot]);
		HASH_ADD_KEYPTR(hh, scheduler->classes, class->key.data, class->key.size, class);
	}
	class->references++;
	buffer_finish(&key);
	return class;
}

static void let_go(struct slice slice)
{
	mem_free((char *)(uintptr_t)slice.data);
}

static void class_release(struct scheduler *scheduler, struct class *class)
{
	if (--class->references > 0)
		return;
	HASH_DELETE(hh, scheduler->classes, class);
	for (uint32_t i = 0; i < class->on_count; i++)
		let_go(class->on[i].text);
	for (uint32_t i = 0; i < class->node_count; i++)
		let_go(class->nodes[i]);
	let_go(class->datacenter);
	let_go(class->owner);
	let_go(class->key);
	mem_free(class->on);
	mem_free(class->nodes);
	mem_free(class->bits);
	mem_free(class);
}

/* --- shapes --------------------------------------------------------------------------------------------------------- */

static void request_fill(struct scheduler *scheduler, struct request *request, const struct job_settings *settings)
{
	assert(settings->port_count <= JOB_PORTS_MAX);
	request->cpu = settings->cpu;
	request->memory = settings->memory < (uint64_t)MEMORY_MOST ? (int64_t)settings->memory : MEMORY_MOST;
	request->port_count = settings->port_count;
	for (uint32_t i = 0; i < settings->port_count; i++) {
		request->ports[i] = settings->ports[i].number;
		request->free_ports += settings->ports[i].number == 0;
	}
	request->resources = resources_asked(scheduler, settings);
}

struct request request_make(struct scheduler *scheduler, const struct job_settings *settings)
{
	struct request request = {0};
	request_fill(scheduler, &request, settings);
	return request;
}

struct shape *shape_hold(struct scheduler *scheduler, const struct job_settings *settings)
{
	return shape_hold_for(scheduler, settings, (struct scheduler_role){0}, SLICE(""));
}

struct shape *shape_hold_for(struct scheduler *scheduler, const struct job_settings *settings,
                             struct scheduler_role role, struct slice avoided)
{
	bool own = settings_last(settings) || settings->group || settings->placement == JOB_RANDOM ||
	           settings->placement == JOB_PINNED || job_has_homes(settings) || settings->max_per_node != 0 ||
	           role.needed_at != 0;
	struct shape_key key;
	struct shape *shape = NULL;
	memset(&key, 0, sizeof key);
	struct class *class = class_hold(scheduler, settings, avoided);
	key.class = class->number;
	key.of_steps = role.instance != 0;
	key.yields = role.yields && !settings_last(settings);
	key.has_resources = settings->step_of != NULL;
	key.timeout = key.yields ? settings->timeout : 0;
	request_fill(scheduler, &key.request, settings);
	if (!own)
		HASH_FIND(hh, scheduler->shapes, &key, sizeof key, shape);
	if (shape != NULL) {
		class_release(scheduler, class);
		shape->references++;
		return shape;
	}
	shape = mem_zero(sizeof *shape);
	memcpy(&shape->key, &key, sizeof key);
	shape->references = 1;
	shape->own = own;
	shape->class = class;
	shape->owner = owner_hold(scheduler, settings);
	shape->queue_index = shape->blocked_index = HEAP_OUT;
	shape_init_heap(shape);
	if (!own)
		HASH_ADD(hh, scheduler->shapes, key, sizeof shape->key, shape);
	return shape;
}

void shape_release(struct scheduler *scheduler, struct shape *shape)
{
	if (--shape->references > 0)
		return;
	assert(shape->queue_index == HEAP_OUT && shape->blocked_index == HEAP_OUT && shape->jobs.size == 0);
	if (!shape->own)
		HASH_DELETE(hh, scheduler->shapes, shape);
	class_release(scheduler, shape->class);
	owner_release(scheduler, shape->owner);
	heap_finish(&shape->jobs);
	mem_free(shape);
}

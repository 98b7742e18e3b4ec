/* The labels of instances. They are only rows of instance_label: nothing in the state machine depends on them, so they
 * are never loaded. */
#include "coordinator/state/instances/labels.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "catalog/tables/instance_options.h"
#include "records/labels.h"

struct labelled {
	struct catalog *catalog;
	uint64_t instance;
};

static int put_one(void *context, struct slice name, struct slice value)
{
	const struct labelled *target = context;
	int changed = catalog_label_set(target->catalog, target->instance, name, value);
	return changed < 0 ? changed : 0;
}

int labels_put(struct machine *machine, uint64_t instance, struct slice labels)
{
	return labels_each(labels, put_one, &(struct labelled){machine->catalog, instance});
}

static int find_one(void *stored, struct slice name, struct slice value)
{
	struct slice member;
	bool found = json_member(buffer_slice(stored), name, &member) &&
	             json_key_equal((struct slice){member.data + 1, member.size - 2}, value);
	return found ? 0 : ERR_NOT_FOUND;
}

int labels_compare(struct machine *machine, uint64_t instance, struct slice labels, bool *ret_has)
{
	struct buffer stored = BUFFER_EMPTY;
	int count = labels.size != 0 ? catalog_labels(machine->catalog, instance, &stored) : 0;
	*ret_has = count >= 0 && labels_each(labels, find_one, &stored) == 0;
	buffer_finish(&stored);
	return count < 0 ? count : 0;
}

static int check_room(struct machine *machine, uint64_t instance, struct slice name, struct error *why)
{
	struct slice member;
	buffer_clear(&machine->scratch);
	int count = catalog_labels(machine->catalog, instance, &machine->scratch);
	if (count >= LABELS_MAX && !json_member(buffer_slice(&machine->scratch), name, &member))
		error_set(why, ERR_LIMIT, "an instance can have at most %d labels", LABELS_MAX);
	return count < 0 ? count : 0;
}

/* A value without data removes the label. */
static int change(struct machine *machine, uint64_t instance, struct slice name, struct slice value, struct error *why)
{
	int code = label_check(name, value, why) == 0 && value.data != NULL ? check_room(machine, instance, name, why)
	                                                                    : 0;
	if (code != 0 || why->code != 0 || (code = catalog_label_set(machine->catalog, instance, name, value)) <= 0)
		return code;
	struct json_writer json = {.out = &machine->scratch};
	buffer_clear(json.out);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", name);
	json_write_string(&json, "value", value.data);
	json_end_object(&json);
	return history(machine, instance, "labeled", 0, buffer_slice(json.out));
}

int label_from_function(struct machine *machine, uint64_t instance, struct slice name, struct slice value,
                        struct error *why)
{
	struct buffer plain = BUFFER_EMPTY;
	why->code = 0;
	if (json_kind(value) == JSON_NULL)
		return change(machine, instance, name, (struct slice){NULL, 0}, why);
	if (json_kind(value) != JSON_STRING) {
		error_set(why, ERR_TYPE, "the value of the label %.*s must be a string", SLICE_ARGS(name));
		return 0;
	}
	json_unquote(&plain, value);
	int code = change(machine, instance, name, slice_of(buffer_string(&plain)), why);
	buffer_finish(&plain);
	return code;
}

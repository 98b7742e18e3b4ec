/* Prints the result of `compose up --dry-run`: the leader's plan, and the uploads that only the client knows of. */
#include "compose.h"

#include "projects/plan.h"

#include "base/json_writer.h"

int compose_print_plan(struct compose *compose, struct slice plan)
{
	const struct compose_words *imports = &compose->planned_imports;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text, .comma = true};
	bool as_json = compose->context->form != OUTPUT_TABLE;
	plan = json_trim(plan);
	if (compose->refusal != NULL) {
		struct slice refusals = json_get(json_get(plan, "plan"), "refusals");
		size_t before = (size_t)(refusals.data - plan.data) + refusals.size - 1;
		buffer_append(&text, plan.data, before);
		json_write_string(&(struct json_writer){&text, json_count(refusals) > 0}, NULL, compose->refusal);
		plan = (struct slice){plan.data + before, plan.size - before};
	}
	buffer_append(&text, plan.data, plan.size - 1);
	json_begin_array(&json, "new_images");
	for (size_t i = 0; i < compose->planned_images.count; i++) {
		json_write_string(&json, NULL, compose->planned_images.all[i]);
		if (!as_json)
			printf("%s: its build gives a new image, which would be uploaded\n",
			       compose->planned_images.all[i]);
	}
	json_end_array(&json);
	json_begin_array(&json, "imports");
	for (size_t i = 0; i < imports->count; i += 2) {
		json_begin_object(&json, NULL);
		json_write_string(&json, "source", imports->all[i]);
		json_write_string(&json, "volume", imports->all[i + 1]);
		json_end_object(&json);
		if (!as_json)
			printf("%s would be imported into the volume %s\n", imports->all[i], imports->all[i + 1]);
	}
	json_end_array(&json);
	json_end_object(&json);
	compose->has_plan = true;
	int code = print_plan(compose->context, buffer_slice(&text));
	buffer_finish(&text);
	return code;
}

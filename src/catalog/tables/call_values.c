/* Finds the values that a call shares with its instance or with other calls. call_values.h describes the design. */
#include "catalog/tables/call_values.h"

#include "base/json.h"
#include "catalog/statement.h"
#include "catalog/tables/pending.h"

#include <xxhash.h>

/* A row of pi_call_value and its indexes take about 60 bytes, and as much time as 500 bytes of text. */
constexpr size_t SHARED_SIZE_MIN = 1024;

/* These numbers are stored. All other keys are hashes. */
enum value_key { KEY_NONE, KEY_OF_ARGS, KEY_OF_RESULT, KEY_FIRST_HASH = 4 };

static uint64_t key_of(struct slice value)
{
	return XXH3_64bits(value.data, value.size) >> 1 | KEY_FIRST_HASH;
}

/* Returns whether the value is the instance's arguments or its final result, or an error. */
static int instance_has(struct catalog *catalog, uint64_t id, enum value_key part, struct slice value)
{
	const struct catalog_instance *pending = pending_instance(catalog->pending, id);
	if (pending == nullptr)
		return STATEMENT_HAS_ROW(catalog,
		                         part == KEY_OF_ARGS ? STATEMENT_VALUE_IS_ARGS : STATEMENT_VALUE_IS_RESULT,
		                         sql_number(id), sql_text(value));
	if (part == KEY_OF_ARGS)
		return slice_equal(pending->args, value);
	return slice_is(pending->state, "completed") && slice_equal(pending->result, value);
}

/* Makes a stored value last for one more call. Returns 1, 0 if its key belongs to another text, or an error. */
static int store(struct catalog *catalog, const struct call_value *value)
{
	uint32_t ref = value->first_ref;
	struct call_value *pending = pending_value(catalog->pending, value->instance, value->key);
	if (pending != nullptr) {
		pending->first_ref = ref < pending->first_ref ? ref : pending->first_ref;
		pending->last_ref = ref > pending->last_ref ? ref : pending->last_ref;
		return slice_equal(pending->text, value->text);
	}
	int found = 0, code = 0;
	bool is_equal = true, is_covered = false;
	if (pending_instance(catalog->pending, value->instance) == nullptr) {
		sqlite3_stmt *statement;
		if ((code = STATEMENT_BIND(catalog, STATEMENT_VALUE_COMPARE, &statement, sql_number(value->instance),
		                           sql_number(value->key), sql_text(value->text), sql_number(ref))) != 0)
			return code;
		if ((found = statement_row(catalog, statement)) == 1) {
			is_equal = column_number(statement, 0) != 0;
			is_covered = column_number(statement, 1) != 0;
		}
		statement_end(statement);
	}
	if (found == 0)
		code = pending_add_row(catalog, PENDING_VALUE, value->instance, value);
	else if (found == 1 && !is_covered)
		code = STATEMENT_RUN(catalog, STATEMENT_VALUE_USE, sql_number(value->instance), sql_number(value->key),
		                     sql_number(ref));
	return found < 0 ? found : code != 0 ? code : is_equal;
}

/* Leaves the key as it is if the row must have the value itself. */
static int share(struct catalog *catalog, const struct catalog_call *row, struct slice value, uint64_t *key)
{
	if (value.size < SHARED_SIZE_MIN)
		return 0;
	int found = instance_has(catalog, row->instance, KEY_OF_RESULT, value);
	const struct call_value stored = {row->instance, found == 0 ? key_of(value) : KEY_OF_RESULT, row->ref, row->ref,
	                                  value};
	if (found == 0)
		found = store(catalog, &stored);
	if (found == 1)
		*key = stored.key;
	return found < 0 ? found : 0;
}

/* A call that was refused can have arguments that are no object. */
static struct slice largest_argument(struct slice args)
{
	struct json_iterator members;
	struct slice largest = {}, value;
	if (args.data[0] != '{')
		return largest;
	for (json_iterate(&members, args); json_next(&members, nullptr, &value);)
		largest = value.size > largest.size ? value : largest;
	return largest;
}

static int share_args(struct catalog *catalog, struct catalog_call *row)
{
	struct slice args = row->args, part = args;
	/* Only the first call is compared, because each comparison reads all arguments of the instance. */
	int code = row->ref == 1 ? instance_has(catalog, row->instance, KEY_OF_ARGS, args) : 0;
	if (code == 1)
		row->args_key = KEY_OF_ARGS;
	else if (code == 0)
		code = share(catalog, row, part = largest_argument(args), &row->args_key);
	if (row->args_key != KEY_NONE) {
		row->args.size = (size_t)(part.data - args.data);
		row->args_end = (struct slice){part.data + part.size, args.size - row->args.size - part.size};
	}
	return code < 0 ? code : 0;
}

int call_values_share(struct catalog *catalog, struct catalog_call *row)
{
	/* Only a call of a process has named arguments. Those of a wait must stay in the row, which an index reads. */
	bool shares_args = row->args.size >= SHARED_SIZE_MIN && slice_is(row->kind, "process");
	int code = shares_args ? share_args(catalog, row) : 0;
	if (code == 0)
		code = share(catalog, row, row->result, &row->result_key);
	if (row->result_key != KEY_NONE)
		row->result = (struct slice){};
	return code;
}

int call_values_return(struct catalog *catalog, uint64_t instance, struct slice result)
{
	if (result.size < SHARED_SIZE_MIN)
		return 0;
	uint64_t key = key_of(result);
	struct call_value *pending = pending_value(catalog->pending, instance, key);
	if (pending != nullptr && slice_equal(pending->text, result))
		pending->text = (struct slice){};
	if (pending != nullptr || pending_instance(catalog->pending, instance) != nullptr)
		return 0;
	return STATEMENT_RUN(catalog, STATEMENT_VALUE_RETURN, sql_number(instance), sql_number(key), sql_text(result));
}

int call_values_keep_args(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_VALUE_KEEP_ARGS, sql_number(instance), sql_number(KEY_OF_ARGS));
}

int call_values_trim(struct catalog *catalog, uint64_t instance, uint64_t last_ref)
{
	return STATEMENT_RUN(catalog, STATEMENT_VALUES_TRIM, sql_number(instance), sql_number(last_ref));
}

/* Decrypts the secrets of a call or task, and turns them into environment variables and a mask. */
#include "executor/calls/secret_values.h"

#include "base/memory.h"
#include "executor/calls/variables.h"

#include <sys/prctl.h>

struct secret_values {
	uint32_t references;
	uint32_t count;
	struct opened_secret *items;
	struct mask *mask; /* built when it is first needed; most calls of a pool only compare their values */
	struct arena arena;
};

int secret_values_open(const struct secret *secret, struct slice bundle, struct secret_values **ret_values,
                       struct error *error)
{
	if (bundle.size == 0) {
		*ret_values = NULL;
		return 0;
	}
	struct secret_values *values = mem_zero(sizeof *values);
	values->references = 1;
	int code = bundle_open(secret, bundle, &values->arena, &values->items, &values->count, error);
	if (code != 0) {
		secret_values_release(values);
		return code;
	}
	prctl(PR_SET_DUMPABLE, 0); /* Unlike RLIMIT_CORE, this is not inherited by work that has no secrets. */
	*ret_values = values;
	return 0;
}

struct secret_values *secret_values_hold(struct secret_values *values)
{
	if (values != NULL)
		values->references++;
	return values;
}

void secret_values_release(struct secret_values *values)
{
	if (values == NULL || --values->references > 0)
		return;
	mask_release(values->mask);
	arena_finish(&values->arena);
	mem_free(values);
}

uint32_t secret_values_count(const struct secret_values *values)
{
	return values != NULL ? values->count : 0;
}

bool secret_values_have(const struct secret_values *values, struct slice name)
{
	for (uint32_t i = 0; i < secret_values_count(values); i++) {
		if (slice_equal(values->items[i].use.name, name))
			return true;
	}
	return false;
}

struct slice secret_values_name(const struct secret_values *values, struct slice variable)
{
	for (uint32_t i = 0; i < secret_values_count(values); i++) {
		if (slice_equal(values->items[i].use.variable, variable))
			return values->items[i].use.name;
	}
	return variable;
}

bool secret_values_equal(const struct secret_values *left, const struct secret_values *right)
{
	bool equal = secret_values_count(left) == secret_values_count(right);
	for (uint32_t i = 0; equal && i < secret_values_count(left); i++)
		equal = slice_equal(left->items[i].use.variable, right->items[i].use.variable) &&
		        slice_equal(left->items[i].value, right->items[i].value);
	return equal;
}

struct mask *secret_values_mask(struct secret_values *values)
{
	if (values == NULL)
		return NULL;
	if (values->mask == NULL) {
		struct slice texts[SECRET_USES_MAX] = {0};
		for (uint32_t i = 0; i < values->count; i++)
			texts[i] = values->items[i].value;
		values->mask = mask_create(texts, values->count);
	}
	return values->mask;
}

int secret_values_check_result(const struct secret_values *values, int found, struct error *error)
{
	return found < 0 ? 0
	                 : error_set(error, ERR_DENIED, SECRET_IN_RESULT_FORMAT,
	                             SLICE_ARGS(values->items[found].use.name));
}

static bool is_replaced(const struct secret_values *values, const char *entry)
{
	struct slice name = {entry, strcspn(entry, "=")};
	for (uint32_t i = 0; i < values->count; i++) {
		if (slice_equal(values->items[i].use.variable, name))
			return true;
	}
	return false;
}

const char *const *secret_values_environment(const struct secret_values *values, const char *const *env,
                                             struct arena *arena)
{
	size_t count = 0;
	if (values == NULL)
		return env;
	while (env[count] != NULL)
		count++;
	struct variables variables = {arena, arena_alloc(arena, (count + values->count + 1) * sizeof(char *)), 0, NULL};
	for (size_t i = 0; i < count; i++) {
		if (!is_replaced(values, env[i]))
			variables.list[variables.count++] = env[i];
	}
	for (uint32_t i = 0; i < values->count; i++)
		variables_set(&variables, values->items[i].use.variable, values->items[i].value);
	return variables.list;
}

void secret_values_seal(const struct secret_values *values, const struct secret *secret, uint64_t nonce,
                        struct buffer *bundle)
{
	struct buffer envelope = BUFFER_EMPTY;
	for (uint32_t i = 0; i < secret_values_count(values); i++) {
		buffer_clear(&envelope);
		user_secret_seal(secret, values->items[i].use.name, nonce, values->items[i].value, &envelope);
		bundle_add(bundle, values->items[i].use, buffer_slice(&envelope));
	}
	buffer_finish(&envelope);
}

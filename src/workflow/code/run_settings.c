/* Writes and reads the settings of a run. Unlike those of a process they belong to one call, so they are stored with it. */
#include "workflow/code/run_settings.h"

#include "base/json.h"
#include "workflow/check/check_settings.h"

int run_settings_check(const struct code_command *command, struct error *error)
{
	struct process_settings parsed = {0};
	const char *expected = command->rate.size != 0 ? check_parse_rate(command->rate, &parsed) : NULL;
	if (expected != NULL)
		return error_set(error, ERR_INVALID, "rate must be %s", expected);
	if (command->limit_by.size != 0 && !run_has_limits(command))
		return error_set(error, ERR_INVALID, "limit_by needs a rate or a concurrency");
	if (command->limit_by.size > RUN_LIMIT_BY_MAX)
		return error_set(error, ERR_LIMIT, "limit_by has %zu bytes, but at most %d are allowed",
		                 command->limit_by.size, RUN_LIMIT_BY_MAX);
	return 0;
}

void run_settings_write(const struct code_command *command, struct buffer *out)
{
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	if (command->retries >= 0)
		json_write_int(&json, "retries", command->retries);
	if (command->backoff_ms >= 0)
		json_write_int(&json, "backoff_ms", command->backoff_ms);
	if (command->backoff_max_ms >= 0)
		json_write_int(&json, "backoff_max_ms", command->backoff_max_ms);
	if (command->jitter)
		json_write_int(&json, "jitter", 1);
	if (command->interruptible)
		json_write_bool(&json, "interruptible", true);
	if (command->concurrency != 0)
		json_write_int(&json, "concurrency", command->concurrency);
	if (command->rate.size != 0)
		json_write_slice(&json, "rate", command->rate);
	if (command->limit_by.size != 0)
		json_write_raw(&json, "limit_by", command->limit_by);
	json_end_object(&json);
}

int64_t run_setting_number(struct slice settings, const char *name, int64_t absent)
{
	struct slice member;
	long long number = absent;
	if (json_member(settings, slice_of(name), &member))
		json_integer(member, 0, INT64_MAX, &number);
	return number;
}

bool run_is_interruptible(struct slice settings)
{
	struct slice member;
	return json_member(settings, SLICE("interruptible"), &member);
}

bool run_settings_limits(struct slice settings, struct process_settings *ret_limits)
{
	struct slice rate;
	struct slice value;
	bool has_rate = json_member(settings, SLICE("rate"), &rate);
	int64_t concurrency = run_setting_number(settings, "concurrency", 0);
	if (!has_rate && concurrency == 0)
		return false;
	*ret_limits = (struct process_settings){.concurrency = (uint32_t)concurrency};
	if (has_rate) /* A valid rate has no escapes. */
		check_parse_rate((struct slice){rate.data + 1, rate.size - 2}, ret_limits);
	if (json_member(settings, SLICE("limit_by"), &value))
		ret_limits->limit_by = SLICE("limit_by");
	return true;
}

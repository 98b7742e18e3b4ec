/* The commands for partitions and quotas, which records/policy.h explains. */
#include "ask.h"

#include "base/duration.h"
#include "queries/cluster.h"
#include "queries/people.h"
#include "records/policy.h"
#include "workflow/jobs/job.h"
#include "workflow/types/quantity.h"

#include <string.h>

#define UNSET "unset"

static bool parse_duration(const char *word, uint64_t *ret_value)
{
	msec time = 0;
	bool is_valid = duration_parse(slice_of(word), &time) == 0 && time > 0;
	*ret_value = (uint64_t)time;
	return is_valid;
}

static bool parse_size(const char *word, uint64_t *ret_value)
{
	return quantity_bytes(slice_of(word), JOB_MEMORY_MAX, ret_value) && *ret_value >= JOB_MEMORY_MIN;
}

static bool parse_cpu(const char *word, uint64_t *ret_value)
{
	return quantity_decimal(slice_of(word), 1000, INT32_MAX, true, ret_value);
}

static bool parse_count(const char *word, uint64_t *ret_value)
{
	long long count = 0;
	bool is_valid = json_integer(slice_of(word), 0, INT32_MAX, &count) == 0;
	*ret_value = (uint64_t)count;
	return is_valid;
}

static bool parse_priority(const char *word, uint64_t *ret_value)
{
	return parse_count(word, ret_value) && *ret_value >= NAMESPACE_PRIORITY && *ret_value <= JOB_PRIORITY_MAX;
}

static const struct value_kind {
	bool (*parse)(const char *word, uint64_t *ret_value);
	const char *description;
} a_time = {parse_duration, "a duration such as 90m or 2d"},
  a_size = {parse_size, "a size of at least 1M, such as 512M or 8G"},
  some_cpus = {parse_cpu, "a number such as 64 or 0.5"}, a_count = {parse_count, "a whole number"},
  a_priority = {parse_priority, "a number from 50 to 100"};

static bool read_value(const struct arguments *arguments, const char *option, const struct value_kind *kind,
                       int64_t *ret_value)
{
	const char *word = flag_value(arguments, option);
	uint64_t value;
	*ret_value = word == NULL ? POLICY_KEEP : POLICY_NONE;
	if (word == NULL || strcmp(word, UNSET) == 0)
		return true;
	if (!kind->parse(word, &value))
		return FAIL_WITH(false, "%s must be %s, or `" UNSET "`, not \"%s\"", option, kind->description, word);
	*ret_value = (int64_t)value;
	return true;
}

/* --- Partitions --- */

static void warn_of_gaps(struct context *context, const char *name)
{
	struct slice row;
	if (try_row(context, SQL(PARTITION_GAPS, name), &row) != 0)
		return;
	if (cell_number(row, 0) != 0)
		print_error("warning: no node has the tag %s, so the jobs of %s will wait", cell_text(context, row, 2),
		            name);
	if (cell_number(row, 1) != 0)
		print_error("warning: no partition is the default, so a job that names none is refused; see --default");
}

int run_partition_set(struct context *context, const struct arguments *arguments)
{
	const char *tag = flag_value(arguments, "--on");
	Clusterd__Wire__Request *request = REQUEST(set_partition, SetPartition, .name = unconst(arguments->values[0]),
	                                           .is_default = POLICY_KEEP);
	Clusterd__Wire__SetPartition *body = request->set_partition;
	if (flag_given(arguments, "--default") && flag_given(arguments, "--no-default"))
		return FAIL_WITH(EXIT_USAGE, "give either --default or --no-default");
	if (flag_given(arguments, "--default") || flag_given(arguments, "--no-default"))
		body->is_default = flag_given(arguments, "--default");
	if (tag != NULL && partition_check_tag(slice_of(tag), &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "--on: %s", context->error.text);
	if (tag != NULL)
		body->tag = unconst(strcmp(tag, UNSET) == 0 ? ALL_NODES : tag);
	if (!read_value(arguments, "--default-time", &a_time, &body->default_time_ms) ||
	    !read_value(arguments, "--max-time", &a_time, &body->max_time_ms) ||
	    !read_value(arguments, "--memory-per-cpu", &a_size, &body->memory_per_cpu) ||
	    !read_value(arguments, "--max-memory", &a_size, &body->max_memory))
		return EXIT_USAGE;
	int code = ask(context, request, NULL);
	if (code == 0)
		warn_of_gaps(context, body->name);
	return code;
}

int run_partition_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	return print_query(context, PARTITION_TABLE, NULL, 0);
}

int run_partition_delete(struct context *context, const struct arguments *arguments)
{
	int code = ask(context,
	               REQUEST(set_partition, SetPartition, .name = unconst(arguments->values[0]), .remove = true),
	               NULL);
	if (code == 0)
		warn_of_gaps(context, "");
	return code;
}

/* --- Quotas --- */

static bool read_owner(const struct arguments *arguments, Clusterd__Wire__SetQuota *body)
{
	if (flag_given(arguments, "--everyone") == (arguments->value_count == 1))
		return FAIL_WITH(false, "give either the name of a Unix user, " OWNER_NAMESPACE "NAME or --everyone");
	body->owner = unconst(arguments->value_count == 1 ? arguments->values[0] : EVERYONE);
	return true;
}

int run_quota_set(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Request *request = REQUEST(set_quota, SetQuota, NO_FIELDS);
	Clusterd__Wire__SetQuota *body = request->set_quota;
	if (!read_owner(arguments, body) || !read_value(arguments, "--cpu", &some_cpus, &body->cpu) ||
	    !read_value(arguments, "--memory", &a_size, &body->memory) ||
	    !read_value(arguments, "--gpus", &a_count, &body->gpus) ||
	    !read_value(arguments, "--max-priority", &a_priority, &body->max_priority))
		return EXIT_USAGE;
	if (body->max_priority == POLICY_KEEP) /* Release 0.11 lacks the field, so it stays empty. */
		body->max_priority = 0;
	if (body->cpu == POLICY_KEEP && body->memory == POLICY_KEEP && body->gpus == POLICY_KEEP &&
	    body->max_priority == 0)
		return FAIL_WITH(EXIT_USAGE, "give a limit with --cpu, --memory, --gpus or --max-priority");
	int code = ask(context, request, NULL);
	if (code != 0 || !owner_is_namespace(slice_of(body->owner)))
		return code;
	const char *name = body->owner + strlen(OWNER_NAMESPACE);
	struct slice row = {};
	if (ask_row(context, SQL(NAMESPACE_EXISTS, name), &row) == 0 && row.size == 0)
		print_error("warning: there is no namespace %s yet; the quota applies once it exists", name);
	return EXIT_DONE;
}

int run_quota_list(struct context *context, const struct arguments *arguments)
{
	struct slice quotas;
	(void)arguments;
	int code = ask_json(context, REQUEST(list_quotas, ListQuotas, NO_FIELDS), &quotas);
	if (code == 0)
		output_objects_report(context->form, quotas, stdout);
	return code;
}

int run_quota_delete(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Request *request = REQUEST(set_quota, SetQuota, .remove = true);
	return read_owner(arguments, request->set_quota) ? ask(context, request, NULL) : EXIT_USAGE;
}

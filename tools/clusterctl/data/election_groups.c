/* Groups of elections: forming one, evening it out, and following its leaders. The state machine chooses the leaders
 * (coordinator/state/keys/elections.c), so evening out only has to ask one leader after another to step down. */
#include "ask.h"
#include "markers.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "queries/cluster.h"

#include <inttypes.h>

#define STEP_DOWN_MS 30000 /* A leader's command has its grace period first. */

static char *key_of(struct context *context, const char *prefix, const char *name)
{
	char *key = mem_format("%s%s", prefix, name);
	char *kept = arena_string(&context->arena, slice_of(key));
	mem_free(key);
	return kept;
}

static int check_group(const char *name)
{
	if (name[0] != '\0' && name[strlen(name) - 1] != '/')
		return EXIT_DONE;
	return FAIL_WITH(EXIT_USAGE, "name a group without a final slash, such as shard for shard/1 and shard/2");
}

int run_election_group(struct context *context, const struct arguments *arguments)
{
	char *key = key_of(context, ELECTION_GROUP_PREFIX, arguments->values[0]);
	int code = check_group(arguments->values[0]);
	if (code != 0 || (code = need_client(context)) != 0)
		return code;
	if (flag_given(arguments, "--remove"))
		return ask(context, REQUEST(delete_key, DeleteKey, .key = key), NULL);
	return ask(context, REQUEST(put, Put, .key = key), NULL);
}

/* --- evening out --- */

/* Returns 0 when the leader's lease has ended, ERR_TIMEOUT if it goes on leading, or another ERR_. */
static int ask_to_step_down(struct context *context, struct slice row)
{
	const char *token = DECIMAL(cell_number(row, 1));
	char *key = key_of(context, ELECTION_YIELD_PREFIX, cell_text(context, row, 0));
	int code = try_send(context, REQUEST(put, Put, .key = key, .lease = (uint64_t)cell_number(row, 2)),
	                    slice_of(token));
	struct waiting waiting = {.context = context, .interval = 20, .interval_max = 200, .limit = STEP_DOWN_MS};
	while (code == 0 && (code = try_ask(context, REQUEST(get, Get, .key = key), NULL)) == 0) {
		if (wait_more(&waiting, NULL) != 0) {
			try_ask(context, REQUEST(delete_key, DeleteKey, .key = key), NULL);
			return ERR_TIMEOUT;
		}
	}
	return code == ERR_NOT_FOUND ? 0 : code;
}

int run_election_rebalance(struct context *context, const struct arguments *arguments)
{
	const char *group = arguments->values[0];
	struct buffer asked = BUFFER_EMPTY;
	struct slice row;
	int result = check_group(group);
	if (result != 0 || (result = need_client(context)) != 0)
		return result;
	int code = try_ask(context, REQUEST(get, Get, .key = key_of(context, ELECTION_GROUP_PREFIX, group)), NULL);
	if (code == ERR_NOT_FOUND)
		return FAIL_WITH(EXIT_FAILED, "there is no group %s; form it with: clusterctl election group %s", group,
		                 group);
	buffer_append_string(&asked, "[0]");
	while (code == 0 &&
	       (code = try_row(context, SQL(GROUP_UNEVEN_ELECTION, group, buffer_string(&asked)), &row)) == 0 &&
	       row.size != 0) {
		asked.size--;
		buffer_format(&asked, ",%lld]", cell_number(row, 1));
		code = ask_to_step_down(context, row);
		if (code == ERR_TIMEOUT)
			result = FAIL_WITH(EXIT_TIME,
			                   "the leader of %s has not stepped down; only `election campaign` does so "
			                   "when asked, and `election resign` ends any other",
			                   cell_text(context, row, 0));
		code = code == ERR_TIMEOUT ? 0 : code;
	}
	buffer_finish(&asked);
	return code != 0 ? report(context) : result;
}

/* --- following --- */

/* An election without a leader has the token 0. */
static void print_change(struct context *context, struct slice row, uint64_t token)
{
	struct buffer line = BUFFER_EMPTY;
	struct json_writer json = {.out = &line};
	struct buffer election = BUFFER_EMPTY, value = BUFFER_EMPTY;
	json_unquote(&election, json_at(row, 0));
	json_unquote(&value, json_at(row, 2));
	if (context->form == OUTPUT_TABLE) {
		output_word(&line, buffer_slice(&election), ' ');
		buffer_format(&line, " %" PRIu64 "%s", token, token != 0 ? " " : "");
		if (token != 0)
			output_word(&line, buffer_slice(&value), ' ');
	} else {
		json_begin_object(&json, NULL);
		json_write_slice(&json, "election", buffer_slice(&election));
		json_write_uint(&json, "token", token);
		json_write_raw(&json, "value", token != 0 ? json_at(row, 2) : SLICE("null"));
		json_end_object(&json);
	}
	puts(buffer_string(&line));
	buffer_finish(&election);
	buffer_finish(&value);
	buffer_finish(&line);
}

static int compare_elections(struct slice one, struct slice other)
{
	struct buffer left = BUFFER_EMPTY, right = BUFFER_EMPTY;
	json_unquote(&left, json_at(one, 0));
	json_unquote(&right, json_at(other, 0));
	int order = slice_compare(buffer_slice(&left), buffer_slice(&right));
	buffer_finish(&left);
	buffer_finish(&right);
	return order;
}

/* Both arrays are ordered by election. */
static void print_changes(struct context *context, struct slice before, struct slice after)
{
	struct json_iterator olds = {0}, news = {0};
	json_iterate(&olds, before);
	json_iterate(&news, after);
	struct slice old, new;
	bool has_old = json_next(&olds, NULL, &old), has_new = json_next(&news, NULL, &new);
	while (has_old || has_new) {
		int order = !has_new ? -1 : !has_old ? 1 : compare_elections(old, new);
		if (order < 0)
			print_change(context, old, 0);
		else if (order > 0 || cell_number(old, 1) != cell_number(new, 1))
			print_change(context, new, (uint64_t)cell_number(new, 1));
		has_old = order <= 0 ? json_next(&olds, NULL, &old) : has_old;
		has_new = order >= 0 ? json_next(&news, NULL, &new) : has_new;
	}
	fflush(stdout);
}

int show_group_leaders(struct context *context, const char *group, struct buffer *shown)
{
	int code = try_send(context, SQL(GROUP_LEADERS, group), SLICE(""));
	if (code != 0)
		return code;
	print_changes(context, shown->size != 0 ? buffer_slice(shown) : SLICE("[]"), context->last_reply.payload);
	buffer_clear(shown);
	buffer_append_slice(shown, context->last_reply.payload);
	return 0;
}

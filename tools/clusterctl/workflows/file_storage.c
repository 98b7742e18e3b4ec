/* The commands that manage the stored files of a cluster: `file list`, `file release` and `file forget`. */
#include "ask.h"
#include "registration.h"
#include "workflow_filter.h"

#include "base/json_writer.h"
#include "queries/files.h"
#include "records/version.h"
#include "wire/crypto/digest.h"

#define NAMED_FILES_MAX 20

static int find_file(struct context *context, const char *hash, bool *ret_found)
{
	int code = try_ask(context, REQUEST(find_file, FindFile, .hash = unconst(hash)), NULL);
	*ret_found = code == 0;
	return code == 0 || code == ERR_NOT_FOUND ? 0 : report(context);
}

/* A find makes a node verify its whole copy, so this first tries to read one byte from the node that had the last file. */
static int find_quickly(struct context *context, const char *hash, uint64_t *node, bool *ret_found)
{
	int code = try_ask(context, REQUEST(read_program, ReadProgram, .node = *node, .hash = unconst(hash), .size = 1),
	                   NULL);
	if (code != 0 &&
	    (code = try_send(context, REQUEST(find_file, FindFile, .hash = unconst(hash)), SLICE(""))) == 0 &&
	    context->last_reply.response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM)
		*node = context->last_reply.response->program->node;
	*ret_found = code == 0;
	return code == 0 || code == ERR_NOT_FOUND ? 0 : report(context);
}

/* Appends a JSON array of rows of FILE_PAGE. */
static int collect_missing(struct context *context, uint64_t instance, bool verify, struct buffer *missing)
{
	struct json_writer json = {.out = missing};
	struct slice page;
	const char *hash = "";
	uint64_t node = 0;
	int code;
	json_begin_array(&json, NULL);
	do {
		code = ask_json(context, SQL(FILE_PAGE, DECIMAL(instance), hash), &page);
		for (struct slice row = {0}; code == 0 && json_step(page, &row);) {
			bool found;
			hash = cell_text(context, row, 0);
			code = verify ? find_file(context, hash, &found) : find_quickly(context, hash, &node, &found);
			if (code == 0 && !found)
				json_write_raw(&json, NULL, row);
		}
	} while (code == 0 && json_count(page) > 0);
	json_end_array(&json);
	return code;
}

static int list_missing(struct context *context, uint64_t instance)
{
	static const char *const columns[] = {FILE_PAGE_COLUMNS};
	struct buffer missing = BUFFER_EMPTY;
	int code = collect_missing(context, instance, true, &missing);
	if (code == 0)
		output_report(context->form, ROWS(columns, sizeof columns / sizeof *columns, buffer_slice(&missing)),
		              stdout);
	buffer_finish(&missing);
	return code;
}

bool warn_of_lost_files(struct context *context, const char *removed)
{
	struct buffer missing = BUFFER_EMPTY;
	size_t named = 0;
	int code = collect_missing(context, 0, false, &missing);
	size_t count = json_count(buffer_slice(&missing));
	if (count > 0)
		print_error("warning: no live node has %zu stored file%s; keep the disk of %s, if you still have it:",
		            count, count == 1 ? "" : "s", removed);
	JSON_EACH (row, buffer_slice(&missing)) {
		struct slice name = json_kind(json_at(row, 1)) == JSON_STRING ? json_at(row, 1) : SLICE("");
		if (named++ < NAMED_FILES_MAX)
			fprintf(stderr, "  %s %.*s\n", cell_text(context, row, 0), SLICE_ARGS(name));
	}
	if (count > 0)
		fputs("`clusterctl file list --missing` shows all of them, and what refers to them.\n", stderr);
	buffer_finish(&missing);
	return code == 0;
}

int run_file_list(struct context *context, const struct arguments *arguments)
{
	uint64_t id = 0;
	int code = need_client(context);
	if (code == 0 && arguments->value_count > 0 && (code = find_instance(context, arguments->values[0], &id)) == 0)
		code = need_row(context, "workflow", "pi_instance", DECIMAL(id));
	if (code != 0)
		return code;
	if (try_row(context, SQL(HAS_FILE_REFERENCES), &(struct slice){0}) == ERR_INVALID)
		return FAIL_WITH(EXIT_FAILED,
		                 "stored files belong to the whole cluster, so listing them needs at least "
		                 "the role read, and no namespace");
	output_keep_cells_whole();
	if (flag_given(arguments, "--missing"))
		return list_missing(context, id);
	return id != 0 ? print_query(context, FILES_OF_INSTANCE, (const char *[]){DECIMAL(id)}, 1)
	               : print_query(context, FILE_USAGE, NULL, 0);
}

int run_file_release(struct context *context, const struct arguments *arguments)
{
	return run_action(context, arguments, "release", &(struct action_options){0});
}

static int check_lost(struct context *context, const struct arguments *arguments)
{
	struct buffer hashes = BUFFER_EMPTY;
	struct json_writer json = {.out = &hashes};
	struct slice row;
	int code = 0;
	json_begin_array(&json, NULL);
	for (int i = 0; i < arguments->value_count && code == 0; i++) {
		bool found;
		code = find_file(context, arguments->values[i], &found);
		if (found)
			code = FAIL_WITH(EXIT_FAILED, "the file %s is not lost; to remove it, delete what refers to it",
			                 arguments->values[i]);
		json_write_string(&json, NULL, arguments->values[i]);
	}
	json_end_array(&json);
	if (code == 0)
		code = ask_row(context, SQL(FILE_FIRST_UNKNOWN, buffer_string(&hashes)), &row);
	if (code == 0 && row.size != 0)
		code = FAIL_WITH(EXIT_FAILED, "the cluster knows no file %s; see `clusterctl file list --missing`",
		                 cell_text(context, row, 0));
	buffer_finish(&hashes);
	return code;
}

int run_file_forget(struct context *context, const struct arguments *arguments)
{
	for (int i = 0; i < arguments->value_count; i++) {
		if (!digest_is_hex(slice_of(arguments->values[i])))
			return FAIL_WITH(EXIT_USAGE, "argument %d is not a SHA-256 of 64 lowercase hex digits", i + 1);
	}
	int code = need_client(context);
	if (code == 0)
		code = check_lost(context, arguments);
	for (int i = 0; i < arguments->value_count && code == 0; i++)
		code = ask(context, REQUEST(forget_file, ForgetFile, .hash = unconst(arguments->values[i])), NULL);
	return code;
}

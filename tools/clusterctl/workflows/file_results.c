/* Downloads the files of a workflow's result: side by side for --output-dir, and in the result's structure for
 * --output-tree. Nothing is deleted, so it warns of what could be mistaken for a part of the result. */
#include "ask.h"
#include "files.h"
#include "input.h"
#include "interrupt.h"
#include "pack/pack.h"
#include "partial_results.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "queries/instance_statements.h"
#include "workflow/types/encoded_value.h"
#include "workflow/types/file_layout.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

#define STORED_RESULT_MAX (65u << 20) /* above the limit of the SDKs */

/* All paths are relative to `directory`, and begin with a slash. */
struct saving {
	struct context *context;
	const char *directory;
	struct file_layout layout;
	struct name_map saved; /* the paths of all files and directories */
	struct slice *made;    /* those of the directories */
	size_t made_count, made_capacity;
	const char *tree;      /* the path of the Directory that is being saved */
	bool has_named_number; /* A warning has shown a numbered name. */
};

static const char *keep(struct saving *saving, char *take_text)
{
	const char *kept = arena_string(&saving->layout.arena, slice_of(take_text));
	mem_free(take_text);
	return kept;
}

static const char *on_disk(struct saving *saving, struct slice path)
{
	return keep(saving, mem_format("%s%.*s", saving->directory, SLICE_ARGS(path)));
}

/* ---- Numbered names ---- */

static struct slice without_extension(const char *name)
{
	const char *dot = strrchr(name, '.');
	return dot != NULL && dot != name ? (struct slice){name, (size_t)(dot - name)} : slice_of(name);
}

/* The second out.png of a result is saved as out-2.png. */
static const char *numbered_path(struct saving *saving, const char *name, uint32_t number)
{
	struct slice base = without_extension(name);
	return keep(saving, number == 1 ? mem_format("/%s", name)
	                                : mem_format("/%.*s-%u%s", SLICE_ARGS(base), number, name + base.size));
}

static void number_names(struct saving *saving)
{
	struct name_map taken = {0}, counts = {0};
	for (size_t i = 0; i < saving->layout.count; i++) {
		struct layout_file *file = &saving->layout.all[i];
		name_map_add(&counts, slice_of(file->name), arena_alloc(&counts.arena, sizeof(uint32_t)));
		uint32_t *count = (uint32_t *)(uintptr_t)name_map_get(&counts, slice_of(file->name));
		do {
			file->number = ++*count;
			file->path = numbered_path(saving, file->name, file->number);
		} while (!name_map_add(&taken, slice_of(file->path), file));
	}
	name_map_finish(&taken);
	name_map_finish(&counts);
}

/* ---- Warnings ---- */

static void warn_of_numbering(struct saving *saving, const struct layout_file *file)
{
	const struct layout_file *first = file->first;
	struct slice next = slice_of(numbered_path(saving, file->name, file->number + 1));
	struct stat status;
	if (name_map_get(&saving->saved, next) == NULL && lstat(on_disk(saving, next), &status) == 0)
		print_error("warning: %s is not part of this result, but continues its numbered names",
		            on_disk(saving, next));
	if (file->number != first->number ||
	    (file->number > 1 && !slice_equal(without_extension(file->name), without_extension(first->name)))) {
		saving->has_named_number = true;
		print_error(
			"warning: %s%s belongs to %s%s, but their names no longer match; --output-tree keeps the names",
			saving->directory, file->path, saving->directory, first->path);
	}
}

static void warn_of_equal_names(const struct saving *saving)
{
	for (size_t i = 0; i < saving->layout.count; i++) {
		const struct layout_file *file = &saving->layout.all[i];
		if (file->number > 1) {
			print_error("warning: equal names in the result are numbered in their order, as in %s%s; "
			            "--output-tree with --name-by keeps the names",
			            saving->directory, file->path);
			return;
		}
	}
}

static void warn_of_other_entries(struct saving *saving, struct slice path)
{
	DIR *directory = opendir(on_disk(saving, path));
	if (directory == NULL)
		return;
	for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
		struct slice inner = slice_of(keep(saving, mem_format("%.*s/%s", SLICE_ARGS(path), entry->d_name)));
		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
		    strcmp(entry->d_name, REPLACED_FILES) == 0 || name_map_get(&saving->saved, inner) != NULL)
			continue;
		print_error("warning: %s has entries that are not part of this result, such as %s",
		            on_disk(saving, path), on_disk(saving, inner));
		break;
	}
	closedir(directory);
}

/* ---- Saving ---- */

/* Makes the directory before each slash. */
static int make_parents(struct saving *saving, const char *path)
{
	int code = 0;
	for (const char *slash = strchr(path + 1, '/'); slash != NULL && code == 0; slash = strchr(slash + 1, '/')) {
		struct slice parent = {path, (size_t)(slash - path)};
		if (!name_map_add(&saving->saved, parent, saving))
			continue;
		mem_grow(saving->made, saving->made_capacity, saving->made_count + 1);
		saving->made[saving->made_count++] = parent;
		code = make_directories(on_disk(saving, parent), &saving->context->error);
	}
	return code;
}

static int refuse_invalid(struct saving *saving)
{
	return error_set(&saving->context->error, ERR_INVALID,
	                 "a File or Directory of the result has an invalid name, path, size or SHA-256");
}

static int save_file(struct saving *saving, struct slice value, const char *path)
{
	struct file_id file;
	if (!file_value_read(value, &file, NULL))
		return refuse_invalid(saving);
	uint32_t mode = file_value_mode(value);
	int code = make_parents(saving, path);
	if (code != 0)
		return code;
	name_map_add(&saving->saved, slice_of(path), saving);
	return download_file(saving->context, file.hash, on_disk(saving, slice_of(path)),
	                     mode == FILE_MODE_USUAL ? 0666 : mode);
}

static int save_entry(void *context, struct slice inner, struct slice file)
{
	struct saving *saving = context;
	const char *path = keep(saving,
	                        mem_format("%s%.*s%s", saving->tree, SLICE_ARGS(inner), file.size > 0 ? "" : "/"));
	return file.size > 0 ? save_file(saving, file, path) : make_parents(saving, path);
}

static int save_directory(struct saving *saving, const struct layout_file *directory)
{
	struct buffer name = BUFFER_EMPTY;
	saving->tree = keep(saving, mem_format("%s/", directory->path));
	int code = make_parents(saving, saving->tree);
	if (code == 0)
		code = directory_value_read(directory->value, &name, save_entry, saving);
	buffer_finish(&name);
	return code;
}

/* A worker's File can have any name. Only its last component is used, so that no name leads out of the directory. */
static int drop_folders(void *context, struct slice value, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	struct slice name = json_get(value, "name");
	const char *slash = json_kind(name) == JSON_STRING ? strrchr(json_text(name, &text), '/') : NULL;
	(void)context;
	if (slash != NULL) {
		buffer_append(out, value.data, (size_t)(name.data - value.data));
		json_quote(out, slice_of(slash + 1));
		buffer_append(out, name.data + name.size, (size_t)(value.data + value.size - (name.data + name.size)));
	} else {
		buffer_append_slice(out, value);
	}
	buffer_finish(&text);
	return 0;
}

static int save_result(struct context *context, struct slice shape, struct slice result, const char *directory,
                       bool mirrors)
{
	struct saving saving = {.context = context, .directory = directory};
	int code = 0;
	if (directory == NULL || json_check(result, NULL) != 0)
		return 0;
	struct buffer renamed = BUFFER_EMPTY;
	file_values_map(shape, result, drop_folders, NULL, &renamed);
	result = buffer_slice(&renamed);
	const char *field = flag_value(context->arguments, "--name-by");
	bool flat_lists = flag_given(context->arguments, "--flat-lists");
	if (!mirrors) {
		file_layout_init(&saving.layout, shape, result);
		number_names(&saving);
	} else if (file_layout_init_tree(&saving.layout, shape, result, field, flat_lists, &context->error) != 0) {
		code = error_prefix(&context->error, "nothing was downloaded, because of %s",
		                    field == NULL ? "--flat-lists"
		                    : flat_lists  ? "--name-by or --flat-lists"
		                                  : "--name-by");
	}
	for (size_t i = 0; i < saving.layout.count && code == 0; i++) {
		const struct layout_file *file = &saving.layout.all[i];
		code = file->is_directory ? save_directory(&saving, file) : save_file(&saving, file->value, file->path);
	}
	if (code == 0 && saving.layout.has_invalid)
		code = refuse_invalid(&saving);
	if (code == 0 && mirrors)
		warn_of_other_entries(&saving, SLICE(""));
	for (size_t i = 0; i < saving.made_count && code == 0; i++)
		warn_of_other_entries(&saving, saving.made[i]);
	for (size_t i = 0; i < saving.layout.count && code == 0 && !mirrors; i++)
		warn_of_numbering(&saving, &saving.layout.all[i]);
	if (code == 0 && !mirrors && !saving.has_named_number)
		warn_of_equal_names(&saving);
	struct buffer warning = BUFFER_EMPTY;
	if (code == 0 && file_layout_warn(&saving.layout, &warning))
		print_error("%s", buffer_string(&warning));
	buffer_finish(&warning);
	mem_free(saving.made);
	name_map_finish(&saving.saved);
	file_layout_finish(&saving.layout);
	buffer_finish(&renamed);
	return code;
}

int decode_result(struct context *context, struct slice *result, bool *ret_is_encrypted)
{
	struct file_id file;
	struct buffer content = BUFFER_EMPTY;
	*ret_is_encrypted = false;
	if (json_check(*result, NULL) != 0 || !value_is_encoded(MACHINE_VERSION, *result))
		return 0;
	struct slice stored = json_get(*result, "$encoded");
	if (json_kind(stored) == JSON_ARRAY) { /* This wraps a plain value that looks like an encoded one. */
		*result = json_at(stored, 0);
		return 0;
	}
	*ret_is_encrypted = !json_is(json_get(stored, "name"), "plain") || !file_value_read(stored, &file, NULL);
	if (*ret_is_encrypted)
		return 0;
	FILE *copy = tmpfile();
	if (copy == NULL)
		return error_set(&context->error, ERR_IO, "cannot create a temporary file: %s", strerror(errno));
	int code = download_into(context, file.hash, fileno(copy), "the result");
	rewind(copy);
	if (code == 0)
		code = read_stream(copy, "the result", STORED_RESULT_MAX, &content, &context->error);
	fclose(copy);
	*result = (struct slice){arena_string(&context->arena, buffer_slice(&content)), content.size};
	buffer_finish(&content);
	return code;
}

static int report_download(struct context *context, uint64_t id)
{
	int code = report(context);
	fprintf(stderr,
	        "The result is kept. Download it with: clusterctl workflow wait %" PRIu64 " --output-tree DIR\n", id);
	return code;
}

/* Each call gets a directory, in which its files lie as --output-dir would put them. */
static int save_partial(struct context *context, const struct partial_result *results, size_t count,
                        const char *directory)
{
	int code = 0;
	for (size_t i = 0; i < count && code == 0 && directory != NULL; i++) {
		char *place = mem_format("%s/partial/%s", directory, results[i].place);
		code = make_directories(place, &context->error);
		if (code == 0)
			code = save_result(context, results[i].shape, results[i].value, place, false);
		mem_free(place);
	}
	if (code == 0 && directory != NULL && count != 0)
		print_error("the files of %zu finished step%s are in %s/partial", count, count == 1 ? "" : "s",
		            directory);
	return code;
}

static int save_after_failure(struct context *context, uint64_t id, const char *flat, const char *tree)
{
	struct partial_result *results = NULL;
	size_t count = 0;
	if (partial_results_find(context, id, &results, &count) != 0 ||
	    save_partial(context, results, count, tree) != 0 || save_partial(context, results, count, flat) != 0)
		print_error("cannot download the files of the finished steps: %s", context->error.text);
	else if (count == 0)
		print_error("nothing was downloaded, because no step has returned a file");
	else
		print_error("files that a finished step has read are left out; `clusterctl workflow recreate %" PRIu64
		            " DIR --call N` fetches the inputs of a call, and `clusterctl workflow history %" PRIu64
		            "` lists the calls",
		            id, id);
	mem_free(results);
	return EXIT_FAILED;
}

int check_result_options(const struct arguments *arguments, bool waits)
{
	if (flag_given(arguments, "--name-by") && !flag_given(arguments, "--output-tree"))
		return FAIL_WITH(EXIT_USAGE, "--name-by needs --output-tree");
	if (flag_given(arguments, "--flat-lists") && !flag_given(arguments, "--output-tree"))
		return FAIL_WITH(EXIT_USAGE, "--flat-lists needs --output-tree");
	if (!waits && (flag_given(arguments, "--output-dir") || flag_given(arguments, "--output-tree")))
		return FAIL_WITH(EXIT_USAGE, "--output-dir and --output-tree need --wait");
	return EXIT_DONE;
}

int await_end_with_files(struct context *context, uint64_t id, const struct arguments *arguments)
{
	const char *flat = flag_value(arguments, "--output-dir"), *tree = flag_value(arguments, "--output-tree");
	struct slice row, unused, shape;
	if ((flat != NULL && make_directories(flat, &context->error) != 0) ||
	    (tree != NULL && make_directories(tree, &context->error) != 0))
		return report_download(context, id);
	int code = await_end(context, id);
	if (code == EXIT_FAILED && (flat != NULL || tree != NULL))
		return save_after_failure(context, id, flat, tree);
	if (code != EXIT_DONE || (flat == NULL && tree == NULL))
		return code;
	fflush(stdout);
	interrupt_say("clusterctl: the download is incomplete; repeat it with: clusterctl workflow wait %" PRIu64
	              " %s DIR\n",
	              id, tree != NULL ? "--output-tree" : "--output-dir");
	if ((code = ask_row(context, SQL(SQL_INSTANCE_RESULT, DECIMAL(id)), &row)) != EXIT_DONE)
		return code;
	if (row.size == 0)
		return FAIL_WITH(EXIT_FAILED, "workflow %" PRIu64 " is no longer retained", id);
	const char *name = cell_text(context, row, 0);
	struct slice result = slice_of(cell_text(context, row, 2));
	if (ask_file_shapes(context, name, (uint32_t)cell_number(row, 1), &context->arena, &unused, &shape) != 0)
		return report_download(context, id);
	bool is_encrypted = false;
	if (shape.size != 0 && decode_result(context, &result, &is_encrypted) != 0)
		return report(context);
	if (is_encrypted)
		return FAIL_WITH(EXIT_FAILED,
		                 "the result is encrypted, so only an SDK with its codec can download its files");
	if (save_result(context, shape, result, tree, true) != 0 ||
	    save_result(context, shape, result, flat, false) != 0)
		return report_download(context, id);
	if (shape.size == 0)
		print_error("the result of %s has no File, so nothing was downloaded", name);
	return EXIT_DONE;
}

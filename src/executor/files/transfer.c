/* Builds the list of files that a transfer moves, and the result that it ends with. */
#include "executor/files/transfer.h"

#include "base/json.h"
#include "base/memory.h"
#include "executor/calls/directory_listing.h"
#include "executor/files/file_io.h"
#include "workflow/check/check.h"

#include <fcntl.h>
#include <sys/stat.h>

static char *keep(struct transfer *transfer, struct slice text)
{
	return arena_string(&transfer->arena, text);
}

struct transfer *transfer_create(const char *directory, transfer_done *done, void *owner)
{
	struct transfer *transfer = mem_zero(sizeof *transfer);
	transfer->directory = keep(transfer, slice_of(directory));
	transfer->done = done;
	transfer->owner = owner;
	return transfer;
}

static void destroy(struct transfer *transfer)
{
	arena_finish(&transfer->arena);
	mem_free(transfer->items);
	mem_free(transfer);
}

static struct transfer_item *add_item(struct transfer *transfer, struct slice path)
{
	mem_grow(transfer->items, transfer->capacity, transfer->count + 1);
	transfer->items[transfer->count] = (struct transfer_item){.path = keep(transfer, path)};
	return &transfer->items[transfer->count++];
}

static void make_empty_directory(struct transfer *transfer, struct slice path)
{
	char *whole = mem_format("%s/%.*s", transfer->directory, SLICE_ARGS(path));
	if (check_path_fault(check_attachment_path(path)) != NULL || file_make_parents(AT_FDCWD, whole, 0777) != 0)
		transfer->failure = "cannot create an empty directory of a Directory argument";
	mem_free(whole);
}

void transfer_add_attachments(struct transfer *transfer, const struct process_file *files, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!process_file_is_stored(&files[i]))
			continue;
		if (files[i].path.size > 0 && files[i].path.data[files[i].path.size - 1] == '/') {
			make_empty_directory(transfer, files[i].path);
			continue;
		}
		struct transfer_item *item = add_item(transfer, files[i].path);
		bool is_input = strncmp(item->path, FILE_INPUTS, strlen(FILE_INPUTS)) == 0;
		item->mode = is_input ? 0444 : 0755;
		if (files[i].mode != 0)
			item->mode = files[i].mode & (is_input ? 0555 : 0777);
		if (!file_id_parse(files[i].hash, &item->id) || check_path_fault(files[i].path) != NULL)
			transfer->failure = "a File argument has an invalid name, size or SHA-256";
	}
}

/* Anything but a string is left to the check of the result's type. */
static int add_result(void *context, struct slice value, struct buffer *out)
{
	struct buffer path = BUFFER_EMPTY;
	struct transfer *transfer = context;
	struct stat status;
	(void)out;
	if (transfer->only_paths && json_kind(value) == JSON_OBJECT && transfer->failure == NULL)
		transfer->failure = keep(transfer, SLICE("in a namespace, a step must return the path of a file"));
	if (json_kind(value) != JSON_STRING)
		return 0;
	json_unquote(&path, value);
	struct transfer_item *item = add_item(transfer, buffer_slice(&path));
	char *whole = mem_format("%s/%s", item->path[0] == '/' ? "" : transfer->directory, item->path);
	item->mode = stat(whole, &status) == 0 ? status.st_mode : FILE_MODE_USUAL;
	mem_free(whole);
	buffer_finish(&path);
	return 0;
}

void transfer_add_results(struct transfer *transfer, struct slice shape, struct slice value, const char *other,
                          bool disposable)
{
	struct buffer listed = BUFFER_EMPTY;
	struct error error;
	int directories = directories_list(shape, value, transfer->directory, other, &listed, &error);
	if (directories < 0)
		transfer->failure = keep(transfer, slice_of(error.text));
	transfer->has_directories = directories != 0;
	transfer->collects = true;
	transfer->shape = slice_of(keep(transfer, shape));
	transfer->value = slice_of(keep(transfer, directories > 0 ? buffer_slice(&listed) : value));
	buffer_finish(&listed);
	transfer->other = other != NULL ? keep(transfer, slice_of(other)) : NULL;
	transfer->disposable = disposable;
	file_values_map(transfer->shape, transfer->value, add_result, transfer, NULL);
}

struct transfer *transfer_start(struct transfer *take_transfer, const struct file_store *store)
{
	bool idle = take_transfer->count == 0 && !take_transfer->has_directories && take_transfer->failure == NULL;
	if (idle || store->start == NULL) {
		destroy(take_transfer);
		return NULL;
	}
	store->start(store->context, take_transfer);
	return take_transfer;
}

void transfer_cancel(struct transfer *transfer)
{
	if (transfer != NULL)
		transfer->done = NULL;
}

static int write_result(void *context, struct slice value, struct buffer *out)
{
	const struct transfer_item **next = context;
	if (json_kind(value) != JSON_STRING) {
		buffer_append_slice(out, value);
		return 0;
	}
	const struct transfer_item *item = (*next)++;
	const char *slash = strrchr(item->path, '/');
	file_value_write_mode(out, slice_of(slash != NULL ? slash + 1 : item->path), &item->id, item->mode);
	return 0;
}

void transfer_finish(struct transfer *take_transfer, const char *failure)
{
	struct buffer text = BUFFER_EMPTY;
	const struct transfer_item *next = take_transfer->items;
	if (failure != NULL)
		buffer_format(&text, "%s: %s",
		              take_transfer->collects ? "cannot return a file" : "cannot provide a file", failure);
	else if (take_transfer->collects && take_transfer->done != NULL)
		file_values_map(take_transfer->shape, take_transfer->value, write_result, &next, &text);
	if (take_transfer->done != NULL)
		take_transfer->done(take_transfer->owner, failure != NULL ? buffer_string(&text) : NULL,
		                    failure != NULL ? SLICE("") : slice_of(buffer_string(&text)));
	buffer_finish(&text);
	destroy(take_transfer);
}

/* Builds the list of files that a transfer moves, and the result that it ends with. */
#include "executor/files/transfer.h"

#include "base/json.h"
#include "base/memory.h"
#include "workflow/check/check.h"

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

void transfer_add_attachments(struct transfer *transfer, const struct process_file *files, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!process_file_is_stored(&files[i]))
			continue;
		struct transfer_item *item = add_item(transfer, files[i].path);
		item->mode = strncmp(item->path, FILE_INPUTS, strlen(FILE_INPUTS)) == 0 ? 0444 : 0755;
		if (!file_id_parse(files[i].hash, &item->id) || check_path_fault(files[i].path) != NULL)
			transfer->failure = "a File argument has an invalid name, size or SHA-256";
	}
}

/* Anything but a string is left to the check of the result's type. */
static int add_result(void *context, struct slice value, struct buffer *out)
{
	struct buffer path = BUFFER_EMPTY;
	(void)out;
	if (json_kind(value) != JSON_STRING)
		return 0;
	json_unquote(&path, value);
	add_item(context, buffer_slice(&path));
	buffer_finish(&path);
	return 0;
}

void transfer_add_results(struct transfer *transfer, struct slice shape, struct slice value, const char *other,
                          bool disposable)
{
	transfer->collects = true;
	transfer->shape = slice_of(keep(transfer, shape));
	transfer->value = slice_of(keep(transfer, value));
	transfer->other = other != NULL ? keep(transfer, slice_of(other)) : NULL;
	transfer->disposable = disposable;
	file_values_map(transfer->shape, transfer->value, add_result, transfer, NULL);
}

struct transfer *transfer_start(struct transfer *take_transfer, const struct file_store *store)
{
	if (take_transfer->count == 0 || store->start == NULL) {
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
	file_value_write(out, slice_of(slash != NULL ? slash + 1 : item->path), &item->id);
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

/* The file store of `worker run`: it downloads the File arguments of a call and uploads the files of its result, so that
 * the command sees paths, exactly as the child of a pool on a node does. */
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "files.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

void worker_files_start(void *context, struct transfer *take_transfer)
{
	struct worker_files *files = context;
	mem_grow(files->waiting, files->capacity, files->count + 1);
	files->waiting[files->count++] = take_transfer;
	files->any = true;
	loop_stop(client_loop(files->context->client)); /* client_await looks at `any` */
}

static int place(struct context *context, const struct transfer *transfer, const struct transfer_item *item)
{
	char *path = mem_format("%s/%s", transfer->directory, item->path);
	int descriptor = file_create_below(AT_FDCWD, path, item->mode);
	int code = descriptor >= 0 ? download_into(context, item->id.hash, descriptor, item->path)
	                           : error_set(&context->error, ERR_IO, "cannot create %s: %s", path, strerror(errno));
	if (descriptor >= 0)
		close(descriptor);
	mem_free(path);
	return code;
}

static int collect(struct context *context, const struct transfer *transfer, struct transfer_item *item)
{
	struct opened_file file;
	int code = file_open_inside(transfer->directory, transfer->other, item->path, &file, &context->error);
	if (code != 0)
		return code;
	item->id.size = file.size;
	code = upload_open_file(context, file.descriptor, item->path, false, &item->id);
	close(file.descriptor);
	return code;
}

void worker_files_run(struct worker_files *files)
{
	struct context *context = files->context;
	for (size_t i = 0; i < files->count; i++) { /* more may be added meanwhile */
		struct transfer *transfer = files->waiting[i];
		int code = transfer->failure != NULL ? error_set(&context->error, ERR_INVALID, "%s", transfer->failure)
		                                     : 0;
		for (size_t k = 0; k < transfer->count && code == 0 && transfer->done != NULL; k++)
			code = transfer->collects ? collect(context, transfer, &transfer->items[k])
			                          : place(context, transfer, &transfer->items[k]);
		forget_uploads();
		transfer_finish(transfer, code != 0 ? context->error.text : NULL);
	}
	files->count = 0;
	files->any = false;
}

void worker_files_finish(struct worker_files *files)
{
	for (size_t i = 0; i < files->count; i++)
		transfer_finish(files->waiting[i], "the worker was stopped");
	mem_free(files->waiting);
}

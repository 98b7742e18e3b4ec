/* Uploads the archive of an image in parts, so that the layers which the cluster has are not sent again. See
 * executor/images/outline.h. */
#include "ask.h"
#include "files.h"

#include "records/version.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static int upload_parts(struct context *context, int archive, const char *path, bool only_hash, struct outline *outline,
                        struct file_id *ret_file)
{
	int code = 0;
	for (struct outline_part *part = outline->parts; part < outline->parts + outline->count && code == 0; part++) {
		code = upload_range(context, archive, path, part->offset, true, &part->file);
		/* An upload is skipped only if the connected node has the file, but any node's copy will do. */
		if (code == 0 && !only_hash && !cluster_has_file(context, part->file.hash))
			code = upload_range(context, archive, path, part->offset, false, &part->file);
	}
	if (code != 0)
		return code;
	int file = memfd_create("outline", MFD_CLOEXEC);
	if (file < 0 || outline_write(outline, archive, file) != 0)
		code = error_set(&context->error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	if (code == 0) {
		ret_file->size = (uint64_t)lseek(file, 0, SEEK_END);
		code = upload_open_file(context, file, path, only_hash, ret_file);
	}
	if (file >= 0)
		close(file);
	return code;
}

int upload_image(struct context *context, const char *path, bool only_hash, struct file_id *ret_file,
                 struct outline *ret_outline)
{
	int archive = open_regular_file(path, &ret_file->size, &context->error);
	if (archive < 0)
		return archive;
	outline_read(archive, ret_outline);
	if (ret_outline->count > 0) { /* it has come from the cluster, which must still have the parts */
		int code = upload_open_file(context, archive, path, only_hash, ret_file);
		for (size_t i = 0; i < ret_outline->count && code == 0; i++)
			code = cluster_has_file(context, ret_outline->parts[i].file.hash)
			               ? 0
			               : error_set(&context->error, ERR_NOT_FOUND,
			                           "the cluster lacks a layer of %s; try again", path);
		close(archive);
		return code;
	}
	outline_plan(archive, ret_outline);
	int code = upload_open_file(context, archive, path, only_hash || ret_outline->count > 0, ret_file);
	/* The hash is part of a job's version. An archive that was once uploaded whole must not restart its job. */
	if (code == 0 && ret_outline->count > 0 && cluster_has_file(context, ret_file->hash))
		ret_outline->count = 0;
	if (code == 0 && ret_outline->count > 0)
		code = upload_parts(context, archive, path, only_hash, ret_outline, ret_file);
	close(archive);
	return code;
}

int upload_new_image(struct context *context, const char *path, struct file_id *ret_file)
{
	struct outline outline = {0};
	int archive = open_regular_file(path, &ret_file->size, &context->error);
	if (archive < 0)
		return archive;
	outline_plan(archive, &outline);
	int code = outline.count > 0 ? upload_parts(context, archive, path, false, &outline, ret_file)
	                             : upload_open_file(context, archive, path, false, ret_file);
	close(archive);
	return code;
}

/* The client's side of the files that an import sets aside. See process/volume_import.h. */
#include "volume.h"

#include "ask.h"
#include "job_query.h"

#include "base/volume_stamp.h"
#include "queries/listings.h"

void volume_name_displaced(struct slice response, const char *volume)
{
	struct buffer text = BUFFER_EMPTY;
	if (json_get_text(response, "displaced", &text)[0] != '\0')
		fprintf(stderr, "setting aside from %s:\n%s", volume, buffer_string(&text));
	if (json_get_text(response, "copy", &text)[0] != '\0')
		fprintf(stderr, "To get them back, run `clusterctl volume put-back %s %s`.\n", volume,
		        buffer_string(&text));
	buffer_finish(&text);
}

int run_volume_put_back(struct context *context, const struct arguments *arguments)
{
	static const char sql[] = "SELECT node_id, " VOLUME_STAMP_SQL " FROM (" VOLUME_LISTING
				  ") AS v WHERE job = 'all-jobs' AND name = ?1";
	const char *name = arguments->values[0];
	struct buffer row = BUFFER_EMPTY;
	struct buffer stamp = BUFFER_EMPTY;
	struct reply reply;
	int code = check_text(name, "the volume name") && check_text(arguments->values[1], "the copy's name")
	                   ? need_client(context)
	                   : EXIT_USAGE;
	if (code != 0)
		return code;
	if ((code = query_row(context, sql, &name, 1, &row)) == 0 && row_number(&row, 0) == 0)
		code = error_set(&context->error, ERR_NOT_FOUND,
		                 "no live node has a shared volume %s; see `clusterctl volume list`", name);
	client_set_timeout(context->client, context->timeout_given ? context->timeout : MSEC_NEVER);
	if (code == 0)
		code = try_ask(context,
		               REQUEST(begin_volume, VolumeFiles, .node = (uint64_t)row_number(&row, 0),
		                       .job = unconst("all-jobs"), .name = unconst(name),
		                       .action = VOLUME_ACTION(IMPORT), .other = unconst(arguments->values[1]),
		                       .stamp = unconst(row_text(&row, 1, &stamp))),
		               &reply);
	buffer_finish(&stamp);
	buffer_finish(&row);
	if (code != 0)
		return report(context);
	volume_name_displaced(reply.payload, name);
	reply_finish(&reply);
	fprintf(stderr, "The files are back. Restart the tasks that must read them again.\n");
	return EXIT_DONE;
}

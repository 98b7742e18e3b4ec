/* The client's side of the files that an import sets aside. See process/volume_import.h. */
#include "volume.h"

#include "ask.h"
#include "job_query.h"

#include "queries/volumes.h"
#include "records/volume_stamp.h"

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
	const char *name = arguments->values[0];
	struct slice row, json;
	if (!check_text(name, "the volume name") || !check_text(arguments->values[1], "the copy's name"))
		return EXIT_USAGE;
	int code = ask_row(context, SQL(SHARED_VOLUME_LOCATION, name), &row);
	if (code != 0)
		return code;
	if (cell_number(row, 0) == 0)
		return FAIL_WITH(EXIT_FAILED, "no live node has a shared volume %s; see `clusterctl volume list`",
		                 name);
	allow_time(context, MSEC_NEVER);
	code = ask_json(context,
	                REQUEST(begin_volume, VolumeFiles, .node = (uint64_t)cell_number(row, 0),
	                        .job = unconst("all-jobs"), .name = unconst(name), .action = VOLUME_ACTION(IMPORT),
	                        .other = unconst(arguments->values[1]), .stamp = cell_text(context, row, 1)),
	                &json);
	if (code != 0)
		return code;
	volume_name_displaced(json, name);
	fprintf(stderr, "The files are back. Restart the tasks that must read them again.\n");
	return EXIT_DONE;
}

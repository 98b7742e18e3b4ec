/* See keeping.h. */
#include "coordinator/state/instances/keeping.h"

#include "catalog/tables/retention.h"
#include "coordinator/state/cluster/stored_files.h"

#include <inttypes.h>

static struct answer refuse_kept(uint64_t id, uint64_t keep_id)
{
	return answer_error(ERR_CONFLICT,
	                    "workflow %" PRIu64 " is kept%s; to end that, run: clusterctl workflow keep %" PRIu64
	                    " --undo",
	                    id, keep_id != id ? " with its parent" : "", keep_id);
}

static int warn_if_released(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	int released = catalog_files_are_released(machine->catalog, id);
	if (released <= 0)
		return released;
	buffer_clear(&machine->scratch);
	buffer_format(&machine->scratch,
	              "{\"warning\":\"workflow %" PRIu64 " is kept, but its intermediate files were released before\"}",
	              id);
	ret_answer->text = text_create(buffer_slice(&machine->scratch));
	return 0;
}

int keeping_apply(struct machine *machine, uint64_t id, bool keeps, struct answer *ret_answer)
{
	struct catalog_instance row;
	uint64_t inherited = 0;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == ERR_NOT_FOUND || (code == 0 && slice_is(row.state, "expired")))
		return refuse_finished(machine, id, ret_answer);
	if (code == 0 && !keeps)
		code = catalog_parent_kept_by(machine->catalog, id, &inherited);
	if (inherited != 0) /* It would stay, although the command had succeeded. */
		*ret_answer = refuse_kept(id, inherited);
	if (code == 0 && inherited == 0 && machine->version >= FEATURE_KEPT_FILES)
		code = keeps ? warn_if_released(machine, id, ret_answer) : release_files_of_unkept(machine, id);
	return code != 0 || inherited != 0 ? code : catalog_set_kept_by(machine->catalog, id, keeps ? id : 0);
}

int keeping_inherit(struct machine *machine, uint64_t parent, uint64_t child)
{
	uint64_t keep_id = 0;
	int code = catalog_kept_by(machine->catalog, parent, &keep_id);
	return keep_id == 0 ? code : catalog_set_kept_by(machine->catalog, child, keep_id);
}

int keeping_check_delete(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	uint64_t keep_id = 0;
	int code = catalog_kept_by(machine->catalog, id, &keep_id);
	if (keep_id != 0)
		*ret_answer = refuse_kept(id, keep_id);
	return code;
}

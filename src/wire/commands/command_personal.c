/* See command_personal.h. */
#include "wire/commands/command_personal.h"

#include "base/utf8.h"
#include "wire/bytes.h"
#include "wire/crypto/envelope.h"

Clusterd__Log__PersonalJob *command_personal_encode(const struct personal_job *job, struct arena *arena)
{
	if (job->owner.size == 0)
		return NULL;
	Clusterd__Log__PersonalJob *packed = arena_alloc(arena, sizeof *packed);
	clusterd__log__personal_job__init(packed);
	packed->owner = to_bytes(job->owner);
	packed->label = to_bytes(job->label);
	packed->settings = to_bytes(job->settings);
	packed->confined = job->is_confined;
	packed->input_name = to_bytes(job->input_name);
	packed->envelope = to_bytes(job->envelope);
	return packed;
}

int command_personal_decode(const Clusterd__Log__PersonalJob *packed, struct personal_job *ret_job, struct error *error)
{
	if (packed == NULL)
		return 0;
	*ret_job = (struct personal_job){to_slice(packed->owner),      to_slice(packed->label),
	                                 to_slice(packed->settings),   packed->confined != 0,
	                                 to_slice(packed->input_name), to_slice(packed->envelope)};
	if (personal_check_owner(ret_job->owner, NULL) == 0 && personal_check_label(ret_job->label, NULL) == 0 &&
	    utf8_is_text(ret_job->settings) && utf8_is_text(ret_job->input_name) && ret_job->input_name.size > 0 &&
	    envelope_key_id(ret_job->envelope) != 0)
		return 0;
	return error_set(error, ERR_CORRUPT, "a log entry has an invalid personal job");
}

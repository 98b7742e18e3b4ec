/* See personal_job.h. */
#include "records/personal_job.h"

#include "base/utf8.h"

static bool has_control(struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		if ((unsigned char)text.data[i] < ' ' || text.data[i] == 0x7f)
			return true;
	}
	return false;
}

/* Directory services allow more than useradd does, as in first.last@example.org. A number would be taken for an id. */
int personal_check_owner(struct slice owner, struct error *error)
{
	bool is_number = true, is_valid = owner.size > 0 && owner.size <= PERSONAL_OWNER_MAX && owner.data[0] != '-' &&
	                                  utf8_is_text(owner) && !has_control(owner);
	for (size_t i = 0; i < owner.size && is_valid; i++) {
		is_number = is_number && owner.data[i] >= '0' && owner.data[i] <= '9';
		is_valid = strchr(" :,/*", owner.data[i]) == NULL;
	}
	if (is_valid && !is_number)
		return 0;
	return error_set(
		error, ERR_INVALID,
		"the owner must be the name of a Unix user, not a number, of at most %u bytes and without spaces "
		"or any of : , / *",
		PERSONAL_OWNER_MAX);
}

int personal_check_label(struct slice label, struct error *error)
{
	if (label.size > 0 && label.size <= PERSONAL_LABEL_MAX && utf8_is_text(label) && !has_control(label))
		return 0;
	return error_set(error, ERR_INVALID, "the name of a personal job must be one line of 1 to %u bytes of UTF-8",
	                 PERSONAL_LABEL_MAX);
}

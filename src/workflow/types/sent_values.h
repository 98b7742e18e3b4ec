/* SDKs send two things that a .flow file has no syntax for: loose files, and records with unreadable fields. */
#ifndef CLUSTERD_WORKFLOW_SENT_VALUES_H
#define CLUSTERD_WORKFLOW_SENT_VALUES_H

#include "records/version.h"
#include "workflow/types/type.h"

/* The type "file" of a declaration with `loose_files`. It is equal to File, but it accepts any name, size and hash,
 * because only a worker gets the value, and no node turns it into a path. */
extern const struct type loose_file_type;

/* In this member, a sender lists the fields of a record that it could not read, and has left out. */
#define UNREADABLE_MEMBER "$unreadable"

/* Returns whether a member of an object is a list of unreadable fields in this machine version. `key` is the raw text
 * between the quotes. */
bool member_lists_unreadable(uint64_t version, struct slice key, struct slice value);
bool unreadable_list_has(struct slice list, struct slice name);

/* This works like type_accept. From FEATURE_UNREADABLE_FIELDS on, a record drops the list of unreadable fields, and is
 * refused if it has one of these fields, even with a default. */
int type_accept_sent(uint64_t version, const struct type *type, struct slice json, enum type_strictness strictness,
                     struct buffer *out, struct error *error);
/* The same for a text that json_check has accepted. */
int type_accept_checked(uint64_t version, const struct type *type, struct slice json, enum type_strictness strictness,
                        struct buffer *out, struct error *error);

#endif

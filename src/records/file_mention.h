/* The one rule for how a text refers to a stored file: the word sha256, punctuation, and 64 hex digits, all in any
 * case. It holds for a File value however it is formatted or escaped, also inside a string. Whether such a mention is
 * a reference depends on whether a file with that hash was stored; see catalog/tables/stored_files.h. */
#ifndef CLUSTERD_RECORDS_FILE_MENTION_H
#define CLUSTERD_RECORDS_FILE_MENTION_H

#include "base/slice.h"

#include <stdbool.h>
#include <stdint.h>

#define FILE_HASH_DIGITS 64
#define FILE_SIZE_UNKNOWN UINT64_MAX

struct file_mention {
	char hash[FILE_HASH_DIGITS + 1];
	const char *word; /* where it starts in the text */
	const char *end;  /* after the last digit */
};

bool file_is_hash_digit(char character);
/* Finds the mention that follows `mention`, whose `end` must be NULL at first. */
bool file_mention_next(struct slice text, struct file_mention *mention);
/* The JSON object that has the mention as a member and is short enough to be a File, or an empty slice. */
struct slice file_mention_object(struct slice text, const struct file_mention *mention);
/* The member "size" directly before or after a lowercase mention in compact JSON, or FILE_SIZE_UNKNOWN. */
uint64_t file_mention_size(struct slice text, const struct file_mention *mention);

#endif

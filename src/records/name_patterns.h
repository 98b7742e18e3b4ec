/* Lists of patterns for the names of workflows and steps, such as "Checkout,Cart*". A `*` matches any characters. */
#ifndef CLUSTERD_RECORDS_NAME_PATTERNS_H
#define CLUSTERD_RECORDS_NAME_PATTERNS_H

#include "base/slice.h"
#include "base/arena.h"

/* Precedes the name of a worker job, in place of patterns. No pattern and no name of a token has a colon. */
#define JOB_SCOPE_PREFIX "job:"

/* A valid list has one or more patterns of letters, digits and `_ * . / -`, so it needs no escaping in JSON or SQL. */
bool name_patterns_valid(struct slice patterns);
/* Whether the list has one of `. / -`, which only the names of events contain. Such a list needs FEATURE_EVENT_LOG. */
bool name_patterns_name_events(struct slice patterns);
/* An empty list matches nothing. */
bool name_patterns_match(struct slice patterns, struct slice name);
/* Removes the first pattern from the list. Returns false if the list is empty. */
bool name_patterns_next(struct slice *patterns, struct slice *ret_pattern);
bool name_patterns_match_all(struct slice patterns); /* one of them is a lone asterisk */
/* A pattern matches only within the namespace of its own prefix. This gives each of them that prefix. */
struct slice name_patterns_with_prefix(struct arena *arena, struct slice prefix, struct slice patterns);
/* Whether the text is the name in any case, or starts with it and goes on with neither a letter nor a digit. */
bool name_begins(struct slice name, struct slice text);

#endif

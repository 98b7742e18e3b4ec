/* What a server of the last release can read in the log. It stops at any other field or action, so during a rolling
 * upgrade a leader must write none. The simulator and test_older_entries.c check that. */
#ifndef CLUSTERD_TESTS_COMPAT_RELEASED_LOG_H
#define CLUSTERD_TESTS_COMPAT_RELEASED_LOG_H

#include "base/slice.h"

#include <protobuf-c/protobuf-c.h>

extern const uint32_t released_log_version; /* of its state machine */

bool released_log_has_field(const ProtobufCMessageDescriptor *message, const ProtobufCFieldDescriptor *field);
/* For a field that holds an enumeration, the number of values that were added since. Otherwise 0. */
uint32_t released_log_new_values(const ProtobufCMessageDescriptor *message, const ProtobufCFieldDescriptor *field);
/* The name of a field that the release cannot read, although the entry has a version that it supports; or NULL. */
const char *released_log_fault(struct slice entry);

#endif

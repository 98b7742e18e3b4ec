/* Fails the build if log.proto disagrees with the C code. An enum value travels in the log as a plain integer, so without
 * these assertions a new value would need no line in log.proto, and would have no first version. */
#include "proto/log_versions.h"

#include "coordinator/command.h"
#include "coordinator/verdict.h"
#include "records/part.h"

#define CHECK_FIELD(message, name, number, since, type) \
	_Static_assert((since) <= MACHINE_VERSION, #message "." #name " in log.proto is newer than MACHINE_VERSION");
LOG_FIELDS(CHECK_FIELD)

#define CHECK_VALUE(type, name, number, since)                                                           \
	_Static_assert((since) <= MACHINE_VERSION, #name " in log.proto is newer than MACHINE_VERSION"); \
	_Static_assert((name) == (number), #name " has another number in log.proto");
LOG_VALUES(CHECK_VALUE)

#define CHECK_ENUM(type, end, count) \
	_Static_assert((end) == (count), "add the new value to " #type " in log.proto, with its first version");
LOG_ENUMS(CHECK_ENUM)

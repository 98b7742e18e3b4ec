/* The numbers and switches that say what a task in an image may do. They travel as one structure from the job's
 * definition, through its TaskIsolation message and the task's file on the node, to the launch plan and the sandbox's
 * init. A command that runs beside the task gets the same. Only this list names them on the way. */
#ifndef CLUSTERD_RECORDS_CONFINEMENT_H
#define CLUSTERD_RECORDS_CONFINEMENT_H

#include <stdbool.h>
#include <stdint.h>

/* A row has a type, a name that is also the field of TaskIsolation and the key in the task's file, and a text. If the
 * text is not empty, a node with sandbox-strict refuses the setting, and lists the text in its message. Zero must mean
 * that the setting is absent, which is what the stored task records of earlier releases have. */
/* clang-format off */
#define CONFINEMENT_SETTINGS(ROW) \
	ROW(uint32_t, added_capabilities, "added `capabilities`, ") /* bit N: Linux's capability N */ \
	ROW(uint32_t, dropped_capabilities, "") \
	ROW(uint32_t, allowed_calls, "`allow_calls`, ") /* see records/optional_calls.h */ \
	ROW(bool, read_only_root, "") /* only the mounts can be written */

struct confinement {
#define MEMBER(type, name, refusal) type name;
	CONFINEMENT_SETTINGS(MEMBER)
#undef MEMBER
};
/* clang-format on */

#endif

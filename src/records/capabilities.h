/* The names of the Linux capabilities that a task can have, which are the first 32. */
#ifndef CLUSTERD_RECORDS_CAPABILITIES_H
#define CLUSTERD_RECORDS_CAPABILITIES_H

#define CAPABILITIES 32U

/* Such as "CAP_CHOWN" for 0. `number` is below CAPABILITIES. */
const char *capability_name(unsigned number);

#endif

/* The role that has registered a unit. A node decides from it how far it trusts the unit's commands; see
 * executor/calls/isolation_policy.h. The numbers are in the log and on the wire. */
#ifndef CLUSTERD_RECORDS_REGISTRAR_H
#define CLUSTERD_RECORDS_REGISTRAR_H

enum registrar {
	/* The unit is older than FEATURE_DEFAULT_ISOLATION. Its work is isolated only if it or its node asks for that. */
	REGISTRAR_UNRECORDED,
	REGISTRAR_WRITER, /* This is any caller except an unconfined `admin`. */
	REGISTRAR_ADMIN,
};

/* The column `by_admin` is NULL, 0 or 1 for these. */
#define SQL_BY_ADMIN_OF(registrar) "nullif(" registrar ", 0) - 1"
#define SQL_REGISTRAR "coalesce(by_admin + 1, 0)"

#endif

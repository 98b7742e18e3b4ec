/* The system calls that the filter of an image refuses unless the job lists them in `allow_calls`. A set of them has
 * bit N for number N. Nodes exchange and store such sets, so new calls go at the end. */
#ifndef CLUSTERD_RECORDS_OPTIONAL_CALLS_H
#define CLUSTERD_RECORDS_OPTIONAL_CALLS_H

enum optional_call {
	OPTIONAL_AF_ALG,      /* socket(2) for the kernel's cryptography */
	OPTIONAL_PERSONALITY, /* other than those that only change what uname(2) reports */
	OPTIONAL_MBIND,
	OPTIONAL_GET_MEMPOLICY,
	OPTIONAL_SET_MEMPOLICY,
	OPTIONAL_SET_MEMPOLICY_HOME_NODE,
	OPTIONAL_PROCESS_MADVISE,
	OPTIONAL_QUOTACTL_FD,
	OPTIONAL_LOOKUP_DCOOKIE,
	OPTIONAL_LSM_GET_SELF_ATTR,
	OPTIONAL_LSM_SET_SELF_ATTR,
	OPTIONAL_LSM_LIST_MODULES,
	OPTIONAL_OPEN_TREE_ATTR,
	OPTIONAL_USTAT,
	OPTIONAL_SYSFS,
	OPTIONAL_CALLS
};

#endif

/* What only a node can know to be wrong with it. It gossips these bits as one number, so their values never change. */
#ifndef CLUSTERD_RECORDS_NODE_FAULTS_H
#define CLUSTERD_RECORDS_NODE_FAULTS_H

enum node_fault {
	FAULT_DISK_LOW = 1,            /* less than DISK_LOW_MIB is free */
	FAULT_ADDRESS_LOST = 2,        /* the machine no longer has the address that the node advertises */
	FAULT_CERTIFICATE_EXPIRES = 4, /* that of the HTTP address has expired, or is about to */
	FAULT_SNAPSHOT_FAILED = 8,     /* the last of a server's own snapshots has failed */
	FAULT_SNAPSHOT_NO_ROOM = 16,   /* it did not fit */
	FAULT_SNAPSHOT_OVERDUE = 32,
	FAULT_LOGS_STUCK = 64,    /* the receiver of forwarded logs takes nothing */
	FAULT_LOGS_DROPPED = 128, /* output was recently deleted before it was forwarded */
	/* Of a file system other than the data directory's. KEY_FAULT_DISK says which one, and what is wrong with it. */
	FAULT_OTHER_DISK_LOW = 256,
	FAULT_OTHER_DISK_FULL = 512,
	FAULT_DAMAGED = 1024,  /* it has stopped, because its log or catalog is damaged */
	FAULT_REPAIRED = 2048, /* it has the directory `damaged`, which a repair leaves */
	FAULT_EXTENSION_FAILED = 4096,
	FAULT_LOG_CONFLICT = 8192, /* it has stopped, because its committed log conflicts with the leader's */
	/* These say why the node rejects new work. */
	FAULT_BELOW_RESERVE = 16384,
	FAULT_NO_NEW_FILES = 32768,
	FAULT_CATALOG_LOCKED = 65536,
	FAULT_CATALOG_READER = 131072,
};

#define DISK_LOW_MIB 1024
#define TASK_FILLED_DISK_REASON "the task filled the disk"
/* Starts the error of an attempt that --protect-disk has ended. Any leader knows from it which node to avoid. */
#define FILLED_DISK_REASON "the step filled the disk"

/* Keys of gossip with a few words about a fault. They are empty or absent without one. */
#define KEY_FAULT_DISK "disk-fault"
#define KEY_FAULT_POOL "pool-fault"
#define KEY_DISK_USER "disk-user" /* what has filled a disk */
/* The kept files and output of submitted jobs take a tenth of the disk. The value is a JSON array of their MiB, and of the
 * id and the MiB of the job that has most. */
#define KEY_JOB_FILES "job-files"
#define KEY_EXPIRING_TOKENS "old-tokens" /* a JSON array of the names of tokens that are used here, and expire soon */
#define KEY_FAULT_NETWORK "net-fault"
#define KEY_FAULT_FILE "file-fault" /* the hash of a stored file that is not on a majority of the voters */
/* The value is a JSON array. It has the number of files and bytes in a server's backlog, and then the same two numbers
 * for all files that the server lacks. */
#define KEY_FILE_BACKLOG "file-backlog"
#define FAULT_DETAIL_MAX 130 /* bytes, since all that a node says of itself must fit in a datagram */

/* These are no faults, but only the node knows them too. Each is "1" or absent. */
#define KEY_HAS_FILES "files"
#define KEY_HAS_UNRECORDED_FILES "new-files" /* which the table stored_file may lack */
/* If the replica is not whole, the value is a word that names its state instead; see node/cluster/copies.c. */
#define KEY_HAS_STORE "store"

/* A node with a hung disk cannot gossip. It sends this datagram instead, with its id in hex after the prefix. No protobuf
 * message begins with "w", whose wire type is 7. */
#define DISK_ALARM_PREFIX "waiting for a disk "
#define DISK_ALARM_SIZE (sizeof DISK_ALARM_PREFIX - 1 + 16)
#define DISK_ALARM_SECONDS 4 /* between two of them, and the shortest wait that causes one */

#endif

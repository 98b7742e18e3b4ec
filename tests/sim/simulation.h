/* A whole cluster in one process, on a virtual clock: the real nodes, state machines, dispatchers, logs and catalogs, on disks that
 * fail, with a network that loses, delays and cuts, simulated calls, workers and clients. Everything follows from the seed; the
 * same seed gives the same run.
 *
 * While it runs, and at its end, it checks what must always hold; at the first thing that does not it says what, and ends
 * the process with exit code 1. */
#ifndef CLUSTERD_SIM_SIMULATION_H
#define CLUSTERD_SIM_SIMULATION_H

#include <stdbool.h>
#include <stdint.h>

enum sim_fault {
	SIM_POWER = 1 << 0,      /* the power goes, at any moment */
	SIM_KILL = 1 << 1,       /* a process dies, the system does not */
	SIM_STOP = 1 << 2,       /* it is stopped as it should be */
	SIM_IO = 1 << 3,         /* EIO from reads, writes and syncs */
	SIM_SPACE = 1 << 4,      /* ENOSPC */
	SIM_CLOCK = 1 << 5,      /* wall clocks jump, clocks run at other rates */
	SIM_CALLS = 1 << 6,      /* calls fail, hang, answer twice, late, or what they must not */
	SIM_WORKERS = 1 << 7,    /* connected workers vanish, come back, answer for others */
	SIM_CLIENTS = 1 << 8,    /* clients ask again, vanish, leave for too long */
	SIM_PARTITION = 1 << 9,  /* some servers do not hear some others */
	SIM_NET = 1 << 10,       /* connections break, what is sent is late, lost, doubled, out of order */
	SIM_PAUSE = 1 << 11,     /* a process does nothing for a while, and then goes on */
	SIM_SLOW = 1 << 12,      /* a disk is slow for a while, or all are during an election */
	SIM_MEMBERS = 1 << 13,   /* machines join, leave and are replaced, leaders hand over */
	SIM_FLIP = 1 << 14,      /* bits on disks flip, and files are lost */
	SIM_FAULT_KINDS = 15,
	SIM_ALL = (1 << SIM_FAULT_KINDS) - 1
};

/* See sim_load.h. The driver asks them in this order whether they are done, so those with costly answers come late. */
#define SIM_LOADS(X) \
	X(KEYS, keys) X(TOPICS, topics) X(DRAINS, drains) X(WORKFLOWS, workflows) X(REQUESTS, requests) X(RETRIES, retries) \
	X(JOBS, jobs) X(BUILDS, builds) X(PROJECTS, projects) X(DEPLOYMENTS, deployments) X(STEPS, steps) X(FILES, files) \
	X(ROOM, room) X(SETTINGS, settings) X(OPERATED, operated) X(LIVENESS, liveness) X(REPLACING, replacing)
#define NUMBER_LOAD(ID, name) LOAD_##ID,
enum load_id { SIM_LOADS(NUMBER_LOAD) LOAD_COUNT, LOAD_FIRST_NOT_DRAWN = LOAD_SETTINGS };
#define LOAD(ID) (1U << LOAD_##ID)
#define SEPARATE_LOADS (LOAD(OPERATED) | LOAD(LIVENESS) | LOAD(REPLACING)) /* each of these runs alone */

/* Mistakes that a host or a node could make, to see that the simulator finds them. */
enum sim_plant {
	PLANT_NONE,
	PLANT_SYNCED_EARLY,    /* entries are said to be synced before they are */
	PLANT_SYNC_IGNORED,    /* a sync that failed is said to have succeeded */
	PLANT_VOTE_LOST,       /* a vote is said to be saved, and is not */
	PLANT_RESULT_ASTRAY,   /* a result is given a second time, to another instance */
	PLANT_CATALOG_UNSYNCED, /* the catalog's file is never synced */
	PLANT_LOG_REWRITTEN,   /* an entry is stored that does not say what it was to say */
	PLANT_ENTRY_REPEATED,  /* an entry that is read from the log is given twice */
	PLANT_SEQUENCE_RENEWED, /* a request that is sent again gets a new sequence number */
	PLANT_QUEUE_IGNORED,   /* an instance begins although its queue is busy */
	PLANT_SIGNAL_OVERTAKES, /* a wait gets its signal although the function has not answered an earlier one */
	PLANT_CLEANUP_EARLY,   /* a cleanup does not wait for cancelled attempts */
	PLANT_REQUEST_FORGOTTEN, /* an instance ends without settling its requests */
	PLANT_REPLY_REPEATED,  /* a request that has its reply takes another */
	PLANT_NOT_REDELIVERED, /* a request that came with a start is not sent to the next instance */
	PLANT_CHUNK_REPEATED,  /* a chunk that is sent again is stored again */
	PLANT_CHUNK_SKIPPED,   /* the last chunks of an attempt are taken for repeats */
	PLANT_QUEUE_REORDERED, /* the newest instance in a queue is next */
	PLANT_START_SWALLOWED, /* a start that reuses a key goes to an instance that is cleaning up */
	PLANT_RETRY_IGNORES_KEY, /* an instance is retried while another one runs with its key */
	PLANT_RETRIES_OVERLAP, /* a retried run does not wait for the other runs of its schedule */
	/* Of operated runs (sim_operator.h). */
	PLANT_LIMIT_EXCEEDED, /* a queue with a limit lets in one more */
	PLANT_LIMIT_RAISED_LATE, /* a higher limit does not let in those that wait */
	PLANT_DEADLINE_IN_DELAY, /* a deadline counts from the start, not from the end of the delay */
	PLANT_DEADLINE_NOT_RENEWED, /* a retried instance has no deadline */
	PLANT_FORK_OTHER_RESULT, /* a fork does not get the results of its origin */
	PLANT_FORK_AND_RETRY,  /* an instance is retried although its fork has taken over */
	PLANT_RESTORE_REUSES_IDS, /* a restored cluster counts on from the backup */
	PLANT_RESTORE_LOSES_TIMERS, /* a restored cluster has no timers */
	/* Of several servers (sim_bugs.c). */
	PLANT_VOTES_TWICE, /* a vote that was given is forgotten */
	PLANT_OLD_TERM_COMMITTED, /* entries of earlier terms are committed by counting */
	PLANT_PREV_NOT_CHECKED,   /* entries are taken whatever goes before them */
	PLANT_QUORUM_SMALL,       /* one vote less than a majority suffices */
	PLANT_TWO_CHANGES,        /* a change of the group begins before the last one is committed */
	PLANT_NO_FIRST_ENTRY,     /* a term does not begin with an entry of its own */
	PLANT_READ_UNCONFIRMED,   /* a leader does not ask whether it still leads before a read */
	PLANT_LEASE_OUTLIVED,     /* it believes in its lease for too long */
	PLANT_APPLIED_UNSYNCED,   /* what is committed is applied before it is on the own disk */
	PLANT_STAMPS_NOT_HEARD,   /* the clock does not follow the stamps of others */
	PLANT_CLOCK_BELIEVED,     /* a leader goes by its own clock, whatever those of the others show */
	PLANT_COPY_WITHOUT_SESSIONS, /* a copy of the catalog has no sessions */
	PLANT_SEQUENCE_FORGOTTEN, /* the next leader does not know what was answered */
	PLANT_ATTEMPT_AGAIN,      /* a call is handed out again with the attempt that may be running */
	PLANT_LEASE_CUT_SHORT,    /* a new leader does not grant leases their time */
	PLANT_LEASE_NOT_KEPT,     /* a lease that is said to be kept alive is not */
	PLANT_CONDITION_IGNORED,  /* a lock is given whoever has it */
	PLANT_TOKEN_AGAIN,        /* the version of a change is told as that of an earlier one */
	PLANT_TIMER_UNSAVED,      /* a candidate's timer runs while its vote is being saved */
	PLANT_LOSS_UNNOTICED,     /* a start does not compare the vote and the log with their witness */
	PLANT_PROMISE_BROKEN,     /* followers that cannot reach the leader elect another before its lease has ended */
	/* Of the tasks of jobs. */
	PLANT_REPORT_ONCE,        /* an end is reported once, and never again */
	PLANT_STOP_UNTOLD,        /* who is to be stopped is told only with a new connection or leader */
	PLANT_TASKS_KEPT,         /* a node does not end what the group does not know any more */
	PLANT_TASK_AGAIN,         /* an order for what runs already begins it again */
	PLANT_CODE_LOST,          /* every end is reported as one with the exit code 0 */
	/* Of groups, nodes that are drained, periodic jobs, and room. */
	PLANT_GROUP_UNKNOWN,      /* a new leader does not know a job of which a group is live */
	PLANT_BARRIER_EARLY,      /* one that has registered counts for all of its group */
	PLANT_GROUP_ALONE,        /* what is stopped of a group is begun again without the others */
	PLANT_LATE_GROUP_KEPT,    /* nobody looks whether a group has registered in time */
	PLANT_DRAIN_FORGOTTEN,    /* a leader does not go on with the drains of the one before */
	PLANT_DUE_TWICE,          /* a time of a periodic job is run whenever it is proposed */
	PLANT_OVERLAP_IGNORED,    /* a run is begun beside another one, whatever the job says */
	PLANT_MIN_HEALTHY_IGNORED, /* an old task is stopped as soon as its replacement runs */
	PLANT_LOST_AT_ONCE,       /* the tasks of a failed node are lost without waiting for lost_after */
	PLANT_FENCE_FORGOTTEN,    /* a fenced task of a failed node is replaced before its lease has ended */
	PLANT_VOLUME_SHARED,      /* a task with a volume is replaced before it has stopped */
	PLANT_STAMP_UNCOUNTED,    /* an order lacks the counter of its volume's stamp */
	PLANT_STAMP_UNRECORDED,   /* the catalog does not store the stamps that nodes report */
	PLANT_BUILD_RELEASED,     /* a build is released although an instance needs it */
	PLANT_PROJECT_PARTIAL,    /* a change to a project is stored without one of its services */
	PLANT_OLD_VERSION_READY,  /* a migration starts because the outgoing database is healthy */
	PLANT_EQUALS_PUT_OUT,     /* who is no lower makes room, too */
	PLANT_ROOM_TWICE,         /* what a node has is given by a new leader as if nothing were taken */
	/* Of the scheduler. */
	PLANT_SHARE_IGNORED,      /* what a job has got does not count against it */
	PLANT_ROOM_UNNOTICED,     /* what waits is not looked at again when others have ended */
	PLANT_WAIT_FORGOTTEN,     /* a new leader does not know tasks that wait for another attempt */
	/* Of sessions and topics. */
	PLANT_SESSION_CUT_SHORT,  /* a new leader does not grant sessions their time */
	PLANT_OWNED_KEPT,         /* what a session owned outlives it */
	PLANT_SECRET_NOT_ASKED,   /* who knows a session acts in it */
	PLANT_LOOKUP_OLD,         /* a topic is told as it was some time ago */
	PLANT_WATCH_GAP,          /* who watches a table misses what changes first */
	PLANT_KEEPER_STAYS,       /* the same worker of a keeper comes first each time */
	PLANT_LIST_UNSETTLED,     /* tables are listed before all that was applied is in them */
	PLANT_VERSION_EARLY,      /* the state machine's version rises though not all servers know it */
	PLANT_JUMP_AGES_HISTORY,  /* retention counts a jump of the clocks */
	PLANT_TIME_STAYS_AHEAD,   /* the cluster's time does not follow corrected clocks */
	PLANT_TABLES_CHANGED,     /* a server's tables are not what the log says */
	/* Found by --liveness. */
	PLANT_SOCKET_BELIEVED, /* an open connection counts as an answer */
	PLANT_PROBE_SMALL,        /* a new connection is accepted without a packet of full size */
	PLANT_ONE_WAY_IGNORED,    /* a member that cannot send counts as in contact */
	PLANT_WINDOW_FIXED,       /* the window for bulk data ignores the rate of the link */
	PLANT_BULK_ADMITTED,      /* the leader admits large writes faster than a majority takes them */
	PLANT_NO_REDIAL,          /* a silent connection is not dialed again */
	PLANT_NO_RELAY,           /* no relay is tried */
	PLANT_RELAY_KEPT,         /* a relayed connection never returns to the direct path */
	PLANT_NO_DIAL_BACK,       /* a silent agent is not asked to dial back */
	PLANT_DIAL_BACK_UNTOLD,   /* an agent does not learn that it cannot be dialed, so its gossip stays on UDP */
	/* Found by --deployments. */
	PLANT_VERDICT_KEPT, /* a command does not reset the verdict */
	PLANT_ONE_TASK_SUFFICES,  /* a job counts as healthy if any of its tasks runs */
	PLANT_RECOVERY_ENDLESS,   /* a job that does not recover is never called failed */
	PLANT_UNDO_SKIPPED,       /* an unhealthy update is not undone */
	PLANT_CRASH_UNWATCHED,    /* a new task without a health check counts as soon as it runs */
	PLANT_SECRET_RETRIED,     /* a failed restart is repeated with the same secret */
	PLANT_CRASH_LOOP_READY,   /* a job that keeps crashing is ready after each restart */
	PLANT_READY_UNSTARTED,    /* a rollout counts a task that has only been placed */
	/* Found by --files. */
	PLANT_KEY_BEFORE_FILE, /* a put does not wait for its files */
	PLANT_UPLOAD_UNRECORDED,  /* the leader confirms a node's report of its files without recording it */
	PLANT_SPACES_HIDE_FILE,   /* only compact JSON refers to a file */
	PLANT_OTHER_FILES_RELEASED, /* a release also drops the files of another instance */
	PLANT_KEY_WITHOUT_ARGUMENTS, /* a call reuses the result of other arguments */
	PLANT_BACKLOG_UNTOLD,     /* neither `status --wait` nor `problems` knows that a new server lacks files */
	PLANT_PARTIAL_COPY_COUNTS, /* a voter says that it has a file when the first piece has arrived */
	PLANT_DAMAGED_COPY_COUNTS, /* a fetch succeeds although the hash is wrong */
	PLANT_FETCH_NOT_RETRIED,  /* a server gives up a missing file after one failed fetch */
	/* Found by --steps. */
	PLANT_STEP_PRIORITY_LOST, /* the scheduler is not told the priority of a step's instance */
	PLANT_TURN_KEPT,          /* an instance that was served stays first */
	PLANT_HOLD_IGNORED,       /* no step yields to a large request */
	PLANT_PLACED_UNCOUNTED,   /* a step no longer counts against `concurrency` once it is placed */
	PLANT_RATE_FORGOTTEN,     /* a new leader does not count the starts of the last one */
	PLANT_PROCESS_PAUSE_IGNORED, /* the calls of a paused process are not held */
	PLANT_LOSS_USES_RETRY,    /* a step whose task was lost or stopped has used a retry */
	PLANT_ID_SHARED,          /* each task gets the first ids of its node */
	PLANT_BACKOFF_UNRESERVED, /* a service in backoff keeps no room */
	PLANT_RESERVATION_FORGOTTEN, /* a new leader keeps none for it */
	PLANT_LAST_TASK_STOPPED,  /* an update on full nodes stops the last healthy task first */
	PLANT_SERVICE_HOLDS_NOTHING, /* batch work ignores the hold of a service */
	PLANT_PAIR_SHARES_MEMORY, /* a replacement reserves no memory */
	PLANT_RESERVATION_SHARED, /* A lasting task starts in the room of another one. */
	PLANT_GROUP_KEEPS_ONE,    /* A group that stops for an update keeps room for only one task. */
	PLANT_CANARY_LEFT_ALONE,  /* An old task that ends beside a canary does not start again. */
	PLANT_NEED_HOLDS_NOTHING, /* A job that a service needs waits as other batch work does. */
	PLANT_GROUP_HOLDS_ONE,    /* A job whose tasks start together holds room for only one of them. */
	PLANT_HOLD_KEEPS_ALL,     /* A hold keeps free room that its holder will not need. */
	PLANT_COUNT
};

#define SIM_NODES_MAX 7
#define SIM_LONG_RUN_MS 600000

struct sim_options {
	uint64_t seed;
	uint32_t nodes;        /* servers; 0: 1, 3 or 5, as the seed says */
	uint64_t ticks;        /* events while things fail; 0: as long as `duration_ms` says */
	int64_t duration_ms;   /* virtual time while things fail; 0: a default */
	uint64_t operations;   /* on keys, to be answered while things fail, however long it takes; 0: a default, unless a time is given */
	unsigned int faults;   /* of enum sim_fault */
	bool restless;         /* most jobs are services that change again and again */
	bool names_faults;     /* the seed leaves out none of them */
	unsigned int loads;    /* of LOAD(); 0: as the seed says */
	bool upgrade;          /* whatever the seed says */
	bool only_plan;        /* print what the seed chooses, and do not run */
	enum sim_plant plant;
	bool trace;            /* tell on stderr what happens */
	uint32_t tail;         /* when it fails, tell the last things that happened, so many */
};

extern const char *const sim_fault_names[]; /* in the order of their bits; ends with NULL */

enum { ONE_SERVER = 1, SEVERAL_SERVERS = 2 };

struct sim_plant_row {
	const char *name;
	unsigned int loads;   /* unless the options select some */
	unsigned int servers; /* with how many it must be found */
	uint32_t seconds;     /* of faults */
	unsigned int excluded_faults;
	/* Few seeds find some bugs. The search skips this many at first, so an outdated number only costs time. */
	uint32_t skipped_seeds;
	/* Words of the message with which it must be found; NULL: any. Another failure exits with SIM_OTHER_FINDING. */
	const char *finding;
};
extern const struct sim_plant_row sim_plants[PLANT_COUNT];
#define SIM_OTHER_FINDING 4

void simulation_run(const struct sim_options *options);

#endif

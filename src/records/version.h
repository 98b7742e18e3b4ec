/* What depends on the version of the state machine that a cluster runs. Servers compare hashes of their tables, so a
 * log entry of an older version must be applied exactly as the older release applied it. That includes the messages
 * that end up in the catalog: stored responses, errors of instances and jobs, and warnings about source files. */
#ifndef CLUSTERD_RECORDS_VERSION_H
#define CLUSTERD_RECORDS_VERSION_H

/* The newest version that this build supports. It applies the stored log entries of all earlier ones, too. */
#define MACHINE_VERSION 13
/* The version of the previous release. A node works with no older member, and a leader logs no older entry. So only the
 * code that reads stored data tests a feature up to this version: old log entries, definitions, catalogs and backups. */
#define MACHINE_VERSION_OLDEST 12
#define RELEASE_OLDEST "0.11"

/* The table of features. Those up to MACHINE_VERSION_OLDEST remain for stored data: a server may replay log entries of
 * any release, and compiles each stored definition as its version did. The value of each is the first version that has
 * it, so a test reads `machine->version >= FEATURE_ROLLOUTS`. The value of a released feature never changes. */
enum {
	/* Release 0.1 */
	FEATURE_RETENTION_COUNT = 2, /* the number of finished instances is limited */

	/* Release 0.2 */
	FEATURE_ACCESS = 3,            /* named tokens and the audit table */
	FEATURE_ARGUMENT_WARNINGS = 3, /* a repeated start with other arguments warns */
	FEATURE_CALL_LIMITS = 3,       /* `concurrency` and `rate`; lost attempts are counted */
	FEATURE_CHECKPOINTS = 3,
	FEATURE_COMMON_SPELLINGS = 3, /* more ways to write declarations, durations, sizes and schedules */
	FEATURE_EACH_ALLOWANCE = 3,
	FEATURE_ENCRYPTION = 3, /* of connections and gossip */
	FEATURE_ENDPOINTS = 3,
	FEATURE_EXPRESSIONS = 3, /* `if`, `case` on literals, operators and functions */
	FEATURE_FILES = 3,       /* stored files, and large files and directories in `files` */
	FEATURE_IMPORTS = 3,
	FEATURE_ISOLATION = 3,
	FEATURE_LATEST = 3,     /* `@latest` */
	FEATURE_LOST_TASKS = 3, /* `lost_after`, `on_lost` and `fence` */
	FEATURE_OVERRIDES = 3,  /* `with` */
	FEATURE_PLAIN_MESSAGES = 3,
	FEATURE_ROLLOUTS = 3,
	FEATURE_SCHEDULE_STATUS = 3, /* a periodic job records its runs' outcomes and its problems */
	FEATURE_SCOPES = 3,          /* `try`, `race`, `undo` and `fail` */
	FEATURE_SECRETS = 3,
	FEATURE_SOURCE_HINTS = 3, /* warnings and hints about likely mistakes in a file */
	FEATURE_STEP_RESULTS = 3, /* `result` and `fatal_exit_codes` */

	/* Release 0.3 */
	FEATURE_ATTEMPT_NUMBERS = 4, /* they continue after a retry, in the history as in the step */
	FEATURE_CALL_PURPOSE = 4,    /* the event of a call says whether it is an undo or a cleanup */
	FEATURE_CLOCK_CORRECTION = 4,
	FEATURE_CLUSTER_PAUSE = 4,
	FEATURE_CODE_WORKFLOWS = 4,
	FEATURE_DIRECTORIES = 4, /* as values */
	FEATURE_IMAGES = 4,
	FEATURE_LIMIT_BY = 4, /* and the limits of the newest version apply to all calls */
	FEATURE_LATEST_WORKFLOWS = 4,
	FEATURE_MORE_EXPRESSIONS = 4, /* `now`, `number`, slices, conversions, exit codes and spread words */
	FEATURE_NORMAL_TEXT = 4,      /* `text` does not depend on the layout of its operand */
	FEATURE_OPTIONAL_TYPES = 4,
	FEATURE_PAUSED_JOB_STEPS = 4,
	FEATURE_QUEUES = 4,
	FEATURE_SCHEDULE_CONTROL = 4, /* pause, backfill and skipped times */
	FEATURE_SEQUENCES = 4,        /* `do` and `finally` */
	FEATURE_SETTING_HINTS = 4,    /* for a mistyped name of a cluster setting */
	FEATURE_SETTING_WARNINGS = 4, /* about `heartbeat` with `exec` */
	FEATURE_SIGNAL_KEY_VALUES = 4,
	FEATURE_STOP_FIRST = 4, /* also `needs`, `drain`, `restart: false` and the replacement of canaries */
	FEATURE_TEMPLATES = 4,
	FEATURE_UNLIMITED_RETRIES = 4, /* of a process */
	FEATURE_VOLUMES = 4,

	/* Release 0.4 */
	FEATURE_ACTIVITY = 5,      /* the table workflow_activity */
	FEATURE_BUILDS = 5,        /* worker jobs */
	FEATURE_CLEANUP_WAITS = 5, /* until the attempts that it cleans up after have ended */
	FEATURE_CODE_SCHEDULES = 5,
	FEATURE_CONTAINERS = 5, /* an entry point is process 1; `init`, `mounts`, `ulimits` and similar settings */
	FEATURE_DEADLINES = 5,
	FEATURE_DECLARE_NEWEST = 5,
	FEATURE_ERROR_DETAILS = 5,
	FEATURE_EXPIRED_JOBS = 5, /* the table expired_job */
	FEATURE_FORKS = 5,
	FEATURE_GIVEN_DATES = 5, /* a correction of the clock does not move them */
	FEATURE_LABELS = 5,
	FEATURE_MESSAGE_ORDER = 5, /* a function gets signals, timers and its cancellation in the order of arrival */
	FEATURE_NETWORKS = 5,
	FEATURE_ORDERED_RETRIES = 5, /* retries and starts respect keys, queues and schedules */
	FEATURE_PROBLEMS = 5,        /* the list of problems, and notices */
	FEATURE_QUEUE_LIMITS = 5,
	FEATURE_RENAMED_NODES = 5, /* volumes follow the name of their node */
	FEATURE_REQUESTS = 5,
	FEATURE_ROUTES = 5, /* routes() in a template */
	FEATURE_SCOPED_TOKENS = 5,
	FEATURE_STREAMS = 5,
	FEATURE_STRUCTURED_KEYS = 5, /* an object or a list as the key of a signal is compared by its value */

	/* Release 0.5 */
	FEATURE_ALLOW_CALLS = 6,
	FEATURE_ATTACHED_JOBS = 6, /* also the settings `cpu_limit`, `outbound` and `end_alone` */
	FEATURE_BACKUP_APPROVAL = 6,
	FEATURE_BUILD_REPAIRS = 6, /* a build's origin, the correction of its environment, and reverts to five builds */
	FEATURE_FILE_LINKS = 6,    /* symbolic links among the attachments */
	FEATURE_FIRST_BUILD = 6,   /* an instance stays on the build that it began on */
	FEATURE_INGRESS = 6,       /* on several nodes; also lists of routes, wildcard hosts and redirects */
	FEATURE_KNOWN_IMAGES = 6,  /* the cluster remembers the configuration of each digest */
	FEATURE_LASTING_PROBLEMS = 6, /* they outlast `retention`, are repeated, and can be acknowledged */
	FEATURE_LINK_OWNERS = 6,      /* a link belongs to one cluster, and records its issuer */
	FEATURE_PRIVATE_FILES = 6,    /* uploads that are not in the table `file`, and that `read` cannot download */
	FEATURE_PLAIN_TASKS = 6,      /* steps that can be started, many starts in one command, and debouncing */
	FEATURE_PROJECTS = 6,         /* a project is one object, with revisions and an order */
	FEATURE_QUEUE_WARNINGS = 6,   /* when a queue goes on while steps or children are still stopping */
	FEATURE_ENCODED_VALUES = 6,   /* values that an SDK has encrypted or moved to a file have no type */
	FEATURE_RELEASED_FILES = 6,   /* a released build keeps no list of files */
	FEATURE_REPLICAS = 6,         /* `max_per_node`, `serves`, `keys`, and `any_replica` of a backup */
	FEATURE_SCHEDULE_STOPS = 6,   /* stopping a worker job stops the schedules that its workflows declare */
	FEATURE_SEVERAL_NAMES = 6,    /* one wait for signals of several names */
	FEATURE_CLOSED_STREAMS = 6,   /* also reading only the chunks of successful attempts */
	FEATURE_VOLUME_IMPORTS = 6,   /* `import` and `path` of a mount, `volume create`, and `backup` of a host path */

	/* Release 0.6 */
	/* A worker's planned exit, and the retries of the calls of a crashed one. */
	FEATURE_DISPOSABLE_WORKERS = 7,
	FEATURE_GOOD_VERSIONS = 7,  /* a revert skips versions that keep crashing */
	FEATURE_PASSED_NAMES = 7,   /* another job can take over a name that only old builds declare */
	FEATURE_PORT_ADDRESSES = 7, /* job_setting has the address on which a port is published */
	FEATURE_REFERENCES = 7,     /* the table definition_reference has the rows of every definition */
	FEATURE_REFUSED_BUILDS = 7, /* a build whose names belong to others is not tried again */
	FEATURE_TASK_BUILDS = 7,    /* plain tasks count for a build, and can move */
	FEATURE_REPLACED_NODES = 7, /* the cluster remembers which nodes were removed or replaced */
	FEATURE_RETRY_TIMES = 7,    /* `retry_after_ms` of a failure, and the setting `jitter` */
	FEATURE_RENAMED_FILES = 7,  /* a version that only renames a file replaces the tasks */
	FEATURE_SCHEMA_8 = 7,       /* for a column of that migration which needs no feature of its own */
	FEATURE_VOLUME_STAMPS = 7,
	FEATURE_JOB_START = 7,
	FEATURE_LARGE_PROJECTS = 7,  /* `job run` warns of them */
	FEATURE_OPTION_KEYS = 7,     /* stopping a job deletes its JOB_OPTIONS_KEY */
	FEATURE_PROBLEM_ALIAS = 7,   /* acknowledging job_failed also finds service_failed */
	FEATURE_CANCEL_WARNINGS = 7, /* also for an instance that the cancellation ends at once */
	FEATURE_DROPPED_SIGNALS = 7, /* a cancellation drops a signal at which its function is blocked */

	/* Release 0.7 */
	FEATURE_APPLY = 8,      /* projects of .flow files, and plans */
	FEATURE_START_KEYS = 8, /* the event `start` records the key of its instance */
	FEATURE_VERDICTS = 8,   /* the table verdict; a revert names what it skips */

	/* Release 0.8 */
	FEATURE_ARRAYS = 9,       /* `max_failures`, and `job retry` */
	FEATURE_RESOURCES = 9,    /* `gpus` and other counted resources */
	FEATURE_USAGE = 9,        /* the CPU time and peak memory of attempts */
	FEATURE_STARTUP_TIME = 9, /* job_setting has how long a project's service needed to become healthy */
	/* `cpu` and `memory` of a process, the setting hold_jobs, and the timeout of a job step */
	FEATURE_STEP_RESOURCES = 9,
	FEATURE_RATE_WARNINGS = 9,
	FEATURE_OLD_FORK_WARNINGS = 9, /* a fork warns if it does not get the newest version */
	FEATURE_REUSE = 9,             /* `cache`, and starts that resume */
	FEATURE_UNDO_CAUSES = 9,       /* rollout.was_unhealthy */
	FEATURE_APPLY_SKIPS = 9,       /* also resuming, the messages of revisions, and local attachments */
	FEATURE_FINAL_DOWN = 9,        /* `start` and `restart` ignore a removed service that is still stopping */
	FEATURE_STEP_NEEDS = 9,        /* the result of a change of a project has the `needs` of each job */
	FEATURE_CLIENT_ORIGINS = 9,    /* sessions and leases have their node, job and allocation */
	FEATURE_SCALED_GROUPS = 9,     /* `job scale` accepts a group, and warns of partitions otherwise */
	FEATURE_STORED_FILES = 9,      /* the table stored_file, and the release of intermediate files */
	FEATURE_CR_LINES = 9,          /* the stored warnings of a registration count a lone CR as the end of a line */
	FEATURE_FAILOVER_DRAINS = 9,   /* a drain or a move is also refused for a replica that is unhealthy for now */

	/* Release 0.9 */
	FEATURE_SHARED_CPU = 10,        /* a replacement may share the CPU of its predecessor */
	FEATURE_TASK_VERSIONS = 10,     /* a placement can name a version, and only canaries get a new one */
	FEATURE_KEPT_INSTANCES = 10,    /* `workflow keep`; retention_count counts instances with a key separately */
	FEATURE_FILLED_DISKS = 10,      /* the retry of a step that has filled a disk can fail without starting */
	FEATURE_REVERTED_VERSIONS = 10, /* a version that a user has reverted is not good */
	FEATURE_FINAL_OUTCOMES = 10,    /* a revision that has succeeded stays so, as does its migration */
	FEATURE_SKIP_ANYWHERE = 10,     /* --skip of `apply` and `compose revert` */
	FEATURE_STEERING = 10,          /* the pause and the priority of a batch job, and `job retry --latest` */
	FEATURE_CUDA_WARNING = 10,      /* about CUDA_VISIBLE_DEVICES in `env` beside `gpus` */
	FEATURE_STARTED_BY = 10,        /* jobs and instances record the token that started them */
	FEATURE_OUTPUTS = 10,           /* `output`, and `stdout = file` */
	FEATURE_REPLACED_RESULTS = 10,  /* the table outdated_result; a rerun also outdates running attempts */
	FEATURE_NORMAL_KEYS = 10,       /* the key of a call ignores the layout of its arguments */
	FEATURE_REUSE_WARNINGS = 10,    /* the event `reused` names a host path in the command */
	FEATURE_RETRY_CHANGES = 10,     /* a retry records which processes get another version */
	FEATURE_LIST_FUNCTIONS = 10,    /* `unique`, `min`, `max` and `sum` */
	FEATURE_AUDITED_TRANSACTIONS = 10,
	FEATURE_KEPT_OUTPUTS = 10,   /* `kept` in the command of a run */
	FEATURE_DECLARED_FILES = 10, /* the types "file" and "directory" in a declaration */

	/* Release 0.10 */
	FEATURE_NEWEST_KEPT = 11,       /* retention_count deletes none of the newest finished instances. */
	FEATURE_UNREADABLE_FIELDS = 11, /* A declared record ignores the member "$unreadable". */
	FEATURE_KEPT_FILES = 11,        /* A kept instance releases no files, and `workflow keep` is audited. */
	FEATURE_LOOSE_FILES = 11,       /* A declaration may have the member `loose_files`. */
	FEATURE_KEEP_GOING = 11,        /* A start can hold failures back until independent steps have finished. */
	FEATURE_COPIES = 11,            /* The cluster counts the copies of its data. */
	FEATURE_PEOPLE = 11,            /* The cluster has personal tokens and jobs, and jobs can be steered. */
	FEATURE_GROWING_GROUPS = 11,    /* `job scale` leaves it to the leader to stop a group that grows. */
	FEATURE_STEP_SETUP = 11,        /* A process has `stdin` and `prepare`, and a step can leave warnings. */
	FEATURE_UNHANDLED_SIGNALS = 11, /* An accepted signal that no function handles is reported. */
	FEATURE_CHANGED_KINDS = 11,     /* The limits of a task end when its name becomes a workflow. */

	/* Release 0.11 */
	FEATURE_TLS_ONLY = 12, /* No hint names the settings require_tls and allow_plaintext_peers. */
	FEATURE_JOB_RESULTS =
		12, /* The allocations of a batch job, and any program for a retry, last as long as the job. */
	FEATURE_ROTATION_TIMES = 12,    /* `meta` says when the last value was re-encrypted from each cluster secret. */
	FEATURE_HOST_PATHS = 12,        /* The table host_path has the paths of nodes to which tasks have written. */
	FEATURE_KEPT_REPLICAS = 12,     /* A member that leaves does not give up the replicas of its predecessors. */
	FEATURE_ELECTION_GROUPS = 12,   /* A free election of a group goes to the node that leads the fewest. */
	FEATURE_KAFKA_BRIDGE = 12,      /* Deletions fill unpublished_event, and `meta` has last_old_event. */
	FEATURE_HELD_FAILURES = 12,     /* Retention leaves failed instances; see catalog/tables/held.h. */
	FEATURE_LASTING_KEYS = 12,      /* No count deletes a key that a user has chosen. */
	FEATURE_SETTLED_ENDS = 12,      /* An accepted signal or start is handled, refused or reported. */
	FEATURE_FORCED_RETRIES = 12,    /* The command `fail` names the failures that ended it, and their handlers. */
	FEATURE_VALUE_TYPES = 12,       /* The types of a value travel beside its JSON. */
	FEATURE_PERSONAL_GROUPS = 12,   /* A personal job can be a group, which ends with its first task. */
	FEATURE_BATCH_STARTS = 12,      /* A batch job can have `delay`, `task_ids` and the condition `each`. */
	FEATURE_DEFAULT_ISOLATION = 12, /* A unit records its registrar, and there are `trusted` and `access`. */
	FEATURE_NAMESPACES = 12,        /* Names can have the prefix of a namespace, and projects own their volumes. */
	FEATURE_SCRIPTS = 12,           /* There are `script` and computed resources, and steps have safer defaults. */
	FEATURE_SHARED_PATHS = 12,      /* The type Path exists, and host paths and URLs in a command prevent reuse. */
	FEATURE_RELEASED_KEYS = 12,     /* A release of files keeps the keys of the calls. */
	FEATURE_REUSED_WARNINGS = 12,   /* A result keeps the warnings of its step, and a hit repeats them. */
	FEATURE_POLICY = 12,        /* There are partitions, quotas, bound accounts and shares of the audit table. */
	FEATURE_SINGLE_STARTS = 12, /* A personal task, and a lost one without retries, does not start twice. */
	FEATURE_START_RULES = 12,   /* A declaration can have flow control, a failure handler and events. */
	FEATURE_ROUTE_OPTIONS = 12, /* A route can have `auth`, limits and headers, and can strip its path. */

	/* Release 0.12 */
	FEATURE_COMPOSE_MODE = 13, /* A project's COMPOSE_MODE_KEY does not keep its namespace from being deleted. */
	FEATURE_LEFT_VOLUMES = 13, /* The leader decides whether a registration may leave a volume behind. */
	FEATURE_OWN_JOBS = 13,     /* The nodes write the definitions of backups, the ingress and notices. */
	FEATURE_SERIAL_RUNS = 13,  /* The debounced runs of one value do not overlap. */
	FEATURE_HIDDEN_JOBS = 13,  /* The plan of a change names no job of another namespace. */
	FEATURE_EVENT_LOG = 13,    /* Events are rows of a log, and a token's pattern can name any of them. */
	FEATURE_MARKS = 13,        /* An operation stores a mark, by which a replay compares its arguments. */
	FEATURE_TASK_LIMITS = 13,  /* The default token of a task cannot register .flow files or change jobs. */
	FEATURE_FORCED_LOSS = 13,  /* An instance records that a forced move may drop its recorded fields. */
	FEATURE_ROUNDS = 13,       /* A retry, a fork and a failure handler continue the round that has failed. */
	FEATURE_FAILED_TYPES = 13, /* A failure handler gets the types of the failed instance's arguments. */
	FEATURE_TEAM_QUOTAS = 13,  /* A namespace can have a quota. */
	FEATURE_TEAM_LIMITS = 13,  /* Secrets, sessions, limits of queues and revocations count for each namespace. */
	FEATURE_KEPT_HOSTS = 13,   /* A stopped job keeps the hosts of its routes from other namespaces. */
	FEATURE_LONE_STEPS = 13,   /* A process of a .flow file can be started by itself. */
	FEATURE_FULL_DELETE = 13,  /* Deleting a namespace removes all that it has, and frees its name. */
	FEATURE_EVEN_GROUPS = 13,  /* A group of elections can rebalance itself, and can be in any namespace. */
};

/* Selects the text of a message that is stored in the catalog. Both texts take the same printf arguments. */
#define WORDING(version, old, plain) ((version) < FEATURE_PLAIN_MESSAGES ? (old) : (plain))

#endif

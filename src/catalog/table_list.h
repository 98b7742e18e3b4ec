/* Lists every table and view of the catalog, for the hash that servers compare (hash.c) and for `clusterctl sql`
 * (queries/tables.c). The test cluster/sql fails if one is missing.
 *
 *   HASHED(name, primary key, description, synonym...)   is equal on all servers. All but pi_call are tables.
 *   OTHER(name, description, synonym...)                 is a view, or a table in which each server has its own rows.
 *
 * The hash depends on the order of the HASHED rows, so that order changes only together with the schema version. A synonym
 * is a name that a user may try instead. */
#ifndef CLUSTERD_CATALOG_TABLE_LIST_H
#define CLUSTERD_CATALOG_TABLE_LIST_H

/* clang-format off */
#define CATALOG_TABLES(HASHED, OTHER) \
	HASHED("meta", "key", "Cluster id, schema version and log position") \
	HASHED("setting", "name", "Cluster settings that were changed") \
	HASHED("unit", "id", "Sets of source files registered together") \
	HASHED("file", "hash", "Registered source files") \
	HASHED("private_file", "hash", "Files of deploy and Compose") \
	HASHED("process", "name, version", "Versions of definitions", "definition") \
	HASHED("pi_instance", "id", "Workflow instances", "workflow", "run", "execution") \
	HASHED("pi_call", "instance, ref", "Steps, sleeps and signal waits of instances", "step") \
	HASHED("pi_usage", "instance, ref, attempt, allocation", "CPU and memory used by attempts of steps") \
	HASHED("step_result", "instance, ref", "Results that can be reused") \
	HASHED("outdated_result", "key", "Keys whose earlier results --no-cache has replaced") \
	HASHED("rerun", "workflow, process", "Processes whose earlier results are outdated") \
	HASHED("pi_history", "instance, seq", "History of instances, without the values") \
	HASHED("pi_checkpoint", "instance", "Last checkpoints of instances") \
	HASHED("instance_parent", "instance, parent, ref", "Children that workflow functions await") \
	HASHED("published", "instance, name", "Values that instances have published") \
	HASHED("value_types", "instance, kind, position", "Types that SDKs have sent beside values") \
	HASHED("timer", "due_ms, instance, ref", "Sleeps, pending retries and delayed starts") \
	HASHED("signal", "instance, name, key, seq", "Signals that no wait has consumed") \
	HASHED("request", "id", "Requests to instances, and their replies") \
	HASHED("queue_entry", "instance", "Unfinished instances in queues", "queue") \
	HASHED("queue_limit", "is_prefix, name", "Concurrency limits of queues") \
	HASHED("paused_process", "name", "Paused processes") \
	HASHED("instance_label", "instance, name", "Labels of instances", "label") \
	HASHED("instance_deadline", "instance", "Deadlines of instances", "deadline") \
	HASHED("instance_date", "instance, due_ms, ref", "Starts and sleeps that were given a date") \
	HASHED("instance_fork", "instance", "Forks and their origins", "fork") \
	HASHED("workflow_activity", "minute_ms, process", "Instance counts by workflow and minute") \
	HASHED("problem_record", "kind, subject", "Problems, and whether they were announced") \
	HASHED("rate_window", "process, time_ms", "Recent starts of processes with a rate") \
	HASHED("rate_value_window", "process, time_ms, value", "Recent starts of processes with limit_by") \
	HASHED("secret", "name", "Secrets, encrypted") \
	HASHED("image", "name", "Digests of images in registries") \
	HASHED("session", "id", "Sessions of clients") \
	HASHED("idempotency_key", "id", "Keys that deduplicate requests") \
	HASHED("token", "name", "Named tokens") \
	HASHED("ended_login", "identity, expires_ms", "Logins of browsers that have logged out") \
	HASHED("audit", "id", "Administrative changes and their authors", "audit_log") \
	HASHED("link_revocation", "target", "Revoked links") \
	HASHED("file_owner", "hash, name, instance", "Workflows and steps that were given a file") \
	HASHED("file_upload", "hash, owner", "Files uploaded by tokens with a scope") \
	HASHED("stored_file", "hash_prefix", "Stored files") \
	HASHED("file_release", "instance", "Instances that release their intermediate files") \
	HASHED("stream", "instance, name", "Output streams of instances") \
	HASHED("stream_chunk", "instance, stream, position", "Chunks of output streams") \
	HASHED("stream_writer", "instance, ref", "Attempts that have written to output streams") \
	HASHED("node", "id", "Members of the cluster", "member", "machine", "server") \
	HASHED("kv", "key", "Keys and their values", "key") \
	HASHED("kv_change", "seq", "Changes of keys, retained for watches") \
	HASHED("lease", "id", "Leases and their owners") \
	HASHED("lease_key", "lease, key", "Keys attached to leases") \
	HASHED("job", "id", "Jobs and periodic runs", "service") \
	HASHED("allocation", "id", "Attempts of tasks on nodes", "task", "container") \
	HASHED("job_task", "job, task", "Tasks waiting to be placed again") \
	HASHED("incomplete_task", "job, first_task", "Tasks that batch jobs have not completed") \
	HASHED("rollout", "job", "Latest rollouts of active jobs", "deployment") \
	HASHED("verdict", "job", "Verdicts on the latest rollouts") \
	HASHED("waiting_part", "seq", "Writes that wait for a rollout") \
	HASHED("awaited_service", "job_name", "Services whose last command has no outcome yet") \
	HASHED("build", "job, build", "Builds of worker jobs") \
	HASHED("task_build", "process, version", "Builds that run plain tasks") \
	HASHED("released_version", "name, version", "Versions of jobs whose files were deleted") \
	HASHED("reverted_version", "name, version", "Versions of jobs that were reverted") \
	HASHED("early_expiry", "process", "Workflows whose keys retention_count has deleted") \
	HASHED("expired_job", "name", "Outcomes of jobs that retention has deleted") \
	HASHED("node_restart", "node", "Nodes whose daemon has stopped on purpose") \
	HASHED("volume", "job, name, task", "Volumes and their nodes") \
	HASHED("host_path", "job, task, path, node", "Paths of nodes that tasks and steps write to") \
	HASHED("schedule", "job", "Paused, backfilled or waiting periodic jobs") \
	HASHED("schedule_queue", "job, backfill, due_ms", "Scheduled times that wait for their run") \
	HASHED("schedule_skip", "job, seq", "Scheduled times that got no run") \
	HASHED("route_order", "job_name", "Age of the routes of restarted services") \
	HASHED("job_port", "job, version, position", "Ports of active jobs", "port") \
	HASHED("job_setting", "name, version, setting", "Settings of the versions of jobs") \
	HASHED("definition_reference", "name, version, kind, target, target_version", "Secrets, files and names that definitions use") \
	HASHED("project", "name", "Compose and applied projects") \
	HASHED("project_revision", "project, revision", "Last ten revisions of each project", "revision") \
	HASHED("project_service", "job_name", "Services of projects") \
	HASHED("project_source", "project, revision", "Files of the revisions of applied projects") \
	HASHED("project_definition", "name", "Names that applied projects own") \
	HASHED("network_address", "address", "Addresses in use in cluster networks") \
	HASHED("network_tunnel", "node", "WireGuard ports and keys of nodes") \
	HASHED("topic", "id", "Topics and their schemas") \
	HASHED("publication", "id", "Published topics and partitions", "publisher") \
	HASHED("subscription", "id", "Subscriptions to topics", "subscriber") \
	HASHED("abandoned_child", "process", "Workflows that have ended without awaiting a child") \
	HASHED("unhandled_signal", "process", "Workflows that have completed without handling a signal") \
	HASHED("personal_settings", "name, version", "Settings of personal jobs") \
	HASHED("personal_input", "name", "Scripts, arguments and variables of personal jobs, encrypted") \
	HASHED("unpublished_event", "seq", "Events of deleted instances that the Kafka bridge has yet to publish") \
	HASHED("remembered_key", "id", "Keys of instances that retention_count has deleted") \
	HASHED("namespace", "name", "Namespaces other than default") \
	HASHED("partition", "name", "Sets of nodes with defaults and ceilings for people") \
	HASHED("quota", "owner", "Limits on what one person or namespace runs at a time") \
	HASHED("account", "unix_user", "The uids to which personal tokens are bound") \
	HASHED("step_policy", "job", "Internal: the partitions and defaults of the unfinished steps of people") \
	HASHED("event_listener", "instance, name, key", "Names and keys of events for which instances have waited") \
	HASHED("displaced_start", "instance, seq", "Arguments of starts that were debounced or skipped") \
	HASHED("replaced_instance", "instance", "Instances that a later start has replaced") \
	HASHED("program_run", "program, run", "The order of the deployments of a program of workers") \
	HASHED("event_subscriber", "process", "Programs that have declared workflows with events") \
	HASHED("event", "id", "Emitted events") \
	HASHED("event_receipt", "instance, ref, event", "Instances that events have started or reached") \
	HASHED("namespace_deletion", "name", "Internal: the latest deletion of each name of a namespace") \
	OTHER("active_ingress", "The job of the ingress, while it is active") \
	OTHER("applied_revision", "Outcomes of the revisions of applied projects") \
	OTHER("attempt_usage", "CPU and memory used by attempts", "attempt") \
	OTHER("call_entry", "Internal: the index of open steps") \
	OTHER("call_indexing", "Internal: the state of the index of open steps") \
	OTHER("call_lane", "Internal: the groups in the index of open steps") \
	OTHER("call_queue", "Numbers of open steps by process and state") \
	OTHER("call_share", "Internal: the waiting steps of each token") \
	OTHER("encrypted_value", "Which cluster secret encrypts each value") \
	OTHER("endpoint", "Addresses and ports of healthy tasks") \
	OTHER("executor", "Nodes as places to run tasks") \
	OTHER("file_reference", "References to stored files") \
	OTHER("guard_change", "Internal: detects rows changed by other programs") \
	OTHER("guard_schema", "Internal: detects a changed schema") \
	OTHER("lock_queue", "Holders and waiters of locks and elections", "lock", "election") \
	OTHER("network_service", "Active jobs in cluster networks", "network") \
	OTHER("network_task", "Tasks in cluster networks") \
	OTHER("node_room", "What is reserved and free on each node") \
	OTHER("job_program", "Program, arguments and number of workers of each job") \
	OTHER("pi_call_row", "Internal: the rows of pi_call") \
	OTHER("pi_call_value", "Internal: the large values of pi_call") \
	OTHER("pi_event", "History of instances, with the values") \
	OTHER("problem", "Current problems", "alert") \
	OTHER("reused_call", "Calls that have reused a result") \
	OTHER("route", "Ingress routes of active jobs") \
	OTHER("task_request", "Internal: what the tasks of a definition ask for") \
	OTHER("topic_client", "Publishers and subscribers, with their jobs") \
	OTHER("worker_build", "Builds with their numbers of tasks and instances") \
	OTHER("workload", "Tasks and steps that run or wait")

/* The columns that the role `view` and personal tokens can read (viewer_views.c). A column that is not listed is private,
 * and reads as NULL. A table that is not listed appears empty. The catalog's views follow from their tables.
 *
 *   X(table, public columns, the condition under which the private columns of the row `t` can be read)
 *
 * Ids, names of definitions, owners, states, counts, times, resources, exit codes and nodes are public. Nothing that can
 * quote an argument, a result, an error, a source or a key is. A column with `?` is private too, but reads as an empty text
 * unless it is NULL. Slurm's listings test `incomplete_task.error` for NULL, and HTTP promises a text for the others.
 * The test unit/public_views fails unless docs/reference/public-columns.md has the same list. */
#define NOBODY "0"
#define OF_OWN_JOB "(SELECT job_owner FROM main.job WHERE id = t.job) = calling_person()"
#define CATALOG_PUBLIC_COLUMNS(X) \
	X("meta", "key", \
	  "t.key IN ('cluster_id', 'schema_version', 'machine_version', 'applied_index', 'history_seq')") \
	X("setting", "name", "t.name IN ('paused', 'retention')") \
	X("node", "id name role address datacenter state generation tags cpu memory port_low port_high eligible " \
	  "drain drain_until_ms resources drain_awaits_people", NOBODY) \
	X("node_restart", "node generation", NOBODY) \
	X("process", "name version kind signature? registered_ms", NOBODY) \
	X("paused_process", "name paused_ms", NOBODY) \
	X("pi_instance", "id process version state started_ms finished_ms step failing priority phase due_ms worker_job " \
	  "build refused_build move_to keep_id started_by forked_ms", NOBODY) \
	X("pi_call", "instance ref process state attempts node called_ms returned_ms kind version attempt step " \
	  "started_ms due_ms lost earlier crashes", NOBODY) \
	X("pi_history", "seq instance time_ms kind ref", NOBODY) \
	X("pi_usage", "instance ref attempt allocation cpu memory cpu_ms peak_memory", NOBODY) \
	X("step_result", "instance ref computed_ms source_instance source_ref", NOBODY) \
	X("instance_parent", "instance parent ref started detached", NOBODY) \
	X("instance_deadline", "instance duration_ms due_ms exceeded", NOBODY) \
	X("instance_fork", "instance origin", NOBODY) \
	X("event", "id name time_ms sender sender_instance state", NOBODY) \
	X("event_receipt", "instance ref event role", NOBODY) \
	X("timer", "due_ms instance ref", NOBODY) \
	X("workflow_activity", "minute_ms process started retried completed failed cancelled total_ms longest_ms", NOBODY) \
	X("call_queue", "id state process version priority troubled calls", NOBODY) \
	X("call_entry", "instance ref queue ready_ms", NOBODY) \
	X("call_share", "queue started_by calls since_ms instance", NOBODY) \
	X("problem_record", "kind subject severity cause? remedy? since_ms instance job ended_ms acknowledged_until_ms", NOBODY) \
	X("job", "id name version type state count running completed failed lost submitted_ms started_ms " \
	  "finished_ms next_task parent priority next_ms instance ref attempt start_version start_paused " \
	  "retried_by started_by job_owner job_label", \
	  "t.job_owner = calling_person()") \
	X("allocation", "id job task version node state attempt ports healthy exit_code exit_signal placed_ms started_ms " \
	  "finished_ms registered stopping failures window_ms backup_stop serving resources cpu memory " \
	  "cpu_ms peak_memory end_cause", OF_OWN_JOB) \
	X("incomplete_task", "job first_task last_task error?", OF_OWN_JOB) \
	X("job_task", "job task attempts failures window_ms due_ms", NOBODY) \
	X("job_port", "job version position name checked", NOBODY) \
	X("task_request", "name version attempt cpu memory resources task_workers", NOBODY) \
	X("personal_settings", "name version settings confined timeout_ms jobs", NOBODY) \
	X("partition", "name tag is_default default_time_ms max_time_ms memory_per_cpu max_memory", NOBODY) \
	X("quota", "owner cpu memory gpus max_priority", NOBODY) \
	X("expired_job", "name id completed", NOBODY) \
	X("rollout", "job kind state version previous_version started_ms finished_ms promoted restart " \
	  "first_allocation revision was_unhealthy", NOBODY) \
	X("verdict", "job version verdict cause changed_ms", NOBODY) \
	X("schedule", "job paused backfill_run suspended_ms held_by_admin", NOBODY) \
	X("schedule_queue", "job backfill due_ms", NOBODY) \
	X("schedule_skip", "job seq first_ms last_ms count reason next_ms", NOBODY) \
	X("build", "job build state created_ms promoted_ms promoted checked check_state move reverted crashed", NOBODY) \
	X("task_build", "process version job build", NOBODY)
/* clang-format on */

#endif

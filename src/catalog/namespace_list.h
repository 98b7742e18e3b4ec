/* How the rows of each table lead to a namespace, for viewer_views.c and namespace_rows.c.
 *
 *   X(table, link, columns that are stored names, columns that mention such names, whether it is about all work)
 *
 * A link is SQL in which {name COLUMN} holds if the column has the name of a definition, secret or volume of the
 * caller's namespace, and {text COLUMN} if it has such a key, queue, topic or project. {indexed COLUMN} is
 * {name COLUMN} for an index of schema13/namespaces.h.
 *
 * A table that is not listed is about the whole cluster, and a confined token that reads it is refused. */
#ifndef CLUSTERD_CATALOG_NAMESPACE_LIST_H
#define CLUSTERD_CATALOG_NAMESPACE_LIST_H

/* clang-format off */
#define VIA(table, id, link) "EXISTS (SELECT 1 FROM main." table " AS o WHERE o.id = t." id " AND " link ")"
#define OF_INSTANCE VIA("pi_instance", "instance", "{name o.process}")
#define OF_JOB VIA("job", "job", "{name o.name}")
#define OF_TOPIC VIA("topic", "topic", "{text o.name}")
#define OF_QUEUE VIA("call_queue", "queue", "{name o.process}")
#define OF_OWN_UNIT \
	"NOT calling_confined() OR t.hash IN (SELECT a.value ->> 'hash' FROM main.process AS o" \
	" JOIN main.unit AS u ON u.id = o.unit, json_each(u.attachments) AS a WHERE {name o.name})"
#define BY_NAME(X, table, column, is_of_all_work) X(table, "{name t." column "}", column, "", is_of_all_work)
#define BY_TEXT(X, table, column) X(table, "{text t." column "}", column, "", false)
#define BY_INSTANCE(X, table) X(table, OF_INSTANCE, "", "", false)
#define BY_JOB(X, table) X(table, OF_JOB, "", "", true)

/* The rows of `default` in the audit table have no prefix, and neither have those about the whole cluster. */
#define IS_ACTION_ON_WORK \
	"(instr(' allocation apply compose job process project queue register secret task volume workflow '," \
	" ' ' || substr(t.action, 1, instr(t.action || ' ', ' '))) AND t.action <> 'workflow purge')"

#define OPEN_TABLES " meta setting node node_restart call_indexing partition "

/* A scope or a link hides the rows of other instances in these tables and views, and limits no others. The copy of a view
 * in a namespace reads other tables, so step_result is listed for reused_call. */
#define SCOPED_TABLES " pi_instance request stream pi_call pi_history pi_usage reused_call step_result pi_event signal" \
	" value_types published instance_parent instance_label instance_deadline instance_fork event event_receipt "

#define NAMESPACE_TABLES(X) \
	X("namespace", "t.name || '~' = calling_prefix() OR NOT calling_confined()", "", "", false) \
	X("quota", "t.owner || '~' = 'namespace:' || calling_prefix() OR NOT calling_confined()" \
	  " OR calling_person() IS NOT NULL", "", "", false) \
	X("unit", "t.id IN (SELECT unit FROM main.process AS o WHERE {name o.name})", "", "", false) \
	X("file", OF_OWN_UNIT, "", "", false) X("private_file", OF_OWN_UNIT, "", "", false) \
	X("definition_reference", "{name t.name}", "name target", "", false) \
	X("job_setting", "{name t.name}", "name", "setting value", false) \
	X("rerun", "{name t.workflow}", "workflow process", "", false) \
	BY_NAME(X, "process", "name", false) BY_NAME(X, "paused_process", "name", false) \
	BY_NAME(X, "released_version", "name", false) BY_NAME(X, "reverted_version", "name", false) \
	BY_NAME(X, "outdated_result", "workflow", false) BY_NAME(X, "workflow_activity", "process", false) \
	BY_NAME(X, "rate_window", "process", false) BY_NAME(X, "rate_value_window", "process", false) \
	BY_NAME(X, "early_expiry", "process", false) BY_NAME(X, "abandoned_child", "process", false) \
	BY_NAME(X, "unhandled_signal", "process", false) BY_NAME(X, "file_owner", "name", false) \
	BY_NAME(X, "secret", "name", false) X("event_subscriber", "{name t.process}", "process program", "", false) \
	BY_TEXT(X, "program_run", "program") \
	X("pi_instance", "{indexed t.process}", "process key queue worker_job", "error refusal", false) \
	X("pi_call", OF_INSTANCE, "process", "error", false) \
	X("pi_history", OF_INSTANCE, "", "detail", false) \
	X("queue_entry", OF_INSTANCE, "queue", "", false) \
	X("request", OF_INSTANCE, "", "", false) \
	X("remembered_key", "{name t.process}", "process key", "", false) \
	BY_INSTANCE(X, "pi_usage") BY_INSTANCE(X, "step_result") BY_INSTANCE(X, "pi_checkpoint") \
	BY_INSTANCE(X, "instance_parent") BY_INSTANCE(X, "published") BY_INSTANCE(X, "value_types") \
	BY_INSTANCE(X, "timer") BY_INSTANCE(X, "signal") BY_INSTANCE(X, "instance_label") \
	BY_INSTANCE(X, "instance_deadline") BY_INSTANCE(X, "instance_date") BY_INSTANCE(X, "instance_fork") \
	BY_INSTANCE(X, "file_release") BY_INSTANCE(X, "stream") BY_INSTANCE(X, "stream_chunk") \
	BY_INSTANCE(X, "stream_writer") BY_INSTANCE(X, "call_entry") BY_INSTANCE(X, "event_listener") \
	BY_INSTANCE(X, "displaced_start") BY_INSTANCE(X, "replaced_instance") \
	BY_NAME(X, "event", "name", false) X("event_receipt", VIA("event", "event", "{name o.name}"), "", "", false) \
	BY_NAME(X, "call_queue", "process", false) \
	X("call_lane", OF_QUEUE, "", "", false) X("call_share", OF_QUEUE, "", "", false) \
	BY_TEXT(X, "queue_limit", "name") BY_TEXT(X, "kv", "key") BY_TEXT(X, "kv_change", "key") \
	BY_TEXT(X, "lease", "owner") BY_TEXT(X, "lease_key", "key") BY_TEXT(X, "idempotency_key", "key") \
	BY_TEXT(X, "topic", "name") X("publication", OF_TOPIC, "", "", false) X("subscription", OF_TOPIC, "", "", false) \
	X("session", "NOT calling_confined() OR " OF_JOB, "", "", false) \
	X("job", "{indexed t.name}", "name key", "error", true) \
	X("allocation", OF_JOB, "", "error", true) X("incomplete_task", OF_JOB, "", "error", true) \
	X("rollout", OF_JOB, "", "reason", true) X("verdict", OF_JOB, "", "reason secrets", true) \
	BY_JOB(X, "job_task") BY_JOB(X, "job_port") BY_JOB(X, "schedule") BY_JOB(X, "schedule_queue") \
	BY_JOB(X, "schedule_skip") BY_JOB(X, "step_policy") X("waiting_part", OF_JOB, "name", "", false) \
	BY_NAME(X, "task_request", "name", true) BY_NAME(X, "personal_settings", "name", true) \
	BY_NAME(X, "expired_job", "name", true) BY_NAME(X, "awaited_service", "job_name", false) \
	BY_NAME(X, "route_order", "job_name", false) BY_NAME(X, "host_path", "job", false) \
	X("build", "{name t.job}", "job", "check_report", true) X("task_build", "{name t.job}", "job process", "", true) \
	X("volume", "{name iif(t.job = 'all-jobs', t.name, t.job)}", "job name", "", false) \
	X("network_address", "t.kind <> 'service' OR {name t.job}", "job network", "", false) \
	BY_TEXT(X, "project", "name") X("project_revision", "{text t.project}", "project", "services", false) \
	X("project_service", "{name t.job_name}", "job_name project service", "reason", false) \
	X("project_source", "{text t.project}", "project", "summary outcome", false) \
	X("project_definition", "{name t.name}", "name project", "", false) \
	X("problem_record", "sees_problem(t.kind, t.subject)", "", "subject cause remedy", true) \
	X("audit", "{name t.object} AND (calling_prefix() <> '' OR NOT calling_confined() OR " IS_ACTION_ON_WORK ")", "", \
	  "object", false)
/* clang-format on */

#endif

/* Translates the keys that say when and where a service's tasks start, restart and are replaced. */
#include "apps/compose/internal.h"

#include "workflow/jobs/job.h"

#define DOCKER_CHECK_MS 30000 /* the default interval and timeout */
#define DOCKER_CHECK_RETRIES 3
#define PROGRESS_MS (10 * 60 * 1000) /* for a new task, besides what its health check allows */
#define OVERLAP_MS 2000              /* for which a new task must be healthy before the old one stops */

static bool is(const char *text, const char *word)
{
	return strcmp(text, word) == 0;
}

bool takes_new_key(struct service *service, struct value *key)
{
	if (service->one_off == NULL && compose_words_have(&service->translator->input->adopted, service->value->key)) {
		warn(service->translator, key,
		     "it takes effect with the service's next update; for now, use `up --force-recreate`");
		return false;
	}
	service->job->has_new_keys = true;
	return true;
}

static bool is_awaited_to_end(const struct service *service)
{
	EACH (other, service->value->parent) {
		const struct value *need = value_peek(value_peek(other, "depends_on"), service->value->key);
		if (is(value_peek(need, "condition")->text, "service_completed_successfully"))
			return true;
	}
	return false;
}

static void add_constraint(struct service *service, struct value *constraint)
{
	struct translator *translator = service->translator;
	struct arena *arena = translator->arena;
	const char *text = constraint->text;
	const char *key = arena_string(arena, (struct slice){text, strcspn(text, " =!")});
	const char *sign = text + strlen(key) + strspn(text + strlen(key), " ");
	bool equal = strncmp(sign, "==", 2) == 0;
	bool valid = equal || strncmp(sign, "!=", 2) == 0;
	const char *wanted = valid ? sign + 2 + strspn(sign + 2, " ") : "";
	constraint->used = true;
	if (equal && (is(key, "node.hostname") || is(key, "node.id"))) {
		setting_put(service, "nodes", NULL, "%s", quote(arena, wanted));
		service->is_placed = true;
	} else if (valid && strncmp(key, "node.labels.", 12) == 0) {
		setting_put(service, "on", NULL, "%s",
		            quote(arena, compose_format(arena, "%s%s=%s", equal ? "" : "!", key + 12, wanted)));
	} else if (valid && (is(key, "node.role") || is(key, "node.platform.os"))) {
		warn(translator, constraint, "%s has no effect; tasks run on servers and agents alike", key);
	} else {
		refuse(translator, constraint,
		       "use node.hostname == NAME, or give nodes a tag and use node.labels.TAG == VALUE");
	}
}

void translate_type(struct service *service)
{
	struct translator *translator = service->translator;
	struct value *deploy = value_get(service->value, "deploy");
	struct value *mode = value_get(deploy, "mode");
	const char *declared = value_peek(service->extension, "type")->text;
	service->count = value_number(translator, value_get(deploy, "replicas"),
	                              value_number(translator, value_get(service->value, "scale"), 1));
	const char *scale = compose_pair_value(&translator->input->scales, service->value->key);
	bool is_fixed = is(mode->text, "global") || value_peek(service->extension, "count")->kind != JSON_NULL;
	if (scale != NULL && json_integer(slice_of(scale), 0, is_fixed ? 0 : INT32_MAX, &service->count) != 0)
		refuse(translator, service->value,
		       "to scale it, give SERVICE=NUMBER, and no `count` or `mode: global`");
	if (mode->kind != JSON_NULL && !is(mode->text, "global") && !is(mode->text, "replicated") &&
	    !is(mode->text, "replicated-job"))
		refuse(translator, mode, "use replicated, replicated-job or global");
	bool ends = is(mode->text, "replicated-job") || is_awaited_to_end(service);
	service->type = declared[0] != '\0'        ? declared
	                : ends                     ? "batch"
	                : is(mode->text, "global") ? "system"
	                                           : "service";
	if (service->one_off != NULL) {
		service->type = "batch";
		service->count = 1;
	}
	service->job->batch = is(service->type, "batch");
	service->job->is_worker = is(service->type, "worker");
	service->is_placed = is(service->type, "system") || value_peek(service->extension, "nodes")->kind != JSON_NULL;
	/* x-clusterd replaces this, with a value that is checked. */
	setting_set(service, "type", "%s", declared[0] == '\0' || service->one_off != NULL ? service->type : "service");
	if (service->count > 1 && !is(service->type, "system"))
		setting_set(service, "count", "%lld", service->count);
	const struct value *count = value_peek(service->extension, "count");
	if (is(service->type, "service"))
		service->job->count = count->kind != JSON_NULL
		                              ? count->text
		                              : compose_format(translator->arena, "%lld", service->count);
	EACH (constraint, value_get(value_get(deploy, "placement"), "constraints"))
		add_constraint(service, constraint);
}

static bool runs_forever(const struct service *service)
{
	return !is(service->type, "batch") && !is(service->type, "periodic");
}

/* As in Swarm, the window only says which restarts count towards max_attempts. */
static void translate_window(struct service *service, struct value *window, bool has_limit)
{
	msec length = value_duration(service->translator, window, 0);
	if (length <= 0 || !has_limit || service->one_off != NULL)
		return;
	if (!runs_forever(service))
		warn(service->translator, window, "every failure of a service that runs to completion counts");
	else if (takes_new_key(service, window))
		setting_set(service, "retries_within", "%lldms", (long long)length);
}

static void translate_restart(struct service *service)
{
	struct translator *translator = service->translator;
	struct value *policy = value_get(value_get(service->value, "deploy"), "restart_policy");
	struct value *restart = value_get(service->value, "restart");
	const char *on_change = value_peek(service->extension, "on_change")->text;
	service->job->restarts_on_change = runs_forever(service) && (on_change[0] == '\0' || is(on_change, "restart"));
	struct value *from = policy->count > 0 ? policy : restart;
	const char *condition = policy->count > 0 ? value_string(policy, "condition") : restart->text;
	bool never = from->kind == JSON_NULL || is(condition, "no") || is(condition, "none") || is(condition, "false");
	bool on_failure = strncmp(condition, "on-failure", 10) == 0;
	long long most = value_number(translator, value_get(policy, "max_attempts"), 0);
	msec delay = value_duration(translator, value_get(policy, "delay"), 0);
	if (on_failure && condition[10] == ':')
		json_integer(slice_of(condition + 11), 0, INT32_MAX, &most);
	else if (!never && !is(condition, "on-failure") && !is(condition, "always") &&
	         !is(condition, "unless-stopped") && !is(condition, "any") && condition[0] != '\0')
		refuse(translator, from, "use no, always, on-failure or unless-stopped");
	bool single = is(service->type, "service") && service->count == 1 &&
	              value_peek(service->extension, "count")->kind == JSON_NULL;
	bool replicas = is(service->type, "service") && value_peek(service->extension, "group")->kind == JSON_NULL;
	bool limited = (from->kind != JSON_NULL || replicas) && (never || on_failure || most > 0);
	if (replicas && !deployed_restarts_by_count(service))
		single = !limited; /* Any count has the same settings, so scaling replaces no task. */
	bool alone = replicas && !single && limited && takes_new_key(service, from);
	if (runs_forever(service) && !single && !alone) {
		if (limited && !replicas)
			warn(translator, from,
			     "the tasks of a worker, a group or a global service are always restarted");
	} else if (never || service->one_off != NULL) {
		setting_set(service, "retries", "0");
		if (from->kind == JSON_NULL && service->one_off == NULL && deployed_with_restarts(service) &&
		    value_peek(service->extension, "retries")->kind == JSON_NULL)
			warn(translator, service->value, "it has no `restart`, so its tasks are no longer restarted");
	} else {
		setting_set(service, "retries", "%s",
		            most > 0 ? compose_format(translator->arena, "%lld", most) : "unlimited");
	}
	translate_window(service, value_get(policy, "window"),
	                 most > 0 && !never && (single || alone || !runs_forever(service)));
	if (alone)
		setting_set(service, "end_alone", "true");
	if (service->one_off != NULL) {
		setting_set(service, "attached", service->one_off->detached ? "false" : "true");
		setting_set(service, "on_lost", "fail");
	}
	if ((single || alone) && (never || on_failure))
		setting_set(service, "restart_on_success", "false");
	if (delay > 0) {
		setting_set(service, "backoff", "%lldms", (long long)delay);
		setting_set(service, "backoff_max", "%lldms", (long long)delay);
	}
}

static bool is_test(const struct value *test)
{
	return test->count > 1 && (is(test->items[0].text, "CMD") || is(test->items[0].text, "CMD-SHELL"));
}

static void put_test(struct service *service, struct value *test)
{
	struct arena *arena = service->translator->arena;
	struct compose_words words = {0};
	if (is(test->items[0].text, "CMD-SHELL")) {
		compose_words_add(&words, arena, "/bin/sh");
		compose_words_add(&words, arena, "-c");
	}
	for (size_t i = 1; i < test->count; i++) {
		secrets_check_text(service->translator, &test->items[i], test->items[i].text);
		compose_words_add(&words, arena, test->items[i].text);
	}
	setting_put(service, "health", "exec", "%s", quote_words(arena, &words));
}

/* Without a check, a route would lead to a new task before it listens. */
static void check_route(struct service *service)
{
	const struct value *routes = value_peek(service->extension, "route");
	const struct value *port = value_peek(routes, "port");
	for (size_t i = 0; routes->kind == JSON_ARRAY && i < routes->count && port->kind == JSON_NULL; i++)
		port = value_peek(&routes->items[i], "port");
	if (port->kind == JSON_NULL)
		return;
	bool number = port->text[0] >= '0' && port->text[0] <= '9';
	setting_set(service, "health", "{tcp: %s, interval: 1s, restart: false}",
	            quote(service->translator->arena, number ? translate_port_name(service, port->text) : port->text));
}

/* A number of the image's health check, in multiples of `unit`. */
static long long image_check(const struct service *service, const char *key, long long unit, long long otherwise)
{
	long long number = 0;
	json_integer(slice_of(value_peek(value_peek(service->image, "Healthcheck"), key)->text), unit, INT32_MAX * unit,
	             &number);
	return number > 0 ? number / unit : otherwise;
}

/* Returns how long the check may take to pass. Zero, like a missing value, asks for the image's or Docker's default. */
static msec translate_health(struct service *service)
{
	struct translator *translator = service->translator;
	struct value *health = value_get(service->value, "healthcheck");
	struct value *test = value_get(health, "test");
	const struct value *inherited = value_peek(value_peek(service->image, "Healthcheck"), "Test");
	bool disabled = value_get(health, "disable")->kind == JSON_TRUE ||
	                (test->count > 0 && is(test->items[0].text, "NONE"));
	msec interval = value_duration(translator, value_get(health, "interval"), 0);
	msec timeout = value_duration(translator, value_get(health, "timeout"), 0);
	msec grace = value_duration(translator, value_get(health, "start_period"), 0);
	long long retries = value_number(translator, value_get(health, "retries"), 0);
	bool own = is_test(test);
	value_accept(test);
	if (!disabled && !own && !value_is_empty(test))
		refuse(translator, test, "it must be a list that starts with CMD, CMD-SHELL or NONE");
	if (!runs_forever(service)) {
		if (health->count > 0 && !disabled && service->one_off == NULL)
			warn(translator, health, "it has no effect on a service that runs to completion");
		return 0;
	}
	if (disabled || (!own && !is_test(inherited))) {
		check_route(service);
		return 0;
	}
	if (own)
		put_test(service, test);
	else
		setting_put(service, "health", "image", "true");
	interval = interval == 0 && own ? DOCKER_CHECK_MS : interval;
	if (interval > 0)
		setting_put(service, "health", "interval", "%lldms",
		            (long long)(interval < JOB_CHECK_INTERVAL_MIN ? JOB_CHECK_INTERVAL_MIN : interval));
	if (timeout > 0 || own)
		setting_put(service, "health", "timeout", "%lldms",
		            (long long)(timeout > 0 ? timeout : DOCKER_CHECK_MS));
	if (value_peek(service->extension, "health")->kind == JSON_NULL && retries <= JOB_CHECK_FAILURES_MAX)
		service->job->check = (struct compose_check){
			grace > 0 || own ? grace : image_check(service, "StartPeriod", 1000000, 0),
			interval > 0 ? interval : image_check(service, "Interval", 1000000, DOCKER_CHECK_MS),
			timeout > 0 ? timeout : image_check(service, "Timeout", 1000000, DOCKER_CHECK_MS),
			retries > 0 ? retries : image_check(service, "Retries", 1, DOCKER_CHECK_RETRIES)};
	retries = retries > JOB_CHECK_FAILURES_MAX ? JOB_CHECK_FAILURES_MAX : retries;
	if (retries > 0 || own)
		setting_put(service, "health", "failures", "%lld", retries > 0 ? retries : DOCKER_CHECK_RETRIES);
	if (grace > 0 || own)
		setting_put(service, "health", "grace", "%lldms", (long long)grace);
	setting_put(service, "health", "restart", "false");
	return grace + interval * (retries + DOCKER_CHECK_RETRIES);
}

/* Without a health check, a new task must last for JOB_MONITOR_MS unless the file says otherwise. The leader takes 0 for
 * that, and applies it only to updates. */
static msec monitor_unchecked(struct service *service, const struct value *update, msec healthy)
{
	struct value *own = value_peek(value_peek(service->extension, "update"), "min_healthy");
	bool keeps = value_peek(service->extension, "health")->kind != JSON_NULL || is(service->type, "worker") ||
	             compose_words_have(&service->translator->input->adopted, service->value->key);
	for (const struct setting *setting = service->settings; setting != NULL; setting = setting->next)
		keeps = keeps || is(setting->name, "health");
	if (!keeps && (is(own->text, "0s") || is(own->text, "0ms")))
		own->text = "1ms";
	if (!keeps && value_peek(update, "monitor")->kind != JSON_NULL)
		return healthy > 0 ? healthy : 1;
	return keeps || own->kind != JSON_NULL || healthy == 0 || healthy > JOB_MONITOR_MS ? healthy : JOB_MONITOR_MS;
}

static void translate_update(struct service *service, msec patience)
{
	struct translator *translator = service->translator;
	struct value *update = value_get(value_get(service->value, "deploy"), "update_config");
	struct value *order = value_get(update, "order");
	struct value *action = value_get(update, "failure_action");
	long long parallel = value_number(translator, value_get(update, "parallelism"), 1);
	msec delay = value_duration(translator, value_get(update, "delay"), 0);
	msec monitor = value_duration(translator, value_get(update, "monitor"), 0);
	bool worker = is(service->type, "worker");
	bool routed = value_peek(service->extension, "route")->kind != JSON_NULL;
	bool asked = is(order->text, "start-first");
	bool overlaps = !service->has_volume && !is(service->type, "system") &&
	                (asked || (routed && !service->writes && !is(order->text, "stop-first")));
	if (!runs_forever(service)) {
		if (update->count > 0 && service->one_off == NULL)
			warn(translator, update, "it has no effect on a service that runs to completion");
		return;
	}
	if (asked && !overlaps && !worker)
		warn(translator, order, "the old task stops first, because the service is global or has a volume");
	msec healthy = delay > monitor ? delay : monitor > 0 ? monitor : overlaps || worker ? OVERLAP_MS : 0;
	healthy = monitor_unchecked(service, update, healthy);
	if (!worker)
		setting_put(service, "update", "stop_first", overlaps ? "false" : "true");
	if (!worker && !routed && !overlaps)
		setting_put(service, "update", "drain", "0s");
	setting_put(service, "update", "min_healthy", "%lldms", (long long)healthy);
	setting_put(service, "update", "deadline", "%lldms",
	            (long long)msec_earlier(PROGRESS_MS + patience + healthy, JOB_DELAY_MAX));
	if (parallel != 1)
		setting_put(service, "update", "max_parallel", "%lld", parallel > 0 ? parallel : service->count);
	service->job->keeps_unhealthy = action->kind != JSON_NULL && !is(action->text, "rollback");
	if (is(action->text, "rollback"))
		setting_put(service, "update", "auto_revert", "true");
	else if (action->kind != JSON_NULL && !is(action->text, "pause"))
		warn(translator, action, "an update that fails is paused");
}

/* Release 0.4 ignored this key, so a limit that cannot be met must not keep a service from running. */
static void translate_limit(struct service *service)
{
	struct translator *translator = service->translator;
	struct compose_job *job = service->job;
	struct value *key = value_get(value_get(value_get(service->value, "deploy"), "placement"),
	                              "max_replicas_per_node");
	long long limit = value_number(translator, key, 0);
	const char *obstacle = compose_pair_value(&translator->input->unlimited, job->service);
	if (limit <= 0 || service->one_off != NULL || is(service->type, "system"))
		return;
	if (service->count > limit && (service->places.count > 0 || job->needs_node))
		obstacle = "the replicas share a volume or a path, and so a node; see `per_replica` in x-clusterd";
	if (obstacle != NULL) {
		warn(translator, key, "it has no effect, because %s", obstacle);
	} else if (takes_new_key(service, key)) {
		setting_set(service, "max_per_node", "%lld", limit);
		job->max_per_node = limit;
	}
}

static void translate_needs(struct service *service)
{
	struct translator *translator = service->translator;
	EACH (need, value_get(service->value, "depends_on")) {
		struct compose_job *other = compose_job_of(translator->project, need->key);
		const char *condition = value_string(need, "condition");
		bool required = value_get(need, "required")->kind != JSON_FALSE;
		bool started = is(condition, "service_started") || condition[0] == '\0';
		need->used = true;
		if (!started && !is(condition, "service_healthy") && !is(condition, "service_completed_successfully"))
			refuse(translator, need,
			       "use service_started, service_healthy or service_completed_successfully");
		if (other == NULL && required)
			refuse(translator, need, "there is no such service; enable its profile with --profile");
		if (other == NULL || translator->services[other - translator->project->jobs].count <= 0)
			continue;
		compose_words_add(&service->job->needs, translator->arena, other->service);
		other->is_awaited = other->is_awaited || (required && !started);
		if (service->one_off == NULL) /* its caller waits for them, or was told not to */
			setting_put(service, "needs", other->name, started || !required ? "started" : "ready");
	}
}

void translate_lifecycle(struct service *service)
{
	if (is(service->type, "worker") && service->needs_anchor)
		refuse(service->translator, value_peek(service->extension, "type"),
		       "a worker with an absolute path must name the nodes that have it; "
		       "add the placement constraint node.hostname == NAME, or `nodes` to x-clusterd");
	else if (is(service->type, "worker") && service->has_volume)
		refuse(service->translator, value_peek(service->extension, "type"),
		       "the builds of a worker run side by side, so it cannot have a volume or a writable bind mount; "
		       "remove those, or add :ro");
	if (is(service->type, "system") && service->has_volume)
		refuse(service->translator, service->value,
		       "a global service cannot have a volume; use a bind mount with an absolute path");
	if (service->count > 1 && service->job->has_fixed_port && service->places.count > 0)
		refuse(service->translator, value_peek(service->value, "ports"),
		       "the replicas share a volume and so a node, where only one can have a port; "
		       "leave out the host's port, or use a `route`");
	translate_limit(service);
	translate_needs(service);
	translate_restart(service);
	translate_update(service, translate_health(service));
}

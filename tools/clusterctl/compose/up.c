/* `compose up` and `compose convert`. `up` uploads what the services need, and then changes the project with one
 * request. The cluster does the rest, whether or not this client is still there. */
#include "storage.h"

#include "ask.h"
#include "jobs/takeovers.h"
#include "parts.h"
#include "projects/plan.h"
#include "workflows/registration.h"

#include "base/json_writer.h"
#include "catalog/tables/jobs/projects.h"
#include "client/client.h"
#include "queries/cluster.h"

#define SEND_AGAIN (-1) /* in place of an exit code */

void compose_print(const struct compose *compose, struct buffer *out)
{
	const struct compose_project *project = &compose->project;
	for (unsigned depth = 0, more = 1; more > 0; depth++) {
		more = 0;
		for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
			more += job->depth > depth;
			if (job->depth == depth && compose_is_selected(compose, job) && job->text[0] != '\0')
				buffer_format(out, "%s%s", out->size > 0 ? "\n" : "", job->text);
		}
	}
}

static int report_secrets_denied(struct context *context)
{
	int code = report(context);
	fprintf(stderr, "The project has secrets, and sending them needs the role admin even if they are unchanged: a "
	                "comparison would confirm a guess.\nUse such a token, or have them stored with `clusterctl "
	                "secret put`, declare them as `external`, and keep their values out of variables.\n");
	return code;
}

/* Asks which of the secrets differ from the stored ones; see has_changed. */
static int compare_secrets(struct compose *compose, const struct project_files *files, struct reply *ret_reply)
{
	Clusterd__Wire__ProjectChange change = CLUSTERD__WIRE__PROJECT_CHANGE__INIT;
	change.name = unconst(compose->name);
	return try_ask(compose->context,
	               REQUEST(apply_project, Register, .project = &change, .check_only = true,
	                       .secrets = files->secrets, .n_secrets = files->secret_count),
	               ret_reply);
}

static bool has_changed(const struct reply *reply, size_t index)
{
	return json_is(json_at(json_get(reply->payload, "secrets"), index), "changed");
}

/* Whether the secret is the value of a variable that contains another secret. */
static bool is_variable_of(const struct compose_job *job, const char *secret)
{
	return strstr(secret, ".env.") != NULL && compose_job_names(job, "secrets", secret);
}

/* The cluster refuses to change such a variable of a service that has kept the text of release 0.4. The change is an update
 * of that service, so it need not keep the text any longer. Returns whether there was such a service. */
static bool drops_adopted(struct compose *compose, const struct project_files *files)
{
	struct compose_words *adopted = &compose->input.adopted;
	const struct error refusal = compose->context->error;
	size_t before = adopted->count;
	struct reply reply;
	if (before > 0 && files->secret_count > 0 && compare_secrets(compose, files, &reply) == 0) {
		for (size_t i = before; i-- > 0;) {
			const struct compose_job *job = compose_job_of(&compose->project, adopted->all[i]);
			bool changes = false;
			for (size_t k = 0; k < files->secret_count; k++)
				changes = changes ||
				          (has_changed(&reply, k) && is_variable_of(job, files->secrets[k]->name));
			if (changes)
				adopted->all[i] = adopted->all[--adopted->count];
		}
		reply_finish(&reply);
	}
	compose->context->error = refusal;
	return adopted->count < before;
}

static int send_text(struct compose *compose, struct slice text, struct project_files files,
                     enum registration_mode mode, struct buffer *ret_json)
{
	struct context *context = compose->context;
	buffer_clear(ret_json);
	files.pins = compose->pins.all;
	files.pin_words = compose->pins.count;
	int code = register_project(context, compose_format(&compose->arena, "%s/" COMPOSE_FLOW, compose->stage), text,
	                            files, mode, ret_json);
	client_set_timeout(context->client, context->timeout);
	if (code == ERR_CONFLICT && files.change != NULL && drops_adopted(compose, &files))
		return SEND_AGAIN;
	return code == 0 ? EXIT_DONE : report(context);
}

int compose_register(struct compose *compose, struct slice text, enum registration_mode mode, struct buffer *ret_json)
{
	return send_text(compose, text, (struct project_files){0}, mode, ret_json);
}

static bool has_secret(const struct compose_job *job, const char *secret)
{
	return job->text != NULL && job->text[0] != '\0' &&
	       (compose_words_have(&job->secrets, secret) || compose_job_names(job, "secrets", secret) ||
	        compose_job_names(job, "image_secret", secret));
}

/* A new value would restart the services that have the secret, which `compose run` was not asked to do. */
static int is_in_use(struct compose *compose, const char *secret, bool *ret_in_use)
{
	const struct compose_project *project = &compose->project;
	struct compose_words stored;
	const char *running = NULL;
	int code = compose_cells(compose, SQL(SECRET_EXISTS, secret), &stored);
	for (size_t i = 0; i < project->job_count && stored.count > 0 && running == NULL && code == EXIT_DONE; i++) {
		if (has_secret(&project->jobs[i], secret))
			code = compose_find_running(compose, &project->jobs[i], &running);
	}
	*ret_in_use = running != NULL;
	return code;
}

enum { OF_SELECTED = 1, OF_ONE_OFF = 2 };

static int find_secrets(struct compose *compose, unsigned jobs, bool spares_used, struct project_files *files)
{
	const struct compose_project *project = &compose->project;
	files->secrets = arena_alloc(&compose->arena, (project->secret_count + 1) * sizeof *files->secrets);
	for (const struct compose_secret *from = project->secrets; from < project->secrets + project->secret_count;
	     from++) {
		bool skips = !(jobs & OF_ONE_OFF) || !has_secret(&project->one_off, from->name);
		for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++)
			skips = skips && !((jobs & OF_SELECTED) && compose_is_selected(compose, job) &&
			                   has_secret(job, from->name));
		int code = !skips && spares_used ? is_in_use(compose, from->name, &skips) : EXIT_DONE;
		if (code != EXIT_DONE)
			return code;
		if (skips)
			continue;
		Clusterd__Wire__ProjectSecret *secret = arena_alloc(&compose->arena, sizeof *secret);
		clusterd__wire__project_secret__init(files->secrets[files->secret_count++] = secret);
		secret->name = unconst(from->name);
		secret->value = (ProtobufCBinaryData){from->value.size, unconst(from->value.data)};
	}
	return EXIT_DONE;
}

int compose_check_secrets(struct compose *compose, bool keeps)
{
	struct context *context = compose->context;
	struct project_files files = {0};
	struct reply reply;
	bool is_run = compose->input.one_off != NULL;
	int code = find_secrets(compose, OF_SELECTED | (is_run ? OF_ONE_OFF : 0), false, &files);
	if (code != EXIT_DONE || files.secret_count == 0)
		return code;
	int result = compare_secrets(compose, &files, &reply);
	if (result != 0 && result != ERR_DENIED)
		return report(context);
	for (size_t i = 0; i < files.secret_count && code == EXIT_DONE; i++) {
		bool stays = false;
		if (result == 0 && !has_changed(&reply, i))
			continue;
		code = keeps ? is_in_use(compose, files.secrets[i]->name, &stays) : EXIT_DONE;
		if (stays)
			fprintf(stderr,
			        "warning: the secret %s %s, but `%s` uses the value that the cluster has stored; "
			        "`compose up` stores a new one\n",
			        files.secrets[i]->name, result == 0 ? "has changed" : "may have changed",
			        compose->arguments->command->words + strlen("compose "));
		else if (code == EXIT_DONE && result != 0 && (is_run || !keeps))
			code = report_secrets_denied(context);
	}
	if (result == 0)
		reply_finish(&reply);
	return code;
}

int compose_put_secrets(struct compose *compose)
{
	struct project_files files = {0};
	int code = find_secrets(compose, OF_ONE_OFF, true, &files);
	for (size_t i = 0; i < files.secret_count && code == EXIT_DONE; i++) {
		struct slice value = {(const char *)files.secrets[i]->value.data, files.secrets[i]->value.len};
		if (client_ask(compose->context->client,
		               REQUEST(put_secret, PutSecret, .name = files.secrets[i]->name, .if_changed = true),
		               value, NULL, &compose->context->error) != 0)
			return report(compose->context);
	}
	return code;
}

static const struct compose_job *job_named(const struct compose_project *project, const char *name)
{
	for (size_t i = 0; i < project->job_count; i++) {
		if (strcmp(project->jobs[i].name, name) == 0)
			return &project->jobs[i];
	}
	return NULL;
}

/* The selected services without a replica, and with --remove-orphans those that the file no longer has. */
static int find_removals(struct compose *compose, struct compose_words *ret_services, struct compose_words *ret_dropped)
{
	bool removes_orphans = GIVEN(compose, "--remove-orphans");
	struct compose_words cells;
	int code = compose_query(compose, PROJECT_RUNNING_SERVICES, NULL, &cells);
	for (size_t i = 0; i < cells.count; i += 3) {
		const struct compose_job *job = job_named(&compose->project, cells.all[i]);
		const char *service = cells.all[i + 1];
		bool runs = strcmp(cells.all[i + 2], "1") == 0;
		bool is_orphan = job == NULL && !compose_may_be_disabled(compose, service);
		if (is_orphan && runs && !removes_orphans)
			fprintf(stderr,
			        "warning: the service %s is not in the file, but still runs; --remove-orphans stops "
			        "it\n",
			        service);
		else if (is_orphan || (job != NULL && job->text[0] == '\0' && compose_is_selected(compose, job)))
			compose_words_add(ret_services, &compose->arena, service);
		if (is_orphan && (!runs || removes_orphans))
			compose_words_add(ret_dropped, &compose->arena, service);
	}
	return code;
}

/* `compose run` only needs its dependencies to be there. Those that run leave the selection, and are only awaited. */
static int leave_running(struct compose *compose, struct compose_words *running)
{
	struct compose_words others = {0};
	int code = EXIT_DONE;
	for (size_t i = 0; i < compose->selected.count && code == EXIT_DONE; i++) {
		const char *id;
		code = compose_find_running(compose, compose_job_of(&compose->project, compose->selected.all[i]), &id);
		compose_words_add(id != NULL ? running : &others, &compose->arena, compose->selected.all[i]);
	}
	compose->selected = others;
	return code;
}

int compose_find_running(struct compose *compose, const struct compose_job *job, const char **ret_id)
{
	struct compose_words cells = {0};
	int code = compose_query(compose, PROJECT_ACTIVE_JOB, job->name, &cells);
	*ret_id = cells.count > 0 ? cells.all[0] : NULL;
	return code;
}

/* Without names, options such as --force-recreate are for all services; with names, not for those that they need. */
static struct compose_words named_or_all(const struct compose *compose)
{
	return compose->named.count > 0 ? compose->named : compose->selected;
}

static int send_project(struct compose *compose, struct buffer *ret_json)
{
	Clusterd__Wire__ProjectChange change = CLUSTERD__WIRE__PROJECT_CHANGE__INIT;
	Clusterd__Wire__VolumeCheck check = CLUSTERD__WIRE__VOLUME_CHECK__INIT;
	struct project_files files = {.change = &change};
	struct buffer text = BUFFER_EMPTY;
	struct compose_words running = {0};
	struct compose_words removed = {0};
	struct compose_words dropped = {0};
	bool is_up = compose->input.one_off == NULL;
	int code = is_up ? find_removals(compose, &removed, &dropped) : compose_read_revision(compose);
	if (code == EXIT_DONE && !is_up)
		code = leave_running(compose, &running);
	if (!is_up)
		compose_words_add(&running, &compose->arena, PROJECT_FOR_RUN);
	compose_print(compose, &text);
	change.name = unconst(compose->name);
	change.awaited = compose_awaited(compose);
	change.strict = true;
	change.dry_run = compose->dry_run;
	if (compose->dry_run) /* The other writes of this command have only been collected, and are dropped here. */
		compose->context->parts = NULL;
	change.conditional = is_up;
	change.expected = compose->revision;
	change.services = compose_names(running, &change.n_services);
	change.remove = compose_names(removed, &change.n_remove);
	change.volumes = compose_names(compose->project.volumes, &change.n_volumes);
	change.volume_check = &check;
	check.abandoned = compose_names(compose->input.abandoned, &check.n_abandoned);
	check.renewed = compose_names(compose_renewed_volumes(compose), &check.n_renewed);
	check.dropped = compose_names(dropped, &check.n_dropped);
	if (GIVEN(compose, "--force-recreate"))
		change.recreate = compose_names(named_or_all(compose), &change.n_recreate);
	if (code == EXIT_DONE)
		code = find_secrets(compose, OF_SELECTED, !is_up, &files);
	if (code == EXIT_DONE)
		code = text.size > 0 ? send_text(compose, buffer_slice(&text), files,
		                                 compose->dry_run ? REGISTRATION_PLAN : REGISTRATION_RUN, ret_json)
		                     : compose_send(compose, &change, ret_json);
	buffer_finish(&text);
	return code;
}

/* Each text of a variable with a secret is a secret of its own. Those that only forgotten versions name are deleted. A build
 * that was released before the cluster had references has none, so nothing is deleted while such a version is kept. */
static void delete_old_variables(struct compose *compose)
{
	struct compose_words names = {0};
	if (compose->project.secret_count > 0 && compose->revision > PROJECT_REVISIONS_KEPT)
		compose_query(compose, PROJECT_FORGOTTEN_VARIABLES, NULL, &names);
	for (size_t i = 0; i < names.count; i++) /* If it fails, the next `up` tries again. */
		try_ask(compose->context, REQUEST(delete_secret, DeleteSecret, .name = unconst(names.all[i])), NULL);
}

/* The response does not have the types of the services, and a new worker job may not have been started yet. */
static struct slice list_workers(struct compose *compose, struct slice response)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	JSON_EACH (item, json_get(response, "services")) {
		const char *service = json_keep(&compose->arena, json_get(item, "service"));
		const struct compose_job *job = compose_job_of(&compose->project, service);
		if (job == NULL || !job->is_worker || json_is(json_get(item, "change"), "stopped"))
			continue;
		json_begin_object(&json, NULL);
		json_write_string(&json, "job", job->name);
		json_write_string(&json, "type", "worker");
		json_end_object(&json);
	}
	json_end_array(&json);
	struct slice kept = slice_of(arena_string(&compose->arena, buffer_slice(&text)));
	buffer_finish(&text);
	return kept;
}

int compose_apply(struct compose *compose, bool waits)
{
	struct buffer json = BUFFER_EMPTY;
	int code = compose_check_secrets(compose, compose->input.one_off != NULL);
	if (code == EXIT_DONE)
		code = compose_prepare_storage(compose);
	if (code != EXIT_DONE || compose->selected.count == 0)
		return code;
	const char *free_names = compose->dry_run ? "[]" : takeovers_read_free_names(compose->context);
	while ((code = send_project(compose, &json)) == SEND_AGAIN &&
	       (code = compose_retranslate(compose)) == EXIT_DONE && (code = compose_stage(compose, NULL)) == EXIT_DONE)
		continue;
	if (compose->input.one_off == NULL)
		compose_unstage(compose); /* a signal may end the wait */
	if (code == EXIT_DONE && compose->dry_run) {
		code = compose_print_plan(compose, buffer_slice(&json));
	} else if (code == EXIT_DONE) {
		code = compose_show(compose, buffer_slice(&json), waits);
		takeovers_warn(compose->context, free_names, list_workers(compose, buffer_slice(&json)));
		delete_old_variables(compose);
		if (waits && compose_report_storage(compose, code != EXIT_DONE) != EXIT_DONE)
			code = EXIT_FAILED;
	}
	buffer_finish(&json);
	return code;
}

/* The jobs' text needs the key's version before the key is written, so the client chooses one that no key has yet. */
static int add_renewal(struct compose *compose, const char *job)
{
	struct slice row;
	int code = ask_row(compose->context, SQL(META_VALUE, "applied_index"), &row);
	const char *version = compose_format(&compose->arena, "%lld", cell_number(row, 0) + 1);
	parts_append(compose->context, PART_RENEWAL, PART_NOW, compose_key(compose, RENEWAL_KEY, job),
	             slice_of(version));
	compose_add_pair(compose, &compose->input.renewals, job, version);
	return code;
}

int compose_renew(struct compose *compose, struct compose_words services, bool forces)
{
	struct compose_words *kept = &compose->kept_anonymous;
	struct compose_words cells;
	int code = compose_query(compose, PROJECT_ANONYMOUS_VOLUMES, compose_join(compose, services), &cells);
	for (size_t i = 0; i < cells.count && code == EXIT_DONE; i += 2) {
		const char *service = cells.all[i + 1];
		if (!forces && compose_words_have(kept, service)) {
			fprintf(stderr, "%s: keeps its anonymous volumes, as it did before; only `up -V` renews them\n",
			        service);
			continue;
		}
		for (size_t k = kept->count; k-- > 0;) {
			if (strcmp(kept->all[k], service) == 0) {
				kept->all[k] = kept->all[--kept->count];
				compose->records_mode = true;
			}
		}
		fprintf(stderr, "%s: gets new anonymous volumes; `clusterctl volume list` has the old ones\n", service);
		code = add_renewal(compose, cells.all[i]);
	}
	return code;
}

int compose_learn_renewals(struct compose *compose)
{
	return compose_query(compose, PROJECT_RENEWALS, RENEWAL_KEY, &compose->input.renewals);
}

/* Takes SERVICE=COUNT, and returns the service. */
static const char *add_scale(struct compose *compose, const char *pair)
{
	size_t size = strcspn(pair, "=");
	const char *service = arena_string(&compose->arena, (struct slice){pair, size});
	compose_words_add(&compose->input.scales, &compose->arena, service);
	compose_words_add(&compose->input.scales, &compose->arena, pair + size + (pair[size] == '='));
	return service;
}

static int start_services(struct compose *compose)
{
	bool returns = GIVEN(compose, "--no-wait");
	bool waits = GIVEN(compose, "--wait") || compose->wait_limit > 0;
	bool detaches = returns || waits || GIVEN(compose, "--detach") ||
	                compose->arguments->command->run != run_compose_up;
	bool attaches = GIVEN(compose, "--abort-on-container-exit") || GIVEN(compose, "--abort-on-container-failure") ||
	                GIVEN(compose, "--exit-code-from") || GIVEN(compose, "--attach-dependencies");
	if (attaches && detaches)
		return FAIL_WITH(EXIT_USAGE, "an `up` that watches its services cannot have --detach or --wait");
	parts_begin(compose->context);
	int code = GIVEN(compose, "--renew-anon-volumes") ? compose_renew(compose, named_or_all(compose), true)
	                                                  : EXIT_DONE;
	if (code == EXIT_DONE)
		code = compose_record_mode(compose);
	if (code == EXIT_DONE && compose->dry_run)
		return compose_apply(compose, false);
	if (code != EXIT_DONE)
		return code;
	compose->only_starts = !waits;
	return detaches ? compose_apply(compose, !returns) : compose_attach(compose);
}

static int up(struct compose *compose)
{
	const struct arguments *arguments = compose->arguments;
	for (int i = 0; i < arguments->given_count; i++) {
		if (strcmp(arguments->given[i].flag->name, "--scale") == 0)
			add_scale(compose, arguments->given[i].value);
		if (strcmp(arguments->given[i].flag->name, "--abandon-volume") == 0)
			compose_words_add(&compose->input.abandoned, &compose->arena, arguments->given[i].value);
	}
	compose->dry_run = GIVEN(compose, "--dry-run");
	int code = GIVEN(compose, "--pull") ? compose_read_pull_option(compose) : EXIT_DONE;
	if (code == EXIT_DONE &&
	    (code = compose_select(compose, compose->named.all, (int)compose->named.count)) == EXIT_DONE)
		code = compose_judge(compose, false);
	if (compose->named.count > 0 && GIVEN(compose, "--no-deps"))
		compose->selected = compose->named;
	for (size_t i = 0; i < compose->input.scales.count && code == EXIT_DONE; i += 2) {
		if (!compose_words_have(&compose->selected, compose->input.scales.all[i]))
			code = FAIL_WITH(EXIT_FAILED, "no such service to scale: %s", compose->input.scales.all[i]);
	}
	if (code == EXIT_DONE)
		code = compose_read_revision(compose); /* before anything else is read from the cluster */
	if (code == EXIT_DONE)
		code = compose_check_mode(compose);
	if (code == EXIT_DONE && (code = compose_learn_renewals(compose)) == EXIT_DONE)
		code = compose_stage(compose, NULL);
	if (code == EXIT_DONE)
		code = compose_learn_images(compose, true, true);
	if (code == EXIT_DONE)
		code = compose_judge(compose, true);
	if (code == EXIT_DONE)
		code = start_services(compose);
	return compose->dry_run && !compose->has_plan ? plan_exit(code) : code;
}
COMPOSE_HANDLER(up)

static int scale(struct compose *compose)
{
	compose->named = (struct compose_words){0};
	for (int i = 0; i < compose->arguments->value_count; i++)
		compose_words_add(&compose->named, &compose->arena, add_scale(compose, compose->arguments->values[i]));
	return up(compose);
}
COMPOSE_HANDLER(scale)

/* ---- convert ---- */

static void tell_what_is_missing(struct compose *compose, bool online, bool staged)
{
	const struct compose_project *project = &compose->project;
	bool has_generated = false;
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		bool names = job->archive != NULL || job->secrets.count > 0; /* each secret has a template */
		for (size_t i = 0; i < project->file_count; i++)
			names = names || compose_job_has_file(&compose->arena, job, &project->files[i]);
		has_generated = has_generated || (names && compose_is_selected(compose, job) && job->text[0] != '\0');
	}
	if (!online)
		fprintf(stderr, "warning: no cluster was asked about the images, so the text lacks their own volumes "
		                "and health checks\n");
	if (!staged && has_generated)
		fprintf(stderr, "warning: the text names files in " COMPOSE_GENERATED "/, which only --dir creates; "
		                "over HTTP, send them as the attachments of a bundle\n");
	for (size_t i = 0; i < project->secret_count; i++) {
		const char *name = project->secrets[i].name;
		bool is_variable = false;
		for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++)
			is_variable = is_variable || is_variable_of(job, name);
		fprintf(stderr, "warning: the jobs need the secret %s, which `compose up` or a bundle stores%s\n", name,
		        is_variable ? "; it is the whole value of a variable that contains another secret, so a bundle "
		                      "must supply it too whenever that changes"
		                    : "");
	}
	if (online)
		compose_warn_of_imports(compose);
}

static int convert(struct compose *compose)
{
	struct buffer text = BUFFER_EMPTY;
	const char *directory = flag_value(compose->arguments, "--dir");
	int code = compose_select(compose, NULL, 0);
	if (code == EXIT_DONE)
		code = compose_judge(compose, false);
	bool online = code == EXIT_DONE && compose_try_cluster(compose);
	code = online ? compose_learn_renewals(compose) : code;
	if (code == EXIT_DONE && directory != NULL)
		code = compose_stage(compose, directory);
	if (code == EXIT_DONE)
		code = compose_learn_images(compose, online, directory != NULL);
	if (code == EXIT_DONE)
		code = compose_judge(compose, true);
	if (code == EXIT_DONE)
		compose_print(compose, &text);
	if (compose->keeps_stage && compose_trim_stage(compose, buffer_slice(&text)) != EXIT_DONE)
		code = EXIT_FAILED;
	if (code == EXIT_DONE)
		tell_what_is_missing(compose, online, directory != NULL);
	if (code == EXIT_DONE && directory != NULL)
		code = compose_write_file(compose_format(&compose->arena, "%s/" COMPOSE_FLOW, directory),
		                          buffer_string(&text));
	else if (code == EXIT_DONE)
		fputs(buffer_string(&text), stdout);
	buffer_finish(&text);
	return code;
}
COMPOSE_HANDLER(convert)

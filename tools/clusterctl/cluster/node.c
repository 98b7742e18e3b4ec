#include "aliases.h"
#include "ask.h"
#include "backup.h"
#include "default_node.h"
#include "files.h"
#include "markers.h"

#include "base/duration.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "coordinator/state/cluster/setting_text.h"
#include "workflow/types/quantity.h"
#include "queries/cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LATE_ANSWER_MS 1000

/* The node may only just be starting: its socket is not there yet. What is left of the time is for its answer. */
static int await_node(struct context *context)
{
	struct client_options options = client_options_of(context);
	struct waiting waiting = {.context = context, .interval = 20, .limit = context->timeout};
	waiting_time(&waiting);
	while (client_open(&options, &context->client, &context->error) != 0) {
		if (context->error.code == ERR_DENIED || context->error.code == ERR_VERSION || wait_more(&waiting, NULL) != 0)
			return report(context);
		msec left = context->timeout - waiting_time(&waiting);
		options.timeout = left > waiting.interval ? left : waiting.interval;
		if (context->address_is_default) /* the node may have created its socket by now */
			options.address = context->address = default_address();
	}
	tell_of_fallback(context);
	return 0;
}

/* What is printed as it is told. */
struct told {
	bool some; /* something was */
	bool over;
	struct markers markers;
	struct clusterd_error error;
};

static void note_end(struct told *told, const struct clusterd_error *error)
{
	told->over = true;
	told->error = *error;
}

static void print_lead(void *context, const struct clusterd_lead *lead, const struct clusterd_error *error)
{
	struct buffer line = BUFFER_EMPTY;
	if (error != NULL) {
		note_end(context, error);
		return;
	}
	buffer_append_string(&line, "{\"node\":");
	json_quote(&line, slice_of(lead->node));
	buffer_format(&line, ",\"state\":\"%s\",\"leader\":", lead->state);
	json_quote(&line, slice_of(lead->leader));
	printf("%s,\"term\":%" PRIu64 "}\n", buffer_string(&line), lead->term);
	buffer_finish(&line);
}

static void print_member(void *context, const struct clusterd_member *member, const struct clusterd_error *error)
{
	if (error != NULL)
		note_end(context, error);
	else if (!member->gone)
		puts(member->json);
	else
		markers_print(&((struct told *)context)->markers, "removed", &(struct marker_field){"id", member->id}, 1);
}

/* Until nobody reads it any more. */
static int follow(struct context *context, const struct told *told)
{
	while (!told->over && client_follow(context->client))
		continue;
	return told->over ? report_failure(context, &told->error) : EXIT_DONE;
}

static int follow_lead(struct context *context)
{
	struct told told = {0};
	struct clusterd_lead_watch *watch = clusterd_lead_watch_create(client_library(context->client), print_lead, &told);
	int code = follow(context, &told);
	clusterd_lead_watch_destroy(watch);
	return code;
}

static int follow_members(struct context *context, const struct arguments *arguments)
{
	struct told told = {0};
	markers_init(&told.markers, context, arguments);
	struct clusterd_member_watch *watch = clusterd_member_watch_create(client_library(context->client), print_member, &told);
	int code = follow(context, &told);
	clusterd_member_watch_destroy(watch);
	markers_finish(&told.markers);
	return code;
}

/* The fields of the status that an operator checks first. Null and missing fields are omitted. */
static void print_status_summary(struct context *context, struct slice status)
{
	static const char *const names[] = {"node",          "address",         "role",
	                                    "state",         "ready",           "leader",
	                                    "members_live",  "members_dead",    "calls_running",
	                                    "calls_waiting", "tasks_waiting",   "problem",
	                                    "files_missing", "files_error",     "unserved",
	                                    "version",       "member_versions", "extension_store_damaged"};
	struct buffer summary = BUFFER_EMPTY;
	struct json_writer json = {.out = &summary};
	json_begin_object(&json, NULL);
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
		struct slice value = json_get(status, names[i]);
		if ((strcmp(names[i], "tasks_waiting") == 0 || strcmp(names[i], "files_missing") == 0) && json_number(value) == 0)
			continue;
		if (json_kind(value) != JSON_NULL && !(json_is(value, "") && strcmp(names[i], "problem") == 0))
			json_write_raw(&json, names[i], json_is(value, "") ? SLICE("\"none\"") : value);
	}
	json_end_object(&json);
	output_object(OUTPUT_TABLE, buffer_slice(&summary), stdout);
	puts("Use --all to show every field.");
	fflush(stdout);
	client_set_timeout(context->client, msec_earlier(context->timeout, 2 * LATE_ANSWER_MS));
	if (json_get_bool(status, "ready"))
		print_problem_summary(context);
	buffer_finish(&summary);
}

int run_status(struct context *context, const struct arguments *arguments)
{
	struct slice status;
	bool waits = flag_given(arguments, "--wait");
	int code = waits ? await_node(context) : need_client(context);
	if (code != 0)
		return code;
	if (flag_given(arguments, "--follow"))
		return follow_lead(context);
	code = waits ? await_status(context, &status) : ask_json(context, REQUEST(status, Status, NO_FIELDS), &status);
	if (code != 0)
		return code;
	if (context->form == OUTPUT_TABLE && !flag_given(arguments, "--all") && isatty(STDOUT_FILENO))
		print_status_summary(context, status);
	else
		output_object(context->form, status, stdout);
	if (waits)
		return check_joined(context, status);
	return json_get_bool(status, "ready") ? EXIT_DONE : EXIT_TIME;
}

static void note_members(void *context, const struct clusterd_member *member, const struct clusterd_error *error)
{
	struct told *told = context;
	(void)member;
	told->some = true;
	if (error != NULL)
		note_end(told, error);
}

static void print_picked(const struct context *context, const struct clusterd_member *const *members, size_t count)
{
	struct buffer rows = BUFFER_EMPTY;
	for (size_t i = 0; i < count; i++)
		buffer_format(&rows, "%s%s", i == 0 ? "[" : ",", members[i]->json);
	buffer_append_string(&rows, count == 0 ? "[]" : "]");
	output_objects(context->form, buffer_slice(&rows), stdout);
	buffer_finish(&rows);
}

/* For the node that is asked. */
static int pick_members(struct context *context, const char *level)
{
	struct clusterd_client *library = client_library(context->client);
	const struct clusterd_member **members;
	struct buffer local = BUFFER_EMPTY;
	struct told told = {0};
	char *status;
	size_t count;
	if (clusterd_status(library, &status, timeout_of(context), &told.error) != 0)
		return report_failure(context, &told.error);
	json_get_text(slice_of(status), "node", &local);
	clusterd_free(status);
	struct clusterd_member_watch *watch = clusterd_member_watch_create(library, note_members, &told);
	client_await(context->client, &told.some, client_clock(context->client) + CLIENT_PATIENCE_MS);
	if (!told.over && clusterd_members_pick(watch, level, buffer_string(&local), &members, &count, &told.error) == 0) {
		print_picked(context, members, count);
		clusterd_free(members);
	}
	clusterd_member_watch_destroy(watch);
	buffer_finish(&local);
	return told.error.code != 0 ? report_failure(context, &told.error) : EXIT_DONE;
}

int run_member_list(struct context *context, const struct arguments *arguments)
{
	struct reply reply;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (flag_given(arguments, "--follow"))
		return follow_members(context, arguments);
	if (flag_given(arguments, "--markers"))
		return FAIL_WITH(EXIT_USAGE, "--markers needs --follow");
	if (flag_given(arguments, "--pick"))
		return pick_members(context, flag_value(arguments, "--pick"));
	if (try_ask(context, REQUEST(members, Members, NO_FIELDS), &reply) != 0)
		return report(context);
	output_objects(context->form, reply.payload, stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

int run_member_promote(struct context *context, const struct arguments *arguments)
{
	return ask_simple(context,
	                  REQUEST(promote, Promote, .member = unconst(arguments->values[0]),
	                          .instead_of = unconst(flag_value(arguments, "--instead-of"))),
	                  SLICE(""));
}

int run_leader_transfer(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Transfer body = CLUSTERD__WIRE__TRANSFER__INIT;
	if (arguments->value_count > 0)
		body.member = unconst(arguments->values[0]);
	return ask_simple(context, REQUEST_WITH(transfer, &body), SLICE(""));
}

int run_setting_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	return print_query(context, SETTING_LISTING " ORDER BY name", NULL, 0);
}

/* The state machine takes only a whole number with at most one unit of time, so other spellings are converted here. */
static char *setting_value(const char *name, const char *text)
{
	uint64_t bytes;
	int64_t ms;
	if (strcmp(name, "value_max") == 0 || strcmp(name, "change_bytes_kept") == 0) {
		if (quantity_bytes(slice_of(text), INT64_MAX, &bytes))
			return mem_format("%" PRIu64, bytes);
	} else if (strcmp(name, "require_tls") == 0 || strcmp(name, "allow_plaintext_peers") == 0 ||
	           strcmp(name, "paused") == 0) {
		static const char *const words[] = {"false", "true", "0", "1", "no", "yes", "off", "on"};
		for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
			if (strcasecmp(text, words[i]) == 0)
				return mem_string(words[i % 2]);
		}
	} else if (duration_parse(slice_of(text), &ms) == 0 && !duration_is_simple(slice_of(text))) {
		return mem_format("%" PRId64 "ms", ms);
	}
	return mem_string(text);
}

int run_setting_set(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__SetSetting body = CLUSTERD__WIRE__SET_SETTING__INIT;
	body.name = unconst(arguments->values[0]);
	body.value = setting_value(body.name, arguments->values[1]);
	struct buffer mistake = BUFFER_EMPTY;
	bool is_mistaken = setting_warning(body.name, body.value, &mistake);
	/* `retention 3600` or `retention_count 1m` would delete most of the history at once. */
	int code = is_mistaken && (setting_is_duration(body.name) || is_among(body.name, "retention_count,audit_count"))
	                   ? FAIL_WITH(EXIT_USAGE, "the setting is unchanged: %s", buffer_string(&mistake))
	                   : ask_simple(context, REQUEST_WITH(set_setting, &body), SLICE(""));
	if (code == EXIT_DONE && is_mistaken)
		print_error("warning: %s", buffer_string(&mistake));
	buffer_finish(&mistake);
	mem_free(body.value);
	return code;
}

/* An agent has no catalog to copy, but knows who has one. It is read there, for what is so large is not passed on. */
static int go_to_servers(struct context *context)
{
	struct client_options options = client_options_of(context);
	struct buffer addresses = BUFFER_EMPTY;
	struct reply reply;
	struct client *client;
	Clusterd__Wire__Request *request = SQL(SERVER_ADDRESSES);
	int code = try_ask(context, request, &reply);
	if (code != 0)
		return code;
	json_text(json_at(json_at(reply.payload, 0), 0), &addresses);
	reply_finish(&reply);
	options.address = buffer_string(&addresses);
	/* The agent's socket needs no token, but the servers do. */
	char *token = options.token == NULL ? token_beside_socket(context->address) : NULL;
	options.token = token != NULL ? token : options.token;
	code = client_open(&options, &client, &context->error);
	if (code == 0) {
		client_close(context->client);
		context->client = client;
	}
	mem_free(token);
	buffer_finish(&addresses);
	return code;
}

/* Without a limit but one that is given: the first answer comes when the node has copied everything. */
static int ask_copy(struct context *context, struct reply *ret_reply)
{
	allow_time(context, MSEC_NEVER);
	return try_ask(context, REQUEST(save_snapshot, SaveSnapshot, NO_FIELDS), ret_reply);
}

static int receive_file(struct context *context, FILE *file, const char *path, struct digest *digest,
                        unsigned long long *ret_size)
{
	struct reply reply;
	int code = ask_copy(context, &reply);
	if (code == ERR_UNSUPPORTED) {
		code = go_to_servers(context);
		code = code == 0 ? ask_copy(context, &reply) : code;
	}
	while (code == 0) {
		bool more = reply.response->more;
		size_t written = reply.payload.size != 0 ? fwrite(reply.payload.data, 1, reply.payload.size, file) : 0;
		*ret_size += written;
		if (digest != NULL)
			digest_add(digest, reply.payload);
		if (written != reply.payload.size)
			code = error_set(&context->error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
		reply_finish(&reply);
		if (!more || code != 0)
			break;
		code = client_next(context->client, &reply, &context->error);
	}
	return code;
}

static char *unfinished; /* of a backup: the file beside the one that it becomes */

static void remove_unfinished(int number)
{
	unlink(unfinished);
	signal(number, SIG_DFL);
	raise(number);
}

/* It is there whole or not at all, so it is written beside `path`; but what is no file, such as a pipe, is written to. */
static int open_backup(const char *path)
{
	static const int deadly[] = {SIGINT, SIGTERM, SIGHUP};
	struct stat status;
	if (stat(path, &status) == 0 && !S_ISREG(status.st_mode))
		return open(path, O_WRONLY | O_CLOEXEC);
	unfinished = mem_format("%s.XXXXXX", path);
	int descriptor = mkostemp(unfinished, O_CLOEXEC); /* the owner's alone: it is all that the cluster knows */
	for (size_t i = 0; descriptor >= 0 && i < sizeof deadly / sizeof deadly[0]; i++) {
		if (signal(deadly[i], SIG_IGN) != SIG_IGN)
			signal(deadly[i], remove_unfinished);
	}
	return descriptor;
}

static int save(struct context *context, const char *path, unsigned long long *ret_size)
{
	int descriptor = open_backup(path);
	FILE *file = descriptor >= 0 ? fdopen(descriptor, "w") : NULL;
	if (file == NULL)
		return error_set(&context->error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
	/* A regular file gets its checksum when it has been trimmed. */
	struct digest *digest = unfinished == NULL ? digest_create() : NULL;
	int code = receive_file(context, file, path, digest, ret_size);
	if (code == 0 && digest != NULL)
		*ret_size += backup_checksum_write(file, digest);
	digest_destroy(digest);
	if (code == 0 && (fflush(file) != 0 || (unfinished != NULL && fsync(descriptor) != 0)))
		code = error_set(&context->error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
	fclose(file);
	if (code == 0 && unfinished != NULL)
		code = trim_backup(unfinished, ret_size, &context->error);
	if (code == 0 && unfinished != NULL && rename(unfinished, path) != 0)
		code = error_set(&context->error, ERR_IO, "cannot rename %s to %s: %s", unfinished, path, strerror(errno));
	if (code != 0 && unfinished != NULL)
		unlink(unfinished);
	return code;
}

/* Only a regular file can have a directory beside it. */
static int check_room_for_files(struct context *context, const char *path, bool *include)
{
	struct stat status;
	struct slice row;
	if (!*include || stat(path, &status) != 0 || S_ISREG(status.st_mode))
		return EXIT_DONE;
	*include = false;
	int code = ask_row(context, SQL(HAS_STORED_FILES), &row);
	if (code == EXIT_DONE && row.size != 0)
		code = FAIL_WITH(EXIT_USAGE, "%s is not a regular file, so the backup would lack the stored files; name a regular "
		                             "file, or add --without-files", path);
	return code;
}

int run_snapshot_save(struct context *context, const struct arguments *arguments)
{
	unsigned long long size = 0;
	bool with_files = !flag_given(arguments, "--without-files");
	if (!with_files && flag_given(arguments, "--with-files"))
		return FAIL_WITH(EXIT_USAGE, "--with-files and --without-files cannot be combined");
	int code = need_client(context);
	if (code != 0 || (code = check_room_for_files(context, arguments->values[0], &with_files)) != 0)
		return code;
	char *target = realpath(arguments->values[0], NULL); /* a link stays one */
	code = save(context, target != NULL ? target : arguments->values[0], &size);
	free(target);
	if (code != 0)
		return report(context);
	fprintf(stderr, "saved %llu bytes to %s\n", size, arguments->values[0]);
	code = save_backup_files(context, arguments->values[0], with_files);
	return code != 0 ? report(context) : EXIT_DONE;
}

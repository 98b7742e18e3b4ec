/* The routes that register .flow files and show what is registered. Running or planning jobs is a registration, too. */
#include "base/json_reader.h"
#include "http/internal.h"
#include "queries/workflows.h"
#include "records/version.h"
#include "wire/content.h"
#include "wire/message.h"
#include "workflow/code/declaration.h"
#include "workflow/code/schedule.h"

#define BUNDLE_HELP "; the body is a .flow file, or a JSON object with files and attachments"
#define DIAGNOSTICS "diagnostics:[" DIAGNOSTIC_SHAPE "]"
#define DEFINITION "name:string,version:integer,kind:" DEFINITION_KIND_SHAPE ",signature:string"
#define REGISTRATION_SHAPE \
	"Registration{processes:[{" DEFINITION ",is_new:boolean}],claims?:{*:string}," DIAGNOSTICS "}"
#define BUNDLE_SHAPE "Bundle{files:" FILES_SHAPE ",attachments?:" FILES_SHAPE "}"
#define DECLARATIONS_SHAPE                                                                                          \
	"[Declaration{name:string,parameters?:[{name:string,type?:any,default?:any}],result?:any,settings?:object," \
	"schedule?:{cron:string,timezone?:string,overlap?:(skip|allow|replace),catch_up?:boolean,"                  \
	"args?:object}}]"
#define GRAPH_SHAPE                                                                                          \
	"Graph{name:string,version:integer,"                                                                 \
	"nodes:[{id:integer,kind:string,label:string,process?:string,group:integer?}],"                      \
	"edges:[{from:integer,to:integer,label:string}],groups:[{id:integer,label:string,parent:integer?}]," \
	"signals?:[{name:string,type:string,keyed:boolean}]}"
/* The optional members are those of a plan. */
#define JOB_CHANGE_SHAPE                                                                                  \
	"JobChange{id?:integer?,name:string,version:integer,change:(started|updated|unchanged|checking)," \
	"type?:" JOB_TYPE_SHAPE ",running_version?:integer,scaled_to?:integer,"                           \
	"settings?:[{setting:string,old:string?,new:string?}],tasks?:integer,unplaced?:integer,"          \
	"placements?:[{task:integer,node:string,evicts:integer}],why?:string}"

/* --- diagnostics -------------------------------------------------------------------------------------------------- */

/* Removes ":NUMBER" from the end of `text`. */
static bool take_number(struct slice *text, long long *ret_number)
{
	const char *colon = memrchr(text->data, ':', text->size);
	if (colon == NULL)
		return false;
	struct slice digits = {colon + 1, (size_t)(text->data + text->size - colon - 1)};
	text->size -= digits.size + 1;
	return json_integer(digits, 1, UINT32_MAX, ret_number) == 0;
}

/* The node sends diagnostics as text, in which each begins with a line "PATH:LINE:COLUMN: SEVERITY: MESSAGE".
 * One that is about no place begins with its severity, and gets an empty path and the line 0. */
static void write_diagnostic(struct json_writer *json, struct slice line, const char *severity, const char *marker)
{
	const char *found = memmem(line.data, line.size, marker, strlen(marker));
	long long number = 0;
	long long column = 0;
	struct slice path = SLICE("");
	size_t message_at = strlen(marker + 2);
	if (line.size < message_at || !slice_is((struct slice){line.data, message_at}, marker + 2)) {
		if (found == NULL || line.data[0] == ' ')
			return;
		path = (struct slice){line.data, (size_t)(found - line.data)};
		message_at = path.size + strlen(marker);
		if (!take_number(&path, &column) || !take_number(&path, &number))
			return;
	}
	json_begin_object(json, NULL);
	json_write_slice(json, "path", path);
	json_write_int(json, "line", number);
	json_write_int(json, "column", column);
	json_write_string(json, "severity", severity);
	json_write_slice(json, "message", (struct slice){line.data + message_at, line.size - message_at});
	json_end_object(json);
}

static void write_diagnostics(struct json_writer *json, const char *text)
{
	json_begin_array(json, "diagnostics");
	while (*text != '\0') {
		struct slice line = {text, strcspn(text, "\n")};
		write_diagnostic(json, line, "error", ": error: ");
		write_diagnostic(json, line, "warning", ": warning: ");
		text += line.size + (text[line.size] != '\0');
	}
	json_end_array(json);
}

static bool refused(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (strstr(error->text, ": error: ") == NULL)
		return false;
	problem_begin(&exchange->json, 400, "invalid", error->text);
	write_diagnostics(&exchange->json, error->text);
	problem_send(exchange, 400);
	return true;
}

static void reply_registered(struct exchange *exchange, struct slice payload, struct slice volumes)
{
	struct buffer warnings = BUFFER_EMPTY;
	struct json_iterator members;
	struct slice name;
	struct slice value;
	json_begin_object(&exchange->json, NULL);
	json_iterate(&members, payload);
	while (json_next(&members, &name, &value)) {
		if (slice_is(name, "diagnostics")) {
			json_unquote(&warnings, value);
		} else {
			json_write_key(&exchange->json, name);
			json_write_raw(&exchange->json, NULL, value);
		}
	}
	JSON_EACH (volume, volumes) {
		if (json_is(json_get(volume, "change"), "left"))
			buffer_format(&warnings, "warning: job %s leaves its volume %s behind, with its data\n",
			              json_keep(&exchange->arena, json_get(volume, "job")),
			              json_keep(&exchange->arena, json_get(volume, "name")));
	}
	write_diagnostics(&exchange->json, buffer_string(&warnings));
	json_end_object(&exchange->json);
	buffer_finish(&warnings);
	reply_json(exchange);
}

static void registered(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	reply_registered(exchange, payload, SLICE(""));
}

/* The leader has refused the change unless each such volume is unwritten or abandoned. */
static void registered_strict(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	reply_registered(exchange, payload, json_get(json_get(payload, "plan"), "volumes"));
}

/* --- registering -------------------------------------------------------------------------------------------------- */

enum { ITEM_PATH, ITEM_TEXT, ITEM_BASE64, ITEM_EXECUTABLE, ITEM_MEMBERS };

static const struct parameter *const item_members = PARAMETERS(
	MEMBER("path", AS_TEXT, "", .required = true), MEMBER("text", AS_TEXT, ""), MEMBER("base64", AS_TEXT, ""),
	MEMBER("executable", AS_BOOL, ""));
static const struct parameter *const bundle_members = PARAMETERS(MEMBER("files", AS_ARRAY, "", .required = true),
                                                                 MEMBER("attachments", AS_ARRAY, ""));
static const struct parameter *const project_members = PARAMETERS(MEMBER("files", AS_ARRAY, "", .required = true),
                                                                  MEMBER("attachments", AS_ARRAY, ""),
                                                                  MEMBER("secrets", AS_JSON, ""));

static void add_source(struct exchange *exchange, Clusterd__Wire__Register *body, const char *path,
                       ProtobufCBinaryData text)
{
	Clusterd__Wire__SourceFile *file = arena_alloc(&exchange->arena, sizeof *file);
	clusterd__wire__source_file__init(file);
	file->path = (char *)(uintptr_t)path;
	file->text = text;
	body->files[body->n_files++] = file;
}

static void add_attachment(struct exchange *exchange, Clusterd__Wire__Register *body,
                           const struct parameter_value *item, ProtobufCBinaryData content)
{
	Clusterd__Wire__Attachment *file = arena_alloc(&exchange->arena, sizeof *file);
	clusterd__wire__attachment__init(file);
	file->path = (char *)(uintptr_t)item[ITEM_PATH].text.data;
	file->hash = arena_alloc(&exchange->arena, CONTENT_HASH_SIZE);
	content_hash((struct slice){(const char *)content.data, content.len}, file->hash);
	file->content = content;
	file->executable = item[ITEM_EXECUTABLE].number != 0;
	body->attachments[body->n_attachments++] = file;
}

static bool add_items(struct exchange *exchange, Clusterd__Wire__Register *body, struct slice array, bool are_sources)
{
	struct json_iterator items;
	struct slice key;
	struct slice object;
	size_t count = json_count(array);
	if (count > MESSAGE_ELEMENTS_MAX) {
		reply_error(exchange, ERR_LIMIT, "the request has too many files");
		return false;
	}
	void *pointers = arena_alloc(&exchange->arena, (count + 1) * sizeof(void *));
	if (are_sources)
		body->files = pointers;
	else
		body->attachments = pointers;
	json_iterate(&items, array);
	while (json_next(&items, &key, &object)) {
		struct parameter_value item[ITEM_MEMBERS] = {0};
		ProtobufCBinaryData bytes;
		if (!parameters_of_object(exchange, item_members, object, item) ||
		    !parameter_bytes(exchange, &item[ITEM_TEXT], &item[ITEM_BASE64], &bytes))
			return false;
		if (are_sources)
			add_source(exchange, body, item[ITEM_PATH].text.data, bytes);
		else
			add_attachment(exchange, body, item, bytes);
	}
	return true;
}

static bool read_bundle(struct exchange *exchange, Clusterd__Wire__Register *body, struct slice *secrets)
{
	struct parameter_value lists[3] = {0};
	struct error error = {0};
	if (json_check(exchange->body, &error) != 0) {
		reply_invalid(exchange, "the request body is not valid JSON: %s", error.text);
		return false;
	}
	if (!parameters_of_object(exchange, secrets != NULL ? project_members : bundle_members,
	                          json_trim(exchange->body), lists))
		return false;
	if (secrets != NULL && lists[2].given)
		*secrets = lists[2].text;
	return add_items(exchange, body, lists[0].text, true) &&
	       (!lists[1].given || add_items(exchange, body, lists[1].text, false));
}

bool sources_read(struct exchange *exchange, Clusterd__Wire__Register *body, struct slice *secrets)
{
	struct slice text = exchange->body;
	const char *first = json_skip_space(text.data, text.data + text.size);
	const char *path = parameter_text(exchange, "path");
	if (first == text.data + text.size) {
		reply_invalid(exchange,
		              "the request body is empty; send a .flow file, as with curl --data-binary @FILE");
		return false;
	}
	if (*first == '{') /* No .flow file starts with a brace. */
		return read_bundle(exchange, body, secrets);
	body->files = arena_alloc(&exchange->arena, sizeof *body->files);
	add_source(exchange, body, path[0] != '\0' ? path : "request.flow",
	           (ProtobufCBinaryData){text.size, (uint8_t *)(uintptr_t)text.data});
	return true;
}

void sources_send(struct exchange *exchange)
{
	exchange->native.failed = refused;
	native_send(&exchange->native, SLICE(""), registered);
}

void sources_send_strict(struct exchange *exchange)
{
	exchange->native.failed = refused;
	native_send(&exchange->native, SLICE(""), registered_strict);
}

static void send_sources(struct exchange *exchange, bool are_jobs)
{
	Clusterd__Wire__Register *body = native_bind(exchange);
	body->run_jobs = are_jobs && !body->plan;
	body->abandon_volumes = split_names(exchange, "abandon_volumes", &body->n_abandon_volumes);
	if (sources_read(exchange, body, NULL))
		sources_send(exchange);
}

static void register_definitions(struct exchange *exchange)
{
	send_sources(exchange, false);
}

static void declare(struct exchange *exchange)
{
	Clusterd__Wire__Register *body = native_bind(exchange);
	body->files = arena_alloc(&exchange->arena, sizeof(void *));
	add_source(exchange, body, DECLARATION_PATH,
	           (ProtobufCBinaryData){exchange->body.size, (uint8_t *)(uintptr_t)exchange->body.data});
	native_send(&exchange->native, SLICE(""), registered);
}

static void put_schedule(struct exchange *exchange)
{
	static const char *const texts[] = {"name", "workflow", "cron", "timezone", "overlap"};
	struct slice name = slice_of(parameter_text(exchange, "name"));
	size_t suffix = strlen(SCHEDULE_SUFFIX);
	if (name.size > SCHEDULE_NAME_SIZE_MAX ||
	    (name.size >= suffix && strcmp(name.data + name.size - suffix, SCHEDULE_SUFFIX) == 0)) {
		reply_invalid(exchange,
		              "the name of a schedule can have at most %d bytes, and cannot end with " SCHEDULE_SUFFIX
		              ", which is reserved for those that workflow functions declare",
		              SCHEDULE_NAME_SIZE_MAX);
		return;
	}
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
		if (parameter_find(exchange, texts[i]) != NULL)
			json_write_string(&json, texts[i], parameter_text(exchange, texts[i]));
	}
	if (parameter_find(exchange, "args") != NULL)
		json_write_raw(&json, "args", parameter_find(exchange, "args")->text);
	if (parameter_find(exchange, "catch_up") != NULL)
		json_write_bool(&json, "catch_up", parameter_number(exchange, "catch_up") != 0);
	json_end_object(&json);
	Clusterd__Wire__Register *body = native_bind(exchange);
	body->run_jobs = true;
	body->files = arena_alloc(&exchange->arena, sizeof(void *));
	add_source(exchange, body, SCHEDULE_PATH,
	           (ProtobufCBinaryData){text.size, (uint8_t *)arena_string(&exchange->arena, buffer_slice(&text))});
	buffer_finish(&text);
	native_send(&exchange->native, SLICE(""), registered);
}

static void run_jobs(struct exchange *exchange)
{
	send_sources(exchange, true);
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

static void list_definitions(struct exchange *exchange)
{
	struct query query = query_begin(DEFINITION_LISTING);
	query_filter(exchange, &query, "AND instr(lower(name), lower(?))", "search");
	query_filter(exchange, &query, "AND kind = ?", "kind");
	query_filter(exchange, &query, "AND name > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY name");
}

static void get_definition(struct exchange *exchange)
{
	struct query query = query_begin("");
	query_add_text(exchange, &query, DEFINITION_OF_NAME, parameter_text(exchange, "name"));
	query_add_number(exchange, &query, "", parameter_number(exchange, "version"));
	query_reply_row(exchange, &query, parameter_number(exchange, "version") != 0 ? "such version of" : "definition",
	                parameter_text(exchange, "name"));
}

static void reply_graph(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	if (strcmp(exchange->native.message.inspect->graph->format, "json") == 0)
		reply_payload(exchange, response, payload);
	else
		reply_bytes(exchange, 200, "text/plain; charset=utf-8", payload);
}

static void get_limits(struct exchange *exchange)
{
	Clusterd__Wire__Inspect *body = native_bind(exchange);
	body->what_case = CLUSTERD__WIRE__INSPECT__WHAT_PROCESS;
	body->process = arena_alloc(&exchange->arena, sizeof *body->process);
	clusterd__wire__inspect_process__init(body->process);
	body->process->files = true;
	native_send(&exchange->native, SLICE(""), reply_payload);
}

static void get_graph(struct exchange *exchange)
{
	Clusterd__Wire__Inspect *body = native_bind(exchange);
	const char *format = parameter_text(exchange, "format");
	body->what_case = CLUSTERD__WIRE__INSPECT__WHAT_GRAPH;
	body->graph = arena_alloc(&exchange->arena, sizeof *body->graph);
	clusterd__wire__inspect_graph__init(body->graph);
	body->graph->name = parameter_text(exchange, "name");
	body->graph->format = arena_string(&exchange->arena, slice_of(format[0] != '\0' ? format : "json"));
	if (parameter_find(exchange, "version") != NULL)
		native_set_field(&body->graph->base, "version", parameter_find(exchange, "version"));
	native_send(&exchange->native, SLICE(""), reply_graph);
}

static void pause_process(struct exchange *exchange)
{
	Clusterd__Wire__PauseProcess *body = native_bind(exchange);
	body->paused = true;
	native_send(&exchange->native, SLICE(""), reply_payload);
}

#define PROCESS PATH("name", AS_TEXT, "The name of the process", .field = "name")
#define SOURCE_PATH QUERY("path", AS_TEXT, "The file name to use in diagnostics")
#define NAME PATH("name", AS_TEXT, "The name of the process, workflow or job")
#define VERSION QUERY("version", AS_NUMBER, "The version; default: the newest")

/* clang-format off */
const struct route definition_routes[] = {
	{"POST", "/v1/definitions", "register", "Register definitions" BUNDLE_HELP, register_definitions,
	 .request = BODY(REGISTER), .body = "text/plain", .other_body = BUNDLE_SHAPE,
	 .response = REGISTRATION_SHAPE,
	 .parameters = PARAMETERS(QUERY("check", AS_BOOL, "Only check them", .field = "check_only"), ABANDON, SOURCE_PATH)},
	{"POST", "/v1/declarations", "declare", "Declare the steps and workflows that are functions in a worker", declare,
	 .request = BODY(REGISTER), .tokens = FOR_WORKERS,
	 .body = "{steps?:" DECLARATIONS_SHAPE ",workflows?:" DECLARATIONS_SHAPE ",newest?:boolean,pinned?:[string],"
	         "move?:{*:(automatic|never)}}",
	 .response = REGISTRATION_SHAPE,
	 .parameters = PARAMETERS(QUERY("check", AS_BOOL, "Only check them", .field = "check_only"))},
	{"GET", "/v1/definitions", "listDefinitions", "List the newest version of each definition", list_definitions,
	 .request = BODY(QUERY), .response = LIST_OF("Definition{" DEFINITION ",registered_ms:integer,paused?:integer}"),
	 .parameters = PARAMETERS(QUERY("kind", AS_TEXT, "process, workflow or job", .shape = DEFINITION_KIND_SHAPE),
		QUERY("search", AS_TEXT, "Only names that contain this text, in any case"), PAGE(AS_TEXT))},
	{"GET", "/v1/definitions/{name}", "getDefinition", "Show a definition with its source", get_definition,
	 .request = BODY(QUERY), .response = "{" DEFINITION ",registered_ms:integer,source:string?}",
	 .parameters = PARAMETERS(NAME, VERSION, CONSISTENCY)},
	{"GET", "/v1/definitions/{name}/graph", "getGraph", "Show the data flow of a workflow", get_graph,
	 .request = BODY(INSPECT),
	 .response = GRAPH_SHAPE, .other_response = "text/plain",
	 .parameters = PARAMETERS(NAME, VERSION, CONSISTENCY,
		QUERY("format", AS_TEXT, "json (the default), or dot or mermaid, which are sent as text/plain",
		      .shape = "(json|dot|mermaid)"))},
	{"POST", "/v1/definitions/{name}/pause", "pauseProcess", "Start no more calls of a process, in any version", pause_process,
	 .request = BODY(PAUSE_PROCESS), .parameters = PARAMETERS(PROCESS)},
	{"POST", "/v1/definitions/{name}/resume", "resumeProcess", "Resume a paused process", handle_native,
	 .request = BODY(PAUSE_PROCESS), .parameters = PARAMETERS(PROCESS)},
	{"GET", "/v1/limits", "getLimits", "Show the size above which an SDK moves a value to a file", get_limits,
	 .request = BODY(INSPECT), .permission = PERMISSION_READ_OR_WORK, .tokens = FOR_SCOPES,
	 .response = "{value_max:integer}"},
	{"POST", "/v1/jobs", "runJobs", "Register jobs and run them" BUNDLE_HELP, run_jobs,
	 .request = BODY(REGISTER), .body = "text/plain", .other_body = BUNDLE_SHAPE,
	 .response = "{jobs:[" JOB_CHANGE_SHAPE "]," DIAGNOSTICS "," PLAN_MEMBERS "}",
	 .parameters = PARAMETERS(QUERY("plan", AS_BOOL, "Only show what would change", .field = "plan"),
		QUERY("check_build", AS_BOOL, "Only check the new build of a worker job against its instances", .field = "check_build"),
		QUERY("commit", AS_TEXT, "What the new build of a worker job records as its commit", .field = "commit"),
		ABANDON, SOURCE_PATH)},
	{"PUT", "/v1/schedules/{name}", "putSchedule", "Create or update a periodic job that starts a workflow", put_schedule,
	 .request = BODY(REGISTER), .response = "{jobs:[" JOB_CHANGE_SHAPE "]," DIAGNOSTICS "}",
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The name of the job"),
		MEMBER("workflow", AS_TEXT, "The workflow that each run starts", .required = true),
		MEMBER("cron", AS_TEXT, "When to start it", .required = true),
		MEMBER("args", AS_JSON, "Its arguments", .shape = "object"),
		MEMBER("timezone", AS_TEXT, "The zone in which `cron` is interpreted; default UTC"),
		MEMBER("overlap", AS_TEXT, "What to do if the previous run is in progress; default skip",
		       .shape = "(skip|allow|replace)"),
		MEMBER("catch_up", AS_BOOL, "Make up for times that passed without a leader; default true"))},
	{.method = NULL},
};
/* clang-format on */

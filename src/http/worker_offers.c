/* What an HTTP worker offers to serve. An element of a poll's `processes` becomes a name and a signature for the
 * dispatcher. The offers are compared with the definitions from time to time, to warn the worker of those that get no
 * calls, and to pin those that ask for it to the signature that is the newest when it first exists. */
#include "http/workers.h"
#include "workflow/code/signature.h"

#define OFFER_NAME_MAX 256
#define OFFERS_SIZE_MAX (1u << 20)
#define DECLARE_MS 3000 /* A worker whose start rules wait repeats its declaration at most this often. */

/* The signature of an offer that is still to be pinned. It is told from an absent one by its address. */
static char to_be_pinned[] = "";

enum { OFFER_NAME, OFFER_WORKFLOW, OFFER_OPEN, OFFER_PARAMETERS, OFFER_SIGNATURE, OFFER_CLAIM, OFFER_MEMBERS };

static const struct parameter *const offer_members = PARAMETERS(
	MEMBER("name", AS_TEXT, "", .required = true), MEMBER("workflow", AS_BOOL, ""), MEMBER("open", AS_BOOL, ""),
	MEMBER("parameters", AS_ARRAY, ""), MEMBER("signature", AS_TEXT, ""), MEMBER("claim", AS_TEXT, ""));

static char *json_signature(struct exchange *exchange, const struct parameter_value *members)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_bool(&json, "workflow", members[OFFER_WORKFLOW].number != 0);
	json_write_bool(&json, "open", members[OFFER_OPEN].number != 0);
	json_write_raw(&json, "parameters", members[OFFER_PARAMETERS].text);
	if (members[OFFER_CLAIM].given)
		json_write_slice(&json, "claim", members[OFFER_CLAIM].text);
	json_end_object(&json);
	char *signature = arena_string(&exchange->arena, buffer_slice(&text));
	buffer_finish(&text);
	return signature;
}

static bool read_object(struct exchange *exchange, struct slice json, Clusterd__Wire__OfferedProcess *process)
{
	struct parameter_value members[OFFER_MEMBERS] = {0};
	struct error error;
	if (!parameters_of_object(exchange, offer_members, json, members))
		return false;
	process->name = arena_string(&exchange->arena, members[OFFER_NAME].text);
	if (members[OFFER_WORKFLOW].number || members[OFFER_PARAMETERS].given || members[OFFER_CLAIM].given)
		process->signature = json_signature(exchange, members);
	else if (members[OFFER_SIGNATURE].given)
		process->signature = members[OFFER_SIGNATURE].text.size != 0
		                             ? arena_string(&exchange->arena, members[OFFER_SIGNATURE].text)
		                             : to_be_pinned;
	if (offer_check(slice_of(process->signature), &error) == 0)
		return true;
	reply_invalid(exchange, "the parameters of %.100s: %s", process->name, error.text);
	return false;
}

static void *read_process(struct exchange *exchange, struct slice json)
{
	Clusterd__Wire__OfferedProcess *process = arena_alloc(&exchange->arena, sizeof *process);
	clusterd__wire__offered_process__init(process);
	if (json_kind(json) == JSON_STRING)
		process->name = unquote(exchange, json);
	else if (json_kind(json) == JSON_OBJECT && !read_object(exchange, json, process))
		return NULL;
	if ((json_kind(json) == JSON_STRING || json_kind(json) == JSON_OBJECT) &&
	    strlen(process->name) <= OFFER_NAME_MAX)
		return process;
	reply_invalid(exchange, "processes must be an array of process names, or of objects with a name");
	return NULL;
}

/* The node checks this too, but only after the offers have been compared with the definitions. */
static bool check_scope(struct exchange *exchange, Clusterd__Wire__OfferedProcess *const *processes, size_t count)
{
	struct error error;
	if (!auth_check_still_valid(exchange))
		return false;
	const struct credential *credential = node_credential(exchange->http->node, exchange->identity);
	for (size_t i = 0; i < count && credential != NULL && token_role_is_scoped(credential->role); i++) {
		char prefix[NAME_PREFIX_SIZE];
		struct slice name = name_with_prefix(&exchange->arena, namespace_prefix(exchange->namespace, prefix),
		                                     slice_of(processes[i]->name));
		if (token_scope_check_name(credential, name, &error) != 0) {
			reply_error(exchange, error.code, error.text);
			return false;
		}
	}
	return true;
}

bool offers_read(struct exchange *exchange, struct worker_offers *offers)
{
	struct slice json = parameter_find(exchange, "processes")->text;
	size_t count;
	if (json.size > OFFERS_SIZE_MAX) {
		reply_error(exchange, ERR_LIMIT, "processes can have at most 1 MiB");
		return false;
	}
	Clusterd__Wire__OfferedProcess **read = parameter_array(exchange, "processes", read_process, &count);
	if (exchange->request == NULL || !check_scope(exchange, read, count))
		return false;
	arena_reset(&offers->arena);
	offers->processes = arena_alloc(&offers->arena, (count + 1) * sizeof(void *));
	offers->count = count;
	for (size_t i = 0; i < count; i++) {
		Clusterd__Wire__OfferedProcess *own = offers->processes[i] = arena_alloc(&offers->arena, sizeof *own);
		*own = *read[i];
		own->name = arena_string(&offers->arena, slice_of(own->name));
		if (own->signature != to_be_pinned)
			own->signature = arena_string(&offers->arena, slice_of(own->signature));
	}
	buffer_clear(&offers->json);
	buffer_append_slice(&offers->json, json);
	offers->definitions = UINT64_MAX;
	return true;
}

static void write_pair(struct buffer *list, const char *process, const char *key, struct slice value)
{
	struct json_writer json = {.out = list, .comma = list->size != 0};
	json_begin_object(&json, NULL);
	json_write_string(&json, "process", process);
	json_write_slice(&json, key, value);
	json_end_object(&json);
}

/* The node knows only stored names. It refuses an offer with a tilde, so the advice of other namespaces is never
 * sent. */
static struct slice ask_advice(struct http *http, struct worker_offers *offers,
                               const Clusterd__Wire__OfferedProcess *process, struct buffer *warning)
{
	char text[NAME_PREFIX_SIZE];
	struct slice prefix = namespace_prefix(offers->namespace, text);
	Clusterd__Wire__OfferedProcess stored = *process;
	struct buffer whole = BUFFER_EMPTY;
	stored.name = mem_format("%s%s", text, process->name);
	struct slice signature = strchr(process->name, '~') == NULL ? node_worker_advice(http->node, &stored, &whole)
	                                                            : SLICE("");
	namespace_omit(prefix, buffer_slice(&whole), warning);
	offers->rules_wait |= signature.size != 0 && node_worker_rules_wait(http->node, &stored);
	buffer_finish(&whole);
	mem_free(stored.name);
	return signature;
}

bool offers_pin(struct http *http, struct worker_offers *offers)
{
	struct buffer ignored = BUFFER_EMPTY;
	bool pinned = false;
	for (size_t i = 0; i < offers->count; i++) {
		Clusterd__Wire__OfferedProcess *process = offers->processes[i];
		struct slice newest = process->signature == to_be_pinned ? ask_advice(http, offers, process, &ignored)
		                                                         : SLICE("");
		if (newest.size == 0)
			continue;
		process->signature = arena_string(&offers->arena, newest);
		write_pair(&offers->pinned, process->name, "signature", newest);
		pinned = true;
	}
	buffer_finish(&ignored);
	return pinned;
}

bool offers_review(struct http *http, struct worker_offers *offers)
{
	struct buffer warnings = BUFFER_EMPTY;
	struct buffer message = BUFFER_EMPTY;
	uint64_t definitions = node_worker_definitions(http->node);
	if (definitions == offers->definitions || offers->of_task)
		return false;
	offers->definitions = definitions;
	offers->rules_wait = false;
	bool pinned = offers_pin(http, offers);
	for (size_t i = 0; i < offers->count; i++) {
		buffer_clear(&message);
		bool unknown = ask_advice(http, offers, offers->processes[i], &message).size == 0;
		if (unknown && offers->workflows != NULL) { /* The advice may suggest a name outside the scope. */
			buffer_clear(&message);
			buffer_format(&message, "there is no process or workflow %s yet", offers->processes[i]->name);
		}
		if (message.size != 0)
			write_pair(&warnings, offers->processes[i]->name, "message", buffer_slice(&message));
	}
	offers->warn = offers->warn || !slice_equal(buffer_slice(&warnings), buffer_slice(&offers->warnings));
	buffer_finish(&offers->warnings);
	offers->warnings = warnings;
	buffer_finish(&message);
	return pinned;
}

void offers_write_advice(struct worker_offers *offers, msec now, struct json_writer *json)
{
	if (offers->rules_wait && offers->declare_at <= now) {
		json_write_bool(json, "declare", true);
		offers->declare_at = now + DECLARE_MS;
	}
	if (offers->warn) {
		json_begin_array(json, "warnings");
		buffer_append_slice(json->out, buffer_slice(&offers->warnings));
		json_end_array(json);
	}
	if (offers->pinned.size != 0) {
		json_begin_array(json, "signatures");
		buffer_append_slice(json->out, buffer_slice(&offers->pinned));
		json_end_array(json);
	}
	offers->warn = false;
	buffer_finish(&offers->pinned);
}

void offers_finish(struct worker_offers *offers)
{
	mem_free(offers->workflows);
	buffer_finish(&offers->json);
	buffer_finish(&offers->pinned);
	buffer_finish(&offers->warnings);
	arena_finish(&offers->arena);
}

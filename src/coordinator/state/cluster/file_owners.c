/* Confines scoped tokens to their own files, since the hash of a file is no secret.
 *
 * A scope may use a file that it has uploaded (file_upload), or that was given to a workflow or step whose name it
 * matches (file_owner). A value from a scoped token is refused if it has any other File. Every File inside an instance
 * is therefore rightly there, and is given to whatever the instance passes it to.
 *
 * The scope of a whole namespace is `NAME~*`. That of `default` is written so too, because `*` is not confined.
 * A workflow or step can write any File as a record. So a namespace gains a file only by an upload or as the output of
 * a command, and its workflows cannot pass on any other. */
#include "coordinator/state/cluster/file_owners.h"

#include "base/json.h"
#include "base/scan.h"
#include "records/name_patterns.h"
#include "records/namespace.h"
#include "catalog/tables/file_owners.h"
#include "catalog/tables/jobs/uploads.h"
#include "coordinator/state/functions/code_internal.h"
#include "workflow/types/file_value.h"

#include <stdio.h>

#define UPLOAD_KEPT_MS (7 * 24 * 3600 * 1000LL)
#define HASH_DIGITS 64

/* --- finding Files --- */

/* What has been seen of an open object. */
struct members {
	struct slice hash; /* as JSON */
	bool has_name, has_size;
};

typedef int hash_visitor(void *context, struct slice hash);

bool files_may_occur(struct slice text)
{
	if (text.size <= HASH_DIGITS || !scan_may_have_hash(text.data, text.data + text.size))
		return false;
	const char *end = text.data + text.size;
	for (const char *at = text.data; (at = scan_for_word(at, end, 's', 'h')) < end; at++) {
		if ((at > text.data && end - at >= 7 && memcmp(at - 1, "\"sha256\"", 8) == 0) ||
		    (end - at >= 4 && memcmp(at, "\\u00", 4) == 0))
			return true;
	}
	return false;
}

/* Returns the end of the string at `at`. If it is a key, notes its member. */
static const char *read_string(const char *at, const char *end, struct members *members)
{
	const char *after = json_skip_value(at, end);
	const char *colon = json_skip_space(after, end);
	struct slice key = {at + 1, (size_t)(after - at) - 2};
	if (colon == end || *colon != ':')
		return after;
	const char *value = json_skip_space(colon + 1, end);
	members->has_name |= json_key_equal(key, SLICE("name"));
	members->has_size |= json_key_equal(key, SLICE("size"));
	if (*value == '"' && json_key_equal(key, SLICE("sha256")))
		members->hash = (struct slice){value, (size_t)(json_skip_value(value, end) - value)};
	return value;
}

static int visit_if_file(const struct members *members, hash_visitor *visit, void *context)
{
	struct buffer hash = BUFFER_EMPTY;
	if (!members->has_name || !members->has_size || members->hash.size == 0)
		return 0;
	json_unquote(&hash, members->hash);
	bool is_hash = hash.size == HASH_DIGITS && strspn(buffer_string(&hash), "0123456789abcdef") == HASH_DIGITS;
	int code = is_hash ? visit(context, buffer_slice(&hash)) : 0;
	buffer_finish(&hash);
	return code;
}

/* The values of functions have no types, so a File is any object with a name, a size and a hash. */
static int each_file(struct slice json, hash_visitor *visit, void *context)
{
	struct members open[JSON_DEPTH + 2];
	const char *end = json.data + json.size;
	size_t depth = 0;
	int code = 0;
	if (!files_may_occur(json) || json_check(json, NULL) != 0)
		return 0;
	open[0] = (struct members){0};
	for (const char *at = json.data; at < end && code == 0;) {
		if (*at == '"') {
			at = read_string(at, end, &open[depth]);
			continue;
		}
		if (*at == '{')
			open[++depth] = (struct members){0};
		else if (*at == '}' && depth > 0)
			code = visit_if_file(&open[depth--], visit, context);
		at++;
	}
	return code;
}

/* --- giving --- */

struct gift {
	struct machine *machine;
	uint64_t instance;
	struct slice name;
	bool is_output;
};

static struct slice scope_of_prefix(struct slice name, char ret_scope[NAME_PREFIX_SIZE + 1])
{
	snprintf(ret_scope, NAME_PREFIX_SIZE + 1, "%.*s*", SLICE_ARGS(name_prefix(name)));
	return slice_of(ret_scope);
}

static int give(void *context, struct slice hash)
{
	const struct gift *gift = context;
	char whole[NAME_PREFIX_SIZE + 1];
	int may = gift->is_output || name_prefix(gift->name).size == 0
	                  ? 1
	                  : file_in_scope(gift->machine, hash, scope_of_prefix(gift->name, whole));
	return may <= 0 ? may : catalog_file_owner_put(gift->machine->catalog, hash, gift->name, gift->instance);
}

int files_give(struct machine *machine, uint64_t instance, struct slice name, struct slice json)
{
	if (machine->version < FEATURE_SCOPED_TOKENS)
		return 0;
	return each_file(json, give, &(struct gift){machine, instance, name, false});
}

static int give_output(void *gift, struct slice value, struct buffer *out)
{
	(void)out;
	return each_file(value, give, gift);
}

int files_give_outputs(struct machine *machine, const struct call *call, struct slice result)
{
	const struct definition *process = call->process;
	struct gift gift = {machine, call->owner->id, call->owner->workflow->name, true};
	if (name_prefix(gift.name).size == 0 || call->kind != INSTANCE_CALL_PROCESS || process == NULL ||
	    process->result_files.size == 0 || process->settings.exec_count + process->settings.pool_count == 0)
		return 0;
	return file_values_map(process->result_files, result, give_output, &gift, NULL);
}

int apply_claim_file(struct machine *machine, const Log__Entry *command)
{
	struct slice hash = to_slice(command->claim_file->hash), owner = to_slice(command->claim_file->owner);
	char whole[NAME_PREFIX_SIZE + 1];
	msec expired = machine->now - UPLOAD_KEPT_MS;
	int code = catalog_file_upload_put(machine->catalog, hash, owner, machine->now, expired);
	if (code != 0 || command->prefix.len == 0 ||
	    slice_equal(owner, scope_of_prefix(to_slice(command->prefix), whole)))
		return code;
	return catalog_file_upload_put(machine->catalog, hash, slice_of(whole), machine->now, expired);
}

/* --- checking --- */

int file_in_scope(struct machine *machine, struct slice hash, struct slice scope)
{
	char whole[NAME_PREFIX_SIZE + 1];
	bool has_all = name_patterns_match_all(scope), is_in_namespace = name_prefix(scope).size != 0;
	/* A scope of all workflows in the cluster may use any file but the private uploads of others. */
	int restricted = has_all && !is_in_namespace ? catalog_file_is_private(machine->catalog, hash) : 1;
	if (restricted <= 0)
		return restricted == 0 ? 1 : restricted;
	int found = catalog_file_has_upload(machine->catalog, hash, scope);
	if (found == 0 && has_all && is_in_namespace && !slice_equal(scope, scope_of_prefix(scope, whole)))
		found = catalog_file_has_upload(machine->catalog, hash, slice_of(whole));
	if (slice_is(scope, NAMESPACE_DEFAULT "~*"))
		scope = SLICE("*");
	return found != 0 ? found : catalog_file_has_owner(machine->catalog, hash, scope);
}

struct check {
	struct machine *machine;
	struct slice scope;
	struct error *why;
};

static int check_file(void *context, struct slice hash)
{
	const struct check *check = context;
	int found = check->why->code == 0 ? file_in_scope(check->machine, hash, check->scope) : 1;
	if (found == 0 && check->scope.size > 2 && memcmp(check->scope.data + check->scope.size - 2, "~*", 2) == 0)
		error_set(check->why, ERR_DENIED, FILE_OF_OTHERS, SLICE_ARGS(hash));
	else if (found == 0)
		error_set(check->why, ERR_DENIED,
		          "permission denied: the file with the hash %.*s was not given to the workflows of the token; "
		          "upload it with this token first",
		          SLICE_ARGS(hash));
	return found < 0 ? found : 0;
}

int files_check_scope(struct machine *machine, struct slice json, struct slice scope, struct error *why)
{
	return each_file(json, check_file, &(struct check){machine, scope, why});
}

static int check_input(void *check, struct slice value, struct buffer *out)
{
	(void)out;
	return each_file(value, check_file, check);
}

int files_check_inputs(struct machine *machine, const struct instance_step *step, struct error *why)
{
	char whole[NAME_PREFIX_SIZE + 1];
	int code = 0;
	for (uint32_t i = 0; i < step->call_count && code == 0 && !machine->is_forecast; i++) {
		const struct definition *process = step->calls[i].process;
		if (step->calls[i].kind != INSTANCE_CALL_PROCESS || process->argument_files.size == 0 ||
		    name_prefix(process->name).size == 0)
			continue;
		code = file_values_map(process->argument_files, text_slice(step->calls[i].args), check_input,
		                       &(struct check){machine, scope_of_prefix(process->name, whole), why}, NULL);
	}
	return code;
}

/* An answer may publish or return Files that no call has, so those are given to the workflow here. */
static int admit_result(struct machine *machine, const struct running *running, Log__Returned *returned,
                        struct arena *arena)
{
	struct error why = {0};
	if (returned->failed || !files_may_occur(to_slice(returned->value)))
		return 0;
	struct slice scope = scope_of_answer(machine, to_slice(returned->metadata));
	int code = scope.data != NULL ? files_check_scope(machine, to_slice(returned->value), scope, &why) : 0;
	if (code == 0 && why.code == 0 && ref_is_activation(returned->ref))
		return each_file(to_slice(returned->value), give,
		                 &(struct gift){machine, running->id, running->workflow->name, false});
	if (why.code != 0) {
		returned->failed = returned->final = true;
		returned->cause = CAUSE_TYPE;
		returned->value = bytes_of(arena_string(arena, slice_of(why.text)));
	}
	return code;
}

int files_take_results(struct machine *machine, struct running *running, const Log__Entry *command, struct error *error)
{
	size_t count = command->results->n_returned;
	bool any = false;
	for (size_t i = 0; i < count && machine->version >= FEATURE_SCOPED_TOKENS; i++)
		any = any || files_may_occur(to_slice(command->results->returned[i]->value));
	if (!any)
		return running_take(machine, running, command->results->returned, count, error);
	struct arena arena = {0};
	Log__Returned *results = arena_alloc(&arena, count * sizeof *results);
	int code = 0;
	for (size_t i = 0; i < count && code == 0; i++) {
		results[i] = *command->results->returned[i];
		code = admit_result(machine, running, &results[i], &arena);
	}
	code = code == 0 ? running_take(machine, running, LOG_LIST(&arena, results, count), count, error)
	                 : code_catalog_error(machine, code, error);
	arena_finish(&arena);
	return code;
}

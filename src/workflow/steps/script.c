/* See script.h. */
#include "workflow/steps/script.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/shell_word.h"
#include "lang/literal.h"

/* Bash ignores how a subshell ends in <(…), >(…), an argument's $(…) and a bare `wait`. So a subshell that `-e` is
 * about to end signals the script first, which is before its reader sees the end of its output. The code 141 is exempt,
 * because it says that the reader wanted no more. Both traps obey `set +e`. */
static const char strict_subshells[] =
	"shopt -s inherit_errexit; set -E; "
	"trap 'case $?:$- in 0:*e*|192:*e*) exit 1;; *e*) exit;; esac' RTMAX; " /* An interrupted `wait` gives 192. */
	"trap 'case $BASHPID:$?:$- in $$:*|*:141:*) ;; *e*) "
	"echo \"$0: line $LINENO: a command has failed with the exit code $?\" >&2; "
	"kill -s RTMAX $$ 2>&- || :;; esac' ERR; ";

static const char strict_wait[] = {
#embed "strict_wait.sh" suffix(, 0)
};

/* Runs the first argument as a file, which strict_wait.sh needs. */
static const char as_file[] = "exec \"$BASH\" -euo pipefail /dev/fd/253 \"${@:2}\" 253<<<\"$1\"";

static bool is_word_byte(char byte)
{
	return literal_is_word(byte) || byte == '-';
}

/* Only a script that has the word `wait`, or an & outside &&, |& and redirections, pays for the trap that tracks its jobs. */
static bool may_have_jobs(const char *text)
{
	for (const char *at = text; (at = strchr(at, '&')) != NULL; at++) {
		if ((at == text || strchr("&|<>", at[-1]) == NULL) && at[1] != '&' && at[1] != '>')
			return true;
	}
	for (const char *at = text; (at = strstr(at, "wait")) != NULL; at++) {
		if ((at == text || !is_word_byte(at[-1])) && !is_word_byte(at[4]))
			return true;
	}
	return false;
}

/* A record with a name, such as File, stands for its path. */
static void visit_variables(struct script_variable variable, script_visitor *visit, void *context)
{
	const struct type *type = type_required(variable.type);
	variable.is_counted |= type != variable.type || type->kind == TYPE_LIST;
	variable.type = type;
	if (type->kind != TYPE_RECORD || type->name.size != 0) {
		visit(context, &variable);
		return;
	}
	for (uint32_t i = 0; i < type->member_count; i++) {
		char *name = mem_format("%s_%.*s", variable.name, SLICE_ARGS(type->members[i].name));
		struct script_variable member = {name, type->members[i].type, variable.is_counted, SLICE("null")};
		if (json_kind(variable.value) == JSON_OBJECT)
			json_member(variable.value, type->members[i].name, &member.value);
		visit_variables(member, visit, context);
		mem_free(name);
	}
}

void script_each_variable(const struct param *param, struct slice value, script_visitor *visit, void *context)
{
	char *name = mem_format("%.*s", SLICE_ARGS(param->name));
	visit_variables((struct script_variable){name, param->type, false, value}, visit, context);
	mem_free(name);
}

static void add_assignment(void *context, const struct script_variable *variable)
{
	if (variable->type->kind == TYPE_LIST)
		buffer_format(context, "%s=(\"${@:2:$1}\"); shift $(($1+1)); ", variable->name);
	else if (variable->is_counted)
		buffer_format(context, "unset %s; (($1==0)) || %s=$2; shift $(($1+1)); ", variable->name,
		              variable->name);
	else
		buffer_format(context, "%s=$1; shift; ", variable->name);
}

struct command_word *script_command(const struct definition *definition, struct slice text, struct arena *arena,
                                    uint32_t *ret_count)
{
	struct buffer whole = BUFFER_EMPTY;
	const bool waits = may_have_jobs(arena_string(arena, text));
	buffer_append_string(&whole, strict_subshells);
	if (waits) /* As an argument, strict_wait.sh leaves the script's line numbers as they are. */
		buffer_append_string(&whole, "exec 253<&-; BASH_ARGV0=script; eval \"$1\"; shift; ");
	for (uint32_t i = 0; i < definition->param_count; i++)
		script_each_variable(&definition->params[i], SLICE("null"), add_assignment, &whole);
	buffer_append_slice(&whole, text);
	const char *script = arena_string(arena, buffer_slice(&whole));
	const char *const first[] = {"bash",   "-euo", "pipefail", "-c", waits ? as_file : script,
	                             "script", script, strict_wait};
	const uint32_t count = (sizeof first / sizeof *first) - (waits ? 0 : 2);
	struct command_word *words = arena_alloc(arena, (count + definition->param_count) * sizeof *words);
	for (uint32_t i = 0; i < count; i++)
		words[i] = (struct command_word){.literal = slice_of(first[i]), .param = -1};
	for (uint32_t i = 0; i < definition->param_count; i++)
		words[count + i] = (struct command_word){.param = (int)i, .fills_variables = true};
	buffer_finish(&whole);
	*ret_count = count + definition->param_count;
	return words;
}

static bool has_pipe(const char *command)
{
	for (size_t bars = 0; (command = strchr(command, '|')) != NULL; command += bars) {
		if ((bars = strspn(command, "|")) != 2)
			return true;
	}
	return false;
}

struct slice script_strict_prepare(struct slice prepare, struct arena *arena)
{
	struct buffer out = BUFFER_EMPTY;
	const char *command = arena_string(arena, prepare);
	buffer_append_string(&out, "set -- ");
	shell_word_append(&out, command);
	buffer_append_string(&out,
	                     "\nfor shell in sh bash; do\n"
	                     "  if $shell -o pipefail -c : 2>/dev/null; then exec $shell -eo pipefail -c \"$1\"; fi\n"
	                     "done\n");
	buffer_append_string(&out, has_pipe(command) ? "echo 'prepare has a pipe, whose failure this sh cannot detect; "
	                                               "install bash, or use a temporary file' >&2; exit 127"
	                                             : "exec sh -ec \"$1\"");
	prepare = slice_of(arena_string(arena, buffer_slice(&out)));
	buffer_finish(&out);
	return prepare;
}

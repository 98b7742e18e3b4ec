#include "aliases.h"
#include "command.h"
#include "default_node.h"
#include "help.h"
#include "hints.h"
#include "safe_streams.h"
#include "typed_command.h"

#include "base/json.h"
#include "base/memory.h"
#include "chosen_namespace.h"
#include "lang/parser.h"
#include "net/address.h"
#include "os/log.h"
#include "process/child.h"
#include "store/room.h"

#include <assert.h>
#include <errno.h>
#include <libgen.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORDS_MAX 4096

/* --- errors -------------------------------------------------------------------------------------------------------- */

static int exit_code_of(int code)
{
	switch (code) {
	case ERR_CLOSED:
		return EXIT_UNREACHABLE;
	case ERR_TIMEOUT:
	case ERR_NOT_LEADER:
	case ERR_BUSY:
		return EXIT_TIME;
	default:
		return EXIT_FAILED;
	}
}

int report(struct context *context)
{
	const char *text = client_whole_text(context->client, &context->error);
	size_t length = strlen(text);
	bool ends = length > 0 && text[length - 1] == '\n';
	const char *hint = hint_for_address(context);
	if (hint != NULL && strstr(context->address, "://") != NULL)
		fprintf(stderr, "clusterctl: cannot connect to a node at %s: the address is a URL\n", context->address);
	else
		fprintf(stderr, "clusterctl: %s%s", text, ends ? "" : "\n");
	if (hint != NULL)
		fprintf(stderr, "%s\n", hint);
	if (context->client != NULL && (context->error.code == ERR_TIMEOUT || context->error.code == ERR_NOT_LEADER))
		tell_of_lost_quorum(context);
	return exit_code_of(context->error.code);
}

/* --- the node to ask ----------------------------------------------------------------------------------------------- */

int report_failure(struct context *context, const struct clusterd_error *failure)
{
	error_set(&context->error, failure->code, "%s", failure->text);
	return report(context);
}

int timeout_of(const struct context *context)
{
	return context->timeout > INT32_MAX ? CLUSTERD_NO_TIMEOUT : (int)context->timeout;
}

struct client_options client_options_of(const struct context *context)
{
	return (struct client_options){
		.address = context->address,
		.name = "clusterctl",
		.timeout = context->timeout,
		.token = context->token,
		.cluster = context->cluster,
		.consistency = context->consistency,
		.namespace = context->namespace,
	};
}

/* A daemon whose node a full disk has ended runs on, and has no socket meanwhile. */
static void tell_of_full_disk(const char *socket)
{
	struct statvfs disk;
	char *path = mem_string(socket);
	const char *directory = dirname(path);
	if (statvfs(directory, &disk) == 0) {
		unsigned long long room = room_bytes(&disk);
		bool no_files = room_lacks_files(&disk);
		if (room < ROOM_RESERVE_BYTES || no_files)
			fprintf(stderr,
			        "The disk is nearly full (%llu MiB free in %s%s). A node that cannot write stays down "
			        "until "
			        "disk space is freed.\n",
			        room >> 20, directory, no_files ? ", but no free inodes" : "");
	}
	mem_free(path);
}

int need_client(struct context *context)
{
	struct client_options options = client_options_of(context);
	if (context->client != NULL)
		return 0;
	if (client_open(&options, &context->client, &context->error) == 0) {
		apply_namespace_rules(context->client);
		tell_of_fallback(context);
		return 0;
	}
	int code = report(context);
	if (context->error.code == ERR_INVALID) /* no address at all */
		return EXIT_USAGE;
	if (context->context_name != NULL)
		return FAIL_WITH(context->error.code == ERR_DENIED ? code : EXIT_UNREACHABLE,
		                 "the context %s applies; context set changes its addresses and token",
		                 context->context_name);
	if (context->error.code == ERR_DENIED) {
		if (context->error.reason == REASON_WRONG_TOKEN)
			fprintf(stderr,
			        "An administrator can check it with `clusterctl token list`, and replace it with "
			        "`clusterctl token create`.\n");
		else if (context->error.reason == REASON_NO_TOKEN)
			fprintf(stderr, "TCP connections require the cluster's token, which every node stores in "
			                "DIR/token. Pass it with "
			                "--token-file FILE or CLUSTERD_TOKEN.\n");
		return code;
	}
	if (context->error.code == ERR_VERSION || hint_for_address(context) != NULL)
		return EXIT_UNREACHABLE;
	if (address_is_file(context->address))
		tell_of_full_disk(context->address);
	fprintf(stderr, "Is clusterd running? Specify the node with --data-dir DIR, --address HOST:PORT or "
	                "CLUSTERD_ADDRESS.\n");
	return EXIT_UNREACHABLE;
}

/* --- what was typed ------------------------------------------------------------------------------------------------ */

struct typed {
	const char *words[WORDS_MAX];
	int word_count;
	const char *globals[FLAGS_MAX];
	const char *flag_words[64]; /* flags of commands, not yet known of which: name, value */
	const char *flags[FLAGS_MAX];
	struct given_flag given[WORDS_MAX];
	int given_count;
	const char *const *rest;
	int rest_count;
	bool all_help;
};

static const char *global_value(const struct typed *typed, const char *name)
{
	return typed->globals[flag_index(global_flags, name)];
}

static const struct flag *flag_find(const struct flag *flags, const char *word, size_t length)
{
	for (; flags->name != NULL; flags++) {
		if ((strlen(flags->name) == length && strncmp(flags->name, word, length) == 0) ||
		    (flags->letter != NULL && strlen(flags->letter) == length &&
		     strncmp(flags->letter, word, length) == 0))
			return flags;
	}
	return NULL;
}

/* Which command it will be: the first words that are not options. */
static const struct flag *flags_of(const struct typed *typed)
{
	static const struct flag none[1] = {{NULL, NULL, NULL, NULL}};
	int taken;
	const struct command_line *command = find_command(typed->words, typed->word_count, &taken);
	if (command != NULL)
		return command->flags;
	return typed->word_count == 1 && strcmp(typed->words[0], "compose") == 0 ? compose_project_flags : none;
}

static int take_flag(struct typed *typed, char **argv, int *at)
{
	const char *word = argv[*at];
	const char *equals = strncmp(word, "--", 2) == 0 ? strchr(word, '=') : NULL;
	size_t length = equals != NULL ? (size_t)(equals - word) : strlen(word);
	const struct flag *table = flags_of(typed);
	const struct flag *flag = flag_find(table, word, length);
	if (flag == NULL && typed->word_count > 0 && strcmp(typed->words[0], "compose") == 0) {
		const char *verb = typed->word_count > 1 ? typed->words[1] : "";
		const char *value = equals != NULL ? equals + 1 : argv[*at + 1];
		int needless = compose_count_needless(verb, argv + *at);
		if (needless > 0) {
			*at += needless - 1;
			return 0;
		}
		/* Compose's --timeout has no unit, and ours has one. Compose also takes -t0 and -t=0. */
		bool is_grace = slice_is((struct slice){word, length}, "--timeout") && value != NULL &&
		                value[strspn(value, "0123456789")] == '\0';
		flag = is_grace ? flag_find(table, "--stop-timeout", strlen("--stop-timeout"))
		                : flag_find(table, word, 2);
		equals = flag == NULL || is_grace ? equals : word + 1 + (word[2] == '=');
		if (flag == NULL && (is_grace || flag_find(global_flags, word, length) == NULL) &&
		    (compose_refuse("", slice_of(verb)) ||
		     compose_refuse(verb, (struct slice){word, word[1] == '-' ? length : 2})))
			return EXIT_USAGE;
	}
	if (flag == NULL && typed->word_count > 0 && flag_find(global_flags, word, length) == NULL) {
		char longer[64]; /* Nomad's long options have one dash. */
		snprintf(longer, sizeof longer, "-%.*s", (int)length, word);
		flag = flag_find(table, longer, length + 1);
		if (flag == NULL && option_is_needless(typed->words, typed->word_count, word)) {
			if (is_among(word, "--no-trunc,-verbose,--verbose"))
				output_keep_cells_whole();
			return 0;
		}
		if (flag == NULL && is_among(word, "--json,-json") && strcmp(typed->words[0], "compose") != 0) {
			typed->globals[flag_index(global_flags, "--output")] = "json";
			return 0;
		}
	}
	const char **place = flag != NULL ? &typed->flags[flag - table] : NULL;
	if (flag == NULL) {
		flag = flag_find(global_flags, word, length);
		place = flag != NULL ? &typed->globals[flag - global_flags] : NULL;
	}
	if (flag == NULL) {
		refuse_option(typed->words, typed->word_count, table, (struct slice){word, length});
		return EXIT_USAGE;
	}
	if (flag->argument == NULL && equals != NULL) {
		fprintf(stderr, "clusterctl: %s takes no value\n", flag->name);
		return EXIT_USAGE;
	}
	if (flag->argument == NULL) {
		*place = "";
	} else if (equals != NULL) {
		*place = equals + 1;
	} else if (argv[*at + 1] != NULL) {
		*place = argv[++*at];
	} else {
		fprintf(stderr, "clusterctl: %s needs a value (%s)\n", flag->name, flag->argument);
		return EXIT_USAGE;
	}
	if (typed->given_count == WORDS_MAX) {
		fprintf(stderr, "clusterctl: too many options (the limit is %d)\n", WORDS_MAX);
		return EXIT_USAGE;
	}
	typed->given[typed->given_count++] = (struct given_flag){flag, *place};
	return 0;
}

/* Takes the letters of -it one by one. Only the last may have a value. */
static int take_flags(struct typed *typed, char **argv, int *at)
{
	char *word = argv[*at];
	char single[] = "-?";
	bool joined = word[1] != '-' && word[2] != '\0';
	for (const char *letter = word + 1; joined && *letter != '\0'; letter++) {
		single[1] = *letter;
		const struct flag *flag = flag_find(flags_of(typed), single, 2);
		joined = flag != NULL && (flag->argument == NULL || letter[1] == '\0');
	}
	if (!joined)
		return take_flag(typed, argv, at);
	int code = 0;
	int place = *at;
	argv[place] = single;
	for (const char *letter = word + 1; code == 0 && *letter != '\0'; letter++) {
		single[1] = *letter;
		code = take_flag(typed, argv, at);
	}
	argv[place] = word;
	return code;
}

static bool looks_like_number(const char *word)
{
	return word[0] == '-' && (word[1] == '.' || (word[1] >= '0' && word[1] <= '9'));
}

/* The name of an option has no white space, so a word such as an SQL comment with its statement is an argument. */
static bool looks_like_comment(const char *word)
{
	return word[1] == '-' && strcspn(word, " \t\r\n") < strcspn(word, "=") && strpbrk(word, "\r\n") != NULL;
}

static bool runs_program(const struct command_line *command)
{
	return command->command_follows || strstr(command->usage, "-- ") != NULL;
}

static int read_words(int argc, char **argv, struct typed *typed)
{
	for (int at = 1; at < argc; at++) {
		const char *word = argv[at];
		if (strcmp(word, "--") == 0) {
			typed->rest = (const char *const *)(argv + at + 1);
			typed->rest_count = argc - at - 1;
			return 0;
		}
		int taken = 0;
		const struct command_line *command = find_command(typed->words, typed->word_count, &taken);
		bool is_full = command != NULL && typed->word_count - taken == command->values_max;
		/* As with Docker Compose, its options end with the service. Others may have options until the command. */
		if (is_full && command->command_follows &&
		    (word[0] != '-' || (verb_of(command, "compose") != NULL && strcmp(word, "--help") != 0))) {
			typed->rest = (const char *const *)(argv + at);
			typed->rest_count = argc - at;
			return 0;
		}
		/* What follows may be a program's options, which must not be taken for ours. */
		if (command != NULL && runs_program(command) && is_full && word[0] != '-') {
			fprintf(stderr,
			        "clusterctl: unexpected argument \"%s\"; put -- before what is meant for the program\n",
			        word);
			print_command_usage(command);
			return EXIT_USAGE;
		}
		if (command != NULL && runs_program(command) && typed->word_count > taken &&
		    strcmp(word, "--version") == 0)
			print_error(
				"warning: --version is clusterctl's own option, so nothing runs; put -- before what is "
				"meant for the program");
		if (command != NULL && typed->word_count == taken && verb_of(command, "workflow") != NULL &&
		    strncmp(command->usage, "ID", 2) == 0 && is_among(word, "--workflow-id,-w") &&
		    flag_find(command->flags, word, strlen(word)) == NULL)
			continue; /* Temporal's name for what is the first argument here */
		if (is_among(word, "--all,-a") && (typed->word_count == 0 ? global_value(typed, "--help") != NULL
		                                                          : strcmp(typed->words[0], "help") == 0)) {
			typed->all_help = true;
		} else if (word[0] == '-' && word[1] != '\0' && !looks_like_number(word) && !looks_like_comment(word)) {
			int code = take_flags(typed, argv, &at);
			if (code != 0)
				return code;
		} else if (typed->word_count == WORDS_MAX) {
			fprintf(stderr, "clusterctl: too many arguments (the limit is %d)\n", WORDS_MAX);
			return EXIT_USAGE;
		} else {
			typed->words[typed->word_count++] = word;
		}
	}
	return 0;
}

static int read_consistency(const char *word, struct context *context)
{
	static const char *const words[] = {"linearizable", "leader", "local"};
	for (int i = 0; word != NULL && i < 3; i++) {
		if (strcmp(word, words[i]) == 0) {
			context->consistency = (enum clusterd_consistency)i;
			return 0;
		}
	}
	if (word == NULL)
		return 0;
	fprintf(stderr, "clusterctl: --consistency must be linearizable, leader or local, not \"%s\"\n", word);
	return EXIT_USAGE;
}

static int read_globals(const struct typed *typed, struct context *context)
{
	const char *form = global_value(typed, "--output");
	const char *timeout = global_value(typed, "--timeout");
	context->timeout = 10000;
	context->data_dir = global_value(typed, "--data-dir");
	if (form != NULL) {
		context->form_given = true;
		if (strcmp(form, "wide") == 0)
			output_keep_cells_whole();
		if (is_among(form, "table,wide"))
			context->form = OUTPUT_TABLE;
		else if (strcmp(form, "json") == 0)
			context->form = OUTPUT_JSON;
		else if (strcmp(form, "jsonl") == 0)
			context->form = OUTPUT_JSONL;
		else {
			fprintf(stderr, "clusterctl: -o must be table, json or jsonl, not \"%s\"\n", form);
			if (strcmp(form, "csv") == 0)
				fprintf(stderr, "`sql` and `workflow metrics` write CSV with --format csv\n");
			return EXIT_USAGE;
		}
	}
	if (timeout != NULL) {
		context->timeout_given = true;
		if (parser_duration(slice_of(timeout), &context->timeout) != 0) {
			fprintf(stderr, "clusterctl: --timeout must be a duration such as 500ms or 30s, not \"%s\"\n",
			        timeout);
			return EXIT_USAGE;
		}
	}
	const char *consistency = global_value(typed, "--consistency");
	return read_consistency(consistency != NULL ? consistency : getenv("CLUSTERD_CONSISTENCY"), context);
}

/* Where no command comes behind "--", words do, whatever they begin with. */
static void take_rest_as_words(const struct command_line *command, struct typed *typed)
{
	if (runs_program(command))
		return;
	while (typed->rest_count > 0 && typed->word_count < WORDS_MAX) {
		typed->words[typed->word_count++] = *typed->rest++;
		typed->rest_count--;
	}
}

static int run_command(const struct command_line *command, struct typed *typed, int taken, struct context *context)
{
	take_rest_as_words(command, typed);
	if (typed->word_count > taken)
		typed->words[taken] = without_kind(command, typed->words[taken]);
	struct arguments arguments = {
		.command = command,
		.flags = typed->flags,
		.values = typed->words + taken,
		.value_count = typed->word_count - taken,
		.rest = typed->rest,
		.rest_count = typed->rest_count,
		.given = typed->given,
		.given_count = typed->given_count,
	};
	bool too_many = command->values_max >= 0 && arguments.value_count > command->values_max;
	if (arguments.value_count < command->values_min || too_many) {
		if (too_many)
			fprintf(stderr, "clusterctl: unexpected argument \"%s\"\n",
			        arguments.values[command->values_max]);
		print_command_usage(command);
		hint_for_arguments(command, too_many);
		return EXIT_USAGE;
	}
	/* An option between the two words of a command was looked up for the first word alone. */
	for (int i = 0; i < typed->given_count && verb_of(command, "compose") == NULL; i++) {
		const struct flag *flag = typed->given[i].flag;
		if (flag != flag_find(command->flags, flag->name, strlen(flag->name)) &&
		    flag != flag_find(global_flags, flag->name, strlen(flag->name)))
			return FAIL_WITH(EXIT_USAGE, "put %s after \"%s\"", flag->name, command->words);
	}
	context->arguments = &arguments;
	int code = arguments_check_text(&arguments, !command->takes_bytes);
	if (code == EXIT_DONE)
		code = choose_namespace(context, &arguments, global_value(typed, "--namespace"), typed->words + taken,
		                        typed->flags);
	if (code == EXIT_DONE)
		code = command->run(context, &arguments);
	context->arguments = NULL;
	return code;
}

/* `help job stop` and `job help` mean the same as --help. */
static void take_help_word(struct typed *typed)
{
	int at = typed->word_count > 1 && noun_named(typed->words[0]) != NULL ? 1 : 0;
	int taken;
	if (typed->word_count == 0 || strcmp(typed->words[at], "help") != 0 ||
	    find_command(typed->words, typed->word_count, &taken) != NULL)
		return;
	typed->word_count--;
	memmove(typed->words + at, typed->words + at + 1, (size_t)(typed->word_count - at) * sizeof typed->words[0]);
	typed->globals[flag_index(global_flags, "--help")] = "";
}

static int run(int argc, char **argv)
{
	static struct typed typed;
	struct context context = {0};
	int taken = 0;
	setlocale(LC_CTYPE, "");
	if (strcmp(setlocale(LC_CTYPE, NULL), "C") == 0)
		setlocale(LC_CTYPE, "C.UTF-8");
	log_set_level(LOG_WARNING);
	int code = read_words(argc, argv, &typed);
	if (code == 0)
		code = read_globals(&typed, &context);
	if (code != 0)
		return code;
	take_help_word(&typed);
	if (global_value(&typed, "--version") != NULL ||
	    (typed.word_count == 1 && strcmp(typed.words[0], "version") == 0)) {
		puts("clusterctl " CLUSTERD_VERSION);
		return 0;
	}
	if (typed.word_count == 0) {
		(typed.all_help ? print_all_help : print_help)();
		return global_value(&typed, "--help") != NULL ? EXIT_DONE : EXIT_USAGE;
	}
	const struct command_line *command = find_command(typed.words, typed.word_count, &taken);
	if (command == NULL && global_value(&typed, "--help") != NULL && typed.word_count == 1 &&
	    noun_named(typed.words[0]) != NULL) {
		print_noun_help(noun_named(typed.words[0]));
		return EXIT_DONE;
	}
	if (command == NULL) {
		refuse_command(typed.words, typed.word_count);
		return EXIT_USAGE;
	}
	if (global_value(&typed, "--help") != NULL) {
		print_command_help(command);
		return EXIT_DONE;
	}
	code = choose_node(&context, command, global_value(&typed, "--context"), global_value(&typed, "--address"),
	                   global_value(&typed, "--token-file"));
	if (code == 0)
		code = run_command(command, &typed, taken, &context);
	reply_finish(&context.last_reply);
	client_close(context.client);
	arena_finish(&context.arena);
	return code;
}

/* What was printed is there, or the exit code says that it is not: files that are cut look like others. Who has read enough may go. */
static int end_output(int code)
{
	errno = 0;
	if ((fflush(stdout) == 0 && !ferror(stdout)) || !output_is_read())
		return code;
	fprintf(stderr, "clusterctl: cannot write all output%s%s\n", errno != 0 ? ": " : "",
	        errno != 0 ? strerror(errno) : "");
	return code != EXIT_DONE ? code : EXIT_FAILED;
}

int main(int argc, char **argv)
{
	runners_main(argc, argv);
	safe_streams_install();
	typed_command_keep(argc, argv);
	int code;
	return end_output(slurm_main(argc, argv, &code) ? code : run(argc, argv));
}

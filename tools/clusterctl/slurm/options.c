/* Reads options by the table in option_table.c, and prints that table. See options.h. */
#include "options.h"

#include "columns.h"

#include <ctype.h>
#include <getopt.h>
#include <stdlib.h>
#include <string.h>

#define FIRST_LONG 256      /* From here on, getopt's results are rows of the table instead of letters. */
#define EXIT_BAD_OPTION 255 /* `sbatch` and `srun` exit with this, and the other commands with 1. */

#define EACH_OPTION(option, of)                                                                 \
	for (const struct slurm_option *option = slurm_options; option->name != NULL; option++) \
		if ((option->commands & (of)) != 0)

/* Returns the row that ends the table if the command has no such option. */
static size_t row_of(unsigned command, const char *name)
{
	size_t row = 0;
	while (slurm_options[row].name != NULL &&
	       ((slurm_options[row].commands & command) == 0 || strcmp(slurm_options[row].name, name) != 0))
		row++;
	return row;
}

const char *slurm_option(const struct slurm_arguments *arguments, const char *name)
{
	return arguments->values[row_of(arguments->command, name)];
}

enum option_source slurm_option_source(const struct slurm_arguments *arguments, const char *name)
{
	return arguments->sources[row_of(arguments->command, name)];
}

bool slurm_option_count(const struct slurm_arguments *arguments, const char *name, uint64_t *ret_number)
{
	const char *value = slurm_option(arguments, name);
	if (value == NULL || (slurm_read_number(value, 1000000, ret_number) && *ret_number > 0))
		return true;
	slurm_error("Invalid numeric value \"%s\" for --%s.", value, name);
	return false;
}

static void set(struct slurm_arguments *arguments, const struct slurm_option *option, enum option_source source,
                const char *value)
{
	size_t row = row_of(arguments->command, option->same_as != NULL ? option->same_as : option->name);
	if (source == arguments->sources[row] && slurm_options[row].repeats)
		value = slurm_text("%s,%s", arguments->values[row], value);
	if (source >= arguments->sources[row]) {
		arguments->values[row] = value;
		arguments->sources[row] = source;
	}
}

static const char *variable_of(const char *command, const struct slurm_option *option)
{
	char *name = unconst(slurm_text("%s_%s", command, option->variable));
	for (char *at = name; *at != '\0'; at++)
		*at = (char)toupper((unsigned char)*at);
	return name;
}

/* The result is also getopt's constant for no value, a required value or an optional one. */
static int count_colons(const char *argument)
{
	if (argument == NULL)
		return no_argument;
	return argument[0] == '[' && strchr(argument, ']')[1] == '\0' ? optional_argument : required_argument;
}

int slurm_options_read(struct slurm_arguments *arguments, enum option_source source, int argc, char **argv)
{
	bool starts_program = (arguments->command & (SBATCH | SRUN | SALLOC)) != 0;
	struct option words[OPTIONS_MAX] = {0}, *word = words;
	const struct slurm_option *by_letter[FIRST_LONG] = {0};
	char letters[3 * OPTIONS_MAX] = "+", *letter = letters + (starts_program ? 1 : 0);
	EACH_OPTION (option, arguments->command) {
		int colons = count_colons(option->argument);
		*word++ = (struct option){option->name, colons, NULL, FIRST_LONG + (int)(option - slurm_options)};
		if (option->letter != '\0')
			letter += sprintf(letter, "%c%.*s", option->letter, colons, "::");
		by_letter[(unsigned char)option->letter] = option;
		const char *value = option->variable != NULL ? getenv(variable_of(slurm_name, option)) : NULL;
		if (value != NULL && value[0] != '\0' && source == FROM_COMMAND_LINE)
			set(arguments, option, FROM_VARIABLE, value);
	}
	char *program = argv[0];
	argv[0] = unconst(slurm_name); /* getopt's messages begin with this. */
	optind = 0;
	for (int found; (found = getopt_long(argc, argv, letters, words, NULL)) != -1;) {
		if (found == '?') {
			fprintf(stderr, "Try \"%s --help\" for more information\n", slurm_name);
			return starts_program ? EXIT_BAD_OPTION : EXIT_FAILED;
		}
		set(arguments, found >= FIRST_LONG ? &slurm_options[found - FIRST_LONG] : by_letter[found], source,
		    optarg != NULL ? optarg : "");
	}
	argv[0] = program;
	if (optind < argc && starts_program && is_among(argv[optind], source == FROM_SCRIPT ? "hetjob,packjob" : ":"))
		return slurm_error("heterogeneous jobs are not supported; submit each part as a job of its own");
	if (optind < argc && source == FROM_SCRIPT) {
		slurm_error("Invalid directive found in batch script: %s", argv[optind]);
		return EXIT_BAD_OPTION;
	}
	if (source == FROM_COMMAND_LINE) {
		arguments->argv = argv;
		arguments->words = argv + optind;
		arguments->word_count = argc - optind;
	}
	return starts_program ? 0 : slurm_options_check(arguments);
}

/* Splits a line as a shell would, without expanding anything. Returns false if a quotation is not closed. */
static bool split_directive(const char *line, struct slurm_list *words)
{
	for (const char *at = line; *(at += strspn(at, " \t")) != '\0' && *at != '\n' && *at != '#';) {
		struct buffer word = BUFFER_EMPTY;
		char quote = '\0';
		for (; *at != '\0' && *at != '\n' && (quote != '\0' || strchr(" \t#", *at) == NULL); at++) {
			if (*at == '\\' && at[1] != '\n' && at[1] != '\0')
				buffer_append_char(&word, *++at);
			else if (quote != '\0' ? *at == quote : *at == '"' || *at == '\'')
				quote = (char)(quote ^ *at);
			else
				buffer_append_char(&word, *at);
		}
		list_add(words, slurm_keep(&word));
		if (quote != '\0')
			return false;
	}
	return true;
}

int slurm_options_read_script(struct slurm_arguments *arguments, const char *script)
{
	struct slurm_list words = {0};
	bool has_others = false;
	int number = 1;
	list_add(&words, slurm_name);
	for (const char *line = script; line != NULL && strchr("#\n", line[strspn(line, " \t")]) != NULL; number++) {
		if (strncmp(line, "#SBATCH", strlen("#SBATCH")) == 0 &&
		    !split_directive(line + strlen("#SBATCH"), &words))
			return slurm_error("line %d of the script has an unmatched quotation mark", number);
		has_others |= strncmp(line, "#PBS", strlen("#PBS")) == 0 ||
		              strncmp(line, "#BSUB", strlen("#BSUB")) == 0;
		line = strchr(line, '\n') != NULL ? strchr(line, '\n') + 1 : NULL;
	}
	int code = slurm_options_read(arguments, FROM_SCRIPT, (int)words.count, unconst(words.all));
	if (code == 0 && has_others && slurm_option(arguments, "ignore-pbs") == NULL)
		fprintf(stderr, "%s: warning: #PBS and #BSUB lines have no effect; write them as #SBATCH lines\n",
		        slurm_name);
	return code;
}

void slurm_warn(const struct slurm_arguments *arguments, const char *text)
{
	if (slurm_option(arguments, "quiet") == NULL)
		fprintf(stderr, "%s: warning: %s\n", slurm_name, text);
}

static void warn_of(const struct slurm_arguments *arguments, struct slurm_list names, const char *where)
{
	if (names.count > 0)
		slurm_warn(arguments, slurm_text("--%s %s no effect %s", list_join(names, ", --"),
		                                 names.count == 1 ? "has" : "have", where));
}

int slurm_options_check(const struct slurm_arguments *arguments)
{
	struct slurm_list ignored = {0};
	EACH_OPTION (option, arguments->command) {
		const char *value = arguments->values[option - slurm_options];
		if (value == NULL || (option->harmless != NULL && is_among(value, option->harmless)))
			continue;
		if (option->treatment == REFUSED)
			return slurm_error("--%s is not supported: %s", option->name, option->text);
		if (option->treatment == IGNORED)
			list_add(&ignored, option->name);
	}
	warn_of(arguments, ignored, "on clusterd");
	return 0;
}

int slurm_options_check_step(const struct slurm_arguments *arguments)
{
	struct slurm_list ignored = {0};
	EACH_OPTION (option, SRUN) {
		if (option->is_for_job && arguments->sources[option - slurm_options] == FROM_COMMAND_LINE)
			list_add(&ignored, option->name);
	}
	warn_of(arguments, ignored, "inside a job");
	return slurm_options_check(arguments);
}

/* --- The reference --- */

static const char *spell(const struct slurm_option *option)
{
	return slurm_text("%s--%s%s%s", option->letter != '\0' ? slurm_text("-%c, ", option->letter) : "", option->name,
	                  option->argument != NULL ? "=" : "", option->argument != NULL ? option->argument : "");
}

static void print_options(const struct slurm_command *command)
{
	struct slurm_list ignored = {0};
	EACH_OPTION (option, command->id) {
		if (option->treatment == IGNORED) {
			list_add(&ignored, option->name);
			continue;
		}
		printf("- `%s`", spell(option));
		if (option->variable != NULL)
			printf(" or `%s`", variable_of(command->name, option));
		if (option->treatment == REFUSED && option->harmless != NULL)
			printf(" is refused, except with `%s`", list_join(list_split(option->harmless, ","), "` or `"));
		else if (option->treatment == REFUSED)
			printf(" is refused");
		printf(": %s\n",
		       option->same_as != NULL ? slurm_text("the same as `--%s`", option->same_as) : option->text);
	}
	printf("\nThese have no effect, and cause a warning: `--%s`.\n", list_join(ignored, "`, `--"));
	columns_print_fields(command->id == SQUEUE  ? squeue_fields
	                     : command->id == SACCT ? sacct_fields
	                     : command->id == SSTAT ? sstat_fields
	                     : command->id == SINFO ? sinfo_fields
	                                            : NULL);
}

void slurm_options_print(const struct slurm_command *command)
{
	printf("Usage: %s %s\n\nThis is clusterctl " CLUSTERD_VERSION ", which translates Slurm's commands.\n\n",
	       command->name, command->usage);
	print_options(command);
}

void slurm_options_print_reference(void)
{
	puts("# Options of Slurm's commands\n\n<!-- tools/generate-reference writes this page. -->\n\n"
	     "Any other option is an error. [Slurm's commands](slurm.md) lists the differences from Slurm.");
	for (const struct slurm_command *command = slurm_commands; command->name != NULL; command++) {
		printf("\n## %s\n\n`%s %s`\n\n", command->name, command->name, command->usage);
		print_options(command);
	}
}

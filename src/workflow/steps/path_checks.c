/* See path_checks.h. The search for words errs on the side of finding too many, because a word counts only if the node
 * has something of that name. */
#include "workflow/steps/path_checks.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/name_map.h"
#include "records/path_check.h"
#include "workflow/jobs/job.h"
#include "workflow/steps/command_words.h"
#include "workflow/steps/outputs.h"
#include "workflow/steps/step_key.h"
#include "workflow/types/file_value.h"

#define BEFORE_PATH " \t\r\n=:,;'\"`([{<>|&@"
#define AFTER_PATH " \t\r\n:,;'\"`()<>|&}"
#define EXPANDED "$*?[{\\" /* What follows one of these is known only to the shell. */
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define WORD_SIZE_MAX 4096

struct checks {
	struct json_writer json;
	struct name_map known; /* These are the paths of the Path arguments and outputs. */
	struct name_map words;
	struct command_locations found;
	struct buffer text;
	struct arena *arena;
	bool is_step;
};

static void add_check(struct checks *checks, enum path_check_kind kind, struct slice text)
{
	buffer_clear(&checks->text);
	buffer_format(&checks->text, "%c%.*s", kind, SLICE_ARGS(text));
	json_write_slice(&checks->json, NULL, buffer_slice(&checks->text));
}

static int add_input(void *context, struct slice value, struct buffer *out)
{
	struct checks *checks = context;
	struct buffer check = BUFFER_EMPTY;
	const char *path = json_keep(checks->arena, json_get(value, "path"));
	const char *listing = json_keep(checks->arena, json_get(value, "listing"));
	(void)out;
	buffer_format(&check, "%lld %s %s:%s", json_get_number(value, "size"),
	              json_keep(checks->arena, json_get(value, "modified")),
	              listing[0] != PATH_COMPANIONS ? listing : "", path);
	add_check(checks, checks->is_step ? PATH_CHECK_STEADY : PATH_CHECK_INPUT, buffer_slice(&check));
	name_map_add(&checks->known, slice_of(path), checks);
	buffer_finish(&check);
	return 0;
}

static void add_outputs(struct checks *checks, struct slice rule)
{
	const char *path = json_keep(checks->arena, json_get(rule, "shared"));
	if (path[0] != '\0') {
		add_check(checks, json_get_bool(rule, "optional") ? PATH_CHECK_OPTIONAL : PATH_CHECK_OUTPUT,
		          slice_of(path));
		name_map_add(&checks->known, slice_of(path), checks);
	}
	JSON_EACH (part, json_get(rule, "members"))
		add_outputs(checks, part);
	JSON_EACH (part, json_get(rule, "items"))
		add_outputs(checks, part);
}

/* Whether the key covers the path, or it belongs to the system, whose programs no step declares. */
static bool is_exempt(const struct checks *checks, struct slice path)
{
	static const char *const system[] = {"/bin", "/sbin", "/usr", "/dev", "/proc"};
	if (memmem(path.data, path.size, "/..", 3) != NULL)
		return false;
	for (struct slice part = {path.data, 1}; part.size <= path.size; part.size++) {
		if (part.size < path.size && path.data[part.size] != '/')
			continue;
		for (size_t i = 0; i < sizeof system / sizeof *system; i++) {
			if (slice_is(part, system[i]))
				return true;
		}
		if (name_map_get(&checks->known, part) != NULL)
			return true;
	}
	return false;
}

static void add_word(struct checks *checks, struct slice word)
{
	if (word.size < 2 || word.size > WORD_SIZE_MAX || is_exempt(checks, word) ||
	    !name_map_add(&checks->words, word, checks))
		return;
	add_check(checks, PATH_CHECK_WORD, word);
	checks->found.has_paths = true;
}

/* A word with a variable or a pattern may name anything in the directory before it. */
static void add_reading(struct checks *checks, const char *path, size_t size)
{
	size_t plain = 0;
	while (plain < size && strchr(EXPANDED, path[plain]) == NULL)
		plain++;
	add_word(checks, (struct slice){path, size});
	if (plain < size)
		add_word(checks, (struct slice){path, (size_t)((const char *)memrchr(path, '/', plain) - path)});
}

/* A path can also follow a short option, as in -I/opt, or be a default, as in ${DB:-/data}. */
static bool begins_path(const char *text, const char *slash)
{
	size_t before = (size_t)(slash - text);
	if (before >= 2 &&
	    ((slash[-2] == '-' && strchr(LETTERS, slash[-1]) != NULL) || memcmp(slash - 2, ":-", 2) == 0))
		return true;
	return before == 0 || strchr(BEFORE_PATH, slash[-1]) != NULL;
}

/* A step's own home is its working directory, but ~NAME/ is that of a user of the node. */
static void search_homes(struct checks *checks, const char *text)
{
	for (const char *tilde = strchr(text, '~'); tilde != NULL; tilde = strchr(tilde + 1, '~')) {
		size_t size = 1 + strspn(tilde + 1, LETTERS "0123456789_.-");
		if (begins_path(text, tilde) && strspn(tilde + 1, LETTERS "_") != 0 && tilde[size] == '/')
			add_word(checks, (struct slice){tilde, size});
	}
}

/* A path may contain spaces, so it is also read up to the next quote or the end of the line. */
static void search_text(struct checks *checks, const char *text)
{
	search_homes(checks, text);
	for (const char *slash = strchr(text, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
		if (slash - text >= 2 && slash[-1] == ':' && slash[1] == '/' &&
		    strchr(LETTERS "0123456789", slash[-2]) != NULL) {
			checks->found.has_url = true;
		} else if (begins_path(text, slash) && slash[strspn(slash, "/")] != ' ') {
			size_t word = strcspn(slash, AFTER_PATH), quoted = strcspn(slash, "'\"\n");
			if (word <= strspn(slash, "/") || is_exempt(checks, (struct slice){slash, quoted}))
				continue;
			add_reading(checks, slash, word);
			if (!is_exempt(checks, (struct slice){slash, word}))
				add_word(checks, (struct slice){slash, quoted});
		}
	}
}

/* A command that cannot be evaluated fails before it runs. */
static void search_command(struct checks *checks, const struct definition *process, struct slice args,
                           enum word_form form)
{
	const struct process_settings *settings = &process->settings;
	const struct definition *runner = settings->job != NULL ? settings->job : process;
	const struct job_settings *job = settings->job != NULL ? runner->job : NULL;
	const struct process_variable *env = job != NULL ? job->env : settings->env;
	uint32_t env_count = job != NULL ? job->env_count : settings->env_count;
	struct buffer job_args = BUFFER_EMPTY;
	const char *const *words;
	struct error error;
	if (job != NULL && definition_accept_args(runner, args, &job_args, NULL) == 0)
		args = buffer_slice(&job_args);
	if (command_words(runner, job != NULL ? job->exec : settings->exec,
	                  job != NULL ? job->exec_count : settings->exec_count, args, form, checks->arena, &words,
	                  &error) == 0 &&
	    command_variables(runner, env, env_count, args, form, checks->arena, &env, &error) == 0) {
		for (; *words != NULL; words++)
			search_text(checks, *words);
		for (uint32_t i = 0; i < env_count; i++)
			search_text(checks, arena_string(checks->arena, env[i].value));
	}
	if (settings->prepare.size != 0) { /* What it downloads is kept, so its URLs do not count. */
		bool has_url = checks->found.has_url;
		search_text(checks, arena_string(checks->arena, settings->prepare));
		checks->found.has_url = has_url;
	}
	buffer_finish(&job_args);
}

static bool is_resumed(const struct definition *process)
{
	return process->kind == DEFINITION_PROCESS && process->settings.cache == 0 && step_has_keys(process);
}

/* Writes the items of the list. The paths in a step with an image are those of the image, which is in the key. */
static struct command_locations list_checks(struct slice outputs, const struct definition *process, struct slice args,
                                            enum word_form form, struct arena *arena, struct buffer *out)
{
	struct checks checks = {.json = {.out = out}, .arena = arena, .is_step = process->kind == DEFINITION_PROCESS};
	path_values_map(process->argument_files, args, add_input, &checks, NULL);
	add_outputs(&checks, json_get(outputs, "result"));
	size_t without_words = out->size;
	if (is_resumed(process))
		search_command(&checks, process, args, form);
	if (checks.found.has_url ||
	    definition_image(process->settings.job != NULL ? process->settings.job : process)->name.size != 0) {
		out->size = without_words;
		checks.found.has_paths = false;
	}
	name_map_finish(&checks.known);
	name_map_finish(&checks.words);
	buffer_finish(&checks.text);
	return checks.found;
}

struct writing {
	struct slice checks; /* These are the items that add_outputs has written. */
	struct arena *arena;
};

static int drop_written_companions(void *context, struct slice value, struct buffer *out)
{
	const struct writing *writing = context;
	const char *path = json_keep(writing->arena, json_get(value, "path"));
	const char *listing = json_keep(writing->arena, json_get(value, "listing"));
	size_t stem = path[0] == '/' ? path_companion_stem(path) : strlen(path);
	bool writes_one = false;
	JSON_EACH (check, writing->checks) {
		const char *output = json_keep(writing->arena, check) + 1;
		writes_one |= strncmp(output, path, stem) == 0 && output[stem] == '.';
	}
	if (writes_one && (listing[0] == PATH_COMPANIONS || listing[0] == '\0'))
		buffer_format(out, "[%.*s,%.*s,%.*s]", SLICE_ARGS(json_get(value, "path")),
		              SLICE_ARGS(json_get(value, "size")), SLICE_ARGS(json_get(value, "modified")));
	else
		buffer_append_slice(out, value);
	return 0;
}

struct slice path_arguments_for_key(const struct definition *process, struct slice args, enum word_form form,
                                    struct arena *arena)
{
	struct slice outputs;
	if (!shape_has_path(process->result_files) || !shape_has_path(process->argument_files) ||
	    outputs_evaluate(process, args, form, arena, &outputs, &(struct error){0}) != 0)
		return args;
	struct buffer list = BUFFER_EMPTY, changed = BUFFER_EMPTY;
	struct checks checks = {.json = {.out = &list}, .arena = arena};
	json_begin_array(&checks.json, NULL);
	add_outputs(&checks, json_get(outputs, "result"));
	json_end_array(&checks.json);
	path_values_map(process->argument_files, args, drop_written_companions,
	                &(struct writing){buffer_slice(&list), arena}, &changed);
	args = slice_of(arena_string(arena, buffer_slice(&changed)));
	name_map_finish(&checks.known);
	buffer_finish(&checks.text);
	buffer_finish(&list);
	buffer_finish(&changed);
	return args;
}

struct command_locations command_locations_find(const struct definition *process, struct slice args,
                                                enum word_form form)
{
	struct arena arena = {0};
	struct buffer unused = BUFFER_EMPTY;
	struct slice outputs = SLICE("");
	if (!is_resumed(process))
		return (struct command_locations){0};
	if (shape_has_path(process->result_files))
		outputs_evaluate(process, args, form, &arena, &outputs, &(struct error){0});
	struct command_locations found = list_checks(outputs, process, args, form, &arena, &unused);
	buffer_finish(&unused);
	arena_finish(&arena);
	return found;
}

struct slice path_checks_add(struct slice outputs, const struct definition *process, struct slice args,
                             enum word_form form, struct arena *arena)
{
	struct buffer checks = BUFFER_EMPTY, out = BUFFER_EMPTY;
	if (process->argument_files.size + process->result_files.size != 0)
		list_checks(outputs, process, args, form, arena, &checks);
	if (checks.size != 0) {
		if (outputs.size != 0)
			buffer_append(&out, outputs.data, outputs.size - 1);
		buffer_format(&out, "%c\"checks\":[%s]}", outputs.size != 0 ? ',' : '{', buffer_string(&checks));
		outputs = slice_of(arena_string(arena, buffer_slice(&out)));
	}
	buffer_finish(&checks);
	buffer_finish(&out);
	return outputs;
}

const char *const *path_checks_of_result(const struct definition *process, struct slice value, struct arena *arena)
{
	struct buffer list = BUFFER_EMPTY;
	struct checks checks = {.json = {.out = &list}, .arena = arena};
	size_t count = 0;
	json_begin_array(&checks.json, NULL);
	path_values_map(process->result_files, value, add_input, &checks, NULL);
	json_end_array(&checks.json);
	const char **words = arena_alloc(arena, (json_count(buffer_slice(&list)) + 3) * sizeof *words);
	words[count++] = PATH_CHECK_PROGRAM;
	JSON_EACH (check, buffer_slice(&list))
		words[count++] = json_keep(arena, check);
	words[count++] = "--";
	words[count] = NULL;
	name_map_finish(&checks.known);
	buffer_finish(&checks.text);
	buffer_finish(&list);
	return words;
}

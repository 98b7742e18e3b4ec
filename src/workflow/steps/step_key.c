/* See step_key.h. Each part is written as a sequence of texts and lists with their lengths, so that no two different
 * inputs give the same bytes. */
#include "workflow/steps/step_key.h"

#include "base/hex.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/name_map.h"
#include "base/utf8.h"
#include "workflow/steps/command_words.h"
#include "workflow/jobs/job.h"
#include "workflow/steps/outputs.h"
#include "workflow/steps/path_checks.h"
#include "workflow/types/file_value.h"

#include <openssl/sha.h>
#include <stdlib.h>
#include <xxhash.h>

#define SHOWN_PATH_MAX 256
#define SHOWN_FILES_MAX 5

/* --- the settings --- */

/* clang-format off */
static const char *const own_parts[] = {
	"script",
	"exec", "pool", "job", "command", "parameters", "env", "files", "program", "image", "secrets", "prepare", NULL};
static const char *const in_settings[] = {
	"stdout", "result", "on", "nodes", "datacenter", "count", "group", "workers", "max_failures", "user", "sandbox",
	"read_only", "writable", "ports", "network", "aliases", "outbound", "init", "read_only_root", "directory", "host_name",
	"hosts", "file_modes", "mounts", "capabilities", "allow_calls", "sysctls", "keys", "output", "indexes", "stdin",
	"trusted", "access", NULL};
static const char *const left_out[] = {
	/* resources and placement */
	"cpu", "cpu_limit", "memory", "gpus", "resources", "processes", "disk", "root_disk", "ulimits", "placement",
	"max_per_node", "priority", "concurrency", "rate", "limit_by", "needs", "image_secret", "max_running", "after", "paused",
	"serial", "delay", "task_ids", "partition",
	/* timeouts and retries */
	"timeout", "start_timeout", "heartbeat", "register_timeout", "retries", "backoff", "backoff_max", "jitter",
	"timeout_signal", "fatal_exit_codes", "stop_signal", "stop_grace", "stop_children", "lost_after", "on_lost", "fence", "attached",
	"requeue",
	/* These do not reach the program. */
	"cache", "type", "metrics", "project", "backup",
	/* A job with these is never reused, or cannot be that of a step. */
	"volumes", "templates", "on_change", "route", "retries_within", "health", "serves", "schedule", "timezone", "overlap",
	"catch_up", "workflow", "args", "update", "move", "idle", "workflows", "end_alone", "restart_on_success",
	NULL};
/* clang-format on */

static bool is_listed(const char *const *list, const char *name)
{
	while (*list != NULL && strcmp(*list, name) != 0)
		list++;
	return *list != NULL;
}

enum key_role step_key_role(const char *setting)
{
	if (is_listed(own_parts, setting))
		return KEY_ROLE_OWN_PART;
	if (is_listed(in_settings, setting))
		return KEY_ROLE_SETTING;
	return is_listed(left_out, setting) ? KEY_ROLE_LEFT_OUT : KEY_ROLE_UNKNOWN;
}

/* --- which steps have keys --- */

static const struct job_settings *job_of(const struct definition *process)
{
	return process->settings.job != NULL ? process->settings.job->job : NULL;
}

static const struct isolation_settings *isolation_of(const struct definition *process)
{
	return job_of(process) != NULL ? &job_of(process)->isolation : &process->settings.isolation;
}

struct secret_uses step_secrets(const struct definition *process)
{
	return job_of(process) != NULL ? job_of(process)->secrets : process->settings.secrets;
}

const char *step_why_never_reused(const struct definition *process)
{
	const struct job_settings *job = job_of(process);
	if (process->settings.cache == CACHE_NEVER)
		return "it has cache = false";
	if (job != NULL)
		return job->volume_count + job->templates.count != 0 ? "its job has volumes or templates" : NULL;
	return process->settings.exec_count + process->settings.pool_count == 0 ? "a connected worker runs it" : NULL;
}

static bool has_host_paths(const struct isolation_settings *isolation)
{
	for (uint32_t i = 0; i < isolation->container.mount_count; i++) {
		if (isolation->container.mounts[i].from == MOUNT_FROM_HOST)
			return true;
	}
	return isolation->read_only_count + isolation->writable_count != 0;
}

const char *step_why_not_resumed(const struct definition *process)
{
	const char *never = step_why_never_reused(process);
	if (never != NULL)
		return never;
	if (process->argument_files.size == 0)
		return "it takes no file, and has no cache";
	if (process->result_files.size == 0)
		return "it returns no file, and has no cache";
	if (process->settings.pool_count != 0)
		return "it is a pool, and has no cache";
	return has_host_paths(isolation_of(process)) ? "it has host paths, and no cache" : NULL;
}

static const char separators[] = " \t\r\n=:,;'\"([{<>|@~";

/* The first slash from `from` on that begins a word, as in "/data", "--db=/data", "~/data" and "s3://data", or else the end. */
static size_t find_location(struct slice text, size_t from)
{
	for (size_t i = from; i < text.size; i++) {
		bool begins_word = i == 0 || memchr(separators, text.data[i - 1], sizeof separators - 1) != NULL;
		if (text.data[i] == '/' && begins_word && (i + 1 == text.size || text.data[i + 1] != ' '))
			return i;
	}
	return text.size;
}

static int leave_out(void *context, struct slice value, struct buffer *out)
{
	(void)context;
	(void)value;
	buffer_append_string(out, "null");
	return 0;
}

bool step_arguments_have_location(const struct definition *process, struct slice args)
{
	struct buffer rest = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	bool found = false;
	all_file_values_map(process->argument_files, args, leave_out, leave_out, NULL, &rest);
	const char *end = rest.data + rest.size;
	for (const char *at = rest.data; !found && (at = memchr(at, '"', (size_t)(end - at))) != NULL;) {
		const char *after = json_skip_value(at, end);
		buffer_clear(&text);
		json_unquote(&text, (struct slice){at, (size_t)(after - at)});
		found = find_location(buffer_slice(&text), 0) < text.size;
		at = after;
	}
	buffer_finish(&text);
	buffer_finish(&rest);
	return found;
}

/* --- the key --- */

struct key_writer {
	const struct step_key_input *input;
	const struct process_settings *settings;
	const struct job_settings *job;  /* NULL: none */
	const struct definition *runner; /* the process or its job */
	struct slice args;               /* as the runner gets them */
	struct buffer bytes;
	struct arena arena;
	bool failed;
	struct buffer *host_path; /* NULL: not wanted */
	const char *program;      /* This is the first word of the command, once that has been added. */
};

static void add_text(struct key_writer *writer, struct slice text)
{
	buffer_append_u32(&writer->bytes, (uint32_t)text.size);
	buffer_append_slice(&writer->bytes, text);
}

static void add_texts(struct key_writer *writer, const struct slice *texts, uint32_t count)
{
	buffer_append_u32(&writer->bytes, count);
	for (uint32_t i = 0; i < count; i++)
		add_text(writer, texts[i]);
}

/* Passes over devices, URLs, and patterns such as /^>/. */
static void note_host_path(struct key_writer *writer, struct slice text)
{
	struct buffer *out = writer->host_path;
	for (size_t at = 0, end; out != NULL && out->size == 0 && (at = find_location(text, at)) < text.size;
	     at = end) {
		end = at + 1;
		while (end < text.size && strchr(" \t\r\n:,;'\"()<>|&", text.data[end]) == NULL)
			end++;
		if (end == at + 1 || strchr("/^[\\", text.data[at + 1]) != NULL ||
		    (end - at > 5 && memcmp(text.data + at, "/dev/", 5) == 0))
			continue;
		at -= at > 0 && text.data[at - 1] == '~';
		buffer_append_slice(out, utf8_cut((struct slice){text.data + at, end - at}, SHOWN_PATH_MAX));
	}
}

static void add_arguments(struct key_writer *writer)
{
	add_text(writer, writer->input->workflow);
	add_text(writer, writer->input->process->name);
	add_text(writer,
	         path_arguments_for_key(writer->input->process, writer->args, writer->input->form, &writer->arena));
}

static void add_signature(struct key_writer *writer)
{
	add_text(writer, writer->input->process->signature);
	add_text(writer, writer->input->process->argument_files);
	type_print(writer->input->process->result, &writer->bytes);
}

static void add_command(struct key_writer *writer)
{
	const struct process_settings *settings = writer->settings;
	bool is_pool = settings->pool_count != 0;
	const struct command_word *command = is_pool ? settings->pool : settings->exec;
	uint32_t count = is_pool ? settings->pool_count : settings->exec_count;
	const char *const *words = NULL;
	struct error error;
	if (writer->job != NULL) {
		command = writer->job->exec;
		count = writer->job->exec_count;
	}
	add_text(writer, slice_of(writer->job != NULL ? "job" : is_pool ? "pool" : "exec"));
	writer->failed |= command_words(writer->runner, command, count, writer->args, writer->input->form,
	                                &writer->arena, &words, &error) != 0;
	for (size_t i = 0; words != NULL && words[i] != NULL; i++) {
		add_text(writer, slice_of(words[i]));
		if (i > 0)
			note_host_path(writer, slice_of(words[i]));
		else
			writer->program = words[0];
	}
}

static void add_environment(struct key_writer *writer)
{
	const struct process_variable *env = writer->job != NULL ? writer->job->env : writer->settings->env;
	uint32_t count = writer->job != NULL ? writer->job->env_count : writer->settings->env_count;
	struct error error;
	writer->failed |= command_variables(writer->runner, env, count, writer->args, writer->input->form,
	                                    &writer->arena, &env, &error) != 0;
	for (uint32_t i = 0; i < count; i++) {
		add_text(writer, env[i].name);
		add_text(writer, env[i].value);
		note_host_path(writer, env[i].value);
	}
	if (writer->settings->prepare.size != 0) /* No variable has an empty name. */
		add_texts(writer, (const struct slice[]){SLICE(""), writer->settings->prepare}, 2);
}

static void add_files(struct key_writer *writer)
{
	const struct process_file *files = writer->job != NULL ? writer->job->files : writer->settings->files;
	uint32_t count = writer->job != NULL ? writer->job->file_count : writer->settings->file_count;
	if (writer->job != NULL) {
		add_text(writer, writer->job->program.path);
		add_text(writer, writer->job->program.hash);
	}
	for (uint32_t i = 0; i < count; i++) {
		add_text(writer, files[i].path);
		add_text(writer, files[i].hash);
	}
}

static void add_image(struct key_writer *writer)
{
	add_text(writer, definition_image(writer->runner)->pin);
}

static void add_secrets(struct key_writer *writer)
{
	buffer_append_u64(&writer->bytes, writer->input->secrets);
}

static void add_outputs(struct key_writer *writer)
{
	struct slice outputs = SLICE("");
	struct error error;
	writer->failed |= outputs_evaluate(writer->input->process, writer->args, writer->input->form, &writer->arena,
	                                   &outputs, &error) != 0;
	add_text(writer, json_get(outputs, "result"));
	buffer_append_u32(&writer->bytes, writer->settings->stdout_to_file);
}

static void add_isolation(struct key_writer *writer)
{
	const struct isolation_settings *isolation = &writer->settings->isolation;
	add_text(writer, isolation->user);
	buffer_append_u32(&writer->bytes, isolation->sandbox);
	add_texts(writer, isolation->read_only, isolation->read_only_count);
	add_texts(writer, isolation->writable, isolation->writable_count);
	if (isolation->trusted)
		add_text(writer, SLICE("trusted"));
}

static void add_stdin(struct key_writer *writer)
{
	const char *path = "";
	struct error error;
	writer->failed |= command_stdin_path(writer->input->process, writer->args, writer->input->form, &writer->arena,
	                                     &path, &error) != 0;
	add_text(writer, SLICE("stdin"));
	add_text(writer, slice_of(path));
}

static void add_settings(struct key_writer *writer)
{
	const struct process_settings *settings = writer->settings;
	buffer_append_u32(&writer->bytes, settings->stdout_form);
	add_text(writer, settings->result_path);
	add_texts(writer, settings->on, settings->on_count);
	add_isolation(writer);
	if (writer->job != NULL)
		add_text(writer, writer->job->key_settings);
	if (settings->output != NULL)
		add_outputs(writer);
	if (settings->stdin_form == STDIN_NONE || settings->stdin_form == STDIN_FILE)
		add_stdin(writer);
}

static const struct {
	const char *name;
	void (*add)(struct key_writer *writer);
} key_parts[KEY_PART_COUNT] = {
	[KEY_PART_ARGUMENTS] = {"arguments", add_arguments}, [KEY_PART_SIGNATURE] = {"signature", add_signature},
	[KEY_PART_COMMAND] = {"command", add_command},       [KEY_PART_ENVIRONMENT] = {"environment", add_environment},
	[KEY_PART_FILES] = {"attached files", add_files},    [KEY_PART_IMAGE] = {"image", add_image},
	[KEY_PART_SECRETS] = {"secrets", add_secrets},       [KEY_PART_SETTINGS] = {"settings", add_settings},
};

static bool compute(const struct step_key_input *input, struct buffer *host_path, bool checks_program,
                    struct step_key *ret_key)
{
	const struct definition *process = input->process;
	struct key_writer writer = {input,   &process->settings, job_of(process),
	                            process, input->args,        .host_path = host_path};
	struct buffer job_args = BUFFER_EMPTY;
	unsigned char digest[SHA256_DIGEST_LENGTH];
	if (writer.job != NULL) { /* It may have further parameters, with defaults. */
		writer.runner = process->settings.job;
		writer.failed = definition_accept_args(writer.runner, input->args, &job_args, NULL) != 0;
		writer.args = buffer_slice(&job_args);
	}
	for (size_t i = 0; i < KEY_PART_COUNT && !writer.failed; i++) {
		size_t start = writer.bytes.size;
		XXH64_canonical_t short_hash;
		key_parts[i].add(&writer);
		buffer_append_u64(&writer.bytes, writer.bytes.size - start);
		XXH64_canonicalFromHash(&short_hash, XXH3_64bits(writer.bytes.data + start, writer.bytes.size - start));
		hex_encode(short_hash.digest, KEY_PART_DIGITS / 2, ret_key->parts + i * KEY_PART_DIGITS);
	}
	if (checks_program && writer.program != NULL)
		note_host_path(&writer, slice_of(writer.program));
	if (SHA256((const unsigned char *)writer.bytes.data, writer.bytes.size, digest) == NULL)
		abort(); /* out of memory; going on without a key would make this server's tables differ */
	hex_encode(digest, sizeof digest, ret_key->hash);
	ret_key->written_hash[0] = '\0';
	buffer_finish(&job_args);
	buffer_finish(&writer.bytes);
	arena_finish(&writer.arena);
	return !writer.failed;
}

bool step_key_compute(const struct step_key_input *input, struct step_key *ret_key)
{
	return compute(input, NULL, false, ret_key);
}

void step_key_mark_checked(struct step_key *key)
{
	unsigned char digest[SHA256_DIGEST_LENGTH];
	if (SHA256((const unsigned char *)key->hash, STEP_KEY_DIGITS, digest) == NULL)
		abort(); /* Only a lack of memory can cause this. */
	hex_encode(digest, sizeof digest, key->hash);
	key->written_hash[0] = '\0';
}

/* A variable that cannot be evaluated makes the step fail before the hash is used. */
const char *step_prepare_hash(const struct definition *process, struct slice args, enum word_form form,
                              struct arena *arena)
{
	const struct step_key_input input = {.process = process, .form = form};
	struct key_writer writer = {.input = &input, .settings = &process->settings, .runner = process, .args = args};
	void (*const parts[])(struct key_writer *) = {add_environment, add_files, add_image, add_isolation};
	unsigned char digest[SHA256_DIGEST_LENGTH];
	char *hash = arena_alloc(arena, PREPARE_HASH_DIGITS + 1);
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
		parts[i](&writer);
		buffer_append_u64(&writer.bytes, writer.bytes.size);
	}
	buffer_append_slice(&writer.bytes, name_prefix(process->name));
	if (SHA256((const unsigned char *)writer.bytes.data, writer.bytes.size, digest) == NULL)
		abort(); /* Only a lack of memory can cause this. */
	hex_encode(digest, PREPARE_HASH_DIGITS / 2, hash);
	buffer_finish(&writer.bytes);
	arena_finish(&writer.arena);
	return hash;
}

/* The paths of a step with an image lie in that image, unless the step also mounts some of the host. */
void step_find_host_path(const struct step_key_input *input, bool checks_program, struct buffer *out)
{
	const struct definition *process = input->process;
	const struct definition *runner = job_of(process) != NULL ? process->settings.job : process;
	struct step_key unused;
	if (definition_image(runner)->name.size == 0 || has_host_paths(isolation_of(process)))
		compute(input, out, checks_program, &unused);
}

/* --- differences --- */

static const struct process_file *attached_file(const struct definition *process, uint32_t index)
{
	const struct job_settings *job = job_of(process);
	if (job == NULL)
		return index < process->settings.file_count ? &process->settings.files[index] : NULL;
	return index < job->file_count ? &job->files[index] : NULL;
}

void step_changed_files(const struct definition *process, const struct definition *earlier, struct buffer *out)
{
	const struct definition *versions[] = {process, earlier};
	const struct process_file *file;
	size_t count = 0;
	for (size_t side = 0; side < 2; side++) {
		struct name_map others = {0};
		for (uint32_t i = 0; (file = attached_file(versions[1 - side], i)) != NULL; i++)
			name_map_add(&others, file->path, file);
		for (uint32_t i = 0; (file = attached_file(versions[side], i)) != NULL; i++) {
			const struct process_file *other = name_map_get(&others, file->path);
			bool differs = other == NULL || (side == 0 && !slice_equal(other->hash, file->hash));
			if (differs && count++ < SHOWN_FILES_MAX)
				buffer_format(out, "%s%.*s", count > 1 ? ", " : "", SLICE_ARGS(file->path));
		}
		name_map_finish(&others);
	}
	if (count > SHOWN_FILES_MAX)
		buffer_format(out, " and %zu more", count - SHOWN_FILES_MAX);
}

void step_key_differences(struct slice parts, struct slice other_parts, struct buffer *out)
{
	size_t start = out->size;
	for (size_t i = 0; i < KEY_PART_COUNT && parts.size == other_parts.size; i++) {
		if (memcmp(parts.data + i * KEY_PART_DIGITS, other_parts.data + i * KEY_PART_DIGITS, KEY_PART_DIGITS) !=
		    0)
			buffer_format(out, "%s%s", out->size > start ? ", " : "", key_parts[i].name);
	}
}

/* The files of contexts (see saved_context.h), and the commands `context set`, `list` and `remove`. */
#include "saved_context.h"

#include "ask.h"
#include "files.h"
#include "input.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "discovery/whole_file.h"
#include "net/secret_file.h"
#include "records/cluster_id.h"
#include "sandbox/words.h"
#include "workflow/steps/secret_use.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_SIZE_MAX (1 << 20)
#define SUFFIX ".json"

static const char *const field_names[SAVED_FIELDS] = {"address", "url",     "machines",   "token",
                                                      "ca",      "cluster", "cluster_id", "namespace"};

/* Returns a path to free, or NULL after printing why there is none. */
static char *find_directory(void)
{
	char *secret = secret_file_own();
	char *directory = secret != NULL ? mem_format("%s/contexts", dirname(secret)) : NULL;
	if (directory == NULL)
		print_error("cannot find the contexts; set HOME or XDG_CONFIG_HOME");
	mem_free(secret);
	return directory;
}

static int lock_context(const char *directory, const char *name, struct arena *arena)
{
	struct error error;
	mode_t mask = umask(077);
	int code = make_directories(directory, &error);
	umask(mask);
	if (code != 0)
		return FAIL_WITH(EXIT_FAILED, "%s", error.text);
	int lock = open(text_format(arena, "%s/.%s.lock", directory, name), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) != 0)
		print_error("waiting for another command that uses the context %s", name);
	if (lock < 0 || flock(lock, LOCK_EX) != 0)
		return FAIL_WITH(EXIT_FAILED, "cannot lock the context %s: %s", name, strerror(errno));
	return EXIT_DONE;
}

int saved_context_load(const char *name, bool to_change, struct arena *arena, struct saved_context *ret_saved)
{
	struct buffer text = BUFFER_EMPTY;
	struct error error;
	if (!user_secret_name_is_valid(slice_of(name)) || strchr(name, '~') != NULL)
		return FAIL_WITH(EXIT_USAGE, "the name of a context has " USER_SECRET_NAME_RULE);
	char *directory = find_directory();
	if (directory == NULL)
		return EXIT_FAILED;
	const char *path = ret_saved->path = text_format(arena, "%s/%s" SUFFIX, directory, name);
	int code = to_change ? lock_context(directory, name, arena) : EXIT_DONE;
	mem_free(directory);
	if (code != 0)
		return code;
	if (access(path, F_OK) != 0 && errno == ENOENT)
		code = to_change ? 0
		                 : FAIL_WITH(EXIT_USAGE, "there is no context %s; see clusterctl context list", name);
	else if (whole_file_read(path, FILE_SIZE_MAX, &text, &error) != 0)
		code = FAIL_WITH(EXIT_FAILED, "%s", error.text);
	else if (json_check(buffer_slice(&text), &error) != 0 || json_kind(buffer_slice(&text)) != JSON_OBJECT)
		code = FAIL_WITH(EXIT_FAILED, "%s is not a JSON object; repair or delete it", path);
	for (int i = 0; code == 0 && i < SAVED_FIELDS; i++)
		ret_saved->fields[i] = json_keep(arena, json_get(buffer_slice(&text), field_names[i]));
	secret_file_forget(&text);
	return code;
}

int saved_context_store(const struct saved_context *saved)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	for (int i = 0; i < SAVED_FIELDS; i++)
		json_write_string(&json, field_names[i], saved->fields[i]);
	json_end_object(&json);
	char *temporary = mem_format("%s.XXXXXX", saved->path);
	int file = mkostemp(temporary, O_CLOEXEC);
	int code = EXIT_DONE;
	if (file < 0 || dprintf(file, "%s\n", buffer_string(&text)) < 0 || fsync(file) != 0 ||
	    rename(temporary, saved->path) != 0) {
		code = FAIL_WITH(EXIT_FAILED, "cannot write %s: %s", saved->path, strerror(errno));
		unlink(temporary);
	}
	if (file >= 0)
		close(file);
	mem_free(temporary);
	secret_file_forget(&text);
	return code;
}

int saved_context_apply(struct context *context, struct arena *arena)
{
	static const char *const others[] = {"CLUSTERD_ADDRESS", "CLUSTERD_TOKEN"};
	struct saved_context saved;
	int code = saved_context_load(context->context_name, false, arena, &saved);
	if (code != 0)
		return code;
	if (saved.fields[SAVED_ADDRESS][0] == '\0')
		return FAIL_WITH(EXIT_USAGE,
		                 "the context %s has no address; run machine add, or context set with --address",
		                 context->context_name);
	for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
		if (getenv(others[i]) != NULL)
			print_error("ignoring %s, because the context %s applies", others[i], context->context_name);
	}
	context->address = saved.fields[SAVED_ADDRESS];
	context->address_is_default = false;
	context->namespace = saved.fields[SAVED_NAMESPACE];
	context->cluster = saved.fields[SAVED_CLUSTER_ID][0] != '\0' ? saved.fields[SAVED_CLUSTER_ID] : NULL;
	if (context->token == NULL)
		context->token = saved.fields[SAVED_TOKEN];
	return EXIT_DONE;
}

/* Sets a field to the content of a file, or of standard input for "-". */
static int read_field(const char *path, struct arena *arena, const char **ret_text)
{
	struct buffer text = BUFFER_EMPTY;
	bool got = read_text_file(path, INT32_MAX, &text, NULL) == 0 && text.size > 0;
	if (got)
		*ret_text = arena_string(arena, buffer_slice(&text));
	buffer_finish(&text);
	return got ? EXIT_DONE : FAIL_WITH(EXIT_USAGE, "cannot read %s, or it is empty", path);
}

static int set_fields(const struct arguments *arguments, struct arena *arena, const char **fields)
{
	const char *address = flag_value(arguments, "--address");
	const char *url = flag_value(arguments, "--url");
	const char *token = flag_value(arguments, "--token-file");
	const char *ca = flag_value(arguments, "--ca-file");
	const char *cluster = flag_value(arguments, "--cluster");
	const char *namespace = flag_value(arguments, "--namespace");
	struct error error;
	if (namespace != NULL && namespace[0] != '\0' && namespace_check(slice_of(namespace), &error) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s", error.text);
	fields[SAVED_NAMESPACE] = namespace != NULL ? namespace : fields[SAVED_NAMESPACE];
	if (cluster != NULL && cluster[0] != '\0' && !cluster_id_is_valid(cluster))
		return FAIL_WITH(EXIT_USAGE, "--cluster takes " CLUSTER_ID_RULE);
	if (address != NULL && strstr(address, "://") != NULL)
		return FAIL_WITH(EXIT_USAGE, "--address takes HOST:PORT; give the URLs of the HTTP API with --url");
	if (url != NULL && url[0] != '\0' && strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0)
		return FAIL_WITH(EXIT_USAGE, "--url must begin with https:// or http://");
	if ((token != NULL && read_field(token, arena, &fields[SAVED_TOKEN]) != 0) ||
	    (ca != NULL && read_field(ca, arena, &fields[SAVED_CA]) != 0))
		return EXIT_USAGE;
	if (ca != NULL && strstr(fields[SAVED_CA], "-----BEGIN CERTIFICATE-----") == NULL)
		return FAIL_WITH(EXIT_USAGE, "%s has no certificate in PEM format", ca);
	token = fields[SAVED_TOKEN] + strspn(fields[SAVED_TOKEN], " \t");
	fields[SAVED_TOKEN] = arena_string(arena, (struct slice){token, strcspn(token, " \t\r\n")});
	fields[SAVED_ADDRESS] = address != NULL ? address : fields[SAVED_ADDRESS];
	fields[SAVED_URL] = url != NULL ? url : fields[SAVED_URL];
	if (cluster == NULL && address != NULL && fields[SAVED_MACHINES][0] == '\0') {
		cluster = "";
		if (fields[SAVED_CLUSTER_ID][0] != '\0')
			print_error("warning: the context now accepts any cluster; to undo that, set --cluster %s",
			            fields[SAVED_CLUSTER_ID]);
	}
	if (cluster != NULL)
		fields[SAVED_CLUSTER] = fields[SAVED_CLUSTER_ID] = cluster;
	if (fields[SAVED_TOKEN][0] == '\0' || (fields[SAVED_ADDRESS][0] == '\0' && fields[SAVED_URL][0] == '\0'))
		return FAIL_WITH(EXIT_USAGE, "a context needs --token-file, and --address or --url");
	return EXIT_DONE;
}

int run_context_set(struct context *context, const struct arguments *arguments)
{
	struct saved_context saved;
	int code = saved_context_load(arguments->values[0], true, &context->arena, &saved);
	if (code == 0)
		code = set_fields(arguments, &context->arena, saved.fields);
	return code == 0 ? saved_context_store(&saved) : code;
}

int run_context_remove(struct context *context, const struct arguments *arguments)
{
	struct saved_context saved;
	int code = saved_context_load(arguments->values[0], false, &context->arena, &saved);
	if (code == 0 && unlink(saved.path) != 0)
		return FAIL_WITH(EXIT_FAILED, "cannot delete %s: %s", saved.path, strerror(errno));
	return code;
}

int run_context_list(struct context *context, const struct arguments *arguments)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct dirent **entries = NULL;
	struct saved_context saved;
	char *directory = find_directory();
	int count = directory != NULL ? scandir(directory, &entries, NULL, alphasort) : 0;
	int code = directory != NULL ? EXIT_DONE : EXIT_FAILED;
	(void)arguments;
	if (count < 0 && errno != ENOENT)
		code = FAIL_WITH(EXIT_FAILED, "cannot read %s: %s", directory, strerror(errno));
	json_begin_array(&json, NULL);
	for (int i = 0; i < count; free(entries[i++])) {
		char *name = entries[i]->d_name;
		char *suffix = strrchr(name, '.');
		if (suffix == NULL || strcmp(suffix, SUFFIX) != 0)
			continue;
		*suffix = '\0';
		if (saved_context_load(name, false, &context->arena, &saved) != 0) {
			code = EXIT_FAILED;
			continue;
		}
		json_begin_object(&json, NULL);
		json_write_string(&json, "name", name);
		json_write_bool(&json, "current",
		                context->context_name != NULL && strcmp(name, context->context_name) == 0);
		for (int field = 0; field < SAVED_TOKEN; field++)
			json_write_string(&json, field_names[field], saved.fields[field]);
		json_end_object(&json);
	}
	json_end_array(&json);
	output_objects(context->form, buffer_slice(&text), stdout);
	free(entries);
	mem_free(directory);
	buffer_finish(&text);
	return code;
}

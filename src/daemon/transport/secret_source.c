/* The file is polled by its path. Unlike inotify, that also follows the symbolic links that Kubernetes swaps when it
 * updates a mounted secret. A file that cannot be used changes nothing: the node keeps its keys and reports why. */
#include "daemon/transport/secret_source.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "base/text_file.h"
#include "net/secret_file.h"
#include "os/log.h"
#include "wire/crypto/keyring.h"

#include <sys/stat.h>
#include <unistd.h>

#define CHECK_MS 1000

struct secret_source {
	struct loop *loop;
	struct loop_timer *timer;
	char *path;
	struct secret *secret;
	char digest[SECRET_TOKEN_SIZE]; /* of the contents that `secret` is from */
	bool regular;                   /* a pipe can be read only once */
	struct error problem;           /* why the file's current contents are not used; code 0: they are */
	loop_call *changed;
	void *context;
};

/* Returns the path of the default file, which is created if necessary. Without a writable home directory the file is in
 * the data directory, and a file there always takes precedence. */
static char *make_secret(const char *directory, struct error *error)
{
	char *file = mem_format("%s/secret", directory);
	char *own = secret_file_own();
	struct error failure;
	if (own != NULL && access(file, F_OK) != 0) {
		if (secret_file_make(own, &failure) == 0) {
			mem_free(file);
			return own;
		}
		log_write(LOG_WARNING, "network", "%s. Using a separate secret for this node: %s", failure.text, file);
	}
	mem_free(own);
	if (secret_file_make(file, error) == 0)
		return file;
	mem_free(file);
	return NULL;
}

static void warn_of_encoding(const char *path, struct slice text)
{
	if (secret_has_byte_order_mark(text))
		log_write(LOG_WARNING, "network", "secret file %s starts with a byte order mark; remove it", path);
	else if (text_file_is_wide(text))
		log_write(LOG_WARNING, "network",
		          "secret file %s looks like UTF-16, and will not match a copy saved as UTF-8", path);
}

static bool shares_key(const struct secret *left, const struct secret *right)
{
	size_t index = 0;
	for (size_t i = 0; i < secret_key_count(left); i++) {
		if (secret_find_key(right, secret_key_id(left, i), &index))
			return true;
	}
	return false;
}

static int explain_damage(const char *path, struct error *error)
{
	struct error cause = *error;
	return error_set(error, cause.code,
	                 "secret file %s: %s. Copy the file from another node or a backup, or correct it", path,
	                 cause.text);
}

/* `ret_secret` stays NULL if the contents are those in use. The first part of a plain secret is a valid secret too, so
 * a running node takes only a file that has one of its keys. */
static int load(struct secret_source *source, struct secret **ret_secret, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	struct secret *secret = NULL;
	char digest[SECRET_TOKEN_SIZE] = "";
	int code = secret_file_read(source->path, &text, error);
	if (code == 0)
		secret_digest(buffer_slice(&text), digest);
	if (code == 0 && strcmp(digest, source->digest) != 0 &&
	    keyring_secret(buffer_slice(&text), &secret, error) != 0)
		code = explain_damage(source->path, error);
	if (secret != NULL && source->secret == NULL)
		warn_of_encoding(source->path, buffer_slice(&text));
	secret_file_forget(&text);
	if (secret == NULL)
		return code;
	if (source->secret != NULL && !shares_key(secret, source->secret)) {
		secret_destroy(secret);
		return error_set(error, ERR_CONFLICT,
		                 "secret file %s contains none of this node's secrets; rotate with clusterctl "
		                 "cluster-secret, or restart the node to replace the secret",
		                 source->path);
	}
	memcpy(source->digest, digest, sizeof digest);
	*ret_secret = secret;
	return 0;
}

static void log_keys(const struct secret_source *source)
{
	char id[KEYRING_ID_SIZE];
	struct buffer text = BUFFER_EMPTY;
	for (size_t i = 0; i < secret_key_count(source->secret); i++) {
		keyring_format_id(secret_key_id(source->secret, i), id);
		buffer_format(&text, "%s %s", i == 0 ? "using" : ", accepting", id);
	}
	log_write(LOG_INFO, "network", "reloaded secret file %s: %s", source->path, buffer_string(&text));
	buffer_finish(&text);
}

void secret_source_check(struct secret_source *source)
{
	struct error problem = {0};
	struct secret *secret = NULL;
	if (!source->regular)
		return;
	loop_timer_set(source->timer, loop_now(source->loop) + CHECK_MS);
	if (load(source, &secret, &problem) != 0 && strcmp(problem.text, source->problem.text) != 0)
		log_write(LOG_WARNING, "network", "keeping the current cluster secret: %s", problem.text);
	bool recovered = source->problem.code != 0 && problem.code == 0;
	source->problem = problem;
	if (secret != NULL)
		secret_replace(source->secret, secret);
	if (secret != NULL || recovered)
		log_keys(source);
	if (secret != NULL)
		source->changed(source->context);
}

static void check_due(void *context)
{
	secret_source_check(context);
}

int secret_source_open(struct loop *loop, const struct config *config, loop_call *changed, void *context,
                       struct secret_source **ret_source, struct error *error)
{
	struct stat status;
	struct secret_source *source = mem_zero(sizeof *source);
	source->loop = loop;
	source->changed = changed;
	source->context = context;
	source->path = config->secret_file != NULL ? mem_string(config->secret_file)
	                                           : make_secret(config->data_dir, error);
	int code = source->path != NULL ? load(source, &source->secret, error) : ERR_IO;
	if (code != 0) {
		secret_source_close(source);
		return code;
	}
	source->regular = stat(source->path, &status) == 0 && S_ISREG(status.st_mode);
	source->timer = loop_timer_create(loop, check_due, source);
	loop_timer_set(source->timer, loop_now(loop) + CHECK_MS);
	*ret_source = source;
	return 0;
}

void secret_source_close(struct secret_source *source)
{
	if (source == NULL)
		return;
	loop_timer_destroy(source->timer);
	secret_destroy(source->secret);
	mem_free(source->path);
	mem_free(source);
}

const struct secret *secret_source_secret(const struct secret_source *source)
{
	return source->secret;
}

const char *secret_source_path(const struct secret_source *source)
{
	return source->path;
}

void secret_source_status(const struct secret_source *source, struct buffer *out)
{
	struct json_writer json = {.out = out, .comma = true};
	json_write_string(&json, "secret_file_problem", source->problem.code != 0 ? source->problem.text : NULL);
}

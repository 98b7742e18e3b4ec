/* Reads an image with skopeo: from an archive, or from a registry for which registry.c is not enough. */
#include "executor/images/pull.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "executor/images/outline.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <sys/stat.h>
#include <unistd.h>

#define LAYOUT_IMAGE "oci:" PULL_LAYOUT ":image"
#define DOCKER_ARCHIVE "docker-archive:" PULL_ARCHIVE
#define RATE_LIMIT "the registry limits the rate of pulls; wait, or use `clusterctl registry login`"
#define DENIED "access is denied; " PULL_LOGIN_HINT

/* skopeo waits for a minute after a rate limit, and says so only with --debug. */
static const struct program_rule registry_rules[] = {
	{"no space left on device", ERR_NO_SPACE, false, false, NULL},
	{"too many requests to", ERR_BUSY, true, true, RATE_LIMIT},
	{"toomanyrequests", ERR_BUSY, true, false, RATE_LIMIT},
	{"manifest unknown", ERR_NOT_FOUND, false, false, NULL},
	{"unauthorized", ERR_DENIED, false, false, DENIED},
	{"denied:", ERR_DENIED, false, false, DENIED},
	{"authentication required", ERR_DENIED, false, false, DENIED},
	{"unexpected EOF", ERR_CLOSED, true, false, NULL},
	{": EOF", ERR_CLOSED, true, false, NULL},
	{"invalid status code from registry 5", ERR_BUSY, true, false, NULL},
	{0},
};

/* Where skopeo finds the image, and what it needs for that. */
static struct {
	const char *reference; /* NULL: it has not been opened */
	const char *credentials;
	bool is_remote;
	bool plain_http;
} source;

static int64_t watch(void *context, struct error *error)
{
	(void)context;
	(void)error;
	return pull_note_progress(source.is_remote ? PULL_DOWNLOADING : PULL_READING);
}

static struct slice run(const char *const *argv)
{
	struct error error = {0};
	struct buffer output = BUFFER_EMPTY;
	const struct program_call call = {.argv = argv,
	                                  .output = &output,
	                                  .output_max = PULL_DOCUMENT_MAX,
	                                  .silence_limit = pull_order.timeout *
	                                                   (source.is_remote ? 1 : PULL_DISK_PATIENCE),
	                                  .retries = source.is_remote ? PULL_RETRIES : 0,
	                                  .rules = source.is_remote ? registry_rules : NULL,
	                                  .message = pull_note_message,
	                                  .progress = watch};
	if (program_run(&call, &error) == ERR_TIMEOUT && source.is_remote)
		error_prefix(&error, "the registry has sent nothing for %g s; see the node option image-timeout",
		             (double)pull_order.timeout / 1000);
	if (error.code == ERR_NOT_FOUND && source.is_remote)
		error.reason = REASON_NO_IMAGE;
	if (error.code != 0)
		pull_fail_with(&error);
	struct slice kept = {arena_string(&pull_order.arena, buffer_slice(&output)), output.size};
	buffer_finish(&output);
	return kept;
}

static void append_base64(struct buffer *out, const char *text)
{
	static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
	for (size_t at = 0, size = strlen(text); at < size; at += 3) {
		uint32_t bits = 0;
		for (size_t i = 0; i < 3; i++)
			bits = bits << 8 | (at + i < size ? (unsigned char)text[at + i] : 0U);
		for (size_t i = 0; i < 4; i++)
			buffer_append(out, at + i <= size ? &digits[bits >> (18 - 6 * i) & 63] : "=", 1);
	}
}

/* The reverse of image_login_secret, for an entry of pull_order.logins. */
static const char *host_of(const char *login)
{
	login += strlen(IMAGE_LOGIN_PREFIX);
	char *host = arena_string(&pull_order.arena, (struct slice){login, strcspn(login, "=")});
	char *last = strrchr(host, '_');
	for (char *at = host; (at = strchr(at, '_')) != NULL;)
		*at = ':';
	if (host[0] == ':' && last > host) {
		host[0] = '[';
		last[last[1] != '\0' ? -1 : 0] = ']';
	}
	return host;
}

/* The credentials are in a file in memory, because anybody can read a command line. Returns skopeo's option. */
static const char *credentials(void)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_begin_object(&json, "auths");
	for (size_t i = 0; i < pull_order.logins.count; i++) {
		const char *host = host_of(pull_order.logins.all[i]);
		const char *login = pull_login(host);
		struct buffer encoded = BUFFER_EMPTY;
		if (login == NULL)
			continue;
		append_base64(&encoded, login);
		json_begin_object(&json, host);
		json_write_string(&json, "auth", buffer_string(&encoded));
		json_end_object(&json);
		buffer_finish(&encoded);
	}
	json_end_object(&json);
	json_end_object(&json);
	const char *path = pull_memory_file(buffer_slice(&text));
	buffer_finish(&text);
	return text_format(&pull_order.arena, "--authfile=%s", path);
}

/* skopeo's own extraction fails unless it may change owners. Returns skopeo's name for the image. */
static const char *open_oci_archive(void)
{
	char directory[] = "archive";
	mkdir(directory, 0700);
	run(PROGRAM_ARGV("tar", "-xf", PULL_ARCHIVE, "--no-same-owner", "--no-same-permissions", "-C", directory));
	unlink(PULL_ARCHIVE);
	FTS *walk = fts_open((char *const[]){directory, NULL}, FTS_PHYSICAL, NULL);
	for (const FTSENT *entry; walk != NULL && (entry = fts_read(walk)) != NULL;) {
		if (entry->fts_info != FTS_F && entry->fts_info != FTS_D && entry->fts_info != FTS_DP)
			pull_fail(PULL_FAILED, "it is not an OCI archive, which contains only files and directories");
	}
	if (walk == NULL || fts_close(walk) != 0 || access("archive/index.json", F_OK) != 0)
		pull_fail(PULL_FAILED, "it is not an OCI archive, which has an index.json; try docker-archive:");
	return "oci:archive";
}

/* The archive may have been uploaded in parts, which the daemon has then put beside it. */
static void join_archive(void)
{
	static struct outline outline;
	int file = open(PULL_ARCHIVE, O_RDONLY | O_CLOEXEC);
	outline_read(file, &outline);
	int whole = outline.count > 0 && unlink(PULL_ARCHIVE) == 0
	                    ? open(PULL_ARCHIVE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)
	                    : -1;
	if (outline.count > 0 && (outline_join(&outline, file, AT_FDCWD, whole) != 0 || close(whole) != 0))
		pull_fail(errno == ENOSPC ? PULL_NO_SPACE : PULL_FAILED, "%s: %s",
		          errno == ENOSPC ? PULL_NO_ROOM : "cannot join the parts of its archive", strerror(errno));
	close(file);
}

static void open_source(void)
{
	const struct image_name *parts = &pull_order.parts;
	bool pinned = pull_order.digest[0] != '\0';
	if (source.reference != NULL)
		return;
	source.credentials = credentials();
	if (image_archive_path(slice_of(pull_order.name)).data != NULL) {
		join_archive();
		source.reference = pull_order.name[0] == 'o' ? open_oci_archive() : DOCKER_ARCHIVE;
		return;
	}
	source.reference = text_format(&pull_order.arena, "docker://%s%c%s", parts->repository, pinned ? '@' : ':',
	                               pinned ? pull_order.digest : parts->tag);
	source.is_remote = true;
	source.plain_http = registry_is_local(parts->repository);
}

static struct slice inspect(const char *option)
{
	open_source();
	return run(PROGRAM_ARGV("skopeo", source.is_remote ? "--debug" : "--debug=false", "--tmpdir",
	                        pull_order.directory, "inspect", "--raw", option, source.credentials,
	                        source.plain_http ? "--tls-verify=false" : "--raw", source.reference));
}

struct slice skopeo_manifest(void)
{
	return inspect("--raw");
}

struct slice skopeo_configuration(void)
{
	return json_trim(inspect("--config"));
}

/* Layers that are compressed in another way than with gzip are converted. Those of a Docker archive stay plain. */
void skopeo_download(void)
{
	open_source();
	bool plain = strcmp(source.reference, DOCKER_ARCHIVE) == 0;
	const char *layout = LAYOUT_IMAGE;
	run(PROGRAM_ARGV("skopeo", source.is_remote ? "--debug" : "--debug=false", "--tmpdir", pull_order.directory,
	                 "copy", "--remove-signatures",
	                 plain ? "--dest-oci-accept-uncompressed-layers" : "--dest-compress-format=gzip",
	                 "--dest-compress-level=1", source.credentials,
	                 source.plain_http ? "--src-tls-verify=false" : "--quiet", source.reference, layout));
	unlink(PULL_ARCHIVE);
	source.reference = layout;
	source.is_remote = source.plain_http = false;
}

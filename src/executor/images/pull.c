/* The child process that pulls an image with skopeo and unpacks it, or looks up its digest. It runs under a shim, so it
 * and the programs that it runs end with the daemon. It watches them for a registry that stalls and for a disk that
 * fills up. See internal.h for its arguments. Every failure ends the process. */
#include "executor/images/pull.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "executor/images/outline.h"
#include "wire/crypto/digest.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <limits.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define LAYOUT_IMAGE "oci:layout:image"
#define POLL_MS 20
#define PROGRESS_MS 1000
#define RESERVE_MAX (UINT64_C(512) << 20) /* left free for the node; a tenth of a smaller disk */
#define OUTPUT_MAX (4 << 20)
#define MIB 1048576.0

enum phase { ASKING, DOWNLOADING, WORKING };

static msec timeout;
static char here[PATH_MAX]; /* the working directory */

void pull_fail(int code, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	_exit(code);
}

static msec now(void)
{
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	return (msec)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static int memory_file(void)
{
	int file = memfd_create("pull", 0);
	if (file < 0)
		pull_fail(PULL_FAILED, "cannot create a descriptor: %s", strerror(errno));
	return file;
}

static struct slice content_of(int file)
{
	static char text[OUTPUT_MAX + 1];
	ssize_t size = pread(file, text, OUTPUT_MAX, 0);
	text[size > 0 ? size : 0] = '\0';
	return (struct slice){text, size > 0 ? (size_t)size : 0};
}

/* ---- Running a program ---- */

static uint64_t bytes_in(const char *directory)
{
	struct stat status;
	uint64_t bytes = 0;
	DIR *listing = opendir(directory);
	for (const struct dirent *entry; listing != NULL && (entry = readdir(listing)) != NULL;) {
		if (fstatat(dirfd(listing), entry->d_name, &status, 0) == 0 && S_ISREG(status.st_mode))
			bytes += (uint64_t)status.st_size;
	}
	if (listing != NULL)
		closedir(listing);
	return bytes;
}

static void check_space(void)
{
	struct statvfs disk;
	if (statvfs(".", &disk) != 0)
		return;
	uint64_t reserve = disk.f_blocks / 10 * disk.f_frsize;
	reserve = reserve < RESERVE_MAX ? reserve : RESERVE_MAX;
	if (disk.f_bavail * disk.f_frsize < reserve)
		pull_fail(PULL_NO_SPACE, "it does not fit on the node's disk, where %.0f MiB must stay free",
		          (double)reserve / MIB);
}

static int await(pid_t pid, enum phase phase, const char *doing)
{
	msec moved = now();
	msec told = 0;
	uint64_t bytes = 0;
	int status;
	while (waitpid(pid, &status, WNOHANG) != pid) {
		uint64_t more = phase == DOWNLOADING ? bytes_in(PULL_LAYOUT) + bytes_in(PULL_BLOBS) : 0;
		moved = more != bytes ? now() : moved;
		bytes = more;
		if (phase <= DOWNLOADING && now() - moved > timeout)
			pull_fail(PULL_TIMED_OUT,
			          "the registry has sent nothing for %g s; see the node option image-timeout",
			          (double)timeout / 1000);
		if (phase != ASKING)
			check_space();
		if (phase != ASKING && now() - told >= PROGRESS_MS) {
			told = now();
			if (phase == DOWNLOADING)
				dprintf(STDOUT_FILENO, "%.1f MiB downloaded\n", (double)bytes / MIB);
			else
				dprintf(STDOUT_FILENO, "%s\n", doing);
		}
		usleep(POLL_MS * 1000);
	}
	return status;
}

/* Both programs end with a line that has the cause last, after the steps that led to it. */
static _Noreturn void report_failure(const char *program, int status, int complaints)
{
	struct slice text = content_of(complaints);
	if (strstr(text.data, "o space left") != NULL)
		pull_fail(PULL_NO_SPACE, "it does not fit on the node's disk");
	const char *message = strstr(text.data, "level=fatal msg=\"");
	message = message != NULL ? message + strlen("level=fatal msg=\"") : text.data;
	size_t size = strlen(message);
	while (size > 0 && strchr("\"\n ", message[size - 1]) != NULL)
		size--;
	if (size == 0)
		pull_fail(PULL_FAILED, "%s %s", program, WIFSIGNALED(status) ? "was killed" : "failed");
	const char *start = message;
	for (const char *next; size - (size_t)(start - message) > 150 && (next = strstr(start, ": ")) != NULL;)
		start = next + 2;
	bool denied = strstr(message, "unauthorized") != NULL || strstr(message, "denied") != NULL ||
	              strstr(message, "authentication required") != NULL;
	struct buffer cause = BUFFER_EMPTY;
	for (const char *at = start; at < message + size; at++) {
		if (at[0] != '\\' || at[1] != '"') /* skopeo escapes the quotes in its message */
			buffer_append_char(&cause, *at);
	}
	pull_fail(PULL_FAILED, "%s: %s%s", program, buffer_string(&cause),
	          denied && strcmp(program, "skopeo") == 0 ? "; check the name and `image_secret`" : "");
}

/* Returns a file in memory with its output. */
static int run(const char *const *argv, enum phase phase, const char *doing)
{
	posix_spawn_file_actions_t actions;
	int output = memory_file();
	int complaints = memory_file();
	pid_t pid;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, complaints, STDERR_FILENO);
	int failure = posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	if (failure != 0)
		pull_fail(PULL_FAILED, "cannot execute %s: %s; install the package %s on the node", argv[0],
		          strerror(failure), argv[0]);
	int status = await(pid, phase, doing);
	if (status != 0)
		report_failure(argv[0], status, complaints);
	close(complaints);
	return output;
}

/* ---- The registry ---- */

/* The part before the first slash, if it looks like a host. Otherwise skopeo chooses its default registry. */
static struct slice registry_of(const char *name)
{
	struct slice host = {name, strcspn(name, "/")};
	bool named = name[host.size] == '/' && (strcspn(name, ".:") < host.size || slice_is(host, "localhost"));
	return named ? host : SLICE("");
}

/* As with Docker, a registry on this machine need not use TLS. */
static bool is_local(const char *name)
{
	struct slice host = registry_of(name);
	size_t size = strcspn(name, ":/");
	return host.size != 0 && (slice_is((struct slice){name, size}, "localhost") || strncmp(name, "[::1]", 5) == 0 ||
	                          (strncmp(name, "127.", 4) == 0 && strspn(name, "0123456789.") == size));
}

/* `digest` may be NULL. skopeo takes a tag or a digest, but not both. */
static char *reference_of(const char *name, const char *digest)
{
	size_t size = strcspn(name, "@");
	digest = digest != NULL ? digest : name[size] == '@' ? name + size + 1 : NULL;
	if (digest == NULL)
		return mem_format("docker://%s", name);
	const char *last = memrchr(name, '/', size);
	last = last != NULL ? last : name;
	return mem_format("docker://%.*s@%s", (int)(last - name) + (int)strcspn(last, ":@"), name, digest);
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

/* The credentials are in a file in memory, because anybody can read a command line. Returns skopeo's option. */
static char *credentials_for(const char *name)
{
	struct buffer text = BUFFER_EMPTY;
	const char *secret = getenv(IMAGE_SECRET_VARIABLE);
	struct slice host = registry_of(name);
	if (secret != NULL && strchr(secret, ':') == NULL)
		pull_fail(PULL_FAILED, "the secret in `image_secret` must have the form USER:PASSWORD");
	if (secret != NULL && host.size == 0)
		pull_fail(PULL_FAILED, "with `image_secret`, the name must start with the host of its registry");
	buffer_append_string(&text, "{\"auths\":{");
	if (secret != NULL) {
		buffer_format(&text, "\"%.*s\":{\"auth\":\"", SLICE_ARGS(host));
		append_base64(&text, secret);
		buffer_append_string(&text, "\"}");
	}
	int file = memory_file();
	dprintf(file, "%s}}", buffer_string(&text));
	buffer_finish(&text);
	unsetenv(IMAGE_SECRET_VARIABLE);
	return mem_format("--authfile=/proc/self/fd/%d", file);
}

/* The digest of an index covers the images of all platforms. */
static void resolve(const char *name)
{
	const char *const argv[] = {"skopeo",
	                            "inspect",
	                            "--raw",
	                            credentials_for(name),
	                            is_local(name) ? "--tls-verify=false" : "--raw",
	                            reference_of(name, NULL),
	                            NULL};
	char hex[DIGEST_SIZE];
	struct digest *digest = digest_create();
	digest_add(digest, content_of(run(argv, ASKING, NULL)));
	digest_end(digest, hex);
	const char *at = strchr(name, '@');
	if (at != NULL && strcmp(at + 1 + strlen(IMAGE_DIGEST_PREFIX), hex) != 0)
		pull_fail(PULL_FAILED, "the registry sent a manifest with another digest, " IMAGE_DIGEST_PREFIX "%s",
		          hex);
	dprintf(STDOUT_FILENO, IMAGE_DIGEST_PREFIX "%s\n", hex);
}

/* skopeo's own extraction fails unless it may change owners. Returns skopeo's name for the image. */
static const char *open_oci_archive(void)
{
	char directory[] = "archive";
	const char *const argv[] = {"tar", "-xf",     PULL_ARCHIVE, "--no-same-owner", "--no-same-permissions",
	                            "-C",  directory, NULL};
	mkdir(directory, 0700);
	close(run(argv, WORKING, "reading the archive"));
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
		          errno == ENOSPC ? "it does not fit on the node's disk"
		                          : "cannot join the parts of its archive",
		          strerror(errno));
	close(file);
}

/* Where skopeo finds an image, and the options that it needs for that. */
struct source {
	const char *reference;
	const char *credentials;
	bool plain_http;
	enum phase phase;
};

static struct source open_source(const char *name, const char *pin)
{
	if (image_archive_path(slice_of(name)).data == NULL)
		return (struct source){reference_of(name, pin), credentials_for(name), is_local(name), DOWNLOADING};
	join_archive();
	return (struct source){name[0] == 'o' ? open_oci_archive() : "docker-archive:" PULL_ARCHIVE,
	                       credentials_for(name), false, WORKING};
}

/* Layers that are compressed in another way than with gzip are converted. Those of a Docker archive stay plain. */
static void download(const struct source *source)
{
	bool plain = strcmp(source->reference, "docker-archive:" PULL_ARCHIVE) == 0;
	const char *const argv[] = {"skopeo",
	                            "--tmpdir",
	                            here,
	                            "copy",
	                            "--remove-signatures",
	                            plain ? "--dest-oci-accept-uncompressed-layers" : "--dest-compress-format=gzip",
	                            "--dest-compress-level=1",
	                            source->credentials,
	                            source->plain_http ? "--src-tls-verify=false" : "--quiet",
	                            source->reference,
	                            LAYOUT_IMAGE,
	                            NULL};
	close(run(argv, source->phase, "reading the archive"));
	unlink(PULL_ARCHIVE);
}

/* ---- Unpacking ---- */

static const char *own_architecture(void)
{
	static const char *const names[][2] = {{"x86_64", "amd64"},
	                                       {"aarch64", "arm64"},
	                                       {"armv", "arm"},
	                                       {"i686", "386"},
	                                       {"loongarch64", "loong64"}};
	static struct utsname system;
	uname(&system);
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		if (strncmp(system.machine, names[i][0], strlen(names[i][0])) == 0)
			return names[i][1];
	}
	return system.machine;
}

static struct slice member_text(struct slice object, const char *name)
{
	struct slice value;
	bool found = json_member(object, slice_of(name), &value) && json_kind(value) == JSON_STRING;
	return found ? (struct slice){value.data + 1, value.size - 2} : SLICE("unknown");
}

/* It is read before skopeo converts it, which drops the health check. An image of Docker's schema 1 has none until then. */
static struct slice read_configuration(const struct source *source)
{
	const char *const argv[] = {"skopeo",
	                            "--tmpdir",
	                            here,
	                            "inspect",
	                            "--config",
	                            "--raw",
	                            source->credentials,
	                            source->plain_http ? "--tls-verify=false" : "--raw",
	                            source->reference,
	                            NULL};
	return json_trim(content_of(run(argv, source->phase, "reading the archive")));
}

static void describe(const char *name)
{
	static const char *const members[] = {"Volumes", "Healthcheck", "User", "Entrypoint", "Cmd"};
	struct buffer line = BUFFER_EMPTY;
	struct json_writer json = {.out = &line};
	struct slice config = read_configuration(
		&(struct source){reference_of(name, NULL), credentials_for(name), is_local(name), ASKING});
	struct slice settings = SLICE("{}");
	struct slice value;
	if (json_check(config, NULL) == 0 && json_kind(config) == JSON_OBJECT)
		json_member(config, SLICE("config"), &settings);
	json_begin_object(&json, NULL);
	for (size_t i = 0; i < sizeof members / sizeof *members && json_kind(settings) == JSON_OBJECT; i++) {
		if (json_member(settings, slice_of(members[i]), &value))
			json_write_raw(&json, members[i], value);
	}
	json_end_object(&json);
	if (line.size >= PULL_LINE_SIZE)
		pull_fail(PULL_FAILED, "its volumes, health check and command take more than %d bytes", PULL_LINE_SIZE);
	for (size_t i = 0; i < line.size; i++) { /* no string of JSON has a raw line break */
		if (line.data[i] == '\n')
			line.data[i] = ' ';
	}
	dprintf(STDOUT_FILENO, "%s\n", buffer_string(&line));
	buffer_finish(&line);
}

static void save_configuration(struct slice config)
{
	if (json_check(config, NULL) != 0 || json_kind(config) != JSON_OBJECT)
		pull_fail(PULL_FAILED, "its configuration is not a JSON object");
	struct slice system = member_text(config, "os");
	struct slice architecture = member_text(config, "architecture");
	if (!slice_is(system, "linux") || !slice_is(architecture, own_architecture()))
		pull_fail(PULL_FAILED, "it is for the platform %.*s/%.*s, but this node is linux/%s",
		          SLICE_ARGS(system), SLICE_ARGS(architecture), own_architecture());
	int file = mkdir(PULL_IMAGE, 0700) == 0 ? open(PULL_IMAGE "/config.json", O_WRONLY | O_CREAT | O_CLOEXEC, 0600)
	                                        : -1;
	if (file < 0 || write(file, config.data, config.size) != (ssize_t)config.size)
		pull_fail(PULL_NO_SPACE, "cannot write its configuration: %s", strerror(errno));
	close(file);
}

void pull_note_unpacking(void)
{
	static msec checked;
	static msec told;
	if (now() - checked < POLL_MS)
		return;
	checked = now();
	check_space();
	if (checked - told >= PROGRESS_MS) {
		told = checked;
		dprintf(STDOUT_FILENO, "unpacking\n");
	}
}

static void pull(const char *name, const char *pin, const char *target)
{
	const char *const argv[] = {"skopeo", "inspect", "--raw", LAYOUT_IMAGE, NULL};
	const struct source source = open_source(name, pin);
	struct slice config = read_configuration(&source);
	bool converts = config.size == 0;
	if (converts) {
		download(&source);
		config = read_configuration(&(struct source){LAYOUT_IMAGE, source.credentials, false, WORKING});
	}
	save_configuration(config);
	pull_layers_plan(config, target);
	if (!converts) {
		pull_layers_skip_known();
		download(&source);
	}
	struct slice manifest = json_trim(content_of(run(argv, WORKING, "checking")));
	if (json_check(manifest, NULL) != 0)
		pull_fail(PULL_FAILED, "its manifest is not JSON");
	pull_layers_store(manifest);
	check_space();
	int directory = open(PULL_IMAGE, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (directory < 0 || futimens(directory, NULL) != 0 || syncfs(directory) != 0 ||
	    rename(PULL_IMAGE, target) != 0)
		pull_fail(PULL_FAILED, "cannot store it: %s", strerror(errno));
}

void images_pull_main(int argc, char **argv)
{
	bool describes = argc == PULL_PIN && strcmp(argv[1], DESCRIBE_MARK) == 0;
	if (!describes && ((argc != PULL_PIN && argc != PULL_ARGUMENTS) || strcmp(argv[1], PULL_MARK) != 0))
		return;
	prctl(PR_SET_NAME, "clusterd-pull");
	umask(022);
	if (getcwd(here, sizeof here) == NULL)
		pull_fail(PULL_FAILED, "cannot find the working directory: %s", strerror(errno));
	setenv("XDG_DATA_HOME", here, 1); /* for skopeo's cache */
	setenv("LC_ALL", "C", 1);
	timeout = strtoll(argv[PULL_TIMEOUT], NULL, 10);
	if (argc == PULL_PIN) {
		(describes ? describe : resolve)(argv[PULL_NAME]);
		_exit(0);
	}
	pull(argv[PULL_NAME], argv[PULL_PIN], argv[PULL_TARGET]);
	_exit(0);
}

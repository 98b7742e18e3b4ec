/* What the parts of the pulling process share: its reports to the daemon, and reading small files and JSON. */
#include "executor/images/pull.h"

#include "base/json.h"
#include "base/memory.h"
#include "os/clock.h"
#include "os/file.h"
#include "store/room.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#define CHECK_MS 20
#define PROGRESS_MS 1000
#define MIB 1048576.0
#define BLOCK_SIZE 65536

struct pull_order pull_order;

/* Of the processes that download layers, only the first to fail says why. Its exit ends the others. */
void pull_fail(int code, const char *format, ...)
{
	while (pull_order.is_download && mkdir("failed", 0700) != 0 && errno == EEXIST)
		pause();
	va_list args;
	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	_exit(code);
}

void pull_fail_with(const struct error *error)
{
	if (error->code == ERR_NO_SPACE)
		pull_fail(PULL_NO_SPACE, PULL_NO_ROOM);
	if (error->reason != REASON_NONE)
		pull_fail(error->reason == REASON_WRONG_LOGIN ? PULL_WRONG_LOGIN : PULL_NO_IMAGE, "%s", error->text);
	pull_fail(error->code == ERR_TIMEOUT ? PULL_TIMED_OUT : PULL_FAILED, "%s", error->text);
}

static int64_t bytes_in(const char *directory)
{
	int64_t bytes = 0;
	FTS *walk = fts_open((char *const[]){(char *)(uintptr_t)directory, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
	for (const FTSENT *entry; walk != NULL && (entry = fts_read(walk)) != NULL;)
		bytes += entry->fts_info == FTS_F ? entry->fts_statp->st_size : 0;
	if (walk != NULL)
		fts_close(walk);
	return bytes;
}

void pull_check_space(void)
{
	struct statvfs disk;
	if (statvfs(".", &disk) != 0)
		return;
	int64_t spare = room_spare_on(&disk, ROOM_FOR_IMAGE);
	if (spare < 0)
		pull_fail(PULL_NO_SPACE, PULL_NO_ROOM ", where %.0f MiB must stay free",
		          ((double)room_bytes(&disk) - (double)spare) / MIB);
}

int64_t pull_note_progress(enum pull_phase phase)
{
	static msec checked;
	static msec told;
	static int64_t bytes;
	if (pull_order.is_lookup || monotonic_ms() - checked < CHECK_MS)
		return bytes;
	checked = monotonic_ms();
	pull_check_space();
	bytes = phase != PULL_UNPACKING ? bytes_in(".") : 0;
	if (checked - told < PROGRESS_MS)
		return bytes;
	told = checked;
	if (phase == PULL_DOWNLOADING)
		dprintf(STDOUT_FILENO, "%.1f MiB downloaded\n", (double)bytes / MIB);
	else
		dprintf(STDOUT_FILENO, "%s\n", phase == PULL_READING ? "reading the archive" : "unpacking");
	return bytes;
}

const char *pull_login(const char *host)
{
	char registry[IMAGE_PART_SIZE];
	if (!image_registry_parse(slice_of(host), registry))
		return NULL;
	char *secret = image_login_secret(registry);
	const char *start = text_format(&pull_order.arena, "%s=", secret);
	mem_free(secret);
	for (size_t i = 0; i < pull_order.logins.count; i++) {
		if (strncmp(pull_order.logins.all[i], start, strlen(start)) == 0)
			return pull_order.logins.all[i] + strlen(start);
	}
	return NULL;
}

void pull_note_message(void *context, const char *line)
{
	(void)context;
	dprintf(STDOUT_FILENO, "%c%s\n", PULL_MESSAGE_MARK, line);
}

struct slice pull_read_file(const char *path)
{
	struct buffer text = BUFFER_EMPTY;
	int file = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : dup(STDIN_FILENO);
	if (file < 0)
		return (struct slice){0};
	file_read_rest(file, PULL_DOCUMENT_MAX, &text);
	close(file);
	struct slice content = {arena_string(&pull_order.arena, buffer_slice(&text)), text.size};
	buffer_finish(&text);
	return content;
}

const char *pull_memory_file(struct slice content)
{
	int file = memfd_create("pull", 0);
	if (file < 0 || write(file, content.data, content.size) != (ssize_t)content.size)
		pull_fail(PULL_FAILED, "cannot create a file in memory: %s", strerror(errno));
	return text_format(&pull_order.arena, "/proc/self/fd/%d", file);
}

const char *pull_digest_of(const char *path)
{
	static char block[BLOCK_SIZE];
	char hex[DIGEST_SIZE];
	struct digest *digest = digest_create();
	int file = open(path, O_RDONLY | O_CLOEXEC);
	for (ssize_t size; file >= 0 && (size = read(file, block, sizeof block)) > 0;)
		digest_add(digest, (struct slice){block, (size_t)size});
	if (file >= 0)
		close(file);
	digest_end(digest, hex);
	digest_destroy(digest);
	return text_format(&pull_order.arena, IMAGE_DIGEST_PREFIX "%s", hex);
}

bool pull_is_digest(const char *text)
{
	return image_hash(&(struct image_settings){.pin = slice_of(text)}).size != 0;
}

struct slice pull_json(struct slice text)
{
	return text.size > 0 && json_check(text, NULL) == 0 ? json_trim(text) : SLICE("null");
}

struct slice pull_member(struct slice object, const char *name)
{
	struct slice value;
	return json_kind(object) == JSON_OBJECT && json_member(object, slice_of(name), &value) ? value : SLICE("null");
}

const char *pull_string(struct slice value)
{
	struct buffer text = BUFFER_EMPTY;
	if (json_kind(value) == JSON_STRING)
		json_unquote(&text, value);
	const char *kept = arena_string(&pull_order.arena, slice_of(buffer_string(&text)));
	buffer_finish(&text);
	return kept;
}

const char *pull_text(struct slice object, const char *name)
{
	return pull_string(pull_member(object, name));
}

struct slice pull_list(struct slice object, const char *name)
{
	struct slice value = pull_member(object, name);
	return json_kind(value) == JSON_ARRAY ? value : SLICE("[]");
}

const char *pull_architecture(void)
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

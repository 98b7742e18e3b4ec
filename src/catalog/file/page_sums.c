/* Records and verifies the sums of the catalog's pages; see page_sums.h.
 *
 * The file has a key (the salt or the modification time), a 32-bit sum for each page (0: unknown), and a 64-bit sum of
 * all that, in the machine's byte order. The layout of the WAL is that of SQLite's documented file format. */
#include "catalog/file/page_sums.h"

#include "base/buffer.h"
#include "base/memory.h"

#include <endian.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#define STEP_BYTES (1U << 20)
#define CONDEMNED "damaged\n" /* the whole file */

struct wal_header {
	uint32_t magic, version, page_size, checkpoints; /* big-endian */
	uint64_t salt;
	uint64_t checksum;
};

struct wal_frame {
	uint32_t page;       /* big-endian, from 1 */
	uint32_t page_count; /* of the database if the frame ends a transaction, and 0 otherwise */
	uint64_t salt;
	uint64_t checksum;
};

struct page_pass {
	char *path;
	int catalog;
	uint64_t salt;
	uint32_t page_size;
	struct buffer recorded; /* the sums in the file; empty if they do not apply */
	struct buffer found;
	bool saved; /* the file has sums for this salt */
	bool complete;
};

static int open_beside(const char *path, const char *suffix, int flags)
{
	char *name = mem_format("%s%s", path, suffix);
	int file = open(name, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
	mem_free(name);
	return file;
}

/* --- the WAL ------------------------------------------------------------------------------------------------------- */

static struct wal_header header_of(int wal)
{
	struct wal_header header = {0};
	bool whole = pread(wal, &header, sizeof header, 0) == sizeof header;
	header.page_size = be32toh(header.page_size);
	bool valid = whole && header.page_size >= 512 && STEP_BYTES % header.page_size == 0;
	return valid ? header : (struct wal_header){0};
}

static struct wal_header read_header(const char *path)
{
	int wal = open_beside(path, "-wal", O_RDONLY);
	if (wal < 0)
		return (struct wal_header){0};
	struct wal_header header = header_of(wal);
	close(wal);
	return header;
}

uint64_t page_sums_salt(const char *path)
{
	return read_header(path).salt;
}

/* Forgets the sums of the pages that a checkpoint may have written, and of those that it may have cut off. */
static void forget_written_pages(struct page_pass *pass, int wal)
{
	struct buffer *sums = &pass->recorded;
	struct wal_frame frame;
	off_t at = sizeof(struct wal_header);
	ssize_t got;
	while ((got = pread(wal, &frame, sizeof frame, at)) == sizeof frame && frame.salt == pass->salt) {
		size_t index = (size_t)be32toh(frame.page) - 1;
		if (index < sums->size / 4)
			memset(sums->data + 4 * index, 0, 4);
		if (frame.page_count != 0 && be32toh(frame.page_count) < sums->size / 4)
			sums->size = 4 * (size_t)be32toh(frame.page_count);
		at += (off_t)(sizeof frame + pass->page_size);
	}
	if (got < 0 || at == (off_t)sizeof(struct wal_header))
		sums->size = 0;
}

/* --- the file ------------------------------------------------------------------------------------------------------ */

static void read_file(const char *path, struct buffer *ret_content)
{
	struct stat status;
	int file = open_beside(path, "-sums", O_RDONLY);
	if (file < 0)
		return;
	if (fstat(file, &status) == 0 && status.st_size > 0 &&
	    read(file, buffer_reserve(ret_content, (size_t)status.st_size), (size_t)status.st_size) == status.st_size)
		ret_content->size = (size_t)status.st_size;
	close(file);
}

/* Returns false if the file is incomplete, in which case it proves nothing. */
static bool write_file(const char *path, struct slice content, bool sync)
{
	int file = open_beside(path, "-sums", O_WRONLY | O_CREAT);
	if (file < 0)
		return false;
	bool written = write(file, content.data, content.size) == (ssize_t)content.size &&
	               ftruncate(file, (off_t)content.size) == 0 && (!sync || fsync(file) == 0);
	close(file);
	return written;
}

static uint64_t modification_time(int file)
{
	struct stat status;
	if (fstat(file, &status) != 0)
		return 0;
	return (uint64_t)status.st_mtim.tv_sec * 1000000000 + (uint64_t)status.st_mtim.tv_nsec;
}

/* Returns whether the file has sums for this key. */
static bool load_sums(const char *path, uint64_t key, struct buffer *ret_sums)
{
	struct buffer content = BUFFER_EMPTY;
	read_file(path, &content);
	if (content.size > 16 && memcmp(content.data, &key, 8) == 0) {
		uint64_t sum = XXH3_64bits(content.data, content.size - 8);
		if (memcmp(content.data + content.size - 8, &sum, 8) == 0)
			buffer_append(ret_sums, content.data + 8, content.size - 16);
	}
	buffer_finish(&content);
	return ret_sums->size > 0;
}

static void save_sums(const char *path, uint64_t key, const struct buffer *sums)
{
	struct buffer content = BUFFER_EMPTY;
	buffer_append(&content, &key, 8);
	buffer_append_slice(&content, buffer_slice(sums));
	uint64_t sum = XXH3_64bits(content.data, content.size);
	buffer_append(&content, &sum, 8);
	write_file(path, buffer_slice(&content), false);
	buffer_finish(&content);
}

void page_sums_keep(const char *path, int catalog, int wal)
{
	struct stat status;
	struct wal_header header = header_of(wal);
	struct page_pass pass = {.salt = header.salt, .page_size = header.page_size};
	if (header.salt != 0 && fstat(wal, &status) == 0 && status.st_nlink == 0 &&
	    load_sums(path, header.salt, &pass.recorded)) {
		forget_written_pages(&pass, wal);
		save_sums(path, modification_time(catalog), &pass.recorded);
	}
	buffer_finish(&pass.recorded);
}

void page_sums_condemn(const char *path)
{
	write_file(path, SLICE(CONDEMNED), true);
}

/* --- passes -------------------------------------------------------------------------------------------------------- */

struct page_pass *page_pass_begin(const char *path, int catalog)
{
	struct wal_header header = read_header(path);
	if (header.salt == 0)
		return NULL;
	struct page_pass *pass = mem_zero(sizeof *pass);
	pass->path = mem_string(path);
	pass->catalog = catalog;
	pass->salt = header.salt;
	pass->page_size = header.page_size;
	pass->saved = load_sums(path, pass->salt, &pass->recorded);
	if (!pass->saved)
		load_sums(path, modification_time(catalog), &pass->recorded);
	return pass;
}

bool page_pass_step(struct page_pass *pass)
{
	char *page = mem_alloc(pass->page_size);
	ssize_t got = 0;
	for (size_t done = 0; done < STEP_BYTES; done += pass->page_size) {
		got = pread(pass->catalog, page, pass->page_size, (off_t)(pass->found.size / 4 * pass->page_size));
		if (got != (ssize_t)pass->page_size)
			break;
		uint32_t sum = (uint32_t)XXH3_64bits(page, pass->page_size);
		buffer_append(&pass->found, &sum, 4);
	}
	mem_free(page);
	pass->complete = got >= 0 && got < (ssize_t)pass->page_size;
	return got == (ssize_t)pass->page_size && page_sums_salt(pass->path) == pass->salt;
}

/* The number of the first page that differs from a known sum; 0 if there is none. */
static size_t find_changed_page(const struct page_pass *pass)
{
	static const char unknown[4];
	for (size_t at = 0; at < pass->found.size && at < pass->recorded.size; at += 4) {
		const char *sum = pass->recorded.data + at;
		if (memcmp(sum, unknown, 4) != 0 && memcmp(sum, pass->found.data + at, 4) != 0)
			return at / 4 + 1;
	}
	return 0;
}

/* The WAL is read after the pages, and its salt last, so that no checkpoint that ran meanwhile is missed. */
int page_pass_conclude(struct page_pass *pass, struct error *error)
{
	if (find_changed_page(pass) != 0) {
		int wal = open_beside(pass->path, "-wal", O_RDONLY);
		if (wal < 0)
			return 0;
		forget_written_pages(pass, wal);
		close(wal);
	}
	if (page_sums_salt(pass->path) != pass->salt)
		return 0;
	size_t page = find_changed_page(pass);
	if (page != 0)
		return error_set(error, ERR_CORRUPT, "page %zu of catalog.db does not match its checksum", page);
	if (pass->complete && !pass->saved)
		save_sums(pass->path, pass->salt, &pass->found);
	return 0;
}

void page_pass_destroy(struct page_pass *pass)
{
	if (pass == NULL)
		return;
	buffer_finish(&pass->recorded);
	buffer_finish(&pass->found);
	mem_free(pass->path);
	mem_free(pass);
}

/* --- at a start ---------------------------------------------------------------------------------------------------- */

static int verify_pages(const char *path, struct error *error)
{
	int catalog = open_beside(path, "", O_RDONLY);
	if (catalog < 0)
		return 0;
	int code = 0;
	struct page_pass *pass = page_pass_begin(path, catalog);
	if (pass != NULL && pass->recorded.size > 0) {
		while (page_pass_step(pass))
			continue;
		code = page_pass_conclude(pass, error);
	}
	page_pass_destroy(pass);
	close(catalog);
	return code;
}

int page_sums_check(const char *path, bool read_pages, struct error *error)
{
	struct buffer content = BUFFER_EMPTY;
	read_file(path, &content);
	bool condemned = slice_is(buffer_slice(&content), CONDEMNED);
	buffer_finish(&content);
	if (condemned)
		return error_set(error, ERR_CORRUPT, "catalog.db was found to be damaged");
	int code = read_pages ? verify_pages(path, error) : 0;
	if (code != 0)
		page_sums_condemn(path);
	return code;
}

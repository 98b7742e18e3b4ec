/* Records and verifies the sums of the catalog's pages; see page_sums.h.
 *
 * The file has the salt, a 32-bit sum for each page, and a 64-bit sum of all that, in the machine's byte order. The
 * layout of the WAL is that of SQLite's documented file format. */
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

static struct wal_header read_header(const char *path)
{
	struct wal_header header = {0};
	int wal = open_beside(path, "-wal", O_RDONLY);
	if (wal < 0)
		return header;
	bool whole = pread(wal, &header, sizeof header, 0) == sizeof header;
	close(wal);
	header.page_size = be32toh(header.page_size);
	bool valid = whole && header.page_size >= 512 && STEP_BYTES % header.page_size == 0;
	return valid ? header : (struct wal_header){0};
}

uint64_t page_sums_salt(const char *path)
{
	return read_header(path).salt;
}

/* Makes the sums agree for the pages that a checkpoint may have written. Returns how many of the first `count` pages
 * can be compared: a checkpoint also cuts the file to the size of a commit. */
static size_t excuse_written_pages(struct page_pass *pass, size_t count)
{
	struct wal_frame frame;
	off_t at = sizeof(struct wal_header);
	int wal = open_beside(pass->path, "-wal", O_RDONLY);
	if (wal < 0)
		return 0;
	ssize_t got;
	while ((got = pread(wal, &frame, sizeof frame, at)) == sizeof frame && frame.salt == pass->salt) {
		size_t index = (size_t)be32toh(frame.page) - 1;
		if (index < count)
			memcpy(pass->found.data + 4 * index, pass->recorded.data + 4 * index, 4);
		if (frame.page_count != 0 && be32toh(frame.page_count) < count)
			count = be32toh(frame.page_count);
		at += (off_t)(sizeof frame + pass->page_size);
	}
	close(wal);
	return got >= 0 && at > (off_t)sizeof(struct wal_header) ? count : 0;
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

static void load_sums(struct page_pass *pass)
{
	struct buffer content = BUFFER_EMPTY;
	read_file(pass->path, &content);
	if (content.size > 16 && memcmp(content.data, &pass->salt, 8) == 0) {
		uint64_t sum = XXH3_64bits(content.data, content.size - 8);
		if (memcmp(content.data + content.size - 8, &sum, 8) == 0)
			buffer_append(&pass->recorded, content.data + 8, content.size - 16);
	}
	buffer_finish(&content);
}

static void save_sums(const struct page_pass *pass)
{
	struct buffer content = BUFFER_EMPTY;
	buffer_append(&content, &pass->salt, 8);
	buffer_append_slice(&content, buffer_slice(&pass->found));
	uint64_t sum = XXH3_64bits(content.data, content.size);
	buffer_append(&content, &sum, 8);
	write_file(pass->path, buffer_slice(&content), false);
	buffer_finish(&content);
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
	load_sums(pass);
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

/* The WAL is read after the pages, and its salt last, so that no checkpoint that ran meanwhile is missed. */
int page_pass_conclude(struct page_pass *pass, struct error *error)
{
	if (pass->recorded.size == 0) {
		if (pass->complete && page_sums_salt(pass->path) == pass->salt)
			save_sums(pass);
		return 0;
	}
	size_t count = (pass->found.size < pass->recorded.size ? pass->found.size : pass->recorded.size) / 4;
	if (count == 0 || memcmp(pass->found.data, pass->recorded.data, 4 * count) == 0)
		return 0;
	count = excuse_written_pages(pass, count);
	if (page_sums_salt(pass->path) != pass->salt)
		return 0;
	for (size_t i = 0; i < count; i++) {
		if (memcmp(pass->found.data + 4 * i, pass->recorded.data + 4 * i, 4) != 0)
			return error_set(error, ERR_CORRUPT, "page %zu of catalog.db does not match its checksum",
			                 i + 1);
	}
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

/* See credentials.h. */
#include "credentials.h"

#include "base/memory.h"
#include "base/text_file.h"
#include "catalog/schema.h"
#include "executor/files/file_io.h"
#include "net/secret_file.h"
#include "wire/crypto/credential.h"
#include "wire/crypto/keyring.h"

#include <endian.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#define INSPECTED_SIZE_MAX 65536     /* A list of secrets is shorter. */
#define SEARCHED_SIZE_MAX (16 << 20) /* A file that the node will refuse for its size must not be read first. */
#define TOKEN_DIGITS 64
#define TOKEN_SIZE_MIN 16 /* A shorter value is a placeholder, which could occur in any file. */
#define DEFAULT_DATA_NAME "clusterd-data"
#define VOLUMES_SUFFIX "-volumes"
#define BLANKS " \t\r\n"
#define SQLITE_MAGIC "SQLite format 3"
#define APPLICATION_ID_OFFSET 68 /* in the header of an SQLite database */
#define NODE_DATA "is a node's data"

/* What this client holds. It is read once. */
static struct {
	bool known;
	struct buffer tokens; /* each followed by NUL */
	struct buffer secrets[2 * SECRET_KEYS_MAX];
	size_t secret_count;
	struct stat secret_files[2];
	size_t secret_file_count;
} held;

/* --- a node's data --- */

static bool contains(struct slice directory, const char *name)
{
	char *path = mem_format("%.*s/%s", SLICE_ARGS(directory), name);
	bool found = access(path, F_OK) == 0;
	mem_free(path);
	return found;
}

static bool is_data_directory(struct slice path)
{
	return (contains(path, "catalog.db") || contains(path, "agent.db")) && contains(path, "lock");
}

static bool ends_with(const char *text, const char *end)
{
	return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static const char *last_name(const char *path)
{
	const char *slash = strrchr(path, '/');
	return slash != NULL ? slash + 1 : path;
}

/* The volumes of the node in DIR are in DIR-volumes. */
static bool belongs_to_node(const char *path)
{
	const char *name = last_name(path);
	return is_data_directory(slice_of(path)) || strcmp(name, DEFAULT_DATA_NAME) == 0 ||
	       strcmp(name, DEFAULT_DATA_NAME VOLUMES_SUFFIX) == 0 ||
	       (ends_with(name, VOLUMES_SUFFIX) &&
	        is_data_directory((struct slice){path, strlen(path) - strlen(VOLUMES_SUFFIX)}));
}

/* A catalog, or a snapshot of one. */
static bool is_catalog(const char *path)
{
	char header[APPLICATION_ID_OFFSET + sizeof(uint32_t)];
	const uint32_t id = htobe32(SCHEMA_APPLICATION_ID);
	int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (file < 0)
		return false;
	ssize_t size = file_read_all(file, header, sizeof header);
	close(file);
	return size == (ssize_t)sizeof header && memcmp(header, SQLITE_MAGIC, sizeof SQLITE_MAGIC) == 0 &&
	       memcmp(header + APPLICATION_ID_OFFSET, &id, sizeof id) == 0;
}

const char *credentials_inspect_place(const char *path)
{
	char real[PATH_MAX];
	char here[PATH_MAX];
	if (realpath(path, real) == NULL || realpath(".", here) == NULL)
		return NULL;
	for (char *end = real + strlen(real); end != NULL && end > real; end = strrchr(real, '/')) {
		size_t size = (size_t)(end - real);
		*end = '\0';
		if (strncmp(here, real, size) == 0 && (here[size] == '/' || here[size] == '\0'))
			break;
		if (belongs_to_node(real))
			return NODE_DATA;
	}
	return NULL;
}

/* --- what the client holds --- */

static bool read_small_file(const char *path, struct buffer *ret_content)
{
	int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (file < 0)
		return false;
	ssize_t size = file_read_all(file, buffer_reserve(ret_content, INSPECTED_SIZE_MAX), INSPECTED_SIZE_MAX);
	close(file);
	ret_content->size = size > 0 ? (size_t)size : 0;
	return size > 0;
}

static void hold_token(const char *token)
{
	if (token != NULL && strlen(token) >= TOKEN_SIZE_MIN)
		buffer_append(&held.tokens, token, strlen(token) + 1);
}

/* The tokens that would derive from this content if it were a secret file. Returns their number. */
static size_t derive_tokens(struct slice content, char ret_tokens[2 * SECRET_KEYS_MAX][SECRET_TOKEN_SIZE])
{
	struct secret *secret = NULL;
	size_t count = keyring_secret(content, &secret, NULL) == 0 ? secret_tokens(secret, ret_tokens) : 0;
	secret_destroy(secret);
	return count;
}

/* Without a byte order mark and the blanks around it. `text` is followed by NUL. */
static struct slice trim(struct slice text)
{
	const char *start = text_without_mark(text).data;
	const char *end = text.data + text.size;
	start += strspn(start, BLANKS);
	while (end > start && end[-1] != '\0' && strchr(BLANKS, end[-1]) != NULL)
		end--;
	return (struct slice){start, (size_t)(end - start)};
}

static void hold_secrets(struct slice content)
{
	struct keyring keyring;
	if (keyring_parse(content, &keyring, NULL) != 0)
		return;
	for (size_t i = 0; i < keyring.count; i++) {
		struct buffer *text = &keyring.keys[i].text;
		const char *start = buffer_string(text);
		struct slice secret = trim((struct slice){start, text->size});
		if (secret.size >= SECRET_SIZE_MIN)
			buffer_append_slice(&held.secrets[held.secret_count++], secret);
	}
	keyring_finish(&keyring);
}

static void hold_secret_file(const char *path)
{
	char tokens[2 * SECRET_KEYS_MAX][SECRET_TOKEN_SIZE];
	struct buffer content = BUFFER_EMPTY;
	if (path == NULL || stat(path, &held.secret_files[held.secret_file_count]) != 0)
		return;
	held.secret_file_count++;
	size_t count = read_small_file(path, &content) ? derive_tokens(buffer_slice(&content), tokens) : 0;
	for (size_t i = 0; i < count; i++)
		hold_token(tokens[i]);
	if (count != 0)
		hold_secrets(buffer_slice(&content));
	secret_file_forget(&content);
}

static void hold_token_beside(const char *socket)
{
	char *token = socket != NULL ? token_beside_socket(socket) : NULL;
	hold_token(token);
	mem_free(token);
}

static void find_held(const struct context *context)
{
	char *own = secret_file_own();
	const char *directory = context->data_dir != NULL ? context->data_dir : getenv("CLUSTERD_DATA_DIR");
	char *in_directory = directory != NULL ? mem_format("%s/", directory) : NULL;
	held.known = true;
	hold_token(context->token);
	hold_token(getenv("CLUSTERD_TOKEN"));
	hold_token_beside(context->address);
	hold_token_beside(in_directory);
	hold_secret_file(getenv("CLUSTERD_SECRET_FILE"));
	hold_secret_file(own);
	mem_free(in_directory);
	mem_free(own);
}

static bool is_held(struct slice token)
{
	for (size_t at = 0; at < held.tokens.size; at += strlen(held.tokens.data + at) + 1) {
		if (slice_is(token, held.tokens.data + at))
			return true;
	}
	return false;
}

static const char *search_text(const char *text, size_t size)
{
	for (size_t at = 0; at < held.tokens.size; at += strlen(held.tokens.data + at) + 1) {
		if (memmem(text, size, held.tokens.data + at, strlen(held.tokens.data + at)) != NULL)
			return "contains a token of the cluster";
	}
	for (size_t i = 0; i < held.secret_count; i++) {
		if (memmem(text, size, held.secrets[i].data, held.secrets[i].size) != NULL)
			return "contains the cluster secret";
	}
	return NULL;
}

/* Reads the file in pieces, which overlap by more than the length of a token or a secret. */
static const char *search_file(const char *path)
{
	struct buffer piece = BUFFER_EMPTY;
	int file = held.tokens.size != 0 ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
	const char *remark = NULL;
	if (file < 0)
		return NULL;
	size_t overlap = held.tokens.size + SECRET_SIZE_MAX;
	size_t wanted = INSPECTED_SIZE_MAX + overlap;
	char *text = buffer_reserve(&piece, wanted);
	ssize_t size;
	do {
		size = file_read_all(file, text, wanted);
		remark = size > 0 ? search_text(text, (size_t)size) : NULL;
	} while (remark == NULL && size == (ssize_t)wanted && lseek(file, -(off_t)overlap, SEEK_CUR) >= 0);
	close(file);
	buffer_finish(&piece);
	return remark;
}

static bool derives_held_token(struct slice content)
{
	char tokens[2 * SECRET_KEYS_MAX][SECRET_TOKEN_SIZE];
	size_t count = held.tokens.size != 0 ? derive_tokens(content, tokens) : 0;
	for (size_t i = 0; i < count; i++) {
		if (is_held(slice_of(tokens[i])))
			return true;
	}
	return false;
}

static bool is_secret_file(const struct stat *status)
{
	for (size_t i = 0; i < held.secret_file_count; i++) {
		if (held.secret_files[i].st_dev == status->st_dev && held.secret_files[i].st_ino == status->st_ino)
			return true;
	}
	return false;
}

/* --- likeness, which only ever causes a warning --- */

static bool has_named_token(const char *text)
{
	for (const char *at = text; (at = strstr(at, TOKEN_PREFIX)) != NULL; at++) {
		if (strspn(at + strlen(TOKEN_PREFIX), "0123456789abcdef") == TOKEN_DIGITS)
			return true;
	}
	return false;
}

static const char *likeness_of(const char *name, struct slice content)
{
	const char *text = content.data;
	if (has_named_token(text))
		return "seems to contain a token";
	if (strncmp(text, "-----BEGIN ", strlen("-----BEGIN ")) == 0 &&
	    memmem(text, strcspn(text, "\n"), "PRIVATE KEY", strlen("PRIVATE KEY")) != NULL)
		return "looks like a private key";
	bool has_name = strcmp(name, "token") == 0 || strcmp(name, "secret") == 0 || strcmp(name, ".env") == 0 ||
	                ends_with(name, ".token") || ends_with(name, ".secret");
	bool is_list = strncmp(text, "#clusterd-keys\n", strlen("#clusterd-keys\n")) == 0;
	return has_name || is_list ? "looks like a credential" : NULL;
}

const char *credentials_inspect(const struct context *context, const char *path, const struct stat *status,
                                const char **ret_likeness)
{
	static const char is_secret[] = "is the cluster secret";
	struct buffer buffer = BUFFER_EMPTY;
	const char *remark = NULL;
	*ret_likeness = NULL;
	if (S_ISDIR(status->st_mode))
		return belongs_to_node(path) ? NODE_DATA : NULL;
	if (!held.known)
		find_held(context);
	if (is_secret_file(status))
		return is_secret;
	if (S_ISREG(status->st_mode) && is_catalog(path))
		return NODE_DATA;
	if (S_ISREG(status->st_mode) && status->st_size <= INSPECTED_SIZE_MAX && read_small_file(path, &buffer)) {
		const char *text = buffer_string(&buffer);
		const struct slice content = {text, buffer.size};
		remark = is_held(trim(content))        ? "is a token of the cluster"
		         : derives_held_token(content) ? is_secret
		                                       : NULL;
		*ret_likeness = remark == NULL ? likeness_of(last_name(path), content) : NULL;
	}
	buffer_finish(&buffer);
	if (remark == NULL && S_ISREG(status->st_mode) && status->st_size <= SEARCHED_SIZE_MAX)
		return search_file(path);
	return remark;
}

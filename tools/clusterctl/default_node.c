/* Chooses the node and the token; see default_node.h. */
#include "default_node.h"

#include "command.h"
#include "machines/saved_context.h"

#include "base/memory.h"
#include "base/text_file.h"
#include "net/address.h"
#include "net/few_algorithms.h"
#include "store/lock.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCAL_DIRECTORY "clusterd-data"
#define LOCAL_SOCKET LOCAL_DIRECTORY "/clusterd.sock"
#define SERVICE_SOCKET "/var/lib/clusterd/clusterd.sock"
#define DEFAULT_PORT "127.0.0.1:9189"

/* Finds ./clusterd-data, or else the nearest one above it that belongs to this user. */
static bool find_project(char ret_directory[PATH_MAX])
{
	char parent[PATH_MAX - sizeof LOCAL_SOCKET];
	if (getcwd(parent, sizeof parent) == NULL)
		return false;
	for (bool here = true;; here = false) {
		struct stat status;
		snprintf(ret_directory, PATH_MAX, "%s/" LOCAL_DIRECTORY, parent);
		if (stat(ret_directory, &status) == 0 && S_ISDIR(status.st_mode) &&
		    (here || status.st_uid == geteuid()))
			return true;
		char *slash = strrchr(parent, '/');
		if (slash == NULL)
			return false;
		*slash = '\0';
	}
}

const char *default_address(void)
{
	static char socket[PATH_MAX + sizeof LOCAL_SOCKET];
	char project[PATH_MAX];
	if (access(LOCAL_SOCKET, F_OK) == 0)
		return LOCAL_SOCKET;
	if (find_project(project) && lock_is_held(project)) {
		snprintf(socket, sizeof socket, "%s/clusterd.sock", project);
		if (access(socket, F_OK) == 0)
			return socket;
	}
	return access(SERVICE_SOCKET, W_OK) == 0 ? SERVICE_SOCKET : DEFAULT_PORT;
}

void tell_of_fallback(const struct context *context)
{
	char project[PATH_MAX];
	if (context->address_is_default &&
	    (strcmp(context->address, SERVICE_SOCKET) == 0 || strcmp(context->address, DEFAULT_PORT) == 0) &&
	    find_project(project))
		print_error("no node is running in %s; using the node at %s", project, context->address);
	const char *url = getenv("CLUSTERD_URL");
	if (context->address_is_default && url != NULL && url[0] != '\0')
		print_error("CLUSTERD_URL is only for the SDKs; using the node at %s (see --address)",
		            context->address);
}

static char *socket_in(const char *directory)
{
	return mem_format("%s/clusterd.sock", directory);
}

/* --address, --data-dir, CLUSTERD_SOCKET (tasks have it), CLUSTERD_ADDRESS, CLUSTERD_DATA_DIR; NULL if none of them is set. */
static char *find_address(const char *address, const char *data_dir)
{
	if (address != NULL)
		return mem_string(address);
	if (data_dir != NULL)
		return socket_in(data_dir);
	if (getenv("CLUSTERD_SOCKET") != NULL)
		return mem_string(getenv("CLUSTERD_SOCKET"));
	if (getenv("CLUSTERD_ADDRESS") != NULL)
		return mem_string(getenv("CLUSTERD_ADDRESS"));
	if (getenv("CLUSTERD_DATA_DIR") != NULL)
		return socket_in(getenv("CLUSTERD_DATA_DIR"));
	return NULL;
}

static int read_token(const char *path, char **ret_token)
{
	struct buffer line = BUFFER_EMPTY;
	FILE *file = fopen(path, "re");
	if (file == NULL)
		return ERR_NOT_FOUND;
	/* Only the first line is read, because the file may be a pipe that stays open. */
	for (int byte; line.size < 2048 && (byte = getc(file)) != EOF && byte != '\n';)
		buffer_append_char(&line, (char)byte);
	fclose(file);
	text_file_to_utf8(&line);
	const char *token = text_without_mark(slice_of(buffer_string(&line))).data;
	token += strspn(token, " \t");
	size_t size = strcspn(token, " \t\r" TEXT_FILE_INVALID); /* The reading may have stopped within the line end. */
	if (size > 0)
		*ret_token = mem_format("%.*s", (int)size, token);
	buffer_finish(&line);
	return size > 0 ? 0 : ERR_INVALID;
}

char *token_beside_socket(const char *address)
{
	const char *slash = strrchr(address, '/');
	char *token = NULL;
	if (slash == NULL)
		return NULL;
	char *path = mem_format("%.*s/token", (int)(slash - address), address);
	read_token(path, &token);
	mem_free(path);
	return token;
}

/* --token-file, CLUSTERD_TOKEN, the data directory's. NULL in `ret_token`: none of them, and it is that of the user's own secret. */
static int find_token(const char *file, const char *data_dir, char **ret_token)
{
	const char *directory = data_dir != NULL ? data_dir : getenv("CLUSTERD_DATA_DIR");
	*ret_token = NULL;
	if (file != NULL) {
		if (read_token(file, ret_token) == 0)
			return 0;
		return FAIL_WITH(EXIT_USAGE, "cannot read a token from %s", file);
	}
	if (getenv("CLUSTERD_TOKEN") != NULL) {
		*ret_token = mem_string(getenv("CLUSTERD_TOKEN"));
	} else if (directory != NULL) {
		char *path = mem_format("%s/token", directory);
		read_token(path, ret_token);
		mem_free(path);
	}
	return 0;
}

static const char *keep(struct context *context, char *take_text)
{
	const char *text = take_text != NULL ? arena_string(&context->arena, slice_of(take_text)) : NULL;
	mem_free(take_text);
	return text;
}

int choose_node(struct context *context, const struct command_line *command, const char *name, const char *address,
                const char *token_file)
{
	const char *variable = getenv("CLUSTERD_CONTEXT");
	bool names_node = address != NULL || context->data_dir != NULL;
	if (name != NULL && (names_node || command->run == run_dev))
		return FAIL_WITH(EXIT_USAGE,
		                 "--context cannot be used with --address, --data-dir or dev, which name another node");
	if (name == NULL && !names_node && variable != NULL && variable[0] != '\0')
		name = variable;
	char *token = NULL;
	int code = name == NULL || token_file != NULL ? find_token(token_file, context->data_dir, &token) : 0;
	context->context_name = name;
	context->token = keep(context, token);
	context->address = keep(context, find_address(address, context->data_dir));
	context->address_is_default = context->address == NULL;
	if (context->address_is_default)
		context->address = default_address();
	if (code == 0 && name != NULL && !command->no_cluster)
		code = saved_context_apply(context, &context->arena);
	/* A local socket needs no OpenSSL. */
	bool uses_tls = code == 0 && !command->no_cluster && !address_is_file(context->address);
	if (uses_tls && !command->uses_certificates)
		few_algorithms_install();
	return code;
}

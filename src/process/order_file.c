/* The layout of an order: a head with the settings, room for the two lists of pointers, and then the directory, the
 * arguments and the variables, each with its NUL. The input, a path for stdout and an isolation request may follow.
 * The reader fills in the pointers, so it allocates nothing. */
#include "process/order_file.h"

#include "base/buffer.h"
#include "process/runner_internal.h"
#include "sandbox/isolation.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

struct head {
	struct runner_settings settings;
	uint64_t isolation;   /* the offset of the request; 0: there is none */
	uint64_t stdout_path; /* likewise */
	uint64_t stdin_path;  /* likewise */
	uint64_t input_size;
	uint64_t outputs_size; /* The list of outputs follows the input in the file. */
	uint32_t argc;
	uint32_t envc;
};

/* Mapping a file costs more than reading a page. A process has one order open at a time. */
static union {
	struct head head;
	char bytes[4096];
} small;

static uint32_t count_strings(const char *const *strings)
{
	uint32_t count = 0;
	while (strings[count] != NULL)
		count++;
	return count;
}

static void append_string(struct buffer *buffer, const char *string)
{
	buffer_append(buffer, string, strlen(string) + 1);
}

static void append_zeros(struct buffer *buffer, size_t size)
{
	memset(buffer_reserve(buffer, size), 0, size);
	buffer->size += size;
}

int memory_file_write(const char *name, struct slice contents)
{
	int file = memfd_create(name, MFD_CLOEXEC);
	ssize_t written = file >= 0 ? pwrite(file, contents.data, contents.size, 0) : -1;
	int failure = written < 0 ? errno : ENOMEM;
	if (written == (ssize_t)contents.size)
		return file;
	if (file >= 0)
		close(file);
	errno = failure;
	return -1;
}

int order_file_write(const struct order_contents *contents)
{
	struct buffer buffer = BUFFER_EMPTY;
	struct head head = {
		.settings = *contents->settings,
		.input_size = contents->input.size,
		.outputs_size = contents->outputs.size,
		.argc = count_strings(contents->argv),
		.envc = count_strings(contents->env) + (contents->first_variable != NULL),
	};
	size_t pointers = ((size_t)head.argc + head.envc + 2) * sizeof(char *);
	buffer_append(&buffer, &head, sizeof head);
	append_zeros(&buffer, pointers);
	append_string(&buffer, contents->directory);
	for (const char *const *word = contents->argv; *word != NULL; word++)
		append_string(&buffer, *word);
	if (contents->first_variable != NULL)
		append_string(&buffer, contents->first_variable);
	for (const char *const *variable = contents->env; *variable != NULL; variable++)
		append_string(&buffer, *variable);
	buffer_append_slice(&buffer, contents->input);
	buffer_append_slice(&buffer, contents->outputs);
	if (contents->stdin_path != NULL) {
		head.stdin_path = buffer.size;
		append_string(&buffer, contents->stdin_path);
	}
	if (contents->stdout_path != NULL) {
		head.stdout_path = buffer.size;
		append_string(&buffer, contents->stdout_path);
	}
	if (contents->isolation != NULL) {
		append_zeros(&buffer, sizeof(char *) - buffer.size % sizeof(char *));
		head.isolation = buffer.size;
		isolation_request_pack(contents->isolation, &buffer);
	}
	memcpy(buffer.data, &head, sizeof head);
	int file = memory_file_write("order", buffer_slice(&buffer));
	int failure = errno;
	buffer_finish(&buffer);
	errno = failure;
	return file;
}

int order_file_input(const struct order_file *order)
{
	if (order->stdin_path != NULL)
		return open(order->stdin_path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	return memory_file_write("input", order->input);
}

/* Returns the address after the last string. */
static char *point_at_strings(char **ret_pointers, uint32_t count, char *at)
{
	for (uint32_t i = 0; i < count; i++, at += strlen(at) + 1)
		ret_pointers[i] = at;
	return at;
}

bool order_file_open(int file, struct order_file *ret_order)
{
	off_t size = lseek(file, 0, SEEK_END);
	struct head *head = MAP_FAILED;
	if (size > (off_t)sizeof small)
		head = mmap(NULL, (size_t)size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_POPULATE, file, 0);
	else if (size > 0 && pread(file, &small, (size_t)size, 0) == size)
		head = &small.head;
	close(file);
	if (head == MAP_FAILED)
		return false;
	char **argv = (char **)(head + 1);
	char **env = argv + head->argc + 1;
	char *directory = (char *)(env + head->envc + 1);
	char *variables = point_at_strings(argv, head->argc, directory + strlen(directory) + 1);
	const struct slice input = {point_at_strings(env, head->envc, variables), (size_t)head->input_size};
	*ret_order = (struct order_file){.memory = head,
	                                 .size = (size_t)size,
	                                 .settings = &head->settings,
	                                 .directory = directory,
	                                 .argv = argv,
	                                 .env = env,
	                                 .envc = head->envc,
	                                 .input = input,
	                                 .outputs = {input.data + input.size, (size_t)head->outputs_size}};
	if (head->stdin_path != 0)
		ret_order->stdin_path = (char *)head + head->stdin_path;
	if (head->stdout_path != 0)
		ret_order->stdout_path = (char *)head + head->stdout_path;
	if (head->isolation != 0)
		ret_order->isolation = isolation_request_unpack((char *)head + head->isolation);
	return true;
}

void order_file_close(struct order_file *order)
{
	if (order->memory == &small)
		explicit_bzero(&small, order->size);
	else if (order->memory != NULL)
		munmap(order->memory, order->size);
	*order = (struct order_file){0};
}

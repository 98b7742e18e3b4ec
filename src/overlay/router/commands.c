/* Runs ip, nft and the other programs in a given network namespace, and reads and writes small files. */
#include "overlay/router/kernel.h"
#include "os/file.h"
#include "overlay/router/router.h"

#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define INPUT_BYTES_PER_MS 10 /* a large script gets more time */
#define RETRY_DELAY_MS 50

void namespace_enter(int namespace)
{
	if (setns(namespace, CLONE_NEWNET) != 0)
		abort(); /* going on would change the wrong network */
}

const char *router_package_of(const char *program)
{
	static const char *const packages[][2] = {{"ip", "iproute2"}, {"nft", "nftables"}, {"wg", "wireguard-tools"}};
	for (size_t i = 0; i < sizeof packages / sizeof *packages; i++) {
		if (strcmp(program, packages[i][0]) == 0)
			return packages[i][1];
	}
	return program;
}

bool command_exists(const char *name)
{
	char *path = program_find(name);
	bool exists = path != NULL;
	mem_free(path);
	return exists;
}

/* The programs are quick, so every error is worth another attempt unless it is one of these answers. */
static const struct program_rule answers[] = {
	{.text = "flow entries have been deleted", .code = ERR_EXPIRED}, /* conntrack has found none */
	{.text = "unknown device type", .code = ERR_UNSUPPORTED},
	{.text = "not supported", .code = ERR_UNSUPPORTED},
	{.text = "is incompatible", .code = ERR_UNSUPPORTED}, /* iptables cannot read what nft has written */
	{.text = "can't initialize", .code = ERR_UNSUPPORTED},
	{.text = "", .code = ERR_IO, .temporary = true},
	{0},
};

static const char *_Atomic latest_program = "the kernel";

const char *command_latest(void)
{
	return latest_program;
}

struct program_call command_call(int namespace, const char *const *argv, struct slice input)
{
	latest_program = argv[0];
	return (struct program_call){
		.argv = argv,
		.network_namespace = namespace,
		.package = router_package_of(argv[0]),
		.input = input,
		.time_limit = COMMAND_TIME_LIMIT_MS + (msec)(input.size / INPUT_BYTES_PER_MS),
		.retries = COMMAND_ATTEMPTS - 1,
		.retry_delay = RETRY_DELAY_MS,
		.rules = answers,
	};
}

int command_run(int namespace, const char *const *argv, struct slice input, struct buffer *output, struct error *error)
{
	struct program_call call = command_call(namespace, argv, input);
	call.output = output;
	return program_run(&call, error);
}

/* A call that fails may have had its effect, and changes are not idempotent. So the next attempt replaces the table. */
int command_load_table(int namespace, struct nft_table *loaded, struct nft_table *wanted, struct error *error)
{
	const char *const argv[] = {"nft", "-f", "-", nullptr};
	struct buffer script = BUFFER_EMPTY;
	bool is_done = nft_write_changes(loaded, wanted, &script);
	int code = 0;
	if (script.size != 0) {
		struct program_call call = command_call(namespace, argv, buffer_slice(&script));
		call.retries = 0;
		is_done = program_run(&call, &(struct error){}) == 0;
	}
	if (!is_done) {
		buffer_clear(&script);
		nft_write_whole(wanted, &script);
		code = command_run(namespace, argv, buffer_slice(&script), nullptr, error);
	}
	buffer_finish(&script);
	nft_table_finish(loaded);
	*loaded = *wanted;
	*wanted = (struct nft_table){};
	if (code != 0)
		nft_table_finish(loaded);
	return code;
}

__attribute__((format(printf, 3, 0))) static int run_ip(int namespace, struct error *error, const char *format,
                                                        va_list args)
{
	struct buffer commands = BUFFER_EMPTY;
	buffer_formatv(&commands, format, args);
	int code = command_run(namespace, PROGRAM_ARGV("ip", "-batch", "-"), buffer_slice(&commands), NULL, error);
	buffer_finish(&commands);
	return code;
}

int command_ip(int namespace, struct error *error, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	int code = run_ip(namespace, error, format, args);
	va_end(args);
	return code;
}

static bool link_exists(const struct kernel *kernel, int namespace, const char *link)
{
	namespace_enter(namespace);
	bool exists = if_nametoindex(link) != 0;
	namespace_enter(kernel->namespaces.host);
	return exists;
}

/* An attempt that fails may still have had its effect, and then the next one fails too. So the kernel is asked. */
int command_link(const struct kernel *kernel, int namespace, const char *link, bool wanted, struct error *error,
                 const char *format, ...)
{
	struct error failure = {0};
	va_list args;
	if (link_exists(kernel, namespace, link) == wanted)
		return 0;
	va_start(args, format);
	int code = run_ip(namespace, &failure, format, args);
	va_end(args);
	if (code == 0 || link_exists(kernel, namespace, link) == wanted)
		return 0;
	return error_set(error, code, "%s", failure.text);
}

int command_delete_link(const struct kernel *kernel, int namespace, const char *link, struct error *error)
{
	return command_link(kernel, namespace, link, false, error, "link delete %s\n", link);
}

void command_forget_flows(int namespace, const char *option, const char *value, struct error *problem)
{
	struct error failure = {0};
	if (problem->code != 0)
		return;
	int code = command_run(namespace, PROGRAM_ARGV("conntrack", "-D", "-p", "udp", option, value), SLICE(""), NULL,
	                       &failure);
	if (code != 0 && code != ERR_EXPIRED)
		error_set(problem, code, "UDP flows may still lead to former tasks: %s", failure.text);
}

static bool close_after(int file, bool done)
{
	int failure = errno;
	if (file >= 0)
		close(file);
	errno = failure;
	return done;
}

bool file_overwrite(const char *path, struct slice text)
{
	int file = open(path, O_WRONLY | O_CLOEXEC);
	return close_after(file, file >= 0 && write(file, text.data, text.size) == (ssize_t)text.size);
}

/* The extension that tests and benchmarks drive with `clusterctl rpc call probe METHOD "WORD…"`. */
#ifndef CLUSTERD_TESTS_PROBE_H
#define CLUSTERD_TESTS_PROBE_H

#include <clusterd_extension.h>

#define WORDS_MAX 4

struct command {
	const struct clusterd_rpc_message *request;
	const char *words[WORDS_MAX]; /* "" if missing */
};

extern struct clusterd_extension *probe;

void answer(uint64_t call, const char *format, ...) __attribute__((format(printf, 2, 3)));
void *allocate(size_t size);
int number(const char *word);
uint64_t node_named(const char *name);

/* probe_traffic.c */
void serve_traffic(void *context, const struct clusterd_rpc_message *request);
void run_flood(const struct command *command);
void run_upload(const struct command *command);
void run_download(const struct command *command);

#endif

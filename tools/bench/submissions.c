/* clusterd-submissions submits many personal jobs on one connection. personal_jobs.sh runs it, because starting clusterctl
 * for each of them would take minutes. Each job has a label of its own, and 4 kB of variables. */
#include "clusterctl/client.h"
#include "records/bytes.h"
#include "wire/message.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SENT_AT_ONCE 100
#define VARIABLES_SIZE 4096

static void pack_input(struct buffer *out)
{
	Clusterd__Wire__PersonalInput input = CLUSTERD__WIRE__PERSONAL_INPUT__INIT;
	char variables[VARIABLES_SIZE] = "A=";
	memset(variables + 2, 'a', sizeof variables - 3);
	input.directory = to_bytes(SLICE("/"));
	input.script = to_bytes(SLICE("#!/bin/sh\n"));
	input.variables = to_bytes((struct slice){variables, sizeof variables});
	message_append(out, &input.base);
}

int main(int argc, char **argv)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__SubmitJob job = CLUSTERD__WIRE__SUBMIT_JOB__INIT;
	struct sent_request *sent[SENT_AT_ONCE];
	struct buffer input = BUFFER_EMPTY;
	struct client *client;
	struct error error;
	char label[32];
	if (argc != 5) {
		fputs("usage: clusterd-submissions SOCKET OWNER SETTINGS COUNT\n", stderr);
		return 2;
	}
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SUBMIT_JOB;
	request.submit_job = &job;
	job.owner = argv[2];
	job.settings = argv[3];
	job.label = label;
	pack_input(&input);
	int code = client_open(&(struct client_options){argv[1], "submissions", .timeout = MSEC_NEVER}, &client,
	                       &error);
	for (long left = strtol(argv[4], NULL, 10); left > 0 && code == 0;) {
		size_t count = 0;
		for (; count < SENT_AT_ONCE && left > 0; count++) {
			snprintf(label, sizeof label, "sample %ld", left--);
			sent[count] = client_send(client, &request, buffer_slice(&input));
		}
		for (size_t i = 0; i < count && code == 0; i++)
			code = client_collect(client, sent[i], NULL, &error);
	}
	buffer_finish(&input);
	if (code != 0)
		fprintf(stderr, "clusterd-submissions: %s\n", error.text);
	else
		client_close(client);
	return code != 0;
}

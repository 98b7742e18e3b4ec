/* Writes the script of `workflow recreate`, which runs a call's command with the environment that the step had. */
#include "recreate.h"

#include "base/json_reader.h"
#include "base/shell_word.h"
#include "executor/calls/command_line.h"
#include "executor/calls/prepared.h"

#include <inttypes.h>

#define NEXT_LINE " \\\n\t"

static void write_environment(const struct recreation *recreation, struct arena *arena, struct buffer *out)
{
	struct slice call = recreation->call;
	const struct environment environment = {
		.node = json_keep(arena, json_get(call, "node")),
		.process = slice_of(json_keep(arena, json_get(call, "process"))),
		.key = &(struct executor_key){recreation->instance, recreation->ref,
	                                      (uint64_t)json_get_number(call, "attempt")},
		.in_image = true, /* This leaves PATH, HOME, USER and LOGNAME to the script. */
		.traceparent = "",
		.lineage = json_keep(arena, json_get(call, "lineage")),
	};
	buffer_append_string(out, "exec env -i PATH=\"$PATH\" HOME=\"$PWD\" USER=\"$(id -un)\" LOGNAME=\"$(id -un)\"");
	for (const char *const *variable = command_line_environment(&environment, arena); *variable != NULL;
	     variable++) {
		buffer_append_string(out, NEXT_LINE);
		shell_word_append(out, *variable);
	}
	if (json_get_number(call, "cpu") != 0)
		buffer_format(out, NEXT_LINE "CLUSTERD_CPUS=%lld", (json_get_number(call, "cpu") + 999) / 1000);
	if (json_get_number(call, "memory") != 0)
		buffer_format(out, NEXT_LINE "CLUSTERD_MEMORY_MB=%lld", json_get_number(call, "memory") >> 20);
	JSON_EACH (variable, json_get(call, "env")) {
		buffer_append_string(out, NEXT_LINE);
		shell_word_append(out, json_keep(arena, json_get(variable, "name")));
		buffer_append_char(out, '=');
		shell_word_append(out, json_keep(arena, json_get(variable, "value")));
	}
	JSON_EACH (secret, json_get(call, "secrets")) { /* The name need not be one that a shell can expand. */
		buffer_append_string(out, NEXT_LINE);
		shell_word_append(out, json_keep(arena, secret));
		buffer_append_string(out, "=\"$(printenv -- ");
		shell_word_append(out, json_keep(arena, secret));
		buffer_append_string(out, ")\"");
	}
}

/* The environment is prepared as on a node, in the directory "prepared" beside the script. */
static void write_prepare(const char *prepare, struct buffer *out)
{
	buffer_append_string(out, NEXT_LINE PREPARED_VARIABLE "=\"${PWD%/*}/prepared/env\" /bin/sh -c ");
	shell_word_append(out, prepared_step_script);
	buffer_append_string(out, " prepare \"${PWD%/*}/prepared\"" NEXT_LINE);
	shell_word_append(out, prepare);
}

void recreate_write_script(const struct recreation *recreation, struct buffer *out)
{
	struct arena *arena = &recreation->context->arena;
	const char *output = json_keep(arena, json_get(recreation->call, "stdout"));
	const char *input = json_keep(arena, json_get(recreation->call, "stdin_path"));
	const char *prepare = json_keep(arena, json_get(recreation->call, "prepare"));
	buffer_format(out, "#!/bin/sh\n# Runs call %u of workflow %" PRIu64 ".\n", recreation->ref,
	              recreation->instance);
	buffer_append_string(out, "cd -- \"$(dirname -- \"$0\")/work\" >/dev/null || exit\n");
	if (prepare[0] != '\0')
		buffer_append_string(out, "mkdir -p ../prepared || exit\n");
	write_environment(recreation, arena, out);
	if (prepare[0] != '\0')
		write_prepare(prepare, out);
	buffer_append_string(out, NEXT_LINE);
	JSON_EACH (word, json_get(recreation->call, "argv")) {
		/* `env` would take a program whose path contains "=" for a variable, so `nice` runs that program. */
		if (word.data == json_at(json_get(recreation->call, "argv"), 0).data &&
		    strchr(json_keep(arena, word), '=') != NULL)
			buffer_append_string(out, "\"$(command -v nice)\" -n 0 -- ");
		shell_word_append(out, json_keep(arena, word));
		buffer_append_char(out, ' ');
	}
	buffer_append_char(out, '<');
	shell_word_append(out, input[0] != '\0' ? input : "../stdin.json");
	if (output[0] != '\0') {
		buffer_append_string(out, " >");
		shell_word_append(out, output);
	}
	buffer_append_char(out, '\n');
}

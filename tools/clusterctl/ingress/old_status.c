/* Lets `ingress status` describe an ingress of release 0.4 that has not been upgraded. A command beside its Caddy reads
 * the certificates and the log of orders, and they go into the table in place of secrets. */
#include "support.h"

#include "jobs/exec.h"

#include "base/memory.h"
#include "queries/ingress.h"

#include <errno.h>
#include <sys/mman.h>

/* These print parts that each begin with a line of "@" and the name of a secret. Caddy keeps the certificates of earlier
 * authorities but does not serve them, so the authority is taken from the host's block in the Caddyfile. */
static const char print_root[] = "echo @" AUTHORITY "; cat data/caddy/pki/authorities/local/root.crt 2>/dev/null; :";
static const char print_hosts[] = "cat tls.log 2>/dev/null; echo; while read -r word rest; do case $word in\n"
				  "'#authority') chosen=$rest ;;\n"
				  "https://*) host=${word#https://}; read -r word rest\n"
				  "  if [ \"$word\" = tls ]; then authority=local; else authority=$chosen; fi\n"
				  "  echo \"@" ISSUED "$host\"\n"
				  "  cat \"data/caddy/certificates/$authority/$host/$host.crt\" 2>/dev/null ;;\n"
				  "esac; done <Caddyfile; :";

/* Before the first part, each line is from Caddy's log, and replaces an earlier one about its host. */
static void take_output(struct ingress_table *table, FILE *output)
{
	struct ingress_secret *part = NULL;
	struct buffer host = BUFFER_EMPTY;
	char *line = NULL;
	rewind(output);
	for (size_t capacity = 0; getline(&line, &capacity, output) > 0;) {
		if (line[0] == '@') {
			line[strcspn(line, "\n")] = '\0';
			part = table_add_secret(table, line + 1, "");
		} else if (part != NULL) {
			buffer_append_string(&part->value, line);
		} else if (line[0] == '{' && json_check(slice_of(line), NULL) == 0) {
			json_get_text(slice_of(line), "identifier", &host);
			struct buffer *attempt = &table_add_secret(table, ATTEMPT, buffer_string(&host))->value;
			buffer_clear(attempt);
			buffer_append_string(attempt, line);
		}
	}
	free(line);
	buffer_finish(&host);
}

int old_ingress_read(struct context *context, struct ingress_node *node, struct ingress_table *table, bool authority)
{
	table->old = true;
	if (table_query(node, table) != 0 || ingress_ask(node, SQL(INGRESS_RUNNING_TASKS)) != 0)
		return report(context);
	const struct exec_call call = {
		.allocation = (uint64_t)json_number(ingress_cell(node, 0)),
		.node = (uint64_t)json_number(ingress_cell(node, 1)),
		.argv = (const char *[]){"sh", "-c", authority ? print_root : print_hosts},
		.argc = 3,
		.input = -1,
		.output = memfd_create("output", MFD_CLOEXEC),
	};
	FILE *output = fdopen(call.output, "r");
	if (output == NULL) {
		error_set(&context->error, ERR_IO, "cannot create a file in memory: %s", strerror(errno));
		return report(context);
	}
	int code = exec_run(context, &call);
	take_output(table, output);
	fclose(output);
	if (code != EXIT_DONE || !authority || table_value(table, AUTHORITY, "").size != 0)
		return code;
	error_set(&context->error, ERR_NOT_FOUND,
	          "Caddy has no authority of its own yet, because no route has needed one");
	return report(context);
}

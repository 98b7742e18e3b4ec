/* See build_space.h. The catalog has the sizes of the files, and each node measures its prepared directories. */
#include "build_space.h"

#include "ask.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "base/size_text.h"
#include "records/version.h"
#include "queries/builds.h"
#include "workflows/registration.h"

#define NODE_WAIT_MS 5000

struct space {
	long long build;
	long long files;
	long long prepared;
};

static int add_prepared(struct context *context, uint64_t node, const char *job, struct space *all, size_t count)
{
	struct reply reply;
	Clusterd__Wire__Request *request = REQUEST(read_output, ReadOutput, .node = node,
	                                           .prepared_of_job = unconst(job));
	int code = try_ask(context, request, &reply);
	if (code != 0)
		return code;
	JSON_EACH (value, reply.payload) {
		for (size_t i = 0; i < count; i++)
			all[i].prepared += all[i].build == json_number(json_at(value, 0))
			                           ? json_number(json_at(value, 1))
			                           : 0;
	}
	reply_finish(&reply);
	return 0;
}

static int ask_nodes(struct context *context, const struct job_ref *job, const char *name, struct space *all,
                     size_t count)
{
	struct buffer node = BUFFER_EMPTY;
	struct reply reply;
	int code = ask_query(context, NODES_WITH_PREPARED_BUILDS, (const char *[]){job->text}, 1, &reply);
	if (code != 0)
		return code;
	client_set_timeout(context->client, msec_earlier(context->timeout, NODE_WAIT_MS));
	JSON_EACH (value, reply.payload) {
		if (add_prepared(context, (uint64_t)json_number(json_at(value, 0)), name, all, count) != 0)
			fprintf(stderr, "warning: the prepared directories on %s are not counted: %s\n",
			        json_text(json_at(value, 1), &node), context->error.text);
	}
	client_set_timeout(context->client, context->timeout);
	reply_finish(&reply);
	buffer_finish(&node);
	return EXIT_DONE;
}

static void print_table(const struct context *context, const struct space *all, size_t count)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < count; i++) {
		json_begin_object(&json, NULL);
		json_write_int(&json, "build", all[i].build);
		json_write_string(&json, "files", SIZE_TEXT(all[i].files));
		json_write_string(&json, "prepared", SIZE_TEXT(all[i].prepared));
		json_end_object(&json);
	}
	json_end_array(&json);
	puts("\nDisk space of old builds");
	output_objects(context->form, buffer_slice(&text), stdout);
	buffer_finish(&text);
}

int print_build_space(struct context *context, const struct job_ref *job)
{
	struct buffer name = BUFFER_EMPTY;
	struct reply reply;
	size_t count = 0;
	int code = ask_query(context, OLD_BUILD_FILES, (const char *[]){job->text}, 1, &reply);
	if (code != 0)
		return code;
	struct space *all = mem_array(json_count(reply.payload) + 1, sizeof *all);
	JSON_EACH (value, reply.payload) {
		all[count++] = (struct space){json_number(json_at(value, 0)), json_number(json_at(value, 1)), 0};
		json_text(json_at(value, 2), &name);
	}
	reply_finish(&reply);
	if (count > 0 && (code = ask_nodes(context, job, buffer_string(&name), all, count)) == EXIT_DONE)
		print_table(context, all, count);
	mem_free(all);
	buffer_finish(&name);
	return code;
}

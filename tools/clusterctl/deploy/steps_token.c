/* An ordinary token with the role app, stored as an ordinary secret. Only the first deployment with a scope needs the
 * role admin. The token is created last, so an interrupted attempt is repeated by the next deployment. */
#include "steps_token.h"

#include "base/json.h"
#include "base/memory.h"
#include "client/client.h"
#include "jobs/job_query.h"
#include "wire/content.h"

#include <errno.h>
#include <string.h>
#include <sys/random.h>

#define JOB_SIZE_SHOWN 40
#define HASH_DIGITS 12

void steps_token_name(const char *job, const char *patterns, char ret_name[TOKEN_NAME_MAX + 1])
{
	char hash[CONTENT_HASH_SIZE];
	char *identity = mem_format("%s %s", job, patterns);
	content_hash(slice_of(identity), hash);
	snprintf(ret_name, TOKEN_NAME_MAX + 1, "%.*s.%.*s", JOB_SIZE_SHOWN, job, HASH_DIGITS, hash);
	mem_free(identity);
}

static int ask(struct context *context, Clusterd__Wire__Request *request, struct slice payload)
{
	struct reply reply;
	int code = client_ask(context->client, request, payload, &reply, &context->error);
	if (code == 0)
		reply_finish(&reply);
	return code;
}

static bool member_is(struct slice object, const char *name, const char *text)
{
	struct slice value;
	return json_member(object, slice_of(name), &value) && json_kind(value) == JSON_STRING &&
	       slice_is((struct slice){value.data + 1, value.size - 2}, text);
}

static int find_token(struct context *context, const char *name, bool *ret_exists, bool *ret_works)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ListTokens body = CLUSTERD__WIRE__LIST_TOKENS__INIT;
	struct buffer row = BUFFER_EMPTY;
	struct json_iterator tokens;
	struct slice key;
	struct slice token;
	struct reply reply;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_LIST_TOKENS;
	request.list_tokens = &body;
	int code = query_row(context, "SELECT 1 FROM secret WHERE name = ?1", &name, 1, &row);
	bool has_secret = row.size != 0;
	buffer_finish(&row);
	if (code != 0 || (code = client_ask(context->client, &request, SLICE(""), &reply, &context->error)) != 0)
		return code;
	for (json_iterate(&tokens, reply.payload); !*ret_exists && json_next(&tokens, &key, &token);) {
		*ret_exists = member_is(token, "name", name);
		*ret_works = *ret_exists && has_secret && member_is(token, "state", "active");
	}
	reply_finish(&reply);
	return 0;
}

static int revoke_token(struct context *context, char *name)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__RevokeToken body = CLUSTERD__WIRE__REVOKE_TOKEN__INIT;
	body.name = name;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_REVOKE_TOKEN;
	request.revoke_token = &body;
	return ask(context, &request, SLICE(""));
}

static int put_secret(struct context *context, char *name, const char *token)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__PutSecret body = CLUSTERD__WIRE__PUT_SECRET__INIT;
	if (client_library(context->client)->base.plaintext)
		return error_set(&context->error, ERR_INVALID,
		                 "a secret is never sent without TLS; omit --plaintext and CLUSTERD_PLAINTEXT");
	body.name = name;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_PUT_SECRET;
	request.put_secret = &body;
	return ask(context, &request, slice_of(token));
}

static int create_token(struct context *context, char *name, const char *patterns)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__CreateToken body = CLUSTERD__WIRE__CREATE_TOKEN__INIT;
	unsigned char random[TOKEN_RANDOM_SIZE];
	char token[TOKEN_TEXT_SIZE];
	struct token_key key;
	if (getrandom(random, sizeof random, 0) != sizeof random)
		return error_set(&context->error, ERR_IO, "cannot get random numbers: %s", strerror(errno));
	token_format(random, token);
	token_derive(slice_of(token), &key);
	body.name = name;
	body.role = (char *)(uintptr_t)token_role_wire_name(TOKEN_ROLE_APP);
	body.workflows = (char *)(uintptr_t)patterns;
	body.identity = (ProtobufCBinaryData){TOKEN_IDENTITY_SIZE, key.identity};
	body.key = (ProtobufCBinaryData){TOKEN_KEY_SIZE, key.key};
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CREATE_TOKEN;
	request.create_token = &body;
	int code = put_secret(context, name, token);
	return code != 0 ? code : ask(context, &request, SLICE(""));
}

int steps_token_provide(struct context *context, const char *job, const char *patterns)
{
	char name[TOKEN_NAME_MAX + 1];
	bool exists = false;
	bool works = false;
	steps_token_name(job, patterns, name);
	int code = find_token(context, name, &exists, &works);
	if (code == 0 && works)
		return EXIT_DONE;
	if (code == 0 && exists)
		code = revoke_token(context, name);
	if (code != 0 || create_token(context, name, patterns) != 0) {
		error_prefix(&context->error, "--token-env: cannot create the token %s", name);
		return report(context);
	}
	fprintf(stderr, "%s: created the token %s for %s, and a secret of that name\n", job, name, patterns);
	return EXIT_DONE;
}

int steps_token_deliver(struct context *context, const char *job, const char *patterns)
{
	static const char sql[] =
		"SELECT 1 FROM job AS j JOIN allocation AS a ON a.job = j.id"
		" JOIN process AS p ON p.name = j.name AND p.version = j.version JOIN secret AS s ON s.name = ?2"
		" WHERE j.name = ?1 AND j.type = 'build' AND a.finished_ms IS NULL AND a.placed_ms < s.updated_ms"
		" AND instr(p.source, s.name) LIMIT 1";
	char name[TOKEN_NAME_MAX + 1];
	struct buffer row = BUFFER_EMPTY;
	struct job_ref ref;
	steps_token_name(job, patterns, name);
	int code = query_row(context, sql, (const char *[]){job, name}, 2, &row) != 0 ? report(context) : EXIT_DONE;
	bool outdated = row.size != 0;
	buffer_finish(&row);
	if (code != EXIT_DONE || !outdated || (code = find_job(context, job, &ref)) != EXIT_DONE)
		return code;
	fprintf(stderr, "%s: restarting its tasks, which have an earlier token %s\n", job, name);
	return restart_job(context, &ref);
}

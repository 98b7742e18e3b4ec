/* An ordinary token with the role app, stored as an ordinary secret. Only the first deployment with a scope needs the
 * role admin. Without parts the token is created last, so the next deployment repeats an interrupted attempt. */
#include "steps_token.h"

#include "ask.h"
#include "parts.h"

#include "base/memory.h"
#include "client/client.h"
#include "jobs/job_query.h"
#include "wire/content.h"
#include "records/namespace.h"
#include "records/version.h"
#include "queries/builds.h"
#include "queries/cluster.h"
#include "queries/steps_token.h"
#include "workflows/registration.h"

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

static int find_token(struct context *context, const char *name, bool *ret_exists, bool *ret_works)
{
	struct slice secret, tokens;
	int code = try_row(context, SQL(SECRET_EXISTS, name), &secret);
	if (code != 0)
		return code;
	code = try_json(context, REQUEST(list_tokens, ListTokens, NO_FIELDS), &tokens);
	if (code == ERR_DENIED && secret.size != 0) { /* A confined token can neither list nor replace it. */
		*ret_exists = *ret_works = true;
		return 0;
	}
	if (code != 0)
		return code;
	char stored[TOKEN_NAME_MAX + NAME_PREFIX_SIZE + 1];
	const char *namespace = context->namespace != NULL ? context->namespace : "";
	bool has_suffix = namespace_prefix(namespace, (char[NAME_PREFIX_SIZE]){0}).size != 0;
	snprintf(stored, sizeof stored, "%s%s%s", name, has_suffix ? "@" : "", has_suffix ? namespace : "");
	JSON_EACH (token, tokens) {
		if (!json_is(json_get(token, "name"), stored))
			continue;
		*ret_exists = true;
		*ret_works = secret.size != 0 && json_is(json_get(token, "state"), "active");
		break;
	}
	return 0;
}

static int create_token(struct context *context, char *name, const char *patterns)
{
	unsigned char random[TOKEN_RANDOM_SIZE];
	char token[TOKEN_TEXT_SIZE];
	struct token_key key;
	if (getrandom(random, sizeof random, 0) != sizeof random)
		return error_set(&context->error, ERR_IO, "cannot get random numbers: %s", strerror(errno));
	token_format(random, token);
	token_derive(slice_of(token), &key);
	parts_append(context, PART_SECRET, PART_NOW, name, slice_of(token));
	char value[TOKEN_IDENTITY_SIZE + TOKEN_KEY_SIZE];
	memcpy(mempcpy(value, key.identity, TOKEN_IDENTITY_SIZE), key.key, TOKEN_KEY_SIZE);
	parts_append(context, PART_TOKEN, PART_NOW, name, (struct slice){value, sizeof value})->scope = unconst(
		patterns);
	return 0;
}

int steps_token_provide(struct context *context, const char *job, const char *patterns, bool delivers,
                        bool *ret_creates)
{
	char name[TOKEN_NAME_MAX + 1];
	struct slice row = {0};
	bool exists = false;
	bool works = false;
	steps_token_name(job, patterns, name);
	int code = find_token(context, name, &exists, &works);
	if (code != 0 || (!works && create_token(context, name, patterns) != 0)) {
		error_prefix(&context->error, "--token-env: cannot create the token %s", name);
		return report(context);
	}
	*ret_creates = !works;
	if (delivers)
		code = ask_row(context, SQL(works ? TASK_HAS_OLD_SECRET : TASK_HAS_SECRET, job, name), &row);
	if (row.size != 0) {
		fprintf(stderr, "%s: restarting its tasks, which have an earlier token %s, after the rollout\n", job,
		        name);
		parts_append(context, PART_RESTART, PART_IF_ROLLED_OUT, job, SLICE(""));
	}
	return code;
}

void steps_token_announce(const char *job, const char *patterns)
{
	char name[TOKEN_NAME_MAX + 1];
	steps_token_name(job, patterns, name);
	fprintf(stderr, "%s: created the token %s for %s, and a secret of that name\n", job, name, patterns);
}

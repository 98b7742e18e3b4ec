/* Lists the directories in which steps run, and ends a step whose directory has filled the disk. */
#include "executor/calls/pool.h"

static struct directory_user user_of(const struct call *call, struct slice name, const char *directory)
{
	struct directory_user user = {.directory = directory, .name = name};
	if (call != NULL) {
		user.instance = call->key.instance;
		user.ref = call->key.ref;
		user.attempt = call->key.attempt;
	}
	return user;
}

void executor_each_directory(const struct executor *executor, directory_user_visitor *visit, void *context)
{
	const struct call *call;
	const struct pool_child *child;
	struct directory_user user;
	TAILQ_FOREACH (call, &executor->exec_running, waiting) {
		user = user_of(call, call->process->name, call->directory);
		visit(context, &user);
	}
	for (const struct pool *pool = executor->pools; pool != NULL; pool = pool->hh.next) {
		TAILQ_FOREACH (child, &pool->children, link) {
			call = HASH_CNT(by_id, child->calls) == 1 ? &child->calls->call : NULL;
			user = user_of(call, slice_of(pool->name), child->directory);
			if (user.directory != NULL)
				visit(context, &user);
			if (call != NULL && (user.directory = call->directory) != NULL)
				visit(context, &user);
		}
	}
}

bool executor_kill(struct executor *executor, struct executor_key key, const char *message)
{
	struct call *call = call_find(executor, key);
	if (call == NULL || call->running_in == NULL)
		return false;
	call->failed = true;
	call->keep_failed = false;       /* The node needs the space. */
	executor_abandon(executor, key); /* The call stays until its child has ended. */
	if (call->kind == CALL_EXEC)
		exec_grace_over(call);
	else
		pool_child_kill(((struct pool_call *)call)->child);
	executor->handler.finished(executor->context,
	                           &(struct executor_result){.key = key, .failed = true, .value = slice_of(message)});
	return true;
}

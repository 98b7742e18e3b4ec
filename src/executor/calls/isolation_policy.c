/* See isolation_policy.h. */
#include "executor/calls/isolation_policy.h"

#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_PATH "/usr/local/bin:/usr/bin:/bin"

static bool is_sandboxed(const struct isolation_policy *policy, const struct isolation_settings *settings)
{
	return policy->strict || isolation_asks_for_sandbox(settings) ||
	       (policy->sandbox && settings->sandbox == SANDBOX_UNSET);
}

bool isolation_applies(const struct isolation_policy *policy, const struct isolation_settings *settings)
{
	return settings->user.size != 0 || is_sandboxed(policy, settings);
}

static struct slice default_user(const struct isolation_policy *policy)
{
	return policy->user_count != 0 ? policy->users[0] : SLICE("nobody");
}

static bool allows_user(const struct isolation_policy *policy, struct slice user)
{
	for (size_t i = 0; i < policy->user_count; i++) {
		if (slice_equal(policy->users[i], user))
			return true;
	}
	return slice_equal(default_user(policy), user);
}

int isolation_plan(const struct isolation_policy *policy, const struct isolation_settings *settings,
                   struct isolation_request *ret_request, struct error *error)
{
	const char *path = getenv("PATH");
	if (policy->strict && settings->sandbox == SANDBOX_OFF)
		return error_set(error, ERR_DENIED,
		                 "`sandbox = false` is not allowed on this node, which has the option sandbox-strict");
	if (policy->strict && settings->user.size != 0 && !allows_user(policy, settings->user))
		return error_set(error, ERR_DENIED,
		                 "this node does not allow the user \"%.*s\"; see its option sandbox-user",
		                 SLICE_ARGS(settings->user));
	if (!is_sandboxed(policy, settings)) {
		*ret_request = (struct isolation_request){.user = settings->user};
		return 0;
	}
	*ret_request = (struct isolation_request){
		.user = settings->user.size == 0 && geteuid() == 0 ? default_user(policy) : settings->user,
		.sandbox = true,
		.search = slice_of(path != NULL ? path : DEFAULT_PATH),
		.read_only = {settings->read_only, settings->read_only_count},
		.writable = {settings->writable, settings->writable_count},
		.hidden = policy->hidden,
		.restricted = policy->strict,
		.allowed_read_only = policy->read_only,
		.allowed_writable = policy->writable,
	};
	return 0;
}

int isolation_wrap_step(const struct isolation_policy *policy, const struct isolation_settings *settings,
                        const char *const **argv, struct arena *arena, struct error *error)
{
	struct isolation_request request;
	if (!isolation_applies(policy, settings))
		return 0;
	int code = isolation_plan(policy, settings, &request, error);
	if (code == 0)
		*argv = isolation_wrap(&request, *argv, arena);
	return code;
}

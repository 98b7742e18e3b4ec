/* See isolation_policy.h. */
#include "executor/calls/isolation_policy.h"

#include "process/unix_user.h"
#include "sandbox/process_table.h"
#include "sandbox/words.h"

#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_PATH "/usr/local/bin:/usr/bin:/bin"

static bool is_sandboxed(const struct isolation_policy *policy, const struct isolation_settings *settings)
{
	return policy->strict || isolation_asks_for_sandbox(settings) ||
	       (policy->sandbox && settings->sandbox == SANDBOX_UNSET && !settings->trusted);
}

static bool is_of_writer(const struct isolation_policy *policy, const struct isolation_settings *settings)
{
	return policy->distrusts && settings->registrar == REGISTRAR_WRITER;
}

/* Such work gets the /tmp of its namespace and a process table of its own, unless it is trusted or has a sandbox. */
static bool is_separated(const struct isolation_policy *policy, const struct isolation_settings *settings)
{
	return settings->namespace.size != 0 && !settings->is_of_person && policy->tmp_parent.size != 0;
}

/* What the work is kept from if it has no sandbox. */
static enum isolation_hiding hiding_of(const struct isolation_policy *policy, const struct isolation_settings *settings)
{
	if (!policy->distrusts || policy->obstacle != NULL || settings->registrar == REGISTRAR_UNRECORDED ||
	    settings->trusted)
		return HIDING_NONE;
	bool stays_root = geteuid() == 0 && policy->user_count == 0 && settings->registrar == REGISTRAR_ADMIN &&
	                  (settings->user.size == 0 || slice_is(settings->user, "root"));
	return stays_root ? HIDING_PATHS : HIDING_ALL;
}

bool isolation_is_requested(const struct isolation_policy *policy, const struct isolation_settings *settings)
{
	return settings->user.size != 0 || is_sandboxed(policy, settings);
}

bool isolation_applies(const struct isolation_policy *policy, const struct isolation_settings *settings)
{
	return isolation_is_requested(policy, settings) || hiding_of(policy, settings) != HIDING_NONE ||
	       is_of_writer(policy, settings);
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

void isolation_look_up_owner(struct isolation_policy *policy)
{
	struct arena arena = {0};
	struct unix_user user;
	if (geteuid() == 0 && unix_user_find(arena_string(&arena, default_user(policy)), &arena, &user))
		policy->work_owner = (struct isolation_owner){user.uid, user.gid};
	arena_finish(&arena);
}

bool isolation_find_owner(const struct isolation_policy *policy, const struct isolation_settings *settings,
                          struct isolation_owner *ret_owner)
{
	bool switches = geteuid() == 0 && hiding_of(policy, settings) == HIDING_ALL;
	*ret_owner = switches ? policy->work_owner : (struct isolation_owner){(uid_t)-1, (gid_t)-1};
	return !isolation_is_requested(policy, settings) && ret_owner->uid != 0;
}

bool isolation_allows_writer(const struct isolation_policy *policy, struct slice user)
{
	return !policy->distrusts || geteuid() != 0 || allows_user(policy, user) || slice_is(user, "nobody");
}

_Static_assert(CONTAINER_MOUNTS_MAX == ISOLATION_MOUNTS_MAX && CONTAINER_ULIMITS == ISOLATION_ULIMITS,
               "a request holds them all");

static void plan_container(const struct container_settings *container, struct arena *arena,
                           struct isolation_request *request)
{
	static const enum isolation_source sources[] = {[MOUNT_FROM_HOST] = ISOLATION_FROM_HOST,
	                                                [MOUNT_FROM_FILES] = ISOLATION_FROM_WORK,
	                                                [MOUNT_FROM_MEMORY] = ISOLATION_FROM_MEMORY};
	struct slice *texts = arena_alloc(arena, 2 * (size_t)(container->mount_count + container->sysctl_count) *
	                                                 sizeof *texts);
	struct slice *targets = texts + container->mount_count;
	struct slice *names = targets + container->mount_count;
	struct slice *values = names + container->sysctl_count;
	for (uint32_t i = 0; i < container->mount_count; i++) {
		const struct container_mount *mount = &container->mounts[i];
		texts[i] = mount->source;
		targets[i] = mount->target;
		request->mounts[i] = (struct isolation_mount){sources[mount->from], !mount->read_only, mount->size,
		                                              mount->create};
	}
	for (uint32_t i = 0; i < container->sysctl_count; i++) {
		names[i] = container->sysctls[i].name;
		values[i] = container->sysctls[i].value;
	}
	for (uint32_t i = 0; i < container->ulimit_count; i++) {
		const struct container_ulimit *limit = &container->ulimits[i];
		request->ulimits[limit->resource] = (struct isolation_ulimit){true, limit->soft, limit->hard};
	}
	request->mount_sources = (struct isolation_paths){texts, container->mount_count};
	request->mount_targets = (struct isolation_paths){targets, container->mount_count};
	request->sysctl_names = (struct isolation_paths){names, container->sysctl_count};
	request->sysctl_values = (struct isolation_paths){values, container->sysctl_count};
	request->confinement = container->confinement;
	request->directory = container->directory;
	request->hosts = container->hosts;
}

static void plan_image(const struct isolation_policy *policy, const struct isolation_settings *settings,
                       struct arena *arena, struct isolation_request *request)
{
	static const struct slice nobody = {"nobody", sizeof "nobody" - 1};
	request->user = settings->user;
	request->image = images_path(policy->images, &settings->image, arena);
	request->image_stop_signal = !settings->image.own_stop_signal;
	request->image_root = policy->image_root;
	plan_container(&settings->container, arena, request);
	request->runtime = policy->runtime;
	request->process_one = settings->init != INIT_OURS;
	request->needs_process_one = settings->init == INIT_NEVER;
	request->root_limited = settings->root_disk != 0;
	request->allowed_users = policy->user_count != 0 ? (struct isolation_paths){policy->users, policy->user_count}
	                                                 : (struct isolation_paths){&nobody, 1};
}

#define LOOSENS(type, name, refusal) ((refusal)[0] != '\0' && container->confinement.name != 0) ||
#define REFUSAL(type, name, refusal) refusal

static int check_writer(const struct isolation_policy *policy, const struct isolation_settings *settings,
                        struct error *error)
{
	const struct container_settings *container = &settings->container;
	if (settings->trusted)
		return error_set(error, ERR_DENIED, "only `admin` can set the `env` of a trusted process in `with`");
	if (policy->obstacle != NULL && !is_sandboxed(policy, settings))
		return error_set(error, ERR_DENIED,
		                 "this node cannot isolate work (%s), so it runs only what `admin` has registered; "
		                 "allow namespaces, or set its option trust-all",
		                 policy->obstacle);
	if (process_table_failure() != nullptr && is_separated(policy, settings) && !is_sandboxed(policy, settings))
		return error_set(error, ERR_DENIED, "%s", process_table_failure());
	if (settings->image.name.size == 0 && settings->user.size != 0 && !settings->is_of_person &&
	    !isolation_allows_writer(policy, settings->user))
		return error_set(error, ERR_DENIED,
		                 "this node allows the user \"%.*s\" only in what `admin` has registered; see its "
		                 "option sandbox-user",
		                 SLICE_ARGS(settings->user));
	if (geteuid() == 0 && (CONFINEMENT_SETTINGS(LOOSENS) false))
		return error_set(error, ERR_DENIED,
		                 "this node runs as root, so it allows no %sunless `admin` has registered the job",
		                 CONFINEMENT_SETTINGS(REFUSAL));
	return 0;
}

/* These are the limits of a personal job that a personal token has submitted. */
static int check_person(const struct isolation_policy *policy, struct slice person, struct error *error)
{
	struct arena arena = {0};
	struct unix_user user;
	bool is_root = unix_user_find(arena_string(&arena, person), &arena, &user) && user.uid == 0;
	arena_finish(&arena);
	if (geteuid() == 0 && !policy->strict && !is_root)
		return 0;
	return error_set(
		error, ERR_DENIED,
		"a person's step cannot run as root, and needs a node that runs as root without sandbox-strict");
}

static struct isolation_paths hidden_from(const struct isolation_policy *policy,
                                          const struct isolation_settings *settings)
{
	return settings->registrar == REGISTRAR_UNRECORDED
	               ? (struct isolation_paths){policy->hidden.all, policy->unrecorded_hidden}
	               : policy->hidden;
}

void isolation_choose_temporary(const struct isolation_policy *policy, const struct isolation_settings *settings,
                                struct arena *arena, struct isolation_request *request)
{
	if (!is_separated(policy, settings))
		return;
	request->own_tmp = slice_of(
		text_format(arena, "%s/%.*s", policy->tmp_parent.data, SLICE_ARGS(settings->namespace)));
	request->own_shm = slice_of(
		text_format(arena, "%s/%.*s", policy->shm_parent.data, SLICE_ARGS(settings->namespace)));
	request->read_only = (struct isolation_paths){settings->read_only, settings->read_only_count};
	request->writable = (struct isolation_paths){settings->writable, settings->writable_count};
}

int isolation_choose(const struct isolation_policy *policy, const struct isolation_settings *settings,
                     struct arena *arena, struct isolation_request *ret_request, struct error *error)
{
	const char *path = getenv("PATH");
	const struct container_settings *container = &settings->container;
	bool image = settings->image.name.size != 0;
	if (image && (policy->images == NULL || image_hash(&settings->image).size == 0))
		return error_set(error, ERR_DENIED, "only a node can run a process that has an `image`");
	if (policy->strict && (settings->sandbox == SANDBOX_OFF || settings->trusted))
		return error_set(error, ERR_DENIED,
		                 "`%s` is not allowed on this node, which has the option sandbox-strict",
		                 settings->trusted ? "trusted = true" : "sandbox = false");
	if (policy->strict && !image && settings->user.size != 0 && !allows_user(policy, settings->user))
		return error_set(error, ERR_DENIED,
		                 "this node does not allow the user \"%.*s\"; see its option sandbox-user",
		                 SLICE_ARGS(settings->user));
	if (policy->strict && (CONFINEMENT_SETTINGS(LOOSENS) container->ulimit_count + container->sysctl_count != 0))
		return error_set(error, ERR_DENIED,
		                 "this node has the option sandbox-strict, which allows no %s`ulimits` or `sysctls`",
		                 CONFINEMENT_SETTINGS(REFUSAL));
	if (settings->is_of_person && check_person(policy, settings->user, error) != 0)
		return ERR_DENIED;
	if (is_of_writer(policy, settings) && check_writer(policy, settings, error) != 0)
		return ERR_DENIED;
	if (!is_sandboxed(policy, settings)) {
		enum isolation_hiding hiding = hiding_of(policy, settings);
		bool has_work_user = hiding == HIDING_ALL && settings->user.size == 0 && geteuid() == 0;
		*ret_request = (struct isolation_request){.user = has_work_user ? default_user(policy) : settings->user,
		                                          .hiding = hiding};
		if (hiding != HIDING_NONE)
			ret_request->hidden = policy->hidden;
		if (hiding != HIDING_NONE && process_table_failure() == nullptr)
			isolation_choose_temporary(policy, settings, arena, ret_request);
		return 0;
	}
	*ret_request = (struct isolation_request){
		.user = settings->user.size == 0 && geteuid() == 0 ? default_user(policy) : settings->user,
		.sandbox = true,
		.search = slice_of(path != NULL ? path : DEFAULT_PATH),
		.read_only = {settings->read_only, settings->read_only_count},
		.writable = {settings->writable, settings->writable_count},
		.hidden = hidden_from(policy, settings),
		.restricted = policy->strict,
		/* Only in an image can a writer's work be root, whom no permission of the host stops. */
		.limits_paths = image && is_of_writer(policy, settings) && geteuid() == 0,
		.allowed_read_only = policy->read_only,
		.allowed_writable = policy->writable,
	};
	if (image)
		plan_image(policy, settings, arena, ret_request);
	return 0;
}

int isolation_choose_step(const struct isolation_policy *policy, const struct isolation_settings *settings,
                          bool has_files, struct arena *arena, struct isolation_request **ret_request,
                          struct error *error)
{
	if (!isolation_applies(policy, settings))
		return 0;
	struct isolation_request *request = arena_alloc(arena, sizeof *request);
	int code = isolation_choose(policy, settings, arena, request, error);
	request->image_directory = !has_files;
	if (code == 0)
		*ret_request = request;
	return code;
}

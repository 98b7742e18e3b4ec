/* The commands for the cluster's logins to registries. A login is an ordinary secret, whose name the leader derives from
 * the registry's host (workflow/image_name.h). */
#include "ask.h"

#include "base/memory.h"
#include "workflow/image_name.h"
#include "workflow/version.h"

/* Returns the name of the secret, or prints an error and returns NULL. */
static char *secret_of(const struct arguments *arguments)
{
	char registry[IMAGE_PART_SIZE];
	const char *host = arguments->value_count > 0 ? arguments->values[0] : IMAGE_DEFAULT_REGISTRY;
	if (image_registry_parse(slice_of(host), registry))
		return image_login_secret(registry);
	fprintf(stderr,
	        "clusterctl: \"%s\" is not a registry; give the host with which the names of its images start, "
	        "such as ghcr.io or registry.example.com:5000\n",
	        host);
	return NULL;
}

/* A node of an earlier release would store the secret, and not use it. */
static int check_version(struct context *context)
{
	struct reply reply;
	struct slice value;
	long long version;
	int code = ask(context, REQUEST(status, Status, NO_FIELDS), &reply);
	if (code != 0)
		return code;
	if (json_check(reply.payload, NULL) == 0 && json_member(reply.payload, SLICE("machine_version"), &value) &&
	    json_integer(value, 1, FEATURE_REGISTRY_LOGINS - 1, &version) == 0)
		fprintf(stderr, "clusterctl: warning: only nodes of release 0.5 or later use the login; until all "
		                "are upgraded, set `image_secret`\n");
	reply_finish(&reply);
	return EXIT_DONE;
}

int run_registry_login(struct context *context, const struct arguments *arguments)
{
	const char *user = flag_value(arguments, "--username");
	if (user == NULL || user[0] == '\0' || strchr(user, ':') != NULL) {
		fprintf(stderr, "clusterctl: a login needs --username, with a name that has no colon\n");
		return EXIT_USAGE;
	}
	char *secret = secret_of(arguments);
	int code = secret != NULL ? check_version(context) : EXIT_USAGE;
	if (code == EXIT_DONE)
		code = put_secret_from_input(context, secret, user);
	mem_free(secret);
	return code;
}

int run_registry_logout(struct context *context, const struct arguments *arguments)
{
	const char *secret = secret_of(arguments);
	if (secret == NULL)
		return EXIT_USAGE;
	int code = run_secret_delete(context, &(struct arguments){.values = &secret, .value_count = 1});
	mem_free((char *)(uintptr_t)secret);
	return code;
}

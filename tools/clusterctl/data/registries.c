/* The commands for the cluster's logins to registries. A login is an ordinary secret, whose name the leader derives from
 * the registry's host (workflow/jobs/image_name.h). */
#include "ask.h"

#include "base/memory.h"
#include "records/version.h"
#include "workflow/jobs/image_name.h"

/* Returns the name of the secret, or prints an error and returns NULL. */
static char *secret_of(const struct arguments *arguments)
{
	char registry[IMAGE_PART_SIZE];
	const char *host = arguments->value_count > 0 ? arguments->values[0] : IMAGE_DEFAULT_REGISTRY;
	if (image_registry_parse(slice_of(host), registry))
		return image_login_secret(registry);
	print_error("\"%s\" is not a registry; give the host with which the names of its images start, such as ghcr.io "
	            "or registry.example.com:5000",
	            host);
	return NULL;
}

/* The leader asks for an image that need not exist, because a registry checks the login first. */
static void try_login(struct context *context, const char *host)
{
	char *name = mem_format("%s/clusterd/login", host);
	int code = try_ask(context, REQUEST(describe_image, DescribeImage, .name = name), NULL);
	const char *text = code != 0 ? client_whole_text(context->client, &context->error) : "";
	enum error_reason reason = code == 0 ? REASON_NONE : context->error.reason;
	if (reason == REASON_WRONG_LOGIN)
		print_error("warning: the login is stored, but %s says that " IMAGE_WRONG_LOGIN "; log in again", host);
	else if (code != 0 && reason != REASON_NO_IMAGE)
		print_error("warning: the login is stored, but could not be confirmed: %s", text);
	mem_free(name);
}

int run_registry_login(struct context *context, const struct arguments *arguments)
{
	const char *user = flag_value(arguments, "--username");
	if (user == NULL || user[0] == '\0' || strchr(user, ':') != NULL)
		return FAIL_WITH(EXIT_USAGE, "a login needs --username, with a name that has no colon");
	char *secret = secret_of(arguments);
	int code = secret != NULL ? put_secret_from_input(context, secret, user) : EXIT_USAGE;
	if (code == EXIT_DONE)
		try_login(context, arguments->value_count > 0 ? arguments->values[0] : IMAGE_DEFAULT_REGISTRY);
	mem_free(secret);
	return code;
}

int run_registry_logout(struct context *context, const struct arguments *arguments)
{
	char *secret = secret_of(arguments);
	if (secret == NULL)
		return EXIT_USAGE;
	int code = call_command(context, "secret delete", (const char *[]){secret, NULL}, NULL);
	mem_free(secret);
	return code;
}

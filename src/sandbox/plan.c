/* Plans the command line, the environment, the directory and the stop signal of an isolated command. See plan.h. */
#include "sandbox/plan.h"

#include "records/root_daemon.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DEFAULT_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

void plan_fail(struct plan_failure *failure, int number, const char *format, ...)
{
	va_list args;
	if (failure->text[0] != '\0')
		return;
	failure->number = number;
	va_start(args, format);
	vsnprintf(failure->text, sizeof failure->text, format, args);
	va_end(args);
}

static void add_all(struct words *words, const struct words *more)
{
	for (size_t i = 0; i < more->count; i++)
		words_add(words, more->all[i], NULL);
}

static char *const *plan_entry_point(const struct plan_input *input, struct plan_failure *failure)
{
	const struct words *entry_point = &input->image->entry_point;
	struct words words = {.arena = input->view->arena};
	/* One empty word is how an image removes the entry point of its base. */
	if (entry_point->count != 1 || entry_point->all[0][0] != '\0')
		add_all(&words, entry_point);
	if (input->argv[0] == NULL)
		add_all(&words, &input->image->command);
	for (char *const *word = input->argv; *word != NULL; word++)
		words_add(&words, *word, NULL);
	if (words.count == 0)
		plan_fail(failure, 0, "the image has no entry point or command; set `exec`");
	return words.all;
}

static bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

static void add_default(struct words *env, const char *variable)
{
	size_t size = strcspn(variable, "=") + 1;
	for (size_t i = 0; i < env->count; i++) {
		if (strncmp(env->all[i], variable, size) == 0)
			return;
	}
	words_add(env, variable, NULL);
}

char *const *plan_host_environment(const struct isolation_request *request, char *const *env, struct arena *arena)
{
	size_t count = 0;
	while (env[count] != NULL)
		count++;
	struct words kept = {arena, arena_alloc(arena, (count + 1) * sizeof *env), 0, count + 1};
	for (; *env != NULL; env++) {
		if (!starts_with(*env, ISOLATION_TEMPLATE_SECRET))
			kept.all[kept.count++] = *env;
	}
	if (request->user.size != 0) {
		add_default(&kept, text_format(arena, "USER=%s", request->user.data));
		add_default(&kept, text_format(arena, "LOGNAME=%s", request->user.data));
	}
	return kept.all;
}

static char *const *plan_environment(const struct plan_input *input)
{
	struct arena *arena = input->view->arena;
	const struct image_config *image = input->image;
	struct words env = {.arena = arena};
	if (image == NULL)
		return plan_host_environment(input->request, input->env, arena);
	for (char *const *variable = input->env; *variable != NULL; variable++) {
		if (!starts_with(*variable, ISOLATION_TEMPLATE_SECRET) &&
		    !starts_with(*variable, ISOLATION_IMAGE_SECRET "="))
			words_add(&env, *variable, NULL);
	}
	for (size_t i = image->env.count; i > 0; i--)
		add_default(&env, image->env.all[i - 1]);
	add_default(&env, DEFAULT_PATH);
	add_default(&env, text_format(arena, "HOME=%s", image->home));
	/* Some servers listen on this name alone. Only in a cluster network do their clients arrive there. */
	if (input->request->allocation != 0)
		add_default(&env, text_format(arena, "HOSTNAME=%s", input->request->host_name.data));
	for (size_t i = 0; i < env.count; i++) {
		if (strcmp(env.all[i], "HOME=") == 0)
			env.all[i] = text_format(arena, "HOME=%s", image->home);
	}
	return env.all;
}

/* Takes "SIGQUIT", "QUIT", "3" or "SIGRTMIN+3". Returns 0 for anything else. */
static int parse_signal(const char *name)
{
	char *end;
	name += strncasecmp(name, "SIG", 3) == 0 ? 3 : 0;
	for (int i = 1; i < SIGRTMIN; i++) {
		if (sigabbrev_np(i) != NULL && strcasecmp(sigabbrev_np(i), name) == 0)
			return i;
	}
	int first = strncasecmp(name, "RTMIN+", 6) == 0 ? SIGRTMIN : 0;
	const char *digits = first != 0 ? name + 6 : name;
	long number = strtol(digits, &end, 10);
	return digits[0] >= '0' && digits[0] <= '9' && *end == '\0' && number < NSIG - first ? first + (int)number : 0;
}

static void plan_image(const struct plan_input *input, struct launch_plan *plan, struct plan_failure *failure)
{
	const struct isolation_request *request = input->request;
	const struct image_config *image = input->image;
	if (request->entry_point)
		plan->argv = plan_entry_point(input, failure);
	if (request->image_directory) {
		plan->directory = request->directory.size != 0  ? request->directory.data
		                  : image->directory[0] != '\0' ? image->directory
		                                                : "/";
		plan->image_directory = view_follow(input->view, image->root, plan->directory);
		if (plan->image_directory == NULL)
			plan_fail(failure, 0, "the links to %s form a loop in the image", plan->directory);
	}
	if (request->image_stop_signal && image->stop_signal[0] != '\0') {
		plan->stop_signal = parse_signal(image->stop_signal);
		if (plan->stop_signal == 0)
			plan_fail(failure, 0, "the image's stop signal \"%s\" is unknown; set `stop_signal`",
			          image->stop_signal);
	}
}

bool sysctl_is_of_network(struct slice name)
{
	return starts_with(name.data, "net.");
}

/* bubblewrap cannot report how a process 1 has ended, and keeps the changes to a root in memory. */
static void plan_container(const struct plan_input *input, struct launch_plan *plan, struct plan_failure *failure)
{
	const struct isolation_request *request = input->request;
	const char *hint = input->account->switches ? "" : ROOT_DAEMON_HINT;
	if (!input->has_runtime && (request->needs_process_one || request->root_limited))
		plan_fail(failure, 0,
		          "`%s` needs a root daemon with runc, but this node runs images under bubblewrap%s",
		          request->needs_process_one ? "init = false" : "root_disk", hint);
	for (size_t i = 0; i < request->sysctl_names.count; i++) {
		bool of_network = sysctl_is_of_network(request->sysctl_names.all[i]);
		if (of_network ? !request->network : !input->has_runtime)
			plan_fail(failure, 0, "the sysctl %s needs %s%s", request->sysctl_names.all[i].data,
			          of_network ? "a network of the task's own" : "a root daemon with runc",
			          of_network ? "" : hint);
	}
	if (request->beside == 0 && request->confinement.added_capabilities != 0 &&
	    (!input->account->switches || input->account->uid != 0))
		plan_fail(failure, 0,
		          "`capabilities` can be added only to a task that runs as root, under a root daemon%s", hint);
	/* The exit of process 1 would kill the writers of a step's outputs. */
	plan->process_one = input->has_runtime && request->process_one && request->outputs.size == 0;
	if (input->has_runtime && request->network && request->host_name.size != 0)
		plan->host_name = request->host_name.data;
}

bool plan_make(const struct plan_input *input, struct launch_plan *ret_plan, struct plan_failure *ret_failure)
{
	struct plan_failure failure = {0};
	struct launch_plan plan = {.account = input->account,
	                           .argv = input->argv,
	                           .env = plan_environment(input),
	                           .directory = input->directory,
	                           .signal_alone = input->request->signal_alone};
	if (input->image != NULL) {
		plan_image(input, &plan, &failure);
		plan_container(input, &plan, &failure);
	}
	if (input->request->sandbox && input->request->beside == 0)
		plan_mounts(input, &plan, &failure);
	if (failure.text[0] != '\0')
		*ret_failure = failure;
	else
		*ret_plan = plan;
	return failure.text[0] == '\0';
}

/* See options.h. */
#include "options.h"

#include "jobs/variable_options.h"
#include "steps_token.h"

#include "apps/deploy.h"
#include "base/duration.h"
#include "base/memory.h"
#include "records/name_patterns.h"
#include "workflow/jobs/image.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#define DIGITS "0123456789"

bool options_job_name(const struct arguments *arguments, struct buffer *ret_name)
{
	char directory[PATH_MAX];
	const char *given = flag_value(arguments, "--name");
	const char *base = given == NULL && getcwd(directory, sizeof directory) != NULL ? strrchr(directory, '/') + 1
	                                                                                : "";
	for (const char *at = base; *at != '\0'; at++)
		buffer_append_char(ret_name, strchr("-. ", *at) != NULL ? '_' : *at);
	buffer_append_string(ret_name, given != NULL ? given : "");
	const char *name = buffer_string(ret_name);
	if (is_identifier(slice_of(name)) && name[0] != '_')
		return true;
	return FAIL_WITH(false, "%s; it must be a letter, then letters, digits and _",
	                 given != NULL ? "--name is not a valid name for a job"
	                               : "the name of this directory cannot be that of a job, so give one with --name");
}

const char *options_archive(const struct arguments *arguments)
{
	const char *image = flag_value(arguments, "--image");
	return image != NULL ? image_archive_path(slice_of(image)).data : NULL;
}

/* A .flow file can name only an archive below its own directory. Any other goes by the last part of its path. */
static bool read_image(const struct arguments *arguments, struct arena *arena, struct deployment *deployment)
{
	const char *image = flag_value(arguments, "--image");
	const char *archive = options_archive(arguments);
	const char *slash = archive != NULL ? strrchr(archive, '/') : NULL;
	if (image == NULL)
		return true;
	if (archive != NULL && access(archive, R_OK) != 0)
		return FAIL_WITH(false, "--image: cannot read %s: %s", archive, strerror(errno));
	bool renames = slash != NULL && !image_name_is_valid(slice_of(image));
	char *name = mem_format("%.*s%s", renames ? (int)(archive - image) : 0, image, renames ? slash + 1 : image);
	deployment->image = arena_string(arena, slice_of(name));
	mem_free(name);
	if (!image_name_is_valid(slice_of(deployment->image)))
		return FAIL_WITH(false,
		                 "--image must be a name such as postgres:17, or a tar file as in oci-archive:web.tar");
	if (renames && flag_given(arguments, "--print"))
		print_error("the job expects %s, or a link to it, beside its .flow file", archive);
	return check_text(deployment->image, "--image");
}

static bool read_count(const char *count, struct arena *arena, struct deployment *deployment)
{
	size_t low = strspn(count, DIGITS);
	const char *high = strncmp(count + low, "..", 2) == 0 ? count + low + 2 : "";
	deployment->count = arena_string(arena, (struct slice){count, low});
	deployment->count_max = high[0] != '\0' && high[strspn(high, DIGITS)] == '\0' ? high : NULL;
	return (low > 0 && (count[low] == '\0' || deployment->count_max != NULL)) ||
	       FAIL_WITH(false, "--count must be a number, or a range such as 0..8");
}

/* Sets the entry of `secrets` for --token-env, if that is given. */
static bool read_token(const struct arguments *arguments, const char *job, struct buffer *entry)
{
	const char *variable = flag_value(arguments, "--token-env");
	const char *patterns = flag_value(arguments, "--workflows");
	char secret[TOKEN_NAME_MAX + 1];
	if (variable == NULL)
		return true;
	if (patterns == NULL || patterns[0] == '\0')
		return FAIL_WITH(false, "--token-env needs --workflows, which says what the token can start");
	if (!is_identifier(slice_of(variable)))
		return FAIL_WITH(false, "--token-env must have only letters, digits and _");
	if (strcmp(variable, "CLUSTERD_TOKEN") == 0)
		return FAIL_WITH(
			false,
			"--token-env cannot be CLUSTERD_TOKEN, which the worker itself needs; choose another variable");
	steps_token_name(job, patterns, secret);
	buffer_format(entry, "%s=%s", variable, secret);
	return true;
}

static bool read_settings(const struct arguments *arguments, struct arena *arena, struct deployment *deployment)
{
	const char *move = deployment->move = flag_value(arguments, "--move");
	const char *prepare = deployment->prepare = flag_value(arguments, "--prepare");
	const char *patterns = deployment->workflows = flag_value(arguments, "--workflows");
	const char *count = flag_value(arguments, "--count");
	const char *idle = flag_value(arguments, "--idle");
	msec *time = idle != NULL ? arena_alloc(arena, sizeof *time) : NULL;
	deployment->idle = time;
	deployment->command = (struct deploy_texts){arguments->rest, (size_t)arguments->rest_count};
	if (move != NULL && strcmp(move, "automatic") != 0 && strcmp(move, "never") != 0)
		return FAIL_WITH(false, "--move must be automatic or never");
	if (!read_image(arguments, arena, deployment))
		return false;
	for (int i = 0; i < arguments->rest_count; i++) {
		if (!check_text(arguments->rest[i], "the command"))
			return false;
	}
	if ((prepare != NULL && !check_text(prepare, "--prepare")) ||
	    (count != NULL && !read_count(count, arena, deployment)))
		return false;
	if (idle != NULL && duration_parse(slice_of(idle), time) != 0)
		return FAIL_WITH(false, "--idle must be a duration, such as 90s or 5m");
	if (patterns != NULL && patterns[0] != '\0' && !name_patterns_valid(slice_of(patterns)))
		return FAIL_WITH(
			false, "--workflows must be names or patterns with commas between them, such as 'Mail,Cart*'");
	return options_read_pairs(arguments, "--env", "", arena, &deployment->env);
}

bool options_write_job(const struct arguments *arguments, const char *name, const struct pack *files,
                       struct buffer *out)
{
	struct arena arena = {0};
	struct buffer token = BUFFER_EMPTY;
	const char **paths = arena_alloc(&arena, (files->count + 1) * sizeof *paths);
	struct deployment deployment = {.name = name, .files.all = paths};
	for (size_t i = 0; i < files->count; i++) {
		if (files->entries[i]->kind == PACK_FILE || files->entries[i]->kind == PACK_LINK)
			paths[deployment.files.count++] = files->entries[i]->name;
	}
	bool valid = read_settings(arguments, &arena, &deployment) && read_token(arguments, name, &token) &&
	             options_read_pairs(arguments, "--secret", buffer_string(&token), &arena, &deployment.secrets);
	if (valid)
		deploy_write_job(&deployment, out);
	buffer_finish(&token);
	arena_finish(&arena);
	return valid;
}

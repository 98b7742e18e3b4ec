/* Translates options into the text of a .flow file. Every value is either quoted or checked to be a single word, so no
 * option can add a setting. */
#include "job_text.h"

#include "steps_token.h"

#include "base/duration.h"
#include "base/json.h"
#include "base/name_patterns.h"
#include "workflow/image.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#define DIGITS "0123456789"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_" DIGITS

static bool is_name(struct slice text)
{
	return text.size > 0 && strspn(text.data, NAME_CHARACTERS) >= text.size && strchr(DIGITS, text.data[0]) == NULL;
}

bool job_text_name(const struct arguments *arguments, struct buffer *ret_name)
{
	char directory[PATH_MAX];
	const char *given = flag_value(arguments, "--name");
	const char *base = given == NULL && getcwd(directory, sizeof directory) != NULL ? strrchr(directory, '/') + 1
	                                                                                : "";
	for (const char *at = base; *at != '\0'; at++)
		buffer_append_char(ret_name, strchr("-. ", *at) != NULL ? '_' : *at);
	buffer_append_string(ret_name, given != NULL ? given : "");
	const char *name = buffer_string(ret_name);
	if (is_name(slice_of(name)) && name[0] != '_')
		return true;
	fprintf(stderr, "clusterctl: %s; it must be a letter, then letters, digits and _\n",
	        given != NULL ? "--name is not a valid name for a job"
	                      : "the name of this directory cannot be that of a job, so give one with --name");
	return false;
}

static bool write_text(struct buffer *out, const char *text, const char *what)
{
	if (!check_text(text, what))
		return false;
	json_quote(out, slice_of(text));
	return true;
}

static bool write_option(const struct arguments *arguments, const char *option, struct buffer *out)
{
	const char *value = flag_value(arguments, option);
	if (value == NULL)
		return true;
	buffer_format(out, "  %s = ", option + strlen("--"));
	bool valid = write_text(out, value, option);
	buffer_append_char(out, '\n');
	return valid;
}

const char *job_text_archive(const struct arguments *arguments)
{
	const char *image = flag_value(arguments, "--image");
	return image != NULL ? image_archive_path(slice_of(image)).data : NULL;
}

/* A .flow file can name only an archive below its own directory. Any other goes by the last part of its path. */
static bool write_image(const struct arguments *arguments, struct buffer *out)
{
	const char *image = flag_value(arguments, "--image");
	const char *archive = job_text_archive(arguments);
	const char *slash = archive != NULL ? strrchr(archive, '/') : NULL;
	struct buffer name = BUFFER_EMPTY;
	if (image == NULL)
		return true;
	if (archive != NULL && access(archive, R_OK) != 0) {
		fprintf(stderr, "clusterctl: --image: cannot read %s: %s\n", archive, strerror(errno));
		return false;
	}
	bool renames = slash != NULL && !image_name_is_valid(slice_of(image));
	buffer_format(&name, "%.*s%s", renames ? (int)(archive - image) : 0, image, renames ? slash + 1 : image);
	bool valid = image_name_is_valid(buffer_slice(&name));
	if (!valid)
		fprintf(stderr, "clusterctl: --image must be a name such as postgres:17, or a tar file as in "
		                "oci-archive:web.tar\n");
	else if (renames && flag_value(arguments, "--print") != NULL)
		fprintf(stderr, "clusterctl: the job expects %s, or a link to it, beside its .flow file\n", archive);
	buffer_append_string(out, "  image = ");
	valid = valid && write_text(out, buffer_string(&name), "--image");
	buffer_append_char(out, '\n');
	buffer_finish(&name);
	return valid;
}

static bool write_count(const char *count, struct buffer *out)
{
	int low = (int)strspn(count, DIGITS);
	const char *high = strncmp(count + low, "..", 2) == 0 ? count + low + 2 : "";
	if (low > 0 && count[low] == '\0') {
		buffer_format(out, "  count = %s\n", count);
	} else if (low > 0 && high[0] != '\0' && high[strspn(high, DIGITS)] == '\0') {
		buffer_format(out, "  count = {min: %.*s, max: %s}\n", low, count, high);
	} else {
		fprintf(stderr, "clusterctl: --count must be a number, or a range such as 0..8\n");
		return false;
	}
	return true;
}

static bool write_idle(const char *idle, struct buffer *out)
{
	msec time;
	if (duration_parse(slice_of(idle), &time) != 0) {
		fprintf(stderr, "clusterctl: --idle must be a duration, such as 90s or 5m\n");
		return false;
	}
	buffer_format(out, "  idle = %lldms\n", (long long)time);
	return true;
}

static bool write_move(const char *move, struct buffer *out)
{
	if (strcmp(move, "automatic") != 0 && strcmp(move, "never") != 0) {
		fprintf(stderr, "clusterctl: --move must be automatic or never\n");
		return false;
	}
	buffer_format(out, "  move = %s\n", move);
	return true;
}

static bool write_scope(const char *patterns, struct buffer *out)
{
	struct slice rest = slice_of(patterns);
	struct slice pattern;
	if (patterns[0] != '\0' && !name_patterns_valid(rest)) {
		fprintf(stderr, "clusterctl: --workflows must be names or patterns with commas between them, such as "
		                "'Mail,Cart*'\n");
		return false;
	}
	buffer_append_string(out, "  workflows = [");
	for (size_t i = 0; patterns[0] != '\0' && name_patterns_next(&rest, &pattern); i++) {
		buffer_append_string(out, i > 0 ? ", " : "");
		json_quote(out, pattern);
	}
	buffer_append_string(out, "]\n");
	return true;
}

/* Appends the entry of `secrets` for --token-env. */
static bool write_token(const struct arguments *arguments, const char *job, struct buffer *out)
{
	const char *variable = flag_value(arguments, "--token-env");
	const char *patterns = flag_value(arguments, "--workflows");
	char secret[TOKEN_NAME_MAX + 1];
	if (variable == NULL)
		return true;
	const char *fault = patterns == NULL || patterns[0] == '\0'
	                            ? "needs --workflows, which says what the token can start"
	                    : !is_name(slice_of(variable)) ? "must have only letters, digits and _"
	                    : strcmp(variable, "CLUSTERD_TOKEN") == 0
	                            ? "cannot be CLUSTERD_TOKEN, which the worker itself needs; choose another variable"
	                            : NULL;
	if (fault != NULL) {
		fprintf(stderr, "clusterctl: --token-env %s\n", fault);
		return false;
	}
	steps_token_name(job, patterns, secret);
	buffer_format(out, "\"%s\": \"%s\"", variable, secret);
	return true;
}

/* `first` is an entry that precedes those of the option, or empty. */
static bool write_pairs(const struct arguments *arguments, const char *option, const char *setting, struct slice first,
                        struct buffer *out)
{
	size_t count = first.size != 0;
	if (count != 0)
		buffer_format(out, "  %s = {%.*s", setting, SLICE_ARGS(first));
	for (const struct given_flag *each = arguments->given; each < arguments->given + arguments->given_count;
	     each++) {
		if (strcmp(each->flag->name, option) != 0)
			continue;
		struct slice name = {each->value, strcspn(each->value, "=")};
		if (!is_name(name) || each->value[name.size] != '=') {
			fprintf(stderr, "clusterctl: %s must be %s, where VARIABLE has letters, digits and _\n", option,
			        each->flag->argument);
			return false;
		}
		if (count++ == 0)
			buffer_format(out, "  %s = {", setting);
		buffer_format(out, "%s\"%.*s\": ", count > 1 ? ", " : "", SLICE_ARGS(name));
		if (!write_text(out, each->value + name.size + 1, option))
			return false;
	}
	buffer_append_string(out, count > 0 ? "}\n" : "");
	return true;
}

static bool write_command(const struct arguments *arguments, struct buffer *out)
{
	for (int i = 0; i < arguments->rest_count; i++) {
		buffer_append_string(out, i == 0 ? "  exec = [" : ", ");
		if (!write_text(out, arguments->rest[i], "the command"))
			return false;
	}
	buffer_append_string(out, arguments->rest_count > 0 ? "]\n" : "");
	return true;
}

static void write_files(const struct pack *files, struct buffer *out)
{
	size_t count = 0;
	for (size_t i = 0; i < files->count; i++) {
		if (files->entries[i]->kind != PACK_FILE && files->entries[i]->kind != PACK_LINK)
			continue;
		buffer_append_string(out, count++ == 0 ? "  files = [\n    " : ",\n    ");
		json_quote(out, slice_of(files->entries[i]->name));
	}
	buffer_append_string(out, count > 0 ? "\n  ]\n" : "");
}

bool job_text_write(const struct arguments *arguments, const char *name, const struct pack *files, struct buffer *out)
{
	struct buffer token = BUFFER_EMPTY;
	const char *scope = flag_value(arguments, "--workflows");
	const char *count = flag_value(arguments, "--count");
	const char *idle = flag_value(arguments, "--idle");
	buffer_format(out, "job %s {\n  type = worker\n", name);
	if (flag_value(arguments, "--move") != NULL && !write_move(flag_value(arguments, "--move"), out))
		return false;
	bool valid = write_image(arguments, out) && write_command(arguments, out) &&
	             write_option(arguments, "--prepare", out) && (count == NULL || write_count(count, out)) &&
	             (idle == NULL || write_idle(idle, out)) && (scope == NULL || write_scope(scope, out)) &&
	             write_pairs(arguments, "--env", "env", SLICE(""), out) && write_token(arguments, name, &token) &&
	             write_pairs(arguments, "--secret", "secrets", buffer_slice(&token), out);
	write_files(files, out);
	buffer_append_string(out, "}\n");
	buffer_finish(&token);
	return valid;
}

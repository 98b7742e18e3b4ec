/* The key of a call: a hash of everything that the cluster knows to decide a step's result. Calls with equal keys may share
 * a result (coordinator/state/instances/reuse.h). Keys are stored, and servers compare them, so a change to what is hashed
 * needs a new version of the state machine. */
#ifndef CLUSTERD_WORKFLOW_STEP_KEY_H
#define CLUSTERD_WORKFLOW_STEP_KEY_H

#include "workflow/definitions/definition.h"

enum key_part {
	KEY_PART_ARGUMENTS,
	KEY_PART_SIGNATURE,
	KEY_PART_COMMAND,
	KEY_PART_ENVIRONMENT,
	KEY_PART_FILES,
	KEY_PART_IMAGE,
	KEY_PART_SECRETS,
	KEY_PART_SETTINGS,
	KEY_PART_COUNT
};

#define STEP_KEY_DIGITS 64
#define KEY_PART_DIGITS 12
#define PREPARE_HASH_DIGITS 32

struct step_key {
	char hash[STEP_KEY_DIGITS + 1]; /* SHA-256 */
	/* A short hash of each part, which only serves to say why a step runs again. The first one includes the names of the
	 * workflow and the process. */
	char parts[KEY_PART_COUNT * KEY_PART_DIGITS + 1];
	/* For a look-up: the hash under which release 0.8 stored the same bytes. Empty if that is `hash`. */
	char written_hash[STEP_KEY_DIGITS + 1];
};

struct step_key_input {
	struct slice workflow;
	const struct definition *process;
	struct slice args;
	enum word_form form;
	uint64_t secrets; /* a hash of the versions of step_secrets */
};

/* Returns false if the command cannot be evaluated. Such a step fails when it runs. */
bool step_key_compute(const struct step_key_input *input, struct step_key *ret_key);
/* Returns the hash that names the environment of a process with `prepare`, in the arena. It covers that command,
 * `files`, `env`, the image, the user and the sandbox, all of which are in the call's key too. */
const char *step_prepare_hash(const struct definition *process, struct slice args, enum word_form form,
                              struct arena *arena);
/* Turns a key into that of a result whose node has found that no word of the command names a file. */
void step_key_mark_checked(struct step_key *key);
/* Appends the names of the parts in which two keys differ, such as "command, attached files". */
void step_key_differences(struct slice parts, struct slice other_parts, struct buffer *out);
/* Appends the paths of the attached files that only one version of a process has, or whose contents differ. */
void step_changed_files(const struct definition *process, const struct definition *earlier, struct buffer *out);
struct secret_uses step_secrets(const struct definition *process); /* its own, or those of its job */

enum key_role {
	KEY_ROLE_UNKNOWN,
	KEY_ROLE_OWN_PART, /* its evaluated value is in the key */
	KEY_ROLE_SETTING,  /* it is in the part KEY_PART_SETTINGS */
	KEY_ROLE_LEFT_OUT, /* it does not change a result, or a job with it is never reused */
};
enum key_role step_key_role(const char *setting); /* of a process or a job */

/* These return why the calls of a process cannot be reused, or NULL if they can: with `cache`, and without it. */
const char *step_why_never_reused(const struct definition *process);
const char *step_why_not_resumed(const struct definition *process);

static inline bool step_has_keys(const struct definition *process)
{
	if (process->settings.cache == 0 && (process->argument_files.size == 0 || process->result_files.size == 0))
		return false;
	return (process->settings.cache != 0 ? step_why_never_reused(process) : step_why_not_resumed(process)) == NULL;
}

/* Whether a text in the arguments has an absolute path or a URL, whose content is not in the key. */
bool step_arguments_have_location(const struct definition *process, struct slice args);
/* Appends the first word that looks like a path on the host in the evaluated arguments of the command, or in its `env`.
 * With `checks_program`, the command's first word is examined last. Only the events `reused` in the logs of releases
 * 0.9 and 0.10 have this word. */
void step_find_host_path(const struct step_key_input *input, bool checks_program, struct buffer *out);

#endif

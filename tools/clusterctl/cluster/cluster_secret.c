/* `clusterctl cluster-secret`: the three steps of a rotation, each of which edits a local secret file, and the state of
 * the members. A step that could cut off a member or lose a stored value is first checked against the cluster. */
#include "ask.h"
#include "local_backups.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "net/secret_file.h"
#include "os/file.h"
#include "wire/crypto/keyring.h"
#include "queries/backups.h"
#include "queries/cluster.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define OBSTACLES_SHOWN 10
#define FORCED_TIMEOUT_MS 3000 /* --force also works without a cluster */

struct cluster_state {
	struct slice members; /* an array of objects */
	struct slice values;  /* rows of a key id and the number of values that are encrypted with it */
};

static int ask_state(struct context *context, struct cluster_state *ret_state)
{
	int code = ask_json(context, REQUEST(list_secret_keys, ListSecretKeys, NO_FIELDS), &ret_state->members);
	return code != 0 ? code : ask_json(context, SQL(VALUES_BY_SECRET), &ret_state->values);
}

static void print_state_json(const struct cluster_state *state)
{
	struct buffer text = BUFFER_EMPTY;
	struct buffer id = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_raw(&json, "members", state->members);
	json_begin_object(&json, "stored_values");
	JSON_EACH (row, state->values)
		json_write_raw(&json, json_text(json_at(row, 0), &id), json_at(row, 1));
	json_end_object(&json);
	json_end_object(&json);
	output_json(buffer_slice(&text), stdout);
	buffer_finish(&id);
	buffer_finish(&text);
}

int run_cluster_secret_status(struct context *context, const struct arguments *arguments)
{
	struct cluster_state state = {0};
	(void)arguments;
	int code = ask_state(context, &state);
	if (code != 0)
		return code;
	if (context->form == OUTPUT_TABLE) {
		output_objects(OUTPUT_TABLE, state.members, stdout);
		JSON_EACH (row, state.values)
			printf("Stored values encrypted with %s: %lld\n", json_keep(&context->arena, json_at(row, 0)),
			       cell_number(row, 1));
	} else {
		print_state_json(&state);
	}
	return EXIT_DONE;
}

/* --- checking a step ---------------------------------------------------------------------------------------------- */

static bool find_key(const struct keyring *keyring, struct slice id, size_t *ret_index)
{
	char text[KEYRING_ID_SIZE];
	for (size_t i = 0; i < keyring->count; i++) {
		keyring_format_id(keyring->keys[i].id, text);
		if (slice_is_any_case(id, text)) {
			*ret_index = i;
			return true;
		}
	}
	return false;
}

/* Why this member could not work with a node that has the edited file; false: it could. */
static bool member_obstacle(const struct keyring *keyring, struct slice member, struct arena *arena,
                            struct error *ret_obstacle)
{
	char in_use[KEYRING_ID_SIZE];
	struct slice uses = slice_of(json_keep(arena, json_get(member, "uses")));
	struct slice accepts = slice_of(json_keep(arena, json_get(member, "accepts")));
	size_t index = 0;
	keyring_format_id(keyring->keys[0].id, in_use);
	if (uses.size == 0)
		error_set(ret_obstacle, ERR_CONFLICT, "has not announced its secrets; start it or remove it");
	else if (memmem(accepts.data, accepts.size, in_use, strlen(in_use)) == NULL)
		error_set(ret_obstacle, ERR_CONFLICT, "does not accept %s; copy the current file to it", in_use);
	else if (!find_key(keyring, uses, &index))
		error_set(ret_obstacle, ERR_CONFLICT, "still uses %.*s; copy the current file to it", SLICE_ARGS(uses));
	else
		return false;
	return true;
}

static int check_step(struct context *context, const struct keyring *keyring, const char *path)
{
	struct cluster_state state = {0};
	struct error obstacle;
	size_t index = 0;
	size_t obstacles = 0;
	int code = ask_state(context, &state);
	if (code != 0)
		return code;
	JSON_EACH (member, state.members) {
		if (member_obstacle(keyring, member, &context->arena, &obstacle) && obstacles++ < OBSTACLES_SHOWN)
			print_error("member %s (%s) %s", json_keep(&context->arena, json_get(member, "name")),
			            json_keep(&context->arena, json_get(member, "state")), obstacle.text);
	}
	if (obstacles > OBSTACLES_SHOWN)
		print_error("and %zu more members", obstacles - OBSTACLES_SHOWN);
	JSON_EACH (row, state.values) {
		struct slice key = slice_of(json_keep(&context->arena, json_at(row, 0)));
		if (find_key(keyring, key, &index))
			continue;
		print_error("stored values are still encrypted with %.*s (%.*s in all); wait until the leader has "
		            "re-encrypted them",
		            SLICE_ARGS(key), SLICE_ARGS(json_at(row, 1)));
		obstacles++;
	}
	if (obstacles != 0)
		fprintf(stderr, "%s was not changed. Use --force to change it anyway.\n", path);
	return obstacles != 0 ? EXIT_FAILED : EXIT_DONE;
}

/* Appends the ids of the backups and automatic snapshots that may have values which only this secret opens. */
static int find_backups(struct context *context, const char *id, struct buffer *out)
{
	struct buffer rows = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	struct slice until, repository, earlier;
	size_t count = 0;
	int code = ask_row(context, SQL(SECRET_NEEDED_UNTIL, id), &until);
	if (code != EXIT_DONE || until.size == 0 ||
	    (code = ask_row(context, SQL(BACKUP_OBJECTS), &repository)) != EXIT_DONE ||
	    (code = ask_row(context, SQL(HAS_EARLIER_REPOSITORY), &earlier)) != EXIT_DONE)
		return code;
	if (earlier.size != 0)
		buffer_append_string(out, "\n  those in a repository that the cluster used earlier");
	json_begin_array(&json, NULL);
	JSON_EACH (row, slice_of(cell_text(context, repository, 0)))
		json_write_raw(&json, NULL, row);
	code = local_backups_list(context, &json);
	json_end_array(&json);
	JSON_EACH (row, buffer_slice(&rows)) {
		if (json_get_number(row, "time_ms") <= cell_number(until, 0) && count++ < OBSTACLES_SHOWN)
			buffer_format(out, "\n  %s (%s)", json_keep(&context->arena, json_get(row, "id")),
			              json_keep(&context->arena, json_get(row, "location")));
	}
	if (count > OBSTACLES_SHOWN)
		buffer_format(out, "\n  and %zu more", count - OBSTACLES_SHOWN);
	buffer_finish(&rows);
	return code;
}

static int check_backups(struct context *context, const char *path, const char *id, bool force)
{
	struct buffer backups = BUFFER_EMPTY;
	int code = need_client(context);
	if (code == EXIT_DONE && force)
		allow_time(context, FORCED_TIMEOUT_MS);
	if (code == EXIT_DONE)
		code = find_backups(context, id, &backups);
	if (backups.size != 0)
		print_error("without %s, the secrets and tokens in these backups may be unreadable:%s", id,
		            buffer_string(&backups));
	if (backups.size != 0 && !force) {
		fprintf(stderr,
		        "%s was not changed. Use --save FILE to keep the old secret, or --force to give it up.\n",
		        path);
		code = EXIT_FAILED;
	}
	if (force && code != EXIT_DONE)
		print_error("so the backups that need %s are unknown; it is removed anyway", id);
	buffer_finish(&backups);
	return force ? EXIT_DONE : code;
}

/* --- editing the file --------------------------------------------------------------------------------------------- */

static int load(const char *path, struct keyring *ret_keyring, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	*ret_keyring = (struct keyring){0};
	int code = secret_file_read(path, &text, error);
	if (code == 0 && keyring_parse(buffer_slice(&text), ret_keyring, error) != 0)
		code = error_prefix(error, "secret file %s", path);
	secret_file_forget(&text);
	return code;
}

static int save(const char *path, const struct keyring *keyring, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	keyring_format(keyring, &text);
	int code = secret_file_replace(path, buffer_slice(&text), error);
	secret_file_forget(&text);
	return code;
}

/* Never overwrites a file. A repeated command finds the secret there already. */
static int save_old_secret(const char *path, const char *id, const char *to, struct error *error)
{
	struct keyring keyring;
	struct stat of_path, of_copy;
	size_t index = 0;
	if (stat(to, &of_copy) == 0) {
		bool is_other = stat(path, &of_path) == 0 &&
		                (of_path.st_ino != of_copy.st_ino || of_path.st_dev != of_copy.st_dev);
		bool has_it = load(to, &keyring, error) == 0 && is_other && find_key(&keyring, slice_of(id), &index);
		keyring_finish(&keyring);
		return has_it ? 0 : error_set(error, ERR_EXISTS, "%s exists; give --save the name of a new file", to);
	}
	int code = load(path, &keyring, error);
	if (code == 0 && find_key(&keyring, slice_of(id), &index))
		keyring_use(&keyring, index);
	while (keyring.count > 1)
		keyring_remove(&keyring, 1);
	int file = code == 0 ? open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
	if (code == 0 && file < 0)
		code = error_set(error, ERR_IO, "cannot create %s: %s", to, strerror(errno));
	if (file >= 0)
		close(file);
	if (file >= 0 && (code = save(to, &keyring, error)) != 0)
		unlink(to);
	keyring_finish(&keyring);
	return code;
}

static int add_key(struct keyring *keyring, const char *from, struct error *error)
{
	struct keyring other = {0};
	struct buffer text = BUFFER_EMPTY;
	int code = from != NULL ? load(from, &other, error) : secret_file_generate(&text, error);
	if (code == 0)
		code = keyring_add(keyring, buffer_slice(from != NULL ? &other.keys[0].text : &text), error);
	keyring_finish(&other);
	secret_file_forget(&text);
	return code;
}

int run_cluster_secret_add(struct context *context, const struct arguments *arguments)
{
	const char *path = arguments->values[0];
	char id[KEYRING_ID_SIZE];
	struct keyring keyring;
	bool done = load(path, &keyring, &context->error) == 0 &&
	            add_key(&keyring, flag_value(arguments, "--from"), &context->error) == 0 &&
	            save(path, &keyring, &context->error) == 0;
	if (done)
		keyring_format_id(keyring.keys[keyring.count - 1].id, id);
	keyring_finish(&keyring);
	if (!done)
		return report(context);
	puts(id);
	return EXIT_DONE;
}

static int edit(struct keyring *keyring, const char *path, const char *id, bool remove, struct error *error)
{
	size_t index = 0;
	if (!find_key(keyring, slice_of(id), &index))
		return error_set(error, ERR_NOT_FOUND,
		                 "%s has no secret with this id; clusterctl cluster-secret status lists the ids", path);
	if (remove && index == 0)
		return error_set(error, ERR_CONFLICT,
		                 "secret %s is in use; first switch to another with cluster-secret use", id);
	if (remove)
		keyring_remove(keyring, index);
	else
		keyring_use(keyring, index);
	return 0;
}

static int run_step(struct context *context, const struct arguments *arguments, bool remove)
{
	const char *path = arguments->values[0];
	struct keyring keyring;
	int code = EXIT_DONE;
	if (load(path, &keyring, &context->error) != 0 ||
	    edit(&keyring, path, arguments->values[1], remove, &context->error) != 0)
		code = report(context);
	if (code == EXIT_DONE && !flag_given(arguments, "--force"))
		code = check_step(context, &keyring, path);
	const char *copy = remove ? flag_value(arguments, "--save") : NULL;
	if (code == EXIT_DONE && remove && copy == NULL)
		code = check_backups(context, path, arguments->values[1], flag_given(arguments, "--force"));
	if (code == EXIT_DONE && copy != NULL &&
	    save_old_secret(path, arguments->values[1], copy, &context->error) != 0)
		code = report(context);
	if (code == EXIT_DONE && save(path, &keyring, &context->error) != 0)
		code = report(context);
	keyring_finish(&keyring);
	return code;
}

int run_cluster_secret_use(struct context *context, const struct arguments *arguments)
{
	return run_step(context, arguments, false);
}

int run_cluster_secret_remove(struct context *context, const struct arguments *arguments)
{
	return run_step(context, arguments, true);
}

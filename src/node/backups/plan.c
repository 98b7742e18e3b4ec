/* See plan.h. Each job that mounts a volume says in its setting `backup` what it needs. A shared volume has several such
 * jobs but only one copy, so what one of them says must not silently take data from another. */
#include "node/backups/plan.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "workflow/jobs/job.h"

#include <stdio.h>
#include <stdlib.h>

/* In the order in which they give way to each other. */
enum need { NEED_SKIP, NEED_UNSTATED, NEED_LIVE, NEED_STOP, NEED_COMMAND };

struct user {
	const char *name;
	bool active;
	enum need need;
	const char *entry;      /* in its setting, as JSON */
	const char *allocation; /* of a running task that has the volume, or "" */
};

struct users {
	struct user *all;
	size_t count;
};

const char *backup_format_in(struct arena *arena, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	size_t size = (size_t)vsnprintf(NULL, 0, format, arguments) + 1;
	va_end(arguments);
	char *text = arena_alloc(arena, size);
	va_start(arguments, format);
	vsnprintf(text, size, format, arguments);
	va_end(arguments);
	return text;
}

const char *backup_text_in(struct arena *arena, struct slice value)
{
	enum json_kind kind = json_kind(value);
	return kind == JSON_STRING || kind == JSON_NULL ? json_keep(arena, value) : arena_string(arena, value);
}

const char *backup_member_in(struct arena *arena, struct slice object, const char *name)
{
	return backup_text_in(arena, json_get(object, name));
}

static struct users read_users(struct arena *arena, struct slice array)
{
	static const char *const methods[] = {"skip", "", "live", "stop", "command"};
	struct users users = {arena_alloc(arena, (json_count(array) + 1) * sizeof *users.all), 0};
	JSON_EACH (object, array) {
		struct user *user = &users.all[users.count++];
		*user = (struct user){.name = backup_member_in(arena, object, "name"),
		                      .active = strcmp(backup_member_in(arena, object, "active"), "1") == 0,
		                      .need = NEED_UNSTATED,
		                      .entry = backup_member_in(arena, object, "method"),
		                      .allocation = backup_member_in(arena, object, "allocation")};
		const char *method = backup_member_in(arena, slice_of(user->entry[0] != '\0' ? user->entry : "{}"),
		                                      "method");
		for (enum need need = NEED_SKIP; need <= NEED_COMMAND; need++)
			user->need = strcmp(method, methods[need]) == 0 ? need : user->need;
	}
	return users;
}

static bool runs(const struct user *user)
{
	return user->allocation[0] != '\0';
}

/* The job whose method is used, or NULL. One that runs comes first, and then one that is active. */
static const struct user *find_leader(struct users users)
{
	const struct user *best = NULL;
	for (const struct user *user = users.all; user < users.all + users.count; user++) {
		int order = best == NULL ? 1 : 2 * (runs(user) - runs(best)) + user->active - best->active;
		if (user->need >= NEED_LIVE && (order > 0 || (order == 0 && user->need > best->need)))
			best = user;
	}
	return best;
}

/* The output of a command replaces all files. If another job asks for something else, the files are the lesser loss. */
static void plan_command(struct arena *arena, struct users users, const struct user *leader, struct backup_plan *plan)
{
	for (const struct user *user = users.all; user < users.all + users.count; user++) {
		if (user->need == NEED_SKIP || strcmp(user->entry, leader->entry) == 0)
			continue;
		if (user->need != NEED_UNSTATED && user->active) {
			plan->conflicts = true;
			plan->doubt = backup_format_in(arena,
			                               "the `backup` methods of %s and %s conflict; "
			                               "give one of them `skip`, or its own volume",
			                               leader->name, user->name);
			return;
		}
		plan->doubt = backup_format_in(
			arena,
			"the copy has only the output of the command of %s, and may lack the files of %s; if "
			"that job needs none, give it the `backup` method `skip`",
			leader->name, user->name);
	}
	plan->method = BACKUP_COMMAND;
	plan->command = slice_of(leader->entry);
	plan->allocation = leader->allocation;
}

/* Every job that asks for a stop gets one. Any other that runs must have accepted a live copy. */
static void plan_files(struct arena *arena, struct users users, bool shared, struct backup_plan *plan)
{
	struct buffer stopped = BUFFER_EMPTY;
	struct json_writer json = {.out = &stopped};
	bool others_run = false;
	bool needs_rest = false;
	json_begin_array(&json, NULL);
	for (const struct user *user = users.all; user < users.all + users.count; user++) {
		needs_rest = needs_rest || user->need >= NEED_STOP;
		if (user->need == NEED_STOP) {
			plan->method = BACKUP_STOP;
			json_write_string(&json, NULL, user->name);
			continue;
		}
		others_run = others_run || runs(user);
		if (user->need == NEED_UNSTATED && runs(user))
			plan->doubt = backup_format_in(
				arena, "the job %s keeps running, and has no `backup` method for it", user->name);
	}
	json_end_array(&json);
	plan->stopped = arena_string(arena, buffer_slice(&stopped));
	plan->live = !needs_rest || others_run || (shared && plan->method == BACKUP_STOP);
	buffer_finish(&stopped);
}

static struct backup_plan plan_volume(struct arena *arena, const struct backup_volume *volume)
{
	struct backup_plan plan = {.method = BACKUP_FILES, .live = true, .stopped = "[]", .command = SLICE("{}")};
	struct users users = read_users(arena, slice_of(volume->users));
	const struct user *leader = find_leader(users);
	size_t skips = 0;
	for (size_t i = 0; i < users.count; i++) {
		skips += users.all[i].need == NEED_SKIP;
		plan.in_use = plan.in_use || users.all[i].active;
	}
	plan.any_replica = leader != NULL && json_get_bool(slice_of(leader->entry), "any_replica");
	if (skips > 0 && skips == users.count)
		plan.method = BACKUP_SKIP;
	else if (leader == NULL && !plan.in_use)
		plan.live = false; /* files that nobody writes need no method */
	else if (leader == NULL && skips > 0)
		plan.doubt = "it is only skipped if every job that mounts it says `skip`";
	else if (leader == NULL)
		plan.doubt = "no job has a `backup` method for it";
	else if (leader->need == NEED_COMMAND && runs(leader))
		plan_command(arena, users, leader, &plan);
	else
		plan_files(arena, users, strcmp(volume->job, SHARED_VOLUME_JOB) == 0, &plan);
	return plan;
}

size_t backup_plan_volumes(struct arena *arena, struct slice listing, struct backup_volume **ret_volumes)
{
	size_t count = 0;
	*ret_volumes = arena_alloc(arena, (json_count(listing) + 1) * sizeof **ret_volumes);
	JSON_EACH (row, listing) {
		struct backup_volume *volume = &(*ret_volumes)[count++];
		*volume = (struct backup_volume){.job = backup_member_in(arena, row, "job"),
		                                 .name = backup_member_in(arena, row, "name"),
		                                 .task = backup_member_in(arena, row, "task"),
		                                 .node = backup_member_in(arena, row, "node"),
		                                 .node_id = strtoull(backup_member_in(arena, row, "node_id"), NULL, 10),
		                                 .stamp = backup_member_in(arena, row, "stamp"),
		                                 .users = backup_member_in(arena, row, "users")};
		volume->label = backup_format_in(arena, "volume %s/%s of task %s", volume->job, volume->name,
		                                 volume->task);
		volume->plan = plan_volume(arena, volume);
	}
	return count;
}

const char *backup_plan_method(const struct backup_plan *plan)
{
	static const char *const names[] = {
		[BACKUP_FILES] = "live", [BACKUP_STOP] = "stop", [BACKUP_COMMAND] = "command", [BACKUP_SKIP] = "skip"};
	return plan->doubt != NULL && plan->method != BACKUP_COMMAND ? "" : names[plan->method];
}

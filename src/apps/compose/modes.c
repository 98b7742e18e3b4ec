/* Gives the files of a bind mount or config the permissions that they have on the client. */
#include "apps/compose/internal.h"

enum { OWNER_READS = 0400, OTHERS_READ = 04, OTHERS_WRITE = 02 };

/* A copy can have another owner than the original, and that owner must be able to read it. */
static unsigned mode_of(const struct compose_entry *entry)
{
	return (entry->mode & 0777) | OWNER_READS;
}

static unsigned most_common_mode(const struct compose_entries *entries)
{
	size_t counts[0777 + 1] = {0};
	unsigned best = 0644;
	for (size_t i = 0; i < entries->count; i++) {
		unsigned mode = mode_of(&entries->all[i]);
		if (!entries->all[i].is_directory && ++counts[mode] > counts[best])
			best = mode;
	}
	return best;
}

static bool runs_as_root(const struct service *service)
{
	const char *user = value_peek(service->value, "user")->text;
	user = user[0] != '\0' ? user : value_peek(service->image, "User")->text;
	size_t size = strcspn(user, ":");
	return size == 0 || slice_is((struct slice){user, size}, "0") || slice_is((struct slice){user, size}, "root");
}

/* Both differences matter to an entry point that starts as root and then becomes another user. */
static void warn_of_differences(struct service *service, struct value *from, const struct compose_entries *entries)
{
	const struct compose_entry *open = NULL;
	const struct compose_entry *private = NULL;
	for (size_t i = entries->count; i-- > 0;) {
		const struct compose_entry *entry = &entries->all[i];
		if (entry->is_directory && (entry->mode & OTHERS_WRITE) != 0)
			open = entry;
		if (!entry->is_directory && (entry->mode & OTHERS_READ) == 0 && entry->owner != 0)
			private = entry;
	}
	if (open != NULL)
		warn(service->translator, from,
		     "%s arrives with mode 755, like every directory, so only the service's user can write to it",
		     open->path);
	if (private != NULL && runs_as_root(service))
		warn(service->translator, from,
		     "%s has mode %03o and will belong to root; if another user must read it, set `user`",
		     private->path, mode_of(private));
}

void translate_modes(struct service *service, struct value *from, const struct compose_file *file, const char *name)
{
	struct arena *arena = service->translator->arena;
	const struct compose_world *world = &service->translator->input->world;
	const struct compose_entries entries = world->list(world->context, arena, file->source, &file->omitted);
	unsigned usual = most_common_mode(&entries);
	setting_put(service, "file_modes", name, "\"%03o\"", usual);
	for (const struct compose_entry *entry = entries.all; entry < entries.all + entries.count; entry++) {
		if (!entry->is_directory && mode_of(entry) != usual)
			setting_put(service, "file_modes",
			            compose_format(arena, "%s%s", name, entry->path + strlen(file->source)), "\"%03o\"",
			            mode_of(entry));
	}
	warn_of_differences(service, from, &entries);
}

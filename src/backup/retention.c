/* Decides which incomplete backups are kept. restic applies the retention to the complete ones, so that no incomplete one
 * displaces them. Here the same options are applied to the catalog and to each volume, among the backups that have it. */
#include "backup/backup.h"

#include <time.h>

/* An option keeps the newest backup of each of N periods. */
static const struct {
	const char *option;
	int length; /* of the start that the ids of one period share; 0: it is a week */
} periods[] = {{"--keep-last=", 16},
               {"--keep-hourly=", 11},
               {"--keep-daily=", 8},
               {"--keep-weekly=", 0},
               {"--keep-monthly=", 6}};

static bool has_content(const struct backup_snapshot *last, const struct backup_snapshot *end, const char *content)
{
	for (const struct backup_snapshot *part = last; part < end && backup_is_same(part, last); part++) {
		if (last->complete || strcmp(part->content, content) == 0)
			return true;
	}
	return false;
}

/* An unknown option keeps everything. */
static bool keeps(const struct backup_snapshots *snapshots, const struct backup_snapshot *part, const char *option)
{
	char previous[32] = "";
	size_t kind = 0;
	while (strstr(option, periods[kind].option) != option) {
		if (++kind == sizeof periods / sizeof *periods)
			return true;
	}
	long left = strtol(option + strlen(periods[kind].option), NULL, 10);
	for (const struct backup_snapshot *one = snapshots->all; one <= part && left != 0; one++) {
		char period[sizeof previous];
		struct tm start = {0};
		if (!one->is_last || strcmp(one->origin, part->origin) != 0 ||
		    !has_content(one, snapshots->all + snapshots->count, part->content))
			continue;
		snprintf(period, sizeof period, "%.*s", periods[kind].length, one->id);
		if (periods[kind].length == 0 && strptime(one->id, "%Y%m%d", &start) != NULL)
			strftime(period, sizeof period, "%G %V", &start);
		if (backup_is_same(one, part))
			return strcmp(period, previous) != 0;
		left -= strcmp(period, previous) != 0;
		memcpy(previous, period, sizeof period);
	}
	return false;
}

bool backup_is_retained(const struct backup_snapshots *snapshots, const struct backup_snapshot *last,
                        const char *const *keep)
{
	const struct backup_snapshot *end = snapshots->all + snapshots->count;
	for (const struct backup_snapshot *part = last; part < end && backup_is_same(part, last); part++) {
		for (const char *const *option = keep; *option != NULL; option++) {
			if (keeps(snapshots, part, *option))
				return true;
		}
	}
	return false;
}

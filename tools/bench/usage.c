/* Stores 15 days of samples of 200 jobs on a clock of its own, and prints the largest size of the files, in bytes, and
 * the CPU time of storing, as a percentage of those days. usage.sh runs it. */
#include "daemon/usage/usage_store.h"
#include "executor/tasks/volume_files.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#define JOBS 200
#define DAY_MS ((msec)86400000)
#define START_MS (20000 * DAY_MS)
#define LENGTH_MS (15 * DAY_MS) /* until both files of the week are full */

int main(int argc, char **argv)
{
	struct usage_store store = {.directory = argc == 2 ? argv[1] : NULL, .file_size_max = USAGE_FILE_SIZE_MAX};
	struct usage_series *table = NULL;
	struct error error = {.text = "give it an empty directory"};
	uint64_t largest = 0;
	uint64_t size = 0;
	for (int i = 0; i < JOBS; i++) {
		char name[32];
		snprintf(name, sizeof name, "project_service_%d", i);
		*usage_table_at(&table, name, 0) = (struct usage_point){1, 0, 15, 15, 150 << 20, 900 << 20, 12, 0};
	}
	for (msec now = START_MS; now < START_MS + LENGTH_MS; now += USAGE_STEP_MS) {
		for (struct usage_series *series = table; series != NULL; series = series->hh.next)
			series->points[0].time = now;
		if (argc != 2 || usage_store_add(&store, table, now, &error) != 0 ||
		    volume_measure(store.directory, &size, &error) != 0) {
			fprintf(stderr, "clusterd-bench-usage: %s\n", error.text);
			return 1;
		}
		largest = size > largest ? size : largest;
	}
	printf("%" PRIu64 " %.3f\n", largest, 100 * ((double)clock() / CLOCKS_PER_SEC) / ((double)LENGTH_MS / 1000));
	usage_table_finish(&table);
	return 0;
}

/* Generated programs must keep the versions, references, results and state sizes that release 0.1 gave them, because
 * running instances are rebuilt from their source. released.txt has one line for each seed: the digest of its trial, as
 * this program prints it when it is linked with the libraries of that release.
 *
 *   clusterd-property-released FILE    compare
 *   clusterd-property-released         print */
#include "trial.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SEEDS 500

int main(int argc, char **argv)
{
	FILE *recorded = argc > 1 ? fopen(argv[1], "r") : NULL;
	int different = 0;
	if (argc > 1 && recorded == NULL) {
		perror(argv[1]);
		return 2;
	}
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct choices choices;
		struct trial trial;
		char found[32];
		char expected[32];
		choices_init(&choices, seed);
		enum verdict verdict = trial_run(&trial, &choices, seed);
		snprintf(found, sizeof found, "%016" PRIx64 "\n", trial.digest);
		if (recorded == NULL) {
			fputs(found, stdout);
		} else if (fgets(expected, sizeof expected, recorded) == NULL || strcmp(found, expected) != 0 ||
		           verdict == VERDICT_WRONG) {
			printf("seed %" PRIu64 " differs from the release\n", seed);
			different++;
		}
		trial_finish(&trial);
		choices_finish(&choices);
	}
	if (recorded != NULL)
		fclose(recorded);
	return different == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

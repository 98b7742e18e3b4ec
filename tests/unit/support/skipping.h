/* Skips a case that this machine cannot run, and tells tools/test why. Include it after <cmocka.h>. */
#ifndef TESTS_SKIPPING_H
#define TESTS_SKIPPING_H

#define skip_because(reason)                            \
	do {                                            \
		print_message("skipped: %s\n", reason); \
		skip();                                 \
	} while (0)

#endif

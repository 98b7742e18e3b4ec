/* Long loops take a tenth of their rounds under AddressSanitizer, where each is slow. Other builds take all of them. */
#ifndef TESTS_ROUNDS_H
#define TESTS_ROUNDS_H

#ifdef __SANITIZE_ADDRESS__
#define ROUNDS_OF(count) ((count) / 10)
#else
#define ROUNDS_OF(count) (count)
#endif

#endif

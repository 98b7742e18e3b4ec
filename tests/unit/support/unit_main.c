/* The unit tests of a directory are one program, which runs the test that its argument names. The build renames the function
 * `main` of test_NAME.c to main_NAME, and exports it. */
#include <dlfcn.h>
#include <err.h>
#include <malloc.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	char symbol[100];
	int (*test)(void);
	if (argc != 2)
		errx(2, "usage: %s NAME", argv[0]);
	snprintf(symbol, sizeof symbol, "main_%s", argv[1]);
	*(void **)&test = dlsym(RTLD_DEFAULT, symbol);
	if (test == nullptr)
		errx(2, "there is no test %s", argv[1]);
	/* Each case would otherwise give its memory back, and the next one would fault it in again. */
	mallopt(M_MMAP_THRESHOLD, 32 << 20);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	return test();
}

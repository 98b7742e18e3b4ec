/* A node authorizes the SQL of an `app` token by its exact text, so it must still know each text that a released
 * clusterctl sends. To change a statement, add the new text and keep the old one.
 *   compat_statements released/RELEASE/statements.txt */
#include "queries/instance_statements.h"

#include <stdio.h>
#include <stdlib.h>

#define PARAMETERS_MAX 12

int main(int argc, char **argv)
{
	char *line = NULL;
	size_t capacity = 0;
	unsigned known = 0;
	unsigned refused = 0;
	FILE *file = argc == 2 ? fopen(argv[1], "re") : NULL;
	if (file == NULL)
		return 2;
	while (getline(&line, &capacity, file) > 0) {
		const char *parameters[PARAMETERS_MAX];
		size_t count = 0;
		char *rest = line;
		line[strcspn(line, "\n")] = '\0';
		const char *sql = strsep(&rest, "\t");
		while (rest != NULL && count < PARAMETERS_MAX)
			parameters[count++] = strsep(&rest, "\t");
		if (instance_statement_is_known(sql, parameters, count)) {
			known++;
		} else {
			printf("no longer authorized: %s\n", sql);
			refused++;
		}
	}
	free(line);
	fclose(file);
	printf("%u passed, %u failed\n", known, refused);
	return known == 0 || refused != 0;
}

/* Reads from a Dockerfile what its build uses besides its own text, and from a .dockerignore what it does not. Where
 * the syntax leaves any doubt, the answer is on the side of more inputs, or is that they are not known. */
#ifndef CLUSTERD_APPS_COMPOSE_DOCKERFILE_H
#define CLUSTERD_APPS_COMPOSE_DOCKERFILE_H

#include "apps/compose/translate.h"

struct dockerfile_inputs {
	struct compose_words bases; /* the names in FROM that are no stages */
	/* Pairs for each source of COPY and ADD that is not in a stage: its --from, or "", and its pattern. */
	struct compose_words sources;
};

/* Returns false if they are not known: with a variable, a URL or quotes in such a name, a here-document, a bind mount,
 * or another escape character or syntax. */
bool dockerfile_read(struct arena *arena, const char *text, struct dockerfile_inputs *ret_inputs);
/* Whether the text of a .dockerignore certainly leaves out a path, which is relative to the context. */
bool dockerfile_ignores(const char *text, const char *path);

#endif

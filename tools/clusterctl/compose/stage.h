/* What stage.c offers the translator. Private to this directory. */
#ifndef CLUSTERCTL_COMPOSE_STAGE_H
#define CLUSTERCTL_COMPOSE_STAGE_H

#include "apps/compose/translate.h"

/* compose_world.list: the files and directories that the packer sends of a source. `context` is the struct compose. */
struct compose_entries compose_list_sent(void *context, struct arena *arena, const char *source,
                                         const struct compose_words *omitted);

#endif

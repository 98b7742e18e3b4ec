/* The table paused_process. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_PAUSED_PROCESSES_H
#define CLUSTERD_CATALOG_PAUSED_PROCESSES_H

#include "catalog/catalog.h"

int catalog_paused_processes(struct catalog *catalog, void (*each)(void *context, struct slice name), void *context);
int catalog_process_pause(struct catalog *catalog, struct slice name, msec now);
int catalog_process_resume(struct catalog *catalog, struct slice name);

#endif

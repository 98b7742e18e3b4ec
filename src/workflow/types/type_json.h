/* The parameters of a definition as JSON, with which a node tells clusterctl how to read a sheet. */
#ifndef CLUSTERD_WORKFLOW_TYPE_JSON_H
#define CLUSTERD_WORKFLOW_TYPE_JSON_H

#include "base/json_writer.h"
#include "workflow/definitions/definition.h"

/* Writes them as one record. A part that would make the JSON too deep or too large is written as the type Json. */
void type_json_write_parameters(struct json_writer *json, const char *key, const struct definition *definition);
void type_json_write(struct json_writer *json, const char *key, const struct type *type); /* likewise, any type */
/* Takes valid JSON. What it does not know becomes the type Json. */
const struct type *type_json_read(struct arena *arena, struct slice json);

#endif

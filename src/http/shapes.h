/* The route table describes JSON values by shapes, a short form of JSON Schema. Private to src/http.
 *
 *   string, integer, number, boolean, null
 *   any, object              any value; an object with any members
 *   cursor                   the type of the route's parameter `after`, or null
 *   [SHAPE]                  an array
 *   {name:SHAPE,other?:SHAPE}  an object; `other` is optional, and `*:SHAPE` describes all further members
 *   (red|green)              one of these strings
 *   Name{...}, Name(...)     the same, as a named schema. Every use of a name repeats its definition, with a macro
 *   SHAPE|SHAPE, SHAPE?      either shape; the shape or null
 */
#ifndef CLUSTERD_HTTP_SHAPES_H
#define CLUSTERD_HTTP_SHAPES_H

#include "base/json_writer.h"

struct shape_writer {
	struct json_writer *json;
	const char *cursor;        /* the shape that `cursor` stands for */
	struct slice *definitions; /* of the names that have been used */
	size_t count, capacity;
};

/* Writes the members of a schema object. `shape` must outlive the writer. */
void shape_write(struct shape_writer *writer, const char *shape);
/* Writes a member for each named schema that has been used, and releases the writer. */
void shape_write_definitions(struct shape_writer *writer);

#endif

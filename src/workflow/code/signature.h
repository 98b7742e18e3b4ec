/* The signatures that workers write in JSON (docs/reference/code-protocol.md), and whether a worker can serve a
 * definition. What these functions return points into the arena and into the JSON text. */
#ifndef CLUSTERD_WORKFLOW_CODE_SIGNATURE_H
#define CLUSTERD_WORKFLOW_CODE_SIGNATURE_H

#include "workflow/definitions/definition.h"

/* An offer's signature is either the text of a definition's signature, or a JSON object with the members `workflow`,
 * `open`, `parameters` and `claim`. That of a workflow begins with exactly these bytes. */
#define OFFER_OF_WORKFLOW "{\"workflow\":true"

/* What the types "file" and "directory" mean. */
enum file_types {
	FILE_TYPES_UNKNOWN, /* in an offer, and before FEATURE_DECLARED_FILES */
	FILE_TYPES_KNOWN,
	FILE_TYPES_LOOSE, /* The type "file" stands for loose_file_type. */
	FILE_TYPES_PLAIN, /* "file" is the record {name, size, sha256}; see `plain` in struct definition */
};

/* An absent type is Json. */
int signature_read_type(struct arena *arena, enum file_types files, struct slice json, const struct type **ret_type,
                        struct error *error);
/* Reads a list of parameters as a record type. */
int signature_read_parameters(struct arena *arena, enum file_types files, struct slice json,
                              const struct type **ret_record, struct error *error);

static inline bool offer_is_json(struct slice signature)
{
	return signature.size != 0 && signature.data[0] == '{';
}

static inline bool offer_is_of_workflow(struct slice signature)
{
	size_t size = sizeof OFFER_OF_WORKFLOW - 1;
	return signature.size >= size && memcmp(signature.data, OFFER_OF_WORKFLOW, size) == 0;
}

/* ERR_INVALID if the signature is malformed JSON. */
int offer_check(struct slice signature, struct error *error);
/* Whether a worker that offers the definition's name with this signature can take its calls. */
bool offer_fits(struct slice signature, const struct definition *definition);
/* Whether the worker that has declared `own` can take the calls of another version. */
bool declaration_takes_calls(const struct definition *own, const struct definition *other);
/* These compare two versions without regard to whether a worker has declared File or its plain record. */
bool declarations_share_signature(const struct definition *one, const struct definition *other);
bool declarations_share_result(const struct definition *one, const struct definition *other);

bool declaration_has_loose_files(const struct definition *definition);
/* Returns the shape of the Files that the cluster must have before it accepts the result. A loose File is not among
 * them. Like any other mention, it counts only if the cluster has stored its content. */
struct slice required_result_files(const struct definition *definition);

#endif

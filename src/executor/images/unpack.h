/* Applies the tar stream of an OCI layer to the top directory of a stack of layers (sandbox/layers.h). */
#ifndef CLUSTERD_EXECUTOR_IMAGES_UNPACK_H
#define CLUSTERD_EXECUTOR_IMAGES_UNPACK_H

#include "executor/files/tar_reader.h"
#include "sandbox/layers.h"

/* The top directory may have files already, and nobody else may change it. Links are resolved within the image, so
 * nothing outside that directory is written. Only root keeps the owners. `progress` is called after each entry and each
 * piece of a file. ERR_CORRUPT, ERR_NO_SPACE, ERR_IO. */
int layer_unpack(const struct layers *layers, struct tar_reader *reader, void (*progress)(void), struct error *error);

#endif

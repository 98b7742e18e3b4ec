/* Private to the child process that pulls an image or looks it up. Every failure ends the process.
 *
 * Registries ration the downloads of manifests, and skopeo can neither check a tag with HEAD nor use a manifest that the
 * cluster already has. So registry.c speaks the registries' protocol itself, through curl. skopeo reads archives, and takes
 * over for a registry where the node's configuration or the image needs more than that protocol. */
#ifndef CLUSTERD_EXECUTOR_IMAGES_PULL_H
#define CLUSTERD_EXECUTOR_IMAGES_PULL_H

#include "executor/images/internal.h"
#include "sandbox/words.h"
#include "process/program.h"
#include "wire/crypto/digest.h"
#include "workflow/jobs/image_name.h"

#define PULL_LAYOUT "layout" /* an OCI layout, which has the layers as they were downloaded */
#define PULL_BLOBS PULL_LAYOUT "/blobs/sha256"
#define PULL_IMAGE "image"          /* becomes the image's directory */
#define PULL_DOCUMENT_MAX (4 << 20) /* of a manifest or a configuration */
#define PULL_RETRIES 3
#define PULL_DISK_PATIENCE 10 /* a program that waits only for the disk may be silent for this many timeouts */
#define PULL_NO_ROOM "it does not fit on the node's disk"
#define PULL_LOGIN_HINT "check the name and `image_secret`, or use `clusterctl registry login`"

enum pull_phase { PULL_DOWNLOADING, PULL_READING, PULL_UNPACKING };

/* What this process was started for. */
struct pull_order {
	const char *name;
	const char *digest;    /* empty while a tag is looked up */
	const char *target;    /* the directory that has the image after its pull */
	const char *directory; /* the working directory */
	struct words
		logins; /* SECRET=USER:PASSWORD, with the names of image_login_secret; the first for a host counts */
	msec timeout;
	bool is_lookup;
	bool is_download; /* this is one of the processes that were forked to download a layer */
	struct image_name parts;
	struct arena arena; /* is never released */
};

extern struct pull_order pull_order;

/* ---- pull_support.c ---- */

_Noreturn void pull_fail(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same for the error of a program. */
_Noreturn void pull_fail_with(const struct error *error);
/* Reports the progress, and fails if the disk has become too full. It is cheap to call often. Until the layers are unpacked, it
 * returns the size of the files that have been written. */
int64_t pull_note_progress(enum pull_phase phase);
void pull_check_space(void);
/* USER:PASSWORD as it was stored for this host, or NULL. */
const char *pull_login(const char *host);
/* A `message` function of process/program.h, which passes the line on to the daemon. */
void pull_note_message(void *context, const char *line);
/* A file, or with NULL standard input, cut after more than PULL_DOCUMENT_MAX bytes, and followed by a NUL. `data` is NULL if it
 * cannot be opened. */
struct slice pull_read_file(const char *path);
/* A file in memory that children inherit. Returns its path. */
const char *pull_memory_file(struct slice content);
const char *pull_digest_of(const char *path); /* "sha256:HEX" */
bool pull_is_digest(const char *text);
/* The text if it is valid JSON, and otherwise null. The next three accept any JSON value, and give null or "" for no match. */
struct slice pull_json(struct slice text);
struct slice pull_member(struct slice object, const char *name);
const char *pull_string(struct slice value);
const char *pull_text(struct slice object, const char *name);
/* The elements of a member, or none if it is no array. */
struct slice pull_list(struct slice object, const char *name);
const char *pull_architecture(void);

/* ---- registry_config.c ---- */

#define REGISTRY_SOURCES_MAX 16

/* What /etc/containers says about the image. */
struct registry_config {
	struct registry_place {
		const char *repository;  /* with the host */
		bool insecure;           /* it need not have TLS */
	} sources[REGISTRY_SOURCES_MAX]; /* the mirrors, and then the registry */
	size_t source_count;
	const char *own_directory; /* the user's counterpart of /etc/containers */
	struct words helpers;      /* for credentials */
	bool needs_skopeo;         /* it has settings that registry.c does not implement */
	bool has_policy;           /* skopeo must check the image's signatures */
};

void registry_config_read(struct registry_config *ret_config);
bool registry_is_local(const char *repository);

/* ---- registry.c ---- */

void registry_use(const struct registry_config *config);
const char *registry_digest_of_tag(void);
/* These two check the content against the digest. */
struct slice registry_manifest(const char *digest);
void registry_blob(const char *digest, int64_t size, const char *path);

/* ---- pull_skopeo.c ---- */

/* The manifest of the order's digest, or else of its tag. */
struct slice skopeo_manifest(void);
/* Empty for an image in Docker's schema 1, which has none until it is downloaded. */
struct slice skopeo_configuration(void);
/* Fills PULL_LAYOUT. The two functions above then read from there. */
void skopeo_download(void);

/* ---- pull_layers.c ---- */

/* Finds the layers of this configuration that the node has, and claims them for the image. `target` is its directory. */
void pull_layers_plan(struct slice config, const char *target);
/* Whether the layer at this position of the manifest has to be downloaded. */
bool pull_layers_need(size_t index);
/* Creates PULL_BLOBS. With `skips`, it gets empty files in place of the known layers, which keeps skopeo from fetching those. */
void pull_layers_prepare(bool skips);
/* Unpacks the other layers from the blobs that the manifest names, and stores them. */
void pull_layers_store(struct slice manifest);

#endif

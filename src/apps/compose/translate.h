/* Translates a Compose project, as `docker compose config --format json` prints it, into jobs. The translation makes no
 * system call: what it must know about files, variables and images, it asks the caller through struct compose_world.
 *
 * The translator marks each key that it reads. A key that is left over gets a warning if it is known to be harmless,
 * and is refused otherwise, so no key is ignored silently. */
#ifndef CLUSTERD_APPS_COMPOSE_TRANSLATE_H
#define CLUSTERD_APPS_COMPOSE_TRANSLATE_H

#include "base/arena.h"
#include "base/buffer.h"
#include "base/error.h"
#include "base/time.h"
#include "workflow/jobs/image.h"

#define COMPOSE_SIZE_MAX (4U << 20) /* of the JSON */
#define COMPOSE_SERVICES_MAX 200U
#define COMPOSE_GENERATED ".compose" /* the directory, beside the .flow text, of the files that `files` lists */

enum compose_path { PATH_MISSING, PATH_WITHOUT_FILES /* a directory */, PATH_DIRECTORY, PATH_FILE, PATH_OTHER };

struct compose_words {
	const char **all; /* followed by NULL, unless there is none */
	size_t count;
	size_t capacity;
};

struct compose_entry {
	const char *path;
	unsigned mode;
	unsigned owner;
	bool is_directory;
};

struct compose_entries {
	struct compose_entry *all;
	size_t count;
};

struct compose_world {
	void *context;
	enum compose_path (*inspect)(void *context, const char *path);
	/* These two return false if the file cannot be read, or the variable is not set. */
	bool (*read)(void *context, const char *path, struct buffer *ret_content);
	bool (*variable)(void *context, const char *name, struct buffer *ret_value);
	/* The `config` of a service's image, as valid JSON. Empty text: it is not known. */
	struct slice (*image)(void *context, const char *service);
	/* The paths at or below `source`, with links followed, that must not or cannot be sent: a file of `secrets` under
	 * any name, a link to a directory that contains it, and whatever is neither a file nor a directory.
	 * `ret_has_others` says whether any file remains. */
	struct compose_words (*find_unfit)(struct arena *arena, const char *source, const struct compose_words *secrets,
	                                   bool *ret_has_others);
	/* The files and directories at or below `source` that are sent, in the order of their names. */
	struct compose_entries (*list)(void *context, struct arena *arena, const char *source,
	                               const struct compose_words *omitted);
	bool (*is_link)(const char *path);                             /* may be NULL */
	const char *(*resolve)(struct arena *arena, const char *path); /* follows its links; may be NULL */
};

/* `compose run`: one more job, which is made from a service. */
struct compose_one_off {
	const char *service;
	struct compose_words command; /* empty: the service's */
	struct compose_words env;     /* NAME=VALUE */
	const char *entry_point;      /* these three may be NULL */
	const char *user;
	const char *directory;
	const char *unique; /* in the names of its anonymous volumes, which no other run may find */
	unsigned slot;      /* from 0; it distinguishes the job names of concurrent runs */
	bool detached;
};

struct compose_input {
	struct slice json;
	struct slice unresolved; /* the same with its paths as they were written; may be empty */
	struct slice extended;   /* the same with the x-clusterd of each service, if `json` lacks it; may be empty */
	struct slice literal;    /* the same with its variables as they were written; may be empty */
	struct slice sample;     /* what the same Compose prints for a bind mount in the short syntax; may be empty */
	const char *directory;   /* of the project; absolute */
	bool no_build;
	const struct compose_one_off *one_off; /* may be NULL */
	struct compose_world world;
	struct compose_words adopted;        /* services that keep the text of release 0.4 */
	struct compose_words shared_volumes; /* those of the cluster that may stand for a bind mount */
	struct compose_words old_volumes;    /* those of them that release 0.4 has filled from `files` */
	bool imports;                        /* new ones are imported; otherwise the text needs no upload of its own */
	struct compose_words import_names;   /* pairs of a volume and the import that its mounts name */
	struct compose_words placements; /* pairs of a service and the node of its absolute paths; "": not chosen yet */
	struct compose_words unlimited;  /* pairs of a service and why its max_replicas_per_node cannot be met */
	struct compose_words scales;     /* pairs of a service and the count that replaces the file's */
	struct compose_words renewals;   /* pairs of a job name and the suffix of its anonymous volumes */
	struct compose_words deployed;   /* pairs of a service and the declaration that it last ran with */
	struct compose_words volume_sources; /* pairs of a volume and the absolute path that it last stood for */
	struct compose_words abandoned;      /* volumes that the user gives up */
};

struct compose_secret {
	const char *name;
	struct slice value;
};

/* A file that must exist in COMPOSE_GENERATED. It has a content, or stands for `source` without the `omitted` paths. */
struct compose_file {
	const char *name;
	const char *content;
	const char *source;
	struct compose_words omitted;
	struct compose_words mount_points; /* omitted paths that must exist, because volumes are mounted there */
};

#define COMPOSE_FILE_IMPORT "-file"    /* ends the name of an import whose source is a single file, */
#define COMPOSE_FILE_CONTENT "content" /* which has this name in its volume */

/* A volume that stands for a writable relative path, and for the paths within that. */
struct compose_import {
	const char *volume;
	const char *source;
	const char *seed; /* "once", "sync" or "" */
	struct compose_words omitted;
	struct compose_words kept; /* paths with `once` in a volume with `sync`: only its first import has them */
	struct compose_import *next;
};

/* Compose calls a container unhealthy when its check has failed `retries` times. With 0, that is not known. */
struct compose_check {
	msec grace; /* in which failures do not count */
	msec interval;
	msec timeout;
	long long retries;
};

struct compose_job {
	const char *service;
	const char *name;
	const char *text;  /* its declaration; empty if the service has no replica */
	const char *image; /* in a registry; NULL: it is `archive` */
	const char *image_secret;
	enum pull_policy pull_policy;
	const char *archive;                /* the file in COMPOSE_GENERATED for an image that is built */
	struct compose_words build;         /* the arguments that build it; empty if another service does */
	struct compose_words build_ignored; /* the keys of `build` that those lack */
	struct compose_words needs;         /* services */
	struct compose_words seeded;        /* pairs of a volume that is filled from `files`, and its source */
	struct compose_words externals;     /* pairs of a shared volume that must exist and its key in the file */
	struct compose_words anonymous;     /* its own volumes */
	struct compose_words shared;        /* its shared volumes */
	struct compose_words parts;         /* pairs of an imported volume and a mounted path within its source */
	struct compose_words paths;         /* absolute ones that tie it to a machine */
	struct compose_words created_paths; /* those of them that are created if they are missing */
	bool needs_node;                    /* it has such paths, and the file names no node */
	const char *constraints;            /* a JSON object with its settings `nodes`, `on` and `datacenter` */
	const char *files;                  /* that setting, as JSON */
	const struct setting *settings;     /* all of them; NULL if the service has no replica */
	struct compose_check check;
	bool keeps_unhealthy;         /* the file asks that an unhealthy update is not undone */
	const char *count;            /* of its tasks, if the file fixes that; otherwise NULL */
	long long max_per_node;       /* from max_replicas_per_node; 0: none */
	unsigned depth;               /* greater than that of the services that it needs */
	struct compose_words secrets; /* of the cluster, which its templates read */
	bool restarts_on_change;      /* of those secrets */
	bool is_awaited;              /* another service needs it to be healthy, or to complete */
	bool batch;
	bool is_worker;
	bool has_fixed_port;
	bool has_new_keys; /* the text differs from the one that release 0.4 gave */
};

struct compose_project {
	struct arena arena;
	const char *name;
	bool confirms_mode; /* The file has `like_docker: true`. */
	bool has_binds;
	struct compose_job *jobs;
	size_t job_count;
	struct compose_job one_off;
	struct compose_secret *secrets;
	size_t secret_count;
	struct compose_file *files;
	size_t file_count;
	struct compose_import *imports;
	struct compose_words secret_paths; /* files that hold the values of secrets */
	struct compose_words volumes;      /* the shared ones that `down --volumes` deletes */
	struct compose_words external_networks;
	struct compose_words warnings;
	struct compose_words refusals; /* with any, the jobs must not run */
};

/* Returns ERR_INVALID or ERR_LIMIT if the input is not a project at all, or has `like_docker: false`.
 * In any case, release the arena afterwards. */
int compose_translate(const struct compose_input *input, struct compose_project *ret_project, struct error *error);
struct compose_job *compose_job_of(const struct compose_project *project, const char *service); /* or NULL */
/* Whether this text is the value of the job's setting, or one of the values in its list or object. */
bool compose_job_names(const struct compose_job *job, const char *name, const char *text);
bool compose_job_has_file(struct arena *arena, const struct compose_job *job, const struct compose_file *file);

void compose_words_add(struct compose_words *words, struct arena *arena, const char *word);
bool compose_words_have(const struct compose_words *words, const char *word);
const char *compose_pair_value(const struct compose_words *pairs, const char *key); /* the last one, or NULL */
char *compose_format(struct arena *arena, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Makes a path absolute, and removes its `.` and `..` without regard to links. */
const char *compose_path_clean(struct arena *arena, const char *directory, const char *path);
bool compose_path_within(const char *path, const char *directory); /* or the directory itself */

#endif

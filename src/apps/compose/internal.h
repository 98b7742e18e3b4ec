/* Private to this directory. All memory comes from the project's arena. */
#ifndef CLUSTERD_APPS_COMPOSE_INTERNAL_H
#define CLUSTERD_APPS_COMPOSE_INTERNAL_H

#include "apps/compose/translate.h"

#include "base/json.h"
#include "base/time.h"

/* A value of the JSON. A missing one is represented by a null, so that lookups can be chained. */
struct value {
	enum json_kind kind;
	const char *key;  /* "" for an item of a list */
	const char *text; /* a string's characters, or a number or boolean as written; otherwise "" */
	struct value *parent;
	struct value *items;
	size_t count;
	bool used;
};
#define EACH(item, list) \
	for (struct value * (item) = (list)->items; (item) != NULL && (item) < (list)->items + (list)->count; (item)++)

/* A setting of a job: one value, or a list or object that is collected entry by entry. */
struct setting {
	const char *name;
	const char *value;
	struct compose_words keys; /* none for a list */
	struct compose_words values;
	struct name_index *index; /* of the keys, or of a list's values */
	struct setting *next;
};

/* A bind mount with a relative path. */
struct bind {
	struct value *mount;
	const char *source;
	const char *seed; /* "" if the file states none */
	bool writes;
};

struct service {
	struct translator *translator;
	struct value *value;
	struct value *extension; /* x-clusterd */
	struct value *image;     /* its configuration */
	struct compose_job *job;
	const struct compose_one_off *one_off;
	const char *type;
	long long count;
	struct setting *settings;
	struct compose_words targets; /* of its mounts */
	struct compose_words places;  /* its shared volumes */
	struct compose_words stored;  /* pairs of a mount's target and its key in `backup` */
	struct compose_words parts;   /* the targets at which it has only a part of a volume */
	bool has_volume;
	bool writes;    /* to a mount that outlives the task */
	bool is_placed; /* on named nodes, or on all */
	bool needs_anchor;
};

struct translator {
	const struct compose_input *input;
	struct compose_project *project;
	struct arena *arena;
	struct value *root;
	struct value *extended;
	struct value *unresolved;
	enum json_kind omitted_creation; /* the value of create_host_path that the JSON omits; JSON_NULL: unknown */
	struct service *services;
	size_t count;
	struct bind *binds;
	size_t bind_count;
	struct compose_words recalled;     /* pairs of a path and the volume that it got from another directory */
	struct compose_words secret_paths; /* files that hold the values of secrets */
	struct compose_words aliases;      /* triples of a network, a name in it, and its service */
	size_t declared_secrets;           /* the first of the project's; the others are variables that contain them */
	size_t secret_capacity;
	size_t file_capacity;
};

/* ---- values.c ---- */

struct value *value_parse(struct arena *arena, struct slice json, bool unescape);
struct value *value_peek(const struct value *object, const char *key);
struct value *value_get(struct value *object, const char *key); /* marks it as used */
const char *value_string(struct value *object, const char *key);
void value_accept(struct value *value); /* marks all that it contains */
bool value_is_empty(const struct value *value);
/* These two refuse a value of another form, and then return `otherwise`, as for a missing one. */
long long value_number(struct translator *translator, struct value *value, long long otherwise);
msec value_duration(struct translator *translator, struct value *value, msec otherwise);
void warn(struct translator *translator, struct value *value, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
void refuse(struct translator *translator, struct value *value, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* ---- settings.c ---- */

const char *quote(struct arena *arena, const char *text);
const char *quote_words(struct arena *arena, const struct compose_words *words);
/* Makes a name of at most `most` bytes from letters, digits and `others`. If that changes it, a hash keeps it distinct. */
const char *safe_name(struct arena *arena, const char *name, const char *others, size_t most);
unsigned name_hash(const char *name);
void setting_set(struct service *service, const char *name, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* Adds or replaces an entry of an object, or with the key NULL adds an item to a list. */
void setting_put(struct service *service, const char *name, const char *key, const char *format, ...)
	__attribute__((format(printf, 4, 5)));
const char *setting_json(const struct service *service, const char *name); /* of a text or a list of texts */
void settings_extend(struct service *service);                             /* by x-clusterd */
const char *settings_print(const struct service *service);

/* ---- the parts of a service ---- */

/* Whether a key that release 0.4 only warned about takes effect. If not, this warns. */
bool takes_new_key(struct service *service, struct value *key);               /* lifecycle.c */
void translate_image(struct service *service);                                /* build.c */
void translate_process(struct service *service);                              /* process.c */
void translate_type(struct service *service);                                 /* lifecycle.c; comes first */
void translate_lifecycle(struct service *service);                            /* after the mounts and ports */
void translate_networks(struct service *service);                             /* networks.c */
const char *translate_port_name(struct service *service, const char *number); /* publishes it if it is not */
void find_omitted_creation(struct translator *translator);
void translate_mounts(struct service *service); /* mounts.c */
void translate_anchors(struct translator *translator);
void translate_volume_names(struct translator *translator);
const char *volume_name(struct translator *translator, struct value *volume); /* of an entry of `volumes` */
void mount_add(struct service *service, struct value *from, const char *target, const char *source);
/* Adds a path of the client to `files`, and returns its name there. */
const char *mount_ship(struct service *service, struct value *from, const char *source);
/* modes.c; `name` is that of the file or directory in `files` */
void translate_modes(struct service *service, struct value *from, const struct compose_file *file, const char *name);
const char *path_clean(struct translator *translator, const char *path); /* absolute, without `.` and `..` */

/* What mounts.c shares with imports.c and deployed.c */
const char *target_of(struct translator *translator, const char *target);
const char *bind_volume_name(struct translator *translator, const char *source);
const char *bind_volume_name_in(struct translator *translator, const char *directory, const char *source);
bool mount_is_written_relative(struct translator *translator, const struct value *mount);
bool mount_is_relative(struct translator *translator, const struct value *mount);
void mount_shared(struct service *service, struct value *from, const char *target, const char *name, const char *more);
void mount_find_omitted(struct translator *translator, struct value *mount, const char *source,
                        struct compose_words *omitted);
bool service_can_have_volume(const struct service *service);

/* ---- deployed.c ---- */

void deployed_recall_volumes(struct translator *translator); /* sets `recalled`, before translate_binds */
bool deployed_as_volume(const struct translator *translator, const char *source); /* it lies in one of those */
bool deployed_as_host_path(struct translator *translator, const struct value *mount, const char *source);
bool deployed_with_restarts(const struct service *service); /* Its deployed tasks start again after a failure. */
/* Whether the service is deployed with the restart settings that depend on its count, as release 0.11 and earlier wrote
 * them without like_docker. It keeps those while they mean the same, because any other text would restart it. */
bool deployed_restarts_by_count(const struct service *service);

/* ---- imports.c ---- */

void translate_binds(struct translator *translator); /* before the mounts of any service */
bool has_writer(const struct translator *translator, const char *source);
/* The source of the imported volume in which a relative path lies, or NULL. */
const char *import_root(struct translator *translator, const char *source);
/* Adds the sources of the imported volumes that lie within `source`. */
void imports_within(struct translator *translator, const char *source, struct compose_words *roots);
void mount_import(struct service *service, struct value *mount, const char *target, const char *root,
                  const char *source, const char *access);
/* Mounts the imported volumes that lie within a bind mount's source at their places below its target. */
void mount_imports_within(struct service *service, struct value *mount, const char *source, const char *access);
/* The key in the job's `backup` for an entry of that in the file. */
const char *backup_key(struct service *service, struct value *entry);

/* ---- secrets.c ---- */

void translate_secret_values(struct translator *translator);
void translate_secrets(struct service *service); /* and configs */
void translate_variable(struct service *service, struct value *from, const char *name, const char *text);
void secrets_check_text(struct translator *translator, struct value *from, const char *text);
const char *file_generate(struct translator *translator, struct compose_file file); /* returns its name in `files` */

/* ---- leftovers.c ---- */

void report_leftovers(struct translator *translator);

#endif

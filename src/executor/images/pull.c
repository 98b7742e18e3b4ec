/* The child process that pulls an image and unpacks it, or looks it up. It runs under a runner, so it and the programs that it
 * runs end with the daemon. See internal.h for its arguments, and pull.h for its parts. */
#include "executor/images/pull.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define DOWNLOADS_AT_ONCE 3
#define DESCRIPTION_SIZE_MAX 16384

static struct registry_config config;
static bool is_direct;                                        /* registry.c can ask the registry */
static struct words manifests = {.arena = &pull_order.arena}; /* from the cluster, and those that were fetched since */

/* ---- Manifests ---- */

static const char *digest_of_text(struct slice text)
{
	return pull_digest_of(pull_memory_file(text));
}

static struct slice manifest_of(const char *digest)
{
	if (!pull_is_digest(digest))
		pull_fail(PULL_FAILED, "its index names a manifest without a SHA-256 digest");
	for (size_t i = 0; i < manifests.count; i++) {
		if (strcmp(digest_of_text(slice_of(manifests.all[i])), digest) == 0)
			return pull_json(slice_of(manifests.all[i]));
	}
	struct slice text = registry_manifest(digest);
	if (json_kind(pull_json(text)) != JSON_OBJECT)
		pull_fail(PULL_FAILED, "its manifest is not a JSON object");
	words_add(&manifests, text.data, NULL);
	return pull_json(text);
}

/* The entry of an index for this machine, preferably one that every processor of its architecture can run. With `any`, an entry
 * for another architecture will do. */
static struct slice choose_platform(struct slice index, bool any)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice entry;
	struct slice chosen = SLICE("null");
	int best = any ? 0 : 1;
	for (json_iterate(&iterator, pull_list(index, "manifests")); json_next(&iterator, &key, &entry);) {
		struct slice platform = pull_member(entry, "platform");
		const char *variant = pull_text(platform, "variant");
		bool is_basic = variant[0] == '\0' || strcmp(variant, "v1") == 0 || strcmp(variant, "v8") == 0;
		int rank = strcmp(pull_text(platform, "architecture"), pull_architecture()) != 0 ? 1 : is_basic ? 4 : 3;
		if (json_kind(platform) != JSON_OBJECT)
			rank = 2;
		else if (strcmp(pull_text(platform, "os"), "linux") != 0)
			rank = 0;
		chosen = rank > best ? entry : chosen;
		best = rank > best ? rank : best;
	}
	return chosen;
}

/* The manifest with the layers, or null if the image's index has none for this machine. */
static struct slice find_manifest(bool any)
{
	struct slice top = manifest_of(pull_order.digest);
	if (json_kind(pull_member(top, "manifests")) != JSON_ARRAY)
		return top;
	struct slice entry = choose_platform(top, any);
	return json_kind(entry) == JSON_OBJECT ? manifest_of(pull_text(entry, "digest")) : entry;
}

/* Downloads what a descriptor of a manifest names. */
static void download_blob(struct slice descriptor, const char *path)
{
	long long size;
	if (!pull_is_digest(pull_text(descriptor, "digest")) ||
	    json_integer(pull_member(descriptor, "size"), 0, INT64_MAX, &size) != 0)
		pull_fail(PULL_FAILED, "its manifest names a part without a SHA-256 digest or a size");
	registry_blob(pull_text(descriptor, "digest"), size, path);
}

static bool has_configuration(struct slice manifest)
{
	return json_kind(pull_member(manifest, "config")) == JSON_OBJECT;
}

static struct slice download_configuration(struct slice manifest)
{
	const char *path = pull_memory_file(SLICE(""));
	long long size;
	if (json_integer(pull_member(pull_member(manifest, "config"), "size"), 0, PULL_DOCUMENT_MAX, &size) != 0)
		pull_fail(PULL_FAILED, "its configuration has no size, or one above %d MiB", PULL_DOCUMENT_MAX >> 20);
	download_blob(pull_member(manifest, "config"), path);
	return pull_read_file(path);
}

/* ---- Lookups ---- */

/* Only the names, and only if they fit, because they are for a warning. */
static void write_variables(struct json_writer *json, struct slice variables)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice item;
	if (json_kind(variables) != JSON_ARRAY)
		return;
	json_begin_array(json, "Env");
	for (json_iterate(&iterator, variables); json_next(&iterator, &key, &item);) {
		const char *end = json_kind(item) == JSON_STRING ? memchr(item.data, '=', item.size) : NULL;
		if (end != NULL && json->out->size + (size_t)(end - item.data) < DESCRIPTION_SIZE_MAX / 2)
			json_write_slice(json, NULL, (struct slice){item.data + 1, (size_t)(end - item.data - 1)});
	}
	json_end_array(json);
}

static void write_description(struct json_writer *record, struct slice configuration)
{
	static const char *const members[] = {"Volumes", "Healthcheck", "User", "Entrypoint", "Cmd"};
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct slice settings = pull_member(pull_json(configuration), "config");
	struct slice value;
	json_begin_object(&json, NULL);
	for (size_t i = 0; i < sizeof members / sizeof *members && json_kind(settings) == JSON_OBJECT; i++) {
		if (json_member(settings, slice_of(members[i]), &value))
			json_write_raw(&json, members[i], value);
	}
	if (text.size < DESCRIPTION_SIZE_MAX / 2)
		write_variables(&json, pull_member(settings, "Env"));
	json_end_object(&json);
	if (text.size >= DESCRIPTION_SIZE_MAX)
		pull_fail(PULL_FAILED, "its volumes, health check and command take more than %d bytes",
		          DESCRIPTION_SIZE_MAX);
	json_write_slice(record, "description", buffer_slice(&text));
	buffer_finish(&text);
}

static void write_manifests(struct json_writer *record)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < manifests.count; i++)
		json_write_string(&json, NULL, manifests.all[i]);
	json_end_array(&json);
	if (manifests.count > 0 && text.size <= IMAGE_MANIFESTS_SIZE_MAX)
		json_write_slice(record, "manifests", buffer_slice(&text));
	buffer_finish(&text);
}

/* `has_name`: the cluster knows that the repository has this digest, so this node's copy of the image can be trusted. */
static struct slice find_configuration(bool has_name)
{
	struct slice own = has_name ? pull_read_file(path_join(&pull_order.arena, pull_order.target, "config.json"))
	                            : SLICE("");
	if (own.size > 0)
		return own;
	struct slice manifest = is_direct ? find_manifest(true) : SLICE("null");
	return has_configuration(manifest) ? download_configuration(manifest) : skopeo_configuration();
}

/* The digest of an index covers the images of all platforms. */
static void look_up(const char *task)
{
	struct buffer line = BUFFER_EMPTY;
	struct json_writer record = {.out = &line};
	json_begin_object(&record, NULL);
	if (pull_order.digest[0] == '\0')
		pull_order.digest = is_direct ? registry_digest_of_tag() : digest_of_text(skopeo_manifest());
	else if (strcmp(task, PULL_TASK_FIND) != 0)
		write_description(&record, find_configuration(strcmp(task, PULL_TASK_DESCRIBE_KNOWN) == 0));
	else if (is_direct)
		find_manifest(false);
	else if (pull_order.parts.digest[0] != '\0' &&
	         strcmp(digest_of_text(skopeo_manifest()), pull_order.digest) != 0)
		pull_fail(PULL_FAILED, "the registry sent a manifest with another digest");
	json_write_string(&record, "digest", pull_order.digest);
	write_manifests(&record);
	json_end_object(&record);
	dprintf(STDOUT_FILENO, "%s\n", buffer_string(&line));
	buffer_finish(&line);
}

/* ---- Pulls ---- */

static void begin_image(struct slice text)
{
	struct slice configuration = pull_json(text);
	if (json_kind(configuration) != JSON_OBJECT)
		pull_fail(PULL_FAILED, "its configuration is not a JSON object");
	const char *system = pull_text(configuration, "os");
	const char *architecture = pull_text(configuration, "architecture");
	if (strcmp(system, "linux") != 0 || strcmp(architecture, pull_architecture()) != 0)
		pull_fail(PULL_FAILED, "it is for the platform %.40s/%.40s, but this node is linux/%s",
		          system[0] != '\0' ? system : "unknown", architecture[0] != '\0' ? architecture : "unknown",
		          pull_architecture());
	int file = mkdir(PULL_IMAGE, 0700) == 0 ? open(PULL_IMAGE "/config.json", O_WRONLY | O_CREAT | O_CLOEXEC, 0600)
	                                        : -1;
	if (file < 0 || write(file, configuration.data, configuration.size) != (ssize_t)configuration.size)
		pull_fail(PULL_NO_SPACE, "cannot write its configuration: %s", strerror(errno));
	close(file);
	pull_layers_plan(configuration, pull_order.target);
}

/* Whether all layers are in the registry, as tar files that are plain or compressed with gzip. */
static bool has_plain_layers(struct slice manifest)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice layer;
	bool plain = has_configuration(manifest);
	for (json_iterate(&iterator, pull_list(manifest, "layers")); json_next(&iterator, &key, &layer);) {
		const char *type = strstr(pull_text(layer, "mediaType"), ".tar");
		plain = plain && type != NULL && json_count(pull_list(layer, "urls")) == 0 &&
		        (strcmp(type, ".tar") == 0 || strcmp(type, ".tar+gzip") == 0 || strcmp(type, ".tar.gzip") == 0);
	}
	return plain;
}

/* A download that fails has said why. */
static void await_download(void)
{
	int status = 0;
	if (wait(&status) < 0 || WIFSIGNALED(status))
		pull_fail(PULL_FAILED, "the download of a layer was killed");
	if (status != 0)
		_exit(WEXITSTATUS(status));
}

/* Creating a layer's file claims its download, since an image may have the same layer twice. */
static void download_layers(struct slice manifest)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice layer;
	size_t running = 0;
	json_iterate(&iterator, pull_list(manifest, "layers"));
	for (size_t index = 0; json_next(&iterator, &key, &layer); index++) {
		const char *digest = pull_text(layer, "digest");
		if (!pull_is_digest(digest))
			pull_fail(PULL_FAILED, "a layer has no SHA-256 digest");
		const char *path = path_join(&pull_order.arena, PULL_BLOBS, digest + strlen(IMAGE_DIGEST_PREFIX));
		if (!pull_layers_need(index) || (mknod(path, S_IFREG | 0600, 0) != 0 && errno == EEXIST))
			continue;
		for (; running == DOWNLOADS_AT_ONCE; running--)
			await_download();
		pid_t pid = fork();
		if (pid < 0)
			pull_fail(PULL_FAILED, "cannot start a download: %s", strerror(errno));
		if (pid == 0) {
			pull_order.is_download = true;
			download_blob(layer, path);
			_exit(0);
		}
		running++;
	}
	for (; running > 0; running--)
		await_download();
}

/* The configuration is read before skopeo converts it, which drops the health check. */
static struct slice download_with_skopeo(void)
{
	struct slice configuration = skopeo_configuration();
	if (configuration.size > 0) {
		begin_image(configuration);
		pull_layers_prepare(true);
	}
	skopeo_download();
	if (configuration.size == 0)
		begin_image(skopeo_configuration());
	return pull_json(skopeo_manifest());
}

static void pull(void)
{
	struct slice manifest = is_direct ? find_manifest(false) : SLICE("{}");
	if (json_kind(manifest) != JSON_OBJECT)
		pull_fail(PULL_FAILED, "it has no image for this node's platform, linux/%s", pull_architecture());
	if (has_plain_layers(manifest)) {
		begin_image(download_configuration(manifest));
		pull_layers_prepare(false);
		download_layers(manifest);
	} else {
		manifest = download_with_skopeo();
	}
	pull_layers_store(manifest);
	pull_check_space();
	int directory = open(PULL_IMAGE, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (directory < 0 || futimens(directory, NULL) != 0 || syncfs(directory) != 0 ||
	    rename(PULL_IMAGE, pull_order.target) != 0)
		pull_fail(PULL_FAILED, "cannot store it: %s", strerror(errno));
}

/* 32-bit ARM has variants that only skopeo can tell apart. */
static void choose_client(void)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice manifest;
	struct slice known = pull_json(pull_read_file(NULL));
	for (json_iterate(&iterator, json_kind(known) == JSON_ARRAY ? known : SLICE("[]"));
	     json_next(&iterator, &key, &manifest);)
		words_add(&manifests, pull_string(manifest), NULL);
	image_name_parse(slice_of(pull_order.name), &pull_order.parts);
	registry_config_read(&config);
	registry_use(&config);
	char *curl = program_find("curl");
	is_direct = curl != NULL && !config.needs_skopeo && (pull_order.is_lookup || !config.has_policy) &&
	            strcmp(pull_architecture(), "arm") != 0;
	if (curl == NULL)
		pull_note_message(
			NULL,
			"curl is not installed; without it, each lookup and pull counts against the registry's limit");
	mem_free(curl);
}

/* No program inherits them. `image_secret` is a login for the host in the image's name. */
static void take_logins(void)
{
	struct arena *arena = &pull_order.arena;
	char *secret = image_login_secret(pull_order.parts.registry);
	if (getenv(IMAGE_SECRET_VARIABLE) != NULL)
		words_add(&pull_order.logins, text_format(arena, "%s=%s", secret, getenv(IMAGE_SECRET_VARIABLE)), NULL);
	mem_free(secret);
	unsetenv(IMAGE_SECRET_VARIABLE);
	char **kept = environ;
	for (char **each = environ; *each != NULL; each++) {
		if (strncmp(*each, IMAGE_LOGIN_PREFIX, strlen(IMAGE_LOGIN_PREFIX)) == 0)
			words_add(&pull_order.logins, *each, NULL);
		else
			*kept++ = *each;
	}
	*kept = NULL;
	const char *own = pull_login(pull_order.parts.registry);
	if (own != NULL && strchr(own, ':') == NULL)
		pull_fail(PULL_FAILED,
		          "the secret in `image_secret`, or the registry's login, must have the form USER:PASSWORD");
}

void images_pull_main(int argc, char **argv)
{
	static char here[PATH_MAX];
	if (argc != PULL_ARGUMENTS || strcmp(argv[1], PULL_MARK) != 0)
		return;
	prctl(PR_SET_NAME, "clusterd-pull");
	umask(022);
	if (getcwd(here, sizeof here) == NULL)
		pull_fail(PULL_FAILED, "cannot find the working directory: %s", strerror(errno));
	pull_order = (struct pull_order){.name = argv[PULL_NAME],
	                                 .digest = argv[PULL_PIN],
	                                 .target = argv[PULL_TARGET],
	                                 .directory = here,
	                                 .logins = {.arena = &pull_order.arena},
	                                 .timeout = strtoll(argv[PULL_TIMEOUT], NULL, 10),
	                                 .is_lookup = strcmp(argv[PULL_TASK], PULL_TASK_PULL) != 0};
	setenv("XDG_DATA_HOME", here, 1); /* for skopeo's cache */
	setenv("LC_ALL", "C", 1);
	if (image_archive_path(slice_of(pull_order.name)).data == NULL)
		choose_client();
	take_logins();
	if (pull_order.is_lookup)
		look_up(argv[PULL_TASK]);
	else
		pull();
	_exit(0);
}

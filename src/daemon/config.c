#include "daemon/config.h"

#include "base/arena.h"
#include "base/json.h"
#include "base/memory.h"
#include "base/text_file.h"
#include "daemon/backups/space.h"
#include "daemon/config_options.h"
#include "daemon/config_quotes.h"
#include "executor/calls/executor.h"
#include "lang/parser.h"
#include "os/file.h"
#include "os/log.h"
#include "overlay/map.h"
#include "node/node.h"
#include "discovery/discovery.h"
#include "records/node_tags.h"
#include "workflow/types/quantity.h"

#include <ctype.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum option_kind {
	OPTION_TEXT, OPTION_NUMBER, OPTION_SIZE, OPTION_DURATION, OPTION_LEVEL, OPTION_TAG, OPTION_ROLE, OPTION_JOIN, OPTION_PORTS,
	OPTION_WORDS, OPTION_RESOURCE,
	OPTION_SWITCH, OPTION_LOG_FORMAT
};

struct option {
	const char *name; /* "data-dir"; in the file data_dir, in the environment CLUSTERD_DATA_DIR */
	enum option_kind kind;
	size_t offset;
	long long low, high;
	const char *argument;
	const char *help;
};

static const struct option options[] = {
	{"data-dir", OPTION_TEXT, offsetof(struct config, data_dir), 0, 0, "DIR",
         "directory for the Raft log, catalog, socket and lock file (default ./clusterd-data)"},
	{"name", OPTION_TEXT, offsetof(struct config, name), 0, 0, "NAME", "name of this node (default: the host name)"},
	{"listen", OPTION_TEXT, offsetof(struct config, listen), 0, 0, "HOST:PORT",
         "address to listen on for clients, workers and other nodes; port 0 picks a free port (default 127.0.0.1:9189)"},
	{"advertise", OPTION_TEXT, offsetof(struct config, advertise), 0, 0, "HOST:PORT",
         "address that others use to reach this node (default: the listen address; detected if that is 0.0.0.0 or [::])"},
	{"outbound-only", OPTION_SWITCH, offsetof(struct config, outbound_only), 0, 0, "[true|false]",
         "other nodes cannot connect to this agent, as behind NAT; it gets no task with `ports`, `network` or `group`"},
	{"dns", OPTION_TEXT, offsetof(struct config, dns), 0, 0, "HOST:PORT",
         "answer DNS queries for JOB.service.clusterd on this address (UDP and TCP); port 0 picks a free port (default: no DNS server)"},
	{"http", OPTION_TEXT, offsetof(struct config, http), 0, 0, "HOST:PORT|off",
         "address of the HTTP API, metrics and web UI (default 127.0.0.1:9180; a free port if that one is taken or "
         "--listen has port 0)"},
	{"http-hosts", OPTION_TEXT, offsetof(struct config, http_hosts), 0, 0, "NAME,…",
         "more host names by which HTTP clients reach this node; * accepts any name"},
	{"http-origins", OPTION_TEXT, offsetof(struct config, http_origins), 0, 0, "ORIGIN,…",
         "web sites whose pages may use links (CORS), such as https://shop.example.com; * allows all"},
	{"http-link-url", OPTION_TEXT, offsetof(struct config, http_link_url), 0, 0, "URL",
         "how the URLs of links begin, if they are used through a proxy (default: this node's URL)"},
	{"http-insecure", OPTION_SWITCH, offsetof(struct config, http_insecure), 0, 0, "[true|false]",
         "allow plain HTTP on an address other than loopback"},
	{"tls-cert", OPTION_TEXT, offsetof(struct config, tls_cert), 0, 0, "FILE", "serve HTTPS with this PEM certificate chain"},
	{"tls-key", OPTION_TEXT, offsetof(struct config, tls_key), 0, 0, "FILE", "PEM private key for --tls-cert"},
	{"join", OPTION_JOIN, 0, 0, 0, "WHERE",
         "where to find the cluster: HOST:PORT, dns:NAME:PORT (all addresses of NAME), file:PATH (one IP:PORT per line) or "
         "k8s:SERVICE[.NAMESPACE][:PORT]; may be repeated"},
	{"expect", OPTION_NUMBER, offsetof(struct config, expect), 1, CONFIG_EXPECT_MAX, "N",
         "bootstrap a cluster once N servers have found each other (without --join and --expect: a single-node cluster)"},
	{"cluster", OPTION_TEXT, offsetof(struct config, cluster), 0, 0, "ID",
         "with an empty data directory, join only this cluster or one restored from it, and never bootstrap"},
	{"remove-replaced", OPTION_DURATION, offsetof(struct config, remove_replaced), 1000, 1800000, "DURATION",
         "remove a member without data that has been down this long, if --join no longer lists it and a new node has replaced it "
         "(1s to 30m, default: never)"},
	{"election-timeout", OPTION_DURATION, offsetof(struct config, election_timeout), NODE_ELECTION_MIN_MS, NODE_ELECTION_MAX_MS,
         "DURATION", "how long to wait for a member that does not respond; raise it on busy machines (250ms to 20s, default 250ms)"},
	{"role", OPTION_ROLE, 0, 0, 0, "server|agent",
         "a server stores the catalog and can become leader; an agent only runs work (default server)"},
	{"secret-file", OPTION_TEXT, offsetof(struct config, secret_file), 0, 0, "FILE",
         "file with the cluster secret: at least 16 bytes, the same on every node; required for non-loopback addresses "
         "(default ~/.config/clusterd/secret, created if missing)"},
	{"kubernetes-mount", OPTION_TEXT, offsetof(struct config, kubernetes_mount), 0, 0, "DIR",
         "directory with token, ca.crt and namespace for the Kubernetes API (default /var/run/secrets/kubernetes.io/serviceaccount)"},
	{"datacenter", OPTION_TEXT, offsetof(struct config, datacenter), 0, 0, "NAME", "data centre of this node (default dc1)"},
	{"tag", OPTION_TAG, 0, 0, 0, "KEY=VALUE", "add a tag to this node; may be repeated"},
	{"resource", OPTION_RESOURCE, 0, 0, 0, "NAME=ID,...",
         "offer a counted resource to tasks and steps, as in gpu=0,1; may be repeated, or list several with spaces"},
	{"offer-cpus", OPTION_NUMBER, offsetof(struct config, offer_cpus), 1, 1000, "N",
         "number of CPUs that tasks and steps may reserve; the defaults of --exec-slots and --pool-children follow it (default: all)"},
	{"offer-memory", OPTION_SIZE, offsetof(struct config, offer_memory), 1 << 20, 1LL << 50, "SIZE",
         "memory that tasks and steps may reserve (default: all)"},
	{"only-selected", OPTION_SWITCH, offsetof(struct config, only_selected), 0, 0, "[true|false]",
         "this agent gets only work that selects it with `nodes`, or with one of its tags in `on`"},
	{"extension", OPTION_WORDS, offsetof(struct config, extensions), 0, 0, "NAME", "load this extension; may be repeated"},
	{"extension-option", OPTION_WORDS, offsetof(struct config, extension_options), 0, 0, "NAME.KEY=VALUE",
         "give an option to an extension named with --extension; may be repeated"},
	{"extension-dir", OPTION_TEXT, offsetof(struct config, extension_dir), 0, 0, "DIR",
         "a directory to load extensions from, searched before lib/clusterd/extensions of the installation"},
	{"exec-slots", OPTION_NUMBER, offsetof(struct config, exec_slots), 1, 10000, "N",
         "maximum number of concurrent `exec` calls (default: twice the number of CPUs, or twice the cgroup's CPU quota)"},
	{"pool-children", OPTION_NUMBER, offsetof(struct config, pool_children), 1, 1000, "N",
         "maximum number of child processes in each `pool` (default: the number of CPUs, or the cgroup's CPU quota)"},
	{"pool-depth", OPTION_NUMBER, offsetof(struct config, pool_depth), 1, 10000, "N",
         "number of concurrent calls sent to each child of a pool (default: one, with a queue on the node for short calls)"},
	{"task-ports", OPTION_PORTS, 0, 0, 0, "LOW-HIGH", "range of ports to assign to tasks (default 20000-29999)"},
	{"connections", OPTION_NUMBER, offsetof(struct config, connections), 1, 100000, "N",
         "maximum number of concurrent connections (default 4096)"},
	{"drain-timeout", OPTION_DURATION, offsetof(struct config, drain_timeout), 0, 86400000, "DURATION",
         "how long to wait for running calls at shutdown (default 10s)"},
	{"kill-grace", OPTION_DURATION, offsetof(struct config, kill_grace), 0, 3600000, "DURATION",
         "time between SIGTERM and SIGKILL when stopping a child process (default 5s)"},
	{"program-max", OPTION_SIZE, offsetof(struct config, program_max), 1, 4294967295, "SIZE",
         "maximum size of a submitted program (default 1GiB)"},
	{"file-max", OPTION_SIZE, offsetof(struct config, file_max), 1, 1LL << 50, "SIZE",
         "maximum size of a workflow's file (default 64GiB)"},
	{"program-kept", OPTION_DURATION, offsetof(struct config, program_kept), 100, 31536000000, "DURATION",
         "how long to keep a program or file after its last use, once nothing refers to it (default 10m)"},
	{"test-clock", OPTION_SWITCH, offsetof(struct config, test_clock), 0, 0, "[true|false]",
         "for tests with a single node: let admin skip time"},
	{"trust-all", OPTION_SWITCH, offsetof(struct config, trust_all), 0, 0, "[true|false]",
         "give all steps and tasks the node's user, files and socket, unless they ask for isolation"},
	{"sandbox", OPTION_SWITCH, offsetof(struct config, sandbox), 0, 0, "[true|false]",
         "run steps and tasks in a sandbox unless they set `sandbox = false`"},
	{"sandbox-strict", OPTION_SWITCH, offsetof(struct config, sandbox_strict), 0, 0, "[true|false]",
         "run all steps and tasks in a sandbox, and refuse users and paths that the next three options do not allow"},
	{"sandbox-user", OPTION_WORDS, offsetof(struct config, sandbox_users), 0, 0, "NAME",
         "user of work under a root daemon (default nobody, but root for what admin has registered); may be repeated to allow more users"},
	{"sandbox-read-only", OPTION_WORDS, offsetof(struct config, sandbox_read_only), 0, 0, "PATH",
         "allow read-only host paths within PATH on a strict node, and in images that admin has not registered; may be repeated"},
	{"sandbox-writable", OPTION_WORDS, offsetof(struct config, sandbox_writable), 0, 0, "PATH",
         "the same for paths that are read-only or writable; may be repeated"},
	{"sandbox-image-root", OPTION_SWITCH, offsetof(struct config, sandbox_image_root), 0, 0, "[true|false]",
         "with --sandbox-strict under a root daemon, allow images to run as any user, including root"},
	{"image-runtime", OPTION_TEXT, offsetof(struct config, image_runtime), 0, 0, "PROGRAM",
         "the OCI runtime with which a root daemon runs images, or off for bubblewrap (default: runc, if it is installed)"},
	{"image-kept", OPTION_DURATION, offsetof(struct config, image_kept), 1000, 31536000000, "DURATION",
         "how long to keep an unpacked image after its last use (default 24h)"},
	{"image-timeout", OPTION_DURATION, offsetof(struct config, image_timeout), 100, 86400000, "DURATION",
         "how long a registry may send nothing before a pull fails (default 30s)"},
	{"task-processes", OPTION_NUMBER, offsetof(struct config, task_processes), 0, 1000000, "N",
         "default limit on a task's processes and threads; 0 means unlimited (default 4096)"},
	{"task-disk", OPTION_SIZE, offsetof(struct config, task_disk), 0, 1LL << 50, "SIZE",
         "default disk limit for a task's working directory; 0 means unlimited (default 0)"},
	{"network-port", OPTION_NUMBER, offsetof(struct config, network_port), 1, 65535, "PORT",
         "UDP port of the WireGuard tunnel for jobs with `network` (default: the node's own port plus 2, normally 9191)"},
	{"network-mtu", OPTION_NUMBER, offsetof(struct config, network_mtu), MAP_MTU_MIN, MAP_MTU_MAX, "BYTES",
         "MTU of tasks with `network` (default: that of the default route or of the routes to other nodes, less 80, and at most 1420)"},
	{"volume-dir", OPTION_TEXT, offsetof(struct config, volume_dir), 0, 0, "DIR",
         "directory for the volumes of jobs (default: the data directory's path followed by -volumes)"},
	{"log-tail", OPTION_NUMBER, offsetof(struct config, log_tail), 0, 1000000000, "N",
         "number of Raft log entries to keep before the catalog's checkpoint (default 100000)"},
	{"backup-count", OPTION_NUMBER, offsetof(struct config, backup_count), 0, BACKUP_COUNT_MAX, "N",
         "number of snapshots of the catalog that a server keeps in DIR/backups; 0 takes none (at most 5, default 3)"},
	{"backup-every", OPTION_DURATION, offsetof(struct config, backup_every), 1000, 31536000000, "DURATION",
         "time between those snapshots (default 6h)"},
	{"backup-max", OPTION_SIZE, offsetof(struct config, backup_max), 1, 1LL << 50, "SIZE",
         "maximum total size of those snapshots, including the one being written (default 8GiB)"},
	{"fill-disk", OPTION_SWITCH, offsetof(struct config, fill_disk), 0, 0, "[true|false]",
         "go on with steps and cancellations until a write fails, instead of keeping the disk's last MiB"},
	{"protect-disk", OPTION_SWITCH, offsetof(struct config, protect_disk), 0, 0, "[true|false]",
         "fail a step or batch task whose directory has filled the disk, and delete that directory (default true)"},
	{"log-kept", OPTION_DURATION, offsetof(struct config, log_kept), 1000, 31536000000, "DURATION",
         "how long to keep the log of a finished task or step, unless it is a last failure or submitted (default 24h)"},
	{"log-kept-size", OPTION_SIZE, offsetof(struct config, log_kept_size), 1 << 20, 1LL << 50, "SIZE",
         "maximum total size of the logs of finished tasks, and of those of steps (default 1GiB each)"},
	{"failed-kept-size", OPTION_SIZE, offsetof(struct config, failed_kept_size), 1 << 20, 1LL << 50, "SIZE",
         "maximum total size of the directories that --keep-failed keeps (default 1GiB)"},
	{"log-kept-count", OPTION_NUMBER, offsetof(struct config, log_kept_count), 1, 20000, "N",
         "maximum number of logs of finished tasks, and of steps (at most 20000, default 2000 each)"},
	{"log-syslog", OPTION_TEXT, offsetof(struct config, log_syslog), 0, 0, "ADDRESS",
         "forward task and step logs to syslog: the path of a socket such as /dev/log, udp://HOST:PORT or tcp://HOST:PORT"},
	{"log-command", OPTION_TEXT, offsetof(struct config, log_command), 0, 0, "COMMAND",
         "forward task and step logs as JSON lines to the standard input of this shell command"},
	{"salvage", OPTION_TEXT, offsetof(struct config, salvage), 0, 0, "FILE",
         "write a stopped node's catalog and Raft log to FILE for `clusterctl snapshot restore`, then exit"},
	{"log-level", OPTION_LEVEL, 0, 0, 0, "LEVEL", "debug, info, warning or error (default info)"},
	{"log-format", OPTION_LOG_FORMAT, offsetof(struct config, log_json), 0, 0, "text|json",
         "format of the log on standard error; json writes one object per line (default text)"},
};

#define OPTION_COUNT (sizeof options / sizeof options[0])

struct option_text config_option_text(size_t index)
{
	if (index >= OPTION_COUNT)
		return (struct option_text){0};
	return (struct option_text){options[index].name, options[index].argument, options[index].help};
}

/* --- one option ---------------------------------------------------------------------------------------------------- */

static int put_number(const struct option *option, struct slice text, long long *ret, struct error *error)
{
	if (json_integer(text, option->low, option->high, ret) != 0)
		return error_set(error, ERR_INVALID, "%s must be a whole number from %lld to %lld, not \"%.*s\"", option->name,
		                 option->low, option->high, SLICE_ARGS(text));
	return 0;
}

static int put_size(const struct option *option, struct slice text, long long *ret, struct error *error)
{
	uint64_t bytes;
	if (!quantity_bytes(text, (uint64_t)option->high, &bytes) || bytes < (uint64_t)option->low)
		return error_set(error, ERR_INVALID, "%s must be a size such as 512M or 2GiB, from %lld to %lld bytes, not \"%.*s\"",
		                 option->name, option->low, option->high, SLICE_ARGS(text));
	*ret = (long long)bytes;
	return 0;
}

static int put_duration(const struct option *option, struct slice text, msec *ret, struct error *error)
{
	int64_t duration;
	if (parser_duration(text, &duration) != 0 || duration < option->low || duration > option->high)
		return error_set(error, ERR_INVALID, "%s must be a duration from %lldms to %llds, not \"%.*s\"", option->name,
		                 option->low, option->high / 1000, SLICE_ARGS(text));
	*ret = duration;
	return 0;
}

static int put_tag(struct config *config, struct slice text, struct error *error)
{
	const char *equals = memchr(text.data, '=', text.size);
	struct buffer tags = BUFFER_EMPTY;
	if (equals == NULL || equals == text.data)
		return error_set(error, ERR_INVALID, "a tag must be KEY=VALUE, as in gpu=1, not \"%.*s\"", SLICE_ARGS(text));
	size_t length = strlen(config->tags);
	buffer_append(&tags, config->tags, length - 1);
	if (length > 2)
		buffer_append_char(&tags, ',');
	json_quote(&tags, (struct slice){text.data, (size_t)(equals - text.data)});
	buffer_append_char(&tags, ':');
	json_quote(&tags, (struct slice){equals + 1, text.size - (size_t)(equals - text.data) - 1});
	buffer_append_char(&tags, '}');
	int code = json_check(buffer_slice(&tags), error); /* refuses a key that is there already */
	if (code == 0) {
		mem_free(config->tags);
		config->tags = mem_string(buffer_string(&tags));
	} else {
		error_prefix(error, "tag %.*s", SLICE_ARGS(text));
	}
	buffer_finish(&tags);
	return code;
}

static int put_ports(struct config *config, struct slice text, struct error *error)
{
	if (quantity_ports(text, &config->port_low, &config->port_high))
		return 0;
	return error_set(error, ERR_INVALID, "task-ports must be LOW-HIGH, ports from 1 to 65535, not \"%.*s\"",
	                 SLICE_ARGS(text));
}

/* One address, or several with commas between them. */
static int put_join(struct config *config, struct slice text, struct error *error)
{
	const char *end = text.data + text.size;
	for (const char *at = text.data; at <= end;) {
		const char *comma = memchr(at, ',', (size_t)(end - at));
		size_t size = (size_t)((comma != NULL ? comma : end) - at);
		if (config->join_count == CONFIG_JOIN_MAX)
			return error_set(error, ERR_LIMIT, "too many join addresses (the limit is %d)", CONFIG_JOIN_MAX);
		if (size > CONFIG_JOIN_SIZE_MAX)
			return error_set(error, ERR_LIMIT, "a join address is longer than %d bytes", CONFIG_JOIN_SIZE_MAX);
		char *address = mem_format("%.*s", SLICE_ARGS(json_trim((struct slice){at, size})));
		int code = discovery_check(address, error);
		if (code != 0) {
			mem_free(address);
			return code;
		}
		mem_grow(config->join, config->join_capacity, config->join_count + 1);
		config->join[config->join_count++] = address;
		at += size + 1;
	}
	return 0;
}

static int put_role(struct config *config, struct slice text, struct error *error)
{
	config->agent = slice_is(text, "agent");
	if (!config->agent && !slice_is(text, "server"))
		return error_set(error, ERR_INVALID, "role must be server or agent, not \"%.*s\"", SLICE_ARGS(text));
	return 0;
}

static int put_choice(const struct option *option, struct slice text, const char *off, const char *on, bool *ret,
                      struct error *error)
{
	*ret = slice_is(text, on);
	if (!*ret && !slice_is(text, off))
		return error_set(error, ERR_INVALID, "%s must be %s or %s, not \"%.*s\"", option->name, off, on, SLICE_ARGS(text));
	return 0;
}

static int option_put(struct config *config, const struct option *option, struct slice text, struct error *error)
{
	char *place = (char *)config + option->offset;
	struct buffer plain = BUFFER_EMPTY;
	int code = 0;
	buffer_append_slice(&plain, text);
	switch (option->kind) {
	case OPTION_TEXT:
		if (text.size == 0 || memchr(text.data, '\0', text.size) != NULL) {
			code = error_set(error, ERR_INVALID, "%s must not be empty", option->name);
			break;
		}
		mem_free(*(char **)place);
		*(char **)place = mem_string(buffer_string(&plain));
		break;
	case OPTION_NUMBER:
		code = put_number(option, text, (long long *)place, error);
		break;
	case OPTION_SIZE:
		code = put_size(option, text, (long long *)place, error);
		break;
	case OPTION_DURATION:
		code = put_duration(option, text, (msec *)place, error);
		break;
	case OPTION_LEVEL:
		if (log_level_parse(buffer_string(&plain), &config->log_level) != 0)
			code = error_set(error, ERR_INVALID, "log-level must be debug, info, warning or error, not \"%.*s\"",
			                 SLICE_ARGS(text));
		break;
	case OPTION_SWITCH:
		code = put_choice(option, text, "false", "true", (bool *)place, error);
		break;
	case OPTION_LOG_FORMAT:
		code = put_choice(option, text, "text", "json", (bool *)place, error);
		break;
	case OPTION_PORTS:
		code = put_ports(config, text, error);
		break;
	case OPTION_WORDS:
		buffer_append((struct buffer *)place, buffer_string(&plain), text.size + 1);
		break;
	case OPTION_TAG:
		code = put_tag(config, text, error);
		break;
	case OPTION_RESOURCE:
		code = resource_text_add(&config->resources, text, error);
		break;
	case OPTION_ROLE:
		code = put_role(config, text, error);
		break;
	case OPTION_JOIN:
		code = put_join(config, text, error);
		break;
	}
	buffer_finish(&plain);
	return code;
}

static const struct option *option_find(struct slice name, char separator)
{
	for (size_t i = 0; i < OPTION_COUNT; i++) {
		const char *known = options[i].name;
		size_t at = 0;
		while (at < name.size && known[at] != '\0' && (known[at] == '-' ? separator : known[at]) == name.data[at])
			at++;
		if (at == name.size && known[at] == '\0')
			return &options[i];
	}
	return NULL;
}

/* --- the file ------------------------------------------------------------------------------------------------------ */

static int read_file(const char *path, struct buffer *out, struct error *error)
{
	if (file_read(path, SYNTAX_SOURCE_SIZE_MAX, out) == 0)
		return 0;
	if (errno == EFBIG)
		return error_set(error, ERR_LIMIT, "%s is larger than the limit of %u bytes", path, SYNTAX_SOURCE_SIZE_MAX);
	return error_set(error, ERR_IO, "cannot read the configuration file %s: %s", path, strerror(errno));
}

/* One value, or an item of a list, as the command line would have it. */
static void put_value(struct config *config, const struct option *option, const struct syntax_value *value,
                      struct diagnostics *diagnostics)
{
	struct arena arena = {0};
	struct error error;
	int code;
	if (value->kind == SYNTAX_VALUE_STRING)
		code = option_put(config, option, parser_unquote(value->text, &arena), &error);
	else if (value->kind != SYNTAX_VALUE_LIST && value->kind != SYNTAX_VALUE_OBJECT && value->kind != SYNTAX_VALUE_NULL)
		code = option_put(config, option, value->text, &error);
	else
		code = error_set(&error, ERR_INVALID, "%s takes a string, a number or a duration", option->name);
	if (code != 0)
		diagnostics_error(diagnostics, value->span, "%s", error.text);
	arena_finish(&arena);
}

static void report_unknown(const struct syntax_name *key, struct diagnostics *diagnostics)
{
	char nearest[SUGGEST_NAME_SIZE_MAX + 1];
	struct diagnostic *diagnostic = diagnostics_error(diagnostics, key->span, "there is no setting `%.*s`", SLICE_ARGS(key->text));
	if (config_nearest_option(key->text, '_', nearest))
		diagnostics_hint(diagnostics, diagnostic, "did you mean `%s`?", nearest);
}

static void put_setting(struct config *config, const struct syntax_setting *setting, struct diagnostics *diagnostics)
{
	const struct option *option = option_find(setting->key.text, '_');
	const struct syntax_value *value = setting->value;
	if (slice_is(setting->key.text, "require_tls") || slice_is(setting->key.text, "allow_plaintext_peers") ||
	    slice_is(setting->key.text, "plaintext")) {
		log_write(LOG_WARNING, "config", "%.*s in the configuration file has no effect: nodes accept only TLS",
		          SLICE_ARGS(setting->key.text));
	} else if (option == NULL) {
		report_unknown(&setting->key, diagnostics);
	} else if (value->kind == SYNTAX_VALUE_LIST &&
	           (option->kind == OPTION_TAG || option->kind == OPTION_JOIN || option->kind == OPTION_WORDS)) {
		for (uint32_t i = 0; i < value->item_count; i++)
			put_value(config, option, value->items[i], diagnostics);
	} else {
		put_value(config, option, value, diagnostics);
	}
}

/* A file that is valid as it stands is not rewritten, so it cannot change its meaning. */
static void add_missing_quotes(struct buffer *text)
{
	struct arena arena = {0};
	struct diagnostics diagnostics = {0};
	struct syntax_settings settings;
	struct source source = {SLICE(""), buffer_slice(text), 0};
	if (parser_parse_settings(&source, &arena, &settings, &diagnostics, NULL) == ERR_INVALID) {
		struct buffer quoted = BUFFER_EMPTY;
		config_add_quotes(source.text, &quoted);
		buffer_finish(text);
		*text = quoted;
	}
	diagnostics_finish(&diagnostics);
	arena_finish(&arena);
}

static int config_file(struct config *config, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	struct arena arena = {0};
	struct diagnostics diagnostics = {0};
	struct syntax_settings settings;
	int code = read_file(config->config_file, &text, error);
	if (code == 0) {
		struct buffer bytes = text;
		text = (struct buffer){0};
		text_file_decode(buffer_slice(&bytes), &text, NULL); /* The parser shows where it is not text. */
		buffer_finish(&bytes);
		add_missing_quotes(&text);
		struct source source = {slice_of(config->config_file), buffer_slice(&text), 0};
		code = parser_parse_settings(&source, &arena, &settings, &diagnostics, error);
		config_explain_errors(&source, &diagnostics);
		for (uint32_t i = 0; code == 0 && i < settings.count; i++)
			put_setting(config, &settings.entries[i], &diagnostics);
		if (diagnostics.error_count != 0) {
			struct buffer rendered = BUFFER_EMPTY;
			diagnostics_render(&diagnostics, &rendered);
			while (rendered.size > 0 && rendered.data[rendered.size - 1] == '\n')
				rendered.size--;
			code = error_set(error, ERR_INVALID, "%s", buffer_string(&rendered));
			buffer_finish(&rendered);
		}
		diagnostics_finish(&diagnostics);
	}
	arena_finish(&arena);
	buffer_finish(&text);
	return code;
}

/* --- all of it ----------------------------------------------------------------------------------------------------- */

/* Elsewhere each tag stands by itself, and may have commas of its own. */
static int put_tags(struct config *config, const char *text, struct error *error)
{
	int code = 0;
	while (text != NULL && code == 0) {
		const char *comma = strchr(text, ',');
		code = put_tag(config, comma != NULL ? (struct slice){text, (size_t)(comma - text)} : slice_of(text), error);
		text = comma != NULL ? comma + 1 : NULL;
	}
	return code;
}

static int config_environment(struct config *config, struct error *error)
{
	for (size_t i = 0; i < OPTION_COUNT; i++) {
		char name[64] = "CLUSTERD_";
		size_t at = strlen(name);
		for (const char *from = options[i].name; *from != '\0'; from++)
			name[at++] = *from == '-' ? '_' : (char)toupper((unsigned char)*from);
		name[at] = '\0';
		const char *value = getenv(name);
		if (value == NULL)
			continue;
		int code = options[i].kind == OPTION_TAG ? put_tags(config, value, error)
		                                         : option_put(config, &options[i], slice_of(value), error);
		if (code != 0) {
			error_prefix(error, "%s", name);
			return code;
		}
	}
	return 0;
}

static int no_such_option(struct slice name, struct error *error)
{
	char nearest[SUGGEST_NAME_SIZE_MAX + 1];
	if (config_nearest_option(name, '-', nearest))
		return error_set(error, ERR_INVALID, "unknown option --%.*s; did you mean --%s?", SLICE_ARGS(name), nearest);
	return error_set(error, ERR_INVALID, "unknown option --%.*s; see clusterd --help", SLICE_ARGS(name));
}

/* Finds the value of an argument "--name value" or "--name=value"; moves *at past it. */
static int argument_value(int argc, char **argv, int *at, struct slice *ret_name, struct slice *ret_value,
                          struct error *error)
{
	const char *argument = argv[*at];
	char nearest[SUGGEST_NAME_SIZE_MAX + 1];
	if (strncmp(argument, "--", 2) != 0 && config_nearest_option(slice_of(argument), '-', nearest))
		return error_set(error, ERR_INVALID, "\"%s\" is not an option; did you mean --%s?", argument, nearest);
	if (strncmp(argument, "--", 2) != 0)
		return error_set(error, ERR_INVALID, "\"%s\" is not an option; see clusterd --help", argument);
	const char *equals = strchr(argument, '=');
	*ret_name = equals != NULL ? (struct slice){argument + 2, (size_t)(equals - argument - 2)} : slice_of(argument + 2);
	if (equals != NULL) {
		*ret_value = slice_of(equals + 1);
	} else if (slice_is(*ret_name, "help") || slice_is(*ret_name, "man") || slice_is(*ret_name, "markdown") ||
	           slice_is(*ret_name, "version")) {
		*ret_value = SLICE("");
	} else if (!slice_is(*ret_name, "config") && option_find(*ret_name, '-') == NULL) {
		return no_such_option(*ret_name, error);
	} else if (!slice_is(*ret_name, "config") && option_find(*ret_name, '-')->kind == OPTION_SWITCH &&
	           (*at + 1 >= argc || argv[*at + 1][0] == '-')) {
		*ret_value = SLICE("true");
	} else if (*at + 1 >= argc) {
		return error_set(error, ERR_INVALID, "%s needs a value", argument);
	} else {
		*ret_value = slice_of(argv[++*at]);
	}
	++*at;
	return 0;
}

static int config_arguments(struct config *config, int argc, char **argv, bool only_file, struct error *error)
{
	int at = 1;
	while (at < argc) {
		struct slice name;
		struct slice value;
		int code = argument_value(argc, argv, &at, &name, &value, error);
		if (code != 0)
			return code;
		if (slice_is(name, "help")) {
			config->help = true;
			continue;
		}
		if (slice_is(name, "man")) {
			config->man = true;
			continue;
		}
		if (slice_is(name, "markdown")) {
			config->markdown = true;
			continue;
		}
		if (slice_is(name, "version")) {
			config->version = true;
			continue;
		}
		if (slice_is(name, "config")) {
			mem_free(config->config_file);
			config->config_file = mem_format("%.*s", SLICE_ARGS(value));
			continue;
		}
		const struct option *option = option_find(name, '-');
		if (option == NULL)
			return no_such_option(name, error);
		code = only_file ? 0 : option_put(config, option, value, error);
		if (code != 0)
			return code;
	}
	return 0;
}

/* Other nodes learn of only-selected by a tag, which the catalog keeps while the agent is away. */
static int put_own_tags(struct config *config, struct error *error)
{
	return config->only_selected ? put_tag(config, SLICE(TAG_ONLY_SELECTED "=true"), error) : 0;
}

int config_read(int argc, char **argv, struct config *ret_config, struct error *error)
{
	struct config config;
	config_defaults(&config);
	config.argc = argc;
	config.argv = argv;
	const char *file = getenv("CLUSTERD_CONFIG");
	config.config_file = mem_string(file);
	int code = config_arguments(&config, argc, argv, true, error);
	if (code == 0 && config.config_file != NULL && !config.help && !config.man && !config.markdown && !config.version)
		code = config_file(&config, error);
	if (code == 0)
		code = config_environment(&config, error);
	if (code == 0)
		code = config_arguments(&config, argc, argv, false, error);
	if (code == 0)
		code = put_own_tags(&config, error);
	config_derive_defaults(&config);
	if (code == 0)
		code = config_check(&config, error);
	if (code != 0) {
		config_finish(&config);
		return code;
	}
	*ret_config = config;
	return 0;
}

int config_reload(struct config *config, struct error *error)
{
	struct config now;
	if (config->config_file == NULL)
		return 0;
	config_defaults(&now);
	now.config_file = mem_string(config->config_file);
	now.log_level = config->log_level;
	int code = config_file(&now, error);
	enum log_level log_level = now.log_level; /* as the file has it: it was written since */
	if (code == 0)
		code = config_environment(&now, error);
	if (code == 0)
		code = config_arguments(&now, config->argc, config->argv, false, error);
	now.only_selected = config->only_selected;
	if (code == 0)
		code = put_own_tags(&now, error);
	if (code == 0) {
		char *tags = config->tags;
		config->log_level = log_level;
		config->tags = now.tags;
		now.tags = tags;
	}
	config_finish(&now);
	return code;
}

void config_finish(struct config *config)
{
	mem_free(config->config_file);
	mem_free(config->data_dir);
	mem_free(config->volume_dir);
	mem_free(config->name);
	mem_free(config->listen);
	mem_free(config->advertise);
	mem_free(config->http);
	mem_free(config->http_hosts);
	mem_free(config->http_origins);
	mem_free(config->http_link_url);
	mem_free(config->tls_cert);
	mem_free(config->tls_key);
	mem_free(config->dns);
	mem_free(config->image_runtime);
	mem_free(config->datacenter);
	mem_free(config->tags);
	mem_free(config->salvage);
	buffer_finish(&config->resources);
	mem_free(config->log_syslog);
	mem_free(config->log_command);
	buffer_finish(&config->sandbox_users);
	buffer_finish(&config->sandbox_read_only);
	buffer_finish(&config->sandbox_writable);
	buffer_finish(&config->extensions);
	buffer_finish(&config->extension_options);
	mem_free(config->extension_dir);
	mem_free(config->secret_file);
	mem_free(config->cluster);
	mem_free(config->kubernetes_mount);
	for (size_t i = 0; i < config->join_count; i++)
		mem_free(config->join[i]);
	mem_free(config->join);
}

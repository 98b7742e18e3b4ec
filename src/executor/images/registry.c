/* Asks a registry for tags, manifests and blobs, as the OCI distribution specification says. curl makes each request, and
 * gets the address and the credentials on its standard input, because anybody can read a command line. A mirror that fails
 * is left for the next one, and in the end for the registry itself. */
#include "executor/images/pull.h"

#include "base/json.h"
#include "base/terminal.h"

#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* The same types as skopeo asks for, so that a tag has the same digest for both. */
#define ACCEPT                                                                                                       \
	"Accept: application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json, " \
	"application/vnd.docker.distribution.manifest.v1+prettyjws, "                                                \
	"application/vnd.docker.distribution.manifest.v1+json, "                                                     \
	"application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.oci.image.index.v1+json"
#define UNREACHABLE "the registry cannot be reached"
#define BROKEN "the connection to the registry broke"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:[]"
#define EXPLANATION_MAX 200
#define HEAD "head\n"
#define RETRY_AFTER_MAX_S 30 /* a client waits for all retries of a lookup */
#define USUAL_RULES 2        /* the index of the first */
#define CURL_NO_CONNECTION 7
#define CURL_NO_TLS 35

/* The first two apply only while it is not known whether the registry has TLS. */
static const struct program_rule rules[] = {
	{"curl: (7)", ERR_CLOSED, false, false, UNREACHABLE},
	{"curl: (35)", ERR_CLOSED, false, false, BROKEN},
	{"curl: (5)", ERR_CLOSED, true, false, "the proxy cannot be reached"},
	{"curl: (6)", ERR_CLOSED, true, false, UNREACHABLE},
	{"curl: (7)", ERR_CLOSED, true, false, UNREACHABLE},
	{"curl: (28)", ERR_CLOSED, true, false, UNREACHABLE},
	{"curl: (16)", ERR_CLOSED, true, false, BROKEN},
	{"curl: (18)", ERR_CLOSED, true, false, BROKEN},
	{"curl: (35)", ERR_CLOSED, true, false, BROKEN},
	{"curl: (52)", ERR_CLOSED, true, false, BROKEN},
	{"curl: (55)", ERR_CLOSED, true, false, BROKEN},
	{"curl: (56)", ERR_CLOSED, true, false, BROKEN},
	{"curl: (92)", ERR_CLOSED, true, false, BROKEN},
	{"curl: (23)", ERR_NO_SPACE, false, false, NULL},
	{"curl: (60)", ERR_DENIED, false, false,
         "the node does not trust the registry's certificate; see SSL_CERT_FILE and /etc/containers/certs.d"},
	{0},
};

struct request {
	const char *url;
	const char *settings; /* further lines of curl's configuration */
	const char *what;     /* is asked for, as in "no such image" */
	const char *path;     /* gets the body */
	const char *digest;   /* that the body must have; may be NULL */
	int64_t size;         /* of a blob */
	size_t first_rule;
	bool is_blob;
	bool is_tag;    /* the body must be a manifest, whose digest is not known */
	bool is_single; /* it is not retried */
	/* The answer: */
	struct buffer headers; /* of all redirects too */
	long status;
	int exit_code;
	msec retry_after;
	struct error refusal; /* of an earlier attempt */
};

/* The mirror or registry that is being asked. */
static struct source {
	size_t index;
	const char *host;          /* in messages, its token service while that is asked */
	const char *base;          /* the URL up to /v2/; NULL: there has been no request yet */
	const char *authorization; /* as a line of curl's configuration */
	const char *failures;      /* of the mirrors before it */
} source = {.authorization = "", .failures = ""};
static const struct registry_config *config;
static struct arena *const arena = &pull_order.arena;

void registry_use(const struct registry_config *wanted)
{
	config = wanted;
}

/* ---- One request ---- */

/* A line of curl's configuration. Control characters cannot start another line, or another header. */
static const char *setting(const char *name, const char *value)
{
	struct buffer line = BUFFER_EMPTY;
	buffer_format(&line, "%s = \"", name);
	for (; *value != '\0'; value++) {
		if (*value == '"' || *value == '\\')
			buffer_append_char(&line, '\\');
		buffer_append_char(&line, (unsigned char)*value < ' ' ? ' ' : *value);
	}
	const char *kept = text_format(arena, "%s\"\n", buffer_string(&line));
	buffer_finish(&line);
	return kept;
}

/* What follows `start` in the last line of the headers that begins with it, or "". */
static const char *header(struct request *request, const char *start)
{
	struct slice found = SLICE("");
	for (const char *line = buffer_string(&request->headers); *line != '\0'; line += strspn(line, "\r\n")) {
		if (strncasecmp(line, start, strlen(start)) == 0) {
			found.data = line + strlen(start) + strspn(line + strlen(start), " \t");
			found.size = strcspn(found.data, "\r\n");
		}
		line += strcspn(line, "\r\n");
	}
	return arena_string(arena, found);
}

/* The status, with the registry's own words if it has sent any. */
static const char *explanation(const struct request *request)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice first = SLICE("null");
	struct buffer text = BUFFER_EMPTY;
	json_iterate(&iterator, pull_list(pull_json(pull_read_file(request->path)), "errors"));
	json_next(&iterator, &key, &first);
	struct slice words = slice_of(pull_text(first, "message"));
	words = words.size <= EXPLANATION_MAX ? words : slice_of(pull_text(first, "code"));
	buffer_format(&text, "HTTP %ld%s", request->status,
	              words.size > 0 && words.size <= EXPLANATION_MAX ? ": " : "");
	while (words.size > 0 && words.size <= EXPLANATION_MAX) {
		struct slice character = terminal_next(&words);
		buffer_append_slice(&text, slice_is(character, "\n") ? SLICE(" ") : character);
	}
	const char *kept = arena_string(arena, buffer_slice(&text));
	buffer_finish(&text);
	return kept;
}

static int refuse(const struct request *request, struct error *error)
{
	const char *said = explanation(request);
	bool wrong_login = request->status == 401 && strstr(request->settings, "user = ") != NULL;
	if (request->status == 401 || request->status == 403) {
		error_set(error, ERR_DENIED, "%s denies access (%s); %s" PULL_LOGIN_HINT, source.host, said,
		          wrong_login ? IMAGE_WRONG_LOGIN ", so " : "");
		return error_because(error, ERR_DENIED, wrong_login ? REASON_WRONG_LOGIN : REASON_NO_IMAGE);
	}
	if (request->status == 404)
		return error_because(error,
		                     error_set(error, ERR_NOT_FOUND, "%s has no such %s", source.host, request->what),
		                     REASON_NO_IMAGE);
	if (request->status == 429)
		return error_set(error, ERR_BUSY,
		                 "%s limits the rate of pulls (%s); wait, or use `clusterctl registry login`",
		                 source.host, said);
	return error_set(error, request->status >= 500 || request->status == 408 ? ERR_BUSY : ERR_INVALID,
	                 "%s has answered with an error (%s)", source.host, said);
}

/* Retry-After has seconds or a date. */
static long long seconds_to_wait(struct request *request)
{
	const char *text = header(request, "Retry-After:");
	struct tm date = {0};
	return strptime(text, "%a, %d %b %Y %T GMT", &date) != NULL ? timegm(&date) - time(NULL)
	                                                            : strtoll(text, NULL, 10);
}

/* Only an answer that is worth another attempt is an error here. */
static int check_answer(void *context, struct error *error)
{
	struct request *request = context;
	const char *status = strchr(header(request, "HTTP/"), ' ');
	request->status = status != NULL ? strtol(status, NULL, 10) : 0;
	if (request->status != 200 && refuse(request, error) == ERR_BUSY) {
		long long seconds = seconds_to_wait(request);
		request->refusal = *error;
		if (seconds > RETRY_AFTER_MAX_S)
			return error_set(error, ERR_LIMIT, "%s; it asks for a wait of %lld s", request->refusal.text,
			                 seconds);
		request->retry_after = seconds > 0 ? seconds * 1000 : 0;
		return ERR_BUSY;
	}
	if (request->status == 200 && request->is_tag &&
	    json_kind(pull_json(pull_read_file(request->path))) != JSON_OBJECT)
		return error_set(error, ERR_INVALID, "%s has sent a manifest that is not a JSON object", source.host);
	/* The digest of a signed manifest of Docker's schema 1 covers only a part of it. skopeo checks that. */
	if (request->status != 200 || request->digest == NULL ||
	    strcmp(pull_digest_of(request->path), request->digest) == 0 ||
	    (!request->is_blob &&
	     slice_is(pull_member(pull_json(pull_read_file(request->path)), "schemaVersion"), "1")))
		return 0;
	return error_set(error, ERR_BUSY, "%s has sent damaged data, which does not have the digest %.19s", source.host,
	                 request->digest);
}

static int64_t watch(void *context, struct error *error)
{
	const struct request *request = context;
	struct stat status = {0};
	pull_note_progress(PULL_DOWNLOADING);
	if (stat(request->path, &status) == 0 && status.st_size - PULL_DOCUMENT_MAX > request->size)
		return error_set(error, ERR_LIMIT, "%s sends more data than the image should have", source.host);
	return status.st_size;
}

/* That a registry on loopback has no TLS is not worth a message. */
static void note_message(void *context, const char *line)
{
	const struct request *request = context;
	if (request->first_rule == USUAL_RULES || strstr(line, "curl: (35)") == NULL)
		pull_note_message(NULL, line);
}

/* Makes curl treat the environment as skopeo does: SSL_CERT_FILE always counts, and loopback needs no proxy. */
static const char *environment_settings(void)
{
	const char *direct = getenv("NO_PROXY") != NULL ? getenv("NO_PROXY") : getenv("no_proxy");
	const char *file = getenv("SSL_CERT_FILE");
	if (direct == NULL || strcmp(direct, "*") != 0)
		direct = text_format(arena, "localhost,127.0.0.1,127.0.0.0/8,::1,%s", direct != NULL ? direct : "");
	return text_format(arena, "%s%s", setting("noproxy", direct),
	                   file != NULL && access(file, R_OK) == 0 ? setting("cacert", file) : "");
}

static int perform(struct request *request, struct error *error)
{
	bool insecure = config->sources[source.index].insecure;
	const char *input = text_format(arena, "%s%s%s%s%s", setting("url", request->url),
	                                setting("output", request->path), request->settings, environment_settings(),
	                                insecure ? "insecure\nproto = \"=http,https\"\n" : "proto = \"=https\"\n");
	const struct program_call call = {
		.argv = PROGRAM_ARGV("curl", "--disable", "--silent", "--show-error", "--globoff", "--location",
	                             "--no-buffer", "--user-agent", "clusterd", "--dump-header", "-", "--config", "-"),
		.input = slice_of(input),
		.output = &request->headers,
		.silence_limit = pull_order.timeout,
		.retries = request->is_single ? 0 : PULL_RETRIES,
		.asked_delay = &request->retry_after,
		.rules = rules + request->first_rule,
		.message = note_message,
		.progress = watch,
		.check = check_answer,
		.context = request,
		.ret_exit_code = &request->exit_code,
	};
	buffer_clear(&request->headers);
	int code = program_run(&call, error);
	if (code == ERR_TIMEOUT)
		error_set(error, code, "%s%s%s has sent nothing for %g s; see the node option image-timeout",
		          request->refusal.text, request->refusal.code != 0 ? "; then " : "", source.host,
		          (double)pull_order.timeout / 1000);
	return code;
}

static struct request small_request(const char *url, const char *settings)
{
	return (struct request){.url = url,
	                        .settings = settings,
	                        .what = "image (manifest unknown)",
	                        .path = pull_memory_file(SLICE("")),
	                        .first_rule = USUAL_RULES};
}

/* ---- Authentication ---- */

/* A credential helper exits with 1 and says this if the registry is not one of its own. */
static int ask_helper(const char *helper, const char **login, struct error *error)
{
	struct buffer output = BUFFER_EMPTY;
	const char *program = text_format(arena, "docker-credential-%s", helper);
	const struct program_call call = {.argv = PROGRAM_ARGV(program, "get"),
	                                  .input = slice_of(source.host),
	                                  .output = &output,
	                                  .time_limit = pull_order.timeout,
	                                  .hang_is_final = true,
	                                  .retries = PULL_RETRIES,
	                                  .message = pull_note_message};
	int code = program_run(&call, error);
	struct slice answer = pull_json(buffer_slice(&output));
	const char *said = buffer_string(&output);
	if (code == 0 && json_kind(answer) != JSON_OBJECT)
		code = error_set(error, ERR_INVALID, "%s did not print credentials as JSON", program);
	else if (code == 0 && pull_text(answer, "Secret")[0] != '\0')
		*login = text_format(arena, "%s:%s", pull_text(answer, "Username"), pull_text(answer, "Secret"));
	else if (strstr(said, "credentials not found") != NULL)
		code = 0;
	else if (code == ERR_IO && said[0] != '\0' && strchr(said, '{') == NULL && output.size <= EXPLANATION_MAX)
		error_set(error, code, "%s: %.*s", program, (int)strcspn(said, "\n"), said);
	buffer_finish(&output);
	return code;
}

static int find_login(const char **ret_login, struct error *error)
{
	int code = 0;
	*ret_login = pull_login(source.host);
	for (size_t i = 0; i < config->helpers.count && *ret_login == NULL && code == 0; i++) {
		if (strcmp(config->helpers.all[i], "containers-auth.json") != 0)
			code = ask_helper(config->helpers.all[i], ret_login, error);
	}
	return code;
}

/* Of a challenge such as `Bearer realm="URL",service="NAME"`. */
static const char *parameter(const char *challenge, const char *name)
{
	const char *start = strcasestr(challenge, name);
	start = start != NULL ? start + strlen(name) : "";
	bool quoted = *start == '"';
	return arena_string(arena, (struct slice){start + quoted, strcspn(start + quoted, quoted ? "\"" : ", ")});
}

static const char *realm_host(const char *challenge)
{
	const char *realm = parameter(challenge, "realm=");
	const char *host = strstr(realm, "://") != NULL ? strstr(realm, "://") + 3 : realm;
	return text_format(arena, "%.100s", arena_string(arena, (struct slice){host, strspn(host, HOST_CHARACTERS)}));
}

static const char *field(const char *name, const char *value)
{
	return value[0] != '\0' ? setting("data-urlencode", text_format(arena, "%s=%s", name, value)) : "";
}

/* A helper gives the user "<token>" for a refresh token of OAuth 2, which curl would pass on after a redirect. */
static int fetch_token(const char *challenge, const char *login, struct error *error)
{
	const char *path = strchr(config->sources[source.index].repository, '/') + 1;
	const char *proof = text_format(arena, "get\n%s", login != NULL ? setting("user", login) : "");
	if (login != NULL && strncmp(login, "<token>:", 8) == 0)
		proof = text_format(arena, "max-redirs = 0\n%s%s%s", field("grant_type", "refresh_token"),
		                    field("refresh_token", login + 8), field("client_id", "clusterd"));
	struct request request = small_request(
		parameter(challenge, "realm="),
		text_format(arena, "%s%s%s", proof, field("service", parameter(challenge, "service=")),
	                    field("scope", text_format(arena, "repository:%s:pull", path))));
	request.what = "address";
	int code = perform(&request, error);
	buffer_finish(&request.headers);
	if (code != 0 && strstr(error->text, source.host) == NULL)
		error_prefix(error, "%s", source.host);
	if (code == 0 && request.status != 200)
		code = refuse(&request, error);
	if (code != 0) /* A missing address of tokens says nothing about the image. */
		return code == ERR_NOT_FOUND ? error_because(error, code, REASON_NONE) : code;
	struct slice answer = pull_json(pull_read_file(request.path));
	const char *token = pull_text(answer, pull_text(answer, "token")[0] != '\0' ? "token" : "access_token");
	source.authorization = setting("header", text_format(arena, "Authorization: Bearer %s", token));
	return token[0] != '\0' ? 0 : error_set(error, ERR_INVALID, "%s has sent no token", source.host);
}

/* A host to which the registry has redirected the request must not get to ask for the login. */
static bool is_challenge(struct request *request)
{
	return request->status == 401 && header(request, "Location:")[0] == '\0';
}

static int authenticate(struct request *refused, struct error *error)
{
	const char *bearer = header(refused, "WWW-Authenticate: Bearer");
	const char *login;
	int code = find_login(&login, error);
	if (code == 0 && bearer[0] != '\0') {
		const char *host = source.host;
		source.host = text_format(arena, "the token service %s of %s", realm_host(bearer), host);
		code = fetch_token(bearer, login, error);
		source.host = host;
		return code;
	}
	source.authorization = login != NULL ? setting("user", login) : "";
	return code;
}

/* Finds out whether the source has TLS, and how it authenticates. */
static int open_source(struct error *error)
{
	const struct registry_place *place = &config->sources[source.index];
	source.host = arena_string(arena, (struct slice){place->repository, strcspn(place->repository, "/")});
	const char *host = strcmp(source.host, IMAGE_DEFAULT_REGISTRY) == 0 ? IMAGE_DEFAULT_HOST : source.host;
	bool has_port = strchr(strchr(host, ']') != NULL ? strchr(host, ']') : host, ':') != NULL;
	struct request request = small_request(text_format(arena, "https://%s/v2/", host), "");
	request.first_rule = place->insecure ? has_port : request.first_rule;
	int code = perform(&request, error);
	if (place->insecure &&
	    (request.exit_code == CURL_NO_TLS || (request.exit_code == CURL_NO_CONNECTION && !has_port))) {
		request.url = text_format(arena, "http://%s/v2/", host);
		request.first_rule = USUAL_RULES;
		code = perform(&request, error);
	}
	source.base = request.url;
	if (code == 0 && is_challenge(&request))
		code = authenticate(&request, error);
	buffer_finish(&request.headers);
	return code;
}

/* ---- Requests ---- */

/* The answer to HEAD has no body, so the reason for a refusal takes a GET. Returns `code`, with a better `error`. */
static int add_reason(struct request *request, int code, struct error *error)
{
	struct error failure = {0};
	struct request get = small_request(request->url, request->settings + strlen(HEAD));
	get.is_single = true;
	int again = perform(&get, &failure);
	buffer_finish(&get.headers);
	if (get.status != request->status)
		return code;
	request->path = get.path;
	return code != 0 && again != 0 ? error_set(error, code, "%s", failure.text) : code;
}

/* A token may have expired since the last request. */
static int ask_source(struct request *request, const char *resource, const char *settings, struct error *error)
{
	int code = source.base == NULL ? open_source(error) : 0;
	request->url = text_format(arena, "%s%s/%s", source.base,
	                           strchr(config->sources[source.index].repository, '/') + 1, resource);
	for (int round = 0; code == 0; round++) {
		request->settings = text_format(arena, "%s%s", settings, source.authorization);
		code = perform(request, error);
		if (code == 0 && round == 0 && is_challenge(request)) {
			code = authenticate(request, error);
			continue;
		}
		bool refused = (code == 0 || code == ERR_BUSY || code == ERR_LIMIT) && request->status >= 400 &&
		               request->status != 404 && request->status != 405;
		return refused && strncmp(settings, HEAD, strlen(HEAD)) == 0 ? add_reason(request, code, error) : code;
	}
	return code;
}

/* `tolerated` is a status that is no failure, beside 200. */
static void ask(struct request *request, const char *resource, const char *settings, long tolerated)
{
	struct error error;
	while (ask_source(request, resource, settings, &error) != 0 ||
	       (request->status != 200 && request->status != tolerated && refuse(request, &error) != 0)) {
		if (error.code == ERR_NO_SPACE || source.index + 1 == config->source_count) {
			if (source.index > 0)
				error_prefix(&error, "%s; and %s", source.failures, source.host);
			pull_fail_with(&error);
		}
		pull_note_message(NULL, text_format(arena, "leaving the mirror %s: %s", source.host, error.text));
		source = (struct source){
			.index = source.index + 1,
			.authorization = "",
			.failures = strlen(error.text) <= EXPLANATION_MAX
		                            ? text_format(arena, "mirror: %s", error.text)
		                            : text_format(arena, "the mirror %s has failed", source.host)};
		request->refusal = (struct error){0};
	}
}

/* Registries do not count a HEAD request as a pull. One that lacks HEAD, or sends no digest, has to send the manifest. */
const char *registry_digest_of_tag(void)
{
	struct request request = small_request(NULL, "");
	const char *resource = text_format(arena, "manifests/%s", pull_order.parts.tag);
	ask(&request, resource, text_format(arena, HEAD "%s", setting("header", ACCEPT)), 405);
	const char *digest = header(&request, "Docker-Content-Digest:");
	if (request.status != 200 || !pull_is_digest(digest)) {
		request.is_tag = true;
		ask(&request, resource, setting("header", ACCEPT), 200);
		digest = pull_digest_of(request.path);
	}
	buffer_finish(&request.headers);
	return digest;
}

struct slice registry_manifest(const char *digest)
{
	struct request request = small_request(NULL, "");
	request.digest = digest;
	ask(&request, text_format(arena, "manifests/%s", digest), setting("header", ACCEPT), 200);
	buffer_finish(&request.headers);
	return pull_read_file(request.path);
}

void registry_blob(const char *digest, int64_t size, const char *path)
{
	struct request request = {.what = text_format(arena, "part of the image as %.19s (blob unknown)", digest),
	                          .path = path,
	                          .digest = digest,
	                          .size = size,
	                          .first_rule = USUAL_RULES,
	                          .is_blob = true};
	ask(&request, text_format(arena, "blobs/%s", digest), "", 200);
	buffer_finish(&request.headers);
}

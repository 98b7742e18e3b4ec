/* Writes the definitions that call a webhook and a heartbeat URL with curl.
 *
 * The URL is a credential. It reaches curl through a pipe and never through a command line, and curl's
 * own messages are not shown, because they quote parts of it, which masking would miss. */
#include "queries/own_jobs/writers.h"

#include "base/json_reader.h"
#include "coordinator/problems/notice.h"

/* Its arguments are more options for curl. It exits with 65 if the server refuses the request permanently. */
#define REQUEST_FUNCTION                                                                                       \
	"fail() { echo \"$1\" >&2; exit ${2:-1}; }\n"                                                          \
	"request() {\n"                                                                                        \
	"  case $URL in\n"                                                                                     \
	"  *[[:space:]\\\"\\\\]*) fail 'the URL in the secret has a space, a quote or a backslash' ;;\n"       \
	"  http://?* | https://?*) ;;\n"                                                                       \
	"  *) fail 'the secret is not a URL that begins with http:// or https://' ;;\n"                        \
	"  esac\n"                                                                                             \
	"  command -v curl >/dev/null || fail 'curl is not installed on this node'\n"                          \
	"  status=$(printf 'url = \"%s\"\\n' \"$URL\" |\n"                                                     \
	"    curl -q -K - -s --globoff --max-time 20 -o /dev/null -w '%{http_code}' \"$@\")\n"                 \
	"  case $?/$status in\n"                                                                               \
	"  */2[0-9]*) ;;\n"                                                                                    \
	"  0/408 | 0/429 | 0/[!4]*) fail \"the server answered with the HTTP status $status\" ;;\n"            \
	"  0/*) fail \"the server answered with the HTTP status $status\" 65 ;;\n"                             \
	"  6/*) fail 'cannot resolve the host of the URL' ;;\n"                                                \
	"  7/*) fail 'cannot connect to the server' ;;\n"                                                      \
	"  28/*) fail 'the server did not answer within 20 s' ;;\n"                                            \
	"  35/* | 60/*) fail 'the TLS handshake failed, or the certificate of the server is not trusted' ;;\n" \
	"  *) fail 'the request failed without an answer; check the URL' ;;\n"                                 \
	"  esac\n"                                                                                             \
	"}\n"

/* A step gets its arguments as a JSON object on standard input. */
static const char post_json[] = REQUEST_FUNCTION "cat >body && request -H 'Content-Type: application/json' "
						 "--data-binary @body";
static const char post_text[] = REQUEST_FUNCTION "printf %s \"$1\" >body && request "
						 "-H 'Content-Type: text/plain; charset=utf-8' --data-binary @body";

/* Slack reads <…> as a link or a mention, and a cause may quote any text. */
void notices_write_webhook(struct slice options, struct buffer *out)
{
	bool as_text = json_is(json_get(options, "format"), "text");
	buffer_append_string(out, "process ClusterdPostNotice(text: Text, began: Json, ended: Json) -> () {\n"
	                          "  exec = [\"sh\", \"-c\", ");
	json_quote(out, slice_of(as_text ? post_text : post_json));
	buffer_format(out, "%s]\n  secrets = {URL: %.*s", as_text ? ", \"sh\", text" : "",
	              SLICE_ARGS(json_get(options, "url-secret")));
	buffer_format(out,
	              "}\n  timeout = 30s\n"
	              "  stdout = none\n"
	              "  retries = unlimited\n"
	              "  fatal_exit_codes = [65]\n"
	              "}\n"
	              "workflow " WEBHOOK_WORKFLOW "(notice: {text: Text, began: Json, ended: Json}) -> () {\n"
	              "  ClusterdPostNotice(%s, notice.began, notice.ended)\n"
	              "}\n",
	              as_text ? "notice.text"
	                      : "join(split(join(split(join(split(notice.text, \"&\"), \"&amp;\"), \"<\"), \"&lt;\"), "
	                        "\">\"), \"&gt;\")");
}

void notices_write_heartbeat(struct slice options, struct buffer *out)
{
	struct slice schedule = json_get(options, "schedule");
	if (json_kind(schedule) != JSON_STRING)
		schedule = SLICE("\"* * * * *\"");
	buffer_format(out, "job " HEARTBEAT_JOB " {\n  type = periodic\n  schedule = %.*s\n  exec = [\"sh\", \"-c\", ",
	              SLICE_ARGS(schedule));
	json_quote(out, SLICE(REQUEST_FUNCTION "request"));
	buffer_format(out, "]\n  secrets = {URL: %.*s}\n  timeout = 30s\n}\n",
	              SLICE_ARGS(json_get(options, "url-secret")));
}

/* Prints a timeline as one HTML page. The page has no scripts and loads nothing, so it can be mailed or archived. */
#include "timeline.h"

#include <inttypes.h>
#include <string.h>

static const char head[] =
	"<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
	"<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
	"<style>\n"
	":root { color-scheme: light dark; }\n"
	"body { font: 14px system-ui, sans-serif; margin: 2em; }\n"
	"table { border-collapse: collapse; width: 100%; }\n"
	"th, td { padding: 4px 10px; text-align: left; white-space: nowrap; border-bottom: 1px solid #8883; }\n"
	".number { text-align: right; font-variant-numeric: tabular-nums; }\n"
	".critical { font-weight: bold; }\n"
	".chart { width: 100%; min-width: 200px; }\n"
	".chart div { position: relative; height: 14px; }\n"
	".chart span { position: absolute; height: 100%; min-width: 2px; }\n"
	".chart i { font-style: normal; float: right; }\n"
	"p span { display: inline-block; width: 1em; height: 1em; margin: 0 .4em -2px 0; }\n"
	".wait { background: #8886; }\n"
	".run { background: #2b7bd6; }\n"
	".failed { background: #d6402b; }\n"
	"</style>\n";

static void print_escaped(const char *text)
{
	for (; text != NULL && *text != '\0'; text++) {
		if (strchr("<>&\"'", *text) != NULL)
			printf("&#%d;", *text);
		else
			putchar(*text);
	}
}

static void print_element(const char *tag, const char *text)
{
	printf("<%s>", tag);
	print_escaped(text);
	printf("</%s>", tag);
}

static void print_span(const struct timeline *timeline, const char *style, msec start, msec duration)
{
	msec elapsed = timeline->end_ms - timeline->started_ms;
	double scale = elapsed > 0 ? 100.0 / (double)elapsed : 0;
	printf("<span class=\"%s\" style=\"left:%.2f%%;width:%.2f%%\"></span>", style,
	       (double)(start - timeline->started_ms) * scale, (double)duration * scale);
}

static void print_call(const struct timeline *timeline, const struct timeline_call *call)
{
	char text[DURATION_TEXT_SIZE];
	msec waited = timeline_wait_ms(timeline, call);
	msec ran = timeline_run_ms(timeline, call);
	printf("<tr%s><td class=\"number\">%u</td>", call->critical ? " class=\"critical\"" : "", call->ref);
	print_element("td", call->process);
	print_element("td", call->state);
	print_element("td", call->node);
	printf("<td class=\"number\">%u</td><td class=\"number\">%s</td>", call->attempts, duration_text(waited, text));
	printf("<td class=\"number\">%s</td><td class=\"chart\"><div>", duration_text(ran, text));
	print_span(timeline, "wait", call->called_ms, waited);
	if (call->started_ms != 0)
		print_span(timeline, strcmp(call->state, "failed") == 0 ? "failed" : "run", call->started_ms, ran);
	puts("</div></td></tr>");
}

void timeline_print_html(const struct timeline *timeline)
{
	char elapsed[DURATION_TEXT_SIZE];
	duration_text(timeline->end_ms - timeline->started_ms, elapsed);
	fputs(head, stdout);
	print_element("title", timeline->process);
	puts("\n</head>\n<body>");
	print_element("h1", timeline->process);
	printf("\n<p>Workflow %" PRIu64 "%s", timeline->id, timeline->key != NULL ? " with key " : "");
	if (timeline->key != NULL)
		print_element("code", timeline->key);
	fputs(": ", stdout);
	print_element("b", timeline->state);
	printf(" after %s, %zu call%s.</p>\n", elapsed, timeline->count, timeline->count == 1 ? "" : "s");
	if (timeline->error != NULL)
		print_element("pre", timeline->error);
	printf("<table>\n<tr><th class=\"number\">Ref</th><th>Process</th><th>State</th><th>Node</th>"
	       "<th class=\"number\">Attempts</th><th class=\"number\">Wait</th><th class=\"number\">Run</th>"
	       "<th class=\"chart\">0<i>%s</i></th></tr>\n",
	       elapsed);
	for (size_t i = 0; i < timeline->count; i++)
		print_call(timeline, &timeline->calls[i]);
	puts("</table>\n<p><span class=\"wait\"></span>Waiting, including earlier attempts&emsp;"
	     "<span class=\"run\"></span>Running&emsp;<span class=\"failed\"></span>Failed&emsp;"
	     "<b>Bold:</b> on the critical path</p>\n</body>\n</html>");
}

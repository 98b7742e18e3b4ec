/* Serves the files of the web UI, with a Content-Security-Policy that allows nothing but those files and this API. */
#include "http/internal.h"
#include "http/web_files.h"

#define POLICY                                                                                             \
	"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; " \
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "                \
	"require-trusted-types-for 'script'"

static const char *media_type(const char *path)
{
	static const char *const types[][2] = {
		{".html", "text/html; charset=utf-8"},
		{".js", "text/javascript; charset=utf-8"},
		{".mjs", "text/javascript; charset=utf-8"},
		{".css", "text/css; charset=utf-8"},
		{".json", "application/json"},
		{".svg", "image/svg+xml"},
		{".png", "image/png"},
		{".woff2", "font/woff2"},
	};
	const char *extension = strrchr(path, '.');
	for (size_t i = 0; extension != NULL && i < sizeof types / sizeof types[0]; i++) {
		if (strcmp(extension, types[i][0]) == 0)
			return types[i][1];
	}
	return "application/octet-stream";
}

static void get_file(struct exchange *exchange)
{
	const char *path = parameter_find(exchange, "path") != NULL ? parameter_text(exchange, "path") : "index.html";
	const struct web_file *file = web_files;
	while (file->path != NULL && strcmp(file->path, path) != 0)
		file++;
	if (file->path == NULL) {
		reply_problem(exchange, 404, "not_found", "the web UI has no file %.200s", path);
		return;
	}
	exchange_set_header(exchange, "Content-Security-Policy", POLICY);
	exchange_set_header(exchange, "Referrer-Policy", "no-referrer");
	reply_bytes(exchange, 200, media_type(path), (struct slice){(const char *)file->bytes, file->size});
}

static void redirect(struct exchange *exchange)
{
	exchange_set_header(exchange, "Location", "ui/"); /* relative, because a proxy may add a prefix */
	reply_bytes(exchange, 302, "text/html", SLICE(""));
}

/* clang-format off */
const struct route ui_routes[] = {
	{"GET", "/ui/", "getUi", "Open the web UI", get_file, .response = "text/html", .is_public = true},
	{"GET", "/ui/{path*}", "getUiFile", "Download a file of the web UI", get_file, .response = "*/*", .is_public = true,
	 .parameters = PARAMETERS(PATH("path", AS_TEXT, "The path of the file"))},
	{"GET", "/ui", "redirectUi", "Redirect to /ui/", redirect, .response = "text/html", .is_public = true,
	 .response_header = "Location"},
	{"GET", "/", "redirectRoot", "Redirect to /ui/", redirect, .response = "text/html", .is_public = true,
	 .response_header = "Location"},
	{.method = NULL},
};
/* clang-format on */

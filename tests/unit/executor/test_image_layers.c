/* Unpacks layers that GNU tar has packed, and divides and joins archives. */
#include "executor/images/outline.h"
#include "executor/images/unpack.h"

#include <fcntl.h>
#include <locale.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static struct arena arena;
static struct layers layers;
static struct error error;
static char *directory;
static bool squashes; /* all layers go into one directory */

static void shell(const char *code)
{
	assert_int_equal(system(code), 0); /* NOLINT(cert-env33-c): the tests' own commands */
}

static int begin(void **state)
{
	squashes = *state != NULL;
	directory = text_format(&arena, "%s/layers-XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
	if (mkdtemp(directory) == NULL || chdir(directory) != 0)
		return -1;
	squashes = squashes || mknod("whiteout", S_IFCHR, 0) != 0;
	return 0;
}

static int end(void **state)
{
	(void)state;
	layers_close(&layers);
	shell(text_format(&arena, "rm -rf '%s'", directory));
	arena_finish(&arena);
	return 0;
}

static void ignore_progress(void)
{
}

/* `code` runs in an empty directory, and writes a tar stream. */
static int try_layer(const char *code)
{
	const char *root = text_format(&arena, "%s/layer-%zu", directory, layers.count);
	shell(text_format(&arena, "rm -rf in && mkdir in && (cd in && %s) >layer.tar", code));
	if (!squashes || layers.count == 0)
		assert_true(mkdir(root, 0755) == 0 && layers_add(&layers, root));
	int file = open("layer.tar", O_RDONLY | O_CLOEXEC);
	struct tar_reader reader = {.read = tar_read_file, .context = &file};
	int result = layer_unpack(&layers, &reader, ignore_progress, &error);
	tar_finish(&reader);
	close(file);
	return result;
}

static void add_layer(const char *code)
{
	if (try_layer(code) != 0)
		fail_msg("%s", error.text);
}

static void refused(const char *code, const char *reason)
{
	assert_int_not_equal(try_layer(code), 0);
	if (strstr(error.text, reason) == NULL)
		fail_msg("%s", error.text);
}

/* All paths of the image, the shallow ones first. */
static const char *paths(void)
{
	struct words all = {.arena = &arena};
	const char *text = "";
	words_add(&all, "/", NULL);
	for (size_t i = 0; i < all.count; i++) {
		struct words names = {.arena = &arena};
		assert_true(layers_list(&layers, all.all[i], &names));
		for (size_t k = 0; k < names.count; k++)
			words_add(&all, path_join(&arena, all.all[i], names.all[k]), NULL);
		text = i == 0 ? "" : text_format(&arena, "%s%s%s", text, i > 1 ? " " : "", all.all[i]);
	}
	return text;
}

static struct stat status_of(const char *path)
{
	struct stat status;
	assert_non_null(layers_find(&layers, &arena, path, &status));
	return status;
}

static void whiteouts_hide_earlier_layers_only(void **state)
{
	(void)state;
	add_layer("mkdir -p a/b c && touch a/old a/b/old c/old d e && tar -c .");
	add_layer("mkdir -p a/b c && touch a/b/new a/.wh..wh..opq .wh.c c/new .wh.d .wh.none && "
	          "tar -c a/b/new a/.wh..wh..opq .wh.c c .wh.d .wh.none");
	assert_string_equal(paths(), "/a /c /e /a/b /c/new /a/b/new");
	add_layer("touch a && mkdir d e && tar -c .");
	add_layer("mkdir a && tar -c .");
	assert_string_equal(paths(), "/a /c /d /e /c/new");
}

static void a_directory_that_is_not_listed_keeps_its_mode_and_links(void **state)
{
	(void)state;
	add_layer("mkdir -p tmp usr/lib && chmod 1777 tmp && ln -s /usr/lib lib && tar -c --mtime @1000 .");
	add_layer("mkdir tmp lib new && touch tmp/x lib/y new/z && tar -c tmp/x lib/y new/z");
	assert_string_equal(paths(), "/lib /new /tmp /usr /new/z /tmp/x /usr/lib /usr/lib/y");
	assert_int_equal(status_of("/tmp").st_mode, S_IFDIR | 01777);
	assert_int_equal(status_of("/tmp").st_mtime, 1000);
	assert_int_equal(status_of("/new").st_mode, S_IFDIR | 0755);
}

static void nothing_is_written_outside_the_image(void **state)
{
	(void)state;
	shell("mkdir outside && touch outside/kept");
	add_layer("ln -s ../outside up && ln -s ../outside/kept file && tar -c .");
	add_layer("mkdir up && echo new >file && touch up/new up/.wh.kept && tar -c file up/new up/.wh.kept");
	assert_string_equal(paths(), "/file /outside /up /outside/new");
	refused("tar -cP ../outside/kept", "outside its root");
	refused("touch .wh... && tar -c .wh...", "invalid whiteout");
	refused("touch a && ln a b && tar -cP --transform 's,^a$,../outside/kept,RS' a b", "hard link to the missing");
	shell("test \"$(ls outside)\" = kept && test ! -s outside/kept");
}

static void every_format_gives_names_links_and_modes(void **state)
{
	static const char *const formats[] = {"gnu", "pax", "ustar"};
	(void)state;
	for (int i = 0; i < 3; i++) {
		add_layer(text_format(&arena,
		                      "d=$(printf %%090d %d) && mkdir $d && echo text >$d/$d && chmod 4750 $d/$d && "
		                      "ln -s $d link && tar -c --format %s --owner 70000 .",
		                      i, formats[i]));
		const char *path = text_format(&arena, "/link/%090d", i);
		struct stat status = status_of(layers_follow(&layers, &arena, path));
		assert_int_equal(status.st_mode, S_IFREG | 04750);
		assert_int_equal(status.st_size, 5);
		assert_int_equal(status.st_uid, geteuid() == 0 ? 70000 : geteuid());
	}
	add_layer("echo text >first && tar -c first");
	add_layer("touch first && ln first second && tar -c first second | tar --delete first");
	assert_int_equal(status_of("/second").st_ino, status_of("/first").st_ino);
}

/* Composed, decomposed, Latin-1, a surrogate, and a tag character. */
static void names_keep_their_bytes_in_every_locale(void **state)
{
	static const char *const names[] = {"\xC3\xA9", "e\xCC\x81", "\xE9", "\xED\xA0\x80", "a\xF3\xA0\x81\xA7"};
	(void)state;
	for (int i = 0; i < 4; i++) {
		assert_non_null(setlocale(LC_CTYPE, i % 2 == 0 ? "C.UTF-8" : "C"));
		for (size_t k = 0; k < sizeof names / sizeof *names; k++) {
			const char *name = text_format(&arena, "%s%d", names[k], i);
			add_layer(text_format(&arena, "echo text >%s && ln -s %s link && LC_ALL=C tar -c --format %s .",
			                      name, name, i < 2 ? "pax" : "gnu"));
			const char *path = layers_follow(&layers, &arena, "/link");
			assert_string_equal(path + 1, name);
			assert_int_equal(status_of(path).st_size, 5);
		}
	}
}

static void damaged_layers_are_refused(void **state)
{
	(void)state;
	add_layer("echo text >short && tar -c short | head -c 517");
	refused("echo text >short && tar -c short | head -c 515", "ends within a file");
	add_layer("true");
	refused("touch a && tar -c --format pax --pax-option uid:=4294967295 a", "invalid tar header");
	refused("touch a && tar -c --format pax a | sed 's/.. mtime=/99 mtime=/'", "damaged tar header");
	refused("seq 1000", "damaged tar header");
	refused("truncate -s 1M holes && tar -c --sparse holes", "sparse");
	add_layer("ln -s loop loop && tar -c loop");
	refused("mkdir loop && touch loop/x && tar -c loop/x", "form a loop");
	add_layer("tar -c -C / dev/null");
	assert_null(layers_find(&layers, &arena, "/dev/null", &(struct stat){0}));
}

static void an_archive_is_joined_from_its_outline(void **state)
{
	static struct outline planned;
	static struct outline found;
	(void)state;
	shell("seq 30000 >part-0 && echo small >small && seq 40000 >part-1 && tar -cf whole part-0 small part-1");
	int whole = open("whole", O_RDONLY | O_CLOEXEC);
	int outline = open("outline", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	int joined = open("joined", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	outline_plan(whole, &planned);
	assert_int_equal(planned.count, 2);
	for (size_t i = 0; i < planned.count; i++)
		memset(planned.parts[i].file.hash, 'a', 64);
	assert_int_equal(outline_write(&planned, whole, outline), 0);
	assert_in_range(lseek(outline, 0, SEEK_END), 1, 20000);
	assert_true(slice_is(outline_member(&arena, outline, "small", 100), "small\n"));
	assert_true(slice_is(outline_member(&arena, whole, "small", 100), "small\n"));
	assert_int_equal(outline_member(&arena, outline, "small", 5).size, 0);
	outline_read(outline, &found);
	assert_int_equal(outline_join(&found, outline, AT_FDCWD, joined), 0);
	shell("cmp whole joined && test ! -e part-0");
	outline_read(whole, &found);
	assert_int_equal(found.count, 0);
	outline_plan(outline, &found);
	assert_int_equal(found.count, 0);
	assert_int_equal(truncate("whole", (off_t)(planned.parts[1].offset + planned.parts[1].file.size - 1)), 0);
	outline_plan(whole, &found);
	assert_int_equal(found.count, 0);
	close(whole);
	close(outline);
	close(joined);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
#define ALSO_SQUASHED(name) TEST(name), cmocka_unit_test_prestate_setup_teardown(name, begin, end, &squashes)

int main(void)
{
	const struct CMUnitTest tests[] = {
		ALSO_SQUASHED(whiteouts_hide_earlier_layers_only),
		ALSO_SQUASHED(a_directory_that_is_not_listed_keeps_its_mode_and_links),
		ALSO_SQUASHED(nothing_is_written_outside_the_image),
		ALSO_SQUASHED(every_format_gives_names_links_and_modes),
		TEST(names_keep_their_bytes_in_every_locale),
		TEST(damaged_layers_are_refused),
		TEST(an_archive_is_joined_from_its_outline),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

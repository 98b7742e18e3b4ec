/* What an import does to a volume, without a daemon. tests/cluster/compose/storage.sh has the whole path. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/json.h"
#include "base/memory.h"
#include "process/volume_import.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define VOLUME "v"

static struct error error;

static void shell(const char *command)
{
	if (system(command) != 0) /* NOLINT(cert-env33-c) */
		fail_msg("%s", command);
}

static int begin(void **state)
{
	char *path = mem_format("%s/volume-import-XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
	*state = path;
	return mkdtemp(path) != NULL && chdir(path) == 0 ? system("mkdir " VOLUME) : -1; /* NOLINT(cert-env33-c) */
}

static int end(void **state)
{
	char *command = mem_format("rm -r '%s'", (char *)*state);
	shell(command);
	mem_free(command);
	mem_free(*state);
	return chdir("/");
}

/* `command` fills the upload. */
static void activate(const char *name, bool sync, const char *command)
{
	char *upload = volume_import_path(VOLUME, slice_of(name));
	char *fill = mem_format("mkdir -p %s/content && cd %s/content && %s", upload, upload, command);
	shell(fill);
	assert_int_equal(volume_import_seal(upload, name, sync, &error), 0);
	assert_int_equal(volume_import_find(VOLUME, slice_of(name)), sync ? IMPORT_UPLOADED_SYNC : IMPORT_UPLOADED);
	volume_import_activate(VOLUME, slice_of(name));
	assert_int_equal(volume_import_find(VOLUME, slice_of(name)), IMPORT_ACTIVATED);
	mem_free(fill);
	mem_free(upload);
}

static void apply(const char *expected)
{
	char applied[IMPORT_NAME_SIZE];
	assert_int_equal(volume_import_apply(VOLUME, &error), expected[0] != '\0');
	volume_import_applied(VOLUME, applied);
	assert_string_equal(applied, expected);
	shell("test ! -e v.active");
}

static void what_counts_as_a_change(void **state)
{
	static const char *const changes[] = {"echo 2 >v/d/f", "chmod 600 v/d/f", "rm v/d/f",    "mv v/d v/e",
	                                      "echo 1 >v/new", "ln -sfn e v/l",   "mkfifo v/new"};
	(void)state;
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
		shell("rm -r v* && mkdir v");
		activate("one", false, "mkdir d && echo 1 >d/f && ln -s d l");
		apply("one");
		shell("mkdir v/point && touch v/d/point v/d/f");
		assert_int_equal(volume_import_changed(VOLUME, &error), 0);
		shell(changes[i]);
		assert_int_equal(volume_import_changed(VOLUME, &error), 1);
	}
}

static void a_late_change_discards_the_upload(void **state)
{
	(void)state;
	activate("one", false, "echo 1 | tee a >b");
	apply("one");
	activate("two", false, "echo 2 | tee a >b");
	shell("echo task >v/a");
	apply("one");
	shell("test $(cat v/a)$(cat v/b) = task1");
}

static void content_without_a_record_is_kept(void **state)
{
	(void)state;
	shell("echo restored >v/a");
	activate("one", false, "echo 1 >a");
	apply("");
	shell("grep -q restored v/a");
}

static void sync_replaces_only_what_the_client_is_known_to_have_changed(void **state)
{
	(void)state;
	shell("mkdir -m 750 v/d && echo task | tee v/a v/b >v/d/f");
	activate("one", true, "mkdir d && echo 1 | tee a b new >d/f");
	apply("one");
	shell("test \"$(cd v && echo $(grep -r . *; stat -c %a d))\" = 'a:task b:task d/f:task new:1 750'");
	activate("two", true, "echo 2 >a");
	apply("two");
	activate("three", true, "echo 1 >b");
	apply("three");
	shell("test $(cat v/a)$(cat v/b) = 2task");
}

static void files_and_directories_replace_each_other(void **state)
{
	(void)state;
	activate("one", false, "mkdir -p d/inner && echo 1 | tee f >d/inner/f");
	apply("one");
	activate("two", false, "mkdir f && echo 2 | tee d >f/f");
	apply("two");
	shell("test \"$(cd v && echo $(grep -r . *))\" = 'd:2 f/f:2'");
	activate("three", true, "echo 3 | tee d >f");
	apply("three");
	shell("test \"$(cd v && echo $(grep -r . *))\" = 'd:3 f:3 f.before-three/f:2'");
}

static void sync_follows_no_link_and_revives_nothing(void **state)
{
	(void)state;
	activate("one", true, "mkdir d gone && echo 1 | tee d/f >gone/f");
	apply("one");
	shell("mkdir outside && rm -r v/d v/gone && ln -s ../outside v/d");
	activate("two", true, "mkdir d gone && echo 2 >d/f && echo 1 >gone/f");
	apply("two");
	shell("rmdir outside && grep -q 2 v/d/f && test ! -e v/gone");
}

static void an_interrupted_import_continues(void **state)
{
	(void)state;
	activate("one", false, "echo 1 | tee a b >old");
	apply("one");
	activate("two", false, "echo 2 | tee a b >new");
	shell("mkdir v.active/begun && mv v.active/content/a v.active/content/new v");
	apply("two");
	shell("test \"$(cd v && echo $(grep . *))\" = 'a:2 b:2 new:2'");
}

static char copy[128];

/* Previews the upload `name`, or else puts the last copy back. */
static void displaces(const char *name, const char *line)
{
	struct buffer out = BUFFER_EMPTY;
	struct json_writer json = {.out = &out};
	struct slice value;
	json_begin_object(&json, NULL);
	assert_int_equal(name != NULL ? volume_import_preview(VOLUME, slice_of(name), &json, &error)
	                              : volume_import_put_back(VOLUME, copy, &json, &error),
	                 0);
	json_end_object(&json);
	assert_int_equal(json_check(buffer_slice(&out), NULL), 0);
	assert_non_null(strstr(buffer_string(&out), line));
	assert_true(json_member(buffer_slice(&out), SLICE("copy"), &value));
	snprintf(copy, sizeof copy, "%.*s", (int)value.size - 2, value.data + 1);
	setenv("COPY", copy, 1);
	buffer_finish(&out);
}

static void preview(const char *line)
{
	shell("mv v.active v.upload-next");
	displaces("next", line);
	shell("mv v.upload-next v.active");
}

static void displaced_files_are_named_and_come_back(void **state)
{
	(void)state;
	activate("one", false, "mkdir -m 750 d && echo 1 | tee a same \377 >d/photo && ln -s a l");
	apply("one");
	shell("cp -a v before");
	activate("two", false, "echo 2 >a && echo 1 >same");
	preview("removed: d/photo");
	preview("replaced: a");
	shell("diff -r v before");
	apply("two");
	shell("test \"$(echo v/* $(ls $COPY-replaced.0))\" = 'v/a v/same a' && echo task >v/a");
	displaces(NULL, "removed: a");
	shell("diff -r v before && test -L v/l -a $(stat -c %a v/d) = 750 && test $(cat v-old-*/a) = task");
	assert_int_equal(volume_import_changed(VOLUME, &error), 1);
}

static void an_interruption_loses_no_displaced_file(void **state)
{
	(void)state;
	activate("one", false, "echo 1 | tee a b >gone");
	apply("one");
	activate("two", false, "echo 2 | tee a >b");
	preview("removed: gone");
	shell("mkdir v.active/begun $COPY-removed.0 $COPY-replaced.0 && ln v/a v/b $COPY-replaced.0 && "
	      "mv v/gone $COPY-removed.0 && mv v.active/content/a v && echo task >v/gone");
	apply("two");
	shell("test \"$(echo $(cat v/* $COPY-replaced.0/* $COPY-removed.0/*))\" = '2 2 1 1 1 task'");
}

static void only_replaced_files_expire(void **state)
{
	(void)state;
	for (int i = 0; i < IMPORT_COPIES_KEPT + 4; i++) {
		char *fill = mem_format("echo %d >a", i);
		activate("next", true, fill);
		apply("next");
		mem_free(fill);
		if (i == 0)
			shell("echo task >v/a");
	}
	shell("test \"$(echo $(cat v-old-*/a))\" = 'task 3 4 5 6 7 8 9 10 11 12' -a $(ls -d .v-old-* | wc -l) = 11");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(what_counts_as_a_change, begin, end),
		cmocka_unit_test_setup_teardown(a_late_change_discards_the_upload, begin, end),
		cmocka_unit_test_setup_teardown(content_without_a_record_is_kept, begin, end),
		cmocka_unit_test_setup_teardown(sync_replaces_only_what_the_client_is_known_to_have_changed, begin,
	                                        end),
		cmocka_unit_test_setup_teardown(files_and_directories_replace_each_other, begin, end),
		cmocka_unit_test_setup_teardown(sync_follows_no_link_and_revives_nothing, begin, end),
		cmocka_unit_test_setup_teardown(an_interrupted_import_continues, begin, end),
		cmocka_unit_test_setup_teardown(displaced_files_are_named_and_come_back, begin, end),
		cmocka_unit_test_setup_teardown(an_interruption_loses_no_displaced_file, begin, end),
		cmocka_unit_test_setup_teardown(only_replaced_files_expire, begin, end),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

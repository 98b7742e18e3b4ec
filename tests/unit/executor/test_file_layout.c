/* Tests of the directories in which the files of a value lie. */
#include "base/json_reader.h"
#include "base/random.h"
#include "workflow/types/file_layout.h"
#include "workflow/types/file_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void write_file(struct buffer *json, struct slice name, unsigned content)
{
	buffer_format(json, "{\"name\":\"%.*s\",\"size\":1,\"sha256\":\"%064u\"}", SLICE_ARGS(name), content);
}

/* ' stands for a quote, and <NAME DIGIT> for a File with that content. */
static struct slice expand(const char *text, struct buffer *json)
{
	for (; *text != '\0'; text++) {
		if (*text != '<') {
			buffer_append(json, *text == '\'' ? "\"" : text, 1);
			continue;
		}
		size_t size = strcspn(++text, " ");
		write_file(json, (struct slice){text, size}, (unsigned)(text[size + 1] - '0'));
		text += size + 2;
	}
	return buffer_slice(json);
}

static void assert_layout(const char *shape, const char *value, const char *numbers, const char *paths)
{
	struct buffer texts[4] = {0};
	struct file_layout layout;
	file_layout_init(&layout, expand(shape, &texts[0]), expand(value, &texts[1]));
	file_layout_number(&layout);
	file_layout_mirror(&layout);
	for (size_t i = 0; i < layout.count; i++) {
		buffer_format(&texts[2], "%u", layout.all[i].number);
		buffer_format(&texts[3], "%s%s", i > 0 ? " " : "", layout.all[i].path + 1);
	}
	assert_string_equal(buffer_string(&texts[2]), numbers);
	assert_string_equal(buffer_string(&texts[3]), paths);
	file_layout_finish(&layout);
	for (size_t i = 0; i < 4; i++)
		buffer_finish(&texts[i]);
}

static void companions_are_found_from_the_inside(void **state)
{
	(void)state;
	assert_layout("[true]", "[<x 1>,<x.i 1>,<x 2>,<x.i 1>]", "1122", "0/x 0/x.i 2/x 2/x.i");
	assert_layout("{'d':[true],'i':[true]}", "{'d':[<x.a 1>,<x.a 2>],'i':[<x.a.i 1>,<x.a.i 1>]}", "1212",
	              "d/0/x.a d/1/x.a i/0/x.a.i i/1/x.a.i");
	assert_layout("[{'d':true,'i':true}]", "[{'d':<x 1>,'i':null},{'d':<x 2>,'i':<x.i 1>}]", "122",
	              "0/x 1/x 1/x.i");
	assert_layout("[true]", "[<x 1>,<x 2>,<x.i 1>]", "121", "0/x 1/x 2/x.i");
	assert_layout("[true]", "[<x 1>,<x 2>,<x.i 1>,<x.i 1>,<x.b 1>]", "12121", "0/x 1/x 0/x.i 1/x.i 4/x.b");
	assert_layout("[true]", "[<.x 1>,<.y 1>,<.x 2>,<.y 1>]", "1121", "0/.x 1/.y 2/.x 3/.y");
}

static void a_list_of_indexes_stays_with_the_file_of_its_record(void **state)
{
	(void)state;
	assert_layout("{'f':true,'i':[true]}", "{'f':<x 1>,'i':[<x.a 1>,<x.b 1>,<y 1>]}", "1111", "x x.a x.b i/2/y");
	assert_layout("{'i':[true],'f':true}", "{'i':[<x.a 1>],'f':<x 1>}", "11", "x.a x");
	assert_layout("[{'f':true,'i':[true]}]",
	              "[{'f':<x 1>,'i':[<x.a 1>,<x.b 1>]},{'f':<x 2>,'i':[<x.a 1>,<x.b 1>]}]", "111222",
	              "0/x 0/x.a 0/x.b 1/x 1/x.a 1/x.b");
	assert_layout("{'f':true,'i':[true],'y':true}", "{'f':<x 1>,'i':[<x.a 1>],'y':<f 1>}", "111", "x x.a f");
	assert_layout("{'f':true,'i':[true],'y':true}", "{'f':<x 1>,'i':[<x.a 1>],'y':<i 1>}", "111", "f/x f/x.a y/i");
	assert_layout("{'f':{'g':true},'i':[true]}", "{'f':{'g':<x 1>},'i':[<x.a 1>,<x.b 1>]}", "111",
	              "f/x i/0/x.a i/0/x.b");
}

static void assert_warns(const char *shape, const char *value, bool in_step, bool in_tree)
{
	struct buffer texts[3] = {0};
	struct file_layout layout;
	file_layout_init(&layout, expand(shape, &texts[0]), expand(value, &texts[1]));
	assert_int_equal(file_layout_warn(&layout, &texts[2]), in_step);
	file_layout_mirror(&layout);
	assert_int_equal(file_layout_warn(&layout, &texts[2]), in_tree);
	assert_true(!in_step || strstr(buffer_string(&texts[2]), "several files x, and x.i may lie") != NULL);
	file_layout_finish(&layout);
	for (size_t i = 0; i < 3; i++)
		buffer_finish(&texts[i]);
}

static void a_pairing_that_is_not_certain_gives_a_warning(void **state)
{
	const char *samples = "[{'d':true,'i':true}]", *fields = "{'a':true,'b':true,'c':true,'d':true}";
	(void)state;
	assert_warns("[true]", "[<x 1>,<x 2>,<x.i 2>,<x.i 1>]", true, true);
	assert_warns("[true]", "[<x 1>,<x 2>,<x.i 2>]", true, false);
	assert_warns(fields, "{'a':<x 1>,'b':<x 2>,'c':<x.i 2>,'d':<x.i 1>}", true, true);
	assert_warns("{'d':[true],'i':[true]}", "{'d':[<x 1>,<x 2>],'i':[<x.i 2>,<x.i 1>]}", true, false);
	assert_warns("{'d':[true],'i':[[true]]}", "{'d':[<x 1>,<x 2>],'i':[[<x.a 1>,<x.i 1>]]}", true, false);
	assert_warns(samples, "[{'d':<x 1>,'i':<x.i 1>},{'d':<x 2>,'i':null},{'d':null,'i':<x.i 3>}]", true, false);

	assert_warns(samples, "[{'d':<x 1>,'i':<x.i 1>},{'d':<x 2>,'i':null},{'d':<x 3>,'i':<x.i 3>}]", false, false);
	assert_warns("[[true]]", "[[<x 1>,<x.i 1>],[<x.i 2>,<x 2>]]", false, false);
	assert_warns("[true]", "[<x 1>,<x 2>,<y 1>,<y.i 1>]", false, false);
	assert_warns(fields, "{'a':<x 1>,'b':<x 1>,'c':<x.i 1>,'d':<x.i 1>}", false, false);
	assert_warns("{'d':true,'i':true,'all':[{'d':true,'i':true}]}",
	             "{'d':<x 1>,'i':<x.i 1>,'all':[{'d':<x 2>,'i':<x.i 2>}]}", false, false);
}

static void mirrored_paths_never_clash_or_lead_outside(void **state)
{
	(void)state;
	assert_layout("true", " <x 1> ", "1", "x");
	assert_layout("{'a':true,'b':true}", "{'a':<a 1>,'b':<y 1>}", "11", "a y");
	assert_layout("{'a':true,'b':true}", "{'a':<x 1>,'b':<x 2>}", "12", "a/x b/x");
	assert_layout("{'a':true,'b':[true]}", "{'a':<b 1>,'b':[<x 2>]}", "11", "a/b b/0/x");
	assert_layout("{'../%':[true],'':[true]}", "{'../%':[<x 1>],'':[<x 1>]}", "11", "%2E.%2F%25/0/x %/0/x");
}

#define SAMPLES 7
#define PARTS 3 /* data, its index, and a file with another stem */

static const char *const names[PARTS] = {"s.bam", "s.bam.bai", "notes.txt"};
static const char *const keys[PARTS] = {"a", "b", "c"};

struct sample {
	unsigned content[PARTS]; /* 0: it is absent */
	const char *old[PARTS];  /* the path in release 0.7 */
	const char *path[PARTS];
};

/* That release numbered the different contents of each name. */
static void set_old_paths(struct sample *samples, struct arena *arena)
{
	unsigned numbers[PARTS][SAMPLES + 1] = {0}, counts[PARTS] = {0};
	for (struct sample *one = samples; one < samples + SAMPLES; one++) {
		for (size_t k = 0; k < PARTS; k++) {
			struct buffer path = BUFFER_EMPTY;
			unsigned *number = &numbers[k][one->content[k]];
			if (one->content[k] != 0 && *number == 0)
				*number = ++counts[k];
			if (*number == 1)
				buffer_format(&path, ".inputs/%s", names[k]);
			else if (*number > 1)
				buffer_format(&path, ".inputs-%u/%s", *number, names[k]);
			one->old[k] = arena_string(arena, slice_of(buffer_string(&path)));
			buffer_finish(&path);
		}
	}
}

/* The first sample is the control. */
static void set_paths(struct sample *samples, struct arena *arena)
{
	struct buffer shape = BUFFER_EMPTY, json = BUFFER_EMPTY, out = BUFFER_EMPTY;
	expand("{'control':{'a':true,'b':true,'c':true},'all':[{'a':true,'b':true,'c':true}]}", &shape);
	for (size_t i = 0; i < SAMPLES; i++) {
		expand(i == 0 ? "{'control':{'id':0" : i == 1 ? "},'all':[{'id':0" : "},{'id':0", &json);
		for (size_t k = 0; k < PARTS; k++) {
			buffer_format(&json, ",\"%s\":%s", keys[k], samples[i].content[k] == 0 ? "null" : "");
			if (samples[i].content[k] != 0)
				write_file(&json, slice_of(names[k]), samples[i].content[k]);
		}
	}
	file_values_as_paths(buffer_slice(&shape), expand("}]}", &json), "", &out);
	for (size_t i = 0; i < SAMPLES; i++) {
		struct slice paths = json_get(buffer_slice(&out), i == 0 ? "control" : "all");
		for (size_t k = 0; k < PARTS; k++)
			samples[i].path[k] = json_keep(arena,
			                               json_get(i == 0 ? paths : json_at(paths, i - 1), keys[k]));
	}
	buffer_finish(&shape);
	buffer_finish(&json);
	buffer_finish(&out);
}

static bool share_directory(const char *a, const char *b)
{
	return strncmp(a, b, strcspn(a, "/") + 1) == 0;
}

/* Returns whether its files had to move. */
static bool check_sample(const struct sample *one, const struct sample *samples)
{
	bool was_split = one->content[1] != 0 && !share_directory(one->old[0], one->old[1]);
	assert_true(one->content[1] == 0 || share_directory(one->path[0], one->path[1]));
	for (size_t k = 0; k < PARTS; k++) {
		if (!was_split || k == 2)
			assert_string_equal(one->path[k], one->old[k]);
		for (const struct sample *other = samples; other < one; other++) {
			if (strcmp(one->path[k], other->path[k]) == 0)
				assert_int_equal(one->content[k], other->content[k]);
			if (memcmp(one->content, other->content, sizeof one->content) == 0)
				assert_string_equal(one->path[k], other->path[k]);
		}
	}
	return was_split;
}

static void only_split_companions_leave_the_old_layout(void **state)
{
	struct random random = {1};
	unsigned moved = 0;
	(void)state;
	for (int round = 0; round < 1000; round++) {
		struct sample samples[SAMPLES];
		struct arena arena = {0};
		uint64_t variety = 1 + random_below(&random, SAMPLES);
		for (size_t i = 0; i < SAMPLES; i++) {
			for (size_t k = 0; k < PARTS; k++)
				samples[i].content[k] = (unsigned)random_below(&random, variety) + (k == 0);
		}
		samples[0] = samples[random_below(&random, SAMPLES)];
		set_old_paths(samples, &arena);
		set_paths(samples, &arena);
		for (size_t i = 0; i < SAMPLES; i++)
			moved += check_sample(&samples[i], samples);
		arena_finish(&arena);
	}
	assert_in_range(moved, 1000, 6000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(companions_are_found_from_the_inside),
		cmocka_unit_test(a_list_of_indexes_stays_with_the_file_of_its_record),
		cmocka_unit_test(a_pairing_that_is_not_certain_gives_a_warning),
		cmocka_unit_test(mirrored_paths_never_clash_or_lead_outside),
		cmocka_unit_test(only_split_companions_leave_the_old_layout),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Tests of sheets. The types take the same way as between a node and clusterctl. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/code_pages.h"
#include "base/json.h"
#include "base/memory.h"
#include "registry_fixture.h"
#include "workflow/arguments/sheet.h"
#include "workflow/types/file_value.h"
#include "workflow/types/type_json.h"

static struct arena arena;
static const struct type *row_type;
static struct buffer value, warnings;
static struct error error;

static void use_fields(const char *fields)
{
	struct registry_fixture fixture;
	struct buffer json = BUFFER_EMPTY;
	char *source = mem_format(
		"import File\nimport Directory\ntype Kind = tumor | normal\nprocess P(rows: [{%s}]) -> ()", fields);
	registry_fixture_init(&fixture);
	assert_int_equal(registry_fixture_register(&fixture, source, false), 0);
	const struct definition *process = registry_find(fixture.registry, SLICE("P"), 0);
	type_json_write_parameters(&(struct json_writer){.out = &json}, NULL, process);
	const struct type *list = type_json_read(&arena, buffer_slice(&json))->members[0].type;
	assert_true(type_equal(list, process->params[0].type));
	row_type = sheet_row_type(list);
	registry_fixture_finish(&fixture);
	buffer_finish(&json);
	mem_free(source);
}

static int resolve(void *context, const char *path, const struct type *type, struct buffer *out, struct error *unused)
{
	(void)context, (void)unused;
	buffer_format(out, "\"/%s%s\"", path, type == &directory_type ? "/" : "");
	return 0;
}

/* Returns the value, or the error. */
static const char *read_bytes(struct slice bytes)
{
	buffer_clear(&value);
	buffer_clear(&warnings);
	int code = sheet_read(row_type, bytes, &(struct sheet_paths){.resolve = resolve}, &value, &warnings, &error);
	assert_true(code != 0 || json_check(buffer_slice(&value), NULL) == 0);
	return code == 0 ? buffer_string(&value) : error.text;
}

static void expect(const char *sheet, const char *part)
{
	const char *got = read_bytes(slice_of(sheet));
	if (strstr(got, part) == NULL)
		fail_msg("%s\ngives %s\nwithout %s", sheet, got, part);
}

static void a_saved_sheet_equals_a_clean_one(void **state)
{
	static const char *const sheets[] = {
		"sample_id,n\n007,1.5\na b,2\n",
		"\xEF\xBB\xBFSample ID;N\r\n007;1,5\r\na b;2",
		"n\tsample-id\r1.5\t007\r2\ta b\r",
		"\n,,\n sample_id , n,\n,,\n007\xC2\xA0, +01.5,\n\n\"a b\" ,\"2\",,\n,,\n",
		"sep=|\nsample_id|n\n007|1.5\na b|2\n",
		"\"Run\" 5, n\nsample_id;note;n\n007;\"x;\ny\";1.5\na b;;2\n",
	};
	(void)state;
	use_fields("sample_id: Text, n: Number");
	for (size_t i = 0; i < sizeof sheets / sizeof sheets[0]; i++)
		expect(sheets[i], "[{\"sample_id\":\"007\",\"n\":1.5},{\"sample_id\":\"a b\",\"n\":2}]");
	assert_string_equal(buffer_string(&warnings), "column 2 is ignored, because no field has the name \"note\"\n"
	                                              "row 1 is ignored, because it is above the header\n");
	expect("sample_id,n\n", "[]");
	assert_string_equal(buffer_string(&warnings), "no row follows the header\n");
	use_fields("x: Text");
	assert_string_equal(read_bytes(SLICE("\xFF\xFEX\0\n\0\xFC\0")), "[{\"x\":\"ü\"}]");
}

static void an_error_names_its_place(void **state)
{
	(void)state;
	use_fields("id: Text, n: Number");
	expect("", "begin the sheet with the row id,n");
	expect("a,1\n", "no row is a header");
	expect("PK\3\4\xFF", "save the sheet as CSV");
	expect("\nid,m\n", "row 2: the header lacks the column n");
	expect("id,n,ID\n", "row 1, column 3 (ID): column 1 names the same field");
	expect("a,1\nid,n\nz,2\n", "row 1 could be a record");
	expect("id,n\na,1\nID,N\n", "row 3 repeats the header");
	expect("id,n\n\"a\nb\",1\n\nc,x\n", "row 4, column 2 (n): expected a number");
	expect("id,n\n,1\n", "row 2, column 1 (id): the cell is empty");
	expect("id,n\na\n", "row 2, column 2 (n): the row ends");
	expect("id,n,\na,1,5\n", "row 2, column 3: the header has no such column");
	expect("id,n\n\"a,1\nb,2\n", "row 2, column 1 (id): a cell that begins with a quote");
	expect("id,n\nM\xFCller,1\n", "row 2, column 1 (id): the text is not UTF-8");
	expect("id;n\na;1.234\n", "row 2, column 2 (n): 1.234 is ambiguous; write 1234 or 1.2340");
}

static void the_type_decides_what_a_cell_means(void **state)
{
	static const char *const cases[][3] = {
		{"Text", "1e5", ":\"1e5\"}"},
		{"Text?", "null", ":\"null\"}"},
		{"Text", "\" a,\"\"b\"", ":\" a,\\\"b\"}"},
		{"Text?", "", "[{\"id\":1}]"},
		{"Number = 3", "", "[{\"id\":1}]"},
		{"Number", "007", ":7}"},
		{"Number", "-.5", ":-0.5}"},
		{"Number", "1.234", ":1.234}"},
		{"Number", "0,125", ":0.125}"},
		{"Number", "1,5E+03", ":1.5E+03}"},
		{"Number", "12345678901234567890", ":12345678901234567890}"},
		{"Number", "1,234", "ambiguous"},
		{"Number", "1,234.5", ":1234.5}"},
		{"Number", "-1,234,567", ":-1234567}"},
		{"Number", "1.234.567", ":1234567}"},
		{"Number", "1.234,5", ":1234.5}"},
		{"Number", "1 234", ":1234}"},
		{"Number", "1\u00A0234,567", ":1234.567}"},
		{"Number", "12'345.6", ":12345.6}"},
		{"Number", "12,34,5", "expected a number"},
		{"Number", "1234,567.8", "expected a number"},
		{"Number", "0,123.4", "expected a number"},
		{"Number", "1 234'567", "expected a number"},
		{"Number", "1 23", "expected a number"},
		{"Number", "5%", "expected a number"},
		{"Number", "-", "expected a number"},
		{"Number", "e5", "expected a number"},
		{"Bool", "TRUE", ":true}"},
		{"Bool", "No", ":false}"},
		{"Bool", "x", "expected true or false"},
		{"Duration", "1m30s", ":90000}"},
		{"Duration", "90", "expected a duration"},
		{"Kind", "Tumor", ":\"tumor\"}"},
		{"Kind", "tumor-", "row 2, column 2 (x)"},
		{"File", "12", ":\"/12\"}"},
		{"File", "{\"name\":\"a\"}", "expected File"},
		{"Directory?", "d", ":\"/d/\"}"},
		{"[File]", "[\"a\",\"b\"]", ":[\"/a\",\"/b\"]}"},
		{"[File]", "a", "row 2, column 2 (x)"},
		{"[Number]", "[1,\"b\"]", "row 2, column 2 (x): at /1"},
		{"{a: Number = 1}", "{}", ":{}}"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		char *fields = mem_format("id: Number, x: %s", cases[i][0]);
		char *sheet = mem_format("id\tx\n1\t%s\n", cases[i][1]);
		use_fields(fields);
		expect(sheet, cases[i][2]);
		mem_free(fields);
		mem_free(sheet);
	}
	use_fields("id: Number, x: Text = \"a\", y: File?");
	expect("id\n1\n", "[{\"id\":1}]");
}

static void a_decimal_comma_makes_a_point_ambiguous(void **state)
{
	(void)state;
	use_fields("a: Number, b: Number");
	expect("a\tb\n1\t25.000\n2\t12,5\n", "row 2, column 2 (b): 25.000 is ambiguous");
	expect("a,b\n1,\"12,5\"\n2,25.000\n", "row 3, column 2 (b): 25.000 is ambiguous");
	expect("a|b\n1,5|25.000\n2.5|1\n[More]\n1|1,5\n", "[{\"a\":1.5,\"b\":25.000},{\"a\":2.5,\"b\":1}]");
}

static void another_cell_of_the_column_decides_what_a_separator_means(void **state)
{
	(void)state;
	use_fields("a: Number, b: Number = 0");
	expect("a|b\n1,234|\n1,234,567|\n", "[{\"a\":1234},{\"a\":1234567}]");
	expect("a|b\n2.5|\n1,234|\n1.234|\n", "[{\"a\":2.5},{\"a\":1234},{\"a\":1.234}]");
	expect("a|b\n1,234|\n2,5|\n", "[{\"a\":1.234},{\"a\":2.5}]");
	expect("a,b\n1.234,\n1.234.567,\n", "[{\"a\":1234},{\"a\":1234567}]");
	expect("a;b\n1.234;\n1.234,5;\n", "[{\"a\":1234},{\"a\":1234.5}]");
	expect("a|b\n1,234|1,234,567\n", "1,234 is ambiguous");
	expect("a|b\n1,234|\n1.234|\n1 234|\n", "1,234 is ambiguous");
	expect("a|b\n1,234|\n1,234,567|\n2,5|\n", "1,234 is ambiguous");
	expect("a|b\n1,234|\n[More]\n1,234,567|\n", "1,234 is ambiguous");
}

static void only_the_section_with_the_header_is_read(void **state)
{
	(void)state;
	use_fields("id: Text, n: Number");
	expect("x,1\n[Run],\nReads,2\n[Data],\nid,n\na,1\n\n[More]\nid,n\nb,2\n", "[{\"id\":\"a\",\"n\":1}]");
	assert_string_equal(buffer_string(&warnings),
	                    "the sections above row 4 are ignored\nthe sections from row 8 on are ignored\n");
	expect("id,n\na,1\n[More],\nb,2\n", "[{\"id\":\"a\",\"n\":1}]");
	expect("[Data]\na,1\nid,n\n", "row 2 could be a record");
	use_fields("id: Text, n: Number?");
	expect("id,n\n[blank],\nb,\n", "[{\"id\":\"[blank]\"},{\"id\":\"b\"}]");
	assert_non_null(strstr(buffer_string(&warnings), "row 2 looks like a heading"));
	expect("[Run],\nReads,2\n[Data],\nid,n\na,\n[Cloud],\nb,\n", "[{\"id\":\"a\"}]");
	expect("[Plate 1]\nid,n\na,1\n[NTC],\nb,2\n", "row 4 could be a record or the heading");
	expect("[Plate 1],\nnote\nid,n\n[NTC],\n", "row 4 could be a record or the heading");
	expect("[Data]\nid,n\na,\n[Cloud]\nb,\n", "[{\"id\":\"a\"}]");
	expect("sep=;\nid;n\na;\n", "[{\"id\":\"a\"}]");
	expect("id,note,n\na,\",1\nb,\",2\n", "[{\"id\":\"a\",\"n\":2}]");
	assert_non_null(strstr(buffer_string(&warnings), "row 2, column 2: the quotes enclose several lines"));
	expect("id\tnote\na\t\"\nb\t\"\n", "[{\"id\":\"a\"}]");
	assert_non_null(strstr(buffer_string(&warnings), "row 2, column 2: the quotes enclose several lines"));
	use_fields("x: [Text]");
	expect("x\n[1]\n", "row 2, column 1 (x)");
}

static void a_record_that_looks_like_a_comment_is_a_warning(void **state)
{
	(void)state;
	use_fields("id: Text");
	expect("id\n#a\nb#\n", "[{\"id\":\"#a\"},{\"id\":\"b#\"}]");
	assert_string_equal(buffer_string(&warnings),
	                    "row 2 starts with #, but is read as a record; remove the row to leave it out\n");
}

static void only_columns_that_are_read_need_an_encoding(void **state)
{
	static const char *const cases[][3] = {
		{"Windows-1252", "id\n\x80\xFC", "\"€ü\""},
		{"windows-1252", "id\n\x81", "row 2, column 1 (id)"},
		{"latin1", "\xEF\xBB\xBFid\nü", "\"ü\""},
		{"cp1250", "id\n\xB3", "\"ł\""},
		{"cp1251", "id\n\xE6", "\"ж\""},
		{"macintosh", "id\n\x9F", "\"ü\""},
	};
	(void)state;
	use_fields("id: Text");
	expect("id,\xB5l\na,M\xFCller\n", "[{\"id\":\"a\"}]");
	assert_non_null(strstr(buffer_string(&warnings), "column 2 is ignored, because its name is not UTF-8"));
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct buffer text = BUFFER_EMPTY;
		buffer_append_string(&text, cases[i][1]);
		assert_int_equal(code_page_convert(cases[i][0], &text, &error), 0);
		expect(buffer_string(&text), cases[i][2]);
		buffer_finish(&text);
	}
}

static void any_short_text_gives_json_or_an_error(void **state)
{
	static const char alphabet[8] = {'"', ',', '\n', ' ', '1', '.', '\xC2', '\0'};
	static const char header[4] = {'x', ',', 'y', '\n'};
	(void)state;
	use_fields("x: Text?, y: Number?");
	char *sheet = mem_alloc(sizeof header + 5);
	memcpy(sheet, header, sizeof header);
	for (unsigned n = 0; n < 1U << 15; n++) {
		for (unsigned i = 0; i < 5; i++)
			sheet[sizeof header + i] = alphabet[n >> 3 * i & 7];
		const char *got = read_bytes((struct slice){sheet, sizeof header + 5});
		assert_true(got[0] == '[' || strncmp(got, "row ", 4) == 0);
	}
	mem_free(sheet);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_saved_sheet_equals_a_clean_one),
		cmocka_unit_test(an_error_names_its_place),
		cmocka_unit_test(the_type_decides_what_a_cell_means),
		cmocka_unit_test(a_decimal_comma_makes_a_point_ambiguous),
		cmocka_unit_test(another_cell_of_the_column_decides_what_a_separator_means),
		cmocka_unit_test(only_the_section_with_the_header_is_read),
		cmocka_unit_test(a_record_that_looks_like_a_comment_is_a_warning),
		cmocka_unit_test(only_columns_that_are_read_need_an_encoding),
		cmocka_unit_test(any_short_text_gives_json_or_an_error),
	};
	int failed = cmocka_run_group_tests(tests, NULL, NULL);
	arena_finish(&arena);
	buffer_finish(&value);
	buffer_finish(&warnings);
	return failed;
}

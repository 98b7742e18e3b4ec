/* Packing and unpacking log entries: the flat forms, and the rules that log.proto declares. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "records/part.h"
#include "wire/commands/command.h"
#include "wire/message.h"

#define STAMP ((uint64_t)1700000000000 << 16 | 7)
#define ONE(field, type, ...) .field = LOG_ONE(&LOG_##type(__VA_ARGS__)), .n_##field = 1
#define HASH "0123456789abcdef0123456789abcdef"
#define ENVELOPE "\1old key nonce 16 bytes of tag...."

static struct arena arena;

static struct slice keep(struct buffer *buffer)
{
	struct slice kept = {arena_string(&arena, buffer_slice(buffer)), buffer->size};
	buffer_finish(buffer);
	return kept;
}

static struct slice packed(Log__Entry command, uint32_t version)
{
	struct buffer body = BUFFER_EMPTY;
	command.machine_version = version;
	command.stamp = STAMP;
	command_encode(&command, &arena, &body);
	return keep(&body);
}

/* The bytes of the message as it is, without flat forms. */
static struct slice plain(Log__Entry command, uint32_t version)
{
	struct buffer body = BUFFER_EMPTY;
	command.machine_version = version;
	command.stamp = STAMP;
	message_append(&body, &command.base);
	return keep(&body);
}

/* Returns whether the entry was packed in a flat form. */
static bool comes_back_as(Log__Entry command, uint32_t version)
{
	Log__Entry *decoded;
	struct error error = {0};
	if (command_decode(packed(command, version), &arena, &decoded, &error) != 0)
		fail_msg("%s", error.text);
	assert_int_equal(decoded->machine_version, version);
	assert_int_equal(decoded->stamp, STAMP);
	assert_true(slice_equal(plain(*decoded, version), plain(command, version)));
	return !slice_equal(packed(command, version), plain(command, version));
}

static void comes_back(Log__Entry command)
{
	assert_false(comes_back_as(command, MACHINE_VERSION));
}

static void refuses(Log__Entry command, int code, const char *name)
{
	Log__Entry *decoded;
	struct error error = {0};
	assert_int_equal(command_decode(plain(command, MACHINE_VERSION), &arena, &decoded, &error), code);
	if (strstr(error.text, name) == NULL)
		fail_msg("\"%s\" does not name %s", error.text, name);
}

static ProtobufCBinaryData text_of_size(size_t size)
{
	return (ProtobufCBinaryData){size, memset(arena_alloc(&arena, size), 'k', size)};
}

static void valid_commands_come_back_byte_for_byte(void **state)
{
	(void)state;
	comes_back(ENTRY_NOOP());
	comes_back(ENTRY_TIMERS());
	comes_back(ENTRY_OPEN_SESSION());
	comes_back(ENTRY_OPEN_SESSION(.ttl_ms = SESSION_TTL_MAX, .proof = BYTES(HASH HASH)));
	comes_back(LOG_ENTRY(BODY_START(.process = BYTES("Ship"), .args = BYTES("{\"n\": 1.50e+3}"), .priority = -1),
	                     .session = 3, .sequence = 9, .wants_reply = true));
	comes_back(LOG_ENTRY(BODY_TOKEN(.name = BYTES("ci")), .audit = &LOG_AUDIT(.action = BYTES("token revoke"))));
	comes_back(ENTRY_PUT(.key = text_of_size(KEY_SIZE_MAX), .value = BYTES("\0\xff any bytes")));
	comes_back(ENTRY_TRANSACT(ONE(comparisons, COMPARISON, .key = BYTES("a")),
	                          ONE(otherwise, WRITE, .key = BYTES("c"))));
	comes_back(ENTRY_GRANT_LEASE(.ttl_ms = LEASE_TTL_MIN));
	comes_back(ENTRY_PROBLEMS(ONE(rows, PROBLEM_ROW, .kind = BYTES("k")), .workflow = BYTES("Tell"),
	                          .args = BYTES("{}")));
	comes_back(ENTRY_QUEUE_LIMIT(.pattern = BYTES("q*"), .concurrency = QUEUE_CONCURRENCY_MAX));
	comes_back(ENTRY_REGISTER(ONE(attachments, ATTACHMENT, .content = BYTES("\0\1\2")),
	                          .project = &LOG_PROJECT_CHANGE(.action = PROJECT_APPLY, .awaited = BYTES("{}"))));
	comes_back(ENTRY_PUT_SECRET(.name = BYTES("db"), .envelope = BYTES(ENVELOPE "value")));
	comes_back(ENTRY_DELETE_SECRET(.name = BYTES("db")));
	comes_back(ENTRY_REENCRYPT(.table = BYTES("token"), .name = BYTES("db"), .previous = BYTES(ENVELOPE),
	                           .envelope = BYTES(ENVELOPE "value")));
	comes_back(ENTRY_CLAIM_FILE(.hash = BYTES(HASH HASH), .owner = BYTES("Cart*")));
	comes_back(ENTRY_STORED_FILES(.event = FILE_UNUSED, .prefixes = BYTES(HASH), .sizes = (uint64_t[]){7},
	                              .n_sizes = 1));
	comes_back(ENTRY_CHUNKS(ONE(batches, CHUNK_BATCH, .stream = BYTES("tokens"), .values = BYTES("[6]"))));
	comes_back(ENTRY_PUBLISH(.topic = BYTES("t"), .kind = TOPIC_KEEPER, .partitions = 4, .part = 3));
	comes_back(ENTRY_ALLOCATIONS(ONE(changes, ALLOCATION_CHANGE, .exit_code = -1, .exit_signal = INT8_MAX)));
}

static void a_field_that_breaks_its_rule_is_corrupt(void **state)
{
	Log__Write *many[TRANSACTION_PARTS_MAX + 1], write = LOG_WRITE(.key = BYTES("k"));
	(void)state;
	for (size_t i = 0; i <= TRANSACTION_PARTS_MAX; i++)
		many[i] = &write;
	refuses(ENTRY_PUT(), ERR_CORRUPT, "Put.key");
	refuses(ENTRY_PUT(.key = text_of_size(KEY_SIZE_MAX + 1)), ERR_CORRUPT, "Put.key");
	refuses(ENTRY_PUT(.key = BYTES("\xff")), ERR_CORRUPT, "Put.key");
	refuses(ENTRY_PUT(.key = BYTES("a\0b")), ERR_CORRUPT, "Put.key");
	refuses(ENTRY_DELETE_KEY(), ERR_CORRUPT, "DeleteKey.key");
	refuses(ENTRY_GRANT_LEASE(.ttl_ms = LEASE_TTL_MAX + 1), ERR_CORRUPT, "GrantLease.ttl_ms");
	refuses(ENTRY_JOB_DUE(.next = -1), ERR_CORRUPT, "JobDue.next");
	refuses(ENTRY_TRANSACT(.writes = many, .n_writes = TRANSACTION_PARTS_MAX + 1), ERR_CORRUPT, "Transact.writes");
	refuses(ENTRY_TRANSACT(ONE(otherwise, WRITE, .remove = true)), ERR_CORRUPT, "Write.key");
	refuses(ENTRY_PROBLEMS(ONE(rows, PROBLEM_ROW, .kind = BYTES("k"), .cause = BYTES("\xff"))), ERR_CORRUPT,
	        "ProblemRow.cause");
	refuses(ENTRY_PAUSE_PROCESS(.paused = true), ERR_CORRUPT, "PauseProcess.name");
	refuses(ENTRY_QUEUE_LIMIT(.pattern = BYTES("q"), .concurrency = QUEUE_CONCURRENCY_MAX + 1), ERR_CORRUPT,
	        "QueueLimit.concurrency");
	refuses(ENTRY_CONFIGURATION(), ERR_CORRUPT, "Configuration.members");
	refuses(LOG_ENTRY(BODY_NOOP(), .audit = &LOG_AUDIT(.object = BYTES("\xff"))), ERR_CORRUPT, "Audit.object");
}

static void a_message_that_its_function_refuses_is_corrupt(void **state)
{
	(void)state;
	refuses(ENTRY_PUT_SECRET(.name = BYTES("db")), ERR_CORRUPT, "Entry");
	refuses(ENTRY_DELETE_SECRET(), ERR_CORRUPT, "Entry");
	refuses(ENTRY_REENCRYPT(.table = BYTES("kv"), .previous = BYTES(ENVELOPE), .envelope = BYTES(ENVELOPE)),
	        ERR_CORRUPT, "Entry");
	refuses(LOG_ENTRY(BODY_NOOP(), ONE(parts, PART, .kind = PART_TOKEN, .name = BYTES("ci"))), ERR_CORRUPT, "Part");
	refuses(ENTRY_PROBLEMS(.acknowledged_until_ms = 5), ERR_CORRUPT, "Problems");
	refuses(ENTRY_TOKEN(.name = BYTES("ci"), .role = BYTES("read")), ERR_CORRUPT, "Token");
	refuses(ENTRY_CHUNKS(ONE(batches, CHUNK_BATCH, .values = BYTES("6"))), ERR_CORRUPT, "ChunkBatch");
	refuses(ENTRY_CLAIM_FILE(.hash = BYTES(HASH)), ERR_CORRUPT, "ClaimFile");
	refuses(ENTRY_STORED_FILES(.prefixes = BYTES(HASH)), ERR_CORRUPT, "StoredFiles");
	refuses(ENTRY_OPEN_SESSION(.proof = BYTES(HASH)), ERR_CORRUPT, "OpenSession");
	refuses(ENTRY_REGISTER(.project = &LOG_PROJECT_CHANGE(.awaited = BYTES("{"))), ERR_CORRUPT, "ProjectChange");
	refuses(ENTRY_DISPATCH_JOB(.personal = &LOG_PERSONAL_JOB(.input_name = BYTES("i"))), ERR_CORRUPT,
	        "PersonalJob");
	refuses(ENTRY_JOB_CONTROL(.times = (uint64_t[]){0}, .n_times = 1), ERR_CORRUPT, "JobControl");
	refuses(ENTRY_PUBLISH(.topic = BYTES("t"), .kind = TOPIC_STREAM, .partitions = 4, .part = 4), ERR_CORRUPT,
	        "Publish");
}

static void an_unknown_enum_value_needs_a_newer_release(void **state)
{
	(void)state;
	refuses(ENTRY_CONTROL(.action = CONTROL_END), ERR_VERSION, "Control.action");
	refuses(ENTRY_RESULTS(ONE(returned, RETURNED, .cause = CAUSE_END)), ERR_VERSION, "Returned.cause");
	refuses(ENTRY_ALLOCATIONS(ONE(changes, ALLOCATION_CHANGE, .end_cause = END_CAUSES)), ERR_VERSION, "end_cause");
	refuses(LOG_ENTRY(BODY_NOOP(), ONE(parts, PART, .kind = PART_KIND_END)), ERR_VERSION, "Part.kind");
}

static void one_result_comes_back_and_is_flat_only_if_plain(void **state)
{
	Log__Returned *results[] = {
		&LOG_RETURNED(.ref = 3, .attempt = 65537, .final = true, .value = BYTES("[1]"), .cpu_ms = 1,
	                      .peak_memory = 2),
		&LOG_RETURNED(.ref = 3),
		&LOG_RETURNED(.final = true),
		&LOG_RETURNED(.ref = 3, .final = true, .failed = true),
		&LOG_RETURNED(.ref = 3, .final = true, .cause = CAUSE_TYPE),
		&LOG_RETURNED(.ref = 3, .final = true, .metadata = BYTES("{}")),
		&LOG_RETURNED(.ref = 3, .final = true, .reused_instance = 4, .reused_ref = 5),
		&LOG_RETURNED(.ref = 3, .final = true, .secrets_hash = 6),
	};
	size_t count = sizeof results / sizeof results[0];
	(void)state;
	for (size_t i = 0; i < count; i++) {
		Log__Entry command = ENTRY_RESULTS(.instance = 77, .returned = &results[i], .n_returned = 1);
		assert_false(comes_back_as(command, 5));
		assert_int_equal(comes_back_as(command, 6), i == 0);
	}
	comes_back(ENTRY_RESULTS(.instance = 77, .returned = results, .n_returned = count));
}

static void assignments_come_back_in_both_forms(void **state)
{
	Log__Assignment *calls[] = {
		&LOG_ASSIGNMENT(.instance = UINT64_MAX, .ref = UINT32_MAX, .attempt = 70000, .after_refusal = true),
		&LOG_ASSIGNMENT(.instance = 5, .ref = 6, .attempt = 7),
	};
	Log__Entry command = ENTRY_ASSIGNED(.node = BYTES("n1"), .calls = calls, .n_calls = 2);
	(void)state;
	assert_false(comes_back_as(command, 5));
	assert_true(comes_back_as(command, 6));
}

/* Decodes an entry that is expected to be refused. */
static int refusal(const Log__Entry *entry, struct slice more, struct error *error)
{
	struct buffer body = BUFFER_EMPTY;
	Log__Entry *decoded;
	message_append(&body, &entry->base);
	buffer_append_slice(&body, more);
	int code = command_decode(buffer_slice(&body), &arena, &decoded, error);
	buffer_finish(&body);
	return code;
}

static void inconsistent_flat_forms_are_corrupt(void **state)
{
	Log__Entry entry = LOG__ENTRY__INIT;
	struct error error = {0};
	(void)state;
	entry.machine_version = 6;
	assert_int_equal(refusal(&entry, SLICE("\x72\x02\x30\x01"), &error), 0); /* results {ref} */
	assert_int_equal(refusal(&entry, SLICE("\x72\x04\x12\x00\x30\x01"), &error), ERR_CORRUPT); /* and `returned` */
	assert_int_equal(refusal(&entry, SLICE("\x7a\x06\x32\x04\x01\x01\x01\x00"), &error), 0); /* assigned {numbers} */
	assert_int_equal(refusal(&entry, SLICE("\x7a\x05\x32\x03\x01\x01\x01"), &error), ERR_CORRUPT); /* only three */
}

static void a_configuration_can_be_told_from_others(void **state)
{
	struct command_head head;
	struct slice body = packed(ENTRY_CONFIGURATION(ONE(members, MEMBER, .id = 7)), MACHINE_VERSION);
	(void)state;
	assert_int_equal(command_peek(body, &head), 0);
	assert_true(head.configuration);
	assert_int_equal(head.stamp, STAMP);
	body = packed(ENTRY_NOOP(), MACHINE_VERSION);
	assert_int_equal(command_peek(body, &head), 0);
	assert_false(head.configuration);
	assert_int_equal(head.stamp, STAMP);
	assert_int_equal(command_peek((struct slice){body.data, body.size - 1}, &head), ERR_CORRUPT);
}

static void what_a_newer_machine_made_is_refused(void **state)
{
	Log__Entry entry = LOG__ENTRY__INIT;
	Log__Noop noop = LOG__NOOP__INIT;
	struct error error = {0};
	(void)state;
	entry.command_case = LOG__ENTRY__COMMAND_NOOP;
	entry.noop = &noop;
	entry.machine_version = MACHINE_VERSION + 1;
	assert_int_equal(refusal(&entry, SLICE(""), &error), ERR_VERSION);
	assert_non_null(strstr(error.text, "version"));
	entry.machine_version = MACHINE_VERSION;
	assert_int_equal(refusal(&entry, SLICE("\xf8\x07\x01"), &error), ERR_VERSION); /* field 127 */
	assert_int_equal(refusal(&entry, SLICE(""), &error), 0);
}

static void an_entry_without_a_command_is_refused(void **state)
{
	Log__Entry entry = LOG__ENTRY__INIT;
	struct error error = {0};
	(void)state;
	entry.machine_version = MACHINE_VERSION;
	assert_int_equal(refusal(&entry, SLICE(""), &error), ERR_VERSION);
}

static void what_is_no_entry_is_corrupt(void **state)
{
	Log__Entry *decoded;
	struct error error = {0};
	(void)state;
	assert_int_equal(command_decode(SLICE("\xff\xff\xff"), &arena, &decoded, &error), ERR_CORRUPT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(valid_commands_come_back_byte_for_byte),
		cmocka_unit_test(a_field_that_breaks_its_rule_is_corrupt),
		cmocka_unit_test(a_message_that_its_function_refuses_is_corrupt),
		cmocka_unit_test(an_unknown_enum_value_needs_a_newer_release),
		cmocka_unit_test(one_result_comes_back_and_is_flat_only_if_plain),
		cmocka_unit_test(assignments_come_back_in_both_forms),
		cmocka_unit_test(inconsistent_flat_forms_are_corrupt),
		cmocka_unit_test(a_configuration_can_be_told_from_others),
		cmocka_unit_test(what_a_newer_machine_made_is_refused),
		cmocka_unit_test(an_entry_without_a_command_is_refused),
		cmocka_unit_test(what_is_no_entry_is_corrupt),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

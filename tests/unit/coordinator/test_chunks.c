/* Streams of chunks in the state machine: repeats, replaced attempts, limits and deletion. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

/* cmocka needs the headers above. */
#include "code_fixture.h"
#include "coordinator/state/instances/chunks.h"

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>

#define RUN "{'op':'run','ref':1,'name':'model'}"
#define CHUNKS \
	"SELECT ref || '.' || attempt || '=' || value FROM stream_chunk, json_each(chunks) ORDER BY position, key"

/* Returns the answer. */
static const char *appends(struct machine_fixture *fixture, const Log__ChunkBatch *batches, size_t count)
{
	Log__Entry command = ENTRY_CHUNKS(.batches = LOG_ALL(batches, count), .n_batches = count);
	fixture->session = opens_session(fixture);
	machine_fixture_apply(fixture, &command);
	fixture->session = 0;
	return buffer_string(&fixture->text);
}

/* Returns the reason of the refusal, or "". */
static const char *writes_to(struct machine_fixture *fixture, const char *stream, uint64_t attempt, uint64_t offset,
                             const char *values)
{
	const Log__ChunkBatch batch = LOG_CHUNK_BATCH(.instance = 1, .ref = 1, .attempt = attempt, .offset = offset,
	                                              .stream = bytes_of(stream), .values = bytes_of(values));
	const char *answer = appends(fixture, &batch, 1);
	return strstr(answer, "\"stale\"") != NULL ? "stale" : strstr(answer, "\"limit\"") != NULL ? "limit" : "";
}

#define assert_writes(attempt, offset, values, refusal) \
	assert_string_equal(writes_to(*state, "s", attempt, offset, values), refusal)

static void function_writes(struct machine_fixture *fixture, uint64_t seq, uint64_t offset, const char *values)
{
	const Log__ChunkBatch batch = LOG_CHUNK_BATCH(.instance = 1, .ref = activation_of(fixture, 1)->ref,
	                                              .attempt = 1, .seq = seq, .offset = offset, .stream = BYTES("s"),
	                                              .values = bytes_of(values));
	assert_string_equal(appends(fixture, &batch, 1), "{\"refused\":[]}");
}

static uint64_t run_begins(struct machine_fixture *fixture)
{
	function_starts(fixture);
	function_answers(fixture, RUN);
	return assigns(fixture, 1, 1);
}

static void a_resent_batch_adds_only_what_is_new(void **state)
{
	uint64_t attempt = run_begins(*state);
	assert_writes(attempt, 0, "[1,2]", "");
	assert_writes(attempt, 0, "[1,2]", "");
	assert_writes(attempt, 1, "[2,3]", "");
	assert_writes(attempt, 4, "[5]", "stale");
	assert_tells(*state, CHUNKS, "1.1=1,1.1=2,1.1=3");
	assert_tells(*state, "SELECT count(*) FROM stream_chunk", "1");
	returns(*state, 1, 1, attempt, "0");
	assert_writes(attempt, 3, "[4]", "stale");
}

static void an_attempt_that_was_replaced_neither_writes_nor_succeeds(void **state)
{
	uint64_t first = run_begins(*state);
	assert_writes(first, 0, "[1]", "");
	times_out(*state, 1, 1, first);
	passes(*state, 5000);
	uint64_t second = assigns(*state, 1, 1);
	assert_writes(second, 0, "[2]", "");
	assert_writes(first, 1, "[3]", "stale");
	returns(*state, 1, 1, first, "1");
	assert_gets(*state, "");
	returns(*state, 1, 1, second, "2");
	assert_gets(*state, "1=2");
	assert_tells(*state, CHUNKS, "1.1=1,1.2=2");
}

static void attempts_of_two_leaders_get_different_numbers(void **state)
{
	uint64_t attempt = run_begins(*state);
	assert_writes(attempt, 0, "[1]", "");
	assert_writes(attempt + (1 << 16), 0, "[2]", "");
	assert_tells(*state, CHUNKS, "1.1=1,1.2=2");
}

static void a_repeated_activation_adds_nothing(void **state)
{
	function_starts(*state);
	function_writes(*state, 1, 0, "[1]");
	function_writes(*state, 5, 0, "[2]");
	function_writes(*state, 1, 0, "[1]");
	function_writes(*state, 5, 0, "[2,3]");
	assert_tells(*state, CHUNKS, "0.1=1,0.1=2,0.1=3");
}

static void fails_and_is_retried(struct machine_fixture *fixture)
{
	function_answers(fixture, "{'op':'fail','error':'no'}");
	retries(fixture, 1);
}

static void a_retry_adds_what_new_code_writes_and_repeats_nothing(void **state)
{
	function_starts(*state);
	function_writes(*state, 1, 0, "[1,1,9]");
	fails_and_is_retried(*state);
	function_writes(*state, 1, 0, "[1]");
	function_writes(*state, 1, 0, "[1,1,9]");
	assert_tells(*state, CHUNKS, "0.1=1,0.1=1,0.1=9");
	fails_and_is_retried(*state);
	function_writes(*state, 1, 0, "[1,1,1]");
	function_writes(*state, 1, 3, "[9]");
	assert_tells(*state, CHUNKS, "0.1=1,0.1=1,0.1=9,0.1=1,0.1=9");
	fails_and_is_retried(*state);
	function_writes(*state, 1, 0, "[1,1,1]");
	function_writes(*state, 50, 0, "[9]");
	assert_tells(*state, CHUNKS, "0.1=1,0.1=1,0.1=9,0.1=1,0.1=9,0.1=9");
}

static void a_retry_repeats_no_encrypted_chunk_whose_file_has_been_uploaded_since(void **state)
{
	function_starts(*state);
	function_writes(*state, 1, 0, "[{\"$encoded\":\"AAAAAAAA\"}]");
	fails_and_is_retried(*state);
	function_writes(*state, 1, 0, "[{\"$encoded\":\"AAAAAAAA\",\"files\":[]},{\"$encoded\":\"AAAAAAAB\"}]");
	assert_tells(*state, CHUNKS, "0.1={\"$encoded\":\"AAAAAAAA\"},0.1={\"$encoded\":\"AAAAAAAB\"}");
}

static void a_refused_batch_leaves_no_gap(void **state)
{
	function_starts(*state);
	uint32_t ref = activation_of(*state, 1)->ref;
	const Log__ChunkBatch batches[] = {LOG_CHUNK_BATCH(.instance = 1, .ref = ref, .attempt = 1, .seq = 1,
	                                                   .stream = BYTES(""), .values = BYTES("[1]")),
	                                   LOG_CHUNK_BATCH(.instance = 1, .ref = ref, .attempt = 1, .seq = 1,
	                                                   .offset = 1, .stream = BYTES("s"), .values = BYTES("[2]"))};
	assert_non_null(strstr(appends(*state, batches, 2), "{\"batch\":1,\"reason\":\"limit\""));
	assert_tells(*state, CHUNKS, "");
}

#define CHUNKS_OF(id)                                                                                \
	"SELECT (position + key) || ':' || ref || '=' || value FROM stream_chunk, json_each(chunks)" \
	" WHERE instance = " #id " ORDER BY stream, position, key"

/* Writes in the turn of the instance's last result. */
static void writes_after_result(struct machine_fixture *fixture, uint64_t instance, const char *values)
{
	char sql[100];
	snprintf(sql, sizeof sql, "SELECT max(seq) FROM pi_history WHERE kind = 'return' AND instance = %d",
	         (int)instance);
	Log__ChunkBatch batch = LOG_CHUNK_BATCH(.instance = instance, .ref = activation_of(fixture, instance)->ref,
	                                        .attempt = 1, .stream = BYTES("s"), .values = bytes_of(values));
	batch.seq = strtoull(tells(fixture, sql), NULL, 10);
	assert_string_equal(appends(fixture, &batch, 1), "{\"refused\":[]}");
}

static void forks_from(struct machine_fixture *fixture, uint64_t instance, uint32_t from)
{
	Log__Entry command = ENTRY_FORK(.instance = instance, .from_ref = from, .force = true);
	fixture->session = opens_session(fixture);
	machine_fixture_apply(fixture, &command);
	fixture->session = 0;
	assert_int_equal(fixture->answer.code, 0);
}

static void a_fork_has_the_chunks_before_its_operation(void **state)
{
	function_starts(*state);
	function_writes(*state, 1, 0, "[1]");
	function_answers(*state, RUN);
	uint64_t attempt = assigns(*state, 1, 1);
	assert_writes(attempt, 0, "[2,3]", "");
	assert_string_equal(writes_to(*state, "t", attempt, 2, "[8]"), "");
	returns(*state, 1, 1, attempt, "0");
	writes_after_result(*state, 1, "[4]");
	function_answers(*state, "{'op':'run','ref':2,'name':'model'}");
	attempt = assigns(*state, 1, 2);
	appends(*state,
	        &LOG_CHUNK_BATCH(.instance = 1, .ref = 2, .attempt = attempt, .stream = BYTES("s"),
	                         .values = BYTES("[5]")),
	        1);
	returns(*state, 1, 2, attempt, "0");
	writes_after_result(*state, 1, "[6]");
	forks_from(*state, 1, 2);
	assert_tells(*state, "SELECT name, chunks, bytes FROM stream WHERE instance = 2", "s|4|8,t|1|2");
	appends(*state,
	        &LOG_CHUNK_BATCH(.instance = 2, .ref = activation_of(*state, 2)->ref, .attempt = 1, .seq = 1,
	                         .stream = BYTES("s"), .values = BYTES("[1]")),
	        1);
	writes_after_result(*state, 2, "[4,7]");
	assert_tells(*state, CHUNKS_OF(2), "1:0=1,2:1=2,3:1=3,4:0=4,5:0=7,1:1=8");
	forks_from(*state, 2, 1);
	assert_tells(*state, CHUNKS_OF(3), "1:0=1");
}

static void streams_have_limits(void **state)
{
	struct buffer values = BUFFER_EMPTY;
	uint64_t attempt = run_begins(*state);
	uint64_t written = 0;
	buffer_format(&values, "[\"%*s\"]", (int)CHUNK_SIZE_MAX - 1, "");
	assert_writes(attempt, 0, buffer_string(&values), "limit");
	buffer_clear(&values);
	for (int i = 0; i < 32; i++)
		buffer_format(&values, "%c\"%*s\"", i == 0 ? '[' : ',', (int)CHUNK_SIZE_MAX - 3, "");
	buffer_append_char(&values, ']');
	for (; written < STREAM_SIZE_MAX / CHUNK_SIZE_MAX; written += 32)
		assert_writes(attempt, written, buffer_string(&values), "");
	assert_writes(attempt, written, "[1]", "limit");
	for (int i = 2; i <= INSTANCE_STREAMS_MAX + 1; i++) {
		char name[16];
		snprintf(name, sizeof name, "%d", i);
		assert_string_equal(writes_to(*state, name, attempt, written++, "[1]"),
		                    i <= INSTANCE_STREAMS_MAX ? "" : "limit");
	}
	buffer_finish(&values);
}

static void chunks_expire_with_their_instance(void **state)
{
	uint64_t attempt = run_begins(*state);
	assert_writes(attempt, 0, "[1]", "");
	returns(*state, 1, 1, attempt, "0");
	function_answers(*state, "{'op':'return'}");
	sets(*state, "retention", "1s");
	idles(*state, 5000);
	expires(*state);
	assert_tells(*state, "SELECT 1 FROM stream UNION SELECT 2 FROM stream_chunk UNION SELECT 3 FROM stream_writer",
	             "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_resent_batch_adds_only_what_is_new),
		MACHINE_TEST(an_attempt_that_was_replaced_neither_writes_nor_succeeds),
		MACHINE_TEST(attempts_of_two_leaders_get_different_numbers),
		MACHINE_TEST(a_repeated_activation_adds_nothing),
		MACHINE_TEST(a_retry_adds_what_new_code_writes_and_repeats_nothing),
		MACHINE_TEST(a_retry_repeats_no_encrypted_chunk_whose_file_has_been_uploaded_since),
		MACHINE_TEST(a_refused_batch_leaves_no_gap),
		MACHINE_TEST(a_fork_has_the_chunks_before_its_operation),
		cmocka_unit_test_setup_teardown(streams_have_limits, machine_setup, machine_teardown),
		MACHINE_TEST(chunks_expire_with_their_instance),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The exchange of addresses between a sandbox and slirp4netns, checked by computing the checksums anew. */
#include "sandbox/frames.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { IP = 14, PAYLOAD = 34, SIZE = 74, ICMP = 1, TCP = 6, UDP = 17 };

static unsigned sum_of(const uint8_t *bytes, size_t size, unsigned sum)
{
	for (size_t i = 0; i < size; i += 2)
		sum += (unsigned)bytes[i] << 8 | bytes[i + 1];
	while (sum > 0xFFFF)
		sum = (sum & 0xFFFF) + (sum >> 16);
	return sum;
}

static void put_word(uint8_t *at, unsigned word)
{
	at[0] = (uint8_t)(word >> 8);
	at[1] = (uint8_t)word;
}

static unsigned payload_sum(const uint8_t *frame)
{
	unsigned pseudo = frame[IP + 9] == ICMP ? 0 : sum_of(frame + IP + 12, 8, frame[IP + 9] + SIZE - PAYLOAD);
	return sum_of(frame + PAYLOAD, SIZE - PAYLOAD, pseudo);
}

/* From the sandbox to 10.0.0.1. `filler` varies both checksums. */
static void put_header(uint8_t *header, uint8_t protocol, unsigned filler)
{
	const uint8_t bytes[] = {0x45, 0, 0, SIZE - IP, 0, 0, 0, 0, 64, protocol, 0, 0, 169, 254, 77, 2, 10, 0, 0, 1};
	memcpy(header, bytes, sizeof bytes);
	put_word(header + 4, filler);
	put_word(header + 10, ~sum_of(header, sizeof bytes, 0));
}

static void make_frame(uint8_t *frame, uint8_t protocol, unsigned filler)
{
	memset(frame, 0, SIZE);
	put_word(frame + 12, 0x0800);
	put_header(frame + IP, protocol, filler);
	put_word(frame + SIZE - 2, filler);
	if (protocol == ICMP) {
		frame[PAYLOAD] = 3;
		put_header(frame + PAYLOAD + 8, UDP, filler);
	}
	unsigned checksum = ~payload_sum(frame) & 0xFFFF;
	put_word(frame + PAYLOAD +
	                 (protocol == TCP   ? 16
	                  : protocol == UDP ? 6
	                                    : 2),
	         checksum == 0 && protocol == UDP ? 0xFFFF : checksum);
}

static void every_checksum_stays_valid_in_both_directions(void **state)
{
	static const uint8_t protocols[] = {ICMP, TCP, UDP};
	uint8_t frame[SIZE];
	(void)state;
	for (unsigned i = 0; i < 3 * 0x10000; i++) {
		make_frame(frame, protocols[i % 3], i / 3);
		for (uint8_t expected = 1; expected <= 2; expected++) {
			frame_exchange_addresses(frame, SIZE);
			assert_int_equal(frame[IP + 15], expected);
			assert_int_equal(frame[IP + 19], 1);
			assert_int_equal(sum_of(frame + IP, PAYLOAD - IP, 0), 0xFFFF);
			assert_int_equal(payload_sum(frame), 0xFFFF);
			assert_true(frame[IP + 9] != UDP || frame[PAYLOAD + 6] + frame[PAYLOAD + 7] != 0);
			assert_true(frame[IP + 9] != ICMP || frame[PAYLOAD + 8 + 15] == expected);
		}
	}
}

static void a_later_fragment_keeps_its_data(void **state)
{
	uint8_t frame[SIZE];
	uint8_t before[SIZE];
	(void)state;
	make_frame(frame, TCP, 7);
	frame[IP + 7] = 1;
	memcpy(before, frame, SIZE);
	frame_exchange_addresses(frame, SIZE);
	assert_int_equal(frame[IP + 15], 1);
	assert_memory_equal(frame + PAYLOAD, before + PAYLOAD, SIZE - PAYLOAD);
}

static void nothing_beyond_a_short_frame_changes(void **state)
{
	uint8_t frame[SIZE];
	uint8_t before[SIZE];
	(void)state;
	for (size_t i = 0; i < (size_t)SIZE * 16 * 3; i++) {
		size_t size = i % SIZE;
		make_frame(frame, (const uint8_t[]){ICMP, TCP, UDP}[i / SIZE / 16], 7);
		frame[IP] = (uint8_t)(0x40 | i / SIZE % 16);
		memcpy(before, frame, SIZE);
		frame_exchange_addresses(frame, size);
		assert_memory_equal(frame + size, before + size, SIZE - size);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_checksum_stays_valid_in_both_directions),
		cmocka_unit_test(a_later_fragment_keeps_its_data),
		cmocka_unit_test(nothing_beyond_a_short_frame_changes),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

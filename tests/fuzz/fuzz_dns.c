/* Arbitrary bytes as a DNS query. A reply must fit the client's size, say whether records are missing, repeat the id
 * and the question, and never be taken for a query itself. */
#include "net/dns_message.h"

#include <assert.h>
#include <string.h>

#define RECORDS 20

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct dns_question question;
	struct dns_question echo;
	struct dns_reply reply;
	if (size == 0 || !dns_question_parse((struct slice){(const char *)data, size}, "clusterd", &question))
		return 0;
	assert(memchr(question.name, '\0', sizeof question.name) != NULL);
	assert(question.udp_size >= DNS_UDP_SIZE_MIN && question.udp_size <= DNS_UDP_SIZE_MAX);
	dns_reply_init(&reply, &question, question.udp_size);
	for (unsigned i = 0; question.status == DNS_STATUS_OK && i < 2 * RECORDS; i++)
		dns_reply_add_service(&reply, (uint16_t)(i % RECORDS), "7f000001.addr.clusterd");
	struct slice message = dns_reply_end(&reply, question.status);
	bool is_truncated = (message.data[2] & 2) != 0;
	assert(message.size <= question.udp_size);
	assert(is_truncated == (reply.count != 0 && reply.count != RECORDS));
	assert(memcmp(message.data, data, 2) == 0 && memcmp(message.data + 12, data + 12, question.section_size) == 0);
	assert(!dns_question_parse(message, "clusterd", &echo));
	/* Without the flag of a reply, it is a well-formed query. */
	reply.message.data[2] &= 7;
	assert(dns_question_parse(message, "clusterd", &echo));
	assert(echo.has_edns == question.has_edns);
	assert(echo.status != DNS_STATUS_MALFORMED || question.section_size == 0);
	dns_reply_finish(&reply);
	return 0;
}

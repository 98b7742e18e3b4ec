/* See frames.h. */
#include "sandbox/frames.h"

#include <net/ethernet.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <stdbool.h>
#include <string.h>

/* Offsets within the headers. */
enum { ARP_SENDER = 14, ARP_TARGET = 24, ARP_SIZE = 28 };
enum {
	PACKET_FRAGMENT = 6,
	PACKET_PROTOCOL = 9,
	PACKET_SUM = 10,
	PACKET_SOURCE = 12,
	PACKET_DESTINATION = 16,
	PACKET_SIZE = 20
};
enum { TCP_SUM = 16, UDP_SUM = 6, ICMP_SIZE = 8 };

static unsigned word_at(const uint8_t *at)
{
	return (unsigned)at[0] << 8 | at[1];
}

/* Returns by how much the address has grown. */
static int exchange(uint8_t *address)
{
	static const uint8_t network[] = {169, 254, 77};
	int growth = memcmp(address, network, sizeof network) != 0 ? 0 : address[3] == 1 ? 1 : address[3] == 2 ? -1 : 0;
	address[3] = (uint8_t)(address[3] + growth);
	return growth;
}

/* A checksum is the negated sum of its data, modulo 0xFFFF. */
static void correct(uint8_t *checksum, int growth, bool avoid_zero)
{
	if (growth == 0)
		return;
	int sum = ((int)word_at(checksum) - growth + 0xFFFF) % 0xFFFF;
	sum = sum == 0 && avoid_zero ? 0xFFFF : sum;
	checksum[0] = (uint8_t)(sum >> 8);
	checksum[1] = (uint8_t)sum;
}

/* The sum of the header stays the same. */
static int exchange_in_header(uint8_t *header)
{
	int growth = exchange(header + PACKET_SOURCE) + exchange(header + PACKET_DESTINATION);
	correct(header + PACKET_SUM, growth, false);
	return growth;
}

static void exchange_in_packet(uint8_t *packet, size_t size)
{
	size_t header = (size_t)(packet[0] & 0x0F) * 4;
	int growth = exchange_in_header(packet);
	if (header < PACKET_SIZE || header > size || (word_at(packet + PACKET_FRAGMENT) & IP_OFFMASK) != 0)
		return;
	uint8_t *payload = packet + header;
	size -= header;
	if (packet[PACKET_PROTOCOL] == IPPROTO_TCP && size >= TCP_SUM + 2)
		correct(payload + TCP_SUM, growth, false);
	else if (packet[PACKET_PROTOCOL] == IPPROTO_UDP && size >= UDP_SUM + 2 && word_at(payload + UDP_SUM) != 0)
		correct(payload + UDP_SUM, growth, true); /* 0 means that there is no checksum */
	else if (packet[PACKET_PROTOCOL] == IPPROTO_ICMP && size >= ICMP_SIZE + PACKET_SIZE &&
	         (payload[0] == ICMP_DEST_UNREACH || payload[0] == ICMP_TIME_EXCEEDED))
		exchange_in_header(payload + ICMP_SIZE); /* an error quotes the header of the packet that caused it */
}

void frame_exchange_addresses(uint8_t *frame, size_t size)
{
	if (size < ETH_HLEN + PACKET_SIZE)
		return;
	unsigned type = word_at(frame + ETH_HLEN - 2);
	if (type == ETHERTYPE_IP) {
		exchange_in_packet(frame + ETH_HLEN, size - ETH_HLEN);
	} else if (type == ETHERTYPE_ARP && size >= ETH_HLEN + ARP_SIZE) {
		exchange(frame + ETH_HLEN + ARP_SENDER);
		exchange(frame + ETH_HLEN + ARP_TARGET);
	}
}

/* See contact.h. Each node also gossips which members it cannot reach directly, and the leader lists those links as problems. */
#include "node/cluster/internal.h"

#include "base/hex.h"
#include "base/memory.h"
#include "coordinator/problems/list.h"
#include "coordinator/state/jobs/jobs.h"
#include "records/node_faults.h"

#define RECONNECT_MS 5000 /* one broken connection must not cost a live node its work, even with lost_after = 0s */
#define RELAYS_CONNECTED 5
#define KEY_LINKS "links" /* gossip: for each broken link the target's id, and then its link_letter */
#define LINK_SIZE 17
#define ANNOUNCE_MS 1000
#define LASTING_MS 3000 /* each announcement causes a write to the log */

struct contact {
	uint64_t member;
	bool connected;
	struct path_state path;
	msec lost_since;   /* when the last contact ended; 0: there has been none */
	msec broken_since; /* when the direct path last worked */
	msec hung_until;   /* its last disk alarm counts until then */
	UT_hash_handle hh;
};

static struct contact *find(const struct node *node, uint64_t member)
{
	struct contact *contact;
	HASH_FIND(hh, node->cluster->contacts, &member, sizeof member, contact);
	return contact;
}

static bool answers(const struct contact *contact)
{
	return contact != NULL && contact->connected && !contact->path.silent && !contact->path.silent_back;
}

static bool is_broken(const struct contact *contact)
{
	return contact->path.silent || contact->path.relay != 0;
}

static struct contact *before_change(struct node *node, uint64_t member)
{
	struct contact *contact = find(node, member);
	msec now = node->host->clock.now(node->context);
	if (contact == NULL) {
		contact = mem_zero(sizeof *contact);
		contact->member = member;
		HASH_ADD(hh, node->cluster->contacts, member, sizeof contact->member, contact);
	}
	if (answers(contact))
		contact->lost_since = now;
	if (!is_broken(contact))
		contact->broken_since = now;
	return contact;
}

void contact_set_connected(struct node *node, uint64_t member, bool connected)
{
	before_change(node, member)->connected = connected;
}

void contact_set_path(struct node *node, uint64_t member, struct path_state path)
{
	struct contact *contact = before_change(node, member);
	if (path.dialed_back && !contact->path.dialed_back)
		node->cluster->links_at = 0; /* gossip may not work until that is announced */
	contact->path = path;
}

bool contact_has(const struct node *node, uint64_t member)
{
	return member == node->id || answers(find(node, member));
}

bool contact_is_connected(const struct node *node, uint64_t member)
{
	const struct contact *contact = find(node, member);
	return contact != NULL && contact->connected;
}

struct path_state contact_path(const struct node *node, uint64_t member)
{
	const struct contact *contact = find(node, member);
	return contact != NULL ? contact->path : (struct path_state){0};
}

bool contact_is_silent(const struct node *node, uint64_t member)
{
	struct path_state path = contact_path(node, member);
	return path.silent || path.silent_back;
}

msec contact_deadline(const struct node *node, uint64_t member, msec leading_since, msec lost_after)
{
	const struct contact *contact = find(node, member);
	if (contact_has(node, member))
		return MSEC_NEVER;
	msec since = contact != NULL && contact->lost_since > leading_since ? contact->lost_since : leading_since;
	return since + (lost_after > RECONNECT_MS ? lost_after : RECONNECT_MS);
}

/* The transport starts over with a member that returns. The time of the last contact stays, for a long lost_after. */
void contact_forget(struct node *node, uint64_t member)
{
	contact_set_connected(node, member, false);
	contact_set_path(node, member, (struct path_state){0});
}

void contacts_destroy(struct node *node)
{
	struct contact *contact = node->cluster->contacts;
	HASH_CLEAR(hh, node->cluster->contacts);
	for (struct contact *next; contact != NULL; contact = next) {
		next = contact->hh.next;
		mem_free(contact);
	}
}

/* Every node stays connected with a few servers, so that it knows which of them could relay before it needs one.
 * A server stays connected with all servers, so that it knows at first hand which voters run. */
void contacts_members_changed(struct node *node)
{
	struct gossip_member member;
	uint32_t servers = 0;
	uint64_t last_relay = 0;
	if (node->host->peers.describe == NULL || node->failed)
		return;
	for (uint64_t id = 0; servers < RELAYS_CONNECTED && gossip_next(node->gossip, id, &member); id = member.id) {
		servers += gossip_is_live(&member) && cluster_is_server(&member);
		last_relay = member.id;
	}
	bool is_relay = !node->agent && node->id <= last_relay;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		struct path_member facts = {.live = gossip_is_live(&member), .server = cluster_is_server(&member)};
		facts.connect = facts.live && (is_relay || (facts.server && (!node->agent || member.id <= last_relay)));
		outbound_describe(node, &member, &facts);
		if (!member.self)
			node->host->peers.describe(node->context, member.id, facts);
	}
}

/* --- hung disks --- */

bool contact_take_disk_alarm(struct node *node, struct slice datagram)
{
	const size_t prefix = strlen(DISK_ALARM_PREFIX);
	if (datagram.size != DISK_ALARM_SIZE || memcmp(datagram.data, DISK_ALARM_PREFIX, prefix) != 0)
		return false;
	uint64_t member = hex_number(datagram.data + prefix);
	if (machine_node(node->machine, member) != NULL) /* One of the next two datagrams may get lost. */
		before_change(node, member)->hung_until = node->host->clock.now(node->context) +
		                                          (msec)2500 * DISK_ALARM_SECONDS;
	return true;
}

bool contact_waits_for_disk(const struct node *node, uint64_t member)
{
	const struct contact *contact = find(node, member);
	return contact != NULL && node->host->clock.now(node->context) < contact->hung_until;
}

/* --- broken links --- */

static char link_letter(struct path_state path)
{
	if (path.silent)
		return 'x';
	return path.relay == PATH_DIAL_BACK ? 'b' : 'r';
}

/* For an agent that accepts no connections, only the servers' links are listed, and none with --outbound-only. */
static bool is_expected(const struct node *node, const struct contact *contact, const struct gossip_member *member)
{
	struct path_member facts = {.server = cluster_is_server(member)};
	outbound_describe(node, member, &facts);
	return facts.indirect && !contact->path.silent;
}

void contacts_turn(struct node *node, msec now)
{
	struct buffer text = BUFFER_EMPTY;
	struct gossip_member member;
	if (now < node->cluster->links_at)
		return;
	node->cluster->links_at = now + ANNOUNCE_MS;
	outbound_review(node);
	for (const struct contact *contact = node->cluster->contacts; contact != NULL; contact = contact->hh.next) {
		if (is_broken(contact) && now - contact->broken_since >= LASTING_MS &&
		    text.size + LINK_SIZE <= FAULT_DETAIL_MAX && gossip_find(node->gossip, contact->member, &member) &&
		    gossip_is_live(&member) && !is_expected(node, contact, &member))
			buffer_format(&text, "%016" PRIx64 "%c", contact->member, link_letter(contact->path));
	}
	node_set_fault_detail(node, KEY_LINKS, text.size != 0 ? buffer_string(&text) : "");
	buffer_finish(&text);
}

static void add_link_problem(const struct gossip_member *from, const struct gossip_member *to, char letter,
                             struct problem_list *list)
{
	const char *bypass = "no server can relay them";
	if (letter == 'r')
		bypass = "a server relays them, but not the traffic of tasks";
	if (letter == 'b')
		bypass = "the agent opens them instead, but not those to its tasks";
	char *subject = mem_format("%s->%s", from->name, to->name);
	struct problem *problem = problem_add(list, PROBLEM_LINK_BROKEN, slice_of(subject),
	                                      "connections from %s to %s at %s get no response; %s", from->name,
	                                      to->name, to->address, bypass);
	if (letter == 'b')
		problem_remedy(list, problem,
		               "Check --listen, --advertise and the firewall of %s. If it is behind NAT, or is meant "
		               "to accept "
		               "no connections, start it with --outbound-only.",
		               to->name);
	mem_free(subject);
}

/* A node that the leader has no contact with is a problem itself, so its links are left out. */
void contacts_find_problems(const struct node *node, const struct gossip_member *from, struct problem_list *list)
{
	struct slice text = SLICE("");
	struct gossip_member to;
	gossip_value(from, KEY_LINKS, &text);
	for (size_t at = 0; at + LINK_SIZE <= text.size && contact_has(node, from->id); at += LINK_SIZE) {
		if (gossip_find(node->gossip, hex_number(text.data + at), &to) && contact_has(node, to.id))
			add_link_problem(from, &to, text.data[at + LINK_SIZE - 1], list);
	}
}

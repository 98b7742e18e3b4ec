#include "daemon/tidings.h"

#include "os/log.h"

#include <inttypes.h>
#include <string.h>

#define SAME_MS 60000

static void tell_correction(struct tidings *tidings, const struct node *node)
{
	msec offset = node_clock_offset(node);
	if (tidings->knows_offset && offset > tidings->clock_offset)
		log_write(LOG_WARNING, "cluster",
		          "the cluster's time was set back by %lld s; scheduled times that have fired in that period "
		          "will fire again",
		          (long long)(offset - tidings->clock_offset) / 1000);
	tidings->knows_offset = true;
	tidings->clock_offset = offset;
}

void tidings_turn(struct tidings *tidings, const struct node *node)
{
	if (node_ready(node))
		tell_correction(tidings, node);
	uint64_t leader = node_leader(node);
	uint64_t term = node_leader_term(node);
	if (leader == tidings->leader && (leader == 0 || term == tidings->term))
		return;
	if (leader != 0 && node_leader_name(node)[0] == '\0')
		return; /* it has yet to be heard of */
	if (leader != 0)
		log_write(LOG_INFO, "cluster", "%s is the leader, term %" PRIu64, node_leader_name(node), term);
	else
		log_write(LOG_INFO, "cluster", "leader lost, term %" PRIu64, term);
	tidings->leader = leader;
	tidings->term = term;
}

static bool differ_in_words(const char *left, const char *right)
{
	static const char digits[] = "0123456789";
	for (;; left++, right++) {
		left += strspn(left, digits);
		right += strspn(right, digits);
		if (*left != *right || *left == '\0')
			return *left != *right;
	}
}

void tidings_look(struct tidings *tidings, const struct node *node, msec now)
{
	struct error problem;
	bool troubled = node_problem(node, &problem)[0] != '\0';
	bool other = strcmp(problem.text, tidings->told.text) != 0 &&
	             (now - tidings->told_at >= SAME_MS || differ_in_words(problem.text, tidings->told.text));
	if (troubled && tidings->troubled && other) {
		log_write(LOG_WARNING, "cluster", "%s", problem.text);
		tidings->told = problem;
		tidings->told_at = now;
	} else if (!troubled && tidings->told.code != 0) {
		log_write(LOG_INFO, "cluster", "the node is healthy again");
		tidings->told = (struct error){0};
	}
	tidings->troubled = troubled;
}

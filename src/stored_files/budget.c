/* Decides when a fetch may start. Each source has its own queues and budgets, so a slow one delays only its own files.
 *
 * A source has four queues, called lanes: files of one piece do not wait behind larger ones, and files that something
 * waits for do not wait behind the others. Servers and agents each get half of FILE_MEMORY_MAX. Once half of that is in
 * use, only idle sources start a fetch, so that a few slow sources cannot take it all. */
#include "stored_files/internal.h"

#define SLOW_FOR_MS 60000
#define LANES 4

struct lane {
	struct source *source;
	TAILQ_HEAD(, claim) waiting, granted;
	uint64_t memory; /* of the granted claims */
};

struct source {
	uint64_t node;
	bool is_server;
	msec slow_until;
	uint64_t load, memory; /* of all claims, and of the granted ones */
	struct lane lanes[LANES];
	UT_hash_handle hh;
};

struct budgets {
	struct source *sources; /* by node */
	uint64_t memory[2];     /* by is_server */
	struct alarm alarm;
};

/* In the order in which they are served. */
enum { URGENT_SMALL, URGENT_LARGE, BACKGROUND_SMALL, BACKGROUND_LARGE };
static const unsigned lane_pieces[LANES] = {4, 8, 2, 4};

static struct source *find(const struct replicator *replicator, uint64_t node)
{
	struct source *source;
	HASH_FIND(hh, replicator->budgets->sources, &node, sizeof node, source);
	return source;
}

static struct source *find_or_add(struct replicator *replicator, const struct file_peer *peer)
{
	struct source *source = find(replicator, peer->id);
	if (source != NULL)
		return source;
	source = mem_zero(sizeof *source);
	source->node = peer->id;
	source->is_server = peer->is_server;
	for (struct lane *lane = source->lanes; lane < source->lanes + LANES; lane++) {
		lane->source = source;
		TAILQ_INIT(&lane->waiting);
		TAILQ_INIT(&lane->granted);
	}
	HASH_ADD(hh, replicator->budgets->sources, node, sizeof source->node, source);
	return source;
}

static void forget(struct budgets *budgets, struct source *source)
{
	assert(source->load == 0 && source->memory == 0);
	HASH_DELETE(hh, budgets->sources, source);
	mem_free(source);
}

void budget_claim(struct replicator *replicator, struct claim *claim, const struct file_peer *peer, uint64_t size,
                  bool urgent)
{
	struct source *source = find_or_add(replicator, peer);
	uint64_t piece = replicator->options.piece_size;
	assert(claim->lane == NULL);
	if (size > piece) { /* One piece travels while the previous one is written. */
		claim->lane = &source->lanes[urgent ? URGENT_LARGE : BACKGROUND_LARGE];
		claim->memory = 2 * piece;
	} else {
		claim->lane = &source->lanes[urgent ? URGENT_SMALL : BACKGROUND_SMALL];
		claim->memory = size > piece / 4 ? size : piece / 4;
	}
	source->load += claim->memory;
	TAILQ_INSERT_TAIL(&claim->lane->waiting, claim, link);
	alarm_advance(replicator, &replicator->budgets->alarm, replicator->now);
}

void budget_release(struct replicator *replicator, struct claim *claim)
{
	struct lane *lane = claim->lane;
	if (lane == NULL)
		return;
	TAILQ_REMOVE(claim->granted ? &lane->granted : &lane->waiting, claim, link);
	lane->source->load -= claim->memory;
	if (claim->granted) {
		lane->memory -= claim->memory;
		lane->source->memory -= claim->memory;
		replicator->budgets->memory[lane->source->is_server] -= claim->memory;
	}
	claim->lane = NULL;
	claim->granted = false;
	alarm_advance(replicator, &replicator->budgets->alarm, replicator->now);
}

static void serve_lane(struct replicator *replicator, struct lane *lane, uint64_t budget)
{
	struct source *source = lane->source;
	uint64_t *total = &replicator->budgets->memory[source->is_server];
	struct claim *claim;
	while ((claim = TAILQ_FIRST(&lane->waiting)) != NULL && lane->memory + claim->memory <= budget &&
	       *total + claim->memory <= FILE_MEMORY_MAX / (source->memory == 0 ? 2 : 4) &&
	       !fetch_awaits_room(replicator, claim->fetch)) {
		TAILQ_REMOVE(&lane->waiting, claim, link);
		TAILQ_INSERT_TAIL(&lane->granted, claim, link);
		claim->granted = true;
		lane->memory += claim->memory;
		source->memory += claim->memory;
		*total += claim->memory;
		fetch_start(replicator, claim->fetch);
	}
}

static void serve_sources(struct replicator *replicator, void *owner)
{
	struct budgets *budgets = owner;
	struct source *source, *next;
	HASH_ITER (hh, budgets->sources, source, next) {
		for (size_t i = 0; i < LANES; i++)
			serve_lane(replicator, &source->lanes[i],
			           (uint64_t)lane_pieces[i] * replicator->options.piece_size);
		if (source->load == 0 && source->slow_until <= replicator->now)
			forget(budgets, source);
	}
	assert(budgets->memory[false] + budgets->memory[true] <= FILE_MEMORY_MAX);
}

uint64_t budget_load(const struct replicator *replicator, uint64_t node)
{
	const struct source *source = find(replicator, node);
	return source != NULL ? source->load : 0;
}

bool budget_is_slow(const struct replicator *replicator, uint64_t node)
{
	const struct source *source = find(replicator, node);
	return source != NULL && replicator->now < source->slow_until;
}

void budget_note_slow(struct replicator *replicator, const struct claim *claim)
{
	struct source *source = claim->lane->source;
	bool was_slow = replicator->now < source->slow_until;
	source->slow_until = replicator->now + SLOW_FOR_MS;
	for (struct lane *lane = source->lanes; !was_slow && lane < source->lanes + LANES; lane++) {
		const struct claim *waiting;
		size_t count = 0;
		TAILQ_FOREACH (waiting, &lane->waiting, link)
			count++;
		for (; count > 0; count--) /* A fetch without a better source returns to the end of this queue. */
			fetch_choose_source(replicator, TAILQ_FIRST(&lane->waiting)->fetch);
	}
}

uint64_t budget_unwritten(const struct replicator *replicator)
{
	const struct claim *claim;
	uint64_t bytes = 0;
	for (const struct source *source = replicator->budgets->sources; source != NULL; source = source->hh.next) {
		TAILQ_FOREACH (claim, &source->lanes[URGENT_LARGE].granted, link)
			bytes += fetch_remaining(claim->fetch);
		TAILQ_FOREACH (claim, &source->lanes[BACKGROUND_LARGE].granted, link)
			bytes += fetch_remaining(claim->fetch);
	}
	return bytes;
}

void budgets_create(struct replicator *replicator)
{
	replicator->budgets = mem_zero(sizeof *replicator->budgets);
	replicator->budgets->alarm = (struct alarm){.ring = serve_sources, .owner = replicator->budgets};
}

void budgets_destroy(struct replicator *replicator)
{
	while (replicator->budgets->sources != NULL)
		forget(replicator->budgets, replicator->budgets->sources);
	alarm_set(replicator, &replicator->budgets->alarm, MSEC_NEVER);
	mem_free(replicator->budgets);
}

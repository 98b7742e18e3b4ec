/* Asks several nodes at once whether they have a file. FindFile needs the first node that has it. A server that cannot
 * fetch a file needs the answers of all other servers. */
#include "stored_files/internal.h"

#include "records/lost_file.h"

#define FINDS_MAX 128
#define LOOKUP_MS 5000

struct asked_node {
	struct question question; /* first */
	bool votes;
};

struct lookup {
	struct file_id file;
	size_t open; /* questions */
	LIST_ENTRY(lookup) link;

	uint64_t connection; /* of a FindFile */
	uint32_t stream;

	struct error failure; /* these are for a count */
	size_t voters, voters_with_file;
	struct copy_count copies;

	size_t count;
	struct asked_node nodes[];
};

static struct lookup *create(struct replicator *replicator, const char *hash, uint64_t size, size_t most)
{
	struct lookup *lookup = mem_zero(sizeof *lookup + most * sizeof *lookup->nodes);
	file_key_set(&lookup->file, hash, size);
	LIST_INSERT_HEAD(&replicator->lookups, lookup, link);
	return lookup;
}

static void destroy(struct replicator *replicator, struct lookup *lookup)
{
	for (size_t i = 0; i < lookup->count; i++)
		question_cancel(replicator, &lookup->nodes[i].question);
	LIST_REMOVE(lookup, link);
	mem_free(lookup);
}

static void ask(struct replicator *replicator, struct lookup *lookup, const struct file_peer *peer, uint32_t size,
                void (*answered)(struct replicator *, struct question *, const struct peer_reply *))
{
	struct asked_node *node = &lookup->nodes[lookup->count++];
	*node = (struct asked_node){{.answered = answered, .owner = lookup, .node = peer->id}, peer->votes};
	lookup->open++;
	question_read(replicator, &node->question, lookup->file.hash, 0, size, LOOKUP_MS);
}

void lookups_destroy(struct replicator *replicator)
{
	for (struct lookup *lookup = LIST_FIRST(&replicator->lookups), *next; lookup != NULL; lookup = next) {
		next = LIST_NEXT(lookup, link);
		destroy(replicator, lookup);
	}
}

/* ---- FindFile ---- */

static void respond_found(struct replicator *replicator, uint64_t connection, uint32_t stream, uint64_t node,
                          uint64_t size)
{
	Clusterd__Wire__Program body = CLUSTERD__WIRE__PROGRAM__INIT;
	body.size = size;
	body.stored = true;
	body.node = node;
	action_respond(replicator, connection, stream, &body);
}

static void respond_not_found(struct replicator *replicator, uint64_t connection, uint32_t stream, const char *hash)
{
	const struct disk_view *disk = &replicator->options.disk;
	struct error error;
	error_set(&error, ERR_NOT_FOUND, "no reachable node has a file with SHA-256 %s%s " LOST_FILE_ADVICE, hash,
	          disk->has_damaged_copy(disk->context, hash) ? ", except for a damaged copy;" : "; if it is lost,");
	action_refuse(replicator, connection, stream, &error);
}

static void on_find_reply(struct replicator *replicator, struct question *question, const struct peer_reply *reply)
{
	struct lookup *lookup = question->owner;
	if (reply->program != NULL)
		respond_found(replicator, lookup->connection, lookup->stream, question->node, reply->program->size);
	else if (--lookup->open == 0)
		respond_not_found(replicator, lookup->connection, lookup->stream, lookup->file.hash);
	else
		return;
	replicator->find_count--;
	destroy(replicator, lookup);
}

void replicator_serve_find(struct replicator *replicator, msec now, uint64_t connection, uint32_t stream,
                           const char *hash)
{
	static const struct error busy = {.code = ERR_BUSY, .text = "too many concurrent file lookups on this node"};
	const struct local_file *local = local_files_find(replicator, hash);
	struct file_peer peers[FILE_PEERS_MAX];
	size_t count;
	replicator_confirm(replicator, now, hash);
	if (local != NULL) {
		respond_found(replicator, connection, stream, replicator->options.node, local->id.size);
	} else if (replicator->find_count >= FINDS_MAX) {
		action_refuse(replicator, connection, stream, &busy);
	} else if ((count = replicator->cluster.sources(replicator->cluster.context, NULL, 0, peers)) == 0) {
		respond_not_found(replicator, connection, stream, hash);
	} else {
		struct lookup *lookup = create(replicator, hash, FILE_SIZE_UNKNOWN, count);
		lookup->connection = connection;
		lookup->stream = stream;
		replicator->find_count++;
		for (size_t i = 0; i < count; i++)
			ask(replicator, lookup, &peers[i], READ_TO_VERIFY, on_find_reply);
	}
}

/* ---- Counting the copies on servers ---- */

static void end_count(struct replicator *replicator, struct lookup *lookup)
{
	lookup->copies.on_majority = lookup->voters_with_file > lookup->voters / 2;
	assert(!lookup->copies.all_lack || (lookup->voters_with_file == 0 && lookup->copies.silent == 0));
	missing_counted(replicator, &lookup->file, &lookup->failure, lookup->copies);
	destroy(replicator, lookup);
}

static void on_count_reply(struct replicator *replicator, struct question *question, const struct peer_reply *reply)
{
	struct lookup *lookup = question->owner;
	if (reply->program != NULL && reply->program->size == lookup->file.size) {
		lookup->voters_with_file += ((const struct asked_node *)question)->votes;
		lookup->copies.all_lack = false;
	} else if (reply->program == NULL && !reply->lacks) {
		lookup->copies.silent = question->node;
		lookup->copies.all_lack = false;
	}
	if (--lookup->open == 0)
		end_count(replicator, lookup);
}

void lookup_count_copies(struct replicator *replicator, const struct file_id *file, const struct error *failure)
{
	struct file_peer servers[FILE_PEERS_MAX];
	size_t count = replicator->cluster.servers(replicator->cluster.context, servers);
	struct lookup *lookup = create(replicator, file->hash, file->size, count);
	lookup->failure = *failure;
	lookup->copies.all_lack = true;
	for (size_t i = 0; i < count; i++) {
		lookup->voters += servers[i].votes;
		if (servers[i].id != replicator->options.node)
			ask(replicator, lookup, &servers[i], READ_TO_PROBE, on_count_reply);
	}
	if (lookup->open == 0)
		end_count(replicator, lookup);
}

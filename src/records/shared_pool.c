/* See shared_pool.h. A pool has an account for each user that has a claim. */
#include "records/shared_pool.h"

#include "base/memory.h"
#include "records/node_faults.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <uthash.h>

#define SEVERAL "these pools are full: "
#define FULL_FORMAT "the node's pool of %s is full (limit %" PRIu64 "%s)"
#define FULL_ARGS(limits) \
	(limits).name, (limits).common >> ((limits).is_bytes ? 20 : 0), (limits).is_bytes ? " MiB" : ""

struct pool_account {
	struct shared_pool *pool;
	struct pool_user user;
	uint64_t own; /* the part of the pool that only this user can take */
	uint64_t amount;
	uint64_t turn; /* when it came, or last got something */
	size_t claims;
	UT_hash_handle hh;
};

struct pool_user pool_user_named(const char *kind, struct slice name)
{
	struct pool_user user;
	snprintf(user.name, sizeof user.name, "%s %.*s", kind, SLICE_ARGS(name));
	return user;
}

static uint64_t used_by(const struct pool_account *account)
{
	return account->amount > account->own ? account->amount - account->own : 0;
}

static bool is_light(const struct pool_account *account, uint64_t more)
{
	uint64_t light = account->pool->limits.light;
	return account->amount + more <= (light != 0 ? light : 1);
}

void pool_claim_resize(struct pool_claim *claim, uint64_t amount)
{
	struct pool_account *account = claim->account;
	struct shared_pool *pool = account->pool;
	assert(claim->amount <= account->amount && pool->heavy <= pool->used);
	pool->used -= used_by(account);
	pool->heavy -= is_light(account, 0) ? 0 : used_by(account);
	account->amount = account->amount - claim->amount + amount;
	pool->used += used_by(account);
	pool->heavy += is_light(account, 0) ? 0 : used_by(account);
	if (amount > claim->amount)
		account->turn = ++pool->turns;
	claim->amount = amount;
}

void pool_claim_release(struct pool_claim *claim)
{
	struct pool_account *account = claim->account;
	if (account == NULL)
		return;
	pool_claim_resize(claim, 0);
	claim->account = NULL;
	if (--account->claims != 0)
		return;
	assert(account->amount == 0);
	HASH_DEL(account->pool->accounts, account);
	mem_free(account);
}

void pool_claim_set(struct pool_claim *claim, struct shared_pool *pool, struct pool_user user, uint64_t amount)
{
	struct pool_account *account;
	HASH_FIND_STR(pool->accounts, user.name, account);
	if (account == NULL) {
		account = mem_zero(sizeof *account);
		account->pool = pool;
		account->user = user;
		account->own = strcmp(user.name, POOL_CLUSTER.name) == 0 ? pool->limits.own : 0;
		if (strcmp(user.name, POOL_PROBLEMS.name) == 0)
			account->own = pool->limits.problems;
		account->turn = ++pool->turns;
		HASH_ADD_STR(pool->accounts, user.name, account);
	}
	account->claims++;
	pool_claim_release(claim);
	claim->account = account;
	pool_claim_resize(claim, amount);
}

bool pool_claim_fits(const struct pool_claim *claim, uint64_t more)
{
	const struct pool_account *account = claim->account;
	const struct shared_pool *pool = account->pool;
	const struct pool_limits *limits = &pool->limits;
	if (pool->used + more <= limits->common || (account->own != 0 && account->amount + more <= account->own))
		return true;
	/* Memory is counted once it is in use, so heavy users can exceed the common part. The spare part remains. */
	uint64_t excess = pool->heavy > limits->common ? pool->heavy - limits->common : 0;
	return is_light(account, more) && pool->used - excess + more <= limits->common + limits->spare;
}

int pool_claim_take(struct pool_claim *claim, struct shared_pool *pool, struct pool_user user, struct error *error)
{
	pool_claim_set(claim, pool, user, 1);
	if (pool_claim_fits(claim, 0))
		return 0;
	pool_claim_release(claim);
	return shared_pool_refuse(pool, error);
}

bool pool_claim_precedes(const struct pool_claim *claim, const struct pool_claim *other)
{
	const struct pool_account *a = claim->account;
	const struct pool_account *b = other->account;
	return a->amount != b->amount ? a->amount < b->amount : a->turn < b->turn;
}

bool pool_claim_is_protected(const struct pool_claim *claim)
{
	const struct shared_pool *pool = claim->account->pool;
	return is_light(claim->account, 0) && pool->heavy > pool->limits.common / 2;
}

int shared_pool_refuse(struct shared_pool *pool, struct error *error)
{
	pool->has_refused = true;
	return error_set(error, ERR_BUSY, FULL_FORMAT "; try again later", FULL_ARGS(pool->limits));
}

void shared_pool_report(struct shared_pool *pool, struct pool_report *report)
{
	bool is_full = pool->used >= pool->limits.common || pool->has_refused;
	const struct pool_account *largest = pool->accounts;
	pool->has_refused = false;
	if (!is_full || pool->used == 0)
		return;
	for (const struct pool_account *account = largest; account != NULL; account = account->hh.next)
		largest = used_by(account) > used_by(largest) ? account : largest;
	assert(largest != NULL);
	const char *comma = report->text[0] != '\0' ? ", " : "";
	size_t end = strlen(report->names);
	snprintf(report->names + end, sizeof report->names - end, "%s%s", comma, pool->limits.name);
	end = strlen(report->names_and_users);
	bool fits = snprintf(report->names_and_users + end, sizeof report->names_and_users - end, "%s%s (most by %s)",
	                     comma, pool->limits.name,
	                     largest->user.name) <= FAULT_DETAIL_MAX - (int)(end + strlen(SEVERAL));
	if (end == 0)
		snprintf(report->text, sizeof report->text, FULL_FORMAT "; its largest user is %s",
		         FULL_ARGS(pool->limits), largest->user.name);
	else
		snprintf(report->text, sizeof report->text, SEVERAL "%s",
		         fits ? report->names_and_users : report->names);
}

/* See rule_claims.h. */
#include "workflow/code/rule_claims.h"

#include "base/json_reader.h"
#include "workflow/code/signature.h"
#include "workflow/code/start_rules.h"

#include <inttypes.h>

#define HASH_SIZE 17 /* These bytes of a claim are its opening quote and its hash. */

void claim_print(const struct definition *declared, struct buffer *out)
{
	const struct definition *newest = declared;
	while (newest->newer != NULL)
		newest = newest->newer;
	buffer_format(out, "\"%016" PRIx64 ".%u\"", start_rules_hash(declared->rules), newest->version);
}

enum likeness { NO_CLAIM, SAME_RULES, SAME_VERSION, UNLIKE };

static enum likeness compare(struct slice signature, const struct definition *newest)
{
	struct slice given = offer_is_json(signature) ? json_get(signature, "claim") : SLICE("");
	if (given.size <= HASH_SIZE)
		return NO_CLAIM;
	struct buffer own = BUFFER_EMPTY;
	claim_print(newest, &own);
	enum likeness found = UNLIKE;
	if (memcmp(given.data, own.data, HASH_SIZE) == 0)
		found = SAME_RULES;
	else if (given.size == own.size &&
	         memcmp(given.data + HASH_SIZE, own.data + HASH_SIZE, own.size - HASH_SIZE) == 0)
		found = SAME_VERSION;
	buffer_finish(&own);
	return found;
}

bool claim_has_rules(struct slice signature, const struct definition *newest)
{
	return compare(signature, newest) == SAME_RULES;
}

bool claim_waits(struct slice signature, const struct definition *newest)
{
	enum likeness found = compare(signature, newest);
	return found == SAME_VERSION || (found == UNLIKE && newest->restores != 0);
}

/* How a worker's calls have ended, for as long as its polls list them: the response that said so may be lost or
 * overtaken. */
#include "http/workers.h"

struct call_ending {
	struct call_name name;
	struct buffer *list;
	uint64_t response; /* the last one that has it */
	bool listed;
	UT_hash_handle hh;
};

void endings_add(struct call_ending **endings, struct call_name name, struct buffer *list, uint64_t response)
{
	struct call_ending *ending = mem_zero(sizeof *ending);
	struct call_ending *earlier;
	ending->name = name;
	ending->list = list;
	ending->response = response;
	HASH_REPLACE(hh, *endings, name, CALL_KEY_SIZE, ending, earlier);
	mem_free(earlier);
}

struct buffer *endings_repeat(struct call_ending *endings, const struct call_name *name, uint64_t response)
{
	struct call_ending *ending;
	HASH_FIND(hh, endings, name, CALL_KEY_SIZE, ending);
	if (ending == NULL)
		return NULL;
	ending->listed = true;
	if (ending->response == response)
		return NULL;
	ending->response = response;
	return ending->list;
}

void endings_forget_unlisted(struct call_ending **endings)
{
	struct call_ending *ending;
	struct call_ending *next;
	HASH_ITER (hh, *endings, ending, next) {
		if (ending->listed) {
			ending->listed = false;
		} else {
			HASH_DEL(*endings, ending);
			mem_free(ending);
		}
	}
}

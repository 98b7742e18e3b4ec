#include "base/text.h"

#include "base/memory.h"

#include <assert.h>

struct text *text_join(const struct slice *parts, size_t count)
{
	size_t size = 0;
	for (size_t i = 0; i < count; i++)
		size += parts[i].size;
	assert(size < UINT32_MAX);
	struct text *text = mem_alloc(sizeof *text + size + 1);
	text->references = 1;
	text->size = 0;
	for (size_t i = 0; i < count; text->size += (uint32_t)parts[i++].size) {
		if (parts[i].size != 0)
			memcpy(text->data + text->size, parts[i].data, parts[i].size);
	}
	text->data[size] = '\0';
	return text;
}

struct text *text_create(struct slice slice)
{
	return text_join(&slice, 1);
}

struct text *text_hold(struct text *text)
{
	if (text != NULL)
		text->references++;
	return text;
}

void text_release(struct text *text)
{
	if (text == NULL)
		return;
	assert(text->references > 0);
	if (--text->references == 0)
		mem_free(text);
}

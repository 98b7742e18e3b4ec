/* See variable_options.h. */
#include "variable_options.h"

#include <string.h>

#define DIGITS "0123456789"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_" DIGITS

bool is_identifier(struct slice text)
{
	return text.size > 0 && strspn(text.data, NAME_CHARACTERS) >= text.size && strchr(DIGITS, text.data[0]) == NULL;
}

bool options_read_pairs(const struct arguments *arguments, const char *option, const char *first, struct arena *arena,
                        struct deploy_texts *pairs)
{
	const char **all = arena_alloc(arena, ((size_t)arguments->given_count + 1) * sizeof *all);
	all[0] = first;
	*pairs = (struct deploy_texts){all, first[0] != '\0'};
	FLAG_EACH (each, arguments, option) {
		struct slice name = {each->value, strcspn(each->value, "=")};
		if (!is_identifier(name) || each->value[name.size] != '=')
			return FAIL_WITH(false, "%s must be %s, where VARIABLE has letters, digits and _", option,
			                 each->flag->argument);
		if (!check_text(each->value + name.size + 1, option))
			return false;
		size_t at = first[0] != '\0'; /* The last value of a variable wins. */
		while (at < pairs->count && strncmp(all[at], each->value, name.size + 1) != 0)
			at++;
		all[at] = each->value;
		pairs->count += at == pairs->count;
	}
	return true;
}

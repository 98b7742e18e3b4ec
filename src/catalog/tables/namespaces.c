/* See namespaces.h. */
#include "catalog/tables/namespaces.h"

#include "catalog/statement.h"

#include <stdio.h>

int catalog_namespace_read(struct catalog *catalog, struct slice name, struct buffer *person)
{
	return person != NULL ? STATEMENT_TEXT(catalog, STATEMENT_NAMESPACE_READ, person, sql_name(name))
	                      : STATEMENT_HAS_ROW(catalog, STATEMENT_NAMESPACE_READ, sql_name(name));
}

int catalog_has_namespaces(struct catalog *catalog)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_NAMESPACE_ANY, sql_name(SLICE("")));
}

int catalog_namespace_insert(struct catalog *catalog, struct slice name, struct slice person)
{
	return STATEMENT_RUN(catalog, STATEMENT_NAMESPACE_INSERT, sql_name(name), sql_name(person));
}

int catalog_namespace_delete(struct catalog *catalog, struct slice name)
{
	return STATEMENT_RUN(catalog, STATEMENT_NAMESPACE_DELETE, sql_name(name));
}

struct key_search {
	size_t prefix_size;
	struct slice ignored;
	struct buffer *what;
};

static int note_key(void *context, const struct catalog_key *key)
{
	const struct key_search *search = context;
	struct slice start = {key->key.data + search->prefix_size, search->ignored.size};
	if (start.size != 0 && key->key.size >= search->prefix_size + start.size && slice_equal(start, search->ignored))
		return 0;
	buffer_append_string(search->what, "keys");
	return 1;
}

/* The newest keys are not in their table yet. */
static int find(struct catalog *catalog, enum statement_id statement, struct slice name, struct slice ignored_keys,
                struct buffer *what)
{
	char prefix[NAME_PREFIX_SIZE];
	snprintf(prefix, sizeof prefix, "%.*s~", SLICE_ARGS(name));
	struct key_search search = {strlen(prefix), ignored_keys, what};
	int code = catalog_keys(catalog, slice_of(prefix), SLICE(""), note_key, &search);
	if (code >= 0 && what->size == 0)
		code = STATEMENT_TEXT(catalog, statement, what, sql_name(name));
	return code < 0 ? code : 0;
}

int catalog_namespace_find_clash(struct catalog *catalog, struct slice name, struct buffer *what)
{
	return find(catalog, STATEMENT_NAMESPACE_CLASH, name, SLICE(""), what);
}

int catalog_namespace_find_content(struct catalog *catalog, struct slice name, struct slice ignored_keys,
                                   struct buffer *what)
{
	return find(catalog, STATEMENT_NAMESPACE_CONTENT, name, ignored_keys, what);
}

int catalog_text_is_in(struct catalog *catalog, struct slice prefix, struct slice text)
{
	if (prefix.size != 0 || name_prefix(text).size == 0)
		return slice_equal(name_prefix(text), prefix);
	int exists = catalog_namespace_read(catalog, name_namespace(text), NULL);
	return exists < 0 ? exists : !exists;
}

int catalog_project_find_shared_volume(struct catalog *catalog, struct slice project, struct slice volumes,
                                       struct buffer *out)
{
	return STATEMENT_TEXT(catalog, STATEMENT_SHARED_VOLUME, out, sql_name(project), sql_name(volumes));
}

int catalog_prefix_of_id(struct catalog *catalog, enum id_kind kind, uint64_t id, char ret_prefix[NAME_PREFIX_SIZE])
{
	static const enum statement_id statements[] = {
		[ID_OF_INSTANCE] = STATEMENT_NAME_OF_REMEMBERED, [ID_OF_JOB] = STATEMENT_NAME_OF_JOB,
		[ID_OF_REQUEST] = STATEMENT_NAME_OF_REQUEST,     [ID_OF_LEASE] = STATEMENT_NAME_OF_LEASE,
		[ID_OF_TOPIC] = STATEMENT_NAME_OF_TOPIC,
	};
	struct buffer text = BUFFER_EMPTY;
	struct catalog_instance row;
	if (id > INT64_MAX)
		return 0;
	int code = kind == ID_OF_INSTANCE ? catalog_instance_read(catalog, id, &row) : ERR_NOT_FOUND;
	int found = code == ERR_NOT_FOUND ? STATEMENT_TEXT(catalog, statements[kind], &text, sql_number(id))
	            : code == 0           ? 1
	                                  : code;
	struct slice name = code == 0 ? row.process : buffer_slice(&text);
	snprintf(ret_prefix, NAME_PREFIX_SIZE, "%.*s", SLICE_ARGS(name_prefix(name)));
	int is_default = found == 1 && kind >= ID_OF_LEASE ? catalog_text_is_in(catalog, SLICE(""), name) : 0;
	if (is_default == 1)
		ret_prefix[0] = '\0';
	buffer_finish(&text);
	return is_default < 0 ? is_default : found;
}

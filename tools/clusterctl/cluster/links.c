/* `clusterctl link`: creates, shows and revokes links. The leader signs a link, and the node that was asked supplies its URL. */
#include "ask.h"

#include "base/duration.h"
#include "base/json_writer.h"
#include "wire/crypto/link.h"

/* Leaves `*field` as it is if the option was not given. An empty value is most likely an unset variable. */
static bool read_text(const struct arguments *arguments, const char *name, char **field)
{
	const char *value = flag_value(arguments, name);
	if (value != NULL && value[0] == '\0')
		return FAIL_WITH(false, "%s must not be empty", name);
	if (value != NULL)
		*field = unconst(value);
	return value == NULL || check_text(value, name);
}

static bool read_options(const struct arguments *arguments, Clusterd__Wire__CreateLink *body)
{
	const char *ttl = flag_value(arguments, "--ttl");
	int64_t ms = 0;
	if ((arguments->value_count == 1) == (flag_given(arguments, "--start")))
		return FAIL_WITH(false, "give either the id of an instance or --start WORKFLOW");
	if (ttl != NULL && (duration_parse(slice_of(ttl), &ms) != 0 || ms <= 0 || ms > LINK_TTL_MAX))
		return FAIL_WITH(false, "--ttl must be a duration such as 12h or 30d, from 1ms to 3650d");
	body->ttl_ms = (uint64_t)ms;
	body->credentials = flag_given(arguments, "--credentials");
	return read_text(arguments, "--signal", &body->signal) && read_text(arguments, "--key", &body->key) &&
	       read_text(arguments, "--start", &body->workflow);
}

static int print_link(struct context *context, struct slice base, struct slice created)
{
	static const char *const members[] = {"id", "kind", "expires_ms"};
	struct buffer url = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct slice value;
	if (json_check(created, NULL) != 0 || json_kind(created) != JSON_OBJECT ||
	    !json_member(created, SLICE("link"), &value) || json_kind(value) != JSON_STRING)
		return FAIL_WITH(EXIT_FAILED, "unexpected response from the node (expected a link)");
	buffer_append_slice(&url, base);
	json_unquote(&url, value);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "url", buffer_slice(&url));
	for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
		if (json_member(created, slice_of(members[i]), &value))
			json_write_raw(&json, members[i], value);
	}
	json_end_object(&json);
	puts(buffer_string(context->form == OUTPUT_TABLE ? &url : &text));
	buffer_finish(&text);
	buffer_finish(&url);
	return EXIT_DONE;
}

int run_link_create(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__CreateLink body = CLUSTERD__WIRE__CREATE_LINK__INIT;
	struct slice created, base;
	if (!read_options(arguments, &body))
		return EXIT_USAGE;
	int code = arguments->value_count == 1 ? find_instance(context, arguments->values[0], &body.instance) : 0;
	if (code == 0 && (code = ask_json(context, REQUEST_WITH(create_link, &body), &created)) == 0 &&
	    (code = ask_json(context, REQUEST(get_link_url, GetLinkUrl, NO_FIELDS), &base)) == 0)
		code = print_link(context, base, created);
	return code;
}

int run_link_show(struct context *context, const struct arguments *arguments)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct link_claims link;
	char id[LINK_ID_DIGITS + 1];
	if (!link_find(slice_of(arguments->values[0]), &link))
		return FAIL_WITH(EXIT_USAGE, "that is not the URL of a link, or a part of it is missing");
	link_id(&link, id);
	json_begin_object(&json, NULL);
	json_write_string(&json, "id", id);
	json_write_string(&json, "kind", link_kind_name(link.kind));
	if (link.kind != LINK_START)
		json_write_uint(&json, "instance", link.instance);
	if (link.kind != LINK_READ)
		json_write_string(&json, "name", link.name);
	json_write_string(&json, "issuer", link.issuer[0] != '\0' ? link.issuer : NULL);
	json_write_int(&json, "created_ms", link.created);
	json_write_int(&json, "expires_ms", link.expires);
	json_end_object(&json);
	output_object(context->form, buffer_slice(&text), stdout);
	buffer_finish(&text);
	return EXIT_DONE;
}

int run_link_revoke(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__RevokeLinks body = CLUSTERD__WIRE__REVOKE_LINKS__INIT;
	const char *instance = flag_value(arguments, "--instance");
	body.all = flag_given(arguments, "--all");
	int named = (flag_given(arguments, "--start")) + (flag_given(arguments, "--issuer"));
	if (arguments->value_count + (instance != NULL) + named + (body.all != 0) != 1)
		return FAIL_WITH(EXIT_USAGE, "give exactly one of a URL, --instance, --start, --issuer and --all");
	if (arguments->value_count == 1)
		body.link = unconst(arguments->values[0]);
	if (!read_text(arguments, "--start", &body.workflow) || !read_text(arguments, "--issuer", &body.issuer) ||
	    !check_text(body.link, "the URL"))
		return EXIT_USAGE;
	int code = instance != NULL ? find_instance(context, instance, &body.instance) : 0;
	return code != 0 ? code : ask_simple(context, REQUEST_WITH(revoke_links, &body), SLICE(""));
}

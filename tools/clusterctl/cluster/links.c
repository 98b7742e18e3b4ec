/* `clusterctl link`: creates, shows and revokes links. The leader signs a link, and the node that was asked supplies its URL. */
#include "ask.h"

#include "base/duration.h"
#include "base/json_writer.h"
#include "wire/crypto/link.h"

/* Leaves `*field` as it is if the option was not given. An empty value is most likely an unset variable. */
static bool read_text(const struct arguments *arguments, const char *name, char **field)
{
	const char *value = flag_value(arguments, name);
	if (value != NULL && value[0] == '\0') {
		fprintf(stderr, "clusterctl: %s must not be empty\n", name);
		return false;
	}
	if (value != NULL)
		*field = (char *)(uintptr_t)value;
	return value == NULL || check_text(value, name);
}

static bool read_options(const struct arguments *arguments, Clusterd__Wire__CreateLink *body)
{
	const char *ttl = flag_value(arguments, "--ttl");
	int64_t ms = 0;
	if ((arguments->value_count == 1) == (flag_value(arguments, "--start") != NULL)) {
		fputs("clusterctl: give either the id of an instance or --start WORKFLOW\n", stderr);
		return false;
	}
	if (ttl != NULL && (duration_parse(slice_of(ttl), &ms) != 0 || ms <= 0 || ms > LINK_TTL_MAX)) {
		fputs("clusterctl: --ttl must be a duration such as 12h or 30d, from 1ms to 3650d\n", stderr);
		return false;
	}
	body->ttl_ms = (uint64_t)ms;
	body->credentials = flag_value(arguments, "--credentials") != NULL;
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
	    !json_member(created, SLICE("link"), &value) || json_kind(value) != JSON_STRING) {
		fputs("clusterctl: unexpected response from the node (expected a link)\n", stderr);
		return EXIT_FAILED;
	}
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
	struct reply created;
	struct reply base;
	if (!read_options(arguments, &body))
		return EXIT_USAGE;
	int code = arguments->value_count == 1 ? find_instance(context, arguments->values[0], &body.instance) : 0;
	if (code != 0 || (code = need_client(context)) != 0)
		return code;
	if (try_ask(context, REQUEST_WITH(create_link, &body), &created) != 0)
		return report(context);
	if (try_ask(context, REQUEST(get_link_url, GetLinkUrl, NO_FIELDS), &base) != 0) {
		reply_finish(&created);
		return report(context);
	}
	code = print_link(context, base.payload, created.payload);
	reply_finish(&base);
	reply_finish(&created);
	return code;
}

static void write_optional(struct json_writer *json, const char *key, const char *text)
{
	if (text[0] != '\0')
		json_write_string(json, key, text);
	else
		json_write_null(json, key);
}

int run_link_show(struct context *context, const struct arguments *arguments)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct link_claims link;
	char id[LINK_ID_DIGITS + 1];
	if (!link_find(slice_of(arguments->values[0]), &link)) {
		fputs("clusterctl: that is not the URL of a link, or a part of it is missing\n", stderr);
		return EXIT_USAGE;
	}
	link_id(&link, id);
	json_begin_object(&json, NULL);
	json_write_string(&json, "id", id);
	json_write_string(&json, "kind", link_kind_name(link.kind));
	if (link.kind != LINK_START)
		json_write_uint(&json, "instance", link.instance);
	if (link.kind != LINK_READ)
		json_write_string(&json, "name", link.name);
	write_optional(&json, "issuer", link.issuer);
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
	body.all = flag_value(arguments, "--all") != NULL;
	int named = (flag_value(arguments, "--start") != NULL) + (flag_value(arguments, "--issuer") != NULL);
	if (arguments->value_count + (instance != NULL) + named + (body.all != 0) != 1) {
		fputs("clusterctl: give exactly one of a URL, --instance, --start, --issuer and --all\n", stderr);
		return EXIT_USAGE;
	}
	if (arguments->value_count == 1)
		body.link = unconst(arguments->values[0]);
	if (!read_text(arguments, "--start", &body.workflow) || !read_text(arguments, "--issuer", &body.issuer) ||
	    !check_text(body.link, "the URL"))
		return EXIT_USAGE;
	int code = instance != NULL ? find_instance(context, instance, &body.instance) : 0;
	return code != 0 ? code : ask_simple(context, REQUEST_WITH(revoke_links, &body), SLICE(""));
}

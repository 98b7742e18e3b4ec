/* Uses the store through the asynchronous functions of libclusterd, whose blocking ones clusterctl calls. It prints each page.
 * Usage: library_store ADDRESS */
#include <clusterd.h>

#include <err.h>
#include <stdio.h>

constexpr int TIMEOUT_MS = 60000;

static struct clusterd_client *client;
static bool is_done;
static char after[16];

static void print_page(void *, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	if (error != nullptr)
		errx(1, "%s", error->text);
	struct clusterd_store_page page = clusterd_reply_store_page(reply);
	putchar('[');
	for (size_t i = 0; i < page.count; i++)
		printf("%s=%s/%zu,", page.entries[i].key, page.entries[i].value, page.entries[i].value_size);
	putchar(']');
	snprintf(after, sizeof after, "%s", page.next != nullptr ? page.next : "");
	is_done = true;
}

static void await(const struct clusterd_request *)
{
	for (is_done = false; !is_done;)
		clusterd_client_poll(client, CLUSTERD_NO_TIMEOUT);
}

int main(int, char **argv)
{
	static const struct clusterd_store_entry entries[] = {
		{"d", "4", 1}, {"c", "3", 1}, {"b", "", 0}, {"a", "1\0x", 3}};
	static const char *const keys[] = {"c", "d"};
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	options.addresses = argv[1];
	if (clusterd_client_create(&options, &client, nullptr) != 0)
		return 2;
	await(clusterd_store_put_begin(client, "c", entries, 4, "all", TIMEOUT_MS, print_page, nullptr));
	await(clusterd_store_delete_begin(client, "c", keys, 1, nullptr, TIMEOUT_MS, print_page, nullptr));
	await(clusterd_store_get_begin(client, "c", keys, 2, "quorum", TIMEOUT_MS, print_page, nullptr));
	do
		await(clusterd_store_list_begin(client, "c", nullptr, after, 2, "all", TIMEOUT_MS, print_page,
		                                nullptr));
	while (after[0] != '\0');
	clusterd_client_destroy(client);
	return 0;
}

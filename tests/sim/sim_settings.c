/* Chooses the changes of cluster settings that the clients of the simulator ask for. */
#include "sim/sim_client.h"

void settings_want(struct sim *sim, struct sim_client *client)
{
	static const struct {
		const char *name;
		uint32_t low, high;
	} choices[] = {{"each_window", 1, 8},
	               {"each_window", 1, 4},
	               {"instances_cached", 100, 200},
	               {"reductions_max", 3000, 100000},
	               {"session_ttl", 8000, 60000},
	               {"value_max", 5000, 1000000},
	               {"voters", 3, 6},
	               {"voters", 3, 6},
	               {"compare_every", 5000, 60000}};
	size_t which = sim_below(sim, sizeof choices / sizeof choices[0]);
	struct client_request *request = request_add(client, REQUEST_SETTING, NULL);
	request->setting = choices[which].name;
	request->number = choices[which].low + (uint32_t)sim_below(sim, choices[which].high - choices[which].low);
	/* So few that somebody has none, and may be where another vote should be. */
	if (strcmp(request->setting, "voters") == 0 && sim->remote)
		request->number = 3;
	/* Nobody needs so long to find a server that answers. */
	if (strcmp(request->setting, "session_ttl") == 0 && sim->founder_count > 1 && !sim->sessions_short)
		request->number += 60000;
	client->settings_wanted--;
}

void clients_settle(struct sim *sim, const char *setting, const char *value)
{
	struct client_request *request = request_add(&sim->clients[0], REQUEST_SETTING, NULL);
	request->setting = setting;
	request->text = value;
}

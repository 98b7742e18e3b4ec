/* The load that changes the settings of the cluster. It runs beside all mixes, because the driver also changes settings. */
#define SIM_STREAM LOAD_SETTINGS
#include "sim/sim_client.h"
#include "sim/sim_steps.h"

#include <stdio.h>

#define CHANGES 20

static uint32_t changes_left;

static void begin(struct sim *sim)
{
	changes_left = sim_chance(sim, 75) || sim->sessions_short ? CHANGES : 0;
}

static void want(struct sim *sim, struct sim_client *client)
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
	if (changes_left == 0 || !sim_chance(sim, 20))
		return;
	size_t which = sim_below(sim, sizeof choices / sizeof choices[0]);
	struct client_request *request = request_add(client, REQUEST_NUMBERED, NULL);
	request->setting = choices[which].name;
	request->number = choices[which].low + (uint32_t)sim_below(sim, choices[which].high - choices[which].low);
	/* So few that somebody has none, and may be where another vote should be. */
	if (strcmp(request->setting, "voters") == 0 && sim->remote)
		request->number = 3;
	/* Nobody needs so long to find a server that answers. */
	if (strcmp(request->setting, "session_ttl") == 0 && sim->founder_count > 1 && !sim->sessions_short)
		request->number += 60000;
	/* The checks of steps take all calls of a fan for open. */
	if (strcmp(request->setting, "each_window") == 0 && sim_has_load(sim, LOAD_STEPS))
		request->number += FAN_WIDTH_MAX;
	changes_left--;
}

void clients_settle(struct sim *sim, const char *setting, const char *value)
{
	FOR_CLIENTS_OF (&load_of_settings, client, sim) {
		struct client_request *request = request_add(client, REQUEST_NUMBERED, NULL);
		request->setting = setting;
		request->text = value;
	}
}

/* A request without a setting purges. */
void clients_purge(struct sim *sim)
{
	clients_settle(sim, NULL, NULL);
}

static void fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__SetSetting body = CLUSTERD__WIRE__SET_SETTING__INIT;
	static char number[24];
	static Clusterd__Wire__Purge purge = CLUSTERD__WIRE__PURGE__INIT;
	(void)sim;
	if (request->setting == NULL) {
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_PURGE;
		message->purge = &purge;
		return;
	}
	snprintf(number, sizeof number, "%u", request->number);
	body.name = (char *)(uintptr_t)request->setting;
	body.value = request->text != NULL ? (char *)(uintptr_t)request->text : number;
	message->body_case = CLUSTERD__WIRE__REQUEST__BODY_SET_SETTING;
	message->set_setting = &body;
}

static void answer(struct sim *sim, const struct client_request *request, const Clusterd__Wire__Response *response,
                   struct slice payload)
{
	(void)payload;
	if (response->error != NULL)
		sim_fail(sim, "%s is refused: %s", request->setting != NULL ? request->setting : "a purge",
		         response->error->text);
	if (request->setting == NULL)
		sim->is_purged = response->started == NULL;
}

const struct sim_load load_of_settings = {
	.name = "settings",
	.summary = "changes of the cluster's settings, which accompany all of the above",
	.survives_lost_sessions = true,
	.begin = begin,
	.want = want,
	.fill = fill,
	.answer = answer,
};

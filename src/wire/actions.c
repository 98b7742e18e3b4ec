/* The rows of the actions on jobs, schedules, rollouts, volumes and projects. Those on instances have a table of their own,
 * because they also have bulk forms. */
#include "wire/actions.h"

#include "coordinator/command.h"
#include "wire/instance_action_table.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define CONTROL(action, name, past, node, route, bulk) \
	{.request = BODY(CONTROL), CONTROL_ON_WIRE(action), CONTROL_##action, MEMBERS_OF node},
#define ROW(type, value, logged, name) {BODY(type), value, logged, .audit = name}
#define VOLUME(action) CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_##action
#define MOVE(step) CLUSTERD__WIRE__MOVE_VOLUMES__STEP__##step

/* clang-format off */
static const struct request_action actions[] = {
	INSTANCE_ACTIONS(CONTROL, SKIP_ROW)

	ROW(START_JOB, JOB_ACTION_START,        JOB_ACTION_START,        "job start"),
	ROW(START_JOB, JOB_ACTION_RETRY,        JOB_ACTION_RETRY,        "job retry"),
	ROW(START_JOB, JOB_ACTION_RETRY_LATEST, JOB_ACTION_RETRY_LATEST, "job retry"),

	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(PAUSE),           JOB_ACTION_PAUSE,           "job pause"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(RESUME),          JOB_ACTION_RESUME,          "job resume"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(BACKFILL),        JOB_ACTION_BACKFILL,        "job backfill"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(CANCEL_BACKFILL), JOB_ACTION_CANCEL_BACKFILL, "job backfill cancel"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(RUN_NOW),         JOB_ACTION_RUN_NOW,         "job run now"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(SET_PRIORITY),    JOB_ACTION_SET_PRIORITY,    "job priority"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(REQUEUE),         JOB_ACTION_REQUEUE,         "job requeue"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(REQUEUE_TASK),    JOB_ACTION_REQUEUE_TASK,    "job requeue"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(STOP_TASK),       JOB_ACTION_STOP_TASK,       "job stop task"),
	ROW(CONTROL_SCHEDULE, SCHEDULE_ON_WIRE(UPDATE),          JOB_ACTION_UPDATE,          "job update"),

	ROW(ROLLOUT_JOB, ROLLOUT_ON_WIRE(PROMOTE),   ROLLOUT_PROMOTE,          "job promote"),
	ROW(ROLLOUT_JOB, ROLLOUT_ON_WIRE(REVERT),    ROLLOUT_REVERT,           "job revert"),
	ROW(ROLLOUT_JOB, ROLLOUT_ON_WIRE(RESTART),   ROLLOUT_RESTART,          "job restart"),
	ROW(ROLLOUT_JOB, ROLLOUT_ON_WIRE(REBALANCE), ROLLOUT_RESTART,          "job rebalance"),
	ROW(ROLLOUT_JOB, ROLLOUT_ON_WIRE(CORRECT),   JOB_ACTION_CORRECT_BUILD, "job env"),

	ROW(CHANGE_VOLUME, JOB_ACTION_FORGET_VOLUME, JOB_ACTION_FORGET_VOLUME, "volume forget"),
	ROW(CHANGE_VOLUME, JOB_ACTION_DELETE_VOLUME, JOB_ACTION_DELETE_VOLUME, "volume forget"),
	ROW(CHANGE_VOLUME, JOB_ACTION_ASSIGN_VOLUME, JOB_ACTION_ASSIGN_VOLUME, "volume move"),
	ROW(MOVE_VOLUMES,  MOVE(BEGIN),              JOB_ACTION_BEGIN_MOVE,    "volume move"),
	ROW(MOVE_VOLUMES,  MOVE(FINISH),             JOB_ACTION_FINISH_MOVE,   "volume move"),
	ROW(MOVE_VOLUMES,  MOVE(CANCEL),             JOB_ACTION_CANCEL_MOVE,   "volume move"),
	/* A volume's own node does these, so they have no value in the log. Its other actions are audited as a measurement. */
	ROW(BEGIN_VOLUME, VOLUME(EXPORT), 0, "volume export"),
	ROW(BEGIN_VOLUME, VOLUME(IMPORT), 0, "volume import"),
	ROW(BEGIN_VOLUME, VOLUME(DELETE), 0, "volume delete"),
	ROW(BEGIN_VOLUME, VOLUME(ADOPT),  0, "volume adopt"),
	ROW(BEGIN_VOLUME, VOLUME(VACATE), 0, "volume move"),
	ROW(BEGIN_VOLUME, VOLUME(ACCEPT), 0, "volume move"),

	ROW(CHANGE_PROJECT, PROJECT_UP,      PROJECT_UP,      "compose up"),
	ROW(CHANGE_PROJECT, PROJECT_DOWN,    PROJECT_DOWN,    "compose down"),
	ROW(CHANGE_PROJECT, PROJECT_STOP,    PROJECT_STOP,    "compose stop"),
	ROW(CHANGE_PROJECT, PROJECT_START,   PROJECT_START,   "compose start"),
	ROW(CHANGE_PROJECT, PROJECT_RESTART, PROJECT_RESTART, "compose restart"),
	ROW(CHANGE_PROJECT, PROJECT_REVERT,  PROJECT_REVERT,  "compose revert"),
};
/* clang-format on */

const struct request_action *request_action_find(uint32_t request, uint32_t value)
{
	for (size_t i = 0; i < sizeof actions / sizeof *actions; i++) {
		if (actions[i].request == request && actions[i].value == value)
			return &actions[i];
	}
	return NULL;
}

/* StartJob and ChangeVolume have no number for their action, so their rows repeat the number that the log has. */
const struct request_action *request_action_of(const Clusterd__Wire__Request *request)
{
	uint32_t type = request->body_case;
	switch (type) {
	case BODY(CONTROL):
		return request_action_find(type, request->control->action);
	case BODY(CONTROL_SCHEDULE):
		return request_action_find(type, request->control_schedule->action);
	case BODY(ROLLOUT_JOB):
		return request_action_find(type, request->rollout_job->action);
	case BODY(MOVE_VOLUMES):
		return request_action_find(type, request->move_volumes->step);
	case BODY(BEGIN_VOLUME):
		return request_action_find(type, request->begin_volume->action);
	case BODY(CHANGE_PROJECT):
		return request_action_find(type, request->change_project->action);
	case BODY(START_JOB):
		if (request->start_job->latest)
			return request_action_find(type, JOB_ACTION_RETRY_LATEST);
		return request_action_find(type, request->start_job->retry ? JOB_ACTION_RETRY : JOB_ACTION_START);
	case BODY(CHANGE_VOLUME):
		if (request->change_volume->move_to[0] != '\0')
			return request_action_find(type, JOB_ACTION_ASSIGN_VOLUME);
		return request_action_find(type, request->change_volume->only_unused ? JOB_ACTION_DELETE_VOLUME
		                                                                     : JOB_ACTION_FORGET_VOLUME);
	default:
		return NULL;
	}
}

#define NAME_OF_CONTROL(action, name, ...) name,
#define NAME_OF_OTHER(name, ...) name,

static void list_names(const char *const *names, struct buffer *out)
{
	for (size_t i = 0; names[i] != NULL; i++)
		buffer_format(out, "%s%s", i == 0 ? "" : names[i + 1] == NULL ? " or " : ", ", names[i]);
}

void list_instance_actions(struct buffer *out)
{
	list_names((const char *const[]){INSTANCE_ACTIONS(NAME_OF_CONTROL, NAME_OF_OTHER) NULL}, out);
}

void list_control_actions(struct buffer *out)
{
	list_names((const char *const[]){INSTANCE_ACTIONS(NAME_OF_CONTROL, SKIP_ROW) NULL}, out);
}

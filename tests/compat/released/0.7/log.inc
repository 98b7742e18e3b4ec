#define RELEASED_MACHINE_VERSION 8
#define RELEASED_ALLOCATION_EVENT_END 6
#define RELEASED_CAUSE_END 5
#define RELEASED_CONTROL_END 5
#define RELEASED_DRAIN_END 3
#define RELEASED_JOB_ACTION_END 27
#define RELEASED_OUTPUT_END 3
#define RELEASED_PART_KIND_END 11
#define RELEASED_PART_TIME_END 3
#define RELEASED_PROJECT_ACTION_END 8
#define RELEASED_ROLLOUT_ACTION_END 9
#define RELEASED_SKIP_END 6
#define RELEASED_TOPIC_KIND_END 5
static const struct released_message released_messages[] = {
	{"Entry", {1, 2, 3, 4, 5, 6, 7, 400, 401, 402, 342, 340, 610, 10, 11, 12, 13, 14, 15, 16, 17, 18, 440, 441, 580, 19, 180, 420, 20, 341, 421, 422, 21, 360, 361, 362, 590, 22, 23, 40, 30, 31, 32, 33, 34, 50, 51, 52, 53, 54, 55, 56, 57, 110, 140, 70, 71, 72, 73, 74, 58, 41, 111, 0}},
	{"Noop", {0}},
	{"Part", {1, 2, 3, 4, 5, 6, 0}},
	{"CorrectClock", {1, 0}},
	{"Problems", {1, 2, 3, 14, 0}},
	{"ProblemRow", {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 0}},
	{"Audit", {1, 2, 3, 0}},
	{"Token", {1, 2, 3, 4, 5, 6, 7, 0}},
	{"ChunkBatch", {1, 2, 3, 4, 5, 6, 7, 0}},
	{"Chunks", {1, 0}},
	{"RevokeLinks", {1, 0}},
	{"ClaimFile", {1, 2, 0}},
	{"Compare", {0}},
	{"Member", {1, 2, 0}},
	{"Configuration", {1, 0}},
	{"OpenSession", {1, 2, 0}},
	{"CloseSession", {1, 0}},
	{"SourceFile", {1, 2, 0}},
	{"Attachment", {1, 2, 3, 4, 0}},
	{"Register", {1, 2, 3, 460, 461, 464, 465, 0}},
	{"ProjectItem", {1, 2, 3, 0}},
	{"ProjectChange", {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 0}},
	{"Start", {1, 2, 3, 4, 180, 181, 440, 441, 125, 126, 127, 128, 129, 130, 131, 461, 462, 463, 0}},
	{"Returned", {1, 2, 3, 4, 5, 6, 7, 0}},
	{"Results", {1, 2, 6, 7, 8, 0}},
	{"Assignment", {1, 2, 3, 180, 0}},
	{"Assigned", {1, 2, 6, 0}},
	{"Timers", {0}},
	{"Cancel", {1, 2, 0}},
	{"Control", {1, 2, 0}},
	{"Fork", {1, 2, 3, 4, 0}},
	{"QueueLimit", {1, 2, 0}},
	{"Retry", {1, 2, 3, 0}},
	{"Signal", {1, 2, 3, 4, 11, 0}},
	{"SetSetting", {1, 2, 0}},
	{"SecretChange", {1, 2, 3, 4, 0}},
	{"Image", {1, 2, 3, 0}},
	{"Expire", {0}},
	{"Node", {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 0}},
	{"Put", {1, 2, 3, 4, 5, 0}},
	{"DeleteKey", {1, 2, 3, 0}},
	{"Comparison", {1, 2, 0}},
	{"Write", {1, 2, 3, 4, 0}},
	{"Transact", {1, 2, 3, 0}},
	{"GrantLease", {1, 2, 0}},
	{"EndLeases", {1, 0}},
	{"DispatchJob", {1, 2, 3, 4, 0}},
	{"StopJob", {1, 2, 0}},
	{"ScaleJob", {1, 2, 0}},
	{"Placement", {1, 2, 3, 4, 5, 0}},
	{"Place", {1, 0}},
	{"AllocationChange", {1, 2, 3, 4, 5, 6, 7, 8, 9, 480, 600, 0}},
	{"Allocations", {1, 0}},
	{"StopAllocations", {1, 2, 0}},
	{"Eligible", {1, 2, 3, 0}},
	{"JobDue", {1, 2, 3, 4, 5, 140, 141, 142, 143, 0}},
	{"JobControl", {1, 2, 3, 4, 5, 6, 7, 8, 9, 460, 461, 462, 463, 500, 501, 0}},
	{"Rollout", {1, 2, 3, 4, 5, 0}},
	{"Publish", {1, 2, 3, 4, 5, 6, 7, 0}},
	{"Unpublish", {1, 0}},
	{"Subscribe", {1, 2, 3, 4, 5, 0}},
	{"Unsubscribe", {1, 0}},
	{"Sweep", {0}},
	{"Drain", {1, 2, 3, 4, 5, 0}},
};

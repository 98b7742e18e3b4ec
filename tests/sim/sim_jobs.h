/* Jobs in the simulator, for its own files only:
 *   sim_tasks.c   the processes of their tasks on each machine
 *   sim_groups.c  what those of a group do, until all have registered
 *   sim_jobs.c    clients that want them, and what they are told
 *   sim_nodes.c   nodes that are drained, or are to get nothing
 *   sim_job_checks.c  what must hold of them
 *   sim_rollouts.c    what must hold of rollouts and lost tasks, and bugs that violate it */
#ifndef CLUSTERD_SIM_SIM_JOBS_H
#define CLUSTERD_SIM_SIM_JOBS_H

#include "coordinator/command.h"
#include "executor/tasks/allocations.h"
#include "records/volume_stamp.h"
#include "sim/sim_load.h"
#include "workflow/jobs/job.h"

#include <sqlite3.h>
#include <uthash.h>

struct client_request;
struct sim_client;

#define SIM_CPU 4000u /* of each machine */
#define SIM_MEMORY (UINT64_C(1) << 30)
#define SIM_PORT_LOW 20000
#define SIM_PORT_HIGH 20015

/* The health check and secret of a process (sim_health.c). */
struct sim_health {
	uint32_t edition; /* the second word of its command */
	uint32_t secret;  /* the value that it started with; 0: none */
	bool is_outdated; /* its template has changed since */
	bool crashes, tires, never_passes;
	msec interval;    /* 0: it has no check */
	msec steady_at;   /* the check passes from then on */
	bool is_checked, passes;
	uint32_t failures, failures_max;
};

/* An allocation as it has really gone. */
struct sim_ran {
	uint64_t id;
	uint64_t job;
	uint32_t task;
	uint32_t attempt;
	const struct sim_load *load;
	struct server *server;
	bool running;
	bool cut;           /* its machine lost its power, or is gone: what it left may be gone too */
	bool group;
	bool fenced;
	bool shares;        /* it has the shared volume */
	char volume[24];    /* the name of its job if it has a volume; else empty */
	bool asked;         /* of a group: it has asked to be registered */
	bool joined;        /* and was told that all have */
	uint32_t starts;
	uint32_t completed; /* with an exit code of 0 */
	uint32_t cpu;
	uint64_t memory;
	uint32_t gpus;      /* a bit for each id */
	bool is_step;       /* with resources */
	uint32_t port_count;
	uint16_t ports[JOB_PORTS_MAX];
	struct sim_health health;
	struct sim_ran *prev, *next; /* of those that run */
	UT_hash_handle hh;
};

/* What a member of a group waits for. */
enum joining { JOINING_SESSION, JOINING_REGISTERED, JOINING_ALL, JOINED, JOINED_NOTHING };

/* A task on a machine. */
struct sim_task {
	uint64_t id;
	uint64_t number;             /* another one when it is told again to who has lost it */
	uint64_t job;
	uint32_t task;
	const struct sim_load *load;
	char kind[8];
	struct sim_ran *ran;
	struct sim_volume *volume;   /* NULL: it has none */
	struct volume_version expected;
	bool volume_is_new;
	enum task_state state; /* as the daemon has it */
	bool alive;                  /* there is a process */
	bool waits;                  /* for forgotten ones to end; there is nothing of it on the disk */
	bool never;                  /* there will be none: who was to begin it died before */
	bool exited;                 /* there is a record of the end */
	bool stop_told;              /* to its supervisor */
	bool ignores_stop;           /* Only SIGKILL ends it. */
	bool stopping;
	bool forgotten;
	bool kept;                   /* its end was taken: only its output is kept */
	bool lost;
	bool dirty;
	int code;
	int signal;
	const char *text;
	char output[24];             /* of a call: what it prints; empty: no JSON */
	msec grace;
	msec deadline;               /* fenced: when it is killed, in the simulation's time; 0: never */
	uint32_t cpu;
	uint32_t port_count;
	uint16_t ports[JOB_PORTS_MAX];
	struct { /* its process, as a client of the node */
		enum joining step;
		uint64_t connection; /* 0: none */
		uint64_t session;
		uint32_t stream;     /* that is to be answered; 0: none */
		msec since;
	} group;
	UT_hash_handle hh;
};

enum job_shape {
	SHAPE_BATCH,      /* from a file */
	SHAPE_BRITTLE,    /* its tasks fail */
	SHAPE_DISPATCHED, /* registered, and dispatched with a key */
	SHAPE_GROUP,      /* begun again when one of it fails */
	SHAPE_FRAGILE,    /* a group that ends with the first that fails */
	SHAPE_MUTE,       /* a group of which one never registers */
	SHAPE_SERVICE,
	SHAPE_JOINT,      /* a service that is a group */
	SHAPE_SYSTEM,
	SHAPE_PERIODIC,
	SHAPE_COUNT
};
#define SHAPE_FIRST_THAT_STAYS SHAPE_SERVICE

/* A job that a client wants to run. */
struct job_run {
	enum job_shape shape;
	uint64_t client;
	char name[16];
	char key[24];        /* DISPATCHED */
	const char *kind;    /* what its tasks do */
	const char *overlap; /* PERIODIC */
	const char *needs;   /* further settings */
	const char *policy;  /* `update`, `lost_after` or `fence`, which all editions share */
	uint32_t forgets;    /* the task whose volume the next REQUEST_JOB_ROLLOUT gives up, if its number says so */
	bool broken;         /* the tasks of this edition crash, until faults stop */
	uint32_t count;
	uint32_t written;    /* its `count`, as its text has it */
	uint32_t edition;    /* of its text */
	uint64_t id;         /* 0: nothing was acknowledged */
	bool registered;     /* DISPATCHED */
	bool busy;           /* a request about it is on its way */
	bool stop_wanted;
	bool stop_sent;
	bool stopped;        /* acknowledged */
	uint32_t changes;    /* to be made: scaled, or another edition */
	struct job_run *next;
};

/* sim_tasks.c */
void tasks_start(struct server *server, const Clusterd__Wire__TaskOrder *order, msec deadline);
void tasks_stop(struct server *server, uint64_t id);
void tasks_extend(void *context, uint64_t id, msec deadline); /* the context is the server */
void tasks_taken(struct server *server, uint64_t id);
void tasks_keep_only(struct server *server, const uint64_t *known, size_t count);
void tasks_report_all(struct server *server);
void tasks_up(struct server *server);
void tasks_down(struct server *server, enum sim_down how);
void tasks_gone(struct server *server);
void tasks_finish(struct sim *sim);
bool tasks_run(const struct server *server, uint64_t id);
struct sim_ran *ran_of(struct sim *sim, uint64_t id); /* NULL: it has never been begun */

void task_report_soon(struct server *server, struct sim_task *task);
void task_ends_after(struct server *server, struct sim_task *task, msec delay, int code);
void task_dies_after(struct server *server, struct sim_task *task, msec delay, int signal);
uint64_t task_event(const struct server *server, const struct sim_task *task);
/* NULL: nothing of it is left. */
struct sim_task *task_of_event(struct sim *sim, uint64_t event, struct server **ret_server);

/* sim_volumes.c. A context is the server. */
void sim_volumes_expect(struct server *server, struct sim_task *task, const Clusterd__Wire__TaskOrder *order);
bool sim_volumes_wait(struct server *server, const struct sim_task *task);
void sim_volumes_use(struct server *server, const struct sim_task *task, bool starts);
void sim_volumes_list(void *context, struct buffer *inherited, struct buffer *used, struct buffer *all);
void sim_volumes_retire(void *context, struct slice job, struct slice name, uint32_t task);
/* Copies the volume of task 0 for a move, and gives the copy's stamp. Returns false if a machine is NULL or still uses it. */
bool sim_volumes_copy(struct server *from, struct server *to, struct slice job, char ret_stamp[VOLUME_STAMP_SIZE]);
void sim_volumes_gone(const struct server *server);
bool sim_volumes_recorded(struct sim *sim); /* the catalog has the stamps of all that are in use */

/* sim_groups.c */
bool group_kind(const char *kind);
void group_begins(struct server *server, struct sim_task *task); /* its process has begun */
void groups_down(struct server *server);
/* false: the connection is another one's. */
bool groups_response(struct server *server, uint64_t connection, uint32_t stream,
                     const Clusterd__Wire__Response *response);

/* sim_jobs.c */
bool jobs_lacks_nodes(const struct sim *sim, const struct client_request *request, int code);

/* sim_rollouts.c */
/* Called before a change of an allocation is applied. */
void rollouts_check_loss(const struct machine *machine, const Log__AllocationChange *change);

/* sim_job_checks.c */
void jobs_check_start(struct server *server, const struct sim_ran *ran); /* it is about to run */
void jobs_check_joined(struct server *server, const struct sim_ran *ran); /* it was told that all of its group have registered */
const struct machine *newest_machine(const struct sim *sim); /* NULL: no server is up */
/* The command of this index has taken a time of a periodic job, which no other one may. */
bool jobs_done(const struct sim *sim);
void jobs_explain(struct sim *sim); /* fails with what is not done */
void jobs_audit(struct server *server); /* when all is done */
/* These concern the tasks of all loads. */
bool tasks_are_wanted(const struct sim *sim);
void tasks_explain(struct sim *sim);
void tasks_audit(struct server *server); /* when all is done */
void jobs_audit_always(struct sim *sim, sqlite3 *database); /* what holds at any moment between transactions */

#endif

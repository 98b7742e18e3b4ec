/* Serves Diagnose, the request of `clusterctl doctor`. The node that a client asks collects a report from every member,
 * and each member examines itself on a thread (examination.h). A node also offers networks, sandboxes and images
 * according to the programs and rules of its latest examination. A failed trial task (task_trial.h) is only reported,
 * because a task that runs as another user, or never calls its node, may still work. */
#ifndef CLUSTERD_DAEMON_DOCTOR_DOCTOR_H
#define CLUSTERD_DAEMON_DOCTOR_DOCTOR_H

#include "daemon/config.h"
#include "daemon/services/desk.h"
#include "node/node.h"

/* The connection on which the service sends its own requests. */
#define DOCTOR_CONNECTION (NODE_HOST_CONNECTION + 553)

struct doctor;

/* The pointers must outlive the service. */
struct doctor_options {
	struct node *node;
	const struct config *config;
	const char *address; /* at which tasks call the node */
	desk_answer *answer;
	void *context;
};

struct doctor *doctor_create(struct loop *loop, const struct doctor_options *options);
void doctor_destroy(struct doctor *doctor); /* NULL is allowed */

/* Tries the rules of networks, and tells the node whether it may offer them. It blocks; call it after node_start. */
void doctor_start(struct doctor *doctor);
/* Tries them again, in the background. */
void doctor_review(struct doctor *doctor);

/* The request is answered later. ERR_BUSY: too many are in progress, and it is not answered. */
int doctor_request(struct doctor *doctor, uint64_t connection, uint32_t stream,
                   const Clusterd__Wire__Diagnose *request);
/* A response on DOCTOR_CONNECTION. `doctor` may be NULL. */
void doctor_answered(struct doctor *doctor, uint32_t stream, const Clusterd__Wire__Response *response,
                     struct slice payload);

#endif

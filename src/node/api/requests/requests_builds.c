/* Requests about the builds of worker jobs: what a task declares and offers, and moving an instance to the current build. */
#include "node/api/handlers.h"

#include "coordinator/state/jobs/job_builds.h"

#include <inttypes.h>

/* A build that has declared before needs no command, so a sleeping one wakes sooner. */
void request_declare_build(const struct request *request)
{
	const Clusterd__Wire__Register *body = request->message->register_;
	const struct machine *machine = request->node->machine;
	const struct allocation *allocation = machine_allocation(machine, request->message->caller->allocation);
	const struct build *build = allocation != NULL ? machine_build(machine, allocation->definition) : NULL;
	struct slice text = {(const char *)body->files[0]->text.data, body->files[0]->text.len};
	struct buffer response = BUFFER_EMPTY;
	struct error error = {0};
	bool is_new = false;
	if (build == NULL) {
		request_refuse(request, ERR_DENIED, "authentication failed: the task of this token has ended");
	} else if (build_check_declaration(machine, build, text, &response, &is_new, &error) != 0 &&
	           (body->check_only || !build_refusal_is_final(machine, build, &error))) {
		request_refuse(request, error.code, "%s", error.text);
	} else if (error.code == 0 && (body->check_only || !(is_new || build_is_refused(machine, build)))) {
		respond_names(request, buffer_slice(&response));
	} else {
		Log__Entry command = LOG_ENTRY(BODY_JOB_CONTROL(),
		                               .audit = &LOG_AUDIT(.object = to_bytes(build->definition->name)));
		*command.job_control = LOG_JOB_CONTROL(.action = JOB_ACTION_DECLARE_BUILD,
		                                       .job_name = to_bytes(build->definition->name),
		                                       .build = build->definition->version, .text = to_bytes(text));
		request_propose(request, &command);
	}
	buffer_finish(&response);
}

/* This only tells the worker early. The leader gives a task no calls but those of its own build. */
int task_check_offer(struct node *node, uint64_t id, const Clusterd__Wire__Offer *offer, struct error *error)
{
	const struct allocation *allocation = machine_allocation(node->machine, id);
	const struct build *build = allocation != NULL ? machine_build(node->machine, allocation->definition) : NULL;
	for (size_t i = 0; i < offer->n_processes && build != NULL; i++) {
		struct slice name = slice_of(offer->processes[i]->name);
		const struct build_name *owner = machine_name_owner(node->machine, name);
		const struct definition *newest = registry_find(machine_registry(node->machine), name, 0);
		if (build_name(build, name) != NULL)
			continue;
		if (owner != NULL && !slice_equal(owner->build->definition->name, build->definition->name))
			return error_set(error, ERR_DENIED, "permission denied: %.*s belongs to the worker job %.*s",
			                 SLICE_ARGS(name), SLICE_ARGS(owner->build->definition->name));
		if (newest != NULL && !newest->declared)
			return error_set(
				error, ERR_DENIED,
				"permission denied: %.*s belongs to a .flow file, and a worker job serves only "
				"what it declares itself",
				SLICE_ARGS(name));
	}
	return 0;
}

void request_move_instance(const struct request *request)
{
	uint64_t instance = request->message->move_instance->instance;
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_MOVE_INSTANCE, .instance = instance,
	                                       .task = request->message->move_instance->force != 0);
	request_propose(request, &command);
	calls_request_move(request->node, instance, command.stamp);
}

/* The handlers of the commands listed under "Problems". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_PROBLEMS_H
#define CLUSTERCTL_COMMANDS_PROBLEMS_H

struct arguments;
struct context;

extern const struct command_topic commands_problems;

int run_problems(struct context *context, const struct arguments *arguments);
int run_problems_acknowledge(struct context *context, const struct arguments *arguments);
int run_doctor(struct context *context, const struct arguments *arguments);
int run_notices_enable(struct context *context, const struct arguments *arguments);
int run_notices_disable(struct context *context, const struct arguments *arguments);
int run_notices_status(struct context *context, const struct arguments *arguments);
int run_notices_resend(struct context *context, const struct arguments *arguments);
int run_notices_test(struct context *context, const struct arguments *arguments);
int run_heartbeat_enable(struct context *context, const struct arguments *arguments);
int run_heartbeat_disable(struct context *context, const struct arguments *arguments);

/* Asks the node whether most voters are missing, and if so, says it on stderr. It needs a connection. */
void tell_of_lost_quorum(struct context *context);
/* For `status` and `job status`, whose other parts matter even if the problems cannot be read. */
void print_problem_summary(struct context *context);
void print_problems_of_job(struct context *context, const char *job);

#endif

/* Private to program.c: finds the cause of a failure among a program's messages, in bounded memory. */
#ifndef CLUSTERD_PROCESS_PROGRAM_CAUSE_H
#define CLUSTERD_PROCESS_PROGRAM_CAUSE_H

#include "process/program.h"

#define CAUSE_LINES 8

/* Start with {.rules = ...}. */
struct program_cause {
	const struct program_rule *rules;
	const struct program_rule *rule; /* the first that has matched; NULL: none */
	size_t rank;                     /* of that rule */
	char *ruled;                     /* the last line that it has matched */
	char *lines[CAUSE_LINES];        /* from the first line that announces an error on, or else the last ones */
	size_t count;
	bool announced;
	bool kept_last; /* the previous line is the last of `lines` */
};

/* Whether logrus has marked the line as one for debugging. Only a rule that stops the program can match it. */
bool program_cause_is_debugging(const char *line);
void program_cause_add(struct program_cause *cause, const char *line);
/* Appends at most `room` bytes, on one line. Appends nothing if there was no message. */
void program_cause_write(const struct program_cause *cause, size_t room, struct buffer *out);
void program_cause_finish(struct program_cause *cause);

#endif

/* Plays the worker of a workflow function against the machine fixture. The instance is always number 1. */
#ifndef CLUSTERD_UNIT_CODE_FIXTURE_H
#define CLUSTERD_UNIT_CODE_FIXTURE_H

#include "machine_fixture.h"

/* Declares the functions Main and Child and the step Step, and starts Main. */
void function_starts(struct machine_fixture *fixture);
/* The open activation of the instance, or NULL. */
const struct call *activation_of(struct machine_fixture *fixture, uint64_t instance);
/* Answers the open activation. In `commands`, ' stands for ". */
void instance_answers(struct machine_fixture *fixture, uint64_t instance, const char *commands);
void function_answers(struct machine_fixture *fixture, const char *commands);
/* The outcomes that the open activation brings, as in "1='a' 3=timeout cancel". Empty if none is open. */
const char *function_gets(struct machine_fixture *fixture);
const char *function_journal(struct machine_fixture *fixture); /* as JSON, with ' for " */

#define assert_gets(fixture, expected) assert_string_equal(function_gets(fixture), expected)
#define WAIT(ref, name) "{'op':'signal','ref':" #ref ",'name':'" name "'}"
#define CANCEL(ref) "{'op':'cancel','ref':" #ref "}"

#endif

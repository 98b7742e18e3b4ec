/* A worker's answer to an activation: the commands that a workflow function has issued, or the reason why it cannot
 * continue. docs/reference/code-protocol.md describes the JSON. */
#ifndef CLUSTERD_WORKFLOW_CODE_ANSWER_H
#define CLUSTERD_WORKFLOW_CODE_ANSWER_H

#include "base/arena.h"
#include "base/error.h"
#include "base/json_writer.h"
#include "base/time.h"

#define ANSWER_COMMANDS_MAX 2000
#define ANSWER_SIZE_MAX (12u << 20) /* so that it fits into a log entry together with other results */
#define WAIT_NAMES_MAX 64
#define BATCH_SIGNALS_MAX 1000
#define RETRY_AFTER_MAX ((int64_t)3650 * 86400000)
#define ANSWER_TOKEN_MAX 64
#define ERROR_MESSAGE_MAX 4096
#define ERROR_TYPE_MAX 256
#define ERROR_TRACEBACK_MAX (12u << 10)
#define ERROR_DETAILS_MAX (16u << 10) /* of `details`, and of `caused_by` */

enum code_op {
	/* Operations, which take a reference. */
	CODE_RUN,
	CODE_CALL,
	CODE_SLEEP,
	CODE_SIGNAL,
	CODE_START,
	CODE_SEND,
	CODE_STOP,
	CODE_IDENTIFY,
	CODE_ASK,
	CODE_AWAIT,
	CODE_CHANGED,
	/* Other commands. */
	CODE_CANCEL,
	CODE_UNREAD,
	CODE_REPLY,
	CODE_PUBLISH,
	CODE_LABEL,
	CODE_CLOSE,
	/* Final commands. */
	CODE_RETURN,
	CODE_FAIL,
	CODE_CANCELLED,
	CODE_RESTART,
	CODE_OP_COUNT,
};

extern const char *const code_op_names[CODE_OP_COUNT + 1];

/* An exception in a worker. All parts are within the limits above, and may be empty. */
struct code_error {
	struct slice message;
	struct slice type;
	struct slice traceback;
	struct slice details;     /* JSON; the members above are plain text */
	struct slice caused_by;   /* JSON */
	struct slice retry_after; /* JSON: the milliseconds until the next attempt */
	bool rejected;            /* The validators of the function or step have rejected its arguments. */
};

struct code_command {
	enum code_op op;
	uint32_t ref;
	struct slice json;  /* the whole command */
	struct slice name;  /* plain text */
	struct slice value; /* JSON: `args`, `value` or `output`. A run that has not succeeded has no data here. */
	struct slice key;   /* JSON for a signal, or its `names` if `name` is empty; plain text for a child */
	struct slice types, args_types; /* JSON, of the members `value` or `output`, and `args`; empty: none */
	struct slice queue;
	struct slice
		options; /* This JSON object has further options of a child; see child_options.h. It may be empty. */
	struct slice labels; /* of a child, as JSON that has not been checked; empty: none */
	msec deadline;       /* of a child; 0: none */
	msec ms;             /* of a sleep or a delay, or a signal's timeout; -1: none */
	msec until_ms;       /* -1: none */
	bool has_since;      /* A wait for an event has a beginning. */
	msec since_ms;       /* That is this time, or the acceptance of the instance if it is later. */
	uint32_t child;
	int64_t batch_max; /* A wait for a batch takes at most this many signals. Other commands have 0. */
	bool is_misfit;    /* This `unread` reports one signal of a batch that did not fit the wait's type. */
	int64_t draws;     /* the number of the last random value since the previous operation; 0: none */
	struct slice mark; /* The worker compares this JSON in a replay. It may be empty. */
	uint64_t instance;
	struct slice value_type;   /* of a signal, as text for people; empty: unknown */
	struct slice accepts;      /* the same as a type in JSON; empty: any */
	struct slice instance_key; /* plain text; empty: none */
	struct slice workflow;     /* that a `send` or an `ask` starts if no instance has that key; empty: none */
	struct slice args;         /* JSON, for that start */
	bool redeliver;
	bool dropped;             /* The function has dropped a signal or a child, which is to be reported. */
	struct slice traceparent; /* not checked; empty: none */
	uint64_t request;         /* of `reply`, which has `failed` and `error` if it is a refusal */
	int32_t priority;
	bool detached;
	bool cleanup; /* of a run or a call */
	/* Runs; a negative number stands for the default. */
	int64_t retries, backoff_ms, backoff_max_ms;
	int64_t concurrency;   /* 0: no limit */
	struct slice rate;     /* plain text that has not been checked; empty: no limit */
	struct slice limit_by; /* JSON; empty: none */
	bool interruptible, jitter;
	bool started, failed, retry, timed_out;
	bool kept;               /* the worker has kept the output, so its next activation need not repeat it */
	struct code_error error; /* also of `fail` */
	uint64_t settled;
	bool compensated;
	int64_t caught; /* of `fail`: the failed operation that may have led to its error; 0: none */
	struct slice failures, handlers, unread; /* of `fail`: JSON arrays of refs; empty: none */
};

static inline bool run_has_limits(const struct code_command *command)
{
	return command->concurrency != 0 || command->rate.size != 0;
}

struct code_answer {
	struct slice token;
	bool more;
	struct code_command *commands;
	uint32_t count;
	struct slice blocked; /* the reason; empty: it is not blocked */
	struct slice message;
};

/* Checks the whole answer, including that its operations are numbered from `next_ref` on. The result points into the
 * arena and into `json`. `version` is that of the state machine. ERR_INVALID. */
int answer_read(struct arena *arena, uint64_t version, struct slice json, uint32_t next_ref,
                struct code_answer *ret_answer, struct error *error);
/* Reads one command from valid JSON. */
int answer_read_command(struct arena *arena, struct slice json, struct code_command *ret_command, struct error *error);
/* Applies the limits: keeps the start of the message and the end of the traceback. Details that are too
 * large are replaced by a note. */
struct code_error code_error_cut(struct code_error error);
/* Appends "TYPE: MESSAGE", which is how an exception is shown. */
void code_error_print(struct code_error error, struct buffer *out);
/* Writes all but the message as an object, the metadata of a failed result. */
void code_error_write(struct code_error error, struct json_writer *json);
/* These two handle only the members `details` and `caused_by` of such an object. `metadata` may be any text. */
void code_error_write_details(struct code_error error, struct json_writer *json);
void code_error_read_details(struct slice metadata, struct code_error *error);
/* Whether such an object has `rejected`. `metadata` may be any text. */
bool code_error_is_rejection(struct slice metadata);
/* The delay that such an object asks for, or -1. `metadata` may be any text. */
msec code_error_retry_after(struct slice metadata);

#endif

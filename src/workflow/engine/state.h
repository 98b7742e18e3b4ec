/* The state of a PiInstance, for the files of the instance only:
 *   instance.c        the door: create, post, reduce, result
 *   reduction.c       what each kind of term does when it communicates
 *   each.c            TERM_EACH: elements and their window
 *   instance_calls.c  calls: waiting, opened, returned; their arguments as JSON
 *   ground.c          who waits for a value to be ground, and when it is
 *   state.c           places, channels, communication
 *   value.c           values: JSON, or an object with parts; rendering
 *   evaluate.c        TERM_OPERATION
 *   scope.c           scopes: how they fail, stop, undo and end
 *   scope_group.c     the terms that run scopes: try, race, undo and finally
 *   resume.c          retrying a call after its failure has run cleanups
 *   keep_going.c      holding failures back while independent work finishes
 *   timers.c          what now() and W@latest get from their timers
 *   checkpoint_*.c    the state as bytes
 *   instance_print.c  the state for a person
 *
 * Every channel is a cell in a place: a frame (the channels of one call of a program) or an object (a pair, record, list or
 * choice that was sent; its cells are its parts). A channel is written once. COPY makes channels aliases of one another,
 * so that a value is shared; how many may still read it is counted, and the last one takes it away. Where that count is too
 * high a value stays until its place goes: that costs memory, never meaning.
 *
 * An alias is a forward, always from a newer place to an older one (or within one): so forwards form no cycle, a loop
 * in tail position hands on the channels of its first turn, and the frames between can go. A forward is taken away when
 * all who use it have written or read.
 *
 * Places are counted: by tasks and queued blocks (frames), by values (objects), by forwards from other places. What falls
 * to zero is swept after each piece of work, so that pointers stay good within one, and nothing is released recursively.
 *
 * Every place and task belongs to a scope. Scopes share only JSON texts: a value enters or leaves one when it is ground.
 * So no forward, watch or object crosses between them, and a scope that has ended is freed as a whole. */
#ifndef CLUSTERD_WORKFLOW_STATE_H
#define CLUSTERD_WORKFLOW_STATE_H

#include "base/json.h"
#include "workflow/engine/instance.h"

#include <sys/queue.h>

enum block_kind { BLOCK_TEXT, BLOCK_OBJECT, BLOCK_FRAME };

/* Head of everything that is counted. */
struct block {
	uint32_t references;
	uint8_t kind;
	uint8_t depth; /* BLOCK_TEXT: of nesting, once `measured` */
	bool measured;
};

/* A JSON text that values are slices of. */
struct leaf {
	struct block block;
	struct text *text;
	struct item_index *indexes; /* of the long arrays in it that were indexed */
};

/* One reference to its block. */
struct value {
	struct block *block; /* BLOCK_TEXT or BLOCK_OBJECT */
	uint32_t offset;     /* BLOCK_TEXT: which part of the text */
	uint32_t size;
};

struct place;
struct cell;

struct channel {
	struct place *place;
	struct cell *cell;
};

enum watch_kind {
	WATCH_TERM,     /* a term that communicates when something is sent */
	WATCH_ARGUMENT, /* a task that waits for a ground value */
	WATCH_OBJECT,   /* an object that waits for a part of it to be ground */
	WATCH_ELEMENT,  /* an element of an `each`, for its output to be ground */
	WATCH_RESULT,   /* a scope, for its result */
	WATCH_INPUT,    /* a group, for a value that its scopes need */
};

struct watch {
	struct watch *next;
	uint8_t kind;
	bool allocated; /* by itself; else part of the one who waits */
	union {
		struct task *task;
		struct object *object;
		struct element *element; /* NULL once the output is ground */
		struct scope *scope;
	};
};

struct watch_list {
	struct watch *first;
	struct watch *last;
};

enum cell_state {
	CELL_OPEN,    /* nothing was sent so far */
	CELL_SENT,
	CELL_FORWARD, /* an alias */
	CELL_SPENT,   /* the last reader took the value */
};

struct cell {
	union {
		struct watch_list watches; /* OPEN */
		struct value value;        /* SENT */
		struct channel forward;    /* FORWARD */
	};
	uint32_t readers; /* to come. FORWARD: users of this very cell to come, readers or a writer */
	uint8_t state;
	bool taken; /* part of an object: the object itself reads it no more */
	bool lost;  /* See keep_going.c for this, and for `lost` and `parked` below. */
};

/* A block with cells. */
struct place {
	struct block block;
	uint64_t serial; /* 1, 2, …: the newer the larger */
	TAILQ_ENTRY(place) link;
	struct scope *scope;
	uint32_t cell_count;
};

TAILQ_HEAD(place_list, place);

enum groundness { GROUND_UNKNOWN, GROUND_PENDING, GROUND_YES };

struct object {
	struct place place;
	uint32_t missing;              /* PENDING: parts that are not ground */
	const struct program *program;
	const struct term *term;       /* that sent it: PAIR_OUT, RECORD_OUT, LIST_OUT, SELECT or EACH */
	struct watch_list watches;     /* for it to be ground */
	struct object *next;           /* in ->unexpanded */
	struct value json;             /* what value_json made of it; block NULL: nothing yet */
	uint8_t ground;
	bool lost;
	struct cell parts[];
};

struct frame {
	struct place place;
	const struct program *program;
	struct element *element; /* of the `each` it runs in; NULL: none */
	struct cell cells[];
};

enum task_state {
	TASK_WAITING,
	TASK_READY,
	TASK_OPEN,
	TASK_DROPPED, /* it will never send its result */
	TASK_FAILED,  /* The instance holds its failure. */
	TASK_RETRIED, /* This failed call opens again when it is not parked. */
};

/* A released term that is not through: it waits for input or for arguments, is an open call, or an `each` that runs. */
struct task {
	TAILQ_ENTRY(task) link; /* in the order of release */
	struct watch watch;
	struct frame *frame;
	const struct term *term;
	union {
		struct each *each;   /* TERM_EACH, once it has its list */
		struct group *group; /* terms with scopes */
	};
	uint64_t serial;
	uint32_t missing; /* arguments that are not ground */
	uint32_t ref;     /* OPEN, FAILED, RETRIED. READY: its position in ->ready */
	uint8_t state;
	uint8_t stop;     /* OPEN: enum instance_stop_kind */
	bool lost;
};

TAILQ_HEAD(task_list, task);

/* An element of an `each` that runs. It is through when its output is ground and nothing released in it waits. */
struct element {
	LIST_ENTRY(element) link;
	struct each *each;
	struct watch watch;
	uint32_t index;
	uint32_t pending : 29; /* tasks, queued blocks, and one for the output until it is ground */
	uint32_t parked : 1, lost : 1, has_live_task : 1; /* These are bits, because the size of the struct is counted. */
};

struct each {
	struct task *task;
	struct value list;
	struct json_iterator iterator; /* over a JSON list */
	struct object *out;            /* held */
	LIST_HEAD(, element) elements; /* that run */
	uint32_t count;
	uint32_t next;                 /* to be started */
	uint32_t running;
	uint32_t window;
	bool queued;
	uint32_t parked; /* This many of the running elements are parked. */
};

/* A value of the type Failure, and the call that it came from (0: none). */
struct failure {
	struct text *json; /* NULL: none */
	uint32_t ref;
};

struct held_failure {
	struct failure failure;
	bool is_call; /* A retry can repeat only a call. */
};

/* An undo that is recorded: its program and the JSON values of its parameters. */
struct undo {
	TAILQ_ENTRY(undo) link;
	uint64_t serial; /* the newer the larger */
	const struct program *program;
	struct value args[];
};

TAILQ_HEAD(undo_list, undo);

enum scope_kind {
	SCOPE_INSTANCE,
	SCOPE_TRY,
	SCOPE_ARM,
	SCOPE_BINDING, /* the value of a binding with an undo. Not a scope of the language: its failures are its parent's */
	SCOPE_UNDO,    /* also runs the cleanup of a `finally`, which is recorded as an undo */
	SCOPE_GUARDED, /* what precedes `finally`. Its failures are its parent's, too; its first undo is the cleanup */
};

enum scope_state {
	SCOPE_RUNNING,
	SCOPE_DRAINING, /* in a binding of a stopped scope: it opens no calls, but reduces, since its value must be undone */
	SCOPE_STOPPED,  /* it waits for its calls and children, then runs its undos or passes them on */
};

TAILQ_HEAD(scope_list, scope);

struct scope {
	struct scope *parent;
	struct group *group; /* NULL: the instance, or an undo */
	TAILQ_ENTRY(scope) sibling;
	TAILQ_ENTRY(scope) changed;
	struct scope_list *listed; /* the list of the instance that `changed` is in; NULL: none */
	struct place_list places;  /* in the order of their serials */
	struct task_list tasks;
	struct frame *frame; /* held; NULL once the places are freed */
	struct watch result_watch;
	struct undo_list undos;
	struct undo *undo;     /* SCOPE_UNDO: the one that it runs */
	struct scope *undoing; /* the child that runs an undo */
	struct failure failure;
	uint32_t index;       /* of its arm or element */
	uint32_t first_input; /* the input of its group that is its parameter 0 */
	uint32_t depth;
	uint32_t child_count;
	uint32_t open_count; /* calls, those of its descendants included */
	uint8_t kind;
	uint8_t state;
	bool in_binding; /* it is a binding, or inside one */
	bool result_ground;
	bool delivered;   /* SCOPE_BINDING: the undo is recorded */
	bool compensates; /* it runs its undos itself: it has failed, lost a race or was cancelled */
	bool undo_failed;
};

enum input_state { INPUT_WAITING, INPUT_GROUND, INPUT_TAKEN };

/* A value that the scopes of a group capture. */
struct input {
	struct watch watch; /* first, so that the watch leads to the input */
	struct value value; /* TAKEN */
	uint8_t state;
};

/* The scopes of one try, race or undo. */
struct group {
	struct task *task;
	struct scope_list scopes;
	uint32_t started;
	uint32_t contenders; /* scopes that have not ended and are not timers */
	bool decided;
	bool queued;
	uint32_t input_count;
	struct input inputs[];
};

/* What is to be done: a task that can go on, or a block of terms to be released. */
struct work {
	struct task *task;
	struct frame *frame;
	uint32_t block;
};

/* A ring. */
struct work_queue {
	struct work *entries;
	size_t first;
	size_t count;
	size_t capacity; /* 0 or a power of two */
};

struct open_call {
	uint32_t ref;
	struct task *task; /* NULL: returned */
};

struct instance {
	const struct definition *workflow;
	struct instance_limits limits;
	enum instance_state state;
	bool cancelled;
	bool unwinding;           /* it has passed a limit and runs its undos */
	struct scope root;
	struct scope_list changed; /* to be looked at when the queue is empty */
	struct scope_list drained; /* to be stopped when nothing else is left to do */
	struct place_list dying;
	struct work_queue queue;
	struct task **ready;
	size_t ready_count;
	size_t ready_capacity;
	struct open_call *open; /* by reference, ascending */
	size_t open_count;      /* entries */
	size_t open_capacity;
	uint32_t open_live;     /* entries that have not returned */
	uint32_t call_count;
	uint32_t last_ref;
	uint32_t waiting_count; /* calls whose arguments are not ground, or that are about to be opened */
	struct instance_call *calls; /* of the last step */
	struct watch_list fired;
	struct object *unexpanded;
	struct instance_stop *stops; /* of the last step, or gathered for the next */
	size_t stop_count;
	size_t stop_capacity;
	bool stops_reported;
	uint32_t undo_count;      /* recorded, and neither run nor discarded */
	uint32_t stopping_count;  /* scopes that are not running */
	uint32_t undoable_count;  /* open calls of processes in bindings */
	struct undo_list failed_undos;
	struct failure undo_failure; /* the first */
	struct resume *resume;    /* NULL: none */
	struct held_failure *held; /* These are in the order in which they happened. */
	size_t held_count;
	size_t held_capacity;
	bool has_held;      /* This stays set after a retry, when elements may still be parked. */
	uint32_t *reopened; /* The last step has opened these failed calls again. */
	size_t reopened_count;
	size_t reopened_capacity;
	const struct definition **adopted; /* the newer versions that W@latest has called */
	size_t adopted_count;
	size_t adopted_capacity;
	struct text *result;
	uint64_t last_place;
	uint64_t last_release;
	uint64_t reductions; /* of the step */
	uint64_t allowance;  /* what `each` has added to the limit in this step */
	uint64_t replay_cost; /* since the last checkpoint */
	size_t size;
};

/* ->size decides in which step an instance overflows, and servers of different releases must agree on that. So it does not
 * count the members that version 3 added to these structs. */
#define INSTANCE_COUNTED_SIZE 288u
#define FRAME_UNCOUNTED sizeof(struct scope *)
#define OBJECT_UNCOUNTED (sizeof(struct scope *) + sizeof(struct value))
#define LEAF_UNCOUNTED sizeof(struct item_index *)

/* The cost of replay is an estimate in bytes of state: a checkpoint of n bytes takes about as long to write. */
#define REPLAY_COST_PER_RESULT 256u
#define REPLAY_COST_PER_REDUCTION 2u
#define REPLAY_BYTES_PER_COST 8u

static inline struct scope *task_scope(const struct task *task)
{
	return task->frame->place.scope;
}

static inline struct scope *task_first_scope(const struct task *task)
{
	return term_has_scopes(task->term) ? TAILQ_FIRST(&task->group->scopes) : NULL;
}

static inline bool term_is_call(const struct term *term)
{
	return term->kind == TERM_CALL || term->kind == TERM_SLEEP || term->kind == TERM_SIGNAL;
}

/* W@latest waits for a timer, whose result is the version to run. */
static inline bool term_calls_process(const struct program *program, const struct term *term)
{
	return term->kind == TERM_CALL && program->callees[term->index]->kind == DEFINITION_PROCESS;
}

/* instance.c */
struct instance *instance_alloc(const struct definition *workflow, const struct instance_limits *limits);
void instance_settle(struct instance *instance);

/* state.c */
void *state_alloc(struct instance *instance, size_t size); /* cleared */
void state_free(struct instance *instance, void *memory, size_t size);
struct cell *place_cells(struct place *place);

struct frame *state_frame(struct instance *instance, struct scope *scope, const struct program *program,
                          struct element *element);
struct channel frame_channel(struct frame *frame, uint32_t index);
struct object *state_object(struct instance *instance, struct scope *scope, const struct program *program,
                            const struct term *term, uint32_t part_count); /* one reference, the caller's */
struct channel object_part(struct object *object, uint32_t index);
void state_hold(struct place *place);
void state_release(struct instance *instance, struct place *place);
void state_sweep(struct instance *instance);
/* Frees all places and tasks of a scope that has no children, whatever refers to them. */
void state_clear(struct instance *instance, struct scope *scope);

/* The channel that it is an alias of in the end, or itself. */
struct channel state_resolve(struct instance *instance, struct channel channel);
void state_send(struct instance *instance, struct channel channel, struct value take_value);
/* What comes on `from` goes out on `to`; counts as reading `from` once. */
void state_link(struct instance *instance, struct channel from, struct channel to);
/* Makes room for one more reader; gives what the channel is an alias of. */
struct channel state_read_once_more(struct instance *instance, struct channel channel);
/* A link by such a reader. */
void state_share(struct instance *instance, struct channel from, struct channel to);
struct value state_take(struct instance *instance, struct channel channel);
void state_discard(struct instance *instance, struct channel channel);
/* Part `index` of an object continues on `to`. Moved when nobody else has the object. */
void state_give_part(struct instance *instance, struct object *object, uint32_t index, struct channel to);

struct task *task_create(struct instance *instance, struct frame *frame, const struct term *term);
void task_destroy(struct instance *instance, struct task *task);
/* Something of the frame is still to be done; counts for the element it runs in. */
void frame_begin(struct frame *frame);
void frame_end(struct instance *instance, struct frame *frame);

void queue_task(struct instance *instance, struct task *task);
void queue_block(struct instance *instance, struct frame *frame, uint32_t block);
bool queue_take(struct instance *instance, struct work *ret_work);

void watch_append(struct watch_list *list, struct watch *watch);
void watch_concat(struct watch_list *list, struct watch_list *take_other);

/* value.c */
struct value value_text(struct instance *instance, struct text *text); /* holds the text */
struct value value_object(struct object *take_object);
struct value value_part(struct value whole, struct slice part); /* a slice of it */
struct value value_hold(struct value value);
void value_release(struct instance *instance, struct value value);
/* NULL: it is JSON. */
struct object *value_as_object(struct value value);
struct slice value_slice(struct value value);
/* Appends a ground value as JSON, `depth` containers deep already. ERR_LIMIT: `out` would be larger than the limit on a
 * value, or deeper than JSON_DEPTH. The work is bounded by that limit even where sharing makes a value very large. */
int value_render(struct instance *instance, struct channel channel, uint32_t depth, struct buffer *out);
/* A ground value as one JSON text; one reference, the caller's. The channel stays unread. ERR_LIMIT as for value_render. */
int value_json(struct instance *instance, struct channel channel, struct value *ret_value);
struct value value_copy(struct instance *instance, struct slice json);
/* The length and the items of a JSON array, in constant time after the first use. The item is the caller's. */
uint32_t value_item_count(struct instance *instance, struct value list);
struct value value_item(struct instance *instance, struct value list, uint32_t index);
/* Label `index` of an object's parts: a record's key, a choice's label. */
struct slice object_name(const struct object *object, uint32_t index);

/* ground.c */
bool value_ground(struct value value);
/* True: the value is there and is known to be ground, the watch is not kept. False: it fires when it is. */
bool ground_watch(struct instance *instance, struct channel channel, struct watch *watch);
/* Something was sent where `watches` wait for it to be ground. */
void ground_sent(struct instance *instance, struct value value, struct watch *watch);
/* Withdraws a watch that ground_watch has kept and that has not fired. */
void ground_unwatch(struct instance *instance, struct channel channel, struct watch *watch);
void ground_settle(struct instance *instance);
struct watch *watch_create(struct instance *instance, enum watch_kind kind);

/* reduction.c */
void reduce_block(struct instance *instance, struct frame *frame, uint32_t block);
void reduce_task(struct instance *instance, struct task *task);
void reduce_count(struct instance *instance);                /* one more */
void reduce_weigh(struct instance *instance, size_t scanned); /* what a scan of so many bytes counts for */
bool reduce_exhausted(const struct instance *instance);
/* Lets a task that takes from its subject, or an `after`, wait for it. */
void reduce_watch(struct instance *instance, struct task *task);

/* Runs a workflow for a TERM_CALL. */
void reduce_composite(struct instance *instance, struct frame *frame, const struct term *term,
                      const struct program *program);

/* resume.c */
/* Before the failure of a call is taken: remembers the state, if a retry could go on from it. */
void resume_prepare(struct instance *instance, const struct task *failed);
/* Does the same before the held failures fail the instance. */
void resume_save(struct instance *instance);
void resume_note_result(struct instance *instance, uint32_t ref, struct text *result);
/* Returns a FAILED instance to the state that was remembered. False: there is none. */
bool resume_apply(struct instance *instance);
void resume_discard(struct instance *instance);

/* keep_going.c */
bool keep_going_holds(const struct instance *instance, const struct task *task); /* Would a failure of the task be held? */
/* Holds the failure of a task, or else fails the task's scope. */
void task_fail(struct instance *instance, struct task *task, struct failure failure);
bool task_is_parked(const struct task *task);
void keep_going_add(struct instance *instance, struct failure take_failure, bool is_call);
void keep_going_forget(struct instance *instance, bool only_calls);
/* Fills the places of lost elements, or fails the instance. Call it only when there is nothing to reduce or open. */
void keep_going_advance(struct instance *instance);
/* Lets the next steps open the failed calls again. Returns false if no failure is held. */
bool keep_going_retry(struct instance *instance);

/* timers.c */
/* The version of `called` with this number, which is then among the adopted ones. */
const struct definition *timers_adopt(struct instance *instance, const struct definition *called, uint32_t version);

/* evaluate.c */
void evaluate_task(struct instance *instance, struct task *task);

/* each.c */
void each_begin(struct instance *instance, struct frame *frame, const struct term *term);
struct element *element_start(struct instance *instance, struct task *task);
void each_go_on(struct instance *instance, struct task *task);
void element_ground(struct instance *instance, struct element *element);
void element_end(struct instance *instance, struct element *element);
void each_destroy(struct instance *instance, struct each *each); /* at the end of the instance */

/* instance_calls.c */
struct channel task_operand(const struct task *task, uint32_t index);
/* Lets a call or an operation wait for its arguments; calls_ready follows when they are ground. */
void calls_watch(struct instance *instance, struct task *task);
void calls_release(struct instance *instance, struct frame *frame, const struct term *term);
void calls_ready(struct instance *instance, struct task *task);
/* Opens what is ready. ERR_LIMIT: arguments that are too large. */
int calls_open(struct instance *instance);
void calls_forget(struct instance *instance); /* the calls that the last step opened */
struct task *calls_find(const struct instance *instance, uint32_t ref);
void calls_return(struct instance *instance, struct task *task, struct text *result);
/* Enters a call in the table of open ones. Sort the table after entering calls out of order. */
void calls_enter(struct instance *instance, struct task *task);
void calls_sort(struct instance *instance);
/* Opens a failed call again under its reference, and notes that for the caller of the step. */
void calls_reopen(struct instance *instance, struct task *task);
/* Closes an open call without a result. */
void calls_close(struct instance *instance, struct task *task);
/* Stops a call in any state, and notes for the caller of the step what is to become of an open one. */
void calls_stop(struct instance *instance, struct task *task, enum instance_stop_kind kind);
void calls_report_stops(struct instance *instance, struct instance_step *step);

/* scope.c */
void scope_init(struct scope *scope);
struct scope *scope_alloc(struct instance *instance, struct scope *parent, struct group *group, enum scope_kind kind);
/* Gives a new scope its frame and releases the program. The caller sends the parameters. */
void scope_start(struct instance *instance, struct scope *scope, const struct program *program);
void scope_watch_result(struct instance *instance, struct scope *scope);
void scope_set_state(struct instance *instance, struct scope *scope, enum scope_state state);
/* Something has happened that may let it go on to its end. */
void scope_touch(struct instance *instance, struct scope *scope);
/* Looks at one such scope; only when the queue is empty. Returns false if there is none. */
bool scope_advance_next(struct instance *instance);
/* Fails the innermost scope of the language around `scope`, unless it is stopped already. Holds the failure. */
void scope_fail(struct instance *instance, struct scope *scope, struct failure failure);
/* The same with a new failure, in the name of the workflow that `program` is a part of. */
void scope_raise(struct instance *instance, struct scope *scope, const struct program *program, const char *cause,
                 struct slice message);
/* The same for a task. The instance may hold the failure, unless its cause is a limit. */
void task_raise(struct instance *instance, struct task *task, const char *cause, struct slice message);
/* The same for a value that is too large or too deep. */
void scope_overflow(struct instance *instance, struct scope *scope, const struct program *program);
/* Kills its calls and lets it run its undos. */
void scope_cancel(struct instance *instance, struct scope *scope);
/* Frees all that a scope holds, its descendants included. */
void scope_clear(struct instance *instance, struct scope *scope);
struct undo *undo_alloc(struct instance *instance, const struct program *program);
void undos_discard(struct instance *instance, struct undo_list *undos);

/* scope_group.c */
struct group *group_alloc(struct instance *instance, struct task *task);
void group_begin(struct instance *instance, struct frame *frame, const struct term *term);
void group_watch(struct instance *instance, struct group *group);
void group_input_ground(struct instance *instance, struct input *input);
void group_go_on(struct instance *instance, struct group *group);
/* A scope of the group has its value; takes it. */
void group_deliver(struct instance *instance, struct scope *scope, struct value take_value);
/* A scope has left the group. Its failure, if it has one, is the group's to handle. */
void group_scope_ended(struct instance *instance, struct group *group, const struct scope *scope);
void group_free(struct instance *instance, struct group *group);

#endif

// JavaScript drops a surplus argument or an unknown option without a word. This file has a row for every public function,
// refuses the options beyond it, and warns once of other arguments. It imports nothing, so that every file can use it.

export const START_SETTINGS = [
  "version",
  "priority",
  "queue",
  "delayMs",
  "at",
  "labels",
  "deadlineMs",
  "releaseFiles",
  "resume",
  "rerun",
  "noCache",
];
export const FILTERS = [
  ...["state", "workflow", "key", "keyPrefix", "queue", "phase", "parent", "forkedFrom", "build"],
  ...["since", "until", "labels", "error", "waiting"],
];
const START = ["key", ...START_SETTINGS, "debounceMs", "debounceMaxMs"];
const WAIT = ["timeoutMs", "signal"];
const REGISTER = ["path", "files", "onWarning"];
const SIMULATION = ["steps", "now", "stepMs", "eager"];

/**
 * The number of parameters, and then the options that the last one may have. A row lists no options if the function
 * refuses unknown ones with `checkOptions`, or passes them on to another public function.
 */
type Signature = number | readonly [count: number, ...options: string[]];

/** The rows, by the name of the object in messages. Those of "new" are constructors, and those of "" plain functions. */
// prettier-ignore
export const SIGNATURES = {
  "": {
    currentCall: 0, registerConverter: 2, durable: 3, tracing: 1, startNode: [1, "program", "args", "codec"],
    eventType: 1, signalType: 1,
    crashTest: [4, ...SIMULATION, "reset", "observe", "check", "cancel", "ends", "only", "scenario"],
  },
  new: {
    Client: [1, "urls", "token", "dataDir", "retryForMs", "tls", "middleware", "codec", "namespace"],
    Worker: [1, "client", "concurrency", "cache", "middleware", "maxCalls", "maxMemory", "exitWhenStuck"],
    TestCluster: [2, ...SIMULATION, "replay"], Database: 1, Outbox: [2, "codec", "middleware"],
    ClusterdError: [2, "cause"], NonRetryableError: [2, "cause", "details"], CrashTestError: [2, "cause"],
    RetryableError: [2, "after", "cause", "details"], ApiError: 2, WorkflowError: 4, StepError: 6, RequestError: 3,
    ReplayError: [3, "cause"],
  },
  client: {
    start: [3, ...START, "reuseKey"], run: [3, ...START, "reuseKey", ...WAIT], startMany: 3, wait: [2, ...WAIT],
    signalWithStart: [3, ...START, "signal", "value", "signalKey", "redeliver", "idempotencyKey"],
    signal: [4, "key", "idempotencyKey"], emit: [3, "key", "idempotencyKey"], emitAgain: [3, "idempotencyKey"],
    emitted: [1, "name", "key", "since", "until", "instance"],
    request: 4, stream: 3, link: 2, startLink: 2, revokeLinks: 1,
    instance: 1, list: [1, ...FILTERS], instances: 1, count: 1, bulk: 3, workers: 0, calls: 1, history: 1,
    logs: [2, "ref"], published: 1, waiting: 1, events: [1, "instance", "after", "types"],
    cancel: 1, terminate: 1, pause: 1, resume: 1, retry: 2, move: 2, fork: 2, deleteInstance: 1,
    register: [2, ...REGISTER], setQueue: 2, queues: 0, schedule: 5, unschedule: 1,
    upload: [3, "keepMode"], download: [3, "keepMode"], uploadDirectory: 2, downloadDirectory: 2,
    get: 1, put: [3, "ifVersion", "lease"], delete: [2, "ifVersion"], entries: 1, sql: Infinity, rpc: 4, close: 0,
    lock: [3, "ttlMs", ...WAIT], lease: 2, watch: 2, campaign: 4, leader: 1, observe: 2, watchMembers: 1, topic: 2,
  },
  jobs: {
    run: [2, ...REGISTER, "plan"], dispatch: [3, "key", "version"], get: 1, wait: [2, ...WAIT],
    list: [1, "state", "name", "type"], scale: 2, stop: 1, allocations: 1, output: 2,
  },
  store: { put: 3, get: 3, delete: 3 },
  encryption: { encode: 1, decode: 1 },
  worker: {
    process: 3, step: 3, task: 3, workflow: 3, declare: 0, register: 0, check: [1, "strict"], replay: 1,
    run: 0, serve: 0, stop: 0,
  },
  ctx: {
    run: 3, call: 2, start: 3, link: 2, send: 4, ask: 4, wait: 1, sleep: 1, sleepUntil: 1, signal: 2, request: 2,
    race: 1, shield: 1, now: 0, random: 0, uuid: 0, publish: 2, label: 2, stream: 1, log: Infinity, changed: 1,
    restart: 1, signals: 2, event: 2, emit: 3,
  },
  operation: { cancel: 0 },
  child: { cancel: 0, stop: 0, id: 0, signal: [3, "key"], ask: 3 },
  request: { reply: 1, refuse: 2 },
  stream: { write: 1, close: 0 },
  call: { stream: 1, directory: 0, inputFile: 1, outputFile: [2, "keepMode"], inputDirectory: 1, outputDirectory: 1 },
  cluster: {
    start: [3, "key", "reuseKey", "queue", "delayMs", "labels", "deadlineMs", "debounceMs", "debounceMaxMs"], run: 3,
    attach: 0, detach: 0, replace: 2, away: [2, "delayMs"], advance: 1,
  },
  instance: { signal: [3, "key", "delayMs"], request: [3, "key"], stream: 1, cancel: [1, "delayMs"], result: 0 },
  node: { serve: 1, advance: 1, stop: 1 }, // `stop` is made for hooks such as `after`, which pass their context.
  database: { createTables: 0, transact: [2, "key", "isolation", "orm"], relay: [2, "signal"], prune: 2 },
  outbox: { start: 3, signal: 4, signalWithStart: 3, emit: 3 },
} as const satisfies Record<string, Record<string, Signature>>;

type Owner = keyof typeof SIGNATURES;
type Name<O extends Owner> = keyof (typeof SIGNATURES)[O] & string;
type Method = (...args: never[]) => unknown;

const rows: Record<Owner, Record<string, Signature>> = SIGNATURES;
const warned = new Set<string>();

export function warnOnce(warning: string): void {
  if (!warned.has(warning)) console.error(`warning: ${warning}`);
  warned.add(warning);
}

/** A workflow function that release 0.11 has let pass an unknown option must do the same in a replay. */
export const unknownOptions = { areRefused: (): boolean => true };

function report(owner: Owner, name: string, text: string, isOption = true): void {
  const what = `${owner === "new" ? "new " : owner && `${owner}.`}${name}()`;
  if (isOption && unknownOptions.areRefused()) throw new TypeError(`${what} ${text}`);
  warnOnce(`${what} ${text}`);
}

function compare(owner: Owner, name: string, signature: Signature, args: ArrayLike<unknown>): void {
  const count = typeof signature === "number" ? signature : signature[0];
  // In `paths.map(call.outputFile)`, it is not the program that passes the index and the array.
  if (args.length === 3 && typeof args[1] === "number" && Array.isArray(args[2]) && args[2][args[1]] === args[0])
    return;
  const options = args[count - 1];
  if (typeof signature !== "number" && options !== undefined && options !== null) {
    if (typeof options !== "object") return report(owner, name, `needs an object of options as argument ${count}`);
    for (const option in options)
      if (!signature.includes(option))
        report(owner, name, `has no option ${option}; it has ${signature.slice(1).join(", ")}`);
  }
  // A callback may get a surplus argument, such as an event. A plain object is meant as options.
  for (let at = count; at < args.length; at++)
    if (args[at] !== undefined)
      report(owner, name, `has no argument ${at + 1}; it takes ${count || "none"}`, args[at]?.constructor === Object);
}

/** For a constructor or a plain function, which passes its `arguments`. */
export function checkCall<O extends "new" | "">(owner: O, name: Name<O>, args: ArrayLike<unknown>): void {
  compare(owner, name, rows[owner][name]!, args);
}

/** Returns a method that first compares its arguments with its row. */
export function checked<O extends Owner, M extends Method>(owner: O, name: Name<O>, method: M): M {
  const signature = rows[owner][name]!;
  return function (this: unknown, ...args: never[]) {
    try {
      if (typeof signature !== "number" || args.length > signature) compare(owner, name, signature, args);
    } catch (error) {
      if (method.constructor.name === "AsyncFunction") return Promise.reject(error);
      throw error;
    }
    return method.apply(this, args);
  } as M;
}

/** Replaces the methods of a prototype or a handle with checked ones. */
export function checkMethods<T extends object>(owner: Owner, target: T): T {
  const methods = target as Record<string, Method>;
  for (const name in rows[owner]) {
    const value = checked(owner, name as never, methods[name]!);
    if (Object.hasOwn(target, name)) methods[name] = value;
    else Object.defineProperty(target, name, { value, writable: true, configurable: true });
  }
  return target;
}

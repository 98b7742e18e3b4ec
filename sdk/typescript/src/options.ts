// The options of the client's methods, and how they are written in a request.
import { checkOptions, nameOf, wholeNumber, type Workflow } from "./definitions.js";
import { signalName, type SignalName, type SignalType } from "./message-types.js";
import { FILTERS, START_SETTINGS, warnOnce } from "./signatures.js";
import { duration, type Query } from "./transport.js";
import { encode } from "./values.js";

export { START_SETTINGS, warnOnce };

const LABEL_NAME = /^[\w./:-]{1,64}$/;
const LABEL_BYTES = 256;
const START_OPTIONS = ["workflow", "args", ...START_SETTINGS];

/** An instance: its id, or the key that it was started with. */
export type InstanceId = number | { key: string };

export interface StartOptions {
  /** If an instance with this key exists, it is used instead of a new one. */
  key?: string;
  /** Start a new instance if the one with this key has finished. */
  reuseKey?: boolean;
  /** The version of the workflow. The default is the newest. */
  version?: number;
  /** From -1000 to 1000. The steps of instances with a higher priority run first. */
  priority?: number;
  /** Instances in the same queue run one at a time, in order. */
  queue?: string;
  /** Begin after this time. */
  delayMs?: number;
  /** Begin at this time. */
  at?: Date | number;
  /** Names and values by which `list`, `count` and `bulk` find the instance. */
  labels?: Record<string, string>;
  /** Cancel the instance if it has not ended after this time. */
  deadlineMs?: number;
  /** When the instance completes, drop the references of its steps to stored files. */
  releaseFiles?: boolean;
  /** Reuse the earlier results of `.flow` processes that take a file and return one. */
  resume?: boolean;
  /** The names of processes whose results are not reused. */
  rerun?: string | readonly string[];
  /** Reuse no result, even of a process with `cache`. */
  noCache?: boolean;
  /** Begin when no start with this key has come for this long, with the arguments of the last one. */
  debounceMs?: number;
  /** But at most this long after the first one. The default is ten times `debounceMs`. */
  debounceMaxMs?: number;
}

export interface StartManyOptions extends Omit<StartOptions, "key"> {
  /** The key of each instance, which makes a repeated call harmless. */
  keys?: readonly string[];
}

/** The instance to start if no unfinished one has the key. */
export interface Start {
  workflow: string | Workflow<never>;
  args?: object;
}

export interface RequestOptions extends SignalOptions {
  /** Throw TimeoutError if there is no reply after this time. The request stays, and is still handled. */
  timeoutMs?: number;
  /** Aborting it ends the wait with its reason. A request that was sent stays. */
  signal?: AbortSignal;
  /** Needs a key as the instance. If that instance ends before it has received the request, a new one gets it, once. */
  start?: Start & Omit<StartOptions, "key" | "reuseKey">;
}

export interface LinkOptions {
  /** The link expires after this time. By default, a read link lasts 24 hours, and a signal link as long as its instance. */
  ttlMs?: number;
  /** Selects the wait with this key in the workflow. */
  key?: unknown;
}

/** When a workflow starts, as in a periodic job. */
export interface Schedule {
  cron: string;
  /** The name of a zone, such as "Europe/Vienna". The default is UTC. */
  timezone?: string;
  /** What happens if the previous instance has not ended. */
  overlap?: "skip" | "allow" | "replace";
  /** Start once for the times that were missed while the cluster was down. */
  catchUp?: boolean;
}

export interface SignalOptions {
  /** Selects the wait with this key in the workflow. */
  key?: unknown;
  /** A signal with the same idempotency key as one of the last 24 hours is not delivered again. */
  idempotencyKey?: string;
}

export interface SignalWithStartOptions<Value = unknown> extends Omit<StartOptions, "reuseKey"> {
  /** The key of the instance. */
  key: string;
  /** The name or the handle of the signal. */
  signal: string | SignalType<Value>;
  value?: NoInfer<Value>;
  /** Selects the wait with this key in the workflow. */
  signalKey?: unknown;
  /** If the instance ends before it has received the signal, a new one gets it, once. */
  redeliver?: boolean;
  /** A request with the same idempotency key as one of the last 24 hours has no further effect. */
  idempotencyKey?: string;
}

export interface ListOptions {
  state?: string;
  workflow?: string | Workflow<never>;
  key?: string;
  queue?: string;
  phase?: string;
  /** Only the children of this instance. */
  parent?: number;
  /** Only instances started at or after this time. */
  since?: Date | number;
  /** Only instances started before this time. */
  until?: Date | number;
  keyPrefix?: string;
  /** Only instances that have all these labels. */
  labels?: Record<string, string>;
  /** Only instances whose error contains this text. `*` stands for any text. */
  error?: string;
  /** Only instances that wait for this reason, such as "signal", "signal:approve" or "no_worker". */
  waiting?: string;
  /** Only the forks of this instance. */
  forkedFrom?: number;
  /** Only instances on this build of a worker job, such as "shop@3". */
  build?: string;
}

export interface WaitOptions {
  /** Throw TimeoutError if the workflow is still running after this time. */
  timeoutMs?: number;
  /** Aborting it ends the wait with its reason. A workflow that has started goes on running. */
  signal?: AbortSignal;
}

export function idOf(instance: InstanceId): string | number {
  if (typeof instance !== "object") return instance;
  if (instance?.key) return `key:${instance.key}`;
  throw new TypeError("an instance is named by its id, or by an object with a key that is not empty");
}

export function checkLabel(name: string, value: string): void {
  if (typeof name !== "string" || !LABEL_NAME.test(name))
    throw new TypeError(
      `the name of a label must have 1 to 64 letters, digits and _ - . / :, but is ${JSON.stringify(name)}`,
    );
  if (typeof value !== "string" || Buffer.byteLength(value) > LABEL_BYTES)
    throw new TypeError(`the value of the label ${name} must be a string of at most ${LABEL_BYTES} bytes`);
}

export function checkLabels<Labels extends Record<string, string> | undefined>(labels: Labels): Labels {
  if (labels !== undefined && (typeof labels !== "object" || labels === null || Symbol.iterator in labels))
    throw new TypeError("labels must be an object of strings");
  for (const [name, value] of Object.entries<string>(labels ?? {})) checkLabel(name, value);
  return labels;
}

function labelsParameter(labels: Record<string, string> | undefined): string | undefined {
  return Object.keys(checkLabels(labels) ?? {}).length > 0 ? encode(labels, "the labels") : undefined;
}

export function optionalDuration(name: string, ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : duration(wholeNumber(name, ms)!);
}

export function startQuery(options: StartOptions): Query {
  const { key = "", version, priority, queue, at, delayMs, labels, deadlineMs } = options;
  const delay = delayMs === undefined ? undefined : duration(delayMs);
  const deadline = optionalDuration("deadlineMs", deadlineMs);
  return {
    key,
    version,
    priority,
    queue,
    at: at?.valueOf(),
    delay,
    labels: labelsParameter(labels),
    deadline,
    release_files: options.releaseFiles ? "true" : undefined,
    resume: options.resume ? "true" : undefined,
    rerun: [options.rerun ?? []].flat().join(",") || undefined,
    no_cache: options.noCache ? "true" : undefined,
    debounce: optionalDuration("debounceMs", options.debounceMs),
    debounce_max: optionalDuration("debounceMaxMs", options.debounceMaxMs),
  };
}

/** Returns the key of the instance that a `start` option is for. */
export function keyToStart(instance: InstanceId, start: Start, known = START_OPTIONS): string {
  checkOptions("start", start, known);
  if (typeof instance !== "object" || !instance?.key)
    throw new TypeError("start needs an instance that is named by its key");
  return instance.key;
}

/** A misspelled or undefined filter would select more instances than were meant, so an action refuses both. */
export function checkFilter(what: string, filter: ListOptions): void {
  checkOptions(`the filter of ${what}`, filter, FILTERS);
  for (const [name, value] of Object.entries(filter))
    if (value === undefined || value === null) throw new TypeError(`the filter ${name} of ${what} is ${value}`);
}

export function filterQuery(filter: ListOptions): Query {
  const { state, workflow, key, queue, phase, parent, since, until, error, waiting } = filter;
  if (key === "" || (key && typeof key === "object"))
    throw new TypeError(`the filter key must be a string that is not empty, but is ${JSON.stringify(key)}`);
  return {
    ...{ state, key, queue, phase, parent, error, waiting },
    process: workflow && nameOf(workflow),
    key_prefix: filter.keyPrefix,
    forked_from: filter.forkedFrom,
    build: filter.build,
    since: since?.valueOf(),
    until: until?.valueOf(),
    labels: labelsParameter(filter.labels),
  };
}

export function scheduleMembers(schedule: string | Schedule): object {
  if (typeof schedule === "string") return { cron: schedule };
  checkOptions("a schedule", schedule, ["cron", "timezone", "overlap", "catchUp"]);
  const { cron, timezone, overlap, catchUp } = schedule;
  return { cron, timezone, overlap, catch_up: catchUp };
}

/** The body that asks for a link, which sends `signal` if there is one. */
export function linkMembers(signal: SignalName | undefined, { ttlMs, key }: LinkOptions): object {
  return { signal: signal && signalName(signal), key, ttl: optionalDuration("ttlMs", ttlMs) };
}

export function idempotency(key: string | undefined): Record<string, string> {
  return key === undefined ? {} : { "idempotency-key": key };
}

export function signalKey(key: unknown): string | undefined {
  return key === undefined ? undefined : encode(key, "the signal's key");
}

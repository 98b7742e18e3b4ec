// The errors of this package, and how anything that was thrown is described to the cluster.
import { inspect, types } from "node:util";
import { maskJson } from "./secrets.js";
import { checkCall } from "./signatures.js";
import { encode, packBare, sendableText, unpack } from "./values.js";

const MESSAGE_CHARACTERS = 4000;
const TRACEBACK_CHARACTERS = 12000;
const DETAILS_BYTES = 16 << 10;
const RETRY_AFTER_MS = 3650 * 86_400_000;
const CAUSES_MAX = 8;
const STACKS_MAX = 32;
const CAUSE_CHARACTERS = 1000;
const FINAL_LABEL = "\nNot retried, as an instance of: "; // Release 0.11 knows only this one.
const CLASSES_LABEL = "\nRaised as an instance of: ";
const INHERITED_NAMES = /^(|Type|Range|Syntax|Reference|Eval|URI|Aggregate|NonRetryable|Retryable)Error$/;

/** While a workflow function runs, `now` increases with each of its operations, and `turn` names its outcome. */
export const errorClock = { now: 0, turn: 0 };
// The names of the classes that a StepError matches, if its step has thrown a NonRetryableError or another error.
const finalClasses = new WeakMap<object, string[]>();
const ownClasses = new WeakMap<object, string[]>();
const createdAt = new WeakMap<object, typeof errorClock>();

/** Notes the moment from which code has an error. Without `isSeen`, that is yet to come. */
export function noteBirth(error: unknown, isSeen: boolean): void {
  if (errorClock.now && isError(error)) createdAt.set(error, isSeen ? { ...errorClock } : { now: Infinity, turn: 0 });
}

/** Base class of the errors that the client throws. */
export class ClusterdError extends Error {
  override name = NAMES.get(this.constructor) ?? this.constructor.name;

  constructor(message?: string, options?: { cause?: unknown }) {
    super(message, options);
    // A program's own subclass may have more options.
    if (NAMES.has(new.target)) checkCall("new", "ClusterdError", arguments);
    noteBirth(this, true);
  }
}

/** A node refused a request. `code` is the API's stable error code, such as "not_found". */
export class ApiError extends ClusterdError {
  readonly code: string;

  constructor(
    readonly status: number,
    readonly problem: Record<string, unknown>,
  ) {
    super(String(problem.detail ?? `HTTP status ${status}`));
    checkCall("new", "ApiError", arguments);
    this.code = String(problem.code ?? "unknown");
  }
}

/**
 * Whether a node has looked for the object and found none. A 404 from a proxy or for a wrong URL does not say so.
 * Only the text tells an unknown route apart.
 */
export function isAbsent(error: unknown): boolean {
  const detail = error instanceof ApiError && error.code === "not_found" && error.problem.detail;
  return typeof detail === "string" && !detail.startsWith("there is no route ");
}

/** No node served the request in time. A write may or may not have taken effect. */
export class UnavailableError extends ClusterdError {}

/** The `timeoutMs` of a call has passed. If no node has responded, its `cause` is an UnavailableError. */
export class TimeoutError extends ClusterdError {}

/** A value is encrypted with a key that this program lacks, or its file cannot be read. */
export class UnreadableValueError extends ClusterdError {}

/** `Worker.replay` has reached no result. The message says what the function waits for, or how the code differs. */
export class ReplayError extends ClusterdError {
  /** @param waits The code agrees with the journal, which ends before the function does. */
  constructor(
    message: string,
    readonly waits = false,
    options?: { cause?: unknown },
  ) {
    super(message, options);
    checkCall("new", "ReplayError", arguments);
  }
}

/** A workflow finished without a result. `state` tells how, for example "failed" or "cancelled". */
export class WorkflowError extends ClusterdError {
  /** The name of the error that the function has thrown, or "" if there is none. */
  readonly type: string;
  /** The member `details` of that error. */
  declare readonly details?: unknown;
  /** Its `cause`. For a StepError, that is the error of the step. */
  declare readonly causedBy?: Cause;

  constructor(
    readonly instance: number,
    readonly state: string,
    message?: string | null,
    failure?: Partial<SentCause> | null,
  ) {
    super(`workflow ${instance} ${state}${message ? `: ${message}` : ""}`);
    checkCall("new", "WorkflowError", arguments);
    this.type = failure?.type ?? "";
    Object.assign(this, extrasOf(failure ?? {}, unpackIfPossible));
  }
}

/** Throw this in a worker's function to fail the call without further attempts. */
export class NonRetryableError extends Error {
  override name = "NonRetryableError";
  /** Data for the workflow function, which gets it as `StepError.details`. Any other error may have this member too. */
  declare details?: unknown;

  constructor(message?: string, options?: { cause?: unknown; details?: unknown }) {
    super(message, options);
    if (new.target === NonRetryableError) checkCall("new", "NonRetryableError", arguments);
    if (options?.details !== undefined) this.details = options.details;
    noteBirth(this, true);
  }

  /** A StepError also counts as an instance of the classes of its step's NonRetryableError. They match by name. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    const names = finalClasses.get(value as object);
    if (names && (this === NonRetryableError || names.includes(this.name))) return true;
    return Function.prototype[Symbol.hasInstance].call(this, value);
  }
}

/** Whether a class is neither the runtime's nor this package's. */
function isOwn(type: { name: string }): boolean {
  return !NAMES.has(type) && (globalThis as Record<string, unknown>)[type.name] !== type;
}

/** JavaScript cannot find a class by its name, so every class of errors inherits this `instanceof` from `Error`. */
function hasInstance(this: { name: string }, value: unknown): boolean {
  if (Function.prototype[Symbol.hasInstance].call(this, value)) return true;
  return Boolean(ownClasses.get(value as object)?.includes(this.name)) && isOwn(this);
}

/**
 * Returns what to append to the stack of a step's error, so that the function learns its classes. Clusters, codecs and
 * both SDKs pass a stack on. A failure that was recorded without the line replays as a plain StepError.
 */
export function classesLine(thrown: unknown): string {
  if (!(thrown instanceof Error)) return "";
  const names = [];
  for (let type = thrown.constructor; type?.prototype instanceof Error; type = Object.getPrototypeOf(type))
    if (isOwn(type)) names.push(type.name);
  if (thrown instanceof NonRetryableError) return FINAL_LABEL + [...names, "NonRetryableError"].join(" ");
  return names.length > 0 ? CLASSES_LABEL + names.join(" ") : "";
}

/** Throw this in a step to say when its next attempt is due. It uses a retry, like any other error. */
export class RetryableError extends Error {
  override name = "RetryableError";
  /** The delay in milliseconds, from 0 to ten years. It replaces the backoff, and no slot is in use meanwhile. */
  readonly after: number | undefined;
  /** Data for the workflow function, which gets it as `StepError.details` after the last attempt. */
  declare details?: unknown;

  constructor(message?: string, options?: { after?: number; cause?: unknown; details?: unknown }) {
    super(message, options);
    if (new.target === RetryableError) checkCall("new", "RetryableError", arguments);
    const { after, details } = options ?? {};
    if (after !== undefined && (typeof after !== "number" || Number.isNaN(after)))
      throw new TypeError(`after must be a number of milliseconds, but is ${inspect(after)}`);
    this.after = after && Math.ceil(Math.min(Math.max(after, 0), RETRY_AFTER_MS));
    if (details !== undefined) this.details = details;
  }
}

/** Thrown in a workflow function when its instance, or the operation that it awaits, has been cancelled. */
export class CancelledError extends ClusterdError {}

/** A replay of a workflow function did something else than its first run. */
export class NondeterminismError extends ClusterdError {}

/** An error in the chain of `cause`s of a step's error. */
export interface Cause {
  readonly type: string;
  readonly message: string;
  readonly details?: unknown;
  readonly causedBy?: Cause;
}

/** The form of a cause in the protocol. */
export interface SentCause {
  type: string;
  message: string;
  details?: unknown;
  caused_by?: SentCause;
}

/** A client without the converter of some details gets their JSON, because the error matters more. */
function unpackIfPossible(details: unknown): unknown {
  try {
    return unpack(details);
  } catch {
    return details;
  }
}

export function extrasOf(sent: Partial<SentCause>, read = unpack): Pick<Cause, "details" | "causedBy"> {
  const { details, caused_by: cause } = sent;
  return {
    ...(details !== undefined && { details: read(details) }),
    ...(cause && { causedBy: { type: cause.type, message: cause.message, ...extrasOf(cause, read) } }),
  };
}

/**
 * Thrown in a workflow function when a step has used up its retries, or a child has no result.
 * `instanceof` also holds for the program's own classes of the step's error, whose members it lacks.
 */
export class StepError extends ClusterdError {
  /** The original stack with its causes, or "" if there is none. */
  declare readonly traceback: string;
  /** The member `details` of the original error. */
  declare readonly details?: unknown;
  /** The `cause` of the original error. */
  declare readonly causedBy?: Cause;

  constructor(
    /** The name of the step or child. */
    readonly step: string,
    /** "error", "timeout", "type", "limit", "not_found" or, for a child, "cancelled". */
    readonly reason: string,
    /** The name of the original error, such as "TypeError", or "" if there is none. */
    readonly type: string,
    message: string,
    traceback: string,
    more?: Pick<Cause, "details" | "causedBy">,
  ) {
    super(message);
    checkCall("new", "StepError", arguments);
    Object.assign(this, more);
    const at = traceback.lastIndexOf("\n");
    const label = [FINAL_LABEL, CLASSES_LABEL].find((one) => traceback.startsWith(one, at));
    if (label) {
      const qualified = traceback.slice(at + label.length).split(" "); // Python adds the module.
      const names = qualified.map((name) => name.slice(name.lastIndexOf(".") + 1));
      (label === FINAL_LABEL ? finalClasses : ownClasses).set(this, names);
      if (label === CLASSES_LABEL && !Object.hasOwn(Error, Symbol.hasInstance))
        Reflect.defineProperty(Error, Symbol.hasInstance, { value: hasInstance, writable: true, configurable: true });
      traceback = traceback.slice(0, at);
    }
    Object.defineProperty(this, "traceback", { value: traceback });
    this.stack = `StepError: ${this.summary}${traceback && `\nCaused by ${traceback}`}`;
  }

  /** The message, with the step and the original type. */
  get summary(): string {
    return `${this.step} failed: ${this.type && `${this.type}: `}${this.message}`;
  }
}

/** A request has no reply, because the function has refused it or the instance has ended. */
export class RequestError extends ClusterdError {
  readonly reason: "refused" | "ended";
  /** For "ended", it is "NotReceived" or "NoReply". For a value that a schema has refused, it is "TypeError". */
  readonly type: string;
  /** What the function has passed to `refuse`. */
  readonly details: unknown;
  /** The id of the instance. `ctx.ask` knows it only if it was given an id. */
  readonly instance: number | undefined;

  constructor(state: string, error: { message: string; type?: string; details?: unknown }, instance?: number) {
    super(error.message);
    checkCall("new", "RequestError", arguments);
    this.reason = state === "refused" ? "refused" : "ended";
    this.type = error.type ?? "";
    this.details = unpack(error.details);
    this.instance = instance;
  }
}

// A bundler may rename classes, and these names are recorded.
const NAMES = new Map<unknown, string>(
  Object.entries({
    ClusterdError,
    ApiError,
    ReplayError,
    UnavailableError,
    UnreadableValueError,
    TimeoutError,
    WorkflowError,
    NonRetryableError,
    RetryableError,
    CancelledError,
    NondeterminismError,
    StepError,
    RequestError,
  }).map(([name, type]) => [type, name]),
);

/** Yields this error and its causes, as far as they are errors of this package, with their readings of `errorClock`. */
export function* birthsOf(thrown: unknown): Generator<[Error, typeof errorClock]> {
  const errors = new Set([thrown]);
  for (const error of errors) {
    if (!isError(error)) continue;
    const birth = createdAt.get(error);
    if (birth) yield [error, birth];
    errors.add(error.cause);
    if (error instanceof AggregateError) for (const one of error.errors) errors.add(one);
  }
}

export interface Description {
  type: string;
  message: string;
  traceback: string;
  /** The members `details` and `caused_by` as JSON, each after a comma. */
  extras?: string;
}

function isError(thrown: unknown): thrown is Error {
  return thrown instanceof Error || types.isNativeError(thrown);
}

const ONE_LINE = { depth: 4, breakLength: Infinity, compact: true };
const REASON_HOLDERS = ["error", "errors"];
const REASON_MEMBERS = ["code", "type", "status", "reason", "message"];

const isObject = (value: unknown) => Object(value) === value;

/** It calls no getter, since one that throws would lose the whole message. */
function reasonsOf(holder: object): [string, unknown][] {
  return Object.keys(holder).flatMap((key): [string, unknown][] => {
    const member: unknown = Object.getOwnPropertyDescriptor(holder, key)?.value;
    if (member === undefined || !(isObject(member) ? REASON_HOLDERS : REASON_MEMBERS).includes(key)) return [];
    return [[key, Array.isArray(member) ? member.filter((one) => isObject(one) && !Array.isArray(one)) : member]];
  });
}

/**
 * Replaces the objects inside a value with their names, because a request or a client there may hold credentials.
 * Those under `error` or `errors` keep the scalars in which an API gives its reason.
 */
function outline(value: unknown, depth: number, holdsReason = false): unknown {
  if (Object(value) !== value || types.isDate(value) || types.isRegExp(value)) return value;
  if (Array.isArray(value) && depth < 4) return value.map((one) => outline(one, depth + 1, holdsReason));
  const name = isError(value) ? `${typeOf(value)}: ${value.message}` : (value as object).constructor?.name;
  const isOpen = !ArrayBuffer.isView(value) && (depth === 0 || (holdsReason && depth <= 4));
  const membersOf: typeof reasonsOf = depth === 0 ? Object.entries : reasonsOf;
  const members = isOpen ? membersOf(value as object).filter(([key]) => key[0] !== "_") : [];
  if (members.length === 0) return { [inspect.custom]: () => `[${name ?? "Object"}]` };
  const kept = Object.fromEntries(
    members.map(([key, member]) => [key, outline(member, depth + 1, REASON_HOLDERS.includes(key))]),
  );
  return depth > 0 && isError(value) ? { [inspect.custom]: () => `[${name}] ${inspect(kept, ONE_LINE)}` } : kept;
}

function show(value: unknown): string {
  return inspect(outline(value, 0), ONE_LINE).replace(/[\r\n]\s*/g, " "); // An error inside may have several lines.
}

/** The AggregateError of a refused connection has no message of its own. */
function messageOf(error: Error): unknown {
  if (error.message !== "" || !(error instanceof AggregateError)) return error.message;
  return error.errors.map((one) => (isError(one) ? one.message : show(one))).join("; ");
}

function typeOf(thrown: unknown): string {
  if (!isError(thrown)) return "Error";
  // A subclass that sets no name inherits that of its base class.
  const own = INHERITED_NAMES.test(thrown.name) && (NAMES.get(thrown.constructor) ?? thrown.constructor.name);
  return sendableText(String(own && own !== "Error" ? own : thrown.name || "Error"), 200);
}

function textOf(thrown: unknown, charactersMax: number): string {
  const message = isError(thrown) ? messageOf(thrown) : thrown;
  const text = typeof message === "string" ? message : show(message);
  return sendableText(text, charactersMax);
}

/** The member `details`, if there are any. A problem with them must not replace the error itself. */
function detailsMember(source: unknown, bytesMax: number, notes: string[]): string {
  const { details } = Object(source) as { details?: unknown };
  if (details === undefined) return "";
  try {
    const text = maskJson(packBare(details, "the error's details"));
    if (Buffer.byteLength(text) <= bytesMax) return `,"details":${text}`;
    notes.push(`the error's details are left out, because they exceed ${DETAILS_BYTES} bytes`);
  } catch (error) {
    notes.push(`${textOf(error, CAUSE_CHARACTERS)}, so they are left out`);
  }
  return "";
}

/** The errors behind this one. Behind a StepError is the error of its step. */
function causesOf(thrown: unknown): Cause[] {
  const causes: Cause[] = [];
  for (let error = thrown; isError(error) && causes.length < CAUSES_MAX;) {
    if (error instanceof StepError) {
      const original = { ...error, type: error.type || "Error", message: error.message };
      for (let cause: Cause | undefined = original; cause; cause = cause.causedBy) causes.push(cause);
      break;
    }
    if ((error = error.cause) === undefined) break;
    const { details } = Object(error) as { details?: unknown };
    causes.push({ type: typeOf(error), message: textOf(error, CAUSE_CHARACTERS), details });
  }
  return causes.slice(0, CAUSES_MAX);
}

/** The member `caused_by`, with as much of the chain as fits. */
function causesMember(thrown: unknown, notes: string[]): string {
  let [text, ends] = ["", ""];
  for (const cause of causesOf(thrown)) {
    const head = `${text},"caused_by":${encode({ type: cause.type, message: sendableText(cause.message, MESSAGE_CHARACTERS + 1) }).slice(0, -1)}`;
    const room = DETAILS_BYTES - 64 - Buffer.byteLength(head);
    if (room < 0) break;
    text = head + detailsMember(cause, room, notes);
    ends += "}";
  }
  return text + ends;
}

/** The stack and code of an error and of those behind it. Other properties may hold the headers of a request. */
function stackOf(error: unknown, seen: Set<unknown>): string {
  if (!isError(error)) return show(error);
  const head = `${typeOf(error)}: ${textOf(error, MESSAGE_CHARACTERS)}`;
  if (seen.has(error) || seen.size >= STACKS_MAX) return head;
  seen.add(error);
  const { stack, code, cause, errors } = error as Error & { code?: unknown; errors?: unknown };
  const lines = [typeof stack === "string" && stack ? stack.replace(/^\w*Error\b/, () => typeOf(error)) : head];
  if (!lines[0]!.includes(error.message)) lines.unshift(head);
  if (typeof code === "string" || typeof code === "number") lines.push(`    code: ${inspect(code)}`);
  for (const one of Array.isArray(errors) ? errors.filter(isError) : []) lines.push(`Includes ${stackOf(one, seen)}`);
  if (cause !== undefined) lines.push(`[cause]: ${stackOf(cause, seen)}`);
  return lines.join("\n");
}

/** Describes an error with its stack, code, details and causes, and any other value with its simple members. */
export function describe(thrown: unknown): Description {
  try {
    const notes: string[] = [];
    const extras = detailsMember(thrown, DETAILS_BYTES, notes) + causesMember(thrown, notes);
    const stack = isError(thrown) ? sendableText(stackOf(thrown, new Set()), TRACEBACK_CHARACTERS) : "";
    const warnings = [...new Set(notes)].map((note) => `\nwarning: ${sendableText(note, CAUSE_CHARACTERS)}`);
    return {
      type: typeOf(thrown),
      message: textOf(thrown, MESSAGE_CHARACTERS),
      traceback: stack + warnings.join(""),
      extras,
    };
  } catch {
    return { type: "Error", message: "the thrown value throws when it is inspected", traceback: "" };
  }
}

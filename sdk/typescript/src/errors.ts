// The errors of this package, and how anything that was thrown is described to the cluster.
import { inspect, types } from "node:util";
import { sendableText } from "./values.js";

const MESSAGE_CHARACTERS = 4000;
const TRACEBACK_CHARACTERS = 12000;

/** While a workflow function runs, `now` increases with each of its operations. Otherwise it is 0. */
export const errorClock = { now: 0 };
const createdAt = new WeakMap<object, number>();

/** Base class of the errors that the client throws. */
export class ClusterdError extends Error {
  override name = this.constructor.name;

  constructor(message?: string, options?: { cause?: unknown }) {
    super(message, options);
    if (errorClock.now) createdAt.set(this, errorClock.now);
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
    this.code = String(problem.code ?? "unknown");
  }
}

/** No node served the request in time. A write may or may not have taken effect. */
export class UnavailableError extends ClusterdError {}

/** The `timeoutMs` of a wait has passed. */
export class TimeoutError extends ClusterdError {}

/** A workflow finished without a result. `state` tells how, for example "failed" or "cancelled". */
export class WorkflowError extends ClusterdError {
  constructor(
    readonly instance: number,
    readonly state: string,
    message?: string | null,
  ) {
    super(`workflow ${instance} ${state}${message ? `: ${message}` : ""}`);
  }
}

/** Throw this in a worker's function to fail the call without further attempts. */
export class NonRetryableError extends Error {
  override name = "NonRetryableError";

  constructor(message?: string, options?: { cause?: unknown }) {
    super(message, options);
    if (errorClock.now) createdAt.set(this, errorClock.now);
  }
}

/** Thrown in a workflow function when its instance, or the operation that it awaits, has been cancelled. */
export class CancelledError extends ClusterdError {}

/** Thrown in a workflow function when a step has used up its retries, or a child has no result. */
export class StepError extends ClusterdError {
  /** The original stack with its causes, or "" if there is none. */
  declare readonly traceback: string;

  constructor(
    /** The name of the step or child. */
    readonly step: string,
    /** "error", "timeout", "type", "limit", "not_found" or, for a child, "cancelled". */
    readonly reason: string,
    /** The name of the original error, such as "TypeError", or "" if there is none. */
    readonly type: string,
    message: string,
    traceback: string,
  ) {
    super(message);
    Object.defineProperty(this, "traceback", { value: traceback });
    this.stack = `StepError: ${this.summary}${traceback && `\nCaused by ${traceback}`}`;
  }

  /** The message, with the step and the original type. */
  get summary(): string {
    return `${this.step} failed: ${this.type && `${this.type}: `}${this.message}`;
  }
}

/** Whether this error or one of its causes is an error of this package that is older than a reading of `errorClock`. */
export function wasCreatedBefore(thrown: unknown, now: number): boolean {
  const errors = new Set([thrown]);
  for (const error of errors) {
    if (!isError(error)) continue;
    if ((createdAt.get(error) ?? now) < now) return true;
    errors.add(error.cause);
    if (error instanceof AggregateError) for (const one of error.errors) errors.add(one);
  }
  return false;
}

export interface Description {
  type: string;
  message: string;
  traceback: string;
}

function isError(thrown: unknown): thrown is Error {
  return thrown instanceof Error || types.isNativeError(thrown);
}

/** The AggregateError of a refused connection has no message of its own. */
function messageOf(error: Error): unknown {
  if (error.message !== "" || !(error instanceof AggregateError)) return error.message;
  return error.errors.map((one) => (isError(one) ? one.message : inspect(one))).join("; ");
}

/** Describes an error with its stack, properties and causes, and any other value with its content. */
export function describe(thrown: unknown): Description {
  try {
    const traceback = isError(thrown) ? sendableText(inspect(thrown, { depth: 6 }), TRACEBACK_CHARACTERS) : "";
    const message = isError(thrown) ? messageOf(thrown) : thrown;
    const text = typeof message === "string" ? message : inspect(message, { depth: 4, breakLength: Infinity });
    // A subclass that sets no name inherits "Error".
    const type = isError(thrown) && (thrown.name === "Error" ? thrown.constructor.name : thrown.name);
    return {
      type: sendableText(String(type || "Error"), 200),
      message: sendableText(text, MESSAGE_CHARACTERS),
      traceback,
    };
  } catch {
    return { type: "Error", message: "the thrown value throws when it is inspected", traceback: "" };
  }
}

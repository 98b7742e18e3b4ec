// The records that an execution keeps of a function's operations, and the functions that describe and classify them.
import type { Scope } from "../ambient.js";
import { extrasOf, RequestError, StepError, TimeoutError } from "../errors.js";
import type { Failure, Recorded, Success } from "./journal.js";
import type { Mark } from "./marks.js";
import type { Run } from "./run.js";
import { DEFAULTS } from "./verdicts.js";

/** What the calls of an instance say about its start. */
export interface Origin {
  /** The version of the cluster's state machine. Only an activation has it. */
  clusterVersion?: number;
  traceparent?: string;
  started_ms?: number;
  lineage?: string;
  /** Set if the instance is a plain task or a .flow workflow. */
  no_function?: boolean;
  /** How often the instance has been retried. Only an activation says it. */
  retried?: number;
}

export interface Command {
  /** A JSON object. */
  text: string;
  /** More members, as JSON with a leading comma. */
  extras?: string;
  /** Set for an operation that the function can await. */
  ref?: number;
  /** The operation, if this is a run that the worker may still start before it sends the command. */
  run?: Run;
  mark?: Mark;
}

/** An operation that a rehearsal has issued while it got the outcome at `position`. */
export interface Issue {
  op: string;
  name: string;
  position: number;
  isCancelled: boolean;
}

export interface Open {
  position: number;
  op: string;
  name: string;
  branch: Scope | undefined;
  run: Run | undefined;
  /** The id of the instance that it asks, if that is known. */
  instance: number | undefined;
  /** Set for a start whose child goes on without its parent. */
  isDetached: boolean | undefined;
  /** Set for a wait that takes several signals. */
  isBatch?: boolean | undefined;
  resolve: (outcome: Success) => void;
  reject: (error: unknown) => void;
}

export type NewOperation = Omit<Open, "branch" | "run" | "position">;

export function label({ op, name, isBatch, batch_max }: Partial<Open & Recorded>): string {
  return op === name ? op! : `${isBatch || batch_max ? "signals" : op} ${JSON.stringify(name)}`;
}

/** The innermost place on the stack that is not in this package. */
export function sourceLine(): string {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 30; // A client's request has more than the default of 10 frames in this package.
  const frames = new Error().stack?.split("\n").slice(1) ?? [];
  Error.stackTraceLimit = limit;
  const own = /([^( ]*)code.operations\.js/.exec(frames[0] ?? "")?.[1];
  const outside = frames.find((frame) => own && /:\d+\)?$/.test(frame) && !frame.includes(own));
  // In a bundle, this package cannot be told from the program.
  return outside?.trim() ?? `in this stack:\n${frames.join("\n")}`;
}

/** Why a function that writes through a client is blocked. */
export function clientWrite(): string {
  return (
    `the function writes through a Client ${sourceLine()}, which every replay would repeat, so the request was not ` +
    "sent; move it into ctx.run(), or use ctx.start() or ctx.send()"
  );
}

/** Whether the function can continue without an operation, although the journal has it. */
export function isOptional({ op, name }: Recorded): boolean {
  return op === "changed" || (op === "run" && name === DEFAULTS);
}

export function isStep({ op }: { op: string }): boolean {
  return op === "run" || op === "call";
}

export function isWait({ op }: { op: string }): boolean {
  return op === "signal" || op === "sleep";
}

/** Whether it reaches another instance, which then gets the trace context. */
export function isMessage({ op }: { op: string }): boolean {
  return op === "start" || op === "send" || op === "ask";
}

/** Lists a scope and those around it, the innermost first. */
export function ancestry(scope: Scope | undefined): Scope[] {
  const all = [];
  for (; scope; scope = scope.parent) all.push(scope);
  return all;
}

/** Leaves a cancellation with the outermost shield among these scopes. Returns it, if there is one. */
export function holdBack(inside: Scope[], message: string): Scope | undefined {
  const shield = inside.filter(({ isShield }) => isShield).pop();
  if (shield) shield.cancellation = message;
  return shield;
}

export function errorOf({ op, name, instance }: Open, failure: Failure): Error {
  const { cause, type, message, traceback } = failure;
  if (op === "signal" && cause === "timeout") return new TimeoutError(`the signal ${name} did not arrive in time`);
  if (op === "ask" && cause === "timeout") return new TimeoutError(`the request ${name} got no reply in time`);
  if (op === "ask" && (cause === "refused" || cause === "unanswered"))
    return new RequestError(cause, failure, instance);
  return new StepError(name, cause, type ?? "", message, traceback ?? "", extrasOf(failure));
}

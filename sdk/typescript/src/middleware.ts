// Middleware wraps workflow functions, the attempts of steps, and the client calls that start, signal or ask.
import type { Call } from "./calls.js";
import type { Context } from "./code/context.js";
import type { Origin } from "./code/operations.js";

/** The method through which the tracing module learns that the cluster has recorded the end of an instance. */
export const ENDED = Symbol("ended");

/** The method through which it learns that a function has got a signal or a request with a trace context. */
export const RECEIVED = Symbol("received");

/** The member of `ctx` from which the tracing module derives the ids of an instance. */
export const ORIGIN = Symbol("origin");

/** Marks a `workflow` method that does nothing after it has called `proceed`. */
export const ONLY_PROCEEDS = Symbol("only proceeds");

export interface Ending extends Origin {
  workflow: string;
  instance: number;
  state: string;
  error?: string;
}

/** Runs the next middleware, or the wrapped code itself, and gives its result. */
export type Proceed = () => Promise<unknown>;

/** A call of the client that is about to be sent. */
export interface ClientCall {
  readonly operation: "start" | "signal" | "request" | "emit";
  /** The name of the workflow, the signal or the request. */
  readonly name: string;
  /** More HTTP headers, which a middleware may set before it proceeds. */
  readonly headers: Record<string, string>;
}

/** What `Middleware.failed` gets. */
export interface Failure {
  /** "crash": the attempt was lost with its worker. "blocked": a workflow function cannot continue with this code. */
  readonly cause: "error" | "timeout" | "crash" | "blocked";
  /** What was thrown, or an error that describes the failure if nothing was. */
  readonly error: unknown;
  /** The name of the step or workflow. */
  readonly name: string;
  readonly instance: number;
  /** The number of the step's attempt. A workflow function has none. */
  readonly attempt?: number;
  /** Whether another attempt follows, provided that nobody cancels the call. A pool program is not told. */
  readonly willRetry: boolean | undefined;
}

/**
 * Each method but `failed` calls `proceed` and returns its result. The first middleware of a list is the outermost.
 *
 * @example
 * const timing: Middleware = {
 *   step(call, proceed) {
 *     const began = Date.now();
 *     return proceed().finally(() => call.log("took", Date.now() - began, "ms"));
 *   },
 * };
 * const worker = new Worker({ middleware: [timing] });
 */
export interface Middleware {
  /** Wraps a workflow function, and follows its rules. It runs again in each replay; see `ctx.replaying`. */
  workflow?(ctx: Context, proceed: Proceed): Promise<unknown>;
  /** Wraps each attempt of a run, a step or a process. */
  step?(call: Call, proceed: Proceed): Promise<unknown>;
  /** Wraps a client call together with its retries. */
  client?(call: ClientCall, proceed: Proceed): Promise<unknown>;
  /** Is called for each failed attempt, and for a failed or blocked workflow function. */
  failed?(failure: Failure): unknown;
  /** Not part of the stable interface. */
  [ENDED]?(ending: Ending): void;
  /** Not part of the stable interface. */
  [RECEIVED]?(receiver: { instance: number; origin: Origin }, name: string, traceparent: string): void;
}

type Subjects = { workflow: Context; step: Call; client: ClientCall };

const METHODS = ["workflow", "step", "client", "failed"] as const;

/** Returns a copy of the option `middleware`, or throws TypeError. */
export function checkMiddleware(list: readonly Middleware[]): readonly Middleware[] {
  const isValid = (one: Middleware) => METHODS.some((method) => typeof one?.[method] === "function");
  if (!Array.isArray(list) || !list.every(isValid))
    throw new TypeError("middleware must be an array of objects with a method workflow, step, client or failed");
  return [...list];
}

/** Whether it is certain that no code of a middleware runs beside the body of a workflow function. */
export function leavesBodyAlone({ workflow }: Middleware): boolean {
  return !workflow || ONLY_PROCEEDS in workflow;
}

/** Calls `inner` through the middleware. If none has this method, it adds no promise and no delay. */
export function through<Method extends keyof Subjects>(
  list: readonly Middleware[],
  method: Method,
  subject: Subjects[Method],
  inner: () => unknown,
  from = 0,
): unknown {
  for (let index = from; index < list.length; index++) {
    const wrap = list[index]![method] as ((subject: Subjects[Method], proceed: Proceed) => unknown) | undefined;
    if (wrap) return wrap.call(list[index], subject, async () => through(list, method, subject, inner, index + 1));
  }
  return inner();
}

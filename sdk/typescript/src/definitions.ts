// Steps and workflows that are declared in code, and the types that connect their callers to their functions.
import { inspect } from "node:util";
import type { Call } from "./calls.js";
import type { Context } from "./code/context.js";
import type { Middleware } from "./middleware.js";

/**
 * A validator that follows Standard Schema, version 1, such as a schema of Zod, Valibot or ArkType.
 *
 * Its verdict on a workflow's arguments or a signal is recorded once, with its output, so a default may be random and a
 * rule may read the clock. A field that newer code adds gets its default once too. Of a class without a converter, other
 * than URL, only the public members are recorded. The defaults of a step are computed in each attempt.
 */
export interface Schema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => Validation<Output> | Promise<Validation<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Issue = { readonly message: string; readonly path?: readonly (PropertyKey | { key: PropertyKey })[] | undefined };
type Validation<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

/** What `worker.workflow` returns. Pass it to `client.run` or `ctx.start` instead of a name to have the types checked. */
export interface Workflow<Args = unknown, Result = unknown> {
  readonly kind: "workflow" | "task";
  readonly name: string;
  /** Only carries the types. It is never set. */
  readonly types?: (args: Args) => Result;
}

/** What `worker.step` returns. Pass it to `ctx.call` instead of a name to have the types checked. */
export interface Step<Args = unknown, Result = unknown> {
  readonly kind: "step" | "task";
  readonly name: string;
  /** Only carries the types. It is never set. */
  readonly types?: (args: Args) => Result;
}

/** What `worker.task` returns. It can be started like a workflow, and called like a step. */
export type Task<Args = unknown, Result = unknown> = Workflow<Args, Result> & Step<Args, Result>;

/** The arguments of a step or workflow, which may be left out if none is required, and then the options. */
export type Arguments<Args, Options = never> =
  Record<string, never> extends Args
    ? [args?: NoInfer<Args>, options?: Options]
    : [args: NoInfer<Args>, options?: Options];

export interface RetryOptions {
  /** The number of attempts after the first. The default is 2. */
  retries?: number;
  /** The delay before the first retry, which doubles with each. The default is 1 s. */
  backoffMs?: number;
  /** The longest delay between retries. The default is 1 minute. */
  backoffMaxMs?: number;
  /** Wait a random time between 0 and that delay. */
  jitter?: boolean;
  /** The longest time that one attempt may run. The default is 1 hour. */
  timeoutMs?: number;
}

export interface StepSettings extends RetryOptions {
  /** The most attempts that may run at the same time in the cluster. */
  concurrency?: number;
  /** The most attempts that may start in a period, such as "10/s". */
  rate?: string;
  /** The name of an argument. `concurrency` and `rate` then apply to each of its values, and every call needs it. */
  limitBy?: string;
  /** The longest time that a call may wait for a worker. */
  startTimeoutMs?: number;
  /** An attempt fails if its worker is silent for this long. */
  heartbeatMs?: number;
}

export type WorkflowFunction<Args, Result, Input = Args> = (ctx: Context<Input>, args: Args) => Promise<Result>;

/** A workflow function with the validator of its arguments. */
export interface WorkflowCode {
  readonly body: WorkflowFunction<never, unknown>;
  readonly schema?: Schema;
  readonly middleware: readonly Middleware[];
}

export type StepFunction<Args, Result> = (args: Args, call: Call) => Result;

export function nameOf(definition: string | { name: string }): string {
  const name = typeof definition === "string" ? definition : definition?.name;
  if (typeof definition === "function" || typeof name !== "string")
    throw new TypeError("expected a name, or what worker.step() or worker.workflow() returned");
  return name;
}

/** Throws for an option that is not in `known`, so that a misspelled one is not ignored. */
export function checkOptions(what: string, options: object, known: readonly string[]): void {
  if (typeof options !== "object" || options === null) throw new TypeError(`the options of ${what} must be an object`);
  for (const name in options) {
    if (!known.includes(name)) throw new TypeError(`${what} has no option ${name}; it has ${known.join(", ")}`);
  }
}

/** Rounds a count or a time up to the whole number that the cluster expects. */
export function wholeNumber(name: string, value: number | undefined): number | undefined {
  if (value === undefined) return undefined;
  if (typeof value === "number" && value >= 0 && value <= Number.MAX_SAFE_INTEGER) return Math.ceil(value);
  throw new RangeError(`${name} must be a finite number that is not negative, but is ${inspect(value)}`);
}

/** Checks an option that the cluster takes only within a range. */
export function integerIn(name: string, value: number | undefined, low: number, high: number): number | undefined {
  if (value === undefined || (Number.isInteger(value) && value >= low && value <= high)) return value;
  throw new RangeError(`${name} must be a whole number from ${low} to ${high}, but is ${inspect(value)}`);
}

/** Checks the type of an option, for callers without a type checker. */
export function ofType<T>(name: string, value: T, type: "string" | "boolean"): T {
  if (value === undefined || value === null || typeof value === type) return value;
  throw new TypeError(`${name} must be a ${type}, but is ${inspect(value)}`);
}

export function describeIssues(what: string, issues: readonly Issue[]): string {
  const texts = issues.map(({ message, path = [] }) => {
    const keys = path.map((part) => String(typeof part === "object" ? part.key : part));
    return keys.length > 0 ? `${keys.join(".")}: ${message}` : message;
  });
  return `invalid ${what}: ${texts.join("; ")}`;
}

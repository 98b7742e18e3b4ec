// Tells the method `failed` of the middleware of a worker's failures.
import { AsyncResource } from "node:async_hooks";
import type { Assignment, Failed, Result } from "./calls.js";
import type { Context } from "./code/context.js";
import { ClusterdError, describe, TimeoutError, WorkflowError } from "./errors.js";
import type { Failure, Middleware, Proceed } from "./middleware.js";
import { printDetail } from "./output.js";
import { setImmediate, sleep } from "./timers.js";
import { decode } from "./values.js";

const PATIENCE_MS = 5000;
const THROWN_MAX = 1000;

type Place = Pick<Assignment, "process" | "instance" | "attempt">;
interface Answer {
  blocked?: { message: string };
  commands?: { op: string; type?: string; error?: string }[];
}

/** It is itself the outermost middleware, in order to see what the workflow functions throw. */
export class Reporter implements Middleware {
  readonly hooks: readonly Middleware[];
  readonly #thrown = new Map<number, unknown>(); // By instance, until the cluster has recorded the failure.
  readonly #running = new Set<Promise<unknown>>();
  readonly #context = new AsyncResource("clusterd.reporter");

  constructor(middleware: readonly Middleware[]) {
    this.hooks = middleware.filter((one) => one.failed);
  }

  workflow(ctx: Context, proceed: Proceed): Promise<unknown> {
    return proceed().catch((error: unknown) => {
      if (this.#thrown.size >= THROWN_MAX) this.#thrown.delete(this.#thrown.keys().next().value!);
      this.#thrown.set(ctx.instance, error);
      throw error;
    });
  }

  #report({ process: name, instance }: Place, details: Omit<Failure, "name" | "instance">): void {
    const call = async (hook: Middleware) => {
      await new Promise((resolve) => setImmediate(resolve)); // Not in the turn of a workflow function.
      try {
        await hook.failed!({ ...details, name, instance });
      } catch (error) {
        const { type, message, traceback } = describe(error);
        printDetail("the method `failed` of a middleware has thrown an error", traceback || message, type);
      }
    };
    for (const hook of this.hooks) {
      const running: Promise<unknown> = this.#context
        .runInAsyncScope(call, undefined, hook)
        .then(() => this.#running.delete(running));
      this.#running.add(running);
    }
  }

  async finish(): Promise<void> {
    const patience = new AbortController();
    await Promise.race([Promise.all(this.#running), sleep(PATIENCE_MS, undefined, patience).catch(() => {})]);
    patience.abort();
  }

  /** The previous attempt was lost with its worker. */
  crashed(place: Place): void {
    const error = new ClusterdError(`the worker that ran ${place.process} was lost`);
    this.#report(place, { cause: "crash", error, attempt: place.attempt - 1, willRetry: true });
  }

  attemptFailed(place: Place, result: Failed, retriesLeft: number | undefined): void {
    const { timedOut, retry, type, message, thrown } = result;
    const error = timedOut
      ? new TimeoutError(`${place.process} has timed out`)
      : (thrown ?? new ClusterdError(message));
    const willRetry =
      retry && (type === "UnreadableValueError" || (retriesLeft === undefined ? undefined : retriesLeft > 0));
    this.#report(place, { cause: timedOut ? "timeout" : "error", error, attempt: place.attempt, willRetry });
  }

  answerTaken(place: Place, answer: Result): void {
    const thrown = this.#thrown.get(place.instance);
    if (typeof answer !== "string" || !/^\{"blocked"|"op":"fail"/.test(answer)) return;
    const { blocked, commands } = decode(answer) as Answer;
    const end = commands?.at(-1);
    if (blocked) this.#report(place, { cause: "blocked", error: new ClusterdError(blocked.message), willRetry: true });
    if (end?.op !== "fail") return;
    this.#thrown.delete(place.instance);
    const error = thrown ?? new WorkflowError(place.instance, "failed", `${end.type}: ${end.error}`);
    this.#report(place, { cause: "error", error, willRetry: false });
  }
}

// Tells whether a function that has returned or restarted may end: it keeps the promises of the function that were
// rejected and that nothing awaits, and what is known about the operations that their errors come from.
import { CancelledError, describe, RequestError, StepError, TimeoutError } from "../errors.js";
import type { Warn } from "../values.js";
import { isStep, type Open } from "./operations.js";
import { isHandled } from "./turns.js";

const PRUNE_AT_LEAST = 16;

const ascending = (one: number, other: number) => one - other;

/** Whether a return or a restart waits for the outcome of this operation. */
export function holdsEnd(open: Open): boolean {
  return isStep(open) || open.op === "send" || open.op === "identify";
}

export class Failures {
  /** The operations that the function has cancelled too late, and the children that it has asked to cancel. */
  readonly dismissed = new Set<number>();

  readonly #detached = new Set<number>(); // The detached starts that have failed.
  readonly #refused = new Set<number>(); // Those that have made no child.
  readonly #rejected = new Map<Promise<unknown>, unknown>();
  readonly #sources = new WeakMap<object, { op: string; ref: number }>();
  #pruneAt = PRUNE_AT_LEAST;

  constructor(private readonly warn: Warn) {}

  /** Returns the error of an operation, after noting where it comes from. */
  of(ref: number, { op, isDetached }: Open, error: Error): Error {
    this.#sources.set(error, { op, ref });
    if (isDetached) this.#detached.add(ref);
    return error;
  }

  sourceOf(error: Error): number | undefined {
    return this.#sources.get(error)?.ref;
  }

  /** The outcome of a start is that of its child. Only `identify` tells whether the cluster has made a detached one. */
  checks(open: Map<number, Open>): [start: number, check: Omit<Open, "branch" | "run" | "position">][] {
    const starts = [...this.#detached, ...[...open].flatMap(([ref, { isDetached }]) => (isDetached ? ref : []))];
    return starts.sort(ascending).map((start) => {
      const reject = (error: unknown) => void (error instanceof StepError && this.#refused.add(start));
      return [
        start,
        { op: "identify", name: "identify", instance: undefined, isDetached: false, resolve() {}, reject },
      ];
    });
  }

  /** The failure of an operation may well be awaited later. Any other is a bug, and the end may be far away. */
  note(promise: Promise<unknown>, error: unknown): void {
    if (error instanceof CancelledError) return;
    if (![StepError, TimeoutError, RequestError].some((type) => error instanceof type)) {
      const { message, traceback } = describe(error);
      this.warn(`a promise of the function was rejected, and nothing has awaited it: ${traceback || message}`);
    }
    if (error instanceof TimeoutError || this.#rejected.set(promise, error).size < this.#pruneAt) return;
    for (const one of this.#rejected.keys()) if (isHandled(one)) this.#rejected.delete(one);
    this.#pruneAt = 2 * this.#rejected.size + PRUNE_AT_LEAST;
  }

  /** Returns the unseen errors that fail the instance, those of operations first, and the refs of the refused sends. */
  unseen(): { errors: unknown[]; sends: number[] } {
    const found: { error: unknown; ref: number }[] = [];
    const sends = new Set<number>();
    for (const [promise, error] of this.#rejected) {
      const { op, ref } = this.#sources.get(error as object) ?? { ref: Number.MAX_SAFE_INTEGER };
      if (isHandled(promise) || this.dismissed.has(ref)) continue;
      if (op === "send") sends.add(ref);
      else if (!this.#detached.has(ref) || this.#refused.has(ref)) found.push({ error, ref });
    }
    // The runtime's order of reports depends on how the outcomes were divided among activations.
    found.sort((one, other) => one.ref - other.ref);
    return { errors: found.map(({ error }) => error), sends: [...sends].sort(ascending) };
  }
}

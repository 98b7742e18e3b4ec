// Tells whether a function may end: it keeps the promises of the function that were
// rejected and that nothing awaits, and what is known about the operations that their errors come from.
import { CancelledError, describe, RequestError, StepError, TimeoutError } from "../errors.js";
import { isStep, type NewOperation, type Open } from "./operations.js";
import { isHandled } from "./turns.js";

const PRUNE_AT_LEAST = 16;
const RUNTIME_ERRORS = [TypeError, ReferenceError, RangeError, SyntaxError];

const ascending = (one: number, other: number) => one - other;

export class Failures {
  /** The operations that the function has cancelled too late, and the children that it has asked to cancel. */
  readonly dismissed = new Set<number>();
  /** The detached starts that have failed. */
  readonly detached = new Set<number>();
  /** The first ref after the instance's cancellation. */
  cleanUpFrom = Infinity;

  readonly #positions = new Set<number>(); // Those of the outcomes that were failures.
  readonly #refused = new Set<number>(); // The detached starts that have made no child.
  readonly #rejected = new Map<Promise<unknown>, unknown>();
  readonly #sources = new WeakMap<object, { op: string; ref: number }>();
  #last?: { ref: number; seq: number }; // The last failure of a step or a child.
  #pruneAt = PRUNE_AT_LEAST;

  constructor(private readonly warn: (message: string) => void) {}

  /** Returns the error of an operation, after noting where it comes from. */
  of({ ref, seq }: { ref: number; seq: number }, { op, isDetached }: Open, error: Error): Error {
    this.#positions.add(seq);
    if (isStep({ op }) || (op === "start" && !isDetached)) this.#last = { ref, seq };
    this.#sources.set(error, { op, ref });
    if (isDetached) this.detached.add(ref);
    return error;
  }

  /** Whether the function has issued this operation on getting a failure, or after its cancellation. */
  isReaction(ref: number, position: number): boolean {
    return this.#positions.has(position) || ref >= this.cleanUpFrom;
  }

  /** The last failed step or child, if a retry would not repeat it, and the function has thrown an error of its own. */
  caughtBefore(thrown: unknown, settled: number): number | undefined {
    const isOwn = !RUNTIME_ERRORS.some((type) => thrown instanceof type);
    return isOwn && this.#last && this.#last.seq <= settled ? this.#last.ref : undefined;
  }

  sourceOf(error: Error): number | undefined {
    return this.#sources.get(error)?.ref;
  }

  /** The outcome of a start is that of its child. Only `identify` tells whether the cluster has made a detached one. */
  check(start: number): NewOperation {
    const reject = (error: unknown) => void (error instanceof StepError && this.#refused.add(start));
    return { op: "identify", name: "identify", instance: undefined, isDetached: false, resolve() {}, reject };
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

  /**
   * Returns the unseen errors that fail the instance, those of operations first, and the refs of the refused sends.
   * If the function ends as cancelled, the cancellation may have kept it from awaiting its earlier operations.
   */
  unseen(isCancelled: boolean): { errors: unknown[]; sends: number[] } {
    const found: { error: unknown; ref: number }[] = [];
    const sends = new Set<number>();
    for (const [promise, error] of this.#rejected) {
      const { op, ref } = this.#sources.get(error as object) ?? { ref: Number.MAX_SAFE_INTEGER };
      if (isHandled(promise) || this.dismissed.has(ref)) continue;
      if (op === "send") sends.add(ref);
      else if (this.detached.has(ref) ? this.#refused.has(ref) : !isCancelled || ref >= this.cleanUpFrom)
        found.push({ error, ref });
    }
    // The runtime's order of reports depends on how the outcomes were divided among activations.
    found.sort((one, other) => one.ref - other.ref);
    return { errors: found.map(({ error }) => error), sends: [...sends].sort(ascending) };
  }
}

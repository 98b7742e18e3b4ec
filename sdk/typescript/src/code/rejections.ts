// Warns of the promises of a workflow function that were rejected, and that nothing awaits.
import { CancelledError, describe, RequestError, StepError, TimeoutError } from "../errors.js";
import type { Warn } from "../values.js";
import { isHandled } from "./turns.js";

const REJECTIONS_MAX = 1000;

export class Rejections {
  readonly #failures = new Map<Promise<unknown>, unknown>();

  constructor(private readonly warn: Warn) {}

  /** The failure of an operation may well be awaited later, so it is reported only at the end. Any other is a bug. */
  note(promise: Promise<unknown>, error: unknown): void {
    if (error instanceof CancelledError) return;
    if (![StepError, TimeoutError, RequestError].some((type) => error instanceof type)) return this.#report(error);
    const failures = this.#failures.set(promise, error);
    if (failures.size % REJECTIONS_MAX !== 0) return;
    for (const one of failures.keys()) if (isHandled(one)) failures.delete(one);
  }

  reportFailures(): void {
    for (const [promise, error] of this.#failures) if (!isHandled(promise)) this.#report(error);
    this.#failures.clear();
  }

  #report(error: unknown): void {
    const { message, traceback } = describe(error);
    this.warn(`a promise of the function was rejected, and nothing has awaited it: ${traceback || message}`);
  }
}

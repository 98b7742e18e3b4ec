// Tells the cluster what a retry of a failed function must repeat, and whether operations may have handled the failure.
// A worker cannot see `catch` blocks. So every operation counts that follows the moment at which code got the error.
// A forced retry drops only those that the same outcome has led to, because the others belong to parallel branches.
import { birthsOf, errorClock } from "../errors.js";

export class Retrying {
  readonly #issues: number[] = []; // For each operation, its ref and that of the outcome during which it was issued.
  readonly #cancels: number[] = []; // The same for each cancellation.
  #turn = 0;

  /** Call it before the function runs. `turn` is the ref of the outcome that it gets, if that is a new one. */
  resume(turn = this.#turn): void {
    errorClock.turn = this.#turn = turn;
    errorClock.now = this.#issues.length + 1;
  }

  issued(ref: number): void {
    errorClock.now = this.#issues.push(ref, this.#turn) + 1;
  }

  cancelled(ref: number): void {
    this.#cancels.push(ref, this.#turn);
  }

  /** Returns these members of the command `fail`. `sourceOf` gives the ref of the operation that an error comes from. */
  members(thrown: unknown, sourceOf: (error: Error) => number | undefined, unread?: number[]) {
    const [failures, handlers] = [new Set<number>(), new Set<number>()];
    let compensated = false;
    for (const [error, { now, turn }] of birthsOf(thrown)) {
      compensated ||= now <= this.#issues.length;
      for (let at = now - 1; at < this.#issues.length; at += 2)
        if (this.#issues[at + 1] === turn || handlers.has(this.#issues[at + 1]!)) handlers.add(this.#issues[at]!);
      const source = sourceOf(error);
      if (source === undefined) continue;
      failures.add(source);
      for (let at = 0; at < this.#cancels.length; at += 2)
        if (this.#cancels[at + 1] === source) failures.add(this.#cancels[at]!);
    }
    return { compensated, failures: [...failures], handlers: [...handlers], unread };
  }
}

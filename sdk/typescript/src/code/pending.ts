// The promise of an operation. It tells whether the function has seen its error, or has read the signal that it took.
import { scopes } from "../ambient.js";
import { noteBirth } from "../errors.js";
import type { Execution } from "./execution.js";
import { currentPlayer } from "./turns.js";

export const REF = Symbol("ref");

type Handler<Value, Result> = ((value: Value) => Result | PromiseLike<Result>) | null;

const called = new WeakSet<object>(); // The handlers that an operation has called.
let lastAsked: object | undefined;

const decided = new WeakSet<object>(); // The handlers of the races that have a winner.
let watchesRaces = false;

/** `Promise.any` gives all its entrants the function that resolves its promise, and only the first call counts. */
function isSpent(handler: unknown): boolean {
  if (decided.has(handler as object)) return true;
  return called.has(handler as object) && String(handler) === "function () { [native code] }";
}

/** Makes `Promise.race` in a workflow function tell when it has a winner, which need not be an operation. */
export function watchRaces(): void {
  if (watchesRaces) return;
  watchesRaces = true;
  const original = Reflect.get(Promise, "race") as (this: unknown, entrants: Iterable<unknown>) => Promise<unknown>;
  Promise.race = function race(this: unknown, entrants: Iterable<unknown>) {
    if (this !== Promise || !currentPlayer()) return original.call(this, entrants);
    return new Promise((resolve, reject) => {
      const win = (value: unknown): void => (decided.add(win), resolve(value));
      const lose = (error: Error): void => (decided.add(win), reject(error));
      for (const entrant of entrants) Promise.resolve(entrant).then(win, lose);
    });
  } as typeof Promise.race;
}

/** Every `await` and `then` reads its `constructor`. The fields are optional, because `adopt` leaves them unset. */
export class Pending<T> extends Promise<T> {
  [REF] = 0;
  execution?: Execution;
  /** Counts the `await`s, and the handlers that have got its value. It is undefined until something subscribes. */
  readers?: number;
  /** Its error, while nothing has subscribed. */
  unseen?: unknown;

  /** Makes the promise of an async function tell the same, without changing the order of microtasks. */
  static adopt<T>(promise: Promise<T>): Pending<T> {
    return Object.setPrototypeOf(promise, Pending.prototype) as Pending<T>;
  }

  get ["constructor"](): unknown {
    const attempt = scopes.getStore()?.call;
    if (attempt && this.execution?.isSilent) void attempt.source?.replayer().follow(attempt, this.execution, this[REF]);
    if (!currentPlayer()) return Promise;
    if (this.unseen) noteBirth(this.unseen, true);
    [this.unseen, this.readers, lastAsked] = [undefined, (this.readers ?? 0) + 1, this];
    return Promise;
  }

  override then<Value = T, Other = never>(
    onValue?: Handler<T, Value>,
    onError?: Handler<unknown, Other>,
  ): Promise<Value | Other> {
    // A combinator has just passed it to `Promise.resolve`, which was no `await`.
    const readers = (this.readers ?? 0) - (lastAsked === this ? 1 : 0);
    const result = super.then(
      (value) => {
        if (!isSpent(onValue) && !isSpent(onError)) this.readers = (this.readers ?? 0) + 1;
        return typeof onValue === "function" ? (called.add(onValue), onValue(value)) : (value as unknown as Value);
      },
      typeof onError === "function" ? (error) => (called.add(onError), onError(error)) : undefined,
    );
    [this.readers, lastAsked] = [readers, undefined];
    return result;
  }
}

/** The waits of a function that have taken a signal which it may not have read. */
export class Unread {
  readonly #taken = new Map<number, Pending<unknown>>();
  readonly #abandoned: number[] = [];
  readonly #requests = new Set<number>();

  note(ref: number, wait: Pending<unknown>, isRequest = false): void {
    if (!wait.readers) this.#taken.set(ref, wait);
    if (!wait.readers && isRequest) this.#requests.add(ref);
  }

  /** Returns the refs of the waits whose signals a fork must get. */
  refs(): number[] {
    return [...this.#taken].filter(([ref, wait]) => !wait.readers && !this.#requests.has(ref)).map(([ref]) => ref);
  }

  abandon(ref: number): void {
    if (this.#taken.has(ref)) this.#abandoned.push(ref);
  }

  /** Returns to the queue the unread signals of the waits that were cancelled, or with `isEnd` of all. */
  giveBack(execution: Execution, isEnd: boolean): void {
    for (const ref of isEnd ? this.#taken.keys() : this.#abandoned.splice(0)) {
      if (this.#taken.get(ref)?.readers || !this.#taken.delete(ref) || execution.isAnswered) continue;
      if (execution.origin.isOld) execution.warn("a wait has taken a signal that the function has not read");
      else execution.commands.push({ text: `{"op":"unread","ref":${ref}}` });
    }
  }
}

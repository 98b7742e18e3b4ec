// The promise of an operation. It tells whether the function has seen its error, or has read the signal that it took.
import { scopes } from "../ambient.js";
import { noteBirth } from "../errors.js";
import type { Execution } from "./execution.js";
import type { Success } from "./journal.js";
import { currentPlayer, runningFunction } from "./turns.js";

export const REF = Symbol("ref");

type Handler<Value, Result> = ((value: Value) => Result | PromiseLike<Result>) | null;

let lastAsked: object | undefined;

const decided = new WeakSet<object>(); // The handlers of the races that have a winner.
const losers = new WeakSet<object>();
let watchesRaces = false;

/** `Promise.race`, or with `isAny` `Promise.any`, with the same order of microtasks. */
function race(execution: Execution, entrants: Iterable<unknown>, isAny: boolean): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const tasks = new Set<Pending<unknown>>(); // The unsettled entrants that are not operations.
    const errors: unknown[] = [];
    const handlers: object[] = [];
    const operations: Pending<unknown>[] = [];
    let left = 0;
    const decide = () => {
      for (const handler of handlers.splice(0)) decided.add(handler);
      for (const operation of operations.splice(0)) operation.hasLost = true;
      for (const task of tasks) if (!losers.has(task) && losers.add(task)) execution.losers++;
      tasks.clear();
    };
    const giveUp = () => reject(new AggregateError(errors, "All promises were rejected"));
    for (const entrant of entrants) {
      const promise: Promise<unknown> = Promise.resolve(entrant);
      const index = left++;
      const isPlain = Object.getPrototypeOf(promise) === Promise.prototype && Object.isExtensible(promise);
      const task = REF in promise || !(isPlain || promise instanceof Pending) ? undefined : Pending.adopt(promise);
      const settle = () => task && (tasks.delete(task), losers.delete(task) && execution.losers--);
      const win = (value: unknown) => {
        if (settle() && value !== undefined) execution.unread?.noteCarrier(execution.position, task!);
        decide();
        resolve(value);
      };
      const lose = (error: unknown) => {
        if (settle()) execution.closing?.excuse(error);
        errors[index] = error;
        if (!isAny) return (decide(), reject(error as Error));
        if (--left === 0) giveUp();
      };
      if (task) tasks.add(task);
      else if (promise instanceof Pending) operations.push(promise);
      handlers.push(win);
      promise.then(win, lose);
    }
    if (isAny && left === 0) giveUp();
  });
}

/** Makes `Promise.race` and `Promise.any` in a workflow function tell who has lost, which need not be an operation. */
export function watchRaces(): void {
  if (watchesRaces) return;
  watchesRaces = true;
  for (const name of ["race", "any"] as const) {
    const original = Reflect.get(Promise, name) as (this: unknown, entrants: Iterable<unknown>) => Promise<unknown>;
    Reflect.set(Promise, name, function (this: unknown, entrants: Iterable<unknown>) {
      const execution = runningFunction() as Execution | undefined;
      return this === Promise && execution ? race(execution, entrants, name === "any") : original.call(this, entrants);
    });
  }
}

/** Every `await` and `then` reads its `constructor`. The fields are optional, because `adopt` leaves them unset. */
export class Pending<T> extends Promise<T> {
  [REF] = 0;
  execution?: Execution;
  /** Counts the `await`s, and the handlers that have got its value. It is undefined until something subscribes. */
  readers?: number;
  hasLost?: boolean; // It has been in a race that is decided.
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
    const result = super.then((value) => {
      if (!decided.has(onValue as object)) this.readers = (this.readers ?? 0) + 1;
      return typeof onValue === "function" ? onValue(value) : (value as unknown as Value);
    }, onError);
    [this.readers, lastAsked] = [readers, undefined];
    return result;
  }
}

/** The waits of a function that have taken a signal which it may not have read. */
export class Unread {
  readonly #taken = new Map<number, Pending<unknown>>();
  readonly #abandoned: number[] = [];
  readonly #withheld: number[] = [];
  readonly #requests = new Set<number>();
  readonly #carriers = new Map<number, Pending<unknown>[]>(); // For a wait, the losers that its signal has settled.
  #last?: Success;

  receive(outcome: Success, wait: Pending<unknown>): void {
    this.#last = outcome;
    this.note(outcome.ref, wait, "request" in outcome);
  }

  /** A wait has taken a signal after the function's end. */
  withhold(outcome: Success): void {
    if (!("request" in outcome)) this.#withheld.push(outcome.ref);
  }

  /** The loser of a race has got a value. If a signal has led to that, the value may be all that is left of it. */
  noteCarrier(position: number, loser: Pending<unknown>): void {
    if (this.#last?.seq !== position || "request" in this.#last) return;
    this.#carriers.set(this.#last.ref, [...(this.#carriers.get(this.#last.ref) ?? []), loser]);
  }

  note(ref: number, wait: Pending<unknown>, isRequest = false): void {
    if (!wait.readers) this.#taken.set(ref, wait);
    if (!wait.readers && isRequest) this.#requests.add(ref);
  }

  /** Returns the refs of the waits whose signals a fork must get. */
  refs(): number[] {
    const unread = [...this.#taken].filter(([ref, wait]) => !wait.readers && !this.#requests.has(ref));
    return [...unread.map(([ref]) => ref), ...this.#withheld];
  }

  abandon(ref: number): void {
    if (this.#taken.has(ref)) this.#abandoned.push(ref);
  }

  /** Returns to the queue the unread signals of the waits that were cancelled, or with `isEnd` of all. */
  giveBack(execution: Execution, isEnd: boolean): void {
    for (const ref of isEnd ? this.#taken.keys() : this.#abandoned.splice(0)) {
      if (this.#taken.get(ref)?.readers || !this.#taken.delete(ref) || execution.isAnswered) continue;
      execution.commands.push({ text: `{"op":"unread","ref":${ref}}` });
    }
    // Code has seen these signals, and may have handled them, so they are reported instead.
    for (const [ref, carriers] of isEnd ? this.#carriers : [])
      if (!carriers.some((one) => one.readers))
        execution.commands.push({ text: `{"op":"unread","ref":${ref},"dropped":true}` });
  }
}

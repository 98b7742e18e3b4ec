// Holds back the end of a function until the work that it has begun has ended.
//
// After a return or a cancellation, the function's other tasks go on until none has a step open, but no signal or timer
// wakes them. A failure waits only for the open steps of handlers. A failure that no code has seen fails the instance.
//
// A restart has fixed its arguments, so no task may go on. Nor may the loser of a `Promise.race`, and nothing tells which
// task that is. A further step is then refused with an error, which fails the instance if nothing catches it.
// Unless that error ends a loser, the cluster reports the step as abandoned.
import type { Scope } from "../ambient.js";
import { ClusterdError } from "../errors.js";
import type { Execution } from "./execution.js";
import type { Outcome } from "./journal.js";
import { ancestry, isMessage, isStep, isWait, type NewOperation, type Open } from "./operations.js";
import { Unread } from "./pending.js";

const REFUSAL_TURNS_MAX = 100; // A task may catch every error, and try again.

type Kind = "return" | "restart" | "cancelled" | "fail";

function tooLate(name: string, kind: Kind): Error {
  const end = kind === "restart" ? "ctx.restart()" : "the end of the function";
  return new ClusterdError(
    `a task reached ${name} after ${end}, so that did not run; await the task first, as with ` +
      "`await Promise.all(items.map(…))`, or give it to ctx.race(), which cancels it",
  );
}

export class Closing {
  /** Throws a cancellation from the `ctx.restart` that the function awaits. */
  reject?: (error: unknown) => void;

  readonly #awaited: number[] = [];
  #unchecked?: number[]; // The detached starts that have yet to get an `identify`. It is unset before the first look.
  #refused: { error: Error; reject: (error: unknown) => void }[] = [];
  #refusalTurns = 0;
  #timerAt?: number; // The position of the last timer that has fired for the sake of a shield.
  #doubtful?: Map<unknown, string>; // The errors and names of the refused steps that may be those of losers.
  #error?: Error;
  #endsFrom?: number; // The position of the end among the commands, until unseen failures are ruled out.

  /** `end` issues the final command. `handlers` are the operations that have handled the error of a failure. */
  constructor(
    private readonly execution: Execution,
    private readonly open: Map<number, Open>,
    readonly kind: Kind,
    private readonly end: () => void,
    private readonly handlers: number[] = [],
  ) {}

  /** Whether an operation may still begin. */
  admits(operation: NewOperation, branch: Scope | undefined): boolean {
    const { execution, kind } = this;
    const [around, isWork] = [ancestry(branch), isStep(operation) || isMessage(operation)];
    if (execution.over) {
      if (this.#error) this.#refused.push({ error: this.#error, reject: operation.reject });
      return false;
    }
    if (operation.op === "identify" || around.some((one) => one.isShield)) return true;
    if (kind === "fail" || isWait(operation) || this.#timerAt === execution.position) return false;
    if (!isWork || around.some((one) => one.cancellation) || (kind !== "restart" && !execution.losers))
      // Release 0.10 has let only shields go on, and its instances must replay.
      return execution.shields.count === 0 || !execution.isAnswered || execution.isRecordedNext(operation);
    const error = tooLate(operation.name, kind);
    if (execution.losers > 0) (this.#doubtful ??= new Map()).set(error, operation.name);
    this.#refused.push({ error, reject: operation.reject });
    return false;
  }

  /** This error has ended the loser of a race. */
  excuse(error: unknown): void {
    this.#doubtful?.delete(error);
  }

  /** Whether the function must not get this outcome. A shield may be waiting for any signal or timer. */
  withholds(open: Open, outcome: Outcome): boolean {
    const { execution } = this;
    if (open.op === "sleep") this.#timerAt = outcome.seq;
    if (!isWait(open) || execution.shields.count > 0) return false;
    if (open.op === "signal" && outcome.type === "result") (execution.unread ??= new Unread()).withhold(outcome);
    return true;
  }

  /** Call it for each operation that begins. */
  note(ref: number, open: Open): void {
    if (!this.#unchecked) return;
    if (open.isDetached && this.kind !== "fail") this.#unchecked.push(ref);
    // The journal of a fork has the steps that its origin's end has cancelled.
    if (this.#waitsFor(ref, open) && !this.execution.wasCancelled(ref)) this.#awaited.push(ref);
  }

  #waitsFor(ref: number, { op, position }: Open): boolean {
    if (this.kind === "fail" && !this.handlers.includes(ref) && !this.execution.failures.isReaction(ref, position))
      return false;
    return isStep({ op }) || op === "send" || op === "identify";
  }

  /** Has the cluster report the children that the end cancels, although the function has not given them up. */
  #dropChildren(): void {
    const { execution } = this;
    for (const [ref, { op, isDetached, branch }] of this.open) {
      if (op !== "start" || isDetached || execution.failures.dismissed.has(ref)) continue;
      const isCleanUp = ancestry(branch).some((one) => one.cancellation);
      if (isCleanUp || !execution.children?.get(ref)?.hasLost)
        execution.commands.push({ text: `{"op":"cancel","ref":${ref},"dropped":true}` });
    }
  }

  /** Call it whenever the function is idle. Returns whether it has ended the function. */
  endIfDue(): boolean {
    const { execution, open } = this;
    if (execution.shields.count > 0 && open.size > 0) return false;
    if (!this.#unchecked) {
      this.#unchecked = this.kind === "fail" || !execution.hasFailures ? [] : [...execution.failures.detached];
      for (const [ref, one] of open) this.note(ref, one);
    }
    for (const start of this.#unchecked.splice(0).sort((one, other) => one - other))
      execution.issue(execution.failures.check(start), `,"child":${start}`);
    while (this.#awaited.length > 0 && !open.has(this.#awaited.at(-1)!)) this.#awaited.pop();
    if (this.#awaited.length > 0 || execution.over) return false;
    if (this.kind !== "fail") {
      this.#endsFrom = execution.commands.length;
      this.#dropChildren();
    }
    this.#error = this.#refused[0]?.error;
    this.end();
    return true;
  }

  /** After the end, lets the refused operations throw. Returns whether there were any. */
  refuse(): boolean {
    if (!this.#error || this.#refused.length === 0 || this.#refusalTurns++ === REFUSAL_TURNS_MAX) return false;
    for (const { error, reject } of this.#refused.splice(0)) reject(error);
    return true;
  }

  /**
   * The runtime reports unhandled rejections only after the turns. So this takes back the commands of the end if there is
   * an error that must fail the instance, and passes that to `fail`.
   */
  failIfUnseen(fail: (error: unknown) => void): void {
    const [execution, endsFrom] = [this.execution, this.#endsFrom];
    this.#endsFrom = undefined;
    if (endsFrom === undefined || !(execution.hasFailures || this.#error) || execution.blocked) return;
    const { errors, sends } = execution.failures.unseen(this.kind === "cancelled");
    if (this.#error && !this.#doubtful) errors.push(this.#error);
    // The cluster reports the signals of these sends as unhandled.
    execution.commands.splice(endsFrom, 0, ...sends.map((ref) => ({ text: `{"op":"cancel","ref":${ref}}` })));
    for (const name of new Set(this.#doubtful?.values()))
      execution.commands.splice(endsFrom, 0, { text: JSON.stringify({ op: "cancel", name, dropped: true }) });
    if (errors.length === 0) return;
    [execution.commands.length, execution.over] = [endsFrom, false];
    fail(errors[0]);
  }
}

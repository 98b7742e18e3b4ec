// One workflow function in memory. It receives outcomes one at a time, and turns the function's operations into
// commands. While it replays a journal, it compares the operations with the recorded ones instead. It does no I/O.
import { createHash } from "node:crypto";
import { scopes, type Scope } from "../ambient.js";
import type { Call } from "../calls.js";
import type { WorkflowFunction } from "../definitions.js";
import {
  CancelledError,
  ClusterdError,
  describe,
  errorClock,
  StepError,
  TimeoutError,
  wasCreatedBefore,
} from "../errors.js";
import { checkSize, encode, sendableText } from "../values.js";
import { Context } from "./context.js";
import type { Failure, Journal, Outcome, Recorded } from "./journal.js";
import { currentPlayer, takeTurns } from "./turns.js";

const COMMANDS_MAX = 200_000; // Twice the operations of a journal, so only an endless loop gets here.
const NOT_DURABLE =
  "the function awaits something that is not durable, such as a timer, a file or fetch(); use ctx.sleep() to wait, " +
  "and put I/O inside ctx.run()";

/** The function of a `ctx.run`. */
export interface Run {
  ref: number;
  name: string;
  work: (call: Call) => unknown;
  timeoutMs: number;
}

export interface Command {
  /** A JSON object. */
  text: string;
  /** The operation, if this is a run that the worker may still start before it sends the command. */
  run?: Run;
}

interface Open {
  op: string;
  name: string;
  branch: Scope | undefined;
  run: Run | undefined;
  resolve: (value: unknown) => void;
  reject: (error: unknown) => void;
}

function label({ op, name }: { op: string; name: string }): string {
  return op === name ? op : `${op} ${JSON.stringify(name)}`;
}

/** The innermost place on the stack that is not in this package. */
function sourceLine(): string {
  const frames = new Error().stack?.split("\n").slice(1) ?? [];
  const own = /([^( ]*)execution\.js/.exec(frames[0] ?? "")?.[1];
  const outside = frames.find((frame) => own && /:\d+\)?$/.test(frame) && !frame.includes(own));
  // In a bundle, this package cannot be told from the program.
  return outside?.trim() ?? `in this stack:\n${frames.join("\n")}`;
}

function errorOf({ op, name }: Open, { cause, type, message, traceback }: Failure): Error {
  if (op === "signal" && cause === "timeout") return new TimeoutError(`the signal ${name} did not arrive in time`);
  return new StepError(name, cause, type ?? "", message, traceback ?? "");
}

export class Execution {
  /** The commands that have not been sent. */
  commands: Command[] = [];
  /** The runs that the function has cancelled since this list was last emptied. */
  cancelledRuns: number[] = [];
  /** What the function has logged since this text was last emptied. */
  logged = "";
  /** Why the function does not match the journal. */
  mismatch?: string;
  /** The function has ended, or does not match. Its operations now do nothing. */
  over = false;
  /** The position and the time of the last outcome that was delivered. */
  position = 0;
  timeMs = 0;

  readonly #open = new Map<number, Open>();
  readonly #changes = new Map<string, boolean>();
  #recorded?: Map<number, Recorded>;
  #answered = 0;
  #firstRef = 0;
  #nextRef = 0;
  #seed = "";
  #source = ""; // Names the last outcome.
  #draws = 0;
  #cancelled = false;
  #issued = 1; // Counts operations, to tell whether one followed an error.
  #settled = 0;
  #ending = "";
  #strayed?: Error;

  constructor(
    readonly workflow: string,
    readonly instance: number,
    private readonly body: WorkflowFunction<never, unknown>,
  ) {}

  /** Delivers the outcomes that the function has not had yet, up to the position `until`. */
  deliver(outcomes: readonly Outcome[], until = Infinity): Promise<void> {
    return new Promise((done) => this.deliverThen(outcomes, until, done));
  }

  /** The same with a callback. Promises are a large part of an activation's cost, because hooks run for each. */
  deliverThen(outcomes: readonly Outcome[], until: number, done: () => void): void {
    let index = 0;
    const resume = () => {
      while (index < outcomes.length && outcomes[index]!.seq <= this.position) index++;
      const outcome = outcomes[index];
      if (this.over) return false;
      if (this.#strayed) this.#fail(this.#strayed);
      else if (this.position > 0 && this.#open.size === 0) this.#fail(new ClusterdError(NOT_DURABLE), false);
      if (this.over || !outcome || outcome.seq > until) return false;
      this.#receive(outcome);
      return true;
    };
    takeTurns(this, resume, done);
  }

  /** Like `deliver`, but compares with the recorded operations. The outcomes up to `answered` have had their effects. */
  replay(journal: Journal, until = Infinity): Promise<void> {
    this.#recorded = journal.operations;
    this.#answered = journal.answered;
    return this.deliver(journal.outcomes, until);
  }

  /** Ends a replay. It is a mismatch if the function has not done everything that is recorded. */
  endReplay(): void {
    for (const recorded of this.#recorded?.values() ?? []) {
      if (recorded.ref >= this.#nextRef && recorded.op !== "changed") this.#differ(recorded.ref, this.#state());
      else if (recorded.cancelled && !this.over && this.#open.has(recorded.ref))
        this.#differ(recorded.ref, "still waits for it", ", which was then cancelled");
    }
    this.#recorded = undefined;
  }

  /** The function of a run that is waiting for its outcome. */
  openRun(ref: number): Run | undefined {
    return this.#open.get(ref)?.run;
  }

  #state(): string {
    const [waiting] = this.#open.values();
    return this.#ending || `does not issue it${waiting ? `, and waits for ${label(waiting)}` : ""}`;
  }

  #differ(ref: number, code: string, more = ""): void {
    const recorded = this.#recorded?.get(ref);
    this.mismatch ??=
      `operation ${ref - this.#firstRef + 1} of ${this.workflow} (ref ${ref}) is ` +
      `${recorded ? label(recorded) : "recorded"} in the journal${more}, but the code ${code}`;
    this.over = true;
  }

  #receive(outcome: Outcome): void {
    this.position = outcome.seq;
    this.timeMs = outcome.time_ms;
    this.#source = "ref" in outcome ? String(outcome.ref) : outcome.type;
    this.#draws = 0;
    errorClock.now = this.#issued;
    if (outcome.type === "start") {
      this.#firstRef = this.#nextRef = outcome.first_ref;
      this.#seed = outcome.seed;
      void scopes.run({}, () => this.#main(outcome.args));
    } else if (outcome.type === "cancel") {
      this.#cancelled = true;
      for (const ref of [...this.#open.keys()]) this.cancel(ref, "the workflow was cancelled");
    } else {
      const open = this.#open.get(outcome.ref);
      this.#open.delete(outcome.ref);
      if (outcome.ref >= this.#nextRef) this.#differ(outcome.ref, this.#state());
      else if (outcome.type === "result") open?.resolve(outcome.value);
      else open?.reject(errorOf(open, outcome.error));
    }
  }

  async #main(args: unknown): Promise<void> {
    try {
      const result = await this.body(new Context(this), args as never);
      if (!this.#isAlive()) return;
      const value = checkSize(encode(result, "the workflow's result"), "the workflow's result");
      this.#end(`{"op":"return","value":${value}}`, "returns");
    } catch (error) {
      if (!this.#isAlive()) return;
      if (this.#cancelled && error instanceof CancelledError) this.#end('{"op":"cancelled"}', "ends as cancelled");
      else this.#fail(error);
    }
  }

  #end(text: string, ending: string): void {
    if (this.over) return;
    this.over = true;
    this.#ending = ending;
    this.commands.push({ text });
  }

  #fail(thrown: unknown, hasStack = true): void {
    const { type, message, traceback } = describe(thrown);
    const error = thrown instanceof StepError ? sendableText(thrown.summary, 4000) : message;
    const compensated = wasCreatedBefore(thrown, this.#issued);
    const command = {
      op: "fail",
      error,
      type,
      traceback: hasStack ? traceback : "",
      settled: this.#settled,
      compensated,
    };
    this.#end(JSON.stringify(command), `throws ${type}: ${error}`);
  }

  /** False if the function is over, or has been resumed by something other than an outcome. It then gets no effect. */
  #isAlive(): boolean {
    if (this.over || this.#strayed) return false;
    if (currentPlayer() === this) return true;
    this.#strayed = new ClusterdError(`${NOT_DURABLE}; it continued ${sourceLine()}`);
    console.error(`${this.workflow} cannot continue in workflow ${this.instance}: ${this.#strayed.message}`);
    return false;
  }

  /** Like `isAlive`, but throws to end a loop that issues commands and never waits. */
  #mayAct(): boolean {
    if (!this.#isAlive()) return false;
    if (this.commands.length < COMMANDS_MAX) return true;
    const error = new RangeError(`the function issued ${COMMANDS_MAX} commands without waiting; use child workflows`);
    this.commands = [];
    this.#fail(error);
    throw error;
  }

  get #replaying(): boolean {
    return this.position <= this.#answered;
  }

  /** Moves past the recorded `changed` entries at the next ref. With a name, it stops after that one. */
  #skipChanges(name?: string): void {
    const skipped: string[] = [];
    for (;;) {
      const next = this.#recorded?.get(this.#nextRef + skipped.length);
      if (next?.op !== "changed") break;
      skipped.push(next.name);
      if (next.name === name) break;
    }
    if (name !== undefined && skipped.at(-1) !== name) return;
    this.#nextRef += skipped.length;
    for (const one of skipped) if (!this.#changes.has(one)) this.#changes.set(one, true);
  }

  /**
   * Issues an operation, and returns its ref, or 0 if it has no effect and will never settle. `members` is the rest of
   * its command, as JSON with a leading comma.
   */
  issue(open: Omit<Open, "branch" | "run">, members: string, runOf?: Omit<Run, "ref" | "name">): number {
    if (!this.#mayAct()) return 0;
    if (this.#recorded) this.#skipChanges();
    const { op, name, resolve, reject } = open;
    const ref = this.#nextRef++;
    const recorded = this.#recorded?.get(ref);
    if (recorded && (recorded.op !== op || recorded.name !== name)) {
      this.#differ(ref, `issues ${label(open)} ${sourceLine()}`);
      return 0;
    }
    const run = runOf && { ref, name, work: runOf.work, timeoutMs: runOf.timeoutMs };
    this.#open.set(ref, { op, name, resolve, reject, run, branch: scopes.getStore() });
    this.#settled = this.position;
    errorClock.now = ++this.#issued;
    if (!recorded) this.commands.push({ text: `{"op":"${op}","ref":${ref}${members}}`, run });
    return ref;
  }

  cancel(ref: number, message: string): void {
    const open = this.#open.get(ref);
    if (!open || !this.#isAlive()) return;
    this.#open.delete(ref);
    if (open.run) this.cancelledRuns.push(ref);
    if (!this.#recorded?.get(ref)?.cancelled) this.commands.push({ text: `{"op":"cancel","ref":${ref}}` });
    open.reject(new CancelledError(message));
  }

  cancelBranch(branch: Scope, message: string): void {
    for (const [ref, open] of this.#open) {
      let inside = open.branch;
      while (inside && inside !== branch) inside = inside.parent;
      if (inside) this.cancel(ref, message);
    }
  }

  changed(name: string, encodedName: string): boolean {
    if (!this.#mayAct()) return true;
    if (!this.#changes.has(name)) this.#skipChanges(name);
    if (!this.#changes.has(name)) {
      const isNew = !this.#replaying && !this.#recorded?.has(this.#nextRef);
      this.#changes.set(name, isNew);
      if (isNew) this.commands.push({ text: `{"op":"changed","ref":${this.#nextRef++},"name":${encodedName}}` });
    }
    return this.#changes.get(name)!;
  }

  publish(members: string): void {
    if (this.#mayAct() && !this.#replaying) this.commands.push({ text: `{"op":"publish"${members}}` });
  }

  log(line: string): void {
    if (!this.over && !this.#replaying && this.logged.length < 1 << 20) this.logged += line;
  }

  restart(args: string): void {
    if (!this.#mayAct()) return;
    // A signal that a wait has taken goes to the front of its queue, so the last one goes back first.
    for (const [ref, { op }] of [...this.#open].reverse())
      if (op === "signal") this.cancel(ref, "the workflow restarts");
    this.#end(`{"op":"restart","args":${args}}`, "restarts");
  }

  /** 32 bytes. Counting from each outcome keeps later values the same when new code draws one more. */
  draw(): Buffer {
    this.#isAlive();
    return createHash("sha256").update(`${this.#seed}/${this.#source}/${this.#draws++}`).digest();
  }
}

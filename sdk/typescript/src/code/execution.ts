// One workflow function in memory. It receives outcomes one at a time, and turns the function's operations into
// commands. While it replays a journal, it compares the operations with the recorded ones instead. It does no I/O.
import { AsyncResource } from "node:async_hooks";
import { scopes, type Scope } from "../ambient.js";
import { ConversionError } from "../converters.js";
import { describeIssues, type Schema, type WorkflowCode } from "../definitions.js";
import { CancelledError, ClusterdError, describe, StepError } from "../errors.js";
import { SIGNAL_PREFIX } from "../events.js";
import { leavesBodyAlone, RECEIVED, through } from "../middleware.js";
import { Outbox } from "../outbox.js";
import { membersOf } from "../packed.js";
import { pack, packExact, sendableText, unpack, unpackExact } from "../values.js";
import { noteDifferences, noteRenamed, noteUnknown, reportChange } from "./changes.js";
import { Closing } from "./closing.js";
import { renamedMember, type Comparison } from "./comparison.js";
import { Context } from "./context.js";
import { outline } from "./defaults.js";
import { Draws } from "./draws.js";
import { Failures } from "./failures.js";
import type { Journal, Outcome, Recorded, Success } from "./journal.js";
import { differenceFrom, markOf } from "./marks.js";
import { IGNORED, LOST_VERDICT, NOT_DURABLE, notIssued, OTHER_ARGUMENTS } from "./mistakes.js";
import { ancestry, errorOf, holdBack, isMessage, isOptional, isStep, label, sourceLine } from "./operations.js";
import { clientWrite, type Command, type Issue, type NewOperation, type Open, type Origin } from "./operations.js";
import type { Pending, Unread } from "./pending.js";
import { Retrying } from "./retrying.js";
import type { Run } from "./run.js";
import { Shields } from "./shields.js";
import { currentPlayer, takeTurns } from "./turns.js";
import { addNewMembers, DEFAULTS, fieldsOf, fromPart, isUnchanged, pathsRead, toPart } from "./verdicts.js";
import type { Verdict } from "./verdicts.js";

const REFUSED = "clusterd:refused-value";
const WARNINGS_MAX = 100;
const COMMANDS_MAX = 200_000; // Twice the operations of a journal, so only an endless loop gets here.

export class Execution {
  commands: Command[] = []; // The commands that have not been sent.
  cancelledRuns: number[] = []; // The runs that the function has cancelled since this list was last emptied.
  logged = ""; // What the function has logged since this text was last emptied.
  /** Why this code cannot continue the instance. */
  blocked?: { reason: "mismatch" | "error" | "stalled"; message: string };
  /** Gets each run that has no outcome yet, inside its `ctx.run`. `isNew` is false if it is only replayed. */
  onRun?: (run: Run, isNew: boolean) => void;
  onStall?: (message: string) => void; // Called as soon as the watchdog has stopped the function.
  ctx?: Context;
  checkedRuns = 0;
  kept?: Map<number, string>; // The encoded results of runs, from their answer until their outcome.
  readonly interrupted: string[] = []; // The steps that were cancelled or have timed out.
  mayHoldBody = false; // Set if the body may wait for the verdict on its arguments to be recorded.
  isSilent = false; // Set if it is replayed only to see what it does, and none of its commands is sent.
  /** Set if the replay decides whether the instance may move to this code, so that any doubt blocks it. */
  trial?: Comparison;
  hasMarks = false; // The cluster records the marks of this instance.
  identity?: string; // With that of its code, it marks operations and compares their arguments.
  /**
   * Set in `check`: a renamed field blocks it, and so does a failure on its arguments or on old outcomes. This list gets
   * the fields that may have been renamed in a value without a verdict.
   */
  doubts?: string[];
  /** In `check`, it gets the differences that only cause a warning. */
  notes?: string[];
  /** In `Worker.replay`, it gets the function's own result or error. */
  own?: { result?: unknown; error?: unknown };
  origin: Origin = {};
  outgoingTrace?: string; // The trace context that the function passes on, instead of that of its origin.
  outbox?: Outbox; // The chunks that the function has written.
  ending?: { state: "completed" | "failed" | "cancelled"; error?: string }; // How it has ended.
  over = false; // The function has ended, or is blocked. Its operations now do nothing.
  /** The position and the time of the last outcome that was delivered. */
  position = 0;
  timeMs = 0;

  closing?: Closing; // Set when the function has ended, or has called `restart`.
  unread?: Unread;
  children?: Map<number, Pending<unknown>>; // The handles of the children that have no outcome.
  losers = 0; // The number of unsettled promises that have lost a race, and are not operations.
  readonly shields = new Shields();

  readonly #open = new Map<number, Open>();
  readonly #changes = new Map<string, boolean>();
  readonly #context = new AsyncResource("clusterd.workflow"); // `enterWith` in the function changes only this.
  #recorded?: Map<number, Recorded>;
  #settledRefs?: Set<number>; // The operations whose outcome the replay will deliver.
  #verdicts?: Map<unknown, Success>; // The last recorded one of each validation.
  #unrecorded: string[] = []; // Verdicts that wait for a free ref, which a replay has only at its end.
  #hasNewFields = false;
  #hasRefusedVerdict = false;
  #defaultRefs?: Set<number>;
  #issues?: Map<number, Issue>;
  #warnings?: Set<string>;
  #failures?: Failures;
  #hasNewDefaults = false;
  #hasNewEventWait = false; // The cluster has yet to search its log of events for one of the waits.
  #releaseBody?: () => void;
  #cancelComes = false;
  #cancelHasWaited = false;
  #stopRestart?: (error: unknown) => void;
  #answered = 0;
  #firstRef = 0;
  #nextRef = 0;
  readonly #draws = new Draws();
  #cancelled = false;
  readonly #retrying = new Retrying();
  #settled = 0;
  #endedBy = "";
  #strayed?: Error;
  #rejected?: true; // Stays set if the schema rejects the arguments, whatever a middleware makes of the error.

  constructor(
    readonly workflow: string,
    readonly instance: number,
    readonly code: WorkflowCode,
  ) {}

  get traceparent(): string | undefined {
    return this.outgoingTrace ?? this.origin.traceparent;
  }

  /** Whether a new run may start before it is recorded. It waits for new defaults, events and cancelled attempts. */
  mayStart(run: Run): boolean {
    const awaitsCluster = this.#hasNewDefaults || this.#hasNewEventWait || run.waitsForCall;
    return !this.isAnswered && !awaitsCluster && !this.#cancelComes && !run.isCleanUp;
  }

  /** Whether the body has yet to begin. The start then does not count as answered, so any worker takes it as new. */
  get holdsBody(): boolean {
    return this.#releaseBody !== undefined;
  }

  /** Delivers the outcomes that the function has not had yet, up to the position `until` or until `stops` says so. */
  deliver(outcomes: readonly Outcome[], until = Infinity, stops?: () => boolean): Promise<void> {
    return new Promise((done) => this.deliverThen(outcomes, until, done, stops));
  }

  /** The same with a callback. Promises are a large part of an activation's cost, because hooks run for each. */
  deliverThen(outcomes: readonly Outcome[], until: number, done: () => void, stops?: () => boolean): void {
    let index = 0;
    this.#hasNewDefaults &&= this.commands.length > 0;
    this.#hasNewEventWait &&= this.commands.length > 0;
    this.#cancelComes ||= outcomes.some(({ type, seq }) => type === "cancel" && seq <= until);
    this.#cancelHasWaited ||= outcomes.some((one) => one.type === "cancel" && one.since !== undefined);
    const resume = () => {
      while (index < outcomes.length && outcomes[index]!.seq <= this.position) index++;
      const outcome = outcomes[index];
      if (this.over) return this.closing?.refuse() ?? false;
      this.unread?.giveBack(this, false);
      if (this.#releaseBody) {
        if (!outcome || outcome.seq > until) return false;
        // The body begins before the next outcome, with the time, position and random values of the start.
        this.#retrying.resume();
        this.#releaseBody();
        this.#releaseBody = undefined;
        return true;
      }
      if (!this.#strayed && this.closing?.endIfDue()) return this.closing.refuse();
      if (this.#strayed) this.#fail(this.#strayed);
      else if (this.position > 0 && this.#open.size === 0 && !this.#stopRestart)
        this.#fail(new ClusterdError(NOT_DURABLE), false);
      if (this.over || !outcome || outcome.seq > until || stops?.()) return false;
      try {
        this.#receive(outcome);
      } catch (error) {
        this.block("error", describe(error).message); // A value cannot be rebuilt.
      }
      return true;
    };
    takeTurns(this, resume, () => {
      this.closing?.failIfUnseen((error) => this.#fail(error));
      if (!this.ending || this.#open.size === 0) return done();
      takeTurns(this, () => this.#unwind(), done);
    });
  }

  /** Like `deliver`, but compares with the recorded operations. The outcomes up to `answered` have had their effects. */
  async replay(journal: Journal, until = Infinity, stops?: () => boolean): Promise<void> {
    this.#recorded = journal.operations;
    this.#answered = journal.answered;
    this.#settledRefs = new Set();
    for (const outcome of journal.outcomes) {
      if (!("ref" in outcome)) continue;
      if (outcome.seq <= until) this.#settledRefs.add(outcome.ref);
      const recorded = journal.operations.get(outcome.ref);
      if (!recorded || !isOptional(recorded)) continue;
      (this.#defaultRefs ??= new Set()).add(outcome.ref);
      if (outcome.type !== "result") this.#hasRefusedVerdict = true;
      else (this.#verdicts ??= new Map()).set((Object(outcome.value) as Verdict).of, outcome);
    }
    // Rejections are reported at the end of a delivery, and those of the old outcomes must not be logged again.
    if (!this.isSilent) await this.deliver(journal.outcomes, Math.min(journal.answered, until));
    await this.deliver(journal.outcomes, until, stops);
  }

  /** Returns a new, silent execution of the same function. */
  fresh(): Execution {
    return Object.assign(new Execution(this.workflow, this.instance, this.code), {
      isSilent: true,
      origin: this.origin,
      onStall: this.onStall,
    });
  }

  /** Replays up to `since`, and goes on up to `until` regardless of the recorded operations. Returns what it issues then. */
  async rehearse(journal: Journal, since: number, until: number): Promise<Issue[]> {
    await this.replay(journal, since);
    [this.#recorded, this.#answered, this.#issues] = [undefined, 0, new Map()];
    await this.deliver(journal.outcomes, until);
    return [...this.#issues.values()];
  }

  /** Ends a replay. It is a mismatch if the function has not done everything that is recorded. */
  endReplay(): void {
    this.#skipChanges();
    for (const recorded of this.#recorded?.values() ?? []) {
      if (recorded.ref >= this.#nextRef && !isOptional(recorded)) this.#differ(recorded.ref);
      else if (recorded.cancelled && !this.over && this.#open.has(recorded.ref))
        this.#differ(recorded.ref, "still waits for it", ", which was then cancelled");
    }
    // The replay has removed the verdict of each signal that it has validated.
    for (const { seq, value } of this.#verdicts?.values() ?? [])
      if (seq <= this.position && (Object(value) as Verdict).error !== undefined)
        noteDifferences(this, "a signal", [{ text: IGNORED, fails: true }]);
    this.#recorded = this.#settledRefs = undefined;
  }

  /** The function of a run that is waiting for its outcome. */
  openRun(ref: number): Run | undefined {
    return this.#open.get(ref)?.run;
  }

  get awaited(): string[] {
    return [...this.#open.values()].map(label);
  }

  isOpen(ref: number): boolean {
    return !this.over && this.#open.has(ref);
  }

  block(reason: NonNullable<Execution["blocked"]>["reason"], message: string): void {
    this.blocked ??= { reason, message };
    this.over = true;
  }

  stall(message: string): void {
    this.block("stalled", message);
    this.onStall?.(message);
  }

  #differ(ref: number, code = this.#endedBy || notIssued(this.#open), more = ""): void {
    const recorded = this.#recorded?.get(ref);
    this.block(
      "mismatch",
      `operation ${ref - this.#firstRef + 1} of ${this.workflow} (ref ${ref}) is ` +
        `${recorded ? label(recorded) : "recorded"} in the journal${more}, but the code ${code}`,
    );
  }

  #receive(outcome: Outcome): void {
    this.position = outcome.seq;
    this.#recordVerdicts();
    if ("ref" in outcome && this.#defaultRefs?.has(outcome.ref)) {
      if (outcome.ref === this.#nextRef) this.#nextRef++;
      if (outcome.type === "failure") this.warn(LOST_VERDICT + outcome.error.message);
      return;
    }
    this.timeMs = outcome.time_ms;
    this.#draws.follow(outcome);
    this.#retrying.resume("ref" in outcome ? outcome.ref : -outcome.seq);
    if (outcome.type === "start") {
      this.#firstRef = this.#nextRef = outcome.first_ref;
      const args = unpack(outcome.args, outcome.args_types);
      void this.#context.runInAsyncScope(() => scopes.run({ player: this }, () => this.#main(args)));
    } else if (outcome.type === "cancel") {
      this.#cancelled = true;
      this.failures.cleanUpFrom = this.#nextRef;
      const reject = this.#stopRestart ?? this.closing?.reject;
      if (reject) this.#stopRestart = this.closing = undefined;
      else if (this.closing && this.closing.kind !== "fail" && this.shields.count === 0) this.#closeCancelled();
      reject?.(new CancelledError("the workflow was cancelled"));
      for (const name of outcome.interrupted ?? []) this.interrupted.push(name);
      for (const [ref, { op, name, position, branch }] of [...this.#open]) {
        const shield = holdBack(ancestry(branch), "the workflow was cancelled");
        if (shield) {
          this.shields.noteHolding(shield);
          continue;
        }
        if (isStep({ op }) && outcome.overtaken?.includes(ref)) this.interrupted.push(name);
        if (position > (outcome.since ?? Infinity) && op !== "sleep" && op !== "signal")
          this.log(`the cancellation stopped ${JSON.stringify(name)} before it began\n`);
        const issue = this.#issues?.get(ref);
        if (issue) issue.isCancelled = true;
        this.#cancel(ref, "the workflow was cancelled");
      }
    } else {
      const open = this.#open.get(outcome.ref);
      if (open && this.closing?.withholds(open, outcome)) return;
      this.#open.delete(outcome.ref);
      this.kept?.delete(outcome.ref);
      this.children?.delete(outcome.ref);
      if (open && isStep(open) && outcome.type === "failure" && outcome.error.cause === "timeout")
        this.interrupted.push(open.name);
      if (open?.op === "signal" && outcome.type === "result" && !this.isRepeating)
        for (const { traceparent } of outcome.entries ?? [outcome])
          for (const middleware of traceparent ? this.code.middleware : [])
            middleware[RECEIVED]?.(this, outcome.name ?? open.name, traceparent!);
      if (outcome.ref >= this.#nextRef) this.#differ(outcome.ref);
      else if (outcome.type === "result") open?.resolve(outcome);
      else open?.reject(this.failures.of(outcome, open, errorOf(open, outcome.error)));
    }
  }

  async #main(args: unknown): Promise<void> {
    try {
      const ctx = (this.ctx = new Context(this));
      const { body, schema, middleware } = this.code;
      const checked = async () => {
        this.#rejected = true;
        const valid = await this.validate(schema!, args, "arguments", "start");
        this.#rejected = undefined;
        // No run starts before a new verdict is recorded, and a late start is slow, so the whole body waits. A replay
        // does not wait, so nothing else of the function may be able to issue an operation meanwhile.
        if (this.#hasNewDefaults && this.mayHoldBody && middleware.every(leavesBodyAlone))
          await new Promise<void>((release) => (this.#releaseBody = release));
        return body(ctx, valid as never);
      };
      const result = await through(middleware, "workflow", ctx, schema ? checked : () => body(ctx, args as never));
      if (!this.#isAlive()) return;
      if (this.own) this.own.result = result;
      const members = membersOf("value", pack(result, "the workflow's result"));
      const end = () => this.#end(`{"op":"return",${members}}`, "returns", { state: "completed" });
      // It may return without awaiting its restart.
      (this.closing ??= new Closing(this, this.#open, "return", end)).reject = undefined;
    } catch (error) {
      if (!this.#isAlive()) return;
      if (this.#cancelled && error instanceof CancelledError) return this.#closeCancelled();
      const { handlers } = this.#retrying.members(error, () => undefined);
      this.closing = new Closing(this, this.#open, "fail", () => this.#fail(error), handlers);
    }
  }

  /** Lets the tasks that the function leaves behind reach their clean-up, so that its steps are reported. */
  #unwind(): boolean {
    const left = [...this.#open.values()];
    this.#open.clear();
    for (const open of left) open.reject(new CancelledError("the function has ended"));
    return left.length > 0;
  }

  #closeCancelled(): void {
    const end = () => this.#end('{"op":"cancelled"}', "ends as cancelled", { state: "cancelled" });
    this.closing = new Closing(this, this.#open, "cancelled", end);
  }

  #end(text: string, description: string, ending?: Execution["ending"], extras?: string): void {
    if (this.over) return;
    if (ending?.state !== "failed") this.unread?.giveBack(this, true);
    // A wait may have taken a message that the function has not had. It goes back to the front of its queue.
    for (const [ref, { op }] of ending?.state === "failed" ? [] : [...this.#open].reverse())
      if (op === "signal") this.commands.push({ text: `{"op":"cancel","ref":${ref}}` });
    for (const open of this.#open.values()) {
      if (isStep(open))
        this.warn(`the function ended without waiting for the step ${open.name}, which is therefore cancelled`);
    }
    this.over = true;
    this.#endedBy = description;
    this.ending = ending;
    this.commands.push({ text, extras });
  }

  /**
   * Validates the arguments, or the signal of the wait `of`, and records the verdict. A replay gets the recorded one, but
   * also runs the schema and awaits it once, because the order of microtasks decides that of recorded operations.
   */
  async validate<T>(
    schema: Schema<unknown, T>,
    value: unknown,
    what: string,
    of: Verdict["of"],
    strict = false,
  ): Promise<T> {
    const given = outline(value); // A validator may fill in the object that it is given.
    let output: unknown;
    let failure: { error: unknown } | undefined;
    let issues: readonly object[] = [];
    try {
      const result = await schema["~standard"].validate(value);
      issues = result.issues ?? [];
      if (result.issues) throw new TypeError(describeIssues(what, result.issues));
      output = result.value;
    } catch (error) {
      failure = { error };
    }
    const isAlive = this.#isAlive();
    const recorded = isAlive ? this.#verdicts?.get(of) : undefined;
    const isStrict = strict || (this.doubts && of === "start");
    const mustFit = this.trial ? (Object(recorded?.value) as Verdict).error === undefined : isStrict && !recorded;
    if (failure && isAlive && mustFit) this.block("error", describe(failure.error).message);
    let paths: Set<string> | undefined;
    const probe = (without?: string) => scopes.run({ player: this, isProbe: true }, pathsRead, schema, given, without);
    const read = () => (paths ??= probe());
    const fields = () => fieldsOf(read());
    const accepted = (kept: unknown, isNew = false) => {
      const output = isUnchanged(given, kept) ? undefined : toPart(kept, isNew);
      this.#record(() => ({ of, fields: fields(), output }));
    };
    if (!recorded) {
      // A journal without a record gets one only for a value that the schema changes. Invalid arguments need none: they
      // fail the instance, and a retry asks the schema again.
      const isNew = isAlive && !this.isAnswered;
      const renamed = isAlive ? renamedMember(given, output, given, this.trial ? undefined : read) : undefined;
      if (renamed && this.doubts) this.doubts.push(`the schema of ${what} ${renamed}`);
      else noteRenamed(this, what, renamed);
      if (isAlive && of === "start" && this.trial?.keepsFields) noteUnknown(this, what, given, output, read);
      try {
        if (!failure && (isNew || (isAlive && !isUnchanged(given, output)))) accepted(output, isNew);
      } catch (error) {
        failure = { error };
      }
      if (!failure) return output as T;
      const { error } = failure;
      if (isNew && of !== "start") this.#record(() => ({ of, error: sendableText(describe(error).message, 4000) }));
      throw error;
    }
    if (recorded.ref === this.#nextRef) this.#nextRef++;
    if (of !== "start") this.#verdicts?.delete(of);
    try {
      const verdict = unpackExact(recorded.value) as Verdict;
      if (verdict.error !== undefined) throw new TypeError(verdict.error);
      const kept = verdict.output ? fromPart(verdict.output, output) : outline(given);
      if (isUnchanged(kept, output)) return kept as T;
      const hasOtherFields = verdict.fields !== fields();
      reportChange(this, { what, given, kept, output, issues, failure, read, probe }, hasOtherFields);
      if (hasOtherFields && !failure && addNewMembers(kept, output)) {
        this.#hasNewFields = true;
        accepted(kept);
      }
      return kept as T;
    } catch (error) {
      if (error instanceof ConversionError) this.block("error", error.message);
      throw error;
    }
  }

  #record(verdict: () => Verdict): void {
    // Every refusal would cause another replay. If a refusal is the only operation, the body has been waiting for it.
    if (this.#hasRefusedVerdict && (this.isAnswered || this.#recorded?.size === 1)) return;
    try {
      this.#unrecorded.push(packExact(verdict(), "the output of a schema"));
    } catch (error) {
      this.warn(LOST_VERDICT + describe(error).message);
    }
    this.#recordVerdicts();
  }

  #recordVerdicts(): void {
    if (this.#unrecorded.length === 0 || this.isAnswered) return;
    this.#skipChanges();
    if (this.#recorded?.has(this.#nextRef)) return;
    for (const { op, name } of this.#hasNewFields ? this.#open.values() : [])
      if (op === "run")
        this.warn(`the step ${name} began before the default of a new field was recorded, and may have got another`);
    for (const text of this.#unrecorded.splice(0)) {
      const ref = this.#nextRef++;
      this.commands.push({ text: `{"op":"run","ref":${ref},"name":"${DEFAULTS}","output":${text}}` });
      (this.#defaultRefs ??= new Set()).add(ref);
    }
    [this.#hasNewDefaults, this.#hasNewFields] = [true, false];
  }

  isNewWarning(text: string): boolean {
    const warnings = (this.#warnings ??= new Set());
    return !warnings.has(text) && warnings.size < WARNINGS_MAX && Boolean(warnings.add(text));
  }

  /** Adds a warning to the log, unless it has been given, in this execution or before the replay. */
  readonly warn = (message: string, isOld = this.isAnswered): void => {
    if (this.isNewWarning(message) && !isOld) this.logged += `warning: ${sendableText(message, 16000)}\n`;
  };

  noteRejection(promise: Promise<unknown>, error: unknown): void {
    this.failures.note(promise, error);
  }

  /** A write among the answered outcomes is sent: release 0.10 has done so, and its instances must replay. */
  noteRequest(writes: boolean): void {
    if (writes && (!this.isAnswered || this.blocked || this.trial || this.doubts || this.own)) {
      this.block("mismatch", clientWrite());
      throw new ClusterdError(this.blocked!.message);
    }
    this.warn("the function uses a Client outside ctx.run(), so every replay repeats the request");
  }

  get failures(): Failures {
    return (this.#failures ??= new Failures(this.warn));
  }

  get hasFailures(): boolean {
    return this.#failures !== undefined;
  }

  wasCancelled(ref: number): boolean {
    return Boolean(this.#recorded?.get(ref)?.cancelled);
  }

  isRecordedNext({ op, name }: NewOperation): boolean {
    const next = this.#recorded?.get(this.#nextRef);
    return next?.op === op && next.name === name;
  }

  /** Fails the instance, whatever the function catches. */
  abort(error: Error): void {
    if (this.#isAlive()) this.#fail(error);
  }

  #fail(thrown: unknown, hasStack = true): void {
    if (this.own && !this.over) this.own.error = thrown;
    const { type, message, traceback, extras } = describe(thrown);
    const error = thrown instanceof StepError ? sendableText(thrown.summary, 4000) : message;
    if ((this.trial || this.doubts) && this.isAnswered)
      return this.block("error", `the function throws ${type}: ${error}`);
    const retry = this.#retrying.members(thrown, (one) => this.#failures?.sourceOf(one), this.unread?.refs());
    const caught = retry.failures.length === 0 ? this.#failures?.caughtBefore(thrown, this.#settled) : undefined;
    const command = { op: "fail", error, type, traceback: hasStack ? traceback : "", settled: this.#settled };
    this.#end(
      JSON.stringify({ ...command, ...retry, caught, rejected: this.#rejected }),
      `throws ${type}: ${error}`,
      { state: "failed", error },
      extras,
    );
  }

  /** False if the function is over, or has been resumed by something other than an outcome. It then gets no effect. */
  #isAlive(): boolean {
    if (this.over || this.#strayed || scopes.getStore()?.isProbe) return false;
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

  /** Whether this code has run before, or runs only to be compared. */
  get isRepeating(): boolean {
    return this.isAnswered || this.isSilent || Boolean(this.blocked);
  }

  get isAnswered(): boolean {
    return this.position <= this.#answered;
  }

  /** Moves past the optional entries at the next ref. With a name, it stops after that `changed`. */
  #skipChanges(name?: string): void {
    const skipped: string[] = [];
    for (;;) {
      const next = this.#recorded?.get(this.#nextRef + skipped.length);
      if (!next || !isOptional(next)) break;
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
  issue(open: NewOperation, members: string, run?: Run): number {
    const [branch, position] = [scopes.getStore(), this.position];
    const hasEnded = (this.closing && !this.closing.admits(open, branch)) || this.#endedBy;
    if (hasEnded && (isStep(open) || isMessage(open)) && currentPlayer() === this)
      this.warn(
        `the step ${open.name} does not run, because the function has already ended; await the task that calls it`,
      );
    if (!this.#mayAct() || hasEnded) return 0;
    if (this.#recorded) this.#skipChanges();
    const { op, name, instance, isDetached, resolve, reject } = open;
    const ref = this.#nextRef++;
    const recorded = this.#recorded?.get(ref);
    const draws = this.#draws.takeLast();
    const isOther = recorded && (recorded.op !== op || recorded.name !== name || !recorded.batch_max !== !open.isBatch);
    const difference = isOther ? `issues ${label(open)}` : recorded && this.trial?.difference(recorded, members, draws);
    const isMarked = this.identity !== undefined && (isStep(open) || isMessage(open) || ref === this.#firstRef);
    const mark = isMarked ? markOf(this.identity!, run?.args) : undefined;
    const other = !difference && recorded && mark && differenceFrom(recorded, mark, members);
    if (difference || other) {
      this.#differ(ref, `${difference ?? other} ${sourceLine()}${other ? OTHER_ARGUMENTS : ""}`);
      return 0;
    }
    this.#open.set(ref, { op, name, instance, isDetached, resolve, reject, run, branch, position });
    this.closing?.note(ref, this.#open.get(ref)!);
    this.#issues?.set(ref, { op, name, position, isCancelled: false });
    this.#settled = Math.ceil(this.position);
    this.#retrying.issued(ref);
    // The clean-up of a race's loser must not overtake the attempts that were cancelled with it.
    const isCleanUp = isStep(open) && ancestry(branch).some((one) => one.cancellation && !one.isShield);
    const trace = isMessage(open) && this.outgoingTrace ? `,"traceparent":"${this.outgoingTrace}"` : "";
    const extras = (isCleanUp ? ',"cleanup":true' : trace) + (draws > 0 ? `,"draws":${draws}` : "");
    if (!recorded) this.commands.push({ text: `{"op":"${op}","ref":${ref}${members}}`, extras, run, ref, mark });
    this.#hasNewEventWait ||= !recorded && op === "signal" && name.startsWith(SIGNAL_PREFIX);
    if (!run) return ref;
    run.isCleanUp = isCleanUp;
    run.ref = ref;
    if (!recorded?.cancelled && !this.#settledRefs?.has(ref)) this.onRun?.(run, !recorded);
    run.isAtCall = false;
    return ref;
  }

  /** Cancels an operation for the function itself. */
  cancel(ref: number, message: string): void {
    const open = this.#open.get(ref);
    if (open && isStep(open)) this.interrupted.push(open.name);
    this.unread?.abandon(ref);
    this.#cancel(ref, message);
  }

  #cancel(ref: number, message: string): void {
    const open = this.#open.get(ref);
    if (!open || !this.#isAlive()) return;
    this.#open.delete(ref);
    this.#retrying.cancelled(ref);
    if (open.run) this.cancelledRuns.push(ref);
    if (!this.wasCancelled(ref)) this.commands.push({ text: `{"op":"cancel","ref":${ref}}` });
    open.reject(new CancelledError(message));
  }

  cancelBranch(branch: Scope, message: string): void {
    branch.cancellation = message;
    for (const [ref, open] of this.#open) {
      const around = ancestry(open.branch);
      const depth = around.indexOf(branch);
      if (depth >= 0 && !holdBack(around.slice(0, depth), message)) this.cancel(ref, message);
    }
  }

  changed(name: string, encodedName: string): boolean {
    if (!this.#mayAct()) return true;
    if (!this.#changes.has(name)) this.#skipChanges(name);
    if (!this.#changes.has(name)) {
      const isNew = !this.isAnswered && !this.#recorded?.has(this.#nextRef);
      this.#changes.set(name, isNew);
      if (isNew) this.commands.push({ text: `{"op":"changed","ref":${this.#nextRef++},"name":${encodedName}}` });
    }
    return this.#changes.get(name)!;
  }

  /**
   * Whether a value that would arrive changed is refused. Release 0.10 has sent such values, so until the journal has
   * the first refusal, an operation that it has next was accepted.
   */
  refuses(operation?: { op: string; name: string }): boolean {
    if (this.changed(REFUSED, `"${REFUSED}"`)) return true;
    let ref = this.#nextRef;
    while (this.#recorded?.has(ref) && isOptional(this.#recorded.get(ref)!)) ref++;
    const next = this.#recorded?.get(ref);
    return operation ? next?.op !== operation.op || next.name !== operation.name : !this.isAnswered;
  }

  /** Issues a command that is not an operation, and that a replay does not repeat. */
  tell(op: string, members: string): void {
    if (this.#mayAct() && !this.isAnswered) this.commands.push({ text: `{"op":"${op}"${members}}` });
  }

  write(stream: string, text: string): void {
    if (!this.#isAlive()) return;
    const outbox = (this.outbox ??= new Outbox());
    const seq = Math.ceil(this.position);
    if (this.isRepeating) outbox.count(seq);
    else outbox.write(stream, text, seq);
  }

  log(line: string): void {
    if (scopes.getStore()?.isProbe) return;
    if (!this.over && !this.isAnswered && this.logged.length < 1 << 20) this.logged += line;
  }

  /** Calls `reject` instead if a result has overtaken a cancellation, which the function is about to get. */
  restart(members: string, reject: (error: unknown) => void): void {
    if (!this.#mayAct() || this.closing) return;
    if (this.#cancelHasWaited && !this.#cancelled) return void (this.#stopRestart = reject);
    const end = () => this.#end(`{"op":"restart"${members}}`, "restarts");
    (this.closing = new Closing(this, this.#open, "restart", end)).reject = reject;
  }

  /** 32 random bytes. */
  draw(): Buffer {
    if (!this.#isAlive() && scopes.getStore()?.isProbe) return Buffer.alloc(32);
    return this.#draws.next();
  }
}

// Serves the calls of a worker: steps, and the activations and runs of workflow functions. It keeps suspended functions in
// a bounded cache, and replays the journal of any other. Dropping one from the cache only leaves its promises pending.
import { AsyncResource } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { crc32 } from "node:zlib";
import { Attempt, failed, finishWith, resultMembers, startStep } from "../calls.js";
import type { Assignment, Finish, Release, Result, Slots } from "../calls.js";
import type { Client } from "../client.js";
import { describe, UnreadableValueError } from "../errors.js";
import { ENDED } from "../middleware.js";
import { Outbox } from "../outbox.js";
import { printDetail } from "../output.js";
import type { Poller } from "../poller.js";
import { blocked, serveCoded, undecodable } from "../sealing.js";
import { clearTimeout, queueMicrotask, setTimeout } from "../timers.js";
import { HttpUplink } from "../uplink.js";
import type { Functions } from "../worker.js";
import { ANSWER_COMMANDS, extend, replay, takeAnswer } from "./answer.js";
import { delayedCancel, placeCancel } from "./cancellation.js";
import { checks } from "./checks.js";
import { Comparison } from "./comparison.js";
import { Execution } from "./execution.js";
import { codeIdentity } from "./identity.js";
import { readJournal, type Journal, type Outcome } from "./journal.js";
import { addCommands, letClockAdvance } from "./marks.js";
import type { Command } from "./operations.js";
import { Replayer, type Source } from "./replayer.js";
import type { Run } from "./run.js";
import { hasTimeLeft } from "./turns.js";

const QUICK_MS = 20; // The result of a run that ends within this time travels with its command.
const KEPT_CHARACTERS_MIN = 32; // The node sends a shorter result back, which costs no more than keeping it.
const ADOPTION_MS = 30000;
const REPLAYER_MS = 30000; // How long an unused replayer keeps its journal.
const STALLED_MAX = 1000;
const CHECKED_OPERATIONS = process.env.CLUSTERD_DEV === "1" ? checks.runsMax : 0; // Under `clusterctl dev`.

interface Activation {
  after: number;
  until: number;
  token?: string;
  entries?: Outcome[];
  /** Set if the cluster only asks whether this code could continue the instance. */
  check?: boolean;
  /** Set in a trial after a retry or a forced move. */
  forced?: boolean;
  retried?: number;
  version?: number;
  /** Set in a first activation if the cluster records marks. */
  marks?: boolean;
  /** Set if the free slots are for calls that wait in the cluster. */
  queue_runs?: boolean;
}

// The records of a call are classes. V8 may decide to create all objects of a literal in the old generation, from where
// they would keep every finished function alive until a full collection.

/** An activation that this worker is serving. */
class Serving {
  released = false;
  /** The chunks of the function. */
  outbox?: Outbox;
  /** The function, if the answer ends its instance. */
  ended?: Execution;
  /** The runs that have begun for it, by ref. */
  readonly begun = new Map<number, Early>();

  constructor(
    readonly assignment: Assignment,
    readonly until: number,
    readonly finish: Finish,
  ) {}
}

class Cached {
  constructor(
    /** Unset when it leaves the cache, whose outgrown tables would carry the function into the old generation. */
    public execution: Execution | undefined,
    public token: string | undefined,
    readonly until: number,
  ) {}
}

/** A first attempt that began before its command was recorded, and whose call has not arrived. */
class Early {
  readonly result: Result | Promise<Result>;
  ended?: Result;
  expiry?: NodeJS.Timeout;

  constructor(
    readonly attempt: Attempt,
    result: Result | Promise<Result>,
  ) {
    this.result = result instanceof Promise ? result.then((ended) => (this.ended = ended)) : (this.ended = result);
  }
}

function unreadable(error: unknown): string {
  if (error instanceof UnreadableValueError) return undecodable(error.message);
  return blocked("error", `the worker cannot read the journal: ${describe(error).message}`);
}

/** Whether the answer can have its result. That of a run with chunks has to follow them, and they need its call. */
function isComplete({ ended, attempt }: Early): boolean {
  return ended !== undefined && !attempt.outbox.isUsed;
}

/** Waits for the results of these runs, but only for a moment, and not while a chunk waits to be sent. */
function quickly(begun: Early[]): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, QUICK_MS);
    const stop = () => (clearTimeout(timer), resolve());
    for (const { attempt } of begun) {
      if (attempt.outbox.isUsed) stop();
      attempt.outbox.onWrite = stop;
    }
    void Promise.all(begun.map(({ result }) => result)).then(stop);
  });
}

/** Puts the results that the worker has kept into their outcomes. Returns whether the outcomes are then complete. */
function addKept({ kept, position }: Execution, outcomes: Outcome[], until: number): boolean {
  for (const outcome of outcomes) {
    if (outcome.type !== "result" || !outcome.kept || outcome.seq <= position || outcome.seq > until) continue;
    if (!kept?.has(outcome.ref)) return false;
    outcome.keptText = kept.get(outcome.ref);
  }
  return true;
}

function reportEnd({ code, workflow, instance, origin, ending }: Execution): void {
  for (const middleware of code.middleware) middleware[ENDED]?.({ workflow, instance, ...origin, ...ending! });
}

export class Host {
  readonly #cache = new Map<number, Cached>(); // The least recently used comes first.
  readonly #early = new Map<string, Early>(); // By "instance/ref".
  readonly #replayers = new Map<number, { replayer: Replayer; expiry: NodeJS.Timeout }>();
  readonly #abandoned = new Map<number, Promise<void>>(); // The end of cancelled attempts that never got their call.
  readonly #stalled = new Map<number, string>(); // The same code would hold up the worker again.
  readonly #tokenPrefix = randomUUID().slice(-12);
  readonly #context = new AsyncResource("clusterd.host");
  readonly #uplink: HttpUplink;
  readonly #code = codeIdentity();
  #answers = 0;

  constructor(
    private readonly functions: Functions,
    private readonly cacheSize: number,
    private readonly slots: Slots,
    private readonly client: Client,
    private readonly session: Poller,
  ) {
    this.#uplink = new HttpUplink(session, client.transport.coder);
    slots.onFreed = () => session.offerAgain();
  }

  /** The number of calls that it can run at a time now. */
  concurrency(): number {
    this.slots.admit();
    return this.slots.offered;
  }

  /** Whether the cluster is about to send the call of a run that this worker has started. */
  get expectsCalls(): boolean {
    return this.#early.size > 0;
  }

  /** Whether one of those runs has neither ended nor timed out. */
  get isBusy(): boolean {
    return [...this.#early.values()].some(({ ended }) => ended === undefined);
  }

  close(): void {
    for (const { attempt } of this.#early.values()) this.#abandon(attempt.instance, attempt.ref);
    this.#replayers.clear();
    this.#cache.clear();
  }

  /** A poll inherits the async context of the step that caused it. Every call starts from that of the worker instead. */
  start(assignment: Assignment, finish: Finish): Release {
    const start = (finish: Finish) => this.#context.runInAsyncScope(this.#start, this, assignment, finish);
    const isFunction = this.functions.workflows.has(assignment.process);
    if (!isFunction && !this.functions.settings.has(assignment.process)) return start(finish); // Of a .flow file.
    return serveCoded(this.client.transport.coder, assignment, isFunction, start, finish);
  }

  #start(assignment: Assignment, finish: Finish): Release {
    const { call, instance, process, input, timeout_ms } = assignment;
    const { workflows, handlers, settings } = this.functions;
    if (!workflows.has(process)) {
      const attempt = new Attempt(assignment, this.client, (text) => this.session.log(call, text));
      attempt.outbox.connect(this.#uplink, call);
      const options = { plain: !settings.has(process), timeoutMs: timeout_ms || undefined };
      return finishWith(attempt, startStep(handlers, this.slots, attempt, assignment, options), finish);
    }
    const { activation } = input as { activation?: Activation };
    if (!activation) return this.#startRun(assignment, finish);
    const serving = new Serving(assignment, activation.until, finish);
    const stalled = this.#stalled.get(instance);
    if (stalled) finish(blocked("stalled", stalled));
    else if (activation.check) void this.#try(assignment, activation).catch(unreadable).then(finish);
    else this.#catchUp(serving, activation);
    return (isTaken) => {
      serving.released = true;
      serving.outbox?.refuse({ reason: "stale", message: "the activation was cancelled" });
      if (isTaken && serving.ended) reportEnd(serving.ended);
      for (const [ref, early] of this.#early.size > 0 ? serving.begun : []) {
        clearTimeout(early.expiry);
        if (this.#early.has(`${instance}/${ref}`))
          early.expiry = setTimeout(() => this.#abandon(instance, ref), ADOPTION_MS);
      }
    };
  }

  #newExecution({ process, instance, traceparent, started_ms }: Assignment): Execution {
    const execution = new Execution(process, instance, this.functions.workflows.get(process)!);
    execution.origin = { traceparent, started_ms };
    if (this.client.transport.coder.codec) execution.outbox = new Outbox(this.client.transport.coder);
    // The cluster may have sent the next activation already, if it has given up this one meanwhile.
    execution.onStall = (message) => {
      if (this.#stalled.size >= STALLED_MAX) this.#stalled.clear();
      this.#stalled.set(instance, message);
    };
    return execution;
  }

  #read({ call }: Assignment, after = 0): Promise<Journal> {
    const query = { worker: this.session.worker, call };
    return readJournal(this.session.read, this.client.transport.coder, "/v1/workers/journal", query, after);
  }

  /** Reads the outcomes that a cached function lacks. Placing a delayed cancellation takes the whole journal. */
  async #readNew(assignment: Assignment, execution: Execution, after: number): Promise<Journal> {
    const part = await this.#read(assignment, after);
    return delayedCancel(part.outcomes) ? placeCancel(execution, await this.#read(assignment)) : part;
  }

  #drop(instance: number): void {
    const cached = this.#cache.get(instance);
    if (cached) cached.execution = undefined;
    this.#cache.delete(instance);
  }

  #keep(execution: Execution, token: string, until: number): void {
    this.#drop(execution.instance);
    const unsent = execution.commands.length > 0;
    if (execution.over && !unsent) return;
    this.#cache.set(execution.instance, new Cached(execution, token, until));
    const size = Math.max(this.cacheSize, unsent ? 1 : 0); // A function with unsent commands is needed again at once.
    while (this.#cache.size > size) this.#drop(this.#cache.keys().next().value!);
  }

  // --- activations

  /** Replays an instance of another build without any effect, and returns the answer. */
  async #try(assignment: Assignment, { after, until, forced = false }: Activation): Promise<string> {
    const execution = this.#newExecution(assignment).fresh();
    const journal = { ...(await this.#read(assignment)), answered: after };
    execution.trial = new Comparison(journal, forced);
    const { blocked: why } = await replay(execution, journal, until);
    return why ? blocked(why.reason, why.message) : '{"token":"trial","commands":[]}';
  }

  /** A fork has the marks of its origin, but another id, which an argument may contain. */
  #identify(execution: Execution, hasMarks: boolean): void {
    const isCompared = (execution.hasMarks = hasMarks) || CHECKED_OPERATIONS > 0;
    execution.identity = isCompared ? crc32(String(execution.instance), this.#code).toString(16) : undefined;
  }

  /** Gives the function its outcomes, and then goes on with #activate. */
  #catchUp(serving: Serving, { after, until, token, entries, retried, marks, version }: Activation): void {
    const { assignment } = serving;
    const cached = this.#cache.get(assignment.instance);
    const known = token && cached?.token === token ? cached : undefined;
    const execution = known?.execution ?? this.#newExecution(assignment);
    execution.origin.retried = retried;
    execution.origin.clusterVersion = version ?? 0;
    execution.mayHoldBody = true;
    if (assignment.isPlain) for (const entry of entries ?? []) if (entry.type === "result") entry.isPlain = true;
    if (!known) this.#identify(execution, Boolean(marks));
    const goOn = () => this.#activate(serving, execution);
    const activate = () => {
      const last = CHECKED_OPERATIONS ? execution.commands.findLast(({ mark }) => mark) : undefined;
      if (!last || last.ref! > CHECKED_OPERATIONS || execution.blocked) return goOn();
      this.#checkArguments(assignment, execution, after, until).then(goOn, (error) =>
        serving.finish(unreadable(error)),
      );
    };
    execution.onRun = (run, isNew) => {
      const mayStart =
        isNew && execution.mayStart(run) && (execution.commands.length <= ANSWER_COMMANDS || hasTimeLeft());
      if (isNew && !(mayStart && this.#beginOnce(serving, run))) run.keepVariables();
    };
    if (known) known.token = undefined; // If this answer is not recorded, the function is ahead of the journal.
    // After an answer with more commands to follow, the function has had some or all of these outcomes.
    if (known && (execution.over || known.until >= until)) return queueMicrotask(activate);
    const fits = entries && (known ? addKept(execution, entries, until) : !token && entries[0]?.type === "start");
    if (fits && !delayedCancel(entries)) return execution.deliverThen(entries, until, activate);
    const caughtUp: Promise<unknown> = known
      ? this.#readNew(assignment, execution, known.until).then(({ outcomes }) => execution.deliver(outcomes, until))
      : this.#read(assignment).then((journal) => {
          const recorded = [...journal.operations.values()];
          if (recorded.length > 0)
            this.#identify(
              execution,
              recorded.some((one) => "mark" in one),
            );
          return replay(execution, { ...journal, answered: after }, until);
        });
    caughtUp.then(activate, (error) => serving.finish(unreadable(error)));
  }

  /** Replays a copy as if the new commands had been recorded, and blocks the function if the copy differs. */
  async #checkArguments(assignment: Assignment, first: Execution, answered: number, until: number): Promise<void> {
    const journal = { ...(await this.#read(assignment)), answered };
    addCommands(journal, first.commands);
    letClockAdvance();
    const { blocked: why } = await replay(Object.assign(first.fresh(), { identity: first.identity }), journal, until);
    if (why) first.block(why.reason, why.message);
  }

  #activate(serving: Serving, execution: Execution): void {
    const { assignment } = serving;
    const { instance } = assignment;
    execution.onRun = undefined;
    if (execution.blocked) return this.#block(serving, execution.blocked.reason, execution.blocked.message);
    if (serving.released) return;
    if (execution.outbox?.batches.length)
      (serving.outbox = execution.outbox.split()).connect(this.#uplink, assignment.call);
    if (execution.logged) this.session.log(assignment.call, execution.logged);
    execution.logged = "";
    for (const ref of execution.cancelledRuns.splice(0)) this.#abandon(instance, ref);
    if (execution.over) this.#forget(instance);
    const running = [...serving.begun.values()].filter((one) => !isComplete(one) && execution.isOpen(one.attempt.ref));
    const { outbox } = serving;
    const answer = () => {
      if (outbox?.refusal && outbox.refusal.reason !== "stale") this.#block(serving, "error", outbox.refusal.message);
      else this.#answer(serving, execution);
    };
    const afterChunks = outbox ? () => outbox.whenStored(answer) : answer;
    if (running.length === 0) afterChunks();
    else void quickly(running).then(afterChunks);
  }

  #block({ assignment: { instance }, begun, finish }: Serving, reason: string, message: string): void {
    this.#drop(instance);
    for (const ref of begun.keys()) this.#abandon(instance, ref);
    // The microtasks of these attempts were discarded with those of the function.
    if (reason === "stalled") for (const { attempt } of begun.values()) attempt.giveUp();
    else printDetail(`workflow ${instance} waits for other code`, message);
    finish(blocked(reason, message));
  }

  #answer(serving: Serving, execution: Execution): void {
    for (const command of execution.commands) {
      const early = command.run && serving.begun.get(command.run.ref);
      if (early && isComplete(early)) this.#report(serving, execution, command, early);
      else if (early && execution.isOpen(early.attempt.ref)) extend(command, '"started":true');
    }
    const token = `${this.#tokenPrefix}-${++this.#answers}`;
    const answer = takeAnswer(execution, token);
    if (execution.ending && execution.commands.length === 0) serving.ended = execution;
    if (!serving.released) this.#keep(execution, token, serving.until);
    serving.finish(answer);
  }

  #beginOnce({ assignment, begun, released }: Serving, run: Run): boolean {
    const { instance, attempt } = assignment;
    if (released) return false;
    // It has begun already if an earlier answer was not recorded. It may also have crashed the worker of an earlier
    // attempt, and recording it first lets its retries limit that.
    const mayBegin = attempt === 1 && !(assignment.input as { activation: Activation }).activation.queue_runs;
    const early = this.#early.get(`${instance}/${run.ref}`) ?? (mayBegin && this.#begin(assignment, run));
    if (!early) return false;
    clearTimeout(early.expiry);
    begun.set(run.ref, early);
    return true;
  }

  /** Puts the result of a run into its command. */
  #report({ assignment }: Serving, execution: Execution, command: Command, { attempt, ended }: Early): void {
    this.#takeEarly(attempt.instance, attempt.ref);
    attempt.logTo((text) => this.session.log(assignment.call, text, attempt.ref));
    const keeps = typeof ended === "string" && ended.length >= KEPT_CHARACTERS_MIN;
    if (keeps) (execution.kept ??= new Map()).set(attempt.ref, ended);
    extend(command, (keeps ? '"kept":true,' : "") + resultMembers(ended!));
  }

  // --- runs

  #begin({ instance, traceparent, started_ms, lineage }: Assignment, run: Run): Early | undefined {
    if (!this.slots.hasFree || this.session.stopping) return undefined;
    const place = { process: run.name, instance, ref: run.ref, attempt: 1, traceparent, started_ms, lineage };
    const attempt = new Attempt(place, this.client);
    const early = new Early(attempt, this.slots.run(attempt, run));
    if (!isComplete(early)) this.#early.set(`${instance}/${run.ref}`, early);
    return early;
  }

  #takeEarly(instance: number, ref: number): Early | undefined {
    const early = this.#early.size > 0 ? this.#early.get(`${instance}/${ref}`) : undefined;
    if (early) this.#early.delete(`${instance}/${ref}`);
    clearTimeout(early?.expiry);
    return early;
  }

  #abandon(instance: number, ref: number): void {
    const early = this.#takeEarly(instance, ref);
    if (!early) return;
    early.attempt.cancel();
    const ended = Promise.all([this.#abandoned.get(instance), early.result]).then(() => {
      if (this.#abandoned.get(instance) === ended) this.#abandoned.delete(instance);
    });
    this.#abandoned.set(instance, ended);
  }

  /** Gives up what it keeps for the runs of a function that is over. */
  #forget(instance: number): void {
    for (const { attempt } of this.#early.values())
      if (attempt.instance === instance) this.#abandon(instance, attempt.ref);
    clearTimeout(this.#replayers.get(instance)?.expiry);
    this.#replayers.delete(instance);
  }

  #startRun(assignment: Assignment, finish: Finish): Release {
    const { instance, call, ref, input } = assignment;
    const { name } = (input as { run: { name: string } }).run;
    const early = this.#takeEarly(instance, ref);
    const attempt = early?.attempt ?? new Attempt({ ...assignment, process: name }, this.client);
    const source = { replayer: () => this.#replayer(assignment), read: () => this.#read(assignment) };
    attempt.logTo((text) => this.session.log(call, text));
    attempt.connect(this.#uplink, call, source);
    return finishWith(attempt, early?.result ?? this.#runRecorded(attempt, source), finish);
  }

  async #runRecorded(attempt: Attempt, source: Source): Promise<Result> {
    const { instance, ref, process: name } = attempt;
    const stalled = this.#stalled.get(instance);
    if (stalled) return failed(stalled, true, "Mismatch");
    let run = this.#cache.get(instance)?.execution?.openRun(ref);
    try {
      if (run?.name !== name) run = await source.replayer().find(source, ref, name);
    } catch (error) {
      return failed(describe(error).message, true, "Mismatch");
    }
    if (run.isCleanUp) await this.#abandoned.get(instance);
    return this.slots.run(attempt, run);
  }

  #replayer(assignment: Assignment): Replayer {
    const { instance } = assignment;
    const kept = this.#replayers.get(instance) ?? {
      replayer: new Replayer(() => this.#newExecution(assignment).fresh(), this.#context),
      expiry: setTimeout(() => this.#replayers.delete(instance), REPLAYER_MS).unref(),
    };
    kept.expiry.refresh();
    this.#replayers.set(instance, kept);
    return kept.replayer;
  }
}

// What a cluster does for one instance, in memory: it keeps the journal and carries out the function's commands.
import { AsyncResource } from "node:async_hooks";
import { isDeepStrictEqual } from "node:util";
import { Attempt, recordedTraceback, type Result, type Work } from "../calls.js";
import { replay, textOf } from "../code/answer.js";
import { delayedCancel, placeCancel } from "../code/cancellation.js";
import { checks } from "../code/checks.js";
import { Execution } from "../code/execution.js";
import { toJournal, type Failure, type Journal, type Outcome, type Recorded } from "../code/journal.js";
import { addCommands, asRecorded, letClockAdvance } from "../code/marks.js";
import { Replayer } from "../code/replayer.js";
import type { Run } from "../code/run.js";
import type { WorkflowCode } from "../definitions.js";
import { ClusterdError, NondeterminismError, type SentCause } from "../errors.js";
import { keyText, SIGNAL_PREFIX } from "../events.js";
import type { Outbox, Uplink } from "../outbox.js";
import { messageOf, packedIn, split, unpackText } from "../packed.js";
import type { Chunk } from "../records.js";
import { surroundingsOfCalls } from "../surroundings.js";
import { decode, encodePlain, type Packed } from "../values.js";
import type { World } from "./world.js";

/** The members of all commands. Each has only some. */
interface Command {
  op: string;
  ref: number;
  name: string;
  args: unknown;
  value: unknown;
  key?: unknown;
  names?: string[];
  dropped?: boolean;
  misfit?: boolean;
  batch_max?: number;
  child: number;
  instance?: number;
  output?: unknown;
  details?: unknown;
  caused_by?: SentCause;
  error: string;
  type: string;
  traceback: string;
  ms?: number;
  since_ms?: number;
  until_ms: number;
  timeout_ms?: number;
  retries?: number;
  backoff_ms?: number;
  backoff_max_ms?: number;
  queue?: string;
  delay_ms?: number;
  detached?: boolean;
  cleanup?: boolean;
  interruptible?: boolean;
  labels?: Record<string, string>;
  deadline_ms?: number;
  instance_key?: string;
  workflow?: string;
  redeliver?: boolean;
  request: number;
}

interface Signal {
  name: string;
  key: string;
  value: Packed;
  /** Set for a request. */
  respond?: (reply: Reply) => void;
  /** Repeats its start, if it came with one, for the case that its instance ends without having received it. */
  restart?: () => Started | undefined;
  /** It moves once, and after any end. By default, it moves on after each completion. */
  redelivers?: boolean;
  /** Set if its start has created its instance. */
  began?: boolean;
  hasMoved?: boolean;
  hasReturned?: boolean;
  /** Only an event has it. */
  emittedAt?: number;
  /** Once the instance has had the event, only these waits can still get it. */
  audience?: number[];
}

type Started = { model: Model; existed: boolean };

export type Reply = { value: Packed } | { error: Failure };

/** What reaches a function in the order of its arrival: a signal, a timer that has fired, or the cancellation. */
type Message = Signal | ((position: number) => void) | "cancel";

interface Begun {
  call: Attempt;
  result: Result | Promise<Result>;
}

function isDefaults({ text, run }: { text: string; run?: Run }): boolean {
  return !run && text.startsWith('{"op":"run"');
}

export class Model {
  state = "running";
  result: Packed = "null";
  failure?: Failure;
  /** Why it was cancelled, unless a caller has asked for that. */
  cancellation?: string;
  logged = "";
  /** The arguments of its start, and the virtual times of that start and of the end of its delay. */
  args: Packed = "{}";
  startedAt = 0;
  dueAt = 0;
  readonly published = new Map<string, unknown>();
  readonly labels = new Map<string, string>();
  readonly streams = new Map<string, Chunk[]>();
  readonly whenEnded: (() => void)[] = [];

  #execution?: Execution;
  #replayer?: Replayer;
  #outcomes: { seq: number; text: string }[] = []; // As text, so that no function can change a recorded value.
  readonly #operations = new Map<number, Recorded>();
  readonly #open = new Set<number>();
  readonly #running = new Set<number>(); // Runs in the middle of an attempt.
  readonly #begun = new Map<number, Begun>(); // Runs that have started at their call.
  readonly #attempted = new Map<number, string>(); // Open steps that have had an attempt.
  #messages: Message[] = []; // Those that are not in the journal yet.
  readonly #waits = new Map<number, { names: string[]; key: string; max?: number }>();
  readonly #beginnings = new Map<string, number>(); // The latest `since` for the name and the key of an event.
  readonly #closed = new Set<string>();
  readonly #taken = new Map<number, Signal[]>();
  readonly #unanswered = new Map<number, Signal>(); // Requests, by the ref of the wait that has taken them.
  readonly #children = new Map<number, { model: Model; attached: boolean }>();
  readonly #held: (() => unknown)[] = []; // Attempts that wait for the answer to a cancellation or an event.
  readonly #heldStarts: Command[] = []; // Attached children that wait for the answer to an event.
  #seq = 0;
  #answered = 0;
  #nextRef = 1;
  #messageSeq = 0; // The position of the last outcome that was a message.
  #eventSeq = 0; // The same for an event.
  #askedAt = 0;
  #cancelSeq = 0;
  readonly #endsAt = new Map<number, number>(); // The virtual time at which each current attempt ends.
  #stoppedAt = 0; // The same for the last cancelled one, which a clean-up step waits for.
  #cancel: "no" | "asked" | "recorded" = "no";

  constructor(
    private readonly world: World,
    readonly id: number,
    readonly workflow: string,
    private readonly code: WorkflowCode,
  ) {}

  get hasBegun(): boolean {
    return this.#execution !== undefined || this.state !== "running";
  }

  #record(outcome: object): void {
    const seq = ++this.#seq;
    this.#outcomes.push({ seq, text: encodePlain({ seq, time_ms: this.world.now, ...outcome }) });
    this.world.awake.add(this);
  }

  /** The cluster compares the JSON alone. */
  hasArguments(args: Packed): boolean {
    return isDeepStrictEqual(decode(split(this.args)[0]), decode(split(args)[0]));
  }

  begin(args: Packed): void {
    if (this.state !== "running") return;
    this.#execution = new Execution(this.workflow, this.id, this.code);
    this.#replayer = new Replayer(() => this.#execution!.fresh(), new AsyncResource("clusterd.model"));
    this.#outcomes = [];
    this.#operations.clear();
    this.#record({
      type: "start",
      ...messageOf("args", args),
      first_ref: this.#nextRef,
      seed: `${this.id}/${this.#seq}`,
    });
  }

  #resolve(ref: number, value: Packed = "null"): void {
    this.#attempted.delete(ref);
    if (this.#open.delete(ref)) this.#record({ type: "result", ref, ...messageOf("value", value) });
  }

  #reject(ref: number, error: Failure): void {
    this.#attempted.delete(ref);
    if (this.#open.delete(ref)) this.#record({ type: "failure", ref, error });
  }

  signal(name: string, key: unknown, value: Packed, more?: Partial<Signal>): void {
    this.#arrive({ name, key: keyText(key), value, ...more });
  }

  /** Queues an event, and returns the number of open waits that had none to get. */
  offerEvent(name: string, key: unknown, value: Packed): number {
    const event = { name, key: keyText(key), value, emittedAt: this.world.now };
    if (this.state !== "running" || !this.#admits(event)) return 0;
    const waits = this.#waitsFor(event);
    const served = waits.length > 0 ? this.#queued(name, event.key).flatMap((one) => this.#waitsFor(one)) : [];
    this.#messages.push(event);
    if (waits.length > 0) this.world.later(0, () => this.#recordMessage());
    return waits.filter((ref) => !served.includes(ref)).length;
  }

  /** A debounce has merged a start, so the events before that start no longer count. */
  forgetEvents(): void {
    this.#messages = this.#messages.filter((one) => typeof one !== "object" || one.emittedAt === undefined);
  }

  /** Says why the instance cannot go on. */
  get endlessWait(): ClusterdError {
    const names = this.#waits.values().flatMap(({ names }) => names);
    const event = names.find((name) => name.startsWith(SIGNAL_PREFIX))?.slice(SIGNAL_PREFIX.length);
    const what = event ? `the event ${event}; send it with client.emit()` : "a signal that nothing will send";
    return new ClusterdError(`${this.workflow} waits for ${what}`);
  }

  #admits({ name, key, emittedAt = Infinity }: Signal): boolean {
    return emittedAt >= (this.#beginnings.get(`${name} ${key}`) ?? 0);
  }

  #waitsFor({ name, key, audience }: Signal): number[] {
    const waits = [...this.#waits].filter(([, wait]) => wait.names.includes(name) && wait.key === key);
    return waits.map(([ref]) => ref).filter((ref) => audience?.includes(ref) ?? true);
  }

  get #isEventDue(): boolean {
    const isEvent = (one: Message): one is Signal => typeof one === "object" && one.emittedAt !== undefined;
    return this.#messages.some((one) => isEvent(one) && this.#waitsFor(one).length > 0);
  }

  /** Puts signals at the front of the queue, except the events that the instance has had otherwise. */
  #giveBack(signals: Signal[]): void {
    for (const signal of signals.toReversed()) {
      if (!this.#admits(signal) || this.#taken.values().some((taken) => taken.includes(signal))) continue;
      delete signal.audience;
      if (!this.#messages.includes(signal)) this.#messages.unshift(signal);
    }
  }

  /** The signals with this name and key among the first messages. */
  #queued(name: string, key: string, count = Infinity): Signal[] {
    const signals = this.#messages.slice(0, count).filter((one) => typeof one === "object");
    return signals.filter((one) => one.name === name && one.key === key);
  }

  #takeBatch(ref: number, signals: Signal[]): void {
    this.#waits.delete(ref);
    this.#open.delete(ref);
    this.#taken.set(ref, signals);
    for (const signal of signals) {
      if (this.#messages.includes(signal)) this.#messages.splice(this.#messages.indexOf(signal), 1);
      signal.respond?.({ value: "null" });
      delete signal.respond;
    }
    this.#record({ type: "result", ref, entries: signals.map(({ value }) => messageOf("value", value)) });
  }

  #arrive(message: Message): void {
    this.#messages.push(message);
    this.#recordMessage();
  }

  /** Records the oldest message that the function can take, once it has answered all outcomes. */
  #recordMessage(): void {
    const isAnswered = this.#seq === this.#answered;
    if (this.state !== "running" || this.#messageSeq > this.#answered) return;
    for (const [index, message] of this.#messages.entries()) {
      if (message === "cancel" && this.#running.size > 0) return;
      const record = this.#recorderOf(message, index);
      if (!record) continue;
      // The outcomes that a cancellation has waited for come together with it.
      if (!isAnswered && message !== "cancel") return;
      this.#messages.splice(index, 1);
      record();
      if (this.#seq === this.#answered)
        this.#recordMessage(); // It was the timer of a cancelled operation.
      else this.#messageSeq = this.#seq;
      return;
    }
  }

  #recorderOf(message: Message, index: number): (() => void) | undefined {
    if (typeof message === "function") return () => message(index);
    if (message === "cancel") {
      return () => {
        this.#cancel = "recorded";
        this.#record({
          type: "cancel",
          since: Math.max(this.#askedAt, this.#answered),
          interrupted: [...this.#attempted.values()],
        });
        this.#cancelSeq = this.#seq;
      };
    }
    for (const ref of this.#waitsFor(message)) {
      const { key, max } = this.#waits.get(ref)!;
      const batch = max && this.#queued(message.name, key, index + 1);
      if (batch && batch.length < max) continue;
      if (batch) return () => this.#takeBatch(ref, batch);
      return () => {
        this.#waits.delete(ref);
        this.#open.delete(ref);
        this.#taken.set(ref, [message]);
        if (message.emittedAt !== undefined) message.audience = this.#waitsFor(message);
        if (message.audience?.length) this.#messages.splice(index, 0, message);
        if (message.respond) this.#unanswered.set(ref, message);
        this.#record({
          type: "result",
          ref,
          name: message.name,
          ...messageOf("value", message.value),
          request: message.respond && ref,
        });
        if (message.emittedAt !== undefined) this.#eventSeq = this.#seq;
      };
    }
    return undefined;
  }

  #setTimer(ms: number, fire: (position: number) => void): void {
    this.world.later(ms, () => this.#arrive(fire));
  }

  cancel(reason?: string): void {
    if (this.state !== "running") return;
    if (reason && this.#cancel === "no") this.cancellation = reason;
    if (!this.#execution) return this.#end("cancelled");
    if (this.#cancel !== "no") return;
    this.#cancel = "asked";
    this.#askedAt = this.#seq;
    this.#arrive("cancel");
  }

  /** Delivers the new outcomes to the function, and carries out its commands. */
  async activate(): Promise<void> {
    if (this.state !== "running" || (this.#cancel === "asked" && this.#running.size > 0)) return;
    if (this.#cancel === "asked") this.#recordMessage();
    let first = this.#outcomes.length;
    while (first > 0 && this.#outcomes[first - 1]!.seq > this.#answered) first--;
    if (first === this.#outcomes.length) return this.#recordMessage();
    const read = () => this.#outcomes.slice(first).map(({ text }) => decode(text) as Outcome);
    let outcomes = read();
    if (this.#crashesAfter(outcomes)) {
      this.#execution!.onRun = undefined;
      await this.#execution!.deliver(read());
      await this.#forget();
    }
    const execution = this.#execution!;
    if (delayedCancel(outcomes)) ({ outcomes } = await placeCancel(execution, this.#journal()));
    // A cancellation that has arrived keeps new runs from starting, as in a cluster, where it comes with these outcomes.
    execution.onRun = (run) => {
      if (this.#cancel === "asked" || this.#isEventDue || !execution.mayStart(run)) return run.keepVariables();
      this.#begun.set(run.ref, this.#attempt(run.name, run.ref, 1, this.#workOf(run.name, run)!, true));
    };
    execution.identity = "";
    await execution.deliver(outcomes);
    if (execution.blocked) throw new ClusterdError(execution.blocked.message);
    if (this.world.options.replay !== false) await this.#compareWithReplay(execution);
    this.#answered = this.#seq;
    this.logged += execution.logged;
    execution.logged = "";
    if (execution.outbox) this.#uplink(0, 1).send(execution.outbox);
    for (const command of execution.commands.splice(0)) {
      const recorded = asRecorded(command);
      if (recorded) this.#operations.set(recorded.ref, recorded);
      this.#carryOut(decode(textOf(command)) as Command, command.run);
    }
    if (!this.#isEventDue) this.#releaseStarts();
    for (const attempt of this.#held.splice(0)) this.world.later(0, attempt);
    this.#recordMessage();
  }

  /** Lets the crash test cancel the workflow at its next wait, or crash before its next commands are recorded. */
  #crashesAfter(outcomes: Outcome[]): boolean {
    if (outcomes.some(({ type }) => type === "cancel")) return false;
    const step = this.#operations.get((outcomes.at(-1) as { ref?: number }).ref ?? 0)?.name ?? this.workflow;
    if (this.world.strikes("cancel", step)) this.world.later(0, () => this.world.instance(1)!.cancel());
    return this.world.strikes("replay", step);
  }

  /** Replaces the function in memory with a replay of the journal. */
  async #forget(): Promise<void> {
    const fresh = this.#execution!.fresh();
    this.#execution =
      this.#outcomes[0]!.seq > this.#answered ? fresh : await replay(fresh, this.#journal(), this.#answered);
    if (fresh.blocked) throw new NondeterminismError(fresh.blocked.message);
  }

  /** Lets the crash test strike between the effect of a step and its result. Tells whether the step runs again. */
  #losesResult(step: string): "crash" | "repeat" | undefined {
    if (this.world.strikes("interrupt", step)) this.world.instance(1)!.cancel();
    return (["crash", "repeat"] as const).filter((kind) => this.world.strikes(kind, step))[0];
  }

  /** Stores chunks at once, and makes up links. */
  #uplink(ref: number, attempt: number): Uplink {
    const send = (outbox: Outbox) => {
      for (const batch of outbox.batches.splice(0)) {
        if (this.#closed.has(batch.stream))
          return outbox.refuse({ reason: "limit", message: `the stream "${batch.stream}" is closed` });
        const chunks = this.streams.get(batch.stream) ?? [];
        this.streams.set(batch.stream, chunks);
        for (const text of batch.values)
          chunks.push({ value: decode(text), position: chunks.length + 1, ref, attempt });
        outbox.acknowledge(batch);
      }
    };
    return { send, link: async () => `https://links.invalid/${this.id}/${ref}` };
  }

  #journal(): Journal {
    const outcomes = this.#outcomes.map(({ text }) => decode(text) as Outcome);
    return toJournal([...outcomes, ...this.#operations.values()], this.#answered);
  }

  async #compareWithReplay(first: Execution): Promise<void> {
    const journal = this.#journal();
    // New defaults may be random, so the replay gets them as if they had been recorded.
    addCommands(journal, first.commands.filter(isDefaults));
    if (journal.operations.size < checks.runsMax && first.commands.some(({ mark }) => mark)) letClockAdvance();
    const second = await replay(Object.assign(first.fresh(), { identity: first.identity }), journal, this.#seq);
    if (second.blocked) throw new NondeterminismError(second.blocked.message);
    // A stack has the frames of the caller too.
    const [these, those] = [first, second].map(({ commands }) =>
      commands
        .filter((command) => !isDefaults(command))
        .map(({ text }) =>
          text.startsWith('{"op":"fail"') ? encodePlain({ ...JSON.parse(text), traceback: undefined }) : text,
        ),
    ) as [string[], string[]];
    for (let index = 0; index < Math.max(these.length, those.length); index++) {
      if (these[index] === those[index]) continue;
      throw new NondeterminismError(
        `${this.workflow} issued ${these[index] ?? "nothing"}, but its replay issued ${those[index] ?? "nothing"}`,
      );
    }
  }

  #carryOut(command: Command, run: Run | undefined): void {
    const { op, ref, name } = command;
    if (op === "cancel") return name === undefined ? this.#cancelOperation(ref) : undefined;
    if (op === "unread") return command.dropped || command.misfit ? undefined : this.#returnUnread(ref);
    if (op === "publish") return void this.published.set(name, command.value);
    if (op === "label")
      return void (command.value === null ? this.labels.delete(name) : this.labels.set(name, command.value as string));
    if (op === "close") return void this.#closed.add(name);
    if (op === "reply") return this.#reply(command);
    if (op === "return") return this.#end("completed", packedIn(command, "value"));
    if (op === "cancelled" || (op === "restart" && this.#cancel === "recorded")) return this.#end("cancelled");
    if (op === "restart")
      return (this.#cancelOpen(), this.#leaveUnanswered("restarted"), this.begin(packedIn(command, "args")));
    if (op === "fail") {
      const { error: message, type, traceback, details, caused_by } = command;
      this.failure = { cause: "error", message, type, traceback, details, caused_by };
      return this.#end("failed");
    }
    this.#nextRef = ref + 1;
    if (op !== "changed") this.#open.add(ref);
    if (op === "run" && !run) this.#resolve(ref, packedIn(command, "output"));
    else if (op === "run" || op === "call") this.#startStep(command, run);
    else if (op === "sleep") this.#setTimer(command.ms ?? command.until_ms - this.world.now, () => this.#resolve(ref));
    else if (op === "signal") this.#wait(command);
    else if (op === "start" && !command.detached && this.#isEventDue) this.#heldStarts.push(command);
    else if (op !== "changed") {
      this.#releaseStarts();
      if (op === "start") this.#startChild(command);
      else this.#reachOther(command);
    }
  }

  #releaseStarts(): void {
    for (const command of this.#heldStarts.splice(0)) if (this.#open.has(command.ref)) this.#startChild(command);
  }

  #reply(command: Command): void {
    const { request, error: message, type, details } = command;
    const value = packedIn(command, "value");
    const reply = message === undefined ? { value } : { error: { cause: "refused", message, type, details } };
    this.#unanswered.get(request)?.respond!(reply);
    this.#unanswered.delete(request);
  }

  #unansweredError(type: "NoReply" | "NotReceived", how: string): Reply {
    const message = `workflow ${this.id} ${how} ${type === "NoReply" ? "without replying" : "before it received the request"}`;
    return { error: { cause: "unanswered", type, message } };
  }

  #leaveUnanswered(how: string): void {
    for (const { respond } of this.#unanswered.values()) respond!(this.#unansweredError("NoReply", how));
    this.#unanswered.clear();
  }

  /** Passes on the signals and requests that the function has not received, or tells their callers. */
  #returnMessages(): void {
    for (const message of this.#messages.splice(0)) {
      if (typeof message !== "object") continue;
      const { redelivers, began, hasMoved } = message;
      const isInVain = began && (hasMoved || this.#taken.values().every((signals) => signals.length === 0));
      const next = (redelivers ? !hasMoved : this.state === "completed" && !isInVain) && message.restart?.();
      if (next) next.model.#arrive({ ...message, began: !next.existed, hasMoved: true });
      else message.respond?.(this.#unansweredError("NotReceived", "ended"));
    }
  }

  #wait({ ref, name, names = [name], key: given, timeout_ms, batch_max: max, since_ms }: Command): void {
    const key = keyText(given);
    if (since_ms && since_ms > (this.#beginnings.get(`${name} ${key}`) ?? 0)) {
      this.#beginnings.set(`${name} ${key}`, since_ms);
      for (const event of this.#queued(name, key)) if (!this.#admits(event)) event.audience = this.#waitsFor(event);
    }
    this.#waits.set(ref, { names, key, max });
    if (timeout_ms === undefined) return;
    const take = (position: number) => this.#waits.has(ref) && this.#takeBatch(ref, this.#queued(name, key, position));
    if (max) return this.#setTimer(timeout_ms, take);
    const expire = () => this.#waits.delete(ref) && this.#reject(ref, { cause: "timeout", message: "timed out" });
    this.#setTimer(timeout_ms, expire);
  }

  /** What an attempt runs: the function of the step or run, or the test's replacement. */
  #workOf(name: string, run: Run | undefined, args = "{}"): Work | undefined {
    const handler = this.world.replaced.get(name) ?? (run ? undefined : this.world.functions.handlers.get(name));
    if (!handler) return run;
    const { exact, timeoutMs, context, args: given } = run ?? {};
    return { exact, timeoutMs, context, work: (call) => handler((given ?? unpackText(args)) as never, call) };
  }

  #attempt(name: string, ref: number, number: number, work: Work, isEarly = false): Begun {
    const place = { process: name, instance: this.id, ref, attempt: number, lineage: this.world.lineage };
    const call = new Attempt(place, undefined, (text) => (this.logged += text));
    surroundingsOfCalls.set(call, this.world.surroundings);
    if (!isEarly) this.#connect(call);
    return { call, result: call.start(work, this.code.middleware) };
  }

  #connect(call: Attempt): void {
    const source = { replayer: () => this.#replayer!, read: async () => this.#journal() };
    call.connect(this.#uplink(call.ref, call.attempt), call.ref, source);
  }

  #startStep(command: Command, run: Run | undefined): void {
    const { ref, name } = command;
    if (!this.#workOf(name, run))
      return this.#reject(ref, { cause: "not_found", message: `there is no step ${name}; add it to \`steps\`` });
    const args = command.args ? packedIn(command, "args") : "{}";
    const { retries, backoff_ms: backoffMs, backoff_max_ms: backoffMaxMs } = command;
    const settings = run ? { retries, backoffMs, backoffMaxMs } : (this.world.functions.settings.get(name) ?? {});
    const attempt = async (number: number): Promise<void> => {
      const begun = this.#begun.get(ref);
      this.#begun.delete(ref);
      if (begun) this.#connect(begun.call); // As in a cluster, its chunks follow those of the function.
      if (!begun && !this.#open.has(ref)) return;
      const isUnanswered = Math.max(this.#cancelSeq, this.#eventSeq) > this.#answered;
      if (!begun && (this.#cancel === "asked" || this.#isEventDue || isUnanswered))
        return void this.#held.push(() => attempt(number));
      const stoppedAt = this.#cancel === "recorded" || command.cleanup ? this.#stoppedAt : 0;
      if (stoppedAt > this.world.now) return this.world.later(stoppedAt - this.world.now, () => attempt(number));
      if (!begun && this.world.absence() > 0) return this.world.later(this.world.absence(), () => attempt(number));
      const { call, result } = begun ?? this.#attempt(name, ref, number, this.#workOf(name, run, args)!);
      this.world.attempts.push(name);
      const ms = this.world.options.stepMs?.(name, call) ?? 0;
      if (!this.#open.has(ref)) return call.cancel();
      this.#attempted.set(ref, name);
      if (run && !command.interruptible) this.#running.add(ref);
      this.#endsAt.set(ref, this.world.now + ms);
      let ended = await result;
      const fault = typeof ended === "string" && this.#losesResult(name);
      if (fault === "crash") await this.#forget();
      if (fault === "crash" && run) run = await this.#replayer!.find(call.source!, ref, name);
      if (fault) ended = await this.#attempt(name, ref, ++number, this.#workOf(name, run, args)!).result;
      this.world.later(ms, () => finish(number, ended));
    };
    const finish = (number: number, result: Result) => {
      this.#endsAt.delete(ref);
      if (this.#running.delete(ref)) this.world.awake.add(this);
      if (typeof result === "string") return this.#resolve(ref, result);
      const { type, message, retry, timedOut, extras = "" } = result;
      const failure = { cause: timedOut ? "timeout" : "error", type, message, traceback: recordedTraceback(result) };
      if (!retry || number > (settings.retries ?? 2))
        return this.#reject(ref, { ...failure, ...(decode(`{${extras.slice(1)}}`) as object) });
      const delay = Math.min((settings.backoffMs ?? 1000) * 2 ** (number - 1), settings.backoffMaxMs ?? 60000);
      this.world.later(result.retryAfterMs ?? delay, () => attempt(number + 1));
    };
    if (this.#begun.has(ref) && !command.interruptible) this.#running.add(ref);
    this.world.later(0, () => attempt(1));
  }

  #startChild(command: Command): void {
    const { ref, name, key, queue, delay_ms, detached, labels, deadline_ms } = command;
    if ("options" in command)
      throw new ClusterdError(`a TestCluster cannot start ${name} with these options; test this with startNode()`);
    const args = packedIn(command, "args");
    const placement = { key: key as string | undefined, queue, delayMs: delay_ms, labels, deadlineMs: deadline_ms };
    const started = this.world.start(name, args, placement);
    if (!started) return this.#reject(ref, { cause: "not_found", message: `there is no workflow ${name}` });
    const { model, existed } = started;
    if (existed && !model.hasArguments(args))
      return this.#reject(ref, {
        cause: "error",
        message: `the key already started workflow ${model.id} with other arguments`,
      });
    this.#await(ref, model, !existed && !detached);
  }

  #await(ref: number, model: Model, attached: boolean): void {
    this.#children.set(ref, { model, attached });
    const settle = () => {
      if (model.state === "completed") this.#resolve(ref, model.result);
      else
        this.#reject(
          ref,
          model.failure ?? { cause: "cancelled", message: model.cancellation ?? `workflow ${model.id} was cancelled` },
        );
    };
    if (model.state === "running") model.whenEnded.push(settle);
    else settle();
  }

  #reachOther(command: Command): void {
    const { op, ref, child, workflow, name, key, timeout_ms } = command;
    const value = packedIn(command, "value");
    const target = command.instance ?? command.instance_key;
    if (!target && !child) return this.#resolve(ref, encodePlain(this.world.emit(name, command)));
    const start = () =>
      this.world.start(workflow!, packedIn(command, "args"), { key: command.instance_key, reuseKey: true });
    const started = workflow ? start() : undefined;
    const model = workflow ? started?.model : target ? this.world.instance(target) : this.#children.get(child)?.model;
    if (!model || ((op === "send" || op === "ask") && model.state !== "running"))
      return this.#reject(ref, {
        cause: "not_found",
        message: `${target ? `workflow ${target}` : "the child"} is not running`,
      });
    const way = started && { restart: start, redelivers: op === "ask" || command.redeliver, began: !started.existed };
    if (op === "await") return this.#await(ref, model, false);
    if (op === "ask") {
      const respond = (reply: Reply) =>
        "error" in reply ? this.#reject(ref, reply.error) : this.#resolve(ref, reply.value);
      if (timeout_ms !== undefined)
        this.#setTimer(timeout_ms, () => this.#reject(ref, { cause: "timeout", message: "timed out" }));
      return model.signal(name, key, value, { respond, ...way });
    }
    if (op === "send") model.signal(name, key, value, way);
    this.#resolve(ref, op === "identify" ? String(model.id) : "null");
    if (op === "stop") model.cancel();
  }

  #cancelOperation(ref: number): void {
    this.#operations.get(ref)!.cancelled = true;
    this.#open.delete(ref);
    this.#running.delete(ref);
    this.#waits.delete(ref);
    const signals = this.#taken.get(ref) ?? [];
    this.#taken.delete(ref);
    this.#giveBack(signals);
    this.#unanswered.delete(ref);
    this.#stoppedAt = Math.max(this.#stoppedAt, this.#endsAt.get(ref) ?? 0);
    this.#attempted.delete(ref);
    const child = this.#children.get(ref);
    if (child?.attached) child.model.cancel();
  }

  #returnUnread(ref: number): void {
    const signals = this.#taken.get(ref)?.filter(({ hasReturned }) => !hasReturned) ?? [];
    for (const signal of signals) signal.hasReturned = true;
    this.#taken.delete(ref);
    this.#giveBack(signals);
    this.#unanswered.delete(ref);
  }

  #cancelOpen(): void {
    for (const ref of this.#open) this.#cancelOperation(ref);
  }

  #end(state: string, result: Packed = "null"): void {
    this.state = state;
    this.result = result;
    this.#cancelOpen();
    this.#leaveUnanswered("ended");
    this.#returnMessages();
    for (const action of this.whenEnded.splice(0)) action();
  }
}

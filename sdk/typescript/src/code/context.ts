// The `ctx` of a workflow function. It checks arguments, encodes them, and passes the operations to the execution.
import { checkOutsideRun, scopes, type Scope } from "../ambient.js";
import { logLine, type Call } from "../calls.js";
import { checkOptions, integerIn, nameOf, wholeNumber } from "../definitions.js";
import type { Arguments, Step, Workflow } from "../definitions.js";
import { CancelledError, describe, noteBirth } from "../errors.js";
import { beginning, checkEvent, eventMembers, SIGNAL_PREFIX, type Emitted } from "../events.js";
import { signalName } from "../message-types.js";
import type { EventName, EventType, Sent, SignalName, SignalType } from "../message-types.js";
import { ORIGIN } from "../middleware.js";
import { checkLabel, linkMembers, type InstanceId, type LinkOptions } from "../options.js";
import { openStream, type Stream } from "../outbox.js";
import { checked, checkMethods, unknownOptions } from "../signatures.js";
import { decode, packBare, unpack, unpackExact, unpackExactText, type Json } from "../values.js";
import type { Execution } from "./execution.js";
import type {
  AskOptions,
  Child,
  ChildOptions,
  EventWaitOptions,
  Operation,
  Racer,
  Request,
  RunOptions,
  SendOptions,
  SignalBatchOptions,
  SignalWaitOptions,
} from "./handles.js";
import type { Batched, Success } from "./journal.js";
import { childMembers, encodeName, member, runMembers, targetMembers, valueMembers } from "./members.js";
import type { Origin } from "./operations.js";
import { Pending, REF, Unread, watchRaces } from "./pending.js";
import { Received } from "./request.js";
import { Run } from "./run.js";
import { checkInFunction } from "./turns.js";
import { DEFAULTS } from "./verdicts.js";

const WITHOUT_RESULT = ["sleep", "send", "stop"];
const REFUSED_OPTION = "clusterd:refused-option";
const BATCH_MAX = 1000;
const RUN_TIMEOUT_MS = 3_600_000;
const TRACEPARENT = /^00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/;

type ResultOf<R> = R extends () => infer Returned ? Awaited<Returned> : Awaited<R>;

type Issued<T> = Operation<T> & { [REF]: number };

const cancelling = (cancel: () => void) => checked("operation", "cancel", cancel);

/** Warns of what a race would hide: the error of a function that loses. */
function reportLosers({ warn }: Execution, racers: readonly Racer[], entrants: Promise<unknown>[]): void {
  if (!racers.some((racer) => typeof racer === "function")) return;
  let settled = 0;
  for (const [index, entrant] of entrants.entries()) {
    const onError = (error: unknown) => {
      if (settled++ === 0 || typeof racers[index] !== "function" || error instanceof CancelledError) return;
      const { message, traceback } = describe(error);
      warn(`a loser of ctx.race() has thrown an error: ${traceback || message}`);
    };
    // This handler reads no signal.
    const readers = (entrant as Pending<unknown>).readers;
    void Promise.prototype.then.call(entrant, () => settled++, onError);
    if (entrant instanceof Pending) entrant.readers = readers ?? 0;
  }
}

/** The function of the run that `ctx.link` issues. */
function createLink(members: string): Promise<string> {
  return scopes.getStore()!.call!.outbox.link(decode(members) as object);
}

interface IssueOptions {
  convert?: (value: unknown, outcome: Success) => unknown;
  run?: Run;
  /** The id of the instance that it asks, if that is known. */
  instance?: number;
  isBatch?: boolean;
  isDetached?: boolean;
}

/**
 * The durable operations of a workflow function. The function is replayed from its journal when a worker does not have
 * it in memory, so it must await nothing else, and must get times, random values and all I/O from here.
 *
 * Every operation throws CancelledError when the instance is cancelled while it is open, and TypeError for an argument
 * that JSON cannot hold. `Args` is the type of the arguments for `restart`.
 *
 * A cancellation waits for a running `run` that is not `interruptible`. Its result comes first, unless it would begin a
 * cleanup such as a `finally` block. `workflow retry` needs `--force` if an operation has handled the error that ended the
 * function.
 */
export class Context<Args = object> {
  readonly #execution: Execution;

  constructor(execution: Execution) {
    this.#execution = execution;
    watchRaces();
  }

  /** The id of this instance. */
  get instance(): number {
    return this.#execution.instance;
  }

  /** The name of this workflow. */
  get workflow(): string {
    return this.#execution.workflow;
  }

  /** True while the function repeats what it has done before. Use it to keep logs and metrics silent, and for nothing else. */
  get replaying(): boolean {
    return !this.#atCall && this.#execution.isRepeating;
  }

  /** The W3C trace context of the instance's start, if any. Children, signals and requests get what is assigned here. */
  get traceparent(): string | undefined {
    return (this.#atCall ?? this.#execution).traceparent;
  }

  set traceparent(value: string | undefined) {
    if (value !== undefined && !TRACEPARENT.test(value)) throw new TypeError(`${value} is not a valid traceparent`);
    this.#execution.outgoingTrace = value;
  }

  /** Not part of the stable interface. */
  get [ORIGIN](): Origin {
    return this.#execution.origin;
  }

  /** The names of the steps that were cancelled or have timed out, and may have taken effect without a result. */
  get interrupted(): string[] {
    return this.#execution.interrupted.slice(0, this.#atCall?.interrupted);
  }

  /** Set inside a run, whose attempts must all see the same. */
  get #atCall(): Run["atCall"] | undefined {
    return scopes.getStore()?.call?.run?.atCall;
  }

  /** The execution, for a use that a replay has to repeat. */
  get #durable(): Execution {
    checkOutsideRun("ctx");
    checkInFunction(this.#execution);
    return this.#execution;
  }

  #issue<T>(
    op: string,
    name: string,
    members: string,
    { convert, run, instance, isDetached, isBatch }: IssueOptions = {},
  ): Issued<T> {
    const execution = this.#durable;
    let settle!: (value: unknown) => void;
    let fail!: (error: unknown) => void;
    const operation = new Pending<unknown>((resolve, reject) => ((settle = resolve), (fail = reject)));
    const reject = (error: unknown) => {
      if (operation.readers === undefined) noteBirth((operation.unseen = error), false);
      scopes.run({ player: execution }, fail, error); // strays.ts needs this scope.
    };
    const resolve = (outcome: Success) => {
      if (op === "signal") (execution.unread ??= new Unread()).receive(outcome, operation);
      if (outcome.keptText !== undefined) return settle(unpackExactText(outcome.keptText));
      if (op === "run" && outcome.isPlain) return settle(outcome.value);
      settle(
        WITHOUT_RESULT.includes(op) && !convert
          ? undefined
          : convert
            ? convert(outcome.value, outcome)
            : unpack(outcome.value, outcome.types),
      );
    };
    const ref = execution.issue({ op, name, resolve, reject, instance, isDetached, isBatch }, members, run);
    operation[REF] = ref;
    operation.execution = execution;
    (operation as unknown as Issued<T>).cancel = cancelling(() => {
      if (!this.#durable.isOpen(ref)) execution.failures.dismissed.add(ref);
      execution.cancel(ref, `${name} was cancelled`);
    });
    return operation as unknown as Issued<T>;
  }

  /**
   * Runs a function in this worker, at least once, and records its result. A replay returns the result without running it.
   * An attempt times out after one hour, unless `timeoutMs` is set.
   *
   * The function sees the `AsyncLocalStorage` values and the variables of this call, even if it starts later or is retried.
   * If anything may have changed by then, a replay starts it, with its own objects. After an `await` it may see later values.
   * @param name Identifies the step in the journal, the history and the logs. It need not be unique.
   * @param work A function, sync or async, which may be a closure. `call.ref` is the same for every attempt.
   * @param options With `args`, the function gets these instead of the call, which `currentCall()` still returns.
   * @returns A copy of the result. It may contain plain objects, arrays, primitives, Date, Map, Set, Uint8Array,
   * and instances of classes with a converter.
   * @throws StepError when the last attempt has failed.
   * @example const hold = await ctx.run("reserve", () => stock.reserve(order.id), { retries: 5 });
   */
  run<T, Given extends unknown[] | []>(
    name: string,
    work: (...args: Given) => T,
    options: RunOptions & { args: Readonly<Given> },
  ): Operation<Awaited<T>>;
  run<T>(name: string, work: (call: Call) => T, options?: RunOptions & { args?: undefined }): Operation<Awaited<T>>;
  run(name: string, work: unknown, options?: RunOptions & { args?: unknown }): Operation<unknown> {
    if (name === DEFAULTS) throw new TypeError(`the name ${DEFAULTS} is reserved`);
    const members = `,"name":${encodeName(name)}${options ? runMembers(options) : ""}`;
    if (typeof work !== "function") throw new TypeError(`ctx.run() needs a function: ctx.run("${name}", () => …)`);
    const args = options?.args;
    if (args !== undefined && !Array.isArray(args))
      throw new TypeError("the option args of ctx.run() must be an array");
    const timeoutMs = wholeNumber("timeoutMs", options?.timeoutMs) ?? RUN_TIMEOUT_MS;
    const run = new Run(this.#execution, name, work as () => unknown, args?.slice(), timeoutMs);
    const isLimited = options?.concurrency !== undefined || typeof options?.rate === "string";
    run.waitsForCall = isLimited || options?.retries === 0; // A crash must not repeat a run that has no retry.
    return this.#issue("run", name, members, { convert: unpackExact, run });
  }

  /**
   * Makes a URL that sends this signal to this instance when it gets a POST. It is a run with the name "link".
   * @returns The URL, which is the same in every replay.
   * @example await ctx.call(sendMail, { url: await ctx.link("approve", { ttlMs: 3_600_000 }) });
   */
  link(name: SignalName, options: LinkOptions = {}): Operation<string> {
    checkOptions("ctx.link()", options, ["ttlMs", "key"]);
    encodeName(signalName(name));
    const args = [packBare(linkMembers(name, options), "the key")];
    const run = new Run(this.#execution, "link", createLink, args, RUN_TIMEOUT_MS);
    [run.waitsForCall, run.isUnchanged] = [true, () => true];
    return this.#issue("run", "link", ',"name":"link"', { convert: unpackExact, run });
  }

  /**
   * Calls a process anywhere in the cluster: a step of any worker, or a process of a .flow file.
   * @param step Its name, or what `worker.step` returned, which also checks the types.
   * @returns Its result.
   * @throws StepError when the last attempt has failed, or the process does not exist or refuses the arguments.
   */
  call<Input, Result>(step: Step<Input, Result>, ...args: Arguments<Input>): Operation<Json<Result>>;
  call<T = unknown>(step: string, args?: object): Operation<T>;
  call(step: string | Step<never>, args: unknown = {}): Operation<unknown> {
    const name = nameOf(step);
    return this.#issue("call", name, `,"name":${encodeName(name)}${this.#arguments(args, "call", name)}`);
  }

  /**
   * Starts a child instance of a function or of a .flow workflow. It is cancelled when its parent ends, unless detached.
   * @param workflow Its name, or what `worker.workflow` returned, which also checks the types.
   * @returns A handle, which can be awaited, signalled and cancelled.
   */
  start<Input, Result>(workflow: Workflow<Input, Result>, ...rest: Arguments<Input, ChildOptions>): Child<Json<Result>>;
  start<T = unknown>(workflow: string, args?: object, options?: ChildOptions): Child<T>;
  start(workflow: string | Workflow<never>, args: unknown = {}, options: ChildOptions = {}): Child<unknown> {
    const name = nameOf(workflow);
    const members = `,"name":${encodeName(name)}${this.#arguments(args, "start", name)}${childMembers(options)}`;
    const operation = this.#issue("start", name, members, { isDetached: options.detached });
    (this.#execution.children ??= new Map()).set(operation[REF], operation);
    const child = member("child", operation[REF]);
    const stop = () => (this.#durable.failures.dismissed.add(operation[REF]), this.#issue<void>("stop", "stop", child));
    const methods = {
      stop,
      cancel: () => void stop().catch(() => {}), // The child's own outcome tells if it could not be started.
      id: () => this.#issue<number>("identify", "identify", child),
      signal: (signal: SignalName, value?: unknown, options: { key?: unknown } = {}) =>
        this.#message<void>("send", child, signalName(signal), value, options),
      ask: <Reply>(request: string, value?: unknown, options: AskOptions = {}) => {
        checkOptions("ask()", options, ["key", "timeoutMs"]);
        return this.#message<Reply>("ask", child, request, value, options);
      },
    };
    return Object.assign(operation, checkMethods("child", methods));
  }

  #arguments(args: unknown, op: string, name: string): string {
    return valueMembers(this.#durable, "args", args, "the arguments", { op, name });
  }

  #message<T>(op: string, to: string, name: string, value: unknown, options: AskOptions, how?: IssueOptions) {
    const sent = valueMembers(this.#durable, "value", value ?? null, "value", { op, name });
    const rest = `,"name":${encodeName(name)}${member("key", options.key)}${sent}`;
    return this.#issue<T>(op, name, to + rest + member("timeout_ms", wholeNumber("timeoutMs", options.timeoutMs)), how);
  }

  /**
   * Sends a signal to any instance.
   * @throws StepError if there is no such instance, or it has finished.
   */
  send<Value>(instance: InstanceId, signal: SignalType<Value>, ...rest: Sent<Value, SendOptions>): Operation<void>;
  send(instance: InstanceId, name: string, value?: unknown, options?: SendOptions): Operation<void>;
  send(instance: InstanceId, signal: SignalName, value?: unknown, options: SendOptions = {}): Operation<void> {
    const name = signalName(signal);
    checkOptions("ctx.send()", options, ["key", "start", "redeliver"]);
    const to = targetMembers(instance, options, (args) => this.#arguments(args, "send", name));
    return this.#message("send", to, name, value, options);
  }

  /**
   * Sends a request to any instance.
   * @returns Its reply.
   * @throws RequestError if it refuses or ends first, TimeoutError after `timeoutMs`, and StepError if there is no such instance.
   */
  ask<T = unknown>(instance: InstanceId, name: string, value?: unknown, options: AskOptions = {}): Operation<T> {
    checkOptions("ctx.ask()", options, ["key", "start", "timeoutMs"]);
    const how = { instance: typeof instance === "number" ? instance : undefined };
    const to = targetMembers(instance, options, (args) => this.#arguments(args, "ask", name));
    return this.#message("ask", to, name, value, options, how);
  }

  /**
   * Waits until any instance has ended. Cancelling the wait does not cancel that instance.
   * @returns Its result.
   * @throws StepError if there is no such instance, or it fails or is cancelled.
   */
  wait<T = unknown>(instance: InstanceId): Operation<T> {
    return this.#issue("await", "await", targetMembers(instance));
  }

  /** Waits for `ms` milliseconds. The timer is in the cluster, and needs no worker meanwhile. */
  sleep(ms: number): Operation<void> {
    return this.#issue("sleep", "sleep", member("ms", wholeNumber("ms", ms < 0 ? 0 : (ms ?? NaN))));
  }

  /** Waits until a time, given as a Date or in milliseconds since 1970. */
  sleepUntil(time: Date | number): Operation<void> {
    return this.#issue("sleep", "sleep", member("until_ms", wholeNumber("time", +time)));
  }

  /**
   * Waits for the next signal with this name. One that was sent earlier counts. A cancelled wait consumes none.
   * A request counts as a signal, and gets the reply `null`.
   * @returns The value of the signal.
   * @throws TimeoutError after `timeoutMs`.
   */
  signal<T>(signal: SignalType<T>, options?: SignalWaitOptions<T>): Operation<Json<T>>;
  signal<T = unknown>(name: string, options?: SignalWaitOptions<T>): Operation<T>;
  signal<T>(name: SignalName, options: SignalWaitOptions<T> = {}): Operation<T> {
    checkOptions("ctx.signal()", options, ["key", "timeoutMs", "schema"]);
    return this.#receive(signalName(name), options, (received) => (received.acceptAsSignal(), received.value));
  }

  /**
   * Takes a batch of signals in one operation. It ends when the batch is full, or after `withinMs`.
   * @returns The values, oldest first. The array may be empty.
   * @example const rows = await ctx.signals<Row>("row", { max: 100, withinMs: 5000 });
   */
  signals<T>(signal: SignalType<T>, options: SignalBatchOptions<T>): Operation<Json<T>[]>;
  signals<T = unknown>(name: string, options: SignalBatchOptions<T>): Operation<T[]>;
  signals<T>(signal: SignalName, options: SignalBatchOptions<T>): Operation<T[]> {
    const name = signalName(signal);
    checkOptions("ctx.signals()", options, ["max", "withinMs", "key", "schema"]);
    const { max, withinMs, key, schema } = options;
    const execution = this.#execution;
    const members =
      `,"name":${encodeName(name)}${member("key", key)}${member("timeout_ms", wholeNumber("withinMs", withinMs))}` +
      member("batch_max", integerIn("max", max ?? 0, 1, BATCH_MAX));
    const convert = (_: unknown, { entries }: Success) =>
      schema ? entries : entries!.map(({ value, types }) => unpack(value, types));
    const wait = this.#issue<unknown[]>("signal", name, members, { convert, isBatch: true });
    if (!schema) return wait as Operation<T[]>;
    const validValues = async (): Promise<T[]> => {
      const values: T[] = [];
      for (const [index, { value, types, strict }] of ((await wait) as Batched[]).entries()) {
        const given = unpack(value, types);
        try {
          values.push(await execution.validate(schema, given, `signal ${name}`, `${wait[REF]}.${index}`, strict));
        } catch (error) {
          this.log(`ignored a signal: ${describe(error).message}`);
          execution.tell("unread", `,"ref":${wait[REF]},"misfit":true`);
        }
      }
      execution.unread!.note(wait[REF], valid);
      return values;
    };
    const valid: Pending<T[]> = Pending.adopt(validValues());
    return Object.assign(valid, { cancel: cancelling(() => wait.cancel()), [REF]: -1 });
  }

  /**
   * Waits for the oldest event with this name and key that the instance has not had since it was accepted.
   * @returns The value of the event.
   * @throws TimeoutError after `timeoutMs`, or StepError if the event has expired.
   */
  event<T>(event: EventType<T>, options?: EventWaitOptions<T>): Operation<Json<T>>;
  event<T = unknown>(name: string, options?: EventWaitOptions<T>): Operation<T>;
  event<T>(name: EventName, options: EventWaitOptions<T> = {}): Operation<T> {
    checkOptions("ctx.event()", options, ["key", "timeoutMs", "schema", "since"]);
    const since = member("since_ms", beginning(this.#durable, wholeNumber("since", options.since?.valueOf())));
    return this.#receive(SIGNAL_PREFIX + checkEvent(name), options, ({ value }) => value, since);
  }

  /**
   * Emits an event exactly once, as `client.emit` does.
   * @throws StepError if the cluster refuses it.
   */
  emit<Value>(event: EventType<Value>, ...rest: Sent<Value, { key?: unknown }>): Operation<Emitted>;
  emit(name: string, value?: unknown, options?: { key?: unknown }): Operation<Emitted>;
  emit(event: EventName, value?: unknown, options: { key?: unknown } = {}): Operation<Emitted> {
    checkOptions("ctx.emit()", options, ["key"]);
    const name = SIGNAL_PREFIX + checkEvent(event);
    const members = eventMembers(value, options.key, () => this.#durable.refuses({ op: "send", name }));
    return this.#issue("send", name, `,"name":${encodeName(name)},${members}`, { convert: (counts) => counts });
  }

  /**
   * Waits for the next request with this name. Signals and requests have one order. With an array of names, and no
   * `key`, it gives the oldest request that has one of them. Later code may add names without a mismatch.
   * @returns The request, with its `name`, `value`, `reply` and `refuse`.
   * @throws TimeoutError after `timeoutMs`.
   * @example const request = await ctx.request<string>("add"); request.reply(items.push(request.value));
   */
  request<T = unknown, Reply = unknown>(
    name: string | readonly string[],
    options: SignalWaitOptions<T> = {},
  ): Operation<Request<T, Reply>> {
    checkOptions("ctx.request()", options, ["key", "timeoutMs", "schema"]);
    return this.#receive(name, options, (received) => received);
  }

  #receive<T, Given>(
    names: string | readonly string[],
    { key, timeoutMs, schema }: SignalWaitOptions<T>,
    give: (received: Received<T>) => Given,
    since = "",
  ): Operation<Given> {
    const several = Array.isArray(names);
    if (several && (key !== undefined || names.length < 1 || names.length > 64))
      throw new TypeError("a wait for several requests needs 1 to 64 names, and takes no key");
    const name = several ? "" : (names as string);
    const members = several
      ? `,"names":[${names.map((one) => encodeName(one))}]`
      : `,"name":${encodeName(name)}${member("key", key)}${since}`;
    const convert = (_: unknown, outcome: Success) => {
      const received = new Received<T>(outcome.name ?? name, outcome, this.#execution);
      return schema || several ? received : give(received);
    };
    const issue = <U>(ms: number | undefined, more = "") =>
      this.#issue<U>("signal", name, members + member("timeout_ms", ms) + more, { convert });
    const limitMs = wholeNumber("timeoutMs", timeoutMs);
    if (!schema && !several) return issue<Given>(limitMs);
    let wait = issue<Received<T>>(limitMs);
    const startedMs = this.#execution.timeMs;
    const firstValid = async (): Promise<Given> => {
      for (;;) {
        const received = await wait;
        let isDropped = false;
        try {
          const what = `signal ${received.name}`;
          if (schema && received.name)
            received.value = await this.#execution.validate(schema, received.value, what, wait[REF], received.strict);
          // Without a name, the cluster asks for the names that this code has.
          if (received.name) return (this.#execution.unread!.note(wait[REF], valid), give(received));
        } catch (error) {
          this.log(`ignored a signal: ${describe(error).message}`);
          received.refuseAsInvalid(error);
          isDropped = !received.hasCaller;
        }
        wait = issue(
          limitMs && Math.max(1, startedMs + limitMs - this.#execution.timeMs),
          isDropped ? ',"dropped":true' : "",
        );
      }
    };
    const valid: Pending<Given> = Pending.adopt(firstValid());
    return Object.assign(valid, { cancel: cancelling(() => wait.cancel()), [REF]: -1 });
  }

  /**
   * Like `Promise.race`, but cancels the losers.
   * @param racers Operations, or async functions. The open operations of a function that loses throw CancelledError.
   * @returns The result of the first to settle, or throws its error.
   * @example const answer = await ctx.race([ctx.signal("answer"), ctx.sleep(60_000)]);
   */
  race<const Racers extends readonly Racer[]>(racers: Racers): Operation<ResultOf<Racers[number]>> {
    const execution = this.#durable;
    if (racers.length === 0 || !racers.every((racer) => typeof racer === "function" || REF in Object(racer)))
      throw new TypeError("ctx.race() needs operations of ctx, or async functions; it cannot cancel other promises");
    const branch: Scope = { parent: scopes.getStore(), player: execution };
    const message = "it lost a race";
    const cancel = () => {
      for (const racer of racers) {
        if (typeof racer === "function") continue;
        const ref = (racer as Issued<unknown>)[REF];
        if (ref < 0) racer.cancel();
        else this.#durable.cancel(ref, message);
      }
      if (racers.some((racer) => typeof racer === "function")) this.#durable.cancelBranch(branch, message);
    };
    // With REF, a function counts as an operation, because its scope tells its steps from those of other tasks.
    const enter = async (racer: () => Promise<unknown>) => racer();
    const entrants = racers.map((racer) =>
      typeof racer === "function" ? Object.assign(scopes.run(branch, enter, racer), { [REF]: -1 }) : racer,
    );
    reportLosers(execution, racers, entrants);
    const result = Promise.race(entrants).finally(() => (cancel(), execution.shields.after(branch)));
    return Object.assign(result, { cancel: cancelling(cancel), [REF]: -1 }) as Issued<ResultOf<Racers[number]>>;
  }

  /**
   * Runs an async function to its end, even if the instance is cancelled or a race is lost meanwhile. The instance does
   * not end before it, even if nothing awaits it.
   * @returns Its result.
   * @throws CancelledError afterwards, if it has held back a cancellation.
   * @example await ctx.shield(async () => { await ctx.call(detach); await ctx.call(remove); });
   */
  async shield<T>(work: () => Promise<T>): Promise<T> {
    if (typeof work !== "function") throw new TypeError("ctx.shield() needs a function: ctx.shield(async () => …)");
    const shield = this.#durable.shields.begin(this.#execution);
    try {
      const result = await scopes.run(shield, work);
      if (shield.cancellation) throw new CancelledError(shield.cancellation);
      return result;
    } finally {
      this.#execution.shields.end(shield);
    }
  }

  /** The time of the last outcome that the function has received. It is the same in every replay, and in a run it is that of its call. */
  now(): Date {
    return new Date((this.#atCall ?? this.#execution).timeMs);
  }

  /** A number from 0 up to but not including 1, which is the same in every replay. It is not for secrets. */
  random(): number {
    return Number(this.#durable.draw().readBigUInt64BE() >> 11n) / 2 ** 53;
  }

  /** A version 4 UUID that is the same in every replay. It is not for secrets. */
  uuid(): string {
    const bytes = this.#durable.draw();
    bytes[6] = (bytes[6]! & 0x0f) | 0x40;
    bytes[8] = (bytes[8]! & 0x3f) | 0x80;
    return bytes.toString("hex", 0, 16).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }

  /** Sets a value that `client.published` returns, also after the end. Each one is also an event in the history. */
  publish(name: string, value: unknown): void {
    this.#durable.tell("publish", `,"name":${encodeName(name)},"value":${packBare(value, "the published value")}`);
  }

  /** Sets a label of this instance, or removes it with `null`. */
  label(name: string, value: string | null): void {
    checkLabel(name, value === null ? "" : value);
    this.#durable.tell("label", member("name", name) + member("value", value));
  }

  /** Returns a stream of this instance. A replay does not repeat its chunks. Inside a run, use `call.stream`. */
  stream<T = unknown>(name: string): Stream<T> {
    const close = () => this.#durable.tell("close", member("name", name));
    return openStream(name, (text) => this.#durable.write(name, text), close);
  }

  /** Adds a line, formatted as by `console.log`, to `workflow logs`. A replay does not repeat it. */
  log(...values: unknown[]): void {
    const call = scopes.getStore()?.call;
    if (call) call.log(...values);
    else this.#execution.log(logLine(values));
  }

  /**
   * Guards a change to the function.
   * @param name Identifies the change. An instance always gets the same answer for one name.
   * @returns True, except in an instance that had passed this point before the change was deployed.
   * @example if (ctx.changed("fraud-check")) await ctx.call(checkFraud, { order });
   */
  changed(name: string): boolean {
    return this.#durable.changed(name, encodeName(name));
  }

  /**
   * Runs the function again in the same instance, with new arguments and an empty journal. Queued signals stay.
   * Like a return, it waits for the open steps. A task that begins a further step then fails the instance.
   * @returns A promise that never settles, so `finally` blocks do not run. Write `return ctx.restart(args)`.
   * @throws CancelledError instead of restarting, if a cancellation has been waiting for a run.
   */
  restart(args: Args): Promise<never> {
    const { promise: never, reject } = Promise.withResolvers<never>();
    this.#durable.restart(this.#arguments(args ?? {}, "restart", ""), reject);
    return never;
  }
}

checkMethods("ctx", Context.prototype);

unknownOptions.areRefused = () => {
  const execution = scopes.getStore()?.player as Execution | undefined;
  return execution?.changed(REFUSED_OPTION, `"${REFUSED_OPTION}"`) ?? true;
};

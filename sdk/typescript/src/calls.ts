// Runs the attempts of a worker's steps, whether they arrive over HTTP or as the lines of a pool program.
import { AsyncResource } from "node:async_hooks";
import { createHash } from "node:crypto";
import { copyFile, cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join, resolve, sep } from "node:path";
import { format } from "node:util";
import { scopes } from "./ambient.js";
import type { Client } from "./client.js";
import type { Origin } from "./code/operations.js";
import type { Source } from "./code/replayer.js";
import type { Run } from "./code/run.js";
import type { Coder } from "./coding.js";
import { downloadDirectory, uploadDirectory, type DirectoryValue } from "./directories.js";
import { classesLine, ClusterdError, describe, NonRetryableError, RetryableError, type Description } from "./errors.js";
import { download, storeOf, upload, type FileOptions, type FileStore, type FileValue } from "./files.js";
import { through, type Middleware } from "./middleware.js";
import { openStream, Outbox, type Stream, type Uplink } from "./outbox.js";
import { printDetail } from "./output.js";
import { split } from "./packed.js";
import { exitsWhenStuck, limitReached, type Limits } from "./retirement.js";
import { checkMethods } from "./signatures.js";
import { surroundingsOfCalls } from "./surroundings.js";
import { clearTimeout, setTimeout, steadyNow } from "./timers.js";
import { checkSize, encodePlain, INLINE_BYTES_MAX, pack, packExact, sendableText, unpack } from "./values.js";

const LINE_CHARACTERS = 1 << 16;
const UNSENT_LOG_CHARACTERS = 1 << 20;
const TIMER_MS_MAX = 2 ** 31 - 1;
const LINGER_MS = 2000; // The time that a function has to react to its signal.

export type CallId = string | number;

export interface Assignment extends Origin {
  call: CallId;
  process: string;
  instance: number;
  ref: number;
  attempt: number;
  input: unknown;
  /** It is null if the arguments have no types, and absent if the result can have none either. */
  args_types?: unknown;
  directory?: string;
  timeout_ms?: number;
  retries_left?: number;
  crashes?: number;
  /** Set by the poller if the input has no tags. */
  isPlain?: boolean;
}

/** One attempt of a call. */
export interface Call {
  readonly process: string;
  readonly instance: number;
  readonly ref: number;
  readonly attempt: number;
  /** 32 hexadecimal digits that are the same in all attempts, and differ between steps, forks and clusters. */
  readonly idempotencyKey: string;
  /** Aborted when the result is no longer needed. */
  readonly signal: AbortSignal;
  /** Adds a line, formatted as by `console.log`, to the step's log, which `workflow logs` and the web UI show. */
  log(...values: unknown[]): void;
  /** The W3C trace context with which the instance was started, if any. */
  readonly traceparent: string | undefined;
  /** Returns a stream of the instance. All that an attempt has written is readable before its result is. */
  stream<T = unknown>(name: string): Stream<T>;
  /** A directory for this call's files, which is deleted afterwards. */
  directory(): Promise<string>;
  /** Returns the local path of a File argument, after downloading it if necessary. */
  inputFile(argument: FileValue | string): Promise<string>;
  /** Returns the value that stands for a local file in a result, after uploading it if necessary. */
  outputFile(path: string): Promise<OutputValue>;
  /** This form takes options. It is a second signature, so that `paths.map(call.outputFile)` compiles. */
  outputFile(path: string, options?: FileOptions): Promise<OutputValue>;
  /** The same as `inputFile` for a Directory. */
  inputDirectory(argument: DirectoryValue | string): Promise<string>;
  /** The same as `outputFile` for a directory of at most 5,000 entries. */
  outputDirectory(path: string): Promise<OutputValue>;
}

/**
 * A worker gets a FileValue or a DirectoryValue, and a pool program gets a string. Only `any` lets both return the value
 * as their declared result, and also lets a caller test which it has.
 */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
type OutputValue = any;

/** Gets the process's parameters as one object. An exception fails the attempt. */
export type Handler<Input = never> = (input: Input, call: Call) => unknown;

export interface Failed extends Description {
  retry: boolean;
  timedOut?: boolean;
  /** Set if an uncaught error has ended the attempt, whose function may go on. */
  isUncaught?: boolean;
  retryAfterMs?: number;
  /** Set if the schema has rejected the arguments. */
  isRejected?: boolean;
  /** These two are for the middleware. */
  thrown?: unknown;
  isReported?: boolean;
}

/** How an attempt ended: its encoded result, or a failure. */
export type Result = string | Failed;

export function failed(message: string, retry: boolean, type = ""): Failed {
  return { type, message: sendableText(message, 4000), traceback: "", retry };
}

/** The calls whose schema has rejected their arguments, whatever a middleware makes of the error. */
export const rejectedCalls = new WeakSet<Call>();

function failureOf(thrown: unknown): Failed {
  const retryAfterMs = thrown instanceof RetryableError ? thrown.after : undefined;
  return { ...describe(thrown), retry: !(thrown instanceof NonRetryableError), retryAfterMs, thrown };
}

/** The traceback that the cluster records. */
export function recordedTraceback({ traceback, thrown }: Failed): string {
  return traceback + classesLine(thrown);
}

/** The members of a result, as JSON without braces. */
export function resultMembers(result: Result): string {
  return "".concat(...resultPieces(result));
}

/** The same in pieces, of which the value is one. */
export function resultPieces(result: Result): string[] {
  if (typeof result === "string") {
    const [json, types] = split(result);
    return types ? ['"output":', json, `,"metadata":{"types":${types}}`] : ['"output":', json];
  }
  const { type, message, retry, timedOut, extras = "" } = result;
  const members = {
    error: message,
    type: type || undefined,
    traceback: recordedTraceback(result) || undefined,
    retry,
    timed_out: timedOut,
    retry_after_ms: result.retryAfterMs,
    metadata: result.isRejected ? { rejected: true } : undefined,
  };
  return [JSON.stringify(members).slice(1, -1), extras];
}

/** The same for a pool, which takes only the message of a failure. */
export function poolResultMembers(result: Result): string {
  if (typeof result === "string") return resultMembers(result);
  const { type, message, retry } = result;
  const error = type && type !== "NonRetryableError" ? `${type}: ${message}` : message;
  return JSON.stringify({ error, retry }).slice(1, -1);
}

export function logLine(values: unknown[]): string {
  return `${sendableText(format(...values), LINE_CHARACTERS)}\n`;
}

/** What an attempt runs. */
export interface Work {
  work: (call: Call) => unknown;
  /** After this time the attempt fails, and its slot is free again. */
  timeoutMs?: number;
  /** Set for a `ctx.run`, whose result is stored exactly. */
  exact?: boolean;
  /** Set for a process of a .flow file, whose result has the type that the file declares. */
  plain?: boolean;
  /** Set if nothing would read the types of the result. */
  withoutTypes?: boolean;
  /** The async context to start from. The default is the caller's. */
  context?: AsyncResource;
  /** Called if a middleware has put off the work. */
  keepVariables?(): void;
}

/** The query of an ORM is not a Promise, and begins when its `then` is called. That has to happen in the attempt's context. */
function callNow(work: Work, call: Call, middleware: readonly Middleware[]): unknown {
  let hasBegun = false;
  const output = through(middleware, "step", call, () => ((hasBegun = true), work.work(call)));
  if (!hasBegun) work.keepVariables?.();
  return typeof (output as Partial<PromiseLike<unknown>>)?.then === "function" ? Promise.resolve(output) : output;
}

const copyDirectory = (from: string, to: string) => cp(from, to, { recursive: true, dereference: true });

export class Attempt implements Call {
  readonly process: string;
  readonly instance: number;
  readonly ref: number;
  readonly attempt: number;
  readonly traceparent: string | undefined;
  readonly origin: Origin;
  readonly outbox: Outbox;
  readonly coder?: Coder;
  cancelled = false;
  cancelledAt = Infinity;
  /** These are for a `ctx.run`. It may begin before its call arrives, and `onCall` tells of that or of its cancellation. */
  run?: Run;
  source?: Source;
  onCall?: () => void;
  /** Called if its function still runs some time after its timeout. */
  onStuck?: () => void;
  #timeoutMs = Infinity;
  #ended = false;
  #unsentLog = "";
  #lastWarning = "";
  #began = false;
  #deadline = Infinity;
  #settle?: (result: Result) => void;
  #function?: Promise<unknown>; // Settles when the function ends, even after its timeout.
  #timer?: NodeJS.Timeout;
  #temporary?: Promise<string>;
  #controller?: AbortController;
  readonly #directory?: string;
  readonly #client?: Client;

  constructor(
    place: Omit<Assignment, "call" | "input">,
    client: Client | undefined,
    private writeLog?: (text: string) => void,
  ) {
    ({ process: this.process, instance: this.instance, ref: this.ref, attempt: this.attempt } = place);
    const { traceparent, started_ms, lineage, no_function } = place;
    this.origin = { traceparent, started_ms, lineage, no_function };
    this.traceparent = place.traceparent;
    this.#directory = place.directory;
    this.#client = client;
    this.outbox = new Outbox((this.coder = client?.transport.coder));
    checkMethods("call", this);
  }

  get idempotencyKey(): string {
    const { lineage } = this.origin;
    return createHash("sha256")
      .update(`${lineage} ${this.instance} ${this.ref} ${this.process}`)
      .digest("hex")
      .slice(0, 32);
  }

  // Most calls never use their signal, and creating one is a noticeable part of a short call.
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.cancelled) this.#controller.abort();
    return this.#controller.signal;
  }

  cancel(): void {
    if (this.#ended) return;
    if (!this.cancelled) this.cancelledAt = steadyNow();
    this.cancelled = true;
    this.#timer?.unref();
    // Listeners run in the caller's scope, and an error that they throw must count as this attempt's.
    if (this.#controller) scopes.run({ call: this }, () => this.#controller!.abort());
    this.onCall?.();
  }

  /** Whether its function has begun, and has neither ended nor timed out. */
  get isRunning(): boolean {
    return this.#began && !this.#ended && !this.isOverdue;
  }

  /** The end of a function that may outlast its timeout, if that would make the worker exit. */
  get lateEnd(): Promise<unknown> | undefined {
    return this.onStuck && !this.#ended ? this.#function : undefined;
  }

  get isOverdue(): boolean {
    return steadyNow() >= this.#deadline;
  }

  /** Begins the timeout again, or suspends it. */
  resetTimeout(isCounting: boolean): void {
    this.#deadline = isCounting ? steadyNow() + this.#timeoutMs : Infinity;
    if (isCounting) this.#timer?.refresh();
  }

  /** Ends an attempt whose function will never go on. */
  giveUp(): void {
    this.#abort({
      ...failed(`the attempt took longer than ${this.#timeoutMs} ms`, true, "TimeoutError"),
      timedOut: true,
    });
  }

  /** Fails the attempt for an error that nothing has caught. Returns false if it has ended already. */
  failUncaught(error: unknown): boolean {
    if (this.#ended || this.cancelled || !this.#settle) return false;
    this.#abort({ ...failureOf(error), isUncaught: true });
    return true;
  }

  /** The function goes on, because nothing but its signal can stop it. */
  #abort(failure: Failed): void {
    if (!this.#settle) return;
    clearTimeout(this.#timer);
    this.#deadline = 0;
    this.#settle(failure);
    this.cancel();
  }

  log = (...values: unknown[]) => {
    if (this.writeLog) this.writeLog(logLine(values));
    else if (this.#unsentLog.length < UNSENT_LOG_CHARACTERS) this.#unsentLog += logLine(values);
  };

  /** Passes on what a run has logged before it was recorded, and all later lines. */
  logTo(write: (text: string) => void): void {
    this.writeLog = write;
    if (this.#unsentLog) write(this.#unsentLog);
  }

  /** Tells a run that its call has arrived. */
  connect(uplink: Uplink, call: CallId, source: Source): void {
    this.outbox.connect(uplink, call);
    this.source = source;
    this.onCall?.();
  }

  stream = <T>(name: string): Stream<T> =>
    openStream(name, (text) => {
      if (this.cancelled) return;
      if (this.#ended)
        throw new ClusterdError(`${this.process} has ended, and can no longer write to the stream ${name}`);
      this.outbox.write(name, text);
    });

  warnOnce(warning: string): void {
    if (warning !== this.#lastWarning) this.log(`warning: ${warning}`);
    this.#lastWarning = warning;
  }

  directory = async () => this.#directory ?? (this.#temporary ??= mkdtemp(join(tmpdir(), "clusterd-")));

  async #newPath(name: string): Promise<string> {
    return join(await mkdtemp(join(await this.directory(), "file-")), basename(name));
  }

  /** A pool program has none, because its node transfers the files and gives it paths. */
  get #store(): FileStore | undefined {
    return this.#client ? storeOf(this.#client.transport) : surroundingsOfCalls.get(this)?.files;
  }

  async #input<T extends { name: string }>(
    type: string,
    argument: T | string,
    fetch: (store: FileStore, value: T, path: string) => Promise<void>,
  ): Promise<string> {
    if (typeof argument === "string") return argument;
    const store = this.#store;
    if (!store) throw new NonRetryableError(`the argument is not of type ${type}`);
    if (type === "File" && ["", ".", ".."].includes(basename(argument.name)))
      throw new NonRetryableError(
        `cannot save the File ${JSON.stringify(argument.name)}, because that does not end in a file's name`,
      );
    const path = await this.#newPath(argument.name);
    await fetch(store, argument, path);
    return path;
  }

  async #output<T>(
    path: string,
    send: (store: FileStore, path: string) => Promise<T>,
    copy: (from: string, to: string) => Promise<void>,
  ): Promise<T | string> {
    const store = this.#store;
    if (store) return send(store, path);
    if (resolve(path).startsWith(resolve(await this.directory()) + sep)) return resolve(path);
    const inside = await this.#newPath(resolve(path));
    await copy(path, inside);
    return inside;
  }

  inputFile = (argument: FileValue | string) => this.#input("File", argument, download);
  outputFile = (path: string, options?: FileOptions) =>
    this.#output(path, (store) => upload(store, path, undefined, options), copyFile);
  inputDirectory = (argument: DirectoryValue | string) => this.#input("Directory", argument, downloadDirectory);
  outputDirectory = (path: string) => this.#output(path, uploadDirectory, copyDirectory);

  /**
   * Never throws or rejects. A function that is not async gets its result at once, because promises and timers are most of
   * the cost of a short step.
   */
  start(work: Work, middleware: readonly Middleware[]): Result | Promise<Result> {
    const { timeoutMs, context } = work;
    // A new resource for each attempt keeps `AsyncLocalStorage.enterWith` from reaching any other.
    const begin = () =>
      new AsyncResource("clusterd.attempt").runInAsyncScope(() =>
        scopes.run({ call: this }, callNow, work, this, middleware),
      );
    let output: unknown;
    try {
      if (this.cancelled) throw new Error("the call was cancelled");
      this.#began = true;
      this.#timeoutMs = timeoutMs ?? Infinity;
      this.resetTimeout(true);
      output = context ? context.runInAsyncScope(begin) : begin();
      if (!this.#temporary && !(output instanceof Promise)) return this.#encode(output, work);
    } catch (error) {
      output = Promise.reject(error);
    }
    return this.#limit(this.#await(output, work), timeoutMs ?? Infinity);
  }

  async #await(output: unknown, work: Work): Promise<Result> {
    try {
      return this.#encode(await output, work);
    } catch (error) {
      this.#ended = true;
      return { ...failureOf(error), isRejected: rejectedCalls.has(this) };
    } finally {
      if (this.#temporary)
        await this.#temporary.then((path) => rm(path, { recursive: true, force: true })).catch(() => {});
    }
  }

  #encode(output: unknown, { exact, plain, withoutTypes }: Work): Result {
    this.#ended = true;
    try {
      if (plain) return checkSize(encodePlain(output, "the result"), "the result", INLINE_BYTES_MAX);
      if (exact) return packExact(output, "the result");
      const packed = pack(output, "the result");
      return withoutTypes ? split(packed)[0] : packed;
    } catch (error) {
      return { ...describe(error), traceback: "", retry: false, thrown: error };
    }
  }

  /** Lets a timeout or an uncaught error end the attempt before its function ends. */
  #limit(result: Promise<Result>, timeoutMs: number): Promise<Result> {
    this.#function = result;
    return new Promise((settle) => {
      this.#settle = settle;
      const report = () => {
        if (this.#ended) return;
        console.error(
          `warning: ${this.process} in workflow ${this.instance} still runs after its timeout; pass call.signal to what it awaits`,
        );
        this.onStuck?.();
      };
      const expire = () => {
        if (this.#deadline === Infinity) return;
        this.giveUp();
        setTimeout(report, LINGER_MS).unref();
      };
      if (timeoutMs <= TIMER_MS_MAX) this.#timer = setTimeout(expire, timeoutMs);
      void result.then((ended) => (clearTimeout(this.#timer), settle(ended)));
    });
  }
}

/** Runs at most `concurrency` attempts at a time, and queues the others. */
export class Slots {
  #used = 0;
  readonly #queue = new Set<() => void>();
  readonly #running = new Set<Attempt>();
  /** Called when a cancelled attempt gives up its slot. */
  onFreed?: () => void;
  /** Whether an attempt was aborted, so that its function may never end. */
  hasTimedOut = false;
  /** Called with the reason when the process has to be replaced. The worker serves on if `drains` is false. */
  retire?: (reason: string, drains: boolean) => void;
  /** Once an attempt is stuck, this has the others that were running then and have not ended. */
  #awaited?: Set<Attempt>;
  /** Called for a failure of an attempt that was not cancelled before. */
  onFailure?: (attempt: Attempt, result: Failed) => void;
  #ended = 0;

  constructor(
    private readonly concurrency: number,
    private readonly middleware: readonly Middleware[],
    private readonly limits: Limits = {},
  ) {}

  /** The number of slots that attempts still use although they were cancelled this long ago. */
  lingering(ms = 0): number {
    const before = steadyNow() - ms;
    let count = 0;
    for (const attempt of this.#running) if (attempt.cancelledAt <= before) count++;
    return count;
  }

  /** If attempts that ignore their cancellation fill all slots, there is one more, so that other instances go on. */
  get #total(): number {
    return Math.max(this.concurrency, this.lingering(LINGER_MS) + 1);
  }

  /** True whenever all are, and much cheaper to find out. */
  get #isFirstCancelled(): boolean {
    const [first] = this.#running;
    return first?.cancelled ?? false;
  }

  get hasFree(): boolean {
    return this.#used < this.concurrency || (this.#isFirstCancelled && this.#used < this.#total);
  }

  /** The concurrency to offer. The cluster takes the slots of cancelled attempts for free. */
  get offered(): number {
    return Math.max(Math.min(this.#total - this.lingering(), (this.limits.maxCalls ?? Infinity) - this.#ended), 0);
  }

  /** Starts the queued attempts for which there is a slot. */
  admit(): void {
    for (const admit of this.#queue) {
      if (!this.hasFree) return;
      this.#used++;
      this.#queue.delete(admit);
      admit();
    }
  }

  run(attempt: Attempt, work: Work): Result | Promise<Result> {
    if (!this.hasFree) return new Promise<void>((admit) => this.#queue.add(admit)).then(() => this.#run(attempt, work));
    this.#used++;
    return this.#run(attempt, work);
  }

  #run(attempt: Attempt, work: Work): Result | Promise<Result> {
    const result = attempt.start(work, this.middleware);
    if (!(result instanceof Promise)) return this.#leave(attempt, result);
    this.#running.add(attempt);
    if (exitsWhenStuck(this.limits)) attempt.onStuck = () => this.#noteStuck(attempt);
    return result.then((ended) => this.#leave(attempt, ended));
  }

  /** The process cannot exit before its other attempts have ended, so it takes new calls until then. */
  #noteStuck({ process, instance }: Attempt): void {
    console.error(
      `warning: a retry of ${process} in workflow ${instance} waits until this attempt ends or the worker exits; with exitWhenStuck: false, it would not wait`,
    );
    this.#awaited ??= new Set(this.#running);
    this.retire?.(`${process} in workflow ${instance} is stuck`, this.#awaited.size === 0);
  }

  #leave(attempt: Attempt, result: Result): Result {
    if (typeof result !== "string" && (result.isUncaught || !attempt.cancelled))
      printDetail(
        `${attempt.process} failed in workflow ${attempt.instance}`,
        result.traceback || result.message,
        result.type,
      );
    if (typeof result !== "string" && (result.timedOut || result.isUncaught || !attempt.cancelled))
      this.onFailure?.(attempt, result);
    const reason = limitReached(this.limits, ++this.#ended);
    if (reason) this.retire?.(reason, true);
    if (this.#awaited?.delete(attempt) && this.#awaited.size === 0) this.retire?.("a step is stuck", true);
    if (typeof result !== "string" && (result.timedOut || result.isUncaught)) this.hasTimedOut = true;
    if (this.#running.delete(attempt) && attempt.cancelled) this.onFreed?.();
    this.#used--;
    this.admit();
    return result;
  }
}

/** Takes the result of a call. */
export type Finish = (result: Result) => void;
/**
 * Tells that the cluster no longer needs anything for a call, whether it has taken the result or not. If the call's code
 * still runs, it returns a promise for its end or its timeout. The cluster also waits for `lateEnd`, but a stopping worker
 * does not.
 */
export type Release = (isTaken: boolean) => { running?: Promise<unknown>; lateEnd?: Promise<unknown> } | void;

/** Passes on the result of an attempt, as soon as its chunks are stored. */
export function finishWith(attempt: Attempt, result: Result | Promise<Result>, finish: Finish): Release {
  const { outbox } = attempt;
  const afterChunks = (ended: Result) =>
    outbox.whenStored(() =>
      finish(outbox.refusal ? failed(outbox.refusal.message, outbox.refusal.reason !== "limit") : ended),
    );
  if (result instanceof Promise) void result.then(afterChunks);
  else afterChunks(result);
  return () => {
    if (outbox.isUsed) outbox.refuse({ reason: "stale", message: "the call was cancelled" });
    attempt.cancel();
    if (result instanceof Promise) return { running: attempt.isRunning ? result : undefined, lateEnd: attempt.lateEnd };
  };
}

/** Serves a call with the handler of its process. */
export function startStep(
  handlers: ReadonlyMap<string, Handler>,
  slots: Slots,
  attempt: Attempt,
  { input, args_types }: Pick<Assignment, "input" | "args_types">,
  options: Pick<Work, "plain" | "timeoutMs">,
): Result | Promise<Result> {
  const work = (call: Call) => {
    const handler = handlers.get(call.process);
    if (!handler) throw new NonRetryableError(`this program has no function for ${call.process}`);
    return handler(unpack(input, args_types) as never, call);
  };
  return slots.run(attempt, { work, withoutTypes: args_types === undefined, ...options });
}

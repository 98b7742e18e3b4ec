// Runs the attempts of a worker's steps, whether they arrive over HTTP or as the lines of a pool program.
import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join, resolve, sep } from "node:path";
import { format } from "node:util";
import { scopes } from "./ambient.js";
import type { Client } from "./client.js";
import { describe, NonRetryableError, type Description } from "./errors.js";
import type { FileValue } from "./files.js";
import { checkSize, encode, encodeExact, sendableText } from "./values.js";

const LINE_CHARACTERS = 1 << 16;
const TIMER_MS_MAX = 2 ** 31 - 1;

export type CallId = string | number;

export interface Assignment {
  call: CallId;
  process: string;
  instance: number;
  ref: number;
  attempt: number;
  input: unknown;
  directory?: string;
}

/** One attempt of a call. `instance` and `ref` are the same for every attempt, so together they make an idempotency key. */
export interface Call {
  readonly process: string;
  readonly instance: number;
  readonly ref: number;
  readonly attempt: number;
  /** Aborted when the result is no longer needed. */
  readonly signal: AbortSignal;
  /** Adds a line, formatted as by `console.log`, to the step's log, which `workflow logs` and the web UI show. */
  log(...values: unknown[]): void;
  /** A directory for this call's files, which is deleted afterwards. */
  directory(): Promise<string>;
  /** Returns the local path of a File argument, after downloading it if necessary. */
  inputFile(argument: FileValue | string): Promise<string>;
  /** Returns the value that stands for a local file in a result, after uploading it if necessary. */
  outputFile(path: string): Promise<FileValue | string>;
}

/** Gets the process's parameters as one object. An exception fails the attempt. */
export type Handler<Input = never> = (input: Input, call: Call) => unknown;

export interface Failed extends Description {
  retry: boolean;
  timedOut?: boolean;
}

/** How an attempt ended: its encoded result, or a failure. */
export type Result = string | Failed;

export function failed(message: string, retry: boolean, type = ""): Failed {
  return { type, message: sendableText(message, 4000), traceback: "", retry };
}

/** The members of a result, as JSON without braces. `plain` is the form for a pool, which has only a message. */
export function resultMembers(result: Result, plain = false): string {
  if (typeof result === "string") return `"output":${result}`;
  const { type, message, traceback, retry, timedOut } = result;
  const members = plain
    ? { error: type && type !== "NonRetryableError" ? `${type}: ${message}` : message, retry }
    : { error: message, type: type || undefined, traceback: traceback || undefined, retry, timed_out: timedOut };
  return JSON.stringify(members).slice(1, -1);
}

export function logLine(values: unknown[]): string {
  return `${sendableText(format(...values), LINE_CHARACTERS)}\n`;
}

/** What an attempt runs. */
export interface Work {
  work: (call: Call) => unknown;
  /** Set for a `ctx.run`, whose timeout the worker enforces, and whose result is stored exactly. */
  timeoutMs?: number;
}

export class Attempt implements Call {
  readonly process: string;
  readonly instance: number;
  readonly ref: number;
  readonly attempt: number;
  cancelled = false;
  #ended = false;
  #timer?: NodeJS.Timeout;
  #temporary?: Promise<string>;
  #controller?: AbortController;
  readonly #directory?: string;
  readonly #client?: Client;

  constructor(
    place: Omit<Assignment, "call" | "input">,
    client: Client | undefined,
    public writeLog: (text: string) => void,
  ) {
    ({ process: this.process, instance: this.instance, ref: this.ref, attempt: this.attempt } = place);
    this.#directory = place.directory;
    this.#client = client;
  }

  // Most calls never use their signal, and creating one is a noticeable part of a short call.
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.cancelled) this.#controller.abort();
    return this.#controller.signal;
  }

  cancel(): void {
    if (this.#ended) return;
    this.cancelled = true;
    this.#timer?.unref();
    this.#controller?.abort();
  }

  log = (...values: unknown[]) => this.writeLog(logLine(values));

  directory = async () => this.#directory ?? (this.#temporary ??= mkdtemp(join(tmpdir(), "clusterd-")));

  async #newPath(name: string): Promise<string> {
    return join(await mkdtemp(join(await this.directory(), "file-")), basename(name));
  }

  inputFile = async (argument: FileValue | string) => {
    if (typeof argument === "string") return argument;
    if (!this.#client) throw new NonRetryableError("the argument is not of type File");
    const path = await this.#newPath(argument.name);
    await this.#client.download(argument, path);
    return path;
  };

  outputFile = async (path: string) => {
    if (this.#client) return this.#client.upload(path);
    if (resolve(path).startsWith(resolve(await this.directory()) + sep)) return resolve(path);
    const copy = await this.#newPath(path);
    await copyFile(path, copy);
    return copy;
  };

  /**
   * Never throws or rejects. A function that is not async gets its result at once, because promises and timers are most of
   * the cost of a short step.
   */
  run({ work, timeoutMs }: Work): Result | Promise<Result> {
    const exact = timeoutMs !== undefined;
    let output: unknown;
    try {
      if (this.cancelled) throw new Error("the call was cancelled");
      output = scopes.run({ call: this }, work, this);
      if (!this.#temporary && typeof (output as Partial<PromiseLike<unknown>>)?.then !== "function")
        return this.#encode(output, exact);
    } catch (error) {
      output = Promise.reject(error);
    }
    const result = this.#await(output, exact);
    return exact && timeoutMs <= TIMER_MS_MAX ? this.#limit(result, timeoutMs) : result;
  }

  async #await(output: unknown, exact: boolean): Promise<Result> {
    try {
      return this.#encode(await output, exact);
    } catch (error) {
      this.#ended = true;
      return { ...describe(error), retry: !(error instanceof NonRetryableError) };
    } finally {
      if (this.#temporary)
        await this.#temporary.then((path) => rm(path, { recursive: true, force: true })).catch(() => {});
    }
  }

  #encode(output: unknown, exact: boolean): Result {
    this.#ended = true;
    try {
      return checkSize((exact ? encodeExact : encode)(output, "the result"), "the result");
    } catch (error) {
      return { ...describe(error), traceback: "", retry: false };
    }
  }

  /** After a timeout the function goes on, because nothing but its signal can stop it. */
  #limit(result: Promise<Result>, timeoutMs: number): Promise<Result> {
    return new Promise((settle) => {
      const expire = () => {
        settle({ ...failed(`the attempt took longer than ${timeoutMs} ms`, true, "TimeoutError"), timedOut: true });
        this.cancel();
      };
      this.#timer = setTimeout(expire, timeoutMs);
      void result.then((ended) => (clearTimeout(this.#timer), settle(ended)));
    });
  }
}

/** Runs at most `concurrency` attempts at a time, and queues the others. */
export class Slots {
  #free: number;
  readonly #queue = new Set<() => void>();

  constructor(concurrency: number) {
    this.#free = concurrency;
  }

  get hasFree(): boolean {
    return this.#free > 0;
  }

  run(attempt: Attempt, work: Work): Result | Promise<Result> {
    if (this.#free === 0)
      return new Promise<void>((admit) => this.#queue.add(admit)).then(() => this.#run(attempt, work));
    this.#free--;
    return this.#run(attempt, work);
  }

  #run(attempt: Attempt, work: Work): Result | Promise<Result> {
    const result = attempt.run(work);
    return result instanceof Promise
      ? result.then((ended) => this.#leave(attempt, ended))
      : this.#leave(attempt, result);
  }

  #leave(attempt: Attempt, result: Result): Result {
    if (typeof result !== "string" && !attempt.cancelled)
      console.error(`${attempt.process} failed in workflow ${attempt.instance}: ${result.traceback || result.message}`);
    const [admit] = this.#queue;
    if (admit) this.#queue.delete(admit);
    else this.#free++;
    admit?.();
    return result;
  }
}

/** Takes the result of a call. */
export type Finish = (result: Result) => void;
/** Tells that the cluster no longer needs anything for a call, whether it has taken the result or not. */
export type Release = () => void;

/** Passes on the result of an attempt, at once if it is there. */
export function finishWith(attempt: Attempt, result: Result | Promise<Result>, finish: Finish): Release {
  if (result instanceof Promise) void result.then(finish);
  else finish(result);
  return () => attempt.cancel();
}

/** Serves a call with the handler of its process. */
export function startStep(
  handlers: ReadonlyMap<string, Handler>,
  slots: Slots,
  attempt: Attempt,
  input: unknown,
): Result | Promise<Result> {
  const work = (call: Call) => {
    const handler = handlers.get(call.process);
    if (!handler) throw new NonRetryableError(`this program has no function for ${call.process}`);
    return handler(input as never, call);
  };
  return slots.run(attempt, { work });
}

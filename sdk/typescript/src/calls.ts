// Runs the calls of a worker, whether they arrive over HTTP or as the lines of a pool program.
import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join, resolve, sep } from "node:path";
import type { Client } from "./client.js";
import { NonRetryableError } from "./errors.js";
import type { FileValue } from "./files.js";
import { encode } from "./transport.js";

const MESSAGE_CHARACTERS = 4000;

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
  /** A directory for this call's files, which is deleted afterwards. */
  directory(): Promise<string>;
  /** Returns the local path of a File argument, after downloading it if necessary. */
  inputFile(argument: FileValue | string): Promise<string>;
  /** Returns the value that stands for a local file in a result, after uploading it if necessary. */
  outputFile(path: string): Promise<FileValue | string>;
}

/** Gets the process's parameters as one object. An exception fails the attempt. */
export type Handler<Input = never> = (input: Input, call: Call) => unknown;

class Attempt implements Call {
  readonly process: string;
  readonly instance: number;
  readonly ref: number;
  readonly attempt: number;
  cancelled = false;
  temporary?: Promise<string>;
  #controller?: AbortController;

  constructor(
    readonly assignment: Assignment,
    private readonly client: Client | undefined,
  ) {
    ({ process: this.process, instance: this.instance, ref: this.ref, attempt: this.attempt } = assignment);
  }

  // Most calls never use their signal, and creating one is a noticeable part of a short call.
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.cancelled) this.#controller.abort();
    return this.#controller.signal;
  }

  cancel(): void {
    this.cancelled = true;
    this.#controller?.abort();
  }

  directory = async () => this.assignment.directory ?? (this.temporary ??= mkdtemp(join(tmpdir(), "clusterd-")));

  async #newPath(name: string): Promise<string> {
    return join(await mkdtemp(join(await this.directory(), "file-")), basename(name));
  }

  inputFile = async (argument: FileValue | string) => {
    if (typeof argument === "string") return argument;
    if (!this.client) throw new NonRetryableError("the argument is not of type File");
    const path = await this.#newPath(argument.name);
    await this.client.download(argument, path);
    return path;
  };

  outputFile = async (path: string) => {
    if (this.client) return this.client.upload(path);
    if (resolve(path).startsWith(resolve(await this.directory()) + sep)) return resolve(path);
    const copy = await this.#newPath(path);
    await copyFile(path, copy);
    return copy;
  };
}

export function failure(call: CallId, message: string, retry = true): string {
  // The round trip through UTF-8 replaces unpaired surrogates, which the node refuses.
  const error = Buffer.from(message.slice(0, MESSAGE_CHARACTERS)).toString().replaceAll("\0", "\ufffd");
  return encode({ call, error, retry });
}

/** Runs at most `concurrency` handlers at a time. `finished` gets the id and the encoded result of every call. */
export class Runner {
  /** The calls that are running or queued. */
  readonly calls = new Map<CallId, Attempt>();
  readonly #queue = new Set<Attempt>();

  constructor(
    private readonly handlers: ReadonlyMap<string, Handler>,
    private readonly concurrency: number,
    private readonly client: Client | undefined,
    private readonly finished: (call: CallId, result: string) => void,
  ) {}

  start(assignment: Assignment): void {
    const attempt = new Attempt(assignment, this.client);
    this.calls.set(assignment.call, attempt);
    this.#queue.add(attempt);
    this.#runQueued();
  }

  cancel(call: CallId): void {
    this.calls.get(call)?.cancel();
  }

  #runQueued(): void {
    for (const attempt of this.#queue) {
      if (this.calls.size - this.#queue.size >= this.concurrency) return;
      this.#queue.delete(attempt);
      void this.#run(attempt).then((result) => {
        this.calls.delete(attempt.assignment.call);
        this.finished(attempt.assignment.call, result);
        this.#runQueued();
      });
    }
  }

  async #run(attempt: Attempt): Promise<string> {
    const { call, input } = attempt.assignment;
    let output: unknown;
    try {
      const handler = this.handlers.get(attempt.process);
      if (!handler) throw new NonRetryableError(`this program has no function for ${attempt.process}`);
      if (attempt.cancelled) throw new Error("the call was cancelled");
      output = await handler(input as never, attempt);
    } catch (error) {
      if (error instanceof NonRetryableError) return failure(call, error.message, false);
      if (!attempt.cancelled) console.error(`${attempt.process} failed in workflow ${attempt.instance}:`, error);
      return failure(call, String(error));
    } finally {
      await attempt.temporary?.then((path) => rm(path, { recursive: true, force: true })).catch(() => {});
    }
    try {
      return `{"call":${encode(call)},"output":${encode(output)}}`;
    } catch (error) {
      return failure(call, `the result cannot be sent as JSON: ${String(error)}`, false);
    }
  }
}

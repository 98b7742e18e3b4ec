// Runs workflow functions in the test's own process. Virtual time jumps to the next event whenever all functions wait.
import type { Call } from "../calls.js";
import { nameOf, type Arguments, type Step, type Workflow } from "../definitions.js";
import { ClusterdError, RequestError, WorkflowError } from "../errors.js";
import { signalName, type Sent, type SignalName, type SignalType } from "../message-types.js";
import { unpackText } from "../packed.js";
import type { Chunk } from "../records.js";
import { checkCall, checkMethods } from "../signatures.js";
import { attach, detach } from "../surroundings.js";
import { pack, unpack, type Json } from "../values.js";
import type { Worker } from "../worker.js";
import type { Model, Reply } from "./model.js";
import { FAULTS, World, type Faults, type TestStartOptions } from "./world.js";

export interface TestClusterOptions {
  /** Functions that replace steps, processes and `ctx.run`s of these names. That of a run gets its `args`, or else `{}`. */
  steps?: Record<string, (args: never, call: Call) => unknown>;
  /** After every event, replay the function from its start and throw NondeterminismError if it differs. The default is true. */
  replay?: boolean;
  /** The virtual time at the start. The default is the real time. */
  now?: Date | number;
  /** The virtual time that an attempt of a step takes. The default is 0. */
  stepMs?: (name: string, call: Call) => number;
  /**
   * A task that a client starts without a delay has ended, with its retries, when the start returns. One that a step
   * starts runs after that step.
   */
  eager?: boolean;
  /** Not part of the stable interface. */
  [FAULTS]?: Faults;
}

/** An instance in a TestCluster. */
export interface TestInstance<Result> {
  readonly id: number;
  /** The name of its workflow or task. */
  readonly name: string;
  /** The arguments with which it was started. */
  readonly args: Record<string, unknown>;
  /** "running", "completed", "failed" or "cancelled". */
  readonly state: string;
  /** The latest published value of each name. */
  readonly published: Record<string, unknown>;
  readonly labels: Record<string, string>;
  /** What the function and its steps have logged. */
  readonly log: string;
  /** Sends a signal, now or after `delayMs` of virtual time. Those of the same time queue up, as if no worker were there. */
  signal<Value>(signal: SignalType<Value>, ...rest: Sent<Value, { key?: unknown; delayMs?: number }>): void;
  signal(name: string, value?: unknown, options?: { key?: unknown; delayMs?: number }): void;
  /**
   * Sends a request, and lets virtual time pass until it has a reply.
   * @throws RequestError if it is refused or the instance ends first, and ClusterdError if nothing leads to a reply.
   */
  request<T = unknown>(name: string, value?: unknown, options?: { key?: unknown }): Promise<T>;
  /** Returns the chunks that a stream has so far, without those of replaced attempts. */
  stream<T = unknown>(name: string): Chunk<T>[];
  /** Cancels the instance, now or after `delayMs` of virtual time. */
  cancel(options?: { delayMs?: number }): void;
  /**
   * Lets virtual time pass until the instance has ended.
   * @throws WorkflowError if it fails or is cancelled, and ClusterdError if it waits for a signal that nothing will send.
   */
  result(): Promise<Result>;
}

/**
 * A cluster in memory for the workflows and steps of a worker, which need not be running. A client without an address
 * uses it in its steps, and anywhere between `attach` and `detach`. Where the flow control of a workflow would affect
 * a start, it throws ClusterdError.
 *
 * @example
 * const cluster = new TestCluster(worker, { steps: { Charge: () => "receipt-1" } });
 * const instance = cluster.start(checkout, { order });
 * instance.signal("approve", true, { delayMs: 3_600_000 });
 * assert.equal(await instance.result(), "receipt-1");
 */
export class TestCluster {
  /** The name of every attempt of a step or run so far, in order. */
  readonly attempts: string[];
  readonly #world: World;
  readonly #startedAt: number;

  constructor(worker: Worker, options: TestClusterOptions = {}) {
    checkCall("new", "TestCluster", arguments);
    this.#world = new World(worker.functions, options);
    this.#startedAt = this.#world.now;
    this.attempts = this.#world.attempts;
  }

  /** The virtual time. */
  get now(): Date {
    return new Date(this.#world.now);
  }

  /** The virtual time that has passed. */
  get elapsedMs(): number {
    return this.#world.now - this.#startedAt;
  }

  /** All instances so far, in the order of their starts. */
  get instances(): TestInstance<unknown>[] {
    return this.#world.instances.map((model) => this.#handle(model));
  }

  /** Makes every client without an address use this cluster, until `detach`. */
  attach(): this {
    attach(this.#world.surroundings);
    return this;
  }

  detach(): void {
    detach(this.#world.surroundings);
    this.#world.checkReplacements();
  }

  /** Replaces a step, a process or the runs of a name, as the option `steps` does. */
  replace<Args, Result>(step: Step<Args, Result>, body: (args: Args, call: Call) => Result | Promise<Result>): void;
  replace(name: string, body: (args: never, call: Call) => unknown): void;
  replace(step: string | Step<never>, body: (args: never, call: Call) => unknown): void {
    this.#world.replaced.set(nameOf(step), body);
  }

  /** Lets no function continue for `ms` of virtual time, now or after `delayMs`, as if no worker were there. */
  away(ms: number, { delayMs = 0 }: { delayMs?: number } = {}): void {
    const from = this.#world.now + delayMs;
    this.#world.absences.push([from, from + ms]);
    this.#world.later(delayMs + ms, () => {});
  }

  /** Lets this much virtual time pass. With 0, it runs every function as far as it gets now. */
  async advance(ms = 0): Promise<void> {
    const until = this.#world.now + ms;
    await this.#world.proceed(until, () => false);
    this.#world.now = Math.max(this.#world.now, until);
  }

  /** Lets time pass until all instances have ended or wait for good. Not part of the stable interface. */
  async [FAULTS](isClean: boolean): Promise<void> {
    await this.#world.proceed(Infinity, () => this.#world.hasEnded);
    if (isClean) this.#world.checkReplacements();
  }

  /**
   * Starts a workflow. It runs while the test awaits `advance` or a result.
   * @throws ClusterdError if the worker has no such workflow.
   */
  start<Args, Result>(
    workflow: Workflow<Args, Result>,
    ...rest: Arguments<Args, TestStartOptions>
  ): TestInstance<Json<Result>>;
  start<T = unknown>(workflow: string, args?: object, options?: TestStartOptions): TestInstance<T>;
  start(workflow: string | Workflow<never>, args: unknown = {}, options: TestStartOptions = {}): TestInstance<unknown> {
    const model = this.#world.start(nameOf(workflow), pack(args, "the arguments"), options)?.model;
    if (!model) throw new ClusterdError(`the worker has no workflow ${nameOf(workflow)}`);
    return this.#handle(model);
  }

  #handle(model: Model): TestInstance<unknown> {
    return checkMethods<TestInstance<unknown>>("instance", {
      id: model.id,
      name: model.workflow,
      get args() {
        return unpackText(model.args) as Record<string, unknown>;
      },
      get state() {
        return model.state;
      },
      get published() {
        return unpack(Object.fromEntries(model.published)) as Record<string, unknown>;
      },
      get labels() {
        return Object.fromEntries(model.labels);
      },
      get log() {
        return model.logged;
      },
      signal: (signal: SignalName, value: unknown = null, options: { key?: unknown; delayMs?: number } = {}) => {
        const [name, copy] = [signalName(signal), pack(value, "the signal")];
        this.#world.later(options.delayMs ?? 0, () => model.signal(name, options.key, copy));
      },
      request: (name, value = null, { key } = {}) => this.#request(model, name, key, value),
      stream: <T>(name: string) => {
        const latest = new Map<number, number>();
        for (const { ref, attempt } of [...model.streams.values()].flat())
          latest.set(ref, Math.max(attempt, latest.get(ref) ?? 0));
        const chunks = (model.streams.get(name) ?? []).filter(({ ref, attempt }) => attempt === latest.get(ref));
        return chunks.map((chunk) => ({ ...chunk, value: unpack(chunk.value) as T }));
      },
      cancel: ({ delayMs = 0 } = {}) => this.#world.later(delayMs, () => model.cancel()),
      result: () => this.#result(model),
    });
  }

  async #request<T>(model: Model, name: string, key: unknown, value: unknown): Promise<T> {
    const copy = pack(value, "the request");
    let reply: Reply | undefined;
    this.#world.later(0, () => {
      if (model.state === "running") model.signal(name, key, copy, { respond: (given) => (reply = given) });
      else reply = { error: { cause: "unanswered", type: "NotReceived", message: `workflow ${model.id} has ended` } };
    });
    await this.#world.proceed(Infinity, () => reply !== undefined);
    if (!reply) throw new ClusterdError(`${model.workflow} waits without replying to the request ${name}`);
    if ("error" in reply) throw new RequestError(reply.error.cause, reply.error, model.id);
    return unpackText(reply.value) as T;
  }

  async #result(model: Model): Promise<unknown> {
    await this.#world.proceed(Infinity, () => model.state !== "running");
    this.#world.checkReplacements();
    if (model.state === "completed") return unpackText(model.result);
    if (model.state === "running") throw model.endlessWait;
    const error = new WorkflowError(
      model.id,
      model.state,
      model.failure ? `${model.failure.type}: ${model.failure.message}` : model.cancellation,
      model.failure,
    );
    if (model.failure?.traceback) error.stack += `\nCaused by ${model.failure.traceback}`;
    throw error;
  }

  /** Starts a workflow like `start`, and returns its `result()`. */
  run<Args, Result>(
    workflow: Workflow<Args, Result>,
    ...rest: Arguments<Args, TestStartOptions>
  ): Promise<Json<Result>>;
  run<T = unknown>(workflow: string, args?: object, options?: TestStartOptions): Promise<T>;
  async run(workflow: string | Workflow<never>, args: unknown = {}, options: TestStartOptions = {}): Promise<unknown> {
    return this.start(nameOf(workflow), args as object, options).result();
  }
}

checkMethods("cluster", TestCluster.prototype);

// Runs workflow functions in the test's own process. Virtual time jumps to the next event whenever all functions wait.
import type { Call } from "../calls.js";
import type { StartOptions } from "../client.js";
import { nameOf, type Arguments, type Workflow } from "../definitions.js";
import { ClusterdError, WorkflowError } from "../errors.js";
import { decode, encode, type Json } from "../values.js";
import type { Worker } from "../worker.js";
import { Model, type Placement, type World } from "./model.js";

export { NondeterminismError } from "./model.js";

export interface TestClusterOptions {
  /** Functions that replace steps, processes and `ctx.run`s of these names. That of a run gets `{}` as its arguments. */
  steps?: Record<string, (args: never, call: Call) => unknown>;
  /** After every event, replay the function from its start and throw NondeterminismError if it differs. The default is true. */
  replay?: boolean;
  /** The virtual time at the start. The default is the real time. */
  now?: Date | number;
  /** The virtual time that an attempt of a step takes. The default is 0. */
  stepMs?: (name: string, call: Call) => number;
}

/** An instance in a TestCluster. */
export interface TestInstance<Result> {
  readonly id: number;
  /** "running", "completed", "failed" or "cancelled". */
  readonly state: string;
  /** The latest published value of each name. */
  readonly published: Record<string, unknown>;
  /** What the function and its steps have logged. */
  readonly log: string;
  /** Sends a signal, now or after `delayMs` of virtual time. */
  signal(name: string, value?: unknown, options?: { key?: unknown; delayMs?: number }): void;
  /** Cancels the instance, now or after `delayMs` of virtual time. */
  cancel(options?: { delayMs?: number }): void;
  /**
   * Lets virtual time pass until the instance has ended.
   * @throws WorkflowError if it fails or is cancelled, and ClusterdError if it waits for a signal that nothing will send.
   */
  result(): Promise<Result>;
}

type TestStartOptions = Pick<StartOptions, "key" | "queue" | "delayMs">;

/**
 * A cluster in memory for the workflows and steps of a worker, which need not be running. Steps run one at a time.
 *
 * @example
 * const cluster = new TestCluster(worker, { steps: { Charge: () => "receipt-1" } });
 * const instance = cluster.start(checkout, { order });
 * instance.signal("approve", true, { delayMs: 3_600_000 });
 * assert.equal(await instance.result(), "receipt-1");
 */
export class TestCluster {
  /** The name of every attempt of a step or run so far, in order. */
  readonly attempts: string[] = [];
  readonly #worker: Worker;
  readonly #world: World & { now: number };
  readonly #events: { at: number; action: () => unknown }[] = []; // The next one comes last.
  readonly #awake = new Set<Model>();
  readonly #keys = new Map<string, Model>();
  readonly #queues = new Map<string, Model>(); // The last instance of each.
  #instances = 0;
  #busy: Promise<unknown> = Promise.resolve();

  constructor(worker: Worker, { steps = {}, replay = true, now = Date.now(), stepMs }: TestClusterOptions = {}) {
    this.#worker = worker;
    const replaced = new Map(Object.entries(steps));
    this.#world = {
      now: +now,
      replay,
      later: (ms, action) => this.#later(ms, action),
      wake: (model) => this.#awake.add(model),
      start: (workflow, args, placement) => this.#start(workflow, args, placement),
      step: (name, isRun) => {
        const handler = replaced.get(name) ?? (isRun ? undefined : worker.functions.handlers.get(name));
        return handler && { handler, settings: worker.functions.settings.get(name) ?? {} };
      },
      attempted: (name, call) => (this.attempts.push(name), stepMs?.(name, call) ?? 0),
    };
  }

  /** The virtual time. */
  get now(): Date {
    return new Date(this.#world.now);
  }

  #later(ms: number, action: () => unknown): void {
    const at = this.#world.now + Math.max(ms, 0);
    let index = this.#events.length;
    while (index > 0 && this.#events[index - 1]!.at <= at) index--;
    this.#events.splice(index, 0, { at, action });
  }

  #start(workflow: string, args: unknown, { key, queue, delayMs }: Placement): ReturnType<World["start"]> {
    const existing = key ? this.#keys.get(key) : undefined;
    if (existing) return { model: existing, existed: true };
    const body = this.#worker.functions.workflows.get(workflow);
    if (!body) return undefined;
    const model = new Model(this.#world, ++this.#instances, workflow, body);
    if (key) this.#keys.set(key, model);
    const enqueue = () => {
      const before = queue ? this.#queues.get(queue) : undefined;
      if (queue) this.#queues.set(queue, model);
      if (before?.state === "running") before.whenEnded.push(() => model.begin(args));
      else model.begin(args);
    };
    if (delayMs) this.#later(delayMs, enqueue);
    else enqueue();
    return { model, existed: false };
  }

  /** Handles events up to a time, until `done` is true. Events of the same time share an activation. */
  #proceed(until: number, done: () => boolean): Promise<void> {
    const proceed = async () => {
      for (;;) {
        for (const model of this.#awake) {
          this.#awake.delete(model);
          await model.activate();
        }
        const at = this.#events.at(-1)?.at;
        if (done() || at === undefined || at > until) return;
        this.#world.now = at;
        while (this.#events.at(-1)?.at === at) await this.#events.pop()!.action();
      }
    };
    const result = this.#busy.then(proceed);
    this.#busy = result.catch(() => {});
    return result;
  }

  /** Lets this much virtual time pass. With 0, it runs every function as far as it gets now. */
  async advance(ms = 0): Promise<void> {
    const until = this.#world.now + ms;
    await this.#proceed(until, () => false);
    this.#world.now = Math.max(this.#world.now, until);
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
    const model = this.#start(nameOf(workflow), decode(encode(args, "the arguments")), options)?.model;
    if (!model) throw new ClusterdError(`the worker has no workflow ${nameOf(workflow)}`);
    return {
      id: model.id,
      get state() {
        return model.state;
      },
      get published() {
        return Object.fromEntries(model.published);
      },
      get log() {
        return model.logged;
      },
      signal: (name, value = null, { key, delayMs = 0 } = {}) => {
        const copy = decode(encode(value, "the signal"));
        this.#later(delayMs, () => model.signal(name, key, copy));
      },
      cancel: ({ delayMs = 0 } = {}) => this.#later(delayMs, () => model.cancel()),
      result: () => this.#result(model),
    };
  }

  async #result(model: Model): Promise<unknown> {
    await this.#proceed(Infinity, () => model.state !== "running");
    if (model.state === "completed") return model.result;
    if (model.state === "running")
      throw new ClusterdError(`${model.workflow} waits for a signal that nothing will send`);
    const error = new WorkflowError(
      model.id,
      model.state,
      model.failure && `${model.failure.type}: ${model.failure.message}`,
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

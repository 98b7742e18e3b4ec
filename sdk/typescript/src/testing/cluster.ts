// Runs workflow functions in the test's own process. Virtual time jumps to the next event whenever all functions wait.
import type { Call } from "../calls.js";
import { checks } from "../code/checks.js";
import { nameOf, type Arguments, type Step, type Workflow } from "../definitions.js";
import { ClusterdError, RequestError, WorkflowError } from "../errors.js";
import { checkLabels, type StartOptions } from "../options.js";
import type { Chunk } from "../records.js";
import { loadInspector } from "../runtime.js";
import { catchStrayErrors } from "../strays.js";
import { decode, encode, restore, type Json } from "../values.js";
import type { Worker } from "../worker.js";
import { Model, type Placement, type Reply, type World } from "./model.js";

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
  readonly labels: Record<string, string>;
  /** What the function and its steps have logged. */
  readonly log: string;
  /** Sends a signal, now or after `delayMs` of virtual time. Those of the same time queue up, as if no worker were there. */
  signal(name: string, value?: unknown, options?: { key?: unknown; delayMs?: number }): void;
  /**
   * Sends a request, and lets virtual time pass until it has a reply.
   * @throws RequestError if it is refused or the instance ends first, and ClusterdError if nothing leads to a reply.
   */
  request<T = unknown>(name: string, value?: unknown, options?: { key?: unknown }): Promise<T>;
  /** Returns the chunks that a stream has so far. */
  stream<T = unknown>(name: string): Chunk<T>[];
  /** Cancels the instance, now or after `delayMs` of virtual time. */
  cancel(options?: { delayMs?: number }): void;
  /**
   * Lets virtual time pass until the instance has ended.
   * @throws WorkflowError if it fails or is cancelled, and ClusterdError if it waits for a signal that nothing will send.
   */
  result(): Promise<Result>;
}

type TestStartOptions = Pick<StartOptions, "key" | "queue" | "delayMs" | "labels" | "deadlineMs">;

/**
 * A cluster in memory for the workflows and steps of a worker, which need not be running.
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
  readonly #replaced: Map<string, (args: never, call: Call) => unknown>;
  readonly #instances: Model[] = [];
  readonly #absences: [from: number, until: number][] = [];
  readonly #startedAt: number;
  #busy: Promise<unknown> = loadInspector();

  constructor(worker: Worker, { steps = {}, replay = true, now = Date.now(), stepMs }: TestClusterOptions = {}) {
    checks.enabled = true;
    catchStrayErrors();
    this.#worker = worker;
    this.#replaced = new Map(Object.entries(steps));
    this.#startedAt = +now;
    this.#world = {
      now: +now,
      replay,
      later: (ms, action) => this.#later(ms, action),
      wake: (model) => this.#awake.add(model),
      start: (workflow, args, placement) => this.#start(workflow, args, placement),
      absence: () => this.#absence(),
      instance: (id) => (typeof id === "string" ? this.#keys.get(id) : this.#instances[id - 1]),
      step: (name, isRun) => {
        const handler = this.#replaced.get(name) ?? (isRun ? undefined : worker.functions.handlers.get(name));
        return handler && { handler, settings: worker.functions.settings.get(name) ?? {} };
      },
      attempted: (name, call) => (this.attempts.push(name), stepMs?.(name, call) ?? 0),
    };
  }

  /** The virtual time. */
  get now(): Date {
    return new Date(this.#world.now);
  }

  /** The virtual time that has passed. */
  get elapsedMs(): number {
    return this.#world.now - this.#startedAt;
  }

  /** Replaces a step, a process or the runs of a name, as the option `steps` does. */
  replace<Args, Result>(step: Step<Args, Result>, body: (args: Args, call: Call) => Result | Promise<Result>): void;
  replace(name: string, body: (args: never, call: Call) => unknown): void;
  replace(step: string | Step<never>, body: (args: never, call: Call) => unknown): void {
    this.#replaced.set(nameOf(step), body);
  }

  /** Lets no function continue for `ms` of virtual time, now or after `delayMs`, as if no worker were there. */
  away(ms: number, { delayMs = 0 }: { delayMs?: number } = {}): void {
    const from = this.#world.now + delayMs;
    this.#absences.push([from, from + ms]);
    this.#later(delayMs + ms, () => {});
  }

  /** The time until a worker is there. */
  #absence(): number {
    const { now } = this.#world;
    return Math.max(0, ...this.#absences.map(([from, until]) => (from <= now ? until - now : 0)));
  }

  #later(ms: number, action: () => unknown): void {
    const at = this.#world.now + Math.max(ms, 0);
    let index = this.#events.length;
    while (index > 0 && this.#events[index - 1]!.at <= at) index--;
    this.#events.splice(index, 0, { at, action });
  }

  #start(workflow: string, args: unknown, placement: Placement): ReturnType<World["start"]> {
    const { key, queue, delayMs, labels, deadlineMs, reuseKey } = placement;
    const existing = key ? this.#keys.get(key) : undefined;
    if (existing && (existing.state === "running" || !reuseKey)) return { model: existing, existed: true };
    const code = this.#worker.functions.workflows.get(workflow);
    if (!code) return undefined;
    const model = new Model(this.#world, this.#instances.length + 1, workflow, code);
    this.#instances.push(model);
    if (key) this.#keys.set(key, model);
    for (const [name, value] of Object.entries<string>(checkLabels(labels) ?? {})) model.labels.set(name, value);
    const enqueue = () => {
      if (deadlineMs) this.#later(deadlineMs, () => model.cancel("deadline exceeded"));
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
        for (const model of this.#absence() > 0 ? [] : this.#awake) {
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
        return restore(Object.fromEntries(model.published)) as Record<string, unknown>;
      },
      get labels() {
        return Object.fromEntries(model.labels);
      },
      get log() {
        return model.logged;
      },
      signal: (name, value = null, { key, delayMs = 0 } = {}) => {
        const copy = decode(encode(value, "the signal"));
        this.#later(delayMs, () => model.signal(name, key, copy));
      },
      request: (name, value = null, { key } = {}) => this.#request(model, name, key, value),
      stream: <T>(name: string) =>
        (model.streams.get(name) ?? []).map((chunk) => ({ ...chunk, value: restore(chunk.value) as T })),
      cancel: ({ delayMs = 0 } = {}) => this.#later(delayMs, () => model.cancel()),
      result: () => this.#result(model),
    };
  }

  async #request<T>(model: Model, name: string, key: unknown, value: unknown): Promise<T> {
    const copy = decode(encode(value, "the request"));
    let reply: Reply | undefined;
    this.#later(0, () => {
      if (model.state === "running") model.signal(name, key, copy, { respond: (given) => (reply = given) });
      else reply = { error: { cause: "unanswered", type: "NotReceived", message: `workflow ${model.id} has ended` } };
    });
    await this.#proceed(Infinity, () => reply !== undefined);
    if (!reply) throw new ClusterdError(`${model.workflow} waits without replying to the request ${name}`);
    if ("error" in reply) throw new RequestError(reply.error.cause, reply.error, model.id);
    return restore(reply.value) as T;
  }

  async #result(model: Model): Promise<unknown> {
    await this.#proceed(Infinity, () => model.state !== "running");
    if (model.state === "completed") return restore(model.result);
    if (model.state === "running")
      throw new ClusterdError(`${model.workflow} waits for a signal that nothing will send`);
    const error = new WorkflowError(
      model.id,
      model.state,
      model.failure ? `${model.failure.type}: ${model.failure.message}` : model.cancellation,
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

// What the instances of a TestCluster share: virtual time with its events, keys and queues, and the functions of steps.
import { randomUUID } from "node:crypto";
import type { Call } from "../calls.js";
import { checks } from "../code/checks.js";
import type { ValueType } from "../declarations.js";
import type { WorkflowCode } from "../definitions.js";
import { ClusterdError, type StepError } from "../errors.js";
import { SIGNAL_PREFIX, type Emitted, type EmittedEvent } from "../events.js";
import { checkLabels, type StartOptions } from "../options.js";
import { messageOf, packedIn } from "../packed.js";
import { loadInspector } from "../runtime.js";
import { catchStrayErrors } from "../strays.js";
import type { Surroundings } from "../surroundings.js";
import type { Packed } from "../values.js";
import type { Functions } from "../worker.js";
import type { TestClusterOptions } from "./cluster.js";
import { Group, groupOf } from "./flow-control.js";
import { Model } from "./model.js";
import { Routes } from "./routes.js";
import { MemoryStore } from "./store.js";

const DEBOUNCES_BY_DEFAULT = 10;
const FAILURE_LABEL = "clusterd/failure-of";

export type TestStartOptions = Pick<StartOptions, "key" | "queue" | "delayMs" | "labels" | "deadlineMs">;
type Placement = TestStartOptions & Pick<StartOptions, "reuseKey" | "debounceMs" | "debounceMaxMs">;

/** The option of a TestCluster, and its method, that only the crash test uses. */
export const FAULTS = Symbol("faults");
export type FaultKind = "repeat" | "replay" | "crash" | "cancel" | "interrupt";
export interface Faults {
  lineage: string;
  /** Is called wherever such a fault is possible, and tells whether it happens. */
  strikes(kind: FaultKind, step: string): boolean;
}

/** Returns the members that a declared type lacks, which the cluster refuses. */
function unknownMembers(type: ValueType | undefined, value: unknown): string[] {
  if (typeof type !== "object" || typeof value !== "object" || value === null) return [];
  if ("optional" in type) return unknownMembers(type.optional, value);
  if ("list" in type) return Object.values(value).flatMap((item) => unknownMembers(type.list, item));
  if (!("record" in type)) return [];
  return Object.entries(value).flatMap(([name, item]) => {
    const member = type.record.find((one) => one.name === name);
    return member ? unknownMembers(member.type, item) : [name];
  });
}

export class World {
  now: number;
  readonly lineage: string;
  readonly attempts: string[] = [];
  readonly emitted: Pick<EmittedEvent, "id" | "name" | "key" | "time_ms">[] = [];
  /** The instances that need an activation. */
  readonly awake = new Set<Model>();
  readonly replaced: Map<string, (args: never, call: Call) => unknown>;
  readonly absences: [from: number, until: number][] = [];
  /** The tasks that must have ended before the test goes on. */
  readonly eager: Model[] = [];
  readonly surroundings: Surroundings = { serve: (request) => this.#routes.serve(request), files: new MemoryStore() };
  readonly #routes = new Routes(this);
  readonly #events: { at: number; action: () => unknown }[] = []; // The next one comes last.
  readonly #keys = new Map<string, Model>();
  readonly #queues = new Map<string, Model>(); // The last instance of each.
  readonly #groups = new Map<string, Group>();
  #refusal?: string; // A step may catch the error, so `proceed` keeps throwing it.
  readonly instances: Model[] = [];
  #busy: Promise<unknown> = loadInspector();

  constructor(
    readonly functions: Functions,
    readonly options: TestClusterOptions,
  ) {
    this.now = +(options.now ?? Date.now());
    this.lineage = options[FAULTS]?.lineage ?? randomUUID();
    this.replaced = new Map(Object.entries(options.steps ?? {}));
    checks.enabled = true;
    catchStrayErrors();
  }

  instance(id: number | string): Model | undefined {
    return typeof id === "string" ? this.#keys.get(id) : this.instances[id - 1];
  }

  strikes(kind: FaultKind, step: string): boolean {
    return this.options[FAULTS]?.strikes(kind, step) ?? false;
  }

  get hasEnded(): boolean {
    return this.instances.every(({ state }) => state !== "running");
  }

  /** A failure skips steps, so only a test whose instances have all completed shows that a name is wrong. */
  checkReplacements(): void {
    const unused = this.replaced
      .keys()
      .find((name) => !this.attempts.includes(name) && !this.functions.handlers.has(name));
    if (!unused || this.instances.length === 0 || this.instances.some(({ state }) => state !== "completed")) return;
    const ran = [...new Set(this.attempts)].join(", ") || "none";
    throw new ClusterdError(`the replacement for ${unused} has replaced nothing; the steps that ran are: ${ran}`);
  }

  /** The time until a worker is there. */
  absence(): number {
    return Math.max(0, ...this.absences.map(([from, until]) => (from <= this.now ? until - this.now : 0)));
  }

  /** Runs `action` after this much virtual time. */
  later(ms: number, action: () => unknown): void {
    const at = this.now + Math.max(ms, 0);
    let index = this.#events.length;
    while (index > 0 && this.#events[index - 1]!.at <= at) index--;
    this.#events.splice(index, 0, { at, action });
  }

  /** Returns undefined if there is no such workflow. `existed` means that the key was in use. */
  start(
    workflow: string,
    args: Packed,
    placement: Placement,
    code = this.#codeOf(workflow),
  ): { model: Model; existed: boolean } | undefined {
    const { key, queue, delayMs, labels, deadlineMs, reuseKey, debounceMs, debounceMaxMs } = placement;
    const existing = key ? this.#keys.get(key) : undefined;
    if (existing && debounceMs && !existing.hasBegun) {
      const latest = existing.startedAt + (debounceMaxMs ?? DEBOUNCES_BY_DEFAULT * debounceMs);
      [existing.args, existing.dueAt] = [args, Math.min(this.now + debounceMs, latest)];
      existing.forgetEvents();
    }
    if (existing && (debounceMs ? !existing.hasBegun : existing.state === "running" || !reuseKey))
      return { model: existing, existed: true };
    if (!code) return undefined;
    const model = new Model(this, this.instances.length + 1, workflow, code);
    const { flow, on_failure: handler } = this.functions.rules.get(workflow) ?? {};
    [model.args, model.startedAt, model.dueAt] = [
      args,
      this.now,
      this.now + Math.max(delayMs ?? 0, flow?.debounceMs ?? 0),
    ];
    if (handler) model.whenEnded.push(() => this.#startFailureHandler(handler, model, key));
    this.instances.push(model);
    if (key) this.#keys.set(key, model);
    for (const [name, value] of Object.entries<string>(checkLabels(labels) ?? {})) model.labels.set(name, value);
    const enqueue = (): void => {
      if (model.dueAt > this.now) return this.later(model.dueAt - this.now, enqueue);
      this.#checkFlow(model, "begin");
      if (deadlineMs) this.later(deadlineMs, () => model.cancel("deadline exceeded"));
      const before = queue ? this.#queues.get(queue) : undefined;
      if (queue) this.#queues.set(queue, model);
      if (before?.state === "running") before.whenEnded.push(() => model.begin(model.args));
      else model.begin(model.args);
    };
    this.#checkFlow(model, "start");
    enqueue();
    return { model, existed: false };
  }

  #checkFlow(model: Model, step: keyof Group): void {
    const flow = this.functions.rules.get(model.workflow)?.flow;
    if (!flow || model.state !== "running") return;
    const name = groupOf(model, flow);
    if (!this.#groups.has(name)) this.#groups.set(name, new Group());
    const option = this.#groups.get(name)![step](model, flow);
    if (!option) return;
    this.#refusal =
      `the option ${option} of ${model.workflow} would affect this start, and a TestCluster does not apply it; ` +
      "test this with startNode(), whose advance() skips time";
    throw new ClusterdError(this.#refusal);
  }

  /** Starts a subscriber or a failure handler. A replacement runs as a task. */
  #trigger(name: string, args: Packed, labels: Record<string, string>): void {
    const started = this.start(name, args, { labels }, this.replaced.has(name) ? this.#aroundTask(name) : undefined);
    if (!started) throw new ClusterdError(`the worker has no workflow or task ${name}; add it to \`steps\``);
    if (this.options.eager && this.functions.tasks.has(name)) this.eager.push(started.model);
  }

  #startFailureHandler(handler: string, model: Model, key: string | null = null): void {
    const { id: instance, workflow, failure, cancellation, state } = model;
    const error = failure ? `${failure.type}: ${failure.message}\n${failure.traceback}` : cancellation;
    if (!error || state === "completed" || model.labels.has(FAILURE_LABEL)) return;
    const { args: given, args_types: types } = messageOf("args", model.args);
    const [nodes, root] = Array.isArray(types) ? [types, types.length - 1] : [[], types];
    const args_types = types && [...nodes, { is: "dict", members: { args: root } }];
    const args = packedIn({ args: { instance, workflow, key, args: given, error }, args_types }, "args");
    this.#trigger(handler, args, { [FAILURE_LABEL]: String(instance) });
  }

  /** Delivers an event without the cluster's limits. `signal` is the name that its waits have. */
  emit(signal: string, message: { key?: unknown; value: unknown; args_types?: unknown }): Emitted {
    const { key = null, value, args_types } = message;
    const event = signal.slice(SIGNAL_PREFIX.length);
    const woken = this.instances.reduce((sum, one) => sum + one.offerEvent(signal, key, packedIn(message, "value")), 0);
    const subscribers = [...this.functions.rules].filter(([, { on }]) => on?.includes(event));
    const args = packedIn({ args: { event, key, value }, args_types }, "args");
    const [labels, offered] = [{ "clusterd/event": event }, new Map(Object.entries({ key, value }))];
    const row = { id: this.emitted.length + 1, name: event, key, time_ms: this.now };
    this.emitted.push({ ...row, ...messageOf("value", packedIn(message, "value")) });
    for (const [workflow, rules] of subscribers) {
      const parameters = rules.parameters ?? this.functions.settings.get(workflow)?.parameters ?? [];
      const [unknown] = parameters.flatMap(({ name, type }) => unknownMembers(type, offered.get(name)));
      const cause = `the event does not fit ${workflow}: unknown member "${unknown}"`;
      if (unknown === undefined) this.#trigger(workflow, args, labels);
      else this.start(workflow, args, { labels }, { body: () => Promise.reject(new TypeError(cause)), middleware: [] });
    }
    return { started: subscribers.length, woken };
  }

  #codeOf(name: string): WorkflowCode | undefined {
    return this.functions.tasks.has(name) ? this.#aroundTask(name) : this.functions.workflows.get(name);
  }

  /** A workflow that does what the cluster does for a plain task. */
  #aroundTask(name: string): WorkflowCode {
    const fail = ({ type, message, details, traceback }: StepError) => {
      throw Object.assign(new Error(message), { name: type, details }, traceback && { stack: traceback });
    };
    const middleware = this.functions.middleware.map((each) => ({ step: each.step?.bind(each) }));
    return { body: async (ctx, args) => ctx.call(name, args).catch(fail), middleware };
  }

  /** Handles events up to a time, until `done` is true. Events of the same time share an activation. */
  proceed(until: number, done: () => boolean): Promise<void> {
    const proceed = async () => {
      for (;;) {
        for (const model of this.absence() > 0 ? [] : this.awake) {
          this.awake.delete(model);
          await model.activate();
        }
        if (this.#refusal) throw new ClusterdError(this.#refusal);
        const at = this.#events.at(-1)?.at;
        while (this.eager[0] && this.eager[0].state !== "running") {
          const { workflow, failure } = this.eager.shift()!;
          if (failure) console.error(`the task ${workflow} has failed: ${failure.traceback ?? failure.message}`);
        }
        if ((done() && this.eager.length === 0) || at === undefined || at > until) return;
        this.now = at;
        while (this.#events.at(-1)?.at === at) await this.#events.pop()!.action();
      }
    };
    const result = this.#busy.then(proceed);
    this.#busy = result.catch(() => {});
    return result;
  }
}

// What a cluster does for one instance, in memory: it keeps the journal and carries out the function's commands.
import { Attempt, type Result, type Work } from "../calls.js";
import { replay } from "../code/answer.js";
import { Execution } from "../code/execution.js";
import { toJournal, type Failure, type Outcome, type Recorded } from "../code/journal.js";
import type { RetryOptions, WorkflowFunction } from "../definitions.js";
import { ClusterdError } from "../errors.js";
import { decode, encode } from "../values.js";

/** A replay of a workflow function did something else than its first run. */
export class NondeterminismError extends ClusterdError {}

/** The members of all commands. Each has only some. */
interface Command {
  op: string;
  ref: number;
  name: string;
  args: unknown;
  value: unknown;
  key?: unknown;
  child: number;
  error: string;
  type: string;
  traceback: string;
  ms?: number;
  until_ms: number;
  timeout_ms?: number;
  retries?: number;
  backoff_ms?: number;
  backoff_max_ms?: number;
  queue?: string;
  delay_ms?: number;
  detached?: boolean;
}

interface Signal {
  name: string;
  key: string;
  value: unknown;
}

export interface Placement {
  key?: string;
  queue?: string;
  delayMs?: number;
}

/** What an instance needs from the cluster around it. */
export interface World {
  readonly now: number;
  readonly replay: boolean;
  /** Runs `action` after this much virtual time. */
  later(ms: number, action: () => unknown): void;
  /** Asks for an activation. */
  wake(instance: Model): void;
  /** Returns undefined if there is no such workflow. `existed` means that the key was in use. */
  start(workflow: string, args: unknown, placement: Placement): { model: Model; existed: boolean } | undefined;
  /** The function of a step, or of a run if the test has replaced it. */
  step(
    name: string,
    isRun: boolean,
  ): { handler: (args: never, call: Attempt) => unknown; settings: RetryOptions } | undefined;
  /** Notes an attempt, and returns the virtual time that it takes. */
  attempted(name: string, attempt: Attempt): number;
}

export class Model {
  state = "running";
  result: unknown;
  failure?: Failure;
  logged = "";
  readonly published = new Map<string, unknown>();
  readonly whenEnded: (() => void)[] = [];

  #execution?: Execution;
  #outcomes: { seq: number; text: string }[] = []; // As text, so that no function can change a recorded value.
  readonly #operations = new Map<number, Recorded>();
  readonly #open = new Set<number>();
  readonly #running = new Set<number>(); // Runs in the middle of an attempt.
  readonly #signals: Signal[] = [];
  readonly #waits = new Map<number, Omit<Signal, "value">>();
  readonly #taken = new Map<number, Signal>();
  readonly #children = new Map<number, { model: Model; attached: boolean }>();
  #seq = 0;
  #answered = 0;
  #nextRef = 1;
  #cancel: "no" | "asked" | "recorded" = "no";

  constructor(
    private readonly world: World,
    readonly id: number,
    readonly workflow: string,
    private readonly body: WorkflowFunction<never, unknown>,
  ) {}

  #record(outcome: object): void {
    const seq = ++this.#seq;
    this.#outcomes.push({ seq, text: encode({ seq, time_ms: this.world.now, ...outcome }) });
    this.world.wake(this);
  }

  begin(args: unknown): void {
    if (this.state !== "running") return;
    this.#execution = new Execution(this.workflow, this.id, this.body);
    this.#outcomes = [];
    this.#operations.clear();
    this.#record({ type: "start", args, first_ref: this.#nextRef, seed: `${this.id}/${this.#seq}` });
  }

  #resolve(ref: number, value: unknown = null): void {
    if (this.#open.delete(ref)) this.#record({ type: "result", ref, value });
  }

  #reject(ref: number, error: Failure): void {
    if (this.#open.delete(ref)) this.#record({ type: "failure", ref, error });
  }

  signal(name: string, key: unknown, value: unknown): void {
    this.#signals.push({ name, key: encode(key), value });
    this.#matchSignals();
  }

  #matchSignals(): void {
    for (const [ref, { name, key }] of this.#waits) {
      const index = this.#signals.findIndex((signal) => signal.name === name && signal.key === key);
      if (index < 0) continue;
      const [signal] = this.#signals.splice(index, 1);
      this.#waits.delete(ref);
      this.#taken.set(ref, signal!);
      this.#resolve(ref, signal!.value);
    }
  }

  cancel(): void {
    if (this.state !== "running") return;
    if (!this.#execution) return this.#end("cancelled");
    if (this.#cancel === "no") this.#cancel = "asked";
    this.world.wake(this);
  }

  /** Delivers the new outcomes to the function, and carries out its commands. */
  async activate(): Promise<void> {
    if (this.state !== "running" || (this.#cancel === "asked" && this.#running.size > 0)) return;
    if (this.#cancel === "asked") {
      this.#cancel = "recorded";
      this.#record({ type: "cancel" });
    }
    const execution = this.#execution!;
    let first = this.#outcomes.length;
    while (first > 0 && this.#outcomes[first - 1]!.seq > this.#answered) first--;
    if (first === this.#outcomes.length) return;
    await execution.deliver(this.#outcomes.slice(first).map(({ text }) => decode(text) as Outcome));
    if (this.world.replay) await this.#compareWithReplay(execution);
    this.#answered = this.#seq;
    this.logged += execution.logged;
    execution.logged = "";
    for (const { text, run } of execution.commands.splice(0)) this.#carryOut(decode(text) as Command, run);
    this.#matchSignals();
  }

  async #compareWithReplay(first: Execution): Promise<void> {
    const outcomes = this.#outcomes.map(({ text }) => decode(text) as Outcome);
    const journal = toJournal([...outcomes, ...this.#operations.values()], this.#answered);
    const second = await replay(new Execution(this.workflow, this.id, this.body), journal);
    if (second.mismatch) throw new NondeterminismError(second.mismatch);
    // A stack has the frames of the caller too.
    const [these, those] = [first, second].map(({ commands }) =>
      commands.map(({ text }) =>
        text.startsWith('{"op":"fail"') ? encode({ ...JSON.parse(text), traceback: undefined }) : text,
      ),
    ) as [string[], string[]];
    for (let index = 0; index < Math.max(these.length, those.length); index++) {
      if (these[index] === those[index]) continue;
      throw new NondeterminismError(
        `${this.workflow} issued ${these[index] ?? "nothing"}, but its replay issued ${those[index] ?? "nothing"}`,
      );
    }
  }

  #carryOut(command: Command, run: Work | undefined): void {
    const { op, ref, name } = command;
    if (op === "cancel") return this.#cancelOperation(ref);
    if (op === "publish") return void this.published.set(name, command.value);
    if (op === "return") return this.#end("completed", command.value);
    if (op === "cancelled" || (op === "restart" && this.#cancel === "recorded")) return this.#end("cancelled");
    if (op === "restart") return (this.#cancelOpen(), this.begin(command.args));
    if (op === "fail") {
      this.failure = { cause: "error", message: command.error, type: command.type, traceback: command.traceback };
      return this.#end("failed");
    }
    this.#operations.set(ref, { type: "operation", ref, op, name: name ?? op });
    this.#nextRef = ref + 1;
    if (op !== "changed") this.#open.add(ref);
    if (op === "run" || op === "call") this.#startStep(command, run);
    else if (op === "sleep")
      this.world.later(command.ms ?? command.until_ms - this.world.now, () => this.#resolve(ref));
    else if (op === "signal") this.#wait(command);
    else if (op === "start") this.#startChild(command);
    else if (op !== "changed") this.#tellChild(command);
  }

  #wait({ ref, name, key, timeout_ms }: Command): void {
    this.#waits.set(ref, { name, key: encode(key) });
    if (timeout_ms === undefined) return;
    const expire = () => this.#waits.delete(ref) && this.#reject(ref, { cause: "timeout", message: "timed out" });
    this.world.later(timeout_ms, expire);
  }

  #startStep(command: Command, run: Work | undefined): void {
    const { ref, name } = command;
    const step = this.world.step(name, run !== undefined);
    if (!run && !step)
      return this.#reject(ref, { cause: "not_found", message: `there is no step ${name}; add it to \`steps\`` });
    const args = encode(command.args ?? {});
    const work = step
      ? { ...run, work: (call: unknown) => step.handler(decode(args) as never, call as Attempt) }
      : run!;
    const { retries, backoff_ms: backoffMs, backoff_max_ms: backoffMaxMs } = command;
    const settings = run ? { retries, backoffMs, backoffMaxMs } : step!.settings;
    const attempt = async (number: number) => {
      if (!this.#open.has(ref)) return;
      const place = { process: name, instance: this.id, ref, attempt: number };
      const call = new Attempt(place, undefined, (text) => (this.logged += text));
      const ms = this.world.attempted(name, call);
      if (run) this.#running.add(ref);
      const result = await call.run(work);
      this.world.later(ms, () => finish(number, result));
    };
    const finish = (number: number, result: Result) => {
      if (this.#running.delete(ref)) this.world.wake(this);
      if (typeof result === "string") return this.#resolve(ref, decode(result));
      const { type, message, traceback, retry, timedOut } = result;
      if (!retry || number > (settings.retries ?? 2))
        return this.#reject(ref, { cause: timedOut ? "timeout" : "error", type, message, traceback });
      const delay = Math.min((settings.backoffMs ?? 1000) * 2 ** (number - 1), settings.backoffMaxMs ?? 60000);
      this.world.later(delay, () => attempt(number + 1));
    };
    this.world.later(0, () => attempt(1));
  }

  #startChild({ ref, name, args, key, queue, delay_ms, detached }: Command): void {
    const started = this.world.start(name, args, { key: key as string | undefined, queue, delayMs: delay_ms });
    if (!started) return this.#reject(ref, { cause: "not_found", message: `there is no workflow ${name}` });
    const { model, existed } = started;
    this.#children.set(ref, { model, attached: !existed && !detached });
    const settle = () => {
      if (model.state === "completed") this.#resolve(ref, model.result);
      else this.#reject(ref, model.failure ?? { cause: "cancelled", message: `workflow ${model.id} was cancelled` });
    };
    if (model.state === "running") model.whenEnded.push(settle);
    else settle();
  }

  #tellChild({ op, ref, child, name, key, value }: Command): void {
    const model = this.#children.get(child)?.model;
    if (!model || (op === "send" && model.state !== "running"))
      return this.#reject(ref, { cause: "not_found", message: "the child is not running" });
    if (op === "send") model.signal(name, key, value);
    this.#resolve(ref, op === "identify" ? model.id : null);
    if (op === "stop") model.cancel();
  }

  #cancelOperation(ref: number): void {
    this.#operations.get(ref)!.cancelled = true;
    this.#open.delete(ref);
    this.#running.delete(ref);
    this.#waits.delete(ref);
    const signal = this.#taken.get(ref);
    if (signal) this.#signals.unshift(signal);
    this.#taken.delete(ref);
    const child = this.#children.get(ref);
    if (child?.attached) child.model.cancel();
  }

  #cancelOpen(): void {
    for (const ref of this.#open) this.#cancelOperation(ref);
  }

  #end(state: string, result?: unknown): void {
    this.state = state;
    this.result = result;
    this.#cancelOpen();
    for (const action of this.whenEnded.splice(0)) action();
  }
}

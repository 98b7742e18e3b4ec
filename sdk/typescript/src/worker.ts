// The worker: JavaScript functions that serve processes, steps and workflows.
import { isDeepStrictEqual } from "node:util";
import { rejectedCalls, Slots, type Call, type Handler } from "./calls.js";
import { Client } from "./client.js";
import { check, type Mismatch } from "./code/check.js";
import { checks } from "./code/checks.js";
import { replayLocally } from "./code/local_replay.js";
import { renamedArgument } from "./code/comparison.js";
import { findFilled, outline } from "./code/defaults.js";
import { Host } from "./code/host.js";
import type { Declared } from "./declarations.js";
import { checkOptions, describeIssues, ofType, wholeNumber } from "./definitions.js";
import type {
  Schema,
  Step,
  StepFunction,
  StepSettings,
  Task,
  Workflow,
  WorkflowCode,
  WorkflowFunction,
} from "./definitions.js";
import { ApiError, ClusterdError, NonRetryableError, UnavailableError } from "./errors.js";
import { checkMiddleware, type Middleware } from "./middleware.js";
import { scheduleMembers, warnOnce, type Schedule } from "./options.js";
import { keepOutputPrivate } from "./output.js";
import { Poller, type Offered } from "./poller.js";
import { servePool } from "./pool.js";
import type { Definition } from "./records.js";
import { Reporter } from "./reporting.js";
import { checkLimits, exitSoon, type Limits } from "./retirement.js";
import { checkCall, checkMethods } from "./signatures.js";
import {
  FLOW_CONTROL,
  flowMembers,
  selectingArguments,
  triggerMembers,
  TRIGGERS,
  type FlowControl,
  type Triggers,
} from "./start-rules.js";
import { catchStrayErrors } from "./strays.js";
import { setTimeout, sleep, steadyNow } from "./timers.js";
import { backoff, readJson } from "./transport.js";
import { encode } from "./values.js";
import { watch } from "./watchdog.js";

const SAME_SIGTERM_MS = 1000; // A wrapper such as npm forwards the signal that the whole process group has got.
const EXIT_MS = 5000; // For the program's own clean-up after `run`.
const STEP_SETTINGS = {
  retries: "retries",
  backoffMs: "backoff_ms",
  backoffMaxMs: "backoff_max_ms",
  timeoutMs: "timeout_ms",
  startTimeoutMs: "start_timeout_ms",
  heartbeatMs: "heartbeat_ms",
  concurrency: "concurrency",
} as const;
const STEP_OPTIONS = [...Object.keys(STEP_SETTINGS), "jitter", "rate", "limitBy", "schema", "parameters", "result"];
const WORKFLOW_OPTIONS = ["schema", "parameters", "result", "schedule", "pinned", "move", ...FLOW_CONTROL, ...TRIGGERS];

export interface WorkerOptions extends Limits {
  /** The default is `new Client()`. */
  client?: Client;
  /** The number of steps to run at a time. The default is 16. */
  concurrency?: number;
  /** The number of suspended workflow functions to keep in memory. The others are replayed. The default is 1,000. */
  cache?: number;
  /** Wraps the workflow functions and the attempts of steps, and sees their failures. */
  middleware?: readonly Middleware[];
}

export interface ProcessOptions {
  /**
   * The parameters that the function reads, with "?" after those that it can do without. The worker then serves every
   * version of the process that fits. The default is the signature that the process has when the worker starts.
   */
  parameters?: string[];
}

interface WorkflowOptions<Args = unknown> extends Declared, FlowControl, Triggers<Args> {
  /** Starts the workflow without arguments at these times: a cron expression such as "0 3 * * *", or one with settings. */
  schedule?: string | Schedule;
  /** In a worker job, not even a retry or `workflow move` takes an instance off its build. */
  pinned?: boolean;
  /**
   * Whether the instances of older builds move to this one if it can replay them. It overrides the job's setting. With
   * "automatic", this code must understand the results that the older code recorded.
   */
  move?: "automatic" | "never";
}

type StepOptions = StepSettings & Declared;
type TaskOptions<Args = unknown> = StepOptions & Triggers<Args> & Pick<WorkflowOptions, "schedule">;

/** The functions of a worker. */
export interface Functions {
  readonly handlers: Map<string, Handler>;
  readonly workflows: Map<string, WorkflowCode>;
  readonly settings: Map<string, StepOptions>;
  /** The steps that are tasks, with the rest of their declarations. */
  readonly tasks: Map<string, object>;
  /** The start rules of each workflow and task. */
  readonly rules: Map<string, ReturnType<typeof triggerMembers> & Declared & { flow?: FlowControl }>;
  readonly middleware: readonly Middleware[];
}

/** Whether this program is a task of a worker job. */
function isBuild(): boolean {
  return Boolean(process.env.CLUSTERD_BUILD);
}

function checkLimitBy(name: string, { limitBy, concurrency, rate, parameters }: StepOptions): void {
  if ((ofType("limitBy", limitBy, "string") ?? undefined) === undefined) return;
  if ((concurrency ?? rate ?? undefined) === undefined)
    throw new TypeError(`the option limitBy of ${name} needs rate or concurrency`);
  if (parameters && !parameters.some((one) => [limitBy, limitBy!.split(".")[0]].includes(one.name)))
    throw new TypeError(`the option limitBy of ${name} must be the name of one of its parameters, but is "${limitBy}"`);
}

function declaredSettings(settings: StepSettings): object {
  const numbers = Object.entries(STEP_SETTINGS).map(([name, member]) => [
    member,
    wholeNumber(name, settings[name as keyof typeof STEP_SETTINGS]),
  ]);
  const jitter = ofType("jitter", settings.jitter, "boolean") || undefined;
  return { ...Object.fromEntries(numbers), rate: settings.rate, limit_by: settings.limitBy, jitter };
}

/** Nothing records what a step's schema fills in, so a default that varies would differ between attempts. */
async function validateForStep(schema: Schema, args: unknown, call: Call): Promise<unknown> {
  const given = checks.enabled ? outline(args) : undefined;
  let result;
  try {
    result = await schema["~standard"].validate(args);
    if (result.issues) throw new NonRetryableError(describeIssues("arguments", result.issues));
  } catch (error) {
    rejectedCalls.add(call);
    throw error;
  }
  const renamed = renamedArgument(schema, given ?? args, result.value);
  if (renamed) call.log(`warning: ${renamed}`);
  const filled = checks.enabled ? findFilled(given, result.value) : [];
  if (filled.length === 0) return result.value;
  const second = await schema["~standard"].validate(outline(given));
  const again = second.issues ? filled : findFilled(given, second.value);
  for (const [index, [path, value]] of filled.entries()) {
    if (!isDeepStrictEqual(value, again[index]?.[1]))
      call.log(`warning: the default of ${path.join(".")} differs in every attempt; let the caller pass that argument`);
  }
  return result.value;
}

interface Registration {
  processes: Definition[];
  claims?: Record<string, string>;
  diagnostics?: { message: string }[];
}

/**
 * Serves calls, and sends their heartbeats automatically. When a node has started the program as a `pool`, the worker
 * uses standard input and output instead of the client.
 *
 * An error that a step leaves uncaught, as after a forgotten `await`, fails its attempt if that still runs. If a step blocks
 * the event loop, the worker names it and keeps its calls for a minute. A workflow function that does not yield for 10 s is
 * stopped, unless a debugger is enabled, in which case it keeps its calls for any time; a worker in a thread or without the inspector exits instead. A stopping worker
 * gives up its last results after 10 s without a node.
 *
 * @example
 * const worker = new Worker();
 * const greet = worker.step("Greet", ({ name }: { name: string }) => `hello, ${name}`);
 * worker.workflow("Welcome", async (ctx, { name }: { name: string }) => ctx.call(greet, { name }));
 * await worker.run();
 */
export class Worker {
  /** For the testing module. Not part of the stable interface. */
  readonly functions: Functions;
  readonly #offered = new Map<string, Offered>();
  readonly #declarations: (Declared & { name: string; schedule?: object })[] = []; // Those of the workflows.
  readonly #pinned: string[] = [];
  readonly #moves = new Map<string, string>();
  readonly #concurrency: number;
  readonly #cache: number;
  readonly #limits: Limits;
  readonly #reporter?: Reporter;
  #client?: Client;
  #testClient?: Client;
  #poller?: Poller;
  #serving = false;
  #leavesFunctions = false;
  #starting?: AbortController;
  #isRepeating = false; // A repeat of the declaration is in progress.

  /** @throws RangeError if `concurrency` is less than 1, or `cache` is negative. */
  constructor({ client, concurrency = 16, cache = 1000, middleware = [], ...limits }: WorkerOptions = {}) {
    if (!Number.isInteger(concurrency) || concurrency < 1) throw new RangeError("concurrency must be at least 1");
    if (!Number.isInteger(cache) || cache < 0) throw new RangeError("cache must be a whole number, or 0 for none");
    this.#limits = checkLimits(limits);
    checkCall("new", "Worker", arguments);
    middleware = checkMiddleware(middleware);
    if (middleware.some((one) => one.failed)) middleware = [(this.#reporter = new Reporter(middleware)), ...middleware];
    this.functions = {
      handlers: new Map(),
      workflows: new Map(),
      settings: new Map(),
      tasks: new Map(),
      rules: new Map(),
      middleware,
    };
    this.#client = client;
    this.#concurrency = concurrency;
    this.#cache = cache;
  }

  #offer(offered: Offered, body: unknown): void {
    const { name } = offered;
    if (typeof body !== "function") throw new TypeError(`${name} needs a function`);
    if (this.#offered.has(name)) throw new ClusterdError(`${name} already has a function`);
    if (this.#serving) throw new ClusterdError(`${name} comes too late; add all functions before the worker starts`);
    this.#offered.set(name, offered);
  }

  /**
   * Serves a process that a .flow file defines.
   * @param handler A function, sync or async. It gets an object with a member for each parameter, and the call.
   * @returns This worker.
   * @throws ClusterdError if the name already has a function.
   */
  process<Input>(name: string, handler: Handler<Input>, options: ProcessOptions = {}): this {
    checkOptions("worker.process()", options, ["parameters"]);
    const parameters = options.parameters?.map((one) => ({
      name: one.replace(/\?$/, ""),
      optional: one.endsWith("?"),
    }));
    this.#offer(parameters ? { name, parameters } : { name, signature: "" }, handler);
    this.functions.handlers.set(name, handler);
    return this;
  }

  /**
   * Declares a step, which any workflow can call, and serves it.
   * @param name Begins with a capital letter.
   * @param body A function, sync or async. It gets the arguments as one object, and the call.
   * @param settings As for a process. `schema` validates the arguments; invalid ones fail the call without a retry.
   * @returns A typed handle for `ctx.call`.
   * @throws ClusterdError if the name already has a function.
   */
  step<Input, Args, Result>(
    name: string,
    body: StepFunction<Args, Result>,
    settings: StepOptions & { schema: Schema<Input, Args> },
  ): Step<Input, Awaited<Result>>;
  step<Args, Result>(
    name: string,
    body: StepFunction<Args, Result>,
    settings?: StepOptions & { schema?: undefined },
  ): Step<Args, Awaited<Result>>;
  step(name: string, body: StepFunction<unknown, unknown>, settings: StepOptions & { schema?: Schema } = {}): Step {
    checkOptions("worker.step()", settings, STEP_OPTIONS);
    declaredSettings(settings);
    checkLimitBy(name, settings);
    this.#offer({ name }, body);
    const { schema } = settings;
    const checked: Handler = async (args, call) => body(await validateForStep(schema!, args, call), call);
    this.functions.handlers.set(name, schema ? checked : body);
    this.functions.settings.set(name, settings);
    return { kind: "step", name };
  }

  /**
   * Declares a step that can also be started like a workflow: `client.start(sendMail, { user })`.
   * @param options The settings of `step`, and `schedule`, `onFailure` and `on` as for `workflow`.
   */
  task<Input, Args, Result>(
    name: string,
    body: StepFunction<Args, Result>,
    options: TaskOptions<Input> & { schema: Schema<Input, Args> },
  ): Task<Input, Awaited<Result>>;
  task<Args, Result>(
    name: string,
    body: StepFunction<Args, Result>,
    options?: TaskOptions<Args> & { schema?: undefined },
  ): Task<Args, Awaited<Result>>;
  task(name: string, body: StepFunction<unknown, unknown>, options: TaskOptions & { schema?: Schema } = {}): Task {
    const { schedule, onFailure, on, ...settings } = options;
    const declared = {
      schedule: schedule === undefined ? undefined : scheduleMembers(schedule),
      ...triggerMembers({ onFailure, on }),
    };
    this.step(name, body, { ...settings, schema: selectingArguments(settings.schema) } as StepSettings);
    this.functions.tasks.set(name, declared);
    this.functions.rules.set(name, declared);
    return { kind: "task", name };
  }

  /**
   * Declares a workflow, and serves it.
   * @param name Begins with a capital letter.
   * @param body An async function. It gets the durable operations, and the arguments as one object.
   * @param options `schema` validates the arguments; invalid ones fail the instance.
   * @returns A typed handle for `client.run`, `client.start` and `ctx.start`.
   * @throws ClusterdError if the name already has a function.
   */
  workflow<Input, Args, Result>(
    name: string,
    body: WorkflowFunction<Args, Result, Input>,
    options: WorkflowOptions<Input> & { schema: Schema<Input, Args> },
  ): Workflow<Input, Result>;
  workflow<Args, Result>(
    name: string,
    body: WorkflowFunction<Args, Result>,
    options?: WorkflowOptions<Args> & { schema?: undefined },
  ): Workflow<Args, Result>;
  workflow(
    name: string,
    body: WorkflowFunction<unknown, unknown>,
    options: WorkflowOptions & { schema?: Schema } = {},
  ): Workflow {
    checkOptions("worker.workflow()", options, WORKFLOW_OPTIONS);
    const { move } = options;
    if (![undefined, "automatic", "never"].includes(move) || (options.pinned && move === "automatic"))
      throw new TypeError(`move must be "never", or "automatic" for a workflow that is not pinned, not ${move}`);
    const schedule = options.schedule === undefined ? undefined : scheduleMembers(options.schedule);
    const rules = { ...triggerMembers(options), flow: flowMembers(options) };
    this.#offer({ name, workflow: true }, body);
    const schema = selectingArguments(options.schema);
    this.functions.workflows.set(name, { body, schema, middleware: this.functions.middleware });
    this.#declarations.push({ name, parameters: options.parameters, result: options.result, schedule, ...rules });
    this.functions.rules.set(name, { ...rules, flow: rules.flow && options, parameters: options.parameters });
    if (options.pinned) this.#pinned.push(name);
    if (move) this.#moves.set(name, move);
    return { kind: "workflow", name };
  }

  #connect(): Client {
    return this.#testClient ?? (this.#client ??= new Client());
  }

  /** For the testing module. Not part of the stable interface. */
  useClient(client: Client | undefined): void {
    this.#testClient = client;
  }

  /**
   * Declares the steps and workflows in the cluster. A worker does this when it starts, if its token has the role
   * `write`. For workers with the role `work`, call it from a deployment script.
   * @returns The definitions, with their versions.
   * @throws ApiError if a name or setting is invalid, a name belongs to a .flow file, or the role is too low.
   */
  async declare(): Promise<Definition[]> {
    return (await this.#declare()).processes;
  }

  /** The same as `declare`. */
  register(): Promise<Definition[]> {
    return this.declare();
  }

  async #declare(signal?: AbortSignal, isRepeat = false): Promise<Registration> {
    const steps: object[] = [];
    const tasks: object[] = [];
    for (const [name, settings] of this.functions.settings) {
      const task = this.functions.tasks.get(name);
      const { parameters, result } = settings;
      const step = { name, settings: declaredSettings(settings), parameters, result };
      (task ? tasks : steps).push({ ...step, ...task });
    }
    const workflows = this.#declarations.map((each) => ({ ...each }));
    const program = (!isBuild() && process.env.CLUSTERD_DECLARE_AS) || undefined;
    if (steps.length + workflows.length + tasks.length === 0 && !isBuild() && !program) return { processes: [] };
    const pinned = isBuild() ? this.#pinned : undefined;
    const move = isBuild() ? Object.fromEntries(this.#moves) : undefined;
    const newest = process.env.CLUSTERD_DECLARE_NEWEST === "1" && !isRepeat ? { newest: true } : {};
    const { transport } = this.#connect();
    for (const each of transport.coder.codec ? ([...workflows, ...tasks] as { schedule?: object }[]) : [])
      each.schedule &&= await transport.coder.seal({ ...each.schedule, args: {} });
    const request = {
      method: "POST",
      path: "/v1/declarations",
      body: encode({ steps, workflows, tasks, pinned, move, program, ...newest }),
    };
    const response = await transport.retry(async (node) => {
      signal?.throwIfAborted();
      return readJson<Registration>(await transport.open(node, request, signal));
    });
    if (!isRepeat) for (const { message } of response.diagnostics ?? []) console.error(`warning: ${message}`);
    return response;
  }

  /** The node asks for this for as long as the worker's start rules wait, so a failure needs no retry. */
  #declareAgain(signal: AbortSignal): void {
    if (this.#isRepeating) return;
    this.#isRepeating = true;
    void this.#declare(signal, true)
      .catch((error: Error) => signal.aborted || console.error(`repeating the declaration failed: ${error.message}`))
      .finally(() => (this.#isRepeating = false));
  }

  /**
   * Replays every unfinished instance of this worker's workflows against their functions. It runs no step and changes
   * nothing. Call it before a deployment, with a token that may read.
   *
   * If an object in a value that no worker has validated yet would lose a member and get a default, it returns that
   * instance too. The cause may be a renamed field, or a sender that has passed an unknown member.
   * @param options With `strict: false`, it only prints a warning for those instances.
   * @returns The instances that this code could not continue, or would continue with a default in place of a recorded value.
   */
  async check(options?: { strict?: boolean }): Promise<Mismatch[]> {
    catchStrayErrors();
    await watch();
    return check(this.#connect(), this.functions, options?.strict ?? true);
  }

  /**
   * Runs a workflow function against an instance's journal. It runs no step, and has no time limit.
   * @param source The id of an instance, which needs the role `read`, or a file from `clusterctl workflow journal`.
   * @returns What the function returns. If the function throws, so does this method.
   * @throws ReplayError if the function waits for more than the journal has, or does something else than it records.
   */
  async replay(source: number | string | URL): Promise<unknown> {
    catchStrayErrors();
    return replayLocally(this.#connect().transport, this.functions, source);
  }

  /**
   * Serves calls until `stop` is called, or until SIGTERM or SIGINT. It waits for as long as no node is available.
   * @throws ApiError if the cluster refuses the token or a declaration.
   */
  async run(): Promise<void> {
    if (process.env.CLUSTERD_POOL === "1") return this.serve();
    let signalled = false;
    const stop = () => ((signalled = true), this.stop());
    let terminatedAt = -Infinity;
    const terminate = () => {
      if (steadyNow() - terminatedAt < SAME_SIGTERM_MS) return;
      terminatedAt = steadyNow();
      stop();
    };
    process.on("SIGTERM", terminate).on("SIGINT", stop);
    try {
      await this.serve();
    } finally {
      process.off("SIGINT", stop);
      // A forwarded signal may still come, and must not end the program during its own clean-up.
      const remainingMs = terminatedAt + SAME_SIGTERM_MS - steadyNow();
      if (remainingMs > 0) setTimeout(() => process.off("SIGTERM", terminate), remainingMs).unref();
      else process.off("SIGTERM", terminate);
      // A function that has timed out may keep the program alive for ever.
      if (signalled && this.#leavesFunctions) setTimeout(() => process.exit(), EXIT_MS).unref();
    }
  }

  /** Like `run`, but without signal handlers. */
  async serve(): Promise<void> {
    const { handlers } = this.functions;
    if (this.#offered.size === 0)
      throw new ClusterdError("the worker has no functions; add one with workflow(), step() or process()");
    if (this.#serving) throw new ClusterdError("the worker is already running");
    const isPool = process.env.CLUSTERD_POOL === "1";
    if (isPool && handlers.size === 0)
      throw new ClusterdError("a pool program cannot serve workflow functions; start it as a worker");
    this.#serving = true;
    catchStrayErrors();
    try {
      if (isPool) return await this.#servePool();
      const { signal } = (this.#starting = new AbortController());
      await watch();
      const claims = await this.#tryToDeclare(signal);
      if (!signal.aborted) await this.#poll(claims, signal);
    } finally {
      this.#starting?.abort();
      await this.#reporter?.finish();
      if (this.#poller?.isRetiring) exitSoon();
      this.#serving = false;
      this.#poller = undefined;
    }
  }

  /** Waits for a node, or until the worker is stopped. Returns the claims on the start rules. */
  async #tryToDeclare(signal: AbortSignal): Promise<Map<string, string>> {
    while (!signal.aborted) {
      try {
        return new Map(Object.entries((await this.#declare(signal)).claims ?? {}));
      } catch (error) {
        // With the role work, it serves what others have declared.
        if (signal.aborted || (error instanceof ApiError && error.status === 403 && !isBuild())) break;
        if (!(error instanceof UnavailableError)) throw error;
        console.error(`declaring failed, retrying: ${error.message}`);
        await sleep(backoff(5));
      }
    }
    return new Map();
  }

  #servePool(): Promise<void> {
    if (Object.values(this.#limits).some(Boolean))
      warnOnce("maxCalls, maxMemory and exitWhenStuck have no effect in a pool program");
    const slots = new Slots(this.#concurrency, this.functions.middleware);
    slots.onFailure = (attempt, result) => this.#reporter?.attemptFailed(attempt, result, undefined);
    return servePool(this.functions.handlers, slots);
  }

  async #poll(claims: Map<string, string>, signal: AbortSignal): Promise<void> {
    const client = this.#connect();
    if (client.transport.coder.codec) keepOutputPrivate();
    // A limit must not end the process of a test.
    const slots = new Slots(this.#concurrency, this.functions.middleware, this.#testClient ? {} : this.#limits);
    const offers = [...this.#offered.values()].map((each) => ({ ...each, claim: claims.get(each.name) }));
    this.#poller = new Poller(offers, client.transport, () => this.#declareAgain(signal), this.#reporter);
    [slots.retire, slots.onFailure] = [this.#poller.retire, this.#poller.noteFailure];
    const host = new Host(this.functions, this.#cache, slots, client, this.#poller);
    try {
      await this.#poller.serve(host);
    } finally {
      host.close();
      this.#leavesFunctions = slots.hasTimedOut || slots.lingering() > 0;
    }
  }

  /** Stops accepting calls and lets the running ones finish. A second call abandons them. */
  stop(): void {
    this.#starting?.abort();
    this.#poller?.stop();
  }
}

checkMethods("worker", Worker.prototype);

// The client: workflows, events, files, SQL, keys and locks.
import type { AgentOptions } from "node:https";
import { resolve } from "node:path";
import { bulk, startMany, type BulkAction, type BulkOptions, type BulkResult } from "./bulk.js";
import { sendBundle, type RegisterOptions } from "./bundle.js";
import { Coder, type Codec } from "./coding.js";
import { checkOptions, integerIn, nameOf, type Arguments, type Workflow } from "./definitions.js";
import { findCluster, findTestNode } from "./discovery.js";
import { ClusterdError, isAbsent, TimeoutError, WorkflowError } from "./errors.js";
import { checkEvent, eventMembers, listEvents, type Emitted, type EmittedEvent, type EventFilter } from "./events.js";
import { callService, Store, type RpcOptions } from "./extensions.js";
import { follow, lastPosition } from "./follow.js";
import { Jobs, type JobChange } from "./jobs.js";
import { listedEntry, precondition, readEntry, type StoredKey } from "./keys.js";
import { withLock, type Lock, type LockOptions } from "./lock.js";
import { signalName } from "./message-types.js";
import type { EventName, EventType, Sent, SignalName, SignalType } from "./message-types.js";
import { checkMiddleware, through, type ClientCall, type Middleware } from "./middleware.js";
import {
  checkFilter,
  filterQuery,
  idempotency,
  idOf,
  keyToStart,
  linkMembers,
  optionalDuration,
  scheduleMembers,
  signalKey,
  startQuery,
  warnOnce,
} from "./options.js";
import type {
  InstanceId,
  LinkOptions,
  ListOptions,
  RequestOptions,
  Schedule,
  SignalOptions,
  SignalWithStartOptions,
  StartManyOptions,
  StartOptions,
  WaitOptions,
} from "./options.js";
import { bodyOf, packSchedule, withArguments } from "./packed.js";
import type {
  CallRecord,
  Chunk,
  Definition,
  Entry,
  HistoryEvent,
  Instance,
  LogRecord,
  WaitingCall,
  WorkerRecord,
} from "./records.js";
import { sendRequest } from "./requests.js";
import { checkCall, checkMethods } from "./signatures.js";
import { steadyNow } from "./timers.js";
import { Transfers } from "./transfers.js";
import { route, Transport, withQuery, type Request } from "./transport.js";
import { encode, pack, unpack, type Json } from "./values.js";
import { limitsOf, Waits, type Limits } from "./waits.js";

export interface ClientOptions {
  /** The nodes. The default is the context that CLUSTERD_CONTEXT names, CLUSTERD_URL (comma-separated), or else the node in `dataDir`. */
  urls?: string | string[];
  /** The default is the context's, CLUSTERD_TOKEN, or else the token in `dataDir`. */
  token?: string;
  /** The data directory of a local node. The default is CLUSTERD_DATA_DIR, then ./clusterd-data, then that of the system service. */
  dataDir?: string;
  /**
   * Holds all names of this client, and of a Worker with it. The default is that of a confined token,
   * CLUSTERD_NAMESPACE, the nearest file .clusterd-namespace, or the context's.
   */
  namespace?: string;
  /** How long to retry while no node is available, before throwing UnavailableError. The default is 30 s. */
  retryForMs?: number;
  /** Options for HTTPS, such as `ca`. */
  tls?: AgentOptions;
  /** Wraps the calls that start, signal or ask. */
  middleware?: readonly Middleware[];
  /** Encrypts all values, also those of a Worker with this client: `new Encryption(key)`. */
  codec?: Codec;
}

type Headers = Record<string, string>;
type Progress = Pick<Instance, "id" | "state" | "result" | "error" | "failure"> & { types?: unknown };
type LogPage = { items: LogRecord[]; next: string; more: boolean; unavailable: string[] };

const isActive = ({ state }: Progress) => state === "running" || state === "paused";

/** Prints what a node says about a request that it has accepted. */
function showWarning<T>(response: T): T {
  const { warning } = Object(response) as { warning?: string };
  if (warning) console.error(`warning: ${warning}`);
  return response;
}

/**
 * A client of one cluster. Besides the errors that they list, all methods throw ApiError when a node refuses the request
 * (for example "not_found" or "forbidden"), UnavailableError when no node responds for `retryForMs`, and TypeError for
 * a value that JSON cannot hold. A `timeoutMs` bounds the whole call, with one more second for the last response.
 *
 * Without `urls` or `dataDir`, it uses the TestCluster or test node of a test while there is one.
 *
 * @example
 * const client = new Client();
 * const id = await client.start("Checkout", { order }, { key: order.id });
 * await client.signal({ key: order.id }, "approve", true);
 * console.log(await client.wait(id));
 */
export class Client extends Transfers {
  /** For the worker. Not part of the stable interface. */
  readonly transport: Transport;
  /** Runs and inspects jobs. */
  readonly jobs: Jobs;
  /** Reads and writes the eventually consistent store. */
  readonly store: Store;
  readonly #coder: Coder;
  readonly #middleware: readonly Middleware[];

  /** Needs no cluster. If neither the options, the environment nor a data directory name one, requests throw. */
  constructor(options: ClientOptions = {}) {
    super();
    checkCall("new", "Client", arguments);
    this.#middleware = checkMiddleware(options.middleware ?? []);
    const fixed = { ...options, dataDir: options.dataDir && resolve(options.dataDir) };
    const find = (dataDir?: string) => (dataDir ? findTestNode(dataDir, fixed.token) : findCluster(fixed, warnOnce));
    const hasAddress = Boolean(options.urls || options.dataDir);
    this.transport = new Transport(find, options.retryForMs ?? 30000, options.tls, hasAddress);
    this.#coder = this.transport.coder = new Coder(options.codec, this.transport);
    this.transport.waits = new Waits(this.transport);
    this.jobs = new Jobs(this.transport);
    this.store = new Store(this.transport);
  }

  /**
   * Calls a service of an extension at most once, with up to 1 MiB, and returns its reply. The codec does not apply.
   * The service's error is an ApiError. After UnavailableError or TimeoutError, it may or may not have handled the call.
   * @example await client.rpc("notice", "post", "lunch at noon", { node: "n2" });
   */
  rpc(service: string, method: string, data: string | Uint8Array = "", options: RpcOptions = {}): Promise<Buffer> {
    return callService(this.transport, service, method, data, options);
  }

  /** Closes the connections. Idle ones do not keep the program alive, so this is optional. */
  close(): void {
    this.transport.close();
  }

  /**
   * Registers the definitions of a .flow file.
   * @param source The text of the file.
   * @returns The definitions, with their versions.
   * @throws ApiError "invalid", with the mistakes in `problem.diagnostics`.
   */
  async register(source: string, options: RegisterOptions = {}): Promise<Definition[]> {
    return (await sendBundle<{ processes: Definition[] }>(this.transport, "/v1/definitions", source, options))
      .processes;
  }

  async #write<T>(request: Request): Promise<T> {
    return showWarning(await this.transport.write<T>(request));
  }

  /** Calls `send` through the middleware, with the headers that it has set. */
  async #wrap<T>(operation: ClientCall["operation"], name: string, send: (headers: Headers) => Promise<T>): Promise<T> {
    const call: ClientCall = { operation, name, headers: {} };
    return through(this.#middleware, "client", call, () => send(call.headers)) as Promise<T>;
  }

  /** With limits, the request may also wait for the end of the instance. */
  #start(workflow: string | Workflow<never>, args: unknown, options: StartOptions, limits?: Limits): Promise<Progress> {
    const query = startQuery(options);
    if (options.reuseKey) query.reuse_key = "true";
    const path = route`/v1/workflows/${nameOf(workflow)}/start`;
    const [body, form] = bodyOf("args", pack(args, "the arguments"));
    const request = { method: "POST", body };
    Object.assign(query, form);
    return this.#wrap("start", nameOf(workflow), (headers) =>
      limits
        ? this.transport.waits.write<Progress>({ path, headers, ...request }, query, limits).then(showWarning)
        : this.#write({ path: withQuery(path, query), headers, ...request }),
    );
  }

  /**
   * Starts a workflow.
   * @param workflow Its name, or what `worker.workflow` returned, which also checks the types.
   * @param args A member for each parameter.
   * @returns The id of the instance.
   * @throws ApiError "type_mismatch" for wrong arguments, and "idempotency_conflict" if the key is in use with others.
   */
  start<Args>(workflow: Workflow<Args>, ...rest: Arguments<Args, StartOptions>): Promise<number>;
  start(workflow: string, args?: object, options?: StartOptions): Promise<number>;
  async start(workflow: string | Workflow<never>, args: unknown = {}, options: StartOptions = {}): Promise<number> {
    return (await this.#start(workflow, args, options)).id;
  }

  /**
   * Starts an instance for each object of arguments, 1,000 in one request, and returns their ids.
   * @throws An error whose member `ids` has the ids so far, with undefined for each start that was refused.
   */
  startMany<Args>(workflow: Workflow<Args> | string, all: Iterable<NoInfer<Args>>, options: StartManyOptions = {}) {
    const name = nameOf(workflow);
    const post = (path: string, body: string) =>
      this.#wrap<never>("start", name, (headers) => this.#write({ method: "POST", path, body, headers }));
    return startMany(name, all, options, post);
  }

  /**
   * Starts a workflow like `start`, and waits for it like `wait`.
   * @returns The result of the workflow.
   * @throws WorkflowError if it fails or is cancelled, and TimeoutError if it is still running after `timeoutMs`.
   */
  run<Args, Result>(
    workflow: Workflow<Args, Result>,
    ...rest: Arguments<Args, StartOptions & WaitOptions>
  ): Promise<Json<Result>>;
  run<T = unknown>(workflow: string, args?: object, options?: StartOptions & WaitOptions): Promise<T>;
  async run(
    workflow: string | Workflow<never>,
    args: unknown = {},
    options: StartOptions & WaitOptions = {},
  ): Promise<unknown> {
    const limits = limitsOf(options);
    let progress = await this.#start(workflow, args, options, limits);
    // If its key was known and the start did not wait, the response has only the state.
    if (!isActive(progress) && progress.result === undefined && progress.error === undefined)
      progress = await this.transport.waits.read("instances", progress.id, limits);
    return this.#result(progress, limits);
  }

  /**
   * Sends a signal to the unfinished instance with `options.key`. If there is none, it starts one with `args` first.
   * @returns The id of the instance, and whether it is new.
   */
  signalWithStart<Args, Value = unknown>(
    workflow: Workflow<Args>,
    args: NoInfer<Args>,
    options: SignalWithStartOptions<Value>,
  ): Promise<{ id: number; started: boolean }>;
  signalWithStart<Value = unknown>(
    workflow: string,
    args: object,
    options: SignalWithStartOptions<Value>,
  ): Promise<{ id: number; started: boolean }>;
  async signalWithStart(workflow: string | Workflow<never>, args: unknown, options: SignalWithStartOptions) {
    const query = {
      ...startQuery(options),
      signal_key: signalKey(options.signalKey),
      redeliver: options.redeliver ? "true" : undefined,
    };
    const name = signalName(options.signal);
    const path = withQuery(route`/v1/workflows/${nameOf(workflow)}/signals/${name}`, query);
    const body = withArguments(args, pack(options.value, "the signal"));
    return this.#signal<{ id: number; started: boolean }>(name, { path, body }, options.idempotencyKey);
  }

  #signal<T>(
    name: string,
    request: Omit<Request, "method">,
    once?: string,
    op: "signal" | "emit" = "signal",
  ): Promise<T> {
    return this.#wrap(op, name, (headers) =>
      this.#write({ method: "POST", ...request, headers: { ...headers, ...idempotency(once) } }),
    );
  }

  /**
   * Waits until an instance has finished.
   * @returns Its result.
   * @throws WorkflowError if it fails or is cancelled, and TimeoutError if it is still running after `timeoutMs`.
   */
  async wait<T = unknown>(instance: InstanceId, options: WaitOptions = {}): Promise<T> {
    const [{ waits }, limits] = [this.transport, limitsOf(options)];
    const { id } =
      typeof instance === "object" ? await waits.read<Progress>("instances", idOf(instance), limits) : { id: instance };
    return this.#result(await waits.next("instances", { id, state: "running" } as Progress, isActive, limits), limits);
  }

  async #result<T>(progress: Progress, limits: Limits): Promise<T> {
    while (isActive(progress)) {
      if (steadyNow() >= limits.deadline) throw new TimeoutError(`workflow ${progress.id} is still ${progress.state}`);
      progress = await this.transport.waits.next("instances", progress, isActive, limits);
    }
    const { id, state } = progress;
    if (state === "completed") {
      const result = await this.#coder.unwrap(progress.result);
      return unpack(result, progress.types && (await this.#coder.unwrap(progress.types))) as T;
    }
    // The response to a start does not describe the error. If the instance cannot be read, its failure matters more.
    if (state === "failed" && !("failure" in progress))
      progress = await this.transport.waits.read<Progress>("instances", id, limits).catch(() => progress);
    const { error, failure } = await this.#coder.open({ error: progress.error, failure: progress.failure }, false);
    throw new WorkflowError(id, state, error, failure);
  }

  /** Returns the state, arguments, result and times of an instance. */
  async instance(instance: InstanceId): Promise<Instance> {
    const path = route`/v1/instances/${idOf(instance)}`;
    return this.#coder.show(await this.transport.request<Instance>({ method: "GET", path }));
  }

  /** Yields the instances that match every given filter, newest first. */
  list(filter: ListOptions = {}): AsyncGenerator<Instance> {
    const query = filterQuery(filter);
    return this.#coder.showAll(this.transport.list<Instance>("/v1/instances", query));
  }

  /** Returns the number of instances that match every given filter. */
  async count(filter: ListOptions = {}): Promise<number> {
    checkFilter("count()", filter);
    const path = withQuery("/v1/instance-counts", filterQuery(filter));
    return (await this.transport.request<{ count: number }>({ method: "GET", path })).count;
  }

  /**
   * Applies an action to the instances that match the filter and need it, oldest first. It can be repeated after an interruption.
   * @throws TypeError if the filter is empty, unless `everything` is set.
   * @example await client.bulk("fork", { workflow: "Checkout", error: "connection refused" });
   */
  bulk(action: BulkAction, filter: ListOptions, options: BulkOptions = {}): Promise<BulkResult> {
    return bulk(this.transport, action, filter, options);
  }

  /** The same as `list`. */
  instances(options: ListOptions = {}): AsyncGenerator<Instance> {
    return this.list(options);
  }

  /** Returns the connected workers. */
  async workers(): Promise<WorkerRecord[]> {
    return (await this.transport.request<{ items: WorkerRecord[] }>({ method: "GET", path: "/v1/workers" })).items;
  }

  /** Yields the steps, timers and waits of an instance, in the order in which they were called. */
  async *calls(instance: InstanceId): AsyncGenerator<CallRecord> {
    const path = route`/v1/instances/${await this.#resolve(instance)}/calls`;
    yield* this.#coder.showAll(this.transport.list<CallRecord>(path));
  }

  /** Yields the events that an instance has had so far. Unlike `events`, it does not wait for more. */
  async *history(instance: InstanceId): AsyncGenerator<HistoryEvent> {
    const path = route`/v1/instances/${await this.#resolve(instance)}/history`;
    yield* this.#coder.showAll(this.transport.list<HistoryEvent>(path));
  }

  /**
   * Yields what the steps of an instance have logged so far.
   * @param options `ref` selects one call.
   * @throws ClusterdError after the last record, if a node that has some of the logs could not be reached.
   */
  async *logs(instance: InstanceId, { ref }: { ref?: number } = {}): AsyncGenerator<LogRecord> {
    const path = route`/v1/instances/${await this.#resolve(instance)}/logs`;
    let page: LogPage | undefined;
    do {
      page = await this.transport.request<LogPage>({
        method: "GET",
        path: withQuery(path, { ref, after: page?.next }),
      });
      yield* page.items;
    } while (page.more);
    if (page.unavailable.length > 0)
      throw new ClusterdError(
        `the logs are incomplete, because these nodes did not respond: ${page.unavailable.join(", ")}`,
      );
  }

  /** Returns the latest value of each name that an instance has published. It needs no worker. */
  async published<T = Record<string, unknown>>(instance: InstanceId): Promise<Partial<T>> {
    const path = route`/v1/instances/${await this.#resolve(instance)}/published`;
    const entries: [string, unknown][] = [];
    for await (const { name, value } of this.transport.list<{ name: string; value: unknown }>(path))
      entries.push([name, unpack(await this.#coder.unwrap(value))]);
    return Object.fromEntries(entries) as Partial<T>;
  }

  /** Returns the reason why each waiting call of an instance has not started. */
  async waiting(instance: InstanceId): Promise<WaitingCall[]> {
    const path = route`/v1/instances/${idOf(instance)}/waiting`;
    return (await this.transport.request<{ calls: WaitingCall[] }>({ method: "GET", path })).calls;
  }

  /**
   * Sends a signal. It is kept until the workflow waits for it.
   * @throws ApiError "conflict" if the instance has finished.
   */
  signal<Value>(instance: InstanceId, signal: SignalType<Value>, ...rest: Sent<Value, SignalOptions>): Promise<void>;
  signal(instance: InstanceId, name: string, value?: unknown, options?: SignalOptions): Promise<void>;
  async signal(instance: InstanceId, signal: SignalName, value: unknown = null, options: SignalOptions = {}) {
    const name = signalName(signal);
    const [body, form] = bodyOf("value", pack(value, "the signal"));
    const query = { key: signalKey(options.key), ...form };
    const path = withQuery(route`/v1/instances/${idOf(instance)}/signals/${name}`, query);
    await this.#signal(name, { path, body }, options.idempotencyKey);
  }

  /** Starts every workflow that declares this event with `on`, and wakes every open wait with its name and key, atomically. */
  emit<Value>(event: EventType<Value>, ...rest: Sent<Value, SignalOptions>): Promise<Emitted>;
  emit(name: string, value?: unknown, options?: SignalOptions): Promise<Emitted>;
  async emit(event: EventName, value: unknown = null, options: SignalOptions = {}): Promise<Emitted> {
    const name = checkEvent(event);
    const request = { path: route`/v1/events/${name}`, body: `{${eventMembers(value, options.key)}}` };
    return this.#signal(name, request, options.idempotencyKey, "emit");
  }

  /** Emits a new event with the key and the value of the one that `emitted` lists with this `id`. */
  async emitAgain(event: EventName, id: number, options: { idempotencyKey?: string } = {}): Promise<Emitted> {
    const [name, body] = [checkEvent(event), encode({ again: id })];
    return this.#signal(name, { path: route`/v1/events/${name}`, body }, options.idempotencyKey, "emit");
  }

  /** Yields the emitted events that match every given filter, newest first. */
  async *emitted({ instance, ...filter }: EventFilter = {}): AsyncGenerator<EmittedEvent> {
    yield* listEvents(this.transport, filter, instance === undefined ? undefined : await this.#resolve(instance));
  }

  /**
   * Sends a request, which the function takes with `ctx.request`, and waits for its reply.
   * @throws RequestError if the function refuses it or the instance ends first, and TimeoutError after `timeoutMs`.
   * @example await client.request({ key: "cart-7" }, "add", "lamp", { start: { workflow: cart } });
   */
  async request<T = unknown>(
    instance: InstanceId,
    name: string,
    value: unknown = null,
    options: RequestOptions = {},
  ): Promise<T> {
    checkOptions("request()", options, ["key", "idempotencyKey", "timeoutMs", "signal", "start"]);
    const { start, key, idempotencyKey } = options;
    const path = start
      ? route`/v1/workflows/${nameOf(start.workflow)}/requests/${name}`
      : route`/v1/instances/${idOf(instance)}/requests/${name}`;
    const query = start
      ? { ...startQuery({ ...start, key: keyToStart(instance, start) }), signal_key: signalKey(key) }
      : { key: signalKey(key) };
    const sent = pack(value, "the request");
    const [body, form] = start ? [withArguments(start.args, sent), {}] : bodyOf("value", sent);
    return this.#wrap("request", name, (headers) =>
      sendRequest<T>(
        this.transport,
        { path, query: { ...query, ...form }, body, headers: { ...headers, ...idempotency(idempotencyKey) } },
        options,
      ),
    );
  }

  /**
   * Yields the chunks of a stream in order, each once, across node failures. It stops when the stream or the instance ends.
   * @param options `after` is the `position` of the last chunk that the caller has. Aborting `signal` throws its reason.
   * `successful` omits the chunks of failed attempts. Those of a step then come when it has succeeded.
   */
  async *stream<T = unknown>(
    instance: InstanceId,
    name: string,
    options: { after?: number; signal?: AbortSignal; successful?: boolean } = {},
  ): AsyncGenerator<Chunk<T>> {
    checkOptions("stream()", options, ["after", "signal", "successful"]);
    const query = { successful: options.successful ? "true" : undefined };
    const path = route`/v1/instances/${await this.#resolve(instance)}/streams/${name}`;
    for await (const chunk of follow<Chunk>(this.transport, path, query, options))
      yield { ...chunk, value: unpack(await this.#coder.unwrap(chunk.value)) as T };
  }

  /** Returns an id, because a key may pass to another instance between two requests. */
  async #resolve(instance: InstanceId): Promise<number> {
    return typeof instance === "object" ? (await this.instance(instance)).id : instance;
  }

  async #post<T>(path: string, body: object): Promise<T> {
    return this.#write({ method: "POST", path, body: encode(body) });
  }

  /** Returns a URL with which a browser reads the state, published values and streams of an instance, or else sends it `signal`. */
  async link(instance: InstanceId, options: LinkOptions & { signal?: SignalName } = {}): Promise<string> {
    checkOptions("link()", options, ["ttlMs", "signal", "key"]);
    const path = route`/v1/instances/${idOf(instance)}/links`;
    return (await this.#post<{ url: string }>(path, linkMembers(options.signal, options))).url;
  }

  /**
   * Returns a URL for webhooks. Each POST starts the workflow with the argument `request`, which has the body and the headers.
   * @param options Without `ttlMs`, it does not expire. With `credentials`, the headers include Authorization and Cookie.
   */
  async startLink(
    workflow: string | Workflow<never>,
    options: { ttlMs?: number; credentials?: boolean } = {},
  ): Promise<string> {
    checkOptions("startLink()", options, ["ttlMs", "credentials"]);
    const body = { ttl: optionalDuration("ttlMs", options.ttlMs), credentials: options.credentials };
    return (await this.#post<{ url: string }>(route`/v1/workflows/${nameOf(workflow)}/links`, body)).url;
  }

  /** Revokes one link, those of an instance, the start links of a workflow, or all. It needs the role `admin`. */
  async revokeLinks(
    which: { link: string } | { instance: InstanceId } | { workflow: string | Workflow<never> } | { everything: true },
  ): Promise<void> {
    checkOptions("revokeLinks()", which, ["link", "instance", "workflow", "everything"]);
    const { link, everything } = which as { link?: string; everything?: true };
    const instance = "instance" in which ? await this.#resolve(which.instance) : undefined;
    const workflow = "workflow" in which ? nameOf(which.workflow) : undefined;
    await this.#post("/v1/links/revoke", { link, instance, workflow, all: everything });
  }

  /**
   * Starts a new instance with the arguments of another, and with its results before the operation `fromRef`, if given.
   * @returns The id of the new instance.
   * @throws ApiError "conflict" if it would repeat a function's work or reuse undone results, unless `force` is set.
   */
  async fork(instance: InstanceId, options: { fromRef?: number; force?: boolean } = {}): Promise<number> {
    checkOptions("fork()", options, ["fromRef", "force"]);
    const body = { from: options.fromRef, force: options.force };
    return (await this.#post<{ id: number }>(route`/v1/instances/${idOf(instance)}/fork`, body)).id;
  }

  /** Lets a queue, or each queue with the prefix before a final `*`, run this many instances at a time. `null` restores 1. */
  async setQueue(name: string, concurrency: number | null): Promise<void> {
    const path = route`/v1/queue-limits/${name}`;
    if (concurrency === null) return void (await this.#write({ method: "DELETE", path }));
    await this.#write({
      method: "PUT",
      path,
      body: encode({ concurrency: integerIn("concurrency", concurrency ?? NaN, 1, 1000) }),
    });
  }

  /** Returns what `setQueue` has set. */
  async queues(): Promise<Record<string, number>> {
    const limits: [string, number][] = [];
    for await (const limit of this.transport.list<{ pattern: string; concurrency: number }>("/v1/queue-limits"))
      limits.push([limit.pattern, limit.concurrency]);
    return Object.fromEntries(limits);
  }

  /**
   * Starts a workflow on a schedule, through a periodic job with this name. Another call changes the schedule.
   * @returns The id of the job.
   */
  async schedule(
    name: string,
    cron: string,
    workflow: string | Workflow<never>,
    args: object = {},
    options: Omit<Schedule, "cron"> = {},
  ): Promise<number> {
    const members = { ...scheduleMembers({ ...options, cron }), workflow: nameOf(workflow), args };
    const request = {
      method: "PUT",
      path: route`/v1/schedules/${name}`,
      body: packSchedule(members),
    };
    return (await this.#write<{ jobs: JobChange[] }>(request)).jobs[0]!.id!;
  }

  /** Ends a schedule, and cancels its run in progress. It refuses a job that is not periodic. */
  async unschedule(name: string): Promise<void> {
    const { id, type } = await this.jobs.get(name);
    if (type !== "periodic")
      throw new ClusterdError(`${name} is not a schedule but a job of the type ${type}; use jobs.stop to stop it`);
    await this.jobs.stop(id);
  }

  async #control(instance: InstanceId, action: string): Promise<void> {
    await this.#write({ method: "POST", path: route`/v1/instances/${idOf(instance)}/${action}` });
  }

  /** Cancels an instance. It may still be compensating when this returns. A failed one can no longer be retried. */
  cancel(instance: InstanceId): Promise<void> {
    return this.#control(instance, "cancel");
  }

  /** Ends an instance at once, without its compensation. */
  terminate(instance: InstanceId): Promise<void> {
    return this.#control(instance, "terminate");
  }

  /** Lets an instance start no more steps until `resume`. */
  pause(instance: InstanceId): Promise<void> {
    return this.#control(instance, "pause");
  }

  /** Continues a paused instance. */
  resume(instance: InstanceId): Promise<void> {
    return this.#control(instance, "resume");
  }

  /** Tries again to move an unfinished instance to the current build of its worker job; with `force`, despite queued signals. */
  async move(instance: InstanceId, options: { force?: boolean } = {}): Promise<void> {
    checkOptions("move()", options, ["force"]);
    await this.#post(route`/v1/instances/${idOf(instance)}/move`, { force: options.force });
  }

  /**
   * Continues a failed instance from the calls that failed.
   * @throws ApiError "conflict" if it has not failed or, without `force`, if it has handled its failure.
   */
  async retry(instance: InstanceId, options: { force?: boolean } = {}): Promise<void> {
    checkOptions("retry()", options, ["force"]);
    await this.#post(route`/v1/instances/${idOf(instance)}/retry`, { force: options.force });
  }

  /**
   * Deletes an instance with its history, which frees its key.
   * @throws ApiError "conflict" if it has not finished.
   */
  async deleteInstance(instance: InstanceId): Promise<void> {
    await this.transport.write({ method: "DELETE", path: route`/v1/instances/${idOf(instance)}` });
  }

  /**
   * Yields history events in order, each once, across node failures. With `instance`, it starts at the first event and
   * stops when the workflow has finished. Without, it follows all workflows from now on. `after` is the `seq` of the
   * last event that the caller already has, and `types` selects kinds of events.
   */
  async *events(
    options: { instance?: InstanceId; after?: number; types?: string[] } = {},
  ): AsyncGenerator<HistoryEvent> {
    const instance = options.instance === undefined ? undefined : await this.#resolve(options.instance);
    const after = options.after ?? (instance === undefined ? await lastPosition(this) : undefined);
    const query = { instance, type: options.types?.join() };
    yield* this.#coder.showAll(follow<HistoryEvent>(this.transport, "/v1/events", query, { after }));
  }

  /**
   * Runs a read-only query on the catalog.
   * @param parameters The values of ?1, ?2, ... Each keeps its type; a boolean is 1 or 0.
   * @returns An object for each row.
   * @throws ClusterdError if there are more rows than a node returns.
   */
  async sql<Row = Record<string, unknown>>(sql: string, ...parameters: (string | number | boolean)[]): Promise<Row[]> {
    type Result = { columns: string[]; rows: unknown[][]; truncated: boolean };
    const request = { method: "POST", path: "/v1/sql", body: encode({ sql, parameters }) };
    const { columns, rows, truncated } = await this.transport.request<Result>(request);
    if (truncated) throw new ClusterdError(`the result has more than ${rows.length} rows; add a LIMIT or a condition`);
    return rows.map((row) => Object.fromEntries(columns.map((column, index) => [column, row[index]])) as Row);
  }

  /** Returns the value and version of a key, or undefined if it does not exist. */
  async get(key: string): Promise<Entry | undefined> {
    try {
      const entry = await this.transport.retry(async (node) =>
        readEntry(key, await this.transport.open(node, { method: "GET", path: route`/v1/kv/${key}` })),
      );
      if (entry) return entry;
      // A proxy has changed the response. A list needs no headers, and shows if it is cut short.
      const path = withQuery("/v1/kv", { prefix: key, limit: 1 });
      const [first] = (await this.transport.request<{ items: StoredKey[] }>({ method: "GET", path })).items;
      return first?.key === key ? listedEntry(first) : undefined;
    } catch (error) {
      if (isAbsent(error)) return undefined;
      throw error;
    }
  }

  /**
   * Sets a key and returns its new version. With `ifVersion` (0: the key does not exist), any other version throws
   * ApiError "precondition_failed". With the id of a `lease`, the key is deleted when that ends.
   */
  async put(
    key: string,
    value: string | Uint8Array,
    options: { ifVersion?: number; lease?: number } = {},
  ): Promise<number> {
    const request = {
      method: "PUT",
      path: withQuery(route`/v1/kv/${key}`, { lease: options.lease }),
      body: value,
      headers: precondition(options.ifVersion),
    };
    return (await this.transport.write<{ version: number }>(request)).version;
  }

  /** Deletes a key. With `ifVersion`, any other version throws ApiError "precondition_failed". */
  async delete(key: string, options: { ifVersion?: number } = {}): Promise<void> {
    await this.transport.write({
      method: "DELETE",
      path: route`/v1/kv/${key}`,
      headers: precondition(options.ifVersion),
    });
  }

  /** Yields the keys that start with `prefix`, in order. */
  async *entries(prefix = ""): AsyncGenerator<Entry> {
    for await (const item of this.transport.list<StoredKey>("/v1/kv", { prefix, limit: 1000 })) yield listedEntry(item);
  }

  /**
   * Runs `work` while holding a cluster-wide lock. It waits in the same queue as `clusterctl lock`.
   * @returns The result of `work`.
   * @throws TimeoutError if another client still holds the lock after `timeoutMs`.
   */
  lock<T>(name: string, work: (lock: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    return withLock(this.transport, name, work, options);
  }
}

checkMethods("client", Client.prototype);

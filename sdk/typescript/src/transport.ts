// Sends HTTP requests to a cluster. It reuses connections, prefers the leader, and retries when a node fails.
import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import type http from "node:http";
import type https from "node:https";
import { noteRequest } from "./code/turns.js";
import type { Coder } from "./coding.js";
import { ApiError, ClusterdError, TimeoutError, UnavailableError } from "./errors.js";
import { Connections, type Response } from "./connections.js";
import { currentUrl } from "./local.js";
import { Monitor } from "./monitor.js";
import { surroundings, type Surroundings } from "./surroundings.js";
import { clearTimeout, setImmediate, setTimeout, sleep, steadyNow } from "./timers.js";
import { decode } from "./values.js";
import type { Waits } from "./waits.js";

const POLL_MS = 20000;
export const CONNECT_MS = 3000;
const RESPONSE_MS = 15000; // A node waits up to 10 s for a leader before it responds.
export const GRACE_MS = 1000; // For the response to a wait that ends with the timeout of its call.
const CHECK_MS = 1000; // How often an active client checks who leads, and how long a node may take to say it.
const TEMPORARY_STATUSES = [408, 421, 429, 502, 503, 504]; // A proxy responds with 502 or 504 when its node is down.
const NODE_HEADER = "clusterd-node";
const UNAVAILABLE_HEADER = "clusterd-unavailable";
const MISSES_MAX = 64; // Attempts in a row that do not reach a node, after which it is taken to have left its load balancer.
const GATEWAY_MS = 2000; // The same for a proxy's errors, which may be slow. A worker has 3 s to replace a dead node.
const ABORTED = "the request was aborted";
const CERTIFICATE_PROBLEM = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY/;
export const UNSUPPORTED_IN_TEST =
  "a client in a TestCluster can start, signal, ask, cancel, read and await instances, emit events, list them by " +
  "name, key and time, and transfer files; test this with startNode()";

/** The signal for the requests that have none of their own. */
export const interruption = new AsyncLocalStorage<AbortSignal>();

/** A connection failed, or a node was silent for too long. */
export class NetworkError extends ClusterdError {}

/** An idempotency key that only one call's retries use. Its ending lets a busy cluster forget it early. */
export const generatedKey = (): string => `${randomUUID()}.generated`;

export interface Request {
  method: string;
  path: string;
  body?: string | Uint8Array;
  headers?: Record<string, string>;
  waitMs?: number; // How long the request asks the node to block.
  timeoutMs?: number; // The longest silence to accept, instead of the default.
  deadline?: number; // When the timeout of the whole call ends, as a time of `steadyNow()`.
  signal?: AbortSignal; // Aborting it ends `request` with its reason.
  isProbe?: boolean; // Set if it must not keep the program alive.
  isOnce?: boolean; // Set if the runtime must not repeat it.
  isWrapped?: boolean; // Set if its values have been through an Outbox.
}

export type Query = Record<string, string | number | undefined>;

export interface Cluster {
  urls: string[];
  token: string;
  /** It replaces `token` if the node does not know that at the first request. */
  fallbackToken?: string;
  directory?: string; // The data directory in which each new connection looks up the address.
  ca?: string; // The certificates to trust, unless the options name others.
  id?: string; // Nodes of other clusters refuse the requests.
  namespace?: string;
}

export interface Node {
  url: URL;
  connections: Connections;
  monitor?: Monitor; // Only if the client has other addresses.
  prefix: string; // The path of `url`, without a final slash.
  hasResponded?: boolean; // That proves the scheme of `url` right.
}

function quote(value: string | number): string {
  if (value?.toString === Object.prototype.toString)
    throw new TypeError(`a key or a name must be a string, but is ${JSON.stringify(value)}`);
  return encodeURIComponent(value);
}

/** A template tag that percent-encodes the values of a path. */
export function route(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return values.reduce<string>((path, value, index) => path + quote(value) + parts[index + 1], parts[0]!);
}

export function withQuery(path: string, parameters: Query): string {
  let query = "";
  for (const name of Object.keys(parameters)) {
    const value = parameters[name];
    if (value !== undefined) query += `${query ? "&" : "?"}${quote(name)}=${quote(value)}`;
  }
  return path + query;
}

/** Moves the values that a proxy could change from the path to `segment` parameters. */
function protectPath(target: string): string {
  if (!/%2F|\/\./.test(target)) return target;
  const [path = "", query] = target.split("?");
  const segments = path.split("/");
  const allowsSlashes = /^\/v1\/(kv|locks)\//.test(path);
  const isFragile = (segment: string) => {
    const parts = segment.split("%2F");
    return parts.length > 1 ? !allowsSlashes || parts.some((part) => /^\.{0,2}$/.test(part)) : /^\.\.?$/.test(segment);
  };
  if (!segments.some(isFragile)) return target;
  const moves = (segment: string) => segment === "-" || isFragile(segment);
  const parameters = segments.filter(moves).map((segment) => `segment=${segment}`);
  if (query) parameters.push(query);
  return `${segments.map((segment) => (moves(segment) ? "-" : segment)).join("/")}?${parameters.join("&")}`;
}

export function duration(ms: number): string {
  return `${Math.max(Math.round(ms), 0)}ms`;
}

/** The members of a request that blocks for a while, on the way to a deadline of `steadyNow()`. */
export function waiting(path: string, deadline: number, query?: Query): Pick<Request, "path" | "waitMs" | "deadline"> {
  const waitMs = Math.max(Math.min(POLL_MS, deadline - steadyNow()), 0);
  return { path: withQuery(path, { ...query, wait: duration(waitMs) }), waitMs, deadline };
}

export function isTemporary(error: unknown): error is Error {
  return error instanceof NetworkError || (error instanceof ApiError && TEMPORARY_STATUSES.includes(error.status));
}

/** The milliseconds to wait after this number of consecutive failures. */
export function backoff(failures: number): number {
  return Math.min(20 * 2 ** failures, 1000) * (0.5 + Math.random() / 2);
}

function cutShort(cause: Error): NetworkError {
  return new NetworkError(`the response is cut short (${cause.message})`, { cause });
}

/** The body of a response. A broken connection is reported as a NetworkError. */
export async function* chunks(response: http.IncomingMessage): AsyncGenerator<Buffer> {
  try {
    yield* response;
  } catch (error) {
    throw cutShort(error as Error);
  }
}

export function readBytes(response: Response): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    response.on("data", (part: Buffer) => parts.push(part));
    response.on("end", () => resolve(Buffer.concat(parts)));
    response.on("error", (error) => reject(cutShort(error)));
  });
}

/** A proxy may cut a body short or send a page of its own. Such a response counts as lost. */
export async function readJson<T>(response: Response, parse = decode): Promise<T> {
  const text = (await readBytes(response)).toString();
  try {
    return parse(text) as T;
  } catch (error) {
    const type = response.headers["content-type"]?.slice(0, 100) ?? "none";
    throw new NetworkError(`the response is cut short or is not JSON (Content-Type: ${type})`, { cause: error });
  }
}

/** A node explains a refusal in JSON. A proxy does so in the title of a page, or in a line of text. */
async function readProblem(response: Response): Promise<Record<string, unknown> | null> {
  const text = (await readBytes(response).catch(() => "")).toString();
  try {
    return decode(text) as Record<string, unknown> | null;
  } catch {
    const pattern = response.headers["content-type"]?.startsWith("text/plain") ? /(.{1,200})/ : /<title>([^<]{1,200})/i;
    const cause = pattern
      .exec(text)?.[1]!
      .replace(/[^!-~]+/g, " ")
      .trim();
    return cause ? { detail: `HTTP status ${response.statusCode}: ${cause}` } : null;
  }
}

/** Whether a proxy says that it got no response from a node. A node's own 503 has a code. */
function isGatewayError({ status, problem }: ApiError): boolean {
  return status === 502 || status === 504 || (status === 503 && problem.code === undefined);
}

function createNode(address: string, tls: https.AgentOptions): Node {
  const url = new URL(address.includes("://") ? address : `http://${address}`);
  if (url.protocol !== "http:" && url.protocol !== "https:")
    throw new TypeError(`${address} is not an http or https URL`);
  return { url, connections: new Connections(url, tls), prefix: url.pathname.replace(/\/$/, "") };
}

/** A problem with a certificate keeps its class, so that the request is not repeated. */
function failureOf(error: NodeJS.ErrnoException): Error {
  if (error instanceof NetworkError || CERTIFICATE_PROBLEM.test(error.code ?? "")) return error;
  return new NetworkError(error.message, { cause: error });
}

/** Requests go to one node until it fails, its monitor finds that it cannot serve, or another is found to lead. */
export class Transport {
  /** It precedes each path. */
  namespacePath = "";
  leader?: Node; // The node that led at the last check, unless it has failed since.
  coder!: Coder; // The client sets it.
  waits!: Waits; // Likewise.
  #used = false;
  #denied = false; // This token may not read the status.
  #check?: NodeJS.Timeout;
  #node?: Node;
  #nodes: Node[] = [];
  #headers: Record<string, string> = {};
  #directory?: string;
  #fallbackToken?: string;
  #surroundings?: Surroundings; // Those that #node belongs to.
  readonly #find: (dataDir?: string) => Cluster;
  #tls: https.AgentOptions;

  /** While `find` throws ClusterdError, so does each request. A module that has a client can thus always be imported. */
  constructor(
    find: (dataDir?: string) => Cluster,
    readonly retryForMs: number,
    tls: https.AgentOptions = {},
    private readonly hasAddress = true,
  ) {
    this.#find = find;
    this.#tls = tls;
    try {
      this.#connect();
    } catch (error) {
      if (!(error instanceof ClusterdError)) throw error;
    }
  }

  get node(): Node {
    return this.#node && this.#surroundings === this.#test ? this.#node : this.#connect();
  }

  /** Whether it has this token. */
  uses(token: string | undefined): boolean {
    return this.node && this.#headers.authorization === `Bearer ${token}`;
  }

  get isSimulated(): boolean {
    return Boolean(this.#test?.serve);
  }

  get #test(): Surroundings | undefined {
    return this.hasAddress ? undefined : surroundings();
  }

  #connect(): Node {
    const test = this.#test;
    if (test?.serve) throw new ClusterdError(UNSUPPORTED_IN_TEST);
    const { urls, token, directory, ca, id, fallbackToken, namespace } = this.#find(test?.dataDir);
    this.close();
    [this.#surroundings, this.leader] = [test, undefined];
    if (ca) this.#tls = { ...this.#tls, ca: this.#tls.ca ?? ca };
    this.#nodes = urls.map((url) => createNode(url, this.#tls));
    if (!this.#nodes[0]) throw new TypeError("at least one URL is required");
    if (urls.length > 1) for (const node of this.#nodes) node.monitor = new Monitor(this, node, this.#copy(node));
    this.#headers = { authorization: `Bearer ${token}`, ...(id && { "clusterd-cluster": id }) };
    this.#directory = directory;
    this.namespacePath = namespace ? `/ns/${namespace}` : "";
    this.#fallbackToken = fallbackToken;
    return (this.#node = this.#nodes[0]);
  }

  /** The options of a POST request from another thread, which can take neither an agent nor a function. */
  portableOptions(headers: Record<string, string> | undefined): object {
    const { ca, cert, key, pfx, passphrase, servername, rejectUnauthorized = true } = this.#tls;
    const tls = { ca, cert, key, pfx, passphrase, servername, rejectUnauthorized };
    return { ...tls, method: "POST", headers: { ...this.#headers, connection: "close", ...headers } };
  }

  close(): void {
    clearTimeout(this.#check);
    this.#check = undefined;
    for (const node of this.#nodes) {
      node.connections.close();
      node.monitor?.close();
    }
  }

  get nodes(): readonly Node[] {
    return this.#nodes;
  }

  /** Returns the same address, with connections of its own. */
  #copy(node: Node): Node {
    return createNode(node.url.href, this.#tls);
  }

  /** Whether the node says that it can serve requests that need the cluster. */
  async serves(node: Node): Promise<boolean> {
    try {
      const response = await this.#send(node, {
        method: "GET",
        path: "/v1/health",
        timeoutMs: CONNECT_MS,
        headers: { "clusterd-padding": "x".repeat(1500) }, // It and its response then need packets of full size.
        isProbe: true,
      });
      await readJson(response);
      return response.statusCode === 200 && !response.headers[UNAVAILABLE_HEADER];
    } catch {
      return false;
    }
  }

  /** The same as `serves`, on a new connection. */
  isCandidate(node: Node): Promise<boolean> {
    const copy = this.#copy(node);
    return this.serves(copy).finally(() => copy.connections.close());
  }

  /** Repeats the requests of a node at the target, which may be itself. Idle connections may be silent too. */
  move(failed: Node, target: Node): void {
    for (const { connections, monitor } of this.#nodes) {
      connections.closeIdle();
      if (monitor?.requests.size === 0) monitor.close();
    }
    if (this.leader === failed) this.leader = undefined;
    if (this.#node === failed) this.#node = target;
    for (const interrupt of [...failed.monitor!.requests]) interrupt();
  }

  failOver(failed: Node): void {
    if (failed.monitor?.hasReconnected) return;
    if (this.leader === failed) this.leader = undefined;
    if (this.node === failed) this.#node = this.#nodes[(this.#nodes.indexOf(failed) + 1) % this.#nodes.length]!;
  }

  /** Checks run in the background while the client is in use, so that no request waits for one. */
  #scheduleCheck(): void {
    const check = setTimeout(async () => {
      const busy = this.#nodes.some((node) => node.connections.busy > 0);
      const active = !this.#denied && (this.#used || busy);
      this.#used = false;
      if (active) await this.#followLeader(() => this.#check === check);
      if (this.#check !== check) return;
      this.#check = undefined;
      if (active) this.#scheduleCheck();
    }, CHECK_MS);
    this.#check = check.unref();
  }

  async #followLeader(isOpen: () => boolean): Promise<void> {
    if (this.#surroundings !== this.#test) return;
    const current = this.node;
    const leads = await this.#leads(current);
    if (!isOpen()) return;
    const ask = async (node: Node) =>
      (await this.#leads(node)) && (await this.serves(node)) ? node : Promise.reject();
    const others = this.#nodes.filter((node) => node !== current);
    const leader = leads ? current : await Promise.any(others.map(ask)).catch(() => undefined);
    if (!leader) return;
    this.#node = this.leader = leader;
    if (leads === undefined) current.connections.close(); // Its requests fail, and are repeated on the leader.
  }

  /** Returns undefined if the node does not respond. */
  async #leads(node: Node): Promise<boolean | undefined> {
    try {
      const response = await this.#send(node, { method: "GET", path: "/v1/status", timeoutMs: CHECK_MS });
      if (response.statusCode === 403) this.#denied = true;
      if (response.statusCode !== 200) return await readBytes(response).then(() => false);
      return (await readJson<{ state?: string }>(response)).state === "primary";
    } catch (error) {
      return error instanceof NetworkError ? undefined : false;
    }
  }

  /** Returns the id of a node at this address, or "" if a proxy removes that header. */
  async identify(node: Node, timeoutMs: number, signal = interruption.getStore()): Promise<string> {
    node.monitor?.noteUse();
    const response = await this.#send(node, { method: "GET", path: "/v1/health", timeoutMs }, signal);
    await (response.statusCode === 200 ? readJson : readBytes)(response); // A proxy's own page lacks the header too.
    const identity = String(response.headers[NODE_HEADER] ?? "");
    if (!identity && [502, 503, 504].includes(response.statusCode!)) throw new ApiError(response.statusCode!, {});
    return identity;
  }

  /** Makes one attempt, and returns a successful response. */
  async open(node: Node, request: Request, signal = interruption.getStore()): Promise<Response> {
    noteRequest(request);
    this.#used = true;
    node.monitor?.noteUse();
    if (this.#nodes.length > 1 && !this.#denied && !this.#check) this.#scheduleCheck();
    if (this.#fallbackToken) await this.#chooseToken(node, request, signal);
    const response = await this.#send(node, request, signal);
    node.hasResponded = true;
    if (response.statusCode === 200) return response;
    if (response.statusCode === 421) {
      response.destroy(); // A new connection may lead to another node.
      throw new ApiError(421, { code: "misdirected", detail: "the request reached another node at this address" });
    }
    const problem = await readProblem(response);
    const status = response.statusCode ?? 0;
    const target = status >= 300 && status < 400 && String(response.headers.location ?? "").slice(0, 300);
    if (target) throw new ApiError(status, { detail: `HTTP status ${status}: a redirect to ${target}; check the URL` });
    throw new ApiError(status, problem ?? {});
  }

  async #chooseToken(node: Node, { deadline }: Request, signal?: AbortSignal): Promise<void> {
    const response = await this.#send(node, { method: "GET", path: "/v1/status", deadline }, signal);
    readBytes(response).catch(() => {});
    if (node !== this.#node || !this.#fallbackToken) return;
    if (response.statusCode === 401) this.#headers.authorization = `Bearer ${this.#fallbackToken}`;
    this.#fallbackToken = undefined;
  }

  async #locate(node: Node, directory: string): Promise<void> {
    const url = await currentUrl(directory);
    if (!url)
      throw new NetworkError(
        `no node is running in ${directory}; start one there, or set CLUSTERD_URL and CLUSTERD_TOKEN`,
      );
    if (new URL(url).href === node.url.href) return;
    node.connections.close();
    Object.assign(node, createNode(url, this.#tls));
  }

  #send(node: Node, request: Request, signal?: AbortSignal, directory = this.#directory): Promise<Response> {
    return new Promise((respond, reject) => {
      const { connections, monitor } = node;
      const { method, body, isProbe } = request;
      const headers = Object.assign({}, this.#headers, request.headers);
      const message = { method, path: node.prefix + this.namespacePath + protectPath(request.path), headers, body };
      // Other runtimes than Node.js may repeat a request that fails on a reused connection.
      if (request.isOnce && (process.versions.deno || process.versions.bun)) connections.closeIdle();
      if (directory && !connections.hasIdle)
        return respond(this.#locate(node, directory).then(() => this.#send(node, request, signal, "")));
      if (signal?.aborted) throw new NetworkError(ABORTED, { cause: signal.reason });
      const timeoutMs = request.timeoutMs ?? (request.waitMs ?? 0) + RESPONSE_MS;
      const connectMs = Math.min(timeoutMs, CONNECT_MS);
      const fail = (error: Error) => reject(failureOf(error));
      const giveUp = () => cancel(new NetworkError("the node did not respond"));
      const abort = () => cancel(new NetworkError(ABORTED));
      const end = () => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", abort);
        monitor?.requests.delete(giveUp);
      };
      let timer: NodeJS.Timeout | undefined;
      const cancel = connections.send({ message, timeoutMs, connectMs, isProbe, respond, fail, giveUp, end });
      const leftMs = request.deadline === undefined ? Infinity : request.deadline + GRACE_MS - steadyNow();
      if (leftMs < 2 ** 31) timer = setTimeout(() => setImmediate(giveUp), Math.max(leftMs, 0)).unref();
      signal?.addEventListener("abort", abort);
      monitor?.requests.add(giveUp);
    });
  }

  /** Calls `attempt` until it succeeds or fails permanently, for `retryForMs` after its first failure, or to `deadline`. */
  async retry<T>(
    attempt: (node: Node) => Promise<T>,
    deadline = Infinity,
    signal = interruption.getStore(),
  ): Promise<T> {
    let patience: number | undefined;
    for (let failures = 1; ; failures++) {
      const node = this.node;
      try {
        return await attempt(node);
      } catch (error) {
        signal?.throwIfAborted();
        if (!isTemporary(error)) throw error;
        this.failOver(node);
        const [now, triedAll] = [steadyNow(), failures >= this.#nodes.length];
        patience ??= now + this.retryForMs;
        const isLate = now >= deadline + (triedAll ? 0 : GRACE_MS);
        if (isLate || (now >= patience && triedAll)) {
          const isReset = (error.cause as NodeJS.ErrnoException | undefined)?.code === "ECONNRESET";
          const mayNeedTls = isReset && node.url.protocol === "http:" && !node.hasResponded && !this.#directory;
          const hint = mayNeedTls ? "; if it serves TLS, use https://, and otherwise check that the node runs" : "";
          const last = `the last one tried was ${node.url.origin}: ${error.message}${hint}`;
          const message =
            error instanceof ApiError
              ? `${error.message} (no node is available; the last one tried was ${node.url.origin})`
              : `no node is available; ${last}`;
          const cause = new UnavailableError(message, { cause: error });
          throw isLate ? new TimeoutError(`no node responded in time; ${last}`, { cause }) : cause;
        }
        await sleep(Math.min(backoff(Math.floor(failures / this.#nodes.length)), Math.max(deadline - now, 0)));
      }
    }
  }

  /** Sends a request that is safe to repeat. */
  request<T>(request: Request): Promise<T> {
    const serve = this.#test?.serve;
    if (serve) return serve(request) as Promise<T>;
    return this.retry((node) => this.#attempt<T>(node, request), request.deadline, request.signal);
  }

  /** After a quarter of the time left, the node has another quarter to show that it is alive, or yields to one that is. */
  #attempt<T>(node: Node, request: Request): Promise<T> {
    const send = async (signal?: AbortSignal) => readJson<T>(await this.open(node, request, signal));
    const shareMs = Math.max(((request.deadline ?? Infinity) - steadyNow()) / 4, GRACE_MS / 10);
    if (this.#nodes.length === 1 || shareMs > POLL_MS || request.signal?.aborted) return send(request.signal);
    const [stop, others] = [new AbortController(), this.#nodes.filter((one) => one !== node)];
    const ask = (one: Node) => this.identify(one, shareMs);
    return new Promise<T>((resolve, reject) => {
      const giveUp = () => (reject(new NetworkError("the node did not respond")), stop.abort());
      const askOthers = () => Promise.any(others.map(ask)).then(giveUp, () => {});
      const timer = setTimeout(() => ask(node).catch(askOthers), shareMs);
      request.signal?.addEventListener("abort", giveUp);
      const sent = send(stop.signal).finally(() => {
        clearTimeout(timer);
        request.signal?.removeEventListener("abort", giveUp);
      });
      sent.then(resolve, reject);
    });
  }

  /** Yields the items of all pages of a list. */
  async *list<T>(path: string, filters: Query = {}): AsyncGenerator<T> {
    type Page = { items: T[]; next: string | number | null };
    let after: string | number | undefined;
    do {
      const page = await this.request<Page>({ method: "GET", path: withQuery(path, { ...filters, after }) });
      yield* page.items;
      after = page.next ?? undefined;
    } while (after !== undefined);
  }

  /** Sends a request that changes something. Its idempotency key makes it take effect once. */
  async write<T>(request: Request): Promise<T> {
    noteRequest(request); // Sealing may take longer than the function's turn.
    let { body } = request;
    if (typeof body === "string" && !this.#test?.serve)
      body = await this.coder.sealRequest(request.path, body, request.isWrapped);
    return this.request({ ...request, body, headers: { "idempotency-key": generatedKey(), ...request.headers } });
  }
}

/**
 * Sends requests that must all reach one node, although their address may be that of a load balancer. Each request
 * names the node. Any other node refuses it, and it is then repeated on another connection. It is also repeated after
 * a gateway error, because the node that is down may be another one.
 */
export class Pinned {
  #identity?: string;
  #unansweredAt = Infinity;

  constructor(
    readonly transport: Transport,
    readonly node: Node,
    needed = true,
  ) {
    if (!needed) this.#identity = "";
  }

  get headers(): Record<string, string> | undefined {
    return this.#identity ? { [NODE_HEADER]: this.#identity } : undefined;
  }

  /** Whether both have reached one node. A node whose id a proxy hides is known by its address. */
  isSame(other: Pinned): boolean {
    return this.#identity === other.#identity && (Boolean(this.#identity) || this.node === other.node);
  }

  /** Says once that a request was repeated, at least this long ago, although the node may have responded. */
  mayHaveLostResponse(msAgo: number): boolean {
    const isDue = steadyNow() - this.#unansweredAt >= msAgo;
    if (isDue) this.#unansweredAt = Infinity;
    return isDue;
  }

  async post<T>(
    path: string,
    body: Request["body"],
    timeoutMs: number,
    signal?: AbortSignal,
    parse = decode,
  ): Promise<T> {
    if (this.#identity === undefined) {
      const identity = await this.transport.identify(this.node, Math.min(timeoutMs, RESPONSE_MS), signal);
      this.#identity ||= identity; // If there are several requests, the first one decides.
    }
    const request = { method: "POST", path, body, headers: this.headers, timeoutMs };
    let giveUpAt = Infinity;
    for (let attempt = 1; ; attempt++) {
      try {
        const response = await this.transport.open(this.node, request, signal);
        const warning = /199 - "([^"]*)"/.exec(response.headers.warning ?? "");
        if (warning) console.error(`warning: ${warning[1]}`);
        return await readJson<T>(response, parse);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        const now = steadyNow();
        if (this.#identity && isGatewayError(error) && now < giveUpAt) {
          giveUpAt = Math.min(giveUpAt, now + GATEWAY_MS);
          this.#unansweredAt = Math.min(this.#unansweredAt, now);
        } else if ([404, 409].includes(error.status) && giveUpAt < Infinity) {
          // The node had this part of an upload.
          throw new NetworkError(`a proxy lost a response, and the repeat was refused: ${error.message}`);
        } else if (error.status !== 421) throw error;
        if (attempt === MISSES_MAX) throw error;
      }
    }
  }
}

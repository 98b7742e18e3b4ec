// The client: workflows, events, files, SQL, keys and locks.
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import type { AgentOptions } from "node:https";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiError, ClusterdError, TimeoutError, WorkflowError } from "./errors.js";
import { download, upload, type FileValue } from "./files.js";
import { withLock, type Lock, type LockOptions } from "./lock.js";
import { backoff, chunks, duration, encode, isTemporary, readBytes, route, Transport, withQuery } from "./transport.js";

const POLL_MS = 20000;
const EVENT_SILENCE_MS = 40000; // A node sends a comment every 15 s.

export interface ClientOptions {
  /** The nodes. The default is CLUSTERD_URL (comma-separated), or else the node in `dataDir`. */
  urls?: string | string[];
  /** The default is CLUSTERD_TOKEN, or else the token in `dataDir`. */
  token?: string;
  /** The data directory of a local node. The default is CLUSTERD_DATA_DIR, or else ./clusterd-data. */
  dataDir?: string;
  /** How long to retry while no node is available, before throwing UnavailableError. The default is 30 s. */
  retryForMs?: number;
  /** Options for HTTPS, such as `ca`. */
  tls?: AgentOptions;
}

export interface StartOptions {
  /** If an instance with this key exists, it is used instead of a new one. */
  key?: string;
  version?: number;
  priority?: number;
}

export interface WaitOptions {
  /** Throw TimeoutError if the workflow is still running after this time. */
  timeoutMs?: number;
}

export interface Definition {
  name: string;
  version: number;
  kind: string;
  signature: string;
}

export interface Instance {
  id: number;
  key: string | null;
  process: string;
  version: number;
  state: string;
  args: unknown;
  result: unknown;
  error: string | null;
  started_ms: number;
  finished_ms: number | null;
}

export interface HistoryEvent {
  seq: number;
  instance: number;
  time_ms: number;
  kind: string;
  ref: number | null;
  process: string | null;
  args: unknown;
  result: unknown;
  error: string | null;
  detail: unknown;
}

/** A key of the key-value store. */
export interface Entry {
  key: string;
  value: Buffer;
  version: number;
}

type Progress = Pick<Instance, "id" | "state" | "result" | "error">;
type Page = { items: { key: string; version: number; value?: string; base64?: string }[]; next: string | null };

function fromDataDir(dataDir: string | undefined, name: string): string {
  const path = join(dataDir || process.env.CLUSTERD_DATA_DIR || "clusterd-data", name);
  try {
    return readFileSync(path, "utf8").split("\n")[0]!;
  } catch (cause) {
    throw new ClusterdError(`cannot read ${path}; start a node there, or set CLUSTERD_URL and CLUSTERD_TOKEN`, {
      cause,
    });
  }
}

function precondition(version: number | undefined): Record<string, string> {
  if (version === undefined) return {};
  return version ? { "if-match": `"${version}"` } : { "if-none-match": "*" };
}

function nextWait(deadline: number): number {
  return Math.max(Math.min(POLL_MS, deadline - performance.now()), 0);
}

/** Yields the fields of each complete message. */
async function* serverSentEvents(response: IncomingMessage): AsyncGenerator<Map<string, string>> {
  const decoder = new TextDecoder();
  let fields = new Map<string, string>();
  let partial = "";
  for await (const chunk of chunks(response)) {
    const lines = decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = partial + lines[0];
    partial = lines.pop()!;
    for (const line of lines) {
      const [, name, value] = /^(\w+): ?(.*?)\r?$/s.exec(line) ?? [];
      if (name) {
        fields.set(name, name === "data" && fields.has(name) ? `${fields.get(name)}\n${value}` : value!);
      } else if (line.trim() === "") {
        yield fields;
        fields = new Map();
      }
    }
  }
}

/** A client of one cluster. */
export class Client {
  /** For the worker. Not part of the stable interface. */
  readonly transport: Transport;

  constructor(options: ClientOptions = {}) {
    const environment = options.dataDir ? {} : process.env;
    const urls = options.urls || environment.CLUSTERD_URL || fromDataDir(options.dataDir, "http-endpoint");
    const token = options.token || environment.CLUSTERD_TOKEN || fromDataDir(options.dataDir, "token");
    const addresses = (typeof urls === "string" ? urls.split(",") : urls).map((url) => url.trim()).filter(Boolean);
    this.transport = new Transport(addresses, token.trim(), options.retryForMs ?? 30000, options.tls);
  }

  /** Closes the connections. Idle ones do not keep the program alive, so this is optional. */
  close(): void {
    this.transport.close();
  }

  /** Registers the text of a .flow file. `files` maps each name in a `files` setting to a local path. */
  async register(
    source: string,
    options: { path?: string; files?: Record<string, string> } = {},
  ): Promise<Definition[]> {
    const attachments = await Promise.all(
      Object.entries(options.files ?? {}).map(async ([path, local]) => ({
        path,
        base64: await readFile(local, "base64"),
      })),
    );
    const body = encode({ files: [{ path: options.path ?? "main.flow", text: source }], attachments });
    return (await this.transport.write<{ processes: Definition[] }>({ method: "POST", path: "/v1/definitions", body }))
      .processes;
  }

  #start(
    workflow: string,
    args: object,
    { key = "", version, priority }: StartOptions,
    waitMs: number,
  ): Promise<Progress> {
    const wait = waitMs ? duration(waitMs) : undefined;
    const path = withQuery(route`/v1/workflows/${workflow}/start`, { key, version, priority, wait });
    return this.transport.write({ method: "POST", path, body: encode(args), waitMs });
  }

  /** Starts a workflow and returns its id. */
  async start(workflow: string, args: object = {}, options: StartOptions = {}): Promise<number> {
    return (await this.#start(workflow, args, options, 0)).id;
  }

  /** Starts a workflow and waits for its result, like `wait`. */
  async run<T = unknown>(workflow: string, args: object = {}, options: StartOptions & WaitOptions = {}): Promise<T> {
    const deadline = performance.now() + (options.timeoutMs ?? Infinity);
    return this.#result(await this.#start(workflow, args, options, nextWait(deadline)), deadline);
  }

  /** Returns the result of a workflow, or throws WorkflowError if it has none. */
  async wait<T = unknown>(instance: number, options: WaitOptions = {}): Promise<T> {
    const deadline = performance.now() + (options.timeoutMs ?? Infinity);
    return this.#result(await this.#poll(instance, nextWait(deadline)), deadline);
  }

  #poll(instance: number, waitMs: number): Promise<Instance> {
    const path = withQuery(route`/v1/instances/${instance}`, { wait: duration(waitMs) });
    return this.transport.request({ method: "GET", path, waitMs });
  }

  async #result<T>(progress: Progress, deadline: number): Promise<T> {
    while (progress.state === "running" || progress.state === "paused") {
      if (performance.now() >= deadline) throw new TimeoutError(`workflow ${progress.id} is still ${progress.state}`);
      progress = await this.#poll(progress.id, nextWait(deadline));
    }
    if (progress.state !== "completed") throw new WorkflowError(progress.id, progress.state, progress.error);
    return progress.result as T;
  }

  /** Returns the state, arguments, result and times of a workflow. */
  instance(instance: number): Promise<Instance> {
    return this.#poll(instance, 0);
  }

  /** Sends a signal. `key` selects a `signal(name, key)` in the workflow. */
  async signal(instance: number, name: string, value: unknown = null, options: { key?: unknown } = {}): Promise<void> {
    const key = options.key === undefined ? undefined : encode(options.key);
    const path = withQuery(route`/v1/instances/${instance}/signals/${name}`, { key });
    await this.transport.write({ method: "POST", path, body: encode(value) });
  }

  async cancel(instance: number): Promise<void> {
    await this.transport.write({ method: "POST", path: route`/v1/instances/${instance}/cancel` });
  }

  /** Continues a failed workflow from the calls that failed. */
  async retry(instance: number): Promise<void> {
    await this.transport.write({ method: "POST", path: route`/v1/instances/${instance}/retry` });
  }

  /**
   * Yields history events in order, each once, across node failures. With `instance`, it starts at the first event and
   * stops when the workflow has finished. Without, it follows all workflows from now on. `after` is the `seq` of the
   * last event that the caller already has.
   */
  async *events({ instance, after }: { instance?: number; after?: number } = {}): AsyncGenerator<HistoryEvent> {
    if (instance === undefined && after === undefined) {
      const query = "SELECT coalesce(max(value), 0) AS seq FROM meta WHERE key = 'history_seq'";
      after = (await this.sql<{ seq: number }>(query))[0]!.seq;
    }
    for (;;) {
      const node = this.transport.node;
      const request = {
        method: "GET",
        path: withQuery("/v1/events", { instance, after }),
        timeoutMs: EVENT_SILENCE_MS,
      };
      try {
        for await (const fields of serverSentEvents(await this.transport.open(node, request))) {
          if (fields.get("event") === "end") return;
          if (!fields.has("id") || !fields.has("data")) continue;
          after = Number(fields.get("id"));
          yield JSON.parse(fields.get("data")!) as HistoryEvent;
        }
      } catch (error) {
        if (!isTemporary(error)) throw error;
      }
      this.transport.failOver(node);
      await sleep(backoff(2));
      await this.transport.request({ method: "GET", path: "/v1/health" }); // Finds a ready node, or throws.
    }
  }

  /** Stores a local file in the cluster. Use the returned value in a workflow within ten minutes. */
  upload(path: string, name = basename(path)): Promise<FileValue> {
    return upload(this.transport, path, name);
  }

  /** Saves the content of a File value as `path`, which appears only when its checksum has been verified. */
  download(file: FileValue, path: string): Promise<void> {
    return download(this.transport, file, path);
  }

  /** Runs a read-only query on the catalog. Parameters (?1, ?2, ...) are bound as text. */
  async sql<Row = Record<string, unknown>>(sql: string, ...parameters: (string | number | boolean)[]): Promise<Row[]> {
    type Result = { columns: string[]; rows: unknown[][]; truncated: boolean };
    const request = { method: "POST", path: "/v1/sql", body: encode({ sql, parameters }) };
    const { columns, rows, truncated } = await this.transport.request<Result>(request);
    if (truncated) throw new ClusterdError(`the result has more than ${rows.length} rows; add a LIMIT or a condition`);
    return rows.map((row) => Object.fromEntries(columns.map((column, index) => [column, row[index]])) as Row);
  }

  async get(key: string): Promise<Entry | undefined> {
    try {
      return await this.transport.retry(async (node) => {
        const response = await this.transport.open(node, { method: "GET", path: route`/v1/kv/${key}` });
        return { key, value: await readBytes(response), version: Number(response.headers.etag?.slice(1, -1)) };
      });
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return undefined;
      throw error;
    }
  }

  /**
   * Sets a key and returns its new version. With `ifVersion` (0: the key does not exist), any other version throws
   * ApiError "precondition_failed".
   */
  async put(key: string, value: string | Uint8Array, options: { ifVersion?: number } = {}): Promise<number> {
    const request = {
      method: "PUT",
      path: route`/v1/kv/${key}`,
      body: value,
      headers: precondition(options.ifVersion),
    };
    return (await this.transport.write<{ version: number }>(request)).version;
  }

  async delete(key: string, options: { ifVersion?: number } = {}): Promise<void> {
    await this.transport.write({
      method: "DELETE",
      path: route`/v1/kv/${key}`,
      headers: precondition(options.ifVersion),
    });
  }

  /** Yields the keys that start with `prefix`, in order. */
  async *entries(prefix = ""): AsyncGenerator<Entry> {
    let after: string | undefined;
    do {
      const page: Page = await this.transport.request({
        method: "GET",
        path: withQuery("/v1/kv", { prefix, after, limit: 1000 }),
      });
      for (const { key, version, value, base64 } of page.items) {
        yield { key, version, value: base64 === undefined ? Buffer.from(value!) : Buffer.from(base64, "base64") };
      }
      after = page.next ?? undefined;
    } while (after !== undefined);
  }

  /** Runs `work` while holding a cluster-wide lock. It waits in the same queue as `clusterctl lock`. */
  lock<T>(name: string, work: (lock: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    return withLock(this.transport, name, work, options);
  }
}

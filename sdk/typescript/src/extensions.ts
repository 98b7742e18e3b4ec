// Calls the RPC services of extensions, and the store, which is one of them.
import { checkOptions } from "./definitions.js";
import { ApiError, TimeoutError, UnavailableError } from "./errors.js";
import { checkMethods } from "./signatures.js";
import { steadyNow } from "./timers.js";
import {
  CONNECT_MS,
  duration,
  NetworkError,
  readBytes,
  route,
  withQuery,
  type Node,
  type Transport,
} from "./transport.js";

const TIMEOUT_MS = 10000;
const TIMEOUT_MAX_MS = 600000;
const RPC_OPTIONS = ["node", "timeoutMs", "signal"] as const;

/** Text is sent as UTF-8. */
type Data = string | Uint8Array;

/** The options of `client.rpc`. */
export interface RpcOptions {
  /** The name or id of the member to call. Default: the one that the client reaches. */
  node?: string;
  /** Up to 600,000. Default: 10,000. */
  timeoutMs?: number;
  /** Aborting it ends the wait with its reason, but does not undo the call. */
  signal?: AbortSignal;
}

/** The options of the methods of `client.store`. */
export interface StoreOptions extends RpcOptions {
  /** The replicas that must have a write, or answer a read. Default: "none". */
  level?: "none" | "one" | "two" | "three" | "quorum" | "local_quorum" | "each_quorum" | "all";
}

function bytesOf(data: Data): Uint8Array {
  if (typeof data === "string") return Buffer.from(data);
  if (!ArrayBuffer.isView(data)) throw new TypeError(`expected a string or a Uint8Array, but got ${typeof data}`);
  return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
}

/** A call cannot fail over, so a request that can first finds a node that responds. */
function findNode(transport: Transport, deadline: number, signal?: AbortSignal): Promise<Node> {
  const probe = async (node: Node) => {
    const shareMs = (deadline - steadyNow()) / Math.min(transport.nodes.length, 2); // Leaves time for another node.
    await transport.identify(node, Math.max(Math.min(shareMs, CONNECT_MS), 1), signal);
    return node;
  };
  return transport.retry(probe, deadline, signal);
}

export async function callService(
  transport: Transport,
  service: string,
  method: string,
  data: Data,
  options: RpcOptions,
): Promise<Buffer> {
  checkOptions("rpc()", options, [...RPC_OPTIONS]);
  const { node, timeoutMs = TIMEOUT_MS, signal } = options;
  if (!(timeoutMs > 0 && timeoutMs <= TIMEOUT_MAX_MS))
    throw new RangeError(`timeoutMs must be above 0 and at most ${TIMEOUT_MAX_MS}`);
  const [body, deadline] = [bytesOf(data), steadyNow() + timeoutMs];
  const target = await findNode(transport, deadline, signal);
  const waitMs = Math.max(deadline - steadyNow(), 1);
  const path = withQuery(route`/v1/rpc/${service}/${method}`, { node, timeout: duration(waitMs) });
  try {
    const response = await transport.open(
      target,
      { method: "POST", path, body, waitMs, deadline, isOnce: true },
      signal,
    );
    const reply = await readBytes(response);
    if (response.headers["clusterd-length"] === String(reply.length)) return reply;
    throw new NetworkError("the response is cut short or is not from a node");
  } catch (cause) {
    signal?.throwIfAborted();
    if (!(cause instanceof NetworkError || cause instanceof ApiError)) throw cause;
    const isLate = cause instanceof ApiError ? cause.code === "timeout" : steadyNow() >= deadline;
    if (cause instanceof ApiError && !isLate && ![502, 504].includes(cause.status)) throw cause; // Those are a proxy's.
    const message = `the call of ${service} may or may not have been handled: ${cause.message}`;
    throw isLate ? new TimeoutError(message, { cause }) : new UnavailableError(message, { cause });
  }
}

function joinNetstrings(items: Data[]): Buffer {
  return Buffer.concat(items.map(bytesOf).flatMap((item) => [Buffer.from(`${item.length}:`), item, Buffer.from(",")]));
}

function* splitNetstrings(data: Buffer): Generator<Buffer> {
  for (let at = 0; at < data.length;) {
    const colon = data.indexOf(":", at);
    const end = colon + 1 + parseInt(data.toString("latin1", at, colon));
    yield data.subarray(colon + 1, end);
    at = end + 1;
  }
}

/**
 * The methods of `client.store`, for the extension `store`. Each takes 1 to 1,000 keys, and fails as `client.rpc` does.
 * A write that misses its level throws, but is not undone.
 */
export class Store {
  readonly #transport: Transport;

  /** Use `client.store`. */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /**
   * Writes keys.
   * @example await client.store.put("sensors", { door: "open" }, { level: "quorum" });
   */
  async put(
    keyspace: string,
    values: Record<string, Data> | Map<string, Data>,
    options: StoreOptions = {},
  ): Promise<void> {
    if (typeof values !== "object" || Array.isArray(values))
      throw new TypeError("store.put() takes an object or a Map of keys and values");
    await this.#call("put", keyspace, (values instanceof Map ? [...values] : Object.entries(values)).flat(), options);
  }

  /** Returns the values of those keys that exist. */
  async get(
    keyspace: string,
    keys: string | readonly string[],
    options: StoreOptions = {},
  ): Promise<Map<string, Buffer>> {
    const items = splitNetstrings(await this.#call("get", keyspace, [keys].flat(), options));
    const values = new Map<string, Buffer>();
    for (const key of items) values.set(key.toString(), items.next().value as Buffer);
    return values;
  }

  /** Deletes keys, whether or not they exist. */
  async delete(keyspace: string, keys: string | readonly string[], options: StoreOptions = {}): Promise<void> {
    await this.#call("delete", keyspace, [keys].flat(), options);
  }

  #call(method: string, keyspace: string, items: Data[], options: StoreOptions): Promise<Buffer> {
    checkOptions(`store.${method}()`, options, ["level", ...RPC_OPTIONS]);
    const { level = "none", ...rest } = options;
    return callService(this.#transport, "store", method, joinNetstrings([level, keyspace, ...items]), rest);
  }
}

checkMethods("store", Store.prototype);

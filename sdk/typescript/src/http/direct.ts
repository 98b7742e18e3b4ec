// A connection that carries one request at a time without node:http, whose streams and events cost a client more
// CPU time than all the rest of a request. It reports the same errors as node:http.
import type { OnReadOpts, Socket } from "node:net";
import { setImmediate } from "../timers.js";
import type { Exchange } from "./connections.js";
import { BufferedResponse } from "./messages.js";

export const IDLE_MS = 30000; // A node closes idle connections after 60 s.
const IDLE_MAX = 256;
const buffer = Buffer.allocUnsafeSlow(1 << 16); // All connections read into it.

/** A connection adds itself to these, and removes itself. */
export interface Pool {
  readonly all: Set<DirectConnection>;
  readonly idle: DirectConnection[];
}

/** How long the connection may be reused. That ends a second before the time at which a proxy says it will close it. */
function idleMsAfter({ keepsOpen, statusCode, headers }: BufferedResponse): number {
  if (!keepsOpen || statusCode === 421) return 0; // After 421, a new connection may lead to the right node.
  const seconds = headers["keep-alive"]?.match(/^timeout=(\d+)/)?.[1];
  return seconds ? Math.min((Number(seconds) - 1) * 1000, IDLE_MS) : IDLE_MS;
}

export class DirectConnection {
  readonly #socket: Socket;
  #exchange?: Exchange;
  #response?: BufferedResponse;

  constructor(
    private readonly pool: Pool,
    connect: (onread: OnReadOpts) => Socket,
  ) {
    const socket = connect({ buffer, callback: (size) => (this.#receive(buffer.subarray(0, size)), true) });
    this.#socket = socket.setNoDelay().setKeepAlive(true, 1000);
    socket.on("data", (data) => this.#receive(data)); // A socket that a library has wrapped may ignore `onread`.
    socket.on("connect", () => this.#exchange && socket.setTimeout(this.#exchange.timeoutMs));
    socket.on("timeout", () => this.#checkSilence());
    socket.on("end", () => (this.#response?.endsAtClose ? this.#finish(0) : this.destroy()));
    socket.on("error", (error) => this.destroy(this.#response?.hasHead ? undefined : error));
    socket.on("close", () => this.destroy());
    pool.all.add(this);
  }

  send(head: string, exchange: Exchange): void {
    const socket = this.#socket;
    const { body = "" } = exchange.message;
    this.#exchange = exchange;
    this.#response = new BufferedResponse();
    socket.setTimeout(socket.connecting ? exchange.connectMs : exchange.timeoutMs);
    if (exchange.isProbe) socket.unref();
    else socket.ref();
    if (typeof body === "string") return void socket.write(head + body);
    socket.cork();
    socket.write(head);
    socket.write(body);
    socket.uncork();
  }

  /** Does nothing if the exchange has ended, because the connection may now carry another. */
  cancel(exchange: Exchange, error: Error): void {
    if (this.#exchange === exchange) this.destroy(error);
  }

  destroy(error?: Error): void {
    const { all, idle } = this.pool;
    if (!all.delete(this)) return;
    if (idle.includes(this)) idle.splice(idle.indexOf(this), 1);
    this.#socket.destroy();
    const [exchange, response] = [this.#exchange, this.#response];
    this.#exchange = this.#response = undefined;
    if (!exchange || !response) return;
    response.failure =
      error ?? Object.assign(new Error(response.hasHead ? "aborted" : "socket hang up"), { code: "ECONNRESET" });
    if (response.hasHead) exchange.respond(response);
    else exchange.fail(response.failure);
    exchange.end();
  }

  #receive(data: Buffer): void {
    const response = this.#response;
    if (!response) return this.destroy(); // Some proxies send 408 on an idle connection.
    try {
      if (response.take(data)) this.#finish(idleMsAfter(response));
    } catch (error) {
      this.destroy(error as Error);
    }
  }

  #finish(idleMs: number): void {
    const exchange = this.#exchange!;
    exchange.respond(this.#response!);
    exchange.end();
    this.#exchange = this.#response = undefined;
    // A node may refuse a request before it has read the whole body.
    if (idleMs <= 0 || this.#socket.writableLength > 0 || this.pool.idle.length >= IDLE_MAX) return this.destroy();
    this.#socket.setTimeout(idleMs).unref();
    this.pool.idle.push(this);
  }

  /** If the event loop was blocked, the response may be waiting to be read. */
  #checkSilence(): void {
    const [exchange, read] = [this.#exchange, this.#socket.bytesRead];
    if (!exchange) return this.destroy();
    setImmediate(() => this.#socket.bytesRead === read && exchange.giveUp());
  }
}

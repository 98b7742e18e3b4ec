// The connections to one address, which an agent of node:http keeps. A request fails after a silence, in the same way on
// Node.js, Deno and Bun.
import type http from "node:http";
import type https from "node:https";
import type { Socket } from "node:net";
import { urlToHttpOptions } from "node:url";
import { setImmediate } from "./timers.js";

const IDLE_MS = 30000; // A node closes idle connections after 60 s.

export type Response = http.IncomingMessage;

/** One attempt at a request. */
export interface Exchange {
  message: { method: string; path: string; headers: Record<string, string>; body?: string | Uint8Array };
  /** The longest silence while the connection is being opened. */
  connectMs: number;
  /** The longest silence after that. */
  timeoutMs: number;
  /** Set if it must not keep the program alive. */
  isProbe?: boolean;
  respond(response: Response): void;
  fail(error: Error): void;
  /** Called when the silence has lasted too long. */
  giveUp(): void;
  /** Called when nothing more will be received. */
  end(): void;
}

const socketsOf = (lists: http.Agent["sockets"]) => Object.values(lists).flat() as Socket[];

export class Connections {
  readonly #module: typeof http | typeof https;
  readonly #agent: http.Agent;
  readonly #target: http.RequestOptions;

  constructor(url: URL, tls: https.AgentOptions) {
    const { protocol, hostname, port } = urlToHttpOptions(url);
    this.#target = { protocol, hostname, port };
    // An `import` of node:http would also load its WebSocket client, and tracing libraries do not notice an `import`.
    this.#module = protocol === "https:" ? process.getBuiltinModule("https") : process.getBuiltinModule("http");
    const options = { keepAlive: true, noDelay: true, timeout: IDLE_MS, ...(protocol === "https:" ? tls : {}) };
    this.#agent = new this.#module.Agent(options);
  }

  /** The number of connections that carry a request. */
  get busy(): number {
    return socketsOf(this.#agent.sockets).length;
  }

  get open(): number {
    return this.busy + socketsOf(this.#agent.freeSockets).length;
  }

  /** Whether a connection can take a request. Every request asks, so this copies no list. */
  get hasIdle(): boolean {
    return Object.values(this.#agent.freeSockets).some((list) => list?.some((one) => !one.destroyed));
  }

  closeIdle(): void {
    for (const one of socketsOf(this.#agent.freeSockets)) one.destroy();
  }

  /** Requests in progress fail. Later ones open new connections. */
  close(): void {
    this.#agent.destroy();
  }

  /** Returns a function that makes the exchange fail. */
  send(exchange: Exchange): (error: Error) => void {
    const { message, timeoutMs, connectMs, end } = exchange;
    const { method, path, headers, body } = message;
    const { protocol, hostname, port } = this.#target;
    const isConnected = this.hasIdle;
    const [agent, timeout] = [this.#agent, isConnected ? timeoutMs : connectMs];
    const outgoing = this.#module.request({ protocol, hostname, port, agent, method, path, headers, timeout });
    if (!isConnected) outgoing.setTimeout(timeoutMs); // Takes effect when the connection is open.
    let response: http.IncomingMessage | undefined;
    // If the event loop was blocked, the response may be waiting to be read.
    outgoing.on("timeout", () => {
      const { socket } = outgoing;
      const read = socket?.bytesRead;
      setImmediate(() => {
        if (socket?.bytesRead === read) exchange.giveUp();
        else socket?.once("timeout", () => outgoing.emit("timeout"));
      });
    });
    if (exchange.isProbe) outgoing.on("socket", (socket) => socket.unref());
    // Bun closes the request before the body has come.
    outgoing.on("close", () => (response?.complete === false ? response.on("close", end) : end()));
    outgoing.on("response", (incoming) => exchange.respond((response = incoming)));
    outgoing.on("error", exchange.fail);
    outgoing.end(body);
    // Bun reports no error for a request that is destroyed, so the exchange and the body get theirs from here.
    return (error) => {
      exchange.fail(error);
      if (!response?.complete) response?.destroy(error);
      if (outgoing.reusedSocket) Reflect.set(outgoing, "reusedSocket", false); // Deno would send the request again.
      outgoing.destroy(error);
    };
  }
}

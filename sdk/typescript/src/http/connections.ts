// The connections to one address. A request takes a direct connection, which is cheaper, unless it needs node:http:
// for a response that is streamed, for an option of the agent, or because a library traces or redirects that module.
import http from "node:http";
import https from "node:https";
import { isIP, type OnReadOpts, type Socket } from "node:net";
import { urlToHttpOptions } from "node:url";
import { connectLike, isPlainHttp } from "../runtime.js";
import { setImmediate } from "../timers.js";
import { DirectConnection, IDLE_MS, type Pool } from "./direct.js";
import { requestHead, type BufferedResponse, type Message } from "./messages.js";

/** The options that an agent only passes on to its sockets. */
const SOCKET_OPTION =
  /^(ca|cert|key|pfx|passphrase|crl|servername|rejectUnauthorized|checkServerIdentity|ciphers|(min|max)Version|secureContext)$/;

export type Response = http.IncomingMessage | BufferedResponse;

/** One attempt at a request. */
export interface Exchange {
  message: Message;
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
  readonly #host: string;
  readonly #options: https.AgentOptions;
  readonly #needsAgent: boolean;
  readonly #pool: Pool = { all: new Set(), idle: [] };

  constructor(url: URL, tls: https.AgentOptions) {
    const { protocol, hostname, port } = urlToHttpOptions(url);
    this.#target = { protocol, hostname, port };
    this.#host = url.host;
    this.#module = protocol === "https:" ? https : http;
    this.#options = protocol === "https:" ? { ...tls } : {};
    this.#agent = new this.#module.Agent({ keepAlive: true, noDelay: true, timeout: IDLE_MS, ...this.#options });
    this.#needsAgent = !Object.keys(this.#options).every((name) => SOCKET_OPTION.test(name));
  }

  /** The number of connections that carry a request. */
  get busy(): number {
    return this.#pool.all.size - this.#pool.idle.length + socketsOf(this.#agent.sockets).length;
  }

  /** The number of connections of one kind that can take a request. */
  idle(isDirect: boolean): number {
    return (isDirect ? this.#pool.idle : socketsOf(this.#agent.freeSockets).filter((one) => !one.destroyed)).length;
  }

  closeIdle(): void {
    for (const one of [...this.#pool.idle, ...socketsOf(this.#agent.freeSockets)]) one.destroy();
  }

  /** Requests in progress fail. Later ones open new connections. */
  close(): void {
    for (const one of [...this.#pool.all, this.#agent]) one.destroy();
  }

  /** Returns the head of the request, if it can take a direct connection. */
  directHead(message: Message): string | undefined {
    return !this.#needsAgent && isPlainHttp(this.#module, this.#agent) ? requestHead(this.#host, message) : undefined;
  }

  /** Uses node:http unless it gets the result of `directHead`. Returns a function that makes the exchange fail. */
  send(head: string | undefined, exchange: Exchange): (error: Error) => void {
    if (!head) return this.#sendWithAgent(exchange);
    const connection = this.#pool.idle.pop() ?? new DirectConnection(this.#pool, (onread) => this.#connect(onread));
    connection.send(head, exchange);
    return (error) => connection.cancel(exchange, error);
  }

  #connect(onread: OnReadOpts): Socket {
    const host = this.#target.hostname!;
    const port = this.#target.port || (this.#module === https ? 443 : 80);
    const servername = this.#options.servername ?? (isIP(host) ? "" : host);
    return connectLike(this.#agent, { ...this.#options, host, port, servername, onread });
  }

  #sendWithAgent(exchange: Exchange): (error: Error) => void {
    const { message, timeoutMs, connectMs, end } = exchange;
    const { method, path, headers, body } = message;
    const { protocol, hostname, port } = this.#target;
    const isConnected = this.idle(false) > 0;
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

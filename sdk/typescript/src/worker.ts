// The worker: JavaScript functions that serve the processes of workflows.
import type { Handler } from "./calls.js";
import { Client } from "./client.js";
import { ClusterdError } from "./errors.js";
import { Poller } from "./poller.js";
import { servePool } from "./pool.js";

export interface WorkerOptions {
  /** The default is `new Client()`. */
  client?: Client;
  /** The number of calls to run at a time. The default is 16. */
  concurrency?: number;
}

/**
 * Serves calls, and sends their heartbeats automatically. When a node has started the program as a `pool`, the worker
 * uses standard input and output instead of the client.
 */
export class Worker {
  readonly #handlers = new Map<string, Handler>();
  readonly #client?: Client;
  readonly #concurrency: number;
  #poller?: Poller;

  constructor({ client, concurrency = 16 }: WorkerOptions = {}) {
    if (!Number.isInteger(concurrency) || concurrency < 1) throw new RangeError("concurrency must be at least 1");
    this.#client = client;
    this.#concurrency = concurrency;
  }

  /** Registers the function, sync or async, that serves a process. */
  process<Input>(name: string, handler: Handler<Input>): this {
    if (this.#handlers.has(name)) throw new ClusterdError(`${name} already has a function`);
    this.#handlers.set(name, handler);
    return this;
  }

  /** Serves calls until `stop` is called, or until SIGTERM or SIGINT. */
  async run(): Promise<void> {
    if (process.env.CLUSTERD_POOL === "1") return this.serve();
    const stop = () => this.stop();
    process.on("SIGTERM", stop).on("SIGINT", stop);
    try {
      await this.serve();
    } finally {
      process.off("SIGTERM", stop).off("SIGINT", stop);
    }
  }

  /** Like `run`, but without signal handlers. */
  async serve(): Promise<void> {
    if (this.#handlers.size === 0) throw new ClusterdError("the worker has no functions; register one with process()");
    if (process.env.CLUSTERD_POOL === "1") return servePool(this.#handlers, this.#concurrency);
    this.#poller = new Poller(this.#handlers, this.#concurrency, this.#client ?? new Client());
    await this.#poller.serve();
  }

  /** Stops accepting calls and lets the running ones finish. A second call abandons them. */
  stop(): void {
    this.#poller?.stop();
  }
}

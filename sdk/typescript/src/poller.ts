// Serves calls as a connected worker, with POST /v1/workers/poll.
//
// One poll is always open. When there is something to report, a second poll is sent, and the node responds to the
// first. A result is kept until the node has committed it, and is sent again after a failure.
//
// To move to the leader, the worker first ends any registration that it still has there from before a failure. Then it
// polls its old node with a concurrency of 0 until no call can be on its way. It does the same before it stops.
import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import { failure, Runner, type Assignment, type CallId, type Handler } from "./calls.js";
import type { Client } from "./client.js";
import { ApiError } from "./errors.js";
import { backoff, duration, encode, isTemporary, readJson, type Node, type Transport } from "./transport.js";

const WAIT_MS = 4000;
const TIMEOUT_MS = 7000;
const BATCH_CHARACTERS = 1 << 19;

interface Held {
  heartbeat?: NodeJS.Timeout;
  result?: string;
  /** A batch with this result was refused, so it is now sent by itself. */
  alone?: boolean;
  /** The result itself was refused, and was replaced by an error. */
  replaced?: boolean;
}

interface PollResponse {
  calls: (Assignment & { heartbeat_ms: number })[];
  cancel: CallId[];
  taken: CallId[];
  reset: boolean;
}

function newController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

export class Poller {
  readonly #runner: Runner;
  readonly #transport: Transport;
  readonly #offer: { worker: string; processes: string[]; concurrency: number };
  readonly #held = new Map<CallId, Held>();
  readonly #unsent = new Set<CallId>();
  readonly #heartbeats = new Set<CallId>();
  #polls = newController(); // Aborts the open polls.
  #node: Node;
  #target?: Node; // Where it is moving.
  #preparing = false;
  #open = 0;
  #scheduled = false;
  #backoff?: NodeJS.Timeout;
  #offerChanged = false;
  #stops = 0;
  #drained = false; // It is stopping, and no call can be on its way.
  #failures = 0;
  #finish?: (error?: unknown) => void;

  constructor(handlers: ReadonlyMap<string, Handler>, concurrency: number, client: Client) {
    this.#runner = new Runner(handlers, concurrency, client, (call, result) => this.#finished(call, result));
    this.#transport = client.transport;
    this.#node = client.transport.node;
    this.#offer = { worker: randomUUID(), processes: [...handlers.keys()], concurrency };
  }

  async serve(): Promise<void> {
    try {
      await new Promise<void>((resolve, reject) => {
        this.#finish = (error) => (error ? reject(error) : resolve());
        this.#schedule();
      });
    } finally {
      this.#finish = undefined;
      clearTimeout(this.#backoff);
      for (const call of this.#held.keys()) this.#forget(call);
      await this.#leave(this.#node);
      this.#polls.abort();
    }
  }

  /** Returns false if the node did not confirm. It then notices the silence. */
  async #leave(node: Node): Promise<boolean> {
    const leave = encode({ ...this.#offer, concurrency: 0, leave: true });
    return (await this.#post(node, leave, 2000).catch(() => undefined)) !== undefined;
  }

  async #prepareMove(leader: Node): Promise<void> {
    const { signal } = this.#polls;
    this.#preparing = true;
    const left = await this.#leave(leader);
    this.#preparing = false;
    if (signal.aborted) return;
    if (!left) return this.#transport.failOver(leader);
    this.#target = leader;
    this.#offerChanged = true;
    this.#schedule();
  }

  /** The first call lets running calls finish. The second abandons them. */
  stop(): void {
    this.#stops++;
    this.#offer.concurrency = 0;
    this.#offerChanged = true;
    this.#schedule();
  }

  #finished(call: CallId, result: string): void {
    const held = this.#held.get(call);
    if (!held) return;
    clearInterval(held.heartbeat);
    held.result = result;
    this.#unsent.add(call);
    this.#schedule();
  }

  #forget(call: CallId): void {
    clearInterval(this.#held.get(call)?.heartbeat);
    this.#held.delete(call);
    this.#unsent.delete(call);
    this.#heartbeats.delete(call);
    this.#runner.cancel(call);
  }

  /** Everything that happens in one iteration of the event loop shares a poll. */
  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      if (this.#stops > 1 || (this.#drained && this.#held.size === 0)) return this.#finish?.();
      const { leader } = this.#transport;
      const settled = this.#finish && !this.#target && !this.#preparing;
      if (settled && leader && leader !== this.#node) void this.#prepareMove(leader);
      const needed = this.#open === 0 || this.#unsent.size > 0 || this.#heartbeats.size > 0 || this.#offerChanged;
      if (needed && this.#finish && this.#open < 2 && !this.#backoff) void this.#poll();
    });
  }

  async #post(node: Node, body: string, timeoutMs: number): Promise<PollResponse> {
    const request = { method: "POST", path: "/v1/workers/poll", body, timeoutMs };
    return readJson(await this.#transport.open(node, request, this.#polls.signal));
  }

  #takeBatch(): Map<CallId, Held> {
    const batch = new Map<CallId, Held>();
    let size = 0;
    for (const call of this.#unsent) {
      const held = this.#held.get(call)!;
      size += held.result!.length;
      if (batch.size > 0 && (held.alone || size > BATCH_CHARACTERS)) break;
      batch.set(call, held);
      this.#unsent.delete(call);
      if (held.alone) break;
    }
    return batch;
  }

  async #poll(): Promise<void> {
    const { signal } = this.#polls;
    const node = this.#node;
    const draining = this.#target || (this.#stops > 0 && !this.#drained);
    const mayBeLast = draining && this.#open === 0;
    const batch = this.#takeBatch();
    const wait = duration(draining || this.#unsent.size > 0 ? 0 : WAIT_MS);
    const head = JSON.stringify({
      ...this.#offer,
      concurrency: this.#target ? 0 : this.#offer.concurrency,
      wait,
      held: [...this.#held.keys()],
      heartbeats: [...this.#heartbeats],
    });
    const results = [...batch.values()].map((held) => held.result).join(",");
    this.#heartbeats.clear();
    this.#offerChanged = false;
    this.#open++;
    try {
      const response = await this.#post(node, `${head.slice(0, -1)},"results":[${results}]}`, TIMEOUT_MS);
      if (!this.#finish) return;
      this.#receive(response);
      if (mayBeLast && this.#open === 1 && response.calls.length === 0) {
        this.#drained = this.#stops > 0;
        this.#finishMove();
      }
    } catch (error) {
      if (signal.aborted || !this.#finish) return;
      if (isTemporary(error)) this.#recover(node, error);
      else if (!this.#isolate(batch, error)) this.#finish(error);
    } finally {
      this.#open--;
      this.#schedule();
    }
  }

  #finishMove(): void {
    const target = this.#target;
    this.#target = undefined;
    if (!target || target !== this.#transport.leader) return;
    void this.#leave(this.#node);
    this.#node = target;
    this.#sendResultsAgain();
  }

  #sendResultsAgain(): void {
    for (const [call, held] of this.#held) if (held.result !== undefined) this.#unsent.add(call);
  }

  #receive(response: PollResponse): void {
    this.#failures = 0;
    if (response.reset) this.#sendResultsAgain();
    for (const call of response.taken) this.#forget(call);
    for (const call of response.cancel) this.#forget(call);
    for (const assignment of response.calls) {
      const { call, heartbeat_ms: every } = assignment;
      if (this.#held.has(call) || this.#runner.calls.has(call)) continue;
      const beat = () => (this.#heartbeats.add(call), this.#schedule());
      this.#held.set(call, { heartbeat: every ? setInterval(beat, Math.min(every / 3, 60000)) : undefined });
      this.#runner.start(assignment);
    }
  }

  #recover(node: Node, error: Error): void {
    if (this.#failures === 0) console.error(`polling ${node.url.origin} failed, retrying: ${error.message}`);
    if (!(error instanceof ApiError && error.status === 429)) {
      this.#transport.failOver(node);
      this.#polls.abort();
      this.#polls = newController();
      this.#node = this.#transport.node;
      this.#target = undefined;
    }
    this.#drained = this.#stops > 0; // A node that fails or refuses must not keep it from stopping.
    this.#sendResultsAgain();
    this.#backoff ??= setTimeout(() => ((this.#backoff = undefined), this.#schedule()), backoff(this.#failures++));
  }

  /** One bad result must not stop the worker or fail other calls. Returns false if no result was the cause. */
  #isolate(batch: Map<CallId, Held>, error: unknown): boolean {
    if (!(error instanceof ApiError) || ![400, 413].includes(error.status) || batch.size === 0) return false;
    for (const [call, held] of batch) {
      if (held.replaced) return false;
      held.alone = true;
      held.replaced = batch.size === 1;
      if (held.replaced) held.result = failure(call, `the node refused the result: ${error.message}`, false);
      if (this.#held.has(call)) this.#unsent.add(call);
    }
    return true;
  }
}

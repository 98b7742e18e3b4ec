// Sends the chunks of all calls of a worker, with one request in flight, and asks for their links.
import { AsyncResource } from "node:async_hooks";
import type { CallId } from "./calls.js";
import type { Coder } from "./coding.js";
import { ApiError, describe, UnavailableError } from "./errors.js";
import type { Batch, Outbox, Refusal, Uplink } from "./outbox.js";
import type { Poller } from "./poller.js";
import { setImmediate, sleep } from "./timers.js";
import { backoff } from "./transport.js";
import { decode, encode, encodePlain } from "./values.js";

const BATCHES_MAX = 1000;
const REQUEST_BYTES = 3 << 19; // A last batch and the members around the values still fit into 4 MiB.

type Taken = [Outbox, Batch];

function textOf([{ call }, { stream, offset, seq, values }]: Taken): string {
  return `${encode({ call, offset, seq, stream }).slice(0, -1)},"values":[${values.join(",")}]}`;
}

function refusalOf(error: unknown): Refusal {
  const isFinal = error instanceof ApiError && error.status < 500;
  return {
    reason: isFinal ? "limit" : "unavailable",
    message: `the chunks were not stored: ${describe(error).message}`,
  };
}

export class HttpUplink implements Uplink {
  readonly #waiting = new Set<Outbox>();
  readonly #drainSoon = AsyncResource.bind(() => void setImmediate(() => void this.#drain()));
  #isActive = false;

  constructor(
    private readonly session: Poller,
    private readonly coder: Coder,
  ) {}

  async link(call: CallId, members: object): Promise<string> {
    const body = encode({ worker: this.session.worker, call, ...members });
    return (await this.session.read<{ url: string }>({ method: "POST", path: "/v1/workers/links", body })).url;
  }

  send(outbox: Outbox): void {
    this.#waiting.add(outbox);
    if (!this.#isActive) this.#drainSoon();
    this.#isActive = true;
  }

  /** Takes what fits into a request. An outbox that has more goes to the end of the line. */
  #take(): Taken[] {
    const taken: Taken[] = [];
    let bytes = 0;
    for (const outbox of this.#waiting) {
      this.#waiting.delete(outbox);
      let count = 0;
      for (const batch of outbox.batches) {
        if (taken.length === BATCHES_MAX || bytes >= REQUEST_BYTES) break;
        taken.push([outbox, batch]);
        bytes += batch.bytes;
        count++;
      }
      outbox.batches.splice(0, count);
      if (outbox.batches.length === 0) continue;
      this.#waiting.add(outbox);
      break;
    }
    return taken;
  }

  async #drain(): Promise<void> {
    for (let taken; (taken = this.#take()).length > 0;) {
      try {
        for (const { batch, ...refusal } of await this.#post(taken)) taken[batch]![0].refuse(refusal);
        for (const [outbox, batch] of taken) outbox.acknowledge(batch);
      } catch (error) {
        for (const [outbox] of taken) outbox.refuse(refusalOf(error));
      }
    }
    this.#isActive = false;
  }

  /** The cluster skips the chunks that it has, so the request is repeated for as long as the worker serves. */
  async #post(taken: Taken[]): Promise<(Refusal & { batch: number })[]> {
    for (;;) {
      try {
        for (const [, { values }] of this.coder.hasWrappedHashes ? taken : []) {
          for (const [at, text] of values.entries())
            values[at] = encodePlain(await this.coder.listReferences(decode(text)));
        }
        const body = `{"worker":"${this.session.worker}","batches":[${taken.map(textOf).join(",")}]}`;
        const request = { method: "POST", path: "/v1/workers/chunks", body };
        return (await this.session.read<{ refused: (Refusal & { batch: number })[] }>(request)).refused;
      } catch (error) {
        const mayPass = error instanceof UnavailableError || (error instanceof ApiError && error.status >= 500);
        if (!mayPass || this.session.stopping) throw error;
        await sleep(backoff(5));
      }
    }
  }
}

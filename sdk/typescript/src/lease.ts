// Leases that are renewed in the background. Locks and elections build on them in lock.ts.
import { hostname } from "node:os";
import { ClusterdError, isAbsent } from "./errors.js";
import { clearTimeout, setTimeout, sleep, steadyNow } from "./timers.js";
import {
  backoff,
  duration,
  GRACE_MS,
  isTemporary,
  readJson,
  route,
  type Request,
  type Transport,
} from "./transport.js";
import { encode } from "./values.js";

export interface LeaseOptions {
  /** A holder that is paused or partitioned for this long loses it. The default is 10 s. */
  ttlMs?: number;
  /** How long to wait for it. The default is no limit. */
  timeoutMs?: number;
  /** Aborting it ends the wait, and throws its reason. It has no effect once the work has begun. */
  signal?: AbortSignal;
}

export interface Lease {
  /** For the option `lease` of `put`. */
  readonly id: number;
  /** Aborted when the lease may have been lost. */
  readonly signal: AbortSignal;
  /** False when the lease may have been lost, and after its release. */
  readonly held: boolean;
}

const renewal = (id: number): Request => ({ method: "POST", path: route`/v1/leases/${id}/renew` });

/** Who asks for a lease. Under Deno, reading that would need further permissions. */
function origin(): { owner?: string; headers?: Record<string, string> } {
  if (process.versions.deno) return {};
  // A node refuses a lease whose task is not a positive 64-bit integer.
  const task = process.env.CLUSTERD_ALLOCATION?.match(/^[1-9]\d{0,17}$/)?.[0];
  return { owner: `${hostname()}:${process.pid}`, headers: task ? { "clusterd-allocation": task } : {} };
}

/** One lease in the cluster. Its time counts from the sending of a request, which is before the cluster's does. */
export class Grant {
  readonly lost = new AbortController();
  readonly released = new AbortController();
  #timer?: NodeJS.Timeout;

  private constructor(
    private readonly transport: Transport,
    readonly id: number,
    private readonly ttlMs: number,
    private validUntil: number,
  ) {
    void this.#renew();
  }

  static async create(transport: Transport, { ttlMs = 10000, signal }: LeaseOptions, deadline: number): Promise<Grant> {
    const { owner, headers } = origin();
    const body = encode({ ttl: duration(ttlMs), owner });
    const request = { method: "POST", path: "/v1/leases", body, headers, deadline, signal };
    for (;;) {
      let sent = steadyNow();
      const { id } = await transport.write<{ id: number }>(request);
      try {
        // If the response took most of the TTL, only a renewal can tell whether the lease still exists.
        if (steadyNow() - sent > (ttlMs * 2) / 3) {
          sent = steadyNow();
          await transport.request({ ...renewal(id), deadline, signal });
        }
        return new Grant(transport, id, ttlMs, sent + ttlMs);
      } catch (error) {
        if (!isAbsent(error)) throw error;
      }
    }
  }

  /** It reads the clock, because the timer cannot fire while the event loop is blocked. */
  get held(): boolean {
    if (steadyNow() >= this.validUntil) this.lose();
    return !this.lost.signal.aborted && !this.released.signal.aborted;
  }

  lose(message = "the lease could not be renewed", cause?: unknown): void {
    if (!this.released.signal.aborted) this.lost.abort(new ClusterdError(message, { cause }));
  }

  /** It goes on after a late renewal, which keeps others out while the holder stops its work. */
  async #renew(): Promise<void> {
    const { transport, ttlMs } = this;
    const { signal } = this.released;
    const leftMs = () => Math.max(this.validUntil - steadyNow(), 0);
    for (let failures = 0; !signal.aborted;) {
      let node;
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.lose(), leftMs());
      try {
        await sleep(failures ? backoff(failures) : Math.max(leftMs() - (ttlMs * 2) / 3, 0), undefined, { signal });
        const [sent, timeoutMs] = [steadyNow(), Math.max(leftMs() / 2, ttlMs / 4)];
        node = transport.node;
        await readJson(await transport.open(node, { ...renewal(this.id), timeoutMs }, signal));
        [this.validUntil, failures] = [sent + ttlMs, 0];
      } catch (error) {
        if (signal.aborted || !isTemporary(error)) return this.lose(undefined, error);
        transport.failOver(node!);
        failures++;
      }
    }
  }

  /** If this fails, the lease has expired or soon will. */
  async revoke(deadline = Infinity): Promise<void> {
    // There may be no quorum, and waiting for one is useless once the lease has expired.
    deadline = this.held ? Math.min(deadline, Math.max(this.validUntil - GRACE_MS, steadyNow())) : steadyNow();
    this.released.abort();
    clearTimeout(this.#timer);
    await this.transport.write({ method: "DELETE", path: route`/v1/leases/${this.id}`, deadline }).catch(() => {});
  }
}

export async function withLease<T>(
  transport: Transport,
  work: (lease: Lease) => T | Promise<T>,
  options: LeaseOptions,
): Promise<T> {
  const grant = await Grant.create(transport, options, steadyNow() + (options.timeoutMs ?? Infinity));
  try {
    return await work({
      id: grant.id,
      signal: grant.lost.signal,
      get held() {
        return grant.held;
      },
    });
  } finally {
    await grant.revoke();
  }
}

// Cluster-wide locks. Each acquisition has its own lease, which is renewed in the background.
import { ClusterdError, TimeoutError } from "./errors.js";
import { clearTimeout, setTimeout, sleep, steadyNow } from "./timers.js";
import { backoff, duration, isTemporary, readJson, route, waiting, type Transport } from "./transport.js";
import { encode } from "./values.js";

export interface LockOptions {
  /** A holder that is paused or partitioned for this long loses the lock. The default is 10 s. */
  ttlMs?: number;
  /** How long to wait for the lock. The default is no limit. */
  timeoutMs?: number;
}

export interface Lock {
  /** The fencing token. Pass it to the resource that the lock protects. */
  readonly token: number;
  /** Aborted when the lock may have been lost. */
  readonly signal: AbortSignal;
  /** False when the lock may have been lost, and after its release. */
  readonly held: boolean;
}

/** Renews a lease until `done` is aborted. Aborts `lost` when the lease may have expired. */
async function renew(
  transport: Transport,
  id: number,
  ttlMs: number,
  since: number,
  lost: AbortController,
  done: AbortSignal,
) {
  const expire = () => lost.abort(new ClusterdError("the lock's lease could not be renewed"));
  // The cluster counts from the arrival of a request, so counting from its sending is safe.
  let timer = setTimeout(expire, since + ttlMs - steadyNow());
  for (let failures = 0; !done.aborted;) {
    const node = transport.node;
    try {
      const delay = failures ? backoff(failures) : since + ttlMs / 3 - steadyNow();
      await sleep(Math.max(delay, 0), undefined, { signal: done });
      const sent = steadyNow();
      const request = { method: "POST", path: route`/v1/leases/${id}/renew`, timeoutMs: ttlMs / 4 };
      await readJson(await transport.open(node, request));
      [since, failures] = [sent, 0];
      clearTimeout(timer);
      timer = setTimeout(expire, since + ttlMs - steadyNow());
    } catch (error) {
      if (!isTemporary(error)) break;
      transport.failOver(node);
      failures++;
    }
  }
  clearTimeout(timer);
  if (!done.aborted) expire();
}

export async function withLock<T>(
  transport: Transport,
  name: string,
  work: (lock: Lock) => T | Promise<T>,
  { ttlMs = 10000, timeoutMs = Infinity }: LockOptions,
): Promise<T> {
  const since = steadyNow();
  let deadline = since + timeoutMs;
  const body = encode({ ttl: duration(ttlMs) });
  const { id } = await transport.write<{ id: number }>({ method: "POST", path: "/v1/leases", body, deadline });
  const lost = new AbortController();
  const done = new AbortController();
  void renew(transport, id, ttlMs, since, lost, done.signal);
  try {
    for (;;) {
      const poll = waiting(route`/v1/locks/${name}/acquire`, deadline);
      const request = { method: "POST", ...poll, body: encode({ lease: id }) };
      const { held, token } = await transport.request<{ held: boolean; token: number }>(request);
      lost.signal.throwIfAborted();
      if (held) {
        deadline = Infinity; // The timeout does not apply to the release.
        return await work({
          token,
          signal: lost.signal,
          get held() {
            return !lost.signal.aborted && !done.signal.aborted;
          },
        });
      }
      if (steadyNow() >= deadline) throw new TimeoutError(`lock ${name} is held by another client`);
    }
  } finally {
    done.abort();
    // If this fails, the lease has expired or soon will.
    await transport.write({ method: "DELETE", path: route`/v1/leases/${id}`, deadline }).catch(() => {});
  }
}

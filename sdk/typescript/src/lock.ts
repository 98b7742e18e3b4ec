// Cluster-wide locks and elections. Each acquisition has its own lease, and the holder watches its key.
import { ApiError, TimeoutError, UnavailableError } from "./errors.js";
import { Grant, type LeaseOptions } from "./lease.js";
import { warnOnce } from "./options.js";
import { sleep, steadyNow } from "./timers.js";
import { backoff, route, waiting, type Transport } from "./transport.js";
import { encode } from "./values.js";
import { writes } from "./watches.js";

export type LockOptions = LeaseOptions;

export interface Lock {
  /** The fencing token. Pass it to the resource that the lock protects. */
  readonly token: number;
  /** Aborted when the lock may have been lost. */
  readonly signal: AbortSignal;
  /** False when the lock may have been lost, and after its release. */
  readonly held: boolean;
}

type Place = { held: boolean; key: string; token: number };

async function watchKey(transport: Transport, grant: Grant, { key, token }: Place): Promise<void> {
  const { signal } = grant.released;
  while (grant.held) {
    try {
      for await (const { items } of writes(transport, key, { after: token, signal }))
        if (items[0]?.created !== token || items[0].deleted) return grant.lose(`the key ${key} was deleted`);
    } catch (error) {
      if (signal.aborted) return;
      // If the key cannot be watched, during an outage or because a proxy refuses it, the lease decides.
      if (!(error instanceof UnavailableError))
        return warnOnce(`cannot watch the key of a lock, so its deletion will not be noticed: ${String(error)}`);
      await sleep(backoff(6), undefined, { ref: false });
    }
  }
}

function ignoreLostPlace(error: unknown): undefined {
  if (error instanceof ApiError && error.problem.reason === "place_lost") return undefined;
  throw error;
}

/** With a `value`, it is a candidate in an election. */
export async function withLock<T>(
  transport: Transport,
  name: string,
  work: (lock: Lock) => T | Promise<T>,
  options: LockOptions,
  value?: string,
): Promise<T> {
  const { signal, timeoutMs = Infinity } = options;
  const [kind, path] =
    value === undefined
      ? ["lock", route`/v1/locks/${name}/acquire`]
      : ["election", route`/v1/elections/${name}/campaign`];
  const deadline = steadyNow() + timeoutMs;
  // A waiter whose lease or key is gone has lost only its place, and takes a new one.
  for (;;) {
    const grant = await Grant.create(transport, options, deadline);
    const request = { method: "POST", body: encode({ lease: grant.id, value }), signal };
    let place: Place | undefined;
    try {
      do {
        place = await transport.request<Place>({ ...request, ...waiting(path, deadline) }).catch(ignoreLostPlace);
        if (place?.held && grant.held) {
          void watchKey(transport, grant, place);
          return await work({
            token: place.token,
            signal: grant.lost.signal,
            get held() {
              return grant.held;
            },
          });
        }
        if (steadyNow() >= deadline) throw new TimeoutError(`${kind} ${name} is held by another client`);
      } while (place && grant.held);
    } finally {
      // The timeout and the signal do not apply to the release of a lock that was held.
      await grant.revoke(place?.held ? Infinity : signal?.aborted ? steadyNow() : deadline);
    }
  }
}

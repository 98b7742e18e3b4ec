// The client's methods for leases, watches, elections, members and topics.
import { checkOptions } from "./definitions.js";
import { ApiError } from "./errors.js";
import { withLease, type Lease, type LeaseOptions } from "./lease.js";
import { withLock, type Lock } from "./lock.js";
import type { Changes, Leader, Member, Topic } from "./records.js";
import { steadyNow } from "./timers.js";
import { route, waiting, type Transport } from "./transport.js";
import { changes, leaders, memberLists, type WatchOptions } from "./watches.js";

/** A part of Client. Aborting the `signal` of a method throws its reason. */
export abstract class Coordination {
  abstract readonly transport: Transport;

  /**
   * Runs `work` with a lease that is renewed meanwhile. Its keys are deleted when it ends.
   * @example await client.lease(async ({ id, signal }) => {
   *   await client.put("servers/a", address, { lease: id });
   *   await serve(signal);
   * });
   */
  async lease<T>(work: (lease: Lease) => T | Promise<T>, options: LeaseOptions = {}): Promise<T> {
    checkOptions("lease()", options, ["ttlMs", "timeoutMs", "signal"]);
    return withLease(this.transport, work, options);
  }

  /**
   * Yields the present value with `reset` set, and then each write once and in order, across node failures. If the
   * cluster no longer has the writes that come next, it starts again with a `reset`.
   * @example for await (const { reset, values, deleted } of client.watch("servers/", { prefix: true })) show(values);
   */
  watch(key: string, options: WatchOptions = {}): AsyncGenerator<Changes> {
    return changes(this.transport, key, options);
  }

  /**
   * Runs `work` as the leader of an election. Observers see its `value`. The rest is as for `lock`.
   * @example await client.campaign("scheduler", address, ({ token, signal }) => schedule(token, signal));
   */
  async campaign<T>(
    name: string,
    value: string,
    work: (lock: Lock) => T | Promise<T>,
    options: LeaseOptions = {},
  ): Promise<T> {
    checkOptions("campaign()", options, ["ttlMs", "timeoutMs", "signal"]);
    if (typeof value !== "string")
      throw new TypeError(`the value of a candidate must be a string, not ${typeof value}`);
    return withLock(this.transport, name, work, options, value);
  }

  /** Returns the leader of an election, or undefined if it has none. */
  async leader(name: string): Promise<Leader | undefined> {
    return (await this.observe(name).next()).value;
  }

  /** Yields the leader of an election now and whenever it changes, with undefined while there is none. */
  observe(name: string, options: { signal?: AbortSignal } = {}): AsyncGenerator<Leader | undefined> {
    checkOptions("observe()", options, ["signal"]);
    return leaders(this.transport, name, options.signal);
  }

  /** Yields the list of all members now and whenever it changes. Each list replaces the one before it. */
  watchMembers(options: { signal?: AbortSignal } = {}): AsyncGenerator<Member[]> {
    checkOptions("watchMembers()", options, ["signal"]);
    return memberLists(this.transport, options.signal);
  }

  /**
   * Returns a topic with its publications, or undefined if nobody publishes it within `waitMs`.
   * @example const address = (await client.topic("prices", { waitMs: 10000 }))?.publications[0]?.address;
   */
  async topic(name: string, options: { waitMs?: number; signal?: AbortSignal } = {}): Promise<Topic | undefined> {
    checkOptions("topic()", options, ["waitMs", "signal"]);
    const end = steadyNow() + (options.waitMs ?? 0);
    do {
      const { path, waitMs } = waiting(route`/v1/topics/${name}`, end);
      try {
        return await this.transport.request<Topic>({ method: "GET", path, waitMs, signal: options.signal });
      } catch (error) {
        if (!(error instanceof ApiError && error.problem.reason === "not_published")) throw error;
      }
    } while (steadyNow() < end);
    return undefined;
  }
}

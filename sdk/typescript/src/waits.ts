// Lets a client wait for any number of results over a bounded number of connections. The first waits each hold a request
// open, which is fastest. The others share a loop that asks the node which of them have finished.
import { setMaxListeners } from "node:events";
import { TimeoutError, UnavailableError } from "./errors.js";
import { warnOnce } from "./options.js";
import { clearTimeout, setTimeout, sleep, steadyNow } from "./timers.js";
import { GRACE_MS, route, waiting, type Query, type Request, type Transport } from "./transport.js";

const HELD_MAX = 64;
const TURNS_MAX = 32;
const IDS_MAX = 1000;
const TICK_MS = 8;
const INTERVAL_MAX_MS = 512;
const OPTIONAL = { "clusterd-wait": "optional" }; // A node with too many waits then responds at once.
const PENDING = Symbol("it has not finished by the deadline");

type Kind = "instances" | "requests" | "jobs";
export type Limits = { deadline: number; signal?: AbortSignal };
type Waiter = { resolve(value?: unknown): void; reject(error: unknown): void };
type Watched = { kind: Kind; id: number; since: number; due: number; deadline: number };

export function limitsOf({ timeoutMs, signal }: { timeoutMs?: number; signal?: AbortSignal }): Limits {
  const deadline = steadyNow() + (timeoutMs ?? Infinity);
  if (!(signal instanceof AbortSignal)) {
    if (signal) warnOnce("a wait ignores the option signal, because it is not an AbortSignal");
    return { deadline };
  }
  signal.throwIfAborted();
  setMaxListeners(0, signal); // Any number of waits may share it.
  return { deadline, signal };
}

/** Stays in `line` until its owner settles the waiter, or the limits end the wait. */
function join<T extends object>(line: Set<T & Waiter>, item: T, { deadline, signal }: Limits): Promise<unknown> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const leave = (settle: (value: unknown) => void) => (value?: unknown) => {
      line.delete(waiter);
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
      settle(value);
    };
    const waiter = { ...item, resolve: leave(resolve), reject: leave(reject) };
    const abort = () => waiter.reject(signal!.reason);
    const expire = () => waiter.reject(new TimeoutError("no node responded in time"));
    const leftMs = deadline + GRACE_MS - steadyNow();
    const timer = leftMs < 2 ** 31 ? setTimeout(expire, Math.max(leftMs, 0)) : undefined;
    signal?.addEventListener("abort", abort);
    line.add(waiter);
  });
}

/** Limits the requests in progress that do not wait. */
class Turns {
  #taken = 0;
  readonly #line = new Set<Waiter & { since: number }>();

  async take<T>(limits: Limits, retryForMs: number, send: () => Promise<T>): Promise<T> {
    if (this.#taken < TURNS_MAX) this.#taken++;
    else await join(this.#line, { since: steadyNow() }, limits);
    try {
      return await send();
    } catch (error) {
      // Those in the line have waited through the same outage, and must not each begin their own retries.
      if (error instanceof UnavailableError)
        for (const waiter of this.#line) if (steadyNow() - waiter.since >= retryForMs) waiter.reject(error);
      throw error;
    } finally {
      const [next] = this.#line;
      if (next) next.resolve();
      else this.#taken--;
    }
  }
}

/** The interval is at most an eighth of the time waited. It is a power of two, so that many checks fall together. */
function nextCheck({ since, deadline }: Watched, now: number): number {
  const interval = Math.min(2 ** Math.floor(Math.log2(Math.max((now - since) / 8, TICK_MS))), INTERVAL_MAX_MS);
  return Math.min(now - (now % interval) + interval, deadline);
}

export class Waits {
  #held = 0;
  #loop?: AbortController;
  #due = 0; // No check is due before this time.
  readonly #watched = new Set<Watched & Waiter>();
  readonly #writes = new Turns();
  readonly #reads = new Turns(); // Results do not queue behind starts.

  constructor(private readonly transport: Transport) {}

  get #mayHold(): boolean {
    return this.#held < HELD_MAX || this.transport.isSimulated;
  }

  #hold<T>(response: Promise<T>): Promise<T> {
    this.#held++;
    return response.finally(() => this.#held--);
  }

  /** Sends a start or a request, which also waits for its result if a connection is free for that. */
  write<T>(request: Request, query: Query, limits: Limits): Promise<T> {
    const headers = { ...request.headers, ...OPTIONAL };
    const send = (until: number) =>
      this.transport.write<T>({ ...request, ...waiting(request.path, until, query), ...limits, headers });
    if (this.#mayHold) return this.#hold(send(limits.deadline));
    return this.#writes.take(limits, this.transport.retryForMs, () => send(0));
  }

  #get<T>(kind: Kind, id: number | string, until: number, limits: Limits, headers?: Request["headers"]): Promise<T> {
    return this.transport.request({ method: "GET", ...waiting(route`/v1/${kind}/${id}`, until), ...limits, headers });
  }

  /** Returns the current state. */
  read<T>(kind: Kind, id: number | string, limits: Limits): Promise<T> {
    return this.#reads.take(limits, this.transport.retryForMs, () => this.#get<T>(kind, id, 0, limits));
  }

  /** Waits for a while, and returns a later state of `known`, which may still be pending. */
  async next<T extends { id: number }>(
    kind: Kind,
    known: T,
    isPending: (row: T) => boolean,
    limits: Limits,
  ): Promise<T> {
    const [{ id }, { deadline }, since] = [known, limits, steadyNow()];
    // An id that the node refuses must not fail the shared request.
    if (this.#mayHold || !Number.isSafeInteger(Number(id)) || id < 0) {
      known = await this.#hold(this.#get<T>(kind, id, deadline, limits, OPTIONAL));
      const hasWaited = steadyNow() >= Math.min(since + GRACE_MS, deadline - TICK_MS);
      if (!isPending(known) || hasWaited || this.transport.isSimulated) return known;
    }
    const outcome = await this.#watch({ kind, id: Number(id), since, due: 0, deadline }, limits);
    return outcome === PENDING ? known : ((outcome as T | null) ?? this.read(kind, id, limits));
  }

  async #watch(watched: Watched, limits: Limits): Promise<unknown> {
    this.#due = 0;
    if (!this.#loop) void this.#run((this.#loop = new AbortController()).signal);
    try {
      return await join(this.#watched, watched, limits);
    } finally {
      if (this.#watched.size === 0) {
        this.#loop?.abort();
        this.#loop = undefined;
      }
    }
  }

  async #run(signal: AbortSignal): Promise<void> {
    for (await sleep(TICK_MS); !signal.aborted; await sleep(TICK_MS)) {
      const now = steadyNow();
      if (now < this.#due) continue;
      const all = [...this.#watched];
      try {
        for (const kind of ["instances", "requests", "jobs"] as const) {
          const due = all.filter((one) => one.kind === kind && one.due <= now);
          while (due.length > 0) await this.#check(kind, due.splice(-IDS_MAX), signal);
        }
      } catch (error) {
        all.forEach((one) => one.reject(error));
      }
      this.#due = [...this.#watched].reduce((first, { due }) => Math.min(first, due), Infinity);
    }
  }

  async #check(kind: Kind, batch: (Watched & Waiter)[], signal: AbortSignal): Promise<void> {
    const [asked, body] = [steadyNow(), JSON.stringify({ ids: batch.map(({ id }) => id) })];
    const request = { method: "POST", path: `/v1/finished/${kind}`, body, signal };
    const { items } = await this.transport.request<{ items: { id: number; outcome: unknown }[] }>(request);
    const outcomes = new Map(items.map(({ id, outcome }) => [id, outcome]));
    for (const one of batch) {
      if (outcomes.has(one.id)) {
        one.resolve(outcomes.get(one.id));
        outcomes.set(one.id, null); // Another wait for this id reads its own copy.
      } else if (asked >= one.deadline) one.resolve(PENDING);
      else one.due = nextCheck(one, steadyNow());
    }
  }
}

// Follows keys, elections and members with long polls. A poll names its position, so any node can serve the next.
import { checkOptions, integerIn } from "./definitions.js";
import { ApiError } from "./errors.js";
import { listedEntry, type StoredKey } from "./keys.js";
import type { Changes, Leader, Member } from "./records.js";
import { duration, withQuery, type Query, type Transport } from "./transport.js";

const WAIT_MS = 5000; // The leader confirms each poll, so a node that is cut off holds a watch no longer than this.

export interface WatchOptions {
  /** Watch all keys that start with the given one. */
  prefix?: boolean;
  /** The `version` of the last changes that the caller has. The watch continues from there. */
  after?: number;
  /** Aborting it throws its reason. */
  signal?: AbortSignal;
}

type Item = StoredKey & { created: number; deleted?: boolean };
type Write = { version: number; reset: boolean; items: Item[] };

function apply(keys: Map<string, Item>, items: Item[]): void {
  for (const item of items) {
    if (item.deleted) keys.delete(item.key);
    else keys.set(item.key, item);
  }
}

/** Yields the items of each write. Without `after`, and whenever the next writes are gone, it yields all keys first. */
export async function* writes(transport: Transport, key: string, options: WatchOptions): AsyncGenerator<Write> {
  const { prefix, signal } = options;
  const get = <T>(path: string, query: Query, waitMs = 0) =>
    transport.request<T & { items: Item[] }>({ method: "GET", path: withQuery(path, query), waitMs, signal });
  const poll = (after: number, waitMs: number) => {
    const query = { [prefix ? "prefix" : "key"]: key, from: after + 1, wait: duration(waitMs) };
    return get<{ next: number }>("/v1/watch", query, waitMs);
  };

  /** Each page has its own version, so the changes between the first and the last are applied to them. */
  async function snapshot(): Promise<Write> {
    type Page = { items: Item[]; next: string | null; version: number };
    const keys = new Map<string, Item>();
    let page: Page | undefined;
    let version: number | undefined;
    do {
      page = await get<Page>("/v1/kv", { prefix: key, after: page?.next ?? undefined, limit: prefix ? 1000 : 1 });
      for (const item of page.items) if (prefix || item.key === key) keys.set(item.key, item);
      version ??= page.version;
    } while (prefix && page.next !== null);
    while (version < page.version) {
      const { items, next } = await poll(version, 0);
      apply(keys, items);
      version = next - 1;
    }
    return { version, reset: true, items: [...keys.values()] };
  }

  for (let { after } = options; ;) {
    try {
      if (after === undefined) {
        const all = await snapshot();
        after = all.version;
        yield all;
      }
      const { items, next } = await poll(after, WAIT_MS);
      const found: Write[] = [];
      for (const item of items) {
        if (found.at(-1)?.version === item.version) found.at(-1)!.items.push(item);
        else found.push({ version: item.version, reset: false, items: [item] });
      }
      after = next - 1;
      yield* found;
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "compacted")) throw error;
      after = undefined;
    }
  }
}

export async function* changes(transport: Transport, key: string, options: WatchOptions): AsyncGenerator<Changes> {
  checkOptions("watch()", options, ["prefix", "after", "signal"]);
  if (options.after !== undefined) integerIn("after", options.after, 0, Number.MAX_SAFE_INTEGER);
  for await (const { version, reset, items } of writes(transport, key, options)) {
    const values = new Map(items.filter((item) => !item.deleted).map((item) => [item.key, listedEntry(item).value]));
    yield { version, reset, values, deleted: items.filter((item) => item.deleted).map((item) => item.key) };
  }
}

/** The oldest key directly below the election's prefix leads. A deeper one belongs to another election. */
export async function* leaders(
  transport: Transport,
  name: string,
  signal?: AbortSignal,
): AsyncGenerator<Leader | undefined> {
  const prefix = `election/${name}/`;
  const candidates = new Map<string, Item>();
  const isCandidate = ({ key }: Item) => !key.includes("/", prefix.length);
  let last = "";
  for await (const { reset, items } of writes(transport, prefix, { prefix: true, signal })) {
    if (reset) candidates.clear();
    apply(candidates, items.filter(isCandidate));
    const [oldest] = [...candidates.values()].sort((one, other) => one.created - other.created);
    const leader = oldest && { token: oldest.created, value: listedEntry(oldest).value.toString() };
    const text = JSON.stringify(leader ?? null);
    if (text !== last) yield leader;
    last = text;
  }
}

export async function* memberLists(transport: Transport, signal?: AbortSignal): AsyncGenerator<Member[]> {
  let [after, last]: (string | undefined)[] = [];
  for (;;) {
    const path = withQuery("/v1/member-changes", { after, wait: duration(WAIT_MS) });
    const request = { method: "GET", path, waitMs: WAIT_MS, signal };
    const { items, next } = await transport.request<{ items: Member[]; next: string }>(request);
    const text = JSON.stringify(items.sort((one, other) => one.name.localeCompare(other.name)));
    if (text !== last) yield items;
    [after, last] = [next, text];
  }
}

// Applies an action to all instances that match a filter, one page at a time.
import { randomUUID } from "node:crypto";
import { checkOptions } from "./definitions.js";
import { checkFilter, filterQuery, idempotency, type ListOptions } from "./options.js";
import { route, withQuery, type Transport } from "./transport.js";
import { pack, type Warn } from "./values.js";

export type BulkAction = "retry" | "cancel" | "terminate" | "pause" | "resume" | "signal" | "fork" | "delete" | "move";

export interface BulkOptions {
  /** What the action "signal" sends. */
  signal?: { name: string; value?: unknown; key?: unknown };
  /** For "signal": a repeat with the same key skips the instances that already have the signal. */
  idempotencyKey?: string;
  /** For "fork", as in `client.fork`. */
  fromRef?: number;
  force?: boolean;
  /** Allows an empty filter, which selects every instance. */
  everything?: boolean;
  /** Called after each page, with the result so far. */
  progress?: (result: BulkResult) => void;
}

export interface BulkResult {
  /** The ids of the instances that the action was applied to. */
  done: number[];
  /** The ids of those that no longer matched when their turn came. */
  skipped: number[];
  /** For each instance that refused the action, the reason. */
  refused: Record<number, string>;
  /** For "fork", the id of each instance's fork. */
  forks: Record<number, number>;
}

interface Page {
  done: { id: number; fork?: number; warning?: string }[];
  skipped: number[];
  refused: { id: number; error: string }[];
  next: string | null;
}

const OPTIONS: Partial<Record<BulkAction, string[]>> = {
  signal: ["signal", "idempotencyKey"],
  fork: ["fromRef", "force"],
};

export async function bulk(
  transport: Transport,
  action: BulkAction,
  filter: ListOptions,
  options: BulkOptions,
  warn: Warn,
): Promise<BulkResult> {
  checkOptions(`bulk("${action}")`, options, ["progress", "everything", ...(OPTIONS[action] ?? [])]);
  checkFilter("bulk()", filter);
  const query = filterQuery(filter);
  if (!options.everything && Object.values(query).every((value) => value === undefined))
    throw new TypeError("bulk() needs a filter, or the option everything");
  if (action === "signal" && !options.signal) throw new TypeError('bulk("signal") needs the option signal');
  const body = pack({ ...options.signal, from: options.fromRef, force: options.force }, "the signal", warn);
  const headers = idempotency(action === "signal" ? (options.idempotencyKey ?? randomUUID()) : undefined);
  const result: BulkResult = { done: [], skipped: [], refused: {}, forks: {} };
  // With this cursor, a first page that has to be repeated leaves out what it has started itself.
  const count = { method: "GET", path: withQuery("/v1/instance-counts", { ...query, action }), isNew: true };
  let after: string | undefined = (await transport.request<{ cursor: string }>(count)).cursor;
  do {
    const path = withQuery(route`/v1/bulk/${action}`, { ...query, after });
    const page = await transport.write<Page>({ method: "POST", path, body, headers, isNew: true });
    for (const { id, fork, warning } of page.done) {
      result.done.push(id);
      if (fork) result.forks[id] = fork;
      if (warning) console.error(`warning: workflow ${id}: ${warning}`);
    }
    result.skipped.push(...page.skipped);
    for (const { id, error } of page.refused) result.refused[id] = error;
    options.progress?.(result);
    after = page.next ?? undefined;
  } while (after !== undefined);
  return result;
}

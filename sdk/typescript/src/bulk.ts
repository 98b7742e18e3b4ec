// Applies an action to all instances that match a filter, one page at a time, and starts many instances.
import { checkOptions } from "./definitions.js";
import { ApiError } from "./errors.js";
import {
  checkFilter,
  filterQuery,
  idempotency,
  START_SETTINGS,
  startQuery,
  type ListOptions,
  type StartManyOptions,
} from "./options.js";
import { membersOf } from "./packed.js";
import { generatedKey, route, withQuery, type Transport } from "./transport.js";
import { encode, pack } from "./values.js";

/** The most instances that a node takes in one page. It ends a slow page early. */
const PAGE_SIZE = 1000;

const BATCH_STARTS = 1000;
const BATCH_CHARACTERS = 1 << 20; // After which a request takes no further start.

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
  retry: ["force"],
};

export async function bulk(
  transport: Transport,
  action: BulkAction,
  filter: ListOptions,
  options: BulkOptions,
): Promise<BulkResult> {
  checkOptions(`bulk("${action}")`, options, ["progress", "everything", ...(OPTIONS[action] ?? [])]);
  checkFilter("bulk()", filter);
  const query = filterQuery(filter);
  if (!options.everything && Object.values(query).every((value) => value === undefined))
    throw new TypeError("bulk() needs a filter, or the option everything");
  if (action === "signal" && !options.signal) throw new TypeError('bulk("signal") needs the option signal');
  const { value, ...signal } = options.signal ?? {};
  const members = encode({ ...signal, from: options.fromRef, force: options.force }, "the signal");
  const body = options.signal ? `${members.slice(0, -1)},${membersOf("value", pack(value, "the signal"))}}` : members;
  const headers = idempotency(action === "signal" ? (options.idempotencyKey ?? generatedKey()) : undefined);
  const result: BulkResult = { done: [], skipped: [], refused: {}, forks: {} };
  // With this cursor, a first page that has to be repeated leaves out what it has started itself.
  const count = { method: "GET", path: withQuery("/v1/instance-counts", { ...query, action }) };
  let after: string | undefined = (await transport.request<{ cursor: string }>(count)).cursor;
  do {
    const path = withQuery(route`/v1/bulk/${action}`, { ...query, after, limit: PAGE_SIZE });
    const page = await transport.write<Page>({ method: "POST", path, body, headers });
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

type Started = { id?: number; warning?: string; error?: string };

export async function startMany(
  name: string,
  all: Iterable<unknown>,
  options: StartManyOptions,
  post: (path: string, body: string) => Promise<{ items: Started[] }>,
): Promise<number[]> {
  checkOptions("startMany()", options, [...START_SETTINGS, "keys", "reuseKey", "debounceMs", "debounceMaxMs"]);
  const { keys, reuseKey } = options;
  const key = (index: number) => JSON.stringify(keys ? keys[index] : "");
  const texts = Array.from(
    all,
    (args, index) => `{${membersOf("args", pack(args, "the arguments"))},"key":${key(index)}}`,
  );
  if (keys && keys.length !== texts.length)
    throw new RangeError(`there are ${keys.length} keys for ${texts.length} starts`);
  const query = { ...startQuery(options), key: undefined, reuse_key: reuseKey ? "true" : undefined };
  const path = withQuery(route`/v1/workflows/${name}/starts`, query);
  const answers: Started[] = [];
  try {
    while (answers.length < texts.length) {
      let size = 0;
      const fits = (text: string) => (size += text.length) - text.length < BATCH_CHARACTERS;
      const batch = texts.slice(answers.length, answers.length + BATCH_STARTS).filter(fits);
      answers.push(...(await post(path, `[${batch.join(",")}]`)).items);
    }
    for (const { warning } of answers) if (warning) console.error(`warning: ${warning}`);
    const refused = answers.filter(({ error }) => error);
    if (refused.length === 0) return answers.map(({ id }) => id!);
    throw new ApiError(409, {
      code: "conflict",
      detail: `${refused.length} starts were refused: ${refused[0]!.error}`,
    });
  } catch (error) {
    if (error instanceof Error && answers.length > 0 && answers.length < texts.length)
      error.message = `after the first ${answers.length} starts: ${error.message}`;
    throw Object.assign(error as object, { ids: answers.map(({ id }) => id) });
  }
}

// The entries of an instance's journal, as docs/reference/code-protocol.md defines them, and how to read them.
import type { Coder } from "../coding.js";
import type { SentCause } from "../errors.js";
import { withQuery, type Query, type Transport } from "../transport.js";
import type { Mark } from "./marks.js";

export interface Failure {
  cause: string;
  message: string;
  type?: string;
  traceback?: string;
  details?: unknown;
  caused_by?: SentCause;
}

/** One signal of a batch. */
export interface Batched {
  value: unknown;
  types?: unknown;
  traceparent?: string;
  strict?: boolean;
}

export type Outcome = { seq: number; time_ms: number } & (
  | { type: "start"; args: unknown; args_types?: unknown; first_ref: number; seed: string; build?: number }
  | {
      type: "result";
      ref: number;
      name?: string;
      value: unknown;
      types?: unknown;
      request?: number;
      traceparent?: string;
      strict?: boolean;
      /** A batch has its signals in place of `value`. */
      entries?: Batched[];
      /** Set in place of `value` if the worker has kept that. */
      kept?: boolean;
      /** The encoded value that the worker has kept. It is decoded only when the function gets it. */
      keptText?: string;
      /** Set if the value has no tags and is delivered only once, so that the function can have it as it is. */
      isPlain?: boolean;
    }
  | { type: "failure"; ref: number; error: Failure }
  | { type: "cancel"; interrupted?: string[]; since?: number; /** Set by `placeCancel`. */ overtaken?: number[] }
);

export type Success = Extract<Outcome, { type: "result" }>;

export interface Recorded {
  type: "operation";
  ref: number;
  op: string;
  name: string;
  cancelled?: boolean;
  batch_max?: number;
  /** It is null if the user has accepted any arguments. */
  mark?: Mark | null;
  /** Only a trial gets these two. */
  given?: Record<string, unknown>;
  draws?: number;
}

export interface Journal {
  outcomes: Outcome[];
  operations: Map<number, Recorded>;
  /** The function has received the outcomes up to this position, and its commands have been recorded. */
  answered: number;
}

export function toJournal(entries: (Outcome | Recorded)[], answered: number): Journal {
  const journal: Journal = { outcomes: [], operations: new Map(), answered };
  for (const entry of entries) {
    if (entry.type === "operation") journal.operations.set(entry.ref, entry);
    else journal.outcomes.push(entry);
  }
  return journal;
}

/** Reads all pages after a position. `read` sends one request. */
export async function readJournal(
  read: Transport["request"],
  coder: Coder,
  path: string,
  query: Query,
  after = 0,
): Promise<Journal> {
  type Page = { entries: (Outcome | Recorded)[]; next: number; more: boolean; answered: number };
  const pages: Page["entries"][] = [];
  for (;;) {
    const page = await read<Page>({ method: "GET", path: withQuery(path, { ...query, after }) });
    pages.push((await coder.open(page)).entries);
    if (!page.more) return toJournal(pages.flat(), page.answered);
    after = page.next;
  }
}

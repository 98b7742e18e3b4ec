// The objects that the HTTP API returns. Their members have the names of the catalog's columns.
import type { SentCause } from "./errors.js";

/** A version of a process, workflow or job. */
export interface Definition {
  name: string;
  version: number;
  kind: string;
  signature: string;
}

/** A warning or an error about a .flow file. */
export interface Diagnostic {
  path: string;
  line: number;
  column: number;
  severity: string;
  message: string;
}

/** One run of a workflow. */
export interface Instance {
  id: number;
  key: string | null;
  process: string;
  version: number;
  state: string;
  args: unknown;
  result: unknown;
  error: string | null;
  started_ms: number;
  finished_ms: number | null;
  priority: number;
  queue: string | null;
  phase: "delayed" | "queued" | "cancelling" | null;
  due_ms: number | null;
  /** The instance whose function started this one. */
  parent: number | null;
  labels: Record<string, string>;
  /** The time at which it is cancelled if it has not ended. */
  deadline_ms: number | null;
  /** The instance that it is a fork of. */
  forked_from: number | null;
  /** The error that has failed its function. */
  failure?: { type: string; message: string; details?: unknown; caused_by?: SentCause } | null;
  /** Its build of a worker job, such as "shop@3". */
  build?: string | null;
  /** The id that was given to `workflow keep`: its own, or an ancestor's. */
  keep_id?: number | null;
}

/** A value of a stream. For one `ref`, the chunks of a higher `attempt` replace those of the lower ones. */
export interface Chunk<T = unknown> {
  value: T;
  /** Counts the chunks of the stream from 1. */
  position: number;
  /** The step that wrote it, or 0 for the function itself. */
  ref: number;
  attempt: number;
}

/** A step, timer or wait of an instance. */
export interface CallRecord {
  instance: number;
  ref: number;
  kind: string;
  process: string;
  version: number;
  state: string;
  args: unknown;
  result: unknown;
  error: string | null;
  attempts: number;
  node: string | null;
  called_ms: number;
  started_ms: number | null;
  returned_ms: number | null;
  due_ms: number | null;
}

/** Why a call has not started. */
export interface WaitingCall {
  ref: number;
  reason: string;
  message: string;
}

/** A piece of what an attempt has logged. `skipped` bytes before it are no longer kept. */
export interface LogRecord {
  ref: number;
  attempt: number;
  process: string;
  node: string;
  time_ms: number;
  skipped: number;
  text: string;
}

/** An event in the history of an instance. */
export interface HistoryEvent {
  seq: number;
  instance: number;
  time_ms: number;
  kind: string;
  ref: number | null;
  process: string | null;
  args: unknown;
  result: unknown;
  error: string | null;
  detail: unknown;
}

/** A service, a periodic job or one run of a batch job. */
export interface Job {
  id: number;
  key: string | null;
  name: string;
  version: number;
  type: string;
  state: string;
  args: unknown;
  error: string | null;
  count: number;
  running: number;
  completed: number;
  failed: number;
  submitted_ms: number;
  started_ms: number | null;
  finished_ms: number | null;
}

/** One attempt of a job's task on a node. */
export interface Allocation {
  id: number;
  job: number;
  task: number;
  attempt: number;
  node_name: string | null;
  state: string;
  exit_code: number | null;
  error: string | null;
}

/** A key of the key-value store. */
export interface Entry {
  key: string;
  value: Buffer;
  version: number;
}

/** The keys that one write has changed, or with `reset` all that exist, which replace what the reader has. */
export interface Changes {
  version: number;
  reset: boolean;
  values: Map<string, Buffer>;
  deleted: string[];
}

/** The winner of an election, with its fencing token. */
export interface Leader {
  token: number;
  value: string;
}

/** A node of the cluster. `leader` is true for the Raft leader. */
export interface Member {
  id: number;
  name: string;
  role: string;
  address: string;
  datacenter: string;
  state: string;
  seat: string;
  leader: boolean;
  tags: Record<string, string>;
  version: string;
}

/** A stream, collection or service, and where it is published. `partitions` is 0 if it is not divided. */
export interface Topic {
  id: number;
  topic: string;
  kind: string;
  schema: string;
  partitions: number;
  version: number;
  publications: {
    part: number;
    address: string;
    publication: number;
    session: number;
    job?: number;
    allocation?: number;
  }[];
}

/** A worker that is connected to a node. */
export interface WorkerRecord {
  [member: string]: unknown;
  host?: string | null;
  pid?: number | null;
  concurrency: number;
}

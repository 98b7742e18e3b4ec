// Keeps the chunks that an attempt or a workflow function has written, until the cluster has stored them.
import type { CallId } from "./calls.js";
import { Coder } from "./coding.js";
import { NonRetryableError } from "./errors.js";
import { checkMethods } from "./signatures.js";
import { encode, packBare } from "./values.js";

const NAME_BYTES = 128;
const CHUNK_BYTES = 256 << 10;
const BATCH_BYTES = 1 << 20;
const UNSENT_BYTES = 64 << 20; // As much as a stream holds.

/** A sequence of values that clients read with `client.stream`, live and later. */
export interface Stream<T = unknown> {
  /**
   * Adds a chunk. It does not wait for the cluster.
   * @throws TypeError for a value that JSON cannot hold, and NonRetryableError for one of more than 256 KiB.
   */
  write(value: T): void;
  /** Ends the stream for its readers and writers, so that it no longer counts towards the limit of 100. Not in a step. */
  close(): void;
}

/** Consecutive chunks of one stream. */
export interface Batch {
  stream: string;
  /** The number of chunks before them, in all streams. */
  offset: number;
  /** For the chunks of a function, the position in its journal from which `offset` counts. */
  seq?: number;
  values: string[];
  bytes: number;
}

export interface Refusal {
  /** The call is no longer needed, the cluster will never take the chunk, or it could not be reached. */
  reason: "stale" | "limit" | "unavailable";
  message: string;
}

/** What a call can send to the cluster beside its logs and its result. */
export interface Uplink {
  /** Takes the batches of this outbox soon, and reports each with `acknowledge`. */
  send(outbox: Outbox): void;
  /** Returns a new signal link for the instance of a call. */
  link(call: CallId, members: object): Promise<string>;
}

function refuseToClose(): never {
  throw new NonRetryableError("a step may be retried, so it cannot close a stream; use ctx.stream(name).close()");
}

/** Returns a stream that checks each value, and passes on its JSON. */
export function openStream<T>(
  name: string,
  write: (text: string) => void,
  close: () => void = refuseToClose,
): Stream<T> {
  if (typeof name !== "string" || name === "" || Buffer.byteLength(name) > NAME_BYTES)
    throw new NonRetryableError(`the name of a stream must be a string of 1 to ${NAME_BYTES} bytes`);
  encode(name, "the name of the stream");
  return checkMethods<Stream<T>>("stream", {
    close,
    write(value) {
      const text = packBare(value, "the chunk");
      const bytes = Buffer.byteLength(text);
      if (bytes > CHUNK_BYTES)
        throw new NonRetryableError(`a chunk has at most ${CHUNK_BYTES} bytes, but this one has ${bytes}`);
      write(text);
    },
  });
}

export class Outbox {
  /** The batches that the uplink has not taken. */
  batches: Batch[] = [];
  call?: CallId;
  /** Why the cluster takes no more chunks. */
  refusal?: Refusal;
  isUsed = false;
  onWrite?: () => void;
  #uplink?: Uplink;
  #offset = 0;
  #seq?: number;
  #unacknowledged = 0; // In bytes.
  #whenStored?: () => void;

  constructor(private readonly coder = new Coder()) {}

  /** Begins to send the chunks as those of this call. */
  connect(uplink: Uplink, call: CallId): void {
    this.#uplink = uplink;
    this.call = call;
    if (this.batches.length > 0) uplink.send(this);
  }

  link(members: object): Promise<string> {
    return this.#uplink!.link(this.call!, members);
  }

  /** Counts a chunk without sending it, and returns its offset. */
  count(seq?: number): number {
    if (seq !== this.#seq) [this.#seq, this.#offset] = [seq, 0];
    return this.#offset++;
  }

  write(stream: string, text: string, seq?: number): void {
    if (this.refusal?.reason === "limit") throw new NonRetryableError(this.refusal.message);
    if (this.refusal) return;
    text = this.coder.wrapText(text);
    const bytes = Buffer.byteLength(text) + 1;
    if (this.#unacknowledged + bytes > UNSENT_BYTES)
      throw new RangeError(`more than ${UNSENT_BYTES} bytes of chunks are waiting to be sent`);
    const offset = this.count(seq);
    let last = this.batches.at(-1);
    if (last?.stream !== stream || last.seq !== seq || last.bytes >= BATCH_BYTES)
      this.batches.push((last = { stream, offset, seq, values: [], bytes: 0 }));
    last.values.push(text);
    last.bytes += bytes;
    this.#unacknowledged += bytes;
    this.isUsed = true;
    this.onWrite?.();
    this.#uplink?.send(this);
  }

  /** Moves the unsent chunks to a new outbox. A function needs one for each activation. */
  split(): Outbox {
    const other = new Outbox();
    [other.batches, other.#unacknowledged] = [this.batches, this.#unacknowledged];
    [this.batches, this.#unacknowledged] = [[], 0];
    return other;
  }

  acknowledge({ bytes }: Batch): void {
    this.#unacknowledged -= bytes;
    if (this.#unacknowledged === 0 && !this.refusal) this.#release();
  }

  /** Drops the chunks that have not been sent, and all later ones. */
  refuse(refusal: Refusal): void {
    this.refusal ??= refusal;
    this.batches = [];
    this.#release();
  }

  #release(): void {
    const action = this.#whenStored;
    this.#whenStored = undefined;
    action?.();
  }

  /** Calls `action` when all chunks are stored or one is refused, which may be at once. */
  whenStored(action: () => void): void {
    if (this.#unacknowledged === 0 || this.refusal) action();
    else this.#whenStored = action;
  }
}

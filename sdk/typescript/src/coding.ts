// Encrypts values with the user's codec, and moves large ones to stored files. It works on the messages of the protocol
// as they leave and arrive, so the rest of the SDK sees only plain values. docs/reference/code-protocol.md has the format,
// which the Python SDK shares.
import { createHash } from "node:crypto";
import { UnreadableValueError } from "./errors.js";
import { fetchBytes, storeBytes, type FileValue } from "./files.js";
import { mentionedHashes, storedAmong, warnOfUnlisted } from "./references.js";
import { ENVELOPE } from "./packed.js";
import type { Transport } from "./transport.js";
import { decode, encodePlain, VALUE_BYTES_MAX } from "./values.js";

// An encrypted argument in place of none, so that a worker without the key cannot run the function.
const MARKER = "$codec";
const HIDDEN = "(encoded)"; // In place of the message of a failure.
const UNREADABLE = "cannot decode a value";
const USUAL_BYTES = 1 << 20; // The default of value_max. Only for a larger value is the cluster asked for the setting.
const DETAILS_BYTES = 16 << 10;
const REFERENCE_BYTES = 256;
const PADDING = 16; // Otherwise the length would tell true from false.
const LINK = /cdl_[0-9a-f]{49}/;
export const EXPOSED_LINK =
  "a value with a link is so large that it would be stored as a file, where a read token could use the link; " +
  "pass the link in a separate, small value";
const TYPES = ["types", "args_types", "mark"]; // They are encrypted like values, but never go into a file.
const ROUTE = /^\/v1\/(?:(workflows)\/[^/?]+\/start|(instances)\/[^/?]+\/(?:signals|requests)\/[^/?]+)(?:\?|$)/;
const ROUTE_WITH_VALUES = /^\/v1\/(?:workflows\/|events\/|bulk\/signal|schedules\/)/;

/** Encrypts values. `encode` must give equal bytes for equal input, and begin with 4 that identify the key. */
export interface Codec {
  /** Gets the JSON of a value. */
  encode(data: Uint8Array): Uint8Array;
  /** Throws if it cannot restore that JSON. */
  decode(data: Uint8Array): Uint8Array;
}

type Fields = Record<string, unknown>;
type Encoded = { $encoded: string | [unknown] | FileValue; files?: unknown[] };

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Any other object with this member is a plain value, which an earlier release may have stored. */
function isEncoded(value: unknown): value is Encoded {
  if (!isFields(value) || !("$encoded" in value)) return false;
  if (Object.keys(value).some((name) => name !== "$encoded" && name !== "files")) return false;
  const content = value.$encoded;
  if (typeof content === "string")
    return content.length >= 8 && content.length % 4 === 0 && !/[^A-Za-z0-9+/=]/.test(content);
  return Array.isArray(content) ? content.length === 1 : isFields(content) && "sha256" in content;
}

function sizeOf(value: unknown): number {
  return Buffer.byteLength(encodePlain(value));
}

/** Returns a message, and those of its parts that may have values as members. */
function recordsOf(message: object, found: Fields[] = []): Fields[] {
  const { activation, commands, entries, given, error, failure } = message as Fields;
  found.push(message as Fields);
  for (const part of [activation, commands, entries, given, error, failure]) {
    if (isFields(part)) recordsOf(part, found);
    else if (Array.isArray(part)) for (const one of part) recordsOf(one as object, found);
  }
  return found;
}

/** Returns the values that count together for value_max, as an object and the names of its members. */
function groupsOf(record: Fields): [Fields, string[]][] {
  const groups: [Fields, string[]][] = isFields(record.args) ? [[record.args, Object.keys(record.args)]] : [];
  for (const name of ["value", "output", "result"])
    if (name in record && record.op !== "label") groups.push([record, [name]]);
  return groups;
}

/** Returns the place of each encoded value in a message. */
export function findEncoded(message: object): [holder: Fields, name: string, isDetails?: boolean][] {
  const found: ReturnType<typeof findEncoded> = [];
  for (const record of recordsOf(message)) {
    for (const [holder, names] of groupsOf(record))
      for (const name of names) if (isEncoded(holder[name])) found.push([holder, name]);
    for (const name of TYPES) if (isEncoded(record[name])) found.push([record, name]);
    if (isEncoded(record.details)) found.push([record, "details", true]);
  }
  return found;
}

/** The cluster keeps a file only while it can see a reference to it. */
function listedFiles(value: unknown, text: string): { files?: FileValue[] } {
  const found = new Map<string, FileValue>();
  const search = (part: unknown) => {
    if (typeof part !== "object" || part === null) return;
    const { size, sha256 } = part as FileValue;
    if ("name" in part && Number.isInteger(size) && typeof sha256 === "string" && /^[0-9a-f]{64}$/.test(sha256))
      found.set(sha256, { name: "file", size, sha256 });
    Object.values(part).forEach(search);
  };
  if (text.includes('"sha256"')) search(value);
  return found.size > 0 ? { files: [...found.keys()].sort().map((hash) => found.get(hash)!) } : {};
}

/** Without a transport, it neither stores nor fetches files, and lists only File objects. */
export class Coder {
  /** Whether `wrapText` has seen a hash, so that its results need `listReferences`. */
  hasWrappedHashes = false;

  constructor(
    readonly codec?: Codec,
    private readonly transport?: Transport,
    private readonly stores = true,
  ) {}

  // --- sending

  /** Whether `seal` may change the message that has this JSON. A search that begins with a quote is slow in JSON. */
  changes(text: string): boolean {
    const isLarge = text.length * 3 > USUAL_BYTES && Buffer.byteLength(text) > USUAL_BYTES;
    return this.codec !== undefined || isLarge || (text.includes("$encoded") && text.includes('"$encoded"'));
  }

  async #wrap(value: unknown): Promise<unknown> {
    if (!this.codec) return isEncoded(value) ? { $encoded: [value] } : value;
    const text = encodePlain(value);
    return this.#withReferences(this.#encrypt(value, text), text);
  }

  #encrypt(value: unknown, text: string): Encoded {
    const data = this.codec!.encode(Buffer.from(text + " ".repeat(-Buffer.byteLength(text) & (PADDING - 1))));
    return { $encoded: Buffer.from(data).toString("base64"), ...listedFiles(value, text) };
  }

  /** It sends no request. */
  wrapText(text: string): string {
    if (!this.changes(text)) return text;
    const value = decode(text);
    if (!this.codec) return encodePlain(isEncoded(value) ? { $encoded: [value] } : value);
    this.hasWrappedHashes ||= mentionedHashes(text).size > 0;
    return encodePlain(this.#encrypt(value, encodePlain(value)));
  }

  /** Adds the stored files that the JSON of the value refers to in any other way than as a File object. */
  async #withReferences(encoded: Encoded, text: string): Promise<Encoded> {
    const hashes = mentionedHashes(text);
    if (!this.transport || hashes.size === 0) return encoded;
    const listed = encoded.files ?? [];
    for (const hash of mentionedHashes(encodePlain(listed))) hashes.delete(hash);
    const stored = await storedAmong(this.transport, [...hashes]);
    return stored.length > 0 ? { ...encoded, files: [...listed, ...stored.map((hash) => `sha256:${hash}`)] } : encoded;
  }

  /** Completes a value that was wrapped without a transport. */
  async listReferences(wrapped: unknown): Promise<unknown> {
    if (!this.transport || !isEncoded(wrapped) || typeof wrapped.$encoded !== "string") return wrapped;
    let text: string;
    try {
      if (!this.codec) throw new Error("its client has no codec");
      text = Buffer.from(this.codec.decode(Buffer.from(wrapped.$encoded, "base64"))).toString();
    } catch (error) {
      warnOfUnlisted(`this program forwards a value that it cannot decrypt (${(error as Error).message})`);
      return wrapped;
    }
    return this.#withReferences(wrapped, text);
  }

  /** Encodes the values of a message in place. With `isWrapped`, those that look encoded are so already. */
  async seal(message: Fields, isWrapped = false): Promise<Fields> {
    for (const record of recordsOf(message)) {
      if (this.codec && isFields(record.args) && Object.keys(record.args).length === 0)
        record.args = { [MARKER]: null };
      for (const [holder, names] of groupsOf(record)) {
        for (const name of names) {
          const isDone = isWrapped && isEncoded(holder[name]);
          holder[name] = await (isDone ? this.listReferences(holder[name]) : this.#wrap(holder[name]));
        }
        await this.#fit(holder, names, sizeOf(holder === record ? holder[names[0]!] : holder));
      }
      for (const name of this.codec ? TYPES : [])
        if (record[name] && !(isWrapped && isEncoded(record[name]))) record[name] = await this.#wrap(record[name]);
      if (typeof record.error === "string") await this.#sealFailure(record);
      if (this.codec && "limit_by" in record) {
        const data = this.codec.encode(Buffer.from(encodePlain(record.limit_by)));
        record.limit_by = createHash("sha256").update(data).digest("hex");
      }
    }
    const blocked = message.blocked as { reason: string; message: string } | undefined;
    if (this.codec && blocked && blocked.reason !== "stalled" && !blocked.message.startsWith(UNREADABLE))
      blocked.message = "the reason may contain values, so it is only in the worker's log";
    return message;
  }

  /** Takes any request, and encodes the values of one that starts, signals or schedules instances. */
  async sealRequest(path: string, body: string, isWrapped = false): Promise<string> {
    const route = ROUTE.exec(path);
    if (!(route || ROUTE_WITH_VALUES.test(path)) || !this.changes(body)) return body;
    // The arguments of a schedule cannot be moved to a file.
    if (this.stores && path.startsWith("/v1/schedules/"))
      return new Coder(this.codec, this.transport, false).sealRequest(path, body);
    const [data, name] = [decode(body), route?.[1] ? "args" : "value"];
    const hasEnvelope = new URLSearchParams(path.split("?")[1]).get(ENVELOPE) === "true";
    if (route && !hasEnvelope) return encodePlain((await this.seal({ [name]: data }, isWrapped))[name]);
    for (const message of [data].flat()) await this.seal(message as Fields, isWrapped);
    return encodePlain(data);
  }

  /** All that may contain values becomes one value, in `details`. */
  async #sealFailure(record: Fields): Promise<void> {
    if (!this.codec && !isEncoded(record.details)) return;
    const { error, traceback, details, caused_by } = record;
    record.traceback = record.details = record.caused_by = undefined;
    if (record.type === "UnreadableValueError") return;
    const hidden = { error, traceback, details, caused_by };
    const wrapped = this.codec ? await this.#wrap(hidden) : { $encoded: [hidden] };
    record.error = HIDDEN;
    record.details = sizeOf(wrapped) > DETAILS_BYTES ? await this.#store(wrapped) : wrapped;
  }

  async #fit(holder: Fields, names: string[], size: number): Promise<void> {
    if (size <= USUAL_BYTES || !this.transport || !this.stores) return;
    const limits = this.transport.request<{ value_max: number }>({ method: "GET", path: "/v1/limits" });
    const { value_max: limit } = await limits;
    for (const name of size > limit ? names : []) {
      if (sizeOf(holder[name]) > Math.max(Math.floor(limit / (2 * names.length)), REFERENCE_BYTES))
        holder[name] = await this.#store(holder[name]);
    }
  }

  async #store(value: unknown): Promise<object> {
    if (isEncoded(value) && typeof value.$encoded === "string") {
      const data = Buffer.from(value.$encoded, "base64");
      return { ...value, $encoded: await storeBytes(this.transport!, data, "encoded") };
    }
    if (isEncoded(value)) [value] = value.$encoded as [unknown];
    const text = encodePlain(value);
    if (LINK.test(text)) throw new RangeError(EXPOSED_LINK);
    const file = await storeBytes(this.transport!, Buffer.from(text), "plain");
    return this.#withReferences({ $encoded: file, ...listedFiles(value, text) }, text);
  }

  // --- receiving

  /** @throws UnreadableValueError */
  async unwrap(value: unknown): Promise<unknown> {
    if (!isEncoded(value)) return value;
    const content = value.$encoded;
    try {
      if (Array.isArray(content)) return content[0];
      if (typeof content !== "string" && !this.transport) throw new Error("it is in a file");
      let data: Uint8Array =
        typeof content === "string"
          ? Buffer.from(content, "base64")
          : await fetchBytes(this.transport!, content, VALUE_BYTES_MAX + (1 << 20));
      if (typeof content === "string" || content.name !== "plain") {
        if (!this.codec) throw new Error("it is encrypted, and this program's client has no codec");
        data = this.codec.decode(data);
      }
      return decode(Buffer.from(data).toString());
    } catch (cause) {
      throw new UnreadableValueError(`${UNREADABLE}: ${(cause as Error).message}`, { cause });
    }
  }

  /** Decodes the values of a message in place. Unless it is `strict`, it leaves those that it cannot decode. */
  async open<T extends object>(message: T, strict = true): Promise<T> {
    for (const [holder, name, isDetails] of findEncoded(message)) {
      try {
        holder[name] = await this.unwrap(holder[name]);
      } catch (error) {
        if (strict) throw error;
        continue;
      }
      if (name === MARKER && holder[name] === null) delete holder[name];
      if (!isDetails) continue;
      const { error: text, ...rest } = holder.details as { error: string };
      delete holder.details;
      Object.assign(holder, rest, { message: (holder.message as string).replace(HIDDEN, () => text) });
      const row = message as Fields;
      if (typeof row.error === "string") row.error = row.error.replace(HIDDEN, () => text);
    }
    return message;
  }

  /** A row keeps the values that are in files, or that this client cannot decrypt, in their encoded form. */
  show<T extends object>(row: T): Promise<T> {
    return new Coder(this.codec).open(row, false);
  }

  async *showAll<T extends object>(rows: AsyncIterable<T>): AsyncGenerator<T> {
    for await (const row of rows) yield await this.show(row);
  }
}

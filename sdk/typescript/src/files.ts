// Streams the content of File values to and from a cluster.
import { createHash, randomUUID } from "node:crypto";
import { createWriteStream } from "node:fs";
import { open, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { ClusterdError } from "./errors.js";
import { surroundings } from "./surroundings.js";
import { chunks, NetworkError, Pinned, route, withQuery, type Transport } from "./transport.js";

const UPLOAD_SILENCE_MS = 120000;
const PART_BYTES = 8 << 20;
const USUAL_MODE = 0o644;

/** A value of the type File. */
export interface FileValue {
  name: string;
  size: number;
  sha256: string;
  /** The permissions in octal, such as "755", unless they are "644". */
  mode?: string;
}

export interface FileOptions {
  /**
   * An upload records the file's permissions in the value, which a function that was declared before release 0.9 may
   * refuse. A download withholds the permissions that the value lacks; it keeps the permission to execute in any case.
   */
  keepMode?: boolean;
}

/** Holds the content of files: a cluster, or the memory of a TestCluster. */
export interface FileStore {
  put(path: string, name: string): Promise<FileValue>;
  /** Creates `path` with these permissions, less the umask. */
  get(file: FileValue, path: string, mode: number): Promise<void>;
}

/** The rule of src/workflow/types/file_value.c: only the owner may write, and can always read. */
const normalMode = (mode: number) => (mode & 0o555) | 0o600;

export function modeOf({ mode = "" }: FileValue): number {
  return /^[0-7]{3}$/.test(mode) ? normalMode(parseInt(mode, 8)) : USUAL_MODE;
}

export function withMode(file: FileValue, mode: number): FileValue {
  return normalMode(mode) === USUAL_MODE ? file : { ...file, mode: normalMode(mode).toString(8) };
}

export function valueOf(data: Buffer, name: string): FileValue {
  return { name, size: data.length, sha256: createHash("sha256").update(data).digest("hex") };
}

type ReadPart = (offset: number, length: number) => Buffer | Promise<Buffer>;

/** All parts must go to one node, so a retry starts again. */
function sendParts(transport: Transport, whole: FileValue, read: ReadPart): Promise<FileValue> {
  return transport.retry(async (node) => {
    let progress: FileValue | { upload?: string; offset?: number } = {};
    const pinned = new Pinned(transport, node, whole.size > PART_BYTES);
    while (!("sha256" in progress)) {
      const offset: number = progress.offset ?? 0;
      const part = await read(offset, Math.min(PART_BYTES, whole.size - offset));
      const target: string = withQuery("/v1/files", { ...whole, ...progress });
      progress = await pinned.post(target, part, UPLOAD_SILENCE_MS);
    }
    return progress;
  });
}

export function storeBytes(transport: Transport, data: Buffer, name: string): Promise<FileValue> {
  return sendParts(transport, valueOf(data, name), (offset, length) => data.subarray(offset, offset + length));
}

/** Reads a file of at most `limit` bytes into memory. */
export function fetchBytes(transport: Transport, { sha256 }: FileValue, limit: number): Promise<Buffer> {
  return transport.retry(async (node) => {
    const parts: Buffer[] = [];
    let size = 0;
    for await (const chunk of chunks(await transport.open(node, { method: "GET", path: route`/v1/files/${sha256}` }))) {
      if ((size += chunk.length) > limit) throw new ClusterdError(`the file ${sha256} has more than ${limit} bytes`);
      parts.push(chunk);
    }
    const data = Buffer.concat(parts);
    if (createHash("sha256").update(data).digest("hex") === sha256) return data;
    throw new NetworkError(`the download of the file ${sha256} is incomplete`);
  });
}

async function send(transport: Transport, path: string, name: string): Promise<FileValue> {
  const source = await open(path);
  try {
    const digest = createHash("sha256");
    let size = 0;
    for await (const chunk of source.createReadStream({ autoClose: false }) as AsyncIterable<Buffer>) {
      digest.update(chunk);
      size += chunk.length;
    }
    return await sendParts(transport, { name, size, sha256: digest.digest("hex") }, async (offset, length) => {
      const part = Buffer.allocUnsafe(length);
      const { bytesRead } = await source.read(part, 0, length, offset);
      if (bytesRead < length) throw new ClusterdError(`${path} was truncated during its upload`);
      return part;
    });
  } finally {
    await source.close();
  }
}

function receive(transport: Transport, file: FileValue, path: string, mode: number): Promise<void> {
  return transport.retry(async (node) => {
    const response = await transport.open(node, { method: "GET", path: route`/v1/files/${file.sha256}` });
    const digest = createHash("sha256");
    await pipeline(
      async function* () {
        for await (const chunk of chunks(response)) {
          digest.update(chunk);
          yield chunk;
        }
      },
      createWriteStream(path, { mode }),
    );
    if (digest.digest("hex") !== file.sha256) throw new NetworkError(`the download of ${file.name} is incomplete`);
  });
}

export function storeOf(transport: Transport): FileStore {
  if (transport.isSimulated) return surroundings()!.files!;
  return {
    put: (path, name) => send(transport, path, name),
    get: (file, path, mode) => receive(transport, file, path, mode),
  };
}

export async function upload(
  store: FileStore,
  path: string,
  name = basename(path),
  options?: FileOptions,
): Promise<FileValue> {
  const file = await store.put(path, name);
  return options?.keepMode ? withMode(file, (await stat(path)).mode) : file;
}

export async function download(store: FileStore, file: FileValue, path: string, options?: FileOptions): Promise<void> {
  const partial = join(dirname(path), `.${randomUUID()}.partial`);
  try {
    await store.get(file, partial, modeOf(file) | (options?.keepMode ? 0 : 0o666));
    await rename(partial, path);
  } finally {
    await rm(partial, { force: true });
  }
}

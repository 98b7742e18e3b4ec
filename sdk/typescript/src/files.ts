// Streams the content of File values to and from a cluster.
import { createHash, randomUUID } from "node:crypto";
import { createWriteStream } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { ClusterdError } from "./errors.js";
import { chunks, NetworkError, Pinned, route, withQuery, type Transport } from "./transport.js";

const UPLOAD_SILENCE_MS = 120000;
const PART_BYTES = 8 << 20;

/** A value of the type File. */
export interface FileValue {
  name: string;
  size: number;
  sha256: string;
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
  const whole = { name, size: data.length, sha256: createHash("sha256").update(data).digest("hex") };
  return sendParts(transport, whole, (offset, length) => data.subarray(offset, offset + length));
}

/** Reads a file of at most `limit` bytes into memory. */
export function fetchBytes(transport: Transport, { sha256 }: FileValue, limit: number): Promise<Buffer> {
  return transport.retry(async (node) => {
    const parts: Buffer[] = [];
    let size = 0;
    for await (const chunk of chunks(
      await transport.stream(node, { method: "GET", path: route`/v1/files/${sha256}` }),
    )) {
      if ((size += chunk.length) > limit) throw new ClusterdError(`the file ${sha256} has more than ${limit} bytes`);
      parts.push(chunk);
    }
    const data = Buffer.concat(parts);
    if (createHash("sha256").update(data).digest("hex") === sha256) return data;
    throw new NetworkError(`the download of the file ${sha256} is incomplete`);
  });
}

export async function upload(transport: Transport, path: string, name: string): Promise<FileValue> {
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

export async function download(transport: Transport, file: FileValue, path: string): Promise<void> {
  const partial = join(dirname(path), `.${randomUUID()}.partial`);
  try {
    await transport.retry(async (node) => {
      const response = await transport.stream(node, { method: "GET", path: route`/v1/files/${file.sha256}` });
      const digest = createHash("sha256");
      await pipeline(async function* () {
        for await (const chunk of chunks(response)) {
          digest.update(chunk);
          yield chunk;
        }
      }, createWriteStream(partial));
      if (digest.digest("hex") !== file.sha256) throw new NetworkError(`the download of ${file.name} is incomplete`);
    });
    await rename(partial, path);
  } finally {
    await rm(partial, { force: true });
  }
}

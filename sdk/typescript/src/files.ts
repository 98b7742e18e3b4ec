// Streams the content of File values to and from a cluster.
import { createHash, randomUUID } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { rename, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { chunks, NetworkError, readJson, route, withQuery, type Transport } from "./transport.js";

const UPLOAD_SILENCE_MS = 120000;

/** A value of the type File. */
export interface FileValue {
  name: string;
  size: number;
  sha256: string;
}

export async function upload(transport: Transport, path: string, name: string): Promise<FileValue> {
  const headers = { "content-length": String((await stat(path)).size) };
  const request = { method: "POST", path: withQuery("/v1/files", { name }), headers, timeoutMs: UPLOAD_SILENCE_MS };
  return transport.retry(async (node) =>
    readJson<FileValue>(await transport.open(node, { ...request, body: createReadStream(path) })),
  );
}

export async function download(transport: Transport, file: FileValue, path: string): Promise<void> {
  const partial = join(dirname(path), `.${randomUUID()}.partial`);
  try {
    await transport.retry(async (node) => {
      const response = await transport.open(node, { method: "GET", path: route`/v1/files/${file.sha256}` });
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

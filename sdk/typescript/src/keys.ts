// Reads the entries of the key-value store from responses.
import type { Response } from "./connections.js";
import type { Entry } from "./records.js";
import { readBytes } from "./transport.js";

export type StoredKey = { key: string; version: number; value?: string; base64?: string };

/** Returns undefined unless the headers give the version, and prove that the body is the whole value. */
export async function readEntry(key: string, response: Response): Promise<Entry | undefined> {
  const { etag = "", "content-length": length, "content-type": type } = response.headers;
  const value = await readBytes(response);
  const version = /^(?:W\/)?"(\d+)"$/.exec(etag)?.[1];
  if (!version || length !== String(value.length) || type !== "application/octet-stream") return undefined;
  return { key, value, version: Number(version) };
}

export function listedEntry({ key, version, value, base64 }: StoredKey): Entry {
  return { key, version, value: base64 === undefined ? Buffer.from(value!) : Buffer.from(base64, "base64") };
}

export function precondition(version: number | undefined): Record<string, string> {
  if (version === undefined) return {};
  return version ? { "if-match": `"${version}"` } : { "if-none-match": "*" };
}

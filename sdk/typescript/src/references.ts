// Finds the stored files that an encoded value refers to, since the cluster cannot read it.
//
// A hash that is not that of a stored file is a part of the private value. So the cluster is told only its first digits,
// and responds with the files that begin with those.
import { warnOnce } from "./options.js";
import type { Transport } from "./transport.js";

const ASKED_DIGITS = 3;
const ASKED_MAX = 256;
const PREFIX_DIGITS = 32;

// The rule of src/records/file_mention.h.
const ESCAPE = /\\u00([0-7][0-9a-fA-F])|\\[nrt]/g;
const MENTION = /[sS][hH][aA]256["'\\:=> \t\r\n]*([0-9a-fA-F]{64})(?![0-9a-f])/g;

export function mentionedHashes(text: string): Set<string> {
  if (!text.includes("256") && !text.includes("\\u003")) return new Set();
  const plain = text.replace(ESCAPE, (_, code?: string) => (code ? String.fromCharCode(parseInt(code, 16)) : " "));
  return new Set(Array.from(plain.matchAll(MENTION), (match) => match[1]!.toLowerCase()));
}

export function warnOfUnlisted(why: string): void {
  warnOnce(`in a large or encrypted value, only File objects keep their files: ${why}`);
}

/** Returns those of the hashes that belong to stored files, sorted. */
export async function storedAmong(transport: Transport, hashes: string[]): Promise<string[]> {
  const starts = [...new Set(hashes.map((hash) => hash.slice(0, ASKED_DIGITS)))].sort();
  const stored = new Set<string>();
  for (let at = 0; at < starts.length; at += ASKED_MAX) {
    const path = `/v1/files?starts=${starts.slice(at, at + ASKED_MAX).join(",")}`;
    const { prefixes } = await transport.request<{ prefixes: string[] }>({ method: "GET", path });
    for (const prefix of prefixes) stored.add(prefix);
  }
  return hashes.filter((hash) => stored.has(hash.slice(0, PREFIX_DIGITS))).sort();
}

// Follows a server-sent event stream of the cluster, and resumes it on another node after a failure.
import type { IncomingMessage } from "node:http";
import type { Client } from "./client.js";
import { ApiError } from "./errors.js";
import { sleep } from "./timers.js";
import { backoff, chunks, isTemporary, withQuery, type Query, type Transport } from "./transport.js";
import { decode } from "./values.js";

const SILENCE_MS = 40000; // A node sends a comment every 15 s.

/** Returns the position of the latest history event. */
export async function lastPosition(client: Client): Promise<number | undefined> {
  const query = "SELECT coalesce(max(value), 0) AS seq FROM meta WHERE key = 'history_seq'";
  try {
    return (await client.sql<{ seq: number }>(query))[0]!.seq;
  } catch (error) {
    // A token with a scope cannot use SQL. But the nodes that accept such tokens say where their stream begins.
    if (error instanceof ApiError && error.status === 403) return undefined;
    throw error;
  }
}

/** Yields the fields of each complete message. */
async function* serverSentEvents(response: IncomingMessage): AsyncGenerator<Map<string, string>> {
  const decoder = new TextDecoder();
  let fields = new Map<string, string>();
  let partial = "";
  for await (const chunk of chunks(response)) {
    const lines = decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = partial + lines[0];
    partial = lines.pop()!;
    for (const line of lines) {
      const [, name, value] = /^(\w+): ?(.*?)\r?$/s.exec(line) ?? [];
      if (name) {
        fields.set(name, name === "data" && fields.has(name) ? `${fields.get(name)}\n${value}` : value!);
      } else if (line.trim() === "") {
        yield fields;
        fields = new Map();
      }
    }
  }
}

/** Yields the data of each event after the id `after` once, until the event `end`. Aborting `signal` throws its reason. */
export async function* follow<T>(
  transport: Transport,
  path: string,
  query: Query,
  { after, signal }: { after?: number; signal?: AbortSignal },
): AsyncGenerator<T> {
  for (;;) {
    const node = transport.node;
    const request = { method: "GET", path: withQuery(path, { ...query, after }), timeoutMs: SILENCE_MS };
    try {
      const response = await transport.open(node, request, signal);
      if (response.headers["clusterd-after"]) after ??= Number(response.headers["clusterd-after"]);
      for await (const fields of serverSentEvents(response)) {
        if (fields.get("event") === "end") return;
        if (!fields.has("id") || !fields.has("data")) continue;
        after = Number(fields.get("id"));
        yield decode(fields.get("data")!) as T;
      }
    } catch (error) {
      if (!isTemporary(error)) throw error;
    }
    signal?.throwIfAborted();
    transport.failOver(node);
    await sleep(backoff(2));
    await transport.request({ method: "GET", path: "/v1/health" }); // Finds a ready node, or throws.
  }
}

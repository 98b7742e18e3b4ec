// What the client and the context share about events. A wait for an event is a wait for a signal with a reserved name.
import type { Execution } from "./code/execution.js";
import { findEncoded } from "./coding.js";
import type { EventName } from "./message-types.js";
import type { InstanceId } from "./options.js";
import { membersOf, split } from "./packed.js";
import type { Transport } from "./transport.js";
import { decode, encodePlain, pack, packBare, unpack } from "./values.js";

const LOG_VERSION = 13; // From this version of its state machine on, a cluster logs events.
export const SIGNAL_PREFIX = "clusterd:event:";

/** The number of instances that an event has started, and of waits that it has woken. */
export interface Emitted {
  started: number;
  woken: number;
}

export interface EventFilter {
  name?: EventName;
  key?: unknown;
  /** Only those emitted at or after this time. `until` is exclusive. */
  since?: Date | number;
  until?: Date | number;
  /** Only those that have started or reached this instance. */
  instance?: InstanceId;
}

export interface EmittedEvent extends Emitted {
  id: number;
  name: string;
  key: unknown;
  value: unknown;
  time_ms: number;
  sender: string | null;
  sender_instance: number | null;
  state: "stored" | "held" | "expired";
  receipts: { instance: number; ref: number | null; role: string }[];
}

/** Returns a wait's `since_ms`, in which 0 stands for the instance's acceptance. */
export function beginning(execution: Execution, since: number | undefined): number | undefined {
  if ((execution.origin.clusterVersion ?? LOG_VERSION) >= LOG_VERSION) return since ?? 0;
  if (since !== undefined)
    execution.block("mismatch", "ctx.event() cannot take `since` until all nodes of the cluster have been upgraded");
  return undefined;
}

/** The JSON of a key as the cluster stores it, which has the members of each object in the order of their names. */
export function keyText(key: unknown): string {
  if (typeof key !== "object" || key === null) return encodePlain(key ?? null);
  if (Array.isArray(key)) return `[${key.map(keyText)}]`;
  const members = Object.entries(key).sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  return `{${members.map(([name, value]) => `${encodePlain(name)}:${keyText(value)}`)}}`;
}

export async function* listEvents(transport: Transport, filter: EventFilter, instance?: number) {
  const name = filter.name === undefined ? undefined : checkEvent(filter.name);
  const key = filter.key === undefined ? undefined : keyText(decode(packBare(filter.key, "the key")));
  const query = { name, key, instance, since: filter.since?.valueOf(), until: filter.until?.valueOf() };
  const rows = transport.list<EmittedEvent & { types?: unknown }>("/v1/event-log", query);
  for await (const sent of rows) {
    const row = await transport.coder.open(sent, false);
    const { types, ...event } = row;
    yield findEncoded(row).length > 0 ? row : { ...event, value: unpack(event.value, types) };
  }
}

export function checkEvent(event: EventName): string {
  const name = typeof event === "object" && event?.kind === "event" ? event.name : event;
  if (typeof name === "string" && /^[\w./:-]{1,128}$/.test(name)) return name;
  throw new TypeError(
    `the name of an event must have 1 to 128 letters, digits and _ - . / :, but is ${JSON.stringify(name)}`,
  );
}

/** The cluster does not read types, so those of the argument `value` of a start travel separately. */
export function eventMembers(value: unknown, key: unknown, refuses?: () => boolean): string {
  const packed = pack(value ?? null, "the event", refuses);
  const argsTypes = split(packed)[1] && split(pack({ value }, "the event", refuses))[1];
  const members = `${membersOf("value", packed)},"key":${packBare(key ?? null, "the key")}`;
  return argsTypes ? `${members},"args_types":${argsTypes}` : members;
}

// What the client and the context share about events. A wait for an event is a wait for a signal with a reserved name.
import type { EventName } from "./message-types.js";
import { membersOf, split } from "./packed.js";
import { pack, packBare } from "./values.js";

export const SIGNAL_PREFIX = "clusterd:event:";

/** The number of instances that an event has started, and of waits that it has woken. */
export interface Emitted {
  started: number;
  woken: number;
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

// Puts a packed value into messages and requests, and takes it out of them.
import { decode, encodePlain, pack, unpack, type Packed } from "./values.js";

type Name = "args" | "value" | "output" | "result";

/** With this query parameter, the body of a start or a signal is a message with types. */
export const ENVELOPE = "envelope";

function typesName(name: Name): string {
  return name === "args" ? "args_types" : "types";
}

export function split(packed: Packed): [json: string, types?: string] {
  const end = packed.indexOf("\n");
  return end < 0 ? [packed] : [packed.slice(0, end), packed.slice(end + 1)];
}

/** The members of a message, as JSON. */
export function membersOf(name: Name, packed: Packed): string {
  const [json, types] = split(packed);
  return `"${name}":${json}${types ? `,"${typesName(name)}":${types}` : ""}`;
}

export function messageOf(name: Name, packed: Packed): Record<string, unknown> {
  return decode(`{${membersOf(name, packed)}}`) as Record<string, unknown>;
}

export function unpackText(packed: Packed): unknown {
  const { value, types } = messageOf("value", packed);
  return unpack(value, types);
}

export function packedIn(message: object, name: Name): Packed {
  const { [name]: value = null, [typesName(name)]: types } = message as Record<string, unknown>;
  return types ? `${encodePlain(value)}\n${encodePlain(types)}` : encodePlain(value);
}

/** The body of a start or a signal, and the query parameters that go with it. */
export function bodyOf(name: Name, packed: Packed): [body: string, query: { [ENVELOPE]?: string }] {
  return packed.includes("\n") ? [`{${membersOf(name, packed)}}`, { [ENVELOPE]: "true" }] : [packed, {}];
}

/** A schedule stores no types. */
export function packSchedule(members: object): string {
  const [json, types] = split(pack(members, "the arguments"));
  if (types) throw new TypeError("the arguments of a schedule must be plain JSON; give a Date or a Buffer as a string");
  return json;
}

/** The body of a start with a signal or a request. */
export function withArguments(args: unknown, value: Packed): string {
  return `{${membersOf("args", pack(args ?? {}, "the arguments"))},${membersOf("value", value)}}`;
}

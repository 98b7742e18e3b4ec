// Converts values to and from JSON. A value that JSON cannot hold is refused, never changed.
//
// The program's values leave through `pack` and arrive through `unpack`, and the results of `ctx.run` through
// `packExact` and `unpackExact`. The other functions serve them, and the SDK's own messages.
//
// Arguments, results and signals are plain JSON, which any language can read, with their types beside it
// (value-types.ts). The result of `ctx.run` is read only by the function that made it, so it is stored exactly: a Date,
// Map or the like becomes an object with one member, whose name starts with "$".
// In both forms, an instance of a class with a converter is written as that converter says.
import { randomUUID } from "node:crypto";
import { isDeepStrictEqual, types } from "node:util";
import { converterOf, rebuild, type Converted, type Converter } from "./converters.js";
import { stringifyPlain } from "./plain.js";
import { mask } from "./secrets.js";
import { TypeTable, withTypes, type Type } from "./value-types.js";

const DEPTH_MAX = 120; // A node accepts 128 levels, including those of the request.
export const INLINE_BYTES_MAX = 8 << 20; // The largest value_max.
export const VALUE_BYTES_MAX = 64 << 20; // For a value that goes into a stored file.
const UNSENDABLE = /\0|\p{Surrogate}/u;
const MAYBE_UNSENDABLE = /[\0\ud800-\udfff]/;
const ESCAPE_IN_TAG = /\\u00(?:24|6|73)/; // It may spell a character of "$class" or "$encoded".

/** The type that a value of type `T` has after it has been sent. For example, `undefined` arrives as `null`. */
export type Json<T> = unknown extends T
  ? T
  : T extends Converted[keyof Converted] | Date | Uint8Array | bigint
    ? T
    : T extends ReadonlyMap<infer Key, infer Value>
      ? Map<Json<Key>, Json<Value>>
      : T extends ReadonlySet<infer Item>
        ? Set<Json<Item>>
        : T extends { toJSON(): infer Replacement }
          ? Replacement
          : T extends void
            ? null
            : T extends symbol | ((...args: never) => unknown)
              ? never
              : T extends readonly unknown[]
                ? { [Key in keyof T]: Json<T[Key]> }
                : T extends object
                  ? { [Key in keyof T]: Json<Exclude<T[Key], undefined>> | Extract<T[Key], undefined> }
                  : T;

/** The JSON of a value. If the value has types, their JSON follows after a line break, which JSON never has here. */
export type Packed = string;

/** Tells whether a part that would arrive changed is refused. It is not if a replay repeats what was sent. */
export type Refuses = () => boolean;

let refuses: Refuses | undefined; // Without it, the JSON is for people, and a class may say itself what that is.
let table: TypeTable | undefined; // Set if the value that is being written gets types.
let written: Type = null; // The type of the part that was written last.
let converts = true;
let hasSeenClass = false; // Until then, no received value needs to be searched for one.
let hasSeenEncoded = false; // Likewise for a value that a Coder has encoded.

function lose(problem: string): void {
  if (refuses?.()) throw new Refusal(`${problem}; send plain data, or call registerConverter() for a class`);
}

class Refusal {
  path = "";
  constructor(readonly problem: string) {}
}

function className(value: object): string {
  return (value.constructor as { name?: string } | undefined)?.name || "an anonymous class";
}

function tagged(tag: string, text: string): string {
  return `{"$${tag}":${text}}`;
}

function isUnsendable(text: string): boolean {
  return MAYBE_UNSENDABLE.test(text) && UNSENDABLE.test(text);
}

function writeString(value: string, exact: boolean): string {
  if (!isUnsendable(value)) return JSON.stringify(value);
  if (exact) return tagged("string", JSON.stringify(JSON.stringify(value)));
  throw new Refusal("contains a NUL character or an unpaired surrogate; send it as base64");
}

function writeNumber(value: number, exact: boolean): string {
  if (exact && (!Number.isFinite(value) || Object.is(value, -0)))
    return tagged("number", value === 0 ? '"-0"' : `"${value}"`);
  if (!Number.isFinite(value)) throw new Refusal(`is ${value}, which JSON does not have`);
  // Only exact integers are written as digits, so that this one is not read back as a bigint.
  return Math.abs(value) > Number.MAX_SAFE_INTEGER ? value.toExponential() : String(value);
}

function writeMember(value: unknown, key: string | number, exact: boolean, depth: number): string {
  try {
    return write(value, exact, depth + 1);
  } catch (error) {
    if (error instanceof Refusal && depth < 8)
      error.path = (typeof key === "number" ? `[${key}]` : `.${key.slice(0, 40)}`) + error.path;
    throw error;
  }
}

function writeArray(values: readonly unknown[], exact: boolean, depth: number, as?: string): string {
  const items: Type[] = [];
  let text = "";
  for (let index = 0; index < values.length; index++) {
    text += (index ? "," : "") + writeMember(values[index], index, exact, depth);
    if (table) items.push(written);
  }
  written = table && !exact ? table.list(items, as) : null;
  return `[${text}]`;
}

/** As in JSON, the data of an object is its enumerable members that have strings as keys. */
function writeMembers(value: object, exact: boolean, depth: number): string {
  const keys = Object.keys(value);
  // Data that looks like a converted value is itself wrapped, with an empty name.
  if (converts && !exact && keys.includes("$class")) {
    const entries = Object.entries(value).filter(([, member]) => member !== undefined);
    if (looksConverted(entries)) {
      const text = `{"$class":"","value":${writeArray(entries, false, depth + 1)}}`;
      written = table?.object([["value", written]]) ?? null;
      return text;
    }
  }
  const members: [string, Type][] = [];
  let text = "";
  for (const key of keys) {
    const member = (value as Record<string, unknown>)[key];
    if (member === undefined) continue;
    if (exact && ((!text && key[0] === "$") || isUnsendable(key)))
      return tagged("object", writeArray(Object.entries(value), exact, depth + 1));
    text += `${text ? "," : ""}${writeString(key, false)}:${writeMember(member, key, exact, depth)}`;
    if (written !== null) members.push([key, written]);
  }
  written = table?.object(members) ?? null;
  return `{${text}}`;
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null; // Also for objects of another realm.
}

function isSame(left: unknown, right: unknown, depth: number): boolean {
  if (isDeepStrictEqual(left, right)) return true;
  try {
    return isDeepStrictEqual(decode(write(left, true, depth)), decode(write(right, true, depth)));
  } catch {
    return false;
  }
}

/**
 * Names what the copy of a converted value has lost. A class with `toJSON` says itself what its data is, so its other
 * members do not count. Names that begin with _ or $ are private by convention.
 */
function findLoss(value: object, copy: object, depth: number): string | undefined {
  const [before, after] = [value, copy] as [Record<string, unknown>, Record<string, unknown>];
  for (const name of ["toJSON", "toString"]) {
    const method = before[name];
    if (typeof method === "function" && !isSame(method.call(value), method.call(copy), depth))
      return `the result of its ${name}()`;
  }
  const lost = Object.keys(value).find(
    (key) => !/^[_$]/.test(key) && typeof before[key] !== "function" && !isSame(before[key], after[key], depth),
  );
  return lost === undefined || typeof before.toJSON === "function" ? undefined : `its member ${lost}`;
}

/** The converter's data is always stored exactly. This fails now if the receiver would not get the same value. */
function writeConverted(value: object, converter: Converter<unknown>, depth: number): string {
  const refuse = (problem: string) =>
    new Refusal(`is an instance of ${className(value)}, and the converter ${converter.name} ${problem}`);
  try {
    const data = converter.encode(value);
    const text = write(data, true, depth + 2);
    const copy = converter.decode(unpackExactText(text));
    if (Object.getPrototypeOf(copy ?? 0) !== Object.getPrototypeOf(value))
      throw refuse(`returns ${copy ? `an instance of ${className(copy)}` : copy} for it`);
    const again = write(converter.encode(copy), true, depth + 2);
    if (again !== text && !isDeepStrictEqual(decode(again), decode(text)))
      throw refuse("decodes it to a different value");
    const loss = findLoss(value, copy as object, depth + 2);
    if (loss) throw refuse(`changes ${loss}`);
    written = null;
    return `{"$class":${JSON.stringify(converter.name)},"value":${text}}`;
  } catch (error) {
    throw error instanceof Refusal ? error : refuse(`throws ${String(error)}`);
  }
}

/** The members of an array beside its elements, such as the `groups` of a match. */
function namedMembers(list: unknown[]): [string, unknown][] {
  if (Object.values(list).length === list.length && !list.includes(undefined)) return [];
  return Object.entries(list).filter(([key]) => !/^\d+$/.test(key));
}

function writeList(list: unknown[], exact: boolean, depth: number): string {
  if (Object.getPrototypeOf(list) !== Array.prototype && className(list) !== "Array") {
    const converter = converts && converterOf(list);
    if (converter) return writeConverted(list, converter, depth);
  }
  const members = namedMembers(list);
  if (members.length === 0) return writeArray(list, exact, depth);
  if (exact) {
    try {
      return tagged("array", `[${writeArray(list, true, depth + 2)},${writeArray(members, true, depth + 2)}]`);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
    }
  }
  lose(`is an array that would arrive without its members ${members.map(([key]) => key).join(", ")}`);
  return writeArray(list, exact, depth);
}

function writeBuiltIn(value: object, depth: number): [name: string, text: string] | undefined {
  const name = className(value);
  if (types.isDate(value)) return ["Date", tagged("date", JSON.stringify(new Date(+value).toJSON() ?? "invalid"))];
  if (types.isMap(value) && name === "Map") return [name, tagged("map", writeArray([...value], true, depth + 1))];
  if (types.isSet(value) && name === "Set") return [name, tagged("set", writeArray([...value], true, depth + 1))];
  if (!types.isUint8Array(value)) return undefined;
  const base64 = `"${Buffer.from(value).toString("base64")}"`;
  return Buffer.isBuffer(value) ? ["Buffer", tagged("buffer", base64)] : ["Uint8Array", tagged("bytes", base64)];
}

/** The names of an object's members. Listing them is slow for bytes, so those are first compared with a bare view. */
function membersOf(value: object): string[] {
  if (!types.isUint8Array(value)) return Object.keys(value);
  return isDeepStrictEqual(value, value.subarray()) ? [] : Object.keys(value).slice(value.length);
}

function writeExactObject(value: object, depth: number): string {
  if (isPlain(value)) return writeMembers(value, true, depth);
  const [name, text] = writeBuiltIn(value, depth) ?? [];
  if (!text)
    throw new Refusal(
      `is an instance of ${className(value)}, which a replay cannot rebuild; return a plain object with its data, ` +
        "or call registerConverter() for the class",
    );
  requireBare(value, name!);
  return text;
}

/** An instance of a subclass of a built-in type travels as that type, unless it has members of its own. */
function requireBare(value: object, name: string): void {
  const members = membersOf(value);
  if (members.length > 0) lose(`would arrive as a ${name} without its members ${members.join(", ")}`);
}

function writeTyped(value: object, depth: number): string | undefined {
  if (types.isMap(value) || types.isSet(value)) {
    const name = types.isMap(value) ? "Map" : "Set";
    if (className(value) !== name) return undefined;
    requireBare(value, name);
    return writeArray([...value], false, depth + 1, name);
  }
  const isDate = types.isDate(value);
  if (!isDate && !types.isUint8Array(value)) return undefined;
  requireBare(value, isDate ? "Date" : "Buffer");
  written = isDate ? "js:date" : Buffer.isBuffer(value) ? "bytes" : "bytes:array";
  return `"${isDate ? new Date(+value).toJSON() : Buffer.from(value).toString("base64")}"`;
}

function writeJsonObject(value: object, depth: number): string {
  if (types.isDate(value) && Number.isNaN(value.getTime())) throw new Refusal("is an invalid Date");
  const typed = table && writeTyped(value, depth);
  if (typed) return typed;
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON === "function") {
    if (!isPlain(value)) lose(`is an instance of ${className(value)}, and would arrive as the result of its toJSON()`);
    return write(toJSON.call(value), false, depth + 1);
  }
  if (types.isBoxedPrimitive(value)) return write(value.valueOf(), false, depth);
  if (!table && types.isMap(value))
    throw new Refusal("is a Map, which JSON does not have; use Object.fromEntries(map)");
  if (!table && types.isSet(value)) throw new Refusal("is a Set, which JSON does not have; use [...set]");
  if (types.isPromise(value)) throw new Refusal("is a Promise; await it first");
  const builtIn = types.isNativeError(value) || types.isRegExp(value) || Symbol.toStringTag in value;
  // A class without any public member keeps its state where JSON cannot see it.
  if (!isPlain(value) && (builtIn || Object.keys(value).length === 0))
    throw new Refusal(
      `is an instance of ${className(value)}, whose content JSON would lose; use a plain object, or call registerConverter() for the class`,
    );
  if (!isPlain(value)) lose(`is an instance of ${className(value)}, and would arrive as a plain object`);
  return writeMembers(value, false, depth);
}

function write(value: unknown, exact: boolean, depth: number): string {
  written = null;
  switch (typeof value) {
    case "string":
      return writeString(value, exact);
    case "number":
      return writeNumber(value, exact);
    case "boolean":
      return String(value);
    case "bigint":
      written = table && !exact ? "js:bigint" : null;
      return exact ? tagged("bigint", `"${value}"`) : String(value);
    case "undefined":
      return exact ? tagged("undefined", "true") : "null";
    case "object": {
      if (value === null) return "null";
      if (depth >= DEPTH_MAX) throw new Refusal(`contains itself, or has more than ${DEPTH_MAX} levels`);
      if (Array.isArray(value)) return writeList(value, exact, depth);
      const converter = converts && converterOf(value);
      if (converter) return writeConverted(value, converter, depth);
      return exact ? writeExactObject(value, depth) : writeJsonObject(value, depth);
    }
    default:
      throw new Refusal(`is a ${typeof value}, which cannot be sent`);
  }
}

interface Form {
  exact?: boolean;
  withoutConverters?: boolean;
  withTypes?: boolean;
  refuses?: Refuses;
}

const always: Refuses = () => true;

function writeTop(value: unknown, what: string, form: Form): Packed {
  const { exact = false } = form;
  const plain = typeof value === "object" && value !== null && stringifyPlain(value, DEPTH_MAX, exact);
  if (plain) return plain;
  const outer = { refuses, converts, table }; // A toJSON method or a converter may encode something itself.
  [refuses, converts] = [form.refuses, !form.withoutConverters];
  table = form.withTypes && (typeof value === "object" || typeof value === "bigint") ? new TypeTable() : undefined;
  try {
    const text = write(value, exact, 0);
    return table && written !== null ? `${text}\n${table.text(written, what)}` : text;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    // eslint-disable-next-line preserve-caught-error -- A Refusal is internal, and the message has all that it says.
    throw new TypeError(`${what}${error.path && ` at ${error.path}`} ${error.problem}`);
  } finally {
    ({ refuses, converts, table } = outer);
  }
}

const BARE: Form = {};
const PLAIN: Form = { withoutConverters: true };
const EXACT: Form = { exact: true, refuses: always };

/** Like JSON.stringify, but writes a bigint with all its digits, and throws TypeError for what has no JSON form. */
export function encode(value: unknown, what = "the value"): string {
  return writeTop(value, what, BARE);
}

/** The same without converters: for a value whose type a .flow file declares, or one that has been encoded before. */
export function encodePlain(value: unknown, what = "the value"): string {
  return writeTop(value, what, PLAIN);
}

/** Returns JSON from which `restoreExact` makes an equal value. Throws TypeError if there is none. */
export function encodeExact(value: unknown, what = "the value"): string {
  return writeTop(value, what, EXACT);
}

/** The position after the string that starts at `start`. */
function endOfString(text: string, start: number): number {
  for (let quote = text.indexOf('"', start + 1); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let before = quote - 1;
    while (text[before] === "\\") before--;
    if ((quote - before) % 2 === 1) return quote + 1;
  }
  return text.length;
}

/** Whether JSON.parse may have rounded an integer. A walk finds that much faster than a search of the text for digits. */
function hasLargeNumber(value: unknown): boolean {
  if (typeof value === "number") return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some(hasLargeNumber);
  for (const key in value)
    if (Object.prototype.hasOwnProperty.call(value, key) && hasLargeNumber(value[key as never])) return true;
  return false;
}

/** Like JSON.parse, but an integer that a number cannot hold exactly becomes a bigint. */
export function decode(text: string): unknown {
  const mayHideTag = text.includes("\\u00") && ESCAPE_IN_TAG.test(text);
  hasSeenClass ||= mayHideTag || text.includes("$class");
  hasSeenEncoded ||= mayHideTag || text.includes("$encoded");
  const parsed: unknown = JSON.parse(text);
  if (!hasLargeNumber(parsed)) return parsed;
  const marker = randomUUID();
  const token = /"|-?\d[\d.eE+-]*/g;
  let marked = "";
  let copied = 0;
  for (let match; (match = token.exec(text));) {
    if (match[0] === '"') {
      token.lastIndex = endOfString(text, match.index);
    } else if (/^-?\d{16,}$/.test(match[0]) && !Number.isSafeInteger(Number(match[0]))) {
      marked += `${text.slice(copied, match.index)}"${marker}${match[0]}"`;
      copied = token.lastIndex;
    }
  }
  if (copied === 0) return parsed;
  return JSON.parse(marked + text.slice(copied), (_, value: unknown) =>
    typeof value === "string" && value.startsWith(marker) ? BigInt(value.slice(marker.length)) : value,
  );
}

/** False until `decode` has read a text that may have an encoded value. */
export function mayBeEncoded(): boolean {
  return hasSeenEncoded;
}

const RESTORERS = new Map<string, (content: never) => unknown>([
  ["$undefined", () => undefined],
  ["$number", Number],
  ["$bigint", BigInt],
  ["$string", JSON.parse],
  ["$date", (text: string) => new Date(text)],
  ["$map", (entries: [unknown, unknown][]) => new Map(entries)],
  ["$set", (members: unknown[]) => new Set(members)],
  ["$array", ([list, members]: [unknown[], [string, unknown][]]) => Object.assign(list, Object.fromEntries(members))],
  ["$object", Object.fromEntries],
  ["$buffer", (text: string) => Buffer.from(text, "base64")],
  ["$bytes", (text: string) => new Uint8Array(Buffer.from(text, "base64"))],
]);

/** Takes the decoded output of `encodeExact`, and returns a new copy of the original value. */
export function restoreExact(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(restoreExact);
  const keys = Object.keys(value);
  // Most objects are plain data, which a loop copies much faster than entries do.
  if (keys[0]?.[0] !== "$" && !Object.hasOwn(value, "__proto__")) {
    const copy: Record<string, unknown> = { ...value };
    for (const key of keys) if (typeof copy[key] === "object") copy[key] = restoreExact(copy[key]);
    return copy;
  }
  const entries = Object.entries(value).map(([key, member]) => [key, restoreExact(member)] as const);
  const restorer = entries.length === 1 ? RESTORERS.get(entries[0]![0]) : undefined;
  return restorer ? restorer(entries[0]![1] as never) : fromEntries(entries);
}

function looksConverted(entries: (readonly [string, unknown])[]): boolean {
  const [first, second] = entries;
  return entries.length === 2 && first![0] === "$class" && typeof first![1] === "string" && second![0] === "value";
}

function fromEntries(entries: (readonly [string, unknown])[]): unknown {
  if (!looksConverted(entries)) return Object.fromEntries(entries);
  const [[, name], [, content]] = entries as [[string, string], [string, unknown]];
  return name ? rebuild(name, content) : Object.fromEntries(content as [string, unknown][]);
}

/** Takes the decoded output of `encode`, and rebuilds the instances of classes in it. Throws ConversionError. */
export function restore(value: unknown): unknown {
  if (!hasSeenClass || typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(restore);
  const entries = Object.entries(value);
  if (looksConverted(entries) && entries[0]![1] !== "") return restoreExact(value);
  return fromEntries(entries.map(([key, member]) => [key, restore(member)]));
}

/** Shortens a message or a log line, and replaces secrets and the characters that a node refuses. */
export function sendableText(text: string, charactersMax: number): string {
  text = mask(text);
  const short = text.length > charactersMax ? `${text.slice(0, charactersMax)}…` : text;
  return Buffer.from(short).toString().replaceAll("\0", "\ufffd");
}

/** Returns an encoded value, or throws RangeError if no cluster accepts one of that size. */
export function checkSize(text: string, what: string, bytesMax = VALUE_BYTES_MAX): string {
  if (text.length * 3 <= bytesMax || Buffer.byteLength(text) <= bytesMax) return text;
  const limit = bytesMax === INLINE_BYTES_MAX ? `value_max is at most ${bytesMax}` : "the limit is 64 MiB";
  throw new RangeError(`the size of ${what} is ${Buffer.byteLength(text)} bytes, but ${limit}; use a File`);
}

/** Encodes and checks the arguments, a signal, a request, a reply or a result. */
export function pack(value: unknown, what: string, refuses = always): Packed {
  return checkSize(writeTop(value, what, { withTypes: true, refuses }), what);
}

/** The same for a published value, a chunk or the details of an error, which are JSON for people and have no types. */
export function packBare(value: unknown, what: string): string {
  return checkSize(encode(value, what), what);
}

export function packExact(value: unknown, what: string): string {
  return checkSize(encodeExact(value, what), what);
}

/** Whether a name in this JSON may begin with "$". The first search is much faster, and usually decides. */
export function mayHaveTags(text: string): boolean {
  return text.includes("$") && text.includes('"$');
}

/** Takes the output of `packExact` itself, in which every bigint has a tag. Throws ConversionError. */
export function unpackExactText(text: string): unknown {
  const value: unknown = JSON.parse(text);
  return mayHaveTags(text) ? restoreExact(value) : value;
}

/** Takes decoded JSON and the types that came with it. Throws ConversionError. */
export function unpack(value: unknown, types?: unknown): unknown {
  return types ? withTypes(value, types, { plain: restore, object: fromEntries }) : restore(value);
}

export { restoreExact as unpackExact };

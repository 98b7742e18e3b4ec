// Most values are plain data, for which JSON.stringify writes the same text as values.ts, and many times as fast. This file
// recognizes them. It accepts only what needs no refusal, no type and no tag but that of a Date, and leaves everything
// else to values.ts.
import { types } from "node:util";
import { converterOf } from "./converters.js";

const UNSENDABLE_ESCAPE = /\\u(?:0000|d)/; // JSON.stringify escapes a surrogate only if it is unpaired.
const COMPARED_LEVELS = 30; // Even with a tag at each of these levels, a value is not too deep to be recorded.

/** Stands for a Date in a copy until that is written. Its JSON is the tagged form. */
class Stamp {
  readonly $date: string;
  readonly #date: Date;

  constructor(date: Date) {
    this.#date = new Date(+date);
    this.$date = this.#date.toJSON() ?? "invalid";
  }

  get date(): Date {
    return this.#date;
  }
}

/** The state of one walk. */
interface Walk {
  readonly exact: boolean;
  /** The Stamp that was made last. Comparing with it costs less than `instanceof`. */
  newest?: Stamp;
  /** Each array or object of the copy that has a Stamp, and the key of that Stamp. */
  stamped?: [holder: object, key: string | number][];
}

/** Whether a library has changed what all arrays or objects inherit. */
function hasOtherPrototypes(): boolean {
  return "toJSON" in Array.prototype || Object.keys(Object.prototype).length > 0 || converterOf({}) !== undefined;
}

function isBareDate(value: object): value is Date {
  const isDate = Object.getPrototypeOf(value) === Date.prototype && types.isDate(value);
  return isDate && Reflect.ownKeys(value).length === 0 && !converterOf(value);
}

/**
 * Returns a copy, so that a getter runs only once, or undefined if the value is not plain.
 * @param levels How many levels of arrays and objects it may have.
 */
function plainCopy(value: unknown, levels: number, walk: Walk): unknown {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "number")
    return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0) ? value : undefined;
  if (typeof value !== "object" || levels === 0) return undefined;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (Array.isArray(value)) return prototype === Array.prototype ? copyOfArray(value, levels, walk) : undefined;
  if (prototype === Object.prototype) return copyOfObject(value, levels, walk);
  return walk.exact && isBareDate(value) ? (walk.newest = new Stamp(value)) : undefined;
}

function copyOfArray(list: unknown[], levels: number, walk: Walk): unknown[] | undefined {
  if (Object.getOwnPropertyNames(list).length !== list.length + 1) return undefined; // Its indexes, and `length`.
  const copy: unknown[] = [];
  for (let index = 0; index < list.length; index++) {
    const item = plainCopy(list[index], levels - 1, walk);
    if (item === undefined) return undefined;
    if (item === walk.newest) (walk.stamped ??= []).push([copy, index]);
    copy.push(item);
  }
  return copy;
}

function copyOfObject(object: object, levels: number, walk: Walk): object | undefined {
  if (Object.getOwnPropertySymbols(object).length > 0) return undefined;
  const copy: Record<string, unknown> = { ...object };
  let count = 0;
  for (const key in copy) {
    count++;
    const member = copy[key];
    if (key[0] === "$" || key === "__proto__") return undefined;
    if (typeof member === "string") continue;
    if (member === undefined) delete copy[key];
    else if ((copy[key] = plainCopy(member, levels - 1, walk)) === undefined) return undefined;
    else if (walk.newest && copy[key] === walk.newest) (walk.stamped ??= []).push([copy, key]);
  }
  return count === Object.getOwnPropertyNames(object).length ? copy : undefined;
}

/** Gets what decoding and restoring the JSON would give. */
export type Keep = (copy: unknown) => void;

/**
 * The JSON of a value that is plain data with at most this many levels, or else undefined.
 * @param exact The value may have Dates.
 */
export function stringifyPlain(value: object, levels: number, exact: boolean, keep?: Keep): string | undefined {
  if (hasOtherPrototypes()) return undefined;
  const walk: Walk = { exact, newest: undefined, stamped: undefined };
  const copy = plainCopy(value, levels, walk);
  if (copy === undefined) return undefined;
  const text = JSON.stringify(copy);
  if (text.includes("\\u") && UNSENDABLE_ESCAPE.test(text)) return undefined;
  for (const [holder, key] of walk.stamped ?? []) Reflect.set(holder, key, (Reflect.get(holder, key) as Stamp).date);
  keep?.(copy instanceof Stamp ? copy.date : copy);
  return text;
}

function compare(left: unknown, right: unknown, levels: number): boolean | undefined {
  if (typeof left !== "object" || typeof right !== "object" || left === null || right === null)
    return Object.is(left, right) && typeof left !== "function" && typeof left !== "symbol";
  const prototype: unknown = Object.getPrototypeOf(left);
  if (levels === 0 || prototype !== Object.getPrototypeOf(right)) return undefined;
  const isList = Array.isArray(left);
  if (isList !== Array.isArray(right)) return undefined;
  if (prototype !== (isList ? Array.prototype : Object.prototype))
    return isBareDate(left) && isBareDate(right) && +left === +right ? true : undefined;
  if (Object.getOwnPropertySymbols(left).length > 0) return undefined;
  if (left !== right && Object.getOwnPropertySymbols(right).length > 0) return undefined;
  const keys = Object.keys(left);
  const others = left === right ? keys : Object.keys(right);
  if (keys.length !== others.length) return false;
  // An array has no hole and no named member if it has a key for each index, and the last key is the last index.
  if (isList && (keys.length !== left.length || keys.length !== (right as unknown[]).length)) return undefined;
  if (isList && keys.length > 0 && keys.at(-1) !== String(keys.length - 1)) return undefined;
  for (let index = 0; index < keys.length; index++) {
    const key = keys[index]!;
    if (key !== others[index]) return false;
    const member = (left as Record<string, unknown>)[key];
    if (member === undefined || key[0] === "$" || key === "__proto__") return undefined;
    const isSame = compare(member, (right as Record<string, unknown>)[key], levels - 1);
    if (!isSame) return isSame;
  }
  return true;
}

/**
 * Whether two values have the same exact encoding, from which each is restored without a change. It returns undefined
 * if only encoding and decoding them can tell.
 */
export function comparePlain(left: unknown, right: unknown): boolean | undefined {
  return hasOtherPrototypes() ? undefined : compare(left, right, COMPARED_LEVELS);
}

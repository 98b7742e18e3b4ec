// Most values are plain data, for which JSON.stringify writes the same text as values.ts, and many times as fast. This file
// recognizes them. It accepts only what needs no refusal, no type and no tag but that of a Date, and leaves everything
// else to values.ts.
import { types } from "node:util";
import { converterOf } from "./converters.js";

const UNSENDABLE_ESCAPE = /\\u(?:0000|d)/; // JSON.stringify escapes a surrogate only if it is unpaired.
const COMPARED_LEVELS = 30; // Even with a tag at each of these levels, a value is not too deep to be recorded.

/** Whether a library has changed what all arrays or objects inherit. */
function hasOtherPrototypes(): boolean {
  return "toJSON" in Array.prototype || Object.keys(Object.prototype).length > 0 || converterOf({}) !== undefined;
}

function isBareDate(value: object): value is Date {
  const isDate = Object.getPrototypeOf(value) === Date.prototype && types.isDate(value);
  return isDate && Reflect.ownKeys(value).length === 0 && !converterOf(value);
}

/**
 * Returns what JSON.stringify has to write, or undefined if the value is not plain. That is a copy, because a getter could
 * give JSON.stringify something else than it gave the check.
 * @param levels How many levels of arrays and objects it may have.
 */
function plainCopy(value: unknown, levels: number, exact: boolean): unknown {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "number")
    return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0) ? value : undefined;
  if (typeof value !== "object" || levels === 0) return undefined;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (Array.isArray(value)) return prototype === Array.prototype ? copyOfArray(value, levels, exact) : undefined;
  if (prototype === Object.prototype) return copyOfObject(value, levels, exact);
  return exact && isBareDate(value) ? { $date: value.toJSON() ?? "invalid" } : undefined;
}

function copyOfArray(list: unknown[], levels: number, exact: boolean): unknown[] | undefined {
  // A named member changes the number of values, unless the list also has a hole, which the loop finds.
  const copy = Object.values(list);
  if (copy.length !== list.length) return undefined;
  for (let index = 0; index < copy.length; index++) {
    const item = plainCopy(list[index], levels - 1, exact);
    if (item === undefined) return undefined;
    if (item !== copy[index]) copy[index] = item;
  }
  return copy;
}

function copyOfObject(object: { toJSON?: unknown }, levels: number, exact: boolean): object | undefined {
  if (typeof object.toJSON === "function") return undefined; // The copy would lack one that is not enumerable.
  const copy: Record<string, unknown> = { ...object };
  for (const key in copy) {
    const member = copy[key];
    if (key[0] === "$" || key === "__proto__") return undefined;
    if (member === undefined) continue;
    const part = plainCopy(member, levels - 1, exact);
    if (part === undefined) return undefined;
    if (typeof member === "object") copy[key] = part;
  }
  return copy;
}

/**
 * The JSON of a value that is plain data with at most this many levels, or else undefined.
 * @param exact The value may have Dates.
 */
export function stringifyPlain(value: object, levels: number, exact: boolean): string | undefined {
  const copy = hasOtherPrototypes() ? undefined : plainCopy(value, levels, exact);
  if (copy === undefined) return undefined;
  const text = JSON.stringify(copy);
  return text.includes("\\u") && UNSENDABLE_ESCAPE.test(text) ? undefined : text;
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

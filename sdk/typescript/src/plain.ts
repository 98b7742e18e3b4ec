// Most values are plain data, for which JSON.stringify writes the same text as values.ts, and many times as fast. This file
// recognizes them. It accepts only what needs no warning, no tag and no refusal, and leaves everything else to values.ts.
import { converterOf } from "./converters.js";

const UNSENDABLE_ESCAPE = /\\u(?:0000|d)/; // JSON.stringify escapes a surrogate only if it is unpaired.

/**
 * Returns a copy, so that a getter runs only once, or undefined if the value is not plain.
 * @param levels How many levels of arrays and objects it may have.
 */
function plainCopy(value: unknown, levels: number): unknown {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "number")
    return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0) ? value : undefined;
  if (typeof value !== "object" || levels === 0) return undefined;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (Array.isArray(value)) return prototype === Array.prototype ? copyOfArray(value, levels) : undefined;
  return prototype === Object.prototype ? copyOfObject(value, levels) : undefined;
}

function copyOfArray(list: unknown[], levels: number): unknown[] | undefined {
  if (Object.getOwnPropertyNames(list).length !== list.length + 1) return undefined; // Its indexes, and `length`.
  const copy: unknown[] = [];
  for (let index = 0; index < list.length; index++) {
    const item = plainCopy(list[index], levels - 1);
    if (item === undefined) return undefined;
    copy.push(item);
  }
  return copy;
}

function copyOfObject(object: object, levels: number): object | undefined {
  if (Object.getOwnPropertySymbols(object).length > 0) return undefined;
  const copy: Record<string, unknown> = { ...object };
  let count = 0;
  for (const key in copy) {
    count++;
    const member = copy[key];
    if (key[0] === "$" || key === "__proto__") return undefined;
    if (typeof member === "string") continue;
    if (member === undefined) delete copy[key];
    else if ((copy[key] = plainCopy(member, levels - 1)) === undefined) return undefined;
  }
  return count === Object.getOwnPropertyNames(object).length ? copy : undefined;
}

/** Gets what decoding the JSON would give. */
export type Keep = (copy: unknown) => void;

/** The JSON of an array or object that is plain data with at most this many levels, or else undefined. */
export function stringifyPlain(value: object, levels: number, keep?: Keep): string | undefined {
  // A library may have changed what all arrays or objects inherit.
  if ("toJSON" in Array.prototype || Object.keys(Object.prototype).length > 0 || converterOf({})) return undefined;
  const copy = plainCopy(value, levels);
  if (copy === undefined) return undefined;
  const text = JSON.stringify(copy);
  if (text.includes("\\u") && UNSENDABLE_ESCAPE.test(text)) return undefined;
  keep?.(copy);
  return text;
}

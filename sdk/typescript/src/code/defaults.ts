// Finds what a schema has filled into a value.
import { isDeepStrictEqual } from "node:util";
import { comparePlain } from "../plain.js";
import { decode, encodeExact, restoreExact } from "../values.js";

/** A place in the output of a schema, and the value there. */
export type Filled = [path: string[], value: unknown];

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

/** Adds a member to a new object, even if objects inherit one of that name, such as `__proto__`. */
export function setMember(object: Record<string, unknown>, key: string, value: unknown): void {
  if (key in Object.prototype)
    Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
  else object[key] = value;
}

/** Copies the arrays and plain objects of a value. */
export function outline(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(outline);
  if (!isObject(value) || Object.getPrototypeOf(value) !== Object.prototype) return value;
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) setMember(copy, key, outline(value[key]));
  return copy;
}

/** Whether `output` has another value than `input` in some place where that has one. */
function isTransformed(input: unknown, output: unknown): boolean {
  if (input === undefined || input === null || Object.is(input, output)) return false;
  if (!isObject(input) || !isObject(output) || Object.getPrototypeOf(input) !== Object.getPrototypeOf(output))
    return true;
  if (Array.isArray(input) && input.length !== output.length) return true;
  return Object.keys(output).some((key) => Object.hasOwn(input, key) && isTransformed(input[key], output[key]));
}

export function canBeRecorded(value: unknown): boolean {
  try {
    return comparePlain(value, value) || isDeepStrictEqual(restoreExact(decode(encodeExact(value))), value);
  } catch {
    return false;
  }
}

/**
 * Lists the places where `output` has a value that `input` does not have. A transform can hide or move a default, so its
 * whole result counts. If that cannot be recorded, its members count.
 */
export function findFilled(input: unknown, output: unknown, path: string[] = [], found: Filled[] = []): Filled[] {
  if (Object.is(input, output) || typeof output === "function") return found;
  const isRecord = (value: unknown) => isObject(value) && Object.getPrototypeOf(value) === Object.prototype;
  if (input === undefined || input === null) {
    if (output !== undefined) found.push([path, output]);
  } else if (!(isRecord(input) && isRecord(output)) && isTransformed(input, output) && canBeRecorded(output)) {
    found.push([path, output]);
  } else if (output instanceof Map || output instanceof Set) {
    found.push([path, output]);
  } else if (isObject(output)) {
    for (const key of Object.keys(output)) {
      const given = isObject(input) && Object.hasOwn(input, key) ? input[key] : undefined;
      findFilled(given, output[key], [...path, key], found);
    }
  }
  return found;
}

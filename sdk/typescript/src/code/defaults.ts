// Finds what a schema has filled into a value, and puts recorded values there again. A default such as a new UUID must be
// the same in every replay.
import { isDeepStrictEqual } from "node:util";
import { decode, encodeExact, restoreExact } from "../values.js";

/** The name of the run that records them. */
export const DEFAULTS = "clusterd:defaults";

/** A place in the output of a schema, and the value there. */
export type Filled = [path: string[], value: unknown];

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

/** Copies the arrays and plain objects of a value. */
export function outline(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(outline);
  if (!isObject(value) || Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, outline(member)]));
}

/** Whether `output` has another value than `input` in some place where that has one. */
function isTransformed(input: unknown, output: unknown): boolean {
  if (input === undefined || input === null || Object.is(input, output)) return false;
  if (!isObject(input) || !isObject(output) || Object.getPrototypeOf(input) !== Object.getPrototypeOf(output))
    return true;
  if (Array.isArray(input) && input.length !== output.length) return true;
  return Object.keys(output).some((key) => Object.hasOwn(input, key) && isTransformed(input[key], output[key]));
}

function canBeRecorded(value: unknown): boolean {
  try {
    return isDeepStrictEqual(restoreExact(decode(encodeExact(value))), value);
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
    found.push([path, output]); // The attempt to record it gives a warning.
  } else if (isObject(output)) {
    for (const key of Object.keys(output)) {
      const given = isObject(input) && Object.hasOwn(input, key) ? input[key] : undefined;
      findFilled(given, output[key], [...path, key], found);
    }
  }
  return found;
}

/** Returns `target` with a value at a path. A frozen object on the way is replaced by a copy. */
export function withFilled(target: unknown, [[key, ...rest], value]: Filled): unknown {
  if (key === undefined) return isDeepStrictEqual(target, value) ? target : value;
  if (!isObject(target)) return target;
  const member = withFilled(target[key], [rest, value]);
  if (member === target[key] || Reflect.set(target, key, member)) return target;
  const copy: unknown = Array.isArray(target) ? [] : Object.create(Object.getPrototypeOf(target) as object | null);
  return Object.freeze(Object.assign(copy as object, target, { [key]: member }));
}

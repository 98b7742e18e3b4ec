// Finds what a schema has filled into a value, and puts recorded values there again. A default such as a new UUID must be
// the same in every replay.
import { isDeepStrictEqual } from "node:util";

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

/** Lists the places where `output` has a value and `input` has none. */
export function findFilled(input: unknown, output: unknown, path: string[] = [], found: Filled[] = []): Filled[] {
  if (input === undefined || input === null) {
    if (output !== input && output !== undefined && typeof output !== "function") found.push([path, output]);
  } else if (isObject(input) && isObject(output)) {
    for (const key of Object.keys(output)) {
      const given = Object.hasOwn(input, key) ? input[key] : undefined;
      if (given !== output[key]) findFilled(given, output[key], [...path, key], found);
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

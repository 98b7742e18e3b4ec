// Compares the kept output of a schema, which a replay gives to the function, with what the present schema makes of the
// recorded input. An unchanged schema may read the clock, and then give another value, give none, or refuse the input.
// So a difference counts only if it concerns a type, if a value has moved, or if the schema now looks for other fields.
import { isDeepStrictEqual } from "node:util";
import { isMember } from "./comparison.js";
import { isObject } from "./defaults.js";

export interface Difference {
  /** It completes the sentence "the schema of arguments …". */
  text: string;
  /** If this is false, the function gets the recorded data in its type, and `check` only warns. */
  fails: boolean;
}

/** Standard Schema defines only `message` and `path`. Zod adds `code`. */
interface Issue {
  message?: string;
  path?: readonly (PropertyKey | { key: PropertyKey })[];
  code?: string;
}

interface Field {
  place: string;
  value: unknown;
}

const WRONG_CHOICE = /^invalid_(union|union_discriminator|literal|enum_value|value)$/;

const memberOf = (value: unknown, key: PropertyKey): unknown =>
  isObject(value) && Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined;

const placeOf = (path: string) => path.replace(/^\./, "") || "the value";

const lengthOf = (value: unknown) => (Array.isArray(value) ? value.length : -1);

const holds = (outer: unknown, inner: unknown) =>
  [outer, ...(isObject(outer) ? Object.values(outer) : [])].some((each) => isDeepStrictEqual(each, inner));

function jsonKind(value: unknown): string {
  if (value instanceof Date || value instanceof URL) return "string";
  if (Array.isArray(value) || value instanceof Set) return "array";
  return value === null ? "null" : typeof value === "bigint" ? "number" : typeof value;
}

function typeName(value: unknown): string {
  if (!isObject(value)) return value === null ? "null" : typeof value;
  const name = (Object.getPrototypeOf(value) as object | null)?.constructor?.name ?? "Object";
  return name === "Object" || name === "Array" ? name.toLowerCase() : name;
}

/** A refusal of a type or of a choice cannot come from the clock, unlike that of a refinement. */
function refusals(given: unknown, kept: unknown, issues: readonly Issue[]): Difference[] {
  return issues.flatMap(({ message, path = [], code = "" }) => {
    const keys = Array.from(path, (step) => (typeof step === "object" ? step.key : step));
    const [input, old] = [given, kept].map((value) => keys.reduce(memberOf, value));
    const isType = code === "invalid_type";
    // The earlier schema may have converted the input to the type that the present one asks for.
    if (!(isType || WRONG_CHOICE.test(code)) || typeName(input) !== typeName(old)) return [];
    const text = `now refuses ${keys.map(String).join(".") || "the value"}, which it has accepted`;
    return [{ text: `${text}: ${message}`, fails: true }];
  });
}

/**
 * @param hasOtherFields The schema looks for other fields than the recorded one did, so it has certainly changed.
 * @param read Gives the paths that the schema reads. A transform may have moved such a member, so it is not lost.
 * @param declares Whether the schema looks for a member even if the input lacks it.
 */
export function findDifferences(
  given: unknown,
  kept: unknown,
  result: { output: unknown } | { issues: readonly Issue[] },
  hasOtherFields: boolean,
  read: () => Set<string>,
  declares: (path: string) => boolean,
): Difference[] {
  if ("issues" in result) return refusals(given, kept, result.issues);
  const found: Difference[] = [];
  const seen = new Set<unknown>();
  const [gone, gained] = [new Map<string, unknown>(), new Map<string, unknown>()];
  // These are the recorded members that the schema has no field for, and the fields that the input has no member for.
  const lost: (Field & { isSent: boolean })[] = [];
  const defaults: (Field & { isNew: boolean })[] = [];
  const probed = new Set<string>();
  const findDefaults = (input: unknown, old: unknown, fresh: object, path: string) => {
    const declared = [...read()]
      .filter((each) => isMember(each, path))
      .map((each) => each.slice(path.length + 1))
      .filter((key) => key !== "constructor"); // A validator asks for it to recognize a plain object.
    let added: string | undefined;
    for (const key of new Set([...Object.keys(fresh), ...declared])) {
      const [before, value] = [memberOf(old, key), memberOf(fresh, key)];
      const isNew = before === undefined && value !== undefined;
      if (memberOf(input, key) !== undefined || !(isNew || declared.includes(key))) continue;
      defaults.push({ place: placeOf(`${path}.${key}`), value: before ?? value, isNew });
      if (isNew) added ??= placeOf(`${path}.${key}`);
    }
    // A schema that passes unknown members on reads them too, so the verdict does not show whether one was a field.
    for (const key of added && isObject(input) ? Object.keys(fresh) : []) {
      const inside = `${path}.${key}`;
      if (memberOf(input, key) === undefined || probed.has(inside) || !probed.add(inside) || declares(inside)) continue;
      found.push({ text: `has no field for ${placeOf(inside)}, and would use a default for ${added}`, fails: true });
      break;
    }
  };
  const compare = (input: unknown, old: unknown, fresh: unknown, path: string): void => {
    const place = placeOf(path);
    if (old === undefined || fresh === undefined) {
      if (hasOtherFields && old !== undefined && !read().has(path))
        lost.push({ place, value: old, isSent: input !== undefined });
      if (input !== undefined && old !== undefined) gone.set(place, old);
      if (input === undefined && fresh !== undefined) gained.set(place, fresh);
    } else if (typeName(old) !== typeName(fresh)) {
      // A schema that reads the clock may replace a value with null, as for a coupon that has expired.
      if (fresh === null || (old === null && input !== null)) return;
      const text = `now gives ${typeName(fresh)} for ${place}, but the journal has ${typeName(old)}`;
      found.push({ text, fails: true });
    } else if (isObject(old) && isObject(fresh) && jsonKind(old) !== "string" && lengthOf(old) === lengthOf(fresh)) {
      if (seen.has(old)) return;
      seen.add(old);
      if (hasOtherFields && !Array.isArray(old)) findDefaults(input, old, fresh, path);
      for (const key of new Set([...Object.keys(old), ...Object.keys(fresh)])) {
        const inside = Array.isArray(old) ? `${path}[]` : `${path}.${key}`;
        compare(memberOf(input, key), memberOf(old, key), memberOf(fresh, key), inside);
      }
    } else if (hasOtherFields && input !== undefined && !isDeepStrictEqual(old, fresh)) {
      found.push({
        text: `now gives another value for ${place}, but the function gets the recorded one`,
        fails: false,
      });
    }
  };
  compare(given, kept, result.output, "");
  const taken = defaults.some(({ isNew }) => isNew) ? defaults.filter(({ isNew }) => isNew) : defaults;
  // A recorded default is not lost if the field that replaces it has the same one.
  const replaced = lost.find(
    ({ isSent, value }) => isSent || !taken.some((each) => isDeepStrictEqual(each.value, value)),
  );
  // A default that is only dropped has no successor: each field without a member has its recorded default.
  if (replaced && taken.some(({ isNew, value }) => isNew || value === undefined || lost.some(({ isSent }) => isSent)))
    found.push({
      text: `would lose the field ${replaced.place}, and use a default for ${taken[0]!.place}`,
      fails: true,
    });
  // A schema that looks for other fields adds its new members to the kept value, so the function gets those.
  for (const [from, old] of hasOtherFields ? [] : gone) {
    const to = [...gained].find(([, fresh]) => holds(fresh, old))?.[0];
    if (to === undefined) continue;
    return [...found, { text: `now moves ${from} to ${to}, but the journal has ${from}`, fails: true }];
  }
  return found;
}

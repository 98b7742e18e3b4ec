// Compares the kept output of a schema, which a replay gives to the function, with what the present schema makes of the
// recorded input. An unchanged schema may read the clock, and then give another value, give none, or refuse the input.
// So a difference counts only if it concerns a type, if a value has moved, or if the schema now looks for other fields.
import { isDeepStrictEqual } from "node:util";
import { isObject } from "./defaults.js";

export interface Difference {
  /** It completes the sentence "the schema of arguments …". */
  text: string;
  /** If this is false, `check` only warns. */
  fails: boolean;
}

/** Standard Schema defines only `message` and `path`. Zod adds `code`. */
interface Issue {
  message?: string;
  path?: readonly (PropertyKey | { key: PropertyKey })[];
  code?: string;
}

const WRONG_CHOICE = /^invalid_(union|union_discriminator|literal|enum_value|value)$/;

const memberOf = (value: unknown, key: PropertyKey): unknown =>
  isObject(value) && Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined;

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
    const text = `now refuses ${keys.map(String).join(".") || "the value"}, which the function gets as it was recorded`;
    return [{ text: `${text}: ${message}`, fails: isType && input !== undefined }];
  });
}

/**
 * @param hasOtherFields The schema looks for other fields than the recorded one did, so it has certainly changed.
 * @param read Gives the paths that the schema reads. A transform may have moved such a member, so it is not lost.
 */
export function findDifferences(
  given: unknown,
  kept: unknown,
  result: { output: unknown } | { issues: readonly Issue[] },
  hasOtherFields: boolean,
  read: () => Set<string>,
): Difference[] {
  if ("issues" in result) return refusals(given, kept, result.issues);
  const found: Difference[] = [];
  const seen = new Set<unknown>();
  const [gone, gained] = [new Map<string, unknown>(), new Map<string, unknown>()];
  let lost: string | undefined, added: string | undefined;
  const compare = (input: unknown, old: unknown, fresh: unknown, path: string): void => {
    const place = path.replace(/^\./, "") || "the value";
    if (old === undefined || fresh === undefined) {
      if (input === undefined && fresh !== undefined) added ??= place;
      if (input !== undefined && old !== undefined && !read().has(path)) lost ??= place;
      if (input !== undefined && old !== undefined) gone.set(place, old);
      if (input === undefined && fresh !== undefined) gained.set(place, fresh);
    } else if (typeName(old) !== typeName(fresh)) {
      // A schema that reads the clock may replace a value with null, as for a coupon that has expired.
      if (fresh === null || (old === null && input !== null)) return;
      const text = `now gives ${typeName(fresh)} for ${place}, but the function gets the recorded ${typeName(old)}`;
      found.push({ text, fails: jsonKind(old) !== jsonKind(fresh) });
    } else if (isObject(old) && isObject(fresh) && jsonKind(old) !== "string" && lengthOf(old) === lengthOf(fresh)) {
      if (seen.has(old)) return;
      seen.add(old);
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
  if (hasOtherFields && lost && added)
    found.push({ text: `would lose the field ${lost}, and use a default for ${added}`, fails: true });
  // A schema that looks for other fields adds its new members to the kept value, so the function gets those.
  for (const [from, old] of hasOtherFields ? [] : gone) {
    const to = [...gained].find(([, fresh]) => holds(fresh, old))?.[0];
    if (to === undefined) continue;
    return [...found, { text: `now moves ${from} to ${to}, but the function gets the recorded ${from}`, fails: false }];
  }
  return found;
}

// What a schema has made of the arguments or of a signal. A schema may read the clock or draw a UUID, so its verdict is
// recorded, and a replay takes it from the journal.
import { hash } from "node:crypto";
import type { Schema } from "../definitions.js";
import { ConversionError } from "../converters.js";
import { comparePlain } from "../plain.js";
import { encodeExact } from "../values.js";
import { canBeRecorded, isObject, setMember } from "./defaults.js";

/** The name of the run that records a verdict. */
export const DEFAULTS = "clusterd:defaults";

/** A value, or the members of one that cannot be recorded as a whole. A record omits a `value` that is undefined. */
type Part =
  { value?: unknown } | { url: string } | { kind: "object" | "array" | "instance"; members: [string, Part][] };

export interface Verdict {
  /** The arguments, or the ref of the wait. */
  /** This is "start", the ref of a wait, or "REF.INDEX" for a signal of a batch. */
  of: string | number;
  /** Why the signal was dropped. */
  error?: string;
  /** Absent if it is the same as the input. */
  output?: Part;
  /** The result of `fieldsOf`. */
  fields?: string;
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return isObject(value) && Object.getPrototypeOf(value) === Object.prototype;
}

function isCollection(value: unknown): value is Map<unknown, unknown> | Set<unknown> {
  return value instanceof Map || value instanceof Set;
}

/** Returns a copy in which each Map and Set is an array of its values, so that a comparison looks inside. */
export function withArrays(value: unknown, around: unknown[] = []): unknown {
  if (around.includes(value)) return value;
  const inside = (part: unknown) => (isObject(part) ? withArrays(part, [...around, value]) : part);
  if (Array.isArray(value) || isCollection(value)) return Array.from(value.values(), inside);
  return isRecord(value) ? Object.fromEntries(Object.entries(value).map(([key, part]) => [key, inside(part)])) : value;
}

/** Whether two values are the same, also in the order of their members. */
export function isUnchanged(input: unknown, output: unknown): boolean {
  try {
    const isSame = comparePlain(input, output);
    if (isSame !== undefined) return isSame;
  } catch {
    return false; // A getter has thrown, so the value cannot be recorded.
  }
  return canBeRecorded(output) && canBeRecorded(input) && encodeExact(input) === encodeExact(output);
}

/** With `isNew`, it throws TypeError for a part that a replay would have to take from the schema again. */
export function toPart(value: unknown, isNew: boolean, around: unknown[] = []): Part {
  if (canBeRecorded(value)) return { value };
  const type = isObject(value) && !Array.isArray(value) ? (Object.getPrototypeOf(value) as object | null) : null;
  if (type === URL.prototype) return { url: String(value) };
  if (isNew && (value instanceof Map || value instanceof Set))
    throw new TypeError(
      "a schema has made a Map or Set that cannot be recorded; call registerConverter() for its items",
    );
  if (isNew && type && type !== Object.prototype && Object.keys(value as object).length === 0)
    throw new TypeError(
      `a schema has made an instance of ${type.constructor?.name}, which has no public members to record; ` +
        "call registerConverter() for the class",
    );
  if (!isObject(value) || around.includes(value)) return { kind: "instance", members: [] };
  return {
    kind: Array.isArray(value) ? "array" : isRecord(value) ? "object" : "instance",
    members: Object.entries(value).map(([key, member]) => [key, toPart(member, isNew, [...around, value])]),
  };
}

/** Rebuilds a value. An instance of a class without a converter comes from `fresh`, the schema's output in this replay. */
export function fromPart(part: Part, fresh: unknown): unknown {
  if ("url" in part) return new URL(part.url);
  if (!("members" in part)) return part.value;
  const members = part.members.map(([key, one]) => [key, fromPart(one, isObject(fresh) ? fresh[key] : undefined)]);
  const object = Object.fromEntries(members) as object;
  if (part.kind !== "instance") return part.kind === "array" ? Object.assign([], object) : object;
  if (fresh === undefined || fresh === null)
    throw new ConversionError(
      "a schema no longer makes an object that could not be recorded; call registerConverter() for its class",
    );
  if (members.length === 0) return fresh;
  if (!Object.isFrozen(fresh)) return Object.assign(fresh, object);
  return Object.freeze(Object.assign(Object.create(Object.getPrototypeOf(fresh) as object | null) as object, object));
}

/** Gives `kept` the members that only `fresh` has. Returns whether there were any. */
export function addNewMembers(kept: unknown, fresh: unknown): boolean {
  if (isCollection(kept) && isCollection(fresh) && kept.size === fresh.size)
    return addNewMembers([...kept.values()], [...fresh.values()]);
  if (kept === fresh || !isObject(fresh) || !(isRecord(kept) || Array.isArray(kept))) return false;
  const added = Object.entries(fresh).filter(([key, member]) =>
    Object.hasOwn(kept, key)
      ? addNewMembers(Reflect.get(kept, key), member)
      : isRecord(kept) && key !== "__proto__" && Reflect.set(kept, key, member),
  );
  return added.length > 0;
}

/** A path in a value. It is the handler of the proxies of all objects at that path, such as the rows of a list. */
class Place implements ProxyHandler<object> {
  readonly #members = new Map<string, Place>();
  #items?: Place;
  #isNoted = false;

  constructor(
    private readonly path: string,
    private readonly paths: Set<string>,
    private readonly without: string | undefined,
  ) {}

  #member(key: string): Place {
    let place = this.#members.get(key);
    if (!place) this.#members.set(key, (place = new Place(`${this.path}.${key}`, this.paths, this.without)));
    return place;
  }

  #note(key: string | symbol): void {
    const place = typeof key === "string" && this.#member(key);
    if (!place || place.#isNoted) return;
    place.#isNoted = true;
    this.paths.add(place.path);
  }

  /** Returns a copy of a value, whose objects note the keys that are looked up in them. */
  watch(value: unknown): unknown {
    if (Array.isArray(value) || isCollection(value)) {
      const items = (this.#items ??= new Place(`${this.path}[]`, this.paths, this.without));
      if (value instanceof Map) return new Map(Array.from(value, ([key, item]) => [key, items.watch(item)]));
      if (value instanceof Set) return new Set(Array.from(value, (item) => items.watch(item)));
      return value.map((item) => items.watch(item));
    }
    if (!isRecord(value)) return value;
    const copy: Record<string, unknown> = {};
    for (const key of Object.keys(value)) {
      const place = this.#member(key);
      if (place.path !== this.without) setMember(copy, key, place.watch(value[key]));
    }
    return new Proxy(copy, this);
  }

  get(object: object, key: string | symbol): unknown {
    this.#note(key);
    return (object as Record<string | symbol, unknown>)[key];
  }

  has(object: object, key: string | symbol): boolean {
    this.#note(key);
    return key in object;
  }
}

/**
 * The paths of the fields that a schema looks for in a value. A Standard Schema does not list them, so this watches it.
 * @param without The schema does not get the members at this path. It then looks for one only if it declares it.
 */
export function pathsRead(schema: Schema, value: unknown, without?: string): Set<string> {
  const paths = new Set<string>();
  (async () => schema["~standard"].validate(new Place("", paths, without).watch(value)))().catch(() => {});
  return paths;
}

/** A digest of those paths. It tells a field that newer code has added from one that the same schema has left out before. */
export function fieldsOf(paths: Set<string>): string {
  return hash("sha256", [...paths].sort().join()).slice(0, 12);
}

// What a trial compares besides the kinds and names of operations: what each was given, and the random values before it.
// Two calls of one step in another order match the journal by name, but each would get the result of the other.
// It also finds the fields that new code has renamed.
import type { Schema } from "../definitions.js";
import { decode } from "../values.js";
import { isObject } from "./defaults.js";
import type { Journal, Recorded } from "./journal.js";
import { pathsRead } from "./verdicts.js";

export class Comparison {
  readonly #finished: Set<number>;
  /** Whether this build is older than the one that has recorded the values, so that no field may be dropped. */
  readonly keepsFields: boolean;

  /** @param forced The user wants this code, so only a renamed member counts. */
  constructor(
    { outcomes }: Journal,
    private readonly forced: boolean,
  ) {
    this.#finished = new Set(outcomes.flatMap((outcome) => ("ref" in outcome ? [outcome.ref] : [])));
    const [start] = outcomes;
    this.keepsFields = start?.type === "start" && Number(process.env.CLUSTERD_BUILD) < (start.build ?? 0);
  }

  /** Completes "the code …" for an operation whose command now has `members`, unless it is the same. */
  difference(recorded: Recorded, members: string, draws: number): string | undefined {
    if ((recorded.draws ?? draws) !== draws) return "draws other random values before it";
    if (!recorded.given) return undefined;
    const command = decode(`{${members.slice(1)}}`) as Record<string, unknown>;
    // The new build's step would run an open call with the old arguments.
    const mayGain = this.forced || recorded.op !== "call" || this.#finished.has(recorded.ref);
    for (const [name, value] of Object.entries(recorded.given)) {
      const path = this.#find(value, command[name] ?? null, mayGain);
      if (path !== undefined) return `gives it another ${name}${path}`;
    }
    return undefined;
  }

  /** Returns the path of a difference. A member that only `old` has may be a default of the cluster. */
  #find(old: unknown, fresh: unknown, mayGain: boolean): string | undefined {
    const lengthOf = (value: unknown) => (Array.isArray(value) ? value.length : -1);
    if (!isObject(old) || !isObject(fresh) || lengthOf(old) !== lengthOf(fresh))
      return this.forced || old === fresh ? undefined : "";
    const gained = Object.keys(fresh).find((key) => !Object.hasOwn(old, key));
    const common = Object.keys(old).filter((key) => Object.hasOwn(fresh, key));
    if (gained !== undefined && (!mayGain || common.length < Object.keys(old).length)) return `.${gained}`;
    for (const key of common) {
      const path = this.#find(old[key], fresh[key], mayGain);
      if (path !== undefined) return `${Array.isArray(old) ? `[${key}]` : `.${key}`}${path}`;
    }
    return undefined;
  }
}

/** The path of a member of the input that the recorded output has and `fresh` lacks, as after a field was renamed. */
export function lostMember(given: unknown, kept: unknown, fresh: unknown): string | undefined {
  if (!isObject(given) || !isObject(kept) || !isObject(fresh)) return undefined;
  for (const [key, member] of Object.entries(given)) {
    if (!Object.hasOwn(kept, key)) continue;
    const inner = key in fresh ? lostMember(member, kept[key], fresh[key]) : "";
    if (inner !== undefined) return `.${key}${inner}`;
  }
  return undefined;
}

/** Stands for the output of a schema that has failed, so that only the paths that it reads count. */
export const NO_OUTPUT = {};

/** A validator also asks each object whether it is a promise. */
export const isMember = (inner: string, path: string) =>
  inner.startsWith(`${path}.`) && /^(?!(then|catch)$)[^.[]+$/.test(inner.slice(path.length + 1));

/**
 * Dropping a member is safe, and so is filling in a default. Both in one object usually mean that the default would
 * replace the member's value.
 * @param kept What an earlier schema has made of `given`. What that has dropped or filled in does not count.
 * @param read Gives the paths that the schema reads. A transform may have moved such a member, so it does not count.
 */
export function renamedMember(
  given: unknown,
  fresh: unknown,
  kept = given,
  read?: () => Set<string>,
  path = "",
): string | undefined {
  if (!isObject(given) || !isObject(fresh) || !isObject(kept)) return undefined;
  // Only a transform turns an array into an object, and the paths do not show which items it has read.
  if (read && fresh !== NO_OUTPUT && Array.isArray(given) !== Array.isArray(fresh)) return undefined;
  const isNew = (key: string) => !Object.hasOwn(given, key) && !Object.hasOwn(kept, key);
  // An optional field has the default undefined, so only its path shows it.
  const optional = () =>
    [...(read?.() ?? [])].find((each) => isMember(each, path) && isNew(each.slice(path.length + 1)));
  const keys = Object.keys(given);
  const dropped = keys.filter((key) => !(key in fresh) && Object.hasOwn(kept, key));
  const added = dropped.length > 0 ? (Object.keys(fresh).find(isNew) ?? optional()?.slice(path.length + 1)) : undefined;
  const lost = added === undefined ? undefined : dropped.find((key) => !read?.().has(`${path}.${key}`));
  if (lost !== undefined) return `would lose the field ${lost}, and use a default for ${added}`;
  for (const key of keys) {
    const member = given[key];
    if (!isObject(member)) continue;
    const inside = Array.isArray(given) ? `${path}[]` : `${path}.${key}`;
    const inner = renamedMember(member, fresh === NO_OUTPUT ? fresh : fresh[key], kept[key], read, inside);
    if (inner) return inner;
  }
  return undefined;
}

/** Returns the path of a member that the schema neither reads nor passes on, and so does not know. */
export function unknownMember(given: unknown, fresh: unknown, read: () => Set<string>, path = ""): string | undefined {
  if (!isObject(given) || !isObject(fresh) || Array.isArray(given) !== Array.isArray(fresh)) return undefined;
  for (const [key, member] of Object.entries(given)) {
    const inside = Array.isArray(given) ? `${path}[]` : `${path}.${key}`;
    if (!Array.isArray(given) && !(key in fresh) && !read().has(inside)) return inside;
    const inner = unknownMember(member, fresh[key], read, inside);
    if (inner) return inner;
  }
  return undefined;
}

/** Like `renamedMember`, for arguments that no code has validated yet. */
export function renamedArgument(schema: Schema, given: unknown, fresh: unknown): string | undefined {
  let paths: Set<string> | undefined;
  const renamed = renamedMember(given, fresh, given, () => (paths ??= pathsRead(schema, given)));
  return renamed && `the schema of arguments ${renamed}`;
}

// Lets a replay of the same code notice that an operation gets other arguments, as from a clock or a random value.
// The mark of an operation is a pair: the identity of the code that has issued it, and for a run the digests of the
// primitives among its arguments. The arguments of other operations are in the journal, and are compared as in a move.
import { crc32 } from "node:zlib";
import { decode } from "../values.js";
import { Comparison } from "./comparison.js";
import type { Journal, Recorded } from "./journal.js";
import type { Command } from "./operations.js";
import { DEFAULTS } from "./verdicts.js";

export type Mark = [code: string, digests: Record<string, string>];

const GIVEN = ["args", "key", "value", "child", "instance", "instance_key"];
const VALUES_MAX = 16;
const CHARACTERS_MAX = 256; // Only so much of a long text counts, together with its length.
const SECRET_CHARACTERS = 8;

let environment: string[] | undefined;

/** A rotated secret must not count as a difference. */
function isFromEnvironment(text: string): boolean {
  environment ??= Object.values(process.env).map((value) => value!.slice(0, CHARACTERS_MAX / 2));
  return environment.some((value) => (value.length >= SECRET_CHARACTERS ? text.includes(value) : text === value));
}

export function markOf(code: string, args: readonly unknown[] = []): Mark {
  const digests: Mark[1] = {};
  for (const [index, value] of args.slice(0, VALUES_MAX).entries()) {
    if (Object(value) === value) continue;
    const text = String(value);
    const head = text.slice(0, CHARACTERS_MAX);
    if (typeof value !== "string" || !isFromEnvironment(head))
      digests[index + 1] = (crc32(`${text.length} ${head}`) >>> 8).toString(16);
  }
  return [code, digests];
}

/** Completes "the code …" for an operation that the same code has recorded with other arguments. */
export function differenceFrom(recorded: Recorded, [code, digests]: Mark, members: string): string | undefined {
  if (recorded.mark?.[0] !== code) return undefined;
  for (const [name, digest] of Object.entries(recorded.mark[1]))
    if ((digests[name] ?? digest) !== digest) return `gives it another value in the argument ${name}`;
  // The cluster may have dropped a member, as it does for an operation that has finished.
  const finished = { outcomes: [{ ref: recorded.ref }] } as Journal;
  return new Comparison(finished, false).difference(recorded, members, recorded.draws ?? 0);
}

/** Returns the entry that the journal will have for a command, if that is an operation. */
export function asRecorded({ text, mark }: Command): Recorded | undefined {
  const command = decode(text) as Partial<Recorded> & { op: string; names?: string[] };
  const { op, ref, name = op, names, batch_max } = command;
  if (ref === undefined || op === "cancel" || op === "unread") return undefined;
  const given = Object.fromEntries(Object.entries(command).filter(([member]) => GIVEN.includes(member)));
  return { type: "operation", ref, op, name: names ? "" : name, batch_max, mark, given };
}

/** Adds commands to a journal as if they had been recorded. The defaults among them also get their results. */
export function addCommands(journal: Journal, commands: readonly Command[]): void {
  for (const command of commands) {
    const recorded = asRecorded(command);
    if (recorded) journal.operations.set(recorded.ref, recorded);
    if (recorded?.name !== DEFAULTS) continue;
    const { output } = decode(command.text) as { output: unknown };
    journal.outcomes.push({ seq: Infinity, time_ms: 0, type: "result", ref: recorded.ref, value: output });
  }
}

/** Waits for a millisecond, so that a replay reads another time from the clock. */
export function letClockAdvance(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
}

// Carries what a tool does to an agent's context over to the replays, which skip the tool. The tool gets the real object,
// as without the adapter. Its step records the members that have changed, and a replay gives them those values. A member
// that cannot be serialized, such as a client, stays as it is.
import { createHash } from "node:crypto";
import { inspect } from "node:util";
import type { Call } from "./calls.js";
import { describe, NonRetryableError } from "./errors.js";
import { decode, encodeExact, packExact, unpackExact } from "./values.js";

type Members = Record<string, unknown>;
type Work = (call: Call) => Promise<unknown>;
type Member = { value: unknown; text?: string; digest: string };
type Snapshot = Map<string, Member>;
/** The name, the digest before, the text unless it was deleted, and whether it is the same object. */
type Change = [string, string, string | undefined, boolean];
type Loss = [name: string, reason: string];
type Recorded = { [CHANGES]?: Change[]; [LOST]?: Loss; output: unknown };

const CHANGES = "clusterd:context"; // Marks the result of a tool that has changed its context.
const LOST = "clusterd:lost"; // Names a member whose change a replay could not restore, and the reason.
/** The type of a step's error if its tool has succeeded, but the result cannot be recorded. */
export const UNRECORDED = "UnrecordedResultError";
const ABSENT: Member = { value: undefined, digest: "" };

function textOf(value: unknown): string | undefined {
  try {
    return encodeExact(value, "the context");
  } catch {
    return undefined;
  }
}

/** If an object cannot be serialized, only its items or public members are compared. */
function memberOf(value: unknown): Member {
  const text = textOf(value);
  const parts = () =>
    value instanceof Map || value instanceof Set
      ? [...value].flat()
      : Object.entries(Object(value)).flatMap(([name, part]) => (name[0] === "_" ? [] : [part]));
  const content = text ?? parts().map((part) => textOf(part) ?? inspect(part, { depth: -1 }));
  return { value, text, digest: createHash("sha256").update(String(content)).digest("hex").slice(0, 16) };
}

function readContext(context: Members): Snapshot {
  return new Map(Object.entries(context).map(([name, value]) => [name, memberOf(value)]));
}

/** `lose` gets each changed member that cannot be recorded. */
function changesOf(context: Members, before: Snapshot, lose: (name: string) => void): Change[] {
  const after = readContext(context);
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((name): Change[] => {
    const [old, now] = [before.get(name) ?? ABSENT, after.get(name) ?? ABSENT];
    if (old.digest === now.digest && (now.text !== undefined || old.value === now.value)) return [];
    if (now.text === undefined && now !== ABSENT) return (lose(name), []);
    return [[name, old.digest, now.text, old.value === now.value]];
  });
}

/** The function may hold the old object in a variable, so that is filled if the tool has kept it. */
function write(context: Members, [name, , text, isSameObject]: Change): void {
  if (text === undefined) return void delete context[name];
  const [old, fresh] = [context[name] as Members, unpackExact(decode(text)) as Members];
  const kind = isSameObject && old?.constructor === fresh?.constructor ? old?.constructor : undefined;
  if (kind === Object || kind === Array) {
    for (const key of Object.keys(old)) delete old[key];
    Object.assign(old, fresh, kind === Array && { length: fresh.length });
  } else if (kind && (old instanceof Map || old instanceof Set)) {
    old.clear();
    (fresh as typeof old).forEach((one, key) => (old instanceof Map ? old.set(key, one) : old.add(one)));
  } else context[name] = fresh;
}

/** If a replay could not rebuild the output of a tool, this returns its JSON, which is what the model gets anyway. */
function recordable(output: unknown, call: Call): unknown {
  try {
    encodeExact(output, "the result");
    return output;
  } catch (error) {
    const json: unknown = JSON.parse(JSON.stringify(output) ?? "null");
    call.log(`warning: the tool's result is recorded as JSON, because ${describe(error).message}`);
    return json;
  }
}

/** Runs the tools of one agent run as steps. */
export class Tools {
  #finished = 0; // The number of tools whose changes the function has got.
  // For each member of a context, the last of those tools that has changed it, and the text.
  readonly #written = new WeakMap<object, Map<string, [number, string | undefined]>>();

  constructor(
    private readonly step: (name: string, work: Work) => Promise<unknown>,
    private readonly lose: (tool: string, ...loss: Loss) => void,
  ) {}

  async run(tool: string, context: Members, work: Work): Promise<unknown> {
    const [since, attempts] = [this.#finished, new Attempts(context, work)];
    const result = await this.step(tool, runOf(attempts));
    const { [CHANGES]: changes, [LOST]: loss, output } = Object(result) as Recorded;
    if (!changes) return result;
    if (loss && loss[0] in context) this.lose(tool, ...loss); // Corrected code may no longer have the member.
    const written = this.#written.get(context) ?? this.#written.set(context, new Map()).get(context)!;
    const isDone = attempts.hasMade(changes);
    this.#finished++;
    for (const change of changes) {
      const [name, digest, text] = change;
      const [other, otherText] = written.get(name) ?? [0, undefined];
      written.set(name, [this.#finished, text]);
      if (other > since && otherText !== text) this.lose(tool, name, "as did a parallel tool");
      // A member with another value than the tool has found outlives the function, and has moved on.
      if (!isDone && (other > 0 || (name in context ? memberOf(context[name]) : ABSENT).digest === digest))
        write(context, change);
    }
    return output;
  }
}

const runOf = (attempts: Attempts) => (call: Call) => attempts.run(call);

/** Those of one call of a tool. Its members are private, so that a recorded change gets no warning about a copy. */
class Attempts {
  readonly #context: Members;
  readonly #work: Work;
  #before?: Snapshot; // As the first attempt has found the context.
  #made?: string;

  constructor(context: Members, work: Work) {
    [this.#context, this.#work] = [context, work];
  }

  async run(call: Call): Promise<unknown> {
    const before = (this.#before ??= readContext(this.#context));
    let loss: Loss | undefined;
    const lose = (name: string, reason = "in a way that cannot be recorded") => void (loss ??= [name, reason]);
    const returned = await this.#work(call).catch((error: unknown) => {
      const { type, message } = describe(error);
      for (const [name] of changesOf(this.#context, before, lose)) lose(name, `and then threw ${type}: ${message}`);
      if (!loss) throw error;
      return `${type}: ${message}`;
    });
    try {
      const output = recordable(returned, call);
      const changes = changesOf(this.#context, before, lose);
      this.#made = JSON.stringify(changes);
      const result = changes.length > 0 || loss ? { [CHANGES]: changes, [LOST]: loss, output } : output;
      packExact(result, "the result");
      return result;
    } catch (error) {
      const message = `the tool has succeeded, but its result cannot be recorded: ${describe(error).message}`;
      throw Object.assign(new NonRetryableError(message), { name: UNRECORDED });
    }
  }

  /** Whether the recorded changes were made to this very context. */
  hasMade(changes: Change[]): boolean {
    return this.#made === JSON.stringify(changes);
  }
}

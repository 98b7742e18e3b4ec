// Checks the arguments of operations, and writes them as the members of commands. Each member begins with a comma.
import { checkOptions, integerIn, nameOf, ofType, wholeNumber } from "../definitions.js";
import { checkLabels, idOf, keyToStart, START_SETTINGS, type InstanceId } from "../options.js";
import { membersOf } from "../packed.js";
import { encode, pack, packBare } from "../values.js";
import type { Execution } from "./execution.js";
import type { ChildOptions, RunOptions, SendOptions } from "./handles.js";

const NAME_BYTES = 256;
const COUNT_MAX = 1_000_000;
const PRIORITY_MAX = 1000;
const RUN_OPTIONS = [
  "retries",
  "backoffMs",
  "backoffMaxMs",
  "jitter",
  "timeoutMs",
  "args",
  "interruptible",
  "concurrency",
  "rate",
  "limitBy",
];
const CHILD_OPTIONS = ["key", "detached", "reuseKey", "debounceMs", "debounceMaxMs", ...START_SETTINGS];

export function encodeName(name: string): string {
  if (typeof name !== "string" || name === "" || Buffer.byteLength(name) > NAME_BYTES)
    throw new TypeError(`a name must be a string of 1 to ${NAME_BYTES} bytes`);
  return encode(name, "the name");
}

/** The members for the arguments or the value of an operation, or of a reply or an end without `operation`. */
export function valueMembers(
  execution: Execution,
  name: "args" | "value",
  value: unknown,
  what: string,
  operation?: { op: string; name: string },
): string {
  const packed = pack(value, what, () => execution.refuses(operation));
  if (name === "args" && packed[0] !== "{")
    throw new TypeError("the arguments must be an object with a member for each parameter");
  return `,${membersOf(name, packed)}`;
}

/** A member of a command, or nothing if it has no value. */
export function member(name: string, value: unknown): string {
  return value === undefined ? "" : `,"${name}":${packBare(value, name)}`;
}

export function runMembers(options: RunOptions): string {
  checkOptions("ctx.run()", options, RUN_OPTIONS);
  if (options.limitBy !== undefined && options.rate === undefined && options.concurrency === undefined)
    throw new TypeError("the option limitBy of ctx.run() needs rate or concurrency");
  return (
    member("retries", integerIn("retries", wholeNumber("retries", options.retries), 0, COUNT_MAX)) +
    member("backoff_ms", wholeNumber("backoffMs", options.backoffMs)) +
    member("backoff_max_ms", wholeNumber("backoffMaxMs", options.backoffMaxMs)) +
    member("jitter", ofType("jitter", options.jitter, "boolean") || undefined) +
    member("interruptible", ofType("interruptible", options.interruptible, "boolean") || undefined) +
    member("concurrency", integerIn("concurrency", options.concurrency, 1, COUNT_MAX)) +
    member("rate", ofType("rate", options.rate, "string") ?? undefined) +
    member("limit_by", options.limitBy)
  );
}

function rareOptions(options: ChildOptions): object | undefined {
  const flag = (name: "reuseKey" | "releaseFiles" | "resume" | "noCache") =>
    ofType(name, options[name], "boolean") || undefined;
  const members = Object.entries({
    version: options.version,
    at_ms: wholeNumber("at", options.at?.valueOf()),
    debounce_ms: wholeNumber("debounceMs", options.debounceMs),
    debounce_max_ms: wholeNumber("debounceMaxMs", options.debounceMaxMs),
    reuse_key: flag("reuseKey"),
    release_files: flag("releaseFiles"),
    resume: flag("resume"),
    no_cache: flag("noCache"),
    rerun: [options.rerun ?? []].flat().join(",") || undefined,
  }).filter(([, value]) => value !== undefined);
  return members.length > 0 ? Object.fromEntries(members) : undefined;
}

export function childMembers(options: ChildOptions): string {
  checkOptions("ctx.start()", options, CHILD_OPTIONS);
  return (
    member("key", ofType("key", options.key, "string")) +
    member("queue", ofType("queue", options.queue, "string")) +
    member("delay_ms", wholeNumber("delayMs", options.delayMs)) +
    member("priority", integerIn("priority", options.priority ?? undefined, -PRIORITY_MAX, PRIORITY_MAX)) +
    member("detached", ofType("detached", options.detached, "boolean")) +
    member("labels", checkLabels(options.labels)) +
    member(
      "deadline_ms",
      integerIn("deadlineMs", wholeNumber("deadlineMs", options.deadlineMs), 1, Number.MAX_SAFE_INTEGER),
    ) +
    member("options", rareOptions(options))
  );
}

/** Names the instance that an operation is for, and how to start it. */
export function targetMembers(
  instance: InstanceId,
  { start, redeliver }: SendOptions = {},
  argsOf?: (args: unknown) => string,
): string {
  if (redeliver && !start) throw new TypeError("the option redeliver needs start");
  if (start) keyToStart(instance, start, ["workflow", "args"]);
  if (typeof instance !== "object" || instance === null)
    return member("instance", integerIn("instance", instance ?? NaN, 1, Number.MAX_SAFE_INTEGER));
  idOf(instance);
  const key = member("instance_key", ofType("key", instance.key, "string"));
  if (!start) return key;
  const args = argsOf!(start.args ?? {});
  return key + member("workflow", nameOf(start.workflow)) + args + member("redeliver", redeliver ? true : undefined);
}

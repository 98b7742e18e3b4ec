// The options of a workflow or task that say when it starts, and what its failure starts.
import { nameOf, wholeNumber, type Schema, type Workflow } from "./definitions.js";
import { checkEvent } from "./events.js";
import type { EventName } from "./message-types.js";

export const TRIGGERS = ["onFailure", "on"];
export const FLOW_CONTROL = ["limitBy", "concurrency", "rate", "debounceMs", "debounceMaxMs", "whenBusy"];

/** The arguments of the workflow or task that `onFailure` names. */
export interface FailedInstance<Args = Record<string, unknown>> {
  instance: number;
  workflow: string;
  key: string | null;
  /** They are plain JSON, or null if they are encrypted or too large. */
  args: Args | null;
  error: string;
}

/** An event whose value fits these arguments. */
type EventFor<Args> = EventName &
  (string | { readonly types?: (value: never) => "value" extends keyof Args ? Args["value"] : unknown });

export interface Triggers<Args = unknown> {
  /** A workflow or task that each failure starts, with a FailedInstance as its arguments. */
  onFailure?: string | Workflow<never>;
  /** The names or handles of events that start it, with the arguments `event`, `key` and `value`. */
  on?: EventFor<NoInfer<Args>> | readonly EventFor<NoInfer<Args>>[];
}

export interface FlowControl {
  /** The name of an argument. The other options then apply to each of its values. */
  limitBy?: string;
  /** The most instances that may run at a time. Those with a higher priority begin first. */
  concurrency?: number;
  /** The most instances that may begin in a period, such as "10/m". */
  rate?: string;
  /** Begin when no start has come for this long, with the arguments of the last one. */
  debounceMs?: number;
  /** A debounced instance begins at most this long after the first start. The default is ten times `debounceMs`. */
  debounceMaxMs?: number;
  /** While an instance has not finished, skip a start, or let it replace that instance. */
  whenBusy?: "skip" | "replace";
}

const OFFERED = ["event,key,value", "args,error,instance,key,workflow"]; // An event and a failure give these arguments.

/** The part of Standard JSON Schema that tells which members a schema allows. */
interface Described {
  jsonSchema?: { input(options: object): { properties?: object; additionalProperties?: unknown } };
}

function allowedMembers(schema: Schema): string[] | undefined {
  const options = { target: "draft-2020-12", libraryOptions: { unrepresentable: "any" } };
  try {
    const described = (schema["~standard"] as Described).jsonSchema?.input(options);
    return described?.additionalProperties === false ? Object.keys(described.properties ?? {}) : undefined;
  } catch {
    return undefined; // The schema has no JSON Schema, so it gets all arguments.
  }
}

/** The cluster does not know a schema, so the worker leaves out the arguments of an event or a failure that it forbids. */
export function selectingArguments(schema: Schema | undefined): Schema | undefined {
  if (!schema) return undefined;
  let known: { allowed?: string[] } | undefined;
  const select = (args: unknown) => {
    if (
      !OFFERED.includes(
        Object.keys(args ?? {})
          .sort()
          .join(),
      )
    )
      return args;
    const { allowed } = (known ??= { allowed: allowedMembers(schema) });
    return allowed
      ? Object.fromEntries(Object.entries(args as object).filter(([name]) => allowed.includes(name)))
      : args;
  };
  return { "~standard": { version: 1, validate: (args) => schema["~standard"].validate(select(args)) } };
}

export function triggerMembers({ onFailure, on }: Triggers): { on_failure?: string; on?: string[] } {
  return {
    on_failure: onFailure === undefined ? undefined : nameOf(onFailure),
    on: on === undefined ? undefined : [on].flat().map(checkEvent),
  };
}

/** The cluster checks the values when the worker declares the workflow. */
export function flowMembers(options: FlowControl): object | undefined {
  const flow = {
    limit_by: options.limitBy,
    concurrency: options.concurrency,
    rate: options.rate,
    debounce_ms: wholeNumber("debounceMs", options.debounceMs),
    debounce_max_ms: wholeNumber("debounceMaxMs", options.debounceMaxMs),
    when_busy: options.whenBusy,
  };
  return Object.values(flow).some((value) => value !== undefined) ? flow : undefined;
}

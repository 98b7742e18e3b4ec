// Tells whether flow control would hold back, merge, skip or cancel a start, which a TestCluster does not do.
import { split } from "../packed.js";
import type { FlowControl } from "../start-rules.js";
import { decode, encodePlain } from "../values.js";
import type { Model } from "./model.js";

const UNITS_MS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** The name of the instances that share their limits with this one. */
export function groupOf({ workflow, args }: Model, { limitBy }: FlowControl): string {
  const member = (value: unknown, name: string) => (value as Record<string, unknown> | null)?.[name];
  return encodePlain([workflow, limitBy?.split(".").reduce(member, decode(split(args)[0])) ?? null]);
}

/** Each method notes a step of an instance, and returns the option that a cluster would apply to it, if any. */
export class Group {
  #started: Model[] = [];
  readonly #begun: Model[] = [];

  start(model: Model, { debounceMs, whenBusy }: FlowControl): string | undefined {
    const busy = this.#started.filter(({ state }) => state === "running");
    this.#started = [...busy, model];
    if (debounceMs && busy.some(({ dueAt }) => dueAt > model.startedAt)) return "debounceMs";
    return whenBusy && busy.length > 0 ? "whenBusy" : undefined;
  }

  begin(model: Model, { concurrency, debounceMs, rate }: FlowControl): string | undefined {
    const earlier = [...this.#begun];
    this.#begun.push(model);
    const running = earlier.filter(({ state }) => state === "running").length;
    if ((concurrency || debounceMs) && running >= (concurrency ?? 1)) return concurrency ? "concurrency" : "debounceMs";
    const [, count, length, unit = ""] = rate?.match(/(\d+)\/(\d*)(ms|[smhd])/) ?? [];
    const since = model.dueAt - Number(length || 1) * (UNITS_MS[unit] ?? 0);
    return count && earlier.filter(({ dueAt }) => dueAt > since).length >= Number(count) ? "rate" : undefined;
  }
}

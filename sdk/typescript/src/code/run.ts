// The function of one `ctx.run`, with the async context and the variables of its call.
import { AsyncResource } from "node:async_hooks";
import type { Call, Work } from "../calls.js";
import { Variables } from "./variables.js";

// Reading the variables of a closure takes longer than a short step. Of many runs with the same source text, only the
// first ones and then a few are read. If such a sample has changed, the worker replays the function to read them all.
const FIRST_SAMPLES = 8;
const SAMPLE_INTERVAL = 256;

type AnyFunction = (...args: never) => unknown;

interface Sample {
  variables: Variables;
  /** The position in the journal at which it was last found unchanged. */
  unchangedAt?: number;
}

/** What a run needs from its workflow function. */
export interface Owner {
  readonly body: AnyFunction;
  readonly position: number;
  /** Whether this warning has not been given yet. */
  isNewWarning(text: string): boolean;
}

/** For each source text, the number of runs that did not start at their call, and the latest sample. */
export type Samples = Map<string, { count: number; sample?: Sample }>;

export class Run implements Work {
  readonly exact = true;
  readonly context = new AsyncResource("clusterd.run");
  ref = 0;
  /** Set if the variables of this very call have been read. */
  variables?: Variables;
  /** True while `ctx.run` is being called. */
  isAtCall = true;
  #sample?: Sample;

  constructor(
    private readonly owner: Owner,
    readonly name: string,
    private readonly closure: AnyFunction,
    private readonly args: readonly unknown[] | undefined,
    readonly timeoutMs: number,
  ) {}

  #read(): Variables {
    return new Variables(this.closure, this.args ?? [], this.owner.body);
  }

  /** Reads the variables. With `samples`, it may rely on an earlier run instead. */
  capture(samples?: Samples): void {
    if (!samples) return void (this.variables = this.#read());
    const source = String(this.closure);
    const site = samples.get(source) ?? { count: 0 };
    samples.set(source, site);
    if (site.count < FIRST_SAMPLES || site.count % SAMPLE_INTERVAL === 0)
      site.sample = { variables: (this.variables = this.#read()) };
    site.count++;
    this.#sample = site.sample;
  }

  /** False if only a replay can tell what the variables were at the call. */
  canStartLate(): boolean {
    const sample = this.#sample;
    if (this.variables || sample?.unchangedAt === this.owner.position) return true;
    if (!sample) return this.#read().isEmpty;
    const { closure, lost } = sample.variables.compare();
    if (closure || lost.length > 0) return false;
    sample.unchangedAt = this.owner.position;
    return true;
  }

  readonly work = (call: Call): unknown => {
    const { closure = this.closure, lost = [] } = (!this.isAtCall && this.variables?.compare()) || {};
    if (lost.length > 0) {
      const warning =
        `warning: the run ${this.name} starts after ${lost.join(", ")} changed, and does not see what it would have ` +
        `seen at its call; pass a copy, as in ctx.run(name, work, { args: [structuredClone(value)] })`;
      if (this.owner.isNewWarning(warning)) call.log(warning);
    }
    return closure(...((this.args ?? [call]) as never));
  };
}

// The function of one `ctx.run`, with the async context and the variables of its call.
import { AsyncResource } from "node:async_hooks";
import type { Attempt, Call, Work } from "../calls.js";
import { checks, watchData } from "./checks.js";
import type { Execution } from "./execution.js";
import { startLate } from "./replayer.js";
import { hasTimeLeft } from "./turns.js";
import { readVariables, type AnyFunction } from "./variables.js";

export class Run implements Work {
  readonly exact = true;
  readonly context = new AsyncResource("clusterd.run");
  /** What `ctx` gives inside the run, in every attempt. */
  readonly atCall: { timeMs: number; interrupted: number; traceparent: string | undefined };
  ref = 0;
  isAtCall = true; // True while `ctx.run` is being called.
  isCleanUp = false; // Set if it has to wait until cancelled attempts have ended.
  waitsForCall = false; // Set if only the cluster may start it.
  isUnchanged?: () => boolean; // Set if its variables were read at the call.

  constructor(
    readonly execution: Execution,
    readonly name: string,
    readonly closure: AnyFunction,
    readonly args: readonly unknown[] | undefined,
    readonly timeoutMs: number,
  ) {
    const { timeMs, interrupted, traceparent } = execution;
    this.atCall = { timeMs, interrupted: interrupted.length, traceparent };
  }

  /** Reads the variables, so that a late start may need no replay. */
  keepVariables(): void {
    if (!this.isAtCall || this.isUnchanged || !hasTimeLeft()) return;
    this.isUnchanged = readVariables([this.closure, ...(this.args ?? [])], this.execution);
  }

  #warn(call: Call, changed: string[]): void {
    const warning =
      `warning: the run ${this.name} was still at work after ${changed.join(", ")} changed, and may see that; ` +
      "pass a copy, as in ctx.run(name, work, { args: [structuredClone(value)] })";
    if (changed.length > 0 && this.execution.isNewWarning(warning)) call.log(warning);
  }

  work(call: Call): unknown {
    return this.isAtCall || this.isUnchanged?.() ? this.invoke(call as Attempt) : startLate(this, call as Attempt);
  }

  invoke(attempt: Attempt): unknown {
    attempt.run = this;
    const isChecked = checks.enabled && this.execution.checkedRuns++ < checks.runsMax;
    const changed = isChecked && watchData(this.closure, this.args ?? []);
    const output = this.closure.apply(undefined, (this.args ?? [attempt]) as never);
    if (!changed || !(output instanceof Promise)) return output;
    return output.finally(() => this.#warn(attempt, changed()));
  }
}

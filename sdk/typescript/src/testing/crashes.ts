// The crash test. It runs a workflow in a TestCluster once for each possible fault, and compares it with a clean run.
import { randomUUID } from "node:crypto";
import { inspect, isDeepStrictEqual } from "node:util";
import type { Workflow } from "../definitions.js";
import { ClusterdError, RequestError } from "../errors.js";
import { checkCall } from "../signatures.js";
import type { Json } from "../values.js";
import type { Worker } from "../worker.js";
import { TestCluster, type TestClusterOptions, type TestInstance } from "./cluster.js";
import { FAULTS, type Faults, type FaultKind } from "./world.js";

const POINTS_MAX = 10000;
// In the order in which they are tried, so that the simplest explanation of a difference comes first.
const DESCRIPTIONS: Record<FaultKind, (step: string) => string> = {
  repeat: (step) => `the step ${step} ran again after its effect`,
  replay: (step) => `the worker crashed after ${step}, and the function was replayed`,
  crash: (step) => `the worker crashed after the effect of ${step}, which ran again in a replay`,
  cancel: (step) => `the workflow was cancelled at the wait after ${step}`,
  interrupt: (step) => `the workflow was cancelled after the effect of ${step}, before its result`,
};

export interface CrashTestOptions<Result = unknown> extends Omit<TestClusterOptions, "replay"> {
  /** Puts your system into its initial state before each run. All runs have the same idempotency keys. */
  reset(): unknown;
  /** Returns the state of your system after a run. It must equal that after a clean run. */
  observe(): unknown;
  /** A condition that must hold after every run. It returns a boolean, or uses `assert`. */
  check?(): unknown;
  /** Also cancel the workflow at each wait and during each step. Only `check` judges those runs. */
  cancel?: boolean;
  /** The state in which a clean run ends, or "running" if it waits. The default is "completed". */
  ends?: "completed" | "failed" | "cancelled" | "running";
  /** Try only this fault, as named by a CrashTestError. */
  only?: string;
  /** Is called after each start, to send signals or requests. */
  scenario?(instance: TestInstance<Result>, cluster: TestCluster): unknown;
}

/** A fault has changed what a workflow does. `step` is where it struck, and the option `only: fault` repeats it. */
export class CrashTestError extends Error {
  override name = "CrashTestError";
  declare readonly step: string;
  declare readonly fault: string;

  constructor(message?: string, options?: { cause?: unknown }) {
    super(message, options);
    checkCall("new", "CrashTestError", arguments);
  }
}

interface Fault {
  kind: FaultKind;
  step: string;
  /** KIND:STEP:OCCURRENCE */
  name: string;
}

const cancels = (fault?: Fault) => fault?.kind === "cancel" || fault?.kind === "interrupt";
const show = (value: unknown) => inspect(value, { depth: null, breakLength: Infinity, compact: true }).slice(0, 1000);

/**
 * Repeats each step after its effect and crashes the worker at each point, with one fault in each run.
 * @returns The faults that were tried.
 * @throws CrashTestError for the first fault that changes the observation or the final state, or breaks the condition,
 * and ClusterdError if a run without a fault does not end as expected, or cannot be repeated.
 * @example await crashTest(worker, checkout, { order }, { reset: () => shop.clear(), observe: () => shop.charges });
 */
export async function crashTest<Args, Result>(
  worker: Worker,
  workflow: Workflow<Args, Result>,
  args: NoInfer<Args>,
  options: CrashTestOptions<Json<Result>>,
): Promise<string[]> {
  checkCall("", "crashTest", arguments);
  const { ends = "completed", only, steps, stepMs, eager, now = Date.now() } = options;
  if (options.cancel && !options.check)
    throw new TypeError("cancel needs `check`, a condition that must hold after a cancellation");
  const lineage = randomUUID();

  async function run(fault?: Fault): Promise<{ possible: Fault[]; seen: unknown }> {
    const possible: Fault[] = [];
    const counts = new Map<string, number>();
    const strikes = (kind: FaultKind, step: string) => {
      const count = (counts.get(`${kind}:${step}`) ?? 0) + 1;
      counts.set(`${kind}:${step}`, count);
      if (possible.push({ kind, step, name: `${kind}:${step}:${count}` }) > POINTS_MAX)
        throw new ClusterdError(`a crash test can try at most ${POINTS_MAX} faults; make the workflow end sooner`);
      return possible.at(-1)!.name === fault?.name;
    };
    await options.reset();
    const faults: Faults = { lineage, strikes };
    const cluster = new TestCluster(worker, { steps, stepMs, eager, now, replay: false, [FAULTS]: faults });
    const instance = cluster.start<Json<Result>>(workflow.name, args as object);
    try {
      await options.scenario?.(instance, cluster);
    } catch (error) {
      if (!cancels(fault) || !(error instanceof RequestError)) throw error; // A cancelled instance does not reply.
    }
    await cluster[FAULTS](!fault);
    if (instance.state !== ends && !cancels(fault)) {
      let reason = "";
      await instance.result().catch((error: Error) => (reason = ` (${error.message})`));
      throw new ClusterdError(`the workflow is ${instance.state}, but \`ends\` is "${ends}"${reason}`);
    }
    const holds = await options.check?.();
    if (holds !== undefined && !holds) throw new ClusterdError("the condition `check` is false");
    return { possible, seen: cancels(fault) ? undefined : structuredClone(await options.observe()) };
  }

  const { possible, seen: clean } = await run();
  if (clean === undefined) throw new TypeError("observe must return the state of your system, but returned undefined");
  const { seen: again } = await run();
  if (!isDeepStrictEqual(again, clean))
    throw new ClusterdError(
      `two runs without a fault differ: ${show(clean)} and ${show(again)}; ` +
        "make `reset` undo everything, and leave random values and times out of the observation",
    );
  const faults = Object.keys(DESCRIPTIONS)
    .flatMap((kind) => possible.filter((fault) => fault.kind === kind))
    .filter((fault) => (options.cancel || !cancels(fault)) && fault.name === (only ?? fault.name));
  if (faults.length === 0) throw new TypeError(`this crash test has no fault "${only}"`);
  for (const fault of faults) {
    try {
      const { seen } = await run(fault);
      if (!cancels(fault) && !isDeepStrictEqual(seen, clean))
        throw new ClusterdError(`the observation is ${show(seen)} instead of ${show(clean)}`);
    } catch (cause) {
      const { kind, step, name } = fault;
      const problem = cause instanceof ClusterdError ? cause.message : String(cause);
      const message = `${DESCRIPTIONS[kind](step)}: ${problem}; to repeat this, pass only: "${name}"`;
      throw Object.assign(new CrashTestError(message, { cause }), { step, fault: name });
    }
  }
  return faults.map(({ name }) => name);
}

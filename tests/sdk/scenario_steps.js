// The worker object and the steps that the parts of scenario_worker.js share. See scenario_steps.py.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { currentCall, Worker } from "clusterd";

export const worker = new Worker({ cache: Number(process.env.SCENARIO_CACHE) });
export const persistent = { retries: 20, backoffMs: 10 };
export const range = (n) => [...Array(n).keys()];

export function effect(label, result) {
  const call = currentCall();
  appendFileSync(process.env.SCENARIO_EFFECTS, `${call.instance} ${call.ref} ${label}\n`);
  return sleep(20, result);
}

export const step = (ctx, label, result) => ctx.run(label, () => effect(label, result), persistent);

/** Gives the error of a promise if it has this class. */
export const caught = (promise, type) =>
  promise.catch((error) => {
    if (error instanceof type) return error;
    throw error;
  });

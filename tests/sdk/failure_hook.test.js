// The method `failed` of a middleware sees every failure once. test_disposable.py covers crashes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { NonRetryableError, Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { z } from "zod";
import { until } from "./helpers.js";

const CASES = {
  Throws: ["Throws error 1 true RangeError", "Throws error 2 false RangeError"],
  Refuses: ["Refuses error 1 false NonRetryableError"],
  Invalid: ["Invalid error 1 false NonRetryableError"],
  Unsendable: ["Unsendable error 1 false TypeError"],
  Slow: ["Slow timeout 1 true TimeoutError", "Slow timeout 2 false TimeoutError"],
  Runs: ["Runs error undefined false StepError", "run error 1 true RangeError", "run error 2 false RangeError"],
  SlowRun: ["SlowRun error undefined false StepError", "slow timeout 1 false TimeoutError"],
  BadResult: ["BadResult error undefined false WorkflowError"],
};

test("the hook sees each failure once, and no cancellation", async (t) => {
  t.mock.method(console, "error", () => {});
  const seen = [];
  const failed = (failure) => (seen.push(failure), assert.fail("this harms no call"));
  const worker = new Worker({ cache: 0, middleware: [{ failed }] });
  const twice = { retries: 1, backoffMs: 1 };
  const fail = () => Array(-1);
  let [hasBegun, names] = [false, 0];
  const wait = (call) => ((hasBegun = true), once(call.signal, "abort").then(fail));
  worker.task("Throws", fail, twice);
  worker.task("Refuses", () => Promise.reject(new NonRetryableError("no")));
  worker.task("Invalid", () => {}, { schema: z.object({ n: z.number() }) });
  worker.task("Unsendable", () => fail);
  worker.task("Slow", (_, call) => wait(call), { ...twice, timeoutMs: 500 });
  worker.workflow("Runs", (ctx) => ctx.run("run", fail, twice));
  worker.workflow("SlowRun", (ctx) => ctx.run("slow", wait, { retries: 0, timeoutMs: 50 }));
  worker.workflow("BadResult", async () => fail);
  worker.workflow("Patient", (ctx) => ctx.run("wait", wait, { interruptible: true }));
  worker.workflow("Changes", (ctx) => ctx.signal(`go ${names++}`, { timeoutMs: 10 }));
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  const { client } = node;
  const failuresOf = (id) =>
    seen
      .filter(({ instance }) => instance === id)
      .map(({ name, cause, attempt, willRetry, error }) => `${name} ${cause} ${attempt} ${willRetry} ${error.name}`)
      .sort();

  const cancelled = await client.start("Patient");
  await until(() => hasBegun);
  await client.cancel(cancelled);
  await assert.rejects(client.wait(cancelled));
  const ids = await Promise.all(Object.keys(CASES).map((name) => client.start(name)));
  await Promise.allSettled(ids.map((id) => client.wait(id)));
  await until(() => seen.length >= Object.values(CASES).flat().length);
  assert.deepEqual(ids.map(failuresOf), Object.values(CASES));
  assert.deepEqual(failuresOf(cancelled), []);

  const changes = await client.start("Changes");
  await until(() => failuresOf(changes).includes("Changes blocked undefined true ClusterdError"));
});

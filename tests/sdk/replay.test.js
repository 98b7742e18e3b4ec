// Worker.replay runs a function against the journal of an instance, from the cluster or from a file.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { ReplayError, Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { until } from "./helpers.js";

class Refused extends Error {}

test("a replay gives the function's own outcome, and runs no step", async (t) => {
  t.mock.method(console, "error", () => {});
  const steps = [];
  const worker = new Worker();
  worker.workflow("Order", async (ctx, { amount, waits }) => {
    const charged = await ctx.run("charge", () => (steps.push(amount), amount));
    if (waits) await ctx.signal("approve");
    if (charged > 100) throw new Refused(String(charged));
    return new Date(charged);
  });
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  const exported = (id) => {
    const file = `${node.dataDir}/${id}.json`;
    const words = ["--data-dir", node.dataDir, "workflow", "journal", String(id)];
    writeFileSync(file, execFileSync(process.env.CLUSTERCTL_PROGRAM, words));
    return file;
  };
  const [done, failed, waiting] = await Promise.all(
    [{ amount: 5 }, { amount: 500 }, { amount: 7, waits: true }].map((args) => node.client.start("Order", args)),
  );
  await node.client.wait(done);
  await assert.rejects(node.client.wait(failed));
  await until(() => readFileSync(exported(waiting), "utf8").includes('"approve"'));
  steps.length = 0;

  assert.deepEqual(await worker.replay(done), new Date(5));
  for (const source of [failed, exported(failed)])
    await assert.rejects(worker.replay(source), (error) => error instanceof Refused && error.message === "500");
  await assert.rejects(worker.replay(waiting), { name: "ReplayError", waits: true, message: /approve/ });

  const changed = new Worker();
  changed.workflow("Order", (ctx) => ctx.run("refund", () => steps.push("refund")));
  const differs = (error) => error instanceof ReplayError && !error.waits && /charge.*refund/.test(error.message);
  await assert.rejects(changed.replay(exported(done)), differs);
  await assert.rejects(changed.replay(new URL(import.meta.url)), /is not the output of/);
  assert.deepEqual(steps, []);
});

// The idempotency key is the same in all attempts of a step, and follows the documented formula.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { currentCall, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";

const worker = new Worker();
const seen = [];
function failOnce() {
  const { idempotencyKey, attempt } = currentCall();
  seen.push(idempotencyKey);
  if (attempt === 1) throw new Error("try again");
}
const charge = worker.step("Charge", failOnce, { backoffMs: 1 });
const order = worker.workflow("Order", async (ctx) => {
  await ctx.run("é", failOnce, { backoffMs: 1 });
  await ctx.call(charge);
});

test("runs and steps get the key in each attempt", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  await node.client.run(order);
  const { cluster } = await node.client.transport.request({ method: "GET", path: "/v1/status" });
  const key = (step) => createHash("sha256").update(`${cluster} 1 ${step}`).digest("hex").slice(0, 32);
  assert.deepEqual(seen.splice(0), ["1 é", "1 é", "2 Charge", "2 Charge"].map(key));
});

test("test clusters have keys of their own", async () => {
  await new TestCluster(worker).run(order);
  await new TestCluster(worker).run(order);
  assert.deepEqual([seen.length, new Set(seen).size], [8, 4]);
});

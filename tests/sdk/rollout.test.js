// An old worker that restarts during a rollout takes no start rules back, and a rollback needs no option.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { until } from "./helpers.js";

test("earlier rules wait for the workers that have the newest ones", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  const started = async (event) => (await node.client.emit(event)).started;
  const subscriber = (on) => {
    const worker = new Worker({ client: node.client });
    worker.task("Mixed", () => null, { on });
    return worker;
  };
  const [older, newer] = [subscriber("old"), subscriber("new")];
  await older.declare();
  await node.serve(newer);
  await node.client.run("Mixed");
  await node.serve(older);
  assert.deepEqual([await started("old"), await started("new")], [0, 1]);
  newer.stop();
  await until(() => started("old"));
  assert.equal(await started("new"), 0);
});

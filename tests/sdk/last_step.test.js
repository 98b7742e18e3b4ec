// The code after a function's last step runs once, however often the function has run before.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { serving } from "./helpers.js";

test("the code after the last step runs once", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  const { client } = node;
  const worker = new Worker({ client });
  let counted = 0;
  worker.workflow("Count", async (ctx, { isCounted }) => {
    await ctx.run("last", () => 1);
    if (isCounted && !ctx.replaying) counted++;
  });
  await worker.declare();
  await serving(worker, async () => {
    for (let n = 0; n < 20; n++) await client.run("Count", { isCounted: false });
    await client.run("Count", { isCounted: true });
  });
  assert.equal(counted, 1);
});

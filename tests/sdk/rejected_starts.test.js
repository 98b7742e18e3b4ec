// A start whose arguments only a schema rejects displaces no other. test_flow_control.c has the cluster's rules.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { z } from "zod";
import { collect, until } from "./helpers.js";

const schema = z.object({ cents: z.number().positive() });
const worker = new Worker();
const steps = [];
worker.workflow("Quiet", async (ctx, { cents }) => cents, { schema });
worker.task("Store", ({ cents }) => cents, { schema });
const hold = async (ctx, { cents }) => {
  await ctx.run("note", () => steps.push(cents));
  await ctx.signal("end");
  return cents;
};
worker.workflow("Latest", hold, { schema, whenBusy: "replace" });

test("a start that a schema rejects displaces no other", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  const { client } = node;
  const rejected = async (workflow) =>
    (await collect(client.instances({ workflow, state: "failed" }))).map(({ args }) => args.cents).sort();
  for (const name of ["Quiet", "Store"]) {
    for (const cents of [1, 2, -1]) await client.start(name, { cents }, { key: name, debounceMs: 3_600_000 });
    assert.equal(await client.run(name, { cents: -2 }, { key: name, debounceMs: 1 }), 2);
    assert.deepEqual(await rejected(name), [-1, -2]);
  }
  const first = await client.start("Latest", { cents: 1 });
  await until(() => steps.length > 0);
  await client.start("Latest", { cents: -1 });
  await until(async () => (await rejected("Latest")).length > 0);
  assert.equal((await client.instance(first)).state, "running");
  const second = await client.start("Latest", { cents: 2 });
  await client.signal(second, "end");
  assert.deepEqual([await client.wait(second), (await client.instance(first)).state, steps], [2, "cancelled", [1, 2]]);
});

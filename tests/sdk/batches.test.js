// `ctx.signals` takes several signals in one operation. A node and a TestCluster must agree on that and on events.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";
import { until } from "./helpers.js";

const doubled = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) => (typeof value === "number" ? { value: 2 * value } : { issues: [{ message: "not a number" }] }),
  },
};
const send = (ctx, ...values) => Promise.all(values.map((value) => ctx.send(ctx.instance, "item", value)));
const worker = new Worker({ cache: 0 });

worker.workflow("Sizes", async (ctx) => {
  await send(ctx, 0, 1, 2);
  const take = () => ctx.signals("item", { max: 2, withinMs: 10 });
  return [await take(), await take(), await take()];
});
worker.workflow("Misfits", async (ctx) => {
  await send(ctx, 1, "two", 3);
  const values = await ctx.signals("item", { max: 3, schema: doubled });
  await ctx.sleep(1);
  return values;
});
worker.workflow("Unread", async (ctx, { again }) => {
  if (again) return (await ctx.signals("item", { max: 3 })).map((date) => date.getTime());
  ctx.signals("item", { max: 2 });
  await send(ctx, new Date(1), new Date(2), new Date(3));
  await ctx.sleep(1);
  await ctx.restart({ again: true });
});
const pong = (ctx, { key, value }) => Promise.all([0, 1].map((n) => ctx.emit("pong", value.getTime() + n, { key })));
worker.workflow("Pong", pong, { on: "ping" });
worker.workflow("Ping", async (ctx) => {
  const key = ctx.instance;
  const reply = ctx.event("pong", { key });
  const counts = await ctx.emit("ping", new Date(5), { key });
  return [counts, await reply, await ctx.event("pong", { key })];
});

const EXPECTED = {
  Sizes: [[0, 1], [2], []],
  Misfits: [2, 6],
  Unread: [1, 2, 3],
  Ping: [{ started: 1, woken: 0 }, 5, 6],
};

test("a node and a TestCluster agree", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  for (const [name, expected] of Object.entries(EXPECTED)) {
    assert.deepEqual(await new TestCluster(worker).run(name), expected);
    assert.deepEqual(await node.client.run(name), expected);
  }
  assert.equal((await node.client.sql("SELECT 1 FROM pi_history WHERE kind = 'signal_unhandled'")).length, 1);
  const cluster = new TestCluster(worker);
  cluster.attach();
  assert.deepEqual(await new Client().emit("ping", new Date(1)), { started: 1, woken: 0 });
  cluster.detach();

  const [before, after] = [new Worker(), new Worker({ client: node.client })];
  before.workflow("Edited", (ctx) => ctx.signals("item", { max: 2 }));
  after.workflow("Edited", (ctx) => ctx.signal("item"));
  await node.serve(before);
  await node.client.start("Edited");
  await until(async () => (await node.client.sql("SELECT 1 FROM pi_call WHERE state = 'running'")).length > 0);
  const [{ message }] = await after.check();
  assert.match(message, /is signals "item" in the journal, but the code issues signal "item"/);

  process.env.CLUSTERD_DECLARE_AS = "game";
  await worker.declare();
  await new Worker({ client: node.client }).declare();
  assert.equal((await node.client.emit("ping")).started, 0, "the program has dropped its subscriber");
});

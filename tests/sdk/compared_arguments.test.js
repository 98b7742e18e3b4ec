// A TestCluster and a worker under `clusterctl dev` find a clock or a random value in an argument at the first run.
import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";

process.env.CLUSTERD_DEV = "1";
const { Worker } = await import("clusterd");
const { startNode, TestCluster } = await import("clusterd/testing");
const { spawnWorker, until } = await import("./helpers.js");

const SOURCES = {
  clock: () => Date.now(),
  random: () => `key ${Math.random()}`,
  recorded: (ctx) => `${ctx.uuid()} ${+ctx.now()}`,
};
const USES = {
  run: (ctx, key) => ctx.run("charge", () => 1, { args: [{}, key] }),
  call: (ctx, key) => ctx.call("Charge", { key }),
  start: (ctx, key) => ctx.start("Charge", { key }),
  emit: (ctx, key) => ctx.emit("charged", { key }),
};
const cases = Object.keys(SOURCES).flatMap((source) => Object.keys(USES).map((use) => ({ source, use })));

const worker = new Worker();
worker.task("Charge", () => 1);
const schema = z.object({ source: z.string(), use: z.string(), id: z.number().default(Math.random) });
const pay = async (ctx, { source, use, id }) => {
  await USES[use](ctx, id);
  await USES[use](ctx, SOURCES[source](ctx));
  return "paid";
};
worker.workflow("Pay", pay, { schema });

test("in a TestCluster", async () => {
  for (const args of cases) {
    const result = new TestCluster(worker).run("Pay", args);
    if (args.source === "recorded") assert.equal(await result, "paid");
    else await assert.rejects(result, { name: "NondeterminismError", message: /argument 2|"key"/ });
  }
});

test("under dev", async (t) => {
  t.mock.method(console, "error", () => {});
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  for (const args of cases) {
    const id = await node.client.start("Pay", args);
    const reason = async () => JSON.stringify(await node.client.waiting(id));
    if (args.source === "recorded") assert.equal(await node.client.wait(id, { timeoutMs: 60_000 }), "paid");
    else await until(async () => /gives it another (value in the argument 2|(args|value)\.key)/.test(await reason()));
  }
});

test("a replay outside dev blocks until a forced retry", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  const code = `worker.workflow("Draw", async (ctx) => {
    await ctx.run("keep", () => 1, { args: [ctx.uuid()] });
    return ctx.run("draw", () => 2, { args: [Math.random()] });
  });`;
  await spawnWorker(t, node, code, { cache: 0 }, { CLUSTERD_DEV: "" }).connected;
  const id = await node.client.start("Draw", {});
  await until(async () => /draw.*another value in the argument 1/.test(JSON.stringify(await node.client.waiting(id))));
  await node.client.retry(id, { force: true });
  assert.equal(await node.client.wait(id, { timeoutMs: 60_000 }), 2);
});

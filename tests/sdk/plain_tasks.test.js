// Plain tasks, starting many instances in one call, and debouncing. test_plain_tasks.py covers the server's rules.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, Worker } from "clusterd";
import { Database, Outbox } from "clusterd/postgres";
import { startNode, TestCluster } from "clusterd/testing";
import { collect, until } from "./helpers.js";

const worker = new Worker();
const add = worker.task("Add", ({ a }) => a + 1);
const pay = worker.task("Pay", () => Promise.reject(Object.assign(new RangeError("no funds"), { details: 51 })), {
  retries: 0,
});
const both = worker.workflow(
  "Both",
  async (ctx) => (await ctx.call(add, { a: 1 })) + (await ctx.start(add, { a: 10 })),
);
worker.task("Tick", ({ scheduled }) => scheduled, {
  schedule: "@every 1s",
  parameters: [{ name: "scheduled", type: "text" }],
});

async function runsTasks(cluster) {
  assert.equal(await cluster.run(add, { a: 2 }, { delayMs: 1 }), 3);
  assert.equal(await cluster.run(both), 13);
  await assert.rejects(cluster.run(pay), { type: "RangeError", details: 51, message: /no funds/ });
}

test("a test cluster runs tasks", () => runsTasks(new TestCluster(worker)));

test("an unknown option is refused before anything starts", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  const refuses = (option, call) => assert.rejects(async () => call(), new RegExp(`has no option ${option};`));
  await refuses("delay", () => node.client.start(add, { a: 1 }, { delay: 5, reuseKey: false }));
  await refuses("attempts", () => node.client.run(add, { a: 1 }, { attempts: 2, timeoutMs: 60_000 }));
  await refuses("lifo", () => node.client.signalWithStart(both, {}, { key: "both", signal: "go", lifo: true }));
  await refuses("backoff", () => new TestCluster(worker).run(add, { a: 1 }, { backoff: 1 }));
  await refuses("url", () => new Client({ url: "127.0.0.1:1", token: "none" }));
  await refuses("concurency", () => new Worker({ concurency: 2, maxCalls: 5 }));
  await refuses("encryption", () => new Outbox({ query() {} }, { encryption: {} }));
  await refuses("isolationLevel", () => new Database({}).transact(() => {}, { isolationLevel: "serializable" }));
  assert.deepEqual(await Array.fromAsync(node.client.list()), []);
});

test("a node runs tasks", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  const { client } = node;
  await runsTasks(client);

  const all = Array.from({ length: 1001 }, (_, a) => ({ a }));
  const keys = all.map(({ a }) => `add-${a}`);
  const ids = await client.startMany(add, all, { keys });
  assert.deepEqual([new Set(ids).size, await client.wait(ids[0]), await client.wait(ids[1000])], [1001, 1, 1001]);
  await assert.rejects(client.startMany(add, [{ a: -1 }, { a: 1 }], { keys: keys.slice(0, 2) }), {
    message: /1 starts were refused/,
    ids: [undefined, ids[1]],
  });
  await assert.rejects(client.startMany(add, all, { keys: ["one"] }), /1 keys for 1001 starts/);

  const id = await client.start(add, { a: 1 }, { key: "last", debounceMs: 3_600_000, debounceMaxMs: 7_200_000 });
  assert.equal(await client.start(add, { a: 5 }, { key: "last", debounceMs: 1 }), id);
  assert.equal(await client.wait(id), 6);

  const tick = await until(async () => (await collect(client.list({ workflow: "Tick", state: "completed" })))[0]);
  assert.match(tick.result, /Z$/);
});

// A client without an address uses the TestCluster or the test node around it, and never the real cluster.
import assert from "node:assert/strict";
import { after, afterEach, before, mock, test } from "node:test";
import { Client, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";
import { z } from "zod";

const worker = new Worker();
const seen = [];
let real, client, cluster;

const sweep = worker.task(
  "Sweep",
  async ({ pages }) => {
    seen.push(pages);
    if (pages < 0) throw new RangeError("no such page");
    if (pages > 1) await client.start(sweep, { pages: pages - 1 });
    return pages;
  },
  { retries: 1 },
);
const waits = worker.task("Waits", () => client.run(sweep, { pages: 1 }), { retries: 0 });
const cart = worker.workflow("Cart", async (ctx) => {
  const items = [await ctx.signal("add")];
  ctx.publish("count", 1);
  (await ctx.request("total")).reply(items.length);
  await ctx.sleep(3_600_000);
  return items;
});

before(async () => {
  real = await startNode();
  await real.serve(worker);
  client = new Client();
  await client.count();
});
afterEach(async () => {
  cluster?.detach();
  seen.length = 0;
  assert.equal(await real.client.count(), 0);
});
after(() => real.stop());

test("a step starts tasks in its TestCluster", async () => {
  cluster = new TestCluster(worker);
  assert.equal(await cluster.run(sweep, { pages: 3 }), 3);
  await cluster.advance();
  const all = cluster.instances.map(({ name, args, state }) => `${name} ${args.pages} ${state}`);
  assert.deepEqual(all, ["Sweep 3 completed", "Sweep 2 completed", "Sweep 1 completed"]);
  await assert.rejects(cluster.run(waits), /cannot wait for Sweep; test this with startNode/);
});

test("a task waits until the test lets it run", async () => {
  cluster = new TestCluster(worker).attach();
  const first = await client.start(sweep, { pages: 1 }, { key: "one" });
  assert.deepEqual([await client.start(sweep, { pages: 1 }, { key: "one" }), seen], [first, []]);
  await assert.rejects(client.start(sweep, { pages: 2 }, { key: "one" }), /other arguments/);
  assert.equal(await client.wait({ key: "one" }), 1);
  assert.notEqual(await client.start(sweep, { pages: 1 }, { key: "one", reuseKey: true }), first);
  assert.deepEqual(await client.startMany(sweep, [{ pages: 0 }, { pages: 1 }]), [3, 4]);
  await assert.rejects(client.run(sweep, { pages: -1 }), { type: "RangeError" });
});

test("eager tasks run at once", async () => {
  const printed = mock.method(console, "error", () => {});
  cluster = new TestCluster(worker, { eager: true }).attach();
  await client.start(sweep, { pages: 3 });
  assert.deepEqual(seen, [3, 2, 1]);
  assert.equal((await client.instance(await client.start(sweep, { pages: -1 }))).state, "failed");
  assert.match(
    printed.mock.calls.at(-1).arguments[0],
    /the task Sweep has failed: .*RangeError.*no such page\n.*surroundings.test.js/,
  );
  printed.mock.restore();
  await client.start(sweep, { pages: 1 }, { delayMs: 60_000 });
  await cluster.advance(59_000);
  assert.equal(seen.length, 5);
  await cluster.advance(1000);
  assert.equal(seen.length, 6);
});

test("a debounce takes the last arguments", async () => {
  cluster = new TestCluster(worker).attach();
  for (const pages of [0, 1]) {
    assert.equal(await client.start(sweep, { pages }, { key: "last", debounceMs: 10_000 }), 1);
    await cluster.advance(9000);
  }
  assert.deepEqual([seen.length, await client.wait(1), cluster.elapsedMs], [0, 1, 19_000]);
});

test("signals, requests and cancellation", async () => {
  cluster = new TestCluster(worker).attach();
  const started = await client.signalWithStart(cart, {}, { key: "cart-1", signal: "add", value: "tea" });
  assert.deepEqual(started, { id: 1, started: true });
  assert.deepEqual([await client.request(1, "total"), await client.published(1)], [1, { count: 1 }]);
  assert.deepEqual(await client.wait(1), ["tea"]);
  await assert.rejects(client.signal(1, "add"), /not running/);
  await client.cancel(await client.start(cart));
  await assert.rejects(client.wait(2), /cancelled/);
});

test("what a TestCluster lacks is refused", async () => {
  cluster = new TestCluster(worker).attach();
  await client.start(cart);
  for (const use of [() => client.put("a", "b"), () => client.sql("SELECT 1"), () => client.stream(1, "a").next()])
    await assert.rejects(use, /test this with startNode/);
  assert.equal(await new Client({ dataDir: real.dataDir }).count(), 0);
});

test("a test node takes the place of the cluster, and check covers waiting tasks", async () => {
  const other = await startNode();
  try {
    const [older, newer] = [new Worker(), new Worker()];
    older.task("Sweep", () => {}, { schema: z.object({ pages: z.number() }) });
    newer.task("Sweep", () => {}, { schema: z.object({ pages: z.number(), size: z.number() }) });
    await older.declare();
    await client.start("Sweep", { pages: 1 }, { delayMs: 3_600_000 });
    assert.equal(await other.client.count(), 1);
    assert.deepEqual(await older.check(), []);
    assert.match((await newer.check())[0].message, /size/);
  } finally {
    await other.stop();
  }
  assert.equal(await client.count(), 0);
});

test("a client keeps a token of the test node, and drops one of another cluster", async () => {
  const body = JSON.stringify({ name: "viewer", role: "read" });
  const { token } = await real.client.transport.write({ method: "POST", path: "/v1/tokens", body });
  await assert.rejects(new Client({ token }).put("price", "0"), { code: "forbidden" });
  await new Client({ token: "of-production" }).put("price", "1");
});

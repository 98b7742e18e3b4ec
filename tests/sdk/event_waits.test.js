// A wait gets the same events on a node and in a TestCluster. A client lists events, and a test node skips time.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Client, NonRetryableError, TimeoutError, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";
import { z } from "zod";

const [HOUR, DAY] = [3_600_000, new Date(5)];
const worker = new Worker({ cache: 0 }); // Every activation is then a replay.
const event = (ctx, options, name = "a") => ctx.event(name, { key: ctx.instance, timeoutMs: HOUR, ...options });
async function emit(ctx, values, name = "a") {
  for (const value of values) await ctx.emit(name, value, { key: ctx.instance });
}
async function rest(ctx) {
  try {
    return [await event(ctx), ...(await rest(ctx))];
  } catch (error) {
    if (error instanceof TimeoutError) return [];
    throw error;
  }
}

worker.workflow("Together", async (ctx) => {
  await emit(ctx, [1, 2]);
  return [await Promise.all([event(ctx), event(ctx)]), await rest(ctx)];
});
worker.workflow("Racing", async (ctx) => {
  await emit(ctx, [1], "b");
  await emit(ctx, [2]);
  return [await ctx.race([event(ctx), event(ctx, {}, "b")]), await rest(ctx)];
});
worker.workflow("Fresh", async (ctx) => {
  await emit(ctx, [1, 2]);
  await ctx.sleep(1000);
  await assert.rejects(event(ctx, { since: ctx.now() }), TimeoutError);
  await emit(ctx, [3]);
  return rest(ctx);
});
worker.workflow("Misfit", async (ctx) => {
  const wait = event(ctx, { schema: z.number() });
  await emit(ctx, ["no number", 2]);
  return [await wait, await rest(ctx)];
});
worker.workflow("Late", async (ctx) => {
  await ctx.sleep(HOUR);
  return rest(ctx);
});
worker.workflow("Own", (ctx) => ctx.event("own"), { on: "own" });
const user = { record: [{ name: "id", type: "text" }] };
worker.workflow("Greet", async () => 1, { on: "joined", parameters: [{ name: "value", type: { list: user } }] });
const charges = []; // These are the orders for which a charge has begun.
const declined = new Set();
function chargeCard({ order }) {
  charges.push(order);
  if (declined.has(order)) throw new NonRetryableError("declined");
  return "charged";
}
const charge = worker.task("Charge", chargeCard);
const payments = {
  run: (ctx, { order }) => ctx.run("charge", () => chargeCard({ order })),
  call: (ctx, { order }) => ctx.call(charge, { order }),
  child: (ctx, { order }) => ctx.start("Payment", { order }),
};
worker.workflow("Payment", payments.run);
const branches = (ctx, args) => [ctx.event("cancelled", { key: args.order }), payments[args.how](ctx, args)];
worker.workflow("Cancellable", (ctx, args) => ctx.race(branches(ctx, args)));
worker.workflow("Heedless", (ctx, args) => Promise.all(branches(ctx, args)));
const report = worker.task("Report", ({ args }) => args.day instanceof Date);
worker.workflow("Failing", () => Promise.reject(new Error("as asked")), { onFailure: report });
async function daily(ctx, { days }) {
  for (let day = 0; day < days; day++) {
    await ctx.run("work", () => new Promise((done) => setTimeout(done, 30)), { timeoutMs: 60_000, retries: 0 });
    await ctx.sleep(24 * HOUR);
  }
  return days;
}
worker.workflow("Daily", daily, { debounceMs: HOUR });

async function followsTheRule(client, clock) {
  for (const [name, expected] of Object.entries({
    Together: [[1, 1], [2]],
    Racing: [1, [2]],
    Fresh: [3],
    Misfit: [2, []],
  })) {
    const id = await client.start(name);
    await clock.advance(3 * HOUR);
    assert.deepEqual(await client.wait(id), expected, name);
  }
  const late = await client.start("Late", {}, { delayMs: HOUR });
  await client.emit("a", 1, { key: late });
  await clock.advance(4 * HOUR);
  assert.deepEqual(await client.wait(late), [1]);
  for (const value of [1, 2]) await client.emit("own", value);
  assert.equal(await client.wait(late + 1), 2);
  const failed = await client.start("Failing", { day: DAY });
  await clock.advance(0);
  assert.equal(await client.wait(failed + 1), true);

  for (const how of Object.keys(payments)) {
    charges.length = 0;
    const start = (name, order) => client.start(name, { order: `${order} ${how}`, how }, { delayMs: HOUR });
    const ids = [await start("Cancellable", "a"), await start("Heedless", "b"), await start("Cancellable", "c")];
    for (const order of ["a", "b"]) await client.emit("cancelled", "no", { key: `${order} ${how}` });
    await clock.advance(HOUR + 1);
    for (const result of ["no", ["no", "charged"], "charged"]) assert.deepEqual(await client.wait(ids.shift()), result);
    assert.deepEqual(charges.toSorted(), [`b ${how}`, `c ${how}`]);
  }

  let merged;
  for (const value of [1, 2]) {
    merged = await client.start("Late", {}, { key: "edit", debounceMs: HOUR });
    await client.emit("a", value, { key: merged });
  }
  await clock.advance(4 * HOUR);
  assert.deepEqual(await client.wait(merged), [2]);

  await client.emit("joined", [{ id: "1", plan: "pro" }], { key: 1 });
  await client.emit("joined", [{ id: "2" }], { key: 2 });
  await assert.rejects(client.wait(merged + 1), /unknown member "plan"/);
  assert.equal(await client.wait(merged + 2), 1);
  const values = await Array.fromAsync(client.emitted({ name: "joined", key: 2 }), ({ value }) => value);
  assert.deepEqual(values, [[{ id: "2" }]]);
}

const node = await startNode();
const { client } = node;
after(node.stop);
await node.serve(worker);

test("a TestCluster follows the rule", async () => {
  const cluster = new TestCluster(worker).attach();
  await followsTheRule(new Client(), cluster).finally(() => cluster.detach());
});

test("a TestCluster says how to end a wait", async () => {
  await assert.rejects(new TestCluster(worker).run("Own"), /waits for the event own; send it with client.emit/);
});

test("a node follows the rule, and reports the misfit", async () => {
  await followsTheRule(client, node);
  assert.equal((await client.sql("SELECT 1 FROM pi_history WHERE kind = 'signal_unhandled'")).length, 1);
});

for (const how of Object.keys(payments)) {
  for (const repair of ["retry", "fork"]) {
    test(`a ${repair} handles an event before it repeats a ${how}`, async () => {
      const order = `${repair} ${how}`;
      declined.add(order);
      const id = await client.start("Cancellable", { order, how });
      await assert.rejects(client.wait(id), /declined/);
      declined.delete(order);
      await client.emit("cancelled", "no", { key: order });
      if (repair === "retry") await client.retry(id);
      assert.equal(await client.wait(repair === "fork" ? await client.fork(id) : id), "no");
      await node.advance(0);
      assert.equal(charges.filter((one) => one === order).length, 1);
    });
  }
}

test("a large value is listed", async () => {
  const value = { day: DAY, text: "x".repeat(1_100_000) };
  await client.emit("large", value);
  const [listed] = await Array.fromAsync(client.emitted({ name: "large" }));
  assert.deepEqual(listed.value, value);
});

test("a node skips no further than asked, and interrupts no step", async () => {
  const id = await client.start("Daily", { days: 1 });
  assert.equal(await client.start("Daily", { days: 3 }), id);
  await node.advance(HOUR - 60_000);
  assert.equal((await client.instance(id)).phase, "delayed");
  await node.advance(60_000 + 3 * 24 * HOUR);
  assert.equal((await client.instance(id)).result, 3);
});

test("a client lists events, and emits one again", async () => {
  const key = { shop: "é", 9: 1, 10: 2 };
  const list = (filter) => Array.fromAsync(client.emitted({ name: "listed", ...filter }));
  await client.emit("listed", DAY, { key });
  await client.emit("listed", 2);
  const [first] = await list({ key });
  await client.emitAgain("listed", first.id);
  const values = (await list({ since: first.time_ms })).map(({ value }) => value);
  assert.deepEqual(values, [DAY, 2, DAY]);
  assert.deepEqual(await list({ until: first.time_ms }), []);
});

// A wait gets the same events on a node and in a TestCluster. A client lists events, and a test node skips time.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Client, TimeoutError, Worker } from "clusterd";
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
worker.workflow("Cancellable", (ctx) =>
  event(ctx, { timeoutMs: 0 }).catch(() => ctx.race([event(ctx), ctx.run("charge", () => "charged")])),
);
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

  const cancelled = await client.start("Cancellable", {}, { delayMs: HOUR });
  await client.emit("a", "cancelled", { key: cancelled });
  let merged;
  for (const value of [1, 2]) {
    merged = await client.start("Late", {}, { key: "edit", debounceMs: HOUR });
    await client.emit("a", value, { key: merged });
  }
  await clock.advance(4 * HOUR);
  assert.deepEqual([await client.wait(cancelled), await client.wait(merged)], ["cancelled", [2]]);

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

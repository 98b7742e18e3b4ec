// A TestCluster gives a function its signals, timers and cancellation in the order of their arrival, as a node does.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startFunction } from "./helpers.js";

const carts = {
  async race(ctx) {
    const items = [];
    for (let item; (item = await ctx.race([ctx.signal("checkout"), ctx.signal("add")]));) items.push(item);
    return items;
  },
  async task(ctx) {
    const items = [];
    void (async () => {
      for (;;) items.push(await ctx.signal("add"));
    })();
    await ctx.signal("checkout");
    return items;
  },
};

for (const [name, body] of Object.entries(carts)) {
  test(`signals that queue up keep their order in a ${name}`, async () => {
    for (const delayMs of [0, 5]) {
      const instance = startFunction(body);
      instance.signal("other", "delays nothing");
      for (const item of "abc") instance.signal("add", item, { delayMs });
      instance.signal("checkout", null, { delayMs });
      instance.signal("add", "late", { delayMs });
      assert.deepEqual(await instance.result(), ["a", "b", "c"]);
    }
  });
}

test("signals and timers keep their order while no worker is there", async () => {
  const instance = startFunction(async (ctx) => {
    const [items, deadline] = [[], ctx.sleep(50)];
    for (let item; (item = await Promise.race([deadline, ctx.signal("add")]));) items.push([item, +ctx.now()]);
    return items;
  });
  instance.cluster.away(100, { delayMs: 5 });
  for (const delayMs of [10, 20, 60]) instance.signal("add", delayMs, { delayMs });
  assert.deepEqual(await instance.result(), [
    [10, 10],
    [20, 105],
  ]);
});

test("a cancellation comes after the signals that were sent before it", async () => {
  const instance = startFunction(async (ctx) => {
    const items = [];
    for (;;) ctx.publish("items", (items.push(await ctx.signal("add")), items));
  });
  for (const item of "ab") instance.signal("add", item);
  instance.cancel();
  instance.signal("add", "late");
  await assert.rejects(instance.result(), { state: "cancelled" });
  assert.deepEqual(instance.published.items, ["a", "b"]);
});

test("clean-up waits for the interrupted steps, and none of them is retried", async () => {
  const body = async (ctx) => {
    assert.deepEqual(ctx.interrupted, []);
    await Promise.allSettled([ctx.run("flaky", assert.fail), ctx.call("Slow"), ctx.run("done", () => {})]);
    await ctx.run("undo", () => {});
    return [ctx.interrupted, +ctx.now()];
  };
  const instance = startFunction(body, { worker: new Worker(), stepMs: (name) => (name === "Slow" ? 5000 : 0) });
  instance.cluster.replace("Slow", () => {});
  instance.cancel({ delayMs: 1000 });
  assert.deepEqual(await instance.result(), [["flaky", "Slow"], 5000]);
  assert.deepEqual([instance.cluster.attempts, instance.cluster.elapsedMs], [["flaky", "Slow", "done", "undo"], 5000]);
});

// Typed handles and failure handlers work alike on a node and in a TestCluster, which ignores no start rule.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, eventType, signalType, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";

const [paid, sent, add, done] = [eventType("paid"), eventType("sent"), signalType("add"), signalType("done")];
const worker = new Worker();
const report = ({ error, ...rest }) => ({ ...rest, error: error.split("\n")[0] });
const page = worker.task("Page", report, { retries: 0, onFailure: "Page" });
worker.workflow("Ship", () => Promise.reject(new RangeError("no stock")), { on: paid, onFailure: page });
worker.workflow("Gather", async (ctx) => {
  const event = ctx.event(sent);
  await ctx.emit(sent, await ctx.signal(add));
  await ctx.send(ctx.instance, add, 2);
  await ctx.link(done);
  return [await event, await ctx.signals(add, { max: 1 }), await ctx.signal(done)];
});

async function useHandles(client) {
  assert.deepEqual(await client.emit(paid, 7), { started: 1, woken: 0 });
  await assert.rejects(client.wait(1), /no stock/);
  const args = { event: "paid", key: null, value: 7 };
  assert.deepEqual(await client.wait(2), {
    instance: 1,
    workflow: "Ship",
    key: null,
    args,
    error: "RangeError: no stock",
  });
  const { id } = await client.signalWithStart("Gather", {}, { key: "a", signal: add, value: 1 });
  await client.signal(id, done);
  assert.deepEqual(await client.wait(id), [1, [2], null]);
  await assert.rejects(client.signal(id, paid), /expected the name of a signal/);
  await assert.rejects(client.emit(add), /the name of an event/);
}

test("a node and a TestCluster agree", async (t) => {
  const cluster = new TestCluster(worker).attach();
  await useHandles(new Client()).finally(() => cluster.detach());
  const node = await startNode();
  t.after(node.stop);
  await node.serve(worker);
  await useHandles(node.client);
});

function napping(rules, options) {
  const other = new Worker();
  other.workflow("Nap", (ctx) => ctx.sleep(10_000), rules);
  return new TestCluster(other, options);
}

test("a deadline starts the handler, and a cancellation does not", async () => {
  const calls = [];
  const cluster = napping({ onFailure: "Elsewhere" }, { steps: { Elsewhere: (args) => calls.push(args) } });
  cluster.start("Nap", {}, { key: "late", deadlineMs: 1000 });
  cluster.start("Nap").cancel();
  await cluster.advance(60_000);
  assert.deepEqual(calls, [{ instance: 1, workflow: "Nap", key: "late", args: {}, error: "deadline exceeded" }]);
});

test("a failed handler starts no other", async () => {
  const cluster = new TestCluster(worker, { steps: { Page: () => assert.fail() } });
  await assert.rejects(cluster.run("Ship"));
  await cluster.advance();
  assert.deepEqual(
    cluster.instances.map(({ name, state }) => `${name} ${state}`),
    ["Ship failed", "Page failed"],
  );
});

for (const [option, value, freeAfter] of [
  ["concurrency", 1, 11],
  ["rate", "1/m", 60],
  ["rate", "1/2m", 120],
  ["debounceMs", 5000, 11],
  ["whenBusy", "skip", 11],
])
  test(`${option} ${value} throws only where it would apply`, async () => {
    async function startTwice(seconds, user) {
      const cluster = napping({ limitBy: "user", [option]: value });
      cluster.start("Nap", { user: "ann" });
      await cluster.advance(seconds * 1000);
      await cluster.run("Nap", { user });
    }
    await startTwice(freeAfter, "ann");
    await startTwice(0, "bob");
    for (const seconds of [0, freeAfter - 2])
      await assert.rejects(startTwice(seconds, "ann"), new RegExp(`the option ${option} of Nap .* startNode`));
  });

test("a replacement gets the arguments of its run, and must be used", async () => {
  const other = new Worker();
  other.step("Unreached", () => {});
  other.workflow("Total", (ctx) => ctx.run("sum", assert.fail, { args: [1, 2] }));
  const cluster = new TestCluster(other, { steps: { sum: ([a, b]) => a + b, Unreached: assert.fail } });
  assert.equal(await cluster.run("Total"), 3);
  cluster.replace("summ", () => {});
  await assert.rejects(cluster.run("Total"), /summ has replaced nothing; the steps that ran are: sum$/);
});

// Scenarios for the client and the test kit. `scenario_worker.js NAME` runs one, and prints its result as JSON.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual as equal } from "node:util";
import { ApiError, Client, ClusterdError, NondeterminismError, TimeoutError } from "clusterd";
import { UnavailableError, Worker, WorkflowError } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";
import { caught, worker } from "./scenario_steps.js";

function errorOf(type, promise) {
  const rejected = promise.then(() => assert.fail(`no ${type.name} was thrown`));
  return caught(rejected, type);
}

async function all(items, member) {
  const found = [];
  for await (const item of items) found.push(member ? item[member] : item);
  return found;
}

async function until(condition) {
  const patience = 60_000 * Number(process.env.CLUSTERD_TEST_SLOWNESS || 1);
  for (const deadline = Date.now() + patience; Date.now() < deadline; await sleep(20)) {
    const result = await condition();
    if (result) return result;
  }
  assert.fail(`still false: ${condition}`);
}

const distinct = (items) => [...new Set(items)].sort();

export const programs = {
  async Instances() {
    const client = new Client();
    const { id, started } = await client.signalWithStart("Cart", {}, { key: "cart", signal: "add", value: "tea" });
    const again = await client.signalWithStart("Cart", {}, { key: "cart", signal: "add", value: "jam" });
    await until(async () => equal((await client.published(id)).items, ["tea", "jam"]));
    const waiting = distinct(await all(await client.waiting(id), "reason"));
    await client.signal({ key: "cart" }, "checkout");
    const result = await client.wait(id);
    const delayed = await client.start("Cart", {}, { delayMs: 3_600_000 });
    const listed = [
      await all(client.instances({ key: "cart" }), "id"),
      await all(client.list({ phase: "delayed" }), "id"),
    ];
    await client.terminate(delayed);
    const history = await all(client.history(id), "seq");
    return {
      started: [started, again.id === id && !again.started],
      waiting,
      result,
      listed: equal(listed, [[id], [delayed]]),
      history: history.length > 3 && equal(history, await all(client.events({ instance: id }), "seq")),
      calls: distinct(await all(client.calls(id), "process")),
      log: await until(async () => (await all(client.logs(id), "text")).join("")),
      workers: await until(async () => (await client.workers()).length > 0),
      run: await client.run("Chain", { n: 2 }),
    };
  },

  async Control() {
    const client = new Client();
    const id = await client.start("Cart");
    const stateAfter = async (action) => (await action, (await client.instance(id)).state);
    const states = [await stateAfter(client.pause(id)), await stateAfter(client.resume(id))];
    const timedOut = !!(await errorOf(TimeoutError, client.wait(id, { timeoutMs: 10 })));
    await client.cancel(id);
    const ended = await errorOf(WorkflowError, client.wait(id));
    const conflict = await errorOf(ApiError, client.retry(id));
    await client.deleteInstance(id);
    const missing = await errorOf(ClusterdError, client.instance(id));
    const node = await startNode();
    const gone = new Client({ dataDir: node.dataDir, retryForMs: 50 });
    await node.stop();
    const unavailable = !!(await errorOf(UnavailableError, gone.workers()));
    return [
      states,
      timedOut,
      ended.state,
      ended.instance === id,
      conflict.code,
      missing.status,
      missing.problem.code,
      unavailable,
    ];
  },

  async Storage() {
    const client = new Client();
    const version = await client.put("shop/a", "1", { ifVersion: 0 });
    const refusal = (await errorOf(ApiError, client.put("shop/a", "2", { ifVersion: 0 }))).code;
    await client.put("shop/b", "3");
    await client.delete("shop/b");
    const [lock, held] = await client.lock("shop", (lock) => [lock, [lock.held, lock.token > 0]]);
    const directory = mkdtempSync(join(tmpdir(), "clusterd-"));
    try {
      const path = join(directory, "text");
      writeFileSync(path, "quiet");
      await client.download(await client.run("Shout", { file: await client.upload(path) }), path);
      const [entry, keys] = [await client.get("shop/a"), await all(client.entries("shop/"), "key")];
      const rows = await client.sql("SELECT ?1 + 1 AS n", 1);
      return [entry.version === version, refusal, keys, held, lock.held, readFileSync(path, "utf8"), rows];
    } finally {
      rmSync(directory, { recursive: true });
      client.close();
    }
  },

  async Jobs() {
    const client = new Client();
    const { jobs } = client;
    await client.register('job say { parameters = {word: Text}  exec = ["echo", word] }');
    const job = await jobs.dispatch("say", { word: "hi" });
    const { state } = await jobs.wait(job);
    const source = 'job idle { type = service  exec = ["sleep", "60"] }';
    await jobs.run(source, { plan: true });
    const planned = await all(jobs.list({ type: "service" }));
    await jobs.run(source);
    await jobs.scale("idle", 2);
    const services = (await all(jobs.list({ type: "service" }))).map(({ name, count }) => [name, count]);
    await jobs.stop("idle");
    await jobs.wait("idle");
    const output = await Promise.all((await all(jobs.allocations(job), "id")).map((id) => jobs.output(id)));
    return [state, output, planned, services, (await jobs.get("idle")).state];
  },

  async Deployment() {
    const node = await startNode();
    try {
      const { client } = node;
      const [old, next] = [new Worker({ client }), new Worker({ client })];
      old.workflow("Wait", async (ctx) => {
        ctx.publish("doubled", await ctx.call("Twice", { n: 2 }));
        await ctx.signal("go");
      });
      old.process("Twice", ({ n }) => 2 * n);
      next.workflow("Wait", (ctx) => ctx.sleep(1000));
      await client.register("process Twice(n: Number) -> Number");
      const declared = [await all(await old.declare(), "name"), await all(await old.register(), "name")];
      await node.serve(old);
      const id = await client.start("Wait");
      await until(async () => (await client.published(id)).doubled);
      const mismatches = (await next.check()).map(({ instance }) => instance === id);
      return [declared, await client.published(id), (await old.check()).length, mismatches];
    } finally {
      await node.stop();
    }
  },

  async Kit() {
    let number = 0;
    worker.workflow("Slow", async (ctx) => (await ctx.sleep(60_000), ctx.run("ask", () => "real")));
    worker.workflow("Erratic", (ctx) => ctx.run(`step-${number++}`, () => null));
    const test = new TestCluster(worker);
    const began = test.now;
    test.replace("ask", () => "replaced");
    const answer = await test.run("Slow");
    const times = [test.elapsedMs / 1000, (test.now - began) / 1000];
    const [order, dropped] = [test.start("Cart"), test.start("Cart")];
    await test.advance();
    test.away(10_000);
    for (const item of "abc") order.signal("add", item);
    order.signal("checkout");
    dropped.signal("add", "d");
    dropped.cancel();
    const result = await order.result();
    await test.advance(1000);
    const erratic = !!(await errorOf(NondeterminismError, new TestCluster(worker).run("Erratic")));
    return [
      answer,
      times,
      test.attempts,
      result,
      order.log,
      order.id !== dropped.id,
      dropped.state,
      dropped.published,
      erratic,
    ];
  },
};

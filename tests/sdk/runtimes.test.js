// The basics of a worker in a process of its own, and what it must leave alone there. WORKER_RUNTIME runs it on Deno or Bun.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { startNode } from "clusterd/testing";
import { collect, logOf, spawnWorker, until } from "./helpers.js";

let node, client;
before(async () => ({ client } = node = await startNode()));
after(() => node.stop());

/** Runs `test` with a worker, which must then stop on SIGTERM. */
async function withWorker(t, code, test, options) {
  const child = spawnWorker(t, node, code, options);
  await child.connected;
  await Promise.race([test(child), child.exited.then(() => assert.fail(child.printed))]);
  child.kill("SIGTERM");
  assert.deepEqual(await child.exited, [0, null]);
}

const ORDER = `
  import { AsyncLocalStorage } from "node:async_hooks";
  const tenant = new AsyncLocalStorage();
  const double = worker.step("Double", ({ n }) => sleep(1, 2 * n));
  const child = worker.workflow("Child", (ctx, args) => ctx.call(double, args));
  worker.workflow("Order", (ctx) => tenant.run("acme", async () => {
    const retried = ctx.run("flaky", async (call) => (call.attempt < 2 ? call.missing() : tenant.getStore()), { backoffMs: 1 });
    const raced = ctx.race([ctx.signal("never"), async () => (await ctx.sleep(1), "timer")]);
    const slow = ctx.run("slow", ({ signal }) => sleep(60000, 0, { signal }), { timeoutMs: 20, retries: 0 });
    return Promise.all([retried, raced, slow.catch((error) => error.reason), ctx.start(child, { n: 2 }), ctx.signal("go")]);
  }));`;

for (const cache of [1000, 0]) {
  const run = async () => {
    const id = await client.start("Order");
    await client.signal(id, "go", "went");
    assert.deepEqual(await client.wait(id), ["acme", "timer", "timeout", 4, "went"]);
  };
  test(`runs, steps, children, timers and signals, with a cache of ${cache}`, (t) =>
    withWorker(t, ORDER, run, { cache }));
}

test("a rejection is no error while it may be awaited later, and is logged once if it never is", (t) => {
  const code = `worker.workflow("Late", async (ctx) => {
    const fail = async (name) => ctx.run(name, () => Promise.reject(new Error(name)), { retries: 0 });
    const [late] = [Promise.all([fail("awaited")]), fail("forgotten"), Promise.reject(new TypeError("a bug"))];
    await ctx.run("stray", async () => void Promise.reject(new Error("in a step")));
    await ctx.signal("go");
    ctx.publish("caught", await late.catch((error) => error.message));
  });`;
  const run = async () => {
    const id = await client.start("Late");
    await until(async () => (await collect(client.calls(id))).filter(({ state }) => state === "failed").length === 2);
    await client.signal(id, "go");
    await assert.rejects(client.wait(id), /forgotten failed/);
    assert.deepEqual(await client.published(id), { caught: "awaited" });
    await until(async () => /in a step/.test(await logOf(client, id)));
    const log = await logOf(client, id);
    assert.equal(log.match(/awaited it: TypeError: a bug/g).length, 1);
    assert.match(log, /nothing has caught an error of stray.*in a step/);
  };
  return withWorker(t, code, run, { cache: 0 });
});

test("a rejection of the rest of the program still ends it", async (t) => {
  const code = `worker.workflow("Idle", async () => {}); process.on("SIGUSR2", () => Promise.reject(new Error("mine")));
    worker.run = () => void worker.serve(); // Bun does not end a program during an await at the top level.`;
  const child = spawnWorker(t, node, code);
  await child.connected;
  child.kill("SIGUSR2");
  assert.equal((await child.exited)[0], 1);
  assert.match(child.printed, /mine/);
});

test("an error in a step's timer fails only its attempt, or on Deno is explained", async (t) => {
  const code = `worker.workflow("Timer", (ctx) => ctx.run("timer", () => (setTimeout(() => ctx.missing()), sleep(100, 1)), { retries: 0 }));`;
  if (!/deno/.test(process.env.WORKER_RUNTIME))
    return withWorker(t, code, async (child) => {
      await assert.rejects(client.run("Timer"), /missing is not a function/);
      assert.equal(child.exitCode, null);
    });
  const child = spawnWorker(t, node, code);
  await child.connected;
  await client.start("Timer");
  await child.exited;
  assert.match(child.printed, /catch the error in the callback/);
});

test("a worker changes no global, and can be served again after it has stopped", (t) => {
  const code = `
    const generator = Object.getPrototypeOf(async function* () {}.prototype);
    const globals = () => [Reflect.ownKeys(globalThis).filter((key) => /clusterd/.test(String(key))).length, generator.next,
      Promise.prototype.then, Promise, setTimeout, process.stdout.write];
    const before = globals();
    let round = 1;
    worker.workflow("Same", (ctx) => ctx.run("same", () => [round, globals().every((one, i) => one === before[i])], { retries: 0 }));
    process.once("SIGUSR2", () => worker.stop());
    await worker.serve();
    console.log("round", ++round);`;
  return withWorker(t, code, async (child) => {
    assert.deepEqual(await client.run("Same"), [1, true]);
    child.kill("SIGUSR2");
    await until(() => child.printed.includes("round"));
    assert.deepEqual(await client.run("Same"), [2, true]);
  });
});

test("a worker and a TestCluster work with fake timers", (t) => {
  const code = `
    import timers from "node:timers";
    import { TestCluster } from "clusterd/testing";
    worker.workflow("Faked", async (ctx) => (await ctx.sleep(1), ctx.run("one", async () => 1)));
    for (const name of ["setTimeout", "setInterval", "setImmediate"])
      for (const owner of [globalThis, ...(process.versions.deno || process.versions.bun ? [] : [timers])])
        owner[name] = () => ({ unref() {} });
    console.log("simulated", String(await new TestCluster(worker).run("Faked")));`;
  return withWorker(t, code, async (child) => {
    assert.equal(await client.run("Faked"), 1);
    assert.match(child.printed, /simulated 1/);
  });
});

test("ctx is refused in a callback that has lost the context of its step, and the worker goes on", (t) => {
  const code = `
    const queue = [];
    setInterval(() => queue.shift()?.(), 5).unref();
    const refusal = (ctx) => { try { return ctx.uuid(); } catch (error) { return error.name; } };
    worker.workflow("Callback", async (ctx) => {
      const seen = await ctx.run("query", () => new Promise((done) => {
        if (!process.versions.deno) queue.push(() => ctx.random());
        queue.push(() => done(refusal(ctx)));
      }));
      return [seen, ctx.uuid().length];
    });`;
  return withWorker(t, code, async () => {
    const id = await client.start("Callback");
    assert.deepEqual(await client.wait(id), ["NonRetryableError", 36]);
    await until(async () => /ctx cannot be used in a callback/.test(await logOf(client, id)));
  });
});

test("a timeout ends a call to a node that is silent, before or within its response", async (t) => {
  const server = createServer((request, response) => request.url.includes("/2") && response.write("{"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => (server.closeAllConnections(), server.close()));
  const code = `
    import { Client } from "clusterd";
    const silent = new Client({ urls: "http://127.0.0.1:${server.address().port}", token: "none" });
    const ends = [1, 2].map((id) => silent.wait(id, { timeoutMs: 100 }).catch((error) => error.name));
    worker.workflow("Silent", (ctx) => ctx.run("wait", () => Promise.all(ends), { timeoutMs: 10000, retries: 0 }));`;
  return withWorker(t, code, async () => assert.deepEqual(await client.run("Silent"), Array(2).fill("TimeoutError")));
});

// One bad function or step harms no other instance. Each test has its own node, and they wait at the same time.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { logOf, serving, SLOWNESS, spawnWorker, until } from "./helpers.js";

const BYSTANDER = `worker.workflow("Bystander", (ctx) =>
  ctx.run("wait", () => (console.log("began"), sleep(2000, "done")), { retries: 0 }));`;

async function nodeFor(t) {
  const node = await startNode();
  t.after(node.stop);
  return node;
}

/** Starts the workflow Bad while a step without retries is running in the same worker. */
async function besideBystander(t, code) {
  const node = await nodeFor(t);
  const child = spawnWorker(t, node, BYSTANDER + code);
  await child.connected;
  const bystander = await node.client.start("Bystander");
  await until(() => child.printed.includes("began"));
  const id = await node.client.start("Bad");
  assert.equal(await node.client.wait(bystander), "done");
  return { client: node.client, child, id };
}

describe("a worker", { concurrency: true, timeout: 120000 * SLOWNESS }, () => {
  for (const stray of [
    `await ctx.run("a", async () => { void Promise.reject(new Error("stray")); });`,
    `await ctx.run("a", () => void setTimeout(() => { throw new Error("stray"); })); await ctx.sleep(500);`,
    `queueMicrotask(() => { throw new Error("stray"); }); await ctx.sleep(1);`,
  ]) {
    test(`survives ${stray}`, async (t) => {
      const { client, id } = await besideBystander(t, `worker.workflow("Bad", async (ctx) => { ${stray} });`);
      await client.wait(id);
      assert.match(await logOf(client, id), /warning: nothing has caught an error.*stray/);
    });
  }

  for (const stray of [`setTimeout(() => { throw new Error("stray"); })`, `Promise.reject(new Error("stray"))`]) {
    test(`fails the running attempt that has called ${stray}`, async (t) => {
      const step = `({ attempt, signal }) => attempt > 1 ? attempt : (${stray}, sleep(60000, 1, { signal }))`;
      const code = `worker.workflow("Bad", async (ctx) => [
        await ctx.run("a", ${step}, { backoffMs: 1 }),
        await ctx.run("b", ${step}, { retries: 0 }).catch((error) => error.message)]);`;
      const { client, id } = await besideBystander(t, code);
      assert.deepEqual(await client.wait(id), [2, "stray"]);
    });
  }

  test("survives errors of a step's abort listener, child process and microtask", async (t) => {
    const node = await nodeFor(t);
    const code = `
      const { spawn } = await import("node:child_process");
      worker.task("Good", () => "done");
      worker.task("Bad", async (_, { signal }) => {
        signal.addEventListener("abort", () => { throw new Error("listener"); });
        spawn("sleep", ["60"], { signal });
        queueMicrotask(() => { throw new Error("microtask"); });
        await sleep(60000, 0, { signal });
      }, { retries: 0 });`;
    const child = spawnWorker(t, node, code);
    const warned = (count) =>
      until(() => child.exitCode !== null || child.printed.match(/in workflow.*no attempt fails/g)?.length === count);
    await child.connected;
    await assert.rejects(node.client.run("Bad"), /microtask/);
    await warned(2);
    assert.equal(child.exitCode, null);
    assert.equal(await node.client.run("Good"), "done");
  });

  test("still ends for a stray error of the rest of the program", async (t) => {
    const code = `${BYSTANDER} process.on("SIGUSR2", () => Promise.reject(new Error("stray")));`;
    const child = spawnWorker(t, await nodeFor(t), code);
    await child.connected;
    child.kill("SIGUSR2");
    assert.equal((await child.exited)[0], 1);
  });

  for (const loop of ["for (;;);", "await ctx.sleep(1); for (;;) await null;"]) {
    test(`stops a function that runs ${loop}`, async (t) => {
      const { client, child, id } = await besideBystander(t, `worker.workflow("Bad", async (ctx) => { ${loop} });`);
      const { message } = await until(async () =>
        (await client.waiting(id)).find(({ reason }) => reason === "stalled"),
      );
      assert.match(message, new RegExp(`Bad has not yielded for 10 s in workflow ${id}, and was stopped at .*eval1`));
      assert.equal(await client.run("Bystander"), "done");
      assert.equal(child.printed.match(/has not yielded/g).length, 1);
    });
  }

  test("stops a function only once, although the cluster has given up its activation meanwhile", async (t) => {
    const node = await nodeFor(t);
    // Each round of the event loop is slow, so the next activation arrives before the first has been answered.
    const code = `
      const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
      worker.workflow("Bad", async () => {
        console.log("spinning");
        for (;;) block(10);
      });
      setInterval(() => block(300), 1);`;
    const child = spawnWorker(t, node, code);
    await child.connected;
    const id = await node.client.start("Bad");
    await until(() => child.printed.includes("spinning"));
    await sleep(4000);
    child.kill("SIGSTOP");
    await sleep(7000);
    child.kill("SIGCONT");
    await until(async () => (await node.client.waiting(id)).find(({ reason }) => reason === "stalled"));
    assert.equal(child.printed.match(/has not yielded/g).length, 1);
  });

  test("keeps its calls at a breakpoint, in a function and in its step", async (t) => {
    const node = await nodeFor(t);
    const holder = `
      const session = new (require("node:inspector").Session)();
      session.connectToMainThread();
      session.on("Debugger.paused", () => setTimeout(() => session.post("Debugger.resume"), 18000));
      session.post("Debugger.enable", () => require("node:worker_threads").parentPort.postMessage("attached"));
      setInterval(() => {}, 1000);`;
    const code = `
      (await import("node:inspector")).open(0, "127.0.0.1");
      const { Worker: Thread } = await import("node:worker_threads");
      await new Promise((attached) => new Thread(${JSON.stringify(holder)}, { eval: true, execArgv: [] }).once("message", attached));
      let begun = 0;
      worker.workflow("Held", async (ctx) => {
        begun++;
        debugger;
        return [await ctx.run("charge", () => { debugger; return "paid"; }, { retries: 0 }), begun];
      });`;
    await spawnWorker(t, node, code).connected;
    assert.deepEqual(await node.client.run("Held"), ["paid", 1]);
  });

  test("keeps its calls while a step blocks the event loop, and names that step", async (t) => {
    const code = `
      const { execSync } = await import("node:child_process");
      worker.workflow("Bad", (ctx) => ctx.run("ask", () => (execSync("sleep 15"), "slow")));`;
    const { client, child, id } = await besideBystander(t, code);
    assert.equal(await client.wait(id), "slow");
    assert.match(child.printed, new RegExp(`warning: ask in workflow ${id} blocks the event loop`));
    await until(async () => /blocks the event loop/.test(await logOf(client, id)));
  });

  test("leaves no idle connection of its watchdog, whose end a node could take for the worker's", async (t) => {
    const node = await nodeFor(t);
    const line = (file) => readFileSync(join(node.dataDir, file), "utf8").trim();
    const modes = new Set();
    const proxy = http.createServer(async (request, response) => {
      const { method, headers, url } = request;
      const body = await text(request);
      if (body.includes('"concurrency":0,"wait":"0ms"')) modes.add(headers.connection);
      const passOn = (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers));
      const onward = http.request(new URL(url, line("http-endpoint")), { method, headers }, passOn);
      onward.on("error", () => response.destroy()).end(body);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    t.after(() => (proxy.closeAllConnections(), proxy.close()));
    const code = `worker.workflow("Block", (ctx) =>
      ctx.run("block", () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30000)));`;
    const environment = { CLUSTERD_URL: `http://127.0.0.1:${proxy.address().port}`, CLUSTERD_TOKEN: line("token") };
    await spawnWorker(t, node, code, {}, environment).connected;
    await node.client.start("Block");
    await until(() => modes.size > 0);
    assert.deepEqual([...modes], ["close"]);
  });

  test("gets back the slot of a step that never ends, and exits on SIGTERM all the same", async (t) => {
    const node = await nodeFor(t);
    const code = `
      const hang = worker.step("Hang", ({ ms }) => sleep(ms, "woke"), { timeoutMs: 500, retries: 0 });
      worker.workflow("Fetch", (ctx, args) => ctx.call(hang, args));`;
    const child = spawnWorker(t, node, code, { concurrency: 1 });
    await child.connected;
    await assert.rejects(node.client.run("Fetch", { ms: 1e9 }), /Hang failed/);
    assert.equal(await node.client.run("Fetch", { ms: 0 }), "woke");
    await until(() => /warning: Hang in workflow \d+ still runs after its timeout/.test(child.printed));
    child.kill("SIGTERM");
    assert.deepEqual(await child.exited, [0, null]);
  });

  test("exits on SIGTERM when its node is gone, after its step has finished", async (t) => {
    const node = await nodeFor(t);
    const code = `worker.workflow("Slow", (ctx) =>
      ctx.run("slow", async () => (console.log("began"), await sleep(3000), console.log("finished"))));`;
    const child = spawnWorker(t, node, code);
    await child.connected;
    await node.client.start("Slow");
    await until(() => child.printed.includes("began"));
    await node.stop();
    child.kill("SIGTERM");
    assert.deepEqual(await child.exited, [0, null]);
    assert.match(child.printed, /finished.*no node has taken this worker's last results/s);
  });

  test("starts nothing from a response that arrived while it was frozen", async (t) => {
    const node = await nodeFor(t);
    const code = `worker.workflow("Once", (ctx, { word }) => ctx.run("say", () => console.log(word)));`;
    const child = spawnWorker(t, node, code);
    await child.connected;
    await sleep(500); // Its next poll is open by then.
    child.kill("SIGSTOP");
    const id = await node.client.start("Once", { word: "stale" });
    const other = new Worker({ client: node.client });
    other.workflow("Once", (ctx) => ctx.run("say", () => {}));
    await serving(other, () => node.client.wait(id));
    child.kill("SIGCONT");
    await node.client.run("Once", { word: "fresh" });
    await until(() => child.printed.includes("fresh"));
    assert.doesNotMatch(child.printed, /stale/);
  });

  test("offers no slot that a cancelled step still uses, and clean-up waits for that step", async (t) => {
    const node = await nodeFor(t);
    const [worker, events] = [new Worker({ concurrency: 3 }), []];
    let finish;
    const stubborn = worker.step("Stubborn", async () => {
      await new Promise((resolve) => (finish = resolve));
      events.push("ended");
    });
    const booking = worker.workflow("Booking", (ctx) =>
      ctx.call(stubborn).catch(() => ctx.run("undo", () => (events.push("undone"), ctx.interrupted))),
    );
    await node.serve(worker);
    const id = await node.client.start(booking);
    await until(() => finish);
    await node.client.cancel(id);
    await until(async () => (await node.client.workers())[0].concurrency === 2);
    await sleep(500);
    finish();
    assert.deepEqual([await node.client.wait(id), events], [["Stubborn"], ["ended", "undone"]]);
    await until(async () => (await node.client.workers())[0].concurrency === 3);
  });
});

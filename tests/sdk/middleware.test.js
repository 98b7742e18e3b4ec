// Middleware around functions, steps and client calls, and how a client finds its node.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { startFunction } from "./helpers.js";

let node;
before(async () => (node = await startNode()));
after(() => node.stop());

function recorder(label, events) {
  return {
    async workflow(ctx, proceed) {
      if (!ctx.replaying) events.push(`${label} begins ${ctx.workflow}`);
      const result = await proceed();
      if (!ctx.replaying) events.push(`${label} ends with ${result}`);
      return result;
    },
    step: (call, proceed) => (events.push(`${label} ${call.process} ${call.attempt}`), proceed()),
    client: (call, proceed) => (events.push(`${label} ${call.operation} ${call.name}`), proceed()),
  };
}

const twoSteps = async (ctx) => {
  await ctx.run("flaky", (call) => assert.equal(call.attempt, 2), { backoffMs: 1 });
  return ctx.call("Double", { n: await ctx.signal("n") });
};

const EXPECTED = ["begins Main", "flaky 1", "flaky 2", "Double 1"]
  .flatMap((event) => [`outer ${event}`, `inner ${event}`])
  .concat("inner ends with 4", "outer ends with 4");

test("middleware sees each event once and in order, although a TestCluster replays", async () => {
  const events = [];
  const worker = new Worker({ middleware: [recorder("outer", events), recorder("inner", events)] });
  worker.step("Double", ({ n }) => n * 2);
  const instance = startFunction(twoSteps, { worker });
  instance.signal("n", 2);
  assert.deepEqual([await instance.result(), events], [4, EXPECTED]);
});

test("the same holds for a worker without a cache, and for the client", async (t) => {
  t.mock.method(console, "error", () => {});
  const [events, calls] = [[], []];
  const worker = new Worker({ cache: 0, middleware: [recorder("outer", events), recorder("inner", events)] });
  worker.step("Double", ({ n }) => n * 2);
  worker.workflow("Main", twoSteps);
  await node.serve(worker);
  const client = new Client({ dataDir: node.dataDir, middleware: [recorder("client", calls)] });
  const id = await client.start("Main");
  await client.signal(id, "n", 2);
  assert.deepEqual([await client.wait(id), events, calls], [4, EXPECTED, ["client start Main", "client signal n"]]);
});

test("a step sees the context of its middleware, and the variables of its call although the middleware waits", async () => {
  const tenant = new AsyncLocalStorage();
  const worker = new Worker({ middleware: [{ step: (_, proceed) => sleep(5).then(() => tenant.run("a", proceed)) }] });
  worker.workflow("Loop", async (ctx) => {
    const runs = [];
    let n = 0;
    while (n++ < 3) runs.push(ctx.run("read", () => [tenant.getStore(), n].join("")));
    return Promise.all(runs);
  });
  await node.serve(worker);
  assert.deepEqual(await node.client.run("Loop"), ["a1", "a2", "a3"]);
});

test("something that is not a middleware is refused", () => {
  for (const middleware of [[() => {}], [{ steps() {} }], { step() {} }, [null]])
    assert.throws(() => new Worker({ middleware }), /middleware must be an array of objects/);
});

test("a client refuses a CLUSTERD_ADDRESS that is not that of the local node", () => {
  const errorWith = (more) => {
    const env = { CLUSTERD_DATA_DIR: node.dataDir, ...more };
    const program = "new (require('clusterd').Client)().get('a')";
    return spawnSync(process.execPath, ["-e", program], { env, encoding: "utf8" }).stderr;
  };
  const line = (name) => readFileSync(join(node.dataDir, name), "utf8").split("\n")[0];
  assert.match(errorWith({ CLUSTERD_ADDRESS: "127.0.0.1:1" }), /is only for clusterctl.*set CLUSTERD_URL/);
  assert.equal(errorWith({ CLUSTERD_ADDRESS: "127.0.0.1:1", CLUSTERD_URL: line("http-endpoint") }), "");
  for (const own of [`127.0.0.1:1,${line("endpoint")}`, join(node.dataDir, "clusterd.sock")])
    assert.equal(errorWith({ CLUSTERD_ADDRESS: own }), "");
});

test("limitBy needs a limit, and a declared parameter if there are any", () => {
  const declare = (settings) => new Worker().task("Sync", () => {}, { limitBy: "tenant", ...settings });
  assert.throws(() => declare({}), /limitBy of Sync needs rate or concurrency/);
  assert.throws(() => declare({ rate: "1/s", parameters: [{ name: "user" }] }), /one of its parameters/);
  declare({ concurrency: 1, parameters: [{ name: "tenant" }] });
});

test("a context applies only when it is named", () => {
  const config = join(node.dataDir, "config");
  mkdirSync(join(config, "clusterd/contexts"), { recursive: true });
  writeFileSync(join(config, "clusterd/contexts/prod.json"), JSON.stringify({ url: "http://127.0.0.1:1", token: "t" }));
  const chosen = (more, options = {}) => {
    const env = { CLUSTERD_DATA_DIR: node.dataDir, XDG_CONFIG_HOME: config, ...more };
    const program = `console.log(new (require('clusterd').Client)(${JSON.stringify(options)}).transport.node.url.href)`;
    const { stdout, stderr } = spawnSync(process.execPath, ["-e", program], { env, encoding: "utf8" });
    return stdout + stderr;
  };
  const local = `${node.client.transport.node.url.href}\n`;
  assert.equal(chosen({}), local);
  assert.equal(chosen({ CLUSTERD_CONTEXT: "prod" }), "http://127.0.0.1:1/\n");
  assert.equal(chosen({ CLUSTERD_CONTEXT: "prod" }, { dataDir: node.dataDir }), local);
  assert.match(chosen({ CLUSTERD_CONTEXT: "prod", CLUSTERD_URL: local }), /:1\/\nwarning: ignoring CLUSTERD_URL/);
  assert.match(chosen({ CLUSTERD_CONTEXT: "prd" }), /cannot read the context prd/);
});

test("a context with an id accepts only its cluster", async () => {
  const config = join(node.dataDir, "config");
  const url = node.client.transport.node.url.href;
  const token = readFileSync(join(node.dataDir, "token"), "utf8").trim();
  const status = await fetch(`${url}v1/status`, { headers: { authorization: `Bearer ${token}` } });
  mkdirSync(join(config, "clusterd/contexts"), { recursive: true });
  const errorWith = (id) => {
    writeFileSync(join(config, "clusterd/contexts/known.json"), JSON.stringify({ url, token, cluster_id: id }));
    const env = { XDG_CONFIG_HOME: config, CLUSTERD_CONTEXT: "known" };
    const program = "new (require('clusterd').Client)({ retryForMs: 0 }).workers()";
    return spawnSync(process.execPath, ["-e", program], { env, encoding: "utf8" }).stderr;
  };
  assert.equal(errorWith(String((await status.json()).cluster)), "");
  assert.match(errorWith("0".repeat(32)), /another cluster/);
});

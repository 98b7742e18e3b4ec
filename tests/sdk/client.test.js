// The client against a real node: timeouts, the errors of workflows, keys, and what it needs at its creation.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { chownSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, NonRetryableError, TimeoutError, UnavailableError, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";

const details = { code: 51, retry: null };
const worker = new Worker();
worker.workflow("Pay", async (ctx, { late }) => {
  if (late) await ctx.signal("go");
  const cause = new NonRetryableError("the bank", { details: [1] });
  throw Object.assign(new Error("zu spät", { cause }), { name: "Declined", details });
});

let node, client;
before(async () => {
  ({ client } = node = await startNode());
  await node.serve(worker);
});
after(() => node.stop());

test("a failed workflow gives its error's type, details and cause", async () => {
  const causedBy = { type: "NonRetryableError", message: "the bank", details: [1] };
  const expected = { name: "WorkflowError", message: /Declined: zu spät/, type: "Declined", details, causedBy };
  await assert.rejects(client.run("Pay"), expected);
  const late = await client.start("Pay", { late: true });
  await client.signal(late, "go");
  await assert.rejects(client.wait(late), expected);
  await assert.rejects(new TestCluster(worker).run("Pay"), expected);
  const terminated = await client.start("Pay", { late: true });
  await client.terminate(terminated);
  await assert.rejects(client.wait(terminated), { state: "cancelled", type: "" });
});

test("the options for reuse reach the node", async () => {
  await client.register(`
    process Draw() -> Text { exec = ["cat", "/proc/sys/kernel/random/uuid"]  stdout = text  cache = 1h }
    workflow Drawn() -> Text { Draw() }`);
  const results = [];
  for (const options of [{}, { noCache: true }, { rerun: "Draw" }, { rerun: ["Draw"] }])
    results.push(await client.run("Drawn", {}, options));
  assert.equal(new Set(results).size, 4);
  const resumed = await client.start("Drawn", {}, { resume: true });
  assert.equal(await client.wait(resumed), results.at(-1));
  assert.match(JSON.stringify(await client.sql(`SELECT detail FROM pi_history WHERE instance = ${resumed}`)), /resume/);
});

test("a step sees the program's AsyncLocalStorage, whichever way it is called", async () => {
  const [own, tenant] = [new Worker(), new AsyncLocalStorage()];
  const look = () => tenant.getStore() ?? "none";
  const step = own.step("Look", look);
  const retried = (call) => (call.attempt > 1 ? look() : Promise.reject("first attempt"));
  own.workflow("Compute", async (ctx) => [
    await ctx.call(step),
    await ctx.run("plain", look),
    await ctx.run("retried", retried, { backoffMs: 1 }),
  ]);
  await tenant.run("shop", () => node.serve(own));
  assert.deepEqual(await client.run("Compute"), ["shop", "shop", "shop"]);
  assert.deepEqual(await tenant.run("shop", () => new TestCluster(own).run("Compute")), ["shop", "shop", "shop"]);
});

test("an object is refused as a key", async () => {
  await assert.rejects(client.start("Pay", {}, { key: { key: "order-17" } }), /must be a string/);
  await assert.rejects(client.jobs.dispatch("any", {}, { key: {} }), /must be a string/);
});

test("every value gets the same checks", async () => {
  for (const send of [
    (value) => client.start("Pay", { value }),
    (value) => client.signal(1, "a", value),
    (value) => client.request({ key: "a" }, "a", value, { start: { workflow: "Pay" } }),
    (value) => client.signalWithStart("Pay", {}, { key: "a", signal: "a", value }),
    (value) => client.bulk("signal", { key: "a" }, { signal: { name: "a", value } }),
  ]) {
    await assert.rejects(send("a\0"), /NUL/);
    await assert.rejects(send("a".repeat(65 << 20)), { name: "RangeError" });
  }
});

test("only a request needs a cluster", async () => {
  const dataDir = `${mkdtempSync("client-")}/later`;
  const early = new Client({ dataDir });
  new Worker({ client: early });
  await assert.rejects(early.jobs.get(1), /start a node there/);
  early.close();
  symlinkSync(node.dataDir, dataDir);
  assert.deepEqual(await early.sql("SELECT 1 AS n"), [{ n: 1 }]);
});

test("a client and its worker keep to their namespace", async (t) => {
  const staging = new Client({ dataDir: node.dataDir, namespace: "staging" });
  const copy = new Worker({ client: staging });
  copy.workflow("Pay", async () => "paid in staging");
  const serving = copy.serve();
  t.after(async () => (copy.stop(), await serving, staging.close()));
  while ((await staging.sql("SELECT 1 FROM process WHERE name = 'Pay'")).length === 0) await sleep(20);
  assert.equal(await staging.run("Pay"), "paid in staging");
  await assert.rejects(client.run("Pay"), /Declined/);
  assert.deepEqual(await staging.sql("SELECT process FROM pi_instance"), [{ process: "Pay" }]);
});

test("the namespace file of another user is refused", { skip: process.getuid() !== 0 }, async (t) => {
  const [before, directory] = [process.cwd(), mkdtempSync(`${node.dataDir}/project`)];
  t.after(() => process.chdir(before));
  writeFileSync(`${directory}/.clusterd-namespace`, "staging\n");
  chownSync(`${directory}/.clusterd-namespace`, 65534, 65534);
  process.chdir(directory);
  await assert.rejects(new Client({ dataDir: node.dataDir }).sql("SELECT 1"), /belongs to another user/);
});

/** Without a bound, each of these calls takes an hour. */
async function assertTimeoutsHold(options) {
  const own = new Client({ ...options, retryForMs: 3_600_000 });
  const [limit, began] = [{ timeoutMs: 500 }, performance.now()];
  const calls = [
    own.run("Pay", {}, limit),
    own.wait({ key: "a" }, limit),
    own.request(1, "a", null, limit),
    own.jobs.wait("a", limit),
    own.lock("a", () => {}, limit),
  ];
  const isLate = (error) => error instanceof TimeoutError && error.cause instanceof UnavailableError;
  await Promise.all(calls.map((call) => assert.rejects(call, isLate)));
  const ms = performance.now() - began;
  assert.ok(ms >= 500, `${ms} ms`);
}

test("a timeout holds while the node is frozen or down", async () => {
  const { dataDir, stop } = await startNode();
  const pid = parseInt(readFileSync(`${dataDir}/lock`, "utf8"));
  process.kill(pid, "SIGSTOP");
  try {
    await assertTimeoutsHold({ dataDir }).finally(() => process.kill(pid, "SIGKILL"));
    await assertTimeoutsHold({ dataDir });
  } finally {
    await stop();
  }
});

test("a frozen node does not use up the timeout if another one responds", async () => {
  const silent = createServer(() => {});
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const [url, token] = ["http-endpoint", "token"].map((name) => readFileSync(`${node.dataDir}/${name}`, "utf8"));
  const own = new Client({ urls: [`127.0.0.1:${silent.address().port}`, url.split("\n")[0]], token: token.trim() });
  try {
    await assert.rejects(own.wait(987654, { timeoutMs: 900 }), { status: 404 });
  } finally {
    own.close();
    silent.close();
  }
});

test("a timeout holds while a response trickles", async () => {
  const server = createServer((_, response) => {
    const timer = setInterval(() => response.write(" "), 100);
    response.on("close", () => clearInterval(timer)).socket.unref();
    setTimeout(() => response.end(), 30_000).unref();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  await assertTimeoutsHold({ urls: `127.0.0.1:${server.address().port}`, token: "a" }).finally(() => server.close());
});

// Many waits of one client share its connections. WAITS sets their number.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, TimeoutError, UnavailableError, Worker, WorkflowError } from "clusterd";
import { startNode } from "clusterd/testing";
import { SLOWNESS, until } from "./helpers.js";

const COUNT = Number(process.env.WAITS ?? 300);
const numbers = (length) => Array.from({ length }, (_, n) => n);
const release = (client) => client.bulk("signal", { workflow: "Held" }, { signal: { name: "go" } });

async function setUp(t) {
  const node = await startNode();
  t.after(node.stop);
  await node.client.register(`workflow Held(n: Number) -> Number { n after (signal("go") as ()) }
    workflow Same(value: Text) -> Text { value }`);
  const body = JSON.stringify({ name: "shop", role: "app", workflows: "Held,Same,Echo" });
  const { token } = await node.client.transport.write({ method: "POST", path: "/v1/tokens", body });
  const client = new Client({ dataDir: node.dataDir, token });
  const hold = async (length, options) => {
    const runs = numbers(length).map((n) => client.run("Held", { n }, options));
    await until(async () => (await node.client.count({ state: "running" })) === length);
    return runs;
  };
  return { node, client, hold, connections: client.transport.node.connections };
}

test("waits share connections and end independently", async (t) => {
  const { node, client, hold, connections } = await setUp(t);
  const runs = await hold(COUNT);
  assert.ok(connections.open <= 129);
  for (const value of ["short", "short", "long".repeat(1000)])
    assert.equal(await client.run("Same", { value }, { key: `Same:${value.slice(0, 4)}` }), value);
  const worker = new Worker();
  worker.workflow("Echo", async (ctx) => {
    const request = await ctx.request("say");
    await ctx.sleep(50);
    request.reply(request.value);
  });
  await node.serve(worker);
  assert.equal(await client.request(await client.start("Echo"), "say", "hello"), "hello");
  await assert.rejects(client.wait(987654321), { code: "not_found" });
  await assert.rejects(client.wait(-1), { code: "invalid" });
  const extra = await client.start("Held", { n: 0 });
  await assert.rejects(client.wait(extra, { timeoutMs: 50 }), TimeoutError);
  await client.cancel(extra);
  await assert.rejects(client.wait(extra), WorkflowError);
  await release(client);
  assert.deepEqual(await Promise.all(runs), numbers(COUNT));
});

test("aborting ends the waits but no instance", async (t) => {
  const { client, hold, connections } = await setUp(t);
  const stop = new AbortController();
  const runs = await hold(100, { signal: stop.signal, timeoutMs: 60000 * SLOWNESS });
  stop.abort(new Error("enough"));
  runs.push(client.run("Held", { n: 0 }, { signal: stop.signal }));
  await Promise.all(runs.map((run) => assert.rejects(run, /enough/)));
  await until(() => connections.busy === 0);
  assert.equal(await client.count({ state: "running" }), 100);
});

test("an outage ends every wait", async () => {
  const node = await startNode();
  const client = new Client({ dataDir: node.dataDir, retryForMs: 100 });
  await node.stop();
  const calls = numbers(150).flatMap((n) => [client.run("Held"), client.wait(n)]);
  await Promise.all(calls.map((call) => assert.rejects(call, UnavailableError)));
});

// A client that was written for release 0.3. It needs the worker of functions.js.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { Client } from "clusterd";

async function collect(items, member) {
  const all = [];
  for await (const item of items) all.push(item[member]);
  return all;
}

const client = new Client();
await client.register('workflow JsGreet(name: Text) -> Text { f"hello, {name}" }');
assert.equal(await client.run("JsGreet", { name: "Ada" }), "hello, Ada");

const first = await client.start("JsChild", { n: 1 }, { key: "js client", queue: "js", priority: 1 });
const { id: second } = await client.signalWithStart(
  "JsChild",
  { n: 2 },
  { key: "js signal", queue: "js", signal: "add", value: 2 },
);
assert.deepEqual(await collect(client.list({ queue: "js" }), "id"), [second, first]);
assert.equal((await client.instance(second)).phase, "queued");
await client.pause(first);
await client.signal({ key: "js client" }, "add", 2, { idempotencyKey: "js" });
await client.resume(first);
assert.deepEqual([await client.wait(first), await client.wait(second, { timeoutMs: 60_000 })], [3, 4]);
assert.deepEqual(await collect(client.calls(first), "process"), ["add"]);
assert.equal((await collect(client.events({ instance: first }), "kind")).at(-1), "result");
assert.deepEqual(await client.published({ key: "JsOperations" }), { progress: { at: "2020-02-29" } });
await client.deleteInstance(first);
await assert.rejects(client.instance(first), { name: "ApiError", status: 404 });

const delayed = await client.start("JsChild", { n: 1 }, { delayMs: 3_600_000 });
await client.cancel(delayed);
await assert.rejects(client.wait(delayed), { name: "WorkflowError", state: "cancelled" });
await assert.rejects(client.run("JsBroken"), { name: "WorkflowError", state: "failed" });

const version = await client.put("js/a//b", Buffer.from([0, 255]), { ifVersion: 0 });
assert.deepEqual([...(await client.get("js/a//b")).value], [0, 255]);
assert.deepEqual(await collect(client.entries("js/"), "key"), ["js/a//b"]);
await client.delete("js/a//b", { ifVersion: version });
assert.deepEqual(await client.sql("SELECT count(*) + ? AS n FROM kv WHERE key = ?", 1, "js/a//b"), [{ n: 1 }]);
assert.ok((await client.lock("js", ({ token }) => token, { ttlMs: 30_000 })) > 0);
assert.equal((await client.jobs.wait(await client.jobs.dispatch("finished"))).state, "completed");
const path = fileURLToPath(import.meta.url);
await client.download(await client.upload(path), `${path}.copy`);
assert.deepEqual(readFileSync(`${path}.copy`), readFileSync(path));

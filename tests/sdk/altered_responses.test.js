// On a real node: a proxy cuts responses short, replaces them with a page of its own, or changes their headers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import { buffer } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { Client, UnavailableError, Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { serving, SLOWNESS } from "./helpers.js";

const VALUE = Buffer.from(Array.from({ length: 1024 }, (_, n) => n));

const without = (headers, name) => Object.fromEntries(Object.entries(headers).filter(([each]) => each !== name));
const unframed = (headers, body) => [without(headers, "content-length"), body];
const cut = (headers, body) => unframed(headers, body.subarray(0, body.length >> 1));
const shorterThanDeclared = (headers, body) => [headers, body.subarray(0, body.length >> 1)];
const page = () => [{ "content-type": "text/html", "content-length": 11, etag: '"7"' }, "<p>Wait</p>"];
const weakEtag = (headers, body) => [{ ...headers, etag: `W/${headers.etag}` }, body];
const noEtag = (headers, body) => [without(headers, "etag"), body];

let node;
before(async () => (node = await startNode()));
after(() => node.stop());

/** Returns a client, and the paths of altered responses: the first `times` with `part` in their request. */
async function proxied(t, part, alter, times = Infinity, status = undefined) {
  const [url, token] = ["http-endpoint", "token"].map((name) => readFileSync(`${node.dataDir}/${name}`, "utf8").trim());
  const altered = [];
  const server = http.createServer(async (request, { socket }) => {
    const sent = await buffer(request);
    const options = { method: request.method, headers: request.headers, agent: false };
    const forwarded = http.request(url + request.url, options, async (response) => {
      let [headers, body] = [response.headers, await buffer(response)];
      if (`${request.url} ${sent}`.includes(part) && altered.length < times) {
        altered.push(request.url);
        [headers, body] = await alter(headers, body);
      }
      const lines = Object.entries({ ...headers, connection: "close" }).map(([name, value]) => `${name}: ${value}\r\n`);
      socket.write(`HTTP/1.1 ${status ?? response.statusCode} Status\r\n${lines.join("")}\r\n`);
      socket.end(body);
    });
    forwarded.on("error", () => socket.destroy()).end(sent);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const urls = [`127.0.0.1:${server.address().port}`];
  return [new Client({ urls, token, retryForMs: times === Infinity ? 100 : 60_000 }), altered];
}

for (const alter of [cut, page]) {
  test(`a worker polls again: ${alter.name}`, async (t) => {
    const [client, altered] = await proxied(t, "/poll", alter, 2);
    const worker = new Worker({ client });
    worker.workflow("Adds", (ctx) => ctx.run("add", () => 1 + 1));
    await worker.declare();
    await serving(worker, async () =>
      assert.equal(await node.client.run("Adds", {}, { timeoutMs: 20_000 * SLOWNESS }), 2),
    );
    assert.equal(altered.length, 2);
  });

  test(`a write is repeated and takes effect once: ${alter.name}`, async (t) => {
    const [client, altered] = await proxied(t, "/kv", alter, 1);
    assert.equal(await client.put(alter.name, "a", { ifVersion: 0 }), (await node.client.get(alter.name)).version);
    assert.equal(altered.length, 1);
  });

  test(`a lasting fault is reported: ${alter.name}`, async (t) => {
    await node.client.put("lasting", VALUE);
    writeFileSync("lasting", VALUE);
    const file = await node.client.upload("lasting");
    const [client] = await proxied(t, "/", alter);
    const says = (text) => (error) => error instanceof UnavailableError && error.message.includes(text);
    await assert.rejects(client.get("lasting"), says("is cut short or is not JSON"));
    await assert.rejects(client.download(file, "copy"), says("is incomplete"));
  });
}

test("a connection that ends within a body is explained", async (t) => {
  const [client] = await proxied(t, "/", shorterThanDeclared);
  await assert.rejects(client.sql("SELECT 1"), /the response is cut short/);
});

test("a worker ignores a page in response to the poll that its watchdog sends", async (t) => {
  const [client, altered] = await proxied(t, '"wait":"0ms","held":[]}', page);
  const worker = new Worker({ client });
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4200);
  worker.workflow("Blocks", (ctx) => ctx.run("block", block));
  await worker.declare();
  await serving(worker, async () => {
    for (let n = 0; n < 5 && altered.length === 0; n++) await node.client.run("Blocks");
  });
  assert.ok(altered.length > 0);
});

for (const alter of [cut, page, unframed, weakEtag, noEtag])
  test(`a key is read whole with its version: ${alter.name}`, async (t) => {
    const [client, altered] = await proxied(t, "/kv/", alter);
    await node.client.put("a/é2", "other");
    for (const value of [VALUE, Buffer.from("text"), Buffer.alloc(0)]) {
      const version = await node.client.put("a/é", value);
      assert.deepEqual(await client.get("a/é"), { key: "a/é", value, version });
    }
    assert.equal(altered.length, 3);
  });

test("a key that is deleted meanwhile is not confused with a longer one", async (t) => {
  await Promise.all([node.client.put("gone", "value"), node.client.put("gone2", "other")]);
  const [client] = await proxied(t, "/kv/", (...response) => node.client.delete("gone").then(() => cut(...response)));
  assert.equal(await client.get("gone"), undefined);
});

test("a page does not renew a lease", async (t) => {
  const [client, altered] = await proxied(t, "/renew", page);
  const awaitLoss = ({ signal }) => once(signal, "abort", { signal: AbortSignal.timeout(10_000 * SLOWNESS) });
  await client.lock("paged", awaitLoss, { ttlMs: 1000 });
  assert.ok(altered.length > 0);
});

test("a page is not taken for a node", async (t) => {
  const [{ transport }] = await proxied(t, "/health", page);
  await assert.rejects(transport.identify(transport.node, 60_000), /is not JSON/);
});

test("a worker leaves its runs to the cluster when told to", async (t) => {
  let assigned = false;
  const [client] = await proxied(t, "/poll", (headers, body) => {
    assigned ||= body.includes('"run":{');
    const marked = `${body}`.replaceAll('"activation":{', '"activation":{"queue_runs":true,');
    return [{ ...headers, "content-length": Buffer.byteLength(marked) }, marked];
  });
  const worker = new Worker({ client });
  worker.workflow("Queues", (ctx) => ctx.run("look", () => assigned));
  await worker.declare();
  await serving(worker, async () => assert.equal(await node.client.run("Queues"), true));
});

test("only a node can say that a key is missing", async (t) => {
  const [url, token] = ["http-endpoint", "token"].map((name) => readFileSync(`${node.dataDir}/${name}`, "utf8").trim());
  assert.equal(await node.client.get("missing"), undefined);
  await assert.rejects(new Client({ urls: [`${url}/v1`], token }).get("missing"), /no route/);
  const [client] = await proxied(t, "/kv", page);
  await assert.rejects(client.get("missing"), { status: 404 });
});

test("a redirect names its target", async (t) => {
  const [client] = await proxied(t, "/kv", () => [{ location: "/login" }, ""], 1, 302);
  await assert.rejects(client.get("missing"), /redirect to \/login/);
});

test("a refusal of a proxy has its cause", async (t) => {
  for (const [kind, text] of Object.entries({ html: "<html><title>Too\x1b large</title>", plain: "Too large\nmore" })) {
    const [client] = await proxied(t, "/kv", () => [{ "content-type": `text/${kind}` }, text], 1, 400);
    await assert.rejects(client.get("missing"), { message: "HTTP status 400: Too large" });
  }
});

test("the warning of an upload is printed each time", async (t) => {
  const [client] = await proxied(t, "/files", (headers, body) => [{ ...headers, warning: '199 - "a, b"' }, body], 2);
  const printed = [];
  t.mock.method(console, "error", (line) => printed.push(line));
  for (let n = 0; n < 3; n++) await client.upload("helpers.js");
  assert.deepEqual(printed, ["warning: a, b", "warning: a, b"]);
});

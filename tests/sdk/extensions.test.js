// Calls of extensions, on the node of extensions.sh.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { ApiError, Client, TimeoutError, UnavailableError } from "clusterd";

const client = new Client();

async function listen(t, serve) {
  const server = createServer(serve).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

test("replies and errors", async () => {
  const data = randomBytes(1 << 20);
  assert.ok(data.equals(await client.rpc("probe", "echo", data, { node: "a" })));
  assert.equal((await client.rpc("probe", "echo")).length, 0);
  await assert.rejects(client.rpc("probe", "echo", "", { node: "z" }), { code: "not_found" });
  await assert.rejects(client.rpc("probe", "never", "", { timeoutMs: 100 }), TimeoutError);
  await assert.rejects(client.rpc("probe", "never", "", { signal: AbortSignal.timeout(50) }), DOMException);
});

test("the store", async () => {
  const values = new Map(Object.entries({ é: Buffer.from("\0\xff3:a,", "latin1"), empty: Buffer.alloc(0) }));
  await client.store.put("js", values, { level: "quorum" });
  await client.store.put("js", { gone: "x" });
  assert.equal(String((await client.store.get("js", "gone")).get("gone")), "x");
  await client.store.delete("js", "gone");
  assert.deepEqual(await client.store.get("js", ["é", "empty", "gone"]), values);
  await assert.rejects(client.store.put("js", values, { level: "two" }), /will still be replicated/);
  await assert.rejects(client.store.put("js", { a: 7 }), TypeError);
  await assert.rejects(client.store.get("js", "a", { levle: "all" }), /levle/);
});

test("a node that is down is skipped", async (t) => {
  const urls = [await listen(t, (request) => request.socket.destroy()), process.env.CLUSTERD_URL];
  assert.equal(String(await new Client({ urls }).rpc("probe", "echo", "hi")), "hi");
});

for (const status of [undefined, 200, 429, 502, 503]) {
  test(`a call is not repeated after ${status ?? "a lost connection"}`, async (t) => {
    let calls = 0;
    const url = await listen(t, (request, response) => {
      if (request.method === "GET") return response.end("{}");
      calls++;
      return status ? response.writeHead(status).end("a proxy's page") : request.socket.destroy();
    });
    const expected = [429, 503].includes(status) ? ApiError : UnavailableError;
    await assert.rejects(new Client({ urls: [url, url] }).rpc("probe", "echo"), expected);
    assert.equal(calls, 1);
  });
}

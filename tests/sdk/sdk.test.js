// Tests of the TypeScript SDK against the cluster that typescript.sh has started. They run in a scratch directory.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import { createServer, connect } from "node:net";
import { resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, TimeoutError, UnavailableError, Worker, WorkflowError } from "clusterd";
import { collect, serving, SLOWNESS, until } from "./helpers.js";

const client = new Client();
const steps = readFileSync("steps.flow", "utf8");
const startWorker = (env) => spawn(process.execPath, ["steps.js"], { stdio: "ignore", env });

writeFileSync("exists.sh", '#!/bin/sh\ncat "$1"\n');
await client.register(readFileSync("client.flow", "utf8"), { files: { "exists.sh": "exists.sh" } });

/** A proxy in front of the leader. `handle` gets each request with its body, and returns true if it has responded. */
async function startProxy(t, handle, nodeCount = 1) {
  const targets = process.env.CLUSTERD_URL.split(",");
  let requests = 0;
  const proxy = http.createServer(async (request, response) => {
    const body = await buffer(request).catch(() => undefined);
    if (!body || (await handle(request, response, body))) return;
    const { method, headers } = request;
    const target = targets[requests++ % nodeCount];
    const forwarded = http.request(target + request.url, { method, headers }, (reply) =>
      reply.on("error", () => {}).pipe(response.writeHead(reply.statusCode, reply.headers)),
    );
    response.on("close", () => forwarded.destroy());
    forwarded.on("error", () => response.destroy()).end(body);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => (proxy.close(), proxy.closeAllConnections()));
  return new Client({ urls: `127.0.0.1:${proxy.address().port}` });
}

test("a mistake in the source has a position", async () => {
  const error = await client.register("\nworkflow W() -> Text { Missing() }").catch((error) => error);
  assert.equal(error.problem.diagnostics[0].line, 2);
});

test("signal, key, timeout and events", async () => {
  const instance = await client.start("Answer", {}, { key: "a key&more" });
  assert.equal(await client.start("Answer", {}, { key: "a key&more" }), instance);
  await assert.rejects(client.wait(instance, { timeoutMs: 50 }), TimeoutError);
  await client.signal(instance, "an/swer?", "yes\nü");
  assert.equal(await client.wait(instance), "yes\nü");
  const events = await collect(client.events({ instance }));
  assert.deepEqual([events[0].kind, events.at(-1).result], ["start", "yes\nü"]);
  assert.deepEqual(await collect(client.events({ instance, after: events[0].seq })), events.slice(1));
  const all = client.events({ after: events[0].seq - 1 });
  assert.deepEqual((await all.next()).value, events[0]);
  await all.return();
});

test("cancel and retry", async () => {
  const instance = await client.start("Answer");
  await client.cancel(instance);
  await assert.rejects(client.wait(instance), { name: "WorkflowError", state: "cancelled" });
  assert.equal((await client.instance(instance)).state, "cancelled");
  const error = await client.run("Check", { path: resolve("late") }).catch((error) => error);
  assert.match(error.message, /No such file/);
  writeFileSync("late", "here");
  await client.retry(error.instance);
  assert.equal(await client.wait(error.instance), "here");
});

test("warnings about the source are printed, or passed on", async (t) => {
  const source = 'process Warned() -> Text { exec = ["true"]  env = {"A": "${B}"} }';
  const printed = t.mock.method(console, "error", () => {});
  await client.register(source, { path: "warned.flow" });
  assert.match(printed.mock.calls[0].arguments[0], /^warned\.flow:1:\d+: warning: variables are not expanded/);
  const warnings = [];
  await client.register(source, { onWarning: (warning) => warnings.push(warning.severity) });
  assert.deepEqual([warnings, printed.mock.calls.length], [["warning"], 1]);
});

test("an instance is controlled and inspected by its key", async () => {
  const instance = { key: "by/key?" };
  const id = await client.start("Answer", {}, instance);
  await client.pause(instance);
  assert.deepEqual(
    (await collect(client.list({ workflow: "Answer", state: "paused" }))).map(({ id }) => id),
    [id],
  );
  await client.resume(instance);
  assert.equal((await collect(client.calls(instance))).length, 1);
  assert.ok(Array.isArray(await client.waiting(instance)));
  await assert.rejects(client.deleteInstance(instance), { status: 409 });
  await client.terminate(instance);
  await assert.rejects(client.wait(instance), WorkflowError);
  assert.deepEqual(await collect(client.history(instance)), await collect(client.events({ instance })));
  assert.equal(await client.start("Answer", {}, instance), id);
  assert.notEqual(await client.start("Answer", {}, { ...instance, reuseKey: true }), id);
  await client.cancel(instance);
  await assert.rejects(client.wait(instance), { state: "cancelled" });
  await client.deleteInstance(instance);
  await assert.rejects(client.instance(instance), { code: "not_found" });
});

test("idempotent signals, signal-with-start, queues and delays", async () => {
  await client.register('workflow Two() -> [Json] { [signal("n"), signal("n")] }');
  const first = { key: "two", signal: "n", value: 2n ** 64n, idempotencyKey: "first", queue: "line" };
  const { id, started } = await client.signalWithStart("Two", {}, first);
  assert.deepEqual([started, (await client.signalWithStart("Two", {}, first)).id], [true, id]);
  const queued = await client.start("Two", {}, { queue: "line" });
  const delayed = await client.start("Two", {}, { at: new Date(Date.now() + 3_600_000) });
  assert.deepEqual(
    [(await client.instance(queued)).phase, (await client.instance(delayed)).phase],
    ["queued", "delayed"],
  );
  for (const value of [1, 1, 2]) await client.signal(queued, "n", value, { idempotencyKey: `signal ${value}` });
  await client.signal({ key: "two" }, "n", "last");
  assert.deepEqual(
    [await client.wait(id), await client.wait(queued)],
    [
      [2n ** 64n, "last"],
      [1, 2],
    ],
  );
  await assert.rejects(client.signal(delayed, "n", new WeakMap()), TypeError);
});

test("jobs", async () => {
  await client.register('job say { parameters = {word: Text}  exec = ["echo", word] }');
  const id = await client.jobs.dispatch("say", { word: "hello" });
  assert.equal((await client.jobs.wait(id)).state, "completed");
  const [allocation] = await collect(client.jobs.allocations("say"));
  assert.equal(await client.jobs.output(allocation.id), "hello\n");
  const [service] = await client.jobs.run('job idle { type = service  exec = ["sleep", "60"] }');
  await client.jobs.scale("idle", 2);
  assert.equal((await client.jobs.get(service.id)).count, 2);
  await assert.rejects(client.jobs.wait("idle", { timeoutMs: 10 }), TimeoutError);
  await client.jobs.stop("idle");
  await client.jobs.wait("idle");
  assert.deepEqual(
    (await collect(client.jobs.list())).map(({ name }) => name),
    ["idle", "say"],
  );
});

test("a proxy's 502 and 504 end neither a worker nor a lock", async (t) => {
  t.mock.method(console, "error", () => {});
  await client.register(steps);
  const seen = new Map();
  const proxied = await startProxy(t, (request, response) => {
    const path = request.url.replace(/\?.*/, "");
    seen.set(path, (seen.get(path) ?? 0) + 1);
    const status = { 1: 502, 2: 504 }[seen.get(path)];
    return status && response.writeHead(status).end("<html>the gateway has failed</html>");
  });
  const holdUntilRenewed = async ({ signal }) => {
    await until(() => [...seen].some(([path, count]) => path.endsWith("/renew") && count > 2) || signal.aborted);
    assert.ok(!signal.aborted);
  };
  await serving(
    new Worker({ client: proxied }).process("Double", ({ n }) => 2 * n),
    async () => {
      assert.deepEqual(await proxied.run("Doubles", { ns: [1, 2] }), [2, 4]);
      await proxied.lock("proxied", holdUntilRenewed, { ttlMs: 6000 });
    },
  );
});

test("heartbeats and small results pass a large result", async (t) => {
  await client.register(steps);
  let [uploading, release] = [false];
  const released = new Promise((resolve) => (release = resolve));
  const proxied = await startProxy(
    t,
    async (_, __, body) => void (body.length > 600_000 && ((uploading = true), await released)),
  );
  const worker = new Worker({ client: proxied })
    .process("Bad", () => "x".repeat(700_000))
    .process("Slow", ({ ms }) => sleep(ms, "alive"));
  await serving(worker, async () => {
    const large = await client.start("RunBad", { kind: "" });
    await until(() => uploading);
    assert.equal(await client.run("RunSlow", { ms: 2600 }).finally(release), "alive");
    assert.equal((await client.wait(large)).length, 700_000);
  });
});

test("a load balancer that sends each request to the next node", async (t) => {
  const proxied = await startProxy(t, () => false, 3);
  const size = (8 << 20) + 1;
  writeFileSync("two-parts", Buffer.alloc(size));
  assert.equal((await proxied.upload("two-parts")).size, size);
  await client.register("process Spread() -> Text { retries = 0 }  workflow RunSpread() -> Text { Spread() }");
  await serving(
    new Worker({ client: proxied }).process("Spread", () => "served"),
    async () => {
      for (let i = 0; i < 4; i++)
        assert.equal(await client.run("RunSpread", {}, { timeoutMs: 30000 * SLOWNESS }), "served");
    },
  );
});

test("keys that a proxy would normalize", async () => {
  const keys = ["..", "odd/../a", "odd//a", "odd/a"];
  for (const key of keys) await client.put(key, key);
  const stored = await client.sql("SELECT key FROM kv WHERE key = '..' OR key LIKE 'odd%' ORDER BY key");
  assert.equal(stored.map((row) => row.key).join(), keys.join());
  for (const key of keys) await client.delete(key);
});

test("keys and SQL", async () => {
  const [key, value] = ["odd/ ?#%ü", Buffer.from([255, 0])];
  assert.equal(await client.get(key), undefined);
  const version = await client.put(key, value, { ifVersion: 0 });
  assert.deepEqual(await client.get(key), { key, value, version });
  await assert.rejects(client.put(key, "other", { ifVersion: 0 }), { code: "precondition_failed" });
  await client.put("odd/z", "text");
  const values = (await collect(client.entries("odd/"))).map((entry) => entry.value);
  assert.deepEqual(values, [value, Buffer.from("text")]);
  assert.deepEqual(await client.sql("SELECT version FROM kv WHERE key = ?1", key), [{ version }]);
  await client.delete(key, { ifVersion: version });
  assert.equal(await client.get(key), undefined);
});

test("a lock excludes others and notices its loss", async () => {
  const holdPastTtl = async ({ token, signal }) => {
    await assert.rejects(client.lock("a/lock", assert.fail, { timeoutMs: 3200 }), TimeoutError);
    assert.ok(!signal.aborted);
    return token;
  };
  const first = await client.lock("a/lock", holdPastTtl, { ttlMs: 3000 });
  const lose = async ({ token, signal }) => {
    assert.ok(token > first);
    const [{ id }] = await client.sql("SELECT max(id) AS id FROM lease");
    await client.transport.write({ method: "DELETE", path: `/v1/leases/${id}` });
    await until(() => signal.aborted);
  };
  await client.lock("a/lock", lose, { ttlMs: 3000 });
});

test("a write whose response is lost takes effect once", async (t) => {
  const target = new URL(process.env.CLUSTERD_URL.split(",")[0]);
  const proxy = createServer((socket) => {
    const node = connect(target.port, target.hostname);
    socket.on("error", () => {}).pipe(node);
    node.on("error", () => {}).on("data", () => (socket.destroy(), node.destroy()));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  const lossy = `127.0.0.1:${proxy.address().port}`;
  const count = async () => (await client.sql("SELECT count(*) AS n FROM pi_instance"))[0].n;
  const before = await count();
  await new Client({ urls: `${lossy}, ${process.env.CLUSTERD_URL}` }).start("Answer");
  assert.equal(await count(), before + 1);
  await assert.rejects(new Client({ urls: lossy, retryForMs: 50 }).get("key"), UnavailableError);
  await assert.rejects(new Client({ token: "wrong" }).get("key"), { status: 401 });
});

test("a permission error is not retried", async () => {
  const body = JSON.stringify({ name: "typescript", role: "read" });
  const { token } = await client.transport.write({ method: "POST", path: "/v1/tokens", body });
  const reader = new Client({ token });
  await assert.rejects(reader.put("key", "value"), { status: 403, message: /token "typescript" has the role read/ });
  const worker = new Worker({ client: reader }).process("Never", () => null);
  await assert.rejects(worker.serve(), { code: "forbidden", message: /needs work, write or admin/ });
});

test("graceful shutdown finishes running calls", async () => {
  await client.register(steps);
  const worker = startWorker();
  const instance = await client.start("RunSlow", { ms: 700 });
  const query = "SELECT 1 FROM pi_call WHERE instance = ?1 AND state = 'running'";
  await until(async () => (await client.sql(query, instance)).length > 0);
  worker.kill("SIGTERM");
  assert.deepEqual(await once(worker, "exit"), [0, null]);
  assert.equal(await client.wait(instance, { timeoutMs: 30000 * SLOWNESS }), `${instance}/1`);
});

test("graceful shutdown serves a call that is on its way", async (t) => {
  await client.register(steps);
  const own = new Client();
  t.after(() => own.close());
  const worker = new Worker({ client: own }).process("Steady", () => "served");
  const instance = await client.start("RunSteady", { ms: 0 });
  const query = "SELECT 1 FROM pi_call WHERE instance = ?1 AND state = 'running'";
  const open = own.transport.open;
  own.transport.open = async (...args) => {
    const response = await open.apply(own.transport, args);
    own.transport.open = open;
    await until(async () => (await client.sql(query, instance)).length > 0);
    worker.stop();
    await sleep(300);
    return response;
  };
  await worker.serve();
  assert.equal(await client.wait(instance, { timeoutMs: 30000 * SLOWNESS }), "served");
});

test("client and worker follow the leader", async (t) => {
  const urls = process.env.CLUSTERD_URL.split(",");
  const silent = createServer((socket) => socket.on("error", () => {}).unref());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const addresses = [urls[1], `127.0.0.1:${silent.address().port}`, urls[0], urls[2]].join();
  const moving = new Client({ urls: addresses });
  await client.register(steps);
  const worker = startWorker({ ...process.env, CLUSTERD_URL: addresses, RETURNED_FILE: "returned" });
  t.after(() => (worker.kill("SIGKILL"), moving.close(), silent.close()));
  const blocked = await moving.start("RunBlock", { marker: resolve("moved") });
  await until(() => existsSync("moved"));
  const calls = "SELECT node, attempts FROM pi_call WHERE instance = ?1 AND state = 'running'";
  const status = () => client.transport.request({ method: "GET", path: "/v1/status" });
  for (const url of [urls[2], urls[0]]) {
    const { node } = await new Client({ urls: url }).transport.request({ method: "GET", path: "/v1/status" });
    const body = JSON.stringify({ member: node });
    await client.transport.write({ method: "POST", path: "/v1/cluster/transfer", body });
    await until(async () => {
      assert.deepEqual(await moving.run("Doubles", { ns: [1, 2, 3, 4, 5] }), [2, 4, 6, 8, 10]);
      const [call] = await moving.sql(calls, blocked);
      assert.equal(call.attempts, 1);
      return moving.transport.node.url.origin === url && call.node === node;
    });
  }
  worker.kill("SIGUSR2");
  await until(() => existsSync("returned"));
  await until(async () => (await moving.sql(calls, blocked))[0].node === (await status()).leader);
  assert.equal(readFileSync("moved", "utf8"), "started");
  await moving.cancel(blocked);
  await until(() => readFileSync("moved", "utf8") === "cancelled");
  worker.kill("SIGTERM");
  assert.deepEqual(await once(worker, "exit"), [0, null]);
});

for (const mode of ["worker", "pool"]) {
  describe(mode, () => {
    let worker;
    before(async () => {
      const pool = `pool = ${JSON.stringify([process.execPath, resolve("steps.js")])}  retries =`;
      await client.register(mode === "pool" ? steps.replaceAll("retries =", pool) : steps);
      if (mode === "worker") worker = startWorker();
    });
    after(() => worker?.kill("SIGKILL"));

    test("many calls", async () => {
      const ns = [...Array(100).keys()];
      const doubles = ns.map((n) => 2 * n);
      assert.deepEqual(await client.run("Doubles", { ns }), doubles);
    });

    test("retries and non-retryable errors", async () => {
      assert.equal(await client.run("RunFlaky"), 2);
      const error = await client.run("RunFatal").catch((error) => error);
      assert.match(error.message, /no . way/);
      const rows = await client.sql("SELECT attempts FROM pi_call WHERE instance = ?1", error.instance);
      assert.deepEqual(rows, [{ attempts: 1 }]);
    });

    test("heartbeats keep a slow call alive", async () => {
      const instance = await client.start("RunSlower");
      assert.equal(await client.wait(instance), `${instance}/1`);
    });

    test("cancellation reaches the function", async () => {
      const marker = resolve(`marker-${mode}`);
      const instance = await client.start("RunBlock", { marker });
      await until(() => existsSync(marker));
      await client.cancel(instance);
      await until(() => readFileSync(marker, "utf8") === "cancelled");
    });

    test("a bad result fails only its own call", async () => {
      const good = await client.start("RunSteady", { ms: 300 });
      const fails = (kind) =>
        assert.rejects(client.run("RunBad", { kind }, { timeoutMs: 60000 * SLOWNESS }), WorkflowError);
      await Promise.all(["nan", "nul", "map", "huge"].map(fails));
      assert.equal(await client.wait(good), `${good}/1`);
    });

    test("a thrown object keeps its content, and a large integer its digits", async () => {
      await assert.rejects(client.run("RunBad", { kind: "object" }), /\{ code: 7 \}/);
      assert.deepEqual(await client.run("RunBad", { kind: "integer" }), [2n ** 70n + 1n]);
    });

    test("files", async () => {
      writeFileSync("in.txt", "abc".repeat(6_000_000));
      const result = await client.run("RunUpper", { file: await client.upload("in.txt") });
      assert.equal((await client.upload("/dev/null")).size, 0);
      assert.equal(result.name, "upper.txt");
      await client.download(result, "out.txt");
      assert.equal(readFileSync("out.txt", "utf8"), "ABC".repeat(6_000_000));
    });
  });
}

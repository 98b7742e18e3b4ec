// Tests of the TypeScript SDK against the cluster that typescript.sh has started. They run in a scratch directory.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, connect } from "node:net";
import { resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, TimeoutError, UnavailableError, Worker, WorkflowError } from "clusterd";

const client = new Client();
const steps = readFileSync("steps.flow", "utf8");
const startWorker = (env) => spawn(process.execPath, ["steps.js"], { stdio: "ignore", env });

async function until(condition) {
  const deadline = Date.now() + 30000;
  while (!(await condition())) {
    assert.ok(Date.now() < deadline);
    await sleep(20);
  }
}

async function collect(iterable) {
  const items = [];
  for await (const item of iterable) items.push(item);
  return items;
}

writeFileSync("exists.sh", '#!/bin/sh\ncat "$1"\n');
await client.register(readFileSync("client.flow", "utf8"), { files: { "exists.sh": "exists.sh" } });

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
  assert.equal(await client.wait(instance, { timeoutMs: 30000 }), `${instance}/1`);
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
    own.transport.open = open;
    const response = await own.transport.open(...args);
    await until(async () => (await client.sql(query, instance)).length > 0);
    worker.stop();
    await sleep(300);
    return response;
  };
  await worker.serve();
  assert.equal(await client.wait(instance, { timeoutMs: 30000 }), "served");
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
    await until(async () => {
      // A busy node can lose the election that a transfer starts.
      if ((await status()).leader !== node)
        await client.transport.write({ method: "POST", path: "/v1/cluster/transfer", body });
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
      const instance = await client.start("RunSlow", { ms: 2600 });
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
      const fails = (kind) => assert.rejects(client.run("RunBad", { kind }, { timeoutMs: 60000 }), WorkflowError);
      await Promise.all(["nan", "nul", "huge"].map(fails));
      assert.equal(await client.wait(good), `${good}/1`);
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

// Requests, streams, links and labels. Each function runs in a TestCluster and in a real node, and must do the same in both.
// test_applications.py has the cases that all SDKs share.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { NonRetryableError, Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";
import { z } from "zod";
import { collect, SLOWNESS, startFunction, until } from "./helpers.js";

const summary = (error) => [error.name, error.reason, error.type, error.details].filter(Boolean);

function createWorker(options) {
  const worker = new Worker(options);

  worker.workflow("Counter", async (ctx, { limit = 100 }) => {
    for (let total = 0, count = 0; count < limit; count++) {
      const request = await ctx.request("add", { schema: z.number() });
      if (request.value === 0) return "dropped";
      if (request.value < 0) request.refuse("negative", { total });
      else request.reply((total = await ctx.run("add", () => total + request.value)));
    }
    return "full";
  });

  worker.workflow("Asker", async (ctx) => {
    const child = ctx.start("Counter", {}, { labels: { role: "child" } });
    const ask = (value) => child.ask("add", value).catch(summary);
    const replies = [await ask(2), await ask(-1), await ask("x")];
    await child.signal("add", 3);
    replies.push(await ask(1), await child.ask("other", 1, { timeoutMs: 20 }).catch(summary));
    const [unseen, unanswered] = [child.ask("other").catch(summary), ask(0)];
    return [...replies, await unanswered, await unseen, await ctx.wait(await child.id())];
  });

  // Each instance takes one request, so the second is redelivered.
  worker.workflow("Keyed", async (ctx) => {
    const [key, start] = [{ key: `counter-${ctx.instance}` }, { workflow: "Counter", args: { limit: 1 } }];
    const replies = await Promise.all([ctx.ask(key, "add", 5, { start }), ctx.ask(key, "add", 7, { start })]);
    await ctx.wait(key);
    await ctx.send(key, "add", 0, { start, redeliver: true });
    return [replies, await ctx.wait(key), await ctx.ask({ key: "nobody" }, "add").catch(summary)];
  });

  worker.workflow("Listener", async (ctx) => [await ctx.signal("note"), await ctx.signal("end")]);

  worker.workflow("Writer", async (ctx) => {
    const stream = ctx.stream("out");
    stream.write("begin");
    const flaky = (call) => {
      call.stream("out").write(`try ${call.attempt}`);
      call.stream("other").write({ n: call.attempt });
      if (call.attempt === 1) throw new Error("again");
    };
    await ctx.run("flaky", flaky, { backoffMs: 1 });
    await ctx.call("Progress");
    ctx.label("stage", "written");
    ctx.label("given", null);
    stream.write("end");
  });
  worker.step("Progress", async (_, call) => call.stream("out").write(await sleep(1, "step")));

  worker.workflow("Late", (ctx) =>
    ctx.start("Listener", {}, { deadlineMs: 30 }).catch((error) => [error.reason, error.message]),
  );
  return worker;
}

/** The same few operations for a TestCluster and for a node. */
const PLACES = {
  "a TestCluster": () => {
    const cluster = new TestCluster(createWorker());
    const start = (...args) => {
      const instance = cluster.start(...args);
      return Object.assign(Object.create(instance), { labelsNow: () => instance.labels });
    };
    return { start, stop() {} };
  },
  ...Object.fromEntries([1000, 0].map((cache) => [`a node, with a cache of ${cache}`, () => inNode(cache)])),
};

async function inNode(cache) {
  const { client, serve, stop } = await startNode();
  await serve(createWorker({ cache }));
  const start = async (...args) => {
    const id = await client.start(...args);
    return {
      result: () => client.wait(id),
      request: (name, value) => client.request(id, name, value),
      stream: (name) => collect(client.stream(id, name)),
      labelsNow: async () => (await client.instance(id)).labels,
    };
  };
  return { start, stop };
}

for (const [name, open] of Object.entries(PLACES)) {
  describe(`in ${name}`, { timeout: 120000 * SLOWNESS }, () => {
    let place;
    before(async () => (place = await open()));
    after(() => place.stop());
    const run = async (...args) => (await place.start(...args)).result();

    test("a request gets a reply, a refusal, or word of the end", async () => {
      const counter = await place.start("Counter");
      assert.deepEqual([await counter.request("add", 2), await counter.request("add", 3)], [2, 5]);
      await assert.rejects(counter.request("add", -1), {
        reason: "refused",
        message: "negative",
        details: { total: 5 },
      });
      await assert.rejects(counter.request("add", "x"), { type: "TypeError", message: /expected number/ });
      await assert.rejects(counter.request("add", 0), { name: "RequestError", reason: "ended", type: "NoReply" });
    });

    test("ctx.signal replies null to a request", async () => {
      assert.equal(await (await place.start("Listener")).request("note", "hello"), null);
    });

    test("a function asks and awaits a child", async () => {
      assert.deepEqual(await run("Asker"), [
        2,
        ["RequestError", "refused", { total: 2 }],
        ["RequestError", "refused", "TypeError"],
        6,
        ["TimeoutError"],
        ["RequestError", "ended", "NoReply"],
        ["RequestError", "ended", "NotReceived"],
        "dropped",
      ]);
    });

    test("a request by key starts an instance, and goes to the next if that one ends", async () => {
      assert.deepEqual(await run("Keyed"), [[5, 7], "dropped", ["StepError", "not_found"]]);
    });

    test("chunks and labels are written once, in order", async (t) => {
      t.mock.method(console, "error", () => {});
      const writer = await place.start("Writer", {}, { labels: { given: "1", kept: "<b>" } });
      await writer.result();
      const chunks = await writer.stream("out");
      assert.deepEqual(
        chunks.map(({ position, ref, attempt, value }) => `${position} ${ref} ${attempt} ${value}`),
        ["1 0 1 begin", "3 1 2 try 2", "4 2 1 step", "5 0 1 end"],
      );
      assert.deepEqual(
        (await writer.stream("other")).map(({ value }) => value.n),
        [2],
      );
      assert.deepEqual(await writer.labelsNow(), { kept: "<b>", stage: "written" });
    });

    test("a deadline cancels a child", async () => {
      const [reason, message] = await run("Late");
      assert.equal(reason, "cancelled");
      assert.match(message, /deadline exceeded/);
    });
  });
}

test("mistakes are refused where they are made", async () => {
  const mistakes = [
    [(ctx) => ctx.label("no spaces", "x"), /name of a label/],
    [(ctx) => ctx.label("n", 7), /must be a string/],
    [(ctx) => ctx.start("Main", {}, { labels: new Map() }), /object of strings/],
    [(ctx) => ctx.stream(""), /name of a stream/],
    [(ctx) => ctx.stream("s").write("x".repeat(1 << 18)), /a chunk has at most/],
    [(ctx) => ctx.run("r", () => ctx.stream("s").write(1)), /cannot be used inside ctx.run/],
    [async (ctx) => ctx.run("r", () => {}, { limitBy: "a" }), /needs rate or concurrency/],
    [(ctx) => ctx.ask(1, "n", null, { start: { workflow: "Main" } }), /named by its key/],
    [(ctx) => ctx.send({ key: "k" }, "n", null, { redeliver: true }), /needs start/],
    [(ctx) => ctx.request("n").then((request) => (request.reply(), request.refuse("no"))), /already has a reply/],
  ];
  for (const [body, message] of mistakes) {
    const instance = startFunction(async (ctx) => body(ctx), { replay: false });
    instance.signal("n");
    await assert.rejects(instance.result(), message);
  }
});

test("a chunk or a name that is too long fails its step without a retry", async () => {
  for (const [name, chunk] of [
    ["s".repeat(129), "x"],
    ["s", "x".repeat(1 << 18)],
  ]) {
    const instance = startFunction((ctx) => ctx.run("write", (call) => call.stream(name).write(chunk)));
    await assert.rejects(instance.result(), /bytes/);
    assert.deepEqual(instance.cluster.attempts, ["write"]);
  }
});

test("in a TestCluster, a cancellation waits for a run unless it is interruptible", async () => {
  for (const interruptible of [false, true]) {
    const instance = startFunction((ctx) => ctx.run("think", () => {}, { interruptible }), { stepMs: () => 1000 });
    instance.cancel({ delayMs: 5 });
    await instance.result().catch(() => {});
    assert.equal(instance.cluster.elapsedMs, interruptible ? 5 : 1000);
  }
});

describe("with a node", { timeout: 120000 * SLOWNESS }, () => {
  const worker = createWorker();
  const seen = { isDown: true };
  let node, client;

  worker.workflow("Flood", (ctx) =>
    ctx.run("flood", (call) => {
      for (let n = 0; n < 5000; n++) call.stream(n % 2 ? "odd" : "even").write(n);
      for (let n = 0; n < 30; n++) call.stream("large").write("é".repeat(100000));
    }),
  );
  worker.workflow("TooManyStreams", (ctx) =>
    ctx.run("open", (call) => {
      for (let n = 0; n <= 100; n++) call.stream(`s${n}`).write(n);
    }),
  );
  worker.workflow("Paid", async (ctx) => {
    ctx.publish("url", await ctx.link("paid", { ttlMs: 60000, key: 7 }));
    return ctx.signal("paid", { key: 7 });
  });
  worker.workflow("Hook", async (_, { request }) => request.body);
  worker.workflow("Fragile", async (ctx) => {
    const first = await ctx.run("first", (call) => call.instance);
    await ctx.run("second", () => (seen.isDown ? Promise.reject(new NonRetryableError("database is down")) : null));
    return first;
  });

  before(async () => {
    ({ client } = node = await startNode());
    await node.serve(worker);
  });
  after(() => node.stop());

  test("a reader resumes after a position, and stops with its signal", async () => {
    const id = await client.start("Flood");
    await client.wait(id);
    const odd = await collect(client.stream(id, "odd", { after: 2 }));
    assert.deepEqual(
      odd.map(({ value }) => value),
      Array.from({ length: 2498 }, (_, n) => 2 * n + 5),
    );
    assert.equal((await collect(client.stream(id, "large"))).length, 30);
    const silent = client.stream(await client.start("Listener"), "out", { signal: AbortSignal.timeout(50) });
    await assert.rejects(collect(silent), { name: "TimeoutError" });
  });

  test("a refused chunk fails its step without a retry", async () => {
    await assert.rejects(client.run("TooManyStreams"), /100 streams/);
  });

  test("links signal, read and start without a token, until they are revoked", async () => {
    const post = (url, body) => fetch(url, { method: "POST", body });
    const id = await client.start("Paid");
    assert.equal((await post(await until(async () => (await client.published(id)).url), '"thanks"')).status, 200);
    assert.equal(await client.wait(id), "thanks");
    const reader = await client.link(id, { ttlMs: 60000 });
    assert.equal((await (await fetch(reader)).json()).result, "thanks");
    await client.revokeLinks({ instance: id });
    assert.equal((await fetch(reader)).status, 401);
    const hook = await client.startLink("Hook");
    assert.equal(await client.wait((await (await post(hook, "raw")).json()).id), "raw");
    await client.revokeLinks({ link: hook });
    assert.equal((await post(hook, "raw")).status, 401);
  });

  test("failed instances are counted by label and error, and forked", async (t) => {
    t.mock.method(console, "error", () => {});
    const ids = [];
    for (const shop of ["a", "a", "b"]) ids.push(await client.start("Fragile", {}, { labels: { shop } }));
    for (const id of ids) await assert.rejects(client.wait(id));
    seen.isDown = false;
    const filter = { labels: { shop: "a" }, error: "is down" };
    assert.equal(await client.count(filter), 2);
    for (const wrong of [{}, { label: "a" }, { workflow: "Fragile", state: undefined }])
      await assert.rejects(client.bulk("delete", wrong), TypeError);
    const progress = [];
    const { done, forks } = await client.bulk("fork", filter, {
      force: true,
      progress: (result) => progress.push(result.done.length),
    });
    assert.deepEqual([done, progress.at(-1)], [ids.slice(0, 2), 2]);
    assert.equal(await client.wait(forks[ids[0]]), forks[ids[0]]);
    assert.deepEqual((await client.bulk("fork", filter)).done, []);
    assert.equal(await client.wait(await client.fork(ids[2], { fromRef: 2 })), ids[2]);
  });

  test("a queue runs as many instances as its limit allows, and a bulk signal reaches them", async () => {
    await client.setQueue("line/*", 2);
    assert.deepEqual(await client.queues(), { "line/*": 2 });
    const ids = [];
    for (let n = 0; n < 3; n++) ids.push(await client.start("Listener", {}, { queue: "line/1" }));
    assert.equal(await client.count({ queue: "line/1", phase: "queued" }), 1);
    for (const name of ["note", "end"])
      await client.bulk("signal", { queue: "line/1" }, { signal: { name, value: name } });
    for (const id of ids) assert.deepEqual(await client.wait(id), ["note", "end"]);
    await client.setQueue("line/*", null);
    assert.deepEqual(await client.queues(), {});
  });

  test("events are selected by type", async () => {
    const instance = await client.start("Counter", { limit: 0 });
    const kinds = (await collect(client.events({ instance, types: ["start"] }))).map(({ kind }) => kind);
    assert.deepEqual(kinds, ["start"]);
  });
});

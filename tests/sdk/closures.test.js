// A run gets the variables and the async context of its call, whenever it starts.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { after, before, describe, mock, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { currentCall, Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { logOf, serving, startFunction, until } from "./helpers.js";

const AGAIN = { backoffMs: 1 };
const failFirst = () => assert.ok(currentCall().attempt > 1);

/** Calls `use` in a run for each number, through a variable that the loop goes on to change. */
const overPages = (count, use) => (ctx) => {
  const runs = [];
  let page = 0;
  while (++page <= count) runs.push(ctx.run("page", async () => use(page), AGAIN));
  return Promise.all(runs);
};

test("a run starts at its call, before the function empties what it reads", async () => {
  const instance = startFunction((ctx) => {
    const lines = ["a"];
    const written = ctx.run("write", () => lines.join());
    lines.length = 0;
    return written;
  });
  assert.deepEqual([await instance.result(), instance.log], ["a", ""]);
});

test("a retry gets the values that the variables had at the call", async () => {
  const instance = startFunction(overPages(3, (page) => (failFirst(), page)));
  assert.deepEqual([await instance.result(), instance.log], [[1, 2, 3], ""]);
});

test("a change that cannot be undone for a retry is reported once", async () => {
  const instance = startFunction(async (ctx) => {
    const order = { id: 7, lines: ["a"], state: "new" };
    let cursor = 1;
    const read = () => cursor;
    const runs = [1, 2].map(() => ctx.run("mutated", () => (failFirst(), order.lines.length), AGAIN));
    runs.push(ctx.run("indirect", () => (failFirst(), read()), AGAIN));
    runs.push(ctx.run("unaffected", () => (failFirst(), order.id), AGAIN));
    runs.push(ctx.run("given", (lines) => (failFirst(), lines.length), { ...AGAIN, args: [order.lines] }));
    order.lines.pop();
    [order.state, cursor] = ["sent", 2];
    await Promise.all(runs);
  });
  await instance.result();
  assert.deepEqual(instance.log.match(/^warning: .* changed/gm), [
    "warning: the run mutated starts after order changed",
    "warning: the run indirect starts after cursor changed",
    "warning: the run given starts after args[0] changed",
  ]);
});

test("a closure that counts its own attempts still works", async () => {
  const body = (ctx) => {
    let tries = 0;
    return ctx.run("count", () => (++tries < 3 ? assert.fail() : tries));
  };
  assert.equal(await startFunction(body).result(), 3);
});

test("a run with args gets exactly these", async () => {
  assert.deepEqual(await startFunction((ctx) => ctx.run("a", (...all) => all, { args: [1, "b"] })).result(), [1, "b"]);
  await assert.rejects(startFunction((ctx) => ctx.run("a", () => 1, { args: 1 })).result(), /must be an array/);
});

describe("in a worker", () => {
  let node, client;
  before(async () => (mock.method(console, "error", () => {}), ({ client } = node = await startNode())));
  after(() => node.stop());

  for (const cache of [1000, 0]) {
    test(`runs that wait for a slot or a retry get their variables, with a cache of ${cache}`, async () => {
      const worker = new Worker({ client, cache, concurrency: 4 });
      const slow = overPages(40, (page) => sleep(1, page));
      const flaky = overPages(3, (page) => (failFirst(), page));
      worker.workflow("Pages", async (ctx) => [await flaky(ctx), await slow(ctx)]);
      worker.workflow("Slots", slow);
      await worker.declare();
      const pages = Array.from({ length: 40 }, (_, index) => index + 1);
      await serving(worker, async () => {
        assert.deepEqual(await client.run("Pages"), [[1, 2, 3], pages]);
        assert.deepEqual(await client.run("Slots"), pages);
      });
    });

    test(`each run sees the context of its own call, with a cache of ${cache}`, async () => {
      const [entered, scoped] = [new AsyncLocalStorage(), new AsyncLocalStorage()];
      const worker = new Worker({ client, cache, concurrency: 1 });
      const seen = () => `${entered.getStore()}/${scoped.getStore()}`;
      const peek = worker.step("Peek", (_, call) => {
        const before = seen();
        entered.enterWith("step");
        call.log("this causes a poll");
        return before;
      });
      worker.workflow("Tenant", async (ctx, { name }) => {
        const before = seen();
        entered.enterWith(name);
        const query = { then: (resolve) => resolve(seen()) }; // As that of an ORM, it begins when it is awaited.
        const runs = scoped.run(name, () => [
          ctx.run("slow", () => sleep(5).then(seen)),
          ctx.run("retried", () => (failFirst(), query), AGAIN),
        ]);
        return [before, ...(await Promise.all(runs)), await ctx.call(peek)];
      });
      await worker.declare();
      const ids = await Promise.all(["a", "b", "c"].map((name) => client.start("Tenant", { name })));
      const none = "undefined/undefined";
      assert.deepEqual(
        await serving(worker, () => Promise.all(ids.map((id) => client.wait(id)))),
        ["a/a", "b/b", "c/c"].map((own) => [none, own, own, none]),
      );
    });
  }

  const changes = {
    AfterAwait(ctx) {
      let page = 1;
      const run = ctx.run("a", async () => {
        await sleep(20);
        return page;
      });
      page = 2;
      return run;
    },
    InALaterTurn(ctx) {
      const rows = [1];
      const run = ctx.run("a", () => sleep(1000).then(() => rows.length));
      return ctx.sleep(1).then(() => (rows.pop(), run));
    },
    Bound(ctx) {
      const rows = [1];
      return [ctx.run("a", ((all) => (failFirst(), all.length)).bind(null, rows), AGAIN), rows.pop()][0];
    },
    Method(ctx) {
      let page = 1;
      const pages = { current: () => page };
      return [ctx.run("a", () => (failFirst(), pages.current()), AGAIN), page++][0];
    },
    Bytes(ctx) {
      const bytes = Buffer.from([1]);
      return [ctx.run("a", () => (failFirst(), bytes[0]), AGAIN), bytes.fill(2)][0];
    },
    Large(ctx) {
      const rows = Array.from({ length: 9000 }, () => ({ n: 1 }));
      return [ctx.run("a", () => (failFirst(), rows[8000].n), AGAIN), rows[8000].n++][0];
    },
    OwnAttempt(ctx) {
      const rows = [1, 2];
      return ctx.run("a", () => [rows.shift(), failFirst()], AGAIN);
    },
  };
  for (const [name, body] of Object.entries(changes)) {
    test(`a change that a run may see is reported: ${name}`, async () => {
      const worker = new Worker({ client });
      worker.workflow(name, body);
      await worker.declare();
      await serving(worker, async () => {
        const id = await client.start(name);
        await client.wait(id);
        await sleep(200);
        assert.match(await logOf(client, id), /warning: the run a .* changed/);
      });
    });
  }

  test("a client that a function uses directly is reported in the instance's log", async () => {
    const worker = new Worker({ client });
    worker.workflow("Direct", async (ctx) => void (client.put("note", "text"), await ctx.sleep(1)));
    await worker.declare();
    await serving(worker, async () => {
      const id = await client.start("Direct");
      await client.wait(id);
      await until(async () => /^warning: the function uses a Client outside ctx.run/.test(await logOf(client, id)));
    });
  });
});

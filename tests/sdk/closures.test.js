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

test("a retry that starts from a replay gets its own objects, as they were at the call", async () => {
  const instance = startFunction(
    async (ctx, { lines }) => {
      let cursor = 1;
      const read = () => cursor;
      const runs = [
        ctx.run("mutated", () => (failFirst(), lines.length), AGAIN),
        ctx.run("indirect", () => (failFirst(), read()), AGAIN),
        ctx.run("given", (all) => (failFirst(), all.length), { ...AGAIN, args: [lines] }),
      ];
      lines.pop();
      cursor = 2;
      return Promise.all(runs);
    },
    { args: { lines: ["a"] } },
  );
  assert.deepEqual(await instance.result(), [1, 1, 1]);
});

test("every attempt starts with the variables of the call, whatever an earlier one has assigned", async () => {
  const seen = [];
  const instance = startFunction((ctx) => {
    let tries = 0;
    return ctx.run("count", () => (seen.push(tries++), failFirst()), AGAIN);
  });
  await instance.result();
  assert.deepEqual(seen, [0, 0]);
});

class Tally {
  total = 0;
}

const CHANGES = {
  rows: () => ((rows) => () => (rows.push(1), failFirst()))([]),
  count: () => ((count) => async () => (await sleep(1), count++, failFirst(), count))(0),
  seen: () => ((seen) => async () => (await null, seen.add(1), failFirst()))(new Set()),
  tally: () => ((tally) => ((add) => () => (add(), failFirst()))(() => tally.total++))(new Tally()),
};
for (const [name, make] of Object.entries(CHANGES)) {
  test(`runs that change a copy get one warning with its name: ${name}`, async () => {
    const instance = startFunction((ctx) => Promise.all([1, 2].map(() => ctx.run("add", make(), AGAIN))));
    await instance.result();
    assert.match(instance.log, new RegExp(`^warning: the run add changed a copy of ${name}, [^\n]*\n$`));
  });
}

test("a late run may change what is really shared, and its function may change the rest", async () => {
  let total = 0;
  const outside = { list: [] };
  const instance = startFunction(async (ctx) => {
    const [runs, { list }] = [[], outside];
    let page;
    for (page = 0; page < 3; page++) {
      runs.push(ctx.run("add", async () => (total++, list.push(page), await sleep(20), total++, failFirst()), AGAIN));
      await null;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30); // The runs end before the replay stops.
    await Promise.all(runs);
  });
  await instance.result();
  assert.deepEqual([total, outside.list.length, instance.log], [12, 6, ""]);
});

test("a late run needs no replay unless a variable has changed", async () => {
  const replaysOf = async (change) => {
    let begun = 0;
    const body = (ctx) => {
      let page = 1;
      begun++;
      const run = ctx.run("late", () => page, { retries: 0 });
      page += change;
      return run;
    };
    assert.equal(await startFunction(body, { replay: false }).result(), 1);
    return begun - 1;
  };
  assert.deepEqual([await replaysOf(0), await replaysOf(1)], [0, 1]);
});

class Hidden {
  #read;
  constructor(read) {
    this.#read = read;
  }
  read() {
    return this.#read();
  }
}

const HOLDERS = {
  "an object": [(read) => ({ inner: [{ read }] }), (held) => held.inner[0].read()],
  "a getter": [(get) => Object.defineProperty({}, "value", { get }), (held) => held.value],
  "a Map": [(read) => new Map([[1, read]]), (held) => held.get(1)()],
  "a function's member": [(read) => Object.assign(Math.abs.bind(), { read }), (held) => held.read()],
  "a prototype": [(read) => Object.create({ read }), (held) => held.read()],
  "a private field": [(read) => new Hidden(read), (held) => held.read()],
  "a proxy": [(get) => new Proxy({}, { get }), (held) => held.value],
  "a long array": [(read) => [...Array(5000).keys(), read], (held) => held.at(-1)()],
};
for (const [name, [wrap, use]] of Object.entries(HOLDERS)) {
  test(`a late run gets the variables of a closure in ${name}`, async () => {
    const task = (ctx, held) => ctx.run("late", () => use(held), { retries: 0 });
    const body = (ctx) => {
      let page = 1;
      const held = wrap(() => page);
      return [task(ctx, held), page++][0];
    };
    assert.equal(await startFunction(body, { replay: false }).result(), 1);
  });
}

test("a late run gets the `this` of its call, also through another closure", async () => {
  class Pager {
    direct(ctx) {
      this.page = 1;
      return [ctx.run("late", () => this.page, { retries: 0 }), this.page++][0];
    }
    indirect(ctx) {
      this.page = 1;
      const read = () => this.page;
      return [ctx.run("late", () => read(), { retries: 0 }), this.page++][0];
    }
  }
  const { direct, indirect } = Pager.prototype;
  for (const method of [direct, indirect])
    assert.equal(await startFunction((ctx) => method.call({}, ctx), { replay: false }).result(), 1);
});

test("a late run may have a variable around it that has no value yet", async () => {
  const body = async (ctx) => {
    const hold = await ctx.run("reserve", () => sleep(1).then(() => "hold"), { retries: 0 });
    return ctx.run("release", () => hold);
  };
  assert.equal(await startFunction(body, { replay: false }).result(), "hold");
});

test("a late run gets objects as they were at the call", async () => {
  const body = (ctx) => {
    const [order, bytes] = [{ lines: [1] }, Buffer.from([1])];
    const lines = ctx.run("a", () => order.lines.length, { retries: 0 });
    const first = ctx.run("b", (all) => all[0], { retries: 0, args: [bytes] });
    order.lines.pop();
    bytes.fill(2);
    return Promise.all([lines, first]);
  };
  assert.deepEqual(await startFunction(body, { replay: false }).result(), [1, 1]);
});

test("a run that a middleware puts off gets the variables of its call", async () => {
  const worker = new Worker({ middleware: [{ step: (_, proceed) => sleep(1).then(proceed) }] });
  assert.deepEqual(await startFunction(overPages(3, Number), { worker }).result(), [1, 2, 3]);
});

test("ctx gives the same in every attempt of a run", async () => {
  const seen = [];
  const instance = startFunction(async (ctx) => {
    const look = () => (seen.push([+ctx.now(), ctx.interrupted, ctx.replaying, ctx.traceparent]), failFirst());
    const run = ctx.run("look", look, { backoffMs: 100, concurrency: 1 });
    await ctx.race([ctx.sleep(10), ctx.run("lost", assert.fail, { backoffMs: 1000 })]);
    ctx.traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
    await run;
  });
  await instance.result();
  assert.deepEqual(seen, Array(2).fill([0, [], false, undefined]));
});

test("a use of ctx that a run may not make is logged, even if the run catches the error", async () => {
  const instance = startFunction((ctx) => ctx.run("catch", () => assert.throws(() => ctx.uuid())));
  await instance.result();
  assert.match(instance.log, /^warning: ctx cannot be used inside ctx.run/);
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

  test("a run that a middleware puts off waits for its call, and then for a replay", async () => {
    const worker = new Worker({ client, middleware: [{ step: (_, proceed) => sleep(1).then(proceed) }] });
    worker.workflow("Delayed", overPages(3, Number));
    await worker.declare();
    assert.deepEqual(await serving(worker, () => client.run("Delayed")), [1, 2, 3]);
  });

  test("runs that wait for a slot and change a copy get one warning", async () => {
    const worker = new Worker({ client, concurrency: 2 });
    worker.workflow("Rows", async (ctx) => {
      const rows = [];
      await Promise.all([...Array(8).keys()].map((n) => ctx.run("fetch", () => sleep(30).then(() => rows.push(n)))));
    });
    await worker.declare();
    await serving(worker, async () => {
      const id = await client.start("Rows");
      await client.wait(id);
      const warnings = async () => (await logOf(client, id)).match(/warning: the run fetch changed a copy of rows,/g);
      await until(warnings);
      assert.equal((await warnings()).length, 1);
    });
  });

  test("a retried run can await an operation of its function", async () => {
    const worker = new Worker({ client });
    worker.workflow("Awaits", (ctx) => {
      const timer = ctx.sleep(500);
      return ctx.run("wait", async () => (failFirst(), await timer, "woke"), AGAIN);
    });
    await worker.declare();
    assert.equal(await serving(worker, () => client.run("Awaits")), "woke");
  });

  test("the time of a replay is not part of an attempt's timeout", async () => {
    const worker = new Worker({ client });
    worker.workflow("SlowReplay", async (ctx) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200);
      await ctx.sleep(1);
      return ctx.run("quick", () => (failFirst(), currentCall().attempt), { ...AGAIN, timeoutMs: 1000 });
    });
    await worker.declare();
    assert.equal(await serving(worker, () => client.run("SlowReplay")), 2);
  });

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

  test("a function that reads through a client gets a warning, and one that writes is blocked", async () => {
    const worker = new Worker({ client });
    worker.workflow("Direct", async (ctx) => void (client.put("note", "text"), await ctx.sleep(1)));
    worker.workflow("Reader", async (ctx) => void (client.sql("SELECT 1"), client.get("note"), await ctx.sleep(1)));
    await worker.declare();
    await serving(worker, async () => {
      const writer = await client.start("Direct");
      const { message } = await until(async () =>
        (await client.waiting(writer)).find(({ reason }) => reason === "mismatch"),
      );
      assert.match(message, /writes through a Client .*closures\.test\.js.*move it into ctx\.run/);
      await client.terminate(writer);
      const reader = await client.start("Reader");
      await client.wait(reader);
      await until(async () => /^warning: the function uses a Client outside ctx.run/.test(await logOf(client, reader)));
      assert.equal(await client.get("note"), undefined);
    });
  });
});

// A signal that a function has not read stays available, and a function can be retried after its bug is fixed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { serving, startFunction, until } from "./helpers.js";

const numbers = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) => (typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] }),
  },
};

test("only a signal that no code has got returns to its queue", async () => {
  const uses = [
    [1, (ctx, wait) => Promise.race([wait, ctx.sleep(1)])],
    [1, (ctx, wait) => Promise.race([wait, ctx.sleep(1).then(() => null)])],
    [1, (ctx, wait) => Promise.any([wait, ctx.sleep(1)])],
    [1, () => {}],
    [1, async (ctx, wait) => (await ctx.sleep(20), ctx.race([ctx.sleep(0), async () => {}]), wait.cancel())],
    [2, (ctx, wait) => Promise.race([wait, ctx.sleep(1000)])],
    [2, (ctx, wait) => void wait.then(() => {})],
    [2, async (ctx, wait) => (await Promise.race([wait, ctx.sleep(1)]), await wait)],
    [2, (ctx, wait) => Promise.all([wait, ctx.sleep(1)])],
  ];
  for (const [expected, use] of uses)
    for (const schema of [undefined, numbers]) {
      const instance = startFunction(async (ctx, { again }) => {
        if (again) return ctx.signal("item");
        await use(ctx, ctx.signal("item", { schema }));
        await ctx.sleep(100);
        await ctx.restart({ again: true });
      });
      for (const value of [1, 2]) instance.signal("item", value, { delayMs: 10 });
      assert.equal(await instance.result(), expected, `${use} ${schema}`);
    }
});

test("a test cluster redelivers a signal, and refuses a key with other arguments", async () => {
  const [worker, items] = [new Worker(), new Set()];
  const cart = worker.workflow("Cart", async (ctx) => void items.add(await ctx.signal("add")));
  const shop = async (ctx) => {
    await Promise.all([0, 1, 2].map((item) => ctx.send({ key: "k" }, "add", item, { start: { workflow: cart } })));
    await ctx.sleep(1);
    await ctx.start(cart, { size: 900 }, { key: "k" });
  };
  await assert.rejects(startFunction(shop, { worker }).result(), /other arguments/);
  assert.deepEqual([...items], [0, 1, 2]);
});

test("a dropped signal is reported, and a retry is refused only after a handler", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  const { client } = node;
  const [worker, done] = [new Worker({ client }), []];
  let isFixed = false;
  worker.workflow("Paid", (ctx) => ctx.signal("paid", { schema: numbers }));
  worker.workflow("Early", async (ctx) => {
    const paid = ctx.signal("paid");
    await ctx.signal("go");
    await ctx.run("book", () => assert.ok(isFixed), { retries: 0 });
    return paid;
  });
  worker.workflow("Order", async (ctx, { kind }) => {
    const step = (name) => ctx.run(name, () => void done.push(`${kind} ${name}`));
    await step("charge");
    const shipping = ctx.run("ship", () => assert.ok(isFixed), { retries: 0 });
    await ctx.sleep(500);
    await step("invoice");
    try {
      await shipping;
    } catch (error) {
      if (kind === "alert") await step("alert").then(() => step("page"));
      throw error;
    }
    await step("thank");
  });
  await worker.register();
  await serving(worker, async () => {
    const [parallel, alert] = await Promise.all(
      ["parallel", "alert"].map((kind) => client.run("Order", { kind }).catch((error) => error.instance)),
    );
    const early = await client.start("Early");
    for (const name of ["paid", "go"]) await client.signal(early, name, 9);
    await assert.rejects(client.wait(early));
    isFixed = true;
    const fork = await client.fork(early);
    await client.signal(fork, "go");
    assert.equal(await client.wait(fork, { timeoutMs: 20_000 }), 9);
    await client.retry(parallel);
    await assert.rejects(client.retry(alert), /retry --force/);
    await client.retry(alert, { force: true });
    await Promise.all([client.wait(parallel), client.wait(alert)]);
    assert.deepEqual([done.length, new Set(done).size], [8, 8]);

    const id = await client.start("Paid");
    for (const value of ["5", 5]) await client.signal(id, "paid", value);
    assert.equal(await client.wait(id), 5);
    await until(async () => (await client.sql("SELECT 1 FROM problem WHERE kind = 'signal_unhandled'")).length);
  });
});

test("a signal is reported if only the unread result of a loser has it", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  const { client } = node;
  const worker = new Worker({ client });
  worker.workflow("Inbox", async (ctx) => {
    const take = (name) => ctx.signal(name).then((value) => ({ value }));
    const [awaited, raced] = [take("awaited"), take("raced")];
    const handled = ctx.signal("handled").then((value) => void ctx.log(value));
    await Promise.race([awaited, raced, handled, take("then"), (async () => await ctx.signal("async"))(), null]);
    await ctx.signal("end");
    return [await awaited, await Promise.any([raced])];
  });
  await worker.register();
  await serving(worker, async () => {
    const id = await client.start("Inbox");
    for (const name of ["awaited", "raced", "handled", "then", "async", "end"]) await client.signal(id, name, 1);
    await client.wait(id);
    const rows = await client.sql("SELECT detail ->> 'name' AS name FROM pi_history WHERE kind = 'signal_unhandled'");
    assert.deepEqual(rows.map(({ name }) => name).sort(), ["async", "then"]);
  });
});

test("an abandoned child is reported, and a retry that would have no effect is refused", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  const { client } = node;
  const worker = new Worker({ client });
  let fixed;
  const mail = worker.workflow("Mail", (ctx) => ctx.signal("never"));
  worker.workflow("Order", async (ctx) => {
    const forgotten = ctx.start(mail);
    ctx.start(mail, {}, { detached: true });
    await Promise.race([ctx.start(mail), (async () => await ctx.start(mail))(), forgotten.id()]);
    ctx.start(mail).cancel();
  });
  worker.workflow("Audit", async (ctx) => {
    const both = async (first, second) => (await ctx.run(first, () => {}), await ctx.run(second, () => {}));
    both("read", 'the "archive"').catch(() => {});
    await Promise.race([both("charge", "ship"), null]);
  });
  worker.workflow("Trip", async (ctx, { throws }) => {
    await ctx.run("book", () => assert.fail(), { retries: 0 }).catch(() => ctx.run("alert", () => {}));
    if (throws) throw new Error("no booking");
    return fixed.result;
  });
  await worker.register();
  await serving(worker, async () => {
    await client.run("Order");
    await client.run("Audit");
    const warnings = "SELECT ref, detail ->> 'message' AS message FROM pi_history WHERE kind = 'child_warning'";
    const reported = await client.sql(`${warnings} ORDER BY seq`);
    // The task that awaits the fourth child has lost, but nothing tells it from other tasks.
    assert.deepEqual(
      reported.map(({ ref }) => ref),
      [1, 4, null],
    );
    assert.match(reported[2].message, /its step the "archive" did not run/);
    const [buggy, throwing] = await Promise.all(
      [false, true].map((throws) => client.run("Trip", { throws }).catch((error) => error.instance)),
    );
    fixed = { result: 1 };
    await assert.rejects(client.retry(throwing), /would fail again.*fork --from 1`/);
    await client.retry(buggy);
    assert.equal(await client.wait(buggy), 1);
  });
});

// The crash test names the step with a hidden fault, and accepts correct workflows.
import assert from "node:assert/strict";
import { test } from "node:test";
import { currentCall, NonRetryableError, Worker } from "clusterd";
import { crashTest } from "clusterd/testing";

let rows, keys;
const reset = () => ([rows, keys] = [[], new Set()]);
const insert = (row) => void rows.push(row);
const removeHold = () => void (rows = rows.filter((row) => row !== "hold"));
function once(row, key = currentCall().idempotencyKey) {
  if (!keys.has(key)) rows.push(row);
  keys.add(key);
  return [row];
}

function run(body, options = {}, args = {}) {
  const worker = new Worker();
  worker.step("Once", ({ row }) => once(row));
  worker.step("Insert", ({ row }) => insert(row));
  worker.workflow("Child", (ctx, { step }) => ctx.call(step, { row: "child" }));
  return crashTest(worker, worker.workflow("Main", body), args, { reset, observe: () => rows, ...options });
}

async function inserts(ctx) {
  await ctx.call("Once", { row: "a" });
  await ctx.call("Insert", { row: "b" });
  await ctx.call("Once", { row: "c" });
}

let random = 0;
const faulty = {
  "repeat:Insert:1": inserts,
  async "repeat:add:3"(ctx) {
    for (let turn = 0; turn < 4; turn++) await ctx.run("add", async () => (turn === 2 ? insert : once)(turn));
  },
  async "repeat:Insert:1 in a detached child"(ctx) {
    ctx.start("Child", { step: "Insert" }, { detached: true, delayMs: 60000 });
    await ctx.sleep(1);
  },
  "repeat:pay:1": (ctx) => ctx.run("pay", (call) => once("a", call.attempt)),
  async "crash:pay:1"(ctx) {
    const key = random++;
    await ctx.run("pay", () => once("a", key), { retries: 0 }); // Other runs get a replay for any retry.
  },
  async "replay:Once:1"(ctx) {
    await ctx.call("Once", { row: "a" });
    rows.push("b");
  },
  async "replay:find:1"(ctx) {
    const found = {};
    await ctx.run("find", () => void (found.name = "ann"));
    await ctx.run("greet", () => once(found.name ?? "nobody"));
  },
  "repeat:create:1": (ctx) =>
    ctx.run("create", () => {
      if (rows.length > 0) throw new NonRetryableError("duplicate");
      insert("a");
    }),
};

for (const [title, body] of Object.entries(faulty)) {
  test(`${title} is named, and can be repeated`, async () => {
    const [fault] = title.split(" ");
    const expected = { name: "CrashTestError", fault, step: fault.split(":")[1], message: RegExp(`only: "${fault}"`) };
    for (const only of [undefined, fault]) await assert.rejects(run(body, { only }), expected);
  });
}

test("a correct workflow passes", async () => {
  async function correct(ctx, { again }) {
    const found = await ctx.call("Once", { row: `${ctx.uuid()} ${+ctx.now()}` });
    found.push("changed by the function");
    const child = ctx.start("Child", { step: "Once" });
    await Promise.all([ctx.run("a", () => once(`${found}`)), ctx.run("b", async () => once("b")), child]);
    await ctx.run("flaky", (call) => (call.attempt < 3 ? assert.fail("try again") : once("flaky")));
    await ctx.run("key", (call) => once(call.idempotencyKey), { retries: 0 });
    await ctx.race([ctx.sleep(5000), ctx.signal("never")]);
    if (again) return ctx.restart({ again: false });
    (await ctx.request("ask")).reply(await ctx.call("Once", { row: await ctx.signal("go") }));
  }
  async function scenario(instance) {
    instance.signal("go", "gone", { delayMs: 3_600_000 });
    assert.deepEqual(await instance.request("ask"), ["gone"]);
  }
  const tried = await run(correct, { scenario, cancel: true, check: () => rows.length <= 13 }, { again: true });
  for (const fault of ["repeat:b:2", "replay:go:1", "replay:Main:2", "crash:flaky:1", "cancel:Child:1"])
    assert.ok(tried.includes(fault), `${fault} is not among ${tried}`);
});

test("cancellations are judged by the condition", async () => {
  async function books(ctx, { mistake }) {
    let held = false;
    try {
      await ctx.call("Once", { row: "hold" });
      held = true;
      await ctx.sleep(60000);
    } catch (error) {
      if (mistake !== "forgets" && (held || mistake !== "needs the result")) await ctx.run("release", removeHold);
      throw error;
    }
    await ctx.run("confirm", () => (rows[0] = "booked"));
  }
  const options = { cancel: true, check: () => !rows.includes("hold") };
  assert.ok((await run(books, options)).includes("interrupt:Once:1"));
  await assert.rejects(run(books, options, { mistake: "forgets" }), /cancelled at the wait after Once: the condition/);
  await assert.rejects(run(books, options, { mistake: "needs the result" }), { fault: "interrupt:Once:1" });
});

test("compensating steps are repeated too", async () => {
  const saga = (refund) => async (ctx) => {
    try {
      await ctx.run("ship", () => assert.fail("no stock"));
    } catch (error) {
      await ctx.run("refund", () => refund("refund"));
      throw error;
    }
  };
  const cancelled = { ends: "cancelled", scenario: (instance) => instance.cancel({ delayMs: 500 }) };
  await assert.rejects(run(saga(insert)), /is failed, but `ends` is "completed".*no stock/);
  await assert.rejects(run(saga(insert), { ends: "failed" }), { fault: "repeat:refund:1" });
  await assert.rejects(run(saga(insert), cancelled), { fault: "repeat:refund:1" });
  assert.ok((await run(saga(once), cancelled)).includes("crash:refund:1"));
});

test("a test that could prove nothing is refused", async () => {
  await assert.rejects(
    run(inserts, { reset: () => (rows ? keys.clear() : reset()) }),
    /two runs without a fault differ/,
  );
  await assert.rejects(run(inserts, { observe() {} }), /observe must return/);
  await assert.rejects(run(inserts, { cancel: true }), /cancel needs/);
  await assert.rejects(run(inserts, { only: "repeat:Missing:1" }), /no fault/);
  await assert.rejects(run(inserts, { check: () => false }), /`check` is false/);
});

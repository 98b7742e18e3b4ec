// Tests of workflow functions in virtual time. Every TestCluster here replays its functions after every event.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { CancelledError, currentCall, NonRetryableError, StepError, TimeoutError, Worker } from "clusterd";
import { NondeterminismError, TestCluster } from "clusterd/testing";
import { z } from "zod";
import { addGenerated, seeded, SIGNALS } from "./generated.js";

const DAY = 86_400_000;

function start(body, options, worker = new Worker()) {
  const workflow = worker.workflow("Main", body);
  const cluster = new TestCluster(worker, { now: 0, ...options });
  return Object.assign(cluster.start(workflow), { cluster });
}

test("generated functions replay identically, lose no signal and repeat no step", async () => {
  const first = Number(process.env.FIRST_SEED ?? 1);
  const outcomes = new Set();
  for (let seed = first; seed < first + Number(process.env.SEEDS ?? 150); seed++) {
    const pick = seeded(`schedule ${seed}`);
    const [worker, ran] = [new Worker(), []];
    addGenerated(worker, (call) => ran.push(call.ref));
    const instance = new TestCluster(worker, { stepMs: () => pick(4) * 10 }).start("Generated", { seed });
    for (let number = 0; number < SIGNALS; number++)
      instance.signal("number", number, { delayMs: pick(8) * 10 + pick(2) });
    if (pick(3) === 0) instance.cancel({ delayMs: pick(6) * 10 });
    // A cancellation that comes while the return waits for a step ends the instance.
    const result = await instance.result().catch((error) => {
      assert.equal(error.state, "cancelled", `seed ${seed}: ${error.stack}`);
      return instance.published.returned;
    });
    assert.deepEqual(result.received, [0, 1, 2, 3], `seed ${seed}`);
    assert.equal(new Set(ran).size, ran.length, `seed ${seed}`);
    outcomes.add(result.outcome.endsWith("Error") ? result.outcome : "value");
  }
  assert.deepEqual([...outcomes].sort(), ["CancelledError", "StepError", "TimeoutError", "value"]);
});

test("timers, retries and timeouts take virtual time", async () => {
  const instance = start(async (ctx) => {
    await ctx.sleep(DAY);
    await ctx.sleepUntil(new Date(3 * DAY));
    const attempt = await ctx.run("flaky", () => (currentCall().attempt < 3 ? assert.fail() : 3));
    await assert.rejects(ctx.signal("never", { timeoutMs: DAY }), TimeoutError);
    return [attempt, +ctx.now()];
  });
  assert.deepEqual(await instance.result(), [3, 4 * DAY + 3000]);
  assert.deepEqual(instance.cluster.attempts, ["flaky", "flaky", "flaky"]);
});

test("steps and runs can be replaced, and a failure keeps its type and stack", async () => {
  const steps = { real: () => "replaced", Remote: () => Promise.reject(new RangeError("outer", { cause: "inner" })) };
  const body = async (ctx) => {
    const error = await ctx.call("Remote").catch((error) => error);
    assert.ok(error instanceof StepError);
    assert.match(error.traceback, /functions\.test\.js.*inner/s);
    return [await ctx.run("real", assert.fail), error.step, error.type, error.message];
  };
  assert.deepEqual(await start(body, { steps }).result(), ["replaced", "Remote", "RangeError", "outer"]);
});

test("a run's result is an exact copy", async () => {
  const made = new Map([["when", new Date(7)]]);
  await start(async (ctx) => {
    const copy = await ctx.run("make", () => made);
    assert.deepEqual(copy, made);
    copy.clear();
    assert.equal(await ctx.run("nothing", () => {}), undefined);
  }).result();
  assert.equal(made.size, 1);
});

test("a wait that loses a race consumes no signal, even one that has reached it", async () => {
  const instance = start(async (ctx) => {
    const first = await ctx.race([ctx.signal("stop"), ctx.signal("item")]);
    return [first, await ctx.signal("item"), await ctx.signal("item")];
  });
  for (const [name, value] of [
    ["stop", "stopped"],
    ["item", 1],
    ["item", 2],
  ])
    instance.signal(name, value, { delayMs: 5 });
  assert.deepEqual(await instance.result(), ["stopped", 1, 2]);
});

test("a race cancels the operations of a losing function, also in nested races", async () => {
  const instance = start(async (ctx) => {
    const seen = [];
    const slow = async () => {
      await ctx.sleep(1);
      await ctx.race([() => ctx.sleep(DAY), ctx.signal("never")]).catch((error) => seen.push(error.name));
    };
    await ctx.race([slow, ctx.sleep(10)]);
    await ctx.sleep(1);
    assert.throws(() => ctx.race([ctx.sleep(1).then()]), /cannot cancel other promises/);
    return seen;
  });
  assert.deepEqual(await instance.result(), ["CancelledError"]);
});

test("cancellation comes once, after the result of a running step", async () => {
  const body = async (ctx) => {
    const hold = await ctx.run("reserve", () => "hold");
    try {
      await ctx.run("never", assert.fail);
    } catch (error) {
      ctx.publish("released", await ctx.run("release", () => [hold, error instanceof CancelledError]));
      throw error;
    }
  };
  const instance = start(body, { stepMs: () => 10 });
  instance.cancel({ delayMs: 5 });
  await assert.rejects(instance.result(), { state: "cancelled" });
  assert.deepEqual(instance.published, { released: ["hold", true] });
  assert.deepEqual(instance.cluster.attempts, ["reserve", "release"]);
});

test("children are signalled, cancelled and queued", async () => {
  const worker = new Worker();
  const echo = worker.workflow("Echo", async (ctx) => [await ctx.signal("say", { key: 1 }), ctx.instance]);
  const nap = worker.workflow("Nap", async (ctx) => (await ctx.sleep(DAY), +ctx.now() / DAY));
  const body = async (ctx) => {
    const [heard, stopped] = [ctx.start(echo), ctx.start(echo)];
    await heard.signal("say", "hello", { key: 1 });
    assert.deepEqual(await heard, ["hello", await heard.id()]);
    stopped.cancel();
    await assert.rejects(stopped, { name: "StepError", reason: "cancelled" });
    return Promise.all([ctx.start(nap, {}, { queue: "q" }), ctx.start(nap, {}, { queue: "q" })]);
  };
  assert.deepEqual(await start(body, {}, worker).result(), [1, 2]);
});

test("drawing one more random value does not change those after the next outcome", async () => {
  const draw = (more) => start(async (ctx) => (more && ctx.random(), await ctx.sleep(1), ctx.uuid())).result();
  assert.equal(await draw(true), await draw(false));
});

test("an AggregateError without a message shows those of its errors", async () => {
  const refused = () => Promise.reject(new AggregateError([new Error("refused"), new Error("unreachable")]));
  await assert.rejects(start((ctx) => ctx.run("connect", refused)).result(), /AggregateError: refused; unreachable/);
});

test("a restart keeps signals, and uses no ref or random value again", async () => {
  const instance = start(async (ctx, { seen = [] }) => {
    if (seen.length === 9) return seen;
    void ctx.signal("unused");
    return ctx.restart({
      seen: [...seen, await ctx.signal("n"), await ctx.run("ref", (call) => call.ref), ctx.uuid()],
    });
  });
  for (const n of ["a", "b", "c"]) instance.signal("n", n);
  const seen = await instance.result();
  assert.deepEqual([seen[0], seen[3], seen[6], new Set(seen).size], ["a", "b", "c", 9]);
  assert.match(seen[2], /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
});

test("schemas validate arguments and signals", async () => {
  const worker = new Worker();
  const schema = z.object({ at: z.coerce.date(), n: z.number().default(2) });
  const step = worker.step("Year", ({ at, n }) => at.getUTCFullYear() + n, { schema });
  const body = async (ctx, args) => {
    await assert.rejects(ctx.call(step, { at: 0, n: "x" }), { message: /invalid arguments: n: / });
    assert.equal(await ctx.signal("flag", { schema: z.boolean() }), true);
    const started = ctx.now();
    const late = ctx.signal("late", { schema: z.boolean(), timeoutMs: 5000 });
    await assert.rejects(late, /did not arrive/);
    assert.equal(ctx.now() - started, 5000);
    assert.equal(await ctx.race([ctx.signal("lost", { schema: z.boolean() }), ctx.sleep(1)]), undefined);
    assert.equal(await ctx.signal("lost"), "kept");
    return ctx.call(step, args);
  };
  worker.workflow("Main", body, { schema });
  const cluster = new TestCluster(worker);
  const instance = cluster.start("Main", { at: new Date(0) });
  instance.signal("flag", "yes");
  instance.signal("flag", true);
  await cluster.advance(2000);
  instance.signal("late", "no");
  await cluster.advance(4000);
  instance.signal("lost", "kept");
  assert.equal(await instance.result(), 1972);
  assert.match(instance.log, /ignored a signal: invalid signal flag/);
  assert.deepEqual(cluster.attempts, ["Year", "Year"]);
  await assert.rejects(cluster.run("Main", { at: "never" }), /TypeError: invalid arguments: at: /);
});

test("a replay exposes nondeterminism, with the source line", async () => {
  let runs = 0;
  const message =
    /operation 1 of Main \(ref 1\) is run "a" in the journal, but the code issues sleep at .*functions\.test\.js:\d+/;
  await assert.rejects(start(async (ctx) => (runs++ < 2 ? ctx.run("a", () => 1) : ctx.sleep(1))).result(), { message });
  await assert.rejects(start(async () => Math.random()).result(), NondeterminismError);
});

test("a rejection that is awaited much later, or never, does not end the process", async () => {
  const instance = start(async (ctx) => {
    const fail = async () => ctx.run("fail", () => Promise.reject(new NonRetryableError("early")));
    const [late] = [fail(), fail(), Promise.reject(new Error("never awaited"))];
    await ctx.sleep(10);
    await ctx.run("wait", () => sleep(5));
    ctx.publish("caught", await late.catch((error) => error.message));
  });
  await assert.rejects(instance.result(), { type: "StepError" });
  assert.deepEqual(instance.published, { caught: "early" });
});

test("mistakes get clear errors", async (t) => {
  t.mock.method(console, "error", () => {});
  const mistakes = [
    [() => sleep(1), /not durable/],
    [async (ctx) => (await ctx.sleep(1), await sleep(1)), /not durable/],
    [
      (ctx) => Promise.all([sleep(1).then(() => ctx.sleep(1)), ctx.run("slow", () => sleep(30))]),
      /not durable.*continued at .*functions\.test/,
    ],
    [(ctx) => ctx.run("outer", async () => (await null, ctx.uuid())), /cannot be used inside ctx\.run/],
    [async () => ({ users: new WeakMap() }), /result at \.users is an instance of WeakMap/],
    [
      (ctx) => ctx.run("url", () => new URL("http://localhost")),
      /url failed: TypeError: the result is an instance of URL/,
    ],
    [(ctx) => ctx.run("huge", () => "x".repeat(65 << 20)), /the limit is 64 MiB/],
    [
      (ctx) => ctx.run("slow", ({ signal }) => sleep(DAY, 0, { signal }), { timeoutMs: 5, retries: 0 }),
      /longer than 5 ms/,
    ],
    [(ctx) => ctx.run("called", 5), /needs a function/],
    [(ctx) => ctx.signal("s", { timeout: 5 }), /has no option timeout; it has key, timeoutMs/],
    [(ctx) => ctx.sleep("1s"), /ms must be a finite number/],
    [(ctx) => ctx.sleep(), /ms must be a finite number/],
    [(ctx) => ctx.call("Step", [1]), /must be an object/],
    [(ctx) => ctx.call("Missing"), /there is no step Missing/],
    [(ctx) => ctx.signal("never"), /waits for a signal that nothing will send/],
    [() => Promise.reject({ code: 7 }), /\{ code: 7 \}/],
  ];
  for (const [body, message] of mistakes) await assert.rejects(start(body, { replay: false }).result(), { message });
});

// A worker that was written for release 0.3. It is the counterpart of functions.py, which explains the design.
// released/0.3 has journals of these functions, so their operations must never change.
import { setTimeout as delay } from "node:timers/promises";
import { inspect } from "node:util";
import { CancelledError, NonRetryableError, StepError, TimeoutError, Worker } from "clusterd";

const WORKER = process.argv[2];
const CENTURY = 36500 * 86_400_000;
const NOON = new Date("2020-02-29T12:00:00.123Z");
const worker = new Worker();

const VALUES = {
  plain: { z: [true, null, -0.1, 1e300, 2 ** 60], a: 'grüße "😀"\n' },
  undefined: undefined,
  "undefined in an array": [undefined, 1],
  numbers: [NaN, Infinity, -Infinity, -0],
  bigints: [1n, -(2n ** 70n) - 1n],
  date: NOON,
  "invalid date": new Date(NaN),
  map: new Map([
    [{ id: 1 }, new Set([2n, NOON])],
    ["a", new Map()],
  ]),
  buffer: Buffer.from([0, 1, 255]),
  bytes: new Uint8Array([0, 1, 255]),
  "text that JSON lacks": ["a\0b", "\ud800"],
  "tag as a key": { $date: "not a date" },
  "NUL in a key": { "a\0": 1 },
};

const number = {
  "~standard": {
    version: 1,
    validate: (value) => (typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] }),
  },
};

const show = (value) => inspect(value, { depth: null, breakLength: Infinity, maxStringLength: null });
const differences = (name, got, expected) =>
  show(got) === show(expected) ? [] : [`${name} is ${show(got)} instead of ${show(expected)}`];

/** Waits for the second worker, and fails unless its replay has `seen` exactly what the first worker saw. */
async function handover(ctx, seen = null) {
  const text = JSON.stringify(seen);
  const recorded = await ctx.run("witness", () => `${WORKER} ${text}`);
  await ctx.signal("go");
  if (recorded !== `first ${text}`)
    throw new NonRetryableError(`the journal has ${recorded}, but the replay has ${text}`);
}

function fail(error) {
  throw error;
}

async function blockFirstWorker() {
  while (WORKER === "first") await delay(1000);
  return WORKER;
}

const echo = worker.step("JsEcho", (args) => args, {
  retries: 1,
  rate: "1000/s",
  concurrency: 50,
  timeoutMs: CENTURY / 10,
});
const refuse = worker.step("JsRefuse", () => fail(new RangeError("no such key")), { retries: 1, backoffMs: 10 });
const block = worker.step("JsBlock", blockFirstWorker, { retries: 100, backoffMs: 10, timeoutMs: CENTURY / 10 });

worker.workflow("JsValues", async (ctx, args) => {
  const found = differences("the arguments", args, {
    order: { item: "tea" },
    customer: { fullName: "Ada" },
    day: "2020-02-29",
  });
  const names = Object.keys(VALUES);
  const got = await Promise.all(names.map((name) => ctx.run(name, () => VALUES[name])));
  found.push(...names.flatMap((name, index) => differences(name, got[index], VALUES[name])));
  const sent = { large: 2n ** 70n + 1n, small: 1n, date: NOON, absent: undefined };
  const call = async (name) => {
    const got = await ctx.call(echo, sent);
    const hasTypes = got.date instanceof Date; // The SDK and the cluster are those of 0.11 or later.
    return differences(name, got, {
      large: sent.large,
      small: hasTypes ? 1n : 1,
      date: hasTypes ? NOON : NOON.toJSON(),
    });
  };
  found.push(...(await call("a call")));
  found.push(...differences("a signal", await ctx.signal("order"), { item: "rye", color: "blue" }));
  await handover(ctx);
  return [...found, ...(await call("a later call"))];
});

worker.workflow("JsOperations", async (ctx) => {
  const drawn = [ctx.random(), ctx.uuid(), ctx.now()];
  const results = [ctx.changed("a change"), await ctx.call("Double", { n: 2 })];
  results.push(await ctx.run("flaky", (call) => (call.attempt > 1 ? 2 : fail(new Error("again"))), { backoffMs: 10 }));
  await ctx.sleep(1);
  await ctx.sleepUntil(NOON);
  results.push(await ctx.signal("number", { key: { id: 1 }, schema: number }));
  results.push(
    await ctx.signal("never", { timeoutMs: 1 }).catch((error) => error instanceof TimeoutError && "timeout"),
  );
  results.push(await ctx.race([ctx.signal("never too"), () => ctx.sleep(1).then(() => "timeout")]));
  const loser = async () => {
    try {
      await ctx.sleep(CENTURY);
    } finally {
      drawn.push(await ctx.run("lost", () => "lost"));
    }
  };
  results.push(await ctx.race([loser, ctx.run("winner", () => "won")]));

  const branch = async (name) => {
    for (const turn of [0, 1]) {
      drawn.push([await ctx.run(`${name} ${turn}`, () => name), ctx.random(), ctx.now()]);
      await ctx.sleep(turn);
    }
  };
  await Promise.all(["a", "b", "c"].map(branch));
  drawn.push(await Promise.race([0, 1, 2].map((n) => ctx.call("Double", { n }))));
  ctx.sleep(CENTURY).cancel();
  ctx.publish("progress", { at: "2020-02-29" });
  let fired = false;
  const keyed = ctx.signal("keyed", { key: { b: 1, a: 2 } });
  ctx.sleep(CENTURY).then(
    () => (fired = true),
    () => {},
  );
  await handover(ctx, drawn);
  return [...results, fired, ctx.changed("a change"), await keyed];
});

const broken = worker.workflow("JsBroken", async () => fail(new TypeError("broken child")));

worker.workflow("JsErrors", async (ctx) => {
  class ValueError extends Error {}
  const caught = [];
  for (const attempt of [
    () => ctx.run("exhausted", () => fail(new ValueError("bad value")), { retries: 1, backoffMs: 10 }),
    () => ctx.run("final", () => fail(new NonRetryableError("declined"))),
    () => ctx.run("slow", () => delay(1000), { timeoutMs: 10, retries: 0 }),
    () => ctx.call(refuse),
    () => ctx.call("Refuse"),
    () => ctx.call("Missing"),
    () => ctx.start(broken),
  ]) {
    await attempt().catch((error) => (error instanceof StepError ? caught.push(error) : fail(error)));
  }
  await handover(
    ctx,
    caught.map((each) => [each.step, each.reason, each.type, each.message, each.traceback, each.summary]),
  );
  return [
    ...caught.map((each) => `${each.step} ${each.reason}`),
    ...caught.slice(0, 2).map((each) => `${each.type}: ${each.message}`),
  ];
});

worker.workflow("JsSignals", async (ctx, { items }) => {
  if (!items) return ctx.restart({ items: [await ctx.signal("item")] });
  const taken = ctx.signal("late");
  const all = [...items, await ctx.signal("item")];
  await handover(ctx, all);
  for (let count = 0; count < 3; count++) all.push(await ctx.signal("item"));
  return [...all, await taken];
});

const child = worker.workflow("JsChild", async (ctx, { n }) => n + (await ctx.signal("add")));

worker.workflow("JsParent", async (ctx) => {
  const queue = `children of ${ctx.instance}`;
  const [finished, stopped] = [10, 20].map((n) => ctx.start(child, { n }));
  const running = ctx.start(child, { n: 40 }, { queue, priority: 5 });
  const queued = ctx.start(child, { n: 50 }, { queue });
  const detached = ctx.start(child, { n: 60 }, { key: `child of ${ctx.instance}`, detached: true });
  const delayed = ctx.start(child, { n: 70 }, { delayMs: CENTURY });
  await finished.signal("add", 1);
  await queued.signal("add", 5);
  const results = [await finished, await ctx.start("Completed", { n: 1 })];
  stopped.cancel();
  results.push(await stopped.catch((error) => error.reason));
  await handover(ctx, [await running.id(), await delayed.id()]);
  await running.signal("add", 4);
  await detached.signal("add", 6);
  return [...results, await running, await queued, await detached];
});

worker.workflow("JsCancelled", async (ctx) => {
  const undone = [];
  const branch = async (name, operation) => {
    try {
      await operation;
    } finally {
      undone.push(await ctx.run(`undo ${name}`, () => name));
    }
  };
  const [{ reason }] = await Promise.allSettled([
    branch("timer", ctx.sleep(CENTURY)),
    branch("child", ctx.start(child, { n: 0 })),
    branch("signal", ctx.signal("cancel me")),
  ]);
  if (reason instanceof CancelledError) {
    const recorded = await ctx.run("witness", () => undone);
    await ctx.signal("go");
    ctx.publish("undone", `${recorded}` === `${undone}` ? undone.sort() : [recorded, undone]);
  }
  throw reason;
});

worker.workflow("JsFailed", async (ctx, { compensate }) => {
  const before = await ctx.run("before", () => WORKER);
  try {
    return [before, await ctx.run("repaired", () => (WORKER === "second" ? WORKER : fail(Error())), { retries: 0 })];
  } catch (error) {
    if (compensate) await ctx.run("compensate", () => null);
    throw error;
  }
});

worker.workflow("JsInterrupted", (ctx) =>
  Promise.all([
    ctx.run("block", blockFirstWorker, { retries: 100, backoffMs: 10, timeoutMs: CENTURY / 10 }),
    ctx.call(block),
  ]),
);

await worker.run();

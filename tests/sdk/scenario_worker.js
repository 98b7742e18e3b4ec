// The TypeScript worker for test_scenarios.py. scenario_worker.py has the same workflows, with the same results.
//
// SCENARIO_CACHE is the size of the worker's cache. Every step appends "INSTANCE REF LABEL" to the file SCENARIO_EFFECTS
// and then takes 20 ms, so that a kill can find it running.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { currentCall, NonRetryableError, StepError, TimeoutError, Worker } from "clusterd";

const worker = new Worker({ cache: Number(process.env.SCENARIO_CACHE) });
const persistent = { retries: 20, backoffMs: 10 };
const range = (n) => [...Array(n).keys()];

function effect(label, result) {
  const call = currentCall();
  appendFileSync(process.env.SCENARIO_EFFECTS, `${call.instance} ${call.ref} ${label}\n`);
  return sleep(20, result);
}

const step = (ctx, label, result) => ctx.run(label, () => effect(label, result), persistent);

const square = worker.step("Square", ({ n }) => effect(`square-${n}`, n * n), persistent);

const chain = worker.workflow("Chain", async (ctx, { n }) => {
  let total = 0;
  for (const i of range(n)) {
    total += await step(ctx, `add-${i}`, total + i);
    ctx.publish("done", i + 1);
  }
  await ctx.sleep(50);
  return total;
});

worker.workflow("Fan", async (ctx, { n }) => {
  const squares = await Promise.all(range(n).map((i) => ctx.call(square, { n: i })));
  return [squares, await Promise.all(range(n).map((i) => ctx.start(chain, { n: i })))];
});

worker.workflow("Stable", async (ctx) => {
  const order = [];
  const branch = async (name) => {
    for (const i of range(3)) order.push(await step(ctx, `${name}-${i}`, `${name}${i}`));
  };
  await Promise.all(["a", "b", "c"].map(branch));
  const seen = `${order} ${+ctx.now()} ${ctx.random()} ${ctx.uuid()}`;
  const recorded = await step(ctx, "record", seen);
  await ctx.signal("go");
  return [recorded === seen, order.sort()];
});

worker.workflow("Approval", async (ctx) => {
  const early = await ctx.signal("answer", { timeoutMs: 50 }).catch((error) => {
    if (error instanceof TimeoutError) return "timeout";
    throw error;
  });
  await ctx.race([ctx.signal("answer"), ctx.sleep(50)]);
  await step(ctx, "ask", null);
  ctx.publish("ready", true);
  return [early, await ctx.signal("answer"), await ctx.signal("answer")];
});

worker.workflow("Saga", async (ctx) => {
  const decline = async () => {
    throw new NonRetryableError(await effect("charge", "declined"));
  };
  const hold = await step(ctx, "reserve", "hold-1");
  try {
    return await ctx.run("charge", decline, persistent);
  } catch (error) {
    if (!(error instanceof StepError)) throw error;
    return [error.message, await step(ctx, "release", `released ${hold}`)];
  }
});

worker.workflow("Cancelled", async (ctx) => {
  const hold = await step(ctx, "reserve", "hold-2");
  try {
    ctx.publish("ready", true);
    await ctx.signal("never");
  } finally {
    ctx.publish("released", await step(ctx, "release", hold));
  }
});

worker.workflow("Rounds", async (ctx, { left, total }) => {
  if (left === 0) return total;
  total += await step(ctx, `round-${left}`, await ctx.signal("add"));
  return ctx.restart({ left: left - 1, total });
});

await worker.run();

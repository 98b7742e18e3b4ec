// The TypeScript worker for test_scenarios.py, test_applications.py and test_generated.py.
// scenario_worker.py has the same workflows.
import { NonRetryableError, StepError, TimeoutError } from "clusterd";
import { programs as applications } from "./scenario_applications.js";
import "./scenario_careless.js";
import "./scenario_generated.js";
import "./scenario_promises.js";
import "./scenario_values.js";
import { programs } from "./scenario_programs.js";
import { emitting } from "./scenario_rules.js";
import { effect, persistent, range, step, worker } from "./scenario_steps.js";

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

if (process.argv[2])
  console.log(JSON.stringify(await { ...programs, ...applications, Emitting: emitting }[process.argv[2]]()));
else await worker.run();

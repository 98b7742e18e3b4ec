// The scenarios of flow control, failure handlers and events. See scenario_rules.py.
import { Client, StepError, TimeoutError } from "clusterd";
import { caught, range, step, worker } from "./scenario_steps.js";

const mourn = worker.workflow("Mourn", async (ctx, { workflow, args }) =>
  ctx.send(args.parent, "mourned", await step(ctx, "mourn", workflow)),
);
const doom = () => {
  throw new Error("doomed");
};
worker.workflow("Doomed", async (ctx) => doom(await step(ctx, "doom", "doomed")), { onFailure: mourn });
worker.task("DoomedTask", doom, { onFailure: mourn, retries: 0 });

worker.workflow("Handled", async (ctx) => {
  for (const failing of ["Doomed", "DoomedTask"]) await caught(ctx.start(failing, { parent: ctx.instance }), StepError);
  const mourned = [await ctx.signal("mourned"), await ctx.signal("mourned")];
  const third = await caught(ctx.signal("mourned", { timeoutMs: 50 }), TimeoutError);
  return [...mourned, ...(third instanceof TimeoutError ? [] : [third])].sort();
});

const turn = async (ctx, { tenant, n }) => ctx.send(tenant, "turn", await step(ctx, "turn", n));
const serial = worker.workflow("Serial", turn, { limitBy: "tenant", concurrency: 1, rate: "100/s" });
const echo = async (ctx, { n }) => n;
const waitIfFirst = async (ctx, { n }) => (n === 1 ? ctx.signal("never") : n);
const merging = [
  worker.workflow("Skipping", echo, { limitBy: "tenant", whenBusy: "skip" }),
  worker.workflow("Replacing", waitIfFirst, { limitBy: "tenant", whenBusy: "replace" }),
  worker.workflow("Debouncing", echo, { limitBy: "tenant", debounceMs: 20 }),
];

worker.workflow("Flowing", async (ctx) => {
  const tenant = ctx.instance;
  await Promise.all(range(3).map((n) => ctx.start(serial, { tenant, n }, { priority: n })));
  const outcomes = [[await ctx.signal("turn"), await ctx.signal("turn"), await ctx.signal("turn")]];
  for (const workflow of merging) {
    const ends = await Promise.allSettled([1, 2].map((n) => ctx.start(workflow, { tenant, n })));
    outcomes.push(ends.map((end) => end.value ?? end.reason.reason));
  }
  const keyed = [1, 2].map((n) => ctx.start("Chain", { n }, { key: `limited-${tenant}`, debounceMs: 20 }));
  return [...outcomes, await Promise.all(keyed)];
});

const validate = (value) => (value.count.n < 0 ? { issues: [{ message: "negative" }] } : { value });
const counted = {
  limitBy: "tenant",
  schema: { "~standard": { version: 1, vendor: "test", validate } },
};
const counting = async (ctx, { count }) => count.n;
worker.workflow("CountQuietly", counting, { ...counted, debounceMs: 20 });
worker.workflow("CountAnew", counting, { ...counted, whenBusy: "replace" });

worker.workflow("Rejecting", async (ctx) => {
  const outcomes = [];
  for (const name of ["CountQuietly", "CountAnew"]) {
    const ends = await Promise.allSettled(
      [1, -1, -2].map((n) => ctx.start(name, { tenant: ctx.instance, count: { n } })),
    );
    outcomes.push(ends.map((end) => end.value ?? end.reason.reason));
  }
  return outcomes;
});

const ship = async (ctx, { event, key, value }) => {
  await ctx.emit("order.shipped", await step(ctx, "ship", [event, value.at.getUTCFullYear()]), { key });
};
worker.workflow("Ship", ship, { on: "order.paid" });

worker.workflow("Announced", async (ctx) => {
  const key = ctx.instance;
  const waits = range(2).map(() => ctx.event("order.paid", { key }));
  const [other, shipped] = [ctx.event("order.paid", { key: "other" }), ctx.event("order.shipped", { key })];
  const { started, woken } = await ctx.emit("order.paid", { at: new Date("2030-06-01") }, { key });
  const years = (await Promise.all(waits)).map(({ at }) => at.getUTCFullYear());
  return [started, woken, years, await ctx.race([shipped, other])];
});

worker.workflow("Looping", async (ctx) => {
  const key = ctx.instance;
  const first = ctx.event("tick", { key });
  const counts = await Promise.all(range(5).map((n) => ctx.emit("tick", n, { key })));
  const ticks = [await step(ctx, "tick", await first)];
  while (ticks.length < 4) ticks.push(await ctx.event("tick", { key }));
  return [counts.slice(0, 4).map(({ woken }) => woken), ticks];
});

worker.workflow("Batched", async (ctx) => {
  const send = (year) => ctx.send(ctx.instance, "date", new Date(`${year}-06-01`));
  const take = async (max, withinMs) => {
    const years = (await ctx.signals("date", { max, withinMs })).map((date) => date.getUTCFullYear());
    return step(ctx, "batch", years);
  };
  await Promise.all(range(5).map((n) => send(2030 + n)));
  const batches = [await take(2), await take(2), await take(2, 10), await take(2, 10)];
  await send(2035);
  await ctx.race([ctx.signals("date", { max: 2 }), ctx.sleep(10)]);
  return [batches, await take(1)];
});

export async function emitting() {
  const emit = () => new Client().emit("nobody.listens", 1, { key: "a", idempotencyKey: "emitting" });
  return [await emit(), await emit()];
}

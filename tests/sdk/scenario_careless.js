// The workflows of test_accepted.py, which says what each action does. scenario_careless.py has the same ones.
import { setTimeout as sleep } from "node:timers/promises";
import { CancelledError, NonRetryableError, StepError, TimeoutError } from "clusterd";
import { z } from "zod";
import { caught, effect, persistent, worker } from "./scenario_steps.js";

async function work(label, fails) {
  await sleep(30);
  if (fails) throw new NonRetryableError(label);
  await effect(label);
}

worker.workflow("Errand", async (_, { label, fails }) => {
  if (fails) throw new Error(label);
});

worker.workflow("Sink", async (ctx) => {
  const items = [await ctx.signal("item")];
  await caught(
    ctx.signal("item", { timeoutMs: 20 }).then((item) => items.push(item)),
    TimeoutError,
  );
  await ctx.run("save", () => sleep(30), persistent);
  return items;
});

/** The array keeps the caller from awaiting the operation. */
async function begin(ctx, { kind, label, fails, sink, checks }) {
  if (kind === "step") return [ctx.run(label, () => work(label, fails), persistent)];
  if (kind === "child") return [ctx.start("Errand", { label, fails })];
  if (kind === "detached")
    return [ctx.start(fails ? "Missing" : "Errand", { label, fails: false }, { detached: true })];
  if (kind === "keyed") {
    await ctx.start("Errand", { label, fails: false }, { key: label });
    return [ctx.start("Errand", { label, fails }, { key: label, detached: true })];
  }
  if (kind === "send")
    return [ctx.send({ key: fails ? label : sink }, "item", label, fails ? {} : { start: { workflow: "Sink" } })];
  return [ctx.signal("item", { timeoutMs: 100, schema: checks ? z.string() : undefined })];
}

worker.workflow("Careless", async (ctx, { rounds: [actions, ...rounds], received }) => {
  async function read(operation) {
    const item = await caught(operation, TimeoutError);
    if (item !== undefined && item !== null && !(item instanceof TimeoutError)) received.push(item);
  }
  for (const action of actions) {
    const { kind, use } = action;
    const [operation] = await begin(ctx, action);
    if (use === "await" || use === "race")
      await caught(read(use === "await" ? operation : ctx.race([operation, ctx.sleep(10)])), StepError);
    else if (use === "task" && kind === "step" && rounds.length === 0)
      void operation.then(() => ctx.run("next", () => work(`${action.label}/next`, false), persistent));
    else if (use === "task") void caught(read(operation), CancelledError);
    else if (use === "cancel") {
      await ctx.sleep(20);
      operation.cancel();
    }
    if (kind === "child" && (use === "forget" || use === "task")) {
      await caught(ctx.wait(await operation.id()), StepError);
      await ctx.sleep(1);
    }
  }
  return rounds.length > 0 ? ctx.restart({ rounds, received }) : received;
});

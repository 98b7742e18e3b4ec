// Workflows for what the manual promises about order, errors, closures, bad functions and cancellation.
// test_scenarios.py says what each must do.
import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, NonRetryableError, StepError } from "clusterd";
import { z } from "zod";
import { caught, effect, step, worker } from "./scenario_steps.js";

const tenant = new AsyncLocalStorage();

/** Runs until the test creates a file. */
async function hold(label) {
  await effect(`${label}-began`);
  while (!existsSync(`${process.env.SCENARIO_EFFECTS}.go`)) await sleep(20);
  await effect(`${label}-ended`);
}

const cart = worker.workflow("Cart", async (ctx) => {
  const items = [];
  for (;;) {
    ctx.publish("items", items);
    const item = await ctx.race([ctx.signal("checkout"), ctx.signal("add")]);
    if (item === null) return (ctx.log("items:", items.length), items);
    items.push(item);
  }
});

worker.workflow("Family", async (ctx) => {
  const [child, other] = [ctx.start(cart), ctx.start(cart)];
  await child.signal("add", "tea");
  await ctx.send(await child.id(), "checkout");
  await other.stop();
  ctx.signal("never").cancel();
  await ctx.sleepUntil(+ctx.now() + 10);
  const own = await ctx.run("own", (call) => [call.instance, call.attempt]);
  const { reason } = await caught(other, StepError);
  return [await child, reason, ctx.changed("new"), own[0] === ctx.instance && own[1] === 1];
});

const capitalize = worker.step("Capitalize", async ({ file }, call) => {
  call.log("in", call.process);
  const path = join(await call.directory(), "loud");
  writeFileSync(path, readFileSync(await call.inputFile(file), "utf8").toUpperCase());
  return call.outputFile(path);
});

worker.workflow("Shout", (ctx, args) => ctx.call(capitalize, args));

function decline() {
  throw new NonRetryableError("declined", { details: { code: 51 }, cause: new TypeError("no funds") });
}

worker.step("Decline", () => decline());
worker.workflow("Failing", async () => decline());

worker.workflow("Details", async (ctx) => {
  const operations = [ctx.run("Decline", decline), ctx.call("Decline"), ctx.start("Failing")];
  return (await Promise.all(operations.map((one) => caught(one, StepError)))).map((error) => {
    const cause = error.causedBy.message === "no funds" && error.traceback.includes("no funds");
    return [error.step, error.type, error.message, error.details, cause];
  });
});

const Order = z.object({ id: z.string().default(() => randomUUID()) });

async function defaults(ctx, { order }) {
  const ids = `${order.id} ${(await ctx.signal("order", { schema: Order })).id}`;
  const recorded = await step(ctx, "record", ids);
  ctx.publish("ready", true);
  await ctx.signal("go");
  return recorded === ids;
}

worker.workflow("Defaults", defaults, { schema: z.object({ order: Order }) });

worker.workflow("Closures", (ctx, { name }) =>
  tenant.run(name, async () => {
    const users = ["ann", "bob", "cy"];
    const closed = users.map((user) => ctx.run("mail", () => `${tenant.getStore()}:${user}`));
    const passed = users.map((user) => ctx.run("mail", (one) => one.toUpperCase(), { args: [user] }));
    return [await Promise.all(closed), await Promise.all(passed)];
  }),
);

worker.workflow("Background", async (ctx) => {
  void ctx.sleep(0).then(() => Promise.reject(new TypeError("the handler is broken")));
  await ctx.signal("go");
});

worker.workflow("Innocent", async (ctx) => {
  await ctx.run("hold", () => hold("hold"), { retries: 0 });
  return "unharmed";
});

worker.workflow("Talks", (ctx) =>
  ctx.run("talk", async (call) => {
    await effect("talk");
    call.log("first line");
    await hold("hold");
    call.log("second line");
  }),
);

worker.workflow("Crashes", (ctx) =>
  ctx.run("crash", () => (effect("crash"), process.kill(process.pid, "SIGKILL")), { retries: 0 }),
);

worker.workflow("AwaitsClient", async (ctx) => {
  await new Client().workers();
  await ctx.sleep(0);
});

worker.workflow("Spins", async () => {
  for (;;);
});

worker.workflow("Overruns", async (ctx) => {
  const overrun = ctx.run("overrun", () => sleep(600_000), { timeoutMs: 50, retries: 0 });
  return (await caught(overrun, StepError)).reason;
});

async function reserve(_, call) {
  await Promise.all([once(call.signal, "abort"), effect("reserve-began")]);
  await hold("undo");
}

worker.step("Reserve", reserve, { retries: 0 });

worker.workflow("Booking", async (ctx, { how }) => {
  const refuse = async () => Promise.reject(new Error(await effect("reserve-began")));
  try {
    if (how === "call") await ctx.call("Reserve");
    else if (how === "run") await ctx.run("Reserve", () => hold("reserve"), { retries: 0 });
    else await ctx.run("Reserve", refuse, { retries: 100, backoffMs: 10000, backoffMaxMs: 10000 });
    await ctx.signal("never");
  } finally {
    ctx.publish("interrupted", ctx.interrupted);
    await step(ctx, "release");
  }
});

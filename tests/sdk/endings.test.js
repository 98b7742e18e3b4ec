// A return or restart settles what the function has begun, whether or not the function has awaited it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { CancelledError, NonRetryableError, StepError, TimeoutError, Worker } from "clusterd";
import { startFunction } from "./helpers.js";

const charge = (ctx, name = "charge") => ctx.run(name, () => Promise.reject(new NonRetryableError("declined")));
const slow = (ctx) => ctx.run("slow", () => assert.fail(), { backoffMs: 100_000 });

test("a failure that nothing awaits fails the instance", async () => {
  const beginnings = [
    charge,
    async (ctx) => void (await charge(ctx)),
    (ctx) => charge(ctx).finally(() => {}),
    (ctx) => Promise.all([charge(ctx), ctx.run("other", () => {})]),
    (ctx) => ctx.race([charge(ctx), ctx.signal("never")]),
  ];
  for (const begin of beginnings)
    for (const ms of [0, 10])
      for (const restarts of [false, true]) {
        const instance = startFunction(async (ctx, { again }) => {
          if (again) return;
          begin(ctx);
          if (ms) await ctx.sleep(ms);
          if (restarts) await ctx.restart({ again: true });
        });
        await assert.rejects(instance.result(), /charge failed: NonRetryableError: declined/, `${begin} ${ms}`);
      }
});

test("one unseen failure among many is found", async () => {
  const instance = startFunction(async (ctx) => {
    const steps = Array.from({ length: 50 }, (_, number) => charge(ctx, `charge ${number}`));
    await ctx.sleep(1);
    await Promise.allSettled(steps.slice(1));
  });
  await assert.rejects(instance.result(), /charge 0 failed/);
});

test("a return waits for steps, and leaves signals queued", async () => {
  const received = [];
  const instance = startFunction(async (ctx, { again }) => {
    if (again) return (ctx.run("last", () => {}), ctx.signal("item"));
    ctx.run("flaky", ({ attempt }) => assert.ok(attempt > 1), { backoffMs: 60_000 });
    ctx.signal("item").then((item) => received.push(item));
    await ctx.sleep(1);
    await ctx.restart({ again: true });
  });
  instance.signal("item", "late", { delayMs: 30_000 });
  assert.equal(await instance.result(), "late");
  assert.deepEqual([instance.cluster.attempts, received], [["flaky", "flaky", "last"], []]);
});

test("a refused detached start fails the instance", async () => {
  for (const ms of [0, 10]) {
    const instance = startFunction(async (ctx) => {
      ctx.start("Missing", {}, { detached: true });
      if (ms) await ctx.sleep(ms);
    });
    await assert.rejects(instance.result(), /Missing failed: there is no workflow/);
  }
});

test("work that is given up or handled fails nothing", async () => {
  const worker = new Worker();
  const child = worker.workflow("Child", (ctx) => ctx.signal("never", { timeoutMs: 5 }));
  const body = async (ctx) => {
    const failed = charge(ctx);
    ctx.signal("never", { timeoutMs: 1 });
    ctx.start(child, {}, { detached: true });
    ctx.start(child).cancel();
    await Promise.race([ctx.sleep(1), slow(ctx)]);
    await ctx.race([ctx.sleep(10), slow(ctx)]);
    failed.cancel();
    charge(ctx).cancel();
    slow(ctx).catch(() => {});
    return "done";
  };
  assert.equal(await startFunction(body, { worker }).result(), "done");
});

test("a cancellation ends the wait for a step", async () => {
  const returning = startFunction(async (ctx) => void slow(ctx));
  returning.cancel({ delayMs: 1000 });
  await assert.rejects(returning.result(), { state: "cancelled" });
  const restarting = startFunction(async (ctx) => {
    slow(ctx);
    await assert.rejects(ctx.restart({}), CancelledError);
    return ctx.run("undo", () => "undone");
  });
  restarting.cancel({ delayMs: 1000 });
  assert.equal(await restarting.result(), "undone");
});

test("a step's NonRetryableError matches its classes, and any other error only StepError", async () => {
  class BookingError extends NonRetryableError {}
  class SoldOut extends BookingError {}
  const types = [SoldOut, BookingError, NonRetryableError, StepError, TimeoutError];
  const matches = (error) => types.filter((type) => error instanceof type).map(({ name }) => name);
  const caught = (thrown) =>
    startFunction((ctx) => ctx.run("book", () => Promise.reject(thrown), { retries: 0 }).catch(matches)).result();
  assert.deepEqual(await caught(new SoldOut()), ["SoldOut", "BookingError", "NonRetryableError", "StepError"]);
  assert.deepEqual(await caught(new BookingError()), ["BookingError", "NonRetryableError", "StepError"]);
  assert.deepEqual(await caught(new TimeoutError()), ["StepError"]);
  const recorded = (traceback) => new StepError("book", "error", "BookingError", "", traceback);
  assert.deepEqual(matches(recorded("at book")), ["StepError"]);
  const ofPython = recorded("at book\nNot retried, as an instance of: shop.BookingError errors.NonRetryableError");
  assert.deepEqual([matches(ofPython).length, ofPython.traceback], [3, "at book"]);
});

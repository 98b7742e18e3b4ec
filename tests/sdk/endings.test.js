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
  class Declined extends RangeError {}
  class SlowBank extends TimeoutError {}
  types.push(Declined, SlowBank, RangeError);
  assert.deepEqual(await caught(new (class Expired extends Declined {})()), ["StepError", "Declined"]);
  assert.deepEqual(await caught(new SlowBank()), ["StepError", "SlowBank"]);
  assert.deepEqual(await caught(new (class TimeoutError extends Error {})()), ["StepError"]);
  const recorded = (traceback) => new StepError("book", "error", "BookingError", "", traceback);
  assert.deepEqual(matches(recorded("at book")), ["StepError"]);
  const ofPython = recorded("at book\nNot retried, as an instance of: shop.BookingError errors.NonRetryableError");
  assert.deepEqual([matches(ofPython).length, ofPython.traceback], [3, "at book"]);
});

async function steps(ctx, ...names) {
  for (const name of names) await ctx.run(name, () => {});
}

test("a background task goes on after the return", async () => {
  const worker = new Worker();
  const mail = worker.workflow("Mail", (ctx) => steps(ctx, "mail"));
  const body = async (ctx) => {
    void (async () => {
      for (;;) {
        await steps(ctx, await ctx.signal("paid"), "book");
        await ctx.start(mail, {}, { detached: true });
      }
    })();
    await ctx.signal("end");
    ["a", "b"].forEach(async (name) => {
      await null;
      await steps(ctx, name, name);
      await ctx.sleep(0);
      await steps(ctx, "after a sleep");
    });
    void ctx.sleep(0).then(() => steps(ctx, "reminder"));
  };
  const instance = startFunction(body, { worker });
  instance.signal("paid", "check");
  instance.signal("end");
  await instance.result();
  await instance.cluster.advance();
  assert.deepEqual(instance.cluster.attempts.toSorted(), ["a", "a", "b", "b", "book", "check", "mail"]);
});

test("the loser of a race does not go on", async () => {
  const order = (ctx) => steps(ctx, "charge", "ship");
  const losers = [
    order,
    (ctx) => Promise.all([order(ctx), order(ctx)]),
    (ctx) => Promise.allSettled([order(ctx), ctx.signal("never")]),
    (ctx) => order(ctx).finally(() => steps(ctx, "release")),
    async (ctx) => {
      for (;;) await order(ctx).catch(() => {});
    },
  ];
  for (const loser of losers)
    for (const race of ["race", "any"]) {
      const instance = startFunction((ctx) => Promise[race]([loser(ctx), "won"]));
      assert.deepEqual([await instance.result(), new Set(instance.cluster.attempts)], ["won", new Set(["charge"])]);
    }
});

test("a task that cannot go on fails the instance", async () => {
  const ends = [
    [/reached ship after ctx.restart.*await the task/, (ctx, task) => (task.catch(() => {}), ctx.restart({}))],
    [/reached ship after the end.*await the task/, (ctx) => Promise.race([ctx.sleep(1000).then(() => {}), 1])],
    [/Invoice failed/, () => {}],
  ];
  for (const [expected, end] of ends) {
    const bill = (ctx) => steps(ctx, "charge", "ship").finally(() => ctx.start("Invoice", {}, { detached: true }));
    await assert.rejects(startFunction(async (ctx) => end(ctx, bill(ctx))).result(), expected);
  }
});

test("Promise.any in a function gives the first value, or all errors", async () => {
  const instance = startFunction(async (ctx) => {
    const errors = (entrants) => Promise.any(entrants).catch((error) => error.errors.map(({ step }) => step));
    const late = ctx.sleep(10).then(() => charge(ctx, "a"));
    return [await errors([late, charge(ctx, "b")]), await errors([]), await errors([late, ctx.run("c", () => 1)])];
  });
  assert.deepEqual(await instance.result(), [["a", "b"], [], 1]);
});

test("an error waits for the steps of its handler", async () => {
  for (const cancels of [false, true]) {
    const instance = startFunction(async (ctx) => {
      slow(ctx);
      try {
        await (cancels ? ctx.sleep(60_000) : charge(ctx));
      } catch (error) {
        ctx.run("refund", ({ attempt }) => assert.ok(attempt > 1));
        throw cancels ? error : new Error("sold out");
      }
    });
    instance.cancel({ delayMs: 10_000 });
    await assert.rejects(instance.result(), cancels ? { state: "cancelled" } : /sold out/);
    const attempts = instance.cluster.attempts.filter((name) => name !== "charge");
    assert.deepEqual(attempts, ["slow", "refund", "refund"]);
  }
});

test("a cancellation hides no refused start and no failed clean-up", async () => {
  const cases = { start: /Missing failed/, undo: /undo failed/, step: { state: "cancelled" } };
  for (const [kind, expected] of Object.entries(cases)) {
    const instance = startFunction(async (ctx) => {
      void (kind === "start" ? ctx.start("Missing", {}, { detached: true }) : charge(ctx));
      await ctx.sleep(60_000).finally(() => kind === "undo" && void charge(ctx, "undo"));
    });
    instance.cancel({ delayMs: 10_000 });
    await assert.rejects(instance.result(), expected);
  }
});

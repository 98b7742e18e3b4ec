// Errors and steps that a workflow function leaves behind appear in its log. endings.test.js has those that decide its end.
import assert from "node:assert/strict";
import { test } from "node:test";
import { NonRetryableError } from "clusterd";
import { startFunction } from "./helpers.js";

const failing = (ctx) => ctx.run("fail", () => Promise.reject(new NonRetryableError("refused")));

async function logOf(body) {
  const instance = startFunction(body);
  await instance.result().catch(() => {});
  return instance.log;
}

test("a bug in a background task is reported at once, and only once", async () => {
  const instance = startFunction(async (ctx) => {
    void (async () => {
      await null;
      (await ctx.signal("item")).missing();
    })();
    await ctx.signal("done");
  });
  instance.signal("item", {});
  await instance.cluster.advance();
  assert.match(instance.log, /^warning: .*nothing has awaited it: TypeError: .*missing.*background\.test\.js/s);
  instance.signal("done");
  await assert.rejects(instance.result(), { type: "TypeError" });
  assert.equal(instance.log.match(/warning:/g).length, 1);
});

test("errors that the function handles are not reported", async () => {
  const log = await logOf(async (ctx) => {
    const late = (async () => failing(ctx))();
    const buggy = async () => (await ctx.sleep(1), assert.fail());
    await Promise.allSettled([buggy(), failing(ctx)]);
    await Promise.all([buggy(), buggy()]).catch(() => {});
    await ctx.race([ctx.sleep(1), () => ctx.sleep(5), ctx.signal("never")]);
    await assert.rejects(async () => await late);
    await buggy();
  });
  assert.equal(log, "");
});

test("a step that the end of the function cuts off is reported", async () => {
  const log = await logOf(async (ctx) => {
    await Promise.all([ctx.run("slow", () => assert.fail(), { backoffMs: 60_000 }), failing(ctx)]);
  });
  assert.match(log, /^warning: the function ended without waiting for the step slow/);
});

test("the clean-up of a generator runs, even if nothing waits for it", async () => {
  async function* pages(ctx) {
    try {
      yield 1;
    } finally {
      await ctx.sleep(0).cancel();
      await ctx.run("close", () => {});
    }
  }
  const closed = startFunction(async (ctx) => {
    for await (const page of pages(ctx)) return page;
  });
  assert.deepEqual([await closed.result(), closed.cluster.attempts, closed.log], [1, ["close"], ""]);
  const forgotten = startFunction(async (ctx) => {
    const generator = pages(ctx);
    await generator.next();
    void generator.return();
  });
  await forgotten.result();
  assert.deepEqual([forgotten.cluster.attempts, forgotten.log], [["close"], ""]);
});

test("an error in the loser of a race is reported", async () => {
  const loser = (ctx) => () => ctx.signal("never").finally(() => assert.fail("a bug"));
  assert.match(await logOf((ctx) => ctx.race([loser(ctx), ctx.sleep(1)])), /^warning: a loser of ctx.race.*a bug/s);
  assert.equal(await logOf((ctx) => ctx.race([() => failing(ctx), ctx.signal("never")])), "");
});

test("a clean-up that the end of the function leaves behind is reported", async () => {
  const waiting = async (ctx) => void ctx.signal("never").finally(() => ctx.run("release", () => {}));
  assert.match(await logOf(waiting), /^warning: the step release does not run/);
});

test("a signal that the loser of a race had already taken goes to the next wait", async () => {
  const instance = startFunction(async (ctx) => {
    const waits = [ctx.signal("checkout"), ctx.signal("add")];
    await ctx.sleep(10);
    await ctx.race(waits);
    return ctx.signal("add");
  });
  instance.signal("add", 1);
  instance.signal("checkout");
  assert.deepEqual([await instance.result(), instance.log], [1, ""]);
});

// What a schema accepts, drops or produces is recorded once, and is the same in every replay.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { inspect } from "node:util";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { z } from "zod";
import { collect, logOf, serving, startFunction, until } from "./helpers.js";

const id = z.string().default(() => randomUUID());
const line = z.object({ id, at: z.date().default(() => new Date(Math.random() * 1e12)) }).readonly();
const schema = z.object({ id, lines: z.array(line) });

/** Returns what each of its steps saw, and what it has itself in the end. */
async function order(ctx, args) {
  const seen = [await ctx.run("first", () => args)];
  const [given, filled] = [ctx.signal("given", { schema: line }), ctx.signal("filled", { schema: line })];
  const lines = [await given, await filled];
  if (ctx.changed("after defaults")) seen.push(await ctx.run("second", () => lines));
  await ctx.sleep(1);
  return { seen, own: [args, lines] };
}

test("a TestCluster replays random defaults without a difference", async () => {
  const instance = startFunction(order, { schema, args: { lines: [{}, { id: "mine" }] } });
  instance.signal("given", { id: "given" });
  instance.signal("filled", {});
  const { seen, own } = await instance.result();
  assert.deepEqual(seen, own);
  assert.deepEqual([own[0].lines[1].id, instance.cluster.attempts, instance.log], ["mine", ["first", "second"], ""]);
});

test("a step's default that differs between attempts is reported", async () => {
  const worker = new Worker();
  const step = worker.step("Pay", () => {}, { schema: z.object({ id, cents: z.number().default(1) }) });
  const instance = startFunction((ctx) => ctx.call(step), { worker });
  await instance.result();
  assert.match(instance.log, /^warning: the default of id differs in every attempt[^\n]*\n$/);
});

test("in a worker", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  const { client } = node;
  const workerOf = async (name, body, options) => {
    const worker = new Worker({ client, cache: 0 });
    worker.workflow(name, body, options);
    await worker.declare();
    return worker;
  };
  const records = async (instance) =>
    (await collect(client.calls(instance))).filter(({ process }) => process === "clusterd:defaults").length;

  await t.test("defaults survive replays, with one record for each validation", async () => {
    await serving(await workerOf("Order", order, { schema }), async () => {
      for (const args of [{ lines: [{}] }, { id: "mine", lines: [] }]) {
        const instance = await client.start("Order", args);
        await client.signal(instance, "filled", {});
        await client.signal(instance, "given", { id: "given" });
        const { seen, own } = await client.wait(instance);
        assert.deepEqual([seen, await records(instance)], [own, 3]);
      }
    });
  });

  await t.test("the default of a field that newer code adds is recorded once", async () => {
    const body = async (ctx, args) => {
      ctx.publish("ready", true);
      await ctx.signal("go");
      const seen = [await ctx.run("one", () => args.id), await ctx.run("two", () => args.id), args.id];
      return ctx.changed("at the end") && seen;
    };
    for (const [name, old] of [
      ["Field", { schema: z.object({}) }],
      ["Schema", {}],
    ]) {
      const instance = await serving(await workerOf(name, body, old), async () => {
        const instance = await client.start(name);
        await until(async () => (await client.published(instance)).ready);
        return instance;
      });
      const worker = await workerOf(name, body, { schema: z.object({ id }) });
      await client.signal(instance, "go");
      const [first, ...others] = await serving(worker, () => client.wait(instance));
      assert.deepEqual([first.length, others, await logOf(client, instance)], [36, [first, first], ""]);
    }
  });

  await t.test("a journal fits code that fills in more, or less, than it records", async () => {
    const body = async (ctx) => (await ctx.run("one", () => 1), ctx.publish("ready", true), ctx.signal("go"));
    const withId = { schema: z.object({ id }) };
    for (const [name, old, current] of [
      ["More", {}, withId],
      ["Less", withId, {}],
    ]) {
      const instance = await serving(await workerOf(name, body, old), async () => {
        const instance = await client.start(name);
        await until(async () => (await client.published(instance)).ready);
        return instance;
      });
      const worker = await workerOf(name, body, current);
      assert.deepEqual(await worker.check(), []);
      await client.signal(instance, "go", "done");
      assert.equal(await serving(worker, () => client.wait(instance)), "done");
    }
  });
});

test("a random value behind a transform is the same in every replay", async () => {
  const item = z.object({ n: z.number(), id });
  const items = [{ n: 2, id: "given" }, { n: 1 }];
  class Box {
    constructor(content) {
      this.content = content;
    }
  }
  for (const [member, value] of [
    [z.array(item).transform((all) => all.filter(({ n }) => n < 2)), items],
    [z.array(item).transform((all) => all.sort((left, right) => left.n - right.n)), items],
    [z.array(item).transform((all) => new Map(all.map((one) => [one.n, one.id]))), items],
    [z.array(item).transform((all) => Object.fromEntries(all.map((one) => [one.id, one.n]))), items],
    [z.preprocess((n) => ({ n }), item), 1],
    [z.preprocess((n) => ({ n }), item).transform((one) => new Box(one)), 1],
    [
      z
        .string()
        .uuid()
        .catch(() => randomUUID()),
      "bad",
    ],
    [z.string().transform((text) => new URL(text)), "http://localhost/"],
  ]) {
    const body = async (ctx, args) => (await ctx.sleep(1), inspect(args, { depth: 9 }));
    const instance = startFunction(body, { schema: z.object({ member }), args: { member: value } });
    await instance.result();
    assert.equal(instance.log, "");
  }
});

test("a schema whose rules depend on the time decides only once", async () => {
  let isLate = false;
  const early = z.number().refine((n) => n < 10 !== isLate);
  for (const [schema, args] of [
    [z.object({ n: early }), { n: 1 }],
    [z.object({ n: early, at: z.coerce.date() }), { at: 0, n: 1 }],
    [z.object({ n: z.number().transform((n) => (isLate ? 0 : n)) }), { n: 1 }],
    [z.object({ coupon: z.optional(z.string()).transform((text) => (isLate ? "late" : text)) }), {}],
    [z.object({}).transform(() => (isLate ? { late: true } : { early: true })), {}],
  ]) {
    isLate = false;
    const body = async (ctx, given) => {
      const bid = await ctx.signal("bid", { schema: early });
      await ctx.signal("go");
      return [bid, inspect(given)];
    };
    const expected = [2, inspect(schema.parse(args))];
    const instance = startFunction(body, { schema, args });
    for (const bid of [20, 2]) instance.signal("bid", bid);
    await instance.cluster.advance();
    isLate = true;
    instance.signal("go");
    assert.deepEqual(await instance.result(), expected);
    assert.match(instance.log, /^ignored a signal[^\n]*\n$/);
  }
});

test("a transform may return undefined", async () => {
  const note = z.string().transform((text) => text || undefined);
  const body = async (ctx, args) => (await ctx.sleep(1), inspect(args));
  const instance = startFunction(body, { schema: z.object({ note }), args: { note: "" } });
  assert.deepEqual([await instance.result(), instance.log], ["{ note: undefined }", ""]);
});

test("a URL is recorded, and another object without public members is refused", async () => {
  const start = (convert) => {
    const body = async (ctx, { made }) => [await ctx.run("first", () => String(made)), String(made)];
    return startFunction(body, { schema: z.object({ made: id.transform(convert) }) });
  };
  const url = start((text) => new URL(text, "http://localhost/"));
  const [first, replayed] = await url.result();
  assert.deepEqual([replayed, url.log], [first, ""]);
  await assert.rejects(start(() => /fixed/).result(), /an instance of RegExp.*registerConverter/);
});

// Zod values arrive as they were sent, and `check` predicts what a worker does after a schema has been edited.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { Worker } from "clusterd";
import { TestCluster, startNode } from "clusterd/testing";
import { logOf, serving, until } from "./helpers.js";

const { z } = await import(process.env.ZOD ?? "zod");
const [first, last] = (process.env.SEEDS ?? "1-100").split("-").map(Number);
const LEAVES = [
  [z.number(), 1.5],
  [z.string(), "ü"],
  [z.null(), null],
  [z.date(), new Date(1e12)],
  [z.bigint(), 2n],
  [z.instanceof(Buffer), Buffer.from([255])],
  [z.map(z.date(), z.bigint()), new Map([[new Date(0), 2n ** 70n]])],
  [z.set(z.number()), new Set([1])],
  [z.number().default(7), 0],
];

function generate(choose, depth) {
  const [schema, value] = depth > 0 ? generate(choose, depth - 1) : choose(LEAVES);
  const [otherSchema, other] = choose(LEAVES);
  return choose([
    [z.array(schema), [value]],
    [z.object({ one: schema, other: otherSchema }), { one: value, other }],
    [z.record(z.string(), schema), { key: value }],
  ]);
}

test("generated values arrive equal", async () => {
  for (let seed = first; seed <= last; seed++) {
    let state = seed;
    const choose = (choices) => choices[(state = (state * 48271) % 0x7fffffff) % choices.length];
    const [inner, value] = generate(choose, seed % 3);
    const [worker, schema, way] = [new Worker(), z.object({ value: inner }), seed % 4];
    const step = worker.step("Make", () => ({ value }));
    let got;
    const receive = [
      (_, args) => args,
      async (ctx) => schema.parse(await ctx.call(step)),
      (ctx) => ctx.run("make", () => ({ value })),
      (ctx) => ctx.signal("value", { schema, timeoutMs: 1 }),
    ][way];
    const options = way === 0 ? { schema } : {};
    const workflow = worker.workflow("Main", async (ctx, args) => void (got = await receive(ctx, args)), options);
    const instance = new TestCluster(worker).start(workflow, way === 0 ? { value } : {});
    if (way === 3) instance.signal("value", { value });
    await instance.result();
    assert.deepEqual([got, instance.log], [{ value }, ""], `seed ${seed}`);
  }
});

const [cents, zero] = [z.number(), z.number().default(0)];
const OLD = z.object({ cents, discount: zero });
const EDITS = {
  Same: OLD,
  Added: OLD.extend({ tax: zero }),
  Dropped: z.object({ cents }),
  Renamed: z.object({ cents, rebate: zero }),
  Optional: z.object({ cents, rebate: cents.optional() }),
  Needed: z.object({ cents, rebate: cents }),
  Moved: OLD.transform(({ cents, discount }) => ({ cents, off: discount })),
  Required: OLD.extend({ tax: cents }),
};
const CASES = Object.keys(EDITS).flatMap((edit) => ["Argument", "Delayed", "Signal"].map((place) => [edit, place]));

function workerWith(client, schemaOf) {
  const worker = new Worker({ client });
  for (const [edit, place] of CASES) {
    const schema = schemaOf(edit);
    const body = async (ctx, args) => {
      const order = place === "Signal" ? await ctx.signal("order", { schema }) : args;
      ctx.publish("waits", true);
      await ctx.signal("go");
      return ["Optional", "Needed"].includes(edit) || "rebate" in order;
    };
    worker.workflow(edit + place, body, place === "Signal" ? {} : { schema });
  }
  return worker;
}

const blocked = (client, id, pattern) => until(async () => pattern.test(JSON.stringify(await client.waiting(id))));

test("check predicts the worker", async (t) => {
  const { client, stop } = await startNode();
  t.after(stop);
  const [order, ids] = [{ cents: 900, discount: 500 }, {}];
  const old = workerWith(client, () => OLD);
  await old.declare();
  await serving(old, async () => {
    for (const [edit, place] of CASES) {
      const id = (ids[edit + place] = await client.start(
        edit + place,
        order,
        place === "Delayed" ? { delayMs: 1e7 } : {},
      ));
      if (place === "Signal") await client.signal(id, "order", order);
      if (place !== "Delayed") await until(async () => (await client.published(id)).waits);
    }
  });
  const edited = workerWith(client, (edit) => EDITS[edit]);
  const predicted = (await edited.check()).map(({ workflow }) => workflow);
  const warnings = t.mock.method(console, "error", () => {}).mock;
  const certain = (await edited.check({ strict: false })).map(({ workflow }) => workflow);
  const warned = (pattern) =>
    warnings.calls.flatMap(({ arguments: [text] }) => (pattern.test(text) ? [text.split(" ")[1]] : []));
  const doubtful = warned(/a strict check fails/);
  assert.deepEqual(warned(/^(?!.*a strict check fails)/), []);
  warnings.restore();
  assert.deepEqual(doubtful.sort(), ["OptionalDelayed", "RenamedDelayed"]);
  assert.deepEqual([...certain, ...doubtful].sort(), [...predicted].sort());
  const harmed = [];
  await serving(edited, async () => {
    for (const [edit, place] of CASES) {
      const name = edit + place;
      const id = place === "Delayed" ? await client.start(name, order) : ids[name]; // The same without the wait
      await client.signal(id, "go").catch(() => {});
      if (place !== "Delayed" && predicted.includes(name)) {
        await blocked(client, id, /discount|rebate|tax/);
        harmed.push(name);
        continue;
      }
      const result = await client.wait(id).catch(() => "failed");
      if (result === true) await until(async () => /would lose the field discount/.test(await logOf(client, id)));
      else assert.doesNotMatch(await logOf(client, id), /would lose/);
      if (result) harmed.push(name);
    }
  });
  assert.deepEqual(harmed, [
    "RenamedArgument",
    "RenamedDelayed",
    "RenamedSignal",
    "OptionalArgument",
    "OptionalDelayed",
    "OptionalSignal",
    "NeededArgument",
    "NeededDelayed",
    "NeededSignal",
    "MovedArgument",
    "MovedSignal",
    "RequiredArgument",
    "RequiredDelayed",
    "RequiredSignal",
  ]);
  assert.deepEqual(predicted, harmed);
});

test("a task says when it gets a default in place of a renamed argument", async (t) => {
  const { client, stop } = await startNode();
  t.after(stop);
  const worker = new Worker({ client });
  worker.task("Charge", ({ rebate }) => rebate, { schema: EDITS.Renamed });
  await worker.declare();
  const id = await client.start("Charge", { cents: 900, discount: 500 });
  assert.deepEqual(
    (await worker.check()).map(({ instance }) => instance),
    [id],
  );
  await serving(worker, async () => assert.equal(await client.wait(id), 0));
  await until(async () => /would lose the field discount/.test(await logOf(client, id)));
});

test("unchanged code passes, although a caller has sent an unknown member and left out another", async (t) => {
  const { client, stop } = await startNode();
  t.after(stop);
  const worker = new Worker({ client });
  worker.workflow("Bill", async () => {}, { schema: OLD });
  worker.task("Charge", () => {}, { schema: OLD });
  await worker.declare();
  const order = { cents: 900, note: "thanks" };
  await Promise.all([
    client.start("Bill", order),
    client.start("Bill", order, { delayMs: 1e7 }),
    client.start("Charge", order),
  ]);
  const warnings = t.mock.method(console, "error", () => {}).mock;
  assert.deepEqual(await worker.check({ strict: false }), []);
  assert.equal(warnings.callCount(), 3);
});

const [text, list] = [z.string(), z.array(z.string())];
let ticks = 0;
const DRAWN = {
  to: text.transform((to) => to + ticks++),
  off: cents.transform((off) => (ticks % 2 ? off : null)),
  at: z.date().default(() => new Date(ticks)),
};
const SENT = { to: "ann", off: 500, on: "2020-01-02", box: {}, paid: { qty: 7 } };
Object.assign(SENT, { map: new Map([["a", { qty: 7 }]]), set: new Set([{ qty: 7 }]) });
const ITEM = z.object({ qty: cents });
const TAXED = ITEM.extend({ tax: zero });
// Each row has the old and the new fields, and the fields that the function gets, or the one that the refusal names.
const CHANGES = {
  Unchanged: [DRAWN, DRAWN, {}],
  Widened: [{ to: text }, { to: z.union([list, text]) }, { to: "ann" }],
  Coerced: [{ off: z.coerce.string() }, { off: text }, { off: "500" }],
  Preprocessed: [{ to: text }, { to: z.preprocess((to) => [to].flat(), list) }, "to"],
  Retyped: [{ to: text }, { to: list }, "to"],
  Nested: [{ off: cents, box: z.object({}) }, { box: z.object({ off: zero }) }, "off"],
  Narrowed: [{ to: z.union([list, text]) }, { to: z.union([list, cents]) }, "to"],
  Dated: [{ on: text }, { on: z.coerce.date() }, "on"],
  Scaled: [{ off: cents }, { off: cents.transform((off) => off / 100), tax: zero }, { off: 500, tax: 0 }],
  Migrated: [
    { paid: z.object({ qty: cents }) },
    { paid: z.preprocess((old) => ("qty" in old ? { count: old.qty } : old), z.object({ count: cents })) },
    "qty",
  ],
  Required: [{ tax: cents.optional() }, { tax: cents }, "tax"],
  RenamedDefault: [{ fee: cents.default(450) }, { cost: zero }, "fee"],
  OptionalDefault: [{ fee: cents.default(450) }, { cost: cents.optional() }, "fee"],
  DroppedDefault: [{ fee: cents.default(450), tax: zero }, { tax: zero }, { tax: 0 }],
  SameDefault: [{ fee: cents.default(450) }, { cost: cents.default(450) }, { cost: 450 }],
  Merged: [{ off: cents, tax: zero }, { tax: zero }, "off"],
  Dropped: [{ off: cents, to: text }, { to: text }, { to: "ann" }],
  Passed: [{ paid: z.object({ qty: cents }).passthrough() }, { paid: z.object({ count: zero }).passthrough() }, "qty"],
  Extended: [
    { paid: z.object({ qty: cents }).passthrough() },
    { paid: z.object({ qty: cents, count: zero }).passthrough() },
    { paid: { qty: 7, count: 0 } },
  ],
  Limited: [{ off: cents }, { off: cents.negative(), tax: zero }, "off"],
  InMap: [{ map: z.map(text, ITEM) }, { map: z.map(text, TAXED) }, { map: new Map([["a", { qty: 7, tax: 0 }]]) }],
  InSet: [{ set: z.set(ITEM) }, { set: z.set(TAXED) }, { set: new Set([{ qty: 7, tax: 0 }]) }],
  RenamedInMap: [{ map: z.map(text, ITEM) }, { map: z.map(text, z.object({ count: zero })) }, "qty"],
  Upper: [{ to: text }, { to: text.toUpperCase() }, { to: "ann" }],
};
const WRAPPERS = [
  [(schema) => schema, (data) => data, (value) => value],
  [(schema) => z.object({ all: z.array(schema) }), (data) => ({ all: [data] }), (value) => value.all[0]],
  [(schema) => z.record(z.string(), schema), (data) => ({ key: data }), (value) => value.key],
];

test("an edit gives the recorded data in its new type, or is refused", async (t) => {
  const { client, stop } = await startNode();
  t.after(stop);
  let state = first;
  const cases = Object.entries(CHANGES).flatMap(([change, row]) =>
    ["Argument", "Signal"].map((place) => {
      const [wrap, send, unwrap] = WRAPPERS[(state = (state * 48271) % 0x7fffffff) % WRAPPERS.length];
      return { name: change + place, place, row, wrap, send, unwrap };
    }),
  );
  const [old, edited] = [0, 1].map((version) => {
    const worker = new Worker({ client });
    for (const { name, place, row, wrap, unwrap } of cases) {
      const schema = wrap(z.object(row[version]));
      const body = async (ctx, args) => {
        const mail = unwrap(place === "Signal" ? await ctx.signal("mail", { schema }) : args);
        ctx.publish("waits", true);
        await ctx.signal("go");
        return Object.entries(row[2]).every(([field, value]) => isDeepStrictEqual(mail[field], value));
      };
      worker.workflow(name, body, place === "Signal" ? {} : { schema });
    }
    return worker;
  });
  await old.declare();
  await serving(old, async () => {
    for (const each of cases) {
      each.id = await client.start(each.name, each.send(SENT));
      if (each.place === "Signal") await client.signal(each.id, "mail", each.send(SENT));
    }
    for (const { id } of cases) await until(async () => (await client.published(id)).waits);
  });
  const warnings = t.mock.method(console, "error", () => {}).mock;
  assert.deepEqual([await old.check(), warnings.callCount()], [[], 0]);
  const failed = await edited.check({ strict: false });
  assert.deepEqual(await edited.check(), failed);
  await serving(edited, async () => {
    for (const { id, name, row } of cases) {
      const failure = failed.find(({ instance }) => instance === id)?.message;
      await client.signal(id, "go");
      assert.equal(Boolean(failure), typeof row[2] === "string", `${name}: ${failure}`);
      const field = new RegExp(`the schema of .*\\b${failure && row[2]}\\b`);
      if (failure) await Promise.all([assert.match(failure, field), blocked(client, id, field)]);
      else assert.ok(await client.wait(id), name);
    }
  });
});

test("a signal that was ignored stays so under a looser schema, and is reported without one", async (t) => {
  const { client, stop } = await startNode();
  t.after(stop);
  const [old, looser, untyped] = [cents.max(10), cents, undefined].map((schema) => {
    const worker = new Worker({ client });
    worker.workflow("Sum", async (ctx) => {
      for (let sum = 0; ;) {
        const amount = await ctx.signal("add", { schema });
        if (amount === 0) return sum;
        ctx.publish("sum", (sum += amount));
      }
    });
    return worker;
  });
  await old.declare();
  const id = await client.start("Sum");
  for (const amount of [500, 5]) await client.signal(id, "add", amount);
  await serving(old, () => until(async () => (await client.published(id)).sum));
  const warnings = t.mock.method(console, "error", () => {}).mock;
  assert.deepEqual(
    [await old.check({ strict: false }), await looser.check({ strict: false }), warnings.callCount()],
    [[], [], 0],
  );
  assert.match(
    (await untyped.check({ strict: false }))[0]?.message ?? "",
    /would now take a signal that it has ignored/,
  );
  await client.signal(id, "add", 0);
  await serving(looser, async () => assert.equal(await client.wait(id), 5));
});

// Plain data takes shorter paths than other values. Generated values must keep their JSON. SEEDS=FIRST-LAST.
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { z } from "zod";
import { serving } from "./helpers.js";
import { load } from "./released.js";

const [first, last] = (process.env.SEEDS ?? "1-3000").split("-").map(Number);
const MODULES = ["values", "converters", "code/defaults", "code/verdicts", "code/comparison"];
const [current, released, previous] = ["today", "0.8", "0.9"].map((release) => load(release, ...MODULES));
const hidden = (value) => Object.defineProperty(value, "hidden", { value: 1 });
const PLAIN = [null, true, 0, -7, 1.5, 1e-7, 2 ** 53 - 1, "", "é😀", '"]}', "\\u0000", "\\ud800", "$date", "\u0001"];
const DATES = [new Date(0), new Date(1), new Date(-8.64e15)];
// prettier-ignore
const OTHERS = [
  undefined, -0, NaN, 2 ** 53, 1e21, 5n, "\0", "\ud800", Symbol("a"), () => 1, new Date(0), new Map(), Buffer.from("a"),
  new (class Point { x = 1 })(), new (class List extends Array {})(), Object.create(null), Object.create({ a: 1 }), Object(1),
  new Array(2), Object.assign([1], { name: 2 }), Object.assign(new Array(1), { name: 2 }), hidden([]), hidden({}),
  { [Symbol("a")]: 1 }, { $date: "a" }, { $class: "a", value: 1 }, { a: 1, $b: 2 }, { "\0": 1 }, { toJSON: () => 1 },
  { a: undefined }, JSON.parse('{"__proto__":{"a":1}}'), Object.freeze({ a: [1] }), { get a() { return [1]; } },
  new Date(NaN), new (class Day extends Date {})(0), Object.assign(new Date(0), { a: 1 }), hidden(new Date(0)), [undefined],
  Object.assign(new Date(0), { [Symbol("a")]: 1 }), Object.assign([], { [Symbol("a")]: 1 }), Object.create(Date.prototype),
  Object.setPrototypeOf([], Object.prototype), Object.create(Array.prototype),
  Object.defineProperty({}, "toJSON", { value: () => 1 }),
];

function* generated() {
  for (let seed = first; seed <= last; seed++) {
    let state = (seed * 7919) % 0x7fffffff;
    const below = (limit) => (state = (state * 48271) % 0x7fffffff) % limit;
    const choose = (choices) => choices[below(choices.length)];
    const generate = (depth) => {
      if (depth === 0 || below(5) === 0) return choose(below(15) === 0 ? OTHERS : below(8) === 0 ? DATES : PLAIN);
      const items = Array.from({ length: below(4) }, () => generate(depth - 1));
      return below(2) ? items : Object.fromEntries(items.map((item) => [choose(["b", "a", "1", "", "toJSON"]), item]));
    };
    let value = generate(3);
    // Around the limit of 120 levels.
    for (let level = seed % 10 ? 0 : 116 + below(6); level > 0; level--) value = below(2) ? [value] : { a: value };
    yield [seed, value, below];
  }
}

/** An earlier release takes a function for its warnings. */
function fate(work) {
  const warnings = [];
  try {
    return { text: work((warning) => warnings.push(warning)), warnings };
  } catch (error) {
    return { error: String(error), warnings };
  }
}

test("what was sent without a warning has the same JSON, unless it has bytes", () => {
  for (const [seed, value] of generated())
    for (const name of ["pack", "packExact", "encodePlain"]) {
      const before = fate((warn) => previous[name](value, "the value", warn));
      const now = fate(() => current[name](value, "the value").split("\n")[0]);
      if (before.error ? name === "pack" : before.warnings.length > 0 || before.text.includes('"type":"Buffer"'))
        continue;
      assert.equal(now.text, before.text, `${name}, seed ${seed}: ${now.error}`);
    }
});

/** Two invalid Dates are not equal for `assert`, and it ignores the order of members. */
const show = (value) => inspect(value, { depth: 130, showHidden: true });

const unreadable = Object.defineProperty({}, "a", { enumerable: true, get: () => assert.fail("unreadable") });
const REPLACEMENTS = [...PLAIN, ...DATES, ...OTHERS, unreadable];

/** Copies the arrays and objects that the generator makes, and now and then changes a part, as a schema may. */
function edited(value, below) {
  if (below(25) === 0) return REPLACEMENTS[below(REPLACEMENTS.length)];
  if (DATES.includes(value)) return new Date(+value + (below(4) === 0));
  if (PLAIN.includes(value) || OTHERS.includes(value) || Object(value) !== value) return value;
  const entries = Object.entries(value).map(([key, member]) => [key, edited(member, below)]);
  [() => entries.reverse(), () => entries.pop(), () => entries.push(["new", 1])][below(30)]?.();
  return Array.isArray(value) ? entries.map(([, item]) => item) : Object.fromEntries(entries);
}

const row = z.object({ a: z.unknown(), c: z.number().default(1) });
const SCHEMAS = [
  z.object({ a: row.optional(), b: z.array(row), toJSON: z.unknown() }),
  z.array(z.union([row.strict(), z.object({ b: row }), z.array(row)])),
  z.record(
    z.string(),
    z.unknown().refine((value) => value?.b ?? "d" in Object(value?.a)),
  ),
];

test("a verdict is found, written and compared as in release 0.9", () => {
  const seen = new Set();
  for (const [seed, given, below] of generated()) {
    const [output, schema] = [edited(given, below), SCHEMAS[below(3)]];
    const works = {
      outline: (sdk) => show(sdk.outline(given)),
      canBeRecorded: (sdk) => sdk.canBeRecorded(given),
      isUnchanged: (sdk) => sdk.isUnchanged(given, output),
      toPart: (sdk) => sdk.packExact(sdk.toPart(output, sdk === previous && (() => {})), "the output"),
      pathsRead: (sdk) => [...sdk.pathsRead(schema, given)],
      renamedMember: (sdk) => sdk.renamedMember(given, output),
    };
    for (const [name, work] of Object.entries(works)) {
      const [found, before] = [current, previous].map((sdk) => fate(() => work(sdk)));
      assert.deepEqual(found.text, before.text, `${name}, seed ${seed}`);
      seen.add(`${name} ${Boolean(found.text)}`);
    }
  }
  assert.ok(["isUnchanged true", "isUnchanged false", "canBeRecorded false"].every((one) => seen.has(one)));
});

test("what the release has recorded is decoded as before, and so is the text that a worker keeps", () => {
  let texts = 0;
  for (const [seed, value] of generated()) {
    const { text } = fate((warn) => released.packExact(value, "the value", warn));
    if (text === undefined) continue;
    const { text: kept } = fate(() => current.packExact(value, "the value"));
    const restored = [current.unpackExact(current.decode(text))];
    if (kept !== undefined) texts += restored.push(current.unpackExactText(kept));
    for (const got of restored)
      assert.equal(show(got), show(released.unpackExact(released.decode(text))), `seed ${seed}`);
  }
  assert.ok(texts > 0);
});

test("what is written of a getter is what was checked", () => {
  for (const holder of [{}, [0]]) {
    for (const goodReads of [1, 2]) {
      let reads = 0;
      const get = () => (++reads <= goodReads ? 1 : NaN);
      const { text, error } = fate(() =>
        current.pack(Object.defineProperty(holder, 0, { get, enumerable: true, configurable: true }), "it"),
      );
      assert.match(text ?? error, /1|is NaN/);
    }
  }
});

for (const cache of [0, 100])
  test(`a function gets its own copy of a result, with a cache of ${cache}`, async (t) => {
    const { client, stop } = await startNode();
    t.after(stop);
    const [worker, row] = [new Worker({ client, cache }), [1]];
    const main = worker.workflow("Main", async (ctx) => {
      // The worker keeps these results, which are long enough, and the node sends the last one back.
      const reading = ctx.run("read", () => ({ rows: [row, row], text: "é😀".repeat(20) }));
      row.push("too late");
      const got = await reading;
      got.rows[0].push(2);
      const rich = await ctx.run("rich", () => [new Date(5), new Map([[2n ** 70n, 2 ** 60]]), { $date: -0 }]);
      const [day] = await ctx.run("day", () => [new Date(5)]);
      return [got.rows, got.text, show(rich), day.getTime()];
    });
    await worker.declare();
    const rich = show([new Date(5), new Map([[2n ** 70n, 2 ** 60]]), { $date: -0 }]);
    const expected = [[[1, 2], [1]], "é😀".repeat(20), rich, 5];
    await serving(worker, async () => assert.deepEqual(await client.run(main), expected));
    assert.deepEqual(new Set(row), new Set([1, "too late"]));
  });

test("a tag is noticed however it is spelled", async () => {
  const fresh = (text) => import(`./node_modules/clusterd/dist/values.js?${encodeURIComponent(text)}`);
  for (const key of ["$encoded", "\\u0024encoded", "$enc\\u006Fded"]) {
    const values = await fresh(key);
    values.decode('{"html":"\\u003cb\\u003e"}');
    assert.equal(values.mayBeEncoded(), false);
    values.decode(`{"${key}":[7]}`);
    assert.equal(values.mayBeEncoded(), true, key);
  }
  for (const key of ["$class", "\\u0024class", "$cla\\u0073s"]) {
    const values = await fresh(key);
    assert.deepEqual(values.unpack(values.decode(`{"${key}":"","value":[["a",1]]}`)), { a: 1 }, key);
  }
});

// This is the last test, because a converter stays registered.
test("a converter for Date takes precedence", () => {
  const [now, before] = [current, previous].map((sdk) => {
    sdk.registerConverter(Date, { name: "Date", encode: Number, decode: (ms) => new Date(ms - (ms % 2)) });
    return DATES.map((date) => [fate(() => sdk.packExact({ date }, "it")).text, sdk.canBeRecorded({ date })]);
  });
  assert.deepEqual(now[0], ['{"date":{"$class":"Date","value":0}}', true]);
  assert.deepEqual(now, before);
});

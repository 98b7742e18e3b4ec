// Plain data takes a shorter path than other values. Generated values must fare as in release 0.8. SEEDS=FIRST-LAST.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { transformSync } from "esbuild";
import { serving } from "./helpers.js";
import * as current from "./node_modules/clusterd/dist/values.js";

const RELEASE = "5d0b83dc7fea47f0da46fe091322f12cd68b715c";
const [first, last] = (process.env.SEEDS ?? "1-3000").split("-").map(Number);

async function importRelease() {
  const cwd = dirname(dirname(realpathSync("node_modules/esbuild"))); // The source tree.
  mkdirSync("released");
  for (const name of ["values", "converters", "secrets"]) {
    const source = execFileSync("git", ["show", `${RELEASE}:sdk/typescript/src/${name}.ts`], { cwd, encoding: "utf8" });
    writeFileSync(`released/${name}.js`, transformSync(source, { loader: "ts" }).code);
  }
  return import("./released/values.js");
}

const released = await importRelease();
const hidden = (value) => Object.defineProperty(value, "hidden", { value: 1 });
const PLAIN = [null, true, 0, -7, 1.5, 1e-7, 2 ** 53 - 1, "", "é😀", '"]}', "\\u0000", "\\ud800", "$date", "\u0001"];
// prettier-ignore
const OTHERS = [
  undefined, -0, NaN, 2 ** 53, 1e21, 5n, "\0", "\ud800", Symbol("a"), () => 1, new Date(0), new Map(), Buffer.from("a"),
  new (class Point { x = 1 })(), new (class List extends Array {})(), Object.create(null), Object.create({ a: 1 }), Object(1),
  new Array(2), Object.assign([1], { name: 2 }), Object.assign(new Array(1), { name: 2 }), hidden([]), hidden({}),
  { [Symbol("a")]: 1 }, { $date: "a" }, { $class: "a", value: 1 }, { a: 1, $b: 2 }, { "\0": 1 }, { toJSON: () => 1 },
  { a: undefined }, JSON.parse('{"__proto__":{"a":1}}'), Object.freeze({ a: [1] }), { get a() { return [1]; } },
];

function* generated() {
  for (let seed = first; seed <= last; seed++) {
    let state = (seed * 7919) % 0x7fffffff;
    const below = (limit) => (state = (state * 48271) % 0x7fffffff) % limit;
    const choose = (choices) => choices[below(choices.length)];
    const generate = (depth) => {
      if (depth === 0 || below(5) === 0) return choose(below(15) === 0 ? OTHERS : PLAIN);
      const items = Array.from({ length: below(4) }, () => generate(depth - 1));
      return below(2) ? items : Object.fromEntries(items.map((item) => [choose(["b", "a", "1", "", "toJSON"]), item]));
    };
    let value = generate(3);
    // Around the limit of 120 levels.
    for (let level = seed % 10 ? 0 : 116 + below(6); level > 0; level--) value = below(2) ? [value] : { a: value };
    yield [seed, value];
  }
}

function fate(pack, value, keep) {
  const warnings = [];
  try {
    return { text: pack(value, "the value", (warning) => warnings.push(warning), keep), warnings };
  } catch (error) {
    return { error: String(error), warnings };
  }
}

test("values are written, refused and warned about as before", () => {
  for (const [seed, value] of generated())
    for (const name of ["pack", "packExact", "encodePlain"])
      assert.deepEqual(fate(current[name], value), fate(released[name], value), `${name}, seed ${seed}`);
});

test("what the release has recorded is decoded as before, and a kept copy equals that", () => {
  let copies = 0;
  for (const [seed, value] of generated()) {
    const { text } = fate(released.packExact, value);
    if (text === undefined) continue;
    const kept = [];
    fate(current.packExact, value, (copy) => kept.push(copy));
    copies += kept.length;
    for (const got of [current.unpackExact(current.decode(text)), ...kept])
      assert.deepEqual(got, released.unpackExact(released.decode(text)), `seed ${seed}`);
  }
  assert.ok(copies > 0);
});

for (const cache of [0, 100])
  test(`a function gets its own copy of a result, with a cache of ${cache}`, async (t) => {
    const { client, stop } = await startNode();
    t.after(stop);
    const [worker, row] = [new Worker({ client, cache }), [1]];
    const main = worker.workflow("Main", async (ctx) => {
      const got = await ctx.run("read", () => ({ rows: [row, row] }));
      got.rows[0].push(2);
      const [day] = await ctx.run("day", () => [new Date(5)]);
      return [got, day.getTime()];
    });
    await worker.declare();
    await serving(worker, async () => assert.deepEqual(await client.run(main), [{ rows: [[1, 2], [1]] }, 5]));
    assert.deepEqual(row, [1]);
  });

test("a tag is noticed however it is spelled", async () => {
  const fresh = (text) => import(`./node_modules/clusterd/dist/esm/values.js?${encodeURIComponent(text)}`);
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

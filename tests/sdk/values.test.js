// Tests of how the TypeScript SDK encodes values and describes errors.
import assert from "node:assert/strict";
import { test } from "node:test";
import { describe } from "./node_modules/clusterd/dist/errors.js";
import { decode, encode, encodeExact, restoreExact } from "./node_modules/clusterd/dist/values.js";

class Point {
  x = 1;
}

class Hidden {
  #x = 1;
  get x() {
    return this.#x;
  }
}

test("plain data is encoded as by JSON.stringify", () => {
  const value = { a: [1, -1.5, 1e-7, null, undefined, "ü😀\n"], b: undefined, c: new Date(0), d: new Point(), e: {} };
  assert.equal(encode(value), JSON.stringify(value));
});

test("a value that JSON would change is refused, with its place", () => {
  const cycle = { left: [], right: [] };
  cycle.left.push(cycle, cycle);
  const lossy = [
    new Map([[1, 2]]),
    new Set([1]),
    NaN,
    -Infinity,
    () => 1,
    Symbol(),
    Promise.resolve(),
    new Error("e"),
    /a/,
  ];
  lossy.push(
    new Uint8Array(1),
    new ArrayBuffer(1),
    new WeakMap(),
    new Date(NaN),
    new Hidden(),
    "\0",
    "\ud800",
    [].keys(),
  );
  for (const value of lossy)
    assert.throws(() => encode({ list: [0, value] }), { name: "TypeError", message: /^the value at \.list\[1\] / });
  assert.throws(() => encode(cycle), /contains itself/);
});

test("integers keep their digits, and numbers stay numbers", () => {
  const value = {
    big: [2n ** 53n, -(10n ** 30n)],
    safe: 2 ** 53 - 1,
    float: 2 ** 60,
    text: '\\", 12345678901234567890\\',
  };
  assert.deepEqual(decode(encode(value)), value);
  assert.equal(decode("12345678901234567890"), 12345678901234567890n);
  assert.deepEqual(decode('[{"__proto__":[-9007199254740993]}]'), [{ ["__proto__"]: [-9007199254740993n] }]);
  assert.deepEqual(decode("[1234567890123456.5, 0.12345678901234567]"), [1234567890123456.5, 0.12345678901234566]);
});

test("the result of a run comes back exactly", () => {
  const values = [
    undefined,
    null,
    NaN,
    -0,
    5n,
    "\0\ud800",
    new Date(5),
    Buffer.from([255]),
    new Uint8Array([1]),
    [undefined],
  ];
  values.push(new Map([[{ a: 1 }, new Set([new Date(1)])]]), { $date: "no" }, { $x: 1, y: 2 }, { a: 1, "\0": 2 });
  values.push(JSON.parse('{"__proto__": {"a": 1}}'));
  for (const value of [...values, values]) assert.deepEqual(restoreExact(decode(encodeExact(value))), value);
  assert.equal(encodeExact({ n: [4] }), '{"n":[4]}');
  assert.throws(() => encodeExact([new Point()]), /at \[0\] is an instance of Point/);
});

test("anything that is thrown gets a description", () => {
  assert.equal(describe({ code: 7, why: ["a"] }).message, "{ code: 7, why: [ 'a' ] }");
  assert.equal(describe(undefined).message, "undefined");
  class Declined extends Error {}
  const { type, message, traceback } = describe(
    new Declined("no", { cause: new AggregateError([new RangeError("deep")]) }),
  );
  assert.deepEqual([type, message], ["Declined", "no"]);
  assert.match(traceback, /values\.test\.js.*RangeError: deep/s);
  const hostile = Object.defineProperty(new Error(), "message", { get: assert.fail });
  assert.match(describe(hostile).message, /throws when it is inspected/);
});

test("a description has the codes and details of errors, and none of their other properties", () => {
  const config = { headers: { authorization: "private" } };
  const failure = Object.assign(new Error("status 503"), { code: "E_BAD", config, key: "private", details: { n: 1 } });
  failure.cause = failure;
  const wrapped = [new Error("outer", { cause: failure }), new AggregateError([failure, { config }])];
  for (const thrown of [failure, ...wrapped, { failure, config }, [config], new Error("outer", { cause: { config } })])
    assert.doesNotMatch(JSON.stringify(describe(thrown)), /private/);
  for (const thrown of [failure, ...wrapped]) assert.match(describe(thrown).traceback, /status 503\n +at .*E_BAD/s);
  assert.match(describe(failure).extras, /^,"details":{"n":1}/);
});

test("the message for a thrown object is one line", () => {
  const reason = { code: 7, key: "private" };
  const deep = { error: { error: { error: { error: reason } } } };
  for (const thrown of [deep, { errors: Array(30).fill(reason) }, { error: new Error("a\nb"), code: 7 }]) {
    assert.match(describe(thrown).message, /^{ error.*code: 7.*}$/);
    assert.doesNotMatch(describe(thrown).message, /private/);
  }
});

test("a thrown object keeps the reason under its error or errors, and nothing else there", () => {
  const reason = { code: "declined", type: "card", status: 402, reason: "funds", message: "no" };
  const error = { ...reason, key: "private", request: { code: "private" } };
  const kept = "{ code: 'declined', type: 'card', status: 402, reason: 'funds', message: 'no' }";
  assert.equal(describe({ error }).message, `{ error: ${kept} }`);
  assert.equal(describe({ errors: [error] }).message, `{ errors: [ ${kept} ] }`);
  assert.ok(describe({ error: { errors: [error] } }).message.includes(kept));
  const real = Object.assign(new Error("no"), { code: 7, key: "private" });
  assert.equal(describe({ error: real }).message, "{ error: [Error: no] { code: 7 } }");
  const odd = { code: ["private"], message: { code: "private" }, errors: ["private"], status: 402 };
  Object.defineProperty(Object.assign(odd, { error: odd }), "type", { get: assert.fail, enumerable: true });
  const { message } = describe({ error: odd, body: { code: "private", error: { code: "private" } } });
  assert.match(message, /402/);
  assert.doesNotMatch(message, /private/);
});

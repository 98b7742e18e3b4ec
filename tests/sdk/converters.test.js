// A value arrives as it was sent, or its step fails. Errors keep their type, details and causes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { NonRetryableError, registerConverter, Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { startFunction, until } from "./helpers.js";

class Money {
  #cents;
  constructor(cents) {
    this.#cents = cents;
  }
  get cents() {
    return this.#cents;
  }
}
class Debt extends Money {}
class Taxed {
  constructor(cents) {
    this.cents = cents * 2;
  }
}
registerConverter(Money, { name: "Money", encode: (money) => money.cents, decode: (cents) => new Money(cents) });
registerConverter(Taxed, { name: "Taxed", encode: (taxed) => taxed.cents, decode: (cents) => new Taxed(cents) });

class Declined extends NonRetryableError {}
class BadCard extends TypeError {
  details = { last4: "4242" };
}

function decline() {
  const cause = new BadCard("expired", { cause: "the bank said so" });
  throw new Declined("no", { cause, details: { limit: new Money(5) } });
}

/** Passes a Money along every route that a value can take, and an error through a child. */
function addRoutes(worker) {
  const double = worker.step("Double", ({ money }) => new Money(money.cents * 2));
  const child = worker.workflow(
    "Child",
    async (ctx, { money }) => new Money(money.cents + (await ctx.signal("tip")).cents),
  );
  const refuse = worker.step("Refuse", decline);
  const failing = worker.workflow("Failing", (ctx) => ctx.run("charge", decline));
  return async (ctx, { money }) => {
    const [kept] = await ctx.run("keep", () => new Set([money]));
    const started = ctx.start(child, { money: await ctx.call(double, { money: kept }) });
    await ctx.send(await started.id(), "tip", new Money(1));
    const original = {
      type: "BadCard",
      message: "expired",
      details: { last4: "4242" },
      causedBy: { type: "Error", message: "the bank said so" },
    };
    for (const operation of [ctx.run("charge", decline), ctx.call(refuse)]) {
      const { type, details, causedBy } = await operation.catch((error) => error);
      assert.deepEqual([type, details.limit.cents, causedBy], ["Declined", 5, original]);
    }
    const { details, causedBy } = await ctx.start(failing).catch((error) => error);
    assert.deepEqual([details.limit.cents, causedBy.type, causedBy.causedBy], [5, "Declined", original]);
    return started;
  };
}

test("a class with a converter, and the parts of an error, take every route in a TestCluster", async () => {
  const worker = new Worker();
  const instance = startFunction(addRoutes(worker), { worker, args: { money: new Money(10) } });
  assert.equal((await instance.result()).cents, 21);
});

test("and in a real node, where a missing converter only makes the instance wait", async (t) => {
  t.mock.method(console, "error", () => {});
  const node = await startNode();
  t.after(node.stop);
  const worker = new Worker({ cache: 0 });
  const routes = worker.workflow("Routes", addRoutes(worker));
  const echo = worker.workflow("Echo", async (_, { value }) => value);
  await node.serve(worker);
  assert.equal((await node.client.run(routes, { money: new Money(10) })).cents, 21);

  const lookalike = { $class: "Money", value: { $class: "", value: 1 } };
  assert.deepEqual(await node.client.run(echo, { value: lookalike }), lookalike);

  const body = JSON.stringify({ value: { $class: "Link", value: "http://localhost/" } });
  const id = (await node.client.transport.write({ method: "POST", path: "/v1/workflows/Echo/start", body })).id;
  await until(async () => (await node.client.waiting(id)).some(({ message }) => /converter Link/.test(message)));
  registerConverter(URL, { name: "Link", encode: String, decode: (text) => new URL(text) });
  assert.equal((await node.client.wait(id)).host, "localhost");
});

test("the data of a converter is kept exactly, also in the result of a step", async () => {
  class Row {}
  const decode = (data) => Object.assign(new Row(), data);
  registerConverter(Row, { name: "Row", encode: (row) => ({ ...row }), decode });
  const [worker, row] = [new Worker(), decode({ at: new Date(5), id: 7n })];
  const load = worker.step("Load", () => row);
  assert.deepEqual(await startFunction((ctx) => ctx.call(load), { worker }).result(), row);
});

test("a value that its converter would change fails its step, without a retry", async () => {
  for (const [value, message] of [
    [new Debt(1), /at \.sum is an instance of Debt, and the converter Money returns an instance of Money/],
    [new Taxed(1), /the converter Taxed decodes it to a different value/],
    [new Money(() => 1), /is a function/],
  ]) {
    const instance = startFunction((ctx) => ctx.run("make", () => ({ sum: value })));
    await assert.rejects(instance.result(), message);
    assert.deepEqual(instance.cluster.attempts, ["make"]);
  }
  assert.throws(() => registerConverter(Debt, { name: "Money", encode: String, decode: String }), /another class/);
  assert.throws(() => registerConverter(Debt, { encode: String }), /needs a class and/);
});

test("a run's result keeps the members of an array, and data that looks like a converted value", async () => {
  const values = [/(?<year>\d+)/.exec("in 2026"), { $class: "Money", value: 1 }];
  values[0].groups = { ...values[0].groups };
  await startFunction(async (ctx) => assert.deepEqual(await ctx.run("find", () => values), values)).result();
});

test("a value that would lose a member or its class is refused", async () => {
  class User {
    name = "ann";
  }
  class Sum {
    toJSON = () => "1.5";
  }
  for (const [value, viaRun, refusal] of [
    [Object.assign(new Map(), { total: 1 }), true, /a Map without its members total/],
    [Object.assign(new Map(), { total: 1 }), false, /a Map without its members total/],
    [Object.assign([1], { total: 1 }), false, /an array that would arrive without its members total/],
    [Object.assign(Buffer.from("a"), { type: "text" }), true, /a Buffer without its members type/],
    [{ user: new User() }, false, /at .user is an instance of User, and would arrive as a plain object/],
    [new Sum(), false, /Sum, and would arrive as the result of its toJSON/],
  ]) {
    const worker = new Worker();
    const step = worker.step("Make", () => value);
    const body = async (ctx) => void (await (viaRun ? ctx.run("make", () => value) : ctx.call(step)));
    await assert.rejects(startFunction(body, { worker }).result(), refusal);
  }
});

test("details that cannot be sent are left out with a warning, and the error stays", async () => {
  for (const details of [new Map(), "x".repeat(20000)]) {
    const instance = startFunction(async (ctx) => {
      const fail = () => Promise.reject(new NonRetryableError("no", { details }));
      const error = await ctx.run("fail", fail).catch((error) => error);
      assert.deepEqual([error.message, error.details], ["no", undefined]);
      assert.match(error.traceback, /warning: the error's details .*left out/);
    });
    await instance.result();
  }
});

test("a converter that loses a public member or digits is refused", async () => {
  class Bill {
    constructor(id, cents = 0) {
      Object.assign(this, { id, cents, _loadedAt: Math.random() });
    }
  }
  class Digits {
    #text;
    constructor(text) {
      this.#text = String(text);
    }
    toString() {
      return this.#text;
    }
  }
  registerConverter(Bill, { name: "Bill", encode: ({ id }) => id, decode: (id) => new Bill(id) });
  registerConverter(Digits, { name: "Digits", encode: Number, decode: (number) => new Digits(number) });
  const keep = (value) => startFunction(async (ctx) => void (await ctx.run("keep", () => value))).result();
  await assert.rejects(keep(new Bill(1, 450)), /the converter Bill changes its member cents/);
  await assert.rejects(keep(new Digits("0.12345678901234567891")), /the converter Digits changes .* toString/);
  await keep([new Bill(1), new Digits("0.5")]);
});

test("the data of a value is its enumerable members, and a bare subclass is its built-in type", async () => {
  const hidden = (value) => Object.defineProperty(value, "total", { value: 7 });
  for (const [value, arrives] of [
    [hidden({ a: 1, [Symbol("tag")]: 1 }), { a: 1 }],
    [hidden(class Rows extends Array {}.of(1)), [1]],
    [new (class LocalDate extends Date {})(0), new Date(0)],
  ]) {
    const instance = startFunction(async (ctx) => assert.deepEqual(await ctx.run("keep", () => value), arrives));
    assert.deepEqual([await instance.result(), instance.log], [null, ""]);
  }
});

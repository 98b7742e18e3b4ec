// The workflow Value, which generates a value from a seed and sends it along one route. See scenario_values.py.
import { inspect } from "node:util";
import { registerConverter, StepError } from "clusterd";
import { seeded } from "./generated.js";
import { effect, worker } from "./scenario_steps.js";

const ROUTES = ["run", "run", "run", "result", "argument", "child"];

class Money {
  constructor(cents) {
    this.cents = cents;
  }
}
class Rows extends Array {}
class Deadline extends Date {}
class Registry extends Map {}
class Declined extends Error {}
class Secret {
  #text = "sesame";
  get text() {
    return this.#text;
  }
}

registerConverter(Money, { name: "Money", encode: ({ cents }) => cents, decode: (cents) => new Money(cents) });

// Other routes than a run are JSON, to which the manual converts a Date and the like. They get none of those.
const PLAIN = [
  0,
  -7,
  0.1,
  1e300,
  2 ** 53,
  2n ** 70n,
  true,
  null,
  "",
  "é\n😀",
  "1",
  [],
  {},
  { $date: "x" },
  new Money(450),
];
const EXACT = [-0, NaN, 5n, "\0", "\ud800", new Date(1e12), Buffer.from("a"), new Uint8Array(2)];
const AWKWARD = [
  Infinity,
  "\0",
  new Set([1]),
  new Declined("no"),
  new Secret(),
  new Registry([[1, 2]]),
  /a/g,
  new Float64Array(1),
  () => 1,
  JSON.parse('{"__proto__": {"a": 1}}'),
  { $class: "Money", value: 1 },
];
// These are refused, or arrive with their enumerable data in a built-in class.
const TOLERABLE = [
  Object.assign([1], { cursor: "next" }),
  "abc".match(/(?<middle>b)/),
  Rows.of(1, 2),
  { [Symbol("tag")]: 1 },
  new URL("file:///a"),
];
const TOLERABLE_IN_RUN = [
  new Deadline(1e12),
  Object.assign(new Map(), { name: "m" }),
  Object.assign(new Date(0), { zone: "Europe/Paris" }),
  Object.assign(Buffer.from("a"), { type: "text/plain" }),
];

const show = (value) =>
  inspect(value, { depth: null, breakLength: Infinity, compact: true }).replaceAll("[Object: null prototype] ", "");

function sample(seed) {
  const pick = seeded(seed);
  const choose = (items) => items[pick(items.length)];
  const route = ROUTES[seed % ROUTES.length];
  const exact = route === "run";
  const marks = { ordinary: true, tolerable: false };
  const generate = (depth) => {
    if (depth === 0 && pick(4) > 0) return choose(exact ? [...PLAIN, ...EXACT] : PLAIN);
    if (depth === 0) {
      marks.ordinary = false;
      if (pick(3) > 0) return choose(AWKWARD);
      marks.tolerable = true;
      return choose(exact ? [...TOLERABLE, ...TOLERABLE_IN_RUN] : TOLERABLE);
    }
    const [first, second] = [generate(depth - 1), generate(pick(depth))];
    const shapes = [[first, second], { first, second }, { $map: first, "": second }];
    return choose(exact ? [...shapes, new Map([["key", [first, second]]]), new Set([[first], [second]])] : shapes);
  };
  return { value: generate(pick(4)), route, marks };
}

const make = ({ seed }) => effect("make", sample(seed).value);
worker.step("MakeValue", make, { retries: 1, backoffMs: 10 });
worker.step("ShowValue", ({ value }) => effect("receive", show(value)));
worker.workflow("ReturnValue", async (_, { seed }) => sample(seed).value);

worker.workflow("Value", async (ctx, { seed }) => {
  const { value, route, marks } = sample(seed);
  const report = { route, ...marks, sent: show(value) };
  const routes = {
    run: async () => show(await ctx.run("make", () => make({ seed }), { backoffMs: 10 })),
    result: async () => show(await ctx.call("MakeValue", { seed })),
    argument: () => ctx.call("ShowValue", { value }),
    child: async () => show(await ctx.start("ReturnValue", { seed })),
  };
  try {
    return { ...report, got: await routes[route]() };
  } catch (error) {
    if (!(error instanceof StepError || error instanceof TypeError)) throw error;
    return { ...report, refused: error.message };
  }
});

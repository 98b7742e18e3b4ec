// A worker that was written for release 0.11, with typed values. It is the counterpart of rules.py.
// released/0.11 has a journal of this function, so its operations must never change.
import { inspect, isDeepStrictEqual } from "node:util";
import { Client, Worker } from "clusterd";

const VALUE = { at: new Date(0), big: 2n ** 70n, tags: new Set([7]), bytes: new Uint8Array([255]) };

const worker = new Worker();
const echo = worker.step("JsEcho", ({ value }) => value);
const typed = worker.workflow("JsTyped", async (ctx, { value }) => {
  const seen = [value, await ctx.call(echo, { value }), await ctx.run("copy", () => VALUE)];
  await ctx.signal("go");
  seen.push(await ctx.call(echo, { value }));
  return seen.every((each) => isDeepStrictEqual(each, VALUE)) ? "equal" : inspect(seen);
});

if (process.argv[2] === "start") await new Client().start(typed, { value: VALUE }, { key: "JsTyped" });
else await worker.run();

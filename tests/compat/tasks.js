// The counterpart of tasks.py. released/0.5 has instances of these functions, so they must never change.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { Client, Encryption, Worker } from "clusterd";

const ROLE = process.argv[2];
const DECADE_MS = 3650 * 86_400_000;
const FIRST_KEY = "idempotency-Js";
const text = "private ".repeat(Number(process.env.SIZE) / 8);
const client = new Client({ codec: new Encryption(process.env.KEY) });
const worker = new Worker({ client });

const echo = worker.task("JsRepeat", (args) => args.text);

const charge = worker.task("JsCharge", async (_, call) => {
  if (ROLE === "first") {
    writeFileSync(FIRST_KEY, call.idempotencyKey);
    await setTimeout(3_600_000);
  }
  return call.idempotencyKey;
});

const carry = worker.workflow("JsCarry", async (ctx, args) => {
  const made = await ctx.run("make", () => ROLE + args.text);
  return [made, await ctx.signal("early"), await ctx.signal("resume")];
});

if (ROLE === "begin") {
  assert.equal(await client.run(echo, { text }, { key: "done-Js" }), text);
  await client.start(echo, { text: "early" }, { key: "debounced-Js", debounceMs: DECADE_MS });
  await client.start(charge, {}, { key: "charge-Js" });
  await client.signal(await client.start(carry, { text }, { key: "carry-Js" }), "early", text);
} else if (ROLE === "finish") {
  assert.equal(await client.run(echo, { text }, { key: "done-Js" }), text);
  assert.equal(await client.run(echo, { text: "late" }, { key: "debounced-Js", debounceMs: 1 }), "late");
  assert.equal(await client.run(charge, {}, { key: "charge-Js" }), readFileSync(FIRST_KEY, "utf8"));
  await client.signal(await client.start(carry, { text }, { key: "carry-Js" }), "resume", "now");
  assert.deepEqual(await client.run(carry, { text }, { key: "carry-Js" }), [`first${text}`, text, "now"]);
} else {
  await worker.run();
}

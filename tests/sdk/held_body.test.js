// The body of a function waits until the verdict on its arguments is recorded. Nothing else may differ from release 0.9,
// whichever SDK continues the instance, and at whichever point.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import { startNode } from "clusterd/testing";
import { z } from "zod";
import { logOf, serving, until } from "./helpers.js";
import { COMMITS, load } from "./released.js";

const node = await startNode();
after(node.stop);
const { client } = node;
const control = (...args) => execFileSync(process.env.CLUSTERCTL_PROGRAM, ["--data-dir", node.dataDir, ...args]);
const withId = z.object({ id: z.string().default(() => randomUUID()) });
let names = 0;

async function workerOf(release, name, body, { schema = withId, ...options } = {}) {
  const { Client, Worker } = load(release, "index");
  const worker = new Worker({ client: new Client({ dataDir: node.dataDir }), ...options });
  worker.workflow(name, body, { schema });
  await worker.declare();
  return worker;
}

/** Returns a schema that calls `action` in the first activation. */
function acting(action, schema = withId) {
  let count = 0;
  return schema.refine(() => (count++ === 0 && action(), true));
}

async function journalOf(instance) {
  return (await client.transport.request({ method: "GET", path: `/v1/instances/${instance}/journal` })).entries;
}

async function operationsOf(instance) {
  return (await journalOf(instance)).filter(({ type }) => type === "operation").map(({ name }) => name);
}

/** Has each kind of effect before its first wait, and issues operations in an order that only microtasks decide. */
async function everything(ctx, { id }) {
  const own = [id, ctx.now().getTime(), ctx.random(), ctx.uuid(), ctx.changed("new")];
  ctx.log("began");
  ctx.publish("began", true);
  const branch = async (ticks) => {
    for (let tick = 0; tick < ticks; tick++) await null;
    return ctx.run(`after ${ticks}`, () => own);
  };
  const [recorded] = await Promise.all([2, 0, 1].map(branch));
  await ctx.signal("go");
  return { own, recorded };
}

async function checkEverything(instance, verdicts = ["clusterd:defaults"]) {
  await client.signal(instance, "go");
  const { own, recorded } = await client.wait(instance);
  assert.deepEqual(own, recorded);
  assert.deepEqual([own[1], own[4]], [(await journalOf(instance))[0].time_ms, true]);
  assert.deepEqual(await operationsOf(instance), [...verdicts, "new", "after 0", "after 1", "after 2", "go"]);
  assert.deepEqual([await client.published(instance), await logOf(client, instance)], [{ began: true }, "began\n"]);
}

test("the first run starts at its call, and only after the verdict is recorded", async () => {
  const { tracing } = load("today", "tracing");
  for (const middleware of [[], [tracing()]]) {
    const name = `Main${++names}`;
    let executions = 0;
    const body = async (ctx) => {
      let count = ++executions;
      const first = ctx.run("first", async () => [count, (await operationsOf(ctx.instance))[0]]);
      count++; // Only a replay could give a late run the earlier value.
      return first;
    };
    const worker = await workerOf("today", name, body, { middleware });
    assert.deepEqual(await serving(worker, () => client.run(name)), [1, "clusterd:defaults"]);
  }
});

for (const release of [...Object.keys(COMMITS), "today"]) {
  const recordsVerdicts = release !== "0.3";
  for (const [first, second] of [
    [release, "today"],
    ["today", release],
  ].slice(0, recordsVerdicts && release !== "today" ? 2 : 1))
    test(`${second} replays a journal of ${first}`, async () => {
      const name = `Main${++names}`;
      const worker = await workerOf(first, name, everything);
      const instance = await client.start(name, recordsVerdicts ? {} : { id: "given" });
      await serving(worker, () => until(async () => (await operationsOf(instance)).includes("go")));
      const verdicts = recordsVerdicts ? undefined : [];
      await serving(await workerOf(second, name, everything), () => checkEverything(instance, verdicts));
    });

  if (recordsVerdicts)
    test(`${release} begins the body after today's worker has recorded only the verdict`, async () => {
      const name = `Main${++names}`;
      const worker = await workerOf("today", name, everything, { schema: acting(() => worker.stop()) });
      const instance = await client.start(name);
      await worker.serve();
      assert.deepEqual(await operationsOf(instance), ["clusterd:defaults"]);
      await serving(await workerOf(release, name, everything, { cache: 0 }), () => checkEverything(instance));
    });
}

/** Runs a function with today's SDK and with that of 0.9, with and without the cache. Returns what all have recorded. */
async function compared(body, optionsFor) {
  const fates = [];
  for (const release of ["0.9", "today"])
    for (const cache of [100, 0]) {
      const name = `Main${++names}`;
      const worker = await workerOf(release, name, body, { cache, ...optionsFor(() => instance) });
      const instance = await client.start(name);
      const result = await serving(worker, () => client.wait(instance).catch(({ state }) => state));
      const log = (await logOf(client, instance)).replace(/^ +at .*\n/gm, "");
      fates.push({ result, operations: await operationsOf(instance), log });
      assert.deepEqual(fates.at(-1), fates[0], `${release} with a cache of ${cache}`);
    }
  return fates[0];
}

test("a middleware that issues operations beside the body keeps its order", async () => {
  const workflow = async (ctx, proceed) => {
    const result = proceed();
    for (let tick = 0; tick < 20; tick++) await null;
    await ctx.run("beside", () => 1);
    return result;
  };
  const { operations } = await compared(
    (ctx) => ctx.run("first", () => 1),
    () => ({ middleware: [{ workflow }] }),
  );
  assert.deepEqual(operations, ["clusterd:defaults", "first", "beside"]);
});

test("a cancellation before the verdict reaches the body, and no step begins", async () => {
  let began = 0;
  const body = async (ctx) => {
    try {
      await ctx.run("first", () => began++);
    } finally {
      await ctx.run("clean up", () => 1);
    }
  };
  const cancelling = (instance) => ({ schema: acting(() => control("workflow", "cancel", String(instance()))) });
  const { result, operations } = await compared(body, cancelling);
  assert.deepEqual([result, operations, began], ["cancelled", ["clusterd:defaults", "first", "clean up"], 0]);
});

test("a function that fails or restarts at once does so as before", async () => {
  const failing = () => Promise.reject(new Error("no"));
  assert.equal((await compared(failing, () => ({}))).result, "failed");
  const restarting = (ctx, { id }) => (id === "again" ? ctx.run("first", () => id) : ctx.restart({ id: "again" }));
  assert.equal((await compared(restarting, () => ({}))).result, "again");
});

test("a refused verdict causes one warning, and the function goes on", async () => {
  control("setting", "set", "value_max", "4096");
  const schema = z.object({ text: z.string().default("x".repeat(5000)) });
  const body = (ctx, { text }) => ctx.run("first", () => text.length);
  const { result, log } = await compared(body, () => ({ schema }));
  assert.equal(result, 5000);
  assert.match(log, /^warning: a replay may get another value[^\n]*\n$/);
});

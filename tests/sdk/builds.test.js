// A TypeScript program as a job of type worker: which instances move to a new build, and that a trial has no effect.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { collect, SLOWNESS, until } from "./helpers.js";

const { resolve } = createRequire(import.meta.url);

// Each function returns the build that ends it. In build 2, all but Same, Added, Calls and Pinned no longer fit their journals.
const program = (effects) => `
  const { appendFileSync } = require("node:fs");
  const { Worker } = require(${JSON.stringify(resolve("clusterd"))});
  const { z } = require(${JSON.stringify(resolve("zod"))});
  const build = Number(process.env.CLUSTERD_BUILD);
  const worker = new Worker();
  const define = (name, first, options) =>
    worker.workflow(name, async (ctx) => {
      await first(ctx);
      ctx.publish("ready", true);
      await ctx.signal("go", { schema: name === "Signal" && build > 1 ? z.string() : z.any() });
      ctx.stream("out").write(build);
      await ctx.run("last", () => appendFileSync(${JSON.stringify(effects)}, name + build + "\\n"));
      return build;
    }, options);
  const first = (ctx) => ctx.run("first", () => {});
  define("Same", first);
  define("Pinned", first, { pinned: true });
  define("Never", first, { move: "never" });
  define("Renamed", (ctx) => ctx.run("first " + build, () => {}));
  define("Throws", (ctx) => first(ctx).then(() => build > 1 && null.member));
  define("Arguments", first, { schema: z.object({ n: build > 1 ? z.string() : z.number() }) });
  define("Signal", first);
  define("Field", first, { schema: z.object({ [build > 1 ? "m" : "n"]: z.number().optional() }) });
  define("Retyped", first, { schema: z.object({ n: build > 1 ? z.coerce.string() : z.number() }) });
  define("Added", first, { schema: z.object({ n: z.number(), ...(build > 1 && { m: z.number().default(0) }) }) });
  const echo = worker.step("Echo", (args) => args);
  define("Calls", (ctx) => ctx.call(echo, { id: ctx.uuid(), list: [{ n: 1, ...(build > 1 && { m: 0 }) }] }));
  define("Swapped", (ctx) => Promise.all((build > 1 ? [2, 1] : [1, 2]).map((n) => ctx.call(echo, { n }))));
  define("Member", (ctx) => ctx.call(echo, { [build > 1 ? "m" : "n"]: 1 }));
  define("Draws", async (ctx) => Array.from({ length: build }, () => ctx.uuid()));
  const child = worker.workflow("Child", async () => build, {
    schema: z.object({ [build > 1 ? "m" : "n"]: z.number().default(0) }),
  });
  worker.workflow("Parent", async (ctx) => {
    ctx.publish("ready", true);
    await ctx.signal("go");
    return [await ctx.start(child, { n: 1 }), await ctx.start(child, {})];
  }, { pinned: true });
  worker.workflow("Late", async (ctx) => {
    ctx.publish("ready", true);
    await ctx.signal("go");
    return await ctx.signal("note", { schema: build > 1 ? z.string() : z.number() });
  });
  worker.workflow("Restarts", async (ctx, { last, ...rest }) => {
    ctx.publish("round", last ? 2 : 1);
    await ctx.signal("go");
    return last ? rest : ctx.restart({ ...rest, last: true });
  }, { schema: z.object({ last: z.boolean(), ...(build > 1 && { discount: z.number().optional() }) }) });
  worker.run();`;

const EXPECTED = {
  ...{ Same: 2, Pinned: 1, Renamed: 1, Throws: 1, Arguments: 1, Signal: 1, Field: 1, Added: 2 },
  ...{ Calls: 2, Swapped: 1, Member: 1, Draws: 1, Never: 1, Retyped: 1 },
};

test("the option move of a workflow is checked", () => {
  for (const options of [{ move: true }, { move: "always" }, { move: "automatic", pinned: true }])
    assert.throws(() => new Worker().workflow("Order", async () => {}, options), /move must be/);
});

test("an instance moves to a new build only if that can continue it", { timeout: 120000 * SLOWNESS }, async (t) => {
  const node = await startNode();
  const { client } = node;
  t.after(async () => {
    await client.jobs.stop("shop");
    await until(
      async () => (await client.sql("SELECT 1 FROM allocation WHERE state IN ('placed', 'running')")).length === 0,
    );
    await node.stop();
  });
  const [effects, file] = ["effects", "shop.cjs"].map((name) => join(node.dataDir, "..", name));
  const deploy = async (build) => {
    writeFileSync(file, `// Build ${build}\n${program(effects)}`);
    const job = `job shop {
      type = worker  exec = [${JSON.stringify(process.execPath)}, "shop.cjs"]  files = ["shop.cjs"]
      update = {min_healthy: 100ms}  move = automatic
    }`;
    await client.jobs.run(job, { files: { "shop.cjs": file } });
    await until(
      async () => (await client.sql("SELECT 1 FROM worker_build WHERE build = ?1 AND state = 'current'", build)).length,
    );
  };

  await deploy(1);
  const ids = {};
  for (const name in EXPECTED) ids[name] = await client.start(name, { n: 1 });
  for (const id of Object.values(ids)) await until(async () => (await client.published(id)).ready);
  const parent = await client.start("Parent", {});
  await until(async () => (await client.published(parent)).ready);
  const forced = await client.start("Late", {});
  await until(async () => (await client.published(forced)).ready);
  await client.signal(forced, "note", 7);
  await deploy(2);
  await client.move(ids.Same);
  await until(async () => (await client.sql("SELECT 1 FROM pi_instance WHERE id = ?1 AND build = 2", ids.Same)).length);
  assert.equal(await client.count({ build: "shop@2" }), 1);
  for (const [name, build] of Object.entries(EXPECTED)) {
    await client.signal(ids[name], "go", 7);
    assert.equal(await client.wait(ids[name]), build, name);
    assert.deepEqual(
      (await collect(client.stream(ids[name], "out"))).map(({ value }) => value),
      [build],
    );
  }
  assert.deepEqual(
    readFileSync(effects, "utf8").trim().split("\n"),
    Object.entries(EXPECTED).map((pair) => pair.join("")),
  );

  // The children of an old instance use its build, even those that the new one could run.
  await client.signal(parent, "go");
  assert.deepEqual(await client.wait(parent), [1, 1]);

  // A signal that was queued before a forced move is not dropped if the new build refuses it.
  await client.move(forced, { force: true });
  await until(async () => (await client.sql("SELECT 1 FROM pi_instance WHERE id = ?1 AND build = 2", forced)).length);
  await client.signal(forced, "go");
  const blocked = "SELECT 1 FROM pi_history WHERE instance = ?1 AND kind = 'blocked'";
  await until(async () => (await client.sql(blocked, forced)).length);

  // A restart does not take an instance to an older build that lacks a field of its arguments.
  const keeps = await client.start("Restarts", { last: false, discount: 3 });
  const returns = await client.start("Restarts", { last: false });
  const inRound = (id, round) => until(async () => (await client.published(id)).round === round);
  for (const id of [keeps, returns]) await inRound(id, 1);
  await client.transport.write({ method: "POST", path: "/v1/jobs/shop/revert" });
  await until(
    async () => (await client.sql("SELECT 1 FROM worker_build WHERE build = 1 AND state = 'current'")).length,
  );
  for (const id of [keeps, returns]) await client.signal(id, "go").then(() => inRound(id, 2));
  const rows = await client.sql(
    "SELECT build, refusal FROM pi_instance WHERE id IN (?1, ?2) ORDER BY id",
    keeps,
    returns,
  );
  assert.deepEqual([rows[0].build, rows[1].build], [2, 1]);
  assert.match(rows[0].refusal, /would lose the recorded field discount/);
  await client.signal(keeps, "go");
  assert.deepEqual(await client.wait(keeps), { discount: 3 });
});

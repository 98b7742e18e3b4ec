// A workflow function that declares the parameter `scheduled` gets the time of its periodic job.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { until } from "./helpers.js";

test("a periodic job passes its scheduled time", async (t) => {
  const node = await startNode();
  t.after(node.stop);
  const worker = new Worker();
  let given;
  const parameters = [{ name: "depth" }, { name: "scheduled", type: "text", default: "" }];
  worker.workflow("Report", (ctx, args) => ctx.run("note", () => (given = args)), { parameters });
  await node.serve(worker);
  assert.deepEqual(await node.client.run("Report", { depth: 1 }), { depth: 1, scheduled: "" });
  await node.client.jobs.run(
    'job often { type = periodic\n schedule = "@every 1s"\n workflow = Report\n args = {depth: 3} }',
  );
  await until(() => given.depth === 3);
  assert.match(given.scheduled, /^\d{4}-.*Z$/);
});

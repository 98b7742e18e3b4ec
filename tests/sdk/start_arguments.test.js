// On a real node: a strict schema gets only those arguments of an event or a failure that it lists.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "clusterd";
import { startNode } from "clusterd/testing";
import { z } from "zod";

test("a strict schema gets the arguments that it lists", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  const worker = new Worker();
  const echo = async (_, args) => args;
  const strict = z.strictObject({ value: z.number(), due: z.date().optional() });
  const onFailure = worker.task("Alert", (args) => args, { schema: z.strictObject({ instance: z.number() }) });
  worker.workflow("Strict", echo, { on: "one", schema: strict, onFailure });
  worker.workflow("Loose", echo, { on: "two", schema: z.looseObject({ value: z.number() }) });
  await node.serve(worker);
  const { client } = node;

  await client.emit("one", 1);
  assert.deepEqual(await client.wait(1), { value: 1 });
  await client.emit("two", 2);
  assert.deepEqual(await client.wait(2), { event: "two", key: null, value: 2 });
  await assert.rejects(client.run("Strict", { value: 3, key: "mine" }), /Unrecognized key/);
  assert.deepEqual(await client.wait(4), { instance: 3 });
});

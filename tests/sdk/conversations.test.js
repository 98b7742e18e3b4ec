// A wait for several request names, closed streams and successful chunks. test_conversations.py has the cluster's rules.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Worker } from "clusterd";
import { startNode, TestCluster } from "clusterd/testing";
import { z } from "zod";
import { collect, SLOWNESS } from "./helpers.js";

const worker = new Worker({ cache: 0 }); // Every activation is a replay.
const names = ["add", "stop"];

const desk = worker.workflow("Desk", async (ctx, { checks }) => {
  const seen = [];
  while (seen.at(-1)?.[0] !== "stop") {
    const { name, value, reply } = await ctx.request(names, checks ? { schema: z.number() } : {});
    reply(seen.push([name, value]));
  }
  return seen;
});

const chat = worker.workflow("Chat", async (ctx) => {
  const answer = (call) => {
    call.stream("s").write(call.attempt);
    if (call.attempt === 1) throw new Error("try again");
  };
  await ctx.run("answer", answer, { backoffMs: 1 });
  ctx.stream("s").close();
  await ctx.signal("bye");
  const failure = (work) => ctx.run("late", work).catch(({ message }) => message);
  return [await failure((call) => call.stream("s").write(0)), await failure((call) => call.stream("t").close())];
});

let node;
before(async () => {
  node = await startNode();
  await node.serve(worker);
});
after(() => node.stop());

for (const checks of [false, true]) {
  test(`an idle instance takes a name that its code has gained, ${checks ? "with" : "without"} a schema`, async () => {
    const id = await node.client.start(desk, { checks });
    const ask = (name, value) => node.client.request(id, name, value, { timeoutMs: 60000 * SLOWNESS });
    assert.equal(await ask("add", 1), 1);
    if (checks) await assert.rejects(ask("add", "no number"), { reason: "refused" });
    names.push(`clear-${checks}`);
    assert.deepEqual([await ask(names.at(-1), 2), await ask("stop", 3)], [2, 3]);
    assert.deepEqual((await node.client.wait(id)).flat(), ["add", 1, names.at(-1), 2, "stop", 3]);
  });
}

test("the test kit knows several names", async () => {
  const instance = new TestCluster(worker).start(desk, {});
  assert.deepEqual([await instance.request("add", 1), await instance.request("stop", 2)], [1, 2]);
  assert.deepEqual((await instance.result()).flat(), ["add", 1, "stop", 2]);
});

test("a closed stream ends its readers, who may omit failed attempts, and refuses writers", async () => {
  const id = await node.client.start(chat);
  const read = async (options) => (await collect(node.client.stream(id, "s", options))).map(({ value }) => value);
  assert.deepEqual([await read({ successful: true }), await read()], [[2], [2]]);
  await node.client.signal(id, "bye");
  assert.match(String(await node.client.wait(id)), /"s" is closed.*cannot close a stream/s);
});

// The TypeScript side of test_typed_values.py and test_edits.py: `worker` or `client`. KEY has the key, if there is one.
import assert from "node:assert/strict";
import { inspect } from "node:util";
import { Client, Encryption, Worker } from "clusterd";

const client = new Client({ codec: process.env.KEY ? new Encryption(process.env.KEY) : undefined });

if (process.argv[2] === "worker") {
  const worker = new Worker({ client, cache: 0 });
  const echo = worker.task("JsEcho", ({ value }) => value);
  worker.task("JsShow", ({ value }) => inspect(value, { breakLength: Infinity }));
  const child = worker.workflow("JsChild", async (ctx) => {
    const request = await ctx.request("ask");
    request.reply(request.value);
    return ctx.signal("go");
  });
  worker.workflow("JsTour", async (ctx, { value, again = true }) => {
    if (again) return ctx.restart({ value, again: false });
    const started = ctx.start(child, {});
    const asked = await started.ask("ask", await ctx.call(echo, { value }));
    await started.signal("go", await ctx.run("copy", () => asked));
    const result = await started;
    ctx.publish("waits", true);
    const request = await ctx.request("ask");
    request.reply(request.value);
    return [result, await ctx.signal("go")];
  });
  await worker.run();
} else {
  const value = {
    bytes: [Buffer.from([0, 255]), new Uint8Array([1])],
    due: new Date(1e12),
    text: new Date(1e12).toJSON(),
    byDay: new Map([[new Date(0), new Set([1n, 2n ** 70n])]]),
  };
  const instance = await client.start("JsTour", { value });
  while (!(await client.published(instance)).waits) await new Promise((resolve) => setTimeout(resolve, 20));
  assert.deepEqual(await client.request(instance, "ask", value), value);
  await client.signal(instance, "go", value);
  assert.deepEqual(await client.wait(instance), [value, value]);
  const [task] = await client.startMany("JsEcho", [{ value }]);
  assert.deepEqual(await client.wait(task), value);
  assert.deepEqual(await client.wait(await client.fork(task)), value);
  assert.equal(await client.run("Show", { data: Buffer.from("hi"), day: new Date(0) }), "(b'hi', 1970)");
  assert.deepEqual(await client.run("Bytes"), { data: [Buffer.from([255])], day: "2030-01-01" });
  await assert.rejects(client.schedule("daily", "0 0 * * *", "JsEcho", { value }), /must be plain JSON/);
}

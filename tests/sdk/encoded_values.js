// The TypeScript side of test_encoded_values.py: `worker`, `refer JSON`, or `client PREFIX SIZE`.
// KEYS has the keys, if any.
import assert from "node:assert/strict";
import { Client, Encryption, NonRetryableError, Worker } from "clusterd";

const [role, prefix, size] = process.argv.slice(2);
const keys = process.env.KEYS.split(",").filter(Boolean);
const client = new Client({ codec: keys.length > 0 ? new Encryption(...keys) : undefined });

if (role === "worker") {
  const worker = new Worker({ client, cache: 0 });
  const echo = worker.task(
    "JsEcho",
    ({ text }, call) => {
      call.log("got", text.slice(0, 20));
      call.stream("out").write(text.slice(0, 20));
      return text;
    },
    { retries: 0, backoffMs: 50, backoffMaxMs: 50 },
  );
  const child = worker.workflow("JsChild", async (ctx) => {
    const request = await ctx.request("ask");
    request.reply(request.value);
    return ctx.signal("go");
  });
  worker.workflow("JsTour", async (ctx, { text, again = true }) => {
    if (again) return ctx.restart({ text, again: false });
    const started = ctx.start(child, {});
    const asked = await started.ask("ask", await ctx.call(echo, { text }));
    await started.signal("go", await ctx.run("copy", () => asked, { concurrency: 1, limitBy: text.slice(0, 20) }));
    ctx.publish("state", await started);
    ctx.stream("out").write(text.slice(0, 20));
    const refused = await ctx.request("ask");
    refused.refuse(refused.value.slice(0, 20), { text: refused.value.slice(0, 20) });
    const request = await ctx.request("ask");
    request.reply(request.value);
    return ctx.signal("go");
  });
  worker.workflow("JsFail", (ctx, { text }) =>
    ctx.run("fail", () => {
      throw new NonRetryableError(text, { details: { text: text.repeat(900) }, cause: new Error(text) });
    }),
  );
  worker.workflow("JsKeep", async (ctx, { value }) => [await ctx.run("copy", () => value), await ctx.signal("go")]);
  worker.task("JsWrite", ({ value }, call) => (call.stream("out").write(value), value));
  worker.workflow("JsTalk", async (ctx, { fails }) => {
    ctx.stream("out").write("one");
    if (fails) {
      ctx.stream("out").write("two");
      throw new Error("failed");
    }
    ctx.stream("out").close();
    await ctx.run("first", () => 1);
    await ctx.run("second", () => 2);
  });
  const bare = worker.task("JsBare", () => 1, { schedule: "0 0 29 2 *", backoffMs: 50, backoffMaxMs: 50 });
  worker.workflow("JsParent", async (ctx) => {
    await ctx.call(bare);
    return ctx.start(bare);
  });
  await worker.run();
} else if (role === "refer") {
  const value = [JSON.parse(prefix), "x".repeat(Number(size))];
  console.log(await client.start("PyKeep", { value }, { delayMs: 3_600_000, releaseFiles: true }));
} else {
  const text = "secret-tour-text".repeat(Number(size));
  const short = text.slice(0, 20);
  const id = await client.start(`${prefix}Tour`, { text });
  // A restart would leave the requests unanswered.
  for await (const chunk of client.stream(id, "out")) if (chunk.value === short) break;
  await assert.rejects(client.request(id, "ask", text), { message: short, details: { text: short } });
  assert.ok((await client.request(id, "ask", text)) === text);
  assert.ok((await client.published(id)).state === text);
  await client.bulk("signal", { workflow: `${prefix}Tour`, state: "running" }, { signal: { name: "go", value: text } });
  assert.ok((await client.wait(id)) === text);
  const ids = await client.startMany(`${prefix}Echo`, [{ text }, { text: short }]);
  assert.ok((await client.wait(ids[0])) === text);
  await client.wait(ids[1]);
  assert.equal((await client.instance(ids[1])).result, short);
  await assert.rejects(client.run(`${prefix}Fail`, { text: short }), (error) => {
    assert.ok(error.message.includes(short));
    assert.equal(error.causedBy.message, short);
    return true;
  });
  const odd = { $encoded: "AAAAAAAA" };
  const signal = { key: `odd-${id}`, signal: "go", value: odd };
  const kept = await client.signalWithStart(`${prefix}Keep`, { value: odd }, signal);
  assert.deepEqual(await client.wait(kept.id), [odd, odd]);
  await assert.rejects(client.signal(id, "go", "x".repeat(64 << 20)), /the limit is 64 MiB/);
}

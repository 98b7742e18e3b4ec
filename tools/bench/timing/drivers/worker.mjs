// The tasks and workflow functions that the rows run in TypeScript. worker.py has the same in Python.
import { createRequire } from "node:module";

const { Worker } = createRequire(import.meta.url)("clusterd");
export const worker = new Worker({ concurrency: 64 });

worker.task("TsLength", async ({ text }) => text.length);

export const chain = worker.workflow("TsChain", async (ctx, { n }) => {
  for (let i = 0; i < n; i++) await ctx.run("step", () => "link");
  ctx.publish("progress", "published");
  return `chained ${n}`;
});

worker.workflow("TsChunks", async (ctx, { n }) => {
  await ctx.run("write", (call) => {
    const stream = call.stream("text");
    for (let i = 0; i < n; i++) stream.write(`token ${i}\n`);
  });
  return `wrote ${n}`;
});

worker.workflow("TsAnswer", async (ctx) => {
  const request = await ctx.request("ask");
  request.reply(`answered ${request.value.length}`);
});

if (import.meta.main) await (process.argv[2] === "register" ? worker.declare() : worker.run());

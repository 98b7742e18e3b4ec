// The TypeScript worker of workers.py.
import { Worker } from "clusterd";
import { pack, unpack } from "./payloads.mjs";

const worker = new Worker();

worker.workflow("Three", async (ctx, { n }) => {
  for (const step of ["first", "second", "third"]) n = unpack(await ctx.run(step, () => pack(n + 1)));
  return n;
});
worker.task("AddThree", ({ n }) => unpack(n) + 3);

await worker.run();

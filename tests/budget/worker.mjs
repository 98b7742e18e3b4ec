// The TypeScript worker of workers.py.
import { Worker } from "clusterd";

const worker = new Worker();

worker.workflow("Three", async (ctx, { n }) => {
  for (const step of ["first", "second", "third"]) n = await ctx.run(step, () => n + 1);
  return n;
});
worker.task("AddThree", ({ n }) => n + 3);

await worker.run();

// The counterpart of restate-service.mjs: a workflow function with three durable steps.
import { Worker } from "clusterd";

const worker = new Worker({ concurrency: 256 });

worker.workflow("Three", async (ctx, { n }) => {
  for (const step of ["first", "second", "third"]) n = await ctx.run(step, () => n + 1);
  return { n };
});

await worker.run();

// The counterpart of restate-service.mjs: a workflow function with three durable steps.
import { Worker } from "clusterd";
import { pack, schema, unpack } from "./payloads.mjs";

const worker = new Worker({ concurrency: 256 });

async function three(ctx, { n }) {
  for (const step of ["first", "second", "third"]) n = unpack(await ctx.run(step, () => pack(n + 1)));
  return { n };
}

worker.workflow("Three", three, { schema });

await worker.run();

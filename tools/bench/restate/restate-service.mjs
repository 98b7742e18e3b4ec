// The counterpart of clusterd-function.mjs: a handler with three durable steps.
import * as restate from "@restatedev/restate-sdk";

async function run(context, { n }) {
  for (const step of ["first", "second", "third"]) n = await context.run(step, () => n + 1);
  return { n };
}

await restate.serve({ services: [restate.service({ name: "Three", handlers: { run } })], port: 9080 });

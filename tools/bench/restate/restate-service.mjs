// The counterpart of clusterd-function.mjs: a handler with three durable steps.
import * as restate from "@restatedev/restate-sdk";
import { pack, schema, unpack } from "./payloads.mjs";

async function run(context, request) {
  let { n } = schema?.parse(request) ?? request;
  for (const step of ["first", "second", "third"]) n = unpack(await context.run(step, () => pack(n + 1)));
  return { n };
}

await restate.serve({ services: [restate.service({ name: "Three", handlers: { run } })], port: 9080 });

// The counterpart of shop.py. released/0.4 has this file in two builds, so it must never change.
import { createRequire } from "node:module";

const { Worker } = createRequire(import.meta.url)("clusterd");
const BUILD = process.env.CLUSTERD_BUILD;
const worker = new Worker();

const ship = worker.step("JsShip", () => `shipped by ${BUILD}`);

worker.workflow("JsOrder", async (ctx) => {
  const charged = await ctx.run(`charge ${BUILD}`, (call) => {
    call.stream("progress").write("charging");
    return `charged by ${BUILD}`;
  });
  ctx.publish("pay", await ctx.link("paid", { ttlMs: 3650 * 86_400_000 }));
  const request = await ctx.request("total");
  const paid = await ctx.signal("paid");
  request.reply(request.value + paid);
  ctx.stream("progress").write("paid");
  return [charged, paid, await ctx.call(ship)];
});

await worker.run();

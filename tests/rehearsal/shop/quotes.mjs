// The worker that `clusterctl deploy` runs beside the shop. Each order awaits a Quote, whose parts name their release.
import { Worker } from "clusterd";

const RELEASE = 1;
const CAN_PRICE = true;
const worker = new Worker();
const patient = { retries: 10000, backoffMs: 500, backoffMaxMs: 2000 };

const shipping = worker.step(
  "Shipping",
  () => {
    if (!CAN_PRICE) throw new Error("this release cannot price");
    return RELEASE;
  },
  patient,
);

worker.workflow("Quote", async (ctx, { item }) => {
  const first = await ctx.call(shipping, {});
  if (item.startsWith("held-")) await ctx.signal("approve");
  return [first, RELEASE, await ctx.run("tax", () => RELEASE, patient)].join();
});

await worker.run();

// A saga with an approval: it reserves stock, waits up to a day for a person, and charges. If anything goes wrong, or the
// instance is cancelled, it releases the stock again.
//
//   node saga.mjs &
//   id=$(clusterctl workflow start Checkout '{"order": {"id": "A-1", "cents": 4200}}')
//   clusterctl workflow signal $id approve true
import { NonRetryableError, Worker } from "clusterd";

const worker = new Worker();

const charge = worker.step(
  "Charge",
  ({ order }, call) => {
    if (order.cents > 100_000) throw new NonRetryableError("the card was declined");
    // A real payment service would get this as the idempotency key, which is the same for every attempt.
    call.log(`charging ${order.cents} cents as ${call.idempotencyKey}`);
    return `receipt-${order.id}`;
  },
  { retries: 5, rate: "10/s" },
);

worker.workflow("Checkout", async (ctx, { order }) => {
  const hold = await ctx.run("reserve", () => `hold-${order.id}`);
  try {
    ctx.publish("status", "waiting for approval");
    if (!(await ctx.signal("approve", { timeoutMs: 24 * 3_600_000 }))) throw new NonRetryableError("rejected");
    const receipt = await ctx.call(charge, { order });
    ctx.publish("status", "paid");
    return receipt;
  } catch (error) {
    await ctx.run("release", (call) => call.log(`releasing ${hold}`));
    ctx.publish("status", "released");
    throw error;
  }
});

await worker.run();

// A shopping cart: one keyed workflow for each customer, which answers requests and ends when it is left alone.
//
//   node cart.mjs &
//   node cart.mjs ann add lamp
//   node cart.mjs ann remove lamp
//   node cart.mjs ann checkout
import { Client, RequestError, TimeoutError, Worker } from "clusterd";

const PRICES = new Map([
  ["lamp", 4200],
  ["tea", 350],
]);
const IDLE_MS = 7 * 86_400_000;

// A step can run more than once. A real payment provider takes this key, and charges once for it.
function charge(call, cents) {
  return `charged ${cents} cents with the key ${call.idempotencyKey}`;
}

const worker = new Worker();

// Returns what was bought. It handles one request at a time, so it needs no lock.
const cart = worker.workflow("Cart", async (ctx) => {
  const items = [];
  for (;;) {
    let request;
    try {
      request = await ctx.request("change", { timeoutMs: IDLE_MS });
    } catch (error) {
      if (error instanceof TimeoutError) return [];
      throw error;
    }
    const { action, item } = /** @type {any} */ (request.value ?? {});
    if (action === "checkout" && items.length > 0) {
      const cents = items.reduce((sum, each) => sum + Number(PRICES.get(each)), 0);
      request.reply(await ctx.run("charge", (call) => charge(call, cents)));
      return items;
    }
    if (action === "checkout") {
      request.refuse("the cart is empty");
    } else if (action === "add" && PRICES.has(item)) {
      items.push(item);
      request.reply(items.join(", "));
    } else if (action === "remove" && items.includes(item)) {
      items.splice(items.indexOf(item), 1);
      request.reply(items.join(", "));
    } else if (action === "add" || action === "remove") {
      request.refuse(`there is no ${item}`);
    } else {
      request.refuse("the action must be add, remove or checkout");
    }
  }
});

// A web application would do this in its handler. A request that comes after a checkout gets a new cart.
function change(customer, action, item = "") {
  const options = { start: { workflow: cart, labels: { customer } }, timeoutMs: 60_000 };
  return new Client().request({ key: `cart-${customer}` }, "change", { action, item }, options);
}

if (process.argv.length === 2) {
  await worker.run();
} else {
  try {
    console.log(await change(...process.argv.slice(2)));
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    console.error(`refused: ${error.message}`);
    process.exitCode = 1;
  }
}

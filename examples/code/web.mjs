// An Express application that starts the Checkout of saga.mjs and follows it. The order's id is the instance's key, so a
// repeated request starts nothing new, and the application needs no table of its own.
//
//   npm install express && node saga.mjs & node web.mjs &
//   curl -X PUT localhost:3000/orders/A-1 -H 'Content-Type: application/json' -d '{"cents": 4200}'
//   curl -N localhost:3000/orders/A-1/events &
//   curl -X POST localhost:3000/orders/A-1/approve
import { ApiError, Client } from "clusterd";
import express from "express";

const client = new Client();
const app = express().use(express.json());

// Passes the key of the order's instance to a handler.
const forOrder = (handler) => (request, response) => handler({ key: `order-${request.params.id}` }, request, response);

app.put(
  "/orders/:id",
  forOrder(async ({ key }, request, response) => {
    const order = { id: request.params.id, cents: request.body.cents };
    response.status(202).json({ instance: await client.start("Checkout", { order }, { key }) });
  }),
);

app.post(
  "/orders/:id/approve",
  forOrder(async (instance, _, response) => {
    await client.signal(instance, "approve", true);
    response.sendStatus(204);
  }),
);

app.get(
  "/orders/:id",
  forOrder(async (instance, _, response) => {
    const { state, result, error } = await client.instance(instance);
    response.json({ state, result, error, ...(await client.published(instance)) });
  }),
);

app.get(
  "/orders/:id/events",
  forOrder(async (instance, _, response) => {
    response.type("text/event-stream");
    for await (const { kind, detail } of client.events({ instance })) {
      if (response.closed) break;
      if (kind === "published") response.write(`data: ${JSON.stringify(/** @type {any} */ (detail).value)}\n\n`);
    }
    response.end();
  }),
);

app.use((error, _, response, next) => {
  if (error instanceof ApiError && !response.headersSent) response.status(error.status).json({ error: error.message });
  else next(error);
});

const server = app.listen(Number(process.env.PORT ?? 3000), "127.0.0.1", (error) => {
  if (error) throw error;
  console.log(`http://127.0.0.1:${server.address().port}`);
});

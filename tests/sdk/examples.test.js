// Runs the programs of examples/code and examples/cart against a real node.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { startNode } from "clusterd/testing";
import { collect, SLOWNESS, until } from "./helpers.js";

describe("examples", { timeout: 200000 * SLOWNESS }, () => {
  const programs = [];
  let node, client, web;

  before(async () => {
    ({ client } = node = await startNode());
    const env = { ...process.env, CLUSTERD_DATA_DIR: node.dataDir, PORT: "0" };
    for (const name of ["cart", "saga", "agent", "fanout", "web"])
      programs.push(spawn(process.execPath, [`examples/${name}.mjs`], { env, stdio: ["ignore", "pipe", "ignore"] }));
    web = String(await once(programs.at(-1).stdout, "data")).trim();
    const declared = () => collect(client.transport.list("/v1/definitions"));
    await until(
      async () => (await declared()).filter(({ name }) => /^(Cart|Checkout|Agent|IndexAll)$/.test(name)).length === 4,
    );
  });

  after(async () => {
    for (const program of programs) program.kill("SIGKILL");
    await node.stop();
  });

  test("the saga releases the stock when the card is declined, or the instance is cancelled", async () => {
    const declined = await client.start("Checkout", { order: { id: "1", cents: 200000 } });
    await client.signal(declined, "approve", true);
    await assert.rejects(client.wait(declined), /the card was declined/);
    const cancelled = await client.start("Checkout", { order: { id: "2", cents: 1 } });
    await until(async () => (await client.published(cancelled)).status);
    await client.cancel(cancelled);
    await assert.rejects(client.wait(cancelled), { state: "cancelled" });
    for (const id of [declined, cancelled]) assert.deepEqual(await client.published(id), { status: "released" });
  });

  test("the cart replies to changes, refuses mistakes, and begins anew after a checkout", async () => {
    const env = { ...process.env, CLUSTERD_DATA_DIR: node.dataDir };
    const change = (...words) =>
      promisify(execFile)(process.execPath, ["examples/cart.mjs", "ann", ...words], { env }).then(
        ({ stdout }) => stdout.trim(),
        ({ code, stderr }) => `${code} ${stderr.trim()}`,
      );
    assert.equal(await change("add", "lamp"), "lamp");
    assert.equal(await change("add", "tea"), "lamp, tea");
    assert.equal(await change("add", "dodo"), "1 refused: there is no dodo");
    assert.equal(await change("remove", "lamp"), "tea");
    assert.match(await change("checkout"), /^charged 350 cents/);
    assert.equal(await change("checkout"), "1 refused: the cart is empty");
    assert.equal(await client.count({ labels: { customer: "ann" } }), 2);
  });

  test("the agent uses its tools", async () => {
    const id = await client.start("Agent", { question: "How many live in Ely, Atlantis and Wells?" });
    assert.equal(await client.wait(id), "About 32000.");
    assert.deepEqual(await client.published(id), { progress: { turn: 3, tools: [] } });
  });

  test("the fan-out survives a child's failure", async () => {
    assert.deepEqual(await client.run("IndexAll", { documents: ["one two", "", "three"] }), { words: 3, failed: 1 });
  });

  test("the web application starts, follows and approves an order", async () => {
    const request = { method: "PUT", headers: { "content-type": "application/json" }, body: '{"cents": 4200}' };
    const put = async () => (await fetch(`${web}/orders/A-1`, request)).json();
    assert.deepEqual(await put(), await put());
    const events = await fetch(`${web}/orders/A-1/events`);
    assert.equal((await fetch(`${web}/orders/A-1/approve`, { method: "POST" })).status, 204);
    assert.equal(await events.text(), 'data: "waiting for approval"\n\ndata: "paid"\n\n');
    const order = await (await fetch(`${web}/orders/A-1`)).json();
    assert.deepEqual(order, { state: "completed", result: "receipt-A-1", error: null, status: "paid" });
    assert.equal((await fetch(`${web}/orders/B-2`)).status, 404);
  });
});

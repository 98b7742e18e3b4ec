// What a client gets when a response is lost and the cluster moves on before the request is repeated.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { Client } from "clusterd";
import { startNode } from "clusterd/testing";
import { SLOWNESS } from "./helpers.js";

let node, client;
let tokens = 0;

before(async () => {
  ({ client } = node = await startNode());
  await client.register('workflow Waits() -> Text { signal("go") as Text }\nworkflow Broken() -> () { fail "broken" }');
});
after(() => node.stop());

/** Returns an application's client, whose first request that matches `path` is handled by `instead`. */
async function application(path, instead) {
  const body = JSON.stringify({ name: `app-${tokens++}`, role: "app", workflows: "Waits,Broken" });
  const { token } = await client.transport.request({ method: "POST", path: "/v1/tokens", body });
  const app = new Client({ urls: [readFileSync(`${node.dataDir}/http-endpoint`, "utf8").trim()], token });
  const open = app.transport.open.bind(app.transport);
  app.transport.open = async (target, request, signal) => {
    if (!path.test(request.path)) return open(target, request, signal);
    app.transport.open = open;
    return instead(() => open(target, request, signal));
  };
  return app;
}

test("a wait stays with the instance that had the key", async () => {
  const first = await client.start("Waits", {}, { key: "awaited" });
  const app = await application(/wait=[1-9]/, async (send) => {
    await client.signal(first, "go", "first");
    await client.signal(await client.start("Waits", {}, { key: "awaited", reuseKey: true }), "go", "second");
    return send();
  });
  assert.equal(await app.wait({ key: "awaited" }), "first");
});

test("a repeated page of a bulk action does not fork the forks", async () => {
  await client.start("Broken");
  const app = await application(/bulk/, async (send) => (await send(), send()));
  await app.bulk("fork", { workflow: "Broken" });
  assert.equal(await client.count({ workflow: "Broken" }), 2);
});

test("an application follows events from now on, across a break", { timeout: 60_000 * SLOWNESS }, async () => {
  let started;
  const app = await application(/events/, async (send) => {
    const response = await send();
    response.destroy();
    started = await client.start("Waits");
    return response;
  });
  const events = app.events({ types: ["start"] });
  assert.equal((await events.next()).value.instance, started);
  await events.return();
});

test("a key that names nothing is refused as a filter", async () => {
  for (const key of ["", { key: "awaited" }]) await assert.rejects(client.count({ key }), /the filter key/);
});

// The counterpart of clusterd-function.mjs. DBOS is a library, so this program also serves the HTTP requests.
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { DBOS } from "@dbos-inc/dbos-sdk";
import { pack, schema, unpack } from "./payloads.mjs";

const three = DBOS.registerWorkflow(
  async (request) => {
    let { n } = schema?.parse(request) ?? request;
    for (const name of ["first", "second", "third"]) n = unpack(await DBOS.runStep(async () => pack(n + 1), { name }));
    return { n };
  },
  { name: "Three" },
);

DBOS.setConfig({
  name: "three",
  systemDatabaseUrl: "postgresql://bench@127.0.0.1:5432/three",
  logLevel: "warn",
  enableOTLP: false,
  runAdminServer: false,
});
await DBOS.launch();

createServer(async (request, response) => {
  try {
    response.end(JSON.stringify(await three(await json(request))));
  } catch (error) {
    response.writeHead(500).end(String(error));
  }
}).listen(8080, "127.0.0.1");

// An agent of the Vercel AI SDK whose tokens stream to a browser through a link.
// It asks for an approval, and has a "stop" button.
// This program is both the worker and the web server of the page. The browser talks to it only to start a chat.
//
//   clusterd --http-origins http://127.0.0.1:8000 &
//   node agent.mjs
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { generateText, isStepCount, tool } from "ai";
import { Client, Worker } from "clusterd";
import { durable } from "clusterd/ai";
import { z } from "zod";
import { model } from "./model.mjs";

const BODY_BYTES = 65536;
const FILES = { "/": ["page.html", "text/html"], "/page.js": ["page.js", "text/javascript"] };

const search = tool({
  description: "Searches the library",
  inputSchema: z.object({ question: z.string() }),
  execute: () => "The library has 3 books about that. ",
});

async function converse(ctx, prompt) {
  let approved = true;
  async function approve({ id }) {
    ctx.stream("chat").write({ approve: await ctx.link("approve", { key: id }), text: "May I search the library?" });
    approved = (await ctx.signal("approve", { key: id })) === true;
    ctx.stream("chat").write({ approved });
    return approved;
  }
  const generate = durable(ctx, generateText, { stream: "chat", approve });
  await generate({
    model,
    prompt,
    tools: { search },
    toolApproval: { search: "user-approval" },
    stopWhen: isStepCount(2),
  });
  return approved ? "answered" : "declined";
}

const client = new Client();
const worker = new Worker({ client });

const chat = worker.workflow("Chat", async (ctx, { question }) => {
  ctx.stream("chat").write({ stop: await ctx.link("stop") });
  return ctx.race([() => converse(ctx, question), () => ctx.signal("stop").then(() => "stopped")]);
});

/** Returns the status, the type and the body of the response. */
async function respond(request) {
  const [path] = request.url.split("?");
  if (request.method === "GET" && Object.hasOwn(FILES, path)) {
    const [name, type] = FILES[path];
    return [200, type, await readFile(new URL(name, import.meta.url))];
  }
  if (request.method !== "POST" || path !== "/chats") return [404, "text/plain", "not found"];
  /** @type {any} */
  const body = request.headers["content-length"] <= BODY_BYTES ? await json(request).catch(() => null) : null;
  if (typeof body?.question !== "string") return [400, "text/plain", "expected a question of at most 64 KiB"];
  const id = await client.start(chat, { question: body.question });
  return [200, "application/json", JSON.stringify({ link: await client.link(id) })];
}

const server = createServer(async (request, response) => {
  const [status, type, body] = await respond(request).catch((error) => [502, "text/plain", error.message]);
  response.writeHead(status, { "content-type": `${type}; charset=utf-8` }).end(body);
});

await worker.declare();
server.listen(Number(process.env.PORT ?? 8000), "127.0.0.1", () =>
  console.log(`http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`),
);
await worker.run();
server.close();
server.closeAllConnections(); // A browser keeps spare ones open.

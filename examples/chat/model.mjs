// Stands for a language model, so that the example needs no account. Any model of the AI SDK can replace it.
import { setTimeout as sleep } from "node:timers/promises";

const TOKEN_MS = Number(process.env.TOKEN_MS ?? 50);

async function* respond({ prompt, abortSignal }) {
  const [{ text: question, output }] = prompt.at(-1).content;
  const text = output ? (output.value ?? "") : `You asked: ${question} I would like to look that up. `;
  yield { type: "text-start", id: "text" };
  for (const delta of text.match(/\S+\s*/g) ?? []) {
    await sleep(TOKEN_MS, undefined, { signal: abortSignal });
    yield { type: "text-delta", id: "text", delta };
  }
  yield { type: "text-end", id: "text" };
  if (!output) yield { type: "tool-call", toolCallId: "call", toolName: "search", input: JSON.stringify({ question }) };
  const finishReason = { unified: output ? "stop" : "tool-calls" };
  yield { type: "finish", finishReason, usage: { inputTokens: {}, outputTokens: {} } };
}

export const model = {
  specificationVersion: "v4",
  provider: "example",
  modelId: "librarian",
  supportedUrls: {},
  doStream: async (request) => ({ stream: /** @type {any} */ (ReadableStream).from(respond(request)) }),
};

// The agent of test_agents.py, with the Vercel AI SDK.
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { generateText, isStepCount, tool } from "ai";
import { Worker } from "clusterd";
import { durable } from "clusterd/ai";
import { z } from "zod";

const url = process.env.MODEL_URL;
const model = createOpenAICompatible({ name: "mock", baseURL: url, includeUsage: true })("mock");
const telemetry = { isEnabled: false };
const worker = new Worker();

function remote(name, options) {
  const execute = async (_, { abortSignal }) => {
    const response = await fetch(`${url}/${name}`, { signal: abortSignal });
    if (!response.ok) throw new Error(`${name} is out of order`);
    return response.text();
  };
  return tool({ inputSchema: z.object({}), execute, ...options });
}

const picture = tool({
  inputSchema: z.object({}),
  async *execute() {
    yield "drawing";
    yield "a cat";
  },
});
const tools = { search: remote("search"), weather: remote("weather"), pay: remote("pay"), picture };
const steps = { model: { backoffMs: 10 }, search: { retries: 1, backoffMs: 10 }, weather: { interruptible: true } };

// The framework has three ways to ask for an approval.
const APPROVALS = {
  setting: { toolApproval: { pay: "user-approval" } },
  function: { toolApproval: ({ toolCall }) => (toolCall.toolName === "pay" ? { type: "user-approval" } : undefined) },
  tool: { tools: { ...tools, pay: remote("pay", { needsApproval: async () => true }) } },
};

worker.workflow("Assist", async (ctx, { script, stream = "tokens", turns = 10, approval = "setting" }) => {
  const generate = durable(ctx, generateText, { stream: stream ?? undefined, steps });
  try {
    const settings = { model, tools, telemetry, prompt: script, stopWhen: isStepCount(turns), ...APPROVALS[approval] };
    const { text, totalUsage } = await generate(settings);
    return { text, tokens: totalUsage.totalTokens };
  } finally {
    await ctx.run("tidy", () => {});
  }
});

worker.workflow("Unsupported", (ctx) => durable(ctx, generateText)({ model, telemetry, prompt: "search", timeout: 9 }));

await worker.run();

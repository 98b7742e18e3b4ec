// The agent of test_agents.py, with the Vercel AI SDK.
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { createOpenAICompatible as createOlder } from "compatible6";
import { generateText, isStepCount, tool } from "ai";
import * as older from "ai6";
import { Worker } from "clusterd";
import { durable } from "clusterd/ai";
import { z } from "zod";

const url = process.env.MODEL_URL;
const provider = createOpenAICompatible({ name: "mock", baseURL: url, includeUsage: true });
const model = provider("mock");
const olderModel = createOlder({ name: "mock", baseURL: url })("mock");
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

class Bank {
  calls = 0;
}

const local = (execute, more) => tool({ inputSchema: z.looseObject({}), execute, ...more });
const desk = {
  ...tools,
  identify: local((_, { context }) => ((context.customer = "ann"), context.notes.push("identified"), "found")),
  note: local((_, { context }) => (context.notes.push("noted"), "noted")),
  transfer: local((_, { context }) => (context.bank.calls++, "sent")),
  whoami: local(async (_, { context }) => `${await (await fetch(`${url}/whoami`)).text()} for ${context.customer}`),
  tip: local(({ cents }) => `tipped ${cents}`, {
    inputSchema: z.object({ cents: z.number().default(500) }),
    needsApproval: ({ cents }) => cents > 100,
  }),
  ask: local(async ({ input: prompt }) => {
    return (await generateText({ model: provider("inner"), tools, telemetry, prompt, stopWhen: isStepCount(9) })).text;
  }),
};

/** `run` gets the function that decides on approvals and the settings, and returns the steps of all its calls. */
async function visit({ script, decision = true, maxRetries }, run) {
  const [notes, asked] = [[], []];
  const context = { customer: "guest", notes, bank: new Bank() };
  const steps = await run(async (name) => (asked.push(name), decision), {
    model,
    telemetry,
    maxRetries,
    tools: desk,
    messages: [{ role: "user", content: script }],
    toolsContext: Object.fromEntries(Object.keys(desk).map((name) => [name, context])),
    toolApproval: { pay: "user-approval" },
    prepareStep: () => ({ instructions: `Serve ${context.customer}.` }),
    stopWhen: isStepCount(10),
  });
  const usage = steps.map((step) => step.usage.totalTokens);
  return { text: steps.at(-1).text, customer: context.customer, notes, asked, usage };
}

async function runPlain(approve, settings) {
  const result = await generateText(settings);
  const content = [];
  for (const { type, approvalId, toolCall } of result.steps.at(-1).content)
    if (type === "tool-approval-request")
      content.push({ type: "tool-approval-response", approvalId, approved: await approve(toolCall.toolName) });
  if (content.length === 0) return result.steps;
  const messages = [...settings.messages, ...result.responseMessages, { role: "tool", content }];
  return [...result.steps, ...(await runPlain(approve, { ...settings, messages }))];
}

worker.workflow("Plain", (ctx, args) => ctx.run("all", () => visit(args, runPlain), { retries: 0 }));

worker.workflow("Durable", (ctx, args) =>
  visit(args, async (approve, settings) => {
    return (await durable(ctx, generateText, { steps, approve: ({ tool }) => approve(tool) })(settings)).steps;
  }).catch((error) => ({ error: error.type ?? String(error) })),
);

/** Version 6 knows neither the setting `toolApproval` nor a way to wait for an approval. */
worker.workflow("Older", async (ctx, { script, approval }) => {
  const settings = { model: olderModel, tools, prompt: script, stopWhen: older.stepCountIs(9), ...APPROVALS[approval] };
  return (await durable(ctx, older.generateText)(settings)).text;
});

await worker.run();

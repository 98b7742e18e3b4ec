// What the model is told when a tool returns something that a step cannot record as it is.
import assert from "node:assert/strict";
import { test } from "node:test";
import { generateText, isStepCount, tool } from "ai";
import { MockLanguageModelV4 } from "ai/test";
import { durable } from "clusterd/ai";
import { Worker } from "clusterd";
import { TestCluster } from "clusterd/testing";
import { z } from "zod";

/** The model calls the tool once, and then repeats what it was told. */
function settingsWith(execute) {
  const doGenerate = async ({ prompt }) => {
    const told = prompt.find(({ role }) => role === "tool")?.content[0].output;
    const call = { type: "tool-call", toolCallId: "1", toolName: "pay", input: "{}" };
    return {
      content: [told ? { type: "text", text: JSON.stringify(told) } : call],
      finishReason: { unified: told ? "stop" : "tool-calls" },
      usage: { inputTokens: {}, outputTokens: {} },
      warnings: [],
    };
  };
  const tools = { pay: tool({ inputSchema: z.object({}), execute }) };
  return { model: new MockLanguageModelV4({ doGenerate }), tools, prompt: "pay", stopWhen: isStepCount(3) };
}

function runDurably(execute, context) {
  const worker = new Worker();
  const settings = () => ({ ...settingsWith(execute), toolsContext: context && { pay: context() } });
  const agent = worker.workflow("Agent", async (ctx) => (await durable(ctx, generateText)(settings())).text);
  return new TestCluster(worker).run(agent);
}

test("the model gets the same JSON as without the adapter", async () => {
  class Payment {
    at = new Date(0);
  }
  for (const result of [new Payment(), [{ receipt: new URL("https://shop.example/1") }], { id: 1, save() {} }])
    assert.equal(await runDurably(() => result), (await generateText(settingsWith(() => result))).text);
});

test("a change of the context in an attempt that fails ends the run, and the tool is not repeated", async (t) => {
  const execute = t.mock.fn((_, { context }) => Promise.reject(new Error(`payment ${++context.paid} failed`)));
  const run = runDurably(execute, () => ({ paid: 0 }));
  await assert.rejects(run, /changed paid in the agent's context, and then threw Error: payment 1 failed/);
  assert.equal(execute.mock.callCount(), 1);
});

test("a result without JSON fails the run, and the tool is not repeated", async (t) => {
  const circular = {};
  circular.self = circular;
  const execute = t.mock.fn(() => circular);
  await assert.rejects(runDurably(execute), /has succeeded, but its result cannot be recorded/);
  assert.equal(execute.mock.callCount(), 1);
});

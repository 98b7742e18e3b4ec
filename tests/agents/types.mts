// Only compiled: the function that `durable` returns infers the types of tools as the framework's own does.
import { generateText, tool, type LanguageModel } from "ai";
import type { Context } from "clusterd";
import { durable } from "clusterd/ai";
import { z } from "zod";

export async function count(ctx: Context<{ word: string }>, model: LanguageModel): Promise<number | undefined> {
  const tools = { length: tool({ inputSchema: z.object({ word: z.string() }), execute: ({ word }) => word.length }) };
  const result = await durable(ctx, generateText, { stream: "tokens" })({ model, tools, prompt: "How long?" });
  // @ts-expect-error The output is a number.
  result.staticToolResults[0]?.output.toUpperCase();
  return result.staticToolResults[0]?.output;
}

// An agent loop: it asks a model, runs the tools that the model wants, and repeats until there is an answer. Each reply and
// each tool result is recorded, so a crash repeats none of them. `client.published(id)` shows the progress.
//
//   node agent.mjs &
//   clusterctl workflow wait $(clusterctl workflow start Agent '{"question": "How many live in Ely and Wells?"}')
import { NonRetryableError, StepError, Worker } from "clusterd";

const TURNS = 10;
const PEOPLE = new Map([
  ["Ely", 20000],
  ["Wells", 12000],
]);

const tools = {
  population: ({ town }) => PEOPLE.get(town) ?? Promise.reject(new NonRetryableError(`${town} is unknown`)),
  add: ({ numbers }) => numbers.reduce((sum, number) => sum + number, 0),
};

// Stands for a request to a language model.
async function askModel(messages) {
  const last = messages.at(-1);
  if (last.role === "user") {
    const towns = last.content.match(/(?<= )[A-Z]\w+/g) ?? [];
    return { calls: towns.map((town) => ({ tool: "population", input: { town } })) };
  }
  const numbers = last.content.filter((result) => typeof result === "number");
  return numbers.length > 1
    ? { calls: [{ tool: "add", input: { numbers } }] }
    : { answer: `About ${numbers[0] ?? 0}.` };
}

// The model gets a tool's failure as text, and decides what to do.
function reportFailure(error) {
  if (error instanceof StepError) return `error: ${error.message}`;
  throw error;
}

const worker = new Worker();

worker.workflow("Agent", async (ctx, { question }) => {
  const messages = [{ role: "user", content: question }];
  for (let turn = 1; turn <= TURNS; turn++) {
    const { answer, calls = [] } = await ctx.run("model", () => askModel(messages), { retries: 5, timeoutMs: 120_000 });
    ctx.publish("progress", { turn, tools: calls.map(({ tool }) => tool) });
    if (answer) return answer;
    const results = calls.map(({ tool, input }) => ctx.run(tool, () => tools[tool](input)).catch(reportFailure));
    messages.push({ role: "assistant", content: calls }, { role: "tool", content: await Promise.all(results) });
  }
  throw new NonRetryableError(`there is no answer after ${TURNS} turns`);
});

await worker.run();

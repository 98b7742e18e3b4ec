// A fan-out: one child workflow for each document. A child that fails does not stop the others.
//
//   node fanout.mjs &
//   clusterctl workflow wait $(clusterctl workflow start IndexAll '{"documents": ["one two", "", "three"]}')
import { NonRetryableError, StepError, Worker } from "clusterd";

const worker = new Worker();

const index = worker.workflow("Index", async (ctx, { text }) => {
  const words = await ctx.run("split", () => text.split(/\s+/).filter(Boolean));
  if (words.length === 0) throw new NonRetryableError("the document is empty");
  await ctx.run("store", (call) => call.log(`storing ${words.length} words`));
  return words.length;
});

worker.workflow("IndexAll", async (ctx, { documents }) => {
  const summary = { words: 0, failed: 0 };
  let done = 0;
  const indexOne = async (text) => {
    try {
      const words = await ctx.start(index, { text });
      summary.words += words;
    } catch (error) {
      if (!(error instanceof StepError)) throw error;
      summary.failed++;
    }
    ctx.publish("done", ++done);
  };
  await Promise.all(documents.map(indexOne));
  return summary;
});

await worker.run();

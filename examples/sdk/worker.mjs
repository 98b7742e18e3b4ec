// Serves the processes of words.flow.
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "clusterd";

const worker = new Worker({ concurrency: 8 });

worker.process("CountWords", async ({ text }, { signal }) => {
  await sleep(50, undefined, { signal }); // Stands for slow work, such as a request to another service.
  return text.split(/\s+/).filter(Boolean).length;
});

worker.process("Sum", ({ numbers }) => numbers.reduce((sum, number) => sum + number, 0));

await worker.run();

// Serves the step of three.flow.
import { Worker } from "clusterd";

await new Worker({ concurrency: 256 }).process("Step", ({ n }) => n + 1).run();

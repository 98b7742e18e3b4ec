// A worker that was written for release 0.9, which declares files. It is the counterpart of carried.py.
// released/0.9 has a journal of this function, so its operations must never change.
import { Worker } from "clusterd";

const worker = new Worker();
worker.workflow(
  "JsCarried",
  async (ctx, { script }) => {
    const renamed = await ctx.run("rename", () => ({ ...script, name: "renamed" }));
    await ctx.signal("go");
    return renamed;
  },
  { parameters: [{ name: "script", type: "file" }], result: "file" },
);
await worker.run();

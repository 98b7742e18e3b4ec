// Ends the process when a workflow function never yields. JavaScript cannot interrupt such a function, and the worker
// would stay alive without serving anything. A second thread watches the number of the current turn in shared memory.
import { Worker as Thread } from "node:worker_threads";
import type { Player } from "./turns.js";

const STALL_SECONDS = 10;

// The number of the current turn or 0, the instance, and the workflow's index in the thread's list of names.
const shared = new Float64Array(new SharedArrayBuffer(3 * 8));
const indexes = new Map<string, number>();
let turns = 0;
let thread: Thread | undefined;

// It is text, so that it survives bundling. It counts its own ticks, so that a suspended process is not taken for stalled.
const PROGRAM = `
  Promise.all([import("node:worker_threads"), import("node:fs")]).then(([{ parentPort, workerData: shared }, fs]) => {
    const names = [];
    let turn = 0, seconds = 0;
    parentPort.on("message", (name) => names.push(name));
    setInterval(() => {
      seconds = turn !== 0 && turn === shared[0] ? seconds + 1 : 0;
      turn = shared[0];
      if (seconds < ${STALL_SECONDS}) return;
      try {
        fs.writeSync(2, "the function of " + names[shared[2]] + " has not yielded for ${STALL_SECONDS} s in workflow " +
          shared[1] + ", so this worker exits; look for an endless loop, and move long computations to a step\\n");
      } finally {
        process.kill(process.pid, "SIGKILL");
      }
    }, 1000);
  });
`;

export function noteTurn(player: Player | undefined): void {
  shared[0] = player ? ++turns : 0;
  if (!player) return;
  shared[1] = player.instance;
  shared[2] = indexes.get(player.workflow) ?? -1;
}

/** Watches the turns of these workflows for the rest of the process's life, unless a debugger may be holding them. */
export async function watch(workflows: Iterable<string>): Promise<void> {
  if (process.features.inspector && (await import("node:inspector")).url()) return;
  if (!thread) {
    thread = new Thread(PROGRAM, { eval: true, workerData: shared, execArgv: [], env: {} });
    thread.on("error", (error) => console.error("the watchdog for workflow functions has failed:", error)).unref();
  }
  for (const name of workflows) {
    if (indexes.has(name)) continue;
    indexes.set(name, indexes.size);
    thread.postMessage(name);
  }
}

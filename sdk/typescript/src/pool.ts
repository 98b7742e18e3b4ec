// Serves calls as a pool program: one JSON object per line, on standard input and output.
import { Runner, type Assignment, type Handler } from "./calls.js";
import { encode } from "./transport.js";

const HEARTBEAT_MS = 200; // A pool program is not told the process's heartbeat setting.

/** Returns when the node has closed standard input and the last call has finished. */
export async function servePool(handlers: ReadonlyMap<string, Handler>, concurrency: number): Promise<void> {
  // What the handlers print goes to the log, so that it cannot disturb the protocol.
  const write = process.stdout.write.bind(process.stdout);
  process.stdout.write = process.stderr.write.bind(process.stderr);

  let onIdle = () => {};
  const runner: Runner = new Runner(handlers, concurrency, undefined, (_, result) => {
    write(`${result}\n`);
    if (runner.calls.size === 0) onIdle();
  });
  const heartbeats = setInterval(() => {
    for (const call of runner.calls.keys()) write(`${encode({ call, heartbeat: true })}\n`);
  }, HEARTBEAT_MS);

  let partial = "";
  for await (const chunk of process.stdin.setEncoding("utf8") as AsyncIterable<string>) {
    const lines = chunk.split("\n");
    lines[0] = partial + lines[0];
    partial = lines.pop()!;
    for (const line of lines) {
      const message = JSON.parse(line) as Assignment & { cancel?: boolean };
      if (message.cancel) runner.cancel(message.call);
      else runner.start(message);
    }
  }
  if (runner.calls.size > 0) await new Promise<void>((resolve) => (onIdle = resolve));
  clearInterval(heartbeats);
}

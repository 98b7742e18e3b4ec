// Serves calls as a pool program: one JSON object per line, on standard input and output.
import {
  Attempt,
  poolResultMembers,
  type Slots,
  startStep,
  type Assignment,
  type CallId,
  type Handler,
  type Result,
} from "./calls.js";
import { NonRetryableError } from "./errors.js";
import { warnOnce } from "./options.js";
import { decode, encode } from "./values.js";

const HEARTBEAT_MS = 200; // A pool program is not told the process's heartbeat setting.

/** Returns when the node has closed standard input and the last call has finished. */
export async function servePool(handlers: ReadonlyMap<string, Handler>, slots: Slots): Promise<void> {
  // What the handlers print goes to the log, so that it cannot disturb the protocol.
  const original = process.stdout.write;
  const write = original.bind(process.stdout);
  process.stdout.write = process.stderr.write.bind(process.stderr);

  const tasks = new Map<CallId, { attempt: Attempt; result: Result | Promise<Result> }>();
  const start = async (assignment: Assignment) => {
    const { call } = assignment;
    const attempt = new Attempt(assignment, undefined, (text) => process.stderr.write(text));
    attempt.stream = () => {
      throw new NonRetryableError("a pool program cannot write to a stream; start it as a worker");
    };
    const task = { attempt, result: startStep(handlers, slots, attempt, assignment, { plain: true }) };
    tasks.set(call, task);
    const result = await task.result;
    if (typeof result !== "string" && result.retryAfterMs !== undefined)
      warnOnce("the `after` of a RetryableError has no effect in a pool program; start it as a worker");
    write(`{"call":${encode(call)},${poolResultMembers(result)}}\n`);
    tasks.delete(call);
  };
  const heartbeats = setInterval(() => {
    for (const call of tasks.keys()) write(`${encode({ call, heartbeat: true })}\n`);
  }, HEARTBEAT_MS);

  let partial = "";
  for await (const chunk of process.stdin.setEncoding("utf8") as AsyncIterable<string>) {
    const lines = chunk.split("\n");
    lines[0] = partial + lines[0];
    partial = lines.pop()!;
    for (const line of lines) {
      const message = decode(line) as Assignment & { cancel?: boolean };
      if (message.cancel) tasks.get(message.call)?.attempt.cancel();
      else void start(message);
    }
  }
  await Promise.all([...tasks.values()].map((task) => task.result));
  clearInterval(heartbeats);
  process.stdout.write = original;
}

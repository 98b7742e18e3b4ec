// Starts a real node for a test, in a temporary directory and on loopback only.
import { spawn } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { Client } from "../client.js";
import { checks } from "../code/checks.js";
import type { Codec } from "../coding.js";
import { wholeNumber } from "../definitions.js";
import { ClusterdError } from "../errors.js";
import { checkCall, checkMethods } from "../signatures.js";
import { attach, detach } from "../surroundings.js";
import { sleep, steadyNow } from "../timers.js";
import type { Worker } from "../worker.js";

const START_MS = 60000;
const REST_MS = 30000;
// This gives the time of the next timer, and the name of a function or step that a worker has yet to finish.
const PENDING = `SELECT (SELECT min(due_ms) FROM timer) AS due,
  (SELECT coalesce(process, 'a step') FROM call_queue WHERE state IN ('active', 'ready')) AS busy`;

export interface TestNode {
  /** A client with every permission. Pass it to `new Worker({ client })`. */
  readonly client: Client;
  /** For other programs, as CLUSTERD_DATA_DIR. */
  readonly dataDir: string;
  /** Declares a worker's functions in this node, and serves them there until `stop`. */
  serve(worker: Worker): Promise<void>;
  /**
   * Skips this much of the node's time, from one timer to the next. Before each skip and at the end, it waits until no
   * function or step runs, so a skip makes no step time out.
   * @throws ClusterdError if a step has not ended, or has found no worker, within 30 seconds.
   */
  advance(ms?: number): Promise<void>;
  /** Ends the node and deletes its data. First stop the workers that `serve` has not started. */
  stop(): Promise<void>;
}

/** The daemon of the package clusterd-server, which is in PATH only while npm runs a script. */
function installedProgram(): string | undefined {
  for (const start of [process.cwd(), dirname(resolve(process.argv[1] ?? "."))]) {
    for (let directory = start, below = ""; directory !== below; [directory, below] = [dirname(directory), directory]) {
      const program = join(directory, "node_modules", ".bin", "clusterd");
      if (existsSync(program)) return program;
    }
  }
  return undefined;
}

/**
 * Starts a cluster of one node, and waits until it is ready. Until it is stopped, clients without an address use it.
 * @param options `program` is the daemon: by default CLUSTERD_PROGRAM, or else `clusterd` in node_modules/.bin or
 * in PATH. `args` are more flags. `codec` is for `client`, and so for the workers that `serve` starts.
 * @throws ClusterdError if the node does not start, with the end of its log.
 */
export async function startNode(options: { program?: string; args?: string[]; codec?: Codec } = {}): Promise<TestNode> {
  checkCall("", "startNode", arguments);
  checks.enabled = true;
  const program = options.program ?? (process.env.CLUSTERD_PROGRAM || installedProgram() || "clusterd");
  const directory = await mkdtemp(join(tmpdir(), "clusterd-test-"));
  const dataDir = join(directory, "data");
  // The settings of a real cluster must not reach this node.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("CLUSTERD_")));
  const args = ["--data-dir", dataDir, "--name", "test", "--listen", "127.0.0.1:0", ...(options.args ?? [])];
  const daemon = spawn(program, args, {
    env: { ...env, XDG_CONFIG_HOME: directory, CLUSTERD_TEST_CLOCK: "true" },
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  let ended = false;
  daemon.stderr.on("data", (text) => (log = `${log}${text}`.slice(-2000)));
  daemon.on(
    "error",
    (error) => (log += `${error.message}; install the package clusterd-server, or set CLUSTERD_PROGRAM`),
  );
  const closed = new Promise<void>((resolve) => daemon.on("close", () => ((ended = true), resolve())));
  const remove = () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  const abandon = () => (daemon.kill("SIGKILL"), remove());
  process.once("exit", abandon);
  let client: Client | undefined;
  const surroundings = { dataDir };
  const served = new Map<Worker, Promise<unknown>>();
  const serve = async (worker: Worker) => {
    worker.useClient(client);
    await worker.declare();
    served.set(
      worker,
      worker.serve().catch((error) => console.error("the test's worker has failed:", error)),
    );
  };
  let skippedMs = 0;
  const advance = async (ms = 0) => {
    let [left, deadline] = [wholeNumber("ms", ms)!, steadyNow() + REST_MS];
    for (;;) {
      const { due, busy } = (await client!.sql<{ due: number | null; busy: string | null }>(PENDING))[0]!;
      const untilDue = (due ?? Infinity) - Math.floor(performance.timeOrigin + steadyNow()) - skippedMs;
      if (busy || untilDue <= 0) {
        if (steadyNow() > deadline)
          throw new ClusterdError(`cannot skip time, because ${busy ?? "a timer"} is still pending`);
        await sleep(5);
      } else if (left > 0) {
        const step = Math.min(left, untilDue);
        await client!.transport.write({ method: "POST", path: `/v1/time/skip?duration=${step}ms` });
        [skippedMs, left, deadline] = [skippedMs + step, left - step, steadyNow() + REST_MS];
      } else return;
    }
  };
  const stop = async () => {
    for (const [worker, serving] of served) {
      worker.stop();
      worker.stop(); // A test that has failed may have left a step waiting.
      await serving;
      worker.useClient(undefined);
    }
    served.clear();
    detach(surroundings);
    client?.close();
    daemon.kill("SIGTERM");
    await closed;
    process.off("exit", abandon);
    remove();
  };

  const endpoint = join(dataDir, "http-endpoint");
  for (const deadline = steadyNow() + START_MS; !ended && steadyNow() < deadline; await sleep(10)) {
    if (!existsSync(endpoint) || !readFileSync(endpoint, "utf8").includes("\n")) continue;
    client ??= new Client({ dataDir, codec: options.codec });
    const health = client.transport.open(client.transport.node, { method: "GET", path: "/v1/health" });
    if (
      await health.then(
        (response) => response.resume(),
        () => undefined,
      )
    )
      return (attach(surroundings), checkMethods("node", { client, dataDir, serve, advance, stop }));
  }
  await stop();
  throw new ClusterdError(`the node did not start: ${log}`);
}

// Finds a node on this machine through its data directory.
import { closeSync, existsSync, openSync, readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join, resolve } from "node:path";
import { ClusterdError } from "./errors.js";

const SERVICE_DIRECTORY = "/var/lib/clusterd";
const SOCKET_PATH_BYTES = 100;

function succeeds(test: () => boolean): boolean {
  try {
    return test();
  } catch {
    return false;
  }
}

/** Returns ./clusterd-data, or else the nearest one above it that belongs to this user. */
function projectDirectory(): string | undefined {
  const here = process.cwd();
  for (let parent = here; ; parent = dirname(parent)) {
    const directory = join(parent, "clusterd-data");
    const isOwn = () => parent === here || statSync(directory).uid === process.geteuid?.();
    if (succeeds(() => statSync(directory).isDirectory() && isOwn())) return directory;
    if (parent === dirname(parent)) return undefined;
  }
}

/** A constructor cannot wait for a connection, so this checks the process that holds the lock. */
function seemsRunning(directory: string): boolean {
  const isAlive = () => process.kill(Number(readLine(directory, "lock")), 0);
  return existsSync(join(directory, "clusterd.sock")) && succeeds(isAlive);
}

/** Returns the project's data directory, or else that of the service. */
export function defaultDirectory(): string {
  const local = resolve("clusterd-data");
  const project = projectDirectory();
  if (existsSync(join(local, "http-endpoint")) || !existsSync(join(SERVICE_DIRECTORY, "http-endpoint")))
    return project ?? local;
  if (project && project !== local && seemsRunning(project)) return project;
  if (project) console.warn(`clusterd: no node is running in ${project}; using the node in ${SERVICE_DIRECTORY}`);
  return SERVICE_DIRECTORY;
}

export function readLine(directory: string, name: string): string {
  const path = join(directory, name);
  try {
    return readFileSync(path, "utf8").split("\n")[0]!;
  } catch (cause) {
    throw new ClusterdError(`cannot read ${path}; start a node there, or set CLUSTERD_URL and CLUSTERD_TOKEN`, {
      cause,
    });
  }
}

async function isRunning(directory: string): Promise<boolean> {
  const path = join(directory, "clusterd.sock");
  const descriptor = Buffer.byteLength(path) > SOCKET_PATH_BYTES ? openSync(directory, "r") : undefined;
  const probe = connect(descriptor === undefined ? path : `/proc/self/fd/${descriptor}/clusterd.sock`);
  const running = await new Promise<boolean>((settle) => {
    probe.on("connect", () => settle(true));
    // The node is busy, or this user has a token but may not use the socket.
    probe.on("error", ({ code }: NodeJS.ErrnoException) => settle(code === "EAGAIN" || code === "EACCES"));
  });
  probe.destroy();
  if (descriptor !== undefined) closeSync(descriptor);
  return running;
}

/** Returns "" unless a node is running there, because another node may have taken over its port. */
export async function currentUrl(directory: string): Promise<string> {
  const written = (name: string) => statSync(join(directory, name)).mtimeMs;
  try {
    // A node that is starting creates its socket first, and then replaces the previous URL.
    const current = (await isRunning(directory)) && written("http-endpoint") >= written("clusterd.sock");
    return current ? readLine(directory, "http-endpoint") : "";
  } catch {
    return "";
  }
}

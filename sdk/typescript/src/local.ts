// Finds a node on this machine through its data directory.
import { closeSync, existsSync, openSync, readFileSync, realpathSync, statSync } from "node:fs";
import { connect } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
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

/** Returns the project's data directory, or else that of the service. */
export function defaultDirectory(): string {
  const hasService = existsSync(join(SERVICE_DIRECTORY, "http-endpoint"));
  return projectDirectory() ?? (hasService ? SERVICE_DIRECTORY : resolve("clusterd-data"));
}

function isOwnHost(host: string): boolean {
  const own = Object.values(networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address));
  return [hostname(), ...own].includes(host.replace(/[[\]]/g, ""));
}

/** Whether this address for `clusterctl` leads to the node in the directory. */
export function hasAddress(directory: string, address: string): boolean {
  const split = (text: string) => /^(.*):(\d+)$/.exec(text)!.slice(1) as [string, string];
  return succeeds(() => {
    if (address.includes("/"))
      return basename(address) === "clusterd.sock" && realpathSync(dirname(address)) === realpathSync(directory);
    const [ownHost, ownPort] = split(readLine(directory, "endpoint"));
    const [host, port] = split(address.replace("localhost:", "127.0.0.1:"));
    return port === ownPort && (host === ownHost || (["0.0.0.0", "[::]"].includes(ownHost) && isOwnHost(host)));
  });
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

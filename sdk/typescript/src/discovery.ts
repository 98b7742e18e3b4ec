// Finds a client's cluster: from its options, a context that `clusterctl` has saved, the environment, or a local node.
import { readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { ClusterdError } from "./errors.js";
import { defaultDirectory, hasAddress, readLine } from "./local.js";
import type { Cluster } from "./transport.js";

/** `ca` has the certificates to trust, if they are not the system's. */
function readContext(name: string): { url: string; token: string; ca?: string; id?: string; namespace?: string } {
  if (!/^\w[\w.-]*$/.test(name)) throw new ClusterdError(`CLUSTERD_CONTEXT is not the name of a context: '${name}'`);
  const base = process.env.XDG_CONFIG_HOME ?? "";
  const path = join(isAbsolute(base) ? base : join(homedir(), ".config"), "clusterd/contexts", `${name}.json`);
  let saved: Partial<Record<string, string>>;
  try {
    saved = { ...(JSON.parse(readFileSync(path, "utf8")) as object) };
  } catch (error) {
    const reason = error instanceof SyntaxError ? `${path} is not JSON` : String(error); // That one quotes the token.
    throw new ClusterdError(`cannot read the context ${name}: ${reason}; see \`clusterctl context list\``);
  }
  if (!saved.url || !saved.token)
    throw new ClusterdError(
      `the context ${name} has no URL; use \`clusterctl machine add --https\` or \`context set --url\``,
    );
  const { url, token, namespace } = saved;
  return { url, token, ca: saved.ca || undefined, id: saved.cluster_id, namespace };
}

function checkNamespace(name: string, source: string): string {
  if (/^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/.test(name)) return name;
  throw new ClusterdError(
    `${source}: '${name}' is not a valid namespace; use 1 to 32 lower-case letters, digits and hyphens`,
  );
}

function ownerOfFile(path: string): number | undefined {
  try {
    const status = statSync(path);
    return status.isFile() ? status.uid : undefined;
  } catch {
    return undefined;
  }
}

/** Returns `given`, CLUSTERD_NAMESPACE, or the line of the file in the nearest directory that has one. */
function chooseNamespace(given: string | undefined): string | undefined {
  if (given !== undefined) return given && checkNamespace(given, "namespace");
  if (process.env.CLUSTERD_NAMESPACE) return checkNamespace(process.env.CLUSTERD_NAMESPACE, "CLUSTERD_NAMESPACE");
  for (let directory = process.cwd(); ; directory = dirname(directory)) {
    const path = join(directory, ".clusterd-namespace");
    const owner = ownerOfFile(path);
    if (owner !== undefined && owner !== (process.geteuid?.() ?? owner))
      throw new ClusterdError(`${path} belongs to another user; set CLUSTERD_NAMESPACE to choose a namespace`);
    if (owner !== undefined) return checkNamespace(readFileSync(path, "utf8").trimEnd(), path);
    if (directory === dirname(directory)) return undefined;
  }
}

export function findCluster(
  options: { urls?: string | string[]; token?: string; dataDir?: string; namespace?: string },
  warnOnce: (warning: string) => void,
): Cluster {
  const environment = options.dataDir ? {} : process.env;
  const name = options.urls ? undefined : environment.CLUSTERD_CONTEXT;
  const saved = name ? readContext(name) : undefined;
  for (const variable of ["CLUSTERD_URL", "CLUSTERD_TOKEN"])
    if (name && environment[variable]) warnOnce(`ignoring ${variable}, because the context ${name} applies`);
  let urls = options.urls || saved?.url || environment.CLUSTERD_URL;
  let token = options.token || saved?.token || environment.CLUSTERD_TOKEN;
  let local: string | undefined;
  if (!urls || !token) {
    const directory = resolve(options.dataDir || environment.CLUSTERD_DATA_DIR || defaultDirectory());
    if (!urls) local = directory;
    // A task has the socket of its node too, which `clusterctl` prefers.
    const { CLUSTERD_ADDRESS: given, CLUSTERD_SOCKET: socket = "" } = environment;
    if (!urls && given && ![...given.split(","), socket].some((one) => hasAddress(directory, one.trim())))
      throw new ClusterdError(
        `CLUSTERD_ADDRESS is ${given}, which is only for clusterctl, and is not the node in ${directory}; ` +
          "set CLUSTERD_URL to the HTTP address of that cluster, or unset CLUSTERD_ADDRESS",
      );
    urls ||= readLine(directory, "http-endpoint");
    token ||= readLine(directory, "token");
  }
  const addresses = (typeof urls === "string" ? urls.split(",") : urls).map((url) => url.trim()).filter(Boolean);
  const namespace = chooseNamespace(options.namespace) ?? saved?.namespace;
  return { urls: addresses, token: token.trim(), directory: local, ca: saved?.ca, id: saved?.id, namespace };
}

/** The program's token may be one of the test node, or one of the real cluster. Only the node can tell. */
export function findTestNode(dataDir: string, token: string | undefined): Cluster {
  const node = findCluster({ dataDir }, () => {});
  const given = (token || process.env.CLUSTERD_TOKEN)?.trim();
  return given ? { ...node, token: given, fallbackToken: node.token } : node;
}

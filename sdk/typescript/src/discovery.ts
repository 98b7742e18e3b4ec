// Finds a client's cluster: from its options, a context that `clusterctl` has saved, the environment, or a local node.
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join, resolve } from "node:path";
import { ClusterdError } from "./errors.js";
import { defaultDirectory, hasAddress, readLine } from "./local.js";
import type { Cluster } from "./transport.js";

/** `ca` has the certificates to trust, if they are not the system's. */
function readContext(name: string): { url: string; token: string; ca?: string; id?: string } {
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
  return { url: saved.url, token: saved.token, ca: saved.ca || undefined, id: saved.cluster_id };
}

export function findCluster(
  options: { urls?: string | string[]; token?: string; dataDir?: string },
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
  return { urls: addresses, token: token.trim(), directory: local, ca: saved?.ca, id: saved?.id };
}

/** The program's token may be one of the test node, or one of the real cluster. Only the node can tell. */
export function findTestNode(dataDir: string, token: string | undefined): Cluster {
  const node = findCluster({ dataDir }, () => {});
  const given = (token || process.env.CLUSTERD_TOKEN)?.trim();
  return given ? { ...node, token: given, fallbackToken: node.token } : node;
}
